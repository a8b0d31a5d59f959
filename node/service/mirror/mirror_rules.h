/* Which topics and configs of a source a mirror copies. Discovery acts on these rules, and "cairn mirror check" reports
 * them. Any thread. */
#ifndef CAIRN_SERVICE_MIRROR_RULES_H
#define CAIRN_SERVICE_MIRROR_RULES_H

#include "node/fsm/metadata/topic_config.h"
#include "proto/kafka/messages/describe_configs.h"
#include "proto/kafka/messages/metadata.h"
#include "proto/native/mirror.pb-c.h"

#define MIRROR_CONFIG_KEY_SIZE 128
#define MIRROR_RESOURCE_TOPIC 2 /* in DescribeConfigs */

enum mirror_topic_verdict {
    MIRROR_TOPIC_NOT_SELECTED, /* no pattern matches it, or it is excluded */
    MIRROR_TOPIC_SELECTED,
    MIRROR_TOPIC_INTERNAL /* it matches, but belongs to the source's brokers */
};

/* Sets @verdicts[i] for each topic of @m. If @matched is not NULL, @matched[k] tells whether spec->topics[k] matches a
 * topic. With many patterns and topics this takes long: use a worker. Errors: ERR_INVALID_REGEX, ERR_NOMEM. */
int mirror_select_topics(const Cairn__Native__MirrorSpec *spec, const struct kafka_metadata_response *m,
                         enum mirror_topic_verdict *verdicts, bool *matched) MUST_USE;

/* The same for @n group names. */
int mirror_select_groups(const Cairn__Native__MirrorSpec *spec, const char *const *names, uint32_t n,
                         bool *selected) MUST_USE;

enum mirror_config_verdict {
    MIRROR_CONFIG_COPIED,
    MIRROR_CONFIG_IGNORED, /* it means nothing here, and nobody has set it for this topic */
    MIRROR_CONFIG_REFUSED  /* it is skipped and reported */
};

struct mirror_config {
    char key[MIRROR_CONFIG_KEY_SIZE];
    char value[TOPIC_CONFIG_VALUE_MAX_BYTES + 2]; /* as Cairn's commands spell it */
    bool set_for_topic;                           /* it is no default of the source */
    char why[ERRMSG_SIZE];                        /* it is refused, or copied with another value */
};

enum mirror_config_verdict mirror_judge_config(const struct kafka_describe_configs_response_config *config,
                                               struct mirror_config *out);
/* Whether another value of this config can delete records, or let repeated ones in. */
bool mirror_config_keeps_records(const char *key);

#endif
