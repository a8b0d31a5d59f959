/* Asks the cluster what the user of this command may do. */
#ifndef CAIRN_CLI_OWN_RIGHTS_H
#define CAIRN_CLI_OWN_RIGHTS_H

#include "client/cli/cli.h"

/* Errors: the refusal that the operation would get. A lack of Describe only makes *@allowed false. */
int own_right_ask(struct cli *cli, const char *operation, const char *resource, const char *name, bool *allowed,
                  struct cairn_error *error);
/* For a dry run. Errors: the refusal that the operation would get. */
int own_right_check(struct cli *cli, const char *operation, const char *resource, const char *name,
                    struct cairn_error *error);
/* False if ACLs may hide topics from the user. */
bool own_rights_unlimited(struct cli *cli, uint32_t timeout_ms);
/* Whether the user has the right on every name. False also if the cluster does not answer. */
bool own_right_on_all(struct cli *cli, const char *operation, const char *resource);
/* After a list that the nodes filter by this right: says on stderr if it may be incomplete. */
void own_rights_warn_of_list(struct cli *cli, const char *operation, const char *resource);

#endif
