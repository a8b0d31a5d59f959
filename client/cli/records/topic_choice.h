/* Finds the topics that a user has given by name or by pattern. */
#ifndef CAIRN_CLI_TOPIC_CHOICE_H
#define CAIRN_CLI_TOPIC_CHOICE_H

#include "client/cli/cli.h"

struct topic_choice {
    char **names; /* each topic once */
    uint32_t *partition_counts;
    struct cairn_topic_info **descriptions; /* NULL for a topic that only a pattern has found */
    size_t count;
    bool offers_regex; /* the command has --include */
};

/* Chooses the topics in @names, which may contain the wildcards *, ? and [...], and those whose whole name matches
 * @regex (NULL: none). It is an error if a name or pattern finds no topic. Returns EXIT_OK, or the exit code after it
 * has printed the error. Always call topic_choice_close(). */
int topic_choice_open(struct topic_choice *choice, struct cli *cli, const struct arg_list *names, const char *regex);
int topic_choice_add(struct topic_choice *choice, struct cli *cli, const char *name); /* one more, likewise */
void topic_choice_close(struct topic_choice *choice);

#endif
