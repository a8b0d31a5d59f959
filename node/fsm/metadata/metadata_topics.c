/* Topics, their partitions and groups. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/partition_additions.h"
#include "node/fsm/metadata/partition_hold.h"
#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/metadata_tier.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "node/fsm/metadata/topic_config.h"
#include "node/fsm/metadata/topic_erasures.h"
#include "proto/native/merge.h"

void metadata_topic_free(struct topic_item *item)
{
    for (uint32_t i = 0; i < item->topic.n_configs; i++) {
        free(item->topic.configs[i].key);
        free(item->topic.configs[i].value);
    }
    free(item->topic.partitions);
    message_free(item->topic.erased_keys);
    message_free(item->topic.hold);
    free(item->likeness);
    free(item);
}

const struct metadata_topic *metadata_fsm_topic(const struct metadata_fsm *m, const struct uuid *id)
{
    struct topic_item *item;
    HASH_FIND(by_id, m->topics_by_id, id, sizeof *id, item);
    return item == NULL ? NULL : &item->topic;
}

const struct metadata_topic *metadata_fsm_topic_named(const struct metadata_fsm *m, const char *name)
{
    struct topic_item *item;
    HASH_FIND(by_name, m->topics_by_name, name, strlen(name), item);
    return item == NULL ? NULL : &item->topic;
}

static char *likeness_of(const char *name)
{
    char *out = strdup(name);
    for (char *c = out; c != NULL && *c != '\0'; c++) {
        *c = *c == '.' ? '_' : *c;
    }
    return out;
}

const struct metadata_topic *metadata_fsm_topic_like(const struct metadata_fsm *m, const char *name)
{
    struct topic_item *item = NULL;
    char *likeness = likeness_of(name);
    if (likeness != NULL) {
        HASH_FIND(by_likeness, m->topics_by_likeness, likeness, strlen(likeness), item);
    }
    free(likeness);
    return item == NULL ? NULL : &item->topic;
}

const struct metadata_partition *metadata_topic_partition(const struct metadata_topic *t, int64_t partition)
{
    return t == NULL || partition < 0 || partition >= t->n_partitions ? NULL : &t->partitions[partition];
}

const struct list *metadata_fsm_topics(const struct metadata_fsm *m)
{
    return &m->topics;
}

uint32_t metadata_fsm_topic_count(const struct metadata_fsm *m)
{
    return (uint32_t)HASH_CNT(by_id, m->topics_by_id);
}

uint32_t metadata_fsm_partition_count(const struct metadata_fsm *m)
{
    return m->n_partitions;
}

static struct group_item *find_group(const struct metadata_fsm *m, uint64_t group)
{
    struct group_item *item;
    HASH_FIND(hh, m->groups, &group, sizeof group, item);
    return item;
}

struct metadata_partition *metadata_find_partition(const struct metadata_fsm *m, uint64_t group)
{
    struct group_item *item = find_group(m, group);
    return item == NULL ? NULL : item->partition;
}

const struct metadata_partition *metadata_fsm_partition_of_group(const struct metadata_fsm *m, uint64_t group)
{
    const struct metadata_partition *p = metadata_find_partition(m, group);
    return p != NULL && p->topic->deleted_ms == 0 ? p : NULL;
}

const struct metadata_partition *metadata_fsm_stored_partition(const struct metadata_fsm *m, uint64_t group)
{
    return metadata_find_partition(m, group);
}

void metadata_unlink_group(struct metadata_fsm *m, uint64_t group)
{
    struct group_item *g = find_group(m, group);
    HASH_DELETE(hh, m->groups, g);
    free(g);
}

bool metadata_fsm_group_deleted(const struct metadata_fsm *m, uint64_t group)
{
    return group >= METADATA_ID_FIRST && group < m->group_next && find_group(m, group) == NULL;
}

bool metadata_fsm_topic_deleted(const struct metadata_fsm *m, const struct uuid *id)
{
    struct deleted_topic *del;
    HASH_FIND(hh, m->deleted, id, sizeof *id, del);
    return del != NULL;
}

uint32_t metadata_fsm_deleted_topics(const struct metadata_fsm *m)
{
    return (uint32_t)HASH_COUNT(m->deleted);
}

/* ---- create ---------------------------------------------------------------------------------------------------- */

bool metadata_nodes_fit(const struct metadata_fsm *m, const uint32_t *nodes, size_t n, struct metadata_reply *reply)
{
    for (size_t i = 0; i < n; i++) {
        if (metadata_find_node(m, nodes[i]) == NULL) {
            metadata_refuse(reply, ERR_INVALID_REPLICAS, "node %u is not part of the cluster", nodes[i]);
            return false;
        }
        for (size_t j = 0; j < i; j++) {
            if (nodes[i] == nodes[j]) {
                metadata_refuse(reply, ERR_INVALID_REPLICAS, "two replicas of a partition on node %u", nodes[i]);
                return false;
            }
        }
    }
    return true;
}

static bool placement_fits(const struct metadata_fsm *m, const Cairn__Command__PartitionPlacement *p, size_t n,
                           struct metadata_reply *reply)
{
    if (p->n_nodes != n) {
        metadata_refuse(reply, ERR_INVALID_REPLICAS, "all partitions of a topic have the same number of replicas");
        return false;
    }
    return metadata_nodes_fit(m, p->nodes, n, reply);
}

static bool name_is_free(const struct metadata_fsm *m, const char *name, uint32_t version, struct metadata_reply *reply)
{
    const struct metadata_topic *other;

    if (metadata_fsm_topic_named(m, name) != NULL) {
        metadata_refuse(reply, ERR_TOPIC_EXISTS, "topic \"%s\" exists", name);
        return false;
    }
    other = version >= METADATA_CONFIGS_TRUSTED_VERSION ? metadata_fsm_topic_like(m, name) : NULL;
    if (other != NULL) {
        reply->error = metadata_names_collide(name, reply->text);
    }
    return other == NULL;
}

static bool configs_fit(Cairn__Command__Setting *const *configs, size_t n, uint32_t version, struct metadata_reply *reply)
{
    for (size_t i = 0; i < n && version < METADATA_CONFIGS_TRUSTED_VERSION; i++) {
        reply->error = topic_config_check(2, configs[i]->key, configs[i]->value, reply->text);
        if (reply->error != 0) {
            return false;
        }
    }
    return true;
}

bool metadata_topic_fits(const struct metadata_fsm *m, const char *name, uint32_t version, struct metadata_reply *reply)
{
    reply->error = metadata_check_topic_name(name, reply->text);
    if (reply->error != 0 || !name_is_free(m, name, version, reply)) {
        return false;
    }
    if (metadata_fsm_topic_count(m) >= METADATA_TOPICS_MAX) {
        metadata_refuse(reply, ERR_BUSY, "the cluster has %u topics, its limit", METADATA_TOPICS_MAX);
        return false;
    }
    return true;
}

static bool create_fits(const struct metadata_fsm *m, const Cairn__Command__CreateTopic *c, uint32_t version,
                        struct uuid *id, struct metadata_reply *reply)
{
    if (!metadata_topic_fits(m, c->name, version, reply)) {
        return false;
    }
    if (!metadata_uuid(&c->topic_id, id) || metadata_fsm_topic(m, id) != NULL ||
        metadata_fsm_restorable_topic(m, id) != NULL) {
        metadata_refuse(reply, ERR_INVALID, "a topic needs an id of its own");
        return false;
    }
    if (c->n_partitions == 0 || c->n_partitions > METADATA_PARTITIONS_MAX) {
        metadata_refuse(reply, ERR_INVALID_PARTITIONS, "a topic has 1 to %u partitions", METADATA_PARTITIONS_MAX);
        return false;
    }
    if (c->partitions[0]->n_nodes == 0 || c->partitions[0]->n_nodes > METADATA_REPLICAS_MAX) {
        metadata_refuse(reply, ERR_INVALID_REPLICAS, "a partition has 1 to %d replicas", METADATA_REPLICAS_MAX);
        return false;
    }
    for (size_t i = 0; i < c->n_partitions; i++) {
        if (!placement_fits(m, c->partitions[i], c->partitions[0]->n_nodes, reply)) {
            return false;
        }
    }
    if (c->n_configs > METADATA_CONFIGS_MAX) {
        metadata_refuse(reply, ERR_INVALID_CONFIG, "a topic has at most %d configs", METADATA_CONFIGS_MAX);
        return false;
    }
    if (c->restored != NULL && !restore_job_accepts(m, c, reply)) {
        return false;
    }
    if (c->mirrored != NULL && !metadata_mirror_accepts(m, c, reply)) {
        return false;
    }
    return configs_fit(c->configs, c->n_configs, version, reply) &&
           metadata_tier_accepts(m, NULL, c->configs, c->n_configs, reply);
}

static int set_config(struct metadata_topic *t, const char *key, const char *value)
{
    char *copy = strdup(value);
    if (copy == NULL) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < t->n_configs; i++) {
        if (strcmp(t->configs[i].key, key) == 0) {
            free(t->configs[i].value);
            t->configs[i].value = copy;
            return 0;
        }
    }
    t->configs[t->n_configs].key = strdup(key);
    t->configs[t->n_configs].value = copy;
    if (t->configs[t->n_configs].key == NULL) {
        free(copy);
        return ERR_NOMEM;
    }
    t->n_configs++;
    return 0;
}

static void unset_config(struct metadata_topic *t, const char *key)
{
    for (uint32_t i = 0; i < t->n_configs; i++) {
        if (strcmp(t->configs[i].key, key) == 0) {
            free(t->configs[i].key);
            free(t->configs[i].value);
            t->configs[i] = t->configs[--t->n_configs];
            return;
        }
    }
}

static int link_group(struct metadata_fsm *m, struct metadata_partition *p)
{
    struct group_item *g = calloc(1, sizeof *g);
    if (g == NULL) {
        return ERR_NOMEM;
    }
    g->group = p->group;
    g->partition = p;
    HASH_ADD(hh, m->groups, group, sizeof g->group, g);
    if (g->hh.tbl == NULL) {
        free(g);
        return ERR_NOMEM;
    }
    return 0;
}

static int link_groups(struct metadata_fsm *m, struct topic_item *item)
{
    for (uint32_t i = 0; i < item->topic.n_partitions; i++) {
        int rv = find_group(m, item->topic.partitions[i].group) != NULL ? ERR_MALFORMED : link_group(m, &item->topic.partitions[i]);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* If memory runs out between two tables, nothing is undone: the caller stops this replica. */
int metadata_link_topic(struct metadata_fsm *m, struct topic_item *item)
{
    item->topic.cluster = m;
    topic_rules_derive(&item->topic);
    item->likeness = likeness_of(item->topic.name);
    if (item->likeness == NULL) {
        return ERR_NOMEM;
    }
    HASH_ADD_KEYPTR(by_likeness, m->topics_by_likeness, item->likeness, strlen(item->likeness), item);
    HASH_ADD(by_id, m->topics_by_id, topic.id, sizeof item->topic.id, item);
    HASH_ADD_KEYPTR(by_name, m->topics_by_name, item->topic.name, strlen(item->topic.name), item);
    list_push_back(&m->topics, &item->topic.link);
    if (item->by_id.tbl == NULL || item->by_name.tbl == NULL || item->by_likeness.tbl == NULL) {
        return ERR_NOMEM;
    }
    m->n_partitions += item->topic.n_partitions;
    metadata_topic_changed(m, &item->topic);
    return 0;
}

static int link_topic(struct metadata_fsm *m, struct topic_item *item)
{
    int rv = metadata_link_topic(m, item);
    return rv != 0 ? rv : link_groups(m, item);
}

static void place_partition(struct metadata_fsm *m, struct metadata_topic *t, uint32_t i, uint64_t group,
                            const Cairn__Command__PartitionPlacement *placement)
{
    struct metadata_partition *p = &t->partitions[i];
    p->topic = t;
    p->partition = i;
    p->group = group;
    p->preferred_node = placement->nodes[0];
    p->n_replicas = (uint32_t)placement->n_nodes;
    for (uint32_t r = 0; r < p->n_replicas; r++) {
        p->replicas[r].replica = m->replica_next++;
        p->replicas[r].node = placement->nodes[r];
        p->replicas[r].disk_id = metadata_find_node(m, placement->nodes[r])->disk_id;
        p->replicas[r].founder = true;
    }
}

int metadata_renew_partition(struct metadata_fsm *m, struct metadata_partition *p)
{
    Cairn__Command__PartitionPlacement placement = CAIRN__COMMAND__PARTITION_PLACEMENT__INIT;
    const struct metadata_partition old = *p;
    uint32_t nodes[METADATA_LISTED_MAX] = {0};

    placement.nodes = nodes;
    for (uint32_t r = 0; r < old.n_replicas; r++) {
        if (!old.replicas[r].removing) {
            nodes[placement.n_nodes++] = old.replicas[r].node;
        }
    }
    metadata_unlink_group(m, old.group);
    memset(p, 0, sizeof *p);
    place_partition(m, old.topic, old.partition, m->group_next++, &placement);
    return link_group(m, p);
}

struct uuid metadata_topic_origin(const struct metadata_topic *t)
{
    if (!uuid_is_nil(&t->origin_id)) {
        return t->origin_id;
    }
    return uuid_is_nil(&t->mirroring.source_id) ? t->id : t->mirroring.source_id;
}

/* Older nodes skip the field, so it counts only when there can be none. */
static void take_origin(const struct metadata_fsm *m, struct metadata_topic *t, const ProtobufCBinaryData *id)
{
    if (metadata_fsm_version(m) >= ORIGIN_ID_VERSION && id->len == sizeof t->origin_id) {
        memcpy(&t->origin_id, id->data, id->len);
    }
}

int metadata_apply_create_topic(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                                struct metadata_reply *reply)
{
    const Cairn__Command__CreateTopic *c = command->create_topic;
    struct topic_item *item;
    struct metadata_topic *t;
    struct uuid id;

    if (!create_fits(m, c, command->version, &id, reply)) {
        return 0;
    }
    item = calloc(1, sizeof *item);
    if (item == NULL) {
        return ERR_NOMEM;
    }
    t = &item->topic;
    t->partitions = calloc(c->n_partitions, sizeof *t->partitions);
    if (t->partitions == NULL) {
        free(item);
        return ERR_NOMEM;
    }
    t->id = id;
    snprintf(t->name, sizeof t->name, "%s", c->name);
    t->n_partitions = (uint32_t)c->n_partitions;
    t->replication = (uint32_t)c->partitions[0]->n_nodes;
    t->created_index = index;
    for (size_t i = 0; i < c->n_configs; i++) {
        int rv = set_config(t, c->configs[i]->key, c->configs[i]->value);
        if (rv != 0) {
            metadata_topic_free(item);
            return rv;
        }
    }
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        place_partition(m, t, i, m->group_next++, c->partitions[i]);
    }
    take_origin(m, t, &c->origin_id);
    metadata_expect_replicas(m, t, c->default_replicas);
    if (c->restored != NULL && restore_job_add_topic(m, t, c->restored) != 0) {
        metadata_topic_free(item);
        return ERR_NOMEM;
    }
    if (c->mirrored != NULL) {
        metadata_mirror_topic_created(m, t, c->mirrored, index);
    }
    metadata_tier_topic_created(m, t);
    if ((c->mirrored != NULL && topic_erasures_begin(m, t, c->mirrored->created_ms) != 0) ||
        name_history_note(m, t, NAME_CREATED, index) != 0) {
        metadata_topic_free(item);
        return ERR_NOMEM;
    }
    reply->topic_id = id;
    return link_topic(m, item);
}

/* ---- coordinators ------------------------------------------------------------------------------------------------- */

const struct metadata_topic *metadata_fsm_coordinators(const struct metadata_fsm *m)
{
    return m->coordinators == NULL ? NULL : &m->coordinators->topic;
}

static int link_coordinators(struct metadata_fsm *m, struct topic_item *item)
{
    m->coordinators = item;
    offsets_topic_derive(m);
    metadata_topic_changed(m, &item->topic);
    return link_groups(m, item);
}

static bool coordinators_fit(const struct metadata_fsm *m, const Cairn__Command__CreateCoordinators *c,
                             struct metadata_reply *reply)
{
    if (m->coordinators != NULL) {
        metadata_refuse(reply, ERR_EXISTS, "the coordinators exist");
        return false;
    }
    if (c->n_groups == 0 || c->n_groups > METADATA_COORDINATORS_MAX) {
        metadata_refuse(reply, ERR_INVALID_PARTITIONS, "coordinators are 1 to %d", METADATA_COORDINATORS_MAX);
        return false;
    }
    if (c->groups[0]->n_nodes == 0 || c->groups[0]->n_nodes > METADATA_REPLICAS_MAX) {
        metadata_refuse(reply, ERR_INVALID_REPLICAS, "a coordinator has 1 to %d replicas", METADATA_REPLICAS_MAX);
        return false;
    }
    for (size_t i = 0; i < c->n_groups; i++) {
        if (!placement_fits(m, c->groups[i], c->groups[0]->n_nodes, reply)) {
            return false;
        }
    }
    return true;
}

int metadata_apply_create_coordinators(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                       uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Command__CreateCoordinators *c = command->create_coordinators;
    struct topic_item *item;
    struct metadata_topic *t;

    if (!coordinators_fit(m, c, reply)) {
        return 0;
    }
    item = calloc(1, sizeof *item);
    if (item == NULL) {
        return ERR_NOMEM;
    }
    t = &item->topic;
    t->partitions = calloc(c->n_groups, sizeof *t->partitions);
    if (t->partitions == NULL) {
        free(item);
        return ERR_NOMEM;
    }
    list_init(&t->link);
    snprintf(t->name, sizeof t->name, OFFSETS_TOPIC_NAME);
    t->n_partitions = (uint32_t)c->n_groups;
    t->replication = (uint32_t)c->groups[0]->n_nodes;
    t->created_index = index;
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        place_partition(m, t, i, METADATA_COORDINATOR_GROUP_FIRST + i, c->groups[i]);
    }
    int rv = link_coordinators(m, item);
    metadata_expect_replicas(m, t, 0);
    return rv;
}

/* ---- alter ------------------------------------------------------------------------------------------------------- */

struct topic_item *metadata_topic_of(const struct metadata_fsm *m, const ProtobufCBinaryData *bytes,
                                     struct metadata_reply *reply)
{
    struct topic_item *item = NULL;
    struct uuid id;
    if (metadata_uuid(bytes, &id)) {
        HASH_FIND(by_id, m->topics_by_id, &id, sizeof id, item);
    }
    if (item == NULL) {
        metadata_refuse(reply, ERR_UNKNOWN_TOPIC, "no topic has this id");
    }
    return item;
}

static bool partitions_fit(const struct metadata_fsm *m, const struct metadata_topic *t,
                           const Cairn__Command__CreatePartitions *c, struct metadata_reply *reply)
{
    reply->error = metadata_check_growth(t, reply->text);
    if (reply->error != 0) {
        return false;
    }
    if (c->first != t->n_partitions) {
        metadata_refuse(reply, ERR_INVALID_PARTITIONS, "the topic has %u partitions now, not %u", t->n_partitions, c->first);
        return false;
    }
    if (c->n_partitions == 0 || c->n_partitions > METADATA_PARTITIONS_MAX - t->n_partitions) {
        metadata_refuse(reply, ERR_INVALID_PARTITIONS, "a topic has 1 to %u partitions", METADATA_PARTITIONS_MAX);
        return false;
    }
    for (size_t i = 0; i < c->n_partitions; i++) {
        if (!placement_fits(m, c->partitions[i], t->replication, reply)) {
            return false;
        }
    }
    if (c->hold != NULL) {
        reply->error = partition_hold_check(m, t, t->n_partitions + (uint32_t)c->n_partitions, c->hold, reply->text);
    }
    return reply->error == 0;
}

int metadata_apply_create_partitions(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                     uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Command__CreatePartitions *c = command->create_partitions;
    struct topic_item *item = metadata_topic_of(m, &c->topic_id, reply);
    struct metadata_partition *partitions;
    struct metadata_topic *t;

    if (item == NULL || !partitions_fit(m, &item->topic, c, reply)) {
        return 0;
    }
    t = &item->topic;
    if (c->hold != NULL && partition_hold_begin(t, c->hold, index) != 0) {
        return ERR_NOMEM;
    }
    partitions = calloc(t->n_partitions + c->n_partitions, sizeof *partitions);
    if (partitions == NULL) {
        return ERR_NOMEM;
    }
    metadata_topic_changing(m, t);
    memcpy(partitions, t->partitions, t->n_partitions * sizeof *partitions);
    free(t->partitions);
    t->partitions = partitions;
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        find_group(m, partitions[i].group)->partition = &partitions[i]; /* the array was reallocated */
    }
    for (size_t i = 0; i < c->n_partitions; i++) {
        place_partition(m, t, t->n_partitions, m->group_next++, c->partitions[i]);
        t->n_partitions++;
        m->n_partitions++;
        if (link_group(m, &partitions[t->n_partitions - 1]) != 0) {
            return ERR_NOMEM;
        }
    }
    metadata_topic_changed(m, t);
    metadata_mirror_topic_changed(m, t, index);
    reply->topic_id = t->id;
    if (m->cluster_version < ADDED_PARTITIONS_VERSION || topic_follows(&t->mirroring)) {
        return 0; /* a mirror imports the offsets of its source */
    }
    struct partition_addition added = {t->id, index, t->n_partitions - (uint32_t)c->n_partitions, t->n_partitions};
    return partition_additions_append(m, &added);
}

/* How many configs the command adds. For older command versions, configs that are only changed or unset count too, as
 * older nodes do it. */
static size_t configs_added(const struct metadata_topic *t, const Cairn__Command__AlterTopic *c, uint32_t version)
{
    size_t n = 0;
    for (size_t i = 0; i < c->n_set; i++) {
        n += version < METADATA_CONFIGS_TRUSTED_VERSION ||
             (c->set[i]->value[0] != '\0' && metadata_topic_config_set(t, c->set[i]->key) == NULL);
    }
    return n;
}

int metadata_apply_alter_topic(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                               struct metadata_reply *reply)
{
    const Cairn__Command__AlterTopic *c = command->alter_topic;
    struct topic_item *item = metadata_topic_of(m, &c->topic_id, reply);
    if (item == NULL) {
        return 0;
    }
    if (item->topic.n_configs + configs_added(&item->topic, c, command->version) > METADATA_CONFIGS_MAX) {
        metadata_refuse(reply, ERR_INVALID_CONFIG, "a topic has at most %d configs", METADATA_CONFIGS_MAX);
        return 0;
    }
    for (size_t i = 0; i < c->n_set; i++) {
        if (c->set[i]->value[0] != '\0' && !configs_fit(&c->set[i], 1, command->version, reply)) {
            return 0;
        }
    }
    if (!metadata_tier_accepts(m, &item->topic, c->set, c->n_set, reply)) {
        return 0;
    }
    struct deletion_limits old = deletion_delay_changing(&item->topic, command);
    for (size_t i = 0; i < c->n_set; i++) {
        if (c->set[i]->value[0] == '\0') {
            unset_config(&item->topic, c->set[i]->key);
        } else if (set_config(&item->topic, c->set[i]->key, c->set[i]->value) != 0) {
            return ERR_NOMEM;
        }
    }
    take_origin(m, &item->topic, &c->origin_id);
    metadata_topic_reconfigured(m, &item->topic);
    deletion_delay_changed(&item->topic, command, &old);
    metadata_changes_add_topic(m, &item->topic);
    return 0;
}

/* ---- for snapshots ----------------------------------------------------------------------------------------------- */

int metadata_restore_configs(struct metadata_topic *t, Cairn__Command__Setting *const *configs, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        int rv = set_config(t, configs[i]->key, configs[i]->value);
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

int metadata_restore_topic(struct metadata_fsm *m, struct topic_item *item, bool coordinators)
{
    int rv;
    if (coordinators) {
        return link_coordinators(m, item);
    }
    if (item->topic.deleted_ms != 0) {
        item->topic.cluster = m;
        topic_rules_derive(&item->topic);
        rv = metadata_link_restorable(m, item);
        return rv != 0 ? rv : link_groups(m, item);
    }
    rv = link_topic(m, item);
    if (item->likeness == NULL) { /* it came into no table */
        metadata_topic_free(item);
    }
    return rv;
}
