/* A client proves who it is: SCRAM, PLAIN or OAUTHBEARER, the same for all doors.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_LOGIN_H
#define CAIRN_SERVICE_LOGIN_H

#include "node/service/service.h"
#include "node/service/service_security.h"

#define SERVICE_MECHANISMS_MAX 4
#define SERVICE_LOGIN_DELAY_MS 100 /* before a failure is answered */

enum service_login_state {
    LOGIN_IDLE,
    LOGIN_BEGUN,      /* the mechanism is chosen */
    LOGIN_CHALLENGED, /* SCRAM: the client's proof comes next */
    LOGIN_CHECKING,   /* a step waits */
    LOGIN_FAILED      /* for ever: a connection has one try */
};

/* One for each connection, zero at first. */
struct service_login {
    enum service_login_state state;
    enum service_proof mechanism;
    char user[ACCESS_USER_SIZE];
    bool known; /* otherwise @verifier is invented */
    struct scram_verifier verifier;
    struct scram scram;
};

/* One message and its answer. The caller embeds it, zeroed, and owns it again at @done. */
struct service_login_step {
    struct service_login *login;
    struct service_identity *who;                  /* that of the context; it changes when the login is complete */
    void (*done)(struct service_login_step *step); /* once, perhaps inside the call */
    /* Results. Errors: ERR_AUTHENTICATION; ERR_BUSY, ERR_NOMEM, ERR_SHUTDOWN the client may try again on a new
     * connection. */
    int error;
    const char *text;                /* with an error; static */
    char answer[SCRAM_MESSAGE_SIZE]; /* ends with a NUL */
    bool complete;
    uint64_t lifetime_ms; /* the client must authenticate again before this time has passed; 0: never */
    /* used by the service */
    struct service *service;
    const struct service_context *ctx;
    struct sasl_claim claim;
    struct role_list *roles; /* of a valid token, until the identity takes them */
    char *token;       /* a copy for @claim, while the step waits for a download of keys */
    uint64_t download; /* the number of that download */
    struct oauth_keys *keys; /* of the token's issuer */
    uint8_t digest[32];
    struct service_wait wait;
    struct env_work work;
};

/* The mechanisms that this client may use. Returns how many; 0: its listener authenticates nobody. */
unsigned service_mechanisms(const struct service *s, const struct service_context *ctx,
                            const char *names[SERVICE_MECHANISMS_MAX]);
/* Choose the mechanism. Errors: ERR_NOT_FOUND it is not one of service_mechanisms(); ERR_INVALID a login is under way
 * or has failed, or the client has used another mechanism before. */
int service_login_begin(struct service *s, const struct service_context *ctx, struct service_login *login,
                        const char *mechanism) MUST_USE;
static inline bool service_login_expects(const struct service_login *login)
{
    return login->state == LOGIN_BEGUN || login->state == LOGIN_CHALLENGED;
}
/* The client's next message, only if service_login_expects() one. @data is read inside the call, and then wiped. */
void service_login_step(struct service *s, const struct service_context *ctx, struct service_login_step *step,
                        const void *data, size_t size);
/* A whole login from the value of HTTP's header Authorization. A token in it is read inside the call. */
void service_login_http(struct service *s, const struct service_context *ctx, struct service_login_step *step,
                        const char *authorization);

/* Call it before the first client is served. */
void service_secure(struct service *s, const struct service_security *params);

#endif
