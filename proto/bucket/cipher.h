/* Encrypts and authenticates one object. README.md has the format. Pure; any thread. */
#ifndef CAIRN_BUCKET_CIPHER_H
#define CAIRN_BUCKET_CIPHER_H

#include "proto/base/entry.h"
#include "proto/bucket/keyring.h"

#define CIPHER_TAG_SIZE 16
#define CIPHER_MAC_SIZE 32

/* What a footer says about its object. Zeroed: it is plaintext. */
struct encryption {
    struct key_id key;
    uint8_t salt[BUCKET_KEY_BYTES];
};

/* The keys of one object. Zeroed: it is plaintext. */
struct cipher {
    struct encryption encryption;
    struct {
        uint8_t blocks[BUCKET_KEY_BYTES];
        uint8_t footer[BUCKET_KEY_BYTES];
    } keys;
};

static inline bool encryption_is_on(const struct encryption *encryption)
{
    return encryption->key.fingerprint != 0;
}

static inline bool cipher_is_on(const struct cipher *c) /* NULL is allowed */
{
    return c != NULL && encryption_is_on(&c->encryption);
}

/* From the two fields of a footer. False: malformed. */
bool encryption_decode(const Cairn__Bucket__Encryption *message, ProtobufCBinaryData mac, struct encryption *out);
/* Returns @out, which points into @c, and gives @mac a placeholder for cipher_sign(). NULL: @c is not on. */
Cairn__Bucket__Encryption *encryption_encode(const struct cipher *c, Cairn__Bucket__Encryption *out,
                                             ProtobufCBinaryData *mac);

/* For a new object, @salt must be random: the nonces repeat in every object. Errors: ERR_NOMEM. */
int cipher_make(const struct bucket_key *key, const uint8_t salt[BUCKET_KEY_BYTES], struct cipher *out) MUST_USE;
/* For a stored object. Errors, with @errmsg: those of keyring_find(); ERR_NOMEM. */
int cipher_find(const struct keyring *ring, const struct encryption *encryption, struct cipher *out,
                char *errmsg) MUST_USE;

/* Writes @n entries with their headers to @out, encrypted as the block at @offset in the object. Errors: ERR_NOMEM. */
int cipher_encrypt(const struct cipher *c, uint32_t offset, struct entry *const *entries, size_t n, uint8_t *out,
                   uint8_t tag[CIPHER_TAG_SIZE]) MUST_USE;
/* In place. Errors: ERR_NOMEM; ERR_CORRUPT the tag does not match, and @bytes must not be used. */
int cipher_decrypt(const struct cipher *c, uint32_t offset, uint8_t *bytes, uint32_t size,
                   const uint8_t tag[CIPHER_TAG_SIZE]) MUST_USE;

/* The last bytes of an encoded footer are the HMAC of all before them. Errors: ERR_NOMEM. */
int cipher_sign(const struct cipher *c, uint8_t *footer, size_t size) MUST_USE;
/* Errors: ERR_AUTHENTICATION, ERR_NOMEM. */
int cipher_authenticate(const struct cipher *c, const uint8_t *footer, size_t size) MUST_USE;

#endif
