#include "node/shard/coordinator/offsets_server.h"

#include "node/shard/coordinator/coordinator_replica.h"
#include "node/shard/shard_internal.h"

/* ---- leadership -------------------------------------------------------------------------------------------------- */

/* Fills in @where as far as it is known. Errors: ERR_NOT_LEADER, ERR_LEADER_NOT_READY. */
static int find_leader(struct shard *shard, uint64_t group, struct partition_where *where, struct offsets_server **out)
{
    struct coordinator_replica *r = coordinator_replica_find(shard, group);
    const struct replica *replica;
    struct group_info info;

    if (r == NULL) {
        return ERR_NOT_LEADER;
    }
    *out = coordinator_replica_offsets(r);
    replica = (*out)->replica;
    group_info(replica->group, &info);
    *where = (struct partition_where){.leader_epoch = info.term,
                                      .leader_node = info.leader_node,
                                      .high_watermark = offsets_log_end(replica->fsm),
                                      .last_stable = offsets_log_end(replica->fsm)};
    if (replica->failed || !replica->leading || replica->term != info.term) {
        return ERR_NOT_LEADER;
    }
    return replica->ready ? 0 : ERR_LEADER_NOT_READY;
}

static void enabled(struct group_proposal *proposal, int status)
{
    container_of(proposal, struct offsets_server, enable)->enabling = false;
}

static int enable(struct offsets_server *server)
{
    struct entry *entry = offsets_log_enable_entry();

    if (entry == NULL) {
        return ERR_NOMEM;
    }
    entry->base_offset = -1;
    server->enable = (struct group_proposal){.entry = entry, .done = enabled};
    if (group_propose(server->replica->group, &server->enable) != 0) {
        entry_release(entry);
        return ERR_LEADER_NOT_READY;
    }
    server->enabling = true;
    return 0;
}

/* Starts @barrier, after the command that enables the log if this is its first reader. */
static int confirm(struct shard *shard, uint64_t group, struct partition_where *where, struct group_barrier *barrier)
{
    struct offsets_server *server;
    int rv = find_leader(shard, group, where, &server);

    if (rv == 0 && !offsets_log_enabled(server->replica->fsm) && !server->enabling) {
        rv = enable(server);
    }
    return rv == 0 ? group_barrier(server->replica->group, barrier) : rv;
}

/* Like find_leader(), when the barrier of confirm() has ended with @status. */
static int confirmed(struct shard *shard, uint64_t group, int status, struct partition_where *where,
                     struct offsets_server **out)
{
    int rv = find_leader(shard, group, where, out);

    if (rv != 0 || status != 0) {
        return ERR_NOT_LEADER;
    }
    return offsets_log_enabled((*out)->replica->fsm) ? 0 : ERR_LEADER_NOT_READY;
}

/* ---- fetch ------------------------------------------------------------------------------------------------------- */

static void fetch_finish(struct offsets_fetch *fetch, int error)
{
    fetch->error = error;
    shard_op_complete(&fetch->op);
}

static void fetch_serve(struct offsets_server *server, struct offsets_fetch *fetch)
{
    if (fetch->offset < 0 || fetch->offset > fetch->where.high_watermark) {
        fetch_finish(fetch, ERR_OFFSET_OUT_OF_RANGE);
    } else if (fetch->offset < fetch->where.high_watermark) {
        fetch->pool = server->replica->shard->set->pool;
        fetch_finish(fetch, offsets_log_read(server->replica->fsm, fetch->offset, fetch->max_bytes, &fetch->page));
    } else if (fetch->wait) {
        fetch->waiting = true;
        list_push_back(&server->waiting, &fetch->link);
    } else {
        fetch_finish(fetch, 0);
    }
}

static void fetch_confirmed(struct group_barrier *barrier, int status)
{
    struct offsets_fetch *fetch = container_of(barrier, struct offsets_fetch, barrier);
    struct offsets_server *server;
    int rv = confirmed(fetch->op.shard, fetch->group, status, &fetch->where, &server);

    if (rv == 0) {
        fetch_serve(server, fetch);
    } else {
        fetch_finish(fetch, rv);
    }
}

void offsets_fetch_run(struct shard *shard, struct shard_op *op)
{
    struct offsets_fetch *fetch = container_of(op, struct offsets_fetch, op);
    struct offsets_server *server;
    int rv = find_leader(shard, fetch->group, &fetch->where, &server);

    /* An offset beyond the end may come from a newer leader, and the error would make the consumer reset. */
    if (rv == 0 && offsets_log_enabled(server->replica->fsm) && group_confirmed(server->replica->group) &&
        fetch->offset <= fetch->where.high_watermark) {
        fetch_serve(server, fetch);
        return;
    }
    fetch->barrier.done = fetch_confirmed;
    rv = confirm(shard, fetch->group, &fetch->where, &fetch->barrier);
    if (rv != 0) {
        fetch_finish(fetch, rv);
    }
}

static void stop_waiting(struct offsets_fetch *fetch)
{
    fetch->waiting = false;
    list_remove(&fetch->link);
}

void offsets_fetch_cancel_run(struct shard *shard, struct shard_op *op)
{
    struct offsets_fetch *fetch = container_of(op, struct offsets_fetch, cancel);

    fetch->wait = false;
    if (fetch->waiting) {
        stop_waiting(fetch);
        fetch_finish(fetch, 0);
    }
    shard_op_complete(op);
}

void offsets_server_init(struct offsets_server *server, struct replica *replica)
{
    *server = (struct offsets_server){.replica = replica};
    list_init(&server->waiting);
}

void offsets_server_changed(struct offsets_server *server)
{
    if (!list_empty(&server->waiting)) {
        replica_mark_dirty(server->replica);
    }
}

/* The end of one fetch may cancel others, so the loops that end fetches always take the first. */
void offsets_server_wake(struct offsets_server *server)
{
    struct list woken;

    list_init(&woken);
    list_for_each_safe (pos, &server->waiting) {
        const struct offsets_fetch *fetch = list_entry(pos, struct offsets_fetch, link);
        if (!server->replica->ready || fetch->offset < offsets_log_end(server->replica->fsm)) {
            list_remove(pos);
            list_push_back(&woken, pos);
        }
    }
    while (!list_empty(&woken)) {
        struct offsets_fetch *fetch = list_entry(woken.next, struct offsets_fetch, link);
        stop_waiting(fetch);
        offsets_fetch_run(server->replica->shard, &fetch->op);
    }
}

void offsets_server_end_waiting(struct offsets_server *server)
{
    while (!list_empty(&server->waiting)) {
        struct offsets_fetch *fetch = list_entry(server->waiting.next, struct offsets_fetch, link);
        stop_waiting(fetch);
        fetch_finish(fetch, ERR_NOT_LEADER);
    }
}

/* ---- other questions --------------------------------------------------------------------------------------------- */

static void look_up(const struct consumer_groups *f, struct partition_list_offsets *list)
{
    list->leader_epoch = -1; /* as in its batches */
    if (list->time_ms == TIME_HIGH_WATERMARK) {
        list->offset = offsets_log_end(f);
        list->leader_epoch = (int32_t)list->where.leader_epoch;
    } else if (list->time_ms == TIME_LOG_START || list->time_ms == TIME_LOCAL_START) {
        list->offset = 0;
    } else if (list_offsets_is_search(list->time_ms)) {
        list->timestamp_ms = list->time_ms == TIME_NEWEST ? offsets_log_newest_ms(f) : list->time_ms;
        list->offset = offsets_log_find_time(f, &list->timestamp_ms);
    }
}

static void list_confirmed(struct group_barrier *barrier, int status)
{
    struct partition_list_offsets *list = container_of(barrier, struct partition_list_offsets, barrier);
    struct offsets_server *server;

    list->error = confirmed(list->op.shard, list->group, status, &list->where, &server);
    if (list->error == 0) {
        look_up(server->replica->fsm, list);
    }
    shard_op_complete(&list->op);
}

void offsets_list_offsets_run(struct shard *shard, struct shard_op *op)
{
    struct partition_list_offsets *list = container_of(op, struct partition_list_offsets, op);

    list->barrier.done = list_confirmed;
    list->error = confirm(shard, list->group, &list->where, &list->barrier);
    if (list->error != 0) {
        shard_op_complete(op);
    }
}

/* Readers get only committed records, so no leader change truncates what they have read. The records do not remember
 * their epochs, and the end of the log is an answer that never makes a reader go back. */
static void epoch_confirmed(struct group_barrier *barrier, int status)
{
    struct partition_epoch_end *end = container_of(barrier, struct partition_epoch_end, barrier);
    struct offsets_server *server;
    bool known;

    end->error = confirmed(end->op.shard, end->group, status, &end->where, &server);
    known = end->error == 0 && end->asked <= end->where.leader_epoch;
    end->epoch = known ? (int64_t)end->asked : -1;
    end->end_offset = known ? end->where.high_watermark : -1;
    shard_op_complete(&end->op);
}

void offsets_epoch_end_run(struct shard *shard, struct shard_op *op)
{
    struct partition_epoch_end *end = container_of(op, struct partition_epoch_end, op);

    end->barrier.done = epoch_confirmed;
    end->error = confirm(shard, end->group, &end->where, &end->barrier);
    if (end->error != 0) {
        shard_op_complete(op);
    }
}

/* It has no producers, and stores no record batches. */
void offsets_describe_run(struct shard *shard, struct shard_op *op)
{
    struct partition_describe *describe = container_of(op, struct partition_describe, op);
    struct offsets_server *server;
    int rv = find_leader(shard, describe->group, &describe->where, &server);

    describe->error = describe->leader_only ? rv : 0;
    shard_op_complete(op);
}
