/* Sessions of OpenSSL. A BIO of our own reads from the caller's receive buffer and writes into the outgoing buffer;
 * OpenSSL's memory BIO would copy everything once more. */
#include <string.h>
#include <sys/param.h>

#include "proto/tls/openssl.h"

/* Records without content and changes of the key cost time, but count against no limit of the session's owner. So the
 * other side pays for them with the bytes that it transports. */
#define CREDIT_MAX_BYTES 8192
#define RECORD_COST_BYTES 4
#define MESSAGE_COST_BYTES 256 /* of the handshake protocol */

struct openssl_session {
    struct tls_session base; /* first */
    SSL *ssl;
    int64_t credit_bytes; /* below 0: the session has failed */
};

static CRYPTO_ONCE method_once = CRYPTO_ONCE_STATIC_INIT;
static BIO_METHOD *method; /* set once, and never changed */

static SSL *ssl_of(struct tls_session *session)
{
    return ((struct openssl_session *)session)->ssl;
}

static bool is_wasteful(const struct tls_session *session)
{
    return ((const struct openssl_session *)session)->credit_bytes < 0;
}

static void earn(struct tls_session *session, int64_t bytes)
{
    struct openssl_session *s = (struct openssl_session *)session;

    s->credit_bytes = is_wasteful(session) ? -1 : MIN(s->credit_bytes + bytes, CREDIT_MAX_BYTES);
}

static void on_message(int sent, int version, int type, const void *bytes, size_t size, SSL *ssl, void *session)
{
    if (!sent && (type == SSL3_RT_HEADER || type == SSL3_RT_HANDSHAKE)) {
        earn(session, type == SSL3_RT_HEADER ? -RECORD_COST_BYTES : -MESSAGE_COST_BYTES);
    }
}

static int bio_read(BIO *bio, char *data, size_t size, size_t *n)
{
    struct tls_session *s = BIO_get_data(bio);

    BIO_clear_retry_flags(bio);
    if (is_wasteful(s)) {
        return -1;
    }
    *n = MIN(size, s->in_size);
    if (*n == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(data, s->in, *n);
    s->in += *n;
    s->in_size -= *n;
    return 1;
}

static int bio_write(BIO *bio, const char *data, size_t size, size_t *n)
{
    BIO_clear_retry_flags(bio);
    *n = tls_emit(BIO_get_data(bio), data, size) ? size : 0;
    return *n == size;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    return command == BIO_CTRL_FLUSH;
}

static void method_init(void)
{
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "cairn");
    if (method != NULL) {
        BIO_meth_set_read_ex(method, bio_read);
        BIO_meth_set_write_ex(method, bio_write);
        BIO_meth_set_ctrl(method, bio_control);
    }
}

static void session_free(struct tls_session *session)
{
    SSL_free(ssl_of(session));
    free(session);
}

/* Proxies choose the server by the name that is sent (SNI), so it is sent also if it is not @checked. An IP address is
 * never sent (RFC 6066). */
static bool expect_host(SSL *ssl, const char *host, bool checked)
{
    size_t length = strlen(host);
    char name[256];

    /* The final dot of an absolute name only turns the resolver's search list off. Certificates do not have it. */
    snprintf(name, sizeof name, "%.*s", (int)(length - (length > 1 && host[length - 1] == '.')), host);
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) == 1) {
        return checked || X509_VERIFY_PARAM_set1_ip(SSL_get0_param(ssl), NULL, 0) == 1;
    }
    return (!checked || SSL_set1_host(ssl, name) == 1) && SSL_set_tlsext_host_name(ssl, (uintptr_t)name) == 1;
}

static struct tls_session *session_new(const struct tls_context *context, bool calls, const char *host, int64_t now_ms)
{
    const struct openssl_context *c = (const struct openssl_context *)context;
    struct openssl_session *s = calloc(1, sizeof *s);
    BIO *bio;

    if (s == NULL) {
        return NULL;
    }
    s->base.library = context->library;
    s->ssl = SSL_new(c->ctx);
    if (s->ssl == NULL || (host != NULL && !expect_host(s->ssl, host, !c->any_host_name)) ||
        !CRYPTO_THREAD_run_once(&method_once, method_init) || method == NULL || (bio = BIO_new(method)) == NULL) {
        session_free(&s->base);
        return NULL;
    }
    BIO_set_data(bio, s);
    BIO_set_init(bio, 1);
    SSL_set_bio(s->ssl, bio, bio);
    SSL_set_msg_callback(s->ssl, on_message);
    SSL_set_msg_callback_arg(s->ssl, s);
    s->credit_bytes = CREDIT_MAX_BYTES;
    X509_VERIFY_PARAM_set_time(SSL_get0_param(s->ssl), (time_t)(now_ms / 1000));
    if (calls) {
        SSL_set_connect_state(s->ssl);
    } else {
        SSL_set_accept_state(s->ssl);
    }
    return &s->base;
}

static int failed(struct tls_session *session, char *errmsg)
{
    long verdict = SSL_get_verify_result(ssl_of(session));
    bool alert = ERR_GET_REASON(ERR_peek_error()) > SSL_AD_REASON_OFFSET &&
                 ERR_GET_REASON(ERR_peek_error()) <= SSL_AD_REASON_OFFSET + UINT8_MAX;
    const char *reason = openssl_reason();

    if (is_wasteful(session)) {
        snprintf(errmsg, ERRMSG_SIZE, "TLS: it sends too many records with little or no content");
    } else if (verdict != X509_V_OK) {
        snprintf(errmsg, ERRMSG_SIZE, "TLS: its certificate is not accepted: %s", X509_verify_cert_error_string(verdict));
    } else {
        snprintf(errmsg, ERRMSG_SIZE, "TLS: %s%s", alert ? "the other side refuses: " : "", reason);
    }
    return ERR_TLS;
}

static int handshake(struct tls_session *session, char *errmsg)
{
    SSL *ssl = ssl_of(session);
    const X509 *certificate;
    int rv;

    ERR_clear_error();
    rv = SSL_do_handshake(ssl);
    if (rv != 1) {
        return SSL_get_error(ssl, rv) == SSL_ERROR_WANT_READ ? ERR_BUSY : failed(session, errmsg);
    }
    certificate = SSL_get0_peer_certificate(ssl);
    if (certificate != NULL && !openssl_name(certificate, session->name)) {
        snprintf(errmsg, ERRMSG_SIZE, "TLS: the name in its certificate has more than %d bytes", TLS_NAME_SIZE - 1);
        return ERR_TLS;
    }
    if (certificate != NULL && SSL_is_server(ssl)) {
        openssl_kafka_name(certificate, session->kafka_name);
        session->has_no_subject = session->name[0] == '\0';
        if (session->has_no_subject) {
            openssl_alternative_name(certificate, session->name);
        }
    }
    session->resumed = SSL_session_reused(ssl);
    return 0;
}

static int session_read(struct tls_session *session, uint8_t *data, size_t size, size_t *n, char *errmsg)
{
    SSL *ssl = ssl_of(session);
    size_t got;

    ERR_clear_error();
    for (*n = 0; *n < size && (session->in_size > 0 || SSL_pending(ssl) > 0); *n += got) {
        if (SSL_read_ex(ssl, data + *n, size - *n, &got) != 1) {
            int error = SSL_get_error(ssl, 0);
            return error == SSL_ERROR_WANT_READ ? 0 : error == SSL_ERROR_ZERO_RETURN ? ERR_CLOSED : failed(session, errmsg);
        }
        earn(session, (int64_t)got);
    }
    return 0;
}

static int session_write(struct tls_session *session, const uint8_t *data, size_t size)
{
    size_t written;

    return SSL_write_ex(ssl_of(session), data, size, &written) == 1 ? 0 : ERR_TLS;
}

static void session_end(struct tls_session *session)
{
    (void)SSL_shutdown(ssl_of(session));
}

const struct tls_library tls_openssl = {
    .read_file = openssl_read_file,
    .context_new = openssl_context_new,
    .context_free = openssl_context_free,
    .names_host = openssl_names_host,
    .session_new = session_new,
    .session_free = session_free,
    .handshake = handshake,
    .read = session_read,
    .write = session_write,
    .end = session_end,
};

/* Both functions make a copy, because OpenSSL spoils the ticket of a connection that breaks. */
struct tls_ticket *tls_ticket_new(struct tls_session *session, const struct tls_context *context)
{
    const SSL_SESSION *state = SSL_get0_session(ssl_of(session));

    if (SSL_get_SSL_CTX(ssl_of(session)) != ((const struct openssl_context *)context)->ctx) {
        return NULL;
    }
    return state != NULL && SSL_SESSION_is_resumable(state) ? (struct tls_ticket *)SSL_SESSION_dup(state) : NULL;
}

void tls_ticket_use(struct tls_session *session, struct tls_ticket *ticket)
{
    SSL_SESSION *copy = SSL_SESSION_dup((SSL_SESSION *)ticket);

    (void)SSL_set_session(ssl_of(session), copy); /* without it, the handshake is a full one */
    SSL_SESSION_free(copy);
}

void tls_ticket_free(struct tls_ticket *ticket)
{
    SSL_SESSION_free((SSL_SESSION *)ticket);
}
