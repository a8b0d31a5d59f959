/* The messages of OpenID Connect's authorization code flow with PKCE (RFC 7636), as the console's client sends and
 * reads them. The caller does the HTTP, and jwt.h checks the ID token. */
#ifndef CAIRN_AUTH_OIDC_H
#define CAIRN_AUTH_OIDC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/auth/oauth_client.h"

#define OIDC_URL_SIZE 1024
#define OIDC_RANDOM_SIZE 44 /* of a state, a verifier or a nonce: 32 bytes in base64url, and a NUL */

/* From the node's configuration. No string is NULL, and "" means that it is not set. */
struct oidc_settings {
    const char *issuer;
    const char *client_id;
    const char *secret_file;
    const char *redirect_url;
    const char *scope;
    const char *user_claim;
    const char *authorization_url; /* these two override the discovery document */
    const char *token_url;
    uint32_t session_ms;
};

struct oidc_provider {
    char authorization_url[OIDC_URL_SIZE];
    char token_url[OIDC_URL_SIZE];
    char jwks_url[OIDC_URL_SIZE];
    bool posts_secret; /* it takes client_secret_post, but not client_secret_basic */
    bool sends_iss;    /* in every authorization response (RFC 9207) */
};

/* Whether @url is https, or http to this machine, and has no user or fragment. */
bool oidc_url_valid(const char *url);
void oidc_discovery_url(const char *issuer, char out[OIDC_URL_SIZE]);
/* Read a discovery document. @json NULL: there is none, and the settings have both endpoints.
 * Errors, with @errmsg, and @out is unchanged: ERR_MALFORMED. */
int oidc_provider_read(const struct oidc_settings *settings, const char *json, size_t size, struct oidc_provider *out,
                       char *errmsg) MUST_USE;

void oidc_challenge(const char *verifier, char out[OIDC_RANDOM_SIZE]); /* with the method S256 */
/* The nonce is a hash of the verifier. So a stolen code is useless, even if the provider ignores PKCE. */
void oidc_nonce(const char *verifier, char out[OIDC_RANDOM_SIZE]);
/* Where the browser logs in. The caller frees it. NULL: out of memory. */
char *oidc_login_url(const struct oidc_settings *settings, const struct oidc_provider *provider, const char *state,
                     const char *verifier) MUST_USE;
/* The request that redeems @code. Without a client secret, it has no header. Its body has the client ID, unless the
 * header has it and @omits_client_id is set.
 * Errors: ERR_NOMEM. Close @out in both cases. */
int oidc_token_request(const struct oidc_settings *settings, const struct oidc_provider *provider,
                       const Cairn__Native__MirrorOAuth *client, const char *code, const char *verifier,
                       bool omits_client_id, struct oauth_request *out) MUST_USE;

#endif
