/* Decides from the results of probes whether a listener is suspected; listener_rule.h decides whether it is faulty.
 * Many listeners cannot be reached from inside the cluster at all, so a probe fails only by comparison with other
 * nodes. Times are counted in rounds, so a pause of this node does not count. No I/O here. */
#ifndef CAIRN_SERVICE_PROBE_RULES_H
#define CAIRN_SERVICE_PROBE_RULES_H

#include "node/fsm/metadata/metadata_fsm.h"
#include "proto/native/listener_probe.h"

#define PROBE_ROUND_MS 2000
#define PROBE_FAULT_ROUNDS 4  /* a listener must fail in so many rounds, while it works on another node */
#define PROBE_NEIGHBORS 3     /* a node probes so many nodes before it and after it, in the order of their ids */
#define PROBE_CALM_ROUNDS 15  /* answers of other nodes are forgotten after so many rounds without one */
#define PROBE_RETRY_ROUNDS 15 /* a listener that works on no node is probed only once in so many rounds */

/* This node's probes of one listener of a peer. */
struct probe_history {
    struct probe_result failure; /* the latest one */
    bool was_reached;
    uint32_t rounds; /* since it was last reached, or since the probes began */
    uint32_t misses; /* rounds in which it failed and worked elsewhere, less those in which it failed everywhere */
    /* Behind a load balancer the right node answers now and then, so reaching it does not reset these. */
    struct {
        uint32_t node;        /* the latest other node that has answered in its place */
        bool is_new;          /* that was in this round */
        uint32_t rounds;      /* with such an answer */
        uint32_t calm_rounds; /* since the last of them, or since the probes began */
    } misrouted;
};

struct probe_peer {
    uint32_t node;
    Cairn__Native__ListenerReport *report; /* its latest; NULL: it is down, or does not take part */
    uint64_t report_ms;
    uint32_t report_rounds; /* its age */
    bool is_neighbor;
    bool is_away;         /* it is down or has just started, so its report may still come */
    uint32_t was_reached; /* a bit for each of its listeners that this node has reached, also before a restart */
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
/* Whether other nodes have lately answered at the address of the listener @name of @peer, which has a report. */
bool probe_rules_is_misrouted(const struct probe_peer *peer, const char *name);
/* What the peers' probes say about this node's listener @name, after @last: a failure, PROBE_REACHED or PROBE_NONE. */
struct probe_result probe_rules_suspect(const struct probe_peers *peers, const char *name, struct probe_result last);

#endif
