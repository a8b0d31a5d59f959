/* What a turn does with connections: checks timeouts, closes connections, and gives queued requests to the driver in
 * a few large sends. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "client/src/engine/conn.h"

static void conn_start_close(struct conn *conn)
{
    struct client_io *io = conn->engine->io;
    bool timed_out = conn->down_err == ERR_TIMEOUT && io->delay != NULL;

    conn_detach(conn, conn->down_err, timed_out ? io->delay(io, conn) : NULL);
    io->close(io, conn);
}

/* All connections to a silent node would keep a question waiting. */
static void suspect_node(const struct conn *silent)
{
    list_for_each (pos, &silent->engine->conns) {
        struct conn *conn = list_entry(pos, struct conn, link);
        conn->suspect = conn->suspect || conn->greeter == silent->greeter;
    }
}

static void conn_tick(struct conn *conn)
{
    struct engine *engine = conn->engine;
    uint64_t now = engine->now_ns;
    bool owes = false;

    if (conn->state == CONN_CONNECTING || conn->state == CONN_GREETING) {
        if (now >= conn->connect_deadline_ns) {
            conn_drop(conn, ERR_TIMEOUT);
        }
        return;
    }
    list_for_each (pos, &conn->awaiting) {
        struct request *r = list_entry(pos, struct request, await_link);
        if (now >= r->deadline_ns) {
            conn_drop(conn, ERR_TIMEOUT);
            return;
        }
        owes = owes || !r->patient;
    }
    if (owes && now - conn->received_ns >= CONN_SILENCE_MS * NS_PER_MS) {
        suspect_node(conn);
        meta_node_doubt(engine, conn->node);
    }
}

void conns_tick(struct engine *engine)
{
    bool tick = engine->now_ns >= engine->tick_ns;

    list_for_each_safe (pos, &engine->conns) {
        struct conn *conn = list_entry(pos, struct conn, link);
        if (tick && conn->state != CONN_CLOSING) {
            conn_tick(conn);
        }
        login_turn(conn);
        if (conn->down_wanted && conn->state != CONN_CLOSING) {
            conn_start_close(conn);
        }
        if (conn->state != CONN_CLOSING && (conn->awaiting_count > 0 || conn->state != CONN_READY)) {
            engine_wake_at(engine, engine->now_ns + CLIENT_TICK_MS * NS_PER_MS);
        }
    }
    if (tick) {
        engine->tick_ns = engine->now_ns + CLIENT_TICK_MS * NS_PER_MS;
    }
}

/* A single request whose pieces do not fit into @iov after the others. */
static unsigned request_iov(struct request *r, struct iovec *iov)
{
    iov[0].iov_base = r->head;
    iov[0].iov_len = r->head_size;
    for (uint32_t i = 0; i < r->payload_count; i++) {
        iov[1 + i] = r->payload[i];
    }
    return 1 + r->payload_count;
}

static void conn_flush(struct conn *conn)
{
    struct iovec iov[CONN_IOV_MAX];
    struct request *last = NULL;
    unsigned n = 0;

    while (!list_empty(&conn->queued)) {
        struct request *r = list_entry(conn->queued.next, struct request, send_link);
        assert(1 + r->payload_count <= CONN_IOV_MAX);
        if (n + 1 + r->payload_count > CONN_IOV_MAX) {
            last->last_of_send = true;
            conn->engine->io->send(conn->engine->io, conn, iov, n);
            n = 0;
        }
        n += request_iov(r, iov + n);
        list_remove(&r->send_link);
        list_push_back(&conn->sending, &r->send_link);
        last = r;
    }
    if (n > 0) {
        last->last_of_send = true;
        conn->engine->io->send(conn->engine->io, conn, iov, n);
    }
}

void conns_flush(struct engine *engine)
{
    list_for_each_safe (pos, &engine->conns) {
        struct conn *conn = list_entry(pos, struct conn, link);
        if ((conn->state == CONN_GREETING || conn->state == CONN_READY) && !conn->down_wanted) {
            conn_flush(conn);
        }
    }
}

static bool is_connected(struct engine *engine, const char *address)
{
    list_for_each (pos, &engine->conns) {
        const struct conn *conn = list_entry(pos, struct conn, link);
        if (conn->lane == LANE_MAIN && conn->state == CONN_READY && strcmp(conn->address, address) == 0) {
            return true;
        }
    }
    return false;
}

/* Connects to one more candidate: known nodes and bootstrap addresses, in turn. If all are connected, it takes the next
 * one all the same: an address may lead to several nodes. */
static void conn_bootstrap(struct engine *engine)
{
    unsigned nodes = HASH_COUNT(engine->meta.nodes);
    unsigned candidates = nodes + engine->config.bootstrap_count;
    unsigned tried = 0;
    struct meta_node *node;
    const char *address;
    struct conn *conn;
    int rv;

    do {
        unsigned pick = engine->bootstrap_next++ % candidates;
        node = engine->meta.nodes;
        for (unsigned i = 0; i < pick && node != NULL; i++) {
            node = node->hh.next;
        }
        address = node != NULL ? node->address : engine->config.bootstrap[pick - nodes];
    } while (tried++ < candidates && is_connected(engine, address));
    if (node != NULL) {
        (void)meta_conn(engine, node, LANE_MAIN);
        return;
    }
    rv = conn_open(engine, address, NULL, LANE_MAIN, &conn);
    if (rv != 0) {
        snprintf(engine->trouble, sizeof engine->trouble, "%.100s: %s", address, err_text(rv));
    }
}

/* A change that is sent to a sick node times out with an unknown outcome, and cannot be repeated elsewhere. */
static bool said_sick_within(const struct conn *conn, uint64_t ms)
{
    return conn->sick_ns != 0 && conn->engine->now_ns < conn->sick_ns + ms * NS_PER_MS;
}

struct conn *conn_any(struct engine *engine, uint64_t not_this)
{
    struct conn *ready = NULL;
    struct conn *poor = NULL;
    unsigned ready_count = 0;
    unsigned making = 0;
    bool is_first_contact = !engine->cluster_known && engine->config.bootstrap_count > 1;

    if (bootstrap_holds_calls(engine)) {
        return NULL;
    }
    list_for_each (pos, &engine->conns) {
        struct conn *conn = list_entry(pos, struct conn, link);
        if (conn->state == CONN_CONNECTING || conn->state == CONN_GREETING) {
            making++;
        } else if (conn_ready(conn) && conn->lane == LANE_MAIN && !said_sick_within(conn, CONN_SICK_WAIT_MS)) {
            if (conn->serial == not_this || conn->suspect || said_sick_within(conn, CONN_SICK_AVOID_MS)) {
                poor = poor == NULL || poor->suspect ? conn : poor;
            } else if (rng_below(&engine->rng, ++ready_count) == 0) {
                ready = conn; /* all with the same probability */
            }
        }
    }
    if (ready != NULL) {
        return ready;
    }
    if (making < CONN_BOOTSTRAP_PARALLEL_MAX) {
        if (engine->now_ns >= engine->bootstrap_after_ns) {
            engine->bootstrap_after_ns = engine->now_ns + CONN_BOOTSTRAP_STAGGER_MS * NS_PER_MS;
            if (is_first_contact && poor == NULL) {
                bootstrap_probe(engine);
            } else {
                conn_bootstrap(engine);
            }
        }
        engine_wake_at(engine, engine->bootstrap_after_ns);
    }
    return poor;
}
