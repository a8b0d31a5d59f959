#include "proto/native/key_text.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/utf8.h"

#define END_SIZE (sizeof "\"...")
#define STEP_MAX_BYTES 4

/* The length of the printable character at @p, or 0. */
static size_t printable(const uint8_t *p, size_t left)
{
    uint32_t code = 0;
    size_t size = utf8_decode(p, left, &code);

    return !utf8_is_control(code) && code != '"' && code != '\\' ? size : 0;
}

const char *key_text(const Cairn__Native__HeavyKey *key, char out[KEY_TEXT_SIZE])
{
    size_t from = 0;
    size_t to = 0;

    out[to++] = '"';
    while (from < key->key.len && to + STEP_MAX_BYTES + END_SIZE <= KEY_TEXT_SIZE) {
        size_t size = printable(key->key.data + from, key->key.len - from);
        if (size == 0) {
            to += (size_t)snprintf(out + to, KEY_TEXT_SIZE - to, "\\x%02x", key->key.data[from++]);
        } else {
            memcpy(out + to, key->key.data + from, size);
            from += size;
            to += size;
        }
    }
    snprintf(out + to, KEY_TEXT_SIZE - to, "\"%s", from < key->key_size ? "..." : "");
    return out;
}
