/* Writes JSON so that equal values have equal text, and numbers stay as short as they were. */
#ifndef CAIRN_SCHEMA_JSON_PRINTER_H
#define CAIRN_SCHEMA_JSON_PRINTER_H

#include <stdbool.h>
#include <stdio.h>

#include <jansson.h>

#include "proto/base/err.h"
#include "proto/schema/json_exact.h"

struct json_printer {
    FILE *f;
    bool sorted; /* write the members of objects by name, not in their own order */
    bool canonical_numbers; /* write 1 and 1.0 alike */
    bool indented;          /* one value on each line */
    bool failed; /* out of memory */
    /* private */
    unsigned depth;
    char *text;
    size_t size;
};

/* Begin a text in memory. Errors: ERR_NOMEM. */
int json_printer_open(struct json_printer *p, bool sorted) MUST_USE;
/* End the text, which is then the caller's to free. Errors: ERR_NOMEM; there is no text. */
int json_printer_close(struct json_printer *p, char **out, size_t *size) MUST_USE;

/* @json as text, which the caller frees. NULL: out of memory, or @json is NULL. */
char *json_printer_dump(const json_t *json, bool indented);

void json_printer_value(struct json_printer *p, const json_t *json); /* without blanks */
void json_printer_text(struct json_printer *p, const char *text);    /* in quotes, with escapes */
/* Write the members of @object that are not in @except, a list of words that ends with NULL. @comma: also before the
 * first one. */
void json_printer_members(struct json_printer *p, const json_t *object, const char *const *except, bool comma);
bool json_has_members(const json_t *object, const char *const *except); /* others than these */

#endif
