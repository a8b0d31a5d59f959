#include <stdlib.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/native/native_internal.h"
#include "node/service/admin/service_upgrade.h"
#include "node/service/service_status.h"

struct status_request {
    struct native_request request;
    struct service_status status;
};

static void fill_shards(const struct service *s, const struct service_status *st, Cairn__Native__ShardStatus *shards,
                        Cairn__Native__ShardStatus **pointers)
{
    for (uint32_t i = 0; i < st->n; i++) {
        const struct shard_stats *stats = &st->shards[i].stats.stats;
        Cairn__Native__ShardStatus *shard = &shards[i];
        cairn__native__shard_status__init(shard);
        shard->shard = i;
        shard->groups = stats->groups;
        shard->leading = stats->leading;
        shard->log_bytes = stats->log_bytes;
        shard->log_bytes_max = stats->log_bytes_max > 0 ? stats->log_bytes_max : 1; /* 0 would mean "no limit" */
        shard->scrub_pass_bytes = stats->wal.scrub_pass_bytes;
        shard->scrub_left_bytes = stats->wal.scrub_left_bytes;
        shard->groups_damaged = stats->failed;
        shard->log_full_in_s = stats->log_full_in_s;
        shard->log_dead_bytes = stats->log_dead_bytes;
        shard->log_dir = (char *)(uintptr_t)service_log_dir(s, i);
        pointers[i] = shard;
    }
}

static void collected(struct service_status *st)
{
    struct status_request *r = container_of(st, struct status_request, status);
    struct service *s = r->request.session->service;
    const struct metadata_fsm *m = service_metadata(s);
    Cairn__Native__ClusterStatusResponse response = CAIRN__NATIVE__CLUSTER_STATUS_RESPONSE__INIT;
    Cairn__Native__ShardStatus shards[SHARDS_MAX];
    Cairn__Native__ShardStatus *pointers[SHARDS_MAX];
    char *kafka_addresses[METADATA_LISTENERS_MAX];
    uint32_t voters[CORE_MEMBERS_MAX];
    struct uuid cluster_id = service_cluster_id(s);
    Cairn__Native__NodeInfo **nodes = native_nodes(s, &r->request.session->ctx, &response.n_nodes);
    size_t n_nodes = response.n_nodes;

    if (nodes == NULL) {
        native_fail(&r->request, ERR_NOMEM, NULL);
        return;
    }
    fill_shards(s, st, shards, pointers);
    response.cluster_id = native_uuid_bytes(&cluster_id);
    response.cluster_name = (char *)(uintptr_t)cluster_config_text(m, CLUSTER_CONFIG_NAME);
    response.node = service_self(s);
    response.metadata_leader_node = service_controller(s, &response.metadata_term);
    response.nodes = nodes;
    if (service_may(s, &r->request.ctx, ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        response.topics = metadata_fsm_topic_count(m);
        response.partitions = metadata_fsm_partition_count(m);
        response.partitions_without_leader = service_partitions_without_leader(s);
        response.n_shards = st->n;
        response.kafka_addresses = kafka_addresses;
        response.n_kafka_addresses = service_kafka_addresses(s, kafka_addresses);
    }
    response.shards = pointers;
    response.node_version = (char *)(uintptr_t)service_version(s);
    response.uptime_ms = service_uptime_ms(s);
    response.metadata_voters = voters;
    response.n_metadata_voters = service_metadata_voters(s, voters);
    response.cluster_version = metadata_fsm_version(m);
    response.cluster_version_possible = metadata_fsm_version_possible(m);
    native_answer(&r->request, 0, &response.base, NULL);
    native_nodes_free(nodes, n_nodes);
}

int native_cluster_status(struct native_session *session, struct native_call *call)
{
    struct status_request *r = native_request_new(session, call, sizeof *r);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->status.done = collected;
    service_status(session->service, &r->request.ctx, &r->status);
    return 0;
}

struct upgrade_request {
    struct native_request request;
    struct service_upgrade upgrade;
};

static void upgraded(struct service_upgrade *u)
{
    struct upgrade_request *r = container_of(u, struct upgrade_request, upgrade);
    Cairn__Native__UpgradeClusterResponse response = CAIRN__NATIVE__UPGRADE_CLUSTER_RESPONSE__INIT;

    if (u->error != 0) {
        native_fail(&r->request, u->error, u->text[0] != '\0' ? u->text : NULL);
        return;
    }
    response.cluster_version = u->version;
    response.cluster_version_possible = u->possible;
    native_answer(&r->request, 0, &response.base, NULL);
}

int native_upgrade_cluster(struct native_session *session, struct native_call *call)
{
    const Cairn__Native__UpgradeClusterRequest *m = native_message(call);
    struct upgrade_request *r = native_request_new(session, call, sizeof *r);
    if (r == NULL) {
        return ERR_NOMEM;
    }
    r->upgrade.finalize = m->finalize;
    r->upgrade.preview = m->preview;
    r->upgrade.timeout_ms = m->timeout_ms;
    r->upgrade.done = upgraded;
    service_upgrade(session->service, &r->request.ctx, &r->upgrade);
    return 0;
}
