/* Login sessions of the console. A random token stands for a completed login, so that a browser need not store the
 * password. Only a digest of the token is stored, in the metadata, so the session is valid on every node.
 *
 * Operators need the console most when the metadata group has no majority. Then a new session is *local*: it lives in
 * the memory of the node that has opened it.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_SESSION_H
#define CAIRN_SERVICE_SESSION_H

#include "node/service/service.h"

#define SERVICE_SESSION_TOKEN_SIZE 44 /* 32 bytes in base64, with the NUL */
#define SERVICE_SESSION_MS (UINT64_C(12) * 3600 * 1000)

/* One operation. The caller embeds it, zeroed, and keeps it and the other arguments until @done. */
struct service_session {
    void (*done)(struct service_session *r); /* once, perhaps inside the call */
    int error;                               /* besides those named below: ERR_NOMEM, ERR_SHUTDOWN */
    const char *text;                        /* static. It explains the error, or else is a warning. NULL: none */
    /* of a session that was opened or resumed */
    char token[SERVICE_SESSION_TOKEN_SIZE];
    uint64_t lifetime_ms;
};

/* Open a session for the client of @ctx, and audit it. @ctx and its identity are copied. @method is static, and names
 * the kind of login. The session expires no later than the client's own login, so it cannot extend itself. A local
 * session comes with a warning.
 * Errors: ERR_INVALID the client has not logged in with a password or a token; ERR_AUTHENTICATION its own session has
 * ended. */
void service_session_open(struct service *s, const struct service_context *ctx, const char *method,
                          struct service_session *r);
/* Set @who, the identity of @ctx, to that of the session. Errors: ERR_AUTHENTICATION the token is unknown, the session
 * has expired, or its user was deleted or has a new password. */
void service_session_resume(struct service *s, const struct service_context *ctx, struct service_identity *who,
                            const char *token, struct service_session *r);
/* An unknown token is ignored. Without a majority it ends with a warning: this node refuses the session, and keeps
 * trying to remove it from the metadata. */
void service_session_close(struct service *s, const char *token, struct service_session *r);

/* Bytes that nobody can guess, such as a salt. @size is at most 32. Errors: ERR_NOMEM. */
int service_random(struct service *s, uint8_t *out, size_t size) MUST_USE;

#endif
