/* Makes keys and certificates for a private authority. All are ECDSA P-256: a signature costs 0.03 ms, one of RSA
 * 0.9 ms. */
#ifndef CAIRN_TLS_ISSUE_H
#define CAIRN_TLS_ISSUE_H

#include <stdint.h>

#include "proto/base/err.h"

/* Texts in PEM format, from malloc(). */
struct tls_pair {
    char *certificate;
    char *key;
};

struct tls_order {
    const char *common_name;
    const struct tls_pair *authority; /* signs with its first certificate; NULL: make an authority */
    const char *hosts;                /* a node's names and addresses, separated by commas; NULL: for a client */
    int64_t from_ms, until_ms;        /* since 1970 */
};

/* Errors: ERR_INVALID with @errmsg. */
int tls_issue(const struct tls_order *order, struct tls_pair *out, char *errmsg) MUST_USE;
void tls_pair_close(struct tls_pair *pair);
bool tls_issued_by(const char *certificate, const struct tls_pair *authority); /* by its first certificate */
/* The hosts of @certificate, as in tls_order. The caller frees them. NULL: it is damaged, or out of memory. */
char *tls_hosts_of(const char *certificate);

#endif
