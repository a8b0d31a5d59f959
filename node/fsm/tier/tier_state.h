/* Which records of a partition are in the bucket (tiered storage). It is part of the partition's replicated state.
 *
 *     log start           local start          stored end     high watermark
 *         |--- only in the bucket ---|--- in both ---|--- only on the disks ---|
 *
 * Each of the three ranges may be empty. Segments follow each other without gaps or overlaps. The first one contains
 * the log start, and may begin before it. The local start may be inside a segment. node/fsm/partition/partition_tier.h
 * has these offsets for a partition. */
#ifndef CAIRN_FSM_TIER_STATE_H
#define CAIRN_FSM_TIER_STATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"
#include "proto/bucket/segment.h"
#include "proto/native/tier.pb-c.h"

/* One object with whole batches. It names no cluster or group, so it stays valid when a restore copies the object. */
struct tier_segment {
    struct segment_ref ref;
    struct segment_summary summary;
    int64_t bytes_end; /* partition_fsm_bytes() when the high watermark was at its end */
    /* An operator has accepted that its records are lost (I12). @ref is of a placeholder, which has only empty batches.
     * The sizes and append times are still those of the records, so retention goes on as before. */
    bool lost;
    struct key_id key; /* these two as in its footer */
    uint64_t home;
};

/* Zeroed: nothing was ever stored. Pointers to segments are valid until the next apply. */
struct tier_state {
    /* Counts how often tiering was switched on or off for the topic, so it is odd while it is on. It keeps a leader
     * with old metadata from undoing a newer change. */
    uint64_t epoch;
    int64_t local_start;           /* counts only while it is above the log start */
    struct tier_segment *segments; /* oldest first; each ends after the log start */
    size_t n;
    size_t capacity;
};

void tier_state_close(struct tier_state *t);

/* The segment that holds @offset. NULL: there is none. */
const struct tier_segment *tier_find(const struct tier_state *t, int64_t offset);
/* Whether @segment may be added: it begins where the last one ends or, if there is none, contains @log_start. */
bool tier_continues(const struct tier_state *t, const struct tier_segment *segment, int64_t log_start);
int tier_add(struct tier_state *t, const struct tier_segment *segment) MUST_USE; /* Errors: ERR_NOMEM */
void tier_trim(struct tier_state *t, int64_t log_start); /* forget the segments that end at or before it */
uint32_t tier_digest(const struct tier_state *t, uint32_t crc);

/* The id of the placeholder for @segment. It is another one, because objects never change (I11). */
static inline uint64_t tier_placeholder_id(const struct tier_segment *segment)
{
    return segment->ref.name.id == UINT64_MAX ? 1 : segment->ref.name.id + 1;
}

/* The message points into @segment. */
Cairn__Command__TierSegment tier_segment_message(const struct tier_segment *segment);
bool tier_segment_read(const Cairn__Command__TierSegment *message, struct tier_segment *out); /* false: malformed */

#endif
