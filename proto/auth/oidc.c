#include "proto/auth/oidc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/auth/host.h"
#include "proto/auth/jwks.h"
#include "proto/base/base64.h"
#include "proto/base/sha256.h"

#define PARAMETER_NAMES_BYTES 256 /* all that a request has besides its values */

static bool is_https(const char *url)
{
    return strncmp(url, "https://", strlen("https://")) == 0;
}

bool oidc_url_valid(const char *url)
{
    char host[OIDC_URL_SIZE];

    if ((!is_https(url) && strncmp(url, "http://", strlen("http://")) != 0) || strlen(url) >= OIDC_URL_SIZE ||
        !oauth_is_printable(url) || strpbrk(url, " \\#") != NULL) {
        return false;
    }
    const char *authority = strchr(url, '/') + strlen("//");
    (void)snprintf(host, sizeof host, "%.*s", (int)strcspn(authority, "/?"), authority);
    if (host[0] == '\0' || strchr(host, '@') != NULL) {
        return false;
    }
    return is_https(url) || host_is_loopback(host) || strcmp(host, "localhost") == 0 ||
           strncmp(host, "localhost:", strlen("localhost:")) == 0;
}

/* ---- discovery ---- */

/* Discovery 4.1: a final slash is dropped here, but counts wherever issuers are compared. */
void oidc_discovery_url(const char *issuer, char out[OIDC_URL_SIZE])
{
    size_t length = strlen(issuer);

    if (length > 0 && issuer[length - 1] == '/') {
        length--;
    }
    (void)snprintf(out, OIDC_URL_SIZE, "%.*s/.well-known/openid-configuration", (int)length, issuer);
}

/* The end of @url, from the last slash that it shares with @other. Logs and findings hide the path of a whole URL. */
static const char *differing_end(const char *url, const char *other)
{
    const char *end = url;

    for (size_t i = 0; url[i] != '\0' && url[i] == other[i]; i++) {
        if (url[i] == '/') {
            end = url + i;
        }
    }
    return end;
}

int oidc_provider_read(const struct oidc_settings *settings, const char *json, size_t size, struct oidc_provider *out,
                       char *errmsg)
{
    static const char methods[] = "token_endpoint_auth_methods_supported"; /* if absent: client_secret_basic */
    json_t *document = json != NULL ? json_loadb(json, size, JSON_DECODE_INT_AS_REAL, NULL) : NULL;
    const char *issuer = jwks_text(document, "issuer");
    struct oidc_provider read = {
        .posts_secret = jwks_lists(document, methods, "client_secret_post") &&
                        !jwks_lists(document, methods, "client_secret_basic"),
        .sends_iss = json_is_true(json_object_get(document, "authorization_response_iss_parameter_supported"))};
    const struct {
        const char *member;
        const char *override;
        char *url;
    } endpoints[] = {{"authorization_endpoint", settings->authorization_url, read.authorization_url},
                     {"token_endpoint", settings->token_url, read.token_url},
                     {"jwks_uri", "", read.jwks_url}};

    errmsg[0] = '\0';
    if (json != NULL && (issuer[0] == '\0' || !oauth_is_printable(issuer))) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the response is not JSON with an issuer");
    } else if (json != NULL && strcmp(issuer, settings->issuer) != 0) { /* Discovery 4.3 */
        (void)snprintf(errmsg, ERRMSG_SIZE, "oauth.issuer must equal its issuer \"%.200s\", which ends with \"%.200s\"",
                       issuer, differing_end(issuer, settings->issuer));
    }
    for (size_t i = 0; i < sizeof endpoints / sizeof endpoints[0] && errmsg[0] == '\0'; i++) {
        const char *url = jwks_text(document, endpoints[i].member);

        if (endpoints[i].override[0] != '\0') {
            url = endpoints[i].override;
        } else if (json != NULL && (!oidc_url_valid(url) || (is_https(issuer) && !is_https(url)))) {
            (void)snprintf(errmsg, ERRMSG_SIZE, "its %s is not an https:// URL", endpoints[i].member);
        }
        (void)snprintf(endpoints[i].url, OIDC_URL_SIZE, "%s", url);
    }
    json_decref(document);
    if (errmsg[0] != '\0') {
        return ERR_MALFORMED;
    }
    *out = read;
    return 0;
}

/* ---- requests ---- */

static void hash_verifier(const char *prefix, const char *verifier, char out[OIDC_RANDOM_SIZE])
{
    char text[BASE64_SIZE(SHA256_SIZE)];
    uint8_t digest[SHA256_SIZE];
    struct sha256 hash;

    sha256_init(&hash);
    sha256_update(&hash, prefix, strlen(prefix));
    sha256_update(&hash, verifier, strlen(verifier));
    sha256_final(&hash, digest);
    memcpy(out, base64_encode(BASE64_URL, digest, sizeof digest, text), OIDC_RANDOM_SIZE);
}

void oidc_challenge(const char *verifier, char out[OIDC_RANDOM_SIZE])
{
    hash_verifier("", verifier, out);
}

void oidc_nonce(const char *verifier, char out[OIDC_RANDOM_SIZE])
{
    hash_verifier("nonce", verifier, out);
}

static bool has_openid(const char *scope)
{
    for (; *scope != '\0'; scope += strspn(scope, " ")) {
        size_t length = strcspn(scope, " ");

        if (length == strlen("openid") && strncmp(scope, "openid", length) == 0) {
            return true;
        }
        scope += length;
    }
    return false;
}

char *oidc_login_url(const struct oidc_settings *settings, const struct oidc_provider *provider, const char *state,
                     const char *verifier)
{
    size_t values = strlen(settings->client_id) + strlen(settings->redirect_url) + strlen(settings->scope) +
                    strlen(state) + (size_t)2 * OIDC_RANDOM_SIZE;
    char *url = malloc(OIDC_URL_SIZE + PARAMETER_NAMES_BYTES + 3 * values);
    char challenge[OIDC_RANDOM_SIZE];
    char nonce[OIDC_RANDOM_SIZE];

    if (url == NULL) {
        return NULL;
    }
    oidc_challenge(verifier, challenge);
    oidc_nonce(verifier, nonce);
    char *end = stpcpy(url, provider->authorization_url);
    end = stpcpy(end, strchr(url, '?') != NULL ? "&" : "?"); /* RFC 6749, 3.1: the endpoint keeps its own query */
    end = oauth_append(end, "response_type=code&client_id=", settings->client_id, true);
    end = oauth_append(end, "&redirect_uri=", settings->redirect_url, true);
    end = oauth_append(end, "&scope=", settings->scope, true);
    if (!has_openid(settings->scope)) {
        end = stpcpy(end, settings->scope[0] != '\0' ? "%20openid" : "openid");
    }
    end = oauth_append(end, "&state=", state, true);
    end = oauth_append(end, "&nonce=", nonce, true);
    oauth_append(end, "&code_challenge_method=S256&code_challenge=", challenge, true);
    return url;
}

int oidc_token_request(const struct oidc_settings *settings, const struct oidc_provider *provider,
                       const Cairn__Native__MirrorOAuth *client, const char *code, const char *verifier,
                       bool omits_client_id, struct oauth_request *out)
{
    bool has_secret = client->client_secret[0] != '\0';
    bool uses_header = has_secret && !provider->posts_secret; /* RFC 6749, 2.3: only one method in a request */
    size_t values = strlen(code) + strlen(verifier) + strlen(settings->redirect_url) + strlen(client->client_id) +
                    strlen(client->client_secret);

    out->header = uses_header ? oauth_basic_header(client) : NULL;
    out->form = malloc(PARAMETER_NAMES_BYTES + 3 * values);
    if (out->form == NULL) {
        return ERR_NOMEM;
    }
    char *end = oauth_append(out->form, "grant_type=authorization_code&code=", code, true);
    end = oauth_append(end, "&code_verifier=", verifier, true);
    end = oauth_append(end, "&redirect_uri=", settings->redirect_url, true);
    if (!uses_header || !omits_client_id) {
        end = oauth_append(end, "&client_id=", client->client_id, true);
    }
    if (has_secret && !uses_header) {
        oauth_append(end, "&client_secret=", client->client_secret, true);
    }
    return uses_header && out->header == NULL ? ERR_NOMEM : 0;
}
