/* Chooses which connections to close when memory or places are short: those that keep others from being served. */
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/conn/conn_internal.h"
#include "node/service/health/check_limits.h"
#include "node/service/health/service_probes.h"
#include "proto/base/address.h"

/* ---- memory ---------------------------------------------------------------------------------------------------------- */

/* Memory that only this client can free, by sending the rest of its frame or by taking its answers. */
static size_t held_bytes(const struct conn *conn)
{
    size_t held = conn->door->held(conn);
    return (held > conn->promised_bytes ? held : conn->promised_bytes) + (conn->write_busy ? *conn->out_bytes : 0);
}

/* Runs once per sweep. A client that this node does not read keeps its old pace, because it cannot send. */
static void measure_pace(struct conn *conn)
{
    if (held_bytes(conn) == 0) {
        conn->slow_sweeps = 0;
        conn->pace = 0;
    } else if (conn->reading || conn->write_busy) {
        conn->pace = conn->slow_sweeps == 0 && conn->pace == 0 ? conn->moved : (3 * conn->pace + conn->moved) / 4;
        conn->slow_sweeps = conn->pace * CONN_HOLD_MAX_S < held_bytes(conn) ? conn->slow_sweeps + 1 : 0;
    }
    conn->moved = 0;
}

static int by_held(const void *a, const void *b)
{
    size_t x = held_bytes(*(struct conn *const *)a);
    size_t y = held_bytes(*(struct conn *const *)b);
    return x < y ? 1 : x > y ? -1 : 0;
}

static void let_go(struct conn *conn)
{
    char reason[ERRMSG_SIZE];
    snprintf(reason, sizeof reason,
             "memory is short, and the client holds %zu bytes for %s, at only %" PRIu64 " bytes per second",
             held_bytes(conn),
             conn->write_busy ? "answers that it does not read" : "a request that it has not sent to its end",
             conn->pace);
    conn->conns->counts.evicted++;
    conn_close(conn, reason);
}

/* Close slow connections, the largest holders first, until @wanted bytes are free. */
static void relieve(struct conns *c, size_t wanted)
{
    struct conn **slow = malloc((c->stats.open + 1) * sizeof(struct conn *));
    size_t freed = 0;
    uint32_t n = 0;

    if (slow == NULL) {
        return;
    }
    list_for_each (pos, &c->open) {
        struct conn *conn = list_entry(pos, struct conn, link);
        if (conn->slow_sweeps >= CONN_SLOW_SWEEPS && *conn->held_back == 0) {
            slow[n++] = conn;
        }
    }
    qsort(slow, n, sizeof(struct conn *), by_held);
    for (uint32_t i = 0; i < n && freed < wanted; i++) {
        freed += held_bytes(slow[i]);
        let_go(slow[i]);
    }
    free(slow);
}

static uint32_t places(const struct conns *c)
{
    uint32_t with_descriptors = c->params.places != NULL ? c->params.places(c->params.data) : UINT32_MAX;

    return MIN(with_descriptors, c->params.connections_max);
}

/* A growing log needs the descriptors of clients. Even busy ones must give way, or it could take no more records. */
static void give_descriptors_back(struct conns *c)
{
    uint32_t allowed = places(c);

    if (c->stats.open <= allowed + CONN_SPARE_PLACES) {
        return;
    }
    while (c->stats.open > allowed) {
        c->counts.evicted++;
        conn_close(list_entry(c->open.next, struct conn, link), /* the least recently used one */
                   "the open-files limit is reached: the least used connection makes room for the node's own files");
    }
}

void conn_share_sweep(struct conns *c)
{
    if (!c->on_thread) {
        give_descriptors_back(c);
        service_note_connections(c->service, c->stats.open, places(c));
    }
    if (!c->on_thread && c->stats.open + CONN_SPARE_PLACES >= places(c)) {
        service_probes_pause(c->service);
    }
    list_for_each (pos, &c->open) {
        measure_pace(list_entry(pos, struct conn, link));
    }
    if (buf_pool_is_short(c->params.pool) || (c->promised_bytes != 0 && !list_empty(&c->paused))) {
        relieve(c, (size_t)(c->params.memory_max_bytes / 4));
    }
}

/* free() alone often keeps pages that are between others in use. */
static void trim_run(struct env_work *work)
{
    (void)buf_pool_trim(container_of(work, struct conns, trim)->params.pool);
    (void)malloc_trim(0);
}

static void trim_done(struct env_work *work)
{
    struct conns *c = container_of(work, struct conns, trim);

    c->trimming = false;
    conns_ended(c);
}

/* After a burst. On the hub, that would hold up all requests for tens of milliseconds. */
void conn_give_memory_back(struct conns *c)
{
    if (c->trimming) {
        return;
    }
    if (buf_pool_bytes_unneeded(c->params.pool) < CONN_TRIM_MIN_BYTES) {
        (void)buf_pool_trim(c->params.pool);
        return;
    }
    c->trimming = true;
    c->ending++;
    c->trim = (struct env_work){.run = trim_run, .done = trim_done};
    env_work(c->env, ENV_QUEUE_POOL, &c->trim);
}

static void count(size_t *sum, size_t *part, size_t now)
{
    *sum = *sum - *part + now;
    *part = now;
}

/* Most calls change nothing, and must not take the cache line away from the other threads. */
static void count_shared(_Atomic size_t *sum, size_t *part, size_t now)
{
    if (now != *part) {
        *sum += now - *part;
        *part = now;
    }
}

static void promise(struct conn *conn, size_t bytes)
{
    size_t held = conn->door->held(conn);

    count(&conn->conns->promised_bytes, &conn->promised_bytes, bytes);
    count_shared(&conn->conns->hub->coming_bytes, &conn->coming_bytes, bytes > held ? bytes - held : 0);
}

void conn_count_frame(struct conn *conn)
{
    bool partial = !conn->closed && !conn->conns->on_thread && conn->door->partial(conn);
    size_t held = partial ? conn->door->held(conn) : 0;

    count(&conn->conns->large_bytes, &conn->large_bytes, held > CONN_LARGE_BYTES ? held : 0);
    promise(conn, partial && conn->door->frame(conn) == conn->promised_bytes ? conn->promised_bytes : 0);
}

void conn_count_requests(struct conn *conn)
{
    bool shares = !conn->closed && *conn->requests > CONN_REQUESTS_OWN;

    count_shared(&conn->conns->hub->shared_requests, &conn->shared_requests,
                 shares ? *conn->requests - CONN_REQUESTS_OWN : 0);
}

static size_t used_bytes(const struct conns *c)
{
    return buf_pool_bytes_out(c->params.pool) + c->hub->coming_bytes;
}

bool conn_over_budget(const struct conns *c)
{
    return used_bytes(c) > c->params.memory_max_bytes;
}

/* A few clients that send faster than their requests end must leave memory for the others. */
bool conn_at_request_limit(const struct conn *conn)
{
    const struct conns *c = conn->conns;

    return *conn->requests >= CONN_REQUESTS_MAX ||
           (*conn->requests >= CONN_REQUESTS_OWN && c->hub->shared_requests >= CONN_REQUESTS_SHARED) ||
           (*conn->requests >= CONN_REQUESTS_SHORT_MAX && used_bytes(c) > c->params.memory_max_bytes / 4 * 3);
}

/* Small requests get memory as long as there is any. Large frames leave them an eighth. Buffers grow with their frames,
 * and many large frames that have begun could stop each other half-way. So when these hold a quarter of the memory,
 * each needs a promise for the whole frame before it goes on. One frame always has a promise, whatever its size. */
bool conn_gets_memory(struct conn *conn)
{
    const struct conns *c = conn->conns;
    size_t max = c->params.memory_max_bytes;
    size_t used = used_bytes(c);
    size_t frame = conn->door->frame(conn);

    if (conn->promised_bytes != 0) {
        return true;
    }
    if (frame <= CONN_LARGE_BYTES ? used <= max : used <= max / 4 * 3 && c->large_bytes <= max / 4) {
        return true;
    }
    if (frame == 0 || c->on_thread ||
        (c->promised_bytes != 0 && (c->promised_bytes + frame > max / 2 || used + frame > max / 8 * 7))) {
        return false;
    }
    promise(conn, frame);
    return true;
}

/* ---- places ---------------------------------------------------------------------------------------------------------- */

static struct conn_host *host_of(struct conns *c, const char *peer)
{
    return &c->hosts[(service_hash_client(peer) >> 32) % CONN_HOSTS];
}

void conn_place_take(struct conn *conn)
{
    conn->host = host_of(conn->conns, stream_peer(conn->io));
    if (conn->host->open++ == 0) {
        list_init(&conn->host->waiting);
        list_init(&conn->host->fresh);
        list_init(&conn->host->busy);
    }
    list_push_back(&conn->conns->strangers, &conn->stranger);
}

void conn_place_leave(struct conn *conn)
{
    conn->host->open--;
    list_remove(&conn->stranger);
}

void conn_place_answered(struct conn *conn)
{
    if (list_empty(&conn->stranger)) {
        return;
    }
    conn->answered_ms = env_now_ms(conn->conns->env);
    list_remove(&conn->stranger);
    if (conn->answered_ms - conn->opened_ms < CONN_KNOWN_MS) {
        list_push_back(&conn->conns->strangers, &conn->stranger);
    }
}

static bool is_idle(const struct conn *conn)
{
    return *conn->requests == 0 && !conn->write_busy && conn->delegate == NULL;
}

/* A stranger that does nothing. One whose first request is still under way counts, too: a client begins with a request
 * that is answered at once. */
static struct conn *idle_stranger(const struct conns *c, uint64_t now_ms)
{
    uint32_t seen = 0;

    list_for_each (pos, &c->strangers) {
        struct conn *conn = list_entry(pos, struct conn, stranger);
        bool is_new = conn->answered_ms == 0;
        if (now_ms - (is_new ? conn->opened_ms : conn->answered_ms) < CONN_STRANGER_MS ||
            ++seen > CONN_PLACE_SEARCH_MAX) {
            break;
        }
        if (is_new || is_idle(conn)) {
            return conn;
        }
    }
    return NULL;
}

/* The connection whose place a new client gets. NULL: all are in use. */
static struct conn *dispensable(struct conns *c, const char *peer)
{
    uint64_t now_ms = env_now_ms(c->env);
    struct conn *found = idle_stranger(c, now_ms);
    uint32_t most = 2 * (host_of(c, peer)->open + 1);
    uint32_t seen = 0;

    if (found != NULL) {
        return found;
    }
    list_for_each (pos, &c->open) { /* the least recently used one is first */
        struct conn *conn = list_entry(pos, struct conn, link);
        if (is_idle(conn) && now_ms - conn->last_ms >= CONN_PLACE_IDLE_MS) {
            return conn;
        }
        if (conn->host->open > most) {
            most = conn->host->open;
            found = conn;
        }
        if (++seen == CONN_PLACE_SEARCH_MAX) {
            break;
        }
    }
    return found;
}

static void say_refused(struct conns *c)
{
    if (!c->refusing) {
        log_event(c->env->logger, LOG_WARN, "clients_refused", "open=%u connections_max=%u%s", c->stats.open,
                  c->params.connections_max,
                  places(c) < c->params.connections_max ? " hint=raise_the_limit_of_open_files" : "");
    }
    c->refusing = true;
}

/* Close a connection that can be spared. False: there is none. */
static bool make_place(struct conns *c, const char *peer)
{
    struct conn *conn = dispensable(c, peer);
    uint64_t now_ms = env_now_ms(c->env);
    bool say = now_ms - c->place_said_ms >= 1000; /* log at most one line per second, however many clients come */

    if (conn == NULL) {
        return false;
    }
    c->place_said_ms = say ? now_ms : c->place_said_ms;
    c->counts.evicted++;
    const char *reason = places(c) < c->params.connections_max
                             ? "the open-files limit is reached: the least used connection makes room for a new client"
                             : "connections.max is reached: the least used connection makes room for a new client";
    conn_close(conn, say ? reason : NULL);
    return true;
}

bool conn_place_free(struct conns *c, const char *peer)
{
    /* Closed connections with requests under way count too; otherwise a client that reconnects again and again could
     * pile them up. */
    uint32_t taken = c->stats.open + c->ending - c->trimming;
    uint32_t limit = places(c);
    bool made;

    if (taken < limit) {
        c->refusing = false;
        return true;
    }
    made = make_place(c, peer);
    if (made && taken > limit) {
        (void)make_place(c, peer); /* one more, so that the spare places become free again */
    }
    /* A client on this machine may take a spare place, so that an operator can always connect. */
    if (taken < limit + CONN_SPARE_PLACES && (made || address_is_local(peer))) {
        return true;
    }
    say_refused(c);
    return false;
}
