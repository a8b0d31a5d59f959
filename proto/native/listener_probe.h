/* The probe that shows whether an advertised address leads to the right listener of the right node. Nodes and the cairn
 * command send it on a new connection. It comes before TLS and authentication, so it needs no credentials, and it tells
 * nothing to a sender that does not know the cluster's id. All numbers are little-endian:
 *
 *     request    0 u32 magic | 4 u32 crc32c of the cluster's id
 *     response   0 u32 magic | 4 u32 node, or 0 in another cluster | 8 u32 crc32c of the listener's name, or 0
 *
 * No I/O here. Any thread. */
#ifndef CAIRN_NATIVE_LISTENER_PROBE_H
#define CAIRN_NATIVE_LISTENER_PROBE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/uuid.h"
#include "proto/native/operate.pb-c.h"

#define PROBE_FIRST_BYTE 0xc7 /* TLS, native frames and Kafka's requests never begin with it */
#define PROBE_REQUEST_SIZE 8
#define PROBE_RESPONSE_SIZE 12
#define PROBE_TEXT_SIZE 64
/* The advice for PROBE_OTHER_NODE. */
#define PROBE_FIX_OTHER_NODE                                                                                           \
    "set advertised.listeners in its cairnd.conf to an address that leads only to this node, not to another or to a "  \
    "load balancer for several, and restart it"

/* Wire values. */
enum probe_outcome {
    PROBE_NONE,
    PROBE_REACHED,
    PROBE_TIMEOUT,
    PROBE_REFUSED,
    PROBE_UNKNOWN_HOST,
    PROBE_BROKEN, /* any other failure of the connection, or it was closed without a response */
    PROBE_OTHER_PROGRAM,
    PROBE_OTHER_CLUSTER,
    PROBE_OTHER_NODE,
    PROBE_OTHER_LISTENER,
    /* A node says the rest of its own listener, by comparison with its peers. */
    PROBE_WRONG_CERTIFICATE, /* its certificate lacks the advertised host, and clients fail */
    PROBE_HOST_NOT_NAMED,    /* the same, but it is no failure. Only release 0.8.0 announces it */
    PROBE_NO_DESCRIPTORS,
    PROBE_NO_LISTENER,
    PROBE_LOOPBACK,
    PROBE_NOT_KAFKA,
    PROBE_REQUIRES_TLS,
    PROBE_NO_TLS,
    PROBE_OTHER_CA,
    PROBE_OTHER_CLIENT_CA,
    PROBE_REQUIRES_LOGIN,
    PROBE_NO_KEYS,
    PROBE_OTHER_KEYS
};

struct probe_result {
    enum probe_outcome outcome;
    uint32_t answered_node; /* with PROBE_OTHER_NODE */
};

static inline bool probe_has_failed(uint32_t outcome)
{
    return outcome > PROBE_REACHED && outcome != PROBE_HOST_NOT_NAMED;
}

void probe_encode_request(const struct uuid *cluster, uint8_t request[PROBE_REQUEST_SIZE]);
/* False: @request is not a probe. */
bool probe_respond(const uint8_t request[PROBE_REQUEST_SIZE], const struct uuid *cluster, uint32_t node,
                   const char *listener, uint8_t response[PROBE_RESPONSE_SIZE]);
/* @node and @listener are those that should have responded. */
struct probe_result probe_decode_response(const uint8_t response[PROBE_RESPONSE_SIZE], uint32_t node,
                                          const char *listener);
/* Why the probe of @listener has failed, such as "node 2 answers there". */
const char *probe_failure_text(const Cairn__Native__ProbedListener *listener, char text[PROBE_TEXT_SIZE]);

#endif
