#include "proto/base/units.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define SECOND_MS INT64_C(1000)
#define MINUTE_MS (60 * SECOND_MS)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define FRACTION_DIGITS_MAX 9

/* Moves *at past @word if the text continues with it. */
static bool skip(const char **at, const char *word)
{
    size_t length = strlen(word);

    if (strncasecmp(*at, word, length) != 0) {
        return false;
    }
    *at += length;
    return true;
}

/* Reads @min to @max digits, as many as there are. */
static bool digits(const char **at, unsigned min, unsigned max, uint64_t *number)
{
    unsigned n = 0;

    for (*number = 0; n < max && isdigit((unsigned char)**at); n++, ++*at) {
        if (ckd_mul(number, *number, 10U) || ckd_add(number, *number, (unsigned)(**at - '0'))) {
            return false;
        }
    }
    return n >= min;
}

bool units_number(const char *text, uint64_t *number)
{
    uint64_t n;

    if (!digits(&text, 1, UINT32_MAX, &n) || *text != '\0') {
        return false;
    }
    *number = n;
    return true;
}

/* whole + fraction / scale */
struct decimal {
    uint64_t whole;
    uint64_t fraction;
    uint64_t scale;
};

static bool decimal_read(const char **at, struct decimal *d)
{
    *d = (struct decimal){.scale = 1};
    if (!digits(at, 1, UINT32_MAX, &d->whole)) {
        return false;
    }
    if (skip(at, ".")) {
        const char *begin = *at;
        if (!digits(at, 1, FRACTION_DIGITS_MAX, &d->fraction)) {
            return false;
        }
        for (; begin < *at; begin++) {
            d->scale *= 10;
        }
    }
    return true;
}

/* Rounds down. */
static unsigned __int128 decimal_times(const struct decimal *d, uint64_t unit)
{
    return (unsigned __int128)d->whole * unit + (unsigned __int128)d->fraction * unit / d->scale;
}

/* ---- sizes ------------------------------------------------------------------------------------------------------- */

bool units_size(const char *text, uint64_t *bytes)
{
    static const char prefixes[] = "kmgtp";
    const char *prefix;
    struct decimal d;
    uint64_t unit = 1;

    if (!decimal_read(&text, &d) || strcmp(text, " ") == 0) {
        return false;
    }
    skip(&text, " ");
    prefix = *text != '\0' ? strchr(prefixes, tolower((unsigned char)*text)) : NULL;
    if (prefix != NULL) {
        uint64_t base = strcasecmp(text + 1, "b") == 0 ? 1000 : 1024;
        for (const char *p = prefixes; p <= prefix; p++) {
            unit *= base;
        }
        text++;
        skip(&text, "i");
    }
    skip(&text, "b");
    if (*text != '\0' || (unit == 1 && d.scale > 1) || decimal_times(&d, unit) > UINT64_MAX) {
        return false;
    }
    *bytes = (uint64_t)decimal_times(&d, unit);
    return true;
}

/* ---- durations --------------------------------------------------------------------------------------------------- */

struct unit {
    const char *names; /* each between two blanks */
    int64_t ms;
};

/* The longest unit comes first, as it must in the text. A capital M is missing, because it may mean months. */
static const struct unit plain_units[] = {{" w week weeks ", 7 * DAY_MS},
                                          {" d day days ", DAY_MS},
                                          {" h hour hours ", HOUR_MS},
                                          {" m min minute minutes ", MINUTE_MS},
                                          {" s sec second seconds ", SECOND_MS},
                                          {" ms ", 1},
                                          {0}};
static const struct unit iso_date_units[] = {{" W w ", 7 * DAY_MS}, {" D d ", DAY_MS}, {0}};
static const struct unit iso_time_units[] = {{" H h ", HOUR_MS}, {" M m ", MINUTE_MS}, {" S s ", SECOND_MS}, {0}};

/* Adds the terms before @end, such as "1h30m", to *sum_ms. */
static bool terms_add(const char *at, const char *end, const struct unit *unit, unsigned __int128 *sum_ms)
{
    while (at < end) {
        char name[16];
        struct decimal d;
        int length = 0;

        if (!decimal_read(&at, &d)) {
            return false;
        }
        skip(&at, " ");
        while (at + length < end && length < 10 && isalpha((unsigned char)at[length])) {
            length++;
        }
        snprintf(name, sizeof name, " %.*s ", length, at);
        while (unit->names != NULL && strstr(unit->names, name) == NULL) {
            unit++;
        }
        if (unit->names == NULL || d.fraction * (uint64_t)unit->ms % d.scale != 0) {
            return false;
        }
        *sum_ms += decimal_times(&d, (uint64_t)unit->ms);
        unit++;
        at += length;
        at += at + 1 < end && *at == ' ';
    }
    return true;
}

/* @text follows the P. */
static bool iso_add(const char *text, unsigned __int128 *sum_ms)
{
    const char *time = text + strcspn(text, "Tt");

    if (*time == '\0') {
        return *text != '\0' && terms_add(text, time, iso_date_units, sum_ms);
    }
    return time[1] != '\0' && terms_add(text, time, iso_date_units, sum_ms) &&
           terms_add(time + 1, time + strlen(time), iso_time_units, sum_ms);
}

bool units_duration(const char *text, int64_t bare_unit_ms, int64_t *ms)
{
    unsigned __int128 sum_ms = 0;
    uint64_t bare;
    bool valid;

    if (units_number(text, &bare)) {
        sum_ms = (unsigned __int128)bare * (uint64_t)bare_unit_ms;
        valid = bare_unit_ms > 0;
    } else if (skip(&text, "P")) {
        valid = iso_add(text, &sum_ms);
    } else {
        valid = *text != '\0' && terms_add(text, text + strlen(text), plain_units, &sum_ms);
    }
    if (!valid || sum_ms > INT64_MAX) {
        return false;
    }
    *ms = (int64_t)sum_ms;
    return true;
}

/* ---- times ------------------------------------------------------------------------------------------------------- */

static bool field(const char **at, unsigned min_digits, uint64_t max, uint64_t *number)
{
    return digits(at, min_digits, 2, number) && *number <= max;
}

static uint64_t days_of_month(uint64_t year, uint64_t month)
{
    static const uint8_t days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    bool leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);

    return days[month - 1] + (month == 2 && leap);
}

static uint64_t leap_years_until(uint64_t year)
{
    return year / 4 - year / 100 + year / 400;
}

static bool date_read(const char **at, uint64_t first_year, int64_t *ms)
{
    uint64_t year, month, day;

    if (!digits(at, 4, 4, &year) || year < first_year || !skip(at, "-") || !field(at, 1, 12, &month) || month == 0 ||
        !skip(at, "-") || !field(at, 1, days_of_month(year, month), &day) || day == 0) {
        return false;
    }
    day += (year - 1970) * 365 + leap_years_until(year - 1) - leap_years_until(1969);
    for (uint64_t before = 1; before < month; before++) {
        day += days_of_month(year, before);
    }
    *ms = (int64_t)(day - 1) * DAY_MS;
    return true;
}

/* The seconds and their fraction are optional. Digits beyond the milliseconds are dropped. */
static bool clock_add(const char **at, int64_t *ms)
{
    uint64_t hour, minute, second;

    if (!field(at, 1, 23, &hour) || !skip(at, ":") || !field(at, 1, 59, &minute)) {
        return false;
    }
    *ms += (int64_t)hour * HOUR_MS + (int64_t)minute * MINUTE_MS;
    if (!skip(at, ":")) {
        return true;
    }
    if (!field(at, 1, 59, &second)) {
        return false;
    }
    *ms += (int64_t)second * SECOND_MS;
    if (skip(at, ".") || skip(at, ",")) {
        for (int64_t scale = 100; isdigit((unsigned char)**at); ++*at, scale /= 10) {
            *ms += (**at - '0') * scale;
        }
    }
    return true;
}

/* "Z", "UTC", "+01", "+0100", "+01:00" or "UTC+01:00", to the end of the text. */
static bool zone_subtract(const char *at, int64_t *ms)
{
    uint64_t hours, minutes = 0;
    int64_t sign;

    skip(&at, " ");
    if (strcasecmp(at, "Z") == 0 || strcasecmp(at, "UTC") == 0) {
        return true;
    }
    skip(&at, "UTC");
    sign = *at == '-' ? -1 : 1;
    if (!skip(&at, "+") && !skip(&at, "-")) {
        return false;
    }
    if (!field(&at, at[0] != '\0' && at[1] == ':' ? 1 : 2, 18, &hours)) {
        return false;
    }
    if (*at != '\0') {
        skip(&at, ":");
        if (!field(&at, 2, 59, &minutes) || *at != '\0') {
            return false;
        }
    }
    *ms -= sign * ((int64_t)hours * HOUR_MS + (int64_t)minutes * MINUTE_MS);
    return true;
}

static bool time_read(const char *text, bool before_1970, int64_t *ms, bool *zoned)
{
    uint64_t epoch_ms;
    int64_t sum_ms;

    if (units_number(text, &epoch_ms)) {
        /* Other numbers are a year, a date and time without separators, or seconds or microseconds since 1970. */
        if (strlen(text) != 13 && (strlen(text) != 12 || text[0] < '3')) {
            return false;
        }
        *ms = (int64_t)epoch_ms;
        *zoned = true;
        return true;
    }
    if (!date_read(&text, before_1970 ? 1 : 1970, &sum_ms)) {
        return false;
    }
    if (*text != '\0' && strchr("Tt ", *text) != NULL && isdigit((unsigned char)text[1])) {
        text++;
        if (!clock_add(&text, &sum_ms)) {
            return false;
        }
    }
    if ((*text != '\0' && !zone_subtract(text, &sum_ms)) || (sum_ms < 0 && !before_1970)) {
        return false;
    }
    *ms = sum_ms;
    *zoned = *text != '\0';
    return true;
}

bool units_time(const char *text, int64_t *ms, bool *zoned)
{
    return time_read(text, false, ms, zoned);
}

bool units_any_time(const char *text, int64_t *ms, bool *zoned)
{
    return time_read(text, true, ms, zoned);
}

/* ---- settings ---------------------------------------------------------------------------------------------------- */

static bool ends_with(const char *name, const char *end)
{
    return strlen(name) >= strlen(end) && strcmp(name + strlen(name) - strlen(end), end) == 0;
}

bool units_setting(const char *name, const char *value, char out[UNITS_NUMBER_SIZE])
{
    static const struct {
        const char *end;
        int64_t unit_ms; /* 0: it is a size */
    } kinds[] = {{".ms", 1},    {"_ms", 1},    {".seconds", SECOND_MS},  {".minutes", MINUTE_MS},
                 {".bytes", 0}, {"_bytes", 0}, {".bytes.per.second", 0}, {".throttled.rate", 0}};
    uint64_t bytes;
    int64_t ms;

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (!ends_with(name, kinds[i].end)) {
            continue;
        }
        if (kinds[i].unit_ms == 0 && !units_number(value, &bytes) && units_size(value, &bytes)) {
            snprintf(out, UNITS_NUMBER_SIZE, "%" PRIu64, bytes);
            return true;
        }
        if (kinds[i].unit_ms != 0 && units_duration(value, 0, &ms) && ms % kinds[i].unit_ms == 0) {
            snprintf(out, UNITS_NUMBER_SIZE, "%" PRId64, ms / kinds[i].unit_ms);
            return true;
        }
    }
    return false;
}
