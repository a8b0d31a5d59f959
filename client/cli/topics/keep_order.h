/* cairn topic alter --keep-order and --release, and what topic describe says about held partitions. */
#ifndef CAIRN_CLI_KEEP_ORDER_H
#define CAIRN_CLI_KEEP_ORDER_H

#include "client/cli/cli.h"
#include "proto/native/partition_hold.pb-c.h"

struct keep_order_args {
    bool enabled;
    bool release;
    struct arg_list groups;
    struct arg_list excluded_groups;
    const char *producer_wait; /* NULL: the default */
    /* those that topic alter has anyway */
    uint32_t partitions;
    bool dry_run;
    bool yes;
};

/* Returns the exit code. */
int keep_order_run(struct cli *cli, const char *topic, const struct keep_order_args *a);
void keep_order_describe(const struct cli *cli, const Cairn__Native__HoldStatus *hold); /* @hold may be NULL */

#endif
