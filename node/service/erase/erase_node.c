/* What a node does for the erasure: it passes the rounds to its shards and adds up their progress, it commits keys
 * to the partitions that it leads, and it reports how far its replicas have erased them. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/fsm/partition/erasure_message.h"
#include "node/service/erase/erase_internal.h"
#include "node/shard/erase/erase.h"

/* Parts of the deadline, counted from the beginning of a round. */
#define RETENTION_PART 15 /* until then, retention may make a copy of a partition's records unnecessary */
#define REPLACE_PART 4    /* by then, the files are replaced */

#define OVERDUE_MS 1800000 /* after the time for retention; twice the default of the longest transaction */

struct node_poll {
    struct erase_poll shard;
    ErasurePeerResponse response;
    struct erase_items holds;
    struct erase_items blocked;
};

static void shard_polled(struct task *t, void *data)
{
    struct node_poll *poll = data;
    const struct erase_poll *shard = &poll->shard;
    ErasurePeerResponse *r = &poll->response;
    uint32_t n_listed = MIN(shard->n_held, ERASE_HOLDS_MAX);
    char name[METADATA_NAME_MAX + 16];

    r->clean_round = MIN(r->clean_round, shard->clean);
    r->done_round = MIN(r->done_round, shard->done);
    r->once_ms = MIN(r->once_ms, shard->once_ms);
    r->epoch = (r->epoch * 31) + shard->epoch;
    r->left_bytes += shard->left_bytes;
    for (const struct erase_hold *hold = shard->holds; hold < shard->holds + n_listed; hold++) {
        erase_items_add(&poll->holds, hold->group != 0 ? "replica" : "log", 0,
                        hold->group != 0 ? erase_group_name(t->service, hold->group, name) : "", "%s",
                        erase_reason_text(hold->reason));
        erase_note_blocked_log(&poll->blocked, hold);
    }
    poll->holds.omitted += shard->n_held - n_listed;
}

/* Negative: it has passed. */
static int64_t time_left_ms(const struct service *s, int64_t part)
{
    const ErasureRound *newest = &erase_state(s)->newest;
    int64_t deadline_ms = MAX(erase_deadline_ms(s), erase_default_deadline_ms(s));
    int64_t allowed_ms = newest->hurried ? 0 : deadline_ms / part;

    return allowed_ms - llabs(service_wall_ms(s) - newest->began_ms);
}

static void shards_polled(struct task *t, void *data)
{
    struct node_poll *poll = data;
    bool is_overdue = time_left_ms(t->service, RETENTION_PART) < -OVERDUE_MS;

    erase_find_blocked(t->service, &poll->shard, is_overdue, &poll->blocked);
    poll->response.blocked = poll->blocked.list;
    poll->response.n_blocked = poll->blocked.n;
    poll->response.holds = poll->holds.list;
    poll->response.n_holds = poll->holds.n;
    poll->response.holds_omitted = poll->holds.omitted;
    peer_respond(t, &poll->response);
}

static int by_group(const void *left, const void *right)
{
    const struct erase_group *a = left;
    const struct erase_group *b = right;

    return (a->group > b->group) - (a->group < b->group);
}

static struct erase_group group_of(const struct metadata_partition *p, const struct metadata_erasure *e,
                                   const ErasurePeerRequest *request)
{
    uint64_t topic = p->topic->partitions[0].group;
    struct erase_group g = {.group = p->group, .topic = topic, .is_held = metadata_erasure_holds(e, topic)};

    for (size_t i = 0; i < request->n_excepted_topics; i++) {
        g.is_excepted = g.is_excepted || request->excepted_topics[i] == topic;
    }
    return g;
}

void erase_handle_round(struct task *t, void *data)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct metadata_erasure *e = metadata_fsm_erasure(m);
    size_t room =
        METADATA_COORDINATORS_MAX + (size_t)metadata_fsm_partition_count(m) + metadata_fsm_restorable_partitions(m);

    if (e->newest.id < ((const ErasurePeerRequest *)data)->round || !service_is_current(t->service)) {
        peer_respond_error(t, ERR_BUSY);
        return;
    }
    struct node_poll *poll = task_alloc(t, 1, sizeof *poll);
    struct erase_group *groups = task_alloc(t, room, sizeof *groups);
    if (poll == NULL || groups == NULL) {
        return;
    }
    metadata_for_each_stored_partition (p, m) {
        if (metadata_replica_on(p, service_self(t->service)) != NULL) {
            groups[poll->shard.n_groups++] = group_of(p, e, data);
        }
    }
    qsort(groups, poll->shard.n_groups, sizeof *groups, by_group);
    poll->shard.groups = groups;
    poll->shard.op.run = erase_poll_run;
    poll->shard.rounds =
        (struct erase_rounds){.newest = e->newest.id,
                              .group_end = e->newest.group_end,
                              .copy_in_ms = (uint64_t)MAX(0, time_left_ms(t->service, RETENTION_PART)),
                              .spares_unmatched = erase_deadline_ms(t->service) == 0,
                              .clean = e->clean_round,
                              .replace_in_ms = (uint64_t)MAX(0, time_left_ms(t->service, REPLACE_PART))};
    cairn__native__erasure_peer_response__init(&poll->response);
    poll->response.clean_round = poll->response.done_round = e->newest.id;
    poll->response.once_ms = INT64_MAX;
    erase_begin_counting(t->service, e->due_index);
    task_on_each_shard(t, &poll->shard.op, shard_polled, shards_polled);
}

/* ---- keys ---- */

#define MOVES_POLL_MS 20
#define MOVES_POLLS_MAX 100 /* then the caller repeats its request */

struct node_keys {
    struct erase_moves moves;
    unsigned n_polls;
    struct erase_submit submit;
    struct erase_keys keys;
    struct erase_hash hashes[];
};

static void respond_to_keys(struct task *t, const struct node_keys *k, int error, const char *text)
{
    ErasurePeerResponse response = CAIRN__NATIVE__ERASURE_PEER_RESPONSE__INIT;

    response.error = (uint32_t)error;
    response.moved_on = k->submit.moved_on;
    response.text = (char *)(uintptr_t)(text != NULL ? text : "");
    peer_respond(t, &response);
}

static task_cb poll_moves;

static void moves_polled(struct task *t, void *data)
{
    struct node_keys *k = container_of(data, struct node_keys, moves);

    if (k->moves.error != ERR_BUSY) {
        respond_to_keys(t, k, k->moves.error, NULL);
    } else if (++k->n_polls < MOVES_POLLS_MAX) {
        task_sleep(t, MOVES_POLL_MS, poll_moves, data);
    } else {
        respond_to_keys(t, k, ERR_BUSY, "it is still moving timers, retries or dead letters to one of these topics");
    }
}

static void poll_moves(struct task *t, void *data)
{
    struct erase_moves *moves = data;

    moves->op = (struct shard_op){.run = erase_moves_run};
    task_on_shard(t, moves->group, &moves->op, moves_polled);
}

/* The response waits for earlier moves, so that their targets get the keys again only after the records. */
static void keys_committed(struct task *t, void *data)
{
    struct node_keys *k = container_of(data, struct node_keys, submit);

    if (k->submit.error != 0 || k->moves.n_targets == 0) {
        respond_to_keys(t, k, k->submit.error, k->submit.text);
    } else {
        poll_moves(t, &k->moves);
    }
}

void erase_handle_keys(struct task *t, void *data)
{
    const ErasurePeerRequest *request = data;
    size_t n = request->hashes.len / sizeof(struct erase_hash);
    struct node_keys *k;

    if (request->secret.len != sizeof k->keys.secret || n == 0 || n > ERASE_KEYS_MAX) {
        peer_respond_error(t, ERR_MALFORMED);
        return;
    }
    k = task_alloc(t, 1, sizeof *k + request->hashes.len);
    if (k == NULL) {
        return;
    }
    memcpy(k->keys.secret, request->secret.data, sizeof k->keys.secret);
    k->keys.hashes = memcpy(k->hashes, request->hashes.data, request->hashes.len);
    k->keys.n = (uint32_t)n;
    k->keys.request = request->request;
    k->keys.since = request->since;
    erase_keys_sort(&k->keys);
    k->moves =
        (struct erase_moves){.group = request->group, .targets = request->groups, .n_targets = request->n_groups};
    k->submit = (struct erase_submit){.op.run = erase_submit_run, .group = request->group, .keys = &k->keys};
    task_on_shard(t, request->group, &k->submit.op, keys_committed);
}

#define LISTED_KEYS_MAX 32 /* parts of requests in a response, so that it fits into a message */

static void keys_listed(struct task *t, void *data)
{
    const ErasurePeerRequest *request = ((const struct peer_request *)t->state)->message;
    ErasurePeerResponse response = CAIRN__NATIVE__ERASURE_PEER_RESPONSE__INIT;
    Cairn__Native__ErasureKeys messages[LISTED_KEYS_MAX];
    Cairn__Native__ErasureKeys *pointers[LISTED_KEYS_MAX];
    const struct erase_list *list = data;

    for (uint32_t i = request->first_keys; i < list->erasure.n_requests && response.n_keys < LISTED_KEYS_MAX; i++) {
        struct erase_request *r = &list->erasure.requests[i];
        messages[response.n_keys] = erase_keys_message(&r->keys, &r->end, 1);
        pointers[response.n_keys] = &messages[response.n_keys];
        response.n_keys++;
    }
    response.keys = pointers;
    response.error = (uint32_t)list->error;
    peer_respond(t, &response);
}

static void close_list(void *list)
{
    erasure_close(&((struct erase_list *)list)->erasure);
}

void erase_handle_list(struct task *t, void *data)
{
    struct erase_list *list = task_own(t, task_alloc(t, 1, sizeof *list), close_list);

    if (list != NULL) {
        list->op.run = erase_list_run;
        list->group = ((const ErasurePeerRequest *)data)->group;
        task_on_shard(t, list->group, &list->op, keys_listed);
    }
}

static void replicas_polled(struct task *t, void *data)
{
    ErasurePeerResponse response = CAIRN__NATIVE__ERASURE_PEER_RESPONSE__INIT;
    const struct erase_progress *progress = data;

    response.replicas = progress->replicas;
    response.n_replicas = progress->n;
    peer_respond(t, &response);
}

static void free_counts(void *object)
{
    const struct erase_progress *progress = object;

    for (size_t i = 0; i < progress->n; i++) {
        free(progress->replicas[i]->counts);
    }
}

/* The audit topic does not count, because even a new cluster may have it. */
static bool restores_all_topics(const struct metadata_fsm *m)
{
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *topic = list_entry(pos, struct metadata_topic, link);
        if (!restore_job_has_topic(m, topic) && strcmp(topic->name, METADATA_AUDIT_TOPIC) != 0) {
            return false;
        }
    }
    return metadata_fsm_restore_job(m) != NULL;
}

void erase_handle_replicas(struct task *t, void *data)
{
    const ErasurePeerRequest *request = data;
    Cairn__Native__ErasureReplica *replicas = task_alloc(t, request->n_groups, sizeof *replicas);
    Cairn__Native__ErasureReplica **list =
        (Cairn__Native__ErasureReplica **)task_alloc(t, request->n_groups, sizeof *list);
    struct erase_progress *progress = task_alloc(t, 1, sizeof *progress);

    if (replicas == NULL || list == NULL || progress == NULL || task_own(t, progress, free_counts) == NULL) {
        return;
    }
    *progress = (struct erase_progress){
        .op.run = erase_progress_run, .due_index = request->due_index, .replicas = list, .n = request->n_groups};
    progress->restores_all_topics = restores_all_topics(service_metadata(t->service));
    for (size_t i = 0; i < progress->n; i++) {
        list[i] = &replicas[i];
        cairn__native__erasure_replica__init(list[i]);
        list[i]->group = request->groups[i];
        list[i]->reason = ERASE_BEHIND; /* if no shard has it */
    }
    erase_begin_counting(t->service, request->due_index);
    task_on_each_shard(t, &progress->op, NULL, replicas_polled);
}
