#include "proto/base/base64.h"

#include <string.h>

static const char *const alphabets[] = {
    [BASE64_PADDED] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/",
    [BASE64_URL] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_",
};

char *base64_encode(enum base64_form form, const void *data, size_t size, char *out)
{
    const char *digits = alphabets[form];
    const char padding = form == BASE64_PADDED ? '=' : '\0';
    const uint8_t *bytes = data;
    size_t at = 0;

    for (size_t i = 0; i < size; i += 3) {
        uint32_t n = (uint32_t)bytes[i] << 16 | (i + 1 < size ? (uint32_t)bytes[i + 1] << 8 : 0) |
                     (i + 2 < size ? bytes[i + 2] : 0);
        out[at++] = digits[n >> 18];
        out[at++] = digits[n >> 12 & 63];
        out[at++] = i + 1 < size ? digits[n >> 6 & 63] : padding;
        out[at++] = i + 2 < size ? digits[n & 63] : padding;
    }
    out[at] = '\0';
    return out;
}

/* The value of each digit, plus 1. 0: the byte is no digit. */
#define RUN_2(c, v) [c] = (v), [(c) + 1] = (v) + 1
#define RUN_8(c, v) RUN_2(c, v), RUN_2((c) + 2, (v) + 2), RUN_2((c) + 4, (v) + 4), RUN_2((c) + 6, (v) + 6)
#define RUN_26(c, v) RUN_8(c, v), RUN_8((c) + 8, (v) + 8), RUN_8((c) + 16, (v) + 16), RUN_2((c) + 24, (v) + 24)
#define ALPHANUMERIC RUN_26('A', 1), RUN_26('a', 27), RUN_8('0', 53), RUN_2('8', 61)
static const uint8_t digit_values[][256] = {
    [BASE64_PADDED] = {ALPHANUMERIC, ['+'] = 63, ['/'] = 64},
    [BASE64_URL] = {ALPHANUMERIC, ['-'] = 63, ['_'] = 64},
};

/* The 24 bits of four digits. Higher bits are set if one of them is no digit. */
static inline uint32_t read_group(const uint8_t *values, const uint8_t *digits)
{
    return (values[digits[0]] - 1U) << 18 | (values[digits[1]] - 1U) << 12 | (values[digits[2]] - 1U) << 6 |
           (values[digits[3]] - 1U);
}

bool base64_decode(enum base64_form form, const char *text, size_t length, uint8_t *out, size_t capacity, size_t *size)
{
    uint8_t last[4] = {'A', 'A', 'A', 'A'};
    uint32_t all = 0;
    size_t at = 0;

    *size = 0;
    if (form == BASE64_PADDED ? length % 4 != 0 : length % 4 == 1) {
        return false;
    }
    for (int i = 0; form == BASE64_PADDED && i < 2 && length > 0 && text[length - 1] == '='; i++) {
        length--;
    }
    if (length * 3 / 4 > capacity) {
        return false;
    }
    for (; length >= 4; length -= 4, text += 4, at += 3) {
        uint32_t n = read_group(digit_values[form], (const uint8_t *)text);
        all |= n;
        out[at] = (uint8_t)(n >> 16);
        out[at + 1] = (uint8_t)(n >> 8);
        out[at + 2] = (uint8_t)n;
    }
    for (size_t i = 0; i < length; i++) {
        last[i] = (uint8_t)text[i];
    }
    uint32_t rest = read_group(digit_values[form], last);
    for (size_t i = 1; i < length; i++) {
        out[at++] = (uint8_t)(rest >> (24 - 8 * i));
    }
    *size = at;
    return (all | rest) >> 24 == 0;
}
