/* Sets the offsets of a group, with a result for each partition. */
#ifndef CAIRN_CLIENT_SRC_ADMIN_RESET_H
#define CAIRN_CLIENT_SRC_ADMIN_RESET_H

#include <cairn/cairn.h>

/* admin_reset_offsets(), which can fail for only some of the partitions. If the coordinator answers for each one, their
 * results are in @codes; otherwise @codes is unchanged. It may be NULL. */
int admin_reset_partitions(struct cairn_client *client, const char *group, bool share,
                           const struct cairn_topic_partition *offsets, size_t count, int *codes, uint32_t timeout_ms,
                           struct cairn_error *error);
/* Creates the share group, and sets its start offsets in the partitions that it has not begun to read. */
int admin_start_share_group(struct cairn_client *client, const char *group, const struct cairn_topic_partition *offsets,
                            size_t count, uint32_t timeout_ms, struct cairn_error *error);
/* From now on, all offsets that @client commits or sets have this metadata, which it borrows. Call it before a consumer
 * is opened. */
void admin_set_offset_metadata(struct cairn_client *client, const char *metadata);

#endif
