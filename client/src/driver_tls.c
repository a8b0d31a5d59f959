#include "client/src/driver_tls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "proto/base/crc32c.h"

static void forget(struct driver_ticket *kept)
{
    free(kept->address);
    tls_ticket_free(kept->ticket);
    *kept = (struct driver_ticket){0};
}

static void replace_context(struct driver_tls *t, struct tls_context *context)
{
    for (size_t i = 0; i < DRIVER_TLS_TICKETS; i++) {
        forget(&t->tickets[i]);
    }
    tls_context_free(t->context);
    t->context = context;
}

static int read_files(struct driver_tls *t, char *errmsg)
{
    const uint8_t *known = t->context != NULL ? t->context->digest : NULL;
    struct tls_context *context;
    int rv;

    t->read_s = time(NULL);
    rv = tls_load(&tls_openssl, &t->source, known, t->read_s * 1000, &context, errmsg);
    if (context != NULL) {
        replace_context(t, context);
    }
    return rv == ERR_NOT_FOUND ? ERR_CONFIG : rv;
}

int driver_tls_new(const char *const paths[TLS_FILES], struct driver_tls **out, char *errmsg)
{
    struct driver_tls *t;
    int rv;

    if ((paths[TLS_CERTIFICATE] == NULL) != (paths[TLS_KEY] == NULL)) {
        snprintf(errmsg, ERRMSG_SIZE, "tls_cert_file and tls_key_file belong together: give both or none");
        return ERR_CONFIG;
    }
    snprintf(errmsg, ERRMSG_SIZE, "out of memory");
    t = calloc(1, sizeof *t);
    rv = t == NULL ? ERR_NOMEM : 0;
    for (enum tls_file f = 0; rv == 0 && f < TLS_FILES; f++) {
        rv = paths[f] != NULL && (t->source.paths[f] = strdup(paths[f])) == NULL ? ERR_NOMEM : 0;
    }
    if (rv == 0) {
        t->source.role = TLS_CLIENT;
        rv = read_files(t, errmsg);
    }
    if (rv != 0) {
        driver_tls_free(t);
        return rv;
    }
    *out = t;
    return 0;
}

void driver_tls_free(struct driver_tls *t)
{
    if (t == NULL) {
        return;
    }
    for (enum tls_file f = 0; f < TLS_FILES; f++) {
        free((void *)(uintptr_t)t->source.paths[f]);
    }
    replace_context(t, NULL);
    free(t);
}

static struct driver_ticket *place_of(struct driver_tls *t, const char *address)
{
    return &t->tickets[crc32c(0, address, strlen(address)) % DRIVER_TLS_TICKETS];
}

struct tls_session *driver_tls_begin(struct driver_tls *t, const char *address, const char *host)
{
    struct driver_ticket *kept = place_of(t, address);
    struct tls_session *session;
    char ignored[ERRMSG_SIZE];

    if (time(NULL) != t->read_s) {
        (void)read_files(t, ignored); /* they may be half replaced */
    }
    session = tls_openssl.session_new(t->context, true, host, t->read_s * 1000);
    if (session != NULL && kept->address != NULL && strcmp(kept->address, address) == 0) {
        tls_ticket_use(session, kept->ticket);
    }
    return session;
}

/* A ticket spares the check of the node's certificate, so it counts only with the authorities that it was made with. */
void driver_tls_end(struct driver_tls *t, const char *address, struct tls_session *session)
{
    struct tls_ticket *ticket = tls_ticket_new(session, t->context);

    if (ticket != NULL) {
        forget(place_of(t, address));
        *place_of(t, address) = (struct driver_ticket){strdup(address), ticket};
    }
    tls_session_free(session);
}
