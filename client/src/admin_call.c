#include <assert.h>
#include <cairn/admin.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/src/admin_call.h"
#include "proto/native/forward.pb-c.h"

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
    const void *request;
    uint32_t target;
};

static void task_start(struct engine *engine, void *arg)
{
    const struct start *start = arg;
    struct admin_call *a = start->a;
    struct engine_call *call = call_start(engine, start->request, 0, a->timeout_ms * NS_PER_MS, call_done, a);

    if (call == NULL) {
        set_out_of_memory(a);
        uv_sem_post(&a->done);
        return;
    }
    call->row.retry = a->tolerates_repeats ? CALL_RETRY_PATIENT : call_row_for(a->request).retry;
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
    return a->client->admin_socket && (a->pinned || (call_row_for(a->request).flags & CALL_FLAG_ADDRESSES) != 0);
}

/* Starts the call, or sets a->status. */
static void begin(struct admin_call *a)
{
    bool forwarded = is_forwarded(a);
    Cairn__Native__ForwardRequest m = CAIRN__NATIVE__FORWARD_REQUEST__INIT;
    struct start start = {a, a->request, a->target};

    if (forwarded) {
        m.node = a->target;
        m.call = call_row_for(a->request).call;
        m.message.data = message_pack(a->request, &m.message.len);
        start = (struct start){a, &m, 0};
    }
    a->buf = NULL;
    a->under_way = (!forwarded || m.message.data != NULL) && uv_sem_init(&a->done, 0) == 0;
    if (a->under_way) {
        driver_run(&a->client->driver, task_start, &start);
    } else {
        set_out_of_memory(a);
    }
    free(m.message.data);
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
    char waited[32] = "";
    if (a->status == ERR_TIMEOUT) {
        snprintf(waited, sizeof waited, "no answer in %u ms: ", a->timeout_ms);
    }
    if (a->status == ERR_UNKNOWN_CALL) {
        return error_set(error, a->status,
                         "%.80s: a node runs an older release that does not support this request: upgrade it first",
                         what);
    }
    /* The node's text ends with its advice, so a long name in @what gives way to it. */
    int room = CAIRN_ERROR_TEXT_SIZE - (int)(sizeof ": " + strlen(waited) + strlen(a->text));
    room = MIN(80, MAX(24, room));
    return a->status == 0 ? 0 : error_set(error, a->status, "%.*s: %s%s", room, what, waited, a->text);
}

void admin_call_begin(struct admin_call *a)
{
    enum call_route route = call_row_for(a->request).route;

    assert(a->pinned || a->target != 0 || route == CALL_ROUTE_ANY || route == CALL_ROUTE_GROUP ||
           route == CALL_ROUTE_TRANSACTION);
    begin(a);
}

int admin_call_end(struct admin_call *a, const char *what, void *answer, struct cairn_error *error)
{
    void *response = NULL;
    int rv = finish(a, what, error);

    if (rv == 0 && answer != NULL) {
        response = protobuf_c_message_unpack(call_row_for(a->request).response, NULL, a->answer_size, a->answer);
        rv = response != NULL ? 0 : error_set(error, ERR_MALFORMED, "%s: the node's answer cannot be read", what);
    }
    if (answer != NULL) {
        memcpy(answer, &response, sizeof response);
    }
    buf_release(a->buf);
    a->buf = NULL;
    return rv;
}

int admin_run(struct admin_call *a, const char *what, void *answer, struct cairn_error *error)
{
    int rv = client_check_waits(a->client, what, error);

    if (rv == 0) {
        admin_call_begin(a);
        return admin_call_end(a, what, answer, error);
    }
    if (answer != NULL) {
        memcpy(answer, &(void *){NULL}, sizeof(void *));
    }
    return rv;
}

int admin_ask(struct cairn_client *client, const void *request, uint32_t timeout_ms, const char *what, void *answer,
              struct cairn_error *error)
{
    struct admin_call a = {.client = client, .request = request, .timeout_ms = timeout_ms};

    return admin_run(&a, what, answer, error);
}

static struct admin_call call_to(struct cairn_client *client, const struct cairn_node_info *node, const void *request,
                                 uint32_t timeout_ms)
{
    return (struct admin_call){.client = client,
                               .request = request,
                               .timeout_ms = timeout_ms,
                               .target = node->node,
                               .target_address = node->address,
                               .pinned = true};
}

int admin_ask_node(struct cairn_client *client, const struct cairn_node_info *node, const void *request,
                   uint32_t timeout_ms, const char *what, void *answer, struct cairn_error *error)
{
    struct admin_call a = call_to(client, node, request, timeout_ms);

    return admin_run(&a, what, answer, error);
}

struct admin_call *admin_calls_begin(struct cairn_client *client, const void *request, uint32_t timeout_ms,
                                     const struct cairn_node_info *nodes, size_t count)
{
    struct admin_call *calls = calloc(count + 1, sizeof *calls);

    for (size_t i = 0; calls != NULL && i < count; i++) {
        calls[i] = call_to(client, &nodes[i], request, timeout_ms);
        calls[i].status = ERR_CLOSED;
        if (nodes[i].alive) {
            admin_call_begin(&calls[i]);
        }
    }
    return calls;
}
