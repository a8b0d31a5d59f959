/* A node that has not joined a cluster has empty metadata. It must not answer as if that were the cluster's. */
#ifndef CAIRN_SERVICE_JOINED_H
#define CAIRN_SERVICE_JOINED_H

#include "node/service/service_view.h"

/* Also false while the node waits for its first metadata from a leader. A member whose copy of the metadata is corrupt,
 * and that knows no leader, has joined: it may be needed for a recovery. Hub thread only. */
static inline bool service_has_joined(const struct service *s)
{
    struct uuid id = service_cluster_id(s);

    return !uuid_is_nil(&id) && (metadata_fsm_nodes(service_metadata(s)) > 0 || service_controller(s, NULL) == 0);
}

/* Why service_has_joined() is false. A static text. */
static inline const char *service_not_joined_reason(const struct service *s)
{
    return service_is_formed(s) ? "this node is still loading the cluster's metadata: try again, or ask another node"
                                : "this node has not joined a cluster yet: ask another node, and read this node's log "
                                  "(are its cluster.seeds running, and is its certificate installed?)";
}

/* Why a member that is not current refuses a request. A static text. */
const char *service_not_started_reason(const struct service *s);

#endif
