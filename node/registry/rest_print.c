/* Writes schemas into answers. Their texts are kept compressed, so large ones are written by a worker. */
#include <stdlib.h>
#include <string.h>

#include "node/registry/rest_internal.h"
#include "proto/base/uuid.h"

int rest_add_item(struct rest *r, const struct registry_schema *schema, const char *subject, uint32_t version)
{
    struct rest_item *item;
    if ((r->n_items & (r->n_items - 1)) == 0) { /* room for the next power of two */
        struct rest_item *items = realloc(r->items, (r->n_items == 0 ? 1 : 2 * r->n_items) * sizeof *items);
        if (items == NULL) {
            return ERR_NOMEM;
        }
        r->items = items;
    }
    item = &r->items[r->n_items];
    item->subject = subject == NULL ? NULL : strdup(subject);
    if (subject != NULL && item->subject == NULL) {
        return ERR_NOMEM;
    }
    item->schema = registry_schema_acquire(schema);
    item->version = version;
    item->deleted = false;
    r->n_items++;
    return 0;
}

void rest_print_guid(FILE *f, const struct registry_schema *s)
{
    struct uuid guid;
    char text[UUID_TEXT_SIZE];
    memcpy(guid.bytes, s->identity, sizeof guid.bytes);
    fprintf(f, "\"%s\"", uuid_format(&guid, text));
}

static void print_references(struct json_printer *p, const struct registry_schema *s)
{
    for (uint32_t i = 0; i < s->n_references; i++) {
        fputs(i == 0 ? ",\"references\":[{\"name\":" : ",{\"name\":", p->f);
        json_printer_text(p, s->references[i].name);
        fputs(",\"subject\":", p->f);
        json_printer_text(p, s->references[i].subject);
        fprintf(p->f, ",\"version\":%u}", s->references[i].version);
    }
    if (s->n_references > 0) {
        putc(']', p->f);
    }
}

/* @text NULL: without it. */
static void print_schema(struct json_printer *p, const struct rest_item *item, const char *text, size_t size)
{
    const struct registry_schema *s = item->schema;

    putc('{', p->f);
    if (item->subject != NULL) {
        fputs("\"subject\":", p->f);
        json_printer_text(p, item->subject);
        fprintf(p->f, ",\"version\":%u,\"id\":%u,", item->version, s->id);
    }
    fputs("\"guid\":", p->f);
    rest_print_guid(p->f, s);
    if (s->format != SCHEMA_AVRO) {
        fprintf(p->f, ",\"schemaType\":\"%s\"", schema_format_name(s->format));
    }
    print_references(p, s);
    if (s->extras[0] != '\0') { /* {"metadata":...,"ruleSet":...} */
        fprintf(p->f, ",%.*s", (int)strlen(s->extras) - 2, s->extras + 1);
    }
    if (item->deleted) {
        fputs(",\"deleted\":true", p->f);
    }
    if (text != NULL) {
        json_t *value = json_stringn(text, size);
        fputs(",\"schema\":", p->f);
        if (value == NULL) {
            p->failed = true;
        } else {
            json_printer_value(p, value);
        }
        json_decref(value);
    }
    putc('}', p->f);
}

static void print_item(struct rest *r, const struct rest_item *item, struct codec_scratch *scratch)
{
    const struct registry_schema *s = item->schema;
    const char *text = NULL;
    size_t size = s->text_bytes;
    char *other = NULL;
    if (!r->query.no_texts && schema_sources_text(s, scratch, &text) != 0) {
        r->out.failed = true;
        return;
    }
    if (r->query.serialized && text != NULL &&
        schema_serialize((enum schema_format)s->format, text, size, &other, &size) == 0) {
        text = other;
    }
    if (r->shape == REST_TEXT && text != NULL) {
        fwrite(text, 1, size, r->out.f);
    } else {
        print_schema(&r->out, item, text, size);
    }
    free(other);
}

static void print_all(struct service_schema *c)
{
    struct rest *r = rest_of(c);
    struct codec_scratch scratch;
    codec_scratch_init(&scratch, 0);
    if (r->shape == REST_LIST) {
        putc('[', r->out.f);
    }
    for (uint32_t i = 0; i < r->n_items; i++) {
        if (i > 0) {
            putc(',', r->out.f);
        }
        print_item(r, &r->items[i], &scratch);
    }
    if (r->shape == REST_LIST) {
        putc(']', r->out.f);
    }
    codec_scratch_close(&scratch);
}

void rest_print_items(struct rest *r, enum rest_shape shape)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < r->n_items && !r->query.no_texts; i++) {
        bytes += r->items[i].schema->text_bytes;
    }
    r->shape = shape;
    if (bytes > REST_INLINE_MAX_BYTES) {
        rest_work(r, print_all, rest_finish);
    } else {
        print_all(&r->schema);
        rest_finish(r);
    }
}
