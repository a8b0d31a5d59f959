#include <stdio.h>

#include "client/src/admin/admin_result.h"
#include "proto/native/native.pb-c.h"

static struct cairn_node_list *list_new(ProtobufCMessage *answer)
{
    const Cairn__Native__ChangeNodeResponse *in = (const void *)answer;
    struct cairn_node_state *nodes;
    struct cairn_node_list *list = admin_result_new(answer, sizeof *list + in->n_nodes * sizeof *nodes);

    if (list == NULL) {
        return NULL;
    }
    nodes = (void *)(list + 1);
    for (size_t i = 0; i < in->n_nodes; i++) {
        const Cairn__Native__NodeState *n = in->nodes[i];
        nodes[i] = (struct cairn_node_state){.node = n->node,
                                             .address = n->address,
                                             .rack = n->rack,
                                             .alive = n->alive,
                                             .voter = n->voter,
                                             .drained = n->drained,
                                             .leaving = n->leaving,
                                             .replacing = n->replacing,
                                             .missing_ms = n->missing_ms,
                                             .replicas = n->replicas,
                                             .leaders = n->leaders,
                                             .version = n->version,
                                             .waits = n->waits};
    }
    *list = (struct cairn_node_list){.nodes = nodes,
                                     .count = in->n_nodes,
                                     .stale = in->stale,
                                     .obstacles = (const char *const *)in->obstacles,
                                     .obstacle_count = in->n_obstacles,
                                     .lost = in->lost_count,
                                     .lost_names = (const char *const *)in->lost,
                                     .lost_name_count = in->n_lost,
                                     .bytes = in->bytes,
                                     .largest_topic = in->largest_topic};
    return list;
}

static int ask(struct cairn_client *client, Cairn__Native__ChangeNodeRequest *m, uint32_t timeout_ms, const char *what,
               struct cairn_node_list **list, struct cairn_error *error)
{
    ProtobufCMessage *answer = NULL;
    int rv = ARGUMENTS(what, error, {"list", list});

    m->timeout_ms = timeout_ms / 2; /* so that the node can still say what it has waited for */
    if (rv == 0) {
        rv = admin_ask(client, m, timeout_ms, what, &answer, error);
    }
    if (rv != 0) {
        return rv;
    }
    *list = list_new(answer);
    return *list != NULL ? 0 : error_set(error, ERR_NOMEM, "%s: out of memory", what);
}

int cairn_admin_list_nodes(struct cairn_client *client, uint32_t timeout_ms, struct cairn_node_list **list,
                           struct cairn_error *error)
{
    Cairn__Native__ChangeNodeRequest m = CAIRN__NATIVE__CHANGE_NODE_REQUEST__INIT;
    return ask(client, &m, timeout_ms, "list nodes", list, error);
}

int cairn_admin_change_node(struct cairn_client *client, uint32_t node, enum cairn_node_change change, bool dry_run,
                            uint32_t timeout_ms, struct cairn_node_list **list, struct cairn_error *error)
{
    Cairn__Native__ChangeNodeRequest m = CAIRN__NATIVE__CHANGE_NODE_REQUEST__INIT;
    char what[64];

    snprintf(what, sizeof what, "%s node %u", change < CAIRN_NODE_REPLACE ? "decommission" : "replace", node);
    m.node = node;
    m.change = (uint32_t)change;
    m.dry_run = dry_run;
    return ask(client, &m, timeout_ms, what, list, error);
}

void cairn_node_list_free(struct cairn_node_list *list)
{
    admin_result_free(list);
}
