/* Reads the file of "cairn rebalance apply": a plan of "cairn rebalance plan", or the JSON of Kafka's
 * kafka-reassign-partitions. The path "-" is standard input. Functions that return NULL have printed the reason. */
#ifndef CAIRN_CLI_PLAN_FILE_H
#define CAIRN_CLI_PLAN_FILE_H

#include "client/cli/cluster/survey.h"

json_t *plan_file_read(const char *path);
/* Turns the @content of that file into a plan for the cluster of @s, which has all partitions. The caller frees both.
 */
json_t *plan_file_resolve(json_t *content, const char *path, const struct cairn_survey *s);

#endif
