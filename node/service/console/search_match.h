/* The conditions of a search. They are data: the time that one takes grows only with the size of the record.
 *
 * Pure; any thread. */
#ifndef CAIRN_SERVICE_SEARCH_MATCH_H
#define CAIRN_SERVICE_SEARCH_MATCH_H

#include "proto/native/console.pb-c.h"
#include "proto/record/record_iter.h"

#define SEARCH_CONDITIONS_MAX 16
#define SEARCH_TEXTS_MAX_BYTES 8192 /* of all conditions */
#define SEARCH_LIMIT_MAX 5000u      /* records in one answer */

typedef Cairn__Native__SearchRequest SearchRequest;

size_t search_conditions(const SearchRequest *s); /* how many it has on keys, values and headers */
/* What is wrong with it, apart from the syntax of its field filters, in static storage. NULL: nothing. */
const char *search_fault(const SearchRequest *s);

/* In parts, so that keys and values are decoded only where the record can still match. For fields, see field_filter.h. */
bool search_matches_frame(const SearchRequest *s, const struct record *r); /* its time and its headers */
bool search_matches_key(const SearchRequest *s, const uint8_t *key, int32_t length, bool decoded);
bool search_key_contains(const SearchRequest *s, const struct record *r);
bool search_value_contains(const SearchRequest *s, const struct record *r);

#endif
