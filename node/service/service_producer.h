/* What a node knows about the use that a connection makes of topics. When a topic gets held partitions, this shows
 * which clients may still use the old count (hold/README.md). The hub and the connection's I/O thread share it. */
#ifndef CAIRN_SERVICE_PRODUCER_H
#define CAIRN_SERVICE_PRODUCER_H

#include <stdatomic.h>
#include <stdbool.h>

#include "proto/base/uuid.h"

#define TOPIC_FILTER_WORDS 8
/* After so many requests without a moved key, a producer's backlog for the old partitions has had its turn. */
#define PRODUCER_BACKLOG_REQUESTS 32

struct inspection;

/* A Bloom filter, in which the random bytes of a topic's id select three bits of one word. It misses no topic. With 20
 * topics, it wrongly seems to have about one in 300 others. */
struct topic_filter {
    _Atomic uint64_t words[TOPIC_FILTER_WORDS];
};

/* Begins zeroed. */
struct service_producer {
    struct topic_filter produced;
    struct topic_filter fetched;   /* with Kafka's protocol */
    struct topic_filter asked;     /* by name, in a Metadata request */
    _Atomic bool must_reconnect;   /* the hub sets it, and node/conn then closes the connection, ... */
    _Atomic bool was_disconnected; /* ... unless the client has done that first */
    /* Only for the hub: when the last Metadata response was sent, and how many holds the node had seen by then. */
    uint64_t refreshed_ms;
    uint64_t holds_seen;
    /* The hub sets these two for producers of a held topic. */
    _Atomic int64_t switched_wall_ms; /* records from before this time may be placed by the old count; 0: not known */
    _Atomic bool is_overdue;          /* every client has refreshed its metadata since then */
    /* The connection's thread sets the others. */
    _Atomic uint64_t moved_ms;  /* when an old partition last got a key that may have moved; 0: never */
    _Atomic uint32_t requests;  /* since then, up to PRODUCER_BACKLOG_REQUESTS */
    _Atomic uint32_t under_way; /* requests for held topics */
    uint8_t foreign_hashes;     /* the client does not use these, as bits 1 << enum once_partitioner */
    uint8_t unfit_hashes;       /* these do not explain its records since @moved_ms with the new count */
};

static inline uint64_t topic_filter_bits(const struct uuid *topic)
{
    return UINT64_C(1) << topic->bytes[13] % 64 | UINT64_C(1) << topic->bytes[14] % 64 |
           UINT64_C(1) << topic->bytes[15] % 64;
}

static inline bool topic_filter_has(const struct topic_filter *f, const struct uuid *topic)
{
    uint64_t word = atomic_load_explicit(&f->words[topic->bytes[12] % TOPIC_FILTER_WORDS], memory_order_relaxed);

    return (~word & topic_filter_bits(topic)) == 0;
}

static inline bool topic_filter_is_empty(const struct topic_filter *f)
{
    for (unsigned i = 0; i < TOPIC_FILTER_WORDS; i++) {
        if (f->words[i] != 0) {
            return false;
        }
    }
    return true;
}

/* Only the first call for a topic writes. */
static inline void topic_filter_add(struct topic_filter *f, const struct uuid *topic)
{
    if (!topic_filter_has(f, topic)) {
        f->words[topic->bytes[12] % TOPIC_FILTER_WORDS] |= topic_filter_bits(topic);
    }
}

/* The connection has sent this batch to a topic with held partitions. */
void service_producer_note_keys(struct service_producer *p, const struct inspection *batch, uint64_t now_ms);

#endif
