/* Prints the help from the table of commands: as text for people, and as JSON for tests, manual pages and
 * completion. */
#ifndef CAIRN_CLI_HELP_H
#define CAIRN_CLI_HELP_H

#include "client/cli/base/context.h"

/* `cairn --help` */
void help_all(const struct cli *cli);
/* `cairn topic create --help` */
void help_command(const struct command *command);
/* `cairn help [WORD...]` and `cairn topic --help`: prints the help of a command, or of all commands that begin with
 * these words. Returns the exit code. */
int help_words(const struct cli *cli, int argc, char **argv);
/* Finds the command at the beginning of @argv. *words: how many words it has. NULL: there is none. */
const struct command *command_find(const struct cli *cli, int argc, char **argv, int *words);

#endif
