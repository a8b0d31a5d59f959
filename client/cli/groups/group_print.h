/* How lag is shown. */
#ifndef CAIRN_CLI_GROUP_PRINT_H
#define CAIRN_CLI_GROUP_PRINT_H

#include "client/cli/cli.h"
#include "proto/native/native.pb-c.h"

struct lag_cells {
    char partition[16];
    char committed[24];
    char end[24];
    char lag[24];
    char behind[HUMAN_SIZE]; /* time */
};

/* Unknown numbers are shown as a dash. */
void lag_cells_fill(const struct cairn_partition_lag *p, struct lag_cells *cells);
/* The exit code after the lag was shown. Prints how many partitions have an unknown lag, if any. */
int lag_end(const struct cairn_group_lag *lag);

const char *lag_duration(int64_t ms, char out[HUMAN_SIZE]);             /* rounded; a dash if it is negative */
const char *lag_status_text(const char *status, char out[HUMAN_SIZE]); /* @status NULL: it is unknown */
/* The status of the whole group, with its stalls, losses and warnings. */
void lag_status_print(struct cli *cli, const struct cairn_group_lag *lag);

/* Prints nothing for a group that has only unread records, because its table shows these. @a may be NULL. */
void account_print(const Cairn__Native__GroupAccount *a);
/* An answer about one group, which may have an error. The caller frees it. NULL: there is none. */
Cairn__Native__GroupLagResponse *account_ask(struct cli *cli, const char *group);
void account_print_leftovers(struct cli *cli, const char *group); /* of a group that does not exist */

#endif
