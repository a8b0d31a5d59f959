#include "node/kafka/kafka_all_topics.h"

#include <string.h>

#include "node/fsm/metadata/queue_rules.h"
#include "node/service/service.h"
#include "proto/base/crc32c.h"

void kafka_summarize_offset(struct kafka_offset_summary *sum, const char *group, const char *topic, int64_t offset)
{
    if (sum->n++ == 0) {
        sum->group_crc = crc32c(0, group, strlen(group));
    }
    if (queue_is_retry_topic(group, topic)) {
        sum->n_retry++;
        sum->retry_sum += offset > 0 ? (uint64_t)offset : 0;
    }
}

bool kafka_rewinds_all_topics(const struct service *s, const char *group, const struct kafka_offset_summary *listed,
                              const struct kafka_offset_summary *set)
{
    return set->group_crc == listed->group_crc && set->n == listed->n && set->n_retry == listed->n_retry &&
           set->n > set->n_retry && set->retry_sum < listed->retry_sum &&
           queue_retry_topic(service_metadata(s), group) != NULL;
}
