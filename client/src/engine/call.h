/* A call that is routed and retried as its row in calls.def says, until its deadline. Used for metadata, producer
 * ids, list offsets, administration and everything about groups. */
#ifndef CAIRN_CLIENT_CALL_H
#define CAIRN_CLIENT_CALL_H

#include <stdbool.h>
#include <stdint.h>

#include "client/src/engine/conn.h"

struct engine_call {
    struct list link; /* engine->calls */
    struct engine *engine;
    struct call_row row;
    bool ambiguous;   /* an attempt was sent and got no answer */
    bool topic_final; /* "no such topic" is a final answer; do not wait until the topic exists */
    bool may_be_large; /* so a slow answer is no sign of a failed node: each attempt waits longer than the last */
    const char *group; /* the group or transactional id whose coordinator gets the call; NULL: it needs none */
    bool pinned;  /* only @target will do */
    bool finding; /* the request under way asks which node is the coordinator */
    uint32_t target; /* node to ask; 0: any, or not known. After the answer: the node that answered */
    unsigned attempts;
    unsigned doublings; /* of the time that an attempt waits */
    unsigned sent; /* how often the call itself was sent, without questions for the coordinator */
    uint64_t deadline_ns;
    uint64_t attempt_deadline_ns;
    uint64_t retry_ns;
    struct request *request; /* under way */
    uint64_t last;           /* serial of the connection that was asked; 0: none */
    int last_error;
    int refusal;            /* calls_refuse() */
    char text[ERRMSG_SIZE]; /* of the last failure */
    uint8_t *message;
    size_t message_size;
    char member[MEMBERSHIP_MEMBER_ID_SIZE]; /* with ERR_MEMBER_ID_REQUIRED */
    /* Called exactly once, never inside call_start. If @status is 0, @frame is set and valid during the call. On an
     * error, call->text explains it. The call is freed afterwards. ERR_UNKNOWN_OUTCOME: the call is sent only once,
     * and that attempt got no answer. */
    void (*done)(struct engine_call *call, int status, const struct frame *frame);
    void *owner;
};

/* Copies @request, which is a call's request message. @target: the node to ask first, such as the last known
 * coordinator; 0: any. NULL: out of memory. */
struct engine_call *call_start(struct engine *engine, const void *request, uint32_t target, uint64_t timeout_ns,
                               void (*done)(struct engine_call *, int, const struct frame *), void *owner);
/* Ends without @done. */
void call_cancel(struct engine_call *call);

/* The calls that wait for a connection end with @status in the next turn, unless they get one. */
void calls_refuse(struct engine *engine, int status, const char *text);
void calls_turn(struct engine *engine);
/* All end with ERR_SHUTDOWN. */
void calls_shutdown(struct engine *engine);

#endif
