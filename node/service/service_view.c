#include "node/service/service_view.h"

#include <stdio.h>
#include <string.h>

#include "node/cluster/condition.h"
#include "node/cluster/outages.h"
#include "node/control/recover.h"
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/service_internal.h"
#include "node/service/service_joined.h"
#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "raft/env/env_progress.h"
#include "raft/transport/quality.h"

#define LISTED_MS 1500 /* outlasts a failover */

struct env *service_env(const struct service *s)
{
    return s->env;
}

size_t service_kafka_addresses(const struct service *s, char *out[METADATA_LISTENERS_MAX])
{
    uint32_t n;
    const struct cluster_listener *listeners = cluster_listeners(service_cluster(s), &n);
    size_t found = 0;

    for (uint32_t i = 0; i < n; i++) {
        if (listeners[i].kafka) {
            out[found++] = (char *)(uintptr_t)listeners[i].address;
        }
    }
    return found;
}

bool service_is_formed(const struct service *s)
{
    return cluster_formed(service_cluster(s));
}

bool service_is_current(const struct service *s)
{
    return s->hub != NULL || cluster_is_current(service_cluster(s)); /* see service_thread_admits() */
}

bool service_is_cut_off(const struct service *s)
{
    return cluster_is_cut_off(service_cluster(s));
}

bool service_misses_peers(const struct service *s)
{
    return service_is_cut_off(s) ||
           (cluster_node_link_cut(service_cluster(s), service_self(s)) && !MUTANT(CUT_LINK_KEEPS_CLIENTS));
}

bool service_node_behind_cut(const struct service *s, uint32_t node)
{
    return cluster_node_link_cut(service_cluster(s), service_self(s)) && !cluster_node_missed(service_cluster(s), node);
}

bool service_is_unreachable(const struct service *s)
{
    return (cluster_node_condition(service_cluster(s), service_self(s)) & NODE_UNREACHABLE) != 0;
}

bool service_is_degraded(const struct service *s)
{
    return (cluster_node_condition(service_cluster(s), service_self(s)) & NODE_DEGRADED & ~NODE_UNREACHABLE) != 0;
}

bool service_has_fault(const struct service *s)
{
    return (cluster_node_condition(service_cluster(s), service_self(s)) &
            (NODE_DEGRADED | NODE_DISK_HANGS | NODE_SHARD_BLOCKED)) != 0;
}

bool service_is_behind(const struct service *s)
{
    return (cluster_node_condition(service_cluster(s), service_self(s)) & NODE_BEHIND) != 0;
}

bool service_links(const struct service *s, struct transport_stats *out)
{
    struct transport *transport = cluster_transport(service_cluster(s));
    if (transport == NULL) {
        return false;
    }
    transport_stats(transport, out);
    return true;
}

struct transport_quality service_peer_quality(const struct service *s, uint32_t node)
{
    return transport_peer_quality(cluster_transport(service_cluster(s)), node);
}

int64_t service_wall_ms(const struct service *s)
{
    return cluster_wall_ms(service_cluster(s));
}

const char *service_log_dir(const struct service *s, uint32_t shard)
{
    return cluster_log_dir(service_cluster(s), shard);
}

bool service_has_log_dirs(const struct service *s)
{
    return cluster_has_log_dirs(service_cluster(s));
}

uint32_t service_log_dir_shards(const struct service *s, uint32_t shard)
{
    uint32_t shards = 0;

    for (uint32_t i = 0; i < service_shards(s); i++) {
        if (strcmp(service_log_dir(s, i), service_log_dir(s, shard)) == 0) {
            shards |= 1u << i;
        }
    }
    return (shards & ((1u << shard) - 1)) == 0 ? shards : 0;
}

void service_ask_shard(struct service *s, uint32_t shard, struct shard_op *op)
{
    shards_submit_to(cluster_shards(service_cluster(s)), shard, op);
}

struct uuid service_cluster_id(const struct service *s)
{
    return *cluster_uuid(service_cluster(s));
}

uint32_t service_controller(const struct service *s, uint64_t *term)
{
    return cluster_leader_of(service_cluster(s), METADATA_GROUP, term);
}

uint32_t service_metadata_voters(const struct service *s, uint32_t nodes[CORE_MEMBERS_MAX])
{
    const struct group *g = cluster_metadata_group(service_cluster(s));
    const struct core_config *config = g == NULL ? NULL : group_config(g);
    uint32_t n = 0;

    for (uint32_t i = 0; config != NULL && i < config->n; i++) {
        if (config->members[i].role == CORE_VOTER) {
            nodes[n++] = group_address_node(config->members[i].address);
        }
    }
    return n;
}

bool service_majority_may_run(const struct service *s)
{
    uint32_t voters[CORE_MEMBERS_MAX];
    uint32_t n = service_metadata_voters(s, voters);
    uint32_t stopped = 0;

    for (uint32_t i = 0; i < n; i++) {
        stopped += service_peer_quality(s, voters[i]).is_stopped;
    }
    return n - stopped > n / 2;
}

bool service_node_alive(const struct service *s, uint32_t node)
{
    return s->hub == NULL ? cluster_node_alive(service_cluster(s), node)
                          : (service_liveness_of(s, node) & SERVICE_NODE_ALIVE) != 0;
}

bool service_node_fenced(const struct service *s, uint32_t node)
{
    return (cluster_node_condition(service_cluster(s), node) & (NODE_FENCED | NODE_SHARD_BLOCKED)) != 0;
}

int64_t service_clock_off_ms(const struct service *s, uint32_t node)
{
    return cluster_clock_off_ms(service_cluster(s), node);
}

bool service_node_presumed_alive(const struct service *s, uint32_t node)
{
    return s->hub == NULL ? cluster_node_presumed_alive(service_cluster(s), node)
                          : (service_liveness_of(s, node) & SERVICE_NODE_PRESUMED_ALIVE) != 0;
}

bool service_node_listed(const struct service *s, uint32_t node)
{
    /* librdkafka gives up the requests that it has sent to an unreachable broker only when that leaves the list. */
    if (cluster_node_just_resigned(service_cluster(s), node)) {
        return false;
    }
    return service_node_presumed_alive(s, node) ||
           transport_peer_silent_ms(cluster_transport(service_cluster(s)), node) < LISTED_MS;
}

const char *service_address(const struct service *s, const struct service_context *ctx, uint32_t node)
{
    const struct metadata_node *n = metadata_fsm_node(service_metadata(s), node);
    const char *address = n == NULL ? NULL : metadata_node_listener(n, ctx->listener);
    if (address == NULL && n != NULL && n->n_listeners > 0 && ctx->who->one_request) {
        return n->listeners[0].value; /* nodes do not advertise their HTTP ports */
    }
    return address == NULL ? "" : address;
}

uint32_t service_leader_of(const struct service *s, uint64_t group, uint64_t *term)
{
    uint32_t node = service_last_leader(s, group, term);

    env_progress(s->env); /* metadata responses, checks and metrics call this for every partition */
    return node == service_self(s) || service_node_alive(s, node) ? node : 0;
}

bool service_topic_has_leaders(const struct service *s, const struct metadata_topic *t, uint32_t *next)
{
    while (*next < t->n_partitions && service_leader_of(s, t->partitions[*next].group, NULL) != 0) {
        ++*next;
    }
    return *next >= t->n_partitions;
}

bool service_confirm_leader(struct service *s, uint64_t group, uint64_t since_ns)
{
    uint32_t leader = service_leader_of(s, group, NULL);

    return leader == 0 || cluster_confirm_presence(service_cluster(s), leader, since_ns);
}

const char *service_not_started_reason(const struct service *s)
{
    if (cluster_node_awaits_disk(service_cluster(s), service_self(s))) {
        return "this node has a new disk, and waits for \"cairn node replace\": ask another node, or use its admin.sock";
    }
    if (control_lacks_metadata(service_control(s))) {
        return "this node has no usable copy of the metadata: ask a node that has one, or use its admin.sock";
    }
    return "this node has had no contact with the metadata leader: start the other nodes, or use its admin.sock";
}

const char *service_no_leader_reason(const struct service *s)
{
    if (!service_is_current(s)) {
        return "this node has had no contact with the metadata leader: start the other nodes, or ask one of them";
    }
    return service_is_cut_off(s) ? "this node cannot reach the majority of the cluster: try again, or run cairn cluster check"
                                 : "no leader is ready to serve requests yet, as during an election: try again";
}

uint64_t service_absent_coordinators(const struct service *s)
{
    const struct metadata_topic *t = metadata_fsm_coordinators(service_metadata(s));

    static_assert(METADATA_COORDINATORS_MAX == 64, "each has one bit");
    if (t == NULL) {
        return service_is_cut_off(s) || !service_is_current(s) ? 0 : UINT64_MAX; /* the others may have created them */
    }
    return t->n_partitions < METADATA_COORDINATORS_MAX ? UINT64_MAX << t->n_partitions : 0;
}

void service_explain_read_only(const struct service *s, const struct uuid *topic_id, char *text)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), topic_id);

    if (t != NULL && restore_job_has_topic(service_metadata(s), t)) {
        snprintf(text, ERRMSG_SIZE, "topic \"%.150s\" is read-only until \"cairn restore finish\" ends its restore",
                 t->name);
        return;
    }
    if (t == NULL || t->mirroring.mirror == NULL) {
        snprintf(text, ERRMSG_SIZE, "%s", err_text(ERR_READ_ONLY));
        return;
    }
    if (t->mirroring.mirror->spec->switchover != NULL) {
        snprintf(text, ERRMSG_SIZE, "topic \"%.80s\" is read-only during the switchover to \"%.64s\"", t->name,
                 t->mirroring.mirror->spec->name);
        return;
    }
    snprintf(text, ERRMSG_SIZE,
             "topic \"%.80s\" is read-only, because the mirror \"%.64s\" copies it: use the source cluster, or run "
             "\"cairn mirror promote\"",
             t->name, t->mirroring.mirror->spec->name);
}

uint32_t service_partitions_without_leader(const struct service *s)
{
    const struct metadata_fsm *m = service_metadata(s);
    uint32_t n = 0;
    list_for_each(pos, metadata_fsm_topics(m))
    {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        for (uint32_t i = 0; i < t->n_partitions; i++) {
            n += service_leader_of(s, t->partitions[i].group, NULL) == 0;
        }
    }
    return n;
}

/* Never change the hash or the count: every group would be lost. */
uint64_t service_internal_group(const struct service *s, const char *group)
{
    const struct metadata_topic *t = metadata_fsm_coordinators(service_metadata(s));
    return t == NULL ? 0 : t->partitions[crc32c(0, group, strlen(group)) % t->n_partitions].group;
}
