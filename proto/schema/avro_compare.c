/* Judges by the rules of Avro's SchemaCompatibility (Java), which the Confluent registry uses, too, and also checks
 * what that class ignores: logical types, and fields that claim the same value. The verdict comes first. Only when it
 * is bad, a second walk finds the reasons, because a failed attempt inside a union is none. */
#include <stdlib.h>
#include <string.h>

#include "proto/schema/avro.h"
#include "proto/schema/problems.h"

#define STEPS_MAX 2000000u /* fields, symbols and types that are compared */
#define PAIR_STEPS 10u     /* a pair of records costs memory, so it counts more */

struct pair {
    struct {
        const struct avro_type *reader;
        const struct avro_type *writer;
    } types;
    bool readable;
    bool explained;
    UT_hash_handle hh;
};

struct comparison {
    struct arena arena;
    struct pair *pairs; /* of records; they can contain themselves */
    uint32_t steps;
    unsigned depth;
    int error;
    /* A field that could get its value from several fields. Java's library then gives up, even if another type of a
     * union would fit. */
    const struct avro_field *ambiguous;
    const struct avro_field *shared; /* a writer's field that several fields claim; readers fill only one of them */
    struct problem_path path;
};

static bool can_read(struct comparison *c, const struct avro_type *r, const struct avro_type *w);

/* ---- the verdict ------------------------------------------------------------------------------------------------ */

/* False: the comparison has become too large. */
static bool step(struct comparison *c, uint32_t n)
{
    c->steps += n;
    if (c->steps > STEPS_MAX || c->depth > SCHEMA_COMPARE_DEPTH_MAX) {
        c->error = c->error == 0 ? ERR_TOO_BIG : c->error;
    }
    return c->error == 0;
}

/* Names count without their namespace. */
static bool names_agree(const struct avro_type *r, const struct avro_type *w)
{
    if (strcmp(r->name_short, w->name_short) == 0) {
        return true;
    }
    for (uint32_t i = 0; i < r->aliases.n; i++) {
        if (strcmp(r->aliases.items[i], w->name) == 0) {
            return true;
        }
    }
    return false;
}

static bool has_symbol(const struct avro_type *t, const char *name)
{
    struct avro_symbol *s;
    HASH_FIND_STR(t->symbols_by_name, name, s);
    return s != NULL;
}

static bool symbols_agree(struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    if (r->symbol_default != NULL) {
        return true;
    }
    for (uint32_t i = 0; i < w->n && step(c, 1); i++) {
        if (!has_symbol(r, w->symbols[i].name)) {
            return false;
        }
    }
    return true;
}

/* The field of @w that fills @f. NULL: there is none. */
static const struct avro_field *find_field(struct comparison *c, const struct avro_type *w, const struct avro_field *f)
{
    struct avro_field *found;
    struct avro_field *also;
    HASH_FIND_STR(w->fields_by_name, f->name, found);
    for (uint32_t i = 0; i < f->aliases.n; i++) {
        HASH_FIND_STR(w->fields_by_name, f->aliases.items[i], also);
        if (found != NULL && also != NULL) {
            c->ambiguous = f;
        }
        found = also != NULL ? also : found;
    }
    return found;
}

/* @f fills a field of @r through an alias. *@claimed is the set of the earlier such fields, or NULL. */
static void claim(struct comparison *c, const struct avro_type *r, const struct avro_field *f, json_t **claimed)
{
    struct avro_field *by_name;
    HASH_FIND_STR(r->fields_by_name, f->name, by_name);
    if (by_name != NULL || json_object_get(*claimed, f->name) != NULL) {
        c->shared = f;
    }
    *claimed = *claimed != NULL ? *claimed : json_object();
    if (json_object_set_new_nocheck(*claimed, f->name, json_null()) != 0) {
        c->error = ERR_NOMEM;
    }
}

static bool fields_agree(struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    json_t *claimed = NULL;
    bool agree = true;
    for (uint32_t i = 0; i < r->n && step(c, 1 + r->fields[i].aliases.n); i++) {
        const struct avro_field *f = find_field(c, w, &r->fields[i]);
        if (f != NULL && strcmp(f->name, r->fields[i].name) != 0 && names_agree(r, w)) {
            claim(c, r, f, &claimed);
        }
        agree = (f != NULL ? can_read(c, r->fields[i].type, f->type) : r->fields[i].value != NULL) && agree;
    }
    json_decref(claimed);
    return agree;
}

static struct pair *find_pair(const struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    const struct pair key = {.types = {r, w}};
    struct pair *p;
    HASH_FIND(hh, c->pairs, &key.types, sizeof key.types, p);
    return p;
}

static bool records_agree(struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    struct pair *p = find_pair(c, r, w);
    void *memory;
    if (p != NULL) {
        return p->readable;
    }
    if (!step(c, PAIR_STEPS)) {
        return true;
    }
    c->error = arena_alloc(&c->arena, 1, sizeof *p, &memory);
    if (c->error != 0) {
        return true;
    }
    p = memory;
    memset(p, 0, sizeof *p);
    p->types.reader = r;
    p->types.writer = w;
    p->readable = true; /* until the opposite is known: the records may contain themselves */
    HASH_ADD(hh, c->pairs, types, sizeof p->types, p);
    if (p->hh.tbl == NULL) {
        c->error = ERR_NOMEM;
        return true;
    }
    p->readable = fields_agree(c, r, w) && names_agree(r, w);
    return p->readable;
}

/* Numbers grow, and bytes and strings are the same on the wire. */
static bool promotes(enum avro_kind r, enum avro_kind w)
{
    switch (r) {
    case AVRO_LONG:
        return w == AVRO_INT;
    case AVRO_FLOAT:
        return w == AVRO_INT || w == AVRO_LONG;
    case AVRO_DOUBLE:
        return w == AVRO_INT || w == AVRO_LONG || w == AVRO_FLOAT;
    case AVRO_BYTES:
        return w == AVRO_STRING;
    case AVRO_STRING:
        return w == AVRO_BYTES;
    default:
        return false;
    }
}

static const char *logical_name(const struct avro_type *t)
{
    return json_string_value(json_object_get(t->json, "logicalType"));
}

static long long attribute(const struct avro_type *t, const char *name)
{
    return json_integer_value(json_object_get(t->json, name));
}

/* Readers do not convert between logical types or scales, so each value would mean something else. A logical type may
 * be added or removed, and a precision may grow. A decimal's bytes are no text, and readers ignore an invalid decimal. */
static bool meanings_agree(const struct avro_type *r, const struct avro_type *w)
{
    bool has_decimal = avro_is_decimal(r) || avro_is_decimal(w);

    if (has_decimal && (r->kind == AVRO_STRING || w->kind == AVRO_STRING || avro_decimal_fault(r) != NULL)) {
        return false;
    }
    if (r->logical == NULL || (w->logical == NULL && !(has_decimal && avro_decimal_fault(w) != NULL))) {
        return true;
    }
    if (strcmp(logical_name(r), logical_name(w)) != 0) {
        return false;
    }
    return strcmp(logical_name(r), "decimal") != 0 ||
           (attribute(r, "scale") == attribute(w, "scale") && attribute(r, "precision") >= attribute(w, "precision"));
}

static bool may_be_misread(const struct avro_type *w)
{
    return logical_name(w) != NULL || w->kind == AVRO_STRING;
}

/* The branch of the union @r that a reader chooses for @w, if it gives the values another meaning. It takes the same
 * type, or else the first one that matches. */
static const struct avro_type *misreading_branch(const struct comparison *c, const struct avro_type *r,
                                                 const struct avro_type *w)
{
    const struct avro_type *chosen = NULL;
    for (uint32_t i = 0; i < r->n && may_be_misread(w); i++) {
        const struct avro_type *b = r->branches[i];
        if (b->kind == w->kind && strcmp(avro_name_of(b), avro_name_of(w)) == 0) {
            chosen = b;
            break;
        }
        if (chosen == NULL && (b->kind == w->kind ? names_agree(b, w) : promotes(b->kind, w->kind))) {
            chosen = b;
        }
    }
    return chosen != NULL && !meanings_agree(chosen, w) ? chosen : NULL;
}

static bool kinds_agree(struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    bool agree = true;
    if (w->kind == AVRO_UNION) {
        for (uint32_t i = 0; i < w->n && c->error == 0; i++) {
            agree = can_read(c, r, w->branches[i]) && agree;
        }
        return agree;
    }
    if (r->kind == AVRO_UNION) {
        for (uint32_t i = 0; i < r->n && c->error == 0; i++) {
            if (can_read(c, r->branches[i], w)) {
                return !step(c, may_be_misread(w) ? r->n : 0) || misreading_branch(c, r, w) == NULL;
            }
        }
        return false;
    }
    if (!meanings_agree(r, w)) {
        return false;
    }
    if (r->kind != w->kind) {
        return promotes(r->kind, w->kind);
    }
    switch (r->kind) {
    case AVRO_RECORD:
        return records_agree(c, r, w);
    case AVRO_ENUM:
        return names_agree(r, w) && symbols_agree(c, r, w);
    case AVRO_FIXED:
        return names_agree(r, w) && r->size == w->size;
    case AVRO_ARRAY:
    case AVRO_MAP:
        return can_read(c, r->items, w->items);
    default:
        return true;
    }
}

static bool can_read(struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    bool agree;
    c->depth++;
    agree = !step(c, 1) || kinds_agree(c, r, w);
    c->depth--;
    return agree;
}

/* ---- the reasons ------------------------------------------------------------------------------------------------ */

static void explain(struct comparison *c, const struct avro_type *r, const struct avro_type *w);

static const char *type_name(const struct avro_type *t)
{
    return t->name != NULL ? t->name : avro_kind_names[t->kind];
}

static void explain_kind(struct comparison *c, const char *rule, const struct avro_type *r, const struct avro_type *w)
{
    if (c->path.reader_is_new) {
        problem_add(
            &c->path, rule,
            "existing records can have the type %s here, and the new schema cannot read it as %s. Keep the type, or "
            "leave this field and add another one with a default",
            type_name(w), type_name(r));
    } else {
        problem_add(&c->path, rule,
                    "new records could have the type %s here, and programs with the earlier schema expect %s. Keep the "
                    "type, or leave this field and add another one with a default",
                    type_name(w), type_name(r));
    }
}

static void explain_meaning(struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    const struct avro_type *was = c->path.reader_is_new ? w : r;
    const struct avro_type *is = c->path.reader_is_new ? r : w;
    const char *changed = attribute(r, "scale") != attribute(w, "scale") ? "scale" : "precision";

    if ((avro_is_decimal(r) || avro_is_decimal(w)) && (r->kind == AVRO_STRING || w->kind == AVRO_STRING)) {
        problem_add(&c->path, "TYPE_MISMATCH",
                    "readers do not convert between decimals and strings. Keep the type, or add another field with a "
                    "default");
    } else if (avro_decimal_fault(r) != NULL) {
        problem_add(&c->path, "TYPE_MISMATCH", "the %s decimal is invalid, so readers would get bare bytes: %s",
                    c->path.reader_is_new ? "new" : "earlier", avro_decimal_fault(r));
    } else if (strcmp(logical_name(r), logical_name(w)) != 0) {
        problem_add(&c->path, "TYPE_MISMATCH",
                    "the logical type was %s and is %s now, and readers do not convert the values. Keep it, or add "
                    "another field with a default",
                    logical_name(was), logical_name(is));
    } else {
        problem_add(&c->path, "TYPE_MISMATCH",
                    "the %s of the decimal was %lld and is %lld now, and readers do not convert the values. Keep it, "
                    "or add another field with a default",
                    changed, attribute(was, changed), attribute(is, changed));
    }
}

static bool explain_name(struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    if (names_agree(r, w)) {
        return false;
    }
    if (c->path.reader_is_new) {
        problem_add(&c->path, "NAME_MISMATCH",
                    "the type %s is called %s now. Keep the name, or give %s the alias \"%s\"", w->name, r->name,
                    r->name, w->name);
    } else {
        problem_add(&c->path, "NAME_MISMATCH",
                    "programs with the earlier schema know the type %s, and it is called %s now. Keep the name",
                    r->name, w->name);
    }
    return true;
}

static void explain_symbols(struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    for (uint32_t i = 0; i < w->n && r->symbol_default == NULL; i++) {
        const char *symbol = w->symbols[i].name;
        if (has_symbol(r, symbol)) {
            continue;
        }
        if (c->path.reader_is_new) {
            problem_add(
                &c->path, "MISSING_ENUM_SYMBOLS",
                "existing records can have the symbol %s, which the new schema lacks. Keep it, or give the enum %s a "
                "default",
                symbol, r->name);
        } else {
            problem_add(
                &c->path, "MISSING_ENUM_SYMBOLS",
                "programs with the earlier schema do not know the symbol %s, and their enum %s has no default. Add "
                "the symbol when no such program reads any more",
                symbol, r->name);
        }
    }
}

static void explain_field(struct comparison *c, const struct avro_field *f, const struct avro_type *w)
{
    const struct avro_field *from = find_field(c, w, f);
    size_t mark = problem_enter(&c->path, ".", f->name);
    if (from != NULL) {
        explain(c, f->type, from->type);
    } else if (f->value == NULL && c->path.reader_is_new) {
        problem_add(&c->path, "READER_FIELD_MISSING_DEFAULT_VALUE",
                    "existing records lack this field, and it has no default. Give \"%s\" a default", f->name);
    } else if (f->value == NULL) {
        problem_add(&c->path, "READER_FIELD_MISSING_DEFAULT_VALUE",
                    "programs with the earlier schema need this field, and the new schema lacks it. Keep \"%s\"",
                    f->name);
    }
    problem_leave(&c->path, mark);
}

static void explain_record(struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    struct pair *p = find_pair(c, r, w);
    if (p == NULL || p->explained) {
        return;
    }
    p->explained = true;
    (void)explain_name(c, r, w);
    for (uint32_t i = 0; i < r->n; i++) {
        explain_field(c, &r->fields[i], w);
    }
}

/* No type of the union @r reads @w. If one of them has the same name, its difference is the reason. */
static void explain_union(struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    for (uint32_t i = 0; i < r->n; i++) {
        const struct avro_type *b = r->branches[i];
        if (b->kind == w->kind && (b->name == NULL || names_agree(b, w))) {
            explain(c, b, w);
            return;
        }
    }
    if (c->path.reader_is_new) {
        problem_add(&c->path, "MISSING_UNION_BRANCH",
                    "existing records can have the type %s here, which the union of the new schema lacks. Keep it",
                    type_name(w));
    } else {
        problem_add(
            &c->path, "MISSING_UNION_BRANCH",
            "programs with the earlier schema cannot read the type %s here. Add it when no such program reads any more",
            type_name(w));
    }
}

static void explain_kinds(struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    if (w->kind == AVRO_UNION) {
        for (uint32_t i = 0; i < w->n; i++) {
            explain(c, r, w->branches[i]);
        }
    } else if (r->kind == AVRO_UNION && misreading_branch(c, r, w) != NULL) {
        explain_meaning(c, misreading_branch(c, r, w), w);
    } else if (r->kind == AVRO_UNION) {
        explain_union(c, r, w);
    } else if (!meanings_agree(r, w)) {
        explain_meaning(c, r, w);
    } else if (r->kind != w->kind) {
        explain_kind(c, "TYPE_MISMATCH", r, w);
    } else if (r->kind == AVRO_RECORD) {
        explain_record(c, r, w);
    } else if (r->kind == AVRO_ENUM) {
        (void)explain_name(c, r, w);
        explain_symbols(c, r, w);
    } else if (r->kind == AVRO_FIXED && !explain_name(c, r, w)) {
        problem_add(&c->path, "FIXED_SIZE_MISMATCH", "the size of %s was %lld bytes and is %lld now. Keep the size",
                    r->name, (long long)(c->path.reader_is_new ? w->size : r->size),
                    (long long)(c->path.reader_is_new ? r->size : w->size));
    } else if (r->items != NULL) {
        size_t mark = problem_enter(&c->path, "", r->kind == AVRO_ARRAY ? "[]" : "{}");
        explain(c, r->items, w->items);
        problem_leave(&c->path, mark);
    }
}

static void explain(struct comparison *c, const struct avro_type *r, const struct avro_type *w)
{
    if (c->error == 0 && !can_read(c, r, w)) {
        c->depth++;
        explain_kinds(c, r, w);
        c->depth--;
    }
}

int avro_compare(struct avro *reader, struct avro *writer, bool reader_is_new, struct schema_problems *problems)
{
    struct comparison c = {.path = {.problems = problems, .reader_is_new = reader_is_new}};
    bool readable;
    arena_init(&c.arena, SIZE_MAX);
    readable = can_read(&c, reader->root, writer->root);
    if (c.ambiguous != NULL) {
        problem_add(
            &c.path, "READER_FIELD_MISSING_DEFAULT_VALUE",
            "the name and the aliases of the field \"%s\" fit several fields of the other schema. Remove the aliases "
            "that do not belong there",
            c.ambiguous->name);
    } else if (readable && c.shared != NULL) {
        problem_add(&c.path, "READER_FIELD_MISSING_DEFAULT_VALUE",
                    "several fields have \"%s\" as their name or an alias, and only one would get its value. Remove "
                    "the aliases that do not belong there",
                    c.shared->name);
    } else if (!readable && c.error == 0) {
        c.steps = 0;
        (void)problem_enter(&c.path, "", reader->root->name != NULL ? reader->root->name_short : "");
        explain(&c, reader->root, writer->root);
    }
    c.error = c.path.failed ? ERR_NOMEM : c.error;
    HASH_CLEAR(hh, c.pairs);
    arena_close(&c.arena);
    return c.error;
}
