/* Reads the SASL mechanism, the JAAS line, and a user's password. */
#include <stdlib.h>
#include <string.h>

#include "client/cli/mirror/connection_reader.h"

static bool read_password(struct reader *r, struct reader *jaas, bool has_jaas)
{
    const char *user = has_jaas ? reader_take(jaas, "username") : reader_take(r, "sasl.username");
    const char *password = has_jaas ? properties_take(&jaas->properties, "password") : reader_take(r, "sasl.password");
    const char *tokenauth = reader_take(jaas, "tokenauth");
    char *bytes = NULL;

    if (tokenauth != NULL && strcasecmp(tokenauth, "true") == 0) {
        return reader_refuse(r, "delegation tokens (tokenauth=true) are not supported");
    }
    if (user == NULL || password == NULL) {
        return reader_refuse(r, "a user name and a password are needed, in sasl.jaas.config or in sasl.username and "
                                "sasl.password; a value that continues on the next line must end with \\");
    }
    if (!reader_copy(r, &bytes, password)) {
        return false;
    }
    r->out->secrets->sasl_password = (ProtobufCBinaryData){strlen(password), (uint8_t *)bytes};
    return reader_copy(r, &r->out->source->sasl_user, user);
}

/* Whether a key names the Java class @name. Classes that are never asked for are reported as ignored. */
static bool has_class(struct reader *r, const char *name)
{
    bool found = false;

    for (size_t i = 0; i < r->properties.count; i++) {
        struct property *p = &r->properties.items[i];
        const char *dot = strrchr(p->value, '.');

        if (strcmp(dot != NULL ? dot + 1 : p->value, name) == 0 && strstr(p->key, ".class") != NULL) {
            found = p->used = true;
        }
    }
    return found;
}

/* Only what looks like an option is named, because the rest of a broken value may be a secret. */
static void report_unused_options(const struct reader *jaas)
{
    for (size_t i = 0; i < jaas->properties.count; i++) {
        const char *key = jaas->properties.items[i].key;
        bool named = key[strspn(key, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ._")] == '\0';

        if (!jaas->properties.items[i].used) {
            fprintf(stderr, "cairn: warning: %s: sasl.jaas.config: %s is ignored\n", escaped(jaas->path),
                    named ? key : "an option");
        }
    }
}

static bool read_token_login(struct reader *r, struct reader *jaas, bool is_msk)
{
    (void)has_class(r, is_msk ? "IAMClientCallbackHandler" : "OAuthBearerLoginCallbackHandler");
    (void)has_class(r, "JaasClientOauthLoginCallbackHandler");
    (void)has_class(r, "ClientCredentialsJwtRetriever");
    is_msk |= has_class(r, "IAMOAuthBearerLoginCallbackHandler");
    bool ok = is_msk ? login_read_aws(r, jaas) : login_read_oauth(r, jaas);

    if (ok) {
        report_unused_options(jaas);
    }
    return ok;
}

static bool set_login(struct reader *r, struct jaas_login *login)
{
    static const struct {
        const char *name;
        const char *module; /* that has no other mechanism */
    } mechanisms[] = {{"PLAIN", "PlainLoginModule"},
                      {"SCRAM-SHA-256", NULL},
                      {"SCRAM-SHA-512", NULL},
                      {"OAUTHBEARER", "OAuthBearerLoginModule"},
                      {"AWS_MSK_IAM", "IAMLoginModule"}};
    static const char names[] = "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or AWS_MSK_IAM";
    const char *given = reader_take_either(r, "sasl.mechanism", "sasl.mechanisms");
    const char *known = NULL;
    struct reader jaas = *r;

    jaas.properties = (struct properties){.items = login->options, .count = login->n_options};
    for (size_t i = 0; i < sizeof mechanisms / sizeof mechanisms[0]; i++) {
        const char *module = mechanisms[i].module;
        bool implied = login->module != NULL && module != NULL && strstr(login->module, module) != NULL;

        if (given != NULL ? strcasecmp(mechanisms[i].name, given) == 0 : implied) {
            known = mechanisms[i].name;
        }
    }
    if (known == NULL && given == NULL) {
        return reader_refuse(r, "sasl.mechanism is missing: set it to %s", names);
    }
    if (known == NULL) {
        return reader_refuse(r, "sasl.mechanism=%.32s is not supported: use a client certificate, %s", given, names);
    }
    if (reader_secrets(r) == NULL || !reader_copy(r, &r->out->source->sasl_mechanism, known)) {
        return false;
    }
    bool is_msk = strcmp(known, "AWS_MSK_IAM") == 0;
    if (is_msk || strcmp(known, "OAUTHBEARER") == 0) {
        return read_token_login(r, &jaas, is_msk);
    }
    return read_password(r, &jaas, login->module != NULL);
}

bool login_read(struct reader *r)
{
    const char *jaas = reader_take(r, "sasl.jaas.config");
    struct jaas_login login = {0};
    const char *wrong;
    char *line = NULL;
    bool ok;

    if (jaas == NULL) {
        return set_login(r, &login);
    }
    if (!reader_copy(r, &line, jaas)) {
        return false;
    }
    wrong = jaas_parse(line, &login);
    ok = wrong != NULL ? reader_refuse(r, "sasl.jaas.config: %s", wrong) : set_login(r, &login);
    explicit_bzero(line, strlen(jaas));
    free(line);
    return ok;
}
