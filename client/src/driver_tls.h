/* What a client's connections share for TLS: its files, and the tickets of earlier sessions. Loop thread. */
#ifndef CAIRN_CLIENT_DRIVER_TLS_H
#define CAIRN_CLIENT_DRIVER_TLS_H

#include "proto/tls/tls.h"

#define DRIVER_TLS_READ_BYTES (256u << 10)
#define DRIVER_TLS_WRITE_BYTES (15 * TLS_RECORD_BYTES) /* encrypted at a time */
#define DRIVER_TLS_TICKETS 64

struct driver_tls {
    struct tls_source source; /* owns its paths */
    struct tls_context *context;
    int64_t read_s; /* when the files were read last */
    struct driver_ticket {
        char *address;
        struct tls_ticket *ticket;
    } tickets[DRIVER_TLS_TICKETS];           /* by a hash of the address */
    uint8_t received[DRIVER_TLS_READ_BYTES]; /* used only during a read */
};

/* @paths are copied. Errors with @errmsg: ERR_CONFIG, ERR_NOMEM. */
int driver_tls_new(const char *const paths[TLS_FILES], struct driver_tls **out, char *errmsg) MUST_USE;
void driver_tls_free(struct driver_tls *t); /* NULL is allowed */
/* For a new connection to @address, whose certificate must name @host. Files that have changed are used if they are
 * good. NULL: out of memory. */
struct tls_session *driver_tls_begin(struct driver_tls *t, const char *address, const char *host);
/* Keeps the session's ticket, and frees it. */
void driver_tls_end(struct driver_tls *t, const char *address, struct tls_session *session);

#endif
