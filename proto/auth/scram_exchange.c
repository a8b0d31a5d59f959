/* SCRAM's four messages. Each is a list of fields such as "r=nonce", with commas between them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/crypto.h>

#include "proto/auth/sasl.h"
#include "proto/auth/scram.h"
#include "proto/base/base64.h"

#define HEADER "n,," /* no channel binding, and no other user to act as */
#define HEADER_BASE64 "biws"

struct field {
    const char *text;
    size_t length;
};

/* Read the field @name at *@at, and go on to the next one. */
static bool take(const char **at, char name, struct field *f)
{
    if ((*at)[0] != name || (*at)[1] != '=') {
        return false;
    }
    f->text = *at + 2;
    f->length = strcspn(f->text, ",");
    *at = f->text + f->length + (f->text[f->length] == ',');
    return f->length > 0;
}

static bool take_bytes(const char **at, char name, uint8_t *out, size_t capacity, size_t *size)
{
    struct field f;
    return take(at, name, &f) && base64_decode(BASE64_PADDED, f.text, f.length, out, capacity, size);
}

static bool take_key(const char **at, char name, enum scram_hash hash, uint8_t *out)
{
    size_t size;
    return take_bytes(at, name, out, SCRAM_KEY_MAX, &size) && size == scram_key_size(hash);
}

static struct field nonce_of(const struct scram *s)
{
    return (struct field){s->said + s->nonce_at, strcspn(s->said + s->nonce_at, ",")};
}

/* Remember the server's first message, which begins with the nonce. */
static int add_challenge(struct scram *s, const char *message)
{
    size_t length = strlen(s->said);

    if (length + 1 + strlen(message) >= sizeof s->said) {
        return ERR_MALFORMED;
    }
    s->said[length] = ',';
    strcpy(s->said + length + 1, message);
    s->nonce_at = length + strlen(",r=");
    return 0;
}

/* Sign all that was said, up to @length bytes of the client's @last message. The client's signature is XORed into @key:
 * this turns the client's key into its proof, and the proof back into the key. */
static int sign(const struct scram *s, const struct scram_verifier *v, const char *last, size_t length, uint8_t *key,
                uint8_t *server_signature)
{
    char all[2 * SCRAM_MESSAGE_SIZE];
    uint8_t signature[SCRAM_KEY_MAX];
    size_t size = (size_t)snprintf(all, sizeof all, "%s,%.*s", s->said + s->bare_at, (int)length, last);

    if (scram_hmac(v->hash, v->stored_key, all, size, signature) != 0) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < scram_key_size(v->hash); i++) {
        key[i] ^= signature[i];
    }
    return scram_hmac(v->hash, v->server_key, all, size, server_signature);
}

/* ---- the server -------------------------------------------------------------------------------------------------- */

int scram_server_read(struct scram *s, const void *in, size_t size, char user[ACCESS_USER_SIZE])
{
    char act_as[ACCESS_USER_SIZE];
    struct field name;
    struct field nonce;
    const char *at;

    if (!sasl_text(in, size, s->said, sizeof s->said) || !sasl_header(s->said, size, act_as, &s->bare_at)) {
        return ERR_MALFORMED;
    }
    at = s->said + s->bare_at;
    if (!take(&at, 'n', &name) || !sasl_name(name.text, name.length, user) || !take(&at, 'r', &nonce) ||
        (act_as[0] != '\0' && strcmp(act_as, user) != 0)) {
        return ERR_MALFORMED;
    }
    s->nonce_at = (size_t)(nonce.text - s->said);
    return 0;
}

int scram_server_first(struct scram *s, const struct scram_verifier *v, const uint8_t random[SCRAM_RANDOM_SIZE],
                       char *out)
{
    char own[BASE64_SIZE(SCRAM_RANDOM_SIZE)];
    char salt[BASE64_SIZE(SCRAM_SALT_MAX)];
    struct field nonce = nonce_of(s);

    snprintf(out, SCRAM_MESSAGE_SIZE, "r=%.*s%s,s=%s,i=%u", (int)nonce.length, nonce.text,
             base64_encode(BASE64_URL, random, SCRAM_RANDOM_SIZE, own),
             base64_encode(BASE64_PADDED, v->salt, v->salt_size, salt), v->iterations);
    return add_challenge(s, out);
}

int scram_server_final(const struct scram *s, const struct scram_verifier *v, const void *in, size_t size, char *out)
{
    char message[SCRAM_MESSAGE_SIZE];
    uint8_t header[SCRAM_MESSAGE_SIZE];
    uint8_t key[SCRAM_KEY_MAX];
    uint8_t stored[SCRAM_KEY_MAX];
    uint8_t signature[SCRAM_KEY_MAX];
    const struct field sent = nonce_of(s);
    const char *at = message;
    const char *end;
    struct field nonce;
    size_t header_size;
    int rv;

    if (!sasl_text(in, size, message, sizeof message) || !take_bytes(&at, 'c', header, sizeof header, &header_size) ||
        header_size != s->bare_at || memcmp(header, s->said, header_size) != 0 || !take(&at, 'r', &nonce)) {
        return ERR_MALFORMED;
    }
    end = strrchr(message, ',');
    at = end + 1;
    /* librdkafka before 2.6.1 repeats its own nonce in front. The proof covers the server's nonce in any case. */
    if (nonce.length < sent.length || memcmp(nonce.text + nonce.length - sent.length, sent.text, sent.length) != 0 ||
        !take_key(&at, 'p', v->hash, key)) {
        return ERR_MALFORMED;
    }
    rv = sign(s, v, message, (size_t)(end - message), key, signature);
    rv = rv != 0 ? rv : scram_digest(v->hash, key, stored);
    explicit_bzero(key, sizeof key);
    if (rv != 0) {
        return rv;
    }
    if (CRYPTO_memcmp(stored, v->stored_key, scram_key_size(v->hash)) != 0) {
        return ERR_AUTHENTICATION;
    }
    base64_encode(BASE64_PADDED, signature, scram_key_size(v->hash), stpcpy(out, "v="));
    return 0;
}

/* ---- the client -------------------------------------------------------------------------------------------------- */

void scram_client_first(struct scram *s, const char *user, const uint8_t random[SCRAM_RANDOM_SIZE], char *out)
{
    char *at = stpcpy(s->said, HEADER "n=");

    for (; *user != '\0'; user++) {
        if (*user == ',' || *user == '=') {
            at = stpcpy(at, *user == ',' ? "=2C" : "=3D");
        } else {
            *at++ = *user;
        }
    }
    at = stpcpy(at, ",r=");
    base64_encode(BASE64_URL, random, SCRAM_RANDOM_SIZE, at);
    s->bare_at = strlen(HEADER);
    s->nonce_at = (size_t)(at - s->said);
    strcpy(out, s->said);
}

/* Too few iterations would make the password easy to guess for a false server. Too many would stop the client. */
static int read_challenge(struct scram *s, const void *in, size_t size, struct scram_verifier *v)
{
    char message[SCRAM_MESSAGE_SIZE / 2];
    const struct field own = nonce_of(s);
    const char *at = message;
    struct field nonce;
    struct field iterations;

    if (!sasl_text(in, size, message, sizeof message) || !take(&at, 'r', &nonce) || nonce.length <= own.length ||
        memcmp(nonce.text, own.text, own.length) != 0 ||
        !take_bytes(&at, 's', v->salt, sizeof v->salt, &v->salt_size) || !take(&at, 'i', &iterations)) {
        return ERR_MALFORMED;
    }
    v->iterations = (uint32_t)strtoul(iterations.text, NULL, 10);
    if (v->iterations < SCRAM_ITERATIONS_MIN || v->iterations > SCRAM_ITERATIONS_MAX) {
        return ERR_MALFORMED;
    }
    return add_challenge(s, message);
}

int scram_client_final(struct scram *s, enum scram_hash hash, const char *password, struct scram_keys *keys,
                       const void *in, size_t size, char *out)
{
    struct scram_verifier v = {.hash = hash};
    uint8_t proof[SCRAM_KEY_MAX];
    size_t length;
    int rv = read_challenge(s, in, size, &v);

    if (rv == 0 && memcmp(&v, &keys->verifier, offsetof(struct scram_verifier, stored_key)) != 0) {
        rv = scram_derive(&v, password, keys->client_key);
        keys->verifier = rv == 0 ? v : (struct scram_verifier){0};
    }
    if (rv != 0) {
        return rv;
    }
    length = (size_t)sprintf(out, "c=" HEADER_BASE64 ",r=%.*s", (int)nonce_of(s).length, nonce_of(s).text);
    memcpy(proof, keys->client_key, sizeof proof);
    rv = sign(s, &keys->verifier, out, length, proof, s->signature);
    if (rv == 0) {
        base64_encode(BASE64_PADDED, proof, scram_key_size(hash), stpcpy(out + length, ",p="));
    }
    return rv;
}

int scram_client_check(const struct scram *s, enum scram_hash hash, const void *in, size_t size)
{
    char message[SCRAM_MESSAGE_SIZE];
    uint8_t signature[SCRAM_KEY_MAX];
    const char *at = message;

    if (!sasl_text(in, size, message, sizeof message) || !take_key(&at, 'v', hash, signature)) {
        return ERR_MALFORMED;
    }
    return CRYPTO_memcmp(signature, s->signature, scram_key_size(hash)) == 0 ? 0 : ERR_AUTHENTICATION;
}
