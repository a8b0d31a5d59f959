/* The messages of a trace (proto/native/queue.proto), for the nodes that fill them and the command that joins them. */
#ifndef CAIRN_NATIVE_TRACE_H
#define CAIRN_NATIVE_TRACE_H

#include <stdbool.h>

#include "proto/native/queue.pb-c.h"

#define TRACE_RECORDS_MAX 1000u /* of one request */
#define TRACE_REQUEST_MAX_BYTES (512u << 10)
#define TRACE_KEY_MAX_BYTES 1024 /* of a copy's key in an answer */
#define TRACE_HIDDEN_TEXT "an open transaction hides the newest ones; see \"cairn txn list\""
#define TRACE_STATE(name) CAIRN__NATIVE__TRACE_STATE__TRACE_##name

typedef Cairn__Native__TraceRequest TraceRequest;
typedef Cairn__Native__TraceResponse TraceResponse;
typedef Cairn__Native__TracedRecord TracedRecord;
typedef Cairn__Native__TracedGroup TracedGroup;

int trace_by_place(const void *a, const void *b); /* the order of TracedRecord: by partition and offset */
/* Searches @records, which are in that order. NULL: none is at this place. */
TracedRecord *trace_find(TracedRecord *const *records, size_t n, uint32_t partition, int64_t offset);
/* Whether a retry or dead letter that names the place of @r, and has this key, can be of that record. It may lack its
 * key. With another key, it is of a record that an earlier topic of this name had there. */
bool trace_key_fits(const TracedRecord *r, ProtobufCBinaryData key);
/* The rest return NULL or false if memory is short. Texts and keys are copied. */
TracedRecord *trace_add_record(TraceResponse *m, const char *topic, uint32_t partition, int64_t offset,
                               ProtobufCBinaryData key);
TracedGroup *trace_add_group(TracedRecord *r, const char *group);
bool trace_set_key(ProtobufCBinaryData *to, ProtobufCBinaryData key); /* both set a field that is empty */
bool trace_set_text(char **to, const char *text);
/* Add @text to @list, which is "not_searched" or "warnings", unless it is there already. */
bool trace_add_text(TraceResponse *m, const char *list, const char *text);

#endif
