/* Appends the batches of a mirror's source to a partition, at their own offsets (I14). An entry that the state machine
 * refuses would stop every replica, so the leader checks and completes the batches before it proposes them. */
#ifndef CAIRN_SHARD_PARTITION_COPY_H
#define CAIRN_SHARD_PARTITION_COPY_H

#include "node/fsm/partition/follow.h"
#include "node/shard/partition/partition.h"

#define COPY_GAP_MAX (INT64_C(1) << 40) /* offsets. The checksum does not cover a batch's base offset */

/* A restored Cairn cluster sends an empty batch without a leader epoch for the offsets of a lost segment. Unlike a gap
 * from compaction, these may have had the markers of transactions whose records are still there. */
static inline bool copy_is_placeholder(const struct record_batch_header *h)
{
    return h->count == 0 && h->producer_id < 0 && h->leader_epoch < 0;
}

/* How the transactions have ended that were open at the source when the placeholder at @offset began. */
struct copy_outcomes {
    int64_t offset;
    bool are_deleted; /* the source has deleted their records, so all count as aborted */
    size_t n_aborted;
    int64_t aborted[]; /* producer ids; the others have committed */
};

/* Proposes @command, if any, and then the batches. It ends when they are applied, so several may be under way for one
 * partition. Without either, it only reports the partition's state. Zero it first.
 *
 * After an error, the batches before the faulty one are appended all the same.
 * Errors that pass: ERR_UNKNOWN_TOPIC, ERR_NOT_LEADER (also: @term or @offset is outdated), ERR_LEADER_NOT_READY,
 * ERR_UNKNOWN_OUTCOME, ERR_BUSY, ERR_NOMEM; ERR_READ_ONLY it takes no copies; ERR_NO_SPACE the log is nearly full.
 * Errors of a batch: ERR_CORRUPT; ERR_EXISTS it overlaps the end; ERR_TORN compaction has removed records that this
 * partition needs; ERR_REFUSED an open transaction cannot be ended at a placeholder. @text explains these and
 * ERR_NO_SPACE. */
struct partition_copy {
    struct shard_op op;
    uint64_t group;
    uint64_t term;  /* in which the batches were requested; 0: only report */
    int64_t offset; /* where the partition ends, with everything in flight */
    /* Its source_epoch is always set. A command that starts afresh, or is the first, must come without batches. */
    struct follow_command command;
    bool has_command;
    struct buf *buf; /* borrowed; only this op may use [data, data + size) */
    uint8_t *data;   /* whole batches in format 2 */
    uint32_t size;
    bool refuses_holes;             /* the source may have removed tombstones that the partition has not got */
    int64_t holes_ms;               /* not 0: the partition stores the holes, with this as their at_ms */
    struct copy_outcomes *outcomes; /* borrowed; may be NULL */
    /* Instead of batches: the source has none up to this offset, so empty ones stand for them. 0: nothing is filled. */
    int64_t empty_end;
    bool source_is_stable; /* with @empty_end: the transactions that are open here may have ended there */

    /* results */
    int error;
    char text[ERRMSG_SIZE];
    struct partition_where where;
    struct follow_state state;
    bool in_flight;          /* other proposals may still change @where and @state */
    bool nearly_full;        /* further batches would be refused; @text says why */
    bool should_pause;       /* compaction cannot keep up */
    int64_t wanted_outcomes; /* with ERR_BUSY: it needs @outcomes for this offset; 0: it does not */

    /* the partition's */
    struct list proposals; /* under way */
    bool proposing;
};
void partition_copy_run(struct shard *shard, struct shard_op *op);
void partition_copy_release(struct partition_copy *copy); /* needed if the shard is gone before op.done */

#endif
