/* The values of --key-format: how a key's bytes are typed and shown. */
#ifndef CAIRN_CLI_KEY_FORMAT_H
#define CAIRN_CLI_KEY_FORMAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define KEY_FORMAT_NAMES "text|json|base64|hex|int|long|uuid"
#define KEY_FORMAT_HELP                                                                                                \
    "text (the default); json, where a string has its quotes; int or long, as Kafka's serializers write them; uuid, "  \
    "as text or 16 bytes; hex or base64, for any bytes"
#define KEY_SHOWN_SIZE(size) ((2 * (size)) + 37)

enum key_format { KEY_TEXT, KEY_JSON, KEY_BASE64, KEY_HEX, KEY_INT, KEY_LONG, KEY_UUID, KEY_FORMATS };

extern const char *const key_format_names[KEY_FORMATS];
enum key_format key_format_named(const char *name); /* NULL is KEY_TEXT. KEY_FORMATS: there is no such format */

/* These two are for the formats after KEY_JSON, and return false if the key does not have that format. */
/* @out has room for the length of @text plus 8. A UUID gives its 16 bytes. */
bool key_format_parse(enum key_format format, const char *text, uint8_t *out, size_t *size);
/* @out has room for KEY_SHOWN_SIZE(@size). */
bool key_format_show(enum key_format format, const uint8_t *key, size_t size, char *out);

#endif
