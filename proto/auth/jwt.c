#include "proto/auth/jwt.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>

#include "proto/auth/access.h"
#include "proto/auth/jwks.h"
#include "proto/auth/role_list.h"
#include "proto/base/base64.h"

#define TIME_MAX_S 1e12
#define KEYS_TRIED_MAX 8 /* several keys may have the same kid, or none */
#define BAD_USER_CLAIM(key) "the token's claim for the user (" key ") is missing, not a string, or too long"
#define BAD_ROLES_CLAIM(key) "the token's claim for the roles (" key ") is not a string or a list of strings"

/* ---- signatures -------------------------------------------------------------------------------------------------- */

/* A token has ECDSA's two numbers side by side, and OpenSSL wants DER. Converts in place. Returns the size, or 0. */
static size_t to_der(uint8_t signature[JWKS_NUMBER_MAX_BYTES], size_t size)
{
    ECDSA_SIG *pair = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(signature, (int)size / 2, NULL);
    BIGNUM *s = BN_bin2bn(signature + size / 2, (int)size / 2, NULL);
    int n = 0;

    if (pair != NULL && ECDSA_SIG_set0(pair, r, s) == 1) {
        n = i2d_ECDSA_SIG(pair, &signature);
    } else {
        BN_free(r);
        BN_free(s);
    }
    ECDSA_SIG_free(pair);
    return n > 0 ? (size_t)n : 0;
}

/* The token's first @signed_length bytes are signed. The signature follows after a dot. */
static bool is_signed(EVP_PKEY *key, const struct jwks_algorithm *a, const char *token, size_t signed_length,
                      size_t length)
{
    uint8_t signature[JWKS_NUMBER_MAX_BYTES];
    EVP_PKEY_CTX *options;
    EVP_MD_CTX *ctx;
    size_t size;
    bool ok;

    if (!base64_decode(BASE64_URL, token + signed_length + 1, length - signed_length - 1, signature, sizeof signature,
                       &size)) {
        return false;
    }
    if (strcmp(a->type, "EC") == 0) {
        size = size == 2 * (((size_t)EVP_PKEY_get_bits(key) + 7) / 8) ? to_der(signature, size) : 0;
    }
    ctx = EVP_MD_CTX_new();
    ok = ctx != NULL && EVP_DigestVerifyInit_ex(ctx, &options, a->digest, NULL, NULL, key, NULL) == 1 &&
         (!a->pss || (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
                      EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1)) &&
         EVP_DigestVerify(ctx, signature, size, (const uint8_t *)token, signed_length) == 1;
    EVP_MD_CTX_free(ctx);
    ERR_clear_error(); /* TLS on this thread would take the errors for its own */
    return ok;
}

/* A header without a kid may name the key by its certificate's thumbprint, as AD FS does. */
static bool names_key(const json_t *header, const struct jwks *set, const json_t *key)
{
    const char *kid = jwks_text(header, "kid");
    const char *thumbprint = jwks_text(header, "x5t");

    return jwks_says(key, "kid", kid) ||
           (kid[0] == '\0' && (set->n == 1 || (thumbprint[0] != '\0' && jwks_says(key, "x5t", thumbprint))));
}

static const char *check_signature(const struct jwks *set, const json_t *header, const char *token,
                                   size_t signed_length, size_t length, struct jwt *jwt)
{
    const char *name = jwks_text(header, "alg");
    unsigned tried = 0;

    if (!jwks_algorithm_known(name) || json_object_get(header, "crit") != NULL) {
        return "the token is not signed with a supported algorithm (RS*, PS*, ES*, EdDSA), or it needs an extension";
    }
    for (unsigned i = 0; i < set->n && tried < KEYS_TRIED_MAX; i++) {
        const struct jwks_key *key = &set->keys[i];
        const struct jwks_algorithm *a = names_key(header, set, key->json) ? jwks_algorithm_for(key->json, name) : NULL;
        if (a != NULL && is_signed(key->key, a, token, signed_length, length)) {
            return NULL;
        }
        tried += a != NULL;
    }
    jwt->no_key_verifies = true;
    return tried > 0 ? "the token's signature is wrong" : "the node has no key with the token's kid and algorithm";
}

/* ---- claims ------------------------------------------------------------------------------------------------------ */

/* 0 if there is no such time. */
static int64_t time_ms_of(const json_t *claims, const char *name)
{
    double s = json_number_value(json_object_get(claims, name));
    return (int64_t)(1000 * (s < 0 ? 0 : s > TIME_MAX_S ? TIME_MAX_S : s));
}

/* Names can contain dots, as URLs do, so each dot of @path may or may not separate two of them. */
static const json_t *find_claim(json_t *object, const char *path)
{
    const json_t *found = json_object_get(object, path);
    const char *key;
    json_t *member;

    json_object_foreach (object, key, member) {
        size_t length = strlen(key);
        if (found == NULL && strncmp(path, key, length) == 0 && path[length] == '.') {
            found = find_claim(member, path + length + 1);
        }
    }
    return found;
}

/* Cuts the next item from *@rest, without the blanks around it. *@rest becomes NULL after the last item. */
static const char *next_item(const char **rest, const char *delimiter, size_t *length)
{
    const char *begin = *rest;
    const char *end = strstr(begin, delimiter);

    *rest = end != NULL ? end + strlen(delimiter) : NULL;
    end = end != NULL ? end : begin + strlen(begin);
    while (begin < end && *begin == ' ') {
        begin++;
    }
    while (begin < end && end[-1] == ' ') {
        end--;
    }
    *length = (size_t)(end - begin);
    return begin;
}

bool jwt_audience_listed(const char *list, const char *audience)
{
    bool found = strcmp(list, audience) == 0;

    while (list != NULL && !found) {
        size_t length;
        const char *item = next_item(&list, ",", &length);

        found = length == strlen(audience) && memcmp(item, audience, length) == 0;
    }
    return found && audience[0] != '\0';
}

static bool has_audience(const json_t *claims, const struct jwt *jwt)
{
    const json_t *audiences = json_object_get(claims, "aud");

    if (jwt->nonce != NULL) {
        return jwks_lists(claims, "aud", jwt->audience);
    }
    /* Amazon Cognito's access tokens name only the client that they were issued to. */
    if (audiences == NULL && jwks_says(claims, "token_use", "access")) {
        return jwt_audience_listed(jwt->audience, jwks_text(claims, "client_id"));
    }
    for (size_t i = 0; i < json_array_size(audiences); i++) {
        const char *audience = json_string_value(json_array_get(audiences, i));

        if (audience != NULL && jwt_audience_listed(jwt->audience, audience)) {
            return true;
        }
    }
    return jwt_audience_listed(jwt->audience, jwks_text(claims, "aud"));
}

static const char *or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static bool is_reserved(const struct jwt *jwt, const char *name)
{
    size_t length = strlen(or_empty(jwt->reserved));

    return length > 0 && strncmp(name, jwt->reserved, length) == 0;
}

static const char too_many_roles[] = "the token has more than 256 roles, or more than 16 KiB of them: let the issuer "
                                     "send only the roles for this cluster";

static const char *add_role(json_t *roles, const struct jwt *jwt, const char *name, size_t length)
{
    if (length == 0) {
        return NULL;
    }
    if (json_array_size(roles) == ROLE_LIST_MAX) {
        return too_many_roles;
    }
    json_t *role = json_sprintf("%s%.*s", or_empty(jwt->prefix), (int)length, name);
    if (json_array_append_new(roles, role) != 0) {
        return err_text(ERR_NOMEM);
    }
    return is_reserved(jwt, json_string_value(role))
               ? "a role of the token begins with oauth.services.prefix, which is reserved for the other issuer"
               : NULL;
}

/* RFC 9068, 2.2.3: scope is a list with blanks. Entra ID calls it scp. */
static const char *roles_delimiter(const struct jwt *jwt)
{
    if (or_empty(jwt->roles_delimiter)[0] != '\0') {
        return jwt->roles_delimiter;
    }
    return strcmp(jwt->roles_claim, "scope") == 0 || strcmp(jwt->roles_claim, "scp") == 0 ? " " : NULL;
}

static const char *collect_roles(const json_t *claim, const struct jwt *jwt, json_t *roles)
{
    size_t count = json_is_array(claim) ? json_array_size(claim) : (size_t)(claim != NULL && !json_is_null(claim));
    const char *delimiter = roles_delimiter(jwt);
    const char *wrong = NULL;

    if (json_is_string(claim) && delimiter != NULL) {
        for (const char *rest = json_string_value(claim); rest != NULL && wrong == NULL;) {
            size_t length;
            const char *name = next_item(&rest, delimiter, &length);

            wrong = add_role(roles, jwt, name, length);
        }
        return wrong;
    }
    for (size_t i = 0; i < count && wrong == NULL; i++) {
        const char *name = json_string_value(json_is_array(claim) ? json_array_get(claim, i) : claim);

        if (name == NULL) {
            return jwt->prefix != NULL ? BAD_ROLES_CLAIM("oauth.services.roles.claim")
                                       : BAD_ROLES_CLAIM("oauth.roles.claim");
        }
        wrong = add_role(roles, jwt, name, strlen(name));
    }
    return wrong;
}

/* A role that got lost could be the one that a rule denies, so a token counts with all its roles or not at all. */
static const char *read_roles(json_t *claims, struct jwt *jwt)
{
    const json_t *claim = find_claim(claims, jwt->roles_claim);
    bool is_empty = claim == NULL || json_is_null(claim) || (json_is_array(claim) && json_array_size(claim) == 0);
    const char *names[ROLE_LIST_MAX];
    size_t n = 0;

    /* OpenID Connect Core 5.6.2, and what Entra ID sends instead of that in the implicit flow */
    if (json_object_get(json_object_get(claims, "_claim_names"), jwt->roles_claim) != NULL ||
        (strcmp(jwt->roles_claim, "groups") == 0 && json_object_get(claims, "hasgroups") != NULL && is_empty)) {
        return "the token leaves out its roles (groups overage): let the issuer send only the groups for this cluster";
    }
    json_t *roles = json_array();
    const char *wrong = collect_roles(claim, jwt, roles);

    for (size_t i = 0; i < json_array_size(roles); i++) {
        names[n] = json_string_value(json_array_get(roles, i));
        n += access_role_valid(names[n]); /* no rule can name the others */
    }
    int rv = wrong == NULL ? role_list_new(names, n, &jwt->roles) : 0;
    json_decref(roles);
    if (rv != 0) {
        return rv == ERR_TOO_BIG ? too_many_roles : err_text(rv);
    }
    return wrong;
}

/* What OpenID Connect Core 2 and 3.1.3.7 require beyond an access token's claims. */
static const char *check_id_claims(const json_t *claims, const struct jwt *jwt, const char *subject)
{
    if (json_array_size(json_object_get(claims, "aud")) > 1 && json_object_get(claims, "azp") == NULL) {
        return "the ID token has other audiences besides console.oidc.client.id, and no azp";
    }
    if (json_object_get(claims, "azp") != NULL && !jwks_says(claims, "azp", jwt->audience)) {
        return "the ID token was issued to another client (azp)";
    }
    if (time_ms_of(claims, "iat") == 0 || jwks_says(claims, "sub", "")) {
        return "the ID token has no iat or no sub";
    }
    if (!jwks_says(claims, "nonce", jwt->nonce)) {
        return "the ID token belongs to another sign-in (nonce)";
    }
    if (subject[0] == '\0' || strlen(subject) >= sizeof jwt->subject) {
        return "the ID token's claim for the user (console.oidc.user.claim) is missing, not a string, or too long";
    }
    return NULL;
}

/* Anybody can enter another person's address at a provider. The flag is standard only in ID tokens, so an access token
 * may lack it. Some providers send it as a string. */
static bool names_unverified_email(const json_t *claims, const struct jwt *jwt)
{
    const json_t *flag = json_object_get(claims, "email_verified");

    return strcmp(or_empty(jwt->subject_claim), "email") == 0 && (flag != NULL || jwt->nonce != NULL) &&
           !json_is_true(flag) && !jwks_says(claims, "email_verified", "true");
}

static const char *check_claims(const json_t *claims, struct jwt *jwt)
{
    const char *subject = jwks_text(claims, jwt->subject_claim != NULL ? jwt->subject_claim : "sub");

    jwt->expires_ms = time_ms_of(claims, "exp");
    if (jwt->expires_ms == 0 || jwt->wall_ms >= jwt->expires_ms + JWT_SKEW_MS) {
        return "the token has expired, or has no exp";
    }
    if (jwt->wall_ms < time_ms_of(claims, "nbf") - JWT_SKEW_MS) {
        return "the token is not valid yet";
    }
    if (!jwks_says(claims, "iss", jwt->issuer)) {
        return "the token is from another issuer";
    }
    if (!has_audience(claims, jwt)) {
        return "the token is for another audience";
    }
    const char *wrong = jwt->nonce != NULL ? check_id_claims(claims, jwt, subject) : NULL;
    if (wrong != NULL) {
        return wrong;
    }
    if (subject[0] == '\0' || strlen(or_empty(jwt->prefix)) + strlen(subject) >= sizeof jwt->subject) {
        return jwt->prefix != NULL ? BAD_USER_CLAIM("oauth.services.user.claim")
                                   : BAD_USER_CLAIM("sasl.oauthbearer.sub.claim.name");
    }
    if (names_unverified_email(claims, jwt)) {
        return "the provider has not verified the user's email address (email_verified)";
    }
    if (is_reserved(jwt, subject)) {
        return "the user's name begins with oauth.services.prefix, which is reserved for the other issuer";
    }
    (void)snprintf(jwt->subject, sizeof jwt->subject, "%s%s", or_empty(jwt->prefix), subject);
    return NULL;
}

static json_t *read_part(const char *begin, const char *end)
{
    size_t length = (size_t)(end - begin);
    uint8_t *text = malloc(length + 1);
    json_t *part = NULL;
    size_t size;

    if (text != NULL && base64_decode(BASE64_URL, begin, length, text, length + 1, &size)) {
        part = json_loadb((const char *)text, size, JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, NULL);
    }
    free(text);
    return part;
}

json_t *jwt_unverified_claims(const char *token, size_t length)
{
    const char *first = memchr(token, '.', length);
    const char *last = memrchr(token, '.', length);

    return first == last ? NULL : read_part(first + 1, last);
}

bool jwt_names_issuer(const char *token, size_t length, const char *issuer)
{
    json_t *claims = jwt_unverified_claims(token, length);
    bool is_named = jwks_says(claims, "iss", issuer);

    json_decref(claims);
    return is_named;
}

const char *jwt_check(const struct jwks *keys, const char *token, size_t length, struct jwt *jwt)
{
    const char *first = memchr(token, '.', length);
    const char *last = memrchr(token, '.', length);
    json_t *part = first == last ? NULL : read_part(token, first);
    const char *wrong = part == NULL ? "the token is not a JWT"
                                     : check_signature(keys, part, token, (size_t)(last - token), length, jwt);

    json_decref(part);
    if (wrong != NULL) {
        return wrong;
    }
    part = read_part(first + 1, last);
    wrong = json_is_object(part) ? check_claims(part, jwt)
                                 : "the token's claims are not valid JSON, or have a repeated name, \\u0000 or an "
                                   "unpaired surrogate";
    if (wrong == NULL && jwt->roles_claim != NULL && jwt->roles_claim[0] != '\0') {
        wrong = read_roles(part, jwt);
    }
    json_decref(part);
    return wrong;
}
