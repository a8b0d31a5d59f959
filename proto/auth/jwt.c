#include "proto/auth/jwt.h"

#include <stdlib.h>
#include <string.h>

#include <jansson.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>

#include "proto/base/base64.h"

#define NUMBER_MAX 1024 /* bytes of a modulus or a signature */
#define PART_MAX 12288  /* bytes of a token's header or claims */
#define RSA_BITS_MIN 2048
#define TIME_MAX_S 1e12

struct jwt_keys {
    json_t *document;
    unsigned n;
    struct {
        const json_t *json;
        EVP_PKEY *key;
    } items[JWT_KEYS_MAX];
};

static const struct algorithm {
    const char *name;
    const char *type;
    const char *curve;
    const char *digest;
} algorithms[] = {
    {"RS256", "RSA", "", "SHA256"},     {"RS384", "RSA", "", "SHA384"},     {"RS512", "RSA", "", "SHA512"},
    {"ES256", "EC", "P-256", "SHA256"}, {"ES384", "EC", "P-384", "SHA384"},
};

/* "" if there is no such text. */
static const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));
    return text != NULL ? text : "";
}

static bool says(const json_t *object, const char *name, const char *value)
{
    return strcmp(text_of(object, name), value) == 0;
}

/* ---- keys -------------------------------------------------------------------------------------------------------- */

/* Returns the size, or 0. */
static size_t bytes_of(const json_t *object, const char *name, uint8_t *out)
{
    const char *text = text_of(object, name);
    size_t size;
    return base64_decode(BASE64_URL, text, strcspn(text, "="), out, NUMBER_MAX, &size) ? size : 0;
}

static EVP_PKEY *make_key(const char *type, OSSL_PARAM_BLD *build)
{
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(build);
    EVP_PKEY *key = NULL;

    if (ctx != NULL && params != NULL && EVP_PKEY_fromdata_init(ctx) == 1) {
        (void)EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_PUBLIC_KEY, params);
    }
    OSSL_PARAM_free(params);
    EVP_PKEY_CTX_free(ctx);
    return key;
}

static EVP_PKEY *rsa_key(const json_t *json, OSSL_PARAM_BLD *build)
{
    uint8_t bytes[NUMBER_MAX];
    BIGNUM *n = BN_bin2bn(bytes, (int)bytes_of(json, "n", bytes), NULL);
    BIGNUM *e = BN_bin2bn(bytes, (int)bytes_of(json, "e", bytes), NULL);
    bool ok = n != NULL && e != NULL && BN_num_bits(n) >= RSA_BITS_MIN && BN_num_bits(e) > 1 &&
              OSSL_PARAM_BLD_push_BN(build, OSSL_PKEY_PARAM_RSA_N, n) == 1 &&
              OSSL_PARAM_BLD_push_BN(build, OSSL_PKEY_PARAM_RSA_E, e) == 1;
    EVP_PKEY *key = ok ? make_key("RSA", build) : NULL;

    BN_free(n);
    BN_free(e);
    return key;
}

static EVP_PKEY *ec_key(const json_t *json, OSSL_PARAM_BLD *build)
{
    uint8_t point[1 + 2 * NUMBER_MAX] = {POINT_CONVERSION_UNCOMPRESSED};
    size_t x = bytes_of(json, "x", point + 1);
    size_t y = bytes_of(json, "y", point + 1 + x);
    bool ok = OSSL_PARAM_BLD_push_utf8_string(build, OSSL_PKEY_PARAM_GROUP_NAME, text_of(json, "crv"), 0) == 1 &&
              OSSL_PARAM_BLD_push_octet_string(build, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + x + y) == 1;

    return ok ? make_key("EC", build) : NULL;
}

static bool add_key(struct jwt_keys *keys, const json_t *json)
{
    OSSL_PARAM_BLD *build = OSSL_PARAM_BLD_new();
    EVP_PKEY *key = build == NULL ? NULL : says(json, "kty", "RSA") ? rsa_key(json, build) : ec_key(json, build);

    OSSL_PARAM_BLD_free(build);
    ERR_clear_error();
    keys->items[keys->n].json = json;
    keys->items[keys->n].key = key;
    keys->n += key != NULL;
    return key != NULL;
}

int jwt_keys_new(const char *json, size_t size, struct jwt_keys **out, char *errmsg)
{
    struct jwt_keys *keys = calloc(1, sizeof *keys);
    const json_t *list;

    if (keys == NULL) {
        snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
        return ERR_NOMEM;
    }
    keys->document = json_loadb(json, size, 0, NULL);
    list = json_object_get(keys->document, "keys");
    if (!json_is_array(list) || json_array_size(list) > JWT_KEYS_MAX) {
        snprintf(errmsg, ERRMSG_SIZE, "not a JSON Web Key Set: {\"keys\": [...]} with at most %d keys", JWT_KEYS_MAX);
        goto err;
    }
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *key = json_array_get(list, i);
        if ((says(key, "kty", "RSA") || says(key, "kty", "EC")) && !says(key, "use", "enc") && !add_key(keys, key)) {
            snprintf(errmsg, ERRMSG_SIZE, "key %zu is incomplete, or an RSA key of less than %d bits", i + 1,
                     RSA_BITS_MIN);
            goto err;
        }
    }
    *out = keys;
    return 0;
err:
    jwt_keys_free(keys);
    return ERR_MALFORMED;
}

void jwt_keys_free(struct jwt_keys *keys)
{
    if (keys == NULL) {
        return;
    }
    for (unsigned i = 0; i < keys->n; i++) {
        EVP_PKEY_free(keys->items[i].key);
    }
    json_decref(keys->document);
    free(keys);
}

/* ---- signatures -------------------------------------------------------------------------------------------------- */

/* A token has ECDSA's two numbers side by side, and OpenSSL wants DER. Converts in place. Returns the size, or 0. */
static size_t to_der(uint8_t signature[NUMBER_MAX], size_t size)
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
static bool is_signed(EVP_PKEY *key, const struct algorithm *a, const char *token, size_t signed_length, size_t length)
{
    uint8_t signature[NUMBER_MAX];
    EVP_MD_CTX *ctx;
    size_t size;
    bool ok;

    if (!base64_decode(BASE64_URL, token + signed_length + 1, length - signed_length - 1, signature, NUMBER_MAX,
                       &size)) {
        return false;
    }
    if (a->curve[0] != '\0') {
        size = size == (size_t)EVP_PKEY_get_bits(key) / 4 ? to_der(signature, size) : 0;
    }
    ctx = EVP_MD_CTX_new();
    ok = ctx != NULL && EVP_DigestVerifyInit_ex(ctx, NULL, a->digest, NULL, NULL, key, NULL) == 1 &&
         EVP_DigestVerify(ctx, signature, size, (const uint8_t *)token, signed_length) == 1;
    EVP_MD_CTX_free(ctx);
    ERR_clear_error(); /* TLS on this thread would take the errors for its own */
    return ok;
}

static const char *check_signature(const struct jwt_keys *keys, const json_t *header, const char *token,
                                   size_t signed_length, size_t length)
{
    const struct algorithm *a = NULL;

    for (size_t i = 0; i < sizeof algorithms / sizeof algorithms[0]; i++) {
        a = says(header, "alg", algorithms[i].name) ? &algorithms[i] : a;
    }
    if (a == NULL || json_object_get(header, "crit") != NULL) {
        return "the token is not signed with RS256, RS384, RS512, ES256 or ES384, or it needs an extension";
    }
    for (unsigned i = 0; i < keys->n; i++) {
        const json_t *key = keys->items[i].json;
        bool named = says(key, "kid", text_of(header, "kid")) || (keys->n == 1 && says(header, "kid", ""));
        if (named && says(key, "kty", a->type) && says(key, "crv", a->curve) &&
            (says(key, "alg", "") || says(key, "alg", a->name))) {
            return is_signed(keys->items[i].key, a, token, signed_length, length) ? NULL
                                                                                  : "the token's signature is wrong";
        }
    }
    return "the node has no key with the token's kid and algorithm";
}

/* ---- claims ------------------------------------------------------------------------------------------------------ */

static bool is_for(const json_t *claims, const char *audience)
{
    const json_t *list = json_object_get(claims, "aud");

    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *one = json_string_value(json_array_get(list, i));
        if (one != NULL && strcmp(one, audience) == 0) {
            return true;
        }
    }
    return says(claims, "aud", audience);
}

/* 0 if there is no such time. */
static int64_t time_ms_of(const json_t *claims, const char *name)
{
    double s = json_number_value(json_object_get(claims, name));
    return (int64_t)(1000 * (s < 0 ? 0 : s > TIME_MAX_S ? TIME_MAX_S : s));
}

static const char *check_claims(const json_t *claims, struct jwt *jwt)
{
    const char *subject = text_of(claims, "sub");

    jwt->expires_ms = time_ms_of(claims, "exp");
    if (jwt->expires_ms == 0 || jwt->wall_ms >= jwt->expires_ms + JWT_SKEW_MS) {
        return "the token has expired, or has no exp";
    }
    if (jwt->wall_ms < time_ms_of(claims, "nbf") - JWT_SKEW_MS) {
        return "the token is not valid yet";
    }
    if (!says(claims, "iss", jwt->issuer)) {
        return "the token is from another issuer";
    }
    if (!is_for(claims, jwt->audience)) {
        return "the token is for another audience";
    }
    if (subject[0] == '\0' || strlen(subject) >= sizeof jwt->subject) {
        return "the token's sub is missing or too long";
    }
    strcpy(jwt->subject, subject);
    return NULL;
}

static json_t *read_part(const char *begin, const char *end)
{
    uint8_t text[PART_MAX];
    size_t size;

    if (!base64_decode(BASE64_URL, begin, (size_t)(end - begin), text, sizeof text, &size)) {
        return NULL;
    }
    return json_loadb((const char *)text, size, JSON_REJECT_DUPLICATES, NULL);
}

const char *jwt_check(const struct jwt_keys *keys, const char *token, size_t length, struct jwt *jwt)
{
    const char *first = memchr(token, '.', length);
    const char *last = memrchr(token, '.', length);
    json_t *part = first == last ? NULL : read_part(token, first);
    const char *wrong =
        part == NULL ? "the token is no JWT" : check_signature(keys, part, token, (size_t)(last - token), length);

    json_decref(part);
    if (wrong != NULL) {
        return wrong;
    }
    part = read_part(first + 1, last);
    wrong = check_claims(part, jwt);
    json_decref(part);
    return wrong;
}
