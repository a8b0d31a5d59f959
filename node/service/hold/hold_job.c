/* Takes each hold through its stages, and then releases the partitions. It runs on the metadata leader. Its progress is
 * not in the metadata: repeating a stage only makes the hold longer, because a later end is always safe. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#include "node/cluster/outages.h"
#include "node/service/consumer/service_group.h"
#include "node/service/hold/hold_internal.h"
#include "node/service/task/job.h"
#include "node/shard/queue/queue_op.h"
#include "proto/base/mutant.h"
#include "proto/native/cluster.pb-c.h"
#include "proto/native/merge.h"

#define PAUSE_MS 500
#define RETRIES_MS 10000 /* after a change of leader, producers may still be sending old batches again */
#define SETTLE_MS 1000   /* without a moved key, before the ends are noted. The rest of HOLD_QUIET_MS comes later */
#define RELEASE_TIMEOUT_MS 5000

struct hold_job {
    Cairn__Native__HoldProgress *progress;
    uint64_t counted_ms; /* the durations in @progress go up to this time */
    uint64_t terms;      /* the sum of the old partitions' terms, ... */
    uint64_t elected_ms; /* ... and when one of them last got a leader; 0: not since the hold began */
    uint64_t outage_ms;  /* when one of their nodes last went silent; 0: none has */
};

/* The processes with one host, client id and software. Nodes cannot tell these apart, but can count them. */
struct client_count {
    uint64_t key;
    const char *client_id; /* NULL: no node has listed it as stale */
    uint32_t processes;    /* the most connections with records that one node has listed */
    uint32_t refreshes;
    uint32_t node;   /* the last one that has listed it, ... */
    uint32_t listed; /* ... with so many such connections */
    UT_hash_handle hh;
};

struct hold_job_round {
    struct task_op op;
    struct cluster_log_ends lookup; /* has room for all partitions */
    size_t group;                   /* the one that is being checked */
    bool has_positions;
    int64_t *positions;    /* of that group in the old partitions; -1: none */
    int64_t *ends;         /* of the old partitions; -1: no leader has reported it */
    uint32_t awaited_node; /* it has not answered, or has clients left to disconnect; 0: none */
    bool is_stable;        /* has_stable_leaders() */
    uint32_t n_nodes;      /* that have listed all of their stale clients */
    uint32_t n_asked;
    struct client_count *clients;
    uint64_t quiet_ms;   /* the least of all nodes */
    bool has_moved_keys; /* on any node */
    const char *mover;   /* NULL: none */
};

static Cairn__Native__HoldStatus *status_of(const struct task *t)
{
    return ((struct hold_job *)job_state(t))->progress->status;
}

/* Not NULL at the beginning of a step. */
static const struct metadata_topic *topic_of(const struct task *t)
{
    return hold_topic(t->service, job_of(t)->key);
}

static void begin_round(struct task *t)
{
    const struct metadata_topic *topic = topic_of(t);
    struct hold_job *job = job_state(t);
    struct hold_job_round *r = t->state;
    uint64_t now_ms = env_now_ms(t->service->env);

    if (job->progress == NULL) {
        job->progress = task_own(job_of(t)->instance, hold_copy_progress(t->service, topic), message_free);
        job->counted_ms = now_ms;
    }
    if (job->progress == NULL) {
        job_end_round(t);
        return;
    }
    Cairn__Native__HoldStatus *status = job->progress->status;
    uint64_t passed_ms = now_ms - job->counted_ms;
    job->counted_ms = now_ms;
    status->stage_ms += passed_ms;
    if (status->stage >= CAIRN__NATIVE__HOLD_STAGE__HOLD_PRODUCERS) {
        status->waited_ms += passed_ms;
    }
    for (size_t i = 0; status->stage == CAIRN__NATIVE__HOLD_STAGE__HOLD_GROUPS && i < status->n_groups; i++) {
        status->groups[i]->idle_ms += passed_ms;
    }
    r->lookup.ends = task_alloc(t, topic->n_partitions, sizeof *r->lookup.ends);
    r->positions = task_alloc(t, topic->hold->first, sizeof *r->positions);
    r->ends = task_alloc(t, topic->hold->first, sizeof *r->ends);
}

/* ---- the held records ---- */

static void held_measured(struct cluster_log_ends *lookup)
{
    struct hold_job_round *r = container_of(lookup, struct hold_job_round, lookup);
    struct task *t = r->op.task;
    int64_t records = 0;
    int64_t deleted = 0;
    int64_t loss_in_ms = -1;

    if (!task_op_end(&r->op)) {
        return;
    }
    for (const struct cluster_log_end *end = lookup->ends; end < lookup->ends + lookup->n; end++) {
        if (end->error != 0) {
            continue; /* a partition without a leader deletes nothing */
        }
        records += end->high_watermark - end->log_start;
        deleted += end->log_start;
        if (end->unread.expires_in_ms >= 0 && (loss_in_ms < 0 || end->unread.expires_in_ms < loss_in_ms)) {
            loss_in_ms = end->unread.expires_in_ms;
        }
    }
    Cairn__Native__HoldStatus *status = status_of(t);
    status->held_records = records;
    status->deleted_records = MAX(status->deleted_records, deleted);
    status->loss_in_ms = loss_in_ms;
}

static void measure_held(struct task *t)
{
    const struct metadata_topic *topic = topic_of(t);
    struct hold_job_round *r = t->state;
    const struct unread_question question = {
        .asked = true, .held = topic->rules.hold.list_id != 0, .lost_from = INT64_MAX};

    r->lookup = (struct cluster_log_ends){.ends = r->lookup.ends, .rough = true, .done = held_measured};
    for (uint32_t i = topic->hold->first; i < topic->n_partitions; i++) {
        r->lookup.ends[r->lookup.n++] =
            (struct cluster_log_end){.group = topic->partitions[i].group, .question = question};
    }
    task_op_begin(t, &r->op, NULL);
    cluster_log_ends(service_cluster(t->service), &r->lookup);
}

/* ---- the groups, one after the other ---- */

/* Any replica's start offset is committed. All records before it are finished, so none waits for a retry. */
static void queues_received(struct task *t, struct peer_response *response)
{
    const Cairn__Native__QueueAnswer *m = response->message;
    const struct metadata_topic *topic = topic_of(t);
    struct hold_job_round *r = t->state;

    for (size_t i = 0; response->error == 0 && topic != NULL && i < m->n_queues; i++) {
        const Cairn__Native__QueueStatus *q = m->queues[i];
        if (q->kind == QUEUE_SHARE && q->partition < topic->hold->first &&
            q->raft_group == topic->partitions[q->partition].group) {
            r->positions[q->partition] = MAX(r->positions[q->partition], q->start_offset);
        }
    }
}

static void offsets_received(struct task *t, struct peer_response *response)
{
    const Cairn__Cluster__TopicOffsets *m = response->message;
    Cairn__Native__QueueAsk survey = CAIRN__NATIVE__QUEUE_ASK__INIT;
    Cairn__Native__HoldStatus *status = status_of(t);
    struct hold_job_round *r = t->state;

    if (response->error != 0 || m->n_committed < status->first_partition) {
        return;
    }
    if (!m->exists) {
        status->groups[r->group]->lag = 0; /* it was deleted */
        return;
    }
    r->has_positions = true;
    memcpy(r->positions, m->committed, status->first_partition * sizeof *r->positions);
    if (m->share) {
        survey.verb = QUEUE_SURVEY;
        survey.group = status->groups[r->group]->group;
        task_call(t, &(struct peer_call){.name = PEER_QUEUES, .request = &survey, .node = PEER_ALL_LIVE_NODES},
                  queues_received);
    }
}

/* A group that has finished is not checked again. If it is reset after that, it replays. */
static void find_positions(struct task *t)
{
    Cairn__Cluster__TopicOffsets request = CAIRN__CLUSTER__TOPIC_OFFSETS__INIT;
    const Cairn__Native__HoldStatus *status = status_of(t);
    struct hold_job_round *r = t->state;
    struct uuid id = topic_of(t)->id;

    r->has_positions = false;
    while (r->group < status->n_groups && status->groups[r->group]->lag == 0) {
        r->group++;
    }
    if (status->stage != CAIRN__NATIVE__HOLD_STAGE__HOLD_GROUPS || r->group == status->n_groups) {
        r->group = status->n_groups;
        return;
    }
    request.group = status->groups[r->group]->group;
    request.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    uint32_t node = service_coordinator_of(t->service, request.group);
    if (node != 0 && service_node_alive(t->service, node)) {
        task_call(t, &(struct peer_call){.name = PEER_TOPIC_OFFSETS, .request = &request, .node = node},
                  offsets_received);
    }
}

/* How many offsets before @end a group at now->offset must still finish. Consumers need not commit past transaction
 * markers and aborted records, but an open transaction may yet bring them records. A deposed leader may answer: what it
 * has is still true up to its last stable offset. */
static int64_t lag_before(int64_t end, const struct cluster_log_end *now)
{
    if (now->error != 0) {
        return MAX(end - now->offset, 0);
    }
    int64_t position = MAX(now->offset, now->log_start);
    if (position >= now->unread.readable_end && (now->unread.stable_end >= end || MUTANT(ORDER_IGNORES_TRANSACTION)) &&
        !MUTANT(ORDER_WAITS_FOR_MARKERS)) {
        return 0;
    }
    return MAX(end - position, 0);
}

static void lag_measured(struct cluster_log_ends *lookup)
{
    struct hold_job_round *r = container_of(lookup, struct hold_job_round, lookup);
    struct task *t = r->op.task;
    int64_t lag = 0;

    if (!task_op_end(&r->op)) {
        return;
    }
    const Cairn__Native__HoldProgress *progress = ((struct hold_job *)job_state(t))->progress;
    Cairn__Native__HoldGroup *group = progress->status->groups[r->group++];
    for (uint32_t i = 0; i < lookup->n; i++) {
        lag += lag_before(progress->ends[i], &lookup->ends[i]);
    }
    if (lag != group->lag) {
        group->idle_ms = 0;
    }
    group->lag = lag;
}

static void measure_group(struct task *t)
{
    const struct metadata_topic *topic = topic_of(t);
    struct hold_job_round *r = t->state;

    if (r->group == status_of(t)->n_groups) {
        return;
    }
    job_repeat(t, 1, 0);
    if (!r->has_positions) {
        r->group++;
        return;
    }
    r->lookup = (struct cluster_log_ends){.ends = r->lookup.ends, .n = topic->hold->first, .done = lag_measured};
    for (uint32_t i = 0; i < topic->hold->first; i++) {
        r->lookup.ends[i] = (struct cluster_log_end){.group = topic->partitions[i].group,
                                                     .offset = MAX(r->positions[i], 0),
                                                     .question = {.asked = true, .lost_from = INT64_MAX}};
    }
    task_op_begin(t, &r->op, NULL);
    cluster_log_ends(service_cluster(t->service), &r->lookup);
}

/* ---- the nodes ---- */

/* A producer that has switched may still have batches for an old partition that had no leader. They must arrive before
 * the end is noted. */
static bool has_stable_leaders(struct task *t)
{
    const struct metadata_topic *topic = topic_of(t);
    struct hold_job *job = job_state(t);
    uint64_t now_ms = env_now_ms(t->service->env);
    bool all_led = true;
    uint64_t terms = 0;

    for (uint32_t i = 0; i < topic->hold->first; i++) {
        const struct metadata_partition *p = &topic->partitions[i];
        uint64_t term = 0;

        all_led &= service_leader_of(t->service, p->group, &term) != 0;
        terms += term;
        for (uint32_t k = 0; k < p->n_replicas; k++) {
            uint64_t since_ms = cluster_outage_since_ms(service_cluster(t->service), p->replicas[k].node);
            job->outage_ms = MAX(job->outage_ms, since_ms);
        }
    }
    bool is_first_look = job->terms == 0 && status_of(t)->stage == CAIRN__NATIVE__HOLD_STAGE__HOLD_METADATA;
    if (!all_led || (terms != job->terms && !is_first_look)) {
        job->elected_ms = now_ms;
    }
    job->terms = terms;
    if (job->outage_ms != 0 && now_ms - job->outage_ms < HOLD_OUTAGE_MS) {
        return false;
    }
    return job->elected_ms == 0 || now_ms - job->elected_ms >= MIN(topic->hold->producer_wait_ms, RETRIES_MS);
}

/* NULL: out of memory, which ends the round. */
static struct client_count *count_of(struct task *t, uint64_t key)
{
    struct hold_job_round *r = t->state;
    struct client_count *c;

    HASH_FIND(hh, r->clients, &key, sizeof key, c);
    if (c != NULL) {
        return c;
    }
    c = task_alloc(t, 1, sizeof *c);
    if (c == NULL) {
        return NULL;
    }
    c->key = key;
    HASH_ADD(hh, r->clients, key, sizeof key, c);
    return c->hh.tbl != NULL ? c : NULL;
}

/* False: out of memory. */
static bool count_clients(struct task *t, uint32_t node, const Cairn__Native__HoldProgressResponse *m)
{
    for (size_t i = 0; i < m->n_stale; i++) {
        struct client_count *c = count_of(t, m->stale[i]->key);

        if (c != NULL && c->client_id == NULL) {
            c->client_id = task_own(t, strdup(m->stale[i]->client_id), free);
        }
        if (c == NULL || c->client_id == NULL) {
            return false;
        }
        if (c->node != node) {
            c->node = node;
            c->listed = 0;
        }
        c->listed += m->stale[i]->carries_records;
        c->processes = MAX(c->processes, MAX(c->listed, 1));
    }
    for (size_t i = 0; i < m->n_refreshes; i++) {
        struct client_count *c = count_of(t, m->refreshes[i]);

        if (c == NULL) {
            return false;
        }
        c->refreshes++;
    }
    return true;
}

static void node_responded(struct task *t, struct peer_response *response)
{
    const Cairn__Native__HoldProgressResponse *m = response->message;
    struct hold_job_round *r = t->state;

    if (response->error != 0 || m->connections > 0) {
        r->awaited_node = MAX(r->awaited_node, response->node);
    }
    r->n_asked++;
    if (response->error != 0) {
        return;
    }
    r->n_nodes += count_clients(t, response->node, m) && m->lists_all;
    if (m->watches_keys) {
        r->quiet_ms = MIN(r->quiet_ms, m->quiet_ms);
        r->has_moved_keys |= m->has_moved_keys;
    }
    if (m->mover[0] != '\0' && r->mover == NULL) {
        r->mover = task_own(t, strdup(m->mover), free);
    }
    for (size_t i = 0; i < MIN(m->n_ends, status_of(t)->first_partition); i++) {
        r->ends[i] = MAX(r->ends[i], m->ends[i]);
    }
}

static void call_nodes(struct task *t)
{
    Cairn__Native__HoldProgress *progress = ((struct hold_job *)job_state(t))->progress;
    struct hold_job_round *r = t->state;

    r->is_stable = has_stable_leaders(t) || MUTANT(ORDER_ENDS_BEFORE_WAIT);
    r->quiet_ms = UINT64_MAX;
    for (uint32_t i = 0; i < progress->status->first_partition; i++) {
        r->ends[i] = -1;
    }
    progress->find_ends = r->is_stable && progress->status->stage == CAIRN__NATIVE__HOLD_STAGE__HOLD_LEADERS;
    task_call(t, &(struct peer_call){.name = PEER_HOLD_PROGRESS, .request = progress, .node = PEER_ALL_LIVE_NODES},
              node_responded);
}

/* ---- the next stage ---- */

static bool note_ends(struct task *t)
{
    Cairn__Native__HoldProgress *progress = ((struct hold_job *)job_state(t))->progress;
    uint32_t n = progress->status->first_partition;
    struct hold_job_round *r = t->state;

    assert(n > 0);
    for (uint32_t i = 0; i < n; i++) {
        if (r->ends[i] < 0) {
            return false;
        }
    }
    int64_t *ends = realloc(progress->ends, n * sizeof *ends);
    if (ends == NULL) {
        return false;
    }
    progress->ends = memcpy(ends, r->ends, n * sizeof *ends);
    progress->n_ends = n;
    return true;
}

void hold_propose_release(struct task *t, const struct metadata_topic *topic, task_reply_cb *cb)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__ReleasePartitions release = CAIRN__COMMAND__RELEASE_PARTITIONS__INIT;
    struct uuid id = topic->id;

    release.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    release.index = topic->hold->index;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_RELEASE_PARTITIONS;
    command.release_partitions = &release;
    task_propose_everywhere(t, &command, RELEASE_TIMEOUT_MS, cb);
}

/* NULL: each client that a node has listed has fetched the new count. */
static const char *stale_client(const struct hold_job_round *r)
{
    for (const struct client_count *c = r->clients; c != NULL; c = c->hh.next) {
        if (c->refreshes < c->processes) {
            return c->client_id;
        }
    }
    return NULL;
}

/* If a node cannot list its clients, or has gone with its list, only the producer wait is left. */
static bool producers_have_settled(struct task *t)
{
    Cairn__Native__HoldProgress *progress = ((struct hold_job *)job_state(t))->progress;
    Cairn__Native__HoldStatus *status = progress->status;
    const struct hold_job_round *r = t->state;
    const char *stale = stale_client(r);

    if (progress->switched) {
        status->has_backlog = r->mover != NULL && hold_set_text(&status->producer, r->mover);
        return r->quiet_ms >= SETTLE_MS && r->awaited_node == 0;
    }
    progress->switched =
        (stale == NULL && r->n_nodes == progress->nodes) || status->waited_ms >= status->producer_wait_ms;
    (void)hold_set_text(&status->producer, stale != NULL && !progress->switched ? stale : "");
    return false;
}

/* A moved key has come after the ends were noted, or a leader that has seen one may have failed. */
static bool ends_are_outdated(const struct task *t)
{
    const Cairn__Native__HoldProgress *progress = ((struct hold_job *)job_state(t))->progress;
    const struct hold_job_round *r = t->state;

    return (r->has_moved_keys || (!progress->drained && !r->is_stable)) && !MUTANT(ORDER_ENDS_BEFORE_WAIT);
}

static void return_to_producers(Cairn__Native__HoldProgress *progress)
{
    progress->drained = false;
    progress->status->stage = CAIRN__NATIVE__HOLD_STAGE__HOLD_PRODUCERS;
    progress->status->stage_ms = 0;
    for (size_t i = 0; i < progress->status->n_groups; i++) {
        progress->status->groups[i]->lag = -1;
        progress->status->groups[i]->idle_ms = 0;
    }
}

static void advance(struct task *t)
{
    const struct metadata_topic *topic = topic_of(t);
    Cairn__Native__HoldProgress *progress = ((struct hold_job *)job_state(t))->progress;
    Cairn__Native__HoldStatus *status = status_of(t);
    struct hold_job_round *r = t->state;
    struct logger *logger = t->service->env->logger;
    bool is_over = false;

    status->node = r->awaited_node;
    progress->nodes = MAX(progress->nodes, r->n_asked);
    switch (status->stage) {
    case CAIRN__NATIVE__HOLD_STAGE__HOLD_METADATA:
    case CAIRN__NATIVE__HOLD_STAGE__HOLD_DISCONNECT:
        is_over = r->awaited_node == 0;
        break;
    case CAIRN__NATIVE__HOLD_STAGE__HOLD_PRODUCERS:
        is_over = producers_have_settled(t) || MUTANT(ORDER_ENDS_BEFORE_WAIT);
        break;
    case CAIRN__NATIVE__HOLD_STAGE__HOLD_LEADERS:
        is_over = note_ends(t);
        break;
    default:
        if (ends_are_outdated(t)) {
            return_to_producers(progress);
            break;
        }
        progress->drained |= (r->quiet_ms >= HOLD_QUIET_MS && r->awaited_node == 0) || MUTANT(ORDER_ENDS_BEFORE_WAIT);
        if (progress->drained && hold_slowest_group(status) == NULL) {
            log_event(logger, status->deleted_records > 0 ? LOG_WARN : LOG_INFO, "partitions_released",
                      "topic=%s held_records=%lld deleted_records=%lld", topic->name, (long long)status->held_records,
                      (long long)status->deleted_records);
            hold_propose_release(t, topic, NULL);
        }
    }
    if (is_over) {
        status->stage++;
        status->has_backlog = false;
        status->stage_ms = 0;
        ((struct hold_job *)job_state(t))->counted_ms = env_now_ms(t->service->env); /* the wait begins only now */
    }
}

static void round_free(struct task *t)
{
    HASH_CLEAR(hh, ((struct hold_job_round *)t->state)->clients);
}

static const char *key_at(const struct service *s, uint32_t i, uint64_t *key)
{
    const struct metadata_topic *t = service_next_held_topic(s, &i);

    if (t == NULL) {
        return NULL;
    }
    *key = t->hold->index;
    return t->name;
}

static uint64_t generation(struct service *s, uint64_t key)
{
    return hold_topic(s, key) != NULL;
}

static const struct job_step steps[] = {{"begin_round", begin_round},
                                        {"measure_held", measure_held},
                                        {"find_positions", find_positions},
                                        {"measure_group", measure_group},
                                        {"call_nodes", call_nodes},
                                        {"advance", advance},
                                        {0}};

const struct job_kind partition_hold_job = {
    .name = "partition_hold",
    .where = JOB_ON_METADATA_LEADER,
    .key_at = key_at,
    .generation = generation,
    .steps = steps,
    .pause_ms = PAUSE_MS,
    .has_own_finding = true,
    .instance.size = sizeof(struct hold_job),
    .round = {.size = sizeof(struct hold_job_round), .free = round_free},
};
