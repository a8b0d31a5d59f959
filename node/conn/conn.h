/* Client connections: listeners, sockets, buffers and their limits. Each listener leads to one front door, which
 * decides the protocol.
 *
 * Hub thread. I/O threads serve the connections that only produce and fetch (conn_delegate.c). */
#ifndef CAIRN_CONN_H
#define CAIRN_CONN_H

#include <stdbool.h>
#include <stdint.h>

#include "node/kafka/kafka.h"
#include "node/service/service.h"
#include "raft/stream/io_threads.h"

struct conns;

#define CONN_STALL_TIMEOUT_MS 30000      /* a frame that was begun gets no more bytes: the client is gone or hostile */
#define CONN_STALL_SHORT_TIMEOUT_MS 3000 /* the same when memory is short */
#define CONN_TRIM_MS 5000                /* after this time without bytes, an empty read buffer is freed */
#define CONN_UNREAD_POLL_MS 5000         /* the longest long poll of a client that is not being read */
#define CONN_SWEEP_MS 1000
#define CONN_TRIM_MIN_BYTES (4u << 20) /* less is not worth the search for free pages */
#define CONN_MEMORY_SWEEPS 10          /* after so many sweeps, memory that was not needed meanwhile is given back */

/* When memory is short, a client must free the memory that it holds, by sending the rest of its request or by taking
 * its answers. If its pace would need more than CONN_HOLD_MAX_S for that in CONN_SLOW_SWEEPS sweeps in a row, it may be
 * closed. */
#define CONN_HOLD_MAX_S 30
#define CONN_SLOW_SWEEPS 2
/* A frame that does not fit into an ordinary read buffer is large. When memory is short, only some large frames are
 * received at the same time, so that small requests always find room. */
#define CONN_LARGE_BYTES (128u << 10)

/* When all places are taken, a new client gets the place of ... */
#define CONN_STRANGER_MS 1000    /* ... a stranger that has had no answer for this time, */
#define CONN_PLACE_IDLE_MS 10000 /* ... or else of any client that has been idle this long */
#define CONN_KNOWN_MS 10000      /* a client that still gets answers after this time is no stranger */
#define CONN_PLACE_SEARCH_MAX 64 /* connections that are searched for such a place */
/* places above connections_max, for connections that are still closing and for clients on this machine */
#define CONN_SPARE_PLACES 16
#define CONN_HOSTS 4096

/* How the clients share the thread. Each end of a turn handles requests until one of the first two limits is reached.
 * Then peers, sockets and timers have their turn. */
#define CONN_SERVE_MAX 64          /* requests */
#define CONN_SERVE_MAX_NS 500000   /* time */
#define CONN_SERVE_VISIT_MAX 8     /* requests of one connection, before the next one is served */

/* Log lines about closed clients: this many at once, and then one per interval. */
#define CONN_LINES_MAX 1000
#define CONN_LINE_EVERY_MS 100

#define CONN_REQUESTS_MAX 1024 /* under way per connection; beyond it, the connection is read no further */
#define CONN_REQUESTS_SHORT_MAX 128 /* the same when three quarters of the memory are in use */
/* answers queued for a client that does not read; beyond it, the client is read no further */
#define CONN_OUT_MAX_BYTES (16u << 20)
#define CONN_OUT_SHORT_MAX_BYTES (128u << 10) /* the same when memory is short */

/* An I/O thread serves a connection after so many Produce and Fetch requests in a row. Each time that the connection
 * comes back after a brief stay, the number doubles. */
#define CONN_DELEGATE_AFTER 64
#define CONN_DELEGATE_BRIEF_MS 10000
#define CONN_DELEGATE_DOUBLINGS_MAX 10
#define CONN_DELEGATE_IDLE_MS 2000 /* without bytes in or out; then it comes back */

#define CONN_RECONNECTS_PER_S 1000 /* connections that a thread closes after an outage; see conn_reconnect.c */

#define CONN_NEWCOMER_MAX_BYTES (64u << 10) /* that a client may send before it has authenticated, plus a token */

/* Limits for clients that have not completed TLS and authentication. 0: no limit. */
struct conn_gate {
    uint32_t handshakes_per_second;
    uint32_t newcomers_max;
    uint32_t timeout_ms;
};

enum conn_protocol { CONN_NATIVE, CONN_KAFKA };

struct conn_listener_params {
    enum conn_protocol protocol;
    char name[32];
    char address[ENV_ADDRESS_MAX];    /* to listen on */
    char advertised[ENV_ADDRESS_MAX]; /* the address that clients get; empty: the bound address */
};

struct conns_params {
    struct env *env;
    struct buf_pool *pool;
    struct io_threads *io; /* for clients that have authenticated; NULL: none */
    uint32_t delegate_after; /* see CONN_DELEGATE_AFTER */
    uint64_t memory_max_bytes;
    uint32_t connections_max;
    uint32_t (*places)(void *data); /* a second limit: the connections that have descriptors now; may be NULL */
    uint32_t (*take_outage)(void *data); /* see cluster_take_outage(); NULL: clients are never made to reconnect */
    void *data;
    uint32_t socket_buffer_bytes; /* of clients' sockets; 0: the kernel chooses */
    uint32_t idle_timeout_ms; /* 0: never */
    struct conn_gate gate;
    struct kafka_settings kafka;
};

struct conns *conns_new(const struct conns_params *params);
/* Bind the address. This comes before the node announces itself, because its advertised addresses come from here.
 * Connections are refused until conns_serve(), so clients try another node at once. Errors with @errmsg: those of
 * env_bind(). */
int conns_bind(struct conns *c, const struct conn_listener_params *listener, char *errmsg) MUST_USE;
const char *conns_address(const struct conns *c, uint32_t i); /* as bound */
/* Accept and serve connections from now on. Errors with @errmsg: those of env_listener_start(). */
int conns_serve(struct conns *c, struct service *service, char *errmsg) MUST_USE;
/* Also serve administrators at @address ("unix:PATH"). Call it after conns_serve(). Errors: those of env_listen(). */
int conns_serve_admin(struct conns *c, const char *address, char *errmsg) MUST_USE;
/* Accept no more connections and close the open ones. Calls @closed when none is left. */
void conns_close(struct conns *c, void (*closed)(void *data), void *data);
void conns_abandon(struct conns *c); /* call it between service_abandon() and service_free() */

struct conns_stats {
    uint32_t open;
    uint32_t newcomers; /* of these, those that have not completed TLS and authentication */
    struct streams_stats tls;
    uint64_t accepted;
    uint64_t refused;   /* because connections_max was reached */
    uint64_t malformed; /* closed because of malformed bytes */
    uint64_t timed_out;
    uint64_t evicted; /* closed because other clients needed their memory or place */
    uint64_t failover_closed; /* closed so that the client finds the new leaders */
    uint64_t bytes_in, bytes_out;
    uint64_t memory_bytes; /* of all buffers of the node that are in use */
    uint64_t memory_max_bytes;
    uint64_t paused; /* how often reading stopped because of a limit */
    uint32_t delegated;   /* connections that I/O threads serve now */
    uint64_t delegations; /* how often they got one */
};
uint32_t conns_open(const struct conns *c);
bool conns_have_kafka_clients(const struct conns *c); /* that are not idle: see CONN_PLACE_IDLE_MS */
void conns_stats(const struct conns *c, struct conns_stats *stats);

#endif
