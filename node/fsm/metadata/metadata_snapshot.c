/* The cluster's metadata as items (proto/native/state.proto): a head, the configs that it has no room for, the nodes,
 * the mirrors, each topic with its partitions behind it, the coordinators in the same way, the ids of deleted topics, the schema
 * registry, users with their rights, and the console's sessions. metadata_snapshot_load.c reads them. */
#include <stdlib.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/partition_additions.h"
#include "node/fsm/metadata/name_history.h"
#include "proto/native/state.pb-c.h"

typedef Cairn__State__MetadataItem Item;

static ProtobufCBinaryData uuid_bytes(const struct uuid *id)
{
    return (ProtobufCBinaryData){sizeof id->bytes, (uint8_t *)(uintptr_t)id->bytes};
}

/* @settings and @pointers have room for @n. */
static void point_at_settings(const struct metadata_setting *from, uint32_t n, Cairn__Command__Setting *settings,
                              Cairn__Command__Setting **pointers)
{
    for (uint32_t i = 0; i < n; i++) {
        cairn__command__setting__init(&settings[i]);
        settings[i].key = from[i].key;
        settings[i].value = from[i].value;
        pointers[i] = &settings[i];
    }
}

/* It has as many configs as older versions allow, which know no other place for them. *@rest gets the next one. */
static int put_head(const struct metadata_fsm *m, struct snapshot *s, const struct metadata_setting **rest)
{
    Item item = CAIRN__STATE__METADATA_ITEM__INIT;
    Cairn__State__MetadataHead head = CAIRN__STATE__METADATA_HEAD__INIT;
    struct metadata_backup_message backup;
    struct metadata_erasure_message erasure;
    Cairn__Command__Setting configs[CLUSTER_CONFIG_OLD_SET_MAX];
    Cairn__Command__Setting *pointers[CLUSTER_CONFIG_OLD_SET_MAX];
    Cairn__State__MetadataTombstone *tombstones = calloc(m->n_tombstones + 1, sizeof *tombstones);
    int rv = ERR_NOMEM;

    *rest = cluster_config_first(m);
    for (; *rest != NULL && head.n_configs < CLUSTER_CONFIG_OLD_SET_MAX; *rest = cluster_config_next(*rest)) {
        point_at_settings(*rest, 1, &configs[head.n_configs], &pointers[head.n_configs]);
        head.n_configs++;
    }
    head.configs = pointers;
    head.tombstones = calloc(m->n_tombstones + 1, sizeof head.tombstones[0]);
    Cairn__State__PartitionAddition *additions = calloc(m->n_additions + 1, sizeof *additions);
    head.additions = (Cairn__State__PartitionAddition **)calloc(m->n_additions + 1, sizeof *head.additions);
    if (tombstones == NULL || head.tombstones == NULL || additions == NULL || head.additions == NULL) {
        goto out;
    }
    for (uint32_t i = 0; i < m->n_additions; i++) {
        cairn__state__partition_addition__init(&additions[i]);
        additions[i].topic_id = uuid_bytes(&m->additions[i].topic);
        additions[i].index = m->additions[i].index;
        additions[i].begin = m->additions[i].begin;
        additions[i].end = m->additions[i].end;
        head.additions[head.n_additions++] = &additions[i];
    }
    for (uint32_t i = 0; i < m->n_tombstones; i++) {
        cairn__state__metadata_tombstone__init(&tombstones[i]);
        tombstones[i].node = m->tombstones[i].node;
        tombstones[i].disk_id = uuid_bytes(&m->tombstones[i].disk_id);
        head.tombstones[head.n_tombstones++] = &tombstones[i];
    }
    head.version = METADATA_STATE_VERSION;
    head.cluster_id = uuid_bytes(&m->cluster_id);
    head.index = m->index;
    head.revision = m->revision;
    head.replica_next = m->replica_next;
    head.group_next = m->group_next;
    head.producer_id_next = m->producer_id_next;
    head.producer_id_low_end = m->producer_id_low_end;
    head.cluster_version = m->cluster_version;
    head.founding = m->founding;
    head.backup = metadata_backup_encode(&m->backup, &backup);
    head.erasure = metadata_erasure_encode(&m->erasure, &erasure);
    item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_HEAD;
    item.head = &head;
    rv = snapshot_put(s, &item.base);
out:
    free((void *)head.additions);
    free(additions);
    free(head.tombstones);
    free(tombstones);
    return rv;
}

static int put_node(const struct metadata_node *n, struct snapshot *s)
{
    Item item = CAIRN__STATE__METADATA_ITEM__INIT;
    Cairn__State__MetadataNode node = CAIRN__STATE__METADATA_NODE__INIT;
    Cairn__Command__RegisterNode registration = CAIRN__COMMAND__REGISTER_NODE__INIT;
    Cairn__Command__Setting listeners[METADATA_LISTENERS_MAX];
    Cairn__Command__Setting *pointers[METADATA_LISTENERS_MAX];

    point_at_settings(n->listeners, n->n_listeners, listeners, pointers);
    registration.node = n->node;
    registration.disk_id = uuid_bytes(&n->disk_id);
    registration.peer_address = (char *)(uintptr_t)n->peer_address;
    registration.http_address = (char *)(uintptr_t)n->http_address;
    registration.rack = (char *)(uintptr_t)n->rack;
    registration.version_max = n->version_max;
    registration.listeners = pointers;
    registration.n_listeners = n->n_listeners;
    node.node = &registration;
    node.metadata_replica = n->metadata_replica;
    node.founder = n->founder;
    node.told = n->told;
    node.drained = n->drained;
    registration.new_logs = n->new_logs;
    node.leaving = n->leaving;
    node.replacing = n->replacing;
    node.missing_ms = n->missing_ms;
    node.is_substitute = n->is_substitute;
    item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_NODE;
    item.node = &node;
    return snapshot_put(s, &item.base);
}

static int put_topic(const struct metadata_topic *t, bool coordinators, struct snapshot *s)
{
    Item item = CAIRN__STATE__METADATA_ITEM__INIT;
    Cairn__State__MetadataTopic topic = CAIRN__STATE__METADATA_TOPIC__INIT;
    Cairn__Command__DeletionDelay delay;
    Cairn__Native__MirroredTopic mirrored;
    Cairn__Command__Setting configs[METADATA_CONFIGS_MAX];
    Cairn__Command__Setting *pointers[METADATA_CONFIGS_MAX];

    point_at_settings(t->configs, t->n_configs, configs, pointers);
    topic.name = (char *)(uintptr_t)t->name;
    topic.topic_id = uuid_bytes(&t->id);
    topic.partitions = t->n_partitions;
    topic.replication = t->replication;
    topic.default_replicas = t->default_replicas;
    topic.created_index = t->created_index;
    topic.configs = pointers;
    topic.n_configs = t->n_configs;
    topic.coordinators = coordinators;
    topic.restored_by = t->restored_by;
    if (!uuid_is_nil(&t->origin_id)) {
        topic.origin_id = uuid_bytes(&t->origin_id);
    }
    topic.tier_epoch = t->tiering.epoch;
    topic.was_compacted = t->tiering.was_compacted;
    topic.deleted_ms = t->deleted_ms;
    topic.erased_keys = t->erased_keys;
    topic.hold = t->hold;
    topic.delay = deletion_delay_encode(&t->delay, &delay);
    topic.mirrored = metadata_mirroring_encode(&t->mirroring, &mirrored);
    item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_TOPIC;
    item.topic = &topic;
    return snapshot_put(s, &item.base);
}

static int put_partition(const struct metadata_partition *p, struct snapshot *s)
{
    Item item = CAIRN__STATE__METADATA_ITEM__INIT;
    Cairn__State__MetadataPartition partition = CAIRN__STATE__METADATA_PARTITION__INIT;
    Cairn__State__MetadataReplica replicas[METADATA_LISTED_MAX];
    Cairn__State__MetadataReplica *pointers[METADATA_LISTED_MAX];

    for (uint32_t i = 0; i < p->n_replicas; i++) {
        cairn__state__metadata_replica__init(&replicas[i]);
        replicas[i].replica = p->replicas[i].replica;
        replicas[i].node = p->replicas[i].node;
        replicas[i].disk_id = uuid_bytes(&p->replicas[i].disk_id);
        replicas[i].founder = p->replicas[i].founder;
        replicas[i].adding = p->replicas[i].adding;
        replicas[i].removing = p->replicas[i].removing;
        replicas[i].returning = p->replicas[i].returning;
        replicas[i].renew = p->replicas[i].renew;
        replicas[i].wanted_shard = p->replicas[i].wanted_shard;
        replicas[i].founded_as = p->replicas[i].founded_as;
        pointers[i] = &replicas[i];
    }
    partition.group = p->group;
    partition.preferred_node = p->preferred_node;
    partition.revision = p->revision;
    partition.moves = p->moves;
    partition.automatic = p->automatic;
    partition.lost = p->lost;
    partition.replicas = pointers;
    partition.n_replicas = p->n_replicas;
    item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_PARTITION;
    item.partition = &partition;
    return snapshot_put(s, &item.base);
}

static int put_deleted(const struct deleted_topic *del, struct snapshot *s)
{
    Item item = CAIRN__STATE__METADATA_ITEM__INIT;
    item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_DELETED_TOPIC;
    item.deleted_topic = uuid_bytes(&del->id);
    item.deleted_topic_name = (char *)(uintptr_t)del->name;
    return snapshot_put(s, &item.base);
}

static int put_name_change(const struct name_change *from, struct snapshot *s)
{
    Item item = CAIRN__STATE__METADATA_ITEM__INIT;
    Cairn__State__NameChange change = CAIRN__STATE__NAME_CHANGE__INIT;

    change.index = from->index;
    change.topic_id = uuid_bytes(&from->topic);
    change.released = from->released;
    change.replaced_index = from->replaced_index;
    change.time_ms = from->time_ms;
    change.latest_ms = from->latest_ms;
    if (!uuid_is_nil(&from->origin_id)) {
        change.origin_id = uuid_bytes(&from->origin_id);
    }
    change.name = (char *)(uintptr_t)from->name;
    item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_NAME_CHANGE;
    item.name_change = &change;
    return snapshot_put(s, &item.base);
}

static int put_config(const struct metadata_setting *from, struct snapshot *s)
{
    Item item = CAIRN__STATE__METADATA_ITEM__INIT;
    Cairn__Command__Setting setting;

    item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_CONFIG;
    point_at_settings(from, 1, &setting, &item.config);
    return snapshot_put(s, &item.base);
}

enum {
    STEP_HEAD,
    STEP_CONFIGS,
    STEP_NODES,
    STEP_RESTORE_JOB,
    STEP_MIRRORS,
    STEP_TOPICS,
    STEP_COORDINATORS,
    STEP_DELETED,
    STEP_NAMES,
    STEP_REGISTRY,
    STEP_KEYS,
    STEP_ACCESS,
    STEP_SESSIONS,
    STEP_ERASURE,
    STEP_END
};

static void go_to(struct snapshot *s, int step, const void *at)
{
    s->step = step;
    s->at = at;
    s->i = 0;
}

/* The topic itself, then its partitions: s->i of these items were put. True: that was the last one. */
static int encode_topic(const struct metadata_topic *t, bool coordinators, struct snapshot *s, bool *last)
{
    int rv = s->i == 0 ? put_topic(t, coordinators, s) : put_partition(&t->partitions[s->i - 1], s);
    s->i += rv == 0;
    *last = rv == 0 && s->i == t->n_partitions + 1;
    return rv;
}

static int encode(const void *fsm, struct snapshot *s)
{
    const struct metadata_fsm *m = fsm;
    bool last = false;
    int rv = 0;

    switch (s->step) {
    case STEP_HEAD: {
        const struct metadata_setting *rest;
        rv = put_head(m, s, &rest);
        if (rv == 0) {
            go_to(s, STEP_CONFIGS, rest);
        }
        return rv;
    }
    case STEP_CONFIGS:
        if (s->at == NULL) {
            go_to(s, STEP_NODES, NULL);
            return 0;
        }
        rv = put_config(s->at, s);
        if (rv == 0) {
            s->at = cluster_config_next(s->at);
        }
        return rv;
    case STEP_NODES:
        if (s->i == m->n_nodes) {
            go_to(s, STEP_RESTORE_JOB, NULL);
            return 0;
        }
        rv = put_node(m->nodes[s->i], s);
        s->i += rv == 0;
        return rv;
    case STEP_RESTORE_JOB:
        rv = restore_job_put(m, s, &last);
        if (last) {
            go_to(s, STEP_MIRRORS, NULL);
        }
        return rv;
    case STEP_MIRRORS:
        if (s->i == m->n_mirrors) {
            go_to(s, STEP_TOPICS, m->topics.next);
            return 0;
        }
        rv = metadata_mirror_encode(m->mirrors[s->i], s);
        s->i += rv == 0;
        return rv;
    case STEP_TOPICS: {
        struct list *link = (struct list *)(uintptr_t)s->at;
        if (link == &m->topics) {
            go_to(s, STEP_TOPICS, m->restorable.next);
            return 0;
        }
        if (link == &m->restorable) {
            go_to(s, STEP_COORDINATORS, NULL);
            return 0;
        }
        rv = encode_topic(list_entry(link, struct metadata_topic, link), false, s, &last);
        if (last) {
            go_to(s, STEP_TOPICS, link->next);
        }
        return rv;
    }
    case STEP_COORDINATORS:
        if (m->coordinators != NULL) {
            rv = encode_topic(&m->coordinators->topic, true, s, &last);
        }
        if (m->coordinators == NULL || last) {
            go_to(s, STEP_DELETED, m->deleted);
        }
        return rv;
    case STEP_DELETED: {
        const struct deleted_topic *del = s->at;
        if (del == NULL) {
            go_to(s, STEP_NAMES, name_history_after(m, NULL));
            return 0;
        }
        rv = put_deleted(del, s);
        if (rv == 0) {
            s->at = del->hh.next;
        }
        return rv;
    }
    case STEP_NAMES:
        if (s->at == NULL) {
            go_to(s, STEP_REGISTRY, NULL);
            return 0;
        }
        rv = put_name_change(s->at, s);
        if (rv == 0) {
            s->at = name_history_after(m, s->at);
        }
        return rv;
    case STEP_REGISTRY:
        rv = registry_encode(&m->registry, s, &last);
        if (last) {
            go_to(s, STEP_KEYS, NULL);
        }
        return rv;
    case STEP_KEYS:
        rv = registry_keys_encode(&m->registry.keys, s, &last);
        if (last) {
            go_to(s, STEP_ACCESS, NULL);
        }
        return rv;
    case STEP_ACCESS:
        rv = access_encode(&m->access, s, &last);
        if (last) {
            go_to(s, STEP_SESSIONS, NULL);
        }
        return rv;
    case STEP_SESSIONS:
        rv = session_table_encode(&m->sessions, s, &last);
        if (last) {
            go_to(s, STEP_ERASURE, NULL);
        }
        return rv;
    case STEP_ERASURE:
        if (s->i == m->erasure.n_results) {
            go_to(s, STEP_END, NULL);
            return 0;
        }
        rv = erasure_results_put(m->erasure.results[s->i], s);
        s->i += rv == 0;
        return rv;
    default:
        return snapshot_end(s);
    }
}

/* ---- the table -------------------------------------------------------------------------------------------------- */

static void *new_fsm(void)
{
    return metadata_fsm_new();
}

static void free_fsm(void *fsm)
{
    metadata_fsm_free(fsm);
}

static int apply(void *fsm, const struct entry *entry)
{
    struct metadata_reply reply;
    return metadata_fsm_apply(fsm, entry, &reply);
}

static uint32_t digest(const void *fsm)
{
    return metadata_fsm_digest(fsm);
}

const struct fsm_kind metadata_fsm_kind = {
    .name = "metadata",
    .new = new_fsm,
    .free = free_fsm,
    .apply = apply,
    .digest = digest,
    .encode = encode,
    .restore_item = metadata_restore_item,
};
