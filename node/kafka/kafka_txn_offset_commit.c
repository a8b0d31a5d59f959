/* TxnOffsetCommit: offsets that count when the transaction does. First its coordinator has to confirm that it is open.
 */
#include "node/kafka/kafka_group.h"
#include "node/kafka/kafka_txn.h"
#include "proto/kafka/messages/txn_offset_commit.h"

#define ADDS_VERSION_MIN 5 /* transaction.version 2 */
#define TOPIC_ID_VERSION_MIN 6 /* KIP-1319, which also brings two error codes */

struct commit_state {
    struct service_groups *calls;
    struct txn_call verify;
    struct kafka_txn_offset_commit_request m;
};

static void free_state(struct kafka_request *r)
{
    struct commit_state *s = r->state;
    service_groups_free(s->calls);
}

/* Kafka's group coordinator has a code of its own for a fenced producer. */
static int16_t code_of(struct kafka_request *r, const struct coordinator_commit *commit,
                       const struct coordinator_part *part, int error)
{
    bool by_id = r->version >= TOPIC_ID_VERSION_MIN;
    int16_t code = kafka_group_commit_error(r, part, by_id, kafka_group_error(error));

    if (error == ERR_CLOSED && part->error != ERR_TOPIC_FORBIDDEN) {
        return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION; /* all clients retry this one, and kafkajs 2.2 no other */
    }
    if (code == KAFKA_ERROR_STALE_MEMBER_EPOCH && !by_id) {
        return KAFKA_ERROR_ILLEGAL_GENERATION; /* older producers know only this one */
    }
    if (code == KAFKA_ERROR_ILLEGAL_GENERATION && commit->unknown_group && by_id) {
        return KAFKA_ERROR_GROUP_ID_NOT_FOUND;
    }
    return code == KAFKA_ERROR_PRODUCER_FENCED ? KAFKA_ERROR_INVALID_PRODUCER_EPOCH : code;
}

/* @error is that of the whole commit. */
static void answer(struct kafka_request *r, int error)
{
    struct commit_state *s = r->state;
    const struct coordinator_commit *commit = &s->calls->calls[0].op.u.commit;
    const struct coordinator_part *part = commit->parts;
    struct kafka_txn_offset_commit_response response;

    kafka_txn_offset_commit_response_init(&response);
    response.topics = kafka_alloc(r, (size_t)s->m.topics_count, sizeof *response.topics);
    for (int32_t i = 0; response.topics != NULL && i < s->m.topics_count; i++) {
        const struct kafka_txn_offset_commit_request_topic *in = &s->m.topics[i];
        struct kafka_txn_offset_commit_response_topic *out = &response.topics[response.topics_count++];
        out->name = in->name;
        out->topic_id = in->topic_id;
        out->partitions = kafka_alloc(r, (size_t)in->partitions_count, sizeof *out->partitions);
        if (out->partitions == NULL) {
            response.topics = NULL;
            break;
        }
        for (int32_t k = 0; k < in->partitions_count; k++, part++) {
            out->partitions[k].partition_index = in->partitions[k].partition_index;
            out->partitions[k].error_code = code_of(r, commit, part, error);
            out->partitions_count++;
        }
    }
    if (response.topics == NULL) {
        kafka_drop(r);
        return;
    }
    kafka_answer(r, &response);
}

static void committed(struct service_groups *g)
{
    struct kafka_request *r = kafka_group_request(g);
    int error = service_group_error(&g->calls[0]);
    if (kafka_txn_answers_and_hangs_up(r, error) || !kafka_txn_hangs_up(r, error)) {
        answer(r, error);
    }
}

static void verified(struct txn_call *call)
{
    struct kafka_request *r = call->data;
    struct commit_state *s = r->state;

    if (call->error != 0) {
        answer(r, call->error == ERR_SHUTDOWN ? ERR_NOT_COORDINATOR : call->error);
        return;
    }
    s->calls->calls[0].op.u.commit.number = call->number;
    s->calls->calls[0].op.u.commit.commits_previous = call->commits_previous;
    kafka_group_ask(r, s->calls, committed);
}

static bool fill(struct kafka_request *r, struct commit_state *s, struct coordinator_part *part)
{
    bool ok = true;
    for (int32_t i = 0; i < s->m.topics_count; i++) {
        const char *name = r->version >= TOPIC_ID_VERSION_MIN ? NULL : kafka_group_text(r, s->m.topics[i].name, &ok);
        for (int32_t k = 0; k < s->m.topics[i].partitions_count; k++, part++) {
            const struct kafka_txn_offset_commit_request_partition *in = &s->m.topics[i].partitions[k];
            *part = kafka_group_offset(name, &s->m.topics[i].topic_id, in->partition_index, in->committed_offset,
                                       in->committed_leader_epoch, in->committed_metadata);
        }
    }
    return ok;
}

int kafka_txn_offset_commit(struct kafka_request *r)
{
    struct commit_state *s = kafka_alloc(r, 1, sizeof *s);
    struct coordinator_commit *commit;
    struct coordinator_part *parts;
    bool ok = true;
    size_t n = 0;
    int rv;

    if (s == NULL) {
        return ERR_NOMEM;
    }
    rv = kafka_txn_offset_commit_request_decode(&r->message, r->version, &r->arena, &s->m);
    if (rv != 0) {
        return rv;
    }
    for (int32_t i = 0; i < s->m.topics_count; i++) {
        n += (size_t)s->m.topics[i].partitions_count;
    }
    parts = kafka_alloc(r, n, sizeof *parts);
    s->calls = kafka_group_calls(r, 1, COORDINATOR_COMMIT);
    if (parts == NULL || s->calls == NULL) {
        return ERR_NOMEM;
    }
    r->state = s;
    r->cleanup = free_state;
    s->calls->calls[0].op.age = r->ctx.age;
    s->calls->calls[0].op.retries = kafka_txn_retries(r);
    s->calls->calls[0].op.epoch = s->m.producer_epoch;
    commit = &s->calls->calls[0].op.u.commit;
    commit->group = kafka_group_text(r, s->m.group_id, &ok);
    commit->member = kafka_group_text(r, s->m.member_id, &ok);
    commit->instance = kafka_group_optional(r, s->m.group_instance_id, &ok);
    commit->generation = s->m.generation_id;
    commit->retention_ms = -1;
    commit->pends = true;
    commit->producer_id = s->m.producer_id;
    commit->parts = parts;
    commit->n_parts = (uint32_t)n;
    if (!ok || !fill(r, s, parts)) {
        return ERR_NOMEM;
    }
    rv = kafka_txn_id(r, s->m.transactional_id, &s->verify.question.id);
    if (rv == 0 && (s->m.group_id.length == 0 || s->m.group_id.length > CONSUMER_NAME_MAX)) {
        rv = ERR_INVALID_GROUP;
    }
    if (rv == 0) {
        rv = service_txn_authorize(r->service, &r->ctx,
                                   &(struct txn_request){.id = s->verify.question.id, .group = commit->group});
    }
    if (rv != 0) {
        answer(r, rv);
        return 0;
    }
    s->verify.question.group = commit->group;
    s->verify.question.producer_id = s->m.producer_id;
    s->verify.question.epoch = s->m.producer_epoch;
    s->verify.question.adds = r->version >= ADDS_VERSION_MIN;
    s->verify.data = r;
    s->verify.done = verified;
    service_txn_ask(r->service, &s->verify, SERVICE_TXN_VERIFY_MS);
    return 0;
}
