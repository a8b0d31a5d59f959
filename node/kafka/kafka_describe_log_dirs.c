/* DescribeLogDirs: reports each directory of this node with its replicas. A replica's size is the size of its record
 * batches. A directory's size is what its logs may use: their part of log.max.bytes, or less if the disk is smaller. */
#include "node/fsm/metadata/offsets_topic.h"
#include "node/kafka/kafka_parts.h"
#include "node/kafka/kafka_replicas.h"
#include "node/service/service_status.h"
#include "proto/kafka/messages/describe_log_dirs.h"

static enum kafka_part ask(const struct kafka_parts *p, const void *asked, void *result, struct service_part *part)
{
    struct service *s = p->r->service;
    const struct metadata_partition *at =
        metadata_topic_partition(metadata_readable_topic(service_metadata(s), &part->topic_id), part->partition);

    return kafka_has_local_replica(s, at) ? KAFKA_PART_ASK : KAFKA_PART_LEFT_OUT;
}

static bool fill(const struct kafka_parts *p, const void *asked, void *result, const struct service_part *part)
{
    struct kafka_describe_log_dirs_response_partition *out = result;
    out->partition_size = part->op.describe.bytes;
    return true;
}

/* @shards: one bit for each of those in the directory. */
static void measure(const struct service_status *status, uint32_t shards,
                    struct kafka_describe_log_dirs_response_result *result)
{
    uint64_t used = 0;
    uint64_t room = 0;

    for (uint32_t i = 0; i < status->n; i++) {
        if ((shards >> i & 1) == 0) {
            continue;
        }
        const struct shard_stats *shard = &status->shards[i].stats.stats;
        used += shard->log_bytes;
        room += shard->log_full ? 0 : shard->log_bytes_max - shard->log_bytes;
    }
    result->usable_bytes = (int64_t)room;
    result->total_bytes = (int64_t)used + result->usable_bytes;
}

/* Whether the local replica of @p is to move to one of @shards. */
static bool heads_for(const struct service *s, const struct metadata_partition *p, uint32_t shards)
{
    const struct metadata_replica *r = metadata_replica_on(p, service_self(s));

    return r != NULL && r->wanted_shard != 0 && r->wanted_shard <= SHARDS_MAX && (shards >> (r->wanted_shard - 1) & 1) != 0;
}

/* Copy the replicas of @all that belong to @shards, or will, into @result. False: out of memory. */
static bool select_replicas(struct kafka_request *r, const struct kafka_describe_log_dirs_response_result *all,
                            uint32_t shards, struct kafka_describe_log_dirs_response_result *result)
{
    result->topics = kafka_alloc(r, (size_t)all->topics_count, sizeof *result->topics);
    result->topics_count = 0;
    for (int32_t i = 0; result->topics != NULL && i < all->topics_count; i++) {
        const struct kafka_describe_log_dirs_response_topic *from = &all->topics[i];
        const struct metadata_topic *t = kafka_find_readable_topic(r, from->name); /* NULL: deleted meanwhile */
        struct kafka_describe_log_dirs_response_topic *to = &result->topics[result->topics_count];

        *to = *from;
        to->partitions = kafka_alloc(r, (size_t)from->partitions_count, sizeof *to->partitions);
        to->partitions_count = 0;
        if (to->partitions == NULL) {
            return false;
        }
        for (int32_t k = 0; k < from->partitions_count; k++) {
            const struct metadata_partition *at = metadata_topic_partition(t, from->partitions[k].partition_index);
            if (at != NULL && (shards >> service_shard_of(r->service, at->group) & 1) != 0) {
                to->partitions[to->partitions_count++] = from->partitions[k];
            } else if (at != NULL && heads_for(r->service, at, shards)) {
                to->partitions[to->partitions_count] = from->partitions[k];
                to->partitions[to->partitions_count].partition_size = 0; /* the copy begins after the old one is gone */
                to->partitions[to->partitions_count++].is_future_key = true;
            }
        }
        result->topics_count += to->partitions_count > 0;
    }
    return result->topics != NULL;
}

static void measured(struct service_status *status)
{
    const struct kafka_parts *p = status->data;
    struct kafka_request *r = p->r;
    const struct metadata_node *self = metadata_fsm_node(service_metadata(r->service), service_self(r->service));
    const struct kafka_describe_log_dirs_response_result *all = p->response;
    struct kafka_describe_log_dirs_response_result results[SHARDS_MAX];
    struct kafka_describe_log_dirs_response response;

    kafka_describe_log_dirs_response_init(&response);
    response.results = results;
    for (uint32_t i = 0; i < service_shards(r->service); i++) {
        uint32_t shards = service_log_dir_shards(r->service, i);
        if (shards == 0) {
            continue;
        }
        struct kafka_describe_log_dirs_response_result *result = &results[response.results_count++];
        *result = *all;
        if (service_has_log_dirs(r->service) && !select_replicas(r, all, shards, result)) {
            kafka_drop(r);
            return;
        }
        result->log_dir = kafka_string(service_log_dir(r->service, i));
        result->is_cordoned = self != NULL && self->leaving; /* it gets no new replicas */
        measure(status, shards, result);
    }
    kafka_answer(r, &response);
}

static void finish(const struct kafka_parts *p)
{
    struct service_status *status = kafka_alloc(p->r, 1, sizeof *status);

    if (status == NULL) {
        kafka_drop(p->r);
        return;
    }
    status->data = p->r->state;
    status->done = measured;
    service_status(p->r->service, &p->r->ctx, status);
}

int kafka_describe_log_dirs(struct kafka_request *r)
{
    static const struct kafka_parts_api api = {
        SERVICE_DESCRIBE,   .holder = &kafka_struct_describe_log_dirs_response_result,
        .known_only = true, .ask = ask,
        .fill = fill,       .finish = finish,
    };
    return kafka_parts(r, &api);
}
