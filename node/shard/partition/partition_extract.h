/* Joins a partition's drafts (node/fsm/partition/extract_draft.h) to the extract of its group: writes their heads, runs
 * merges, and frees what retention has deleted. The shard's thread only. */
#ifndef CAIRN_SHARD_PARTITION_EXTRACT_H
#define CAIRN_SHARD_PARTITION_EXTRACT_H

#include "raft/group/snapshot/extract.h"

struct extract_draft;
struct partition;
struct replica;

/* The size of the next segment of an extract that has @bytes. */
int64_t partition_segment_bytes(const struct partition *p, int64_t bytes);
/* Write a head for what @d has. Unless it @is_last, it names the rest of the old extract too. Errors: those of
 * group_extract_end(). */
int partition_write_head(struct partition *p, uint64_t ticket, struct extract_draft *d, bool is_last) MUST_USE;
/* Free the parts of the extract that the index has forgotten. Not during a pass, which reads them. */
void partition_trim_extract(struct partition *p);

/* As in struct group_ops. */
int partition_merge_begin(struct replica *r, const struct group_extract *source, uint64_t *position) MUST_USE;
int partition_merge(struct replica *r, uint64_t ticket, const struct entry *entry) MUST_USE;
void partition_merge_free(struct partition *p);

#endif
