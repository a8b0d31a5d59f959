#include "proto/base/uuid.h"

#include <string.h>

static const char digits[] = "0123456789abcdef";

struct uuid uuid_from_random(uint64_t high, uint64_t low)
{
    struct uuid u;

    for (unsigned i = 0; i < 8; i++) {
        u.bytes[i] = (uint8_t)(high >> (56 - 8 * i));
        u.bytes[8 + i] = (uint8_t)(low >> (56 - 8 * i));
    }
    /* RFC 9562: version 4, variant 10. These bits also mean that it is never nil. */
    u.bytes[6] = (uint8_t)((u.bytes[6] & 0x0f) | 0x40);
    u.bytes[8] = (uint8_t)((u.bytes[8] & 0x3f) | 0x80);
    return u;
}

bool uuid_equal(const struct uuid *a, const struct uuid *b)
{
    return memcmp(a->bytes, b->bytes, sizeof(a->bytes)) == 0;
}

bool uuid_is_nil(const struct uuid *u)
{
    static const struct uuid nil = {{0}};

    return uuid_equal(u, &nil);
}

/* The text has a dash before these bytes: 8-4-4-4-12. */
static bool dash_before(unsigned byte)
{
    return byte == 4 || byte == 6 || byte == 8 || byte == 10;
}

const char *uuid_format(const struct uuid *u, char out[UUID_TEXT_SIZE])
{
    char *p = out;

    for (unsigned i = 0; i < 16; i++) {
        if (dash_before(i)) {
            *p++ = '-';
        }
        *p++ = digits[u->bytes[i] >> 4];
        *p++ = digits[u->bytes[i] & 0x0f];
    }
    *p = '\0';
    return out;
}

struct uuid uuid_from_text(const char *text)
{
    char again[UUID_TEXT_SIZE];
    struct uuid u = {{0}};
    unsigned n = 0;

    for (const char *p = text; *p != '\0' && n < 2 * sizeof u.bytes; p++) {
        const char *digit = strchr(digits, *p);
        if (digit != NULL) {
            u.bytes[n / 2] = (uint8_t)(u.bytes[n / 2] << 4 | (digit - digits));
            n++;
        }
    }
    return strcmp(uuid_format(&u, again), text) == 0 ? u : (struct uuid){{0}};
}
