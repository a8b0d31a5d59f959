/* The shards of a node. A shard is an event loop with its own log and Raft groups, one for each core. The first shard's
 * loop is the hub: it has the connections, the peer links, the metadata group and all front doors. Work for a group on
 * another shard is sent there as a message (struct shard_op), and comes back as one.
 *
 * The group's id and the number of shards decide on which shard a group is. This number is fixed in the directory. */
#ifndef CAIRN_SHARD_H
#define CAIRN_SHARD_H

#include <stdbool.h>
#include <stdint.h>

#include "node/fsm/coordinator/coordinator.h"
#include "raft/env/env.h"
#include "raft/env/env_parallel.h"
#include "raft/group/copy/copy.h"
#include "raft/group/group.h"

#define SHARDS_MAX 16
#define SHARD_FETCH_BYTES_MAX (8u << 20) /* for each partition in a fetch */
#define SHARD_RETENTION_CHECK_MS 300000u

struct shard;
struct shards;
struct shard_caller;
struct partition;
struct wal;
struct wal_recovery;

/* A piece of work for the shard of a group. The hub's request embeds it. @run is called on that shard's thread, which
 * must call shard_op_complete() exactly once, at once or later. Then @done is called on the hub. If the group is on the
 * hub's own shard, all this may happen inside shards_submit(). I/O threads submit through shard_caller.h. */
struct shard_op {
    struct env_message message;
    struct shard *shard;
    struct shard_caller *caller; /* NULL: the hub has submitted it */
    struct shard_op *next;       /* in the same message */
    void (*run)(struct shard *shard, struct shard_op *op);
    void (*done)(struct shard_op *op);
    void *owner; /* for @done; the shard leaves it alone */
};

/* Up-calls, on the hub's thread. */
struct shards_ops {
    /* A message of a local group for a peer. Borrowed for the call. */
    int (*send)(void *data, uint32_t node, bool urgent, uint64_t group, const uint8_t *header, size_t size,
                struct entry *const *entries, size_t n);
    /* A local group's known leader changed; node 0: none known. */
    void (*leader)(void *data, uint64_t group, uint64_t term, uint32_t node);
    /* A shard's log is full and refuses records, or has room again. May be NULL. */
    void (*full)(void *data, uint32_t shard, bool full);
    /* A local replica has stopped forever, because of corruption. It must be replaced by one with a new id. */
    void (*failed)(void *data, uint64_t group, uint64_t replica, int err);
    /* Called inside shards_open() when every log is recovered (shard_wal, shard_recovery) and no replica is resumed
     * yet. An error, with @errmsg, ends the opening. May be NULL. */
    int (*recovered)(void *data, struct shards *set, char *errmsg);
};

struct shards_params;

/* Recovers every shard log and resumes its replicas, except that of the metadata group, which its owner opens. The
 * groups send nothing before the next turn. Errors: those of wal_open; @errmsg says what was wrong and where. */
int shards_open(const struct shards_params *params, struct shards **out, char *errmsg) MUST_USE;
/* Groups end, logs are flushed, other loops join, then @closed runs on the hub. */
void shards_close(struct shards *set, void (*closed)(void *data), void *data);
/* The node has crashed (simulation): free everything, without disk access or callbacks. */
void shards_abandon(struct shards *set);

uint32_t shards_count(const struct shards *set);
uint32_t shards_retention_check_ms(const struct shards *set);
struct shard *shards_at(struct shards *set, uint32_t i);
uint32_t shards_index_of_group(const struct shards *set, uint64_t group);
struct shard *shards_of_group(struct shards *set, uint64_t group);
struct buf_pool *shards_pool(struct shards *set);
struct group_throttle *shards_throttle(struct shards *set); /* of the bulk copies of all shards */
/* Counts up, on any thread: the age of a client's connection (txn_coordinator.h). Never 0. */
uint64_t shards_next_age(struct shards *set);

/* Hub thread. */
void shards_submit(struct shards *set, uint64_t group, struct shard_op *op);
void shards_submit_to(struct shards *set, uint32_t shard, struct shard_op *op);
void shards_submit_after(const struct shard_op *earlier, struct shard_op *op); /* to the shard that has @earlier */
/* The shard's thread. */
void shard_op_complete(struct shard_op *op);

/* A peer's message for a local group; hub thread; borrowed for the call. */
void shards_receive(struct shards *set, uint32_t node, uint64_t group, const uint8_t *header, size_t size,
                    struct entry **entries, size_t n);

/* The process that ran as @node has ended (group_host_node_died()). Hub thread. */
void shards_node_died(struct shards *set, uint32_t node, bool is_sure);
/* What is known of the other nodes (group_host_nodes()). Returns false if the loop of a shard stands still. Hub thread.
 */
bool shards_nodes(struct shards *set, const struct transport_life *nodes, size_t n);
/* Hand every leadership that this node has to the voter on @node, where there is one (0: to any voter). A group that
 * is handing over already is left alone. Hub thread; fire and forget. */
void shards_hand_over(struct shards *set, uint32_t node);

/* The parts of a shard, for the files of this room and for the owner of the metadata group (shard 0). */
struct env *shard_env(struct shard *shard);
struct wal *shard_wal(struct shard *shard);
struct group_host *shard_host(struct shard *shard);
const struct wal_recovery *shard_recovery(const struct shard *shard);

#endif
