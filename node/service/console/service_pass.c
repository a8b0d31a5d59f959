/* A browser reaches only one node. So that node forwards native calls with the client's identity, and the other node
 * checks the permissions. The caller fetches a large response in pieces, because they share a link with heartbeats. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/console/console_internal.h"
#include "node/service/task/peer.h"
#include "proto/native/calls.h"
#include "proto/native/frame.h"

#define PIECE_BYTES (16u << 10)
#define REQUEST_MAX_BYTES (FRAME_MESSAGE_MAX - (16u << 10)) /* with the client's identity, it fits into a frame */
#define LINK_MAX_BYTES                                                                                                 \
    (TRANSPORT_URGENT_MAX_BYTES / 4) /* under way to or from one node; a full queue closes the link */
#define HELD_MAX_BYTES (128u << 20)
#define HELD_MS 5000

/* ---- the node that executes the call ---- */

/* A task that keeps a response until its last piece is fetched, or the caller has been silent for HELD_MS. */
struct held_response {
    struct task *task;
    struct list link;
    uint32_t node;
    uint64_t ticket; /* the id of the first request */
    uint64_t until_ms;
    int status;
    uint8_t *bytes;
    size_t size;
    size_t sent;
};

static void held_stop(struct task *t)
{
    struct held_response *h = t->state;

    assert(t->service->console->passing.bytes >= h->size);
    t->service->console->passing.bytes -= h->size;
    list_remove(&h->link);
}

static void held_check(const struct task *t)
{
    const struct held_response *h = t->state;

    assert(h->sent < h->size && h->size <= t->service->console->passing.bytes);
}

static void expire_if_due(struct task *t, void *held)
{
    if (env_now_ms(t->service->env) >= ((struct held_response *)held)->until_ms) {
        task_finish(t);
    } else {
        task_sleep(t, HELD_MS, expire_if_due, held);
    }
}

static void respond_with_piece(struct task *handler, struct held_response *h)
{
    Cairn__Native__PassedAnswer m = CAIRN__NATIVE__PASSED_ANSWER__INIT;

    m.status = (uint32_t)h->status;
    m.size = (uint32_t)h->size;
    m.ticket = h->ticket;
    m.piece = (ProtobufCBinaryData){MIN(PIECE_BYTES, h->size - h->sent), h->size > 0 ? h->bytes + h->sent : NULL};
    h->sent += m.piece.len;
    h->until_ms = env_now_ms(handler->service->env) + HELD_MS;
    peer_respond(handler, &m);
}

/* Copies @response for the later pieces. False: there is no room. */
static bool hold(struct service *s, const struct held_response *response)
{
    static const struct task_kind kind = {.size = sizeof *response, .stop = held_stop, .check = held_check};
    struct passing *all = &s->console->passing;
    struct task *t = all->bytes + response->size <= HELD_MAX_BYTES ? task_new(s, &kind) : NULL;

    if (t == NULL) {
        return false;
    }
    struct held_response *h = t->state;
    *h = *response;
    h->task = t;
    h->bytes = task_alloc(t, 1, h->size);
    all->bytes += h->size;
    list_push_back(&all->held, &h->link);
    if (h->bytes == NULL) {
        task_finish(t);
        return false;
    }
    memcpy(h->bytes, response->bytes, h->size);
    h->sent = PIECE_BYTES;
    h->until_ms = env_now_ms(s->env) + HELD_MS;
    task_sleep(t, HELD_MS, expire_if_due, h);
    return true;
}

static void execute_done(void *data, int status, const uint8_t *bytes, size_t size)
{
    struct task_op *op = data;
    struct task *t = op->task;
    const struct peer_request *request = t->state;
    const Cairn__Native__PassedCall *m = request->message;
    struct held_response response = {.node = request->node,
                                     .ticket = request->id,
                                     .status = status,
                                     .bytes = (uint8_t *)(uintptr_t)bytes,
                                     .size = size};

    if (!task_op_end(op)) {
        return;
    }
    if (size > PIECE_BYTES && !hold(t->service, &response)) {
        /* The call has run, and only its response is dropped. So it must not look refused (I4). A scan has no effect. */
        response.size = 0;
        if (status == 0) {
            response.status = m->call == CALL_SCAN ? ERR_BUSY : ERR_UNKNOWN_OUTCOME;
        }
    }
    respond_with_piece(t, &response);
}

static void execute(struct task *t, const Cairn__Native__PassedCall *m)
{
    struct service_door *door = t->service->console->door;
    struct service_identity who = {.proof = m->proof, .first_admin = m->first_admin};
    const struct service_context ctx = {
        .who = &who, .listener = m->listener, .client = who.client_id, .address = m->address};
    struct task_op *op = task_alloc(t, 1, sizeof *op);

    if (op != NULL) {
        int rv = role_list_new((const char **)(uintptr_t)m->roles, m->n_roles, &who.roles);
        if (rv != 0) {
            peer_respond_error(t, rv);
            return;
        }
        snprintf(who.principal, sizeof who.principal, "%s", m->principal);
        snprintf(who.alias, sizeof who.alias, "%s", m->alias);
        snprintf(who.client_id, sizeof who.client_id, "%s", m->client_id);
        task_op_begin(t, op, NULL);
        door->serve(door, &ctx, (uint16_t)m->call, m->message.data, m->message.len, m->payload_size, execute_done, op);
        service_identity_release(&who);
    }
}

static void continue_response(struct task *t, uint64_t ticket)
{
    list_for_each (pos, &t->service->console->passing.held) {
        struct held_response *h = list_entry(pos, struct held_response, link);
        if (h->node == ((struct peer_request *)t->state)->node && h->ticket == ticket) {
            respond_with_piece(t, h);
            if (h->sent == h->size) {
                task_finish(h->task);
            }
            return;
        }
    }
    peer_respond_error(t, ERR_NOT_FOUND);
}

void console_handle_forwarded(struct task *t, void *request)
{
    const Cairn__Native__PassedCall *m = request;

    if (t->service->console == NULL || m->proof > SERVICE_PROOF_OAUTHBEARER || m->payload_size > m->message.len) {
        peer_respond_error(t, ERR_MALFORMED);
    } else if (m->ticket == 0) {
        execute(t, m);
    } else {
        continue_response(t, m->ticket);
    }
}

/* ---- the node that forwards it ---- */

struct forwarding {
    struct service_pass *pass;
    uint32_t node;
    size_t link_bytes; /* its part of struct passing's */
    uint8_t *bytes;    /* of the response; NULL: no piece has arrived */
    size_t size;
    size_t received;
};

static void complete(struct service_pass *p, int error, const char *text)
{
    p->error = error;
    snprintf(p->text, sizeof p->text, "%s", text != NULL && text[0] != '\0' ? text : err_text(error));
    p->done(p);
}

static void complete_with_response(void *data, int status, const uint8_t *bytes, size_t size)
{
    struct service_pass *p = data;
    Cairn__Native__Failure *failure = status != 0 ? cairn__native__failure__unpack(NULL, size, bytes) : NULL;

    p->answer = status == 0 ? protobuf_c_message_unpack(p->kind, NULL, size, bytes) : NULL;
    complete(p, status == 0 && p->answer == NULL ? ERR_UNKNOWN_OUTCOME : status,
             failure != NULL ? failure->text : NULL);
    message_free(failure);
}

static void forwarding_stop(struct task *t)
{
    const struct forwarding *f = t->state;

    t->service->console->passing.link_bytes[f->node % PASSING_LINKS] -= f->link_bytes;
}

static void forwarding_cancelled(struct task *t)
{
    complete(((struct forwarding *)t->state)->pass, ERR_UNKNOWN_OUTCOME,
             "another node has not answered, so the outcome is not known: try again");
}

static void forwarding_check(const struct task *t)
{
    const struct forwarding *f = t->state;

    assert(f->received <= f->size && f->link_bytes <= t->service->console->passing.link_bytes[f->node % PASSING_LINKS]);
}

static void piece_received(struct task *t, struct peer_response *response)
{
    const Cairn__Native__PassedAnswer *m = response->message;
    Cairn__Native__PassedCall next = CAIRN__NATIVE__PASSED_CALL__INIT;
    struct forwarding *f = t->state;

    if (m != NULL && f->bytes == NULL && m->size <= FRAME_PAYLOAD_MAX) {
        f->size = m->size;
        f->bytes = task_alloc(t, 1, f->size);
    }
    if (m == NULL || f->bytes == NULL || m->piece.len > f->size - f->received) {
        task_cancel(t);
        return;
    }
    if (m->piece.len > 0) {
        memcpy(f->bytes + f->received, m->piece.data, m->piece.len);
        f->received += m->piece.len;
    }
    if (f->received < f->size) {
        next.ticket = m->ticket;
        task_call(t, &(struct peer_call){.name = PEER_FORWARD, .request = &next, .node = f->node}, piece_received);
    } else {
        task_finish(t);
        complete_with_response(f->pass, (int)m->status, f->bytes, f->size);
    }
}

static void forward(struct service *s, const struct service_context *ctx, struct service_pass *p,
                    ProtobufCBinaryData message)
{
    static const struct task_kind kind = {.size = sizeof(struct forwarding),
                                          .stop = forwarding_stop,
                                          .cancelled = forwarding_cancelled,
                                          .check = forwarding_check};
    Cairn__Native__PassedCall m = CAIRN__NATIVE__PASSED_CALL__INIT;
    size_t *link_bytes = &s->console->passing.link_bytes[p->node % PASSING_LINKS];

    if (message.len > REQUEST_MAX_BYTES || *link_bytes > LINK_MAX_BYTES) {
        complete(p, message.len > REQUEST_MAX_BYTES ? ERR_TOO_BIG : ERR_BUSY, NULL);
        return;
    }
    struct task *t = task_new(s, &kind);
    if (t == NULL) {
        complete(p, task_new_error(s), NULL);
        return;
    }
    struct forwarding *f = t->state;
    *f = (struct forwarding){.pass = p, .node = p->node, .link_bytes = MAX(message.len, PIECE_BYTES)};
    *link_bytes += f->link_bytes;
    m.call = p->call;
    m.message = message;
    m.payload_size = (uint32_t)p->payload.len;
    m.principal = (char *)(uintptr_t)ctx->who->principal;
    m.alias = (char *)(uintptr_t)ctx->who->alias;
    if (ctx->who->roles != NULL) {
        m.roles = ctx->who->roles->names;
        m.n_roles = ctx->who->roles->n;
    }
    m.proof = ctx->who->proof;
    m.first_admin = ctx->who->first_admin;
    m.client_id = (char *)(uintptr_t)ctx->who->client_id;
    m.listener = (char *)(uintptr_t)ctx->listener;
    m.address = (char *)(uintptr_t)ctx->address;
    task_call(t, &(struct peer_call){.name = PEER_FORWARD, .request = &m, .node = f->node}, piece_received);
}

/* The message, followed by the payload. The caller frees its data, which is NULL if memory is short. */
static ProtobufCBinaryData pack(const struct service_pass *p, const ProtobufCMessage *request)
{
    size_t size = protobuf_c_message_get_packed_size(request);
    ProtobufCBinaryData out = {size + p->payload.len, malloc(size + p->payload.len + 1)};

    if (out.data != NULL) {
        protobuf_c_message_pack(request, out.data);
    }
    if (out.data != NULL && p->payload.len > 0) {
        memcpy(out.data + size, p->payload.data, p->payload.len);
    }
    return out;
}

void service_pass(struct service *s, const struct service_context *ctx, struct service_pass *p, const void *request)
{
    ProtobufCBinaryData message = pack(p, request);

    if (s->ending || message.data == NULL) {
        complete(p, s->ending ? ERR_SHUTDOWN : ERR_NOMEM, NULL);
    } else if (s->console == NULL) { /* in simulations */
        complete(p, ERR_UNKNOWN_CALL, NULL);
    } else if (p->node == service_self(s)) {
        s->console->door->serve(s->console->door, ctx, p->call, message.data, message.len, p->payload.len,
                                complete_with_response, p);
    } else if (p->node == 0 || !service_node_alive(s, p->node)) {
        complete(p, ERR_LEADER_NOT_READY, "the node that has the answer is not reachable: run \"cairn cluster check\"");
    } else {
        forward(s, ctx, p, message);
    }
    free(message.data);
}
