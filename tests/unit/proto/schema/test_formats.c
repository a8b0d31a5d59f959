/* Protobuf and JSON Schema: what is one schema, what fits, and what people are told. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/base64.h"
#include "proto/schema/schema.h"

static int parse(enum schema_format format, const char *text, struct schema **out, char *errmsg)
{
    const struct schema_source source = {"", text, strlen(text)};
    return schema_parse(format, &source, 1, true, out, errmsg);
}

static struct schema *parsed(enum schema_format format, const char *text)
{
    char errmsg[ERRMSG_SIZE] = "";
    struct schema *s;
    if (parse(format, text, &s, errmsg) != 0) {
        fail_msg("%s: %s", text, errmsg);
    }
    return s;
}

struct pair {
    const char *was;
    const char *is;
    const char *rule; /* of the first problem; NULL: the new schema reads what the old one wrote */
    const char *text; /* a part of its message */
};

static void check_pairs(enum schema_format format, const struct pair *pairs, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct schema_problems problems = {.n = 0};
        struct schema *was = parsed(format, pairs[i].was);
        struct schema *is = parsed(format, pairs[i].is);
        const char *rule;
        assert_int_equal(schema_compare(was, was, true, &problems), 0);
        assert_int_equal(schema_compare(is, is, true, &problems), 0);
        if (problems.n > 0) {
            fail_msg("a schema does not fit itself: %s\n%s\n%s", problems.items[0].text, pairs[i].was, pairs[i].is);
        }
        assert_int_equal(schema_compare(is, was, true, &problems), 0);
        rule = problems.n == 0 ? "" : problems.items[0].rule;
        if (strcmp(rule, pairs[i].rule == NULL ? "" : pairs[i].rule) != 0 ||
            (pairs[i].text != NULL && strstr(problems.items[0].text, pairs[i].text) == NULL)) {
            fail_msg("%s %s\n%s\n%s", rule, problems.n == 0 ? "" : problems.items[0].text, pairs[i].was, pairs[i].is);
        }
        schema_problems_close(&problems);
        schema_free(was);
        schema_free(is);
    }
}

/* ---- Protobuf ---------------------------------------------------------------------------------------------------- */

#define P "syntax=\"proto3\";package shop;"

static void protobuf_fields_are_compared_by_number(void **state)
{
    static const struct pair pairs[] = {
        {P "message M{int32 a=1;}", P "message M{int64 b=1;string c=2;}", NULL, NULL},
        {P "message M{int32 a=1;string b=2;}", P "message M{bool a=1;}", NULL, NULL},
        {P "message M{int32 a=1;}", P "message M{string a=1;}", "FIELD_SCALAR_KIND_CHANGED",
         "M.a (field 1): the type was int32 and is string now."},
        {P "message M{int32 a=1;}", P "message M{repeated int32 a=1;}", "FIELD_NUMERIC_LABEL_CHANGED", NULL},
        {P "message M{string a=1;}", P "message M{repeated string a=1;}", NULL, NULL},
        {P "message M{}message N{}", P "message M{}", "MESSAGE_REMOVED", "N: the new schema lacks this message"},
        {P "message M{message N{}}", P "message M{}", "MESSAGE_REMOVED", "M.N: "},
        {P "message M{}", "syntax=\"proto3\";message M{}", "PACKAGE_CHANGED", "the package was \"shop\""},
        {P "message M{map<string,int32> a=1;}", P "message M{map<string,int64> b=1;}", NULL, NULL},
        {P "message M{map<string,int32> a=1;}", P "message M{map<string,string> a=1;}", "FIELD_SCALAR_KIND_CHANGED",
         NULL},
        {P "message M{int32 a=1;int32 b=2;}", P "message M{oneof x{int32 a=1;int32 b=2;}}",
         "MULTIPLE_FIELDS_MOVED_TO_ONEOF", NULL},
        {P "message M{int32 a=1;}", P "message M{oneof x{int32 a=1;int32 b=2;}}", NULL, NULL},
        {P "message M{oneof x{int32 a=1;int32 b=2;}}", P "message M{oneof x{int32 a=1;}}", "ONEOF_FIELD_REMOVED", NULL},
        {"syntax=\"proto2\";message M{}", "syntax=\"proto2\";message M{required int32 a=1;}", "REQUIRED_FIELD_ADDED",
         NULL},
        {P "message M{N n=1;}message N{M m=1;}", P "message M{N n=1;}message N{M m=1;int32 a=2;}", NULL, NULL},
    };
    check_pairs(SCHEMA_PROTOBUF, pairs, sizeof pairs / sizeof pairs[0]);
}

/* Java's clients send the text, Python's the descriptor. */
static void a_text_and_its_descriptor_are_one_schema(void **state)
{
    struct schema *s = parsed(SCHEMA_PROTOBUF, P "import \"google/protobuf/timestamp.proto\"; // when\n"
                                                 "message M { optional google.protobuf.Timestamp first_seen = 1; "
                                                 "map<string, int32> n = 2; enum E { A = 0; } E e = 3; }");
    struct schema *again;
    char *text[2];
    char *descriptor;
    size_t size;
    assert_int_equal(schema_print(s, SCHEMA_PLAIN, &text[0], &size), 0);
    assert_int_equal(schema_serialize(SCHEMA_PROTOBUF, text[0], size, &descriptor, &size), 0);
    again = parsed(SCHEMA_PROTOBUF, descriptor);
    assert_int_equal(schema_print(again, SCHEMA_PLAIN, &text[1], &size), 0);
    assert_string_equal(text[0], text[1]);
    free(text[0]);
    free(text[1]);
    free(descriptor);
    schema_free(s);
    schema_free(again);
}

#define TAGGED                                                                                                         \
    "import \"confluent/meta.proto\";"                                                                                 \
    "message M { message N { string n = 1 [(confluent.field_meta).tags = \"PCI\"]; } }"

/* Serializers find the fields to encrypt by these tags. They ignore an option that is still text. */
static void a_descriptor_has_the_tags_of_its_fields(void **state)
{
    static const char field_meta[] = "\x82\x44\x05\x1a\x03PCI"; /* field 1088 { field 3: "PCI" } */
    static const char *const texts[] = {P TAGGED, "edition=\"2023\";" TAGGED};

    for (size_t i = 0; i < 2; i++) {
        struct schema *s = parsed(SCHEMA_PROTOBUF, texts[i]);
        uint8_t bytes[512];
        char *descriptor;
        char *text;
        size_t size;

        assert_int_equal(schema_print(s, SCHEMA_PLAIN, &text, &size), 0);
        assert_int_equal(schema_serialize(SCHEMA_PROTOBUF, text, size, &descriptor, &size), 0);
        assert_true(base64_decode(BASE64_PADDED, descriptor, size, bytes, sizeof bytes, &size));
        assert_non_null(memmem(bytes, size, field_meta, strlen(field_meta)));
        free(descriptor);
        free(text);
        schema_free(s);
    }
}

static struct schema *importing(const char *imported, const char *text)
{
    const struct schema_source sources[] = {{"money.proto", imported, strlen(imported)}, {"", text, strlen(text)}};
    char errmsg[ERRMSG_SIZE] = "";
    struct schema *s;
    if (schema_parse(SCHEMA_PROTOBUF, sources, 2, true, &s, errmsg) != 0) {
        fail_msg("%s: %s", text, errmsg);
    }
    return s;
}

#define IMPORT P "import \"money.proto\";"
#define EDITION "edition = \"2023\"; package shop;"

static void imported_messages_are_compared_where_records_can_have_them(void **state)
{
    static const struct {
        const char *file;
        const char *problem; /* NULL: none */
    } cases[] = {
        {IMPORT "message Order{Money price=1;}", "shop.Money.cents (field 1): the type was int32 and is string now"},
        {IMPORT "message Order{map<string,Money> prices=1;}", "shop.Money.cents"},
        {IMPORT "message Order{message Line{oneof o{Wallet w=1;}}}", "shop.Money.cents"},
        {P "import public \"money.proto\";", "shop.Money.cents"},
        {IMPORT "message Order{Note note=1;}", NULL},
    };
    const char *was = P "message Money{int32 cents=1;}message Wallet{Wallet next=1;Money m=2;}message Note{}";
    const char *is = P "message Money{string cents=1;}message Wallet{Wallet next=1;Money m=2;}message Note{int32 a=1;}";

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct schema_problems problems = {.n = 0};
        struct schema *writer = importing(was, cases[i].file);
        struct schema *reader = importing(is, cases[i].file);
        assert_int_equal(schema_compare(reader, writer, true, &problems), 0);
        assert_int_equal(problems.n, cases[i].problem != NULL);
        if (problems.n > 0 && strstr(problems.items[0].text, cases[i].problem) == NULL) {
            fail_msg("%s", problems.items[0].text);
        }
        schema_problems_close(&problems);
        schema_free(reader);
        schema_free(writer);
    }
}

/* The caller frees it. */
static char *printed(const char *text, enum schema_form form)
{
    struct schema *s = parsed(SCHEMA_PROTOBUF, text);
    char *out;
    size_t size;
    assert_int_equal(schema_print(s, form, &out, &size), 0);
    schema_free(s);
    return out;
}

static void check_one_schema(const char *a, const char *b, enum schema_form form)
{
    char *texts[] = {printed(a, form), printed(b, form)};
    assert_string_equal(texts[0], texts[1]);
    free(texts[0]);
    free(texts[1]);
}

static void normalized_protobuf_has_one_order(void **state)
{
    check_one_schema(P "import \"google/type/date.proto\";import public \"google/type/color.proto\";"
                       "message M{int32 c=3;oneof o{int32 d=4;int32 a=1;}optional int32 b=2;}enum E{Z=0;Y=2;X=1;}",
                     P "import public \"google/type/color.proto\";import \"google/type/date.proto\";"
                       "message M{optional int32 b=2;int32 c=3;oneof o{int32 a=1;int32 d=4;}}enum E{Z=0;X=1;Y=2;}",
                     SCHEMA_NORMALIZED);
    check_one_schema(EDITION "message M{int32 b=2;int32 a=1;}", EDITION "message M{int32 a=1;int32 b=2;}",
                     SCHEMA_NORMALIZED);
}

static void an_edition_survives_as_text_and_as_descriptor(void **state)
{
    const char *text = "// first\n" EDITION "import \"google/protobuf/go_features.proto\";"
                       "option features.field_presence = IMPLICIT; option features.(pb.go).api_level = API_OPAQUE;"
                       "enum E { option features.enum_type = CLOSED; A = 1; reserved B; }"
                       "message M { reserved old, older; reserved 9; map<string, M> more = 3; oneof o { M m = 4; }"
                       "int32 a = 1 [features.field_presence = LEGACY_REQUIRED, default = 7]; repeated int32 b = 2; }";
    static const char *const parts[] = {"edition = \"2023\";\n", "option features = {", "api_level: API_OPAQUE",
                                        "\n  int32 a = 1 [default = 7, features = {", "reserved old, older;"};
    char *stored = printed(text, SCHEMA_PLAIN);
    char *descriptor;
    size_t size;

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        if (strstr(stored, parts[i]) == NULL || strstr(stored, "cairn") != NULL) {
            fail_msg("%s: %s", parts[i], stored);
        }
    }
    check_one_schema(text, stored, SCHEMA_PLAIN);
    assert_int_equal(schema_serialize(SCHEMA_PROTOBUF, stored, strlen(stored), &descriptor, &size), 0);
    check_one_schema(text, descriptor, SCHEMA_PLAIN);
    free(descriptor);
    free(stored);
    /* What protoc makes of the text. */
    check_one_schema(EDITION "message M { int32 a = 1 [features.field_presence = IMPLICIT]; }",
                     "CgdtLnByb3RvEgRzaG9wIhgKAU0SEwoBYRgBIAEoBUIFqgECCAJSAWFiCGVkaXRpb25zcOgH", SCHEMA_PLAIN);
    schema_free(importing(EDITION "enum Currency { NONE = 0; }", IMPORT "message M { Currency c = 1; }"));
}

static void the_features_of_an_edition_count(void **state)
{
    static const struct pair pairs[] = {
        {P "message M{int32 a=1;}", EDITION "message M{int32 a=1;M b=2;}", NULL, NULL},
        {EDITION "message M{int32 a=1;}", "edition='2024';package shop;message M{string a=1;}",
         "FIELD_SCALAR_KIND_CHANGED", NULL},
        {EDITION "message M{}", EDITION "message M{int32 a=1[features.field_presence=LEGACY_REQUIRED];}",
         "REQUIRED_FIELD_ADDED", NULL},
        {EDITION "message M{M a=1;}", EDITION "option features.message_encoding=DELIMITED;message M{M a=1;}",
         "FIELD_KIND_CHANGED", NULL},
        {EDITION "message M{map<int32,M> a=1;}",
         EDITION "option features.message_encoding=DELIMITED;message M{map<int32,M> a=1;}", NULL, NULL},
    };
    static const char *const errors[][2] = {
        {"edition = \"2031\";", "only the editions 2023 and 2024"},
        {EDITION "message M { optional int32 a = 1; }", "editions have no \"optional\""},
        {EDITION "option features.field_presence = SOMETIMES;", "SOMETIMES"},
        {EDITION "\n\nmessage M { int32 a; }", "line 3"},
        {"edition = \"2024\"; export message M {}", "\"export\", \"local\" and \"import option\" are not supported"},
    };

    check_pairs(SCHEMA_PROTOBUF, pairs, sizeof pairs / sizeof pairs[0]);
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        char errmsg[ERRMSG_SIZE] = "";
        struct schema *s;
        if (parse(SCHEMA_PROTOBUF, errors[i][0], &s, errmsg) != ERR_INVALID || strstr(errmsg, errors[i][1]) == NULL) {
            fail_msg("%s: %s", errors[i][0], errmsg);
        }
    }
}

static void known_imports_need_no_reference(void **state)
{
    char errmsg[ERRMSG_SIZE];
    struct schema *s;
    schema_free(parsed(SCHEMA_PROTOBUF, P "import \"google/type/datetime.proto\";import \"confluent/meta.proto\";"
                                          "message M{google.type.DateTime a=1 [(confluent.field_meta).doc=\"x\"];}"));
    schema_free(
        parsed(SCHEMA_PROTOBUF, P "import \"confluent/types/decimal.proto\";message M{confluent.type.Decimal a=1;}"));
    assert_int_equal(parse(SCHEMA_PROTOBUF, P "import \"other.proto\";", &s, errmsg), ERR_INVALID);
    assert_string_equal(errmsg, "the import \"other.proto\" is not among the references");
}

static void protobuf_errors_name_the_place(void **state)
{
    char errmsg[ERRMSG_SIZE];
    struct schema *s;
    char *deep = malloc(300001);
    assert_non_null(deep);
    assert_int_equal(parse(SCHEMA_PROTOBUF, P "message M {\nint32 a 1;}", &s, errmsg), ERR_INVALID);
    assert_non_null(strstr(errmsg, "line 2, column 9: "));
    assert_int_equal(parse(SCHEMA_PROTOBUF, P "message M {X a = 1;}", &s, errmsg), ERR_INVALID);
    assert_string_equal(errmsg, "shop.M.a: \"X\" is not defined.");
    for (unsigned i = 0; i < 30000; i++) {
        memcpy(deep + 10 * i, "message M{", 10);
    }
    deep[300000] = '\0';
    assert_int_equal(parse(SCHEMA_PROTOBUF, deep, &s, errmsg), ERR_INVALID);
    assert_non_null(strstr(errmsg, "more than 100 deep"));
    free(deep);
}

/* ---- JSON Schema ------------------------------------------------------------------------------------------------- */

#define OPEN(properties) "{\"title\":\"T\",\"type\":\"object\",\"properties\":{" properties "}}"
#define CLOSED(properties)                                                                                             \
    "{\"title\":\"T\",\"type\":\"object\",\"additionalProperties\":false,\"properties\":{" properties "}}"
#define A_STRING "\"a\":{\"type\":\"string\"}"

static void json_schemas_must_accept_all_that_was_accepted(void **state)
{
    static const struct pair pairs[] = {
        {CLOSED(""), CLOSED(A_STRING), NULL, NULL},
        {CLOSED(A_STRING), CLOSED(""), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", "T.a: existing records"},
        {OPEN(""), OPEN(A_STRING), "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "T.a: existing records may have anything"},
        {OPEN(A_STRING), OPEN(""), NULL, NULL},
        {OPEN(""), CLOSED(""), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", NULL},
        {OPEN("\"a\":{\"type\":\"integer\"}"), OPEN("\"a\":{\"type\":\"number\"}"), NULL, NULL},
        {OPEN("\"a\":{\"type\":\"number\"}"), OPEN("\"a\":{\"type\":\"integer\"}"), "TYPE_NARROWED",
         "T.a: existing records may have the type number here"},
        {OPEN("\"a\":{\"type\":\"string\"}"), OPEN("\"a\":{\"type\":[\"string\",\"null\"]}"), NULL, NULL},
        {"{\"type\":\"object\"}", "{\"type\":\"object\",\"required\":[\"a\"]}", "REQUIRED_ATTRIBUTE_ADDED", "$.a: "},
        {"{\"type\":\"object\",\"required\":[\"a\"]}", "{\"type\":\"object\"}", NULL, NULL},
        {"{\"enum\":[\"A\"]}", "{\"enum\":[\"A\",\"B\"]}", NULL, NULL},
        {"{\"enum\":[\"A\",\"B\"]}", "{\"enum\":[\"A\"]}", "ENUM_ARRAY_NARROWED", "the value \"B\""},
        {"{\"type\":\"string\",\"maxLength\":5}", "{\"type\":\"string\",\"maxLength\":4}", "MAX_LENGTH_DECREASED",
         NULL},
        {"{\"type\":\"string\",\"maxLength\":5}", "{\"type\":\"string\"}", NULL, NULL},
        {"{\"type\":\"string\"}", "{\"type\":\"string\",\"pattern\":\"^a\"}", "KEYWORD_CHANGED",
         "\"pattern\" has changed"},
        {"{\"type\":\"integer\"}", "{\"oneOf\":[{\"type\":\"string\"},{\"type\":\"integer\"}]}", NULL, NULL},
        {"{\"anyOf\":[{\"type\":\"string\"},{\"type\":\"integer\"}]}", "{\"type\":\"integer\"}", "TYPE_NARROWED", NULL},
        {"{\"oneOf\":[{\"type\":\"string\"},{\"type\":\"integer\"}]}", "{\"oneOf\":[{\"type\":\"integer\"}]}",
         "SUM_TYPE_NARROWED", NULL},
        {"{\"type\":\"array\",\"items\":{\"type\":\"string\"}}",
         "{\"type\":\"array\",\"items\":{\"type\":\"integer\"}}", "TYPE_NARROWED", "$[]: "},
        {"{\"type\":\"object\",\"required\":[\"a\"],\"oneOf\":[{\"required\":[\"b\"]},{\"required\":[\"c\"]}]}",
         "{\"type\":\"object\",\"oneOf\":[{\"required\":[\"b\"]},{\"required\":[\"c\"]},{\"required\":[\"d\"]}]}", NULL,
         NULL},
        {"{\"$ref\":\"#/$defs/N\",\"$defs\":{\"N\":{\"type\":\"object\",\"properties\":{\"next\":{\"$ref\":\"#/$defs/"
         "N\"}}}}}",
         "{\"$ref\":\"#/$defs/N\",\"$defs\":{\"N\":{\"type\":\"object\",\"properties\":{\"next\":{\"$ref\":\"#/$defs/"
         "N\"}}}}}",
         NULL, NULL},
        {"{\"$ref\":\"#/$defs/N\",\"$defs\":{\"N\":{\"type\":\"string\"}}}",
         "{\"$ref\":\"#/$defs/N\",\"$defs\":{\"N\":{\"type\":\"null\"}}}", "TYPE_NARROWED", NULL},
        {"true", "{}", NULL, NULL},
    };
    check_pairs(SCHEMA_JSON, pairs, sizeof pairs / sizeof pairs[0]);
}

static void json_schema_errors_name_the_place(void **state)
{
    static const struct {
        const char *text;
        const char *message;
    } cases[] = {
        {"{\"type\":\"strin\"}", "\"type\": \"strin\" is no type"},
        {"{", "line 1, column 1: "},
        {"[]", "a schema is an object, true or false"},
        {"{\"properties\":[]}", "\"properties\" must be an object of schemas"},
        {"{\"$ref\":\"http://example.org/x.json\"}", "neither in the schema nor among its references"},
        {"{\"anyOf\":[{\"$ref\":\"#/$defs/no\"}]}", "\"$ref\": \"#/$defs/no\""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char errmsg[ERRMSG_SIZE] = "";
        struct schema *s;
        assert_int_equal(parse(SCHEMA_JSON, cases[i].text, &s, errmsg), ERR_INVALID);
        if (strstr(errmsg, cases[i].message) == NULL) {
            fail_msg("%s: %s", cases[i].text, errmsg);
        }
    }
}

/* Alternatives that contain themselves must come to an end. */
static void endless_schemas_end(void **state)
{
    const char *endless =
        "{\"$ref\":\"#/$defs/A\",\"$defs\":{\"A\":{\"anyOf\":[{\"$ref\":\"#/$defs/A\"},{\"$ref\":\"#/$defs/A\"}]}}}";
    struct schema_problems problems = {.n = 0};
    struct schema *a = parsed(SCHEMA_JSON, endless);
    struct schema *b = parsed(SCHEMA_JSON, "{\"type\":\"string\"}");
    int rv = schema_compare(a, b, true, &problems);
    assert_true(rv == 0 || rv == ERR_TOO_BIG);
    rv = schema_compare(b, a, true, &problems);
    assert_true(rv == 0 || rv == ERR_TOO_BIG);
    schema_problems_close(&problems);
    schema_free(a);
    schema_free(b);
}

static void another_format_never_fits(void **state)
{
    struct schema_problems problems = {.n = 0};
    struct schema *was = parsed(SCHEMA_AVRO, "\"string\"");
    struct schema *is = parsed(SCHEMA_JSON, "{}");
    assert_int_equal(schema_compare(is, was, true, &problems), 0);
    assert_string_equal(problems.items[0].text, "the format was AVRO and is JSON now. Use a new subject");
    schema_problems_close(&problems);
    schema_free(was);
    schema_free(is);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(protobuf_fields_are_compared_by_number),
        cmocka_unit_test(a_text_and_its_descriptor_are_one_schema),
        cmocka_unit_test(a_descriptor_has_the_tags_of_its_fields),
        cmocka_unit_test(imported_messages_are_compared_where_records_can_have_them),
        cmocka_unit_test(normalized_protobuf_has_one_order),
        cmocka_unit_test(an_edition_survives_as_text_and_as_descriptor),
        cmocka_unit_test(the_features_of_an_edition_count),
        cmocka_unit_test(known_imports_need_no_reference),
        cmocka_unit_test(protobuf_errors_name_the_place),
        cmocka_unit_test(json_schemas_must_accept_all_that_was_accepted),
        cmocka_unit_test(json_schema_errors_name_the_place),
        cmocka_unit_test(endless_schemas_end),
        cmocka_unit_test(another_format_never_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
