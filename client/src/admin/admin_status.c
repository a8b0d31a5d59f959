#include <stdlib.h>
#include <string.h>

#include "client/src/admin/admin_answer.h"
#include "client/src/admin/admin_result.h"
#include "proto/native/native.pb-c.h"

static size_t status_size(const Cairn__Native__ClusterStatusResponse *in)
{
    return ADMIN_ROUND(sizeof(struct cairn_cluster_status)) +
           ADMIN_ROUND(in->n_nodes * sizeof(struct cairn_node_info)) +
           ADMIN_ROUND(in->n_shards * sizeof(struct cairn_shard_status));
}

static const struct cairn_node_info *nodes_build(struct admin_memory *m, const Cairn__Native__ClusterStatusResponse *in)
{
    struct cairn_node_info *nodes = admin_memory_take(m, in->n_nodes * sizeof *nodes);

    for (size_t i = 0; i < in->n_nodes; i++) {
        nodes[i].node = in->nodes[i]->node;
        nodes[i].address = in->nodes[i]->address;
        nodes[i].rack = in->nodes[i]->rack;
        nodes[i].alive = in->nodes[i]->alive;
        nodes[i].clock_off_ms = in->nodes[i]->clock_off_ms;
    }
    return nodes;
}

static const struct cairn_shard_status *shards_build(struct admin_memory *m,
                                                     const Cairn__Native__ClusterStatusResponse *in)
{
    struct cairn_shard_status *shards = admin_memory_take(m, in->n_shards * sizeof *shards);

    for (size_t i = 0; i < in->n_shards; i++) {
        const Cairn__Native__ShardStatus *s = in->shards[i];

        shards[i] = (struct cairn_shard_status){.shard = s->shard,
                                                .groups = s->groups,
                                                .leading = s->leading,
                                                .groups_damaged = s->groups_damaged,
                                                .scrub_pass_bytes = s->scrub_pass_bytes,
                                                .scrub_left_bytes = s->scrub_left_bytes,
                                                .log_bytes = s->log_bytes,
                                                .log_bytes_max = s->log_bytes_max,
                                                .log_dead_bytes = s->log_dead_bytes,
                                                .log_full_in_s = s->log_full_in_s};
    }
    return shards;
}

/* Takes over @in. */
static struct cairn_cluster_status *status_build(Cairn__Native__ClusterStatusResponse *in)
{
    struct admin_memory m;
    struct cairn_cluster_status *status;

    if (!admin_result_memory(&m, &in->base, status_size(in))) {
        return NULL;
    }
    status = admin_memory_take(&m, sizeof *status);
    if (in->cluster_id.len == CAIRN_ID_SIZE) {
        memcpy(status->cluster_id, in->cluster_id.data, CAIRN_ID_SIZE);
    }
    status->node = in->node;
    status->node_version = in->node_version;
    status->uptime_ms = in->uptime_ms;
    status->metadata_leader_node = in->metadata_leader_node;
    status->metadata_term = in->metadata_term;
    status->metadata_voters = in->metadata_voters;
    status->metadata_voter_count = in->n_metadata_voters;
    status->nodes = nodes_build(&m, in);
    status->node_count = in->n_nodes;
    status->topics = in->topics;
    status->partitions = in->partitions;
    status->partitions_without_leader = in->partitions_without_leader;
    status->shards = shards_build(&m, in);
    status->shard_count = in->n_shards;
    status->cluster_version = in->cluster_version;
    status->cluster_version_possible = in->cluster_version_possible;
    return status;
}

/* @node NULL: any. */
static int status_ask(struct cairn_client *client, const struct cairn_node_info *node, uint32_t timeout_ms,
                      struct cairn_cluster_status **status, struct cairn_error *error)
{
    static const char what[] = "cluster status";
    Cairn__Native__ClusterStatusRequest m = CAIRN__NATIVE__CLUSTER_STATUS_REQUEST__INIT;
    Cairn__Native__ClusterStatusResponse *answer = NULL;
    int rv = ARGUMENTS(what, error, {"status", status});

    if (rv == 0) {
        rv = node != NULL ? admin_ask_node(client, node, &m, timeout_ms, what, &answer, error)
                          : admin_ask(client, &m, timeout_ms, what, &answer, error);
    }
    if (rv != 0) {
        return rv;
    }
    *status = status_build(answer);
    return *status != NULL ? 0 : error_set(error, ERR_NOMEM, "cluster status: out of memory");
}

int cairn_admin_cluster_status(struct cairn_client *client, uint32_t timeout_ms, struct cairn_cluster_status **status,
                               struct cairn_error *error)
{
    return status_ask(client, NULL, timeout_ms, status, error);
}

int cairn_admin_node_status(struct cairn_client *client, const struct cairn_node_info *node, uint32_t timeout_ms,
                            struct cairn_cluster_status **status, struct cairn_error *error)
{
    int rv = ARGUMENTS("node status", error, {"node", node});

    return rv != 0 ? rv : status_ask(client, node, timeout_ms, status, error);
}

void admin_other_statuses(struct cairn_client *client, const struct cairn_cluster_status *cluster, uint32_t timeout_ms,
                          struct cairn_cluster_status **statuses)
{
    Cairn__Native__ClusterStatusRequest m = CAIRN__NATIVE__CLUSTER_STATUS_REQUEST__INIT;
    struct cairn_node_info *nodes = calloc(cluster->node_count + 1, sizeof *nodes);
    struct admin_call *calls;

    for (size_t i = 0; nodes != NULL && i < cluster->node_count; i++) {
        nodes[i] = cluster->nodes[i];
        nodes[i].alive = nodes[i].alive && nodes[i].node != cluster->node;
    }
    calls = nodes != NULL ? admin_calls_begin(client, &m, timeout_ms, nodes, cluster->node_count) : NULL;
    for (size_t i = 0; calls != NULL && i < cluster->node_count; i++) {
        Cairn__Native__ClusterStatusResponse *answer;

        if (admin_call_end(&calls[i], "", &answer, NULL) == 0) {
            statuses[i] = status_build(answer);
        }
    }
    free(calls);
    free(nodes);
}

void cairn_cluster_status_free(struct cairn_cluster_status *status)
{
    admin_result_free(status);
}
