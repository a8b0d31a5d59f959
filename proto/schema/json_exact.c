/* Jansson parses a copy of the text in which each big number is replaced by a placeholder: a subnormal double that
 * encodes the number's position in the original. Subnormal numbers count as big themselves, so no other value can be
 * taken for a placeholder. */
#include "proto/schema/json_exact.h"

#include <math.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define PLACEHOLDER_FORMAT "%zue-320"
#define PLACEHOLDER_SCALE_ROOT 1e160 /* 1e320 is not a double */
#define BYTES_PER_STEP 16

struct text {
    const char *bytes;
    size_t size;
};

static bool is_at(struct text t, size_t at, const char *characters)
{
    return at < t.size && t.bytes[at] != '\0' && strchr(characters, t.bytes[at]) != NULL;
}

static size_t skip_digits(struct text t, size_t at)
{
    while (at < t.size && t.bytes[at] >= '0' && t.bytes[at] <= '9') {
        at++;
    }
    return at;
}

/* The end of the valid JSON number that starts at @begin; @begin if there is none. */
static size_t number_end(struct text t, size_t begin)
{
    size_t digits = begin + is_at(t, begin, "-");
    size_t end = skip_digits(t, digits);

    if (end > digits + 1 && t.bytes[digits] == '0') {
        return begin;
    }
    if (end > digits && is_at(t, end, ".")) {
        digits = end + 1;
        end = skip_digits(t, digits);
    }
    if (end > digits && is_at(t, end, "eE")) {
        digits = end + 1 + is_at(t, end + 1, "+-");
        end = skip_digits(t, digits);
    }
    return end > digits ? end : begin;
}

/* The start of the next big number from @at on, which is outside of strings. t.size: there is none. */
static size_t find_big(struct text t, size_t at)
{
    bool in_string = false;

    while (at < t.size) {
        char c = t.bytes[at];
        if (in_string || (c != '-' && (c < '0' || c > '9'))) {
            in_string ^= c == '"';
            at += c == '\\' ? 2 : 1;
            continue;
        }
        size_t end = number_end(t, at);
        if (end == at) {
            break; /* Jansson reports the syntax error */
        }
        if (json_number_needs_big(t.bytes + at, end - at)) {
            return at;
        }
        at = end;
    }
    return t.size;
}

/* The caller frees *copy, also after a failure. False: out of memory. */
static bool insert_placeholders(struct text t, char **copy, size_t *size)
{
    FILE *out = open_memstream(copy, size);

    if (out == NULL) {
        return false;
    }
    for (size_t at = 0; at < t.size;) {
        size_t big = find_big(t, at);
        fwrite(t.bytes + at, 1, big - at, out);
        at = number_end(t, big);
        if (big < t.size) {
            /* Padding keeps the columns in error messages right. */
            int padding = (int)(at - big) - fprintf(out, PLACEHOLDER_FORMAT, big + 1);
            fprintf(out, "%*s", padding > 0 ? padding : 0, "");
        }
    }
    bool ok = ferror(out) == 0;
    return fclose(out) == 0 && ok;
}

/* A new reference to @json with its placeholders replaced. NULL: out of memory. */
static json_t *restore(json_t *json, struct text t)
{
    if (fpclassify(json_real_value(json)) == FP_SUBNORMAL) {
        size_t at = (size_t)llround(json_real_value(json) * PLACEHOLDER_SCALE_ROOT * PLACEHOLDER_SCALE_ROOT) - 1;
        return at < t.size ? json_big_new(t.bytes + at, number_end(t, at) - at) : NULL;
    }
    for (size_t i = 0; i < json_array_size(json); i++) {
        if (json_array_set_new(json, i, restore(json_array_get(json, i), t)) != 0) {
            return NULL;
        }
    }
    for (void *at = json_object_iter(json); at != NULL; at = json_object_iter_next(json, at)) {
        if (json_object_iter_set_new(json, at, restore(json_object_iter_value(at), t)) != 0) {
            return NULL;
        }
    }
    return json_incref(json);
}

json_t *json_exact_load(const char *text, size_t size, size_t flags, json_error_t *error)
{
    struct text t = {text, size};
    char *copy = NULL;
    size_t copy_size = 0;

    if (find_big(t, 0) == size) {
        return json_loadb(text, size, flags, error);
    }
    bool copied = insert_placeholders(t, &copy, &copy_size);
    json_t *parsed = copied ? json_loadb(copy, copy_size, flags, error) : NULL;
    json_t *json = parsed != NULL ? restore(parsed, t) : NULL;
    if (error != NULL && json == NULL && (!copied || parsed != NULL)) {
        *error = (json_error_t){.text = "out of memory"};
    }
    json_decref(parsed);
    free(copy);
    return json;
}

static bool members_equal(json_t *a, const json_t *b, size_t *steps)
{
    for (void *at = json_object_iter(a); at != NULL; at = json_object_iter_next(a, at)) {
        *steps += json_object_iter_key_len(at) / BYTES_PER_STEP;
        if (!json_exact_equal(json_object_iter_value(at), json_object_get(b, json_object_iter_key(at)), steps)) {
            return false;
        }
    }
    return true;
}

bool json_exact_equal(const json_t *a, const json_t *b, size_t *steps)
{
    size_t shorter = json_string_length(a) < json_string_length(b) ? json_string_length(a) : json_string_length(b);

    *steps += 1 + shorter / BYTES_PER_STEP;
    if (json_exact_is_number(a) && json_exact_is_number(b)) {
        return json_number_compare(a, b) == 0;
    }
    if (json_is_object(a) && json_is_object(b)) {
        return json_object_size(a) == json_object_size(b) && members_equal((json_t *)(uintptr_t)a, b, steps);
    }
    if (!json_is_array(a) || !json_is_array(b)) {
        return json_equal(a, b) != 0;
    }
    bool equal = json_array_size(a) == json_array_size(b);
    for (size_t i = 0; equal && i < json_array_size(a); i++) {
        equal = json_exact_equal(json_array_get(a, i), json_array_get(b, i), steps);
    }
    return equal;
}
