/* Records as JSON, and back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/schema/record_limits.h"
#include "proto/schema/schema.h"

#define R(fields) "{\"type\":\"record\",\"name\":\"R\",\"fields\":[" fields "]}"

static struct schema *parsed(enum schema_format format, const char *text)
{
    const struct schema_source source = {"", text, strlen(text)};
    char errmsg[ERRMSG_SIZE] = "";
    struct schema *s;
    if (schema_parse(format, &source, 1, true, &s, errmsg) != 0) {
        fail_msg("%s: %s", text, errmsg);
    }
    return s;
}

struct sample {
    enum schema_format format;
    const char *schema;
    const char *json;
    const char *bytes;
    size_t size;
};

#define BYTES(text) text, sizeof text - 1

static int check(const struct schema *s, const struct sample *sample, struct schema_fault *fault)
{
    return schema_check(s, &(struct schema_record){.bytes = (const uint8_t *)sample->bytes, .size = sample->size}, fault);
}

static void records_are_json_for_people(void **state)
{
    static const struct sample samples[] = {
        /* the example of Avro's specification */
        {SCHEMA_AVRO, R("{\"name\":\"a\",\"type\":\"long\"},{\"name\":\"b\",\"type\":\"string\"}"),
         "{\"a\":27,\"b\":\"foo\"}", BYTES("\x36\x06\x66\x6f\x6f")},
        {SCHEMA_AVRO, "[\"null\",\"string\"]", "null", BYTES("\0")},
        {SCHEMA_AVRO, "[\"null\",\"string\"]", "\"a\"", BYTES("\x02\x02\x61")},
        {SCHEMA_AVRO, "{\"type\":\"array\",\"items\":\"long\"}", "[3,27]", BYTES("\x04\x06\x36\0")},
        {SCHEMA_AVRO, "{\"type\":\"map\",\"values\":\"boolean\"}", "{\"x\":true}", BYTES("\x02\x02x\x01\0")},
        {SCHEMA_AVRO, "{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"A\",\"B\"]}", "\"B\"", BYTES("\x02")},
        {SCHEMA_AVRO, "\"bytes\"", "\"\xc3\xbf\\u0000a\"", BYTES("\xff\0a")},
        {SCHEMA_AVRO, "{\"type\":\"fixed\",\"name\":\"F\",\"size\":2}", "\"ab\"", BYTES("ab")},
        {SCHEMA_AVRO, "\"float\"", "0.1", BYTES("\xcd\xcc\xcc\x3d")},
        {SCHEMA_AVRO, "\"double\"", "-2.5", BYTES("\0\0\0\0\0\0\x04\xc0")},
        {SCHEMA_AVRO, "\"long\"", "-9223372036854775808", BYTES("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01")},
        {SCHEMA_PROTOBUF, "syntax=\"proto3\";message M{int32 item_id=1;}", "{\"item_id\":7}", BYTES("\0\x08\x07")},
        {SCHEMA_PROTOBUF, "syntax=\"proto2\";message M{optional float a=1;}", "{\"a\":-0.0}",
         BYTES("\0\x0d\0\0\0\x80")},
        /* Shown as "a", the first field would be read as the second. */
        {SCHEMA_PROTOBUF, "syntax=\"proto3\";message M{int32 a=1[json_name=\"b\"];int32 b=2[json_name=\"a\"];}",
         "{\"b\":7}", BYTES("\0\x08\x07")},
        {SCHEMA_JSON, "{}", "{\"a\":1}", BYTES("{\"a\":1}")},
    };
    for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++) {
        struct schema *s = parsed(samples[i].format, samples[i].schema);
        char *out;
        size_t size;
        char errmsg[ERRMSG_SIZE];
        assert_int_equal(schema_encode(s, samples[i].json, strlen(samples[i].json), &out, &size, errmsg), 0);
        assert_int_equal(size, samples[i].size);
        assert_memory_equal(out, samples[i].bytes, size);
        free(out);
        assert_int_equal(schema_decode(s, samples[i].bytes, samples[i].size, &out, &size), 0);
        assert_string_equal(out, samples[i].json);
        assert_int_equal(check(s, &samples[i], &(struct schema_fault){0}), 0);
        free(out);
        schema_free(s);
    }
}

static void what_does_not_fit_is_refused(void **state)
{
    static const struct sample samples[] = {
        {SCHEMA_AVRO, R("{\"name\":\"a\",\"type\":\"long\"}"), "{\"b\":1}", BYTES("")},
        {SCHEMA_AVRO, R("{\"name\":\"a\",\"type\":\"long\",\"default\":1}"), "{\"b\":1}", BYTES("\x02\x02")},
        {SCHEMA_AVRO, "{\"type\":\"array\",\"items\":\"null\"}", "{}", BYTES("\x02")},
        {SCHEMA_AVRO, "[\"null\",\"string\"]", "1", BYTES("\x04")},
        {SCHEMA_AVRO, "\"string\"", "1",
         BYTES("\x06"
               "a")},
        {SCHEMA_AVRO, "\"string\"", "{", BYTES("\x01")},
        {SCHEMA_PROTOBUF, "syntax=\"proto3\";message M{int32 a=1;}", "{\"b\":1}", BYTES("\x02\x04")},
        {SCHEMA_PROTOBUF, "syntax=\"proto3\";message M{int32 a=1;}", "[", BYTES("")},
        {SCHEMA_JSON, "{}", "{", BYTES("{")},
    };
    for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++) {
        struct schema *s = parsed(samples[i].format, samples[i].schema);
        char *out;
        size_t size;
        char errmsg[ERRMSG_SIZE];
        assert_int_equal(schema_encode(s, samples[i].json, strlen(samples[i].json), &out, &size, errmsg), ERR_MALFORMED);
        assert_int_equal(schema_decode(s, samples[i].bytes, samples[i].size, &out, &size), ERR_MALFORMED);
        assert_true(check(s, &samples[i], &(struct schema_fault){0}) != 0);
        schema_free(s);
    }
}

#define P "syntax=\"proto2\";message M{required int32 a=1;optional string s=2;repeated fixed32 r=3;optional M m=4;}"

/* In place of the JSON stands a part of "field: reason"; NULL: the record is valid. */
static void a_check_says_what_is_wrong_and_where(void **state)
{
    static const struct sample samples[] = {
        {SCHEMA_AVRO, R("{\"name\":\"a\",\"type\":\"int\"}"), "a: the number", BYTES("\x80\x80\x80\x80\x10")},
        {SCHEMA_AVRO, "\"boolean\"", "0 or 1", BYTES("\x02")},
        {SCHEMA_AVRO, "\"string\"", NULL, BYTES("\x12\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80")},
        {SCHEMA_AVRO, "\"string\"", "UTF-8", BYTES("\x06\xed\xa0\x80")},
        {SCHEMA_AVRO, "\"string\"", "UTF-8", BYTES("\x04\xe2\x82")},
        {SCHEMA_AVRO, "{\"type\":\"array\",\"items\":\"int\"}", NULL, BYTES("\x03\x04\x02\x02\0")},
        {SCHEMA_AVRO, "{\"type\":\"array\",\"items\":\"int\"}", "another size", BYTES("\x03\x06\x02\x02\0")},
        {SCHEMA_AVRO, R("{\"name\":\"a\",\"type\":\"R\"}"), "too deep", BYTES("")},
        {SCHEMA_PROTOBUF, P, NULL, BYTES("\0\x08\x01\x12\0\x1a\x04wxyz\x1dwxyz\x22\x02\x08\x01\x78\x01")},
        {SCHEMA_PROTOBUF, P, "a: it was written as another", BYTES("\0\x0a\x01x")},
        {SCHEMA_PROTOBUF, P, "a: it is required", BYTES("\0\x08\x01\x22\0")},
        {SCHEMA_PROTOBUF, P, "s: the string", BYTES("\0\x08\x01\x12\x01\xff")},
        {SCHEMA_PROTOBUF, P, "s: the bytes are cut", BYTES("\0\x08\x01\x12\x05x")},
        {SCHEMA_PROTOBUF, P, "r: the bytes are cut", BYTES("\0\x1a\x03xyz\x08\x01")},
        {SCHEMA_PROTOBUF, P, "not Protobuf", BYTES("\0\x08\x01\0\0")},
    };
    for (size_t i = 0; i < sizeof samples / sizeof samples[0]; i++) {
        struct schema *s = parsed(samples[i].format, samples[i].schema);
        struct schema_fault fault;
        char text[ERRMSG_SIZE];
        assert_int_equal(check(s, &samples[i], &fault), samples[i].json == NULL ? 0 : ERR_MALFORMED);
        if (samples[i].json != NULL) {
            snprintf(text, sizeof text, "%s: %s", fault.field != NULL ? fault.field : "", fault.what);
            assert_non_null(strstr(text, samples[i].json));
        }
        schema_free(s);
    }
}

/* The first branch of a union that begins to fit leaves nothing behind. */
static void a_union_takes_the_first_type_that_fits(void **state)
{
    struct schema *s = parsed(
        SCHEMA_AVRO, "[{\"type\":\"array\",\"items\":\"long\"},\"string\",{\"type\":\"map\",\"values\":\"string\"}]");
    char *out;
    size_t size;
    char errmsg[ERRMSG_SIZE];
    assert_int_equal(schema_encode(s, "{\"a\":\"b\"}", 9, &out, &size, errmsg), 0);
    assert_int_equal(size, 7);
    assert_memory_equal(out, "\x04\x02\x02\x61\x02\x62\x00", 7);
    free(out);
    schema_free(s);
}

/* tests/fuzz/fuzz_record_limits.c has more such records, and checks the memory that they take. */
static void a_few_bytes_cannot_stand_for_any_amount(void **state)
{
    struct schema *s = parsed(SCHEMA_AVRO, "{\"type\":\"array\",\"items\":\"null\"}");
    size_t size = 0;
    char *out = NULL;

    assert_int_equal(schema_decode(s, BYTES("\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"), &out, &size), ERR_TOO_BIG);
    schema_free(s);
}

static void protobuf_numbers_are_exact_or_refused(void **state)
{
    static const char *const rows[][2] = {
        /* the JSON, and what is read back; NULL: it is refused */
        {"{big_n:1234567890123456789.0}", "{\"big_n\":\"1234567890123456789\"}"},
        {"{'bigN':-9223372036854775808,}", "{\"big_n\":\"-9223372036854775808\"}"},
        {"{bigN:null,big_n:1e3}", "{\"big_n\":\"1000\"}"},
        {"{big_n:-9223372036854775809}", NULL},
        {"{big_n:4503599627370496.5}", NULL},
        {"{big_n:1e-999}", NULL},
        {"{big_n:1,bigN:2}", NULL},
        {"{big_n:1,\"big\\u005fn\":2}", NULL},
        {"{u:[1,18446744073709551615.0]}", "{\"u\":[\"1\",\"18446744073709551615\"]}"},
        {"{u:[18446744073709551616]}", NULL},
        {"{u:[-1]}", NULL},
        {"{m:{'1':{big_n:9007199254740993e0}}}", "{\"m\":{\"1\":{\"big_n\":\"9007199254740993\"}}}"},
        {"{m:{'1':{},'01':{}}}", NULL},
        {"{m:{'2147483648':{}}}", NULL},
        {"{w:9007199254740993.0}", "{\"w\":\"9007199254740993\"}"},
        {"{w:1.00000000000000000001}", NULL},
        {"{e:1.0}", "{\"e\":\"B\"}"},
        {"{e:1.00000000000000000001}", NULL},
        {"{e:4294967297}", NULL},
        {"{f:'Infinity',d:0.1}", "{\"f\":\"Infinity\",\"d\":0.1}"},
        {"{f:1e39}", NULL},
        {"{f:'-1e39'}", NULL},
        {"{d:'1e999'}", NULL},
        {"{a:{big_n:9007199254740993.0,'@type':'type.googleapis.com/M'}}",
         "{\"a\":{\"@type\":\"type.googleapis.com/M\",\"big_n\":\"9007199254740993\"}}"},
        {"{a:{'@type':'type.googleapis.com/google.protobuf.Int64Value',value:4503599627370496.5}}", NULL},
    };
    struct schema *s = parsed(SCHEMA_PROTOBUF, "syntax='proto3';import 'google/protobuf/wrappers.proto';"
                                               "import 'google/protobuf/any.proto';enum E{A=0;B=1;}"
                                               "message M{int64 big_n=1;repeated fixed64 u=2;map<sint32,M> m=3;"
                                               "google.protobuf.Int64Value w=4;E e=5;float f=6;double d=7;"
                                               "google.protobuf.Any a=8;}");

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char errmsg[ERRMSG_SIZE];
        char *bytes = NULL;
        char *json = NULL;
        size_t size = 0;
        int rv = schema_encode(s, rows[i][0], strlen(rows[i][0]), &bytes, &size, errmsg);

        if (rv != (rows[i][1] != NULL ? 0 : ERR_MALFORMED)) {
            fail_msg("%s: %d %s", rows[i][0], rv, errmsg);
        }
        if (rv == 0) {
            assert_int_equal(schema_decode(s, bytes, size, &json, &size), 0);
            assert_string_equal(json, rows[i][1]);
        }
        free(bytes);
        free(json);
    }
    schema_free(s);
}

static void references_may_be_percent_encoded(void **state)
{
    static const char *const rows[][2] = {{"List%3CFoo%3E", "List<Foo>"}, {"caf%C3%A9", "caf\xc3\xa9"},
                                          {"a~1b%20c", "a/b c"},          {"a%7E1%2525", "a/%25"},
                                          {"~01", "~1"},                  {"a%20c", "a%20c"}};

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct schema_fault fault;
        char text[200];

        (void)snprintf(text, sizeof text, "{\"$ref\":\"#/$defs/%s\",\"$defs\":{\"%s\":{\"type\":\"integer\"}}}",
                       rows[i][0], rows[i][1]);
        struct schema *s = parsed(SCHEMA_JSON, text);
        assert_int_equal(check(s, &(struct sample){.bytes = "1", .size = 1}, &fault), 0);
        assert_int_equal(check(s, &(struct sample){.bytes = "1.5", .size = 3}, &fault), ERR_MALFORMED);
        schema_free(s);
    }
}

static bool goes_on(const struct record_budget *budget)
{
    return false;
}

static void the_budget_of_a_batch_also_ends_a_record(void **state)
{
    static const struct sample samples[] = {
        {SCHEMA_JSON, "{\"items\":{\"type\":\"integer\"}}", NULL, BYTES("[1,2,3,4,5,6,7,8,1,2,3,4,5,6,7,8]")},
        {SCHEMA_AVRO, "{\"type\":\"array\",\"items\":{\"type\":\"array\",\"items\":\"null\"}}", NULL,
         BYTES("\x06\x7e\0\x7e\0\x7e\0\0")},
    };

    for (size_t i = 0; i < 2 * sizeof samples / sizeof samples[0]; i++) {
        const struct sample *sample = &samples[i / 2];
        struct schema *s = parsed(sample->format, sample->schema);
        struct record_budget budget = {i % 2 == 0 ? 1000 : 5, goes_on};
        struct schema_record record = {.bytes = (const uint8_t *)sample->bytes, .size = sample->size, .budget = &budget};

        assert_int_equal(schema_check(s, &record, &(struct schema_fault){0}), i % 2 == 0 ? 0 : ERR_MALFORMED);
        assert_int_equal(budget.steps_left == 0, i % 2);
        assert_int_equal(check(s, sample, &(struct schema_fault){0}), 0);
        schema_free(s);
    }
}

static void compression_never_costs_a_batch_of_the_default_size(void **state)
{
    assert_true(record_batch_steps_max(1U << 20) < RECORD_BUDGET_STEPS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_are_json_for_people),
        cmocka_unit_test(what_does_not_fit_is_refused),
        cmocka_unit_test(a_few_bytes_cannot_stand_for_any_amount),
        cmocka_unit_test(a_check_says_what_is_wrong_and_where),
        cmocka_unit_test(protobuf_numbers_are_exact_or_refused),
        cmocka_unit_test(the_budget_of_a_batch_also_ends_a_record),
        cmocka_unit_test(compression_never_costs_a_batch_of_the_default_size),
        cmocka_unit_test(references_may_be_percent_encoded),
        cmocka_unit_test(a_union_takes_the_first_type_that_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
