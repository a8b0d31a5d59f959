/* Copies a record into the producer's buffer, waits for room or for the topic, and explains a refusal. */
#include <string.h>
#include <sys/param.h>

#include "client/src/producer.h"

#define TOPIC_PATIENCE_MS 3000U /* a topic that was just created may not be known to all nodes yet */

/* Locked. Errors: those of accum_append; ERR_TRANSACTION_STATE, ERR_PRODUCER_FENCED. */
static inline int try_append(struct cairn_producer *p, const struct accum_record *r, bool *wake)
{
    const struct transaction *t = &p->engine->transaction;

    if (__builtin_expect(producer_has_transactions(p->engine), 0) && (t->state != TRANSACTION_OPEN || t->error != 0)) {
        return t->error != 0 ? t->error : ERR_TRANSACTION_STATE;
    }
    return accum_append(&p->engine->accum, r, wake);
}

static int send_invalid(const struct accum *a, const struct accum_record *r, struct cairn_error *error)
{
    const struct accum_topic *t = a->topic_last;

    if (a->closed) {
        return error_set(error, ERR_INVALID, "send to %.100s: the producer is being closed", r->topic);
    }
    if (r->topic[0] == '\0' || strlen(r->topic) > CLIENT_TOPIC_NAME_MAX) {
        return error_set(error, ERR_INVALID, "send to \"%.100s\": a topic's name has 1 to %d bytes", r->topic,
                         CLIENT_TOPIC_NAME_MAX);
    }
    if (t != NULL && accum_is_misplaced(a, t, r)) {
        return error_set(error, ERR_INVALID,
                         "send to %.60s: the partition is 0, but the key belongs to another one: set .partition = "
                         "CAIRN_PARTITION_ANY, or the option choose_partitions=true if you mean partition 0",
                         r->topic);
    }
    if (t != NULL && t->partition_count > 0 && r->partition >= (int32_t)t->partition_count) {
        return error_set(error, ERR_INVALID, "send to %.100s: there is no partition %d, the last one is %u", r->topic,
                         r->partition, t->partition_count - 1);
    }
    return error_set(error, ERR_INVALID,
                     "send to %.100s: timestamp_ms %lld is not in the years 1 to 9999 (%lld to %lld)", r->topic,
                     (long long)r->timestamp_ms, RECORD_TIMESTAMP_MIN, RECORD_TIMESTAMP_MAX);
}

/* Locked since the attempt that has failed with @rv. */
static int send_error(const struct cairn_producer *p, const struct accum_record *r, int rv, struct cairn_error *error)
{
    const struct accum *a = &p->engine->accum;
    const struct accum_topic *t = a->topic_last;

    if (client_check_cluster(p->client, error) != 0) {
        return ERR_CLUSTER_MISMATCH;
    }
    switch (rv) {
    case ERR_BUFFER_FULL:
        return error_set(error, rv,
                         "send to %.100s: the buffer of %llu bytes is full, because records are sent faster than the "
                         "cluster accepts them; try again, or raise buffer_max_bytes",
                         r->topic, (unsigned long long)p->config.accum.buffer_max_bytes);
    case ERR_UNKNOWN_TOPIC:
        if (strcmp(r->topic, "__consumer_offsets") == 0) {
            return error_set(error, rv, "send to %s: this topic is internal, and clients cannot write to it", r->topic);
        }
        return error_set(error, rv, "send to %.100s: there is no such topic: create it first", r->topic);
    case ERR_REFUSED:
        return error_set(error, rv, "send to %.100s: it is not a schedule topic, so the record would arrive at once",
                         r->topic);
    case ERR_TRANSACTION_STATE:
    case ERR_PRODUCER_FENCED:
        return error_set(error, rv, "send to %.100s: no transaction is open that could still be committed", r->topic);
    case ERR_LEADER_NOT_READY:
        return error_set(error, rv, "send to %.100s: no node has said yet where the topic is: can a node be reached?",
                         r->topic);
    default:
        break;
    }
    if (t != NULL && t->partition_count == 0 && t->error == rv && !a->closed) {
        return error_set(error, rv, "send to %.100s: the cluster does not say which nodes lead its partitions: %s",
                         r->topic, err_text(rv));
    }
    if (rv == ERR_INVALID) {
        return send_invalid(a, r, error);
    }
    return error_set(error, rv, "send to %.100s partition %d: %s", r->topic, r->partition, err_text(rv));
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
    uint64_t patience_ns = begin_ns + MIN(block_ms, TOPIC_PATIENCE_MS) * NS_PER_MS;

    if (block_ms == 0 || driver_on_loop(&p->client->driver)) {
        return rv;
    }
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
        rv = try_append(p, r, wake);
    }
    return rv;
}

[[gnu::cold]] static int append_again(struct cairn_producer *p, const struct accum_record *r, uint32_t block_ms, int rv,
                                      bool *wake, struct cairn_error *error)
{
    rv = send_wait(p, r, block_ms, rv, wake);
    return rv == 0 ? 0 : send_error(p, r, rv, error);
}

int producer_append(struct cairn_producer *p, const struct accum_record *r, uint32_t block_ms, bool *wake,
                    struct cairn_error *error)
{
    int rv = try_append(p, r, wake);

    return rv == 0 ? 0 : append_again(p, r, block_ms, rv, wake, error);
}

int producer_send_record(struct cairn_producer *p, const struct accum_record *r, struct cairn_error *error)
{
    bool wake = false;

    uv_mutex_lock(&p->mutex);
    int rv = producer_append(p, r, p->max_block_ms, &wake, error);
    uv_mutex_unlock(&p->mutex);
    if (wake) {
        driver_wake(&p->client->driver);
    }
    return rv;
}
