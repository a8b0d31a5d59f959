/* What new offsets, or the deletion of a group, would mean for its retries and dead letters. Hub thread. */
#ifndef CAIRN_SERVICE_CONSUMER_RESET_PREVIEW_H
#define CAIRN_SERVICE_CONSUMER_RESET_PREVIEW_H

#include "node/service/service.h"
#include "proto/native/queue.pb-c.h"

#define RESET_PREVIEW_MS 5000 /* after so long, it answers with what it has counted */

/* On the group's coordinator. Borrows @request until @done, which runs once, perhaps inside the call. Errors:
 * ERR_NOT_COORDINATOR, ERR_BUSY, ERR_INVALID, those of service_queues_ready() and service_authorize(). */
typedef void (*service_preview_cb)(void *data, int error, const Cairn__Native__PreviewResetResponse *response);
void service_preview_reset(struct service *s, const struct service_context *ctx,
                           const Cairn__Native__PreviewResetRequest *request, service_preview_cb done, void *data);

#endif
