#include "client/cli/login/token_sources.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/cli/login/refresher.h"
#include "client/cli/login/saved_login.h"
#include "client/cli/login/token_command.h"
#include "client/cli/output/ui.h"
#include "client/src/client.h"
#include "client/src/client_tokens.h"
#include "proto/auth/jwks.h"
#include "proto/auth/oauth_client.h"

#define RETRY_MS 4000         /* after a renewal has failed */
#define COMMAND_PAUSE_MS 1000 /* between two runs of token_command */
/* While a saved token is valid, a provider that hangs may delay one command by this much, and then none for a while. */
#define EARLY_TIMEOUT_MS 2000
#define EARLY_PAUSE_MS 30000

struct source {
    struct token_source base;
    /* The last renewal. Each connection asks for a token, so a failure is not repeated for each. */
    int error;
    char errmsg[ERRMSG_SIZE];
    uint64_t retry_ns;
    bool is_open;    /* the client runs */
    bool has_warned; /* of this outage of the provider */
    /* of a saved login */
    char path[PATH_MAX];
    bool is_hurried; /* --timeout has no room for an early refresh */
    /* of a command */
    char *command;
    uint32_t timeout_ms;
    char *token;
    int64_t refresh_ms;
    int64_t expires_ms;
};

static struct source *source_of(struct token_source *base)
{
    return container_of(base, struct source, base);
}

static void source_close(struct token_source *base)
{
    struct source *s = source_of(base);

    oauth_secret_free(s->token);
    free(s->command);
    free(s);
}

static void note_renewal(struct source *s, int error)
{
    s->error = error;
    s->retry_ns = error != 0 ? clock_ns() + RETRY_MS * 1000000ULL : 0;
    s->has_warned = s->has_warned && error != 0;
    for (char *at = s->errmsg; *at != '\0'; at++) { /* it quotes the provider, and is printed in many places */
        *at = (char)(*at >= ' ' && *at <= '~' ? *at : '?');
    }
}

/* ---- token_command ---- */

static int get_from_command(struct token_source *base, const uint8_t *cluster_id, char *token, char *errmsg)
{
    struct source *s = source_of(base);

    if (wall_clock_ms() >= s->refresh_ms && clock_ns() >= s->retry_ns) {
        char *fresh;

        note_renewal(s, token_command_run(s->command, s->timeout_ms, &fresh, s->errmsg));
        if (s->error == 0) {
            int64_t now_ms = wall_clock_ms();

            oauth_secret_free(s->token);
            s->token = fresh;
            s->expires_ms = oauth_token_expires_ms(fresh);
            s->refresh_ms = now_ms + MAX((s->expires_ms - now_ms) / 2, COMMAND_PAUSE_MS);
        }
    }
    if (s->error != 0 && wall_clock_ms() >= s->expires_ms) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "%s", s->errmsg);
        return ERR_AUTHENTICATION;
    }
    (void)snprintf(token, SASL_TOKEN_MAX + 1, "%s", s->token);
    return 0;
}

/* ---- a saved login ---- */

static bool has_passed(const json_t *login, const char *member)
{
    return wall_clock_ms() >= json_integer_value(json_object_get(login, member));
}

static bool is_due(const json_t *login)
{
    return has_passed(login, "refresh_ms") || has_passed(login, "expires_ms");
}

/* Another command may have refreshed the login, or removed it, before this one got the lock. @is_early: the command can
 * go on with the token that it has. */
static int refresh(const char *path, bool is_early, char *errmsg)
{
    json_t *login;
    int lock;
    int rv = saved_login_lock(path, is_early ? 0 : 2 * OAUTH_TIMEOUT_MS, &lock, errmsg);

    if (rv != 0) {
        return is_early && rv == ERR_BUSY ? 0 : rv;
    }
    rv = saved_login_read(path, &login, errmsg);
    if (rv == 0 && is_due(login)) {
        if (is_early) { /* this stays unless the refresh succeeds */
            json_object_set_new(login, "refresh_ms", json_integer(wall_clock_ms() + EARLY_PAUSE_MS));
        }
        rv = saved_login_write(path, login, errmsg); /* do not spend the refresh token if its successor has no room */
        if (rv == 0) {
            rv = refresher_run(path, lock, is_early ? EARLY_TIMEOUT_MS : OAUTH_TIMEOUT_MS, errmsg);
        }
    }
    json_decref(login);
    (void)close(lock);
    return rv;
}

static int check_cluster(const json_t *login, const uint8_t *cluster_id, char *errmsg)
{
    static const uint8_t none[CAIRN_ID_SIZE];
    char id[37];

    if (cluster_id == NULL) {
        return 0;
    }
    if (memcmp(cluster_id, none, sizeof none) == 0) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the node has not joined a cluster, so it gets no token");
        return ERR_BUSY;
    }
    id_text(cluster_id, id);
    if (!jwks_says(login, "cluster_id", id)) {
        (void)snprintf(errmsg, ERRMSG_SIZE,
                       "the saved login is for another cluster that had this address: run \"cairn login\" or "
                       "\"cairn logout\"");
        return ERR_AUTHENTICATION;
    }
    return 0;
}

static int report_expiry(struct source *s, char *errmsg)
{
    if (s->error == ERR_AUTHENTICATION) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the login has expired: run \"cairn login\" (%.180s)", s->errmsg);
        return ERR_AUTHENTICATION;
    }
    (void)snprintf(errmsg, ERRMSG_SIZE, "the token has expired, and cannot be refreshed now: %.180s", s->errmsg);
    if (s->is_open && !s->has_warned) { /* a consumer waits for this without an error */
        (void)fprintf(stderr, "cairn: warning: %s\n", errmsg);
        s->has_warned = true;
    }
    return ERR_BUSY;
}

/* It reads the file each time, and so follows `cairn login` and `cairn logout` in other terminals. */
static int get_from_login(struct token_source *base, const uint8_t *cluster_id, char *token, char *errmsg)
{
    struct source *s = source_of(base);
    json_t *login;
    int rv = saved_login_read(s->path, &login, errmsg);
    bool is_early = wall_clock_ms() + EARLY_TIMEOUT_MS < json_integer_value(json_object_get(login, "expires_ms"));

    if (rv == 0 && is_due(login) && clock_ns() >= s->retry_ns && !(is_early && s->is_hurried)) {
        json_decref(login);
        note_renewal(s, refresh(s->path, is_early, s->errmsg));
        rv = saved_login_read(s->path, &login, errmsg);
    }
    if (rv == ERR_NOT_FOUND) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the login was removed: run \"cairn login\"");
    }
    if (rv != 0) {
        return ERR_AUTHENTICATION;
    }
    rv = check_cluster(login, cluster_id, errmsg);
    if (rv == 0 && s->error != 0 && has_passed(login, "expires_ms")) {
        rv = report_expiry(s, errmsg);
    }
    if (rv == 0) {
        (void)snprintf(token, SASL_TOKEN_MAX + 1, "%s", jwks_text(login, "access_token"));
    }
    json_decref(login);
    return rv;
}

static void use_saved_tls(const char *path, struct cairn_options *options)
{
    char errmsg[ERRMSG_SIZE];
    json_t *login;

    if (saved_login_read(path, &login, errmsg) == 0 && json_is_true(json_object_get(login, "tls"))) {
        (void)cairn_options_set(options, "tls", "true");
        if (options_get(options, "tls_ca_file") == NULL && !jwks_says(login, "tls_ca_file", "")) {
            (void)cairn_options_set(options, "tls_ca_file", jwks_text(login, "tls_ca_file"));
        }
    }
    json_decref(login);
}

/* ---- choosing ---- */

const char *token_sources_own_credentials(const struct cairn_options *options)
{
    static const char *const names[] = {"user", "password", "token", "token_file", TOKEN_COMMAND_OPTION};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (options_get(options, names[i]) != NULL) {
            return names[i];
        }
    }
    return NULL;
}

/* The first token is fetched before --timeout begins, and its failure is reported without a detour. */
static int open_with(struct source *s, struct cli *cli, const struct cairn_options *options, struct cairn_error *error)
{
    char *token = calloc(1, SASL_TOKEN_MAX + 1);
    char errmsg[ERRMSG_SIZE] = "out of memory";
    int rv = token != NULL ? s->base.get(&s->base, NULL, token, errmsg) : ERR_NOMEM;

    oauth_secret_free(token);
    if (rv != 0) {
        return error_set(error, rv, "%s", errmsg);
    }
    s->is_open = true;
    return client_open_with_tokens(cli->bootstrap, options, &s->base, &cli->client, error);
}

int token_sources_open_client(struct cli *cli, struct cairn_options *options, struct cairn_error *error)
{
    struct source *s = calloc(1, sizeof *s);

    if (s == NULL) {
        return error_set(error, ERR_NOMEM, "out of memory");
    }
    s->command = options_take(options, TOKEN_COMMAND_OPTION);
    s->timeout_ms = MAX(cli->timeout_ms, TOKEN_COMMAND_TIMEOUT_MS);
    const char *own = token_sources_own_credentials(options);
    if (s->command != NULL && own != NULL) {
        source_close(&s->base);
        return error_set(error, ERR_CONFIG, "the profile has both token_command and %s: remove one", own);
    }
    if (s->command != NULL) {
        s->base = (struct token_source){get_from_command, source_close, TOKEN_COMMAND_OPTION};
    } else if (own == NULL && saved_login_find(cli->bootstrap, s->path)) {
        s->base = (struct token_source){get_from_login, source_close, "cairn login"};
        s->is_hurried = cli->timeout_ms <= EARLY_TIMEOUT_MS;
        use_saved_tls(s->path, options);
    } else {
        source_close(&s->base);
        return cairn_client_open(cli->bootstrap, options, &cli->client, error);
    }
    int rv = open_with(s, cli, options, error);
    if (rv != 0) {
        source_close(&s->base);
    }
    return rv;
}
