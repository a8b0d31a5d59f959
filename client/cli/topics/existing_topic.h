/* A client that starts before the deployment script creates its topics with the cluster's defaults. So a topic that
 * exists already may not be the one that the script asks for. */
#ifndef CAIRN_CLI_TOPICS_EXISTING_TOPIC_H
#define CAIRN_CLI_TOPICS_EXISTING_TOPIC_H

#include "client/cli/cli.h"

/* Returns EXIT_OK if the topic has the configs of @spec, and at least its partitions and replicas. Otherwise it prints
 * what differs and how to change that, and returns the exit code. */
int existing_topic_check(struct cli *cli, const struct cairn_topic_spec *spec);
/* Gives the topic the first config of @spec, and the others, which are limits. A limit stays as it is if somebody has
 * set it for this topic, or if its default is higher. Errors: those of the calls. */
int existing_topic_adopt(struct cli *cli, const struct cairn_topic_spec *spec, struct cairn_error *error);

#endif
