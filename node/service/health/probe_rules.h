/* Decides from the results of probes whether a listener is faulty. Many listeners cannot be reached from inside the
 * cluster at all, or only from a part of it, so a failed probe alone proves nothing. Times are counted in rounds, so a
 * pause of this node does not count. No I/O here. */
#ifndef CAIRN_SERVICE_PROBE_RULES_H
#define CAIRN_SERVICE_PROBE_RULES_H

#include "node/fsm/metadata/metadata_fsm.h"
#include "proto/native/listener_probe.h"

#define PROBE_ROUND_MS 2000
#define PROBE_FAULT_ROUNDS 4  /* a listener must fail in so many rounds, while it works on another node */
#define PROBE_NEIGHBORS 3     /* a node probes so many nodes before it and after it, in the order of their ids */
#define PROBE_RETRY_ROUNDS 15 /* a listener that works on no node is probed only once in so many rounds */

/* This node's probes of one listener of a peer. */
struct probe_history {
    struct probe_result failure; /* the latest one */
    bool was_reached;
    uint32_t rounds; /* since it was last reached, or since the probes began */
    uint32_t misses; /* rounds in which it failed and worked elsewhere, less those in which it failed everywhere */
};

struct probe_peer {
    uint32_t node;
    Cairn__Native__ListenerReport *report; /* its latest; NULL: it is down, or does not take part */
    uint64_t report_ms;
    uint32_t report_rounds; /* its age */
    bool is_neighbor;
    uint32_t has_reached; /* a bit for each listener of this node that the peer has ever reached */
    struct probe_history history[METADATA_LISTENERS_MAX]; /* in the order of the report's listeners */
};

struct probe_peers {
    uint32_t self;
    uint32_t n;
    struct probe_peer items[METADATA_NODES_MAX]; /* by ascending id */
};

/* Chooses the neighbors among the peers with a report, and counts the round that has just ended. */
void probe_rules_next_round(struct probe_peers *peers);
void probe_rules_record(struct probe_history *history, struct probe_result result);
/* These two are about the listener with the index @i in the report of @peer. */
bool probe_rules_is_due(const struct probe_peers *peers, const struct probe_peer *peer, size_t i);
struct probe_result probe_rules_result(const struct probe_peer *peer, size_t i); /* to report; PROBE_NONE: unclear */
/* From the peers' reports: the fault of this node's listener with the index @i. PROBE_NONE: it has none. */
struct probe_result probe_rules_judge(struct probe_peers *peers, uint32_t i, const char *name);

#endif
