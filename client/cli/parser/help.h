/* Prints the help from the table of commands: as text for people, and as JSON for tests, manual pages and
 * completion. */
#ifndef CAIRN_CLI_HELP_H
#define CAIRN_CLI_HELP_H

#include "client/cli/base/context.h"

/* `cairn help --all` */
void help_all(const struct cli *cli);
/* `cairn topic create --help` */
void help_command(const struct cli *cli, const struct command *command);
/* `cairn help [WORD...]` and `cairn topic --help`: prints the help of a command, or of all commands that begin with
 * these words. Without words, it prints the overview. Returns the exit code. */
int help_words(const struct cli *cli, int argc, char **argv);
/* Whether some command begins with @word. */
bool help_has_group(const struct cli *cli, const char *word);

#endif
