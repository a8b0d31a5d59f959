/* For the cairn command only. */
#ifndef CAIRN_CLIENT_SRC_ADMIN_ACCESS_H
#define CAIRN_CLIENT_SRC_ADMIN_ACCESS_H

#include <cairn/access.h>

#include "proto/native/access.pb-c.h"

/* One side of a change. Both members may be NULL. */
struct access_side {
    const struct cairn_access *access;
    const struct cairn_role *role;
};

/* cairn_admin_change_access() and cairn_admin_change_role(), with the whole response. Free *@response with
 * message_free(). */
int admin_change_access(struct cairn_client *client, struct access_side remove, struct access_side put,
                        uint32_t timeout_ms, Cairn__Native__AlterAccessResponse **response, struct cairn_error *error);
/* Like cairn_admin_missing_acls(), for the caller's own user and the resources called @name. It needs no right, and
 * returns each denial only once. */
int admin_own_missing_acls(struct cairn_client *client, const char *name, uint32_t timeout_ms,
                           struct cairn_access **out, struct cairn_error *error);
/* The field not_enforced of the response from which @access was made. */
const char *admin_access_not_enforced(const struct cairn_access *access);

#endif
