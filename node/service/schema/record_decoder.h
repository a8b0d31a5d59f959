/* Decodes keys and values for one request, each with the schema that it names, if the client may read that schema.
 *
 * The registry belongs to the hub, and decoding to a worker. So the worker asks record_decoder_is_ready() before each
 * record. If it is not, the worker returns, the hub calls record_decoder_load(), and the worker goes on. */
#ifndef CAIRN_SERVICE_RECORD_DECODER_H
#define CAIRN_SERVICE_RECORD_DECODER_H

#include "node/service/schema/schema_sources.h"
#include "proto/schema/schema_id.h"

#define RECORD_DECODER_SCHEMAS_MAX 256

struct service;
struct service_context;

/* The key or the value of a record. */
struct record_part {
    bool is_key;
    bool has_schema;
    struct schema_payload payload;
};

struct decoder_schema {
    struct schema_id id;
    bool is_key;
    const struct registry_schema *stored; /* acquired. NULL: there is none that the client may read */
    struct schema_sources sources;
    struct schema *parsed; /* when it is first used */
    int error;
};

/* Zeroed to begin with. One thread at a time. */
struct record_decoder {
    struct decoder_schema *schemas;
    uint32_t n;
    size_t text_bytes; /* of the schemas */
    struct decoder_schema wanted[2];
    uint32_t n_wanted;
    enum avro_bytes avro_bytes; /* set by the owner */
};

void record_decoder_close(struct record_decoder *d);

/* Whether the schemas of a record's key and value have been looked up. */
bool record_decoder_is_ready(struct record_decoder *d, const struct record_part parts[2]);
/* Hub. Look up the schemas that were missing, if any. The subjects of @topic choose among contexts that have the same
 * id. Errors: ERR_NOMEM. */
int record_decoder_load(struct record_decoder *d, const struct service *s, const struct service_context *ctx,
                        const char *topic) MUST_USE;
/* Hub. The name of the mirror that has copied @topic without its schemas, so that its records have the schema ids of
 * another registry. NULL: there is none. */
const char *record_decoder_mirror_without_schemas(const struct service *s, const char *topic);

/* @part has a schema, and the decoder is ready for it. The caller frees *@out. Errors: see schema_id_explain(). */
int record_decoder_decode(struct record_decoder *d, const struct record_part *part, enum schema_view view, char **out,
                          size_t *size) MUST_USE;
/* See schema_payload_is_guessed(). */
bool record_decoder_has_guessed(const struct record_decoder *d, const struct record_part *decoded,
                                enum schema_view view);
enum schema_format record_decoder_format(const struct record_decoder *d, const struct record_part *decoded);
/* Whether this result of record_decoder_decode() is to be reported. */
bool record_part_failed(const struct record_part *part, int error);
/* Whether the decoded key @json is @wanted. A string needs no quotes. */
bool decoded_key_equals(const char *json, size_t size, const void *wanted, size_t wanted_size);

#endif
