#include "node/kafka/kafka_all_topics.h"

#include <string.h>

#include "node/fsm/metadata/queue_rules.h"
#include "node/service/service_view.h"
#include "proto/base/crc32c.h"
#include "proto/base/log.h"

void kafka_summarize_offset(struct kafka_offset_summary *sum, const char *group, const char *topic, uint32_t partition,
                            int64_t offset)
{
    if (sum->n++ == 0) {
        sum->group_crc = crc32c(0, group, strlen(group));
    }
    if (queue_is_retry_topic(group, topic)) {
        sum->n_retry++;
        sum->retry_sums[partition % KAFKA_RETRY_SUMS] += offset > 0 ? (uint64_t)offset : 0;
    }
}

uint32_t kafka_kept_retries(struct service *s, const char *group, const struct kafka_offset_summary *listed,
                            const struct kafka_offset_summary *set)
{
    char quoted[2 * QUEUE_NAME_SIZE];
    uint32_t kept = 0;

    if (set->group_crc != listed->group_crc || set->n != listed->n || set->n_retry != listed->n_retry ||
        set->n == set->n_retry || queue_retry_topic(service_metadata(s), group) == NULL) {
        return 0;
    }
    for (unsigned i = 0; i < KAFKA_RETRY_SUMS; i++) {
        kept |= (uint32_t)(set->retry_sums[i] < listed->retry_sums[i]) << i;
    }
    if (kept != 0) {
        log_event(service_env(s)->logger, LOG_WARN, "retry_topic_not_rewound",
                  "group=%s text=\"a reset of all topics does not deliver finished retries again; to rewind the retry "
                  "topic, name it alone\"",
                  log_quote(quoted, sizeof quoted, group));
    }
    return kept;
}

bool kafka_keeps_offset(uint32_t kept, const char *group, const char *topic, int32_t partition)
{
    return (kept >> (uint32_t)partition % KAFKA_RETRY_SUMS & 1) != 0 && queue_is_retry_topic(group, topic);
}
