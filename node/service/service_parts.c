/* Sends each part to the shard that holds its partition, and answers when all are back. */
#include "node/service/service_parts.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/service_internal.h"
#include "node/shard/coordinator/offsets_server.h"

#define BEGINS_LIKE_ANY(type)                                                                                          \
    static_assert(offsetof(struct type, op) == 0 &&                                                                    \
                      offsetof(struct type, group) == offsetof(struct service_part, op.any.group) -                    \
                                                          offsetof(struct service_part, op),                           \
                  "an op of service_part begins with its shard_op and its group")
BEGINS_LIKE_ANY(partition_list_offsets);
BEGINS_LIKE_ANY(partition_epoch_end);
BEGINS_LIKE_ANY(partition_trim);
BEGINS_LIKE_ANY(partition_describe);
BEGINS_LIKE_ANY(replica_transfer);

/* ---- the verbs -------------------------------------------------------------------------------------------------- */

static int begin_list_offsets(const struct service *s, struct service_part *part)
{
    part->op.list_offsets.offset = -1;
    part->op.list_offsets.timestamp_ms = -1;
    return 0;
}

/* As in Kafka, records may be deleted by hand only where old records are deleted anyway. */
static int begin_trim(const struct service *s, struct service_part *part)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), &part->topic_id);

    part->op.trim.has_own_retention = t != NULL && topic_follows(&t->mirroring) && !metadata_retention_follows_source(t);
    return t != NULL && (!t->rules.deletes || t->rules.deletion_protected) ? ERR_REFUSED : 0;
}

struct verb {
    void (*run)(struct shard *shard, struct shard_op *op);
    void (*run_offsets)(struct shard *shard, struct shard_op *op); /* for __consumer_offsets; NULL: it is refused */
    /* Results of the op, as offsets in struct service_part. */
    size_t error;
    size_t where;
    int (*begin)(const struct service *s, struct service_part *part); /* an error: the partition is not asked. May be NULL */
};

#define RESULTS(field)                                                                                                 \
    .error = offsetof(struct service_part, op.field.error), .where = offsetof(struct service_part, op.field.where)
static const struct verb verbs[] = {
    [SERVICE_LIST_OFFSETS] = {partition_list_offsets_run, offsets_list_offsets_run, RESULTS(list_offsets),
                              .begin = begin_list_offsets},
    [SERVICE_EPOCH_END] = {partition_epoch_end_run, offsets_epoch_end_run, RESULTS(epoch_end)},
    [SERVICE_TRIM] = {partition_trim_run, RESULTS(trim), .begin = begin_trim},
    [SERVICE_DESCRIBE] = {partition_describe_run, offsets_describe_run, RESULTS(describe)},
};

/* ---- all parts -------------------------------------------------------------------------------------------------- */

struct service_parts *service_parts_new(enum service_parts_verb verb, uint32_t parts)
{
    struct service_parts *p = calloc(1, sizeof *p + parts * sizeof p->parts[0]);
    if (p != NULL) {
        p->verb = verb;
        p->n = parts;
    }
    return p;
}

void service_parts_free(struct service_parts *p)
{
    for (uint32_t i = 0; p != NULL && p->verb == SERVICE_DESCRIBE && i < p->n; i++) {
        free(p->parts[i].op.describe.producers);
    }
    free(p);
}

static void release_one(struct service_parts *p)
{
    p->pending--;
    if (p->pending == 0) {
        p->done(p);
    }
}

static void part_done(struct shard_op *op)
{
    struct service_part *part = container_of(op, struct service_part, op.any.op);
    const struct verb *verb = &verbs[part->request->verb];

    memcpy(&part->error, (const char *)part + verb->error, sizeof part->error);
    memcpy(&part->where, (const char *)part + verb->where, sizeof part->where);
    if (part->error != 0) {
        service_complete_where(part->request->service, part->op.any.group, &part->where);
    }
    release_one(part->request);
}

static int begin_part(struct service *s, const struct service_context *ctx, const struct verb *verb,
                      struct service_part *part)
{
    int rv = service_find_readable(s, ctx, &part->topic_id, part->partition, &part->op.any.group);

    if (rv != 0) {
        return rv;
    }
    part->op.any.op.run = metadata_is_coordinator(part->op.any.group) ? verb->run_offsets : verb->run;
    if (part->op.any.op.run == NULL) {
        return ERR_INVALID_TOPIC;
    }
    return verb->begin == NULL ? 0 : verb->begin(s, part);
}

void service_parts(struct service *s, const struct service_context *ctx, struct service_parts *p)
{
    const struct verb *verb = &verbs[p->verb];

    service_enter(ctx);
    p->service = s;
    assert(p->verb != SERVICE_ELECT_LEADER);
    p->pending = p->n + 1; /* one for this loop: answers may come inside the calls */
    for (uint32_t i = 0; i < p->n; i++) {
        struct service_part *part = &p->parts[i];
        part->request = p;
        part->op.any.op.done = part_done;
        part->error = begin_part(s, ctx, verb, part);
        if (part->error != 0) {
            p->pending--;
            continue;
        }
        shards_submit(cluster_shards(service_cluster(s)), part->op.any.group, &part->op.any.op);
    }
    release_one(p);
}
