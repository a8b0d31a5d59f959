/* At the very end of a run, an operator replaces a lost log and adds shards in one start. The replicas of that log may
 * have voted, so none of them may run again under its id (I6), also if the node dies while it copies them. */
#include <inttypes.h>
#include <stdio.h>

#include "node/cluster/cluster_internal.h"
#include "node/cluster/log_dirs.h"
#include "node/control/control.h"
#include "raft/wal/wal.h"
#include "tests/sim/fleet/fleet_features.h"

#define LOST_MAX 256
#define ALLOWED_LIMIT_NS (60 * SIM_S)
#define WATCH_NS (5 * SIM_S)
#define STEP_NS (5 * SIM_MS)

struct lost_replicas {
    uint64_t groups[LOST_MAX];
    uint64_t replicas[LOST_MAX];
    unsigned n;
    uint32_t shard;
    bool keeps_vote; /* the log with its metadata replica is not lost, and has no damage */
};

static void note_replica(void *data, struct wal_group *g)
{
    struct lost_replicas *lost = data;
    struct wal_group_info info;

    wal_group_info(g, &info);
    if ((info.group & GROUP_STATE_LOG) == 0 && !info.tombstone && lost->n < LOST_MAX) {
        lost->groups[lost->n] = info.group;
        lost->replicas[lost->n++] = info.replica;
    }
}

static void check_none_runs(const struct fleet_node *n, const struct lost_replicas *lost)
{
    struct shards *shards = cluster_shards(node_cluster(n->node));

    if (node_cluster(n->node)->new_logs != 0) {
        struct lost_replicas early = {0};

        wal_group_each(shard_wal(shards_at(shards, lost->shard)), note_replica, &early);
        if (early.n > 0) {
            oracle_violation(n->cluster->oracle, "node %u uses a new log that the metadata has not accepted", n->i + 1);
        }
        if (lost->keeps_vote && cluster_metadata_group(node_cluster(n->node)) == NULL) {
            oracle_violation(n->cluster->oracle, "node %u has given up its intact metadata replica", n->i + 1);
        }
    }
    for (unsigned i = 0; i < lost->n; i++) {
        struct wal_group *g = wal_group_find(shard_wal(shards_of_group(shards, lost->groups[i])), lost->groups[i]);
        struct wal_group_info info = {0};

        if (g != NULL) {
            wal_group_info(g, &info);
        }
        if (info.replica == lost->replicas[i] && !info.tombstone) {
            oracle_violation(n->cluster->oracle,
                             "group %" PRIu64 ": replica %" PRIu64 " was in the log that node %u has lost, and is back",
                             info.group, info.replica, n->i + 1);
        }
    }
}

static void watch(struct fleet_node *n, const struct lost_replicas *lost, uint64_t duration_ns)
{
    fleet_node_start(n);
    for (uint64_t ns = 0; ns < duration_ns; ns += STEP_NS) {
        sim_world_run_for(n->cluster->world, STEP_NS);
        if (n->node != NULL) {
            check_none_runs(n, lost);
        }
    }
}

struct replacement {
    struct cluster_proposal proposal;
    struct fleet_node *at;
    uint32_t node;
    int error;
    bool answered;
};

static void replacement_answered(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct replacement *r = container_of(proposal, struct replacement, proposal);

    r->error = error;
    r->answered = true;
}

static void ask_for_replacement(struct env *env, void *data)
{
    struct replacement *r = data;

    r->answered = false;
    r->proposal = (struct cluster_proposal){.done = replacement_answered};
    control_change_node(node_cluster(r->at->node)->data, r->node, METADATA_NODE_NEW_DISK, 0, &r->proposal);
}

/* As "cairn node replace" does. */
static void allow_replacement(struct fleet *c, const struct fleet_node *n)
{
    struct replacement r = {.at = &c->nodes[(n->i + 1) % c->n], .node = n->i + 1, .error = ERR_BUSY, .answered = true};
    uint64_t limit_ns = sim_world_now(c->world) + ALLOWED_LIMIT_NS;

    while (r.error != 0) {
        if (sim_world_now(c->world) > limit_ns) {
            oracle_violation(c->oracle, "node %u cannot be replaced: %s", r.node, err_name(r.error));
        }
        if (r.answered) {
            (void)sim_node_call(r.at->machine, ask_for_replacement, &r);
        }
        sim_world_run_for(c->world, SIM_S);
    }
}

struct fleet_node *fleet_grow_with_lost_log(struct fleet *c)
{
    struct fleet_node *n = &c->nodes[fleet_draw(c, 0, c->n - 1)];
    const struct cluster *cluster = node_cluster(n->node);
    uint32_t shard = (uint32_t)fleet_draw(c, 0, cluster->id.shards - 1);
    struct lost_replicas lost = {.shard = shard, .keeps_vote = shard != 0 && !n->rotten};
    char path[LOG_DIRS_PATH_SIZE];

    wal_group_each(shard_wal(shards_at(cluster->shards, shard)), note_replica, &lost);
    (void)snprintf(n->disks.lost_log, sizeof n->disks.lost_log, "%.200s", log_dirs_path(&cluster->id, shard, path));
    oracle_trace(c->oracle, "cluster: n%u loses %s with %u replicas", n->i + 1, path, lost.n);
    sim_node_kill(n->machine, SIM_END_POWER);
    oracle_node_rots(c->oracle, n->i); /* so the oracles forget what it had stored */
    oracle_counts(c->oracle)->logs_lost_growing++;
    allow_replacement(c, n);
    fleet_disks_add(n);
    if (fleet_draw(c, 0, 1) == 0) {
        watch(n, &lost, STEP_NS + sim_rng_skewed(&c->rng, WATCH_NS));
        sim_node_kill(n->machine, SIM_END_POWER);
    }
    watch(n, &lost, WATCH_NS);
    return n;
}

/* ---- in a mix ---- */

static void allow_growth(struct fleet *c)
{
    c->config.grows = true;
}

/* Other faults need not restart any node. */
static void grow_one(struct fleet *c)
{
    if (c->params->mixed) {
        struct fleet_node *n = &c->nodes[fleet_draw(c, 0, c->n - 1)];
        sim_node_kill(n->machine, SIM_END_KILL);
        fleet_disks_add(n);
        fleet_node_start(n);
        sim_world_run_for(c->world, SIM_S);
    }
}

static bool is_on_grown_node(const struct fleet *c, const struct metadata_partition *p)
{
    bool has_grown = false;

    for (uint32_t i = 0; i < p->n_replicas; i++) {
        has_grown |= c->nodes[p->replicas[i].node - 1].disks.added > 0;
    }
    return has_grown;
}

const struct fleet_feature feature_grow = {.configure = allow_growth, .strike = grow_one, .acts_on = is_on_grown_node};
