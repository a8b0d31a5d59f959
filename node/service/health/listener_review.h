/* Once in each round, compares this node's listeners with the peers' reports, applies listener_rule.h to each
 * suspicion, and writes this node's own report. Hub thread. */
#ifndef CAIRN_SERVICE_LISTENER_REVIEW_H
#define CAIRN_SERVICE_LISTENER_REVIEW_H

#include "node/service/health/listener_rule.h"
#include "node/service/health/listener_usage.h"
#include "node/service/health/probe_rules.h"

#define REVIEW_SUSPECTS_MAX (2 * METADATA_LISTENERS_MAX) /* this node's listeners, and those that it lacks */

struct reviewed_listener {
    Cairn__Native__ProbedListener announced;
    Cairn__Native__ListenerUsage usage;
    uint32_t offers[LISTENER_NEEDS];
    uint32_t arrived_ago_ms[LISTENER_NEEDS];
    uint32_t used_ago_ms[LISTENER_NEEDS];
    struct probe_result probed; /* what the peers' probes suggest */
    bool reaches_itself;        /* at its advertised address; probed only while the peers fail */
    struct listener_verdict verdicts[LISTENER_NEEDS];
};

struct listener_review {
    struct service *service;
    uint64_t started_ms;
    bool is_paused;         /* the listeners are not offered for probes */
    bool lacks_descriptors; /* connections could not be accepted lately */
    uint32_t n;
    struct reviewed_listener items[METADATA_LISTENERS_MAX];
    Cairn__Native__ListenerReport report; /* without results. It points into this struct */
    Cairn__Native__ProbedListener *listeners[METADATA_LISTENERS_MAX];
    Cairn__Native__ListenerUsage *usages[METADATA_LISTENERS_MAX];
    Cairn__Native__ProbedListener *suspects[REVIEW_SUSPECTS_MAX];
    struct suspect_listener {
        Cairn__Native__ProbedListener message;
        char name[32];
    } suspect_items[REVIEW_SUSPECTS_MAX];
};

void listener_review_init(struct listener_review *r, struct service *s);
void listener_review_run(struct listener_review *r, const struct probe_peers *peers);
/* Puts into the report when this node last referred clients to @node, which is to receive it. */
void listener_review_address_to(struct listener_review *r, uint32_t node);

#endif
