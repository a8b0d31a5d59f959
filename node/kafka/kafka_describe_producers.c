/* DescribeProducers: the producers that a replica remembers, and their open transactions. Followers answer too, because
 * kafka-transactions asks a broker about all of its replicas. */
#include "node/fsm/metadata/offsets_topic.h"
#include "node/kafka/kafka_parts.h"
#include "node/kafka/kafka_replicas.h"
#include "proto/kafka/messages/describe_producers.h"

static enum kafka_part ask(const struct kafka_parts *p, const void *asked, void *result, struct service_part *part)
{
    const struct service *s = p->r->service;
    const struct metadata_topic *t = metadata_readable_topic(service_metadata(s), &part->topic_id);

    part->op.describe.leader_only = !kafka_has_local_replica(s, metadata_topic_partition(t, part->partition));
    part->op.describe.with_producers = true;
    return KAFKA_PART_ASK;
}

static bool fill(const struct kafka_parts *p, const void *asked, void *result, const struct service_part *part)
{
    const struct partition_describe *op = &part->op.describe;
    struct kafka_describe_producers_response_partition *out = result;

    out->error_code = kafka_error_from_err(part->error, KAFKA_PARTITION);
    out->active_producers = kafka_alloc(p->r, op->n_producers, sizeof *out->active_producers);
    for (uint32_t i = 0; out->active_producers != NULL && i < op->n_producers; i++) {
        struct kafka_describe_producers_response_producer *producer = &out->active_producers[i];
        kafka_describe_producers_response_producer_init(producer);
        producer->producer_id = op->producers[i].id;
        producer->producer_epoch = op->producers[i].epoch;
        producer->last_sequence = op->producers[i].last_sequence;
        producer->last_timestamp = op->producers[i].time_ms;
        producer->coordinator_epoch = op->producers[i].coordinator_epoch;
        producer->current_txn_start_offset = op->producers[i].transaction_offset;
        out->active_producers_count++;
    }
    return out->active_producers != NULL;
}

/* Unlike the other requests for partitions, this one tells an invalid name from an unknown one. */
static void finish(const struct kafka_parts *p)
{
    struct kafka_describe_producers_response *response = p->response;
    char ignored[ERRMSG_SIZE];

    for (int32_t i = 0; i < response->topics_count; i++) {
        struct kafka_describe_producers_response_topic *t = &response->topics[i];
        const char *name = kafka_text(p->r, t->name);
        bool invalid = name != NULL && metadata_check_topic_name(name, ignored) != 0;
        for (int32_t k = 0; invalid && k < t->partitions_count; k++) {
            t->partitions[k].error_code = KAFKA_ERROR_INVALID_TOPIC;
        }
    }
    kafka_answer(p->r, response);
}

int kafka_describe_producers(struct kafka_request *r)
{
    static const struct kafka_parts_api api = {SERVICE_DESCRIBE, .ask = ask, .fill = fill, .finish = finish};
    return kafka_parts(r, &api);
}
