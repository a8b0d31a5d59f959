/* Checks a program's message, and makes a record of it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "client/src/producer.h"
#include "proto/record/record_iter.h"

#define DELIVER_AT_MIN_MS INT64_C(1000000000000) /* a lower number is probably in seconds, or a delay */
#define HEADERS_ON_STACK 16

/* The owner of this thread's records (outcomes.h), for all producers. Unlike a thread's id, it is never used again.
 * It stays OWNER_ANY in a thread that has not sent, and in a background thread, which cannot flush. */
static _Thread_local uint64_t thread_owner;
static _Atomic uint64_t thread_owner_last;

uint64_t producer_thread_owner(void)
{
    return thread_owner;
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

static int check_message(const struct cairn_producer *p, const struct cairn_message *m, struct cairn_error *error)
{
    if (__builtin_expect(p == NULL || fork_guard_forked(&p->client->fork), 0)) {
        return client_check(CLIENT_OF(p), "send", error);
    }
    if (m == NULL) {
        return ARGUMENTS("send", error, {"message", m});
    }
    if (m->topic == NULL) {
        return ARGUMENTS("send", error, {"message.topic", NULL});
    }
    if (m->partition < CAIRN_PARTITION_ANY) {
        return error_set(error, ERR_INVALID, "send to %.100s: partition %d is below -1", m->topic, m->partition);
    }
    if ((m->key == NULL && m->key_size > 0) || (m->value == NULL && m->value_size > 0)) {
        return error_set(error, ERR_INVALID, "send to %.100s: %s is NULL, and its size is not 0", m->topic,
                         m->key == NULL && m->key_size > 0 ? "key" : "value");
    }
    if (m->key_size > p->field_max_bytes || m->value_size > p->field_max_bytes) {
        return error_set(error, ERR_TOO_BIG, "send to %.100s: a record has at most %u bytes", m->topic,
                         p->field_max_bytes);
    }
    return 0;
}

static int send_record(struct cairn_producer *p, struct accum_record *r, struct waiter *waiter,
                       struct cairn_error *error)
{
    return waiter == NULL ? p->send_record(p, r, error) : producer_confirm_record(p, r, waiter, error);
}

/* Not inlined, so that a record without headers does not pay for their array. */
[[gnu::noinline]] static int send_with_headers(struct cairn_producer *p, const struct cairn_message *m,
                                               const struct accum_record *r, const char *due, struct waiter *waiter,
                                               struct cairn_error *error)
{
    struct record_header on_stack[HEADERS_ON_STACK];
    struct record_header *headers = on_stack;
    size_t count = m->header_count;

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
    int rv = headers_convert(m, p->field_max_bytes, headers, error);
    if (rv == 0) {
        struct accum_record with = *r;

        with.headers = headers;
        with.header_count = (int32_t)(due != NULL ? headers_set_due(headers, count, due) : count);
        rv = send_record(p, &with, waiter, error);
    }
    if (headers != on_stack) {
        free(headers);
    }
    return rv;
}

[[gnu::cold]] int producer_send_failed(struct cairn_producer *p, int rv)
{
    if (rv == ERR_BUFFER_FULL || rv == ERR_LEADER_NOT_READY || rv == ERR_UNKNOWN_OUTCOME ||
        client_check(CLIENT_OF(p), "send", NULL) != 0) {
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

int producer_send_message(struct cairn_producer *p, const struct cairn_message *m, const char *due,
                          struct waiter *waiter, struct cairn_error *error)
{
    int rv = check_message(p, m, error);

    if (rv != 0) {
        return producer_send_failed(p, rv);
    }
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
                             .timestamp_ms = is_now ? wall_ms() : m->timestamp_ms,
                             .tag = m->tag,
                             .owner = thread_owner,
                             .scheduled = due != NULL};

    if (m->header_count == 0 && m->headers_from == NULL && due == NULL) {
        rv = send_record(p, &r, waiter, error);
    } else {
        rv = send_with_headers(p, m, &r, due, waiter, error);
    }
    return rv == 0 ? 0 : producer_send_failed(p, rv);
}

int cairn_producer_send(struct cairn_producer *p, const struct cairn_message *m, struct cairn_error *error)
{
    return producer_send_message(p, m, NULL, NULL, error);
}

int cairn_producer_schedule(struct cairn_producer *p, const struct cairn_message *m, int64_t deliver_at_ms,
                            struct cairn_error *error)
{
    char due[24];

    if (deliver_at_ms < DELIVER_AT_MIN_MS) {
        error_set(error, ERR_INVALID, "schedule: %lld is not a time since September 2001 in epoch milliseconds",
                  (long long)deliver_at_ms);
        return producer_send_failed(p, ERR_INVALID);
    }
    if (m != NULL && (m->key == NULL || m->key_size == 0)) {
        error_set(error, ERR_INVALID, "schedule: the record needs a key that is not empty");
        return producer_send_failed(p, ERR_INVALID);
    }
    (void)snprintf(due, sizeof due, "%lld", (long long)deliver_at_ms);
    return producer_send_message(p, m, due, NULL, error);
}
