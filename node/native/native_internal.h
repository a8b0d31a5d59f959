/* Internals of node/native: a request, and how to answer it. */
#ifndef CAIRN_NATIVE_INTERNAL_H
#define CAIRN_NATIVE_INTERNAL_H

#include "node/native/native.h"
#include "node/service/service_meter.h"
#include "node/service/service_rights.h"
#include "node/service/service_view.h"
#include "proto/native/calls.h"
#include "proto/native/native.pb-c.h"
#include "proto/native/queue.pb-c.h"

/* Kept for each request until its answer. Handlers embed it as their first field. */
struct native_request {
    struct native_session *session;
    struct service_context ctx; /* handlers set the deadline and the byte limit that the client asks for */
    char *audit;                /* what it asks for, for the audit log; NULL: it is no administrative call */
    struct meter_request meter;
    uint32_t correlation;
    uint16_t call;
    uint16_t call_version;
    bool bulk;        /* it counts as one of the node's bulk requests (service_bulk.h) */
    bool long_answer; /* the client takes an answer that does not fit in a frame's message */
    struct list link;                             /* in the session's list */
    ProtobufCMessage *message;                    /* kept until the end; NULL: not kept */
    /* frees the struct that embeds this one; @message is freed after it */
    void (*free)(struct native_request *request);
};

/* A call as its handler gets it. Borrowed until the handler returns. */
struct native_call {
    const struct frame *frame; /* contains the payload */
    ProtobufCMessage *message; /* decoded; NULL once a request keeps it */
    bool bulk;                 /* see service_bulk.h */
};

/* The request's message, in the type that calls.def names. */
static inline const void *native_message(const struct native_call *call)
{
    return call->message;
}

/* One handler per call: int native_produce(struct native_session *session, struct native_call *call) and so on. A
 * handler either answers exactly once, now or later, or returns an error without an answer. The connection is then
 * closed. Errors: ERR_MALFORMED the message has values that no client may send, ERR_NOMEM. */
#define CALL(NAME, name, ...) int native_##name(struct native_session *session, struct native_call *call) MUST_USE;
#include "proto/native/calls.def"

/* Decode the call, and pass it to its handler if the client may make it. Errors: those of handlers; ERR_CLOSED, with
 * the reason in @errmsg. */
int native_serve(struct native_session *session, const struct frame *frame, char *errmsg) MUST_USE;
char *native_audit_detail(const ProtobufCMessage *request) MUST_USE; /* free() it. NULL: out of memory */
void native_audit(struct native_request *request, int status, const ProtobufCMessage *response);

/* Allocate a request that outlives its frame: @size bytes that begin with the struct native_request. NULL: out of
 * memory. */
void *native_request_new(struct native_session *session, const struct native_call *call, size_t size) MUST_USE;
/* Keep the call's message until the request ends. */
void native_request_keep(struct native_request *request, struct native_call *call);
/* Make @timeout_ms the limit of the request. 0: the client has asked for none. */
void native_limit(struct native_request *request, uint32_t timeout_ms);
/* End and free a request that was answered or dropped. */
void native_request_end(struct native_request *request);

/* Answer with a packed message. @fetch (may be NULL) carries the payload and is taken over. If the message does not fit
 * in a frame, it becomes the payload, or the answer is ERR_TOO_BIG. If there is no memory, the connection is closed. */
void native_answer(struct native_request *request, int status, const ProtobufCMessage *message,
                   struct service_fetch *fetch);
/* Answer with a Failure. @text NULL or empty: use the general text for @error. */
void native_fail(struct native_request *request, int error, const char *text);

/* Answers with the TopicDefinitions of the present metadata. */
void native_answer_definitions(struct native_request *request);

/* A topic's description. Free it with native_topic_info_free(). NULL: out of memory. */
Cairn__Native__TopicInfo *native_topic_info(struct service *s, const struct service_context *ctx,
                                            const struct metadata_topic *t) MUST_USE;
void native_topic_info_free(Cairn__Native__TopicInfo *info);
Cairn__Native__NodeInfo **native_nodes(struct service *s, const struct service_context *ctx, size_t *n) MUST_USE;
void native_nodes_free(Cairn__Native__NodeInfo **nodes, size_t n);

/* Turns values such as retention.ms=7d into plain numbers, in the unpacked request, so that no state machine sees a unit.
 * False: out of memory. */
bool native_expand_units(Cairn__Native__KeyValue *const *configs, size_t n) MUST_USE;

/* Convert 16 bytes to a uuid. False: @bytes has another length. */
bool native_uuid(const ProtobufCBinaryData *bytes, struct uuid *out);
ProtobufCBinaryData native_uuid_bytes(struct uuid *id); /* borrows */

#endif
