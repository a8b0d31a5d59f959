/* What the console needs: searches, figures of now and of the last day, and calls that go to other nodes in a client's
 * name. proto/native/console.proto explains the messages.
 *
 * Hub thread. Every callback runs once, perhaps inside the call. */
#ifndef CAIRN_SERVICE_CONSOLE_H
#define CAIRN_SERVICE_CONSOLE_H

#include "node/service/service.h"
#include "node/service/service_rights.h"
#include "proto/native/console.pb-c.h"

#define SERVICE_PAGE_DEFAULT 50u
#define SERVICE_PAGE_MAX 1000u

/* Serves a native call that has no connection. @ctx and the bytes are borrowed, there and in @answer. The last
 * @payload_size of the bytes are the frame's payload. */
typedef void (*service_answer_cb)(void *data, int status, const uint8_t *bytes, size_t size);
struct service_door {
    void (*serve)(struct service_door *door, const struct service_context *ctx, uint16_t call, const uint8_t *bytes,
                  size_t size, size_t payload_size, service_answer_cb answer, void *data);
};
/* Begin to keep the history, and to serve all that follows. Not in simulations. Errors: ERR_NOMEM. */
int service_console_start(struct service *s, struct service_door *door) MUST_USE;

/* Have any node serve a native call as if the client had sent it there. The caller embeds this, zeroed. */
struct service_pass {
    uint32_t node; /* may be this one; 0: it is not known */
    uint16_t call;
    ProtobufCBinaryData payload;            /* read inside the call */
    const ProtobufCMessageDescriptor *kind; /* of the answer */
    void (*done)(struct service_pass *p);
    void *data;
    /* Results. Errors: the call's; ERR_LEADER_NOT_READY the node is down; ERR_UNKNOWN_OUTCOME. */
    int error;
    char text[ERRMSG_SIZE];
    void *answer; /* NULL with an error; the caller frees it with message_free() */
};
void service_pass(struct service *s, const struct service_context *ctx, struct service_pass *p, const void *request);

/* A request of console.proto. The caller embeds this, zeroed; @ctx and @request are borrowed until @done. */
struct service_question {
    struct service *service;
    const struct service_context *ctx;
    const void *request;
    void *answer; /* an empty one from message_new(), which the verb fills. After an error it may be NULL */
    void (*done)(struct service_question *q, int error);
    char text[ERRMSG_SIZE]; /* with an error; may be empty */
};
void service_search(struct service_question *q);
void service_scan(struct service_question *q);
void service_trace(struct service_question *q);
void service_activity(struct service_question *q);
void service_history(struct service_question *q);

/* Any thread. */
uint32_t service_page_size(const Cairn__Native__ActivityRequest *m);
int service_by_lag(const void *a, const void *b); /* the order of GroupActivity */

#endif
