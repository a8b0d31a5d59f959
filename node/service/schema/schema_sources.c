#include "node/service/schema/schema_sources.h"

#include <stdlib.h>
#include <string.h>

/* Whether the schema is a version of @subject in one of its contexts. */
static bool has_subject(const struct registry_schema *schema, const char *subject)
{
    for (const struct registry_use *use = schema->users; use != NULL; use = use->next) {
        const char *name = use->subject->name;
        if (strcmp(name + registry_context_size(name), subject) == 0) {
            return true;
        }
    }
    return false;
}

const struct registry_schema *schema_find_in_any_context(const struct registry *all, uint32_t id, const char *subject)
{
    const struct registry_link *first = registry_with_id(all, id);
    const struct registry_schema *usual = registry_schema_of(all, id, subject);

    if (first == NULL || first->next == NULL) {
        return first != NULL ? first->schema : NULL;
    }
    if (usual != NULL && has_subject(usual, subject)) {
        return usual;
    }
    for (const struct registry_link *link = first; link != NULL; link = link->next) {
        if (has_subject(link->schema, subject)) {
            return link->schema;
        }
    }
    return usual != NULL ? usual : first->schema;
}

static bool has_source(const struct schema_sources *s, const struct registry_schema *schema)
{
    for (uint32_t i = 0; i < s->n; i++) {
        if (s->items[i].schema == schema) {
            return true;
        }
    }
    return false;
}

static int append(struct schema_sources *to, const char *name, const struct registry_schema *schema)
{
    void *items;
    if (to->n == SCHEMA_REFERENCES_MAX) {
        return ERR_TOO_BIG;
    }
    items = realloc(to->items, (to->n + 1) * sizeof *to->items);
    if (items == NULL) {
        return ERR_NOMEM;
    }
    to->items = items;
    to->items[to->n].name = name;
    to->items[to->n++].schema = registry_schema_acquire(schema);
    return 0;
}

/* @name NULL: add only what @schema refers to. */
static int add(struct schema_sources *to, const struct registry *all, const char *name,
               const struct registry_schema *schema, unsigned depth)
{
    if (has_source(to, schema)) {
        return 0;
    }
    if (depth > SCHEMA_REFERENCES_MAX) {
        return ERR_TOO_BIG;
    }
    for (uint32_t i = 0; i < schema->n_references; i++) {
        const struct registry_reference *ref = &schema->references[i];
        const struct registry_version *v = registry_version_of(registry_subject_named(all, ref->subject), ref->version);
        int rv = v == NULL ? ERR_NOT_FOUND : add(to, all, ref->name, v->schema, depth + 1);
        if (rv != 0) {
            return rv;
        }
    }
    return name == NULL ? 0 : append(to, name, schema);
}

int schema_sources_add(struct schema_sources *to, const struct registry *all, const char *name,
                       const struct registry_schema *schema)
{
    return add(to, all, name, schema, 1);
}

int schema_sources_add_references(struct schema_sources *to, const struct registry *all,
                                  const struct registry_schema *schema)
{
    return add(to, all, NULL, schema, 0);
}

void schema_sources_clear(struct schema_sources *s)
{
    for (uint32_t i = 0; i < s->n; i++) {
        registry_schema_release(s->items[i].schema);
    }
    free(s->items);
    *s = (struct schema_sources){0};
}

int schema_sources_text(const struct registry_schema *s, struct codec_scratch *scratch, const char **text)
{
    const uint8_t *out = s->text;
    size_t size = s->size_bytes;
    int rv = 0;
    if (s->size_bytes != s->text_bytes) {
        rv = codec_decompress(scratch, CODEC_ZSTD, s->text, s->size_bytes, &out, &size);
        rv = rv == 0 && size != s->text_bytes ? ERR_MALFORMED : rv;
    }
    *text = (const char *)out;
    return rv;
}

/* A copy, because @scratch is used again. */
static char *copy_text(const struct registry_schema *s, struct codec_scratch *scratch)
{
    const char *text;
    char *copy = schema_sources_text(s, scratch, &text) == 0 ? malloc(s->text_bytes) : NULL;
    if (copy != NULL) {
        memcpy(copy, text, s->text_bytes);
    }
    return copy;
}

int schema_sources_parse(const struct schema_sources *from, uint32_t format, const char *text, size_t size, bool strict,
                         struct schema **out, char *errmsg)
{
    struct schema_source sources[SCHEMA_REFERENCES_MAX + 1];
    struct codec_scratch scratch;
    uint32_t n = 0;
    int rv = 0;

    codec_scratch_init(&scratch, 0);
    for (; n < from->n && rv == 0; n++) {
        const struct registry_schema *s = from->items[n].schema;
        sources[n] = (struct schema_source){from->items[n].name, copy_text(s, &scratch), s->text_bytes};
        rv = sources[n].text == NULL ? ERR_NOMEM : 0;
    }
    codec_scratch_close(&scratch);
    if (rv == 0) {
        sources[n] = (struct schema_source){"", text, size};
        rv = schema_parse((enum schema_format)format, sources, n + 1, strict, out, errmsg);
    }
    while (n > 0) {
        free((char *)(uintptr_t)sources[--n].text);
    }
    return rv;
}

int schema_sources_parse_stored(const struct schema_sources *from, const struct registry_schema *s, struct schema **out,
                                char *errmsg)
{
    struct codec_scratch scratch;
    const char *text;
    int rv;

    codec_scratch_init(&scratch, 0);
    rv = schema_sources_text(s, &scratch, &text);
    rv = rv == 0 ? schema_sources_parse(from, s->format, text, s->text_bytes, false, out, errmsg) : rv;
    codec_scratch_close(&scratch);
    return rv;
}
