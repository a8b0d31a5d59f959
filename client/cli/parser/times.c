#include "client/cli/parser/times.h"

#include <string.h>
#include <time.h>

#include "client/cli/output/errors.h"
#include "client/cli/output/ui.h"
#include "proto/base/units.h"

#define BARE_SECONDS_MAX 2147483 /* 24 days; a larger number was meant as milliseconds, or as a date */
#define BARE_SECONDS_PLAIN 1000  /* from here on, it may have been */

int cli_duration(const struct command *command, const char *option, const char *text, int64_t max_ms, int64_t *ms)
{
    uint64_t bare = 0;

    if (units_number(text, &bare) && bare > BARE_SECONDS_MAX) {
        return cli_usage(command, "--%s: \"%s\" needs a unit, such as ms or s", option, text);
    }
    if (!units_duration(text, 1000, ms)) {
        return cli_usage(command, "--%s: \"%s\" is not a duration like 500ms, 90s, 1h30m, 7d or PT1H", option, text);
    }
    if (*ms > max_ms) {
        return cli_usage(command, "--%s: \"%s\" is too long: the most is %lld days", option, text,
                         (long long)(max_ms / 86400000));
    }
    if (bare >= BARE_SECONDS_PLAIN) {
        fprintf(stderr, "cairn: --%s %s means %s seconds; for milliseconds, write %sms\n", option, text, text, text);
    }
    return EXIT_OK;
}

static bool local_zone_is_utc(int64_t ms)
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm local;

    return localtime_r(&seconds, &local) == NULL || local.tm_gmtoff == 0;
}

static void note_zone(const char *option, const char *text, int64_t ms, bool zoned)
{
    /* The console prints the browser's local time, with a blank. */
    if (!zoned && (strchr(text, ' ') != NULL || !local_zone_is_utc(ms))) {
        fprintf(stderr, "cairn: --%s %s is taken as UTC; for another zone, add an offset such as +01:00\n", option,
                text);
    }
}

static bool time_read(const char *option, const char *text, int64_t *ms)
{
    bool zoned;

    if (!units_time(text, ms, &zoned)) {
        return false;
    }
    note_zone(option, text, *ms, zoned);
    return true;
}

bool cli_time_before_1970(const char *option, const char *text, int64_t *ms)
{
    bool zoned;

    if (!units_any_time(text, ms, &zoned) || *ms >= 0) {
        return false;
    }
    note_zone(option, text, *ms, zoned);
    return true;
}

static int time_refused(const struct command *command, const char *option, const char *text, const char *more)
{
    uint64_t number;

    if (units_number(text, &number) && strlen(text) == 10) {
        return cli_usage(command, "--%s: \"%s\" looks like seconds since 1970; write milliseconds: %s000", option, text,
                         text);
    }
    return cli_usage(command,
                     "--%s: \"%s\" is not a time like 2026-01-31, 2026-01-31T12:00:00+01:00 or milliseconds since "
                     "1970%s, or there is no such day or hour",
                     option, text, more);
}

int cli_time(const struct command *command, const char *option, const char *text, int64_t *ms)
{
    return time_read(option, text, ms) ? EXIT_OK : time_refused(command, option, text, "");
}

int cli_time_or_age(const struct command *command, const char *option, const char *text, int64_t *ms)
{
    uint64_t number;
    bool bare = units_number(text, &number);
    bool is_ago = text[0] == '-' && !units_number(text + 1, &(uint64_t){0}); /* to Kafka's tools, -1 is the end */

    if (time_read(option, text, ms)) {
        return EXIT_OK;
    }
    if ((bare && number > BARE_SECONDS_MAX) || !units_duration(is_ago ? text + 1 : text, 1000, ms)) {
        return time_refused(command, option, text, ", nor an age like -1h30m");
    }
    if (!is_ago && strcmp(option, "time") == 0) { /* it could be meant as --timeout */
        const char *unit = bare ? "s" : "";

        return cli_usage(command, "--time %s is ambiguous: write --time -%s%s for that long ago, or --timeout %s", text,
                         text, unit, text);
    }
    if (bare && number >= 1970 && number <= 2100) {
        fprintf(stderr, "cairn: warning: --%s %s means %s seconds ago; for the year, write %s-01-01\n", option, text,
                text, text);
    } else if (bare) {
        fprintf(stderr, "cairn: --%s %s means %s seconds ago\n", option, text, text);
    }
    *ms = wall_clock_ms() - *ms;
    return EXIT_OK;
}
