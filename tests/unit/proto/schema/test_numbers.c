/* Numbers of any size in schemas and in the records that they validate, and files that hold no schema. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "proto/schema/schema.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define TEXT_SIZE 1024
#define U64 "18446744073709551615"
#define ABOVE_U64 "18446744073709551616"
#define PROTO_OPTION                                                                                                   \
    "syntax='proto2'; import 'google/protobuf/descriptor.proto';"                                                      \
    "extend google.protobuf.FieldOptions {optional double o = 50000;}"

/* In this file, JSON has single quotes in place of double ones, and # stands for @number. */
static const char *expand(const char *pattern, const char *number, char out[TEXT_SIZE])
{
    out[0] = '\0';
    for (char *at = out; *pattern != '\0'; pattern++) {
        char one[] = {(char)(*pattern == '\'' ? '"' : *pattern), '\0'};
        at = stpcpy(at, *pattern == '#' ? number : one);
    }
    return out;
}

/* NULL: it is refused. */
static struct schema *parse(enum schema_format format, const char *text, bool strict)
{
    char errmsg[ERRMSG_SIZE];
    struct schema *s;

    return schema_parse(format, &(struct schema_source){"", text, strlen(text)}, 1, strict, &s, errmsg) == 0 ? s : NULL;
}

static struct schema *parse_valid(enum schema_format format, const char *pattern, const char *number)
{
    char text[TEXT_SIZE];
    struct schema *s = parse(format, expand(pattern, number, text), true);

    if (s == NULL) {
        fail_msg("refused: %s", text);
    }
    return s;
}

static void assert_prints(struct schema *s, enum schema_form form, const char *expected)
{
    char *text;
    size_t size;

    assert_int_equal(schema_print(s, form, &text, &size), 0);
    assert_string_equal(text, expected);
    free(text);
}

static void numbers_come_back_unchanged(void **state)
{
    static const char *const numbers[] = {U64,
                                          "-9223372036854775809",
                                          "9223372036854775807",
                                          "0.1",
                                          "1e400",
                                          "-1.5E+400",
                                          "1e-400",
                                          "4.9e-324",
                                          "3.14159265358979323846",
                                          "1e99999999999999999999",
                                          "2e-320",
                                          "9007199254740993.0",
                                          (U64 U64 U64)};
    static const struct {
        enum schema_format format;
        const char *pattern;
    } places[] = {
        {SCHEMA_JSON, "{'const':[{'a':#}],'description':'\\' # \\\\','enum':[#,1,#],'maximum':#}"},
        {SCHEMA_AVRO, "{'type':'record','name':'R','fields':[{'name':'f','type':'double','default':#,'x':[#]}],'y':#}"},
    };
    char text[TEXT_SIZE];

    for (size_t i = 0; i < COUNT(numbers) * COUNT(places); i++) {
        const char *number = numbers[i / COUNT(places)];
        const char *pattern = places[i % COUNT(places)].pattern;
        struct schema *s = parse_valid(places[i % COUNT(places)].format, pattern, number);
        assert_prints(s, SCHEMA_PLAIN, expand(pattern, number, text));
        assert_prints(s, SCHEMA_NORMALIZED, text);
        assert_int_equal(schema_detect(NULL, text), places[i % COUNT(places)].format);
        schema_free(s);
    }
}

static void a_big_number_is_nothing_but_a_number(void **state)
{
    static const char *const avro[] = {
        "{'type':'record','name':'R','fields':[{'name':'f','type':'long','default':#}]}",
        "{'type':'record','name':'R','fields':[{'name':'f','type':'string','default':#}]}",
        "{'type':'record','name':#,'fields':[]}",
        "{'type':'enum','name':'E','symbols':[#]}",
        "{'type':'fixed','name':'F','size':#}",
        "#"};
    static const char *const json[] = {"{'type':#}", "{#:1}",     "{'a':0#}", "{'a':#.}",
                                       "{'a':#e}",   "{'a':#-1}", "{'a':#"};
    char text[TEXT_SIZE];

    for (size_t i = 0; i < COUNT(avro); i++) {
        assert_null(parse(SCHEMA_AVRO, expand(avro[i], U64, text), true));
    }
    for (size_t i = 0; i < COUNT(json); i++) {
        assert_null(parse(SCHEMA_JSON, expand(json[i], U64, text), true));
    }
}

static void an_avro_default_is_the_nearest_double(void **state)
{
    struct schema *s = parse_valid(
        SCHEMA_AVRO, "{'type':'record','name':'R','fields':[{'name':'f','type':'double','default':#}]}", U64);
    char errmsg[ERRMSG_SIZE];
    char *bytes;
    size_t size;

    assert_int_equal(schema_encode(s, "{}", 2, &bytes, &size, errmsg), 0);
    assert_memory_equal(bytes, &(double){0x1p64}, sizeof(double));
    free(bytes);
    schema_free(s);
}

static void protobuf_takes_every_floating_point_literal(void **state)
{
    static const char *const numbers[][2] = {{ABOVE_U64, "1.8446744073709552e+19"},
                                             {"-9223372036854775809", "-9.2233720368547758e+18"},
                                             {"1e400", "inf"},
                                             {"-inf", "-inf"},
                                             {"- nan", "nan"},
                                             {"1e-" ABOVE_U64, "0"}};
    char expected[TEXT_SIZE];
    char *text;
    size_t size;

    for (size_t i = 0; i < COUNT(numbers); i++) {
        struct schema *s = parse_valid(SCHEMA_PROTOBUF,
                                       PROTO_OPTION "message M {optional double f = 1 [default=#, (o)=#];"
                                                    "optional uint64 u = 2 [default=" U64
                                                    "]; optional string s = 3 [default='-inf'];}",
                                       numbers[i][0]);
        assert_int_equal(schema_print(s, SCHEMA_NORMALIZED, &text, &size), 0);
        assert_non_null(strstr(text, expand("[default = #, (.o) = #]", numbers[i][1], expected)));
        assert_true(strstr(text, U64 "]") != NULL && strstr(text, "\"-inf\"") != NULL);
        schema_free(s);
        s = parse(SCHEMA_PROTOBUF, text, true);
        assert_non_null(s);
        assert_prints(s, SCHEMA_PLAIN, text);
        schema_free(s);
        free(text);
    }
}

static void compatibility_compares_exactly(void **state)
{
    static const struct {
        const char *pattern, *old, *new;
        bool fits;
    } changes[] = {
        {"{'maximum':#}", U64, ABOVE_U64, true},
        {"{'maximum':#}", ABOVE_U64, U64, false},
        {"{'maximum':#}", "9223372036854775807", "9223372036854775806", false},
        {"{'maximum':#}", "9007199254740993", "9007199254740992.0", false},
        {"{'minimum':#}", "-1e400", "-10E399", true},
        {"{'minimum':#}", "-1e401", "-1e400", false},
        {"{'exclusiveMinimum':#}", "0", "1e-400", false},
        {"{'maxLength':#}", U64, "5", false},
        {"{'multipleOf':#}", "0.3", "0.1", true},
        {"{'multipleOf':#}", U64, "5", true},
        {"{'multipleOf':#}", U64, "2", false},
        {"{'multipleOf':#}", "1", "1e-400", true},
        {"{'enum':[[#]]}", "1e19", "10000000000000000000", true},
        {"{'const':#}", U64, ABOVE_U64, false},
        {"{#}", "\"const\":" U64, "\"type\":\"integer\"", true},
        {"{#}", "\"const\":" U64, "\"type\":\"string\"", false},
    };

    for (size_t i = 0; i < COUNT(changes); i++) {
        struct schema *old = parse_valid(SCHEMA_JSON, changes[i].pattern, changes[i].old);
        struct schema *new = parse_valid(SCHEMA_JSON, changes[i].pattern, changes[i].new);
        struct schema_problems problems = {.n = 0};
        assert_int_equal(schema_compare(new, old, true, &problems), 0);
        if ((problems.n == 0) != changes[i].fits) {
            fail_msg("%s from %s to %s", changes[i].pattern, changes[i].old, changes[i].new);
        }
        schema_problems_close(&problems);
        schema_free(old);
        schema_free(new);
    }
}

static void validation_compares_exactly(void **state)
{
    static const char *const cases[][3] = {
        /* a schema, a valid value and an invalid one */
        {"{'type':'integer','maximum':" U64 "}", U64, ABOVE_U64},
        {"{'exclusiveMaximum':9223372036854775807}", "9223372036854775806", "9223372036854775807"},
        {"{'minimum':0.1}", "0.10", "0.09999999999999999999999"},
        {"{'exclusiveMinimum':0}", "1e-400", "-0.0"},
        {"{'type':'integer'}", "1e400", U64 ".5"},
        {"{'$schema':'http://json-schema.org/draft-04/schema','type':'integer'}", U64, "1e400"},
        {"{'type':'number','maxLength':1,'pattern':'x'}", U64, "\"x\""},
        {"{'type':'string','maxLength':" U64 "}", "\"x\"", U64},
        {"{'multipleOf':0.01}", U64 ".99", U64 ".991"},
        {"{'multipleOf':" U64 "}", "36893488147419103230", "36893488147419103231"},
        {"{'multipleOf':1024}", "1e999999999", "1e9"},
        {"{'enum':[{'a':" U64 "}]}", "{\"a\":" U64 ".0}", "{\"a\":" ABOVE_U64 "}"},
        {"{'uniqueItems':true}", "[" U64 "," ABOVE_U64 "]", "[[1e19],[10000000000000000000]]"},
    };
    struct schema_fault fault;

    for (size_t i = 0; i < COUNT(cases); i++) {
        struct schema *s = parse_valid(SCHEMA_JSON, cases[i][0], "");
        for (size_t k = 1; k <= 2; k++) {
            struct schema_record record = {.bytes = (const uint8_t *)cases[i][k], .size = strlen(cases[i][k])};
            if (schema_check(s, &record, &fault) != (k == 1 ? 0 : ERR_MALFORMED)) {
                fail_msg("%s with %s", cases[i][0], cases[i][k]);
            }
        }
        schema_free(s);
    }
}

static void files_without_a_schema_are_recognized(void **state)
{
    static const char *const absent[] = {"",
                                         " \n",
                                         "// none\n",
                                         "{}",
                                         "[]",
                                         "true",
                                         "{'id':1,'title':'a','items':[]}",
                                         "{'name':1}x",
                                         "{'schema':'{}'}",
                                         "{'$schema':'https://x.test/s','a':1}",
                                         "{'version':'1','dependencies':{}}"};
    static const char *const present[] = {"{'description':'any'}",
                                          "{'minimum':1}",
                                          "{'x':1,'type':['null','object']}",
                                          "{'x':1,'properties':{'a':{}}}",
                                          "{'x':1,'$defs':{}}",
                                          "['null']",
                                          "'long'"};
    static const char *const protobuf[] = {"", "\n", "/* a */ // b", ";", "CgFh"};
    char text[TEXT_SIZE];

    for (size_t i = 0; i < COUNT(absent); i++) {
        enum schema_format format = schema_detect(NULL, expand(absent[i], "", text));
        assert_true(schema_why_absent(format, text) != NULL || parse(format, text, true) == NULL);
    }
    for (size_t i = 0; i < COUNT(present); i++) {
        assert_null(schema_why_absent(schema_detect(NULL, expand(present[i], "", text)), text));
    }
    for (size_t i = 0; i < COUNT(protobuf); i++) {
        struct schema *stored = parse(SCHEMA_PROTOBUF, protobuf[i], false);
        assert_non_null(stored);
        assert_null(parse(SCHEMA_PROTOBUF, protobuf[i], true));
        schema_free(stored);
    }
    schema_free(parse_valid(SCHEMA_PROTOBUF, "syntax = 'proto2';", ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_come_back_unchanged),
        cmocka_unit_test(a_big_number_is_nothing_but_a_number),
        cmocka_unit_test(an_avro_default_is_the_nearest_double),
        cmocka_unit_test(protobuf_takes_every_floating_point_literal),
        cmocka_unit_test(compatibility_compares_exactly),
        cmocka_unit_test(validation_compares_exactly),
        cmocka_unit_test(files_without_a_schema_are_recognized),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
