/* Filters on the fields of JSON values, such as: amount>100 and (status=PAID or $.items[*].sku=~^A)
 *
 * deploy/site/reference/formats.md describes the syntax.
 *
 * Pure; any thread. The time of a match is linear in the size of the value. */
#ifndef CAIRN_SCHEMA_FIELD_FILTER_H
#define CAIRN_SCHEMA_FIELD_FILTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define FIELD_FILTER_CONDITIONS_MAX 63
#define FIELD_FILTER_DEPTH_MAX 32 /* of parentheses and negations */
#define FIELD_FILTER_WILDCARDS_MAX 8
#define FIELD_FILTER_REGEXES_MAX 8
#define FIELD_FILTER_WORDS_MAX 15
#define FIELD_FILTER_REGEX_MAX_BYTES 512

struct field_filter;

/* A value must match all of the @n @texts, which are borrowed.
 * Errors: ERR_INVALID with @errmsg, which has the position and the cause; ERR_NOMEM. */
int field_filter_parse(const char *const *texts, size_t n, struct field_filter **out, char *errmsg) MUST_USE;
/* The last word of "title=war and peace" is part of a value, and that of "status=PAID and coupon" is a field. Only the
 * records can tell. Returns how many such words there are, and sets *@paths to a presence filter for each. */
unsigned field_filter_ambiguous_words(const struct field_filter *f, const char *const **paths);
/* Parse *@f again, with word i as a field if bit i of @present is set. Errors: ERR_NOMEM. */
int field_filter_resolve(struct field_filter **f, uint64_t present) MUST_USE;
/* Compile the regular expressions, which may take milliseconds. Required before matching. Errors: as above. */
int field_filter_compile(struct field_filter *f, char *errmsg) MUST_USE;
void field_filter_free(struct field_filter *f); /* NULL is allowed */

bool field_filter_has_regex(const struct field_filter *f);

struct field_value {
    const char *json;
    size_t size;
    const char *typed;    /* the same in SCHEMA_VIEW_SEARCH, where fields are looked up first; or NULL */
    bool typed_is_padded; /* with defaults, which can be compared but do not count as present */
    bool lacks_field;     /* result: a field of the filter is missing, ... */
    bool is_not_json;     /* ... and this is why */
};

/* Adds to *@seen, which begins as 0, what the next function needs. The masks of several runs are merged with |. */
bool field_filter_matches(const struct field_filter *f, struct field_value *value, uint64_t *seen);
/* Whether condition @i, below FIELD_FILTER_CONDITIONS_MAX, looks like a mistake: no value had its field, for example.
 * @text has ERRMSG_SIZE bytes. */
bool field_filter_warning(const struct field_filter *f, uint64_t seen, unsigned i, char *text);

/* Whether @json is a string with these bytes. */
bool field_value_is_string(const char *json, size_t size, const void *wanted, size_t wanted_size);

#endif
