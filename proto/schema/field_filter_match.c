/* Matches JSON values with a parsed filter. */
#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/units.h"
#include "proto/schema/decimal.h"
#include "proto/schema/field_filter_internal.h"
#include "proto/schema/field_regex.h"

#define TIME_SIZE 48
#define NUMBER_SIZE (DECIMAL_DIGITS_MAX + 24) /* with the signs, the point and the exponent */

struct text {
    const char *at;
    const char *end;
};

static size_t size_of(struct text t)
{
    return (size_t)(t.end - t.at);
}

static int compare_bytes(const void *a, size_t a_size, const void *b, size_t b_size)
{
    size_t common = a_size < b_size ? a_size : b_size;
    int order = common > 0 ? memcmp(a, b, common) : 0;

    return order != 0 ? order : (a_size > b_size) - (a_size < b_size);
}

/* ---- a field of JSON. It is found without building a tree, which would take 50 times the record's memory ---- */

static void skip_blanks(struct text *t)
{
    while (t->at < t->end && isspace((uint8_t)*t->at)) {
        t->at++;
    }
}

static bool take(struct text *t, char c)
{
    skip_blanks(t);
    if (t->at == t->end || *t->at != c) {
        return false;
    }
    t->at++;
    return true;
}

/* The next value with all that it contains. It is empty if there is none. */
static struct text take_value(struct text *t)
{
    bool quoted = false;
    size_t depth = 0;
    const char *begin;

    skip_blanks(t);
    for (begin = t->at; t->at < t->end; t->at++) {
        char c = *t->at;

        if (quoted) {
            t->at += c == '\\' && t->at + 1 < t->end;
            quoted = c != '"';
        } else if (depth == 0 && (c == ',' || c == ':' || c == '}' || c == ']' || isspace((uint8_t)c))) {
            break;
        } else {
            quoted = c == '"';
            depth += c == '{' || c == '[';
            depth -= c == '}' || c == ']';
        }
    }
    return (struct text){begin, quoted || depth > 0 ? begin : t->at};
}

static bool is_string(struct text value)
{
    return size_of(value) >= 2 && *value.at == '"';
}

static int compare_string(struct text string, const char *wanted, size_t size)
{
    json_t *plain;
    int order;

    if (memchr(string.at, '\\', size_of(string)) == NULL) {
        return compare_bytes(string.at + 1, size_of(string) - 2, wanted, size);
    }
    plain = json_loadb(string.at, size_of(string), JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    order = plain != NULL ? compare_bytes(json_string_value(plain), json_string_length(plain), wanted, size) : 1;
    json_decref(plain);
    return order;
}

/* Move @t from an object or an array to its member @name. */
static bool enter(struct text *t, const char *name, size_t size)
{
    if (take(t, '[')) {
        unsigned long index = strtoul(name, NULL, 10);

        while (index > 0 && size_of(take_value(t)) > 0 && take(t, ',')) {
            index--;
        }
        return index == 0 && strspn(name, "0123456789") == size;
    }
    for (bool more = take(t, '{'); more; more = size_of(take_value(t)) > 0 && take(t, ',')) {
        struct text key = take_value(t);

        if (!is_string(key) || !take(t, ':')) {
            return false;
        }
        if (compare_string(key, name, size) == 0) {
            return true;
        }
    }
    return false;
}

/* ---- comparisons ---- */

/* Compares without rounding. False: one of them is not a number. */
static bool compare_numbers(struct text value, const char *wanted, int *order)
{
    char copy[NUMBER_SIZE];
    struct decimal a;
    struct decimal b;

    if (size_of(value) >= sizeof copy) {
        return false;
    }
    memcpy(copy, value.at, size_of(value));
    copy[size_of(value)] = '\0';
    if (strlen(copy) != size_of(value) || !decimal_parse(copy, &a) || !decimal_parse(wanted, &b)) {
        return false;
    }
    *order = decimal_compare(&a, &b);
    return true;
}

/* Compares a time in ISO 8601, as Avro's dates and timestamps are shown, with a @wanted one in any form. False: they
 * must be compared as text, as must two times of the same length within one millisecond. */
static bool compare_times(struct text string, const char *wanted, int *order)
{
    char copy[TIME_SIZE] = "";
    int64_t a_ms, b_ms;
    bool zoned;

    if (size_of(string) < sizeof "2026-03-01" + 1 || size_of(string) > sizeof copy || string.at[5] != '-' ||
        !units_time(memcpy(copy, string.at + 1, size_of(string) - 2), &a_ms, &zoned) ||
        !units_time(wanted, &b_ms, &zoned)) {
        return false;
    }
    *order = (a_ms > b_ms) - (a_ms < b_ms);
    return *order != 0 || strlen(wanted) != size_of(string) - 2;
}

/* Of an Avro date or time, which is a number followed by a string, returns the part that is comparable to @wanted. */
static struct text choose_form(struct text value, const char *wanted)
{
    bool is_number = size_of(value) > 0 && (isdigit((uint8_t)*value.at) || *value.at == '-');
    const char *quote = is_number ? memchr(value.at, '"', size_of(value)) : NULL;
    struct decimal number;

    if (quote == NULL) {
        return value;
    }
    return decimal_parse(wanted, &number) ? (struct text){value.at, quote} : (struct text){quote, value.end};
}

/* False: they have no order, and can only be equal or not. */
static bool compare(struct text value, const char *wanted, bool is_range, int *order)
{
    if (is_string(value)) { /* Protobuf's JSON has large numbers in quotes */
        if (!(is_range && compare_numbers((struct text){value.at + 1, value.end - 1}, wanted, order)) &&
            !compare_times(value, wanted, order)) {
            *order = compare_string(value, wanted, strlen(wanted));
        }
        return true;
    }
    if (compare_numbers(value, wanted, order)) {
        return true;
    }
    *order = compare_bytes(value.at, size_of(value), wanted, strlen(wanted));
    return false;
}

static bool begins_like_number(const char *text)
{
    return isdigit((uint8_t)text[*text == '-' || *text == '+']);
}

/* Whether a comparison with @wanted is meaningful. Text can be equal to anything, but has no order with a number. */
static bool is_comparable(struct text value, const char *wanted, bool is_range)
{
    int order;

    if (is_string(value)) {
        const struct text content = {value.at + 1, value.end - 1};

        if (!is_range || *wanted == '\0') {
            return true;
        }
        return compare_numbers(content, "0", &order) ? compare_numbers(content, wanted, &order)
                                                     : begins_like_number(content.at) == begins_like_number(wanted);
    }
    if (compare_numbers(value, wanted, &order)) {
        return true;
    }
    if (is_range || strcmp(wanted, "null") == 0 || *wanted == '\0') {
        return !is_range;
    }
    if (*value.at == 't' || *value.at == 'f') {
        return strcmp(wanted, "true") == 0 || strcmp(wanted, "false") == 0;
    }
    return (*value.at == '{' || *value.at == '[') && *wanted == *value.at;
}

/* In the content of a string, or in the JSON of any other value. */
static bool finds(const struct field_regex *regex, struct text value)
{
    json_t *plain;
    bool found;

    if (!is_string(value)) {
        return field_regex_finds(regex, value.at, size_of(value));
    }
    if (memchr(value.at, '\\', size_of(value)) == NULL) {
        return field_regex_finds(regex, value.at + 1, size_of(value) - 2);
    }
    plain = json_loadb(value.at, size_of(value), JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    found = plain != NULL && field_regex_finds(regex, json_string_value(plain), json_string_length(plain));
    json_decref(plain);
    return found;
}

/* The result of a condition is a set of these. */
enum { FOUND = 1, EQUAL = 2, HOLDS = 4, COMPARABLE = 8 };

static unsigned test_field(const struct filter_condition *c, struct text value, bool typed)
{
    bool is_range = c->op >= FILTER_LESS;
    unsigned result = FOUND;
    bool holds;
    int order;

    if (c->op == FILTER_EXISTS) {
        return FOUND | COMPARABLE | EQUAL | HOLDS;
    }
    if (c->regex != NULL) {
        bool found = finds(c->regex, typed ? choose_form(value, "") : value);

        return FOUND | COMPARABLE | (found ? EQUAL : 0) | (found == (c->op == FILTER_MATCHES) ? HOLDS : 0);
    }
    value = typed ? choose_form(value, c->value) : value;
    result |= is_comparable(value, c->value, is_range) ? COMPARABLE : 0;
    if (!compare(value, c->value, is_range, &order) && is_range) {
        return result;
    }
    if (order == 0) {
        holds = c->op == FILTER_EQUAL || c->op == FILTER_LESS_OR_EQUAL || c->op == FILTER_GREATER_OR_EQUAL;
    } else if (order < 0) {
        holds = c->op == FILTER_NOT_EQUAL || c->op == FILTER_LESS || c->op == FILTER_LESS_OR_EQUAL;
    } else {
        holds = c->op == FILTER_NOT_EQUAL || c->op == FILTER_GREATER || c->op == FILTER_GREATER_OR_EQUAL;
    }
    return result | (order == 0 ? EQUAL | COMPARABLE : 0) | (holds ? HOLDS : 0);
}

/* ---- paths ---- */

enum form {
    AS_SHOWN,
    TYPED,
    TYPED_WITHOUT_BRANCHES /* a name that the value lacks is taken for that of a union's branch */
};

static unsigned walk(const struct filter_condition *c, const struct filter_step *step, struct text json, enum form form)
{
    unsigned result = 0;

    for (; step != NULL && step->name != NULL; step = step->next) {
        struct text member = json;

        if (enter(&member, step->name, strlen(step->name))) {
            json = member;
        } else if (form != TYPED_WITHOUT_BRANCHES) {
            return 0;
        }
    }
    if (step == NULL) {
        struct text value = take_value(&json);

        return size_of(value) > 0 ? test_field(c, value, form != AS_SHOWN) : 0;
    }
    for (bool more = take(&json, '['); more; more = take(&json, ',')) {
        result |= walk(c, step->next, take_value(&json), form);
    }
    return result;
}

static unsigned test_path(const struct filter_condition *c, const struct filter_step *path, const struct field_value *v)
{
    const struct text json = {v->json, v->json + v->size};
    struct text typed;
    unsigned result;

    if (v->typed == NULL || (v->typed_is_padded && c->op == FILTER_EXISTS)) {
        return walk(c, path, json, AS_SHOWN);
    }
    typed = (struct text){v->typed, v->typed + strlen(v->typed)};
    result = walk(c, path, typed, TYPED);
    if (result == 0 && walk(c, path, json, AS_SHOWN) != 0) {
        result = walk(c, path, typed, TYPED_WITHOUT_BRANCHES);
    }
    return result;
}

/* "value." stands for the record's value, unless that has a field of this name. */
static bool has_value_prefix(const struct filter_step *path, const struct field_value *v)
{
    struct text json = {v->json, v->json + v->size};

    return path != NULL && path->next != NULL && path->name != NULL && strcmp(path->name, "value") == 0 &&
           !enter(&json, "value", strlen("value"));
}

static unsigned test_condition(const struct filter_condition *c, struct field_value *v)
{
    unsigned result = test_path(c, c->path, v);

    if (result == 0 && has_value_prefix(c->path, v)) {
        result = test_path(c, c->path->next, v);
    }
    return result;
}

/* ---- filters ---- */

/* While a condition of @bits has not been seen, it is tested even if the result does not depend on it. */
static bool test_node(const struct filter_node *node, uint64_t bits, struct field_value *v, uint64_t *seen)
{
    bool left;
    bool right;

    if (node->kind == FILTER_CONDITION) {
        const struct filter_condition *c = node->condition;
        unsigned result = test_condition(c, v);

        *seen |= (result & (c->doubtful ? EQUAL : FOUND)) != 0 ? c->bit : 0;
        *seen |= (result & COMPARABLE) != 0 ? c->comparable_bit : 0;
        v->lacks_field |= result == 0;
        return (result & HOLDS) != 0;
    }
    left = test_node(node->left, bits, v, seen);
    if (node->kind == FILTER_NOT) {
        return !left;
    }
    if (left == (node->kind == FILTER_OR) && (*seen & bits) == bits) {
        return left;
    }
    right = test_node(node->right, bits, v, seen);
    return node->kind == FILTER_OR ? left || right : left && right;
}

/* A quick test: it does not look inside objects and arrays, except that their brackets must be closed. */
static bool is_json(const char *text, size_t size)
{
    struct text all = {text, text + size};
    struct text value = take_value(&all);
    int order;

    skip_blanks(&all);
    if (size_of(value) == 0 || all.at != all.end) {
        return false;
    }
    return *value.at == '{' || *value.at == '[' || is_string(value) || compare_numbers(value, "0", &order) ||
           compare_bytes(value.at, size_of(value), "true", 4) == 0 ||
           compare_bytes(value.at, size_of(value), "false", 5) == 0 ||
           compare_bytes(value.at, size_of(value), "null", 4) == 0;
}

/* A value that is not JSON, or is cut off, matches by the fields that can be read, but never a negation. */
bool field_filter_matches(const struct field_filter *f, struct field_value *value, uint64_t *seen)
{
    bool matches = true;

    value->lacks_field = false;
    for (const struct filter_clause *c = f->clauses; c < f->clauses + f->n_clauses; c++) {
        if (matches || (*seen & c->bits) != c->bits) {
            matches &= test_node(c->root, c->bits, value, seen);
        }
    }
    value->is_not_json = (value->lacks_field || f->has_negation) && !is_json(value->json, value->size);
    *seen |= value->is_not_json ? 0 : FILTER_SEEN_ANY;
    return matches && !(value->is_not_json && f->has_negation);
}

bool field_value_is_string(const char *json, size_t size, const void *wanted, size_t wanted_size)
{
    const struct text value = {json, json + size};

    return is_string(value) && compare_string(value, wanted, wanted_size) == 0;
}
