/* cairn login, cairn logout */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/cli/cli.h"
#include "client/cli/commands/commands.h"
#include "client/cli/login/provider.h"
#include "client/cli/login/saved_login.h"
#include "client/cli/login/token_sources.h"
#include "client/cli/output/json.h"
#include "client/cli/profiles/profiles.h"
#include "client/src/admin_call.h"
#include "client/src/client_tokens.h"
#include "proto/auth/host.h"
#include "proto/auth/jwks.h"
#include "proto/auth/jwt.h"
#include "proto/native/access.pb-c.h"

#define FIRST_PROBE_MS 1000
#define LOCK_WAIT_MS (PROVIDER_REFRESH_TIMEOUT_MS + 5000) /* a refresh may be under way in the background */

typedef Cairn__Native__WhoamiResponse Whoami;

struct login_args {
    const char *ca_file;
    const char *provider_ca_file;
};

static const struct arg login_table[] = {
    {"ca-file", 0, ARG_TEXT, offsetof(struct login_args, ca_file), "FILE",
     "the CA certificates that verify the nodes (the profile's tls_ca_file, else the system's)"},
    {"provider-ca-file", 0, ARG_TEXT, offsetof(struct login_args, provider_ca_file), "FILE",
     "the CA certificates that verify the identity provider (the system's)"},
    {0},
};

static int fail(int code, const char *what, const char *why)
{
    struct cairn_error error;

    (void)error_set(&error, code, "%s: %s", what, why);
    return cli_fail(&error);
}

/* ---- the cluster ---- */

/* Replaces cli->client by one with @options. */
static int ask_whoami(struct cli *cli, const struct cairn_options *options, uint32_t timeout_ms, Whoami **out,
                      struct cairn_error *error)
{
    Cairn__Native__WhoamiRequest request = CAIRN__NATIVE__WHOAMI_REQUEST__INIT;

    (void)cairn_client_close(cli->client);
    cli->client = NULL;
    *out = NULL;
    int rv = cairn_client_open(cli->bootstrap, options, &cli->client, error);
    return rv != 0 ? rv : admin_ask(cli->client, &request, timeout_ms, "log in", (void *)out, error);
}

static bool is_this_machine(const json_t *addresses)
{
    for (size_t i = 0; i < json_array_size(addresses); i++) {
        const char *address = json_string_value(json_array_get(addresses, i));

        if (!host_is_loopback(address) && strncmp(address, "localhost:", strlen("localhost:")) != 0) {
            return false;
        }
    }
    return true;
}

/* Tokens leave this machine only with TLS. A listener on this machine may have it or not, so both are tried. */
static int ask_for_provider(struct cli *cli, struct cairn_options *options, json_t *login, Whoami **out)
{
    const char *tls = options_get(options, "tls");
    bool needs_tls = (tls != NULL && strcmp(tls, "false") != 0) || options_get(options, "tls_ca_file") != NULL ||
                     options_get(options, "tls_cert_file") != NULL ||
                     !is_this_machine(json_object_get(login, "addresses"));
    bool uses_tls = needs_tls;
    struct cairn_error errors[2] = {0}; /* without and with TLS */

    cli_answered(cli);
    for (uint32_t probe_ms = FIRST_PROBE_MS;; probe_ms += probe_ms / 2) {
        uint32_t left_ms = cli_left_ms(cli);

        (void)cairn_options_set(options, "tls", uses_tls ? "true" : "false");
        int rv = ask_whoami(cli, options, needs_tls ? left_ms : MIN(probe_ms, left_ms), out, &errors[uses_tls]);
        if (rv == 0) {
            json_object_set_new(login, "tls", json_boolean(uses_tls));
            return EXIT_OK;
        }
        if (needs_tls || rv != ERR_TIMEOUT || left_ms <= probe_ms) {
            break;
        }
        uses_tls = !uses_tls;
    }
    if (errors[!uses_tls].code != 0) {
        (void)fprintf(stderr, "cairn: warning: %s TLS: %s\n", uses_tls ? "without" : "with",
                      escaped(errors[!uses_tls].text));
    }
    if (errors[true].code == ERR_TIMEOUT && strstr(errors[true].text, "TLS") != NULL) {
        cli_warn_on_stderr("a login from another machine needs a listener with TLS; for a private CA, add --ca-file");
    }
    return cli_fail(&errors[uses_tls]);
}

static int take_provider(const Whoami *who, json_t *login)
{
    char id[37];

    if (who->login_client_id[0] == '\0') {
        return fail(ERR_AUTHENTICATION, "log in",
                    "the node has no oauth.login.client.id; without it, put a password, token_file or token_command "
                    "into a profile (cairn profile create --help)");
    }
    if (!who->authenticates) {
        return fail(ERR_AUTHENTICATION, "log in",
                    "this listener authenticates nobody: an administrator must set the config authentication to "
                    "optional or required");
    }
    if (who->cluster_id.len != CAIRN_ID_SIZE) {
        return fail(ERR_MALFORMED, "log in", "the node sends no cluster id");
    }
    id_text(who->cluster_id.data, id);
    json_object_set_new(login, "cluster_id", json_string(id));
    json_object_set_new(login, "issuer", json_string(who->login_issuer));
    json_object_set_new(login, "client_id", json_string(who->login_client_id));
    json_object_set_new(login, "scope", json_string(who->login_scope));
    return EXIT_OK;
}

/* Only a token that the cluster accepts is saved. It then also counts for the addresses of the other nodes. */
static int verify(struct cli *cli, struct cairn_options *options, json_t *login, Whoami **out)
{
    struct cairn_cluster_status *status;
    struct cairn_error error;

    cli_answered(cli);
    if (cairn_options_set(options, "token", jwks_text(login, "access_token")) != 0) {
        return fail(ERR_NOMEM, "log in", err_text(ERR_NOMEM));
    }
    if (ask_whoami(cli, options, cli_left_ms(cli), out, &error) != 0 ||
        cairn_admin_cluster_status(cli->client, cli_left_ms(cli), &status, &error) != 0) {
        if (error.code == ERR_AUTHENTICATION) {
            cli_warn_on_stderr("the provider has issued a token, but the cluster refuses it: compare their settings");
        }
        return cli_fail(&error);
    }
    for (size_t i = 0; i < status->node_count; i++) {
        if (!jwks_lists(login, "addresses", status->nodes[i].address)) {
            json_array_append_new(json_object_get(login, "addresses"), json_string(status->nodes[i].address));
        }
    }
    cairn_cluster_status_free(status);
    cli_limit(0);
    return EXIT_OK;
}

/* ---- the provider ---- */

static int await_user(json_t *login, struct device_grant *grant, char *errmsg)
{
    while (wall_clock_ms() < grant->expires_ms) {
        (void)poll(NULL, 0, (int)grant->interval_ms);
        int rv = provider_poll_device(login, grant, errmsg);
        if (rv != ERR_BUSY) {
            return rv;
        }
        if (errmsg[0] != '\0') {
            (void)fprintf(stderr, "cairn: warning: %s\n", escaped(errmsg));
        }
    }
    (void)snprintf(errmsg, ERRMSG_SIZE, "the code has expired: run \"cairn login\" again");
    return ERR_AUTHENTICATION;
}

static int run_device_flow(struct cli *cli, const Whoami *who, json_t *login)
{
    struct device_grant grant = {0};
    char errmsg[ERRMSG_SIZE];

    cli_limit(0); /* each request has its own time limit, and the user has the code's */
    (void)fprintf(stderr, "Logging in to %s with %s\n", escaped(cli->cluster), escaped(who->login_issuer));
    int rv = provider_discover(login, errmsg);
    if (rv == 0) {
        rv = provider_begin_device(login, who->login_audience, &grant, errmsg);
    }
    if (rv == 0) {
        (void)fprintf(stderr, "Open this page in a browser, on any machine:\n\n  %s\n\nEnter or confirm the code %s\n",
                      escaped(grant.url), escaped(grant.user_code));
        rv = await_user(login, &grant, errmsg);
    }
    json_decref(grant.response);
    if (rv == ERR_BUSY && strstr(errmsg, "certificate") != NULL) {
        cli_warn_on_stderr("if the provider has a private CA, add --provider-ca-file");
    }
    return rv == 0 ? EXIT_OK : fail(rv, "log in", errmsg);
}

/* ---- the file ---- */

/* Removes the file. *@login is what it had, or NULL if that cannot be read. */
static int take_saved(const char *path, json_t **login, char *errmsg)
{
    int lock;
    int rv = saved_login_lock(path, LOCK_WAIT_MS, &lock, errmsg);

    *login = NULL;
    if (rv == 0) {
        *login = json_load_file(path, 0, NULL);
        rv = saved_login_remove(path, errmsg);
        (void)close(lock);
    }
    return rv;
}

/* Returns whether no refresh token of @login is left at the provider. @which begins the warning. */
static bool revoke_tokens(const json_t *login, const char *which)
{
    char errmsg[ERRMSG_SIZE] = "the saved login was damaged";

    if (login != NULL && (jwks_says(login, "refresh_token", "") || provider_revoke(login, errmsg) == 0)) {
        return true;
    }
    (void)fprintf(stderr,
                  "cairn: warning: %s are deleted here, but not revoked: %s. To revoke them, end the session at the "
                  "provider\n",
                  which, escaped(errmsg));
    return false;
}

/* Keycloak revokes all tokens that a client has from one session in the browser, which the claim sid names. */
static bool shares_session(const json_t *older, const json_t *login)
{
    const char *tokens[] = {jwks_text(older, "access_token"), jwks_text(login, "access_token")};
    json_t *claims[] = {jwt_unverified_claims(tokens[0], strlen(tokens[0])),
                        jwt_unverified_claims(tokens[1], strlen(tokens[1]))};
    bool is_shared = !jwks_says(claims[0], "sid", "") && jwks_says(claims[0], "sid", jwks_text(claims[1], "sid"));

    json_decref(claims[0]);
    json_decref(claims[1]);
    return (is_shared && jwks_says(older, "client_id", jwks_text(login, "client_id"))) ||
           jwks_says(older, "refresh_token", jwks_text(login, "refresh_token"));
}

/* A cluster has one login. An older one that was made through another address would otherwise stay in use there. */
static int remove_older(const char *cluster_id, json_t *replaced, char *errmsg)
{
    char path[PATH_MAX];
    int rv = 0;

    while (rv == 0 && saved_login_find_cluster(cluster_id, path)) {
        json_t *older;

        rv = take_saved(path, &older, errmsg);
        json_array_append_new(replaced, older);
    }
    return rv;
}

static int save(const char *path, const json_t *login)
{
    char errmsg[ERRMSG_SIZE];
    json_t *replaced = json_array();
    int lock;
    int rv = remove_older(jwks_text(login, "cluster_id"), replaced, errmsg);

    if (rv == 0) {
        rv = saved_login_lock(path, LOCK_WAIT_MS, &lock, errmsg);
    }
    if (rv == 0) {
        json_array_append_new(replaced, json_load_file(path, 0, NULL)); /* of a cluster that had this address */
        rv = saved_login_write(path, login, errmsg);
        (void)close(lock);
    }
    for (size_t i = 0; rv == 0 && i < json_array_size(replaced); i++) {
        if (!shares_session(json_array_get(replaced, i), login)) {
            (void)revoke_tokens(json_array_get(replaced, i), "the tokens of the previous login");
        }
    }
    json_decref(replaced);
    return rv == 0 ? EXIT_OK : fail(rv, "save the login", errmsg);
}

/* ---- login ---- */

/* The path becomes absolute, because the login is used in other directories. @given may be NULL. */
static int take_file(json_t *login, const char *member, const char *given)
{
    char path[PATH_MAX];

    if (given != NULL && (realpath(given, path) == NULL || access(path, R_OK) != 0)) {
        return fail(ERR_CONFIG, given, strerror(errno));
    }
    if (given != NULL && json_object_set_new(login, member, json_string(path)) != 0) {
        return fail(ERR_CONFIG, given, "the path is not UTF-8");
    }
    return EXIT_OK;
}

static int prepare(struct cli *cli, const struct login_args *args, struct cairn_options *options, json_t *login)
{
    const char *own = token_sources_own_credentials(options);

    if (own != NULL) {
        return cli_usage(cli->command, "the profile %s has the option %s, so it would not use a login: remove that",
                         cli->profile_used, own);
    }
    if (strstr(cli->bootstrap, "unix:") == cli->bootstrap) {
        return cli_usage(cli->command, "the admin socket needs no login: give --bootstrap HOST:PORT");
    }
    if (args->ca_file != NULL) {
        (void)cairn_options_set(options, "tls_ca_file", args->ca_file);
    }
    json_object_set_new(login, "addresses", saved_login_addresses(cli->bootstrap));
    int rv = take_file(login, "tls_ca_file", options_get(options, "tls_ca_file"));
    return rv != EXIT_OK ? rv : take_file(login, "provider_ca_file", args->provider_ca_file);
}

static void print_login(const struct cli *cli, const Whoami *who, const json_t *login)
{
    if (jwks_says(login, "refresh_token", "")) {
        cli_warn_on_stderr("the provider has issued no refresh token, so the login ends when its token expires: "
                           "check oauth.login.scope on the nodes");
    }
    if (who->login_warning[0] != '\0') {
        (void)fprintf(stderr, "cairn: warning: %s\n", escaped(who->login_warning));
    }
    if (cli->json) {
        json_t *document = json_pack("{s:b, s:s}", "logged_in", true, "issuer", jwks_text(login, "issuer"));

        json_text_set(document, "user", who->user);
        json_print(document);
    } else {
        printf("Logged in as %s. To see your roles: cairn whoami\n", escaped(who->user));
    }
}

static int log_in(struct cli *cli, const struct login_args *args, struct cairn_options *options, json_t *login)
{
    Whoami *anonymous = NULL;
    Whoami *who = NULL;
    char path[PATH_MAX];

    if (!saved_login_path(cli->bootstrap, path)) {
        return cli_usage(cli->command, "HOME is not set, so there is no place for the login");
    }
    int rv = prepare(cli, args, options, login);
    if (rv == EXIT_OK) {
        rv = ask_for_provider(cli, options, login, &anonymous);
    }
    if (rv == EXIT_OK) {
        rv = take_provider(anonymous, login);
    }
    if (rv == EXIT_OK) {
        rv = run_device_flow(cli, anonymous, login);
    }
    if (rv == EXIT_OK) {
        rv = verify(cli, options, login, &who);
    }
    if (rv == EXIT_OK) {
        rv = save(path, login);
    }
    if (rv == EXIT_OK) {
        print_login(cli, who, login);
    }
    message_free(anonymous);
    message_free(who);
    return rv;
}

static int run_login(struct cli *cli, const struct command *command, int argc, char **argv)
{
    struct login_args args = {0};
    int operands;
    int rv = cli_parse(cli, command, argc, argv, &args, &operands);

    if (rv >= 0) {
        return rv;
    }
    struct cairn_options *options = cairn_options_new();
    json_t *login = json_object();

    rv = profile_read(cli, options);
    if (rv == EXIT_OK) {
        profiles_choose_cluster(cli);
        rv = log_in(cli, &args, options, login);
    }
    json_decref(login);
    cairn_options_free(options);
    return rv;
}

/* ---- logout ---- */

/* The user may have logged in with another name of the same node. */
static void name_saved_logins(void)
{
    json_t *addresses = saved_login_list();

    for (size_t i = 0; i < json_array_size(addresses); i++) {
        (void)fprintf(stderr, "cairn: another login is saved. To end it: cairn logout --bootstrap %s\n",
                      escaped(json_string_value(json_array_get(addresses, i))));
    }
    json_decref(addresses);
}

static int run_logout(struct cli *cli, const struct command *command, int argc, char **argv)
{
    char errmsg[ERRMSG_SIZE];
    char path[PATH_MAX];
    bool was_logged_in = false;
    bool is_revoked = true;
    int operands;
    int rv = cli_parse(cli, command, argc, argv, NULL, &operands);

    if (rv >= 0) {
        return rv;
    }
    struct cairn_options *options = cairn_options_new();
    rv = profile_read(cli, options);
    cairn_options_free(options);
    if (rv != EXIT_OK) {
        return rv;
    }
    profiles_choose_cluster(cli);
    while (saved_login_find(cli->bootstrap, path)) {
        json_t *login;

        rv = take_saved(path, &login, errmsg);
        is_revoked = rv == 0 && revoke_tokens(login, "the tokens") && is_revoked;
        json_decref(login);
        if (rv != 0) {
            return fail(rv, "log out", errmsg);
        }
        was_logged_in = true;
    }
    if (!was_logged_in) {
        name_saved_logins();
    }
    if (cli->json) {
        json_print(json_pack("{s:b, s:b}", "logged_out", was_logged_in, "revoked", was_logged_in && is_revoked));
    } else {
        printf(was_logged_in ? "Logged out of %s.\n" : "There is no saved login for %s.\n", escaped(cli->cluster));
    }
    return EXIT_OK;
}

const struct command command_login = {
    .name = "login",
    .summary = "Log in to a cluster with single sign-on, in a browser",
    .examples = "  cairn login\n  cairn login --bootstrap node1:7400 --ca-file ca.crt\n",
    .notes =
        "It uses the OAuth device flow, and needs oauth.login.client.id on the nodes. The tokens and the TLS settings "
        "are saved in ~/.config/cairn/logins. Later commands use and refresh them, but only for this cluster's "
        "addresses, and only if their profile has no user, password or token. For other providers, a profile "
        "can have token_command, a shell command that prints a token, or token_file.",
    .args = login_table,
    .run = run_login,
};

const struct command command_logout = {
    .name = "logout",
    .summary = "Delete the saved login for a cluster, and revoke it at the provider",
    .examples = "  cairn logout\n  cairn logout --bootstrap node1:7400\n",
    .notes = "Commands that are running go on until their token is due for renewal. The browser's session at the "
             "provider may remain.",
    .run = run_logout,
};
