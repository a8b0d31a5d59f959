/* Changes to existing topics: configuration, more partitions. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/partition_hold.h"
#include "node/fsm/metadata/topic_config.h"
#include "node/service/admin/admin_internal.h"
#include "node/service/admin/config_change.h"
#include "node/service/admin/mirror_ownership.h"
#include "node/service/admin/service_review.h"
#include "node/service/queue/service_queue.h"
#include "proto/native/merge.h"

/* NULL: the topic does not exist, and @t was answered. */
static const struct metadata_topic *topic_of(struct service_topic *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct metadata_topic *topic = t->name != NULL && t->name[0] != '\0' ? metadata_fsm_topic_named(m, t->name)
                                                                               : metadata_fsm_topic(m, &t->topic_id);
    if (topic == NULL) {
        snprintf(t->text, sizeof t->text, "topic \"%.200s\" does not exist", t->name == NULL ? "" : t->name);
        service_topic_finish(t, ERR_UNKNOWN_TOPIC, NULL);
        return NULL;
    }
    t->topic_id = topic->id;
    return topic;
}

/* ---- more partitions --------------------------------------------------------------------------------------------- */

static void partitions_created(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_topic *t = container_of(proposal, struct service_topic, proposal);
    if (error != 0) {
        t->text[0] = '\0'; /* it may be a warning */
        service_topic_finish(t, error, reply == NULL ? NULL : reply->text);
        return;
    }
    service_topic_await_leaders(t, service_topic_leaders_awaited);
}

/* Most keys get another partition, where their new records do not wait for the older ones. */
static void warn_of_key_order(struct service_topic *t, const char *group, int64_t unfinished)
{
    char name[ERRMSG_SIZE / 3] = "a share group";
    char quoted[ERRMSG_SIZE];

    if (service_may(t->service, t->ctx, ACL_DESCRIBE, ACL_GROUP, group)) {
        (void)snprintf(name, sizeof name, "share group \"%.50s\"", group);
    }
    (void)snprintf(t->text, sizeof t->text,
                   "%s reads this topic in order per key. More partitions move keys, so new records can overtake older "
                   "ones that are unfinished (now: %lld)",
                   name, (long long)unfinished);
    if (!t->validate_only) { /* Kafka's protocol has no warnings */
        log_event(t->service->env->logger, LOG_WARN, "key_order_at_risk",
                  "topic=%s group=%s unfinished=%lld text=\"more partitions move keys, so new records can overtake "
                  "unfinished ones\"",
                  t->name, log_quote(quoted, sizeof quoted, group), (long long)unfinished);
    }
}

static int add_hold(struct service_topic *t, Cairn__Command__MetadataCommand *command)
{
    const struct metadata_fsm *m = service_metadata(t->service);

    command->create_partitions->hold = message_copy(t->hold);
    if (command->create_partitions->hold == NULL) {
        return ERR_NOMEM;
    }
    return partition_hold_check(m, metadata_fsm_topic(m, &t->topic_id), t->partitions, t->hold, t->text);
}

static void add_partitions(void *data, int error, const char *ordered_group, int64_t unfinished)
{
    struct service_topic *t = data;
    struct service *s = t->service;
    Cairn__Command__MetadataCommand *command = NULL;
    uint64_t now_ms = env_now_ms(s->env);
    int rv = error;

    if (rv == 0 && topic_of(t) == NULL) {
        return;
    }
    if (rv == 0) {
        rv = mirror_check_new_partitions(metadata_fsm_topic(service_metadata(s), &t->topic_id), t->partitions, t->text);
    }
    if (rv == 0) {
        rv = control_place_partitions(service_control(s), &t->topic_id, t->partitions, &command, t->text);
    }
    if (rv != 0) {
        service_topic_finish(t, rv, NULL);
        return;
    }
    rv = service_topic_place(t, command->create_partitions->partitions, command->create_partitions->n_partitions);
    if (rv == 0 && t->hold != NULL) {
        rv = add_hold(t, command);
    }
    if (rv == 0) {
        rv = service_topic_use_quota(t, command->create_partitions->n_partitions);
    }
    if (rv == 0 && ordered_group != NULL) {
        warn_of_key_order(t, ordered_group, unfinished);
    }
    if (rv != 0 || t->validate_only) {
        cairn__command__metadata_command__free_unpacked(command, NULL);
        service_topic_finish(t, rv, NULL);
        return;
    }
    t->proposal.done = partitions_created;
    t->proposal.timeout_ms = t->deadline_ms > now_ms ? (uint32_t)(t->deadline_ms - now_ms) : 1;
    cluster_propose(service_cluster(s), command, &t->proposal);
    cairn__command__metadata_command__free_unpacked(command, NULL);
}

static void growth_checked(struct service_topic *t, int error)
{
    add_partitions(t, error, NULL, 0);
}

/* If not, that error comes first. Scripts take "the topic has so many already" for success. */
static bool can_grow(const struct service_topic *t)
{
    const struct metadata_topic *topic =
        metadata_fsm_topic_named(service_metadata(t->service), t->name != NULL ? t->name : "");
    char ignored[ERRMSG_SIZE];

    return topic != NULL && t->partitions > topic->n_partitions && metadata_check_growth(topic, ignored) == 0 &&
           mirror_check_new_partitions(topic, t->partitions, ignored) == 0;
}

static void create_partitions_known(struct cluster_barrier *barrier, int error)
{
    struct service_topic *t = container_of(barrier, struct service_topic, barrier);

    if (error != 0) {
        service_topic_finish(t, error, NULL);
    } else if (t->hold != NULL || !can_grow(t)) {
        add_partitions(t, 0, NULL, 0);
    } else if (t->gives_up_order) {
        service_find_ordered_group(t->service, t->name, add_partitions, t);
    } else {
        t->service->hooks.check_growth(t, growth_checked);
    }
}

void service_create_partitions(struct service *s, const struct service_context *ctx, struct service_topic *t)
{
    service_topic_begin(s, ctx, t);
    if (!service_topic_authorize(t, ACL_ALTER)) {
        return;
    }
    t->deadline_ms = env_now_ms(s->env) + service_topic_timeout_ms(t);
    t->barrier.done = create_partitions_known;
    t->barrier.timeout_ms = service_topic_timeout_ms(t);
    cluster_barrier(service_cluster(s), &t->barrier);
}

/* ---- configuration ----------------------------------------------------------------------------------------------- */

static void altered(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct service_topic *t = container_of(proposal, struct service_topic, proposal);

    config_change_audit(t->service, t->ctx, t->note, error);
    service_topic_finish(t, error, reply == NULL ? NULL : reply->text);
}

static void propose_configs(struct service_topic *t, const struct metadata_topic *topic)
{
    Cairn__Command__DeletionDelay delay;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__AlterTopic alter = CAIRN__COMMAND__ALTER_TOPIC__INIT;
    Cairn__Command__Setting settings[METADATA_CONFIGS_MAX];
    Cairn__Command__Setting *pointers[METADATA_CONFIGS_MAX];

    t->note = config_change_note(t->service, topic, t->configs, t->n_configs);
    if (t->note == NULL) {
        service_topic_finish(t, ERR_NOMEM, NULL);
        return;
    }
    if (!t->confirmed) {
        config_change_delay(t->service, &command, &delay);
    }
    for (uint32_t i = 0; i < t->n_configs; i++) {
        cairn__command__setting__init(&settings[i]);
        settings[i].key = t->configs[i].key;
        settings[i].value = t->configs[i].value;
        pointers[i] = &settings[i];
    }
    alter.topic_id.data = t->topic_id.bytes;
    alter.topic_id.len = sizeof t->topic_id.bytes;
    alter.n_set = t->n_configs;
    alter.set = pointers;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ALTER_TOPIC;
    command.alter_topic = &alter;
    t->proposal.done = altered;
    t->proposal.everywhere = true;
    t->proposal.timeout_ms = service_topic_timeout_ms(t);
    cluster_propose(service_cluster(t->service), &command, &t->proposal);
}

static void alter_known(struct cluster_barrier *barrier, int error)
{
    struct service_topic *t = container_of(barrier, struct service_topic, barrier);
    int rv = error != 0 ? error : service_topic_check_configs(t, true);

    if (rv != 0) {
        service_topic_finish(t, rv, NULL);
        return;
    }
    const struct metadata_topic *topic = topic_of(t);
    if (topic == NULL) {
        return;
    }
    rv = mirror_check_config_changes(topic, t->configs, t->n_configs, t->text);
    if (rv == 0) {
        rv = service_check_protected_topic(t, topic);
    }
    if (rv != 0 || t->validate_only || t->n_configs == 0) {
        service_topic_finish(t, rv, NULL);
    } else {
        propose_configs(t, topic);
    }
}

void service_alter_topic(struct service *s, const struct service_context *ctx, struct service_topic *t)
{
    service_topic_begin(s, ctx, t);
    if (!service_topic_authorize(t, ACL_ALTER_CONFIGS)) {
        return;
    }
    t->barrier.done = alter_known;
    t->barrier.timeout_ms = service_topic_timeout_ms(t);
    cluster_barrier(service_cluster(s), &t->barrier);
}
