/* Purges deleted topics, oldest first. The metadata's leader does so when their time is over, when there are too many
 * of them, or when they would hold up a decommission. Any node does so when one of its logs needs the space. */
#include <stdlib.h>
#include <string.h>

#include "node/control/control_internal.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/shard/shard_map.h"
#include "proto/base/mutant.h"
#include "raft/wal/wal.h"

int64_t control_purge_time_ms(const struct control *c, const struct metadata_topic *t)
{
    return t->deleted_ms + cluster_config_number(c->metadata, CLUSTER_CONFIG_DELETED_TOPIC_RETENTION_MS);
}

static void proposed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    container_of(proposal, struct purge, proposal)->busy = false;
}

struct batch {
    ProtobufCBinaryData ids[CONTROL_PURGE_BATCH];
    size_t n;
};

static void add(struct control *c, struct batch *b, const struct metadata_topic *t, const char *reason)
{
    log_event(c->env->logger, LOG_INFO, "topic_purging", "topic=%s reason=%s", t->name, reason);
    b->ids[b->n++] = (ProtobufCBinaryData){sizeof t->id.bytes, (uint8_t *)(uintptr_t)t->id.bytes};
}

static void propose(struct control *c, struct batch *b)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__PurgeTopics body = CAIRN__COMMAND__PURGE_TOPICS__INIT;

    if (b->n == 0) {
        return;
    }
    body.topic_ids = b->ids;
    body.n_topic_ids = b->n;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_PURGE_TOPICS;
    command.purge_topics = &body;
    c->purge.busy = true;
    c->purge.proposal.done = proposed;
    c->purge.proposal.timeout_ms = CONTROL_PROPOSAL_TIMEOUT_MS;
    cluster_propose(c->cluster, &command, &c->purge.proposal);
}

static bool holds_up_a_node(const struct control *c, const struct metadata_topic *t, uint32_t staying)
{
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const struct metadata_partition *p = &t->partitions[i];

        for (uint32_t k = 0; k < p->n_replicas; k++) {
            const struct metadata_node *n = metadata_fsm_node(c->metadata, p->replicas[k].node);

            if (n->leaving && (metadata_partition_wanted(p) > staying ||
                               (n->missing_ms > 0 && metadata_partition_needs(p, n->node)))) {
                return true;
            }
        }
    }
    return false;
}

static void purge_as_leader(struct control *c)
{
    uint32_t partitions = metadata_fsm_restorable_partitions(c->metadata);
    uint32_t staying = metadata_fsm_nodes_staying(c->metadata);
    bool nodes_leave = staying < metadata_fsm_nodes(c->metadata);
    struct batch b = {.n = 0};

    list_for_each (pos, metadata_fsm_restorable_topics(c->metadata)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        const char *reason = NULL;

        if (cluster_wall_ms(c->cluster) >= control_purge_time_ms(c, t)) {
            reason = "expired";
        } else if (partitions > CONTROL_RESTORABLE_PARTITIONS_MAX) {
            reason = "too_many_partitions";
        } else if (nodes_leave && holds_up_a_node(c, t, staying)) {
            reason = "node_leaves";
        }
        if (b.n == CONTROL_PURGE_BATCH || (reason == NULL && !nodes_leave)) {
            break;
        }
        if (reason != NULL) {
            add(c, &b, t, reason);
            partitions -= t->n_partitions;
        }
    }
    propose(c, &b);
}

/* ---- space --------------------------------------------------------------------------------------------------------
 */

static void measure(struct shard *shard, struct shard_op *op)
{
    struct purge *p = container_of(op, struct purge, op);
    struct wal_space space;

    wal_space(shard_wal(shard), &space);
    p->needs_space = wal_live_bytes(&space) >= wal_level_bytes(&space, WAL_LEVEL_WARN - WAL_LEVEL_MARGIN);
    shard_op_complete(op);
}

static bool is_in_directory(const struct control *c, const struct metadata_topic *t, const char *dir)
{
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const struct metadata_partition *p = &t->partitions[i];

        if (strcmp(cluster_log_dir(c->cluster, shard_map_find(c->shards, p->group)), dir) == 0 &&
            reconcile_own_replica(c, p) != NULL) {
            return true;
        }
    }
    return false;
}

/* The sizes of the topics are not known here, so each round takes twice as many until the log has room. */
static void purge_for_space(struct control *c)
{
    struct purge *p = &c->purge;
    struct batch b = {.n = 0};

    list_for_each (pos, metadata_fsm_restorable_topics(c->metadata)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);

        if (b.n == CONTROL_PURGE_BATCH || b.n > p->purged) {
            break;
        }
        if (is_in_directory(c, t, cluster_log_dir(c->cluster, p->shard))) {
            add(c, &b, t, "log_needs_space");
        }
    }
    p->purged += b.n;
    propose(c, &b);
}

static void measure_next(struct control *c);

static void measured(struct shard_op *op)
{
    struct control *c = container_of(op, struct control, purge.op);
    struct purge *p = &c->purge;

    p->busy = false;
    if (c->closing) {
        return;
    }
    if (p->needs_space && !MUTANT(DELETED_TOPIC_KEEPS_SPACE)) {
        purge_for_space(c);
    }
    if (p->busy) {
        return;
    }
    p->shard++;
    if (p->shard < shards_count(c->shards)) {
        measure_next(c);
    } else {
        p->purged = 0;
    }
}

static void measure_next(struct control *c)
{
    c->purge.busy = true;
    c->purge.op = (struct shard_op){.run = measure, .done = measured};
    shards_submit_to(c->shards, c->purge.shard, &c->purge.op);
}

void purge_tick(struct control *c, uint64_t now_ms)
{
    struct purge *p = &c->purge;

    if (p->busy || now_ms < p->next_ms || !cluster_metadata_confirmed(c->cluster)) {
        return;
    }
    p->next_ms = now_ms + CONTROL_PURGE_MS;
    if (list_empty(metadata_fsm_restorable_topics(c->metadata))) {
        p->purged = 0;
        return;
    }
    if (cluster_leads_metadata(c->cluster)) {
        purge_as_leader(c);
    }
    if (!p->busy) {
        p->shard = 0;
        measure_next(c);
    }
}
