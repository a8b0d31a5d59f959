/* The part of "cairn topic describe" that shows skew. */
#ifndef CAIRN_CLI_TRAFFIC_PRINT_H
#define CAIRN_CLI_TRAFFIC_PRINT_H

#include "client/cli/cli.h"
#include "proto/native/native.pb-c.h"

/* Prints nothing for a topic without recent traffic. */
void traffic_print(struct cli *cli, const Cairn__Native__TopicInfo *topic);

#endif
