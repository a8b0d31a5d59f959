/* The pure parts behind the console: the history, conditions on fields, and the lines of records. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/console/history.h"
#include "proto/api/json_bytes.h"
#include "proto/api/record_json.h"
#include "proto/schema/field_filter.h"
#include "proto/schema/schema.h"
#include "tests/unit/proto/base/check.h"

#define T 6000000 /* a tick that ends a minute */

static struct history h;

static float value_at(enum history_figure figure, const char *name, bool day, int64_t tick)
{
    float value;

    history_get(&h, figure, name, day, day ? tick / 6 : tick, &value, 1);
    return value;
}

static void an_hour_and_a_day(void **state)
{
    const int64_t last = T + 9000;

    history_init(&h);
    for (int64_t t = T + 1; t <= last; t++) {
        history_advance(&h, t);
        history_put(&h, HISTORY_WRITTEN, "a", (float)(t - T), 1);
        history_put(&h, HISTORY_LAG, "a", (float)(t - T), 1);
    }
    assert_int_equal(sizeof(struct history_values), 7200);
    assert_true(value_at(HISTORY_WRITTEN, "a", false, last - 359) == 8641);
    assert_true(isnan(value_at(HISTORY_WRITTEN, "a", false, last - 360)));
    assert_true(isnan(value_at(HISTORY_WRITTEN, "a", false, last + 1)));
    assert_true(value_at(HISTORY_WRITTEN, "a", true, T + 366) == 363.5); /* the mean */
    assert_true(value_at(HISTORY_LAG, "a", true, T + 366) == 366);       /* the maximum */
    assert_true(isnan(value_at(HISTORY_LAG, "a", true, T + 360)));
    assert_true(value_at(HISTORY_WRITTEN, "quiet", false, last) == 0);
    assert_true(isnan(value_at(HISTORY_LAG, "elsewhere", false, last)));

    history_advance(&h, last + 12); /* the node stood still */
    assert_true(isnan(value_at(HISTORY_WRITTEN, "a", false, last + 5)));
    assert_true(isnan(value_at(HISTORY_WRITTEN, "quiet", true, last + 6)));
    history_advance(&h, last - 12); /* its clock went back */
    assert_true(isnan(value_at(HISTORY_WRITTEN, "a", false, last - 360)));
    assert_true(value_at(HISTORY_WRITTEN, "a", false, last - 13) == 8987);
    history_close(&h);
}

static void the_busiest_stay_and_the_others_are_not_zero(void **state)
{
    char name[16];

    history_init(&h);
    history_advance(&h, T);
    for (int i = 0; i < 3000; i++) {
        snprintf(name, sizeof name, "t%d", i);
        history_put(&h, HISTORY_WRITTEN, name, 5, i % 3 == 0 ? 100 : 1);
    }
    for (int i = 0; i < 3000; i++) {
        snprintf(name, sizeof name, "t%d", i);
        assert_true(i % 3 == 0 ? value_at(HISTORY_WRITTEN, name, false, T) == 5
                               : isnan(value_at(HISTORY_WRITTEN, name, false, T)));
    }
    history_close(&h);
}

static bool holds_typed(const char *condition, const char *json, const char *typed)
{
    struct field_value value = {.json = json, .size = strlen(json), .typed = typed};
    char errmsg[ERRMSG_SIZE];
    struct field_filter *f;
    uint64_t seen = 0;
    bool matches;

    assert_int_equal(field_filter_parse(&condition, 1, &f, errmsg), 0);
    matches = field_filter_matches(f, &value, &seen);
    field_filter_free(f);
    return matches;
}

static bool holds(const char *condition, const char *json)
{
    return holds_typed(condition, json, NULL);
}

static void avro_fields_are_compared_by_their_types(void **state)
{
    static const char text[] =
        "{\"type\":\"record\",\"name\":\"R\",\"fields\":["
        "{\"name\":\"amt\",\"type\":{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":9,\"scale\":2}},"
        "{\"name\":\"big\",\"type\":[\"string\",{\"type\":\"bytes\",\"logicalType\":\"big-decimal\"}]},"
        "{\"name\":\"id\",\"type\":\"string\"},{\"name\":\"version\",\"type\":\"string\"},"
        "{\"name\":\"n\",\"type\":[\"int\",\"long\"]},"
        "{\"name\":\"day\",\"type\":{\"type\":\"int\",\"logicalType\":\"date\"}},"
        "{\"name\":\"at\",\"type\":{\"type\":\"array\",\"items\":{\"type\":\"int\",\"logicalType\":\"time-millis\"}}},"
        "{\"name\":\"us\",\"type\":[\"string\",{\"type\":\"long\",\"logicalType\":\"timestamp-micros\"}]}]}";
    static const char json[] = "{\"amt\":\"12.50\",\"big\":{\"bytes\":\"-1234567890123456789012345.10\"},"
                               "\"id\":\"007\",\"version\":\"1.10\",\"n\":{\"long\":5},\"day\":\"2022-01-08\","
                               "\"at\":[\"00:00:01.000\",\"12:00:00.000\"],"
                               "\"us\":{\"long\":\"1969-12-31T23:59:59.000000Z\"}}";
    static const char *const yes[] = {"amt=12.5",
                                      "amt=12.50",
                                      "amt=1.25e1",
                                      "amt!=12",
                                      "amt>9",
                                      "amt<=12.5",
                                      "id=007",
                                      "id!=7",
                                      "n=5",
                                      "n.long=5",
                                      "day=19000",
                                      "day<19500",
                                      "day>1.8e4",
                                      "day=2022-01-08",
                                      "day>2022-01-07T23:00:00Z",
                                      "at.0=1000",
                                      "at.1>9999999",
                                      "at.1>11:59",
                                      "us=-1000000",
                                      "us.long<0",
                                      "us.long=1969-12-31T23:59:59.000000Z",
                                      "big<0",
                                      "big=-1234567890123456789012345.1",
                                      "big>-1234567890123456789012345.11"};
    static const char *const no[] = {"amt!=12.5",  "amt=125",    "amt=-12.5",
                                     "amt>12.5",   "id=7",       "version=1.1",
                                     "n!=5",       "n.int",      "big=-1234567890123456789012345.11",
                                     "day>19500",  "day!=19000", "day<2022-01-08",
                                     "at.0>1000",  "at.2",       "us.long>0"};
    char errmsg[ERRMSG_SIZE];
    char *bytes, *typed;
    size_t size, typed_size;
    struct schema *s;

    assert_int_equal(schema_parse(SCHEMA_AVRO, &(struct schema_source){"", text, strlen(text)}, 1, true, &s, errmsg),
                     0);
    assert_int_equal(schema_encode(s, json, strlen(json), &bytes, &size, errmsg), 0);
    assert_int_equal(schema_decode_as(s, SCHEMA_VIEW_SEARCH, bytes, size, &typed, &typed_size), 0);
    for (size_t i = 0; i < sizeof yes / sizeof yes[0]; i++) {
        assert_true(holds_typed(yes[i], json, typed));
    }
    for (size_t i = 0; i < sizeof no / sizeof no[0]; i++) {
        assert_false(holds_typed(no[i], json, typed));
    }
    free(bytes);
    free(typed);
    schema_free(s);
}

static void fields(void **state)
{
    static const char json[] = " {\"s\": \"}\\\",\", \"o\": {\"n\": 1, \"l\": [[], {\"x\": null}, true]}, \"n\" : 1e2,"
                               "\"big\": 9007199254740993, \"q\": \"10\", \"\\u00fc\": \"a=b\", \"e\": \"\"}";
    static const char *const yes[] = {"s=}\",", "o.n=1",        "n=100",      "n>99.5", "n<=100",
                                      "n!=1",   "o.l.1.x=null", "o.l.2=true", "o.l.0",  "big=9007199254740993",
                                      "q>9",    "q=10",         "ü=a=b",      "ü<b",    "e="};
    static const char *const no[] = {"n=1",
                                     "n>100",
                                     "n<100",
                                     "n!=100",
                                     "x",
                                     "x!=1",
                                     "o.l.3",
                                     "o.l.0.0",
                                     "o.l.x",
                                     "n.n",
                                     "big=9007199254740992",
                                     "o.l.1.x>1",
                                     "q=010",
                                     "n>abc"};

    for (size_t i = 0; i < sizeof yes / sizeof yes[0]; i++) {
        assert_true(holds(yes[i], json));
    }
    for (size_t i = 0; i < sizeof no / sizeof no[0]; i++) {
        assert_false(holds(no[i], json));
    }
    assert_false(holds("a", "{\"a\":\"cut\\"));
    assert_false(holds("a", "a"));
}

/* Scripts have read these lines since jansson wrote them. */
static void lines_are_those_of_jansson(void **state)
{
    uint8_t bytes[7001];

    for (unsigned mask = 0x7f; mask <= 0xff; mask += 0x80) {
        const struct record r = {
            .offset = 2, .timestamp = -1, .key_length = -1, .value = bytes, .value_length = sizeof bytes};
        const Cairn__Native__FoundRecord found = record_found(1, &r);
        json_t *json = json_pack("{s:s, s:i, s:i, s:i, s:n}", "topic", "t", "partition", 1, "offset", 2, "timestamp_ms",
                                 -1, "key");
        char *line, *wanted;
        size_t size;
        FILE *out = open_memstream(&line, &size);

        for (size_t i = 0; i < sizeof bytes; i++) {
            bytes[i] = (uint8_t)(i & mask);
        }
        json_bytes_set(json, "value", bytes, sizeof bytes);
        wanted = json_dumps(json, JSON_COMPACT);
        record_json(out, "t", &found);
        fclose(out);
        assert_int_equal(size, strlen(wanted) + 1);
        assert_memory_equal(line, wanted, size - 1);
        free(line);
        free(wanted);
        json_decref(json);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_hour_and_a_day),
        cmocka_unit_test(the_busiest_stay_and_the_others_are_not_zero),
        cmocka_unit_test(fields),
        cmocka_unit_test(avro_fields_are_compared_by_their_types),
        cmocka_unit_test(lines_are_those_of_jansson),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
