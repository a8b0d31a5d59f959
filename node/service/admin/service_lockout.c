#include "node/service/admin/service_lockout.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/service_administrators.h"
#include "node/service/service_guard.h"
#include "node/service/service_listeners.h"
#include "node/service/service_rights.h"
#include "proto/base/mutant.h"

#define NAMES_SIZE 130 /* for the clients in the text of a refusal */

/* ---- on each node ---- */

static const char *general_after(const struct metadata_fsm *m, enum cluster_config id, struct config_changes changes)
{
    return cluster_config_after(m, id, changes.items, (uint32_t)changes.n);
}

void lockout_init(struct lockout *future, const struct service *s, const Cairn__Native__CensusQuestion *q)
{
    const struct metadata_fsm *m = service_metadata(s);
    bool certified = tls_usable(cluster_certificate(service_cluster(s), TLS_SERVER)->context, env_wall_ms(s->env));
    struct metadata_setting items[SERVICE_CONFIG_CHANGES_MAX];
    const struct config_changes changes = {items, MIN(q->n_changes, SERVICE_CONFIG_CHANGES_MAX)};

    for (size_t i = 0; i < changes.n; i++) {
        items[i] = (struct metadata_setting){q->changes[i]->key, q->changes[i]->value};
    }
    *future = (struct lockout){.service = s,
                               .rules = general_after(m, CLUSTER_CONFIG_TLS_PRINCIPAL_RULES, changes),
                               .unserved = "",
                               .undecided = ""};
    for (unsigned i = 0; i < PORT_PEERS; i++) {
        const struct cluster_port *port = cluster_port(service_cluster(s), i);
        if (port->name == NULL) {
            continue;
        }
        const char *tls = listener_config(m, CLUSTER_CONFIG_LISTENER_TLS, port->name, changes);
        struct listener_policy policy = listener_policy(service_cluster(s), port->name, changes);

        future->tls[i] = tls_mode_of(tls != NULL ? tls : general_after(m, CLUSTER_CONFIG_TLS, changes));
        future->authentication[i] = policy.authentication;
        future->authorization[i] = policy.authorization;
        if (port->guarded) {
            future->tls[i] = TLS_REQUIRED;
        }
        if (future->tls[i] == TLS_REQUIRED && port->mode != TLS_REQUIRED && !certified) {
            future->unserved = port->name;
        }
        if (policy.is_undecided) {
            future->undecided = port->name;
        }
    }
}

/* Where nobody can log in, a user of libcairn goes on as ANONYMOUS. */
static bool loses_rights(const struct lockout *future, const struct service_client *client)
{
    return client->who->proof >= SERVICE_PROOF_SCRAM_SHA_256 &&
           strcmp(future->authentication[client->port], "off") == 0 &&
           strcmp(future->authorization[client->port], "enforce") == 0;
}

/* A client of the REST Proxy logs in with each request, and must satisfy the strictest listener of its node. */
static bool hits_http_producer(const struct lockout *future, const struct service_client *client)
{
    struct service_context ctx = *client->ctx;
    bool hits = false;

    if (client->last_user == NULL || !client->last_user->admitted) {
        return false;
    }
    ctx.who = client->last_user;
    ctx.listener = service_strictest_listener(future->service, ctx.listener);
    for (unsigned i = 0; i < PORT_PEERS && !hits; i++) {
        hits = future->authentication[i] != NULL &&
               (service_authentication_locks_out(&ctx, future->authentication[i]) ||
                service_authorization_locks_out(future->service, &ctx, future->authorization[i]));
    }
    return hits;
}

bool lockout_hits(const struct lockout *future, const struct service_client *client)
{
    if (client->port == SERVICE_PORT_ADMIN) {
        return false;
    }
    return future->tls[client->port] == (client->who->encrypted ? TLS_OFF : TLS_REQUIRED) ||
           (client->certificate != NULL && !service_client_keeps_name(client, future->rules)) ||
           loses_rights(future, client) || hits_http_producer(future, client) ||
           service_authentication_locks_out(client->ctx, future->authentication[client->port]) ||
           service_authorization_locks_out(future->service, client->ctx, future->authorization[client->port]);
}

/* ---- on the node that decides ---- */

static bool requires_peers_tls(const struct service_config *c)
{
    for (uint32_t i = 0; i < c->n_changes; i++) {
        if (cluster_config_find(c->changes[i].key, NULL) == CLUSTER_CONFIG_PEERS_TLS &&
            tls_mode_of(c->changes[i].value) == TLS_REQUIRED) {
            return true;
        }
    }
    return false;
}

static bool may_hit_clients(const struct metadata_setting *change)
{
    switch (cluster_config_find(change->key, NULL)) {
    case CLUSTER_CONFIG_TLS:
    case CLUSTER_CONFIG_LISTENER_TLS:
        return strcmp(change->value, "accepted") != 0;
    case CLUSTER_CONFIG_AUTHENTICATION:
    case CLUSTER_CONFIG_LISTENER_AUTHENTICATION:
        return strcmp(change->value, "optional") != 0;
    case CLUSTER_CONFIG_AUTHORIZATION:
    case CLUSTER_CONFIG_LISTENER_AUTHORIZATION:
        return strcmp(change->value, "report") != 0 && strcmp(change->value, "off") != 0;
    case CLUSTER_CONFIG_TLS_PRINCIPAL_RULES:
        return true;
    default:
        return false;
    }
}

bool lockout_possible(const struct service_config *c)
{
    for (uint32_t i = 0; i < c->n_changes; i++) {
        if (may_hit_clients(&c->changes[i])) {
            return true;
        }
    }
    return requires_peers_tls(c);
}

#define REFUSE(c, ...) (snprintf((c)->text, sizeof(c)->text, __VA_ARGS__), ERR_INVALID_CONFIG)

/* Why @judge would refuse @shown. NULL: it would not. */
static const char *distrust(const Cairn__Native__NodeCensus *judge, const Cairn__Native__PeerCertificate *shown)
{
    if (judge->wall_ms < shown->from_ms || judge->wall_ms >= shown->until_ms) {
        return "by its clock, the certificate has expired or is not valid yet";
    }
    for (size_t i = 0; i < judge->certificate->n_trusted; i++) {
        if (judge->certificate->trusted[i] == shown->issuer) {
            return NULL;
        }
    }
    return "the authority is not in its nodes-ca.crt";
}

uint32_t lockout_distrust(Cairn__Native__NodeCensus *const *nodes, uint32_t n, char *text)
{
    for (uint32_t i = 0; i < n * n; i++) {
        const Cairn__Native__NodeCensus *judge = nodes[i % n];
        const Cairn__Native__NodeCensus *shown = nodes[i / n];
        const char *why =
            judge->certificate != NULL && shown->certificate != NULL ? distrust(judge, shown->certificate) : NULL;
        if (why != NULL) {
            snprintf(text, ERRMSG_SIZE, "Node %u refuses the certificate of node %u: %s", judge->node, shown->node,
                     why);
            return shown->node;
        }
    }
    return 0;
}

/* A node that does not answer may live behind a broken network, so it counts. */
static int judge_peers(struct service_config *c, Cairn__Native__NodeCensus *const *nodes, uint32_t n)
{
    char why[ERRMSG_SIZE];
    uint32_t refused;

    for (uint32_t i = 0; i < n; i++) {
        if (!nodes[i]->answered) {
            return REFUSE(c, "peers.tls=required could lock out node %u, which does not answer. Start it or remove it",
                          nodes[i]->node);
        }
        if (nodes[i]->certificate == NULL) {
            return MUTANT(REQUIRED_WITHOUT_CERTIFICATE)
                       ? 0
                       : REFUSE(c, "peers.tls=required would lock out node %u, which has no usable certificate. See "
                                   "`cairn cluster cert --help` and `cairn cluster check`",
                                nodes[i]->node);
        }
    }
    refused = lockout_distrust(nodes, n, why);
    return refused == 0 ? 0 : REFUSE(c, "peers.tls=required would lock out node %u. %.180s", refused, why);
}

/* Append the client to @names, unless it is there or does not fit. */
static void name_client(char *names, const Cairn__Native__ConnectedClient *client)
{
    char name[NAMES_SIZE];
    char id[40];

    snprintf(name, sizeof name, " %.32s %s at %s;", client->principal, log_quote(id, sizeof id, client->client_id),
             client->host);
    if (strstr(names, name) == NULL && strlen(names) + strlen(name) < NAMES_SIZE) {
        strcat(names, name);
    }
}

static bool begins_to_be(const char *value, const char *before, const char *after)
{
    return strcmp(before, value) != 0 && strcmp(after, value) == 0;
}

/* Before finalizing, requiring logins would leave every user an administrator. */
static bool leaves_acls_undecided(const struct service_config *c)
{
    const struct cluster *cluster = service_cluster(c->service);
    const struct config_changes changes = {c->changes, c->n_changes};

    for (unsigned i = 0; i < PORT_PEERS; i++) {
        const char *listener = cluster_port(cluster, i)->name;

        if (listener != NULL && listener_policy(cluster, listener, changes).is_undecided &&
            !guard_policy(c->service, listener).is_undecided) {
            return true;
        }
    }
    return false;
}

/* Whether nobody could undo the changes on the listener through which they come. */
static bool leaves_nobody_in_control(const struct service_config *c)
{
    const struct service *s = c->service;
    const struct service_context *ctx = c->ctx;

    if (ctx->who->proof == SERVICE_PROOF_LOCAL || administrators_exist(s)) {
        return false;
    }
    struct listener_policy before = guard_policy(s, ctx->listener);
    struct listener_policy after =
        listener_policy(service_cluster(s), ctx->listener, (struct config_changes){c->changes, c->n_changes});

    if (begins_to_be("required", before.authentication, after.authentication) && !service_has_users(s) &&
        ctx->who->proof != SERVICE_PROOF_CERTIFICATE) {
        return true;
    }
    return begins_to_be("enforce", before.authorization, after.authorization) &&
           !service_has_right(s, ctx, ACL_ALTER_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

int lockout_judge(struct service_config *c, Cairn__Native__NodeCensus *const *nodes, uint32_t n)
{
    char names[NAMES_SIZE] = "";
    uint32_t connections = 0;
    uint32_t silent = 0;

    if (requires_peers_tls(c) && judge_peers(c, nodes, n) != 0) {
        return ERR_INVALID_CONFIG;
    }
    if (leaves_acls_undecided(c)) {
        return REFUSE(c, "until the upgrade is finalized, requiring logins does not enforce ACLs by itself. Add "
                         "authorization=enforce, or authorization=off to let every user do everything");
    }
    for (uint32_t i = 0; i < n; i++) {
        const Cairn__Native__NodeCensus *node = nodes[i];
        if (node->unserved[0] != '\0') {
            return REFUSE(c,
                          "node %u has no usable certificate, so no client could connect to its listener %s. See "
                          "`cairn cluster cert --help` and `cairn cluster check`",
                          node->node, node->unserved);
        }
        silent = node->answered ? silent : node->node;
        connections += node->connections;
        for (size_t k = 0; k < node->n_clients; k++) {
            name_client(names, node->clients[k]);
        }
    }
    if (!c->force && leaves_nobody_in_control(c)) {
        return REFUSE(c, "this would lock out everybody, because the cluster has no administrator. Create one first "
                         "(cairn user create NAME --admin), or use --force");
    }
    if (connections > 0 && !c->force) {
        return REFUSE(c, "this would lock out %u connection%s:%s see `cairn client list`. Change them, or use --force. "
                         "Clients log in only once authentication is \"optional\"",
                      connections, connections == 1 ? "" : "s", names);
    }
    if (silent != 0 && !c->force) {
        return REFUSE(
            c,
            "node %u does not answer, so it is unknown whether this locks out its clients. Try again, or use --force",
            silent);
    }
    return 0;
}
