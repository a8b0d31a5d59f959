/* Queues: what members take and acknowledge, how a group stands, and its dead letters. */
#include <stdlib.h>
#include <string.h>

#include "node/native/native_internal.h"
#include "node/service/consumer/reset_preview.h"
#include "node/service/queue/letters_decode.h"
#include "node/service/queue/service_queue.h"

#define FETCH_MAX_BYTES (512u << 10)

/* ---- fetch ------------------------------------------------------------------------------------------------------- */

struct fetch_request {
    struct native_request request;
    struct service_share share;
    struct share_wish wishes[]; /* the acknowledgements follow */
};

/* @attempts has room for two numbers for each record. */
static void fill_result(struct share_part *part, uint32_t *attempts, Cairn__Native__QueuePartitionResult *out)
{
    cairn__native__queue_partition_result__init(out);
    out->topic_id = native_uuid_bytes(&part->topic_id);
    out->partition = part->op.partition;
    out->error = (uint32_t)part->op.error;
    out->ack_error = (uint32_t)part->ack_error;
    out->records = (ProtobufCBinaryData){part->op.size, part->op.bytes};
    out->attempts = attempts;
    for (; out->n_attempts < part->op.n_taken; out->n_attempts++) {
        attempts[out->n_attempts] = part->op.taken[out->n_attempts].attempt;
    }
    out->not_held = part->op.not_held;
    out->n_not_held = part->op.n_not_held;
    out->lock = part->op.lock;
    out->epoch = part->op.epoch;
    out->isolation = attempts + part->op.n_taken;
    for (; out->lock != 0 && out->n_isolation < part->op.n_taken; out->n_isolation++) {
        out->isolation[out->n_isolation] = part->op.taken[out->n_isolation].isolation;
    }
}

static void fetched(struct service_share *share)
{
    struct fetch_request *r = container_of(share, struct fetch_request, share);
    Cairn__Native__QueueFetchResponse response = CAIRN__NATIVE__QUEUE_FETCH_RESPONSE__INIT;
    Cairn__Native__QueuePartitionResult *results;
    uint32_t *attempts;
    size_t size = 1;

    for (uint32_t i = 0; i < share->n_parts; i++) {
        size += sizeof *results + sizeof results + share->parts[i].op.n_taken * sizeof *attempts * 2;
    }
    results = share->error != 0 ? NULL : malloc(size);
    if (results == NULL) {
        int error = share->error != 0 ? share->error : ERR_NOMEM;
        native_fail(&r->request, error, err_text(error));
        return;
    }
    response.lock_ms = share->lock_ms;
    response.partitions = (void *)(results + share->n_parts);
    attempts = (void *)(response.partitions + share->n_parts);
    for (uint32_t i = 0; i < share->n_parts; i++) {
        if (share_part_has_news(&share->parts[i])) {
            fill_result(&share->parts[i], attempts, &results[i]);
            attempts += results[i].n_attempts + results[i].n_isolation;
            response.partitions[response.n_partitions++] = &results[i];
        }
    }
    native_answer(&r->request, 0, &response.base, NULL);
    free(results);
}

static void read_wishes(const Cairn__Native__QueueFetchRequest *m, struct share_wish *wishes)
{
    struct queue_ack *acks = (void *)(wishes + m->n_partitions);

    for (size_t i = 0; i < m->n_partitions; i++) {
        const Cairn__Native__QueuePartition *p = m->partitions[i];
        wishes[i] = (struct share_wish){.partition = p->partition, .acks = acks, .n_acks = (uint32_t)p->n_acks};
        native_uuid(&p->topic_id, &wishes[i].topic_id); /* a bad one names no topic */
        for (size_t k = 0; k < p->n_acks; k++) {
            const Cairn__Native__QueueAck *a = p->acks[k];
            *acks++ = (struct queue_ack){a->offset, a->offset, a->type, a->delay_ms, a->reason, a->lock, a->epoch};
        }
    }
}

int native_queue_fetch(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__QueueFetchRequest *m = native_message(call);
    struct fetch_request *r;
    size_t size = sizeof *r;

    for (size_t i = 0; i < m->n_partitions; i++) {
        size += sizeof r->wishes[0] + m->partitions[i]->n_acks * sizeof(struct queue_ack);
    }
    r = native_request_new(session, call, size);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    native_request_keep(&r->request, call);
    read_wishes(m, r->wishes);
    r->request.long_answer = true;
    r->request.ctx.bytes_max = FETCH_MAX_BYTES;
    r->share = (struct service_share){
        .client = &session->shares,
        .group = m->group,
        .member = m->member,
        .epoch = m->close ? SHARE_EPOCH_CLOSE : SHARE_EPOCH_OPEN,
        .plain = true,
        .stored_locks = m->stored_locks,
        .fetches = m->max_records > 0,
        .wishes = r->wishes,
        .n_wishes = (uint32_t)m->n_partitions,
        .max_records = session->out_bytes > NATIVE_OUT_SHORT_BYTES ? 0 : m->max_records, /* it does not read */
        .max_wait_ms = m->max_wait_ms,
        .done = fetched,
    };
    service_share(session->service, &r->request.ctx, &r->share);
    return 0;
}

/* ---- operators --------------------------------------------------------------------------------------------------- */

/* @names has room for all. */
static size_t list_previous_dead_topics(const Cairn__Native__DescribeQueuesResponse *m, char **names)
{
    size_t n = 0;

    for (size_t i = 0; i < m->n_queues; i++) {
        const Cairn__Native__QueueStatus *q = m->queues[i];
        if (q->kind == QUEUE_DEAD && q->lag > 0 && strcmp(q->topic, m->dead_topic) != 0 &&
            (n == 0 || strcmp(q->topic, names[n - 1]) != 0)) {
            names[n++] = q->topic;
        }
    }
    return n;
}

/* They appear with the first dead letter, and must not change the places of the group's other queues then. */
static void put_letters_last(Cairn__Native__QueueStatus **queues, size_t n)
{
    for (size_t i = n; i-- > 0;) {
        Cairn__Native__QueueStatus *q = queues[i];
        if (q->kind == QUEUE_DEAD) {
            n--;
            memmove((void *)&queues[i], (void *)&queues[i + 1], (n - i) * sizeof *queues);
            queues[n] = q;
        }
    }
}

static void described(void *data, int error, Cairn__Native__QueueStatus **queues, size_t n)
{
    Cairn__Native__DescribeQueuesResponse response = CAIRN__NATIVE__DESCRIBE_QUEUES_RESPONSE__INIT;
    struct native_request *request = data;
    const Cairn__Native__DescribeQueuesRequest *m = (const void *)request->message;
    const struct queue_rules *rules;

    if (error != 0) {
        native_fail(request, error, err_text(error));
        return;
    }
    rules = service_queue_rules(request->session->service, m->group);
    put_letters_last(queues, n);
    response.queues = queues;
    response.n_queues = n;
    response.retries = rules->retries;
    response.attempts = rules->attempts;
    response.backoff_ms = rules->backoff_ms;
    response.backoff_max_ms = rules->backoff_max_ms;
    response.ordered = rules->ordered;
    response.ordered_by_partition = rules->ordered_by_partition;
    response.start_is_unset = rules->start_is_unset;
    response.rules_are_unset = rules->rules_are_unset;
    response.dead_topic = (char *)(uintptr_t)rules->dead.name;
    response.previous_dead_topics = (char **)calloc(n + 1, sizeof(char *));
    if (response.previous_dead_topics == NULL) {
        native_fail(request, ERR_NOMEM, NULL);
        return;
    }
    response.n_previous_dead_topics = list_previous_dead_topics(&response, response.previous_dead_topics);
    request->long_answer = true;
    native_answer(request, 0, &response.base, NULL);
    free((void *)response.previous_dead_topics);
}

int native_describe_queues(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__DescribeQueuesRequest *m = native_message(call);
    struct native_request *request = native_request_new(session, call, sizeof *request);

    if (request == NULL) {
        return ERR_NOMEM;
    }
    native_request_keep(request, call);
    service_describe_queues(session->service, &request->ctx, m->group, described, request);
    return 0;
}

static void previewed(void *request, int error, const Cairn__Native__PreviewResetResponse *response)
{
    if (error != 0) {
        native_fail(request, error, error == ERR_INVALID ? "give either offsets or delete_group" : NULL);
    } else {
        native_answer(request, 0, &response->base, NULL);
    }
}

int native_preview_reset(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__PreviewResetRequest *m = native_message(call);
    struct native_request *request = native_request_new(session, call, sizeof *request);

    if (request == NULL) {
        return ERR_NOMEM;
    }
    native_request_keep(request, call);
    service_preview_reset(session->service, &request->ctx, m, previewed, request);
    return 0;
}

static void searched(void *request, int error, const char *text, const Cairn__Native__DeadLettersResponse *response)
{
    if (error != 0) {
        native_fail(request, error, text);
    } else {
        native_answer(request, 0, &response->base, NULL);
    }
}

int native_dead_letters(struct native_session *session, struct native_call *call)
{
    struct native_request *request = native_request_new(session, call, sizeof *request);
    const Cairn__Native__DeadLettersRequest *m = native_message(call);

    if (request == NULL) {
        return ERR_NOMEM;
    }
    if (m->schema || m->avro_bytes[0] != '\0') {
        service_decoded_dead_letters(session->service, &request->ctx, m, searched, request);
    } else {
        service_dead_letters(session->service, &request->ctx, m, searched, request);
    }
    return 0;
}
