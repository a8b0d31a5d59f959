/* This node's certificates. A worker reads the files of tls.dir every second. Files that have changed are used for new
 * connections if they pass all checks; otherwise the old ones stay. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "proto/base/address.h"
#include "proto/tls/tls_name.h"

#define LOST_HOSTS_REPORT_MS 86400000u

static const char *const role_names[] = {[TLS_PEER] = "nodes", [TLS_SERVER] = "clients"};

/* One look at the files. It may outlive the node. */
struct certificates_job {
    struct env_work work;
    struct cluster *cluster; /* NULL: it has closed */
    bool running;
    const struct tls_library *library;
    char dir[ENV_PATH_MAX];
    uint32_t node;
    int64_t now_ms;
    struct {
        uint8_t known[SHA256_SIZE];
        int error;
        struct cluster_certificate found;
    } of[TLS_CLIENT];
};

static int load_named(const struct tls_library *library, const char *dir, const char *own, enum tls_role role,
                      const uint8_t *known, int64_t now_ms, struct tls_context **out, char *errmsg)
{
    char paths[TLS_FILES][ENV_PATH_MAX + 32];
    struct tls_source source = {.role = role, .paths = {paths[0], paths[1], paths[2], paths[3]}};

    snprintf(paths[TLS_CERTIFICATE], sizeof paths[0], "%s/%s.crt", dir, own);
    snprintf(paths[TLS_KEY], sizeof paths[0], "%s/%s.key", dir, own);
    snprintf(paths[TLS_TRUSTED], sizeof paths[0], "%s/%s-ca.crt", dir, role_names[role]);
    snprintf(paths[TLS_FOREIGN], sizeof paths[0], "%s/%s-ca.crt", dir, role == TLS_PEER ? "clients" : "nodes");
    return tls_load(library, &source, known, now_ms, out, errmsg);
}

int certificate_load(const struct tls_library *library, const char *dir, uint32_t node, enum tls_role role,
                     const uint8_t *known, int64_t now_ms, struct tls_context **out, char *errmsg)
{
    int rv = role == TLS_SERVER ? load_named(library, dir, "server", role, known, now_ms, out, errmsg) : ERR_NOT_FOUND;

    if (rv == ERR_NOT_FOUND) {
        rv = load_named(library, dir, "node", role, known, now_ms, out, errmsg);
    }
    if (*out != NULL && role == TLS_PEER && tls_name_node((*out)->name) != node) {
        snprintf(errmsg, ERRMSG_SIZE, "%.100s/node.crt: it is for %.70s, but this node needs CN=" TLS_NODE_PREFIX "%u",
                 dir, (*out)->name, node);
        tls_context_free(*out);
        *out = NULL;
        return ERR_CONFIG;
    }
    return rv;
}

/* Clients mostly see the node's own certificate. If the old one stays for nodes, it must stay for them, too: they would
 * not trust one from a foreign authority. */
static void refuse_for_both(const struct cluster *c, struct certificates_job *job)
{
    struct cluster_certificate *found = &job->of[TLS_SERVER].found;

    if (job->of[TLS_PEER].error == ERR_CONFIG && found->context != NULL && tls_name_node(found->context->name) != 0 &&
        tls_usable(c->certificates.of[TLS_PEER].context, job->now_ms) &&
        tls_usable(c->certificates.of[TLS_SERVER].context, job->now_ms)) {
        tls_context_free(found->context);
        *found = job->of[TLS_PEER].found;
        job->of[TLS_SERVER].error = ERR_CONFIG;
    }
}

/* Files that fit each other may still be those of another cluster. Only the other nodes know, so this is no refusal. */
static void warn_if_foreign(const struct cluster *c, const struct tls_context *before, const struct tls_context *now)
{
    for (uint32_t i = 0; i < before->n_trusted; i++) {
        if (before->trusted[i] == now->issuer) {
            return;
        }
    }
    log_event(c->env->logger, LOG_WARN, "certificate_foreign",
              "text=\"this node did not trust the authority of its new certificate before, so other nodes and clients "
              "may refuse it: run cairn cluster check\"");
}

/* Appends to @lost (ERRMSG_SIZE) those of @hosts that @now does not name. Returns whether there are any. */
static bool add_lost_hosts(const struct tls_context *now, const char *hosts, char *lost)
{
    bool found = false;

    while (hosts != NULL && *hosts != '\0') {
        size_t size = strcspn(hosts, ",");
        size_t at = strlen(lost);
        char host[ENV_ADDRESS_MAX];

        (void)snprintf(host, sizeof host, "%.*s", (int)size, hosts);
        if (!now->library->names_host(now, host)) {
            found = true;
            if ((size_t)snprintf(lost + at, ERRMSG_SIZE - at, "%s%s", at > 0 ? "," : "", host) >= ERRMSG_SIZE - at) {
                lost[at] = '\0';
            }
        }
        hosts += size + (hosts[size] == ',');
    }
    return found;
}

static bool is_for_another_host(const struct cluster *c)
{
    char text[ERRMSG_SIZE];

    for (unsigned port = 0; port < PORTS; port++) {
        if (cluster_certificate_lacks_host(c, port, text)) {
            return true;
        }
    }
    return false;
}

/* Clients may connect through a load balancer or a service, whose name only the old certificate shows. The name may
 * also have been dropped on purpose, so this is no refusal. If the old one was a mistake, only the log says so. */
static void warn_of_lost_hosts(const struct cluster *c, struct cluster_certificate *own, const struct tls_context *now)
{
    char lost[ERRMSG_SIZE] = "";
    char quoted[2 * ERRMSG_SIZE];

    if (add_lost_hosts(now, own->context->hosts, lost)) {
        log_event(c->env->logger, LOG_WARN, "certificate_lacks_names",
                  "names=%s text=\"the old certificate had these names; clients that use them cannot connect\"",
                  log_quote(quoted, sizeof quoted, lost));
        own->lost_until_ms = env_now_ms(c->env) + LOST_HOSTS_REPORT_MS;
    }
    if (is_for_another_host(c)) {
        lost[0] = '\0';
    }
    (void)add_lost_hosts(now, own->lost_hosts, lost);
    memcpy(own->lost_hosts, lost, sizeof lost);
}

static void read_files(struct env_work *work)
{
    struct certificates_job *job = container_of(work, struct certificates_job, work);

    for (enum tls_role role = 0; role < TLS_CLIENT; role++) {
        struct cluster_certificate *found = &job->of[role].found;
        job->of[role].error = certificate_load(job->library, job->dir, job->node, role, job->of[role].known,
                                               job->now_ms, &found->context, found->refusal);
    }
}

static void take(struct cluster *c, struct certificates_job *job, enum tls_role role)
{
    struct cluster_certificate *found = &job->of[role].found;
    struct cluster_certificate *own = &c->certificates.of[role];
    bool removed = job->of[role].error == ERR_NOT_FOUND && (own->context == NULL || cluster_strictest_port(c, role) == TLS_OFF);
    char quoted[2 * TLS_NAME_SIZE];
    char date[TLS_DATE_SIZE];

    if (job->of[role].error != 0 && !removed) {
        if (strcmp(own->refusal, found->refusal) != 0) {
            log_event(c->env->logger, LOG_WARN, "certificate_refused", "for=%s text=%s", role_names[role],
                      log_quote(quoted, sizeof quoted, found->refusal));
        }
        strcpy(own->refusal, found->refusal);
        return;
    }
    own->refusal[0] = '\0';
    if (found->context == NULL && !removed) {
        return;
    }
    if (role == TLS_PEER && own->context != NULL && found->context != NULL) {
        warn_if_foreign(c, own->context, found->context);
    }
    if (role == TLS_SERVER && own->context != NULL && found->context != NULL) {
        warn_of_lost_hosts(c, own, found->context);
    }
    tls_context_free(own->context);
    own->context = found->context;
    found->context = NULL;
    memset(job->of[role].known, 0, SHA256_SIZE);
    if (own->context != NULL) {
        memcpy(job->of[role].known, own->context->digest, SHA256_SIZE);
        c->certificates.warn_ms[role] = 0;
        log_event(c->env->logger, LOG_INFO, "certificate_loaded", "for=%s name=%s until=\"%s\"", role_names[role],
                  log_quote(quoted, sizeof quoted, own->context->name), tls_date(own->context->until_ms, date));
    }
}

static void job_free(struct certificates_job *job)
{
    tls_context_free(job->of[TLS_PEER].found.context);
    tls_context_free(job->of[TLS_SERVER].found.context);
    free(job);
}

static void files_read(struct env_work *work)
{
    struct certificates_job *job = container_of(work, struct certificates_job, work);
    struct cluster *c = job->cluster;

    job->running = false;
    if (c == NULL) {
        job_free(job);
    } else if (!c->closing) {
        refuse_for_both(c, job);
        take(c, job, TLS_PEER);
        take(c, job, TLS_SERVER);
        ports_follow(c);
    }
}

void certificates_open(struct cluster *c, const struct cluster_tls_params *params)
{
    struct certificates_job *job;

    if (params->library == NULL) {
        return;
    }
    job = malloc(sizeof *job);
    if (job == NULL) {
        env_fatal(c->env, "out of memory");
    }
    *job = (struct certificates_job){.work = {.run = read_files, .done = files_read},
                                     .cluster = c,
                                     .library = params->library,
                                     .node = c->node,
                                     .now_ms = env_wall_ms(c->env)};
    snprintf(job->dir, sizeof job->dir, "%s", params->dir);
    c->certificates.job = job;
    read_files(&job->work);
    take(c, job, TLS_PEER);
    take(c, job, TLS_SERVER);
}

const struct tls_library *cluster_tls_library(const struct cluster *c)
{
    return c->certificates.job != NULL ? c->certificates.job->library : NULL;
}

void certificates_free(struct cluster *c)
{
    struct certificates_job *job = c->certificates.job;

    if (job != NULL && job->running && c->closing) {
        job->cluster = NULL;
    } else if (job != NULL) {
        job_free(job);
    }
    tls_context_free(c->certificates.of[TLS_PEER].context);
    tls_context_free(c->certificates.of[TLS_SERVER].context);
}

const struct cluster_certificate *cluster_certificate(const struct cluster *c, enum tls_role role)
{
    return &c->certificates.of[role];
}

bool cluster_certificate_expires(const struct cluster *c, enum tls_role role, char *text)
{
    const struct tls_context *context = c->certificates.of[role].context;
    int64_t now_ms = env_wall_ms(c->env);
    char date[TLS_DATE_SIZE];
    int64_t until_ms;
    bool own;

    if (context == NULL) {
        return false;
    }
    own = context->until_ms - now_ms < CERTIFICATE_WARN_MS;
    until_ms = own ? context->until_ms : context->trusted_until_ms;
    if (until_ms - now_ms >= CERTIFICATE_WARN_MS) {
        return false;
    }
    snprintf(text, ERRMSG_SIZE, own ? "The certificate that node %u shows to %s %s on %s"
                                    : "An authority that node %u trusts for %s %s on %s",
             c->node, role_names[role], now_ms < until_ms ? "expires" : "expired", tls_date(until_ms, date));
    return true;
}

bool cluster_certificate_lacks_host(const struct cluster *c, unsigned port, char *text)
{
    const struct tls_context *context = c->certificates.of[TLS_SERVER].context;
    char host[ENV_ADDRESS_MAX];
    char number[8];

    if (context == NULL || port >= c->n_listeners || c->ports.all[port].mode == TLS_OFF ||
        !address_split(c->listeners[port].address, host, sizeof host, number, sizeof number) ||
        context->library->names_host(context, host)) {
        return false;
    }
    snprintf(text, ERRMSG_SIZE,
             "Node %u tells clients to connect to %.128s, but its certificate does not name this host", c->node, host);
    return true;
}

void certificates_tick(struct cluster *c, uint64_t now_ms)
{
    struct certificates *all = &c->certificates;
    char text[ERRMSG_SIZE];

    if (all->job == NULL || all->job->running || now_ms < all->read_ms) {
        return;
    }
    for (enum tls_role role = 0; role < TLS_CLIENT; role++) {
        if (now_ms >= all->warn_ms[role] && cluster_certificate_expires(c, role, text)) {
            log_event(c->env->logger, LOG_WARN, "certificate_expires", "text=\"%s\"", text);
            all->warn_ms[role] = now_ms + CERTIFICATE_WARN_EVERY_MS;
        }
    }
    all->read_ms = now_ms + CERTIFICATE_CHECK_MS;
    all->job->now_ms = env_wall_ms(c->env);
    all->job->running = true;
    env_work(c->env, ENV_QUEUE_POOL, &all->job->work);
}
