#include "node/service/mirror/source_registry.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "node/fsm/schema/registry.h"
#include "node/service/mirror/mirror_secrets.h"
#include "node/service/service_guard.h"
#include "node/service/service_internal.h"
#include "proto/auth/oauth_client.h"
#include "proto/schema/json_exact.h"
#include "proto/schema/list_pages.h"
#include "raft/env/env_download.h"

#define RESPONSE_MAX_BYTES (64u << 20)
#define HTTP_NOT_FOUND 404
#define HTTP_FORBIDDEN 403

struct source_registry {
    struct mirror_round *round;
    const struct env_downloader *downloader;
    struct env_download download;
    struct task_op op;
    uint32_t replica; /* which of the registry's URLs this round reads */
    char *url;
    char *path; /* the end of @url; it has SOURCE_REGISTRY_PATH_SIZE bytes, and room for a page's query */
    size_t path_length;
    uint32_t attempts;
    struct list_pages pages; /* without @longest: the request is not for a list */
    json_t **out;
    bool accepts_forbidden;
    bool probes;
};

void source_registry_accept_forbidden(struct source_registry *r, bool accept)
{
    r->accepts_forbidden = accept;
}

void source_registry_path(const char *before, const char *subject, const char *after,
                          char out[SOURCE_REGISTRY_PATH_SIZE])
{
    char escaped[3 * REGISTRY_SUBJECT_MAX + 1] = "";
    size_t at = 0;

    for (size_t i = 0; i < REGISTRY_SUBJECT_MAX && subject[i] != '\0'; i++) {
        unsigned char c = (unsigned char)subject[i];
        bool plain = isalnum(c) || c == '-' || c == '_' || (c == '.' && strspn(subject, ".") < strlen(subject));
        at += (size_t)snprintf(escaped + at, sizeof escaped - at, plain ? "%c" : "%%%02X", c);
    }
    (void)snprintf(out, SOURCE_REGISTRY_PATH_SIZE, "%s%s%s", before, escaped, after);
}

uint64_t source_registry_url_hash(const struct source_registry *r)
{
    return XXH3_64bits(r->url, (size_t)(r->path - r->url));
}

/* Both jobs that read the registry share its rate limit and its failures. This state outlasts their rounds. */
static struct mirror_job *shared_state(const struct mirror_round *round)
{
    const struct job *schemas = job_find(round->service, &mirror_schemas_job, round->job->key);

    return schemas != NULL ? schemas->instance->state : round->state;
}

static void cancel_download(struct task_op *op)
{
    struct source_registry *r = container_of(op, struct source_registry, op);

    r->downloader->cancel(&r->download);
}

static void send_when_due(struct task *task, void *data)
{
    struct source_registry *r = data;
    uint32_t wait_ms = http_pacer_wait_ms(&shared_state(r->round)->pacer, r->url, env_now_ms(task->service->env));

    if (wait_ms > 0) {
        task_sleep(task, wait_ms, send_when_due, r);
        return;
    }
    r->path[r->path_length] = '\0';
    list_pages_query(&r->pages, r->path, r->path + r->path_length);
    r->attempts++;
    int rv = r->downloader->start(task->service->env, &r->download);
    if (rv != 0) {
        round_fail(r->round, NULL, -1, "cannot read the source's schema registry: %s", err_text(rv));
        job_end_round(task);
    } else {
        task_op_begin(task, &r->op, cancel_download);
    }
}

/* Takes over @response. False: the list cannot be completed. */
static bool take_response(struct source_registry *r, json_t *response)
{
    if (r->pages.longest == NULL) {
        *r->out = response;
        return true;
    }
    enum list_pages_result result = list_pages_add(&r->pages, response);
    if (result == LIST_PAGES_MORE) {
        r->attempts = 0;
        send_when_due(r->round->task, r);
    } else if (result == LIST_PAGES_COMPLETE) {
        *r->out = json_incref(r->pages.items);
    }
    return result != LIST_PAGES_FAILED;
}

static void downloaded(struct env_download *download, const char *body, size_t size, const char *error)
{
    struct source_registry *r = container_of(download, struct source_registry, download);
    long status = download->status;
    json_t *response = NULL;

    if (!task_op_end(&r->op)) {
        return;
    }
    struct env *env = r->round->service->env;
    if (http_pacer_responded(&shared_state(r->round)->pacer, r->attempts, status, download->retry_after_ms,
                             env_now_ms(env), env_random(env))) {
        send_when_due(r->round->task, r);
        return;
    }
    if (error == NULL) {
        response = json_exact_load(body, size, JSON_ALLOW_NUL, NULL);
        error = "the response is not JSON";
    } else if (status == HTTP_NOT_FOUND || (status == HTTP_FORBIDDEN && r->accepts_forbidden)) {
        response = json_null();
    }
    if (response == NULL && r->probes && status != 0 && !http_is_throttled(status)) {
        response = status == HTTP_FORBIDDEN ? json_false() : json_null();
    }
    r->probes = false;
    if (response != NULL && take_response(r, response)) {
        return;
    }
    round_fail(r->round, NULL, -1, "cannot read the source's schema registry: GET %.150s: %.200s", r->path,
               response != NULL ? LIST_PAGES_ERROR : error);
    if (status == 0 || http_is_throttled(status)) {
        shared_state(r->round)->registry_replica = r->replica + 1;
        job_end_round(r->round->task);
    }
}

void source_registry_list(struct source_registry *r, const char *before, const char *subject, const char *after,
                          size_t *longest, json_t **out)
{
    assert(r->download.impl == NULL);
    json_decref(*out);
    *out = NULL;
    r->out = out;
    json_decref(r->pages.items);
    r->pages = (struct list_pages){0};
    r->pages.longest = longest;
    r->attempts = 0;
    source_registry_path(before, subject, after, r->path);
    r->path_length = strlen(r->path);
    send_when_due(r->round->task, r);
}

void source_registry_get(struct source_registry *r, const char *before, const char *subject, const char *after,
                         json_t **out)
{
    source_registry_list(r, before, subject, after, NULL, out);
}

void source_registry_probe(struct source_registry *r, const char *path, json_t **out)
{
    r->probes = true;
    source_registry_get(r, path, "", "", out);
}

static void close_registry(void *data)
{
    struct source_registry *r = data;

    json_decref(r->pages.items);
    r->downloader->close(&r->download);
}

static void free_wiped(void *text)
{
    explicit_bzero(text, strlen(text));
    free(text);
}

/* The download's thread needs copies, because the mirror may change meanwhile. NULL: @bytes is empty. */
static const char *copy_setting(struct task *task, const char *prefix, const void *bytes, size_t size)
{
    if (size == 0) {
        return NULL;
    }
    char *text = malloc(strlen(prefix) + size + 1);
    if (text != NULL) {
        (void)sprintf(text, "%s%.*s", prefix, (int)size, (const char *)bytes);
    }
    return task_own(task, text, free_wiped);
}

static const char *const *copy_headers(struct task *task, const Cairn__Native__MirrorSecrets *secrets)
{
    const char **headers = (const char **)task_alloc(task, secrets->n_headers + 1, sizeof *headers);

    for (size_t i = 0; headers != NULL && i < secrets->n_headers && oauth_is_printable(secrets->headers[i]); i++) {
        headers[i] = copy_setting(task, "", secrets->headers[i], strlen(secrets->headers[i]));
    }
    return headers;
}

/* A round reads one replica, because another may be behind it. */
static void choose_replica(struct source_registry *r, const char *urls)
{
    const char *url = urls;

    for (uint32_t i = 0; i < shared_state(r->round)->registry_replica; i++) {
        const char *comma = strchr(url, ',');
        url = comma != NULL ? comma + 1 : urls;
        r->replica = comma != NULL ? r->replica + 1 : 0;
    }
    r->path = mempcpy(r->url, url, strcspn(url, ","));
}

struct source_registry *source_registry_open(struct mirror_round *round)
{
    static const Cairn__Native__MirrorSecrets none = CAIRN__NATIVE__MIRROR_SECRETS__INIT;
    const Cairn__Native__MirrorRegistry *spec = round_mirror(round)->spec->registry;
    const Cairn__Native__MirrorSecrets *secrets =
        spec->secrets_id == 0 ? &none : mirror_secrets_find(round->service, spec->secrets_id);
    const struct env_downloader *downloader = round->service->guard->params.oauth.downloader;
    struct task *task = round->task;
    struct source_registry *r = task_alloc(task, 1, sizeof *r);
    char *url = task_alloc(task, strlen(spec->url) + SOURCE_REGISTRY_PATH_SIZE + LIST_PAGES_QUERY_SIZE, 1);

    if (r == NULL || url == NULL || secrets == NULL || downloader == NULL) {
        round_fail(round, NULL, -1, "node %u cannot connect to the source's schema registry%s",
                   service_self(round->service), secrets == NULL ? ": no node has sent it the credentials" : "");
        job_end_round(task);
        return NULL;
    }
    *r = (struct source_registry){.round = round, .downloader = downloader, .url = url};
    choose_replica(r, spec->url);
    r->download = (struct env_download){
        .url = url,
        .ca_pem = copy_setting(task, "", spec->ca_pem, strlen(spec->ca_pem)),
        .certificate_pem = copy_setting(task, "", secrets->certificate_pem.data, secrets->certificate_pem.len),
        .key_pem = copy_setting(task, "", secrets->key_pem.data, secrets->key_pem.len),
        .header = copy_setting(task, "Authorization: ", secrets->authorization.data, secrets->authorization.len),
        .headers = copy_headers(task, secrets),
        .keep_alive = true,
        .max_bytes = RESPONSE_MAX_BYTES,
        .timeout_ms = MIRROR_SOURCE_TIMEOUT_MS,
        .done = downloaded,
    };
    return task_own(task, r, close_registry);
}
