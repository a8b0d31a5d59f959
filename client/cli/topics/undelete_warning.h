/* After an undelete: names the consumers that the cluster cannot return to their committed offsets. */
#ifndef CAIRN_CLI_UNDELETE_WARNING_H
#define CAIRN_CLI_UNDELETE_WARNING_H

#include "client/cli/cli.h"

/* After another topic has had the name of @topic. Prints to standard error. */
void undelete_warn(struct cli *cli, const char *topic);

/* After @topic has replaced another one: prints to standard error if it is a GROUP.retry. */
void undelete_warn_of_retries(struct cli *cli, const char *topic);

/* After @topic was created for a group's failed records: prints to standard error if a deleted one has its name. */
void undelete_warn_of_new_topic(struct cli *cli, const char *topic);

/* Before an undelete: when the topic @name with @id ("": any) was deleted. 0: that is not known. */
int64_t undelete_deletion_ms(struct cli *cli, const char *name, const char *id);

/* After the undelete of @topic: prints to standard error if keys were erased since @deleted_ms, in any topic. */
void undelete_warn_of_erasures(struct cli *cli, const char *topic, int64_t deleted_ms);

/* Prints to standard error that a topic has kept its id under a new name. */
void undelete_warn_renamed(const char *old_name, const char *name);

/* Prints to standard error which subjects of @old_name have rules for writing, which stay with that name. */
void undelete_warn_of_rules(struct cli *cli, const char *old_name, const char *name);

/* After an undelete under a new name, or with @replaced: prints to standard error what that means for scheduled
 * records. */
void undelete_warn_of_schedules(struct cli *cli, const char *topic, bool replaced);

#endif
