/* Reads the certificates and the private key of a key store or trust store: PEM, DER, PKCS12 or JKS. The contents
 * decide the format, as in Java, where a store of the type JKS may be PKCS12 and the other way round. */
#ifndef CAIRN_CLI_MIRROR_KEYSTORE_H
#define CAIRN_CLI_MIRROR_KEYSTORE_H

#include <openssl/x509.h>
#include <stdbool.h>

#include "proto/base/err.h"

/* Zero it first. Several sources may be added to one. */
struct keystore {
    bool wants_key; /* in: otherwise keys are skipped, and need no password */
    EVP_PKEY *key;  /* the first one */
    STACK_OF(X509) * certificates;
};

struct keystore_passwords {
    const char *store; /* NULL: none */
    const char *key;   /* NULL: that of the store */
};

/* Errors, with @errmsg: ERR_NOT_FOUND, ERR_IO, ERR_TOO_BIG, ERR_MALFORMED, ERR_AUTHENTICATION a wrong password. */
int keystore_add_file(struct keystore *k, const char *path, struct keystore_passwords passwords, char *errmsg) MUST_USE;
/* @text may have lost its line breaks, as PEM does inside a .properties file. */
int keystore_add_pem(struct keystore *k, const char *text, const char *password, char *errmsg) MUST_USE;
void keystore_close(struct keystore *k);

/* Move the key's certificate to the front. False: there is none. */
bool keystore_order_chain(struct keystore *k);
/* The caller frees the results. NULL: out of memory. */
char *keystore_certificates_pem(const struct keystore *k);
char *keystore_key_pem(const struct keystore *k); /* not encrypted */

#endif
