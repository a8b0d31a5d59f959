#include "proto/api/json_bytes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/base64.h"

#define NAME_SIZE 64

static json_t *encode(const uint8_t *bytes, size_t size)
{
    char *text = malloc(BASE64_SIZE(size));
    json_t *out = text == NULL ? NULL : json_string(base64_encode(BASE64_PADDED, bytes, size, text));

    free(text);
    return out;
}

/* Returns NULL if the text is not base64. */
static uint8_t *decode(const char *text, size_t length, size_t *size)
{
    uint8_t *out = malloc(length + 1);

    if (out == NULL || !base64_decode(BASE64_PADDED, text, length, out, length, size)) {
        free(out);
        return NULL;
    }
    return out;
}

void json_bytes_set(json_t *object, const char *name, const void *bytes, size_t size)
{
    char encoded[NAME_SIZE];
    json_t *text;

    if (bytes == NULL) {
        json_object_set_new(object, name, json_null());
        return;
    }
    text = json_stringn(bytes, size); /* NULL: not UTF-8 */
    if (text != NULL) {
        json_object_set_new(object, name, text);
        return;
    }
    snprintf(encoded, sizeof encoded, "%s_base64", name);
    json_object_set_new(object, encoded, encode(bytes, size));
}

void json_text_set(json_t *object, const char *name, const char *text)
{
    json_bytes_set(object, name, text, text != NULL ? strlen(text) : 0);
}

bool json_bytes_get(const json_t *object, const char *name, const void **bytes, size_t *size, void **decoded)
{
    char encoded[NAME_SIZE];
    const json_t *value = json_object_get(object, name);

    *bytes = NULL;
    *size = 0;
    *decoded = NULL;
    if (value != NULL) {
        *bytes = json_string_value(value);
        *size = json_string_length(value);
        return json_is_string(value) || json_is_null(value);
    }
    snprintf(encoded, sizeof encoded, "%s_base64", name);
    value = json_object_get(object, encoded);
    if (value == NULL) {
        return true;
    }
    if (json_is_string(value)) {
        *decoded = decode(json_string_value(value), json_string_length(value), size);
        *bytes = *decoded;
    }
    return *bytes != NULL;
}
