/* OpenSSL 3 deprecates these functions in favor of EVP, which allocates, loads a configuration file, and can fail. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "proto/base/sha256.h"

void sha256_init(struct sha256 *s)
{
    (void)SHA256_Init(&s->context);
}

void sha256_update(struct sha256 *s, const void *data, size_t size)
{
    (void)SHA256_Update(&s->context, data, size);
}

void sha256_final(struct sha256 *s, uint8_t out[SHA256_SIZE])
{
    (void)SHA256_Final(out, &s->context);
}

void sha256_of(const void *data, size_t size, uint8_t out[SHA256_SIZE])
{
    struct sha256 s;

    sha256_init(&s);
    sha256_update(&s, data, size);
    sha256_final(&s, out);
}
