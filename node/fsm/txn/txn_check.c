#include "node/fsm/txn/txn_check.h"

/* Each one gets one marker, and a chained commit compares their number with the producer's. */
static const char *check_parts(const struct txn *t)
{
    struct txn earlier = *t;

    for (earlier.n_partitions = 0; earlier.n_partitions < t->n_partitions; earlier.n_partitions++) {
        if (txn_has_partition(&earlier, t->partitions[earlier.n_partitions])) {
            return "a transaction lists a partition twice";
        }
    }
    for (earlier.n_groups = 0; earlier.n_groups < t->n_groups; earlier.n_groups++) {
        if (txn_has_group(&earlier, t->groups[earlier.n_groups])) {
            return "a transaction lists a consumer group twice";
        }
    }
    return NULL;
}

/* A new leader replaces the transaction's parts with the reserved ones. */
static const char *check_reserved(const struct txn *t)
{
    struct txn open = txn_is_decided(t) ? txn_after_markers(t) : *t;
    struct txn most = txn_with_reserved(&open);
    bool complete = true;

    if (t->state != TXN_ONGOING && t->state != TXN_PREPARE_COMMIT) {
        return "a transactional id that is idle or aborts has reserved parts";
    }
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        complete = complete && txn_has_partition(&most, t->partitions[i]);
    }
    for (uint32_t i = 0; i < t->n_groups; i++) {
        complete = complete && txn_has_group(&most, t->groups[i]);
    }
    return complete ? check_parts(&most) : "the reserved parts of a transaction lack one of its own";
}

static const char *check_txn(const struct txn *t, bool open)
{
    /* The last epoch may repeat a request, so it must not be one that was fenced earlier (KIP-360). */
    if (t->last_epoch != -1 && t->last_epoch != t->epoch - 1 && !txn_has_rolled(t)) {
        return "the last epoch of a transactional id is not the one before its epoch";
    }
    /* Fencing needs one more epoch. */
    if (t->state == TXN_ONGOING && t->epoch > TXN_EPOCH_MAX) {
        return "a transaction is open with an epoch that cannot be fenced";
    }
    /* The coordinator takes 0 for "no markers were written yet". */
    if (open ? t->number <= 0 : t->n_partitions + t->n_groups > 0) {
        return "an open transaction has no number, or one that has ended has partitions or groups";
    }
    if (t->chained && t->state != TXN_ONGOING && t->state != TXN_PREPARE_COMMIT) {
        return "a transaction is chained to one that was not committed";
    }
    /* After the roll, the old id must not be taken for the present one. */
    if (t->producer_id < 0 || (txn_has_rolled(t) && t->previous_id == t->producer_id)) {
        return "a transactional id has no producer id, or has kept one whose epochs are used up";
    }
    if (t->marked) {
        return "a stored transaction claims that its markers are written";
    }
    for (uint32_t i = 0; i < t->n_deferred; i++) {
        int64_t number = t->deferred[i].number;
        if (number > t->number - (t->state == TXN_ONGOING) || (i > 0 && number < t->deferred[i - 1].number)) {
            return "a deferred marker is out of order, or its transaction is not decided";
        }
    }
    const char *broken = txn_has_reserved(t) ? check_reserved(t) : NULL;
    return broken != NULL ? broken : check_parts(t);
}

const char *txns_check(const struct txns *txns)
{
    uint32_t n_open = 0;
    uint32_t n_listed = 0;

    for (const struct txn *t = txns_next(txns, NULL); t != NULL; t = txns_next(txns, t)) {
        bool open = t->state == TXN_ONGOING || txn_is_decided(t);
        const char *broken = check_txn(t, open);
        if (broken != NULL) {
            return broken;
        }
        if (txns_find(txns, t->id) != t) {
            return "a transactional id cannot be found";
        }
        /* Partitions know only the producer id, so the markers of one would end the transaction of the other. */
        if (txns_find_producer(txns, t->producer_id) != t) {
            return "two transactional ids have the same producer id";
        }
        if (txn_has_rolled(t) && txns_find_producer(txns, t->previous_id) != t) {
            return "a transactional id cannot be found by its previous producer id";
        }
        n_open += open || t->n_deferred > 0;
    }
    for (const struct txn *t = txns_next_open(txns, NULL); t != NULL; t = txns_next_open(txns, t)) {
        n_listed++;
    }
    /* While it is 0, nobody looks for timeouts or missing markers. */
    return n_open == txns_open(txns) && n_open == n_listed ? NULL : "the count of open transactions is wrong";
}
