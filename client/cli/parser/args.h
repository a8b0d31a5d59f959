/* Parses the command line. Each command has a table with its options: where their values go, and what they mean.
 * Help and error messages use the same table. */
#ifndef CAIRN_CLI_ARGS_H
#define CAIRN_CLI_ARGS_H

#include "client/cli/base/context.h"

#define ARGS_MAX 64 /* options of one command, including the global ones and aliases */

/* Another name for an option: the one that Kafka's tools use. It holds for each command that has the option, and cannot
 * be abbreviated. */
struct arg_alias {
    const char *alias; /* NULL: end of the table */
    const char *name;
    const char *value; /* NULL: it takes one as the option does */
};

extern const struct arg_alias arg_aliases[];
bool arg_has_alias(const struct arg *arg, const struct arg_alias *alias);

extern const struct arg cli_args[];     /* the global options */
extern const struct arg confirm_args[]; /* --yes, for commands with @confirm */

enum args_result { ARGS_OK, ARGS_HELP, ARGS_ERROR };

/* Parses argv[1..] into @target (the command's struct) and @cli. *operands becomes the index of the first operand.
 * Prints the error, but not the help. */
enum args_result args_parse(struct cli *cli, const struct command *command, int argc, char **argv, void *target,
                            int *operands);
/* Parses the options before the command's name: `cairn --json topic list`. *words becomes the index of the first
 * word. */
enum args_result args_parse_first(struct cli *cli, int argc, char **argv, int *words);

#endif
