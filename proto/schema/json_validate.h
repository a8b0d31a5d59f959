/* Validates JSON against a JSON Schema of draft 4 to 2020-12. */
#ifndef CAIRN_SCHEMA_JSON_VALIDATE_H
#define CAIRN_SCHEMA_JSON_VALIDATE_H

#include <jansson.h>

#ifdef __cplusplus
extern "C" {
#endif

#include "proto/schema/json_schema.h"

struct json_validator;
struct record_budget;

enum json_verdict { // NOLINT(performance-enum-size): C has no other base types
    JSON_VALID,
    JSON_INVALID,
    JSON_UNCHECKED, /* no violation was found, but the verdict depends on something that is not supported */
    JSON_NO_MEMORY
};

/* Borrows @schema. @contract may be NULL; see schema_set_contract(). NULL: out of memory. */
struct json_validator *json_validator_new(const struct json_schema *schema, const json_t *root, const json_t *contract);
void json_validator_free(struct json_validator *v);
/* Threads may share @v. @errmsg explains JSON_INVALID and JSON_UNCHECKED. @budget may be NULL. */
enum json_verdict json_validate(const struct json_validator *v, const char *text, size_t size,
                                struct record_budget *budget, char *errmsg);
size_t json_validate_steps(void); /* that all validations on this thread have taken */

/* In json_schema.c: what a "$ref" in @document stands for; *in becomes the document that has it. NULL: it is neither in
 * the schema nor among its registered references. Nothing is ever fetched. */
const json_t *json_schema_resolve(const struct json_schema *s, const json_t *document, const char *reference,
                                  const json_t **in);
void json_schema_set_contract(struct json_schema *s, json_t *contract);
/* The validator of @s, which is built on first use, on any thread. NULL: out of memory. */
const struct json_validator *json_schema_validator(struct json_schema *s);

#ifdef __cplusplus
}
#endif

#endif
