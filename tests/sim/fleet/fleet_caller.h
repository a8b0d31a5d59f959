/* A client for scripts that let time pass themselves: each call returns with its answer. A fault may strike the leader
 * while a request is under way. */
#ifndef CAIRN_SIM_FLEET_CALLER_H
#define CAIRN_SIM_FLEET_CALLER_H

#include "tests/sim/fleet/fleet_internal.h"

struct caller {
    struct fleet *fleet;
    unsigned fault_percent; /* of the requests */
    uint64_t fault_ns;      /* when the last one struck */
    bool in_doubt;          /* an attempt of the last call has failed, and may have had its effect */
    const uint8_t *payload; /* of the last answer */
    size_t payload_size;
    /* private */
    struct client_net *net;
    struct client_tick tick;
    const struct caller_request *request;
    enum { CALLER_IDLE, CALLER_SENDING, CALLER_WAITING } state;
    unsigned node;
    int status;
    ProtobufCMessage *answer;
};

struct caller_request {
    uint64_t group; /* the Raft group whose leader gets it */
    const void *message;
    const uint8_t *payload;
    size_t payload_size;
    int expected_error; /* it counts as an answer */
};

/* It lives as long as its machine. */
struct caller *caller_start(struct fleet *c, const char *host);
/* The answer, which is valid until the next call. NULL: the request has failed, or its outcome is unknown. */
const void *caller_try(struct caller *c, const struct caller_request *request);
/* Repeats the request until it succeeds. If the expected error has no message, the answer is NULL. */
const void *caller_ask(struct caller *c, const struct caller_request *request);

#endif
