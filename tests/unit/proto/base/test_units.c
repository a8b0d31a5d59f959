#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <time.h>

#include <cmocka.h>

#include "proto/base/units.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define INVALID (-1)
#define NOON_MS INT64_C(1772366400000) /* 2026-03-01T12:00:00Z */

struct example {
    const char *text;
    int64_t value;
};

static void expect(const struct example *e, bool valid, int64_t value)
{
    if (valid != (e->value != INVALID) || (valid && value != e->value)) {
        fail_msg("\"%s\": valid %d, value %lld", e->text, valid, (long long)value);
    }
}

static void sizes(void **state)
{
    static const struct example examples[] = {{"0", 0},
                                              {"100", 100},
                                              {"100B", 100},
                                              {"64k", 65536},
                                              {"64K", 65536},
                                              {"2g", 2LL << 30},
                                              {"2Gi", 2LL << 30},
                                              {"10MiB", 10 << 20},
                                              {"1T", 1LL << 40},
                                              {"1.5G", 3LL << 29},
                                              {"2GB", 2000000000},
                                              {"2gb", 2000000000},
                                              {"1.2 MB", 1200000},
                                              {"", INVALID},
                                              {"G", INVALID},
                                              {"-1", INVALID},
                                              {"1.5", INVALID},
                                              {"1.G", INVALID},
                                              {"1,5G", INVALID},
                                              {"1iB", INVALID},
                                              {"1GBs", INVALID},
                                              {"1 ", INVALID},
                                              {"1e3", INVALID},
                                              {"0x10", INVALID},
                                              {"\"5\"", INVALID},
                                              {"16384P", INVALID},
                                              {"18446744073709551616", INVALID}};

    for (size_t i = 0; i < COUNT(examples); i++) {
        uint64_t bytes = 0;
        bool valid = units_size(examples[i].text, &bytes);
        expect(&examples[i], valid, (int64_t)bytes);
    }
}

static void durations(void **state)
{
    static const struct example examples[] = {{"10", 10000},
                                              {"0s", 0},
                                              {"500ms", 500},
                                              {"2m", 120000},
                                              {"1h30m", 5400000},
                                              {"1h 30min", 5400000},
                                              {"1.5h", 5400000},
                                              {"7d", 604800000},
                                              {"7 days", 604800000},
                                              {"1w", 604800000},
                                              {"1s500ms", 1500},
                                              {"PT1H", 3600000},
                                              {"pt90m", 5400000},
                                              {"P1DT2H3M4.5S", 93784500},
                                              {"P1W", 604800000},
                                              {"", INVALID},
                                              {"s", INVALID},
                                              {"-1s", INVALID},
                                              {"1.5", INVALID},
                                              {"0.5ms", INVALID},
                                              {"1h30", INVALID},
                                              {"30m1h", INVALID},
                                              {"1h1h", INVALID},
                                              {"1M", INVALID},
                                              {"1mo", INVALID},
                                              {"1y", INVALID},
                                              {"1s ", INVALID},
                                              {"P", INVALID},
                                              {"PT", INVALID},
                                              {"P1DT", INVALID},
                                              {"P1M", INVALID},
                                              {"P1Y", INVALID},
                                              {"PT1D", INVALID},
                                              {"P1H", INVALID},
                                              {"9223372036854775807s", INVALID},
                                              {"9223372036854775807", INVALID}};
    int64_t ms = 0;

    for (size_t i = 0; i < COUNT(examples); i++) {
        bool valid = units_duration(examples[i].text, 1000, &ms);
        expect(&examples[i], valid, ms);
    }
    assert_false(units_duration("10", 0, &ms));
}

static void times(void **state)
{
    static const struct example examples[] = {{"2026-03-01T12:00:00Z", NOON_MS},
                                              {"2026-03-01 12:00:00", NOON_MS},
                                              {"2026-03-01T12:00Z", NOON_MS},
                                              {"2026-3-1T12:0:0", NOON_MS},
                                              {"2026-03-01T13:00:00+0100", NOON_MS},
                                              {"2026-03-01 13:00:00 +01", NOON_MS},
                                              {"2026-03-01T06:30:00-05:30", NOON_MS},
                                              {"2026-03-01 13:00:00 UTC+01:00", NOON_MS},
                                              {"2026-03-01 12:00:00,250 UTC", NOON_MS + 250},
                                              {"2026-03-01T12:00:00.123456789Z", NOON_MS + 123},
                                              {"2026-03-01", NOON_MS - 43200000},
                                              {"2026-03-01-12:00", NOON_MS},
                                              {"1772366400000", NOON_MS},
                                              {"", INVALID},
                                              {"2026", INVALID},
                                              {"20260301", INVALID},
                                              {"202603011200", INVALID},
                                              {"20200101000000", INVALID},
                                              {"946684800000", INT64_C(946684800000)},
                                              {"1772366400", INVALID},
                                              {"1772366400000000", INVALID},
                                              {"2026-02-29", INVALID},
                                              {"2100-02-29", INVALID},
                                              {"2026-04-31", INVALID},
                                              {"2026-13-01", INVALID},
                                              {"2026-00-01", INVALID},
                                              {"2026-03-00", INVALID},
                                              {"26-03-01", INVALID},
                                              {"2026-03-011", INVALID},
                                              {"2026-03-01T24:00:00", INVALID},
                                              {"2026-03-01T12:60:00", INVALID},
                                              {"2026-03-01T12:00:61", INVALID},
                                              {"2026-03-01T12", INVALID},
                                              {"2026-03-01T", INVALID},
                                              {"2026-03-01T12:00:00+25:00", INVALID},
                                              {"2026-03-01T12:00:00+01:99", INVALID},
                                              {"2026-03-01T12:00:00+100", INVALID},
                                              {"2026-03-01T12:00:00+", INVALID},
                                              {"2026-03-01 12:00:00 CET", INVALID},
                                              {"1970-01-01T00:00:00+01:00", INVALID}};
    int64_t ms = 0;
    bool zoned;

    for (size_t i = 0; i < COUNT(examples); i++) {
        bool valid = units_time(examples[i].text, &ms, &zoned);
        expect(&examples[i], valid, ms);
    }
    assert_true(units_time("2026-03-01 12:00:00", &ms, &zoned) && !zoned);
    assert_true(units_time("2026-03-01 12:00:00Z", &ms, &zoned) && zoned);
    assert_true(units_any_time("1969-07-20T20:17:40Z", &ms, &zoned) && ms == -14182940000);
    assert_true(units_any_time("0001-01-01", &ms, &zoned) && ms == -62135596800000);
}

static void every_day_agrees_with_libc(void **state)
{
    for (int64_t day = 0; day < 50000; day++) {
        time_t seconds = (time_t)(day * 86400);
        char text[16];
        struct tm parts;
        int64_t ms = -1;
        bool zoned;

        strftime(text, sizeof text, "%Y-%m-%d", gmtime_r(&seconds, &parts));
        assert_true(units_time(text, &ms, &zoned));
        assert_int_equal(ms, day * 86400000);
    }
}

static void a_setting_takes_the_unit_of_its_name(void **state)
{
    static const char *const converted[][3] = {{"retention.ms", "2m", "120000"},
                                               {"retention.bytes", "2m", "2097152"},
                                               {"linger_ms", "1s", "1000"},
                                               {"group.a.lag.objective.seconds", "5m", "300"},
                                               {"offsets.retention.minutes", "7d", "10080"},
                                               {"copy.max.bytes.per.second", "50MB", "50000000"}};
    static const char *const left_alone[][2] = {
        {"retention.ms", "-1"},    {"retention.ms", "5"},
        {"retention.bytes", "5"},  {"retention.ms", "1G"},
        {"retention.bytes", "7d"}, {"offsets.retention.minutes", "90s"},
        {"flush.messages", "1k"},  {"group.bytes.errors.deadletterqueue.topic.name", "2k"}};
    char out[UNITS_NUMBER_SIZE];

    for (size_t i = 0; i < COUNT(converted); i++) {
        assert_true(units_setting(converted[i][0], converted[i][1], out));
        assert_string_equal(out, converted[i][2]);
    }
    for (size_t i = 0; i < COUNT(left_alone); i++) {
        assert_false(units_setting(left_alone[i][0], left_alone[i][1], out));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sizes),
        cmocka_unit_test(durations),
        cmocka_unit_test(times),
        cmocka_unit_test(every_day_agrees_with_libc),
        cmocka_unit_test(a_setting_takes_the_unit_of_its_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
