#include "node/conn/conn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/conn/conn_internal.h"
#include "node/service/fetch/fetch_session.h"

static uint32_t limit_of(uint32_t value)
{
    return value != 0 ? value : UINT32_MAX;
}

static void retry_paused(struct timer *timer)
{
    env_wake(container_of(timer, struct conns, retry)->env);
}

struct conns *conns_alloc(const struct conns_params *params, struct conns *hub)
{
    struct conns *c = calloc(1, sizeof *c);
    if (c == NULL) {
        return NULL;
    }
    c->params = *params;
    c->env = params->env;
    c->on_thread = hub != NULL;
    c->hub = hub != NULL ? hub : c;
    list_init(&c->delegated);
    list_init(&c->newcomers);
    list_init(&c->open);
    list_init(&c->ended);
    list_init(&c->dirty);
    list_init(&c->paused);
    list_init(&c->strangers);
    list_init(&c->waiting);
    timer_init(&c->sweep, conn_sweep);
    timer_init(&c->retry, retry_paused);
    timer_init(&c->expel, conn_expel);
    timer_init(&c->reconnect, conn_reconnect_tick);
    c->serve.run = conn_serve;
    list_init(&c->serve.link);
    c->hook.run = conn_turn;
    list_init(&c->hook.link);
    return c;
}

void conns_start(struct conns *c)
{
    env_hook_add_at(c->env, &c->serve, ENV_PHASE_DECIDE);
    env_hook_add(c->env, &c->hook);
    if (c->on_thread) {
        env_timer_start(c->env, &c->sweep, CONN_SWEEP_MS);
    }
}

void conns_stop(struct conns *c)
{
    env_hook_remove(&c->serve);
    env_hook_remove(&c->hook);
    env_timer_stop(c->env, &c->sweep);
    env_timer_stop(c->env, &c->retry);
    env_timer_stop(c->env, &c->expel);
    env_timer_stop(c->env, &c->reconnect);
}

static void conns_free(struct conns *c)
{
    for (uint32_t i = 0; i < IO_THREADS_MAX; i++) {
        free(c->threads[i]);
    }
    streams_close(&c->streams);
    free(c);
}

struct conns *conns_new(const struct conns_params *params)
{
    struct conns *c = conns_alloc(params, NULL);
    if (c == NULL) {
        return NULL;
    }
    c->params.gate.newcomers_max = limit_of(params->gate.newcomers_max);
    c->params.gate.timeout_ms = limit_of(params->gate.timeout_ms);
    streams_init(&c->streams, c->env, params->pool, limit_of(params->gate.handshakes_per_second));
    conns_start(c);
    return c;
}

int conns_bind(struct conns *c, const struct conn_listener_params *listener, char *errmsg)
{
    struct conn_listener *l = &c->listeners[c->n_listeners];
    int rv;
    if (c->n_listeners == METADATA_LISTENERS_MAX) {
        snprintf(errmsg, ERRMSG_SIZE, "more than %d listeners", METADATA_LISTENERS_MAX);
        return ERR_CONFIG;
    }
    l->conns = c;
    l->port = c->n_listeners;
    l->door = listener->protocol == CONN_KAFKA ? &conn_kafka_door : &conn_native_door;
    snprintf(l->name, sizeof l->name, "%s", listener->name);
    rv = env_bind(c->env, listener->address, &l->listener, errmsg);
    if (rv == 0) {
        c->n_listeners++;
    }
    return rv;
}

const char *conns_address(const struct conns *c, uint32_t i)
{
    return env_listener_address(c->env, c->listeners[i].listener);
}

int conns_serve(struct conns *c, struct service *service, char *errmsg)
{
    c->service = service;
    service_fetch_sessions_limit(service, c->params.memory_max_bytes / FETCH_SESSION_MEMORY_SHARE);
    for (uint32_t i = 0; i < c->n_listeners; i++) {
        struct conn_listener *l = &c->listeners[i];
        if (c->params.socket_buffer_bytes != 0) {
            env_listener_limit_buffers(c->env, l->listener, c->params.socket_buffer_bytes);
        }
        int rv = env_listener_start(c->env, l->listener, conn_accept, l, errmsg);
        if (rv != 0) {
            return rv;
        }
    }
    env_timer_start(c->env, &c->sweep, CONN_SWEEP_MS);
    return 0;
}

int conns_serve_admin(struct conns *c, const char *address, char *errmsg)
{
    struct conn_listener *l = &c->listeners[c->n_listeners];
    int rv;
    *l = (struct conn_listener){.conns = c, .name = "admin.sock", .port = SERVICE_PORT_ADMIN, .door = &conn_native_door};
    rv = env_listen(c->env, address, conn_accept, l, &l->listener, errmsg);
    c->n_listeners += rv == 0;
    return rv;
}

/* Free @c and report the end, once no connection is open or still closing. */
static void maybe_closed(struct conns *c)
{
    if (!c->closing || !list_empty(&c->open) || c->ending > 0) {
        return;
    }
    c->closing = false;
    {
        void (*closed)(void *data) = c->closed;
        void *data = c->closed_data;
        conns_stop(c);
        conns_free(c);
        closed(data);
    }
}

void conns_ended(struct conns *c)
{
    c->ending--;
    maybe_closed(c);
}

static void close_later(struct env_message *message)
{
    conns_ended(container_of(message, struct conns, close_message));
}

void conns_close(struct conns *c, void (*closed)(void *data), void *data)
{
    c->closing = true;
    c->closed = closed;
    c->closed_data = data;
    env_timer_stop(c->env, &c->sweep);
    env_timer_stop(c->env, &c->expel);
    for (uint32_t i = 0; i < c->n_listeners; i++) {
        env_listener_close(c->env, c->listeners[i].listener);
    }
    c->n_listeners = 0;
    list_for_each_safe(pos, &c->open)
    {
        struct conn *conn = list_entry(pos, struct conn, link);
        conn_flush(conn); /* answers that are ready may still be sent */
        conn_close(conn, NULL);
    }
    io_threads_send(c->params.io); /* the delegates must close before the service ends */
    streams_stop(&c->streams);
    c->ending++; /* the message is part of @c, so @c must not be freed before it has run */
    c->close_message.run = close_later;
    env_post(c->env, &c->close_message);
}

void conns_abandon(struct conns *c)
{
    struct list *pos;
    conn_delegates_abandon(c);
    list_splice_back(&c->open, &c->ended);
    while ((pos = list_pop_front(&c->open)) != NULL) {
        struct conn *conn = list_entry(pos, struct conn, link);
        conn->door->session_abandon(conn);
        conn_free(conn);
    }
    conns_stop(c);
    for (uint32_t i = 0; i < c->n_listeners; i++) {
        env_listener_close(c->env, c->listeners[i].listener);
    }
    streams_stop(&c->streams);
    conns_free(c);
}

uint32_t conns_open(const struct conns *c)
{
    return c->stats.open;
}

bool conns_have_kafka_clients(const struct conns *c)
{
    list_for_each (pos, &c->open) {
        const struct conn *conn = list_entry(pos, struct conn, link);
        if (conn->door == &conn_kafka_door && conn->u.kafka.begun &&
            (*conn->requests > 0 || env_now_ms(c->env) - conn->last_ms < CONN_PLACE_IDLE_MS)) {
            return true;
        }
    }
    return false;
}

static void add_counts(struct conns_stats *stats, const struct conn_counts *counts)
{
    stats->malformed += counts->malformed;
    stats->timed_out += counts->timed_out;
    stats->evicted += counts->evicted;
    stats->failover_closed += counts->failover_closed;
    stats->bytes_in += counts->bytes_in;
    stats->bytes_out += counts->bytes_out;
    stats->paused += counts->paused;
}

void conns_stats(const struct conns *c, struct conns_stats *stats)
{
    *stats = c->stats;
    add_counts(stats, &c->counts);
    for (uint32_t i = 0; i < IO_THREADS_MAX; i++) {
        if (c->threads[i] != NULL) {
            add_counts(stats, &c->threads[i]->counts);
        }
    }
    list_for_each (pos, &c->delegated) {
        stats->delegated++;
    }
    stats->memory_bytes = buf_pool_bytes_out(c->params.pool);
    stats->memory_max_bytes = c->params.memory_max_bytes;
    stats->tls = c->streams.stats;
}
