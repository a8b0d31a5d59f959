/* What people are told about their Avro schemas, and the limits. avro_verdicts compares the verdicts with Java's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/schema/schema.h"

#define ORDER(fields) "{\"type\":\"record\",\"name\":\"Order\",\"namespace\":\"shop\",\"fields\":[" fields "]}"

static int parse(const char *text, struct schema **out, char *errmsg)
{
    const struct schema_source source = {"", text, strlen(text)};
    return schema_parse(SCHEMA_AVRO, &source, 1, true, out, errmsg);
}

static struct schema *parsed(const char *text)
{
    char errmsg[ERRMSG_SIZE];
    struct schema *s;
    if (parse(text, &s, errmsg) != 0) {
        fail_msg("%s: %s", text, errmsg);
    }
    return s;
}

static void errors_name_the_place(void **state)
{
    static const struct {
        const char *text;
        const char *message;
    } cases[] = {
        {"{\"type\":\"record\",", "line 1, column 17: "},
        {"\"text\"", "the type text is not defined"},
        {ORDER("{\"name\":\"a\",\"type\":\"strin\"}"), "record shop.Order, field a: the type strin is not defined"},
        {ORDER("{\"name\":\"a\",\"type\":\"int\"},{\"name\":\"a\",\"type\":\"int\"}"),
         "record shop.Order, field a: the record has two fields with this name"},
        {ORDER("{\"name\":\"a\",\"type\":\"int\",\"default\":null}"),
         "record shop.Order, field a: the default null is no value of its type, int"},
        {ORDER("{\"name\":\"a\",\"type\":[\"string\",\"null\"],\"default\":1}"), "it fits none of the branches"},
        {ORDER("{\"name\":\"a\",\"type\":[\"null\",\"double\"],\"default\":\"1\"}"), "it fits none of the branches"},
        {ORDER("{\"name\":\"2a\",\"type\":\"int\"}"), "\"2a\" cannot be the name of a field"},
        {ORDER("{\"name\":\"a\",\"type\":[\"int\",\"int\"]}"), "a union has the type int twice"},
        {ORDER("{\"name\":\"a\"}"), "record shop.Order, field a: it has no type"},
        {"{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"A\"],\"default\":\"B\"}",
         "the default of the enum E is none of its symbols"},
        {"{\"type\":\"array\"}", "the array does not say its \"items\""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char errmsg[ERRMSG_SIZE] = "";
        struct schema *s;
        assert_int_equal(parse(cases[i].text, &s, errmsg), ERR_INVALID);
        if (strstr(errmsg, cases[i].message) == NULL) {
            fail_msg("%s: %s", cases[i].text, errmsg);
        }
    }
}

/* The first reason why records of @writer cannot be read with @reader. */
static void check_reason(const char *reader, const char *writer, bool reader_is_new, const char *rule, const char *text)
{
    struct schema_problems problems = {.n = 0};
    struct schema *r = parsed(reader);
    struct schema *w = parsed(writer);
    assert_int_equal(schema_compare(r, w, reader_is_new, &problems), 0);
    assert_int_not_equal(problems.n, 0);
    assert_string_equal(problems.items[0].rule, rule);
    assert_string_equal(problems.items[0].text, text);
    schema_problems_close(&problems);
    schema_free(r);
    schema_free(w);
}

static void reasons_say_where_and_what_to_do(void **state)
{
    const char *none = ORDER("");
    const char *country = ORDER("{\"name\":\"country\",\"type\":\"string\"}");
    const char *number = ORDER("{\"name\":\"country\",\"type\":\"int\"}");
    const char *red =
        ORDER("{\"name\":\"c\",\"type\":{\"type\":\"array\",\"items\":{\"type\":\"enum\",\"name\":\"Color\","
              "\"symbols\":[\"RED\"]}}}");
    const char *blue =
        ORDER("{\"name\":\"c\",\"type\":{\"type\":\"array\",\"items\":{\"type\":\"enum\",\"name\":\"Color\","
              "\"symbols\":[\"RED\",\"BLUE\"]}}}");
    check_reason(country, none, true, "READER_FIELD_MISSING_DEFAULT_VALUE",
                 "Order.country: existing records lack this field, and it has no default. Give \"country\" a default");
    check_reason(country, none, false, "READER_FIELD_MISSING_DEFAULT_VALUE",
                 "Order.country: programs with the earlier schema need this field, and the new schema lacks it. Keep "
                 "\"country\"");
    check_reason(
        number, country, true, "TYPE_MISMATCH",
        "Order.country: existing records can have the type string here, and the new schema cannot read it as int. "
        "Keep the type, or leave this field and add another one with a default");
    check_reason(
        red, blue, true, "MISSING_ENUM_SYMBOLS",
        "Order.c[]: existing records can have the symbol BLUE, which the new schema lacks. Keep it, or give the enum "
        "shop.Color a default");
}

/* A type that failed inside a union is no reason, if another one fits. */
static void a_union_is_explained_by_the_type_that_was_meant(void **state)
{
    const char *was =
        ORDER("{\"name\":\"to\",\"type\":[\"null\",{\"type\":\"record\",\"name\":\"Address\",\"fields\":[]}]}");
    const char *is = ORDER("{\"name\":\"to\",\"type\":[\"null\",{\"type\":\"record\",\"name\":\"Address\",\"fields\":["
                           "{\"name\":\"city\",\"type\":\"string\"}]}]}");
    check_reason(is, was, true, "READER_FIELD_MISSING_DEFAULT_VALUE",
                 "Order.to.city: existing records lack this field, and it has no default. Give \"city\" a default");
}

static void references_are_known_and_written_by_name(void **state)
{
    const char *address = "{\"type\":\"record\",\"name\":\"Address\",\"namespace\":\"geo\",\"fields\":[]}";
    const char *order = ORDER("{\"name\":\"to\",\"type\":\"geo.Address\"}");
    const struct schema_source sources[] = {{"geo", address, strlen(address)}, {"", order, strlen(order)}};
    char errmsg[ERRMSG_SIZE];
    struct schema *s;
    char *text;
    size_t size;
    assert_int_equal(parse(order, &s, errmsg), ERR_INVALID);
    assert_int_equal(schema_parse(SCHEMA_AVRO, sources, 2, true, &s, errmsg), 0);
    assert_int_equal(schema_print(s, SCHEMA_PLAIN, &text, &size), 0);
    assert_string_equal(text, "{\"type\":\"record\",\"name\":\"Order\",\"namespace\":\"shop\",\"fields\":["
                              "{\"name\":\"to\",\"type\":\"geo.Address\"}]}");
    free(text);
    schema_free(s);
}

static void normalized_text_ignores_the_order_of_attributes(void **state)
{
    struct schema *a = parsed("{\"type\":\"long\",\"x\":1,\"logicalType\":\"date\"}");
    struct schema *b = parsed("{\"logicalType\":\"date\",\"type\":\"long\",\"x\":1}");
    char *text[3];
    size_t size;
    assert_int_equal(schema_print(a, SCHEMA_NORMALIZED, &text[0], &size), 0);
    assert_int_equal(schema_print(b, SCHEMA_NORMALIZED, &text[1], &size), 0);
    assert_int_equal(schema_print(a, SCHEMA_PLAIN, &text[2], &size), 0);
    assert_string_equal(text[0], text[1]);
    assert_string_not_equal(text[0], text[2]);
    for (int i = 0; i < 3; i++) {
        free(text[i]);
    }
    schema_free(a);
    schema_free(b);
}

/* @n types inside each other. */
static char *nested(unsigned n)
{
    static const char open[] = "{\"type\":\"array\",\"items\":";
    char *text = calloc(n + 1, sizeof open);
    char *at = text;
    assert_non_null(text);
    for (unsigned i = 0; i < n; i++) {
        at = stpcpy(at, open);
    }
    at = stpcpy(at, "\"int\"");
    memset(at, '}', n);
    return text;
}

static void depth_and_size_have_limits(void **state)
{
    char errmsg[ERRMSG_SIZE];
    struct schema *s;
    char *text = nested(SCHEMA_DEPTH_MAX - 1);
    schema_free(parsed(text));
    free(text);
    text = nested(SCHEMA_DEPTH_MAX);
    assert_int_equal(parse(text, &s, errmsg), ERR_TOO_BIG);
    free(text);
    text = nested(20000);
    assert_int_not_equal(parse(text, &s, errmsg), 0);
    free(text);
    text = calloc(1, SCHEMA_TEXT_MAX_BYTES + 2);
    assert_non_null(text);
    memset(text, ' ', SCHEMA_TEXT_MAX_BYTES + 1);
    assert_int_equal(parse(text, &s, errmsg), ERR_TOO_BIG);
    free(text);
}

static void a_default_takes_the_first_branch_that_it_fits(void **state)
{
#define FIELD(type, value) ORDER("{\"name\":\"a\",\"type\":" type ",\"default\":" value "}")
    static const struct {
        const char *text;
        const char *encoded;
        size_t size;
    } cases[] = {
        {FIELD("[\"string\",\"null\"]", "null"), "\x02", 1},
        {FIELD("[\"Order\",\"null\"]", "null"), "\x02", 1},
        {FIELD("[\"null\",\"int\",\"long\"]", "4294967296"), "\x04\x80\x80\x80\x80\x20", 6},
        {FIELD("[\"null\",\"float\",\"double\"]", "0.1"), "\x02\xcd\xcc\xcc\x3d", 5},
        {FIELD("[\"null\",\"double\",\"string\"]", "\"1\""), "\x04\x02\x31", 3},
        {FIELD("{\"type\":\"array\",\"items\":[\"null\",\"int\"]}", "[1,null]"), "\x04\x02\x02\x00\x00", 5},
    };
#undef FIELD
    struct schema *old = parsed(ORDER(""));
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct schema_problems problems = {.n = 0};
        struct schema *s = parsed(cases[i].text);
        char errmsg[ERRMSG_SIZE];
        char *out;
        size_t size;
        assert_int_equal(schema_compare(s, old, true, &problems), 0);
        assert_int_equal(problems.n, 0);
        assert_int_equal(schema_encode(s, "{}", 2, &out, &size, errmsg), 0);
        assert_int_equal(size, cases[i].size);
        assert_memory_equal(out, cases[i].encoded, size);
        free(out);
        schema_free(s);
    }
    schema_free(old);
}

/* Each record has two fields of the one before it, with defaults. Checked without a limit, this takes 2^40 steps. */
static void defaults_of_defaults_end(void **state)
{
    char *text;
    size_t size;
    char errmsg[ERRMSG_SIZE];
    struct schema *s;
    FILE *f = open_memstream(&text, &size);
    assert_non_null(f);
    fprintf(f, "[{\"type\":\"record\",\"name\":\"R0\",\"fields\":[]}");
    for (int i = 1; i <= 40; i++) {
        fprintf(f,
                ",{\"type\":\"record\",\"name\":\"R%d\",\"fields\":[{\"name\":\"a\",\"type\":\"R%d\",\"default\":{}},"
                "{\"name\":\"b\",\"type\":\"R%d\",\"default\":{}}]}",
                i, i - 1, i - 1);
    }
    fprintf(f, "]");
    fclose(f);
    assert_int_equal(parse(text, &s, errmsg), ERR_INVALID);
    free(text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(errors_name_the_place),
        cmocka_unit_test(reasons_say_where_and_what_to_do),
        cmocka_unit_test(a_union_is_explained_by_the_type_that_was_meant),
        cmocka_unit_test(references_are_known_and_written_by_name),
        cmocka_unit_test(normalized_text_ignores_the_order_of_attributes),
        cmocka_unit_test(depth_and_size_have_limits),
        cmocka_unit_test(a_default_takes_the_first_branch_that_it_fits),
        cmocka_unit_test(defaults_of_defaults_end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
