/* Changes ACLs, roles and administrators, and warns if the cluster does not enforce them. */
#ifndef CAIRN_CLI_RULE_CHANGE_H
#define CAIRN_CLI_RULE_CHANGE_H

#include "client/cli/cli.h"
#include "client/src/admin/admin_access.h"

/* Returns an exit status. */
int rule_change(struct cli *cli, struct access_side remove, struct access_side put);
/* Prints the field not_enforced of a response, unless it is empty. */
void rules_warn(const char *not_enforced);
/* Asks the cluster for that warning. Prints nothing if there is no answer. */
void rules_ask_and_warn(struct cli *cli);

#endif
