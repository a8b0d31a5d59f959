/* Checks each segment that a partition commits against the simulated bucket and the committed log (I12).
 * oracle_segments.h checks that it stays there. */
#ifndef CAIRN_SIM_ORACLE_TIER_H
#define CAIRN_SIM_ORACLE_TIER_H

#include "tests/sim/oracle/oracle.h"

struct partition;

void oracle_tier_open(struct oracle *o);
void oracle_tier_close(struct oracle *o);
/* Whether the record at @offset may have to come from the bucket, so that a fetch may end without it. */
bool oracle_tier_offset_has_left_disk(const struct oracle *o, uint64_t group, int64_t offset);
bool oracle_tier_has_left_disk(const struct oracle *o, const struct oracle_reader *reader); /* its next record */
uint64_t oracle_tier_segments(const struct oracle *o); /* that were committed so far */
/* After a turn in which the replica has changed. Does nothing unless oracle_tier_open() was called. */
void oracle_tier_follow(struct oracle *o, const struct partition *p);

#endif
