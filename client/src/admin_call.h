/* A call that runs on the loop thread while the caller waits for it. The request's row in calls.def decides the call,
 * its route, its retries and the type of its response. */
#ifndef CAIRN_CLIENT_SRC_ADMIN_CALL_H
#define CAIRN_CLIENT_SRC_ADMIN_CALL_H

#include "client/src/client.h"
#include "client/src/engine/call.h"
#include "proto/native/merge.h"

struct cairn_node_info;

struct admin_call {
    struct cairn_client *client;
    const void *request; /* borrowed until the call has ended */
    uint32_t timeout_ms;
    bool tolerates_repeats;     /* the caller checks the outcome by itself, so any call is CALL_RETRY_PATIENT */
    uint32_t target;            /* node, 0: the engine finds it */
    const char *target_address; /* with a target */
    bool pinned;                /* nobody but the target */
    uint32_t node;              /* that answered */
    bool under_way;
    uv_sem_t done;
    int status;
    char text[ERRMSG_SIZE];
    const uint8_t *answer; /* in @buf */
    size_t answer_size;
    struct buf *buf;
};

/* Send @request to any node or to its coordinator, and wait until the call ends. @answer is the address of a pointer to
 * the response, or NULL. Free the response with message_free(); it is NULL after an error. Errors: the status of the
 * call, ERR_MALFORMED; @error gets the text "<what>: <why>". */
int admin_ask(struct cairn_client *client, const void *request, uint32_t timeout_ms, const char *what, void *answer,
              struct cairn_error *error) MUST_USE;
/* The same, but only @node is asked. */
int admin_ask_node(struct cairn_client *client, const struct cairn_node_info *node, const void *request,
                   uint32_t timeout_ms, const char *what, void *answer, struct cairn_error *error) MUST_USE;
/* The same, for a caller that sets more of @a. */
int admin_run(struct admin_call *a, const char *what, void *answer, struct cairn_error *error) MUST_USE;

/* Start one call, so that several can be under way. Its client has passed client_check_waits(). */
void admin_call_begin(struct admin_call *a);
/* Start @request at all @nodes that are alive, so that silent nodes cost one timeout in all. End each call, and then
 * free() the array. NULL: out of memory. */
struct admin_call *admin_calls_begin(struct cairn_client *client, const void *request, uint32_t timeout_ms,
                                     const struct cairn_node_info *nodes, size_t count) MUST_USE;
/* Wait for one of them, like admin_ask(). ERR_CLOSED: its node was not asked. */
int admin_call_end(struct admin_call *a, const char *what, void *answer, struct cairn_error *error);

/* protobuf-c wants char *, but only reads from it. NULL becomes "", which the node refuses with an explanation. */
static inline char *admin_borrow(const char *text)
{
    return (char *)(uintptr_t)(text != NULL ? text : "");
}

#endif
