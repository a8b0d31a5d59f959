/* Keeps --reset-offsets --all-topics of Kafka's tools from rewinding GROUP.retry, which would deliver every old retry
 * again. The request names each partition, so the option shows only in the sequence: the connection lists all offsets
 * of the group, and then sets just as many. Such a request succeeds, but lowers no offset in GROUP.retry. */
#ifndef CAIRN_KAFKA_ALL_TOPICS_H
#define CAIRN_KAFKA_ALL_TOPICS_H

#include <stdbool.h>
#include <stdint.h>

#define KAFKA_RETRY_SUMS 32 /* partitions of a larger GROUP.retry share these */

struct service;

/* The offsets of one group in a response or a request. Begins with zeros. */
struct kafka_offset_summary {
    uint32_t group_crc;
    uint32_t n;
    uint32_t n_retry;                      /* of these, in GROUP.retry */
    uint64_t retry_sums[KAFKA_RETRY_SUMS]; /* of the offsets there, by partition */
};

void kafka_summarize_offset(struct kafka_offset_summary *sum, const char *group, const char *topic, uint32_t partition,
                            int64_t offset);
/* The partitions of GROUP.retry that @set, after @listed on the same connection, would rewind along with all other
 * topics. They are to keep their offsets. Logs a warning if there are any. */
uint32_t kafka_kept_retries(struct service *s, const char *group, const struct kafka_offset_summary *listed,
                            const struct kafka_offset_summary *set);
bool kafka_keeps_offset(uint32_t kept, const char *group, const char *topic, int32_t partition);

#endif
