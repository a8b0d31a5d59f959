/* SCRAM (RFC 5802, RFC 7677) for both sides: the client proves that it knows the password, and the server that it knows
 * the verifier. As in Kafka, there is no channel binding, and names and passwords are not normalized.
 *
 * Any thread. The caller brings the random bytes. */
#ifndef CAIRN_AUTH_SCRAM_H
#define CAIRN_AUTH_SCRAM_H

#include "proto/auth/access.h"

#define SCRAM_MESSAGE_SIZE 1024 /* of one message, with a NUL */
#define SCRAM_RANDOM_SIZE 18    /* bytes of a nonce, and of the salts that Cairn makes */
#define SCRAM_TEXT_SIZE 400     /* of a verifier as text */

/* What a server keeps in place of a password. */
struct scram_verifier {
    enum scram_hash hash;
    uint32_t iterations;
    size_t salt_size;
    uint8_t salt[SCRAM_SALT_MAX];
    uint8_t stored_key[SCRAM_KEY_MAX];
    uint8_t server_key[SCRAM_KEY_MAX];
};

/* All functions that hash may fail with ERR_NOMEM. */
int scram_hmac(enum scram_hash hash, const uint8_t *key, const void *data, size_t size, uint8_t *out) MUST_USE;
int scram_digest(enum scram_hash hash, const uint8_t *key, uint8_t *out) MUST_USE;

/* A verifier without keys, with the usual number of iterations. */
void scram_verifier_init(struct scram_verifier *v, enum scram_hash hash, const uint8_t salt[SCRAM_RANDOM_SIZE]);
/* Fill in the keys of @v. This takes milliseconds. @client_key may be NULL. */
int scram_derive(struct scram_verifier *v, const char *password, uint8_t *client_key) MUST_USE;
/* The same from the salted password, which is fast. */
int scram_derive_salted(struct scram_verifier *v, const uint8_t *salted, uint8_t *client_key) MUST_USE;
/* This takes milliseconds. Errors: ERR_AUTHENTICATION. */
int scram_check_password(const struct scram_verifier *v, const char *password) MUST_USE;

Credential scram_to_credential(const char *user, struct scram_verifier *v); /* borrows both */
void scram_from_credential(const Credential *c, struct scram_verifier *v);  /* @c has passed access_check() */
/* RFC 5803: "SCRAM-SHA-256$4096:salt$StoredKey:ServerKey". */
void scram_format(const struct scram_verifier *v, char out[SCRAM_TEXT_SIZE]);
bool scram_parse(const char *text, struct scram_verifier *v);

/* ---- the exchange ------------------------------------------------------------------------------------------------ */

/* Each step reads the other side's message and writes its own to @out (SCRAM_MESSAGE_SIZE). Errors: ERR_MALFORMED,
 * ERR_AUTHENTICATION the other side's proof is wrong. */
struct scram {
    char said[SCRAM_MESSAGE_SIZE];    /* the first message of each side, with a ',' between them */
    size_t bare_at;                   /* where the client's message begins without its header */
    size_t nonce_at;                  /* the client's nonce; from the server's message on, the nonce of both */
    uint8_t signature[SCRAM_KEY_MAX]; /* that the client expects */
};

/* A client keeps it for all its connections, so that it hashes its password once. Zero at first. */
struct scram_keys {
    struct scram_verifier verifier;
    uint8_t client_key[SCRAM_KEY_MAX];
};

/* The steps in their order. @user is valid (access_user_valid()). */
void scram_client_first(struct scram *s, const char *user, const uint8_t random[SCRAM_RANDOM_SIZE], char *out);
int scram_server_read(struct scram *s, const void *in, size_t size, char user[ACCESS_USER_SIZE]) MUST_USE;
int scram_server_first(struct scram *s, const struct scram_verifier *v, const uint8_t random[SCRAM_RANDOM_SIZE],
                       char *out) MUST_USE;
int scram_client_final(struct scram *s, enum scram_hash hash, const char *password, struct scram_keys *keys,
                       const void *in, size_t size, char *out) MUST_USE;
int scram_server_final(const struct scram *s, const struct scram_verifier *v, const void *in, size_t size,
                       char *out) MUST_USE;
int scram_client_check(const struct scram *s, enum scram_hash hash, const void *in, size_t size) MUST_USE;

#endif
