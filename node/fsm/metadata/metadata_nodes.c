/* Nodes leave, and get new disks. A tombstone stays of each disk that was part of the cluster, so that it cannot
 * return. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/metadata_disk_moves.h"
#include "node/fsm/metadata/metadata_state.h"
#include "proto/base/mutant.h"

/* ---- what nodes have -------------------------------------------------------------------------------------------- */

const struct metadata_partition *metadata_fsm_partition_after(const struct metadata_fsm *m,
                                                              const struct metadata_partition *p)
{
    const struct metadata_topic *coordinators = metadata_fsm_coordinators(m);
    struct list *link;

    if (p != NULL && p->partition + 1 < p->topic->n_partitions) {
        return p + 1;
    }
    if (p != NULL && p->topic == coordinators) {
        return NULL;
    }
    link = p == NULL ? m->topics.next : p->topic->link.next;
    return metadata_topic_partition(link == &m->topics ? coordinators : list_entry(link, struct metadata_topic, link),
                                    0);
}

const struct metadata_partition *metadata_fsm_stored_partition_after(const struct metadata_fsm *m,
                                                                     const struct metadata_partition *p)
{
    struct list *link;

    if (p != NULL && (p->topic->deleted_ms == 0 || p->partition + 1 < p->topic->n_partitions)) {
        return metadata_fsm_partition_after(m, p);
    }
    link = p == NULL ? m->restorable.next : p->topic->link.next;
    return link == &m->restorable ? metadata_fsm_partition_after(m, NULL)
                                  : list_entry(link, struct metadata_topic, link)->partitions;
}

const struct metadata_replica *metadata_replica_on(const struct metadata_partition *p, uint32_t node)
{
    for (uint32_t i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i].node == node) {
            return &p->replicas[i];
        }
    }
    return NULL;
}

uint32_t metadata_partition_wanted(const struct metadata_partition *p)
{
    uint32_t n = 0;
    while (n < p->n_replicas && !p->replicas[n].removing) {
        n++;
    }
    return n;
}

bool metadata_partition_needs(const struct metadata_partition *p, uint32_t node)
{
    const struct metadata_replica *r = metadata_replica_on(p, node);
    uint32_t origin[METADATA_REPLICAS_MAX];
    return r != NULL && !r->adding && metadata_partition_origin(p, origin) < 3;
}

uint32_t metadata_fsm_nodes_staying(const struct metadata_fsm *m)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        n += !m->nodes[i]->leaving;
    }
    return n;
}

/* ---- tombstones ------------------------------------------------------------------------------------------------- */

int metadata_add_tombstone(struct metadata_fsm *m, uint32_t node, const struct uuid *disk_id)
{
    struct metadata_tombstone *all = realloc(m->tombstones, (m->n_tombstones + 1) * sizeof *all);
    if (all == NULL) {
        return ERR_NOMEM;
    }
    m->tombstones = all;
    all[m->n_tombstones++] = (struct metadata_tombstone){node, *disk_id};
    return 0;
}

uint32_t metadata_fsm_tombstones(const struct metadata_fsm *m)
{
    return m->n_tombstones;
}

int metadata_check_tombstones(const struct metadata_fsm *m, uint32_t node, const struct uuid *disk_id, char *text)
{
    for (uint32_t i = 0; i < m->n_tombstones; i++) {
        if (m->tombstones[i].node != node || MUTANT(REMOVED_NODE_RETURNS)) {
            continue;
        }
        if (metadata_find_node(m, node) == NULL) {
            snprintf(text, ERRMSG_SIZE,
                     "node %u was removed from the cluster: to use this machine again, start it with an empty data "
                     "directory and a new node.id",
                     node);
            return ERR_NODE_REMOVED;
        }
        if (disk_id != NULL && uuid_equal(&m->tombstones[i].disk_id, disk_id)) {
            snprintf(text, ERRMSG_SIZE,
                     "this data directory of node %u was replaced by another one: start the node with that one", node);
            return ERR_NODE_REMOVED;
        }
    }
    return 0;
}

/* ---- changes ---------------------------------------------------------------------------------------------------- */

void metadata_renew_replicas(struct metadata_fsm *m, const struct metadata_node *n, uint64_t index)
{
    metadata_for_each_stored_partition (found, m) {
        const struct metadata_replica *old = metadata_replica_on(found, n->node);
        struct metadata_partition *p = &found->topic->partitions[found->partition];
        struct metadata_replica *r;
        if (old == NULL) {
            continue;
        }
        p->lost |= metadata_partition_needs(p, n->node) || metadata_disk_move_needs(p, n->node, true);
        p->revision = index;
        r = &p->replicas[old - p->replicas];
        r->founded_as = r->founder ? r->replica : r->founded_as;
        r->replica = m->replica_next++;
        r->disk_id = n->disk_id;
        r->founder = r->returning = r->renew = false;
    }
}

static bool is_lost(const struct metadata_fsm *m, const struct metadata_node *n)
{
    return (n->missing_ms > 0 || n->leaving) && metadata_node_load(m, n->node).replicas > 0;
}

/* Whether @n can have been empty when @lost went missing. Then all its replicas are newer than those of @lost, and it
 * is in a partition of @lost only while it is added there. */
static bool came_after(const struct metadata_fsm *m, const struct metadata_node *n, const struct metadata_node *lost)
{
    uint64_t oldest = UINT64_MAX;
    uint64_t newest_lost = 0;

    metadata_for_each_stored_partition (p, m) {
        const struct metadata_replica *own = metadata_replica_on(p, n->node);
        const struct metadata_replica *other = metadata_replica_on(p, lost->node);

        if (own != NULL && other != NULL && !own->adding && !MUTANT(ADDED_NODE_IS_SUBSTITUTE)) {
            return false;
        }
        if (own != NULL) {
            oldest = MIN(oldest, own->replica);
        }
        if (other != NULL) {
            newest_lost = MAX(newest_lost, other->replica);
        }
        if (oldest <= newest_lost) {
            return false;
        }
    }
    return true;
}

/* Before COPY_FILL_VERSION no mark can be stored, so the replicas have to tell. */
bool metadata_is_substitute(const struct metadata_fsm *m, const struct metadata_node *n)
{
    if (m->cluster_version >= COPY_FILL_VERSION || MUTANT(SUBSTITUTE_NEEDS_FINALIZING)) {
        return n->is_substitute;
    }
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        if (is_lost(m, m->nodes[i]) && came_after(m, n, m->nodes[i])) {
            return true;
        }
    }
    return false;
}

/* Once a substitute has its first replicas, only the mark tells it for certain from the other nodes. */
void metadata_mark_substitutes(struct metadata_fsm *m)
{
    bool lacks_node = false;

    if (m->cluster_version < COPY_FILL_VERSION) {
        return;
    }
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        lacks_node |= is_lost(m, m->nodes[i]);
    }
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        struct metadata_node *n = m->nodes[i];
        bool stays = n->is_substitute && !MUTANT(SUBSTITUTE_FORGOTTEN);
        n->is_substitute = lacks_node && (stays || metadata_node_load(m, n->node).replicas == 0);
    }
}

/* The proposer has looked more closely. This stops two operators whose commands each leave just enough nodes. */
static bool may_leave(const struct metadata_fsm *m, const struct metadata_node *n, struct metadata_reply *reply)
{
    uint32_t left = metadata_fsm_nodes_staying(m) - 1;

    if (left == 0) {
        metadata_refuse(reply, ERR_REFUSED, "node %u is the last node of the cluster", n->node);
        return false;
    }
    metadata_for_each_partition (p, m) {
        if (metadata_partition_wanted(p) > left) {
            metadata_refuse(reply, ERR_REFUSED, "%u nodes would be left for the %u replicas of %s/%u", left,
                            metadata_partition_wanted(p), p->topic->name, p->partition);
            return false;
        }
    }
    return true;
}

static int remove_node(struct metadata_fsm *m, struct metadata_node *n, struct metadata_reply *reply)
{
    uint32_t at = 0;

    if (!n->leaving) {
        metadata_refuse(reply, ERR_REFUSED, "node %u is not being decommissioned", n->node);
        return 0;
    }
    metadata_for_each_stored_partition (p, m) {
        if (metadata_replica_on(p, n->node) != NULL) {
            metadata_refuse(reply, ERR_BUSY, "node %u still has a replica of %s/%u", n->node, p->topic->name,
                            p->partition);
            return 0;
        }
    }
    if (metadata_add_tombstone(m, n->node, &n->disk_id) != 0) {
        return ERR_NOMEM;
    }
    while (m->nodes[at] != n) {
        at++;
    }
    m->n_nodes--;
    memmove(&m->nodes[at], &m->nodes[at + 1], (m->n_nodes - at) * sizeof m->nodes[0]);
    metadata_node_free(n);
    return 0;
}

int metadata_apply_change_node(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                               struct metadata_reply *reply)
{
    const Cairn__Command__ChangeNode *c = command->change_node;
    struct metadata_node *n = metadata_find_node(m, c->node);

    if (n == NULL) {
        metadata_refuse(reply, ERR_NOT_FOUND, "node %u is not part of the cluster", c->node);
        return 0;
    }
    if ((c->change == METADATA_NODE_LEAVE || c->change == METADATA_NODE_NEW_DISK) &&
        m->n_tombstones >= METADATA_TOMBSTONES_MAX) {
        metadata_refuse(reply, ERR_REFUSED, "the cluster has removed %u disks, its limit", m->n_tombstones);
        return 0;
    }
    switch (c->change) {
    case METADATA_NODE_LEAVE:
        n->leaving = n->leaving || may_leave(m, n, reply);
        return 0;
    case METADATA_NODE_STAY:
        n->leaving = false;
        return 0;
    case METADATA_NODE_NEW_DISK:
    case METADATA_NODE_OLD_DISK:
        n->replacing = c->change == METADATA_NODE_NEW_DISK;
        return 0;
    case METADATA_NODE_REMOVE:
        return remove_node(m, n, reply);
    case METADATA_NODE_MISSING:
        n->missing_ms = c->missing_ms;
        return 0;
    default:
        metadata_refuse(reply, ERR_INVALID, "node %u: there is no change %u", c->node, c->change);
        return 0;
    }
}
