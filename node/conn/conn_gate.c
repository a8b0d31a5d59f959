/* The way in. A *newcomer* is a client that has not completed its TLS handshake, or has not authenticated where it must.
 * Anybody can be one, so their number, their bytes and their time are limited. */
#include <string.h>

#include "node/conn/conn_internal.h"
#include "node/service/health/listener_usage.h"
#include "node/service/health/service_probes.h"
#include "node/service/service_rights.h"

static bool must_authenticate(const struct conn *conn)
{
    return service_must_authenticate(conn->conns->service, conn->ctx);
}

static void forget_newcomer(struct conn *conn)
{
    if (!list_empty(&conn->newcomer)) {
        conn->conns->stats.newcomers--;
        conn->host->newcomers--;
        list_remove(&conn->newcomer);
    }
}

/* It has completed TLS, and has authenticated if it must. admin.sock has to work even if an I/O thread does not. */
static void arrived(struct conn *conn)
{
    forget_newcomer(conn);
    if (conn->entry.port != SERVICE_PORT_ADMIN) {
        io_threads_allow(conn->conns->params.io, &conn->stream, false);
    }
}

/* A newcomer makes room for @next if it is slow, or if its host has far more of them. Others stay: a crowd that tries
 * again and again would push out each of its members before it is in. */
static bool make_room(const struct conn *next)
{
    struct conns *c = next->conns;
    uint32_t seen = 0;

    for (struct list *pos = c->newcomers.next; pos != &c->newcomers && seen++ < CONN_PLACE_SEARCH_MAX; pos = pos->next) {
        struct conn *conn = list_entry(pos, struct conn, newcomer);
        if (conn->stream.state == STREAM_OPEN && !must_authenticate(conn)) {
            arrived(conn);
            return true;
        }
        if (env_now_ms(c->env) - conn->knocked_ms > c->params.gate.timeout_ms / 2 ||
            conn->host->newcomers > 2 * (next->host->newcomers + 1)) {
            c->counts.evicted++;
            conn_close(conn, "connections.unauthenticated.max is reached: it makes room for a new client");
            return true;
        }
    }
    return false;
}

/* May close the connection. */
static void count_newcomer(struct conn *conn)
{
    struct conns *c = conn->conns;

    if (!list_empty(&conn->newcomer)) {
        return;
    }
    if (c->stats.newcomers >= c->params.gate.newcomers_max && !make_room(conn)) {
        c->stats.refused++;
        service_probes_pause(c->service);
        conn_close(conn, "connections.unauthenticated.max is reached");
        return;
    }
    c->stats.newcomers++;
    conn->host->newcomers++;
    conn->knocked_ms = env_now_ms(c->env);
    list_push_back(&c->newcomers, &conn->newcomer);
}

void conn_gate_init(struct conn *conn, unsigned port)
{
    conn->entry = (struct service_client){.port = port, .ctx = conn->ctx, .who = conn->who, .reaction = conn_reaction};
    list_init(&conn->entry.link);
    if (port != SERVICE_PORT_ADMIN && must_authenticate(conn)) {
        count_newcomer(conn);
    }
}

/* An I/O thread has only busy producers and consumers. Their activity does not show on the hub. */
void conn_gate_report(struct conn *conn)
{
    struct conns *c = conn->conns;

    if (c->on_thread || c->closing) {
        return;
    }
    if (conn->delegate != NULL) {
        service_identity_note_use(conn->who, SERVICE_USE_RECORDS);
    }
    struct client_activity activity = {.opened_ms = conn->opened_ms,
                                       .active_ms = conn->delegate != NULL ? env_now_ms(c->env) : conn->last_ms,
                                       .is_kafka = conn->door == &conn_kafka_door,
                                       .began_tls = conn->stream.tls != NULL,
                                       .has_ended = conn->closed};

    service_note_client(c->service, &conn->entry, activity);
}

void conn_gate_leave(struct conn *conn)
{
    forget_newcomer(conn);
    list_remove(&conn->entry.link);
}

const struct tls_context *conn_gate_context(void *data)
{
    struct conn *conn = data;

    count_newcomer(conn);
    return conn->closed ? NULL : service_client_context(conn->conns->service, &conn->entry);
}

void conn_gate_opened(void *data)
{
    struct conn *conn = data;
    char reason[ERRMSG_SIZE];

    if (stream_first_byte(&conn->stream) == PROBE_FIRST_BYTE) {
        conn->probe.has_begun = true;
    } else if (!service_client_enter(conn->conns->service, &conn->entry, conn->stream.tls, reason)) {
        conn_close(conn, reason);
    } else if (must_authenticate(conn)) {
        count_newcomer(conn);
    } else {
        arrived(conn);
    }
}

void conn_gate_reenter(struct conn *conn)
{
    list_remove(&conn->entry.link);
    conn->entry.ctx = conn->ctx;
    conn->entry.who = conn->who;
    conn_gate_opened(conn);
}

static bool may_bring_token(const struct conn *conn)
{
    const char *names[SERVICE_MECHANISMS_MAX];
    unsigned n = service_mechanisms(conn->conns->service, conn->ctx, names);

    for (unsigned i = 0; i < n; i++) {
        if (strcmp(names[i], service_proof_name(SERVICE_PROOF_OAUTHBEARER)) == 0) {
            return true;
        }
    }
    return false;
}

bool conn_gate_received(struct conn *conn, size_t n)
{
    if (list_empty(&conn->newcomer)) {
        return true;
    }
    conn->newcomer_bytes += n;
    if (!must_authenticate(conn)) {
        arrived(conn);
    } else if (conn->newcomer_bytes > CONN_NEWCOMER_MAX_BYTES + (may_bring_token(conn) ? SASL_TOKEN_MAX : 0)) {
        conn_close(conn, "it has sent too much before it has authenticated");
    }
    return !conn->closed;
}

void conn_gate_sweep(struct conns *c)
{
    uint64_t now_ms = env_now_ms(c->env);
    char reason[ERRMSG_SIZE];

    list_for_each_safe (pos, &c->open) {
        struct conn *conn = list_entry(pos, struct conn, link);
        bool open = conn->stream.state == STREAM_OPEN && !conn->probe.has_begun;
        conn_gate_report(conn);
        if (open && !service_client_stays(c->service, &conn->entry, reason) &&
            !service_is_changing(c->service, conn->ctx)) {
            conn_close(conn, reason);
        } else if (list_empty(&conn->newcomer)) {
            continue;
        } else if (open && !must_authenticate(conn)) {
            arrived(conn);
        } else if (now_ms - conn->knocked_ms > c->params.gate.timeout_ms) {
            c->counts.timed_out++;
            conn_close(conn, "it has not completed TLS and authentication within authentication.timeout.ms");
        }
    }
}
