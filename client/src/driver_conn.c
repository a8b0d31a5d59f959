/* The connections of the driver: plain, with TLS, or to a socket in the file system. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/src/driver_uv.h"
#include "client/src/engine/conn.h"
#include "proto/base/address.h"
#include "proto/net/dialer.h"

/* The libuv side of one connection. Exists until its handle is closed. */
struct uv_conn {
    struct driver *driver;
    struct conn *conn;
    union {
        uv_tcp_t tcp;
        uv_pipe_t pipe; /* both begin with a uv_stream_t */
    };
    char host[CLIENT_ADDRESS_SIZE]; /* empty: it is a pipe, which needs no TLS */
    struct tls_session *tls;        /* NULL: plain */
    bool secure;                    /* the handshake is complete */
    bool answered;
    char why[ERRMSG_SIZE]; /* TLS has failed */
    uv_connect_t connect;  /* of a pipe */
    struct dialer *dialer; /* NULL once it has finished */
    struct dialer_target target;
    bool closing;
    int uv_err; /* why it ended */
};

struct uv_send {
    uv_write_t write;
    struct uv_conn *uc;
    struct buf *encrypted; /* may be NULL */
    bool last;             /* of the writes for one send of the engine */
};

_Static_assert(sizeof(uv_buf_t) == sizeof(struct iovec), "libuv writes with writev");
_Static_assert(offsetof(uv_buf_t, base) == offsetof(struct iovec, iov_base), "libuv writes with writev");

static const char no_name_server[] = "cannot resolve the name: no answer from a name server";

static int err_from_uv(int uv_err)
{
    switch (uv_err) {
    case 0:
        return 0;
    case UV_ENOMEM:
        return ERR_NOMEM;
    case UV_EOF:
    case UV_ECONNRESET:
    case UV_EPIPE:
    case UV_ECANCELED:
        return ERR_CLOSED;
    case UV_ECONNREFUSED:
        return ERR_REFUSED;
    case UV_EPROTO:
        return ERR_TLS;
    case UV_ETIMEDOUT:
        return ERR_TIMEOUT;
    default:
        return ERR_IO;
    }
}

/* A node that does not take a kind of connection cannot say so in it. It only closes it. */
static const char *reason_of(const struct uv_conn *uc)
{
    if (uc->why[0] != '\0') {
        return uc->why;
    }
    if (uc->uv_err == UV_EAI_AGAIN) {
        return no_name_server;
    }
    if (uc->uv_err == UV_EAI_NONAME || uc->uv_err == UV_EAI_NODATA) {
        return "cannot resolve the name: no such host";
    }
    if (uc->answered || err_from_uv(uc->uv_err) != ERR_CLOSED || uc->host[0] == '\0') {
        return uc->uv_err != 0 ? uv_strerror(uc->uv_err) : NULL;
    }
    return uc->tls == NULL ? "closed without an answer; does the listener require TLS?"
           : uc->secure    ? "closed after the TLS handshake; the node's log says why"
                           : "closed in the TLS handshake; is TLS off there, or has the node no valid certificate?";
}

/* Tell the engine that the connection has ended. */
static void conn_gone(struct uv_conn *uc)
{
    const char *reason = reason_of(uc);

    if (uc->tls != NULL) {
        driver_tls_end(uc->driver->tls, uc->conn->address, uc->tls);
    }
    if (uc->target.name != NULL && !uc->conn->was_ready) { /* another address may lead to a node that works */
        resolver_skip(uc->target.name, &uc->target.address);
    }
    engine_conn_down(uc->conn, driver_now_ns(), uc->uv_err != 0 ? err_from_uv(uc->uv_err) : ERR_CLOSED, reason);
    free(uc);
}

static void on_close(uv_handle_t *handle)
{
    conn_gone(handle->data);
}

static void conn_close(struct uv_conn *uc, int uv_err)
{
    if (uc->closing) {
        return;
    }
    uc->closing = true;
    uc->uv_err = uv_err;
    if (uc->dialer != NULL) {
        dialer_cancel(uc->dialer);
        uc->dialer = NULL;
    }
    uv_close((uv_handle_t *)&uc->tcp, on_close);
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct uv_conn *uc = handle->data;
    uint8_t *base;
    size_t length;

    if (uc->tls != NULL) {
        *buf = uv_buf_init((char *)uc->driver->tls->received, DRIVER_TLS_READ_BYTES);
        return;
    }
    if (uc->closing || engine_conn_read_alloc(uc->conn, &base, &length) != 0) {
        *buf = uv_buf_init(NULL, 0); /* read gives UV_ENOBUFS */
        return;
    }
    *buf = uv_buf_init((char *)base, length < INT32_MAX ? (unsigned)length : INT32_MAX);
}

static void on_write(uv_write_t *req, int status)
{
    struct uv_send *send = (struct uv_send *)(void *)req;

    if (status != 0) {
        conn_close(send->uc, status);
    } else if (send->last) {
        engine_conn_sent(send->uc->conn);
    }
    buf_release(send->encrypted);
    free(send);
}

/* Takes over @encrypted. If the connection is closing, engine_conn_down() settles what was sent. */
static void write_bytes(struct uv_conn *uc, const struct iovec *iov, unsigned count, struct buf *encrypted, bool last)
{
    struct uv_send *send = uc->closing ? NULL : malloc(sizeof *send);
    int rv = UV_ENOMEM;

    if (send != NULL) {
        *send = (struct uv_send){.uc = uc, .encrypted = encrypted, .last = last};
        rv = uv_write(&send->write, (uv_stream_t *)&uc->tcp, (const uv_buf_t *)(const void *)iov, count, on_write);
    }
    if (rv != 0) {
        buf_release(encrypted);
        free(send);
        conn_close(uc, rv);
    }
}

static void write_encrypted(struct uv_conn *uc, bool last)
{
    struct iovec bytes;
    struct buf *encrypted = tls_take(uc->tls, &bytes);

    if (encrypted != NULL) {
        write_bytes(uc, &bytes, 1, encrypted, last);
    }
}

static void shake_hands(struct uv_conn *uc)
{
    int rv = tls_openssl.handshake(uc->tls, uc->why);

    write_encrypted(uc, false);
    if (rv == 0) {
        uc->secure = true;
        engine_conn_up(uc->conn, driver_now_ns());
    } else if (rv != ERR_BUSY) {
        conn_close(uc, UV_EPROTO);
    }
}

static void commit(struct uv_conn *uc, size_t n)
{
    uc->answered = true;
    engine_conn_read_commit(uc->conn, n, driver_now_ns());
}

static void decrypt(struct uv_conn *uc, size_t size)
{
    size_t room = 0;
    size_t n = 0;
    uint8_t *base;

    uc->tls->in = uc->driver->tls->received;
    uc->tls->in_size = size;
    if (!uc->secure) {
        shake_hands(uc);
    }
    while (uc->secure && !uc->closing && !uc->conn->down_wanted && n == room) {
        int rv = engine_conn_read_alloc(uc->conn, &base, &room);
        n = 0;
        rv = rv != 0 ? rv : tls_openssl.read(uc->tls, base, room, &n, uc->why);
        if (n > 0) {
            commit(uc, n);
        }
        if (rv != 0) {
            conn_close(uc, rv == ERR_CLOSED ? UV_EOF : rv == ERR_TLS ? UV_EPROTO : UV_ENOMEM);
        }
    }
    uc->tls->in_size = 0;
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    struct uv_conn *uc = stream->data;

    if (n < 0) {
        conn_close(uc, (int)n);
    } else if (n > 0 && !uc->closing && uc->tls != NULL) {
        decrypt(uc, (size_t)n);
    } else if (n > 0 && !uc->closing) {
        commit(uc, (size_t)n);
    }
}

static void connected(struct uv_conn *uc, int status)
{
    int rv;

    if (status != 0) {
        conn_close(uc, status);
        return;
    }
    if (uc->host[0] != '\0') {
        uv_tcp_nodelay(&uc->tcp, 1);
    }
    rv = uv_read_start((uv_stream_t *)&uc->tcp, on_alloc, on_read);
    if (rv != 0) {
        conn_close(uc, rv);
        return;
    }
    if (uc->driver->tls == NULL || uc->host[0] == '\0') {
        engine_conn_up(uc->conn, driver_now_ns());
        return;
    }
    uc->tls = driver_tls_begin(uc->driver->tls, uc->conn->address, uc->host);
    if (uc->tls == NULL) {
        conn_close(uc, UV_ENOMEM);
        return;
    }
    uc->tls->pool = uc->driver->engine.pool;
    shake_hands(uc);
}

static void on_pipe_connected(uv_connect_t *req, int status)
{
    struct uv_conn *uc = req->data;

    if (!uc->closing) {
        connected(uc, status);
    }
}

static void on_dialed(void *data, int fd, const struct dialer_target *target)
{
    struct uv_conn *uc = data;
    int rv = fd;

    uc->dialer = NULL;
    if (fd >= 0) {
        uc->target = *target;
        rv = uv_tcp_open(&uc->tcp, fd);
        if (rv != 0) {
            close(fd);
        }
    }
    connected(uc, rv);
}

/* A node must not be able to send a client to a file of the client's own machine. */
static bool named_by_user(const struct driver *d, const char *address)
{
    for (unsigned i = 0; i < d->engine.config.bootstrap_count; i++) {
        if (strcmp(d->engine.config.bootstrap[i], address) == 0) {
            return true;
        }
    }
    return false;
}

int driver_connect(struct client_io *io, struct conn *conn, const char *address)
{
    struct driver *d = container_of(io, struct driver, io);
    char host[CLIENT_ADDRESS_SIZE];
    char port[8];
    const char *path = named_by_user(d, address) ? address_path(address) : NULL;
    struct uv_conn *uc;

    if (path == NULL && !address_split(address, host, sizeof host, port, sizeof port)) {
        return ERR_INVALID;
    }
    uc = calloc(1, sizeof *uc);
    if (uc == NULL) {
        return ERR_NOMEM;
    }
    uc->driver = d;
    uc->conn = conn;
    uc->connect.data = uc;
    if (path != NULL) {
        uv_pipe_init(&d->loop, &uc->pipe, 0);
        uc->pipe.data = uc;
        engine_conn_set_driver(conn, uc);
        uv_pipe_connect(&uc->connect, &uc->pipe, path, on_pipe_connected);
        return 0;
    }
    strcpy(uc->host, host);
    uc->dialer = dialer_start(&d->resolver, host, (uint16_t)strtoul(port, NULL, 10), on_dialed, uc);
    if (uc->dialer == NULL) {
        free(uc);
        return ERR_NOMEM;
    }
    uv_tcp_init(&d->loop, &uc->tcp); /* makes no socket yet, so it cannot fail */
    uc->tcp.data = uc;
    engine_conn_set_driver(conn, uc);
    return 0;
}

void driver_send(struct client_io *io, struct conn *conn, const struct iovec *iov, unsigned count)
{
    struct uv_conn *uc = engine_conn_driver(conn);
    struct iovec copy[CONN_IOV_MAX];
    struct iovec *rest = copy;
    size_t n = count;

    if (uc->tls == NULL) {
        write_bytes(uc, iov, count, NULL, true);
        return;
    }
    memcpy(copy, iov, count * sizeof *iov);
    while (n > 0 && !uc->closing) {
        if (tls_write(uc->tls, &rest, &n, DRIVER_TLS_WRITE_BYTES) != 0) {
            conn_close(uc, UV_ENOMEM);
        }
        write_encrypted(uc, n == 0);
    }
}

const char *driver_delay(struct client_io *io, const struct conn *conn)
{
    const struct uv_conn *uc = engine_conn_driver(conn);

    return uc->dialer != NULL && dialer_is_resolving(uc->dialer) ? no_name_server : NULL;
}

void driver_close(struct client_io *io, struct conn *conn)
{
    conn_close(engine_conn_driver(conn), 0);
}
