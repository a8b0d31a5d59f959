/* Finds what the user may have meant by a mistyped option or command. */
#ifndef CAIRN_CLI_SUGGEST_H
#define CAIRN_CLI_SUGGEST_H

#include "client/cli/base/context.h"

#define SUGGEST_FAR 100

/* How many typing mistakes lie between @typed and @name. SUGGEST_FAR: so many that @name was hardly meant. */
unsigned suggest_distance(const char *typed, const char *name);
/* Says that the first words of @argv are no command, and names the nearest ones. Returns EXIT_USAGE. */
int suggest_command(const struct cli *cli, int argc, char **argv);

#endif
