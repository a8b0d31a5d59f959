/* The settings and queues of a share group, which its members need as well as operators. */
#ifndef CAIRN_CLIENT_SRC_QUEUE_DESCRIBE_H
#define CAIRN_CLIENT_SRC_QUEUE_DESCRIBE_H

#include <cairn/cairn.h>

#include "proto/base/err.h"
#include "proto/native/queue.pb-c.h"

#define SHARE_QUEUE 0 /* QueueStatus.kind */

/* The caller frees the answer. Errors: as admin_ask(). */
int admin_describe_queues(struct cairn_client *client, const char *group, uint32_t timeout_ms,
                          Cairn__Native__DescribeQueuesResponse **out, struct cairn_error *error) MUST_USE;

#endif
