/* News of the hub for the groups of all shards. */
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/shard/shard_internal.h"
#include "proto/base/mutant.h"
#include "raft/env/env_progress.h"

struct news {
    struct env_message message;
    struct shard *shard;
    uint32_t node;
    bool is_sure;
};

/* If there is no memory, the groups find out by themselves, only later. */
static void tell_all(struct shards *set, void (*run)(struct env_message *message), uint32_t node, bool is_sure)
{
    shards_send_incoming(set); /* a message of a dead node must not arrive after the news of its death */
    for (uint32_t i = 0; i < set->count; i++) {
        struct news *news = malloc(sizeof *news);
        if (news == NULL) {
            return;
        }
        *news = (struct news){.message.run = run, .shard = set->shards[i], .node = node, .is_sure = is_sure};
        env_post(set->shards[i]->env, &news->message);
    }
}

static void hand_over_group(void *data, struct group *g)
{
    const struct news *news = data;
    struct group_info info;
    group_info(g, &info);
    if (info.leading) {
        int rv = group_transfer(g, news->node);
        if (rv != 0) { /* best effort: a group that is not handed over elects a new leader */
            return;
        }
    }
}

static void hand_over(struct env_message *message)
{
    struct news *news = container_of(message, struct news, message);
    group_host_each(news->shard->host, hand_over_group, news);
    free(news);
}

void shards_hand_over(struct shards *set, uint32_t node)
{
    tell_all(set, hand_over, node, false);
}

static void node_died(struct env_message *message)
{
    struct news *news = container_of(message, struct news, message);
    group_host_node_died(news->shard->host, news->node, news->is_sure);
    free(news);
}

void shards_node_died(struct shards *set, uint32_t node, bool is_sure)
{
    tell_all(set, node_died, node, is_sure);
}

struct nodes_news {
    struct env_message message;
    struct shard *shard;
    size_t n;
    struct transport_life nodes[];
};

static void note_progress(struct env_hook *hook)
{
    struct shard *shard = container_of(hook, struct shard, progress);
    uint64_t now_ms = env_now_ms(shard->env);

    atomic_store_explicit(&shard->disk.blocked_ticks, 0, memory_order_relaxed);
    if (now_ms < atomic_load_explicit(&shard->worked_ms, memory_order_relaxed) + SHARD_STILL_MS) {
        atomic_store_explicit(&shard->worked_ms, now_ms, memory_order_relaxed);
    }
}

void shard_watch_progress(struct shard *shard)
{
    shard->progress.run = note_progress;
    list_init(&shard->progress.link);
    if (!shard_is_hub(shard)) {
        env_progress_hook_add(shard->env, &shard->progress);
    }
}

static void nodes_told(struct env_message *message)
{
    struct nodes_news *news = container_of(message, struct nodes_news, message);
    news->shard->worked_ms = env_now_ms(news->shard->env);
    group_host_nodes(news->shard->host, news->nodes, news->n);
    disk_watch_tick(news->shard);
    news->shard->asked_ms = 0;
    free(news);
}

static void tell_nodes(struct shard *shard, const struct transport_life *nodes, size_t n)
{
    struct nodes_news *news = malloc(sizeof *news + n * sizeof *nodes);
    if (news == NULL) {
        return; /* told the next time */
    }
    *news = (struct nodes_news){.message.run = nodes_told, .shard = shard, .n = n};
    memcpy(news->nodes, nodes, n * sizeof *nodes);
    shard->asked_ms = env_now_ms(shard->set->env);
    env_post(shard->env, &news->message);
}

bool shards_nodes(struct shards *set, const struct transport_life *nodes, size_t n)
{
    uint64_t now_ms = env_now_ms(set->env);
    bool move = true;

    shards_send_incoming(set);
    group_host_nodes(set->shards[0]->host, nodes, n);
    disk_watch_tick(set->shards[0]);
    for (uint32_t i = 1; i < set->count; i++) {
        uint64_t asked_ms = set->shards[i]->asked_ms;
        uint64_t worked_ms = MUTANT(SLOW_SHARD_COUNTS_AS_HUNG) ? 0 : set->shards[i]->worked_ms;
        set->shards[i]->disk.blocked_ticks++;
        if (asked_ms == 0) {
            tell_nodes(set->shards[i], nodes, n);
        } else if (now_ms >= MAX(asked_ms, worked_ms) + SHARD_STILL_MS || now_ms >= asked_ms + ENV_PROGRESS_MAX_MS) {
            move = false;
        }
    }
    return move;
}

struct group_throttle *shards_throttle(struct shards *set)
{
    return &set->throttle;
}
