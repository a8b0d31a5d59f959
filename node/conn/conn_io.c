/* One connection: turns bytes into frames for the session, and sends all answers of a turn in one write. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/conn/conn_internal.h"
#include "node/service/service_thread.h"

#define RETRY_MS 2 /* see conns.retry */

void conn_wake(struct conn *conn)
{
    if (list_empty(&conn->dirty)) {
        list_push_back(&conn->conns->dirty, &conn->dirty);
        env_wake(conn->conns->env);
    }
}

/* ---- closing ----------------------------------------------------------------------------------------------------- */

static void drop_responses(struct list *responses)
{
    struct list *pos;
    while ((pos = list_pop_front(responses)) != NULL) {
        service_answer_release(list_entry(pos, struct service_answer, link));
    }
}

void conn_free(struct conn *conn)
{
    drop_responses(&conn->out);
    drop_responses(&conn->writing);
    list_remove(&conn->link);
    list_remove(&conn->dirty);
    list_remove(&conn->paused);
    list_remove(&conn->serve);
    list_remove(&conn->stranger);
    conn_gate_leave(conn);
    if (!conn->conns->on_thread) {
        stream_free(&conn->stream);
        conn_delegate_drop(conn);
    }
    if (conn->who != NULL) {
        service_identity_release(conn->who);
    }
    conn->door->close(conn);
    free(conn);
}

static void maybe_free(struct conn *conn)
{
    struct conns *c = conn->conns;
    if (!conn->socket_gone || !conn->session_idle) {
        return;
    }
    if (c->on_thread) {
        conn_give_back(conn);
    } else {
        conn_free(conn);
        conns_ended(c);
    }
}

static void socket_closed(void *data)
{
    struct conn *conn = data;
    conn->socket_gone = true;
    maybe_free(conn);
}

void conn_session_idle(struct conn *conn)
{
    conn->session_idle = true;
    maybe_free(conn);
}

/* A stranger can send garbage on thousands of connections a second. This must not fill the disk with log lines. */
static bool may_log(struct conns *c)
{
    uint64_t now_ms = env_now_ms(c->env);

    if (c->lines_until_ms < now_ms) {
        c->lines_until_ms = now_ms;
    }
    if (c->lines_until_ms - now_ms >= CONN_LINES_MAX * CONN_LINE_EVERY_MS) {
        c->lines_left_out++;
        return false;
    }
    c->lines_until_ms += CONN_LINE_EVERY_MS;
    return true;
}

void conn_leave(struct conn *conn)
{
    struct conns *c = conn->conns;

    list_remove(&conn->link);
    list_push_back(&c->ended, &conn->link);
    list_remove(&conn->dirty);
    list_remove(&conn->paused);
    conn_serve_never(conn);
    if (!list_empty(&conn->entry.link)) {
        service_client_leave(c->service, &conn->entry);
    }
    conn_gate_leave(conn);
    conn_place_leave(conn);
    conn_count_frame(conn);
    conn_count_requests(conn);
    c->stats.open--;
    c->ending++;
}

void conn_close(struct conn *conn, const char *reason)
{
    struct conns *c = conn->conns;
    char quoted[ERRMSG_SIZE];
    char client[ERRMSG_SIZE];

    if (conn->closed) {
        return;
    }
    conn->closed = true;
    if (reason != NULL && may_log(c)) {
        log_event(c->env->logger, LOG_WARN, "client_closed", "peer=%s client=%s reason=%s",
                  stream_peer(conn->io), log_quote(client, sizeof client, conn->client),
                  log_quote(quoted, sizeof quoted, reason));
    }
    conn_gate_report(conn);
    conn_leave(conn);
    conn->session_idle = conn->door->session_close(conn);
    stream_close(conn->io, socket_closed, conn);
}

/* ---- receiving --------------------------------------------------------------------------------------------------- */

/* Whether the connection must wait for memory. In the middle of a frame, it is read on while its buffer has room. */
static bool starved(struct conn *conn)
{
    return !conn->door->has_room(conn) && !conn_gets_memory(conn);
}

static bool owes_too_much(const struct conn *conn)
{
    return *conn->out_bytes > CONN_OUT_SHORT_MAX_BYTES &&
           (*conn->out_bytes > CONN_OUT_MAX_BYTES || buf_pool_is_short(conn->conns->params.pool));
}

bool conn_backlogged(const struct conn *conn)
{
    return owes_too_much(conn) || conn_at_request_limit(conn) || *conn->held_back > 0;
}

/* Whether reading must stop: because of the backlog, because a request waits for earlier ones, or because a large frame
 * waits for the hub. */
static bool stalled(const struct conn *conn)
{
    return conn_backlogged(conn) || *conn->held || (conn->moving && conn->door->frame(conn) > CONN_LARGE_BYTES);
}

static void pause_reading(struct conn *conn)
{
    if (list_empty(&conn->paused)) {
        list_push_back(&conn->conns->paused, &conn->paused);
    }
}

static void on_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    struct conn *conn = data;
    int rv;

    if (conn->probe.has_begun) {
        conn_probe_alloc(conn, base, len);
        return;
    }
    if (conn->close_at_ms != 0) {
        *base = conn->conns->discarded;
        *len = sizeof conn->conns->discarded;
        return;
    }
    *len = 0;
    if (!list_empty(&conn->serve)) {
        conn->reading = false; /* until its frames are handled */
        return;
    }
    *len = conn_kafka_lookahead(conn, base); /* only a read notices the end of the connection */
    if (*len > 0) {
        return;
    }
    if (conn->pending || stalled(conn) || starved(conn)) {
        conn->reading = false;
        conn->conns->counts.paused++;
        pause_reading(conn);
        env_wake(conn->conns->env);
        return;
    }
    rv = conn->door->alloc(conn, base, len);
    if (rv != 0) {
        *len = 0;
        conn_close(conn, "out of memory for its request");
    }
}

/* A client that has closed only its sending side waits for its answers. One that has closed both sides looks the same,
 * so long polls end now. */
static void end_when_answered(struct conn *conn)
{
    conn->door->end_waits(conn);
    if (conn->pending) {
        pause_reading(conn);
    } else if (conn->broken || (*conn->requests == 0 && !conn->write_busy && list_empty(&conn->out))) {
        conn_close(conn, conn->door->partial(conn) ? "the connection ended in the middle of a request" : NULL);
    }
}

void conn_touch(struct conn *conn)
{
    conn->last_ms = env_now_ms(conn->conns->env);
    list_remove(&conn->link);
    list_push_back(&conn->conns->open, &conn->link);
}

static void on_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct conn *conn = data;

    if (conn->probe.has_begun) {
        conn_probe_read(conn, n);
        return;
    }
    if (n < 0 && !conn->pending) {
        conn_close(conn, n == -ERR_TLS ? conn->io->why : NULL);
        return;
    }
    if (n <= 0) {
        conn->ended = true; /* what the client sent before still counts */
        conn->broken = n < 0;
        conn->reading = false;
        conn_go_on(conn);
        return;
    }
    if (!conn_gate_received(conn, (size_t)n)) {
        return;
    }
    conn_touch(conn);
    conn->conns->counts.bytes_in += (uint64_t)n;
    conn->moved += (uint64_t)n;
    if (conn->close_at_ms == 0) {
        conn->door->commit(conn, (size_t)n);
        conn_received(conn);
    }
}

static size_t on_missing(void *data)
{
    const struct conn *conn = data;
    return conn->close_at_ms == 0 ? conn->door->missing(conn) : 0;
}

const struct stream_ops conn_ops = {
    .io = {.alloc = on_alloc, .read = on_read},
    .context = conn_gate_context,
    .opened = conn_gate_opened,
    .missing = on_missing,
};

/* ---- sending ----------------------------------------------------------------------------------------------------- */

/* Copy @a behind the newest answer that waits, if both are plain bytes and there is room. So the small answers of a turn
 * take one buffer and one iovec. */
static bool append_to_last(struct conn *conn, const struct service_answer *a)
{
    if (list_empty(&conn->out) || a->n_iov != 1 || a->fetch != NULL) {
        return false;
    }
    struct service_answer *last = list_entry(conn->out.prev, struct service_answer, link);
    if (last->n_iov != 1 || last->fetch != NULL || a->bytes > last->head->capacity - last->bytes) {
        return false;
    }
    assert(last->iov[0].iov_base == last->head->data && last->iov[0].iov_len == last->bytes);
    memcpy(last->head->data + last->bytes, a->iov[0].iov_base, a->bytes);
    last->bytes += a->bytes;
    last->iov[0].iov_len = last->bytes;
    return true;
}

void conn_send(struct conn *conn, struct service_answer *r)
{
    if (r == NULL) {
        conn->doomed = true;
    } else {
        *conn->out_bytes += r->bytes;
        conn_place_answered(conn);
        if (append_to_last(conn, r)) {
            service_answer_release(r);
        } else {
            list_push_back(&conn->out, &r->link);
        }
    }
    if (conn->who->failed) {
        conn_expel_soon(conn->conns);
    }
    conn_wake(conn);
}

static void written(struct env_write *write, int status)
{
    struct conn *conn = container_of(write, struct conn, write);
    struct list *pos;

    conn->write_busy = false;
    conn->moved += status == 0 ? conn->write_bytes : 0;
    while ((pos = list_pop_front(&conn->writing)) != NULL) {
        struct service_answer *r = list_entry(pos, struct service_answer, link);
        if (r == conn->partial && status == 0) {
            list_push_front(&conn->out, &r->link);
            continue;
        }
        *conn->out_bytes -= r->bytes;
        conn->conns->counts.bytes_out += status == 0 ? r->bytes : 0;
        service_answer_release(r);
    }
    if (conn->closed) {
        return;
    }
    if (status != 0) {
        conn_close(conn, NULL);
        return;
    }
    conn->last_ms = env_now_ms(conn->conns->env);
    conn_wake(conn); /* send more answers, or read again */
}

/* Send the answers of this turn in one write. */
void conn_flush(struct conn *conn)
{
    size_t left = buf_pool_is_short(conn->conns->params.pool) ? CONN_WRITE_SHORT_MAX_BYTES : CONN_WRITE_MAX_BYTES;
    struct iovec iov[ENV_IOV_MAX];
    uint32_t n = 0;
    struct list *pos;

    if (conn->write_busy || list_empty(&conn->out)) {
        return;
    }
    conn->write_bytes = 0;
    while (n < ENV_IOV_MAX && left > 0 && (pos = list_pop_front(&conn->out)) != NULL) {
        struct service_answer *r = list_entry(pos, struct service_answer, link);
        uint32_t i = r == conn->partial ? conn->partial_iov : 0;
        size_t offset = r == conn->partial ? conn->partial_offset : 0;
        while (i < r->n_iov && n < ENV_IOV_MAX && left > 0) {
            size_t rest = r->iov[i].iov_len - offset;
            size_t size = rest < left ? rest : left;
            iov[n++] = (struct iovec){(uint8_t *)r->iov[i].iov_base + offset, size};
            left -= size;
            conn->write_bytes += size;
            offset = size < rest ? offset + size : 0;
            i += size == rest;
        }
        list_push_back(&conn->writing, &r->link);
        conn->partial = i < r->n_iov ? r : NULL;
        conn->partial_iov = i;
        conn->partial_offset = offset;
    }
    conn->write_busy = true;
    stream_write(conn->io, &conn->write, iov, n);
}

/* ---- turns and time ---------------------------------------------------------------------------------------------------- */

static void resume_reading(struct conn *conn)
{
    if (!conn->reading) {
        conn->reading = true;
        /* the idle time begins now, because the client was not being read */
        conn->last_ms = env_now_ms(conn->conns->env);
        stream_resume(conn->io);
    }
}

void conn_go_on(struct conn *conn)
{
    uint8_t *unused;

    if (conn->closed || conn->delegate != NULL || !list_empty(&conn->serve)) {
        return;
    }
    if (conn->pending && !stalled(conn)) {
        conn_serve_later(conn);
    } else if (conn->ended) {
        end_when_answered(conn);
    } else if (conn->pending || (!conn->reading && (stalled(conn) || starved(conn)))) {
        pause_reading(conn);
        if (conn_kafka_lookahead(conn, &unused) > 0) {
            resume_reading(conn);
        }
    } else {
        list_remove(&conn->paused);
        resume_reading(conn);
    }
}

/* Something that the connection may have waited for has happened. */
static void woken(struct conn *conn)
{
    if (conn->closed || conn_move_if_quiet(conn)) {
        return;
    }
    if (conn->doomed) {
        conn_close(conn, conn->doom != NULL ? conn->doom : "out of memory for an answer");
    } else if (*conn->held) {
        conn_serve_later(conn); /* only the session knows whether the request may begin */
    } else {
        conn_go_on(conn);
    }
}

/* Large frames go on in the order in which they came to wait: a smaller one does not overtake. */
static void go_on_paused(struct conns *c)
{
    bool one_waits = false;

    list_for_each_safe (at, &c->paused) {
        struct conn *conn = list_entry(at, struct conn, paused);
        bool large = conn->door->frame(conn) > CONN_LARGE_BYTES && !stalled(conn);
        if (!large || !one_waits) {
            conn_go_on(conn);
            one_waits = one_waits || (large && !list_empty(at));
        }
    }
}

/* Call it after go_on_paused(). The pool cannot tell, because another thread may have freed the memory since. */
static bool any_waits_for_memory(const struct conns *c)
{
    list_for_each (pos, &c->paused) {
        if (!stalled(list_entry(pos, struct conn, paused))) {
            return true;
        }
    }
    return false;
}

void conn_turn(struct env_hook *hook)
{
    struct conns *c = container_of(hook, struct conns, hook);
    struct list dirty;
    struct list *pos;

    if (!c->on_thread) {
        conn_expel_watch(c);
    }
    if (!list_empty(&c->delegated) && !c->closing) {
        service_thread_publish(c->service);
    }
    list_init(&dirty);
    list_splice_back(&dirty, &c->dirty);
    while ((pos = list_pop_front(&dirty)) != NULL) {
        struct conn *conn = list_entry(pos, struct conn, dirty);
        conn_count_requests(conn);
        conn_flush(conn);
        woken(conn);
    }
    io_threads_send(c->params.io);
    if (!list_empty(&c->paused) && (c->promised_bytes == 0 || !conn_over_budget(c))) {
        go_on_paused(c);
    }
    if (c->on_thread && !timer_active(&c->retry) && any_waits_for_memory(c)) {
        env_timer_start(c->env, &c->retry, RETRY_MS);
    }
}

void conn_sweep(struct timer *timer)
{
    struct conns *c = container_of(timer, struct conns, sweep);
    uint64_t now_ms = env_now_ms(c->env);
    uint64_t stall_ms = conn_over_budget(c) ? CONN_STALL_SHORT_TIMEOUT_MS : CONN_STALL_TIMEOUT_MS;
    conn_delegate_sweep(c);
    list_for_each_safe(pos, &c->open)
    {
        struct conn *conn = list_entry(pos, struct conn, link);
        if (conn->delegate != NULL) {
            continue;
        }
        if (conn->frame_ms != 0 && conn->reading && !stalled(conn) && now_ms - conn->last_ms > stall_ms) {
            c->counts.timed_out++;
            conn_close(conn, "a request began, but its rest did not arrive");
        } else if (c->params.idle_timeout_ms != 0 && (*conn->requests == 0 || conn->write_busy) &&
                   now_ms - conn->last_ms > c->params.idle_timeout_ms) {
            c->counts.timed_out++;
            conn_close(conn, conn->write_busy ? "the client does not read its answers" : "idle");
        } else if (conn->frame_ms == 0 && now_ms - conn->last_ms > CONN_TRIM_MS && conn->reading) {
            conn->door->trim(conn);
        } else if (!conn->reading && now_ms - conn->last_ms > CONN_UNREAD_POLL_MS) {
            conn->door->end_waits(conn); /* if the client is gone, the write of their answers fails */
        }
    }
    if (!c->on_thread) {
        conn_gate_sweep(c);
    }
    conn_reconnect_sweep(c);
    conn_share_sweep(c);
    if (c->lines_left_out > 0) {
        log_event(c->env->logger, LOG_WARN, "clients_closed", "not_logged=%u", c->lines_left_out);
        c->lines_left_out = 0;
    }
    if (++c->sweeps % CONN_MEMORY_SWEEPS == 0 && !c->on_thread) {
        conn_give_memory_back(c);
    }
    /* Memory may have been freed by something other than clients. */
    env_wake(c->env);
    env_timer_start(c->env, timer, CONN_SWEEP_MS);
}

void conn_init(struct conn *conn, struct conns *c, const struct conn_door *door)
{
    conn->conns = c;
    conn->door = door;
    conn->write.done = written;
    list_init(&conn->link);
    list_init(&conn->dirty);
    list_init(&conn->paused);
    list_init(&conn->serve);
    list_init(&conn->stranger);
    list_init(&conn->newcomer);
    list_init(&conn->entry.link);
    list_init(&conn->out);
    list_init(&conn->writing);
}

void conn_enter(struct conn *conn)
{
    conn_touch(conn);
    conn->opened_ms = conn->last_ms;
    conn_place_take(conn);
    conn->conns->stats.open++;
}

void conn_accept(struct env_listener *listener, void *data, struct env_conn *socket)
{
    struct conn_listener *l = data;
    struct conns *c = l->conns;
    struct conn *conn;

    c->stats.accepted++;
    if (!conn_place_free(c, env_conn_peer(c->env, socket)) || (conn = calloc(1, sizeof *conn)) == NULL) {
        c->stats.refused++;
        env_conn_close(c->env, socket, NULL, NULL);
        return;
    }
    conn_init(conn, c, l->door);
    conn->io = &conn->stream;
    stream_accept(&conn->stream, &c->streams, socket, &conn_ops, conn);
    conn->door->open(conn, l->name);
    conn_enter(conn);
    conn->reading = true;
    conn_gate_init(conn, l->port);
}
