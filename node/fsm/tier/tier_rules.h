/* What a topic's configs demand of tiered storage. */
#ifndef CAIRN_FSM_TIER_RULES_H
#define CAIRN_FSM_TIER_RULES_H

#include <stdbool.h>
#include <stdint.h>

#define TIER_SEGMENT_MAX_BYTES (32 << 20)
#define TIER_SEGMENT_MAX_MS 86400000

/* Zeroed: the topic was never tiered. It has no padding, so memcmp() compares it. */
struct tier_rules {
    uint64_t epoch; /* see struct tier_state */
    /* A checksum of bucket.url and bucket.key. A shard that still knows earlier values must not upload with them. */
    uint32_t bucket_id;
    bool enabled; /* remote.storage.enable. Without it, all that follows is zero */
    bool copies;  /* not remote.log.copy.disable */
    uint8_t unused[2];
    int64_t local_ms; /* local retention; -1: no limit other than that of retention */
    int64_t local_bytes;
    int64_t segment_bytes; /* a segment is due when it has this size, ... */
    int64_t segment_ms;    /* ... or when its first batch has this age */
    int64_t delay_ms;      /* remote.copy.lag.*: records wait until either is reached; -1: it does not count. */
    int64_t delay_bytes;   /* If neither counts, they do not wait */
};

uint32_t tier_bucket_id(const char *url, uint64_t key_fingerprint);

#endif
