/* Turns JSON into Avro's binary records. The value of a union may stand alone, or be wrapped in an object with the name
 * of its type, as in Avro's own JSON encoding. If both readings fit, Avro's applies. */
#include <ctype.h>
#include <math.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "proto/schema/avro.h"
#include "proto/schema/decimal.h"
#include "proto/schema/json_exact.h"
#include "proto/schema/record_limits.h"

#define PATH_SIZE 80
#define WHAT_SIZE 112
#define SHOWN_MAX 40      /* bytes of a value in a message */
#define BYTES_PER_STEP 32 /* that are copied or hashed */

struct encoder {
    FILE *out;
    const char *text; /* all of the JSON */
    size_t size;
    size_t steps;
    size_t bytes_read; /* of strings and names, again each time; they count as steps */
    bool too_large;    /* the output has exceeded its limit, so no other branch may be tried */
    unsigned depth;
    unsigned attempts; /* above 0: a branch of a union is tried, so a failure needs no message */
    bool exact;        /* in such an attempt: do not round a number, or take a string for one */
    bool raw;          /* values are of the underlying type, not of the logical one, as in a default */
    bool in_default;   /* a number belongs to the first branch of a union that takes it, even if that rounds it */
    bool standard;     /* SCHEMA_VIEW_STANDARD, outside a default */
    bool decimal_text; /* with it: SCHEMA_VIEW_STRICT_DECIMALS */
    bool ambiguous;    /* a value has two readings, so no other branch may be tried */
    char path[PATH_SIZE];
    char why[ERRMSG_SIZE - PATH_SIZE - 16];
};

static bool write_value(struct encoder *e, const struct avro_type *t, const json_t *value);

/* ---- errors ---- */

static bool __attribute__((format(printf, 2, 3))) fail(struct encoder *e, const char *format, ...)
{
    va_list args;

    if (e->attempts == 0 && e->why[0] == '\0') {
        va_start(args, format);
        vsnprintf(e->why, sizeof e->why, format, args);
        va_end(args);
    }
    return false;
}

static bool fail_ambiguous(struct encoder *e, const char *why)
{
    if (e->why[0] == '\0') {
        snprintf(e->why, sizeof e->why, "%s", why);
    }
    e->ambiguous = true;
    return false;
}

/* The failure was inside the member @name. */
static bool fail_in(struct encoder *e, const char *name)
{
    char inner[PATH_SIZE];

    if (e->attempts == 0 && strlen(name) + strlen(e->path) + 1 < PATH_SIZE) {
        memcpy(inner, e->path, sizeof inner);
        stpcpy(stpcpy(stpcpy(e->path, name), inner[0] != '\0' ? "." : ""), inner);
    }
    return false;
}

static void describe(const struct avro_type *t, bool raw, char out[WHAT_SIZE])
{
    static const char *const words[] = {[AVRO_NULL] = "null",
                                        [AVRO_BOOLEAN] = "true or false",
                                        [AVRO_INT] = "an int (a whole number of 32 bits)",
                                        [AVRO_LONG] = "a long (a whole number of 64 bits)",
                                        [AVRO_FLOAT] = "a float",
                                        [AVRO_DOUBLE] = "a double",
                                        [AVRO_BYTES] = "bytes (a string of characters up to U+00FF)",
                                        [AVRO_STRING] = "a string",
                                        [AVRO_RECORD] = "a record (an object)",
                                        [AVRO_ENUM] = "one of the symbols",
                                        [AVRO_ARRAY] = "an array",
                                        [AVRO_MAP] = "a map (an object)",
                                        [AVRO_UNION] = "one of the types"};

    if (t->logical != NULL && !raw) {
        avro_logical_describe(t, out, WHAT_SIZE);
    } else if (t->kind == AVRO_FIXED) {
        snprintf(out, WHAT_SIZE, "%lld bytes (a string of characters up to U+00FF)", (long long)t->size);
    } else {
        snprintf(out, WHAT_SIZE, "%s", words[t->kind]);
    }
    for (uint32_t i = 0; (t->kind == AVRO_ENUM || t->kind == AVRO_UNION) && i < t->n; i++) {
        size_t n = strlen(out);
        snprintf(out + n, WHAT_SIZE - n, "%s %s", i > 0 ? "," : "",
                 t->kind == AVRO_ENUM ? t->symbols[i].name : avro_name_of(t->branches[i]));
    }
}

static bool fail_expected(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    char what[WHAT_SIZE];

    if (e->attempts > 0 || e->why[0] != '\0') {
        return false;
    }
    char *got = e->standard && json_big_literal(value) != NULL
                    ? strdup(json_big_literal(value))
                    : json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT | JSON_ENSURE_ASCII | JSON_REAL_PRECISION(15));
    describe(t, e->raw, what);
    fail(e, "expected %s, got %.*s%s", what, SHOWN_MAX, got != NULL ? got : "",
         got != NULL && strlen(got) > SHOWN_MAX ? "..." : "");
    free(got);
    return false;
}

/* ---- values ---- */

static size_t steps_of(const struct encoder *e)
{
    return e->steps + e->bytes_read / BYTES_PER_STEP;
}

static const json_t *member(struct encoder *e, const json_t *object, const char *name)
{
    size_t length = strlen(name);

    e->bytes_read += length + BYTES_PER_STEP / 4;
    return json_object_getn(object, name, length);
}

/* The character at @text, which is in UTF-8 and at most U+00FF. */
static uint8_t byte_at(const uint8_t *text)
{
    return (uint8_t)(text[0] < 0x80 ? text[0] : (text[0] & 3) << 6 | (text[1] & 0x3f));
}

/* Each character is a byte. @size: -1 unless it is a fixed. */
static bool write_bytes(FILE *out, const json_t *value, int64_t size)
{
    const unsigned char *text = (const unsigned char *)json_string_value(value);
    size_t length = json_string_length(value);
    int64_t n = 0;

    for (size_t i = 0; i < length; i++) {
        if (text[i] > 0xc3) {
            return false; /* a character above 255 */
        }
        n += (text[i] & 0xc0) != 0x80;
    }
    if (size < 0) {
        avro_write_long(out, n);
    }
    for (size_t i = 0; i < length; i++) {
        putc(byte_at(text + i), out);
        i += text[i] >= 0x80;
    }
    return text != NULL && (size < 0 || n == size);
}

/* Whether @number survives as a float, at least in the digits that were written. */
static bool fits_float(double number)
{
    char text[32];

    for (int digits = 6; digits <= 9; digits++) {
        snprintf(text, sizeof text, "%.*g", digits, (double)(float)number);
        if (strtod(text, NULL) == number) {
            return true;
        }
    }
    return (double)(float)number == number;
}

static bool write_real(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    double number = json_number_nearest(value);

    if (json_exact_string(value) != NULL && !e->exact) { /* JSON has no numbers for NaN and Infinity */
        const char *text = json_string_value(value);
        char *end;
        number = strtod(text, &end);
        if (end == text || *end != '\0' || (!e->raw && strpbrk(text, "0123456789") != NULL)) {
            return false;
        }
    } else if (!json_exact_is_number(value) || (e->standard && isinf(number))) {
        return false;
    }
    if (t->kind == AVRO_DOUBLE) {
        fwrite(&number, sizeof number, 1, e->out);
        return !e->exact || !json_is_integer(value) || (long double)number == (long double)json_integer_value(value);
    }
    float single = (float)number;
    fwrite(&single, sizeof single, 1, e->out);
    return (!isinf(single) || isinf(number)) && (!e->exact || fits_float(number));
}

/* Whether the JSON parser has rounded a number to @number, because it has many digits or is very close to zero. */
static bool was_rounded(struct encoder *e, double number)
{
    char literal[128];
    bool in_string = false;
    size_t exact_digits = isnormal(number) ? AVRO_EXACT_DIGITS : 0;

    e->steps += e->size / 256;
    for (size_t i = 0; i < e->size; i++) {
        size_t n = 0;
        size_t digits = 0;
        for (; !in_string && i + n < e->size && strchr("0123456789+-.eE", e->text[i + n]) != NULL; n++) {
        }
        if (n == 0) {
            in_string ^= e->text[i] == '"';
            i += e->text[i] == '\\';
            continue;
        }
        if (n > exact_digits) {
            snprintf(literal, sizeof literal, "%.*s", (int)n, e->text + i);
            for (const char *at = literal + strspn(literal, "-0."); *at != '\0' && *at != 'e' && *at != 'E'; at++) {
                digits += *at != '.';
            }
        }
        if (n >= sizeof literal || (digits > exact_digits && strtod(literal, NULL) == number)) {
            return true;
        }
        i += n - 1;
    }
    return false;
}

/* The significant digits of the number in @text, which may be NULL. */
static size_t count_digits(const char *text)
{
    size_t n = 0;

    for (text = text != NULL ? text + strspn(text, "+-0.") : ""; isdigit((uint8_t)*text) || *text == '.'; text++) {
        n += *text != '.';
    }
    return n;
}

/* Avro's JSON encoding gives a decimal as its bytes, in which "12.34" is 211295286068. Such text is refused, unless it
 * is so short that ordinary amounts have these bytes. */
static bool write_decimal_bytes(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    const uint8_t *text = (const uint8_t *)json_string_value(value);
    size_t length = json_string_length(value);
    size_t numeric = strspn((const char *)text, "0123456789+-., ");
    uint8_t bytes[DECIMAL_BYTES_MAX + 16]; /* a big-decimal has its length and scale too */
    struct decimal d;
    size_t n = 0;
    size_t i = 0;

    if (length > 2 &&
        (numeric == length || (strlen((const char *)text) == length && decimal_parse((const char *)text, &d)))) {
        return fail_ambiguous(e,
                              "this string could be a decimal's digits or its bytes: send a number without quotes, or "
                              "set http.produce.strict.decimals");
    }
    for (; i < length && n < sizeof bytes; i += text[i] < 0x80 ? 1 : 2) {
        bytes[n++] = byte_at(text + i);
    }
    return i == length && avro_decimal_holds(t, bytes, n) &&
           write_bytes(e->out, value, t->kind == AVRO_FIXED ? t->size : -1);
}

/* For a logical type. A string for bytes or a fixed is its bytes, unless it is too long for that, as a UUID's text is.
 */
static bool write_standard(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    if (json_exact_string(value) != NULL && avro_is_decimal(t)) {
        if (e->decimal_text && !decimal_parse(json_string_value(value), &(struct decimal){0})) {
            return fail(e, "send a decimal as 12.34 or \"12.34\"; its bytes need http.produce.strict.decimals=false");
        }
        return e->decimal_text ? avro_logical_write(t, value, e->out) : write_decimal_bytes(e, t, value);
    }
    if (json_exact_string(value) != NULL && t->kind == AVRO_FIXED && json_string_length(value) <= 2 * (size_t)t->size) {
        return write_bytes(e->out, value, t->size);
    }
    return avro_logical_write(t, value, e->out);
}

static bool write_logical(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    if (e->standard) {
        return write_standard(e, t, value);
    }
    if (json_is_real(value) && avro_is_decimal(t) && was_rounded(e, json_real_value(value))) {
        return fail(e, "a decimal number with more than %d digits must be in quotes", AVRO_EXACT_DIGITS);
    }
    if (avro_is_decimal(t) && count_digits(json_string_value(value)) > DECIMAL_DIGITS_MAX) {
        return fail(e, "a decimal number can have at most %d digits", DECIMAL_DIGITS_MAX);
    }
    return avro_logical_write(t, value, e->out);
}

/* Avro treats an invalid decimal type as plain bytes, but whoever gives it a number does not mean its characters. */
static bool write_plain_bytes(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    const char *fault = e->raw ? NULL : avro_decimal_fault(t);
    const char *text = json_string_value(value);
    struct decimal d;

    if (fault != NULL && (json_is_number(value) ||
                          (text != NULL && strlen(text) == json_string_length(value) && decimal_parse(text, &d)))) {
        return fail(e, "the schema's decimal type is invalid: %s", fault);
    }
    return write_bytes(e->out, value, t->kind == AVRO_FIXED ? t->size : -1);
}

static bool write_field(struct encoder *e, const struct avro_field *f, const json_t *given)
{
    bool raw = e->raw;
    bool in_default = e->in_default;
    bool standard = e->standard;

    if (given == NULL && f->value == NULL) {
        return fail(e, "it is missing, and has no default");
    }
    e->raw |= given == NULL;
    e->in_default |= given == NULL;
    e->standard &= given != NULL;
    bool ok = write_value(e, f->type, given != NULL ? given : f->value);
    e->raw = raw;
    e->in_default = in_default;
    e->standard = standard;
    return ok;
}

static bool write_record(struct encoder *e, const struct avro_type *t, json_t *value)
{
    for (void *at = json_object_iter(value); at != NULL; at = json_object_iter_next(value, at)) {
        const struct avro_field *f;
        e->bytes_read += json_object_iter_key_len(at);
        HASH_FIND_STR(t->fields_by_name, json_object_iter_key(at), f);
        if (f == NULL) {
            return fail(e, "the record %.60s has no field \"%.60s\"", t->name, json_object_iter_key(at));
        }
    }
    for (uint32_t i = 0; i < t->n; i++) {
        if (!write_field(e, &t->fields[i], member(e, value, t->fields[i].name))) {
            return fail_in(e, t->fields[i].name);
        }
    }
    return true;
}

static bool write_items(struct encoder *e, const struct avro_type *t, json_t *value)
{
    size_t n = json_array_size(value) + json_object_size(value);

    if (n > 0) {
        avro_write_long(e->out, (int64_t)n);
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        if (!write_value(e, t->items, json_array_get(value, i))) {
            char index[24];
            snprintf(index, sizeof index, "%zu", i);
            return fail_in(e, index);
        }
    }
    for (void *at = json_object_iter(value); at != NULL; at = json_object_iter_next(value, at)) {
        const char *key = json_object_iter_key(at);
        avro_write_long(e->out, (int64_t)strlen(key));
        fputs(key, e->out);
        e->bytes_read += strlen(key);
        if (!write_value(e, t->items, json_object_iter_value(at))) {
            return fail_in(e, key);
        }
    }
    avro_write_long(e->out, 0);
    return true;
}

static bool write_branch(struct encoder *e, const struct avro_type *t, uint32_t i, const json_t *value)
{
    avro_write_long(e->out, i);
    return write_value(e, t->branches[i], value);
}

/* Writes branch @i if it can hold @value, or nothing. */
static bool try_branch(struct encoder *e, const struct avro_type *t, uint32_t i, const json_t *value, bool exact)
{
    off_t begin = ftello(e->out);

    e->attempts++;
    e->exact = exact;
    bool ok = write_branch(e, t, i, value);
    e->exact = false;
    e->attempts--;
    if (!ok && fseeko(e->out, begin, SEEK_SET) != 0) {
        e->steps = AVRO_RECORD_STEPS_MAX;
    }
    return ok;
}

/* Writes the first branch that can hold @value, preferring one that holds it exactly. Returns it; t->n: none can. */
static uint32_t try_bare(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    bool is_scalar = (json_is_number(value) && !e->in_default) || json_is_string(value);
    uint32_t i = 0;

    for (; is_scalar && i < t->n; i++) {
        if (try_branch(e, t, i, value, true)) {
            return i;
        }
    }
    for (i = 0; i < t->n; i++) {
        if (try_branch(e, t, i, value, false)) {
            break;
        }
    }
    return i;
}

/* Writes @value if it is in Avro's JSON encoding, which wraps neither null nor defaults. */
static bool try_wrapped(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    for (uint32_t i = 0; !e->raw && json_object_size(value) == 1 && i < t->n; i++) {
        const json_t *inner = member(e, value, avro_name_of(t->branches[i]));
        if (inner != NULL && t->branches[i]->kind != AVRO_NULL && try_branch(e, t, i, inner, false)) {
            return true;
        }
    }
    return false;
}

/* What @value has inside, if it is wrapped in a way that Avro's JSON encoding lacks: as "null", or in a short name. */
static const json_t *loosely_wrapped(struct encoder *e, const struct avro_type *branch, const json_t *value)
{
    if (json_object_size(value) != 1 || (branch->name == NULL && branch->kind != AVRO_NULL)) {
        return NULL;
    }
    return member(e, value, branch->name != NULL ? branch->name_short : "null");
}

/* Writes the only reading of @value that fits. A number may take any branch that keeps it a plain number. */
static bool try_only_reading(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    uint32_t chosen = try_bare(e, t, value);
    unsigned readings = chosen < t->n;

    for (uint32_t i = 0; i < t->n; i++) {
        const json_t *inner = loosely_wrapped(e, t->branches[i], value);

        readings += inner != NULL && try_branch(e, t, i, inner, false);
        if (i > chosen && (!json_exact_is_number(value) || t->branches[i]->logical != NULL ||
                           t->branches[chosen]->logical != NULL || t->branches[chosen]->kind == AVRO_FLOAT)) {
            readings += try_branch(e, t, i, value, json_is_string(value));
        }
    }
    if (readings > 1) {
        return fail_ambiguous(e, "the value fits several types of the union: wrap it, as in {\"TYPE\": value}");
    }
    return readings == 1;
}

/* For an optional value, the most useful message is that of its type. */
static bool fail_optional(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    if (e->attempts == 0 && t->n == 2 && (t->branches[0]->kind == AVRO_NULL || t->branches[1]->kind == AVRO_NULL)) {
        return write_branch(e, t, t->branches[0]->kind == AVRO_NULL, value);
    }
    return false;
}

/* The full name of a branch decides, even if the value inside does not fit. */
static bool write_standard_union(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    for (uint32_t i = 0; json_object_size(value) == 1 && i < t->n; i++) {
        const json_t *inner = member(e, value, avro_name_of(t->branches[i]));
        if (inner != NULL && t->branches[i]->kind != AVRO_NULL) {
            return write_branch(e, t, i, inner);
        }
    }
    return try_only_reading(e, t, value) || fail_optional(e, t, value);
}

static bool write_union(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    if (try_wrapped(e, t, value) || try_bare(e, t, value) < t->n) {
        return true;
    }
    /* What try_wrapped() has left out; what it has tried is repeated only to get the message. */
    for (uint32_t i = 0; json_object_size(value) == 1 && i < t->n; i++) {
        const json_t *inner = member(e, value, avro_name_of(t->branches[i]));
        if (inner != NULL) {
            return (e->attempts == 0 || e->raw || json_is_null(inner)) && write_branch(e, t, i, inner);
        }
    }
    for (uint32_t i = 0; json_object_size(value) == 1 && i < t->n; i++) {
        const json_t *inner = t->branches[i]->name == NULL ? NULL : member(e, value, t->branches[i]->name_short);
        if (inner != NULL) {
            return write_branch(e, t, i, inner);
        }
    }
    return fail_optional(e, t, value);
}

static bool write_symbol(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    struct avro_symbol *s = NULL;

    if (json_is_string(value)) {
        HASH_FIND(hh, t->symbols_by_name, json_string_value(value), json_string_length(value), s);
    }
    if (s != NULL) {
        avro_write_long(e->out, s - t->symbols);
    }
    return s != NULL;
}

static bool write_kind(struct encoder *e, const struct avro_type *t, json_t *value)
{
    switch (t->kind) {
    case AVRO_NULL:
        return json_is_null(value);
    case AVRO_BOOLEAN:
        putc(json_is_true(value), e->out);
        return json_is_boolean(value);
    case AVRO_INT:
    case AVRO_LONG:
        avro_write_long(e->out, json_integer_value(value));
        return json_is_integer(value) &&
               (t->kind == AVRO_LONG || json_integer_value(value) == (int32_t)json_integer_value(value));
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return write_real(e, t, value);
    case AVRO_STRING:
        avro_write_long(e->out, (int64_t)json_string_length(value));
        fwrite(json_is_string(value) ? json_string_value(value) : "", 1, json_string_length(value), e->out);
        return json_exact_string(value) != NULL;
    case AVRO_BYTES:
    case AVRO_FIXED:
        return write_plain_bytes(e, t, value);
    case AVRO_ENUM:
        return write_symbol(e, t, value);
    case AVRO_UNION:
        return e->standard ? write_standard_union(e, t, value) : write_union(e, t, value);
    case AVRO_RECORD:
        return json_is_object(value) && write_record(e, t, value);
    case AVRO_ARRAY:
        return json_is_array(value) && write_items(e, t, value);
    default:
        return json_is_object(value) && write_items(e, t, value);
    }
}

/* A decimal takes time by the square of its digits, however short it is as "1e999". */
static bool write_counted_logical(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    off_t begin = ftello(e->out);
    bool ok = write_logical(e, t, value);
    size_t size = (size_t)(ftello(e->out) - begin);

    e->bytes_read += avro_is_decimal(t) && size <= DECIMAL_BYTES_MAX + 16 ? size * size : 0;
    return ok;
}

static bool write_value(struct encoder *e, const struct avro_type *t, const json_t *value)
{
    e->steps++;
    e->bytes_read += json_string_length(value);
    e->too_large |= (size_t)ftello(e->out) > record_output_max(e->size);
    if (e->too_large) {
        return false;
    }
    if (steps_of(e) > AVRO_RECORD_STEPS_MAX || e->depth == AVRO_RECORD_DEPTH_MAX) {
        return fail(e, "the value is too large, or nested too deeply: the limits are %u items and %u levels",
                    AVRO_RECORD_STEPS_MAX, AVRO_RECORD_DEPTH_MAX);
    }
    e->depth++;
    bool ok = t->logical != NULL && !e->raw ? write_counted_logical(e, t, value)
                                            : write_kind(e, t, (json_t *)(uintptr_t)value);
    e->depth--;
    return !e->ambiguous && (ok || fail_expected(e, t, value));
}

bool avro_needs_wrapping(const struct avro_type *t, uint32_t branch, const char *text, size_t size, size_t *steps)
{
    struct encoder e = {.text = text, .size = size, .steps = *steps + size / 4, .attempts = 1};
    char *bytes = NULL;
    size_t n_bytes;

    e.out = e.steps < AVRO_RECORD_STEPS_MAX && record_json_fits(text, size) ? open_memstream(&bytes, &n_bytes) : NULL;
    if (e.out == NULL) {
        return true;
    }
    json_t *value = json_loadb(text, size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    bool needed = value == NULL || try_wrapped(&e, t, value);
    if (!needed) {
        uint32_t chosen = try_bare(&e, t, value);
        needed = (chosen != branch && chosen < t->n) || steps_of(&e) > AVRO_RECORD_STEPS_MAX || e.too_large;
    }
    *steps = steps_of(&e);
    json_decref(value);
    fclose(e.out);
    free(bytes);
    return needed;
}

static void remove_length(char *bytes, size_t *size)
{
    struct cursor from;

    cursor_init(&from, bytes, *size);
    size_t length = (size_t)avro_read_long(&from);
    memmove(bytes, bytes + *size - length, length);
    *size = length;
}

int avro_encode(const struct avro *a, const char *text, size_t size, enum schema_view view, char **out,
                size_t *out_size, size_t *steps, char *errmsg)
{
    const size_t flags = JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES;
    struct encoder e = {.text = text,
                        .size = size,
                        .raw = view == SCHEMA_VIEW_RAW,
                        .standard = view == SCHEMA_VIEW_STANDARD || view == SCHEMA_VIEW_STRICT_DECIMALS,
                        .decimal_text = view == SCHEMA_VIEW_STRICT_DECIMALS};
    json_error_t error;

    if (!record_json_fits(text, size)) {
        snprintf(errmsg, ERRMSG_SIZE, RECORD_TOO_LARGE);
        return ERR_TOO_BIG;
    }
    json_t *value = e.standard ? json_exact_load(text, size, flags, &error) : json_loadb(text, size, flags, &error);

    if (value == NULL) {
        snprintf(errmsg, ERRMSG_SIZE, "invalid JSON at column %d: %s%s", error.column, error.text,
                 json_error_code(&error) == json_error_numeric_overflow ? "; write a long decimal in quotes" : "");
        return ERR_MALFORMED;
    }
    e.out = open_memstream(out, out_size);
    bool ok = e.out != NULL && write_value(&e, a->root, value);
    json_decref(value);
    *steps += steps_of(&e);
    if (e.out == NULL) {
        return ERR_NOMEM;
    }
    if (fclose(e.out) != 0) {
        free(*out);
        return ERR_NOMEM;
    }
    if (e.too_large) {
        free(*out);
        snprintf(errmsg, ERRMSG_SIZE, "it would have more than %zu bytes when encoded", record_output_max(size));
        return ERR_TOO_BIG;
    }
    if (!ok) {
        free(*out);
        snprintf(errmsg, ERRMSG_SIZE, "%s%s%s%s", e.path[0] != '\0' ? "field \"" : "", e.path,
                 e.path[0] != '\0' ? "\": " : "", e.why);
        return ERR_MALFORMED;
    }
    if (avro_is_bare_bytes(a)) {
        remove_length(*out, out_size);
    }
    return 0;
}
