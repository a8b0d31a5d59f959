/* The source of a move. It stores what goes where, sends the batch until the target has it, and stores that it is done.
 * A new leader finds the move in the state, and sends it again under the same number. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/partition/erasure.h"
#include "node/shard/queue/queue_office.h"
#include "proto/base/mutant.h"

/* NULL: the records must wait. They are never dropped for a missing topic. */
static const struct queue_topic *destination(struct queue_desk *d, bool buries)
{
    const struct queue_topic *topic = buries ? &d->rules->dead : &d->rules->retry;

    if (d->rules->group[0] == '\0' || topic->name[0] == '\0') {
        snprintf(d->problem, sizeof d->problem, "records wait until the group has retries or dead letters again");
        return NULL;
    }
    if (topic->n == 0) {
        snprintf(d->problem, sizeof d->problem, QUEUE_TOPIC_UNUSABLE, topic->name);
        return NULL;
    }
    return topic;
}

void queue_read_letter(const struct queue_desk *d, uint32_t i, const struct record *record, struct letter *letter)
{
    const struct topic_origins *origins = office_origins(d->office);
    const struct name_period *own = topic_origins_of_group(origins, d->office->partition->replica.id);
    const struct queue *q = d->queue;

    letter_read(q, record, letter);
    letter_update(letter, q, &q->items[i]);
    struct letter_topic topic = letter_topic(origins, letter, letter->last_ms);
    if (q->kind == QUEUE_SHARE && !letter->ours && own != NULL) { /* the queue has the name from before an undelete */
        snprintf(letter->original.topic, sizeof letter->original.topic, "%s", own->topic);
        topic = (struct letter_topic){.origin_id = own->origin_id, .is_certain = true};
    }
    if (topic.is_certain) {
        letter->origin_id = topic.origin_id;
    } else if (!uuid_is_nil(&topic.origin_id)) {
        letter->origin_is_unknown = true;
    }
}

/* The copy of such a record would have a later offset than the request to erase it, and so survive. */
static bool is_being_erased(const struct queue_desk *d, const struct record *record)
{
    const struct partition_erasure *e = partition_fsm_erasure(d->office->partition->fsm);

    return erasure_covers(e, record) && !MUTANT(ERASE_MOVES_RETRIES);
}

/* ---- 1. what goes where ------------------------------------------------------------------------------------------ */

/* Records of one original partition go to one partition, oldest first. So those of a key stay in order. */
static void plan(struct queue_desk *d, enum queue_state state, bool buries)
{
    const struct queue *q = d->queue;
    const struct queue_topic *topic = q->counts[state] == 0 ? NULL : destination(d, buries);
    int64_t stable = partition_fsm_last_stable(d->office->partition->fsm);
    struct queue_reader reader = {.office = d->office};
    struct queue_change change;
    uint32_t seen = 0;
    size_t bytes = 0;

    assert(q->move == 0 && !d->busy[JOB_MOVE]);
    if (topic == NULL) {
        return;
    }
    queue_change_init(&change, q->group, q->kind);
    change.command.buries = buries;
    queue_for_each (i, q, state) {
        int64_t offset = q->items[i].offset;
        struct letter letter;
        uint64_t target;
        if (offset >= stable || bytes >= QUEUE_PIECE_BYTES || seen++ == QUEUE_STEP_RECORDS ||
            !queue_read(&reader, offset)) {
            break;
        }
        if (!reader.found || reader.aborted || is_being_erased(d, &reader.record)) {
            queue_change_mark(&change, offset, reader.found ? QUEUE_DONE : queue_missing_state(&reader, offset));
            continue;
        }
        queue_read_letter(d, i, &reader.record, &letter);
        target = topic->groups[(uint32_t)letter.original.partition % topic->n];
        if (change.command.target == 0 || change.command.target == target) {
            change.command.target = target;
            bytes += letter_size_max(&letter, &reader.record);
            queue_change_mark(&change, offset, QUEUE_MOVING);
        }
    }
    desk_write(d, &change, JOB_MOVE, NULL);
}

/* ---- 2. the batch ------------------------------------------------------------------------------------------------ */

static bool make_room(struct queue_desk *d, size_t bytes)
{
    size_t size = (d->parcel == NULL ? RECORD_BATCH_HEADER_SIZE : d->batch.position) + bytes;
    struct queue_parcel *grown = realloc(d->parcel, sizeof *grown + size);

    if (grown == NULL) {
        return false;
    }
    if (d->parcel == NULL) {
        record_builder_init(&d->batch, grown->batch, size);
        d->revision = shard_queues(d->office->shard)->book->revision;
    }
    d->parcel = grown;
    d->batch.data = grown->batch;
    d->batch.capacity = size;
    return true;
}

static int pack_record(struct queue_desk *d, uint32_t i, const struct record *record)
{
    struct partition *p = d->office->partition;
    const struct queue *q = d->queue;
    struct letter letter;

    if (record->offset >= p->moved_keys_end && erasure_has_key(partition_fsm_erasure(p->fsm), record)) {
        p->moved_keys_end = record->offset + 1;
    }
    queue_read_letter(d, i, record, &letter);
    letter.bare = letter.bare || (q->buries && !d->rules->copies);
    if (!make_room(d, letter_size_max(&letter, record))) {
        return ERR_NOMEM;
    }
    return letter_write(&letter, q, record, group_entry_time(p->replica.group), &d->batch);
}

/* False: it goes on later. */
static bool pack(struct queue_desk *d)
{
    struct queue_reader reader = {.office = d->office};

    queue_for_each (i, d->queue, QUEUE_MOVING) {
        int64_t offset = d->queue->items[i].offset;
        int rv;
        if (offset < d->packed) {
            continue;
        }
        if (!queue_read(&reader, offset)) {
            office_wake_at(d->office, d->office->now_ms + QUEUE_RETRY_MS);
            return false;
        }
        rv = reader.found && !is_being_erased(d, &reader.record) ? pack_record(d, i, &reader.record) : 0;
        if (rv != 0) {
            snprintf(d->problem, sizeof d->problem, "offset %" PRId64 " cannot be moved: %s", offset, err_text(rv));
            office_wake_at(d->office, d->office->now_ms + QUEUE_RETRY_MS);
            return false;
        }
        d->lost += !reader.found && queue_missing_state(&reader, offset) == QUEUE_LOST;
        d->packed = offset + 1;
    }
    return true;
}

static void begin_anew(struct queue_desk *d)
{
    d->step = MOVE_PACKING;
    d->packed = 0;
    d->lost = 0;
}

static void carried(struct queue_desk *d, int error)
{
    d->has_newer_book = false;
    if (error == 0 || error == ERR_NOT_FOUND) {
        d->step = error == 0 || d->queue->counts[QUEUE_MOVING] == 0 ? MOVE_ARRIVED : MOVE_HOMELESS;
        return;
    }
    snprintf(d->problem, sizeof d->problem, "records cannot be moved now: %s", err_text(error));
    d->again_ms = env_now_ms(d->office->shard->env) + QUEUE_RETRY_MS;
    begin_anew(d);
}

static void parcel_returned(struct shard *shard, struct shard_op *op)
{
    const struct queue_parcel *parcel = container_of(op, struct queue_parcel, op);
    struct partition *p = partition_find(shard, parcel->from);

    if (p != NULL) {
        queues_for_each (q, partition_fsm_queues(p->fsm)) {
            if (q->move == parcel->number && q->desk != NULL && q->desk->step == MOVE_SENT) {
                if (parcel->is_outdated) {
                    q->desk->has_newer_book = true;
                    begin_anew(q->desk);
                } else {
                    carried(q->desk, parcel->error);
                }
                replica_mark_dirty(&p->replica);
            }
        }
    }
    shard_op_complete(op);
}

static void at_hub(struct env_message *message)
{
    struct queue_parcel *parcel = container_of(message, struct queue_parcel, message);
    parcel->carrier.carry(parcel->carrier.data, parcel);
}

void queue_send_parcel(struct partition *p, const struct queue *q, struct queue_parcel *parcel, size_t size,
                       void (*returned)(struct shard *shard, struct shard_op *op))
{
    *parcel = (struct queue_parcel){
        .carrier = shard_queues(p->replica.shard)->carrier,
        .message.run = at_hub,
        .op.run = returned,
        .from = p->replica.id,
        .to = q->target,
        .source = queue_move_source(q, p->replica.id),
        .number = q->move,
        .scheduled = q->kind == QUEUE_SCHEDULED,
        .size = size,
    };
    if (q->buries && size > 0) {
        memcpy(parcel->dead_of, q->group, sizeof parcel->dead_of);
    }
    if (q->desk != NULL && !q->desk->has_newer_book && size > 0) {
        parcel->revision = q->desk->revision;
    }
    env_post(p->replica.shard->set->env, &parcel->message);
}

static void send_parcel(struct queue_desk *d)
{
    bool is_empty = d->parcel == NULL || record_builder_empty(&d->batch); /* its records are erased or lost */
    struct queue_parcel *parcel = d->parcel != NULL ? d->parcel : malloc(sizeof *parcel);
    int rv = parcel != NULL ? 0 : ERR_NOMEM;
    uint8_t *batch;
    size_t size = 0;

    assert(d->step == MOVE_PACKING && d->queue->move != 0);
    d->parcel = NULL;
    if (!is_empty) {
        rv = record_builder_finish(&d->batch, &RECORD_BATCH_PLAIN, NULL, &batch, &size);
    }
    if (rv != 0) {
        free(parcel);
        carried(d, rv);
        office_wake_at(d->office, d->again_ms);
        return;
    }
    d->step = MOVE_SENT;
    queue_send_parcel(d->office->partition, d->queue, parcel, size, parcel_returned);
}

/* ---- 3. the end -------------------------------------------------------------------------------------------------- */

/* If the target was deleted, so was all that it has got. Only then the records get another target and number. */
static void conclude(struct queue_desk *d)
{
    const struct queue *q = d->queue;
    const struct queue_topic *topic = d->step == MOVE_HOMELESS ? destination(d, q->buries) : NULL;
    struct queue_change change;

    assert(q->move != 0 && !d->busy[JOB_MOVE]);
    queue_change_init(&change, q->group, q->kind);
    if (d->step == MOVE_ARRIVED) {
        change.command.moved = q->move;
        change.command.lost = d->lost;
    } else if (topic != NULL) {
        change.command.target = topic->groups[q->partition % topic->n];
        change.command.buries = q->buries;
    }
    if (desk_write(d, &change, JOB_MOVE, NULL) == QUEUE_PROPOSED) {
        begin_anew(d);
    }
}

void queue_move(struct queue_desk *d)
{
    const struct queue *q = d->queue;

    if (d->busy[JOB_MOVE] || follow_state_of(d->office->partition->fsm)->frozen) {
        return;
    }
    if (d->office->now_ms < d->again_ms) {
        office_wake_at(d->office, d->again_ms);
        return;
    }
    if (q->move == 0) {
        d->problem[0] = '\0';
        plan(d, QUEUE_LEAVING, q->kind != QUEUE_DEAD);
        if (q->kind == QUEUE_FAILED && !d->busy[JOB_MOVE]) {
            plan(d, QUEUE_READY, false);
        }
        return;
    }
    if (d->step == MOVE_PACKING && pack(d)) {
        send_parcel(d);
    }
    if (d->step == MOVE_ARRIVED || d->step == MOVE_HOMELESS) {
        conclude(d);
    }
}
