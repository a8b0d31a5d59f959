/* The schema registry as items of the metadata's snapshot: a head, the schemas, the subjects. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/schema/registry.h"

typedef Cairn__State__MetadataItem Item;

/* ---- out -------------------------------------------------------------------------------------------------------- */

static int put_head(const struct registry *r, struct snapshot *s)
{
    Item item = CAIRN__STATE__METADATA_ITEM__INIT;
    Cairn__State__RegistryHead head = CAIRN__STATE__REGISTRY_HEAD__INIT;
    head.id_next = r->id_next;
    head.own_id_next = r->own_id_next;
    head.revision = r->revision;
    head.level = r->rules.level;
    head.mode = r->rules.mode;
    head.normalize = r->rules.normalize;
    item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_REGISTRY_HEAD;
    item.registry_head = &head;
    return snapshot_put(s, &item.base);
}

/* A SchemaContent message that borrows from a schema. */
struct content_message {
    Cairn__Command__SchemaContent content;
    Cairn__Command__SchemaReference references[REGISTRY_REFERENCES_MAX];
    Cairn__Command__SchemaReference *pointers[REGISTRY_REFERENCES_MAX];
};

static Cairn__Command__SchemaContent *content_of(const struct registry_schema *from, struct content_message *m)
{
    for (uint32_t i = 0; i < from->n_references; i++) {
        cairn__command__schema_reference__init(&m->references[i]);
        m->references[i].name = from->references[i].name;
        m->references[i].subject = from->references[i].subject;
        m->references[i].version = from->references[i].version;
        m->pointers[i] = &m->references[i];
    }
    cairn__command__schema_content__init(&m->content);
    m->content.format = from->format;
    m->content.text = (ProtobufCBinaryData){from->size_bytes, from->text};
    m->content.text_bytes = from->text_bytes;
    m->content.references = m->pointers;
    m->content.n_references = from->n_references;
    m->content.extras = from->extras;
    m->content.identity = (ProtobufCBinaryData){SHA256_SIZE, (uint8_t *)(uintptr_t)from->identity};
    return &m->content;
}

int registry_pack_content(const struct registry_schema *schema, ProtobufCBinaryData *out)
{
    struct content_message message;
    const Cairn__Command__SchemaContent *content = content_of(schema, &message);

    out->data = malloc(cairn__command__schema_content__get_packed_size(content));
    if (out->data == NULL) {
        return ERR_NOMEM;
    }
    out->len = cairn__command__schema_content__pack(content, out->data);
    return 0;
}

static int put_schema(const struct registry_schema *from, struct snapshot *s)
{
    Item item = CAIRN__STATE__METADATA_ITEM__INIT;
    Cairn__State__RegistrySchema schema = CAIRN__STATE__REGISTRY_SCHEMA__INIT;
    struct content_message content;

    schema.id = from->id;
    schema.content = content_of(from, &content);
    item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_REGISTRY_SCHEMA;
    item.registry_schema = &schema;
    return snapshot_put(s, &item.base);
}

static int put_subject(const struct registry *r, const struct registry_subject *from, struct snapshot *s)
{
    Item item = CAIRN__STATE__METADATA_ITEM__INIT;
    Cairn__State__RegistrySubject subject = CAIRN__STATE__REGISTRY_SUBJECT__INIT;
    Cairn__State__RegistryVersion *versions = calloc(from->n + 1, sizeof *versions);
    Cairn__State__RegistryVersion **pointers = calloc(from->n + 1, sizeof(void *));
    int rv = ERR_NOMEM;

    if (versions != NULL && pointers != NULL) {
        for (uint32_t i = 0; i < from->n; i++) {
            cairn__state__registry_version__init(&versions[i]);
            versions[i].version = from->versions[i].version;
            versions[i].id = from->versions[i].schema->id;
            versions[i].deleted = from->versions[i].deleted;
            if (registry_with_id(r, versions[i].id)->next != NULL) {
                versions[i].identity = (ProtobufCBinaryData){SHA256_SIZE, from->versions[i].schema->identity};
            }
            pointers[i] = &versions[i];
        }
        subject.name = from->name;
        subject.revision = from->revision;
        subject.version_last = from->version_last;
        subject.level = from->rules.level;
        subject.mode = from->rules.mode;
        subject.normalize = from->rules.normalize;
        subject.versions = pointers;
        subject.n_versions = from->n;
        item.kind_case = CAIRN__STATE__METADATA_ITEM__KIND_REGISTRY_SUBJECT;
        item.registry_subject = &subject;
        rv = snapshot_put(s, &item.base);
    }
    free(versions);
    free(pointers);
    return rv;
}

enum { PART_HEAD, PART_SCHEMAS, PART_SUBJECTS };

int registry_encode(const struct registry *r, struct snapshot *s, bool *done)
{
    const struct registry_schema *schema = s->at;
    const struct registry_subject *subject = s->at;
    int rv = 0;

    if (s->i == PART_HEAD) {
        *done = r->id_next == 0;
        rv = *done ? 0 : put_head(r, s);
        s->at = r->schemas;
    } else if (s->i == PART_SCHEMAS && schema != NULL) {
        rv = put_schema(schema, s);
        s->at = rv == 0 ? schema->next : schema;
        return rv;
    } else if (s->i == PART_SCHEMAS) {
        s->at = r->subjects;
    } else if (subject != NULL) {
        rv = put_subject(r, subject, s);
        s->at = rv == 0 ? subject->hh.next : subject;
        return rv;
    } else {
        *done = true;
    }
    s->i += rv == 0;
    return rv;
}

/* ---- in --------------------------------------------------------------------------------------------------------- */

static bool rules_are_valid(const struct registry_rules *rules)
{
    return rules->level < REGISTRY_LEVEL_END && rules->mode < REGISTRY_MODE_END &&
           rules->normalize < REGISTRY_NORMALIZE_END;
}

static int take_head(struct registry *r, const Cairn__State__RegistryHead *head)
{
    const struct registry_rules rules = {head->level, head->mode, head->normalize};
    if (r->id_next != 0 || head->id_next == 0 || !rules_are_valid(&rules)) {
        return ERR_MALFORMED;
    }
    r->id_next = head->id_next;
    r->own_id_next = head->own_id_next;
    r->revision = head->revision;
    r->rules = rules;
    return 0;
}

static int take_schema(struct registry *r, const Cairn__State__RegistrySchema *from)
{
    struct registry_schema *schema;
    if (from->id == 0 || from->id >= r->id_next || !registry_content_fits(from->content) ||
        registry_schema_exactly(r, from->id, from->content->identity.data) != NULL) {
        return ERR_MALFORMED;
    }
    return registry_add_schema(r, from->id, from->content, &schema);
}

static int take_subject(struct registry *r, const Cairn__State__RegistrySubject *from)
{
    const struct registry_rules rules = {from->level, from->mode, from->normalize};
    struct registry_subject *s;
    int rv;
    if (registry_subject_named(r, from->name) != NULL || strlen(from->name) > REGISTRY_SUBJECT_MAX ||
        !rules_are_valid(&rules) || r->id_next == 0) {
        return ERR_MALFORMED;
    }
    rv = registry_add_subject(r, from->name, &s);
    if (rv != 0) {
        return rv;
    }
    s->revision = from->revision;
    s->rules = rules;
    for (size_t i = 0; i < from->n_versions; i++) {
        const Cairn__State__RegistryVersion *v = from->versions[i];
        const struct registry_schema *schema = v->identity.len == SHA256_SIZE
                                                   ? registry_schema_exactly(r, v->id, v->identity.data)
                                                   : registry_schema_of(r, v->id, NULL);
        if (schema == NULL || v->version <= s->version_last || v->version > INT32_MAX) {
            return ERR_MALFORMED;
        }
        rv = registry_add_version(r, s, v->version, (struct registry_schema *)(uintptr_t)schema);
        if (rv != 0) {
            return rv;
        }
        s->versions[i].deleted = v->deleted;
    }
    s->version_last = from->version_last > s->version_last ? from->version_last : s->version_last;
    return 0;
}

int registry_restore(struct registry *r, const Item *item)
{
    if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_REGISTRY_KEY) {
        char text[ERRMSG_SIZE];
        int rv = registry_keys_add(&r->keys, item->registry_key, text);
        return rv == 0 || rv == ERR_NOMEM ? rv : ERR_MALFORMED;
    }
    if (item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_REGISTRY_HEAD) {
        return take_head(r, item->registry_head);
    }
    return item->kind_case == CAIRN__STATE__METADATA_ITEM__KIND_REGISTRY_SCHEMA
               ? take_schema(r, item->registry_schema)
               : take_subject(r, item->registry_subject);
}
