/* What a partition's leader knows about the records that a consumer group has not read: whether any of them is
 * readable, when retention will delete the first one, and whether a consumer has asked for deleted ones. */
#ifndef CAIRN_SHARD_PARTITION_UNREAD_H
#define CAIRN_SHARD_PARTITION_UNREAD_H

#include "node/fsm/consumer/consumer_types.h"
#include "proto/base/entry.h"

#define UNREAD_MISSES 8       /* fetches below the log start that a partition remembers, ... */
#define UNREAD_MISS_MS 120000 /* ... and for how long they count for a group that had committed an earlier offset */

struct partition;
struct segment_footer;

struct unread_question {
    bool asked;
    struct offset_jump jump; /* of the group; its time is that of the wall clock */
    bool held;               /* the group is in the topic's retention.hold.groups */
    int64_t lost_from;       /* lost segments count from this offset on */
};

/* Offsets in segments whose loss an operator has accepted (I12). */
struct unread_lost {
    int64_t records;
    int64_t end; /* of the last one */
};

/* Zeroed: the question was not asked. */
struct unread_answer {
    bool known;
    /* From @readable_end to @stable_end there are only transaction markers, aborted records, and offsets whose records
     * were dropped as duplicates or compacted. After that come open transactions. A consumer that has processed
     * everything may have committed any offset from @readable_end on. */
    int64_t readable_end;
    int64_t stable_end;
    int64_t expires_in_ms; /* until retention may delete the first unread record; -1: it will not */
    /* A consumer found the first of these offsets deleted and went on after the last, and then the group's offset
     * jumped over them. */
    int64_t missed_begin;
    int64_t missed_end;
    struct unread_lost passed; /* before the group's offset */
    struct unread_lost ahead;
    uint32_t empty_percent; /* of the recent offsets: transaction markers and dropped duplicates */
};

/* Part of each partition; not replicated. The end of the readable records is known to be between two bounds. Applying a
 * batch usually makes them equal; otherwise reads narrow them. */
struct partition_unread {
    int64_t next;     /* the offset after the last batch that was seen here */
    int64_t data_end; /* no batch with records ends after it */
    /* The last batch with records has one at or after @data_end_min - 1. 0: not known, or it was aborted. */
    int64_t data_end_min;
    int64_t data_producer;
    int64_t readable_end_min;
    int64_t readable_end_max;
    int64_t scanned_begin; /* reads have found no readable record in this range of offsets */
    int64_t scanned_end;
    int64_t recent_offsets;
    int64_t recent_records; /* at those offsets */
    int64_t open_offset;    /* the last stable offset has been here, with records behind it, ... */
    int64_t open_since_ms;  /* ... since this time of the wall clock; 0: it never was */
    struct unread_miss {
        int64_t offset;
        int64_t log_start;
        int64_t at_ms;   /* wall clock */
        int64_t resumed; /* the lowest offset at which its readers went on; INT64_MAX: none has yet */
        uint32_t reader; /* whose next fetch tells that; 0: none */
    } misses[UNREAD_MISSES];
    bool has_open_miss; /* one of them has a reader */
};

void partition_unread_applied(struct partition *p, const struct entry *entry);
/* A fetch has asked for @offset, which is below the log start. @reader: see struct partition_fetch. */
void partition_unread_missed(struct partition *p, int64_t offset, uint32_t reader);
/* While p->unread.has_open_miss: any fetch of a client has asked for @offset. */
void partition_unread_resumed(struct partition *p, int64_t offset, uint32_t reader);
/* Whether only a read can tell if there is a readable record at or after @offset. */
bool partition_unread_in_doubt(struct partition *p, int64_t offset);
/* Learn from consecutive entries of the log, which begin at or before the batch with @offset. Returns false if they
 * have no readable record from there on, and the log has more. @footer: that of their segment, or NULL. */
bool partition_unread_scan(struct partition *p, int64_t offset, struct entry *const *entries, uint32_t n,
                           const struct segment_footer *footer);
/* Where the search for a readable record at or after @offset continues. */
int64_t partition_unread_scan_from(const struct partition *p, int64_t offset);
/* Compaction may have removed the last readable records. */
void partition_unread_compacted(struct partition *p);
/* Stop asking about @offset: assume that a readable record follows it. */
void partition_unread_assume(struct partition *p, int64_t offset);
/* For how long an open transaction has held back records, at least. */
int64_t partition_unread_blocked_ms(struct partition *p);
struct unread_answer partition_unread_answer(struct partition *p, int64_t offset, const struct unread_question *q);

#endif
