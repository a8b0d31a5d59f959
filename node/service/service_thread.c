#include "node/service/service_thread.h"

#include <stdlib.h>
#include <string.h>

#include "node/cluster/condition.h"
#include "node/cluster/ports.h"
#include "node/service/service_guard.h"
#include "node/shard/shard_map.h"
#include "proto/base/mutant.h"

#define PUBLISH_MS 10 /* more often would only take the cache lines away from the threads */

/* What the hub publishes for the threads. */
struct service_published {
    _Atomic uint64_t serves_until_ms; /* 0: the node is fenced */
    _Atomic uint32_t n_nodes;
    _Atomic uint64_t nodes[METADATA_NODES_MAX]; /* the id in the upper half, and enum service_liveness */
    uint64_t published_ms;
};

/* ---- the hub's state, from any thread ---- */

/* For what never changes while the node runs. This pointer does not leave the file. */
static struct cluster *constants(const struct service *s)
{
    return service_cluster(s->hub != NULL ? s->hub : s);
}

/* For what the routing lock protects. */
static struct cluster *routing(const struct service *s)
{
    assert(s->hub == NULL || shard_caller_has_lock(s->caller));
    return constants(s);
}

void service_lock_routing(struct service *s)
{
    if (s->hub != NULL) {
        shard_caller_lock(s->caller);
    }
}

const struct metadata_fsm *service_metadata(const struct service *s)
{
    return cluster_metadata(routing(s));
}

uint32_t service_last_leader(const struct service *s, uint64_t group, uint64_t *term)
{
    return cluster_leader_of(routing(s), group, term);
}

uint32_t service_shard_of(const struct service *s, uint64_t group)
{
    return shard_map_find(cluster_shards(routing(s)), group);
}

uint64_t service_shard_map_revision(const struct service *s)
{
    return shard_map_revision(cluster_shards(routing(s)));
}

uint32_t service_self(const struct service *s)
{
    return cluster_self(constants(s));
}

uint32_t service_shards(const struct service *s)
{
    return shards_count(cluster_shards(constants(s)));
}

struct listener_policy guard_policy(const struct service *s, const char *listener)
{
    if (strcmp(listener, SERVICE_CONSOLE_LISTENER) == 0) {
        return (struct listener_policy){.authentication = "required", .authorization = "enforce"};
    }
    return listener_policy(routing(s), listener, (struct config_changes){});
}

void service_lock_shared(struct service *s)
{
    shards_lock_shared(cluster_shards(constants(s)));
}

void service_unlock_shared(struct service *s)
{
    shards_unlock_shared(cluster_shards(constants(s)));
}

void service_submit_to(struct service *s, uint32_t shard, struct shard_op *op)
{
    if (s->hub == NULL) {
        shards_submit_to(cluster_shards(service_cluster(s)), shard, op);
    } else {
        shard_caller_submit(s->caller, shard, op);
    }
}

void service_submit(struct service *s, uint64_t group, struct shard_op *op)
{
    service_submit_to(s, service_shard_of(s, group), op);
}

static unsigned liveness_on_hub(const struct cluster *c, uint32_t node)
{
    return (cluster_node_alive(c, node) ? SERVICE_NODE_ALIVE : 0) |
           (cluster_node_presumed_alive(c, node) ? SERVICE_NODE_PRESUMED_ALIVE : 0) |
           ((cluster_node_condition(c, node) & NODE_DEGRADED) != 0 ? SERVICE_NODE_DEGRADED : 0);
}

unsigned service_liveness_of(const struct service *s, uint32_t node)
{
    if (s->hub == NULL) {
        return liveness_on_hub(service_cluster(s), node);
    }
    const struct service_published *published = s->hub->published;
    for (uint32_t i = 0; i < published->n_nodes; i++) {
        uint64_t state = published->nodes[i];
        if (state >> 32 == node) {
            return (uint32_t)state;
        }
    }
    return 0;
}

void service_thread_publish(struct service *hub)
{
    struct service_published *published = hub->published;
    const struct metadata_fsm *m = service_metadata(hub);
    uint64_t now_ms = env_now_ms(hub->env);
    bool serves = service_is_current(hub) && (!service_is_fenced(hub, NULL) || MUTANT(THREAD_IGNORES_FENCE));

    if (now_ms < published->published_ms + PUBLISH_MS && serves == (published->serves_until_ms != 0)) {
        return;
    }
    published->published_ms = now_ms;
    published->serves_until_ms = serves ? now_ms + SERVICE_HUB_SILENT_MS : 0;
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        published->nodes[i] = (uint64_t)node << 32 | liveness_on_hub(service_cluster(hub), node);
    }
    published->n_nodes = metadata_fsm_nodes(m);
}

bool service_thread_admits(struct service *s, const struct service_context *ctx, struct service_identity *who)
{
    if (s->ending) {
        return false;
    }
    service_lock_routing(s); /* first, because it may wait for the hub */
    uint64_t serves_until_ms = s->hub->published->serves_until_ms;
    uint64_t now_ms = env_now_ms(s->env);

    if (serves_until_ms == 0 || (now_ms >= serves_until_ms && !MUTANT(THREAD_OUTLIVES_HUB))) {
        return false;
    }
    bool expired = who->expires_ms != 0 && now_ms >= who->expires_ms;

    assert(who->admitted); /* so service_expels() also knows whether it must authenticate */
    return (!expired && service_expels(s, ctx) == NULL && quota_still_counted(s, ctx, who)) ||
           MUTANT(THREAD_ADMITS_ALL);
}

uint64_t service_thread_refusals(const struct service *s)
{
    return s->refusals;
}

/* ---- work for the hub ---- */

struct hub_call {
    struct env_message message;
    struct service *hub;
    void (*run)(struct service *hub, void *data);
    max_align_t data[];
};

static void run_hub_call(struct env_message *message)
{
    struct hub_call *call = container_of(message, struct hub_call, message);

    call->run(call->hub, call->data);
    free(call);
}

int service_on_hub(struct service *s, void (*run)(struct service *hub, void *data), void *data, size_t size)
{
    if (s->hub == NULL) {
        run(s, data);
        return 0;
    }
    struct hub_call *call = s->ending ? NULL : malloc(sizeof *call + size);
    if (call == NULL) {
        return s->ending ? ERR_SHUTDOWN : ERR_NOMEM;
    }
    *call = (struct hub_call){.message.run = run_hub_call, .hub = s->hub, .run = run};
    memcpy(call->data, data, size);
    env_post(s->hub->env, &call->message);
    return 0;
}

static void barrier_returned(struct env_message *message)
{
    struct service_barrier *b = container_of(message, struct service_barrier, message);

    service_lock_routing(b->service);
    b->done(b, b->error);
}

static void barrier_done(struct cluster_barrier *barrier, int error)
{
    struct service_barrier *b = container_of(barrier, struct service_barrier, barrier);

    if (b->service->hub == NULL) {
        b->done(b, error);
        return;
    }
    b->error = error;
    b->message.run = barrier_returned;
    env_post(b->service->env, &b->message);
}

static void barrier_begin(struct env_message *message)
{
    struct service_barrier *b = container_of(message, struct service_barrier, message);
    struct service *hub = b->service->hub;

    if (hub->ending) {
        barrier_done(&b->barrier, ERR_SHUTDOWN); /* now, while the shards still wait for the threads */
    } else {
        cluster_barrier(service_cluster(hub), &b->barrier);
    }
}

void service_barrier(struct service *s, struct service_barrier *b, uint32_t timeout_ms)
{
    b->service = s;
    b->barrier = (struct cluster_barrier){.done = barrier_done, .timeout_ms = timeout_ms};
    if (s->hub == NULL) {
        cluster_barrier(service_cluster(s), &b->barrier);
    } else if (s->ending) {
        b->done(b, ERR_SHUTDOWN);
    } else {
        b->message.run = barrier_begin;
        env_post(s->hub->env, &b->message);
    }
}

/* ---- life ---- */

static void start_thread(struct env_message *message)
{
    struct service *s = container_of(message, struct service, start_message);

    env_timer_start(s->env, &s->tick, SERVICE_TICK_MS);
}

struct service *service_thread_new(struct service *hub, struct env *env)
{
    if (hub->published == NULL) {
        hub->published = calloc(1, sizeof *hub->published);
    }
    struct service *s = hub->published != NULL ? service_alloc(env) : NULL;
    if (s == NULL) {
        return NULL;
    }
    s->hub = hub;
    s->guard = hub->guard;
    s->hooks = hub->hooks;
    if (service_init_features(s) == 0) {
        s->caller = shard_caller_new(cluster_shards(service_cluster(hub)), env);
    }
    if (s->caller == NULL) {
        service_free(s);
        return NULL;
    }
    s->next_thread = hub->next_thread;
    hub->next_thread = s;
    s->start_message.run = start_thread;
    env_post(env, &s->start_message);
    return s;
}

static void end_thread(struct env_message *message)
{
    struct service *s = container_of(message, struct service, end_message);

    service_lock_routing(s);
    service_end(s);
}

void service_end_threads(struct service *hub)
{
    for (struct service *s = hub->next_thread; s != NULL; s = s->next_thread) {
        s->end_message.run = end_thread;
        env_post(s->env, &s->end_message);
    }
}
