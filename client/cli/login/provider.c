#include "client/cli/login/provider.h"

#include <curl/curl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/random.h>

#include "client/cli/output/ui.h"
#include "proto/auth/jwks.h"
#include "proto/base/base64.h"

#define VERIFIER_BYTES 32
#define INTERVAL_DEFAULT_MS 5000 /* RFC 8628, 3.2; also what slow_down adds */
#define INTERVAL_MAX_MS 60000
#define DEVICE_LIFETIME_DEFAULT_MS 600000
#define DEVICE_LIFETIME_MAX_MS 3600000

struct exchange {
    struct oauth_response response;
    json_t *json; /* of the body; NULL: it is not JSON */
    char failure[CURL_ERROR_SIZE];
    char body[OAUTH_RESPONSE_MAX_BYTES];
};

/* ---- HTTP ---- */

static size_t receive(const char *bytes, size_t one, size_t size, void *data)
{
    struct exchange *x = data;

    if (size > sizeof x->body - x->response.size) {
        return 0;
    }
    memcpy(x->body + x->response.size, bytes, size);
    x->response.size += size;
    return size;
}

/* @fields: names and values in turn, and then NULL. Empty values are left out. */
static char *form_encode(const char *const *fields)
{
    size_t size = 1;

    for (const char *const *field = fields; field[0] != NULL; field += 2) {
        size += strlen(field[0]) + 3 * strlen(field[1]) + strlen("&=");
    }
    char *form = calloc(1, size);
    char *end = form;
    for (; form != NULL && fields[0] != NULL; fields += 2) {
        if (fields[1][0] != '\0') {
            end = oauth_append(end, end != form ? "&" : "", fields[0], false);
            end = oauth_append(end, "=", fields[1], true);
        }
    }
    return form;
}

static void perform(CURL *curl, const json_t *login, const char *url, const char *form, uint32_t timeout_ms,
                    struct exchange *x)
{
    const char *ca_file = jwks_text(login, "provider_ca_file");

    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, (long)OAUTH_TIMEOUT_MS);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "cairn");
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, x->failure);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, x);
    if (form != NULL) {
        curl_easy_setopt(curl, CURLOPT_POSTFIELDS, form);
    }
    if (ca_file[0] != '\0') {
        curl_easy_setopt(curl, CURLOPT_CAINFO, ca_file);
    }
    if (strncmp(url, "http:", strlen("http:")) == 0) { /* it is on this machine, and a proxy would see the tokens */
        curl_easy_setopt(curl, CURLOPT_NOPROXY, "*");
    }
    CURLcode code = curl_easy_perform(curl);
    if (code == CURLE_OK) {
        curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &x->response.status);
        x->json = json_loadb(x->body, x->response.size, JSON_DECODE_INT_AS_REAL, NULL);
    } else if (code == CURLE_WRITE_ERROR || x->failure[0] == '\0') {
        (void)snprintf(x->failure, sizeof x->failure, "%s",
                       code == CURLE_WRITE_ERROR ? "the response is too large" : curl_easy_strerror(code));
    }
}

/* A POST of @fields, or with NULL a GET. It follows no redirect. NULL, with @errmsg: out of memory. */
static struct exchange *request(const json_t *login, const char *url, const char *const *fields, uint32_t timeout_ms,
                                char *errmsg)
{
    char *form = fields != NULL ? form_encode(fields) : NULL;
    CURL *curl = fields == NULL || form != NULL ? curl_easy_init() : NULL;
    struct exchange *x = curl != NULL ? calloc(1, sizeof *x) : NULL;

    (void)snprintf(errmsg, ERRMSG_SIZE, "%s", x != NULL ? "" : err_text(ERR_NOMEM));
    if (x != NULL) {
        x->response = (struct oauth_response){.failure = x->failure, .body = x->body, .wall_ms = wall_clock_ms()};
        if (oidc_url_valid(url)) {
            perform(curl, login, url, form, timeout_ms, x);
        } else {
            (void)snprintf(x->failure, sizeof x->failure, "its URL does not begin with https://");
        }
    }
    curl_easy_cleanup(curl);
    oauth_secret_free(form);
    return x;
}

static void exchange_free(struct exchange *x)
{
    json_decref(x->json);
    explicit_bzero(x->body, x->response.size);
    free(x);
}

/* Returns 0 after HTTP status 200. Only an OAuth error (RFC 6749, 5.2) is a refusal: a proxy may send any status. */
static int judge(const struct exchange *x, char *errmsg)
{
    const char *error = jwks_text(x->json, "error");
    const char *description = jwks_text(x->json, "error_description");
    long status = x->response.status;

    if (status == 0) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "no response from the provider: %.200s", x->failure);
        return ERR_BUSY;
    }
    if (error[0] == '\0') {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the provider responds with HTTP status %ld", status);
        return status == 200 ? 0 : ERR_BUSY;
    }
    (void)snprintf(errmsg, ERRMSG_SIZE, "the provider responds with %.40s%s%.150s", error,
                   description[0] != '\0' ? ": " : "", description);
    return status >= 500 || status == 429 || strcmp(error, "temporarily_unavailable") == 0 ? ERR_BUSY
                                                                                           : ERR_AUTHENTICATION;
}

/* ---- discovery ---- */

static int read_endpoints(json_t *login, const json_t *document, char *errmsg)
{
    static const char *const members[] = {"token_endpoint", "device_authorization_endpoint", "revocation_endpoint"};
    const char *issuer = jwks_text(login, "issuer");

    if (!jwks_says(document, "issuer", issuer)) { /* OpenID Connect Discovery 4.3 */
        (void)snprintf(errmsg, ERRMSG_SIZE, "the provider calls itself \"%.150s\", unlike the nodes' oauth.issuer",
                       jwks_text(document, "issuer"));
        return ERR_AUTHENTICATION;
    }
    if (jwks_says(document, "device_authorization_endpoint", "")) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the provider has no device flow: use token_command in a profile instead");
        return ERR_AUTHENTICATION;
    }
    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++) {
        const char *url = jwks_text(document, members[i]);
        bool is_downgrade =
            strncmp(issuer, "https:", strlen("https:")) == 0 && strncmp(url, "https:", strlen("https:")) != 0;
        bool may_lack = url[0] == '\0' && strcmp(members[i], "revocation_endpoint") == 0;

        if (!may_lack && (!oidc_url_valid(url) || is_downgrade)) {
            (void)snprintf(errmsg, ERRMSG_SIZE, "the provider's %s is not an https:// URL", members[i]);
            return ERR_AUTHENTICATION;
        }
        json_object_set_new(login, members[i], json_string(url));
    }
    return 0;
}

int provider_discover(json_t *login, char *errmsg)
{
    char url[OIDC_URL_SIZE];

    oidc_discovery_url(jwks_text(login, "issuer"), url);
    struct exchange *x = request(login, url, NULL, OAUTH_TIMEOUT_MS, errmsg);
    if (x == NULL) {
        return ERR_NOMEM;
    }
    int rv = judge(x, errmsg);
    if (rv == 0) {
        rv = read_endpoints(login, x->json, errmsg);
    }
    exchange_free(x);
    return rv;
}

/* ---- tokens ---- */

static int read_tokens(json_t *login, const struct exchange *x, char *errmsg)
{
    Cairn__Native__MirrorOAuth client = CAIRN__NATIVE__MIRROR_OAUTH__INIT;
    int64_t lifetime_ms;
    char *token = NULL;
    int rv = judge(x, errmsg);

    client.token_url = (char *)(uintptr_t)jwks_text(login, "token_endpoint");
    if (rv == 0) {
        rv = oauth_response_read(&client, &x->response, &token, &lifetime_ms, errmsg);
    }
    if (rv != 0) {
        return rv;
    }
    json_object_set_new(login, "access_token", json_string(token));
    json_object_set_new(login, "refresh_ms", json_integer(x->response.wall_ms + lifetime_ms / 2));
    json_object_set_new(login, "expires_ms", json_integer(x->response.wall_ms + lifetime_ms));
    if (!jwks_says(x->json, "refresh_token", "")) { /* otherwise the old one stays valid */
        json_object_set(login, "refresh_token", json_object_get(x->json, "refresh_token"));
    }
    oauth_secret_free(token);
    return 0;
}

/* Some providers send numbers as strings. */
static uint32_t duration_ms(const json_t *seconds, uint32_t default_ms, uint32_t max_ms)
{
    double s = json_is_string(seconds) ? strtod(json_string_value(seconds), NULL) : json_number_value(seconds);

    return s > 0 ? (uint32_t)MIN(MAX(s, 1.0) * 1000, (double)max_ms) : default_ms;
}

static int read_grant(const struct exchange *x, struct device_grant *out, char *errmsg)
{
    static const char *const urls[] = {"verification_uri_complete", "verification_uri", "verification_url"};

    out->response = json_incref(x->json);
    out->device_code = jwks_text(x->json, "device_code");
    out->user_code = jwks_text(x->json, "user_code");
    out->url = "";
    for (size_t i = 0; i < sizeof urls / sizeof urls[0] && out->url[0] == '\0'; i++) {
        out->url = jwks_text(x->json, urls[i]);
    }
    out->interval_ms = duration_ms(json_object_get(x->json, "interval"), INTERVAL_DEFAULT_MS, INTERVAL_MAX_MS);
    out->expires_ms = x->response.wall_ms + duration_ms(json_object_get(x->json, "expires_in"),
                                                        DEVICE_LIFETIME_DEFAULT_MS, DEVICE_LIFETIME_MAX_MS);
    if (out->device_code[0] == '\0' || out->user_code[0] == '\0' || out->url[0] == '\0') {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the provider's response lacks device_code, user_code or verification_uri");
        return ERR_AUTHENTICATION;
    }
    return 0;
}

int provider_begin_device(const json_t *login, const char *audiences, struct device_grant *out, char *errmsg)
{
    uint8_t secret[VERIFIER_BYTES];
    char verifier[BASE64_SIZE(VERIFIER_BYTES)];
    char challenge[OIDC_RANDOM_SIZE];
    char audience[OIDC_URL_SIZE]; /* Auth0 issues a JWT only for one; the others ignore it (RFC 8628, 3.1) */

    *out = (struct device_grant){0};
    if (getrandom(secret, sizeof secret, 0) != sizeof secret) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the system gives no random bytes");
        return ERR_BUSY;
    }
    memcpy(out->verifier, base64_encode(BASE64_URL, secret, sizeof secret, verifier), OIDC_RANDOM_SIZE);
    oidc_challenge(out->verifier, challenge);
    (void)snprintf(audience, sizeof audience, "%.*s", (int)strcspn(audiences, ", "), audiences);
    const char *fields[] = {"client_id", jwks_text(login, "client_id"), "scope", jwks_text(login, "scope"), "audience",
                            audience,    "code_challenge_method",       "S256",  "code_challenge",          challenge,
                            NULL};
    struct exchange *x =
        request(login, jwks_text(login, "device_authorization_endpoint"), fields, OAUTH_TIMEOUT_MS, errmsg);
    if (x == NULL) {
        return ERR_NOMEM;
    }
    int rv = judge(x, errmsg);
    if (rv == 0) {
        rv = read_grant(x, out, errmsg);
    }
    exchange_free(x);
    return rv;
}

int provider_poll_device(json_t *login, struct device_grant *grant, char *errmsg)
{
    const char *fields[] = {"grant_type",
                            "urn:ietf:params:oauth:grant-type:device_code",
                            "client_id",
                            jwks_text(login, "client_id"),
                            "device_code",
                            grant->device_code,
                            "code_verifier",
                            grant->verifier,
                            NULL};
    struct exchange *x = request(login, jwks_text(login, "token_endpoint"), fields, OAUTH_TIMEOUT_MS, errmsg);

    if (x == NULL) {
        return ERR_NOMEM;
    }
    int rv = ERR_BUSY;
    if (jwks_says(x->json, "error", "slow_down")) { /* RFC 8628, 3.5 */
        grant->interval_ms += INTERVAL_DEFAULT_MS;
    } else if (!jwks_says(x->json, "error", "authorization_pending")) {
        rv = read_tokens(login, x, errmsg);
    }
    if (rv == ERR_BUSY && errmsg[0] != '\0') {
        grant->interval_ms = MAX(grant->interval_ms, MIN(2 * grant->interval_ms, INTERVAL_MAX_MS));
        rv = x->response.status == 200 ? ERR_AUTHENTICATION : rv; /* the code is used up */
    }
    exchange_free(x);
    return rv;
}

static struct exchange *request_refresh(const json_t *login, const char *scope, char *errmsg)
{
    const char *fields[] = {"grant_type",
                            "refresh_token",
                            "client_id",
                            jwks_text(login, "client_id"),
                            "refresh_token",
                            jwks_text(login, "refresh_token"),
                            "scope",
                            scope,
                            NULL};

    return request(login, jwks_text(login, "token_endpoint"), fields, PROVIDER_REFRESH_TIMEOUT_MS, errmsg);
}

int provider_refresh(json_t *login, char *errmsg)
{
    if (jwks_says(login, "refresh_token", "")) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the provider has issued no refresh token");
        return ERR_AUTHENTICATION;
    }
    /* Entra ID can need the scope. A provider that has granted only a part of it refuses it (RFC 6749, 6). */
    struct exchange *x = request_refresh(login, jwks_text(login, "scope"), errmsg);
    if (x != NULL && !jwks_says(login, "scope", "") &&
        (jwks_says(x->json, "error", "invalid_scope") || jwks_says(x->json, "error", "invalid_request"))) {
        exchange_free(x);
        x = request_refresh(login, "", errmsg);
    }
    if (x == NULL) {
        return ERR_NOMEM;
    }
    int rv = read_tokens(login, x, errmsg);
    exchange_free(x);
    return rv;
}

int provider_revoke(const json_t *login, char *errmsg)
{
    const char *fields[] = {"token_type_hint",
                            "refresh_token",
                            "client_id",
                            jwks_text(login, "client_id"),
                            "token",
                            jwks_text(login, "refresh_token"),
                            NULL};

    if (jwks_says(login, "revocation_endpoint", "")) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the provider has no revocation endpoint");
        return ERR_AUTHENTICATION;
    }
    struct exchange *x = request(login, jwks_text(login, "revocation_endpoint"), fields, OAUTH_TIMEOUT_MS, errmsg);
    if (x == NULL) {
        return ERR_NOMEM;
    }
    int rv = judge(x, errmsg);
    exchange_free(x);
    return rv;
}
