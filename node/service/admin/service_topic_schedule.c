/* The configs that schedule topics and their targets may have. Mirrors and restores do not come this way, because the
 * target may not exist yet. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/offsets_topic.h"
#include "node/fsm/metadata/schedule_routes.h"
#include "node/fsm/metadata/topic_config.h"
#include "node/service/admin/admin_internal.h"

static int __attribute__((format(printf, 2, 3))) refuse(struct service_topic *t, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(t->text, sizeof t->text, format, args);
    va_end(args);
    return ERR_INVALID_CONFIG;
}

static bool will_be(const struct service_topic *t, const struct metadata_topic *old, const char *key, const char *value)
{
    return strcmp(topic_config_after(t, old, key), value) == 0;
}

/* once.by finds a repeat only if deliveries and producers put a key into the same partition. */
static int refuse_partitioners(struct service_topic *t, const struct metadata_topic *other)
{
    char name[ERRMSG_SIZE / 2] = "a topic that you may not describe";

    if (service_sees_topic(t->service, t->ctx, other->name)) {
        (void)snprintf(name, sizeof name, "topic \"%.100s\"", other->name);
    }
    return refuse(t, "a schedule topic and a target with once.by need the same partitioner: %s has once.partitioner=%s",
                  name, metadata_topic_config(other, "once.partitioner"));
}

static int check_ordinary(struct service_topic *t, const struct metadata_topic *old)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct metadata_topic *source = NULL;

    for (uint32_t i = 0; i < t->n_configs; i++) {
        const char *key = t->configs[i].key;
        if (strncmp(key, "schedule.", strlen("schedule.")) == 0 && topic_config_find(key) != NULL &&
            !will_be(t, old, key, metadata_config_default(key))) {
            return refuse(t, "%s is only for schedule topics, which are created with schedule.target", key);
        }
    }
    while (!will_be(t, old, "once.by", "none") &&
           (source = schedule_source_after(m, old != NULL ? old->name : t->name, source)) != NULL) {
        if (!will_be(t, old, "once.partitioner", metadata_topic_config(source, "once.partitioner"))) {
            return refuse_partitioners(t, source);
        }
    }
    return 0;
}

static int check_target(struct service_topic *t, const char *name)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct metadata_topic *target = metadata_fsm_topic_named(m, name);
    const struct metadata_topic *source = schedule_source_after(m, t->name, NULL);
    char why[ERRMSG_SIZE];

    if (metadata_check_topic_name(name, why) != 0) {
        return refuse(t, "schedule.target: %s", why);
    }
    int rv = service_authorize_as(t->service, t->ctx, ACL_WRITE, ACL_TOPIC, name);
    if (rv != 0) {
        (void)refuse(t, "a schedule topic needs permission to write to its target %s", name);
        return rv;
    }
    if (strcmp(name, METADATA_AUDIT_TOPIC) == 0 || offsets_topic_owns_name(m, name)) {
        return refuse(t, "schedule.target: topic \"%s\" is built in and read-only", name);
    }
    if (strcmp(name, t->name) == 0 || (target != NULL && target->rules.schedule.enabled)) {
        return refuse(t, "schedule.target: \"%.150s\" is a schedule topic, and so cannot be a target", name);
    }
    if (target == NULL) {
        return refuse(t, "schedule.target: topic \"%.150s\" does not exist: create it first", name);
    }
    if (source != NULL) {
        return refuse(t, "this name is the target of another schedule topic, so it cannot be a schedule topic itself");
    }
    if (target->rules.once.window_ms != 0 &&
        !will_be(t, NULL, "once.partitioner", metadata_topic_config(target, "once.partitioner"))) {
        return refuse_partitioners(t, target);
    }
    return 0;
}

static int check_own_configs(struct service_topic *t, const struct metadata_topic *old)
{
    for (uint32_t i = 0; i < t->n_configs; i++) {
        const struct metadata_setting *c = &t->configs[i];
        bool resets = old != NULL && c->value[0] == '\0';
        if (strcmp(c->key, "cleanup.policy") == 0 && !resets && strcmp(c->value, "compact") != 0) {
            return refuse(t, "a schedule topic needs cleanup.policy=compact, or pending records could be deleted");
        }
    }
    if (!will_be(t, old, "once.by", "none")) {
        return refuse(t, "a schedule topic cannot have once.by, which would drop reschedules: set it on the target");
    }
    if (will_be(t, old, "errors.deadletterqueue.group.enable", "true")) {
        return refuse(t, "a schedule topic cannot take retries or dead letters (errors.deadletterqueue.group.enable)");
    }
    if (old != NULL && !will_be(t, old, "once.partitioner", metadata_topic_config(old, "once.partitioner"))) {
        return refuse(t,
                      "once.partitioner of a schedule topic cannot change, or cancellations would miss their records");
    }
    return 0;
}

int service_topic_check_schedule(struct service_topic *t, const struct metadata_topic *old)
{
    const char *target = topic_config_after(t, old, "schedule.target");

    if (old != NULL && strcmp(target, metadata_topic_config(old, "schedule.target")) != 0) {
        return refuse(t, "schedule.target is set when a topic is created, and cannot be added, changed or removed");
    }
    if (target[0] == '\0') {
        return check_ordinary(t, old);
    }
    int rv = check_own_configs(t, old);
    return rv != 0 || old != NULL ? rv : check_target(t, target);
}

static bool partitioners_conflict(const struct metadata_topic *source, const struct metadata_topic *target)
{
    return target->rules.once.window_ms != 0 && strcmp(metadata_topic_config(source, "once.partitioner"),
                                                       metadata_topic_config(target, "once.partitioner")) != 0;
}

int service_topic_check_schedule_undelete(struct service_topic *t, const struct metadata_topic *deleted,
                                          const char *name)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    const struct metadata_topic *source = schedule_source_after(m, name, NULL);

    if (deleted->rules.schedule.enabled) {
        const struct metadata_topic *target = schedule_target_of(m, deleted);

        if (source != NULL || strcmp(name, metadata_topic_config(deleted, "schedule.target")) == 0) {
            return refuse(t, "\"%.100s\" is a target's name, which no schedule topic can have: choose another (--as)",
                          name);
        }
        return target != NULL && partitioners_conflict(deleted, target) ? refuse_partitioners(t, target) : 0;
    }
    for (; source != NULL; source = schedule_source_after(m, name, source)) {
        if (partitioners_conflict(source, deleted)) {
            return refuse_partitioners(t, source);
        }
    }
    return 0;
}

bool service_name_awaits_undelete(const struct metadata_fsm *m, const char *name)
{
    bool is_kept = false;
    bool is_target = false;

    list_for_each (pos, metadata_fsm_restorable_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        bool has_name = strcmp(t->name, name) == 0;

        if (has_name && (t->rules.schedule.enabled || t->rules.once.window_ms != 0 ||
                         strcmp(metadata_topic_config(t, "errors.deadletterqueue.group.enable"), "true") == 0)) {
            return true;
        }
        is_kept |= has_name;
        is_target |= t->rules.schedule.enabled && strcmp(metadata_topic_config(t, "schedule.target"), name) == 0;
    }
    return is_kept && (is_target || schedule_source_after(m, name, NULL) != NULL);
}
