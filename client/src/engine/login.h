/* Authenticates each connection after its greeting, and again before its session expires. */
#ifndef CAIRN_CLIENT_LOGIN_H
#define CAIRN_CLIENT_LOGIN_H

#include "proto/auth/sasl.h"
#include "proto/auth/scram.h"

#define LOGIN_MECHANISMS "SCRAM-SHA-256|SCRAM-SHA-512|PLAIN|OAUTHBEARER"
enum login_mechanism { LOGIN_SCRAM_SHA_256, LOGIN_SCRAM_SHA_512, LOGIN_PLAIN, LOGIN_OAUTHBEARER };

struct conn;

/* Who the client is. The engine borrows it, and changes its last part. */
struct login {
    enum login_mechanism mechanism;
    char user[ACCESS_USER_SIZE];
    char password[SASL_PASSWORD_SIZE];
    char token[SASL_TOKEN_MAX + 1];
    void (*renew_token)(struct login *login); /* before each use of @token; may be NULL */
    bool encrypted;                           /* the connections have TLS */
    uint8_t secret[SASL_SECRET_SIZE];         /* random; nonces are made from it */
    /* zero at first */
    uint64_t nonces;
    unsigned refusals; /* in a row */
    struct scram_keys keys;
};

/* The part of one connection. */
struct conn_login {
    unsigned step;
    uint64_t again_ns; /* 0: never, or a login is under way */
    struct scram scram;
};

/* A connection that is greeting becomes ready afterwards. If the login fails, it is dropped. */
void login_begin(struct conn *conn);
/* In each turn. */
void login_turn(struct conn *conn);

#endif
