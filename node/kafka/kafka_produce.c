/* Produce: each partition's batch goes to its leader unchanged, and is acknowledged when a majority has it on disk,
 * whatever acks says. With acks 0 there is no answer; an error then closes the connection, as in Kafka, so that the
 * client looks for the leader again. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/offsets_topic.h"
#include "node/kafka/kafka_parts.h"
#include "node/kafka/kafka_txn.h"
#include "node/service/health/service_check.h"
#include "node/service/txn/service_txn.h"
#include "proto/base/prefetch.h"
#include "proto/kafka/messages/produce.h"
#include "proto/record/record_batch.h"

#define ZSTD_VERSION_MIN 7 /* KIP-110 */
#define ABORTABLE_VERSION_MIN 11 /* KIP-890 */
#define ADDS_VERSION_MIN 12      /* transaction.version 2 */
#define IDS_VERSION_MIN 13       /* topics are named by id (KIP-516) */
#define ACKS_ALL -1

struct state {
    struct kafka_request *request;
    struct kafka_produce_request m;
    struct kafka_produce_response response;
    struct kafka_produce_response_partition **parts; /* the response field for each part's result */
    uint32_t n_parts;
    bool failed; /* at least one partition has failed */
    int16_t refusal; /* of the topic whose parts are being begun */
};

static void fail(struct state *s, struct kafka_produce_response_partition *out, int16_t code)
{
    out->error_code = code;
    out->base_offset = -1;
    s->failed = true;
}

/* ---- the answer -------------------------------------------------------------------------------------------------- */

static int16_t error_of(int error)
{
    switch (error) {
    case ERR_MALFORMED: /* not exactly one batch, or an invalid format */
    case ERR_VERSION:
        return KAFKA_ERROR_INVALID_RECORD;
    /* KAFKA_STORAGE_ERROR would mean a broken disk, but the log is only full. After this code every client sends the
     * batch again, and knows that nothing was written. The message gives the real reason. */
    case ERR_NO_SPACE:
        return KAFKA_ERROR_NOT_ENOUGH_REPLICAS;
    default:
        return kafka_error_from_err(error, KAFKA_PARTITION);
    }
}

static int16_t transaction_error(const struct kafka_request *r, const struct state *s,
                                 const struct service_produce_part *part)
{
    if (s->m.transactional_id.length < 0 && record_batch_is_transactional(&part->op.inspection.batch)) {
        return KAFKA_ERROR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    }
    return r->version >= ABORTABLE_VERSION_MIN ? KAFKA_ERROR_TRANSACTION_ABORTABLE : error_of(ERR_TRANSACTION_STATE);
}

/* Whether the leader has refused the batch for its contents. With the log start, a producer can then tell whether its
 * earlier batches were deleted or lost. */
static bool was_judged(const struct state *s, int16_t code)
{
    if (code == KAFKA_ERROR_INVALID_PRODUCER_EPOCH) {
        return s->m.transactional_id.length < 0; /* otherwise the coordinator judges the epoch */
    }
    return code == KAFKA_ERROR_INVALID_RECORD || code == KAFKA_ERROR_INVALID_TIMESTAMP ||
           code == KAFKA_ERROR_OUT_OF_ORDER_SEQUENCE_NUMBER || code == KAFKA_ERROR_UNKNOWN_PRODUCER_ID;
}

/* KIP-951: a refusal also contains the new leader's address. */
static bool add_endpoint(struct kafka_request *r, struct kafka_produce_response *response, uint32_t node)
{
    struct kafka_produce_response_node *out;
    for (int32_t i = 0; i < response->node_endpoints_count; i++) {
        if (response->node_endpoints[i].node_id == (int32_t)node) {
            return true;
        }
    }
    if (response->node_endpoints == NULL) {
        response->node_endpoints =
            kafka_alloc(r, metadata_fsm_nodes(service_metadata(r->service)), sizeof *response->node_endpoints);
    }
    if (response->node_endpoints == NULL) {
        return false;
    }
    out = &response->node_endpoints[response->node_endpoints_count];
    kafka_produce_response_node_init(out);
    out->node_id = (int32_t)node;
    out->rack = kafka_rack(r, node);
    response->node_endpoints_count += kafka_endpoint(r, node, &out->host, &out->port);
    return true;
}

/* KIP-467: the client tells its user which records were wrong. */
static bool name_faults(struct kafka_request *r, const struct service_produce_part *part,
                        struct kafka_produce_response_partition *out)
{
    uint32_t n;
    const struct record_fault *faults = service_produce_faults(part, &n);

    out->record_errors = kafka_alloc(r, n, sizeof *out->record_errors);
    for (uint32_t i = 0; out->record_errors != NULL && i < n; i++) {
        out->record_errors[out->record_errors_count++] =
            (struct kafka_produce_response_record_error){faults[i].record, kafka_format(r, "%s", faults[i].text)};
    }
    return out->record_errors != NULL;
}

static bool fill_part(struct kafka_request *r, struct state *s, const struct service_produce_part *part,
                      struct kafka_produce_response_partition *out)
{
    int error = kafka_partition_error(r, &part->topic_id, part->partition, service_produce_error(part));

    if (error == 0) {
        out->base_offset = part->op.base_offset;
        out->log_start_offset = part->op.where.log_start;
        out->log_append_time_ms = part->op.append_time_ms;
        return true;
    }
    fail(s, out, error == ERR_TRANSACTION_STATE ? transaction_error(r, s, part) : error_of(error));
    if (error == ERR_QUEUE_FULL && part->op.rules.schedule.enabled) {
        out->error_code = KAFKA_ERROR_POLICY_VIOLATION; /* retries would hold up the producer's cancellations */
    }
    if (part->completed && was_judged(s, out->error_code)) {
        out->log_start_offset = part->op.where.log_start;
    }
    if (part->completed && !name_faults(r, part, out)) {
        return false;
    }
    if (part->completed && part->op.text[0] != '\0') {
        out->error_message = kafka_format(r, "%s", part->op.text);
    }
    if (part->completed && out->error_code == KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER &&
        kafka_node_usable(r, part->op.where.leader_node)) {
        out->current_leader.leader_id = (int32_t)part->op.where.leader_node;
        out->current_leader.leader_epoch = (int32_t)part->op.where.leader_epoch;
        return add_endpoint(r, &s->response, part->op.where.leader_node);
    }
    return true;
}

static void answer(struct kafka_request *r)
{
    struct state *s = r->state;
    if (s->m.acks != 0) {
        kafka_answer(r, &s->response);
    } else if (s->failed) {
        kafka_hang_up(r, "Produce with acks 0 failed, and only a closed connection can tell the client");
    } else {
        kafka_answer_nothing(r);
    }
}

static void produced(struct service_produce *p)
{
    struct state *s = p->data;
    struct kafka_request *r = s->request;

    prefetch_object(r, sizeof *r);
    for (uint32_t i = 0; i < p->n; i++) {
        if (!fill_part(r, s, &p->parts[i], s->parts[i])) {
            kafka_drop(r);
            return;
        }
    }
    answer(r);
}

/* ---- the request ------------------------------------------------------------------------------------------------- */

/* Checks that depend on the version of the protocol. The partition checks the rest. */
static int16_t check_batch(const struct kafka_request *r, const struct state *s, const struct kafka_bytes *records)
{
    struct record_batch_header batch;

    if (s->m.acks < -1 || s->m.acks > 1) {
        return KAFKA_ERROR_INVALID_REQUIRED_ACKS;
    }
    if (records->length <= 0) {
        return KAFKA_ERROR_INVALID_RECORD;
    }
    int rv = record_batch_peek(records->data, (size_t)records->length, &batch);
    if (rv == ERR_VERSION) {
        service_report_old_client(r->service, &r->ctx, "a message format other than version 2");
    }
    if (rv != 0) {
        return 0; /* the partition reports what is wrong with it */
    }
    if (record_batch_codec(&batch) == 4 && r->version < ZSTD_VERSION_MIN) {
        return KAFKA_ERROR_UNSUPPORTED_COMPRESSION_TYPE;
    }
    return 0;
}

static void begin_part(struct kafka_request *r, struct state *s, const struct metadata_topic *t,
                       const struct kafka_produce_request_partition *in, struct kafka_produce_response_partition *out,
                       struct service_produce *p)
{
    int16_t code = s->refusal != 0 ? s->refusal : check_batch(r, s, &in->records);
    struct service_produce_part *part;

    kafka_produce_response_partition_init(out);
    out->index = in->index;
    if (code == 0 && metadata_topic_partition(t, in->index) == NULL) {
        code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (code == 0 && metadata_is_coordinator(t->partitions[in->index].group)) {
        code = KAFKA_ERROR_INVALID_TOPIC; /* as in Kafka, clients cannot write to __consumer_offsets */
    }
    if (code != 0) {
        fail(s, out, code);
        return;
    }
    s->parts[s->n_parts] = out;
    part = &p->parts[s->n_parts++];
    part->topic_id = t->id;
    part->partition = (uint32_t)in->index;
    part->op.buf = buf_acquire(r->buf);
    /* Nobody else uses this slice of the receive buffer, so the batch is stamped in place. */
    part->op.data = (uint8_t *)(uintptr_t)in->records.data;
    part->op.size = (uint32_t)in->records.length;
}

/* Sets s->refusal. An id cannot be guessed, so an unknown one is reported without a check of rights, as in Kafka. */
static const struct metadata_topic *find_topic(struct kafka_request *r, struct state *s,
                                               const struct kafka_produce_request_topic *in)
{
    const struct metadata_topic *t;

    if (r->version < IDS_VERSION_MIN) {
        s->refusal = kafka_authorize(r, ACL_TOPIC, in->name);
        return kafka_find_readable_topic(r, in->name);
    }
    t = metadata_readable_topic(service_metadata(r->service), &in->topic_id);
    s->refusal = t != NULL ? kafka_authorize(r, ACL_TOPIC, kafka_string(t->name)) : KAFKA_ERROR_UNKNOWN_TOPIC_ID;
    return t;
}

static bool begin_parts(struct kafka_request *r, struct state *s, struct service_produce *p)
{
    s->response.responses = kafka_alloc(r, (size_t)s->m.topic_data_count, sizeof *s->response.responses);
    if (s->response.responses == NULL) {
        return false;
    }
    for (int32_t i = 0; i < s->m.topic_data_count; i++) {
        const struct kafka_produce_request_topic *in = &s->m.topic_data[i];
        struct kafka_produce_response_topic *out = &s->response.responses[s->response.responses_count++];
        const struct metadata_topic *t = find_topic(r, s, in);
        if (s->refusal == KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED && s->m.transactional_id.length > 0) {
            /* Without either right, Kafka names the transactional id. The service checks that right otherwise. */
            int16_t first = kafka_authorize(r, ACL_TRANSACTIONAL_ID, s->m.transactional_id);
            s->refusal = first != 0 ? first : s->refusal;
        }
        out->name = in->name;
        out->topic_id = in->topic_id;
        out->partition_responses = kafka_alloc(r, (size_t)in->partition_data_count, sizeof *out->partition_responses);
        if (out->partition_responses == NULL) {
            return false;
        }
        for (int32_t k = 0; k < in->partition_data_count; k++) {
            begin_part(r, s, t, &in->partition_data[k], &out->partition_responses[out->partition_responses_count++], p);
        }
    }
    return true;
}

/* ApiVersions lists versions 0 to 2 because old clients need that, but they are always refused. */
static void refuse_all(struct kafka_request *r, struct state *s)
{
    kafka_report_if_old(r->session, &r->header);
    for (int32_t i = 0; i < s->response.responses_count; i++) {
        struct kafka_produce_response_topic *t = &s->response.responses[i];
        for (int32_t k = 0; k < t->partition_responses_count; k++) {
            fail(s, &t->partition_responses[k], KAFKA_ERROR_UNSUPPORTED_VERSION);
        }
    }
    answer(r);
}

int kafka_produce(struct kafka_request *r)
{
    struct state *s = kafka_alloc(r, 1, sizeof *s);
    struct service_produce *p;
    uint64_t n = 0;
    int rv;

    if (s == NULL) {
        return ERR_NOMEM;
    }
    r->state = s;
    s->request = r;
    kafka_produce_response_init(&s->response);
    rv = kafka_produce_request_decode(&r->message, r->version, &r->arena, &s->m);
    if (rv != 0) {
        return rv;
    }
    for (int32_t i = 0; i < s->m.topic_data_count; i++) {
        n += (uint64_t)s->m.topic_data[i].partition_data_count;
    }
    if (n > KAFKA_PARTS_MAX) {
        return ERR_TOO_BIG;
    }
    p = service_produce_new((uint32_t)n);
    s->parts = kafka_alloc(r, (size_t)n, sizeof(void *));
    if (p == NULL || s->parts == NULL || !begin_parts(r, s, p)) {
        if (p != NULL) {
            service_produce_free(p);
        }
        return ERR_NOMEM;
    }
    if (!kafka_api_serves(r->header.api, r->version) || s->n_parts == 0) {
        bool serves = kafka_api_serves(r->header.api, r->version);
        service_produce_free(p);
        if (serves) {
            answer(r);
        } else {
            refuse_all(r, s);
        }
        return 0;
    }
    /* The decoded arrays are not needed again. So the next request of this read uses the same memory. */
    arena_close(&r->arena);
    s->m.topic_data = NULL;
    p->n = s->n_parts; /* the other partitions already have their answer */
    r->session->must_stay |= s->m.acks == 0;
    /* The client's timeout counts only with acks -1 (all). With acks 0 and 1, many clients send 0. */
    if (s->m.acks == ACKS_ALL) {
        kafka_limit(r, s->m.timeout_ms > 0 ? s->m.timeout_ms : 1);
    }
    if (s->m.transactional_id.length > 0 && s->m.transactional_id.length <= TXN_ID_MAX) {
        p->transaction = strndup(s->m.transactional_id.data, (size_t)s->m.transactional_id.length);
        p->adds = r->version >= ADDS_VERSION_MIN;
        kafka_txn_note(r, p->transaction);
    }
    p->data = s;
    p->done = produced;
    p->held_back = &r->session->held_back;
    service_produce(r->service, &r->ctx, p);
    return 0;
}
