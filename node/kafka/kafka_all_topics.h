/* Keeps --reset-offsets --all-topics of Kafka's tools from rewinding GROUP.retry, which would deliver every old retry
 * again. The request names each partition, so the option shows only in the sequence: the connection lists all offsets
 * of the group, and then sets just as many. */
#ifndef CAIRN_KAFKA_ALL_TOPICS_H
#define CAIRN_KAFKA_ALL_TOPICS_H

#include <stdbool.h>
#include <stdint.h>

#define KAFKA_ALL_TOPICS_TEXT                                                                                          \
    "the group would get its old retries again, so this topic was not reset with the others: to rewind it, name it "   \
    "alone"

struct service;

/* The offsets of one group in a response or a request. Begins with zeros. */
struct kafka_offset_summary {
    uint32_t group_crc;
    uint32_t n;
    uint32_t n_retry;   /* of these, in GROUP.retry */
    uint64_t retry_sum; /* of the offsets there */
};

void kafka_summarize_offset(struct kafka_offset_summary *sum, const char *group, const char *topic, int64_t offset);
/* Whether @set, after @listed on the same connection, rewinds GROUP.retry along with all other topics. */
bool kafka_rewinds_all_topics(const struct service *s, const char *group, const struct kafka_offset_summary *listed,
                              const struct kafka_offset_summary *set);

#endif
