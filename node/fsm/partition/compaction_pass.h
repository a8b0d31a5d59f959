/* One pass of compaction over a partition. It makes the next extract (raft/group/snapshot/extract.h) from the present one and
 * the batches after it. First it learns the newest offset of each key in these batches, then it filters everything.
 * Records that it has not learnt from are copied *plainly*: only deleted and erased ones go, and every batch stays.
 * The caller reads and writes. After compaction_pass_new() the pass shares nothing, so a worker may run it. */
#ifndef CAIRN_FSM_COMPACTION_PASS_H
#define CAIRN_FSM_COMPACTION_PASS_H

#include "node/fsm/partition/extract_draft.h"

#define COMPACTION_KEYS_MIN (3u << 19) /* they take 48 MiB */
#define COMPACTION_KEYS_MAX (3u << 24) /* freeing a larger table would hold up the loop */

struct compaction_pass;
struct partition_erasure;

/* How many keys fit into @memory_bytes, within these limits. With so many a pass ends early, and the next one rewrites the
 * extract again. Replicas with different limits arrive at equal extracts, so they can repair each other's entries. */
uint32_t compaction_keys_max(uint64_t memory_bytes);

/* The next extract reaches at least @plain_end, the end of a batch that is not after the last stable offset. With a
 * @keys_max of 0 it learns nothing. @seed: random, for the hash of keys. NULL: out of memory. */
struct compaction_pass *compaction_pass_new(const struct batch_index *b, const struct partition_fsm *p,
                                            int64_t plain_end, uint32_t keys_max, uint64_t seed);
void compaction_pass_free(struct compaction_pass *pass);

/* Whether it leaves out the deleted records and the keys that @erasure covers. Also while a worker runs it. */
bool compaction_pass_knows(const struct compaction_pass *pass, const struct partition_erasure *erasure);

/* While this is true, give it the entries in order, from the offset batch_extract.compacted on or from an earlier one. */
bool compaction_pass_learns(const struct compaction_pass *pass);
/* Errors: ERR_NOMEM; ERR_CORRUPT offsets are missing; ERR_MALFORMED and others for a batch that cannot be read. */
int compaction_pass_learn(struct compaction_pass *pass, const struct entry *entry) MUST_USE;

/* Then give it the entries of the present extract from the draft's @rest_index on, and those of the log while this
 * is true. */
bool compaction_pass_filters_log(const struct compaction_pass *pass);
/* *out becomes a new entry for the next extract, or NULL. Errors: as above. */
int compaction_pass_filter(struct compaction_pass *pass, const struct entry *entry, struct entry **out) MUST_USE;
/* In place of the last entry of the present extract, if that is lost. @end is the offset after it. */
int compaction_pass_lose_last(struct compaction_pass *pass, int64_t end, int64_t time_ms, struct entry **out) MUST_USE;
/* What it has written. A head may be written after any entry that it has returned. */
struct extract_draft *compaction_pass_draft(struct compaction_pass *pass);

#endif
