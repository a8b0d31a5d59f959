/* Checks the deletion of segments against the lists that the partitions have committed. A part of oracle_backup.h. */
#ifndef CAIRN_SIM_ORACLE_SEGMENTS_H
#define CAIRN_SIM_ORACLE_SEGMENTS_H

#include "tests/sim/oracle/oracle_backup.h"

/* Learns which segments the newest point on the chain needs, and checks what its rows say about them. */
void oracle_segments_add_point(struct oracle_backup *b, const struct point *point);
/* The bucket has every segment that a promised point needs, or that a partition lists. */
void oracle_segments_check(struct oracle_backup *b);
/* Runs the world, which has no faults any more, until each segment that is in no list now is gone or in one. */
void oracle_segments_await_no_leak(struct oracle_backup *b);
void oracle_segments_close(struct oracle_backup *b);

#endif
