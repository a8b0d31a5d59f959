/* OpenSSL's SHA-256, in a form that needs no memory or I/O and cannot fail. */
#ifndef CAIRN_BASE_SHA256_H
#define CAIRN_BASE_SHA256_H

#include <openssl/sha.h>
#include <stddef.h>
#include <stdint.h>

#define SHA256_SIZE 32

struct sha256 {
    SHA256_CTX context;
};

void sha256_init(struct sha256 *s);
void sha256_update(struct sha256 *s, const void *data, size_t size);
void sha256_final(struct sha256 *s, uint8_t out[SHA256_SIZE]);
void sha256_of(const void *data, size_t size, uint8_t out[SHA256_SIZE]); /* all three at once */

#endif
