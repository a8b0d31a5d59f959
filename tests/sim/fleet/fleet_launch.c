/* The machines of a random run: how its nodes are configured, which of their ends it expects, and its clients. */
#include <assert.h>
#include <stdio.h>

#include "node/cluster/cluster_internal.h"
#include "node/fsm/cluster_features.h"
#include "tests/sim/fleet/fleet_internal.h"
#include "tests/sim/fleet/fleet_zones.h"

#define STALL_MIN_NS (300 * SIM_MS)
#define STALL_MAX_NS (3 * SIM_S)

/* ---- nodes ---- */

/* In one run of five, the nodes differ in it. Runs with zones check I5, which is stated for the default. */
static uint32_t failure_detection_ms(const struct fleet_node *n)
{
    static const uint32_t times_ms[] = {TRANSPORT_SILENT_MS, 1700, TRANSPORT_SILENT_MAX_MS};
    const struct fleet *c = n->cluster;

    if (fleet_choice(c, "detection differs", 5) != 0 || c->params->zones) {
        return 0;
    }
    return times_ms[(fleet_choice(c, "detection time", 3) + n->i) % 3];
}

/* Each sync takes longer than an election, so writes of a deposed leader are still under way when it is replaced.
 * Not while the node starts: it waits for one sync after the other, and would still do so long after healing. */
void fleet_disk_stalls(struct fleet_node *n, bool on)
{
    struct sim_disk_knobs *knobs = sim_node_disk_knobs(n->machine);
    const struct sim_disk_knobs *usual = &sim_world_knobs(n->cluster->world)->disk;
    knobs->sync_min_ns = on ? STALL_MIN_NS : usual->sync_min_ns;
    knobs->sync_max_ns = on ? STALL_MAX_NS : usual->sync_max_ns;
}

static void configure(struct fleet_node *n, struct node_params *p)
{
    static const uint64_t sort_after_ms[] = {2000, 0, 21600000, 21600000, 21600000};
    const struct fleet *c = n->cluster;
    struct cluster_params *cluster = &p->control.cluster;

    fleet_disk_stalls(n, false);
    p->console = c->params->zones || c->params->background; /* the jobs that plan ask the nodes through it */
    p->n_listeners = 2;
    p->listeners[1].protocol = CONN_KAFKA;
    (void)snprintf(p->listeners[1].name, sizeof p->listeners[1].name, "kafka");
    (void)snprintf(p->listeners[1].address, sizeof p->listeners[1].address, "n%u:9093", n->id);
    (void)snprintf(p->listeners[1].advertised, sizeof p->listeners[1].advertised, "%s", n->kafka_advertised);
    p->probes_listeners = c->config.probes;
    p->io = fleet_io_draw(n);
    p->control.default_partitions = 2;
    p->control.default_replication = c->n < 3 ? c->n : 3;
    cluster->rack = fleet_zones_rack(c, n->i);
    cluster->n_seeds = n->replaced || n->removed ? c->n : c->config.seeds; /* the first ones may be gone */
    cluster->version_max = n->older ? METADATA_OLDEST_VERSION : 0;
    cluster->tls = (struct cluster_tls_params){
        .library = fleet_has_tls(c) ? &n->certificates.library : NULL, .dir = "/tls", .insecure = true};
    cluster->shards = c->config.shards;
    cluster->log_file_bytes = c->config.log_file_bytes;
    cluster->log_reserve_bytes = c->config.log_reserve_bytes != 0 ? c->config.log_reserve_bytes : 16U << 20;
    cluster->log_tuning = (struct wal_tuning){.direct = fleet_choice(c, "direct writes", 7) > 1,
                                              .sort_after_ms = sort_after_ms[fleet_choice(c, "sorting", 5)],
                                              .scrub_ms = fleet_scrubs(c) ? 10000 : 0,
                                              .first_read_bytes = fleet_choice(c, "first read", 4) << 16,
                                              .open_files_max = fleet_choice(c, "open files", 11),
                                              .small_pages = fleet_choice(c, "small pages", 3) != 0};
    cluster->log_tuning.plain_runs = c->config.plain_runs || fleet_choice(c, "plain runs", 8) == 0;
    cluster->cache_max_bytes = c->config.cache_bytes;
    cluster->snapshots = c->config.snapshots;
    cluster->election_timeout_ms = c->config.election_timeout_ms;
    cluster->failure_detection_ms = failure_detection_ms(n);
    cluster->crowd_groups = fleet_choice(c, "crowded groups", 11) >= 7;
    cluster->heartbeat_ms = c->config.heartbeat_ms;
    cluster->groups = &c->config.groups;
    cluster->replay_bytes_per_s = 1U << 20;
    cluster->inspect_workers = fleet_choice(c, "inspect workers", 9);
    cluster->retention_check_ms = 500;
    fleet_disks_prepare(n, cluster);
}

static void start_again(struct sim_world *world, void *data)
{
    fleet_node_start(data);
}

static bool on_opened(struct fleet_node *n, int err)
{
    struct sim_world *world = n->cluster->world;
    bool disk_missing = fleet_disks_refused(n, err);

    if (disk_missing) { /* an operator mounts it, or waits for space */
        sim_world_at(world, sim_world_now(world) + 20 * SIM_MS, start_again, n);
    }
    return disk_missing;
}

static bool on_refused(struct fleet_node *n, int err)
{
    struct oracle_counts *counts = oracle_counts(n->cluster->oracle);

    if ((n->doomed && err == ERR_NODE_REMOVED) || (n->replaced && err == ERR_DISK_WIPED)) {
        n->expelled = err == ERR_NODE_REMOVED;
    } else if (n->copied && err == ERR_STALE_BOOT) {
        n->refused = true;
        counts->copies_refused++;
    } else if (n->wiped && !n->rotten && err == ERR_DISK_WIPED) {
        counts->wiped_refused++;
    } else {
        return false;
    }
    env_loop_stop(n->env); /* as cairnd ends then */
    return true;
}

static void on_turn(struct fleet_node *n)
{
    if (!n->copied) {
        n->disks.may_grow = identity_formed(&node_cluster(n->node)->id);
    }
    fleet_io_turn(n);
    fleet_once_turn(n);
}

/* After healing, the swarm starts no node any more. If one ends now, it was told to stop before. */
static void on_ended(struct fleet_node *n)
{
    struct fleet *c = n->cluster;

    if (c->healed && !c->over && !n->wiped && !n->expelled) {
        sim_world_at(c->world, sim_world_now(c->world) + 100 * SIM_MS, start_again, n);
    }
}

void fleet_launch(struct fleet *c, struct sim_params *params)
{
    static const struct fleet_ops ops = {
        .configure = configure, .opened = on_opened, .refused = on_refused, .turn = on_turn, .ended = on_ended};

    params->log_level = c->params->trace ? LOG_DEBUG : params->log_level;
    c->sim = fleet_open(&(struct fleet_config){.seed = c->params->seed,
                                               .nodes = c->n,
                                               .params = params,
                                               .trace = c->params->trace,
                                               .has_workload = true,
                                               .ops = &ops});
    c->world = c->workload.world = c->sim->world;
    c->oracle = c->workload.oracle = c->sim->oracle;
    c->nodes = c->sim->nodes;
    for (struct fleet_node *n = c->nodes; n < c->nodes + c->n; n++) {
        n->cluster = c;
        standin_certify_node(&n->certificates, n->id, 1, INT64_MAX);
        n->certificates.trusts_nodes = 1;
    }
}

void fleet_start_nodes(struct fleet *c)
{
    for (unsigned i = 0; i < c->n; i++) {
        fleet_node_start(&c->nodes[i]);
    }
}

/* ---- clients ---- */

static void machine_begin(struct env *env, void *data)
{
    struct fleet_machine *m = data;
    for (unsigned i = 0; i < m->n; i++) {
        m->clients[i] = m->kinds[i]->start(env, &m->cluster->workload);
    }
}

static void machine_ended(struct sim_node *machine, enum sim_end how, void *data)
{
    struct fleet_machine *m = data;
    for (unsigned i = 0; i < m->n; i++) {
        if (m->clients[i] != NULL) {
            m->kinds[i]->abandon(m->clients[i]);
            m->clients[i] = NULL;
        }
    }
}

struct fleet_machine *fleet_machine_add(struct fleet *c, const char *host)
{
    struct fleet_machine *m = &c->machines[c->n_machines];
    assert(c->n_machines < CLUSTER_MACHINES_MAX);
    c->n_machines++;
    m->cluster = c;
    m->machine = sim_node_new(c->world, host);
    return m;
}

void fleet_machine_start(struct fleet_machine *m)
{
    struct sim_program program = {machine_begin, machine_ended, m};

    assert(m->n <= CLUSTER_KINDS_MAX);
    if (!sim_node_running(m->machine)) {
        sim_node_start(m->machine, &program);
    }
}

struct fleet_machine *fleet_clients_start(struct fleet *c, const char *host, const struct client_kind *kind, unsigned n)
{
    struct fleet_machine *m = fleet_machine_add(c, host);

    while (m->n < n) {
        m->kinds[m->n++] = kind;
    }
    fleet_machine_start(m);
    return m;
}
