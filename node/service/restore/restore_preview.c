/* Works out what a request would restore: finds the point, replays its metadata, and compares that with this cluster.
 * This may take longer than one call, so a preview outlives the request that began it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/backup/key_survey.h"
#include "node/service/restore/preview_internal.h"
#include "proto/native/merge.h"

#define PREVIEWS_MAX 4
#define POINTS_MAX 1000u /* in a response */
#define KEPT_MS 30000u   /* after the last request for it */

struct restore_feature {
    struct list previews;
};

/* There is no plan. The bucket's ERR_FORBIDDEN must not pass for a right that the client lacks. */
static void fail(struct restore_preview *p, int error, const char *text)
{
    preview_refuse(p, error == ERR_FORBIDDEN ? ERR_REFUSED : error, "%s", text);
    p->done = true;
}

/* ---- reading ---- */

static void complete_plan(struct task *t, struct restore_forecast *forecast)
{
    struct restore_preview *p = t->state;

    preview_fill_plan(p);
    preview_check_plan(p, forecast);
    p->response.job = &p->job;
    p->done = true;
}

static void start_forecast(struct restore_preview *p)
{
    p->forecast.saved = &p->saved;
    p->forecast.spec = &p->spec;
    p->forecast.source = preview_is_dry_run(p) || p->spec.skips_damaged ? &p->source : NULL;
    p->forecast.done = complete_plan;
    restore_forecast_run(p->task, &p->forecast);
}

static void cuts_predicted(struct task *t, void *data)
{
    const struct restore_cuts *cuts = data;
    struct restore_preview *p = t->state;

    if (cuts->status != 0) {
        fail(p, cuts->status, cuts->errmsg);
        return;
    }
    p->job.losses = cuts->items;
    p->job.n_losses = MIN(cuts->n, RESTORE_LOSSES_MAX);
    p->response.loss_count = (uint32_t)cuts->n;
    start_forecast(p);
}

/* Only reading all blocks shows which partitions damage cuts short. */
static bool predicts_cuts(const struct restore_preview *p)
{
    return preview_is_dry_run(p) && p->spec.skips_damaged;
}

static void keys_surveyed(struct task *t, struct key_survey *survey)
{
    struct restore_preview *p = t->state;

    p->keys = survey;
    if (predicts_cuts(p)) {
        restore_predict_cuts(t, &p->saved, &p->source, &p->spec, cuts_predicted);
    } else {
        start_forecast(p);
    }
}

static void metadata_replayed(struct task *t, int status, const char *errmsg)
{
    struct restore_preview *p = t->state;

    if (status != 0) {
        fail(p, status, errmsg);
    } else if (!preview_allocate_plan(p) || !restore_list_omitted(t, &p->saved, &p->spec)) {
        fail(p, ERR_NOMEM, err_text(ERR_NOMEM));
    } else if (!preview_has_named_topics(p)) {
        return;
    } else if (restore_uses_keys(p->saved.point)) {
        key_survey_start(t, keys_surveyed);
    } else {
        keys_surveyed(t, NULL);
    }
}

static void point_found(struct point_search *search, int status)
{
    struct restore_preview *p = container_of(search, struct restore_preview, search);

    if (status != 0) {
        fail(p, status, search->errmsg);
        return;
    }
    p->spec.cluster = (ProtobufCBinaryData){sizeof p->source.cluster.bytes, p->source.cluster.bytes};
    p->spec.point = object_ref_encode(&search->found, &p->point);
    restore_saved_read(p->task, &p->saved, &p->source, &p->spec, predicts_cuts(p), metadata_replayed);
}

/* The restore may outlast a change of the cluster's endpoint or region, so it keeps those that it begins with. */
static bool init_options(struct restore_preview *p)
{
    const Cairn__Native__RestoreRequest *request = p->request;
    Cairn__Backup__Location location = backup_location(p->task->service);

    if (!backup_location_keep(p->task, &location)) {
        return false;
    }
    p->spec.resumable = true;
    bool inherits = request->endpoint[0] == '\0' && !cluster_config_is_azure(request->url);
    p->spec.endpoint = inherits ? location.endpoint : request->endpoint;
    p->spec.region = request->region[0] != '\0' ? request->region : location.region;
    p->spec.open_early = request->open_early;
    p->spec.refuses_plaintext =
        !request->allow_plaintext && cluster_config_bucket_key(service_metadata(p->task->service)).fingerprint != 0;
    p->spec.lists_lost = request->lists_lost || request->open_early || request->skips_damaged;
    p->spec.skips_damaged = request->skips_damaged;
    p->spec.excluded = request->excluded;
    p->spec.n_excluded = request->n_excluded;
    return true;
}

static void init_plan(struct restore_preview *p)
{
    struct service *s = p->task->service;

    cairn__native__restore_response__init(&p->response);
    cairn__native__restore_job__init(&p->job);
    cairn__native__restore_spec__init(&p->spec);
    p->job.spec = &p->spec;
    p->spec.url = p->request->url;
    p->spec.endpoint = p->request->endpoint;
    p->spec.region = p->request->region;
    p->spec.topics = p->request->topics;
    p->spec.n_topics = p->request->n_topics;
    p->spec.new_name = p->request->new_name;
    p->spec.request_id = p->request->request_id;
    p->spec.started_ms = service_wall_ms(s);
    p->salt[0] = env_random(s->env);
    p->salt[1] = env_random(s->env);
    p->spec.salt = (ProtobufCBinaryData){sizeof p->salt, (uint8_t *)p->salt};
}

static int check_request(const Cairn__Native__RestoreRequest *m, char *text)
{
    const char *problem = NULL;

    if (m->request_id == 0) {
        problem = "the request has no id";
    } else if (m->n_topics + m->n_excluded > RESTORE_TOPICS_MAX) {
        problem = "a restore can name at most 1,000 topics";
    } else if (m->n_topics > 0 && m->n_excluded > 0) {
        problem = "a restore can either choose topics or exclude some";
    } else if (m->new_name[0] != '\0' && m->n_topics != 1) {
        problem = "a new name needs exactly one topic";
    } else if (m->time_ms < 0 || (m->time_ms != 0 && m->point != 0)) {
        problem = "choose a restore point by its number, or by a time after 1970";
    } else if (strlen(m->cluster) >= UUID_TEXT_SIZE || m->cluster[strspn(m->cluster, "0123456789abcdef-")] != '\0') {
        problem = "a cluster id has hexadecimal digits and dashes, as \"cairn cluster status\" shows it";
    } else {
        return m->new_name[0] != '\0' ? metadata_check_topic_name(m->new_name, text) : 0;
    }
    (void)snprintf(text, ERRMSG_SIZE, "%s", problem);
    return ERR_INVALID;
}

/* ---- the task ---- */

static void preview_init(struct task *t)
{
    struct restore_preview *p = t->state;

    p->task = t;
    p->requested_ms = env_now_ms(t->service->env);
    list_init(&p->link);
}

static void preview_stop(struct task *t)
{
    struct restore_preview *p = t->state;

    list_remove(&p->link);
    restore_forecast_close(&p->forecast);
    restore_saved_close(&p->saved);
    point_search_close(&p->search);
    source_close(&p->source);
}

static void preview_free(struct task *t)
{
    struct restore_preview *p = t->state;

    source_release(&p->source);
    message_free(p->request);
}

static void preview_check(const struct task *t)
{
    const struct restore_preview *p = t->state;

    assert(!list_empty(&p->link));
    assert(p->done == (p->response.job != NULL || p->response.error != 0)); /* a plan, a refusal, or both */
}

static void expire(struct task *t, void *data)
{
    uint64_t unused_ms = env_now_ms(t->service->env) - ((struct restore_preview *)t->state)->requested_ms;

    if (unused_ms >= KEPT_MS) {
        task_finish(t);
    } else {
        task_sleep(t, (uint32_t)(KEPT_MS - unused_ms), expire, NULL);
    }
}

static int search_point(struct restore_preview *p, char *text)
{
    static const struct bucket_params limits = {.attempts = 4, .timeout_ms = 15000}; /* a person is waiting */
    int rv = restore_source_open(p->task, &p->spec, limits, &p->source, text);

    if (rv != 0) {
        return rv;
    }
    p->search.cluster = p->request->cluster;
    p->search.own = *cluster_uuid(service_cluster(p->task->service));
    p->search.skips_own = restore_is_whole(&p->spec);
    p->search.number = p->request->point;
    p->search.time_ms = p->request->time_ms != 0 ? p->request->time_ms : INT64_MAX;
    p->search.summaries_max = MIN(p->request->list_points, POINTS_MAX);
    p->search.done = point_found;
    point_search_start(&p->search, &p->source);
    return 0;
}

static int begin_preview(struct service *s, const Cairn__Native__RestoreRequest *request, char *text)
{
    static const struct task_kind kind = {sizeof(struct restore_preview), preview_init, preview_stop,
                                          .free = preview_free, .check = preview_check};
    struct task *t = task_new(s, &kind);
    struct restore_preview *p = t != NULL ? t->state : NULL;
    int rv = task_new_error(s);

    (void)snprintf(text, ERRMSG_SIZE, "%s", err_text(rv));
    if (p != NULL) {
        p->request = message_copy(request);
    }
    if (p != NULL && p->request != NULL) {
        list_push_back(&s->restore->previews, &p->link);
        task_sleep(t, KEPT_MS, expire, NULL);
        init_plan(p);
        rv = init_options(p) ? search_point(p, text) : ERR_NOMEM;
    }
    if (rv != 0) {
        task_cancel(t);
    }
    return rv;
}

/* ---- the list of previews ---- */

static struct restore_preview *find_preview(struct service *s, uint64_t request_id)
{
    list_for_each (pos, &s->restore->previews) {
        struct restore_preview *p = list_entry(pos, struct restore_preview, link);
        if (p->request->request_id == request_id) {
            return p;
        }
    }
    return NULL;
}

int restore_preview_request(struct service *s, const Cairn__Native__RestoreRequest *request, char *text)
{
    struct restore_preview *p = find_preview(s, request->request_id);
    size_t n = 0;

    if (p != NULL) {
        p->requested_ms = env_now_ms(s->env);
        return 0;
    }
    list_for_each (pos, &s->restore->previews) {
        n++;
    }
    if (n >= PREVIEWS_MAX) {
        (void)snprintf(text, ERRMSG_SIZE, "this node is examining %d other restores: try again", PREVIEWS_MAX);
        return ERR_BUSY;
    }
    int rv = check_request(request, text);
    return rv != 0 ? rv : begin_preview(s, request, text);
}

Cairn__Native__RestoreResponse *restore_preview_result(struct service *s, uint64_t request_id)
{
    struct restore_preview *p = find_preview(s, request_id);

    return p != NULL && p->done ? &p->response : NULL;
}

void restore_preview_end(struct service *s, uint64_t request_id)
{
    struct restore_preview *p = find_preview(s, request_id);

    task_cancel(p != NULL ? p->task : NULL);
}

int service_init_restore(struct service *s)
{
    s->restore = calloc(1, sizeof *s->restore);
    if (s->restore == NULL) {
        return ERR_NOMEM;
    }
    list_init(&s->restore->previews);
    return 0;
}
