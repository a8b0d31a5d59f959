#include "node/fsm/schema/registry.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "node/fsm/cluster_features.h"
#include "proto/base/crc32c.h"

/* ---- contexts --------------------------------------------------------------------------------------------------- */

size_t registry_context_size(const char *subject)
{
    const char *end = strncmp(subject, ":.", 2) == 0 ? strchr(subject + 2, ':') : NULL;
    return end == NULL || end == subject + 2 ? 0 : (size_t)(end + 1 - subject);
}

const char *registry_topic_of(const char *subject, char *topic, size_t size)
{
    const char *name = subject + registry_context_size(subject);
    const char *dash = strrchr(name, '-');

    if (dash == NULL || (size_t)(dash - name) >= size || (strcmp(dash, "-key") != 0 && strcmp(dash, "-value") != 0)) {
        return NULL;
    }
    memcpy(topic, name, (size_t)(dash - name));
    topic[dash - name] = '\0';
    return dash;
}

bool registry_is_context(const char *subject)
{
    return subject[0] != '\0' && subject[registry_context_size(subject)] == '\0';
}

bool registry_same_context(const char *subject, const char *other)
{
    size_t size = registry_context_size(subject);
    return size == registry_context_size(other) && memcmp(subject, other, size) == 0;
}

bool registry_schema_is_in(const struct registry_schema *s, const char *subject)
{
    for (const struct registry_use *use = s->users; use != NULL; use = use->next) {
        if (registry_same_context(use->subject->name, subject)) {
            return true;
        }
    }
    return false;
}

/* ---- schemas ---------------------------------------------------------------------------------------------------- */

const struct registry_schema *registry_schema_acquire(const struct registry_schema *s)
{
    atomic_fetch_add(&((struct registry_schema *)(uintptr_t)s)->holders, 1);
    return s;
}

void registry_schema_release(const struct registry_schema *from)
{
    struct registry_schema *s = (struct registry_schema *)(uintptr_t)from;
    if (s == NULL || atomic_fetch_sub(&s->holders, 1) != 1) {
        return;
    }
    for (uint32_t i = 0; i < s->n_references; i++) {
        free(s->references[i].name);
        free(s->references[i].subject);
    }
    free(s->references);
    free(s->extras);
    free(s->text);
    free(s);
}

static uint64_t schema_bytes(const struct registry_schema *s)
{
    return s->size_bytes + strlen(s->extras) + (uint64_t)REGISTRY_ITEM_BYTES * (1 + s->n_references);
}

bool registry_content_fits(const Cairn__Command__SchemaContent *content)
{
    if (content == NULL || content->identity.len != SHA256_SIZE || content->text.len == 0 ||
        content->text.len > content->text_bytes || strlen(content->extras) > REGISTRY_EXTRAS_MAX ||
        content->n_references > REGISTRY_REFERENCES_MAX) {
        return false;
    }
    for (size_t i = 0; i < content->n_references; i++) {
        if (strlen(content->references[i]->subject) > REGISTRY_SUBJECT_MAX) {
            return false;
        }
    }
    return true;
}

static int copy_references(struct registry_schema *s, const Cairn__Command__SchemaContent *content)
{
    s->references = calloc(content->n_references + 1, sizeof *s->references);
    if (s->references == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < content->n_references; i++) {
        struct registry_reference *ref = &s->references[s->n_references++];
        ref->name = strdup(content->references[i]->name);
        ref->subject = strdup(content->references[i]->subject);
        ref->version = content->references[i]->version;
        if (ref->name == NULL || ref->subject == NULL) {
            return ERR_NOMEM;
        }
    }
    return 0;
}

/* The key of registry.by_reference. */
struct reference_key {
    uint32_t version;
    char subject[REGISTRY_SUBJECT_MAX];
};

/* Returns the size of the key. */
static size_t reference_key_init(struct reference_key *key, const char *subject, uint32_t version)
{
    size_t size = strnlen(subject, sizeof key->subject);
    key->version = version;
    memcpy(key->subject, subject, size);
    return sizeof key->version + size;
}

static int index_schema(struct registry *r, struct registry_schema *s)
{
    int rv = registry_index_add(&r->by_id, &s->id, sizeof s->id, &s->by_id, s);

    if (rv == 0) {
        rv = registry_index_add(&r->by_guid, s->identity, REGISTRY_GUID_SIZE, &s->by_guid, s);
    }
    for (uint32_t i = 0; i < s->n_references && rv == 0; i++) {
        struct registry_reference *ref = &s->references[i];
        struct reference_key key;
        size_t size = reference_key_init(&key, ref->subject, ref->version);
        rv = registry_index_add(&r->by_reference, &key, size, &ref->link, s);
    }
    return rv;
}

int registry_add_schema(struct registry *r, uint32_t id, const Cairn__Command__SchemaContent *content,
                        struct registry_schema **out)
{
    struct registry_schema *s = calloc(1, sizeof *s);
    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->holders = 1;
    s->id = id;
    s->format = content->format;
    s->text_bytes = content->text_bytes;
    s->size_bytes = (uint32_t)content->text.len;
    memcpy(s->identity, content->identity.data, SHA256_SIZE);
    s->extras = strdup(content->extras);
    s->text = malloc(content->text.len);
    if (s->extras == NULL || s->text == NULL || copy_references(s, content) != 0) {
        registry_schema_release(s);
        return ERR_NOMEM;
    }
    memcpy(s->text, content->text.data, content->text.len);
    DL_APPEND(r->schemas, s);
    r->bytes += schema_bytes(s);
    if (index_schema(r, s) != 0) {
        registry_remove_schema(r, s);
        return ERR_NOMEM;
    }
    *out = s;
    return 0;
}

void registry_remove_schema(struct registry *r, struct registry_schema *s)
{
    r->bytes -= schema_bytes(s);
    registry_index_remove(&r->by_id, &s->by_id);
    registry_index_remove(&r->by_guid, &s->by_guid);
    for (uint32_t i = 0; i < s->n_references; i++) {
        registry_index_remove(&r->by_reference, &s->references[i].link);
    }
    DL_DELETE(r->schemas, s);
    registry_schema_release(s);
}

const struct registry_link *registry_with_id(const struct registry *r, uint32_t id)
{
    return registry_index_find(r->by_id, &id, sizeof id);
}

const struct registry_link *registry_with_guid(const struct registry *r, const uint8_t guid[REGISTRY_GUID_SIZE])
{
    return registry_index_find(r->by_guid, guid, REGISTRY_GUID_SIZE);
}

const struct registry_link *registry_referrers(const struct registry *r, const char *subject, uint32_t version)
{
    struct reference_key key;
    size_t size = reference_key_init(&key, subject, version);
    return registry_index_find(r->by_reference, &key, size);
}

/* The first schema of a list that has @identity and is in the context of @subject. NULL for either means any. */
static const struct registry_schema *first_of(const struct registry_link *link, const uint8_t *identity,
                                              const char *subject)
{
    for (; link != NULL; link = link->next) {
        if ((identity == NULL || memcmp(link->schema->identity, identity, SHA256_SIZE) == 0) &&
            (subject == NULL || registry_schema_is_in(link->schema, subject))) {
            return link->schema;
        }
    }
    return NULL;
}

const struct registry_schema *registry_schema_of(const struct registry *r, uint32_t id, const char *subject)
{
    return first_of(registry_with_id(r, id), NULL, subject);
}

const struct registry_schema *registry_schema_exactly(const struct registry *r, uint32_t id,
                                                      const uint8_t identity[SHA256_SIZE])
{
    return first_of(registry_with_id(r, id), identity, NULL);
}

const struct registry_schema *registry_schema_like(const struct registry *r, const uint8_t identity[SHA256_SIZE],
                                                   const char *subject)
{
    return first_of(registry_with_guid(r, identity), identity, subject);
}

bool registry_use_is_deleted(const struct registry_use *use)
{
    return registry_version_of(use->subject, use->version)->deleted;
}

/* As in Confluent's registry: a soft-deleted version protects what it refers to only from a permanent deletion, and the
 * versions of a subject that is deleted as a whole do not protect each other. */
bool registry_is_referenced(const struct registry *r, const Cairn__Command__DeleteSchema *deletion, uint32_t version,
                            uint32_t cluster_version)
{
    const struct registry_link *link = registry_referrers(r, deletion->subject, version);

    if (cluster_version < REGISTRY_CONTEXTS_VERSION) {
        return link != NULL;
    }
    for (; link != NULL; link = link->next) {
        for (const struct registry_use *use = link->schema->users; use != NULL; use = use->next) {
            bool deleted_too = deletion->version == 0 && strcmp(use->subject->name, deletion->subject) == 0;
            if (!deleted_too && (deletion->permanent || !registry_use_is_deleted(use))) {
                return true;
            }
        }
    }
    return false;
}

/* ---- subjects --------------------------------------------------------------------------------------------------- */

static void subject_free(struct registry_subject *s)
{
    free(s->name);
    free(s->versions);
    free(s);
}

static uint64_t subject_bytes(const struct registry_subject *s)
{
    return strlen(s->name) + REGISTRY_ITEM_BYTES;
}

int registry_add_subject(struct registry *r, const char *name, struct registry_subject **out)
{
    struct registry_subject *s = calloc(1, sizeof *s);
    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->name = strdup(name);
    const char *local = name + registry_context_size(name);
    if (s->name != NULL && registry_index_add(&r->by_name, local, strlen(local), &s->by_name, NULL) == 0) {
        HASH_ADD_KEYPTR(hh, r->subjects, s->name, strlen(s->name), s);
    }
    if (s->hh.tbl == NULL) {
        registry_index_remove(&r->by_name, &s->by_name);
        subject_free(s);
        return ERR_NOMEM;
    }
    r->bytes += subject_bytes(s);
    *out = s;
    return 0;
}

void registry_remove_subject(struct registry *r, struct registry_subject *s)
{
    assert(s->n == 0);
    r->bytes -= subject_bytes(s);
    registry_index_remove(&r->by_name, &s->by_name);
    HASH_DEL(r->subjects, s);
    subject_free(s);
}

int registry_add_version(struct registry *r, struct registry_subject *s, uint32_t version,
                         struct registry_schema *schema)
{
    struct registry_use *use;
    uint32_t at = s->n;

    if (s->n == s->capacity) {
        uint32_t capacity = s->capacity == 0 ? 4 : 2 * s->capacity;
        struct registry_version *versions = realloc(s->versions, capacity * sizeof *versions);
        if (versions == NULL) {
            return ERR_NOMEM;
        }
        s->versions = versions;
        s->capacity = capacity;
    }
    use = malloc(sizeof *use);
    if (use == NULL) {
        return ERR_NOMEM;
    }
    *use = (struct registry_use){.subject = s, .version = version};
    DL_APPEND(schema->users, use);
    while (at > 0 && s->versions[at - 1].version > version) {
        at--;
    }
    memmove(&s->versions[at + 1], &s->versions[at], (s->n - at) * sizeof *s->versions);
    s->versions[at] = (struct registry_version){.version = version, .schema = schema, .use = use};
    s->n++;
    s->version_last = version > s->version_last ? version : s->version_last;
    schema->uses++;
    r->bytes += REGISTRY_ITEM_BYTES;
    return 0;
}

void registry_release_version(struct registry *r, const struct registry_version *v)
{
    DL_DELETE(v->schema->users, v->use);
    free(v->use);
    r->bytes -= REGISTRY_ITEM_BYTES;
    v->schema->uses--;
    if (v->schema->uses == 0) {
        registry_remove_schema(r, v->schema);
    }
}

const struct registry_subject *registry_subject_named(const struct registry *r, const char *name)
{
    struct registry_subject *s;
    HASH_FIND_STR(r->subjects, name, s);
    return s;
}

static int compare_version(const void *number, const void *version)
{
    uint32_t a = *(const uint32_t *)number;
    uint32_t b = ((const struct registry_version *)version)->version;
    return (a > b) - (a < b);
}

const struct registry_version *registry_version_of(const struct registry_subject *s, uint32_t version)
{
    if (s == NULL || s->n == 0) {
        return NULL;
    }
    if (version != 0) {
        return bsearch(&version, s->versions, s->n, sizeof *s->versions, compare_version);
    }
    for (uint32_t i = s->n; i > 0; i--) {
        if (!s->versions[i - 1].deleted) {
            return &s->versions[i - 1];
        }
    }
    return NULL;
}

uint32_t registry_versions_alive(const struct registry_subject *s)
{
    uint32_t alive = 0;
    for (uint32_t i = 0; i < s->n; i++) {
        alive += !s->versions[i].deleted;
    }
    return alive;
}

uint64_t registry_revision(const struct registry *r, const char *subject)
{
    const struct registry_subject *s = registry_subject_named(r, subject);
    return s != NULL && s->revision > r->revision ? s->revision : r->revision;
}

bool registry_rules_are_set(const struct registry_rules *rules)
{
    return rules->level != 0 || rules->mode != 0 || rules->normalize != 0;
}

static void inherit(struct registry_rules *rules, const struct registry_rules *from)
{
    rules->level = rules->level != 0 ? rules->level : from->level;
    rules->mode = rules->mode != 0 && from->mode != REGISTRY_READONLY_OVERRIDE ? rules->mode : from->mode;
    rules->normalize = rules->normalize != 0 ? rules->normalize : from->normalize;
}

struct registry_rules registry_rules_of(const struct registry *r, const char *subject)
{
    static const struct registry_rules defaults = {REGISTRY_BACKWARD, REGISTRY_READWRITE, REGISTRY_NORMALIZE_NOT_SET};
    const size_t sizes[] = {strlen(subject), registry_context_size(subject)};
    struct registry_rules rules = {0};

    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        const struct registry_subject *s;
        HASH_FIND(hh, r->subjects, subject, sizes[i], s);
        if (s != NULL) {
            inherit(&rules, &s->rules);
        }
    }
    inherit(&rules, &r->rules);
    inherit(&rules, &defaults);
    return rules;
}

/* ---- the whole -------------------------------------------------------------------------------------------------- */

void registry_free(struct registry *r)
{
    struct registry_subject *subject;
    struct registry_subject *subject_next;

    HASH_ITER (hh, r->subjects, subject, subject_next) {
        for (uint32_t i = 0; i < subject->n; i++) {
            registry_release_version(r, &subject->versions[i]);
        }
        registry_index_remove(&r->by_name, &subject->by_name);
        HASH_DEL(r->subjects, subject);
        subject_free(subject);
    }
    while (r->schemas != NULL) { /* of a snapshot that was not restored to its end */
        registry_remove_schema(r, r->schemas);
    }
    registry_keys_free(&r->keys);
}

/* Older programs know no "normalize", and must get the same digest while it is not set. */
static uint64_t mode_word(const struct registry_rules *rules)
{
    return (uint64_t)rules->normalize << 32 | rules->mode;
}

uint32_t registry_digest(const struct registry *r, uint32_t crc)
{
    uint64_t head[4] = {r->id_next, r->revision, r->rules.level, mode_word(&r->rules)};

    crc = registry_keys_digest(&r->keys, crc);
    if (r->id_next == 0) {
        return crc; /* as in programs that know no registry */
    }
    crc = crc32c(crc, head, sizeof head);
    if (r->own_id_next != 0) {
        crc = crc32c(crc, &r->own_id_next, sizeof r->own_id_next);
    }
    for (const struct registry_schema *s = r->schemas; s != NULL; s = s->next) {
        uint64_t words[3] = {s->id, s->format, s->uses};
        crc = crc32c(crc, words, sizeof words);
        crc = crc32c(crc, s->identity, sizeof s->identity);
        crc = crc32c(crc, s->text, s->size_bytes);
    }
    for (const struct registry_subject *s = r->subjects; s != NULL; s = s->hh.next) {
        uint64_t words[5] = {s->revision, s->version_last, s->rules.level, mode_word(&s->rules), s->n};
        crc = crc32c(crc, words, sizeof words);
        crc = crc32c(crc, s->name, strlen(s->name) + 1);
        for (uint32_t i = 0; i < s->n; i++) {
            uint64_t version[3] = {s->versions[i].version, s->versions[i].deleted, s->versions[i].schema->id};
            crc = crc32c(crc, version, sizeof version);
        }
    }
    return crc;
}
