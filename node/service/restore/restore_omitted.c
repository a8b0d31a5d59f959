/* A restore brings neither most of the source's cluster configs nor its mirrors. The job lists them, so that each
 * response can say what this cluster still lacks. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_backup.h"
#include "node/fsm/metadata/metadata_erasure.h"
#include "node/fsm/metadata/metadata_mirrors.h"
#include "node/fsm/metadata/queue_rules.h"
#include "node/fsm/metadata/schedule_routes.h"
#include "node/service/access/rule_warnings.h"
#include "node/service/access/security_settings.h"
#include "node/service/access/token_roles.h"
#include "node/service/restore/restore_internal.h"
#include "node/service/restore/restore_protection.h"
#include "node/service/service_guard.h"
#include "raft/bucket/read/point_search.h"

static bool is_omitted(const struct service *s, const Cairn__Native__RestoreSpec *spec, const char *key)
{
    if (restore_is_whole(spec) && restore_brings_protection(service_metadata(s), key)) {
        return false;
    }
    return !restore_brings_config(s, key) && cluster_config_find(key, NULL) != CLUSTER_CONFIG_BUCKET_KEY_FINGERPRINT;
}

/* This cluster knows its own ports, so its own backup tells nothing about them. */
static bool counts_as_guarded(const struct service *s, const struct restore_saved *saved,
                              const Cairn__Native__RestoreSpec *spec)
{
    return (restore_is_whole(spec) || !restore_is_from_here(s, spec)) && restore_source_was_guarded(saved);
}

static void list_config(const char *key, const char *value, Cairn__Native__RestoreConfig *items,
                        Cairn__Native__RestoreSpec *spec)
{
    Cairn__Native__RestoreConfig *item = &items[spec->n_source_configs];

    cairn__native__restore_config__init(item);
    item->key = (char *)(uintptr_t)key;
    item->value = (char *)(uintptr_t)value;
    spec->source_configs[spec->n_source_configs++] = item;
}

static void list_configs(const struct service *s, const struct restore_saved *saved, bool protecting,
                         Cairn__Native__RestoreConfig *items, Cairn__Native__RestoreSpec *spec)
{
    const char *replaced = counts_as_guarded(s, saved, spec) ? "authentication" : "";

    if (protecting && replaced[0] != '\0' && is_omitted(s, spec, replaced)) {
        list_config(replaced, "required", items, spec);
    }
    cluster_config_for_each (setting, saved->metadata) {
        if (spec->n_source_configs < RESTORE_CONFIGS_MAX && is_omitted(s, spec, setting->key) &&
            (restore_protection_of(setting->key) != NULL) == protecting && strcmp(setting->key, replaced) != 0) {
            list_config(setting->key, setting->value, items, spec);
        }
    }
}

bool restore_list_omitted(struct task *t, const struct restore_saved *saved, Cairn__Native__RestoreSpec *spec)
{
    Cairn__Native__RestoreConfig *items = task_alloc(t, RESTORE_CONFIGS_MAX, sizeof *items);

    assert(spec->n_source_configs == 0 && spec->n_source_mirrors == 0);
    spec->source_configs = (Cairn__Native__RestoreConfig **)task_alloc(t, RESTORE_CONFIGS_MAX, sizeof(void *));
    spec->source_mirrors = (char **)task_alloc(t, MIRRORS_MAX, sizeof(char *));
    if (items == NULL || spec->source_configs == NULL || spec->source_mirrors == NULL) {
        return false;
    }
    list_configs(t->service, saved, true, items, spec);
    if (restore_is_whole(spec)) {
        list_configs(t->service, saved, false, items, spec);
        for (uint32_t i = 0; i < metadata_fsm_mirrors(saved->metadata); i++) {
            spec->source_mirrors[spec->n_source_mirrors++] = metadata_fsm_mirror_at(saved->metadata, i)->spec->name;
        }
    }
    return true;
}

void restore_warn(struct restore_notes *notes, Cairn__Native__RestoreResponse *response, const char *format, ...)
{
    char *text = notes->texts[response->n_warnings];
    va_list args;

    assert(response->n_warnings < RESTORE_WARNINGS_MAX);
    va_start(args, format);
    (void)vsnprintf(text, RESTORE_TEXT_SIZE, format, args);
    va_end(args);
    response->warnings = notes->warnings;
    notes->warnings[response->n_warnings++] = text;
}

/* What is in force counts, because a port can require logins without any config. @listener "": on some port. */
static bool is_strict_here(const struct service *s, const struct restore_protection *p, const char *listener)
{
    bool of_logins = p->all == CLUSTER_CONFIG_AUTHENTICATION;

    if (listener[0] == '\0') {
        return (security_protection(s) & (of_logins ? PROTECTION_SOME_LOGINS : PROTECTION_SOME_ACLS)) != 0;
    }
    if (of_logins) {
        return guard_authentication(s, listener) == AUTHENTICATION_REQUIRED;
    }
    return guard_authorization(s, listener) == AUTHORIZATION_ENFORCE;
}

/* The source's config that is stricter than this cluster. NULL: there is none. */
static const Cairn__Native__RestoreConfig *
lacking_protection(const struct service *s, const Cairn__Native__RestoreSpec *spec, const struct restore_protection *p)
{
    for (size_t i = 0; i < spec->n_source_configs; i++) {
        const Cairn__Native__RestoreConfig *config = spec->source_configs[i];
        char listener[CLUSTER_CONFIG_KEY_SIZE];
        enum cluster_config id = cluster_config_find(config->key, listener);
        if ((id == p->all || id == p->listener) && strcmp(config->value, p->strict) == 0 &&
            !is_strict_here(s, p, listener)) {
            return config;
        }
    }
    return NULL;
}

bool restore_exposes_topics(const struct service *s, const Cairn__Native__RestoreSpec *spec,
                            char text[RESTORE_TEXT_SIZE])
{
    for (const struct restore_protection *p = restore_protections; p < restore_protections + RESTORE_PROTECTIONS; p++) {
        const char *key = cluster_config_rows[p->all].rule.key;
        if (lacking_protection(s, spec, p) != NULL && !is_strict_here(s, p, "") &&
            cluster_config_if_set(service_metadata(s), p->all) == NULL) {
            (void)snprintf(text, RESTORE_TEXT_SIZE,
                           "the source %s, but %s. First run \"cairn config alter %s=%s\", or accept that with %s=off",
                           p->source_did, p->risk, key, p->strict, key);
            return true;
        }
    }
    return false;
}

static void append_name(char names[RESTORE_TEXT_SIZE], const char *name)
{
    size_t at = strlen(names);

    (void)snprintf(names + at, RESTORE_TEXT_SIZE - at, "%s%s", at > 0 ? ", " : "", name);
}

static void warn_about_mirrors(const struct metadata_fsm *m, const Cairn__Native__RestoreSpec *spec,
                               struct restore_notes *notes, Cairn__Native__RestoreResponse *response)
{
    char names[RESTORE_TEXT_SIZE] = "";

    for (size_t i = 0; i < spec->n_source_mirrors; i++) {
        if (metadata_fsm_mirror_named(m, spec->source_mirrors[i]) == NULL) {
            append_name(names, spec->source_mirrors[i]);
        }
    }
    if (names[0] != '\0') {
        restore_warn(notes, response,
                     "the source's mirrors are not restored, and their topics become ordinary ones: %s", names);
    }
}

void restore_note_omitted(const struct service *s, const Cairn__Native__RestoreSpec *spec, struct restore_notes *notes,
                          Cairn__Native__RestoreResponse *response)
{
    const struct metadata_fsm *m = service_metadata(s);
    bool has_bucket = cluster_config_text(m, CLUSTER_CONFIG_BUCKET_URL)[0] != '\0'; /* then it keeps that one */

    response->missing_configs = notes->configs;
    for (size_t i = 0; i < spec->n_source_configs && i < RESTORE_CONFIGS_MAX && restore_is_whole(spec); i++) {
        const char *here = cluster_config_of_key(m, spec->source_configs[i]->key);
        if (has_bucket && strncmp(spec->source_configs[i]->key, "bucket.", strlen("bucket.")) == 0) {
            continue;
        }
        if (here == NULL || strcmp(here, spec->source_configs[i]->value) != 0) {
            notes->configs[response->n_missing_configs++] = spec->source_configs[i];
        }
    }
    for (const struct restore_protection *p = restore_protections; p < restore_protections + RESTORE_PROTECTIONS; p++) {
        const Cairn__Native__RestoreConfig *config = lacking_protection(s, spec, p);
        if (config != NULL) {
            restore_warn(notes, response, "the source %s, but %s. To change that: cairn config alter %s=%s",
                         p->source_did, p->risk, config->key, config->value);
        }
    }
    warn_about_mirrors(m, spec, notes, response);
}

/* ---- topics that are left out ---- */

static void warn_about_old_metadata(const struct restore_saved *saved, const Cairn__Native__RestoreSpec *spec,
                                    struct restore_notes *notes, Cairn__Native__RestoreResponse *response)
{
    char names[RESTORE_TEXT_SIZE] = "";
    char time[POINT_TIME_SIZE];
    size_t n_later = 0;

    restore_warn(notes, response,
                 "the backup of the metadata is damaged, so topics, configs, schemas, users and ACLs come back as they "
                 "were at %s. If the source required authentication only later, this command cannot warn of that",
                 point_time_format(saved->times_ms[0], time));
    for (size_t i = 0; i < saved->point->n_rows; i++) {
        n_later += saved->point->rows[i].group >= metadata_fsm_group_next(saved->metadata);
    }
    if (n_later > 0) {
        restore_warn(notes, response,
                     "partitions that were created after that time are not restored, because their topics' names are "
                     "lost: %zu in all",
                     n_later);
    }
    list_for_each (pos, metadata_fsm_topics(saved->metadata)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (restore_is_whole(spec) && restore_saved_dropped(saved, t)) {
            append_name(names, t->name);
        }
    }
    if (names[0] != '\0') {
        restore_warn(notes, response,
                     "these topics are not restored, because they were purged or left out of the backup after that "
                     "time: %s",
                     names);
    }
}

static void warn_about_excluded_queues(const struct restore_saved *saved, const Cairn__Native__RestoreSpec *spec,
                                       struct restore_notes *notes, Cairn__Native__RestoreResponse *response)
{
    char names[RESTORE_TEXT_SIZE] = "";

    for (size_t i = 0; i < spec->n_excluded; i++) {
        if (queue_usable_topic(saved->metadata, spec->excluded[i]) != NULL) {
            append_name(names, spec->excluded[i]);
        }
    }
    if (names[0] != '\0') {
        restore_warn(notes, response,
                     "retries or dead letters wait until you create these excluded topics again, with "
                     "errors.deadletterqueue.group.enable=true: %s",
                     names);
    }
}

static void warn_about_schedules(const struct restore_saved *saved, const Cairn__Native__RestoreSpec *spec,
                                 struct restore_notes *notes, Cairn__Native__RestoreResponse *response)
{
    char names[RESTORE_TEXT_SIZE] = "";
    char left_out[RESTORE_TEXT_SIZE] = "";

    list_for_each (pos, metadata_fsm_topics(saved->metadata)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        const struct metadata_topic *target = t->rules.schedule.enabled ? schedule_target_of(saved->metadata, t) : NULL;
        if (restore_pauses_schedule(saved, spec, t) && restore_selects(saved, spec, t)) {
            append_name(names, restore_name(spec, t));
        } else if (target != NULL && spec->new_name[0] == '\0' && restore_selects(saved, spec, target) &&
                   !restore_selects(saved, spec, t)) {
            append_name(left_out, t->name);
        }
    }
    if (left_out[0] != '\0') {
        restore_warn(notes, response,
                     "the targets of these schedule topics are restored without them, so what they have delivered "
                     "since the restore point is not delivered again: %s",
                     left_out);
    }
    if (names[0] != '\0') {
        restore_warn(notes, response,
                     "these schedule topics are restored paused, because their targets may already have some of the "
                     "records. Check that, and run \"cairn schedule resume\": %s",
                     names);
    }
}

/* The exception to I13. */
static void warn_about_following(const struct restore_saved *saved, const Cairn__Native__RestoreSpec *spec,
                                 struct restore_notes *notes, Cairn__Native__RestoreResponse *response)
{
    char names[RESTORE_TEXT_SIZE] = "";

    list_for_each (pos, metadata_fsm_topics(saved->metadata)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (topic_follows(&t->mirroring) && restore_selects(saved, spec, t)) {
            append_name(names, restore_name(spec, t));
        }
    }
    if (names[0] != '\0') {
        restore_warn(notes, response,
                     "a mirror was copying these topics, so the point may have only part of a transaction, and group "
                     "offsets that are older than their output. The primary's backup is consistent: %s",
                     names);
    }
}

/* See collect_configs() in restore_settings.c. */
static void warn_about_defaults(const struct service *s, const struct restore_saved *saved,
                                const Cairn__Native__RestoreSpec *spec, struct restore_notes *notes,
                                Cairn__Native__RestoreResponse *response)
{
    char names[RESTORE_TEXT_SIZE] = "";

    for (enum cluster_config id = CLUSTER_CONFIG_FOR_TOPICS; id < CLUSTER_CONFIGS; id++) {
        const struct cluster_config_row *row = &cluster_config_rows[id];
        if (row->topic_key != NULL && !(restore_is_whole(spec) && restore_brings_config(s, row->rule.key)) &&
            strcmp(cluster_config_text(saved->metadata, id), cluster_config_text(service_metadata(s), id)) != 0) {
            append_name(names, row->topic_key);
        }
    }
    if (names[0] != '\0') {
        restore_warn(
            notes, response,
            "this cluster has other defaults than the source, so the restored topics get the source's as their "
            "own configs. Declare them if you use \"cairn apply\", which would remove them: %s",
            names);
    }
}

static void warn_about_logins(const struct service *s, const struct restore_saved *saved, struct restore_notes *notes,
                              Cairn__Native__RestoreResponse *response)
{
    static const char way_in[] = "To follow and finish the restore, log in as an administrator, or use -b "
                                 "unix:DATA_DIR/admin.sock on a node";

    if (restore_source_was_guarded(saved) && restore_brings_protection(service_metadata(s), "authentication")) {
        if (saved->point->port_guard == POINT_GUARD(UNKNOWN)) {
            restore_warn(notes, response,
                         "the source had ports on the network, so this cluster will require logins. %s. If the source "
                         "was open (insecure = true), set authentication=off here",
                         way_in);
        } else {
            restore_warn(notes, response, "the source required authentication, and so will this cluster. %s", way_in);
        }
        return;
    }
    cluster_config_for_each (setting, saved->metadata) {
        const struct restore_protection *p = restore_protection_of(setting->key);
        if (p != NULL && strcmp(setting->value, p->strict) == 0 &&
            restore_brings_protection(service_metadata(s), setting->key)) {
            restore_warn(notes, response, "the source %s, and so will this cluster. %s", p->source_did, way_in);
            return;
        }
    }
}

void restore_note_left_out(const struct service *s, const struct restore_saved *saved,
                           const Cairn__Native__RestoreSpec *spec, struct restore_notes *notes,
                           Cairn__Native__RestoreResponse *response)
{
    const struct access_list *rules = &metadata_fsm_access(saved->metadata)->tables[ACCESS_ACLS];
    char text[ERRMSG_SIZE];

    if (restore_is_whole(spec) && rules_of_access_name_services(s, metadata_fsm_access(saved->metadata), text)) {
        restore_warn(notes, response, "%s", text);
    }
    if (restore_is_whole(spec) && token_roles_ignored(s) && first_denied_role(rules->items, rules->n) != NULL) {
        restore_warn(notes, response,
                     "the backup has deny rules for roles, but tokens give no roles here. If the source had "
                     "oauth.roles.claim, set it on all nodes");
    }
    if (saved->damaged[0].kind != OBJECT_NONE) {
        warn_about_old_metadata(saved, spec, notes, response);
    }
    const struct metadata_topic *audit = metadata_fsm_topic_named(saved->metadata, METADATA_AUDIT_TOPIC);
    if (restore_is_whole(spec) && audit != NULL && restore_saved_has(saved, audit)) {
        char id[UUID_TEXT_SIZE];
        struct uuid cluster;

        memcpy(cluster.bytes, spec->cluster.data, sizeof cluster.bytes);
        restore_warn(notes, response,
                     "the source's audit log is not restored, because this cluster keeps its own. To get a copy, "
                     "restore once more after the finish, with --cluster %s --topic %s --as old-audit",
                     uuid_format(&cluster, id), METADATA_AUDIT_TOPIC);
    }
    if (restore_is_whole(spec)) {
        warn_about_logins(s, saved, notes, response);
    }
    warn_about_defaults(s, saved, spec, notes, response);
    warn_about_following(saved, spec, notes, response);
    warn_about_excluded_queues(saved, spec, notes, response);
    warn_about_schedules(saved, spec, notes, response);
}
