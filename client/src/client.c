#include "client/src/client.h"

#include <protobuf-c/protobuf-c.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>

#include "client/src/client_tokens.h"
#include "client/src/credentials.h"
#include "proto/base/address.h"

const char *cairn_version(void)
{
    return CAIRN_VERSION;
}

/* True for digits from 1 to 65535. */
static bool port_valid(const char *text, size_t length)
{
    unsigned port = 0;

    for (size_t i = 0; i < length; i++) {
        if (text[i] < '0' || text[i] > '9' || length > 5) {
            return false;
        }
        port = port * 10 + (unsigned)(text[i] - '0');
    }
    return port >= 1 && port <= 65535;
}

/* HOST:PORT or [V6]:PORT. */
static bool address_valid(const char *text, size_t length)
{
    const char *colon = memrchr(text, ':', length);
    size_t host = colon != NULL ? (size_t)(colon - text) : 0;
    bool brackets = host > 2 && text[0] == '[' && text[host - 1] == ']';

    return length < CLIENT_ADDRESS_SIZE && host > 0 && (brackets || memchr(text, ':', host) == NULL) &&
           port_valid(colon + 1, length - host - 1);
}

static int bootstrap_add(struct engine_config *config, const char *text, size_t length, struct cairn_error *error)
{
    char address[CLIENT_ADDRESS_SIZE];

    if (config->bootstrap_count == CLIENT_BOOTSTRAP_MAX) {
        return error_set(error, ERR_INVALID, "bootstrap: more than %d addresses", CLIENT_BOOTSTRAP_MAX);
    }
    snprintf(address, CLIENT_ADDRESS_SIZE, "%.*s", (int)length, text);
    if (address_path(address) != NULL && strlen(address_path(address)) >= sizeof((struct sockaddr_un *)0)->sun_path) {
        return error_set(error, ERR_INVALID, "bootstrap: the path is too long for a socket; use a relative one");
    }
    if (address_path(address) == NULL && !address_valid(text, length)) {
        return error_set(error, ERR_INVALID,
                         "bootstrap: \"%.*s\" is not HOST:PORT with a port from 1 to 65535 (IPv6: [::1]:7400)",
                         (int)(length < 100 ? length : 100), text);
    }
    strcpy(config->bootstrap[config->bootstrap_count], address);
    config->bootstrap_count++;
    return 0;
}

static int bootstrap_parse(struct engine_config *config, const char *text, struct cairn_error *error)
{
    int rv;

    while (text != NULL && *text != '\0') {
        size_t length = strcspn(text, ", ");
        if (length > 0) {
            rv = bootstrap_add(config, text, length, error);
            if (rv != 0) {
                return rv;
            }
        }
        text += length + (text[length] != '\0');
    }
    if (config->bootstrap_count == 0) {
        return error_set(error, ERR_INVALID, "bootstrap: no address given, want HOST:PORT[,HOST:PORT...]");
    }
    return 0;
}

struct tls_options {
    int on;
    const char *paths[TLS_FILES];
};

/* *out stays NULL without TLS. */
static int tls_open(const struct tls_options *o, struct driver_tls **out, struct cairn_error *error)
{
    bool on = o->on || o->paths[TLS_TRUSTED] != NULL || o->paths[TLS_CERTIFICATE] != NULL || o->paths[TLS_KEY] != NULL;
    char errmsg[ERRMSG_SIZE];
    int rv = on ? driver_tls_new(o->paths, out, errmsg) : 0;

    return rv != 0 ? error_set(error, rv, "TLS: %s", errmsg) : 0;
}

static int leaders_init(struct leaders *l)
{
    return uv_mutex_init(&l->mutex) == 0 ? 0 : ERR_NOMEM;
}

static void leaders_close(struct leaders *l)
{
    protobuf_c_message_free_unpacked(l->answer, NULL);
    uv_mutex_destroy(&l->mutex);
}

int cairn_client_open(const char *bootstrap, const struct cairn_options *options, struct cairn_client **out,
                      struct cairn_error *error)
{
    return client_open_with_tokens(bootstrap, options, NULL, out, error);
}

int client_open_with_tokens(const char *bootstrap, const struct cairn_options *options, struct token_source *tokens,
                            struct cairn_client **out, struct cairn_error *error)
{
    struct cairn_client *client;
    struct credentials credentials = {.tokens = tokens, .mechanism = -1};
    struct engine_config config;
    struct tls_options tls = {0};
    int rv = ARGUMENTS("open client", error, {"bootstrap", bootstrap}, {"out", out});

    if (rv != 0) {
        return rv;
    }
    engine_config_init(&config);
    {
        const struct option_field fields[] = {
            {.name = "client_id", .kind = OPTION_TEXT, .target = &config.client_id},
            {.name = "client_rack", .kind = OPTION_TEXT, .target = &config.rack},
            {.name = "client.rack", .kind = OPTION_TEXT, .target = &config.rack}, /* Kafka's spelling */
            {.name = "tls", .kind = OPTION_CHOICE, .target = &tls.on, .choices = "false|true"},
            {.name = "tls_ca_file", .kind = OPTION_TEXT, .target = &tls.paths[TLS_TRUSTED]},
            {.name = "tls_cert_file", .kind = OPTION_TEXT, .target = &tls.paths[TLS_CERTIFICATE]},
            {.name = "tls_key_file", .kind = OPTION_TEXT, .target = &tls.paths[TLS_KEY]},
            {.name = "user", .kind = OPTION_TEXT, .target = &credentials.user},
            {.name = "password", .kind = OPTION_TEXT, .target = &credentials.password},
            {.name = "token", .kind = OPTION_TEXT, .target = &credentials.token},
            {.name = "token_file", .kind = OPTION_TEXT, .target = &credentials.token_file},
            {.name = "mechanism", .kind = OPTION_CHOICE, .target = &credentials.mechanism, .choices = LOGIN_MECHANISMS},
            {.name = "connect_timeout_ms",
             .kind = OPTION_U32,
             .target = &config.connect_timeout_ms,
             .min = 10,
             .max = 600000},
            {.name = "request_timeout_ms",
             .kind = OPTION_U32,
             .target = &config.request_timeout_ms,
             .min = 100,
             .max = 600000},
            {.name = "metadata_max_age_ms",
             .kind = OPTION_U32,
             .target = &config.metadata_max_age_ms,
             .min = 100,
             .max = 86400000},
        };
        rv = options_apply(options, fields, sizeof fields / sizeof fields[0], error);
    }
    if (rv != 0) {
        return rv;
    }
    if (config.rack != NULL && strlen(config.rack) > CLIENT_RACK_MAX) {
        return error_set(error, ERR_CONFIG, "option client_rack: \"%.40s...\" is too long, a rack has at most %d bytes",
                         config.rack, CLIENT_RACK_MAX);
    }
    config.bootstrap = malloc(CLIENT_BOOTSTRAP_MAX * sizeof config.bootstrap[0]);
    client = calloc(1, sizeof *client);
    if (client == NULL || config.bootstrap == NULL) {
        rv = error_set(error, ERR_NOMEM, "open client: out of memory");
        goto out;
    }
    rv = bootstrap_parse(&config, bootstrap, error);
    rv = rv != 0 ? rv : tls_open(&tls, &client->tls, error);
    credentials.encrypted = client->tls != NULL;
    rv = rv != 0 ? rv : credentials_open(&credentials, &config.login, error);
    if (rv != 0) {
        goto out;
    }
    client->request_timeout_ms = config.request_timeout_ms;
    rv = leaders_init(&client->leaders);
    if (rv != 0) {
        error_set(error, rv, "open client: %s", err_text(rv));
        goto out;
    }
    rv = driver_start(&client->driver, &config, client->tls, client_event);
    if (rv != 0) {
        leaders_close(&client->leaders);
        rv = error_set(error, rv, "open client: start its thread: %s", err_text(rv));
        goto out;
    }
    fork_guard_init(&client->fork);
    client->admin_socket = config.bootstrap_count == 1 && address_path(config.bootstrap[0]) != NULL;
    client->login = config.login;
    config.login = NULL;
    *out = client;
    client = NULL;
out:
    credentials_close(config.login);
    free(config.bootstrap);
    driver_tls_free(client != NULL ? client->tls : NULL);
    free(client);
    return rv;
}

int arguments_check(const char *what, const struct argument *arguments, struct cairn_error *error)
{
    for (; arguments->name != NULL; arguments++) {
        if (arguments->value == NULL) {
            return error_set(error, ERR_INVALID, "%s: the argument %s is NULL", what, arguments->name);
        }
    }
    return 0;
}

int client_check(const struct cairn_client *client, const char *what, struct cairn_error *error)
{
    if (client == NULL) {
        return error_set(error, ERR_INVALID, "%s: the client, producer or consumer is NULL: was it opened?", what);
    }
    if (__builtin_expect(fork_guard_forked(&client->fork), 0)) {
        return error_set(error, ERR_INVALID,
                         "%s: the client was opened before fork() and works in the parent only: open one here", what);
    }
    return 0;
}

int client_check_waits(struct cairn_client *client, const char *what, struct cairn_error *error)
{
    int rv = client_check(client, what, error);

    if (rv == 0 && driver_on_loop(&client->driver)) {
        rv = error_set(error, ERR_INVALID, "%s: not allowed in a callback on the client's background thread", what);
    }
    return rv;
}

int client_check_cluster(const struct cairn_client *client, struct cairn_error *error)
{
    const struct bootstrap *b = &client->driver.engine.bootstrap;

    return b->has_conflict ? error_set(error, ERR_CLUSTER_MISMATCH, "%s", b->conflict) : 0;
}

int cairn_client_close(struct cairn_client *client)
{
    int rv = client != NULL ? client_check_waits(client, "close client", NULL) : 0;

    if (client == NULL || rv != 0) {
        return rv;
    }
    if (atomic_load(&client->users) > 0) {
        return ERR_BUSY;
    }
    driver_stop(&client->driver);
    driver_tls_free(client->tls);
    leaders_close(&client->leaders);
    if (client->login != NULL && client->login->tokens != NULL && client->login->tokens->close != NULL) {
        client->login->tokens->close(client->login->tokens);
    }
    credentials_close(client->login);
    fork_guard_close(&client->fork);
    free(client);
    return 0;
}
