/* Where "cairn group retries" starts a share group. A partition that the group has begun to read never changes, so a
 * deployment script may repeat the command. */
#ifndef CAIRN_CLI_GROUPS_SHARE_START_H
#define CAIRN_CLI_GROUPS_SHARE_START_H

#include "client/cli/cli.h"
#include "client/cli/output/json.h"
#include "client/src/queue_describe.h"

struct share_start {
    /* the options */
    const char *from;       /* "earliest" or "latest"; NULL: not given */
    const char *from_group; /* NULL: not given */
    struct arg_list topics; /* none: all */
    /* the plan for @from_group */
    struct cairn_group_offsets *source; /* owns the names in @offsets */
    struct cairn_topic_partition *offsets;
    size_t count;
};

/* These two return EXIT_OK, or the exit code after they have printed the error. The first changes nothing. */
int share_start_plan(struct cli *cli, struct share_start *start);
int share_start_apply(struct cli *cli, const char *group, const struct share_start *start);
void share_start_close(struct share_start *start);

/* For the report. @m describes the group afterwards. */
void share_start_check(const struct share_start *start, const char *group,
                       const Cairn__Native__DescribeQueuesResponse *m);

#endif
