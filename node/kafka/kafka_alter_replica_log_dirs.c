/* AlterReplicaLogDirs (KIP-113): moves replicas to another directory of this node. A request for the directory that a
 * replica has takes an earlier request back, which is how kafka-reassign-partitions cancels. */
#include "node/kafka/kafka_internal.h"
#include "node/service/admin/service_disks.h"
#include "proto/kafka/messages/alter_replica_log_dirs.h"

#define TIMEOUT_MS 10000 /* the request has none */

struct state {
    struct kafka_request *r;
    struct kafka_alter_replica_log_dirs_request m;
    struct kafka_alter_replica_log_dirs_response response;
    struct service_disks disks; /* with a move for each partition of the request, in its order */
    uint32_t *targets;
};

static int16_t code_of(int error)
{
    switch (error) {
    case ERR_EXISTS:
        return KAFKA_ERROR_NONE;
    case ERR_CONFIG:
        return KAFKA_ERROR_LOG_DIR_NOT_FOUND;
    case ERR_NOT_FOUND:
        return KAFKA_ERROR_REPLICA_NOT_AVAILABLE;
    case ERR_NO_SPACE:
        return KAFKA_ERROR_KAFKA_STORAGE_ERROR;
    case ERR_REFUSED:
        return KAFKA_ERROR_POLICY_VIOLATION;
    default:
        return kafka_error_from_err(error, KAFKA_CONTROLLER);
    }
}

static void answer(struct state *s, int16_t refusal)
{
    const struct control_move *move = s->disks.move.moves;

    for (int32_t i = 0; i < s->response.results_count; i++) {
        const struct kafka_alter_replica_log_dirs_response_topic *topic = &s->response.results[i];

        for (int32_t k = 0; k < topic->partitions_count; k++, move++) {
            topic->partitions[k].error_code = (int16_t)(refusal != 0 ? refusal : code_of(move->error));
        }
    }
    kafka_answer(s->r, &s->response);
}

static void cleanup(struct kafka_request *r)
{
    struct state *s = r->state;

    service_disks_close(&s->disks);
}

static void moves_stored(struct service_move *move)
{
    answer(container_of(move, struct state, disks.move), 0);
}

/* Adds the moves of a topic, and their places in the response. False: out of memory. */
static bool add_topic(struct state *s, uint32_t targets, const struct kafka_alter_replica_log_dirs_request_topic *in)
{
    struct kafka_alter_replica_log_dirs_response_topic *out = &s->response.results[s->response.results_count++];
    const char *name = kafka_text(s->r, in->name);

    out->topic_name = in->name;
    out->partitions = kafka_alloc(s->r, (size_t)in->partitions_count, sizeof *out->partitions);
    if (name == NULL || out->partitions == NULL) {
        return false;
    }
    for (; out->partitions_count < in->partitions_count; out->partitions_count++) {
        int32_t partition = in->partitions[out->partitions_count];

        out->partitions[out->partitions_count].partition_index = partition;
        s->targets[s->disks.move.n] = targets;
        s->disks.move.moves[s->disks.move.n++] = (struct control_move){
            .topic = name, .partition = (uint32_t)partition, .error = targets == 0 ? ERR_CONFIG : 0};
    }
    return true;
}

/* Errors: ERR_NOMEM. */
static int add_moves(struct state *s)
{
    size_t topics = 0;
    size_t partitions = 0;

    for (int32_t i = 0; i < s->m.dirs_count; i++) {
        topics += (size_t)s->m.dirs[i].topics_count;
        for (int32_t k = 0; k < s->m.dirs[i].topics_count; k++) {
            partitions += (size_t)s->m.dirs[i].topics[k].partitions_count;
        }
    }
    kafka_alter_replica_log_dirs_response_init(&s->response);
    s->response.results = kafka_alloc(s->r, topics, sizeof *s->response.results);
    s->disks.move.moves = kafka_alloc(s->r, partitions, sizeof *s->disks.move.moves);
    s->targets = kafka_alloc(s->r, partitions, sizeof *s->targets);
    bool ok = s->response.results != NULL && s->disks.move.moves != NULL && s->targets != NULL;
    for (int32_t i = 0; ok && i < s->m.dirs_count; i++) {
        const struct kafka_alter_replica_log_dirs_request_dir *dir = &s->m.dirs[i];
        uint32_t targets = service_disks_shards(s->r->service, dir->path.data, (size_t)dir->path.length);

        for (int32_t k = 0; ok && k < dir->topics_count; k++) {
            ok = add_topic(s, targets, &dir->topics[k]);
        }
    }
    return ok ? 0 : ERR_NOMEM;
}

int kafka_alter_replica_log_dirs(struct kafka_request *r)
{
    struct state *s = kafka_alloc(r, 1, sizeof *s);

    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->r = r;
    int rv = kafka_alter_replica_log_dirs_request_decode(&r->message, r->version, &r->arena, &s->m);
    if (rv == 0) {
        rv = add_moves(s);
    }
    if (rv != 0) {
        return rv;
    }
    /* kafka_refuse() cannot refuse this request, because its response has no level for the directories. */
    int16_t refusal = kafka_authorize(r, ACL_CLUSTER, kafka_string(ACL_CLUSTER_NAME));
    if (refusal != 0) {
        answer(s, refusal);
        return 0;
    }
    r->state = s;
    r->cleanup = cleanup;
    s->disks.targets = s->targets;
    s->disks.remembers = true;
    s->disks.move.timeout_ms = TIMEOUT_MS;
    s->disks.move.done = moves_stored;
    service_disks_move(r->service, &r->ctx, &s->disks);
    return 0;
}
