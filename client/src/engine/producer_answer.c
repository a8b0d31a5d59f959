/* What answers mean for the batches, and what happens to batches whose time is up. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "client/src/engine/producer_build.h"
#include "proto/native/native.pb-c.h"

void producer_rewind(struct producer_partition *pp)
{
    list_for_each (pos, &pp->queue) {
        struct batch *b = list_entry(pos, struct batch, link);
        if (b->state == BATCH_SENT) {
            b->state = BATCH_QUEUED;
            b->ambiguous = true;
        }
    }
    pp->on_wire = 0;
}

void producer_reset(struct producer *p, struct producer_partition *pp)
{
    assert(pp->on_wire == 0);
    pp->stale = true;
    pp->reset_wanted = false;
    pp->retrying = false;
    if (pp->producer_id == p->producer_id && pp->producer_epoch == p->producer_epoch) {
        p->next_epoch_wanted = true;
    }
    list_for_each (pos, &pp->queue) {
        struct batch *b = list_entry(pos, struct batch, link);
        if (b->state == BATCH_DONE) {
            continue;
        }
        if (b->ambiguous) {
            producer_mark(b, ERR_UNKNOWN_OUTCOME, -1);
        } else {
            b->stamped = false;
        }
    }
    producer_trim(p, pp);
}

/* True if a node that returned this error may still write the batch, or may have written it. */
static bool error_is_ambiguous(int err)
{
    switch (err) {
    case ERR_UNKNOWN_OUTCOME:
    case ERR_TIMEOUT:
    case ERR_CLOSED:
    case ERR_CANCELLED:
    case ERR_SHUTDOWN:
    case ERR_IO:
        return true;
    default:
        return false;
    }
}

/* Sends all batches of the partition again, after a pause unless the node named another leader. */
static void partition_retry(struct producer *p, struct producer_partition *pp, bool at_once)
{
    struct engine *engine = p->engine;

    if (!pp->retrying) {
        pp->retry_ns = engine->now_ns;
        if (!at_once || pp->attempts > 0) {
            pp->retry_ns += engine_backoff_ns(engine, pp->attempts, PRODUCER_RETRY_MIN_MS, PRODUCER_RETRY_MAX_MS);
        }
        pp->attempts++;
    }
    pp->retrying = true;
    engine_wake_at(engine, pp->retry_ns);
}

/* The node has checked the batch and refuses it. */
static void batch_refused(struct producer *p, struct batch *b, const struct batch_refusal *refusal)
{
    struct producer_partition *pp = b->partition;
    int32_t next = (int32_t)(((uint32_t)b->sequence + (uint32_t)b->builder.count) & INT32_MAX);

    if (!b->ambiguous && next == pp->sequence_next && pp->producer_id == b->producer_id &&
        pp->producer_epoch == b->producer_epoch && !pp->stale) {
        pp->sequence_next = b->sequence; /* no later sequence number was ever sent */
    } else {
        pp->reset_wanted = true;
    }
    if (b->ambiguous) {
        producer_end(p, b, ERR_UNKNOWN_OUTCOME, -1);
    } else if (!producer_split(p, b, refusal)) {
        producer_end(p, b, refusal->error, -1);
    }
}

/* Only a group's retries wait for room. In a schedule topic, that would hold up the producer's cancellations. */
static bool is_retried(const struct producer_partition *pp, int err)
{
    const char *suffix = strrchr(pp->topic->meta->name, '.');

    return err == ERR_QUEUE_FULL ? suffix != NULL && strcmp(suffix, ".failed") == 0 : err_retriable(err);
}

static void batch_failed(struct producer *p, struct batch *b, const struct batch_refusal *refusal, bool hinted)
{
    struct producer_partition *pp = b->partition;
    int err = refusal->error;

    assert(b->state == BATCH_SENT && pp->on_wire > 0);
    b->state = BATCH_QUEUED;
    pp->on_wire--;
    switch (err) {
    case ERR_DUPLICATE_SEQUENCE: /* from nodes up to 0.8.0; it does not prove that this batch was written */
    case ERR_OUT_OF_ORDER_SEQUENCE:
        if (b->sent_first) { /* and this is not because of an earlier batch: the partition has forgotten the producer */
            pp->reset_wanted = true;
        }
        partition_retry(p, pp, false);
        return;
    case ERR_PRODUCER_FENCED:
        pp->reset_wanted = true;
        partition_retry(p, pp, false);
        return;
    default:
        break;
    }
    if (error_is_ambiguous(err)) {
        b->ambiguous = true;
    } else if (!is_retried(pp, err)) {
        batch_refused(p, b, refusal);
        return;
    }
    partition_retry(p, pp, hinted);
}

/* @text: the node's words for it, or NULL. */
static void remember_failure(struct producer_partition *pp, int err, const char *text)
{
    free(pp->last_text);
    pp->last_text = text != NULL && text[0] != '\0' ? strdup(text) : NULL;
    pp->last_error = err;
}

struct answer {
    int err;
    int64_t base_offset;
    uint32_t leader;
    const char *leader_address;
    uint64_t leader_epoch;
    const char *text;
    const uint32_t *invalid_records;
    size_t n_invalid_records;
};

static void batch_answer(struct producer *p, struct producer_entry *e, const struct request *r, const struct answer *a)
{
    struct batch *b = e->batch;
    struct producer_partition *pp = b->partition;
    struct engine *engine = p->engine;
    bool current = b->state == BATCH_SENT && b->attempt == e->attempt;
    bool hinted = false;
    uint32_t node = r->conn->node != NULL ? r->conn->node->id : 0;

    if (b->told || b->state == BATCH_DONE) {
        return;
    }
    if (a->err == 0) { /* an acknowledgement counts, however late it is */
        pp->attempts = 0;
        remember_failure(pp, 0, NULL);
        producer_end(p, b, 0, a->base_offset);
        return;
    }
    if (!current) {
        return;
    }
    if (a->err == ERR_NOT_LEADER) {
        meta_not_leader(engine, pp->topic->meta, pp->partition, node, a->leader, a->leader_address, a->leader_epoch);
        hinted = a->leader != 0 && a->leader != node;
    } else if (err_retriable(a->err) || a->err == ERR_BATCH_TOO_BIG) { /* the limit may have been lowered */
        meta_topic_refresh(engine, pp->topic->meta);
    }
    if (pp->queue.next == &b->link) { /* the batches behind it are only refused because it is missing */
        remember_failure(pp, a->err, a->text);
    }
    if (!is_retried(pp, a->err) && a->text != NULL && a->text[0] != '\0' && b->text == NULL) {
        b->text = strdup(a->text);
    }
    batch_failed(p, b, &(struct batch_refusal){a->err, a->invalid_records, a->n_invalid_records}, hinted);
}

/* One error for all: the whole request failed. */
static void request_failed(struct producer *p, struct request *r, int err)
{
    struct producer_entry *entries = r->extra;
    struct answer a = {.err = err};

    for (uint32_t i = 0; i < r->payload_count; i++) {
        batch_answer(p, &entries[i], r, &a);
    }
}

static const Cairn__Native__ProducePartitionResult *result_for(const Cairn__Native__ProduceResponse *m, size_t at,
                                                               const struct batch *b)
{
    const uint8_t *id = b->partition->topic->meta->id;

    for (size_t i = 0; i < m->n_partitions; i++) {
        const Cairn__Native__ProducePartitionResult *result = m->partitions[(at + i) % m->n_partitions];
        if (result->partition == b->partition->partition && result->topic_id.len == 16 &&
            memcmp(result->topic_id.data, id, 16) == 0) {
            return result;
        }
    }
    return NULL;
}

void producer_answer(struct request *r, int status, const struct frame *frame)
{
    struct producer *p = r->owner;
    struct producer_entry *entries = r->extra;
    Cairn__Native__ProduceResponse *m;

    if (p->closed) {
        return;
    }
    if (frame == NULL) {
        request_failed(p, r, ERR_CLOSED);
        return;
    }
    if (status != 0) {
        request_failed(p, r, status);
        return;
    }
    m = cairn__native__produce_response__unpack(NULL, frame->header.message_length, frame->message);
    if (m == NULL) {
        request_failed(p, r, ERR_CLOSED);
        conn_drop(r->conn, ERR_MALFORMED);
        return;
    }
    r->conn->throttled_until_ns = p->engine->now_ns + m->throttle_ms * NS_PER_MS;
    for (uint32_t i = 0; i < r->payload_count; i++) {
        const Cairn__Native__ProducePartitionResult *result = result_for(m, i, entries[i].batch);
        struct answer a = {.err = ERR_UNKNOWN_OUTCOME};

        if (result != NULL) {
            a = (struct answer){.err = (int)result->error,
                                .base_offset = result->base_offset,
                                .leader = result->leader_node,
                                .leader_address = result->leader_address,
                                .leader_epoch = result->leader_epoch,
                                .text = result->error_text,
                                .invalid_records = result->invalid_records,
                                .n_invalid_records = result->n_invalid_records};
        }
        batch_answer(p, &entries[i], r, &a);
    }
    cairn__native__produce_response__free_unpacked(m, NULL);
}

/* The time of the oldest batch is up. */
static void batch_expired(struct producer *p, struct batch *b)
{
    struct producer_partition *pp = b->partition;

    if (!b->ever_sent) {
        if (b->stamped) {
            pp->reset_wanted = true; /* its sequence number will be missing for the batches after it */
        }
        producer_end(p, b, ERR_TIMEOUT, -1);
        return;
    }
    b->ambiguous = true; /* a batch that was ever sent never ends as "failed", whatever errors came back */
    producer_rewind(pp);
    producer_reset(p, pp);
}

/* Whether @id has answered anything in the last tick. */
static bool node_answers(const struct producer *p, uint32_t id)
{
    const struct meta_node *node = meta_node_get(p->engine, id, NULL);
    const struct conn *conn = node != NULL ? node->lanes[LANE_MAIN] : NULL;

    return conn != NULL && p->engine->now_ns - conn->received_ns < CLIENT_TICK_MS * NS_PER_MS;
}

/* While records come faster than a partition takes them, its oldest batch is sent with almost no time left. If it could
 * not wait for its answer, neither could the next one, and no record would be acknowledged any more. */
static bool is_overdue(const struct producer *p, const struct batch *b)
{
    uint64_t timeout_ns = p->config.accum.delivery_timeout_ms * NS_PER_MS;
    uint64_t grace_ns = MIN(timeout_ns / 2, PRODUCER_GRACE_MAX_MS * NS_PER_MS);
    uint64_t now_ns = p->engine->now_ns;

    return now_ns - b->created_ns >= timeout_ns && (b->state != BATCH_SENT || now_ns - b->first_sent_ns >= grace_ns);
}

void producer_tick(struct producer *p)
{
    p->at_answering_nodes = 0;
    list_for_each_safe (pos, &p->active) {
        struct producer_partition *pp = list_entry(pos, struct producer_partition, active_link);

        if (pp->on_wire > 0 && node_answers(p, pp->wire_node)) {
            p->at_answering_nodes += pp->on_wire;
        }
        if (pp->topic->meta->error != 0) {
            meta_topic_refresh(p->engine, pp->topic->meta); /* does the topic no longer exist? */
        }
        while (!list_empty(&pp->queue)) { /* finished batches are never at the head */
            struct batch *b = list_entry(pp->queue.next, struct batch, link);
            if (!is_overdue(p, b)) {
                break;
            }
            batch_expired(p, b);
        }
    }
}
