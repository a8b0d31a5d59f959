#include "client/src/engine/bootstrap.h"

#include <stdio.h>
#include <string.h>

#include "client/src/engine/conn.h"
#include "client/src/engine/consumer.h"
#include "proto/base/mutant.h"

static bool has_connection(const struct engine *engine, const char *address)
{
    list_for_each (pos, &engine->conns) {
        const struct conn *conn = list_entry(pos, struct conn, link);
        if (conn->state != CONN_CLOSING && strcmp(conn->address, address) == 0) {
            return true;
        }
    }
    return false;
}

void bootstrap_probe(struct engine *engine)
{
    unsigned count = engine->config.bootstrap_count;

    for (unsigned i = 0; i < count; i++) {
        const char *address = engine->config.bootstrap[(engine->bootstrap_next + i) % count];
        struct conn *conn;

        if (has_connection(engine, address)) {
            continue;
        }
        int rv = conn_open(engine, address, NULL, LANE_MAIN, &conn);
        if (rv == 0) {
            conn->is_probe = true;
        } else {
            (void)snprintf(engine->trouble, sizeof engine->trouble, "%.100s: %s", address, err_text(rv));
        }
    }
}

static void stop_client(struct engine *engine, const char *other)
{
    struct bootstrap *b = &engine->bootstrap;

    (void)snprintf(b->conflict, sizeof b->conflict,
                   "the bootstrap addresses %.70s and %.70s belong to different clusters: remove the wrong one",
                   b->first, other);
    b->has_conflict = true;
    list_for_each (pos, &engine->conns) {
        conn_drop(list_entry(pos, struct conn, link), ERR_CLUSTER_MISMATCH);
    }
    list_for_each (pos, &engine->consumers) {
        struct consumer *c = list_entry(pos, struct consumer, link);
        consumer_lock(c);
        if (c->host != NULL && c->host->changed != NULL) {
            c->host->changed(c->host);
        }
        consumer_unlock(c);
    }
}

bool bootstrap_greeted(struct conn *conn, const uint8_t id[16], bool is_sick)
{
    struct engine *engine = conn->engine;
    struct bootstrap *b = &engine->bootstrap;

    if (!engine->cluster_known) {
        memcpy(engine->cluster_id, id, sizeof engine->cluster_id);
        engine->cluster_known = true;
        memcpy(b->first, conn->address, sizeof b->first);
        b->first_ns = engine->now_ns;
    }
    if (memcmp(engine->cluster_id, id, sizeof engine->cluster_id) != 0) {
        (void)snprintf(engine->trouble, sizeof engine->trouble, "%.100s belongs to another cluster", conn->address);
        conn_drop(conn, ERR_CLUSTER_MISMATCH);
        /* Later on, an address may just have been reused. That must not stop a running program. */
        if (conn->is_probe && !MUTANT(BOOTSTRAP_TAKES_ANY_CLUSTER)) {
            stop_client(engine, conn->address);
        }
        return false;
    }
    if (conn->is_probe && b->has_healthy) {
        conn_drop(conn, 0);
        return false;
    }
    b->has_healthy = b->has_healthy || !is_sick;
    return true;
}

bool bootstrap_holds_calls(struct engine *engine)
{
    const struct bootstrap *b = &engine->bootstrap;

    if (b->has_conflict) {
        return true;
    }
    if (!engine->cluster_known) {
        return false;
    }
    list_for_each (pos, &engine->conns) {
        const struct conn *conn = list_entry(pos, struct conn, link);
        uint64_t wait_ms = conn->state == CONN_GREETING ? BOOTSTRAP_GREETING_WAIT_MS : BOOTSTRAP_CONNECT_WAIT_MS;
        uint64_t until_ns = b->first_ns + wait_ms * NS_PER_MS;

        if (conn->is_probe && conn->state != CONN_CLOSING && engine->now_ns < until_ns) {
            engine_wake_at(engine, until_ns);
            return true;
        }
    }
    return false;
}
