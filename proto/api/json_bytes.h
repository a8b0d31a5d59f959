/* JSON for any bytes. JSON text must be UTF-8. So a value with other bytes is written in base64, with the name
 * NAME_base64 instead of NAME. */
#ifndef CAIRN_API_JSON_BYTES_H
#define CAIRN_API_JSON_BYTES_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* @bytes NULL: null. */
void json_bytes_set(json_t *object, const char *name, const void *bytes, size_t size);
/* The same for a C string. */
void json_text_set(json_t *object, const char *name, const char *text);

/* Reads what json_bytes_set wrote. *bytes is NULL if the value is missing or null. Otherwise it belongs to @object,
 * or to *decoded, which the caller must always free. Returns false if the value is not a text, or not base64. */
bool json_bytes_get(const json_t *object, const char *name, const void **bytes, size_t *size, void **decoded);

#endif
