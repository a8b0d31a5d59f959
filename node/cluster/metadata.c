/* This node's replica of the metadata group, and the steps that depend on its state: founding, registering,
 * confirming. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster_internal.h"
#include "node/fsm/cluster_features.h"
#include "proto/base/mutant.h"
#include "raft/group/readers.h"
#include "raft/wal/wal.h"

/* ---- callbacks of the group ---------------------------------------------------------------------------------- */

static void on_apply(void *data, const struct entry *entry, struct group_proposal *own)
{
    struct cluster *c = data;
    struct metadata_replica_state *m = &c->metadata;
    struct metadata_reply reply;
    char text[ERRMSG_SIZE];
    int rv;

    if (m->failed) {
        return;
    }
    rv = metadata_fsm_apply(m->successor != NULL ? m->successor : ROUTING_WRITE(c->shards, m->fsm), entry, &reply);
    if (rv != 0) {
        snprintf(text, sizeof text, "apply metadata entry %llu: %s", (unsigned long long)entry->index, err_text(rv));
        group_fail(m->group, rv, text);
        return;
    }
    if (entry->kind == ENTRY_COMMAND) {
        if (own != NULL) {
            cluster_call_applied(own, entry->index, &reply);
        }
        group_announce_commit(m->group, 0, entry->index);
    }
    cluster_wake(c);
}

static int on_encode(void *data, bool begin, size_t bytes)
{
    struct metadata_replica_state *m = &((struct cluster *)data)->metadata;
    return state_copy_encode(&m->copy, &metadata_fsm_kind, metadata_applied(m), m->group, begin, bytes);
}

static int on_restore(void *data, bool begin, const uint8_t *bytes, size_t size, bool *done)
{
    struct metadata_replica_state *m = &((struct cluster *)data)->metadata;
    return state_copy_restore(&m->copy, &metadata_fsm_kind, begin, bytes, size, done);
}

/* Whoever keeps pointers into the state gets new ones at once, and everybody compares with the whole state. */
void metadata_take_state(struct cluster *c, struct metadata_fsm *fsm)
{
    struct metadata_fsm *before = ROUTING_WRITE(c->shards, c->metadata.fsm);
    ROUTING_WRITE(c->shards, c->metadata.fsm) = fsm;
    c->ops->changed(c->data);
    metadata_fsm_free(before);
}

static void on_restored(void *data, uint64_t index)
{
    struct cluster *c = data;
    struct metadata_replica_state *m = &c->metadata;

    if (m->successor != NULL) {
        metadata_fsm_free(m->successor);
        m->successor = state_copy_take(&m->copy);
    } else {
        metadata_take_state(c, state_copy_take(&m->copy));
    }
    cluster_wake(c);
}

static void on_leadership(void *data, bool leading, bool ready, uint64_t term)
{
    struct cluster *c = data;
    if (c->metadata.leading != leading || c->metadata.ready != ready) {
        log_event(c->env->logger, LOG_INFO, "metadata_leadership", "node=%u leading=%d ready=%d term=%llu", c->node,
                  leading, ready, (unsigned long long)term);
    }
    c->metadata.leading = leading;
    c->metadata.ready = ready;
    c->metadata.retry_ms = 0;
    c->calls.kick = true;
    cluster_wake(c);
}

static void on_failed(void *data, int err, const char *text)
{
    struct cluster *c = data;
    char line[ERRMSG_SIZE];
    c->metadata.failed = true;
    c->metadata.leading = false;
    c->metadata.ready = false;
    if (err == ERR_CORRUPT) {
        metadata_renew(c, "its records are damaged");
        return;
    }
    snprintf(line, sizeof line, "the metadata replica cannot continue: %.200s", text);
    cluster_refuse(c, err, line);
}

static const struct group_ops metadata_ops = {
    .apply = on_apply,
    .leadership = on_leadership,
    .failed = on_failed,
    .encode = on_encode,
    .restore = on_restore,
    .restored = on_restored,
};

/* ---- opening ------------------------------------------------------------------------------------------------- */

static int founding_config(const struct cluster *c, struct core_config *config)
{
    uint32_t n = c->id.founders.n < METADATA_VOTERS_MAX ? c->id.founders.n : METADATA_VOTERS_MAX;
    memset(config, 0, sizeof *config);
    for (uint32_t i = 0; i < n; i++) {
        char address[CORE_ADDRESS_SIZE];
        int rv;
        snprintf(address, sizeof address, "%u.%u", c->id.founders.seeds[i].node, i + 1);
        rv = core_config_add(config, i + 1, CORE_VOTER, address);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

int metadata_open(struct cluster *c, char *errmsg)
{
    struct shard *shard = shards_at(c->shards, 0);
    struct group_params params = {.group = METADATA_GROUP,
                                  .replica = c->id.metadata_replica,
                                  .ops = &metadata_ops,
                                  .data = c,
                                  .wal_writer = WAL_FOR_METADATA,
                                  .wakeful = true};
    struct core_config founders;
    const char *how;
    int rv;

    if (c->id.metadata_replica == 0 || c->metadata.renewal != RENEWAL_NONE) {
        return 0; /* join.c requests one */
    }
    if (renew_clears_log(c)) {
        return 0;
    }
    if (wal_group_find(shard_wal(shard), METADATA_GROUP) != NULL) {
        how = "resume";
        rv = group_resume(shard_host(shard), &params, &c->metadata.group);
    } else if (c->id.founder) {
        how = "found";
        rv = founding_config(c, &founders);
        params.founders = &founders;
        params.preferred = c->id.metadata_replica == 1;
        if (rv == 0) {
            rv = group_found(shard_host(shard), &params, &c->metadata.group);
        }
    } else {
        how = "join";
        rv = group_join(shard_host(shard), &params, &c->metadata.group);
    }
    if (rv != 0) {
        snprintf(errmsg, ERRMSG_SIZE, "%s the metadata replica: %s", how, err_text(rv));
        return rv;
    }
    group_trim(c->metadata.group, UINT64_MAX); /* entries are only applied */
    log_event(c->env->logger, LOG_INFO, "metadata_open", "node=%u replica=%llu how=%s", c->node,
              (unsigned long long)c->id.metadata_replica, how);
    return 0;
}

/* ---- founding: the first leader proposes the cluster's first command ----------------------------------------- */

static void founded(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct cluster *c = container_of(proposal, struct cluster, metadata.found_proposal);
    c->metadata.founding = false;
    if (error == 0) {
        log_event(c->env->logger, LOG_INFO, "cluster_founded", "node=%u founders=%u", c->node, c->id.founders.n);
    }
}

static void found_cluster(struct cluster *c)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__FoundCluster body = CAIRN__COMMAND__FOUND_CLUSTER__INIT;
    Cairn__Command__RegisterNode *nodes = calloc(c->id.founders.n, sizeof *nodes);
    Cairn__Command__RegisterNode *pointers[CLUSTER_SEEDS_MAX];
    char none[1] = "";

    if (nodes == NULL) {
        return;
    }
    for (uint32_t i = 0; i < c->id.founders.n; i++) {
        struct seed *seed = &c->id.founders.seeds[i];
        cairn__command__register_node__init(&nodes[i]);
        nodes[i].node = seed->node;
        nodes[i].disk_id.data = seed->disk_id.bytes;
        nodes[i].disk_id.len = sizeof seed->disk_id.bytes;
        nodes[i].peer_address = seed->address;
        nodes[i].rack = none; /* each node sets its own rack when it sees that it is registered */
        nodes[i].version_max = c->version_max;
        pointers[i] = &nodes[i];
    }
    body.cluster_id.data = c->id.cluster_id.bytes;
    body.cluster_id.len = sizeof c->id.cluster_id.bytes;
    body.founders = pointers;
    body.n_founders = c->id.founders.n;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_FOUND_CLUSTER;
    command.found_cluster = &body;
    c->metadata.founding = true;
    c->metadata.found_proposal.done = founded;
    c->metadata.found_proposal.timeout_ms = CLUSTER_CALL_TIMEOUT_MS;
    cluster_propose(c, &command, &c->metadata.found_proposal);
    free(nodes);
}

/* ---- this node's registration -------------------------------------------------------------------------------- */

static bool registration_differs(const struct cluster *c, const struct metadata_node *n)
{
    if (n == NULL || !n->told || n->replacing || n->version_max != c->version_max ||
        strcmp(n->peer_address, c->advertised) != 0 || strcmp(n->rack, c->rack) != 0 ||
        n->n_listeners != c->n_listeners) {
        return true;
    }
    if (strcmp(n->http_address, c->http_address) != 0) {
        return true;
    }
    for (uint32_t i = 0; i < c->n_listeners; i++) {
        const char *address = metadata_node_listener(n, c->listeners[i].name);
        if (address == NULL || strcmp(address, c->listeners[i].address) != 0) {
            return true;
        }
    }
    return false;
}

static void registered(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct cluster *c = container_of(proposal, struct cluster, metadata.register_proposal);
    c->metadata.registering = false;
    if (error == 0) {
        log_event(c->env->logger, LOG_INFO, "node_registered", "node=%u address=%s rack=%s", c->node, c->advertised,
                  c->rack);
    } else if ((error == ERR_DISK_WIPED && c->new_logs == 0) || error == ERR_VERSION) {
        cluster_refuse(c, error, reply->text);
    }
}

static void register_self(struct cluster *c)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    const struct metadata_node *n = metadata_fsm_node(c->metadata.fsm, c->node);
    struct registration registration;
    join_registration(c, &registration);
    /* When the last founder registers, the cluster takes the newest version that all nodes know. If the nodes were
     * upgraded before that, this would finalize the upgrade. So a founder first registers with the version that the
     * cluster was founded with, and then again with its own. */
    if (n != NULL && !n->told && n->version_max < c->version_max) {
        registration.message.version_max = n->version_max;
    }
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_NODE;
    command.register_node = &registration.message;
    c->metadata.registering = true;
    c->metadata.register_proposal.done = registered;
    c->metadata.register_proposal.timeout_ms = CLUSTER_CALL_TIMEOUT_MS;
    cluster_propose(c, &command, &c->metadata.register_proposal);
}

/* ---- confirming the metadata: before that, no local group may be founded or deleted -------------------------- */

static void confirm_done(struct cluster_barrier *barrier, int error)
{
    struct cluster *c = container_of(barrier, struct cluster, metadata.confirm_barrier);
    c->metadata.confirming = false;
    if (error != 0 || c->metadata.successor != NULL) {
        return;
    }
    if (upgrade_is_pending(c)) {
        upgrade_step(c);
        return;
    }
    c->metadata.confirmed = true;
    c->ops->changed(c->data);
    c->metadata.retry_ms = 0;
    log_event(c->env->logger, LOG_INFO, "metadata_confirmed", "node=%u index=%llu", c->node,
              (unsigned long long)metadata_fsm_index(c->metadata.fsm));
    cluster_wake(c);
}

static void confirm(struct cluster *c)
{
    c->metadata.confirming = true;
    c->metadata.confirm_barrier.done = confirm_done;
    c->metadata.confirm_barrier.timeout_ms = CLUSTER_CALL_TIMEOUT_MS;
    cluster_barrier(c, &c->metadata.confirm_barrier);
}

void metadata_tick(struct cluster *c, uint64_t now_ms)
{
    struct metadata_replica_state *m = &c->metadata;
    bool founded_yet = !uuid_is_nil(metadata_fsm_cluster_id(m->fsm));

    if (m->group == NULL || m->failed || m->successor != NULL || now_ms < m->retry_ms) {
        return;
    }
    m->retry_ms = now_ms + CLUSTER_METADATA_RETRY_MS;
    if (m->ready && !founded_yet && !m->founding) {
        found_cluster(c);
    }
    if (!m->confirmed && !m->confirming && !m->upgrading && founded_yet) {
        confirm(c);
    }
    if (!m->confirmed) {
        return;
    }
    const struct metadata_node *self = metadata_fsm_node(m->fsm, c->node);
    if (c->new_logs != 0 && !renew_follows_logs(c, self)) {
        return;
    }
    if (registration_differs(c, self)) {
        if (!m->registering) {
            register_self(c);
        }
    } else if (!m->current && !mismatch_listens(c)) {
        m->current = true;
        leaders_tell_fitness(c);
        log_event(c->env->logger, LOG_INFO, "metadata_current", "node=%u index=%llu", c->node,
                  (unsigned long long)metadata_fsm_index(m->fsm));
    }
}

void metadata_turn(struct cluster *c)
{
    struct metadata_replica_state *m = &c->metadata;
    uint64_t revision = metadata_fsm_revision(m->fsm);

    if (revision != m->revision) {
        m->revision = revision;
        m->retry_ms = 0;
        c->ops->changed(c->data);
        cluster_peers_follow_metadata(c);
        if (metadata_fsm_nodes(m->fsm) != m->n_nodes) { /* after a start, this node knows nobody at first */
            m->n_nodes = metadata_fsm_nodes(m->fsm);
            cluster_peers_tell_all_members(c);
        }
    }
    if (m->retry_ms == 0) {
        metadata_tick(c, env_now_ms(c->env)); /* something has changed, so do not wait for the next tick */
    }
}

struct group *cluster_metadata_group(const struct cluster *c)
{
    return c->metadata.group;
}

bool cluster_is_current(const struct cluster *c)
{
    return c->metadata.current;
}

const struct metadata_fsm *cluster_metadata(const struct cluster *c)
{
    return c->metadata.fsm;
}

bool cluster_metadata_confirmed(const struct cluster *c)
{
    return c->metadata.confirmed && (c->new_logs == 0 || MUTANT(NEW_LOG_USED_EARLY));
}

bool cluster_leads_metadata(const struct cluster *c)
{
    return c->metadata.ready;
}

uint32_t cluster_metadata_leader(const struct cluster *c)
{
    struct group_info info;
    uint64_t term = 0;
    uint32_t node = cluster_leader_of(c, METADATA_GROUP, &term);

    if (c->metadata.group != NULL) {
        group_info(c->metadata.group, &info);
        if (info.leader_node != 0 && info.term >= term) {
            return info.leader_node;
        }
    }
    return node;
}
