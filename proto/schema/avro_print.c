/* Writes Avro schemas as Avro's Java library does, so that a schema has the same text here and in other registries. */
#include <stdlib.h>
#include <string.h>

#include "proto/schema/avro.h"
#include "proto/schema/json_printer.h"

struct printing {
    struct json_printer to;
    uint32_t source;   /* the text that is written; types of others stand in it by name */
    bool resolved;     /* instead, they are defined where they are first used */
    const char *space; /* the namespace that applies here; it has no NUL behind it */
    size_t space_size;
};

/* The attributes with a meaning. The others are printed as they are. */
#define KNOWN "type", "doc", "fields", "items", "name", "namespace", "size", "symbols", "values", "aliases"
static const char *const attributes_known[] = {KNOWN, NULL};
static const char *const attributes_known_enum[] = {KNOWN, "default", NULL};

static void print_type(struct printing *p, struct avro_type *t);

static void print_key(struct printing *p, const char *key)
{
    fprintf(p->to.f, ",\"%s\":", key);
}

static size_t space_size(const struct avro_type *t)
{
    return t->name == t->name_short ? 0 : (size_t)(t->name_short - t->name - 1);
}

static bool in_space(const struct printing *p, const char *name, size_t size)
{
    return size == p->space_size && memcmp(name, p->space, size) == 0;
}

/* A name as short as it can be here. */
static void print_reference(struct printing *p, const char *name)
{
    const char *dot = strrchr(name, '.');
    json_printer_text(&p->to, dot != NULL && in_space(p, name, (size_t)(dot - name)) ? dot + 1 : name);
}

static void print_names(struct printing *p, const struct avro_names *names, bool shorten)
{
    if (names->n == 0) {
        return;
    }
    print_key(p, "aliases");
    for (uint32_t i = 0; i < names->n; i++) {
        putc(i == 0 ? '[' : ',', p->to.f);
        if (shorten) {
            print_reference(p, names->items[i]);
        } else {
            json_printer_text(&p->to, names->items[i]);
        }
    }
    putc(']', p->to.f);
}

static void print_doc(struct printing *p, const json_t *json)
{
    const json_t *doc = json_object_get(json, "doc");
    if (json_exact_string(doc) != NULL) {
        print_key(p, "doc");
        json_printer_value(&p->to, doc);
    }
}

static void print_field(struct printing *p, const struct avro_field *f)
{
    static const char *const known[] = {"name", "type", "doc", "default", "order", "aliases", NULL};
    const char *order = json_exact_string(json_object_get(f->json, "order"));

    fputs("{\"name\":", p->to.f);
    json_printer_text(&p->to, f->name);
    print_key(p, "type");
    print_type(p, f->type);
    print_doc(p, f->json);
    if (f->value != NULL) {
        print_key(p, "default");
        json_printer_value(&p->to, f->value);
    }
    if (order != NULL && strcasecmp(order, "ascending") != 0) {
        print_key(p, "order");
        json_printer_text(&p->to, strcasecmp(order, "ignore") == 0 ? "ignore" : "descending");
    }
    print_names(p, &f->aliases, false);
    json_printer_members(&p->to, f->json, known, true);
    putc('}', p->to.f);
}

static void print_named(struct printing *p, struct avro_type *t)
{
    const char *space = p->space;
    size_t size = p->space_size;

    fputs("{\"type\":", p->to.f);
    json_printer_value(&p->to, json_object_get(t->json, "type"));
    print_key(p, "name");
    json_printer_text(&p->to, t->name_short);
    if (!in_space(p, t->name, space_size(t))) {
        json_t *own = json_stringn(t->name, space_size(t));
        print_key(p, "namespace");
        json_printer_value(&p->to, own);
        json_decref(own);
    }
    p->space = t->name;
    p->space_size = space_size(t);
    print_doc(p, t->json);
    if (t->kind == AVRO_RECORD) {
        print_key(p, "fields");
        putc('[', p->to.f);
        for (uint32_t i = 0; i < t->n; i++) {
            if (i > 0) {
                putc(',', p->to.f);
            }
            print_field(p, &t->fields[i]);
        }
        putc(']', p->to.f);
    } else if (t->kind == AVRO_ENUM) {
        print_key(p, "symbols");
        json_printer_value(&p->to, json_object_get(t->json, "symbols"));
        if (t->symbol_default != NULL) {
            print_key(p, "default");
            json_printer_text(&p->to, t->symbol_default);
        }
    } else {
        fprintf(p->to.f, ",\"size\":%lld", (long long)t->size);
    }
    json_printer_members(&p->to, t->json, t->kind == AVRO_ENUM ? attributes_known_enum : attributes_known, true);
    print_names(p, &t->aliases, true);
    putc('}', p->to.f);
    p->space = space;
    p->space_size = size;
}

/* An array, a map, or one of Avro's own types with attributes. */
static void print_unnamed(struct printing *p, const struct avro_type *t)
{
    fprintf(p->to.f, "{\"type\":\"%s\"", avro_kind_names[t->kind]);
    if (t->items != NULL) {
        print_key(p, t->kind == AVRO_ARRAY ? "items" : "values");
        print_type(p, t->items);
    }
    json_printer_members(&p->to, t->json, attributes_known, true);
    putc('}', p->to.f);
}

static void print_union(struct printing *p, const struct avro_type *t)
{
    putc('[', p->to.f);
    for (uint32_t i = 0; i < t->n; i++) {
        if (i > 0) {
            putc(',', p->to.f);
        }
        print_type(p, t->branches[i]);
    }
    putc(']', p->to.f);
}

static void print_type(struct printing *p, struct avro_type *t)
{
    if (t->name != NULL && (t->printed || (t->source != p->source && !p->resolved))) {
        print_reference(p, t->name);
    } else if (t->name != NULL) {
        t->printed = true;
        print_named(p, t);
    } else if (t->kind == AVRO_UNION) {
        print_union(p, t);
    } else if (t->items == NULL && (t->json == NULL || !json_has_members(t->json, attributes_known))) {
        json_printer_text(&p->to, avro_kind_names[t->kind]); /* an object without attributes means the same */
    } else {
        print_unnamed(p, t);
    }
}

int avro_print(struct avro *a, enum schema_form form, char **out, size_t *size)
{
    struct printing p = {.source = a->n_texts - 1, .resolved = form == SCHEMA_RESOLVED, .space = ""};
    int rv = json_printer_open(&p.to, form == SCHEMA_NORMALIZED);
    if (rv != 0) {
        return rv;
    }
    for (struct avro_type *t = a->types; t != NULL; t = t->next) {
        t->printed = false;
    }
    print_type(&p, a->root);
    return json_printer_close(&p.to, out, size);
}
