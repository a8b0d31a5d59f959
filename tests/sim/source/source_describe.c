/* The scripted source's answers about its brokers, topics, offsets and epochs. */
#include <assert.h>
#include <sys/param.h>

#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/describe_configs.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "proto/kafka/messages/list_offsets.h"
#include "proto/kafka/messages/metadata.h"
#include "proto/kafka/messages/offset_for_leader_epoch.h"
#include "tests/sim/source/source_internal.h"

#define PORT 9092
#define EARLIEST_LOCAL (-4)
#define EARLIEST (-2)
enum { CONFIG_OF_TOPIC = 1, CONFIG_OF_BROKER = 4 };

void *source_alloc(struct arena *arena, size_t count, size_t size)
{
    void *memory = NULL;
    int rv = arena_alloc(arena, count + 1, size, &memory);

    assert(rv == 0);
    return memset(memory, 0, (count + 1) * size);
}

int16_t source_check_leader(const struct source_topic *t, int32_t index, int32_t broker, int32_t epoch)
{
    if (t == NULL || t->deleted || index < 0 || index >= t->n_partitions) {
        return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (epoch >= 0 && epoch != t->partitions[index]->epoch) {
        return epoch < t->partitions[index]->epoch ? KAFKA_ERROR_FENCED_LEADER_EPOCH : KAFKA_ERROR_UNKNOWN_LEADER_EPOCH;
    }
    return t->partitions[index]->leader != broker ? KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER : 0;
}

static void describe_topic(const struct source_topic *t, struct arena *arena, struct kafka_metadata_response_topic *out)
{
    out->name = kafka_string(t->name);
    out->topic_id = t->id;
    out->is_internal = t->internal;
    out->partitions = source_alloc(arena, (size_t)t->n_partitions, sizeof *out->partitions);
    for (; out->partitions_count < t->n_partitions; out->partitions_count++) {
        const struct source_partition *p = t->partitions[out->partitions_count];
        out->partitions[p->index] = (struct kafka_metadata_response_partition){
            .error_code = p->leader < 0 ? KAFKA_ERROR_LEADER_NOT_AVAILABLE : 0,
            .partition_index = p->index,
            .leader_id = p->leader,
            .leader_epoch = t->source->without_fencing ? -1 : p->epoch};
    }
}

static void metadata(const struct source *s, struct source_call *call)
{
    const struct kafka_metadata_request *in = call->request;
    struct kafka_metadata_response *out = call->response;
    size_t n = in->topics_count < 0 ? s->n_topics : (size_t)in->topics_count;

    assert(!in->allow_auto_topic_creation);
    out->cluster_id = kafka_string(s->cluster_id);
    out->brokers = source_alloc(call->arena, SOURCE_BROKERS, sizeof *out->brokers);
    for (size_t i = 0; i < SOURCE_BROKERS; i++) {
        if (sim_node_running(s->brokers[i].machine)) {
            out->brokers[out->brokers_count++] = (struct kafka_metadata_response_broker){
                .node_id = s->brokers[i].id, .host = kafka_string(sim_node_host(s->brokers[i].machine)), .port = PORT};
        }
    }
    out->topics = source_alloc(call->arena, n, sizeof *out->topics);
    for (size_t i = 0; i < n; i++) {
        const struct source_topic *t = in->topics_count < 0 ? s->topics[i] : source_find(s, in->topics[i].name);
        struct kafka_metadata_response_topic *topic = &out->topics[out->topics_count];
        kafka_metadata_response_topic_init(topic);
        if (t == NULL) {
            topic->name = in->topics[i].name;
            topic->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
        } else if (!t->deleted) {
            describe_topic(t, call->arena, topic);
        }
        out->topics_count += t == NULL || !t->deleted;
    }
}

static void list_offsets(const struct source *s, struct source_call *call)
{
    const struct kafka_list_offsets_request *in = call->request;
    struct kafka_list_offsets_response *out = call->response;

    out->topics = source_alloc(call->arena, (size_t)in->topics_count, sizeof *out->topics);
    for (; out->topics_count < in->topics_count; out->topics_count++) {
        const struct kafka_list_offsets_request_topic *asked = &in->topics[out->topics_count];
        struct kafka_list_offsets_response_topic *topic = &out->topics[out->topics_count];
        const struct source_topic *t = source_find(s, asked->name);
        topic->name = asked->name;
        topic->partitions = source_alloc(call->arena, (size_t)asked->partitions_count, sizeof *topic->partitions);
        for (; topic->partitions_count < asked->partitions_count; topic->partitions_count++) {
            const struct kafka_list_offsets_request_partition *q = &asked->partitions[topic->partitions_count];
            struct kafka_list_offsets_response_partition *a = &topic->partitions[topic->partitions_count];
            kafka_list_offsets_response_partition_init(a);
            a->partition_index = q->partition_index;
            a->error_code = source_check_leader(t, q->partition_index, call->broker, q->current_leader_epoch);
            if (a->error_code == 0) {
                const struct source_partition *p = t->partitions[q->partition_index];
                int64_t end = in->isolation_level != 0 ? source_last_stable(p) : p->end;
                a->offset = q->timestamp == EARLIEST ? p->log_start : end;
                if (q->timestamp == EARLIEST_LOCAL) {
                    a->offset = p->local_start > p->log_start ? p->local_start : p->log_start;
                }
            }
        }
    }
}

/* KIP-101 and KIP-279. */
static void find_epoch_end(const struct source_partition *p, int32_t asked,
                           struct kafka_offset_for_leader_epoch_response_partition *out)
{
    size_t newer = 0;

    while (newer < p->n_epochs && p->epochs[newer].epoch <= asked) {
        newer++;
    }
    if (asked == p->epoch) {
        out->leader_epoch = asked;
        out->end_offset = p->end;
    } else if (asked >= 0 && newer < p->n_epochs) {
        out->leader_epoch = newer == 0 ? asked : p->epochs[newer - 1].epoch;
        out->end_offset = p->epochs[newer].start;
    }
}

static void epoch_ends(const struct source *s, struct source_call *call)
{
    const struct kafka_offset_for_leader_epoch_request *in = call->request;
    struct kafka_offset_for_leader_epoch_response *out = call->response;

    out->topics = source_alloc(call->arena, (size_t)in->topics_count, sizeof *out->topics);
    for (; out->topics_count < in->topics_count; out->topics_count++) {
        const struct kafka_offset_for_leader_epoch_request_topic *asked = &in->topics[out->topics_count];
        struct kafka_offset_for_leader_epoch_response_topic *topic = &out->topics[out->topics_count];
        const struct source_topic *t = source_find(s, asked->topic);
        topic->topic = asked->topic;
        topic->partitions = source_alloc(call->arena, (size_t)asked->partitions_count, sizeof *topic->partitions);
        for (; topic->partitions_count < asked->partitions_count; topic->partitions_count++) {
            const struct kafka_offset_for_leader_epoch_request_partition *q =
                &asked->partitions[topic->partitions_count];
            struct kafka_offset_for_leader_epoch_response_partition *a = &topic->partitions[topic->partitions_count];
            kafka_offset_for_leader_epoch_response_partition_init(a);
            a->partition = q->partition;
            a->error_code = source_check_leader(t, q->partition, call->broker, q->current_leader_epoch);
            if (a->error_code == 0) {
                find_epoch_end(t->partitions[q->partition], q->leader_epoch, a);
            }
        }
    }
}

static void describe_configs(const struct source *s, struct source_call *call)
{
    const struct kafka_describe_configs_request *in = call->request;
    struct kafka_describe_configs_response *out = call->response;

    out->results = source_alloc(call->arena, (size_t)in->resources_count, sizeof *out->results);
    for (; out->results_count < in->resources_count; out->results_count++) {
        struct kafka_describe_configs_response_result *result = &out->results[out->results_count];
        const struct source_topic *t = source_find(s, in->resources[out->results_count].resource_name);
        result->resource_type = in->resources[out->results_count].resource_type;
        result->resource_name = in->resources[out->results_count].resource_name;
        result->error_code = (int16_t)(t == NULL ? KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION : t->configs_error);
        result->configs = source_alloc(call->arena, SOURCE_CONFIGS_MAX, sizeof *result->configs);
        for (size_t i = 0; t != NULL && t->configs_error == 0 && i < SOURCE_CONFIGS_MAX; i++) {
            if (t->configs[i].key != NULL) {
                result->configs[result->configs_count++] = (struct kafka_describe_configs_response_config){
                    .name = kafka_string(t->configs[i].key),
                    .value = kafka_string(t->configs[i].value),
                    .config_source = t->configs[i].is_default ? CONFIG_OF_BROKER : CONFIG_OF_TOPIC};
            }
        }
    }
}

void source_answer(struct source *s, struct source_call *call)
{
    if (call->api == KAFKA_API_METADATA) {
        metadata(s, call);
    } else if (call->api == KAFKA_API_LIST_OFFSETS) {
        list_offsets(s, call);
    } else if (call->api == KAFKA_API_OFFSET_FOR_LEADER_EPOCH) {
        epoch_ends(s, call);
    } else if (call->api == KAFKA_API_DESCRIBE_CONFIGS) {
        describe_configs(s, call);
    } else if (call->api == KAFKA_API_FIND_COORDINATOR && call->version < 4) { /* broker 1 has all groups */
        *(struct kafka_find_coordinator_response *)call->response = (struct kafka_find_coordinator_response){
            .node_id = 1, .host = kafka_string(sim_node_host(s->brokers[0].machine)), .port = PORT};
    }
}
