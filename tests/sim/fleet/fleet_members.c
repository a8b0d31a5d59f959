/* An operator of five nodes, while faults strike. The cluster may begin with one node, and with the previous version.
 * Nodes stay away until they are healed, and come back in the middle of it. Two nodes are decommissioned, and that is
 * cancelled again. One node gets an empty disk, or dies for good. When the faults are over, three nodes must be left
 * that have everything. A cluster that began with one node returns to one in the end. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/cluster/cluster_internal.h"
#include "node/control/control_internal.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "tests/sim/fleet/fleet_internal.h"

#define NODES 5
#define SHARE 8 /* one seed in so many */
#define TICK_NS (250 * SIM_MS)
#define COMMAND_MS 1000
#define SETTLE_LIMIT_NS (90 * SIM_S)
#define MOVES_MAX 64

static unsigned draw(struct fleet *c, unsigned low, unsigned high)
{
    return (unsigned)sim_rng_range(&c->members.rng, low, high);
}

bool fleet_members_drawn(struct fleet *c)
{
    sim_rng_init(&c->members.rng, c->params->seed ^ 0x3e3b);
    c->workload.members =
        (draw(c, 1, SHARE) == 1 && c->params->nodes == 0 && c->params->faults == NULL) || c->params->members;
    c->n = c->workload.members ? NODES : c->n;
    return c->workload.members;
}

/* ---- commands --------------------------------------------------------------------------------------------------- */

static const struct metadata_fsm *metadata(const struct fleet_node *n)
{
    return cluster_metadata(node_cluster(n->node));
}

/* The leader of the metadata group, if it knows all that any node has known. */
static struct fleet_node *leader(struct fleet *c)
{
    for (struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        if (n->node != NULL && !n->stopping && !sim_node_paused(n->machine) &&
            cluster_leads_metadata(node_cluster(n->node)) &&
            metadata_fsm_index(metadata(n)) >= oracle_committed(c->oracle, METADATA_GROUP)) {
            return n;
        }
    }
    return NULL;
}

static void proposed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    free(proposal); /* the operator sees in the metadata what has become of it */
}

static struct cluster_proposal *proposal_new(void)
{
    struct cluster_proposal *proposal = malloc(sizeof *proposal);
    assert(proposal != NULL);
    *proposal = (struct cluster_proposal){.done = proposed, .timeout_ms = COMMAND_MS};
    return proposal;
}

static struct control *control(const struct fleet_node *at)
{
    return node_cluster(at->node)->data;
}

static void change(struct fleet_node *at, const struct fleet_node *n, enum metadata_node_change what)
{
    oracle_trace(at->cluster->oracle, "operator: change %d of n%u", what, n->i + 1);
    control_change_node(control(at), n->i + 1, what, 0, proposal_new());
}

static void finalize(struct fleet_node *at)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetClusterVersion body = CAIRN__COMMAND__SET_CLUSTER_VERSION__INIT;

    body.version = METADATA_COMMAND_VERSION;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CLUSTER_VERSION;
    command.set_cluster_version = &body;
    oracle_older_programs(at->cluster->oracle, 0);
    cluster_propose(node_cluster(at->node), &command, proposal_new());
}

static void set_healing(struct fleet_node *at)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs body = CAIRN__COMMAND__SET_CONFIGS__INIT;
    Cairn__Command__Setting setting = CAIRN__COMMAND__SETTING__INIT;
    Cairn__Command__Setting *settings[] = {&setting};
    char key[] = "heal.after.ms";
    char value[16];

    snprintf(value, sizeof value, "%u", at->cluster->members.heal_ms);
    setting.key = key;
    setting.value = value;
    body.set = settings;
    body.n_set = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &body;
    cluster_propose(node_cluster(at->node), &command, proposal_new());
}

/* True: all partitions have this number of replicas, and none moves. */
static bool set_replicas(struct fleet_node *at, uint32_t replicas)
{
    struct control_move moves[MOVES_MAX];
    Cairn__Command__MetadataCommand *command;
    bool still = true;
    size_t n = 0;

    metadata_for_each_partition (p, metadata(at)) {
        still = still && !p->moves;
        if (metadata_partition_wanted(p) != replicas && n < MOVES_MAX) {
            moves[n++] =
                (struct control_move){.topic = p->topic->name, .partition = p->partition, .replicas = replicas};
        }
    }
    if (n > 0 && control_move(control(at), moves, n, &command) == 0) {
        cluster_propose(node_cluster(at->node), command, proposal_new());
        cairn__command__metadata_command__free_unpacked(command, NULL);
    }
    return still && n == 0;
}

/* ---- what happens to nodes -------------------------------------------------------------------------------------- */

static void come_back(struct sim_world *world, void *data)
{
    struct fleet_node *n = data;

    n->away = n->dead;
    if (sim_node_paused(n->machine)) {
        sim_node_resume(n->machine);
    }
    fleet_node_start(n);
}

static void stay_away(struct fleet *c, struct fleet_node *n)
{
    unsigned ms = c->members.heal_ms + draw(c, 0, 3000);

    for (unsigned i = 0; i < c->n; i++) {
        if (c->nodes[i].away) {
            return;
        }
    }
    oracle_trace(c->oracle, "operator: n%u stays away", n->i + 1);
    n->away = true;
    if (draw(c, 0, 1) == 0) {
        sim_node_kill(n->machine, SIM_END_KILL);
    } else if (sim_node_running(n->machine) && !sim_node_paused(n->machine)) {
        sim_node_pause(n->machine);
        ms += CLUSTER_ALIVE_MS;
    }
    sim_world_at(c->world, sim_world_now(c->world) + ms * SIM_MS, come_back, n);
}

static void lose_disk(struct fleet *c, struct fleet_node *n)
{
    oracle_trace(c->oracle, "operator: n%u loses its disk%s", n->i + 1, n->doomed ? ", and never returns" : "");
    n->away = n->dead = n->doomed;
    n->replaced = !n->doomed;
    sim_node_kill(n->machine, SIM_END_POWER);
    sim_node_wipe_disk(n->machine);
    sim_node_make_dirs(n->machine, "/var");
    oracle_node_replaced(c->oracle, n->i);
}

static void announce_new_disk(struct env *env, void *data)
{
    struct fleet_node *at = data;
    struct fleet *c = at->cluster;

    for (struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        const struct metadata_node *known = metadata_fsm_node(metadata(at), n->i + 1);
        if (!fleet_node_is_destroyed(n) || known == NULL) {
            continue;
        }
        if (known->replacing) {
            lose_disk(c, n);
            n->refusals = 0;
        } else {
            change(at, n, METADATA_NODE_NEW_DISK);
        }
    }
}

void fleet_replace_destroyed_disks(struct fleet *c)
{
    struct fleet_node *at = NULL;
    bool is_needed = false;

    for (struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        is_needed = is_needed || fleet_node_is_destroyed(n);
        if (n->node != NULL && !n->stopping && !sim_node_paused(n->machine)) {
            at = n;
        }
    }
    if (is_needed && at != NULL) {
        (void)sim_node_call(at->machine, announce_new_disk, at);
    }
}

/* One node after the other becomes the newer program, and some go back. */
static void change_program(struct fleet *c, struct fleet_node *n)
{
    if (n->node != NULL && !n->stopping && !sim_node_paused(n->machine) &&
        (n->older || (!c->healed && draw(c, 0, 7) == 0))) {
        n->older = !n->older;
        oracle_counts(c->oracle)->program_changes++;
        fleet_node_stop(n);
    }
}

/* ---- the operator ----------------------------------------------------------------------------------------------- */

static bool has_replicas(const struct metadata_fsm *m, uint32_t node)
{
    metadata_for_each_partition (p, m) {
        if (metadata_replica_on(p, node) != NULL) {
            return true;
        }
    }
    return false;
}

static void check_node(struct fleet *c, struct fleet_node *n, const struct metadata_node *known)
{
    if (known != NULL && n->removed) {
        oracle_violation(c->oracle, "node %u was removed, and is a member again", n->i + 1);
    }
    if (known == NULL && !n->doomed) {
        oracle_violation(c->oracle, "node %u was removed, and nobody has asked for it", n->i + 1);
    }
    if (known != NULL && known->missing_ms > sim_world_now(c->world) / SIM_MS) {
        oracle_violation(c->oracle, "node %u has been missing for %" PRIu64 " ms, longer than the run", n->i + 1,
                         known->missing_ms);
    }
    oracle_counts(c->oracle)->decommissions += known == NULL && !n->removed;
    n->removed = known == NULL;
}

/* True: @n is as it should be in the end. */
static bool look_after(struct fleet_node *at, struct fleet_node *n)
{
    struct fleet *c = at->cluster;
    const struct metadata_node *known = metadata_fsm_node(metadata(at), n->i + 1);

    check_node(c, n, known);
    if (known == NULL) {
        return n->dead || n->expelled;
    }
    if (n->replaced && uuid_equal(&known->disk_id, &c->members.lost_disk)) {
        if (!known->replacing) {
            change(at, n, METADATA_NODE_NEW_DISK);
        }
        return false;
    }
    if (n->dead && !known->leaving) { /* healing alone must empty it */
        if (!has_replicas(metadata(at), known->node)) {
            oracle_counts(c->oracle)->healings++;
            change(at, n, METADATA_NODE_LEAVE);
        }
    } else if (n->doomed && (c->healed ? !known->leaving : draw(c, 0, known->leaving ? 7 : 23) == 0)) {
        change(at, n, known->leaving ? METADATA_NODE_STAY : METADATA_NODE_LEAVE);
    }
    return !n->doomed && !n->away && known->missing_ms == 0 &&
           core_config_find(group_config(cluster_metadata_group(node_cluster(at->node))), known->metadata_replica) !=
               NULL;
}

/* In a turn of the metadata group's leader. */
static void operate(struct env *env, void *data)
{
    struct fleet_node *at = data;
    struct fleet *c = at->cluster;
    struct fleet_members *f = &c->members;
    struct group *g = cluster_metadata_group(node_cluster(at->node));
    uint32_t voters = core_config_committed(group_core(g)) ? core_config_voters(group_config(g)) : 0;
    bool still;

    if (metadata_fsm_version(metadata(at)) < METADATA_COMMAND_VERSION) {
        finalize(at);
        return;
    }
    if (cluster_config_number(metadata(at), CLUSTER_CONFIG_HEAL_AFTER_MS) != f->heal_ms) {
        set_healing(at);
    }
    still = (c->healed || !c->workload.moves) && set_replicas(at, f->left);
    f->settled = still && voters == f->left && group_config(g)->n == f->left && f->loser == NULL;
    for (unsigned i = 0; i < c->n; i++) {
        f->settled = look_after(at, &c->nodes[i]) && f->settled;
    }
    f->may_lose = still && voters >= 3; /* every group survives the loss of one disk */
    if (f->loser != NULL && !f->loser->removed) {
        f->lost_disk = metadata_fsm_node(metadata(at), f->loser->i + 1)->disk_id;
    }
}

/* Whether all nodes have joined, and run the newer program. */
static bool prepare(struct fleet *c)
{
    bool ready = true;

    for (struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        n->joined |= n->node != NULL && !n->stopping && cluster_is_current(node_cluster(n->node));
        ready = ready && n->joined;
    }
    if (ready && c->workload.upgrades) {
        change_program(c, &c->nodes[draw(c, 0, NODES - 1)]);
    }
    for (struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        ready = ready && !n->older && !n->stopping;
    }
    return ready;
}

static void tick(struct sim_world *world, void *data)
{
    struct fleet *c = data;
    struct fleet_members *f = &c->members;
    struct fleet_node *at;

    f->prepared = f->prepared || prepare(c);
    f->may_lose = false;
    at = f->prepared ? leader(c) : NULL;
    if (at != NULL) {
        (void)sim_node_call(at->machine, operate, at);
    }
    if (f->may_lose && f->loser != NULL && draw(c, 0, 7) == 0) {
        lose_disk(c, f->loser);
        f->loser = NULL;
    } else if (f->prepared && !c->healed && draw(c, 0, 11) == 0) {
        stay_away(c, &c->nodes[draw(c, 0, NODES - 1)]);
    }
    f->settled = f->settled && c->healed;
    if (!f->settled) {
        sim_world_at(world, sim_world_now(world) + TICK_NS, tick, c);
    }
}

void fleet_members_start(struct fleet *c)
{
    struct fleet_members *f = &c->members;
    unsigned first = draw(c, c->workload.moves ? 1 : 0, NODES - 2); /* the mover needs the first node */

    c->nodes[first].doomed = true;
    c->nodes[draw(c, first + 1, NODES - 1)].doomed = true;
    c->config.seeds = draw(c, 0, 1) == 0 ? 1 : c->config.seeds;
    f->left = 3;
    f->heal_ms = draw(c, 1000, 2500);
    c->workload.upgrades = draw(c, 0, 3) == 0;
    f->loser = c->workload.moves ? NULL : &c->nodes[draw(c, 0, NODES - 1)]; /* the mover leaves single replicas */
    for (unsigned i = 0; i < c->n; i++) {
        c->nodes[i].older = c->workload.upgrades;
    }
    oracle_older_programs(c->oracle, c->workload.upgrades ? METADATA_OLDEST_VERSION : 0);
    sim_world_at(c->world, TICK_NS, tick, c);
}

void fleet_members_settle(struct fleet *c)
{
    uint64_t end = sim_world_now(c->world) + SETTLE_LIMIT_NS;

    while (!c->members.settled) {
        if (sim_world_now(c->world) > end) {
            oracle_violation(c->oracle,
                             "no progress: the cluster has not come to %u nodes that vote and have everything, or a "
                             "removed node still runs",
                             c->members.left);
        }
        sim_world_run_for(c->world, TICK_NS);
    }
}

void fleet_members_shrink(struct fleet *c)
{
    unsigned last = draw(c, 0, NODES - 1);

    while (c->nodes[last].removed) {
        last = (last + 1) % NODES;
    }
    for (unsigned i = 0; i < c->n; i++) {
        c->nodes[i].doomed = i != last;
    }
    c->members.left = 1;
    c->workload.moves = true;
    c->members.settled = false;
    tick(c->world, c);
    fleet_members_settle(c);
}
