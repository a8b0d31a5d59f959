/* Reads and compares JSON documents without rounding or refusing any number. json_number.h explains how the numbers are
 * held, and json_printer.h writes such documents; Jansson's json_dumps() cannot. */
#ifndef CAIRN_SCHEMA_JSON_EXACT_H
#define CAIRN_SCHEMA_JSON_EXACT_H

#include "proto/schema/json_number.h"

/* As json_loadb(), with the same flags and errors. */
json_t *json_exact_load(const char *text, size_t size, size_t flags, json_error_t *error);
/* As json_equal(), but numbers are equal if their values are, such as 1 and 1.0. Adds the work to *@steps. */
bool json_exact_equal(const json_t *a, const json_t *b, size_t *steps);

#endif
