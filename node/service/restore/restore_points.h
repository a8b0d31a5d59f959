/* Lists the restore points of this cluster's own backup. Unlike the preview of a restore, it reads only the points, and
 * none of the objects that they refer to. Hub thread. */
#ifndef CAIRN_SERVICE_RESTORE_POINTS_H
#define CAIRN_SERVICE_RESTORE_POINTS_H

#include "node/service/service.h"
#include "raft/bucket/read/point_search.h"

#define RESTORE_POINTS_LISTED_MAX 100u

/* Either @text says what failed, or @found has the points. Both are borrowed. */
typedef void restore_points_cb(void *data, int error, const char *text, const struct point_search *found);

/* Lists at most @limit points around @time_ms; 0: the newest ones. The caller has checked the client's permissions.
 * @done runs once, perhaps inside the call. Errors: ERR_NOT_FOUND there is no such point; ERR_BUSY; the bucket's. */
void service_list_restore_points(struct service *s, int64_t time_ms, uint32_t limit, restore_points_cb *done,
                                 void *data);

#endif
