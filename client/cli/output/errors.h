/* Reports the error that ends a command. */
#ifndef CAIRN_CLI_ERRORS_H
#define CAIRN_CLI_ERRORS_H

#include "client/cli/base/context.h"

/* Prints "cairn: <text>" to stderr and returns the exit code for @error. */
int cli_fail(const struct cairn_error *error);
/* @command NULL: `cairn` itself. */
int cli_usage(const struct command *command, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
