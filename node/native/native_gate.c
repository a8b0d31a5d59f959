/* What happens between a decoded call and its handler: it is admitted, refused, or has to wait. */
#include <stdio.h>
#include <stdlib.h>

#include "node/native/native_internal.h"
#include "node/service/service_bulk.h"
#include "node/service/service_joined.h"
#include "node/service/service_quota.h"
#include "proto/native/merge.h"

#define THROTTLE_MAX_MS 1000 /* then a fetch is answered without records, long before its client gives up */

struct rights {
    struct service_call own;
    const struct service_call *shared; /* instead of @own */
    bool as_call;                      /* a case that has the rights of its call */
};

/* The short words of the table. */
#define ACL__ ACL_NOTHING
#define OPEN SERVICE_OPEN
#define AUDITED SERVICE_AUDITED
#define COUNTED SERVICE_COUNTED
#define BY_ITEM SERVICE_BY_ITEM
#define EARLY SERVICE_EARLY
#define FETCHES SERVICE_FETCHES
#define MUTATES SERVICE_MUTATES
#define NEEDS(c, t, g, x, f)                                                                                           \
    .own.cluster = ACL_##c, .own.topic = ACL_##t, .own.group = ACL_##g, .own.transaction = ACL_##x, .own.flags = (f)
#define SHARED(name) .shared = &service_call_##name
#define SAME .as_call = true

static const struct {
    int (*handle)(struct native_session *session, struct native_call *call);
    struct rights rights;
} handlers[CALL_INDEXES] = {
#define CALL(NAME, lower, number, min, max, response, route, retry, rights, flags)                                     \
    [CALL_INDEX_##NAME] = {native_##lower, {.own.name = #lower, rights}},
#include "proto/native/calls.def"
};

static const struct rights case_rights[CALL_CASES] = {
    [CALL_CASE_NONE] = {SAME},
#define CASE(call, lower, condition, rights, ...) [CALL_CASE_##lower] = {.own.name = #lower, rights},
#include "proto/native/calls.def"
};

static const struct service_call *rights_of(const struct call_row *row)
{
    const struct rights *r = &case_rights[row->applied];

    r = r->as_call ? &handlers[call_index(row->call)].rights : r;
    return r->shared != NULL ? r->shared : &r->own;
}

static int refuse(struct native_session *session, const struct frame *frame, int error, const char *text)
{
    struct native_request *request =
        native_request_new(session, &(struct native_call){.frame = frame}, sizeof *request);

    if (request == NULL) {
        return ERR_NOMEM;
    }
    native_fail(request, error, text);
    return 0;
}

/* ---- calls that wait --------------------------------------------------------------------------------------------- */

struct parked {
    struct native_request request;
    struct service_wait wait;
    struct frame frame;
};

static void parked_free(struct native_request *request)
{
    struct parked *p = container_of(request, struct parked, request);

    list_remove(&p->wait.link);
    buf_release(p->frame.buf);
    free(p);
}

static int serve(struct native_session *session, const struct frame *frame, bool may_wait, char *errmsg);

static void unpark(struct service_wait *wait, int error)
{
    struct parked *p = container_of(wait, struct parked, wait);
    struct native_session *session = p->request.session;
    char errmsg[ERRMSG_SIZE] = "";
    int rv = error == ERR_SHUTDOWN || session->closed ? ERR_SHUTDOWN : serve(session, &p->frame, false, errmsg);

    session->parked--;
    if (rv != 0) {
        native_fail(&p->request, rv, errmsg);
    } else {
        native_request_end(&p->request);
    }
}

static int park(struct native_session *session, const struct frame *frame,
                bool (*holds)(struct service *s, struct service_wait *w), uint32_t timeout_ms)
{
    struct parked *p = native_request_new(session, &(struct native_call){.frame = frame}, sizeof *p);

    if (p == NULL) {
        return ERR_NOMEM;
    }
    session->parked++;
    p->request.free = parked_free;
    p->frame = *frame;
    p->frame.buf = buf_acquire(frame->buf);
    p->wait.holds = holds;
    p->wait.done = unpark;
    list_init(&p->wait.link);
    if (!service_await(session->service, &p->wait, timeout_ms)) {
        unpark(&p->wait, ERR_SHUTDOWN);
    }
    return 0;
}

/* ---- the gate ---------------------------------------------------------------------------------------------------- */

static bool awaits_start(const struct native_session *session, const struct call_row *row)
{
    if (row->call == CALL_METADATA) {
        return !service_is_current(session->service);
    }
    return (row->flags & CALL_FLAG_NO_WAIT) == 0 && !service_can_judge(session->service, &session->ctx);
}

/* These calls need no quorum. But a node that has applied no metadata since its start would describe an empty cluster
 * with default settings. */
static bool lacks_metadata(const struct native_session *session, const struct call_row *row)
{
    bool describes = rights_of(row) == &service_call_inspect_cluster || row->call == CALL_LIST_CLIENTS ||
                     row->applied == CALL_CASE_describe_cluster_config;

    return describes && metadata_fsm_nodes(service_metadata(session->service)) == 0;
}

/* Errors, with @errmsg for the client: ERR_TOO_BIG, ERR_BUSY. */
static int check_limits(struct native_session *session, const struct call_row *row, struct native_call *call,
                        char *errmsg)
{
    if ((row->flags & (CALL_FLAG_GROUPS | CALL_FLAG_PARTITIONS)) == 0) {
        return 0;
    }
    bool of_groups = (row->flags & CALL_FLAG_GROUPS) != 0;
    const char *items = of_groups ? "groups" : "partitions";
    uint32_t max = of_groups ? SERVICE_ITEMS_MAX : SERVICE_PARTS_MAX;
    size_t n = *message_list(call->message, items).n;

    if (n > max) {
        snprintf(errmsg, ERRMSG_SIZE, "the request names %zu %s; the limit is %u", n, items, max);
        return ERR_TOO_BIG;
    }
    call->bulk = of_groups && call->frame->header.message_length > SERVICE_BULK_BYTES;
    if (call->bulk && !service_bulk_has_room(session->service, NULL)) {
        snprintf(errmsg, ERRMSG_SIZE, "this node is working on other large requests; try again");
        return ERR_BUSY;
    }
    return 0;
}

static int pass(struct native_session *session, struct native_call *call, bool may_wait, char *errmsg)
{
    const struct call_row row = call_row_for(call->message);
    int rv;

    session->ctx.call = rights_of(&row);
    if (row.call != CALL_HELLO && service_fences_call(session->service, &session->ctx)) {
        session->produce_fenced |= row.call == CALL_PRODUCE;
        return refuse(session, call->frame, ERR_LEADER_NOT_READY, service_fence_reason(session->service));
    }
    /* No partition knows of that refusal, so the batches behind it would get ERR_OUT_OF_ORDER_SEQUENCE. */
    if (row.call == CALL_PRODUCE && session->produce_fenced) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "this node refused earlier records of this connection while it was fenced");
        return ERR_CLOSED;
    }
    if (may_wait && awaits_start(session, &row)) {
        return park(session, call->frame, service_has_started, SERVICE_START_TIMEOUT_MS);
    }
    if ((row.flags & CALL_FLAG_BEFORE_JOIN) == 0 && !service_has_joined(session->service)) {
        return refuse(session, call->frame, ERR_LEADER_NOT_READY, service_not_joined_reason(session->service));
    }
    if (lacks_metadata(session, &row)) {
        return refuse(session, call->frame, ERR_LEADER_NOT_READY, service_no_leader_reason(session->service));
    }
    if (awaits_start(session, &row)) {
        return refuse(session, call->frame, ERR_LEADER_NOT_READY, service_not_started_reason(session->service));
    }
    rv = service_admit(session->service, &session->ctx, &session->who, errmsg);
    if (rv == 0) {
        rv = check_limits(session, &row, call, errmsg);
    }
    if (rv != 0) {
        return rv == ERR_CLOSED ? rv : refuse(session, call->frame, rv, errmsg);
    }
    bool is_throttled = may_wait && (session->ctx.call->flags & SERVICE_FETCHES) != 0;
    uint32_t ms = is_throttled ? service_throttle_ms(session->service, &session->ctx) : 0;
    if (ms > 0) {
        return park(session, call->frame, service_never, ms < THROTTLE_MAX_MS ? ms : THROTTLE_MAX_MS);
    }
    return handlers[call_index(row.call)].handle(session, call);
}

static int serve(struct native_session *session, const struct frame *frame, bool may_wait, char *errmsg)
{
    const ProtobufCMessageDescriptor *type = call_row(frame->header.call)->request;
    struct native_call call = {
        .frame = frame,
        .message = protobuf_c_message_unpack(type, NULL, frame->header.message_length, frame->message),
    };
    int rv = call.message == NULL ? ERR_MALFORMED : pass(session, &call, may_wait, errmsg);

    protobuf_c_message_free_unpacked(call.message, NULL);
    return rv;
}

int native_serve(struct native_session *session, const struct frame *frame, char *errmsg)
{
    return serve(session, frame, session->parked < NATIVE_PARKED_MAX, errmsg);
}
