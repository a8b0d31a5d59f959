/* cairn-sim --bank: a short run with three nodes and the teller alone. Faults do not come by the clock here. They
 * strike the leaders that the teller's next step needs, and end some steps later. --queues is the same with the clerk.
 */
#include <string.h>
#include <sys/param.h>

#include "tests/sim/fleet/fleet_bank.h"
#include "node/service/consumer/service_group.h"
#include "node/service/service_internal.h"
#include "node/service/txn/service_txn.h"
#include "tests/sim/workload/teller.h"

#define NODES 3
#define COORDINATORS 2 /* internal groups; each one more costs elections */
#define TRANSACTIONS 12 /* until healing */
#define STEP_NS (2 * SIM_MS) /* about as long as a step takes */
#define OVERTAKE_EVERY 4     /* seeds */
#define CUT_STEPS_MAX 8
#define CUT_MAX_NS (2500 * SIM_MS)
#define HOLD_NS (100 * SIM_MS)
#define DOWN_MAX_NS (200 * SIM_MS)
#define LIMIT_NS (30 * SIM_S) /* for each phase */

static void within(struct fleet *c, uint64_t ns, void (*fn)(struct sim_world *world, void *data), void *data)
{
    sim_world_at(c->world, sim_world_now(c->world) + fleet_draw(c, 0, ns), fn, data);
}

static unsigned third_node(unsigned a, unsigned b)
{
    return a != 1 && b != 1 ? 1 : a != 2 && b != 2 ? 2 : 3;
}

/* ---- faults ------------------------------------------------------------------------------------------------------ */

static void hand_over(struct sim_world *world, void *data)
{
    struct fleet *c = data;
    struct bank *b = &c->bank;
    struct fleet_node *n = &c->nodes[b->from - 1];

    if (n->node != NULL && !n->stopping && !sim_node_paused(n->machine)) {
        struct shards *shards = cluster_shards(node_cluster(n->node));
        struct group *g = group_host_find(shard_host(shards_of_group(shards, b->group)), b->group);

        oracle_counts(c->oracle)->transfers += g != NULL && group_transfer(g, b->to) == 0;
    }
}

static void hand_back(struct sim_world *world, void *data)
{
    struct fleet *c = data;
    struct bank *b = &c->bank;
    unsigned from = b->from;

    b->from = b->to;
    b->to = from;
    hand_over(world, c);
}

static void start_node(struct sim_world *world, void *data)
{
    fleet_node_start(data);
}

static void kill_node(struct sim_world *world, void *data)
{
    struct fleet *c = data;
    struct bank *b = &c->bank;
    struct fleet_node *n = &c->nodes[b->from - 1];

    sim_node_kill(n->machine, fleet_draw(c, 0, 3) == 0 ? SIM_END_POWER : SIM_END_KILL);
    within(c, DOWN_MAX_NS, start_node, n);
}

static void mend(struct sim_world *world, void *data)
{
    struct fleet *c = data;
    struct bank *b = &c->bank;

    if (b->cut_steps == 0 || sim_world_now(world) >= b->cut_until_ns) {
        b->cut_steps = 0;
        sim_net_heal(world);
    }
}

static void cut(struct fleet *c, unsigned from, unsigned to, uint64_t ns)
{
    struct bank *b = &c->bank;

    sim_net_block(c->world, c->nodes[from - 1].machine, c->nodes[to - 1].machine, true);
    b->cut_steps = (unsigned)fleet_draw(c, 1, CUT_STEPS_MAX);
    b->cut_until_ns = sim_world_now(c->world) + ns;
    sim_world_at(c->world, b->cut_until_ns, mend, c);
}

void bank_strike(struct fleet *c, enum strike kind)
{
    struct bank *b = &c->bank;
    unsigned third = third_node(b->from, b->to);

    oracle_trace(c->oracle, "bank: strike %d at group %u, from n%u to n%u", kind, (unsigned)b->group, b->from, b->to);
    oracle_counts(c->oracle)->txn_strikes++;
    if (kind == STRIKE_ISOLATE) {
        cut(c, b->from, b->to, CUT_MAX_NS);
        cut(c, b->from, third, CUT_MAX_NS);
        cut(c, b->to, b->from, CUT_MAX_NS);
        cut(c, third, b->from, CUT_MAX_NS);
        return;
    }
    /* What the old leader still says to the third node, the new leader overtakes. */
    if (kind == STRIKE_LINK || (kind == STRIKE_KILL && fleet_draw(c, 0, 1) == 0)) {
        cut(c, b->from, third, CUT_MAX_NS / 4);
    }
    within(c, STEP_NS, kind == STRIKE_KILL ? kill_node : hand_over, c);
    if (kind == STRIKE_THERE_AND_BACK) {
        sim_world_at(c->world, sim_world_now(c->world) + 4 * STEP_NS, hand_back, c);
    }
}

void bank_fault(struct fleet *c, fleet_phase special)
{
    struct bank *b = &c->bank;
    uint64_t dice = fleet_draw(c, 0, STRIKES + 4);

    b->from = fleet_leader_of(c, b->group);
    b->to = (b->from + (unsigned)fleet_draw(c, 0, 1)) % c->n + 1;
    if (dice < STRIKES && b->from != 0) {
        bank_strike(c, (enum strike)dice);
    } else if (dice == STRIKES && special != NULL) {
        special(c);
    } else if (dice == STRIKES + 1) {
        for (unsigned i = 0; i < c->n; i++) {
            sim_node_kill(c->nodes[i].machine, SIM_END_POWER);
        }
    } else if (dice == STRIKES + 2 && b->from != 0) {
        fleet_node_stop(&c->nodes[b->from - 1]);
    } else {
        sim_node_kill(c->nodes[b->to - 1].machine, SIM_END_POWER);
        sim_world_run_for(c->world, fleet_draw(c, 500, 1500) * SIM_MS);
    }
    fleet_start_nodes(c);
    sim_world_run_for(c->world, fleet_draw(c, 20 * SIM_MS, 700 * SIM_MS));
}

/* Mostly the transaction's coordinator; else the consumer group's, or a partition. 0: this node does not know it. */
static uint64_t draw_group(struct fleet *c, const struct service *s, const struct teller *t)
{
    const struct metadata_topic *topic = metadata_fsm_topic_named(service_metadata(s), TRANSFERS_TOPIC);
    uint64_t dice = fleet_draw(c, 0, 5);

    if (dice == 0 && topic != NULL) {
        return topic->partitions[fleet_draw(c, 0, TRANSFERS_ACCOUNTS - 1)].group;
    }
    return service_internal_group(s, dice == 1 ? t->group : TELLER_ID);
}

/* The coordinator's "yes, it is open" for these offsets is held up, and the marker of its successor overtakes it. They
 * are the last offsets of the run: later ones would clear away what this leaves behind. */
static bool overtake_offsets(struct fleet *c, struct node *node, const struct teller *t)
{
    struct bank *b = &c->bank;
    uint64_t group = service_internal_group(node_service(node), TELLER_ID);
    unsigned leader = group == 0 ? 0 : cluster_leader_of(node_cluster(node), group, NULL);

    if (t->step != STEP_OFFSETS || t->commit || leader == 0 || t->group_node == 0 || leader == t->group_node) {
        return false;
    }
    b->group = group;
    b->from = leader;
    b->to = third_node(leader, t->group_node);
    bank_strike(c, STRIKE_LINK);
    c->workload.no_offsets = true;
    return true;
}

/* Markers are faster than the rounds of a restore point. So those to one node are held up, while the metadata leader still
 * reaches everyone, and points have decided transactions that are open in some groups. */
static bool hold_markers(struct fleet *c, struct node *node, const struct teller *t)
{
    struct bank *b = &c->bank;
    uint64_t group = service_internal_group(node_service(node), TELLER_ID);
    unsigned from = group == 0 ? 0 : cluster_leader_of(node_cluster(node), group, NULL);
    unsigned asker = cluster_leader_of(node_cluster(node), METADATA_GROUP, NULL);

    if (t->step != STEP_END || !t->commit || from == 0 || asker == 0 || fleet_draw(c, 0, 2) != 0) {
        return false;
    }
    if (from == asker) {
        b->group = group;
        b->from = from;
        b->to = from % NODES + 1;
        bank_strike(c, STRIKE_HAND_OVER); /* for the next time */
        return true;
    }
    cut(c, from, third_node(from, asker), HOLD_NS);
    b->cut_steps = CUT_STEPS_MAX;
    return true;
}

static bool on_step(struct workload *w, const struct teller *t)
{
    struct fleet *c = fleet_of(w);
    struct bank *b = &c->bank;
    struct node *node = c->nodes[fleet_draw(c, 0, NODES - 1)].node;
    unsigned leader;

    w->stop = t->fresh;
    if (b->cut_steps > 0) {
        b->cut_steps--;
        within(c, 0, mend, c);
        return false;
    }
    if (t->transfers.n >= TRANSACTIONS && w->healed_ns == 0) {
        w->healed_ns = sim_world_now(c->world);
    }
    if (w->healed_ns == 0 && node != NULL && fleet_choice(c, "overtaken offsets", OVERTAKE_EVERY) == 0 &&
        overtake_offsets(c, node, t)) {
        return false; /* the teller must not rest now */
    }
    if (w->healed_ns == 0 && node != NULL && c->backup != NULL && hold_markers(c, node, t)) {
        return false;
    }
    if (w->healed_ns != 0 || node == NULL || fleet_draw(c, 0, 99) >= b->percent) {
        return false;
    }
    b->group = draw_group(c, node_service(node), t);
    leader = b->group == 0 ? 0 : cluster_leader_of(node_cluster(node), b->group, NULL);
    if (leader == 0) {
        return false;
    }
    b->from = leader;
    b->to = (leader + (unsigned)fleet_draw(c, 0, 1)) % NODES + 1;
    if (t->step == STEP_OFFSETS && b->to == t->group_node) {
        b->to = third_node(b->from, b->to); /* so that a cut link delays the verification of these offsets */
    }
    bank_strike(c, b->kinds[fleet_draw(c, 0, 1)]);
    return true;
}

static void on_change(struct workload *w, uint64_t group)
{
    struct fleet *c = fleet_of(w);
    struct bank *b = &c->bank;
    struct cluster *cluster = fleet_node_cluster(&c->nodes[fleet_draw(c, 0, NODES - 1)]);
    unsigned leader = cluster == NULL ? 0 : cluster_leader_of(cluster, group, NULL);

    if (w->healed_ns != 0 || leader == 0 || b->cut_steps > 0 || sim_world_now(c->world) < b->calm_until_ns ||
        fleet_draw(c, 0, 99) >= b->percent) {
        return;
    }
    b->calm_until_ns = sim_world_now(c->world) + 5 * STEP_NS;
    b->group = group;
    b->from = leader;
    b->to = (leader + (unsigned)fleet_draw(c, 0, 1)) % NODES + 1;
    bank_strike(c, b->kinds[fleet_draw(c, 0, 1)]);
}

/* ---- the cluster ------------------------------------------------------------------------------------------------- */

static bool is_formed(void *data)
{
    struct fleet *c = data;

    for (unsigned i = 0; i < c->n; i++) {
        if (c->nodes[i].node == NULL || !cluster_is_current(node_cluster(c->nodes[i].node))) {
            return false;
        }
    }
    return metadata_fsm_nodes(cluster_metadata(node_cluster(c->nodes[0].node))) == c->n;
}

/* If this has failed, the teller's first request creates the usual number. */
static void coordinators_created(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
}

static void create_coordinators(struct env *env, void *data)
{
    struct fleet *c = data;
    struct bank *b = &c->bank;
    struct service *s = node_service(c->nodes[0].node);
    Cairn__Command__MetadataCommand *command;

    if (control_place_coordinators(service_control(s), COORDINATORS, &command) == 0) {
        b->coordinators.done = coordinators_created;
        b->coordinators.timeout_ms = LIMIT_NS / SIM_MS;
        cluster_propose(service_cluster(s), command, &b->coordinators);
        cairn__command__metadata_command__free_unpacked(command, NULL);
    }
}

void bank_create_coordinators(struct fleet *c)
{
    (void)sim_node_call(c->nodes[0].machine, create_coordinators, c);
}

static void form(struct fleet *c)
{
    fleet_start_nodes(c);
    if (!sim_world_run_until_true(c->world, is_formed, c, LIMIT_NS)) {
        oracle_violation(c->oracle, "bank: the cluster does not form");
    }
    bank_create_coordinators(c);
}

static void draw(struct fleet *c, struct sim_params *sim)
{
    struct bank *b = &c->bank;

    c->n = MAX(NODES, fleet_background_nodes(c));
    sim_rng_init(&c->rng, c->params->seed ^ 0xba4c);
    b->kinds[0] = (enum strike)fleet_draw(c, 0, STRIKES - 1);
    b->kinds[1] = (enum strike)fleet_draw(c, 0, STRIKE_LINK);
    b->percent = c->params->mixed ? 0 : (unsigned)fleet_draw(c, 2, 20);
    c->config = (struct fleet_settings){.seeds = c->n, .log_file_bytes = 256u << 10, .cache_bytes = 1u << 20};
    c->config.is_short = !c->params->mixed && !c->params->outage;
    fleet_set_shards(c, fleet_choice(c, "shards", 8) == 7 ? 2 : 1);
    c->config.snapshots = (struct group_snapshot_limits){.min_bytes = 2048, .state_percent = 50};
    c->config.snapshots.segment_bytes = 256U << fleet_choice(c, "segment bytes", 5);
    c->config.snapshots.always_merges = fleet_choice(c, "merges", 7) < 4;
    coordinator_config_default(&c->config.groups);
    c->workload = (struct workload){.n_nodes = c->n, .replication = NODES};
    fleet_draw_racks(c);
}

/* Of the presets, these two delete records by themselves. A mix has its own check. */
static void check_deletions(struct fleet *c)
{
    if (!c->params->mixed && (c->params->erase || c->params->once)) {
        fleet_check_final(c);
    }
}

const struct fleet_cluster cluster_short = {draw, {.start = form, .verify = check_deletions}};

/* ---- the workloads ----------------------------------------------------------------------------------------------- */

static bool is_healed(void *data)
{
    return ((struct fleet *)data)->workload.healed_ns != 0;
}

static bool is_idle(void *data)
{
    const struct fleet_machine *m = data;

    return m->clients[0] != NULL && m->kinds[0]->idle(m->clients[0]);
}

/* Alone in a run, the client's steps cause the faults, and end them. */
static void await_work(struct fleet *c)
{
    struct fleet_machine *m = &c->machines[0];
    char text[300];

    if (c->params->mixed) {
        return;
    }
    if (!sim_world_run_until_true(c->world, is_healed, c, LIMIT_NS)) {
        c->workload.healed_ns = sim_world_now(c->world);
    }
    if (!sim_world_run_until_true(c->world, is_idle, m, LIMIT_NS + 2 * c->workload.outage_ns)) {
        m->kinds[0]->describe(m->clients[0], text, sizeof text);
        oracle_violation(c->oracle, "bank: the work of the %s hangs or is torn: %s", m->kinds[0]->name, text);
    }
}

static void start_teller(struct fleet *c)
{
    const struct fleet_params *params = c->params;
    bool old = params->clients != NULL ? strcmp(params->clients, "old") == 0 : fleet_choice(c, "old clients", 2) == 0;

    c->workload.on_step = params->mixed ? NULL : on_step;
    c->workload.habit = !old ? HABIT_VERSION_2 : fleet_choice(c, "habit", 3) == 0 ? HABIT_JAVA_3 : HABIT_LIBRDKAFKA;
    (void)fleet_clients_start(c, "teller", &client_teller, 1);
}

const struct fleet_feature feature_bank = {
    .start = start_teller, .strike = await_work, .readable = TRANSFERS_TOPIC, .topics = TRANSFERS_TOPIC};

static void configure_queues(struct fleet *c)
{
    struct fleet_params *params = c->params;

    params->libcairn = params->libcairn || (params->mixed && fleet_choice(c, "libcairn queues", 4) == 0);
    fleet_set_shards(c, fleet_choice(c, "shards", 3) == 0 ? 2 : 1);
    c->config.cache_bytes =
        fleet_choice(c, "small cache", 5) == 0 ? 4096 : c->config.cache_bytes; /* so records come from the disk */
    c->workload.on_change = on_change;
    c->workload.request_timeout_ms = params->mixed ? c->workload.request_timeout_ms : 1000;
    c->workload.outage_ns = params->outage ? sim_world_now(c->world) + 3660 * SIM_S : 0;
    c->workload.healed_ns = params->outage;
}

static void start_clerk(struct fleet *c)
{
    (void)fleet_clients_start(c, "clerk", &client_clerk, 1);
}

const struct fleet_feature feature_queues = {.configure = configure_queues,
                                             .start = start_clerk,
                                             .strike = await_work,
                                             .readable = "jobs",
                                             .topics = "jobs,dlq.s,s.retry,o.failed,o.retry,dlq.o"};
