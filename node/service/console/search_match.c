#include "node/service/console/search_match.h"

#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/units.h"
#include "proto/schema/decimal.h"

#define OPERATORS "=!<>"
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

/* The value at the path that @condition begins with. It is empty if there is none. With @skip_branches, a name that
 * @json lacks is taken for that of a union's branch. */
static struct text find_field(const char *condition, struct text json, bool skip_branches)
{
    const char *sign = condition + strcspn(condition, OPERATORS);

    for (const char *name = condition; name < sign; name += strcspn(name, "." OPERATORS) + 1) {
        struct text member = json;

        if (enter(&member, name, strcspn(name, "." OPERATORS))) {
            json = member;
        } else if (!skip_branches) {
            return (struct text){json.at, json.at};
        }
    }
    return take_value(&json);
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

/* The field from @typed if there is one, otherwise from @json. */
static struct text find_comparable(const char *condition, const char *wanted, struct text json, const char *typed)
{
    struct text all;
    struct text value;

    if (typed == NULL) {
        return find_field(condition, json, false);
    }
    all = (struct text){typed, typed + strlen(typed)};
    value = find_field(condition, all, false);
    if (size_of(value) == 0 && size_of(find_field(condition, json, false)) > 0) {
        value = find_field(condition, all, true);
    }
    return choose_form(value, wanted);
}

static bool field_holds(const char *condition, struct text json, const char *typed)
{
    const char *sign = condition + strcspn(condition, OPERATORS);
    bool is_range = *sign == '<' || *sign == '>';
    const char *wanted = *sign == '\0' ? sign : sign + (*sign != '=' && sign[1] == '=' ? 2 : 1);
    struct text value = find_comparable(condition, wanted, json, typed);
    int order;

    if (size_of(value) == 0 || *sign == '\0') {
        return size_of(value) > 0;
    }
    if (is_string(value)) { /* Protobuf's JSON has large numbers in quotes */
        if (!(is_range && compare_numbers((struct text){value.at + 1, value.end - 1}, wanted, &order)) &&
            !compare_times(value, wanted, &order)) {
            order = compare_string(value, wanted, strlen(wanted));
        }
    } else if (!compare_numbers(value, wanted, &order)) {
        if (is_range) {
            return false;
        }
        order = compare_bytes(value.at, size_of(value), wanted, strlen(wanted));
    }
    return *sign == '!' ? order != 0 : order == 0 ? wanted[-1] == '=' : *sign == (order < 0 ? '<' : '>');
}

/* ---- records ---- */

static bool contains_all(const uint8_t *bytes, int32_t length, const ProtobufCBinaryData *parts, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (length < 0 || (parts[i].len > 0 && memmem(bytes, (size_t)length, parts[i].data, parts[i].len) == NULL)) {
            return false;
        }
    }
    return true;
}

static bool equals(const uint8_t *bytes, int32_t length, const uint8_t *wanted, size_t size)
{
    return (size_t)length == size && compare_bytes(bytes, size, wanted, size) == 0;
}

static bool has_header(struct record r, ProtobufCBinaryData wanted)
{
    const uint8_t *sign = wanted.len > 0 ? memchr(wanted.data, '=', wanted.len) : NULL;
    size_t name = sign != NULL ? (size_t)(sign - wanted.data) : wanted.len;
    struct record_header h;

    while (record_header_next(&r, &h)) {
        if (equals(h.key, h.key_length, wanted.data, name) &&
            (sign == NULL || equals(h.value, h.value_length, sign + 1, wanted.len - name - 1))) {
            return true;
        }
    }
    return false;
}

bool search_matches_frame(const SearchRequest *s, const struct record *r)
{
    bool ok = (s->since_ms == 0 || r->timestamp >= s->since_ms) && (s->until_ms == 0 || r->timestamp <= s->until_ms);

    for (size_t i = 0; ok && i < s->n_header; i++) {
        ok = has_header(*r, s->header[i]);
    }
    return ok;
}

bool search_matches_key(const SearchRequest *s, const struct record *r)
{
    bool ok = s->n_key == 0;

    for (size_t i = 0; !ok && i < s->n_key; i++) {
        ok = equals(r->key, r->key_length, s->key[i].data, s->key[i].len);
    }
    return ok && contains_all(r->key, r->key_length, s->key_contains, s->n_key_contains);
}

bool search_matches_value(const SearchRequest *s, const struct record *r, const char *typed)
{
    const char *value = (const char *)r->value;
    bool ok = contains_all(r->value, r->value_length, s->value_contains, s->n_value_contains);

    for (size_t i = 0; ok && i < s->n_field; i++) {
        ok = r->value_length > 0 && field_holds(s->field[i], (struct text){value, value + r->value_length}, typed);
    }
    return ok;
}

size_t search_conditions(const SearchRequest *s)
{
    return s->n_key + s->n_key_contains + s->n_value_contains + s->n_header + s->n_field;
}

const char *search_fault(const SearchRequest *s)
{
    SearchRequest texts = *s;

    texts.cursor = NULL;
    texts.n_partition = 0;
    if (search_conditions(s) > SEARCH_CONDITIONS_MAX ||
        protobuf_c_message_get_packed_size(&texts.base) > SEARCH_TEXTS_MAX_BYTES) {
        return "a search may have 16 conditions, with 8 kB in all";
    }
    for (size_t i = 0; i < s->n_field; i++) {
        const char *sign = s->field[i] + strcspn(s->field[i], OPERATORS);

        if (sign == s->field[i] || sign[-1] == ' ' || (*sign == '!' && sign[1] != '=') || strncmp(sign, "==", 2) == 0) {
            return "a condition on a field is its path, such as items.0.price, perhaps with =, !=, <, <=, > or >= and "
                   "a value, without spaces or quotes";
        }
    }
    if (s->since_ms < 0 || s->until_ms < 0 || s->from_offset < -1 || s->before_offset < 0) {
        return "times and offsets must not be negative";
    }
    return s->until_ms > 0 && s->until_ms < s->since_ms ? "the time \"until\" is before the time \"since\"" : NULL;
}
