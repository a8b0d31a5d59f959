/* Makes this node do what the metadata asks for: local replicas match it, corrupt ones are replaced, and leadership
 * moves to the preferred nodes. Also chooses nodes for new topics. On the leader of the metadata group, it adds members
 * to that group.
 *
 * Uses node/cluster, which it opens and closes. Hub thread only. */
#ifndef CAIRN_CONTROL_H
#define CAIRN_CONTROL_H

#include "node/cluster/cluster.h"

struct control;

struct control_params;

/* Errors: those of cluster_open(). */
int control_open(const struct control_params *params, struct control **out, char *errmsg) MUST_USE;
/* Call before control_close(): hands leaderships to other nodes. Calls @done when none is left or after @limit_ms.
 * While @has_clients (may be NULL) says so, it waits up to CONTROL_LINGER_MS of that time for them to follow. */
void control_hand_over(struct control *c, uint32_t limit_ms, bool (*has_clients)(void *data), void (*done)(void *data),
                       void *data);
void control_close(struct control *c, void (*closed)(void *data), void *data);
/* the node is gone (simulation): free everything, without disk access or callbacks */
void control_abandon(struct control *c);

/* Starts to match the local replicas with the metadata. Returns whether they all have their topics' configs. */
bool control_configure(struct control *c);

struct cluster *control_cluster(struct control *c); /* valid until control_close() has ended */

/* Make a command that creates a topic. Its replicas are spread over the nodes that are alive, and its preferred leaders
 * are spread evenly. 0 partitions or replicas: the defaults. Free with
 * cairn__command__metadata_command__free_unpacked(). Errors with @text: ERR_INVALID_TOPIC, ERR_TOPIC_EXISTS,
 * ERR_INVALID_PARTITIONS, ERR_INVALID_REPLICAS (more than there are nodes), ERR_REFUSED (the cluster cannot hold
 * them), ERR_NOMEM. */
int control_place_topic(struct control *c, const char *name, uint32_t partitions, uint32_t replication,
                        Cairn__Command__MetadataCommand **out, char *text) MUST_USE;
/* Whether the cluster can hold so many more partitions and replicas. Errors with @text: ERR_REFUSED. */
int control_check_capacity(const struct control *c, uint64_t partitions, uint64_t replicas, char *text) MUST_USE;
/* The memory that it counts for the present partitions on each node. *@max_bytes is its limit, or 0. */
uint64_t control_partition_memory(const struct control *c, uint64_t *max_bytes);
/* Make a command that creates the coordinators' @count internal groups, spread over the known nodes like partitions,
 * with up to METADATA_INTERNAL_REPLICAS replicas each. Errors: ERR_NOMEM, ERR_LEADER_NOT_READY (too few nodes are
 * alive). */
int control_place_coordinators(struct control *c, uint32_t count, Cairn__Command__MetadataCommand **out) MUST_USE;

/* Make a command that raises a topic's number of partitions to @total. The new ones are placed as for a new topic.
 * Errors with @text: ERR_UNKNOWN_TOPIC, ERR_INVALID_PARTITIONS (@total is not higher than the present number),
 * ERR_INVALID_REPLICAS (too few nodes are alive),
 * ERR_REFUSED (the cluster cannot hold them), ERR_NOMEM. */
int control_place_partitions(struct control *c, const struct uuid *topic, uint32_t total,
                             Cairn__Command__MetadataCommand **out, char *text) MUST_USE;

/* Propose ChangeNode. The caller sets @done and @timeout_ms of @proposal. */
void control_change_node(struct control *c, uint32_t node, enum metadata_node_change change, uint64_t missing_ms,
                         struct cluster_proposal *proposal);
/* Whether @n has been missing for heal.after.ms. */
bool control_node_dead(const struct control *c, const struct metadata_node *n);
/* Whether @node is healthy and will stay: it is not drained, starting, stopping or degraded. Its logs may be full. */
bool control_node_steady(const struct control *c, uint32_t node);
/* Whether every commit may depend on @node, while another replica is renewed: it is steady, and no disk is slow. */
bool control_node_dependable(const struct control *c, uint32_t node);
/* Whether @r, which is listed for @p, is new and has not caught up with the others yet. */
bool control_replica_is_copying(const struct control *c, const struct metadata_partition *p,
                                const struct metadata_replica *r);
/* A bit for the shard that held the predecessor of this node's replica of @group. 0: not known. */
uint32_t control_former_shards(const struct control *c, uint64_t group);
/* Whether @n leaves or is dead, and something keeps the cluster from emptying it. @why says what, and @help is the
 * command that helps; both have ERRMSG_SIZE. */
bool control_node_waits(const struct control *c, const struct metadata_node *n, char *why, char *help);
/* The same if the cause is a lack of room for its replicas. Only the leader of the metadata group knows that. */
bool control_node_lacks_room(const struct control *c, const struct metadata_node *n, char *why, char *help);

bool control_plans_evacuations(const struct control *c); /* see struct control_params */
/* The nodes that are being emptied, because they leave or are dead. */
struct control_evacuation {
    uint64_t id; /* changes with the set of nodes. 0: no plan is needed */
    uint32_t nodes[METADATA_NODES_MAX];
    uint32_t n_nodes;
};
void control_evacuation(const struct control *c, struct control_evacuation *out);
/* Where a plan for these nodes puts a partition. */
struct control_target {
    uint64_t group;
    uint64_t revision;                     /* of the partition, when the plan was made */
    uint32_t nodes[METADATA_REPLICAS_MAX]; /* the preferred leader first */
    uint32_t n_nodes;
    uint64_t missing_bytes; /* not 0: the size of a replica. @nodes keeps one that should leave, because no copy fits */
    bool is_stalled;        /* its move was waiting for room */
};
/* Takes over @targets, which are from malloc(). */
void control_set_targets(struct control *c, uint64_t evacuation_id, struct control_target *targets, size_t n);

/* Make a command that gives partitions new sets of nodes. Their groups' leaders then move them. A move that is refused
 * gets its @error and @text, and is left out: the command may be empty. Errors: ERR_NOMEM.
 * Errors of a move: ERR_UNKNOWN_TOPIC, ERR_INVALID_REPLICAS, ERR_NOT_FOUND (nothing to cancel). */
struct control_move {
    const char *topic; /* borrowed. The coordinators' internal groups move, too: as __consumer_offsets */
    uint32_t partition;
    uint64_t group; /* not 0: it names the partition instead, also one of a restorable topic */
    uint32_t nodes[METADATA_REPLICAS_MAX]; /* the preferred leader first */
    uint32_t n_nodes;
    bool keeps_factor; /* ERR_INVALID_PARTITIONS if @nodes would change the replication factor (KIP-860) */
    /* Without nodes: how many replicas the partition should have. The cluster chooses, and keeps those that are there. 0:
     * cancel the present move. In both cases @nodes becomes the goal. */
    uint32_t replicas;
    uint64_t if_group; /* not 0: ERR_REFUSED unless the partition has this group and @if_revision */
    uint64_t if_revision;
    /* With a @node: its replica is to be on @shard. Without @nodes and @replicas, the partition then keeps its nodes. */
    struct control_disk_goal {
        uint32_t node;
        uint32_t shard;
        uint64_t placed_replica; /* this replica is there already; 0: none is */
        uint64_t bytes;          /* of the replica, for the caller */
    } disk;
    bool was_moving; /* a result */
    int error; /* set before the call: the move is left out */
    char text[ERRMSG_SIZE];
};
int control_move(struct control *c, struct control_move *moves, size_t n, Cairn__Command__MetadataCommand **out) MUST_USE;

/* Also finds the coordinators' groups. NULL: there is no such partition. */
const struct metadata_partition *control_partition(const struct control *c, const char *topic, uint32_t partition);
/* The id of the replica of @group that is on this node now. 0: there is none. */
uint64_t control_local_replica(const struct control *c, uint64_t group);

/* Propose the highest cluster version that all nodes know. The caller sets @proposal->done. */
void control_finalize(struct cluster *cluster, struct cluster_proposal *proposal);

/* When the restorable topic @t is purged at the latest, in ms since 1970. */
int64_t control_purge_time_ms(const struct control *c, const struct metadata_topic *t);

#endif
