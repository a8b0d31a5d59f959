/* TLS without sockets and without a clock: bytes and the time go in, bytes come out. Nodes and libcairn both use it.
 * The library stands behind a table of functions, so that the simulator can put a stand-in in the place of OpenSSL.
 *
 * Any thread, but only one at a time for each object. Times are of the wall clock, in ms since 1970. */
#ifndef CAIRN_TLS_H
#define CAIRN_TLS_H

#include <sys/uio.h>

#include "proto/base/buf.h"
#include "proto/base/sha256.h"

#define TLS_FIRST_BYTE 0x16 /* of a TLS connection; Kafka's requests, native frames and HTTP never begin with it */
#define TLS_RECORD_BYTES (16u << 10)
#define TLS_FILE_MAX_BYTES (1u << 20)
#define TLS_NAME_SIZE 2048     /* a certificate's name as text (RFC 2253), with its NUL */
#define TLS_AUTHORITIES_MAX 8u /* for nodes */

/* What a port takes. */
enum tls_mode { TLS_OFF, TLS_ACCEPTED, TLS_PREFERRED, TLS_REQUIRED };
enum tls_mode tls_mode_of(const char *text); /* TLS_OFF for an unknown word */
const char *tls_mode_name(enum tls_mode mode);

enum tls_role {
    TLS_PEER,   /* a node towards other nodes: both sides must show a certificate */
    TLS_SERVER, /* a node towards clients, which may show one */
    TLS_CLIENT
};

enum tls_file {
    TLS_CERTIFICATE, /* this side's, followed by those of intermediate authorities */
    TLS_KEY,
    TLS_TRUSTED, /* the authorities for the other side. If a client has none, it trusts those of the system */
    TLS_FOREIGN, /* authorities that must have nothing in common with the trusted ones */
    TLS_FILES
};

/* What a context is made of. */
struct tls_source {
    enum tls_role role;
    const char *paths[TLS_FILES]; /* NULL: there is none */
    char *texts[TLS_FILES];       /* used by tls_load() */
    bool any_host_name;           /* a session sends its host as the server name, but accepts a certificate without it */
};

/* Certificate, key and authorities, checked and ready for sessions. Sessions may outlive it. */
struct tls_context {
    const struct tls_library *library;
    uint8_t digest[SHA256_SIZE]; /* of its files */
    char name[TLS_NAME_SIZE];    /* of the certificate; empty: there is none */
    char *hosts;                 /* its DNS names and IP addresses, separated by commas; NULL: there are none */
    int64_t from_ms, until_ms;   /* the certificate and its chain are valid in this time */
    int64_t trusted_until_ms;    /* when the first trusted authority expires; INT64_MAX: there is none */
    /* Hashes of CAs: the one that the other side must trust, and the trusted ones (with too many, several in one) */
    uint64_t issuer;
    uint64_t trusted[TLS_AUTHORITIES_MAX];
    uint32_t n_trusted;
};

/* One connection. */
struct tls_session {
    const struct tls_library *library;
    const uint8_t *in; /* received bytes, borrowed; the library moves this forward */
    size_t in_size;
    struct buf_pool *pool; /* for @out; may be NULL */
    struct buf *out;       /* bytes to send; see tls_take() */
    size_t out_size;
    /* after the handshake: */
    char name[TLS_NAME_SIZE]; /* of the other side's certificate; empty: it has shown none */
    char kafka_name[TLS_NAME_SIZE]; /* a client's @name as Kafka spells it; may be empty */
    bool has_no_subject;            /* @name is one of the client's subject alternative names, or empty */
    bool resumed;
};

/* Each @errmsg has ERRMSG_SIZE bytes. */
struct tls_library {
    /* The caller frees *text. Errors: ERR_NOT_FOUND, ERR_CONFIG (also: others can read a @secret file), ERR_NOMEM. */
    int (*read_file)(const struct tls_library *library, const char *path, bool secret, char **text, char *errmsg);
    int (*context_new)(const struct tls_library *library, const struct tls_source *source, int64_t now_ms,
                       struct tls_context **out, char *errmsg);
    void (*context_free)(struct tls_context *context);
    bool (*names_host)(const struct tls_context *context, const char *host); /* as a client would judge it */
    /* @calls: this side has connected. The other side's certificate must name @host, unless that is NULL. */
    struct tls_session *(*session_new)(const struct tls_context *context, bool calls, const char *host, int64_t now_ms);
    void (*session_free)(struct tls_session *session);
    /* 0: it is complete. ERR_BUSY: more bytes are needed. ERR_TLS: it has failed. */
    int (*handshake)(struct tls_session *session, char *errmsg);
    /* Decrypts *n bytes; less than @size only if there are no more. After these bytes there may be an error:
     * ERR_CLOSED the other side has ended the session, ERR_TLS. */
    int (*read)(struct tls_session *session, uint8_t *data, size_t size, size_t *n, char *errmsg);
    int (*write)(struct tls_session *session, const uint8_t *data, size_t size); /* one record; see tls_write() */
    void (*end)(struct tls_session *session);                                    /* tells the other side */
};

extern const struct tls_library tls_openssl;

/* Read the files and make a context. If they have the @known digest (may be NULL), *out is NULL. A node's optional
 * authorities may be absent. Blocks. Errors with @errmsg: ERR_NOT_FOUND there is neither certificate nor key,
 * ERR_CONFIG, ERR_NOMEM. */
int tls_load(const struct tls_library *library, struct tls_source *source, const uint8_t *known, int64_t now_ms,
             struct tls_context **out, char *errmsg) MUST_USE;
void tls_context_free(struct tls_context *context); /* NULL is allowed */
void tls_session_free(struct tls_session *session); /* NULL is allowed */
/* Whether @context (may be NULL) can be used for new connections. */
bool tls_usable(const struct tls_context *context, int64_t now_ms);

/* Encrypt at most @max_bytes from the *n pieces at *iov, in records as full as possible, and move them forward.
 * Errors: ERR_NOMEM, ERR_TLS. */
int tls_write(struct tls_session *session, struct iovec **iov, size_t *n, size_t max_bytes) MUST_USE;
/* Take the bytes that wait to be sent. The caller releases the buffer. NULL: there are none. */
struct buf *tls_take(struct tls_session *session, struct iovec *bytes);
/* For libraries: append bytes to send. False: out of memory. */
bool tls_emit(struct tls_session *session, const void *data, size_t size) MUST_USE;

#define TLS_DATE_SIZE 32
const char *tls_date(int64_t ms, char out[TLS_DATE_SIZE]); /* "2027-01-31 12:00 UTC" */

/* With the ticket of an earlier session, a client's handshake needs no certificate. Only for tls_openssl. */
struct tls_ticket;
/* NULL: the session has none, or was not made from @context. */
struct tls_ticket *tls_ticket_new(struct tls_session *session, const struct tls_context *context);
void tls_ticket_use(struct tls_session *session, struct tls_ticket *ticket); /* before the handshake */
void tls_ticket_free(struct tls_ticket *ticket);

#endif
