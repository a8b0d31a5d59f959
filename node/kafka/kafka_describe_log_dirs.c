/* DescribeLogDirs: reports each directory of this node with its replicas. A replica's size is the size of its record
 * batches. A directory's size is what its logs may use: their part of log.max.bytes, or less if the disk is smaller.
 *
 * As in Kafka (KIP-113), a replica that moves between directories is listed in both until its copy is complete: as the
 * current one in the source, and as the future one in the target. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/metadata/offsets_topic.h"
#include "node/kafka/kafka_parts.h"
#include "node/kafka/kafka_replicas.h"
#include "node/service/admin/service_disks.h"
#include "node/service/service_status.h"
#include "proto/kafka/messages/describe_log_dirs.h"

typedef struct kafka_describe_log_dirs_response_partition replica_result;

struct state {
    const struct kafka_parts *parts;
    struct service_status status;
    struct cluster_log_ends copies; /* ascending */
};

static enum kafka_part ask(const struct kafka_parts *p, const void *asked, void *result, struct service_part *part)
{
    struct service *s = p->r->service;
    const struct metadata_partition *at =
        metadata_topic_partition(metadata_readable_topic(service_metadata(s), &part->topic_id), part->partition);

    return kafka_has_local_replica(s, at) ? KAFKA_PART_ASK : KAFKA_PART_LEFT_OUT;
}

static bool fill(const struct kafka_parts *p, const void *asked, void *result, const struct service_part *part)
{
    replica_result *out = result;
    out->partition_size = part->op.describe.bytes;
    out->offset_lag = part->op.describe.where.high_watermark; /* until list_replica() */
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

/* -1, as in Kafka: it is not known, because the leader has not answered. */
static int64_t lag_of(const struct state *s, const struct metadata_partition *p, int64_t end_offset)
{
    const struct cluster_log_end key = {.group = p->group};
    const struct cluster_log_end *leader = bsearch(&key, s->copies.ends, s->copies.n, sizeof key, service_ends_compare);

    if (leader == NULL) {
        return 0;
    }
    return leader->error != 0 ? -1 : MAX(leader->high_watermark - end_offset, 0);
}

/* Adds @local, the replica of @p, to @to if it is on one of @shards, is to move there, or has just left. */
static void list_replica(const struct state *s, const struct metadata_partition *p, replica_result local,
                         uint32_t shards, struct kafka_describe_log_dirs_response_topic *to)
{
    struct service_replica_place place = service_replica_place(s->parts->r->service, p);
    int64_t end_offset = local.offset_lag;
    bool is_here = (shards & place.shard) != 0;

    if (!is_here && (shards & (place.source | place.target)) == 0) {
        return;
    }
    local.is_future_key = (shards & place.target) != 0 && (shards & place.source) == 0;
    local.partition_size = is_here ? local.partition_size : 0; /* the copy begins after the old one is gone */
    local.offset_lag = lag_of(s, p, is_here ? end_offset : 0);
    if (!is_here && local.offset_lag == 0) {
        local.offset_lag = end_offset;
    }
    to->partitions[to->partitions_count++] = local;
}

/* Lists those replicas of @all in @result that concern @shards. False: out of memory. */
static bool select_replicas(const struct state *s, const struct kafka_describe_log_dirs_response_result *all,
                            uint32_t shards, struct kafka_describe_log_dirs_response_result *result)
{
    struct kafka_request *r = s->parts->r;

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
            if (at != NULL) {
                list_replica(s, at, from->partitions[k], shards, to);
            }
        }
        result->topics_count += to->partitions_count > 0;
    }
    return result->topics != NULL;
}

static void leaders_answered(struct cluster_log_ends *copies)
{
    const struct state *s = container_of(copies, struct state, copies);
    const struct kafka_parts *p = s->parts;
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
        if (!select_replicas(s, all, shards, result)) {
            kafka_drop(r);
            return;
        }
        result->log_dir = kafka_string(service_log_dir(r->service, i));
        result->is_cordoned = self != NULL && self->leaving; /* it gets no new replicas */
        measure(&s->status, shards, result);
    }
    kafka_answer(r, &response);
}

/* Only the leader knows how far a copy is behind, or a replica whose log takes no records. */
static void measured(struct service_status *status)
{
    struct state *s = container_of(status, struct state, status);
    const struct kafka_parts *p = s->parts;
    uint32_t with_room = service_disks_shards_with_room(p->r->service);

    for (uint32_t i = 0; i < p->n; i++) {
        const struct metadata_partition *at =
            metadata_fsm_partition_of_group(service_metadata(p->r->service), p->parts->parts[i].op.any.group);
        const struct metadata_replica *own = at != NULL ? metadata_replica_on(at, service_self(p->r->service)) : NULL;

        if (own != NULL && (service_replica_is_copying(p->r->service, at, own) ||
                            (service_replica_place(p->r->service, at).shard & with_room) == 0)) {
            s->copies.ends[s->copies.n++].group = at->group;
        }
    }
    service_ask_leaders(status->service, &s->copies);
}

static void finish(const struct kafka_parts *p)
{
    struct state *s = kafka_alloc(p->r, 1, sizeof *s);
    struct cluster_log_end *ends = kafka_alloc(p->r, p->n, sizeof *ends);

    if (s == NULL || ends == NULL) {
        kafka_drop(p->r);
        return;
    }
    *s = (struct state){.parts = p, .status.done = measured, .copies = {.ends = ends, .done = leaders_answered}};
    service_status(p->r->service, &p->r->ctx, &s->status);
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
