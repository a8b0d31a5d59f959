/* The part of "cairn partition move" that moves replicas to another disk or shard of their node. */
#ifndef CAIRN_CLI_DISK_MOVES_H
#define CAIRN_CLI_DISK_MOVES_H

#include "client/cli/cli.h"
#include "proto/native/operate.pb-c.h"

/* Sends @request to its node, and prints the outcome. Returns the exit code, which is EXIT_OK only if all replicas
 * were accepted, and with @wait have arrived. */
int disk_moves_run(struct cli *cli, Cairn__Native__MoveReplicasRequest *request, bool wait);

#endif
