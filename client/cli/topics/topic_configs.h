/* The option --config of the commands that create or alter a topic. */
#ifndef CAIRN_CLI_TOPIC_CONFIGS_H
#define CAIRN_CLI_TOPIC_CONFIGS_H

#include "client/cli/cli.h"
#include "proto/api/change_review.h"

#define TOPIC_CONFIG_NAME_SIZE 64

/* Prints the warnings of a node's @review of @settings. NULL: it has sent none, and they are derived here. */
void cli_warn_review(const ChangeReview *review, const struct cairn_setting *settings, size_t n);
/* cairn_admin_create_topic(), which also prints the warnings. */
int topic_create(struct cli *cli, const struct cairn_topic_spec *spec, struct cairn_error *error);

/* Splits the items NAME=VALUE into @settings, which point into @list and @names. Returns EXIT_OK, or EXIT_USAGE after
 * it has printed the error. */
int topic_configs_parse(const struct command *command, const struct arg_list *list, struct cairn_setting *settings,
                        char (*names)[TOPIC_CONFIG_NAME_SIZE]);

/* The value of a config in a described topic, even if it is a default. NULL: the user may not see it. */
const char *topic_config_effective(const struct cairn_topic_info *topic, const char *name);
/* Whether the nodes would store @wanted as @stored, which may be NULL. */
bool topic_config_equals(const char *stored, const char *wanted);

#endif
