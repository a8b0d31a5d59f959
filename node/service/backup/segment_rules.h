/* How a point's rows for segments follow from those before, and which segments may be deleted. A segment can be the
 * only copy of its records, so each rule proves that nobody needs it. Pure. */
#ifndef CAIRN_SERVICE_SEGMENT_RULES_H
#define CAIRN_SERVICE_SEGMENT_RULES_H

#include "node/service/backup/segment_inventory.h"

/* The row of a partition in the point @number, from its @old one (zeroed, with the group, if it had none) and the state
 * that its leader has @reported (NULL: it has no leader). @row is the partition's final struct point_row, or NULL. */
struct point_tier segments_row_follow(uint64_t number, const struct point_tier *old, const struct point_tier *reported,
                                      const struct point_row *row);

/* Whether the partition's topic was purged before @floor, so that all of its segments may be deleted. */
bool segments_are_purged(const struct point *floor, uint64_t group);
/* Whether neither the partition nor any point from @floor on needs the object @name, now or later. It is one of the
 * objects of @now, which was taken with INVENTORY_FINDS_UNUSED. No claim lies between @floor and @newest. */
bool segment_may_be_deleted(const struct point *floor, const struct point *newest, const struct segment_inventory *now,
                            const struct segment_name *name);
/* Whether it has left the list, and may have records that were deleted by the time of @floor. */
bool segment_has_deleted_records(const struct point *floor, const struct segment_inventory *now,
                                 const struct segment_name *name);

#endif
