/* A record as one line of JSON. It is written piece by piece, because a record may have megabytes, or a million
 * headers. */
#ifndef CAIRN_API_RECORD_JSON_H
#define CAIRN_API_RECORD_JSON_H

#include <stdio.h>

#include "proto/native/console.pb-c.h"
#include "proto/record/record_iter.h"

/* @record as a message, and back. The results borrow the bytes. */
Cairn__Native__FoundRecord record_found(uint32_t partition, const struct record *record);
struct record record_of_found(const Cairn__Native__FoundRecord *found);

/* Errors show in ferror(@out). */
void record_json(FILE *out, const char *topic, const Cairn__Native__FoundRecord *found);

#endif
