/* The job that copies the source's schemas with their ids, their soft deletions and the compatibility settings.
 *
 * A round reads the subjects one after the other, and then imports what is missing. Ids never differ, because records
 * name them. A version number may: if an application has moved here and registered that version, the source's gets the
 * next free one. Nothing is deleted permanently, because records here may outlive those at the source. */
#include "node/service/mirror/job_schemas.h"

#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "node/service/mirror/mirror_sync.h"
#include "node/service/service_internal.h"
#include "proto/api/mirror_merge.h"
#include "proto/schema/json_printer.h"

#define PAUSE_FACTOR 3 /* a large registry is read at most a quarter of the time */

static void schema_copy_check(const struct task *t)
{
    const struct schema_copy *c = t->state;

    assert(c->verified == NULL || json_is_object(c->verified));
}

static void schema_copy_free(struct task *t)
{
    struct schema_copy *c = t->state;

    json_decref(c->verified);
    json_decref(c->live_ids);
    local_changes_close(&c->local);
}

static void release_round(void *data)
{
    struct schema_round *r = data;
    json_t *owned[] = {r->subjects, r->all, r->live, r->response, r->ids, r->live_ids, r->configs};

    for (size_t i = 0; i < sizeof owned / sizeof owned[0]; i++) {
        json_decref(owned[i]);
    }
    free(r->text);
}

const char *schemas_key(const char *subject, uint32_t version, char out[KEY_SIZE])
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

/* The source has the same schema under the number of @here, so @here stands for no other version. */
static bool is_taken(const struct task *task, const char *subject, const struct registry_version *here)
{
    char key[KEY_SIZE];

    return number_of(json_object_get(round_of(task)->ids, schemas_key(subject, here->version, key))) ==
           here->schema->id;
}

const struct registry_version *schemas_find_copy(const struct task *task, const struct source_version *v)
{
    const struct registry_subject *subject = registry_subject_named(service_registry(task->service), v->subject);
    const struct registry_version *found = registry_version_of(subject, v->version);

    if (subject == NULL || (found != NULL && found->schema->id == v->id && (v->deleted || !found->deleted))) {
        return found;
    }
    found = NULL;
    for (uint32_t i = 0; i < subject->n; i++) {
        const struct registry_version *other = &subject->versions[i];
        if (other->schema->id == v->id && (other->deleted == v->deleted || (found == NULL && v->deleted)) &&
            !is_taken(task, v->subject, other)) {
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
    c->r->spec_revision = mirror->spec_revision;
    c->r->ids = json_object();
    c->r->live_ids = json_object();
    c->r->configs = json_object();
    c->r->registry = source_registry_open(round);
    if (c->r->registry != NULL) {
        source_registry_list(c->r->registry, "/subjects?deleted=true", "", "", &c->r->longest_subjects,
                             &c->r->subjects);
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

static void read_cluster_id(struct task *task)
{
    const struct schema_copy *c = job_state(task);

    if (c->identified != c->r->spec_revision) {
        source_registry_probe(c->r->registry, "/v1/metadata/id", &c->r->response);
    }
}

/* This cluster's own registry would always look completely copied. */
static void check_cluster_id(struct task *task)
{
    struct schema_copy *c = job_state(task);
    struct uuid own = service_cluster_id(task->service);
    char text[UUID_TEXT_SIZE];
    const char *id = "";

    (void)json_unpack(c->r->response, "{s:{s:{s:s}}}", "scope", "clusters", "kafka-cluster", &id);
    if (strcmp(id, uuid_format(&own, text)) == 0) {
        round_block(task->state, "registry_is_own", NULL, -1,
                    "the mirror's schema registry is this cluster's own, so the source's schemas are not copied");
        job_end_round(task);
    } else {
        c->identified = c->r->spec_revision;
    }
}

/* A registry leaves out the subjects that its user may not describe. See job_visibility.c. */
static void read_unused_subject(struct task *task)
{
    struct schema_round *r = round_of(task);

    source_registry_probe(r->registry, "/subjects/" MIRROR_UNUSED_NAME "/versions", &r->response);
}

static void check_visibility(struct task *task)
{
    if (json_is_false(round_of(task)->response)) {
        round_note(task->state, "subjects_hidden", NULL, -1,
                   "the mirror's user may not describe all subjects, so the source may have schemas that are not "
                   "copied. It sees %zu",
                   json_array_size(round_of(task)->subjects) - 1);
    }
}

static void read_all_versions(struct task *task)
{
    struct schema_round *r = round_of(task);

    if (subject_at(r, r->subject_at)[0] != '\0') {
        source_registry_list(r->registry, "/subjects/", subject_at(r, r->subject_at), "/versions?deleted=true",
                             &r->longest_versions, &r->all);
    }
}

static void read_live_versions(struct task *task)
{
    struct schema_round *r = round_of(task);

    r->left = subject_at(r, r->subject_at)[0] != '\0' ? json_array_size(r->all) : 0;
    r->rereads = false;
    if (r->left > 0) {
        source_registry_list(r->registry, "/subjects/", subject_at(r, r->subject_at), "/versions", &r->longest_versions,
                             &r->live);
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
    v.latest = !v.deleted && number_of(json_array_get(r->live, json_array_size(r->live) - 1)) == v.version;
    *verified = json_object_get(c->verified, schemas_key(v.subject, v.version, key));
    v.id = number_of(json_array_get(*verified, 0));
    return v;
}

void schemas_add_version(struct mirror_round *round, struct source_version v)
{
    struct schema_round *r = round_of(round->task);
    struct source_version *kept = round_alloc(round, 1, sizeof *kept);

    if (kept != NULL) {
        *kept = v;
        kept->next = r->first;
        r->first = kept;
        r->n_versions++;
    }
}

static void keep_version(struct mirror_round *round, struct source_version v)
{
    struct schema_round *r = round_of(round->task);
    char key[KEY_SIZE];

    schemas_add_version(round, v);
    if (json_object_set_new(r->ids, schemas_key(v.subject, v.version, key), json_integer(v.id)) != 0 ||
        (!v.deleted && json_object_set_new(r->live_ids, schemas_key(v.subject, v.id, key), json_true()) != 0)) {
        round_fail(round, NULL, -1, "cannot list the source's schemas: %s", err_text(ERR_NOMEM));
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
            schemas_find_copy(task, &v) == NULL) {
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
        if (!same || schemas_find_copy(task, &v) == NULL) {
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
    schemas_find_deletions(round);
    r->sorted = (struct source_version **)round_alloc(round, r->n_versions, sizeof *r->sorted);
    if (r->sorted != NULL) {
        for (struct source_version *v = r->first; v != NULL; v = v->next) {
            r->sorted[n++] = v;
        }
        qsort((void *)r->sorted, n, sizeof *r->sorted, by_id);
    }
}

/* The version of @v's subject to which the schema @parent refers here, if that version has @v's id. Otherwise 0. */
static uint32_t referenced_version(const struct registry *all, const struct source_version *parent,
                                   const struct source_version *v)
{
    const struct registry_schema *schema = registry_schema_of(all, parent->id, parent->subject);

    for (uint32_t i = 0; schema != NULL && i < schema->n_references; i++) {
        const struct registry_reference *to = &schema->references[i];
        const struct registry_version *found =
            registry_version_of(registry_subject_named(all, to->subject), to->version);
        if (found != NULL && found->schema->id == v->id && strcmp(to->subject, v->subject) == 0) {
            return to->version;
        }
    }
    return 0;
}

/* Gives a reference of @parent the version number that its schema has here. False: that is not here yet. */
static bool renumber_reference(const struct task *task, const struct source_version *parent, json_t *reference)
{
    const char *name = json_string_value(json_object_get(reference, "subject"));
    struct source_version v = {.version = number_of(json_object_get(reference, "version")), .deleted = true};
    char subject[2 * REGISTRY_SUBJECT_MAX];
    char key[KEY_SIZE];

    /* Without a context, that of @parent comes first. */
    for (int i = 0; i < 2 && name != NULL && v.id == 0; i++) {
        (void)snprintf(subject, sizeof subject, "%.*s%s", i == 0 ? (int)registry_context_size(parent->subject) : 0,
                       parent->subject, name);
        v.id = number_of(json_object_get(round_of(task)->ids, schemas_key(subject, v.version, key)));
    }
    if (v.id == 0) {
        return true; /* the import tells what is wrong */
    }
    v.subject = subject;
    const struct registry_version *copy = schemas_find_copy(task, &v);
    uint32_t version = referenced_version(service_registry(task->service), parent, &v);

    version = version == 0 && copy != NULL ? copy->version : version;
    return version != 0 && json_object_set_new(reference, "version", json_integer(version)) == 0;
}

/* NULL: a reference is missing, or out of memory. */
static char *import_body(const struct task *task, const struct source_version *v)
{
    static const char *const members[] = {"schema", "schemaType", "references", "metadata", "ruleSet", "id"};
    const struct registry_subject *subject = registry_subject_named(service_registry(task->service), v->subject);
    const struct registry_version *copy = schemas_find_copy(task, v);
    const json_t *references = json_object_get(v->body, "references");
    uint32_t version = registry_version_of(subject, v->version) == NULL ? v->version : subject->version_last + 1;

    for (size_t i = 0; i < json_array_size(references); i++) {
        if (!renumber_reference(task, v, json_array_get(references, i))) {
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
        (void)json_object_del(c->verified, schemas_key(v->subject, v->version, key));
        return;
    }
    (void)json_object_set_new(c->verified, schemas_key(v->subject, v->version, key),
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

static const struct job_step steps[] = {
    {"read_subjects", read_subjects},
    {"check_subjects", check_subjects},
    {"read_cluster_id", read_cluster_id},
    {"check_cluster_id", check_cluster_id},
    {"read_unused_subject", read_unused_subject},
    {"check_visibility", check_visibility},
    {"read_all_versions", read_all_versions}, /* the first of STEPS_OF_SUBJECT */
    {"read_live_versions", read_live_versions},
    {"read_version", read_version},
    {"take_version", take_version},
    {"read_config", read_config},
    {"take_config", take_config},
    {"sort_versions", sort_versions},
    {"import_version", import_version},
    {"copy_deletions", schemas_copy_deletions},
    {"copy_rules", schemas_copy_rules},
    {"copy_latest", schemas_copy_latest},
    {0},
};

const struct job_kind mirror_schemas_job = {
    MIRROR_SYNC_JOB(struct schema_copy), .name = "mirror_schemas", .steps = steps, .instance.free = schema_copy_free,
    .instance.check = schema_copy_check,
};
