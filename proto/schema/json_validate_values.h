/* Tests of single values for json_validate.cc, where Valijson's own are unbounded or inexact. C++ only. */
#ifndef CAIRN_SCHEMA_JSON_VALIDATE_VALUES_H
#define CAIRN_SCHEMA_JSON_VALIDATE_VALUES_H

#include <string>

#include <jansson.h>
#include <re2/re2.h>

namespace json_values
{

std::string shown(const json_t *json); /* shortened, for messages */
/* JavaScript writes \u00e9 where RE2 has \x{00e9}. */
std::string to_re2(const std::string &pattern);
bool matches(const RE2 &pattern, const char *text, size_t size);
bool is_multiple(const json_t *value, const json_t *divisor);
bool is_equal(const json_t *a, const json_t *b);
bool is_unique(json_t *array);
using TypeTest = bool (*)(const json_t *value);
/* For a name in "type". Null: there is no such type. */
TypeTest type_test(const std::string &name);
/* The ISO_DATE and ISO_TIME that the "format" @name demands of a string. 0: it is only an annotation, as the
 * specification allows. */
int format_parts(const json_t *name);
/* The number of the draft, such as 7 or 2020. 0: @document names none. -1: it is not supported. */
int draft_of(const json_t *document);

} // namespace json_values

#endif
