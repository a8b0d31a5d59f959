/* Works out what a request would restore: finds the point, replays its metadata, and compares that with this cluster.
 * This may take longer than one call, so a preview outlives the request that began it. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/backup/key_survey.h"
#include "node/service/restore/restore_internal.h"
#include "node/service/restore/topic_requests.h"
#include "node/service/service_audit.h"
#include "proto/native/erased_keys.h"
#include "proto/native/merge.h"
#include "raft/bucket/read/point_search.h"

#define PREVIEWS_MAX 4
#define POINTS_MAX 1000u /* in a response, like the next one */
#define GAPS_MAX 1000u
#define REASONS_MAX 20
#define KEPT_MS 30000u /* after the last request for it */

struct restore_feature {
    struct list previews;
};

struct restore_preview {
    struct list link;
    struct task *task;
    Cairn__Native__RestoreRequest *request;
    uint64_t requested_ms;
    struct source source;
    struct point_search search;
    struct restore_saved saved;
    struct restore_forecast forecast;
    struct key_survey *keys; /* NULL: the point uses none */
    bool done;
    char refusal_texts[REASONS_MAX][4 * RESTORE_TEXT_SIZE];
    char *refusals[REASONS_MAX];
    /* The plan. */
    Cairn__Native__RestoreResponse response;
    Cairn__Native__RestoreJob job;
    Cairn__Native__RestoreSpec spec;
    struct object_ref_message point;
    Cairn__Bucket__Origin inherited[POINT_ORIGINS_MAX];
    Cairn__Bucket__Origin *inherited_list[POINT_ORIGINS_MAX];
    bool borrows; /* a restored partition has segments in these */
    struct restore_notes notes;
    uint64_t salt[2];
    const char *tiered; /* the first topic that needs a bucket; NULL: none does */
    size_t n_gaps;      /* also those that the response has no room for */
};

/* All reasons are listed. The first one decides the error code. */
__attribute__((format(printf, 3, 4))) static void refuse(struct restore_preview *p, int error, const char *format, ...)
{
    size_t n = p->response.n_refusals;
    va_list args;

    if (n < REASONS_MAX) {
        p->response.error = n == 0 ? (uint32_t)error : p->response.error;
        va_start(args, format);
        (void)vsnprintf(p->refusal_texts[n], sizeof p->refusal_texts[n], format, args);
        va_end(args);
        p->refusals[n] = p->refusal_texts[n];
        p->response.refusal = p->refusals[0];
        p->response.refusals = p->refusals;
        p->response.n_refusals++;
    }
}

/* There is no plan. The bucket's ERR_FORBIDDEN must not pass for a right that the client lacks. */
static void fail(struct restore_preview *p, int error, const char *text)
{
    refuse(p, error == ERR_FORBIDDEN ? ERR_REFUSED : error, "%s", text);
    p->done = true;
}

/* ---- the plan ---- */

/* An array of @n pointers to initialized messages. NULL: out of memory. */
static void *messages(struct restore_preview *p, const ProtobufCMessageDescriptor *kind, size_t n)
{
    void **pointers = (void **)task_alloc(p->task, n + 1, sizeof(void *));
    char *items = task_alloc(p->task, n + 1, kind->sizeof_message);

    for (size_t i = 0; pointers != NULL && items != NULL && i < n; i++) {
        pointers[i] = items + i * kind->sizeof_message;
        protobuf_c_message_init(kind, pointers[i]);
    }
    return items != NULL ? (void *)pointers : NULL;
}

static bool allocate_plan(struct restore_preview *p)
{
    Cairn__Native__RestoreResponse *r = &p->response;
    size_t n_topics = metadata_fsm_topic_count(p->saved.metadata);

    r->topics = (Cairn__Native__RestoreTopic **)messages(p, &cairn__native__restore_topic__descriptor, n_topics);
    r->gaps = (Cairn__Native__RestoreGap **)messages(p, &cairn__native__restore_gap__descriptor, GAPS_MAX);
    r->points =
        (Cairn__Native__RestorePoint **)messages(p, &cairn__native__restore_point__descriptor, p->search.n_summaries);
    r->left_out = (char **)task_alloc(p->task, n_topics + 1, sizeof(char *));
    p->spec.compacted = task_alloc(p->task, n_topics + 1, sizeof *p->spec.compacted);
    return p->spec.compacted != NULL && r->left_out != NULL && r->topics != NULL && r->gaps != NULL &&
           r->points != NULL;
}

/* Returns the bytes of the group. */
static uint64_t note_group(struct restore_preview *p, const char *topic, uint32_t partition, uint64_t group)
{
    const struct point_row *row = point_row(p->saved.point, group);

    if (row != NULL && row->stale) {
        if (p->response.n_gaps < GAPS_MAX) {
            Cairn__Native__RestoreGap *gap = p->response.gaps[p->response.n_gaps++];
            gap->topic = (char *)(uintptr_t)topic;
            gap->partition = partition;
            gap->time_ms = row->index == 0 ? 0 : row->fresh_ms;
        }
        p->n_gaps++;
    }
    return row == NULL ? 0 : row->copy.bytes + row->pack_bytes;
}

static void note_topic(struct restore_preview *p, const struct metadata_topic *t)
{
    Cairn__Native__RestoreTopic *topic = p->response.topics[p->response.n_topics++];

    topic->name = (char *)(uintptr_t)restore_name(&p->spec, t);
    topic->partitions = t->n_partitions;
    topic->replicas = restore_replication(p->task->service, t);
    topic->expired_records = -1;
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const struct point_tier *tier = point_tier(p->saved.point, t->partitions[i].group);
        uint64_t bytes = note_group(p, t->name, i, t->partitions[i].group);
        topic->bytes += space_of_partition(p->saved.point, &t->partitions[i]);
        topic->remote_bytes += tier != NULL && bytes > 0 ? tier->remote_bytes : 0;
        p->borrows = p->borrows || point_tier_borrows(tier);
    }
    if (p->tiered == NULL && (t->rules.tier.enabled || topic->remote_bytes > 0)) {
        p->tiered = t->name;
    }
    if (p->spec.applies_erasures && t->rules.compacts) {
        p->spec.compacted[p->spec.n_compacted++] = t->partitions[0].group;
    }
    p->spec.tiered = p->tiered != NULL;
    p->spec.remote_bytes += topic->remote_bytes;
    p->spec.topic_count++;
    p->spec.partition_count += t->n_partitions;
    p->spec.bytes += topic->bytes;
    p->spec.disk_bytes += topic->bytes * topic->replicas;
}

static void note_contents(struct restore_preview *p)
{
    const struct metadata_topic *coordinators = metadata_fsm_coordinators(p->saved.metadata);

    list_for_each (pos, metadata_fsm_topics(p->saved.metadata)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (restore_selects(&p->saved, &p->spec, t)) {
            note_topic(p, t);
        } else if (restore_is_whole(&p->spec) && !restore_saved_has(&p->saved, t) &&
                   !restore_saved_dropped(&p->saved, t)) {
            p->response.left_out[p->response.n_left_out++] = (char *)(uintptr_t)t->name;
        }
    }
    for (uint32_t i = 0; coordinators != NULL && i < coordinators->n_partitions; i++) {
        (void)note_group(p, coordinators->name, i, coordinators->partitions[i].group);
    }
    (void)note_group(p, "__cluster_metadata", 0, METADATA_GROUP);
    p->spec.partial = p->n_gaps > 0;
    p->spec.inherited = p->inherited_list;
    for (size_t i = 0; p->borrows && i < p->saved.point->n_origins; i++) {
        p->inherited[i] = point_origin_encode(&p->saved.point->origins[i]);
        p->spec.inherited[p->spec.n_inherited++] = &p->inherited[i];
    }
}

/* By the configs that the source had at the point. This cluster pauses the deletion in its own backup. */
static void note_expiry(struct restore_preview *p)
{
    const struct metadata_fsm *saved = p->saved.metadata;

    if (p->spec.resumable && !uuid_equal(&p->source.cluster, cluster_uuid(service_cluster(p->task->service)))) {
        p->spec.kept_until_ms = p->saved.point->time_ms +
                                cluster_config_number(saved, CLUSTER_CONFIG_BACKUP_RETENTION_MS) +
                                cluster_config_number(saved, CLUSTER_CONFIG_BACKUP_DELETE_DELAY_MS);
    }
}

static void note_points(struct restore_preview *p)
{
    for (size_t i = 0; i < p->search.n_summaries; i++) {
        const struct point_summary *summary = &p->search.summaries[i];
        Cairn__Native__RestorePoint *point = p->response.points[p->response.n_points++];
        point->number = summary->ref.name.point;
        point->time_ms = summary->time_ms;
        point->complete = summary->complete;
        point->bytes = summary->bytes;
    }
    p->response.point_count = (uint32_t)p->search.n_points;
}

/* ---- reasons not to start ---- */

static void check_cluster(struct restore_preview *p)
{
    const struct metadata_fsm *m = service_metadata(p->task->service);
    char text[ERRMSG_SIZE];

    if (metadata_fsm_restore_job(m) != NULL) {
        refuse(p, ERR_EXISTS, "%s", restore_job_exists_text(metadata_fsm_restore_job(m)));
    }
    if (p->spec.open_early && p->spec.n_inherited == POINT_ORIGINS_MAX) {
        refuse(p, ERR_REFUSED, RESTORE_ORIGINS_TEXT);
    }
    if (metadata_fsm_require(m, MAX(RESTORE_VERSION, p->saved.point->cluster_version), "restores of this backup",
                             text) != 0) {
        refuse(p, ERR_VERSION, "%s", text);
    }
    if (p->tiered != NULL && cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)[0] == '\0') {
        refuse(p, ERR_REFUSED,
               "topic \"%s\" uses tiered storage, and this cluster has no bucket to copy its segments to: set one with "
               "\"cairn config alter bucket.url=URL\"",
               p->tiered);
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (restore_is_whole(&p->spec) && strcmp(t->name, METADATA_AUDIT_TOPIC) != 0) {
            refuse(p, ERR_EXISTS,
                   "a whole backup can only be restored into a cluster without topics, and this one has \"%s\": "
                   "use a new cluster, or choose topics with --topic",
                   t->name);
            return; /* so the names of single topics do not matter */
        }
    }
    for (size_t i = 0; i < p->response.n_topics; i++) {
        const char *name = p->response.topics[i]->name;
        const struct metadata_topic *there = metadata_fsm_topic_like(m, name);
        char why[ERRMSG_SIZE];
        if (mirror_check_new_name(m, name, false, why) != 0) {
            refuse(p, there != NULL ? ERR_TOPIC_EXISTS : ERR_REFUSED, "%s; or restore under another name with --as",
                   why);
        } else if (there != NULL) {
            refuse(p, ERR_TOPIC_EXISTS,
                   "topic \"%s\" exists: stop its clients, which may create it again, and delete it first, or restore "
                   "under another name with --as",
                   there->name);
        } else if (service_audit_owns(name) || strcmp(name, OFFSETS_TOPIC_NAME) == 0) {
            refuse(p, ERR_INVALID_TOPIC, "\"%s\" is an internal topic: restore under another name with --as", name);
        }
    }
}

static void refuse_for_key(struct task *t, const char *reason)
{
    refuse(t->state, ERR_REFUSED, "%s", reason);
}

static void check_keys(struct restore_preview *p)
{
    const char *warning = restore_plaintext_warning(p->task->service, &p->saved, &p->spec);
    char text[RESTORE_TEXT_SIZE];

    restore_check_keys(p->task, &p->saved, &p->spec, p->keys, text, refuse_for_key);
    if (text[0] != '\0') {
        restore_warn(&p->notes, &p->response, "%s", text);
    }
    if (warning != NULL) {
        restore_warn(&p->notes, &p->response, "%s", warning);
    }
}

static void check_field_keys(struct restore_preview *p)
{
    char text[RESTORE_TEXT_SIZE];

    if (restore_field_keys_conflict(p->task->service, &p->saved, &p->spec, text)) {
        refuse(p, ERR_EXISTS, "%s", text);
    }
}

static void check_gaps(struct restore_preview *p)
{
    const struct point_expiry *expiry = &p->saved.point->expiry;
    char earlier[POINT_TIME_SIZE + 96] = "";
    char time[POINT_TIME_SIZE];

    if (p->n_gaps == 0 || p->request->allow_partial || p->request->skips_damaged) {
        return;
    }
    if (expiry->complete.name.kind != OBJECT_NONE) {
        (void)snprintf(earlier, sizeof earlier, ", or use the last complete point, from %s, with --point %llu",
                       point_time_format(expiry->complete_ms, time), (unsigned long long)expiry->complete.name.point);
    }
    refuse(p, ERR_REFUSED,
           "the restore point is incomplete: %s/%u is %s (%zu %s in all). Add --allow-partial to accept that "
           "transactions may be torn and offsets may not match%s",
           p->response.gaps[0]->topic, p->response.gaps[0]->partition,
           p->response.gaps[0]->time_ms == 0 ? "missing" : "out of date", p->n_gaps,
           p->n_gaps == 1 ? "partition" : "partitions", earlier);
}

/* False: the preview has failed. */
static bool has_named_topics(struct restore_preview *p)
{
    char time[POINT_TIME_SIZE];

    for (size_t i = 0; i < p->spec.n_topics; i++) {
        const struct metadata_topic *t = metadata_fsm_topic_named(p->saved.metadata, p->spec.topics[i]);
        if (t == NULL || !restore_saved_has(&p->saved, t)) {
            const char *why = t == NULL ? "did not exist" : "was not backed up (backup.enable=false)";
            if (t == NULL ? p->saved.damaged[0].kind != OBJECT_NONE : restore_saved_dropped(&p->saved, t)) {
                why = "cannot be found, because the backup of the metadata is damaged";
            }
            refuse(p, ERR_NOT_FOUND, "topic \"%.249s\" %s at %s; --time chooses another restore point",
                   p->spec.topics[i], why, point_time_format(p->saved.point->time_ms, time));
        }
    }
    for (size_t i = 0; i < p->spec.n_excluded; i++) {
        if (metadata_fsm_topic_named(p->saved.metadata, p->spec.excluded[i]) == NULL) {
            refuse(p, ERR_NOT_FOUND, "topic \"%.249s\" cannot be excluded, because it did not exist at %s",
                   p->spec.excluded[i], point_time_format(p->saved.point->time_ms, time));
        }
    }
    p->done = p->response.error != 0;
    return !p->done;
}

static void warn_about_damage(struct restore_preview *p, const struct restore_forecast *forecast)
{
    if (forecast->error == 0 && forecast->text[0] != '\0') {
        restore_warn(&p->notes, &p->response, "the backup is damaged, so records may be lost: %s", forecast->text);
    }
    if (forecast->given_up[0] != '\0') {
        restore_warn(&p->notes, &p->response,
                     "records are lost: %s. If the point is from before that, the loss must be accepted again",
                     forecast->given_up);
    }
    if (forecast->chain_damage[0] != '\0') {
        restore_warn(&p->notes, &p->response,
                     "an older restore point cannot be read, so its packs and earlier ones are found by listing, and "
                     "are checked only by their own %s: %s",
                     p->spec.refuses_plaintext ? "HMACs" : "checksums", forecast->chain_damage);
    }
}

/* Whether the restore points after a request must have its keys, unless the partitions still have them. */
static bool is_still_backed_up(const struct metadata_fsm *own, const struct metadata_topic *saved)
{
    const struct metadata_partition *first = metadata_fsm_partition_of_group(own, saved->partitions[0].group);

    return first != NULL && cluster_config_text(own, CLUSTER_CONFIG_BUCKET_URL)[0] != '\0' &&
           strcmp(metadata_topic_config(first->topic, "backup.enable"), "false") != 0;
}

/* False: @t needs no warning. Only the restore itself searches the later points, so some requests remain in doubt. */
static bool describe_unapplied(struct restore_preview *p, const struct metadata_topic *t,
                               char text[ERASED_KEYS_TEXT_SIZE])
{
    const struct metadata_fsm *own = service_metadata(p->task->service);
    bool is_own = uuid_equal(&p->source.cluster, cluster_uuid(service_cluster(p->task->service)));
    const char *name = restore_name(&p->spec, t);
    const struct topic_request *r = NULL;
    struct topic_requests q;

    if (topic_requests_open(&q, NULL, &p->saved, t) == 0 && topic_requests_add(&q, own, is_own) == 0) {
        r = topic_requests_first(&q, true);
        r = r != NULL || !is_own || is_still_backed_up(own, t) ? r : topic_requests_first(&q, false);
    }
    if (r != NULL) {
        (void)snprintf(text, ERASED_KEYS_TEXT_SIZE,
                       "restored topic %.249s may have erased records, because the restore %s apply request %" PRIu64,
                       name, r->kind == REQUEST_FOREIGN ? "cannot" : "may be unable to", r->result.request);
    }
    bool found = r != NULL || erased_keys_unapplied(name, t->erased_keys, text);
    topic_requests_close(&q);
    return found;
}

static void warn_about_unapplied_erasures(struct restore_preview *p)
{
    char first[ERASED_KEYS_TEXT_SIZE];
    char other[ERASED_KEYS_TEXT_SIZE];
    size_t n = 0;

    list_for_each (pos, metadata_fsm_topics(p->saved.metadata)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        n += restore_selects(&p->saved, &p->spec, t) && describe_unapplied(p, t, n == 0 ? first : other);
    }
    if (n > 0 && p->response.n_warnings < RESTORE_WARNINGS_MAX) {
        (void)snprintf(other, sizeof other, " (%zu topics in all)", n);
        restore_warn(&p->notes, &p->response, "the %s%s. The restore will name each request that you must repeat",
                     first, n > 1 ? other : "");
    }
}

/* ---- reading ---- */

static bool is_dry_run(const struct restore_preview *p)
{
    return p->request->action == CAIRN__NATIVE__RESTORE_ACTION__RESTORE_PLAN;
}

/* The forecast is an estimate, and space can be added in time. So it stops only a dry run. */
static void foresee(struct restore_preview *p, int error, const char *text)
{
    if (error != 0 && is_dry_run(p)) {
        refuse(p, error == ERR_FORBIDDEN ? ERR_REFUSED : error, "%s", text);
    } else if (error != 0) {
        restore_warn(&p->notes, &p->response, "the restore will probably fail: %s", text);
    }
}

static void complete_plan(struct task *t, struct restore_forecast *forecast)
{
    struct restore_preview *p = t->state;

    p->spec.time_ms = p->saved.point->time_ms;
    p->spec.undoable = metadata_fsm_version(service_metadata(t->service)) >= RESTORE_UNDO_VERSION;
    p->spec.applies_erasures = metadata_fsm_version(service_metadata(t->service)) >= RESTORE_ERASURES_VERSION;
    note_contents(p);
    note_points(p);
    note_expiry(p);
    restore_note_omitted(t->service, &p->spec, &p->notes, &p->response);
    check_cluster(p);
    check_keys(p);
    check_gaps(p);
    check_field_keys(p);
    warn_about_damage(p, forecast);
    restore_note_left_out(p->task->service, &p->saved, &p->spec, &p->notes, &p->response);
    if (p->spec.topic_count == 0) {
        restore_warn(&p->notes, &p->response, "no topic is restored: check --from, --cluster and --time");
    }
    foresee(p, forecast->space.error, forecast->space.text);
    foresee(p, forecast->schemas.error, forecast->schemas.text);
    foresee(p, forecast->error, forecast->text);
    if (is_dry_run(p) && p->spec.applies_erasures) {
        warn_about_unapplied_erasures(p);
    }
    p->response.job = &p->job;
    p->done = true;
}

static void start_forecast(struct restore_preview *p)
{
    p->forecast.saved = &p->saved;
    p->forecast.spec = &p->spec;
    p->forecast.source = is_dry_run(p) || p->spec.skips_damaged ? &p->source : NULL;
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
    return is_dry_run(p) && p->spec.skips_damaged;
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
    } else if (!allocate_plan(p) || !restore_list_omitted(t, p->saved.metadata, &p->spec)) {
        fail(p, ERR_NOMEM, err_text(ERR_NOMEM));
    } else if (!has_named_topics(p)) {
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

    if (metadata_fsm_version(service_metadata(p->task->service)) < RESTORE_RESUME_VERSION) {
        return true;
    }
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

static int check_request(const struct service *s, const Cairn__Native__RestoreRequest *m, char *text)
{
    const char *problem = NULL;

    if ((m->open_early || m->skips_damaged || m->n_excluded > 0) &&
        metadata_fsm_require(service_metadata(s), RESTORE_RESUME_VERSION, "--open-early, --skip-damaged and --exclude",
                             text) != 0) {
        return ERR_VERSION;
    }
    if (cluster_config_check_location(service_metadata(s), m->url, m->endpoint, text) != 0) {
        return ERR_VERSION;
    }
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
    int rv = check_request(s, request, text);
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
