/* A request is queued, has an attempt under way, or pauses before the next one. Its timer limits each of these.
 *
 * An attempt is a separate allocation, because a driver may keep it for ever. Once abandoned, it still counts against
 * the concurrency until the driver returns it, so a hung store holds a bounded amount of memory and threads. */
#include "raft/bucket/bucket.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/http_policy.h"

#define WARNING_PAUSE_MS 60000
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./"

struct bucket {
    struct env *env;
    struct bucket_params params; /* without its strings */
    char url[BUCKET_URL_MAX];
    const char *location;            /* in @url */
    char server[2 * BUCKET_URL_MAX]; /* its endpoint and region */
    const struct env_bucket_driver *driver;
    void *store;
    struct list queued;   /* bucket_request.link */
    struct list started;  /* the other active requests */
    struct list attempts; /* bucket_attempt.link */
    unsigned n_attempts;
    unsigned window;      /* the current limit of @n_attempts */
    unsigned successes;   /* since @window changed */
    uint64_t progress_ms; /* when an attempt last ended */
    uint64_t warned_ms;   /* when a warning was last logged; 0: never */
    bool avoids_links;
    struct bucket_stats stats;
};

struct bucket_attempt {
    struct env_bucket_call call; /* first, for env_bucket_call_free() */
    struct bucket *bucket;       /* NULL: closed */
    struct bucket_request *req;  /* NULL: abandoned */
    struct list link;
    bool timed_out;
};

const char *bucket_op_name(enum bucket_op op)
{
    static const char *const names[BUCKET_OPS] = {"PUT", "GET", "LIST", "DELETE", "COPY", "PREPARE"};

    return names[op];
}

/* ---- the end of a request ---- */

static void abandon_attempt(struct bucket_request *req)
{
    if (req->attempt != NULL) {
        req->attempt->req = NULL;
        atomic_store(&req->attempt->call.abandoned, true);
        req->attempt = NULL;
    }
}

void bucket_cancel(struct bucket_request *req)
{
    struct bucket *b = req->bucket;

    if (b == NULL) {
        return;
    }
    abandon_attempt(req);
    env_timer_stop(b->env, &req->timer);
    list_remove(&req->link);
    if (req->op == BUCKET_PUT) {
        b->stats.bytes_waiting -= req->size;
    }
    buf_release(req->body);
    req->body = NULL;
    req->bucket = NULL;
}

/* The bucket may be closed afterwards. */
static void complete(struct bucket_request *req, int status)
{
    req->bucket->stats.failures += status != 0;
    bucket_cancel(req);
    req->cb(req, status);
}

static void note_error(struct bucket_request *req, const char *cause)
{
    struct bucket *b = req->bucket;
    char text[BUCKET_ERRMSG_SIZE];

    (void)snprintf(text, sizeof text, "%s %s/%s: %s", bucket_op_name(req->op), b->url, req->name, cause);
    memcpy(req->errmsg, text, sizeof text);
    memcpy(b->stats.last_error, text, sizeof text);
    b->stats.errors[req->op]++;
}

/* ---- attempts ---- */

static void start_queued(struct bucket *b);
static void enqueue(struct bucket_request *req);

static void wait_for(struct bucket_request *req, uint64_t delay_ms, void (*fire)(struct timer *timer))
{
    req->timer.fire = fire;
    env_timer_start(req->bucket->env, &req->timer, delay_ms);
}

static void on_pause_over(struct timer *timer)
{
    enqueue(container_of(timer, struct bucket_request, timer));
}

static void attempt_failed(struct bucket_request *req, int status, bool retry, uint32_t retry_after_ms,
                           const char *cause)
{
    struct bucket *b = req->bucket;

    note_error(req, cause);
    req->compares = false;
    if (!retry || req->attempts >= b->params.attempts) {
        complete(req, status);
        return;
    }
    wait_for(req, http_backoff_ms(HTTP_BACKOFF_DATA_MS, req->attempts, retry_after_ms, env_random(b->env)),
             on_pause_over);
}

static void on_attempt_timeout(struct timer *timer)
{
    struct bucket_request *req = container_of(timer, struct bucket_request, timer);
    char cause[64];

    req->attempt->timed_out = true;
    abandon_attempt(req);
    (void)snprintf(cause, sizeof cause, "no response within %u ms", (unsigned)req->bucket->params.timeout_ms);
    attempt_failed(req, ERR_TIMEOUT, true, 0, cause);
}

static void on_no_memory(struct timer *timer)
{
    attempt_failed(container_of(timer, struct bucket_request, timer), ERR_NOMEM, true, 0, err_text(ERR_NOMEM));
}

static void attempt_succeeded(struct bucket_request *req, struct env_bucket_call *call)
{
    struct bucket_stats *stats = &req->bucket->stats;

    if (req->op == BUCKET_PUT) {
        stats->bytes_written += req->size;
    } else if (req->op == BUCKET_GET) {
        stats->bytes_read += req->size;
        req->result = buf_acquire(call->buf);
    }
    req->objects = call->objects;
    req->n_objects = call->n_objects;
    req->more = call->more;
    complete(req, 0);
}

/* A store with immutable objects refuses a PUT if an earlier one has taken effect although its response was lost. */
static void comparison_finished(struct bucket_request *req, struct env_bucket_call *call)
{
    char cause[ERRMSG_SIZE + 80];

    if (call->status == 0 && memcmp(call->data, req->data, req->size) == 0) {
        attempt_succeeded(req, call);
        return;
    }
    (void)snprintf(cause, sizeof cause, "the store refuses to overwrite the object, which %s%s",
                   call->status == 0 ? "has other bytes" : "cannot be compared: ", call->errmsg);
    attempt_failed(req, ERR_IO, call->retry, call->retry_after_ms, cause);
}

/* Additive increase, multiplicative decrease. On a slow link, large PUTs that share it may all time out, although one
 * at a time would succeed. */
static void adjust_window(struct bucket *b, const struct bucket_attempt *attempt)
{
    const struct env_bucket_call *call = &attempt->call;

    if (call->throttled || (attempt->timed_out && call->op == BUCKET_PUT)) {
        b->window = (b->window + 1) / 2;
        b->successes = 0;
    } else if (call->status == 0 && b->window < b->params.concurrency) {
        b->successes++;
        if (b->successes >= b->window) {
            b->window++;
            b->successes = 0;
        }
    }
}

/* A warning that comes with every call keeps its first time, so that it hides no later error. */
static void note_warning(struct bucket *b, const struct env_bucket_call *call)
{
    char text[2 * ERRMSG_SIZE];

    if (call->warning[0] == '\0' || strcmp(call->warning, b->stats.warning) == 0) {
        return;
    }
    memcpy(b->stats.warning, call->warning, sizeof b->stats.warning);
    b->stats.warning_ms = call->wall_ms;
    if (b->warned_ms == 0 || b->progress_ms - b->warned_ms >= WARNING_PAUSE_MS) {
        b->warned_ms = b->progress_ms;
        log_event(b->env->logger, LOG_WARN, "bucket_warning", "text=%s", log_quote(text, sizeof text, call->warning));
    }
}

static void on_attempt_finished(struct env_message *message)
{
    struct bucket_attempt *attempt = container_of(message, struct bucket_attempt, call.finished);
    struct env_bucket_call *call = &attempt->call;
    struct bucket_request *req = attempt->req;
    struct bucket *b = attempt->bucket;

    if (b != NULL) {
        list_remove(&attempt->link);
        b->n_attempts--;
        b->progress_ms = env_now_ms(b->env);
        note_warning(b, call);
        adjust_window(b, attempt);
        start_queued(b);
    }
    if (req != NULL) {
        req->attempt = NULL;
        if (req->compares) {
            comparison_finished(req, call);
        } else if (call->status == 0) {
            attempt_succeeded(req, call);
        } else if (call->exists && req->op == BUCKET_PUT && req->size > 0) {
            req->compares = true;
            enqueue(req);
        } else {
            attempt_failed(req, call->status, call->retry, call->retry_after_ms, call->errmsg);
        }
    }
    env_bucket_call_free(call);
}

static struct bucket_attempt *attempt_new(struct bucket *b, const struct bucket_request *req)
{
    struct bucket_attempt *attempt = calloc(1, sizeof *attempt);

    if (attempt == NULL) {
        return NULL;
    }
    struct env_bucket_call *call = &attempt->call;
    call->op = req->compares ? BUCKET_GET : req->op;
    memcpy(call->name, req->name, sizeof call->name);
    memcpy(call->other, req->other, sizeof call->other);
    call->size = req->size;
    call->offset = req->offset;
    call->folders = req->folders;
    call->avoids_links = b->avoids_links;
    call->wall_ms = b->params.clock_ms != NULL ? b->params.clock_ms(b->params.clock_data) : env_wall_ms(b->env);
    call->nonce = env_random(b->env);
    call->finished.run = on_attempt_finished;
    bool allocated = true;
    if (call->op == BUCKET_PUT) {
        call->buf = buf_acquire(req->body);
        call->data = req->body->data + (req->data - req->body->data);
    } else if (call->op == BUCKET_GET) {
        call->buf = buf_new(b->params.pool, req->size);
        allocated = call->buf != NULL;
        call->data = allocated ? call->buf->data : NULL;
    } else if (req->op == BUCKET_COPY) {
        (void)snprintf(call->from, sizeof call->from, "%s", req->from->location);
    } else if (req->op == BUCKET_LIST) {
        call->limit = BUCKET_PAGE_MAX;
        call->objects = malloc(call->limit * sizeof *call->objects);
        allocated = call->objects != NULL;
    }
    if (!allocated) {
        env_bucket_call_free(call);
        return NULL;
    }
    return attempt;
}

/* Runs no callbacks. */
static void start_queued(struct bucket *b)
{
    while (b->n_attempts < b->window && !list_empty(&b->queued)) {
        struct bucket_request *req = list_entry(list_pop_front(&b->queued), struct bucket_request, link);
        list_push_back(&b->started, &req->link);
        req->attempts += !req->compares;
        req->attempt = attempt_new(b, req);
        if (req->attempt == NULL) {
            wait_for(req, 0, on_no_memory);
            continue;
        }
        req->attempt->bucket = b;
        req->attempt->req = req;
        list_push_back(&b->attempts, &req->attempt->link);
        b->n_attempts++;
        b->stats.requests[req->attempt->call.op]++;
        wait_for(req, b->params.timeout_ms, on_attempt_timeout);
        b->driver->start(b->store, &req->attempt->call);
    }
}

static void on_queue_timeout(struct timer *timer)
{
    struct bucket_request *req = container_of(timer, struct bucket_request, timer);
    struct bucket *b = req->bucket;
    uint64_t stalled_ms = env_now_ms(b->env) - b->progress_ms;

    if (stalled_ms < b->params.timeout_ms) {
        wait_for(req, b->params.timeout_ms - stalled_ms, on_queue_timeout);
        return;
    }
    note_error(req, "earlier requests get no response");
    complete(req, ERR_TIMEOUT);
}

static void enqueue(struct bucket_request *req)
{
    struct bucket *b = req->bucket;

    list_remove(&req->link);
    list_push_back(&b->queued, &req->link);
    wait_for(req, b->params.timeout_ms, on_queue_timeout);
    start_queued(b);
}

/* ---- requests ---- */

/* A @prefix may be empty, or end with a slash. */
static bool name_valid(const char *name, bool prefix)
{
    size_t length = strlen(name);

    if (length >= BUCKET_NAME_MAX || strspn(name, NAME_CHARACTERS) != length || name[0] == '/' || name[0] == '.' ||
        strstr(name, "//") != NULL || strstr(name, "/.") != NULL) {
        return false;
    }
    return prefix || (length > 0 && name[length - 1] != '/');
}

static void on_invalid(struct timer *timer)
{
    struct bucket_request *req = container_of(timer, struct bucket_request, timer);

    note_error(req, "not a valid name or range");
    complete(req, ERR_INVALID);
}

/* The strings may be those of @req itself. */
static void request_init(struct bucket *b, struct bucket_request *req, enum bucket_op op, const char *name,
                         const char *other, bucket_cb cb)
{
    struct bucket_request fresh = {.bucket = b, .cb = cb, .op = op};

    (void)snprintf(fresh.name, sizeof fresh.name, "%s", name);
    (void)snprintf(fresh.other, sizeof fresh.other, "%s", other);
    fresh.invalid = !name_valid(name, op == BUCKET_LIST || op == BUCKET_PREPARE) ||
                    (op == BUCKET_COPY && !name_valid(other, false));
    *req = fresh;
    list_push_back(&b->started, &req->link);
}

static void submit(struct bucket_request *req)
{
    if (req->invalid) {
        wait_for(req, 0, on_invalid);
    } else {
        enqueue(req);
    }
}

void bucket_put(struct bucket *b, struct bucket_request *req, const char *name, struct buf *body, const uint8_t *data,
                size_t size, bucket_cb cb)
{
    assert(data >= body->data && (size_t)(data - body->data) + size <= body->capacity);
    request_init(b, req, BUCKET_PUT, name, "", cb);
    req->body = buf_acquire(body);
    req->data = data;
    req->size = size;
    b->stats.bytes_waiting += size;
    submit(req);
}

void bucket_get(struct bucket *b, struct bucket_request *req, const char *name, uint64_t offset, size_t size,
                bucket_cb cb)
{
    request_init(b, req, BUCKET_GET, name, "", cb);
    req->offset = offset;
    req->size = size;
    req->invalid = req->invalid || size == 0 || size > INT32_MAX || offset > (uint64_t)INT64_MAX - size;
    submit(req);
}

void bucket_list(struct bucket *b, struct bucket_request *req, const char *prefix, const char *after, bool folders,
                 bucket_cb cb)
{
    request_init(b, req, BUCKET_LIST, prefix, after, cb);
    req->folders = folders;
    submit(req);
}

void bucket_delete(struct bucket *b, struct bucket_request *req, const char *name, bucket_cb cb)
{
    request_init(b, req, BUCKET_DELETE, name, "", cb);
    submit(req);
}

void bucket_copy(struct bucket *b, struct bucket_request *req, const char *from, const char *to, bucket_cb cb)
{
    bucket_copy_from(b, req, b, from, to, cb);
}

bool bucket_can_copy_from(const struct bucket *b, const struct bucket *source)
{
    return strcmp(b->driver->scheme, "s3") == 0 && b->driver == source->driver &&
           strcmp(b->server, source->server) == 0;
}

void bucket_copy_from(struct bucket *b, struct bucket_request *req, const struct bucket *source, const char *from,
                      const char *to, bucket_cb cb)
{
    assert(source == b || bucket_can_copy_from(b, source));
    request_init(b, req, BUCKET_COPY, to, from, cb);
    req->from = source;
    submit(req);
}

void bucket_prepare(struct bucket *b, struct bucket_request *req, bucket_cb cb)
{
    request_init(b, req, BUCKET_PREPARE, "", "", cb);
    submit(req);
}

/* ---- opening and closing ---- */

static const struct env_bucket_driver *find_driver(const struct env *env, const char *url, char *errmsg)
{
    const struct env_bucket_driver *const *drivers = env->bucket_drivers;
    char known[128] = "";

    for (size_t i = 0; drivers[i] != NULL; i++) {
        size_t length = strlen(drivers[i]->scheme);
        if (strncmp(url, drivers[i]->scheme, length) == 0 && strncmp(url + length, "://", 3) == 0) {
            return drivers[i];
        }
        size_t used = strlen(known);
        (void)snprintf(known + used, sizeof known - used, "%s%s://", i > 0 ? " or " : "", drivers[i]->scheme);
    }
    (void)snprintf(errmsg, ERRMSG_SIZE, "the URL of a bucket must start with %s", known);
    return NULL;
}

static const char *or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static int open_store(struct bucket *b, const struct bucket_params *params, char *errmsg)
{
    size_t length = strlen(params->url);

    b->driver = find_driver(b->env, params->url, errmsg);
    if (b->driver == NULL) {
        return ERR_INVALID;
    }
    size_t location = strlen(b->driver->scheme) + strlen("://");
    while (length > location && params->url[length - 1] == '/') {
        length--;
    }
    if (length >= sizeof b->url) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "the URL of a bucket may have at most %zu bytes", sizeof b->url - 1);
        return ERR_INVALID;
    }
    memcpy(b->url, params->url, length);
    b->location = b->url + location;
    (void)snprintf(b->server, sizeof b->server, "%s %s", or_empty(params->endpoint), or_empty(params->region));
    struct env_bucket_config config = {
        .location = b->location,
        .endpoint = or_empty(params->endpoint),
        .region = or_empty(params->region),
        .uploads = {or_empty(params->uploads.storage_class), or_empty(params->uploads.sse),
                    or_empty(params->uploads.kms_key_id)},
        .concurrency = b->params.concurrency,
    };
    return b->driver->open(b->env, &config, &b->store, errmsg);
}

int bucket_open(struct env *env, const struct bucket_params *params, struct bucket **out, char *errmsg)
{
    struct bucket *b = calloc(1, sizeof *b);

    if (b == NULL) {
        (void)snprintf(errmsg, ERRMSG_SIZE, "%s", err_text(ERR_NOMEM));
        return ERR_NOMEM;
    }
    b->env = env;
    b->params = (struct bucket_params){
        .pool = params->pool,
        .concurrency = params->concurrency != 0 ? params->concurrency : BUCKET_CONCURRENCY_DEFAULT,
        .attempts = params->attempts != 0 ? params->attempts : BUCKET_ATTEMPTS_DEFAULT,
        .timeout_ms = params->timeout_ms != 0 ? params->timeout_ms : BUCKET_TIMEOUT_MS_DEFAULT,
        .clock_ms = params->clock_ms,
        .clock_data = params->clock_data,
    };
    b->window = b->params.concurrency;
    b->progress_ms = env_now_ms(env);
    list_init(&b->queued);
    list_init(&b->started);
    list_init(&b->attempts);
    int rv = open_store(b, params, errmsg);
    if (rv != 0) {
        free(b);
        return rv;
    }
    *out = b;
    return 0;
}

void bucket_close(struct bucket *b)
{
    if (b == NULL) {
        return;
    }
    list_splice_back(&b->started, &b->queued);
    list_for_each_safe (link, &b->started) {
        bucket_cancel(list_entry(link, struct bucket_request, link));
    }
    list_for_each (link, &b->attempts) {
        list_entry(link, struct bucket_attempt, link)->bucket = NULL;
    }
    b->driver->close(b->store);
    free(b);
}

void bucket_avoid_links(struct bucket *b, bool avoids)
{
    b->avoids_links = avoids;
}

const char *bucket_url(const struct bucket *b)
{
    return b->url;
}

const struct bucket_stats *bucket_stats(const struct bucket *b)
{
    return &b->stats;
}
