#include "node/service/schema/record_decoder.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/schema/service_schema.h"
#include "node/service/service_internal.h"
#include "proto/schema/field_filter.h"

#define TEXT_MAX_BYTES (4u << 20) /* a parsed schema takes many times as much */

static void forget_schemas(struct record_decoder *d)
{
    while (d->n > 0) {
        struct decoder_schema *schema = &d->schemas[--d->n];

        schema_free(schema->parsed);
        schema_sources_clear(&schema->sources);
        registry_schema_release(schema->stored);
    }
    d->text_bytes = 0;
}

void record_decoder_close(struct record_decoder *d)
{
    forget_schemas(d);
    free(d->schemas);
}

static struct decoder_schema *find(const struct record_decoder *d, const struct schema_id *id, bool is_key)
{
    for (uint32_t i = 0; i < d->n; i++) {
        if (d->schemas[i].is_key == is_key && memcmp(&d->schemas[i].id, id, sizeof *id) == 0) {
            return &d->schemas[i];
        }
    }
    return NULL;
}

bool record_decoder_is_ready(struct record_decoder *d, const struct record_part parts[2])
{
    bool ready = true;

    d->n_wanted = 0;
    for (const struct record_part *part = parts; part < parts + 2; part++) {
        if (part->has_schema) { /* both, because loading one may evict the other */
            d->wanted[d->n_wanted++] = (struct decoder_schema){.id = part->payload.id, .is_key = part->is_key};
            ready &= find(d, &part->payload.id, part->is_key) != NULL;
        }
    }
    d->n_wanted = ready ? 0 : d->n_wanted;
    return ready;
}

/* ---- on the hub ---- */

/* The names of fields are part of a schema. As in the registry's API, the right to read one of its subjects is enough,
 * also of one that is soft-deleted. */
static bool may_read(const struct service *s, const struct service_context *ctx, const struct registry_schema *schema)
{
    for (const struct registry_use *use = schema->users; use != NULL; use = use->next) {
        if (service_may(s, ctx, ACL_READ, ACL_SUBJECT, use->subject->name)) {
            return true;
        }
    }
    return false;
}

static const struct registry_schema *look_up(const struct service *s, const struct service_context *ctx,
                                             const char *topic, const struct decoder_schema *wanted)
{
    char subject[METADATA_NAME_MAX + sizeof "-value"];
    const struct registry_schema *schema;

    if (wanted->id.number == 0) {
        const struct registry_link *link = registry_with_guid(service_registry(s), wanted->id.guid);

        while (link != NULL && !may_read(s, ctx, link->schema)) {
            link = link->next;
        }
        return link != NULL ? link->schema : NULL;
    }
    snprintf(subject, sizeof subject, "%s-%s", topic, wanted->is_key ? "key" : "value");
    schema = schema_find_in_any_context(service_registry(s), wanted->id.number, subject);
    return schema != NULL && may_read(s, ctx, schema) ? schema : NULL;
}

static int add(struct record_decoder *d, const struct registry *registry, const struct decoder_schema *wanted,
               const struct registry_schema *stored)
{
    struct decoder_schema *schema = &d->schemas[d->n++];
    int rv;

    *schema = *wanted;
    if (stored == NULL) {
        schema->error = ERR_NOT_FOUND;
        return 0;
    }
    schema->stored = registry_schema_acquire(stored);
    rv = schema_sources_add_references(&schema->sources, registry, stored);
    schema->error = rv != 0 ? ERR_INVALID : 0;
    d->text_bytes += stored->text_bytes;
    for (uint32_t i = 0; i < schema->sources.n; i++) {
        d->text_bytes += schema->sources.items[i].schema->text_bytes;
    }
    return rv == ERR_NOMEM ? rv : 0;
}

int record_decoder_load(struct record_decoder *d, const struct service *s, const struct service_context *ctx,
                        const char *topic)
{
    int rv = 0;

    if (d->n_wanted == 0) {
        return 0;
    }
    d->schemas = d->schemas != NULL ? d->schemas : calloc(RECORD_DECODER_SCHEMAS_MAX, sizeof *d->schemas);
    if (d->schemas == NULL) {
        return ERR_NOMEM;
    }
    if (d->n + d->n_wanted > RECORD_DECODER_SCHEMAS_MAX || d->text_bytes > TEXT_MAX_BYTES) {
        forget_schemas(d);
    }
    while (rv == 0 && d->n_wanted > 0) {
        const struct decoder_schema *wanted = &d->wanted[--d->n_wanted];

        if (find(d, &wanted->id, wanted->is_key) == NULL) {
            rv = add(d, service_registry(s), wanted, look_up(s, ctx, topic, wanted));
        }
    }
    return rv;
}

const char *record_decoder_mirror_without_schemas(const struct service *s, const char *topic)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(service_metadata(s), topic);
    const struct metadata_mirror *mirror = t != NULL ? t->mirroring.mirror : NULL;

    return mirror != NULL && mirror->spec->registry == NULL ? mirror->spec->name : NULL;
}

/* ---- on a worker ---- */

int record_decoder_decode(struct record_decoder *d, const struct record_part *part, enum schema_view view, char **out,
                          size_t *size)
{
    struct decoder_schema *schema = find(d, &part->payload.id, part->is_key);
    char errmsg[ERRMSG_SIZE];
    int rv;

    assert(schema != NULL);
    if (schema->error == 0 && schema->parsed == NULL &&
        schema_sources_parse_stored(&schema->sources, schema->stored, &schema->parsed, errmsg) != 0) {
        schema->error = ERR_INVALID;
    }
    if (schema->error != 0) {
        return schema->error;
    }
    rv = schema_payload_decode(schema->parsed, view, d->avro_bytes, &part->payload, out, size);
    if (rv == 0 && *size > CODEC_DECOMPRESSED_MAX / 4) {
        free(*out);
        return ERR_TOO_BIG;
    }
    return rv;
}

bool record_decoder_has_guessed(const struct record_decoder *d, const struct record_part *decoded,
                                enum schema_view view)
{
    const struct decoder_schema *schema = find(d, &decoded->payload.id, decoded->is_key);

    assert(schema != NULL && schema->parsed != NULL);
    return schema_payload_is_guessed(schema->parsed, view, d->avro_bytes, &decoded->payload);
}

enum schema_format record_decoder_format(const struct record_decoder *d, const struct record_part *decoded)
{
    const struct decoder_schema *schema = find(d, &decoded->payload.id, decoded->is_key);

    assert(schema != NULL && schema->stored != NULL);
    return (enum schema_format)schema->stored->format;
}

bool record_part_failed(const struct record_part *part, int error)
{
    return error != 0 && !(error == ERR_NOT_FOUND && part->payload.may_be_plain);
}

bool decoded_key_equals(const char *json, size_t size, const void *wanted, size_t wanted_size)
{
    return (size == wanted_size && memcmp(json, wanted, size) == 0) ||
           field_value_is_string(json, size, wanted, wanted_size);
}
