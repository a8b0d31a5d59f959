/* A partition that follows a source. A mirror or a restore fills it with batches that keep their offsets (I14), and
 * writers are refused until it is opened. This is the part of the partition's state machine that knows so. */
#ifndef CAIRN_FSM_FOLLOW_H
#define CAIRN_FSM_FOLLOW_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/entry.h"
#include "proto/base/err.h"

#define FOLLOW_ID_RANGES 2 /* a cluster issues producer ids from 1, and later from its own base */

struct aborted_transaction;
struct partition_fsm;

/* The numbers are stored. */
enum follow_mode {
    FOLLOW_NEVER,   /* an ordinary partition, or a mirrored one before its first PartitionFollow */
    FOLLOW_COPYING, /* it takes the source's batches, and nothing else */
    /* It takes no more copies, and its leader aborts the open transactions. This step is replicated, because a new
     * leader with older metadata would otherwise go on copying after the abort markers, at the wrong offsets. */
    FOLLOW_ENDING,
    FOLLOW_OPENED /* it has followed, and now admits writers */
};

/* What the metadata wants of a topic's partitions. */
enum follow_goal {
    FOLLOW_GOAL_NONE, /* an ordinary topic */
    FOLLOW_GOAL_COPY, /* writers are refused, also before the first PartitionFollow */
    FOLLOW_GOAL_OPEN, /* it is promoted: each leader opens its partition */
    FOLLOW_GOAL_FENCE /* it is being reversed: writers are refused, and nothing is copied yet */
};

/* The last offsets that the source deleted before they were copied. A first copy has no gaps: it just begins later. */
struct follow_gap {
    int64_t begin;
    int64_t end;
    int64_t at_ms; /* when it was skipped; 0: there was no gap */
    int64_t total; /* offsets in all gaps so far */
};

/* The last offsets that the source lacked between its records, after its configs may have changed unnoticed. They may
 * have had the tombstones for earlier records. */
#define MIRROR_HOLES_NORMAL (-1) /* in place of the time: compaction, deduplication or an erasure explains them */
struct follow_holes {
    int64_t end; /* 0: there were none */
    int64_t at_ms;
};

struct follow_state {
    enum follow_mode mode;
    bool frozen;              /* retention, compaction and the moves of its queues are off */
    int32_t source_epoch;     /* of the newest copied batch, or of the next one; -1: not known */
    int64_t caught_up_ms;     /* when it last had all of the source's records; 0: its first copy is not finished */
    int64_t first_records_ms; /* when it last got records while it had none; 0: never */
    uint32_t stop_cause;      /* why it must not be copied any further (node/mirror/mirror_status.h); 0: it may */
    int64_t log_start;        /* the source's. Ours follows it as far as the records have arrived */
    int64_t copied_end;       /* from FOLLOW_ENDING on: one past the last copied offset */
    int64_t opened_at;        /* with FOLLOW_OPENED: the first offset of this cluster's writers */
    struct follow_gap gap;
    struct follow_holes holes;
    uint64_t reversal;     /* that last made it follow (see struct topic_mirroring); 0: none has */
    uint64_t queue_serial; /* at that time. The source's offsets replace the queues with epochs up to this one */
};

/* The fields of PartitionFollow. */
struct follow_command {
    /* If it is beyond the end, the partition starts afresh: it drops its records, producers and open transactions, and
     * the next batch begins there. Otherwise it is ignored. */
    int64_t first_offset;
    int64_t log_start; /* never falls. It may lie inside the batch that comes next */
    int32_t source_epoch;
    int64_t caught_up_ms;     /* 0: no change */
    int64_t first_records_ms; /* likewise */
    uint32_t stop_cause;      /* likewise */
    int64_t gap_ms;           /* records a gap from the partition's end ... */
    int64_t gap_end;          /* ... up to here; 0: none */
    struct follow_holes holes;
    bool frozen;
};

/* The producer ids that a cluster has issued. Unused ranges are empty. */
struct producer_id_ranges {
    struct {
        int64_t begin;
        int64_t end;
    } items[FOLLOW_ID_RANGES];
};

const struct follow_state *follow_state_of(const struct partition_fsm *p);

/* Counts the source's transactions that a promotion has aborted, and gives @out their producers and first offsets
 * unless it is NULL. Without keeps_aborted, tiering and retention shorten this list. */
uint32_t follow_aborted(const struct partition_fsm *p, struct aborted_transaction *out);

/* Whether a mirror or a restore owns the partition's contents. */
bool follow_is_following(const struct partition_fsm *p);

/* Whether a client may change the partition's records. Errors: ERR_READ_ONLY; ERR_LEADER_NOT_READY it is being opened.
 */
int follow_check_writer(const struct partition_fsm *p, enum follow_goal goal) MUST_USE;

/* Whether the leader may propose PartitionFollow or a copied batch. False as soon as the promotion is in flight, so ask
 * directly before each proposal. */
bool follow_takes_copies(const struct partition_fsm *p);

/* Make PartitionFollow. A partition's first one, and one that starts afresh, must be applied before the next batch is
 * proposed; others may be in flight together with batches. NULL: out of memory. */
struct entry *follow_entry(const struct follow_command *command);

/* Make the commands that lead to FOLLOW_ENDING and to FOLLOW_OPENED. The caller ends all open transactions before it
 * opens the partition, and calls follow_proposed() after each proposal. NULL: out of memory. */
struct entry *follow_last_entry(void);
struct entry *follow_open_entry(const struct producer_id_ranges *own_ids, bool keeps_aborted);
void follow_proposed(struct partition_fsm *p, enum follow_mode mode);

/* Make the command with which a partition that has had writers begins to follow. It has no effect while a transaction
 * is open, because only this cluster's coordinator can end that. The caller calls follow_fence_proposed() after the
 * proposal, and writers are refused from then on. NULL: out of memory. */
struct entry *follow_fence_entry(uint64_t reversal);
void follow_fence_proposed(struct partition_fsm *p);

bool follow_is_changing(const struct partition_fsm *p); /* one of these three is in flight */

#endif
