#include "client/cli/commands/revocation.h"

#include <stdio.h>

#include "client/cli/cluster/rule_change.h"
#include "proto/native/merge.h"

int revocation_run(struct cli *cli, struct access_side items, const char *name, struct revocation *out)
{
    Cairn__Native__AlterAccessResponse *response;
    struct cairn_error error;

    if (admin_change_access(cli->client, items, (struct access_side){0}, cli_left_ms(cli), &response, &error) != 0) {
        return cli_fail(&error);
    }
    out->removed = response->removed;
    out->unconfirmed_nodes = json_array();
    out->is_confirmed = response->n_unconfirmed_nodes == 0;
    for (size_t i = 0; i < response->n_unconfirmed_nodes; i++) {
        json_array_append_new(out->unconfirmed_nodes, json_integer(response->unconfirmed_nodes[i]));
        (void)fprintf(stderr,
                      "cairn: warning: node %u has not confirmed the change. If it is running but cut off, %s %s may "
                      "keep its rights there until the node is reconnected or stopped. See: cairn cluster check\n",
                      response->unconfirmed_nodes[i], items.role != NULL ? "a member of role" : "user", escaped(name));
    }
    rules_warn(response->not_enforced);
    message_free(response);
    return EXIT_OK;
}
