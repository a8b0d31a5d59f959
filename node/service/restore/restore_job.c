/* Drives the job from the metadata. A node remembers nothing else, so after a crash or an election the work of the
 * present phase simply begins again. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/restore/restore_internal.h"

#define REPORT_INTERVAL_MS 2000u /* each report is an entry of the metadata */
#define PREVIEW_KEPT_MS 30000u
#define PREVIEW_ATTEMPTS 4 /* a person is waiting */
#define PREVIEW_TIMEOUT_MS 15000u

static int64_t clock_ms(void *data)
{
    return cluster_wall_ms(((struct service *)data)->cluster);
}

static const char *or_config(const struct service *s, const char *value, enum cluster_config id)
{
    return value[0] != '\0' ? value : cluster_config_text(service_metadata(s), id);
}

static int open_source(struct service *s, const Cairn__Native__RestoreSpec *spec, struct bucket_params params,
                       struct source *source, char *errmsg)
{
    params.url = spec->url;
    params.endpoint = or_config(s, spec->endpoint, CLUSTER_CONFIG_BUCKET_ENDPOINT);
    params.region = or_config(s, spec->region, CLUSTER_CONFIG_BUCKET_REGION);
    params.pool = shards_pool(cluster_shards(s->cluster));
    params.clock_ms = clock_ms;
    params.clock_data = s;
    return source_open(source, s->env, &params, errmsg);
}

int restore_source_of_preview(struct service *s, const Cairn__Native__RestoreSpec *spec, struct source *source,
                              char *errmsg)
{
    return open_source(s, spec, (struct bucket_params){.attempts = PREVIEW_ATTEMPTS, .timeout_ms = PREVIEW_TIMEOUT_MS},
                       source, errmsg);
}

int restore_source_of_job(struct service *s, const struct restore_job *job, struct source *source,
                          struct object_ref *point, char *errmsg)
{
    if (!object_ref_decode(job->spec->point, OBJECT_POINT, point)) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the job names no valid restore point");
        return ERR_MALFORMED;
    }
    int rv = open_source(s, job->spec, (struct bucket_params){0}, source, errmsg);
    memcpy(source->cluster.bytes, job->spec->cluster.data, sizeof source->cluster.bytes);
    source->patient = true;
    return rv;
}

/* ---- proposals ---- */

void restore_propose(struct service *s, Cairn__Native__ChangeRestore *change, struct cluster_proposal *proposal)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;

    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_RESTORE;
    command.change_restore = change;
    cluster_propose(s->cluster, &command, proposal);
}

/* After an error, the next tick finds the same difference again. */
static void on_changed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct restore_feature *f = container_of(proposal, struct restore_feature, change.proposal);

    f->change.busy = false;
    if (error == 0) {
        restore_job_step(f->service);
    }
}

static void change_job(struct service *s, const struct restore_job *job, Cairn__Native__ChangeRestore *change)
{
    struct restore_proposal *p = &s->restore->change;

    change->id = job->id;
    p->busy = true;
    p->proposal = (struct cluster_proposal){.done = on_changed, .timeout_ms = RESTORE_PROPOSAL_TIMEOUT_MS};
    restore_propose(s, change, &p->proposal);
}

static void set_phase(struct service *s, const struct restore_job *job, enum restore_phase to, const char *problem,
                      uint64_t remote_copied_bytes)
{
    static const char *const names[] = {"", "preparing", "copying", "ready", "failed"};
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;
    Cairn__Native__RestorePhase phase = CAIRN__NATIVE__RESTORE_PHASE__INIT;
    char quoted[2 * RESTORE_TEXT_SIZE];
    bool is_news = to != job->phase || strncmp(problem, job->problem, RESTORE_TEXT_SIZE - 1) != 0;
    bool is_progress = remote_copied_bytes > job->remote_copied_bytes && env_now_ms(s->env) >= s->restore->progress_ms;

    if (s->restore->change.busy || !(is_news || is_progress)) {
        return;
    }
    if (is_news) {
        log_event(s->env->logger, to == RESTORE_FAILED ? LOG_ERROR : LOG_INFO, "restore_phase",
                  "job=%" PRIu64 " phase=%s problem=%s", job->id, names[to], log_quote(quoted, sizeof quoted, problem));
    }
    s->restore->progress_ms = env_now_ms(s->env) + REPORT_INTERVAL_MS;
    phase.remote_copied_bytes = remote_copied_bytes;
    phase.from = job->phase;
    phase.to = to;
    phase.problem = (char *)(uintptr_t)problem;
    change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_PHASE;
    change.phase = &phase;
    change_job(s, job, &change);
}

static void report(struct service *s, const struct restore_job *job, const struct restore_outcome *outcome)
{
    static const struct restore_node silent;
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;
    Cairn__Native__RestoreNode now = CAIRN__NATIVE__RESTORE_NODE__INIT;
    const struct restore_node *known = restore_job_node(job, service_self(s));
    uint64_t now_ms = env_now_ms(s->env);

    known = known != NULL ? known : &silent;
    now.node = service_self(s);
    now.done = outcome->state == RESTORE_DONE;
    now.bytes = outcome->bytes;
    now.problem = (char *)(uintptr_t)outcome->problem;
    bool differs = now.bytes != known->bytes || strcmp(now.problem, known->problem) != 0;
    if (s->restore->change.busy || known->done || !(now.done || (differs && now_ms >= s->restore->report_ms))) {
        return;
    }
    s->restore->report_ms = now_ms + REPORT_INTERVAL_MS;
    change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_REPORT;
    change.report = &now;
    change_job(s, job, &change);
}

/* ---- the phases ---- */

static void prepare(struct service *s, const struct restore_job *job)
{
    struct restore_outcome outcome = restore_prepare_step(s, job);

    if (outcome.state == RESTORE_WORKS) {
        set_phase(s, job, RESTORE_PREPARING, outcome.problem, 0);
    } else {
        set_phase(s, job, outcome.state == RESTORE_DONE ? RESTORE_COPYING : RESTORE_FAILED, outcome.problem, 0);
    }
}

static void copy(struct service *s, const struct restore_job *job)
{
    struct restore_outcome outcome = restore_load_step(s, job);

    if (outcome.state == RESTORE_GAVE_UP) {
        set_phase(s, job, RESTORE_FAILED, outcome.problem, 0);
    } else {
        report(s, job, &outcome);
    }
}

static uint32_t dead_node_of(const struct service *s, const struct metadata_partition *p)
{
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        if (!cluster_node_alive(s->cluster, p->replicas[i].node)) {
            return p->replicas[i].node;
        }
    }
    return 0;
}

/* On the metadata's leader. Nobody waits for a dead node, unless a partition has no majority without it. A partition
 * that has a leader has its records on a majority (I1). */
static void await_copies(struct service *s, const struct restore_job *job)
{
    const struct metadata_fsm *m = service_metadata(s);
    struct restore_outcome segments = restore_segments_step(s, job);
    char problem[RESTORE_TEXT_SIZE];
    bool ready = true;

    if (segments.state == RESTORE_GAVE_UP) {
        set_phase(s, job, RESTORE_FAILED, segments.problem, segments.bytes);
        return;
    }
    (void)snprintf(problem, sizeof problem, "%s", segments.problem);
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        const struct restore_node *report = restore_job_node(job, node);
        ready = ready && ((report != NULL && report->done) || !cluster_node_alive(s->cluster, node));
    }
    for (size_t i = 0; i < job->n_groups && ready; i++) {
        const struct metadata_partition *p = metadata_fsm_partition_of_group(m, job->groups[i]);
        ready = p == NULL || cluster_leader_of(s->cluster, p->group, NULL) != 0;
        if (!ready && dead_node_of(s, p) != 0) {
            (void)snprintf(problem, sizeof problem, "%s/%u has no leader, and its replica on node %u is down",
                           p->topic->name, p->partition, dead_node_of(s, p));
        }
    }
    set_phase(s, job, ready && segments.state == RESTORE_DONE ? RESTORE_READY : RESTORE_COPYING, problem,
              segments.bytes);
}

void restore_job_step(struct service *s)
{
    const struct restore_job *job = s->ending ? NULL : metadata_fsm_restore_job(service_metadata(s));
    bool acts = job != NULL && cluster_is_current(s->cluster);
    bool leads = acts && cluster_leads_metadata(s->cluster);
    bool prepares = leads && job->phase == RESTORE_PREPARING;
    bool copies = acts && job->phase == RESTORE_COPYING;

    restore_prepare_stop(s, prepares ? job->id : 0, false);
    restore_load_stop(s, copies ? job->id : 0, false);
    restore_segments_stop(s, copies && leads ? job->id : 0, false);
    if (prepares) {
        prepare(s, job);
    }
    if (copies) {
        copy(s, job);
    }
    if (copies && leads) {
        await_copies(s, job);
    }
}

/* ---- the feature ---- */

int service_init_restore(struct service *s)
{
    s->restore = calloc(1, sizeof *s->restore);
    if (s->restore == NULL) {
        return ERR_NOMEM;
    }
    s->restore->service = s;
    list_init(&s->restore->previews);
    return 0;
}

void service_restore_tick(struct service *s)
{
    uint64_t now_ms = env_now_ms(s->env);

    restore_previews_expire(s, now_ms > PREVIEW_KEPT_MS ? now_ms - PREVIEW_KEPT_MS : 0, false);
    restore_job_step(s);
}

static void stop(struct service *s, bool crashed)
{
    restore_previews_expire(s, UINT64_MAX, crashed);
    restore_prepare_stop(s, 0, crashed);
    restore_load_stop(s, 0, crashed);
    restore_segments_stop(s, 0, crashed);
}

void service_end_restore(struct service *s)
{
    stop(s, false);
}

void service_abandon_restore(struct service *s)
{
    stop(s, true);
}

void service_free_restore(struct service *s)
{
    restore_prepare_free(s);
    restore_load_free(s);
}
