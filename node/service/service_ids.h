/* How long the ids of groups, group instances and transactions may be. Nodes before cluster version 8 refuse longer
 * ones than 249 bytes when they apply a command, so such ids must not reach the replicated state before then. */
#ifndef CAIRN_SERVICE_IDS_H
#define CAIRN_SERVICE_IDS_H

#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/consumer/consumer_limits.h"
#include "node/service/service.h"

#define SERVICE_LONG_IDS_TEXT                                                                                          \
    "ids longer than 249 bytes need an upgraded cluster: run \"cairn cluster upgrade --finalize\""

/* Whether the cluster can store @id, which may be NULL. */
static inline bool service_id_fits(const struct service *s, const char *id)
{
    bool long_ids = metadata_fsm_version(service_metadata(s)) >= CONSUMER_LONG_IDS_METADATA_VERSION;
    return id == NULL || strlen(id) <= (long_ids ? CONSUMER_NAME_MAX : CONSUMER_SHORT_NAME_MAX);
}

#endif
