#include "node/shard/coordinator/txn_orphans.h"

#include "node/shard/coordinator/coordinator_replica.h"
#include "node/shard/coordinator/txn_coordinator.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/base/mutant.h"

static void add_suspects(struct txn_suspects *s, struct partition *p)
{
    const struct transactions *all = partition_fsm_transactions(p->fsm);
    const struct transaction *t = NULL;

    while (s->n < TXN_SUSPECTS_MAX && (t = transactions_next(all, t)) != NULL && t->first_offset < p->suspect_end) {
        s->items[s->n++] = (struct txn_suspect){p->replica.id, *t};
    }
    p->suspect_end = partition_fsm_high_watermark(p->fsm);
}

void txn_suspects_run(struct shard *shard, struct shard_op *op)
{
    struct txn_suspects *s = container_of(op, struct txn_suspects, op);

    s->n = 0;
    partitions_for_each (p, shard) {
        if (p->replica.ready && (!follow_is_following(p->fsm) || MUTANT(ORPHANS_OF_SOURCE_ABORTED))) {
            add_suspects(s, p);
        }
    }
    shard_op_complete(op);
}

static int look_up_offsets(struct coordinator_replica *r, struct txn_lookup *l)
{
    int rv = coordinator_replica_check(r);

    if (rv != 0) {
        return rv;
    }
    l->open.number = consumer_groups_pending_number(coordinator_replica_state(r), l->consumer_group, l->producer_id);
    return l->open.number != 0 ? 0 : ERR_NOT_FOUND;
}

void txn_lookup_run(struct shard *shard, struct shard_op *op)
{
    struct txn_lookup *l = container_of(op, struct txn_lookup, op);
    struct partition *p = partition_find(shard, l->group);

    if (l->consumer_group != NULL) {
        l->error = look_up_offsets(coordinator_replica_find(shard, l->group), l);
        shard_op_complete(op);
        return;
    }
    l->error = p == NULL ? ERR_NOT_LEADER : partition_check_leading(p);
    if (l->error == 0) {
        l->error = follow_check_writer(p->fsm, p->settings.follow_goal);
    }
    if (l->error == 0 && !partition_fsm_transaction(p->fsm, l->producer_id, &l->open)) {
        l->error = ERR_NOT_FOUND;
    }
    shard_op_complete(op);
}

/* In a chain, a partition opens the next transaction while the coordinator still has the decided one. */
static enum txn_fate fate_of(const struct txn *t, const struct txn_inquiry *q)
{
    if (t == NULL) {
        return TXN_FATE_UNKNOWN;
    }
    const struct txn_deferred *deferred = txn_deferred_of(t, q->number);
    if (deferred != NULL) {
        return deferred->commit != 0 && q->aborts ? TXN_FATE_COMMITTED : TXN_FATE_PENDING;
    }
    if (t->number == q->number && (t->state == TXN_COMPLETE_COMMIT || (t->state == TXN_PREPARE_COMMIT && q->aborts))) {
        return TXN_FATE_COMMITTED;
    }
    if ((t->state == TXN_ONGOING || txn_is_decided(t)) && (t->number == q->number || t->number == q->number - 1)) {
        return TXN_FATE_PENDING;
    }
    return TXN_FATE_UNKNOWN;
}

static void confirmed(struct group_barrier *barrier, int status)
{
    struct txn_inquiry *q = container_of(barrier, struct txn_inquiry, barrier);

    q->error = status != 0 ? status : coordinator_replica_check(coordinator_replica_find(q->op.shard, q->group));
    if (q->error == 0) {
        struct coordinator_replica *r = coordinator_replica_find(q->op.shard, q->group);
        const struct txn *t = txns_find_producer(consumer_groups_txns(coordinator_replica_state(r)), q->producer_id);
        struct txn present;
        if (t != NULL) {
            present = txn_coordinator_state(coordinator_replica_txns(r), t, q->number == t->number + 1);
            t = &present;
        }
        q->fate = fate_of(t, q);
        if (q->aborts && t != NULL && t->state == TXN_ONGOING && t->number == q->number) {
            q->undecided = txn_copy(t); /* without memory, the next inquiry finds it again */
        }
    }
    shard_op_complete(&q->op);
}

void txn_inquiry_run(struct shard *shard, struct shard_op *op)
{
    struct txn_inquiry *q = container_of(op, struct txn_inquiry, op);
    int rv = coordinator_replica_check(coordinator_replica_find(shard, q->group));

    q->fate = TXN_FATE_PENDING;
    q->undecided = NULL;
    q->barrier.done = confirmed;
    rv = rv != 0 ? rv : group_barrier(replica_find(shard, q->group, &coordinator_kind)->group, &q->barrier);
    if (rv != 0) {
        confirmed(&q->barrier, rv);
    }
}
