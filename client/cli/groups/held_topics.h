/* Names the topics whose held partitions (--keep-order) a group cannot read yet. */
#ifndef CAIRN_CLI_HELD_TOPICS_H
#define CAIRN_CLI_HELD_TOPICS_H

#include "client/cli/cli.h"
#include "proto/native/native.pb-c.h"

/* Describes the topics in which @group may have held records, and prints a line for each one that is held. */
void held_topics_print(struct cli *cli, const Cairn__Native__GroupLag *group);

#endif
