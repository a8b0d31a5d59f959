/* Reads and changes users, administrators, access rules and quotas.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_ACCESS_H
#define CAIRN_SERVICE_ACCESS_H

#include "node/cluster/cluster_limits.h"
#include "node/fsm/access/access_state.h"
#include "node/service/service_rights.h"

#define SERVICE_ACCESS_MAX_BYTES CLUSTER_COMMAND_MAX_BYTES /* of one change */

/* The caller embeds it, zeroed, and owns it again at @done. */
struct service_access {
    uint32_t tables; /* that are read or changed, as bits 1 << enum access_table */
    /* NULL: only read. Otherwise it runs when this node's state is current, and fills in @remove and @put, with items
     * of
     * @tables only. They are borrowed until @done. An error ends the verb. */
    int (*change)(struct service_access *a);
    AccessItems remove;
    AccessItems put;
    void (*done)(struct service_access *a); /* once, perhaps inside the call */
    /* results */
    int error;
    char text[ERRMSG_SIZE];
    uint32_t removed;
    struct cluster_confirmations confirmations; /* zeros if nothing had to change */
    /* used by the service */
    struct service *service;
    const char *listener; /* of the client; NULL: admin.sock, or this node */
    struct cluster_barrier barrier;
    struct cluster_proposal proposal;
    struct service_change changing;
};

/* Errors: ERR_FORBIDDEN; ERR_REFUSED no administrator would be left; those of access_apply(), cluster_barrier() and
 * cluster_propose(). */
void service_access(struct service *s, const struct service_context *ctx, struct service_access *a);

/* Whether asked->user, with a token that has @roles, may do this where rules are enforced. *admin_role not NULL:
 * because it is an administrator, by this role or with "" itself. Otherwise *rule has decided; NULL: no rule is about
 * this resource. */
bool service_access_check(const struct service *s, const Acl *asked, struct role_list *roles, const char **admin_role,
                          const Acl **rule);
/* This node's admin.user, or "" if it has none that can log in. */
const char *service_first_admin(const struct service *s);

#endif
