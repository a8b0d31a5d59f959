/* The segments that tiered partitions have committed, as their logs and snapshots in a backup name them. Anybody can
 * write a plaintext segment that matches its own trailer, so only these references authenticate one. */
#ifndef CAIRN_BUCKET_SEGMENTS_H
#define CAIRN_BUCKET_SEGMENTS_H

#include "raft/bucket/read/source.h"

/* Zeroed: empty. */
struct bucket_segments {
    struct tiered_group *groups;
};

/* First, for each point: chooses its tiered partitions. Errors: ERR_NOMEM. */
int bucket_segments_want(struct bucket_segments *s, const struct point *point) MUST_USE;
/* Then, in any order: a pack or a part of a full copy, after source_read_object().
 * Errors: those of object_block_entries(). */
int bucket_segments_add(struct bucket_segments *s, const struct source_read *read) MUST_USE;
/* Then once. A snapshot that lacks a part is read only up to there. Errors: ERR_NOMEM. */
int bucket_segments_finish(struct bucket_segments *s) MUST_USE;
/* After that. NULL: @group has committed no such segment. */
const struct segment_ref *bucket_segments_find(const struct bucket_segments *s, uint64_t group,
                                               const struct segment_name *name);
void bucket_segments_free(struct bucket_segments *s);

#endif
