/* Finds what is due on a coordinator of transactions: timeouts, missing markers, and ids to forget. */
#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/age.h"
#include "node/shard/coordinator/txn_live.h"
#include "proto/base/mutant.h"

#define MARKERS_AGAIN_MS 30000   /* after this time somebody else may write the markers */
#define UNSAVED_MAX_MS 1000      /* shorter transactions can do without an entry for their beginning */
#define SCAN_EVERY_MS 600000     /* for unused ids; more often with a short expiry, ... */
#define SCAN_CROWDED_MS 5000     /* ... and while ids are evicted */
#define FORGET_MAX 1000u         /* ids in one sweep */
#define OFFSETS_LIVE_MS 86400000 /* no request is under way for so long */

static void add(struct txn_sweep *sweep, const struct txn *txn, bool marked, int64_t early_ms)
{
    sweep->txns[sweep->n] = txn_copy(txn);
    if (sweep->txns[sweep->n] == NULL) {
        sweep->error = ERR_NOMEM;
        return;
    }
    sweep->txns[sweep->n]->early_ms = early_ms;
    sweep->txns[sweep->n++]->marked = marked;
}

/* The parts are asked again at doubling intervals, because an answer of the last leader may still be on its way. */
static void add_presumed(struct txn_coordinator *c, struct txn_sweep *sweep, struct live *l, struct txn *most)
{
    most->presumed =
        consumer_groups_time(c->replica->fsm) - most->changed_ms <= MAX(sweep->expiry_ms, most->timeout_ms);
    if (most->presumed && now_ms(c) < l->probe_at_ms) {
        return;
    }
    l->probe_at_ms = now_ms(c) + (now_ms(c) - c->lead_ms);
    add(sweep, most, false, 0);
}

/* Each transaction with deferred markers, as if it had only their partitions. The hub ignores those that it is writing.
 */
static void add_deferred(struct txn_sweep *sweep, const struct txn *stored)
{
    uint64_t *partitions = malloc(stored->n_deferred * sizeof *partitions);
    struct txn txn = {.id = stored->id, .last_epoch = -1, .partitions = partitions};

    for (uint32_t i = 0; partitions != NULL && i < stored->n_deferred; i++) {
        const struct txn_deferred *d = &stored->deferred[i];
        partitions[txn.n_partitions++] = (uint64_t)d->partition;
        if (i + 1 == stored->n_deferred || d[1].number != d->number) {
            txn.producer_id = d->producer_id;
            txn.epoch = (int16_t)d->epoch;
            txn.number = d->number;
            txn.state = d->commit != 0 ? TXN_PREPARE_COMMIT : TXN_PREPARE_ABORT;
            add(sweep, &txn, false, 0);
            txn.n_partitions = 0;
        }
    }
    free(partitions);
}

/* For how long the transaction had been open when this leader first saw it. Only this part of the timeout depends on
 * the wall clock, which is read once. -1: the cluster's time is not known yet. */
static int64_t inherited_open_ms(const struct txn_coordinator *c, const struct live *l, const struct txn *stored)
{
    if (stored->start_ms >= c->lead_entry_ms || MUTANT(DEADLINE_RESTARTS_TRANSACTION)) {
        return 0;
    }
    int64_t wall_ms = shard_median_time_ms(c->replica->shard);

    return wall_ms == 0 ? -1 : MAX(wall_ms - stored->start_ms - (int64_t)(now_ms(c) - l->seen_ms), 0);
}

static void add_open(struct txn_coordinator *c, struct txn_sweep *sweep, struct live *l, const struct txn *stored,
                     struct txn *txn)
{
    bool is_stored = stored->state == TXN_ONGOING && stored->number == txn->number;

    if (l->seen_ms == 0 || l->seen_number != txn->number) {
        l->seen_number = txn->number;
        l->seen_ms = now_ms(c);
        l->inherited_ms = is_stored ? -1 : 0;
    }
    if (l->inherited_ms < 0) {
        l->inherited_ms = inherited_open_ms(c, l, stored);
    }
    int64_t open_ms = (int64_t)(now_ms(c) - l->seen_ms) + MAX(l->inherited_ms, 0);
    if (open_ms > txn->timeout_ms) {
        add(sweep, txn, false, 0);
    } else if (!is_stored && open_ms >= UNSAVED_MAX_MS && !MUTANT(DEADLINE_START_NOT_STORED)) {
        txn->saves_start = true;
        add(sweep, txn, false, 0);
    }
}

static void add_if_due(struct txn_coordinator *c, struct txn_sweep *sweep, const struct txn *stored)
{
    struct live *l = txn_live_of(c, stored->id);
    struct txn txn;
    enum txn_due due = l != NULL ? txn_step_idle(&l->leader, stored, &txn) : TXN_DUE_NOTHING;

    if (due == TXN_DUE_PROBE) {
        add_presumed(c, sweep, l, &txn);
    } else if (due == TXN_DUE_MARKERS || (due == TXN_DUE_MARKERS_AGAIN &&
                                          (l->writing_ms == 0 || now_ms(c) - l->writing_ms >= MARKERS_AGAIN_MS))) {
        l->writing_ms = now_ms(c);
        add(sweep, &txn, false, 0);
    } else if (due == TXN_DUE_COMPLETION) {
        add(sweep, &txn, true, 0);
    } else if (due == TXN_DUE_TIMEOUT) {
        add_open(c, sweep, l, stored, &txn);
    }
}

/* For how long the id has certainly not been used. The replicated age also covers earlier leaderships, but one of its
 * steps may be a jump of the clock. */
static int64_t unused_ms(const struct txn_coordinator *c, const struct txn *txn)
{
    const struct live *l = find_live(c, txn->id);
    uint64_t since_ms = MAX(c->lead_ms, l != NULL ? l->used_ms : 0);
    int64_t age_ms = consumer_groups_time(c->replica->fsm) - txn->changed_ms;

    return MAX((int64_t)(now_ms(c) - since_ms), age_ms - (MUTANT(TXN_ID_FORGOTTEN_EARLY) ? 0 : AGE_STEP_MAX_MS));
}

struct unused {
    const struct txn *txn;
    int64_t ms;
    int rank; /* 0: it has expired; 1: it had at most one transaction; 2: its producer is more likely to return */
};

static int by_rank_and_age(const void *a, const void *b)
{
    const struct unused *x = a;
    const struct unused *y = b;

    if (x->rank != y->rank) {
        return x->rank - y->rank;
    }
    if (x->ms != y->ms) {
        return x->ms > y->ms ? -1 : 1;
    }
    return (x->txn->producer_id > y->txn->producer_id) - (x->txn->producer_id < y->txn->producer_id);
}

/* Add the ids that have expired. While the table is nearly full, add the oldest finished ones too. */
static void add_unused(struct txn_coordinator *c, struct txn_sweep *sweep, bool crowded)
{
    struct unused *all = malloc((txns_count(txns_of(c)) + 1) * sizeof *all);
    uint32_t n = 0;

    if (all == NULL) {
        sweep->error = ERR_NOMEM;
        return;
    }
    for (const struct txn *txn = txns_next(txns_of(c), NULL); txn != NULL; txn = txns_next(txns_of(c), txn)) {
        int64_t ms = txn->state == TXN_ONGOING || txn_is_decided(txn) || txn->n_deferred > 0 ? 0 : unused_ms(c, txn);
        if (ms > sweep->expiry_ms) {
            all[n++] = (struct unused){txn, ms, 0};
        } else if (crowded && ms > sweep->evict_after_ms) {
            all[n++] = (struct unused){txn, ms, txn->number <= 1 ? 1 : 2};
        }
    }
    qsort(all, n, sizeof *all, by_rank_and_age);
    for (uint32_t i = 0; i < MIN(n, FORGET_MAX); i++) {
        add(sweep, all[i].txn, false, all[i].rank == 0 ? 0 : sweep->expiry_ms - all[i].ms + 1);
    }
    if (n > 0 && all[MIN(n, FORGET_MAX) - 1].rank != 0) {
        log_event(c->replica->shard->env->logger, LOG_WARN, "transactional_ids_evicted",
                  "group=%llu ids=%u text=\"the coordinator is nearly full: lower transactional.id.expiration.ms\"",
                  (unsigned long long)c->replica->id, MIN(n, FORGET_MAX));
    }
    c->scans_again = n > FORGET_MAX;
    free(all);
}

static void forget_old_offsets_keys(struct txn_coordinator *c)
{
    struct live *l;
    struct live *next;

    HASH_ITER (hh, c->table, l, next) {
        if (l->key[0] == '\n' && now_ms(c) - l->used_ms > OFFSETS_LIVE_MS) {
            assert(l != c->table || l->hh.prev == NULL); /* for the static analyzer */
            HASH_DEL(c->table, l);
            free(l);
        }
    }
}

static void add_due(struct txn_coordinator *c, struct txn_sweep *sweep)
{
    const struct txns *txns = txns_of(c);
    bool crowded = txns_count(txns) >= TXNS_EVICT_FROM;
    uint64_t pause_ms = MIN((uint64_t)sweep->expiry_ms / 16, crowded ? SCAN_CROWDED_MS : SCAN_EVERY_MS);

    for (const struct txn *txn = txns_next_open(txns, NULL); txn != NULL; txn = txns_next_open(txns, txn)) {
        add_if_due(c, sweep, txn);
        if (txn->n_deferred > 0) {
            add_deferred(sweep, txn);
        }
    }
    if (c->scans_again || now_ms(c) - c->scanned_ms >= pause_ms) {
        c->scanned_ms = now_ms(c);
        add_unused(c, sweep, crowded);
        forget_old_offsets_keys(c);
    }
}

static size_t due_max(const struct txns *txns)
{
    size_t n = 0;

    for (const struct txn *txn = txns_next_open(txns, NULL); txn != NULL; txn = txns_next_open(txns, txn)) {
        n += 1 + txn->n_deferred;
    }
    return n;
}

void txn_sweep_run(struct shard *shard, struct shard_op *op)
{
    struct txn_sweep *sweep = container_of(op, struct txn_sweep, op);
    struct coordinator_replica *r = coordinator_replica_find(shard, sweep->group);
    struct txn_coordinator *c;

    sweep->txns = NULL;
    sweep->n = 0;
    sweep->age_min = 0;
    sweep->error = coordinator_replica_check(r);
    if (sweep->error != 0) {
        shard_op_complete(op);
        return;
    }
    c = coordinator_replica_txns(r);
    sweep->term = c->replica->term;
    sweep->age_min = c->age_min;
    txn_coordinator_end_holds(c);
    size_t n_max = sweep->all ? txns_count(txns_of(c)) + 1 : due_max(txns_of(c)) + FORGET_MAX;
    sweep->txns = (struct txn **)malloc(n_max * sizeof *sweep->txns);
    if (sweep->txns == NULL) {
        sweep->error = ERR_NOMEM;
    } else if (!sweep->all) {
        add_due(c, sweep);
    } else {
        for (const struct txn *txn = txns_next(txns_of(c), NULL); txn != NULL; txn = txns_next(txns_of(c), txn)) {
            struct txn present = txn_coordinator_state(c, txn, false);
            add(sweep, &present, false, 0);
        }
    }
    shard_op_complete(op);
}
