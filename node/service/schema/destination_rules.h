/* Where Cairn is the serializer, the rules of a record's destination apply, however the client names the schema. Cairn
 * runs no rules (proto/schema/write_rules.h), so it refuses a record that one would change, and warns of a condition.
 *
 * Hub thread, after service_schema_confirm(): a node that lags would miss a new rule. */
#ifndef CAIRN_SERVICE_DESTINATION_RULES_H
#define CAIRN_SERVICE_DESTINATION_RULES_H

#include "node/service/schema/schema_sources.h"
#include "node/service/service.h"

#define DESTINATION_RULES_WHY_SIZE 512

struct destination {
    const struct registry_schema *schema; /* NULL: it is not registered yet */
    const struct schema_sources *sources; /* all that it refers to */
    const char *subject;                  /* the one that the client has chosen, or "" */
    const char *found_in;                 /* the subject that has the schema, or will; only its context counts */
    const char *record_names;             /* see schema_record_names(); NULL: the schema cannot be parsed */
    const char *topic;                    /* "": unknown */
    bool is_key;
};

enum destination_verdict { DESTINATION_ALLOWS, DESTINATION_WARNS, DESTINATION_REFUSES };

/* Judges by the rules of the schema and of those that it refers to, and of the latest version of each subject that a
 * serializer could choose for the record or a part of it. @why names only what the client may read. */
enum destination_verdict destination_check(const struct service *s, const struct service_context *ctx,
                                           const struct destination *d, char why[DESTINATION_RULES_WHY_SIZE]);

#endif
