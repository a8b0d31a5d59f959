/* Calls between nodes. A task sends a request, a handler on the other node gets it in a task of its own, and the
 * response comes back to a callback. peer_calls.def lists the calls; this module encodes and decodes their messages,
 * checks the cluster version, finds leaders and retries. A call to this node takes the same path, without the network.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_TASK_PEER_H
#define CAIRN_SERVICE_TASK_PEER_H

#include "node/service/task/task.h"

enum peer_call_name {
#define X(name, ...) PEER_##name,
#include "node/service/task/peer_calls.def"
#undef X
    PEER_CALLS
};

/* ---- calling ---- */

#define PEER_ALL_LIVE_NODES UINT32_MAX /* this one too. The callback runs for each; join with task_when_idle() */

struct peer_call {
    enum peer_call_name name;
    const void *request; /* encoded at once */
    uint32_t node;       /* 0: the leader of @group, which is looked up for each attempt */
    uint64_t group;
    uint64_t deadline_ms;         /* failed attempts are repeated until then; 0: one attempt. Each may take 5 s */
    bool (*retriable)(int error); /* NULL: err_retriable() */
    bool changes; /* after an attempt that may have taken effect, a failure is ERR_UNKNOWN_OUTCOME (I4) */
    bool once;    /* with @changes: no attempt follows such a one, because it would have a further effect */
    void *data;
};

struct peer_response {
    /* The response's field "error", or: ERR_LEADER_NOT_READY no leader is known; ERR_NOT_FOUND the group was deleted;
     * ERR_VERSION the cluster is too old; ERR_MALFORMED the handler failed, or its response cannot be decoded;
     * ERR_TIMEOUT, ERR_CLOSED, ERR_UNKNOWN_OUTCOME. */
    int error;
    uint32_t node;
    void *message; /* NULL: none arrived. Freed after the callback, unless that sets this field to NULL */
    void *data;
};
typedef void peer_response_cb(struct task *t, struct peer_response *response);
void task_call(struct task *t, const struct peer_call *call, peer_response_cb *cb); /* @cb may be NULL */

/* ---- handling ---- */

/* The state of a handler's task. */
struct peer_request {
    enum peer_call_name name;
    uint32_t node; /* the caller */
    uint64_t id;
    void *message; /* lives as long as the task */
    void *data;    /* for the handler */
};

/* A handler gets the decoded request as its data, and ends with one of these, which finish its task. If the request
 * cannot be decoded or the task is cancelled, the caller gets an error without the handler's help. */
void peer_respond(struct task *t, const void *response);
void peer_respond_bytes(struct task *t, const uint8_t *bytes, size_t size); /* encoded already, or BYTES */
void peer_respond_error(struct task *t, int error); /* 0 is allowed if the response has a field "error" */

#define X(name, subject, request, response, since, handler) task_cb handler;
#include "node/service/task/peer_calls.def"
#undef X

#endif
