/* The request of all commands about a restore. It returns EXIT_OK, or the exit code after printing the error. */
#ifndef CAIRN_CLI_RESTORE_CALL_H
#define CAIRN_CLI_RESTORE_CALL_H

#include "client/cli/cli.h"
#include "proto/native/restore.pb-c.h"

int restore_call(struct cli *cli, Cairn__Native__RestoreRequest *request, Cairn__Native__RestoreResponse **response);

#endif
