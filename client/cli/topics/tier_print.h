/* The part of "cairn topic describe" about tiered storage. */
#ifndef CAIRN_CLI_TIER_PRINT_H
#define CAIRN_CLI_TIER_PRINT_H

#include "client/cli/cli.h"
#include "proto/native/native.pb-c.h"

/* Prints nothing if no partition is tiered. */
void tier_print(const struct cli *cli, const Cairn__Native__TopicInfo *topic);

#endif
