/* What the metadata keeps so that nobody has to visit all partitions after each command: which groups the latest
 * commands have changed, and how many replicas each node has. Both are derived, and are part of no snapshot or digest.
 */
#ifndef CAIRN_FSM_METADATA_CHANGES_H
#define CAIRN_FSM_METADATA_CHANGES_H

#include "node/fsm/metadata/metadata_fsm.h"

#define METADATA_CHANGES_KEPT 1024

/* The groups [begin, end), whose replicas or settings may have changed, or which were created or purged. */
struct metadata_change {
    uint64_t begin;
    uint64_t end;
};

/* Of existing topics and the coordinators, without restorable topics. */
struct metadata_node_load {
    uint32_t node;
    uint32_t replicas;
    uint32_t leaders; /* partitions that prefer the node as their leader */
};

struct metadata_changes {
    struct metadata_change ring[METADATA_CHANGES_KEPT];
    uint64_t first; /* the changes [first, next) are in the ring */
    uint64_t next;
    struct metadata_node_load loads[METADATA_NODES_MAX]; /* of the nodes that have replicas */
    uint32_t n_loads;
};

/* The number of the next change. Numbers mean nothing in another copy of the metadata. */
uint64_t metadata_changes_next(const struct metadata_fsm *m);
/* NULL: the change is too old, or it was not limited to some groups. Then any group may have changed. */
const struct metadata_change *metadata_change_at(const struct metadata_fsm *m, uint64_t number);
struct metadata_node_load metadata_node_load(const struct metadata_fsm *m, uint32_t node);
/* See metadata_node.is_substitute. Before COPY_FILL_VERSION it may visit all partitions, if a node is missing. */
bool metadata_is_substitute(const struct metadata_fsm *m, const struct metadata_node *n);

/* ---- for the state machine itself ---- */

/* A change of a partition's replicas or preferred node stands between these two calls. A new partition needs only the
 * second. The same goes for a whole topic, which is not counted while it is deleted. */
void metadata_partition_changing(struct metadata_fsm *m, const struct metadata_partition *p);
void metadata_partition_changed(struct metadata_fsm *m, const struct metadata_partition *p);
void metadata_topic_changing(struct metadata_fsm *m, const struct metadata_topic *t);
void metadata_topic_changed(struct metadata_fsm *m, const struct metadata_topic *t);
/* Report the groups of @t, whose replicas are still the same. */
void metadata_changes_add_topic(struct metadata_fsm *m, const struct metadata_topic *t);
/* Call it for each command that was not refused. */
void metadata_changes_after(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command);

#endif
