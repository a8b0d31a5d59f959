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
    bool may_be_stale;      /* a deposed leader may have given a part of the last answer */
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
    unsigned node;  /* not 0: this node gets it instead */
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

/* With one partition, and these @n pairs of key and value. */
void caller_create_topic(struct caller *c, const char *name, const char *const settings[][2], size_t n);
uint64_t caller_find_coordinator(struct caller *c, const char *group); /* returns its Raft group */
void caller_set_group_config(struct caller *c, const char *group, const char *name, const char *value);

#endif
