/* Names the open transactions that hold a group back. */
#ifndef CAIRN_CLI_TRANSACTION_WAITS_H
#define CAIRN_CLI_TRANSACTION_WAITS_H

#include "client/cli/cli.h"
#include "proto/native/native.pb-c.h"

/* Asks the transaction coordinators, and prints a line for each partition in which @group waits. */
void transaction_waits_print(struct cli *cli, const Cairn__Native__GroupLag *group);

#endif
