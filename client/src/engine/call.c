#include "client/src/engine/call.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/native/native.pb-c.h"

struct engine_call *call_start(struct engine *engine, const void *request, uint32_t target, uint64_t timeout_ns,
                               void (*done)(struct engine_call *, int, const struct frame *), void *owner)
{
    const struct call_row row = call_row_for(request);
    const char *key = row.route == CALL_ROUTE_GROUP || row.route == CALL_ROUTE_TRANSACTION ? call_key(request) : NULL;
    size_t key_size = key != NULL ? strlen(key) + 1 : 0;
    struct engine_call *c = calloc(1, sizeof *c + protobuf_c_message_get_packed_size(request) + key_size);

    if (c == NULL) {
        return NULL;
    }
    c->engine = engine;
    c->row = row;
    c->target = target;
    c->deadline_ns = engine->now_ns + timeout_ns;
    c->attempt_deadline_ns = UINT64_MAX;
    c->message = (uint8_t *)(c + 1);
    c->message_size = protobuf_c_message_pack(request, c->message);
    c->group = key != NULL ? memcpy(c->message + c->message_size, key, key_size) : NULL;
    c->done = done;
    c->owner = owner;
    list_push_back(&engine->calls, &c->link);
    engine_wake_at(engine, 0);
    return c;
}

static void call_detach(struct engine_call *c)
{
    if (c->request != NULL) {
        request_abandon(c->request);
        c->request = NULL;
    }
    list_remove(&c->link);
}

void call_cancel(struct engine_call *c)
{
    call_detach(c);
    free(c);
}

static void call_end(struct engine_call *c, int status, const struct frame *frame)
{
    call_detach(c);
    if (status != 0 && c->ambiguous && c->row.retry == CALL_RETRY_ONCE) {
        status = ERR_UNKNOWN_OUTCOME;
    }
    c->done(c, status, frame);
    free(c);
}

/* The node or coordinator that the call was sent to cannot answer it: try another one. */
static void call_untarget(struct engine_call *c)
{
    if (!c->pinned) {
        c->target = 0;
    }
}

static void call_again(struct engine_call *c)
{
    c->retry_ns = c->engine->now_ns + engine_backoff_ns(c->engine, c->attempts, CALL_RETRY_MIN_MS, CALL_RETRY_MAX_MS);
    engine_wake_at(c->engine, c->retry_ns);
}

/* Remembers the error, and the node that should be asked instead. */
static bool call_read_failure(struct engine_call *c, int status, const struct frame *frame)
{
    bool hinted = false;
    Cairn__Native__Failure *m;

    snprintf(c->text, sizeof c->text, "%s", err_text(status));
    m = cairn__native__failure__unpack(NULL, frame->header.message_length, frame->message);
    if (m == NULL) {
        return false;
    }
    if (m->text != NULL && m->text[0] != '\0') {
        snprintf(c->text, sizeof c->text, "%s", m->text);
    }
    snprintf(c->member, sizeof c->member, "%s", m->member);
    if ((status == ERR_NOT_LEADER || status == ERR_NOT_COORDINATOR) && m->leader_node != 0 &&
        m->leader_node != c->target && meta_node_get(c->engine, m->leader_node, m->leader_address) != NULL) {
        c->target = m->leader_node;
        hinted = true;
    }
    cairn__native__failure__free_unpacked(m, NULL);
    return hinted;
}

/* Who coordinates the group? */
static void call_found(struct engine_call *c, const struct frame *frame)
{
    Cairn__Native__FindCoordinatorResponse *m =
        cairn__native__find_coordinator_response__unpack(NULL, frame->header.message_length, frame->message);
    int rv = ERR_MALFORMED;

    if (m != NULL && m->n_coordinators == 1) {
        const Cairn__Native__CoordinatorInfo *info = m->coordinators[0];
        rv = (int)info->error;
        if (rv == 0 && meta_node_get(c->engine, info->node, info->address) == NULL) {
            rv = ERR_LEADER_NOT_READY; /* it names nobody */
        }
        if (rv == 0) {
            c->target = info->node;
        }
    }
    if (m != NULL) {
        cairn__native__find_coordinator_response__free_unpacked(m, NULL);
    }
    if (rv == 0) {
        c->retry_ns = 0;
        engine_wake_at(c->engine, 0);
        return;
    }
    c->last_error = rv;
    if (rv == ERR_INVALID_GROUP && strlen(c->group) > MEMBERSHIP_ID_MAX) {
        snprintf(c->text, sizeof c->text, "a group's name has at most %d bytes", MEMBERSHIP_ID_MAX);
    } else {
        snprintf(c->text, sizeof c->text, "the coordinator of group %.100s: %s", c->group, err_text(rv));
    }
    if (err_retriable(rv)) {
        call_again(c);
    } else {
        call_end(c, rv, NULL);
    }
}

/* A node that has not joined a cluster reports a status without nodes. That is the result only if no other bootstrap
 * node has a better one in time. */
static bool call_skips_status(const struct engine_call *c, const struct frame *frame)
{
    Cairn__Native__ClusterStatusResponse *m;
    bool is_empty;

    if (c->row.call != CALL_CLUSTER_STATUS || c->pinned || c->engine->config.bootstrap_count < 2 ||
        c->engine->now_ns + CALL_ATTEMPT_TIMEOUT_MS * NS_PER_MS >= c->deadline_ns) {
        return false;
    }
    m = cairn__native__cluster_status_response__unpack(NULL, frame->header.message_length, frame->message);
    if (m == NULL) {
        return false;
    }
    is_empty = m->n_nodes == 0;
    cairn__native__cluster_status_response__free_unpacked(m, NULL);
    return is_empty;
}

static void call_answer(struct request *r, int status, const struct frame *frame)
{
    struct engine_call *c = r->owner;

    c->request = NULL;
    c->attempts++;
    if (frame == NULL) { /* no answer: the call may have been carried out */
        c->ambiguous = c->ambiguous || !c->finding;
        call_untarget(c);
        c->last_error = status;
        snprintf(c->text, sizeof c->text, "the connection was lost: %s", err_text(status));
        if (c->row.retry == CALL_RETRY_ONCE && !c->finding) {
            call_end(c, ERR_UNKNOWN_OUTCOME, NULL);
            return;
        }
        call_again(c);
        return;
    }
    if (status == 0 && c->finding) {
        call_found(c, frame);
        return;
    }
    if (status == 0 && call_skips_status(c, frame)) {
        call_again(c);
        return;
    }
    if (status == 0) {
        call_end(c, 0, frame);
        return;
    }
    c->last_error = status;
    if (call_read_failure(c, status, frame)) {
        c->retry_ns = 0;
        engine_wake_at(c->engine, 0);
        return;
    }
    call_untarget(c);
    if (!c->finding && (status == ERR_UNKNOWN_OUTCOME || status == ERR_TIMEOUT)) {
        c->ambiguous = true;
        if (c->row.retry == CALL_RETRY_ONCE) {
            call_end(c, ERR_UNKNOWN_OUTCOME, NULL);
            return;
        }
    }
    if (!err_retriable(status) || (c->topic_final && status == ERR_UNKNOWN_TOPIC)) {
        call_end(c, status, NULL);
        return;
    }
    call_again(c);
}

static struct request *find_request(struct engine_call *c)
{
    Cairn__Native__FindCoordinatorRequest m = CAIRN__NATIVE__FIND_COORDINATOR_REQUEST__INIT;
    struct request *r;

    m.groups = (char **)(uintptr_t)&c->group;
    m.n_groups = 1;
    m.transactional = c->row.route == CALL_ROUTE_TRANSACTION;
    r = request_new(CALL_FIND_COORDINATOR, cairn__native__find_coordinator_request__get_packed_size(&m), 0, 0);
    if (r != NULL) {
        cairn__native__find_coordinator_request__pack(&m, request_message(r));
    }
    return r;
}

static void call_attempt(struct engine_call *c)
{
    struct engine *engine = c->engine;
    struct conn *conn = NULL;
    struct meta_node *node = c->target != 0 ? meta_node_get(engine, c->target, NULL) : NULL;
    struct request *r;
    bool quick;

    if (node != NULL) {
        conn = meta_conn(engine, node, LANE_MAIN);
        if (conn == NULL && node->connect_failures[LANE_MAIN] > 0) {
            call_untarget(c); /* the hint leads nowhere */
        }
    }
    if (conn == NULL && c->target == 0) {
        conn = conn_any(engine, c->last);
    }
    if (conn == NULL) {
        return;
    }
    c->finding = c->group != NULL && c->target == 0;
    r = c->finding ? find_request(c) : request_new(c->row.call, c->message_size, 0, 0);
    if (r == NULL) {
        call_again(c);
        return;
    }
    if (!c->finding && c->message_size > 0) {
        memcpy(request_message(r), c->message, c->message_size);
    }
    quick = c->finding || c->row.retry == CALL_RETRY_QUICK;
    r->done = call_answer;
    r->owner = c;
    r->patient = !quick;
    c->request = r;
    c->sent += !c->finding;
    c->last = conn->serial;
    c->attempt_deadline_ns = UINT64_MAX;
    if (quick || c->row.retry == CALL_RETRY_PATIENT) {
        uint64_t wait_ms = quick ? CALL_ATTEMPT_TIMEOUT_MS << c->doublings : CALL_PARKED_TIMEOUT_MS;
        c->attempt_deadline_ns = engine->now_ns + wait_ms * NS_PER_MS;
    }
    conn_request(conn, r,
                 quick ? engine->config.request_timeout_ms * NS_PER_MS : c->deadline_ns - engine->now_ns + NS_PER_S);
}

/* The question for a leader waits at a silent node, and another node could answer it now. */
static bool call_has_better_node(struct engine_call *c)
{
    bool waits = (c->finding || c->row.call == CALL_METADATA) && c->request->conn->suspect;
    struct conn *other = waits ? conn_any(c->engine, c->last) : NULL;

    return other != NULL && !other->suspect;
}

/* A node that holds back an answer is as silent as one that hangs. So it is sent a request that it answers at once. If
 * that times out, the connection is closed, and the call goes to another node. */
static void call_probe(const struct engine_call *c)
{
    struct conn *conn = c->request->conn;

    if (!conn_ready(conn) || c->engine->now_ns - conn->received_ns < CALL_ATTEMPT_TIMEOUT_MS * NS_PER_MS) {
        return;
    }
    list_for_each (pos, &conn->awaiting) {
        if (!list_entry(pos, struct request, await_link)->patient) {
            return;
        }
    }
    struct request *r = request_new(CALL_CLUSTER_STATUS, 0, 0, 0); /* it needs no permission and no quorum */
    if (r != NULL) {
        conn_request(conn, r, c->engine->config.request_timeout_ms * NS_PER_MS);
    }
}

static bool is_about(const char *trouble, const char *address)
{
    size_t size = strlen(address);

    return strncmp(trouble, address, size) == 0 && (trouble[size] == ':' || trouble[size] == ' ');
}

/* The call has timed out without any error from a node. A node that accepted a connection may have held it back. */
static void call_explain_timeout(struct engine_call *c)
{
    const struct engine *engine = c->engine;
    const struct meta_node *only = c->pinned ? meta_node_get(c->engine, c->target, NULL) : NULL;
    const struct conn *ready = NULL;

    list_for_each (pos, &engine->conns) {
        const struct conn *conn = list_entry(pos, struct conn, link);
        ready = conn_ready(conn) ? conn : ready;
    }
    if (ready != NULL && !engine->cluster_known) {
        snprintf(c->text, sizeof c->text,
                 "the node at %.100s has not joined a cluster yet: ask another node, and read this node's log",
                 ready->address);
    } else if (ready != NULL && c->group != NULL) {
        snprintf(c->text, sizeof c->text,
                 "the %s's coordinator is offline or did not answer in time: run \"cairn cluster check\"",
                 c->row.route == CALL_ROUTE_TRANSACTION ? "transaction" : "group");
    } else if (ready != NULL && c->sent > 0) {
        snprintf(c->text, sizeof c->text,
                 "a node got the request, but has not completed it; there may be no quorum: %s",
                 c->row.call == CALL_SURVEY ? "ask another node (cairn -b ADDRESS)" : "run \"cairn cluster check\"");
    } else if (only != NULL && !is_about(engine->trouble, only->address)) {
        snprintf(c->text, sizeof c->text, "the node at %.100s did not answer", only->address);
    } else {
        snprintf(c->text, sizeof c->text, "no node answered%s%.200s", engine->trouble[0] != '\0' ? ": " : "",
                 engine->trouble);
    }
}

static void call_turn(struct engine_call *c)
{
    struct engine *engine = c->engine;

    if (engine->bootstrap.has_conflict) {
        c->ambiguous = c->ambiguous || c->request != NULL;
        memcpy(c->text, engine->bootstrap.conflict, sizeof c->text);
        call_end(c, ERR_CLUSTER_MISMATCH, NULL);
        return;
    }
    if (c->message_size > FRAME_MESSAGE_MAX) {
        snprintf(c->text, sizeof c->text, "the request has %zu bytes, but the limit is %u: send less in one request",
                 c->message_size, FRAME_MESSAGE_MAX);
        call_end(c, ERR_TOO_BIG, NULL);
        return;
    }
    if (engine->now_ns >= c->deadline_ns) {
        if (c->request != NULL) {
            c->ambiguous = true;
        }
        if (c->text[0] == '\0') {
            call_explain_timeout(c);
        }
        call_end(c, ERR_TIMEOUT, NULL);
        return;
    }
    if (c->request != NULL && (engine->now_ns >= c->attempt_deadline_ns || call_has_better_node(c))) { /* ask another */
        c->request->conn->suspect = c->request->conn->suspect || !c->request->patient;
        if (c->may_be_large && !c->finding && c->doublings < CALL_ATTEMPT_DOUBLINGS) {
            c->doublings++;
        }
        request_abandon(c->request);
        c->request = NULL;
        call_untarget(c);
    }
    if (c->request != NULL && c->row.retry == CALL_RETRY_PATIENT && !c->pinned && c->group == NULL) {
        call_probe(c);
    }
    if (c->request == NULL && engine->now_ns >= c->retry_ns) {
        call_attempt(c);
    }
    if (c->request == NULL && c->refusal != 0) {
        call_end(c, c->refusal, NULL);
        return;
    }
    c->refusal = 0;
    engine_wake_at(engine, c->deadline_ns);
    if (c->request != NULL) {
        engine_wake_at(engine, c->attempt_deadline_ns);
    } else if (c->retry_ns > engine->now_ns) {
        engine_wake_at(engine, c->retry_ns);
    } else {
        engine_wake_at(engine, engine->now_ns + CLIENT_TICK_MS * NS_PER_MS); /* a connection is being made */
    }
}

void calls_refuse(struct engine *engine, int status, const char *text)
{
    list_for_each (pos, &engine->calls) {
        struct engine_call *c = list_entry(pos, struct engine_call, link);
        if (c->request == NULL) {
            c->refusal = status;
            snprintf(c->text, sizeof c->text, "%s", text);
        }
    }
}

void calls_turn(struct engine *engine)
{
    list_for_each_safe (pos, &engine->calls) {
        call_turn(list_entry(pos, struct engine_call, link));
    }
}

void calls_shutdown(struct engine *engine)
{
    while (!list_empty(&engine->calls)) {
        call_end(list_entry(engine->calls.next, struct engine_call, link), ERR_SHUTDOWN, NULL);
    }
}
