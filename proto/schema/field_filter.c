/* The life of a parsed filter, and what it tells the user. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/utf8.h"
#include "proto/schema/field_filter_internal.h"
#include "proto/schema/field_regex.h"

#define EXCERPT_SIZE 56

/* The start of @text as valid UTF-8. */
static const char *excerpt(const char *text, char out[EXCERPT_SIZE])
{
    size_t size = strnlen(text, EXCERPT_SIZE - sizeof "...");

    while (!utf8_is_valid((const uint8_t *)text, size)) {
        size--;
    }
    snprintf(out, EXCERPT_SIZE, "%.*s%s", (int)size, text, text[size] != '\0' ? "..." : "");
    return out;
}

void filter_describe_error(char *errmsg, const char *text, const char *at, const char *cause)
{
    char shown[EXCERPT_SIZE];
    unsigned position = 1;

    for (const char *c = text; c < at; c++) {
        position += (*c & 0xc0) != 0x80;
    }
    snprintf(errmsg, ERRMSG_SIZE, "cannot parse the filter '%s' at position %u: %.140s", excerpt(text, shown), position,
             cause);
}

int field_filter_compile(struct field_filter *f, char *errmsg)
{
    for (unsigned i = 0; i < f->n_conditions; i++) {
        struct filter_condition *c = f->conditions[i];
        char cause[ERRMSG_SIZE];
        char shown[EXCERPT_SIZE];
        int rv =
            c->op == FILTER_MATCHES || c->op == FILTER_NOT_MATCHES ? field_regex_new(c->value, &c->regex, cause) : 0;

        if (rv == ERR_INVALID) {
            excerpt(cause, shown);
            snprintf(cause, sizeof cause, "invalid regular expression: %s", shown);
            filter_describe_error(errmsg, c->text, c->value_at, cause);
        }
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

void field_filter_free(struct field_filter *f)
{
    if (f == NULL) {
        return;
    }
    for (unsigned i = 0; i < f->n_conditions; i++) {
        field_regex_free(f->conditions[i]->regex);
    }
    arena_close(&f->arena);
    free(f);
}

unsigned field_filter_ambiguous_words(const struct field_filter *f, const char *const **paths)
{
    *paths = f->words;
    return f->n_words;
}

bool field_filter_has_regex(const struct field_filter *f)
{
    return f->n_regexes > 0;
}

bool field_filter_warning(const struct field_filter *f, uint64_t seen, unsigned i, char *text)
{
    const struct filter_condition *c = i < f->n_conditions ? f->conditions[i] : NULL;
    char field[EXCERPT_SIZE];
    char value[EXCERPT_SIZE];

    if (c == NULL || (seen & FILTER_SEEN_ANY) == 0) {
        return false;
    }
    if ((seen & c->bit) != 0) {
        if (c->value == NULL || (seen & c->comparable_bit) == c->comparable_bit) {
            return false;
        }
        snprintf(text, ERRMSG_SIZE,
                 "in no record that was checked does the field \"%s\" have the type of \"%s\". Write a number "
                 "without a unit, as in 1000, and a time as in 2026-01-31T12:00:00Z",
                 excerpt(c->field, field), excerpt(c->value, value));
        return true;
    }
    if (c->doubtful) {
        snprintf(text, ERRMSG_SIZE,
                 "no record that was checked has \"%s\" in the field \"%s\". If you did not mean one value, write "
                 "a=1 or a=2, a=~REGEX, or a=1 and exists(b)",
                 excerpt(c->value, value), excerpt(c->field, field));
        return true;
    }
    for (unsigned k = 0; k < i; k++) {
        if (!f->conditions[k]->doubtful && strcmp(f->conditions[k]->field, c->field) == 0) {
            return false;
        }
    }
    snprintf(text, ERRMSG_SIZE, "no record that was checked has the field \"%s\"", excerpt(c->field, field));
    return true;
}
