/* Queues and their records, for people. */
#ifndef CAIRN_CLI_QUEUE_PRINT_H
#define CAIRN_CLI_QUEUE_PRINT_H

#include "client/cli/cli.h"
#include "client/cli/output/json.h"
#include "client/src/queue_describe.h"

#define ORDER_HAS_NO_EFFECT "share.order has no effect on a consumer group: later records overtake a retry"

enum group_type { GROUP_UNKNOWN /* or it does not exist yet */, GROUP_CONSUMER, GROUP_SHARE };
enum group_type group_type_of(const struct cairn_group_description *d); /* NULL is allowed */
bool has_share_queue(const Cairn__Native__DescribeQueuesResponse *m);

#define PRINTABLE_SIZE 4096
/* Any bytes as one line that does nothing to a terminal. Long ones are cut. */
const char *printable(const void *bytes, size_t size, char out[PRINTABLE_SIZE]);
void retries_print(const Cairn__Native__DescribeQueuesResponse *m, enum group_type type);
/* Does nothing for a group without queues and retries, or if @m is NULL. */
void queues_print(const struct cli *cli, const Cairn__Native__DescribeQueuesResponse *m, enum group_type type);

#endif
