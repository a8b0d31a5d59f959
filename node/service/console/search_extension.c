#include "node/service/console/search_extension.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#define FIXED64_BYTES 8

static uint8_t *find(const ProtobufCMessage *m, enum search_extension field)
{
    for (unsigned i = 0; i < m->n_unknown_fields; i++) {
        if (m->unknown_fields[i].tag == field && m->unknown_fields[i].wire_type == PROTOBUF_C_WIRE_TYPE_64BIT) {
            return m->unknown_fields[i].data;
        }
    }
    return NULL;
}

uint64_t search_extension_get(const ProtobufCMessage *m, enum search_extension field)
{
    const uint8_t *data = find(m, field);
    uint64_t value = 0;

    if (data != NULL) {
        memcpy(&value, data, sizeof value);
    }
    return le64toh(value);
}

bool search_extension_set(ProtobufCMessage *m, enum search_extension field, uint64_t value)
{
    const uint64_t encoded = htole64(value);
    uint8_t *data = find(m, field);

    if (data == NULL && value != 0) {
        ProtobufCMessageUnknownField *all = realloc(m->unknown_fields, (m->n_unknown_fields + 1) * sizeof *all);

        if (all == NULL) {
            return false;
        }
        m->unknown_fields = all;
        data = malloc(FIXED64_BYTES);
        if (data == NULL) {
            return false;
        }
        all[m->n_unknown_fields++] =
            (ProtobufCMessageUnknownField){field, PROTOBUF_C_WIRE_TYPE_64BIT, sizeof encoded, data};
    }
    if (data != NULL) {
        memcpy(data, &encoded, sizeof encoded);
    }
    return true;
}

void search_extension_clear(ProtobufCMessage *m)
{
    while (m->n_unknown_fields > 0) {
        free(m->unknown_fields[--m->n_unknown_fields].data);
    }
    free(m->unknown_fields);
    m->unknown_fields = NULL;
}
