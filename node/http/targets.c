#include "node/http/targets.h"

#include <jansson.h>
#include <string.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "proto/base/address.h"

static bool is_on_network(const char *address)
{
    return !address_is_local(address) && strncmp(address, "localhost:", strlen("localhost:")) != 0;
}

/* The first address that other machines can use. A listener that nobody needs often keeps its default, which is on
 * loopback. */
static const char *advertised_address(const struct metadata_node *n)
{
    for (uint32_t i = 0; i < n->n_listeners; i++) {
        if (is_on_network(n->listeners[i].value)) {
            return n->listeners[i].value;
        }
    }
    if (n->n_listeners == 0 || is_on_network(n->peer_address)) {
        return n->peer_address;
    }
    return n->listeners[0].value;
}

/* A node that listens on all interfaces gets the host that it advertises to clients, which its certificate names. One
 * without a registered address also gets this node's port. If that is wrong, its
 * scrapes fail and raise an alert, which leaving it out would not. */
static json_t *target_of(const struct metadata_node *n, const char *own_address)
{
    bool is_registered = n->http_address[0] != '\0';

    if (is_registered && !address_is_wildcard(n->http_address)) {
        return json_string(n->http_address);
    }
    const char *advertised = advertised_address(n);
    const char *host_end = strrchr(advertised, ':');
    const char *port = strrchr(is_registered ? n->http_address : own_address, ':');

    if (host_end == NULL || port == NULL) {
        return json_string(advertised);
    }
    return json_sprintf("%.*s%s", (int)(host_end - advertised), advertised, port);
}

char *targets_json(const struct metadata_fsm *m, const char *own_address)
{
    json_t *groups = json_array();
    bool ok = metadata_fsm_nodes(m) > 0;

    for (uint32_t i = 0; ok && i < metadata_fsm_nodes(m); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(m, i);
        json_t *group = json_pack("{s:[o], s:{s:o, s:s}}", "targets", target_of(n, own_address), "labels",
                                  "__meta_cairn_node_id", json_sprintf("%u", n->node), "__meta_cairn_rack", n->rack);

        ok = json_array_append_new(groups, group) == 0;
    }
    char *text = ok ? json_dumps(groups, JSON_COMPACT) : NULL;

    json_decref(groups);
    return text;
}
