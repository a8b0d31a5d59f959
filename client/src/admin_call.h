/* A call that runs on the loop thread while the caller waits for it. */
#ifndef CAIRN_CLIENT_SRC_ADMIN_CALL_H
#define CAIRN_CLIENT_SRC_ADMIN_CALL_H

#include "client/src/client.h"
#include "client/src/engine/call.h"

struct cairn_node_info;
struct ProtobufCMessage;
struct ProtobufCMessageDescriptor;

struct admin_call {
    struct cairn_client *client;
    uint16_t call;
    const uint8_t *message;
    size_t message_size;
    uint32_t timeout_ms;
    bool repeatable;
    bool patient;               /* the answer may take long */
    uint32_t target;            /* node, 0: any */
    const char *target_address; /* with a target */
    bool pinned;                /* nobody but the target */
    bool lists_nodes;           /* the answer has the addresses of the nodes, for display */
    const char *group;          /* send it to the coordinator of this consumer group */
    uint32_t node;              /* that answered */
    bool under_way;
    uv_sem_t done;
    int status;
    char text[ERRMSG_SIZE];
    const uint8_t *answer; /* in @buf */
    size_t answer_size;
    struct buf *buf;
};

/* Make the call and wait until it ends. Then a->answer is valid until admin_release(). Errors: the status of the
 * call; @error gets the text "<what>: <why>". */
int admin_run(struct admin_call *a, const char *what, struct cairn_error *error) MUST_USE;
void admin_release(struct admin_call *a);
/* The same, with @m packed as the message. */
int admin_run_packed(struct admin_call *a, const struct ProtobufCMessage *m, const char *what,
                     struct cairn_error *error) MUST_USE;

/* Make the call with @m, and decode its answer as a @kind. Errors: those of admin_run(), ERR_MALFORMED. */
int admin_ask(struct admin_call *a, const struct ProtobufCMessage *m, const struct ProtobufCMessageDescriptor *kind,
              const char *what, struct ProtobufCMessage **answer, struct cairn_error *error) MUST_USE;

/* Send @m to all @nodes that are alive at the same time, so that silent nodes cost one timeout in all. The calls are
 * copies of @model, whose client has passed client_check_waits(). End each with admin_call_end(), and then free() the
 * array. NULL: out of memory. */
struct admin_call *admin_calls_begin(const struct admin_call *model, const struct ProtobufCMessage *m,
                                     const struct cairn_node_info *nodes, size_t count) MUST_USE;
/* Start one call with @m, so that several can be under way. It must not be pinned. */
void admin_call_begin(struct admin_call *a, const struct ProtobufCMessage *m);
/* Wait for one of them. Like admin_ask(), but *@answer is NULL after an error. ERR_CLOSED: its node was not asked. */
int admin_call_end(struct admin_call *a, const struct ProtobufCMessageDescriptor *kind, const char *what,
                   struct ProtobufCMessage **answer, struct cairn_error *error);

/* protobuf-c wants char *, but only reads from it. NULL becomes "", which the node refuses with an explanation. */
static inline char *admin_borrow(const char *text)
{
    return (char *)(uintptr_t)(text != NULL ? text : "");
}

#endif
