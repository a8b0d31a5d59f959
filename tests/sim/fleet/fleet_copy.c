/* At the very end of a run, a node gets an old copy of its disk. The copy may lack what was acknowledged since, so
 * it must be stopped, however often it is started, and also if all other nodes have restarted. */
#include <inttypes.h>

#include "node/cluster/cluster_internal.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/fleet/fleet_internal.h"

#define SEEN_NS (3 * SIM_S)       /* until the others have heard of a start or a write, and have stored that */
#define WRITE_TRIES 20            /* rounds of elections that may be needed to make a log grow */
#define STARTS 3                  /* how often a supervisor starts the copy */
#define REFUSED_NS (10 * SIM_S)   /* until a node with an old copy of its disk ends */
#define SILENCE_NS (800 * SIM_MS) /* so long after its start it must at least wait for a slow peer's verdict */
#define SLOW_NS (100 * SIM_MS)    /* the latency of that peer */

static struct cluster *cluster_of(const struct fleet_node *n)
{
    return node_cluster(n->node);
}

static void restart(struct fleet_node *n)
{
    sim_node_kill(n->machine, SIM_END_POWER);
    fleet_node_start(n);
}

/* The copy is made while the node is down, before its last start or the last but one. */
static void copy_before_starts(struct fleet *c, struct fleet_node *n, unsigned starts)
{
    sim_node_kill(n->machine, SIM_END_POWER);
    sim_node_copy_disk(n->machine);
    for (unsigned i = 0; i < starts; i++) {
        restart(n);
        sim_world_run_for(c->world, SEEN_NS);
    }
    oracle_trace(c->oracle, "cluster: the disk of n%u is as it was %u starts ago", n->i + 1, starts);
}

static void hand_over(struct env *env, void *data)
{
    shards_hand_over(cluster_of(data)->shards, 0);
}

/* The copy is a snapshot of the running node. Then @blind goes down, and the other nodes elect new leaders until the
 * node has written more. So no leader remembers what it had acknowledged. */
static void copy_while_running(struct fleet *c, struct fleet_node *n, struct fleet_node *blind)
{
    const struct wal *wal = shard_wal(shards_at(cluster_of(n)->shards, 0));
    uint64_t copied = wal->chain.sequence;

    sim_node_copy_disk(n->machine);
    sim_node_kill(blind->machine, SIM_END_POWER);
    for (unsigned round = 0; wal->witness.flush < copied + 2; round++) {
        if (round == WRITE_TRIES) {
            oracle_violation(c->oracle, "node %u: its log does not grow, though leaders hand over", n->i + 1);
        }
        for (unsigned i = 0; i < c->n; i++) {
            if (c->nodes[i].node != NULL) {
                (void)sim_node_call(c->nodes[i].machine, hand_over, &c->nodes[i]);
            }
        }
        sim_world_run_for(c->world, SIM_S);
    }
    sim_world_run_for(c->world, SEEN_NS);
    oracle_trace(c->oracle, "cluster: the disk of n%u is as it was at flush %" PRIu64 "; n%u has seen nothing since",
                 n->i + 1, copied, blind->i + 1);
    oracle_counts(c->oracle)->snapshots_restored++;
}

/* @vetted: a peer that has seen a later state is ready to say so, so the copy must not hear of any election. */
static void expect_refusal(struct fleet *c, struct fleet_node *n, bool vetted)
{
    struct transport_stats stats;

    n->refused = false;
    fleet_node_start(n);
    while (!n->refused) {
        uint64_t running_ns = sim_world_now(c->world) - n->begun_ns;
        if (running_ns >= REFUSED_NS) {
            oracle_violation(c->oracle, "node %u: an old copy of its disk was taken back", n->i + 1);
        }
        if (vetted && n->node != NULL && running_ns < SILENCE_NS) {
            transport_stats(cluster_of(n)->transport, &stats);
            if (stats.frames_in > 0) {
                oracle_violation(c->oracle, "node %u: an old copy of its disk listens before its peers have judged it",
                                 n->i + 1);
            }
        }
        sim_world_run_for(c->world, 10 * SIM_MS);
    }
}

void fleet_put_back_copy(struct fleet *c)
{
    struct fleet_node *n = &c->nodes[fleet_draw(c, 0, c->n - 1)];
    struct fleet_node *blind = &c->nodes[(n->i + 1) % c->n];
    unsigned starts = (unsigned)fleet_draw(c, 1, 2);
    bool all_restart = fleet_draw(c, 0, 1) == 1;
    bool is_snapshot = fleet_choice(c, "disk snapshot", 2) == 1;

    if (is_snapshot) {
        copy_while_running(c, n, blind);
    } else {
        copy_before_starts(c, n, starts);
    }
    sim_node_kill(n->machine, SIM_END_POWER);
    sim_node_put_back_copy(n->machine);
    n->copied = true;
    for (unsigned i = 0; i < c->n; i++) {
        struct fleet_node *other = &c->nodes[i];
        if (other != n && (all_restart || (is_snapshot && other == blind))) {
            restart(other);
        }
        if (is_snapshot && other != n && other != blind) {
            sim_net_slow(c->world, other->machine, n->machine, SLOW_NS);
        }
    }
    if (is_snapshot) {
        sim_world_run_for(c->world, SEEN_NS);
    }
    for (unsigned i = 0; i < STARTS; i++) {
        expect_refusal(c, n, is_snapshot);
        sim_world_run_for(c->world, SIM_S);
    }
}
