/* Shares the thread between clients: who has sent requests is served in turn.
 *
 * First the hosts take turns, so many connections from one host get no more than one from another. Then the connections
 * of a host take turns. Those with new requests and those that have more than fit into one visit alternate, so that a
 * client with one request does not wait behind many that send without a pause, and neither do these wait for ever. */
#include "node/conn/conn_internal.h"

/* An I/O thread has only short requests, so it handles those of one read together, without reading the clock between
 * them. They reach their shards in one message. */
#define THREAD_VISIT_MAX 64
#define THREAD_SERVE_MAX 512

static uint32_t serve_max(const struct conns *c)
{
    return c->on_thread ? THREAD_SERVE_MAX : CONN_SERVE_MAX;
}

/* Whether a visit that has handled @n requests is over. */
static bool visit_ends(const struct conns *c, uint32_t n, uint64_t end_ns)
{
    if (c->on_thread) {
        return n == THREAD_VISIT_MAX;
    }
    return n == CONN_SERVE_VISIT_MAX || (n > 0 && env_now_ns(c->env) >= end_ns);
}

void conn_serve_later(struct conn *conn)
{
    struct conns *c = conn->conns;

    if (!list_empty(&conn->serve)) {
        return;
    }
    list_remove(&conn->paused);
    list_push_back(&conn->host->fresh, &conn->serve);
    if (list_empty(&conn->host->waiting)) {
        list_push_back(&c->waiting, &conn->host->waiting);
    }
    env_wake(c->env);
}

void conn_serve_never(struct conn *conn)
{
    struct conn_host *host = conn->host;

    list_remove(&conn->serve);
    if (list_empty(&host->fresh) && list_empty(&host->busy)) {
        list_remove(&host->waiting);
    }
}

/* Pass complete frames to the session: at most a visit's share, and none beyond the client's backlog.
 * Returns how many. */
static uint32_t visit(struct conn *conn, uint64_t end_ns)
{
    char reason[ERRMSG_SIZE] = "";
    uint32_t n = 0;
    int rv = 0;

    conn->is_admitted = false;
    while (!conn->closed && rv == 0 && !conn_backlogged(conn) && !visit_ends(conn->conns, n, end_ns)) {
        rv = conn->conns->on_thread ? conn_delegate_next(conn, reason) : conn->door->next(conn, reason);
        n++;
    }
    if (conn->closed) {
        return n;
    }
    if (rv != 0 && rv != ERR_NOT_FOUND) {
        conn->conns->counts.malformed += rv == ERR_MALFORMED;
        conn_close(conn, reason);
        return n;
    }
    conn->pending = rv == 0 || *conn->held;
    conn_count_frame(conn);
    conn_count_requests(conn);
    if (!conn->door->partial(conn)) {
        conn->frame_ms = 0;
    } else if (conn->frame_ms == 0) {
        conn->frame_ms = conn->last_ms;
    }
    return n;
}

void conn_received(struct conn *conn)
{
    struct conns *c = conn->conns;

    conn->pending = true;
    if (list_empty(&c->waiting) && c->served < serve_max(c)) {
        c->served += visit(conn, env_now_ns(c->env) + CONN_SERVE_MAX_NS);
    }
    if (!conn->closed && conn->pending && !*conn->held && !conn_backlogged(conn)) {
        conn_serve_later(conn);
    }
}

static struct conn *next_conn(struct conn_host *host)
{
    struct list *from =
        list_empty(&host->fresh) || (host->turn_of_busy && !list_empty(&host->busy)) ? &host->busy : &host->fresh;
    host->turn_of_busy = from == &host->fresh;
    return list_entry(list_pop_front(from), struct conn, serve);
}

void conn_serve(struct env_hook *hook)
{
    struct conns *c = container_of(hook, struct conns, serve);
    uint64_t end_ns = list_empty(&c->waiting) ? 0 : env_now_ns(c->env) + CONN_SERVE_MAX_NS;
    uint32_t n = 0;

    c->served = 0;
    while (!list_empty(&c->waiting) && n < serve_max(c) && (n == 0 || env_now_ns(c->env) < end_ns)) {
        struct conn_host *host = list_entry(list_pop_front(&c->waiting), struct conn_host, waiting);
        struct conn *conn = next_conn(host);
        n += visit(conn, end_ns);
        if (!conn->closed && conn->pending && !*conn->held && !conn_backlogged(conn)) {
            list_push_back(&host->busy, &conn->serve);
        } else {
            conn_go_on(conn);
        }
        if (list_empty(&host->waiting) && !(list_empty(&host->fresh) && list_empty(&host->busy))) {
            list_push_back(&c->waiting, &host->waiting);
        }
    }
    if (!list_empty(&c->waiting)) {
        env_wake(c->env);
    }
}
