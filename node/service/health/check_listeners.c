/* Findings about the listeners of a node, from its report. Its peers repeat them, because the check may be unable to
 * connect to it. */
#include <stdio.h>

#include "node/cluster/condition.h"
#include "node/service/health/service_check.h"
#include "node/service/health/service_probes.h"
#include "node/service/service_internal.h"

static const char *fix_for(uint32_t outcome)
{
    switch (outcome) {
    case PROBE_OTHER_NODE:
        return PROBE_FIX_OTHER_NODE;
    case PROBE_WRONG_CERTIFICATE:
        return "cairn cluster cert --dir DIR --node ID=HOST,HOST --renew, and copy the files to its tls.dir; but if "
               "that has a server.crt, replace this file";
    case PROBE_NO_DESCRIPTORS:
        return "raise its limit of open files (LimitNOFILE, ulimit -n), or lower connections.max";
    case PROBE_NO_LISTENER:
    case PROBE_LOOPBACK:
    case PROBE_NOT_KAFKA:
        return "give it the listeners of the other nodes (listeners, kafka.listeners and advertised.listeners in its "
               "cairnd.conf), and restart it";
    case PROBE_REQUIRES_TLS:
    case PROBE_REQUIRES_LOGIN:
    case PROBE_NO_TLS:
        return "compare its tls.dir, and the setting insecure in its cairnd.conf, with those of the other nodes";
    case PROBE_OTHER_CA:
        return "append the certificates of the intermediate CAs to server.crt in its tls.dir, or get a certificate "
               "from the CA of the other nodes";
    case PROBE_OTHER_CLIENT_CA:
        return "copy clients-ca.crt to its tls.dir from a node on which the clients succeed";
    case PROBE_NO_KEYS:
    case PROBE_OTHER_KEYS:
        return "compare its oauth.* settings with those of the other nodes, and check that it can load the issuer's "
               "keys (sasl.oauthbearer.jwks.endpoint.url): see oauth_keys_refused in its log";
    default:
        return "check advertised.listeners in its cairnd.conf, and the firewalls, DNS records and load balancers for "
               "that address";
    }
}

static void add_finding(struct check *c, uint32_t node, const Cairn__Native__ProbedListener *l)
{
    enum check_severity severity = l->is_harmless ? CHECK_NOTE : CHECK_ERROR;
    char text[PROBE_TEXT_SIZE];
    const char *why = probe_failure_text(l, text);
    char fix[2 * ERRMSG_SIZE];
    bool is_certain = l->outcome == PROBE_NO_LISTENER || l->outcome == PROBE_NO_DESCRIPTORS;

    (void)snprintf(fix, sizeof fix, "%s%s. %s", l->is_harmless ? "if clients need this listener, " : "",
                   fix_for(l->outcome),
                   is_certain ? "Setting listener.probes = false would only hide this fault"
                              : "If clients can use the node as it is, listener.probes = false ends this check");
    if (l->outcome == PROBE_WRONG_CERTIFICATE) {
        check_add(c, severity, "certificate_wrong_host", fix,
                  "Node %u has a certificate that does not name the host of its listener \"%s\" at %s, so clients that "
                  "verify host names cannot connect",
                  node, l->name, l->address);
    } else if (l->is_harmless) {
        check_add(c, severity, "listener_unreachable", fix,
                  "Node %u may be unusable on its listener \"%s\" at %s, but no client is known to be affected: %s",
                  node, l->name, l->address, why);
    } else if (l->outcome > PROBE_HOST_NOT_NAMED) {
        check_add(c, severity, "listener_unreachable", fix,
                  "Node %u cannot serve the clients that use the listener \"%s\" on other nodes: %s", node, l->name,
                  why);
    } else {
        check_add(c, severity, "listener_unreachable", fix, "Node %u is unreachable on its listener \"%s\" at %s%s: %s",
                  node, l->name, l->address, l->outcome != PROBE_OTHER_NODE ? ", which works on other nodes" : "", why);
    }
}

void check_listeners(struct check *c, uint32_t node)
{
    const Cairn__Native__ListenerReport *report = service_listener_report(c->service, node);
    uint32_t condition = cluster_node_condition(service_cluster(c->service), node);

    if (report == NULL) {
        return;
    }
    for (size_t i = 0; i < report->n_suspects; i++) {
        const Cairn__Native__ProbedListener *l = report->suspects[i];
        bool has_own_finding = l->outcome == PROBE_NO_TLS && (condition & NODE_CERTIFICATE_INVALID) != 0;
        if (probe_has_failed(l->outcome) && !has_own_finding) {
            add_finding(c, node, l);
        }
    }
}
