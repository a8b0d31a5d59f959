/* The regular expressions of field filters, with RE2, which never backtracks. */
#ifndef CAIRN_SCHEMA_FIELD_REGEX_H
#define CAIRN_SCHEMA_FIELD_REGEX_H

#include <stdbool.h>
#include <stddef.h>

#include "proto/base/err.h"

#ifdef __cplusplus
extern "C" {
#endif

struct field_regex;

/* Errors: ERR_INVALID with @errmsg; ERR_NOMEM. */
int field_regex_new(const char *pattern, struct field_regex **out, char *errmsg) MUST_USE;
void field_regex_free(struct field_regex *r);                                       /* NULL is allowed */
bool field_regex_finds(const struct field_regex *r, const char *text, size_t size); /* anywhere in @text */

#ifdef __cplusplus
}
#endif

#endif
