/* Parses Avro schemas by the rules of Avro's Java library, which most registries use. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/schema/avro.h"
#include "proto/schema/json_printer.h"

#define ARENA_MAX_BYTES (64u << 20)
#define ALIASES_MAX 1000u          /* of one type or field */
#define DEFAULT_STEPS_MAX 1000000u /* values that are checked in the defaults of one schema */

const char *const avro_kind_names[] = {"null",   "boolean", "int",  "long",  "float", "double", "bytes",
                                       "string", "record",  "enum", "fixed", "array", "map",    "union"};

struct parser {
    struct avro *avro;
    const char *space;  /* the namespace for names without one; "": none */
    const char *record; /* where the parser is, for messages; NULL: at the top */
    const char *field;
    uint32_t source;
    uint32_t n_unions;
    unsigned depth;
    unsigned steps; /* that are left for checking defaults */
    bool strict;
    int error; /* the first one */
    char *errmsg;
};

static struct avro_type *parse_type(struct parser *p, const json_t *json);

static void *fail(struct parser *p, int error, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void *fail(struct parser *p, int error, const char *fmt, ...)
{
    char what[ERRMSG_SIZE];
    va_list args;
    if (p->error != 0) {
        return NULL;
    }
    p->error = error;
    va_start(args, fmt);
    vsnprintf(what, sizeof what, fmt, args);
    va_end(args);
    if (p->record == NULL) {
        snprintf(p->errmsg, ERRMSG_SIZE, "%s", what);
    } else if (p->field == NULL) {
        snprintf(p->errmsg, ERRMSG_SIZE, "record %.80s: %s", p->record, what);
    } else {
        snprintf(p->errmsg, ERRMSG_SIZE, "record %.80s, field %.60s: %s", p->record, p->field, what);
    }
    return NULL;
}

/* Zeroed. NULL: the parser has failed. */
static void *allocate(struct parser *p, size_t n, size_t size)
{
    void *out;
    int rv = arena_alloc(&p->avro->arena, n == 0 ? 1 : n, size, &out);
    if (rv != 0) {
        return fail(p, rv, "the schema takes too much memory");
    }
    memset(out, 0, (n == 0 ? 1 : n) * size);
    return out;
}

/* ---- names ------------------------------------------------------------------------------------------------------ */

/* Java's library also takes letters of other scripts, so every byte above ASCII passes. */
static bool is_name(const char *s, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        unsigned char c = (unsigned char)s[i];
        bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || c >= 0x80;
        if (!letter && (i == 0 || c < '0' || c > '9')) {
            return false;
        }
    }
    return size > 0;
}

/* The name of a field or symbol. */
static const char *plain_name(struct parser *p, const json_t *json, const char *what)
{
    if (json_exact_string(json) == NULL) {
        return fail(p, ERR_INVALID, "a %s needs a name", what);
    }
    if (!is_name(json_exact_string(json), json_string_length(json))) {
        return fail(p, ERR_INVALID,
                    "\"%.60s\" cannot be the name of a %s: names have letters, digits and _, and no digit at the start",
                    json_exact_string(json), what);
    }
    return json_exact_string(json);
}

/* The full name of @name, which may begin with a namespace. Without one it gets @space. */
static const char *full_name(struct parser *p, const char *name, const char *space)
{
    size_t size = strlen(name);
    size_t space_size = strlen(space);
    char *out;
    if (name[0] == '.') {
        return name + 1;
    }
    if (strchr(name, '.') != NULL || space_size == 0) {
        return name;
    }
    out = allocate(p, space_size + 1 + size + 1, 1);
    if (out != NULL) {
        memcpy(out, space, space_size);
        out[space_size] = '.';
        memcpy(out + space_size + 1, name, size);
    }
    return out;
}

static const char *last_part(const char *full)
{
    const char *dot = strrchr(full, '.');
    return dot == NULL ? full : dot + 1;
}

/* The namespace of a full name, "" for none. */
static const char *space_of(struct parser *p, const char *full)
{
    size_t size = (size_t)(last_part(full) - full);
    char *out;
    if (size == 0) {
        return "";
    }
    out = allocate(p, size, 1); /* the dot leaves room for the NUL */
    if (out != NULL) {
        memcpy(out, full, size - 1);
    }
    return out;
}

static int primitive_named(const char *word)
{
    for (int i = 0; i < AVRO_PRIMITIVES; i++) {
        if (strcmp(word, avro_kind_names[i]) == 0) {
            return i;
        }
    }
    return -1;
}

static struct avro_type *find_exactly(const struct parser *p, const char *full)
{
    struct avro_type *t;
    HASH_FIND_STR(p->avro->names, full, t);
    return t;
}

/* A type that was defined before. NULL: there is none. */
static struct avro_type *find(struct parser *p, const char *word)
{
    const char *full = full_name(p, word, p->space);
    struct avro_type *t = full == NULL ? NULL : find_exactly(p, full);
    return t != NULL || full == NULL ? t : find_exactly(p, word);
}

static bool has_name(const struct avro_names *names, const char *name)
{
    for (uint32_t i = 0; i < names->n; i++) {
        if (strcmp(names->items[i], name) == 0) {
            return true;
        }
    }
    return false;
}

/* @space: for the aliases of types; NULL for those of fields, which have no namespace. */
static bool read_aliases(struct parser *p, const json_t *object, const char *space, struct avro_names *out)
{
    const json_t *aliases = json_object_get(object, "aliases");
    if (aliases == NULL) {
        return true;
    }
    if (!json_is_array(aliases) || json_array_size(aliases) > ALIASES_MAX) {
        fail(p, ERR_INVALID, "\"aliases\" is not a list of at most %u names", ALIASES_MAX);
        return false;
    }
    out->items = allocate(p, json_array_size(aliases), sizeof *out->items);
    if (out->items == NULL) {
        return false;
    }
    for (size_t i = 0; i < json_array_size(aliases); i++) {
        const char *name = json_exact_string(json_array_get(aliases, i));
        if (name == NULL) {
            fail(p, ERR_INVALID, "\"aliases\" has something that is not a name");
            return false;
        }
        name = space == NULL ? name : full_name(p, name, space);
        if (name == NULL) {
            return false;
        }
        if (!has_name(out, name)) {
            out->items[out->n++] = name;
        }
    }
    return true;
}

/* Set the names of @t, and make it known. From then on fields of its own may have its type. */
static bool define(struct parser *p, struct avro_type *t)
{
    const json_t *name = json_object_get(t->json, "name");
    const json_t *space = json_object_get(t->json, "namespace");
    const char *own;
    if (json_exact_string(name) == NULL) {
        fail(p, ERR_INVALID, "a type of kind %s needs a name", avro_kind_names[t->kind]);
        return false;
    }
    t->name = full_name(p, json_exact_string(name), json_exact_string(space) != NULL ? json_exact_string(space) : p->space);
    if (t->name == NULL) {
        return false;
    }
    t->name_short = last_part(t->name);
    if (strlen(json_exact_string(name)) != json_string_length(name) || !is_name(t->name_short, strlen(t->name_short))) {
        fail(p, ERR_INVALID,
             "\"%.60s\" cannot be the name of a type: names have letters, digits and _, and no digit at the start",
             json_exact_string(name));
        return false;
    }
    if (primitive_named(t->name) >= 0) {
        fail(p, ERR_INVALID, "a type cannot have the name \"%s\", which is a type of Avro's own", t->name);
        return false;
    }
    if (find_exactly(p, t->name) != NULL) {
        fail(p, ERR_INVALID, "the type %.100s is defined twice", t->name);
        return false;
    }
    own = space_of(p, t->name);
    if (own == NULL || !read_aliases(p, t->json, own, &t->aliases)) {
        return false;
    }
    HASH_ADD_KEYPTR(hh, p->avro->names, t->name, strlen(t->name), t);
    if (t->hh.tbl == NULL) {
        fail(p, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return false;
    }
    p->space = own; /* the caller sets it back */
    return true;
}

/* ---- defaults --------------------------------------------------------------------------------------------------- */

/* Defaults of records can use each other, so a short schema can ask for very much work. */
struct fitting {
    unsigned depth;
    unsigned *steps; /* that are left */
};

static bool fits(const struct avro_type *t, const json_t *value, struct fitting f);

static bool record_fits(const struct avro_type *t, const json_t *value, struct fitting f)
{
    if (t->open) {
        return false; /* a record in itself has no end */
    }
    for (uint32_t i = 0; i < t->n; i++) {
        const json_t *part = json_object_get(value, t->fields[i].name);
        part = part == NULL ? t->fields[i].value : part;
        if (part == NULL || !fits(t->fields[i].type, part, f)) {
            return false;
        }
    }
    return json_is_object(value);
}

static bool items_fit(const struct avro_type *t, json_t *value, struct fitting f)
{
    const char *key;
    json_t *item;
    size_t i;
    if (t->kind == AVRO_ARRAY) {
        json_array_foreach(value, i, item)
        {
            if (!fits(t->items, item, f)) {
                return false;
            }
        }
        return json_is_array(value);
    }
    json_object_foreach(value, key, item)
    {
        if (!fits(t->items, item, f)) {
            return false;
        }
    }
    return json_is_object(value);
}

/* Java's library also takes numbers that are written as text, for infinity and the like. */
static bool is_number(const json_t *value)
{
    char *end;
    if (json_exact_string(value) == NULL) {
        return json_exact_is_number(value);
    }
    (void)strtod(json_exact_string(value), &end);
    return json_string_length(value) > 0 && *end == '\0';
}

/* Avro 1.12 takes any branch, and earlier versions only the first. In a later branch, a text is never a number. */
static bool branch_fits(const struct avro_type *t, const json_t *value, struct fitting f)
{
    for (uint32_t i = 0; i < t->n; i++) {
        bool is_real = t->branches[i]->kind == AVRO_FLOAT || t->branches[i]->kind == AVRO_DOUBLE;
        if ((i == 0 || !is_real || json_exact_is_number(value)) && fits(t->branches[i], value, f)) {
            return true;
        }
    }
    return false;
}

static bool fits(const struct avro_type *t, const json_t *value, struct fitting f)
{
    if (f.depth == SCHEMA_DEPTH_MAX || *f.steps == 0) {
        return false;
    }
    f.depth++;
    --*f.steps;
    switch (t->kind) {
    case AVRO_NULL:
        return json_is_null(value);
    case AVRO_BOOLEAN:
        return json_is_boolean(value);
    case AVRO_INT:
        return json_is_integer(value) && json_integer_value(value) == (int32_t)json_integer_value(value);
    case AVRO_LONG:
        return json_is_integer(value);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return is_number(value);
    case AVRO_RECORD:
        return record_fits(t, value, f);
    case AVRO_ARRAY:
    case AVRO_MAP:
        return items_fit(t, (json_t *)(uintptr_t)value, f);
    case AVRO_UNION:
        return branch_fits(t, value, f);
    default:
        return json_exact_string(value) != NULL;
    }
}

/* ---- types ------------------------------------------------------------------------------------------------------ */

/* A type of the object @json. NULL: the parser has failed. */
static struct avro_type *new_type(struct parser *p, enum avro_kind kind, const json_t *json)
{
    struct avro_type *t = allocate(p, 1, sizeof *t);
    if (t != NULL) {
        t->kind = kind;
        t->json = json;
        t->source = p->source;
        t->next = p->avro->types;
        p->avro->types = t;
    }
    return t;
}

static bool parse_field(struct parser *p, struct avro_type *record, const json_t *json)
{
    struct avro_field *f = &record->fields[record->n];
    struct avro_field *twin;
    const json_t *order = json_object_get(json, "order");
    const json_t *type = json_object_get(json, "type");

    f->json = json;
    f->name = plain_name(p, json_object_get(json, "name"), "field");
    if (f->name == NULL) {
        return false;
    }
    p->field = f->name;
    if (type == NULL) {
        fail(p, ERR_INVALID, "it has no type");
        return false;
    }
    f->type = parse_type(p, type);
    if (f->type == NULL || !read_aliases(p, json, NULL, &f->aliases)) {
        return false;
    }
    if (order != NULL && (json_exact_string(order) == NULL || (strcasecmp(json_exact_string(order), "ascending") != 0 &&
                                                     strcasecmp(json_exact_string(order), "descending") != 0 &&
                                                     strcasecmp(json_exact_string(order), "ignore") != 0))) {
        fail(p, ERR_INVALID, "\"order\" is ascending, descending or ignore");
        return false;
    }
    f->value = json_object_get(json, "default");
    if (f->value != NULL && p->strict && !fits(f->type, f->value, (struct fitting){.steps = &p->steps})) {
        char *value = json_printer_dump(f->value, false);
        fail(p, ERR_INVALID, "the default %.60s is no value of its type, %s%s", value == NULL ? "" : value,
             avro_kind_names[f->type->kind],
             f->type->kind == AVRO_UNION ? ": it fits none of the branches" : "");
        free(value);
        return false;
    }
    HASH_FIND(hh, record->fields_by_name, f->name, strlen(f->name), twin);
    if (twin != NULL) {
        fail(p, ERR_INVALID, "the record has two fields with this name");
        return false;
    }
    HASH_ADD_KEYPTR(hh, record->fields_by_name, f->name, strlen(f->name), f);
    if (f->hh.tbl == NULL) {
        fail(p, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return false;
    }
    record->n++;
    return true;
}

static bool parse_record(struct parser *p, struct avro_type *t)
{
    const json_t *fields = json_object_get(t->json, "fields");
    const char *record = p->record;
    const char *field = p->field;

    if (!define(p, t)) {
        return false;
    }
    p->record = t->name;
    p->field = NULL;
    if (!json_is_array(fields)) {
        fail(p, ERR_INVALID, "it has no list of fields");
        return false;
    }
    t->fields = allocate(p, json_array_size(fields), sizeof *t->fields);
    t->open = true;
    for (size_t i = 0; t->fields != NULL && i < json_array_size(fields); i++) {
        if (!parse_field(p, t, json_array_get(fields, i))) {
            return false;
        }
        p->field = NULL;
    }
    t->open = false;
    p->record = record;
    p->field = field;
    return t->fields != NULL;
}

static bool parse_enum(struct parser *p, struct avro_type *t)
{
    const json_t *symbols = json_object_get(t->json, "symbols");
    const json_t *value = json_object_get(t->json, "default");
    struct avro_symbol *found;

    if (!define(p, t)) {
        return false;
    }
    if (!json_is_array(symbols)) {
        fail(p, ERR_INVALID, "the enum %.100s has no list of symbols", t->name);
        return false;
    }
    t->symbols = allocate(p, json_array_size(symbols), sizeof *t->symbols);
    for (size_t i = 0; t->symbols != NULL && i < json_array_size(symbols); i++) {
        struct avro_symbol *s = &t->symbols[i];
        s->name = plain_name(p, json_array_get(symbols, i), "symbol");
        if (s->name == NULL) {
            return false;
        }
        HASH_FIND_STR(t->symbols_by_name, s->name, found);
        if (found != NULL) {
            fail(p, ERR_INVALID, "the enum %.100s has the symbol %.60s twice", t->name, s->name);
            return false;
        }
        HASH_ADD_KEYPTR(hh, t->symbols_by_name, s->name, strlen(s->name), s);
        if (s->hh.tbl == NULL) {
            fail(p, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
            return false;
        }
        t->n++;
    }
    if (value == NULL || t->symbols == NULL) {
        return t->symbols != NULL;
    }
    t->symbol_default = json_exact_string(value);
    found = NULL;
    if (t->symbol_default != NULL) {
        HASH_FIND_STR(t->symbols_by_name, t->symbol_default, found);
    }
    if (found == NULL) {
        fail(p, ERR_INVALID, "the default of the enum %.100s is none of its symbols", t->name);
    }
    return found != NULL;
}

static bool parse_fixed(struct parser *p, struct avro_type *t)
{
    const json_t *size = json_object_get(t->json, "size");
    if (!define(p, t)) {
        return false;
    }
    t->size = json_integer_value(size);
    if (!json_is_integer(size) || t->size < 0 || t->size > INT32_MAX) {
        fail(p, ERR_INVALID, "the fixed %.100s needs a size in bytes", t->name);
        return false;
    }
    return true;
}

static bool parse_items(struct parser *p, struct avro_type *t, const char *key)
{
    const json_t *items = json_object_get(t->json, key);
    if (items == NULL) {
        fail(p, ERR_INVALID, "the %s does not say its \"%s\"", avro_kind_names[t->kind], key);
        return false;
    }
    t->items = parse_type(p, items);
    return t->items != NULL;
}

static struct avro_type *parse_object(struct parser *p, const json_t *json)
{
    const char *word = json_exact_string(json_object_get(json, "type"));
    const char *space = p->space;
    struct avro_type *t;
    int kind;
    bool ok = true;

    if (word == NULL) {
        return fail(p, ERR_INVALID, "a type is an object without the name of a type in \"type\"");
    }
    for (kind = 0; kind < AVRO_UNION && strcmp(word, avro_kind_names[kind]) != 0; kind++) {
    }
    if (strcmp(word, "error") == 0) {
        kind = AVRO_RECORD;
    }
    if (kind == AVRO_UNION) {
        t = find(p, word);
        return t != NULL ? t : fail(p, ERR_INVALID, "the type %.100s is not defined", word);
    }
    t = new_type(p, (enum avro_kind)kind, json);
    if (t == NULL) {
        return NULL;
    }
    switch (t->kind) {
    case AVRO_RECORD:
        ok = parse_record(p, t);
        break;
    case AVRO_ENUM:
        ok = parse_enum(p, t);
        break;
    case AVRO_FIXED:
        ok = parse_fixed(p, t);
        break;
    case AVRO_ARRAY:
        ok = parse_items(p, t, "items");
        break;
    case AVRO_MAP:
        ok = parse_items(p, t, "values");
        break;
    default:
        break;
    }
    t->logical = ok ? avro_logical_of(t) : NULL;
    p->space = space;
    return ok ? t : NULL;
}

static struct avro_type *parse_union(struct parser *p, const json_t *json)
{
    struct avro_type *t = new_type(p, AVRO_UNION, NULL);
    uint32_t number = ++p->n_unions;
    unsigned kinds = 0;

    if (t == NULL) {
        return NULL;
    }
    t->branches = allocate(p, json_array_size(json), sizeof *t->branches);
    if (t->branches == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < json_array_size(json); i++) {
        struct avro_type *b = parse_type(p, json_array_get(json, i));
        if (b == NULL) {
            return NULL;
        }
        if (b->kind == AVRO_UNION) {
            return fail(p, ERR_INVALID, "a union stands directly in a union: write all its types in one list");
        }
        if (b->name != NULL ? b->in_union == number : (kinds & (1u << b->kind)) != 0) {
            return fail(p, ERR_INVALID, "a union has the type %.100s twice",
                        b->name != NULL ? b->name : avro_kind_names[b->kind]);
        }
        if (b->name != NULL) {
            b->in_union = number;
        } else {
            kinds |= 1u << b->kind;
        }
        t->branches[t->n++] = b;
    }
    return t;
}

static struct avro_type *parse_type(struct parser *p, const json_t *json)
{
    struct avro_type *t = NULL;
    if (p->depth == SCHEMA_DEPTH_MAX) {
        return fail(p, ERR_TOO_BIG, "types stand inside each other more than %d deep", SCHEMA_DEPTH_MAX);
    }
    p->depth++;
    if (json_exact_string(json) != NULL) {
        const char *word = json_exact_string(json);
        int primitive = primitive_named(word);
        t = primitive >= 0 ? &p->avro->primitives[primitive] : find(p, word);
        if (t == NULL) {
            fail(p, ERR_INVALID, "the type %.100s is not defined", word);
        }
    } else if (json_is_array(json)) {
        t = parse_union(p, json);
    } else if (json_is_object(json)) {
        t = parse_object(p, json);
    } else {
        fail(p, ERR_INVALID, "a type is a name, an object or a list");
    }
    p->depth--;
    return t;
}

/* ---- a whole schema --------------------------------------------------------------------------------------------- */

static void parse_source(struct parser *p, const struct schema_source *s)
{
    json_error_t at;
    json_t *json = json_exact_load(s->text, s->size, JSON_DECODE_ANY | JSON_ALLOW_NUL, &at);
    if (json == NULL) {
        fail(p, ERR_INVALID, "line %d, column %d: %s", at.line, at.column, at.text);
        return;
    }
    p->avro->texts[p->avro->n_texts++] = json;
    p->avro->root = parse_type(p, json);
}

int avro_parse(const struct schema_source *sources, uint32_t n, bool strict, struct avro **out, char *errmsg)
{
    struct avro *a = calloc(1, sizeof *a);
    struct parser p = {.avro = a, .errmsg = errmsg, .space = "", .steps = DEFAULT_STEPS_MAX};
    if (a == NULL) {
        return ERR_NOMEM;
    }
    arena_init(&a->arena, ARENA_MAX_BYTES);
    for (int i = 0; i < AVRO_PRIMITIVES; i++) {
        a->primitives[i].kind = (enum avro_kind)i;
    }
    a->texts = calloc(n, sizeof *a->texts);
    if (a->texts == NULL) {
        p.error = ERR_NOMEM;
    }
    for (p.source = 0; p.source < n && p.error == 0; p.source++) {
        p.strict = strict && p.source + 1 == n;
        parse_source(&p, &sources[p.source]);
    }
    if (p.error != 0) {
        avro_free(a);
        return p.error;
    }
    *out = a;
    return 0;
}

void avro_free(struct avro *a)
{
    if (a == NULL) {
        return;
    }
    HASH_CLEAR(hh, a->names);
    for (struct avro_type *t = a->types; t != NULL; t = t->next) {
        HASH_CLEAR(hh, t->fields_by_name);
        HASH_CLEAR(hh, t->symbols_by_name);
    }
    for (uint32_t i = 0; i < a->n_texts; i++) {
        json_decref(a->texts[i]);
    }
    free(a->texts);
    arena_close(&a->arena);
    free(a);
}
