/* Replaces a replica's extract and log by the extract of another replica, range by range, so that it never has both.
 * Replicas divide their records into different parts, but their batches begin at the same offsets. So the copy frees a
 * part of the replica's own as soon as it has passed its last offset. The caller reads and writes. */
#ifndef CAIRN_FSM_EXTRACT_MERGE_H
#define CAIRN_FSM_EXTRACT_MERGE_H

#include "node/fsm/partition/extract_draft.h"

struct extract_merge_source {
    const uint8_t *note;
    size_t note_size;
    int64_t expired; /* it may lack the tombstones before this offset */
};

struct extract_merger {
    struct extract_draft draft;
    struct batch_extract source;
    size_t next_part; /* of draft.old: the first one before which nothing was freed yet */
    size_t end_part;  /* the old records can be freed up to a part before this one */
};

/* @own describes the extract of @b. *position is the first entry of @source that is needed, as its note counts them;
 * UINT64_MAX: none. Errors: ERR_MALFORMED, ERR_NOMEM. Close the draft in any case. */
int extract_merge_open(struct extract_merger *m, const struct batch_index *b, const struct partition_fsm *p,
                       const struct extract_merge_source *own, const struct extract_merge_source *source,
                       uint64_t *position) MUST_USE;
/* The next batch of the source begins at @offset. If a head can free @segment_bytes now, or all that is left, the part
 * with which the own records then go on; else NULL. */
const struct batch_part *extract_merge_next_cut(struct extract_merger *m, int64_t offset, int64_t segment_bytes);
/* Prepare that head. If *gap is not NULL, write this entry first. Errors: ERR_NOMEM. */
int extract_merge_cut(struct extract_merger *m, const struct batch_part *part, struct entry **gap) MUST_USE;
void extract_merge_finish(struct extract_merger *m); /* prepare the last head */

#endif
