/* Which shard holds the replica of a Raft group on this node. By default it is the group's id modulo the number of
 * shards. But a node assigns new partitions itself (node/control/disks.c), and replicas stay when shards are added.
 *
 * The map is not stored: at startup, each replica is assigned to the shard whose log has it. Hub thread; I/O
 * threads read it under the routing lock (shard_caller.h). */
#ifndef CAIRN_SHARD_MAP_H
#define CAIRN_SHARD_MAP_H

#include <stddef.h>
#include <stdint.h>

#include "node/shard/shard_caller.h"

struct shard_assignment;

struct shard_map {
    ROUTING_VALUE(struct shard_assignment *, table); /* by group id; only with several shards */
    ROUTING_VALUE(uint64_t, revision);
    uint32_t partitions[SHARDS_MAX]; /* entries for each shard, without coordinators */
};

struct shard_load {
    uint32_t partitions;
    uint32_t live_percent; /* of the limit of the log's directory, without what can be reclaimed */
};

/* The shard to which messages and requests for @group go. */
uint32_t shard_map_find(const struct shards *set, uint64_t group);
uint32_t shard_map_default(const struct shards *set, uint64_t group);
/* Changes whenever shard_map_find() gives another answer for some group. */
uint64_t shard_map_revision(const struct shards *set);
struct shard_load shard_map_load(const struct shards *set, uint32_t shard);

/* Does nothing if @group is assigned already. Errors: ERR_NOMEM. */
int shard_map_assign(struct shards *set, uint64_t group, uint32_t shard) MUST_USE;
/* Only after the replica's deletion is durable. */
void shard_map_remove(struct shards *set, uint64_t group);

/* The groups that are in one of @shards (a bit for each) although their default shard is not, or the other way round.
 * Stores at most @max of them, and returns how many there are. */
size_t shard_map_exceptions(const struct shards *set, uint32_t shards, uint64_t *groups, size_t max);

/* For shard.c: fill the map from the recovered logs, before any loop runs. Errors: ERR_NOMEM. */
int shard_map_recover(struct shards *set) MUST_USE;
void shard_map_free(struct shards *set);

#endif
