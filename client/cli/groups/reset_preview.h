/* What the commands that move a group back say about its retries and dead letters. */
#ifndef CAIRN_CLI_GROUPS_RESET_PREVIEW_H
#define CAIRN_CLI_GROUPS_RESET_PREVIEW_H

#include <jansson.h>

#include "client/cli/cli.h"
#include "proto/native/queue.pb-c.h"

/* Whether @topic is GROUP.retry, and the cluster writes to it. True also if that cannot be found out. */
bool group_is_retry_topic(struct cli *cli, const char *group, const char *topic);
/* Says that --all-topics has left out GROUP.retry. */
void group_tell_retry_topic_kept(const char *group);
/* For a reset that skips GROUP.retry: more retries are on their way there. */
void group_warn_of_delayed_retries(struct cli *cli, const char *group);
/* Prints the warnings for these new offsets (-1: deleted), or with NULL for the deletion of the group. Returns the
 * counts and warnings for --json; null if they are not known. @rewind may be NULL. */
json_t *group_preview_reset(struct cli *cli, const char *group, const struct cairn_topic_partition *offsets, size_t n,
                            Cairn__Native__RetryRewind *rewind);

#endif
