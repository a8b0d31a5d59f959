#include <assert.h>
#include <cairn/admin.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/src/admin_call.h"
#include "proto/native/forward.pb-c.h"
#include "proto/native/merge.h"
#include "proto/native/native.pb-c.h"

static void call_done(struct engine_call *call, int status, const struct frame *frame)
{
    struct admin_call *a = call->owner;

    a->status = status;
    a->node = call->target;
    if (status == 0) {
        a->buf = buf_acquire(frame->buf);
        bool is_long = frame->header.payload_length > 0; /* these calls have no other payload */
        a->answer = is_long ? frame->payload : frame->message;
        a->answer_size = is_long ? frame->header.payload_length : frame->header.message_length;
    } else {
        snprintf(a->text, sizeof a->text, "%s", call->text[0] != '\0' ? call->text : err_text(status));
    }
    uv_sem_post(&a->done);
}

static void set_out_of_memory(struct admin_call *a)
{
    a->status = ERR_NOMEM;
    snprintf(a->text, sizeof a->text, "%s", err_text(ERR_NOMEM));
}

/* What is sent for @a: its own call, or one that forwards it. */
struct start {
    struct admin_call *a;
    uint16_t call;
    const uint8_t *message;
    size_t message_size;
    uint32_t target;
};

static void task_start(struct engine *engine, void *arg)
{
    const struct start *start = arg;
    struct admin_call *a = start->a;
    struct engine_call *call =
        call_start(engine, start->call, start->message, start->message_size, a->timeout_ms * NS_PER_MS, call_done, a);

    if (call == NULL) {
        set_out_of_memory(a);
        uv_sem_post(&a->done);
        return;
    }
    if (a->group != NULL && !call_for_group(call, a->group, 0)) {
        call_cancel(call);
        set_out_of_memory(a);
        uv_sem_post(&a->done);
        return;
    }
    call->repeatable = a->repeatable;
    call->patient = a->patient;
    call->topic_final = true;
    call->may_be_large = true;
    if (start->target != 0 && meta_node_get(engine, start->target, a->target_address) != NULL) {
        call->target = start->target;
        call->pinned = a->pinned;
    }
}

/* The node behind admin.sock forwards calls to the others. It also keeps their addresses out of its direct answers, so
 * that the engine never dials a port for which it has no credentials; forwarded answers have them. */
static bool is_forwarded(const struct admin_call *a)
{
    return a->client->admin_socket && (a->pinned || a->lists_nodes);
}

/* Starts the call, or sets a->status. */
static void begin(struct admin_call *a, bool forwarded)
{
    Cairn__Native__ForwardRequest m = CAIRN__NATIVE__FORWARD_REQUEST__INIT;
    struct start start = {a, a->call, a->message, a->message_size, a->target};
    uint8_t *packed = NULL;

    if (forwarded) {
        m.node = a->target;
        m.call = a->call;
        m.message = (ProtobufCBinaryData){a->message_size, (uint8_t *)(uintptr_t)a->message};
        packed = message_pack(&m, &start.message_size);
        start.call = CALL_FORWARD;
        start.message = packed;
        start.target = 0;
    }
    a->buf = NULL;
    a->under_way = (!forwarded || packed != NULL) && uv_sem_init(&a->done, 0) == 0;
    if (a->under_way) {
        driver_run(&a->client->driver, task_start, &start);
    } else {
        set_out_of_memory(a);
    }
    free(packed);
}

static void await(struct admin_call *a)
{
    if (a->under_way) {
        uv_sem_wait(&a->done);
        uv_sem_destroy(&a->done);
        a->under_way = false;
    }
}

/* Waits for the call, and returns its status. */
static int finish(struct admin_call *a, const char *what, struct cairn_error *error)
{
    await(a);
    if (is_forwarded(a) && (a->status == ERR_UNKNOWN_CALL || a->status == ERR_VERSION)) {
        a->target = 0; /* too old to forward: it answers by itself */
        begin(a, false);
        await(a);
    }
    if (a->status == ERR_TIMEOUT) {
        return error_set(error, a->status, "%.80s: no answer in %u ms: %.140s", what, a->timeout_ms, a->text);
    }
    if (a->status == ERR_UNKNOWN_CALL) {
        return error_set(error, a->status,
                         "%.80s: a node runs an older release that does not support this request: upgrade it first",
                         what);
    }
    /* The node's text ends with its advice, so a long name in @what gives way to it. */
    int room = CAIRN_ERROR_TEXT_SIZE - (int)(sizeof ": " + strlen(a->text));
    return a->status == 0 ? 0 : error_set(error, a->status, "%.*s: %s", MIN(80, MAX(24, room)), what, a->text);
}

int admin_run(struct admin_call *a, const char *what, struct cairn_error *error)
{
    int rv = client_check_waits(a->client, what, error);

    if (rv != 0) {
        return rv;
    }
    begin(a, is_forwarded(a));
    return finish(a, what, error);
}

struct admin_call *admin_calls_begin(const struct admin_call *model, const ProtobufCMessage *m,
                                     const struct cairn_node_info *nodes, size_t count)
{
    size_t size = protobuf_c_message_get_packed_size(m);
    struct admin_call *calls = calloc(1, count * sizeof *calls + size + 1);
    uint8_t *message;

    if (calls == NULL) {
        return NULL;
    }
    message = (uint8_t *)(calls + count);
    protobuf_c_message_pack(m, message);
    for (size_t i = 0; i < count; i++) {
        struct admin_call *a = &calls[i];

        *a = *model;
        a->message = message;
        a->message_size = size;
        a->target = nodes[i].node;
        a->target_address = nodes[i].address;
        a->pinned = true;
        a->status = ERR_CLOSED;
        if (nodes[i].alive) {
            begin(a, is_forwarded(a));
        }
    }
    return calls;
}

void admin_call_begin(struct admin_call *a, const ProtobufCMessage *m)
{
    uint8_t *packed = message_pack(m, &a->message_size);

    assert(!is_forwarded(a)); /* finish() might send the message again */
    a->message = packed;
    if (packed != NULL) {
        begin(a, false);
    } else {
        set_out_of_memory(a);
    }
    a->message = NULL;
    free(packed);
}

/* Decodes and releases the answer. */
static int decode(struct admin_call *a, const ProtobufCMessageDescriptor *kind, const char *what,
                  ProtobufCMessage **answer, struct cairn_error *error)
{
    *answer = protobuf_c_message_unpack(kind, NULL, a->answer_size, a->answer);
    admin_release(a);
    return *answer != NULL ? 0 : error_set(error, ERR_MALFORMED, "%s: the node's answer cannot be read", what);
}

int admin_call_end(struct admin_call *a, const ProtobufCMessageDescriptor *kind, const char *what,
                   ProtobufCMessage **answer, struct cairn_error *error)
{
    int rv = finish(a, what, error);

    *answer = NULL;
    return rv != 0 ? rv : decode(a, kind, what, answer, error);
}

int admin_run_packed(struct admin_call *a, const ProtobufCMessage *m, const char *what, struct cairn_error *error)
{
    size_t size = protobuf_c_message_get_packed_size(m);
    uint8_t *message = malloc(size + 1);
    int rv;

    if (message == NULL) {
        return error_set(error, ERR_NOMEM, "%s: out of memory", what);
    }
    protobuf_c_message_pack(m, message);
    a->message = message;
    a->message_size = size;
    rv = admin_run(a, what, error);
    free(message);
    return rv;
}

void admin_release(struct admin_call *a)
{
    buf_release(a->buf);
    a->buf = NULL;
}

int admin_ask(struct admin_call *a, const ProtobufCMessage *m, const ProtobufCMessageDescriptor *kind, const char *what,
              ProtobufCMessage **answer, struct cairn_error *error)
{
    int rv = admin_run_packed(a, m, what, error);

    return rv != 0 ? rv : decode(a, kind, what, answer, error);
}
