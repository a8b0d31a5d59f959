#include "node/cluster/cluster.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "node/cluster/cluster_params.h"
#include "node/cluster/growth.h"
#include "node/cluster/log_dirs.h"
#include "node/fsm/cluster_features.h"
#include "node/shard/shards_params.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal_recovery.h"

/* ---- messages of other nodes, and events of local replicas --------------------------------------------------- */

static void on_message(void *data, uint32_t node, uint64_t group, const uint8_t *header, size_t size,
                       struct entry **entries, size_t n)
{
    struct cluster *c = data;
    if (cluster_is_formed(c) && !c->closing && !c->refused && cluster_peers_is_member(c, node)) {
        shards_receive(c->shards, node, group, header, size, entries, n);
    }
}

static void on_control(void *data, uint32_t node, uint16_t call, const uint8_t *message, size_t size)
{
    struct cluster *c = data;
    if (c->closing || c->refused) {
        return;
    }
    if (call != CALL_FORM && call != CALL_JOIN && !cluster_peers_is_member(c, node)) {
        if (call == CALL_PEER_LEADERS && cluster_peers_find(c, node) != NULL) {
            cluster_peers_find(c, node)->ignored = true;
        }
        return; /* a node that is not a member may only ask to join */
    }
    switch (call) {
    case CALL_FORM:
        formation_receive(c, node, message, size);
        return;
    case CALL_JOIN:
    case CALL_METADATA_PROPOSE:
        cluster_calls_receive(c, node, call, message, size);
        return;
    case CALL_PEER_LEADERS:
        leaders_receive(c, node, message, size);
        return;
    case CALL_PEER_LOG_ENDS:
        log_ends_receive(c, node, message, size);
        return;
    case CALL_PEER_ASK:
        asks_receive(c, node, message, size);
        return;
    default:
        return; /* an unknown call of a newer node */
    }
}

static void on_died(void *data, uint32_t node, bool is_sure)
{
    struct cluster *c = data;
    if (c->shards != NULL && !c->closing) {
        shards_node_died(c->shards, node, is_sure);
    }
}

static const struct transport_ops transport_ops = {
    .message = on_message,
    .control = on_control,
    .link = cluster_peers_link,
    .died = on_died,
    .admit = cluster_peers_admit,
    .refused = cluster_peers_refused,
    .clock = clock_heard,
    .foreign_call = mismatch_foreign_call,
    .progress = starts_own_progress,
    .peer_progress = starts_peer_progress,
};

static int on_send(void *data, uint32_t node, bool urgent, uint64_t group, const uint8_t *header, size_t size,
                   struct entry *const *entries, size_t n)
{
    struct cluster *c = data;
    if (c->transport == NULL || c->refused) {
        return ERR_CLOSED;
    }
    return transport_send(c->transport, node, urgent ? TRANSPORT_URGENT : TRANSPORT_DATA, group, header, size, entries,
                          n);
}

static void on_leader(void *data, uint64_t group, uint64_t term, uint32_t node)
{
    leaders_note(data, group, term, node);
}

static void on_full(void *data, uint32_t shard, bool full)
{
    struct cluster *c = data;
    if (!c->closing && c->transport != NULL) {
        leaders_note_full(c, shard, full);
    }
}

static void on_replica_failed(void *data, uint64_t group, uint64_t replica, int err)
{
    struct cluster *c = data;
    c->ops->replica_failed(c->data, group, replica, err);
}

/* ---- turns --------------------------------------------------------------------------------------------------- */

void cluster_wake(struct cluster *c)
{
    if (!c->woken) {
        c->woken = true;
        env_wake(c->env);
    }
}

void cluster_refuse(struct cluster *c, int err, const char *text)
{
    char quoted[2 * ERRMSG_SIZE];
    if (c->refused) {
        return;
    }
    c->refused = true;
    c->refusal = err;
    snprintf(c->refusal_text, sizeof c->refusal_text, "%s", text);
    log_event(c->env->logger, LOG_ERROR, "node_refused", "node=%u err=%s text=%s", c->node, err_name(err),
              log_quote(quoted, sizeof quoted, c->refusal_text));
    if (err == ERR_STALE_BOOT && c->id.boot > 1) {
        starts_refused(c);
    }
    cluster_wake(c);
}

void cluster_on_refused(struct cluster *c, void (*cb)(void *data, int err, const char *text), void *data)
{
    c->on_refused = cb;
    c->on_refused_data = data;
    if (c->refused) {
        cluster_wake(c);
    }
}

void cluster_became_formed(struct cluster *c)
{
    c->became_formed = true;
    cluster_wake(c);
}

/* Makes the founders known as peers, until the metadata has newer addresses. */
static void note_founders(struct cluster *c)
{
    for (uint32_t i = 0; i < c->id.founders.n; i++) {
        const struct seed *founder = &c->id.founders.seeds[i];
        const struct seed *configured = seed_list_find(&c->formation.seeds, founder->node);
        if (founder->node != c->node && cluster_peers_find(c, founder->node) == NULL &&
            cluster_peers_note(c, founder->node, configured != NULL ? configured->address : founder->address) == NULL) {
            log_event(c->env->logger, LOG_WARN, "founder_not_dialled", "node=%u", founder->node);
        }
    }
}

static void be_formed(struct cluster *c)
{
    char errmsg[ERRMSG_SIZE] = "";
    note_founders(c);
    transport_set_replica(c->transport, c->id.metadata_replica);
    transport_set_cluster(c->transport, &c->id.cluster_id);
    if (c->metadata.group == NULL && metadata_open(c, errmsg) != 0) {
        cluster_refuse(c, ERR_CORRUPT, errmsg);
    }
}

static void turn(struct env_hook *hook)
{
    struct cluster *c = container_of(hook, struct cluster, hook);
    if (!c->woken) {
        return;
    }
    c->woken = false;
    if (c->closing) {
        return;
    }
    if (c->refused) {
        if (c->on_refused != NULL && !c->refusal_told) {
            c->refusal_told = true;
            c->on_refused(c->on_refused_data, c->refusal, c->refusal_text);
        }
        return;
    }
    if (c->became_formed) {
        c->became_formed = false;
        be_formed(c);
    }
    clock_turn(c);
    cluster_peers_turn(c);
    formation_turn(c);
    renew_turn(c);
    metadata_turn(c);
    ports_follow(c);
    cluster_calls_turn(c); /* its callbacks may close this node */
    if (c->closing) {
        return;
    }
    c->ops->turn(c->data);
    leaders_turn(c);
}

_Static_assert(CLUSTER_ALIVE_MS >= TRANSPORT_SILENT_MAX_MS, "a node counts as alive while it keeps its leaderships");

/* The groups of all shards go by what the links say about other nodes. */
static void tell_lives(struct cluster *c)
{
    struct transport_life lives[TRANSPORT_PEERS_MAX];
    size_t n = transport_lives(c->transport, lives, TRANSPORT_PEERS_MAX);

    transport_stands_still(c->transport, !shards_nodes(c->shards, lives, n));
}

static void tick(struct timer *timer)
{
    struct cluster *c = container_of(timer, struct cluster, tick);
    uint64_t now_ms = env_now_ms(c->env);

    env_timer_start(c->env, &c->tick, CLUSTER_TICK_MS);
    if (!c->refused) {
        tell_lives(c);
        condition_tick(c);
        clock_tick(c, now_ms);
        cluster_peers_tick(c, now_ms);
        starts_tick(c, now_ms);
        missed_tick(c, now_ms);
        mismatch_tick(c, now_ms);
        certificates_tick(c, now_ms);
        ports_follow(c);
        formation_tick(c, now_ms);
        join_tick(c, now_ms);
        metadata_tick(c, now_ms);
        cluster_calls_tick(c, now_ms);
        if (c->closing) { /* its callbacks may close this node */
            return;
        }
        leaders_tick(c, now_ms);
        log_limits_tick(c);
        quorum_tick(c);
        log_ends_tick(c, now_ms);
        asks_tick(c, now_ms);
        if (c->closing) {
            return;
        }
    }
    c->ops->tick(c->data, now_ms); /* must be last, because it may close this node */
}

/* ---- opening and closing ------------------------------------------------------------------------------------- */

static int take_params(struct cluster *c, const struct cluster_params *params, char *errmsg)
{
    c->env = params->env;
    c->pool = params->pool;
    c->node = params->node;
    c->version_max = params->version_max != 0 ? params->version_max : METADATA_COMMAND_VERSION;
    c->ops = params->ops;
    c->data = params->data;
    if (params->rack != NULL && strlen(params->rack) >= sizeof c->rack) {
        snprintf(errmsg, ERRMSG_SIZE, "rack: %.40s... is too long; allowed: up to %zu bytes", params->rack,
                 sizeof c->rack - 1);
        return ERR_CONFIG;
    }
    snprintf(c->rack, sizeof c->rack, "%s", params->rack == NULL ? "" : params->rack);
    if (params->n_listeners > METADATA_LISTENERS_MAX || params->n_seeds > CLUSTER_SEEDS_MAX) {
        snprintf(errmsg, ERRMSG_SIZE, "listeners or seeds: too many; allowed: %d and %d", METADATA_LISTENERS_MAX,
                 CLUSTER_SEEDS_MAX);
        return ERR_CONFIG;
    }
    c->n_listeners = params->n_listeners;
    memcpy(c->listeners, params->listeners, sizeof c->listeners);
    memcpy(c->http_address, params->http_address, sizeof c->http_address);
    /* The address that other nodes dial: peer.advertised, or this node's address in the list of seeds, or the bound
     * address (see below). */
    for (uint32_t i = 0; i < params->n_seeds && params->peer_advertised == NULL; i++) {
        if (params->seeds[i].node == params->node) {
            snprintf(c->advertised, sizeof c->advertised, "%s", params->seeds[i].address);
        }
    }
    if (params->peer_advertised != NULL) {
        snprintf(c->advertised, sizeof c->advertised, "%s", params->peer_advertised);
    }
    return 0;
}

/* Runs before any replica is resumed: checks that the logs and the metadata replica are those that the identity
 * names. */
static int on_recovered(void *data, struct shards *set, char *errmsg)
{
    struct cluster *c = data;
    struct uuid wals[SHARDS_MAX];
    int rv;

    for (uint32_t i = 0; i < shards_count(set); i++) {
        wals[i] = shard_recovery(shards_at(set, i))->wal_uuid;
    }
    rv = growth_prepare_logs(&c->id, set, errmsg);
    if (rv != 0) {
        return rv;
    }
    rv = identity_check_wals(&c->id, wals, shards_count(set), errmsg);
    if (rv == ERR_DISK_WIPED && renew_missing_logs(c, set)) {
        int cause = (int)(strrchr(errmsg, ';') - errmsg); /* its advice is for a log that is not empty */
        snprintf(c->new_logs_text, sizeof c->new_logs_text,
                 "%.*s; bring that back, or if it is lost for good, run \"cairn node replace %u\"", cause, errmsg, c->node);
        rv = 0;
    }
    return rv != 0 ? rv : metadata_check_log(c, shard_wal(shards_at(set, 0)), errmsg);
}

static const struct shards_ops shards_ops = {
    .send = on_send,
    .leader = on_leader,
    .full = on_full,
    .failed = on_replica_failed,
    .recovered = on_recovered,
};

static int open_shards(struct cluster *c, const struct cluster_params *params, char *errmsg)
{
    char paths[SHARDS_MAX][LOG_DIRS_PATH_SIZE];
    struct shards_params shards_params = {
        .env = c->env,
        .parallel = params->n_log_dirs > 1 ? params->parallel : NULL,
        .count = params->shards,
        .node = c->node,
        .pool = c->pool,
        .log_file_bytes = params->log_file_bytes,
        .log_max_is_auto = params->log_max_is_auto,
        .log_reserve_bytes = params->log_reserve_bytes,
        .log_tuning = params->log_tuning,
        .cache_max_bytes = params->cache_max_bytes / params->shards,
        .bucket_cache_bytes = params->bucket_cache_bytes / params->shards,
        .producer_max_bytes = params->producer_max_bytes,
        .compaction_max_bytes = params->compaction_max_bytes,
        .schedule_max_bytes = params->schedule_max_bytes,
        /* lower than the limit where clients wait, and much lower than the limit where peers wait */
        .memory_pressure_bytes = params->peer_receive_max_bytes / 8 * 5,
        .election_timeout_ms = params->election_timeout_ms,
        .heartbeat_ms = params->heartbeat_ms,
        .crowd_groups = params->crowd_groups,
        .clock = &c->clock.shared,
        .snapshots = params->snapshots,
        .groups = params->groups,
        .replay_bytes_per_s = params->replay_bytes_per_s,
        .inspect_workers = params->inspect_workers / params->shards,
        .retention_check_ms = params->retention_check_ms,
        .ops = &shards_ops,
        .data = c,
    };

    c->log_limits = (struct log_limits){.max_bytes = params->log_max_bytes,
                                        .compresses = !params->log_tuning.plain_runs,
                                        .reserve_bytes = params->log_reserve_bytes,
                                        .is_auto = params->log_max_is_auto};
    log_limits_measure(&c->log_limits, &c->id);
    for (uint32_t i = 0; i < params->shards; i++) {
        shards_params.logs[i].path = log_dirs_path(&c->id, i, paths[i]);
        shards_params.logs[i].max_bytes = log_limits_bytes(&c->log_limits, i);
        shards_params.logs[i].disk = log_dirs_disk(&c->id, i);
    }
    return shards_open(&shards_params, &c->shards, errmsg);
}

static bool wildcard(const char *address)
{
    return strncmp(address, "0.0.0.0:", 8) == 0 || strncmp(address, "[::]:", 5) == 0;
}

/* Binds the port before anything is written, so that a busy port changes nothing on disk, however often the node is
 * started. */
static int bind_peer_port(struct cluster *c, const struct cluster_params *params, struct env_listener **out,
                          char *errmsg)
{
    if (c->advertised[0] == '\0' && wildcard(params->peer_listen)) {
        snprintf(errmsg, ERRMSG_SIZE,
                 "peer.listen = %.64s: other nodes cannot connect to this address; set peer.advertised to the address "
                 "that they reach this node at",
                 params->peer_listen);
        return ERR_CONFIG;
    }
    return env_bind(c->env, params->peer_listen, out, errmsg);
}

/* Takes over @listener. */
static int open_transport(struct cluster *c, const struct cluster_params *params, struct env_listener *listener,
                          char *errmsg)
{
    struct transport_identity self = {.node = c->node,
                                      .disk_id = c->id.disk_id,
                                      .cluster_id = c->id.cluster_id,
                                      .boot = c->id.boot,
                                      .metadata_replica = c->id.metadata_replica};
    struct transport_params transport_params = {
        .env = c->env,
        .pool = c->pool,
        .self = &self,
        .io = params->io,
        .listener = listener,
        .receive_max_bytes = params->peer_receive_max_bytes,
        .confirm_callers = true,
        .silent_ms = params->failure_detection_ms,
        .ops = &transport_ops,
        .data = c,
    };
    int rv;

    snprintf(self.peer_address, sizeof self.peer_address, "%s", c->advertised);
    rv = transport_open(&transport_params, &c->transport, errmsg);
    if (rv == 0 && c->advertised[0] == '\0') {
        snprintf(c->advertised, sizeof c->advertised, "%s", transport_address(c->transport));
    }
    return rv;
}

static void dial_first_peers(struct cluster *c)
{
    for (uint32_t i = 0; i < c->formation.seeds.n; i++) {
        const struct seed *seed = &c->formation.seeds.seeds[i];
        if (seed->node != c->node && cluster_peers_note(c, seed->node, seed->address) == NULL) {
            log_event(c->env->logger, LOG_WARN, "seed_not_dialled", "node=%u", seed->node);
        }
    }
    if (cluster_is_formed(c)) {
        starts_dial(c);
        note_founders(c);
    }
}

static void cluster_free(struct cluster *c)
{
    cluster_calls_free(c);
    leaders_free(c);
    log_ends_free(c);
    cluster_peers_free(c);
    certificates_free(c);
    free(c->starts.data);
    protobuf_c_message_free_unpacked(c->starts.loaded, NULL);
    state_copy_close(&c->metadata.copy, &metadata_fsm_kind);
    metadata_fsm_free(ROUTING_WRITE(c->shards, c->metadata.fsm));
    metadata_fsm_free(c->metadata.successor);
    free(c);
}

int cluster_open(const struct cluster_params *params, struct cluster **out, char *errmsg)
{
    struct identity_params identity = {.env = params->env,
                                       .dir = params->data_dir,
                                       .log_dirs = params->log_dirs,
                                       .n_log_dirs = params->n_log_dirs,
                                       .node = params->node,
                                       .shards = params->shards,
                                       .forget_pledge = params->forget_pledge};
    struct cluster *c = calloc(1, sizeof *c);
    struct env_listener *listener;
    char text[UUID_TEXT_SIZE];
    int rv = ERR_NOMEM;

    snprintf(errmsg, ERRMSG_SIZE, "out of memory");
    if (c == NULL) {
        return ERR_NOMEM;
    }
    c->env = params->env;
    clock_init(c);
    cluster_calls_init(c);
    leaders_init(c);
    log_ends_init(c);
    asks_init(c);
    narrow_init(c);
    timer_init(&c->tick, tick);
    ROUTING_WRITE(c->shards, c->metadata.fsm) = metadata_fsm_new();
    if (c->metadata.fsm == NULL) {
        goto err_after_alloc;
    }
    rv = take_params(c, params, errmsg);
    if (rv != 0) {
        goto err_after_alloc;
    }
    rv = bind_peer_port(c, params, &listener, errmsg);
    if (rv != 0) {
        goto err_after_alloc;
    }
    rv = identity_open(&c->id, &identity, errmsg);
    if (rv != 0) {
        goto err_after_bind;
    }
    rv = formation_open(c, params, errmsg);
    if (rv != 0) {
        goto err_after_identity;
    }
    rv = open_transport(c, params, listener, errmsg);
    if (rv != 0) {
        identity_close(&c->id);
        goto err_after_alloc;
    }
    starts_open(c);
    rv = ports_open(c, &params->tls, errmsg);
    if (rv == 0) {
        rv = open_shards(c, params, errmsg);
    }
    if (rv != 0) {
        goto err_after_transport;
    }
    starts_recovered(c);
    mismatch_resume_probation(c);
    dial_first_peers(c);
    if (cluster_is_formed(c)) {
        rv = metadata_open(c, errmsg);
        if (rv != 0) {
            goto err_after_shards;
        }
    }
    rv = transport_listen(c->transport, errmsg); /* until now peers were refused, because the logs were being read */
    if (rv != 0) {
        goto err_after_shards;
    }
    c->started_ms = env_now_ms(c->env);
    c->hook.run = turn;
    env_hook_add_at(c->env, &c->hook, ENV_PHASE_DECIDE);
    env_timer_start(c->env, &c->tick, CLUSTER_TICK_MS);
    cluster_wake(c);
    log_event(c->env->logger, LOG_INFO, "node_opened", "node=%u disk=%s boot=%llu formed=%d pledged=%d peer=%s",
              c->node, uuid_format(&c->id.disk_id, text), (unsigned long long)c->id.boot, cluster_is_formed(c),
              c->id.pledge.n > 0, c->advertised);
    *out = c;
    return 0;
err_after_shards: /* replicas are already being resumed on running loops, so the process ends as in a crash */
    env_fatal(c->env, errmsg);
err_after_transport:
    transport_close(c->transport, NULL, NULL); /* ends by itself */
    identity_close(&c->id);
    goto err_after_alloc;
err_after_identity:
    identity_close(&c->id);
err_after_bind:
    env_listener_close(c->env, listener);
err_after_alloc:
    cluster_free(c);
    return rv;
}

/* The order of closing: no new work, the metadata group, waiting calls, the logs, the links, the lock. */
static void links_closed(void *data)
{
    struct cluster *c = data;
    void (*closed)(void *data) = c->closed;
    void *closed_data = c->closed_data;

    if (starts_wait(c, links_closed)) {
        return;
    }
    cluster_calls_end(c); /* requests that the other parts have ended may have made calls, and no turn reports those */
    identity_close(&c->id);
    cluster_free(c);
    if (closed != NULL) {
        closed(closed_data);
    }
}

static void logs_closed(void *data)
{
    struct cluster *c = data;
    c->shards = NULL;
    transport_close(c->transport, links_closed, c);
}

void cluster_close(struct cluster *c, void (*closed)(void *data), void *data)
{
    assert(!c->closing);
    c->closing = true;
    c->closed = closed;
    c->closed_data = data;
    env_timer_stop(c->env, &c->tick);
    env_hook_remove(&c->hook);
    c->metadata.leading = false;
    c->metadata.ready = false;
    if (c->metadata.group != NULL) {
        group_close(c->metadata.group);
        c->metadata.group = NULL;
    }
    cluster_calls_end(c);
    log_ends_end(c);
    asks_end(c);
    shards_close(c->shards, logs_closed, c);
}

void cluster_abandon(struct cluster *c)
{
    shards_abandon(c->shards);
    c->shards = NULL;
    transport_abandon(c->transport);
    cluster_free(c);
}

/* ---- accessors ----------------------------------------------------------------------------------------------- */

bool cluster_refused(const struct cluster *c)
{
    return c->refused;
}

bool cluster_formed(const struct cluster *c)
{
    return cluster_is_formed(c);
}

const struct uuid *cluster_uuid(const struct cluster *c)
{
    return &c->id.cluster_id;
}

const struct cluster_listener *cluster_listeners(const struct cluster *c, uint32_t *n)
{
    *n = c->n_listeners;
    return c->listeners;
}

uint32_t cluster_self(const struct cluster *c)
{
    return c->node;
}

const struct uuid *cluster_disk(const struct cluster *c)
{
    return &c->id.disk_id;
}

const char *cluster_data_dir(const struct cluster *c)
{
    return c->id.dir;
}

const char *cluster_log_dir(const struct cluster *c, uint32_t shard)
{
    return identity_log_dir(&c->id, shard);
}

bool cluster_has_log_dirs(const struct cluster *c)
{
    return c->id.has_log_dirs;
}

struct shards *cluster_shards(struct cluster *c)
{
    return c->shards;
}

struct transport *cluster_transport(struct cluster *c)
{
    return c->transport;
}

const char *cluster_peer_address(const struct cluster *c)
{
    return transport_address(c->transport);
}
