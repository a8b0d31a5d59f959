#include "proto/schema/iso_time.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#define YEAR_1_SECONDS INT64_C(-62135596800)
#define YEAR_10000_SECONDS INT64_C(253402300800)

/* Takes @prefix and a number of exactly @digits. Returns -1 if they are not there, or the number exceeds @max. */
static int take(const char **at, const char *prefix, size_t digits, int max)
{
    size_t skip = strlen(prefix);
    int number = 0;

    if (strncmp(*at, prefix, skip) != 0 || strspn(*at + skip, "0123456789") < digits) {
        return -1;
    }
    for (*at += skip; digits > 0; digits--) {
        number = 10 * number + *(*at)++ - '0';
    }
    return number <= max ? number : -1;
}

static bool take_date(const char **at, struct iso_time *out)
{
    int year = take(at, "", 4, 9999);
    int month = take(at, "-", 2, 12);
    int day = take(at, "-", 2, 31);
    struct tm tm = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};

    out->parts |= ISO_DATE;
    out->seconds = timegm(&tm); /* turns February 30 into a day in March */
    return year > 0 && month > 0 && tm.tm_mday == day;
}

static bool take_time(const char **at, struct iso_time *out)
{
    int hour = take(at, "", 2, 23);
    int minute = take(at, ":", 2, 59);
    int second = **at == ':' ? take(at, ":", 2, 59) : 0;

    out->parts |= ISO_TIME;
    out->seconds += hour * 3600 + minute * 60 + second;
    if (**at == '.' && (*at)[1] >= '0' && (*at)[1] <= '9') {
        ++*at;
        for (uint32_t unit = 100000000; unit > 0 && **at >= '0' && **at <= '9'; unit /= 10) {
            out->nanos += unit * (uint32_t)(*(*at)++ - '0');
        }
    }
    return hour >= 0 && minute >= 0 && second >= 0;
}

static bool take_zone(const char **at, struct iso_time *out)
{
    char sign = *(*at)++;

    out->parts |= ISO_ZONE;
    if (sign != '+' && sign != '-') {
        return sign == 'Z' || sign == 'z';
    }
    int hour = take(at, "", 2, 23);
    int minute = **at == '\0' ? 0 : take(at, **at == ':' ? ":" : "", 2, 59);
    int offset = hour * 3600 + minute * 60;
    out->seconds += sign == '+' ? -offset : offset;
    return hour >= 0 && minute >= 0;
}

bool iso_time_parse(const char *text, struct iso_time *out)
{
    *out = (struct iso_time){0};
    if (strspn(text, "0123456789") == 4) {
        if (!take_date(&text, out)) {
            return false;
        }
        if (*text != 'T' && *text != 't' && *text != ' ') {
            return *text == '\0';
        }
        text++;
    }
    return take_time(&text, out) && (*text == '\0' || take_zone(&text, out)) && *text == '\0';
}

bool iso_time_format(struct iso_time time, int digits, char out[ISO_TIME_SIZE])
{
    bool has_date = (time.parts & ISO_DATE) != 0;
    time_t seconds = time.seconds;
    struct tm tm;
    int n = 0;

    if (seconds < (has_date ? YEAR_1_SECONDS : 0) || seconds >= (has_date ? YEAR_10000_SECONDS : ISO_DAY_SECONDS)) {
        return false;
    }
    gmtime_r(&seconds, &tm);
    if (has_date) {
        n = snprintf(out, ISO_TIME_SIZE, "%04d-%02d-%02d", tm.tm_year + 1900, tm.tm_mon + 1, tm.tm_mday);
    }
    if ((time.parts & ISO_TIME) != 0) {
        char fraction[16];
        snprintf(fraction, sizeof fraction, "%09u", time.nanos);
        snprintf(out + n, ISO_TIME_SIZE - (size_t)n, "%s%02d:%02d:%02d%s%.*s%s", has_date ? "T" : "", tm.tm_hour,
                 tm.tm_min, tm.tm_sec, digits > 0 ? "." : "", digits, fraction,
                 (time.parts & ISO_ZONE) != 0 ? "Z" : "");
    }
    return true;
}
