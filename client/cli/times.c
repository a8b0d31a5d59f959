#include "client/cli/times.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

bool datetime_parse(const char *text, int64_t *ms)
{
    struct tm tm = {0};
    const char *at = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);
    int64_t millis = 0;
    int hours;
    int minutes;
    int n = 0;

    if (at == NULL) {
        at = strptime(text, "%Y-%m-%d", &tm);
    }
    if (at == NULL) {
        return false;
    }
    if (*at == '.') {
        int64_t scale = 100;
        for (at++; *at >= '0' && *at <= '9'; at++) {
            millis += (*at - '0') * scale;
            scale /= 10;
        }
    }
    *ms = (int64_t)timegm(&tm) * 1000 + millis;
    if (*at == 'Z') {
        at++;
    } else if ((*at == '+' || *at == '-') && sscanf(at + 1, "%2d:%2d%n", &hours, &minutes, &n) == 2) {
        *ms -= (*at == '-' ? -1 : 1) * (int64_t)(hours * 60 + minutes) * 60000;
        at += 1 + n;
    }
    return *at == '\0' && *ms >= 0;
}

bool duration_parse(const char *text, int64_t *ms)
{
    char *end;
    long long n = strtoll(text, &end, 10);
    int64_t unit = *end == '\0' || strcmp(end, "s") == 0 ? 1000
                   : strcmp(end, "m") == 0               ? 60000
                   : strcmp(end, "h") == 0               ? 3600000
                   : strcmp(end, "d") == 0               ? 86400000
                                                         : 0;

    *ms = n >= 0 && n <= 1000000 ? n * unit : 0;
    return end != text && unit != 0 && n >= 0 && n <= 1000000;
}
