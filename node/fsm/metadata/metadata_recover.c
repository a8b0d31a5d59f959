/* An operator gives up all replicas of a group but one, because its majority is lost for good. */
#include "node/fsm/metadata/metadata_state.h"

#define IDS_SKIPPED (1u << 24) /* more than the lost commands can have issued */

/* The lost replicas may have committed commands that are missing here. No id that they issued is issued again. */
static void recover_metadata(struct metadata_fsm *m, const Cairn__Command__RecoverPartition *c)
{
    m->replica_next += IDS_SKIPPED;
    m->group_next += IDS_SKIPPED;
    m->producer_id_next += (int64_t)IDS_SKIPPED * METADATA_PRODUCER_BLOCK_MAX;
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        m->nodes[i]->metadata_replica = m->nodes[i]->node == c->node ? c->replica : m->replica_next++;
    }
}

int metadata_apply_recover_partition(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                     uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Command__RecoverPartition *c = command->recover_partition;
    struct metadata_partition *p = metadata_find_partition(m, c->group);
    const struct metadata_node *n = metadata_find_node(m, c->node);
    bool listed = c->replica == 0;

    if (c->group == METADATA_GROUP) {
        recover_metadata(m, c);
        return 0;
    }
    for (uint32_t i = 0; p != NULL && i < p->n_replicas; i++) {
        listed |= p->replicas[i].replica == c->replica && p->replicas[i].node == c->node;
    }
    if (p == NULL || n == NULL || !listed || p->revision != c->revision) {
        metadata_refuse(reply, ERR_REFUSED, "its replicas have just been changed by somebody else: look again");
        return 0;
    }
    metadata_partition_changing(m, p);
    p->replicas[0] = (struct metadata_replica){
        .replica = c->replica != 0 ? c->replica : m->replica_next++, .node = n->node, .disk_id = n->disk_id};
    p->n_replicas = 1;
    p->moves = p->automatic = p->lost = false;
    p->preferred_node = n->node;
    p->revision = index;
    metadata_partition_changed(m, p);
    reply->value = (int64_t)p->replicas[0].replica;
    return 0;
}
