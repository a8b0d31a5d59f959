/* cairnd: one node on the real environment, from its configuration to its exit status.
 *
 * Exit status: 0 stopped in order; 1 any other failure (starting again may help: a busy port, an address that this
 * machine does not have yet), or a second signal; 2 a person must correct something before the next start
 * (configuration, or a data directory that is in use, not writable or another node's); ENV_FATAL_EXIT after a failed
 * write or sync (I7). */
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>

#include <openssl/rand.h>

#include "node/daemon/bucket_tool.h"
#include "node/config/config.h"
#include "node/config/config_kafka.h"
#include "node/daemon/cpu_throttling.h"
#include "node/daemon/crash.h"
#include "node/descriptors.h"
#include "node/daemon/disk_check.h"
#include "node/daemon/fsck.h"
#include "node/http/files.h"
#include "node/daemon/key_tool.h"
#include "node/daemon/log_file.h"
#include "node/node.h"
#include "node/daemon/prepare_disk.h"
#include "node/daemon/replaced.h"
#include "node/daemon/report.h"
#include "node/daemon/safety.h"
#include "node/shard/partition/replay.h"
#include "node/daemon/size_check.h"
#include "node/daemon/system_disk.h"
#include "proto/auth/oidc.h"
#include "proto/base/address.h"
#include "proto/base/url_secrets.h"
#include "proto/bucket/key_text.h"
#include "proto/record/codec.h"
#include "raft/core/core.h"
#include "raft/env/azure/azure.h"
#include "raft/env/env_download.h"
#include "raft/env/env_uv.h"
#include "raft/env/s3/s3.h"

#ifndef CAIRN_VERSION
#define CAIRN_VERSION "unknown"
#endif

#define EXIT_CORRECT_FIRST 2
#define FILES_SPARE 1024         /* for log files, peers and listeners, besides client connections */
#define STOP_GRACE_MS 20000      /* after stop.timeout.ms; a node that is not closed by then hangs */
#define ADDRESSES_RETRY_MS 1000
#define ADDRESSES_MAX_BYTES 4096 /* of the file with the bound addresses */

static_assert(sizeof(((struct conn_listener_params *)NULL)->name) == sizeof(((struct cluster_listener *)NULL)->name) &&
                  sizeof(((struct conn_listener_params *)NULL)->address) ==
                      sizeof(((struct cluster_listener *)NULL)->address),
              "fill_params() copies the whole array");
static_assert((METADATA_LISTENERS_MAX + 2) * (ENV_ADDRESS_MAX + 34) <= ADDRESSES_MAX_BYTES,
              "the addresses of all listeners fit");

struct program {
    struct config config;
    struct coordinator_config groups;
    struct node_params params;
    struct oidc_settings oidc;
    char http_hosts[sizeof ((struct config *)NULL)->http_hosts + sizeof ((struct config *)NULL)->oidc_redirect_url];
    char tls_dir[ENV_PATH_MAX];
    char admin_listen[ENV_PATH_MAX + 32];
    struct logger logger;
    struct log_file log;
    struct crash crash;
    struct env *env;
    struct node *node;
    struct report report;
    struct check_hook replaced;
    struct disk_check disk_check;
    struct system_disk system_disk;
    struct cpu_throttling cpu_throttling;
    struct timer stuck;
    struct timer addresses_retry;
    char errmsg[CONFIG_ERRMSG_SIZE];
    const char *new_disk; /* the operand of prepare-disk; NULL: another command */
    bool stopping;
};

static int complain(const char *text, int status)
{
    char shown[2 * CONFIG_ERRMSG_SIZE];

    snprintf(shown, sizeof shown, "%s", text);
    key_text_hide(shown);
    url_credentials_hide(shown, strlen(shown));
    fprintf(stderr, "cairnd: %s\n", shown);
    return status;
}

/* ---- before the node ---- */

/* Every connection, peer and log file needs a descriptor. The soft limit is often 1024, which only protects programs
 * that use select(). */
static uint64_t raise_files_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return 0;
    }
    if (limit.rlim_cur < limit.rlim_max) {
        rlim_t before = limit.rlim_cur;
        limit.rlim_cur = limit.rlim_max;
        if (setrlimit(RLIMIT_NOFILE, &limit) != 0) {
            return before;
        }
    }
    return limit.rlim_cur;
}

static int open_log(struct program *p)
{
    int rv = log_file_open(&p->log, p->config.log_file, p->config.log_level, &p->logger);
    if (rv == ERR_CONFIG || rv == ERR_NO_SPACE) {
        snprintf(p->errmsg, sizeof p->errmsg, "log.file = %s: cannot be opened: %s", p->config.log_file,
                 strerror(errno));
    } else if (rv != 0) {
        snprintf(p->errmsg, sizeof p->errmsg, "a thread for the log file cannot be started: %s", strerror(errno));
    }
    return rv;
}

static void fill_security(struct program *p)
{
    const struct config *c = &p->config;
    struct service_security *s = &p->params.security;
    if (RAND_bytes(s->secret, sizeof s->secret) != 1) {
        env_fatal(p->env, "the system gives no random bytes");
    }
    if (scram_parse(c->admin_verifier, &s->admin_verifier)) {
        snprintf(s->admin, sizeof s->admin, "%s", c->admin_user);
    }
    const char *delimiter = strcmp(c->oauth_roles_delimiter, "space") == 0 ? " " : c->oauth_roles_delimiter;
    s->msk = &env_msk_iam;
    s->oauth = (struct service_oauth){
        .keys_file = c->oauth_keys_file[0] != '\0' ? c->oauth_keys_file : NULL,
        .jwks_url = c->oauth_jwks_url[0] != '\0' ? c->oauth_jwks_url : NULL,
        .downloader = &env_curl,
        .jwks_ca_file = c->oauth_jwks_ca_file[0] != '\0' ? c->oauth_jwks_ca_file : NULL,
        .jwks_refresh_ms = c->oauth_jwks_refresh_ms,
        .issuer = c->oauth_issuer,
        .audience = c->oauth_audience,
        .subject_claim = c->oauth_subject_claim,
        .roles_claim = c->oauth_roles_claim,
        .roles_delimiter = delimiter,
    };
    s->services = (struct service_oauth){
        .keys_file = c->services_keys_file[0] != '\0' ? c->services_keys_file : NULL,
        .jwks_url = c->services_jwks_url[0] != '\0' ? c->services_jwks_url : NULL,
        .downloader = &env_curl,
        .jwks_ca_file = c->services_jwks_ca_file[0] != '\0' ? c->services_jwks_ca_file : NULL,
        .jwks_refresh_ms = c->oauth_jwks_refresh_ms,
        .issuer = c->services_issuer,
        .audience = c->services_audience,
        .subject_claim = c->services_user_claim,
        .roles_claim = c->services_roles_claim,
        .roles_delimiter = delimiter,
        .prefix = strcmp(c->services_prefix, "none") == 0 ? "" : c->services_prefix,
    };
    s->login_client_id = c->login_client_id[0] != '\0' ? c->login_client_id : NULL;
    s->login_scope = c->login_scope;
    p->oidc = (struct oidc_settings){
        .issuer = c->oauth_issuer,
        .client_id = c->oidc_client_id,
        .secret_file = c->oidc_secret_file,
        .redirect_url = c->oidc_redirect_url,
        .scope = c->oidc_scope,
        .user_claim = c->oidc_user_claim,
        .authorization_url = c->oidc_authorization_url,
        .token_url = c->oidc_token_url,
        .session_ms = c->oidc_session_ms,
    };
    s->oidc = c->oidc_client_id[0] != '\0' ? &p->oidc : NULL;
}

/* The provider sends browsers to the host of the redirect URL, so the node must know that name. */
static const char *http_hosts_of(struct program *p)
{
    const char *slashes = strstr(p->config.oidc_redirect_url, "//");
    const char *host = slashes != NULL ? slashes + strlen("//") : "";

    snprintf(p->http_hosts, sizeof p->http_hosts, "%.*s,%s", (int)strcspn(host, "/?"), host, p->config.http_hosts);
    return p->http_hosts;
}

/* All workers but one, which reads need. Each may hold a decompressed batch and its recompressed copy, and together they
 * must not need more than half of memory.max.bytes. */
static uint32_t inspect_workers(const struct config *c)
{
    uint64_t fitting = c->memory_max_bytes / 2 / (2 * (uint64_t)CODEC_DECOMPRESSED_MAX);
    return fitting < c->threads_pool - 1 ? (uint32_t)fitting : c->threads_pool - 1;
}

/* Half of the memory that records leave, and at least a quarter of all. */
static uint64_t producer_max_bytes(const struct config *c)
{
    return (c->machine.memory_bytes - MIN(c->memory_max_bytes, c->machine.memory_bytes / 2)) / 2;
}

static struct keyring_params keyring_params_of(const struct config *c)
{
    return (struct keyring_params){c->bucket_keys_file, c->bucket_keys_vault_url, c->bucket_keys_vault_token_file,
                                   c->bucket_keys_vault_ca_file, &env_curl};
}

static void fill_params(struct program *p)
{
    const struct config *c = &p->config;
    struct node_params *n = &p->params;
    n->env = p->env;
    n->version = CAIRN_VERSION;
    n->log_lines_dropped = &p->log.queue.dropped;
    fill_security(p);
    n->keyring = keyring_params_of(c);
    n->n_listeners = c->listeners.n + c->kafka_listeners.n;
    for (uint32_t i = 0; i < n->n_listeners; i++) {
        bool kafka = i >= c->listeners.n;
        const struct cluster_listener *from = kafka ? &c->kafka_listeners.items[i - c->listeners.n]
                                                    : &c->listeners.items[i];
        struct conn_listener_params *to = &n->listeners[i];
        const char *advertised = config_listener_advertised(c, from->name);
        to->protocol = kafka ? CONN_KAFKA : CONN_NATIVE;
        memcpy(to->name, from->name, sizeof to->name);
        memcpy(to->address, from->address, sizeof to->address);
        if (advertised != NULL) {
            memcpy(to->advertised, advertised, strlen(advertised) + 1);
        }
    }
    n->http_listen = c->http_listen;
    n->http_hosts = http_hosts_of(p);
    n->http_strict_decimals = c->http_produce_strict_decimals;
    n->http_jackson_keys = c->http_produce_jackson_keys;
    n->metrics_lag_per_partition = c->metrics_lag_per_partition;
    n->probes_listeners = c->listener_probes;
    n->keeps_connections = !c->kafka_failover_reconnect;
    n->reconnects_producers = c->kafka_failover_reconnect && c->kafka_failover_reconnect_producers;
    n->console = true;
    n->http_files = http_built_in_files;
    /* Client buffers and peer buffers count against the same memory. Peers keep the last quarter for themselves;
     * otherwise two full nodes would wait for each other. */
    n->memory_max_bytes = c->memory_max_bytes / 4 * 3;
    n->io = (struct io_threads_params){.count = c->io_threads,
                                       .threshold_bytes_per_s = c->io_threshold_bytes_per_s,
                                       .buffers_max_bytes = c->memory_max_bytes / 16};
    n->connections_max = c->connections_max;
    n->socket_buffer_bytes = (uint32_t)c->socket_buffer_bytes;
    n->gate = (struct conn_gate){.handshakes_per_second = c->tls_handshakes_per_second,
                                 .newcomers_max = c->connections_unauthenticated_max,
                                 .timeout_ms = c->authentication_timeout_ms};
    snprintf(p->admin_listen, sizeof p->admin_listen, ADDRESS_UNIX "%s/admin.sock", c->data_dir);
    n->admin_listen = p->admin_listen;
    n->idle_timeout_ms = c->connection_idle_timeout_ms;
    n->auto_create_topics = c->auto_create_topics;
    n->auto_create = (struct service_auto_create){.per_second = c->auto_create_per_second, .max = c->auto_create_max};
    p->groups = (struct coordinator_config){
        .session_timeout_min_ms = (int32_t)c->group_session_timeout_min_ms,
        .session_timeout_max_ms = (int32_t)c->group_session_timeout_max_ms,
        .initial_delay_ms = (int32_t)c->group_initial_delay_ms,
        .offset_retention_ms = CONSUMER_OFFSETS_KEPT_FOREVER,
        .expire_every_ms = CONSUMER_EXPIRE_EVERY_MS,
        .members_max = c->group_members_max,
        .topology_bytes_max = c->memory_max_bytes / STREAMS_MEMORY_DIVISOR,
    };
    if (c->offsets_retention_minutes > 0) {
        p->groups.offset_retention_ms = (int64_t)c->offsets_retention_minutes * 60000;
        p->groups.expire_every_ms = (uint32_t)MIN(CONSUMER_EXPIRE_EVERY_MS, p->groups.offset_retention_ms / 4);
    }
    n->control = (struct control_params){
        .cluster.data_dir = c->data_dir,
        .cluster.log_dirs = c->log_dirs.items,
        .cluster.n_log_dirs = c->n_log_dirs,
        .cluster.parallel = env_parallel_threads,
        .cluster.node = c->node_id,
        .cluster.rack = c->node_rack,
        .cluster.tls = {.library = &tls_openssl, .dir = safety_tls_dir(c, p->tls_dir), .insecure = c->insecure},
        .cluster.peer_listen = c->peer_listen,
        .cluster.peer_advertised = config_peer_advertised(c),
        .cluster.n_seeds = c->cluster_seeds.n,
        .cluster.shards = c->shards,
        .cluster.log_file_bytes = c->log_file_bytes,
        .cluster.log_max_bytes = c->log_max_bytes,
        .cluster.log_max_is_auto = c->origin[CONFIG_PLACE_log_max_bytes].automatic,
        .cluster.log_reserve_bytes = c->log_reserve_bytes,
        .cluster.log_tuning.scrub_ms = c->log_scrub_interval_ms,
        .cluster.log_tuning.open_files_max = n->descriptors_max / DESCRIPTORS_LOG_SHARE / c->shards,
        .cluster.log_tuning.direct = c->log_direct,
        .cluster.log_tuning.first_read_bytes = c->machine.memory_bytes / 4 / c->shards,
        .cluster.log_tuning.plain_runs = !c->log_compression,
        .cluster.log_tuning.sort_after_ms = c->log_sort_after_ms,
        .cluster.cache_max_bytes = c->cache_bytes,
        .cluster.bucket_cache_bytes = c->bucket_cache_bytes,
        .cluster.schedule_max_bytes = c->memory_max_bytes / 2,
        .cluster.producer_max_bytes = producer_max_bytes(c),
        .cluster.compaction_max_bytes = c->memory_max_bytes / 3,
        .cluster.peer_receive_max_bytes = c->memory_max_bytes,
        .cluster.election_timeout_ms = c->raft_election_timeout_ms,
        .cluster.failure_detection_ms = c->raft_failure_detection_ms,
        .cluster.heartbeat_ms = c->raft_heartbeat_ms,
        .default_partitions = c->topic_default_partitions,
        .default_replication = c->topic_default_replication,
        .memory_bytes = c->machine.memory_bytes,
        .cluster.groups = &p->groups,
        .cluster.replay_bytes_per_s =
            c->origin[CONFIG_PLACE_log_replay_bytes_per_s].automatic ? REPLAY_AUTO : c->log_replay_bytes_per_s,
        .cluster.inspect_workers = inspect_workers(c),
        .cluster.retention_check_ms = c->retention_check_ms,
        .cluster.forget_pledge = c->cluster_forget_pledge,
    };
    memcpy(n->control.cluster.seeds, c->cluster_seeds.items, c->cluster_seeds.n * sizeof c->cluster_seeds.items[0]);
}

/* Whether a person must correct the error before the next start. Errors that may pass by themselves must not be listed
 * here: the service manager restarts the node for every other exit status. */
static bool correct_first(int err)
{
    switch (err) {
    case ERR_CONFIG:
    case ERR_INVALID: /* invalid address */
    case ERR_REFUSED: /* permission denied */
    case ERR_BUSY:    /* data directory in use */
    case ERR_DISK_WIPED:
    case ERR_NODE_MISMATCH:
    case ERR_CLUSTER_MISMATCH:
    case ERR_STALE_BOOT:
    case ERR_VERSION:
        return true;
    default:
        return false;
    }
}

/* ---- bound addresses ---- */

static size_t addresses_format(const struct program *p, const char *between, const char *separator, char *out,
                               size_t size)
{
    size_t n = (size_t)snprintf(out, size, "peer%s%s", between, cluster_peer_address(node_cluster(p->node)));
    for (uint32_t i = 0; i < p->params.n_listeners; i++) {
        n += (size_t)snprintf(out + n, size - n, "%s%s%s%s", separator, p->params.listeners[i].name, between,
                              node_listener_address(p->node, i));
    }
    if (node_http_address(p->node)[0] != '\0') {
        n += (size_t)snprintf(out + n, size - n, "%shttp%s%s", separator, between, node_http_address(p->node));
    }
    return n;
}

/* <data.dir>/addresses, for scripts: with port 0 they cannot know the address otherwise. Not synced, because the file
 * is useless after a crash. A node with a full disk starts without it, and writes it when there is room. */
static int addresses_write(struct program *p)
{
    char data[ADDRESSES_MAX_BYTES + 1];
    char path[ENV_PATH_MAX + 16];
    char temporary[ENV_PATH_MAX + 32];
    struct env_file *file;
    size_t n = addresses_format(p, " ", "\n", data, sizeof data);
    data[n++] = '\n';
    struct iovec iov = {.iov_base = data, .iov_len = n};
    snprintf(path, sizeof path, "%s/addresses", p->config.data_dir);
    snprintf(temporary, sizeof temporary, "%s.new", path);
    int rv = env_file_open(p->env, temporary, ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_TRUNCATE, &file);
    if (rv != 0) {
        return rv;
    }
    rv = env_file_write(p->env, file, &iov, 1, 0, ENV_SYNC_NONE);
    env_file_close(p->env, file);
    return rv != 0 ? rv : env_path_rename(p->env, temporary, path);
}

static void addresses_retry(struct timer *timer)
{
    struct program *p = container_of(timer, struct program, addresses_retry);

    if (addresses_write(p) != 0) {
        env_timer_start(p->env, timer, ADDRESSES_RETRY_MS);
    }
}

static void addresses_remove(struct program *p)
{
    char path[ENV_PATH_MAX + 32];
    snprintf(path, sizeof path, "%s/addresses", p->config.data_dir);
    int rv = env_path_unlink(p->env, path);
    if (rv != 0 && rv != ERR_NOT_FOUND) {
        log_event(&p->logger, LOG_WARN, "addresses_not_removed", "error=%s", err_name(rv));
    }
}

/* ---- the end ---- */

/* For a node that must end at once. This is the same as a crash, which the data always survives. It flushes nothing but
 * the log lines, so a node that must not continue writes nothing more. @complaint may be NULL. */
static void end_at_once(struct program *p, const char *complaint, int status) __attribute__((noreturn));
static void end_at_once(struct program *p, const char *complaint, int status)
{
    struct pollfd errors = {.fd = STDERR_FILENO, .events = POLLOUT};
    bool is_blocked = !log_queue_flush(&p->log.queue) && p->log.fd == STDERR_FILENO;

    if (complaint != NULL && !is_blocked && poll(&errors, 1, LOG_QUEUE_FLUSH_MS) > 0) {
        (void)complain(complaint, status);
    }
    _exit(status);
}

static void on_stuck(struct timer *timer)
{
    struct program *p = container_of(timer, struct program, stuck);
    log_event(&p->logger, LOG_ERROR, "node_stop_stuck", "node=%" PRIu32, p->config.node_id);
    end_at_once(p, "the node did not stop in time, so it was ended; acknowledged records are safe", EXIT_FAILURE);
}

static void on_closed(void *data)
{
    struct program *p = data;
    p->node = NULL;
    env_timer_stop(p->env, &p->stuck);
    log_event(&p->logger, LOG_INFO, "node_stopped", "node=%" PRIu32, p->config.node_id);
    env_loop_stop(p->env);
}

static void on_terminate(struct env *env, void *data, int signum)
{
    struct program *p = data;
    if (p->stopping) {
        log_event(&p->logger, LOG_WARN, "node_ended", "node=%" PRIu32 " signal=%d", p->config.node_id, signum);
        end_at_once(p, NULL, EXIT_FAILURE);
    }
    p->stopping = true;
    log_event(&p->logger, LOG_INFO, "signal", "node=%" PRIu32 " signal=%d", p->config.node_id, signum);
    addresses_remove(p);
    (void)env_path_unlink(env, p->admin_listen + strlen(ADDRESS_UNIX));
    env_timer_stop(env, &p->addresses_retry);
    env_timer_start(env, &p->stuck, (uint64_t)p->config.stop_timeout_ms + STOP_GRACE_MS);
    node_stop(p->node, p->config.stop_timeout_ms, on_closed, p);
}

/* node/cluster has already logged the reason. */
static void on_refused(void *data, int err, const char *text)
{
    end_at_once(data, text, EXIT_CORRECT_FIRST);
}

/* ---- run ---- */

static int run_node(struct program *p)
{
    char addresses[ADDRESSES_MAX_BYTES + 1];
    char text[ERRMSG_SIZE];
    char quoted[2 * ERRMSG_SIZE];
    int rv;

    log_event(&p->logger, LOG_INFO, "node_starting",
              "node=%" PRIu32 " version=%s shards=%" PRIu32 " user=%u data_dir=%s", p->config.node_id, CAIRN_VERSION,
              p->config.shards, (unsigned)geteuid(), log_quote(quoted, sizeof quoted, p->config.data_dir));
    if (p->config.warning[0] != '\0') {
        log_event(&p->logger, LOG_WARN, "configuration", "text=%s",
                  log_quote(quoted, sizeof quoted, p->config.warning));
    }
    config_log_limits(&p->config, &p->logger);
    config_tune_malloc(&p->config);
    fill_params(p);
    rv = node_open(&p->params, &p->node, text);
    if (rv != 0) {
        if (p->config.log_file[0] != '\0') { /* without a log file, the line below is printed to the same place */
            log_event(&p->logger, LOG_ERROR, "node_not_started", "node=%" PRIu32 " error=%s text=%s", p->config.node_id,
                      err_name(rv), log_quote(quoted, sizeof quoted, text));
        }
        /* Sockets of a half-opened node may still be closing on the loop. Do not wait for them. */
        end_at_once(p, text, correct_first(rv) ? EXIT_CORRECT_FIRST : EXIT_FAILURE);
    }
    node_on_refused(p->node, on_refused, p);
    report_serve(&p->report, p->node, &p->log, &p->config);
    p->replaced.run = replaced_check;
    service_on_check(node_service(p->node), &p->replaced);
    service_on_check(node_service(p->node), &p->log.check);
    service_on_check(node_service(p->node), &p->crash.check);
    disk_check_register(&p->disk_check, node_service(p->node), &p->config);
    disk_check_log_file_systems(node_service(p->node), &p->config, &p->logger);
    system_disk_start(&p->system_disk, node_service(p->node), &p->logger);
    cpu_throttling_start(&p->cpu_throttling, p->env, node_service(p->node));
    /* From here on, SIGTERM and SIGINT stop the node in order. Before this, they end the process at once, however long
     * recovery takes. */
    rv = env_uv_on_terminate(p->env, on_terminate, p);
    if (rv == 0) {
        rv = addresses_write(p);
    }
    if (rv == ERR_NO_SPACE) {
        log_event(&p->logger, LOG_WARN, "addresses_not_written", "error=%s", err_name(rv));
        env_timer_start(p->env, &p->addresses_retry, ADDRESSES_RETRY_MS);
    } else if (rv != 0) {
        snprintf(p->errmsg, sizeof p->errmsg, "data.dir = %s: file addresses: %s", p->config.data_dir, err_text(rv));
        end_at_once(p, p->errmsg, EXIT_FAILURE);
    }
    addresses_format(p, "=", " ", addresses, sizeof addresses);
    log_event(&p->logger, LOG_INFO, "node_started", "node=%" PRIu32 " %s version=%s", p->config.node_id, addresses,
              CAIRN_VERSION);
    env_uv_run(p->env);
    return EXIT_SUCCESS;
}

static int run(struct program *p)
{
    char text[ERRMSG_SIZE];
    uint64_t files;
    int status;

    if (config_check_places(&p->config, p->errmsg) != 0) {
        return complain(p->errmsg, EXIT_CORRECT_FIRST);
    }
    config_note_mount(&p->config);
    if (core_check_library(text) != 0) {
        return complain(text, EXIT_CORRECT_FIRST);
    }
    int rv = open_log(p);
    if (rv != 0) {
        return complain(p->errmsg, rv == ERR_CONFIG ? EXIT_CORRECT_FIRST : EXIT_FAILURE);
    }
    crash_init(&p->crash, &p->log.queue, p->config.data_dir, p->config.node_id, CAIRN_VERSION);
    if (!p->config.core_dumps) {
        safety_forbid_core_dumps();
    }
    files = raise_files_limit();
    p->params.descriptors_max = files < UINT32_MAX ? (uint32_t)files : 0;
    p->params.open_files = env_uv_open_files;
    p->params.accept_pauses = env_uv_accept_pauses;
    if (files < p->config.connections_max + FILES_SPARE) {
        log_event(&p->logger, LOG_WARN, "open_files_limit_low", "limit=%" PRIu64 " wanted=%" PRIu32, files,
                  p->config.connections_max + FILES_SPARE);
    }
    struct env_uv_params env_params = {.logger = &p->logger, .pool_threads = p->config.threads_pool};
    rv = env_uv_new(&env_params, &p->env);
    if (rv != 0) {
        snprintf(p->errmsg, sizeof p->errmsg, "the event loop cannot be created: %s", err_text(rv));
        status = complain(p->errmsg, EXIT_FAILURE);
        goto out;
    }
    env_add_s3(p->env, p->config.bucket_credentials_file);
    env_add_azure(p->env);
    env_uv_end_connections_on_crash();
    timer_init(&p->stuck, on_stuck);
    timer_init(&p->addresses_retry, addresses_retry);
    status = run_node(p);
    env_uv_free(p->env);
out:
    env_uv_before_abnormal_exit(NULL, NULL);
    if (!log_file_close(&p->log)) {
        _exit(status);
    }
    return status;
}

static int act(struct program *p, const struct config_input *input)
{
    if (config_load(&p->config, input, p->errmsg) != 0) {
        return complain(p->errmsg, EXIT_CORRECT_FIRST);
    }
    switch (p->config.action) {
    case CONFIG_HELP:
        config_help(stdout);
        return EXIT_SUCCESS;
    case CONFIG_VERSION:
        printf("cairnd %s\n", CAIRN_VERSION);
        return EXIT_SUCCESS;
    case CONFIG_PRINT:
        config_print(&p->config, stdout);
        return EXIT_SUCCESS;
    case CONFIG_CHECK:
    case CONFIG_RUN:
        break;
    }
    if (p->new_disk != NULL) { /* and then as --check-config, for its warnings and for other disks that are missing */
        p->config.action = CONFIG_CHECK;
        if (config_check(&p->config, p->errmsg) != 0 || prepare_disk(&p->config, p->new_disk, p->errmsg) != 0) {
            return complain(p->errmsg, EXIT_CORRECT_FIRST);
        }
        (void)fflush(stdout);
    }
    struct keyring_params keyring = keyring_params_of(&p->config);
    if (config_check(&p->config, p->errmsg) != 0 || key_tool_check_params(&keyring, p->errmsg) != 0 ||
        config_leave_root(&p->config, p->errmsg) != 0 || safety_resolve_shards(&p->config, p->errmsg) != 0 ||
        safety_check_log_dirs(&p->config, p->errmsg) != 0 || size_check_new_dirs(&p->config, p->errmsg) != 0) {
        return complain(p->errmsg, EXIT_CORRECT_FIRST);
    }
    system_disk_find(&p->system_disk, &p->config);
    if (p->config.action == CONFIG_RUN) {
        return run(p);
    }
    if (config_check_places(&p->config, p->errmsg) != 0 || safety_check(&p->config, p->errmsg) != 0 ||
        key_tool_check_file(keyring.file, p->errmsg) != 0) {
        return complain(p->errmsg, EXIT_CORRECT_FIRST);
    }
    if (p->config.warning[0] != '\0') {
        fprintf(stderr, "cairnd: warning: %s\n", p->config.warning);
    }
    if (config_memory_warning(&p->config, p->errmsg)) {
        fprintf(stderr, "cairnd: warning: %s\n", p->errmsg);
    }
    if (safety_identity_warning(&p->config, p->errmsg)) {
        fprintf(stderr, "cairnd: warning: a node would not start here: %s\n", p->errmsg);
    }
    size_check_warn(&p->config, stderr);
    system_disk_warn(&p->system_disk, stderr);
    printf("ok\n");
    return EXIT_SUCCESS;
}

int main(int argc, char **argv, char **envp)
{
    struct config_input input = {.argc = argc, .argv = argv, .envp = envp, .file_default = CONFIG_FILE_DEFAULT};
    safety_open_standard_files();
    env_s3_init();
    if (argc > 1 && strcmp(argv[1], "fsck") == 0) {
        return fsck_main(argc - 2, argv + 2);
    }
    if (argc > 1 && strcmp(argv[1], "bucket") == 0) {
        return bucket_tool_main(argc - 1, argv + 1);
    }
    if (argc > 1 && strcmp(argv[1], "key") == 0) {
        return key_tool_main(argc - 1, argv + 1);
    }
    if (argc > 1 && strcmp(argv[1], "explain") == 0) {
        return config_explain_main(argc - 2, argv + 2);
    }
    struct program *p = calloc(1, sizeof *p);
    log_file_block_signal();
    if (p == NULL) {
        return complain(err_text(ERR_NOMEM), EXIT_FAILURE);
    }
    if (argc > 1 && strcmp(argv[1], "prepare-disk") == 0) {
        int operands = argc > 2 && argv[2][0] != '-' ? 2 : 1;
        p->new_disk = operands == 2 ? argv[2] : "";
        input.argc -= operands;
        input.argv += operands;
    }
    machine_measure(&input.machine);
    int status = act(p, &input);
    free(p);
    if (fflush(stdout) != 0) {
        status = complain("standard output cannot be written", EXIT_FAILURE);
    }
    return status;
}
