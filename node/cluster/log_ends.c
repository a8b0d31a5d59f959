/* Finds out where partitions end, from this node's shards or from the nodes that lead them. Used for the lag of
 * consumer groups, so nothing here is linearizable. An end that does not arrive in time is reported as not known. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/cluster/cluster_internal.h"
#include "node/shard/partition/partition_lag.h"
#include "proto/native/merge.h"

/* Some partitions that this node leads, looked up for @ask or for the node @peer. */
struct ends_batch;
struct ends_op {
    struct partition_lag lag;
    struct ends_batch *batch;
    uint32_t place; /* index in @ask */
};
struct ends_batch {
    struct cluster *cluster;
    struct list link;
    struct cluster_log_ends *ask; /* NULL: the batch belongs to a peer, or its caller has given up */
    uint32_t peer;
    uint64_t id;
    uint32_t n;
    uint32_t next;
    uint32_t under_way;
    bool pumping;
    bool rough;
    bool traffic;
    struct ends_op ops[];
};

/* Some ends that a peer was asked for. */
struct ends_call {
    struct list link;
    uint64_t id;
    uint32_t peer;
    struct cluster_log_ends *ask;
    uint32_t n;
    uint32_t places[];
};

void log_ends_init(struct cluster *c)
{
    list_init(&c->log_ends.batches);
    list_init(&c->log_ends.calls);
}

static void take_level(struct cluster_log_end *end, const uint32_t *level, size_t n)
{
    end->n_level = n < METADATA_REPLICAS_MAX ? (uint32_t)n : METADATA_REPLICAS_MAX;
    for (uint32_t i = 0; i < end->n_level; i++) {
        end->level[i] = level[i];
    }
}

static void release(struct cluster_log_ends *ask)
{
    ask->pending--;
    if (ask->pending == 0) {
        ask->done(ask);
    }
}

/* ---- on the leader's node ------------------------------------------------------------------------------------ */

/* A long key is cut before a character, so that text stays text. */
static size_t key_bytes(const struct sampled_key *key)
{
    size_t size = MIN((size_t)key->size, sizeof key->start);

    for (size_t at = size; size < (size_t)key->size && at > size - 4; at--) {
        if (key->start[at - 1] >= 0xc0) {
            return at - 1;
        }
    }
    return size;
}

/* The caller frees its data, which is NULL without an answer or without memory. */
static ProtobufCBinaryData pack_traffic(const struct ends_batch *b, const struct partition_lag *lag)
{
    Cairn__Native__PartitionTraffic m = CAIRN__NATIVE__PARTITION_TRAFFIC__INIT;
    Cairn__Native__HeavyKey keys[HEAVY_KEYS];
    Cairn__Native__HeavyKey *pointers[HEAVY_KEYS];
    ProtobufCBinaryData out = {0};

    if (!b->traffic || lag->error != 0) {
        return out;
    }
    m.bytes_in_per_s = lag->traffic.bytes_in_per_s;
    m.bytes_out_per_s = lag->traffic.bytes_out_per_s;
    m.records_in_per_s = lag->traffic.records_in_per_s;
    m.records = lag->traffic.records;
    m.bytes = lag->traffic.bytes;
    m.keys = pointers;
    for (; m.n_keys < lag->n_keys; m.n_keys++) {
        const struct heavy_key *from = &lag->keys[m.n_keys];
        Cairn__Native__HeavyKey *to = &keys[m.n_keys];
        cairn__native__heavy_key__init(to);
        to->key = (ProtobufCBinaryData){key_bytes(&from->key), (uint8_t *)(uintptr_t)from->key.start};
        to->key_size = (uint32_t)from->key.size;
        to->share = from->share;
        pointers[m.n_keys] = to;
    }
    out.data = message_pack(&m, &out.len);
    return out;
}

static void take_traffic(struct cluster_log_end *end, ProtobufCBinaryData packed)
{
    message_free(end->traffic); /* a leader that changes during the call may be asked twice */
    end->traffic = cairn__native__partition_traffic__unpack(NULL, packed.len, packed.data);
}

static void respond(struct cluster *c, const struct ends_batch *b)
{
    Cairn__Cluster__LogEnds m = CAIRN__CLUSTER__LOG_ENDS__INIT;
    Cairn__Cluster__LogEnd *ends = calloc(b->n, sizeof *ends);
    Cairn__Cluster__LogEnd **pointers = calloc(b->n, sizeof *pointers);
    size_t size;
    uint8_t *message = NULL;

    if (ends == NULL || pointers == NULL) {
        goto out;
    }
    for (uint32_t i = 0; i < b->n; i++) {
        const struct partition_lag *lag = &b->ops[i].lag;
        cairn__cluster__log_end__init(&ends[i]);
        ends[i].group = lag->group;
        ends[i].offset = lag->offset;
        ends[i].error = (uint32_t)lag->error;
        ends[i].log_start = lag->log_start;
        ends[i].unstable_records = lag->unstable_records;
        ends[i].tombstones_start = lag->tombstones_start;
        ends[i].high_watermark = lag->high_watermark;
        ends[i].time_ms = lag->time_ms;
        ends[i].bytes = lag->bytes;
        ends[i].disk_bytes = lag->disk_bytes;
        ends[i].spare_bytes = lag->spare_bytes;
        ends[i].expired_records = lag->expired_records;
        ends[i].unread = lag->unread.known;
        ends[i].readable_end = lag->unread.readable_end;
        ends[i].stable_end = lag->unread.stable_end;
        ends[i].empty_percent = lag->unread.empty_percent;
        ends[i].expires_in_ms = lag->unread.expires_in_ms;
        ends[i].missed_begin = lag->unread.missed_begin;
        ends[i].missed_end = lag->unread.missed_end;
        ends[i].lost_passed = lag->unread.passed.records;
        ends[i].lost_passed_end = lag->unread.passed.end;
        ends[i].lost_ahead = lag->unread.ahead.records;
        ends[i].lost_ahead_end = lag->unread.ahead.end;
        ends[i].once_values = lag->once.values;
        ends[i].once_disk_bytes = lag->once.disk_bytes;
        ends[i].once_memory_bytes = lag->once.memory_bytes;
        ends[i].once_dropped = lag->once.dropped;
        ends[i].tiered = lag->tier.tiered;
        ends[i].local_start = lag->tier.local_start;
        ends[i].stored_end = lag->tier.stored_end;
        ends[i].remote_bytes = lag->tier.remote_bytes;
        ends[i].total_bytes = lag->tier.total_bytes;
        ends[i].upload_lag_bytes = lag->tier.lag_bytes;
        ends[i].upload_lag_ms = lag->tier.lag_ms;
        ends[i].upload_overdue_ms = lag->tier.overdue_ms;
        ends[i].level = (uint32_t *)(uintptr_t)lag->level; /* only read */
        ends[i].n_level = lag->n_level;
        ends[i].traffic = pack_traffic(b, lag);
        ends[i].has_traffic = ends[i].traffic.data != NULL;
        pointers[i] = &ends[i];
    }
    m.id = b->id;
    m.answer = true;
    m.ends = pointers;
    m.n_ends = b->n;
    size = cairn__cluster__log_ends__get_packed_size(&m);
    message = malloc(size);
    if (message != NULL) {
        cairn__cluster__log_ends__pack(&m, message);
        if (transport_control(c->transport, b->peer, CALL_PEER_LOG_ENDS, message, size) != 0) {
            goto out; /* the asking node's time limit ends its call */
        }
    }
out:
    for (uint32_t i = 0; ends != NULL && i < b->n; i++) {
        free(ends[i].traffic.data);
    }
    free(message);
    free(ends);
    free(pointers);
}

/* A replica that has a successor is gone, even if its group has written nothing since. */
static void drop_replaced(const struct cluster *c, struct partition_lag *lag)
{
    const struct metadata_partition *p = metadata_fsm_stored_partition(c->metadata.fsm, lag->group);
    uint32_t n = 0;

    for (uint32_t i = 0; i < lag->n_level; i++) {
        const struct metadata_replica *r = p != NULL ? metadata_replica_on(p, lag->level[i]) : NULL;
        if (r == NULL || r->replica <= lag->level_replicas[i]) {
            lag->level[n++] = lag->level[i];
        }
    }
    lag->n_level = n;
}

static void finish_batch(struct ends_batch *b)
{
    struct cluster *c = b->cluster;
    for (uint32_t i = 0; i < b->n; i++) {
        drop_replaced(c, &b->ops[i].lag);
    }
    for (uint32_t i = 0; b->ask != NULL && i < b->n; i++) {
        const struct partition_lag *lag = &b->ops[i].lag;
        struct cluster_log_end *end = &b->ask->ends[b->ops[i].place];
        ProtobufCBinaryData traffic = pack_traffic(b, lag);
        end->error = lag->error;
        end->log_start = lag->log_start;
        end->unstable_records = lag->unstable_records;
        end->tombstones_start = lag->tombstones_start;
        end->high_watermark = lag->high_watermark;
        end->time_ms = lag->time_ms;
        end->bytes = lag->bytes;
        end->disk_bytes = lag->disk_bytes;
        end->spare_bytes = lag->spare_bytes;
        end->expired_records = lag->expired_records;
        end->unread = lag->unread;
        end->once = lag->once;
        end->tier = lag->tier;
        take_level(end, lag->level, lag->n_level);
        if (traffic.data != NULL) {
            take_traffic(end, traffic);
        }
        free(traffic.data);
    }
    if (b->peer != 0 && !c->closing) {
        respond(c, b);
    }
    c->log_ends.serving -= b->peer != 0;
    list_remove(&b->link);
    if (b->ask != NULL) {
        release(b->ask);
    }
    free(b);
}

/* Look up a few at a time, because each may read a batch of records to find its time. */
static void pump(struct ends_batch *b)
{
    if (b->pumping) {
        return;
    }
    b->pumping = true;
    while (b->next < b->n && b->under_way < CLUSTER_LOG_ENDS_AT_ONCE) {
        struct ends_op *op = &b->ops[b->next++];
        b->under_way++;
        shards_submit(b->cluster->shards, op->lag.group, &op->lag.op);
    }
    b->pumping = false;
    if (b->next == b->n && b->under_way == 0) {
        finish_batch(b);
    }
}

static void op_done(struct shard_op *shard_op)
{
    struct ends_batch *b = container_of(shard_op, struct ends_op, lag.op)->batch;
    b->under_way--;
    if (b->cluster->closing) {
        b->n = b->next; /* the shards accept no more lookups */
    }
    pump(b);
}

static struct ends_batch *batch_new(struct cluster *c, uint32_t capacity)
{
    struct ends_batch *b = calloc(1, sizeof *b + capacity * sizeof b->ops[0]);
    if (b == NULL) {
        return NULL;
    }
    b->cluster = c;
    list_push_back(&c->log_ends.batches, &b->link);
    return b;
}

static void batch_add(struct ends_batch *b, uint64_t group, int64_t offset, struct retention_preview preview,
                      uint32_t place)
{
    struct ends_op *op = &b->ops[b->n++];
    op->batch = b;
    op->place = place;
    op->lag.group = group;
    op->lag.offset = offset;
    op->lag.preview = preview;
    op->lag.rough = b->rough;
    op->lag.error = ERR_LEADER_NOT_READY;
    op->lag.op.run = partition_lag_run;
    op->lag.op.done = op_done;
}

static void serve(struct cluster *c, uint32_t node, const Cairn__Cluster__LogEnds *m)
{
    struct ends_batch *b;
    if (m->n_ends == 0 || m->n_ends > CLUSTER_LOG_ENDS_MAX || c->log_ends.serving >= CLUSTER_LOG_ENDS_SERVED_MAX) {
        return;
    }
    b = batch_new(c, (uint32_t)m->n_ends);
    if (b == NULL) {
        return;
    }
    c->log_ends.serving++;
    b->peer = node;
    b->id = m->id;
    b->rough = m->rough;
    b->traffic = m->traffic;
    for (size_t i = 0; i < m->n_ends; i++) {
        const Cairn__Cluster__LogEnd *end = m->ends[i];
        struct retention_preview preview = {
            {.ms = end->retention_ms, .bytes = end->retention_bytes, .by_timestamp = end->retention_by_timestamp},
            end->retention_at_ms};
        batch_add(b, end->group, end->offset, preview, 0);
        b->ops[i].lag.question = (struct unread_question){
            end->unread, {end->jump_from, end->jump_to, end->jump_at_ms}, end->held, end->lost_from};
    }
    pump(b);
}

/* ---- on the asking node -------------------------------------------------------------------------------------- */

static void end_call(struct ends_call *call, int error)
{
    for (uint32_t i = 0; error != 0 && i < call->n; i++) {
        call->ask->ends[call->places[i]].error = error;
    }
    list_remove(&call->link);
    release(call->ask);
    free(call);
}

static void answered(struct cluster *c, uint32_t node, const Cairn__Cluster__LogEnds *m)
{
    list_for_each (pos, &c->log_ends.calls) {
        struct ends_call *call = list_entry(pos, struct ends_call, link);
        if (call->id != m->id || call->peer != node) {
            continue;
        }
        for (uint32_t i = 0; i < call->n && i < m->n_ends; i++) {
            struct cluster_log_end *end = &call->ask->ends[call->places[i]];
            const Cairn__Cluster__LogEnd *told = m->ends[i];
            if (told->group == end->group) {
                end->error = (int)told->error;
                end->log_start = told->log_start;
                end->unstable_records = told->unstable_records;
                end->tombstones_start = told->tombstones_start;
                end->high_watermark = told->high_watermark;
                end->time_ms = told->time_ms;
                end->bytes = told->bytes;
                end->disk_bytes = told->disk_bytes;
                end->spare_bytes = told->spare_bytes;
                end->expired_records = told->expired_records;
                end->unread = (struct unread_answer){told->unread,        told->readable_end, told->stable_end,
                                                     told->expires_in_ms, told->missed_begin, told->missed_end,
                                                     {told->lost_passed, told->lost_passed_end},
                                                     {told->lost_ahead, told->lost_ahead_end}, told->empty_percent};
                end->once = (struct once_figures){told->once_values, told->once_disk_bytes, told->once_memory_bytes,
                                                  told->once_dropped};
                end->tier = (struct tier_figures){told->tiered,        told->local_start,      told->stored_end,
                                                  told->remote_bytes,  told->total_bytes,      told->upload_lag_bytes,
                                                  told->upload_lag_ms, told->upload_overdue_ms};
                take_level(end, told->level, told->n_level);
                if (told->has_traffic && call->ask->traffic) {
                    take_traffic(end, told->traffic);
                }
            }
        }
        end_call(call, 0);
        return;
    }
}

void log_ends_receive(struct cluster *c, uint32_t node, const uint8_t *message, size_t size)
{
    Cairn__Cluster__LogEnds *m = cluster_is_formed(c) ? cairn__cluster__log_ends__unpack(NULL, size, message) : NULL;
    if (m == NULL) {
        return;
    }
    if (m->answer) {
        answered(c, node, m);
    } else {
        serve(c, node, m);
    }
    cairn__cluster__log_ends__free_unpacked(m, NULL);
}

static int send_call(struct cluster *c, struct ends_call *call)
{
    Cairn__Cluster__LogEnds m = CAIRN__CLUSTER__LOG_ENDS__INIT;
    Cairn__Cluster__LogEnd *ends = calloc(call->n, sizeof *ends);
    Cairn__Cluster__LogEnd **pointers = calloc(call->n, sizeof *pointers);
    uint8_t *message = NULL;
    size_t size;
    int rv = ERR_NOMEM;

    if (ends == NULL || pointers == NULL) {
        goto out;
    }
    for (uint32_t i = 0; i < call->n; i++) {
        const struct cluster_log_end *end = &call->ask->ends[call->places[i]];
        cairn__cluster__log_end__init(&ends[i]);
        ends[i].group = end->group;
        ends[i].offset = end->offset;
        ends[i].retention_at_ms = end->preview.at_ms;
        ends[i].retention_ms = end->preview.limits.ms;
        ends[i].retention_bytes = end->preview.limits.bytes;
        ends[i].retention_by_timestamp = end->preview.limits.by_timestamp;
        ends[i].unread = end->question.asked;
        ends[i].held = end->question.held;
        ends[i].lost_from = end->question.lost_from;
        ends[i].jump_from = end->question.jump.from;
        ends[i].jump_to = end->question.jump.to;
        ends[i].jump_at_ms = end->question.jump.at_ms;
        pointers[i] = &ends[i];
    }
    m.id = call->id;
    m.rough = call->ask->rough;
    m.traffic = call->ask->traffic;
    m.ends = pointers;
    m.n_ends = call->n;
    size = cairn__cluster__log_ends__get_packed_size(&m);
    message = malloc(size);
    if (message != NULL) {
        cairn__cluster__log_ends__pack(&m, message);
        rv = transport_control(c->transport, call->peer, CALL_PEER_LOG_ENDS, message, size);
    }
out:
    free(message);
    free(ends);
    free(pointers);
    return rv;
}

/* Ask @node for the partitions of @ask that it leads, at most CLUSTER_LOG_ENDS_MAX of them, beginning at index @from.
 * Returns the index where the next call must begin. */
static uint32_t ask_some(struct cluster *c, struct cluster_log_ends *ask, uint32_t node, uint32_t from)
{
    struct ends_call *call = calloc(1, sizeof *call + CLUSTER_LOG_ENDS_MAX * sizeof call->places[0]);
    uint32_t i = from;
    if (call == NULL) {
        return ask->n; /* the other ends stay "not known" */
    }
    call->ask = ask;
    call->peer = node;
    call->id = cluster_calls_new_id(c);
    for (; i < ask->n && call->n < CLUSTER_LOG_ENDS_MAX; i++) {
        if (cluster_leader_of(c, ask->ends[i].group, NULL) == node) {
            call->places[call->n++] = i;
        }
    }
    ask->pending++;
    list_push_back(&c->log_ends.calls, &call->link);
    if (call->n == 0 || send_call(c, call) != 0) {
        end_call(call, 0);
    }
    return i;
}

static void ask_shards(struct cluster *c, struct cluster_log_ends *ask)
{
    struct ends_batch *b = batch_new(c, ask->n);
    if (b == NULL) {
        return;
    }
    b->ask = ask;
    b->rough = ask->rough;
    b->traffic = ask->traffic;
    for (uint32_t i = 0; i < ask->n; i++) {
        if (cluster_leader_of(c, ask->ends[i].group, NULL) == c->node) {
            batch_add(b, ask->ends[i].group, ask->ends[i].offset, ask->ends[i].preview, i);
            b->ops[b->n - 1].lag.question = ask->ends[i].question;
        }
    }
    ask->pending++;
    pump(b);
}

void cluster_log_ends(struct cluster *c, struct cluster_log_ends *ask)
{
    ask->pending = 1; /* one for the calls below: answers may come inside them */
    ask->deadline_ms = env_now_ms(c->env) + CLUSTER_LOG_ENDS_TIMEOUT_MS;
    for (uint32_t i = 0; i < ask->n; i++) {
        ask->ends[i].error = ERR_LEADER_NOT_READY;
        ask->ends[i].time_ms = -1;
        ask->ends[i].unread = (struct unread_answer){0};
        ask->ends[i].n_level = 0;
    }
    if (!c->closing) {
        ask_shards(c, ask);
        for (const struct cluster_peer *p = c->peers; p != NULL; p = p->hh.next) {
            for (uint32_t i = 0; p->up && i < ask->n;) {
                i = ask_some(c, ask, p->node, i);
            }
        }
    }
    release(ask);
}

void cluster_log_ends_free(struct cluster_log_ends *ask)
{
    for (uint32_t i = 0; ask->ends != NULL && i < ask->n; i++) {
        message_free(ask->ends[i].traffic);
    }
    free(ask->ends);
}

/* ---- time limits and closing --------------------------------------------------------------------------------- */

void log_ends_tick(struct cluster *c, uint64_t now_ms)
{
again:
    list_for_each (pos, &c->log_ends.calls) {
        struct ends_call *call = list_entry(pos, struct ends_call, link);
        if (now_ms >= call->ask->deadline_ms) {
            end_call(call, ERR_TIMEOUT);
            if (c->closing) {
                return;
            }
            goto again; /* the callback may have changed the list, so begin again */
        }
    }
}

void log_ends_link_down(struct cluster *c, uint32_t node)
{
again:
    list_for_each (pos, &c->log_ends.calls) {
        struct ends_call *call = list_entry(pos, struct ends_call, link);
        if (call->peer == node) {
            end_call(call, ERR_LEADER_NOT_READY);
            goto again;
        }
    }
}

void log_ends_end(struct cluster *c)
{
    while (!list_empty(&c->log_ends.calls)) {
        end_call(list_entry(c->log_ends.calls.next, struct ends_call, link), ERR_SHUTDOWN);
    }
}

void log_ends_free(struct cluster *c)
{
    struct list *pos;
    while ((pos = list_pop_front(&c->log_ends.calls)) != NULL) {
        free(list_entry(pos, struct ends_call, link));
    }
    while ((pos = list_pop_front(&c->log_ends.batches)) != NULL) {
        free(list_entry(pos, struct ends_batch, link));
    }
}
