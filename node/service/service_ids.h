/* How long the ids of groups, group instances and transactions may be. */
#ifndef CAIRN_SERVICE_IDS_H
#define CAIRN_SERVICE_IDS_H

#include <string.h>

#include "node/fsm/consumer/consumer_limits.h"

/* Whether the cluster can store @id, which may be NULL. */
static inline bool service_id_fits(const char *id)
{
    return id == NULL || strlen(id) <= CONSUMER_NAME_MAX;
}

#endif
