/* From which topics keys can be erased, and where else their records may be. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/queue_rules.h"
#include "node/fsm/metadata/schedule_routes.h"
#include "node/service/erase/erase_internal.h"
#include "node/service/service_audit.h"

int erase_check_topic(const struct metadata_fsm *m, const char *name, char *text)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(m, name);

    if (service_audit_owns(name) || strcmp(name, "__consumer_offsets") == 0) {
        (void)snprintf(text, ERRMSG_SIZE, "topic \"%.64s\" is internal, and has no records of clients", name);
        return ERR_REFUSED;
    }
    list_for_each (pos, metadata_fsm_restorable_topics(m)) {
        if (t == NULL && strcmp(list_entry(pos, struct metadata_topic, link)->name, name) == 0) {
            (void)snprintf(text, ERRMSG_SIZE,
                           "topic \"%.100s\" is deleted, but can be undeleted. To erase all its records, run \"cairn "
                           "topic purge\"",
                           name);
            return ERR_UNKNOWN_TOPIC;
        }
    }
    if (t == NULL) {
        (void)snprintf(text, ERRMSG_SIZE, "topic \"%.150s\" does not exist: see \"cairn topic list\"", name);
        return ERR_UNKNOWN_TOPIC;
    }
    if (t->rules.tier.enabled) {
        (void)snprintf(text, ERRMSG_SIZE,
                       "topic \"%.60s\" is tiered, and its segments cannot be rewritten. Use \"cairn topic "
                       "delete-records\", or copy the other records to a new topic and purge this one",
                       name);
        return ERR_REFUSED;
    }
    return metadata_check_deletion(t, text);
}

int erase_check_limits(const struct metadata_fsm *m, const ErasureResult *result, char *text)
{
    const struct metadata_erasure *e = metadata_fsm_erasure(m);
    struct erasure_load load = erasure_results_waiting(e, result);
    const struct {
        const char *items;
        uint64_t waiting, more, max;
    } limits[] = {{"requests", load.requests, 1, ERASE_PENDING_REQUESTS_MAX},
                  {"keys", load.keys, result->keys, ERASE_PENDING_KEYS_MAX},
                  {"spellings of keys", load.spellings, result->spellings, ERASE_PENDING_SPELLINGS_MAX}};

    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        if (limits[i].waiting + limits[i].more > limits[i].max && erasure_results_find(e, result) == NULL) {
            (void)snprintf(text, ERRMSG_SIZE,
                           "nothing was accepted: topic \"%.60s\" has %" PRIu64 " %s waiting, this adds %" PRIu64
                           ", and the limit is %" PRIu64 ". %s",
                           result->topic, limits[i].waiting, limits[i].items, limits[i].more, limits[i].max,
                           limits[i].more > limits[i].max ? "Give fewer keys"
                                                          : "Run \"cairn erase now --wait\", and repeat this");
            return ERR_REFUSED;
        }
    }
    return 0;
}

bool erase_names_topic(const Cairn__Native__EraseRequest *request, const struct metadata_topic *t)
{
    for (size_t i = 0; i < request->n_topics; i++) {
        if (strcmp(request->topics[i], t->name) == 0) {
            return true;
        }
    }
    return false;
}

bool erase_gets_timers(const struct metadata_fsm *m, const Cairn__Native__EraseRequest *request,
                       const struct metadata_topic *t)
{
    for (size_t i = 0; i < request->n_topics; i++) {
        const struct metadata_topic *source = metadata_fsm_topic_named(m, request->topics[i]);
        if (source != NULL && source->rules.schedule.enabled && schedule_target_of(m, source) == t) {
            return true;
        }
    }
    return false;
}

static bool ends_with(const char *name, const char *suffix)
{
    return strlen(name) > strlen(suffix) && strcmp(name + strlen(name) - strlen(suffix), suffix) == 0;
}

/* Why the deleted topic @t may have the records. NULL: it has none. */
static const char *deleted_copy_reason(const struct metadata_fsm *m, const Cairn__Native__EraseRequest *request,
                                       const struct metadata_topic *t)
{
    if (erase_names_topic(request, t)) {
        return "had this name before";
    }
    for (size_t i = 0; i < request->n_topics; i++) {
        const struct metadata_topic *named = metadata_fsm_topic_named(m, request->topics[i]);
        if (strcmp(metadata_topic_config(t, "schedule.target"), request->topics[i]) == 0) {
            return "has scheduled records for these topics";
        }
        if (named != NULL && strcmp(metadata_topic_config(named, "schedule.target"), t->name) == 0) {
            return "has received scheduled records from these topics";
        }
    }
    return strcmp(metadata_topic_config(t, "errors.deadletterqueue.group.enable"), "true") == 0
               ? "has a group's retries or dead letters"
               : NULL;
}

static void find_deleted_copies(const struct metadata_fsm *m, const Cairn__Native__EraseRequest *request,
                                struct erase_items *copies)
{
    list_for_each (pos, metadata_fsm_restorable_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        const char *reason = deleted_copy_reason(m, request, t);
        char id[UUID_TEXT_SIZE];
        if (reason != NULL) {
            uuid_format(&t->id, id);
            erase_items_add(copies, "deleted", 0, t->name,
                            "a deleted topic that %s can still be undeleted, and keys are not erased from it. To "
                            "remove it: cairn topic purge %s --id %s",
                            reason, t->name, id);
        }
    }
}

static bool is_restored_copy(const struct metadata_fsm *m, const Cairn__Native__EraseRequest *request,
                             const struct metadata_topic *t)
{
    struct uuid origin = metadata_topic_origin(t);

    for (size_t i = 0; t->restored_by != 0 && i < request->n_topics; i++) {
        const struct metadata_topic *named = metadata_fsm_topic_named(m, request->topics[i]);
        struct uuid other = named != NULL ? metadata_topic_origin(named) : (struct uuid){0};
        if (uuid_equal(&origin, &other)) {
            return true;
        }
    }
    return false;
}

void erase_find_copies(const struct metadata_fsm *m, const Cairn__Native__EraseRequest *request,
                       struct erase_items *copies)
{
    find_deleted_copies(m, request, copies);
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        const struct metadata_topic *target = t->rules.schedule.enabled ? schedule_target_of(m, t) : NULL;
        if (erase_names_topic(request, t)) {
            if (t->mirroring.mirror != NULL) {
                erase_items_add(copies, "mirror", 0, t->mirroring.mirror->spec->name,
                                "it has copied %s from another cluster, which has the records too", t->name);
            }
            if (target != NULL && !erase_names_topic(request, target)) {
                erase_items_add(copies, "schedule_target", 0, target->name, "%s delivers its records there", t->name);
            }
        } else if (target != NULL && erase_names_topic(request, target)) {
            erase_items_add(copies, "schedule", 0, t->name, "it schedules records for %s", target->name);
        } else if (is_restored_copy(m, request, t)) {
            erase_items_add(copies, "restored", 0, t->name, "it was restored from a backup of one of these topics");
        }
    }
}

/* It names the topics of all groups, because any group may have read the request's topics at some time. */
Cairn__Native__ErasureItem **erase_add_failure_topics(struct task *t, const Cairn__Native__EraseRequest *request,
                                                      const struct erase_items *copies, size_t *n)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    size_t room = copies->n + metadata_fsm_topic_count(m) + 1;
    Cairn__Native__ErasureItem **list = (Cairn__Native__ErasureItem **)task_alloc(t, room, sizeof *list);
    Cairn__Native__ErasureItem *items = task_alloc(t, room, sizeof *items);

    if (list == NULL || items == NULL) {
        return NULL;
    }
    for (*n = 0; *n < copies->n; (*n)++) {
        list[*n] = copies->list[*n];
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *topic = list_entry(pos, struct metadata_topic, link);
        if (queue_usable_topic(m, topic->name) == NULL || erase_names_topic(request, topic)) {
            continue;
        }
        bool has_retries = ends_with(topic->name, QUEUE_RETRY_SUFFIX) || ends_with(topic->name, QUEUE_FAILED_SUFFIX);
        Cairn__Native__ErasureItem *item = &items[*n];
        cairn__native__erasure_item__init(item);
        item->kind = (char *)(uintptr_t)(has_retries ? "retry" : "dead_letters");
        item->name = (char *)(uintptr_t)topic->name;
        item->text = (char *)(uintptr_t)"it has a group's retries or dead letters, if that has read these topics";
        list[(*n)++] = item;
    }
    return list;
}

void erase_find_standbys(Cairn__Native__NodeCensus *const *nodes, uint32_t n, struct erase_items *copies)
{
    for (uint32_t i = 0; i < n; i++) {
        for (size_t k = 0; k < nodes[i]->n_clients; k++) {
            const Cairn__Native__ConnectedClient *client = nodes[i]->clients[k];
            bool is_new = strcmp(client->plain_client_id, MIRROR_CLIENT_ID) == 0;
            for (size_t j = 0; is_new && j < copies->n; j++) {
                is_new = strcmp(copies->items[j].name, client->host) != 0;
            }
            if (is_new) {
                erase_items_add(copies, "standby", 0, client->host,
                                "a mirror on this host copies topics from this cluster");
            }
        }
    }
}
