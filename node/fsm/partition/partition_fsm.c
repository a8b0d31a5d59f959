#include "node/fsm/partition/partition_fsm.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/partition/partition_state.h"
#include "node/fsm/partition/restored.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "proto/native/command.pb-c.h"
#include "proto/record/record_marker.h"

struct partition_fsm *partition_fsm_new(void)
{
    struct partition_fsm *p = calloc(1, sizeof *p);
    if (p == NULL) {
        return NULL;
    }
    epochs_init(&p->epochs);
    queues_init(&p->queues);
    p->applied = producers_new();
    p->inflight = producers_new();
    p->refused = refusals_new();
    p->transactions = transactions_new();
    if (p->applied == NULL || p->inflight == NULL || p->refused == NULL || p->transactions == NULL) {
        partition_fsm_free(p);
        return NULL;
    }
    return p;
}

void partition_fsm_free(struct partition_fsm *p)
{
    if (p == NULL) {
        return;
    }
    erasure_close(&p->erasure);
    tier_state_close(&p->tier);
    epochs_close(&p->epochs);
    queues_close(&p->queues);
    producers_free(p->applied);
    producers_free(p->inflight);
    once_state_free(p->once);
    refusals_free(p->refused);
    transactions_free(p->transactions);
    free(p->promotion_aborted);
    free(p);
}

/* Producers' batches have sequence numbers, markers have none. */
static int apply_marker(struct partition_fsm *p, const struct entry *entry)
{
    struct record_marker marker;
    int rv = record_marker_read(entry->data, entry->length, &marker);

    if (rv != 0) {
        return rv;
    }
    struct producer *producer = producers_find(p->applied, marker.producer_id);
    if (producer != NULL) {
        producer->marker_epoch = (uint32_t)marker.coordinator_epoch + 1;
    }
    transactions_landed(p->transactions, marker.producer_id);
    return transactions_end(p->transactions, marker.producer_id, marker.commit, entry->base_offset);
}

static int apply_producer(struct partition_fsm *p, const struct record_batch_header *h, int64_t time_ms)
{
    struct producer *producer;
    int rv;

    rv = producers_note(p->applied, h, h->base_offset, time_ms);
    if (rv != 0) {
        return rv;
    }
    producer = producers_find(p->inflight, h->producer_id);
    if (producer != NULL && producer->inflight > 0 && --producer->inflight == 0) {
        producers_remove(p->inflight, producer);
    }
    return 0;
}

static int apply_batch(struct partition_fsm *p, const struct entry *entry)
{
    struct record_batch_header h;
    int rv;

    rv = record_batch_peek(entry->data, entry->length, &h);
    if (rv != 0 || h.size != entry->length || h.last_offset_delta < 0) {
        return ERR_MALFORMED;
    }
    /* Offsets have no gaps. A batch that does not continue them comes from a bug or a damaged disk, and must not be
     * served. */
    if (h.base_offset != p->high_watermark || entry->base_offset != h.base_offset) {
        return ERR_CORRUPT;
    }
    if (record_batch_is_control(&h)) {
        rv = apply_marker(p, entry);
    } else if (h.producer_id >= 0) {
        rv = apply_producer(p, &h, entry->time_ms);
    }
    if (rv == 0 && p->once != NULL) {
        rv = once_apply_batch(p->once, entry);
    }
    if (rv != 0) {
        return rv;
    }
    p->bytes += entry->length;
    p->high_watermark = record_batch_offset_next(&h);
    if (p->offset_next < p->high_watermark && !MUTANT(REUSE_OFFSET)) {
        p->offset_next = p->high_watermark;
    }
    assert(p->offset_next >= p->high_watermark);
    follow_move_log_start(p);
    return 0;
}

/* An extract ends before the last stable offset, so the transactions that are open here have ended. What is left of them
 * was committed, unless partition_fsm_skip_aborted() follows. */
void partition_fsm_skip(struct partition_fsm *p, int64_t end, int64_t bytes)
{
    const struct transaction *open;

    if (end <= p->high_watermark) {
        return;
    }
    while ((open = transactions_next(p->transactions, NULL)) != NULL) {
        int rv = transactions_end(p->transactions, open->producer_id, true, end);
        assert(rv == 0); /* only an abort needs memory */
    }
    once_drop_pending(p->once);
    p->bytes = bytes;
    p->high_watermark = end;
    p->offset_next = end;
    follow_move_log_start(p);
}

int partition_fsm_skip_aborted(struct partition_fsm *p, const struct aborted_transaction *aborted)
{
    struct transaction open = {aborted->producer_id, .number = -1, .first_offset = aborted->first_offset};
    size_t n;
    const struct aborted_transaction *known = transactions_aborted(p->transactions, &n);

    if (aborted->marker_offset >= p->high_watermark) { /* its marker is lost, so it is aborted again as an orphan */
        return transactions_begin(p->transactions, &open);
    }
    if (aborted->marker_offset < p->log_start || (n > 0 && known[n - 1].marker_offset >= aborted->marker_offset)) {
        return 0;
    }
    return transactions_restore_aborted(p->transactions, aborted);
}

void partition_move_log_start(struct partition_fsm *p, int64_t offset)
{
    offset = offset < p->high_watermark ? offset : p->high_watermark;
    p->log_start = offset > p->log_start ? offset : p->log_start;
    transactions_trim(p->transactions, p->log_start);
    tier_trim(&p->tier, p->log_start);
}

static int apply_begin(struct partition_fsm *p, const Cairn__Command__PartitionBegin *begin)
{
    struct transaction begun = {begin->producer_id, (int16_t)begin->epoch, begin->number, p->high_watermark};
    transactions_landed(p->transactions, begun.producer_id);
    return transactions_begin(p->transactions, &begun);
}

int partition_take_marks(struct partition_fsm *p, const Cairn__Command__PartitionCompact *m)
{
    if (m->expired < 0 || m->expired > m->cleaned || m->cleaned > m->end || m->end > p->high_watermark) {
        return ERR_MALFORMED;
    }
    if (m->end >= p->marks.end && m->cleaned >= p->marks.cleaned && m->expired >= p->marks.expired) {
        p->marks = (struct compaction_marks){m->end, m->cleaned, m->cleaned_ms, m->expired};
        transactions_trim(p->transactions, m->expired); /* no replica has their records any more */
    }
    return 0;
}

/* A batch that came before the command must not get the age of the quiet time before it (I3). */
static int apply_producer_age(struct partition_fsm *p, const Cairn__Command__PartitionProducerAge *c)
{
    struct age *age = producers_age(p->applied);

    if (c->expiry_ms <= 0 || c->age_ms > INT64_MAX / 2) {
        return ERR_MALFORMED;
    }
    if (c->age_ms > age->ms && (c->end == p->high_watermark || MUTANT(QUIET_TIME_AGES_NEW_BATCH))) {
        age->ms = c->age_ms;
    }
    producers_set_expiry(p->applied, c->expiry_ms);
    producers_expire(p->applied, PARTITION_PRODUCERS_MAX, p->transactions);
    return 0;
}

static int apply_kind(struct partition_fsm *p, const Cairn__Command__PartitionCommand *c, const struct entry *entry)
{
    switch (c->kind_case) {
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_TRIM:
        partition_move_log_start(p, c->trim->offset);
        return 0;
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_STORED:
        return partition_apply_stored(p, c->stored);
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_LOST:
        return partition_apply_lost(p, c->lost);
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_ONCE:
        return once_apply_command(&p->once, c->once);
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_QUEUE:
        return queues_apply(&p->queues, c->queue, entry->time_ms, p->high_watermark);
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_BEGIN:
        return apply_begin(p, c->begin);
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_COMPACT:
        return partition_take_marks(p, c->compact);
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_ERASE:
        return erasure_apply(p, c->erase, entry->index);
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_ERASE_KEYS:
        return erasure_take_keys(p, c->erase_keys, true);
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_ERASE_COUNTS:
        return erasure_apply_counts(&p->erasure, c->erase_counts);
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_PRODUCER_AGE:
        return apply_producer_age(p, c->producer_age);
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_FOLLOW:
        return follow_apply(p, c->follow);
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_RESTORED:
        return restored_apply(p, c->restored);
    case CAIRN__COMMAND__PARTITION_COMMAND__KIND_OPEN:
        return follow_apply_open(p, c->open, entry->term);
    default:
        return ERR_VERSION;
    }
}

static int apply_command(struct partition_fsm *p, const struct entry *entry)
{
    Cairn__Command__PartitionCommand *c =
        cairn__command__partition_command__unpack(NULL, entry->length, entry->length == 0 ? (const uint8_t *)"" : entry->data);
    int rv;

    if (c == NULL) {
        return ERR_MALFORMED;
    }
    /* After a command of a newer node, this replica cannot continue. */
    rv = c->version > PARTITION_COMMAND_VERSION ? ERR_VERSION : apply_kind(p, c, entry);
    cairn__command__partition_command__free_unpacked(c, NULL);
    return rv;
}

struct producers *partition_fsm_producer_table(const struct partition_fsm *p)
{
    return p->applied;
}

struct queues *partition_fsm_queues(struct partition_fsm *p)
{
    return &p->queues;
}

struct once_state *once_state_of(const struct partition_fsm *p)
{
    return p->once;
}

const struct compaction_marks *partition_fsm_marks(const struct partition_fsm *p)
{
    return &p->marks;
}

int partition_fsm_apply(struct partition_fsm *p, const struct entry *entry)
{
    int rv = epochs_note(&p->epochs, entry->term, p->high_watermark);

    producers_advance(p->applied, entry->time_ms);
    if (rv == 0 && entry->kind == ENTRY_BATCH) {
        rv = apply_batch(p, entry);
        rv = rv != 0 ? rv : queues_apply_batch(&p->queues, entry);
    } else if (rv == 0 && entry->kind == ENTRY_COMMAND) {
        rv = apply_command(p, entry);
    }
    if (rv != 0) {
        return rv;
    }
    /* A copy can bring thousands of producers within one millisecond. */
    if (entry->time_ms > p->time_ms || follow_is_following(p)) {
        p->time_ms = entry->time_ms > p->time_ms ? entry->time_ms : p->time_ms;
        producers_expire(p->applied, PARTITION_PRODUCERS_MAX, p->transactions);
    }
    return 0;
}

int64_t partition_fsm_log_start(const struct partition_fsm *p)
{
    return p->log_start;
}

int64_t partition_fsm_high_watermark(const struct partition_fsm *p)
{
    return p->high_watermark;
}

int64_t partition_fsm_last_stable(const struct partition_fsm *p)
{
    int64_t stable = transactions_stable(p->transactions, p->high_watermark);
    const struct transaction *oldest = transactions_next(p->transactions, NULL);
    struct transaction open;

    if (oldest != NULL && (MUTANT(RECORDS_BEFORE_MARKER) ||
                           (MUTANT(STABLE_AT_APPEND) && !partition_fsm_transaction(p, oldest->producer_id, &open)))) {
        oldest = transactions_next(p->transactions, oldest);
        stable = oldest == NULL ? p->high_watermark : oldest->first_offset;
    }
    return stable > p->log_start ? stable : p->log_start;
}

const struct transactions *partition_fsm_transactions(const struct partition_fsm *p)
{
    return p->transactions;
}

bool partition_fsm_transaction(const struct partition_fsm *p, int64_t producer_id, struct transaction *out)
{
    return transactions_find(p->transactions, producer_id, out);
}

bool partition_fsm_transaction_changes(const struct partition_fsm *p, int64_t producer_id)
{
    return transactions_has_inflight(p->transactions, producer_id);
}

int partition_fsm_began(struct partition_fsm *p, const struct transaction *begun)
{
    return transactions_inflight(p->transactions, begun->producer_id, begun);
}

int partition_fsm_aborted(const struct partition_fsm *p, int64_t begin, int64_t end, struct aborted_transaction **out,
                          uint32_t *n)
{
    return transactions_find_aborted(p->transactions, begin, end, out, n);
}

int64_t partition_fsm_bytes(const struct partition_fsm *p)
{
    return p->bytes;
}

uint32_t partition_fsm_list_producers(const struct partition_fsm *p, struct partition_producer *out, uint32_t n_max)
{
    uint32_t n = 0;
    for (const struct producer *at = producers_oldest(p->applied); at != NULL && n < n_max; at = at->newer) {
        out[n++] = (struct partition_producer){at->id, at->epoch, at->batches[at->n - 1].last, at->time_ms,
                                               transactions_offset(p->transactions, at->id),
                                               (int32_t)(at->marker_epoch - 1)};
    }
    return n;
}

uint32_t partition_fsm_producers(const struct partition_fsm *p)
{
    return producers_count(p->applied);
}

uint32_t partition_fsm_digest(const struct partition_fsm *p)
{
    int64_t words[4] = {p->log_start, p->high_watermark, p->bytes, p->time_ms};
    uint32_t crc = epochs_digest(&p->epochs, crc32c(0, words, sizeof words));
    crc = follow_digest(p, crc);
    crc = tier_digest(&p->tier, crc);
    crc = erasure_digest(&p->erasure, crc);
    crc = once_digest(p->once, crc);
    crc = queues_digest(&p->queues, crc);
    crc = p->marks.end == 0 ? crc : crc32c(crc, &p->marks, sizeof p->marks);
    return transactions_digest(p->transactions, producers_digest(p->applied, crc));
}

int64_t partition_fsm_offset_next(const struct partition_fsm *p)
{
    return p->offset_next;
}

int64_t partition_fsm_epoch_at(const struct partition_fsm *p, int64_t offset)
{
    return epochs_at(&p->epochs, offset);
}

int partition_fsm_epoch_end(const struct partition_fsm *p, uint64_t asked, uint64_t *epoch, int64_t *end_offset)
{
    if (follow_epoch_end(p, asked, end_offset)) {
        *epoch = asked;
        return 0;
    }
    return epochs_end(&p->epochs, asked, p->high_watermark, epoch, end_offset);
}
