/* The client without I/O, clock, threads or global variables: bytes and the time go in, bytes to send and a deadline
 * come out. A driver runs it: driver_uv.c with libuv, or the simulator's driver with a simulated network.
 *
 * The driver calls these functions, on one thread:
 *     engine_turn(engine, now)                after every batch of events, and at the deadline that io->timer() got
 *     engine_conn_up, engine_conn_down        when a connection of io->connect() is established, or has ended
 *     engine_conn_read_alloc, ..._commit      when bytes arrive
 *     engine_conn_sent                        when the oldest io->send() of the connection no longer needs its memory
 * All but engine_turn() only record what happened. The engine calls io only from engine_turn() and engine_shutdown().
 */
#ifndef CAIRN_CLIENT_CORE_H
#define CAIRN_CLIENT_CORE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "client/src/engine/bootstrap.h"
#include "client/src/engine/limits.h"
#include "client/src/engine/meta.h"
#include "client/src/engine/rng.h"
#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "proto/base/list.h"

struct conn;
struct engine_event;

/* What the driver does for the engine. These functions must not call the engine. */
struct client_io {
    /* Start to connect to "HOST:PORT". If it works, engine_conn_up() follows, and engine_conn_down() exactly once at
     * the end; if not, only engine_conn_down(). If this function returns an error, neither follows. */
    int (*connect)(struct client_io *io, struct conn *conn, const char *address);
    /* Send all of @iov. The driver copies the array (at most CONN_IOV_MAX entries) but not the bytes: these stay
     * valid until engine_conn_sent() for this send, or until engine_conn_down(). Sends are reported in order. */
    void (*send)(struct client_io *io, struct conn *conn, const struct iovec *iov, unsigned count);
    /* Why the connection is not up yet, as static text; NULL if there is no special reason. May be NULL. */
    const char *(*delay)(struct client_io *io, const struct conn *conn);
    /* Close the connection. engine_conn_down() follows when nothing uses its memory any more. */
    void (*close)(struct client_io *io, struct conn *conn);
    /* Call engine_turn() at @deadline_ns at the latest. UINT64_MAX: no turn is needed. */
    void (*timer)(struct client_io *io, uint64_t deadline_ns);
    /* Report an event (events.h) to the program. Called at the end of a turn, without a lock. May be NULL. */
    void (*event)(struct client_io *io, const struct engine_event *event);
};

struct engine_config {
    const char *client_id;
    const char *rack;                       /* copied; NULL or "": none */
    struct login *login;                    /* borrowed; NULL: the client does not authenticate */
    char (*bootstrap)[CLIENT_ADDRESS_SIZE]; /* copied */
    unsigned bootstrap_count;
    uint32_t connect_timeout_ms;
    uint32_t request_timeout_ms;
    uint32_t metadata_max_age_ms;
    size_t pool_keep_bytes; /* how many bytes of freed buffers are kept for reuse */
};

/* A part of the library that needs a turn with each of the engine's. */
struct engine_task {
    struct list link;
    void (*turn)(struct engine_task *task);
};

struct engine {
    struct client_io *io; /* borrowed */
    struct engine_config config;
    char client_id[1026]; /* a quota names up to 1,024 bytes; one more keeps longer ids from matching it */
    char rack[CLIENT_RACK_MAX + 1];
    char *offset_metadata; /* borrowed; sent with each committed offset, unless it is NULL */
    struct buf_pool *pool;
    struct rng rng;
    uint64_t now_ns;      /* of the turn */
    uint64_t deadline_ns; /* when the next turn is needed */
    uint64_t timer_ns;    /* the last value given to io->timer() */
    uint64_t tick_ns;     /* next look at timeouts */
    struct list conns;
    uint64_t conn_serial; /* of the newest */
    struct list calls;     /* engine_call, in no order */
    struct list producers; /* producer */
    struct list consumers; /* consumer */
    struct list tasks;     /* engine_task */
    struct meta meta;
    bool cluster_known;
    /* Read by any thread. A node that was cut off from the majority when it greeted this client. */
    _Atomic uint32_t cut_off_node;
    bool reached_majority; /* another node was not, so @cut_off_node stays 0 */
    uint8_t cluster_id[16];
    struct bootstrap bootstrap;
    unsigned bootstrap_next;     /* index of the address to try next */
    uint64_t bootstrap_after_ns; /* not before */
    unsigned bootstrap_failures; /* in a row */
    unsigned any_next;           /* takes turns among connections */
    char trouble[ERRMSG_SIZE];   /* for people: why the last connection failed; "": none did */
    struct list events;          /* engine_event; reported at the end of the turn */
    unsigned event_count;
    bool watched;      /* the program listens to events: one connection is kept, so that it hears of a lost cluster */
    bool cluster_lost; /* the program was told that no node can be reached */
    bool closing;      /* connections end because we close them */
};

/* Fills the defaults. */
void engine_config_init(struct engine_config *config);

/* Errors: ERR_INVALID (no address), ERR_NOMEM. */
int engine_init(struct engine *engine, struct client_io *io, const struct engine_config *config, uint64_t seed) MUST_USE;

/* Close all connections with io->close(). engine_closed() is true when engine_conn_down() was called for each.
 * Producers and consumers must be closed before. Calls end with ERR_SHUTDOWN. */
void engine_shutdown(struct engine *engine);
bool engine_closed(const struct engine *engine);
/* Free what engine_init made. Only when engine_closed() is true. */
void engine_free(struct engine *engine);

/* Do everything that is due (timeouts, retries, requests), then pass all queued bytes to io->send(). */
void engine_turn(struct engine *engine, uint64_t now_ns);

/* For the parts of the engine: ask for a turn at @when_ns. */
static inline void engine_wake_at(struct engine *engine, uint64_t when_ns)
{
    if (when_ns < engine->deadline_ns) {
        engine->deadline_ns = when_ns;
    }
}

/* The time to wait before the next attempt: it doubles from @min_ms to @max_ms, plus up to a quarter at random. */
uint64_t engine_backoff_ns(struct engine *engine, unsigned attempts, uint32_t min_ms, uint32_t max_ms);

/* The driver reports what happened to connections. @now_ns: when it happened. */
void engine_conn_up(struct conn *conn, uint64_t now_ns);
void engine_conn_down(struct conn *conn, uint64_t now_ns, int err, const char *text);
int engine_conn_read_alloc(struct conn *conn, uint8_t **base, size_t *length) MUST_USE;
/* Errors: the data cannot be decoded. The engine closes the connection in its next turn. */
void engine_conn_read_commit(struct conn *conn, size_t n, uint64_t now_ns);
void engine_conn_sent(struct conn *conn);
void *engine_conn_driver(const struct conn *conn);
void engine_conn_set_driver(struct conn *conn, void *driver);

#endif
