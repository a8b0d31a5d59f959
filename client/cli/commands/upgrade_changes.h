/* Finds the topics, groups and users of a cluster that release 0.9.0 treats differently from 0.8.0. */
#ifndef CAIRN_CLI_UPGRADE_CHANGES_H
#define CAIRN_CLI_UPGRADE_CHANGES_H

#include "client/cli/cli.h"

/* Returns them as a new array, and prints them unless the output is JSON. There are none unless the cluster can now go
 * from @version to that of 0.9.0. What it cannot read is only a warning: finalizing needs no rights on topics. */
json_t *upgrade_changes_list(struct cli *cli, uint32_t version, uint32_t possible);

#endif
