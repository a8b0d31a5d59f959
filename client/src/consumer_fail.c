/* Reports a failed record of a consumer group, and marks it as done when the report is durable. */
#include "client/src/consumer_fail.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/consumer.h"
#include "client/src/producer.h"
#include "client/src/transaction_input.h"

static const char what[] = "report a failed record";

enum report_state {
    REPORT_OPEN,      /* the consumer and the producer both hold it */
    REPORT_COMMITTED, /* only the consumer holds it */
    REPORT_DROPPED    /* one of them has released it: the transaction was aborted, or the consumer closed */
};

struct failure_report {
    struct list link; /* consumer->failure_reports */
    _Atomic enum report_state state;
    const struct cairn_consumer *consumer; /* only compared */
    char topic[CLIENT_TOPIC_NAME_MAX + 1];
    uint32_t partition;
    int64_t offset;
};

static void report_release(struct failure_report *report, enum report_state state)
{
    if (atomic_exchange(&report->state, state) != REPORT_OPEN) {
        free(report);
    }
}

void failure_report_end(struct cairn_producer *p, bool is_committed)
{
    if (p->failure_report != NULL) {
        report_release(p->failure_report, is_committed ? REPORT_COMMITTED : REPORT_DROPPED);
        p->failure_report = NULL;
    }
}

/* Locked. */
static void mark_done(struct cairn_consumer *c, const char *topic, uint32_t partition, int64_t offset)
{
    struct consumer_partition *p = consumer_find(c->engine, topic, partition);

    if (p != NULL && consumer_failed(p, offset)) {
        consumer_ready_set(c); /* a rebalance or more records may have waited for this one */
    }
}

void failure_reports_apply(struct cairn_consumer *c)
{
    list_for_each_safe (pos, &c->failure_reports) {
        struct failure_report *report = list_entry(pos, struct failure_report, link);
        enum report_state state = atomic_load(&report->state);

        if (state == REPORT_COMMITTED) {
            mark_done(c, report->topic, report->partition, report->offset);
        }
        if (state != REPORT_OPEN) {
            list_remove(&report->link);
            free(report);
        }
    }
}

void failure_reports_close(struct cairn_consumer *c)
{
    list_for_each_safe (pos, &c->failure_reports) {
        report_release(list_entry(pos, struct failure_report, link), REPORT_DROPPED);
    }
}

int failure_report_offsets(struct cairn_consumer *c, const struct failure_report *report,
                           struct membership_offsets **out)
{
    struct consumer_partition *p = NULL;

    if (report != NULL && report->consumer == c) {
        p = consumer_find(c->engine, report->topic, report->partition);
    }
    if (p == NULL || marks_low(&p->marks) != report->offset) {
        return membership_processed(c->engine->group, out);
    }
    /* The lock is held throughout, so no commit outside the transaction sees the higher offset. */
    int64_t done_offset = p->done_offset;
    int64_t next = marks_second_low(&p->marks);

    p->done_offset = next >= 0 ? next : p->given_offset;
    int rv = membership_processed(c->engine->group, out);
    p->done_offset = done_offset;
    return rv;
}

static int send_failure(struct cairn_consumer *c, struct cairn_producer *p, const struct cairn_record *record,
                        const char *reason, bool final, struct cairn_error *error)
{
    char topic[CLIENT_TOPIC_NAME_MAX + 16];
    char place[CLIENT_TOPIC_NAME_MAX + 48];
    int length =
        snprintf(place, sizeof place, "%s/%d/%" PRId64, c->records.topic, c->records.partition, record->offset);
    const struct cairn_header headers[] = {
        {"failed_at", place, (size_t)length}, {"failure_reason", reason, strlen(reason)}, {"failure_final", "true", 4}};
    const struct cairn_message message = {
        .topic = topic,
        .partition = record->key != NULL ? CAIRN_PARTITION_ANY : 0, /* a repeated report must find the first */
        .key = record->key,
        .key_size = record->key_size,
        .value = record->value,
        .value_size = record->value_size,
        .headers = headers,
        .header_count = final ? 3 : 2,
        .headers_from = record,
    };

    snprintf(topic, sizeof topic, "%s.failed", c->config.group.id);
    return cairn_producer_send(p, &message, error);
}

static int commit_after_flush(struct cairn_consumer *c, struct cairn_producer *p, int64_t offset, uint32_t timeout_ms,
                              struct cairn_error *error)
{
    int rv = cairn_producer_flush(p, timeout_ms, error);

    if (rv != 0) {
        return rv;
    }
    uv_mutex_lock(&c->mutex);
    mark_done(c, c->records.topic, (uint32_t)c->records.partition, offset);
    uv_mutex_unlock(&c->mutex);
    return cairn_consumer_commit(c, NULL, 0, timeout_ms, error);
}

static int report_open(struct cairn_consumer *c, struct cairn_producer *p, int64_t offset, struct cairn_error *error)
{
    struct failure_report *report = calloc(1, sizeof *report);

    if (report == NULL) {
        return error_set(error, ERR_NOMEM, "%s: out of memory", what);
    }
    report->consumer = c;
    memcpy(report->topic, c->records.topic, sizeof report->topic);
    report->partition = (uint32_t)c->records.partition;
    report->offset = offset;
    uv_mutex_lock(&p->mutex);
    if (p->ending) { /* that thread may be using the previous report */
        uv_mutex_unlock(&p->mutex);
        free(report);
        return error_set(error, ERR_BUSY, "%s: another thread is in a call for the transaction", what);
    }
    failure_report_end(p, false);
    p->failure_report = report;
    uv_mutex_unlock(&p->mutex);
    uv_mutex_lock(&c->mutex);
    list_push_back(&c->failure_reports, &report->link);
    uv_mutex_unlock(&c->mutex);
    return 0;
}

static int commit_transaction(struct cairn_consumer *c, struct cairn_producer *p, int64_t offset, uint32_t timeout_ms,
                              struct cairn_error *error)
{
    int rv = report_open(c, p, offset, error);

    if (rv == 0) {
        transaction_input_retake(c, offset);
        rv = cairn_producer_send_offsets(p, c, timeout_ms, error);
    }
    if (rv == 0) {
        rv = cairn_producer_commit(p, timeout_ms, error);
    }
    uv_mutex_lock(&c->mutex);
    failure_reports_apply(c);
    uv_mutex_unlock(&c->mutex);
    return rv;
}

int cairn_consumer_fail(struct cairn_consumer *consumer, struct cairn_producer *producer,
                        const struct cairn_record *record, const char *reason, bool final, uint32_t timeout_ms,
                        struct cairn_error *error)
{
    int rv =
        ARGUMENTS(what, error, {"consumer", consumer}, {"producer", producer}, {"record", record}, {"reason", reason});

    if (rv == 0) {
        rv = client_check(consumer->client, what, error);
    }
    if (rv != 0) {
        return rv;
    }
    if (consumer->engine->group == NULL) {
        return error_set(error, ERR_INVALID, "%s: the consumer needs the option group_id", what);
    }
    bool has_transactions = producer_has_transactions(producer->engine);
    if (has_transactions) {
        rv = cairn_producer_begin(producer, timeout_ms, error);
    }
    /* The transaction may be open already. If it is in any other state, the send says so. */
    if (rv == 0 || rv == ERR_TRANSACTION_STATE) {
        rv = send_failure(consumer, producer, record, reason, final, error);
    }
    if (rv != 0) {
        return rv;
    }
    if (has_transactions) {
        return commit_transaction(consumer, producer, record->offset, timeout_ms, error);
    }
    return commit_after_flush(consumer, producer, record->offset, timeout_ms, error);
}
