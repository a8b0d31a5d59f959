/* Rebuilds the metadata from the items that metadata_snapshot.c writes. They come from a disk or a peer, so each is
 * validated. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/partition_additions.h"
#include "node/fsm/metadata/restore_erasures.h"
#include "proto/native/merge.h"
#include "proto/native/state.pb-c.h"

static bool get_uuid(const ProtobufCBinaryData *bytes, struct uuid *out)
{
    if (bytes->len != sizeof out->bytes) {
        return false;
    }
    memcpy(out->bytes, bytes->data, sizeof out->bytes);
    return true;
}

static int take_head(struct metadata_fsm *m, const Cairn__State__MetadataHead *head)
{
    if (head->version > METADATA_STATE_VERSION) {
        return ERR_VERSION;
    }
    if (head->version == 0 || !get_uuid(&head->cluster_id, &m->cluster_id) || head->replica_next < METADATA_ID_FIRST ||
        head->group_next < METADATA_ID_FIRST || head->producer_id_next < 1) {
        return ERR_MALFORMED;
    }
    m->index = head->index;
    m->revision = head->revision;
    m->access_index = head->revision;
    m->replica_next = head->replica_next;
    m->group_next = head->group_next;
    m->producer_id_next = head->producer_id_next;
    m->producer_id_low_end = head->producer_id_low_end;
    m->cluster_version = head->cluster_version;
    m->founding = head->founding;
    if (!metadata_backup_restore(&m->backup, head->backup) ||
        metadata_erasure_restore(&m->erasure, head->erasure) != 0) {
        return ERR_MALFORMED;
    }
    for (size_t i = 0; i < head->n_tombstones; i++) {
        struct uuid disk_id;
        int rv = get_uuid(&head->tombstones[i]->disk_id, &disk_id)
                     ? metadata_add_tombstone(m, head->tombstones[i]->node, &disk_id)
                     : ERR_MALFORMED;
        if (rv != 0) {
            return rv;
        }
    }
    for (size_t i = 0; i < head->n_additions; i++) {
        const Cairn__State__PartitionAddition *from = head->additions[i];
        struct partition_addition added = {.index = from->index, .begin = from->begin, .end = from->end};
        if (!get_uuid(&from->topic_id, &added.topic) || added.begin >= added.end ||
            added.end > METADATA_PARTITIONS_MAX) {
            return ERR_MALFORMED;
        }
        if (partition_additions_append(m, &added) != 0) {
            return ERR_NOMEM;
        }
    }
    m->configs.recent_after = m->revision;
    return cluster_configs_change(m, head->configs, head->n_configs, m->revision);
}

static int take_node(struct metadata_fsm *m, const Cairn__State__MetadataNode *from)
{
    struct metadata_reply reply = {0};
    struct metadata_node *n;
    int rv;

    if (from->node == NULL || metadata_find_node(m, from->node->node) != NULL) {
        return ERR_MALFORMED;
    }
    rv = metadata_add_node(m, from->node, from->founder, &reply);
    if (rv != 0 || reply.error != 0) {
        return rv != 0 ? rv : ERR_MALFORMED;
    }
    n = metadata_find_node(m, from->node->node);
    n->metadata_replica = from->metadata_replica;
    n->told = from->told;
    n->drained = from->drained;
    n->new_logs = from->node->new_logs;
    n->leaving = from->leaving;
    n->replacing = from->replacing;
    n->missing_ms = from->missing_ms;
    n->is_substitute = from->is_substitute;
    return 0;
}

static bool is_listed(const struct metadata_fsm *m, const struct uuid *id, const Cairn__State__MetadataTopic *from)
{
    return metadata_fsm_topic(m, id) != NULL || metadata_fsm_restorable_topic(m, id) != NULL ||
           (from->deleted_ms == 0 && metadata_fsm_topic_named(m, from->name) != NULL);
}

static int take_topic(struct metadata_fsm *m, const Cairn__State__MetadataTopic *from)
{
    uint32_t partitions_max = from->coordinators ? METADATA_COORDINATORS_MAX : METADATA_PARTITIONS_MAX;
    struct topic_item *item;
    struct metadata_topic *t;

    if (m->restoring.topic != NULL || from->partitions == 0 || from->partitions > partitions_max ||
        strlen(from->name) > METADATA_NAME_MAX || from->n_configs > METADATA_CONFIGS_MAX || from->replication == 0 ||
        from->replication > METADATA_REPLICAS_MAX || from->default_replicas > METADATA_REPLICAS_MAX) {
        return ERR_MALFORMED;
    }
    item = calloc(1, sizeof *item);
    if (item == NULL) {
        return ERR_NOMEM;
    }
    m->restoring.topic = item; /* from here on it is freed with the state machine */
    m->restoring.coordinators = from->coordinators;
    t = &item->topic;
    list_init(&t->link);
    t->partitions = calloc(from->partitions, sizeof *t->partitions);
    t->erased_keys = from->erased_keys != NULL ? message_copy(from->erased_keys) : NULL;
    if (t->partitions == NULL || (from->erased_keys != NULL && t->erased_keys == NULL)) {
        return ERR_NOMEM;
    }
    if (from->hold != NULL && (from->hold->first == 0 || from->hold->first >= from->partitions)) {
        return ERR_MALFORMED;
    }
    t->hold = from->hold != NULL ? message_copy(from->hold) : NULL;
    if (from->hold != NULL && t->hold == NULL) {
        return ERR_NOMEM;
    }
    if (!get_uuid(&from->topic_id, &t->id) ||
        (from->coordinators ? m->coordinators != NULL || from->deleted_ms != 0 : is_listed(m, &t->id, from))) {
        return ERR_MALFORMED;
    }
    if (from->mirrored != NULL && metadata_mirroring_restore(m, &t->mirroring, from->mirrored) != 0) {
        return ERR_MALFORMED;
    }
    snprintf(t->name, sizeof t->name, "%s", from->name);
    t->replication = from->replication;
    t->default_replicas = from->default_replicas;
    t->created_index = from->created_index;
    t->restored_by = from->restored_by;
    (void)get_uuid(&from->origin_id, &t->origin_id);
    t->tiering.epoch = from->tier_epoch;
    t->tiering.was_compacted = from->was_compacted;
    t->deleted_ms = from->deleted_ms;
    m->restoring.n_partitions = from->partitions;
    if (deletion_delay_restore(&t->delay, from->delay) != 0) {
        return ERR_MALFORMED;
    }
    return from->coordinators ? 0 : metadata_restore_configs(t, from->configs, from->n_configs);
}

static int take_partition(struct metadata_fsm *m, const Cairn__State__MetadataPartition *from)
{
    struct topic_item *item = m->restoring.topic;
    struct metadata_partition *p;

    if (item == NULL || from->n_replicas == 0 || from->n_replicas > METADATA_LISTED_MAX ||
        metadata_find_partition(m, from->group) != NULL) {
        return ERR_MALFORMED;
    }
    p = &item->topic.partitions[item->topic.n_partitions];
    p->topic = &item->topic;
    p->partition = item->topic.n_partitions;
    p->group = from->group;
    p->preferred_node = from->preferred_node;
    p->revision = from->revision;
    p->moves = from->moves;
    p->automatic = from->automatic;
    p->lost = from->lost;
    for (size_t i = 0; i < from->n_replicas; i++) {
        struct metadata_replica *r = &p->replicas[p->n_replicas++];
        r->replica = from->replicas[i]->replica;
        r->node = from->replicas[i]->node;
        r->founder = from->replicas[i]->founder;
        r->adding = from->replicas[i]->adding;
        r->removing = from->replicas[i]->removing;
        r->returning = from->replicas[i]->returning;
        r->renew = from->replicas[i]->renew;
        r->wanted_shard = (uint8_t)from->replicas[i]->wanted_shard;
        r->founded_as = from->replicas[i]->founded_as;
        if (!get_uuid(&from->replicas[i]->disk_id, &r->disk_id)) {
            return ERR_MALFORMED;
        }
    }
    item->topic.n_partitions++;
    if (item->topic.n_partitions < m->restoring.n_partitions) {
        return 0;
    }
    m->restoring.topic = NULL;
    return metadata_restore_topic(m, item, m->restoring.coordinators);
}

static int take_deleted(struct metadata_fsm *m, const ProtobufCBinaryData *bytes, const char *name)
{
    struct uuid id;
    if (!get_uuid(bytes, &id) || metadata_fsm_topic_deleted(m, &id) || strlen(name) > METADATA_NAME_MAX) {
        return ERR_MALFORMED;
    }
    return metadata_remember_deleted(m, &id, name);
}

static int take_name_change(struct metadata_fsm *m, const Cairn__State__NameChange *from)
{
    struct name_change change = {.index = from->index,
                                 .released = from->released,
                                 .replaced_index = from->replaced_index,
                                 .name = from->name,
                                 .time_ms = from->time_ms,
                                 .latest_ms = from->latest_ms};
    const struct name_change *last = name_history_before(m, NULL);
    bool replaces_last = last != NULL && last->index == from->index && last->released && !from->released;

    if (!get_uuid(&from->topic_id, &change.topic) || strlen(from->name) > METADATA_NAME_MAX ||
        (from->index <= name_history_index(m) && !replaces_last) || from->replaced_index > from->index) {
        return ERR_MALFORMED;
    }
    (void)get_uuid(&from->origin_id, &change.origin_id);
    return name_history_append(m, &change);
}

static int take_access(struct metadata_fsm *m, const Cairn__Native__AccessChange *change)
{
    struct metadata_reply reply = {0};
    int rv = access_apply(&m->access, change, &reply.value, reply.text);
    return rv == 0 || rv == ERR_NOMEM ? rv : ERR_MALFORMED;
}

int metadata_restore_item(void *fsm, struct restore *r, const uint8_t *bytes, size_t size)
{
    struct metadata_fsm *m = fsm;
    Cairn__State__MetadataItem *item;
    int rv;

    if (bytes == NULL) {
        return r->items > 0 && m->restoring.topic == NULL ? 0 : ERR_MALFORMED;
    }
    item = cairn__state__metadata_item__unpack(NULL, size, bytes);
    if (item == NULL) {
        return ERR_MALFORMED;
    }
    if ((r->items == 0) != (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_HEAD)) {
        rv = ERR_MALFORMED;
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_HEAD) {
        rv = take_head(m, item->head);
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_CONFIG) {
        rv = cluster_configs_change(m, &item->config, 1, m->revision);
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_NODE) {
        rv = take_node(m, item->node);
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_RESTORE_JOB) {
        rv = restore_job_take(m, item->restore_job);
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_RESTORE_UNDO) {
        rv = m->restore_job != NULL ? restore_undo_add(m, item->restore_undo) : ERR_MALFORMED;
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_RESTORE_KEYS) {
        rv = restore_erasures_add_keys(m->restore_job, item->restore_keys);
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_MIRROR) {
        rv = metadata_mirror_restore(m, item->mirror);
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_TOPIC) {
        rv = take_topic(m, item->topic);
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_PARTITION) {
        rv = take_partition(m, item->partition);
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_DELETED_TOPIC) {
        rv = take_deleted(m, &item->deleted_topic, item->deleted_topic_name);
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_NAME_CHANGE) {
        rv = take_name_change(m, item->name_change);
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_REGISTRY_HEAD ||
               item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_REGISTRY_SCHEMA ||
               item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_REGISTRY_KEY ||
               item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_REGISTRY_SUBJECT) {
        rv = registry_restore(&m->registry, item);
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_ACCESS) {
        rv = take_access(m, item->access);
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_SESSION) {
        rv = session_table_add(&m->sessions, item->session, 0);
        rv = rv == ERR_INVALID ? ERR_MALFORMED : rv;
    } else if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_ERASURE_RESULT) {
        rv = erasure_results_add(&m->erasure, item->erasure_result);
    } else {
        rv = ERR_VERSION;
    }
    cairn__state__metadata_item__free_unpacked(item, NULL);
    return rv;
}
