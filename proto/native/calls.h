/* The calls of the native protocol; calls.def has a row for each call of clients. Numbers are never reused.
 * A call gets a new version when its messages change in a way that older programs would misunderstand. */
#ifndef CAIRN_NATIVE_CALLS_H
#define CAIRN_NATIVE_CALLS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/err.h"

/* The numbers [CALL_PEER_FIRST, CALL_PEER_END) are reserved for calls between nodes. All others are for clients. */
#define CALL_PEER_FIRST 64
#define CALL_PEER_END 128

/* X(NAME, name, number, version min, version max). The calls between nodes. */
#define CALL_PEER_TABLE(X)                                                                                             \
    X(PEER_HELLO, peer_hello, 64, 1, 1)                                                                                \
    X(PEER_RAFT, peer_raft, 65, 1, 1)                                                                                  \
    X(PEER_LEADERS, peer_leaders, 66, 1, 1)                                                                            \
    X(FORM, form, 67, 1, 1)                                                                                            \
    X(JOIN, join, 68, 1, 1)                                                                                            \
    X(METADATA_PROPOSE, metadata_propose, 69, 1, 1)                                                                    \
    X(ALLOCATE, allocate, 70, 1, 1)                                                                                    \
    X(PEER_LOG_ENDS, peer_log_ends, 71, 1, 1)                                                                          \
    X(PEER_ASK, peer_ask, 72, 1, 1)

enum call {
#define CALL(NAME, name, number, ...) CALL_##NAME = number,
    CALL_PEER_TABLE(CALL)
#include "proto/native/calls.def"
};

/* The calls counted from 1 without gaps, for arrays. Unlike a call's number, its index may change with any build. */
enum call_index {
    CALL_INDEX_UNKNOWN,
#define CALL(NAME, ...) CALL_INDEX_##NAME,
    CALL_PEER_TABLE(CALL)
#include "proto/native/calls.def"
        CALL_INDEXES
};
enum call_index call_index(uint16_t call);

enum call_case {
    CALL_CASE_NONE,
#define CASE(call, name, ...) CALL_CASE_##name,
#include "proto/native/calls.def"
    CALL_CASES
};

/* Where a request goes. */
enum call_route {
    CALL_ROUTE_ANY = 1,
    CALL_ROUTE_NODE,         /* the node that the caller chooses */
    CALL_ROUTE_LEADER,       /* the leader of the partitions that it names */
    CALL_ROUTE_GROUP,        /* the coordinator of the group that call_key() returns */
    CALL_ROUTE_TRANSACTION,  /* the same for a transactional id */
    CALL_ROUTE_ALL,          /* every node, which responds with its part */
    CALL_ROUTE_COORDINATORS, /* the same, and the parts are complete if their fields "covered" have all coordinators */
};

/* What a client does while it has no response. */
enum call_retry {
    CALL_RETRY_ONCE = 1, /* it only waits, because a repetition could do harm or report a false failure */
    CALL_RETRY_QUICK,    /* it soon asks another node */
    CALL_RETRY_PATIENT,  /* it asks again late, because the node may hold back the response */
};

enum call_flag {
    CALL_FLAG_BEFORE_JOIN = 1, /* it is not about the cluster, so a node that has not joined one serves it */
    CALL_FLAG_NO_WAIT = 2,     /* it does not wait for a starting node's metadata; partitions get a retriable error */
    CALL_FLAG_FORWARDED = 4,   /* CALL_FORWARD may carry it */
    CALL_FLAG_ADDRESSES = 8,   /* the response shows the nodes' addresses, which admin.sock sends only if forwarded */
    CALL_FLAG_GROUPS = 16,     /* the node limits its list "groups", and counts a large request as a bulk request */
    CALL_FLAG_PARTITIONS = 32, /* the node limits its list "partitions" */
};

struct call_row {
    const char *name;
    uint16_t call;
    uint16_t version_min;
    uint16_t version_max;
    const struct ProtobufCMessageDescriptor *request; /* NULL: this is no call of clients, and all below is zero */
    const struct ProtobufCMessageDescriptor *response;
    enum call_route route;
    enum call_retry retry;
    unsigned flags;
    enum call_case applied; /* by call_row_for() */
};
extern const struct call_row call_rows[CALL_INDEXES];

/* The row of a call, without its cases. Never NULL. */
static inline const struct call_row *call_row(uint16_t call)
{
    return &call_rows[call_index(call)];
}
/* The row for @request, which is a call's request message, with the differences of the case that applies to it. */
struct call_row call_row_for(const void *request);
/* The group or transactional id whose coordinator gets @request: the first string in its first field. Borrowed. */
const char *call_key(const void *request);

enum deleted_topics_action { DELETED_TOPICS_LIST, DELETED_TOPICS_UNDELETE, DELETED_TOPICS_PURGE };

/* The symbol, e.g. "PRODUCE"; "UNKNOWN_CALL" for a number that is not in the table. Static storage. */
const char *call_name(uint16_t call);

/* Check that this build supports @version of @call. Errors: ERR_UNKNOWN_CALL, ERR_VERSION. */
int call_check(uint16_t call, uint16_t version) MUST_USE;

static inline bool call_is_peer(uint16_t call)
{
    return call >= CALL_PEER_FIRST && call < CALL_PEER_END;
}

#endif
