/* The job that moves a restore from phase to phase. It compares the results of this node's work with the metadata, and
 * proposes the difference. After an error, the next round finds the same difference again. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/service/backup/service_backup.h"
#include "node/service/restore/restore_internal.h"

#define REPORT_INTERVAL_MS 2000u /* each report is an entry of the metadata */

/* When the progress may be reported again. */
struct progress {
    uint64_t load_ms;
    uint64_t segments_ms;
};

/* Work that has not begun counts as running. */
static const struct restore_work *work_of(const struct service *s, const struct job_kind *kind)
{
    static const struct restore_work not_begun;
    const struct job *job = job_find(s, kind, 0);
    const struct restore_work *w = job != NULL ? job->instance->state : &not_begun;

    return w->attempt == restore_attempt(restore_job_of(s)) ? w : &not_begun;
}

static void change_committed(struct task *t, int error, const struct metadata_reply *reply)
{
    if (error != 0) {
        job_fail(t, "cannot record the progress: %s", reply->text[0] != '\0' ? reply->text : err_text(error));
    } else {
        jobs_update_soon(t->service);
        job_schedule(job_of(t), 0);
    }
}

static enum restore_copy_state copy_state_of(const struct restore_job *job, const struct restore_work *segments)
{
    if (!job->spec->resumable || (segments->state != RESTORE_DONE && !segments->has_only_lost)) {
        return job->copy_state;
    }
    return segments->state == RESTORE_DONE ? RESTORE_COPY_COMPLETE : RESTORE_COPY_ONLY_LOST;
}

/* @segments: their copying, or NULL. */
static void set_phase(struct task *t, enum restore_phase to, const char *problem, const struct restore_work *segments)
{
    static const char *const names[] = {"", "preparing", "copying", "ready", "failed", "filling"};
    const struct restore_job *job = restore_job_of(t->service);
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;
    Cairn__Native__RestorePhase phase = CAIRN__NATIVE__RESTORE_PHASE__INIT;
    struct progress *progress = job_state(t);
    struct env *env = t->service->env;
    char quoted[2 * RESTORE_TEXT_SIZE];

    assert(to >= job->phase);
    phase.copy_state = segments != NULL ? copy_state_of(job, segments) : job->copy_state;
    phase.remote_copied_bytes = segments != NULL ? segments->bytes : 0;
    if (to != job->phase || strncmp(problem, job->problem, RESTORE_TEXT_SIZE - 1) != 0) {
        log_event(env->logger, to == RESTORE_FAILED ? LOG_ERROR : LOG_INFO, "restore_phase",
                  "job=%" PRIu64 " phase=%s problem=%s", job->id, names[to], log_quote(quoted, sizeof quoted, problem));
    } else if (phase.copy_state == job->copy_state &&
               (phase.remote_copied_bytes <= job->remote_copied_bytes || env_now_ms(env) < progress->segments_ms)) {
        return;
    }
    progress->segments_ms = env_now_ms(env) + REPORT_INTERVAL_MS;
    phase.from = job->phase;
    phase.to = to;
    phase.has_erasures = ((const struct restore_leaders *)t->state)->has_erasures;
    phase.problem = (char *)(uintptr_t)problem;
    change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_PHASE;
    change.phase = &phase;
    restore_propose(t, &change, change_committed);
}

/* ---- on every node ---- */

static void report_load(struct task *t)
{
    static const struct restore_node silent;
    const struct restore_work *load = work_of(t->service, &restore_load_job);
    const struct restore_node *known = restore_job_node(restore_job_of(t->service), service_self(t->service));
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;
    Cairn__Native__RestoreNode now = CAIRN__NATIVE__RESTORE_NODE__INIT;
    struct progress *progress = job_state(t);
    uint64_t now_ms = env_now_ms(t->service->env);
    char text[RESTORE_TEXT_SIZE + 32];

    if (restore_job_of(t->service)->phase >= RESTORE_READY) {
        return;
    }
    known = known != NULL ? known : &silent;
    now.node = service_self(t->service);
    now.done = load->state == RESTORE_DONE;
    now.bytes = load->bytes;
    now.problem = (char *)(uintptr_t)restore_work_problem(load);
    bool differs = now.bytes != known->bytes || strcmp(now.problem, known->problem) != 0;
    if (load->state == RESTORE_GAVE_UP) {
        (void)snprintf(text, sizeof text, "node %u: %s", now.node, load->problem);
        text[RESTORE_TEXT_SIZE - 1] = '\0';
        set_phase(t, RESTORE_FAILED, text, NULL);
    } else if (!known->done && (now.done || (differs && now_ms >= progress->load_ms))) {
        progress->load_ms = now_ms + REPORT_INTERVAL_MS;
        change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_REPORT;
        change.report = &now;
        restore_propose(t, &change, change_committed);
    }
}

/* ---- on the metadata leader ---- */

static uint32_t dead_node_of(const struct service *s, const struct metadata_partition *p)
{
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        if (!service_node_alive(s, p->replicas[i].node)) {
            return p->replicas[i].node;
        }
    }
    return 0;
}

/* Nobody waits for a dead node, unless a partition has no majority without it. A partition that has a leader
 * has its records on a majority (I1). */
static void await_copies(struct task *t, const struct restore_job *job)
{
    const struct service *s = t->service;
    const struct metadata_fsm *m = service_metadata(s);
    const struct restore_work *segments = work_of(s, &restore_segments_job);
    const struct restore_leaders *leaders = t->state;
    char problem[BUCKET_ERRMSG_SIZE];
    bool ready = true;

    if (segments->state == RESTORE_GAVE_UP) {
        set_phase(t, RESTORE_FAILED, segments->problem, segments);
        return;
    }
    (void)snprintf(problem, sizeof problem, "%s",
                   leaders->erasing[0] != '\0' ? leaders->erasing : restore_work_problem(segments));
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        const struct restore_node *report = restore_job_node(job, node);
        ready = ready && ((report != NULL && report->done) || !service_node_alive(s, node));
    }
    for (size_t i = 0; i < job->n_groups && ready; i++) {
        const struct metadata_partition *p = metadata_fsm_partition_of_group(m, job->groups[i]);
        ready = p == NULL || cluster_leader_of(service_cluster(s), p->group, NULL) != 0;
        if (!ready && dead_node_of(s, p) != 0) {
            (void)snprintf(problem, sizeof problem, "%s/%u has no leader, and its replica on node %u is down",
                           p->topic->name, p->partition, dead_node_of(s, p));
        }
    }
    ready = ready && leaders->all_serve;
    ready = ready && (!job->spec->tiered || job->spec->open_early || segments->state == RESTORE_DONE ||
                      copy_state_of(job, segments) != RESTORE_COPY_PENDING);
    set_phase(t, ready ? RESTORE_READY : RESTORE_COPYING, problem, segments);
}

static bool lists_purged_partition(const struct service *s, const struct restore_job *job)
{
    for (size_t i = job->n_cuts + job->n_accepted; i < job->n_losses; i++) {
        if (metadata_fsm_stored_partition(service_metadata(s), job->losses[i]->group) == NULL) {
            return true;
        }
    }
    return false;
}

/* A point whose indexes were chosen earlier may list a segment that retention has dropped before it was copied. So the
 * job stays until that point has its origins. */
static void report_segments(struct task *t, const struct restore_job *job)
{
    const struct restore_work *segments = work_of(t->service, &restore_segments_job);

    if (segments->has_only_lost && lists_purged_partition(t->service, job)) {
        job_restart(job_find(t->service, &restore_segments_job, 0)); /* its next pass is not due for a long time */
    } else if (segments->state != RESTORE_DONE || job->phase == RESTORE_READY ||
               !service_backup_is_drafting(t->service)) {
        set_phase(t, job->phase, restore_work_problem(segments), segments);
    }
}

static void advance_phase(struct task *t)
{
    static const enum restore_phase after_prepare[] = {
        [RESTORE_RUNNING] = RESTORE_PREPARING, [RESTORE_DONE] = RESTORE_COPYING, [RESTORE_GAVE_UP] = RESTORE_FAILED};
    const struct restore_work *prepare = work_of(t->service, &restore_prepare_job);
    const struct restore_job *job = restore_job_of(t->service);

    if (!cluster_leads_metadata(service_cluster(t->service))) {
        return;
    }
    if (job->phase == RESTORE_PREPARING) {
        set_phase(t, after_prepare[prepare->state], restore_work_problem(prepare), NULL);
    } else if (job->phase == RESTORE_COPYING) {
        await_copies(t, job);
    } else {
        report_segments(t, job);
    }
}

static uint64_t progress_generation(struct service *s, uint64_t key)
{
    return restore_in_phase(s, RESTORE_PREPARING) | restore_in_phase(s, RESTORE_COPYING) | restore_in_background(s);
}

const struct job_kind restore_progress_job = {
    .name = "restore_progress",
    .generation = progress_generation,
    .steps = (const struct job_step[]){{"report the import", report_load},
                                       {"ask the partitions' leaders", restore_ask_leaders},
                                       {"ask the replicas for their erasures", restore_ask_replicas},
                                       {"advance the phase", advance_phase},
                                       {0}},
    .pause_ms = SERVICE_TICK_MS,
    .instance = {.size = sizeof(struct progress)},
    .round = {.size = sizeof(struct restore_leaders)},
};
