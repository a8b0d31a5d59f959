#include "node/fsm/metadata/metadata_tier.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/topic_config.h"

#define LIKE_RETENTION (-2)       /* a value of local.retention.* */
#define LIKE_LOCAL_RETENTION (-1) /* a value of remote.copy.lag.* */

/* A topic as it will be after a change. */
struct after {
    const struct metadata_fsm *m;
    const struct metadata_topic *old;
    const struct metadata_setting *changes;
    size_t n;
};

/* The configs that limit one quantity. */
struct limit_keys {
    const char *total;
    const char *local;
    const char *delay;
};
static const struct limit_keys by_time = {"retention.ms", "local.retention.ms", "remote.copy.lag.ms"};
static const struct limit_keys by_size = {"retention.bytes", "local.retention.bytes", "remote.copy.lag.bytes"};

/* NULL: the topic does not set it. */
static const char *own_text(const struct after *a, const char *key)
{
    const char *value = a->old != NULL ? metadata_topic_config_set(a->old, key) : NULL;

    for (size_t i = 0; i < a->n; i++) {
        if (strcmp(a->changes[i].key, key) == 0) {
            value = a->changes[i].value[0] != '\0' ? a->changes[i].value : NULL;
        }
    }
    return value;
}

static const char *text_of(const struct after *a, const char *key)
{
    const char *value = own_text(a, key);

    if (value == NULL && strcmp(key, "cleanup.policy") == 0 && own_text(a, "schedule.target") != NULL) {
        return "compact";
    }
    if (value == NULL) {
        value = a->old != NULL ? metadata_topic_config_inherited(a->old, key) : cluster_config_topic_default(a->m, key);
    }
    return value != NULL ? value : metadata_config_default(key);
}

static bool is_true(const struct after *a, const char *key)
{
    return strcmp(text_of(a, key), "true") == 0;
}

/* The cluster's default does not apply to a new topic that is compacted. */
static bool is_enabled(const struct after *a)
{
    bool is_exempt = a->old == NULL && own_text(a, "remote.storage.enable") == NULL &&
                     topic_config_list_has(text_of(a, "cleanup.policy"), "compact");

    return is_true(a, "remote.storage.enable") && !is_exempt;
}

static int64_t number_of(const struct after *a, const char *key)
{
    return strtoll(text_of(a, key), NULL, 10);
}

static int64_t local_limit(const struct after *a, const struct limit_keys *keys)
{
    int64_t local = number_of(a, keys->local);

    return local == LIKE_RETENTION ? number_of(a, keys->total) : local;
}

static int refuse(char *text, const char *why)
{
    snprintf(text, ERRMSG_SIZE, "%s", why);
    return ERR_INVALID_CONFIG;
}

/* ---- checks ------------------------------------------------------------------------------------------------------ */

int metadata_tier_check(const struct metadata_fsm *m, const struct metadata_topic *old,
                        const struct metadata_setting *changes, size_t n, char *text)
{
    struct after a = {m, old, changes, n};
    bool enabled = is_enabled(&a);

    if (!enabled && (old == NULL || old->tiering.epoch == 0)) {
        return 0;
    }
    /* Segments would keep the values that compaction has deleted. */
    if (topic_config_list_has(text_of(&a, "cleanup.policy"), "compact")) {
        return refuse(text, "a topic that is or was tiered (remote.storage.enable=true) cannot be compacted: it needs "
                            "cleanup.policy=delete");
    }
    if (enabled && old != NULL && (old->rules.compacts || old->tiering.was_compacted)) {
        return refuse(text,
                      "remote.storage.enable=true: a topic that was ever compacted cannot be tiered. Create a new "
                      "topic");
    }
    if (enabled && cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)[0] == '\0') {
        return refuse(text, "remote.storage.enable=true needs a bucket for tiered storage: set one with \"cairn config "
                            "set bucket.url=URL\"");
    }
    if (!enabled && old->rules.tier.enabled && !is_true(&a, "remote.log.delete.on.disable")) {
        return refuse(text, "remote.storage.enable=false deletes the records that are only in the bucket, so it needs "
                            "remote.log.delete.on.disable=true. To keep them and only stop uploads, set "
                            "remote.log.copy.disable=true");
    }
    return 0;
}

bool metadata_tier_accepts(const struct metadata_fsm *m, const struct metadata_topic *old,
                           Cairn__Command__Setting *const *settings, size_t n, struct metadata_reply *reply)
{
    struct metadata_setting changes[2 * METADATA_CONFIGS_MAX];

    if (metadata_fsm_version(m) < TIER_METADATA_VERSION) {
        return true; /* no proposer has let remote.storage.enable=true pass */
    }
    if (n > sizeof changes / sizeof changes[0]) {
        metadata_refuse(reply, ERR_INVALID_CONFIG, "a topic has at most %d configs", METADATA_CONFIGS_MAX);
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        changes[i] = (struct metadata_setting){settings[i]->key, settings[i]->value};
    }
    reply->error = metadata_tier_check(m, old, changes, n, reply->text);
    return reply->error == 0;
}

static bool names(const struct after *a, const char *key)
{
    for (size_t i = 0; i < a->n; i++) {
        if (strcmp(a->changes[i].key, key) == 0) {
            return true;
        }
    }
    return false;
}

static int check_limit(const struct after *a, const struct limit_keys *keys, char *text)
{
    int64_t total = number_of(a, keys->total);
    /* The cluster's default for the local retention need not fit each topic: where it is larger, the total applies. */
    int64_t local = own_text(a, keys->local) != NULL ? local_limit(a, keys) : total;
    int64_t delay = number_of(a, keys->delay);

    /* A new default of the cluster may have left such values. That must not block changes of other configs. */
    if (!names(a, keys->total) && !names(a, keys->local) && !names(a, keys->delay) &&
        !names(a, "remote.storage.enable") && !names(a, "remote.log.copy.disable")) {
        return 0;
    }
    if (total >= 0 && (local < 0 || local > total)) {
        snprintf(text, ERRMSG_SIZE, "%s=%" PRId64 "%s must not be larger than %s=%" PRId64, keys->local, local,
                 local < 0 ? " (no limit)" : "", keys->total, total);
    } else if (local != total && is_true(a, "remote.log.copy.disable")) {
        snprintf(text, ERRMSG_SIZE,
                 "with remote.log.copy.disable=true new records stay on the disks, so %s must be -2 or equal to %s",
                 keys->local, keys->total);
    } else if (local >= 0 && delay > local) {
        snprintf(text, ERRMSG_SIZE, "%s=%" PRId64 " must not be larger than %s, which is %" PRId64, keys->delay, delay,
                 keys->local, local);
    } else {
        return 0;
    }
    return ERR_INVALID_CONFIG;
}

int metadata_tier_check_limits(const struct metadata_fsm *m, const struct metadata_topic *old,
                               const struct metadata_setting *changes, size_t n, char *text)
{
    struct after a = {m, old, changes, n};

    if (!is_enabled(&a)) {
        return 0; /* the limits have no effect, and any values are accepted */
    }
    int rv = check_limit(&a, &by_time, text);
    return rv != 0 ? rv : check_limit(&a, &by_size, text);
}

static bool is_tiered(const struct metadata_topic *t)
{
    return t->rules.tier.enabled;
}

static bool inherits_tiering(const struct metadata_topic *t)
{
    return is_tiered(t) && metadata_topic_config_set(t, "remote.storage.enable") == NULL;
}

static bool must_not_inherit_compaction(const struct metadata_topic *t)
{
    return t->tiering.epoch != 0 && metadata_topic_config_set(t, "cleanup.policy") == NULL;
}

/* Deleted topics count while they are restorable. */
static const struct metadata_topic *find_topic(const struct metadata_fsm *m,
                                               bool (*fits)(const struct metadata_topic *t))
{
    const struct list *lists[] = {&m->topics, &m->restorable};

    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        list_for_each (pos, lists[i]) {
            const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
            if (fits(t)) {
                return t;
            }
        }
    }
    return NULL;
}

int metadata_tier_check_cluster(const struct metadata_fsm *m, const char *key, const char *value, char *text)
{
    const struct metadata_topic *t = NULL;
    const char *why = "";

    if (strcmp(key, "bucket.url") == 0 && strcmp(value, cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)) != 0) {
        t = find_topic(m, is_tiered);
        why = "is tiered, and its records are in the present bucket";
    } else if (strcmp(key, "log.cleanup.policy") == 0 && topic_config_list_has(value, "compact")) {
        t = find_topic(m, must_not_inherit_compaction);
        why = "is or was tiered, so it first needs its own cleanup.policy=delete";
    } else if (strcmp(key, "remote.storage.enable") == 0 && strcmp(value, "true") != 0) {
        t = find_topic(m, inherits_tiering);
        why = "would lose its tiered records, so it first needs its own remote.storage.enable";
    }
    if (t == NULL) {
        return 0;
    }
    snprintf(text, ERRMSG_SIZE, "%.24s cannot be changed: topic \"%.80s\"%s %s", key, t->name,
             t->deleted_ms != 0 ? " (deleted, but not purged yet)" : "", why);
    return ERR_INVALID_CONFIG;
}

/* ---- effects ----------------------------------------------------------------------------------------------------- */

static void follow_configs(const struct metadata_fsm *m, struct metadata_topic *t)
{
    struct after a = {.old = t};

    if (metadata_fsm_version(m) < TIER_METADATA_VERSION) {
        return;
    }
    t->tiering.was_compacted = t->tiering.was_compacted || t->rules.compacts;
    t->tiering.epoch += is_true(&a, "remote.storage.enable") != (t->tiering.epoch % 2 == 1);
}

void metadata_topic_reconfigured(const struct metadata_fsm *m, struct metadata_topic *t)
{
    follow_configs(m, t);
    topic_rules_derive(t);
}

void metadata_tier_topic_created(const struct metadata_fsm *m, struct metadata_topic *t)
{
    struct after a = {.old = t};

    t->cluster = m; /* for the defaults; it is not linked yet */
    follow_configs(m, t);
    /* A backup may have caught partitions that had not dropped their segments yet. They are restored with epoch 1. */
    if (t->restored_by != 0 && t->tiering.epoch == 0 && is_true(&a, "remote.log.delete.on.disable") &&
        !topic_config_list_has(text_of(&a, "cleanup.policy"), "compact")) {
        t->tiering.epoch = 2;
    }
}

/* Where retention deletes the records at the same moment, uploading them first would be a waste. */
static int64_t local_rule(const struct after *a, const struct limit_keys *keys)
{
    int64_t total = topic_config_list_has(text_of(a, "cleanup.policy"), "delete") ? number_of(a, keys->total) : -1;
    int64_t local = local_limit(a, keys);

    return is_true(a, "remote.log.copy.disable") || (total >= 0 && local >= total) ? -1 : local;
}

static int64_t delay_rule(const struct after *a, const struct limit_keys *keys)
{
    int64_t delay = number_of(a, keys->delay);

    if (number_of(a, by_time.delay) == 0 || number_of(a, by_size.delay) == 0) {
        return -1;
    }
    return delay == LIKE_LOCAL_RETENTION ? local_limit(a, keys) : delay;
}

struct tier_rules metadata_tier_rules(const struct metadata_topic *t)
{
    struct after a = {.old = t};

    if (t->tiering.epoch % 2 == 0) {
        return (struct tier_rules){.epoch = t->tiering.epoch};
    }
    int64_t segment_bytes = number_of(&a, "segment.bytes");
    int64_t segment_ms = number_of(&a, "segment.ms");
    return (struct tier_rules){
        .epoch = t->tiering.epoch,
        .enabled = true,
        .copies = !is_true(&a, "remote.log.copy.disable"),
        .local_ms = local_rule(&a, &by_time),
        .local_bytes = local_rule(&a, &by_size),
        .segment_bytes = MIN(segment_bytes, TIER_SEGMENT_MAX_BYTES),
        .segment_ms = MIN(segment_ms, TIER_SEGMENT_MAX_MS),
        .delay_ms = delay_rule(&a, &by_time),
        .delay_bytes = delay_rule(&a, &by_size),
    };
}
