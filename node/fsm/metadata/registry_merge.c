/* Adds a subject from a backup to the schema registry. What is there already stays, so the command can be repeated. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/metadata_state.h"
#include "node/fsm/metadata/registry_ids.h"

static void merge_rules(struct registry_rules *rules, const Cairn__Native__RestoredSubject *c)
{
    rules->level = rules->level != 0 ? rules->level : c->level;
    rules->mode = rules->mode != 0 ? rules->mode : c->mode;
    rules->normalize = rules->normalize != 0 ? rules->normalize : c->normalize;
}

bool restore_schema_conflicts(const struct metadata_fsm *m, const char *subject, uint32_t version, uint32_t id,
                              const uint8_t *identity, char *text)
{
    const struct registry *r = &m->registry;
    const struct registry_schema *same = registry_schema_exactly(r, id, identity);
    const struct registry_schema *holder = registry_schema_of(r, id, subject);
    const struct registry_version *there = registry_version_of(registry_subject_named(r, subject), version);

    if (holder != NULL && holder != same) {
        (void)snprintf(text, ERRMSG_SIZE, "the schema id %u of subject \"%.128s\" belongs to another schema here", id,
                       subject);
        return true;
    }
    if (there != NULL && there->schema != same) {
        (void)snprintf(text, ERRMSG_SIZE, "subject \"%.128s\" has another schema as version %u here", subject, version);
        return true;
    }
    return false;
}

static bool version_fits(const struct metadata_fsm *m, const char *subject, const Cairn__Native__RestoredVersion *v,
                         const Cairn__Command__SchemaContent *content, struct metadata_reply *reply)
{
    if (content == NULL || !registry_content_fits(content) || content->n_references > REGISTRY_REFERENCES_MAX ||
        v->id == 0 || v->id > INT32_MAX || v->version == 0 || v->version > INT32_MAX) {
        metadata_refuse(reply, ERR_INVALID, "a schema of subject \"%.128s\" is not valid", subject);
        return false;
    }
    if (restore_schema_conflicts(m, subject, v->version, v->id, content->identity.data, reply->text)) {
        reply->error = ERR_EXISTS;
    }
    return reply->error == 0;
}

static int add_version(struct registry *r, struct registry_subject *s, const Cairn__Native__RestoredVersion *v,
                       const Cairn__Command__SchemaContent *content)
{
    struct registry_schema *schema =
        (struct registry_schema *)(uintptr_t)registry_schema_exactly(r, v->id, content->identity.data);

    if (registry_version_of(s, v->version) != NULL) {
        return 0;
    }
    int rv = schema != NULL ? 0 : registry_add_schema(r, v->id, content, &schema);
    if (rv == 0) {
        rv = registry_add_version(r, s, v->version, schema);
    }
    if (rv == 0) {
        s->versions[registry_version_of(s, v->version) - s->versions].deleted = v->deleted;
        registry_ids_use(r, v->id);
    }
    return rv;
}

static int merge_subject(struct registry *r, const Cairn__Native__RestoredSubject *c,
                         Cairn__Command__SchemaContent *const *contents, uint64_t index)
{
    struct registry_subject *s = (struct registry_subject *)(uintptr_t)registry_subject_named(r, c->name);
    int rv = s != NULL ? 0 : registry_add_subject(r, c->name, &s);

    for (size_t i = 0; i < c->n_versions && rv == 0; i++) {
        rv = add_version(r, s, c->versions[i], contents[i]);
    }
    if (rv == 0) {
        merge_rules(&s->rules, c);
        s->version_last = MAX(s->version_last, c->last);
        s->revision = index;
    }
    return rv;
}

int registry_merge(struct metadata_fsm *m, const Cairn__Native__RestoredSubject *c, uint64_t index,
                   struct metadata_reply *reply)
{
    struct registry *r = &m->registry;
    int rv = 0;

    if (strlen(c->name) > REGISTRY_SUBJECT_MAX || c->level >= REGISTRY_LEVEL_END || c->mode >= REGISTRY_MODE_END ||
        c->normalize >= REGISTRY_NORMALIZE_END || c->last > INT32_MAX) {
        metadata_refuse(reply, ERR_INVALID, "subject \"%.128s\" is not valid", c->name);
        return 0;
    }
    Cairn__Command__SchemaContent **contents =
        (Cairn__Command__SchemaContent **)calloc(c->n_versions + 1, sizeof *contents);
    if (contents == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < c->n_versions && reply->error == 0; i++) {
        const ProtobufCBinaryData *bytes = &c->versions[i]->content;
        contents[i] = bytes->len == 0 ? NULL : cairn__command__schema_content__unpack(NULL, bytes->len, bytes->data);
        (void)version_fits(m, c->name, c->versions[i], contents[i], reply);
    }
    if (reply->error == 0) {
        registry_ids_restore(m, c->name[0] == '\0' ? c->last : 0);
        r->revision = index;
        if (c->name[0] == '\0') {
            merge_rules(&r->rules, c);
        } else {
            rv = merge_subject(r, c, contents, index);
        }
    }
    for (size_t i = 0; i < c->n_versions; i++) {
        cairn__command__schema_content__free_unpacked(contents[i], NULL);
    }
    free((void *)contents);
    return rv;
}
