/* Whether bytes are text in UTF-8 (RFC 3629). The readers of most languages fail on a string that is not. */
#ifndef CAIRN_BASE_UTF8_H
#define CAIRN_BASE_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define UTF8_ESCAPE_SIZE sizeof "\\udb40\\udc41"

static inline bool utf8_is_valid(const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < size;) {
        uint8_t first = bytes[i++];
        size_t more;
        if (first < 0x80) {
            continue;
        }
        more = first < 0xe0 ? 1 : first < 0xf0 ? 2 : 3;
        if (first < 0xc2 || first > 0xf4 || size - i < more) {
            return false;
        }
        /* no longer form than needed, no surrogate, nothing above U+10FFFF */
        if ((first == 0xe0 && bytes[i] < 0xa0) || (first == 0xf0 && bytes[i] < 0x90) ||
            (first == 0xed && bytes[i] > 0x9f) || (first == 0xf4 && bytes[i] > 0x8f)) {
            return false;
        }
        for (; more > 0; more--) {
            if ((bytes[i++] & 0xc0) != 0x80) {
                return false;
            }
        }
    }
    return true;
}

/* The length of the character at @bytes, and its @code. 0: it is invalid, or longer than @size. */
static inline size_t utf8_decode(const uint8_t *bytes, size_t size, uint32_t *code)
{
    size_t length = 1 + (size_t)(bytes[0] >= 0xc0) + (size_t)(bytes[0] >= 0xe0) + (size_t)(bytes[0] >= 0xf0);

    if (length > size || !utf8_is_valid(bytes, length)) {
        return 0;
    }
    *code = length == 1 ? bytes[0] : bytes[0] & (0x7fU >> length);
    for (size_t i = 1; i < length; i++) {
        *code = *code << 6 | (bytes[i] & 0x3fU);
    }
    return length;
}

/* Also those that break the line or override the direction of the text. */
static inline bool utf8_is_control(uint32_t code)
{
    return code < ' ' || (code >= 0x7f && code <= 0x9f) || (code >= 0x2028 && code <= 0x202e) ||
           (code >= 0x2066 && code <= 0x2069);
}

/* They can make two names look alike. The joiners U+200C and U+200D are part of ordinary words in several scripts. */
static inline bool utf8_is_invisible(uint32_t code)
{
    static const uint32_t ranges[][2] = {{0xad, 0xad},     {0x61c, 0x61c},   {0x115f, 0x1160}, {0x180e, 0x180e},
                                         {0x200b, 0x200b}, {0x200e, 0x200f}, {0x2060, 0x206f}, {0x3164, 0x3164},
                                         {0xfeff, 0xfeff}, {0xffa0, 0xffa0}, {0xfff9, 0xfffb}, {0xe0000, 0xe007f}};

    for (size_t i = 0; i < sizeof ranges / sizeof ranges[0] && code >= ranges[i][0]; i++) {
        if (code <= ranges[i][1]) {
            return true;
        }
    }
    return false;
}

/* Writes @code as JSON does, such as \u202e, and returns the length. */
static inline size_t utf8_escape(uint32_t code, char out[UTF8_ESCAPE_SIZE])
{
    uint32_t above = code - 0x10000;

    return (size_t)(code <= 0xffff ? snprintf(out, UTF8_ESCAPE_SIZE, "\\u%04x", code)
                                   : snprintf(out, UTF8_ESCAPE_SIZE, "\\u%04x\\u%04x", 0xd800 | (above >> 10 & 0x3ff),
                                              0xdc00 | (above & 0x3ff)));
}

#endif
