/* Checks certificates, keys and authorities, and makes a context of OpenSSL from them. */
#include <errno.h>
#include <fcntl.h>
#include <openssl/pem.h>
#include <stdarg.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/crc32c.h"
#include "proto/base/text.h"
#include "proto/tls/openssl.h"

#define TICKET_LIFE_S (7 * 24 * 3600) /* RFC 8446 4.6.1 allows no more */
#define CHAIN_DEPTH_MAX 10
#define CA_NAMES_MAX_BYTES 16384 /* Java accepts handshake messages of 32 KiB */
#define KEY_EXCHANGE_GROUPS "X25519:P-256" /* with others, a stranger could make handshakes costly */
#define CERTIFICATE_GROUPS KEY_EXCHANGE_GROUPS ":P-384:P-521:brainpoolP256r1:brainpoolP384r1:brainpoolP512r1"
#define PATH_SHOWN_MAX 100u

/* The files while they are checked. */
struct parts {
    const struct tls_source *source;
    STACK_OF(X509) *lists[TLS_FILES];
    EVP_PKEY *key;
    int64_t now_ms;
    char *errmsg;
};

static int __attribute__((format(printf, 3, 4))) refuse(char *errmsg, const char *path, const char *format, ...)
{
    size_t cut = strlen(path) - MIN(strlen(path), PATH_SHOWN_MAX);
    size_t n = (size_t)snprintf(errmsg, ERRMSG_SIZE, "%s%s: ", cut > 0 ? "..." : "", path + cut);
    va_list args;

    va_start(args, format);
    vsnprintf(errmsg + n, ERRMSG_SIZE - n, format, args);
    va_end(args);
    return ERR_CONFIG;
}

#define REFUSE(p, file, ...) refuse((p)->errmsg, (p)->source->paths[file], __VA_ARGS__)

static int read_open_file(int fd, const char *path, bool secret, char **text, char *errmsg)
{
    char why[ERRMSG_SIZE];
    struct stat st;
    int rv;

    if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size > TLS_FILE_MAX_BYTES) {
        return refuse(errmsg, path, "this is not a file of at most 1 MiB");
    }
    /* Root may give a key to the service through a group, as Debian and Kubernetes do. */
    if (secret && (st.st_mode & (st.st_uid == 0 ? 0027 : 0077)) != 0) {
        return refuse(errmsg, path, "other users have access to this key (mode %03o); use chmod 600", st.st_mode & 0777);
    }
    rv = text_read_fd(fd, TLS_FILE_MAX_BYTES, text, why);
    return rv == 0 ? 0 : refuse(errmsg, path, "%s%s", rv == ERR_MALFORMED ? "not in PEM format: " : "", why);
}

int openssl_read_file(const struct tls_library *library, const char *path, bool secret, char **text, char *errmsg)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    int rv;

    if (fd < 0) {
        rv = errno == ENOENT ? ERR_NOT_FOUND : ERR_CONFIG;
        refuse(errmsg, path, "%s", strerrordesc_np(errno));
        return rv;
    }
    rv = read_open_file(fd, path, secret, text, errmsg);
    close(fd);
    return rv;
}

const char *openssl_reason(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());

    ERR_clear_error();
    return reason != NULL ? reason : "no reason is known";
}

/* Without this, OpenSSL asks on the terminal. */
static int no_password(char *out, int size, int writing, void *data)
{
    return -1;
}

STACK_OF(X509) *openssl_certificates(const char *pem)
{
    STACK_OF(X509) *list = sk_X509_new_null();
    BIO *bio = BIO_new_mem_buf(pem, -1);
    X509 *next = NULL;

    ERR_clear_error();
    while (list != NULL && bio != NULL && (next = PEM_read_bio_X509(bio, NULL, no_password, NULL)) != NULL &&
           sk_X509_push(list, next) > 0) {
    }
    if (next != NULL || sk_X509_num(list) <= 0 || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
        X509_free(next);
        sk_X509_pop_free(list, X509_free);
        list = NULL;
    }
    BIO_free(bio);
    ERR_clear_error();
    return list;
}

EVP_PKEY *openssl_key(const char *pem)
{
    BIO *bio = BIO_new_mem_buf(pem, -1);
    EVP_PKEY *key = bio != NULL ? PEM_read_bio_PrivateKey(bio, NULL, no_password, NULL) : NULL;

    BIO_free(bio);
    return key;
}

static int64_t ms_of(const ASN1_TIME *when)
{
    struct tm tm;

    return ASN1_TIME_to_tm(when, &tm) == 1 ? (int64_t)timegm(&tm) * 1000 : 0;
}

static uint64_t key_hash(const X509 *certificate)
{
    uint8_t digest[EVP_MAX_MD_SIZE] = {0};
    uint64_t hash = 0;

    X509_pubkey_digest(certificate, EVP_sha256(), digest, NULL);
    for (size_t i = 0; i < sizeof hash; i++) {
        hash = hash << 8 | digest[i];
    }
    return hash;
}

static int parse(struct parts *p)
{
    for (enum tls_file f = 0; f < TLS_FILES; f++) {
        const char *text = p->source->texts[f];
        if (text != NULL && f == TLS_KEY && (p->key = openssl_key(text)) == NULL) {
            return REFUSE(p, f, "this is not a complete private key in PEM format without a password");
        }
        /* A damaged file of foreign authorities is refused where they are trusted. */
        if (text != NULL && f != TLS_KEY && (p->lists[f] = openssl_certificates(text)) == NULL && f != TLS_FOREIGN) {
            return REFUSE(p, f, "the file is incomplete, or has no certificates in PEM format");
        }
    }
    return 0;
}

/* A chain is valid only while all its certificates are. */
static void narrow(struct tls_context *c, const STACK_OF(X509) *chain)
{
    for (int i = 0; i < sk_X509_num(chain); i++) {
        c->from_ms = MAX(c->from_ms, ms_of(X509_get0_notBefore(sk_X509_value(chain, i))));
        c->until_ms = MIN(c->until_ms, ms_of(X509_get0_notAfter(sk_X509_value(chain, i))));
    }
}

/* As far as a client gets from the first certificate of @chain, whatever the order of the others. */
static X509 *end_of_chain(const STACK_OF(X509) *chain)
{
    X509 *last = sk_X509_value(chain, 0);

    for (int depth = 0; depth < CHAIN_DEPTH_MAX; depth++) {
        for (int i = 1; i < sk_X509_num(chain); i++) {
            last = X509_check_issued(sk_X509_value(chain, i), last) == X509_V_OK ? sk_X509_value(chain, i) : last;
        }
    }
    return last;
}

/* The CA that a client must trust, and which a server need not have: its name, and the id of its key. */
static uint64_t issuer_hash(const STACK_OF(X509) *chain)
{
    X509 *last = end_of_chain(chain);
    bool is_root = (X509_get_extension_flags(last) & EXFLAG_SI) != 0;
    const ASN1_OCTET_STRING *id = is_root ? X509_get0_subject_key_id(last) : X509_get0_authority_key_id(last);
    uint32_t id_hash = id != NULL ? crc32c(0, ASN1_STRING_get0_data(id), (size_t)ASN1_STRING_length(id)) : 0;

    return (uint64_t)id_hash << 32 | (uint32_t)X509_issuer_name_hash(last);
}

static int take_certificate(struct openssl_context *c, struct parts *p)
{
    STACK_OF(X509) *chain = p->lists[TLS_CERTIFICATE];
    X509 *own = sk_X509_value(chain, 0);
    char date[TLS_DATE_SIZE];
    bool taken;

    narrow(&c->base, chain);
    if (p->now_ms >= c->base.until_ms) {
        return REFUSE(p, TLS_CERTIFICATE, "the certificate expired on %s", tls_date(c->base.until_ms, date));
    }
    if (p->now_ms < c->base.from_ms) {
        return REFUSE(p, TLS_CERTIFICATE, "the certificate is not valid before %s", tls_date(c->base.from_ms, date));
    }
    if (p->key == NULL || X509_check_private_key(own, p->key) != 1) {
        return REFUSE(p, TLS_CERTIFICATE, "the certificate does not fit its key");
    }
    if (!openssl_name(own, c->base.name)) {
        return REFUSE(p, TLS_CERTIFICATE, "the certificate's name has more than %d bytes", TLS_NAME_SIZE - 1);
    }
    c->base.hosts = openssl_hosts(own);
    c->base.issuer = issuer_hash(chain); /* verify_own() replaces it by the hash of the key */
    taken = SSL_CTX_use_certificate(c->ctx, own) == 1 && SSL_CTX_use_PrivateKey(c->ctx, p->key) == 1;
    for (int i = 1; taken && i < sk_X509_num(chain); i++) {
        taken = SSL_CTX_add1_chain_cert(c->ctx, sk_X509_value(chain, i)) == 1;
    }
    return taken ? 0 : REFUSE(p, TLS_CERTIFICATE, "%s", openssl_reason());
}

/* Whether certificates of the authority for @clients would also pass as those of the authority for @nodes. */
static bool passes_as(X509 *clients, X509 *nodes)
{
    return key_hash(clients) == key_hash(nodes) || X509_verify(clients, X509_get0_pubkey(nodes)) == 1;
}

/* A server names its authorities so that clients can choose a certificate. A long list is left out, which means any. */
static bool names_fit(const STACK_OF(X509) *authorities)
{
    int size = 0;

    for (int i = 0; i < sk_X509_num(authorities); i++) {
        size += i2d_X509_NAME(X509_get_subject_name(sk_X509_value(authorities, i)), NULL);
    }
    return size <= CA_NAMES_MAX_BYTES;
}

static int take_authorities(struct openssl_context *c, struct parts *p)
{
    STACK_OF(X509) *trusted = p->lists[TLS_TRUSTED];
    enum tls_role role = p->source->role;
    bool named = role == TLS_SERVER && names_fit(trusted);
    char date[TLS_DATE_SIZE];
    int64_t last_ms = 0;

    if (role == TLS_PEER && sk_X509_num(trusted) > (int)TLS_AUTHORITIES_MAX) {
        return REFUSE(p, TLS_TRUSTED, "the file has more than %u authorities", TLS_AUTHORITIES_MAX);
    }
    for (int i = 0; i < sk_X509_num(trusted); i++) {
        X509 *one = sk_X509_value(trusted, i);
        int64_t until_ms = ms_of(X509_get0_notAfter(one));
        for (int k = 0; k < sk_X509_num(p->lists[TLS_FOREIGN]); k++) {
            X509 *other = sk_X509_value(p->lists[TLS_FOREIGN], k);
            if (role == TLS_PEER ? passes_as(other, one) : passes_as(one, other)) {
                return REFUSE(p, TLS_TRUSTED, "nodes and clients share an authority, so a client could pass as a node");
            }
        }
        if (X509_STORE_add_cert(SSL_CTX_get_cert_store(c->ctx), one) != 1 ||
            (named && SSL_CTX_add_client_CA(c->ctx, one) != 1)) {
            return REFUSE(p, TLS_TRUSTED, "%s", openssl_reason());
        }
        c->base.trusted[(unsigned)i % TLS_AUTHORITIES_MAX] += key_hash(one);
        c->base.n_trusted = MIN(c->base.n_trusted + 1, TLS_AUTHORITIES_MAX);
        c->base.trusted_until_ms = MIN(c->base.trusted_until_ms, until_ms);
        last_ms = MAX(last_ms, until_ms);
    }
    return p->now_ms < last_ms ? 0 : REFUSE(p, TLS_TRUSTED, "the authority expired on %s", tls_date(last_ms, date));
}

/* A node judges its own certificate as the others will. */
static int verify_own(struct openssl_context *c, struct parts *p, int purpose)
{
    STACK_OF(X509) *chain = p->lists[TLS_CERTIFICATE];
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    int error = X509_V_ERR_OUT_OF_MEM;

    if (check != NULL && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(c->ctx), sk_X509_value(chain, 0), chain)) {
        X509_STORE_CTX_set_time(check, 0, (time_t)(p->now_ms / 1000));
        X509_STORE_CTX_set_purpose(check, purpose);
        error = X509_verify_cert(check) == 1 ? X509_V_OK : MAX(X509_STORE_CTX_get_error(check), X509_V_ERR_UNSPECIFIED);
    }
    if (error == X509_V_OK) {
        chain = X509_STORE_CTX_get0_chain(check);
        narrow(&c->base, chain);
        c->base.issuer = key_hash(sk_X509_value(chain, sk_X509_num(chain) - 1));
    }
    X509_STORE_CTX_free(check);
    return error == X509_V_OK ? 0
                              : REFUSE(p, TLS_CERTIFICATE, "the authorities for nodes do not accept it: %s",
                                       X509_verify_cert_error_string(error));
}

/* In TLS 1.2, whoever learns the key of the tickets can read old sessions. So only TLS 1.3 gets tickets. */
static int on_version_known(SSL *ssl, int *alert, void *data)
{
    if (SSL_version(ssl) < TLS1_3_VERSION) {
        SSL_set_options(ssl, SSL_OP_NO_TICKET);
    }
    return SSL_TLSEXT_ERR_OK;
}

/* A ticket never says who a client is: its certificate may have expired since. */
static SSL_TICKET_RETURN on_ticket(SSL *ssl, SSL_SESSION *session, const unsigned char *key_name, size_t size,
                                   SSL_TICKET_STATUS status, void *data)
{
    bool valid = status == SSL_TICKET_SUCCESS || status == SSL_TICKET_SUCCESS_RENEW;

    return valid && SSL_SESSION_get0_peer(session) == NULL ? SSL_TICKET_RETURN_USE_RENEW
                                                           : SSL_TICKET_RETURN_IGNORE_RENEW;
}

/* The keys of tickets follow from the files. So tickets outlive a restart, and end when a file is replaced. */
static bool allow_tickets(SSL_CTX *ctx, const struct tls_source *source)
{
    static const unsigned char label[] = "cairn tickets";
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    uint8_t keys[80];
    bool ok = hash != NULL && EVP_DigestInit(hash, EVP_shake256()) && EVP_DigestUpdate(hash, label, sizeof label);

    for (enum tls_file f = 0; ok && f < TLS_FOREIGN; f++) {
        ok = source->texts[f] == NULL || EVP_DigestUpdate(hash, source->texts[f], strlen(source->texts[f]));
    }
    ok = ok && EVP_DigestFinalXOF(hash, keys, sizeof keys) && SSL_CTX_set_tlsext_ticket_keys(ctx, keys, sizeof keys) &&
         SSL_CTX_set_session_id_context(ctx, label, sizeof label) && SSL_CTX_set_num_tickets(ctx, 1) &&
         SSL_CTX_set_session_ticket_cb(ctx, NULL, on_ticket, NULL) &&
         SSL_CTX_set_tlsext_servername_callback(ctx, on_version_known);
    SSL_CTX_set_timeout(ctx, TICKET_LIFE_S);
    explicit_bzero(keys, sizeof keys);
    EVP_MD_CTX_free(hash);
    return ok;
}

/* OpenSSL does not count anyExtendedKeyUsage (RFC 5280, section 4.2.1.12) as clientAuth. Java, and so Kafka, does. */
static bool is_for_any_purpose(X509 *certificate, bool is_leaf)
{
    bool any = (X509_get_extension_flags(certificate) & EXFLAG_XKUSAGE) != 0 &&
               (X509_get_extended_key_usage(certificate) & XKU_ANYEKU) != 0;

    return any && (is_leaf ? (X509_get_key_usage(certificate) & KU_DIGITAL_SIGNATURE) != 0
                           : X509_check_ca(certificate) == 1);
}

/* Runs for each certificate of a client's chain, and for each fault that OpenSSL finds in it. */
static int on_client_certificate(int ok, X509_STORE_CTX *check)
{
    SSL *ssl = X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx());
    bool is_leaf = X509_STORE_CTX_get_error_depth(check) == 0;

    if (!ok && X509_STORE_CTX_get_error(check) == X509_V_ERR_INVALID_PURPOSE &&
        is_for_any_purpose(X509_STORE_CTX_get_current_cert(check), is_leaf)) {
        X509_STORE_CTX_set_error(check, X509_V_OK);
        return 1;
    }
    /* In TLS 1.2 the list of groups also limits the curve of the client's key. The key exchange is settled by now. */
    if (ok && is_leaf && SSL_version(ssl) < TLS1_3_VERSION) {
        (void)SSL_set1_groups_list(ssl, (uintptr_t)CERTIFICATE_GROUPS);
    }
    return ok;
}

static bool configure(SSL_CTX *ctx, const struct tls_source *source)
{
    bool trusts = source->texts[TLS_TRUSTED] != NULL;

    SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_verify_depth(ctx, CHAIN_DEPTH_MAX);
    /* An intermediate authority can be trusted without its root, which may have others. */
    X509_STORE_set_flags(SSL_CTX_get_cert_store(ctx), X509_V_FLAG_PARTIAL_CHAIN);
    if (!SSL_CTX_set_min_proto_version(ctx, source->role == TLS_PEER ? TLS1_3_VERSION : TLS1_2_VERSION) ||
        !SSL_CTX_set_ciphersuites(ctx, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256") ||
        !SSL_CTX_set_cipher_list(ctx, "ECDHE+AESGCM:ECDHE+CHACHA20") ||
        !SSL_CTX_set1_groups_list(ctx, (uintptr_t)KEY_EXCHANGE_GROUPS)) {
        return false;
    }
    switch (source->role) {
    case TLS_PEER:
        SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
        return SSL_CTX_set_num_tickets(ctx, 0);
    case TLS_SERVER:
        SSL_CTX_set_verify(ctx, trusts ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, on_client_certificate);
        return allow_tickets(ctx, source);
    default:
        SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
        return trusts || SSL_CTX_set_default_verify_paths(ctx);
    }
}

static int fill(struct openssl_context *c, struct parts *p)
{
    int rv = parse(p);

    if (rv == 0 && p->lists[TLS_CERTIFICATE] != NULL) {
        rv = take_certificate(c, p);
    }
    if (rv == 0 && p->lists[TLS_TRUSTED] != NULL) {
        rv = take_authorities(c, p);
    }
    if (rv == 0 && p->source->role == TLS_PEER) {
        rv = verify_own(c, p, X509_PURPOSE_SSL_SERVER);
        rv = rv != 0 ? rv : verify_own(c, p, X509_PURPOSE_SSL_CLIENT);
    }
    return rv;
}

int openssl_context_new(const struct tls_library *library, const struct tls_source *source, int64_t now_ms,
                        struct tls_context **out, char *errmsg)
{
    struct parts p = {.source = source, .now_ms = now_ms, .errmsg = errmsg};
    struct openssl_context *c = calloc(1, sizeof *c);
    int rv = ERR_NOMEM;

    if (c != NULL && (c->ctx = SSL_CTX_new(TLS_method())) != NULL && configure(c->ctx, source)) {
        c->base = (struct tls_context){.library = library, .until_ms = INT64_MAX, .trusted_until_ms = INT64_MAX};
        c->any_host_name = source->any_host_name;
        rv = fill(c, &p);
    } else {
        snprintf(errmsg, ERRMSG_SIZE, "OpenSSL cannot be set up: %s", openssl_reason());
    }
    for (enum tls_file f = 0; f < TLS_FILES; f++) {
        sk_X509_pop_free(p.lists[f], X509_free);
    }
    EVP_PKEY_free(p.key);
    ERR_clear_error();
    if (rv == 0) {
        *out = &c->base;
    } else if (c != NULL) {
        openssl_context_free(&c->base);
    }
    return rv;
}

bool openssl_names_host(const struct tls_context *context, const char *host)
{
    X509 *own = SSL_CTX_get0_certificate(((const struct openssl_context *)context)->ctx);

    return X509_check_ip_asc(own, host, 0) == 1 ||
           X509_check_host(own, host, 0, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL) == 1;
}

void openssl_context_free(struct tls_context *context)
{
    SSL_CTX_free(((struct openssl_context *)context)->ctx);
    free(context->hosts);
    free(context);
}
