/* The cluster's version decides which commands and formats may be used. Every node must understand what is replicated,
 * so the version is part of the replicated state. It never falls. After an upgrade only an operator raises it; until
 * then each node can return to the older program. */
#include <stdio.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/name_history.h"
#include "proto/base/mutant.h"

static uint32_t min_u32(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

static void raise(struct metadata_fsm *m, uint32_t version)
{
    if (m->cluster_version < ORIGIN_ID_VERSION && version >= ORIGIN_ID_VERSION) {
        name_history_date_all(m);
    }
    if (m->cluster_version < COPY_FILL_VERSION && version >= COPY_FILL_VERSION &&
        !MUTANT(SUBSTITUTE_LOST_BY_FINALIZING)) {
        for (uint32_t i = 0; i < m->n_nodes; i++) {
            m->nodes[i]->is_substitute = metadata_is_substitute(m, m->nodes[i]);
        }
    }
    bool begins_safe_defaults = m->cluster_version < SAFE_DEFAULTS_VERSION && version >= SAFE_DEFAULTS_VERSION;
    m->cluster_version = version > m->cluster_version ? version : m->cluster_version;
    if (begins_safe_defaults) { /* only internal topics are known to have no explicit number of replicas */
        metadata_for_each_partition (p, m) {
            metadata_expect_replicas(m, p->topic, 0);
        }
    }
    if (begins_safe_defaults && m->deleted != NULL) {
        metadata_erasure_note_purge(m);
    }
}

uint32_t metadata_fsm_version(const struct metadata_fsm *m)
{
    return m->cluster_version;
}

bool metadata_fsm_founding(const struct metadata_fsm *m)
{
    return m->founding && m->cluster_version < metadata_fsm_version_possible(m);
}

uint32_t metadata_fsm_version_possible(const struct metadata_fsm *m)
{
    uint32_t version = m->n_nodes == 0 ? m->cluster_version : METADATA_COMMAND_VERSION;
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        version = min_u32(version, m->nodes[i]->version_max);
    }
    return version;
}

int metadata_fsm_require(const struct metadata_fsm *m, uint32_t version, const char *what, char *text)
{
    bool comes = m->n_nodes == 0 || m->founding;

    if (m->cluster_version >= version) {
        return 0;
    }
    if (text != NULL) {
        snprintf(text, ERRMSG_SIZE, "the cluster has no %.128s yet: %s", what,
                 comes ? "it waits until every seed node has started once"
                       : "upgrade all nodes, then run \"cairn cluster upgrade --finalize\"");
    }
    return comes ? ERR_NOT_FORMED : ERR_VERSION;
}

void metadata_version_follow(struct metadata_fsm *m)
{
    uint32_t lowest = UINT32_MAX;
    bool all_told = true;

    for (uint32_t i = 0; i < m->n_nodes; i++) {
        lowest = min_u32(lowest, m->nodes[i]->version_max);
        all_told = all_told && m->nodes[i]->told;
    }
    if (m->n_nodes == 0) {
        return;
    }
    raise(m, min_u32(lowest, METADATA_AUTOMATIC_VERSION));
    if (m->founding && all_told) {
        m->founding = false;
        raise(m, lowest); /* a new cluster has no older program to return to */
    }
}

int metadata_apply_set_cluster_version(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                       uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Command__SetClusterVersion *c = command->set_cluster_version;
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        const struct metadata_node *n = m->nodes[i];
        if (n->version_max < c->version) {
            metadata_refuse(reply, ERR_VERSION,
                            "node %u runs a program that knows cluster version %u only: upgrade and restart it first",
                            n->node, n->version_max);
            return 0;
        }
    }
    raise(m, c->version);
    reply->value = m->cluster_version;
    return 0;
}

uint32_t metadata_members_max(uint32_t version)
{
    return version >= METADATA_MANY_NODES_VERSION ? METADATA_MEMBERS_MAX : METADATA_MEMBERS_OLD_MAX;
}
