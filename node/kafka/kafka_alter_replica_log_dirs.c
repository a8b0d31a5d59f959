/* AlterReplicaLogDirs. A replica cannot move between the disks of a node, so a request succeeds only if it names the
 * directory that the replica has. The rollback plans of kafka-reassign-partitions do that. */
#include "node/kafka/kafka_replicas.h"
#include "node/service/admin/service_topic.h"
#include "proto/kafka/messages/alter_replica_log_dirs.h"

#define READ_TIMEOUT_MS 2000 /* for current metadata: the tool has just started the reassignment on another node */

struct state {
    struct kafka_request *r;
    struct kafka_alter_replica_log_dirs_request m;
    struct service_topic read;
};

static bool is_dir_of(const struct service *s, uint32_t shard, struct kafka_string path)
{
    return kafka_string_equal(path, kafka_string(service_log_dir(s, shard)));
}

static bool is_log_dir(const struct service *s, struct kafka_string path)
{
    for (uint32_t shard = 0; shard < service_shards(s); shard++) {
        if (is_dir_of(s, shard, path)) {
            return true;
        }
    }
    return false;
}

/* @p NULL: the partition does not exist. */
static int16_t check_replica(const struct service *s, const struct metadata_partition *p, struct kafka_string path)
{
    if (!is_log_dir(s, path)) {
        return KAFKA_ERROR_LOG_DIR_NOT_FOUND;
    }
    if (p == NULL) {
        return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (!kafka_has_local_replica(s, p)) {
        return KAFKA_ERROR_REPLICA_NOT_AVAILABLE;
    }
    return is_dir_of(s, service_shard_of(s, p->group), path) ? 0 : KAFKA_ERROR_POLICY_VIOLATION;
}

/* False: out of memory. */
static bool fill_topic(struct kafka_request *r, struct kafka_string path, int16_t refusal,
                       const struct kafka_alter_replica_log_dirs_request_topic *in,
                       struct kafka_alter_replica_log_dirs_response_topic *out)
{
    const struct metadata_topic *t = kafka_find_readable_topic(r, in->name);

    out->topic_name = in->name;
    out->partitions = kafka_alloc(r, (size_t)in->partitions_count, sizeof *out->partitions);
    out->partitions_count = in->partitions_count;
    for (int32_t i = 0; out->partitions != NULL && i < in->partitions_count; i++) {
        out->partitions[i].partition_index = in->partitions[i];
        out->partitions[i].error_code =
            refusal != 0 ? refusal : check_replica(r->service, metadata_topic_partition(t, in->partitions[i]), path);
    }
    return out->partitions != NULL;
}

static void answer(struct state *s, int16_t refusal)
{
    struct kafka_alter_replica_log_dirs_response response;
    size_t topics = 0;

    for (int32_t i = 0; i < s->m.dirs_count; i++) {
        topics += (size_t)s->m.dirs[i].topics_count;
    }
    kafka_alter_replica_log_dirs_response_init(&response);
    response.results = kafka_alloc(s->r, topics, sizeof *response.results);
    bool ok = response.results != NULL;
    for (int32_t i = 0; i < s->m.dirs_count; i++) {
        const struct kafka_alter_replica_log_dirs_request_dir *dir = &s->m.dirs[i];
        for (int32_t k = 0; ok && k < dir->topics_count; k++) {
            ok = fill_topic(s->r, dir->path, refusal, &dir->topics[k], &response.results[response.results_count++]);
        }
    }
    if (ok) {
        kafka_answer(s->r, &response);
    } else {
        kafka_drop(s->r);
    }
}

/* If there is no leader to ask, answer with what this node knows. */
static void read_done(struct service_topic *read)
{
    answer(container_of(read, struct state, read), 0);
}

int kafka_alter_replica_log_dirs(struct kafka_request *r)
{
    struct state *s = kafka_alloc(r, 1, sizeof *s);

    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->r = r;
    int rv = kafka_alter_replica_log_dirs_request_decode(&r->message, r->version, &r->arena, &s->m);
    if (rv != 0) {
        return rv;
    }
    /* kafka_refuse() cannot refuse this request, because its response has no level for the directories. */
    int16_t refusal = kafka_authorize(r, ACL_CLUSTER, kafka_string(ACL_CLUSTER_NAME));
    if (refusal != 0) {
        answer(s, refusal);
        return 0;
    }
    s->read.timeout_ms = READ_TIMEOUT_MS;
    s->read.done = read_done;
    service_read_metadata(r->service, &r->ctx, &s->read);
    return 0;
}
