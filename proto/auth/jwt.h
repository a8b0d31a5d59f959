/* Checks signed tokens (RFC 7519) against public keys (jwks.h). Only signatures with RSA, ECDSA and EdDSA count. A token
 * never chooses "none", a shared secret, or a key of its own. */
#ifndef CAIRN_AUTH_JWT_H
#define CAIRN_AUTH_JWT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define JWT_SKEW_MS 30000 /* so much the issuer's clock may differ from ours */

struct json_t;
struct jwks;
struct role_list;

struct jwt {
    /* in */
    const char *issuer;
    const char *audience;      /* a list with commas; with @nonce, one client ID */
    const char *subject_claim; /* names the user; NULL: "sub" */
    const char *roles_claim;   /* a name or a dotted path; NULL or "": tokens give no roles */
    const char *roles_delimiter; /* between the roles in a string; NULL or "": a blank in scope and scp, else none */
    const char *prefix;          /* is put before the names of the user and the roles; NULL: it is the first issuer */
    const char *reserved;      /* no such name may begin with this; NULL or "": any may */
    const char *nonce;         /* not NULL: it must be an ID token with this nonce, for the client @audience */
    int64_t wall_ms;
    /* out */
    char subject[256];
    int64_t expires_ms;
    struct role_list *roles; /* only of a valid token; the caller releases it */
    bool no_key_verifies; /* a newer key set might */
};

/* NULL: the token is valid. Otherwise what is wrong, in static storage. */
const char *jwt_check(const struct jwks *keys, const char *token, size_t length, struct jwt *jwt) MUST_USE;
/* The claims of a token that nobody has verified. The caller releases them. NULL: it is no JWT. */
struct json_t *jwt_unverified_claims(const char *token, size_t length) MUST_USE;
/* Whether the token claims to be from @issuer. Nothing is verified, so this can only choose the keys for jwt_check(). */
bool jwt_names_issuer(const char *token, size_t length, const char *issuer);
/* Whether @audience is an item of @list, or all of it: a single audience may contain commas. */
bool jwt_audience_listed(const char *list, const char *audience);

#endif
