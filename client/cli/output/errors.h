/* Reports the error that ends a command. */
#ifndef CAIRN_CLI_ERRORS_H
#define CAIRN_CLI_ERRORS_H

#include "client/cli/base/context.h"

/* Call this before anything is printed to stderr. */
void errors_init(void);
/* Prints "cairn: <text>" to stderr and returns the exit code for @error. */
int cli_fail(const struct cairn_error *error);
/* @command NULL: `cairn` itself. */
int cli_usage(const struct command *command, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Whether the error that the command has printed is about a missing right. */
bool errors_show_denial(void);
/* With --json, repeats the error that the command has printed as a last line of JSON on stderr. A command that reports
 * a failure only in its result on stdout gets no such line. Returns @status. */
int errors_end(const struct cli *cli, int status);

#endif
