/* Tells a group that only the cairn command uses from the group of another program, which would skip whatever
 * "cairn consume" commits for it. The command's own offsets have OWN_GROUP_MARK as their metadata, and its members have
 * it as their client id. */
#ifndef CAIRN_CLI_GROUPS_OWN_GROUP_H
#define CAIRN_CLI_GROUPS_OWN_GROUP_H

#include "client/cli/cli.h"

#define OWN_GROUP_MARK "cairn-consume"

/* If no other program uses @group, sets *@is_own, and marks the offsets that this process commits from now on.
 * Errors: those of the calls. */
int own_group_claim(struct cli *cli, const char *group, bool *is_own, struct cairn_error *error);

#endif
