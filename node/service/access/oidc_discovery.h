/* Keeps what the console's single sign-on needs up to date: the provider's discovery document, the client secret, and
 * the provider's keys if the node has no other source of them. After a failure the last good document stays.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_OIDC_DISCOVERY_H
#define CAIRN_SERVICE_OIDC_DISCOVERY_H

#include "node/service/access/oauth_keys.h"
#include "proto/auth/oidc.h"

#define OIDC_SECRET_MAX_BYTES 1024

struct oidc_discovery {
    struct env *env;
    const struct oidc_settings *settings;
    struct oidc_provider provider;
    bool is_known;           /* @provider has been read */
    char error[ERRMSG_SIZE]; /* why the last download failed; empty: it did not */
    bool refuses_client_id;  /* in the body of a token request that has it in a header too */
    /* private */
    struct oauth_keys *keys;         /* NULL: the node's configuration names their source */
    struct service_oauth key_params; /* of @keys */
    char jwks_url[OIDC_URL_SIZE];    /* a copy, because the thread of a download reads it */
    char url[OIDC_URL_SIZE];
    struct env_download download;
    struct timer timer; /* starts the next download; stopped while one runs */
    bool is_refreshing; /* a failed exchange has set @timer */
    uint32_t failures;  /* in a row */
    char secret[OIDC_SECRET_MAX_BYTES + 1];
    char secret_error[ERRMSG_SIZE];
    uint64_t secret_next_ms;          /* its file is not read before this time */
    char exchange_error[ERRMSG_SIZE]; /* the last failure of the token endpoint */
    uint64_t exchange_error_until_ms; /* it is reported before this time */
};

/* Borrows the arguments, and starts the first download. If @params names no keys, it opens @keys once it knows their
 * URL. NULL: out of memory. */
struct oidc_discovery *oidc_discovery_new(struct env *env, const struct service_security *params,
                                          struct oauth_keys *keys) MUST_USE;
void oidc_discovery_free(struct oidc_discovery *d); /* NULL is allowed */

/* Remembers a failure that is not the fault of the user's code. @secret was sent; @error and @text (ERRMSG_SIZE) are
 * from oauth_response_read(). If the provider refuses the client, it adds the settings to check to @text. */
void oidc_discovery_note_exchange(struct oidc_discovery *d, const char *secret, const struct oauth_response *response,
                                  int error, char *text);
/* "": the client is public. NULL: the file cannot be used. Valid until the end of the turn. */
const char *oidc_discovery_secret(struct oidc_discovery *d);
/* Whether something is wrong with the secret, the discovery document or the token endpoint. Then @text (ERRMSG_SIZE)
 * says what. */
bool oidc_discovery_has_problem(struct oidc_discovery *d, char *text);

#endif
