/* Makes the engine's login from the options of a client. */
#ifndef CAIRN_CLIENT_SRC_CREDENTIALS_H
#define CAIRN_CLIENT_SRC_CREDENTIALS_H

#include <cairn/error.h>

#include "client/src/engine/login.h"

/* Texts that are not set are NULL. */
struct credentials {
    const char *user;
    const char *password;
    const char *token;
    const char *token_file;
    struct token_source *tokens; /* instead of these two; borrowed */
    int mechanism;  /* enum login_mechanism; -1: not set */
    bool encrypted; /* the client uses TLS */
};

/* *out is NULL if the client has no credentials. Errors: ERR_CONFIG, ERR_NOMEM. No text shows a secret. */
int credentials_open(const struct credentials *c, struct login **out, struct cairn_error *error) MUST_USE;
void credentials_close(struct login *login); /* NULL is allowed */

#endif
