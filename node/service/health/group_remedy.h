/* The fixes of a group's findings that depend on the state of its topics. Operators paste them into a shell, so
 * following one must neither repeat finished records nor give up records that can be restored. Hub thread. */
#ifndef CAIRN_SERVICE_GROUP_REMEDY_H
#define CAIRN_SERVICE_GROUP_REMEDY_H

#include "node/service/consumer/lag_status.h"

#define REMEDY_SIZE (2 * ERRMSG_SIZE)

/* @name, or @placeholder if a shell or the command would not take it as it is. Clients choose the names. */
const char *remedy_name(const char *name, const char *placeholder);
/* Returns @out, or @general if there is no better fix. */
const char *group_remedy(const struct service *s, const struct group_status *g, enum lag_alarm alarm,
                         const char *general, char out[REMEDY_SIZE]);
/* The same for the topic @name, which a group needs for its retries. */
const char *retry_topic_remedy(const struct service *s, const char *name, const char *general, char out[REMEDY_SIZE]);

#endif
