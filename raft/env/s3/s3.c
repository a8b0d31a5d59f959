#include "raft/env/s3/s3.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/env/env_bucket_threads.h"
#include "raft/env/s3/s3_list.h"

#define LOWER_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"
#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"

/* ---- attempts ---- */

/* A store may answer a range that covers the whole object with 200. */
static void check_range(struct s3_connection *c, const struct s3_exchange *x)
{
    struct env_bucket_call *call = c->call;
    char expected[48];
    size_t length = (size_t)snprintf(expected, sizeof expected, "bytes %" PRIu64 "-", call->offset);
    bool begins_right =
        x->status == 206 ? strncmp(s3_response_header(c, "Content-Range"), expected, length) == 0 : call->offset == 0;

    if (!begins_right || x->received > call->size) {
        env_bucket_call_fail(call, ERR_IO, true, "the server has not answered with the requested range (HTTP %ld)",
                             x->status);
    } else if (x->received < call->size) {
        env_bucket_call_fail(call, ERR_TORN, false, "the object is shorter than expected");
    }
}

static void run_on_object(struct s3_store *s, struct s3_connection *c)
{
    struct env_bucket_call *call = c->call;
    struct s3_request r = {.name = call->name, .x.method = "PUT"};

    if (call->op == BUCKET_PUT) {
        r.x.body = call->size > 0 ? call->data : (const uint8_t *)"";
        r.x.body_size = call->size;
    } else if (call->op == BUCKET_COPY) {
        r.x.body = (const uint8_t *)"";
        r.copy_from = call->other;
        r.copy_location = call->from;
    } else if (call->op == BUCKET_GET) {
        r.x = (struct s3_exchange){.method = "GET", .object = call->data, .object_size = call->size};
        r.offset = call->offset;
    } else {
        r.x.method = "DELETE";
    }
    if (r.x.body != NULL && r.x.body_size < (1U << 20)) {
        s3_exchange_header(&r.x, "Expect", ""); /* only a large body is worth a round trip to hear of a refusal */
    }
    if (s3_request_run(s, c, &r) && call->op == BUCKET_GET) {
        check_range(c, &r.x);
    }
    if (call->op == BUCKET_DELETE && call->status == ERR_NOT_FOUND) { /* Google's store; S3 itself answers 204 */
        call->status = 0;
    }
    s3_exchange_free(&r.x);
}

static void run(void *store, void **local, struct env_bucket_call *call, const atomic_bool *closed)
{
    struct s3_connection *c = *local != NULL ? *local : s3_connection_new();

    if (c == NULL) {
        env_bucket_call_fail(call, ERR_NOMEM, true, "%s", err_text(ERR_NOMEM));
        return;
    }
    *local = c;
    c->call = call;
    c->closed = closed;
    if (call->op == BUCKET_LIST) {
        s3_list(store, c);
    } else if (call->op != BUCKET_PREPARE) {
        run_on_object(store, c);
    }
}

/* ---- opening ---- */

static void free_store(void *store)
{
    struct s3_store *s = store;

    pthread_mutex_destroy(&s->credentials.mutex);
    pthread_cond_destroy(&s->credentials.renewed);
    OPENSSL_clear_free(s, sizeof *s);
}

/* These return what is wrong, or NULL. */
static const char *take_location(struct s3_store *s, const char *location)
{
    size_t length = strcspn(location, "/");
    char parts[BUCKET_URL_MAX + 2];

    if (length == 0 || strspn(location, LOWER_AND_DIGITS UPPER "._-") != length) {
        return "an S3 URL is s3://BUCKET/PREFIX, and a bucket's name has letters, digits, '.' and '-'; the server's "
               "address belongs in bucket.endpoint";
    }
    (void)snprintf(s->bucket, sizeof s->bucket, "%.*s", (int)length, location);
    (void)snprintf(parts, sizeof parts, "/%s/", location);
    if (strstr(parts, "//") != NULL || strstr(parts, "/./") != NULL || strstr(parts, "/../") != NULL) {
        return "no part of an S3 URL may be empty, \".\" or \"..\"";
    }
    (void)snprintf(s->prefix, sizeof s->prefix, "%.*s", BUCKET_URL_MAX - 1, parts + length + 2);
    return NULL;
}

static const char *take_endpoint(struct s3_store *s, const char *endpoint)
{
    static const char hint[] = "bucket.endpoint must be like https://HOST or http://HOST:PORT, without a path";

    if (endpoint[0] == '\0') { /* a name with dots does not match the wildcard in AWS's certificate */
        s->tls = true;
        s->bucket_in_host = strspn(s->bucket, LOWER_AND_DIGITS "-") == strlen(s->bucket);
        (void)snprintf(s->host, sizeof s->host, "%.255s%ss3.%s.%s", s->bucket_in_host ? s->bucket : "",
                       s->bucket_in_host ? "." : "", s->region, s3_aws_domain(s->region));
        return NULL;
    }
    s->tls = strncmp(endpoint, "https://", 8) == 0;
    if (!s->tls && strncmp(endpoint, "http://", 7) != 0) {
        return hint;
    }
    endpoint += s->tls ? 8 : 7;
    size_t length = strspn(endpoint, LOWER_AND_DIGITS UPPER "._-:[]");
    if (length == 0 || length >= sizeof s->host || (endpoint[length] != '\0' && strcmp(endpoint + length, "/") != 0)) {
        return hint;
    }
    (void)snprintf(s->host, sizeof s->host, "%.*s", (int)length, endpoint);
    return NULL;
}

static const char *take_config(struct s3_store *s, const struct env_bucket_config *config)
{
    const char *region = config->region[0] != '\0' ? config->region : "us-east-1";
    const char *fault = take_location(s, config->location);

    if (fault != NULL) {
        return fault;
    }
    if (!s3_is_region(region)) {
        return "bucket.region must be a name like eu-central-1";
    }
    (void)snprintf(s->region, sizeof s->region, "%s", region);
    return take_endpoint(s, config->endpoint);
}

static int s3_open(struct env *env, const struct env_bucket_config *config, void **store, char *errmsg)
{
    static const struct env_bucket_worker worker = {run, s3_connection_free, free_store};
    struct s3_store *s = OPENSSL_zalloc(sizeof *s);

    if (s != NULL) {
        pthread_mutex_init(&s->credentials.mutex, NULL);
        pthread_cond_init(&s->credentials.renewed, NULL);
        (void)snprintf(s->credentials.file, sizeof s->credentials.file, "%s",
                       env->bucket_credentials_file != NULL ? env->bucket_credentials_file : "");
        const char *fault = take_config(s, config);
        if (fault != NULL) {
            (void)snprintf(errmsg, ERRMSG_SIZE, "%s", fault);
            free_store(s);
            return ERR_INVALID;
        }
    }
    return env_bucket_threads_open(env, &worker, s, store, errmsg);
}

void env_add_s3(struct env *env, const char *credentials_file)
{
    static const struct env_bucket_driver s3 = {"s3", s3_open, env_bucket_threads_start, env_bucket_threads_close};
    static const struct env_bucket_driver *const drivers[] = {&env_bucket_directory, &s3, NULL};

    env->bucket_drivers = drivers;
    env->bucket_credentials_file = credentials_file;
}

void env_s3_init(void)
{
    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
}
