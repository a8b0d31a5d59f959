/* What the clients of this node's listeners need, and when they last succeeded or failed: the evidence for
 * listener_rule.h. Probes and the links between nodes are not clients. Hub thread. */
#ifndef CAIRN_SERVICE_LISTENER_USAGE_H
#define CAIRN_SERVICE_LISTENER_USAGE_H

#include "node/service/service_client.h"

#define USAGE_NODE_SLOTS 256 /* nodes whose ids differ by a multiple of this share an entry */

/* Wire values: the indexes in the arrays of ListenerUsage. */
enum listener_need {
    NEED_CONNECTION, /* every client */
    NEED_NETWORK,    /* an address that other machines can use */
    NEED_KAFKA,      /* Kafka's protocol */
    NEED_PLAINTEXT,
    NEED_TLS,       /* with a valid certificate, ... */
    NEED_HOST_NAME, /* ... which names the advertised host ... */
    NEED_CA,        /* ... and whose chain leads to the same CA */
    NEED_CLIENT_CA,
    NEED_NO_LOGIN,
    NEED_TOKEN,
    NEED_SERVICE_TOKEN, /* of the second issuer */
    LISTENER_NEEDS
};

/* Times of env_now_ms(); 0: never. */
struct listener_usage {
    struct {
        uint64_t arrived_ms;
        uint64_t used_ms;
    } clients[SERVICE_USES][LISTENER_NEEDS]; /* those with at least this use, and with this need */
    uint64_t handshake_failed_ms;
    uint64_t login_failed_ms;
    uint64_t referred_ms[USAGE_NODE_SLOTS]; /* by node id */
};

struct client_activity {
    uint64_t opened_ms;
    uint64_t active_ms;
    bool is_kafka;
    bool began_tls;
    bool has_ended;
};

/* For each open connection about once a second, and when it ends. */
void service_note_client(struct service *s, const struct service_client *client, struct client_activity activity);
/* The client of @ctx is told that @node (0: none) leads a partition, or is its coordinator. */
void service_note_referral(struct service *s, const struct service_context *ctx, uint32_t node);
/* How the listener at @port meets each need. 0: it does not. Nodes with equal numbers meet it in the same way. */
void listener_offers(struct service *s, unsigned port, uint32_t offers[LISTENER_NEEDS]);

#endif
