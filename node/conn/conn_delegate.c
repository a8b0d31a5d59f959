/* Lets I/O threads serve the connections that only produce and fetch, so that these requests do not pass through the
 * hub.
 *
 * The hub's struct conn stays where it is, for limits, eviction, expulsion and the list of clients. Its *delegate* is a
 * second struct conn, in the thread's own struct conns, which reads the socket and has a session of its own. Any other
 * request returns the connection to the hub. A connection changes threads only when it has no request and no write
 * under way, and takes its unhandled bytes along. So its requests keep their order. */
#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/conn/conn_internal.h"
#include "node/service/service_thread.h"
#include "proto/base/mutant.h"

struct conn_delegate {
    struct conn conn; /* belongs to the thread from begin() until stream_give_back() */
    struct stream_delegate stream;
    struct conn *owner; /* only for the hub */
    struct list link;   /* in the hub's conns.delegated */
    uint64_t delegated_ms;
};

static struct conn_delegate *delegate_of(struct conn *conn)
{
    assert(conn->conns->on_thread);
    return container_of(conn, struct conn_delegate, conn);
}

/* On the hub, while neither side is in use. */
static void hand_over(struct conn *from, struct conn *to)
{
    struct kafka_reader empty = to->u.kafka.reader;

    assert(empty.buf == NULL);
    to->u.kafka.reader = from->u.kafka.reader;
    from->u.kafka.reader = empty;
    kafka_session_hand_over(&from->u.kafka.session, &to->u.kafka.session);
    to->close_at_ms = from->close_at_ms;
    from->pending = false;
    from->frame_ms = 0;
    from->moving = false;
}

static void take_over(struct conn *conn)
{
    conn->pending = true;
    conn->reading = false;
    conn->last_ms = env_now_ms(conn->conns->env);
    conn_serve_later(conn);
}

static bool is_quiet(const struct conn *conn)
{
    return (*conn->requests == 0 || MUTANT(CONNECTION_MOVES_EARLY)) && !conn->write_busy && list_empty(&conn->out) &&
           !conn->doomed;
}

/* ---- on the thread ---- */

static void begin(struct stream_delegate *stream, struct stream *s)
{
    struct conn_delegate *d = container_of(stream, struct conn_delegate, stream);
    struct conn *conn = &d->conn;
    struct conns *c = conn->conns;

    if (c->stats.open + c->ending == 0) {
        conns_start(c);
    }
    conn->io = s;
    conn_enter(conn);
    kafka_session_arrive(&conn->u.kafka.session);
    take_over(conn);
}

static void close_delegate(struct stream_delegate *stream)
{
    struct conn *conn = &container_of(stream, struct conn_delegate, stream)->conn;

    if (!conn->closed) {
        conn_flush(conn); /* answers that are ready may still be sent */
        conn_close(conn, NULL);
    }
}

void conn_give_back(struct conn *conn)
{
    struct conns *c = conn->conns;

    if (!conn->closed) {
        conn_leave(conn);
    }
    list_remove(&conn->link);
    list_remove(&conn->dirty);
    c->ending--;
    kafka_session_depart(&conn->u.kafka.session);
    if (c->stats.open + c->ending == 0) {
        conns_stop(c);
    }
    stream_give_back(conn->io);
}

static bool thread_may_begin(struct conn *conn, bool anywhere)
{
    struct kafka_session *session = &conn->u.kafka.session;

    if (anywhere && !conn->is_admitted) { /* the thread then holds the routing lock for the rest of the visit */
        conn->is_admitted = service_thread_admits(session->service, &session->ctx, &session->who);
    }
    if (!anywhere || !conn->is_admitted) {
        conn->moving = true;
    }
    return !conn->moving;
}

int conn_delegate_next(struct conn *conn, char *reason)
{
    struct service *service = conn->conns->service;
    uint64_t refusals = service_thread_refusals(service);
    bool was_moving = conn->moving;
    int rv = conn->door->next(conn, reason);

    if (conn->door->frame(conn) > CONN_LARGE_BYTES) { /* only the hub promises memory for it */
        conn->moving = true;
        kafka_session_end_waits(&conn->u.kafka.session);
    }
    if (service_thread_refusals(service) != refusals) {
        conn->moving = true;
    }
    if (conn->moving && !was_moving) {
        conn_wake(conn);
    }
    return rv;
}

static void thread_sweep(struct conns *c)
{
    uint64_t now_ms = env_now_ms(c->env);

    list_for_each (pos, &c->open) {
        struct conn *conn = list_entry(pos, struct conn, link);
        if (now_ms - conn->last_ms >= CONN_DELEGATE_IDLE_MS || delegate_of(conn)->stream.recalled) {
            conn->moving = true;
            conn_wake(conn);
        }
    }
}

/* ---- on the hub ---- */

static void delegate_free(struct conn_delegate *d)
{
    list_remove(&d->link);
    d->owner->delegate = NULL;
    conn_free(&d->conn);
}

static void returned(struct stream_delegate *stream)
{
    struct conn_delegate *d = container_of(stream, struct conn_delegate, stream);
    struct conn *conn = d->owner;
    bool closed = d->conn.closed;
    bool brief = env_now_ms(conn->conns->env) - d->delegated_ms < CONN_DELEGATE_BRIEF_MS;

    hand_over(&d->conn, conn);
    delegate_free(d);
    kafka_session_arrive(&conn->u.kafka.session);
    conn->streak = 0;
    conn->brief_stays = brief ? MIN(conn->brief_stays + 1, CONN_DELEGATE_DOUBLINGS_MAX) : 0;
    if (closed) {
        conn_close(conn, NULL); /* the delegate has logged the reason */
    } else if (!conn->closed) {
        take_over(conn);
    }
}

/* The thread's connections, which exist from its first one on. NULL: out of memory. */
static struct conns *conns_of_thread(struct conns *hub, const struct stream *s)
{
    uint32_t i = stream_thread(s);

    if (hub->threads[i] == NULL) {
        struct conns_params params = hub->params;
        params.env = io_threads_env(params.io, i);
        params.io = NULL;
        params.places = NULL;
        hub->threads[i] = conns_alloc(&params, hub);
    }
    struct conns *c = hub->threads[i];
    if (c != NULL && c->service == NULL) {
        c->service = service_thread_new(hub->service, c->env);
    }
    return c != NULL && c->service != NULL ? c : NULL;
}

static struct conn_delegate *delegate_new(struct conn *conn)
{
    struct conns *c = conns_of_thread(conn->conns, conn->io);
    struct conn_delegate *d = c != NULL ? calloc(1, sizeof *d) : NULL;

    if (d == NULL) {
        return NULL;
    }
    conn_init(&d->conn, c, &conn_kafka_door);
    conn_kafka_open_delegate(&d->conn, conn);
    d->stream.ops = &conn_ops;
    d->stream.data = &d->conn;
    d->stream.begin = begin;
    d->stream.close = close_delegate;
    d->stream.returned = returned;
    d->owner = conn;
    d->delegated_ms = env_now_ms(conn->conns->env);
    return d;
}

static void delegate(struct conn *conn)
{
    struct conns *c = conn->conns;
    struct conn_delegate *d = stream_can_delegate(conn->io) ? delegate_new(conn) : NULL;

    if (d == NULL) {
        conn->moving = false;
        conn->streak = 0;
        stream_reserve(conn->io, false);
        take_over(conn);
        return;
    }
    kafka_session_depart(&conn->u.kafka.session);
    conn_serve_never(conn);
    list_remove(&conn->paused);
    hand_over(conn, &d->conn);
    conn_count_frame(conn);
    conn->delegate = d;
    list_push_back(&c->delegated, &d->link);
    c->stats.delegations++;
    service_thread_publish(c->service);
    stream_delegate(conn->io, &d->stream);
}

/* A move waits for the requests under way. So a client that keeps coming back must wait longer for the next one. */
static bool hub_may_begin(struct conn *conn, bool anywhere)
{
    uint32_t needed = conn->conns->params.delegate_after << conn->brief_stays;

    if (conn->moving || *conn->held) {
        return !conn->moving;
    }
    conn->streak = anywhere ? MIN(conn->streak + 1, needed + 1) : 0;
    if (conn->streak > needed && conn->who->admitted && stream_can_delegate(conn->io)) {
        conn->moving = true;
        stream_reserve(conn->io, true);
        conn_wake(conn);
    }
    return !conn->moving;
}

/* A delegate that is idle comes back by itself, so the others count as just used. */
static void hub_sweep(struct conns *c)
{
    list_for_each (pos, &c->delegated) {
        struct conn *conn = list_entry(pos, struct conn_delegate, link)->owner;
        if (!conn->closed) {
            conn_touch(conn);
            conn_place_answered(conn);
        }
    }
}

void conn_delegates_abandon(struct conns *hub)
{
    for (uint32_t i = 0; i < IO_THREADS_MAX; i++) {
        if (hub->threads[i] != NULL) {
            conns_stop(hub->threads[i]);
        }
    }
    list_for_each (pos, &hub->delegated) {
        kafka_session_abandon(&list_entry(pos, struct conn_delegate, link)->conn.u.kafka.session);
    }
}

void conn_delegate_drop(struct conn *conn)
{
    if (conn->delegate != NULL) {
        delegate_free(conn->delegate);
    }
}

/* ---- on either ---- */

bool conn_may_begin(struct conn *conn, bool anywhere)
{
    return conn->conns->on_thread ? thread_may_begin(conn, anywhere) : hub_may_begin(conn, anywhere);
}

bool conn_move_if_quiet(struct conn *conn)
{
    if (!conn->moving || !is_quiet(conn)) {
        return false;
    }
    if (conn->conns->on_thread) {
        conn_give_back(conn);
    } else {
        delegate(conn);
    }
    return true;
}

void conn_delegate_sweep(struct conns *c)
{
    (c->on_thread ? thread_sweep : hub_sweep)(c);
}
