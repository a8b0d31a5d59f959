#include "client/src/engine/conn.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cairn/version.h>

#include "client/src/engine/events.h"
#include "client/src/engine/login_refusal.h"
#include "proto/native/native.pb-c.h"

#define OLDEST_NODE_RELEASE "0.8.0" /* older nodes would ignore parts of the requests */
#define CONN_PAYLOAD_MAX_DEFAULT FRAME_PAYLOAD_MAX

static const struct frame_limits conn_limits = {.message_max = FRAME_MESSAGE_MAX, .payload_max = FRAME_PAYLOAD_MAX};

int conn_open(struct engine *engine, const char *address, struct meta_node *node, enum meta_lane lane, struct conn **out)
{
    int rv;

    if (engine->bootstrap.has_conflict) {
        return ERR_CLUSTER_MISMATCH;
    }
    struct conn *conn = calloc(1, sizeof *conn);
    if (conn == NULL) {
        return ERR_NOMEM;
    }
    conn->engine = engine;
    conn->serial = ++engine->conn_serial;
    conn->node = node;
    conn->lane = lane;
    conn->state = CONN_CONNECTING;
    snprintf(conn->address, sizeof conn->address, "%s", address);
    frame_reader_init(&conn->reader, engine->pool, &conn_limits, 0);
    conn->reader.trusts = true;
    list_init(&conn->queued);
    list_init(&conn->sending);
    list_init(&conn->awaiting);
    conn->payload_max = CONN_PAYLOAD_MAX_DEFAULT;
    conn->received_ns = engine->now_ns;
    conn->connect_deadline_ns = engine->now_ns + engine->config.connect_timeout_ms * NS_PER_MS;
    list_push_back(&engine->conns, &conn->link);
    rv = engine->io->connect(engine->io, conn, address);
    if (rv != 0) {
        list_remove(&conn->link);
        frame_reader_close(&conn->reader);
        free(conn);
        return rv;
    }
    engine_wake_at(engine, conn->connect_deadline_ns);
    *out = conn;
    return 0;
}

struct request *request_new(uint16_t call, size_t message_size, uint32_t payload_count, size_t extra_size)
{
    size_t iov_bytes = payload_count * sizeof(struct iovec);
    size_t extra_bytes = (extra_size + 15) & ~(size_t)15;
    struct request *r;

    if (message_size > FRAME_MESSAGE_MAX) {
        return NULL;
    }
    r = malloc(sizeof *r + iov_bytes + extra_bytes + FRAME_HEADER_SIZE + message_size);
    if (r == NULL) {
        return NULL;
    }
    memset(r, 0, sizeof *r);
    list_init(&r->send_link);
    list_init(&r->await_link);
    r->call = call;
    r->payload = (struct iovec *)(void *)(r + 1);
    r->extra = (uint8_t *)r->payload + iov_bytes;
    memset(r->extra, 0, extra_bytes);
    r->head = (uint8_t *)r->extra + extra_bytes;
    r->head_size = FRAME_HEADER_SIZE + message_size;
    return r;
}

uint8_t *request_message(struct request *r)
{
    return r->head + FRAME_HEADER_SIZE;
}

void request_discard(struct request *r)
{
    if (r->release != NULL) {
        r->release(r);
    }
    free(r);
}

static void request_unref(struct request *r)
{
    if (!r->awaiting && !r->sending) {
        request_discard(r);
    }
}

void request_abandon(struct request *r)
{
    r->done = NULL;
}

void conn_request(struct conn *conn, struct request *r, uint64_t timeout_ns)
{
    struct frame_header h = {.kind = FRAME_REQUEST, .call = r->call, .call_version = 1};

    for (uint32_t i = 0; i < r->payload_count; i++) {
        r->payload_size += r->payload[i].iov_len;
    }
    r->conn = conn;
    r->correlation = conn->correlation_next++;
    h.correlation = r->correlation;
    h.message_length = (uint32_t)(r->head_size - FRAME_HEADER_SIZE);
    h.payload_length = (uint32_t)r->payload_size;
    frame_encode_header(&h, r->head);
    r->sent_ns = conn->engine->now_ns;
    r->timeout_ns = timeout_ns;
    r->deadline_ns = conn->engine->now_ns + timeout_ns;
    if (conn->awaiting_count == 0) {
        conn->received_ns = conn->engine->now_ns; /* silence counts from here */
    }
    r->awaiting = true;
    r->sending = true;
    conn->awaiting_count++;
    list_push_back(&conn->queued, &r->send_link);
    list_push_back(&conn->awaiting, &r->await_link);
    engine_wake_at(conn->engine, conn->engine->now_ns + CLIENT_TICK_MS * NS_PER_MS);
}

/* The answer has arrived, or will never arrive. */
static void request_answered(struct request *r, int status, const struct frame *frame)
{
    r->conn->awaiting_count--;
    list_remove(&r->await_link);
    if (r->done != NULL) {
        r->done(r, status, frame);
    }
    r->awaiting = false;
    request_unref(r);
}

static void request_sent(struct request *r)
{
    list_remove(&r->send_link);
    r->sending = false;
    request_unref(r);
}

void conn_drop(struct conn *conn, int err)
{
    if (!conn->down_wanted) {
        conn->down_wanted = true;
        conn->down_err = err;
    }
    engine_wake_at(conn->engine, 0);
}

static void hello_apply(struct conn *conn, const Cairn__Native__HelloResponse *m)
{
    static const uint8_t nil[sizeof conn->engine->cluster_id];
    struct engine *engine = conn->engine;

    if (m->node_version[0] == '0' && strverscmp(m->node_version, OLDEST_NODE_RELEASE) < 0) {
        snprintf(engine->trouble, sizeof engine->trouble,
                 "%.100s runs release %.20s, and this client needs " OLDEST_NODE_RELEASE " or later", conn->address,
                 m->node_version);
        conn_drop(conn, ERR_VERSION);
        return;
    }
    /* A node that belongs to no cluster yet sends zeros. */
    bool has_cluster = m->cluster_id.len == sizeof nil && memcmp(m->cluster_id.data, nil, sizeof nil) != 0;
    if (has_cluster && !bootstrap_greeted(conn, m->cluster_id.data, m->is_sick)) {
        return;
    }
    conn->is_probe = false;
    if (m->payload_max_bytes > 0 && m->payload_max_bytes < conn->payload_max) {
        conn->payload_max = m->payload_max_bytes;
    }
    if (m->cluster_id.len == sizeof conn->login.cluster_id) {
        memcpy(conn->login.cluster_id, m->cluster_id.data, sizeof conn->login.cluster_id);
    }
    conn->greeter = m->node;
    engine->reached_majority = engine->reached_majority || !m->is_cut_off;
    engine->cut_off_node = engine->reached_majority ? 0 : m->node;
    if (m->is_sick && engine->config.bootstrap_count > 1) {
        conn->sick_ns = engine->now_ns;
        engine->bootstrap_after_ns = 0;
    }
    if (engine->config.login != NULL) {
        login_begin(conn);
    } else {
        conn_greeted(conn);
    }
}

/* While all nodes are slow, conn_any() keeps connecting in the hope of reaching another node. Of the connections that
 * lead to a node which already has its own, only the newest stays open. */
static void close_older_spares(const struct conn *newest)
{
    list_for_each (pos, &newest->engine->conns) {
        struct conn *conn = list_entry(pos, struct conn, link);
        if (conn != newest && conn->node == NULL && conn->state == CONN_READY && conn->greeter == newest->greeter &&
            conn->awaiting_count == 0) {
            conn_drop(conn, 0);
        }
    }
}

void conn_greeted(struct conn *conn)
{
    struct engine *engine = conn->engine;
    struct meta_node *node;

    conn->state = CONN_READY;
    conn->was_ready = true;
    engine->meta.generation++; /* wakes everything that waits for a connection to a node */
    engine->trouble[0] = '\0';
    if (conn->node != NULL) {
        if (conn->greeter != 0 && conn->greeter != conn->node->id) { /* another node has this address now */
            conn_drop(conn, ERR_NODE_MISMATCH);
            meta_node_doubt(engine, conn->node);
            return;
        }
        conn->node->connect_failures[conn->lane] = 0;
        conn->node->refused.last_ns = 0;
        engine_reached(engine, conn->node);
        return;
    }
    engine->bootstrap_failures = 0;
    node = conn->greeter != 0 ? meta_node_get(engine, conn->greeter, conn->address) : NULL;
    if (node != NULL && node->lanes[LANE_MAIN] == NULL) {
        conn->node = node;
        node->lanes[LANE_MAIN] = conn;
        node->connect_failures[LANE_MAIN] = 0;
    }
    close_older_spares(conn);
    engine_reached(engine, node);
}

static void hello_done(struct request *r, int status, const struct frame *frame)
{
    struct conn *conn = r->conn;
    Cairn__Native__HelloResponse *m;

    if (frame == NULL) {
        return;
    }
    if (status != 0) {
        snprintf(conn->engine->trouble, sizeof conn->engine->trouble, "%.100s refused the greeting: %s", conn->address,
                 err_text(status));
        conn_drop(conn, status);
        return;
    }
    m = cairn__native__hello_response__unpack(NULL, frame->header.message_length, frame->message);
    if (m == NULL) {
        conn_drop(conn, ERR_MALFORMED);
        return;
    }
    hello_apply(conn, m);
    cairn__native__hello_response__free_unpacked(m, NULL);
}

void engine_conn_up(struct conn *conn, uint64_t now_ns)
{
    Cairn__Native__HelloRequest m = CAIRN__NATIVE__HELLO_REQUEST__INIT;
    struct engine *engine = conn->engine;
    struct request *r;

    engine->now_ns = now_ns;
    if (conn->state != CONN_CONNECTING) {
        return;
    }
    m.client_software = (char *)(uintptr_t) "libcairn";
    m.client_version = (char *)(uintptr_t)CAIRN_VERSION;
    m.client_id = engine->client_id;
    r = request_new(CALL_HELLO, cairn__native__hello_request__get_packed_size(&m), 0, 0);
    if (r == NULL) {
        conn_drop(conn, ERR_NOMEM);
        return;
    }
    cairn__native__hello_request__pack(&m, request_message(r));
    r->done = hello_done;
    conn->state = CONN_GREETING;
    conn_request(conn, r, engine->config.connect_timeout_ms * NS_PER_MS);
}

int engine_conn_read_alloc(struct conn *conn, uint8_t **base, size_t *length)
{
    return frame_reader_alloc(&conn->reader, base, length);
}

static void conn_answer(struct conn *conn, const struct frame *frame)
{
    struct request *r = NULL;

    if (frame->header.kind != FRAME_RESPONSE) {
        conn_drop(conn, ERR_MALFORMED);
        return;
    }
    list_for_each (pos, &conn->awaiting) {
        struct request *candidate = list_entry(pos, struct request, await_link);
        if (candidate->correlation == frame->header.correlation) {
            r = candidate;
            break;
        }
    }
    if (r == NULL || r->call != frame->header.call) {
        conn_drop(conn, ERR_MALFORMED);
        return;
    }
    conn->suspect = false;
    request_answered(r, frame->header.status, frame);
}

/* On a slow link, one answer may take longer than any timeout, and the others wait behind it. Asking again would
 * take as long again, for ever. So while bytes arrive, the timeouts of all requests begin again. */
static void conn_extend(struct conn *conn)
{
    list_for_each (pos, &conn->awaiting) {
        struct request *r = list_entry(pos, struct request, await_link);
        r->deadline_ns = conn->engine->now_ns + r->timeout_ns;
    }
}

void engine_conn_read_commit(struct conn *conn, size_t n, uint64_t now_ns)
{
    struct frame frame;

    conn->engine->now_ns = now_ns;
    frame_reader_commit(&conn->reader, n);
    conn->received_ns = now_ns;
    /* The driver may read again before a dropped connection is closed, and the reader must be drained by then. */
    while (frame_reader_next(&conn->reader, &frame)) {
        if (conn->state != CONN_CLOSING && !conn->down_wanted) {
            conn_answer(conn, &frame);
        }
        buf_release(frame.buf);
    }
    if (frame_reader_error(&conn->reader) != 0) {
        conn_drop(conn, frame_reader_error(&conn->reader));
    } else if (frame_reader_partial(&conn->reader)) {
        conn_extend(conn);
    }
}

void engine_conn_sent(struct conn *conn)
{
    bool last = false;

    while (!last && !list_empty(&conn->sending)) {
        struct request *r = list_entry(conn->sending.next, struct request, send_link);
        last = r->last_of_send;
        request_sent(r);
    }
}

void conn_detach(struct conn *conn, int err, const char *text)
{
    struct engine *engine = conn->engine;
    struct meta_node *node = conn->node;
    bool was_ready = conn->state == CONN_READY;

    if (conn->state == CONN_CLOSING) {
        return;
    }
    conn->state = CONN_CLOSING;
    if (conn->is_probe && engine->bootstrap.has_healthy) {
        return; /* nothing waits for it */
    }
    login_note_failure(conn, err, text);
    if (was_ready) {
        meta_node_doubt(engine, node);
    }
    if (err != 0 && engine->trouble[0] == '\0') {
        snprintf(engine->trouble, sizeof engine->trouble, "%.100s: %.120s", conn->address,
                 text != NULL ? text : err_text(err));
    }
    if (node != NULL) {
        unsigned n = was_ready ? 0 : node->connect_failures[conn->lane]++;
        if (node->lanes[conn->lane] == conn) {
            node->lanes[conn->lane] = NULL;
        }
        node->connect_after_ns[conn->lane] =
            engine->now_ns + engine_backoff_ns(engine, n, CONN_RETRY_MIN_MS, CONN_RETRY_MAX_MS);
    } else if (!was_ready) {
        unsigned rounds = ++engine->bootstrap_failures / engine->config.bootstrap_count;
        engine->bootstrap_after_ns = engine->now_ns + engine_backoff_ns(engine, rounds, CONN_RETRY_MIN_MS, CONN_RETRY_MAX_MS);
    }
    engine_unreached(engine, node, err, text);
}

void engine_conn_down(struct conn *conn, uint64_t now_ns, int err, const char *text)
{
    struct engine *engine = conn->engine;

    engine->now_ns = now_ns;
    if (conn->down_err != 0) { /* the engine closed the connection, so the driver's reason says nothing new */
        err = conn->down_err;
        text = NULL;
    }
    conn_detach(conn, err, text);
    while (!list_empty(&conn->awaiting)) {
        request_answered(list_entry(conn->awaiting.next, struct request, await_link), err != 0 ? err : ERR_CLOSED,
                         NULL);
    }
    while (!list_empty(&conn->queued)) {
        request_sent(list_entry(conn->queued.next, struct request, send_link));
    }
    while (!list_empty(&conn->sending)) {
        request_sent(list_entry(conn->sending.next, struct request, send_link));
    }
    list_remove(&conn->link);
    frame_reader_close(&conn->reader);
    free(conn);
    engine_wake_at(engine, 0);
}

void *engine_conn_driver(const struct conn *conn)
{
    return conn->driver;
}

void engine_conn_set_driver(struct conn *conn, void *driver)
{
    conn->driver = driver;
}
