/* From the registry to the parser: the hub gathers the schemas that another one refers to, and a worker parses. */
#ifndef CAIRN_SERVICE_SCHEMA_SOURCES_H
#define CAIRN_SERVICE_SCHEMA_SOURCES_H

#include "node/fsm/schema/registry.h"
#include "proto/record/codec.h"
#include "proto/schema/schema.h"

/* Each schema stands after those that it needs itself. */
struct schema_sources {
    struct {
        const char *name;                     /* belongs to a request, or to a schema that is held */
        const struct registry_schema *schema; /* acquired */
    } * items;
    uint32_t n;
};

/* Hub. For a client that names no context, its @subject chooses among the schemas with the id. If none has that subject,
 * the default context's schema is the answer, as in Confluent's registry, and without one the oldest. NULL: none. */
const struct registry_schema *schema_find_in_any_context(const struct registry *all, uint32_t id, const char *subject);

/* Hub. Add @schema with all that it refers to, or only the latter. Errors: ERR_NOMEM, ERR_TOO_BIG, ERR_NOT_FOUND. */
int schema_sources_add(struct schema_sources *to, const struct registry *all, const char *name,
                       const struct registry_schema *schema) MUST_USE;
int schema_sources_add_references(struct schema_sources *to, const struct registry *all,
                                  const struct registry_schema *schema) MUST_USE;
void schema_sources_clear(struct schema_sources *s);

/* The rest is for any thread. The text of a schema, inside @scratch or the schema. Errors: ERR_NOMEM, ERR_MALFORMED. */
int schema_sources_text(const struct registry_schema *s, struct codec_scratch *scratch, const char **text) MUST_USE;
/* Parse a text, or a schema of the registry, that refers to @from. Errors: as schema_parse(). */
int schema_sources_parse(const struct schema_sources *from, uint32_t format, const char *text, size_t size, bool strict,
                         struct schema **out, char *errmsg) MUST_USE;
int schema_sources_parse_stored(const struct schema_sources *from, const struct registry_schema *s, struct schema **out,
                                char *errmsg) MUST_USE;

#endif
