/* Cairn runs no schema rules, so the command must know those of a topic before it encodes a record for it. */
#ifndef CAIRN_CLI_TOPIC_RULES_H
#define CAIRN_CLI_TOPIC_RULES_H

#include <jansson.h>

#include "client/cli/cli.h"

struct topic_rules_query {
    const char *subject; /* with @version, the schema that encodes the record */
    uint32_t version;
    const char *record_name; /* of that schema; NULL: it has none */
    const char *topic;
    bool is_key;
    json_t *warned; /* an object whose keys are the warnings that were printed, so that none is repeated */
};

enum topic_rules {
    TOPIC_RULES_NONE,   /* or only conditions, for which a warning was printed */
    TOPIC_RULES_HIDDEN, /* none was found, but the node is old and the user may not read everything */
    TOPIC_RULES_REFUSE, /* a rule applies, or the cluster has not answered; the reason was printed */
};

enum topic_rules topic_rules_check(struct cli *cli, const struct topic_rules_query *q);

#endif
