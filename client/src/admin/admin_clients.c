#include <cairn/operate.h>

#include "client/src/admin/admin_result.h"
#include "proto/native/census.pb-c.h"

/* Returns where the connections of the next node begin. */
static struct cairn_connections *take_node(const Cairn__Native__NodeCensus *in, struct cairn_node_clients *out,
                                           struct cairn_connections *next)
{
    *out = (struct cairn_node_clients){in->node, in->addresses, in->answered, next, in->n_clients, in->connections};
    for (size_t i = 0; i < in->n_clients; i++) {
        const Cairn__Native__ConnectedClient *c = in->clients[i];
        *next++ = (struct cairn_connections){c->listener, c->host,      c->client_id,   c->principal,
                                             c->proof,    c->encrypted, c->connections, c->age_ms};
        out->unlisted -= c->connections;
    }
    return next;
}

int cairn_admin_list_clients(struct cairn_client *client, uint32_t node, uint32_t timeout_ms,
                             struct cairn_client_list **list, struct cairn_error *error)
{
    Cairn__Native__ListClientsRequest m = CAIRN__NATIVE__LIST_CLIENTS_REQUEST__INIT;
    Cairn__Native__ListClientsResponse *in = NULL;
    struct cairn_node_clients *nodes;
    struct cairn_connections *next;
    size_t size = sizeof **list;
    int rv = ARGUMENTS("list clients", error, {"list", list});

    m.node = node;
    if (rv == 0) {
        rv = admin_ask(client, &m, timeout_ms, "list clients", &in, error);
    }
    if (rv != 0) {
        return rv;
    }
    for (size_t i = 0; i < in->n_nodes; i++) {
        size += sizeof *nodes + in->nodes[i]->n_clients * sizeof *next;
    }
    *list = admin_result_new(&in->base, size);
    if (*list == NULL) {
        return error_set(error, ERR_NOMEM, "list clients: out of memory");
    }
    nodes = (void *)(*list + 1);
    next = (void *)(nodes + in->n_nodes);
    for (size_t i = 0; i < in->n_nodes; i++) {
        next = take_node(in->nodes[i], &nodes[i], next);
    }
    **list = (struct cairn_client_list){nodes, in->n_nodes};
    return 0;
}

void cairn_client_list_free(struct cairn_client_list *list)
{
    admin_result_free(list);
}
