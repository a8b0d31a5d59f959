/* How a record names the schema of its key or value, as Confluent's serializers write it: a zero byte and the id, or a
 * one and the GUID. That stands in a header, or else in front of the encoded value. Pure; any thread. */
#ifndef CAIRN_SCHEMA_ID_H
#define CAIRN_SCHEMA_ID_H

#include "proto/schema/schema.h"

#define SCHEMA_GUID_SIZE 16
#define SCHEMA_ID_TEXT_SIZE 37
#define AVRO_BYTES_CHOICES "with-length or without-length"
#define AVRO_BYTES_WARNING                                                                                             \
    "some values of the Avro schema \"bytes\" may be wrong, because releases up to 0.3.0 wrote a length first. To "    \
    "decide, add --avro-bytes with-length for such records, or without-length for others (API: avro_bytes)"

struct schema_id {
    uint32_t number; /* 0: it is named by its GUID */
    uint8_t guid[SCHEMA_GUID_SIZE];
};

/* A key or a value that names its schema. It borrows the record's bytes. */
struct schema_payload {
    struct schema_id id;
    struct schema_record record;
    bool may_be_plain; /* a key of the size of a long or a UUID, which may only happen to begin like an id */
};

/* Whether @name is that of the header with the id of the key's or the value's schema. The last such header counts. */
bool schema_id_is_header(const void *name, size_t size, bool key);
/* @bytes is NULL for a null, and @header if there is none. False: they name no schema. */
bool schema_payload_read(const void *bytes, size_t size, const void *header, size_t header_size, bool key,
                         struct schema_payload *out);
/* As schema_decode_with(). */
int schema_payload_decode(struct schema *s, enum schema_view view, enum avro_bytes form, const struct schema_payload *p,
                          char **out, size_t *size) MUST_USE;
/* Whether that has to guess, so that AVRO_BYTES_WARNING is due. */
bool schema_payload_is_guessed(const struct schema *s, enum schema_view view, enum avro_bytes form,
                               const struct schema_payload *p);
/* Parse one of AVRO_BYTES_CHOICES. NULL and "" are AVRO_BYTES_GUESS. False: it is something else. */
bool avro_bytes_named(const char *name, enum avro_bytes *out);
/* As schema_encode_as(), with the schema's @id in front. */
int schema_payload_encode(struct schema *s, enum schema_view view, uint32_t id, const char *text, size_t size,
                          char **out, size_t *out_size, char *errmsg) MUST_USE;

const char *schema_id_format(const struct schema_id *id, char out[SCHEMA_ID_TEXT_SIZE]);
/* Why a key or value was not decoded, in ERRMSG_SIZE bytes. @error: ERR_NOT_FOUND, ERR_INVALID the schema cannot be
 * parsed, ERR_TOO_BIG, or that of schema_payload_decode(). */
void schema_id_explain(const struct schema_id *id, bool key, int error, char *text);

#endif
