/* What a node's own configuration says about who may come in. All else belongs to the cluster. */
#ifndef CAIRN_SERVICE_SECURITY_H
#define CAIRN_SERVICE_SECURITY_H

#include "proto/auth/sasl.h"
#include "proto/auth/scram.h"

struct env_downloader;
struct env_msk;
struct oidc_settings;

/* How tokens are verified. The strings are borrowed as long as the node runs. */
struct service_oauth {
    /* With neither, no token is accepted. With both, the file counts until the first download succeeds. */
    const char *keys_file;
    const char *jwks_url;
    /* for @jwks_url */
    const struct env_downloader *downloader;
    const char *jwks_ca_file; /* NULL: the system's CAs */
    uint32_t jwks_refresh_ms;
    /* claims */
    const char *issuer;
    const char *audience; /* a list with commas */
    const char *subject_claim;
    const char *roles_claim; /* NULL or "": tokens give no roles */
    const char *roles_delimiter;
    const char *prefix; /* of the names of its users and roles; NULL: this is oauth.issuer, which has none */
};

static inline bool service_oauth_enabled(const struct service_oauth *oauth)
{
    return oauth->keys_file != NULL || oauth->jwks_url != NULL;
}

struct service_security {
    uint8_t secret[SASL_SECRET_SIZE]; /* random, and new at each start; nonces are made from it */
    char admin[ACCESS_USER_SIZE];     /* counts while the cluster has no administrator; "": nobody */
    struct scram_verifier admin_verifier;
    struct service_oauth oauth;
    struct service_oauth services; /* a second issuer */
    const char *login_client_id;   /* of "cairn login" at the first issuer, borrowed; NULL: it is not offered */
    const char *login_scope;
    const struct oidc_settings *oidc; /* sign-in to the console, borrowed as long as the node runs; NULL: it is off */
    const struct env_msk *msk; /* for mirrors of Amazon MSK; may be NULL */
};

static inline bool service_accepts_tokens(const struct service_security *params)
{
    return service_oauth_enabled(&params->oauth) || service_oauth_enabled(&params->services);
}

/* The names that only the second issuer may give begin with this. NULL or "": there are none. */
static inline const char *service_reserved_prefix(const struct service_security *params)
{
    return service_oauth_enabled(&params->services) ? params->services.prefix : NULL;
}

#endif
