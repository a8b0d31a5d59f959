#include "node/service/keyring/keyring_file.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/base64.h"
#include "proto/base/http_policy.h"
#include "proto/base/text.h"
#include "proto/bucket/object.h"

#define VAULT_TIMEOUT_MS 10000
#define VAULT_RESPONSE_MAX_BYTES 65536

static void free_secret(char *text, size_t size)
{
    if (text != NULL) {
        explicit_bzero(text, size);
    }
    free(text);
}

/* Both files are small, so the loop reads them. Errors come with @errmsg, which does not name the file. */
static int read_text(struct env *env, const char *path, size_t max_bytes, char **out, char *errmsg)
{
    char *bytes = malloc(max_bytes + 1);
    struct env_file *file;
    size_t size = 0;
    int rv = bytes == NULL ? ERR_NOMEM : env_file_open(env, path, ENV_OPEN_READ, &file);

    if (rv == 0) {
        rv = env_file_read(env, file, bytes, max_bytes + 1, 0, &size);
        env_file_close(env, file);
    }
    if (rv == 0 && size > max_bytes) {
        rv = ERR_TOO_BIG;
    }
    (void)snprintf(errmsg, ERRMSG_SIZE, "%s", rv == ERR_REFUSED ? "permission denied" : err_text(rv));
    if (rv == 0) {
        rv = text_decode(bytes, size, out, errmsg);
    }
    free_secret(bytes, size);
    return rv;
}

static const struct keyring_line *first_pending(const struct keyring_file *k, size_t from)
{
    for (size_t i = from; i < k->n_lines; i++) {
        if (k->lines[i].is_pending) {
            return &k->lines[i];
        }
    }
    return NULL;
}

/* libcurl's texts contain durations, so of an outage of Vault only the first failure is logged. */
static void update_problem(struct keyring_file *k)
{
    bool is_waiting = first_pending(k, 0) != NULL;
    char quoted[2 * ERRMSG_SIZE];

    if (!is_waiting) {
        k->vault_error[0] = '\0';
    }
    const char *error = k->file_error[0] != '\0' ? k->file_error : k->vault_error;
    bool is_new = error == k->file_error ? strcmp(error, k->error) != 0 : (error[0] == '\0') != (k->error[0] == '\0');
    if (is_new && error[0] != '\0') {
        log_event(k->env->logger, LOG_ERROR, "bucket_keys_not_loaded", "keys_kept=%zu text=%s", k->ring.n,
                  log_quote(quoted, sizeof quoted, error));
    }
    k->ring.revision += is_new;
    memcpy(k->error, error, sizeof k->error);
    (void)snprintf(k->ring.problem, sizeof k->ring.problem, "%s",
                   error[0] == '\0' && is_waiting ? "Vault has not responded yet" : error);
}

static void update_ring(struct keyring_file *k)
{
    explicit_bzero(k->ring.keys, sizeof k->ring.keys);
    k->ring.n = 0;
    for (size_t i = 0; i < k->n_lines; i++) {
        if (k->lines[i].key.id.fingerprint != 0) {
            k->ring.keys[k->ring.n++] = k->lines[i].key;
        }
    }
    k->ring.revision++;
    log_event(k->env->logger, LOG_INFO, "bucket_keys_loaded", "keys=%zu lines=%zu", k->ring.n, k->n_lines);
}

/* ---- Vault ---- */

static void note_vault_error(struct keyring_file *k, const char *cause, const char *detail)
{
    (void)snprintf(k->vault_error, sizeof k->vault_error, "Vault has not unwrapped key \"%s\": %.110s%s%.60s",
                   k->asked.key.id.name, cause, detail[0] != '\0' ? ": " : "", detail);
    k->vault_error[strcspn(k->vault_error, "\r\n")] = '\0';
}

/* The file may have changed since the request. False: @encoded is no key. */
static bool take_key(struct keyring_file *k, const char *encoded)
{
    uint8_t secret[BUCKET_KEY_BYTES];
    size_t size = 0;
    bool ok =
        base64_decode(BASE64_PADDED, encoded, strlen(encoded), secret, sizeof secret, &size) && size == sizeof secret;

    for (struct keyring_line *line = k->lines; ok && line < k->lines + k->n_lines; line++) {
        struct bucket_key key;
        if (strcmp(line->wrapped, k->asked.wrapped) == 0 && key_make(line->key.id.name, secret, &key) == 0) {
            line->key = key;
            line->is_pending = false;
            update_ring(k);
        }
    }
    explicit_bzero(secret, sizeof secret);
    return ok;
}

static void unwrap_next(struct keyring_file *k);

static void vault_responded(struct env_download *download, const char *body, size_t size, const char *error)
{
    struct keyring_file *k = container_of(download, struct keyring_file, download);
    json_t *document = json_loadb(body, size, 0, NULL);
    const char *plaintext = json_string_value(json_object_get(json_object_get(document, "data"), "plaintext"));
    const char *detail = json_string_value(json_array_get(json_object_get(document, "errors"), 0));

    if (error != NULL) {
        /* A single error may come as a list, with an asterisk before each item. */
        const char *item = detail != NULL ? strstr(detail, "* ") : NULL;
        detail = item != NULL ? item + 2 : detail;
        note_vault_error(k, error, detail != NULL ? detail : "");
    } else if (plaintext == NULL || !take_key(k, plaintext)) {
        note_vault_error(k, "the response has no key of 32 bytes", "");
    }
    if (plaintext != NULL) {
        explicit_bzero((char *)(uintptr_t)plaintext, strlen(plaintext));
    }
    json_decref(document);
    explicit_bzero(k->header, sizeof k->header);
    unwrap_next(k);
    update_problem(k);
    if (!keyring_file_is_unwrapping(k) && k->idle != NULL) {
        k->idle(k);
    }
}

/* False: it has noted why there is no token. */
static bool read_token(struct keyring_file *k)
{
    char errmsg[ERRMSG_SIZE];
    char *text = NULL;

    if (read_text(k->env, k->params.vault_token_file, KEYRING_TOKEN_MAX_BYTES, &text, errmsg) != 0) {
        note_vault_error(k, "the token file cannot be read", errmsg);
        return false;
    }
    size_t size = strlen(text);
    const char *token = text_trim(text);
    bool is_valid = token[0] != '\0' && token[strcspn(token, " \t\n")] == '\0';
    if (is_valid) {
        (void)snprintf(k->header, sizeof k->header, "X-Vault-Token: %s", token);
    } else {
        note_vault_error(k, "the token file must contain one token", "");
    }
    free_secret(text, size);
    return is_valid;
}

static void ask_vault(struct keyring_file *k)
{
    static const char *const headers[] = {"Content-Type: application/json", "X-Vault-Request: true", NULL};

    if (k->params.vault_url[0] == '\0') {
        note_vault_error(k, "the URL of Vault is not set", "");
        return;
    }
    (void)snprintf(k->body, sizeof k->body, "{\"ciphertext\":\"%s\"}", k->asked.wrapped);
    k->download = (struct env_download){.url = k->params.vault_url,
                                        .ca_file = k->params.vault_ca_file[0] != '\0' ? k->params.vault_ca_file : NULL,
                                        .header = k->header,
                                        .headers = headers,
                                        .body = k->body,
                                        .follows_redirect = true, /* of a standby that does not forward */
                                        .max_bytes = VAULT_RESPONSE_MAX_BYTES,
                                        .timeout_ms = VAULT_TIMEOUT_MS,
                                        .done = vault_responded};
    if (read_token(k) && k->params.downloader->start(k->env, &k->download) != 0) {
        note_vault_error(k, err_text(ERR_NOMEM), "");
    }
}

/* One request at a time. A key that fails does not hold up the later ones, unless Vault asks for a pause. */
static void unwrap_next(struct keyring_file *k)
{
    while (!keyring_file_is_unwrapping(k)) {
        const struct keyring_line *line = first_pending(k, k->next_line);
        if (line == NULL || k->download.retry_after_ms > 0) {
            k->next_line = 0;
            k->failures = first_pending(k, 0) != NULL ? k->failures + 1 : 0;
            if (k->failures > 0) {
                k->retry_ms = env_now_ms(k->env) + http_backoff_ms(HTTP_BACKOFF_LOGIN_MS, k->failures,
                                                                   k->download.retry_after_ms, env_random(k->env));
            }
            k->download.retry_after_ms = 0;
            return;
        }
        k->next_line = (size_t)(line - k->lines) + 1;
        k->asked = *line;
        ask_vault(k);
    }
}

/* ---- the file ---- */

/* A line that was wrapped again keeps its key until Vault has confirmed it. */
static void keep_unwrapped(const struct keyring_file *k, struct keyring_line *line)
{
    for (const struct keyring_line *old = k->lines; old != NULL && old < k->lines + k->n_lines; old++) {
        if (line->is_pending && strcmp(old->key.id.name, line->key.id.name) == 0) {
            line->key = old->key;
            line->is_pending = old->is_pending || strcmp(old->wrapped, line->wrapped) != 0;
        }
    }
}

static int install(struct keyring_file *k, char *text, char *errmsg)
{
    uint8_t digest[SHA256_SIZE];
    struct keyring_line *lines;
    size_t n;

    sha256_of((const uint8_t *)text, strlen(text), digest);
    if (memcmp(digest, k->digest, sizeof digest) == 0) {
        return 0;
    }
    int rv = keyring_parse(text, &lines, &n, errmsg);
    if (rv != 0) {
        return rv;
    }
    if (n == 0 && k->n_lines > 0) {
        keyring_lines_free(lines, n);
        (void)snprintf(errmsg, ERRMSG_SIZE, "it has no keys");
        return ERR_MALFORMED;
    }
    for (size_t i = 0; i < n; i++) {
        keep_unwrapped(k, &lines[i]);
    }
    keyring_lines_free(k->lines, k->n_lines);
    k->lines = lines;
    k->n_lines = n;
    k->next_line = 0;
    k->retry_ms = 0;
    memcpy(k->digest, digest, sizeof digest);
    update_ring(k);
    return 0;
}

void keyring_file_poll(struct keyring_file *k)
{
    char errmsg[ERRMSG_SIZE];
    char *text = NULL;

    if (k->params.file == NULL || k->params.file[0] == '\0') {
        return;
    }
    int rv = read_text(k->env, k->params.file, KEYRING_FILE_MAX_BYTES, &text, errmsg);
    if (rv == 0) {
        size_t size = strlen(text);
        rv = install(k, text, errmsg);
        free_secret(text, size);
    }
    k->file_error[0] = '\0';
    if (rv != 0) {
        (void)snprintf(k->file_error, sizeof k->file_error, "%.140s: %.110s", k->params.file, errmsg);
    }
    if (env_now_ms(k->env) >= k->retry_ms) {
        unwrap_next(k);
    }
    update_problem(k);
}

void keyring_file_open(struct keyring_file *k, struct env *env, const struct keyring_params *params)
{
    k->env = env;
    k->params = *params;
    if (params->file != NULL && params->file[0] == '\0') {
        (void)snprintf(k->ring.problem, sizeof k->ring.problem, "bucket.keys.file is not set");
    }
    keyring_file_poll(k);
}

bool keyring_file_is_unwrapping(const struct keyring_file *k)
{
    return k->download.impl != NULL;
}

void keyring_file_stop(struct keyring_file *k)
{
    if (keyring_file_is_unwrapping(k)) {
        k->params.downloader->cancel(&k->download);
    }
    k->params.file = NULL;
}

void keyring_file_free(struct keyring_file *k)
{
    keyring_lines_free(k->lines, k->n_lines);
    explicit_bzero(k, sizeof *k);
}
