/* The one rule for a node's listeners: a failed probe, or a difference from the peers, is a suspicion, and the clients
 * are the evidence. A listener is faulty if clients use it on the peers and cannot use it here. Connections that fail
 * never suffice, because anybody can open them. Times are of this node's monotonic clock. No I/O here. */
#ifndef CAIRN_SERVICE_LISTENER_RULE_H
#define CAIRN_SERVICE_LISTENER_RULE_H

#include <stdbool.h>
#include <stdint.h>

#define LISTENER_NEVER (INT64_MIN / 2) /* as a time */
#define LISTENER_USE_MS 60000          /* a listener is in use for so long after a client's last request */
#define LISTENER_HOLD_MS 3600000       /* a fault lasts for so long after it: the clients may be periodic jobs */
#define LISTENER_DOUBT_ROUNDS 3        /* a client has this long to arrive, and a setting to reach all nodes */

enum listener_suspicion {
    SUSPICION_NONE,
    SUSPICION_PROBES,     /* the peers do not reach the listener. This node would not notice clients that fail */
    SUSPICION_DIFFERENCE, /* it differs from theirs, as in the CA. Clients that mind this would be seen to fail */
    SUSPICION_LACK,       /* it lacks something that theirs offer, such as the keys for tokens */
    SUSPICION_ADDRESS     /* another node answers at the same advertised address, so clients succeed only by chance */
};

/* The clients of one listener that depend on what is suspected. */
struct listener_clients {
    int64_t arrived_ms; /* when the newest one that was served had connected */
    int64_t used_ms;    /* when one was last active */
};

struct listener_evidence {
    int64_t now_ms;
    enum listener_suspicion suspicion;
    int64_t cleared_ms; /* clients that connected before this time say nothing about the suspicion */
    struct listener_clients here;
    struct listener_clients peers;
    int64_t referred_ms; /* when a node last named this one to a client as a leader or coordinator */
    int64_t failed_ms;   /* when a handshake or login last failed here */
};

/* Zero at first. */
struct listener_verdict {
    bool is_faulty;
    uint32_t doubts;            /* consecutive rounds in which the evidence was against the listener */
    int64_t since_ms;           /* only a client that connects after this time refutes the suspicion */
    struct listener_referrals { /* to this node while it is idle */
        int64_t last_ms;
        int64_t steady_ms; /* since then they have come without a pause */
        uint32_t retries;  /* rounds with one that no new client explains */
    } referrals;
};

/* The verdict of this round, after @last. */
struct listener_verdict listener_rule(const struct listener_evidence *e, struct listener_verdict last);

#endif
