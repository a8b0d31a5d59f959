/* What workers do with a schema that a client has sent: read the request, parse the schema, compare it. */
#include <assert.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "node/registry/rest_post.h"

static const char *const extras_keys[] = {"metadata", "ruleSet"};
#define EXTRAS_KEYS (sizeof extras_keys / sizeof extras_keys[0])
#define VERSION_PROPERTY "confluent:version"

static void refuse(struct rest_post *p, unsigned code, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
static void refuse(struct rest_post *p, unsigned code, const char *fmt, ...)
{
    va_list args;
    p->code = code;
    va_start(args, fmt);
    vsnprintf(p->errmsg, sizeof p->errmsg, fmt, args);
    va_end(args);
}

/* ---- the request ------------------------------------------------------------------------------------------------ */

/* A positive number; missing, null and -1 count as 0. */
static bool read_number(struct rest_post *p, const json_t *from, const char *key, uint32_t *out)
{
    const json_t *value = json_object_get(from, key);
    json_int_t number = json_integer_value(value);
    if ((value != NULL && !json_is_null(value) && !json_is_integer(value)) || number < -1 || number > INT_MAX) {
        refuse(p, REST_INVALID_BODY, "\"%s\" is not a positive number", key);
        return false;
    }
    *out = number < 0 ? 0 : (uint32_t)number;
    return true;
}

static bool read_references(struct rest_post *p)
{
    const json_t *all = json_object_get(p->body, "references");
    if (all != NULL && !json_is_null(all) && !json_is_array(all)) {
        refuse(p, REST_INVALID_BODY, "\"references\" is not a list");
        return false;
    }
    if (json_array_size(all) > SCHEMA_REFERENCES_MAX) {
        refuse(p, REST_INVALID_SCHEMA, "a schema has at most %d references", SCHEMA_REFERENCES_MAX);
        return false;
    }
    p->references = calloc(json_array_size(all) + 1, sizeof *p->references);
    if (p->references == NULL) {
        refuse(p, REST_STORE, "%s", err_text(ERR_NOMEM));
        return false;
    }
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *from = json_array_get(all, i);
        struct rest_reference *ref = &p->references[p->n_references++];
        ref->name = json_exact_string(json_object_get(from, "name"));
        ref->subject_sent = json_exact_string(json_object_get(from, "subject"));
        if (ref->name == NULL || ref->subject_sent == NULL) {
            refuse(p, REST_INVALID_BODY, "a reference needs \"name\", \"subject\" and \"version\"");
            return false;
        }
        if (!read_number(p, from, "version", &ref->version)) {
            return false;
        }
    }
    return true;
}

/* Refuse members that ask for something that is not here, such as tags. */
static bool check_members(struct rest_post *p)
{
    /* From "subject" on, this is what registries add to a schema. It comes along when a client copies one. */
    static const char *const known[] = {"schema", "schemaType", "references", "metadata", "ruleSet",
                                        "id",     "version",    "subject",    "guid",     "md5",
                                        "ts",     "offset",     "deleted",    "maxId"};
    const char *key;
    json_t *value;

    json_object_foreach (p->body, key, value) {
        bool ok = rest_is_unset(value);
        for (size_t i = 0; i < sizeof known / sizeof known[0] && !ok; i++) {
            ok = strcmp(key, known[i]) == 0;
        }
        if (!ok) {
            refuse(p, REST_INVALID_BODY, "the field \"%.60s\" is not supported", key);
            return false;
        }
    }
    return true;
}

/* Keep what this registry has no use for, and clients want back. */
static bool read_extras(struct rest_post *p)
{
    json_t *extras = json_object();
    for (size_t i = 0; i < EXTRAS_KEYS; i++) {
        json_t *value = json_object_get(p->body, extras_keys[i]);
        if (json_is_object(value)) {
            (void)json_object_set(extras, extras_keys[i], value);
        } else if (value != NULL && !json_is_null(value)) {
            refuse(p, REST_INVALID_BODY, "\"%s\" is not an object", extras_keys[i]);
        }
    }
    p->extras = json_object_size(extras) == 0 ? strdup("") : json_printer_dump(extras, false);
    json_decref(extras);
    if (p->extras == NULL) {
        refuse(p, REST_STORE, "%s", err_text(ERR_NOMEM));
    } else if (strlen(p->extras) > REGISTRY_EXTRAS_MAX) {
        refuse(p, REST_INVALID_BODY, "\"metadata\" and \"ruleSet\" have at most %u bytes", REGISTRY_EXTRAS_MAX);
    }
    return p->code == 0;
}

void rest_decode(struct service_schema *c)
{
    struct rest *r = rest_of(c);
    struct rest_post *p = r->post;
    json_error_t at;
    const json_t *text;
    const json_t *type;

    p->body = json_exact_load(r->call->body, r->call->body_size, JSON_ALLOW_NUL, &at);
    if (p->body == NULL) {
        refuse(p, REST_INVALID_BODY, "the request is not a JSON object: line %d, column %d: %s", at.line, at.column,
               at.text);
        return;
    }
    text = json_object_get(p->body, "schema");
    type = json_object_get(p->body, "schemaType");
    p->format = type == NULL || json_is_null(type)
                    ? SCHEMA_AVRO
                    : schema_format_named(json_exact_string(type) != NULL ? json_exact_string(type) : "");
    if (json_exact_string(text) == NULL) {
        refuse(p, REST_INVALID_SCHEMA, "the request has no \"schema\", or it is not a text");
    } else if (p->format == 0) {
        refuse(p, REST_INVALID_SCHEMA, "Invalid schema type %.40s",
               json_exact_string(type) != NULL ? json_exact_string(type) : "");
    } else if (check_members(p) && read_references(p) && read_number(p, p->body, "id", &p->id) &&
               read_number(p, p->body, "version", &p->version)) {
        p->text = json_exact_string(text);
        p->text_size = json_string_length(text);
        (void)read_extras(p);
    }
}

/* ---- the schema ------------------------------------------------------------------------------------------------- */

static void hash_text(struct sha256 *h, const char *text, size_t size)
{
    uint64_t length = size;
    sha256_update(h, &length, sizeof length);
    sha256_update(h, text, size);
}

/* Schemas with equal text, references and extras are one schema. */
static void identify(const struct rest_post *p, const char *text, size_t size, const char *extras,
                     uint8_t identity[SHA256_SIZE])
{
    struct sha256 h;
    sha256_init(&h);
    sha256_update(&h, &p->format, sizeof p->format);
    hash_text(&h, text, size);
    for (uint32_t i = 0; i < p->n_references; i++) {
        const struct rest_reference *ref = &p->references[i];
        hash_text(&h, ref->name, strlen(ref->name));
        hash_text(&h, ref->subject, strlen(ref->subject));
        sha256_update(&h, &ref->version, sizeof ref->version);
    }
    hash_text(&h, extras, strlen(extras));
    sha256_final(&h, identity);
}

/* Before release 0.3.0, fractions were stored as the nearest doubles. Producers must still find those schemas. */
static void add_rounded_lookup(struct rest_post *p, const char *text, size_t size, const char *extras)
{
    json_t *schema = json_loadb(text, size, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL); /* NULL for Protobuf */
    json_t *parsed_extras = json_loads(extras, JSON_ALLOW_NUL, NULL);
    char *rounded = schema != NULL ? json_printer_dump(schema, false) : NULL;
    char *rounded_extras = json_dumps(parsed_extras, JSON_COMPACT);

    identify(p, rounded != NULL ? rounded : text, rounded != NULL ? strlen(rounded) : size,
             rounded_extras != NULL ? rounded_extras : extras, p->lookups[p->n_lookups++]);
    free(rounded_extras);
    free(rounded);
    json_decref(parsed_extras);
    json_decref(schema);
}

static void add_lookups(struct rest_post *p, const char *text, size_t size)
{
    const char *const extras[] = {p->extras_inherited, p->extras};

    assert(p->n_lookups + 4 <= REST_LOOKUPS_MAX);
    for (size_t i = 0; i < 2; i++) {
        if (extras[i] != NULL) {
            add_rounded_lookup(p, text, size, extras[i]);
            identify(p, text, size, extras[i], p->lookups[p->n_lookups++]);
        }
    }
}

static json_t *properties_of(const json_t *extras)
{
    return json_object_get(json_object_get(extras, "metadata"), "properties");
}

/* Confluent's registry repeats a version's number in this property, whatever value the request gave it. With
 * @is_new it gets the next number. Otherwise it gets that of the latest version @was, so that a repeated request finds
 * that version. False: out of memory. */
static bool set_version_property(const struct rest_post *p, json_t *extras, const json_t *was, bool is_new)
{
    json_t *sent = json_object_get(properties_of(extras), VERSION_PROPERTY);
    json_t *latest = json_object_get(properties_of(was), VERSION_PROPERTY);
    json_t *next = sent == NULL ? NULL : json_sprintf("%u", p->version_next);
    bool takes_next = is_new || latest == NULL || json_equal(sent, next);
    bool ok = sent == NULL || json_object_set(properties_of(extras), VERSION_PROPERTY, takes_next ? next : latest) == 0;

    json_decref(next);
    return ok;
}

/* A new version has the "metadata" and the "ruleSet" of the latest one, unless the request brings its own. Otherwise a
 * producer that registers its schema would switch off rules such as encryption. @is_new: for storing the schema, not
 * for finding it. */
static int inherit_extras(struct rest_post *p, bool is_new)
{
    const char *stored = p->latest != NULL ? p->latest->extras : "{}";
    json_t *was = json_exact_load(stored, strlen(stored), JSON_ALLOW_NUL, NULL);
    json_t *extras = json_object();
    bool ok = was != NULL && extras != NULL;
    bool inherits = json_object_get(properties_of(p->body), VERSION_PROPERTY) != NULL;

    for (size_t i = 0; i < EXTRAS_KEYS && ok; i++) {
        json_t *value = json_object_get(p->body, extras_keys[i]);
        if (!json_is_object(value)) {
            value = json_object_get(was, extras_keys[i]);
            inherits = inherits || value != NULL;
        }
        ok = value == NULL || json_object_set_new(extras, extras_keys[i], json_deep_copy(value)) == 0;
    }
    ok = ok && set_version_property(p, extras, was, is_new);
    free(p->extras_inherited);
    p->extras_inherited = ok && inherits ? json_printer_dump(extras, false) : NULL;
    json_decref(extras);
    json_decref(was);
    if (!ok || (inherits && p->extras_inherited == NULL)) {
        return ERR_NOMEM;
    }
    return inherits && strlen(p->extras_inherited) > REGISTRY_EXTRAS_MAX ? ERR_TOO_BIG : 0;
}

static int compare_references(const void *left, const void *right)
{
    const struct rest_reference *a = left;
    const struct rest_reference *b = right;
    int order = strcmp(a->name, b->name);
    return order != 0 ? order : strcmp(a->subject, b->subject);
}

static int add_old_lookups(struct rest_post *p, struct schema *s, enum schema_form form)
{
    char *text = NULL;
    size_t size = 0;
    int rv = schema_print_without_json_names(s, form, &text, &size);

    if (rv != 0) {
        return rv == ERR_NOMEM ? rv : 0;
    }
    if (p->extras_inherited != NULL) {
        identify(p, text, size, p->extras_inherited, p->old_lookups[p->n_old_lookups++]);
    }
    identify(p, text, size, p->extras, p->old_lookups[p->n_old_lookups++]);
    free(text);
    return 0;
}

/* The schema in the registry's form. The caller frees *text. A schema that was registered before normalization was
 * switched on, or by a version that normalized less, must still be found, so each step adds a lookup. */
static int print_text(struct rest_post *p, struct schema *s, char **text, size_t *size)
{
    int rv = 0;

    *text = NULL;
    for (int step = 0; rv == 0 && step < (p->normalize ? 3 : 1); step++) {
        enum schema_form form = step == 0 ? SCHEMA_PLAIN : SCHEMA_NORMALIZED;

        if (step < 2) {
            free(*text);
            *text = NULL;
            rv = schema_print(s, form, text, size);
        } else {
            qsort(p->references, p->n_references, sizeof *p->references, compare_references);
        }
        if (rv == 0) {
            add_lookups(p, *text, *size);
            rv = add_old_lookups(p, s, form);
        }
    }
    return rv;
}

static int compress(struct rest_post *p, const char *text, size_t size, struct codec_scratch *scratch)
{
    const uint8_t *packed;
    size_t packed_size;
    int rv = codec_compress(scratch, CODEC_ZSTD, (const uint8_t *)text, size, &packed, &packed_size);

    if (rv == ERR_TOO_BIG) { /* it would not become smaller */
        packed = (const uint8_t *)text;
        packed_size = size;
        rv = 0;
    }
    p->packed = rv == 0 ? malloc(packed_size) : NULL;
    if (p->packed == NULL) {
        return ERR_NOMEM;
    }
    memcpy(p->packed, packed, packed_size);
    p->packed_size = packed_size;
    p->printed_size = (uint32_t)size;
    return 0;
}

/* A descriptor can have features of a newer protoc, which are printed as bare numbers. Nobody could parse that text. */
static int check_printed(struct rest_post *p, const char *text, size_t size)
{
    char why[ERRMSG_SIZE];
    struct schema *again = NULL;
    int rv = schema_sources_parse(&p->sources, p->format, text, size, false, &again, why);

    schema_free(again);
    if (rv != ERR_INVALID) {
        return rv;
    }
    refuse(p, REST_INVALID_SCHEMA, "Invalid schema: it has a feature that is not supported: %s", why);
    return 0;
}

/* Write the schema in the registry's form, and pack it. */
static int pack(struct rest_post *p, struct schema *s, struct codec_scratch *scratch)
{
    size_t size = 0;
    char *text = NULL;
    int rv = p->id == 0 ? inherit_extras(p, false) : 0;

    if (rv == 0) {
        rv = print_text(p, s, &text, &size);
    }
    if (rv == 0 && size > SCHEMA_TEXT_MAX_BYTES) {
        rv = ERR_TOO_BIG;
    }
    if (rv == 0 && p->id == 0) {
        rv = inherit_extras(p, true);
    }
    if (rv == 0) {
        identify(p, text, size, p->extras_inherited != NULL ? p->extras_inherited : p->extras, p->identity);
        rv = compress(p, text, size, scratch);
    }
    if (rv == 0 && schema_is_edition(s)) {
        rv = check_printed(p, text, size);
    }
    free(text);
    return rv;
}

/* A loose schema can be imported, and can be looked up when it was. */
static int parse(struct rest_post *p, struct schema **out)
{
    char why[ERRMSG_SIZE] = "";
    int rv = schema_sources_parse(&p->sources, p->format, p->text, p->text_size, true, out, why);

    if (rv == ERR_INVALID) {
        p->loose = schema_sources_parse(&p->sources, p->format, p->text, p->text_size, false, out, p->errmsg) == 0;
    }
    if (rv != ERR_INVALID && rv != ERR_TOO_BIG) {
        return rv;
    }
    refuse(p, p->loose ? 0 : REST_INVALID_SCHEMA, "Invalid schema: %s", why);
    return 0;
}

/* ---- the comparison --------------------------------------------------------------------------------------------- */

static bool reads_old_data(uint32_t level)
{
    return level != REGISTRY_NONE && level != REGISTRY_FORWARD && level != REGISTRY_FORWARD_TRANSITIVE;
}

static bool writes_for_old_programs(uint32_t level)
{
    return level != REGISTRY_NONE && level != REGISTRY_BACKWARD && level != REGISTRY_BACKWARD_TRANSITIVE;
}

static int compare(struct rest_post *p, struct schema *is, const struct rest_old *old)
{
    struct schema *was;
    char errmsg[ERRMSG_SIZE];
    int rv = schema_sources_parse_stored(&old->sources, old->schema, &was, errmsg);
    if (rv != 0) {
        return rv;
    }
    if (reads_old_data(p->level)) {
        rv = schema_compare(is, was, true, &p->problems);
    }
    if (rv == 0 && writes_for_old_programs(p->level)) {
        rv = schema_compare(was, is, false, &p->problems);
    }
    schema_free(was);
    return rv;
}

void rest_judge(struct service_schema *c)
{
    struct rest *r = rest_of(c);
    struct rest_post *p = r->post;
    struct codec_scratch scratch;
    struct schema *s = NULL;
    int rv;

    codec_scratch_init(&scratch, 0);
    rv = parse(p, &s);
    if (rv == 0 && p->code == 0) {
        rv = pack(p, s, &scratch);
        for (uint32_t i = 0; i < p->n_olds && rv == 0 && p->problems.n == 0; i++) {
            p->problem_version = p->olds[i].version;
            rv = compare(p, s, &p->olds[i]);
        }
    }
    if (rv != 0) {
        refuse(p, rv == ERR_TOO_BIG ? REST_INVALID_SCHEMA : REST_STORE, "%s",
               rv == ERR_TOO_BIG ? "the schema is too large to be stored, or to be compared with its earlier versions"
                                 : err_text(rv));
    }
    schema_free(s);
    codec_scratch_close(&scratch);
}
