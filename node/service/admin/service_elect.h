/* Moves leaderships to the preferred replicas. Hub thread. */
#ifndef CAIRN_SERVICE_ELECT_H
#define CAIRN_SERVICE_ELECT_H

#include "node/service/service_parts.h"

/* Like service_parts(), for SERVICE_ELECT_LEADER. Errors of a part: ERR_EXISTS its preferred replica leads already;
 * ERR_LEADER_NOT_READY that node is down; ERR_UNKNOWN_TOPIC; ERR_TIMEOUT it does not lead at the deadline. Without a
 * deadline, the call does not wait. */
void service_elect_leaders(struct service *s, const struct service_context *ctx, struct service_parts *p);

#endif
