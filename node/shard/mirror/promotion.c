#include "node/shard/mirror/promotion.h"

#include <inttypes.h>

#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_transaction.h"
#include "proto/base/mutant.h"
#include "raft/group/election/resign.h"

#define EPOCH_DISTANCE 1000 /* more than the source's elections since it wrote the last copied batch */
#define EPOCH_REACH 100000  /* far below GROUP_TERM_REACH */

/* Whether the topic was reversed, and the partition has not begun to follow since. */
static bool awaits_fence(const struct partition *p)
{
    return p->settings.reversal > follow_state_of(p->fsm)->reversal;
}

static bool must_fence(const struct partition *p)
{
    enum follow_mode mode = follow_state_of(p->fsm)->mode;

    return awaits_fence(p) && ((mode == FOLLOW_NEVER && p->settings.follow_goal != FOLLOW_GOAL_OPEN) ||
                               (mode == FOLLOW_OPENED && p->settings.follow_goal == FOLLOW_GOAL_FENCE));
}

static bool has_next_step(const struct partition *p)
{
    const struct follow_state *f = follow_state_of(p->fsm);

    if (!p->replica.ready || follow_is_changing(p->fsm)) {
        return false;
    }
    if (p->settings.reversal < f->reversal && !MUTANT(REVERSE_STALE_OPEN)) {
        return false; /* this node's metadata is older than the partition's state */
    }
    if (!awaits_fence(p)) {
        return p->settings.follow_goal == FOLLOW_GOAL_OPEN && f->mode != FOLLOW_OPENED;
    }
    /* An earlier promotion is finished first. The transactions of this cluster are left to their coordinators. */
    return follow_is_following(p->fsm) || ((must_fence(p) || f->mode == FOLLOW_NEVER) &&
                                           transactions_next(partition_fsm_transactions(p->fsm), NULL) == NULL);
}

/* No coordinator here knows them, so nobody else would end them. */
static int abort_transactions(struct partition *p)
{
    const struct transactions *all = partition_fsm_transactions(p->fsm);
    struct transaction open;

    for (const struct transaction *t = transactions_next(all, NULL); t != NULL; t = transactions_next(all, t)) {
        int rv;
        if (!partition_fsm_transaction(p->fsm, t->producer_id, &open) || MUTANT(OPEN_WITHOUT_ABORTS)) {
            continue; /* its marker is in flight */
        }
        rv = partition_end_transaction(p, t, false);
        if (rv != 0) {
            return rv;
        }
        log_event(p->replica.shard->env->logger, LOG_WARN, "mirror_transaction_aborted",
                  "group=%" PRIu64 " producer=%" PRId64 " first_offset=%" PRId64, p->replica.id, t->producer_id,
                  t->first_offset);
    }
    return 0;
}

/* The producers whose ids the source may have issued too. A reversed partition has this cluster's real producers,
 * whose retries must still be recognized (I4). Its source is a Cairn cluster, so only the ids from 1 can collide, and
 * not even those if no batch was copied. */
static struct entry *open_entry(const struct partition *p)
{
    const struct follow_state *f = follow_state_of(p->fsm);
    struct producer_id_ranges forgotten = p->settings.own_ids;

    if (f->reversal != 0 && !MUTANT(REVERSE_FORGETS_PRODUCERS)) {
        forgotten = (struct producer_id_ranges){0};
        if (f->source_epoch >= 0) {
            forgotten.items[0] = p->settings.own_ids.items[0];
        }
    }
    return follow_open_entry(&forgotten, true);
}

/* A consumer that has read records of the source which were never copied asks where their leader epoch ends (KIP-320).
 * It learns of the truncation only if this cluster's writers never had that epoch (follow_epoch_end()). So the term
 * first moves beyond the source's. The random part keeps two clusters apart that have copied no batch between their
 * promotions. False: the epochs are far enough apart. */
static bool skip_source_epochs(struct partition *p)
{
    int64_t source = follow_state_of(p->fsm)->source_epoch;
    int64_t term = (int64_t)p->replica.term;

    if (term >= source + EPOCH_DISTANCE || source > term + EPOCH_REACH || MUTANT(OPENS_IN_SOURCE_EPOCH)) {
        return false;
    }
    uint64_t extra = env_random(p->replica.shard->env) % (8 * (uint64_t)EPOCH_DISTANCE);
    group_skip_terms(p->replica.group, (uint64_t)(source + EPOCH_DISTANCE) + extra);
    return true;
}

/* After an error, the next applied entry or check for old records tries again. */
static void promotion_wake(struct partition *p)
{
    if (!has_next_step(p)) {
        return;
    }
    if (must_fence(p)) {
        if (partition_propose(p, follow_fence_entry(p->settings.reversal)) == 0) {
            follow_fence_proposed(p->fsm);
        }
        return;
    }
    if (follow_state_of(p->fsm)->mode != FOLLOW_ENDING) {
        if (partition_propose(p, follow_last_entry()) == 0) {
            follow_proposed(p->fsm, FOLLOW_ENDING);
        }
        return;
    }
    if (!skip_source_epochs(p) && abort_transactions(p) == 0 && partition_propose(p, open_entry(p)) == 0) {
        follow_proposed(p->fsm, FOLLOW_OPENED);
    }
}

static int promotion_applied(struct partition *p, const struct entry *entry)
{
    if (has_next_step(p)) {
        replica_mark_dirty(&p->replica);
    }
    return 0;
}

static void promotion_leadership(struct partition *p, const struct replica_leadership *before)
{
    if (has_next_step(p)) {
        replica_mark_dirty(&p->replica);
    }
}

const struct partition_feature promotion_feature = {
    .applied = promotion_applied,
    .leadership = promotion_leadership,
    .wake = promotion_wake,
};
