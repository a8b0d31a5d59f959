#include "tests/unit/node/node_fleet.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void on_log(void *data, struct sim_node *machine, const char *line, size_t length)
{
    struct fleet *cl = data;
    cl->not_opened += strstr(line, "replica_not_opened") != NULL;
    if (getenv("CLUSTER_LOG") != NULL) {
        fprintf(stderr, "%12.6f %s %.*s\n", (double)sim_world_now(cl->world) / 1e9, sim_node_host(machine), (int)length,
                line);
    }
}

void fleet_init(struct fleet *cl, uint64_t seed, uint32_t n)
{
    struct sim_params params;
    memset(cl, 0, sizeof *cl);
    sim_params_default(&params);
    params.log_level = getenv("CLUSTER_LOG") != NULL ? LOG_INFO : LOG_ERROR;
    params.log_write = on_log;
    params.log_data = cl;
    cl->world = sim_world_new(seed, &params);
    cl->n = n;
    for (uint32_t i = 0; i < n; i++) {
        struct fleet_node *node = &cl->nodes[i];
        char host[SIM_HOST_MAX];
        snprintf(host, sizeof host, "n%u", i + 1);
        node->cluster = cl;
        node->id = i + 1;
        node->machine = sim_node_new(cl->world, host);
        node->shards = 1;
        sim_node_make_dirs(node->machine, "/var");
    }
    cluster_seeds(cl, n);
}

void fleet_close(struct fleet *cl)
{
    for (uint32_t i = 0; i < cl->n; i++) {
        cl->nodes[i].restart = false;
    }
    sim_world_free(cl->world);
}

void cluster_seeds(struct fleet *cl, uint32_t n_seeds)
{
    for (uint32_t i = 0; i < cl->n; i++) {
        memset(cl->nodes[i].seeds, 0, sizeof cl->nodes[i].seeds);
        for (uint32_t s = 0; s < n_seeds; s++) {
            cl->nodes[i].seeds[s] = s + 1;
        }
    }
}

struct fleet_node *fleet_node(struct fleet *cl, uint32_t id)
{
    assert(id >= 1 && id <= cl->n);
    return &cl->nodes[id - 1];
}

/* ---- a node's life ------------------------------------------------------------------------------------------- */

static void on_closed(void *data)
{
    struct fleet_node *node = data;
    node->control = NULL;
    node->closed = true;
    env_loop_stop(sim_node_env(node->machine));
}

static void on_refused(void *data, int err, const char *text)
{
    struct fleet_node *node = data;
    node->refusal = err;
    snprintf(node->text, sizeof node->text, "%s", text);
    control_close(node->control, on_closed, node);
}

static void on_start(struct env *env, void *data)
{
    struct fleet_node *node = data;
    struct control_params params = {
        .cluster.env = env,
        .cluster.data_dir = "/var/cairn",
        .cluster.node = node->id,
        .cluster.rack = node->rack,
        .cluster.shards = node->shards,
        .cluster.log_file_bytes = node->cluster->log_file_bytes != 0 ? node->cluster->log_file_bytes : 1u << 20,
        .cluster.log_tuning = node->cluster->log_tuning,
        .cluster.snapshots = node->cluster->snapshots,
        .cluster.log_max_bytes = node->cluster->log_max_bytes != 0 ? node->cluster->log_max_bytes : 1u << 30,
        .cluster.log_reserve_bytes = 1u << 20,
        .cluster.cache_max_bytes = 4u << 20,
        .cluster.peer_receive_max_bytes = 64u << 20,
        .default_replication = 3,
        .cluster.forget_pledge = node->forget_pledge,
    };
    char listen[ENV_ADDRESS_MAX];

    snprintf(listen, sizeof listen, "n%u:9000", node->id);
    params.cluster.peer_listen = listen;
    for (uint32_t i = 0; i < CLUSTER_NODES_MAX && node->seeds[i] != 0; i++) {
        params.cluster.seeds[i].node = node->seeds[i];
        snprintf(params.cluster.seeds[i].address, sizeof params.cluster.seeds[i].address, "n%u:9000", node->seeds[i]);
        params.cluster.n_seeds++;
    }
    params.cluster.n_listeners = 1;
    snprintf(params.cluster.listeners[0].name, sizeof params.cluster.listeners[0].name, "native");
    snprintf(params.cluster.listeners[0].address, sizeof params.cluster.listeners[0].address, "n%u:9100", node->id);
    node->pool = buf_pool_new(1u << 20);
    assert(node->pool != NULL);
    params.cluster.pool = node->pool;
    node->open_error = control_open(&params, &node->control, node->text);
    if (node->open_error != 0) {
        env_loop_stop(env);
        return;
    }
    cluster_on_refused(node->control->cluster, on_refused, node);
}

static void start_again(struct sim_world *world, void *data)
{
    struct fleet_node *node = data;
    (void)world;
    if (node->restart && !sim_node_running(node->machine)) {
        fleet_start(node->cluster, node->id);
    }
}

static void on_ended(struct sim_node *machine, enum sim_end how, void *data)
{
    struct fleet_node *node = data;
    (void)how;
    if (node->control != NULL) {
        control_abandon(node->control);
        node->control = NULL;
    }
    if (node->pool != NULL) {
        buf_pool_free(node->pool);
        node->pool = NULL;
    }
    if (node->restart) {
        struct sim_world *world = sim_node_world(machine);
        sim_world_at(world, sim_world_now(world) + 200 * SIM_MS, start_again, node);
    }
}

void fleet_start(struct fleet *cl, uint32_t id)
{
    struct fleet_node *node = fleet_node(cl, id);
    struct sim_program program = {.start = on_start, .ended = on_ended, .data = node};
    node->open_error = 0;
    node->refusal = 0;
    node->closed = false;
    node->text[0] = '\0';
    sim_node_start(node->machine, &program);
}

void fleet_kill(struct fleet *cl, uint32_t id, enum sim_end how)
{
    sim_node_kill(fleet_node(cl, id)->machine, how);
}

void fleet_wipe(struct fleet *cl, uint32_t id)
{
    struct fleet_node *node = fleet_node(cl, id);
    assert(!sim_node_running(node->machine));
    sim_node_wipe_disk(node->machine);
    sim_node_make_dirs(node->machine, "/var");
}

/* ---- running ------------------------------------------------------------------------------------------------- */

struct wait {
    struct fleet *cl;
    bool (*holds)(struct fleet *cl, void *data);
    void *data;
};

/* There must never be two clusters, each with a majority and an id of its own. */
static void look(struct fleet *cl)
{
    for (uint32_t i = 0; i < cl->n; i++) {
        const struct control *c = cl->nodes[i].control;
        uint32_t k = 0;
        if (c == NULL || !c->cluster->metadata.ready) {
            continue;
        }
        while (k < cl->n_working && !uuid_equal(&cl->working[k], &c->cluster->id.cluster_id)) {
            k++;
        }
        if (k == cl->n_working) {
            assert(cl->n_working < CLUSTER_FOUNDED_MAX);
            cl->working[cl->n_working++] = c->cluster->id.cluster_id;
        }
    }
}

static bool looked(void *data)
{
    struct wait *wait = data;
    look(wait->cl);
    return wait->holds != NULL && wait->holds(wait->cl, wait->data);
}

bool fleet_run_until(struct fleet *cl, bool (*holds)(struct fleet *cl, void *data), void *data, uint64_t limit_ms)
{
    struct wait wait = {cl, holds, data};
    return sim_world_run_until_true(cl->world, looked, &wait, limit_ms * SIM_MS);
}

void fleet_run(struct fleet *cl, uint64_t ms)
{
    bool held = fleet_run_until(cl, NULL, NULL, ms);
    assert(!held);
}

bool fleet_settled(struct fleet *cl, void *data)
{
    const struct control *first = NULL;
    (void)data;
    for (uint32_t i = 0; i < cl->n; i++) {
        const struct control *c = cl->nodes[i].control;
        const struct metadata_node *n;
        if (c == NULL && sim_node_running(cl->nodes[i].machine)) {
            return false; /* just starting, or just ending */
        }
        if (c == NULL) {
            continue;
        }
        if (!cluster_formed(c->cluster) || !c->cluster->metadata.confirmed || c->cluster->refused) {
            return false;
        }
        n = metadata_fsm_node(c->cluster->metadata.fsm, c->node);
        if (n == NULL || n->n_listeners != 1) {
            return false;
        }
        if (first != NULL && (!uuid_equal(&first->cluster->id.cluster_id, &c->cluster->id.cluster_id) ||
                              metadata_fsm_digest(first->cluster->metadata.fsm) != metadata_fsm_digest(c->cluster->metadata.fsm))) {
            return false;
        }
        first = c;
    }
    return first != NULL && fleet_metadata_leader(cl) != NULL;
}

struct fleet_node *fleet_metadata_leader(struct fleet *cl)
{
    for (uint32_t i = 0; i < cl->n; i++) {
        if (cl->nodes[i].control != NULL && cl->nodes[i].control->cluster->metadata.ready) {
            return &cl->nodes[i];
        }
    }
    return NULL;
}

uint32_t fleet_metadata_voters(struct fleet *cl)
{
    struct fleet_node *leader = fleet_metadata_leader(cl);
    return leader == NULL ? 0 : core_config_voters(group_config(leader->control->cluster->metadata.group));
}

/* ---- topics -------------------------------------------------------------------------------------------------- */

void fleet_form(struct fleet *cl, uint64_t seed, uint32_t n)
{
    bool settled;
    fleet_init(cl, seed, n);
    for (uint32_t i = 1; i <= n; i++) {
        fleet_start(cl, i);
    }
    settled = fleet_run_until(cl, fleet_settled, NULL, 20000);
    assert(settled);
}

bool fleet_matches(struct fleet *cl, void *data)
{
    for (uint32_t i = 0; i < cl->n; i++) {
        const struct control *c = cl->nodes[i].control;
        uint32_t expected = 0;
        if (c == NULL) {
            continue;
        }
        if (!c->cluster->metadata.confirmed || c->reconcile.dirty || c->reconcile.under_way != 0) {
            return false;
        }
        list_for_each (pos, metadata_fsm_topics(c->cluster->metadata.fsm)) {
            const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
            for (uint32_t p = 0; p < t->n_partitions; p++) {
                const struct metadata_partition *part = &t->partitions[p];
                if (cluster_leader_of(c->cluster, part->group, NULL) == 0) {
                    return false;
                }
                for (uint32_t r = 0; r < part->n_replicas; r++) {
                    const struct local *l = reconcile_find(c, part->group);
                    if (part->replicas[r].node != c->node) {
                        continue;
                    }
                    expected++;
                    if (l == NULL || l->state != LOCAL_OPEN || l->replica != part->replicas[r].replica ||
                        l->settings.message_max_bytes == 0) {
                        return false;
                    }
                }
            }
        }
        if (HASH_COUNT(c->reconcile.table) != expected) {
            return false;
        }
    }
    return fleet_settled(cl, data);
}

struct topic_call {
    struct fleet_node *node;
    const char *name;
    uint32_t partitions;
    uint32_t replication;
    struct control_move *move;
    struct cluster_proposal proposal;
    bool done;
    int error;
};

static void topic_done(struct cluster_proposal *p, int error, const struct metadata_reply *reply)
{
    struct topic_call *call = container_of(p, struct topic_call, proposal);
    (void)reply;
    call->done = true;
    call->error = error;
}

static void create_topic(struct env *env, void *data)
{
    struct topic_call *call = data;
    Cairn__Command__MetadataCommand *command;
    char text[ERRMSG_SIZE];
    (void)env;
    call->error =
        control_place_topic(call->node->control, call->name, call->partitions, call->replication, &command, text);
    if (call->error != 0) {
        call->done = true;
        return;
    }
    call->proposal.done = topic_done;
    cluster_propose(call->node->control->cluster, command, &call->proposal);
    cairn__command__metadata_command__free_unpacked(command, NULL);
}

static void delete_topic(struct env *env, void *data)
{
    struct topic_call *call = data;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__DeleteTopic body = CAIRN__COMMAND__DELETE_TOPIC__INIT;
    const struct metadata_topic *t = metadata_fsm_topic_named(cluster_metadata(call->node->control->cluster), call->name);
    struct uuid id;
    (void)env;
    assert(t != NULL);
    id = t->id;
    body.topic_id.data = id.bytes;
    body.topic_id.len = sizeof id.bytes;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_TOPIC;
    command.delete_topic = &body;
    call->proposal.done = topic_done;
    cluster_propose(call->node->control->cluster, &command, &call->proposal);
}

static bool call_done(struct fleet *cl, void *data)
{
    (void)cl;
    return ((struct topic_call *)data)->done;
}

static int run_call(struct fleet *cl, struct topic_call *call, void (*fn)(struct env *env, void *data))
{
    if (!sim_node_call(call->node->machine, fn, call) || !fleet_run_until(cl, call_done, call, 20000)) {
        return ERR_TIMEOUT;
    }
    return call->error;
}

int fleet_create_topic(struct fleet *cl, uint32_t id, const char *name, uint32_t partitions, uint32_t replication)
{
    struct topic_call call = {
        .node = fleet_node(cl, id), .name = name, .partitions = partitions, .replication = replication};
    return run_call(cl, &call, create_topic);
}

int fleet_delete_topic(struct fleet *cl, uint32_t id, const char *name)
{
    struct topic_call call = {.node = fleet_node(cl, id), .name = name};
    return run_call(cl, &call, delete_topic);
}

static void move(struct env *env, void *data)
{
    struct topic_call *call = data;
    Cairn__Command__MetadataCommand *command = NULL;
    (void)env;
    call->error = control_move(call->node->control, call->move, 1, &command);
    call->error = call->error != 0 ? call->error : call->move->error;
    if (call->error != 0) {
        call->done = true;
    } else {
        call->proposal.done = topic_done;
        cluster_propose(call->node->control->cluster, command, &call->proposal);
    }
    if (command != NULL) {
        cairn__command__metadata_command__free_unpacked(command, NULL);
    }
}

int fleet_move(struct fleet *cl, uint32_t id, struct control_move *m)
{
    struct topic_call call = {.node = fleet_node(cl, id), .move = m};
    return run_call(cl, &call, move);
}
