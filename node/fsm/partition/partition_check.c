#include "node/fsm/partition/partition_check.h"

#include <sys/param.h>

#include "node/fsm/once/once_check.h"
#include "node/fsm/partition/partition_state.h"
#include "node/fsm/queue/queue_check.h"

static const char *check_offsets(const struct partition_fsm *p)
{
    const struct compaction_marks *marks = &p->marks;

    if (p->log_start < 0 || p->log_start > p->high_watermark) {
        return "the log start is not between 0 and the high watermark";
    }
    /* The next batch would get the offset of a committed record (I2). */
    if (p->offset_next < p->high_watermark) {
        return "the next offset is below the high watermark";
    }
    /* A tombstone may go only when no replica still has the record that it deletes. */
    if (marks->expired < 0 || marks->expired > marks->cleaned || marks->cleaned > marks->end) {
        return "the compaction marks are out of order";
    }
    /* A record of an open transaction may still be aborted, so it must not replace an older value. */
    if (marks->end > partition_fsm_last_stable(p)) {
        return "compaction may pass the last stable offset";
    }
    return NULL;
}

/* Consumers detect truncation by the offset at which their epoch ends (KIP-320). */
static const char *check_epochs(const struct partition_fsm *p)
{
    const struct epoch_start *starts = p->epochs.items;

    for (size_t i = 0; i < p->epochs.n; i++) {
        if (starts[i].offset > p->high_watermark) {
            return "a leader epoch begins after the high watermark";
        }
        if (i > 0 && (starts[i].epoch <= starts[i - 1].epoch || starts[i].offset <= starts[i - 1].offset)) {
            return "the leader epochs are out of order";
        }
    }
    return NULL;
}

/* A retry is answered with the offset of a remembered batch, and anything older counts as written (I3). */
static const char *check_producer(const struct producer *producer, int64_t end)
{
    if (producer->n == 0 || producer->n > PARTITION_PRODUCER_BATCHES) {
        return "a producer has no remembered batch, or too many";
    }
    for (uint8_t i = 1; i < producer->n; i++) {
        const struct producer_batch *before = &producer->batches[i - 1];
        const struct producer_batch *batch = &producer->batches[i];
        if (batch->first != (before->last == INT32_MAX ? 0 : before->last + 1)) {
            return "the sequence numbers of a producer are not consecutive";
        }
        if (batch->base_offset <= before->base_offset) {
            return "the offsets of a producer are out of order";
        }
    }
    return producer->batches[producer->n - 1].base_offset < end ? NULL : "a producer has a batch beyond the log";
}

static const char *check_producers(const struct partition_fsm *p)
{
    for (const struct producer *at = producers_oldest(p->applied); at != NULL; at = at->newer) {
        const char *broken = check_producer(at, p->high_watermark);
        if (broken != NULL) {
            return broken;
        }
        /* Expiry stops at the first producer that is young enough. */
        if (at->older != NULL && at->older->heard_ms > at->heard_ms) {
            return "the producers are not ordered by their last batch";
        }
    }
    for (const struct producer *at = producers_oldest(p->inflight); at != NULL; at = at->newer) {
        const char *broken = check_producer(at, p->offset_next);
        if (broken != NULL) {
            return broken;
        }
        /* This copy hides the applied state, so it must go when its last batch has been applied. */
        if (at->inflight > 0 && at->batches[at->n - 1].base_offset < p->high_watermark) {
            return "a committed batch still counts as in flight";
        }
    }
    return NULL;
}

/* The last stable offset is taken from the first of them, so that must be the oldest. */
static const char *check_open_transactions(const struct partition_fsm *p)
{
    int64_t previous = 0;

    for (const struct transaction *t = transactions_next(p->transactions, NULL); t != NULL;
         t = transactions_next(p->transactions, t)) {
        if (t->first_offset < previous || t->first_offset > p->high_watermark) {
            return "the open transactions are out of order, or begin after the high watermark";
        }
        /* Its marker would not cover the batches of the newer epoch. A copy does not know the source's epochs. */
        const struct producer *producer = producers_find(p->applied, t->producer_id);
        if (producer != NULL && producer->epoch > t->epoch && p->follow.mode == FOLLOW_NEVER) {
            return "a producer has written with a newer epoch than that of its open transaction";
        }
        previous = t->first_offset;
    }
    return NULL;
}

/* A fetch finds them by binary search on the marker, and stops by the stable offset. If it missed one, a
 * read_committed consumer would get aborted records. */
static const char *check_aborted_transactions(const struct partition_fsm *p)
{
    size_t n;
    const struct aborted_transaction *aborted = transactions_aborted(p->transactions, &n);

    for (size_t i = 0; i < n; i++) {
        const struct aborted_transaction *a = &aborted[i];
        if (a->first_offset > a->marker_offset || a->marker_offset >= p->high_watermark) {
            return "the marker of an aborted transaction is before its first offset, or beyond the log";
        }
        if (i > 0 && a->marker_offset <= aborted[i - 1].marker_offset) {
            return "the aborted transactions are out of order";
        }
        if (i > 0 && a->first_offset < aborted[i - 1].stable_offset) {
            return "an aborted transaction begins before an earlier last stable offset";
        }
    }
    /* Consumers have read up to there. */
    if (n > 0 && aborted[n - 1].stable_offset > transactions_stable(p->transactions, p->high_watermark)) {
        return "the last stable offset has gone back";
    }
    return NULL;
}

static const char *check_once(const struct partition_fsm *p)
{
    if (p->once == NULL) {
        return NULL;
    }
    /* Only a marker releases these values. Without a transaction none comes, and they could never be written.
     * A mirror begins no transaction for a batch that the source has emptied, so a set without values needs none. */
    for (const struct once_pending *t = p->once->pending; t != NULL; t = t->next) {
        if (t->values.end > 0 && transactions_offset(p->transactions, t->producer_id) < 0) {
            return "once.by holds values for a transaction that is not open";
        }
    }
    return once_state_check(p->once, p->high_watermark);
}

static const char *check_follow(const struct partition_fsm *p)
{
    const struct follow_state *f = &p->follow;

    /* It would delete the records of this cluster's own producers. */
    if (f->mode != FOLLOW_COPYING && f->log_start != 0) {
        return "the source's log start counts although nothing is copied";
    }
    if (f->copied_end > p->high_watermark || (f->mode == FOLLOW_OPENED && f->opened_at < f->copied_end)) {
        return "the offsets of the promotion are out of order";
    }
    if (p->n_promotion_aborted > 0 && f->mode != FOLLOW_OPENED) {
        return "the aborted transactions of an earlier promotion are still listed";
    }
    /* No coordinator here knows it, so it would never end. */
    if (f->mode == FOLLOW_OPENED && transactions_stable(p->transactions, f->opened_at) < f->opened_at) {
        return "a transaction of the source is open after the promotion";
    }
    return NULL;
}

static const char *check_tier(const struct partition_fsm *p)
{
    const struct tier_state *t = &p->tier;

    /* The records between them would be nowhere (I12). */
    if (partition_fsm_local_start(p) > partition_fsm_stored_end(p)) {
        return "the local start is beyond the stored end";
    }
    /* A segment lists the aborted transactions that overlap it, so none of them may still be open. */
    if (partition_fsm_stored_end(p) > partition_fsm_last_stable(p)) {
        return "a segment ends after the last stable offset";
    }
    if (t->n > 0 && (t->segments[0].ref.name.begin > p->log_start || t->segments[0].ref.name.end <= p->log_start)) {
        return "the first segment does not contain the log start";
    }
    for (size_t i = 1; i < t->n; i++) {
        if (t->segments[i].ref.name.begin != t->segments[i - 1].ref.name.end) {
            return "the segments have a gap or overlap";
        }
        if (t->segments[i].bytes_end != t->segments[i - 1].bytes_end + t->segments[i].summary.bytes) {
            return "the sizes of the segments do not add up";
        }
    }
    return NULL;
}

static const char *check_queues(const struct partition_fsm *p)
{
    return queues_check(&p->queues, p->high_watermark);
}

const char *partition_fsm_check(const struct partition_fsm *p)
{
    static const char *(*const checks[])(const struct partition_fsm *) = {
        check_offsets, check_epochs, check_producers, check_open_transactions, check_aborted_transactions, check_once,
        check_queues,  check_follow, check_tier,
    };
    const char *broken = NULL;

    for (size_t i = 0; i < sizeof checks / sizeof *checks && broken == NULL; i++) {
        broken = checks[i](p);
    }
    return broken;
}

const char *batch_index_check(const struct batch_index *b, const struct partition_fsm *p, bool leads)
{
    int64_t first = MAX(partition_fsm_local_start(p), b->extract.end);

    /* Retention by size goes by the index. */
    if (b->bytes != p->bytes) {
        return "the index has counted other bytes than the partition";
    }
    /* A fetch would report it as out of range, and the consumer would reset its position. */
    if (leads && first < p->high_watermark && batch_index_part(b, p, first) == NULL) {
        return "the index of a leader lacks the oldest local batch";
    }
    /* Parts are found by binary search. Those of the extract have entries and sizes of their own. */
    for (size_t i = batch_index_log_begin(b) + 1; i < b->n; i++) {
        const struct batch_part *part = &b->parts[i];
        if (part->base_offset <= part[-1].base_offset || part->index <= part[-1].index ||
            part->bytes_before <= part[-1].bytes_before) {
            return "the parts of the index are out of order";
        }
    }
    return NULL;
}
