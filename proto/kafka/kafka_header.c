#include "proto/kafka/kafka_header.h"

#include <assert.h>

#include "proto/kafka/messages/request_header.h"
#include "proto/kafka/messages/response_header.h"

int kafka_frame_size(const uint8_t prefix[KAFKA_FRAME_PREFIX_SIZE], uint32_t size_max, uint32_t *out)
{
    struct cursor c;
    int32_t size;

    cursor_init(&c, prefix, KAFKA_FRAME_PREFIX_SIZE);
    size = cursor_i32_be(&c);
    if (size < KAFKA_FRAME_SIZE_MIN) {
        return ERR_MALFORMED;
    }
    if ((uint32_t)size > size_max) {
        return ERR_TOO_BIG;
    }
    *out = (uint32_t)size;
    return 0;
}

int kafka_header_parse(struct cursor *c, struct kafka_header *out)
{
    struct kafka_request_header header;
    struct arena none; /* a header has no arrays */
    struct cursor ahead = *c;
    int rv;

    arena_init(&none, 0);
    /* Every version begins with the fields of version 0. They are enough to decode the rest, or to answer without
     * it. */
    out->key = cursor_i16_be(&ahead);
    out->version = cursor_i16_be(&ahead);
    out->correlation_id = cursor_i32_be(&ahead);
    if (cursor_failed(&ahead)) {
        c->failed = true;
        return ERR_MALFORMED;
    }
    out->api = kafka_api_find(out->key);
    out->client_id = (struct kafka_string){0};
    if (out->api == NULL) {
        return ERR_UNKNOWN_CALL;
    }
    if (!kafka_message_in(out->api->request, out->version)) {
        return ERR_VERSION;
    }
    rv = kafka_request_header_decode(c, kafka_api_request_header(out->api, out->version), &none, &header);
    if (rv != 0) {
        return rv;
    }
    out->client_id = header.client_id;
    return 0;
}

void kafka_response_header_write(struct writer *w, const struct kafka_header *h, int16_t version)
{
    struct kafka_response_header header = {.correlation_id = h->correlation_id};
    int rv;

    rv = kafka_response_header_encode(w, kafka_api_response_header(h->api, version), &header);
    assert(rv == 0 || rv == ERR_BUFFER_FULL);
}

size_t kafka_response_header_bytes(const struct kafka_header *h, int16_t version)
{
    struct kafka_response_header header = {.correlation_id = h->correlation_id};

    return kafka_response_header_size(kafka_api_response_header(h->api, version), &header);
}
