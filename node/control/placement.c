#include "node/control/placement.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "node/control/control_internal.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_changes.h"
#include "raft/env/env_uuid.h"

#define RECOUNT_MS 10000 /* the nodes' load is read from the metadata at least this often */

/* How many of the chosen nodes are in the same rack as @node. */
static uint32_t rack_uses(const struct placement_node *nodes, uint32_t node, const uint32_t *chosen, uint32_t n_chosen)
{
    uint32_t uses = 0;
    if (nodes[node].rack[0] == '\0') {
        return 0;
    }
    for (uint32_t i = 0; i < n_chosen; i++) {
        uses += strcmp(nodes[chosen[i]].rack, nodes[node].rack) == 0;
    }
    return uses;
}

static bool is_chosen(const uint32_t *chosen, uint32_t n, uint32_t node)
{
    for (uint32_t i = 0; i < n; i++) {
        if (chosen[i] == node) {
            return true;
        }
    }
    return false;
}

static struct rank_facts facts_of(const struct placement_node *p)
{
    return (struct rank_facts){.state = node_rank_state(p->alive, p->leaving),
                               .room = p->room,
                               .drained = p->drained,
                               .topic_replicas = p->topic_replicas,
                               .topic_leaders = p->topic_leaders,
                               .replicas = p->replicas,
                               .leaders = p->leaders};
}

static node_rank leader_rank(const struct placement_node *p)
{
    struct rank_facts facts = facts_of(p);

    return node_rank_leader(&facts);
}

static inline node_rank replica_rank(const struct placement_node *nodes, uint32_t node, const uint32_t *others,
                              uint32_t n_others, bool leads)
{
    struct rank_facts facts = facts_of(&nodes[node]);

    facts.in_rack = rack_uses(nodes, node, others, n_others);
    facts.leads = leads;
    return node_rank_replica(&facts);
}

static void count_replica(struct placement_node *p, int change)
{
    p->replicas += (uint32_t)change;
    p->topic_replicas += (uint32_t)change;
}

static uint32_t best_node(const struct placement_node *nodes, uint32_t n, const uint32_t *chosen, uint32_t n_chosen,
                          uint64_t salt)
{
    uint32_t best = UINT32_MAX;
    node_rank best_rank = NODE_RANK_WORST;
    uint32_t first = (uint32_t)(salt % n); /* among equal nodes the first wins, so begin at another one each time */

    for (uint32_t k = first; k < first + n; k++) {
        uint32_t i = k < n ? k : k - n;
        if (is_chosen(chosen, n_chosen, i)) {
            continue;
        }
        if (n_chosen > 0 && replica_rank(nodes, i, chosen, 0, false) > best_rank) {
            continue; /* even in a rack of its own; comparing the racks takes longer */
        }
        struct rank_facts facts = facts_of(&nodes[i]);
        node_rank rank = n_chosen == 0 ? node_rank_first(&facts) : replica_rank(nodes, i, chosen, n_chosen, false);
        if (rank < best_rank || (rank == best_rank && nodes[i].leaders < nodes[best].leaders)) {
            best = i;
            best_rank = rank;
        }
    }
    return best;
}

bool placement_choose(struct placement_node *nodes, uint32_t n, uint32_t replication, uint64_t salt,
                      uint32_t out[METADATA_REPLICAS_MAX])
{
    return placement_extend(nodes, n, 0, replication, salt, out);
}

static uint32_t index_of(const struct placement_node *nodes, uint32_t n, uint32_t node)
{
    uint32_t i = 0;
    while (i < n && nodes[i].node != node) {
        i++;
    }
    return i;
}

bool placement_extend(struct placement_node *nodes, uint32_t n, uint32_t kept, uint32_t replication, uint64_t salt,
                      uint32_t out[METADATA_REPLICAS_MAX])
{
    uint32_t chosen[METADATA_REPLICAS_MAX];
    uint32_t alive = 0;

    for (uint32_t i = 0; i < n; i++) {
        alive += nodes[i].alive;
    }
    if (replication == 0 || replication > METADATA_REPLICAS_MAX || replication > n || alive < replication / 2 + 1) {
        return false;
    }
    for (uint32_t r = 0; r < kept; r++) {
        chosen[r] = index_of(nodes, n, out[r]);
    }
    for (uint32_t r = kept; r < replication; r++) {
        uint32_t best = best_node(nodes, n, chosen, r, salt);
        chosen[r] = best;
        count_replica(&nodes[best], 1);
        out[r] = nodes[best].node;
    }
    if (kept == 0) { /* leading takes no room, so the only node that has some must not lead the whole topic */
        placement_prefer(nodes, n, out, replication);
    }
    return true;
}

/* The places in @nodes of all @replicas except the one at @skipped. */
static void list_others(const struct placement_node *nodes, uint32_t n, const uint32_t *replicas, uint32_t n_replicas,
                        uint32_t skipped, uint32_t others[METADATA_REPLICAS_MAX])
{
    for (uint32_t i = 0; i < n_replicas - 1; i++) {
        others[i] = index_of(nodes, n, replicas[i + (i >= skipped)]);
    }
}

bool placement_improve(struct placement_node *nodes, uint32_t n, uint32_t *replicas, uint32_t replication)
{
    bool improved = false;

    for (uint32_t r = 1; r < replication; r++) {
        uint32_t others[METADATA_REPLICAS_MAX];
        uint32_t own = index_of(nodes, n, replicas[r]);

        list_others(nodes, n, replicas, replication, r, others);
        count_replica(&nodes[own], -1);
        uint32_t best = best_node(nodes, n, others, replication - 1, 0);
        if (replica_rank(nodes, best, others, replication - 1, false) <
            replica_rank(nodes, own, others, replication - 1, false)) {
            own = best;
            improved = true;
        }
        count_replica(&nodes[own], 1);
        replicas[r] = nodes[own].node;
    }
    return improved;
}

void placement_prefer(struct placement_node *nodes, uint32_t n, uint32_t *replicas, uint32_t replication)
{
    struct placement_node *first = &nodes[index_of(nodes, n, replicas[0])];

    for (uint32_t i = 1; i < replication; i++) {
        struct placement_node *other = &nodes[index_of(nodes, n, replicas[i])];
        if (leader_rank(other) < leader_rank(first)) {
            replicas[0] = other->node;
            replicas[i] = first->node;
            first = other;
        }
    }
    first->leaders++;
    first->topic_leaders++;
}

uint32_t placement_shrink(struct placement_node *nodes, uint32_t n, uint32_t replicas[METADATA_REPLICAS_MAX],
                          uint32_t n_replicas, uint32_t replication)
{
    uint32_t leader = replicas[0];

    while (n_replicas > replication) {
        uint32_t worst = 0;
        node_rank worst_rank = 0;
        for (uint32_t i = 0; i < n_replicas; i++) {
            uint32_t others[METADATA_REPLICAS_MAX];
            list_others(nodes, n, replicas, n_replicas, i, others);
            node_rank rank =
                replica_rank(nodes, index_of(nodes, n, replicas[i]), others, n_replicas - 1, replicas[i] == leader);
            if (rank > worst_rank) {
                worst = i;
                worst_rank = rank;
            }
        }
        count_replica(&nodes[index_of(nodes, n, replicas[worst])], -1);
        n_replicas--;
        memmove(&replicas[worst], &replicas[worst + 1], (n_replicas - worst) * sizeof replicas[0]);
    }
    if (replicas[0] != leader) {
        placement_prefer(nodes, n, replicas, n_replicas);
    }
    return n_replicas;
}

void placement_count_in_topic(struct placement_node *nodes, uint32_t n, uint32_t node, bool leads)
{
    uint32_t i = index_of(nodes, n, node);

    if (i < n) {
        nodes[i].topic_replicas++;
        nodes[i].topic_leaders += leads;
    }
}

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

uint32_t placement_gather(const struct control *c, struct placement_node nodes[METADATA_NODES_MAX])
{
    const struct metadata_fsm *m = c->metadata;
    uint32_t n = metadata_fsm_nodes(m);

    for (uint32_t i = 0; i < n; i++) {
        const struct metadata_node *node = metadata_fsm_node_at(m, i);
        struct metadata_node_load load = metadata_node_load(m, node->node);
        nodes[i] = (struct placement_node){.node = node->node,
                                           .rack = node->rack,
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

static int add_partition(Cairn__Command__PartitionPlacement **placements, size_t *n_placements,
                         struct placement_node *nodes, uint32_t n, uint32_t replication, uint64_t salt)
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
    if (!placement_choose(nodes, n, replication, salt, placement->nodes)) {
        return ERR_INVALID_REPLICAS;
    }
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
    for (uint32_t i = 0; i < count; i++) {
        int rv = add_partition(placements, n_placements, load->nodes, load->n, replication, salt + i);
        if (rv != 0) {
            return rv;
        }
    }
    for (uint32_t i = 0, unchanged = 0; unchanged < count; i = (i + 1) % count) {
        bool improved = placement_improve(load->nodes, load->n, placements[i]->nodes, replication);
        unchanged = improved ? 0 : unchanged + 1;
    }
    shuffle(placements, count, load->n, salt);
    return 0;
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
    if (replication == 0) {
        /* The default is meant for a full cluster. A smaller one uses as many replicas as it has nodes. */
        n = metadata_fsm_nodes_staying(c->metadata);
        replication = (uint32_t)cluster_config_number(c->metadata, CLUSTER_CONFIG_REPLICATION_FACTOR);
        if (replication == 0) {
            replication = c->default_replication > 0 ? c->default_replication : 3;
        }
        replication = replication > n && n > 0 ? n : replication;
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

    if (metadata_fsm_version(c->metadata) < METADATA_CREATE_PARTITIONS_VERSION) {
        snprintf(text, ERRMSG_SIZE, "not while nodes of an older version are part of the cluster");
        return ERR_VERSION;
    }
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
    uint32_t replication = load.n < CONTROL_COORDINATOR_REPLICAS ? load.n : CONTROL_COORDINATOR_REPLICAS;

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
