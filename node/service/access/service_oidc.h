/* Single sign-on to the console with OpenID Connect. The node redeems the authorization code, so the browser never sees
 * the provider's tokens. It stores nothing between the two steps: the page keeps the state and the verifier.
 *
 * Hub thread. */
#ifndef CAIRN_SERVICE_OIDC_H
#define CAIRN_SERVICE_OIDC_H

#include "node/service/access/service_session.h"
#include "proto/auth/oidc.h"
#include "raft/env/env_download.h"

#define OIDC_EXCHANGES_MAX 4 /* requests to the token endpoint that a node has under way */

/* NULL: this node offers no single sign-on. */
const struct oidc_settings *service_oidc_settings(const struct service *s);
/* Whether signing in would probably fail now. Then @text (ERRMSG_SIZE) says why. */
bool service_oidc_has_problem(struct service *s, char *text);

/* The first step. The caller sends the browser to *@url, and frees that.
 * Errors, with @text: ERR_NOT_FOUND the node offers no single sign-on; ERR_BUSY it is unavailable; ERR_NOMEM. */
int service_oidc_begin(struct service *s, char state[OIDC_RANDOM_SIZE], char verifier[OIDC_RANDOM_SIZE], char **url,
                       char *text) MUST_USE;

/* The second step. The caller embeds it, zeroed, and keeps it and its strings until @done. */
struct service_oidc {
    const char *code;
    const char *verifier;
    const char *iss;                      /* of the provider's redirect; "": it had none */
    void (*done)(struct service_oidc *o); /* once, perhaps inside the call */
    /* Results. Errors: those of the first step; ERR_AUTHENTICATION; ERR_FORBIDDEN no rule names the user or its roles;
     * ERR_SHUTDOWN. */
    int error;
    char text[ERRMSG_SIZE];
    char user[SERVICE_PRINCIPAL_SIZE];
    struct service_session session;
    /* used by the service */
    struct service *service;
    const struct service_context *ctx;
    struct service_wait wait;
    char token_url[OIDC_URL_SIZE];
    Cairn__Native__MirrorOAuth client;
    struct oauth_request request;
    struct env_download download;
    bool omits_client_id; /* from the request's body */
    bool must_repeat;     /* the request, because the provider has refused that client ID */
    char *id_token;
    uint64_t keys_download; /* the number of the download of keys that it has asked for; 0: none */
};

void service_oidc_redeem(struct service *s, const struct service_context *ctx, struct service_oidc *o);

#endif
