/* JSON numbers of any size and precision, with exact comparisons.
 *
 * Jansson has only 64-bit integers and doubles. Any other number is a "big" number here: a string node that starts with
 * a byte that UTF-8 does not have, so that no JSON text can contain such a string. In a document of json_exact_load(),
 * test values with json_exact_is_number() and json_exact_string() instead of Jansson's functions.
 *
 * A double stands for the shortest decimal number that rounds to it, so 0.1 is exactly one tenth. */
#ifndef CAIRN_SCHEMA_JSON_NUMBER_H
#define CAIRN_SCHEMA_JSON_NUMBER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>

#include <jansson.h>

/* In the next two, @literal has @size bytes and is a valid JSON number. */
bool json_number_needs_big(const char *literal, size_t size);
json_t *json_big_new(const char *literal, size_t size); /* NULL: out of memory */
const char *json_big_literal(const json_t *json);       /* as it was written; NULL: @json is not a big number */

bool json_exact_is_number(const json_t *json);
const char *json_exact_string(const json_t *json); /* NULL: @json is not a string */

/* The nearest double, which may be infinite. 0: @json is not a number. */
double json_number_nearest(const json_t *json);
/* Whether @json is a number that was written without a fraction or an exponent. */
bool json_number_is_written_as_integer(const json_t *json);
bool json_number_is_positive(const json_t *json); /* a number above 0 */

/* The arguments of the remaining functions must be numbers. */

bool json_number_is_whole(const json_t *number); /* also 1.0 and 1e3 */
/* Negative, zero or positive, as @a is less than, equal to or greater than @b. */
int json_number_compare(const json_t *a, const json_t *b);
/* Write @number so that equal numbers have equal text. */
void json_number_print_canonical(const json_t *number, FILE *out);

/* The work of json_number_is_multiple(), in operations on digits. It is quadratic, so callers must limit it. */
size_t json_number_division_cost(const json_t *number, const json_t *divisor);
/* @divisor is above 0. Also false if there is no memory. */
bool json_number_is_multiple(const json_t *number, const json_t *divisor);

#endif
