#include "node/service/health/advice.h"

#include <stdio.h>

#include "node/cluster/leaders.h"
#include "node/service/service_internal.h"
#include "raft/transport/quality.h"
#include "raft/transport/secure.h"

enum node_state advice_node_state(const struct service *s, uint32_t node)
{
    struct cluster *c = service_cluster(s);
    struct transport_quality q = transport_peer_quality(cluster_transport(c), node);

    if (cluster_node_presumed_alive(c, node)) {
        return NODE_STATE_ALIVE;
    }
    if (q.is_stopped) {
        return NODE_STATE_STOPPED;
    }
    if (transport_peer_tls_fault(cluster_transport(c), node) != TRANSPORT_TLS_NO_FAULT) {
        return NODE_STATE_NO_TLS;
    }
    return q.is_heard || cluster_node_heard_by_others(c, node) ? NODE_STATE_UNREACHABLE : NODE_STATE_SILENT;
}

const char *advice_for_node(const struct service *s, uint32_t node, const char *if_stopped, char *fix)
{
    static const char *const advice[] = {
        [NODE_STATE_SILENT] = ("does not answer: check that its machine and process run and do not hang, its network "
                               "(firewall, MTU), and its log and certificate"),
        [NODE_STATE_UNREACHABLE] = "is running: repair the network between the nodes (firewall, routes, MTU)",
        [NODE_STATE_ALIVE] = "is running: check its network, and its disk for a limit of MB/s or IOPS; otherwise wait"};
    enum node_state state = advice_node_state(s, node);

    if (state == NODE_STATE_STOPPED) {
        return if_stopped;
    }
    if (state == NODE_STATE_NO_TLS) {
        (void)snprintf(fix, ERRMSG_SIZE, ADVICE_CERTIFICATE);
    } else if (cluster_node_awaits_disk(service_cluster(s), node)) {
        (void)snprintf(fix, ERRMSG_SIZE, "confirm the loss of its disk: cairn node replace %u", node);
    } else if (state == NODE_STATE_ALIVE && cluster_node_has_still_log(service_cluster(s), node)) {
        (void)snprintf(fix, ERRMSG_SIZE, "check the disk that hangs on node %u (dmesg; iostat -x 1)", node);
    } else {
        (void)snprintf(fix, ERRMSG_SIZE, "node %u %s", node, advice[state]);
    }
    return fix;
}

const char *advice_for_missing(const struct service *s, const char *if_stopped)
{
    const struct metadata_fsm *m = service_metadata(s);
    uint32_t count[NODE_STATE_ALIVE + 1] = {0};
    uint32_t voters[CORE_MEMBERS_MAX];
    uint32_t n_voters = service_metadata_voters(s, voters);

    for (uint32_t i = 0; i < n_voters; i++) { /* after a start without a quorum, the metadata may list no nodes */
        count[advice_node_state(s, voters[i])]++;
    }
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        count[advice_node_state(s, metadata_fsm_node_at(m, i)->node)]++;
    }
    if (count[NODE_STATE_NO_TLS] > 0) {
        return ADVICE_CERTIFICATE;
    }
    if (count[NODE_STATE_SILENT] > 0) {
        return "check the machines and the network (firewall, MTU) of the nodes that do not answer: cairn node list";
    }
    if (count[NODE_STATE_UNREACHABLE] > 0) {
        return "repair the network between the nodes (firewall, routes, MTU): cairn node list";
    }
    return if_stopped;
}
