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

/* ---- the batch --------------------------------------------------------------------------------------------------- */

/* Errors: ERR_EXISTS the partition has the batch; ERR_INVALID_CONFIG. */
static int check_arrival(const struct partition *p, const Cairn__Native__QueuePiece *piece)
{
    const struct once_state *once = once_state_of(p->fsm);

    if (queues_have_arrived(partition_fsm_queues(p->fsm), piece->source, piece->number)) {
        return ERR_EXISTS;
    }
    if (once != NULL && once->rule.window_ms != 0 && !piece->scheduled && piece->size > 0) {
        return ERR_INVALID_CONFIG; /* once.by: a retry is a repeat, and must not be dropped */
    }
    return 0;
}

/* The batch may have waited so long that another leader has appended it meanwhile, or that once.by was set. */
static int announce_production(struct partition_produce *produce, const struct entry *entry)
{
    struct queue_op *op = container_of(produce, struct queue_production, produce)->op;
    struct partition *p = partition_find(produce->op.shard, produce->group);
    int rv = check_arrival(p, op->ask->piece);

    if (rv != 0) {
        return rv;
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

/* The batch's checksum also fails if two leaders of the source have mixed their pieces. */
static int produce_batch(struct queue_office *o, const struct delivery *d, struct queue_op *op)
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
    struct delivery *d;
    int rv;

    if (piece == NULL || piece->number == 0 || piece->size > RECORD_BATCH_SIZE_MAX ||
        (piece->data.len == 0 && piece->size > 0) || piece->at + piece->data.len > piece->size) {
        return ERR_MALFORMED;
    }
    rv = check_arrival(o->partition, piece);
    if (rv == 0) {
        rv = queue_check_writer(o->partition);
    }
    if (rv != 0) {
        return rv;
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
    rv = produce_batch(o, d, op);
    delivery_free(d);
    return rv;
}
