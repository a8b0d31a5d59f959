/* The steps of the schema job that give the subjects the source's deletions, compatibility settings and latest
 * versions. */
#include <stdio.h>
#include <stdlib.h>

#include "node/fsm/metadata/registry_ids.h"
#include "node/service/mirror/job_schemas.h"
#include "node/service/mirror/local_items.h"
#include "node/service/mirror/mirror_sync.h"
#include "node/service/service_internal.h"
#include "proto/schema/encrypt_rules.h"

/* ---- deletions ---- */

/* The application that owns the subjects TOPIC-key and TOPIC-value has moved here with its topic. */
static bool has_moved(const struct service *s, const char *subject)
{
    char topic[METADATA_NAME_MAX + 1];

    if (registry_context_size(subject) > 0 || registry_topic_of(subject, topic, sizeof topic) == NULL) {
        return false;
    }
    const struct metadata_topic *t = metadata_fsm_topic_named(service_metadata(s), topic);
    return t != NULL && t->mirroring.state == MIRROR_PROMOTED;
}

static bool is_live_at_source(const struct task *task, const char *subject, uint32_t id)
{
    char key[KEY_SIZE];

    return json_object_get(round_of(task)->live_ids, schemas_key(subject, id, key)) != NULL;
}

/* @key is one of live_ids. */
static void delete_copies(struct mirror_round *round, const char *key)
{
    char *name;
    uint32_t id = (uint32_t)strtoul(key, &name, 10);

    assert(*name == ' ');
    const struct registry_subject *subject = registry_subject_named(service_registry(round->service), name + 1);
    for (uint32_t i = 0; subject != NULL && i < subject->n; i++) {
        if (subject->versions[i].schema->id == id && !subject->versions[i].deleted) {
            schemas_add_version(round,
                                (struct source_version){.subject = round_text(round, kafka_string(subject->name)),
                                                        .version = subject->versions[i].version,
                                                        .id = id,
                                                        .deleted = true});
        }
    }
}

/* The source does not list what it has deleted permanently, so only the last round's list shows that. A registry
 * without any subject is more likely to have lost its data. */
static void compare_with_last_round(struct mirror_round *round)
{
    struct schema_copy *c = round->state;
    const char *key;
    json_t *value;

    if (round_mirror(round)->spec->registry == NULL || round->job->failed || json_array_size(c->r->subjects) == 1) {
        return;
    }
    uint64_t hash = source_registry_url_hash(c->r->registry);
    json_object_foreach (c->live_ids, key, value) {
        if (hash == c->registry_hash && json_object_get(c->r->live_ids, key) == NULL) {
            delete_copies(round, key);
        }
    }
    json_decref(c->live_ids);
    c->live_ids = json_incref(c->r->live_ids);
    c->registry_hash = hash;
}

void schemas_find_deletions(struct mirror_round *round)
{
    struct schema_copy *c = round->state;
    char name[LOCAL_ITEM_NAME_SIZE];

    local_changes_begin(&c->local);
    for (struct source_version *v = c->r->first; v != NULL; v = v->next) {
        (void)snprintf(name, sizeof name, "schema %u (version %u of subject \"%s\")", v->id, v->version, v->subject);
        if (!v->deleted && local_changes_keep(&c->local, round, name, schemas_find_copy(round->task, v) != NULL, 1)) {
            v->body = NULL;
        }
    }
    compare_with_last_round(round);
}

static void deletion_stored(struct task *task, int error, const struct metadata_reply *reply)
{
    const struct source_version *v = round_of(task)->sorted[round_of(task)->at];

    if (error != 0) {
        round_note(task->state, MIRROR_SYNC_DIFFERS, NULL, -1,
                   "version %u of subject \"%.200s\" is deleted at the source, but not here: %s", v->version,
                   v->subject, reply->text[0] != '\0' ? reply->text : err_text(error));
    }
}

/* From the highest id down, because a schema cannot be deleted before those that refer to it. */
void schemas_copy_deletions(struct task *task)
{
    struct schema_round *r = round_of(task);

    while (r->at > 0) {
        const struct source_version *v = r->sorted[--r->at];
        const struct registry_version *copy = v->body == NULL ? schemas_find_copy(task, v) : NULL;
        Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
        Cairn__Command__DeleteSchema deletion = CAIRN__COMMAND__DELETE_SCHEMA__INIT;

        if (copy != NULL && copy->version != v->version && !v->deleted) {
            round_note(task->state, MIRROR_SYNC_DIFFERS, NULL, -1,
                       "schema %u is version %u of subject \"%.200s\" at the source, and version %u here", v->id,
                       v->version, v->subject, copy->version);
        }
        if (copy != NULL && v->deleted && !copy->deleted && !has_moved(task->service, v->subject)) {
            deletion.subject = (char *)(uintptr_t)v->subject;
            deletion.revision = registry_revision(service_registry(task->service), v->subject);
            deletion.version = copy->version;
            command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DELETE_SCHEMA;
            command.delete_schema = &deletion;
            task_propose(task, &command, MIRROR_SYNC_TIMEOUT_MS, deletion_stored);
            job_repeat(task, 0, 0);
            return;
        }
    }
}

/* ---- compatibility settings ---- */

static struct registry_rules rules_of(const json_t *config)
{
    const char *level = json_string_value(json_object_get(config, "compatibilityLevel"));
    const json_t *normalize = json_object_get(config, "normalize");
    struct registry_rules rules = {0};

#define X(name, number) rules.level = level != NULL && strcmp(level, #name) == 0 ? (number) : rules.level;
    REGISTRY_LEVELS(X)
#undef X
    if (json_is_boolean(normalize)) {
        rules.normalize = json_is_true(normalize) ? REGISTRY_NORMALIZE_ON : REGISTRY_NORMALIZE_OFF;
    }
    return rules;
}

/* Of several mirrors, the oldest one sets the rules for the whole registry. After "cairn mirror alter --no-registry"
 * during a round, there may be none. */
static bool sets_global_rules(const struct mirror_round *round)
{
    for (uint32_t i = 0;; i++) {
        const struct metadata_mirror *mirror = metadata_fsm_mirror_at(service_metadata(round->service), i);

        if (mirror == NULL) {
            return false;
        }
        if (mirror->spec->registry != NULL && mirror_syncs(mirror)) {
            return mirror->id == round->job->key;
        }
    }
}

static bool rules_differ(const struct mirror_round *round, const char *name, struct registry_rules wanted)
{
    const struct registry *all = service_registry(round->service);
    const struct registry_subject *subject = registry_subject_named(all, name);

    if (name[0] == '\0') {
        struct registry_rules here = registry_rules_of(all, name);
        return wanted.level != 0 && sets_global_rules(round) &&
               (wanted.level != here.level ||
                (wanted.normalize == REGISTRY_NORMALIZE_ON) != (here.normalize == REGISTRY_NORMALIZE_ON));
    }
    return subject != NULL && !has_moved(round->service, name) &&
           (wanted.level != subject->rules.level || wanted.normalize != subject->rules.normalize);
}

static uint64_t number_of_rules(struct registry_rules rules)
{
    return (uint64_t)rules.level * REGISTRY_NORMALIZE_END + rules.normalize;
}

static bool must_set_rules(struct mirror_round *round, const char *subject, struct registry_rules wanted)
{
    const struct registry *all = service_registry(round->service);
    const struct registry_subject *found = registry_subject_named(all, subject);
    struct schema_copy *c = round->state;
    bool differ = rules_differ(round, subject, wanted);
    char name[LOCAL_ITEM_NAME_SIZE] = "the registry's compatibility setting";
    uint64_t here = number_of_rules(all->rules);

    if (subject[0] != '\0') {
        (void)snprintf(name, sizeof name, "the compatibility setting of subject \"%s\"", subject);
        here = found != NULL ? number_of_rules(found->rules) : 0;
    }
    return !local_changes_keep(&c->local, round, name, here, differ ? number_of_rules(wanted) : here) && differ;
}

static void rules_stored(struct task *task, int error, const struct metadata_reply *reply)
{
    if (error != 0) {
        round_fail(task->state, NULL, -1, "cannot store a compatibility setting of the source's schemas: %s",
                   reply->text[0] != '\0' ? reply->text : err_text(error));
    }
}

/* Cairn has no default rule sets. Versions that exist have their rules, and pass them on to the next ones. */
static void report_default_rules(struct mirror_round *round, const char *subject, const json_t *config)
{
    if (encrypt_rules_exist(json_object_get(config, "defaultRuleSet")) ||
        encrypt_rules_exist(json_object_get(config, "overrideRuleSet"))) {
        round_block(round, "rules_not_copied", NULL, -1,
                    "the source's /config/%.200s has a default or override rule set that encrypts fields. Cairn does "
                    "not apply it, so new schemas here could leave those fields in clear text",
                    subject);
    }
}

void schemas_copy_rules(struct task *task)
{
    struct schema_round *r = round_of(task);

    while (r->at < json_array_size(r->subjects) && mirror_syncs(round_mirror(task->state))) {
        const char *name = subject_at(r, r->at++);
        const json_t *config = json_object_get(r->configs, name);
        Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
        Cairn__Command__SetSchemaRules set = CAIRN__COMMAND__SET_SCHEMA_RULES__INIT;

        report_default_rules(task->state, name, config);
        if (config != NULL && must_set_rules(task->state, name, rules_of(config))) {
            set.subject = (char *)(uintptr_t)name;
            set.has_level = true;
            set.level = rules_of(config).level;
            set.has_normalize = true;
            set.normalize = rules_of(config).normalize;
            command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_SCHEMA_RULES;
            command.set_schema_rules = &set;
            task_propose(task, &command, MIRROR_SYNC_TIMEOUT_MS, rules_stored);
            job_repeat(task, 0, 0);
            return;
        }
    }
}

/* ---- latest versions ---- */

/* An older version of the source got the highest number here. Serializers that use the latest version would take it. */
static bool is_overtaken(const struct task *task, const struct source_version *v)
{
    const struct registry_subject *subject = registry_subject_named(service_registry(task->service), v->subject);
    const struct registry_version *latest = registry_version_of(subject, 0);
    uint32_t n_copies = 0;

    if (latest == NULL || latest->schema->id == v->id || !is_live_at_source(task, v->subject, latest->schema->id)) {
        return false;
    }
    for (uint32_t i = 0; i < subject->n; i++) {
        n_copies += subject->versions[i].schema->id == v->id && !subject->versions[i].deleted;
    }
    /* Only once, or two opposite mirrors could overtake each other for ever. */
    return n_copies == 1 && !has_moved(task->service, v->subject);
}

static void latest_stored(struct task *task, int error, const struct metadata_reply *reply)
{
    if (error != 0) {
        round_fail(task->state, NULL, -1, "cannot make the source's latest schema the latest here: %s",
                   reply->text[0] != '\0' ? reply->text : err_text(error));
    }
}

/* Versions cannot be renumbered, because schemas refer to them. So the schema gets a second one. */
static void register_again(struct task *task, const char *subject, const struct registry_schema *schema)
{
    const struct registry *all = service_registry(task->service);
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__RegisterSchema again = CAIRN__COMMAND__REGISTER_SCHEMA__INIT;
    ProtobufCBinaryData packed;

    if (registry_pack_content(schema, &packed) == 0) {
        again.content = cairn__command__schema_content__unpack(NULL, packed.len, packed.data);
        free(packed.data);
    }
    if (again.content == NULL) {
        latest_stored(task, ERR_NOMEM, &(struct metadata_reply){0});
        return;
    }
    again.subject = (char *)(uintptr_t)subject;
    again.revision = registry_revision(all, subject);
    again.id = schema->id;
    again.version = registry_subject_named(all, subject)->version_last + 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_REGISTER_SCHEMA;
    command.register_schema = &again;
    task_propose(task, &command, MIRROR_SYNC_TIMEOUT_MS, latest_stored);
    cairn__command__schema_content__free_unpacked(again.content, NULL);
}

/* Such as those that the source has deleted permanently while no job was reading it. */
static void report_local_versions(struct mirror_round *round)
{
    const struct registry *all = service_registry(round->service);
    struct local_items report = local_items_begin(round, "schema versions");

    for (const struct registry_subject *s = all->subjects; s != NULL; s = s->hh.next) {
        for (const struct registry_version *v = s->versions; s->n > 0 && v < s->versions + s->n; v++) {
            bool is_own = all->own_id_next != 0 &&
                          v->schema->id / REGISTRY_OWN_RANGE_IDS == all->own_id_next / REGISTRY_OWN_RANGE_IDS;
            if (!v->deleted && (!is_own || report.reversed) &&
                !is_live_at_source(round->task, s->name, v->schema->id) && !has_moved(round->service, s->name)) {
                local_items_add_schema(&report, s->name, v->version);
            }
        }
    }
    local_items_end(&report);
}

void schemas_copy_latest(struct task *task)
{
    struct mirror_round *round = task->state;
    struct schema_copy *c = round->state;

    while (c->r->first != NULL && mirror_syncs(round_mirror(round))) {
        const struct source_version *v = c->r->first;
        const struct registry_version *copy = v->latest && v->body == NULL ? schemas_find_copy(task, v) : NULL;

        c->r->first = v->next;
        if (copy != NULL && is_overtaken(task, v)) {
            register_again(task, v->subject, copy->schema);
            job_repeat(task, 0, 0);
            return;
        }
    }
    if (c->r->first == NULL) {
        local_changes_commit(&c->local, round);
    }
    if (!round->job->failed) {
        report_local_versions(round);
    }
}
