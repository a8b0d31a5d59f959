/* How a restore point follows from the one before it, and what may be deleted. Pure. */
#ifndef CAIRN_SERVICE_BACKUP_RULES_H
#define CAIRN_SERVICE_BACKUP_RULES_H

#include "proto/bucket/point.h"
#include "proto/native/backup_peer.pb-c.h"

/* ---- rows ---- */

/* The row of @group in @point before any upload: stale, with what @base has. @base NULL: the rows begin anew. @empty:
 * the group was created after round 2. */
struct point_row backup_row_inherit(const struct point *point, const struct point *base, uint64_t group, bool empty);
/* Whether a new full copy is due, so that old packs can be deleted or a restore stays short. */
bool backup_row_wants_copy(const struct point *point, const struct point_row *row, int64_t full_interval_ms,
                           uint64_t full_after_bytes);
/* Whether a restore would write much less if the group had a new full copy. */
bool backup_row_shrinks_by_copy(const struct point_row *row);
uint64_t backup_row_copy_min(const struct point_row *row); /* it never uses a new copy with a lower number */
/* Add what a shard has uploaded for @row. False: that does not continue the row, which is then unchanged. */
bool backup_row_advance(const struct point *point, struct point_row *row, const Cairn__Backup__ResultRow *result);

/* ---- expiry ---- */

/* Set the age of @point, whose time is set, and its link to @base (may be NULL). */
void backup_point_follow(struct point *point, const struct point *base);
/* Let points expire, once @point has its final rows. */
void backup_point_expire(struct point *point, const struct point *base, int64_t retention_ms, int64_t delay_ms);

/* ---- deletion ---- */

/* No point from @floor on needs a pack or a point with a lower number. */
uint64_t backup_first_needed(const struct point *floor);
bool backup_may_delete(const struct point *floor, uint64_t first_needed, const struct object_name *name);

#endif
