/* What the hub asks of its shards in order to erase deleted data. README.md explains the steps of a round. */
#ifndef CAIRN_SHARD_ERASE_H
#define CAIRN_SHARD_ERASE_H

#include "node/fsm/partition/erasure.h"
#include "node/shard/replica.h"
#include "proto/native/erase.pb-c.h"

#define ERASE_HOLDS_MAX 8

/* Why a replica is not clean yet, or why a log still has old files. The most serious reasons come first. */
enum erase_reason {
    ERASE_NOT_HELD,
    ERASE_STOPPED,     /* it is damaged or unfinished, and must be replaced */
    ERASE_UNREADABLE,  /* entries are corrupt, and not repaired yet */
    ERASE_FULL,        /* the log has no room for a copy */
    ERASE_FILE_FAILED, /* a file cannot be written or deleted */
    ERASE_COPY_FAILED, /* it will be tried again */
    ERASE_CLOCKS,      /* compaction needs a time that most nodes agree on */
    ERASE_FROZEN,      /* a restore has not finished */
    ERASE_TRANSACTION, /* one is open */
    ERASE_MIN_LAG,     /* min.compaction.lag.ms */
    ERASE_TOMBSTONES,  /* delete.retention.ms */
    ERASE_UPLOADS,     /* the records of a tiered partition are not in the bucket yet */
    ERASE_BACKUP,      /* the entries that are to be cut off are kept for the backup */
    ERASE_UNWANTED,    /* its topic was purged or it has moved away, but it is not deleted yet */
    ERASE_BEHIND,      /* it has not applied the round's command: it catches up, or its group has no leader */
    ERASE_RETENTION,   /* retention may still make a copy unnecessary */
    ERASE_COUNTING,    /* the leader counts the records of keys before they are erased */
    ERASE_COPYING,     /* the surviving records are being copied */
    ERASE_CUTTING,     /* it waits for a snapshot, a follower or a flush */
    ERASE_REPLACING,   /* old files are being replaced */
    ERASE_REASONS
};

/* A sentence for operators, without the group's name and the full stop. */
const char *erase_reason_text(enum erase_reason reason);

struct erase_hold {
    uint64_t group; /* 0: the shard's log as a whole */
    enum erase_reason reason;
};

/* Rounds are numbered; 0 is none. Both numbers never fall. */
struct erase_rounds {
    uint64_t newest;
    uint64_t group_end;  /* partitions with this group id or a higher one were created after @newest began */
    uint64_t copy_in_ms; /* so long, retention may still save the copying of records; 0 in a hurry */
    /* The newest round for which all shards of the cluster were clean twice, with the same epochs. No replica can get
     * deleted records from another one any more, so the shards replace their files. */
    uint64_t clean;
    uint64_t replace_in_ms; /* the time that is left for that; 0 in a hurry */
    bool spares_unmatched;  /* see struct erase_order */
};

struct erase_group {
    uint64_t group;
    uint64_t topic;           /* the group of its first partition */
    bool is_excepted;         /* the round may end without it */
    bool is_held;             /* rounds.clean has done so. It keeps its keys, and goes on */
    enum erase_reason reason; /* the result of the shard that has it */
};

/* Tells a shard of the rounds, and returns its progress. Each step takes a few polls. Submit it to each
 * shard, and only when this node's metadata has applied the beginning of rounds.newest. */
struct erase_poll {
    struct shard_op op;
    struct erase_rounds rounds;
    /* The partitions of which the metadata has a replica on this node, also those of restorable topics, in ascending
     * order. Borrowed. */
    struct erase_group *groups;
    size_t n_groups;
    /* results */
    uint64_t clean; /* rounds.newest if no live entry of this shard has anything that it covers; else rounds.clean */
    uint64_t epoch; /* changes whenever the shard may have got or passed on such entries, and at a restart */
    /* With @clean: once.by has no hashes of records that were deleted before this time. INT64_MAX: it has none at all.
     */
    int64_t once_ms;
    uint64_t done;       /* the newest round whose files are all replaced; it survives restarts */
    uint64_t left_bytes; /* live in the files that are still to be replaced */
    uint32_t n_held;     /* all; the first ERASE_HOLDS_MAX are listed, the most serious ones first */
    struct erase_hold holds[ERASE_HOLDS_MAX];
};
void erase_poll_run(struct shard *shard, struct shard_op *op);

/* Commits that the records with these keys are to be erased, up to the present end of the partition. The next round
 * that begins does so. Repeating it with the same secret changes nothing.
 * Errors: ERR_UNKNOWN_TOPIC, ERR_NOT_LEADER, ERR_LEADER_NOT_READY, ERR_BUSY, ERR_UNKNOWN_OUTCOME, ERR_NOMEM; with
 * @text ERR_INVALID the partition is tiered or being restored, ERR_TOO_BIG too large or too many keys are pending. */
struct erase_submit {
    struct shard_op op;
    uint64_t group;
    const struct erase_keys *keys;           /* sorted; borrowed */
    const struct partition_erasure *counted; /* without @keys: commit these counts instead */
    int error;
    const char *text; /* static */
    int64_t end;      /* records from this offset on stay */
    /* This is the call's first submission here, or a record with one of the keys has come after the previous one, and
     * may have been moved to another topic since. */
    bool moved_on;
    struct group_proposal proposal; /* the shard's */
};
void erase_submit_run(struct shard *shard, struct shard_op *op);

/* Whether a move from @group to one of @targets is under way that had begun when this op first ran. Its batch may have
 * records whose keys the partition got only afterwards. */
struct erase_moves {
    struct shard_op op;
    uint64_t group;
    const uint64_t *targets; /* borrowed */
    size_t n_targets;
    uint64_t end; /* later moves have this number or a higher one. 0 at first */
    int error;    /* ERR_BUSY: there is one; ERR_NOT_LEADER: the replica is gone */
};
void erase_moves_run(struct shard *shard, struct shard_op *op);

/* Finds a replica of @groups whose copy does not fit, and prefers one that never will. Submit it to each shard. */
struct erase_fit {
    struct shard_op op;
    const uint64_t *groups; /* borrowed */
    size_t n_groups;
    uint64_t group; /* 0: all fit */
    uint64_t bytes;
    uint64_t room_bytes;
    bool never_fits; /* nothing shrinks the partition, and @room_bytes is what a log without other topics would have */
};
void erase_fit_run(struct shard *shard, struct shard_op *op);
/* Finds the partition with the lowest group id above @after that this node leads, and whose records must be counted.
 * Submit it to each shard. @erasure is a copy, which the caller closes. */
struct erase_uncounted {
    struct shard_op op;
    uint64_t after;
    uint64_t due_index;
    /* results */
    uint64_t group; /* 0: there is none */
    int64_t log_start;
    struct partition_erasure erasure;
};
void erase_uncounted_run(struct shard *shard, struct shard_op *op);

/* Fills in the replicas that the shard has, and begins passes for the requests that began before @due_index.
 *   newest          a part of the newest request's secret; it differs from the leader's while the replica catches up
 *   readable_since  the lowest "since" of the requests whose records it may still return, and @reason why
 *   active_end      above the "since" of all requests that it will forget when their round is clean
 *   counts          on the leader: the number, "since" and records of each request that has any. The caller frees it */
struct erase_progress {
    struct shard_op op;
    uint64_t due_index;
    Cairn__Native__ErasureReplica **replicas; /* with their groups set, and readable_since 0 */
    size_t n;
    bool restores_all_topics; /* so the logs need no room for producers */
};
void erase_progress_run(struct shard *shard, struct shard_op *op);

/* Copies the requests that the leader of @group has. The caller closes @erasure.
 * Errors: ERR_NOT_LEADER, ERR_LEADER_NOT_READY, ERR_NOMEM. */
struct erase_list {
    struct shard_op op;
    uint64_t group;
    int error;
    struct partition_erasure erasure;
};
void erase_list_run(struct shard *shard, struct shard_op *op);

extern const struct replica_kind erase_kind;
extern const struct partition_feature erase_feature; /* erases the keys that a restore has brought */

struct partition;

/* What keeps a pass up to the offset @end from beginning: nothing, ERASE_COPYING while the cleaner makes room, or
 * ERASE_FULL. */
enum erase_reason erase_request_room(struct partition *p, int64_t end);

#endif
