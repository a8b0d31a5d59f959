#include "client/cli/commands/revocation.h"

#include <stdio.h>

#include "client/cli/cluster/rule_change.h"
#include "proto/native/merge.h"

int revocation_run(struct cli *cli, struct access_side items, const char *name, bool require_all,
                   struct revocation *out)
{
    Cairn__Native__AlterAccessResponse *response;
    struct cairn_error error;

    if (admin_change_access(cli->client, items, (struct access_side){0}, cli_left_ms(cli), &response, &error) != 0) {
        return cli_fail(&error);
    }
    bool is_known = response->confirmed_nodes > 0 || response->n_unconfirmed_nodes > 0;

    out->removed = response->removed;
    out->unconfirmed_nodes = is_known ? json_array() : json_null();
    out->is_confirmed = is_known && response->n_unconfirmed_nodes == 0;
    for (size_t i = 0; i < response->n_unconfirmed_nodes; i++) {
        json_array_append_new(out->unconfirmed_nodes, json_integer(response->unconfirmed_nodes[i]));
        (void)fprintf(stderr,
                      "cairn: warning: node %u has not confirmed the change. If it is running but cut off, %s %s may "
                      "keep its rights there until the node is reconnected or stopped. See: cairn cluster check\n",
                      response->unconfirmed_nodes[i], items.role != NULL ? "a member of role" : "user", escaped(name));
    }
    if (!is_known && require_all) {
        (void)fprintf(stderr, "cairn: the change is committed, but the node that answered runs an older release, which "
                              "does not tell whether all nodes have it\n");
    }
    rules_warn(response->not_enforced);
    message_free(response);
    return EXIT_OK;
}
