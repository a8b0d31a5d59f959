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

bool base64_decode(enum base64_form form, const char *text, size_t length, uint8_t *out, size_t capacity, size_t *size)
{
    const char *digits = alphabets[form];
    unsigned bits = 0;
    uint32_t n = 0;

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
    for (size_t i = 0; i < length; i++) {
        const char *digit = memchr(digits, text[i], 64);
        if (digit == NULL) {
            return false;
        }
        n = n << 6 | (uint32_t)(digit - digits);
        bits += 6;
        if (bits >= 8) {
            bits -= 8;
            out[(*size)++] = (uint8_t)(n >> bits);
        }
    }
    return true;
}
