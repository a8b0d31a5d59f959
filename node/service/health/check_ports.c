/* Checks this node's certificates, and its ports that other machines can reach. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/condition.h"
#include "node/service/access/access_internal.h"
#include "node/service/access/oidc_discovery.h"
#include "node/service/access/token_roles.h"
#include "node/service/health/advice.h"
#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"
#include "proto/auth/jwks.h"
#include "raft/transport/secure.h"

#define RENEW "cairn cluster cert --dir DIR --renew, and copy the files to tls.dir"
#define REPLACE_SERVER_FILE                                                                                            \
    "replace server.crt and server.key in tls.dir; cairn cluster cert --renew does not write them"

/* Whether clients get server.crt, which "cairn cluster cert" does not write. */
static bool uses_server_file(const struct cluster *cluster)
{
    const struct tls_context *shown = cluster_certificate(cluster, TLS_SERVER)->context;
    const struct tls_context *node = cluster_certificate(cluster, TLS_PEER)->context;

    return shown != NULL && (node == NULL || shown->until_ms != node->until_ms || strcmp(shown->name, node->name) != 0);
}

static void check_certificate(struct check *c, enum tls_role role)
{
    struct cluster *cluster = service_cluster(c->service);
    const struct cluster_certificate *own = cluster_certificate(cluster, role);
    enum tls_mode mode = cluster_strictest_port(cluster, role);
    bool harms = mode == TLS_REQUIRED && !tls_usable(own->context, env_wall_ms(c->service->env));
    enum check_severity severity = harms ? CHECK_ERROR : CHECK_WARNING;
    char text[ERRMSG_SIZE];

    if (own->refusal[0] != '\0') {
        check_add(c, severity, "certificate_refused", "correct the file; the node reads it again by itself",
                  "Node %u refuses its TLS files%s: %s", cluster_self(cluster),
                  own->context != NULL ? " and keeps the old ones" : "", own->refusal);
    } else if (own->context == NULL && mode != TLS_OFF && (harms || cluster_metadata_confirmed(cluster))) {
        check_add(c, severity, "certificate_missing", "cairn cluster cert --dir DIR, and copy the files to tls.dir",
                  "TLS is switched on, but node %u has no certificate", cluster_self(cluster));
    }
    if (cluster_certificate_expires(cluster, role, text)) {
        bool is_server_file =
            role == TLS_SERVER && uses_server_file(cluster) && own->context->until_ms <= own->context->trusted_until_ms;
        check_add(c, severity, "certificate_expires", is_server_file ? REPLACE_SERVER_FILE : RENEW, "%s", text);
    }
    if (own->lost_hosts[0] != '\0' && env_now_ms(c->service->env) < own->lost_until_ms) {
        check_add(c, CHECK_NOTE, "certificate_lacks_names",
                  "if clients use them: cairn cluster cert --dir DIR --node ID=HOST,HOST --renew, with all names",
                  "The new certificate of node %u lacks names of the old one: %s", cluster_self(cluster),
                  own->lost_hosts);
    }
}

static void report_no_certificate(struct check *c, uint32_t node)
{
    check_add(c, CHECK_ERROR, "certificate_invalid", ADVICE_CERTIFICATE,
              "Node %u has no valid certificate, so its TLS handshakes with other nodes fail", node);
}

static void check_handshakes(struct check *c, uint32_t node)
{
    struct cluster *cluster = service_cluster(c->service);

    /* The node that checks the whole cluster may have lost its link to that node, and with it the report. */
    if (!c->whole && cluster_port(cluster, PORT_PEERS)->mode == TLS_REQUIRED && cluster_node_link_cut(cluster, node) &&
        (cluster_node_condition(cluster, node) & NODE_CERTIFICATE_INVALID) != 0) {
        report_no_certificate(c, node);
    }
    if (advice_node_state(c->service, node) != NODE_STATE_NO_TLS) {
        return;
    }
    if (transport_peer_tls_fault(cluster_transport(cluster), node) == TRANSPORT_TLS_OWN_CERTIFICATE) {
        report_no_certificate(c, cluster_self(cluster));
    } else {
        check_add(c, CHECK_WARNING, "certificate_distrusted", ADVICE_CERTIFICATE,
                  "Node %u fails TLS handshakes with node %u: probably a certificate has expired, is missing or is "
                  "not trusted",
                  node, cluster_self(cluster));
    }
}

static void check_links(struct check *c)
{
    uint32_t voters[CORE_MEMBERS_MAX];
    uint32_t n_voters = service_metadata_voters(c->service, voters);
    const struct metadata_fsm *m = service_metadata(c->service);
    struct cluster *cluster = service_cluster(c->service);
    const struct transport *links = cluster_transport(cluster);

    for (uint32_t i = 0; i < n_voters; i++) { /* after a start without a quorum, the metadata may list no nodes */
        check_handshakes(c, voters[i]);
    }
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        check_handshakes(c, metadata_fsm_node_at(m, i)->node);
    }
    for (uint32_t i = 0; cluster_port(cluster, PORT_PEERS)->mode == TLS_PREFERRED && i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;
        if (transport_peer_up(links, node) && !transport_peer_encrypted(links, node)) {
            check_add(c, CHECK_WARNING, "link_plain", "cairn config alter peers.tls=required --dry-run",
                      "Node %u prefers TLS, but speaks plaintext to node %u", cluster_self(cluster), node);
        }
    }
}

static int by_text(const void *left, const void *right)
{
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

static void check_denied_roles(struct check *c)
{
    const struct access_list *rules = &service_access_state(c->service)->tables[ACCESS_ACLS];
    const struct access_list *members = &service_access_state(c->service)->tables[ACCESS_MEMBERS];
    const char **roles = token_roles_ignored(c->service) ? (const char **)calloc(members->n + 1, sizeof *roles) : NULL;

    if (roles == NULL) {
        return;
    }
    for (size_t i = 0; i < members->n; i++) {
        roles[i] = ((const RoleMember *)members->items[i])->role;
    }
    qsort((void *)roles, members->n, sizeof *roles, by_text);
    for (size_t i = 0; i < rules->n; i++) {
        const char *role = first_denied_role(&rules->items[i], 1);
        if (role != NULL && bsearch((void *)&role, (void *)roles, members->n, sizeof *roles, by_text) == NULL) {
            check_add(c, CHECK_WARNING, "roles_claim_missing", "set oauth.roles.claim, or give the role members",
                      "Role \"%.100s\" has deny rules but no members, and tokens give no roles on node %u", role,
                      service_self(c->service));
            break;
        }
    }
    free((void *)roles);
}

void check_ports(struct check *c)
{
    struct cluster *cluster = service_cluster(c->service);
    char open[PORTS * 34] = "";
    char text[ERRMSG_SIZE];
    size_t n = 0;

    check_certificate(c, TLS_PEER);
    check_certificate(c, TLS_SERVER);
    check_links(c);
    check_denied_roles(c);
    if (c->survey->distrust[0] != '\0') {
        bool has_expired = strstr(c->survey->distrust, "has expired") != NULL;
        check_add(c, CHECK_WARNING, "certificate_distrusted",
                  has_expired ? "compare the clocks; if they agree: " RENEW
                              : "give all nodes their files from the same cairn cluster cert --dir",
                  "%s", c->survey->distrust);
    }
    for (unsigned i = 0; i < PORTS; i++) {
        const struct cluster_port *port = cluster_port(cluster, i);
        if (cluster_certificate_lacks_host(cluster, i, text)) {
            check_add(c, CHECK_WARNING, "certificate_wrong_host",
                      uses_server_file(cluster)
                          ? REPLACE_SERVER_FILE
                          : "cairn cluster cert --dir DIR --node ID=HOST,HOST --renew, and copy the files to tls.dir",
                      "%s", text);
        }
        if (port->exposed && (port->mode != TLS_REQUIRED ||
                              (i != PORT_PEERS && guard_authentication(c->service, port->name) != AUTHENTICATION_REQUIRED))) {
            n += (size_t)snprintf(open + n, sizeof open - n, "%s%s", n > 0 ? ", " : "", port->name);
        }
    }
    if (n > 0) {
        check_add(c, cluster_ports_unguarded(cluster) ? CHECK_WARNING : CHECK_NOTE, "ports_open",
                  cluster_ports_unguarded(cluster)
                      ? "cairn cluster cert --help; or, to leave them open, insecure = true in cairnd.conf"
                      : "nothing, if you trust the whole network; otherwise: cairn cluster cert --help",
                  "Node %u has ports on the network that do not require both TLS and authentication: %s",
                  cluster_self(cluster), open);
    }
}

static void check_key_set(struct check *c, struct oauth_keys *k)
{
    const struct jwks *set = oauth_keys_current(k);
    uint32_t node = service_self(c->service);

    if (k->error[0] != '\0') {
        check_add(c, CHECK_WARNING, "oauth_keys_refused",
                  k->params->jwks_url != NULL ? "check the URL, and that the node can reach it"
                                              : "put the issuer's keys (JWKS) into the file",
                  "node %u cannot use its %s: %s", node, oauth_keys_setting(k), k->error);
    } else if (set != NULL && set->n == 0) {
        check_add(c, CHECK_WARNING, "oauth_keys_refused", "publish a signing key at the issuer",
                  "node %u refuses all tokens, because its %s has no usable signing key", node, oauth_keys_setting(k));
    }
    if (set != NULL && set->n_skipped > 0) {
        check_add(c, CHECK_NOTE, "oauth_keys_skipped", "if tokens are signed with such a key, replace it at the issuer",
                  "node %u skips unusable keys of its %s: %s", node, oauth_keys_setting(k), set->skipped);
    }
}

void check_oauth_keys(struct check *c)
{
    check_key_set(c, &c->service->access->oauth_keys);
    check_key_set(c, &c->service->access->services_keys);
}

void check_oidc(struct check *c)
{
    char problem[ERRMSG_SIZE];

    if (c->service->access->oidc != NULL && oidc_discovery_has_problem(c->service->access->oidc, problem)) {
        check_add(c, CHECK_WARNING, "oidc_unavailable",
                  "check oauth.issuer and the client secret, and that the node can reach the provider",
                  "Single sign-on is unavailable on node %u: %s", service_self(c->service), problem);
    }
}
