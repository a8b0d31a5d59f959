/* The requests that `cairn` sends to an identity provider, as a public OAuth client: discovery, the device flow
 * (RFC 8628), refreshing (RFC 6749, 6) and revoking (RFC 7009).
 *
 * A @login is the JSON object that saved_login.h describes. Each function blocks for at most OAUTH_TIMEOUT_MS.
 * Errors, with @errmsg: ERR_AUTHENTICATION the provider refuses; ERR_BUSY it may work later; ERR_NOMEM. */
#ifndef CAIRN_CLI_PROVIDER_H
#define CAIRN_CLI_PROVIDER_H

#include <jansson.h>
#include <stdint.h>

#include "proto/auth/oidc.h"
#include "proto/base/err.h"

#define PROVIDER_REFRESH_TIMEOUT_MS 60000

/* A device authorization that waits for the user. */
struct device_grant {
    json_t *response; /* owns the strings */
    const char *device_code;
    const char *user_code;
    const char *url;
    char verifier[OIDC_RANDOM_SIZE]; /* PKCE (RFC 7636), which Keycloak can demand */
    uint32_t interval_ms;
    int64_t expires_ms; /* on the wall clock */
};

/* Adds the endpoints of the login's issuer to it. */
int provider_discover(json_t *login, char *errmsg) MUST_USE;
/* Release out->response in any case. */
int provider_begin_device(const json_t *login, const char *audiences, struct device_grant *out, char *errmsg) MUST_USE;
/* Adds the tokens to @login. After ERR_BUSY, wait for grant->interval_ms and repeat; an empty @errmsg then means that
 * the user has not decided yet. */
int provider_poll_device(json_t *login, struct device_grant *grant, char *errmsg) MUST_USE;
/* Replaces the tokens of @login. It awaits a response for PROVIDER_REFRESH_TIMEOUT_MS. */
int provider_refresh(json_t *login, char *errmsg) MUST_USE;
/* Revokes its refresh token. */
int provider_revoke(const json_t *login, char *errmsg) MUST_USE;

#endif
