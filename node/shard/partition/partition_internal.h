/* The inside of a partition, shared by its files and by its features. */
#ifndef CAIRN_SHARD_PARTITION_INTERNAL_H
#define CAIRN_SHARD_PARTITION_INTERNAL_H

#include "node/shard/clock_guard.h"
#include "node/shard/partition/compactor.h"
#include "node/shard/partition/follower_reads.h"
#include "node/shard/partition/partition.h"
#include "node/shard/partition/partition_feature.h"
#include "node/shard/partition/partition_unread.h"
#include "node/shard/partition/replay.h"
#include "node/shard/partition/sustained.h"
#include "node/shard/partition/traffic.h"
#include "node/shard/shard_internal.h"
#include "proto/base/mutant.h"

/* used until the topic's own limit is known; larger batches must be sent again later */
#define PARTITION_MESSAGE_MAX_BYTES_DEFAULT 1048588u
#define SHARD_READING_MAX_BYTES (64u << 20) /* fetches of a shard may read this much from disk at once; others wait */
#define SHARD_READING_WAIT_MS 500 /* a fetch waits this long for memory, then it is answered without records */
#define SHARD_READING_SMALL_BYTES (64u << 10) /* batches of at most this size ... */
#define SHARD_READING_SMALL_SHARE 16          /* ... may use a sixteenth more memory */
#define SHARD_READ_FAILURES_MAX 20            /* failed reads in a row at one position, ... */
#define SHARD_UNREADABLE_MS 1000              /* ... and over this time, before it counts as corrupt */
#define FETCH_BUCKET_WAIT_MS 1000    /* a fetch outside a set waits this long for a GET, then it ends without records */
#define LIST_OFFSETS_BATCHES_MAX 100 /* that a lookup by time searches; then it answers with an earlier offset */
#define SHARD_READING_MIN_BYTES (1u << 20) /* each read counts as at least this much */

#define PARTITION_FOUND_SLOTS 4096
#define PARTITION_READERS 8     /* consumers that read at different places, and whose places a partition remembers */
#define RETENTION_STEPS 16      /* the partitions are checked in so many steps, spread over the interval */
#define RETENTION_HURRY_MS 1000 /* at most from step to step while the log is nearly full */

struct partition {
    struct replica replica;
    struct partition_fsm *fsm;
    void *features[PARTITION_FEATURES]; /* the state of each; NULL until the partition uses it */
    struct batch_index index;           /* of the applied batches */
    struct {
        int64_t offset;
        uint64_t index;
    } readers_next[PARTITION_READERS]; /* where the last fetches ended: the next ones go on there */
    uint32_t readers_at;
    struct partition_unread unread;
    struct follower_reads follower;
    struct replay_rate growth; /* of index.bytes */
    uint64_t produced_bytes;   /* since the last sample (partition_look.h), ... */
    uint64_t sampled_bytes;    /* ... and between the last two */
    uint64_t produced_records; /* the same two counts in records */
    uint64_t sampled_records;
    struct partition_settings settings; /* zeroed: not known yet */
    struct partition_quiet {
        uint64_t term;     /* of this leadership */
        int64_t end;       /* the high watermark, ... */
        uint64_t since_ms; /* ... which has not moved since then, by the monotonic clock */
        int64_t age_ms;    /* of the producers' table at that time */
    } quiet;
    struct traffic traffic;
    struct sustained sustained;
    struct group_proposal retention_proposal;
    uint64_t delay_known_ms;         /* when it learned of settings.delay, by the monotonic clock */
    struct list compaction_link;     /* in compactor.waiting */
    struct list held_link;           /* in compactor.held or held_for_cleaner */
    struct partition_merge *merge;   /* of another replica's extract; NULL: none */
    struct marker_scan *marker_scan; /* partition_recover.c; NULL: none */
    uint32_t counted_producers;      /* producer_memory.h */
    int64_t step_bytes;              /* that a pass may write before it frees any; 0: a whole copy */
    int64_t overdue_bytes;           /* that producers have added since its pass is due */
    bool recovered;                  /* since this start, an operator has let it go on without the other replicas */
    bool salvages;                   /* an operator has accepted that the next pass leaves out what has rotted */
    int64_t overdue_end;             /* a round of erasure waits for compaction or uploads up to this offset */
    int64_t moved_keys_end;          /* a leader: no record from here on was moved while a request had its key */
    int compaction_error;            /* of the last pass */
    int logged_error;                /* the last failure of a pass, until one succeeds */
    bool restores_all_topics;        /* from the last struct erase_progress */
    int64_t plain_end;        /* a round of erasure needs a pass, and an extract up to this offset; 0: it needs none */
    uint8_t compaction_pause; /* checks until it gets another pass */
    bool compacted_last;      /* the last check has proposed a command of compaction */
    bool is_delayed;          /* settings.delay may not have ended */
    bool retention_moving;    /* the proposal is under way */
    bool retention_due;       /* to be checked at the end of the turn */
    uint64_t unreadable;      /* index of the entry for which the disk last failed a client's read, ... */
    uint32_t unreadable_n;    /* ... how often in a row, ... */
    uint64_t unreadable_ms;   /* ... and since when */
    struct list duplicates;   /* struct partition_produce: retries of batches that are in flight */
    struct list waiting;      /* struct partition_produce, in order: they wait until less is uncommitted */
    struct list watchers;     /* struct fetch_cursor: they have read to the end */
    /* struct partition_produce: batches that begin a transaction, and those of the same producer behind them */
    struct list verifying;
    struct list txn_writes;             /* beginnings and ends of transactions that are under way */
    int64_t suspect_end;                /* the high watermark at the last txn_suspects_run() */
    uint64_t tickets;                   /* verifications so far */
    struct partition_marker *lingering; /* waits for its producer's next batch, ... */
    struct timer linger_timer;          /* ... but not longer than this */
    uint64_t unscheduled_until_ms;      /* an ordinary topic has got deliver_at: that is reported until then */
};

/* When a shard checks its partitions for old records, and by which clock. */
struct shard_retention {
    struct timer timer;
    uint32_t step;
    struct clock_guard guard;
};

/* What the partitions of a shard share. */
struct shard_partitions {
    struct shard *shard;
    struct list readers;    /* struct partition_fetch: they wait for their turn to read */
    struct list woken_sets; /* struct fetch_set: they wait, and have ready cursors */
    uint64_t reading_bytes;
    uint64_t lag_paid_ms; /* when the reads for rough lags no longer count against their rate */
    struct compactor compactor;
    struct replay replay;
    struct segment_cache *segments; /* of tiered partitions */
    void (*idle)(void *data);       /* of shard_when_idle(), with its argument */
    void *idle_data;
    struct inspected_batches *inspected; /* by group and client */
    struct list held_for_cleaner;        /* struct partition */
    struct shard_retention retention;
    struct shard_followers followers;
    void *features[PARTITION_FEATURES];             /* the state of each for the whole shard, or NULL */
    struct partition *found[PARTITION_FOUND_SLOTS]; /* by partition_find(), most recently; may be NULL */
};

static inline struct shard_partitions *shard_partitions(const struct shard *shard)
{
    return shard->of_kind[REPLICA_PARTITION];
}

static inline void partition_count_served(struct partition *p, uint64_t bytes, uint64_t requests)
{
    traffic_count(&p->traffic.out, (int64_t)env_now_ms(p->replica.shard->env), bytes, requests);
}

/* Whether consumers, mirrors and share groups get no records now. The node's own reads go on. */
static inline bool partition_is_held(const struct partition *p)
{
    return p->settings.held && (p->replica.leading || !MUTANT(ORDER_FOLLOWER_SERVES));
}

/* A client's request may arrive before the settings of a replica that has just been opened. So it brings along whether
 * the metadata has the partition as held, and that counts until they are there. */
static inline void partition_assume_held(struct partition *p)
{
    if (p->settings.message_max_bytes == 0 && !MUTANT(ORDER_NEW_REPLICA_SERVES)) {
        p->settings.held = true;
    }
}

/* The partitions of a shard, in the order in which they were opened. @p NULL: the first one. */
struct partition *partition_next(const struct shard *shard, const struct partition *p);
#define partitions_for_each(p, shard)                                                                                  \
    for (struct partition * (p) = partition_next(shard, NULL); (p) != NULL; (p) = partition_next(shard, p))

/* The end of the entries that a reader finds from @index on: of the applied ones, or of a run of the extract. */
uint64_t partition_run_end(const struct partition *p, uint64_t index);
void partition_fill_where(const struct partition *p, struct partition_where *where);
/* The same at the end of a request. Without an error, the leader of @term has answered, even if it has lost its
 * leadership since, or if the partition was deleted (@p is NULL). */
void partition_fill_end(const struct partition *p, struct partition_where *where, int error, uint64_t term);
/* 0, or why this replica cannot serve as the leader now. */
int partition_check_leading(const struct partition *p) MUST_USE;
/* Whether the replica still has records from @offset on whose keys were erased before they were restored. Nobody may
 * read there until a pass has removed them. */
bool partition_has_erased_records(const struct partition *p, int64_t offset);
/* A client's read has failed with @status. Returns the error for the client. Lasting damage stops the replica @p (may
 * be NULL). */
int partition_read_failed(struct partition *p, const struct wal_read *read, int status) MUST_USE;
uint32_t partition_produce_max_bytes(const struct partition *p, const struct partition_produce *produce);
uint32_t partition_message_max_bytes(const struct partition *p);
/* Asserts that the batch may go from its present stage to @stage, and has left the list of the old one. */
void partition_produce_enter(struct partition_produce *produce, enum produce_stage stage);
void partition_produce_finish(struct partition_produce *produce, int error);
/* The batch has the sequence numbers of the committed one at produce->base_offset. Acknowledge it if it has the same
 * records, and refuse it otherwise. */
void partition_answer_retry(struct partition *p, struct partition_produce *produce);
void partition_wake_held(struct shard *shard); /* the batches that have waited for the log's cleaner */
void partition_end_inspected(struct partition *p, int error);
void partition_drop_inspected(struct shard *shard); /* the node is gone: forget them */
void partition_wake_duplicates(struct partition *p);
/* Continue with batches that wait for room, or end them if this replica does not lead any more. */
void partition_wake_waiting(struct partition *p);
/* End all of them with @error: they were never proposed. */
void partition_end_waiting(struct partition *p, int error);
/* What a fetch would be told has changed. The fetches that wait continue in partition_wake_fetch_sets(). */
void partition_mark_watchers(struct partition *p);
void partition_wake_fetch_sets(struct shard *shard);
/* If it waits for its turn to read, or for the bucket, it ends now. */
void partition_fetch_give_up(struct partition_fetch *fetch);
/* Add batches from the bucket, where the fetch's position is. Results as segment_cache_block(), with fetch->waiter. */
int partition_fetch_tiered(struct partition *p, struct partition_fetch *fetch) MUST_USE;
/* Whether @fetch may read its next batch, which has about @bytes: see its @oversized_read. */
bool partition_fetch_take_oversized(struct partition_fetch *fetch, uint64_t bytes);

/* Retention, tiering and compaction drop the aborted transactions before this offset. */
int64_t partition_aborts_from(const struct partition *p);
/* The last step of a read_committed fetch that has batches. @p is NULL if the partition is gone. */
int partition_fetch_resolve_aborted(struct partition *p, struct partition_fetch *fetch) MUST_USE;
/* A Kafka client drops a listed producer's batches until it sees an abort marker, so without one it loses committed
 * records. But the list comes from the state, and the extract may be newer: it may lack the markers before @expired.
 * This removes the transactions without markers from the list, and their batches too. Errors: ERR_NOMEM. */
int partition_fetch_drop_unmarked(struct partition_fetch *fetch, int64_t expired) MUST_USE;
/* Add one of the batches after fetch->named_end, in the order of first offsets. Errors: ERR_NOMEM. */
int partition_fetch_add_aborted(struct partition_fetch *fetch, const struct aborted_transaction *a) MUST_USE;

/* Whether an earlier batch of the same producer is being verified. Then @produce waits behind it. */
bool partition_awaits_verification(struct partition *p, struct partition_produce *produce);
/* The batch begins a transaction: ask the transaction's coordinator. partition_produce_again() follows. Errors:
 * ERR_NOMEM, ERR_TRANSACTION_STATE. */
int partition_verify(struct partition *p, struct partition_produce *produce) MUST_USE;
/* A batch has waited: end it with @error, or judge it again. @confirmed: a barrier has followed its arrival. */
void partition_produce_again(struct partition *p, struct partition_produce *produce, int error, bool confirmed);
void partition_end_verifying(struct partition *p, int error);
void partition_abandon_transactions(struct partition *p); /* simulation: free without callbacks */

void partition_read_on(struct shard *shard);
void partition_end_readers(struct shard *shard);

/* False until most nodes' clocks have agreed on the time: then it decides nothing that cannot be undone. */
bool shard_knows_time(const struct shard *shard);
void partition_retention_open(struct shard *shard);    /* start checking for old records */
void partition_retention_due(struct partition *p);     /* check it at the end of the turn */
void partition_retention_applied(struct partition *p); /* the partition may have grown */
void partition_retention_wake(struct partition *p);
struct delay_figures partition_delay_figures(struct partition *p); /* on the leader */

#endif
