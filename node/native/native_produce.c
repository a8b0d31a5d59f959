#include <stdlib.h>
#include <string.h>

#include "node/native/native_internal.h"
#include "node/service/service_quota.h"

/* A client that owes more has not waited as it was told, or has just come. Its records are refused. */
#define OWED_MAX_MS 1000

/* Without memory, the client finds them by halving the batch. */
static void name_invalid_records(const struct service_produce_part *part, Cairn__Native__ProducePartitionResult *r)
{
    uint32_t n;
    const struct record_fault *faults = service_produce_faults(part, &n);

    r->invalid_records = n > 0 ? calloc(n, sizeof *r->invalid_records) : NULL;
    for (uint32_t i = 0; r->invalid_records != NULL && i < n; i++) {
        r->invalid_records[r->n_invalid_records++] = (uint32_t)faults[i].record;
    }
}

static void produced(struct service_produce *p)
{
    struct native_request *request = p->data;
    struct service *s = request->session->service;
    Cairn__Native__ProduceResponse response = CAIRN__NATIVE__PRODUCE_RESPONSE__INIT;
    Cairn__Native__ProducePartitionResult *results = calloc(p->n, sizeof *results);
    Cairn__Native__ProducePartitionResult **pointers = calloc(p->n, sizeof *pointers);

    if (results == NULL || pointers == NULL) {
        native_fail(request, ERR_UNKNOWN_OUTCOME, "out of memory for the answer");
        goto out;
    }
    for (uint32_t i = 0; i < p->n; i++) {
        struct service_produce_part *part = &p->parts[i];
        Cairn__Native__ProducePartitionResult *r = &results[i];
        cairn__native__produce_partition_result__init(r);
        r->topic_id = native_uuid_bytes(&part->topic_id);
        r->partition = part->partition;
        r->error = (uint32_t)service_produce_error(part);
        r->base_offset = -1;
        if (part->completed) {
            r->base_offset = part->op.base_offset;
            r->log_start_offset = part->op.where.log_start;
            r->leader_epoch = part->op.where.leader_epoch;
            r->error_text = part->op.text;
            name_invalid_records(part, r);
            if (r->error == ERR_NOT_LEADER || r->error == ERR_UNKNOWN_TOPIC) {
                r->leader_node = part->op.where.leader_node;
                r->leader_address = (char *)(uintptr_t)service_address(s, &request->session->ctx, r->leader_node);
            }
        }
        pointers[i] = r;
    }
    response.throttle_ms = service_throttle_ms(s, &request->ctx);
    response.n_partitions = p->n;
    response.partitions = pointers;
    native_answer(request, 0, &response.base, NULL);
    for (size_t i = 0; i < response.n_partitions; i++) {
        free(results[i].invalid_records);
    }
out:
    free(pointers);
    free(results);
}

int native_produce(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__ProduceRequest *m = native_message(call);
    const struct frame *frame = call->frame;
    struct native_request *request = NULL;
    struct service_produce *p = NULL;
    uint64_t position = 0;
    int rv = ERR_MALFORMED;

    if (m->n_partitions == 0) {
        goto out;
    }
    rv = ERR_NOMEM;
    p = service_produce_new((uint32_t)m->n_partitions);
    if (p == NULL) {
        goto out;
    }
    rv = ERR_MALFORMED;
    for (uint32_t i = 0; i < p->n; i++) {
        const Cairn__Native__ProducePartition *in = m->partitions[i];
        struct service_produce_part *part = &p->parts[i];
        if (!native_uuid(&in->topic_id, &part->topic_id) || in->size > frame->header.payload_length - position) {
            goto out;
        }
        part->partition = in->partition;
        part->op.buf = buf_acquire(frame->buf);
        /* Nobody else uses this slice of the receive buffer, so the batch is stamped in place. */
        part->op.data = (uint8_t *)(uintptr_t)frame->payload + position;
        part->op.size = in->size;
        position += in->size;
    }
    if (position != frame->header.payload_length) {
        goto out;
    }
    if (strlen(m->transactional_id) > TXN_ID_MAX) {
        goto out;
    }
    rv = ERR_NOMEM;
    if (m->transactional_id[0] != '\0') {
        p->adds = m->adds;
        p->transaction = strdup(m->transactional_id);
        if (p->transaction == NULL) {
            goto out;
        }
    }
    request = native_request_new(session, call, sizeof *request);
    if (request == NULL) {
        goto out;
    }
    native_limit(request, m->timeout_ms);
    p->refusal = service_throttle_ms(session->service, &request->ctx) > OWED_MAX_MS ? ERR_THROTTLED : 0;
    p->data = request;
    p->done = produced;
    p->rack = m->rack;
    p->held_back = &session->held_back;
    service_produce(session->service, &request->ctx, p);
    p = NULL;
    rv = 0;
out:
    if (p != NULL) {
        service_produce_free(p);
    }
    return rv;
}
