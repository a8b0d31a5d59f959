#include "node/service/admin/mirror_ownership.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/topic_config.h"
#include "proto/schema/topic_regex.h"

static bool is_owned(const struct metadata_topic *t)
{
    return topic_follows(&t->mirroring) || t->mirroring.state == MIRROR_REVERSING;
}

static int refuse_during_switchover(const struct metadata_mirror *mirror, const char *topic, const char *verb,
                                    char *text)
{
    (void)snprintf(text, ERRMSG_SIZE,
                   "topic \"%.80s\" cannot be %s during the switchover to \"%.64s\": finish or cancel that first",
                   topic, verb, mirror->spec->name);
    return ERR_REFUSED;
}

/* ---- names ---- */

static bool matches_any(char *const *patterns, size_t n, const char *name)
{
    uint8_t matches = 0;

    for (size_t i = 0; i < n && matches == 0; i++) {
        if (topic_regex_match(patterns[i], name, 1, &matches) != 0) {
            matches = 0;
        }
    }
    return matches != 0;
}

/* Whether @mirror adds this topic if the source has it. */
static bool selects(const struct metadata_mirror *mirror, const char *name)
{
    const Cairn__Native__MirrorSpec *spec = mirror->spec;

    return mirror->state != MIRROR_PROMOTED && !metadata_mirror_retired(mirror, name) &&
           strcmp(name, METADATA_AUDIT_TOPIC) != 0 && matches_any(spec->topics, spec->n_topics, name) &&
           !matches_any(spec->excluded, spec->n_excluded, name);
}

int mirror_check_new_name(const struct metadata_fsm *m, const char *name, bool automatic, char *text)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(m, name);
    int error = automatic ? ERR_READ_ONLY : ERR_REFUSED;

    if (t != NULL && is_owned(t)) {
        assert(t->mirroring.mirror != NULL);
        (void)snprintf(text, ERRMSG_SIZE, "topic \"%.80s\" belongs to mirror \"%.64s\": promote it first", name,
                       t->mirroring.mirror->spec->name);
        return error;
    }
    for (uint32_t i = 0; t == NULL && i < metadata_fsm_mirrors(m); i++) {
        const struct metadata_mirror *mirror = metadata_fsm_mirror_at(m, i);
        if (mirror->spec->switchover != NULL && selects(mirror, name)) { /* the standby might open it unfenced */
            (void)refuse_during_switchover(mirror, name, "created", text);
            return error;
        }
        if ((automatic || metadata_mirror_reserves(mirror, name)) && selects(mirror, name)) {
            (void)snprintf(text, ERRMSG_SIZE,
                           "the name \"%.80s\" is reserved for mirror \"%.64s\": to release it, run \"cairn mirror "
                           "update\" with --exclude",
                           name, mirror->spec->name);
            return error;
        }
    }
    return 0;
}

/* ---- consumers ---- */

bool mirror_switchover_takes_group(const struct metadata_fsm *m, const char *group, const char *topic)
{
    for (uint32_t i = 0; i < metadata_fsm_mirrors(m); i++) {
        const struct metadata_mirror *mirror = metadata_fsm_mirror_at(m, i);
        const Cairn__Native__MirrorSpec *spec = mirror->spec;

        if (spec->switchover != NULL && (spec->n_groups == 0 || matches_any(spec->groups, spec->n_groups, group)) &&
            !matches_any(spec->excluded_groups, spec->n_excluded_groups, group) &&
            (topic == NULL || selects(mirror, topic))) {
            return true;
        }
    }
    return false;
}

/* ---- changes ---- */

/* The standby would keep its copy, and that blocks its promotion. */
int mirror_check_deletion(const struct metadata_fsm *m, const struct metadata_topic *t, char *text)
{
    for (uint32_t i = 0; i < metadata_fsm_mirrors(m); i++) {
        const struct metadata_mirror *mirror = metadata_fsm_mirror_at(m, i);
        if (mirror->spec->switchover != NULL && (t->mirroring.mirror == mirror || selects(mirror, t->name))) {
            return refuse_during_switchover(mirror, t->name, "deleted", text);
        }
    }
    return 0;
}

int mirror_check_new_partitions(const struct metadata_topic *t, uint32_t total, char *text)
{
    if (!is_owned(t) || total <= t->n_partitions) {
        return 0;
    }
    if (t->mirroring.mirror->spec->switchover != NULL) {
        return refuse_during_switchover(t->mirroring.mirror, t->name, "changed", text);
    }
    (void)snprintf(text, ERRMSG_SIZE,
                   "topic \"%.80s\" gets its partitions from mirror \"%.64s\": add them at the source, or promote the "
                   "topic first",
                   t->name, t->mirroring.mirror->spec->name);
    return ERR_REFUSED;
}

static bool has_prefix(const char *key, const char *const *prefixes)
{
    while (*prefixes != NULL && strncmp(key, *prefixes, strlen(*prefixes)) != 0) {
        prefixes++;
    }
    return *prefixes != NULL;
}

/* Kafka's cluster ids are 22 characters of base64. */
bool mirror_source_is_cairn(const Cairn__Native__MirrorSpec *spec)
{
    return strlen(spec->source_cluster_id) == UUID_TEXT_SIZE - 1 && spec->source_cluster_id[8] == '-';
}

static bool is_copied(const Cairn__Native__MirrorSpec *spec, const char *key)
{
    static const char *const never[] = {"remote.", "local.", "leader.replication.", "follower.replication.", NULL};

    return topic_config_find(key) != NULL && !has_prefix(key, never) && !metadata_mirror_config_is_local(spec, key) &&
           (mirror_source_is_cairn(spec) || !topic_config_is_cairns(key));
}

static bool changes_value(const struct metadata_topic *t, const struct metadata_setting *change)
{
    const char *value = change->value[0] != '\0' ? change->value : metadata_topic_config_inherited(t, change->key);

    return strcmp(value != NULL ? value : metadata_config_default(change->key),
                  metadata_topic_config(t, change->key)) != 0;
}

int mirror_check_config_changes(const struct metadata_topic *t, const struct metadata_setting *changes, uint32_t n,
                                char *text)
{
    for (uint32_t i = 0; is_owned(t) && i < n; i++) {
        const Cairn__Native__MirrorSpec *spec = t->mirroring.mirror->spec;
        /* Otherwise the copy of a protected topic could not be deleted, to repair it or to give up the mirror. */
        bool is_protection = strcmp(changes[i].key, "deletion.protection") == 0;
        /* A local retention applies at once, so it must be raised before it becomes local. */
        bool is_retention =
            strcmp(changes[i].key, "retention.ms") == 0 || strcmp(changes[i].key, "retention.bytes") == 0;
        bool allowed =
            spec->paused ? is_protection || is_retention : is_protection && t->mirroring.state == MIRROR_REVERSING;
        /* A cancelled switchover resumes the schedules while it still has their names. */
        allowed = allowed || (spec->switchover != NULL && strcmp(changes[i].key, "schedule.paused") == 0);
        if (is_copied(spec, changes[i].key) && changes_value(t, &changes[i]) && !allowed) {
            if (spec->switchover != NULL) {
                return refuse_during_switchover(t->mirroring.mirror, t->name, "changed", text);
            }
            const char *other = is_protection ? "add it to --local-configs, or pause the mirror"
                                              : "add it to --local-configs, or promote the topic first";
            (void)snprintf(text, ERRMSG_SIZE,
                           "mirror \"%.64s\" copies %.40s of this topic and would undo the change: make it at the "
                           "source, %s",
                           spec->name, changes[i].key,
                           is_retention ? "or pause the mirror, change it, and add it to --local-configs" : other);
            return ERR_REFUSED;
        }
    }
    return 0;
}

/* The mirror would set the topic's own policy within seconds, but could not bring back what was compacted meanwhile. */
int mirror_check_new_default(const struct metadata_fsm *m, const char *key, const char *value, char *text)
{
    if (strcmp(key, "cleanup.policy") != 0 || !topic_config_list_has(value, "compact")) {
        return 0;
    }
    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        const char *policy = metadata_topic_config(t, key);
        if (is_owned(t) && metadata_topic_config_set(t, key) == NULL && !topic_config_list_has(policy, "compact")) {
            (void)snprintf(text, ERRMSG_SIZE,
                           "this default would compact the mirrored topic \"%.100s\": first set cleanup.policy=%.20s "
                           "on the topic itself",
                           t->name, policy);
            return ERR_REFUSED;
        }
    }
    return 0;
}
