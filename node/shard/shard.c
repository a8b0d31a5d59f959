#include "node/shard/shard.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/shard/shard_internal.h"
#include "node/shard/shards_params.h"
#include "proto/base/mutant.h"
#include "raft/env/env_progress.h"
#include "raft/wal/wal.h"

#define KINDS_TELL(hook, ...)                                                                                          \
    for (size_t kind = 0; kind < REPLICA_KINDS; kind++) {                                                              \
        if (replica_kinds[kind]->hook != NULL) {                                                                       \
            replica_kinds[kind]->hook(__VA_ARGS__);                                                                    \
        }                                                                                                              \
    }

/* ---- messages between shards ------------------------------------------------------------------------------------- */

struct leader_note {
    struct env_message message;
    struct shards *set;
    uint64_t group;
    uint64_t term;
    uint32_t node;
};

static void deliver_leader(struct env_message *message)
{
    struct leader_note *note = container_of(message, struct leader_note, message);
    note->set->ops.leader(note->set->data, note->group, note->term, note->node);
    free(note);
}

struct full_note {
    struct env_message message;
    struct shard *shard;
    bool full;
};

static void deliver_full(struct env_message *message)
{
    struct full_note *note = container_of(message, struct full_note, message);
    struct shards *set = note->shard->set;
    set->ops.full(set->data, note->shard->id, note->full);
    free(note);
}

void shard_tell_full(struct shard *shard, bool full)
{
    struct full_note *note = shard->set->ops.full == NULL ? NULL : malloc(sizeof *note);
    if (note == NULL) {
        return; /* no memory: the next change corrects this */
    }
    *note = (struct full_note){.message.run = deliver_full, .shard = shard, .full = full};
    env_post(shard->set->env, &note->message);
}

static void host_leader(void *data, struct group *g, uint64_t term, uint32_t node)
{
    struct shard *shard = data;
    struct leader_note *note;
    if (shard_is_hub(shard)) {
        shard->set->ops.leader(shard->set->data, group_id(g), term, node);
        return;
    }
    note = malloc(sizeof *note);
    if (note == NULL) {
        return; /* no memory: the next change or a client's retry corrects this */
    }
    note->message.run = deliver_leader;
    note->set = shard->set;
    note->group = group_id(g);
    note->term = term;
    note->node = node;
    env_post(shard->set->env, &note->message);
}

uint64_t shards_next_age(struct shards *set)
{
    return atomic_fetch_add_explicit(&set->age, 1, memory_order_relaxed) + 1;
}

static void op_run(struct env_message *message)
{
    struct shard_op *op = container_of(message, struct shard_op, message);
    op->run(op->shard, op);
}

static void op_done(struct env_message *message)
{
    struct shard_op *op = container_of(message, struct shard_op, message);
    op->done(op);
}

void shards_submit(struct shards *set, uint64_t group, struct shard_op *op)
{
    shards_submit_to(set, shards_of_group(set, group)->id, op);
}

void shards_submit_to(struct shards *set, uint32_t id, struct shard_op *op)
{
    struct shard *shard = shards_at(set, id);
    assert(op->run != NULL); /* or it would be completed on the shard's thread */
    op->shard = shard;
    op->caller = NULL;
    if (shard_is_hub(shard)) {
        if (!shard_queue_behind_callers(shard, op)) {
            op->run(shard, op);
        }
        return;
    }
    op->message.run = op_run;
    env_post(shard->env, &op->message);
}

void shards_submit_after(const struct shard_op *earlier, struct shard_op *op)
{
    shards_submit_to(earlier->shard->set, earlier->shard->id, op);
}

void shard_run_own(struct shard *shard, struct shard_op *op, void (*run)(struct shard *shard, struct shard_op *op))
{
    op->shard = shard;
    op->caller = NULL;
    op->run = NULL; /* the hub's requests always have one */
    run(shard, op);
}

void shard_op_complete(struct shard_op *op)
{
    struct shard *shard = op->shard;
    if (op->caller != NULL && !MUTANT(COMPLETION_GOES_TO_HUB)) {
        shard_reply_to_caller(op);
        return;
    }
    if (shard_is_hub(shard) || op->run == NULL) {
        op->done(op);
        return;
    }
    op->message.run = op_done;
    env_post(shard->set->env, &op->message);
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

/* A cached entry keeps its whole receive buffer in memory, perhaps 128 KiB for 100 bytes. When memory is short, the
 * cache must free entries here. Otherwise clients and peers would never be read again: without new entries, the cache
 * never drops old ones. */
static void relieve(struct shard *shard)
{
    struct wal_stats stats;
    if (shard->set->memory_pressure_bytes == 0 ||
        buf_pool_bytes_out(shard->set->pool) <= shard->set->memory_pressure_bytes) {
        return;
    }
    wal_stats(shard->wal, &stats);
    wal_cache_shrink(shard->wal, stats.cache_bytes - stats.cache_bytes / 8);
}

int64_t shard_median_time_ms(const struct shard *shard)
{
    const struct group_clock *clock = shard->set->clock;

    if (clock == NULL) {
        return env_wall_ms(shard->env);
    }
    int64_t ahead_ms = atomic_load_explicit(&clock->median_ahead_ms, memory_order_relaxed);
    return ahead_ms == 0 ? 0 : ahead_ms + (int64_t)env_now_ms(shard->env);
}

static void shard_turn(struct env_hook *hook)
{
    struct shard *shard = container_of(hook, struct shard, hook);
    replica_wake_dirty(shard);
    inspect_turn_ended(&shard->inspect);
    relieve(shard);
    KINDS_TELL(shard_turn, shard);
    log_space_turn(shard);
    shard->turn_ns = 0;
}

/* Many groups share a small log, so each one cuts its own sooner. Deleted records stay until a cut, and in all groups
 * together they can reach SNAPSHOT_TAIL such steps: a 16th of the log, which must fit into the tenth that copies leave. */
static struct group_snapshot_limits snapshot_limits(const struct shards_params *params, const struct shard *shard)
{
    struct group_snapshot_limits limits = params->snapshots;
    uint64_t part = params->logs[shard->id].max_bytes / SNAPSHOT_LOG_PARTS;

    if (limits.min_bytes == 0 && part < GROUP_SNAPSHOT_MIN_BYTES) {
        limits.min_bytes = part > SNAPSHOT_LEAST_BYTES ? (uint32_t)part : SNAPSHOT_LEAST_BYTES;
    }
    return limits;
}

static int shard_resume(const struct shards_params *params, struct shard *shard, char *errmsg)
{
    struct group_host_params host_params = {
        .env = shard->env,
        .pool = params->pool,
        .node = params->node,
        .hosts = params->count,
        .election_timeout_ms = params->election_timeout_ms,
        .heartbeat_ms = params->heartbeat_ms,
        .crowd_groups = params->crowd_groups,
        .clock = params->clock,
        .throttle = &shard->set->throttle,
        .snapshots = snapshot_limits(params, shard),
        .send = shard_send_to_peer,
        .leader = host_leader,
        .data = shard,
    };
    int rv;

    host_params.wal = shard->wal;
    rv = group_host_open(&host_params, &shard->host);
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "open the groups of shard %u: %s", shard->id, err_text(rv));
        return rv;
    }
    shard->hook.run = shard_turn;
    env_hook_add_at(shard->env, &shard->hook, ENV_PHASE_WAKE);
    shard_watch_progress(shard);
    KINDS_TELL(shard_start, shard);
    rv = replica_resume_all(shard);
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "resume the replicas of shard %u: %s", shard->id, err_text(rv));
    }
    return rv;
}

static void shard_entry(struct env *loop, void *data)
{
    /* Nothing to do: the hub has opened everything, and the loop's first turn continues. */
}

static int make_shard(struct shards *set, uint32_t id)
{
    struct shard *shard = calloc(1, sizeof *shard);
    int rv = 0;
    if (shard == NULL) {
        return ERR_NOMEM;
    }
    shard->set = set;
    shard->id = id;
    list_init(&shard->hook.link);
    list_init(&shard->reply_hook.link);
    list_init(&shard->outgoing_hook.link);
    codec_scratch_init(&shard->scratch, 0);
    if (id == 0) {
        shard->env = set->env;
    } else {
        rv = env_loop_new(set->env, &shard->env);
        if (rv != 0) {
            free(shard);
            return rv;
        }
    }
    inspect_init(&shard->inspect, shard->env, set->pool, set->inspect_workers);
    assert(set->shards[id] == NULL);
    set->shards[id] = shard;
    for (size_t kind = 0; kind < REPLICA_KINDS && rv == 0; kind++) {
        list_init(&shard->dirty[kind]);
        rv = replica_kinds[kind]->shard_new != NULL ? replica_kinds[kind]->shard_new(shard) : 0;
    }
    return rv;
}

static void shard_free(struct shard *shard)
{
    codec_scratch_close(&shard->scratch);
    inspect_close(&shard->inspect);
    KINDS_TELL(shard_free, shard);
    free(shard);
}

static void drop_all(struct shards *set)
{
    shard_callers_free(set);
    shards_drop_crossings(set);
    for (uint32_t i = 0; i < set->count; i++) {
        struct shard *shard = set->shards[i];
        if (shard == NULL) {
            continue;
        }
        env_hook_remove(&shard->reply_hook);
        if (shard->wal != NULL) {
            /* this must be first, because the log points to writes that belong to the groups */
            wal_abandon(shard->wal);
        }
        if (shard->host != NULL) {
            env_hook_remove(&shard->hook);
            env_hook_remove(&shard->progress);
            KINDS_TELL(shard_stop, shard, true);
            group_host_abandon(shard->host);
        }
        replica_abandon_all(shard);
        if (i > 0) {
            env_loop_free(shard->env);
        }
        shard_free(shard);
    }
    shard_map_free(set);
    free(set);
}

int shards_open(const struct shards_params *params, struct shards **out, char *errmsg)
{
    struct shards *set;
    int rv = ERR_NOMEM;

    assert(params->count >= 1 && params->count <= SHARDS_MAX);
    set = calloc(1, sizeof *set);
    if (set == NULL) {
        goto err;
    }
    set->env = params->env;
    set->ops = *params->ops;
    set->data = params->data;
    set->pool = params->pool;
    set->memory_pressure_bytes = params->memory_pressure_bytes;
    set->bucket_cache_bytes = params->bucket_cache_bytes;
    set->producer_max_bytes = params->producer_max_bytes;
    set->compaction_max_bytes = params->compaction_max_bytes;
    set->schedule_max_bytes = params->schedule_max_bytes;
    coordinator_config_default(&set->groups);
    if (params->groups != NULL) {
        set->groups = *params->groups;
    }
    set->clock = params->clock;
    set->replay_bytes_per_s = params->replay_bytes_per_s;
    set->inspect_workers = params->inspect_workers;
    set->retention_check_ms = params->retention_check_ms != 0 ? params->retention_check_ms : SHARD_RETENTION_CHECK_MS;
    set->count = params->count;
    set->node = params->node;
    shard_callers_init(set);
    list_init(&set->incoming_hook.link);
    for (uint32_t i = 0; i < set->count; i++) {
        rv = make_shard(set, i);
        if (rv != 0) {
            goto err_after_set;
        }
    }
    rv = shards_recover(params, set, errmsg);
    if (rv != 0) {
        goto err_told;
    }
    rv = shard_map_recover(set);
    if (rv != 0) {
        goto err_after_set;
    }
    rv = params->ops->recovered != NULL ? params->ops->recovered(params->data, set, errmsg) : 0;
    if (rv != 0) {
        goto err_told;
    }
    for (uint32_t i = 0; i < set->count; i++) {
        rv = shard_resume(params, set->shards[i], errmsg);
        if (rv != 0) {
            goto err_told;
        }
    }
    for (uint32_t i = 1; i < set->count; i++) {
        if (env_loop_start(set->shards[i]->env, shard_entry, set->shards[i]) != 0) {
            env_fatal(set->env, "cannot start a shard's thread: too many threads, or no memory");
        }
    }
    *out = set;
    return 0;
err_told:
    drop_all(set);
    return rv;
err_after_set:
    drop_all(set);
err:
    snprintf(errmsg, ERRMSG_SIZE, "open the shards: %s", err_text(rv));
    return rv;
}

void shards_abandon(struct shards *set)
{
    drop_all(set);
}

/* ---- orderly stop: on each loop end the groups, flush the log; then join the loops ------------------------------- */

struct stop_note {
    struct env_message message;
    struct shard *shard;
    size_t kind; /* the next one to wait for */
};

static void all_stopped(struct shards *set)
{
    void (*closed)(void *data) = set->closed;
    void *data = set->closed_data;
    shard_callers_free(set);
    for (uint32_t i = 0; i < set->count; i++) {
        if (i > 0) {
            env_loop_stop(set->shards[i]->env);
            env_loop_free(set->shards[i]->env);
        }
        shard_free(set->shards[i]);
    }
    shard_map_free(set);
    free(set);
    closed(data);
}

static void shard_stopped(struct env_message *message)
{
    struct stop_note *note = container_of(message, struct stop_note, message);
    struct shards *set = note->shard->set;
    free(note);
    assert(set->closing > 0);
    set->closing--;
    if (set->closing == 0) {
        shard_callers_sync(set, all_stopped); /* they still read the metadata when their last operations return */
    }
}

static void shard_idle(void *data)
{
    struct stop_note *note = data;
    shard_send_replies(note->shard);
    shard_send_outgoing(note->shard);
    note->message.run = shard_stopped;
    env_post(note->shard->set->env, &note->message);
}

static void wait_for_workers(void *data)
{
    struct stop_note *note = data;
    while (note->kind < REPLICA_KINDS) {
        const struct replica_kind *kind = replica_kinds[note->kind++];
        if (kind->shard_when_idle != NULL) {
            kind->shard_when_idle(note->shard, wait_for_workers, note);
            return;
        }
    }
    /* Batches that are with a worker belong to requests, which live until the shards are closed. */
    inspect_when_idle(&note->shard->inspect, shard_idle, note);
}

static void shard_stop(struct env_message *message)
{
    struct stop_note *note = container_of(message, struct stop_note, message);
    struct shard *shard = note->shard;
    KINDS_TELL(shard_stop, shard, false);
    replica_close_all(shard);
    inspect_stop(&shard->inspect);
    env_hook_remove(&shard->hook);
    env_hook_remove(&shard->progress);
    group_host_close(shard->host);
    wal_close(shard->wal, wait_for_workers, note);
}

static void stop_shards(struct shards *set)
{
    shards_send_incoming(set);
    for (uint32_t i = 0; i < set->count; i++) {
        struct stop_note *note = malloc(sizeof *note);
        if (note == NULL) {
            env_fatal(set->env, "out of memory while stopping");
        }
        *note = (struct stop_note){.message.run = shard_stop, .shard = set->shards[i]};
        env_post(set->shards[i]->env, &note->message);
    }
}

void shards_close(struct shards *set, void (*closed)(void *data), void *data)
{
    assert(set->closing == 0);
    set->closed = closed;
    set->closed_data = data;
    set->closing = set->count;
    shard_callers_sync(set, stop_shards); /* their last operations must find the shards running */
}

/* ---- accessors --------------------------------------------------------------------------------------------------- */

uint32_t shards_retention_check_ms(const struct shards *set)
{
    return set->retention_check_ms;
}

uint32_t shards_count(const struct shards *set)
{
    return set->count;
}

struct buf_pool *shards_pool(struct shards *set)
{
    return set->pool;
}

struct shard *shards_at(struct shards *set, uint32_t i)
{
    assert(i < set->count);
    return set->shards[i];
}

uint32_t shards_index_of_group(const struct shards *set, uint64_t group)
{
    return shard_map_find(set, group);
}

struct shard *shards_of_group(struct shards *set, uint64_t group)
{
    return set->shards[shards_index_of_group(set, group)];
}

struct env *shard_env(struct shard *shard)
{
    return shard->env;
}

struct wal *shard_wal(struct shard *shard)
{
    return shard->wal;
}

struct group_host *shard_host(struct shard *shard)
{
    return shard->host;
}

const struct wal_recovery *shard_recovery(const struct shard *shard)
{
    return &shard->recovery;
}

static void count_group(void *data, struct group *g)
{
    struct shard_stats *stats = data;
    struct group_info info;
    group_info(g, &info);
    stats->groups++;
    stats->leading += info.leading;
    stats->ready += info.ready;
    stats->asleep += info.asleep;
    stats->failed += info.failed;
    stats->rotten += group_rotten(g);
    if (group_rotten(g) > 0 && stats->n_rotten_groups < SHARD_ROTTEN_NAMED) {
        stats->rotten_groups[stats->n_rotten_groups++] = info.group;
    }
    stats->uncommitted_bytes += info.uncommitted_bytes;
}

void shard_stats_run(struct shard *shard, struct shard_op *op)
{
    struct shard_stats_op *stats_op = container_of(op, struct shard_stats_op, op);
    struct wal_space space;
    wal_space(shard->wal, &space);
    stats_op->stats = shard->stats;
    wal_stats(shard->wal, &stats_op->stats.wal);
    stats_op->stats.log_bytes = space.own_bytes;
    stats_op->stats.log_bytes_max = space.limit_bytes;
    stats_op->stats.log_disk = (uint32_t)(shard->directory - shard->set->directories);
    stats_op->stats.log_max_by_disk = space.by_disk;
    stats_op->stats.log_dead_bytes = space.own_dead_bytes;
    stats_op->stats.log_full_in_s = log_space_full_in_s(shard, &space);
    stats_op->stats.log_full = log_space_refuses(shard);
    stats_op->stats.log_holds_producers =
        shard->log_wait.held_ms != 0 && env_now_ms(shard->env) < shard->log_wait.held_ms + LOG_WAIT_REPORT_MS;
    group_host_each(shard->host, count_group, &stats_op->stats);
    for (struct replica *r = shard->replicas; r != NULL; r = r->hh.next) {
        if (r->kind->count != NULL) {
            r->kind->count(r, &stats_op->stats);
        }
        env_progress(shard->env);
    }
    stats_op->stats.failed += replica_count_unresumed(shard);
    shard_op_complete(op);
}
