/* The syntax of field filters, their errors and their warnings. tests/unit/node/http/test_console.c compares values. */
#include <stdio.h>
#include <string.h>

#include "proto/schema/field_filter.h"
#include "tests/unit/proto/base/check.h"

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

static const char order[] =
    "{\"amount\":900,\"status\":\"PAID\",\"paid\":true,\"state\":\"OR\",\"or\":1,\"first name\":\"Ann\",\"a.b\":2,"
    "\"note\":\"it's "
    "\\\"ok\\\"\",\"o\":{\"n\":null},\"items\":[{\"sku\":\"A1\",\"n\":[1]},{\"sku\":\"b22\",\"n\":[5]}]}";

struct outcome {
    bool matches;
    char error[ERRMSG_SIZE];
    char warning[ERRMSG_SIZE]; /* the last one */
};

static struct outcome run(const char *text, const char *json)
{
    struct field_value value = {.json = json, .size = strlen(json)};
    struct field_filter *f = NULL;
    struct outcome out = {0};
    uint64_t seen = 0;

    if (field_filter_parse(&text, 1, &f, out.error) == 0 && field_filter_compile(f, out.error) == 0) {
        out.matches = field_filter_matches(f, &value, &seen);
        for (unsigned i = 0; i < FIELD_FILTER_CONDITIONS_MAX; i++) {
            (void)field_filter_warning(f, seen, i, out.warning);
        }
    }
    field_filter_free(f);
    return out;
}

static void expect(const char *text, const char *json, bool matches)
{
    struct outcome out = run(text, json);

    if (out.matches != matches || out.error[0] != '\0') {
        fail_msg("%s on %s: matches is %d. %s", text, json, out.matches, out.error);
    }
}

static void connectives_and_spellings(void **state)
{
    static const char *const yes[] = {"amount>100 and status=PAID",
                                      "amount>100&&status=PAID",
                                      "amount > 100 AND status == 'PAID'",
                                      " status === \"PAID\" ",
                                      "status=NEW or status=PAID",
                                      "status=NEW||amount>=900",
                                      "paid=true or amount<5 and status=NEW",
                                      "(status=NEW or status=PAID)and(amount<>5)",
                                      "amount>100 and paid",
                                      "status=PAID and .paid",
                                      "status=PAID and exists(o.n)",
                                      "paid and amount",
                                      "not status=NEW && !(amount<5) && !coupon",
                                      "state=OR and or=1",
                                      "(state = OR)",
                                      "first name = Ann and o.n=null",
                                      "note=\"it's \\\"ok\\\"\"",
                                      "note='it\\'s \"ok\"'",
                                      "status=\"\\u0050AID\""};
    static const char *const no[] = {"amount>1000 and status=PAID",
                                     "amount>100 and status=NEW",
                                     "status!=\"PAID\"",
                                     "status != PAID or amount<900",
                                     "(paid=true or amount<5) and status=NEW",
                                     "amount>100 and coupon",
                                     "not (status=PAID)",
                                     "status='PAID or amount>1'",
                                     "status=''"};

    for (size_t i = 0; i < COUNT(yes); i++) {
        expect(yes[i], order, true);
    }
    for (size_t i = 0; i < COUNT(no); i++) {
        expect(no[i], order, false);
    }
    expect("not a=1", "plain text", false);
}

static void paths_and_regular_expressions(void **state)
{
    static const char *const yes[] = {
        "$.status=PAID",        ".status=PAID",    "value.status=PAID",    ".value.items[1].sku=b22",
        "$['a.b']=2",           ".\"a.b\"=2",      "[\"first name\"]=Ann", "items.[0].sku=A1",
        "items[*].sku=b22",     "items[].n[]>4",   "items.*.sku!=A1",      "$.o",
        "status=~^PA",          "status ~ 'A.D$'", "status =~ /paid/i",    "status matches \"^(NEW|PAID)$\"",
        "status!~^N",           "amount=~^9\\d+$", "note=~'\"ok\"$'",      "(items[*].sku=~^[a-z](2|3)+) and paid",
        "amount=~\"\\\\d{3}\"", "$=~PAID"};
    static const char *const no[] = {"$.status=NEW",   "items[2]",     "items[*].sku=c", "o[*]",   "status=~^AID",
                                     "status=~/paid/", "status!~PAID", "coupon!~x",      "$.a.b=2"};

    for (size_t i = 0; i < COUNT(yes); i++) {
        expect(yes[i], order, true);
    }
    for (size_t i = 0; i < COUNT(no); i++) {
        expect(no[i], order, false);
    }
}

/* A filter, a value that it matches, and a similar one that it does not. */
static void odd_names_and_values(void **state)
{
    static const char *const cases[][3] = {
        {"t=war and peace", "{\"t\":\"war and peace\"}", "{\"t\":\"war\",\"peace\":1}"},
        {"t=all or nothing", "{\"t\":\"all or nothing\"}", "{\"t\":\"all\"}"},
        {"t!=war and peace", "{\"t\":\"war\"}", "{\"t\":\"war and peace\"}"},
        {"t>war and peace", "{\"t\":\"war is over\"}", "{\"t\":\"war 1\",\"peace\":1}"},
        {"t=1 or more", "{\"t\":\"1 or more\"}", "{\"t\":1}"},
        {"q='a=1&&b=2'", "{\"q\":\"a=1&&b=2\"}", "{\"q\":\"a=1\"}"},
        {"t=a && b", "{\"t\":\"a && b\"}", "{\"t\":\"a\",\"b\":1}"},
        {"t='Ann '", "{\"t\":\"Ann \"}", "{\"t\":\"Ann\"}"},
        {"t=' '", "{\"t\":\" \"}", "{\"t\":\"\"}"},
        {"t!=", "{\"t\":\"x\"}", "{\"t\":\"\"}"},
        {"t>''", "{\"t\":\"x\"}", "{\"t\":\"\"}"},
        {"t='\"x\"'", "{\"t\":\"\\\"x\\\"\"}", "{\"t\":\"y\"}"},
        {"t=O'Brien (Jr)", "{\"t\":\"O'Brien (Jr)\"}", "{\"t\":\"O\"}"},
        {"t=\"'tis\"", "{\"t\":\"'tis\"}", "{\"t\":\"tis\"}"},
        {"t=':)'", "{\"t\":\":)\"}", "{\"t\":\":\"}"},
        {"t='this and'", "{\"t\":\"this and\"}", "{\"t\":\"this\"}"},
        {"dir='~/tmp'", "{\"dir\":\"~/tmp\"}", "{\"dir\":\"/var/tmp\"}"},
        {"value.n=1", "{\"value\":{\"n\":1}}", "{\"value\":{},\"n\":1}"},
        {"$ref=1", "{\"$ref\":1}", "{\"ref\":1}"},
        {"['a[0]']=1", "{\"a[0]\":1}", "{\"a[0]\":2,\"a\":[1]}"},
        {"price (usd)>5", "{\"price (usd)\":6}", "{\"price (usd)\":5}"},
        {"['terms and fees']=1", "{\"terms and fees\":1}", "{\"terms and fees\":2,\"terms\":1,\"fees\":1}"},
        {"exists(first name)", "{\"first name\":1}", "{\"first\":1}"}};

    for (size_t i = 0; i < COUNT(cases); i++) {
        expect(cases[i][0], cases[i][1], true);
        assert_true(run(cases[i][0], cases[i][1]).warning[0] == '\0' || strpbrk(cases[i][0], "!>") != NULL);
        if (run(cases[i][0], cases[i][2]).matches) {
            fail_msg("%s matches %s", cases[i][0], cases[i][2]);
        }
    }
}

static void errors_have_a_position_and_a_cause(void **state)
{
    static const char *const cases[][2] = {{"", "1: expected a condition"},
                                           {"=1", "1: expected the name"},
                                           {"amount>100 and", "15: expected a condition"},
                                           {"status=PAID ||", "15: expected a condition"},
                                           {"and a=1", "1: expected a condition"},
                                           {"a=1 or or b=2", "8: expected a condition"},
                                           {"a= and b=2", "4: expected a value"},
                                           {"t=Ann ", "6: the value ends with a space"},
                                           {"t= ", "4: expected a value"},
                                           {"t='tis", "3: the closing quote"},
                                           {"t=:)", "4: this \")\" closes nothing"},
                                           {"t=this and", "11: expected a condition"},
                                           {"dir=~/tmp", "6: the closing \"/\""},
                                           {"first name", "7: expected =, !="},
                                           {"amount>", "8: expected a value"},
                                           {"(amount>100", "12: expected \")\""},
                                           {"amount>100)", "11: unexpected character"},
                                           {"status=PAID)", "12: this \")\" closes nothing"},
                                           {"amount>>100", "8: unexpected character"},
                                           {"amount=>100", "8: unknown operator"},
                                           {"amount>100 status=PAID", "18: unexpected character"},
                                           {"ü=\"PAID", "3: the closing quote"},
                                           {"status='PAID' amount>1", "15: expected an operator"},
                                           {"status in (NEW,PAID)", "8: expected =, !="},
                                           {"$..sku=1", "3: expected the name"},
                                           {"items[-1].sku=1", "7: expected \"]\""},
                                           {"status=~[", "9: invalid regular expression: missing ]"},
                                           {"status=~'(\\pL{50}){50}'", "9: invalid regular expression"},
                                           {"a[][][][][][][][][]>1", "1: a path may have at most 8"},
                                           {"!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!a", "33: the conditions are nested"}};
    char many[FIELD_FILTER_CONDITIONS_MAX * sizeof "a=1||" + sizeof "a=1"];
    char *end = many;

    for (size_t i = 0; i < COUNT(cases); i++) {
        struct outcome out = run(cases[i][0], order);
        const char *position = strstr(out.error, "at position ");

        if (position == NULL || strncmp(position + strlen("at position "), cases[i][1], strlen(cases[i][1])) != 0) {
            fail_msg("%s: %s", cases[i][0], out.error);
        }
    }
    for (unsigned i = 0; i <= FIELD_FILTER_CONDITIONS_MAX; i++) {
        end = stpcpy(end, i > 0 ? "||a=1" : "a=1");
    }
    assert_non_null(strstr(run(many, order).error, "at most 63 conditions"));
    expect(many + strlen("a=1||"), "{\"a\":1}", true);
}

static void mistakes_get_a_warning(void **state)
{
    assert_string_equal(run("status=NEW and amount>1", order).warning, "");
    assert_string_equal(run("status=PAID or $.amuont>1", order).warning,
                        "no record that was checked has the field \"$.amuont\"");
    assert_non_null(strstr(run("status=NEW or PAID", order).warning, "has \"NEW or PAID\" in the field \"status\""));
    assert_non_null(strstr(run("status=PAID, amount>1", order).warning, "If you did not mean one value"));
    assert_non_null(strstr(run("status=PA*", order).warning, "If you did not mean one value"));
}

static void comparisons_of_other_types_get_a_warning(void **state)
{
    static const char *const odd[] = {"amount>$100", "amount<1k", "amount>abc", "amount=1k", "amount!=$9", "paid=yes",
                                      "paid>0",      "o>1",       "status>100", "items=A1",  "o.n<1"};
    static const char *const sound[] = {"amount>1e9", "amount=null", "status=5", "status>A", "paid=false", "o=~x"};

    for (size_t i = 0; i < COUNT(odd); i++) {
        assert_non_null(strstr(run(odd[i], order).warning, "have the type of"));
    }
    for (size_t i = 0; i < COUNT(sound); i++) {
        assert_string_equal(run(sound[i], order).warning, "");
    }
    assert_non_null(strstr(run("status=NEW and amount<1k", order).warning, "have the type of \"1k\""));
    assert_non_null(strstr(run("n<1k", "{\"n\":\"500\"}").warning, "have the type of"));
    assert_non_null(strstr(run("t>today", "{\"t\":\"2026-03-01\"}").warning, "have the type of"));
    assert_string_equal(run("t>2026", "{\"t\":\"2026-03-01\"}").warning, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(connectives_and_spellings), cmocka_unit_test(paths_and_regular_expressions),
        cmocka_unit_test(odd_names_and_values),      cmocka_unit_test(errors_have_a_position_and_a_cause),
        cmocka_unit_test(mistakes_get_a_warning),    cmocka_unit_test(comparisons_of_other_types_get_a_warning),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
