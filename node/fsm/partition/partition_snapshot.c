/* A partition's state as items (proto/native/state.proto): a head, then each producer and each transaction. */
#include <stdlib.h>

#include "node/fsm/partition/partition_state.h"
#include "proto/base/mutant.h"
#include "proto/native/state.pb-c.h"

#define STATE_VERSION 1

/* ---- out -------------------------------------------------------------------------------------------------------- */

static int put_head(const struct partition_fsm *p, struct snapshot *s)
{
    Cairn__State__PartitionItem item = CAIRN__STATE__PARTITION_ITEM__INIT;
    Cairn__State__PartitionHead head = CAIRN__STATE__PARTITION_HEAD__INIT;
    Cairn__Command__PartitionCompact compact = partition_marks_message(&p->marks);
    Cairn__Command__FollowState follow = follow_message(p);
    Cairn__Command__PartitionErase erase = erasure_message(&p->erasure);
    Cairn__State__Epoch *epochs = calloc(p->epochs.n + 1, sizeof *epochs);
    Cairn__State__Epoch **pointers = calloc(p->epochs.n + 1, sizeof *pointers);
    int rv = ERR_NOMEM;

    if (epochs != NULL && pointers != NULL) {
        for (size_t i = 0; i < p->epochs.n; i++) {
            cairn__state__epoch__init(&epochs[i]);
            epochs[i].epoch = p->epochs.items[i].epoch;
            epochs[i].offset = p->epochs.items[i].offset;
            pointers[i] = &epochs[i];
        }
        head.version = STATE_VERSION;
        head.log_start = p->log_start;
        head.high_watermark = p->high_watermark;
        head.bytes = p->bytes;
        head.time_ms = p->time_ms;
        head.age_ms = producers_age(p->applied)->ms;
        if (producers_expiry_ms(p->applied) != PARTITION_PRODUCER_EXPIRY_MS) {
            head.producer_expiry_ms = producers_expiry_ms(p->applied);
        }
        head.compact = p->marks.end > 0 ? &compact : NULL;
        head.follow = p->follow.mode != FOLLOW_NEVER ? &follow : NULL;
        head.erase = erase.round != 0 || erase.id != 0 ? &erase : NULL;
        head.tier_epoch = p->tier.epoch;
        head.local_start = p->tier.local_start;
        head.epochs = pointers;
        head.n_epochs = p->epochs.n;
        item.kind_case = CAIRN__STATE__PARTITION_ITEM__KIND_HEAD;
        item.head = &head;
        rv = snapshot_put(s, &item.base);
    }
    free(pointers);
    free(epochs);
    return rv;
}

static int put_producer(const struct producer *from, struct snapshot *s)
{
    Cairn__State__PartitionItem item = CAIRN__STATE__PARTITION_ITEM__INIT;
    Cairn__State__Producer producer = CAIRN__STATE__PRODUCER__INIT;
    Cairn__State__ProducerBatch batches[PARTITION_PRODUCER_BATCHES];
    Cairn__State__ProducerBatch *pointers[PARTITION_PRODUCER_BATCHES];

    for (uint8_t i = 0; i < from->n; i++) {
        cairn__state__producer_batch__init(&batches[i]);
        batches[i].first = from->batches[i].first;
        batches[i].last = from->batches[i].last;
        batches[i].base_offset = from->batches[i].base_offset;
        pointers[i] = &batches[i];
    }
    producer.id = from->id;
    producer.epoch = from->epoch;
    producer.began = from->began;
    producer.marker_epoch = from->marker_epoch;
    producer.time_ms = from->time_ms;
    producer.heard_ms = from->heard_ms;
    producer.batches = pointers;
    producer.n_batches = from->n;
    item.kind_case = CAIRN__STATE__PARTITION_ITEM__KIND_PRODUCER;
    item.producer = &producer;
    return snapshot_put(s, &item.base);
}

static int put_open(const struct transaction *from, struct snapshot *s)
{
    Cairn__State__PartitionItem item = CAIRN__STATE__PARTITION_ITEM__INIT;
    Cairn__State__OpenTransaction open = CAIRN__STATE__OPEN_TRANSACTION__INIT;

    open.producer_id = from->producer_id;
    open.epoch = from->epoch;
    open.number = from->number;
    open.first_offset = from->first_offset;
    item.kind_case = CAIRN__STATE__PARTITION_ITEM__KIND_OPEN_TRANSACTION;
    item.open_transaction = &open;
    return snapshot_put(s, &item.base);
}

static int put_aborted(const struct aborted_transaction *from, struct snapshot *s)
{
    Cairn__State__PartitionItem item = CAIRN__STATE__PARTITION_ITEM__INIT;
    Cairn__State__AbortedTransaction aborted = CAIRN__STATE__ABORTED_TRANSACTION__INIT;

    aborted.producer_id = from->producer_id;
    aborted.first_offset = from->first_offset;
    aborted.marker_offset = from->marker_offset;
    aborted.stable_offset = from->stable_offset;
    item.kind_case = CAIRN__STATE__PARTITION_ITEM__KIND_ABORTED_TRANSACTION;
    item.aborted_transaction = &aborted;
    return snapshot_put(s, &item.base);
}

static int put_segment(const struct tier_segment *from, struct snapshot *s)
{
    Cairn__State__PartitionItem item = CAIRN__STATE__PARTITION_ITEM__INIT;
    Cairn__Command__TierSegment segment = tier_segment_message(from);

    item.kind_case = CAIRN__STATE__PARTITION_ITEM__KIND_SEGMENT;
    item.segment = &segment;
    return snapshot_put(s, &item.base);
}

static int put_erase_keys(const struct erase_request *from, struct snapshot *s)
{
    Cairn__State__PartitionItem item = CAIRN__STATE__PARTITION_ITEM__INIT;
    Cairn__Command__PartitionEraseKeys keys = erasure_keys_message(from);

    item.kind_case = CAIRN__STATE__PARTITION_ITEM__KIND_ERASE_KEYS;
    item.erase_keys = &keys;
    return snapshot_put(s, &item.base);
}

enum { STEP_HEAD, STEP_SEGMENTS, STEP_ERASE_KEYS, STEP_QUEUES, STEP_ONCE, STEP_PRODUCERS, STEP_OPEN, STEP_ABORTED };

/* The transactions, after the producers. Without any, the snapshot is as older programs know it. */
static int encode_transactions(const struct partition_fsm *p, struct snapshot *s)
{
    const struct transaction *open = s->at;
    const struct aborted_transaction *aborted;
    size_t n;
    int rv;

    if (s->step == STEP_OPEN && open != NULL) {
        rv = put_open(open, s);
        s->at = rv == 0 ? transactions_next(p->transactions, open) : open;
        return rv;
    }
    s->step = STEP_ABORTED;
    aborted = transactions_aborted(p->transactions, &n);
    if (s->i == n) {
        return snapshot_end(s);
    }
    rv = put_aborted(&aborted[s->i], s);
    s->i += rv == 0;
    return rv;
}

static int encode(const void *fsm, struct snapshot *s)
{
    const struct partition_fsm *p = fsm;
    const struct producer *producer = s->at;
    int rv;

    if (s->step == STEP_HEAD) {
        rv = put_head(p, s);
        s->step = rv == 0 ? STEP_SEGMENTS : STEP_HEAD;
        return rv;
    }
    if (s->step == STEP_SEGMENTS && s->i < p->tier.n && !MUTANT(TIER_SNAPSHOT_WITHOUT_SEGMENTS)) {
        rv = put_segment(&p->tier.segments[s->i], s);
        s->i += rv == 0;
        return rv;
    }
    if (s->step == STEP_SEGMENTS) {
        s->step = STEP_ERASE_KEYS;
        s->i = 0;
    }
    if (s->step == STEP_ERASE_KEYS && s->i < p->erasure.n_requests) {
        rv = put_erase_keys(&p->erasure.requests[s->i], s);
        s->i += rv == 0;
        return rv;
    }
    if (s->step == STEP_ERASE_KEYS) {
        s->step = STEP_QUEUES;
        s->i = 0;
    }
    if (s->step == STEP_QUEUES) {
        bool done;
        rv = queues_encode(&p->queues, s, &done);
        if (done) {
            s->step = p->once != NULL ? STEP_ONCE : STEP_PRODUCERS;
            s->at = MUTANT(SNAPSHOT_WITHOUT_PRODUCERS) ? NULL : producers_oldest(p->applied);
        }
        return rv;
    }
    if (s->step == STEP_ONCE) {
        rv = once_encode(p->once, s);
        s->step = rv == 0 && s->inner == NULL ? STEP_PRODUCERS : STEP_ONCE;
        return rv;
    }
    if (s->step == STEP_PRODUCERS && producer == NULL) {
        s->step = STEP_OPEN;
        s->at = transactions_next(p->transactions, NULL);
    }
    if (s->step != STEP_PRODUCERS) {
        return encode_transactions(p, s);
    }
    rv = put_producer(producer, s);
    if (rv == 0) {
        s->at = producer->newer;
    }
    return rv;
}

/* ---- in --------------------------------------------------------------------------------------------------------- */

static int take_head(struct partition_fsm *p, const Cairn__State__PartitionHead *head)
{
    int64_t offset = 0;
    uint64_t epoch = 0;

    if (head->version == 0 || head->log_start < 0 || head->high_watermark < head->log_start || head->bytes < 0 ||
        head->n_epochs > EPOCHS_MAX || head->local_start < 0) {
        return ERR_MALFORMED;
    }
    if (head->version > STATE_VERSION) {
        return ERR_VERSION;
    }
    for (size_t i = 0; i < head->n_epochs; i++) {
        const Cairn__State__Epoch *e = head->epochs[i];
        int rv;
        if (e->offset < offset || e->offset > head->high_watermark ||
            (i > 0 && (e->offset == offset || e->epoch <= epoch))) {
            return ERR_MALFORMED;
        }
        offset = e->offset;
        epoch = e->epoch;
        rv = epochs_note(&p->epochs, epoch, offset);
        if (rv != 0) {
            return rv;
        }
    }
    p->log_start = head->log_start;
    p->high_watermark = head->high_watermark;
    p->offset_next = head->high_watermark;
    p->bytes = head->bytes;
    p->tier.epoch = head->tier_epoch;
    p->tier.local_start = head->local_start;
    p->time_ms = head->time_ms;
    *producers_age(p->applied) = (struct age){.entry_ms = head->time_ms, .ms = head->age_ms};
    producers_set_expiry(p->applied, head->producer_expiry_ms > 0 ? head->producer_expiry_ms : 0);
    int status = head->follow != NULL ? follow_restore(p, head->follow) : 0;
    if (status == 0 && head->erase != NULL) {
        status = erasure_restore(p, head->erase);
    }
    return status != 0 || head->compact == NULL ? status : partition_take_marks(p, head->compact);
}

static int take_producer(struct partition_fsm *p, const Cairn__State__Producer *from)
{
    struct producer producer = {.id = from->id, .began = from->began, .time_ms = from->time_ms, .heard_ms = from->heard_ms};

    if (from->id < 0 || from->epoch < INT16_MIN || from->epoch > INT16_MAX || from->n_batches == 0 ||
        from->n_batches > PARTITION_PRODUCER_BATCHES || producers_find(p->applied, from->id) != NULL) {
        return ERR_MALFORMED;
    }
    producer.epoch = (int16_t)from->epoch;
    producer.marker_epoch = from->marker_epoch;
    for (size_t i = 0; i < from->n_batches; i++) {
        const Cairn__State__ProducerBatch *b = from->batches[i];
        if (b->base_offset < 0 || b->base_offset >= p->high_watermark) {
            return ERR_MALFORMED;
        }
        producer.batches[producer.n++] = (struct producer_batch){b->first, b->last, b->base_offset};
    }
    return producers_copy(p->applied, &producer);
}

static int take_open(struct partition_fsm *p, const Cairn__State__OpenTransaction *from)
{
    struct transaction open = {from->producer_id, (int16_t)from->epoch, from->number, from->first_offset};
    struct transaction known;

    if (from->epoch < 0 || from->epoch > INT16_MAX || from->first_offset < 0 ||
        from->first_offset > p->high_watermark || transactions_find(p->transactions, open.producer_id, &known)) {
        return ERR_MALFORMED;
    }
    return transactions_begin(p->transactions, &open);
}

static int take_aborted(struct partition_fsm *p, const Cairn__State__AbortedTransaction *from)
{
    struct aborted_transaction aborted = {from->producer_id, from->first_offset, from->marker_offset,
                                          from->stable_offset};

    if (from->first_offset < 0 || from->marker_offset < from->first_offset ||
        from->marker_offset >= p->high_watermark) {
        return ERR_MALFORMED;
    }
    return transactions_restore_aborted(p->transactions, &aborted);
}

static int take_segment(struct partition_fsm *p, const Cairn__Command__TierSegment *from)
{
    struct tier_segment segment;

    if (!tier_segment_read(from, &segment) || segment.ref.name.end > p->high_watermark ||
        !tier_continues(&p->tier, &segment, p->log_start)) {
        return ERR_MALFORMED;
    }
    return tier_add(&p->tier, &segment);
}

static int take_item(struct partition_fsm *p, const Cairn__State__PartitionItem *item)
{
    switch (item->kind_case) {
    case CAIRN__STATE__PARTITION_ITEM__KIND_HEAD:
        return take_head(p, item->head);
    case CAIRN__STATE__PARTITION_ITEM__KIND_ONCE:
        return once_restore(&p->once, item->once);
    case CAIRN__STATE__PARTITION_ITEM__KIND_QUEUE:
        return queues_apply(&p->queues, item->queue, 0, p->high_watermark);
    case CAIRN__STATE__PARTITION_ITEM__KIND_PRODUCER:
        return take_producer(p, item->producer);
    case CAIRN__STATE__PARTITION_ITEM__KIND_OPEN_TRANSACTION:
        return take_open(p, item->open_transaction);
    case CAIRN__STATE__PARTITION_ITEM__KIND_ABORTED_TRANSACTION:
        return take_aborted(p, item->aborted_transaction);
    case CAIRN__STATE__PARTITION_ITEM__KIND_SEGMENT:
        return take_segment(p, item->segment);
    case CAIRN__STATE__PARTITION_ITEM__KIND_ERASE_KEYS:
        return erasure_take_keys(p, item->erase_keys, false);
    default:
        return ERR_VERSION;
    }
}

static int restore_item(void *fsm, struct restore *r, const uint8_t *bytes, size_t size)
{
    Cairn__State__PartitionItem *item;
    bool is_first = r->items == 0;
    int rv;

    if (bytes == NULL) {
        return is_first || partition_fsm_local_start(fsm) > partition_fsm_stored_end(fsm) ? ERR_MALFORMED : 0;
    }
    item = cairn__state__partition_item__unpack(NULL, size, bytes);
    if (item == NULL) {
        return ERR_MALFORMED;
    }
    rv = is_first != (item->kind_case == CAIRN__STATE__PARTITION_ITEM__KIND_HEAD) &&
                 item->kind_case != CAIRN__STATE__PARTITION_ITEM__KIND__NOT_SET
             ? ERR_MALFORMED
             : take_item(fsm, item);
    cairn__state__partition_item__free_unpacked(item, NULL);
    return rv;
}

/* ---- the table -------------------------------------------------------------------------------------------------- */

static void *new_fsm(void)
{
    return partition_fsm_new();
}

static void free_fsm(void *fsm)
{
    partition_fsm_free(fsm);
}

static int apply(void *fsm, const struct entry *entry)
{
    return partition_fsm_apply(fsm, entry);
}

static uint32_t digest(const void *fsm)
{
    return partition_fsm_digest(fsm);
}

const struct fsm_kind partition_fsm_kind = {
    .name = "partition",
    .new = new_fsm,
    .free = free_fsm,
    .apply = apply,
    .digest = digest,
    .encode = encode,
    .restore_item = restore_item,
};
