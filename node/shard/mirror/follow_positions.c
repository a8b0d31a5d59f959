#include "node/shard/mirror/follow_positions.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"

/* Where a first copy began is not stored, so it may have skipped whatever the source has deleted. */
static int64_t skipped_ms(const struct follow_state *f)
{
    if (f->log_start == 0) {
        return f->gap.at_ms;
    }
    return f->first_records_ms == 0 ? INT64_MAX : MAX(f->first_records_ms, f->gap.at_ms);
}

static struct follow_position position_of(const struct partition *p)
{
    const struct transaction *oldest = transactions_next(partition_fsm_transactions(p->fsm), NULL);
    const struct follow_state *f = follow_state_of(p->fsm);

    return (struct follow_position){
        .group = p->replica.id,
        .end = partition_fsm_high_watermark(p->fsm),
        .last_stable = partition_fsm_last_stable(p->fsm),
        .open_producer = oldest == NULL ? -1 : oldest->producer_id,
        .copied_end = f->mode >= FOLLOW_ENDING ? f->copied_end : -1,
        .first_copy_done = f->caught_up_ms != 0,
        .stop_cause = f->stop_cause,
        .skipped_ms = skipped_ms(f),
    };
}

void follow_positions_run(struct shard *shard, struct shard_op *op)
{
    struct follow_positions *all = container_of(op, struct follow_positions, op);

    all->items = calloc(HASH_COUNT(shard->replicas) + 1, sizeof *all->items);
    all->n = 0;
    partitions_for_each (p, shard) {
        if (all->items != NULL && p->settings.follow_goal != FOLLOW_GOAL_NONE && partition_check_leading(p) == 0) {
            all->items[all->n++] = position_of(p);
        }
    }
    shard_op_complete(op);
}
