/* Shows the offsets that a restore cannot bring back. @status has some or all of its job's losses, or no job. */
#ifndef CAIRN_CLI_RESTORE_LOSSES_H
#define CAIRN_CLI_RESTORE_LOSSES_H

#include "client/cli/cli.h"
#include "client/cli/output/json.h"
#include "proto/native/restore.pb-c.h"

#define RESTORE_LOSSES_SHOWN 20 /* by commands that are about something else */

/* A table, and what the operator can do. Nothing if there are no losses. */
void restore_print_losses(const struct cli *cli, const Cairn__Native__RestoreResponse *status);
void restore_warn_of_losses(const Cairn__Native__RestoreResponse *status); /* on stderr */
void restore_add_losses(json_t *document, const Cairn__Native__RestoreResponse *status);

#endif
