/* Tells the user of a throttle that somebody has set, because it outlasts its rebalance and then slows repairs. */
#ifndef CAIRN_CLI_THROTTLE_H
#define CAIRN_CLI_THROTTLE_H

#include "client/cli/cluster/survey.h"

/* The warning for a command that has set this throttle, as a JSON string. */
json_t *throttle_stays(uint64_t bytes_per_s);
/* An array with a warning for each throttle that limits a copy now. @s has findings. */
json_t *throttle_warnings(const struct cairn_survey *s);
/* Asks the cluster, and passes these warnings to cli_warn(). @progress is cleared first, and may be NULL. Returns
 * whether there were any. */
bool throttle_warn(struct cli *cli, struct progress *progress);

/* For a command that waits for copies. Zeroed to begin with. */
struct throttle_watch {
    unsigned polls;
    bool has_warned;
};
/* Call it twice a second. It calls throttle_warn() now and then, until that has warned. */
void throttle_watch(struct throttle_watch *w, struct cli *cli, struct progress *progress);

#endif
