#include "tests/unit/proto/tls/pki.h"

#include <assert.h>

struct tls_pair pki_issue(const char *name, const struct tls_pair *authority, const char *hosts, int days)
{
    struct tls_order order = {name, authority, hosts, PKI_NOW_MS - PKI_DAY_MS, PKI_NOW_MS + days * PKI_DAY_MS};
    char errmsg[ERRMSG_SIZE];
    struct tls_pair pair;
    int rv = tls_issue(&order, &pair, errmsg);

    assert(rv == 0);
    return pair;
}

struct tls_context *pki_context(enum tls_role role, struct tls_pair own, char *trusted, char *foreign, char *errmsg)
{
    struct tls_source source = {
        .role = role, .paths = {"own.crt", "own.key", "ca.crt", ""}, .texts = {own.certificate, own.key, trusted, foreign}};
    struct tls_context *context = NULL;

    tls_openssl.context_new(&tls_openssl, &source, PKI_NOW_MS, &context, errmsg);
    return context;
}

int pki_shake(struct tls_session *client, struct tls_session *server, char *errmsg)
{
    int rv = 0;

    for (int flight = 0; flight < 5 && rv != ERR_TLS; flight++) {
        struct tls_session *to = flight % 2 == 0 ? client : server;
        struct iovec bytes;
        struct buf *buf = tls_take(to == client ? server : client, &bytes);
        uint8_t none;
        size_t n;
        to->in = bytes.iov_base;
        to->in_size = bytes.iov_len;
        rv = tls_openssl.handshake(to, errmsg);
        rv = rv != 0 ? rv : tls_openssl.read(to, &none, 1, &n, errmsg);
        buf_release(buf);
    }
    return rv;
}
