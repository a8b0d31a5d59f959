#include "proto/auth/oauth_client.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/base64.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define LIFETIME_UNKNOWN_S 300.0 /* of an opaque token without expires_in */
#define LIFETIME_MAX_S 86400.0
#define EXPIRY_MAX_S 1e12
#define JSON_FLAGS (JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL)

typedef Cairn__Native__MirrorOAuth Client;

bool oauth_is_printable(const char *text)
{
    while (*text >= ' ' && *text <= '~') {
        text++;
    }
    return *text == '\0';
}

static const char *host_of(const Client *client, int *length)
{
    const char *host = strstr(client->token_url, "://") + strlen("://");

    *length = (int)strcspn(host, "/?#");
    return host;
}

const char *oauth_client_fault(const Client *client)
{
    const char *url = client->token_url;
    int length = 0;

    if (strncmp(url, "https://", strlen("https://")) != 0 && strncmp(url, "http://", strlen("http://")) != 0) {
        return "the URL of the token endpoint must begin with https:// or http://";
    }
    const char *host = host_of(client, &length);
    if (length == 0 || memchr(host, '@', (size_t)length) != NULL || !oauth_is_printable(url) ||
        strchr(url, ' ') != NULL) {
        return "the URL of the token endpoint needs a host, and must have no user, password or spaces";
    }
    for (size_t i = 0; i < client->n_extensions; i++) { /* RFC 7628, 3.1 */
        const char *pair = client->extensions[i];
        size_t key = strspn(pair, LETTERS);

        if (key == 0 || pair[key] != '=' || strncmp(pair, "auth=", strlen("auth=")) == 0 || !oauth_is_printable(pair)) {
            return "a SASL extension is NAME=VALUE, with a name of letters other than \"auth\" and an ASCII value";
        }
    }
    return NULL;
}

void oauth_secret_free(char *text)
{
    if (text != NULL) {
        explicit_bzero(text, strlen(text));
    }
    free(text);
}

/* ---- the request ---- */

char *oauth_append(char *out, const char *before, const char *value, bool encodes)
{
    out = stpcpy(out, before);
    for (; *value != '\0'; value++) {
        bool plain = !encodes || strchr(LETTERS "0123456789-._~", *value) != NULL;

        out += sprintf(out, plain ? "%c" : "%%%02X", (unsigned char)*value);
    }
    return out;
}

char *oauth_basic_header(const Client *client)
{
    static const char basic[] = "Authorization: Basic ";
    size_t size = 3 * (strlen(client->client_id) + strlen(client->client_secret)) + sizeof ":";
    char *pair = calloc(1, size);
    char *header = pair != NULL ? calloc(1, sizeof basic + BASE64_SIZE(size)) : NULL;

    if (header != NULL) {
        char *end = oauth_append(pair, "", client->client_id, client->urlencode);
        oauth_append(end, ":", client->client_secret, client->urlencode);
        base64_encode(BASE64_PADDED, pair, strlen(pair), stpcpy(header, basic));
    }
    oauth_secret_free(pair);
    return header;
}

int oauth_request_make(const Client *client, struct oauth_request *out)
{
    out->header = oauth_basic_header(client);
    out->form = calloc(1, 3 * (strlen(client->scope) + strlen(client->audience)) + 64);
    if (out->header == NULL || out->form == NULL) {
        return ERR_NOMEM;
    }
    char *end = stpcpy(out->form, "grant_type=client_credentials");
    end = oauth_append(end, client->scope[0] != '\0' ? "&scope=" : "", client->scope, true);
    oauth_append(end, client->audience[0] != '\0' ? "&audience=" : "", client->audience, true);
    return 0;
}

void oauth_request_close(struct oauth_request *request)
{
    oauth_secret_free(request->header);
    oauth_secret_free(request->form);
    *request = (struct oauth_request){0};
}

/* ---- the response ---- */

int64_t oauth_token_expires_ms(const char *token)
{
    const char *dot = strchr(token, '.');
    size_t size = dot != NULL ? strcspn(dot + 1, ".") : 0;
    uint8_t *claims = size > 0 ? malloc(size) : NULL;
    json_t *json = NULL;

    if (claims != NULL && base64_decode(BASE64_URL, dot + 1, size, claims, size, &size)) {
        json = json_loadb((const char *)claims, size, JSON_FLAGS, NULL);
    }
    double expiry = json_number_value(json_object_get(json, "exp"));
    json_decref(json);
    free(claims);
    return (int64_t)(1000 * MAX(0.0, MIN(expiry, EXPIRY_MAX_S)));
}

/* Brokers go by the token's own expiry, but that is useless if our clock is wrong. Some providers send expires_in as a
 * string. */
static int64_t lifetime_of(const json_t *expires_in, const char *token, int64_t wall_ms)
{
    double stated_s =
        json_is_string(expires_in) ? strtod(json_string_value(expires_in), NULL) : json_number_value(expires_in);
    double own_s = (double)(oauth_token_expires_ms(token) - wall_ms) / 1000;
    double seconds = stated_s > 0 ? stated_s : LIFETIME_UNKNOWN_S;

    if (own_s > 0 && (own_s < seconds || stated_s <= 0)) {
        seconds = own_s;
    }
    return (int64_t)(1000 * MAX(1.0, MIN(seconds, LIFETIME_MAX_S)));
}

static bool has_secret(const Client *client, const char *text)
{
    if (client->client_secret[0] == '\0') {
        return false;
    }
    char *encoded = calloc(3, strlen(client->client_secret) + 1);

    if (encoded != NULL) {
        oauth_append(encoded, "", client->client_secret, true);
    }
    bool found = encoded == NULL || strstr(text, encoded) != NULL || strstr(text, client->client_secret) != NULL;
    oauth_secret_free(encoded);
    return found;
}

/* The first line of a member of an error response (RFC 6749, 5.2), unless it repeats the credentials. */
static void add_explanation(const Client *client, const json_t *member, char *errmsg)
{
    const char *text = json_string_value(member);
    size_t at = strlen(errmsg);
    int length = 0;

    if (text == NULL || has_secret(client, text) || strstr(text, "Basic ") != NULL) {
        return;
    }
    while (length < ERRMSG_SIZE && text[length] >= ' ' && text[length] <= '~') {
        length++;
    }
    (void)snprintf(errmsg + at, ERRMSG_SIZE - at, ": %.*s", length, text);
}

int oauth_response_read(const Client *client, const struct oauth_response *r, char **token, int64_t *lifetime_ms,
                        char *errmsg)
{
    json_t *json = r->status != 0 ? json_loadb(r->body, r->size, JSON_FLAGS, NULL) : NULL;
    const char *member = r->wants_id_token ? "id_token" : "access_token";
    const char *text = json_string_value(json_object_get(json, member));
    int length;
    const char *host = host_of(client, &length);
    size_t at = (size_t)snprintf(errmsg, ERRMSG_SIZE, "no OAuth token from %.*s: ", MIN(length, 60), host);
    int rv = ERR_BUSY;

    if (r->status == 0) {
        (void)snprintf(errmsg + at, ERRMSG_SIZE - at, "%.160s", r->failure);
    } else if (r->status != 200) {
        (void)snprintf(errmsg + at, ERRMSG_SIZE - at, "HTTP status %ld", r->status);
        add_explanation(client, json_object_get(json, "error"), errmsg);
        add_explanation(client, json_object_get(json, "error_description"), errmsg);
        rv = r->status == 400 || r->status == 401 || r->status == 403 ? ERR_AUTHENTICATION : ERR_BUSY;
    } else if (text == NULL || text[0] == '\0' || !oauth_is_printable(text)) {
        (void)snprintf(errmsg + at, ERRMSG_SIZE - at, "the response is not JSON with a valid %s", member);
    } else {
        (void)snprintf(errmsg + at, ERRMSG_SIZE - at, "%s", err_text(ERR_NOMEM));
        *lifetime_ms = lifetime_of(json_object_get(json, "expires_in"), text, r->wall_ms);
        *token = strdup(text);
        rv = *token != NULL ? 0 : ERR_NOMEM;
    }
    json_decref(json);
    return rv;
}
