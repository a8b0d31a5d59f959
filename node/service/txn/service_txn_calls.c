/* The requests that nodes send each other for transactions. A partition's leader has the coordinator verify that a
 * transaction is open, and the coordinator has the leaders write its markers. A request for a group that this node
 * leads goes straight to the shard, without being encoded. */
#include <stdlib.h>
#include <string.h>

#include "node/service/consumer/service_group.h"
#include "node/service/service_internal.h"
#include "node/service/task/peer.h"
#include "node/service/txn/service_txn.h"
#include "proto/native/cluster.pb-c.h"

#define RETRY_MS 20

/* The Raft group whose leader executes @q. 0: this node does not know the coordinators yet. */
static uint64_t target_group(const struct service *s, const struct txn_question *q)
{
    if (q->coordinator != 0) {
        return q->coordinator;
    }
    if (q->is_marker && q->partition != 0) {
        return q->partition;
    }
    return service_internal_group(s, q->is_marker ? q->group : q->id);
}

/* ---- executing a request on the leader --------------------------------------------------------------------------- */

typedef void txn_result_cb(struct task *t, struct txn_result result);

struct execution {
    struct txn_question request;
    txn_result_cb *done;
    union {
        struct txn_op verify;
        struct partition_marker marker;
        struct coordinator_op settle;
        struct txn_inquiry inquiry;
        struct txn_lookup probe;
    };
};

/* Frees what the shard has returned, if the task was cancelled before it could use that. */
static void execution_release(void *execution)
{
    struct execution *e = execution;

    if (e->request.coordinator != 0) {
        txn_free(e->inquiry.undecided);
    } else if (!e->request.is_marker) {
        txn_free(e->verify.txn);
    }
}

static void verify_done(struct task *t, void *op)
{
    struct execution *e = container_of(op, struct execution, verify.op);

    if (e->verify.txn != NULL) { /* it is decided, and its markers must be written before the next one can begin */
        service_txn_mark_after(t->service, &e->verify);
    }
    service_txn_release_markers(t->service, &e->verify.request, true);
    e->done(t, (struct txn_result){e->verify.error, e->verify.number, e->verify.commits_previous, 0});
}

static void marker_done(struct task *t, void *op)
{
    struct execution *e = container_of(op, struct execution, marker.op);

    e->done(t, (struct txn_result){.error = e->marker.error});
}

static void probe_done(struct task *t, void *op)
{
    struct execution *e = container_of(op, struct execution, probe.op);
    int error = e->probe.error;

    e->done(t, (struct txn_result){.error = error == ERR_NOT_FOUND || error == ERR_READ_ONLY ? 0 : error,
                                   .number = error == 0 ? e->probe.open.number : 0});
}

static void settle_done(struct task *t, void *op)
{
    struct execution *e = container_of(op, struct execution, settle.op);
    int error = e->settle.u.request.error;

    coordinator_request_release(&e->settle.u.request);
    e->done(t, (struct txn_result){.error = error});
}

static void inquiry_done(struct task *t, void *op)
{
    struct execution *e = container_of(op, struct execution, inquiry.op);
    struct txn_inquiry *q = &e->inquiry;
    bool aborting = q->error == 0 && q->aborts && q->fate == TXN_FATE_PENDING; /* so the caller retries */

    if (q->undecided != NULL) {
        service_txn_end_due(t->service, q->undecided);
        q->undecided = NULL;
    }
    e->done(t, (struct txn_result){.error = aborting ? ERR_TRANSACTION_BUSY : q->error, .number = q->fate});
}

static void execute(struct task *t, struct execution *e, uint64_t group)
{
    struct txn_question *q = &e->request;

    assert(group != 0 && e->done != NULL);
    if (q->coordinator != 0) {
        e->inquiry = (struct txn_inquiry){.op.run = txn_inquiry_run,
                                          .group = group,
                                          .producer_id = q->producer_id,
                                          .number = q->number,
                                          .aborts = q->aborts};
        task_on_shard(t, group, &e->inquiry.op, inquiry_done);
    } else if (!q->is_marker) {
        e->verify = (struct txn_op){.op.run = txn_op_run, .group = group};
        e->verify.request = (struct txn_request){.verb = TXN_VERIFY,
                                                 .version_2 = q->adds,
                                                 .id = q->id,
                                                 .producer_id = q->producer_id,
                                                 .epoch = q->epoch,
                                                 .partitions = &q->partition,
                                                 .n_partitions = q->partition != 0,
                                                 .group = q->partition != 0 ? NULL : q->group};
        service_txn_release_markers(t->service, &e->verify.request, false);
        task_on_shard(t, group, &e->verify.op, verify_done);
    } else if (q->probes) {
        e->probe = (struct txn_lookup){.op.run = txn_lookup_run,
                                       .group = group,
                                       .consumer_group = q->partition != 0 ? NULL : q->group,
                                       .producer_id = q->producer_id};
        task_on_shard(t, group, &e->probe.op, probe_done);
    } else if (q->partition != 0) {
        e->marker = (struct partition_marker){
            .op.run = partition_marker_run, .group = group, .number = q->number, .chained = q->chained};
        e->marker.marker = (struct record_marker){.producer_id = q->producer_id,
                                                  .producer_epoch = q->epoch,
                                                  .commit = q->commit,
                                                  .coordinator_epoch = q->coordinator_epoch};
        task_on_shard(t, group, &e->marker.op, marker_done);
    } else {
        memset(&e->settle, 0, sizeof e->settle);
        e->settle.op.run = coordinator_op_run;
        e->settle.group = group;
        e->settle.verb = COORDINATOR_SETTLE;
        e->settle.renew = q->renew;
        e->settle.epoch = q->epoch;
        e->settle.u.settle.group = q->group;
        e->settle.u.settle.producer_id = q->producer_id;
        e->settle.u.settle.number = q->number;
        e->settle.u.settle.commit = q->commit;
        task_on_shard(t, group, &e->settle.op, settle_done);
    }
}

/* ---- the handler for other nodes --------------------------------------------------------------------------------- */

/* @q borrows from @m. False: the request is not valid. */
static bool decode_request(const Cairn__Cluster__TransactionAsk *m, struct txn_question *q)
{
    switch (m->kind_case) {
    case CAIRN__CLUSTER__TRANSACTION_ASK__KIND_VERIFY:
        *q = (struct txn_question){.adds = m->verify->adds,
                                   .id = m->verify->id,
                                   .partition = m->verify->partition,
                                   .group = m->verify->group,
                                   .producer_id = m->verify->producer_id,
                                   .epoch = (int16_t)m->verify->epoch};
        return q->id[0] != '\0' && strlen(q->id) <= TXN_ID_MAX;
    case CAIRN__CLUSTER__TRANSACTION_ASK__KIND_INQUIRY:
        *q = (struct txn_question){.coordinator = m->inquiry->coordinator,
                                   .producer_id = m->inquiry->producer_id,
                                   .number = m->inquiry->number,
                                   .aborts = m->inquiry->aborts};
        return q->coordinator != 0 && q->number >= 0;
    case CAIRN__CLUSTER__TRANSACTION_ASK__KIND_MARKER:
        *q = (struct txn_question){.is_marker = true,
                                   .partition = m->marker->partition,
                                   .group = m->marker->group,
                                   .producer_id = m->marker->producer_id,
                                   .epoch = (int16_t)m->marker->epoch,
                                   .number = m->marker->number,
                                   .commit = m->marker->commit,
                                   .coordinator_epoch = m->marker->coordinator_epoch,
                                   .renew = m->marker->renew,
                                   .chained = m->marker->chained,
                                   .probes = m->marker->probes};
        return q->partition != 0 || (q->group[0] != '\0' && strlen(q->group) <= CONSUMER_NAME_MAX);
    default:
        return false;
    }
}

static void respond(struct task *t, struct txn_result result)
{
    Cairn__Cluster__TransactionAnswer response = CAIRN__CLUSTER__TRANSACTION_ANSWER__INIT;

    response.error = (uint32_t)result.error;
    response.number = result.number;
    response.commits_previous = result.commits_previous;
    peer_respond(t, &response);
}

void txn_handle_request(struct task *t, void *request)
{
    struct execution *e = task_own(t, task_alloc(t, 1, sizeof *e), execution_release);

    if (e == NULL) {
        return;
    }
    if (!decode_request(request, &e->request)) {
        peer_respond_error(t, ERR_MALFORMED);
        return;
    }
    uint64_t group = target_group(t->service, &e->request);
    if (group == 0) {
        peer_respond_error(t, ERR_NOT_COORDINATOR);
        return;
    }
    e->done = respond;
    execute(t, e, group);
}

/* ---- calling ----------------------------------------------------------------------------------------------------- */

struct leader_call {
    struct txn_result result; /* first, because the parent's callback gets the state */
    uint64_t deadline_ms;     /* 0: none */
    struct execution execution;
};

static void attempt(struct task *t, void *unused);

static void attempt_done(struct task *t, struct txn_result result)
{
    struct leader_call *call = t->state;
    bool is_final = result.error == 0 || result.error == ERR_TRANSACTION_STATE || result.error == ERR_PRODUCER_FENCED ||
                    result.error == ERR_PRODUCER_MAPPING;

    if (!is_final && (call->deadline_ms == 0 || env_now_ms(t->service->env) < call->deadline_ms)) {
        task_sleep(t, RETRY_MS, attempt, NULL);
        return;
    }
    call->result = result;
    call->result.part = call->execution.request.part;
    call->result.error = is_final ? result.error : ERR_TRANSACTION_UNVERIFIED;
    task_finish(t);
}

static void response_received(struct task *t, struct peer_response *response)
{
    const Cairn__Cluster__TransactionAnswer *m = response->message;

    attempt_done(t, (struct txn_result){.error = response->error,
                                        .number = m != NULL ? m->number : 0,
                                        .commits_previous = m != NULL && m->commits_previous});
}

static char *borrow(const char *text)
{
    return (char *)(uintptr_t)(text == NULL ? protobuf_c_empty_string : text);
}

static void send_request(struct task *t, const struct txn_question *q, uint32_t node)
{
    Cairn__Cluster__TransactionAsk m = CAIRN__CLUSTER__TRANSACTION_ASK__INIT;
    Cairn__Cluster__TransactionVerify verify = CAIRN__CLUSTER__TRANSACTION_VERIFY__INIT;
    Cairn__Cluster__TransactionMarker marker = CAIRN__CLUSTER__TRANSACTION_MARKER__INIT;
    Cairn__Cluster__TransactionInquiry inquiry = CAIRN__CLUSTER__TRANSACTION_INQUIRY__INIT;

    if (q->coordinator != 0) {
        inquiry.coordinator = q->coordinator;
        inquiry.producer_id = q->producer_id;
        inquiry.number = q->number;
        inquiry.aborts = q->aborts;
        m.kind_case = CAIRN__CLUSTER__TRANSACTION_ASK__KIND_INQUIRY;
        m.inquiry = &inquiry;
    } else if (q->is_marker) {
        marker.partition = q->partition;
        marker.group = borrow(q->group);
        marker.producer_id = q->producer_id;
        marker.epoch = q->epoch;
        marker.number = q->number;
        marker.commit = q->commit;
        marker.coordinator_epoch = q->coordinator_epoch;
        marker.renew = q->renew;
        marker.chained = q->chained;
        marker.probes = q->probes;
        m.kind_case = CAIRN__CLUSTER__TRANSACTION_ASK__KIND_MARKER;
        m.marker = &marker;
    } else {
        verify.adds = q->adds;
        verify.id = borrow(q->id);
        verify.partition = q->partition;
        verify.group = borrow(q->group);
        verify.producer_id = q->producer_id;
        verify.epoch = q->epoch;
        m.kind_case = CAIRN__CLUSTER__TRANSACTION_ASK__KIND_VERIFY;
        m.verify = &verify;
    }
    task_call(t, &(struct peer_call){.name = PEER_TRANSACTIONS, .request = &m, .node = node}, response_received);
}

static void attempt(struct task *t, void *unused)
{
    struct service *s = t->service;
    struct execution *e = &((struct leader_call *)t->state)->execution;
    const struct txn_question *q = &e->request;
    uint64_t group = target_group(s, q);
    uint32_t node = group == 0 ? 0 : cluster_leader_of(service_cluster(s), group, NULL);

    if (q->is_marker && q->partition != 0 && metadata_fsm_group_deleted(service_metadata(s), q->partition)) {
        attempt_done(t, (struct txn_result){0}); /* its records are gone, so there is nothing to end */
    } else if (node == 0) {
        attempt_done(t, (struct txn_result){.error = ERR_LEADER_NOT_READY});
    } else if (node == service_self(s)) {
        execute(t, e, group);
    } else {
        send_request(t, q, node);
    }
}

static void leader_call_free(struct task *t)
{
    execution_release(&((struct leader_call *)t->state)->execution);
}

static void leader_call_check(const struct task *t)
{
    const struct leader_call *call = t->state;
    const struct txn_question *q = &call->execution.request;

    /* A decided transaction must reach all its partitions. */
    assert(!q->is_marker || q->probes || call->deadline_ms == 0);
    assert(q->coordinator != 0 || (q->is_marker ? q->partition != 0 || q->group != NULL : q->id != NULL));
}

void txn_call_leader(struct task *parent, const struct txn_question *request, uint32_t timeout_ms, task_cb *done)
{
    static const struct task_kind kind = {
        .size = sizeof(struct leader_call), .free = leader_call_free, .check = leader_call_check};
    struct task *t = task_spawn(parent, &kind, done);

    if (t == NULL) {
        return;
    }
    struct leader_call *call = t->state;
    call->deadline_ms = timeout_ms == 0 ? 0 : env_now_ms(t->service->env) + timeout_ms;
    call->execution.request = *request;
    call->execution.done = attempt_done;
    attempt(t, NULL);
}

/* ---- the same for callers that are not tasks --------------------------------------------------------------------- */

static void complete(struct txn_call *call, struct txn_result result)
{
    call->error = result.error;
    call->number = result.number;
    call->commits_previous = result.commits_previous;
    call->done(call);
}

static void embedded_call_done(struct task *t, void *result)
{
    task_finish(t);
    complete(*(struct txn_call **)t->state, *(struct txn_result *)result);
}

static void embedded_call_cancelled(struct task *t)
{
    complete(*(struct txn_call **)t->state, (struct txn_result){.error = task_new_error(t->service)});
}

static const char *copy_text(struct task *t, const char *text)
{
    return task_own(t, strdup(text != NULL ? text : ""), free);
}

void service_txn_ask(struct service *s, struct txn_call *call, uint32_t timeout_ms)
{
    static const struct task_kind kind = {.size = sizeof(struct txn_call *), .cancelled = embedded_call_cancelled};
    struct task *t = task_new(s, &kind);
    struct txn_question request = call->question;

    if (t == NULL) {
        complete(call, (struct txn_result){.error = task_new_error(s)});
        return;
    }
    *(struct txn_call **)t->state = call;
    request.id = copy_text(t, request.id); /* a shard may still read them after a cancelled call has completed */
    request.group = copy_text(t, request.group);
    if (request.id != NULL && request.group != NULL) {
        txn_call_leader(t, &request, timeout_ms, embedded_call_done);
    }
}
