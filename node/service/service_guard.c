/* The settings and secrets by which this node decides who comes in. */
#include "node/service/service_guard.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/service_check.h"
#include "node/service/service_console.h"
#include "proto/auth/jwt.h"

#define KEYS_FILE_MAX_BYTES (256u << 10)
#define KEYS_FRESH_MS 1000

struct service_guard *service_guard_new(struct service *s)
{
    struct service_guard *g = calloc(1, sizeof *g);

    if (g == NULL || (g->topic = audit_topic_new(s)) == NULL) {
        free(g);
        return NULL;
    }
    g->service = s;
    timer_init(&g->audit_timer, audit_flush);
    return g;
}

void service_secure(struct service *s, const struct service_security *params)
{
    s->guard->params = *params;
    (void)guard_keys(s); /* a file that is wrong is logged at the start */
}

void service_guard_end(struct service_guard *g)
{
    audit_flush(&g->audit_timer);
}

void service_guard_free(struct service_guard *g)
{
    audit_free(g);
    audit_topic_free(g->topic);
    missing_free(g);
    quota_free(g);
    jwt_keys_free(g->keys);
    explicit_bzero(g, sizeof *g);
    free(g);
}

enum guard_authentication guard_authentication(const struct service *s, const char *listener)
{
    const char *value = cluster_config_of(service_metadata(s), CLUSTER_CONFIG_LISTENER_AUTHENTICATION, listener,
                                          CLUSTER_CONFIG_AUTHENTICATION);
    value = cluster_listener_guarded(s->cluster, listener) ? "required" : value;
    value = strcmp(listener, SERVICE_CONSOLE_LISTENER) == 0 ? "required" : value;
    return strcmp(value, "off") == 0        ? AUTHENTICATION_OFF
           : strcmp(value, "optional") == 0 ? AUTHENTICATION_OPTIONAL
                                            : AUTHENTICATION_REQUIRED;
}

enum guard_authorization guard_authorization(const struct service *s, const char *listener)
{
    const char *value = cluster_config_of(service_metadata(s), CLUSTER_CONFIG_LISTENER_AUTHORIZATION, listener,
                                          CLUSTER_CONFIG_AUTHORIZATION);
    value = strcmp(listener, SERVICE_CONSOLE_LISTENER) == 0 ? "enforce" : value;
    return strcmp(value, "off") == 0      ? AUTHORIZATION_OFF
           : strcmp(value, "report") == 0 ? AUTHORIZATION_REPORT
                                          : AUTHORIZATION_ENFORCE;
}

/* The environment's numbers alone could be guessed, and a simulation has no other source. */
int guard_random(struct service *s, uint8_t out[GUARD_DIGEST_SIZE])
{
    const uint64_t unique[] = {++s->guard->randoms, env_random(s->env)};
    return scram_hmac(SCRAM_SHA_256, s->guard->params.secret, unique, sizeof unique, out);
}

bool guard_is_first_admin(const struct service *s, const char *user)
{
    const struct access *a = service_access_state(s);

    return user[0] != '\0' && strcmp(user, s->guard->params.admin) == 0 && a->tables[ACCESS_ADMINS].n == 0 &&
           access_credential(a, user, SCRAM_SHA_256) == NULL && access_credential(a, user, SCRAM_SHA_512) == NULL;
}

bool service_has_users(const struct service *s)
{
    const struct access *a = service_access_state(s);

    return a->tables[ACCESS_CREDENTIALS].n + a->tables[ACCESS_ADMINS].n > 0 || s->guard->params.admin[0] != '\0' ||
           s->guard->params.oauth_keys_file != NULL;
}

bool guard_verifier(const struct service *s, const char *user, enum scram_hash hash, struct scram_verifier *v)
{
    const Credential *c = access_credential(service_access_state(s), user, hash);

    if (c != NULL) {
        scram_from_credential(c, v);
        return true;
    }
    if (guard_is_first_admin(s, user) && s->guard->params.admin_verifier.hash == hash) {
        *v = s->guard->params.admin_verifier;
        return true;
    }
    return false;
}

static int read_keys(struct env *env, const char *path, struct jwt_keys **keys, char *errmsg)
{
    char *text = malloc(KEYS_FILE_MAX_BYTES);
    struct env_file *file;
    size_t size = 0;
    int rv = text == NULL ? ERR_NOMEM : env_file_open(env, path, ENV_OPEN_READ, &file);

    if (rv == 0) {
        rv = env_file_read(env, file, text, KEYS_FILE_MAX_BYTES, 0, &size);
        env_file_close(env, file);
    }
    if (rv == 0) {
        rv = jwt_keys_new(text, size, keys, errmsg);
    } else {
        snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(rv));
    }
    free(text);
    return rv;
}

/* The file is small and read at most once a second, so the loop reads it. */
const struct jwt_keys *guard_keys(struct service *s)
{
    struct service_guard *g = s->guard;
    char errmsg[ERRMSG_SIZE] = "";
    char quoted[2 * ERRMSG_SIZE];
    struct jwt_keys *keys = NULL;

    if (g->params.oauth_keys_file == NULL || env_now_ms(s->env) < g->keys_again_ms) {
        return g->keys;
    }
    g->keys_again_ms = env_now_ms(s->env) + KEYS_FRESH_MS;
    if (read_keys(s->env, g->params.oauth_keys_file, &keys, errmsg) == 0) {
        jwt_keys_free(g->keys);
        g->keys = keys;
    } else if (strcmp(errmsg, g->keys_error) != 0) {
        log_event(s->env->logger, LOG_ERROR, "oauth_keys_refused", "file=%s reason=%s old_keys_stay=%s",
                  g->params.oauth_keys_file, log_quote(quoted, sizeof quoted, errmsg),
                  g->keys != NULL ? "true" : "false");
    }
    memcpy(g->keys_error, errmsg, sizeof errmsg);
    return g->keys;
}

void check_oauth_keys(struct check *c)
{
    const char *error = c->service->guard->keys_error;

    (void)guard_keys(c->service);
    if (error[0] != '\0') {
        check_add(c, CHECK_WARNING, "oauth_keys_refused", "put the issuer's keys (JWKS) into the file",
                  "node %u cannot use its oauth.keys.file: %s", service_self(c->service), error);
    }
}
