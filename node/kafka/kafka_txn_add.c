/* AddPartitionsToTxn and AddOffsetsToTxn: what a transaction will write, before it is written. */
#include "node/kafka/kafka_txn.h"
#include "proto/kafka/messages/add_offsets_to_txn.h"
#include "proto/kafka/messages/add_partitions_to_txn.h"

#define FENCED_VERSION_MIN 2

/* ---- AddPartitionsToTxn ------------------------------------------------------------------------------------------ */

struct add_state {
    struct service_txn txn;
    struct kafka_add_partitions_to_txn_request m;
    bool unknown; /* one of the partitions does not exist or is forbidden, so none is added */
};

static int16_t code_of(const struct kafka_request *r, const struct add_state *s, const struct metadata_topic *t,
                       int32_t partition, int error)
{
    if (s->unknown) {
        return metadata_topic_partition(t, partition) == NULL ? KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION
                                                              : KAFKA_ERROR_OPERATION_NOT_ATTEMPTED;
    }
    return kafka_txn_error(r, error, FENCED_VERSION_MIN);
}

static void answer_added(struct kafka_request *r, struct add_state *s, int error)
{
    struct kafka_add_partitions_to_txn_response response;

    kafka_add_partitions_to_txn_response_init(&response);
    response.topics = kafka_alloc(r, (size_t)s->m.topics_count, sizeof *response.topics);
    for (int32_t i = 0; response.topics != NULL && i < s->m.topics_count; i++) {
        const struct kafka_add_partitions_to_txn_request_topic *in = &s->m.topics[i];
        struct kafka_add_partitions_to_txn_response_topic *out = &response.topics[response.topics_count++];
        const struct metadata_topic *t = kafka_find_topic(r, in->name);
        int16_t refusal = s->unknown ? kafka_authorize(r, ACL_TOPIC, in->name) : 0;
        out->name = in->name;
        out->partitions = kafka_alloc(r, (size_t)in->partitions_count, sizeof *out->partitions);
        if (out->partitions == NULL) {
            response.topics = NULL;
            break;
        }
        for (int32_t k = 0; k < in->partitions_count; k++) {
            out->partitions[k].partition_index = in->partitions[k];
            out->partitions[k].error_code = refusal != 0 ? refusal : code_of(r, s, t, in->partitions[k], error);
            out->partitions_count++;
        }
    }
    if (response.topics == NULL) {
        kafka_drop(r);
        return;
    }
    kafka_answer(r, &response);
}

static void added(struct service_txn *t)
{
    struct kafka_request *r = t->data;
    if (!kafka_txn_hangs_up(r, t->op.error)) {
        answer_added(r, r->state, t->op.error);
    }
}

/* Partitions are named by their Raft groups from here on: ids that are never used again. */
static int find_groups(struct kafka_request *r, struct add_state *s)
{
    uint64_t *groups;
    uint64_t n = 0;

    for (int32_t i = 0; i < s->m.topics_count; i++) {
        n += (uint64_t)s->m.topics[i].partitions_count;
    }
    if (n > KAFKA_PARTS_MAX) {
        return ERR_TOO_BIG;
    }
    groups = kafka_alloc(r, (size_t)n, sizeof *groups);
    if (groups == NULL) {
        return ERR_NOMEM;
    }
    s->txn.op.request.partitions = groups;
    for (int32_t i = 0; i < s->m.topics_count; i++) {
        const struct metadata_topic *t = kafka_find_topic(r, s->m.topics[i].name);
        for (int32_t k = 0; k < s->m.topics[i].partitions_count; k++) {
            const struct metadata_partition *p = metadata_topic_partition(t, s->m.topics[i].partitions[k]);
            if (p == NULL || !service_may(r->service, &r->ctx, ACL_WRITE, ACL_TOPIC, t->name)) {
                s->unknown = true;
            } else {
                groups[s->txn.op.request.n_partitions++] = p->group;
            }
        }
    }
    return 0;
}

int kafka_add_partitions_to_txn(struct kafka_request *r)
{
    struct add_state *s = kafka_alloc(r, 1, sizeof *s);
    int rv;

    if (s == NULL) {
        return ERR_NOMEM;
    }
    r->state = s;
    rv = kafka_add_partitions_to_txn_request_decode(&r->message, r->version, &r->arena, &s->m);
    if (rv == 0) {
        rv = find_groups(r, s);
    }
    if (rv != 0) {
        return rv;
    }
    rv = kafka_txn_id(r, s->m.transactional_id, &s->txn.op.request.id);
    if (rv != 0 || s->unknown) {
        answer_added(r, s, rv);
        return 0;
    }
    s->txn.op.request.verb = TXN_ADD;
    s->txn.op.request.producer_id = s->m.producer_id;
    s->txn.op.request.epoch = s->m.producer_epoch;
    kafka_txn_ask(r, &s->txn, added);
    return 0;
}

/* ---- AddOffsetsToTxn --------------------------------------------------------------------------------------------- */

static void answer_offsets(struct kafka_request *r, int error)
{
    struct kafka_add_offsets_to_txn_response response;
    kafka_add_offsets_to_txn_response_init(&response);
    response.error_code = kafka_txn_error(r, error, FENCED_VERSION_MIN);
    kafka_answer(r, &response);
}

static void offsets_added(struct service_txn *t)
{
    struct kafka_request *r = t->data;
    if (!kafka_txn_hangs_up(r, t->op.error)) {
        answer_offsets(r, t->op.error);
    }
}

int kafka_add_offsets_to_txn(struct kafka_request *r)
{
    struct service_txn *t = kafka_alloc(r, 1, sizeof *t);
    struct kafka_add_offsets_to_txn_request m;
    int rv;

    if (t == NULL) {
        return ERR_NOMEM;
    }
    rv = kafka_add_offsets_to_txn_request_decode(&r->message, r->version, &r->arena, &m);
    if (rv != 0) {
        return rv;
    }
    t->op.request.verb = TXN_ADD;
    t->op.request.producer_id = m.producer_id;
    t->op.request.epoch = m.producer_epoch;
    t->op.request.group = kafka_text(r, m.group_id);
    rv = t->op.request.group == NULL ? ERR_NOMEM : kafka_txn_id(r, m.transactional_id, &t->op.request.id);
    if (rv == 0 && (m.group_id.length == 0 || m.group_id.length > CONSUMER_NAME_MAX)) {
        rv = ERR_INVALID_GROUP;
    }
    if (rv != 0) {
        answer_offsets(r, rv);
        return 0;
    }
    kafka_txn_ask(r, t, offsets_added);
    return 0;
}
