/* Finds the command that the first words of a command line name. */
#ifndef CAIRN_CLI_LOOKUP_H
#define CAIRN_CLI_LOOKUP_H

#include "client/cli/base/context.h"

struct command_alias {
    const char *alias; /* NULL: end of the table */
    const char *name;
};

/* Other names that run a command. The help and completion do not show them. */
extern const struct command_alias command_aliases[];

/* The number of words in @name if @argv begins with them, otherwise 0. */
int words_match(const char *name, int argc, char **argv);
/* Whether @command is @words, or one of its subcommands. Every command is under "". */
bool command_is_under(const struct command *command, const char *words);
/* The command at the beginning of @argv, or NULL. *@words becomes the number of words that name it. */
const struct command *command_find(const struct cli *cli, int argc, char **argv, int *words);

#endif
