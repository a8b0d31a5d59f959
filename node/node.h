/* A whole node: everything that `cairnd` runs, put together on one environment. main.c makes one node on libuv; the
 * simulator makes many on simulated machines. */
#ifndef CAIRN_NODE_H
#define CAIRN_NODE_H

#include "node/conn/conn.h"
#include "node/control/control.h"
#include "node/control/control_params.h"
#include "node/service/keyring/keyring_file.h"
#include "node/service/service_security.h"

struct node;

struct node_params {
    struct control_params control; /* node_open() fills in env, pool and the listeners' advertised addresses */
    struct env *env;
    const char *version;
    const _Atomic uint64_t *log_lines_dropped; /* for the metrics; may be NULL */
    struct conn_listener_params listeners[METADATA_LISTENERS_MAX]; /* where clients connect */
    uint32_t n_listeners;
    const char *http_listen; /* address for metrics; NULL or empty: none. Not in simulations */
    const char *http_hosts;  /* further names by which browsers reach that address; may be NULL */
    bool http_strict_decimals;
    bool http_jackson_keys;
    bool metrics_lag_per_partition;
    bool console;            /* keep a history and serve searches, also without @http_listen. Not in simulations */
    const struct http_file *http_files; /* the console and the documentation; may be NULL */
    /* limit for the bytes received and held for clients and peers; beyond it, client sockets are read no further */
    uint64_t memory_max_bytes;
    struct io_threads_params io; /* count 0: no I/O threads */
    uint32_t connections_max;
    uint32_t descriptors_max;     /* the open-files limit; 0: none */
    uint32_t (*open_files)(void); /* with such a limit: how many files the process has open */
    uint32_t (*accept_pauses)(void); /* how often no descriptor was free for a connection; may be NULL */
    uint32_t socket_buffer_bytes; /* of clients' sockets; 0: the kernel chooses */
    struct conn_gate gate;
    bool probes_listeners;    /* it probes the listeners of other nodes, and they probe its own */
    bool keeps_connections;   /* kafka.failover.reconnect is false */
    bool reconnects_producers; /* kafka.failover.reconnect.producers */
    const char *admin_listen; /* whoever can connect here is an administrator: "unix:PATH"; NULL: nowhere */
    struct service_security security;
    struct keyring_params keyring;
    bool auto_create_topics;                /* a Kafka client creates a topic by asking for its metadata */
    struct service_auto_create auto_create; /* limits for that; zero: the defaults */
    uint32_t idle_timeout_ms; /* client connections without any traffic are closed after this time; 0: never */
};

/* On error, @errmsg says in one line what to do. */
int node_open(const struct node_params *params, struct node **out, char *errmsg) MUST_USE;
/* @cb runs if this node must not continue (wiped disk under a known node id, another cluster). The program must then
 * end. */
void node_on_refused(struct node *n, void (*cb)(void *data, int err, const char *text), void *data);
/* Orderly stop: hand leaderships to other nodes (for at most @limit_ms), close the listeners, flush the logs, then call
 * @closed. */
void node_stop(struct node *n, uint32_t limit_ms, void (*closed)(void *data), void *data);
void node_abandon(struct node *n); /* the machine has died (simulation): free everything, use nothing */

struct metrics_text;
void node_more_metrics(void *node, struct metrics_text *text); /* for metrics.more */

struct cluster *node_cluster(struct node *n); /* NULL when a stopping node waits only for its connections */
struct conns *node_conns(struct node *n);
struct service *node_service(struct node *n);
const char *node_listener_address(const struct node *n, uint32_t i); /* as bound */
const char *node_http_address(const struct node *n);                 /* as bound; "": metrics are off */

#endif
