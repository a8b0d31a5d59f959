/* What a change of configs deletes, for the commands other than cairn apply. A list of losses is a JSON array of
 * objects with "topic", "text", "records", "bytes", "counted" and "destructive", which is false if the change loses
 * nothing now. */
#ifndef CAIRN_CLI_APPLY_CONFIG_LOSS_H
#define CAIRN_CLI_APPLY_CONFIG_LOSS_H

#include <jansson.h>

#include "client/cli/cli.h"

#define CONFIG_LOSS_NOTE                                                                                               \
    "A change that deletes records shows their number, also with --dry-run, and needs a confirmation or --yes. They "  \
    "are then deleted at once."

/* The losses if @topic (NULL: the cluster) got @changes. It never fails: what cannot be found out is a loss that is not
 * counted, and says why. Prints the change's other warnings. The caller owns the list. */
json_t *config_loss_find(struct cli *cli, const char *topic, const struct cairn_setting *changes, size_t n);
/* The same if the configs in @copied (KEY[,..]) get the values of a mirror's source, and those in @local no longer. */
json_t *config_loss_of_mirror(const struct arg_list *copied, const struct arg_list *local);
/* Whether one of @losses may delete data. For the other destructive ones, only a profile with confirm = true asks. */
bool config_loss_needs_confirmation(const struct cli *cli, const json_t *losses);
/* Before the change: if @losses need a confirmation, shows them, empties the list, and asks. Returns like
 * cli_confirm(). */
int config_loss_confirm(struct cli *cli, bool yes, json_t *losses);
/* The text of a loss in @topic ("": any) that is not known, for the reason @why. Valid until apply_release(). */
const char *config_loss_unknown(const char *topic, const char *why);
/* Prints @losses as warnings. */
void config_loss_warn(const json_t *losses);

#endif
