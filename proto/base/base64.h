/* Base64 (RFC 4648). */
#ifndef CAIRN_BASE_BASE64_H
#define CAIRN_BASE_BASE64_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BASE64_SIZE(bytes) (((bytes) + 2) / 3 * 4 + 1) /* of the text, with its NUL */

enum base64_form {
    BASE64_PADDED,
    BASE64_URL /* with '-' and '_', and without padding */
};

/* @out has room for BASE64_SIZE(@size). Returns @out. */
char *base64_encode(enum base64_form form, const void *data, size_t size, char *out);
/* False: the text is not base64, or it has more than @capacity bytes. */
bool base64_decode(enum base64_form form, const char *text, size_t length, uint8_t *out, size_t capacity, size_t *size);

#endif
