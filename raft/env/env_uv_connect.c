/* Opens connections, within a time limit. proto/net finds an address of the host that answers. */
#include <stdlib.h>

#include "raft/env/env_uv_impl.h"

/* One call of env_connect(). */
struct connect {
    struct env_uv *e;
    struct list link;
    env_connect_cb cb;
    void *data;
    uint16_t port;
    struct timer timeout;
    struct dialer *dialer;
};

static void report(struct connect *c, int status, struct env_conn *conn)
{
    env_connect_cb cb = c->cb;
    struct env *env = &c->e->env;
    void *data = c->data;
    timers_stop(&env->timers, &c->timeout);
    list_remove(&c->link);
    free(c);
    cb(env, data, status, conn);
}

static void on_dialed(void *data, int fd, const struct dialer_target *target)
{
    struct connect *c = data;
    struct env_conn *conn = NULL;
    if (fd < 0) {
        report(c, env_uv_err(fd), NULL);
        return;
    }
    union net_address peer = target->address;
    net_address_set_port(&peer, c->port);
    int rv = env_uv_conn_adopt(c->e, fd, &peer.any, &conn);
    if (rv == 0) {
        conn->unanswered = *target;
    }
    report(c, rv, conn);
}

static void on_timeout(struct timer *timer)
{
    struct connect *c = container_of(timer, struct connect, timeout);
    int status = dialer_is_resolving(c->dialer) ? ERR_NOT_FOUND : ERR_TIMEOUT;
    dialer_cancel(c->dialer);
    report(c, status, NULL);
}

int env_uv_connect(struct env *env, const char *address, env_connect_cb cb, void *data)
{
    struct env_uv *e = env_uv_of(env);
    char host[ENV_ADDRESS_MAX];
    uint16_t port;
    int rv = env_uv_address_split(address, host, &port);
    if (rv != 0) {
        return rv;
    }
    struct connect *c = calloc(1, sizeof *c);
    if (c == NULL) {
        return ERR_NOMEM;
    }
    *c = (struct connect){.e = e, .cb = cb, .data = data, .port = port};
    c->dialer = dialer_start(&e->resolver, host, port, on_dialed, c);
    if (c->dialer == NULL) {
        free(c);
        return ERR_NOMEM;
    }
    timer_init(&c->timeout, on_timeout);
    env_timer_start(env, &c->timeout, ENV_CONNECT_TIMEOUT_MS);
    list_push_back(&e->connects, &c->link);
    return 0;
}

/* An attempt cannot be cancelled, so an owner that has closed frees it in the callback. */
void env_uv_connects_cancel(struct env_uv *e)
{
    while (!list_empty(&e->connects)) {
        struct connect *c = list_entry(e->connects.next, struct connect, link);
        dialer_cancel(c->dialer);
        report(c, ERR_SHUTDOWN, NULL);
    }
    resolver_close(&e->resolver);
}
