/* Findings about a second cluster: one that exists, and one that an empty data directory would start. */
#include <stdio.h>

#include "node/cluster/mismatch.h"
#include "node/service/health/service_check.h"
#include "node/service/service_internal.h"

static void check_peer_cluster(struct check *c, const struct metadata_node *n)
{
    enum peer_cluster state = cluster_of_peer(service_cluster(c->service), n->node);
    char fix[ERRMSG_SIZE];

    if (state == PEER_CLUSTER_OURS) {
        return;
    }
    snprintf(fix, sizeof fix,
             "stop it and mount its data directory; if that is lost, empty the new one, add the other nodes to its "
             "cluster.seeds, and: cairn node replace %u",
             n->node);
    if (state == PEER_CLUSTER_OTHER) {
        check_add(c, CHECK_ERROR, "cluster_mismatch", fix, "Node %u at %s answers as a member of another cluster",
                  n->node, n->peer_address);
    } else {
        check_add(c, CHECK_WARNING, "cluster_mismatch", fix,
                  "Node %u at %s last answered as a member of another cluster", n->node, n->peer_address);
    }
}

void check_identity(struct check *c)
{
    const struct metadata_fsm *m = service_metadata(c->service);
    const struct foreign_caller *caller = cluster_foreign_caller(service_cluster(c->service));
    uint32_t self = service_self(c->service);
    char cluster_id[UUID_TEXT_SIZE];

    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        check_peer_cluster(c, metadata_fsm_node_at(m, i));
    }
    if (caller != NULL) {
        check_add(c, CHECK_ERROR, "cluster_mismatch",
                  "find out which cluster has your data (cairn cluster describe on both), and stop the other one",
                  "Node %u at %s belongs to another cluster, %s, and expects node %u to be a member of it",
                  caller->node, caller->address, uuid_format(&caller->cluster_id, cluster_id), self);
    }
    if (cluster_is_own_only_seed(service_cluster(c->service)) && metadata_fsm_nodes(m) > 1) {
        check_add(c, CHECK_WARNING, "own_only_seed",
                  "add the other nodes to cluster.seeds on that node, and restart it",
                  "Node %u is its own only seed: on an empty data directory it would start a second cluster", self);
    }
}
