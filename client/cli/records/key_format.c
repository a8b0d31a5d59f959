#include "client/cli/records/key_format.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/cli.h"
#include "proto/base/base64.h"

#define UUID_LENGTH 36

const char *const key_format_names[KEY_FORMATS] = {"text", "json", "base64", "hex", "int", "long", "uuid"};

enum key_format key_format_named(const char *name)
{
    enum key_format format = KEY_TEXT;

    while (name != NULL && format < KEY_FORMATS && strcmp(name, key_format_names[format]) != 0) {
        format++;
    }
    return format;
}

static bool parse_hex(const char *text, size_t length, bool is_uuid, uint8_t *out, size_t *size)
{
    *size = 0;
    for (size_t at = 0; at < length; at += 2) {
        bool has_dash = is_uuid && (at == 8 || at == 13 || at == 18 || at == 23);
        if (has_dash && text[at] != '-') {
            return false;
        }
        at += has_dash;
        if (at + 1 >= length || !isxdigit((uint8_t)text[at]) || !isxdigit((uint8_t)text[at + 1])) {
            return false;
        }
        out[(*size)++] = (uint8_t)strtoul((char[]){text[at], text[at + 1], '\0'}, NULL, 16);
    }
    return !is_uuid || length == UUID_LENGTH;
}

bool key_format_parse(enum key_format format, const char *text, uint8_t *out, size_t *size)
{
    size_t length = strlen(text);
    char *end;

    if (format == KEY_BASE64) {
        return base64_decode(BASE64_PADDED, text, length, out, length, size);
    }
    if (format == KEY_HEX || format == KEY_UUID) {
        return parse_hex(text, length, format == KEY_UUID, out, size);
    }
    errno = 0;
    int64_t number = strtoll(text, &end, 10);
    *size = format == KEY_INT ? sizeof(int32_t) : sizeof(int64_t);
    for (size_t i = 0; i < *size; i++) {
        out[*size - 1 - i] = (uint8_t)((uint64_t)number >> (8 * i));
    }
    return errno == 0 && end > text && *end == '\0' && (format == KEY_LONG || number == (int32_t)number);
}

bool key_format_show(enum key_format format, const uint8_t *key, size_t size, char *out)
{
    uint64_t number = 0;

    out[0] = '\0';
    if (format == KEY_BASE64) {
        (void)base64_encode(BASE64_PADDED, key, size, out);
    } else if (format == KEY_HEX) {
        for (size_t i = 0; i < size; i++) {
            (void)snprintf(out + (2 * i), sizeof "ff", "%02x", key[i]);
        }
    } else if (format == KEY_UUID && size == CAIRN_ID_SIZE) {
        id_text(key, out);
    } else if (format == KEY_UUID && size == UUID_LENGTH &&
               parse_hex((const char *)key, size, true, (uint8_t *)out, &size)) {
        *(char *)mempcpy(out, key, UUID_LENGTH) = '\0';
    } else if ((format == KEY_INT && size == sizeof(int32_t)) || (format == KEY_LONG && size == sizeof(int64_t))) {
        for (size_t i = 0; i < size; i++) {
            number = number << 8 | key[i];
        }
        (void)snprintf(out, KEY_SHOWN_SIZE(size), "%" PRId64, format == KEY_INT ? (int32_t)number : (int64_t)number);
    } else {
        return false;
    }
    return true;
}
