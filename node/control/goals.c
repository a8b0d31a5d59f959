/* Makes the commands that give partitions new sets of nodes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/control/control_internal.h"
#include "node/control/placement.h"
#include "node/fsm/metadata/metadata_disk_moves.h"

static int refuse(struct control_move *m, int error, const char *text)
{
    snprintf(m->text, sizeof m->text, "%s", text);
    return error;
}

static int check_nodes(const struct control *c, const struct metadata_partition *p, struct control_move *m)
{
    uint32_t alive = 0;

    if (m->n_nodes > METADATA_REPLICAS_MAX) {
        snprintf(m->text, sizeof m->text, "%u replicas; allowed: 1 to %d", m->n_nodes, METADATA_REPLICAS_MAX);
        return ERR_INVALID_REPLICAS;
    }
    for (uint32_t i = 0; i < m->n_nodes; i++) {
        if (metadata_fsm_node(c->metadata, m->nodes[i]) == NULL) {
            snprintf(m->text, sizeof m->text, "node %u is not part of the cluster", m->nodes[i]);
            return ERR_INVALID_REPLICAS;
        }
        if (metadata_fsm_node(c->metadata, m->nodes[i])->leaving && metadata_replica_on(p, m->nodes[i]) == NULL) {
            snprintf(m->text, sizeof m->text, "node %u is being decommissioned, and takes no replicas", m->nodes[i]);
            return ERR_INVALID_REPLICAS;
        }
        for (uint32_t k = 0; k < i; k++) {
            if (m->nodes[k] == m->nodes[i]) {
                snprintf(m->text, sizeof m->text, "node %u is named twice", m->nodes[i]);
                return ERR_INVALID_REPLICAS;
            }
        }
        alive += cluster_node_alive(c->cluster, m->nodes[i]);
    }
    if (alive < m->n_nodes / 2 + 1) {
        snprintf(m->text, sizeof m->text, "only %u of these %u nodes are alive: the partition could not work there",
                 alive, m->n_nodes);
        return ERR_INVALID_REPLICAS;
    }
    return 0;
}

static int check_factor(const struct metadata_partition *p, struct control_move *m)
{
    uint32_t wanted = 0;

    for (uint32_t i = 0; i < p->n_replicas; i++) {
        wanted += !p->replicas[i].removing;
    }
    if (m->keeps_factor && m->n_nodes != wanted) {
        (void)snprintf(m->text, sizeof m->text, "The replication factor is changed from %u to %u", wanted, m->n_nodes);
        return ERR_INVALID_PARTITIONS;
    }
    return 0;
}

const struct metadata_partition *control_partition(const struct control *c, const char *topic, uint32_t partition)
{
    const struct metadata_topic *coordinators = metadata_fsm_coordinators(c->metadata);
    const struct metadata_topic *t = metadata_fsm_topic_named(c->metadata, topic);
    if (t == NULL && coordinators != NULL && strcmp(coordinators->name, topic) == 0) {
        t = coordinators;
    }
    return metadata_topic_partition(t, partition);
}

static const struct metadata_partition *partition_of(const struct control *c, const struct control_move *m)
{
    return m->group != 0 ? metadata_fsm_stored_partition(c->metadata, m->group) : control_partition(c, m->topic, m->partition);
}

/* What the cluster's nodes have; counted when it is needed for the first time. */
struct nodes {
    struct placement_node all[METADATA_NODES_MAX];
    uint32_t n;
    const struct metadata_topic *topic; /* whose replicas they count */
};

static void keep_wanted_nodes(const struct metadata_partition *p, struct control_move *m)
{
    for (uint32_t i = 0; i < p->n_replicas && m->n_nodes < METADATA_REPLICAS_MAX; i++) {
        if (!p->replicas[i].removing) {
            m->nodes[m->n_nodes++] = p->replicas[i].node;
        }
    }
}

static int choose(const struct control *c, const struct metadata_partition *p, struct nodes *nodes,
                  struct control_move *m)
{
    if (m->replicas > METADATA_REPLICAS_MAX) {
        snprintf(m->text, sizeof m->text, "%u replicas; allowed: 1 to %d", m->replicas, METADATA_REPLICAS_MAX);
        return ERR_INVALID_REPLICAS;
    }
    if (nodes->n == 0) {
        nodes->n = placement_gather(c, nodes->all);
    }
    if (nodes->topic != p->topic) {
        nodes->topic = p->topic;
        placement_begin_topic(nodes->all, nodes->n, p->topic);
    }
    keep_wanted_nodes(p, m);
    if (m->replicas <= m->n_nodes) {
        m->n_nodes = placement_shrink(nodes->all, nodes->n, m->nodes, m->n_nodes, m->replicas);
    } else if (placement_extend(nodes->all, nodes->n, m->n_nodes, m->replicas, p->group, m->nodes)) {
        m->n_nodes = m->replicas;
    } else {
        snprintf(m->text, sizeof m->text, "%u replicas on %u nodes: there are not enough, or too few of them are alive",
                 m->replicas, nodes->n);
        return ERR_INVALID_REPLICAS;
    }
    return check_nodes(c, p, m);
}

/* Whether all that remains of the move is the copy of a replica that has left its disk. */
static bool only_refills(const struct metadata_partition *p)
{
    for (const struct metadata_replica *r = p->replicas; r < p->replicas + p->n_replicas; r++) {
        if (r->adding || r->removing || r->renew) {
            return false;
        }
    }
    return metadata_refilled_replica(p) != NULL;
}

static int check_move(const struct control *c, struct nodes *nodes, struct control_move *m)
{
    const struct metadata_partition *p = partition_of(c, m);

    if (p == NULL) {
        snprintf(m->text, sizeof m->text, "there is no partition %u of topic \"%.150s\"", m->partition, m->topic);
        return ERR_UNKNOWN_TOPIC;
    }
    if (m->if_group != 0 && (m->if_group != p->group || m->if_revision != p->revision)) {
        return refuse(m, ERR_REFUSED,
                      m->if_group != p->group ? "its topic was created again meanwhile"
                                              : "its replicas have changed meanwhile");
    }
    m->was_moving = p->moves;
    if (m->n_nodes > 0) {
        int rv = check_nodes(c, p, m);
        return rv != 0 ? rv : check_factor(p, m);
    }
    if (m->replicas > 0) {
        return choose(c, p, nodes, m);
    }
    if (m->disk.node != 0) {
        keep_wanted_nodes(p, m);
        return 0;
    }
    if (!p->moves) {
        return refuse(m, ERR_NOT_FOUND, "the partition does not move");
    }
    if (only_refills(p)) {
        (void)snprintf(m->text, sizeof m->text,
                       "its replica on node %u has already left its disk, so the copy cannot be cancelled; to "
                       "send it to another disk: cairn partition move TOPIC/PARTITION --node %u --dir DIR",
                       metadata_refilled_replica(p)->node, metadata_refilled_replica(p)->node);
        return ERR_NOT_FOUND;
    }
    m->n_nodes = metadata_partition_origin(p, m->nodes);
    return 0;
}

/* @has_nodes: the caller gave @m nodes or their number. */
static Cairn__Command__PartitionMove *goal_new(const struct control *c, const struct control_move *m, bool has_nodes)
{
    const struct metadata_partition *p = partition_of(c, m);
    Cairn__Command__PartitionMove *goal = calloc(1, sizeof *goal);
    if (goal == NULL) {
        return NULL;
    }
    cairn__command__partition_move__init(goal);
    goal->nodes = calloc(m->n_nodes, sizeof goal->nodes[0]);
    goal->disk = m->disk.node != 0 ? calloc(1, sizeof *goal->disk) : NULL;
    if (goal->nodes == NULL || (m->disk.node != 0 && goal->disk == NULL)) {
        free(goal->disk);
        free(goal->nodes);
        free(goal);
        return NULL;
    }
    memcpy(goal->nodes, m->nodes, m->n_nodes * sizeof goal->nodes[0]);
    goal->n_nodes = m->n_nodes;
    goal->group = p->group;
    goal->revision = p->revision;
    goal->by_number = m->replicas > 0;
    if (goal->disk == NULL) {
        goal->cancel = !has_nodes;
        return goal;
    }
    cairn__command__disk_goal__init(goal->disk);
    goal->disk->node = m->disk.node;
    goal->disk->shard = m->disk.shard;
    goal->disk->placed_replica = m->disk.placed_replica;
    goal->n_nodes = has_nodes ? m->n_nodes : 0; /* so that requests to several nodes do not refuse each other */
    return goal;
}

static int by_group(const void *a, const void *b)
{
    const Cairn__Command__PartitionMove *const *x = a;
    const Cairn__Command__PartitionMove *const *y = b;
    return ((*x)->group > (*y)->group) - ((*x)->group < (*y)->group);
}

int control_move(struct control *c, struct control_move *moves, size_t n, Cairn__Command__MetadataCommand **out)
{
    Cairn__Command__MetadataCommand *command = calloc(1, sizeof *command);
    Cairn__Command__MovePartitions *body = calloc(1, sizeof *body);
    struct nodes nodes = {.n = 0};

    if (command == NULL || body == NULL) {
        free(command);
        free(body);
        return ERR_NOMEM;
    }
    cairn__command__metadata_command__init(command);
    cairn__command__move_partitions__init(body);
    command->kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_MOVE_PARTITIONS;
    command->move_partitions = body;
    body->moves = calloc(n > 0 ? n : 1, sizeof body->moves[0]);
    for (size_t i = 0; i < n; i++) {
        bool has_nodes = moves[i].n_nodes > 0 || moves[i].replicas > 0;
        moves[i].error = moves[i].error != 0 ? moves[i].error : check_move(c, &nodes, &moves[i]);
        if (moves[i].error != 0) {
            continue;
        }
        if (body->moves != NULL) {
            body->moves[body->n_moves] = goal_new(c, &moves[i], has_nodes);
        }
        if (body->moves == NULL || body->moves[body->n_moves] == NULL) {
            cairn__command__metadata_command__free_unpacked(command, NULL);
            return ERR_NOMEM;
        }
        body->n_moves++;
    }
    if (body->moves != NULL) {
        qsort(body->moves, body->n_moves, sizeof body->moves[0], by_group);
    }
    *out = command;
    return 0;
}
