/* The target of a move. It appends the batch, unless it has done so before. The topic's limits for producers do not
 * apply: the records were accepted once, and nobody could correct them now. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/once/once_state.h"
#include "node/shard/queue/queue_office.h"

#define NEXT_PIECE_MS 10000 /* a source that sends nothing for so long has died, or has begun again */
#define RECODED_MAX_BYTES (4u << 20) /* once.by would refuse a much larger batch if it were compressed */

struct delivery {
    struct list link;
    uint64_t source;
    uint64_t number;
    struct buf *buf;
    uint32_t size;
    uint32_t filled;
    uint64_t until_ms;
};

static void delivery_free(struct delivery *d)
{
    list_remove(&d->link);
    buf_release(d->buf);
    free(d);
}

void queue_deliveries_free(struct queue_office *o)
{
    list_for_each_safe (pos, &o->deliveries) {
        delivery_free(list_entry(pos, struct delivery, link));
    }
}

void queue_deliveries_expire(struct queue_office *o)
{
    list_for_each_safe (pos, &o->deliveries) {
        struct delivery *d = list_entry(pos, struct delivery, link);
        if (o->now_ms >= d->until_ms) {
            delivery_free(d);
        } else {
            office_wake_at(o, d->until_ms);
        }
    }
}

/* The delivery that @piece begins or continues. NULL: the source must begin again. */
static struct delivery *delivery_of(struct queue_office *o, const Cairn__Native__QueuePiece *piece)
{
    struct delivery *d;

    list_for_each_safe (pos, &o->deliveries) {
        d = list_entry(pos, struct delivery, link);
        if (d->source != piece->source) {
            continue;
        }
        if (d->number == piece->number && d->size == piece->size && d->filled == piece->at) {
            return d;
        }
        delivery_free(d);
    }
    d = piece->at == 0 ? malloc(sizeof *d) : NULL;
    if (d == NULL) {
        return NULL;
    }
    *d = (struct delivery){.source = piece->source, .number = piece->number, .size = piece->size};
    list_push_back(&o->deliveries, &d->link);
    d->buf = buf_new(o->shard->set->pool, d->size);
    if (d->buf == NULL) {
        delivery_free(d);
        return NULL;
    }
    return d;
}

/* Without @batch, the number counts at once, and @op ends with the command. */
static int announce(struct queue_office *o, struct queue_op *op, const struct entry *batch)
{
    Cairn__Command__QueueCommand command = CAIRN__COMMAND__QUEUE_COMMAND__INIT;
    Cairn__Command__QueueArrival arrival = CAIRN__COMMAND__QUEUE_ARRIVAL__INIT;

    arrival.source = op->ask->piece->source;
    arrival.number = op->ask->piece->number;
    if (batch != NULL) {
        arrival.term = o->partition->replica.term;
        arrival.crc = batch->crc;
    }
    command.arrival = &arrival;
    return office_propose(o, partition_fsm_queue_entry(&command), batch != NULL ? NULL : op);
}

static int append(struct queue_office *o, const struct delivery *d, struct queue_op *op)
{
    static const struct record_batch_limits limits = {.size_max = RECORD_BATCH_SIZE_MAX};
    struct partition *p = o->partition;
    int64_t offset = partition_fsm_offset_next(p->fsm);
    struct record_batch_header batch;
    char text[ERRMSG_SIZE];
    struct entry *entry;
    int rv = group_full_voter(p->replica.group) != 0 ? ERR_NO_SPACE : log_space_accepts(o->shard, text);

    FEATURES_ASK(rv, has_space, p, text);
    /* The checksum also fails if two leaders of the source have mixed their pieces. */
    rv = rv != 0 ? rv : record_batch_validate(d->buf->data, d->size, &limits, &batch, NULL);
    if (rv != 0) {
        return rv;
    }
    record_batch_set_base_offset(d->buf->data, offset);
    record_batch_set_leader_epoch(d->buf->data, (int32_t)p->replica.term);
    entry = entry_new(ENTRY_BATCH, d->buf, d->buf->data, d->size);
    rv = entry == NULL ? ERR_NOMEM : announce(o, op, entry);
    if (rv != 0) {
        entry_release(entry);
        return rv;
    }
    entry->base_offset = offset;
    rv = office_propose(o, entry, op);
    if (rv == 0 && partition_fsm_inflight(p->fsm, &batch, offset) != 0) {
        group_fail(p->replica.group, ERR_NOMEM, "out of memory for a batch in flight");
    }
    return rv == 0 ? QUEUE_PROPOSED : rv;
}

/* ---- scheduled records ------------------------------------------------------------------------------------------- */

/* The batch may have waited so long that another leader has appended it meanwhile. */
static int announce_production(struct partition_produce *produce, const struct entry *entry)
{
    struct queue_op *op = container_of(produce, struct queue_production, produce)->op;
    const Cairn__Native__QueuePiece *piece = op->ask->piece;
    struct partition *p = partition_find(produce->op.shard, produce->group);

    if (queues_have_arrived(partition_fsm_queues(p->fsm), piece->source, piece->number)) {
        return ERR_EXISTS;
    }
    return announce(office_of(p), op, entry);
}

static void production_done(struct shard_op *op)
{
    struct queue_production *production = container_of(op, struct queue_production, produce.op);
    struct partition *p = partition_find(op->shard, production->produce.group);

    list_remove(&production->link);
    if (!production->is_awaited) {
        return;
    }
    if (p != NULL) {
        replica_mark_dirty(&p->replica); /* a retry may wait for it */
    }
    production->op->error = production->produce.error;
    shard_op_complete(&production->op->op);
}

static int produce_scheduled(struct queue_office *o, const struct delivery *d, struct queue_op *op)
{
    struct queue_production *production = op->production;
    struct partition_produce *produce = &production->produce;

    production->op = op;
    produce->op.done = production_done;
    produce->group = op->raft_group;
    produce->buf = buf_acquire(d->buf);
    produce->data = d->buf->data;
    produce->size = d->size;
    produce->inspection.client = d->source;
    produce->announce = announce_production;
    if (d->size > RECODED_MAX_BYTES) {
        produce->rules.codec = -1;
    }
    list_push_back(&o->productions, &production->link);
    shard_run_own(o->shard, &produce->op, partition_produce_run);
    production->is_awaited = produce->stage != PRODUCE_ENDED;
    return production->is_awaited ? QUEUE_PROPOSED : produce->error;
}

/* ---- pieces ------------------------------------------------------------------------------------------------------ */

/* Until a new partition has its settings, it cannot know whether a mirror is about to fill it. */
int queue_check_writer(const struct partition *p)
{
    if (p->settings.message_max_bytes == 0 && partition_fsm_offset_next(p->fsm) == 0) {
        return ERR_LEADER_NOT_READY;
    }
    return follow_check_writer(p->fsm, p->settings.follow_goal);
}

int queue_arrive(struct queue_office *o, struct queue_op *op)
{
    const Cairn__Native__QueuePiece *piece = op->ask->piece;
    const struct once_state *once = once_state_of(o->partition->fsm);
    struct delivery *d;
    int rv;

    if (piece == NULL || piece->number == 0 || piece->size > RECORD_BATCH_SIZE_MAX ||
        (piece->data.len == 0 && piece->size > 0) || piece->at + piece->data.len > piece->size) {
        return ERR_MALFORMED;
    }
    if (queues_have_arrived(o->queues, piece->source, piece->number)) {
        return ERR_EXISTS;
    }
    rv = queue_check_writer(o->partition);
    if (rv != 0) {
        return rv;
    }
    if (once != NULL && once->rule.window_ms != 0 && op->production == NULL && piece->size > 0) {
        return ERR_INVALID_CONFIG; /* once.by: a retry is a repeat, and must not be dropped */
    }
    if (office_awaits(o, piece->source)) {
        return QUEUE_LATER;
    }
    if (piece->size == 0) {
        rv = announce(o, op, NULL);
        return rv == 0 ? QUEUE_PROPOSED : rv;
    }
    d = delivery_of(o, piece);
    if (d == NULL) {
        return ERR_BUSY;
    }
    memcpy(d->buf->data + d->filled, piece->data.data, piece->data.len);
    d->filled += (uint32_t)piece->data.len;
    if (d->filled < d->size) {
        d->until_ms = o->now_ms + NEXT_PIECE_MS;
        return 0;
    }
    rv = op->production != NULL ? produce_scheduled(o, d, op) : append(o, d, op);
    delivery_free(d);
    return rv;
}
