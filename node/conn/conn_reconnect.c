/* Makes clients reconnect, so that they ask for metadata: librdkafka after another node's outage, to find the new
 * leaders, and the clients of a topic that has got held partitions, to learn their number
 * (node/service/hold/README.md).
 *
 * A request that has taken effect must get its response, or a producer without idempotence would write its records
 * again. So the connection first answers every complete request in its buffer. Bytes that arrive later are discarded:
 * they have no effect, and the client sends them again. They are still read, because closing a socket with unread bytes
 * resets it, which can destroy the last responses.
 *
 * Each thread does this for the connections that it serves. */
#include "node/conn/conn_internal.h"
#include "node/service/txn/service_txn.h"

#define TICK_MS 100
#define ROUND_MS 60000 /* an old connection that begins to carry records only after this time stays */
#define LINGER_MS 200  /* after the last response was written, so that it can arrive */

/* A member of a share group would lose its locks, and its records would be processed twice at the same time. */
static enum client_reaction reaction_of(const struct conn *conn)
{
    if (conn->door == &conn_kafka_door) {
        return kafka_session_reaction(&conn->u.kafka.session);
    }
    return conn->u.native.session.shares.n_sessions > 0 ? CLIENT_MUST_STAY : CLIENT_REFRESHES;
}

enum client_reaction conn_reaction(const struct service_client *entry)
{
    return reaction_of(container_of((uintptr_t)entry, struct conn, entry));
}

static bool must_stay(const struct conn *conn)
{
    return reaction_of(conn) != CLIENT_REFRESHES;
}

static bool is_due(const struct conn *conn)
{
    if (conn->ctx->producer->must_reconnect && !must_stay(conn)) {
        return true;
    }
    return conn->door == &conn_kafka_door && conn->ctx->age < conn->conns->hub->reconnect_age &&
           kafka_session_needs_reconnect(&conn->u.kafka.session);
}

static bool has_answered_all(const struct conn *conn)
{
    return !conn->pending && *conn->requests == 0 && !conn->write_busy && list_empty(&conn->out);
}

static void close_when_answered(struct conn *conn, uint64_t now_ms)
{
    conn->door->end_waits(conn);
    if (!has_answered_all(conn)) {
        conn->close_at_ms = now_ms + TICK_MS + LINGER_MS;
    } else if (now_ms >= conn->close_at_ms) {
        if (conn->ctx->producer->must_reconnect) {
            conn->ctx->producer->was_disconnected = true;
        } else {
            conn->conns->counts.failover_closed++;
        }
        conn_close(conn, NULL);
    }
}

void conn_reconnect_tick(struct timer *timer)
{
    struct conns *c = container_of(timer, struct conns, reconnect);
    uint64_t now_ms = env_now_ms(c->env);
    uint32_t budget = CONN_RECONNECTS_PER_S * TICK_MS / 1000;
    bool any = false;

    list_for_each_safe (pos, &c->open) {
        struct conn *conn = list_entry(pos, struct conn, link);
        if (conn->delegate != NULL) {
            continue;
        }
        if (c->on_thread && conn->ctx->producer->must_reconnect && must_stay(conn)) {
            conn->ctx->producer->must_reconnect = false;
            conn->moving = true; /* the hub waits for its end, and learns only on its return that it must stay */
            conn_wake(conn);
        }
        if (conn->close_at_ms == 0 && budget > 0 && is_due(conn)) {
            budget--;
            conn->close_at_ms = now_ms + LINGER_MS;
        }
        if (conn->close_at_ms != 0) {
            any = true;
            close_when_answered(conn, now_ms);
        }
    }
    if (any) {
        env_timer_start(c->env, timer, TICK_MS);
    }
}

void conn_reconnect_sweep(struct conns *c)
{
    uint32_t node = !c->on_thread && c->params.take_outage != NULL ? c->params.take_outage(c->params.data) : 0;

    if (node != 0) {
        c->reconnect_age = service_next_age(c->service);
        c->reconnect_until_ms = env_now_ms(c->env) + ROUND_MS;
        log_event(c->env->logger, LOG_INFO, "clients_reconnect", "failed_node=%u", node);
    } else if (env_now_ms(c->env) >= c->reconnect_until_ms) {
        c->reconnect_age = 0;
    }
    if (!timer_active(&c->reconnect)) {
        conn_reconnect_tick(&c->reconnect);
    }
}
