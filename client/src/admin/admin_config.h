/* For the cairn command only. */
#ifndef CAIRN_CLIENT_SRC_ADMIN_CONFIG_H
#define CAIRN_CLIENT_SRC_ADMIN_CONFIG_H

#include <cairn/operate.h>

#include "proto/native/operate.pb-c.h"

/* cairn_admin_get_configs() for a caller who needs only the keys that begin with @wanted. If those are configs of
 * groups, rights on groups are enough, and the list then has only the configs of these groups. */
int admin_get_configs(struct cairn_client *client, const char *wanted, uint32_t timeout_ms,
                      struct cairn_config_list **list, struct cairn_error *error);
/* A further flag: the user has agreed to what the change deletes, so that is not delayed. */
#define ADMIN_CONFIG_CONFIRMED (1U << 16)
/* cairn_admin_set_configs() with the response, which the caller frees with message_free(). */
int admin_set_configs(struct cairn_client *client, const struct cairn_setting *changes, size_t count, unsigned flags,
                      uint32_t timeout_ms, Cairn__Native__ClusterConfigResponse **response, struct cairn_error *error);

enum admin_alter_mode { ADMIN_ALTER, ADMIN_ALTER_TRIAL, ADMIN_ALTER_CONFIRMED };
/* cairn_admin_alter_topic() in another @mode. */
int admin_alter_topic(struct cairn_client *client, const char *name, const struct cairn_setting *configs,
                      size_t config_count, enum admin_alter_mode mode, uint32_t timeout_ms, struct cairn_error *error);

#endif
