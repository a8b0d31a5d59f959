/* Which retry and dead-letter topics belong to the readers of certain topics. */
#ifndef CAIRN_CLI_GROUP_TOPICS_H
#define CAIRN_CLI_GROUP_TOPICS_H

#include "client/cli/cli.h"
#include "client/cli/output/json.h"

/* @names is an object whose keys are retry and dead-letter topics, with the value null. A value becomes false if the
 * topic has groups, and all of them are known to read other topics than @sources. */
void group_topics_judge(struct cli *cli, const struct arg_list *sources, json_t *names);

#endif
