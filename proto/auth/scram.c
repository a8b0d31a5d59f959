/* SCRAM's keys and verifiers. */
#include "proto/auth/scram.h"

#include <stdio.h>
#include <string.h>

#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include "proto/base/base64.h"

static const EVP_MD *md_of(enum scram_hash hash)
{
    return hash == SCRAM_SHA_256 ? EVP_sha256() : EVP_sha512();
}

int scram_hmac(enum scram_hash hash, const uint8_t *key, const void *data, size_t size, uint8_t *out)
{
    return HMAC(md_of(hash), key, (int)scram_key_size(hash), data, size, out, NULL) != NULL ? 0 : ERR_NOMEM;
}

int scram_digest(enum scram_hash hash, const uint8_t *key, uint8_t *out)
{
    return EVP_Digest(key, scram_key_size(hash), out, NULL, md_of(hash), NULL) == 1 ? 0 : ERR_NOMEM;
}

void scram_verifier_init(struct scram_verifier *v, enum scram_hash hash, const uint8_t salt[SCRAM_RANDOM_SIZE])
{
    *v = (struct scram_verifier){.hash = hash, .iterations = SCRAM_ITERATIONS_MIN, .salt_size = SCRAM_RANDOM_SIZE};
    memcpy(v->salt, salt, SCRAM_RANDOM_SIZE);
}

int scram_derive_salted(struct scram_verifier *v, const uint8_t *salted, uint8_t *client_key)
{
    uint8_t own[SCRAM_KEY_MAX];
    uint8_t *key = client_key != NULL ? client_key : own;
    bool ok = scram_hmac(v->hash, salted, "Client Key", 10, key) == 0 &&
              scram_digest(v->hash, key, v->stored_key) == 0 &&
              scram_hmac(v->hash, salted, "Server Key", 10, v->server_key) == 0;

    explicit_bzero(own, sizeof own);
    return ok ? 0 : ERR_NOMEM;
}

int scram_derive(struct scram_verifier *v, const char *password, uint8_t *client_key)
{
    uint8_t salted[SCRAM_KEY_MAX];
    int rv = ERR_NOMEM;

    if (PKCS5_PBKDF2_HMAC(password, (int)strlen(password), v->salt, (int)v->salt_size, (int)v->iterations,
                          md_of(v->hash), (int)scram_key_size(v->hash), salted) == 1) {
        rv = scram_derive_salted(v, salted, client_key);
    }
    explicit_bzero(salted, sizeof salted);
    return rv;
}

int scram_check_password(const struct scram_verifier *v, const char *password)
{
    struct scram_verifier tried = *v;
    int rv = scram_derive(&tried, password, NULL);

    if (rv != 0) {
        return rv;
    }
    return CRYPTO_memcmp(tried.stored_key, v->stored_key, scram_key_size(v->hash)) == 0 ? 0 : ERR_AUTHENTICATION;
}

Credential scram_to_credential(const char *user, struct scram_verifier *v)
{
    Credential c = CAIRN__NATIVE__CREDENTIAL__INIT;

    c.user = (char *)(uintptr_t)user;
    c.mechanism = v->hash;
    c.iterations = v->iterations;
    c.salt = (ProtobufCBinaryData){v->salt_size, v->salt};
    c.stored_key = (ProtobufCBinaryData){scram_key_size(v->hash), v->stored_key};
    c.server_key = (ProtobufCBinaryData){scram_key_size(v->hash), v->server_key};
    return c;
}

void scram_from_credential(const Credential *c, struct scram_verifier *v)
{
    *v = (struct scram_verifier){.hash = c->mechanism, .iterations = c->iterations, .salt_size = c->salt.len};
    memcpy(v->salt, c->salt.data, c->salt.len);
    memcpy(v->stored_key, c->stored_key.data, c->stored_key.len);
    memcpy(v->server_key, c->server_key.data, c->server_key.len);
}

void scram_format(const struct scram_verifier *v, char out[SCRAM_TEXT_SIZE])
{
    char salt[BASE64_SIZE(SCRAM_SALT_MAX)];
    char stored[BASE64_SIZE(SCRAM_KEY_MAX)];
    char server[BASE64_SIZE(SCRAM_KEY_MAX)];
    size_t size = scram_key_size(v->hash);

    snprintf(out, SCRAM_TEXT_SIZE, "SCRAM-SHA-%zu$%u:%s$%s:%s", 8 * size, v->iterations,
             base64_encode(BASE64_PADDED, v->salt, v->salt_size, salt),
             base64_encode(BASE64_PADDED, v->stored_key, size, stored),
             base64_encode(BASE64_PADDED, v->server_key, size, server));
}

static bool parse_key(const char *text, enum scram_hash hash, uint8_t *key)
{
    size_t size;
    return base64_decode(BASE64_PADDED, text, strlen(text), key, SCRAM_KEY_MAX, &size) && size == scram_key_size(hash);
}

bool scram_parse(const char *text, struct scram_verifier *v)
{
    char salt[200];
    char stored[100];
    char server[100];
    unsigned bits;
    char more;

    *v = (struct scram_verifier){0};
    if (sscanf(text, "SCRAM-SHA-%3u$%5u:%199[^$]$%99[^:]:%99s%c", &bits, &v->iterations, salt, stored, server, &more) !=
            5 ||
        (bits != 256 && bits != 512)) {
        return false;
    }
    v->hash = bits == 256 ? SCRAM_SHA_256 : SCRAM_SHA_512;
    return v->iterations >= SCRAM_ITERATIONS_MIN && v->iterations <= SCRAM_ITERATIONS_MAX &&
           base64_decode(BASE64_PADDED, salt, strlen(salt), v->salt, sizeof v->salt, &v->salt_size) &&
           parse_key(stored, v->hash, v->stored_key) && parse_key(server, v->hash, v->server_key);
}
