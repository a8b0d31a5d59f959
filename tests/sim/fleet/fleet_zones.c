/* A large cluster in three racks, while clients write and read. It grows by a tenth and rebalances itself, loses a
 * whole rack, and is restarted node by node. Beside the usual oracles, each step has a time limit. */
#include "tests/sim/fleet/fleet_zones.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/cluster/cluster_internal.h"
#include "node/control/control_internal.h"
#include "node/fsm/cluster_features.h"
#include "node/service/balance/service_balance.h"
#include "node/service/consumer/service_group.h"
#include "node/service/service_thread.h"
#include "node/shard/shard_internal.h"

#define RACKS 3
#define WIDE_TOPIC "wide" /* has no records, but puts replicas and leaders on every node */
#define WIDE_PARTITIONS_PER_NODE 2
/* These have one partition and no records. Without them, a node with a hot partition could get its share of the
 * replicas only at the cost of its load or of a topic's spread, which both have a higher priority. One node of three
 * may get nearly all of the clients' partitions, so there are about two of these for each. */
#define SMALL_TOPICS 24
#define LOOK_EVERY_NS (50 * SIM_MS)
#define STEP_LIMIT_NS (60 * SIM_S)
#define REBALANCE_LIMIT_NS (120 * SIM_S)
#define FAILOVER_LIMIT_NS (2 * SIM_S) /* I5 */
#define OUTAGE_NS (4 * SIM_S)         /* after the failover: long enough that the nodes count as missing */

/* A condition. If it does not hold, @why (ERRMSG_SIZE) says what is missing. */
typedef bool (*condition)(struct fleet *c, char *why);

const char *fleet_zones_rack(const struct fleet *c, unsigned i)
{
    return c->workload.racks[i] != NULL ? c->workload.racks[i] : "";
}

/* The others join later: the same number for each rack. */
static unsigned first_nodes(const struct fleet *c)
{
    return c->n - RACKS * (c->n >= 10 * RACKS ? c->n / (10 * RACKS) : 1);
}

void fleet_zones_configure(struct fleet *c, struct sim_params *sim)
{
    struct fleet_settings *f = &c->config;

    fleet_set_racks(c, RACKS);
    sim->net.latency_max_ns = 2 * SIM_MS;
    f->seeds = fleet_choice(c, "founders", 2) == 0 ? RACKS : first_nodes(c);
    f->election_timeout_ms = f->heartbeat_ms = 0;
    f->disk_errors = f->read_errors = f->wipe = f->lies = f->copy = f->quiet_day = false;
}

/* ---- conditions ---- */

static bool is_up(const struct fleet_node *n)
{
    return n->node != NULL && !n->stopping;
}

static const struct metadata_fsm *metadata(const struct fleet_node *n)
{
    return cluster_metadata(node_cluster(n->node));
}

/* NULL: the metadata group has no leader. */
static struct fleet_node *leader(struct fleet *c)
{
    for (unsigned i = 0; i < c->n; i++) {
        if (is_up(&c->nodes[i]) && cluster_leads_metadata(node_cluster(c->nodes[i].node))) {
            return &c->nodes[i];
        }
    }
    return NULL;
}

/* All nodes that were started run, know the metadata, and are members of its group. */
static bool has_all_members(struct fleet *c, char *why)
{
    const struct fleet_node *at = leader(c);
    unsigned started = 0;

    for (unsigned i = 0; i < c->n; i++) {
        const struct fleet_node *n = &c->nodes[i];
        if (!n->away && (!is_up(n) || !cluster_is_current(node_cluster(n->node)))) {
            (void)snprintf(why, ERRMSG_SIZE, "node %u is not ready", i + 1);
            return false;
        }
        started += !n->away;
    }
    (void)snprintf(why, ERRMSG_SIZE, "the metadata group lacks a leader, a member or the newest version");
    return at != NULL && metadata_fsm_version(metadata(at)) == METADATA_COMMAND_VERSION &&
           group_config(cluster_metadata_group(node_cluster(at->node)))->n == started;
}

static bool serves(const struct fleet_node *n, uint64_t group)
{
    struct shard *shard = shards_of_group(cluster_shards(node_cluster(n->node)), group);
    const struct group *g = group_host_find(shard_host(shard), group);
    struct group_info info = {0};

    if (g != NULL) {
        group_info(g, &info);
    }
    return info.ready;
}

/* Every partition has a leader that serves, and every running node can name it to clients. */
static bool is_led(struct fleet *c, char *why)
{
    const struct fleet_node *at = leader(c);

    (void)snprintf(why, ERRMSG_SIZE, "the metadata group has no leader");
    if (at == NULL) {
        return false;
    }
    metadata_for_each_partition (p, metadata(at)) {
        for (unsigned i = 0; i < c->n && oracle_committed(c->oracle, p->group) > 0; i++) {
            uint32_t named;
            if (!is_up(&c->nodes[i])) {
                continue;
            }
            named = cluster_leader_of(node_cluster(c->nodes[i].node), p->group, NULL);
            if (named == 0 || !is_up(&c->nodes[named - 1]) || !serves(&c->nodes[named - 1], p->group)) {
                (void)snprintf(why, ERRMSG_SIZE, "node %u names %u as the leader of %.100s/%u", i + 1, named,
                               p->topic->name, p->partition);
                return false;
            }
        }
    }
    return true;
}

static bool is_whole(struct fleet *c, char *why)
{
    return has_all_members(c, why) && is_led(c, why);
}

static bool has_coordinators(struct fleet *c, char *why)
{
    const struct fleet_node *at = leader(c);

    (void)snprintf(why, ERRMSG_SIZE, "there are no coordinators");
    return at != NULL && metadata_fsm_coordinators(metadata(at)) != NULL && is_led(c, why);
}

/* Nothing moves, each partition has a replica in each rack, and the nodes of a rack differ by at most two replicas. */
static bool is_balanced(struct fleet *c, char *why)
{
    const struct fleet_node *at = leader(c);
    unsigned replicas[ORACLE_NODES_MAX] = {0};

    if (at == NULL || !is_whole(c, why)) {
        return false;
    }
    metadata_for_each_partition (p, metadata(at)) {
        unsigned racks = 0;
        for (uint32_t i = 0; i < p->n_replicas; i++) {
            racks |= 1U << (p->replicas[i].node - 1) % RACKS;
            replicas[p->replicas[i].node - 1] += !metadata_is_coordinator(p->group);
        }
        if (p->moves || racks != (1U << RACKS) - 1) {
            (void)snprintf(why, ERRMSG_SIZE, "%.100s/%u moves, or is not in all racks", p->topic->name, p->partition);
            return false;
        }
    }
    for (unsigned i = 0; i < c->n; i++) {
        for (unsigned k = i % RACKS; k < c->n; k += RACKS) {
            if (replicas[i] > replicas[k] + 2) {
                const struct balance_status *status = service_balance_status(node_service(at->node));
                (void)snprintf(why, ERRMSG_SIZE, "node %u has %u replicas and node %u has %u; %s: %.100s", i + 1,
                               replicas[i], k + 1, replicas[k], status->state, status->why);
                return false;
            }
        }
    }
    return true;
}

static void await(struct fleet *c, const char *step, condition holds, uint64_t limit_ns)
{
    uint64_t begin = sim_world_now(c->world);
    char why[ERRMSG_SIZE] = "";

    while (!holds(c, why)) {
        if (sim_world_now(c->world) - begin >= limit_ns) {
            oracle_violation(c->oracle, "no progress: %s has taken %" PRIu64 " ms: %s", step,
                             (uint64_t)(limit_ns / SIM_MS), why);
        }
        sim_world_run_for(c->world, LOOK_EVERY_NS);
    }
    oracle_trace(c->oracle, "zones: %s took %" PRIu64 " ms", step,
                 (uint64_t)((sim_world_now(c->world) - begin) / SIM_MS));
}

/* ---- the operator's commands, each in a turn of the metadata group's leader ---- */

static void proposed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    free(proposal); /* what has not happened shows at the step's time limit */
}

static void propose(const struct fleet_node *at, Cairn__Command__MetadataCommand *command)
{
    struct cluster_proposal *proposal = malloc(sizeof *proposal);

    assert(proposal != NULL);
    *proposal = (struct cluster_proposal){.done = proposed, .everywhere = true};
    cluster_propose(node_cluster(at->node), command, proposal);
}

static void create_topic(const struct fleet_node *at, const char *name, uint32_t partitions)
{
    Cairn__Command__MetadataCommand *command;
    char text[ERRMSG_SIZE];

    if (control_place_topic(node_cluster(at->node)->data, name, partitions, RACKS, &command, text) != 0) {
        oracle_violation(at->cluster->oracle, "the topic %s cannot be placed: %s", name, text);
    }
    propose(at, command);
    cairn__command__metadata_command__free_unpacked(command, NULL);
}

static void create_topics(struct env *env, void *data)
{
    const struct fleet_node *at = data;
    char name[32];

    create_topic(at, WIDE_TOPIC, at->cluster->n * WIDE_PARTITIONS_PER_NODE);
    for (unsigned i = 0; i < SMALL_TOPICS; i++) {
        (void)snprintf(name, sizeof name, "small-%u", i);
        create_topic(at, name, 1);
    }
    service_create_offsets_topic(node_service(at->node));
}

static void set_rebalancing(const struct fleet_node *at, bool on)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs body = CAIRN__COMMAND__SET_CONFIGS__INIT;
    Cairn__Command__Setting enable = CAIRN__COMMAND__SETTING__INIT;
    Cairn__Command__Setting cooldown = CAIRN__COMMAND__SETTING__INIT;
    Cairn__Command__Setting *settings[] = {&enable, &cooldown};
    char keys[][32] = {"rebalance.auto.enable", "rebalance.auto.cooldown.ms"};
    char values[][8] = {"false", "true", "1000"};

    enable.key = keys[0];
    enable.value = values[on];
    cooldown.key = keys[1];
    cooldown.value = values[2];
    body.set = settings;
    body.n_set = 2;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &body;
    propose(at, &command);
}

static void start_rebalancing(struct env *env, void *data)
{
    set_rebalancing(data, true);
}

static void stop_rebalancing(struct env *env, void *data)
{
    set_rebalancing(data, false);
}

/* The last condition must have included a leader. */
static void operate(struct fleet *c, void (*command)(struct env *env, void *data))
{
    struct fleet_node *at = leader(c);

    (void)sim_node_call(at->machine, command, at);
}

/* ---- the steps ---- */

static void start_nodes(struct fleet *c, unsigned count)
{
    for (unsigned i = 0; i < c->n; i++) {
        c->nodes[i].away = i >= count;
        fleet_node_start(&c->nodes[i]);
    }
}

static void form(struct fleet *c)
{
    start_nodes(c, first_nodes(c));
    await(c, "forming the cluster", has_all_members, STEP_LIMIT_NS);
    operate(c, create_topics);
    await(c, "creating the topics", has_coordinators, STEP_LIMIT_NS);
    for (unsigned i = 0; i < c->n_machines; i++) {
        fleet_machine_start(&c->machines[i]);
    }
    sim_world_run_for(c->world, 2 * SIM_S);
}

static void grow(struct fleet *c)
{
    start_nodes(c, c->n);
    await(c, "joining", has_all_members, STEP_LIMIT_NS);
    operate(c, start_rebalancing);
    await(c, "rebalancing", is_balanced, REBALANCE_LIMIT_NS);
    operate(c, stop_rebalancing);
    sim_world_run_for(c->world, SIM_S);
    await(c, "the last moves", is_balanced, REBALANCE_LIMIT_NS);
}

/* It is the rack of the metadata group's leader. Without power, its connections just fall silent. */
static void lose_rack(struct fleet *c)
{
    uint64_t acks;

    c->spares_hubs = true; /* the metadata group may need every remaining voter */
    sim_world_run_for(c->world, 2 * SIM_MS * SERVICE_HUB_SILENT_MS);
    await(c, "the end of the stalls", is_led, STEP_LIMIT_NS);
    for (unsigned i = leader(c)->i % RACKS; i < c->n; i += RACKS) {
        sim_node_kill(c->nodes[i].machine, SIM_END_POWER);
    }
    await(c, "the failover of a rack", is_led, FAILOVER_LIMIT_NS);
    c->spares_hubs = false;
    acks = oracle_counts(c->oracle)->acks;
    sim_world_run_for(c->world, OUTAGE_NS);
    /* A client may wait for its request timeout at one silent node after the other. */
    for (uint64_t waited = 0; oracle_counts(c->oracle)->acks == acks; waited += LOOK_EVERY_NS) {
        if (waited >= STEP_LIMIT_NS) {
            oracle_violation(c->oracle, "no progress: nothing was acknowledged while a rack was down");
        }
        sim_world_run_for(c->world, LOOK_EVERY_NS);
    }
    start_nodes(c, c->n);
    await(c, "the return of the rack", is_whole, STEP_LIMIT_NS);
}

static bool none_stops(struct fleet *c, char *why)
{
    for (unsigned i = 0; i < c->n; i++) {
        if (c->nodes[i].stopping) {
            (void)snprintf(why, ERRMSG_SIZE, "node %u still runs", i + 1);
            return false;
        }
    }
    return true;
}

/* Node by node; with --light, rack by rack. */
static void restart_all(struct fleet *c)
{
    unsigned steps = c->params->light ? RACKS : c->n;

    for (unsigned step = 0; step < steps; step++) {
        for (unsigned i = step; i < c->n; i += steps) {
            fleet_node_stop(&c->nodes[i]);
        }
        await(c, "a stop", none_stops, STEP_LIMIT_NS);
        await(c, "the hand-over", is_led, FAILOVER_LIMIT_NS);
        start_nodes(c, c->n);
        await(c, "a restart", is_whole, STEP_LIMIT_NS);
    }
}

static void never_called(struct sim_node *machine, void *data)
{
    abort();
}

void fleet_zones_run(struct fleet *c)
{
    const struct sim_swarm_knobs no_faults = {0};

    c->swarm = sim_swarm_new(c->world, &no_faults, c->params->seed, never_called, c);
    form(c);
    grow(c);
    lose_rack(c);
    restart_all(c);
    c->healed = true;
    c->workload.healed_ns = sim_world_now(c->world);
}
