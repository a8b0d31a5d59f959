/* In a mix, retention, compaction and erasure may remove a workload's records before it has read them. Its oracle then
 * takes them from the committed log. */
#ifndef CAIRN_SIM_REMOVED_H
#define CAIRN_SIM_REMOVED_H

#include "proto/record/record_iter.h"
#include "tests/sim/oracle/oracle.h"

/* The first committed record at @offset or later, without markers. It is valid until the next call. False: none. */
bool removed_find(struct oracle *o, uint64_t group, int64_t offset, struct record *out);
/* Whether a committed command allows the record at @offset to be missing. */
bool removed_is_allowed(struct oracle *o, uint64_t group, int64_t offset);
int64_t removed_log_start(struct oracle *o, uint64_t group);
/* The key of one of the newest records. Returns its size; 0: they have none, or there are none yet. */
size_t removed_pick_key(struct oracle *o, uint64_t group, uint64_t random, const uint8_t **key);

#endif
