/* Turns the saved metadata into commands for this cluster's. What this cluster has set itself stays. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/access/access_state.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/fsm/metadata/metadata_backup.h"
#include "node/fsm/schema/registry.h"
#include "node/service/restore/restore_internal.h"
#include "node/service/restore/restore_protection.h"
#include "proto/base/sha256.h"

#define BATCH_ITEMS 100
#define BATCH_BYTES (256u << 10)

static char *borrow(const char *text)
{
    return (char *)(uintptr_t)text;
}

static int propose(struct restore_step *step, Cairn__Command__MetadataCommand *command)
{
    task_propose(step->task, command, RESTORE_PROPOSAL_TIMEOUT_MS, step->committed);
    return RESTORE_PROPOSED;
}

static int propose_undoable(struct restore_step *step, Cairn__Command__MetadataCommand *command)
{
    command->restore_job = step->job->spec->undoable ? step->job->id : 0;
    return propose(step, command);
}

/* ---- schemas ---- */

static void set_rules(Cairn__Native__RestoredSubject *subject, const struct registry_rules *rules)
{
    subject->level = rules->level;
    subject->mode = rules->mode;
    subject->normalize = rules->normalize;
}

static int propose_subject(struct restore_step *step, Cairn__Native__RestoredSubject *subject)
{
    Cairn__Native__ChangeRestore change = CAIRN__NATIVE__CHANGE_RESTORE__INIT;
    Cairn__Command__MetadataCommand command = restore_command(&change);

    change.id = step->job->id;
    change.change_case = CAIRN__NATIVE__CHANGE_RESTORE__CHANGE_SUBJECT;
    change.subject = subject;
    return propose(step, &command);
}

static int next_versions(struct restore_step *step, const struct registry_subject *from)
{
    Cairn__Native__RestoredSubject subject = CAIRN__NATIVE__RESTORED_SUBJECT__INIT;
    Cairn__Native__RestoredVersion versions[BATCH_ITEMS];
    Cairn__Native__RestoredVersion *pointers[BATCH_ITEMS];
    struct restore_cursor *cursor = &step->cursor;
    size_t bytes = 0;
    int rv = 0;

    for (; cursor->i < from->n && subject.n_versions < BATCH_ITEMS && bytes < BATCH_BYTES && rv == 0; cursor->i++) {
        Cairn__Native__RestoredVersion *v = &versions[subject.n_versions];
        cairn__native__restored_version__init(v);
        v->version = from->versions[cursor->i].version;
        v->id = from->versions[cursor->i].schema->id;
        v->deleted = from->versions[cursor->i].deleted;
        rv = registry_pack_content(from->versions[cursor->i].schema, &v->content);
        bytes += v->content.len;
        pointers[subject.n_versions++] = v;
    }
    if (cursor->i == from->n) {
        *cursor = (struct restore_cursor){.begun = true, .at = from->hh.next};
    }
    size_t n = subject.n_versions;
    subject.name = from->name;
    subject.last = from->version_last;
    subject.versions = pointers;
    set_rules(&subject, &from->rules);
    if (rv == 0) {
        rv = propose_subject(step, &subject);
    }
    for (size_t i = 0; i < n; i++) {
        free(pointers[i]->content.data);
    }
    return rv;
}

/* The highest id comes first, so that no schema that is registered meanwhile takes one of the others. A range of
 * the saved cluster counts even if it is unused, so that this cluster takes one too (registry_ids_restore()). */
int restore_next_schemas(struct restore_step *step)
{
    const struct registry *registry = metadata_fsm_registry(step->saved->metadata);
    Cairn__Native__RestoredSubject all = CAIRN__NATIVE__RESTORED_SUBJECT__INIT;

    if (!step->cursor.begun && registry->id_next != 0) {
        step->cursor = (struct restore_cursor){.begun = true, .at = registry->subjects};
        all.last = MAX(registry->id_next - 1, registry->own_id_next);
        set_rules(&all, &registry->rules);
        return propose_subject(step, &all);
    }
    step->cursor.ended = step->cursor.at == NULL;
    return step->cursor.ended ? 0 : next_versions(step, step->cursor.at);
}

/* ---- users, rules and quotas ---- */

/* A password of the backup must not open the account of a user who exists here. */
static bool exists_here(const struct restore_step *step, enum access_table table, const ProtobufCMessage *item)
{
    const struct access *here = metadata_fsm_access(service_metadata(step->task->service));
    const Quota *quota = (const Quota *)item;

    if (table == ACCESS_CREDENTIALS) {
        const Credential first = {.user = ((const Credential *)item)->user};
        size_t at = access_seek(here, table, &first);
        return at < here->tables[table].n &&
               strcmp(((const Credential *)here->tables[table].items[at])->user, first.user) == 0;
    }
    return table == ACCESS_QUOTAS &&
           access_quota(here, quota->user, quota->client, quota->address, (enum quota_kind)quota->kind) != NULL;
}

/* The verifiers of one user go into one command. */
static bool continues_user(const struct access_list *list, enum access_table table, size_t i)
{
    return table == ACCESS_CREDENTIALS && i > 0 &&
           strcmp(((const Credential *)list->items[i])->user, ((const Credential *)list->items[i - 1])->user) == 0;
}

int restore_next_access(struct restore_step *step)
{
    /* What limits a user comes before its password. */
    static const enum access_table order[ACCESS_TABLES] = {ACCESS_MEMBERS, ACCESS_ACLS, ACCESS_CREDENTIALS,
                                                           ACCESS_ADMINS, ACCESS_QUOTAS};
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Native__AccessChange change = CAIRN__NATIVE__ACCESS_CHANGE__INIT;
    AccessItems put = CAIRN__NATIVE__ACCESS_ITEMS__INIT;
    const struct access *saved = metadata_fsm_access(step->saved->metadata);
    enum access_table table = order[step->cursor.table];
    const struct access_list *list = &saved->tables[table];
    ProtobufCMessage *items[2 * BATCH_ITEMS];
    size_t i = step->cursor.i;
    size_t n = 0;

    for (; i < list->n && (n < BATCH_ITEMS || (n < 2 * BATCH_ITEMS && continues_user(list, table, i))); i++) {
        if (!exists_here(step, table, list->items[i])) {
            items[n++] = list->items[i];
        }
    }
    step->cursor.i = i < list->n ? i : 0;
    step->cursor.table += i == list->n;
    step->cursor.ended = step->cursor.table == ACCESS_TABLES;
    if (n == 0) {
        return 0;
    }
    access_items_set(&put, table, items, n);
    change.put = &put;
    change.secret = (ProtobufCBinaryData){sizeof saved->secret, (uint8_t *)(uintptr_t)saved->secret};
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ACCESS;
    command.change_access = &change;
    return propose_undoable(step, &command);
}

/* ---- configs ---- */

struct settings {
    Cairn__Command__Setting items[BATCH_ITEMS];
    Cairn__Command__Setting *pointers[BATCH_ITEMS];
    size_t n;
};
_Static_assert(BATCH_ITEMS >= METADATA_CONFIGS_MAX, "the configs of a topic fit");

static void add_setting(struct settings *settings, const char *key, const char *value)
{
    Cairn__Command__Setting *item = &settings->items[settings->n];

    cairn__command__setting__init(item);
    item->key = borrow(key);
    item->value = borrow(value);
    settings->pointers[settings->n++] = item;
}

static const char *owned_key(const char *key)
{
    return strncmp(key, "managed.by.", strlen("managed.by.")) == 0 ? key + strlen("managed.by.") : key;
}

/* Those of consumer groups, and the owners of what a restore brings. */
static bool is_group_config(const struct service *s, const char *key)
{
    const char *owned = owned_key(key);

    return (strncmp(owned, "group.", strlen("group.")) == 0 || strncmp(owned, "subject.", strlen("subject.")) == 0 ||
            strcmp(owned, "errors.deadletterqueue.topic.name.prefix") == 0) &&
           cluster_config_find(key, NULL) != CLUSTER_CONFIGS;
}

/* The defaults of topic configs come all together, and only into a cluster that has none of its own. Its topics then
 * inherit what they did before, and need no configs that their declarations lack. */
static bool is_restored_default(const struct service *s, const char *key)
{
    enum cluster_config id = cluster_config_find(owned_key(key), NULL);
    bool restored = id != CLUSTER_CONFIGS && cluster_config_rows[id].topic_key != NULL;

    for (id = CLUSTER_CONFIG_FOR_TOPICS; restored && id < CLUSTER_CONFIGS; id++) {
        restored = cluster_config_rows[id].topic_key == NULL || cluster_config_if_set(service_metadata(s), id) == NULL;
    }
    return restored;
}

/* The others describe the source's nodes, listeners and buckets. */
bool restore_brings_config(const struct service *s, const char *key)
{
    return is_group_config(s, key) || is_restored_default(s, key);
}

static int propose_configs(struct restore_step *step, struct settings *settings)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs set = CAIRN__COMMAND__SET_CONFIGS__INIT;

    if (settings->n == 0) {
        return 0;
    }
    set.set = settings->pointers;
    set.n_set = settings->n;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &set;
    return propose_undoable(step, &command);
}

/* In one command, because afterwards they cannot be told from this cluster's own. */
int restore_next_protection(struct restore_step *step)
{
    const struct metadata_fsm *m = service_metadata(step->task->service);
    const struct metadata_fsm *saved = step->saved->metadata;
    struct settings settings = {.n = 0};

    for (const struct restore_protection *p = restore_protections; p < restore_protections + RESTORE_PROTECTIONS; p++) {
        const char *value =
            restore_widens_protection(m, step->saved, p) ? p->strict : cluster_config_if_set(saved, p->all);
        if (value != NULL && cluster_config_if_set(m, p->all) == NULL) {
            add_setting(&settings, cluster_config_rows[p->all].rule.key, value);
        }
    }
    cluster_config_for_each (setting, saved) {
        const struct restore_protection *p = restore_protection_of(setting->key);
        if (!restore_brings_protection(m, setting->key) ||
            (p != NULL && cluster_config_find(setting->key, NULL) == p->all)) {
            continue;
        }
        if (settings.n == BATCH_ITEMS) {
            (void)snprintf(step->text, ERRMSG_SIZE,
                           "the source has security configs for too many listeners: set authentication and "
                           "authorization in this cluster, and resume the restore");
            return ERR_REFUSED;
        }
        add_setting(&settings, setting->key, setting->value);
    }
    step->cursor.ended = true;
    return propose_configs(step, &settings);
}

static int next_configs(struct restore_step *step, bool (*selects)(const struct service *s, const char *key))
{
    const struct metadata_setting *at =
        step->cursor.begun ? step->cursor.at : cluster_config_first(step->saved->metadata);
    struct settings settings = {.n = 0};

    for (; at != NULL && settings.n < BATCH_ITEMS; at = cluster_config_next(at)) {
        if (selects(step->task->service, at->key) &&
            cluster_config_of_key(service_metadata(step->task->service), at->key) == NULL) {
            add_setting(&settings, at->key, at->value);
        }
    }
    step->cursor = (struct restore_cursor){.begun = true, .at = at, .ended = at == NULL};
    return propose_configs(step, &settings);
}

int restore_next_configs(struct restore_step *step)
{
    return next_configs(step, is_group_config);
}

_Static_assert(2 * (CLUSTER_CONFIGS - CLUSTER_CONFIG_FOR_TOPICS) <= BATCH_ITEMS, "with their owners, in one command");

int restore_next_defaults(struct restore_step *step)
{
    return next_configs(step, is_restored_default);
}

/* ---- topics ---- */

struct uuid restore_topic_id(const Cairn__Native__RestoreSpec *spec, const struct uuid *source_id)
{
    uint8_t input[RESTORE_SALT_SIZE + sizeof source_id->bytes];
    uint8_t hash[SHA256_SIZE];
    uint64_t words[2] = {0};

    memcpy(input, spec->salt.data, RESTORE_SALT_SIZE);
    memcpy(input + RESTORE_SALT_SIZE, source_id->bytes, sizeof source_id->bytes);
    sha256_of(input, sizeof input, hash);
    for (size_t i = 0; i < sizeof(struct uuid); i++) {
        words[i / 8] = words[i / 8] << 8 | hash[i];
    }
    return uuid_from_random(words[0], words[1]);
}

/* Metadata that damage has cut short may be older than the change that turned tiering on. */
static bool was_tiered_later(const struct restore_saved *saved, const struct metadata_topic *t)
{
    for (uint32_t i = 0; i < t->n_partitions && !t->rules.tier.enabled; i++) {
        const struct point_tier *tier = point_tier(saved->point, t->partitions[i].group);
        if (tier != NULL && tier->epoch > t->tiering.epoch && tier->last_id != 0) {
            return true;
        }
    }
    return false;
}

/* The topic keeps the defaults of its old cluster where this one's differ. Otherwise "keep for ever" could become seven
 * days. */
static void collect_configs(const struct restore_step *step, const struct metadata_topic *t, struct settings *out)
{
    const char *forced = was_tiered_later(step->saved, t) ? "remote.storage.enable" : "";

    if (restore_pauses_schedule(step->saved, step->job->spec, t)) {
        forced = "schedule.paused"; /* such a topic is never tiered */
    }
    for (uint32_t i = 0; i < t->n_configs; i++) {
        if (strcmp(t->configs[i].key, forced) != 0) {
            add_setting(out, t->configs[i].key, t->configs[i].value);
        }
    }
    if (forced[0] != '\0' && out->n < METADATA_CONFIGS_MAX) {
        add_setting(out, forced, "true");
    }
    for (size_t id = CLUSTER_CONFIG_FOR_TOPICS; id < CLUSTER_CONFIGS && out->n < METADATA_CONFIGS_MAX; id++) {
        const char *key = cluster_config_rows[id].topic_key;
        if (key == NULL || metadata_topic_config_set(t, key) != NULL || strcmp(key, forced) == 0 ||
            (t->rules.schedule.enabled && strcmp(key, "cleanup.policy") == 0)) { /* compacted in any cluster */
            continue;
        }
        const char *here = cluster_config_topic_default(service_metadata(step->task->service), key);
        const char *there = metadata_topic_config(t, key);
        here = here != NULL ? here : metadata_config_default(key);
        if (there != NULL && here != NULL && there[0] != '\0' && strcmp(here, there) != 0) {
            add_setting(out, key, there);
        }
    }
}

/* Brings the plan up to date with the topics that this leader or an earlier one has created. */
static struct space_plan *current_plan(const struct restore_step *step)
{
    const struct service *s = step->task->service;
    const struct restore_job *job = step->job;
    struct restore_placement *placement = step->placement;
    struct placement_node nodes[METADATA_NODES_MAX];

    if (placement_gather(service_control(s), nodes) != placement->plan.n) {
        space_plan_init(&placement->plan, s, job->spec->space, job->spec->n_space, restore_fill_percent(job->spec),
                        false);
        placement->n_counted = 0;
    }
    memcpy(placement->plan.nodes, nodes, placement->plan.n * sizeof *nodes);
    for (; placement->n_counted < job->n_groups; placement->n_counted++) {
        size_t i = placement->n_counted;
        const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(s), job->groups[i]);
        const struct metadata_partition *source =
            metadata_fsm_partition_of_group(step->saved->metadata, job->source_groups[i]);
        for (uint32_t r = 0; p != NULL && source != NULL && r < p->n_replicas; r++) {
            space_plan_add(&placement->plan, p->replicas[r].node, p->group,
                           (int64_t)space_plan_stored_bytes(&placement->plan, step->saved->point, source));
        }
    }
    return &placement->plan;
}

/* New partitions are spread by their number. But these have sizes, so some may need other nodes. */
static void avoid_full_logs(const struct restore_step *step, const struct metadata_topic *t,
                            Cairn__Command__CreateTopic *create)
{
    uint64_t first_group = metadata_fsm_group_next(service_metadata(step->task->service));
    struct space_plan *plan = current_plan(step);

    for (uint32_t i = 0; i < t->n_partitions; i++) {
        space_plan_place(plan, first_group + i, space_plan_stored_bytes(plan, step->saved->point, &t->partitions[i]),
                         create->partitions[i]->nodes, (uint32_t)create->partitions[i]->n_nodes);
    }
    for (uint32_t i = 0; i < t->n_partitions; i++) { /* they count once the topic exists */
        for (size_t r = 0; r < create->partitions[i]->n_nodes; r++) {
            space_plan_add(plan, create->partitions[i]->nodes[r], first_group + i,
                           -(int64_t)space_plan_stored_bytes(plan, step->saved->point, &t->partitions[i]));
        }
    }
}

static int propose_topic(struct restore_step *step, const struct metadata_topic *t, struct uuid *id,
                         const Cairn__Command__MetadataCommand *placed)
{
    Cairn__Command__MetadataCommand command = *placed;
    Cairn__Command__CreateTopic create = *placed->create_topic;
    Cairn__Native__RestoredTopic restored = CAIRN__NATIVE__RESTORED_TOPIC__INIT;
    struct uuid origin_id = metadata_topic_origin(t);
    struct settings configs = {.n = 0};

    restored.job = step->job->id;
    restored.source_groups = calloc((size_t)t->n_partitions * RESTORE_ORIGINS_MAX, sizeof *restored.source_groups);
    if (restored.source_groups == NULL) {
        return ERR_NOMEM;
    }
    restored.inherited_groups = restored.source_groups + t->n_partitions;
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const struct point_tier *tier = point_tier(step->saved->point, t->partitions[i].group);
        restored.source_groups[restored.n_source_groups++] = t->partitions[i].group;
        for (size_t k = 0; k < step->job->spec->n_inherited; k++) {
            restored.inherited_groups[restored.n_inherited_groups++] = tier != NULL ? tier->origin_groups[k] : 0;
        }
    }
    collect_configs(step, t, &configs);
    create.topic_id = (ProtobufCBinaryData){sizeof id->bytes, id->bytes};
    create.configs = configs.pointers;
    create.n_configs = configs.n;
    create.origin_id = (ProtobufCBinaryData){sizeof origin_id.bytes, origin_id.bytes};
    create.restored = &restored;
    command.create_topic = &create;
    int rv = propose(step, &command);
    free(restored.source_groups);
    return rv;
}

int restore_next_topic(struct restore_step *step)
{
    const struct list *all = metadata_fsm_topics(step->saved->metadata);
    const struct list *before = step->cursor.begun ? step->cursor.at : all;
    const Cairn__Native__RestoreSpec *spec = step->job->spec;
    struct service *s = step->task->service;
    Cairn__Command__MetadataCommand *placed;

    step->cursor = (struct restore_cursor){.begun = true, .at = before->next, .ended = before->next == all};
    if (step->cursor.ended) {
        return 0;
    }
    const struct metadata_topic *t = list_entry(before->next, struct metadata_topic, link);
    struct uuid id = restore_topic_id(spec, &t->id);
    if (!restore_selects(step->saved, spec, t) || metadata_fsm_topic(service_metadata(s), &id) != NULL) {
        return 0;
    }
    int rv = control_place_topic(service_control(s), restore_name(spec, t), t->n_partitions, restore_replication(s, t),
                                 &placed, step->text);
    if (rv == 0) {
        avoid_full_logs(step, t, placed->create_topic);
        placed->create_topic->default_replicas = MAX(t->replication, t->default_replicas);
        rv = propose_topic(step, t, &id, placed);
        cairn__command__metadata_command__free_unpacked(placed, NULL);
    }
    return rv;
}
