/* Listening sockets. They are accepted here and not by libuv, which can run in a busy loop when there are no file
 * descriptors. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "proto/base/address.h"
#include "raft/env/env_uv_impl.h"

struct env_listener {
    struct env_uv *e;
    struct list link;
    uv_poll_t poll;
    int fd; /* -1 once closed */
    env_accept_cb accept;
    void *data;
    struct timer pause; /* runs while there are no file descriptors for new connections */
    bool starved;       /* already logged */
    char address[64];
};

static void on_readable(uv_poll_t *handle, int status, int events);

static void resume(struct timer *timer)
{
    struct env_listener *listener = container_of(timer, struct env_listener, pause);
    uv_poll_start(&listener->poll, UV_READABLE, on_readable);
}

/* Stop polling for a while; the connections wait in the backlog. Otherwise this would be a busy loop, because they stay
 * ready. */
static void pause_accept(struct env_listener *listener, int errnum)
{
    struct env_uv *e = listener->e;
    if (!listener->starved) {
        listener->starved = true;
        log_event(e->env.logger, LOG_WARN, "accept_paused", "address=%s errno=%d hint=raise_the_limit_of_open_files",
                  listener->address, errnum);
    }
    uv_poll_stop(&listener->poll);
    env_timer_start(&e->env, &listener->pause, ENV_UV_ACCEPT_PAUSE_MS);
}

static void on_readable(uv_poll_t *handle, int status, int events)
{
    struct env_listener *listener = container_of(handle, struct env_listener, poll);
    for (int i = 0; i < ENV_UV_ACCEPT_BATCH_MAX && listener->fd >= 0; i++) {
        struct sockaddr_storage peer;
        struct env_conn *conn;
        socklen_t size = sizeof peer;
        int fd = accept4(listener->fd, (struct sockaddr *)&peer, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) {
            if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
                pause_accept(listener, errno);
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
static int resolve_here(const char *address, struct sockaddr_storage *out, char *errmsg)
{
    char host[ENV_ADDRESS_MAX];
    char port[6];
    int rv = env_uv_address_split(address, host, port);
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE,
                 "listen on '%.100s': not of the form host:port; examples: 127.0.0.1:9092, [::1]:9092, 0.0.0.0:9092",
                 address);
        return rv;
    }
    if (env_uv_address_numeric(host, port, out) == 0) {
        return 0;
    }
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    struct addrinfo *found;
    rv = getaddrinfo(host, port, &hints, &found);
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "listen on %.100s: cannot resolve the host (%s); use a name or number of this machine",
                 address, gai_strerror(rv));
        return ERR_NOT_FOUND;
    }
    memcpy(out, found->ai_addr, found->ai_addrlen);
    freeaddrinfo(found);
    return 0;
}

static int open_socket(const struct sockaddr *sa, int *out)
{
    int on = 1;
    int fd = socket(sa->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return errno;
    }
    /* Otherwise a restarted node could not listen while old connections are in TIME_WAIT. */
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(fd, sa, env_uv_address_size(sa)) != 0) {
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

/* With SO_REUSEADDR, an address can be bound twice until one socket listens. Between our own listeners this is a
 * mistake, so report it at once. */
static bool bound_here(const struct env_uv *e, const char *address)
{
    static const char *const everywhere[] = {"0.0.0.0:", "[::]:"};
    list_for_each(node, &e->listeners) {
        const struct env_listener *listener = list_entry(node, struct env_listener, link);
        const char *other = listener->address;
        bool overlap = strcmp(address, other) == 0;
        for (size_t i = 0; i < sizeof everywhere / sizeof everywhere[0]; i++) {
            size_t n = strlen(everywhere[i]);
            overlap = overlap || strncmp(address, everywhere[i], n) == 0 || strncmp(other, everywhere[i], n) == 0;
        }
        if (listener->fd >= 0 && overlap && strcmp(strrchr(address, ':'), strrchr(other, ':')) == 0) {
            return true;
        }
    }
    return false;
}

int env_uv_bind(struct env *env, const char *address, struct env_listener **out, char *errmsg)
{
    struct env_uv *e = env_uv_of(env);
    struct sockaddr_storage sa;
    socklen_t size = sizeof sa;
    const char *path = address_path(address);
    int rv = path != NULL ? 0 : resolve_here(address, &sa, errmsg);
    if (rv != 0) {
        return rv;
    }
    struct env_listener *listener = calloc(1, sizeof *listener);
    if (listener == NULL) {
        snprintf(errmsg, ERRMSG_SIZE, "listen on %.100s: out of memory", address);
        return ERR_NOMEM;
    }
    int errnum = path != NULL ? open_local(path, &listener->fd) : open_socket((const struct sockaddr *)&sa, &listener->fd);
    if (errnum != 0) {
        free(listener);
        return listen_error(address, errnum, errmsg);
    }
    getsockname(listener->fd, (struct sockaddr *)&sa, &size);
    env_uv_address_format((const struct sockaddr *)&sa, listener->address, sizeof listener->address);
    rv = path == NULL && bound_here(e, listener->address) ? -EADDRINUSE
                                                          : uv_poll_init(&e->loop, &listener->poll, listener->fd);
    if (rv != 0) {
        close(listener->fd);
        free(listener);
        return listen_error(address, -rv, errmsg);
    }
    listener->e = e;
    timer_init(&listener->pause, resume);
    list_push_back(&e->listeners, &listener->link);
    *out = listener;
    return 0;
}

/* With SO_REUSEADDR, two programs can bind the same port while neither listens. The second one fails here. */
int env_uv_listener_start(struct env_listener *listener, env_accept_cb accept, void *data, char *errmsg)
{
    if (listen(listener->fd, ENV_UV_BACKLOG) != 0) {
        return listen_error(listener->address, errno, errmsg);
    }
    listener->accept = accept;
    listener->data = data;
    uv_poll_start(&listener->poll, UV_READABLE, on_readable);
    return 0;
}

const char *env_uv_listener_address(struct env_listener *listener)
{
    return listener->address;
}

static void on_closed(uv_handle_t *handle)
{
    struct env_listener *listener = container_of(handle, struct env_listener, poll);
    list_remove(&listener->link);
    free(listener);
}

void env_uv_listener_close(struct env_listener *listener)
{
    assert(listener->fd >= 0);
    env_timer_stop(&listener->e->env, &listener->pause);
    uv_close((uv_handle_t *)&listener->poll, on_closed);
    close(listener->fd); /* libuv no longer uses it; the port is free at once */
    listener->fd = -1;
}

void env_uv_listeners_free(struct env_uv *e)
{
    struct list *node;
    while ((node = list_pop_front(&e->listeners)) != NULL) {
        struct env_listener *listener = list_entry(node, struct env_listener, link);
        timers_stop(&e->env.timers, &listener->pause);
        close(listener->fd);
        free(listener);
    }
}
