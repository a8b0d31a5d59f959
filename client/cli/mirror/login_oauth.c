/* Reads OAuth client credentials, as the Java client, librdkafka and Strimzi's library spell them. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/mirror/connection_reader.h"
#include "proto/auth/oauth_client.h"
#include "proto/native/merge.h"

#define KEY(name) "sasl.oauthbearer." name

typedef Cairn__Native__MirrorOAuth Client;

static const char *first_of(const char *value, const char *other)
{
    return value != NULL ? value : other;
}

/* Takes over @text, which may be NULL. */
static bool add_extension(const struct reader *r, Client *client, char *text)
{
    char **longer = (char **)realloc((void *)client->extensions, (client->n_extensions + 1) * sizeof *longer);

    client->extensions = longer != NULL ? longer : client->extensions;
    if (longer == NULL || text == NULL) {
        free(text);
        return reader_refuse(r, "out of memory");
    }
    client->extensions[client->n_extensions++] = text;
    return true;
}

/* librdkafka's list: "name=value,name=value", with a backslash before a comma in a value. */
static bool read_extension_list(struct reader *r, Client *client)
{
    const char *in = first_of(reader_take(r, KEY("extensions")), "");
    bool ok = true;

    for (in += strspn(in, ", "); ok && *in != '\0'; in += strspn(in, ", ")) {
        char *text = calloc(1, strlen(in) + 1);

        for (size_t n = 0; text != NULL && *in != '\0' && *in != ','; in++) {
            in += in[0] == '\\' && in[1] != '\0';
            text[n++] = *in;
        }
        ok = add_extension(r, client, text);
    }
    return ok;
}

static bool read_extension_options(struct reader *jaas, const char *prefix, Client *client)
{
    bool ok = true;

    for (size_t i = 0; ok && i < jaas->properties.count; i++) {
        const char *key = jaas->properties.items[i].key;
        char *text;

        if (!jaas->properties.items[i].used && strncmp(key, prefix, strlen(prefix)) == 0) {
            int size = asprintf(&text, "%s=%s", key + strlen(prefix), properties_take(&jaas->properties, key));
            ok = add_extension(jaas, client, size >= 0 ? text : NULL);
        }
    }
    return ok;
}

/* Other grants would give another identity than the file's clients have. */
static bool uses_client_credentials(struct reader *r, struct reader *jaas)
{
    static const char *const others[] = {"oauth.access.token",
                                         "oauth.access.token.location",
                                         "oauth.refresh.token",
                                         "oauth.refresh.token.location",
                                         "oauth.password.grant.username",
                                         "oauth.client.assertion",
                                         "oauth.client.assertion.location",
                                         "unsecuredLoginStringClaim_sub",
                                         KEY("assertion.file"),
                                         KEY("assertion.private.key.file"),
                                         KEY("assertion.private.key.pem")};
    const char *grant =
        first_of(reader_take(r, KEY("grant.type")), reader_take(jaas, "oauth.client.credentials.grant.type"));
    const char *other = grant != NULL && strcmp(grant, "client_credentials") != 0 ? "this grant type" : NULL;

    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        other = reader_take(jaas, others[i]) != NULL || reader_take(r, others[i]) != NULL ? others[i] : other;
    }
    return other == NULL ||
           reader_refuse(r, "%s is not supported: a mirror gets its tokens with a client id and a client secret",
                         other);
}

static bool read_endpoint_tls(struct reader *r, struct reader *jaas, Client *client)
{
    bool ok = reader_trust(jaas, &client->ca_pem) && reader_identity(jaas, &client->certificate_pem, &client->key_pem);

    jaas->prefix = "oauth.";
    ok = ok && (client->ca_pem[0] != '\0' || reader_trust(jaas, &client->ca_pem));
    jaas->prefix = "";
    r->prefix = "https.";
    ok = ok && (client->ca_pem[0] != '\0' || reader_trust(r, &client->ca_pem));
    r->prefix = "";
    return ok;
}

/* @keys: those of the URL, the id and the secret. */
static bool check_client(const struct reader *r, const Client *client, const char *const keys[3])
{
    const char *const values[] = {client->token_url, client->client_id, client->client_secret};

    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        if (values[i][0] == '\0') {
            return reader_refuse(r, "OAuth needs %s", keys[i]);
        }
    }
    const char *fault = oauth_client_fault(client);
    return fault == NULL || reader_refuse(r, "%s", fault);
}

/* As in Kafka 4.1, a key wins over an option of the JAAS line. */
static const char *take_setting(struct reader *r, const char *const keys[2], struct reader *jaas,
                                const char *const options[2])
{
    const char *value = reader_take_either(r, keys[0], keys[1]);

    return value != NULL ? value : reader_take_either(jaas, options[0], options[1]);
}

bool login_read_oauth(struct reader *r, struct reader *jaas)
{
    static const char *const needed[] = {
        KEY("token.endpoint.url") ", or oauth.token.endpoint.uri in sasl.jaas.config; for Amazon MSK, set "
                                  "sasl.login.callback.handler.class to IAMOAuthBearerLoginCallbackHandler",
        "clientId or oauth.client.id in sasl.jaas.config, or " KEY("client.credentials.client.id"),
        "clientSecret or oauth.client.secret in sasl.jaas.config, or " KEY("client.credentials.client.secret")};
    static const struct {
        size_t field;
        const char *keys[2];
        const char *options[2];
    } settings[] = {
        {offsetof(Client, token_url), {KEY("token.endpoint.url")}, {"oauth.token.endpoint.uri"}},
        {offsetof(Client, client_id),
         {KEY("client.credentials.client.id"), KEY("client.id")},
         {"clientId", "oauth.client.id"}},
        {offsetof(Client, client_secret),
         {KEY("client.credentials.client.secret"), KEY("client.secret")},
         {"clientSecret", "oauth.client.secret"}},
        {offsetof(Client, scope), {KEY("scope")}, {"scope", "oauth.scope"}},
        {offsetof(Client, audience), {NULL}, {"oauth.audience"}},
    };
    Client *client = r->out->secrets->oauth = message_new(&cairn__native__mirror_oauth__descriptor);
    if (client == NULL) {
        return reader_refuse(r, "out of memory");
    }
    bool ok = uses_client_credentials(r, jaas);

    for (size_t i = 0; ok && i < sizeof settings / sizeof settings[0]; i++) {
        char **field = (char **)(void *)((char *)client + settings[i].field);
        ok = reader_copy(r, field, take_setting(r, settings[i].keys, jaas, settings[i].options));
    }
    if (!ok) {
        return false;
    }
    client->urlencode = strcasecmp(first_of(reader_take(r, KEY("header.urlencode")), ""), "true") == 0;
    (void)reader_take(r, KEY("method"));
    (void)reader_take(jaas, "oauth.access.token.is.jwt");
    return read_extension_list(r, client) && read_extension_options(jaas, "extension_", client) &&
           read_extension_options(jaas, "oauth.sasl.extension.", client) && check_client(r, client, needed) &&
           read_endpoint_tls(r, jaas, client) && reader_copy(r, &r->out->source->sasl_user, client->client_id);
}
