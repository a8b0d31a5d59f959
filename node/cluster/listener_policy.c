#include "node/cluster/listener_policy.h"

#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "node/fsm/cluster_features.h"

const char *listener_config(const struct metadata_fsm *m, enum cluster_config id, const char *name,
                            struct config_changes changes)
{
    char found[CLUSTER_CONFIG_KEY_SIZE];

    for (size_t i = changes.n; i-- > 0;) {
        const struct metadata_setting *change = &changes.items[i];

        if (cluster_config_find(change->key, found) == id && strcmp(found, name) == 0) {
            return change->value[0] != '\0' ? change->value : NULL;
        }
    }
    return cluster_config_named(m, id, name);
}

static bool is_required(const char *authentication)
{
    return authentication != NULL && strcmp(authentication, "required") == 0;
}

/* Whether @listener is on loopback, and a port on the network is guarded or has a config that requires logins. */
static bool follows_network(const struct cluster *c, const char *listener, struct config_changes changes)
{
    bool network_requires_login = false;

    for (unsigned i = 0; i < PORT_PEERS; i++) {
        const struct cluster_port *port = cluster_port(c, i);

        if (!port->exposed) {
            continue;
        }
        if (strcmp(port->name, listener) == 0) {
            return false;
        }
        if (port->guarded || is_required(listener_config(c->metadata.fsm, CLUSTER_CONFIG_LISTENER_AUTHENTICATION,
                                                         port->name, changes))) {
            network_requires_login = true;
        }
    }
    return network_requires_login;
}

struct listener_policy listener_policy(const struct cluster *c, const char *listener, struct config_changes changes)
{
    const struct metadata_fsm *m = c->metadata.fsm;
    const char *inherited = listener_config(m, CLUSTER_CONFIG_AUTHENTICATION, "", changes);
    struct listener_policy policy = {
        .authentication = listener_config(m, CLUSTER_CONFIG_LISTENER_AUTHENTICATION, listener, changes),
        .authorization = listener_config(m, CLUSTER_CONFIG_LISTENER_AUTHORIZATION, listener, changes),
    };

    if (cluster_listener_guarded(c, listener)) {
        policy.authentication = "required";
    } else if (follows_network(c, listener, changes)) {
        inherited = "required";
    }
    if (policy.authentication == NULL) {
        policy.authentication = inherited != NULL ? inherited : "off";
    }
    if (policy.authorization == NULL) {
        policy.authorization = listener_config(m, CLUSTER_CONFIG_AUTHORIZATION, "", changes);
    }
    if (policy.authorization != NULL) {
        return policy;
    }
    if (!is_required(policy.authentication) && !is_required(inherited)) {
        policy.authorization = "off";
    } else if (metadata_fsm_version(m) >= SAFE_DEFAULTS_VERSION || metadata_fsm_founding(m)) {
        policy.authorization = "enforce";
    } else {
        policy.authorization = "report";
        policy.is_undecided = true;
    }
    return policy;
}
