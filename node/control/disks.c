/* Chooses the shard for a new replica: first the emptiest disk, and there the shard that spreads the work best. */
#include "node/control/disks.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "node/control/control_internal.h"
#include "node/shard/log_space.h"
#include "node/shard/shard_map.h"

/* A new replica is empty, but will grow. So one replica weighs as much as this percentage of a disk's space. */
#define REPLICA_WEIGHT_PERCENT 5
/* A topic's leaders are spread over the disks that weigh at most so many replicas more than the emptiest. */
#define LEADER_TOLERANCE 3
/* So many partitions before and after a new one stand for its topic. Counting all would take quadratic time. */
#define NEIGHBOURS 128

struct disk_request {
    uint64_t key; /* a hash of the topic's name and the partition, or the group of a replica that has left */
    uint32_t shards;
    UT_hash_handle hh;
};

/* What is known of a shard when a replica is placed. */
struct candidate {
    bool nearly_full;
    bool is_hub;   /* it also serves the connections */
    bool is_heavy; /* its disk is beyond LEADER_TOLERANCE */
    uint32_t disk_weight;
    uint32_t live_percent; /* of its disk */
    uint32_t partitions;
    uint32_t leaders; /* preferred ones */
    uint32_t topic_partitions;
    uint32_t topic_leaders;
};

/* The keys are compared in order; smaller is better. */
#define RANK_KEYS 9
struct rank {
    int64_t keys[RANK_KEYS];
};

static struct rank rank_for_leader(const struct candidate *s)
{
    return (struct rank){{s->nearly_full, s->is_heavy ? s->disk_weight : 0, s->topic_leaders, s->disk_weight,
                          s->leaders, s->is_hub, s->topic_partitions, s->partitions, s->live_percent}};
}

/* Among equal shards, a follower leaves those with few leaders to the next leader. Otherwise, on three disks, every
 * third replica would go to the same one, and these may be exactly the leaders. */
static struct rank rank_for_follower(const struct candidate *s)
{
    return (struct rank){{s->nearly_full, s->disk_weight, s->topic_partitions, s->partitions,
                          -(int64_t)s->topic_leaders, -(int64_t)s->leaders, s->is_hub, s->live_percent}};
}

static bool is_better(const struct rank *a, const struct rank *b)
{
    for (size_t i = 0; i < RANK_KEYS; i++) {
        if (a->keys[i] != b->keys[i]) {
            return a->keys[i] < b->keys[i];
        }
    }
    return false;
}

/* The shards of a directory measure its space at different times, so the highest value counts for all. */
static struct candidate describe_shard(const struct control *c, uint32_t shard)
{
    struct candidate s = {.is_hub = shard == 0,
                          .partitions = shard_map_load(c->shards, shard).partitions,
                          .leaders = c->preferred_leaders[shard]};

    for (uint32_t i = 0; i < shards_count(c->shards); i++) {
        if (strcmp(cluster_log_dir(c->cluster, i), cluster_log_dir(c->cluster, shard)) == 0) {
            struct shard_load load = shard_map_load(c->shards, i);

            s.disk_weight += load.partitions;
            s.live_percent = MAX(s.live_percent, load.live_percent);
        }
    }
    s.disk_weight += s.live_percent / REPLICA_WEIGHT_PERCENT;
    s.nearly_full = s.live_percent >= WAL_LEVEL_WARN || cluster_shard_full(c->cluster, shard);
    return s;
}

static void count_topic(const struct control *c, const struct metadata_partition *p, struct candidate *shards)
{
    uint32_t end = MIN(p->partition + NEIGHBOURS + 1, p->topic->n_partitions);

    for (uint32_t i = p->partition - MIN(p->partition, NEIGHBOURS); i < end; i++) {
        const struct local *l = reconcile_find(c, p->topic->partitions[i].group);

        if (l != NULL) {
            shards[l->shard].topic_partitions++;
            shards[l->shard].topic_leaders += l->preferred;
        }
    }
}

/* @p->preferred_node changes only at the end of a move, when the new replicas have long had their shards. */
static bool will_lead(const struct control *c, const struct metadata_partition *p)
{
    return (p->moves ? p->replicas[0].node : p->preferred_node) == c->node;
}

void disks_note_preferred(struct control *c, struct local *l, const struct metadata_partition *p)
{
    c->preferred_leaders[l->shard] -= l->preferred;
    l->preferred = p != NULL && will_lead(c, p) && !metadata_is_coordinator(l->group);
    c->preferred_leaders[l->shard] += l->preferred;
}

static uint64_t request_key(const char *topic, uint32_t partition)
{
    return XXH3_64bits_withSeed(topic, strlen(topic), partition);
}

/* Removes the request with this @key, and returns its shards. 0: there is none. */
static uint32_t take_request(struct control *c, uint64_t key)
{
    struct disk_request *request;

    HASH_FIND(hh, c->disk_requests, &key, sizeof key, request);
    if (request == NULL) {
        return 0;
    }
    uint32_t shards = request->shards;
    HASH_DEL(c->disk_requests, request);
    free(request);
    return shards;
}

static int put_request(struct control *c, uint64_t key, uint32_t shards)
{
    struct disk_request *request = malloc(sizeof *request);

    if (request == NULL) {
        return ERR_NOMEM;
    }
    *request = (struct disk_request){.key = key, .shards = shards};
    (void)take_request(c, key);
    if (HASH_COUNT(c->disk_requests) == DISKS_REQUESTS_MAX) {
        (void)take_request(c, c->disk_requests->key);
    }
    HASH_ADD(hh, c->disk_requests, key, sizeof request->key, request);
    if (request->hh.tbl == NULL) {
        free(request);
        return ERR_NOMEM;
    }
    return 0;
}

int disks_request(struct control *c, const char *topic, uint32_t partition, uint32_t shards)
{
    return put_request(c, request_key(topic, partition), shards);
}

void disks_remember_shard(struct control *c, uint64_t group)
{
    if (cluster_chooses_shard(group) && !metadata_fsm_group_deleted(c->metadata, group)) {
        (void)put_request(c, group, 1U << shard_map_find(c->shards, group));
    }
}

uint32_t disks_former_shards(const struct control *c, uint64_t group)
{
    const struct disk_request *request;

    HASH_FIND(hh, c->disk_requests, &group, sizeof group, request);
    return request != NULL ? request->shards : 0;
}

void disks_free(struct control *c)
{
    while (c->disk_requests != NULL) {
        (void)take_request(c, c->disk_requests->key);
    }
}

/* @allowed has a bit for each shard that may be chosen, and at least one. */
static uint32_t best_shard(const struct control *c, const struct metadata_partition *p, uint32_t allowed)
{
    struct rank (*rank_of)(const struct candidate *) = will_lead(c, p) ? rank_for_leader : rank_for_follower;
    struct candidate shards[SHARDS_MAX] = {0};
    uint32_t least_weight = UINT32_MAX;
    uint32_t best = (uint32_t)__builtin_ctz(allowed);

    for (uint32_t shard = 0; shard < shards_count(c->shards); shard++) {
        shards[shard] = describe_shard(c, shard);
        least_weight = shards[shard].nearly_full ? least_weight : MIN(least_weight, shards[shard].disk_weight);
    }
    for (uint32_t shard = 0; shard < shards_count(c->shards); shard++) {
        shards[shard].is_heavy =
            shards[shard].nearly_full || shards[shard].disk_weight > least_weight + LEADER_TOLERANCE;
    }
    count_topic(c, p, shards);
    for (uint32_t shard = best + 1; shard < shards_count(c->shards); shard++) {
        struct rank rank = rank_of(&shards[shard]);
        struct rank best_rank = rank_of(&shards[best]);

        if ((allowed >> shard & 1) != 0 && is_better(&rank, &best_rank)) {
            best = shard;
        }
    }
    return best;
}

uint32_t disks_choose_shard(struct control *c, uint64_t group)
{
    if (shards_count(c->shards) == 1 || !cluster_chooses_shard(group)) {
        return shard_map_default(c->shards, group);
    }
    const struct metadata_partition *p = metadata_fsm_stored_partition(c->metadata, group);
    const struct metadata_replica *own = reconcile_own_replica(c, p);
    uint32_t requested = take_request(c, request_key(p->topic->name, p->partition));
    uint32_t former = take_request(c, group);
    if (own != NULL && own->wanted_shard != 0 && own->wanted_shard <= shards_count(c->shards) &&
        !describe_shard(c, own->wanted_shard - 1U).nearly_full) {
        return own->wanted_shard - 1U;
    }
    if (requested != 0 || former != 0) {
        uint32_t shard = best_shard(c, p, requested != 0 ? requested : former);
        if (!describe_shard(c, shard).nearly_full) {
            return shard;
        }
    }
    return best_shard(c, p, UINT32_MAX);
}
