/* One machine with a node or with clients: how its program starts and ends. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "node/control/control_internal.h"
#include "node/service/task/task.h"
#include "node/shard/shard_internal.h"
#include "raft/transport/internal.h"
#include "tests/sim/fleet/fleet_internal.h"
#include "tests/sim/fleet/fleet_zones.h"

#define DATA_DIR "/var/cairn"
#define STOP_LIMIT_MS 1000
#define STALL_MIN_NS (300 * SIM_MS)
#define STALL_MAX_NS (3 * SIM_S)
#define REFUSALS_MAX 3 /* after this many failed starts, the node is not started again */

/* ---- nodes ----------------------------------------------------------------------------------------------------------- */

/* As cairnd sets them from its configuration. */
/* In one run of five, the nodes differ in it. Runs with zones check I5, which is stated for the default. */
static uint32_t failure_detection_ms(const struct fleet_node *n)
{
    static const uint32_t times_ms[] = {TRANSPORT_SILENT_MS, 1700, TRANSPORT_SILENT_MAX_MS};
    uint64_t seed = n->cluster->params->seed;

    return seed % 5 == 3 && !n->cluster->params->zones ? times_ms[(seed + n->i) % 3] : 0;
}

static void fill_params(const struct fleet_node *n, struct env *env, char *peer, size_t peer_size, struct node_params *p)
{
    const struct fleet *c = n->cluster;
    unsigned seeds = n->replaced || n->removed ? c->n : c->config.seeds; /* the first ones may be gone */

    memset(p, 0, sizeof *p);
    p->env = env;
    p->version = "sim";
    p->console = c->params->zones; /* automatic rebalancing asks the nodes through it */
    p->n_listeners = 2;
    snprintf(p->listeners[0].name, sizeof p->listeners[0].name, "client");
    snprintf(p->listeners[0].address, sizeof p->listeners[0].address, "n%u:9092", n->i + 1);
    p->listeners[1].protocol = CONN_KAFKA;
    snprintf(p->listeners[1].name, sizeof p->listeners[1].name, "kafka");
    snprintf(p->listeners[1].address, sizeof p->listeners[1].address, "n%u:9093", n->i + 1);
    (void)snprintf(p->listeners[1].advertised, sizeof p->listeners[1].advertised, "%s", n->kafka_advertised);
    p->probes_listeners = c->config.probes;
    p->memory_max_bytes = 192u << 20;
    p->connections_max = 1000;
    p->idle_timeout_ms = 600000;
    snprintf(peer, peer_size, "n%u:7500", n->i + 1);
    p->control = (struct control_params){
        .cluster.data_dir = DATA_DIR,
        .cluster.node = n->i + 1,
        .cluster.rack = fleet_zones_rack(c, n->i),
        .cluster.peer_listen = peer,
        .cluster.n_seeds = seeds,
        .cluster.version_max = n->older ? fleet_older_version(n->cluster) : 0,
        .cluster.tls = {.library = fleet_has_tls(c) ? &n->certificates.library : NULL, .dir = "/tls", .insecure = true},
        .cluster.shards = c->config.shards,
        .cluster.log_file_bytes = c->config.log_file_bytes,
        .cluster.log_max_bytes = n->log_max_bytes != 0 ? n->log_max_bytes : 2ull << 30,
        .cluster.log_reserve_bytes = c->config.log_reserve_bytes != 0 ? c->config.log_reserve_bytes : 16u << 20,
        .cluster.log_tuning = {.direct = c->params->seed % 7 > 1,
                               .sort_after_ms = c->params->seed % 5 == 0 ? 2000 : 0,
                               .scrub_ms = fleet_scrubs(c) ? 10000 : 0,
                               .first_read_bytes = (c->params->seed % 4) << 16,
                               .small_pages = c->params->seed % 3 != 0},
        .cluster.cache_max_bytes = c->config.cache_bytes,
        .cluster.snapshots = c->config.snapshots,
        .cluster.peer_receive_max_bytes = 256u << 20,
        .cluster.election_timeout_ms = c->config.election_timeout_ms,
        .cluster.failure_detection_ms = failure_detection_ms(n),
        .cluster.crowd_groups = c->params->seed % 11 >= 7,
        .cluster.heartbeat_ms = c->config.heartbeat_ms,
        .default_partitions = 2,
        .default_replication = c->n < 3 ? c->n : 3,
        .cluster.groups = &c->config.groups,
        .cluster.replay_bytes_per_s = 1u << 20,
        .cluster.inspect_workers = (uint32_t)(c->params->seed % 9),
        .cluster.retention_check_ms = 500,
    };
    for (unsigned i = 0; i < seeds; i++) {
        p->control.cluster.seeds[i].node = i + 1;
        snprintf(p->control.cluster.seeds[i].address, sizeof p->control.cluster.seeds[i].address, "n%u:7500", i + 1);
    }
}

/* The disk has lied, or did not return data, which cannot be told apart from damage. From now on, the node may
 * notice this at any time. */
static void note_lies(struct fleet_node *n)
{
    if (!n->rotten && (sim_node_lies(n->machine) > 0 || sim_node_reads_failed(n->machine) > 0)) {
        n->rotten = true;
        oracle_node_rots(n->cluster->oracle, n->i);
    }
}

/* True if what the disk did explains why the node ends. */
static bool disk_explains(struct fleet_node *n)
{
    note_lies(n);
    return n->rotten || sim_node_disk_errors(n->machine) > 0;
}

static void on_refused(void *data, int err, const char *text)
{
    struct fleet_node *n = data;
    if ((n->doomed && err == ERR_NODE_REMOVED) || (n->replaced && err == ERR_DISK_WIPED)) {
        n->expelled = err == ERR_NODE_REMOVED;
        env_loop_stop(n->env);
        return;
    }
    if (n->copied && err == ERR_STALE_BOOT) {
        n->refused = true;
        oracle_counts(n->cluster->oracle)->copies_refused++;
        env_loop_stop(n->env);
        return;
    }
    note_lies(n);
    if (n->rotten && err != ERR_STALE_BOOT) { /* damage never makes a disk look like an old copy */
        oracle_trace(n->cluster->oracle, "cluster: n%u refuses to go on: %s: %s", n->i + 1, err_name(err), text);
        oracle_counts(n->cluster->oracle)->rot_refused++;
        n->refused = true;
        return;
    }
    if (n->wiped && err == ERR_DISK_WIPED) {
        oracle_counts(n->cluster->oracle)->wiped_refused++;
        env_loop_stop(n->env); /* as cairnd ends then */
        return;
    }
    oracle_violation(n->cluster->oracle, "node %u: refuses to go on: %s: %s", n->i + 1, err_name(err), text);
}

/* Elections follow at once, so a node that lives may not count as dead. (Transports tell it at the end of the turn. If the
 * peer was met again, its next start has proved the death.) */
static void check_deaths(const struct fleet_node *n)
{
    const struct fleet *c = n->cluster;
    const struct transport *t = cluster_transport(node_cluster(n->node));

    for (const struct peer *peer = t->reports ? t->peers : NULL; peer != NULL; peer = peer->hh.next) {
        const struct fleet_node *other = peer->node <= c->n ? &c->nodes[peer->node - 1] : n;
        if (peer->life.died && peer->life.is_sure && !peer->life.met && other != n && other->node != NULL &&
            !other->stopping && !other->replaced && !other->wiped /* these two count their starts anew */ &&
            node_cluster(other->node)->id.boot == peer->life.boot) {
            oracle_violation(c->oracle, "node %u counts node %u as dead, which lives", n->i + 1, peer->node);
        }
    }
}

static void look(struct fleet_hook *h)
{
    struct fleet_node *n = h->node;
    const struct cluster *cluster = n->node != NULL ? node_cluster(n->node) : NULL;

    if (n->copied) {
        return; /* it has lost what it had promised: all that counts is that nobody hears it */
    }
    note_lies(n);
    /* When a shard closes, it removes its hook before its groups close. */
    if (cluster != NULL && cluster->shards != NULL && !list_empty(&h->shard->hook.link)) {
        oracle_turn(n->cluster->oracle, n->i, node_cluster(n->node), h->shard);
        if (h->shard->id == 0) {
            check_deaths(n);
            n->disks.may_grow = cluster->id.may_grow;
        }
    }
}

/* Messages to peers and clients leave after this point. The turn may still die in the flush that follows. */
static void on_submitted(struct env_hook *hook)
{
    struct fleet_hook *h = container_of(hook, struct fleet_hook, submitted);

    look(h);
    if (h == &h->node->hooks[0]) {
        fleet_io_turn(h->node);
    }
}

static void on_last(struct env_hook *hook)
{
    struct fleet_hook *h = container_of(hook, struct fleet_hook, last);

    look(h);
    if (h == &h->node->hooks[0] && h->node->node != NULL) {
        service_check_invariants(node_service(h->node->node));
    }
}

static void start_again(struct sim_world *world, void *data)
{
    fleet_node_start(data);
}

static void start(struct env *env, void *data)
{
    struct fleet_node *n = data;
    struct fleet *c = n->cluster;
    struct node_params *params = malloc(sizeof *params);
    char peer[ENV_ADDRESS_MAX];
    char errmsg[ERRMSG_SIZE];
    struct shards *shards;
    int rv;

    assert(params != NULL);
    n->env = env;
    n->stopping = false;
    n->refused = false;
    note_lies(n);
    fill_params(n, env, peer, sizeof peer, params);
    params->io = fleet_io_draw(n);
    fleet_disks_prepare(n, &params->control.cluster);
    rv = node_open(params, &n->node, errmsg);
    free(params);
    bool disk_missing = fleet_disks_refused(n, rv);
    if (rv != 0) {
        n->node = NULL;
        oracle_trace(c->oracle, "cluster: n%u does not start: %s: %s", n->i + 1, err_name(rv), errmsg);
        if (disk_missing) { /* an operator mounts it, or waits for space */
            sim_world_at(c->world, sim_world_now(c->world) + 20 * SIM_MS, start_again, n);
        } else if (n->rotten) {
            n->refused = true;
            n->refusals++;
            oracle_counts(c->oracle)->rot_refused++;
        } else if (!disk_explains(n)) {
            oracle_violation(c->oracle, "node %u does not start: %s: %s", n->i + 1, err_name(rv), errmsg);
        }
        env_loop_stop(env);
        return;
    }
    node_on_refused(n->node, on_refused, n);
    if (!n->copied) {
        oracle_node_started(c->oracle, n->i, node_cluster(n->node));
    }
    shards = cluster_shards(node_cluster(n->node));
    for (uint32_t s = 0; s < shards_count(shards); s++) {
        struct fleet_hook *h = &n->hooks[s];
        *h = (struct fleet_hook){
            .submitted = {.run = on_submitted}, .last = {.run = on_last}, .node = n, .shard = shards_at(shards, s)};
        env_hook_add_at(shard_env(h->shard), &h->submitted, ENV_PHASE_SUBMIT);
        env_hook_add_at(shard_env(h->shard), &h->last, ENV_PHASE_LAST);
    }
}

static void ended(struct sim_node *machine, enum sim_end how, void *data)
{
    static const char *const hows[] = {"", "exit", "fatal", "kill", "power"};
    struct fleet_node *n = data;
    struct oracle *o = n->cluster->oracle;

    oracle_trace(o, "cluster: n%u ends: %s %s", n->i + 1, hows[how], how == SIM_END_FATAL ? sim_node_fatal_reason(machine) : "");
    if (how == SIM_END_FATAL) {
        if (!disk_explains(n)) {
            oracle_violation(o, "node %u: fatal: %s", n->i + 1, sim_node_fatal_reason(machine));
        }
        oracle_counts(o)->fatals++;
    }
    /* The swarm starts no node any more. If one ends now, it was told to stop before. */
    if (n->cluster->healed && !n->cluster->over && !n->wiped && !n->expelled) {
        sim_world_at(n->cluster->world, sim_world_now(n->cluster->world) + 100 * SIM_MS, start_again, n);
    }
    if (n->node == NULL) {
        return;
    }
    if (!n->stopping) {
        if (!n->copied) {
            oracle_node_ended(o, n->i, node_cluster(n->node));
        }
        node_abandon(n->node);
    }
    n->node = NULL; /* a node that was closing is only half there, so its memory is not freed */
}

void fleet_node_init(struct fleet *c, unsigned i)
{
    struct fleet_node *n = &c->nodes[i];
    char host[16];

    snprintf(host, sizeof host, "n%u", i + 1);
    n->cluster = c;
    n->i = i;
    standin_init(&n->certificates);
    standin_certify_node(&n->certificates, i + 1, 1, INT64_MAX);
    n->certificates.trusts_nodes = 1;
    n->machine = sim_node_new(c->world, host);
    sim_node_make_dirs(n->machine, "/var");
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

void fleet_node_start(struct fleet_node *n)
{
    struct sim_program program = {start, ended, n};
    if (!sim_node_running(n->machine) && n->refusals < REFUSALS_MAX && !n->away) {
        oracle_trace(n->cluster->oracle, "cluster: n%u starts", n->i + 1);
        fleet_disk_stalls(n, false);
        n->begun_ns = sim_world_now(n->cluster->world);
        sim_node_start(n->machine, &program);
    }
}

static void stopped(void *data)
{
    struct fleet_node *n = data;
    n->node = NULL;
    n->stopping = false;
    oracle_counts(n->cluster->oracle)->node_stops++;
    env_loop_stop(n->env);
}

static void stop(struct env *env, void *data)
{
    struct fleet_node *n = data;
    oracle_trace(n->cluster->oracle, "cluster: n%u stops", n->i + 1);
    n->stopping = true;
    oracle_node_leaves(n->cluster->oracle, n->i);
    node_stop(n->node, STOP_LIMIT_MS, stopped, n);
}

void fleet_node_stop(struct fleet_node *n)
{
    if (n->node != NULL && !n->stopping && !sim_node_paused(n->machine)) {
        (void)sim_node_call(n->machine, stop, n);
    }
}

/* ---- clients --------------------------------------------------------------------------------------------------------- */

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
    if (!sim_node_running(m->machine)) {
        sim_node_start(m->machine, &program);
    }
}
