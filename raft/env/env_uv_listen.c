/* Listening sockets. They are accepted here and not by libuv, which can run in a busy loop when there are no file
 * descriptors. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "proto/base/address.h"
#include "raft/env/env_uv_impl.h"

#define RESOLVE_RETRY_MS 500
#define RESOLVE_TIMEOUT_MS 10000 /* a failing name server is asked again for this long */

struct listener_socket {
    struct env_listener *listener;
    uv_poll_t poll;
    int fd; /* -1 once closed */
    char address[64];
};

/* A name can have several addresses, and clients may pick any of them. So there is a socket for each. */
struct env_listener {
    struct env_uv *e;
    struct list link;
    env_accept_cb accept;
    void *data;
    struct timer pause; /* runs while there are no file descriptors for new connections */
    bool starved;       /* already logged */
    size_t n_sockets;
    size_t n_closed;
    struct listener_socket sockets[];
};

static _Atomic uint32_t accept_pauses;

uint32_t env_uv_accept_pauses(void)
{
    return accept_pauses;
}

static void on_readable(uv_poll_t *handle, int status, int events);

static void resume(struct timer *timer)
{
    struct env_listener *listener = container_of(timer, struct env_listener, pause);
    for (size_t i = 0; i < listener->n_sockets; i++) {
        uv_poll_start(&listener->sockets[i].poll, UV_READABLE, on_readable);
    }
}

/* Stop polling for a while; the connections wait in the backlog. Otherwise this would be a busy loop, because they stay
 * ready. */
static void pause_accept(struct listener_socket *s, int errnum)
{
    struct env_listener *listener = s->listener;
    struct env_uv *e = listener->e;
    if (!listener->starved) {
        listener->starved = true;
        log_event(e->env.logger, LOG_WARN, "accept_paused", "address=%s errno=%d hint=raise_the_limit_of_open_files",
                  s->address, errnum);
    }
    accept_pauses += errnum == EMFILE || errnum == ENFILE;
    uv_poll_stop(&s->poll);
    env_timer_start(&e->env, &listener->pause, ENV_UV_ACCEPT_PAUSE_MS);
}

static void on_readable(uv_poll_t *handle, int status, int events)
{
    struct listener_socket *s = container_of(handle, struct listener_socket, poll);
    struct env_listener *listener = s->listener;
    for (int i = 0; i < ENV_UV_ACCEPT_BATCH_MAX && s->fd >= 0; i++) {
        struct sockaddr_storage peer;
        struct env_conn *conn;
        socklen_t size = sizeof peer;
        int fd = accept4(s->fd, (struct sockaddr *)&peer, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) {
            if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
                pause_accept(s, errno);
                return;
            }
            if (errno == EAGAIN || errno == EWOULDBLOCK) {
                return;
            }
            continue; /* that connection died in the backlog */
        }
        listener->starved = false;
        if (env_uv_conn_adopt(listener->e, fd, (const struct sockaddr *)&peer, &conn) == 0) {
            listener->accept(listener, listener->data, conn); /* may close the listener */
        }
    }
}

/* Write one line that says why it failed and what to do. */
static int listen_error(const char *address, int errnum, char *errmsg)
{
    switch (errnum) {
    case EADDRINUSE:
        snprintf(errmsg, ERRMSG_SIZE, "listen on %.100s: another program uses this port; stop it or choose another port",
                 address);
        return ERR_EXISTS;
    case EACCES:
    case EPERM:
        snprintf(errmsg, ERRMSG_SIZE,
                 "listen on %.100s: not permitted; choose a port above 1023 or grant CAP_NET_BIND_SERVICE", address);
        return ERR_REFUSED;
    case EADDRNOTAVAIL:
        snprintf(errmsg, ERRMSG_SIZE,
                 "listen on %.100s: no interface of this machine has this address; use one it has, or 0.0.0.0", address);
        return ERR_NOT_FOUND;
    case EMFILE:
    case ENFILE:
        snprintf(errmsg, ERRMSG_SIZE, "listen on %.100s: too many open files; raise the limit (ulimit -n)", address);
        return ERR_BUSY;
    default:
        snprintf(errmsg, ERRMSG_SIZE, "listen on %.100s: %s", address, uv_strerror(-errnum));
        return ERR_IO;
    }
}

/* Only called at start-up, so it may block to resolve a name. */
static int resolve_here(const char *address, struct net_addresses **out, uint16_t *port, char *errmsg)
{
    char host[ENV_ADDRESS_MAX];
    uint64_t deadline_ns = uv_hrtime() + RESOLVE_TIMEOUT_MS * 1000000ull;
    int rv = env_uv_address_split(address, host, port);
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE,
                 "listen on '%.100s': not of the form host:port; examples: 127.0.0.1:9092, [::1]:9092, 0.0.0.0:9092",
                 address);
        return rv;
    }
    rv = net_resolve_blocking(host, out);
    while (rv == UV_EAI_AGAIN && uv_hrtime() < deadline_ns) {
        uv_sleep(RESOLVE_RETRY_MS);
        rv = net_resolve_blocking(host, out);
    }
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "listen on %.100s: cannot resolve the host (%s); use a name or number of this machine",
                 address, uv_strerror(rv));
        return ERR_NOT_FOUND;
    }
    return 0;
}

static int open_socket(const union net_address *address, int *out)
{
    int on = 1;
    int fd = socket(address->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return errno;
    }
    /* Otherwise a restarted node could not listen while old connections are in TIME_WAIT. */
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(fd, &address->any, net_address_size(address)) != 0) {
        int errnum = errno;
        close(fd);
        return errnum;
    }
    *out = fd;
    return 0;
}

/* A socket's address has only 108 bytes, so a longer path is reached through its open directory. */
static int bind_path(int fd, const char *path)
{
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    const char *name = strrchr(path, '/');
    char parent[ENV_PATH_MAX];
    int dir = -1;
    if (snprintf(sa.sun_path, sizeof sa.sun_path, "%s", path) >= (int)sizeof sa.sun_path && name != NULL) {
        snprintf(parent, sizeof parent, "%.*s", (int)(name - path), path);
        dir = open(parent, O_PATH | O_CLOEXEC);
        snprintf(sa.sun_path, sizeof sa.sun_path, "/proc/self/fd/%d%s", dir, name);
    }
    int errnum = bind(fd, (const struct sockaddr *)&sa, sizeof sa) == 0 ? 0 : errno;
    if (dir >= 0) {
        close(dir);
    }
    return errnum;
}

/* Nobody can connect before listen(), so the mode is set in time. */
static int open_local(const char *path, int *out)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return errno;
    }
    unlink(path);
    int errnum = bind_path(fd, path);
    if (errnum == 0 && chmod(path, 0600) != 0) {
        errnum = errno;
    }
    if (errnum != 0) {
        close(fd);
        return errnum;
    }
    *out = fd;
    return 0;
}

static bool overlap(const char *address, const char *other)
{
    static const char *const everywhere[] = {"0.0.0.0:", "[::]:"};
    bool same_host = strcmp(address, other) == 0;
    for (size_t i = 0; i < sizeof everywhere / sizeof everywhere[0]; i++) {
        size_t n = strlen(everywhere[i]);
        same_host = same_host || strncmp(address, everywhere[i], n) == 0 || strncmp(other, everywhere[i], n) == 0;
    }
    return same_host && strcmp(strrchr(address, ':'), strrchr(other, ':')) == 0;
}

/* With SO_REUSEADDR, an address can be bound twice until one socket listens. Between our own listeners this is a
 * mistake, so report it at once. */
static bool bound_here(const struct env_uv *e, const char *address)
{
    list_for_each(node, &e->listeners) {
        const struct env_listener *listener = list_entry(node, struct env_listener, link);
        for (size_t i = 0; i < listener->n_sockets; i++) {
            if (listener->sockets[i].fd >= 0 && overlap(address, listener->sockets[i].address)) {
                return true;
            }
        }
    }
    return false;
}

/* Owns the bound socket @fd from now on. Returns 0 or an errno. */
static int add_socket(struct env_listener *listener, int fd)
{
    struct listener_socket *s = &listener->sockets[listener->n_sockets];
    struct sockaddr_storage sa = {0};
    socklen_t size = sizeof sa;
    getsockname(fd, (struct sockaddr *)&sa, &size);
    env_uv_address_format((const struct sockaddr *)&sa, s->address, sizeof s->address);
    bool taken = sa.ss_family != AF_UNIX && bound_here(listener->e, s->address);
    int errnum = taken ? EADDRINUSE : -uv_poll_init(&listener->e->loop, &s->poll, fd);
    if (errnum != 0) {
        close(fd);
        return errnum;
    }
    s->listener = listener;
    s->fd = fd;
    listener->n_sockets++;
    return 0;
}

/* Leaves out the addresses that this machine does not have, such as ::1 where IPv6 is off. Returns 0 or an errno. */
static int bind_all(struct env_listener *listener, struct net_addresses *addresses, uint16_t port)
{
    for (size_t i = 0; i < addresses->n; i++) {
        int fd = -1;
        net_address_set_port(&addresses->items[i], port);
        int errnum = open_socket(&addresses->items[i], &fd);
        if (errnum == 0) {
            errnum = add_socket(listener, fd);
        }
        if (errnum == 0) { /* the port that the kernel chose for port 0 is that of all sockets */
            port = (uint16_t)strtoul(strrchr(listener->sockets[0].address, ':') + 1, NULL, 10);
        } else if (errnum != EADDRNOTAVAIL && errnum != EAFNOSUPPORT && errnum != EINVAL) {
            return errnum; /* EINVAL is a link-local address without its interface */
        }
    }
    return listener->n_sockets > 0 ? 0 : EADDRNOTAVAIL;
}

static int bind_local(struct env_listener *listener, const char *path)
{
    int fd = -1;
    int errnum = open_local(path, &fd);
    return errnum != 0 ? errnum : add_socket(listener, fd);
}

int env_uv_bind(struct env *env, const char *address, struct env_listener **out, char *errmsg)
{
    struct net_addresses *addresses = NULL;
    uint16_t port = 0;
    const char *path = address_path(address);
    int rv = path != NULL ? 0 : resolve_here(address, &addresses, &port, errmsg);
    if (rv != 0) {
        return rv;
    }
    size_t n = path != NULL ? 1 : addresses->n;
    struct env_listener *listener = calloc(1, sizeof *listener + n * sizeof listener->sockets[0]);
    if (listener == NULL) {
        free(addresses);
        snprintf(errmsg, ERRMSG_SIZE, "listen on %.100s: out of memory", address);
        return ERR_NOMEM;
    }
    listener->e = env_uv_of(env);
    timer_init(&listener->pause, resume);
    int errnum = path != NULL ? bind_local(listener, path) : bind_all(listener, addresses, port);
    free(addresses);
    if (listener->n_sockets == 0) {
        free(listener);
        return listen_error(address, errnum, errmsg);
    }
    list_push_back(&listener->e->listeners, &listener->link);
    if (errnum != 0) {
        env_uv_listener_close(listener);
        return listen_error(address, errnum, errmsg);
    }
    *out = listener;
    return 0;
}

/* With SO_REUSEADDR, two programs can bind the same port while neither listens. The second one fails here. */
int env_uv_listener_start(struct env_listener *listener, env_accept_cb accept, void *data, char *errmsg)
{
    for (size_t i = 0; i < listener->n_sockets; i++) {
        if (listen(listener->sockets[i].fd, ENV_UV_BACKLOG) != 0) {
            return listen_error(listener->sockets[i].address, errno, errmsg);
        }
    }
    listener->accept = accept;
    listener->data = data;
    resume(&listener->pause);
    return 0;
}

/* Callers decide by this address whether the port needs TLS and authentication. So it is a loopback address only if
 * all of them are. Among equals IPv4 comes first, which more clients can reach. */
const char *env_uv_listener_address(struct env_listener *listener)
{
    const char *best = listener->sockets[0].address;
    for (size_t i = 1; i < listener->n_sockets; i++) {
        const char *address = listener->sockets[i].address;
        bool equally_local = address_is_local(address) == address_is_local(best);
        if (equally_local ? best[0] == '[' && address[0] != '[' : address_is_local(best)) {
            best = address;
        }
    }
    return best;
}

static void on_closed(uv_handle_t *handle)
{
    struct env_listener *listener = container_of(handle, struct listener_socket, poll)->listener;
    listener->n_closed++;
    if (listener->n_closed == listener->n_sockets) {
        list_remove(&listener->link);
        free(listener);
    }
}

/* Accepted sockets inherit the sizes. A buffer that holds only one segment waits for a delayed acknowledgement after
 * each, and those of loopback have 64 KiB. So small buffers get smaller segments. */
void env_uv_listener_limit_buffers(struct env_listener *listener, uint32_t bytes)
{
    int size = (int)bytes;
    int segment = size < 4 * 1460 ? 1460 : size / 4;
    for (size_t i = 0; i < listener->n_sockets; i++) {
        if (size < 64 << 10) {
            (void)setsockopt(listener->sockets[i].fd, IPPROTO_TCP, TCP_MAXSEG, &segment, sizeof segment);
        }
        (void)setsockopt(listener->sockets[i].fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
        (void)setsockopt(listener->sockets[i].fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof size);
    }
}

void env_uv_listener_close(struct env_listener *listener)
{
    env_timer_stop(&listener->e->env, &listener->pause);
    for (size_t i = 0; i < listener->n_sockets; i++) {
        struct listener_socket *s = &listener->sockets[i];
        assert(s->fd >= 0);
        uv_close((uv_handle_t *)&s->poll, on_closed);
        close(s->fd); /* libuv no longer uses it; the port is free at once */
        s->fd = -1;
    }
}

void env_uv_listeners_free(struct env_uv *e)
{
    struct list *node;
    while ((node = list_pop_front(&e->listeners)) != NULL) {
        struct env_listener *listener = list_entry(node, struct env_listener, link);
        timers_stop(&e->env.timers, &listener->pause);
        for (size_t i = 0; i < listener->n_sockets; i++) {
            close(listener->sockets[i].fd);
        }
        free(listener);
    }
}
