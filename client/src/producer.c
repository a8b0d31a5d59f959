/* The public producer. The program's threads and the engine share accum.h, under one mutex. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "client/src/consumer_fail.h"
#include "client/src/producer.h"
#include "client/src/producer_replay.h"
#include "client/src/transaction_input.h"
#include "proto/record/partitioner.h"
#include "proto/record/record_iter.h"

#define TOPIC_PATIENCE_MS 3000 /* a topic that was just created may not be known to all nodes yet */
#define DELIVER_AT_MIN_MS INT64_C(1000000000000) /* a lower number is probably in seconds, or a delay */
#define HEADERS_ON_STACK 16
/* In the order of enum once_partitioner: first as the topic config names them, then as librdkafka does. */
#define PARTITIONERS "murmur2|crc32|fnv1a|murmur2_random|consistent_random|fnv1a_random"
_Static_assert(ONCE_PARTITIONERS == 3, "PARTITIONERS names each one twice");

/* The owner of this thread's records (outcomes.h), for all producers. Unlike a thread's id, it is never used again.
 * It stays OWNER_ANY in a thread that has not sent, and in a background thread, which cannot flush. The model saves
 * each send a function call. */
static _Thread_local uint64_t thread_owner __attribute__((tls_model("initial-exec")));
static _Atomic uint64_t thread_owner_last;

/* A confirmed send. */
struct waiter {
    struct confirmation confirmation;
    uv_cond_t confirmed; /* its own, so that a batch wakes only the threads whose records it has */
    bool is_confirmed;
    uint32_t timeout_ms;
};

static void host_lock(struct producer_host *host)
{
    uv_mutex_lock(&container_of(host, struct cairn_producer, host)->mutex);
}

static void host_unlock(struct producer_host *host)
{
    uv_mutex_unlock(&container_of(host, struct cairn_producer, host)->mutex);
}

static uint64_t host_now_ns(struct producer_host *host)
{
    return driver_now_ns();
}

static void host_changed(struct producer_host *host)
{
    struct cairn_producer *p = container_of(host, struct cairn_producer, host);

    producer_ready_set(p);
    if (p->waiters > 0) {
        uv_cond_broadcast(&p->changed);
    }
}

static void host_delivered(struct producer_host *host, struct batch *b)
{
    struct cairn_producer *p = container_of(host, struct cairn_producer, host);
    struct cairn_delivery delivery = {.code = b->status,
                                      .text = b->text != NULL ? b->text : err_text(b->status),
                                      .topic = b->partition->topic->name,
                                      .partition = (int32_t)b->partition->partition,
                                      .base_offset = b->base_offset,
                                      .count = (size_t)b->builder.count,
                                      .tags = b->tags};

    uv_mutex_lock(&p->mutex);
    producer_deliver(p, &delivery);
    uv_mutex_unlock(&p->mutex);
}

static int producer_options(struct cairn_producer *p, const struct cairn_options *options, struct cairn_error *error)
{
    struct accum_config *a = &p->config.accum;
    int codec = 0;
    int callbacks = 0;
    int chooses = 0;
    int partitioner = -1; /* not set */
    uint32_t in_flight = a->in_flight_max;
    const char *id = "";
    const struct option_field fields[] = {
        {.name = "linger_ms", .kind = OPTION_U32, .target = &a->linger_ms, .max = 60000},
        {.name = "batch_size_bytes", .kind = OPTION_U32, .target = &a->batch_size_bytes, .min = 512, .max = 8u << 20},
        {.name = "buffer_max_bytes",
         .kind = OPTION_U64,
         .target = &a->buffer_max_bytes,
         .min = 64u << 10,
         .max = 1ull << 40},
        {.name = "compression", .kind = OPTION_CHOICE, .target = &codec, .choices = "none|gzip|snappy|lz4|zstd"},
        {.name = "partitioner", .kind = OPTION_CHOICE, .target = &partitioner, .choices = PARTITIONERS},
        {.name = "choose_partitions", .kind = OPTION_CHOICE, .target = &chooses, .choices = "false|true"},
        {.name = "callbacks", .kind = OPTION_CHOICE, .target = &callbacks, .choices = "background|dispatch"},
        {.name = "max_block_ms", .kind = OPTION_U32, .target = &p->max_block_ms, .max = INT_MAX},
        {.name = "delivery_timeout_ms",
         .kind = OPTION_U32,
         .target = &a->delivery_timeout_ms,
         .min = 100,
         .max = 3600000},
        {.name = "in_flight_max", .kind = OPTION_U32, .target = &in_flight, .min = 1, .max = PRODUCER_IN_FLIGHT_MAX},
        {.name = "transactional_id", .kind = OPTION_TEXT, .target = &id},
        {.name = "transaction_timeout_ms",
         .kind = OPTION_U32,
         .target = &p->config.transaction_timeout_ms,
         .min = 1000,
         .max = TRANSACTION_TIMEOUT_MAX_MS},
    };
    int rv = options_apply(options, fields, sizeof fields / sizeof fields[0], error);

    if (rv == 0 && a->batch_size_bytes > a->buffer_max_bytes) {
        rv = error_set(error, ERR_CONFIG, "option batch_size_bytes: must not be above buffer_max_bytes");
    }
    if (rv == 0 && (strlen(id) >= TRANSACTIONAL_ID_SIZE || id[0] == '\n')) {
        rv = error_set(error, ERR_CONFIG,
                       "option transactional_id: at most %d bytes, and no line break at the beginning",
                       TRANSACTIONAL_ID_SIZE - 1);
    }
    (void)snprintf(p->config.transactional_id, sizeof p->config.transactional_id, "%s", id);
    p->config.codec = (uint8_t)codec; /* the choices are in the order of their numbers */
    a->in_flight_max = in_flight;
    a->chooses_partitions = chooses == 1;
    p->queues_deliveries = callbacks == 1;
    if (partitioner >= 0) {
        a->has_partitioner = true;
        a->partitioner = (uint8_t)(partitioner % ONCE_PARTITIONERS);
    }
    return rv;
}

static void task_open(struct engine *engine, void *arg)
{
    struct cairn_producer *p = arg;

    p->rv = producer_new(engine, &p->host, &p->config, &p->engine);
}

static void task_close(struct engine *engine, void *arg)
{
    struct cairn_producer *p = arg;

    /* A callback may use the producer, so none can run after this. The program's thread waits meanwhile. */
    uv_mutex_lock(&p->mutex);
    p->queues_deliveries = false;
    producer_run_deliveries(p);
    uv_mutex_unlock(&p->mutex);
    p->rv = producer_close(p->engine);
}

int cairn_producer_open(struct cairn_client *client, const struct cairn_options *options, struct cairn_producer **out,
                        struct cairn_error *error)
{
    struct cairn_producer *p;
    int rv = client_check(client, "open producer", error);

    rv = rv == 0 ? ARGUMENTS("open producer", error, {"out", out}) : rv;
    if (rv != 0) {
        return rv;
    }
    p = calloc(1, sizeof *p);
    if (p == NULL) {
        return error_set(error, ERR_NOMEM, "open producer: out of memory");
    }
    p->client = client;
    p->host.lock = host_lock;
    p->host.unlock = host_unlock;
    p->host.now_ns = host_now_ns;
    p->host.delivered = host_delivered;
    p->host.changed = host_changed;
    p->send_record = producer_send_record;
    p->max_block_ms = PRODUCER_MAX_BLOCK_MS;
    p->field_max_bytes = RECORD_BATCH_SIZE_MAX;
    p->ready_fd = -1;
    list_init(&p->deliveries);
    producer_config_init(&p->config);
    rv = producer_options(p, options, error);
    if (rv != 0) {
        goto err;
    }
    if (uv_mutex_init(&p->mutex) != 0) {
        rv = error_set(error, ERR_NOMEM, "open producer: out of memory");
        goto err;
    }
    if (uv_cond_init(&p->changed) != 0) {
        rv = error_set(error, ERR_NOMEM, "open producer: out of memory");
        goto err_after_mutex;
    }
    driver_run(&client->driver, task_open, p);
    rv = p->rv;
    if (rv != 0) {
        error_set(error, rv, "open producer: %s", err_text(rv));
        goto err_after_cond;
    }
    atomic_fetch_add(&client->users, 1);
    *out = p;
    return 0;

err_after_cond:
    uv_cond_destroy(&p->changed);
err_after_mutex:
    uv_mutex_destroy(&p->mutex);
err:
    free(p);
    return rv;
}

void cairn_producer_on_delivery(struct cairn_producer *p,
                                void (*callback)(void *arg, const struct cairn_delivery *delivery), void *arg)
{
    if (client_check(CLIENT_OF(p), "on delivery", NULL) != 0) {
        return;
    }
    uv_mutex_lock(&p->mutex);
    p->callback = callback;
    p->callback_arg = arg;
    p->engine->outcomes.has_callback = callback != NULL;
    uv_mutex_unlock(&p->mutex);
}

void producer_keep_zero_timestamps(struct cairn_producer *p)
{
    p->keeps_zero_timestamps = true;
}

static void set_batches(struct cairn_producer *p, uint32_t size_bytes, uint8_t codec)
{
    uv_mutex_lock(&p->mutex);
    p->field_max_bytes = MAX(size_bytes, RECORD_BATCH_SIZE_MAX);
    p->engine->accum.config.batch_size_bytes = size_bytes;
    if (p->engine->config.codec != codec) { /* the loop thread reads it without the lock */
        p->engine->config.codec = codec;
    }
    uv_mutex_unlock(&p->mutex);
}

void producer_limit_batches(struct cairn_producer *p, uint32_t max_bytes)
{
    set_batches(p, MIN(max_bytes, p->config.accum.batch_size_bytes), p->config.codec);
}

void producer_allow_large_batches(struct cairn_producer *p, uint8_t codec)
{
    set_batches(p, (uint32_t)MIN(CODEC_DECOMPRESSED_MAX, p->config.accum.buffer_max_bytes), codec);
}

bool producer_wait(struct cairn_producer *p, uint64_t deadline_ns)
{
    uint64_t now_ns = driver_now_ns();

    if (now_ns >= deadline_ns) {
        return false;
    }
    p->waiters++;
    (void)uv_cond_timedwait(&p->changed, &p->mutex, deadline_ns - now_ns);
    p->waiters--;
    return true;
}

/* Locked. Errors: those of accum_append; ERR_TRANSACTION_STATE, ERR_PRODUCER_FENCED. */
static int producer_append(struct cairn_producer *p, const struct accum_record *r, bool *wake)
{
    const struct transaction *t = &p->engine->transaction;

    if (__builtin_expect(producer_has_transactions(p->engine), 0) && (t->state != TRANSACTION_OPEN || t->error != 0)) {
        return t->error != 0 ? t->error : ERR_TRANSACTION_STATE;
    }
    return accum_append(&p->engine->accum, r, wake);
}

/* What was known about the topic when a record was refused. */
struct refusal {
    uint32_t partitions; /* 0: not known */
    int topic_error;     /* when the question about the topic was sent */
    bool closed;         /* the producer is being closed */
    bool is_misplaced;   /* accum_is_misplaced() */
};

static int send_invalid(const struct cairn_message *m, const struct refusal *r, struct cairn_error *error)
{
    if (r->closed) {
        return error_set(error, ERR_INVALID, "send to %.100s: the producer is being closed", m->topic);
    }
    if (m->topic[0] == '\0' || strlen(m->topic) > CLIENT_TOPIC_NAME_MAX) {
        return error_set(error, ERR_INVALID, "send to \"%.100s\": a topic's name has 1 to %d bytes", m->topic,
                         CLIENT_TOPIC_NAME_MAX);
    }
    if (r->is_misplaced) {
        return error_set(error, ERR_INVALID,
                         "send to %.60s: the partition is 0, but the key belongs to another one: set .partition = "
                         "CAIRN_PARTITION_ANY, or the option choose_partitions=true if you mean partition 0",
                         m->topic);
    }
    if (r->partitions > 0 && m->partition >= 0 && (uint32_t)m->partition >= r->partitions) {
        return error_set(error, ERR_INVALID, "send to %.100s: there is no partition %d, the last one is %u", m->topic,
                         m->partition, r->partitions - 1);
    }
    return error_set(error, ERR_INVALID, "send to %.100s: timestamp_ms %lld is not in the years 1 to 9999 (%lld to %lld)",
                     m->topic, (long long)m->timestamp_ms, RECORD_TIMESTAMP_MIN, RECORD_TIMESTAMP_MAX);
}

static int send_error(const struct cairn_producer *p, const struct cairn_message *m, const struct refusal *r, int rv,
                      struct cairn_error *error)
{
    if (client_check_cluster(p->client, error) != 0) {
        return ERR_CLUSTER_MISMATCH;
    }
    switch (rv) {
    case ERR_BUFFER_FULL:
        return error_set(error, rv,
                         "send to %.100s: the buffer of %llu bytes is full, because records are sent faster than the "
                         "cluster accepts them; try again, or raise buffer_max_bytes",
                         m->topic, (unsigned long long)p->config.accum.buffer_max_bytes);
    case ERR_UNKNOWN_TOPIC:
        if (strcmp(m->topic, "__consumer_offsets") == 0) {
            return error_set(error, rv, "send to %s: this topic is internal, and clients cannot write to it", m->topic);
        }
        return error_set(error, rv, "send to %.100s: there is no such topic: create it first", m->topic);
    case ERR_REFUSED:
        return error_set(error, rv, "send to %.100s: it is not a schedule topic, so the record would arrive at once",
                         m->topic);
    case ERR_TRANSACTION_STATE:
    case ERR_PRODUCER_FENCED:
        return error_set(error, rv, "send to %.100s: no transaction is open that could still be committed", m->topic);
    case ERR_LEADER_NOT_READY:
        return error_set(error, rv, "send to %.100s: no node has said yet where the topic is: can a node be reached?",
                         m->topic);
    default:
        if (r->partitions == 0 && r->topic_error == rv && !r->closed) {
            return error_set(error, rv, "send to %.100s: the cluster does not say which nodes lead its partitions: %s",
                             m->topic, err_text(rv));
        }
        return rv == ERR_INVALID
                   ? send_invalid(m, r, error)
                   : error_set(error, rv, "send to %.100s partition %d: %s", m->topic, m->partition, err_text(rv));
    }
}

/* True if the cluster has denied the topic of the last attempt, and denied it again when asked after @begin_ns.
 * Locked. */
static bool topic_denied(const struct cairn_producer *p, uint64_t begin_ns)
{
    const struct accum_topic *t = p->engine->accum.topic_last;

    return t != NULL && t->gone && t->asked_ns >= begin_ns;
}

/* The slow path: the record was refused, but the reason may pass. Locked. */
static int send_wait(struct cairn_producer *p, const struct accum_record *r, uint32_t block_ms, int rv, bool *wake)
{
    uint64_t begin_ns = driver_now_ns();
    uint64_t deadline_ns = begin_ns + block_ms * NS_PER_MS;
    uint64_t patience_ns = begin_ns + TOPIC_PATIENCE_MS * NS_PER_MS;

    if (block_ms == 0 || driver_on_loop(&p->client->driver)) {
        return rv;
    }
    patience_ns = patience_ns < deadline_ns ? patience_ns : deadline_ns;
    while (rv == ERR_BUFFER_FULL || rv == ERR_LEADER_NOT_READY ||
           (rv == ERR_UNKNOWN_TOPIC && !topic_denied(p, begin_ns))) {
        bool full = rv == ERR_BUFFER_FULL;
        bool more;

        if (full && p->engine->accum.waiters++ == 0) {
            *wake = true; /* half-filled batches leave now */
        }
        if (*wake) {
            driver_wake(&p->client->driver);
            *wake = false;
        }
        more = producer_wait(p, rv == ERR_UNKNOWN_TOPIC ? patience_ns : deadline_ns);
        if (full) {
            p->engine->accum.waiters--;
        }
        if (!more) {
            break;
        }
        rv = producer_append(p, r, wake);
    }
    return rv;
}

/* Copies the headers of a consumed record to @out, then those of the message. Errors: ERR_INVALID, with a text. */
static int headers_convert(const struct cairn_message *m, size_t max_bytes, struct record_header *out,
                           struct cairn_error *error)
{
    size_t n = 0;

    if (m->headers_from != NULL) {
        struct record from = {.header_count = (int32_t)m->headers_from->header_count,
                              .headers = m->headers_from->headers,
                              .headers_end = m->headers_from->headers_end};
        while (n < m->headers_from->header_count && record_header_next(&from, &out[n])) {
            n++;
        }
        if (n != m->headers_from->header_count) {
            return error_set(error, ERR_INVALID, "send to %.100s: headers_from is not a record of the last poll",
                             m->topic);
        }
    }
    for (size_t i = 0; i < m->header_count; i++) {
        const struct cairn_header *h = &m->headers[i];
        size_t key_size = h->key != NULL ? strlen(h->key) : SIZE_MAX;

        if (h->value == NULL && h->value_size > 0) {
            return error_set(error, ERR_INVALID,
                             "send to %.100s: the value of header %zu is NULL, and its size is not 0", m->topic, i);
        }
        if (key_size > max_bytes || h->value_size > max_bytes) {
            return error_set(error, ERR_INVALID, "send to %.100s: header %zu has %s", m->topic, i,
                             h->key == NULL ? "no key" : "too large a key or value");
        }
        out[n].key = (const uint8_t *)h->key;
        out[n].key_length = (int32_t)key_size;
        out[n].value = h->value;
        out[n++].value_length = h->value != NULL ? (int32_t)h->value_size : -1;
    }
    return 0;
}

static int64_t wall_ms(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_REALTIME, &ts);
    return (int64_t)ts.tv_sec * 1000 + ts.tv_nsec / 1000000;
}

/* The slow path of a send, after the error @rv. Locked. */
static int send_again(struct cairn_producer *p, const struct cairn_message *m, const struct accum_record *r,
                      uint32_t block_ms, int rv, bool *wake, struct cairn_error *error)
{
    const struct accum *a = &p->engine->accum;

    rv = send_wait(p, r, block_ms, rv, wake);
    if (rv == 0) {
        return 0;
    }
    struct refusal refusal = {.closed = a->closed};
    if (a->topic_last != NULL) {
        refusal.partitions = a->topic_last->partition_count;
        refusal.topic_error = a->topic_last->error;
        refusal.is_misplaced = accum_is_misplaced(a, a->topic_last, r);
    }
    return send_error(p, m, &refusal, rv, error);
}

int producer_send_record(struct cairn_producer *p, const struct cairn_message *m, const struct accum_record *r,
                         struct cairn_error *error)
{
    bool wake = false;
    int rv;

    uv_mutex_lock(&p->mutex);
    rv = producer_append(p, r, &wake);
    if (__builtin_expect(rv != 0, 0)) {
        rv = send_again(p, m, r, p->max_block_ms, rv, &wake, error);
    }
    uv_mutex_unlock(&p->mutex);
    if (wake) {
        driver_wake(&p->client->driver);
    }
    return rv;
}

static void waiter_wake(struct confirmation *confirmation)
{
    struct waiter *w = container_of(confirmation, struct waiter, confirmation);

    w->is_confirmed = true;
    uv_cond_signal(&w->confirmed);
}

/* Locked. */
static int await_confirmation(struct cairn_producer *p, const struct cairn_message *m, struct waiter *w,
                              uint64_t deadline_ns, struct cairn_error *error)
{
    const struct failure *failure = &w->confirmation.failure;

    p->waiters++;
    for (uint64_t now_ns = driver_now_ns(); !w->is_confirmed && now_ns < deadline_ns; now_ns = driver_now_ns()) {
        (void)uv_cond_timedwait(&w->confirmed, &p->mutex, deadline_ns - now_ns);
    }
    p->waiters--;
    if (!w->is_confirmed) {
        return error_set(error, ERR_UNKNOWN_OUTCOME,
                         "send to %.100s: the record was not confirmed within %u ms, and may still be written",
                         m->topic, w->timeout_ms);
    }
    return failure->code != 0 ? error_set(error, failure->code, "%s", failure->text) : 0;
}

static int send_confirmed(struct cairn_producer *p, const struct cairn_message *m, struct accum_record *r,
                          struct waiter *w, struct cairn_error *error)
{
    uint64_t deadline_ns = driver_now_ns() + w->timeout_ms * NS_PER_MS;
    bool wake = false;

    uv_mutex_lock(&p->mutex);
    if (outcomes_await(&p->engine->outcomes, &w->confirmation) != 0) {
        uv_mutex_unlock(&p->mutex);
        return error_set(error, ERR_NOMEM, "send to %.100s: out of memory", m->topic);
    }
    r->owner = w->confirmation.owner;
    int rv = producer_append(p, r, &wake);
    if (rv != 0) {
        rv = send_again(p, m, r, w->timeout_ms, rv, &wake, error);
    }
    if (wake) {
        driver_wake(&p->client->driver);
    }
    if (rv == 0) {
        rv = await_confirmation(p, m, w, deadline_ns, error);
    }
    if (!w->is_confirmed) {
        outcomes_abandon(&p->engine->outcomes, &w->confirmation);
    }
    uv_mutex_unlock(&p->mutex);
    return rv;
}

static int send_record(struct cairn_producer *p, const struct cairn_message *m, const struct record_header *headers,
                       size_t header_count, bool scheduled, struct waiter *waiter, struct cairn_error *error)
{
    if (__builtin_expect(thread_owner == OWNER_ANY, 0) && !driver_on_loop(&p->client->driver)) {
        thread_owner = ++thread_owner_last;
    }
    bool is_now = m->timestamp_ms == CAIRN_TIMESTAMP_NOW && !p->keeps_zero_timestamps;
    struct accum_record r = {.topic = m->topic,
                             .partition = m->partition,
                             .key = m->key,
                             .key_length = m->key != NULL ? (int32_t)m->key_size : -1,
                             .value = m->value,
                             .value_length = m->value != NULL ? (int32_t)m->value_size : -1,
                             .headers = headers,
                             .header_count = (int32_t)header_count,
                             .timestamp_ms = is_now ? wall_ms() : m->timestamp_ms,
                             .tag = m->tag,
                             .owner = thread_owner,
                             .scheduled = scheduled};

    return waiter == NULL ? p->send_record(p, m, &r, error) : send_confirmed(p, m, &r, waiter, error);
}

/* Replaces the header deliver_at, which a record may have from an earlier schedule. Returns the new count. */
static size_t headers_set_due(struct record_header *headers, size_t count, const char *due)
{
    static const uint8_t name[] = "deliver_at";
    const int32_t length = sizeof name - 1;
    size_t kept = 0;

    for (size_t i = 0; i < count; i++) {
        if (headers[i].key_length != length || memcmp(headers[i].key, name, sizeof name - 1) != 0) {
            headers[kept++] = headers[i];
        }
    }
    headers[kept] = (struct record_header){
        .key = name, .key_length = length, .value = (const uint8_t *)due, .value_length = (int32_t)strlen(due)};
    return kept + 1;
}

/* @due: the value of the header deliver_at; NULL: the record is not scheduled. @waiter: NULL unless the send is
 * confirmed. */
static int send_message(struct cairn_producer *p, const struct cairn_message *m, const char *due, struct waiter *waiter,
                        struct cairn_error *error)
{
    struct record_header on_stack[HEADERS_ON_STACK];
    struct record_header *headers = on_stack;
    size_t count;
    int rv;

    if (__builtin_expect(p == NULL || fork_guard_forked(&p->client->fork), 0)) {
        return client_check(CLIENT_OF(p), "send", error);
    }
    if (m == NULL || m->topic == NULL) {
        return m == NULL ? ARGUMENTS("send", error, {"message", m}) : ARGUMENTS("send", error, {"message.topic", NULL});
    }
    if (m->partition < CAIRN_PARTITION_ANY) {
        return error_set(error, ERR_INVALID, "send to %.100s: partition %d is below -1", m->topic, m->partition);
    }
    if ((m->key == NULL && m->key_size > 0) || (m->value == NULL && m->value_size > 0)) {
        return error_set(error, ERR_INVALID, "send to %.100s: %s is NULL, and its size is not 0", m->topic,
                         m->key == NULL && m->key_size > 0 ? "key" : "value");
    }
    count = m->header_count;
    if (m->key_size > p->field_max_bytes || m->value_size > p->field_max_bytes) {
        return error_set(error, ERR_TOO_BIG, "send to %.100s: a record has at most %u bytes", m->topic,
                         p->field_max_bytes);
    }
    if (__builtin_expect(count == 0 && m->headers_from == NULL && due == NULL, 1)) {
        return send_record(p, m, NULL, 0, false, waiter, error);
    }
    if (count > 0 && m->headers == NULL) {
        return error_set(error, ERR_INVALID, "send to %.100s: header_count is %zu and headers is NULL", m->topic,
                         count);
    }
    count += m->headers_from != NULL ? m->headers_from->header_count : 0;
    if (count > PRODUCER_HEADERS_MAX) {
        return error_set(error, ERR_INVALID, "send to %.100s: %zu headers, at most %d are allowed", m->topic, count,
                         PRODUCER_HEADERS_MAX);
    }
    if (count + 1 > HEADERS_ON_STACK) {
        headers = malloc((count + 1) * sizeof *headers);
        if (headers == NULL) {
            return error_set(error, ERR_NOMEM, "send to %.100s: out of memory", m->topic);
        }
    }
    rv = headers_convert(m, p->field_max_bytes, headers, error);
    if (rv == 0) {
        count = due != NULL ? headers_set_due(headers, count, due) : count;
        rv = send_record(p, m, headers, count, due != NULL, waiter, error);
    }
    if (headers != on_stack) {
        free(headers);
    }
    return rv;
}

/* A send has ended with @rv. A transaction must not be committed without the record, unless the error only asks the
 * program to send it again. */
static int send_ended(struct cairn_producer *p, int rv)
{
    if (__builtin_expect(rv == 0, 1) || rv == ERR_BUFFER_FULL || rv == ERR_LEADER_NOT_READY ||
        rv == ERR_UNKNOWN_OUTCOME || client_check(CLIENT_OF(p), "send", NULL) != 0) {
        return rv;
    }
    char text[ERRMSG_SIZE];

    (void)snprintf(text, sizeof text, "a send has failed, so it must be aborted: %s", err_text(rv));
    uv_mutex_lock(&p->mutex);
    if (p->engine->transaction.state == TRANSACTION_OPEN) {
        transaction_fail(p->engine, ERR_TRANSACTION_STATE, text);
    }
    uv_mutex_unlock(&p->mutex);
    return rv;
}

int cairn_producer_send(struct cairn_producer *p, const struct cairn_message *m, struct cairn_error *error)
{
    return send_ended(p, send_message(p, m, NULL, NULL, error));
}

int cairn_producer_send_confirmed(struct cairn_producer *p, const struct cairn_message *m, uint32_t timeout_ms,
                                  int32_t *partition, int64_t *offset, struct cairn_error *error)
{
    struct waiter w = {.confirmation.done = waiter_wake, .timeout_ms = timeout_ms};
    int rv = client_check_waits(CLIENT_OF(p), "confirmed send", error);

    if (rv != 0) {
        return rv;
    }
    if (uv_cond_init(&w.confirmed) != 0) {
        return send_ended(p, error_set(error, ERR_NOMEM, "confirmed send: out of memory"));
    }
    rv = send_ended(p, send_message(p, m, NULL, &w, error));
    uv_cond_destroy(&w.confirmed);
    if (rv == 0 && partition != NULL) {
        *partition = (int32_t)w.confirmation.partition;
    }
    if (rv == 0 && offset != NULL) {
        *offset = w.confirmation.offset;
    }
    return rv;
}

int cairn_producer_schedule(struct cairn_producer *p, const struct cairn_message *m, int64_t deliver_at_ms,
                            struct cairn_error *error)
{
    char due[24];
    int rv;

    if (deliver_at_ms < DELIVER_AT_MIN_MS) {
        rv = error_set(error, ERR_INVALID, "schedule: %lld is not a time since September 2001 in epoch milliseconds",
                       (long long)deliver_at_ms);
    } else if (m != NULL && (m->key == NULL || m->key_size == 0)) {
        rv = error_set(error, ERR_INVALID, "schedule: the record needs a key that is not empty");
    } else {
        snprintf(due, sizeof due, "%lld", (long long)deliver_at_ms);
        rv = send_message(p, m, due, NULL, error);
    }
    return send_ended(p, rv);
}

/* Waits for the records of all threads, because a close may follow. Returns whether the caller's have ended. Locked. */
static bool flush_wait(struct cairn_producer *p, uint32_t timeout_ms)
{
    uint64_t deadline_ns = driver_now_ns() + timeout_ms * NS_PER_MS;
    struct accum *a = &p->engine->accum;
    bool wake = false;

    a->flushing++;
    uint64_t number = accum_flush(a, &wake);
    if (wake) {
        driver_wake(&p->client->driver);
    }
    while (!accum_flushed(a, number) && producer_wait(p, deadline_ns)) {
    }
    a->flushing--;
    return accum_flushed_for(a, number, thread_owner);
}

int cairn_producer_flush(struct cairn_producer *p, uint32_t timeout_ms, struct cairn_error *error)
{
    int rv = client_check_waits(CLIENT_OF(p), "flush", error);

    if (rv != 0) {
        return rv;
    }
    uv_mutex_lock(&p->mutex);
    if (flush_wait(p, timeout_ms)) {
        struct failure failure = outcomes_take(&p->engine->outcomes, thread_owner);
        rv = failure.code != 0 ? error_set(error, failure.code, "%s", failure.text) : 0;
    } else {
        rv = error_set(error, ERR_TIMEOUT, "flush: some records were still under way after %u ms", timeout_ms);
    }
    producer_run_deliveries(p);
    uv_mutex_unlock(&p->mutex);
    return rv;
}

void cairn_producer_stats(struct cairn_producer *p, struct cairn_producer_stats *stats)
{
    const struct producer_counts *c;

    if (stats == NULL) {
        return;
    }
    *stats = (struct cairn_producer_stats){0};
    if (client_check(CLIENT_OF(p), "stats", NULL) != 0) {
        return;
    }
    c = &p->engine->counts;
    uv_mutex_lock(&p->mutex);
    *stats = (struct cairn_producer_stats){.records_sent = p->engine->accum.records_sent,
                                           .records_acknowledged = c->records_acknowledged,
                                           .records_unknown = c->records_unknown,
                                           .records_failed = c->records_failed,
                                           .bytes_acknowledged = c->bytes_acknowledged,
                                           .batches_acknowledged = c->batches_acknowledged,
                                           .batches_retried = c->batches_retried,
                                           .buffer_used_bytes = p->engine->accum.used_bytes};
    uv_mutex_unlock(&p->mutex);
}

/* What closing does to the records of the program's last transaction, or 0. Locked. */
static int unfinished_transaction(const struct cairn_producer *p)
{
    if (!p->is_begun || p->engine->accum.records_sent == p->sent_before) {
        return 0;
    }
    bool may_be_committed = p->committing || p->engine->transaction.error == ERR_UNKNOWN_OUTCOME;

    return may_be_committed ? ERR_UNKNOWN_OUTCOME : ERR_TRANSACTION_STATE;
}

int cairn_producer_close(struct cairn_producer *p, uint32_t timeout_ms)
{
    int rv = p != NULL ? client_check_waits(p->client, "close producer", NULL) : 0;

    if (p == NULL || rv != 0) {
        return rv;
    }
    const struct transaction *t = &p->engine->transaction;
    bool has_transactions = producer_has_transactions(p->engine); /* then commit and abort have told of the records */

    uv_mutex_lock(&p->mutex);
    rv = has_transactions ? unfinished_transaction(p) : producer_queued_failure(p);
    p->engine->outcomes.has_callback = false; /* it can no longer send a record again */
    producer_run_deliveries(p);
    if (p->waiters > 0 || p->ending || p->dispatching) {
        p->engine->outcomes.has_callback = p->callback != NULL;
        uv_mutex_unlock(&p->mutex);
        return ERR_BUSY; /* a thread waits in send or flush, and would use freed memory when it wakes */
    }
    bool is_open = t->state == TRANSACTION_OPEN || t->state == TRANSACTION_FLUSHING || t->chained;
    if (timeout_ms > 0 && !is_open) {
        (void)flush_wait(p, timeout_ms);
        producer_run_deliveries(p);
    }
    uv_mutex_unlock(&p->mutex);
    if (timeout_ms > 0 && is_open) {
        (void)cairn_producer_abort(p, timeout_ms, NULL); /* readers need not wait for the transaction's time limit */
    }
    driver_run(&p->client->driver, task_close, p);
    if (rv == 0 && !has_transactions) {
        rv = p->rv;
    }
    failure_report_end(p, false);
    transaction_input_end(p, false);
    transaction_input_release(p);
    if (p->ready_fd >= 0) {
        close(p->ready_fd);
    }
    atomic_fetch_sub(&p->client->users, 1);
    uv_cond_destroy(&p->changed);
    uv_mutex_destroy(&p->mutex);
    free(p);
    return rv == ERR_INVALID || rv == ERR_BUSY ? ERR_REFUSED : rv; /* these two would say that it is still open */
}
