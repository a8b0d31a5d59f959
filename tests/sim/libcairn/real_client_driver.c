/* Runs the client's engine on an environment: connections, one timer, and a turn of the engine at the end of each
 * turn of the loop. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/conn.h"
#include "client/src/engine/events.h"
#include "tests/sim/libcairn/real_client.h"

struct real_link {
    struct list link; /* of driver.links */
    struct real_driver *driver;
    struct conn *conn;       /* NULL: the engine knows that the connection has ended */
    struct env_conn *socket; /* NULL: not connected */
    bool connecting;
    bool closing; /* the engine gets nothing from it any more, except its end */
    bool down;    /* the end will be reported in the next turn */
    int err;
    struct list sends;
};

struct real_send {
    struct list link; /* of real_link.sends */
    struct real_link *owner;
    struct env_write write;
};

static void link_free(struct real_link *l)
{
    list_remove(&l->link);
    free(l);
}

static void link_gone(struct real_link *l)
{
    if (l->conn != NULL) {
        l->driver->drops++;
        engine_conn_down(l->conn, env_now_ns(l->driver->env), l->err != 0 ? l->err : ERR_CLOSED, NULL);
        l->conn = NULL;
    }
}

static void on_closed(void *data)
{
    struct real_link *l = data;

    assert(list_empty(&l->sends));
    link_gone(l);
    link_free(l);
}

static void link_close(struct real_link *l, int err)
{
    if (l->closing) {
        return;
    }
    l->closing = true;
    l->err = err;
    if (l->socket != NULL) {
        env_conn_close(l->driver->env, l->socket, on_closed, l);
        l->socket = NULL;
    } else {
        l->down = true; /* the attempt to connect cannot be cancelled */
        env_wake(l->driver->env);
    }
}

static void link_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    struct real_link *l = data;
    int rv = engine_conn_read_alloc(l->conn, base, len);

    assert(rv == 0);
    (void)rv;
}

static void link_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct real_link *l = data;

    if (n > 0) {
        engine_conn_read_commit(l->conn, (size_t)n, env_now_ns(l->driver->env));
    } else {
        link_close(l, n == 0 ? ERR_CLOSED : (int)-n);
    }
}

static const struct env_conn_callbacks callbacks = {link_alloc, link_read};

static void on_connect(struct env *env, void *data, int status, struct env_conn *socket)
{
    struct real_link *l = data;

    l->connecting = false;
    if (l->closing) { /* the engine has given it up */
        if (status != 0) {
            link_gone(l);
            link_free(l);
        } else {
            env_conn_close(env, socket, on_closed, l);
        }
        return;
    }
    if (status != 0) {
        l->err = status;
        link_gone(l);
        link_free(l);
        return;
    }
    l->socket = socket;
    env_conn_read_start(env, socket, &callbacks, l);
    engine_conn_up(l->conn, env_now_ns(env));
}

static int io_connect(struct client_io *io, struct conn *conn, const char *address)
{
    struct real_driver *d = container_of(io, struct real_driver, io);
    struct real_link *l = calloc(1, sizeof *l);
    int rv;

    assert(l != NULL);
    l->driver = d;
    l->conn = conn;
    list_init(&l->sends);
    rv = env_connect(d->env, address, on_connect, l);
    if (rv != 0) {
        free(l);
        return rv;
    }
    l->connecting = true;
    list_push_back(&d->links, &l->link);
    engine_conn_set_driver(conn, l);
    return 0;
}

static void on_sent(struct env_write *write, int status)
{
    struct real_send *send = container_of(write, struct real_send, write);
    struct real_link *l = send->owner;

    list_remove(&send->link);
    free(send);
    if (status == 0 && l->conn != NULL) {
        engine_conn_sent(l->conn);
    } else if (status != 0) {
        link_close(l, status);
    }
}

static void io_send(struct client_io *io, struct conn *conn, const struct iovec *iov, unsigned count)
{
    struct real_link *l = engine_conn_driver(conn);
    struct real_send *send;

    if (l->closing) {
        return; /* its end settles it */
    }
    send = calloc(1, sizeof *send);
    assert(send != NULL && count <= ENV_IOV_MAX);
    send->owner = l;
    send->write.done = on_sent;
    list_push_back(&l->sends, &send->link);
    env_conn_write(l->driver->env, l->socket, &send->write, iov, count);
}

static void io_close(struct client_io *io, struct conn *conn)
{
    struct real_driver *d = container_of(io, struct real_driver, io);

    if (!d->dead) {
        link_close(engine_conn_driver(conn), 0);
    }
}

static void io_timer(struct client_io *io, uint64_t deadline_ns)
{
    container_of(io, struct real_driver, io)->deadline_ns = deadline_ns;
}

/* A node that was reported as lost must come back before it is lost again, and only a lost node can come back. */
static void io_event(struct client_io *io, const struct engine_event *event)
{
    struct real_driver *d = container_of(io, struct real_driver, io);
    set128 bit = set128_of(event->node % SET128_SIZE);

    switch (event->kind) {
    case ENGINE_NODE_LOST:
        assert(event->node != 0 && (d->lost & bit) == 0);
        d->lost |= bit;
        break;
    case ENGINE_NODE_BACK:
        assert((d->lost & bit) != 0);
        d->lost &= ~bit;
        break;
    case ENGINE_CLUSTER_LOST:
    case ENGINE_CLUSTER_BACK:
        assert(d->cluster_lost == (event->kind == ENGINE_CLUSTER_BACK));
        d->cluster_lost = event->kind == ENGINE_CLUSTER_LOST;
        break;
    case ENGINE_METADATA_REFUSED:
        assert(false); /* the nodes accept what the client asks */
        break;
    case ENGINE_GROUP_TROUBLE:
    case ENGINE_TOPIC_MISSING:
    case ENGINE_JOB_TROUBLE:
        assert(event->name[0] != '\0' && event->code != 0);
        break;
    }
}

static void on_timer(struct timer *timer)
{
    container_of(timer, struct real_driver, timer)->armed_ns = UINT64_MAX; /* the hook takes the turn */
}

static void arm(struct real_driver *d, uint64_t now_ns)
{
    if (d->deadline_ns == d->armed_ns) {
        return;
    }
    d->armed_ns = d->deadline_ns;
    if (d->deadline_ns == UINT64_MAX) {
        env_timer_stop(d->env, &d->timer);
        return;
    }
    env_timer_start(d->env, &d->timer,
                    d->deadline_ns > now_ns ? (d->deadline_ns - now_ns + NS_PER_MS - 1) / NS_PER_MS : 0);
}

static void driver_turn(struct env_hook *hook)
{
    struct real_driver *d = container_of(hook, struct real_driver, hook);
    uint64_t now_ns = env_now_ns(d->env);

    if (now_ns < d->frozen_ns) {
        return; /* the timer of its owner starts the next turn */
    }
    list_for_each_safe(pos, &d->links)
    {
        struct real_link *l = list_entry(pos, struct real_link, link);
        if (l->down) {
            l->down = false;
            link_gone(l); /* it is freed when the attempt to connect has ended */
        }
    }
    engine_turn(&d->engine, now_ns);
    d->after_turn(d);
    arm(d, now_ns);
}

void real_driver_start(struct real_driver *d, struct env *env, const struct engine_config *config,
                       void (*after_turn)(struct real_driver *d))
{
    int rv;

    memset(d, 0, sizeof *d);
    d->io = (struct client_io){.connect = io_connect, .send = io_send, .close = io_close, .timer = io_timer, .event = io_event};
    d->env = env;
    d->deadline_ns = UINT64_MAX;
    d->armed_ns = UINT64_MAX;
    d->after_turn = after_turn;
    list_init(&d->links);
    timer_init(&d->timer, on_timer);
    rv = engine_init(&d->engine, &d->io, config, env_random(env));
    assert(rv == 0);
    (void)rv;
    d->hook.run = driver_turn;
    env_hook_add(env, &d->hook);
}

void real_driver_abandon(struct real_driver *d)
{
    struct list *pos;

    d->dead = true;
    engine_shutdown(&d->engine);
    while ((pos = list_pop_front(&d->links)) != NULL) {
        struct real_link *l = list_entry(pos, struct real_link, link);
        if (l->conn != NULL) {
            engine_conn_down(l->conn, d->engine.now_ns, ERR_CLOSED, NULL);
        }
        while ((pos = list_pop_front(&l->sends)) != NULL) {
            free(list_entry(pos, struct real_send, link));
        }
        free(l);
    }
    assert(engine_closed(&d->engine));
    engine_free(&d->engine);
}

void real_driver_describe(const struct real_driver *d, char *out, size_t size)
{
    size_t n =
        (size_t)snprintf(out, size, " engine: now %" PRIu64 " ms, timer %" PRIu64 " ms, metadata asked for %d wanted %d;",
                         d->engine.now_ns / (uint64_t)SIM_MS, d->deadline_ns / (uint64_t)SIM_MS,
                         d->engine.meta.refresh != NULL, !list_empty(&d->engine.meta.wanted));

    list_for_each(pos, &d->engine.conns)
    {
        const struct conn *conn = list_entry(pos, struct conn, link);
        n += n < size ? (size_t)snprintf(out + n, size - n, " %s lane %d state %d unanswered %u down %d;", conn->address, conn->lane,
                                         conn->state, conn->awaiting_count, conn->down_wanted)
                      : 0;
    }
}

void real_driver_start_plain(struct real_driver *d, struct env *env, const char *client_id, unsigned n_nodes,
                             void (*after_turn)(struct real_driver *d))
{
    char addresses[ORACLE_NODES_MAX][CLIENT_ADDRESS_SIZE];
    struct engine_config config;

    engine_config_init(&config);
    config.client_id = client_id;
    config.bootstrap = addresses;
    config.bootstrap_count = n_nodes;
    for (unsigned i = 0; i < n_nodes; i++) {
        snprintf(addresses[i], sizeof addresses[i], "n%u:9092", 1 + i);
    }
    real_driver_start(d, env, &config, after_turn);
}

void real_driver_draw_rack(struct real_driver *d, const struct workload *w)
{
    if (w->racks[0] != NULL) {
        snprintf(d->engine.rack, sizeof d->engine.rack, "%s", w->racks[real_draw(d->env, 0, w->n_nodes - 1)]);
    }
}
