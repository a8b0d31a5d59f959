/* A connection that speaks Kafka's protocol. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "node/conn/conn_internal.h"

static_assert(CONN_OUT_MAX_BYTES == KAFKA_OUT_MAX_BYTES, "the session and the connection use the same limit");

static struct conn *conn_of(struct kafka_session *session)
{
    return container_of(session, struct conn, u.kafka.session);
}

static void session_send(struct kafka_session *session, struct service_answer *a)
{
    if (a == NULL) {
        conn_of(session)->doom = session->end_reason;
    }
    conn_send(conn_of(session), a);
}

static void session_wake(struct kafka_session *session)
{
    conn_wake(conn_of(session));
}

static void session_idle(struct kafka_session *session)
{
    conn_session_idle(conn_of(session));
}

static bool session_may_begin(struct kafka_session *session, bool anywhere)
{
    return conn_may_begin(conn_of(session), anywhere);
}

static void attach_session(struct conn *conn)
{
    struct kafka_session *session = &conn->u.kafka.session;
    kafka_reader_init(&conn->u.kafka.reader, conn->conns->params.pool, KAFKA_REQUEST_MAX_BYTES);
    session->may_begin = conn->conns->hub->params.io != NULL ? session_may_begin : NULL;
    session->pool = conn->conns->params.pool;
    session->send = session_send;
    session->idle = session_idle;
    session->wake = session_wake;
    conn->client = session->client;
    conn->who = &session->who;
    conn->ctx = &session->ctx;
    conn->out_bytes = &session->out_bytes;
    conn->requests = &session->requests;
    conn->held_back = &session->held_back;
    conn->held = &session->is_held;
}

static void door_open(struct conn *conn, const char *listener)
{
    struct kafka_session *session = &conn->u.kafka.session;
    kafka_session_init(session, conn->conns->service, &conn->conns->params.kafka, listener);
    session->ctx.producer = &conn->entry.producer;
    snprintf(session->peer, sizeof session->peer, "%s", stream_peer(&conn->stream));
    attach_session(conn);
}

void conn_kafka_open_delegate(struct conn *conn, const struct conn *owner)
{
    kafka_session_init_like(&conn->u.kafka.session, &owner->u.kafka.session, conn->conns->service);
    conn->u.kafka.begun = true;
    attach_session(conn);
}

static void door_close(struct conn *conn)
{
    kafka_reader_close(&conn->u.kafka.reader);
}

static int door_alloc(struct conn *conn, uint8_t **base, size_t *length)
{
    return kafka_reader_alloc(&conn->u.kafka.reader, base, length);
}

static void door_commit(struct conn *conn, size_t n)
{
    kafka_reader_commit(&conn->u.kafka.reader, n);
}

/* Users give the cairn command the address that they know, which is Kafka's. A stream that begins with the native
 * protocol's magic, which is no valid size of a Kafka request, gets a native session. The listener stays the same, and
 * with it TLS, authentication, ACLs and the advertised addresses. */
static int become_native(struct conn *conn, char *reason)
{
    struct kafka_reader reader = conn->u.kafka.reader;
    const char *listener = conn->ctx->listener;
    bool idle = kafka_session_close(&conn->u.kafka.session);
    size_t held = reader.end - reader.begin;
    uint8_t *base;
    size_t room;
    int rv;

    assert(idle);
    memset(&conn->u, 0, sizeof conn->u);
    conn->door = &conn_native_door;
    conn->door->open(conn, listener);
    rv = conn->door->alloc(conn, &base, &room);
    if (rv == 0 && held > room) {
        rv = ERR_TOO_BIG; /* clients wait for the answer to their hello */
    }
    if (rv == 0) {
        memcpy(base, reader.buf->data + reader.begin, held);
        conn->door->commit(conn, held);
        conn_gate_reenter(conn);
    } else {
        snprintf(reason, ERRMSG_SIZE, "its first native request: %s", err_text(rv));
    }
    kafka_reader_close(&reader);
    return rv;
}

static int door_next(struct conn *conn, char *reason)
{
    struct kafka_frame frame;
    int rv;
    if (conn->u.kafka.session.is_held) {
        rv = kafka_session_resume(&conn->u.kafka.session, reason);
        if (rv != 0 || conn->u.kafka.session.is_held) {
            return rv;
        }
    }
    if (kafka_reader_next(&conn->u.kafka.reader, &frame)) {
        conn->u.kafka.begun = true;
        return kafka_session_receive(&conn->u.kafka.session, &frame, reason);
    }
    if (!conn->u.kafka.begun && memcmp(conn->u.kafka.reader.first, "CRN1", 4) == 0) {
        return become_native(conn, reason);
    }
    return kafka_reader_error(&conn->u.kafka.reader, reason) == 0 ? ERR_NOT_FOUND : ERR_MALFORMED;
}

static bool door_has_room(const struct conn *conn)
{
    return kafka_reader_has_room(&conn->u.kafka.reader);
}

static bool door_partial(const struct conn *conn)
{
    return kafka_reader_partial(&conn->u.kafka.reader);
}

static size_t door_held(const struct conn *conn)
{
    return kafka_reader_held(&conn->u.kafka.reader);
}

static size_t door_frame(const struct conn *conn)
{
    return conn->u.kafka.reader.frame_bytes;
}

static size_t door_missing(const struct conn *conn)
{
    return kafka_reader_missing(&conn->u.kafka.reader);
}

static void door_trim(struct conn *conn)
{
    kafka_reader_trim(&conn->u.kafka.reader);
}

static void door_end_waits(struct conn *conn)
{
    kafka_session_end_waits(&conn->u.kafka.session);
}

size_t conn_kafka_lookahead(const struct conn *conn, uint8_t **base)
{
    const struct kafka_reader *r = &conn->u.kafka.reader;

    if (!*conn->held || conn->moving || list_empty(&conn->u.kafka.session.fetches) || r->buf == NULL) {
        return 0;
    }
    *base = r->buf->data + r->end;
    return r->buf->capacity - r->end;
}

static bool door_session_close(struct conn *conn)
{
    return kafka_session_close(&conn->u.kafka.session);
}

static void door_session_abandon(struct conn *conn)
{
    kafka_session_abandon(&conn->u.kafka.session);
}

const struct conn_door conn_kafka_door = {
    .open = door_open,
    .close = door_close,
    .alloc = door_alloc,
    .commit = door_commit,
    .next = door_next,
    .has_room = door_has_room,
    .partial = door_partial,
    .held = door_held,
    .frame = door_frame,
    .missing = door_missing,
    .trim = door_trim,
    .end_waits = door_end_waits,
    .session_close = door_session_close,
    .session_abandon = door_session_abandon,
};
