/* Numbers in the messages of a search that console.proto does not declare. Each is encoded as a fixed64 field, which
 * nodes that do not know it ignore. Pure. */
#ifndef CAIRN_SERVICE_SEARCH_EXTENSION_H
#define CAIRN_SERVICE_SEARCH_EXTENSION_H

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>

/* The field numbers. */
enum search_extension {
    SEARCH_PRESENT_WORDS = 100, /* SearchCursor, ScanRequest: for field_filter_resolve() */
    SEARCH_HIDDEN_RECORDS,      /* SearchCursor, ScanResponse: offsets from the last stable offset on */
    SEARCH_SCHEMA_USE           /* SearchCursor, ScanResponse: a set of the following */
};

enum {
    SEARCH_DECODED = 1,         /* a record was decoded with the schema that an id names */
    SEARCH_COMPARED_ENCODED = 2 /* a text was not found in the stored bytes of a binary encoding */
};

uint64_t search_extension_get(const ProtobufCMessage *m, enum search_extension field); /* 0 if it is absent */
/* The memory is freed with the message. False: out of memory. */
bool search_extension_set(ProtobufCMessage *m, enum search_extension field, uint64_t value);
void search_extension_clear(ProtobufCMessage *m); /* for a message on the stack */

#endif
