#include "tests/sim/fleet/fleet_node.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "node/cluster/cluster_internal.h"
#include "node/service/task/task.h"
#include "node/shard/shard_internal.h"
#include "raft/transport/internal.h"
#include "tests/sim/oracle/oracle.h"

#define STOP_LIMIT_MS 1000
#define RESTART_AFTER_NS (200 * SIM_MS)
#define REFUSALS_MAX 3 /* after this many failed starts, the node is not started again */

struct cluster *fleet_node_cluster(const struct fleet_node *n)
{
    if (n->control != NULL) {
        return control_cluster(n->control);
    }
    return n->node != NULL ? node_cluster(n->node) : NULL;
}

const struct metadata_fsm *fleet_node_metadata(const struct fleet_node *n)
{
    struct cluster *cluster = fleet_node_cluster(n);

    return cluster != NULL ? cluster_metadata(cluster) : NULL;
}

struct shards *fleet_node_shards(const struct fleet_node *n)
{
    struct cluster *cluster = fleet_node_cluster(n);

    return cluster != NULL ? cluster_shards(cluster) : NULL;
}

/* ---- the oracles ---- */

void fleet_node_rots(struct fleet_node *n)
{
    n->rotten = true;
    oracle_node_rots(n->sim->oracle, n->i);
}

bool fleet_node_flip_bit(struct fleet_node *n, const char *path, uint64_t offset, unsigned bit)
{
    fleet_node_rots(n);
    return sim_node_flip_bit(n->machine, path, offset, bit);
}

void fleet_node_swap_disk(struct fleet_node *n)
{
    sim_node_put_back_copy(n->machine);
    n->copied = !n->copied;
}

/* An old copy has lost what it had promised: all that counts is that nobody hears it. */
static bool follows_history(const struct fleet_node *n)
{
    return !n->copied && (n->sim->oracles_off & FLEET_ORACLE_HISTORY) == 0;
}

/* The disk has lied, or did not return data, which cannot be told apart from damage. From now on, the node may
 * notice this at any time. */
static void note_lies(struct fleet_node *n)
{
    if (!n->rotten && (sim_node_lies(n->machine) > 0 || sim_node_reads_failed(n->machine) > 0)) {
        fleet_node_rots(n);
    }
}

/* True if what the disk did explains why the node ends. */
static bool disk_explains(struct fleet_node *n)
{
    note_lies(n);
    return n->rotten || sim_node_disk_errors(n->machine) > 0;
}

/* Elections follow at once, so a node that lives may not count as dead. (Transports tell it at the end of the turn. If
 * the peer was met again, its next start has proved the death.) */
static void check_deaths(const struct fleet_node *n)
{
    const struct transport *t = cluster_transport(fleet_node_cluster(n));

    for (const struct peer *peer = t->reports ? t->peers : NULL; peer != NULL; peer = peer->hh.next) {
        const struct fleet_node *other = peer->node <= n->sim->config.nodes ? &n->sim->nodes[peer->node - 1] : n;
        bool counts_anew = other->replaced || other->wiped; /* its starts */
        if (peer->life.died && peer->life.is_sure && !peer->life.met && other != n && fleet_node_cluster(other) != NULL &&
            !other->stopping && !counts_anew && fleet_node_cluster(other)->id.boot == peer->life.boot) {
            oracle_violation(n->sim->oracle, "node %u counts node %u as dead, which lives", n->id, peer->node);
        }
    }
}

static void look(struct fleet_hook *h)
{
    struct fleet_node *n = h->node;
    struct cluster *cluster = fleet_node_cluster(n);

    note_lies(n);
    /* When a shard closes, it removes its hook before its groups close. */
    if (cluster != NULL && cluster->shards != NULL && !list_empty(&h->shard->hook.link)) {
        if (!follows_history(n)) {
            oracle_turn_without_history(n->sim->oracle, n->i, h->shard);
            return;
        }
        oracle_turn(n->sim->oracle, n->i, cluster, h->shard);
        if (h->shard->id == 0) {
            check_deaths(n);
        }
    }
}

/* Messages to peers and clients leave after this point. The turn may still die in the flush that follows. */
static void on_submitted(struct env_hook *hook)
{
    struct fleet_hook *h = container_of(hook, struct fleet_hook, submitted);
    struct fleet_node *n = h->node;

    look(h);
    if (h == &n->hooks[0] && fleet_node_cluster(n) != NULL && n->sim->config.ops->turn != NULL) {
        n->sim->config.ops->turn(n);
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

static void watch(struct fleet_node *n)
{
    struct shards *shards = cluster_shards(fleet_node_cluster(n));

    if (follows_history(n)) {
        oracle_node_started(n->sim->oracle, n->i, fleet_node_cluster(n));
    }
    for (uint32_t s = 0; s < shards_count(shards); s++) {
        struct fleet_hook *h = &n->hooks[s];
        *h = (struct fleet_hook){
            .submitted = {.run = on_submitted}, .last = {.run = on_last}, .node = n, .shard = shards_at(shards, s)};
        env_hook_add_at(shard_env(h->shard), &h->submitted, ENV_PHASE_SUBMIT);
        env_hook_add_at(shard_env(h->shard), &h->last, ENV_PHASE_LAST);
    }
}

/* ---- a node's life ---- */

/* The parameters of one start, with the strings that they point to. */
struct start {
    struct node_params params;
    char peer[ENV_ADDRESS_MAX];
};

static void fill_params(const struct fleet_node *n, struct start *s)
{
    struct node_params *p = &s->params;
    struct cluster_params *cluster = &p->control.cluster;
    const char *host = sim_node_host(n->machine);

    p->env = n->env;
    p->version = "sim";
    p->n_listeners = 1;
    (void)snprintf(p->listeners[0].name, sizeof p->listeners[0].name, "client");
    (void)snprintf(p->listeners[0].address, sizeof p->listeners[0].address, "%s:%d", host, FLEET_CLIENT_PORT);
    p->memory_max_bytes = 192U << 20;
    p->connections_max = 1000;
    p->idle_timeout_ms = 600000;
    (void)snprintf(s->peer, sizeof s->peer, "%s:%d", host, FLEET_PEER_PORT);
    *cluster = (struct cluster_params){
        .data_dir = "/var/cairn",
        .node = n->id,
        .rack = n->rack != NULL ? n->rack : "",
        .peer_listen = s->peer,
        .shards = n->shards != 0 ? n->shards : 1,
        .log_dirs = n->log_dirs,
        .n_log_dirs = n->n_log_dirs,
        .log_file_bytes = 1U << 20,
        .log_max_bytes = n->log_max_bytes != 0 ? n->log_max_bytes : 2ULL << 30,
        .log_reserve_bytes = 1U << 20,
        .cache_max_bytes = 4U << 20,
        .peer_receive_max_bytes = 256U << 20,
        .failure_detection_ms = n->failure_detection_ms,
        .forget_pledge = n->forget_pledge,
    };
    while (cluster->n_seeds < CLUSTER_SEEDS_MAX && n->seeds[cluster->n_seeds] != 0) {
        struct cluster_seed *seed = &cluster->seeds[cluster->n_seeds];
        seed->node = n->seeds[cluster->n_seeds++];
        (void)snprintf(seed->address, sizeof seed->address, "%c%u:%d", host[0], seed->node, FLEET_PEER_PORT);
    }
}

static int open_control(struct fleet_node *n, struct node_params *p)
{
    struct cluster_params *cluster = &p->control.cluster;

    n->pool = buf_pool_new(1U << 20);
    assert(n->pool != NULL);
    cluster->env = n->env;
    cluster->pool = n->pool;
    cluster->n_listeners = 1;
    (void)snprintf(cluster->listeners[0].name, sizeof cluster->listeners[0].name, "%s", p->listeners[0].name);
    (void)snprintf(cluster->listeners[0].address, sizeof cluster->listeners[0].address, "%s", p->listeners[0].address);
    return control_open(&p->control, &n->control, n->text);
}

static void on_refused(void *data, int err, const char *text)
{
    struct fleet_node *n = data;
    const struct fleet_ops *ops = n->sim->config.ops;
    struct oracle *o = n->sim->oracle;

    n->refusal = err;
    (void)snprintf(n->text, sizeof n->text, "%s", text);
    note_lies(n);
    if (ops->refused != NULL && ops->refused(n, err)) {
        return;
    }
    if (!n->rotten || err == ERR_STALE_BOOT) { /* damage never makes a disk look like an old copy */
        oracle_violation(o, "node %u: refuses to go on: %s: %s", n->id, err_name(err), text);
    }
    oracle_trace(o, "cluster: %s refuses to go on: %s: %s", sim_node_host(n->machine), err_name(err), text);
    oracle_counts(o)->rot_refused++;
    n->refused = true;
}

static void start_failed(struct fleet_node *n, bool is_expected)
{
    struct oracle *o = n->sim->oracle;

    oracle_trace(o, "cluster: %s does not start: %s: %s", sim_node_host(n->machine), err_name(n->open_error), n->text);
    if (!is_expected && n->rotten) {
        n->refused = true;
        n->refusals++;
        oracle_counts(o)->rot_refused++;
    } else if (!is_expected && !disk_explains(n)) {
        oracle_violation(o, "node %u does not start: %s: %s", n->id, err_name(n->open_error), n->text);
    }
    env_loop_stop(n->env);
}

static void start(struct env *env, void *data)
{
    struct fleet_node *n = data;
    const struct fleet_config *config = &n->sim->config;
    struct start s = {0};

    n->env = env;
    n->stopping = false;
    n->refused = false;
    note_lies(n);
    fill_params(n, &s);
    if (config->ops->configure != NULL) {
        config->ops->configure(n, &s.params);
    }
    n->open_error = config->control_only ? open_control(n, &s.params) : node_open(&s.params, &n->node, n->text);
    bool is_expected = config->ops->opened != NULL && config->ops->opened(n, n->open_error);
    if (n->open_error != 0) {
        start_failed(n, is_expected);
        return;
    }
    cluster_on_refused(fleet_node_cluster(n), on_refused, n);
    watch(n);
}

static void restart(struct sim_world *world, void *data)
{
    struct fleet_node *n = data;

    if (n->restart) {
        fleet_node_start(n);
    }
}

static void ended(struct sim_node *machine, enum sim_end how, void *data)
{
    static const char *const hows[] = {"", "exit", "fatal", "kill", "power"};
    struct fleet_node *n = data;
    struct sim_cluster *sim = n->sim;
    const char *reason = how == SIM_END_FATAL ? sim_node_fatal_reason(machine) : "";

    oracle_trace(sim->oracle, "cluster: %s ends: %s %s", sim_node_host(machine), hows[how], reason);
    if (how == SIM_END_FATAL && !disk_explains(n)) {
        oracle_violation(sim->oracle, "node %u: fatal: %s", n->id, reason);
    }
    oracle_counts(sim->oracle)->fatals += how == SIM_END_FATAL;
    if (sim->config.ops->ended != NULL) {
        sim->config.ops->ended(n);
    }
    if (n->restart) {
        sim_world_at(sim->world, sim_world_now(sim->world) + RESTART_AFTER_NS, restart, n);
    }
    if (fleet_node_cluster(n) != NULL && !n->stopping && follows_history(n)) {
        oracle_node_ended(sim->oracle, n->i, fleet_node_cluster(n));
        if ((sim->oracles_off & FLEET_ORACLE_ORPHANS) == 0) {
            oracle_check_orphans(sim->oracle, n->i, fleet_node_cluster(n));
        }
    }
    if (n->node != NULL && !n->stopping) { /* a node that was closing is only half there, so it is not freed */
        node_abandon(n->node);
    }
    if (n->control != NULL) {
        control_abandon(n->control);
    }
    if (n->pool != NULL) {
        buf_pool_free(n->pool);
    }
    n->node = NULL;
    n->control = NULL;
    n->pool = NULL;
}

bool fleet_node_is_destroyed(const struct fleet_node *n)
{
    return n->refusals >= REFUSALS_MAX;
}

void fleet_node_start(struct fleet_node *n)
{
    if (sim_node_running(n->machine) || fleet_node_is_destroyed(n) || n->away) {
        return;
    }
    oracle_trace(n->sim->oracle, "cluster: %s starts", sim_node_host(n->machine));
    n->begun_ns = sim_world_now(n->sim->world);
    n->open_error = 0;
    n->refusal = 0;
    n->text[0] = '\0';
    n->stopped = false;
    sim_node_start(n->machine, &(struct sim_program){start, ended, n});
}

static void stopped(void *data)
{
    struct fleet_node *n = data;

    n->node = NULL;
    n->control = NULL;
    n->stopping = false;
    n->stopped = true;
    oracle_counts(n->sim->oracle)->node_stops++;
    env_loop_stop(n->env);
}

void fleet_node_close(struct fleet_node *n)
{
    oracle_trace(n->sim->oracle, "cluster: %s stops", sim_node_host(n->machine));
    n->stopping = true;
    oracle_node_leaves(n->sim->oracle, n->i);
    if (n->control != NULL) {
        control_close(n->control, stopped, n);
    } else {
        node_stop(n->node, n->stop_limit_ms != 0 ? n->stop_limit_ms : STOP_LIMIT_MS, stopped, n);
    }
}

static void stop(struct env *env, void *data)
{
    fleet_node_close(data);
}

void fleet_node_stop(struct fleet_node *n)
{
    if (fleet_node_cluster(n) != NULL && !n->stopping && !sim_node_paused(n->machine)) {
        (void)sim_node_call(n->machine, stop, n);
    }
}

/* ---- the cluster ---- */

static void write_log(void *data, struct sim_node *machine, const char *line, size_t length)
{
    struct sim_cluster *sim = data;

    oracle_trace(sim->oracle, "%s: %.*s", sim_node_host(machine), (int)length, line);
    if (sim->config.ops->log != NULL) {
        sim->config.ops->log(sim->config.data, line, length);
    }
}

static struct sim_world *make_world(struct sim_cluster *sim)
{
    struct sim_params params;

    sim_params_default(&params);
    if (sim->config.params != NULL) {
        params = *sim->config.params;
    }
    if (sim->config.trace && params.log_level < LOG_INFO) {
        params.log_level = LOG_INFO;
    }
    params.log_write = write_log;
    params.log_data = sim;
    return sim_world_new(sim->config.seed, &params);
}

struct sim_cluster *fleet_open(const struct fleet_config *config)
{
    static const struct fleet_ops no_ops;
    struct sim_cluster *sim = calloc(1, sizeof *sim + config->nodes * sizeof *sim->nodes);

    assert(sim != NULL);
    assert(config->nodes <= CLUSTER_SEEDS_MAX);
    sim->config = *config;
    sim->config.ops = config->ops != NULL ? config->ops : &no_ops;
    sim->config.trace = config->trace || getenv("CAIRN_TEST_LOG") != NULL;
    sim->world = config->world != NULL ? config->world : make_world(sim);
    sim->oracle = oracle_new(sim->world, config->seed, config->nodes);
    oracle_set_trace(sim->oracle, sim->config.trace);
    if (!config->has_workload) {
        oracle_expect_scripts(sim->oracle);
    }
    for (unsigned i = 0; i < config->nodes; i++) {
        struct fleet_node *n = &sim->nodes[i];
        char host[SIM_HOST_MAX];

        (void)snprintf(host, sizeof host, "%c%u", config->world != NULL ? config->host_letter : 'n', i + 1);
        n->sim = sim;
        n->i = i;
        n->id = i + 1;
        (void)snprintf(n->admin_address, sizeof n->admin_address, "%s:%d", host, FLEET_ADMIN_PORT);
        for (unsigned k = 0; k < config->nodes; k++) {
            n->seeds[k] = k + 1;
        }
        standin_init(&n->certificates);
        n->machine = sim_node_new(sim->world, host);
        sim_node_make_dirs(n->machine, "/var");
        if (config->starts) {
            fleet_node_start(n);
        }
    }
    return sim;
}

void fleet_free(struct sim_cluster *sim)
{
    for (unsigned i = 0; i < sim->config.nodes; i++) {
        sim->nodes[i].restart = false;
        sim_node_kill(sim->nodes[i].machine, SIM_END_KILL);
    }
    if (sim->config.world == NULL) {
        sim_world_free(sim->world);
    }
    oracle_free(sim->oracle);
    free(sim);
}
