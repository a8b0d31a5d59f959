/* A reader of committed records stops at a partition's oldest open transaction. Records that other producers have
 * written after it are hidden with it, although they were acknowledged. "cairn consume" must not take that for the
 * end of the topic. */
#ifndef CAIRN_CLI_RECORDS_HIDDEN_RECORDS_H
#define CAIRN_CLI_RECORDS_HIDDEN_RECORDS_H

#include "client/cli/cli.h"

/* Whether @partition hid such records when @topic was described, and still does at @deadline_ns, by clock_ns(). It
 * returns as soon as they can be read. */
bool hidden_records_remain(struct cli *cli, const struct cairn_topic_info *topic, uint32_t partition,
                           uint64_t deadline_ns);

#endif
