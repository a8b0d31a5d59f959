/* Open connections: reads into the owner's memory, writes (directly, if the socket accepts the data), and closes. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "raft/env/env_progress.h"
#include "raft/env/env_uv_impl.h"
#include "raft/env/env_uv_segments.h"

#define REST_ON_STACK_MAX 64 /* the rest of a partial write needs no allocation up to this many iovecs */

/* Stored in env_write.impl. */
struct write_impl {
    uv_write_t req;
    struct env_uv_deferred deferred;
    struct env_conn *conn;
    int status;
};

static_assert(sizeof(struct write_impl) <= sizeof(((struct env_write *)0)->impl), "env_write.impl is too small");
static_assert(sizeof(uv_buf_t) == sizeof(struct iovec) && offsetof(uv_buf_t, base) == offsetof(struct iovec, iov_base) &&
                  offsetof(uv_buf_t, len) == offsetof(struct iovec, iov_len),
              "uv_buf_t is an iovec by another name");

static struct env_conn *conn_new(struct env_uv *e)
{
    struct env_conn *conn = calloc(1, sizeof *conn);
    if (conn == NULL) {
        return NULL;
    }
    conn->e = e;
    uv_tcp_init(&e->loop, &conn->tcp); /* makes no socket yet, cannot fail */
    list_push_back(&e->conns, &conn->link);
    return conn;
}

/* TCP doubles its pause after each lost packet. After a cut of 3.2 s, a link would stay silent for 3 s more, which
 * breaks I5. Linux 6.15 can limit the pause; older ones can only keep it short while few packets are under way.
 * With the limit, the kernel gives a connection up after about 15 s without any answer. */
static void resend_soon(struct env_conn *conn)
{
    const int rto_max_option = 44; /* TCP_RTO_MAX_MS */
    const int rto_max_ms = 1000;   /* the least that Linux takes */
    const int on = 1;
    uv_os_fd_t fd;

    if (uv_fileno((uv_handle_t *)&conn->tcp, &fd) == 0) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, &on, sizeof on);
        (void)setsockopt(fd, IPPROTO_TCP, rto_max_option, &rto_max_ms, sizeof rto_max_ms);
    }
}

/* Load balancers and NAT gateways silently drop a connection that is idle for a few minutes (4 at Azure), but by
 * default Linux sends its first probe after two hours. A lower net.ipv4.tcp_keepalive_time stays in effect. */
static void enable_keepalive(int fd)
{
    const int idle_max_s = 120;
    const int on = 1;
    int idle_s = 0;
    socklen_t size = sizeof idle_s;

    if (getsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, &size) == 0 && idle_s > idle_max_s) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_max_s, sizeof idle_max_s);
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
}

/* Owns @fd from now on, also on failure. */
int env_uv_conn_adopt(struct env_uv *e, int fd, const struct sockaddr *peer, struct env_conn **out)
{
    struct env_conn *conn = conn_new(e);
    if (conn == NULL) {
        close(fd);
        return ERR_NOMEM;
    }
    int rv = uv_tcp_open(&conn->tcp, fd);
    if (rv != 0) {
        close(fd);
        env_uv_conn_close(conn, NULL, NULL);
        return env_uv_err(rv);
    }
    uv_tcp_nodelay(&conn->tcp, 1);
    resend_soon(conn);
    enable_keepalive(fd);
    env_uv_address_format(peer, conn->peer, sizeof conn->peer);
    *out = conn;
    return 0;
}

int env_uv_adopt(struct env *env, int fd, struct env_conn **out)
{
    const struct sockaddr_storage peer = {.ss_family = AF_UNIX};
    return env_uv_conn_adopt(env_uv_of(env), fd, (const struct sockaddr *)&peer, out);
}

/* ---- reading ---- */

static void on_closed(uv_handle_t *handle);

/* libuv calls the read callback directly after this one, so reading must not be stopped in between. If the owner closes
 * or stops inside its alloc callback, this is only noted. libuv gets an empty buffer, calls back with UV_ENOBUFS, and
 * the close or stop is done there. */
static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct env_conn *conn = container_of(handle, struct env_conn, tcp);
    uint8_t *base = NULL;
    size_t len = 0;
    conn->in_alloc = true;
    conn->callbacks->alloc(conn, conn->data, &base, &len);
    conn->in_alloc = false;
    if (conn->closing || !conn->reading) {
        len = 0;
    }
    buf->base = (char *)base;
    buf->len = len;
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct env_conn *conn = container_of(stream, struct env_conn, tcp);
    if (n == UV_ENOBUFS) { /* the owner has no memory: pause; or see on_alloc() */
        if (conn->closing) {
            uv_close((uv_handle_t *)&conn->tcp, on_closed);
        } else {
            conn->reading = false;
            uv_read_stop(stream);
        }
        return;
    }
    if (n == 0) {
        return;
    }
    if (n < 0) {
        env_uv_conn_read_stop(conn);
        conn->ended = true;
        n = n == UV_EOF ? 0 : -(ssize_t)env_uv_err((int)n);
    } else {
        conn->unanswered.name = NULL;
    }
    conn->callbacks->read(conn, conn->data, n);
    env_progress(&conn->e->env);
}

void env_uv_conn_read_start(struct env_conn *conn, const struct env_conn_callbacks *callbacks, void *data)
{
    assert(!conn->closing);
    conn->callbacks = callbacks;
    conn->data = data;
    if (conn->reading || conn->ended) {
        return;
    }
    conn->reading = true;
    if (!conn->in_alloc) {
        int rv = uv_read_start((uv_stream_t *)&conn->tcp, on_alloc, on_read);
        assert(rv == 0); /* it can only fail for a handle that is not open */
        (void)rv;
    }
}

void env_uv_conn_read_stop(struct env_conn *conn)
{
    if (conn->reading && !conn->in_alloc) {
        uv_read_stop((uv_stream_t *)&conn->tcp);
    }
    conn->reading = false;
}

/* ---- writing ---- */

static void run_write_done(struct env_uv_deferred *deferred)
{
    struct write_impl *impl = container_of(deferred, struct write_impl, deferred);
    struct env_write *write = container_of(impl, struct env_write, impl);
    impl->conn->writes--;
    write->done(write, impl->status);
}

/* Every write ends here, for whatever reason, so that the callbacks stay in order. */
static void finish_write(struct write_impl *impl, int status)
{
    impl->status = status;
    impl->deferred.run = run_write_done;
    env_uv_defer(impl->conn->e, &impl->deferred);
}

static void on_written(uv_write_t *req, int status)
{
    struct write_impl *impl = container_of(req, struct write_impl, req);
    if (status != 0 && impl->conn->broken == 0) {
        impl->conn->broken = env_uv_err(status);
    }
    finish_write(impl, status == 0 ? 0 : env_uv_err(status));
}

/* Give the rest of the data, from byte @skip on, to libuv, which waits until the socket is writable. */
static int write_rest(struct env_conn *conn, struct write_impl *impl, const struct iovec *iov, size_t n_iov, size_t skip)
{
    uv_buf_t stack[REST_ON_STACK_MAX];
    uv_buf_t *rest = stack;
    while (skip >= iov->iov_len) { /* this ends, because @skip is less than the total size */
        skip -= iov->iov_len;
        iov++;
        n_iov--;
    }
    if (n_iov > REST_ON_STACK_MAX) {
        rest = malloc(n_iov * sizeof rest[0]);
        if (rest == NULL) {
            return ERR_NOMEM;
        }
    }
    memcpy(rest, iov, n_iov * sizeof rest[0]);
    rest[0].base += skip;
    rest[0].len -= skip;
    int rv = uv_write(&impl->req, (uv_stream_t *)&conn->tcp, rest, (unsigned)n_iov, on_written); /* copies @rest */
    if (rest != stack) {
        free(rest);
    }
    return rv == 0 ? 0 : env_uv_err(rv);
}

void env_uv_conn_write(struct env_conn *conn, struct env_write *write, const struct iovec *iov, size_t n_iov)
{
    struct write_impl *impl = (struct write_impl *)(void *)write->impl;
    size_t size = 0;
    size_t written = 0;
    int rv;
    impl->conn = conn;
    conn->writes++;
    for (size_t i = 0; i < n_iov; i++) {
        size += iov[i].iov_len;
    }
    rv = conn->closing ? ERR_CLOSED : conn->broken;
    if (rv != 0 || size == 0) {
        finish_write(impl, rv);
        return;
    }
    if (uv_stream_get_write_queue_size((uv_stream_t *)&conn->tcp) == 0) {
        const uv_buf_t *bufs = (const uv_buf_t *)(const void *)iov;
        rv = uv_try_write((uv_stream_t *)&conn->tcp, bufs, (unsigned)n_iov); /* writes at most ENV_IOV_MAX of them */
        if (rv > 0 && (size_t)rv == size) {
            finish_write(impl, 0);
            return;
        }
        if (rv < 0 && rv != UV_EAGAIN) {
            conn->broken = env_uv_err(rv);
            finish_write(impl, conn->broken);
            return;
        }
        written = rv < 0 ? 0 : (size_t)rv;
    }
    rv = write_rest(conn, impl, iov, n_iov, written);
    if (rv != 0) {
        conn->broken = rv; /* maybe half a frame was sent: nothing may follow it */
        finish_write(impl, rv);
    }
}

const char *env_uv_conn_peer(struct env_conn *conn)
{
    return conn->peer;
}

struct env_segments env_uv_conn_segments(struct env_conn *conn)
{
    uv_os_fd_t fd;

    return uv_fileno((uv_handle_t *)&conn->tcp, &fd) == 0 ? env_socket_segments(fd) : (struct env_segments){0};
}

/* ---- closing ---- */

static void run_closed(struct env_uv_deferred *deferred)
{
    struct env_conn *conn = container_of(deferred, struct env_conn, closed_deferred);
    env_closed_cb closed = conn->closed;
    void *data = conn->closed_data;
    list_remove(&conn->link);
    free(conn);
    if (closed != NULL) {
        closed(data);
    }
}

/* libuv has cancelled the unfinished writes before this. Their callbacks are earlier in the queue. */
static void on_closed(uv_handle_t *handle)
{
    struct env_conn *conn = container_of(handle, struct env_conn, tcp);
    if (conn->e->dead) {
        return; /* freed with the loop */
    }
    env_uv_defer(conn->e, &conn->closed_deferred);
}

void env_uv_conn_close(struct env_conn *conn, env_closed_cb cb, void *data)
{
    assert(!conn->closing);
    if (conn->unanswered.name != NULL && conn->callbacks != NULL) { /* its owner waited for an answer in vain */
        resolver_skip(conn->unanswered.name, &conn->unanswered.address);
    }
    conn->closing = true;
    conn->reading = false;
    conn->closed = cb;
    conn->closed_data = data;
    conn->closed_deferred.run = run_closed;
    if (!conn->in_alloc) {
        uv_close((uv_handle_t *)&conn->tcp, on_closed);
    }
}

/* ---- moving to another loop ---- */

/* libuv cannot move a handle, and closes its descriptor with it. So a second descriptor keeps the socket open. */
int env_uv_conn_detach(struct env_conn *conn, struct env_socket *out)
{
    uv_os_fd_t fd;

    assert(!conn->closing && !conn->in_alloc);
    if (conn->writes > 0) {
        return ERR_BUSY;
    }
    if (conn->ended || conn->broken != 0 || uv_fileno((uv_handle_t *)&conn->tcp, &fd) != 0) {
        return ERR_CLOSED;
    }
    out->impl.fd = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (out->impl.fd < 0) {
        return ERR_IO;
    }
    snprintf(out->peer, sizeof out->peer, "%s", conn->peer);
    conn->unanswered.name = NULL;
    env_uv_conn_close(conn, NULL, NULL);
    return 0;
}

int env_uv_socket_adopt(struct env *env, const struct env_socket *socket, struct env_conn **out)
{
    int rv = env_uv_adopt(env, socket->impl.fd, out);

    if (rv == 0) {
        snprintf((*out)->peer, sizeof (*out)->peer, "%.*s", (int)sizeof (*out)->peer - 1, socket->peer);
    }
    return rv;
}
