/* The random run: the seed draws the cluster, its clients and its faults. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/queue_rules.h"
#include "node/cluster/cluster_internal.h"
#include "node/control/control_internal.h"
#include "node/shard/shard_internal.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/fleet/fleet_age.h"
#include "tests/sim/fleet/fleet_backup.h"
#include "tests/sim/fleet/fleet_features.h"
#include "tests/sim/fleet/fleet_renewals.h"
#include "tests/sim/fleet/fleet_zones.h"
#include "tests/sim/oracle/oracle_tier.h"

#define TIER_SEEDS 8 /* one in so many ordinary seeds is tiered without --tier */
#define CUT_NS (10 * SIM_MS) /* how long a power cut may take, so that it hits each node in the middle of a write */
#define START_NS SIM_S       /* a node that has run for this long has started */
#define READ_ERRORS_MAX_PPM 1000
#define READ_ERRORS_NAMED_PPM 20000 /* there are few reads if no node dies */
#define LIGHT_BATCH_GAP_MS 150
#define ACKS_LEAST 500
#define ACKS_LIMIT_NS (120 * SIM_S)    /* from healing and the run's end until so many batches are acknowledged */
#define FRESH_LIMIT_NS (30 * SIM_S)    /* from healing until every partition has acknowledged something new */
#define IDLE_LIMIT_NS (15 * SIM_S)     /* from the workload's end until nothing is outstanding */
#define CONVERGE_LIMIT_NS (15 * SIM_S) /* until all replicas are equal */
#define GIVE_BACK_NS (20 * SIM_S)      /* after a rolling restart, leaderships return to their nodes for this long */
#define CONVERGE_WAITS_MAX 4           /* of that length, while restore points are still being taken */
#define LULL_NS (5 * SIM_S)            /* after an election, followers on a crowded host learn of its commit so late */
#define REPLACE_LIMIT_NS (60 * SIM_S)  /* until corrupt replicas have successors that know everything */
#define RETRIES_CHECKED_NS (6 * SIM_S) /* by then their partitions have heard their groups' offsets */
#define CHECKED_NS (2 * SIM_S)         /* by then each partition was checked for old records */
#define VERIFY_LIMIT_NS (20 * SIM_S)   /* until everything was read once more */
#define SEGMENT_READ_NS (20 * SIM_MS)  /* ... and for each tiered segment, which takes a request of its own */
#define VERIFY_BUFFER_BYTES (512u << 10) /* ... over ways that can carry it in that time */

/* ---- faults beside the swarm's --------------------------------------------------------------------------------------- */

static void restart(struct sim_node *machine, void *data)
{
    struct fleet *c = data;
    size_t id = sim_node_id(machine);
    if (id < c->n) {
        fleet_node_start(&c->nodes[id]);
    } else {
        fleet_machine_start(&c->machines[id - c->n]);
    }
}

static void cut_all(struct sim_world *world, void *data)
{
    struct fleet *c = data;

    oracle_trace(c->oracle, "cluster: all power is cut");
    oracle_counts(c->oracle)->power_all++;
    sim_world_power_fails(world, (1ull << c->n) - 1, fleet_draw(c, 0, 1) * CUT_NS);
}

static void stop_some(struct sim_world *world, void *data)
{
    struct fleet *c = data;

    if (c->healed) {
        return;
    }
    fleet_node_stop(&c->nodes[fleet_draw(c, 0, c->n - 1)]);
    sim_world_at(world, sim_world_now(world) + fleet_draw(c, 1, 2 * c->config.stop_mean_ns), stop_some, c);
}

static void join_again(struct sim_world *world, void *data)
{
    struct fleet_node *n = data;
    for (unsigned i = 0; i < n->cluster->n; i++) {
        sim_net_block(world, n->machine, n->cluster->nodes[i].machine, false);
        sim_net_block(world, n->cluster->nodes[i].machine, n->machine, false);
    }
    fleet_disk_stalls(n, false);
}

/* Mostly a node that leads a partition: the loss of others has little effect. */
static struct fleet_node *draw_leader(struct fleet *c)
{
    unsigned first = (unsigned)fleet_draw(c, 0, c->n - 1);
    bool any = fleet_draw(c, 0, 3) == 0;

    for (unsigned i = 0; i < c->n && !any; i++) {
        if (oracle_leads(c->oracle, (first + i) % c->n)) {
            return &c->nodes[(first + i) % c->n];
        }
    }
    return &c->nodes[first];
}

static bool has_started(const struct fleet_node *n)
{
    return n->node != NULL && sim_world_now(n->cluster->world) >= n->begun_ns + START_NS;
}

/* Asks a leader that does not know yet that it was deposed, while clients can reach both. */
static void isolate_some(struct sim_world *world, void *data)
{
    struct fleet *c = data;
    struct fleet_node *n = draw_leader(c);
    uint64_t ways = fleet_draw(c, 1, 3); /* out, in, both */

    if (c->healed) {
        return;
    }
    oracle_trace(c->oracle, "cluster: n%u is cut off from its peers", n->i + 1);
    oracle_counts(c->oracle)->isolations++;
    fleet_disk_stalls(n, c->config.stalls && fleet_draw(c, 0, 1) == 0 && has_started(n));
    for (unsigned i = 0; i < c->n; i++) {
        if (i != n->i) {
            sim_net_block(world, n->machine, c->nodes[i].machine, (ways & 1) != 0);
            sim_net_block(world, c->nodes[i].machine, n->machine, (ways & 2) != 0);
        }
    }
    sim_world_at(world, sim_world_now(world) + fleet_draw(c, c->config.isolate_max_ns / 3, c->config.isolate_max_ns), join_again, n);
    sim_world_at(world, sim_world_now(world) + fleet_draw(c, 1, 2 * c->config.isolate_mean_ns), isolate_some, c);
}

/* When all are members, and the topics exist. */
static void wipe_one(struct sim_world *world, void *data)
{
    struct fleet *c = data;
    struct fleet_node *n = &c->nodes[fleet_renewals_node_to_wipe(c, (unsigned)fleet_draw(c, 0, c->n - 1))];
    bool ready = oracle_counts(c->oracle)->topics_created >= c->workload.n_topics;

    for (unsigned i = 0; i < c->n; i++) {
        struct cluster *cluster = fleet_node_cluster(&c->nodes[i]);
        ready = ready && cluster != NULL && cluster_formed(cluster);
    }
    if (c->healed) {
        return;
    }
    if (!ready) {
        sim_world_at(world, sim_world_now(world) + 100 * SIM_MS, wipe_one, c);
        return;
    }
    oracle_trace(c->oracle, "cluster: the disk of n%u is wiped", n->i + 1);
    sim_node_kill(n->machine, SIM_END_POWER);
    sim_node_wipe_disk(n->machine);
    sim_node_make_dirs(n->machine, "/var");
    n->wiped = true;
    oracle_node_wiped(c->oracle, n->i);
    fleet_node_start(n);
}

static void disks_fail(struct sim_world *world, void *data)
{
    struct fleet *c = data;

    fleet_set_disk_errors(c, !c->healed);
}

/* If a disk cannot return data, it counts as lost for ever. Only one disk may do this: the one that may lie
 * (FAULTS.md). */
static void reads_fail(struct sim_world *world, void *data)
{
    struct fleet *c = data;

    if (c->healed) {
        return;
    }
    if (!fleet_may_lie(c)) {
        sim_world_at(world, sim_world_now(world) + 100 * SIM_MS, reads_fail, c);
        return;
    }
    sim_node_disk_knobs(c->nodes[c->config.liar - 1].machine)->read_error_ppm =
        c->params->faults == NULL ? (uint32_t)fleet_draw(c, 1, READ_ERRORS_MAX_PPM) : READ_ERRORS_NAMED_PPM;
}

static void first_start(struct sim_world *world, void *data)
{
    fleet_node_start(data);
}

static void heal(struct sim_world *world, void *data)
{
    struct fleet *c = data;
    oracle_trace(c->oracle, "cluster: healing");
    c->healed = true;
    c->workload.healed_ns = sim_world_now(world);
    disks_fail(world, c);
    fleet_age_count(c);
}

/* ---- conditions ------------------------------------------------------------------------------------------------------ */

#define LOOK_EVERY_NS (50 * SIM_MS)

/* Runs until @holds returns true; it is called from time to time. */
static bool run_until(struct fleet *c, bool (*holds)(struct fleet *c), uint64_t limit_ns)
{
    uint64_t end = sim_world_now(c->world) + limit_ns;
    while (!holds(c)) {
        if (sim_world_now(c->world) >= end) {
            return false;
        }
        sim_world_run_for(c->world, LOOK_EVERY_NS);
    }
    return true;
}

/* A kind without such a hook has nothing to wait for. */
static bool client_is(const struct fleet_machine *m, unsigned k, bool fresh)
{
    bool (*holds)(const void *client) = fresh ? m->kinds[k]->fresh : m->kinds[k]->idle;

    return m->clients[k] != NULL && (holds == NULL || holds(m->clients[k]));
}

static bool all_clients(struct fleet *c, bool fresh)
{
    for (unsigned i = 0; i < c->n_machines; i++) {
        struct fleet_machine *m = &c->machines[i];
        for (unsigned k = 0; k < m->n; k++) {
            if (!client_is(m, k, fresh)) {
                return false;
            }
        }
    }
    return true;
}

/* The node is gone for good: it was removed, or its disk is empty, or corrupt in a place that cannot be repaired. */
static bool is_lost(const struct fleet_node *n)
{
    return n->wiped || n->refused || n->removed;
}

static bool is_fresh(struct fleet *c)
{
    for (unsigned i = 0; i < c->n; i++) {
        const struct fleet_node *n = &c->nodes[i];
        if (!is_lost(n) && (n->node == NULL || n->stopping)) {
            return false;
        }
    }
    return (c->swarm == NULL || sim_swarm_healed(c->swarm)) && all_clients(c, true);
}

static bool is_idle(struct fleet *c)
{
    return all_clients(c, false);
}

/* A run with few acknowledged records proves little. */
static bool has_said_enough(struct fleet *c)
{
    return oracle_counts(c->oracle)->acks >= ACKS_LEAST || c->params->light;
}

static void live_nodes(struct fleet *c, struct node **nodes)
{
    for (unsigned i = 0; i < c->n; i++) {
        if (c->nodes[i].node == NULL && !is_lost(&c->nodes[i])) {
            oracle_violation(c->oracle, "node %u is down after healing", i + 1);
        }
        nodes[i] = is_lost(&c->nodes[i]) ? NULL : c->nodes[i].node;
    }
}

static bool is_converged(struct fleet *c)
{
    struct node *nodes[ORACLE_NODES_MAX];
    char why[200];
    live_nodes(c, nodes);
    return oracle_converged(c->oracle, nodes, c->n, why, sizeof why);
}

/* Jobs that read offsets, such as those of mirrors and of retry topics, commit barriers in the metadata and the
 * coordinators all the time, and a follower may learn of one commit only with the next entry. */
static bool has_converged_up_to_barriers(struct fleet *c)
{
    struct node *nodes[ORACLE_NODES_MAX];

    live_nodes(c, nodes);
    return oracle_converged_up_to_barriers(c->oracle, nodes, c->n);
}

static uint64_t newest_point(const struct fleet *c)
{
    const struct point *newest = oracle_backup_newest(&c->backup->oracle);

    return newest != NULL ? newest->self.name.point : 0;
}

/* Restore points can follow each other so quickly that the metadata log never rests. After the bucket was full, the
 * cluster takes some more by itself, whatever the interval. */
static bool converges_without_points(struct fleet *c)
{
    if (c->backup == NULL) {
        return false;
    }
    c->backup->paused = true;
    bool converged = false;
    uint64_t point = UINT64_MAX;
    for (unsigned i = 0; i < CONVERGE_WAITS_MAX && !converged && point != newest_point(c); i++) {
        point = newest_point(c);
        converged = run_until(c, is_converged, CONVERGE_LIMIT_NS);
    }
    c->backup->paused = false;
    return converged;
}

static void describe_clients(struct fleet *c)
{
    char text[2000];
    for (unsigned i = 0; i < c->n_machines; i++) {
        struct fleet_machine *m = &c->machines[i];
        for (unsigned k = 0; k < m->n; k++) {
            if (m->clients[k] == NULL) {
                printf("waiting: %s on %s is down\n", m->kinds[k]->name, sim_node_host(m->machine));
            } else if (!client_is(m, k, true) || !client_is(m, k, false)) {
                text[0] = '\0';
                if (m->kinds[k]->describe != NULL) {
                    m->kinds[k]->describe(m->clients[k], text, sizeof text);
                }
                printf("waiting: %s on %s: %s\n", m->kinds[k]->name, sim_node_host(m->machine), text);
            }
        }
    }
}

/* ---- the run --------------------------------------------------------------------------------------------------------- */

/* Besides libcairn, there is always a producer and a consumer with its own code: these check more of the protocol. */
static void make_machines(struct fleet *c)
{
    struct fleet_machine *m = fleet_machine_add(c, "c0");
    uint64_t real = fleet_draw(c, 0, 3);
    bool groups = fleet_draw(c, 0, 2) == 0;

    m->kinds[m->n++] = &client_admin;
    m->kinds[m->n++] = &client_consumer;
    m->kinds[m->n++] = &client_pedant;
    m->kinds[m->n++] = &client_expiring;
    m = fleet_machine_add(c, "c1");
    m->kinds[m->n++] = fleet_choice(c, "believer", 2) == 0 ? &client_producer_believer : &client_producer_idempotent;
    m->kinds[m->n++] = &client_producer_plain;
    if (fleet_has_tls(c)) {
        m->kinds[m->n++] = &client_locksmith;
    }
    if (fleet_choice(c, "schemas", 8) == 5) {
        m->kinds[m->n++] = &client_schemas;
    }
    m = fleet_machine_add(c, "c2");
    m->kinds[m->n++] = &client_prober;
    if (real == 0) {
        m->kinds[m->n++] = &client_real_both;
    } else {
        m->kinds[m->n++] = real != 1 ? &client_real_producer : &client_producer_idempotent;
        m->kinds[m->n++] = real != 2 ? &client_real_consumer : &client_consumer;
    }
    if (!groups && fleet_choice(c, "committer", 4) == 3) {
        /* Not beside members: a group without members and offsets is deleted, and then begins again with generation 1.
         */
        c->config.groups.expire_every_ms = 1000;
        m->kinds[m->n++] = &client_committer;
    }
    if (fleet_draw(c, 0, 1) == 0) {
        m = fleet_machine_add(c, "c3");
        m->kinds[m->n++] = &client_teller;
        c->workload.habit = (enum teller_habit)fleet_choice(c, "habit", HABITS);
        if (fleet_choice(c, "saver", 2) == 0) {
            m->kinds[m->n++] = &client_real_saver; /* needs the teller's topic */
        }
    }
    for (unsigned i = 0; groups && i < 2; i++) {
        m = fleet_machine_add(c, i == 0 ? "g0" : "g1");
        m->kinds[m->n++] = &client_real_members;
    }
    if (fleet_choice(c, "keeper", 7) < 4) {
        m = fleet_machine_add(c, "k0");
        m->kinds[m->n++] = &client_real_keeper;
        c->workload.keys_in_transactions = fleet_choice(c, "keeper", 7) == 0;
    }
}

static void make_light_machines(struct fleet *c)
{
    struct fleet_machine *m = fleet_machine_add(c, "c0");

    m->kinds[m->n++] = &client_admin;
    m->kinds[m->n++] = &client_producer_idempotent;
    m->kinds[m->n++] = fleet_choice(c, "expiring", 3) == 0 ? &client_expiring : &client_real_keeper;
    c->workload.keys_in_transactions = fleet_choice(c, "keys in transactions", 11) == 0;
    c->workload.partitions = 1;
    c->workload.batch_gap_ms = LIGHT_BATCH_GAP_MS;
    c->config.quiet_day = c->config.copy = false;
    c->config.log_file_bytes = c->config.log_file_bytes > (1u << 20) ? 128u << 10 : 64u << 10;
}

static void safety(struct fleet *c)
{
    struct sim_swarm_knobs knobs;
    uint64_t end = c->params->seconds * SIM_S;
    uint64_t heal_at = end * 6 / 10;
    /* Sometimes the cluster must form while faults strike. */
    uint64_t begin = fleet_draw(c, 0, 3) == 0 ? 10 * SIM_MS : fleet_draw(c, 2000, 4000) * SIM_MS;
    char text[300];

    fleet_draw_swarm(c, &knobs, begin, heal_at);
    if (fleet_draw(c, 0, 1) == 0) {
        knobs.node_mask = (1ull << (c->n + c->n_machines)) - 1;
    }
    knobs.full_disk_mean_ns = fleet_draw(c, 0, 4) == 0 ? fleet_draw(c, 1, 10) * SIM_S : 0;
    fleet_choose_faults(c, &knobs);
    c->config.stalls = knobs.slow_disk_mean_ns == 0; /* both together would stop a node for an hour */
    sim_swarm_describe(&knobs, text, sizeof text);
    oracle_trace(c->oracle, "cluster: %u nodes, %u shards, %u topics of %u partitions, faults: %s%s", c->n, c->config.shards,
                 c->workload.n_topics, c->workload.partitions, text, c->config.disk_errors ? " disk errors" : "");
    oracle_trace(c->oracle, "cluster: latency %llu us, %u bytes a window, syncs %llu us, requests %u ms",
                 sim_world_knobs(c->world)->net.latency_max_ns / SIM_US, sim_world_knobs(c->world)->net.buffer_bytes,
                 sim_world_knobs(c->world)->disk.sync_max_ns / SIM_US, c->workload.request_timeout_ms);
    for (unsigned i = 0; i < c->n; i++) {
        sim_world_at(c->world, fleet_draw(c, 0, 1500) * SIM_MS, first_start, &c->nodes[i]);
    }
    for (unsigned i = 0; i < c->n_machines; i++) {
        fleet_machine_start(&c->machines[i]);
    }
    if (cluster_may(c, "power_all")) {
        sim_world_at(c->world, fleet_draw(c, end / 4, end / 2), cut_all, c);
    }
    if (c->config.stop_mean_ns != 0) {
        sim_world_at(c->world, begin + fleet_draw(c, 1, 2 * c->config.stop_mean_ns), stop_some, c);
    }
    fleet_transfers_start(c, begin);
    fleet_clocks_start(c, begin);
    fleet_io_faults_start(c, begin);
    if (c->config.isolate_mean_ns != 0) {
        sim_world_at(c->world, begin + fleet_draw(c, 1, 2 * c->config.isolate_mean_ns), isolate_some, c);
    }
    if (c->config.disk_errors) {
        sim_world_at(c->world, begin, disks_fail, c);
    }
    if (c->config.read_errors) {
        c->config.liar = c->config.liar != 0 ? c->config.liar : (unsigned)fleet_draw(c, 1, c->n);
        sim_world_at(c->world, begin, reads_fail, c);
    }
    if (c->config.wipe) {
        sim_world_at(c->world, fleet_draw(c, end / 4, heal_at - 1), wipe_one, c);
    }
    sim_world_at(c->world, heal_at, heal, c);
    c->swarm = sim_swarm_new(c->world, &knobs, c->params->seed + 1, restart, c);
    sim_swarm_lies_while(c->swarm, fleet_may_lie, c);
    sim_world_run_until(c->world, heal_at + SIM_MS);
}

void fleet_wait_fresh(struct fleet *c)
{
    if (!run_until(c, is_fresh, FRESH_LIMIT_NS)) {
        describe_clients(c);
        oracle_violation(c->oracle, "no progress: %d s after healing not every partition has acknowledged a new batch",
                         (int)(FRESH_LIMIT_NS / SIM_S));
    }
}

/* A short run ends while leaderships still return to the nodes that were restarted, or whose link was reset. */
static uint64_t converge_limit_ns(const struct fleet *c)
{
    uint64_t limit_ns = (c->params->zones ? GIVE_BACK_NS : 0) + CONVERGE_LIMIT_NS;
    uint64_t reset_ns = sim_net_last_reset_ns(c->world);
    uint64_t fault_ns = reset_ns > c->workload.healed_ns ? reset_ns : c->workload.healed_ns;
    uint64_t settled_ns = fault_ns + GIVE_BACK_NS + LULL_NS;
    uint64_t now_ns = sim_world_now(c->world);

    return settled_ns > now_ns + limit_ns ? settled_ns - now_ns : limit_ns;
}

void fleet_come_to_rest(struct fleet *c)
{
    char why[200];
    struct node *nodes[ORACLE_NODES_MAX];

    c->workload.stop = true;
    oracle_trace(c->oracle, "cluster: the workload ends");
    if (!run_until(c, is_idle, IDLE_LIMIT_NS)) {
        describe_clients(c);
        oracle_violation(c->oracle, "no progress: a batch without an acknowledgement");
    }
    oracle_note_commits(c->oracle);
    if (!run_until(c, is_converged, converge_limit_ns(c)) && !converges_without_points(c) &&
        !run_until(c, has_converged_up_to_barriers, CONVERGE_LIMIT_NS)) {
        live_nodes(c, nodes);
        (void)oracle_converged(c->oracle, nodes, c->n, why, sizeof why);
        oracle_violation(c->oracle, "no convergence: %s", why);
    }
}

/* Nobody sends anything for longer than a partition remembers its producers, and all nodes start again. Then the
 * producers go on as if nothing had been. */
static void quiet_day(struct fleet *c)
{
    oracle_trace(c->oracle, "cluster: a day goes by");
    oracle_one_clock_is_off(c->oracle, false);
    fleet_day_goes_by(c);
    for (unsigned i = 0; i < c->n; i++) {
        fleet_node_stop(&c->nodes[i]);
    }
    sim_world_run_for(c->world, 2 * SIM_S);
    c->workload.healed_ns = sim_world_now(c->world);
    c->workload.stop = false;
    fleet_wait_fresh(c);
    fleet_come_to_rest(c);
}

static void liveness(struct fleet *c)
{
    uint64_t end = c->params->seconds * SIM_S;

    if (sim_world_now(c->world) < end) {
        sim_world_run_until(c->world, end);
    }
    if (!run_until(c, has_said_enough, ACKS_LIMIT_NS)) {
        describe_clients(c);
        oracle_violation(c->oracle, "no progress: fewer than %d batches acknowledged", ACKS_LEAST);
    }
    fleet_come_to_rest(c);
    if (c->config.quiet_day && c->config.liar == 0 &&
        !c->config.wipe) { /* after its disk has lied, a node may not be able to start */
        quiet_day(c);
    }
}

/* A producer may learn of a topic only now, when nothing is written any more. */
static bool is_verified(struct fleet *c)
{
    const struct fleet_machine *m = &c->machines[c->n_machines - 1];
    return m->clients[0] != NULL && m->kinds[0]->fresh(m->clients[0]);
}

/* This checks the records, not the speed of links. A run may write for a minute and more. Two producers fill a link
 * of 16 KB a round trip, and the verifier has only one stream, so it would need as long again. */
static void verify(struct fleet *c, const char *host)
{
    struct fleet_machine *m = fleet_machine_add(c, host);
    uint32_t *buffer_bytes = &sim_world_knobs(c->world)->net.buffer_bytes;
    uint32_t usual = *buffer_bytes;

    m->kinds[m->n++] = &client_verifier;
    *buffer_bytes = VERIFY_BUFFER_BYTES;
    fleet_machine_start(m);
    if (!run_until(c, is_verified, VERIFY_LIMIT_NS + oracle_tier_segments(c->oracle) * SEGMENT_READ_NS)) {
        describe_clients(c);
        oracle_violation(c->oracle, "not everything could be read at the end");
    }
    *buffer_bytes = usual;
    client_verifier_conclude(m->clients[0]);
    oracle_real_final(c->oracle);
    fleet_check_final(c);
}

static bool limits_held_retries(const struct metadata_fsm *m)
{
    metadata_for_each_partition (p, m) {
        if (p->topic->rules.retention_bytes >= 0 && queue_unfinished_hold(p->topic) == UNFINISHED_RETRIES) {
            return true;
        }
    }
    return false;
}

void fleet_check_final(struct fleet *c)
{
    struct node *nodes[ORACLE_NODES_MAX];
    unsigned i = 0;

    sim_world_run_for(c->world, CHECKED_NS);
    while (is_lost(&c->nodes[i])) {
        i++;
    }
    if (limits_held_retries(cluster_metadata(node_cluster(c->nodes[i].node)))) {
        sim_world_run_for(c->world, RETRIES_CHECKED_NS);
    }
    oracle_final_topics(c->oracle, cluster_metadata(node_cluster(c->nodes[i].node)));
    live_nodes(c, nodes);
    oracle_final_retention(c->oracle, cluster_metadata(node_cluster(c->nodes[i].node)), nodes, c->n);
    oracle_final_states(c->oracle, nodes, c->n);
}

static bool is_replaced(struct fleet *c)
{
    struct node *nodes[ORACLE_NODES_MAX];
    char why[200];

    live_nodes(c, nodes);
    return oracle_converged(c->oracle, nodes, c->n, why, sizeof why) && oracle_members_whole(c->oracle, nodes, c->n, why, sizeof why);
}

static void wait_replaced(struct fleet *c)
{
    struct node *nodes[ORACLE_NODES_MAX];
    char why[200] = "";

    if (!run_until(c, is_replaced, REPLACE_LIMIT_NS)) {
        live_nodes(c, nodes);
        if (oracle_converged(c->oracle, nodes, c->n, why, sizeof why)) {
            (void)oracle_members_whole(c->oracle, nodes, c->n, why, sizeof why);
        }
        oracle_violation(c->oracle, "a corrupt replica was not replaced: %s", why);
    }
}

/* Not if no majority is left that could add a new replica. */
static bool can_replace(const struct fleet *c)
{
    for (unsigned i = 0; i < c->n; i++) {
        if (is_lost(&c->nodes[i])) {
            return false;
        }
    }
    return c->workload.replication >= 3;
}

/* I6: a corrupt replica is replaced without an operator, and the new one gets everything from the others. */
static void heal_rot(struct fleet *c, const struct fleet_node *rotten, uint64_t found)
{
    if (rotten->node == NULL || !can_replace(c)) {
        return; /* the node refused to start, which is right for some damage */
    }
    wait_replaced(c);
    oracle_counts(c->oracle)->replaced += found;
    if (found == 0) {
        return;
    }
    /* The new replicas have their data on their disks, and it can be read from there. */
    for (unsigned i = 0; i < c->n; i++) {
        sim_node_kill(c->nodes[i].machine, SIM_END_POWER);
    }
    fleet_start_nodes(c);
    sim_world_run_for(c->world, SIM_S);
    wait_replaced(c);
    verify(c, "v1");
}

/* A request for a move may arrive after the mover's last look, and leave a partition with too few replicas to heal. So may
 * one for a topic that was deleted afterwards. */
static bool has_shrunk(const struct fleet *c, struct node *node)
{
    for (unsigned i = 0; i < c->workload.n_topics; i++) {
        char name[16];

        client_topic_name(&c->workload, i, name);
        metadata_for_each_stored_partition (p, cluster_metadata(node_cluster(node))) {
            if (strcmp(p->topic->name, name) == 0 && p->n_replicas < c->workload.replication) {
                return true;
            }
        }
    }
    return false;
}

/* At the very end, a bit flips in one log, in a place where later flushes prove that the log was whole. Only the
 * result of recovery counts. */
static void rot(struct fleet *c)
{
    struct fleet_node *n = &c->nodes[fleet_draw(c, 0, c->n - 1)];
    char path[ENV_PATH_MAX];
    const struct wal *wal;
    uint64_t found;
    uint64_t at;

    if (c->config.liar != 0) {
        n = &c->nodes[c->config.liar - 1]; /* a node may not have noticed yet what its disk lost, so no second disk
                                              may lose anything */
    }
    if (can_replace(c)) {
        wait_replaced(c); /* damage from before counts, too: if a second disk loses data while a new replica still
                             copies it, the majority is gone */
    }
    if (n->node == NULL || is_lost(n) || has_shrunk(c, n->node)) {
        return;
    }
    found = oracle_counts(c->oracle)->rot_found;
    struct shards *shards = cluster_shards(node_cluster(n->node));
    wal = shard_wal(shards_at(shards, (uint32_t)fleet_draw(c, 0, shards_count(shards) - 1)));
    while (wal->flush.running) {
        sim_world_run_for(c->world, SIM_MS); /* if it were lost at the kill, nothing would prove that the write
                                                before it was whole */
    }
    if (wal->flush.offset <= wal->current->fresh_end) {
        return;
    }
    at = fleet_draw(c, wal->current->fresh_end, wal->flush.offset - 1);
    wal_path(wal, "wal", wal->current->sequence, path);
    oracle_trace(c->oracle, "cluster: n%u rots: %s at %" PRIu64, n->i + 1, path, at);
    sim_node_kill(n->machine, SIM_END_KILL);
    if (sim_node_flip_bit(n->machine, path, at, (unsigned)fleet_draw(c, 0, 7))) {
        fleet_node_rots(n);
        fleet_node_start(n);
        sim_world_run_for(c->world, SIM_S);
        heal_rot(c, n, oracle_counts(c->oracle)->rot_found - found);
    }
}

static bool is_whole(const struct fleet *c)
{
    for (unsigned i = 0; i < c->n; i++) {
        if (is_lost(&c->nodes[i]) || c->nodes[i].node == NULL || c->nodes[i].stopping) {
            return false;
        }
    }
    return c->n >= 3 && c->config.liar == 0 && !c->config.disk_errors;
}

static void lose_log_and_grow(struct fleet *c)
{
    wait_replaced(c);
    struct fleet_node *n = fleet_grow_with_lost_log(c);
    wait_replaced(c);
    heal_rot(c, n, 1);
}

/* The faults that need a cluster at rest. */
static void last_faults(struct fleet *c)
{
    if (is_whole(c) && !c->params->light) {
        fleet_sleeps(c);
    }
    c->over = true;
    if (is_whole(c) && fleet_choice(c, "fsck", 3) == 0) {
        fleet_fsck(c);
        wait_replaced(c);
    }
    if (is_whole(c) && fleet_scrubs(c)) {
        fleet_repairs(c);
        wait_replaced(c);
    }
    if (c->workload.members && c->config.seeds == 1) {
        fleet_members_shrink(c);
        verify(c, "v1");
    } else if (c->params->grow && is_whole(c) && can_replace(c) && !has_shrunk(c, c->nodes[0].node)) {
        lose_log_and_grow(c);
    } else if (c->config.copy && is_whole(c)) {
        fleet_put_back_copy(c);
    } else {
        rot(c);
    }
}

static void draw(struct fleet *c, struct sim_params *sim)
{
    struct fleet_params *params = c->params;
    bool is_drawn = params->faults == NULL && !params->zones && !params->backup;

    params->tier = params->tier || (is_drawn && fleet_choice(c, "tier", TIER_SEEDS) == TIER_SEEDS - 1);
    params->old = params->old || (is_drawn && fleet_age_is_drawn(params->seed));
    sim_rng_init(&c->rng, params->seed ^ 0xc1c5);
    fleet_draw_config(c);
    (params->zones ? fleet_zones_configure : fleet_draw_world)(c, sim);
    if (!params->zones) {
        fleet_draw_moves(c);
    }
    params->moves = c->workload.moves;
}

/* The machines start during the faults. */
static void add_clients(struct fleet *c)
{
    (c->params->light ? make_light_machines : make_machines)(c);
    if (c->workload.members) {
        fleet_members_start(c);
    }
}

static void strike(struct fleet *c)
{
    (c->params->zones ? fleet_zones_run : safety)(c);
}

static void await_progress(struct fleet *c)
{
    if (c->workload.members) {
        fleet_members_settle(c);
    }
    fleet_wait_fresh(c);
    oracle_trace(c->oracle, "cluster: every partition has acknowledged something new");
}

static void conclude(struct fleet *c)
{
    verify(c, "v0");
    if (!c->params->zones) {
        last_faults(c);
    }
}

const struct fleet_cluster cluster_random = {
    draw,
    {.start = add_clients, .strike = strike, .heal = await_progress, .stop = liveness, .verify = conclude,
     .free = fleet_check_sends}};
