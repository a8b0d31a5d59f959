/* The topics to which a connection has produced, so that its client can be made to refresh its metadata when one of
 * them gets more partitions (hold/README.md). The hub and the connection's I/O thread share it. */
#ifndef CAIRN_SERVICE_PRODUCER_H
#define CAIRN_SERVICE_PRODUCER_H

#include <stdatomic.h>
#include <stdbool.h>

#include "proto/base/uuid.h"

#define SERVICE_PRODUCER_WORDS 8

/* Begins zeroed. */
struct service_producer {
    /* A Bloom filter, in which the random bytes of a topic's id select three bits of one word. It misses no topic. A
     * connection with 20 topics wrongly seems to have about one in 300 others. */
    _Atomic uint64_t topics[SERVICE_PRODUCER_WORDS];
    _Atomic bool must_reconnect; /* the hub sets it, and node/conn then closes the connection */
};

static inline uint64_t service_producer_bits(const struct uuid *topic)
{
    return UINT64_C(1) << topic->bytes[13] % 64 | UINT64_C(1) << topic->bytes[14] % 64 |
           UINT64_C(1) << topic->bytes[15] % 64;
}

static inline bool service_producer_has(const struct service_producer *p, const struct uuid *topic)
{
    uint64_t word = atomic_load_explicit(&p->topics[topic->bytes[12] % SERVICE_PRODUCER_WORDS], memory_order_relaxed);

    return (~word & service_producer_bits(topic)) == 0;
}

/* Only the first batch for a topic writes. */
static inline void service_producer_add(struct service_producer *p, const struct uuid *topic)
{
    if (!service_producer_has(p, topic)) {
        p->topics[topic->bytes[12] % SERVICE_PRODUCER_WORDS] |= service_producer_bits(topic);
    }
}

#endif
