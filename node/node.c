#include "node/node.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/outages.h"
#include "node/descriptors.h"
#include "node/http/http.h"
#include "node/native/native_inside.h"
#include "node/node_metrics.h"
#include "node/registry/rest.h"
#include "node/service/queue/service_share_client.h"
#include "node/service/access/service_login.h"
#include "node/service/admin/service_config.h"
#include "node/service/health/service_probes.h"
#include "node/service/keyring/service_keyring.h"
#include "node/service/queue/service_queue.h"
#include "node/service/task/task.h"

#define POOL_KEEP_SHARE 3 /* freed buffers of up to this part of the clients' memory are kept for reuse */
#define ADMIN_SOCKET_RETRY_MS 1000

struct node {
    struct env *env;
    struct buf_pool *pool;
    struct io_threads *io; /* NULL: none */
    struct conns *conns;
    struct control *control;
    struct service *service;
    struct http *http; /* NULL: metrics are off */
    struct native_inside inside;
    const _Atomic uint64_t *log_lines_dropped;
    struct descriptors descriptors; /* only the limit and the loops */
    uint32_t (*open_files)(void);
    unsigned stopping; /* parts that are still closing */
    char addresses[METADATA_LISTENERS_MAX][ENV_ADDRESS_MAX];
    char admin_listen[ENV_PATH_MAX + 32];
    struct timer admin_retry; /* runs while admin.sock is missing */
    void (*closed)(void *data);
    void *closed_data;
};

static void retry_admin_socket(struct timer *timer)
{
    struct node *n = container_of(timer, struct node, admin_retry);
    char errmsg[ERRMSG_SIZE];

    if (conns_serve_admin(n->conns, n->admin_listen, errmsg) == 0) {
        log_event(n->env->logger, LOG_INFO, "admin_socket_created", "node=%u", cluster_self(node_cluster(n)));
    } else {
        env_timer_start(n->env, timer, ADMIN_SOCKET_RETRY_MS);
    }
}

void node_more_metrics(void *data, struct metrics_text *text)
{
    struct node *n = data;
    node_metrics(n->conns, text);
    node_log_output_metrics(n->log_lines_dropped != NULL ? *n->log_lines_dropped : 0, text);
    node_io_metrics(n->io, text);
    node_log_dir_metrics(node_cluster(n), text);
    node_certificate_metrics(node_cluster(n), text);
}

static struct descriptors count_descriptors(struct node *n)
{
    struct descriptors d = n->descriptors;

    d.files = n->open_files();
    d.peers = metadata_fsm_nodes(service_metadata(n->service));
    d.clients = conns_open(n->conns);
    d.http = n->http != NULL ? http_connections(n->http) : 0;
    return d;
}

static uint32_t client_places(void *data)
{
    struct descriptors d = count_descriptors(data);
    return descriptors_clients_max(&d);
}

static uint32_t http_places(void *data)
{
    struct descriptors d = count_descriptors(data);
    return descriptors_http_max(&d);
}

/* By default, clients get the host as it was configured, because certificates are issued for names. The port is the
 * bound one, which differs if the system chose it. */
static void configured_host(const char *configured, const char *bound, char out[ENV_ADDRESS_MAX])
{
    const char *host_end = strrchr(configured, ':');
    const char *port = strrchr(bound, ':');

    if (host_end == NULL || port == NULL ||
        snprintf(out, ENV_ADDRESS_MAX, "%.*s%s", (int)(host_end - configured), configured, port) >=
            (int)ENV_ADDRESS_MAX) {
        snprintf(out, ENV_ADDRESS_MAX, "%s", bound);
    }
}

static void advertised_address(const struct conn_listener_params *l, const char *bound, char out[ENV_ADDRESS_MAX])
{
    if (l->advertised[0] != '\0') {
        snprintf(out, ENV_ADDRESS_MAX, "%s", l->advertised);
    } else {
        configured_host(l->address, bound, out);
    }
}

/* Binds all ports before anything is written to the disk, so that a busy port changes nothing there. Connections are
 * refused until the node can answer, so clients try another node. */
static int bind_all(struct node *n, const struct node_params *params, struct cluster_params *cluster, char *errmsg)
{
    for (uint32_t i = 0; i < params->n_listeners; i++) {
        const struct conn_listener_params *l = &params->listeners[i];
        struct cluster_listener *told = &cluster->listeners[i];
        int rv = conns_bind(n->conns, l, errmsg);
        if (rv != 0) {
            return rv;
        }
        snprintf(n->addresses[i], sizeof n->addresses[i], "%s", conns_address(n->conns, i));
        cluster->tls.addresses[i] = n->addresses[i];
        snprintf(told->name, sizeof told->name, "%s", l->name);
        advertised_address(l, n->addresses[i], told->address);
        told->is_bound_address = l->advertised[0] == '\0' || strcmp(l->advertised, l->address) == 0;
        told->kafka = l->protocol == CONN_KAFKA;
    }
    cluster->n_listeners = params->n_listeners;
    if (params->http_listen != NULL && params->http_listen[0] != '\0') {
        struct http_params http = {.env = n->env,
                                   .address = params->http_listen,
                                   .more = node_more_metrics,
                                   .more_data = n,
                                   .places = params->descriptors_max != 0 ? http_places : NULL,
                                   .places_data = n,
                                   .files = params->http_files,
                                   .hosts = params->http_hosts,
                                   .strict_decimals = params->http_strict_decimals,
                                   .jackson_keys = params->http_jackson_keys,
                                   .lag_per_partition = params->metrics_lag_per_partition,
                                   .listeners = cluster->listeners,
                                   .n_listeners = cluster->n_listeners};
        int rv = http_open(&http, &n->http, errmsg);
        if (rv != 0) {
            return rv;
        }
        cluster->tls.addresses[PORT_HTTP] = http_address(n->http);
        configured_host(params->http_listen, http_address(n->http), cluster->http_address);
    }
    return 0;
}

/* Requests carry most configs to the shards. These two kinds are kept there, because they apply without a request. */
static bool enforce(void *data)
{
    struct node *n = data;

    service_queues_publish(n->service);
    return control_configure(n->control);
}

static uint32_t take_outage(void *data)
{
    return cluster_take_outage(node_cluster(data));
}

int node_open(const struct node_params *params, struct node **out, char *errmsg)
{
    struct conns_params conns_params = {
        .env = params->env,
        .memory_max_bytes = params->memory_max_bytes,
        .connections_max = params->connections_max,
        .socket_buffer_bytes = params->socket_buffer_bytes,
        .idle_timeout_ms = params->idle_timeout_ms,
        .gate = params->gate,
        .kafka = {.auto_create_topics = params->auto_create_topics,
                  .auto_create = params->auto_create,
                  .default_partitions = params->control.default_partitions,
                  .default_replication = params->control.default_replication,
                  .connections_max = params->connections_max,
                  .idle_timeout_ms = params->idle_timeout_ms,
                  .retention_check_ms = params->control.cluster.retention_check_ms},
    };
    struct control_params *control_params = malloc(sizeof *control_params);
    struct node *n = calloc(1, sizeof *n);
    int rv = ERR_NOMEM;

    snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
    if (n == NULL || control_params == NULL) {
        goto err;
    }
    *control_params = params->control;
    n->env = params->env;
    n->log_lines_dropped = params->log_lines_dropped;
    n->pool = buf_pool_new((size_t)(params->memory_max_bytes / POOL_KEEP_SHARE));
    if (n->pool == NULL) {
        goto err;
    }
    conns_params.pool = n->pool;
    /* Higher than the limit where caches shrink (cluster.c), lower than the limit where clients are read no further. */
    buf_pool_set_short(n->pool, (size_t)(params->memory_max_bytes / 12 * 11));
    coordinator_config_default(&conns_params.kafka.groups);
    if (params->control.cluster.groups != NULL) {
        conns_params.kafka.groups = *params->control.cluster.groups;
    }
    rv = params->io.count > 0 ? io_threads_start(n->env, &params->io, &n->io) : 0;
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "io.threads = %u: the threads cannot be started: %s", params->io.count,
                 err_text(rv));
        goto err_after_pool;
    }
    n->descriptors = (struct descriptors){.limit = params->descriptors_max,
                                          .loops = params->control.cluster.shards + params->io.count};
    n->open_files = params->open_files;
    conns_params.places = params->descriptors_max != 0 ? client_places : NULL;
    conns_params.take_outage = params->keeps_connections ? NULL : take_outage;
    conns_params.kafka.reconnects_producers = params->reconnects_producers;
    conns_params.data = n;
    conns_params.io = n->io;
    conns_params.delegate_after = params->io.threshold_bytes_per_s == 0 ? 1 : CONN_DELEGATE_AFTER;
    control_params->cluster.io = n->io;
    n->conns = conns_new(&conns_params);
    if (n->conns == NULL) {
        rv = ERR_NOMEM;
        goto err_after_pool;
    }
    rv = bind_all(n, params, &control_params->cluster, errmsg);
    if (rv != 0) {
        goto err_after_conns;
    }
    control_params->cluster.env = params->env;
    control_params->cluster.pool = n->pool;
    control_params->plans_evacuations = params->console; /* the job asks the other nodes through it */
    rv = control_open(control_params, &n->control, errmsg);
    if (rv != 0) {
        goto err_after_conns;
    }
    n->service = service_new(n->env, n->control, params->version);
    if (n->service == NULL) {
        env_fatal(n->env, "out of memory"); /* the shards already run, so there is no way back */
    }
    cluster_on_enforce(control_cluster(n->control), enforce, n);
    service_secure(n->service, &params->security);
    if (params->probes_listeners) {
        service_probes_enable(n->service, params->accept_pauses);
    }
    service_keyring_open(n->service, &params->keyring);
    service_set_topic_defaults(n->service, params->control.default_partitions, params->control.default_replication,
                               params->auto_create_topics);
    service_set_schema_importer(n->service, rest_import);
    native_inside_init(&n->inside, n->service);
    if ((params->console || n->http != NULL) && service_console_start(n->service, &n->inside.door) != 0) {
        env_fatal(n->env, "out of memory");
    }
    if (n->http != NULL && http_serve(n->http, n->service) != 0) {
        env_fatal(n->env, "the metrics port cannot be served: no memory, no thread, or another program has just taken it");
    }
    if (conns_serve(n->conns, n->service, errmsg) != 0) {
        env_fatal(n->env, errmsg);
    }
    /* Only now, when the data directory is locked. The node also works without it: the disk may be full, and some file
     * systems have no sockets. */
    timer_init(&n->admin_retry, retry_admin_socket);
    if (params->admin_listen != NULL && conns_serve_admin(n->conns, params->admin_listen, errmsg) != 0) {
        log_event(n->env->logger, LOG_WARN, "admin_socket_missing", "text=\"%s\"", errmsg);
        (void)snprintf(n->admin_listen, sizeof n->admin_listen, "%s", params->admin_listen);
        env_timer_start(n->env, &n->admin_retry, ADMIN_SOCKET_RETRY_MS);
    }
    free(control_params);
    *out = n;
    return 0;
err_after_conns:
    if (n->http != NULL) {
        http_abandon(n->http);
    }
    conns_abandon(n->conns);
err_after_pool:
    io_threads_stop(n->io);
    buf_pool_free(n->pool);
err:
    free(n);
    free(control_params);
    return rv;
}

void node_on_refused(struct node *n, void (*cb)(void *data, int err, const char *text), void *data)
{
    cluster_on_refused(control_cluster(n->control), cb, data);
}

/* ---- stopping: leaderships first, then connections and requests, then the logs ----------------------------------- */

static void part_closed(void *data)
{
    struct node *n = data;
    void (*closed)(void *data) = n->closed;
    void *closed_data = n->closed_data;
    n->stopping--;
    if (n->stopping > 0) {
        return;
    }
    io_threads_stop(n->io); /* last, because clients and peer links need the threads to close */
    service_free(n->service);
    buf_pool_free(n->pool);
    free(n);
    closed(closed_data);
}

static void control_closed(void *data)
{
    struct node *n = data;
    n->control = NULL;
    part_closed(n);
}

/* Clients are served, and learn the new leaders, while leaderships move. After that, nothing waits for requests to end
 * by themselves: without a quorum that could take as long as clients wish. The service, the groups and the calls
 * between nodes end their requests, and each connection is freed after its last request. */
static void handed_over(void *data)
{
    struct node *n = data;
    n->stopping = n->http == NULL ? 4 : 5;
    if (n->http != NULL) {
        http_close(n->http, part_closed, n);
    }
    service_keep_share_locks(n->service);
    conns_close(n->conns, part_closed, n);
    native_inside_close(&n->inside, part_closed, n);
    service_end(n->service);
    service_await_workers(n->service, part_closed, n);
    control_close(n->control, control_closed, n);
}

/* libcairn looks for the new leaders as soon as a connection closes. */
static bool has_clients(void *data)
{
    return conns_have_kafka_clients(((struct node *)data)->conns);
}

void node_stop(struct node *n, uint32_t limit_ms, void (*closed)(void *data), void *data)
{
    n->closed = closed;
    n->closed_data = data;
    env_timer_stop(n->env, &n->admin_retry);
    log_event(n->env->logger, LOG_INFO, "node_stopping", "node=%u limit_ms=%u", cluster_self(control_cluster(n->control)), limit_ms);
    control_hand_over(n->control, limit_ms, has_clients, handed_over, n);
}

void node_abandon(struct node *n)
{
    assert(n->http == NULL);
    env_timer_stop(n->env, &n->admin_retry);
    io_threads_leave_loop(n->io);
    service_abandon(n->service);
    conns_abandon(n->conns);
    control_abandon(n->control);
    io_threads_stop(n->io);
    service_free(n->service);
    buf_pool_free(n->pool);
    free(n);
}

struct cluster *node_cluster(struct node *n)
{
    return n->control != NULL ? control_cluster(n->control) : NULL;
}

struct conns *node_conns(struct node *n)
{
    return n->conns;
}

struct service *node_service(struct node *n)
{
    return n->service;
}

const char *node_http_address(const struct node *n)
{
    return n->http == NULL ? "" : http_address(n->http);
}

const char *node_listener_address(const struct node *n, uint32_t i)
{
    return n->addresses[i];
}
