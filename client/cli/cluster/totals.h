/* The sizes in `cairn topic list` and the lags in `cairn group list`. A list must not fail or wait long for these, so a
 * figure that does not arrive in time is left out. Free the results with json_decref(). */
#ifndef CAIRN_CLI_TOTALS_H
#define CAIRN_CLI_TOTALS_H

#include "client/cli/cli.h"
#include "client/cli/output/json.h"

/* Maps topics to {"bytes": N, "remote_bytes": N}: the size of one replica of each partition. */
json_t *totals_of_topics(struct cli *cli);
/* Maps groups to {"lag": N or null, "status": WORD}, as `cairn group lag` shows them.
 * Unless @topic is NULL, the lag is that in this topic, and a group that does not read it is null. */
json_t *totals_of_groups(struct cli *cli, const char *topic);

#endif
