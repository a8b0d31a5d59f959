/* The commands of the schema registry. A refusal changes nothing. ERR_BUSY means that the proposer saw an older state:
 * it judges again. */
#include <string.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/registry_ids.h"
#include "proto/base/mutant.h"

static struct registry_subject *find_subject(const struct registry *r, const char *name)
{
    return (struct registry_subject *)(uintptr_t)registry_subject_named(r, name);
}

static bool has_contexts(const struct metadata_fsm *m)
{
    return metadata_fsm_version(m) >= REGISTRY_CONTEXTS_VERSION;
}

static bool has_room(const struct metadata_fsm *m, uint64_t bytes, struct metadata_reply *reply)
{
    uint32_t limit = has_contexts(m) ? REGISTRY_BYTES_MAX : REGISTRY_BYTES_MAX_V7;
    if (m->registry.bytes + bytes > limit) {
        metadata_refuse(reply, ERR_TOO_BIG, "all schemas together have reached their limit of %u MiB", limit >> 20);
    }
    return reply->error == 0;
}

static bool is_stale(const struct registry *r, const char *subject, uint64_t revision, struct metadata_reply *reply)
{
    if (revision != registry_revision(r, subject) && !MUTANT(SCHEMA_OLD_VERDICT)) {
        metadata_refuse(reply, ERR_BUSY, "another request has changed the subject at the same time, try again");
    }
    return reply->error != 0;
}

/* ---- register --------------------------------------------------------------------------------------------------- */

static bool references_exist(const struct registry *r, const Cairn__Command__SchemaContent *content, bool import)
{
    for (size_t i = 0; i < content->n_references; i++) {
        const Cairn__Command__SchemaReference *ref = content->references[i];
        const struct registry_version *v = registry_version_of(registry_subject_named(r, ref->subject), ref->version);
        if (ref->version == 0 || v == NULL || (v->deleted && !import)) {
            return false;
        }
    }
    return true;
}

static bool may_register(const struct metadata_fsm *m, const Cairn__Command__RegisterSchema *c,
                         struct metadata_reply *reply)
{
    const struct registry *r = &m->registry;
    const struct registry_subject *s = registry_subject_named(r, c->subject);
    uint32_t references_max = has_contexts(m) ? REGISTRY_REFERENCES_MAX : REGISTRY_REFERENCES_MAX_V7;
    uint32_t versions_max = has_contexts(m) ? REGISTRY_VERSIONS_MAX : REGISTRY_VERSIONS_MAX_V7;

    if (!registry_content_fits(c->content) || c->content->n_references > references_max ||
        strlen(c->subject) > REGISTRY_SUBJECT_MAX || c->id > INT32_MAX || c->version > INT32_MAX) {
        metadata_refuse(reply, ERR_INVALID, "a part of the schema is missing or too long");
    } else if (is_stale(r, c->subject, c->revision, reply)) {
        return false;
    } else if (!references_exist(r, c->content, c->id != 0)) {
        metadata_refuse(reply, ERR_BUSY, "a schema that this one refers to was deleted at the same time, try again");
    } else if (s != NULL && s->n == versions_max) {
        metadata_refuse(reply, ERR_TOO_BIG, "the subject has %u versions, its limit", versions_max);
    }
    return reply->error == 0 &&
           has_room(m, c->content->text.len + (3 + c->content->n_references) * REGISTRY_ITEM_BYTES, reply);
}

/* The stored schema that the new version gets. NULL: it needs a new one. Other registries can have several ids for
 * texts that are one schema here, so an import keeps its id even then. */
static const struct registry_schema *find_schema(const struct metadata_fsm *m, const Cairn__Command__RegisterSchema *c)
{
    const uint8_t *identity = c->content->identity.data;

    if (!has_contexts(m)) {
        return registry_schema_like(&m->registry, identity, NULL);
    }
    if (c->id == 0 && MUTANT(SCHEMA_ID_ACROSS_CONTEXTS)) {
        return registry_schema_like(&m->registry, identity, NULL);
    }
    return c->id != 0 ? registry_schema_exactly(&m->registry, c->id, identity)
                      : registry_schema_like(&m->registry, identity, c->subject);
}

/* The version of @s that has @schema and is not deleted. NULL: none. */
static const struct registry_version *find_same(const struct registry_subject *s, const struct registry_schema *schema)
{
    for (uint32_t i = 0; s != NULL && schema != NULL && i < s->n; i++) {
        if (s->versions[i].schema == schema && !s->versions[i].deleted) {
            return &s->versions[i];
        }
    }
    return NULL;
}

/* An import says which id and which version it wants. */
static bool import_fits(const struct metadata_fsm *m, const Cairn__Command__RegisterSchema *c,
                        const struct registry_schema *same, struct metadata_reply *reply)
{
    const struct registry *r = &m->registry;
    const struct registry_schema *holder = registry_schema_of(r, c->id, has_contexts(m) ? c->subject : NULL);
    const struct registry_version *v =
        c->version == 0 ? NULL : registry_version_of(registry_subject_named(r, c->subject), c->version);
    if (c->id != 0 && holder != same && (holder != NULL || !has_contexts(m))) {
        metadata_refuse(
            reply, ERR_EXISTS,
            holder != NULL ? "the id %u belongs to another schema" : "the schema of id %u has another id here", c->id);
    } else if (v != NULL && v->schema != same) {
        metadata_refuse(reply, ERR_EXISTS, "the subject has another schema as version %u", c->version);
    }
    return reply->error == 0;
}

static int add_version(struct registry *r, const Cairn__Command__RegisterSchema *c, uint64_t index,
                       struct registry_schema *schema)
{
    struct registry_subject *s = find_subject(r, c->subject);
    int rv = s != NULL ? 0 : registry_add_subject(r, c->subject, &s);
    if (rv == 0) {
        rv = registry_add_version(r, s, c->version != 0 ? c->version : s->version_last + 1, schema);
        s->revision = index;
    }
    return rv;
}

int metadata_apply_register_schema(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                   uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Command__RegisterSchema *c = command->register_schema;
    struct registry *r = &m->registry;
    struct registry_schema *schema;
    const struct registry_version *v;
    uint32_t id;

    if (!may_register(m, c, reply)) {
        return 0;
    }
    schema = (struct registry_schema *)(uintptr_t)find_schema(m, c);
    if (!import_fits(m, c, schema, reply)) {
        return 0;
    }
    registry_ids_reserve(m);
    id = c->id != 0 ? c->id : registry_ids_next(r);
    if (schema == NULL && id > INT32_MAX && metadata_fsm_version(m) >= ID_LIMIT_VERSION) {
        metadata_refuse(reply, ERR_BUSY, "another request has taken the last schema id");
        return 0;
    }
    v = c->version != 0 ? registry_version_of(registry_subject_named(r, c->subject), c->version)
                        : find_same(registry_subject_named(r, c->subject), schema);
    if (v == NULL) {
        int rv = schema != NULL ? 0 : registry_add_schema(r, id, c->content, &schema);
        if (rv == 0) {
            rv = add_version(r, c, index, schema);
        }
        if (rv != 0) {
            return rv;
        }
    }
    registry_ids_use(r, schema->id);
    reply->value = schema->id;
    return 0;
}

/* ---- delete ----------------------------------------------------------------------------------------------------- */

static bool may_delete(const struct metadata_fsm *m, const Cairn__Command__DeleteSchema *c,
                       const struct registry_version *v, struct metadata_reply *reply)
{
    if (c->permanent && !v->deleted) {
        metadata_refuse(reply, ERR_BUSY, "version %u must be deleted before it can be deleted for good", v->version);
    } else if (registry_is_referenced(&m->registry, c, v->version, metadata_fsm_version(m))) {
        metadata_refuse(reply, ERR_BUSY, "other schemas refer to version %u", v->version);
    }
    return reply->error == 0;
}

static void forget_versions(struct metadata_fsm *m, struct registry_subject *s, uint32_t version)
{
    struct registry *r = &m->registry;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < s->n; i++) {
        struct registry_version v = s->versions[i];
        if (version != 0 && v.version != version) {
            s->versions[kept++] = v;
            continue;
        }
        if (v.schema->uses == 1 && v.schema->id + 1 == r->id_next && MUTANT(SCHEMA_ID_AGAIN)) {
            r->id_next--;
        }
        registry_release_version(r, &v);
    }
    s->n = kept;
    /* As in Confluent's registry, a subject's rules go with its last version. */
    if (kept == 0 && (has_contexts(m) || !registry_rules_are_set(&s->rules))) {
        registry_remove_subject(r, s);
    }
}

int metadata_apply_delete_schema(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                                 struct metadata_reply *reply)
{
    const Cairn__Command__DeleteSchema *c = command->delete_schema;
    struct registry *r = &m->registry;
    struct registry_subject *s = find_subject(r, c->subject);

    if (is_stale(r, c->subject, c->revision, reply)) {
        return 0;
    }
    if (s == NULL || s->n == 0 || (c->version != 0 && registry_version_of(s, c->version) == NULL)) {
        metadata_refuse(reply, ERR_NOT_FOUND, "there is no such version");
        return 0;
    }
    for (uint32_t i = 0; i < s->n; i++) {
        if ((c->version == 0 || s->versions[i].version == c->version) && !may_delete(m, c, &s->versions[i], reply)) {
            return 0;
        }
    }
    s->revision = index;
    if (c->permanent) {
        forget_versions(m, s, c->version);
        return 0;
    }
    for (uint32_t i = 0; i < s->n; i++) {
        s->versions[i].deleted = s->versions[i].deleted || c->version == 0 || s->versions[i].version == c->version;
    }
    return 0;
}

/* ---- rules ------------------------------------------------------------------------------------------------------ */

static bool rules_are_known(const struct metadata_fsm *m, const Cairn__Command__SetSchemaRules *c)
{
    uint32_t mode_end = has_contexts(m) ? REGISTRY_MODE_END : REGISTRY_READONLY_OVERRIDE;
    return (!c->has_level || c->level < REGISTRY_LEVEL_END) && (!c->has_mode || c->mode < mode_end) &&
           (!c->has_normalize || c->normalize < REGISTRY_NORMALIZE_END);
}

static void set_rules(const struct metadata_fsm *m, struct registry_rules *rules,
                      const Cairn__Command__SetSchemaRules *c)
{
    rules->level = c->has_level ? c->level : rules->level;
    rules->mode = c->has_mode ? c->mode : rules->mode;
    rules->normalize = c->has_normalize && has_contexts(m) ? c->normalize : rules->normalize;
}

int metadata_apply_set_schema_rules(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command,
                                    uint64_t index, struct metadata_reply *reply)
{
    const Cairn__Command__SetSchemaRules *c = command->set_schema_rules;
    struct registry *r = &m->registry;
    struct registry_subject *s = find_subject(r, c->subject);

    if (strlen(c->subject) > REGISTRY_SUBJECT_MAX || !rules_are_known(m, c)) {
        metadata_refuse(reply, ERR_INVALID, "there is no such rule");
        return 0;
    }
    r->id_next = r->id_next == 0 ? 1 : r->id_next;
    if (c->subject[0] == '\0') {
        set_rules(m, &r->rules, c);
        r->revision = index;
        return 0;
    }
    if (s == NULL) {
        int rv;
        if (!has_room(m, REGISTRY_SUBJECT_MAX + REGISTRY_ITEM_BYTES, reply)) {
            return 0;
        }
        rv = registry_add_subject(r, c->subject, &s);
        if (rv != 0) {
            return rv;
        }
    }
    set_rules(m, &s->rules, c);
    s->revision = index;
    if (has_contexts(m) && registry_is_context(c->subject)) {
        r->revision = index; /* verdicts on the context's subjects depend on it */
    }
    if (s->n == 0 && !registry_rules_are_set(&s->rules)) {
        registry_remove_subject(r, s);
    }
    return 0;
}

/* ---- keys ------------------------------------------------------------------------------------------------------- */

int metadata_apply_register_key(struct metadata_fsm *m, const Cairn__Command__MetadataCommand *command, uint64_t index,
                                struct metadata_reply *reply)
{
    size_t n_before = m->registry.keys.n;

    reply->error = registry_keys_add(&m->registry.keys, command->register_key, reply->text);
    reply->value = m->registry.keys.n > n_before;
    return reply->error == ERR_NOMEM ? ERR_NOMEM : 0;
}
