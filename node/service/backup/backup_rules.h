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
/* The row needs no object of a point before this one, and older full copies may be deleted. 0: @row is NULL. */
uint64_t backup_row_first_copy(const struct point_row *row);
uint64_t backup_first_copy(const struct point *point); /* the lowest of its rows */
/* Add what a shard has uploaded for @row. False: that does not continue the row, which is then unchanged. */
bool backup_row_advance(const struct point *point, struct point_row *row, const Cairn__Backup__ResultRow *result);

/* A restore reads every point and pack since a row's first pack, however little the group has there. So small groups
 * with many such points get a full copy early, a few in each point. Only rows whose @owners are not 0 are chosen; the
 * rest of @out is NULL. */
#define BACKUP_EARLY_COPIES 4
void backup_choose_early_copies(const struct point *point, const uint32_t *owners,
                                const struct point_row *out[BACKUP_EARLY_COPIES]);
/* The rows of @point (may be NULL) that need the object @lost get new full copies. */
void backup_renew_rows(struct point *point, const struct object_name *lost);

/* ---- expiry ---- */

/* Set the age of @point, whose time is set, and its link to @base (may be NULL). */
void backup_point_follow(struct point *point, const struct point *base);
/* Let points expire, once @point has its final rows. */
void backup_point_expire(struct point *point, const struct point *base, int64_t retention_ms, int64_t delay_ms);

/* For when no point can be written. The first two return the number of a point, or 0. */
uint64_t backup_last_kept(const struct point *base); /* the one that never expires */
/* The oldest one that has not expired when the successor of @base would have @age_ms. */
uint64_t backup_oldest_kept(const struct point *base, int64_t age_ms, int64_t retention_ms);
/* The references that @base has to itself and to older points. NULL: it has none to @number. */
const struct object_ref *backup_point_mark(const struct point *base, uint64_t number);
const struct object_ref *backup_point_mark_before(const struct point *base, uint64_t number); /* zeroed: none */
/* After backup_point_follow(): the points before @floor are gone. */
void backup_point_raise_floor(struct point *point, const struct object_ref *floor);

/* ---- deletion ---- */

/* No point from @floor on needs a pack or a point with a lower number. */
uint64_t backup_first_needed(const struct point *floor);
bool backup_may_delete(const struct point *floor, uint64_t first_needed, const struct object_name *name);

#endif
