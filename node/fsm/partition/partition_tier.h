/* Tiered storage in a partition's state machine: its offsets, its sizes and its command. node/fsm/tier/tier_state.h has
 * the picture. Everything here also works for a partition that is not tiered. */
#ifndef CAIRN_FSM_PARTITION_TIER_H
#define CAIRN_FSM_PARTITION_TIER_H

#include "node/fsm/partition/batch_index.h"
#include "node/fsm/tier/tier_state.h"

const struct tier_state *partition_fsm_tier(const struct partition_fsm *p);
/* The first offset that the replicas keep on their disks. At least the log start. The batch index and the list of
 * aborted transactions begin here. */
int64_t partition_fsm_local_start(const struct partition_fsm *p);
/* The first offset that is not in the bucket. At least the local start. */
int64_t partition_fsm_stored_end(const struct partition_fsm *p);

/* Bytes of batches. */
struct tier_usage {
    int64_t local_bytes;
    int64_t remote_bytes;
    int64_t total_bytes; /* each batch once: what retention.bytes limits */
    /* The upload lag, if the topic is tiered: what is not in the bucket yet, ... */
    int64_t lag_bytes;
    int64_t lag_since_ms; /* ... and about when the oldest of it was appended; -1: there is none */
};
struct tier_usage partition_tier_usage(const struct batch_index *b, const struct partition_fsm *p);

/* Make a PartitionStored command (proto/native/tier.proto). @segment may be NULL. Returns NULL if out of memory. */
struct entry *partition_fsm_stored_entry(uint64_t epoch, const struct tier_segment *segment, int64_t local_start);
/* Make the command that replaces a lost segment by its @placeholder. Returns NULL if out of memory. */
struct entry *partition_fsm_lost_entry(Cairn__Command__TierSegment *placeholder);

#endif
