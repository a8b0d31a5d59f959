#include "proto/schema/schema_id.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/cursor.h"

#define MAGIC_ID 0
#define MAGIC_GUID 1

bool schema_id_is_header(const void *name, size_t size, bool key)
{
    const char *wanted = key ? "__key_schema_id" : "__value_schema_id";

    return size == strlen(wanted) && memcmp(name, wanted, size) == 0;
}

/* Takes the id off the front of @bytes. */
static bool take_id(const uint8_t **bytes, size_t *size, struct schema_id *id)
{
    const uint8_t *guid = NULL;
    struct cursor from;
    int32_t number = 0;
    uint8_t magic;

    if (*bytes == NULL) {
        return false;
    }
    cursor_init(&from, *bytes, *size);
    magic = cursor_u8(&from);
    if (magic == MAGIC_ID) {
        number = cursor_i32_be(&from);
    } else if (magic == MAGIC_GUID) {
        guid = cursor_bytes(&from, SCHEMA_GUID_SIZE);
    }
    if (cursor_failed(&from) || (number <= 0 && guid == NULL)) {
        return false;
    }
    *id = (struct schema_id){.number = (uint32_t)number};
    if (guid != NULL) {
        memcpy(id->guid, guid, SCHEMA_GUID_SIZE);
    }
    *bytes += *size - cursor_left(&from);
    *size = cursor_left(&from);
    return true;
}

bool schema_payload_read(const void *bytes, size_t size, const void *header, size_t header_size, bool key,
                         struct schema_payload *out)
{
    struct schema_record *r = &out->record;

    *out = (struct schema_payload){.record = {.bytes = bytes, .size = size, .path = header, .path_size = header_size}};
    if (bytes == NULL || take_id(&r->path, &r->path_size, &out->id)) {
        return bytes != NULL;
    }
    r->path = NULL;
    r->path_size = 0;
    out->may_be_plain = key && (size == 8 || size == 16);
    return take_id(&r->bytes, &r->size, &out->id);
}

bool avro_bytes_named(const char *name, enum avro_bytes *out)
{
    static const char *const names[] = {[AVRO_BYTES_GUESS] = "",
                                        [AVRO_BYTES_WITH_LENGTH] = "with-length",
                                        [AVRO_BYTES_WITHOUT_LENGTH] = "without-length"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(name != NULL ? name : "", names[i]) == 0) {
            *out = (enum avro_bytes)i;
            return true;
        }
    }
    return false;
}

/* Cairn has only ever named a schema by its number, in front of the value. Other records are from serializers. */
static enum avro_bytes form_of(const struct schema_payload *p, enum avro_bytes asked)
{
    return p->id.number != 0 && p->record.path == NULL ? asked : AVRO_BYTES_WITHOUT_LENGTH;
}

bool schema_payload_is_guessed(const struct schema *s, enum schema_view view, enum avro_bytes form,
                               const struct schema_payload *p)
{
    return form_of(p, form) == AVRO_BYTES_GUESS && schema_reads_both_ways(s, view, p->record.bytes, p->record.size);
}

int schema_payload_decode(struct schema *s, enum schema_view view, enum avro_bytes form, const struct schema_payload *p,
                          char **out, size_t *size)
{
    const struct schema_record *r = &p->record;
    uint8_t *joined;
    int rv;

    if (r->path_size == 0) {
        return schema_decode_with(s, view, form_of(p, form), r->bytes, r->size, out, size);
    }
    joined = malloc(r->path_size + r->size); /* Protobuf's message indexes were in the header */
    if (joined == NULL) {
        return ERR_NOMEM;
    }
    memcpy(joined, r->path, r->path_size);
    memcpy(joined + r->path_size, r->bytes, r->size);
    rv = schema_decode_as(s, view, joined, r->path_size + r->size, out, size);
    free(joined);
    return rv;
}

int schema_payload_encode(struct schema *s, enum schema_view view, uint32_t id, const char *text, size_t size,
                          char **out, size_t *out_size, char *errmsg)
{
    const uint8_t prefix[] = {MAGIC_ID, (uint8_t)(id >> 24), (uint8_t)(id >> 16), (uint8_t)(id >> 8), (uint8_t)id};
    char *encoded = NULL;
    size_t encoded_size = 0;
    int rv = schema_encode_as(s, view, text, size, &encoded, &encoded_size, errmsg);

    if (rv != 0) {
        return rv;
    }
    *out = realloc(encoded, sizeof prefix + encoded_size);
    if (*out == NULL) {
        free(encoded);
        return ERR_NOMEM;
    }
    memmove(*out + sizeof prefix, *out, encoded_size);
    memcpy(*out, prefix, sizeof prefix);
    *out_size = sizeof prefix + encoded_size;
    return 0;
}

const char *schema_id_format(const struct schema_id *id, char out[SCHEMA_ID_TEXT_SIZE])
{
    char *at = out;

    snprintf(out, SCHEMA_ID_TEXT_SIZE, "%u", id->number);
    for (unsigned i = 0; id->number == 0 && i < SCHEMA_GUID_SIZE; i++) {
        at += snprintf(at, sizeof "-00", "%s%02x", i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "", id->guid[i]);
    }
    return out;
}

void schema_id_explain(const struct schema_id *id, bool key, int error, char *text)
{
    char name[SCHEMA_ID_TEXT_SIZE];
    const char *cause = "but does not fit it";

    if (error == ERR_NOT_FOUND) {
        cause = "which is not in the registry, or which you may not read";
    } else if (error == ERR_INVALID) {
        cause = "which cannot be loaded";
    } else if (error == ERR_TOO_BIG || error == ERR_NOMEM) {
        cause = "but is too large to be decoded here; try cairn consume --schema without a filter";
    }
    snprintf(text, ERRMSG_SIZE, "the %s names schema %s, %s", key ? "key" : "value", schema_id_format(id, name), cause);
}
