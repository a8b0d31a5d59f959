/* What a search could not look into, and which of its fields it never saw. The cursor carries the sums from step to
 * step. The node words the warnings, so that the command and the console say the same. Pure. */
#ifndef CAIRN_SERVICE_SEARCH_WARNINGS_H
#define CAIRN_SERVICE_SEARCH_WARNINGS_H

#include "node/service/console/search_cursor.h"
#include "proto/schema/field_filter.h"

enum search_schema_use {
    SEARCH_DECODED = 1,          /* a record was decoded with the schema that an id names */
    SEARCH_COMPARED_ENCODED = 2, /* a text was not found in the stored bytes of a binary encoding */
    SEARCH_GUESSED_LENGTH = 4    /* see schema_payload_is_guessed() */
};

/* Add a scan up to its record @next, with which a later step begins again. NULL: all of it. */
void search_warnings_add(SearchCursor *c, const Cairn__Native__ScanResponse *scan,
                         const Cairn__Native__FoundRecord *next);
/* @mirror: see record_decoder_mirror_without_schemas(). False: out of memory. */
bool search_warnings_tell(const SearchCursor *c, const SearchRequest *s, const struct field_filter *filter,
                          const char *mirror, Cairn__Native__SearchProgress *out);

#endif
