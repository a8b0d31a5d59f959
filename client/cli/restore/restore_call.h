/* The requests that the commands about a restore share. They return EXIT_OK, or the exit code after printing the error.
 */
#ifndef CAIRN_CLI_RESTORE_CALL_H
#define CAIRN_CLI_RESTORE_CALL_H

#include "client/cli/cli.h"
#include "proto/native/restore.pb-c.h"

int restore_call(struct cli *cli, Cairn__Native__RestoreRequest *request, Cairn__Native__RestoreResponse **response);
/* An older node would ignore the options of cluster version 9, so this fails unless the cluster has that version. */
int restore_require_options(struct cli *cli, const char *what);

#endif
