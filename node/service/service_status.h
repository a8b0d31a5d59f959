/* Collects the counters of this node's shards. */
#ifndef CAIRN_SERVICE_STATUS_H
#define CAIRN_SERVICE_STATUS_H

#include "node/service/service.h"
#include "node/shard/shard_stats.h"

struct service_status;
struct service_status_shard {
    struct shard_stats_op stats;
    struct service_status *status;
};
struct service_status {
    struct service *service;
    uint32_t n;
    uint32_t pending;
    struct service_status_shard shards[SHARDS_MAX];
    void (*done)(struct service_status *st); /* the request then belongs to the caller: free() it */
    void *data;
};
void service_status(struct service *s, const struct service_context *ctx, struct service_status *st);

#endif
