/* Private to proto/tls: shared by the files that use OpenSSL. */
#ifndef CAIRN_TLS_OPENSSL_H
#define CAIRN_TLS_OPENSSL_H

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "proto/tls/tls.h"

struct openssl_context {
    struct tls_context base; /* first */
    SSL_CTX *ctx;
    bool any_host_name;
};

int openssl_read_file(const struct tls_library *library, const char *path, bool secret, char **text, char *errmsg);
int openssl_context_new(const struct tls_library *library, const struct tls_source *source, int64_t now_ms,
                        struct tls_context **out, char *errmsg);
void openssl_context_free(struct tls_context *context);
bool openssl_names_host(const struct tls_context *context, const char *host);

STACK_OF(X509) *openssl_certificates(const char *pem); /* NULL: there is none, or one is damaged */
EVP_PKEY *openssl_key(const char *pem);                /* NULL: it is damaged, or needs a password */
const char *openssl_reason(void); /* of this thread's oldest error; forgets all errors */

/* openssl_subject.c */
bool openssl_name(const X509 *certificate, char out[TLS_NAME_SIZE]); /* false: it is too long */
/* These two leave @out empty if there is no such name, or it is too long. */
void openssl_kafka_name(const X509 *certificate, char out[TLS_NAME_SIZE]);
void openssl_alternative_name(const X509 *certificate, char out[TLS_NAME_SIZE]); /* such as "DNS=app.example" */
char *openssl_hosts(const X509 *certificate); /* separated by commas, from malloc(); NULL: out of memory */

#endif
