/* A topic named GROUP.failed or GROUP.retry may exist for another purpose. Switching retries on must not deliver its
 * records to the group unless the operator asks for that. */
#ifndef CAIRN_CLI_GROUPS_RETRY_TOPICS_H
#define CAIRN_CLI_GROUPS_RETRY_TOPICS_H

#include "client/cli/cli.h"

#define KEEPS_FAILURES "errors.deadletterqueue.group.enable"

struct existing_records {
    bool needs_consent; /* nothing shows that they are meant for the group */
    char text[768];     /* what was found; "": the topic does not exist, or is a topic for retries already */
};

/* Looks at the topic whose name is @group and @suffix. Returns EXIT_OK, or the exit code after it has printed the
 * error. */
int retry_topic_inspect(struct cli *cli, const char *group, const char *suffix, struct existing_records *out);

#endif
