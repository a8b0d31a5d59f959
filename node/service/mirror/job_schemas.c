/* The job that copies the source's schemas with their ids, their soft deletions and the compatibility settings.
 *
 * A round reads the subjects one after the other, and then imports what is missing. Ids never differ, because records
 * name them. A version number may: if an application has moved here and registered that version, the source's gets the
 * next free one. Nothing is deleted permanently, because records here may outlive those at the source. */
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "node/service/mirror/mirror_sync.h"
#include "node/service/mirror/source_registry.h"
#include "node/service/schema/service_schema.h"
#include "node/service/service_internal.h"
#include "proto/schema/json_printer.h"

#define PAUSE_FACTOR 3 /* a large registry is read at most a quarter of the time */
#define KEY_SIZE (2 * REGISTRY_SUBJECT_MAX + 16)

/* A version of a subject at the source. */
struct source_version {
    const char *subject;
    uint32_t version;
    uint32_t id;
    bool deleted;
    json_t *body; /* NULL: it was found to be the same here */
    struct source_version *next;
};

/* Only the first two members outlast a round. */
struct schema_copy {
    struct mirror_job job;
    /* By version_key(): [id, digest of the text] of the versions that an import has found to be the same here. Of
     * these, only the latest of each subject is read again. */
    json_t *verified;

    struct schema_round {
        struct source_registry *registry;
        json_t *subjects;
        size_t subject_at;
        json_t *all; /* the present subject's version numbers, ... */
        json_t *live;
        size_t left;  /* ... and how many are still to be read, from the last one down */
        bool rereads; /* the subject was deleted and registered again */
        json_t *response;
        json_t *ids;     /* by version_key() */
        json_t *configs; /* by subject; "" is the registry */
        struct source_version *first;
        struct source_version **sorted; /* by id */
        size_t n_versions;
        size_t at; /* in @sorted, and then in @subjects */
        struct service_schema_import import;
        struct task_op importing;
        char target[SOURCE_REGISTRY_PATH_SIZE];
        char *text;
    } *r;
};

static struct schema_round *round_of(const struct task *task)
{
    return ((struct schema_copy *)job_state(task))->r;
}

static void schema_copy_check(const struct task *t)
{
    const struct schema_copy *c = t->state;

    assert(c->verified == NULL || json_is_object(c->verified));
}

static void schema_copy_free(struct task *t)
{
    json_decref(((struct schema_copy *)t->state)->verified);
}

static void release_round(void *data)
{
    struct schema_round *r = data;
    json_t *owned[] = {r->subjects, r->all, r->live, r->response, r->ids, r->configs};

    for (size_t i = 0; i < sizeof owned / sizeof owned[0]; i++) {
        json_decref(owned[i]);
    }
    free(r->text);
}

static const char *version_key(const char *subject, uint32_t version, char out[KEY_SIZE])
{
    (void)snprintf(out, KEY_SIZE, "%u %s", version, subject);
    return out;
}

static uint32_t number_of(const json_t *value)
{
    json_int_t n = json_integer_value(value);

    return n > 0 && n <= INT32_MAX ? (uint32_t)n : 0;
}

static json_int_t digest_of(const json_t *body)
{
    const json_t *text = json_object_get(body, "schema");

    return (json_int_t)(XXH3_64bits(json_string_value(text), json_string_length(text)) >> 1);
}

/* The version here that stands for @v. NULL: it must be imported. */
static const struct registry_version *find_copy(const struct service *s, const struct source_version *v)
{
    const struct registry_subject *subject = registry_subject_named(service_registry(s), v->subject);
    const struct registry_version *found = registry_version_of(subject, v->version);

    if (found == NULL || (found->schema->id == v->id && (v->deleted || !found->deleted))) {
        return found;
    }
    found = NULL;
    for (uint32_t i = 0; i < subject->n; i++) {
        const struct registry_version *other = &subject->versions[i];
        if (other->schema->id == v->id && (other->deleted == v->deleted || (found == NULL && v->deleted))) {
            found = other;
        }
    }
    return found;
}

/* ---- reading ---- */

static void read_subjects(struct task *task)
{
    struct mirror_round *round = task->state;
    const struct metadata_mirror *mirror = round_mirror(round);
    struct schema_copy *c = round->state;

    round_list_topics(round, "schemas_not_copied", NULL);
    round_start(round, mirror->spec->registry != NULL && mirror_syncs(mirror));
    c->verified = c->verified != NULL ? c->verified : json_object();
    c->r = round->job->ended ? NULL : task_own(task, task_alloc(task, 1, sizeof *c->r), release_round);
    if (c->r == NULL) {
        return;
    }
    c->r->ids = json_object();
    c->r->configs = json_object();
    c->r->registry = source_registry_open(round);
    if (c->r->registry != NULL) {
        source_registry_get(c->r->registry, "/subjects?deleted=true", "", "", &c->r->subjects);
    }
}

static void check_subjects(struct task *task)
{
    struct schema_round *r = round_of(task);
    bool valid = json_is_array(r->subjects);

    for (size_t i = 0; valid && i < json_array_size(r->subjects); i++) {
        valid = json_string_length(json_array_get(r->subjects, i)) > 0;
    }
    if (!valid && r->subjects != NULL) {
        round_fail(task->state, NULL, -1, "the source's schema registry does not respond with a list of subjects");
    }
    if (!valid || json_array_append_new(r->subjects, json_string("")) != 0) {
        job_end_round(task);
    }
}

/* "" comes last, and stands for the whole registry. */
static const char *subject_at(const struct schema_round *r, size_t i)
{
    return json_string_value(json_array_get(r->subjects, i));
}

static void read_all_versions(struct task *task)
{
    struct schema_round *r = round_of(task);

    if (subject_at(r, r->subject_at)[0] != '\0') {
        source_registry_get(r->registry, "/subjects/", subject_at(r, r->subject_at), "/versions?deleted=true", &r->all);
    }
}

static void read_live_versions(struct task *task)
{
    struct schema_round *r = round_of(task);

    r->left = subject_at(r, r->subject_at)[0] != '\0' ? json_array_size(r->all) : 0;
    r->rereads = false;
    if (r->left > 0) {
        source_registry_get(r->registry, "/subjects/", subject_at(r, r->subject_at), "/versions", &r->live);
    }
}

/* The next version to read, with the id that it had when it was verified. */
static struct source_version next_version(const struct schema_copy *c, const json_t **verified)
{
    const struct schema_round *r = c->r;
    struct source_version v = {.subject = subject_at(r, r->subject_at),
                               .version = number_of(json_array_get(r->all, r->left - 1)),
                               .deleted = true};
    char key[KEY_SIZE];

    for (size_t i = 0; v.deleted && i < json_array_size(r->live); i++) {
        v.deleted = number_of(json_array_get(r->live, i)) != v.version;
    }
    *verified = json_object_get(c->verified, version_key(v.subject, v.version, key));
    v.id = number_of(json_array_get(*verified, 0));
    return v;
}

static void keep_version(struct mirror_round *round, struct source_version v)
{
    struct schema_round *r = round_of(round->task);
    struct source_version *kept = round_alloc(round, 1, sizeof *kept);
    char key[KEY_SIZE];

    if (kept != NULL) {
        *kept = v;
        kept->next = r->first;
        r->first = kept;
        r->n_versions++;
        (void)json_object_set_new(r->ids, version_key(v.subject, v.version, key), json_integer(v.id));
    }
}

static void read_version(struct task *task)
{
    struct mirror_round *round = task->state;
    struct schema_round *r = round_of(task);

    for (r->left = r->live != NULL ? r->left : 0; r->left > 0; r->left--) {
        const json_t *verified;
        struct source_version v = next_version(round->state, &verified);
        char after[64];

        if (r->left == json_array_size(r->all) || r->rereads || verified == NULL ||
            find_copy(round->service, &v) == NULL) {
            (void)snprintf(after, sizeof after, "/versions/%u?deleted=true", v.version);
            source_registry_get(r->registry, "/subjects/", v.subject, after, &r->response);
            return;
        }
        keep_version(round, v);
    }
}

static void take_version(struct task *task)
{
    struct mirror_round *round = task->state;
    struct schema_round *r = round_of(task);
    const json_t *verified;

    if (r->left == 0) {
        return;
    }
    struct source_version v = next_version(round->state, &verified);
    uint32_t id = number_of(json_object_get(r->response, "id"));
    bool same = v.id == id && json_integer_value(json_array_get(verified, 1)) == digest_of(r->response);

    r->rereads = r->rereads || !same;
    v.id = id;
    if (id != 0 && v.version != 0 && strlen(v.subject) <= REGISTRY_SUBJECT_MAX) {
        if (!same || find_copy(round->service, &v) == NULL) {
            v.body = task_own(task, json_incref(r->response), mirror_json_release);
        }
        keep_version(round, v);
    } else if (r->response != NULL) {
        round_fail(round, NULL, -1, "the source's schema registry has no valid version %u of subject \"%.200s\"",
                   v.version, v.subject);
    }
    r->left--;
    job_repeat(task, 1, 0);
}

static void read_config(struct task *task)
{
    struct schema_round *r = round_of(task);
    const char *subject = subject_at(r, r->subject_at);

    source_registry_get(r->registry, subject[0] != '\0' ? "/config/" : "/config", subject, "", &r->response);
}

enum { STEPS_OF_SUBJECT = 6 };

static void take_config(struct task *task)
{
    struct schema_round *r = round_of(task);

    (void)json_object_set(r->configs, subject_at(r, r->subject_at), r->response);
    r->subject_at++;
    if (r->subject_at < json_array_size(r->subjects)) {
        job_repeat(task, STEPS_OF_SUBJECT - 1, 0);
    }
}

/* ---- importing ---- */

static int by_id(const void *left, const void *right)
{
    const struct source_version *a = *(struct source_version *const *)left;
    const struct source_version *b = *(struct source_version *const *)right;

    return a->id != b->id ? (a->id > b->id) - (a->id < b->id) : (a->version > b->version) - (a->version < b->version);
}

/* A schema usually has a higher id than those that it refers to. Otherwise the next round imports it. */
static void sort_versions(struct task *task)
{
    struct mirror_round *round = task->state;
    struct schema_round *r = round_of(task);
    uint64_t pause_ms = PAUSE_FACTOR * (env_now_ms(round->service->env) - round->began_ms);
    size_t n = 0;

    job_schedule(round->job, pause_ms > MIRROR_SYNC_PAUSE_MS ? (uint32_t)pause_ms : MIRROR_SYNC_PAUSE_MS);
    r->sorted = (struct source_version **)round_alloc(round, r->n_versions, sizeof *r->sorted);
    if (r->sorted != NULL) {
        for (struct source_version *v = r->first; v != NULL; v = v->next) {
            r->sorted[n++] = v;
        }
        qsort((void *)r->sorted, n, sizeof *r->sorted, by_id);
    }
}

/* Gives a reference of @parent the version number that its schema has here. False: that is not here yet. */
static bool renumber_reference(const struct task *task, const char *parent, json_t *reference)
{
    const char *name = json_string_value(json_object_get(reference, "subject"));
    struct source_version v = {.version = number_of(json_object_get(reference, "version")), .deleted = true};
    char subject[2 * REGISTRY_SUBJECT_MAX];
    char key[KEY_SIZE];

    /* Without a context, that of @parent comes first. */
    for (int i = 0; i < 2 && name != NULL && v.id == 0; i++) {
        (void)snprintf(subject, sizeof subject, "%.*s%s", i == 0 ? (int)registry_context_size(parent) : 0, parent,
                       name);
        v.id = number_of(json_object_get(round_of(task)->ids, version_key(subject, v.version, key)));
    }
    if (v.id == 0) {
        return true; /* the import tells what is wrong */
    }
    v.subject = subject;
    const struct registry_version *copy = find_copy(task->service, &v);
    return copy != NULL && json_object_set_new(reference, "version", json_integer(copy->version)) == 0;
}

/* NULL: a reference is missing, or out of memory. */
static char *import_body(const struct task *task, const struct source_version *v)
{
    static const char *const members[] = {"schema", "schemaType", "references", "metadata", "ruleSet", "id"};
    const struct registry_subject *subject = registry_subject_named(service_registry(task->service), v->subject);
    const struct registry_version *copy = find_copy(task->service, v);
    const json_t *references = json_object_get(v->body, "references");
    uint32_t version = registry_version_of(subject, v->version) == NULL ? v->version : subject->version_last + 1;

    for (size_t i = 0; i < json_array_size(references); i++) {
        if (!renumber_reference(task, v->subject, json_array_get(references, i))) {
            return NULL;
        }
    }
    json_t *body = json_pack("{s:I}", "version", (json_int_t)(copy != NULL ? copy->version : version));
    for (size_t i = 0; i < sizeof members / sizeof members[0]; i++) {
        (void)json_object_set(body, members[i], json_object_get(v->body, members[i]));
    }
    char *text = body != NULL ? json_printer_dump(body, false) : NULL;
    json_decref(body);
    return text;
}

static void finish_import(struct mirror_round *round, const char *error)
{
    const struct schema_copy *c = round->state;
    struct source_version *v = c->r->sorted[c->r->at++];
    char key[KEY_SIZE];

    if (error != NULL) {
        round_fail(round, NULL, -1, "the source's schema %u, version %u of subject \"%.100s\", is not copied: %.200s",
                   v->id, v->version, v->subject, error);
        (void)json_object_del(c->verified, version_key(v->subject, v->version, key));
        return;
    }
    (void)json_object_set_new(c->verified, version_key(v->subject, v->version, key),
                              json_pack("[I, I]", (json_int_t)v->id, digest_of(v->body)));
    v->body = NULL;
}

static void schema_imported(struct service_schema_import *import, const char *error)
{
    struct task_op *op = &container_of(import, struct schema_round, import)->importing;

    if (task_op_end(op)) {
        finish_import(op->task->state, error);
    }
}

static void import_version(struct task *task)
{
    struct schema_round *r = round_of(task);

    while (r->at < r->n_versions && r->sorted[r->at]->body == NULL) {
        r->at++;
    }
    if (!mirror_syncs(round_mirror(task->state))) {
        job_end_round(task);
        return;
    }
    if (r->at == r->n_versions) {
        return;
    }
    job_repeat(task, 0, 0);
    free(r->text);
    r->text = import_body(task, r->sorted[r->at]);
    if (r->text == NULL) {
        finish_import(task->state, "a schema that it refers to is not here yet");
        return;
    }
    source_registry_path("/subjects/", r->sorted[r->at]->subject, "/versions", r->target);
    r->import = (struct service_schema_import){.target = r->target, .body = r->text, .done = schema_imported};
    task_op_begin(task, &r->importing, NULL);
    service_import_schema(task->service, &r->import);
}

/* ---- deletions and settings ---- */

/* The application that owns the subjects TOPIC-key and TOPIC-value has moved here with its topic. */
static bool has_moved(const struct service *s, const char *subject)
{
    const char *dash = strrchr(subject, '-');
    char topic[METADATA_NAME_MAX + 1];

    if (dash == NULL || (strcmp(dash, "-key") != 0 && strcmp(dash, "-value") != 0)) {
        return false;
    }
    (void)snprintf(topic, sizeof topic, "%.*s", (int)(dash - subject), subject);
    const struct metadata_topic *t = metadata_fsm_topic_named(service_metadata(s), topic);
    return t != NULL && t->mirroring.state == MIRROR_PROMOTED;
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
static void copy_deletions(struct task *task)
{
    struct schema_round *r = round_of(task);

    while (r->at > 0) {
        const struct source_version *v = r->sorted[--r->at];
        const struct registry_version *copy = v->body == NULL ? find_copy(task->service, v) : NULL;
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

/* Of several mirrors, the oldest one sets the rules for the whole registry. */
static bool sets_global_rules(const struct mirror_round *round)
{
    const struct metadata_mirror *mirror = NULL;

    for (uint32_t i = 0; mirror == NULL || mirror->spec->registry == NULL || !mirror_syncs(mirror); i++) {
        mirror = metadata_fsm_mirror_at(service_metadata(round->service), i);
    }
    return mirror->id == round->job->key;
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

static void rules_stored(struct task *task, int error, const struct metadata_reply *reply)
{
    if (error != 0) {
        round_fail(task->state, NULL, -1, "cannot store a compatibility setting of the source's schemas: %s",
                   reply->text[0] != '\0' ? reply->text : err_text(error));
    }
}

static void copy_rules(struct task *task)
{
    struct schema_round *r = round_of(task);

    while (r->at < json_array_size(r->subjects) && mirror_syncs(round_mirror(task->state))) {
        const char *name = subject_at(r, r->at++);
        const json_t *config = json_object_get(r->configs, name);
        Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
        Cairn__Command__SetSchemaRules set = CAIRN__COMMAND__SET_SCHEMA_RULES__INIT;

        if (config != NULL && rules_differ(task->state, name, rules_of(config))) {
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

static const struct job_step steps[] = {
    {"read_subjects", read_subjects},
    {"check_subjects", check_subjects},
    {"read_all_versions", read_all_versions}, /* the first of STEPS_OF_SUBJECT */
    {"read_live_versions", read_live_versions},
    {"read_version", read_version},
    {"take_version", take_version},
    {"read_config", read_config},
    {"take_config", take_config},
    {"sort_versions", sort_versions},
    {"import_version", import_version},
    {"copy_deletions", copy_deletions},
    {"copy_rules", copy_rules},
    {0},
};

const struct job_kind mirror_schemas_job = {
    MIRROR_SYNC_JOB(struct schema_copy), .name = "mirror_schemas", .steps = steps, .instance.free = schema_copy_free,
    .instance.check = schema_copy_check,
};
