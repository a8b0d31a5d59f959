/* When a partition is compacted, and how far. Its leader decides by its clock and the topic's settings, and says so in a
 * command. Each replica then compacts by itself, when it has time (compaction_pass.h). */
#ifndef CAIRN_FSM_COMPACTION_H
#define CAIRN_FSM_COMPACTION_H

#include <stdbool.h>
#include <stdint.h>

#define COMPACTION_SEGMENT_BYTES (1 << 20)   /* for topics that do not set segment.bytes */

struct batch_index;
struct partition_fsm;

/* From the configs of a topic. Zeroed: it is not compacted. */
struct compaction_rules {
    int64_t segment_bytes; /* this much of the newest records stays as it is, ... */
    int64_t segment_ms;    /* ... but no longer than this */
    int64_t lag_min_ms;
    int64_t lag_max_ms;
    int64_t dirty_ppm; /* min.cleanable.dirty.ratio, in millionths */
    int64_t tombstone_ms;
};

/* Replicated state: offsets that never fall, with expired <= cleaned <= end <= the last stable offset. */
struct compaction_marks {
    int64_t end;        /* before it, only the newest record of each key is needed */
    int64_t cleaned;    /* every replica has compacted this far, ... */
    int64_t cleaned_ms; /* ... since this time */
    int64_t expired;    /* tombstones and markers before it are not needed */
};

/* What the leader knows beside its state. */
struct compaction_facts {
    int64_t now_ms;
    int64_t cleaned_here;   /* before this offset, this replica has only compacted records */
    int64_t cleaned_by_all; /* ... and all others too */
    int64_t overdue_end;    /* a round of erasure waits for the records before this offset */
    bool hurry;             /* the disk is nearly full */
};

/* True: the leader should propose the marks in @next. */
bool compaction_plan(const struct batch_index *b, const struct partition_fsm *p, const struct compaction_rules *rules,
                     const struct compaction_facts *facts, struct compaction_marks *next);
/* Whether tombstones or markers wait for the word that every replica has cleaned past them. */
bool compaction_awaits_replicas(const struct batch_index *b, const struct partition_fsm *p);

/* Whether the log goes on where the extract ends. A replica that catches up may lack records whose deletion it has not
 * applied yet. */
bool compaction_log_follows(const struct batch_index *b, const struct partition_fsm *p);
/* How far this replica can compact now. */
int64_t compaction_reach(const struct batch_index *b, const struct partition_fsm *p);
/* Whether it has records that the marks allow to be compacted. */
bool compaction_has_dirty(const struct batch_index *b, const struct partition_fsm *p);
/* Whether a pass would remove something on this replica that retention has not deleted, or was interrupted. */
bool compaction_is_due(const struct batch_index *b, const struct partition_fsm *p);

#endif
