/* When a search that has scanned all records may still have missed matches, for the nodes and for cairn consume. */
#ifndef CAIRN_API_SEARCH_OUTCOME_H
#define CAIRN_API_SEARCH_OUTCOME_H

#include <stdbool.h>

#include "proto/native/console.pb-c.h"

#define SEARCH_MIRROR_WARNING                                                                                          \
    "records may be decoded with the wrong schema, because the topic's mirror does not copy schemas and an id may "    \
    "name another schema here"

/* Whether the result depends on decoding. */
static inline bool search_needs_decoding(const Cairn__Native__SearchRequest *s)
{
    return s->n_field > 0 || ((s->schema || s->raw_avro) && s->n_key + s->n_key_contains + s->n_value_contains > 0);
}

/* Whether records that name a schema could not be searched. The first warning of @p says more. */
static inline bool search_is_incomplete(const Cairn__Native__SearchRequest *s, const Cairn__Native__SearchProgress *p)
{
    return p->undecoded > 0 && p->n_warnings > 0 && search_needs_decoding(s);
}

#endif
