/* Calls the *_check() functions of the production code, in the turns in which their state may have changed. */
#include "tests/sim/oracle/oracle_internal.h"

#include <inttypes.h>

#include "node/fsm/partition/partition_check.h"
#include "node/fsm/queue/queue.h"
#include "node/shard/partition/partition_internal.h"
#include "raft/group/internal.h"
#include "raft/group/invariants.h"
#include "raft/group/peer_check.h"
#include "raft/wal/wal_invariants.h"
#include "tests/sim/oracle/oracle_tier.h"

/* These checks visit every group or every entry, and a wrong sum stays wrong, so they need not run in every turn. */
#define HOST_CHECK_TURNS 64
#define WAL_CHECK_TURNS(turn) ((turn) < 8192 ? 256 : 4096) /* logs grow during a run */

static void report(struct oracle *o, const struct seen_replica *r, const char *broken)
{
    if (broken != NULL) {
        oracle_violation(o, "invariant: group %" PRIu64 " on node %" PRIu64 ": %s", r->key.group, r->key.node + 1,
                         broken);
    }
}

/* Changes when the leader locks, delays or releases a record, which needs no log entry. */
static uint64_t queue_signature(const struct queues *set)
{
    uint64_t signature = 0;

    queues_for_each (q, set) {
        signature = signature * 1021 + q->counts[QUEUE_READY];
        signature = signature * 1021 + q->counts[QUEUE_LOCKED];
    }
    return signature;
}

void oracle_check_partition(struct oracle *o, struct seen_replica *r, struct shard *shard)
{
    struct partition *p = partition_find(shard, r->key.group);
    const struct queues *queues = p == NULL ? NULL : partition_fsm_queues(p->fsm);
    uint64_t signature = p == NULL ? 0 : queue_signature(queues);

    r->checked.serves_queues = p != NULL && r->leads && queues->n > 0;
    if (p == NULL ||
        (r->checked.applied == r->applied && r->checked.last == r->last && r->checked.queues == signature)) {
        return;
    }
    r->checked.applied = r->applied;
    r->checked.last = r->last;
    r->checked.queues = signature;
    oracle_assert(o, r, "partition_check.c", partition_fsm_check(p->fsm));
    oracle_assert(o, r, "partition_check.c", batch_index_check(&p->index, p->fsm, p->replica.ready));
    oracle_tier_follow(o, p);
}

void oracle_check_group(struct oracle *o, const struct seen_replica *r, const struct group *g)
{
    group_check(g);
    report(o, r, peers_check(g));
}

static void check_raft(struct oracle *o, unsigned i, struct shard *shard)
{
    uint64_t turn = o->turns[i][shard->id];
    uint64_t snapshots = shard_host(shard)->stats.snapshots;

    wal_writer_check(shard_wal(shard));
    oracle_check_space(o, i, shard);
    if (turn % WAL_CHECK_TURNS(turn) == 0) {
        wal_check(shard_wal(shard));
    }
    if (turn % HOST_CHECK_TURNS == 0 || snapshots != o->snapshots[i][shard->id]) {
        o->snapshots[i][shard->id] = snapshots;
        group_host_check(shard_host(shard));
    }
    const char *broken = turn % HOST_CHECK_TURNS == 0 ? windows_check(shard_host(shard)) : NULL;
    if (broken != NULL) {
        oracle_violation(o, "invariant: node %u: %s", i + 1, broken);
    }
}

void oracle_check_shard(struct oracle *o, unsigned i, struct shard *shard)
{
    check_raft(o, i, shard);
}

void oracle_turn_without_history(struct oracle *o, unsigned i, struct shard *shard)
{
    o->turns[i][shard->id]++;
    check_raft(o, i, shard);
}
