/* What workers do with a schema that a client has sent: read the request, parse the schema, compare it. */
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "node/registry/rest_post.h"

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
    if (json_array_size(all) > SCHEMA_REFERENCES_MAX) {
        refuse(p, REST_INVALID_SCHEMA, "a schema has at most %d references", SCHEMA_REFERENCES_MAX);
        return false;
    }
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *from = json_array_get(all, i);
        struct rest_reference *ref = &p->references[p->n_references++];
        ref->name = json_string_value(json_object_get(from, "name"));
        ref->subject = json_string_value(json_object_get(from, "subject"));
        if (ref->name == NULL || ref->subject == NULL) {
            refuse(p, REST_INVALID_BODY, "a reference needs \"name\", \"subject\" and \"version\"");
            return false;
        }
        if (!read_number(p, from, "version", &ref->version)) {
            return false;
        }
    }
    return true;
}

/* Keep what this registry has no use for, and clients want back. */
static bool read_extras(struct rest_post *p)
{
    static const char *const keys[] = {"metadata", "ruleSet"};
    json_t *extras = json_object();
    for (size_t i = 0; i < 2; i++) {
        json_t *value = json_object_get(p->body, keys[i]);
        if (value != NULL && !json_is_null(value)) {
            (void)json_object_set(extras, keys[i], value);
        }
    }
    p->extras = json_object_size(extras) == 0 ? strdup("") : json_dumps(extras, JSON_COMPACT);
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

    p->body = json_loadb(r->call->body, r->call->body_size, JSON_ALLOW_NUL, &at);
    if (p->body == NULL) {
        refuse(p, REST_INVALID_BODY, "the request is not a JSON object: line %d, column %d: %s", at.line, at.column,
               at.text);
        return;
    }
    text = json_object_get(p->body, "schema");
    type = json_object_get(p->body, "schemaType");
    p->format = type == NULL || json_is_null(type)
                    ? SCHEMA_AVRO
                    : schema_format_named(json_is_string(type) ? json_string_value(type) : "");
    if (!json_is_string(text)) {
        refuse(p, REST_INVALID_SCHEMA, "the request has no \"schema\", or it is not a text");
    } else if (p->format == 0) {
        refuse(p, REST_INVALID_SCHEMA, "Invalid schema type %.40s",
               json_is_string(type) ? json_string_value(type) : "");
    } else if (read_references(p) && read_number(p, p->body, "id", &p->id) &&
               read_number(p, p->body, "version", &p->version)) {
        p->text = json_string_value(text);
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
static void identify(struct rest_post *p, const char *text, size_t size)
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
    hash_text(&h, p->extras, strlen(p->extras));
    sha256_final(&h, p->identity);
}

/* Write the schema in the registry's form, and pack it. */
static int pack(struct rest_post *p, struct schema *s, bool normalize, struct codec_scratch *scratch)
{
    const uint8_t *packed;
    size_t size;
    size_t packed_size;
    char *text;
    int rv = schema_print(s, normalize, &text, &size);
    if (rv != 0) {
        return rv;
    }
    if (size > SCHEMA_TEXT_MAX_BYTES) {
        free(text);
        return ERR_TOO_BIG;
    }
    identify(p, text, size);
    p->printed_size = (uint32_t)size;
    rv = codec_compress(scratch, CODEC_ZSTD, (const uint8_t *)text, size, &packed, &packed_size);
    if (rv == ERR_TOO_BIG) { /* it would not become smaller */
        packed = (const uint8_t *)text;
        packed_size = size;
        rv = 0;
    }
    p->packed = rv == 0 ? malloc(packed_size) : NULL;
    if (p->packed != NULL) {
        memcpy(p->packed, packed, packed_size);
        p->packed_size = packed_size;
    }
    free(text);
    return p->packed == NULL ? ERR_NOMEM : 0;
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
    int rv = schema_sources_parse_stored(&old->sources, old->schema, &was, p->errmsg);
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
    bool is_new = r->route->run != rest_find;
    int rv;

    codec_scratch_init(&scratch, 0);
    rv = schema_sources_parse(&p->sources, p->format, p->text, p->text_size, is_new, &s, p->errmsg);
    if (rv == ERR_INVALID || rv == ERR_TOO_BIG) {
        char why[ERRMSG_SIZE];
        memcpy(why, p->errmsg, sizeof why);
        refuse(p, REST_INVALID_SCHEMA, "Invalid schema: %s", why);
        rv = 0;
    } else if (rv == 0) {
        rv = pack(p, s, r->query.normalize, &scratch);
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
