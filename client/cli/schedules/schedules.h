/* What the commands for schedule topics share: the call that describes them, and its output. */
#ifndef CAIRN_CLI_SCHEDULES_H
#define CAIRN_CLI_SCHEDULES_H

#include "client/cli/cli.h"
#include "proto/base/err.h"
#include "proto/native/schedule.pb-c.h"

/* @name NULL: all schedule topics; otherwise the answer has exactly one. With @key, it also has that key's pending
 * record, if there is one. Free *@answer with message_free(). Errors: those of the call. */
int schedules_describe(const struct cli *cli, const char *name, const char *key, uint32_t timeout_ms,
                       Cairn__Native__DescribeSchedulesResponse **answer, struct cairn_error *error) MUST_USE;

void schedules_print_list(const struct cli *cli, const Cairn__Native__DescribeSchedulesResponse *all);
void schedule_print(const struct cli *cli, const Cairn__Native__ScheduleTopic *s);

/* Why a key may have no pending record, as the end of a sentence. */
const char *schedule_why_absent(const Cairn__Native__ScheduleTopic *s);

#endif
