/* The keys that encrypt a bucket's objects, and how objects and messages name them. Pure; any thread. */
#ifndef CAIRN_BUCKET_KEYRING_H
#define CAIRN_BUCKET_KEYRING_H

#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"
#include "proto/native/bucket.pb-c.h"

#define BUCKET_KEY_BYTES 32
#define BUCKET_KEY_NAME_MAX 47
#define KEY_NAME_RULE "a key's name has 1 to 47 letters, digits, dots, dashes and underscores"
#define KEYRING_KEYS_MAX 256

/* It is no secret. Zeroed: no key, which stands for plaintext. */
struct key_id {
    uint64_t fingerprint; /* identifies the key; the name is for people */
    char name[BUCKET_KEY_NAME_MAX + 1];
};

struct bucket_key {
    struct key_id id;
    uint8_t secret[BUCKET_KEY_BYTES];
};

/* Zeroed: empty. */
struct keyring {
    uint64_t revision;         /* rises with each change */
    char problem[ERRMSG_SIZE]; /* why keys may be missing; empty: all were loaded */
    size_t n;
    struct bucket_key keys[KEYRING_KEYS_MAX];
};

bool key_name_is_valid(const char *name);
/* From the two fields of a message. False: malformed. */
bool key_id_decode(const char *name, uint64_t fingerprint, struct key_id *out);
/* HKDF-SHA-256. Errors: ERR_NOMEM. */
int key_derive(const uint8_t secret[BUCKET_KEY_BYTES], const uint8_t salt[BUCKET_KEY_BYTES], const char *purpose,
               uint8_t *out, size_t size) MUST_USE;
/* @name is valid. Errors: ERR_NOMEM. */
int key_make(const char *name, const uint8_t secret[BUCKET_KEY_BYTES], struct bucket_key *out) MUST_USE;

const struct bucket_key *keyring_named(const struct keyring *ring, const char *name); /* NULL: there is none */
/* Copies the key @id to @out, unless that is NULL. Plaintext gives a zeroed key.
 * Errors: ERR_CONFIG the key is missing or wrong, and @errmsg names it. No reader takes that code for damage. */
int keyring_find(const struct keyring *ring, const struct key_id *id, struct bucket_key *out, char *errmsg) MUST_USE;

/* What one key, or plaintext, covers in a backup. */
struct key_use {
    struct key_id key;
    uint64_t written; /* the newest point that was taken with it. Later packs and full copies have other keys */
    uint64_t needed;  /* the newest point that needs it */
    uint64_t segments;
    uint64_t segment_bytes;
};

/* Zeroed: empty. Free @items. */
struct key_uses {
    struct key_use *items;
    size_t n;
};

struct key_use *key_uses_find(const struct key_uses *uses, uint64_t fingerprint); /* NULL: there is none */
struct key_use *key_uses_add(struct key_uses *uses, const struct key_id *key);    /* or finds it. NULL: no memory */
/* uses->n messages that point into @uses, in one allocation: free() it. NULL: out of memory. */
Cairn__Bucket__KeyUse **key_uses_encode(const struct key_uses *uses) MUST_USE;
/* Adds the messages to @uses. Errors: ERR_MALFORMED, ERR_NOMEM. */
int key_uses_merge(struct key_uses *uses, Cairn__Bucket__KeyUse *const *messages, size_t n) MUST_USE;

/* A key's bit in a set of keys. Bit 0 is plaintext. Keys can share a bit, so a set may seem to have too many. */
static inline uint64_t key_bit(uint64_t fingerprint)
{
    return fingerprint == 0 ? 1 : UINT64_C(2) << fingerprint % 63;
}

#endif
