/* For the cairn command only. */
#ifndef CAIRN_CLIENT_SRC_ADMIN_LAG_H
#define CAIRN_CLIENT_SRC_ADMIN_LAG_H

#include <cairn/group_admin.h>

/* cairn_admin_group_lag(). With @acknowledge it also clears the group's count of records that were deleted unread.
 * admin_answer_of(*@lag) has the statuses, in the order of the partitions. */
int admin_group_lag(struct cairn_client *client, const char *group, bool acknowledge, uint32_t timeout_ms,
                    struct cairn_group_lag **lag, struct cairn_error *error);

#endif
