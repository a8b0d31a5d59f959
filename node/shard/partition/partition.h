/* One replica of a partition on its shard: the group, the state machine that it feeds, and the requests that wait for
 * either. Addressed by group id; everything here is a struct shard_op to be submitted from the hub. */
#ifndef CAIRN_SHARD_PARTITION_H
#define CAIRN_SHARD_PARTITION_H

#include <stdint.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/partition/batch_index.h"
#include "node/fsm/partition/follow.h"
#include "node/fsm/partition/partition_fsm.h"
#include "node/fsm/partition/retention.h"
#include "node/fsm/partition/transactions.h"
#include "node/shard/inspect.h"
#include "node/shard/partition/partition_seek.h"
#include "node/shard/replica.h"
#include "node/shard/shard.h"
#include "node/shard/verify.h"
#include "proto/record/record_marker.h"
#include "raft/bucket/tier/segment_waiter.h"

/* Where the caller should go instead, and what state the partition is in; part of every answer. */
struct partition_where {
    uint64_t leader_epoch; /* Raft term */
    uint32_t leader_node;  /* 0: none known */
    int64_t log_start;
    int64_t high_watermark;
    int64_t last_stable; /* where readers of committed records stop */
};

/* Where a producer's batch is on the leader. partition_produce_enter() has the transitions. */
enum produce_stage {
    PRODUCE_ARRIVED,    /* its header is being validated */
    PRODUCE_INSPECTING, /* a worker checks its records; in struct inspected_batches */
    PRODUCE_INSPECTED,  /* they are checked. It stays in that list while a worker has an earlier batch of its client */
    PRODUCE_WAITING,    /* in partition.waiting, for commits, the log's cleaner, compaction or a feature */
    PRODUCE_JUDGING,    /* inside judged(), which always leaves it in another stage */
    PRODUCE_HELD,       /* a feature has it: once.by is looking up its values */
    PRODUCE_VERIFYING,  /* in partition.verifying, until the coordinator has confirmed its producer's transaction */
    PRODUCE_CONFIRMING, /* it would be refused: a barrier first confirms that this replica still leads */
    PRODUCE_DUPLICATE,  /* in partition.duplicates, until the batch that it repeats is committed */
    PRODUCE_COMPARING,  /* that batch is committed: it is read back and compared (partition_retry.c) */
    PRODUCE_PROPOSED,   /* in the log, until it is applied or the leadership ends */
    PRODUCE_ENDED       /* it has its result */
};

/* Append one batch. Writes base offset and leader epoch into @data.
 *
 * If too much of the partition is uncommitted, the batch waits for room, and later batches wait behind it. It is not
 * refused, because the client would send it again after later ones. @waits tells the hub when the wait begins and ends,
 * so that the client is read no further meanwhile.
 *
 * Errors: ERR_NOT_LEADER, ERR_LEADER_NOT_READY also if an earlier batch of the producer must come first,
 * ERR_UNKNOWN_TOPIC no such replica here, ERR_NO_SPACE, ERR_INVALID_RECORD, ERR_INVALID_TIMESTAMP, ERR_BATCH_TOO_BIG,
 * ERR_OUT_OF_ORDER_SEQUENCE, ERR_PRODUCER_FENCED, those of struct verify if the batch begins a transaction,
 * ERR_TRANSACTION_STATE a transaction of this producer is open, and the batch does not belong to it,
 * with once.by ERR_REPEATED and ERR_TRANSACTION_BUSY, ERR_READ_ONLY the partition follows a source (follow.h),
 * ERR_UNKNOWN_OUTCOME: may or may not be committed (the same batch sent again never doubles it). */
struct partition_produce {
    struct shard_op op;
    uint64_t group;
    struct buf *buf; /* takes over one reference; only this op may use [data, data + size) */
    uint8_t *data;
    uint32_t size;
    struct metadata_topic_rules rules; /* of its topic */
    uint32_t partition;                /* its number in the topic */
    uint64_t undeleted_index;          /* see partition_fsm_undeleted() */
    uint64_t deadline_ms; /* a batch that still waits for room then ends with ERR_UNKNOWN_OUTCOME. 0: never */
    void (*waits)(struct partition_produce *produce, bool waiting); /* before op.done, on its thread; may be NULL */
    /* The transactional id, borrowed until op.done. NULL: the batch belongs to no transaction. */
    const char *transaction;
    struct verifier verifier; /* set together with it */
    bool adds;                /* see struct verify */
    struct schedule_check schedule; /* for a schedule topic; the hub sets what the target demands */
    /* Not NULL: the records are a scheduled delivery. They were accepted once, so the topic's limits for producers do not
     * apply. It is called directly before @entry is proposed, and an error refuses the batch. */
    int (*announce)(struct partition_produce *produce, const struct entry *entry);
    /* results */
    int error;
    char text[ERRMSG_SIZE]; /* with ERR_INVALID_RECORD and the like */
    int64_t base_offset;
    int64_t append_time_ms; /* LogAppendTime: the time that the records got; -1: none, or the batch is a repetition */
    bool breaks_once;       /* it was refused because it lacks what once.by demands */
    bool wrong_partition;   /* ... and that is the partition of a key */
    struct partition_where where;
    /* the partition's */
    struct group_proposal proposal;
    uint64_t proposed_ns;
    struct inspection inspection;
    enum produce_stage stage;
    struct once_batch *once; /* NULL at first; once_finish() frees it */
    struct group_barrier barrier;
    struct list link; /* in the list that @stage names */
    uint64_t ticket; /* of the verification under way; 0: it waits behind another batch of its producer */
    int64_t ended; /* the highest number of a marker of its producer that came during the verification */
    struct env_message wait_begins;
    struct env_message wait_ends;
    uint64_t term; /* of the leadership that accepted it, or has the original of this duplicate in flight */
};
void partition_produce_run(struct shard *shard, struct shard_op *op);

/* End a transaction with a marker. If the producer has no transaction with this @number open here, nothing is written,
 * and that is a success: the marker came before. Errors: ERR_UNKNOWN_TOPIC, ERR_NOT_LEADER, ERR_LEADER_NOT_READY,
 * ERR_BUSY, ERR_UNKNOWN_OUTCOME. After each of them it is safe, and necessary, to try again. */
struct partition_marker {
    struct shard_op op;
    uint64_t group;
    struct record_marker marker; /* without its time */
    int64_t number;
    bool chained; /* transaction @number + 1 is open, with the marker's epoch and this partition */
    bool orphan;  /* no coordinator sends it (txn_orphans.h) */
    int error;
    struct group_barrier barrier; /* the partition's */
};
void partition_marker_run(struct shard *shard, struct shard_op *op);

/* Read committed batches from @offset on: at most @max_bytes (0: SHARD_FETCH_BYTES_MAX), but at least one batch if
 * there is any. It does not wait for new batches: fetch_set.h does that. If it is submitted again after its end, it
 * continues after the batches that it has, and adds more. It may end without batches if the bucket is slow.
 * With @stable it reads only to the last stable offset, and names the
 * aborted transactions among the batches: their records do not count. Set all other fields to zero. Errors:
 * ERR_NOT_LEADER, ERR_LEADER_NOT_READY, ERR_UNKNOWN_TOPIC, ERR_OFFSET_OUT_OF_RANGE (only after a linearizable check),
 * ERR_CORRUPT, ERR_IO. */
struct partition_fetch {
    struct shard_op op;
    uint64_t group;
    int64_t offset;
    uint32_t max_bytes;
    bool stable;
    bool drop_aborted; /* with @stable: leave out the records of aborted transactions */
    bool from_follower; /* a follower may serve it too (follower_reads.h) */
    bool tiered_aborted; /* also without @stable, name the aborted transactions of batches from the bucket */
    bool even_deleted;   /* also from a deleted topic that can be undeleted */
    bool in_set;         /* it waits for the bucket until partition_fetch_give_up(), ... */
    bool hurried;        /* ... or not at all */
    uint32_t reader;     /* a hash of the client's connection; 0: the node reads for itself */
    int64_t *disk_room; /* bytes that this and other fetches of the shard may still read from disk. NULL: no limit */
    uint32_t disk_max_bytes; /* with @disk_room: in place of @max_bytes, for reads from disk */
    /* A response has at most one batch above its partition's limit, @oversized_bytes. The first fetch that meets one
     * sets *@oversized_read, and the others do not read theirs from disk or the bucket. NULL: no such limit. */
    bool *oversized_read;
    uint32_t oversized_bytes;
    /* results: whole batches, in order; the caller releases them with partition_fetch_release() */
    int error;
    struct partition_where where;
    struct entry **entries;
    uint32_t n;
    uint32_t bytes;
    struct aborted_transaction *aborted; /* with @stable; ordered by first offset */
    uint32_t n_aborted;
    int64_t named_end; /* @aborted is complete for the batches before this offset */
    int64_t compacted; /* its batches before this offset were compacted when they were read, so none is aborted */
    uint32_t pause_ms; /* the answer should wait so long (replay.h) */
    bool is_closed;    /* it takes no more batches, because an abort marker may be missing among them */
    /* the partition's */
    int64_t position;       /* the next offset to read */
    uint32_t reading_bytes; /* counted for the read under way */
    uint32_t room_bytes;    /* of its batches, so many may be kept */
    uint64_t index_next;    /* the entry after the last batch that was kept */
    int64_t aborts_from;    /* when the read under way began, the aborted transactions were known from this offset on */
    uint64_t turn_ms;       /* since when it waits for its turn to read */
    uint64_t read_ns;       /* when the read under way began */
    struct partition_seek seek;
    struct segment_waiter waiter;
    struct wal_read read;
    struct group_barrier barrier;
    struct list link;
    bool parked;   /* @link is in a list: the fetch waits for its turn to read */
    uint64_t term; /* of the leadership under which it reads */
    bool confirmed;
};
void partition_fetch_run(struct shard *shard, struct shard_op *op);
void partition_fetch_release(struct partition_fetch *fetch);
/* Whether its batches go past the end of @a without having its marker. Any thread. */
bool partition_fetch_skips_marker(const struct partition_fetch *fetch, const struct aborted_transaction *a);
/* Keep only the first @n batches, at least one. Any thread. */
void partition_fetch_truncate(struct partition_fetch *fetch, uint32_t n);
/* A control batch in the place of the offsets [@begin, @end). Readers skip it, and continue after it. Any thread. NULL:
 * out of memory. */
struct entry *partition_placeholder(int64_t begin, int64_t end);

/* Kafka's special times. */
enum {
    TIME_HIGH_WATERMARK = -1,
    TIME_LOG_START = -2,
    TIME_NEWEST = -3,        /* the first record with the newest timestamp */
    TIME_LOCAL_START = -4,   /* the first offset on the disks */
    TIME_LAST_TIERED = -5,   /* the last offset in the bucket; -1: there is none */
    TIME_PENDING_UPLOAD = -6 /* the first offset that is not in the bucket yet; -1: the topic is not tiered */
};
static inline bool list_offsets_is_search(int64_t time_ms)
{
    return time_ms >= 0 || time_ms == TIME_NEWEST || time_ms < TIME_PENDING_UPLOAD;
}

/* The offset of a special time (linearizable), or of the first record with @time_ms or a later time (offset -1: there
 * is none). Records before the log start do not count. With @stable, those from the last stable offset on do not count
 * either. Errors as fetch. */
struct partition_list_offsets {
    struct shard_op op;
    uint64_t group;
    int64_t time_ms;
    bool stable;
    int error;
    struct partition_where where;
    int64_t offset;
    int64_t timestamp_ms;
    int32_t leader_epoch; /* of the record at @offset; the current one at the end of the log; -1: not known */
    /* the partition's */
    uint64_t term; /* of of the leadership that answers */
    struct group_barrier barrier;
    struct wal_read read;
    int64_t position;             /* records before it do not count */
    struct batch_place place;     /* the part of the log that is searched now */
    uint64_t next;                /* the next entry to read in it; 0: it is finished */
    int64_t batch_offset;         /* the batch that is searched now */
    int32_t batch_epoch;          /* its leader epoch */
    int64_t batch_time;           /* no record of it is newer */
    uint32_t batches;             /* searched so far */
    bool local_searched;          /* TIME_NEWEST has gone on to the bucket, ... */
    struct batch_place segment;   /* ... and has finished this segment last */
    struct segment_waiter waiter;
};
void partition_list_offsets_run(struct shard *shard, struct shard_op *op);

/* The newest leader epoch that is not newer than @asked, and the offset after its last record. Both are -1 if @asked is
 * newer than every epoch. Linearizable. Errors as fetch. */
struct partition_epoch_end {
    struct shard_op op;
    uint64_t group;
    uint64_t asked;
    int error;
    struct partition_where where;
    int64_t epoch;
    int64_t end_offset;
    struct group_barrier barrier;
};
void partition_epoch_end_run(struct shard *shard, struct shard_op *op);

/* Make @offset the log start (-1: the high watermark), with a replicated command. Records before it are no longer
 * served. An offset below the log start changes nothing. Errors: as fetch, ERR_OFFSET_OUT_OF_RANGE above the high
 * watermark, ERR_UNKNOWN_OUTCOME (it is always safe to call it again). */
struct partition_trim {
    struct shard_op op;
    uint64_t group;
    int64_t offset;
    bool has_own_retention; /* although a mirror copies it, so it does not follow the source's log start */
    int error;
    struct partition_where where; /* .log_start is the new one */
    struct group_barrier barrier;
    struct group_proposal proposal;
};
void partition_trim_run(struct shard *shard, struct shard_op *op);

/* Describes the local replica, for people. Errors: with @leader_only as fetch, otherwise ERR_UNKNOWN_TOPIC if there is
 * none. */
struct partition_describe {
    struct shard_op op;
    uint64_t group;
    bool leader_only;
    bool with_producers;
    int error;
    struct partition_where where;
    int64_t bytes; /* of the record batches that are kept */
    struct partition_producer *producers; /* freed by the caller; NULL: no producers, or no memory */
    uint32_t n_producers;
};
void partition_describe_run(struct shard *shard, struct shard_op *op);

/* What a replica must know of its topic's configs at any time, not only with a request. */
struct partition_settings {
    uint32_t message_max_bytes; /* never 0 */
    struct retention_limits retention;
    struct delayed_rules delay;
    struct retention_hold hold;
    enum unfinished_hold unfinished;
    struct tier_rules tier;
    struct compaction_rules compaction;
    struct once_rule once;
    struct schedule_rules schedule;
    bool topic_deleted; /* but still restorable */
    bool held;          /* clients get no records: node/fsm/metadata/partition_hold.h */
    enum follow_goal follow_goal;
    uint64_t reversal; /* see struct topic_mirroring */
    struct producer_id_ranges own_ids; /* issued when the settings were made, or later */
    int64_t producer_expiry_ms;        /* producer.id.expiration.ms; 0: it is not known */
    bool is_restored;                  /* a restore has created the topic */
    uint8_t codec;                     /* of compression.type; CODEC_NONE if that is "producer" */
};
struct partition_configure {
    struct shard_op op;
    uint64_t group;
    struct partition_settings settings;
};
void partition_configure_run(struct shard *shard, struct shard_op *op);

/* ---- for this room and the simulator's oracles ------------------------------------------------------------------ */

extern const struct replica_kind partition_kind;
struct partition *partition_find(struct shard *shard, uint64_t group);
struct group *partition_group(struct partition *p);
const struct partition_fsm *partition_state(const struct partition *p);

#endif
