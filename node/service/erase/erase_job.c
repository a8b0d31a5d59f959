/* The job on the metadata leader that begins rounds of erasure, polls the nodes, and records how far they have got. It
 * runs only while there is a deadline or unfinished work. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/service/backup/backup_bucket.h"
#include "node/service/erase/erase_internal.h"
#include "proto/base/mutant.h"

/* The pause between two passes is a twentieth of the time since the last round or request, within these limits. */
#define PAUSE_MIN_MS 200
#define PAUSE_MAX_MS 10000

void erase_propose(struct task *t, Cairn__Native__ChangeErasure *change, const char *user, task_reply_cb *cb)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;

    change->time_ms = service_wall_ms(t->service);
    command.user = (char *)(uintptr_t)user;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ERASURE;
    command.change_erasure = change;
    task_propose(t, &command, ERASE_TIMEOUT_MS, cb);
}

void erase_step_recorded(struct task *t, int error, const struct metadata_reply *reply)
{
    if (error != 0) {
        job_fail(t, "cannot commit the progress of the erasure: %s", err_text(error));
    }
}

void erase_audit(struct service *s, const char *event, const char *detail)
{
    const struct service_call call = {.name = event, .flags = SERVICE_AUDITED};
    const struct service_context own = {
        .who = &service_identity_node, .call = &call, .listener = "", .client = "", .address = ""};

    service_audit(s, &own, detail, NULL, true);
}

static void audit_completion(struct service *s, const char *place, uint64_t id)
{
    const struct metadata_erasure *e = erase_state(s);
    char detail[SERVICE_AUDIT_DETAIL_SIZE + (ERASURE_HELD_MAX * (METADATA_NAME_MAX + 1))];

    for (const ErasureRound *round = e->rounds; round < e->rounds + e->n_rounds; round++) {
        if (round->id == id) {
            int n = snprintf(detail, sizeof detail, "round=%" PRIu64 " place=%s deleted_before_ms=%" PRId64, id, place,
                             round->time_ms);
            const char *separator = " except=";
            for (const uint64_t *topic = e->held_topics; topic < e->held_topics + e->n_held; topic++) {
                if (!metadata_erasure_covers(e, *topic, round)) {
                    n +=
                        snprintf(detail + n, sizeof detail - (size_t)n, "%s%s", separator, erase_topic_name(s, *topic));
                    separator = ",";
                }
            }
            erase_audit(s, round->partial ? "erasure_partial" : "erasure_complete", detail);
        }
    }
}

void erase_record(struct task *t, Cairn__Native__ErasureStep step, uint64_t round, uint64_t point)
{
    Cairn__Native__ChangeErasure change = CAIRN__NATIVE__CHANGE_ERASURE__INIT;
    Cairn__Backup__Location location = backup_location(t->service);
    struct erase_pass *pass = t->state;

    if (step == ERASURE_STEP(DISKS)) {
        audit_completion(t->service, "disks", round);
    } else if (step == ERASURE_STEP(BUCKET) && location.url[0] != '\0') {
        audit_completion(t->service, "bucket", round);
    }
    change.step = step;
    change.round = round;
    change.point = point;
    change.once_ms = pass->second.once_ms;
    change.excepted_topics = pass->excepted;
    change.n_excepted_topics = step == ERASURE_STEP(CLEAN) ? pass->n_excepted : 0;
    change.location = backup_location_checksum(&location);
    erase_propose(t, &change, "", erase_step_recorded);
}

/* ---- beginning rounds ---- */

static void begin_round(struct task *t)
{
    const struct metadata_erasure *e = erase_state(t->service);
    int64_t deadline_ms = erase_deadline_ms(t->service);
    int64_t now_ms = service_wall_ms(t->service);
    bool is_idle = e->disks.id == e->newest.id;
    bool has_new_keys = deadline_ms == 0 && e->keys_index > e->newest.id;
    bool is_requested = e->wanted_ms > e->newest.began_ms || has_new_keys;
    bool is_wanted =
        e->wanted_ms != 0 && metadata_erasure_time_ms(service_metadata(t->service), now_ms) >= e->wanted_ms;
    /* A round that began in the future had a wrong clock. */
    bool is_due = deadline_ms != 0 && llabs(now_ms - e->newest.began_ms) >= deadline_ms / 2;

    list_for_each (pos, metadata_fsm_restorable_topics(service_metadata(t->service))) {
        const struct metadata_topic *topic = list_entry(pos, struct metadata_topic, link);
        if (topic->deleted_ms <= MAX(e->wanted_ms, e->newest.time_ms)) {
            erase_items_add(((struct erase_pass *)t->state)->holds, "deleted_topic", 0, topic->name,
                            "the topic can still be undeleted. Wait for deleted.topic.retention.ms, or run \"cairn "
                            "topic purge\"");
        }
    }
    bool is_new_deadline = deadline_ms != 0 && e->deadline_since_ms == 0; /* it counts even if this round never ends */
    if ((is_idle && is_requested) || (has_new_keys && !e->newest.hurried)) {
        erase_record(t, ERASURE_STEP(NOW), 0, 0);
    } else if (is_new_deadline || (is_idle && (is_wanted || is_due || erase_default_round_is_due(t->service)))) {
        erase_record(t, ERASURE_STEP(BEGIN), 0, 0);
    }
}

/* ---- the nodes ---- */

static void node_responded(struct task *t, struct peer_response *r)
{
    const ErasurePeerResponse *response = r->message;
    struct erase_pass *pass = t->state;
    struct erase_tally *poll = r->data;

    if (r->error != 0 && !MUTANT(ERASURE_SKIPS_SILENT_NODE)) {
        *poll = (struct erase_tally){0};
    }
    if (r->error == ERR_BUSY) {
        erase_items_add(pass->holds, "node", r->node, "", "the node has not caught up with the metadata");
    } else if (r->error != 0) {
        erase_items_add(pass->holds, "node", r->node, "",
                        "the node does not respond. Start it, or run \"cairn node decommission %" PRIu32 "\"", r->node);
    }
    if (r->error != 0) {
        return;
    }
    poll->clean_round = MIN(poll->clean_round, response->clean_round);
    poll->done_round = MIN(poll->done_round, response->done_round);
    poll->once_ms = MIN(poll->once_ms, response->once_ms);
    poll->epochs += (response->epoch | UINT64_C(1) << 63) * ((2 * (uint64_t)r->node) + 1);
    if (poll == &pass->second) {
        return;
    }
    for (size_t i = 0; i < response->n_holds; i++) {
        const Cairn__Native__ErasureItem *hold = response->holds[i];
        erase_items_add(pass->holds, hold->kind, r->node, hold->name, "%s", hold->text);
    }
    erase_take_blocked(t, r->node, response);
    pass->holds->omitted += response->holds_omitted;
    pass->holds->left_bytes += response->left_bytes;
}

static void poll_nodes(struct task *t, struct erase_tally *poll)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    ErasurePeerRequest request = CAIRN__NATIVE__ERASURE_PEER_REQUEST__INIT;

    request.round = erase_state(t->service)->newest.id;
    request.excepted_topics = ((struct erase_pass *)t->state)->excepted;
    request.n_excepted_topics = ((struct erase_pass *)t->state)->n_excepted;
    *poll = (struct erase_tally){.clean_round = request.round, .done_round = request.round, .once_ms = INT64_MAX};
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        task_call(t, &(struct peer_call){.name = PEER_ERASURE, .request = &request, .node = node, .data = poll},
                  node_responded);
    }
}

static void poll_first(struct task *t)
{
    const struct metadata_erasure *e = erase_state(t->service);
    struct erase_leader *l = job_state(t);

    if (l->seen_index != MAX(e->newest.id, e->due_index)) {
        l->seen_index = MAX(e->newest.id, e->due_index);
        l->seen_ms = env_now_ms(t->service->env);
    }
    if (e->disks.id != e->newest.id || e->disks.partial) {
        erase_choose_excepted(t);
        poll_nodes(t, &((struct erase_pass *)t->state)->first);
    }
}

/* A node that has responded can still get deleted records from one that has not. So all are polled again: if no epoch
 * has changed, they were all clean at the moment between the two polls. */
static void poll_second(struct task *t)
{
    struct erase_pass *pass = t->state;

    if (pass->first.clean_round > erase_state(t->service)->clean_round) {
        poll_nodes(t, &pass->second);
    }
}

static void record_polls(struct task *t)
{
    const struct metadata_erasure *e = erase_state(t->service);
    const struct erase_pass *pass = t->state;
    uint64_t done_round = 0;

    for (const ErasureRound *r = e->rounds; r < e->rounds + e->n_rounds && r->id <= pass->first.done_round; r++) {
        done_round = r->id;
    }
    if (done_round > e->disks.id) {
        erase_record(t, ERASURE_STEP(DISKS), done_round, 0);
    }
    if (e->disks.id == e->newest.id && pass->first.done_round == e->newest.id &&
        erase_has_recovered(e, &pass->report->blocked)) {
        erase_record(t, e->newest.hurried ? ERASURE_STEP(NOW) : ERASURE_STEP(BEGIN), 0, 0);
    }
    if (pass->second.clean_round > e->clean_round && pass->second.clean_round == pass->first.clean_round &&
        pass->second.epochs == pass->first.epochs && !erase_awaits_results(t, pass->second.clean_round)) {
        erase_record(t, ERASURE_STEP(CLEAN), pass->second.clean_round, 0);
    }
}

/* ---- the job ---- */

static void publish_holds(struct task *t)
{
    struct erase_leader *l = job_state(t);
    struct erase_pass *pass = t->state;
    uint64_t age_ms = env_now_ms(t->service->env) - l->seen_ms;

    free(l->report);
    l->report = pass->report;
    l->report->polled_ms = env_now_ms(t->service->env);
    pass->report = NULL;
    job_schedule(job_of(t), (uint32_t)MAX(PAUSE_MIN_MS, MIN(age_ms / 20, PAUSE_MAX_MS)));
}

static uint64_t has_work(struct service *s, uint64_t key)
{
    const struct metadata_erasure *e = erase_state(s);

    return erase_deadline_ms(s) != 0 || e->n_rounds > 0 || e->n_held > 0 || e->wanted_ms != 0 ||
           e->keys_index > e->newest.id || erase_default_round_is_due(s);
}

static void notice_new_round(struct job *job)
{
    const struct erase_leader *l = job->instance->state;
    const struct metadata_erasure *e = erase_state(job->instance->service);

    if (job->round == NULL && l->seen_index != MAX(e->newest.id, e->due_index)) {
        job_schedule(job, 0);
    }
}

static void leader_free(struct task *t)
{
    struct erase_leader *l = t->state;

    free(l->report);
    free(l->boundaries);
}

static void pass_begin(struct task *t)
{
    struct erase_pass *pass = t->state;

    pass->report = calloc(1, sizeof *pass->report);
    if (pass->report == NULL) {
        job_fail(t, "%s", err_text(ERR_NOMEM));
        job_end_round(t);
        return;
    }
    pass->holds = &pass->report->holds;
    begin_round(t);
}

static void pass_free(struct task *t)
{
    struct erase_pass *pass = t->state;

    free(pass->report);
    segment_inventory_free(&pass->inventory);
}

const struct job_kind erasure_job = {
    .name = "erasure",
    .where = JOB_ON_METADATA_LEADER,
    .generation = has_work,
    .tick = notice_new_round,
    .steps = (const struct job_step[]){{"begin a round", pass_begin},
                                       {"poll the nodes", poll_first},
                                       {"poll the nodes again", poll_second},
                                       {"poll the replicas of requests", erase_poll_replicas},
                                       {"record the results of requests", erase_record_results},
                                       {"record the nodes' progress", record_polls},
                                       {"read the segments", erase_read_boundaries},
                                       {"follow the backup", erase_follow_backup},
                                       {"publish the holds", publish_holds},
                                       {0}},
    .pause_ms = PAUSE_MAX_MS,
    .instance = {.size = sizeof(struct erase_leader), .free = leader_free},
    .round = {.size = sizeof(struct erase_pass), .free = pass_free},
};
