/* The option --config of the commands that create or alter a topic. */
#ifndef CAIRN_CLI_TOPIC_CONFIGS_H
#define CAIRN_CLI_TOPIC_CONFIGS_H

#include "client/cli/cli.h"

#define TOPIC_CONFIG_NAME_SIZE 64

/* Splits the items NAME=VALUE into @settings, which point into @list and @names. Returns EXIT_OK, or EXIT_USAGE after
 * it has printed the error. */
int topic_configs_parse(const struct command *command, const struct arg_list *list, struct cairn_setting *settings,
                        char (*names)[TOPIC_CONFIG_NAME_SIZE]);

#endif
