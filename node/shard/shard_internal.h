/* Inside of node/shard, shared by its files. What only partitions need is in partition/partition_internal.h. */
#ifndef CAIRN_SHARD_INTERNAL_H
#define CAIRN_SHARD_INTERNAL_H

#include <pthread.h>

#include "node/shard/disk_watch.h"
#include "node/shard/inspect.h"
#include "node/shard/log_space.h"
#include "node/shard/replica.h"
#include "node/shard/shard.h"
#include "node/shard/shard_caller.h"
#include "node/shard/shard_map.h"
#include "node/shard/shard_stats.h"
#include "proto/record/record_iter.h"
#include "raft/wal/wal_recovery.h"

struct wal_group_info;

#define SHARD_STILL_MS 400 /* a loop that answers nothing for this long stands still */
#define SNAPSHOT_LOG_PARTS 1024         /* a group takes a snapshot after this part of log.max.bytes, if that is small */
#define SNAPSHOT_LEAST_BYTES (64u << 10) /* ... but not after less than this */

struct op_queue {
    struct shard_op *first;
    struct shard_op *last;
};

struct crossing_queue {
    struct crossing *first;
    struct crossing *last;
};

struct shard {
    struct env *env;
    struct shards *set;
    uint32_t id;
    struct wal *wal;
    struct group_host *host;
    struct replica *replicas; /* by group id */
    struct list dirty[REPLICA_KINDS]; /* struct replica: their waiting requests may be able to continue */
    void *of_kind[REPLICA_KINDS];     /* what the replicas of each kind share: struct replica_kind */
    _Atomic uint64_t asked_ms;  /* when the hub sent the loop what it knows of the nodes; 0: the loop has got it */
    _Atomic uint64_t worked_ms; /* since it got that last, the loop has worked without a pause until this time */
    struct env_hook progress;
    struct env_hook hook; /* runs after the group host's: continues waiting requests */
    struct wal_recovery recovery;
    struct codec_scratch scratch; /* to read the times in batches */
    struct inspect inspect;
    enum log_space_state log_space; /* as the last log line said */
    struct disk_watch disk;
    size_t tiered_replicas;
    uint64_t replica_changes; /* how often one was opened or closed */
    uint64_t segments_held_until_ms; /* space that is freed in a full bucket goes to restore points first */
    bool told_full;                 /* the hub knows that this log is full or stands still */
    bool paused; /* for a restore point: no commit of a transaction is proposed, and no queue is served */
    struct log_growth log_growth;
    struct log_wait log_wait;
    _Atomic uint32_t live_percent; /* for the hub: see struct shard_load */
    struct log_directory *directory;
    struct shard_stats stats;
    uint64_t turn_ns; /* see shard_turn_ns(); 0: not read yet */
    uint64_t replying; /* a bit for each caller that has completed operations in @replies */
    struct op_queue replies[SHARD_CALLERS_MAX];
    struct env_hook reply_hook; /* added while there are any */
    struct crossing_queue outgoing;
    struct env_hook outgoing_hook; /* the same */
};

struct shards {
    struct env *env;
    struct shards_ops ops;
    void *data;
    struct buf_pool *pool;
    uint64_t memory_pressure_bytes;
    uint64_t bucket_cache_bytes; /* for each shard */
    uint64_t schedule_max_bytes;
    _Atomic uint64_t schedule_bytes;   /* that the indexes of schedule topics use */
    _Atomic uint32_t schedule_indexes; /* how many there are */
    uint64_t producer_max_bytes;
    _Atomic uint64_t producer_bytes; /* see producer_memory.h */
    uint64_t compaction_max_bytes;
    struct coordinator_config groups;
    const struct group_clock *clock; /* NULL: the wall clock */
    uint32_t retention_check_ms;
    uint64_t replay_bytes_per_s;
    uint32_t inspect_workers;
    struct group_throttle throttle;
    _Atomic bool degraded; /* shards_set_degraded() */
    _Atomic uint64_t age; /* the last one that shards_next_age() gave out */
    uint32_t count;
    uint32_t node;
    struct shard *shards[SHARDS_MAX];
    struct log_directory directories[SHARDS_MAX + 1]; /* by shard_log_params.disk */
    struct shard_map map;
    struct crossing_queue incoming[SHARDS_MAX];
    struct env_hook incoming_hook; /* added while there are any */
    struct shard_caller *callers[SHARD_CALLERS_MAX];
    uint32_t n_callers;
    _Atomic uint32_t hub_calls; /* messages with operations for the hub's shard that have not run yet */
    pthread_mutex_t shared;
    pthread_rwlock_t routing;
    struct env_hook unlock; /* added while the hub has @routing */
    uint32_t syncing;       /* callers that have not answered shard_callers_sync() */
    void (*synced)(struct shards *set);
    uint32_t closing; /* shards whose log is not closed yet */
    void (*closed)(void *data);
    void *closed_data;
};

static inline bool shard_is_hub(const struct shard *shard)
{
    return shard->id == 0;
}

/* The time of its first call in this turn. For statistics of each batch, because reading the clock stalls the CPU. */
static inline uint64_t shard_turn_ns(struct shard *shard)
{
    if (shard->turn_ns == 0) {
        shard->turn_ns = env_now_ns(shard->env);
    }
    return shard->turn_ns;
}

/* A request of the shard to itself: op->done runs on its own thread, perhaps inside the call. */
void shard_run_own(struct shard *shard, struct shard_op *op, void (*run)(struct shard *shard, struct shard_op *op));

/* shard_crossing.c */
int shard_send_to_peer(void *data, uint32_t node, bool urgent, uint64_t group, const uint8_t *header, size_t size,
                       struct entry *const *entries, size_t n); /* of struct group_host_params */
/* Send the queued Raft messages now, so that the next message between these two loops does not overtake them. */
void shards_send_incoming(struct shards *set);
void shard_send_outgoing(struct shard *shard);
void shards_drop_crossings(struct shards *set); /* when no loop runs */

/* shard_caller.c */
void shard_callers_init(struct shards *set);
/* Calls @done when each caller has run the messages that were posted to it so far, and has sent its operations. */
void shard_callers_sync(struct shards *set, void (*done)(struct shards *set));
void shard_callers_free(struct shards *set);
/* For the hub's operations on its own shard. True: operations of callers are on their way, and @op runs after them. */
bool shard_queue_behind_callers(struct shard *shard, struct shard_op *op);
void shard_reply_to_caller(struct shard_op *op);
void shard_send_replies(struct shard *shard);         /* now, instead of at the end of the turn */
struct env *shard_op_home(const struct shard_op *op); /* the loop on which op->done runs */

/* Open the log of each shard, before any loop runs. Errors, with @errmsg: those of wal_open(), for the first shard that
 * failed; the logs of other shards may be open. */
int shards_recover(const struct shards_params *params, struct shards *set, char *errmsg) MUST_USE;

/* Whether a group of a shard's log is a replica, and not the metadata group, a snapshot or something deleted. */
bool replica_is_stored(const struct wal_group_info *info);

/* Adds the hook shard->progress, by which the hub tells a slow loop from one that hangs. */
void shard_watch_progress(struct shard *shard);

/* Tell the hub that this shard's log is full, or has room again. */
void shard_tell_full(struct shard *shard, bool full);

/* The wall time, never ahead of most nodes' clocks, and without a recent jump (clock_guard.h). 0: not known yet. */
int64_t shard_median_time_ms(const struct shard *shard);

#endif
