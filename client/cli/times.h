/* Times in options. Both functions return false if the text is none. */
#ifndef CAIRN_CLI_TIMES_H
#define CAIRN_CLI_TIMES_H

#include <stdbool.h>
#include <stdint.h>

/* Reads "2026-01-31T12:00:00.000+01:00" as milliseconds since 1970. */
bool datetime_parse(const char *text, int64_t *ms);
/* Reads "90s", "15m", "12h" or "7d" as milliseconds. */
bool duration_parse(const char *text, int64_t *ms);

#endif
