/* Cairn runs no schema rules, so the command must know those of a topic before it encodes a record for it. */
#ifndef CAIRN_CLI_TOPIC_RULES_H
#define CAIRN_CLI_TOPIC_RULES_H

#include <jansson.h>

#include "client/cli/cli.h"

struct topic_rules_query {
    const char *subject; /* with @version, the schema that encodes the record */
    uint32_t version;
    const char *topic;
    bool is_key;
    json_t *warned; /* an object whose keys are the warnings that were printed, so that none is repeated */
};

/* False: a rule applies, or the cluster has not answered; the reason was printed. A mere condition gets a warning. */
bool topic_rules_allow(struct cli *cli, const struct topic_rules_query *q);

#endif
