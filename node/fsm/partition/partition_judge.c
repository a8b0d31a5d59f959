/* How a leader judges a producer's batch: against the applied state, the batches in flight, and those it has refused.
 */
#include <assert.h>

#include "node/fsm/partition/partition_state.h"
#include "proto/base/mutant.h"

/* What is known of a producer, including its batches in flight. NULL: nothing. */
static const struct producer *newest_state(const struct partition_fsm *p, int64_t producer_id)
{
    const struct producer *producer = producers_find(p->inflight, producer_id);
    return producer != NULL ? producer : producers_find(p->applied, producer_id);
}

bool partition_fsm_knows_producer(const struct partition_fsm *p, int64_t producer_id)
{
    return newest_state(p, producer_id) != NULL;
}

/* Whether the batches of this epoch have been accepted up to and including @refusal's. */
static bool is_outdated(const struct refusal *refusal, const struct producer *producer)
{
    return producer != NULL && producer->epoch == refusal->epoch &&
           !sequence_is_before(producer->batches[producer->n - 1].last, refusal->sequence);
}

/* A batch before @batch is missing, or may be missing. Decides whose fault that is; see partition_fsm_judge() in the
 * header. */
static enum partition_verdict judge_gap(const struct partition_fsm *p, const struct producer *producer,
                                        const struct record_batch_header *batch)
{
    const struct refusal *refusal = refusals_find(p->refused, batch->producer_id, batch->producer_epoch);
    bool begins_again = refusal != NULL && refusal->sequence == batch->base_sequence;
    /* A producer may have gone on elsewhere: in another topic of this name, or at the source of a forced promotion. */
    int64_t arrived_at = p->follow.opened_at > p->undeleted_offset ? p->follow.opened_at : p->undeleted_offset;
    bool maybe_ours;

    if (producer == NULL || producer->batches[producer->n - 1].base_offset < arrived_at) {
        return begins_again || MUTANT(ACCEPT_UNKNOWN_PRODUCER) ? PARTITION_APPEND : PARTITION_EARLIER_MISSING;
    }
    maybe_ours = (refusal != NULL && !is_outdated(refusal, producer)) ||
                 producer->batches[producer->n - 1].base_offset < p->trusted_from;
    return !begins_again && maybe_ours && !MUTANT(REFUSAL_TOLD_AS_GAP) ? PARTITION_EARLIER_MISSING
                                                                       : PARTITION_OUT_OF_ORDER;
}

enum partition_verdict partition_fsm_judge(const struct partition_fsm *p, const struct record_batch_header *batch,
                                           int64_t *base_offset)
{
    const struct producer *producer;
    enum producer_verdict verdict;

    *base_offset = p->offset_next;
    if (batch->producer_id < 0) {
        return PARTITION_APPEND;
    }
    producer = newest_state(p, batch->producer_id);
    if (producer == NULL) {
        return batch->base_sequence == 0 ? PARTITION_APPEND : judge_gap(p, NULL, batch);
    }
    verdict = producer_judge(producer, batch, base_offset);
    switch (verdict) {
    case PRODUCER_NEXT:
        *base_offset = p->offset_next;
        return PARTITION_APPEND;
    case PRODUCER_DUPLICATE:
        return *base_offset < p->high_watermark ? PARTITION_DUPLICATE : PARTITION_DUPLICATE_INFLIGHT;
    case PRODUCER_SEQUENCE_USED:
        return PARTITION_SEQUENCE_USED;
    case PRODUCER_FENCED:
        return PARTITION_FENCED;
    case PRODUCER_GAP:
    default:
        return judge_gap(p, producer, batch);
    }
}

void partition_fsm_undeleted(struct partition_fsm *p, uint64_t index)
{
    if (index > p->undeleted_index) {
        p->undeleted_index = index;
        p->undeleted_offset = p->offset_next;
    }
}

void partition_fsm_refused(struct partition_fsm *p, const struct record_batch_header *batch)
{
    struct refusal refusal = {batch->producer_id, batch->producer_epoch, batch->base_sequence, p->time_ms};
    const struct producer *producer;
    const struct refusal *before;

    if (batch->producer_id < 0) {
        return;
    }
    refusals_expire(p->refused, p->time_ms - PARTITION_REFUSAL_EXPIRY_MS);
    producer = newest_state(p, batch->producer_id);
    if (is_outdated(&refusal, producer)) {
        return;
    }
    before = refusals_find(p->refused, batch->producer_id, batch->producer_epoch);
    if (before != NULL && is_outdated(before, producer)) {
        refusals_remove(p->refused, batch->producer_id);
    }
    if (!refusals_add(p->refused, &refusal)) {
        p->trusted_from = p->offset_next; /* a refusal was forgotten, so no gap counts as a producer's fault any more */
    }
}

void partition_fsm_begin_leading(struct partition_fsm *p)
{
    p->trusted_from = p->offset_next;
}

int partition_fsm_inflight(struct partition_fsm *p, const struct record_batch_header *batch, int64_t base_offset)
{
    assert(base_offset == p->offset_next);
    if (record_batch_is_control(batch)) {
        int rv = transactions_inflight(p->transactions, batch->producer_id, NULL);
        if (rv != 0) {
            return rv;
        }
    } else if (batch->producer_id >= 0 && !follow_is_following(p) && !MUTANT(FORGET_IN_FLIGHT)) {
        struct producer *producer = producers_find(p->inflight, batch->producer_id);
        int rv;
        if (producer == NULL) {
            const struct producer *base = producers_find(p->applied, batch->producer_id);
            rv = base != NULL ? producers_copy(p->inflight, base) : 0;
            if (rv != 0) {
                return rv;
            }
        }
        rv = producers_note(p->inflight, batch, base_offset, p->time_ms);
        if (rv != 0) {
            return rv; /* the copy may stay: it equals the applied state until the next drop */
        }
        producers_find(p->inflight, batch->producer_id)->inflight++;
        refusals_remove(p->refused, batch->producer_id);
    }
    p->offset_next = base_offset + batch->last_offset_delta + 1;
    return 0;
}

void partition_fsm_drop_inflight(struct partition_fsm *p)
{
    if (MUTANT(KEEP_IN_FLIGHT)) {
        return;
    }
    if (MUTANT(FORGET_PRODUCERS)) {
        producers_clear(p->applied);
    }
    producers_clear(p->inflight);
    transactions_drop_inflight(p->transactions);
    p->follow_proposed = FOLLOW_NEVER;
    p->fence_proposed = false;
    p->offset_next = p->high_watermark;
}
