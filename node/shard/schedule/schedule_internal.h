/* The state of a leader that delivers, shared by the files of this folder.
 *
 * All work is done when the partition is woken. Callbacks only record their result and wake it. */
#ifndef CAIRN_SHARD_SCHEDULE_INTERNAL_H
#define CAIRN_SHARD_SCHEDULE_INTERNAL_H

#include "node/fsm/metadata/schedule_routes.h"
#include "node/fsm/partition/erasure.h"
#include "node/fsm/schedule/schedule_index.h"
#include "node/fsm/schedule/schedule_record.h"
#include "node/shard/queue/queue_office.h"
#include "node/shard/schedule/schedule.h"
#include "node/shard/schedule/schedule_status.h"

#define SCHEDULE_MOVE_RECORDS 8192u    /* at most, in one move */
#define SCHEDULE_MOVE_BYTES (1u << 20) /* likewise, unless it is one record */
#define SCHEDULE_READ_BYTES (1u << 20)
#define SCHEDULE_RETRY_MS 100u

/* A record, as a reader reports it. */
struct schedule_event {
    struct schedule_entry entry; /* of a tombstone, only the key and the offset */
    bool is_pending;             /* it is no tombstone */
    bool is_undecided;           /* its transaction may still be open */
};

/* Reads a stretch of the log. Unless that is small and uncompressed, a worker parses it. */
struct schedule_reader {
    struct schedule *schedule;
    enum {
        READER_IDLE,
        READER_BUSY, /* a fetch or a worker has it, and for the move's reader also the move's batches */
        READER_DONE  /* its owner takes the results, and calls schedule_reader_release() */
    } state;
    bool packs;                       /* it takes only the records of the move, and appends them to its batches */
    struct partition_erasure erasure; /* with @packs: a copy for the worker. These keys are not delivered */
    int64_t time_ms;
    struct partition_fetch fetch;
    struct inspection work;
    uint64_t again_ms; /* after a failure */
    int error;         /* of the last read */
    /* results */
    int64_t end; /* the records before it were read */
    struct schedule_event *events;
    uint32_t n_events;
};

/* A batch that grows as records are appended. */
struct schedule_batch {
    struct queue_parcel *parcel; /* NULL: it is empty */
    struct record_builder builder;
};

/* The move under way. Zeroed, apart from @keys.pool and @reader.schedule: there is none. */
struct schedule_move {
    enum {
        SCHEDULE_PLANNED,  /* its command is proposed or applied */
        SCHEDULE_PACKING,  /* its records are read */
        SCHEDULE_SENT,     /* the hub carries them to the target */
        SCHEDULE_SETTLING, /* they have arrived; the log is searched for later records with their keys */
        SCHEDULE_ABANDONED /* it ends without tombstones */
    } step;
    struct schedule_index keys; /* of its records that have no later record so far */
    bool left_index;            /* those were taken out of the index, which thus does not count them */
    struct schedule_reader reader;
    uint64_t number;
    int64_t *offsets;
    uint32_t n;
    uint32_t packed; /* so many of @offsets were read */
    char origin[METADATA_NAME_MAX + 16];
    struct schedule_batch records;
    struct schedule_batch tombstones; /* one for each of @records */
    size_t tombstones_size;
    int64_t searched;        /* the search goes on at this offset, ... */
    int64_t hold_from;       /* ... and producers wait once it is here */
    bool awaits_transaction; /* the record at @searched may be in an open transaction */
    int error;               /* why the target has not taken the records */
    uint32_t pause_ms;       /* before the next attempt */
};

struct schedule {
    struct partition *partition; /* NULL: the leadership has ended, and it waits for its callbacks */
    struct shard *shard;
    struct list link; /* then: in the shard's list */
    uint64_t seed;
    uint8_t partitioner;
    uint64_t now_ms; /* monotonic, of this wake */
    uint64_t wake_ms;
    struct timer timer;

    /* schedule_scan.c */
    struct schedule_index index; /* the committed records before @position */
    int64_t position;
    struct schedule_reader reader;
    uint64_t counted_bytes; /* its part of shards.schedule_bytes */
    uint64_t unscanned;     /* at most so many records with values were accepted after @position */
    int64_t load_end;       /* it is loaded when @position is here */
    uint64_t load_began_ms;
    uint64_t erasure_mark; /* of the extract when the load began */
    bool is_loaded;
    bool must_reload;
    bool lacks_memory;   /* since an index did not fit, until a whole one has */
    uint64_t blocked_ms; /* since when an open transaction stops the scan; 0: none does */
    /* If not all records fit, the index has those whose hash begins with the @slice_bits bits of @slice. */
    uint32_t slice_bits;
    uint32_t slice;
    int64_t slice_due_ms;    /* the next slice follows when the records due by this time are delivered, ... */
    uint64_t slice_until_ms; /* ... but not before this time */

    /* schedule_plan.c, schedule_move.c */
    int64_t bound_ms;     /* not 0: the next move takes the records due by this time, ... */
    int64_t bound_offset; /* ... when @position is here */
    uint64_t gathered_ms; /* the next move waits until then for more records */
    uint64_t again_ms;    /* after a failure, the next attempt waits until then */
    struct schedule_move move;
    struct group_proposal command;
    struct group_proposal tombstones;
    uint32_t n_proposals;
    bool holds_producers;
};

/* NULL: it does not deliver. */
static inline struct schedule *schedule_of(const struct partition *p)
{
    return p->features[FEATURE_SCHEDULE];
}

/* NULL: it has never planned a move. */
static inline const struct queue *schedule_queue(const struct partition *p)
{
    return queues_find(partition_fsm_queues(p->fsm), "", QUEUE_SCHEDULED);
}

/* ---- schedule.c */

void schedule_wake_at(struct schedule *s, uint64_t ms);
void schedule_called_back(struct schedule *s);       /* wakes the partition, or frees @s after its last callback */
int64_t schedule_time_ms(const struct shard *shard); /* by which records are due; 0: it is not known */
const struct schedule_route *schedule_route(const struct partition *p); /* NULL: the hub has not sent it yet */
/* Takes over @entry (NULL: out of memory). @proposal is one of the two in @s. False: it must be tried again. */
bool schedule_propose(struct schedule *s, struct group_proposal *proposal, struct entry *entry) MUST_USE;

/* ---- schedule_read.c */

/* Begin to read about @bytes from @offset on, unless @r is not idle or pauses after a failure. Before the last stable
 * offset, it reports only committed records. */
void schedule_read(struct schedule_reader *r, int64_t offset, uint32_t bytes);
void schedule_reader_release(struct schedule_reader *r);
void schedule_batch_free(struct schedule_batch *b);

/* ---- schedule_scan.c */

void schedule_scan(struct schedule *s);
void schedule_count_memory(struct schedule *s); /* after a change of the index */
bool schedule_is_in_slice(const struct schedule *s, struct schedule_key key);
uint64_t schedule_memory_limit(const struct shard *shard); /* of the node's indexes, for producers; 0: none */
/* Whether @p refuses new records for lack of memory. Cancellations and deliveries do not ask. It does not depend on the
 * size of a batch, so that operators see what producers get; the last batch may exceed the limit. */
bool schedule_memory_is_full(const struct partition *p);

/* ---- schedule_plan.c, schedule_move.c */

void schedule_plan(struct schedule *s); /* no move is under way */
void schedule_move(struct schedule *s, const struct queue *q);
void schedule_move_reset(struct schedule_move *m); /* its reader is not busy */
/* Propose @change in place of the last move, and close it. @delivered records are added to the count. */
bool schedule_write(struct schedule *s, struct queue_change *change, uint32_t delivered) MUST_USE;

#endif
