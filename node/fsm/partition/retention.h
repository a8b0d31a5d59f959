/* Decides which records of a partition are deleted because of their age, or because the partition is too large
 * (retention.ms and retention.bytes). Only whole parts of the batch index, or whole segments of a tiered
 * partition, are deleted. */
#ifndef CAIRN_FSM_RETENTION_H
#define CAIRN_FSM_RETENTION_H

#include "node/fsm/partition/batch_index.h"

#define RETENTION_STAY_MS 300000 /* see retention_expiry_ms() */
#define RETENTION_AHEAD_MS 3600000 /* an append may be this far in the future, and be new */
#define RETENTION_GROWTH_PART 8 /* see retention_has_grown() */
#define RETENTION_GROWTH_PART_COMPACTED 32
#define RETENTION_GROWTH_MIN_BYTES (1 << 20)

struct retention_limits {
    int64_t ms; /* these two: -1 is no limit */
    int64_t bytes;
    bool by_timestamp; /* retention.by.timestamp */
    bool is_preview;   /* what waits only for RETENTION_STAY_MS counts as deleted */
    int64_t kafka_segment_ms; /* the segment.ms of the Kafka topic that a mirror has copied; 0: there is none */
    int64_t ahead_ms; /* a timestamp counts while it is in the future, if it was at most so far ahead at its append */
};

/* The time after which @part, which ends before the offset @end, is too old. INT64_MAX: never.
 *
 * A record's age counts from the later of its timestamp and its append (I19), also if it is a mirror's copy: it has
 * arrived at the source no later than here. Only Kafka has a rule that says more, because it goes by the timestamps of
 * whole segments. With @limits->by_timestamp, the append does not count.
 *
 * Consumers shall read records with old timestamps too: none goes within RETENTION_STAY_MS of its append, or within
 * @limits->ms if that is shorter. */
int64_t retention_expiry_ms(const struct batch_part *part, int64_t end, const struct partition_fsm *p,
                            const struct retention_limits *limits, int64_t now_ms);

/* The offset at which the log should start at the time @now_ms. Not above the log start: nothing is to be deleted.
 *
 * The oldest part goes while it is too old, or while the rest still has @limits->bytes. The first part that stays keeps
 * all that follow, whatever their age. */
int64_t retention_find_start(const struct batch_index *b, const struct partition_fsm *p,
                             const struct retention_limits *limits, int64_t now_ms);

/* The same for the records on the disks alone (local.retention.ms and local.retention.bytes). */
int64_t retention_find_local_start(const struct batch_index *b, const struct partition_fsm *p,
                                   const struct retention_limits *limits, int64_t now_ms);

/* True if an eighth of what is kept was added since this was true last, and at least 1 MiB: time to look again what can
 * be deleted. So a partition exceeds its limits by little, however fast it grows. */
bool retention_has_grown(struct batch_index *b);

#endif
