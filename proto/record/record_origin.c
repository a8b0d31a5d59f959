#include "proto/record/record_origin.h"

#include <stdint.h>
#include <string.h>

#include "proto/record/record_iter.h"

/* Their values are TOPIC or TOPIC/PARTITION/OFFSET. */
static const char *const names[] = {
    "original_topic",           /* of a node's retries and dead letters */
    "__dlq.errors.topic",       /* KIP-1191 */
    "failed_at",                /* of an application's report in GROUP.failed */
    "kafka_dlt-original-topic", /* these two: Spring for Apache Kafka */
    "kafka_original-topic",
    "__connect.errors.topic", /* Kafka Connect */
    "__streams.errors.topic", /* Kafka Streams */
    "scheduled_from",
};

size_t record_origin_length(const struct record_header *header)
{
    for (size_t i = 0; header->value_length > 0 && i < sizeof names / sizeof *names; i++) {
        if ((size_t)header->key_length == strlen(names[i]) && memcmp(header->key, names[i], strlen(names[i])) == 0) {
            const uint8_t *slash = memchr(header->value, '/', (size_t)header->value_length);
            return slash != NULL ? (size_t)(slash - header->value) : (size_t)header->value_length;
        }
    }
    return 0;
}
