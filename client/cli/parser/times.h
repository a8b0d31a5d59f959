/* Times and durations in options: proto/base/units.h, with messages for the user. Each function reads @text, the value
 * of --@option, and returns EXIT_OK, or EXIT_USAGE after it has printed the error. */
#ifndef CAIRN_CLI_TIMES_H
#define CAIRN_CLI_TIMES_H

#include "client/cli/parser/args.h"

/* A number without a unit is seconds. */
int cli_duration(const struct command *command, const char *option, const char *text, int64_t max_ms, int64_t *ms);
/* Milliseconds since 1970. */
int cli_time(const struct command *command, const char *option, const char *text, int64_t *ms);
/* The same, or a duration for so long ago, with a minus sign, which only --time requires. */
int cli_time_or_age(const struct command *command, const char *option, const char *text, int64_t *ms);
/* Whether @text is a date before 1970, which only the timestamps of records can have. Prints no error. */
bool cli_time_before_1970(const char *option, const char *text, int64_t *ms);

#endif
