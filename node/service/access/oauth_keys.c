#include "node/service/access/oauth_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/service/service_guard.h"
#include "proto/auth/jwks.h"
#include "proto/base/http_policy.h"
#include "proto/base/text.h"

#define FILE_INTERVAL_MS 1000

/* Messages name the setting and never the URL, which may contain a password. */
const char *oauth_keys_setting(const struct oauth_keys *k)
{
    if (k->is_discovered) {
        return "jwks_uri";
    }
    if (k->params->prefix != NULL) {
        return k->params->jwks_url != NULL ? "oauth.services.jwks.url" : "oauth.services.keys.file";
    }
    return k->params->jwks_url != NULL ? "sasl.oauthbearer.jwks.endpoint.url" : "oauth.keys.file";
}

/* libcurl's texts contain durations, so for a URL only the first failure of an outage is logged. */
static void fail(struct oauth_keys *k, const char *error)
{
    bool is_file = k->started == 0;
    char quoted[2 * ERRMSG_SIZE];

    if (is_file ? strcmp(error, k->error) != 0 : k->failures == 0) {
        log_event(k->env->logger, LOG_ERROR, "oauth_keys_refused", "%s=%s reason=%s old_keys_stay=%s",
                  is_file ? "file" : "setting", is_file ? k->params->keys_file : oauth_keys_setting(k),
                  log_quote(quoted, sizeof quoted, error), k->set != NULL ? "true" : "false");
    }
    snprintf(k->error, sizeof k->error, "%s", error);
}

static void install(struct oauth_keys *k, const char *text, size_t size)
{
    char errmsg[ERRMSG_SIZE];
    char quoted[2 * ERRMSG_SIZE];
    uint8_t digest[SHA256_SIZE];
    struct jwks *set;

    sha256_of(text, size, digest);
    if (k->error[0] == '\0' && memcmp(digest, k->digest, sizeof digest) == 0) {
        return;
    }
    if (jwks_new(text, size, &set, errmsg) != 0) {
        fail(k, errmsg);
        return;
    }
    jwks_free(k->set);
    k->set = set;
    k->error[0] = '\0';
    memcpy(k->digest, digest, sizeof digest);
    log_event(k->env->logger, LOG_INFO, "oauth_keys_loaded", "keys=%u", set->n);
    if (set->n_skipped > 0) {
        log_event(k->env->logger, LOG_WARN, "oauth_keys_skipped", "count=%u reason=%s", set->n_skipped,
                  log_quote(quoted, sizeof quoted, set->skipped));
    }
}

/* ---- from a file ------------------------------------------------------------------------------------------------- */

int oauth_read_file(struct env *env, const char *path, size_t max_bytes, char **text, char *errmsg)
{
    char *bytes = malloc(max_bytes + 1);
    struct env_file *file;
    size_t size = 0;
    int rv = bytes == NULL ? ERR_NOMEM : env_file_open(env, path, ENV_OPEN_READ, &file);

    if (rv == 0) {
        rv = env_file_read(env, file, bytes, max_bytes + 1, 0, &size);
        env_file_close(env, file);
    }
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(rv));
    } else if (size > max_bytes) {
        bool in_mib = max_bytes >= 1u << 20;
        snprintf(errmsg, ERRMSG_SIZE, "the file is larger than %zu %s", max_bytes >> (in_mib ? 20 : 10),
                 in_mib ? "MiB" : "KiB");
        rv = ERR_TOO_BIG;
    } else {
        rv = text_decode(bytes, size, text, errmsg);
    }
    if (size > 0) {
        explicit_bzero(bytes, size);
    }
    free(bytes);
    return rv;
}

/* The file is small and read at most once a second, so the loop reads it. */
static void read_file(struct oauth_keys *k)
{
    char errmsg[ERRMSG_SIZE];
    char *text = NULL;

    if (oauth_read_file(k->env, k->params->keys_file, JWKS_MAX_BYTES, &text, errmsg) != 0) {
        fail(k, errmsg);
    } else {
        install(k, text, strlen(text));
    }
    free(text);
}

const struct jwks *oauth_keys_current(struct oauth_keys *k)
{
    if (k->env != NULL && k->params->keys_file != NULL && k->params->jwks_url == NULL &&
        env_now_ms(k->env) >= k->next_ms) {
        k->next_ms = env_now_ms(k->env) + FILE_INTERVAL_MS;
        read_file(k);
    }
    return k->set;
}

/* ---- from a URL -------------------------------------------------------------------------------------------------- */

static void schedule(struct oauth_keys *k, uint64_t delay_ms)
{
    uint64_t now_ms = env_now_ms(k->env);

    env_timer_start(k->env, &k->timer, MAX(now_ms + delay_ms, k->next_ms) - now_ms);
}

static void on_downloaded(struct env_download *download, const char *body, size_t size, const char *error)
{
    struct oauth_keys *k = container_of(download, struct oauth_keys, download);
    uint32_t delay_ms = k->params->jwks_refresh_ms;

    k->finished++;
    if (error != NULL) {
        fail(k, error);
    } else {
        install(k, body, size);
    }
    k->failures = k->error[0] != '\0' ? k->failures + 1 : 0;
    if (k->failures > 0) {
        uint32_t backoff_ms = http_backoff_ms(HTTP_BACKOFF_LOGIN_MS, k->failures, 0, env_random(k->env));

        delay_ms = MIN(delay_ms, backoff_ms);
        k->next_ms = MAX(k->next_ms, env_now_ms(k->env) + download->retry_after_ms); /* also for logins that wait */
    }
    schedule(k, k->wanted > k->finished ? 0 : delay_ms);
}

static void on_timer(struct timer *timer)
{
    struct oauth_keys *k = container_of(timer, struct oauth_keys, timer);
    int rv = k->params->downloader->start(k->env, &k->download);

    k->started++;
    k->next_ms = env_now_ms(k->env) + OAUTH_DOWNLOAD_INTERVAL_MS;
    if (rv != 0) {
        on_downloaded(&k->download, NULL, 0, err_text(rv));
    }
}

/* A download that is already running may predate the new key, so it counts only if it is to bring the first set. */
uint64_t oauth_keys_refresh(struct oauth_keys *k)
{
    if (k->started == k->finished) {
        schedule(k, 0);
    } else if (k->set == NULL) {
        return k->started;
    }
    k->wanted = k->started + 1;
    return k->wanted;
}

/* ---- either ------------------------------------------------------------------------------------------------------ */

void oauth_keys_open(struct oauth_keys *k, struct env *env, const struct service_oauth *params)
{
    *k = (struct oauth_keys){.env = env, .params = params};
    k->download = (struct env_download){.url = params->jwks_url,
                                        .ca_file = params->jwks_ca_file,
                                        .max_bytes = JWKS_MAX_BYTES,
                                        .timeout_ms = OAUTH_DOWNLOAD_TIMEOUT_MS,
                                        .done = on_downloaded};
    timer_init(&k->timer, on_timer);
    if (params->keys_file != NULL) {
        read_file(k);
    }
    if (params->jwks_url != NULL) {
        schedule(k, 0);
    }
}

void oauth_keys_close(struct oauth_keys *k)
{
    if (k->env == NULL) {
        return;
    }
    if (k->started != k->finished) {
        k->params->downloader->cancel(&k->download);
    }
    env_timer_stop(k->env, &k->timer);
    jwks_free(k->set);
}
