/* Avro's logical types and unions, validation by JSON Schema, and the detection of a schema's format. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "proto/schema/schema.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define BYTES(text) text, sizeof(text) - 1
/* In this file, JSON has single quotes in place of double ones. */
#define LOGICAL(type, name) "{'type':'" type "','logicalType':'" name "'}"
#define FIXED(size, rest) "{'type':'fixed','name':'F','size':" #size ",'logicalType':" rest "}"
#define DECIMAL "{'type':'bytes','logicalType':'decimal','precision':20,'scale':2}"
#define RECORD(type) "{'type':'record','name':'n.R','fields':[{'name':'f','type':" type "}]}"
#define EVENT(name) "{'type':'record','name':'" name "','fields':[{'name':'id','type':'int'}]}"
#define EVENTS "['null'," EVENT("Created") "," EVENT("n.Deleted") "]"
#define MAP(type) "{'type':'map','values':" type "}"
#define BAD_DECIMAL "{'type':'bytes','logicalType':'decimal','precision':2,'scale':5}"

static char *requoted(const char *text)
{
    char *copy = strdup(text);

    for (char *at = strchr(copy, '\''); at != NULL; at = strchr(at, '\'')) {
        *at = '"';
    }
    return copy;
}

static struct schema *parsed(enum schema_format format, const char *text)
{
    char errmsg[ERRMSG_SIZE];
    char *json = requoted(text);
    struct schema *s;

    assert_int_equal(schema_parse(format, &(struct schema_source){"", json, strlen(json)}, 1, false, &s, errmsg), 0);
    free(json);
    return s;
}

/* @message: a part of the error or warning; "": there is none. */
static void assert_encodes(enum schema_format format, const char *schema, const char *value, int code,
                           const char *message)
{
    struct schema *s = parsed(format, schema);
    char *json = requoted(value);
    char *expected = requoted(message);
    char errmsg[ERRMSG_SIZE];
    struct schema_fault fault;
    size_t size;
    char *out;
    int rv = schema_encode(s, json, strlen(json), &out, &size, errmsg);

    if (rv != code || strstr(errmsg, expected) == NULL || (message[0] == '\0' && errmsg[0] != '\0')) {
        fail_msg("%s with %.60s: %d, %s", schema, value, rv, errmsg);
    }
    if (format == SCHEMA_JSON) {
        rv = schema_check(s, &(struct schema_record){.bytes = (uint8_t *)json, .size = strlen(json)}, &fault);
        assert_string_equal(rv == 0 ? "" : fault.what, errmsg);
    }
    free(code == 0 ? out : NULL);
    free(json);
    free(expected);
    schema_free(s);
}

static void avro_values_have_the_bytes_of_the_specification(void **state)
{
    static const struct {
        const char *schema;
        const char *json;
        const char *bytes;
        size_t size;
        const char *shown; /* NULL: as @json */
    } samples[] = {
        {DECIMAL, "'12.34'", BYTES("\x04\xd2"), NULL},
        {DECIMAL, "12.3", BYTES("\x04\xce"), "'12.30'"},
        {DECIMAL, "'-1.28'", BYTES("\x80"), NULL},
        {DECIMAL, "'1.280'", BYTES("\x00\x80"), "'1.28'"},
        {DECIMAL, "0", BYTES("\x00"), "'0.00'"},
        {FIXED(3, "'decimal','precision':6,'scale':3"), "'-0.001'", BYTES("\xff\xff\xff"), NULL},
        {FIXED(1, "'decimal','precision':3"), "'a'", BYTES("a"), NULL}, /* invalid, so it is ignored */
        {LOGICAL("bytes", "big-decimal"), "'12.34'", BYTES("\x04\x04\xd2\x04"), NULL},
        {LOGICAL("int", "date"), "'1969-12-31'", BYTES("\x01"), NULL},
        {LOGICAL("int", "date"), "1", BYTES("\x02"), "'1970-01-02'"},
        {LOGICAL("int", "date"), "2147483647", BYTES("\xfe\xff\xff\xff\x0f"), NULL},
        {LOGICAL("int", "time-millis"), "'00:00:01'", BYTES("\xd0\x0f"), "'00:00:01.000'"},
        {LOGICAL("long", "time-micros"), "'00:00:00.000001'", BYTES("\x02"), NULL},
        {LOGICAL("long", "timestamp-millis"), "'1970-01-01 01:00:00.001+01:00'", BYTES("\x02"),
         "'1970-01-01T00:00:00.001Z'"},
        {LOGICAL("long", "timestamp-micros"), "'1969-12-31T23:59:59.999999Z'", BYTES("\x01"), NULL},
        {LOGICAL("long", "timestamp-nanos"), "'1677-09-21T00:12:43.145224192Z'",
         BYTES("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"), NULL},
        {LOGICAL("long", "local-timestamp-nanos"), "'1970-01-01T00:00:00.000000002'", BYTES("\x04"), NULL},
        {FIXED(16, "'uuid'"), "'30313233-3435-3637-3839-3a3b3c3d3e3f'", BYTES("0123456789:;<=>?"), NULL},
        {FIXED(12, "'duration'"), "{'months':1,'days':2,'milliseconds':3}", BYTES("\1\0\0\0\2\0\0\0\3\0\0\0"), NULL},
        {RECORD(DECIMAL ",'default':'1'"), "{}", BYTES("\x02\x31"), "{'f':'0.49'}"},
        {"['null','int','long']", "{'long':1}", BYTES("\x04\x02"), NULL},
        {"['null','int','long']", "{'int':1}", BYTES("\x02\x02"), "1"},
        {"['int','long']", "2147483648", BYTES("\x02\x80\x80\x80\x80\x10"), NULL},
        {EVENTS, "{'id':1}", BYTES("\x02\x02"), NULL},
        {EVENTS, "{'Deleted':{'id':1}}", BYTES("\x04\x02"), "{'n.Deleted':{'id':1}}"},
        {"{'type':'array','items':" EVENTS "}", "[{'n.Deleted':{'id':1}},null,{'id':2}]", BYTES("\6\4\2\0\2\4\0"),
         NULL},
        {"[" MAP("'int'") "," RECORD("['int','long']") "]", "{'f':{'long':1}}", BYTES("\2\2\2"), NULL},
        {"[" MAP("'int'") "," RECORD("['int','long']") "]", "{'n.R':{'f':1}}", BYTES("\2\0\2"), NULL},
        {"['string'," DECIMAL "]", "{'bytes':'0.01'}", BYTES("\2\2\1"), NULL},
        {"[" DECIMAL ",'string']", "{'string':'1'}", BYTES("\2\2\x31"), NULL},
        {"[" DECIMAL ",'string']", "'x'", BYTES("\2\2x"), NULL},
        {"['string'," LOGICAL("int", "date") "]", "{'int':'1970-01-02'}", BYTES("\2\2"), NULL},
        {"['string',{'type':'enum','name':'E','symbols':['A']}]", "{'E':'A'}", BYTES("\2\0"), NULL},
        {"['string','bytes']", "{'bytes':'\\u0000'}", BYTES("\2\2\0"), NULL},
        {"['float','double']", "{'double':0.5}", BYTES("\2\0\0\0\0\0\0\xe0\x3f"), NULL},
        {"['float','string']", "{'float':'inf'}", BYTES("\0\0\0\x80\x7f"), NULL},
        {"['null','string'," MAP("'string'") "]", "{'string':'x'}", BYTES("\2\2x"), "'x'"},
        {"['null','string'," MAP("'string'") "]", "{'map':{'string':'x'}}", BYTES("\4\2\14string\2x\0"), NULL},
        {"['null','int'," MAP("'string'") "]", "{'int':'x'}", BYTES("\4\2\6int\2x\0"), NULL},
        {"['null'," MAP("'string'") "]", "{'map':'x'}", BYTES("\2\2\6map\2x\0"), NULL},
        {"['null'," MAP("'null'") "]", "{'null':null}", BYTES("\2\2\10null\0"), NULL},
        {"['null'," MAP(MAP("'int'")) "]", "{'map':{}}", BYTES("\2\0"), "{}"},
        {"['null'," MAP(MAP("'int'")) "]", "{'map':{'map':{}}}", BYTES("\2\2\6map\0\0"), NULL},
        {RECORD("[" MAP("'int'") ",'int'],'default':{'int':1}"), "{}", BYTES("\0\2\6int\2\0"),
         "{'f':{'map':{'int':1}}}"},
        {"'double'", "-0.0", BYTES("\0\0\0\0\0\0\0\x80"), NULL},
        {"'float'", "-0.0", BYTES("\0\0\0\x80"), NULL},
        {DECIMAL, "0.0e-400", BYTES("\x00"), "'0.00'"},
        {"['null'," RECORD("'int'") "]", "{'n.R':{'f':1}}", BYTES("\x02\x02"), "{'f':1}"},
        {"['null'," DECIMAL "]", "{'bytes':'0.01'}", BYTES("\x02\x02\x01"), "'0.01'"},
        {"['float','long']", "16777217", BYTES("\x02\x82\x80\x80\x10"), NULL},
        {"['double','string']", "'NaN'", BYTES("\x02\x06NaN"), NULL},
        {"'float'", "'-Infinity'", BYTES("\0\0\x80\xff"), "'-inf'"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(samples); i++) {
        struct schema *s = parsed(SCHEMA_AVRO, samples[i].schema);
        char *json = requoted(samples[i].json);
        char *shown = requoted(samples[i].shown != NULL ? samples[i].shown : samples[i].json);
        char errmsg[ERRMSG_SIZE];
        size_t size;
        char *out;

        if (schema_encode(s, json, strlen(json), &out, &size, errmsg) != 0) {
            fail_msg("%s: %s", json, errmsg);
        }
        assert_int_equal(size, samples[i].size);
        assert_memory_equal(out, samples[i].bytes, size);
        free(out);
        assert_int_equal(schema_decode(s, samples[i].bytes, samples[i].size, &out, &size), 0);
        assert_string_equal(out, shown);
        free(out);
        assert_int_equal(schema_encode(s, shown, strlen(shown), &out, &size, errmsg), 0);
        assert_int_equal(size, samples[i].size);
        assert_memory_equal(out, samples[i].bytes, size);
        free(out);
        free(json);
        free(shown);
        schema_free(s);
    }
}

static void bytes_of_release_0_3_0_are_read_where_their_length_shows(void **state)
{
    static const struct {
        const char *schema;
        const char *bytes;
        size_t size;
        const char *shown;
    } samples[] = {
        {"'bytes'", BYTES("\6abc"), "\"abc\""},
        {"'bytes'", BYTES("\6\1\2\3"), "\"\\u0006\\u0001\\u0002\\u0003\""},
        {"'bytes'", BYTES("\4abc"), "\"\\u0004abc\""},
        {"'bytes'", BYTES(" is 16 and a half"), "\" is 16 and a half\""},
        {"'bytes'", BYTES(""), "\"\""},
        {"{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}", BYTES("\4\4\xd2"), "\"12.34\""},
        {"{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}", BYTES("\2\1"), "\"5.13\""},
        {LOGICAL("bytes", "big-decimal"), BYTES("\x08\4\4\xd2\4"), "\"12.34\""},
    };

    for (size_t i = 0; i < COUNT(samples); i++) {
        struct schema *s = parsed(SCHEMA_AVRO, samples[i].schema);
        size_t size = 0;
        char *out = NULL;

        assert_int_equal(schema_decode(s, samples[i].bytes, samples[i].size, &out, &size), 0);
        assert_string_equal(out, samples[i].shown);
        free(out);
        schema_free(s);
    }
}

static void an_option_decides_where_bytes_read_both_ways(void **state)
{
    static const struct {
        const char *schema;
        enum schema_view view;
        const char *bytes;
        size_t size;
        const char *with_length;
        const char *without_length;
    } samples[] = {
        {DECIMAL, SCHEMA_VIEW_READABLE, BYTES("\2\1"), "\"0.01\"", "\"5.13\""},
        {DECIMAL, SCHEMA_VIEW_SEARCH, BYTES("\2\1"), " 0.01 ", " 5.13 "},
        {DECIMAL, SCHEMA_VIEW_READABLE, BYTES("\0"), "\"0.00\"", "\"0.00\""},
        {DECIMAL, SCHEMA_VIEW_READABLE, BYTES("\4\xd2"), "\"12.34\"", "\"12.34\""},
        {LOGICAL("bytes", "big-decimal"), SCHEMA_VIEW_READABLE, BYTES("\x08\4\4\xd2\4"), "\"12.34\"", "\"12.34\""},
        {"'bytes'", SCHEMA_VIEW_READABLE, BYTES("\4ok"), "\"ok\"", "\"\\u0004ok\""},
        {"'bytes'", SCHEMA_VIEW_READABLE, BYTES("\6abc"), "\"abc\"", "\"\\u0006abc\""},
        {"'bytes'", SCHEMA_VIEW_RAW, BYTES("\6abc"), "\"abc\"", "\"\\u0006abc\""},
        {"'bytes'", SCHEMA_VIEW_READABLE, BYTES("\0"), "\"\"", "\"\\u0000\""},
        {"'bytes'", SCHEMA_VIEW_READABLE, BYTES("abc"), "\"abc\"", "\"abc\""},
        {"'string'", SCHEMA_VIEW_READABLE, BYTES("\4ok"), "\"ok\"", "\"ok\""},
    };

    for (size_t i = 0; i < COUNT(samples); i++) {
        struct schema *s = parsed(SCHEMA_AVRO, samples[i].schema);

        for (enum avro_bytes form = AVRO_BYTES_WITH_LENGTH; form <= AVRO_BYTES_WITHOUT_LENGTH; form++) {
            size_t size = 0;
            char *out = NULL;

            assert_int_equal(
                schema_decode_with(s, samples[i].view, form, samples[i].bytes, samples[i].size, &out, &size), 0);
            assert_string_equal(out,
                                form == AVRO_BYTES_WITH_LENGTH ? samples[i].with_length : samples[i].without_length);
            free(out);
        }
        assert_int_equal(schema_reads_both_ways(s, samples[i].view, samples[i].bytes, samples[i].size),
                         strcmp(samples[i].with_length, samples[i].without_length) != 0);
        schema_free(s);
    }
}

static void no_avro_value_turns_into_another(void **state)
{
    static const char *const samples[][3] = {
        {RECORD(DECIMAL), "{'f':'12.345'}", "field 'f': expected a decimal number with at most 18 digits before"},
        {DECIMAL, "'1e18'", "expected a decimal"},
        {DECIMAL, "'12,34'", "got '12,34'"},
        {DECIMAL, "''", "expected a decimal"},
        {DECIMAL, "12345678901234567.89", "must be in quotes"},
        {DECIMAL, "1e-400", "must be in quotes"},
        {DECIMAL, "'1e-400'", "expected a decimal"},
        {LOGICAL("bytes", "big-decimal"), "1e-320", "must be in quotes"},
        {BAD_DECIMAL, "'12'", "its scale exceeds its precision"},
        {"['null'," BAD_DECIMAL "]", "0.5", "its scale exceeds its precision"},
        {LOGICAL("bytes", "decimal"), "'1.5'", "its precision is not a positive integer"},
        {FIXED(1, "'decimal','precision':3"), "'1'", "its precision does not fit its size"},
        {EVENTS, "{'Created':{'id':'x'}}", "field 'id': expected an int"},
        {RECORD("['null'," LOGICAL("int", "date") "]"), "{'f':'2026-02-29'}", "field 'f': expected a valid date"},
        {LOGICAL("int", "date"), "20260301", "expected a valid date"},
        {LOGICAL("int", "time-millis"), "'24:00:00'", "expected a valid time-millis"},
        {LOGICAL("long", "timestamp-millis"), "'2026-03-01T12:00:00'", "00.000Z"},
        {LOGICAL("long", "timestamp-millis"), "'2026-03-01T12:00:00.0001Z'", "expected"},
        {LOGICAL("long", "timestamp-nanos"), "'2263-01-01T00:00:00Z'", "expected"},
        {LOGICAL("long", "local-timestamp-millis"), "'2026-03-01T12:00:00Z'", "expected"},
        {LOGICAL("string", "uuid"), "'x'", "expected a valid uuid"},
        {FIXED(12, "'duration'"), "{'days':-1}", "expected a valid duration"},
        {RECORD("{'type':'array','items':'int'}"), "{'f':[1,'2']}", "field 'f.1': expected an int"},
        {"'double'", "'1.5'", "expected a double"},
        {"'float'", "1e39", "expected a float"},
        {"['null','int','string']", "true", "one of the types null, int, string"},
        {RECORD("'int'"), "{}", "field 'f': it is missing"},
        {RECORD("'int'"), "{'g':1}", "has no field 'g'"},
        {RECORD("'int'"), "{'f':1,'f':2}", "duplicate"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(samples); i++) {
        assert_encodes(SCHEMA_AVRO, samples[i][0], samples[i][1], ERR_MALFORMED, samples[i][2]);
    }
}

static void json_schema_is_validated(void **state)
{
    /* schema, a valid value, an invalid one, and the error */
    static const char *const samples[][4] = {
        {"{'properties':{'a':{'items':{'type':'integer'}}}}", "{'a':[1.0]}", "{'a':[1,'2']}",
         "field 'a.1': expected 'type': 'integer', got '2'"},
        {"{'patternProperties':{'^x':{}},'additionalProperties':false}", "{'x1':1}", "{'y':1}", "field 'y'"},
        {"{'required':['a']}", "[]", "{}", "required property"},
        {"{'$defs':{'n':{'minimum':1}},'$ref':'#/$defs/n','maximum':2}", "2", "3", "'maximum': 2"},
        {"{'minimum':1,'exclusiveMinimum':true}", "1.5", "1", "'minimum'"},
        {"{'multipleOf':0.01}", "19.99", "19.999", "'multipleOf'"},
        {"{'prefixItems':[{'const':1}],'items':false}", "[1]", "[1,2]", "field '1'"},
        {"{'dependentRequired':{'a':['b']}}", "{'b':1}", "{'a':1}", "required property"},
        {"{'uniqueItems':true}", "[1,'1']", "[1,1.0]", "'uniqueItems'"},
        {"{'format':'date'}", "'2024-02-29'", "'2026-02-29'", "'format'"},
        {"{'pattern':'^(a+)+$'}", "'aa'", "'aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!'",
         "'pattern'"},
        {"{'type':'number'}", "123456789012345678901234567890", "", "invalid JSON"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(samples); i++) {
        assert_encodes(SCHEMA_JSON, samples[i][0], samples[i][1], 0, "");
        assert_encodes(SCHEMA_JSON, samples[i][0], samples[i][2], ERR_MALFORMED, samples[i][3]);
    }
}

static void what_cannot_be_checked_is_named(void **state)
{
    (void)state;
    assert_encodes(SCHEMA_JSON, "{'unevaluatedProperties':false}", "{}", 0, "cannot check the keyword 'unevaluatedP");
    assert_encodes(SCHEMA_JSON, "{'not':{'pattern':'(?=a)'}}", "'b'", 0, "cannot check the pattern");
    assert_encodes(SCHEMA_JSON, "{'$ref':'other.json'}", "1", 0, "not among the schema");
    assert_encodes(SCHEMA_JSON, "{'$schema':'http://json-schema.org/draft-03/schema#'}", "1", 0, "the draft");
    assert_encodes(SCHEMA_JSON, "{'type':'object','unevaluatedProperties':false}", "1", ERR_MALFORMED, "'type'");
}

static void validation_is_bounded(void **state)
{
    (void)state;
    assert_encodes(SCHEMA_JSON, "{'$ref':'#'}", "1", ERR_MALFORMED, "nested too deeply");
    assert_encodes(SCHEMA_JSON, "{'items':{'allOf':[{'$ref':'#'},{'$ref':'#'}]}}",
                   "[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]", ERR_MALFORMED,
                   "too many steps");
}

static void the_format_is_detected(void **state)
{
    (void)state;
    assert_int_equal(schema_detect("a.PROTO", ""), SCHEMA_PROTOBUF);
    assert_int_equal(schema_detect(NULL, "/* c */ // d\nsyntax = \"proto3\";"), SCHEMA_PROTOBUF);
    assert_int_equal(schema_detect("a.json", "{\"type\":\"record\",\"name\":\"R\",\"fields\":[]}"), SCHEMA_AVRO);
    assert_int_equal(schema_detect(NULL, "{\"type\":\"string\"}"), SCHEMA_AVRO);
    assert_int_equal(schema_detect(NULL, "{\"type\":\"string\",\"$schema\":\"x\"}"), SCHEMA_JSON);
    assert_int_equal(schema_detect(NULL, "{\"type\":\"array\",\"items\":{\"type\":\"object\"}}"), SCHEMA_JSON);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(avro_values_have_the_bytes_of_the_specification),
        cmocka_unit_test(bytes_of_release_0_3_0_are_read_where_their_length_shows),
        cmocka_unit_test(an_option_decides_where_bytes_read_both_ways),
        cmocka_unit_test(no_avro_value_turns_into_another),
        cmocka_unit_test(json_schema_is_validated),
        cmocka_unit_test(what_cannot_be_checked_is_named),
        cmocka_unit_test(validation_is_bounded),
        cmocka_unit_test(the_format_is_detected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
