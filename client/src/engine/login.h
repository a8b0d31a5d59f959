/* Authenticates each connection after its greeting, and again before its session expires. */
#ifndef CAIRN_CLIENT_LOGIN_H
#define CAIRN_CLIENT_LOGIN_H

#include "client/src/engine/meta.h"
#include "proto/auth/sasl.h"
#include "proto/auth/scram.h"
#include "proto/base/err.h"

#define LOGIN_MECHANISMS "SCRAM-SHA-256|SCRAM-SHA-512|PLAIN|OAUTHBEARER"
enum login_mechanism { LOGIN_SCRAM_SHA_256, LOGIN_SCRAM_SHA_512, LOGIN_PLAIN, LOGIN_OAUTHBEARER };

struct conn;
struct engine;

/* Provides a current token before each login, on the engine's thread. */
struct token_source {
    /* @cluster_id: the 16 bytes that the node has sent in its greeting. @token has room for SASL_TOKEN_MAX bytes and a
     * NUL. Errors, with @errmsg: ERR_AUTHENTICATION there will be no token; ERR_BUSY there may be one later. */
    int (*get)(struct token_source *source, const uint8_t *cluster_id, char *token, char *errmsg);
    void (*close)(struct token_source *source); /* may be NULL */
    const char *origin;                         /* for people: where the tokens come from */
};

/* Who the client is. The engine borrows it, and changes its last part. */
struct login {
    enum login_mechanism mechanism;
    char user[ACCESS_USER_SIZE];
    char password[SASL_PASSWORD_SIZE];
    char token[SASL_TOKEN_MAX + 1];
    struct token_source *tokens;      /* renews @token; may be NULL */
    bool encrypted;                   /* the connections have TLS */
    uint8_t secret[SASL_SECRET_SIZE]; /* random; nonces are made from it */
    /* zero at first */
    uint64_t nonces;
    unsigned refusals; /* in a row */
    struct refusal_span refused;
    char refusal[ERRMSG_SIZE]; /* the last one */
    struct scram_keys keys;
};

/* The part of one connection. */
struct conn_login {
    unsigned step;
    uint64_t again_ns; /* 0: never, or a login is under way */
    uint8_t cluster_id[16]; /* from the node's greeting */
    struct scram scram;
};

/* A connection that is greeting becomes ready afterwards. If the login fails, it is dropped. */
void login_begin(struct conn *conn);
/* In each turn. */
void login_turn(struct conn *conn);
/* For work that waits for a connection to @node, which may be NULL: why the client's login is refused for good, by that
 * node or by all that it can reach. NULL: it is not. */
const char *login_refusal(const struct engine *engine, const struct meta_node *node);

#endif
