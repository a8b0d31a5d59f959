/* Opens, flushes and closes the public producer. The program's threads and the engine share accum.h, under one
 * mutex. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/src/consumer_fail.h"
#include "client/src/producer.h"
#include "client/src/transaction_input.h"
#include "proto/record/partitioner.h"

/* In the order of enum once_partitioner: first as the topic config names them, then as librdkafka does. */
#define PARTITIONERS "murmur2|crc32|fnv1a|murmur2_random|consistent_random|fnv1a_random"
_Static_assert(ONCE_PARTITIONERS == 3, "PARTITIONERS names each one twice");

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

    if (rv == 0) {
        rv = ARGUMENTS("open producer", error, {"out", out});
    }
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
    return accum_flushed_for(a, number, producer_thread_owner());
}

int cairn_producer_flush(struct cairn_producer *p, uint32_t timeout_ms, struct cairn_error *error)
{
    int rv = client_check_waits(CLIENT_OF(p), "flush", error);

    if (rv != 0) {
        return rv;
    }
    uv_mutex_lock(&p->mutex);
    if (flush_wait(p, timeout_ms)) {
        struct failure failure = outcomes_take(&p->engine->outcomes, producer_thread_owner());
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
