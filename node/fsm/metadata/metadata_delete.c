/* Deleting topics. A deleted topic first becomes restorable: it leaves the tables by which clients find topics, but
 * keeps its ids and its groups, which are replicated and repaired like any others. Purging it ends that. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "proto/base/mutant.h"

const struct list *metadata_fsm_restorable_topics(const struct metadata_fsm *m)
{
    return &m->restorable;
}

uint32_t metadata_fsm_restorable_partitions(const struct metadata_fsm *m)
{
    return m->n_restorable_partitions;
}

static struct topic_item *find_restorable(const struct metadata_fsm *m, const struct uuid *id)
{
    struct topic_item *item;

    HASH_FIND(by_id, m->restorable_by_id, id, sizeof *id, item);
    return item;
}

const struct metadata_topic *metadata_fsm_restorable_topic(const struct metadata_fsm *m, const struct uuid *id)
{
    const struct topic_item *item = find_restorable(m, id);

    return item == NULL ? NULL : &item->topic;
}

bool metadata_fsm_group_restorable(const struct metadata_fsm *m, uint64_t group)
{
    const struct metadata_partition *p = metadata_find_partition(m, group);

    return p != NULL && p->topic->deleted_ms != 0;
}

int metadata_link_restorable(struct metadata_fsm *m, struct topic_item *item)
{
    HASH_ADD(by_id, m->restorable_by_id, topic.id, sizeof item->topic.id, item);
    list_push_back(&m->restorable, &item->topic.link);
    m->n_restorable_partitions += item->topic.n_partitions;
    metadata_changes_add_topic(m, &item->topic);
    return item->by_id.tbl == NULL ? ERR_NOMEM : 0;
}

static void unlink_restorable(struct metadata_fsm *m, struct topic_item *item)
{
    HASH_DELETE(by_id, m->restorable_by_id, item);
    list_remove(&item->topic.link);
    m->n_restorable_partitions -= item->topic.n_partitions;
}

void metadata_unlink_topic(struct metadata_fsm *m, struct topic_item *item)
{
    HASH_DELETE(by_id, m->topics_by_id, item);
    HASH_DELETE(by_name, m->topics_by_name, item);
    HASH_DELETE(by_likeness, m->topics_by_likeness, item);
    list_remove(&item->topic.link);
    m->n_partitions -= item->topic.n_partitions;
    metadata_topic_changing(m, &item->topic);
    free(item->likeness);
    item->likeness = NULL;
}

int metadata_remember_deleted(struct metadata_fsm *m, const struct uuid *id, const char *name)
{
    size_t size = strlen(name) + 1;
    struct deleted_topic *del = calloc(1, sizeof *del + size);

    if (del == NULL) {
        return ERR_NOMEM;
    }
    del->id = *id;
    memcpy(del->name, name, size);
    HASH_ADD(hh, m->deleted, id, sizeof del->id, del);
    if (del->hh.tbl == NULL) {
        free(del);
        return ERR_NOMEM;
    }
    return 0;
}

/* Frees @item, which is in no table of topics. */
static int purge(struct metadata_fsm *m, struct topic_item *item)
{
    const struct metadata_topic *t = &item->topic;
    int rv = metadata_remember_deleted(m, &t->id, metadata_fsm_version(m) >= OFFSETS_TOPIC_VERSION ? t->name : "");

    for (uint32_t i = 0; i < t->n_partitions; i++) {
        metadata_unlink_group(m, t->partitions[i].group);
    }
    metadata_changes_add_topic(m, t);
    metadata_erasure_note_purge(m);
    metadata_topic_free(item);
    return rv;
}

int metadata_purge_restored_topics(struct metadata_fsm *m, uint64_t job)
{
    int rv = 0;

    list_for_each_safe (pos, &m->topics) {
        struct topic_item *item = list_entry(pos, struct topic_item, topic.link);
        if (item->topic.restored_by == job && rv == 0) {
            metadata_unlink_topic(m, item);
            rv = purge(m, item);
        }
    }
    return rv;
}

int metadata_check_deletion(const struct metadata_topic *t, char *text)
{
    if (t->cluster != NULL && restore_job_has_topic(t->cluster, t)) {
        snprintf(text, ERRMSG_SIZE,
                 "topic \"%.120s\" is being restored: run \"cairn restore finish\" or \"cairn restore cancel\" first",
                 t->name);
        return ERR_REFUSED;
    }
    if (!t->rules.deletion_protected) {
        return 0;
    }
    snprintf(text, ERRMSG_SIZE,
             "topic \"%.150s\" is protected: to delete it or its records, set deletion.protection=false", t->name);
    return ERR_REFUSED;
}

/* @deleted_ms 0: it is purged at once. */
static int delete_topic(struct metadata_fsm *m, struct topic_item *item, int64_t deleted_ms, uint64_t index)
{
    if (metadata_mirror_topic_deleted(m, &item->topic, index) != 0 ||
        name_history_note(m, &item->topic, NAME_DELETED, index) != 0) {
        return ERR_NOMEM;
    }
    metadata_unlink_topic(m, item);
    if (deleted_ms == 0 || topic_follows(&item->topic.mirroring)) { /* its mirror copies it again */
        return purge(m, item);
    }
    if (item->topic.mirroring.state != MIRROR_PROMOTED || metadata_fsm_version(m) < MIRROR_UNDELETE_VERSION) {
        topic_leave_mirror(&item->topic.mirroring);
    }
    item->topic.deleted_ms = deleted_ms;
    return metadata_link_restorable(m, item);
}

int metadata_apply_delete_topic(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                                struct metadata_reply *reply)
{
    const Cairn__Command__DeleteTopic *c = command->delete_topic;
    struct topic_item *item = metadata_topic_of(m, &c->topic_id, reply);

    if (item == NULL) {
        return 0;
    }
    if (metadata_fsm_version(m) >= METADATA_UNDELETE_VERSION) {
        reply->error = metadata_check_deletion(&item->topic, reply->text);
        if (reply->error != 0) {
            return 0;
        }
    }
    return delete_topic(m, item, c->deleted_ms, index);
}

/* If @t comes back beside another topic or in its place, the cancellations since its deletion went to that one. */
static int pause_outdated_schedule(const struct metadata_fsm *m, struct metadata_topic *t, const char *name)
{
    const struct uuid *last = name_history_last_topic(m, name);
    bool continues = strcmp(t->name, name) == 0 && (last == NULL || memcmp(last, &t->id, sizeof t->id) == 0);
    Cairn__Command__Setting paused = CAIRN__COMMAND__SETTING__INIT;
    Cairn__Command__Setting *settings[] = {&paused};

    if (!t->rules.schedule.enabled || metadata_fsm_version(m) < SCHEDULE_VERSION || continues ||
        (t->n_configs == METADATA_CONFIGS_MAX && metadata_topic_config_set(t, "schedule.paused") == NULL)) {
        return 0;
    }
    paused.key = (char *)(uintptr_t)"schedule.paused";
    paused.value = (char *)(uintptr_t)"true";
    return metadata_restore_configs(t, settings, 1);
}

/* Make sure that the name is free, or write a refusal to @reply. reply->value is 1 if a topic was deleted for it. Doing
 * that within the undelete leaves running clients no moment at which they could create the topic again. */
static int free_name(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                     struct metadata_reply *reply)
{
    const Cairn__Command__UndeleteTopic *c = command->undelete_topic;
    struct topic_item *other;

    HASH_FIND(by_name, m->topics_by_name, c->name, strlen(c->name), other);
    if (other == NULL || c->replace_ms == 0 || topic_follows(&other->topic.mirroring)) {
        (void)metadata_topic_fits(m, c->name, command->version, reply);
        return 0;
    }
    reply->error = MUTANT(REPLACE_IGNORES_PROTECTION) ? 0 : metadata_check_deletion(&other->topic, reply->text);
    if (reply->error != 0) {
        return 0;
    }
    reply->value = 1;
    return delete_topic(m, other, MUTANT(REPLACE_PURGES_TOPIC) ? 0 : c->replace_ms, index);
}

int metadata_apply_undelete_topic(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                  uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Command__UndeleteTopic *c = command->undelete_topic;
    struct uuid id;
    struct topic_item *item = metadata_uuid(&c->topic_id, &id) ? find_restorable(m, &id) : NULL;

    if (item == NULL) {
        metadata_refuse(reply, ERR_UNKNOWN_TOPIC, "the topic has just been purged or undeleted");
        return 0;
    }
    int rv = free_name(m, command, index, reply);
    if (rv != 0 || reply->error != 0) {
        return rv;
    }
    if (pause_outdated_schedule(m, &item->topic, c->name) != 0) {
        return ERR_NOMEM;
    }
    unlink_restorable(m, item);
    if (strcmp(item->topic.name, c->name) != 0) { /* a mirror knows its source's topics by name */
        topic_leave_mirror(&item->topic.mirroring);
    }
    metadata_mirror_topic_changed(m, &item->topic, index);
    item->topic.deleted_ms = 0;
    snprintf(item->topic.name, sizeof item->topic.name, "%s", c->name);
    reply->topic_id = id;
    rv = metadata_link_topic(m, item);
    return rv != 0 ? rv : name_history_note(m, &item->topic, NAME_UNDELETED, index);
}

/* A topic that was undeleted since the proposal is left alone. */
int metadata_apply_purge_topics(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                                struct metadata_reply *reply)
{
    const Cairn__Command__PurgeTopics *c = command->purge_topics;
    int rv = 0;

    for (size_t i = 0; i < c->n_topic_ids && rv == 0; i++) {
        struct uuid id;
        struct topic_item *item = metadata_uuid(&c->topic_ids[i], &id) ? find_restorable(m, &id) : NULL;

        if (item != NULL) {
            unlink_restorable(m, item);
            rv = purge(m, item);
            reply->value++;
        }
    }
    if (reply->value == 0) {
        metadata_refuse(reply, ERR_UNKNOWN_TOPIC, "the topic has just been purged or undeleted");
    }
    return rv;
}
