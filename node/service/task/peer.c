#include <stdlib.h>
#include <string.h>

#include "node/service/task/task_internal.h"
#include "proto/native/backup_peer.pb-c.h"
#include "proto/native/census.pb-c.h"
#include "proto/native/cluster.pb-c.h"
#include "proto/native/console.pb-c.h"
#include "proto/native/erase.pb-c.h"
#include "proto/native/merge.h"
#include "proto/native/mirror_peer.pb-c.h"
#include "proto/native/queue.pb-c.h"

#define RETRY_MS 50

#define MESSAGE(package, name) (&cairn__##package##__##name##__descriptor)
#define BYTES NULL
static const struct row {
    const ProtobufCMessageDescriptor *request, *response;
    task_cb *handler;
    enum cluster_subject subject;
    uint32_t since;
} rows[PEER_CALLS] = {
#define X(name, subject, request, response, since, handler) {request, response, handler, CLUSTER_ASK_##subject, since},
#include "node/service/task/peer_calls.def"
#undef X
};

/* ---- messages. A NULL descriptor stands for a ProtobufCBinaryData ---- */

static void *decode(const ProtobufCMessageDescriptor *type, const uint8_t *bytes, size_t size)
{
    if (type != NULL) {
        return protobuf_c_message_unpack(type, NULL, size, bytes);
    }
    ProtobufCBinaryData *copy = malloc(sizeof *copy + size);
    if (copy != NULL) {
        *copy = (ProtobufCBinaryData){size, (uint8_t *)(copy + 1)};
        memcpy(copy->data, size > 0 ? bytes : (const uint8_t *)"", size);
    }
    return copy;
}

static void free_decoded(const ProtobufCMessageDescriptor *type, void *message)
{
    (type != NULL ? message_free : free)(message);
}

static const ProtobufCFieldDescriptor *error_field(const ProtobufCMessageDescriptor *type)
{
    const ProtobufCFieldDescriptor *f =
        type != NULL ? protobuf_c_message_descriptor_get_field_by_name(type, "error") : NULL;

    assert(f == NULL || f->type == PROTOBUF_C_TYPE_UINT32);
    return f;
}

/* ---- handling ---- */

/* A response without a field "error" is replaced by a zero byte, which no node can decode as a message. */
static void send_error(struct service *s, const struct peer_request *r, int error)
{
    const ProtobufCFieldDescriptor *field = error_field(rows[r->name].response);
    uint8_t bytes[8] = {0};
    size_t size = 1;

    assert(field != NULL ? field->id < 16 && error >= 0 && error < 1 << 14 : error != 0);
    if (field != NULL) { /* the tag, and a varint of one or two bytes */
        bytes[0] = (uint8_t)(field->id << 3);
        bytes[1] = (uint8_t)(error < 128 ? error : error | 128);
        bytes[2] = (uint8_t)(error >> 7);
        size = error < 128 ? 2 : 3;
    }
    cluster_answer(service_cluster(s), r->node, r->id, bytes, size);
}

static void handler_cancelled(struct task *t)
{
    send_error(t->service, t->state, t->service->ending ? ERR_SHUTDOWN : ERR_UNKNOWN_OUTCOME);
}

static void handler_free(struct task *t)
{
    struct peer_request *r = t->state;

    free_decoded(rows[r->name].request, r->message);
}

static const struct task_kind handler_kind = {
    .size = sizeof(struct peer_request), .cancelled = handler_cancelled, .free = handler_free};

void peer_respond_error(struct task *t, int error)
{
    assert(t->kind == &handler_kind && t->status == TASK_RUNNING);
    send_error(t->service, t->state, error);
    task_finish(t);
}

void peer_respond_bytes(struct task *t, const uint8_t *bytes, size_t size)
{
    const struct peer_request *r = t->state;

    assert(t->kind == &handler_kind && t->status == TASK_RUNNING);
    cluster_answer(service_cluster(t->service), r->node, r->id, bytes, size);
    task_finish(t);
}

void peer_respond(struct task *t, const void *response)
{
    size_t size;
    uint8_t *bytes = message_pack(response, &size);

    assert(rows[((struct peer_request *)t->state)->name].response == ((const ProtobufCMessage *)response)->descriptor);
    if (bytes != NULL) {
        peer_respond_bytes(t, bytes, size);
    } else {
        task_cancel(t);
    }
    free(bytes);
}

static void request_received(void *data, uint32_t node, uint64_t id, const uint8_t *bytes, size_t size)
{
    const struct peer_endpoint *e = data;
    struct peer_request request = {.name = e->name, .node = node, .id = id};
    struct task *t = task_new(e->service, &handler_kind);

    if (t == NULL) {
        send_error(e->service, &request, task_new_error(e->service));
        return;
    }
    request.message = decode(rows[e->name].request, bytes, size);
    *(struct peer_request *)t->state = request;
    if (request.message == NULL) {
        peer_respond_error(t, ERR_MALFORMED);
    } else {
        task_sleep(t, 0, rows[e->name].handler, request.message);
    }
}

void peer_calls_init(struct service *s)
{
    for (enum peer_call_name name = 0; name < PEER_CALLS; name++) {
        s->tasks->endpoints[name] = (struct peer_endpoint){s, name};
        cluster_on_ask(service_cluster(s), rows[name].subject, request_received, &s->tasks->endpoints[name]);
    }
}

/* ---- calling ---- */

struct call_op {
    struct task_op op;
    struct peer_call call;
    peer_response_cb *cb;
    struct peer_response response;
    struct cluster_ask ask;
    struct timer retry; /* active between two attempts; otherwise the cluster has @ask */
    bool may_be_done;   /* an attempt has ended without a definite result */
    size_t size;
    uint8_t bytes[];
};

static void call_cancel(struct task_op *op)
{
    struct call_op *o = (struct call_op *)op;

    /* Both, because the timers of an abandoned node have stopped already and so do not tell which one is pending. */
    env_timer_stop(op->task->service->env, &o->retry);
    cluster_ask_cancel(&o->ask);
}

static void call_release(struct task_op *op)
{
    struct call_op *o = (struct call_op *)op;

    free_decoded(rows[o->call.name].response, o->response.message);
    free(o);
}

static void call_deliver(struct task *t, void *data)
{
    struct call_op *o = data;

    o->cb(t, &o->response);
}

static void attempt_ended(struct call_op *o, int error, void *message)
{
    struct env *env = o->op.task->service->env;
    bool retriable = error != 0 && (o->call.retriable != NULL ? o->call.retriable(error) : err_retriable(error));

    if (retriable && env_now_ms(env) < o->call.deadline_ms && !(o->call.once && o->may_be_done)) {
        free_decoded(rows[o->call.name].response, message);
        env_timer_start(env, &o->retry, RETRY_MS);
        return;
    }
    if (error != 0 && error != ERR_NOT_FOUND && o->call.changes && o->may_be_done) {
        error = ERR_UNKNOWN_OUTCOME; /* the refusal of a later attempt says nothing about an earlier one (I4) */
    }
    o->response = (struct peer_response){error, o->ask.node, message, o->call.data};
    task_op_complete(&o->op, o->cb != NULL ? call_deliver : NULL, o);
}

static void response_received(struct cluster_ask *ask, int error, const uint8_t *bytes, size_t size)
{
    struct call_op *o = container_of(ask, struct call_op, ask);
    const ProtobufCMessageDescriptor *type = rows[o->call.name].response;
    const ProtobufCFieldDescriptor *field = error_field(type);
    char *message = error == 0 ? decode(type, bytes, size) : NULL;

    if (message == NULL && error == 0) {
        error = ERR_MALFORMED;
    } else if (message != NULL && field != NULL) {
        memcpy(&error, message + field->offset, sizeof error);
    }
    o->may_be_done = o->may_be_done || message == NULL || error == ERR_UNKNOWN_OUTCOME || error == ERR_SHUTDOWN;
    attempt_ended(o, error, message);
}

static void attempt(struct timer *timer)
{
    struct call_op *o = container_of(timer, struct call_op, retry);
    struct service *s = o->op.task->service;
    const struct row *row = &rows[o->call.name];
    uint32_t node = o->call.node != 0 ? o->call.node : service_leader_of(s, o->call.group, NULL);

    o->ask = (struct cluster_ask){.node = node, .subject = row->subject, .done = response_received};
    list_init(&o->ask.link);
    if (o->call.node == 0 && o->call.group != 0 && metadata_fsm_group_deleted(service_metadata(s), o->call.group)) {
        attempt_ended(o, ERR_NOT_FOUND, NULL);
    } else if (node == 0) {
        attempt_ended(o, ERR_LEADER_NOT_READY, NULL);
    } else if (node != service_self(s) && metadata_fsm_version(service_metadata(s)) < row->since) {
        attempt_ended(o, ERR_VERSION, NULL);
    } else {
        cluster_ask(service_cluster(s), &o->ask, o->bytes, o->size);
    }
}

static void call_node(struct task *t, const struct peer_call *call, uint32_t node, peer_response_cb *cb)
{
    const ProtobufCMessageDescriptor *type = rows[call->name].request;
    const ProtobufCBinaryData *raw = call->request;
    size_t size = type != NULL ? protobuf_c_message_get_packed_size(call->request) : raw->len;
    struct call_op *o = task_op_new(t, sizeof *o + size, call_cancel, call_release);

    assert(type == NULL || type == ((const ProtobufCMessage *)call->request)->descriptor);
    if (o == NULL) {
        return;
    }
    if (type != NULL) {
        protobuf_c_message_pack(call->request, o->bytes);
    } else if (size > 0) {
        memcpy(o->bytes, raw->data, size);
    }
    o->size = size;
    o->call = *call;
    o->call.node = node;
    o->cb = cb;
    timer_init(&o->retry, attempt);
    attempt(&o->retry);
}

void task_call(struct task *t, const struct peer_call *call, peer_response_cb *cb)
{
    const struct metadata_fsm *m = service_metadata(t->service);

    if (call->node != PEER_ALL_LIVE_NODES) {
        call_node(t, call, call->node, cb);
        return;
    }
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (node == service_self(t->service) || service_node_alive(t->service, node)) {
            call_node(t, call, node, cb);
        }
    }
}
