#include "node/shard/mirror/promotion.h"

#include <inttypes.h>

#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_transaction.h"
#include "proto/base/mutant.h"

static bool has_next_step(const struct partition *p)
{
    return p->settings.follow_goal == FOLLOW_GOAL_OPEN && p->replica.ready &&
           follow_state_of(p->fsm)->mode != FOLLOW_OPENED && !follow_is_changing(p->fsm);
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

/* After an error, the next applied entry or check for old records tries again. */
static void promotion_wake(struct partition *p)
{
    if (!has_next_step(p)) {
        return;
    }
    if (follow_state_of(p->fsm)->mode != FOLLOW_ENDING) {
        if (partition_propose(p, follow_last_entry()) == 0) {
            follow_proposed(p->fsm, FOLLOW_ENDING);
        }
        return;
    }
    if (abort_transactions(p) == 0 && partition_propose(p, follow_open_entry(&p->settings.own_ids)) == 0) {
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
