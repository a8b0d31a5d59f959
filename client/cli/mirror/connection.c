#include "client/cli/mirror/connection.h"

#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/mirror/connection_reader.h"
#include "client/cli/mirror/keystore.h"
#include "client/cli/mirror/mirrors.h"
#include "proto/auth/oauth_client.h"
#include "proto/native/merge.h"

#define ADDRESSES_MAX 32
#define ADDRESSES_ENOUGH 5
#define KEY_SIZE 96

bool reader_refuse(const struct reader *r, const char *format, ...)
{
    char text[2 * PATH_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    fprintf(stderr, "cairn: %s: ", escaped(r->path != NULL ? r->path : r->command->name));
    fprintf(stderr, "%s\n", escaped(text));
    return false;
}

bool reader_copy(const struct reader *r, char **to, const char *text)
{
    if (text == NULL) {
        return true;
    }
    *to = strdup(text);
    return *to != NULL || reader_refuse(r, "out of memory");
}

const char *reader_take(struct reader *r, const char *key)
{
    char name[KEY_SIZE];
    const char *value;

    if (key == NULL) {
        return NULL;
    }
    snprintf(name, sizeof name, "%s%s", r->prefix, key);
    value = properties_take(&r->properties, name);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

const char *reader_take_either(struct reader *r, const char *key, const char *other)
{
    const char *value = reader_take(r, key);

    return value != NULL ? value : reader_take(r, other);
}

Cairn__Native__MirrorSecrets *reader_secrets(struct reader *r)
{
    if (r->out->secrets == NULL) {
        r->out->secrets = message_new(&cairn__native__mirror_secrets__descriptor);
    }
    if (r->out->secrets == NULL) {
        reader_refuse(r, "out of memory");
    }
    return r->out->secrets;
}

/* Takes over @text. */
static ProtobufCBinaryData as_bytes(char *text)
{
    return (ProtobufCBinaryData){text != NULL ? strlen(text) : 0, (uint8_t *)text};
}

/* ---- addresses ---- */

static bool is_address(const char *text)
{
    const char *colon = strrchr(text, ':');
    size_t length = colon != NULL ? (size_t)(colon - text) : 0;
    char *end;
    long port;

    if (length == 0 || length > 248 || strcspn(text, "/@") < length ||
        (text[0] == '[' ? colon[-1] != ']' : strchr(text, ':') != colon)) {
        return false;
    }
    port = strtol(colon + 1, &end, 10);
    return *end == '\0' && port >= 1 && port <= UINT16_MAX;
}

/* Kafka's clients ignore the "SASL_SSL://" before an address. */
static bool read_addresses(struct reader *r, const char *name, const char *list)
{
    size_t ignored = 0;
    Cairn__Native__MirrorSource *source = r->out->source;
    char *text = strdup(list);
    char *rest = text;
    bool ok;

    source->bootstrap = (char **)calloc(ADDRESSES_MAX, sizeof *source->bootstrap);
    ok = (text != NULL && source->bootstrap != NULL) || reader_refuse(r, "out of memory");
    while (ok && rest != NULL) {
        const char *item = strsep(&rest, ", \t");
        const char *scheme = strstr(item, "://");

        item = scheme != NULL ? scheme + 3 : item;
        if (item[0] == '\0') {
            continue;
        }
        if (!is_address(item)) {
            ok = reader_refuse(r, "%s: \"%s\" is not HOST:PORT, such as kafka1:9092%s", name,
                               strchr(item, '@') != NULL ? strrchr(item, '@') : item,
                               strstr(item, ".properties") != NULL ? "; name a file with --source-config" : "");
        } else if (source->n_bootstrap < ADDRESSES_MAX) { /* any broker names the others */
            ok = reader_copy(r, &source->bootstrap[source->n_bootstrap++], item);
        } else if (strcmp(name, "--from") == 0) {
            ok = reader_refuse(r, "--from: a mirror has at most %d addresses; any broker names the others",
                               ADDRESSES_MAX);
        } else { /* the file is shared with other clients, so it must stay usable */
            ignored++;
        }
    }
    free(text);
    if (ok && ignored > 0) {
        fprintf(stderr, "cairn: warning: %s: a mirror has at most %d addresses, so the last %zu are not used\n", name,
                ADDRESSES_MAX, ignored);
    }
    return ok && (source->n_bootstrap > 0 || reader_refuse(r, "%s has no address", name));
}

/* ---- TLS ---- */

/* Java looks for a relative path in the working directory. If it is not there, look beside the .properties file. */
static bool add_file(struct reader *r, struct keystore *k, const char *key, struct keystore_passwords passwords)
{
    const char *path = reader_take(r, key);
    const char *slash = strrchr(r->path, '/');
    char beside[PATH_MAX];
    char errmsg[ERRMSG_SIZE];

    if (path == NULL) {
        return true;
    }
    if (path[0] != '/' && slash != NULL && access(path, F_OK) != 0) {
        snprintf(beside, sizeof beside, "%.*s/%s", (int)(slash - r->path), r->path, path);
        path = access(beside, F_OK) == 0 ? beside : path;
    }
    return keystore_add_file(k, path, passwords, errmsg) == 0 ||
           reader_refuse(r, "%s%s: %s: %s", r->prefix, key, path, errmsg);
}

static bool add_text(struct reader *r, struct keystore *k, const char *key, const char *password)
{
    const char *text = reader_take(r, key);
    char errmsg[ERRMSG_SIZE];

    return text == NULL || keystore_add_pem(k, text, password, errmsg) == 0 ||
           reader_refuse(r, "%s%s: %s", r->prefix, key, errmsg);
}

bool reader_trust(struct reader *r, char **pem)
{
    struct keystore_passwords passwords = {.store = reader_take(r, "ssl.truststore.password")};
    bool https = strcmp(r->prefix, "https.") == 0; /* librdkafka's keys for a token endpoint */
    const char *location = https ? "ca.location" : "ssl.ca.location";
    const char *text = https ? "ca.pem" : "ssl.ca.pem";
    struct keystore k = {0};
    bool ok = add_file(r, &k, "ssl.truststore.location", passwords) && add_file(r, &k, location, passwords) &&
              add_text(r, &k, "ssl.truststore.certificates", NULL) && add_text(r, &k, text, NULL);

    (void)reader_take(r, "ssl.truststore.type");
    if (ok && sk_X509_num(k.certificates) > 0) {
        *pem = keystore_certificates_pem(&k);
        ok = *pem != NULL || reader_refuse(r, "out of memory");
    } else if (ok && (reader_take_either(r, "ssl.truststore.location", location) != NULL ||
                      reader_take_either(r, "ssl.truststore.certificates", text) != NULL)) {
        ok = reader_refuse(r, "the trust store has no certificate");
    }
    keystore_close(&k);
    return ok;
}

bool reader_identity(struct reader *r, char **certificate_pem, char **key_pem)
{
    struct keystore_passwords passwords = {reader_take(r, "ssl.keystore.password"), reader_take(r, "ssl.key.password")};
    struct keystore k = {.wants_key = true};
    bool ok = add_file(r, &k, "ssl.keystore.location", passwords) && add_file(r, &k, "ssl.key.location", passwords) &&
              add_file(r, &k, "ssl.certificate.location", passwords) &&
              add_text(r, &k, "ssl.keystore.key", passwords.key) && add_text(r, &k, "ssl.key.pem", passwords.key) &&
              add_text(r, &k, "ssl.keystore.certificate.chain", NULL) && add_text(r, &k, "ssl.certificate.pem", NULL);

    (void)reader_take(r, "ssl.keystore.type");
    if (ok && keystore_order_chain(&k)) {
        *certificate_pem = keystore_certificates_pem(&k);
        *key_pem = keystore_key_pem(&k);
        ok = (*certificate_pem != NULL && *key_pem != NULL) || reader_refuse(r, "out of memory");
    } else if (ok && k.key != NULL) {
        ok = reader_refuse(r, "the key store has no certificate that belongs to its private key");
    } else if (ok && (k.certificates != NULL || reader_take(r, "ssl.keystore.location") != NULL)) {
        ok = reader_refuse(r, "the key store has no private key");
    }
    keystore_close(&k);
    return ok;
}

static bool read_tls(struct reader *r)
{
    const char *algorithm = properties_take(&r->properties, "ssl.endpoint.identification.algorithm");
    const char *verification = reader_take(r, "enable.ssl.certificate.verification");
    Cairn__Native__MirrorSource *source = r->out->source;
    char *certificate = NULL;
    char *key = NULL;
    char *ca = NULL;
    bool ok;

    if (verification != NULL && strcasecmp(verification, "false") == 0) {
        return reader_refuse(
            r, "a mirror always verifies the source's certificate: name its CA in ssl.ca.location, and remove "
               "enable.ssl.certificate.verification=false");
    }
    source->tls = true;
    source->any_host_name = algorithm != NULL && (algorithm[0] == '\0' || strcasecmp(algorithm, "none") == 0);
    if (algorithm != NULL && !source->any_host_name && strcasecmp(algorithm, "https") != 0) {
        return reader_refuse(r, "ssl.endpoint.identification.algorithm must be https or empty");
    }
    ok = reader_trust(r, &ca) && reader_identity(r, &certificate, &key);
    if (ca != NULL) {
        source->ca_pem = ca;
    }
    if (ok && key != NULL && reader_secrets(r) != NULL) {
        r->out->secrets->certificate_pem = as_bytes(certificate);
        r->out->secrets->key_pem = as_bytes(key);
        return true;
    }
    ok = ok && key == NULL;
    free(certificate);
    free(key);
    return ok;
}

/* ---- the file ---- */

static bool read_protocol(struct reader *r)
{
    const char *protocol = reader_take(r, "security.protocol");

    if (protocol == NULL || strcasecmp(protocol, "PLAINTEXT") == 0) {
        return true;
    }
    if (strcasecmp(protocol, "SSL") == 0) {
        return read_tls(r);
    }
    if (strcasecmp(protocol, "SASL_PLAINTEXT") == 0) {
        return login_read(r);
    }
    if (strcasecmp(protocol, "SASL_SSL") == 0) {
        return login_read(r) && read_tls(r);
    }
    return reader_refuse(
        r, "security.protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, without quotes or a comment");
}

/* Confluent Cloud accepts a token only with these headers. */
static bool read_token_headers(struct reader *r)
{
    static const char *const keys[][2] = {
        {"schema.registry.bearer.auth.logical.cluster", "target-sr-cluster"},
        {"schema.registry.bearer.auth.identity.pool.id", "Confluent-Identity-Pool-Id"}};

    (void)reader_take_either(r, "schema.registry.bearer.auth.credentials.source", "bearer.auth.credentials.source");
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        const char *key = keys[i][0] + strlen("schema.registry.");
        const char *value = reader_take_either(r, keys[i][0], key);
        char *header = NULL;

        if (value != NULL && (!oauth_is_printable(value) || asprintf(&header, "%s: %s", keys[i][1], value) < 0)) {
            return reader_refuse(r, "%s must be printable ASCII", key);
        }
        r->out->registry.headers[i] = header;
    }
    return true;
}

static bool read_registry(struct reader *r)
{
    struct registry_source *registry = &r->out->registry;
    const char *credentials = reader_take_either(r, "schema.registry.basic.auth.user.info", "basic.auth.user.info");
    const char *token = reader_take_either(r, "schema.registry.bearer.auth.token", "bearer.auth.token");
    bool ok;

    (void)reader_take_either(r, "schema.registry.basic.auth.credentials.source", "basic.auth.credentials.source");
    ok = token == NULL || read_token_headers(r);
    r->prefix = "schema.registry.";
    ok = ok && reader_copy(r, &registry->credentials, credentials) && reader_copy(r, &registry->token, token) &&
         reader_trust(r, &registry->ca_pem) && reader_identity(r, &registry->certificate_pem, &registry->key_pem);
    r->prefix = "";
    return ok;
}

/* The rest of a broken value may be a secret, and looks like a key. So only what looks like a Kafka key is named. */
static void report_unused(const struct reader *r)
{
    for (size_t i = 0; i < r->properties.count; i++) {
        const struct property *p = &r->properties.items[i];
        bool named = p->key[strspn(p->key, "abcdefghijklmnopqrstuvwxyz.")] == '\0' &&
                     (strchr(p->key, '.') != NULL ? p->value[0] != '\0' : strcmp(p->key, "acks") == 0);
        bool other_protocol = (strncmp(p->key, "ssl.", 4) == 0 && !r->out->source->tls) ||
                              (strncmp(p->key, "sasl.", 5) == 0 && r->out->source->sasl_mechanism[0] == '\0');

        if (!p->used && strchr(p->key, '.') != NULL && strpbrk(p->key, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != NULL) {
            fprintf(stderr, "cairn: warning: %s, line %u: the line is ignored; keys must be in lower case\n",
                    escaped(r->path), p->line);
        } else if (!p->used) {
            fprintf(stderr, "cairn: warning: %s, line %u: %s is ignored%s\n", escaped(r->path), p->line,
                    named ? p->key : "the line",
                    other_protocol ? ", because security.protocol does not ask for it" : "");
        }
    }
}

static bool has_no_providers(struct reader *r)
{
    for (size_t i = 0; reader_take(r, "config.providers") != NULL && i < r->properties.count; i++) {
        if (strstr(r->properties.items[i].value, "${") != NULL) {
            return reader_refuse(r, "line %u: config providers are not supported: replace ${...} with the value",
                                 r->properties.items[i].line);
        }
    }
    return true;
}

static bool read_file(struct reader *r)
{
    struct registry_source *registry = &r->out->registry;
    char errmsg[ERRMSG_SIZE];
    const char *servers;
    const char *url;

    if (properties_read(r->path, &r->properties, errmsg) != 0) {
        return reader_refuse(r, "%s", errmsg);
    }
    servers = reader_take_either(r, "bootstrap.servers", "metadata.broker.list");
    url = reader_take(r, "schema.registry.url");
    if (!has_no_providers(r) || !read_protocol(r) ||
        (servers != NULL && r->out->source->n_bootstrap == 0 && !read_addresses(r, "bootstrap.servers", servers)) ||
        (url != NULL && registry->url == NULL && !reader_copy(r, &registry->url, url)) ||
        (registry->url != NULL && !read_registry(r))) {
        return false;
    }
    report_unused(r);
    return true;
}

int connection_read(const struct command *command, const struct connection_args *args, struct connection *out)
{
    struct reader r = {.command = command, .prefix = "", .out = out};
    bool ok;

    *out = (struct connection){.source = message_new(&cairn__native__mirror_source__descriptor)};
    if (out->source == NULL) {
        reader_refuse(&r, "out of memory");
        return EXIT_FAILED;
    }
    ok = (args->from == NULL || read_addresses(&r, "--from", args->from)) &&
         (args->registry == NULL || reader_copy(&r, &out->registry.url, args->registry));
    r.path = args->file;
    ok = ok && (args->file == NULL || read_file(&r));
    properties_close(&r.properties);
    return ok ? EXIT_OK : EXIT_USAGE;
}

/* Whether any machine that answers at an address gets the password or token. SCRAM sends neither. */
static bool reveals_login(const Cairn__Native__MirrorSource *source)
{
    const char *mechanism = source->sasl_mechanism;

    return !source->tls && mechanism[0] != '\0' && strncasecmp(mechanism, "SCRAM-", strlen("SCRAM-")) != 0;
}

int connection_add_brokers(const struct connection *c, const Cairn__Native__CheckMirrorResponse *seen)
{
    Cairn__Native__MirrorSource *source = c->source;

    if (reveals_login(source)) { /* a stored address outlasts its broker */
        return EXIT_OK;
    }
    for (size_t i = 0; seen->brokers > 1 && i < seen->n_addresses && source->n_bootstrap < ADDRESSES_ENOUGH; i++) {
        bool is_known = false;
        for (size_t k = 0; k < source->n_bootstrap; k++) {
            is_known |= strcmp(source->bootstrap[k], seen->addresses[i]) == 0;
        }
        if (is_known) {
            continue;
        }
        char **all = (char **)reallocarray((void *)source->bootstrap, source->n_bootstrap + 1, sizeof *all);
        source->bootstrap = all != NULL ? all : source->bootstrap;
        if (all == NULL || (all[source->n_bootstrap] = strdup(seen->addresses[i])) == NULL) {
            return mirrors_fail("out of memory");
        }
        source->n_bootstrap++;
    }
    return EXIT_OK;
}

void connection_close(struct connection *c)
{
    message_free(c->source);
    message_free(c->secrets);
    free(c->registry.url);
    free(c->registry.credentials);
    free(c->registry.token);
    free(c->registry.headers[0]);
    free(c->registry.headers[1]);
    free(c->registry.ca_pem);
    free(c->registry.certificate_pem);
    free(c->registry.key_pem);
}
