#include "node/service/restore/restore_protection.h"

#include <string.h>

#include "node/service/restore/restore_internal.h"
#include "proto/auth/host.h"

const struct restore_protection restore_protections[RESTORE_PROTECTIONS] = {
    {CLUSTER_CONFIG_AUTHENTICATION, CLUSTER_CONFIG_LISTENER_AUTHENTICATION, "required", "required authentication",
     "this cluster is open: clients can connect without logging in"},
    {CLUSTER_CONFIG_AUTHORIZATION, CLUSTER_CONFIG_LISTENER_AUTHORIZATION, "enforce", "enforced its ACLs",
     "this cluster does not: every client can read the restored topics"},
};

const struct restore_protection *restore_protection_of(const char *key)
{
    enum cluster_config id = cluster_config_find(key, NULL);

    for (const struct restore_protection *p = restore_protections; p < restore_protections + RESTORE_PROTECTIONS; p++) {
        if (id == p->all || id == p->listener) {
            return p;
        }
    }
    return NULL;
}

/* The source's exception for a listener must not undercut what this cluster has set for all of them. */
bool restore_brings_protection(const struct metadata_fsm *m, const char *key)
{
    const struct restore_protection *p = restore_protection_of(key);
    enum cluster_config id = cluster_config_find(key, NULL);

    if (cluster_config_of_key(m, key) != NULL) {
        return false;
    }
    if (p != NULL) {
        return cluster_config_if_set(m, p->all) == NULL;
    }
    return id == CLUSTER_CONFIG_ERASE_DEADLINE_MS || id == CLUSTER_CONFIG_DELETE_TOPICS ||
           id == CLUSTER_CONFIG_REAUTH_MS;
}

static bool has_listener(const struct metadata_fsm *m, const char *name)
{
    bool found = strcmp(name, "http") == 0;

    for (uint32_t i = 0; i < metadata_fsm_nodes(m) && !found; i++) {
        found = metadata_node_listener(metadata_fsm_node_at(m, i), name) != NULL;
    }
    return found;
}

static bool is_on_network(const char *address)
{
    return address[0] != '\0' && !host_is_loopback(address) &&
           strncmp(address, "localhost:", strlen("localhost:")) != 0;
}

static bool has_port_on_network(const struct metadata_fsm *m)
{
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *node = metadata_fsm_node_at(m, i);
        if (is_on_network(node->http_address)) {
            return true;
        }
        for (uint32_t k = 0; k < node->n_listeners; k++) {
            if (is_on_network(node->listeners[k].value)) {
                return true;
            }
        }
    }
    return false;
}

/* A port on the network is guarded unless its node has `insecure = true`, which older points do not tell. */
bool restore_source_was_guarded(const struct restore_saved *saved)
{
    if (saved->point->port_guard == POINT_GUARD(UNKNOWN)) {
        return has_port_on_network(saved->metadata);
    }
    return saved->point->port_guard != POINT_GUARD(NONE);
}

/* If the source protected a listener that this cluster lacks, any listener here may have taken its place. */
bool restore_widens_protection(const struct metadata_fsm *m, const struct restore_saved *saved,
                               const struct restore_protection *p)
{
    char listener[CLUSTER_CONFIG_KEY_SIZE];

    if (cluster_config_if_set(m, p->all) != NULL) {
        return false;
    }
    if (p->all == CLUSTER_CONFIG_AUTHENTICATION && restore_source_was_guarded(saved)) {
        return true;
    }
    cluster_config_for_each (setting, saved->metadata) {
        if (cluster_config_find(setting->key, listener) == p->listener && strcmp(setting->value, p->strict) == 0 &&
            !has_listener(m, listener)) {
            return true;
        }
    }
    return false;
}
