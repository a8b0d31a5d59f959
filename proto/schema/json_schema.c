/* A reader can read a writer's records if it accepts every value that the writer's schema accepts. This is compared
 * keyword by keyword. So a new optional property is a problem where objects are open (other programs may have written
 * anything under its name), and none where they are closed. What cannot be compared, such as two patterns, must be
 * equal. */
#include "proto/schema/json_schema.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/schema/json_printer.h"
#include "proto/schema/json_validate.h"
#include "proto/schema/problems.h"

#define STEPS_MAX 1000000u
#define DIGITS_PER_STEP 16
#define COMPARE_DEPTH_MAX 300u

struct json_schema {
    json_t **texts;
    char **names; /* by which others refer to them */
    uint32_t n;
    const json_t *root;
    json_t *contract; /* may be NULL */
    _Atomic(struct json_validator *) validator; /* NULL: no record has needed it yet */
};

/* ---- parse ------------------------------------------------------------------------------------------------------- */

enum {
    T_NULL = 1,
    T_BOOLEAN = 2,
    T_INTEGER = 4,
    T_FRACTION = 8,
    T_STRING = 16,
    T_ARRAY = 32,
    T_OBJECT = 64,
    T_ALL = 127
};

static const struct {
    const char *name;
    unsigned types;
} type_names[] = {
    {"null", T_NULL},     {"boolean", T_BOOLEAN}, {"integer", T_INTEGER}, {"number", T_INTEGER | T_FRACTION},
    {"string", T_STRING}, {"array", T_ARRAY},     {"object", T_OBJECT}};

/* 0: there is no such type. */
static unsigned type_named(const json_t *name)
{
    for (size_t i = 0; json_exact_string(name) != NULL && i < sizeof type_names / sizeof type_names[0]; i++) {
        if (strcmp(json_exact_string(name), type_names[i].name) == 0) {
            return type_names[i].types;
        }
    }
    return 0;
}

static unsigned types_of(const json_t *schema)
{
    const json_t *type = json_object_get(schema, "type");
    unsigned types = 0;
    if (type == NULL) {
        return T_ALL;
    }
    for (size_t i = 0; i < json_array_size(type); i++) {
        types |= type_named(json_array_get(type, i));
    }
    return types | type_named(type);
}

struct checking {
    const struct json_schema *schema;
    const json_t *document;
    char *errmsg;
    unsigned depth;
};

static int refuse(const struct checking *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static int refuse(const struct checking *c, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    vsnprintf(c->errmsg, ERRMSG_SIZE, fmt, args);
    va_end(args);
    return ERR_INVALID;
}

static int check(struct checking *c, const json_t *schema);

static int check_all(struct checking *c, const json_t *schemas)
{
    const char *key;
    json_t *one;
    size_t i;
    int rv = 0;
    json_array_foreach(schemas, i, one)
    {
        rv = rv == 0 ? check(c, one) : rv;
    }
    json_object_foreach((json_t *)(uintptr_t)schemas, key, one)
    {
        rv = rv == 0 && !json_is_array(one) ? check(c, one) : rv; /* "dependencies" may have lists of names */
    }
    return rv;
}

static int check_members(struct checking *c, const json_t *schema)
{
    static const char *const maps[] = {
        "properties", "patternProperties", "definitions", "$defs", "dependentSchemas", "allOf", "anyOf",
        "oneOf",      "prefixItems"};
    static const char *const singles[] = {"additionalProperties", "additionalItems", "not", "contains",
                                          "propertyNames"};
    const json_t *items = json_object_get(schema, "items");
    int rv = json_is_array(items) ? check_all(c, items) : items != NULL ? check(c, items) : 0;
    for (size_t i = 0; i < sizeof maps / sizeof maps[0] && rv == 0; i++) {
        const json_t *all = json_object_get(schema, maps[i]);
        if (all != NULL && !(i < 5 ? json_is_object(all) : json_is_array(all))) {
            return refuse(c, "\"%s\" must be %s of schemas", maps[i], i < 5 ? "an object" : "a list");
        }
        rv = check_all(c, all);
    }
    for (size_t i = 0; i < sizeof singles / sizeof singles[0] && rv == 0; i++) {
        const json_t *one = json_object_get(schema, singles[i]);
        rv = one == NULL ? 0 : check(c, one);
    }
    return rv;
}

static int check(struct checking *c, const json_t *schema)
{
    const json_t *type = json_object_get(schema, "type");
    const json_t *reference = json_object_get(schema, "$ref");
    const json_t *in;
    int rv;

    if (json_is_boolean(schema)) {
        return 0;
    }
    if (!json_is_object(schema)) {
        return refuse(c, "a schema is an object, true or false");
    }
    if (c->depth == SCHEMA_DEPTH_MAX) {
        snprintf(c->errmsg, ERRMSG_SIZE, "schemas stand inside each other more than %d deep", SCHEMA_DEPTH_MAX);
        return ERR_TOO_BIG;
    }
    for (size_t i = 0; i < json_array_size(type); i++) {
        if (type_named(json_array_get(type, i)) == 0) {
            return refuse(c, "\"type\" has a word that is no type");
        }
    }
    if (type != NULL && !json_is_array(type) && type_named(type) == 0) {
        const char *word = json_exact_string(type);
        return refuse(c, "\"type\": \"%.40s\" is no type", word != NULL ? word : "");
    }
    if (json_exact_string(reference) != NULL &&
        json_schema_resolve(c->schema, c->document, json_exact_string(reference), &in) == NULL) {
        return refuse(c, "\"$ref\": \"%.100s\" is neither in the schema nor among its references",
                      json_exact_string(reference));
    }
    c->depth++;
    rv = check_members(c, schema);
    c->depth--;
    return rv;
}

int json_schema_parse(const struct schema_source *sources, uint32_t n, bool strict, struct json_schema **out,
                      char *errmsg)
{
    struct json_schema *s = calloc(1, sizeof *s);
    int rv = 0;
    if (s == NULL) {
        return ERR_NOMEM;
    }
    s->texts = calloc(n, sizeof *s->texts);
    s->names = calloc(n, sizeof *s->names);
    rv = s->texts == NULL || s->names == NULL ? ERR_NOMEM : 0;
    while (s->n < n && rv == 0) {
        json_error_t at;
        s->texts[s->n] = json_exact_load(sources[s->n].text, sources[s->n].size, JSON_DECODE_ANY | JSON_ALLOW_NUL, &at);
        s->names[s->n] = strdup(sources[s->n].name);
        if (s->texts[s->n] == NULL) {
            snprintf(errmsg, ERRMSG_SIZE, "line %d, column %d: %s", at.line, at.column, at.text);
            rv = ERR_INVALID;
        }
        rv = rv == 0 && s->names[s->n] == NULL ? ERR_NOMEM : rv;
        s->n++;
    }
    if (rv == 0) {
        struct checking c = {.schema = s, .errmsg = errmsg};
        s->root = s->texts[n - 1];
        c.document = s->root;
        rv = strict ? check(&c, s->root) : 0;
    }
    if (rv != 0) {
        json_schema_free(s);
        return rv;
    }
    *out = s;
    return 0;
}

void json_schema_free(struct json_schema *s)
{
    if (s == NULL) {
        return;
    }
    json_validator_free(s->validator);
    json_decref(s->contract);
    for (uint32_t i = 0; i < s->n; i++) {
        json_decref(s->texts[i]);
        free(s->names[i]);
    }
    free(s->texts);
    free(s->names);
    free(s);
}

void json_schema_set_contract(struct json_schema *s, json_t *contract)
{
    s->contract = json_incref(contract);
}

const struct json_validator *json_schema_validator(struct json_schema *s)
{
    if (s->validator == NULL) {
        struct json_validator *none = NULL;
        struct json_validator *built = json_validator_new(s, s->root, s->contract);
        if (!atomic_compare_exchange_strong(&s->validator, &none, built)) {
            json_validator_free(built); /* another thread was faster */
        }
    }
    return s->validator;
}

const char *json_schema_title(const struct json_schema *s)
{
    return json_string_value(json_object_get(s->root, "title"));
}

int json_schema_print(const struct json_schema *s, bool normalize, char **out, size_t *size)
{
    struct json_printer p;
    int rv = json_printer_open(&p, normalize);
    if (rv != 0) {
        return rv;
    }
    json_printer_value(&p, s->root);
    return json_printer_close(&p, out, size);
}

/* ---- references -------------------------------------------------------------------------------------------------- */

/* The document that @name (of @size bytes) stands for. */
static const json_t *find_document(const struct json_schema *s, const char *name, size_t size)
{
    for (uint32_t i = 0; i < s->n; i++) {
        const json_t *id = json_object_get(s->texts[i], "$id");
        const char *own = json_exact_string(id) != NULL ? json_exact_string(id) : "";
        if ((strlen(s->names[i]) == size && memcmp(s->names[i], name, size) == 0) ||
            (strlen(own) == size && memcmp(own, name, size) == 0)) {
            return s->texts[i];
        }
    }
    return NULL;
}

/* One step of a JSON pointer, up to the next '/'. */
static const json_t *go_into(const json_t *at, const char **pointer)
{
    char key[256];
    size_t size = 0;
    const char *p = *pointer + 1;
    for (; *p != '\0' && *p != '/'; p++) {
        if (size + 1 == sizeof key) {
            return NULL;
        }
        key[size++] = *p == '~' && p[1] == '1' ? '/' : *p;
        p += *p == '~' && (p[1] == '0' || p[1] == '1');
    }
    key[size] = '\0';
    *pointer = p;
    return json_is_array(at) ? json_array_get(at, strtoul(key, NULL, 10)) : json_object_get(at, key);
}

static const json_t *find_anchor(const json_t *document, const char *name)
{
    static const char *const places[] = {"$defs", "definitions"};
    for (size_t i = 0; i < 2; i++) {
        const char *key;
        json_t *one;
        json_object_foreach(json_object_get(document, places[i]), key, one)
        {
            const char *anchor = json_exact_string(json_object_get(one, "$anchor"));
            const char *id = json_exact_string(json_object_get(one, "$id"));
            if ((anchor != NULL && strcmp(anchor, name) == 0) ||
                (id != NULL && id[0] == '#' && strcmp(id + 1, name) == 0)) {
                return one;
            }
        }
    }
    return NULL;
}

const json_t *json_schema_resolve(const struct json_schema *s, const json_t *document, const char *reference,
                                  const json_t **in)
{
    size_t size = strcspn(reference, "#");
    const char *pointer = reference + size + (reference[size] == '#');
    const json_t *at = size == 0 ? document : find_document(s, reference, size);
    *in = at;
    if (at != NULL && pointer[0] != '\0' && pointer[0] != '/') {
        return find_anchor(at, pointer);
    }
    while (at != NULL && *pointer == '/') {
        at = go_into(at, &pointer);
    }
    return at;
}

/* ---- compare ----------------------------------------------------------------------------------------------------- */

/* A schema, and where its references lead. */
struct side {
    const struct json_schema *of;
    const json_t *document;
    const json_t *schema; /* NULL: nothing is demanded */
};

/* References that are being compared. A pair that contains itself fits if nothing else speaks against it. */
struct open_pair {
    const json_t *reader;
    const json_t *writer;
    const struct open_pair *outer;
};

struct comparison {
    struct problem_path path;
    const struct open_pair *open;
    unsigned quiet; /* above 0: an attempt, whose failure is no problem yet */
    unsigned depth;
    size_t steps;
    int error;
};

static bool accepts(struct comparison *c, struct side r, struct side w);

static bool complain(struct comparison *c, const char *rule, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
static bool complain(struct comparison *c, const char *rule, const char *fmt, ...)
{
    char what[512];
    va_list args;
    if (c->quiet == 0) {
        va_start(args, fmt);
        vsnprintf(what, sizeof what, fmt, args);
        va_end(args);
        problem_add(&c->path, rule, "%s", what);
    }
    return false;
}

/* Who is hurt, for texts that fit both directions. */
static const char *records(const struct comparison *c)
{
    return c->path.reader_is_new ? "existing records" : "new records, for programs with the earlier schema,";
}

static struct side member(struct side s, const char *key)
{
    s.schema = json_object_get(s.schema, key);
    return s;
}

static bool is_false(struct side s)
{
    return json_is_false(s.schema);
}

static bool demands_nothing(struct side s)
{
    return s.schema == NULL || json_is_true(s.schema) || (json_is_object(s.schema) && json_object_size(s.schema) == 0);
}

static struct side follow(struct side s)
{
    for (int i = 0; i < 20; i++) {
        const json_t *reference = json_object_get(s.schema, "$ref");
        const json_t *in;
        if (json_exact_string(reference) == NULL) {
            break;
        }
        s.schema = json_schema_resolve(s.of, s.document, json_exact_string(reference), &in);
        s.document = in;
    }
    return s;
}

/* ---- numbers and texts */

static const struct limit {
    const char *key;
    bool upper; /* a lower value accepts less */
    const char *rule;
} limits[] = {
    {"maximum", true, "MAXIMUM_DECREASED"},
    {"minimum", false, "MINIMUM_INCREASED"},
    {"maxLength", true, "MAX_LENGTH_DECREASED"},
    {"minLength", false, "MIN_LENGTH_INCREASED"},
    {"maxItems", true, "MAX_ITEMS_DECREASED"},
    {"minItems", false, "MIN_ITEMS_INCREASED"},
    {"maxProperties", true, "MAX_PROPERTIES_DECREASED"},
    {"minProperties", false, "MIN_PROPERTIES_INCREASED"},
    {"exclusiveMaximum", true, "EXCLUSIVE_MAXIMUM_DECREASED"},
    {"exclusiveMinimum", false, "EXCLUSIVE_MINIMUM_INCREASED"},
};

static bool is_stricter(const struct limit *limit, const json_t *mine, const json_t *other)
{
    if (!json_exact_is_number(mine)) {
        return json_is_true(mine) && !json_is_true(other); /* draft 4 */
    }
    if (!json_exact_is_number(other)) {
        return true;
    }
    return limit->upper ? json_number_compare(mine, other) < 0 : json_number_compare(mine, other) > 0;
}

static bool limits_fit(struct comparison *c, const json_t *r, const json_t *w)
{
    bool fit = true;
    for (size_t i = 0; i < sizeof limits / sizeof limits[0]; i++) {
        const json_t *mine = json_object_get(r, limits[i].key);
        const json_t *other = json_object_get(w, limits[i].key);
        if (is_stricter(&limits[i], mine, other)) {
            fit = complain(c, limits[i].rule, "\"%s\" is stricter than what %s may have. Leave it as it was",
                           limits[i].key, records(c));
        }
    }
    return fit;
}

static bool multiples_fit(struct comparison *c, const json_t *r, const json_t *w)
{
    const json_t *mine = json_object_get(r, "multipleOf");
    const json_t *other = json_object_get(w, "multipleOf");

    if (!json_number_is_positive(mine)) {
        return true;
    }
    c->steps += json_number_is_positive(other) ? json_number_division_cost(other, mine) / DIGITS_PER_STEP : 0;
    if (c->steps > STEPS_MAX) {
        c->error = ERR_TOO_BIG;
        return true;
    }
    return (json_number_is_positive(other) && json_number_is_multiple(other, mine)) ||
           complain(c, "MULTIPLE_OF_CHANGED", "\"multipleOf\" is stricter than what %s may have. Leave it as it was",
                    records(c));
}

static bool equal(const json_t *a, const json_t *b)
{
    size_t steps = 0;
    return json_exact_equal(a, b, &steps);
}

/* Keywords whose effect cannot be compared. What the reader demands, the writer must demand, too. */
static bool rest_fits(struct comparison *c, const json_t *r, const json_t *w)
{
    static const char *const keys[] = {"pattern",
                                       "not",
                                       "if",
                                       "then",
                                       "else",
                                       "patternProperties",
                                       "propertyNames",
                                       "dependencies",
                                       "dependentRequired",
                                       "dependentSchemas",
                                       "contains",
                                       "unevaluatedProperties",
                                       "unevaluatedItems"};
    bool fit = true;
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        const json_t *mine = json_object_get(r, keys[i]);
        if (mine != NULL && !json_is_true(mine) && !equal(mine, json_object_get(w, keys[i]))) {
            fit = complain(c, "KEYWORD_CHANGED", "\"%s\" has changed, and %s may not fulfil it. Leave it as it was",
                           keys[i], records(c));
        }
    }
    return fit &&
           (!json_is_true(json_object_get(r, "uniqueItems")) || json_is_true(json_object_get(w, "uniqueItems")) ||
            complain(c, "UNIQUE_ITEMS_ADDED", "%s may have items twice. Leave out \"uniqueItems\"", records(c)));
}

/* ---- enums and types */

static bool has_value(const json_t *schema, const json_t *value)
{
    const json_t *values = json_object_get(schema, "enum");
    for (size_t i = 0; i < json_array_size(values); i++) {
        if (equal(json_array_get(values, i), value)) {
            return true;
        }
    }
    return equal(json_object_get(schema, "const"), value);
}

static bool is_enum(const json_t *schema)
{
    return json_object_get(schema, "enum") != NULL || json_object_get(schema, "const") != NULL;
}

static bool values_fit(struct comparison *c, const json_t *r, const json_t *w)
{
    const json_t *values = json_object_get(w, "enum");
    const json_t *one = json_object_get(w, "const");
    bool fit = true;
    if (!is_enum(r)) {
        return true;
    }
    if (!is_enum(w)) {
        return complain(c, "ENUM_ARRAY_ADDED", "%s may have other values than those of \"enum\". Leave it out",
                        records(c));
    }
    for (size_t i = 0; i < json_array_size(values) + (one != NULL); i++) {
        const json_t *value = i < json_array_size(values) ? json_array_get(values, i) : one;
        if (!has_value(r, value)) {
            char *text = json_printer_dump(value, false);
            fit = complain(c, "ENUM_ARRAY_NARROWED", "%s may have the value %.60s, which \"enum\" lacks. Keep it",
                           records(c), text == NULL ? "" : text);
            free(text);
        }
    }
    return fit;
}

static unsigned type_of_value(const json_t *value)
{
    static const unsigned types[] = {
        [JSON_OBJECT] = T_OBJECT, [JSON_ARRAY] = T_ARRAY,  [JSON_STRING] = T_STRING,
        [JSON_TRUE] = T_BOOLEAN, [JSON_FALSE] = T_BOOLEAN, [JSON_NULL] = T_NULL};
    if (json_exact_is_number(value)) {
        return json_number_is_written_as_integer(value) ? T_INTEGER : T_FRACTION;
    }
    return value == NULL ? 0 : types[json_typeof(value)];
}

/* An enum has only the types of its values. */
static unsigned types_written(const json_t *schema)
{
    const json_t *values = json_object_get(schema, "enum");
    unsigned types = is_enum(schema) ? type_of_value(json_object_get(schema, "const")) : T_ALL;
    for (size_t i = 0; i < json_array_size(values); i++) {
        types |= type_of_value(json_array_get(values, i));
    }
    return types & types_of(schema);
}

static bool types_fit(struct comparison *c, const json_t *r, const json_t *w)
{
    unsigned lost = types_written(w) & ~types_of(r);
    const char *name = "number";
    for (size_t i = 0; i < sizeof type_names / sizeof type_names[0]; i++) {
        if ((type_names[i].types & lost) == type_names[i].types) {
            name = type_names[i].name;
            break;
        }
    }
    return lost == 0 ||
           complain(c, "TYPE_NARROWED", "%s may have the type %s here, which \"type\" does not allow. Keep it",
                    records(c), name);
}

/* ---- objects and arrays */

static bool is_required(const json_t *schema, const char *name)
{
    const json_t *required = json_object_get(schema, "required");
    for (size_t i = 0; i < json_array_size(required); i++) {
        const char *one = json_exact_string(json_array_get(required, i));
        if (one != NULL && strcmp(one, name) == 0) {
            return true;
        }
    }
    return false;
}

static bool required_fit(struct comparison *c, const json_t *r, const json_t *w)
{
    const json_t *required = json_object_get(r, "required");
    bool fit = true;
    for (size_t i = 0; i < json_array_size(required); i++) {
        const char *name = json_exact_string(json_array_get(required, i));
        const json_t *property = name == NULL ? NULL : json_object_get(json_object_get(r, "properties"), name);
        if (name != NULL && !is_required(w, name) && json_object_get(property, "default") == NULL) {
            size_t mark = problem_enter(&c->path, ".", name);
            fit = complain(c, "REQUIRED_ATTRIBUTE_ADDED",
                           "%s may lack this property. Do not require it, or give it a \"default\"", records(c));
            problem_leave(&c->path, mark);
        }
    }
    return fit;
}

/* What @s demands of a property that it does not name. */
static struct side other_properties(struct side s)
{
    return member(s, "additionalProperties");
}

static bool property_fits(struct comparison *c, struct side r, struct side w, const char *name, bool is_named)
{
    size_t mark = problem_enter(&c->path, ".", name);
    bool fit;
    if (is_named || demands_nothing(r) || is_false(w)) {
        fit = accepts(c, r, w);
    } else {
        c->quiet++;
        fit = accepts(c, r, w);
        c->quiet--;
        if (!fit) {
            (void)complain(
                c, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                "%s may have anything under this name, because the other schema allows more properties than it names. "
                "Use \"additionalProperties\": false from the first version on",
                records(c));
        }
    }
    problem_leave(&c->path, mark);
    return fit;
}

static bool properties_fit(struct comparison *c, struct side r, struct side w)
{
    struct side mine = member(r, "properties");
    struct side other = member(w, "properties");
    const char *name;
    json_t *property;
    bool fit = required_fit(c, r.schema, w.schema);
    json_object_foreach((json_t *)(uintptr_t)other.schema, name, property)
    {
        struct side to = member(mine, name);
        to = to.schema == NULL ? other_properties(r) : to;
        fit = property_fits(c, to, member(other, name), name, true) && fit;
    }
    json_object_foreach((json_t *)(uintptr_t)mine.schema, name, property)
    {
        if (json_object_get(other.schema, name) == NULL) {
            fit = property_fits(c, member(mine, name), other_properties(w), name, false) && fit;
        }
    }
    if (!demands_nothing(other_properties(r))) {
        size_t mark = problem_enter(&c->path, ".", "*");
        fit = accepts(c, other_properties(r), other_properties(w)) && fit;
        problem_leave(&c->path, mark);
    }
    return fit;
}

/* What @s demands of item @i; @i beyond the named ones: of all others. */
static struct side item_of(struct side s, size_t i, size_t *named)
{
    struct side items = member(s, "items");
    struct side first = member(s, "prefixItems");
    struct side rest = items;
    if (json_is_array(items.schema)) { /* before 2020-12 */
        first = items;
        rest = member(s, "additionalItems");
    }
    *named = json_array_size(first.schema);
    if (i < *named) {
        first.schema = json_array_get(first.schema, i);
        return first;
    }
    return rest;
}

static bool items_fit(struct comparison *c, struct side r, struct side w)
{
    size_t mark = problem_enter(&c->path, "", "[]");
    size_t n[2];
    bool fit = true;
    (void)item_of(r, 0, &n[0]);
    (void)item_of(w, 0, &n[1]);
    for (size_t i = 0; i <= (n[0] > n[1] ? n[0] : n[1]); i++) {
        size_t named;
        fit = accepts(c, item_of(r, i, &named), item_of(w, i, &named)) && fit;
    }
    problem_leave(&c->path, mark);
    return fit;
}

/* ---- combined schemas */

static bool keywords_fit(struct comparison *c, struct side r, struct side w)
{
    unsigned types = types_written(w.schema);
    bool fit = types_fit(c, r.schema, w.schema);
    fit = values_fit(c, r.schema, w.schema) && fit;
    fit = limits_fit(c, r.schema, w.schema) && fit;
    fit = multiples_fit(c, r.schema, w.schema) && fit;
    fit = rest_fits(c, r.schema, w.schema) && fit;
    fit = ((types & T_OBJECT) == 0 || properties_fit(c, r, w)) && fit;
    return ((types & T_ARRAY) == 0 || items_fit(c, r, w)) && fit;
}

static struct side alternatives(struct side s)
{
    struct side any = member(s, "anyOf");
    return any.schema != NULL ? any : member(s, "oneOf");
}

static struct side at(struct side list, size_t i)
{
    list.schema = json_array_get(list.schema, i);
    return list;
}

/* One of @list accepts @w. */
static bool one_accepts(struct comparison *c, struct side list, struct side w)
{
    bool found = false;
    c->quiet++;
    for (size_t i = 0; i < json_array_size(list.schema) && !found; i++) {
        found = accepts(c, at(list, i), w);
    }
    c->quiet--;
    return found ||
           complain(c, "SUM_TYPE_NARROWED",
                    "%s may have a value here that none of the alternatives accepts. Keep those that there were",
                    records(c));
}

/* The keywords of @r itself, without those that combine schemas. @w may fulfil them by its own keywords, by one schema
 * of its "allOf", or by each of its alternatives. */
static bool own_keywords_fit(struct comparison *c, struct side r, struct side w)
{
    struct side all = member(w, "allOf");
    struct side any = alternatives(w);
    bool fit;
    if (++c->steps > STEPS_MAX || c->depth == COMPARE_DEPTH_MAX) {
        c->error = ERR_TOO_BIG; /* alternatives can contain themselves */
        return true;
    }
    if (json_array_size(all.schema) + json_array_size(any.schema) == 0) {
        return keywords_fit(c, r, w);
    }
    c->depth++;
    c->quiet++;
    fit = keywords_fit(c, r, w);
    for (size_t i = 0; i < json_array_size(all.schema) && !fit; i++) {
        fit = own_keywords_fit(c, r, follow(at(all, i)));
    }
    c->quiet--;
    if (!fit) {
        fit = json_array_size(any.schema) > 0 || keywords_fit(c, r, w);
        for (size_t i = 0; i < json_array_size(any.schema); i++) {
            fit = own_keywords_fit(c, r, follow(at(any, i))) && fit;
        }
    }
    c->depth--;
    return fit;
}

static bool schemas_fit(struct comparison *c, struct side r, struct side w)
{
    struct side all = member(r, "allOf");
    struct side any = alternatives(r);
    struct side from = alternatives(w);
    bool fit = own_keywords_fit(c, r, w);
    for (size_t i = 0; i < json_array_size(all.schema); i++) {
        fit = accepts(c, at(all, i), w) && fit;
    }
    if (json_array_size(any.schema) > 0 && json_array_size(from.schema) > 0) {
        for (size_t i = 0; i < json_array_size(from.schema); i++) {
            fit = one_accepts(c, any, at(from, i)) && fit;
        }
    } else if (json_array_size(any.schema) > 0) {
        fit = one_accepts(c, any, w) && fit;
    }
    return fit;
}

static bool accepts(struct comparison *c, struct side r, struct side w)
{
    struct open_pair pair;
    bool fit;
    r = follow(r);
    w = follow(w);
    if (c->error != 0 || demands_nothing(r) || is_false(w)) {
        return true;
    }
    for (const struct open_pair *p = c->open; p != NULL; p = p->outer) {
        if (p->reader == r.schema && p->writer == w.schema) {
            return true;
        }
    }
    if (++c->steps > STEPS_MAX || c->depth == COMPARE_DEPTH_MAX) {
        c->error = ERR_TOO_BIG;
        return true;
    }
    if (is_false(r)) {
        return complain(c, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                        "%s may have a value here, and the schema allows none. Keep what there was", records(c));
    }
    pair = (struct open_pair){r.schema, w.schema, c->open};
    c->open = &pair;
    c->depth++;
    fit = schemas_fit(c, r, w);
    c->depth--;
    c->open = pair.outer;
    return fit;
}

int json_schema_compare(const struct json_schema *reader, const struct json_schema *writer, bool reader_is_new,
                        struct schema_problems *problems)
{
    struct comparison c = {.path = {.problems = problems, .reader_is_new = reader_is_new}};
    const json_t *title = json_object_get(reader->root, "title");
    (void)problem_enter(&c.path, "", json_exact_string(title) != NULL ? json_exact_string(title) : "$");
    (void)accepts(&c, (struct side){reader, reader->root, reader->root},
                  (struct side){writer, writer->root, writer->root});
    return c.path.failed ? ERR_NOMEM : c.error;
}
