/* One partition of __consumer_offsets: the groups and committed offsets of a coordinator, seen as a compacted log.
 *
 * No record is stored. Each change gives the changed group or commit the next offset of the log, and a read encodes its
 * current value. Only tombstones need memory of their own. The log is replicated state, so every leader serves the same
 * records at the same offsets. It is disabled until the first reader asks for it. */
#ifndef CAIRN_FSM_OFFSETS_LOG_H
#define CAIRN_FSM_OFFSETS_LOG_H

#include "node/fsm/consumer/consumer_groups.h"

#define OFFSETS_LOG_TOMBSTONE_MS (24LL * 3600 * 1000) /* the default of delete.retention.ms */
#define OFFSETS_LOG_TOMBSTONES_MAX_BYTES (32u << 20)  /* beyond this, the oldest tombstones go sooner */
#define OFFSETS_LOG_TOMBSTONE_BYTES 128               /* what one counts, in addition to its group id */
#define OFFSETS_PAGE_RECORDS_MAX 4000u
#define OFFSETS_PAGE_MAX_BYTES (1u << 20)
#define OFFSETS_GROUP_METADATA (-1) /* in place of a partition: the record describes the group itself */

/* Kafka's key contains the name of the topic, which only the metadata knows. So the caller builds the key. */
struct offsets_record {
    int64_t offset;
    int64_t time_ms;
    struct blob *group;
    struct uuid topic;
    int32_t partition;
    struct blob *topic_name; /* of a tombstone for a name that the topic has lost; otherwise NULL */
    uint8_t *value;          /* Kafka's OffsetCommitValue or GroupMetadataValue; NULL: a tombstone */
    uint32_t value_size;
};

/* A copy of some records, which any thread may use and release. Zeroed: empty. */
struct offsets_page {
    struct offsets_record *records;
    uint32_t n;
    int64_t end; /* where the next read begins; the offsets between the last record and this one were compacted */
    uint64_t names_index; /* see offsets_log_names_index(); older metadata would give the records wrong keys */
};

bool offsets_log_enabled(const struct consumer_groups *f);
/* The command that enables the log. NULL: out of memory. */
struct entry *offsets_log_enable_entry(void);
/* The high watermark. The log always starts at 0. */
int64_t offsets_log_end(const struct consumer_groups *f);

/* The index of the metadata up to which the log reflects the changes of topic names (TopicNamesChanged). */
uint64_t offsets_log_names_index(const struct consumer_groups *f);

/* Copy the records from @offset on, about @max_bytes of them but at least one. Errors: ERR_NOMEM. */
int offsets_log_read(const struct consumer_groups *f, int64_t offset, uint32_t max_bytes,
                     struct offsets_page *page) MUST_USE;
void offsets_page_release(struct offsets_page *page);

/* The offset of the first record at or after *@time_ms, which becomes that record's time. -1: there is none. */
int64_t offsets_log_find_time(const struct consumer_groups *f, int64_t *time_ms);
/* The latest time of any record, or -1. */
int64_t offsets_log_newest_ms(const struct consumer_groups *f);

#endif
