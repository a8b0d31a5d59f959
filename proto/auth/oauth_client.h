/* The client credentials grant of OAuth 2.0 (RFC 6749, 4.4) for a mirror's source: what to send to the token endpoint,
 * and what its response means. The caller does the HTTP. oidc.h builds on it. */
#ifndef CAIRN_AUTH_OAUTH_CLIENT_H
#define CAIRN_AUTH_OAUTH_CLIENT_H

#include <stdbool.h>

#include "proto/base/err.h"
#include "proto/native/mirror.pb-c.h"

#define OAUTH_RESPONSE_MAX_BYTES (256u << 10)
#define OAUTH_TIMEOUT_MS 8000

/* What is wrong with the settings, or NULL. The other functions need valid ones. */
const char *oauth_client_fault(const Cairn__Native__MirrorOAuth *client);
bool oauth_is_printable(const char *text); /* ASCII without control characters, as headers and SASL messages need */
/* Write @before and @value, which it percent-encodes if @encodes. Needs three bytes for each of @value. Returns the
 * end. */
char *oauth_append(char *out, const char *before, const char *value, bool encodes);
/* For client_secret_basic. Free it with oauth_secret_free(). NULL: out of memory. */
char *oauth_basic_header(const Cairn__Native__MirrorOAuth *client) MUST_USE;

struct oauth_request {
    char *header; /* "Authorization: Basic ..." */
    char *form;   /* the body of the POST */
};
/* Errors: ERR_NOMEM. Close @out in both cases. */
int oauth_request_make(const Cairn__Native__MirrorOAuth *client, struct oauth_request *out) MUST_USE;
void oauth_request_close(struct oauth_request *request);

struct oauth_response {
    long status;         /* of HTTP; 0: there was no response */
    const char *failure; /* why there was none */
    const char *body;
    size_t size;
    int64_t wall_ms;
    bool wants_id_token; /* instead of the access token */
};
/* Free *@token with oauth_secret_free(). Errors, with @errmsg: ERR_AUTHENTICATION the endpoint refuses the client;
 * ERR_BUSY it gave no token for another reason; ERR_NOMEM. */
int oauth_response_read(const Cairn__Native__MirrorOAuth *client, const struct oauth_response *response, char **token,
                        int64_t *lifetime_ms, char *errmsg) MUST_USE;
/* The claim exp of a token, which is not verified. 0: it is no JWT, or has none. */
int64_t oauth_token_expires_ms(const char *token);
void oauth_secret_free(char *text); /* overwrites it first. NULL is allowed */

#endif
