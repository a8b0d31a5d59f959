/* In a mix, retention, compaction and erasure may remove a workload's records before it has read them. Its oracle then
 * takes them from the committed log. */
#ifndef CAIRN_SIM_REMOVED_H
#define CAIRN_SIM_REMOVED_H

#include "proto/record/record_iter.h"
#include "tests/sim/oracle/oracle.h"

/* The first committed record in [@begin, @end) that may be missing by now. It is valid until the next call. False:
 * there is none, or @group is 0. */
bool removed_find(struct oracle *o, uint64_t group, int64_t begin, int64_t end, struct record *out);
int64_t removed_log_start(struct oracle *o, uint64_t group);
int64_t removed_end(struct oracle *o, uint64_t group); /* the high watermark */
/* The key of one of the newest records. Returns its size; 0: they have none, or there are none yet. */
size_t removed_pick_key(struct oracle *o, uint64_t group, uint64_t random, const uint8_t **key);

#endif
