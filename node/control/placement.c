#include "node/control/placement.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "node/control/control_internal.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_changes.h"
#include "raft/env/env_uuid.h"

#define RECOUNT_MS 10000 /* the nodes' load is read from the metadata at least this often */

_Static_assert(PLACEMENT_REPLICAS_MAX == METADATA_REPLICAS_MAX, "the planner fills the lists of the metadata");

void placement_begin_topic(struct placement_node *nodes, uint32_t n, const struct metadata_topic *t)
{
    for (uint32_t i = 0; i < n; i++) {
        nodes[i].topic_replicas = nodes[i].topic_leaders = 0;
    }
    for (uint32_t i = 0; t != NULL && i < t->n_partitions; i++) {
        const struct metadata_partition *p = &t->partitions[i];
        for (uint32_t r = 0; r < metadata_partition_wanted(p); r++) {
            placement_count_in_topic(nodes, n, p->replicas[r].node, r == 0);
        }
    }
}

/* ---- from the metadata to a command -------------------------------------------------------------------------- */

/* One more than the position of the rack's first node. 0: the node has no rack. */
static uint32_t rack_number(const struct metadata_fsm *m, const char *rack)
{
    uint32_t first = 0;

    if (rack[0] == '\0') {
        return 0;
    }
    while (strcmp(metadata_fsm_node_at(m, first)->rack, rack) != 0) {
        first++;
    }
    return first + 1;
}

uint32_t placement_gather(const struct control *c, struct placement_node nodes[METADATA_NODES_MAX])
{
    const struct metadata_fsm *m = c->metadata;
    uint32_t n = metadata_fsm_nodes(m);

    for (uint32_t i = 0; i < n; i++) {
        const struct metadata_node *node = metadata_fsm_node_at(m, i);
        struct metadata_node_load load = metadata_node_load(m, node->node);
        nodes[i] = (struct placement_node){.node = node->node,
                                           .rack = rack_number(m, node->rack),
                                           .alive = cluster_node_alive(c->cluster, node->node),
                                           .drained = node->drained,
                                           .room = cluster_node_room(c->cluster, node->node),
                                           .replicas = load.replicas,
                                           .leaders = load.leaders,
                                           .leaving = node->leaving};
    }
    return n;
}

/* The metadata does not count topics that were placed but are not committed yet. Many that are created together would
 * all go to the same nodes, so this node goes on from its own count while it waits for any. @t: NULL for a new topic. */
static struct placement_load *current_load(struct control *c, const struct metadata_topic *t)
{
    struct placement_load *load = &c->load;
    struct placement_node nodes[METADATA_NODES_MAX];
    uint32_t n = placement_gather(c, nodes);
    bool usable = n == load->n && env_now_ms(c->env) < load->until_ms && cluster_is_creating(c->cluster);

    for (uint32_t i = 0; usable && i < n; i++) {
        usable = nodes[i].node == load->nodes[i].node;
    }
    for (uint32_t i = 0; usable && i < n; i++) {
        nodes[i].replicas = load->nodes[i].replicas;
        nodes[i].leaders = load->nodes[i].leaders;
    }
    if (!usable) {
        load->until_ms = env_now_ms(c->env) + RECOUNT_MS;
    }
    memcpy(load->nodes, nodes, n * sizeof nodes[0]);
    load->n = n;
    placement_begin_topic(load->nodes, n, t);
    return load;
}

static Cairn__Command__MetadataCommand *command_new(struct control *c, const char *name, uint32_t partitions)
{
    Cairn__Command__MetadataCommand *command = calloc(1, sizeof *command);
    Cairn__Command__CreateTopic *create = calloc(1, sizeof *create);
    struct uuid id = env_random_uuid(c->env);

    if (command == NULL || create == NULL) {
        free(command);
        free(create);
        return NULL;
    }
    cairn__command__metadata_command__init(command);
    cairn__command__create_topic__init(create);
    command->kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_TOPIC;
    command->create_topic = create;
    create->name = strdup(name);
    create->topic_id.data = malloc(sizeof id.bytes);
    create->partitions = calloc(partitions, sizeof create->partitions[0]);
    if (create->name == NULL || create->topic_id.data == NULL || create->partitions == NULL) {
        cairn__command__metadata_command__free_unpacked(command, NULL);
        return NULL;
    }
    memcpy(create->topic_id.data, id.bytes, sizeof id.bytes);
    create->topic_id.len = sizeof id.bytes;
    return command;
}

static int add_partition(Cairn__Command__PartitionPlacement **placements, size_t *n_placements, const uint32_t *nodes,
                         uint32_t replication)
{
    Cairn__Command__PartitionPlacement *placement = calloc(1, sizeof *placement);
    if (placement == NULL) {
        return ERR_NOMEM;
    }
    cairn__command__partition_placement__init(placement);
    placements[(*n_placements)++] = placement;
    placement->nodes = calloc(METADATA_REPLICAS_MAX, sizeof placement->nodes[0]);
    if (placement->nodes == NULL) {
        return ERR_NOMEM;
    }
    memcpy(placement->nodes, nodes, replication * sizeof nodes[0]);
    placement->n_nodes = replication;
    return 0;
}

/* Leaders rotate through the @nodes, and consecutive groups through the shards. In step, that would put all leaders of a
 * node on one of its shards. So shuffle each round of the rotation, which keeps neighbouring partitions apart. */
static void shuffle(Cairn__Command__PartitionPlacement **placements, size_t n, uint32_t nodes, uint64_t salt)
{
    for (size_t i = 0; i < n; i++) {
        size_t other = i - XXH3_64bits_withSeed(&i, sizeof i, salt) % (i % nodes + 1);
        Cairn__Command__PartitionPlacement *placement = placements[i];
        placements[i] = placements[other];
        placements[other] = placement;
    }
}

/* Fills @placements with @count partitions. */
static int add_partitions(Cairn__Command__PartitionPlacement **placements, size_t *n_placements, uint32_t count,
                          struct placement_load *load, uint32_t replication, uint64_t salt)
{
    uint32_t(*chosen)[METADATA_REPLICAS_MAX] = calloc(count, sizeof *chosen);

    if (chosen == NULL) {
        return ERR_NOMEM;
    }
    int rv = placement_choose_many(load->nodes, load->n, replication, salt, chosen, count) ? 0 : ERR_INVALID_REPLICAS;
    for (uint32_t i = 0; i < count && rv == 0; i++) {
        rv = add_partition(placements, n_placements, chosen[i], replication);
    }
    free(chosen);
    if (rv == 0) {
        shuffle(placements, count, load->n, salt);
    }
    return rv;
}

/* Nodes that are being decommissioned take no new replicas. */
static uint32_t usable_nodes(const struct control *c)
{
    uint32_t usable = 0;

    for (uint32_t i = 0; i < metadata_fsm_nodes(c->metadata); i++) {
        const struct metadata_node *n = metadata_fsm_node_at(c->metadata, i);
        usable += !n->leaving && cluster_node_alive(c->cluster, n->node);
    }
    return usable;
}

static int check(const struct control *c, const char *name, uint32_t partitions, uint32_t replication, char *text)
{
    uint32_t n = metadata_fsm_nodes_staying(c->metadata);
    uint32_t alive = usable_nodes(c);
    const struct metadata_topic *other = metadata_fsm_topic_like(c->metadata, name);
    int rv = metadata_check_topic_name(name, text);

    if (rv != 0) {
        return rv;
    }
    if (metadata_fsm_topic_named(c->metadata, name) != NULL) {
        snprintf(text, ERRMSG_SIZE, "topic \"%s\" exists", name);
        return ERR_TOPIC_EXISTS;
    }
    if (other != NULL) {
        return metadata_names_collide(name, text);
    }
    if (partitions > METADATA_PARTITIONS_MAX) {
        snprintf(text, ERRMSG_SIZE, "%u partitions; allowed: 1 to %u", partitions, METADATA_PARTITIONS_MAX);
        return ERR_INVALID_PARTITIONS;
    }
    if (replication > METADATA_REPLICAS_MAX || replication > n) {
        snprintf(text, ERRMSG_SIZE, "%u replicas on %u nodes; allowed: 1 to %u", replication, n,
                 n < METADATA_REPLICAS_MAX ? n : METADATA_REPLICAS_MAX);
        return ERR_INVALID_REPLICAS;
    }
    if (alive < replication / 2 + 1) {
        snprintf(text, ERRMSG_SIZE, "%u replicas, but only %u of %u nodes are alive: no majority of them could start",
                 replication, alive, n);
        return ERR_INVALID_REPLICAS;
    }
    return control_check_capacity(c, partitions, (uint64_t)partitions * replication, text);
}

int control_place_topic(struct control *c, const char *name, uint32_t partitions, uint32_t replication,
                        Cairn__Command__MetadataCommand **out, char *text)
{
    Cairn__Command__MetadataCommand *command;
    uint64_t salt = env_random(c->env);
    uint32_t n;
    int rv;

    if (partitions == 0) {
        partitions = (uint32_t)cluster_config_number(c->metadata, CLUSTER_CONFIG_NUM_PARTITIONS);
    }
    if (partitions == 0) {
        partitions = c->default_partitions > 0 ? c->default_partitions : 1;
    }
    uint32_t default_replicas = 0;
    if (replication == 0) {
        /* The default is meant for a full cluster. A smaller one begins with as many replicas as it has nodes. */
        n = metadata_fsm_nodes_staying(c->metadata);
        replication = (uint32_t)cluster_config_number(c->metadata, CLUSTER_CONFIG_REPLICATION_FACTOR);
        if (replication == 0) {
            replication = c->default_replication > 0 ? c->default_replication : 3;
        }
        if (replication > n && n > 0) {
            default_replicas = replication;
            replication = n;
        }
    }
    rv = check(c, name, partitions, replication, text);
    if (rv != 0) {
        return rv;
    }
    command = command_new(c, name, partitions);
    if (command == NULL) {
        snprintf(text, ERRMSG_SIZE, "out of memory");
        return ERR_NOMEM;
    }
    command->create_topic->default_replicas = default_replicas;
    rv = add_partitions(command->create_topic->partitions, &command->create_topic->n_partitions, partitions,
                        current_load(c, NULL), replication, salt);
    if (rv != 0) {
        snprintf(text, ERRMSG_SIZE, "place the partitions: %s", err_text(rv));
        cairn__command__metadata_command__free_unpacked(command, NULL);
        return rv;
    }
    *out = command;
    return 0;
}

/* ---- more partitions ------------------------------------------------------------------------------------------ */

static int check_more(const struct control *c, const struct metadata_topic *t, uint32_t total, char *text)
{
    uint32_t alive = usable_nodes(c);
    uint32_t n = metadata_fsm_nodes_staying(c->metadata);

    if (total <= t->n_partitions || total > METADATA_PARTITIONS_MAX) {
        snprintf(text, ERRMSG_SIZE, "topic \"%s\" has %u partitions, %u are asked for; allowed: more than it has, up to %u",
                 t->name, t->n_partitions, total, METADATA_PARTITIONS_MAX);
        return ERR_INVALID_PARTITIONS;
    }
    if (t->replication > n || alive < t->replication / 2 + 1) {
        snprintf(text, ERRMSG_SIZE, "%u replicas, but only %u of %u nodes are alive: no majority of them could start",
                 t->replication, alive, n);
        return ERR_INVALID_REPLICAS;
    }
    return control_check_capacity(c, total - t->n_partitions, (uint64_t)(total - t->n_partitions) * t->replication,
                                  text);
}

static Cairn__Command__MetadataCommand *more_new(const struct metadata_topic *t, uint32_t more)
{
    Cairn__Command__MetadataCommand *command = calloc(1, sizeof *command);
    Cairn__Command__CreatePartitions *create = calloc(1, sizeof *create);

    if (command == NULL || create == NULL) {
        free(command);
        free(create);
        return NULL;
    }
    cairn__command__metadata_command__init(command);
    cairn__command__create_partitions__init(create);
    command->kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_PARTITIONS;
    command->create_partitions = create;
    create->first = t->n_partitions;
    create->topic_id.data = malloc(sizeof t->id.bytes);
    create->partitions = calloc(more, sizeof create->partitions[0]);
    if (create->topic_id.data == NULL || create->partitions == NULL) {
        cairn__command__metadata_command__free_unpacked(command, NULL);
        return NULL;
    }
    memcpy(create->topic_id.data, t->id.bytes, sizeof t->id.bytes);
    create->topic_id.len = sizeof t->id.bytes;
    return command;
}

int control_place_partitions(struct control *c, const struct uuid *topic, uint32_t total,
                             Cairn__Command__MetadataCommand **out, char *text)
{
    const struct metadata_topic *t = metadata_fsm_topic(c->metadata, topic);
    Cairn__Command__MetadataCommand *command;
    uint64_t salt = env_random(c->env);
    int rv;

    if (t == NULL) {
        snprintf(text, ERRMSG_SIZE, "no topic has this id");
        return ERR_UNKNOWN_TOPIC;
    }
    rv = total > t->n_partitions ? metadata_check_growth(t, text) : 0; /* a repeated script must hear "no increase" */
    rv = rv != 0 ? rv : check_more(c, t, total, text);
    if (rv != 0) {
        return rv;
    }
    command = more_new(t, total - t->n_partitions);
    if (command == NULL) {
        snprintf(text, ERRMSG_SIZE, "out of memory");
        return ERR_NOMEM;
    }
    rv = add_partitions(command->create_partitions->partitions, &command->create_partitions->n_partitions,
                        total - t->n_partitions, current_load(c, t), t->replication, salt);
    if (rv != 0) {
        snprintf(text, ERRMSG_SIZE, "place the partitions: %s", err_text(rv));
        cairn__command__metadata_command__free_unpacked(command, NULL);
        return rv;
    }
    *out = command;
    return 0;
}

/* ---- coordinators -------------------------------------------------------------------------------------------- */

int control_place_coordinators(struct control *c, uint32_t count, Cairn__Command__MetadataCommand **out)
{
    struct placement_load load;
    Cairn__Command__MetadataCommand *command = calloc(1, sizeof *command);
    Cairn__Command__CreateCoordinators *create = calloc(1, sizeof *create);
    uint64_t salt = env_random(c->env);
    load.n = placement_gather(c, load.nodes);
    uint32_t replication = load.n < METADATA_INTERNAL_REPLICAS ? load.n : METADATA_INTERNAL_REPLICAS;

    if (command == NULL || create == NULL) {
        free(command);
        free(create);
        return ERR_NOMEM;
    }
    cairn__command__metadata_command__init(command);
    cairn__command__create_coordinators__init(create);
    command->kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CREATE_COORDINATORS;
    command->create_coordinators = create;
    create->groups = calloc(count, sizeof create->groups[0]);
    int rv = create->groups == NULL
                 ? ERR_NOMEM
                 : add_partitions(create->groups, &create->n_groups, count, &load, replication, salt);
    if (rv != 0) {
        cairn__command__metadata_command__free_unpacked(command, NULL);
        return rv == ERR_NOMEM ? rv : ERR_LEADER_NOT_READY;
    }
    *out = command;
    return 0;
}
