/* What a listener demands of its clients. That follows from the cluster's configs and from this node's ports:
 *
 * - A guarded port requires a login, whatever the configs say.
 * - If a port on the network requires a login, the loopback ports do too, unless their own config says otherwise.
 *   They are open by default, and every account on the machine can reach them.
 * - Where nobody has set `authorization`, ACLs are enforced wherever logins are required. An exception from the
 *   logins is no exception from the ACLs. Until its upgrade is finalized, a cluster only reports what they would deny.
 *
 * Any thread that may read the metadata. */
#ifndef CAIRN_CLUSTER_LISTENER_POLICY_H
#define CAIRN_CLUSTER_LISTENER_POLICY_H

#include "node/fsm/metadata/cluster_config.h"

struct cluster;

/* The texts are values of the two configs, and are valid until the next apply. */
struct listener_policy {
    const char *authentication;
    const char *authorization;
    bool is_undecided; /* finalizing the upgrade would begin to enforce ACLs, although no config says so */
};

/* Changes of the cluster's configs that count as made. Zero: none. */
struct config_changes {
    const struct metadata_setting *items;
    size_t n;
};

/* A @listener that this node does not have counts as one on loopback. */
struct listener_policy listener_policy(const struct cluster *c, const char *listener, struct config_changes changes);
/* The value that is set for @id. @name stands for the '*' in its key, or is "". NULL: none is set. */
const char *listener_config(const struct metadata_fsm *m, enum cluster_config id, const char *name,
                            struct config_changes changes);

#endif
