#include "node/service/service.h"

#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/offsets_topic.h"
#include "node/service/service_internal.h"
#include "node/service/service_read_replica.h"
#include "node/service/service_status.h"
#include "proto/base/crc32c.h"

static const struct feature {
    size_t state; /* the offset of its pointer in struct service */
    bool on_threads;
    int (*init)(struct service *s);
    service_hook *tick, *end, *abandon, *release;
} features[] = {
#define X(type, field, ...) {offsetof(struct service, field), __VA_ARGS__},
#include "node/service/service_features.def"
#undef X
};
#define for_each_feature(f) for (const struct feature *f = features; f < features + sizeof features / sizeof *f; f++)

static bool has_feature(const struct service *s, const struct feature *f)
{
    return s->hub == NULL || f->on_threads;
}

int service_init_features(struct service *s)
{
    for_each_feature (f) {
        if (has_feature(s, f) && f->init(s) != 0) {
            return ERR_NOMEM;
        }
    }
    return 0;
}

int service_no_init(struct service *s)
{
    return 0;
}

void service_no_hook(struct service *s)
{
}

static void tick(struct timer *timer)
{
    struct service *s = container_of(timer, struct service, tick);
    service_lock_routing(s);
    for_each_feature (f) {
        if (has_feature(s, f)) {
            f->tick(s);
        }
    }
    read_replica_expire(s);
    env_timer_start(s->env, timer, SERVICE_TICK_MS);
}

struct service *service_alloc(struct env *env)
{
    struct service *s = calloc(1, sizeof *s);
    if (s == NULL) {
        return NULL;
    }
    s->env = env;
    list_init(&s->producing);
    list_init(&s->late);
    list_init(&s->clients);
    list_init(&s->changing);
    timer_init(&s->sweep, service_sweep);
    service_init_waits(s);
    timer_init(&s->tick, tick);
    return s;
}

struct service *service_new(struct env *env, struct control *control, const char *version)
{
    struct service *s = service_alloc(env);
    if (s == NULL) {
        return NULL;
    }
    s->hub_control = control;
    s->hub_cluster = control_cluster(control);
    s->guard = service_guard_new(s);
    if (s->guard == NULL) {
        free(s);
        return NULL;
    }
    s->version = version;
    s->started_ms = env_now_ms(env);
    env_timer_start(env, &s->tick, SERVICE_TICK_MS);
    if (service_init_features(s) != 0) {
        service_free(s);
        return NULL;
    }
    return s;
}

void service_free(struct service *s)
{
    if (s == NULL) {
        return;
    }
    service_free(s->next_thread);
    if (s->hub == NULL) { /* a thread has stopped its timers, and its loop is gone */
        env_timer_stop(s->env, &s->sweep);
        env_timer_stop(s->env, &s->tick);
    }
    for_each_feature (f) {
        void *state;
        memcpy(&state, (const char *)s + f->state, sizeof state);
        if (state != NULL) {
            f->release(s);
            free(state);
        }
    }
    service_free_produce(s);
    read_replica_free(s);
    free(s->audited_reads);
    if (s->hub == NULL) {
        service_guard_free(s->guard);
    }
    free(s->published);
    free(s);
}

void service_end(struct service *s)
{
    s->ending = true;
    env_timer_stop(s->env, &s->tick);
    if (s->hub == NULL) {
        service_end_threads(s);
        service_guard_end(s->guard);
    } else {
        env_timer_stop(s->env, &s->sweep);
    }
    service_end_waits(s);
    service_end_produce(s);
    for_each_feature (f) {
        if (has_feature(s, f)) {
            f->end(s);
        }
    }
}

void service_abandon(struct service *s)
{
    if (s->next_thread != NULL) {
        service_abandon(s->next_thread);
    }
    service_abandon_waits(s);
    env_timer_stop(s->env, &s->sweep);
    env_timer_stop(s->env, &s->tick);
    for_each_feature (f) {
        if (has_feature(s, f)) {
            f->abandon(s);
        }
    }
}

void service_propose_change(struct service *s, struct service_change *change, Cairn__Command__MetadataCommand *command,
                            struct cluster_proposal *proposal)
{
    proposal->everywhere = true;
    list_push_back(&s->changing, &change->link);
    cluster_propose(service_cluster(s), command, proposal);
}

bool service_is_changing(const struct service *s, const struct service_context *ctx)
{
    list_for_each (pos, &s->changing) {
        if (list_entry(pos, struct service_change, link)->who == ctx->who) {
            return true;
        }
    }
    return false;
}

uint64_t service_hash_client(const char *address)
{
    const char *port = strrchr(address, ':');
    size_t size = strlen(address);
    uint32_t host = crc32c(0, address, port == NULL ? size : (size_t)(port - address));

    return (uint64_t)host << 32 | crc32c(0, address, size);
}

const char *service_version(const struct service *s)
{
    return s->version;
}

uint64_t service_uptime_ms(const struct service *s)
{
    return env_now_ms(s->env) - s->started_ms;
}

uint64_t service_deadline_ms(const struct service *s, uint32_t timeout_ms)
{
    return env_now_ms(s->env) + timeout_ms;
}

uint64_t service_deadline_of(const struct service *s, const struct service_context *ctx)
{
    uint64_t latest_ms = env_now_ms(s->env) + SERVICE_TIMEOUT_MAX_MS;

    if (ctx->deadline_ms == 0) {
        return env_now_ms(s->env) + SERVICE_TIMEOUT_DEFAULT_MS;
    }
    return ctx->deadline_ms < latest_ms ? ctx->deadline_ms : latest_ms;
}

int service_find_group(const struct service *s, const struct uuid *topic_id, uint32_t partition, uint64_t *group)
{
    const struct metadata_partition *p =
        metadata_topic_partition(metadata_fsm_topic(service_metadata(s), topic_id), partition);
    if (p == NULL) {
        return ERR_UNKNOWN_TOPIC;
    }
    *group = p->group;
    return 0;
}

int service_find_readable(struct service *s, const struct service_context *ctx, const struct uuid *topic_id,
                          uint32_t partition, uint64_t *group)
{
    const struct metadata_topic *t = metadata_readable_topic(service_metadata(s), topic_id);
    int rv = t == NULL ? ERR_UNKNOWN_TOPIC : service_authorize(s, ctx, ACL_TOPIC, t->name);

    if (rv != 0) {
        return rv;
    }
    if (partition >= t->n_partitions) {
        return ERR_UNKNOWN_TOPIC;
    }
    *group = t->partitions[partition].group;
    return 0;
}

void service_complete_where(const struct service *s, uint64_t group, struct partition_where *where)
{
    uint64_t term = 0;
    uint32_t leader = service_last_leader(s, group, &term);
    /* Take the node and the epoch together: with the replica's newer term, an older leader would look like the new
     * one. */
    if (term > where->leader_epoch || (term == where->leader_epoch && where->leader_node == 0)) {
        where->leader_node = leader;
        where->leader_epoch = term;
    }
}

/* ---- status ----------------------------------------------------------------------------------------------------------- */

static void status_release(struct service_status *st)
{
    struct shard_stats *stats[SHARDS_MAX];

    st->pending--;
    if (st->pending > 0) {
        return;
    }
    for (uint32_t i = 0; i < st->n; i++) {
        stats[i] = &st->shards[i].stats.stats;
    }
    shard_stats_divide_limits(stats, st->n);
    st->done(st);
}

static void stats_done(struct shard_op *op)
{
    status_release(container_of(op, struct service_status_shard, stats.op)->status);
}

void service_status(struct service *s, const struct service_context *ctx, struct service_status *st)
{
    struct shards *set = cluster_shards(service_cluster(s));
    service_enter(ctx);
    st->service = s;
    st->n = shards_count(set);
    st->pending = st->n + 1; /* one for this loop: answers may come inside the calls */
    for (uint32_t i = 0; i < st->n; i++) {
        st->shards[i].status = st;
        st->shards[i].stats.op.run = shard_stats_run;
        st->shards[i].stats.op.done = stats_done;
        shards_submit_to(set, i, &st->shards[i].stats.op);
    }
    status_release(st);
}

void service_quorum(struct service *s, const struct service_context *ctx, struct cluster_quorum *q)
{
    service_enter(ctx);
    cluster_quorum(service_cluster(s), q);
}
