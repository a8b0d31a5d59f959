#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/examples/common/http.h"
#include "client/examples/common/program.h"

#define AGE_MAX_S 300 /* so that nobody can record a webhook and send it again much later */

void digest(const char *secret, const char *text, char out[DIGEST_SIZE])
{
    unsigned char bytes[DIGEST_SIZE / 2];

    must(HMAC(EVP_sha256(), secret, (int)strlen(secret), (const unsigned char *)text, strlen(text), bytes, NULL));
    for (size_t i = 0; i < sizeof bytes; i++) {
        snprintf(out + 2 * i, 3, "%02x", bytes[i]);
    }
}

void signature_make(const char *secret, int64_t time_s, const char *body, char out[SIGNATURE_SIZE])
{
    char hex[DIGEST_SIZE];
    char *text;

    if (asprintf(&text, "%lld.%s", (long long)time_s, body) < 0) {
        die("out of memory");
    }
    digest(secret, text, hex);
    free(text);
    snprintf(out, SIGNATURE_SIZE, "t=%lld,v1=%s", (long long)time_s, hex);
}

bool signature_valid(const char *secret, struct request *request)
{
    const char *given = http_header(request, "Signature");
    char expected[SIGNATURE_SIZE];
    long long time_s;

    if (sscanf(given, "t=%12lld", &time_s) != 1 || llabs(wall_ms() / 1000 - time_s) > AGE_MAX_S) {
        return false;
    }
    signature_make(secret, time_s, request->text, expected);
    /* The time that memcmp() takes would tell an attacker how many digits are right. */
    return strlen(given) == strlen(expected) && CRYPTO_memcmp(given, expected, strlen(expected)) == 0;
}
