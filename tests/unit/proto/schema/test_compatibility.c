/* Changes of a schema that are compatible or not, and the limits of the comparison. Quotes in JSON are written as '. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/schema/schema.h"

/* A schema with @old, and then with @new, in place of each '@'. */
struct change {
    const char *pattern, *old, *new;
    const char *backward; /* a part of the first problem's rule or text; NULL: it is compatible */
    const char *forward;
};

static struct schema *parse(enum schema_format format, const char *pattern, const char *part)
{
    struct schema_source source = {.name = ""};
    char errmsg[ERRMSG_SIZE] = "";
    struct schema *s;
    char *text;
    FILE *out = open_memstream(&text, &source.size);

    for (const char *p = pattern; *p != '\0'; p++) {
        fwrite(*p == '@' ? part : p, 1, *p == '@' ? strlen(part) : 1, out);
    }
    assert_int_equal(fclose(out), 0);
    for (char *p = strchr(text, '\''); p != NULL; p = strchr(p, '\'')) {
        *p = '"';
    }
    source.text = text;
    if (schema_parse(format, &source, 1, true, &s, errmsg) != 0) {
        fail_msg("%.500s: %s", text, errmsg);
    }
    free(text);
    return s;
}

static void check(enum schema_format format, const struct change *c)
{
    struct schema *versions[] = {parse(format, c->pattern, c->old), parse(format, c->pattern, c->new)};

    for (size_t reader = 0; reader < 2; reader++) {
        const char *wanted = reader == 1 ? c->backward : c->forward;
        struct schema_problems problems = {.n = 0};
        char found[ERRMSG_SIZE] = "";

        assert_int_equal(schema_compare(versions[reader], versions[1 - reader], reader == 1, &problems), 0);
        if (problems.n > 0) {
            snprintf(found, sizeof found, "%s %s", problems.items[0].rule, problems.items[0].text);
        }
        if (wanted == NULL ? problems.n > 0 : strstr(found, wanted) == NULL) {
            fail_msg("%.300s from %s to %s, reader %zu: \"%s\"", c->pattern, c->old, c->new, reader, found);
        }
        schema_problems_close(&problems);
    }
    schema_free(versions[0]);
    schema_free(versions[1]);
}

#define CHECK_ALL(format, changes)                                                                                     \
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes)[0]; i++) {                                                \
        check(format, &(changes)[i]);                                                                                  \
    }

#define DRAFT_7 "'$schema':'http://json-schema.org/draft-07/schema#',"
#define DRAFT_2020 "'$schema':'https://json-schema.org/draft/2020-12/schema',"
#define TEXT "{'type':'string'}"
#define WHOLE "{'type':'integer'}"
#define NUMBER "{'type':'number'}"
#define REF "{'$ref':'#/$defs/D'}"
#define TYPE "TYPE_NARROWED"
#define CLOSED "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"

static void json_references_are_followed_everywhere(void **state)
{
    static const struct change changes[] = {
        {"{" DRAFT_2020 "'$ref':'#/$defs/D','properties':{'a':@},'$defs':{'D':{}}}", TEXT, WHOLE, "$.a: ", "$.a: "},
        {"{'$ref':'#/$defs/D','properties':{'a':@},'$defs':{'D':{}}}", TEXT, WHOLE, TYPE, TYPE},
        {"{" DRAFT_7 "'$ref':'#/$defs/D','properties':{'a':@},'$defs':{'D':{}}}", TEXT, WHOLE, NULL, NULL},
        {"{@'type':'string','$defs':{'D':{}}}", "'$ref':'#/$defs/D',", "", TYPE, NULL}, /* draft 7 ignores the type */
        {"{'if':{'required':['a']},'then':" REF ",'$defs':{'D':{'properties':{'b':@}}}}", WHOLE, NUMBER, NULL, "$.b: "},
        {"{'if':" REF ",'then':false,'$defs':{'D':@}}", WHOLE, NUMBER, "\"if\" has changed", NULL},
        {"{'if':" REF ",'else':false,'$defs':{'D':@}}", WHOLE, NUMBER, NULL, "\"if\" has changed"},
        {"{'not':" REF ",'$defs':{'D':@}}", WHOLE, NUMBER, "\"not\" has changed", NULL},
        {"{'patternProperties':{'^a':" REF "},'$defs':{'D':@}}", WHOLE, NUMBER, NULL, TYPE},
        {"{'contains':" REF ",'$defs':{'D':@}}", WHOLE, NUMBER, NULL, "\"contains\""},
        {"{'propertyNames':" REF ",'$defs':{'D':{'maxLength':@}}}", "1", "2", NULL, "\"propertyNames\""},
        {"{'dependencies':{'a':" REF "},'$defs':{'D':{'required':[@]}}}", "'b'", "", NULL, "\"dependencies\""},
        {"{'$ref':'#/$defs/A/items','$defs':{'D':{},'A':{'$id':'a','items':" REF ",'$defs':{'D':@}}}}", WHOLE, NUMBER,
         NULL, TYPE},
        {"{" DRAFT_2020 "'items':{'$dynamicRef':'#d'},'$defs':{'D':{'$dynamicAnchor':'d','type':@}}}", "'integer'",
         "'number'", NULL, TYPE},
        {"{'if':true,'then':{'$ref':'#/$defs/a%20b'},'$defs':{'a b':{'type':@}}}", "'integer'", "'number'", NULL, TYPE},
        {"{'if':true,'then':{'$ref':'#/$defs/b'},'$defs':{'a':@}}", WHOLE, TEXT, "cannot follow", "cannot follow"},
        {"{'if':true,'then':{'$ref':'#/$defs/b'},'$defs':{'a':@}}", WHOLE, WHOLE, NULL, NULL},
        {"{" DRAFT_2020 "'prefixItems':[{'if':{'$ref':'#'},'unevaluatedItems':false}],'title':@}", "'a'", "'b'", NULL,
         NULL},
        /* B seems to fit while A is assumed to, in an alternative that then fails. */
        {"{'properties':{'x':{'anyOf':[{'$ref':'#/$defs/A'},true]},'y':{'$ref':'#/$defs/B'}},'$defs':{"
         "'A':{'properties':{'b':{'$ref':'#/$defs/B'},'n':@}},'B':{'items':{'$ref':'#/$defs/A'}}}}",
         WHOLE, NUMBER, NULL, "$.y[].n: "},
    };
    CHECK_ALL(SCHEMA_JSON, changes)
}

static void json_partly_open_objects_and_arrays(void **state)
{
    static const char *const patterns = "{'properties':{@},'patternProperties':{'^s_':" TEXT "},"
                                        "'additionalProperties':false}";
    static const char *const extended = "{" DRAFT_2020 "'allOf':[" REF "],'unevaluatedProperties':false,"
                                        "'$defs':{'D':{'properties':{@}}}}";
    const struct change changes[] = {
        {patterns, "", "'s_a':" TEXT, NULL, NULL},
        {patterns, "", "'s_a':{'maxLength':2}", "MAX_LENGTH_DECREASED $.s_a: ", NULL},
        {patterns, "", "'b':" WHOLE, NULL, CLOSED " $.b: "},
        {"{'patternProperties':{'^s_':" TEXT "@},'additionalProperties':false}", "", ",'^i_':" WHOLE, NULL, CLOSED},
        {"{'patternProperties':{'^s_':" TEXT "@},'additionalProperties':false}", "", ",'^i?s':" WHOLE, TYPE, CLOSED},
        {"{'properties':{@},'patternProperties':{'^(?!x)':" TEXT "},'additionalProperties':false}", "", "'a':" WHOLE,
         TYPE, CLOSED},
        {extended, "", "'a':" TEXT, NULL, CLOSED},
        {"{" DRAFT_2020 "'oneOf':[{'properties':{'a':@}},false],'unevaluatedProperties':false}", WHOLE, NUMBER, NULL,
         "SUM_TYPE_NARROWED"},
        {"{" DRAFT_2020 "'prefixItems':[" TEXT "@],'unevaluatedItems':" NUMBER "}", "", "," WHOLE, TYPE, NULL},
        {"{@'unevaluatedProperties':false}", DRAFT_7, DRAFT_2020, CLOSED, NULL},
    };
    CHECK_ALL(SCHEMA_JSON, changes)
}

static void json_every_keyword_counts(void **state)
{
    static const struct change changes[] = {
        {"{'type':'string'@}", "", ",'format':'date'", "\"format\" has changed", NULL},
        {"{'type':'string','format':@}", "'email'", "'date-time'", "\"format\" has changed", NULL},
        {"{'type':'string','format':@}", "'date'", "'date-time'", "KEYWORD_CHANGED", "KEYWORD_CHANGED"},
        {"{'type':'integer','format':@,'description':@,'x-owner':@}", "'int32'", "'int64'", NULL, NULL},
        {"{'maximum':@}", "'1'", "'2'", "KEYWORD_CHANGED", "KEYWORD_CHANGED"},
        {"{@}", "'maximum':1,'exclusiveMaximum':true", "'exclusiveMaximum':1", NULL, NULL},
        {"{@:1}", "'maximum'", "'exclusiveMaximum'", "EXCLUSIVE_MAXIMUM_DECREASED", NULL},
        {"{'contains':" TEXT ",'minContains':@}", "1", "2", "\"minContains\"", NULL},
        {"{" DRAFT_2020 "'contains':@,'minContains':0,'maxContains':1}", WHOLE, NUMBER, "\"contains\"", NULL},
        {"{'enum':[1,2]@}", "", ",'const':1", "ENUM_ARRAY_NARROWED", NULL},
        {"{'enum':[1.0],'type':'integer'@}", "", ",'maximum':0", "MAXIMUM_DECREASED", NULL},
        {"{'dependentRequired':{'a':[@]}}", "'b'", "'b','c'", "KEYWORD_CHANGED", NULL},
        {"{@}", "'type':['string','null']", "'oneOf':[{'type':'null'}," TEXT "]", NULL, NULL},
        {"{@:[" WHOLE "," NUMBER "]}", "'anyOf'", "'oneOf'", "COMBINED_TYPE_CHANGED", NULL},
        {"{@:[" WHOLE "," TEXT "]}", "'anyOf'", "'oneOf'", NULL, NULL},
        /* Confluent's two exceptions, and where they end. */
        {"{'oneOf':[" NUMBER "@]}", "", "," WHOLE, NULL, NULL},
        {"{'not':{'oneOf':[" NUMBER "@]}}", "", "," WHOLE, NULL, "\"not\""},
        {"{'properties':{'a':{'default':1}},'required':[@]}", "", "'a'", NULL, NULL},
        {"{'not':{'properties':{'a':{'default':1}},'required':[@]}}", "", "'a'", NULL, "\"not\""},
        /* Where Confluent's examples have other verdicts. */
        {"{'required':[@]}", "'a'", "'b'", "REQUIRED_ATTRIBUTE_ADDED", "REQUIRED_ATTRIBUTE_ADDED"},
        {"{'additionalItems':@}", "true", "false", NULL, NULL},
    };
    CHECK_ALL(SCHEMA_JSON, changes)
}

/* @head, @n times @item, and @tail. In @item, '<' becomes its index and '>' the next one. The caller frees it. */
static char *repeat(const char *head, const char *item, unsigned n, const char *tail)
{
    char *text;
    size_t size;
    FILE *out = open_memstream(&text, &size);

    fputs(head, out);
    for (unsigned i = 0; i < n; i++) {
        for (const char *p = item; *p != '\0'; p++) {
            if (*p == '<' || *p == '>') {
                fprintf(out, "%u", *p == '<' ? i : i + 1);
            } else {
                fputc(*p, out);
            }
        }
    }
    fputs(tail, out);
    assert_int_equal(fclose(out), 0);
    return text;
}

#define CHAIN "{'$ref':'#/$defs/0','$defs':{"
#define NEXT "{'$ref':'#/$defs/>'}"

static void json_annotations_change_freely(void **state)
{
    static const char *const places[] = {
        "{'type':'string'@}",
        "{'properties':{'a':{'type':'string'@}},'additionalProperties':false}",
        "{'properties':{'a':{'$ref':'#/$defs/a'@}},'$defs':{'a':{'type':'string'@}}}",
        "{'not':{'maxLength':3@}}",
        "{'if':{'maxLength':3@},'then':{'pattern':'a'@},'else':{'pattern':'b'@}}",
        "{'not':{'oneOf':[{'maxLength':3@},{'minLength':2@}]}}",
        "{'propertyNames':{'maxLength':3@},'contains':{'type':'string'@}}",
        ("{" DRAFT_2020 "'prefixItems':[{'type':'string'@}],'unevaluatedItems':{'type':'string'@}}"),
    };
    static const char *const annotations[] = {
        "",
        ",'format':'email'",
        ",'format':'uri-reference'",
        ",'contentMediaType':'text/html','contentEncoding':'base64'",
        ",'contentMediaType':'application/json','contentEncoding':'base32','contentSchema':{'type':'object'}",
        ",'title':'t','description':'d','$comment':'c','examples':['e'],'default':'d'",
        ",'deprecated':true,'readOnly':true,'writeOnly':true,'x-owner':'o'",
    };
    const size_t n = sizeof annotations / sizeof annotations[0];

    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        for (size_t k = 0; k < n * n; k++) {
            check(SCHEMA_JSON, &(struct change){places[i], annotations[k / n], annotations[k % n], NULL, NULL});
        }
    }
}

static void json_large_schemas_are_compared(void **state)
{
    char *patterns[] = {
        repeat("{'properties':{", "'p<':{'type':'string'},", 10000, "'z':@},'additionalProperties':false}"),
        repeat("{'items':@,'enum':[", "<,'v<',", 10000, "[]]}"),
        repeat("{'oneOf':[", "{'type':'object','properties':{'kind':{'const':<}}},", 300, "@]}"),
        repeat(CHAIN, "'<':{'properties':{'a':" NEXT ",'b':" NEXT ",'up':{'$ref':'#'}}},", 250, "'250':@}}"),
    };
    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++) {
        check(SCHEMA_JSON, &(struct change){patterns[i], WHOLE, NUMBER, NULL, TYPE});
        free(patterns[i]);
    }
}

static void json_comparisons_are_bounded(void **state)
{
    char *patterns[] = {
        repeat(CHAIN, "'<':{'items':" NEXT "},", 5000, "'5000':{'type':'@'}}}"),
        repeat(CHAIN, "'<':{'allOf':[" NEXT "," NEXT "]},", 60, "'60':{'type':'@'}}}"),
        repeat("{'patternProperties':{", "'a<':true,", 20000,
               "'b':true},'properties':{'@':{}},'additionalProperties':false}"),
    };
    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++) {
        struct schema *reader = parse(SCHEMA_JSON, patterns[i], "string");
        struct schema *writer = parse(SCHEMA_JSON, patterns[i], "number");
        struct schema_problems problems = {.n = 0};

        assert_int_equal(schema_compare(reader, writer, true, &problems), ERR_TOO_BIG);
        schema_problems_close(&problems);
        schema_free(reader);
        schema_free(writer);
        free(patterns[i]);
    }
}

#define DECIMAL "'logicalType':'decimal','precision':"

static void avro_values_keep_their_meaning(void **state)
{
    static const struct change changes[] = {
        {"{'type':'bytes'," DECIMAL "9,'scale':@}", "2", "4", "the scale of the decimal was 2 and is 4 now", "was 2"},
        {"{'type':'fixed','name':'F','size':8," DECIMAL "9@}", "", ",'scale':1", "scale", "scale"},
        {"{'type':'bytes'," DECIMAL "9@}", "", ",'scale':0", NULL, NULL},
        {"{'type':'bytes'," DECIMAL "@}", "9", "12", NULL, "the precision of the decimal was 9 and is 12 now"},
        {"['string',{'type':'bytes'," DECIMAL "9,'scale':@}]", "2", "4", "scale", "scale"},
        {"{'type':'bytes'," DECIMAL "@}", "9,'scale':2", "2,'scale':9", "new decimal is invalid", "scale"},
        {"{'type':'bytes'," DECIMAL "@,'scale':9}", "2", "12", NULL, "earlier decimal is invalid"},
        {"{'type':'bytes'," DECIMAL "2,'scale':9@}", "", ",'doc':''", NULL, NULL},
        {"@", "{'type':'bytes'," DECIMAL "9}", "'string'", "decimals and strings", "decimals and strings"},
        {"['null',@]", "{'type':'bytes'," DECIMAL "9}", "'string'", "decimals and strings", "decimals and strings"},
        {"@", "{'type':'bytes'," DECIMAL "9}", "'bytes'", NULL, NULL},
        {"{'type':'long','logicalType':'timestamp-@'}", "millis", "micros", "was timestamp-millis", "TYPE_MISMATCH"},
        {"@", "{'type':'int','logicalType':'date'}", "[{'type':'long','logicalType':'timestamp-millis'},'double']",
         "was date", "TYPE_MISMATCH"},
        {"{'type':'record','name':'R','fields':[{'name':'a','type':'int','default':0}@]}", "",
         ",{'name':'b','type':'int','aliases':['a']}", "several fields have \"a\"", NULL},
        {"{'type':'record','name':'R','fields':[@]}", "{'name':'a','type':'int','default':0}",
         "{'name':'b','type':'int','aliases':['a']},{'name':'c','type':'int','aliases':['a']}", "several fields", NULL},
        {"{'type':'long'@}", "", ",'logicalType':'timestamp-millis'", NULL, NULL},
    };
    CHECK_ALL(SCHEMA_AVRO, changes)
}

#define PROTO3 "syntax='proto3';message M{@}"
#define MOVED "FIELD_MOVED_TO_EXISTING_ONEOF"

static void protobuf_fields_are_not_lost(void **state)
{
    static const struct change changes[] = {
        {PROTO3, "bool a=1;oneof x{bool b=2;}", "oneof y{bool a=1;bool b=2;}", MOVED " M.a", NULL},
        {PROTO3, "oneof x{bool a=1;}oneof y{bool b=2;}", "oneof z{bool a=1;bool b=2;}", MOVED, NULL},
        {PROTO3, "oneof x{bool a=1;bool b=2;}oneof y{bool c=3;}", "oneof x{bool a=1;}oneof y{bool b=2;bool c=3;}",
         MOVED, MOVED},
        {PROTO3, "oneof x{bool a=1;bool b=2;}", "oneof y{bool a=1;}", "ONEOF_FIELD_REMOVED", NULL},
        {PROTO3, "oneof x{bool a=1;bool b=2;}", "oneof y{bool a=1;bool b=2;}", NULL, NULL},
        {PROTO3, "oneof x{bool a=1;bool b=2;}", "", NULL, NULL},
        {PROTO3, "map<int32,bool> a=1;", "message AEntry{int32 key=1;string value=2;}repeated AEntry a=1;",
         "FIELD_SCALAR_KIND_CHANGED", "FIELD_SCALAR_KIND_CHANGED"},
        {"syntax='proto2';message M{@ string a=1;}", "optional", "required", "REQUIRED_FIELD_ADDED", NULL},
    };
    CHECK_ALL(SCHEMA_PROTOBUF, changes)
}

static void changes_that_misread_records_are_refused(void **state)
{
    static const struct {
        enum schema_format format;
        const char *pattern, *old, *new;
    } changes[] = {
        {SCHEMA_AVRO, "{'type':'long','logicalType':'timestamp-@'}", "millis", "micros"},
        {SCHEMA_AVRO, "['null',{'type':'bytes','logicalType':'decimal','precision':9,'scale':@}]", "2", "3"},
        {SCHEMA_AVRO, "{'type':'record','name':'R','fields':[{'name':'a','type':'int'}@]}", "",
         ",{'name':'b','type':'int','aliases':['a']}"},
        {SCHEMA_AVRO, "'@'", "int", "string"},
        {SCHEMA_PROTOBUF, "syntax='proto2';message M{@ string a=1;}", "optional", "required"},
        {SCHEMA_PROTOBUF, PROTO3, "oneof x{bool a=1;}oneof y{bool b=2;}", "oneof x{bool a=1;bool b=2;}"},
        {SCHEMA_PROTOBUF, PROTO3, "oneof x{bool a=1;bool b=2;}", "oneof y{bool a=1;}"},
        {SCHEMA_PROTOBUF, PROTO3, "oneof x{bool a=1;}bool b=2;", "oneof x{bool a=1;bool b=2;}"},
        {SCHEMA_PROTOBUF, PROTO3, "bool a=1;", "string a=1;"},
        {SCHEMA_JSON, "{'properties':{'a':{'type':'string'@}}}", "", ",'format':'date'"},
        {SCHEMA_JSON, "{'$ref':'#/$defs/a','$defs':{'a':{}},'type':'@'}", "string", "integer"},
        {SCHEMA_JSON, "{'properties':{'a':{'type':'@'}}}", "string", "integer"},
    };

    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        struct schema *was = parse(changes[i].format, changes[i].pattern, changes[i].old);
        struct schema *is = parse(changes[i].format, changes[i].pattern, changes[i].new);
        struct schema_problems problems = {0};

        assert_int_equal(schema_compare(is, was, true, &problems), 0);
        if (problems.n == 0) {
            fail_msg("change %zu is accepted", i);
        }
        schema_problems_close(&problems);
        schema_free(was);
        schema_free(is);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(json_references_are_followed_everywhere),
        cmocka_unit_test(json_partly_open_objects_and_arrays),
        cmocka_unit_test(json_every_keyword_counts),
        cmocka_unit_test(json_annotations_change_freely),
        cmocka_unit_test(json_large_schemas_are_compared),
        cmocka_unit_test(json_comparisons_are_bounded),
        cmocka_unit_test(avro_values_keep_their_meaning),
        cmocka_unit_test(protobuf_fields_are_not_lost),
        cmocka_unit_test(changes_that_misread_records_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
