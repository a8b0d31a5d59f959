/* Takes rights away, and tells which nodes may still grant them. For "user delete", "acl revoke" and "role revoke". */
#ifndef CAIRN_CLI_REVOCATION_H
#define CAIRN_CLI_REVOCATION_H

#include <jansson.h>

#include "client/cli/cli.h"
#include "client/src/admin/admin_access.h"

#define REVOCATION_REQUIRE_ALL "exit with 1 unless every node has confirmed the change"

struct revocation {
    size_t removed;            /* items */
    json_t *unconfirmed_nodes; /* an array, which the caller owns */
    bool is_confirmed;         /* by all nodes */
};

/* Removes @items, which are of the user or role @name. Returns EXIT_OK if the change is committed, and warns of each
 * node that has not confirmed it. */
int revocation_run(struct cli *cli, struct access_side items, const char *name, struct revocation *out);

#endif
