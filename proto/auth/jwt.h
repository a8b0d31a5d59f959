/* Checks signed tokens (RFC 7519) against public keys (RFC 7517). Only signatures with RSA and ECDSA count: RS256,
 * RS384, RS512, ES256, ES384. A token never chooses "none", a shared secret, or a key of its own. */
#ifndef CAIRN_AUTH_JWT_H
#define CAIRN_AUTH_JWT_H

#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define JWT_KEYS_MAX 32
#define JWT_SKEW_MS 30000 /* so much the issuer's clock may differ from ours */

struct jwt_keys;

/* Read a JSON Web Key Set. Keys of other kinds, or for encryption, are left out. Errors, with @errmsg: ERR_MALFORMED,
 * ERR_NOMEM. */
int jwt_keys_new(const char *json, size_t size, struct jwt_keys **out, char *errmsg) MUST_USE;
void jwt_keys_free(struct jwt_keys *keys); /* NULL is allowed */

struct jwt {
    /* in */
    const char *issuer;
    const char *audience;
    int64_t wall_ms;
    /* out */
    char subject[256];
    int64_t expires_ms;
};

/* NULL: the token is valid. Otherwise what is wrong, in static storage. */
const char *jwt_check(const struct jwt_keys *keys, const char *token, size_t length, struct jwt *jwt) MUST_USE;

#endif
