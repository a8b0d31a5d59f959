#include "node/native/native.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/native/native_internal.h"
#include "node/service/service_fetch.h"
#include "node/service/service_bulk.h"
#include "node/service/service_quota.h"
#include "proto/base/block.h"
#include "proto/native/merge.h"

void native_session_init(struct native_session *session, struct service *service, const char *listener)
{
    session->service = service;
    service_identity_init(&session->who);
    session->ctx.who = &session->who;
    session->ctx.listener = listener;
    session->ctx.client = session->client;
    session->ctx.address = session->peer;
    session->ctx.deadline_ms = 0;
    session->ctx.bytes_max = 0;
    session->ctx.producer = NULL;
    session->ctx.age = 0; /* not needed, because each transaction has an epoch of its own (native.proto) */
    session->peer[0] = '\0';
    session->pool = NULL;
    session->client[0] = '\0';
    session->age = 0;
    session->requests = 0;
    session->parked = 0;
    session->login = (struct service_login){0};
    session->closed = false;
    session->out_bytes = 0;
    list_init(&session->under_way);
    list_init(&session->fetches);
    share_client_init(&session->shares);
    share_members_init(&session->members);
}

/* Answers an unknown call or version with an error that lists what this node understands. */
static int answer_unknown(struct native_session *session, const struct frame *frame, int error)
{
    struct native_call call = {.frame = frame};
    struct native_request *request = native_request_new(session, &call, sizeof *request);
    Cairn__Native__Failure failure = CAIRN__NATIVE__FAILURE__INIT;
    char text[ERRMSG_SIZE];

    if (request == NULL) {
        return ERR_NOMEM;
    }
    snprintf(text, sizeof text, "call %u version %u is not known to this node (%s)", frame->header.call,
             frame->header.call_version, service_version(session->service));
    failure.text = text;
    if (error == ERR_VERSION) {
        failure.version_min = call_row(frame->header.call)->version_min;
        failure.version_max = call_row(frame->header.call)->version_max;
    }
    native_answer(request, error, &failure.base, NULL);
    return 0;
}

int native_session_receive(struct native_session *session, struct frame *frame, char *errmsg)
{
    int rv;

    if (frame->header.kind != FRAME_REQUEST) {
        snprintf(errmsg, ERRMSG_SIZE, "a response where a request was expected");
        buf_release(frame->buf);
        return ERR_MALFORMED;
    }
    rv = call_is_peer(frame->header.call) ? ERR_UNKNOWN_CALL
                                          : call_check(frame->header.call, frame->header.call_version);
    rv = rv != 0 ? answer_unknown(session, frame, rv) : native_serve(session, frame, errmsg);
    if (rv != 0 && rv != ERR_CLOSED) {
        snprintf(errmsg, ERRMSG_SIZE, "%srequest %s: %s", rv == ERR_MALFORMED ? "malformed " : "",
                 call_name(frame->header.call), err_text(rv));
    }
    buf_release(frame->buf);
    return rv;
}

void native_session_end_waits(struct native_session *session)
{
    share_client_hurry(&session->shares);
    list_for_each_safe (pos, &session->fetches) {
        /* may remove this fetch from the list, but no other */
        service_fetch_cancel(list_entry(pos, struct service_fetch, link));
    }
}

bool native_session_close(struct native_session *session)
{
    session->closed = true;
    service_quota_leave(&session->who);
    session->requests++; /* keeps the session busy, because fetches may end inside the calls */
    share_client_close(&session->shares);
    share_members_close(&session->members);
    native_session_end_waits(session);
    session->requests--;
    return session->requests == 0;
}

static void request_release(struct native_request *request)
{
    ProtobufCMessage *message = request->message;
    if (request->bulk) {
        service_bulk_end(request->session->service);
    }
    free(request->audit);
    request->free(request);
    protobuf_c_message_free_unpacked(message, NULL);
}

void native_session_abandon(struct native_session *session)
{
    struct list *pos;
    while ((pos = list_pop_front(&session->fetches)) != NULL) {
        service_fetch_free(list_entry(pos, struct service_fetch, link));
    }
    while ((pos = list_pop_front(&session->under_way)) != NULL) {
        request_release(list_entry(pos, struct native_request, link));
    }
}

/* ---- requests and answers ------------------------------------------------------------------------------------------- */

static void request_free(struct native_request *request)
{
    free(request);
}

void *native_request_new(struct native_session *session, const struct native_call *call, size_t size)
{
    const struct frame_header *header = &call->frame->header;
    struct native_request *request = calloc(1, size);
    if (request == NULL) {
        return NULL;
    }
    if (call->message != NULL && (session->ctx.call->flags & SERVICE_AUDITED) != 0) {
        request->audit = native_audit_detail(call->message);
        if (request->audit == NULL) {
            free(request);
            return NULL;
        }
    }
    request->session = session;
    request->ctx = session->ctx;
    request->correlation = header->correlation;
    request->call = header->call;
    request->call_version = header->call_version;
    request->free = request_free;
    request->bulk = call->bulk;
    if (request->bulk) {
        service_bulk_begin(session->service);
    }
    /* All unknown calls count as one. */
    meter_begin(session->service, &request->meter, METER_NATIVE, call_index(header->call), call_name(header->call));
    list_push_back(&session->under_way, &request->link);
    session->requests++;
    return request;
}

void native_request_keep(struct native_request *request, struct native_call *call)
{
    request->message = call->message;
    call->message = NULL;
}

void native_limit(struct native_request *request, uint32_t timeout_ms)
{
    request->ctx.deadline_ms = timeout_ms > 0 ? service_deadline_ms(request->session->service, timeout_ms) : 0;
}

void native_request_end(struct native_request *request)
{
    struct native_session *session = request->session;
    meter_end(session->service, &request->meter);
    list_remove(&request->link);
    request_release(request);
    session->requests--;
    if (session->closed && session->requests == 0) {
        session->idle(session);
    }
}

/* Build the payload from the batches of all parts, in order. */
static int add_payload(struct service_answer *r, const struct service_fetch *fetch)
{
    uint32_t n = 1;
    for (uint32_t i = 0; i < fetch->n; i++) {
        n += fetch->parts[i].cursor.read == NULL ? 0 : fetch->parts[i].cursor.read->n;
    }
    if (n == 1) {
        return 0;
    }
    r->iov = malloc(n * sizeof *r->iov);
    if (r->iov == NULL) {
        r->iov = r->iov_inline;
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < fetch->n; i++) {
        const struct partition_fetch *op = fetch->parts[i].cursor.read;
        for (uint32_t k = 0; op != NULL && k < op->n; k++) {
            r->iov[r->n_iov].iov_base = (void *)(uintptr_t)op->entries[k]->data;
            r->iov[r->n_iov].iov_len = op->entries[k]->length;
            r->bytes += op->entries[k]->length;
            r->n_iov++;
        }
    }
    return 0;
}

static struct service_answer *response_new(const struct native_request *request, int status,
                                            const ProtobufCMessage *message, struct service_fetch *fetch)
{
    size_t size = protobuf_c_message_get_packed_size(message);
    bool is_long = size > FRAME_MESSAGE_MAX; /* then it is the payload, which stands at the same place */
    struct service_answer *r = block_new_zeroed(sizeof *r);
    struct frame_header header = {
        .kind = FRAME_RESPONSE,
        .call = request->call,
        .call_version = request->call_version,
        .status = (uint16_t)status,
        .correlation = request->correlation,
        .message_length = is_long ? 0 : (uint32_t)size,
    };
    if (r == NULL) {
        return NULL;
    }
    r->iov = r->iov_inline;
    r->n_iov = 1;
    r->head = buf_new(request->session->pool, FRAME_HEADER_SIZE + size);
    if (r->head == NULL || (fetch != NULL && add_payload(r, fetch) != 0)) {
        service_answer_release(r);
        return NULL;
    }
    header.payload_length = (uint32_t)(is_long ? size : r->bytes);
    frame_encode_header(&header, r->head->data);
    protobuf_c_message_pack(message, r->head->data + FRAME_HEADER_SIZE);
    r->iov[0].iov_base = r->head->data;
    r->iov[0].iov_len = FRAME_HEADER_SIZE + size;
    r->bytes += r->iov[0].iov_len;
    r->fetch = fetch;
    return r;
}

/* 0, or why an answer of @size bytes cannot be sent. A client gets one long answer after the other, and none while
 * memory is short, so that many requests for them cannot use up the memory. */
static int check_size(const struct native_request *request, size_t size)
{
    const struct native_session *session = request->session;

    if (size <= FRAME_MESSAGE_MAX) {
        return 0;
    }
    if (!request->long_answer || size > FRAME_PAYLOAD_MAX) {
        return ERR_TOO_BIG;
    }
    return session->out_bytes > FRAME_MESSAGE_MAX || buf_pool_is_short(session->pool) ? ERR_BUSY : 0;
}

void native_answer(struct native_request *request, int status, const ProtobufCMessage *message,
                   struct service_fetch *fetch)
{
    struct native_session *session = request->session;
    int refused = session->closed ? 0 : check_size(request, protobuf_c_message_get_packed_size(message));
    int error = status != 0 ? status : message_first_error(message);
    struct service_answer *r;

    if (request->audit != NULL) {
        native_audit(request, status, message);
    }
    if (refused != 0) {
        Cairn__Native__Failure failure = CAIRN__NATIVE__FAILURE__INIT;
        failure.text =
            (char *)(uintptr_t)(refused == ERR_BUSY ? "no memory for a large answer now: ask again later"
                                                    : "the answer is larger than a frame may be: ask for less");
        assert(message->descriptor != failure.base.descriptor);
        native_answer(request, refused, &failure.base, NULL);
        if (fetch != NULL) {
            service_fetch_free(fetch);
        }
        return;
    }
    if (error != 0) {
        meter_error(&request->meter, err_name(error));
    }
    r = session->closed ? NULL : response_new(request, status, message, fetch);
    if (!session->closed) {
        session->send(session, r);
    }
    if (r == NULL && fetch != NULL) {
        service_fetch_free(fetch);
    }
    native_request_end(request);
}

void native_fail(struct native_request *request, int error, const char *text)
{
    struct native_session *session = request->session;
    Cairn__Native__Failure failure = CAIRN__NATIVE__FAILURE__INIT;
    uint32_t leader = service_controller(session->service, NULL);

    text = text == NULL || text[0] == '\0' ? err_text(error) : text;
    if (strcmp(text, err_text(ERR_LEADER_NOT_READY)) == 0) {
        text = service_no_leader_reason(session->service);
    }
    /* protobuf-c wants writable strings, but does not change them */
    failure.text = (char *)(uintptr_t)text;
    if (error == ERR_NOT_LEADER || error == ERR_LEADER_NOT_READY) {
        failure.leader_node = leader;
        failure.leader_address = (char *)(uintptr_t)service_address(session->service, &session->ctx, leader);
    }
    native_answer(request, error, &failure.base, NULL);
}

bool native_uuid(const ProtobufCBinaryData *bytes, struct uuid *out)
{
    if (bytes->len != sizeof out->bytes) {
        memset(out, 0, sizeof *out);
        return false;
    }
    memcpy(out->bytes, bytes->data, sizeof out->bytes);
    return true;
}

ProtobufCBinaryData native_uuid_bytes(struct uuid *id)
{
    return (ProtobufCBinaryData){.len = sizeof id->bytes, .data = id->bytes};
}
