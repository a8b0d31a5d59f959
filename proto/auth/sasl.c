#include "proto/auth/sasl.h"

#include <string.h>
#include <strings.h>

#include "proto/base/base64.h"

bool sasl_text(const void *in, size_t size, char *out, size_t capacity)
{
    if (size == 0 || size >= capacity || memchr(in, '\0', size) != NULL) {
        return false;
    }
    memcpy(out, in, size);
    out[size] = '\0';
    return true;
}

bool sasl_name(const char *text, size_t length, char out[ACCESS_USER_SIZE])
{
    size_t n = 0;

    for (size_t i = 0; i < length; i++) {
        char c = text[i];
        if (c == '=') {
            c = length - i < 3                    ? '\0'
                : memcmp(text + i, "=2C", 3) == 0 ? ','
                : memcmp(text + i, "=3D", 3) == 0 ? '='
                                                  : '\0';
            i += 2;
        }
        if (c == '\0' || n == ACCESS_USER_SIZE - 1) {
            out[0] = '\0';
            return false;
        }
        out[n++] = c;
    }
    out[n] = '\0';
    return true;
}

bool sasl_header(const char *text, size_t length, char act_as[ACCESS_USER_SIZE], size_t *header_length)
{
    const char *end = length < 3 ? NULL : memchr(text + 2, ',', length - 2);

    if (end == NULL || (text[0] != 'n' && text[0] != 'y') || text[1] != ',') {
        return false;
    }
    *header_length = (size_t)(end + 1 - text);
    act_as[0] = '\0';
    return end == text + 2 || (text[2] == 'a' && text[3] == '=' && sasl_name(text + 4, *header_length - 5, act_as));
}

/* A user and a password, with @between them. */
static bool read_pair(const char *text, size_t length, char between, struct sasl_claim *claim)
{
    const char *end = memchr(text, between, length);

    claim->token = NULL;
    return end != NULL && sasl_text(text, (size_t)(end - text), claim->user, sizeof claim->user) &&
           sasl_text(end + 1, length - (size_t)(end + 1 - text), claim->password, sizeof claim->password);
}

bool sasl_read_plain(const void *in, size_t size, struct sasl_claim *claim)
{
    const char *act_as = in;
    size_t length = size == 0 ? 0 : strnlen(act_as, size);

    return length < size && read_pair(act_as + length + 1, size - length - 1, '\0', claim) &&
           (length == 0 || strcmp(act_as, claim->user) == 0);
}

static bool read_token(const char *text, size_t length, struct sasl_claim *claim)
{
    const size_t scheme = strlen("Bearer ");

    if (length <= scheme || strncasecmp(text, "Bearer ", scheme) != 0) {
        return false;
    }
    claim->token = text + scheme;
    claim->token_length = length - scheme;
    return claim->token_length <= SASL_TOKEN_MAX;
}

bool sasl_read_bearer(const void *in, size_t size, struct sasl_claim *claim)
{
    static const char key[] = "\1auth=";
    const char *text = in;
    const char *value;
    const char *end;
    size_t header;

    if (!sasl_header(text, size, claim->user, &header)) {
        return false;
    }
    value = memmem(text + header, size - header, key, strlen(key));
    if (value == NULL) {
        return false;
    }
    value += strlen(key);
    end = memchr(value, '\1', size - (size_t)(value - text));
    return end != NULL && read_token(value, (size_t)(end - value), claim);
}

bool sasl_read_http(const char *value, struct sasl_claim *claim)
{
    const size_t scheme = strlen("Basic ");
    uint8_t pair[ACCESS_USER_SIZE + SASL_PASSWORD_SIZE];
    size_t size;
    bool ok;

    claim->user[0] = '\0';
    if (strncasecmp(value, "Basic ", scheme) != 0) {
        return read_token(value, strlen(value), claim);
    }
    ok = base64_decode(BASE64_PADDED, value + scheme, strlen(value + scheme), pair, sizeof pair, &size) &&
         read_pair((const char *)pair, size, ':', claim);
    explicit_bzero(pair, sizeof pair);
    return ok;
}
