/* A change of configs that nobody has confirmed deletes nothing for a while, so that a mistake can be corrected (I19).
 *
 * The configs themselves change at once. The topic remembers the limits that it had before, and until the delay ends,
 * its partitions delete only what those allow too. A change back cancels the delay, and any other change of the limits
 * begins it again. */
#ifndef CAIRN_FSM_DELETION_DELAY_H
#define CAIRN_FSM_DELETION_DELAY_H

#include <stdint.h>

#include "proto/base/err.h"
#include "proto/native/command.pb-c.h"

struct metadata_topic;

/* The order is stored. */
enum deletion_limit {
    DELETION_RETENTION_MS,
    DELETION_RETENTION_BYTES,
    DELETION_BY_ARRIVAL, /* 1, or 0 with retention.by.timestamp */
    DELETION_HOLD_BYTES,
    DELETION_HOLDERS, /* retention_hold.list_id. Any other list may keep less; 0: nobody can lose a hold */
    DELETION_COMPACTION_LAG_MS,
    DELETION_TOMBSTONE_MS,
    DELETION_UNFINISHED, /* 1 while open dead letters and unread retries are kept, or 0 */
    DELETION_LIMITS
};

/* A higher value keeps more, and INT64_MAX is no limit. */
struct deletion_limits {
    int64_t of[DELETION_LIMITS];
};

/* Zeroed: there is none. It stays in the state after its end, which only the partitions' clocks notice. */
struct deletion_delay {
    int64_t since_ms;
    int64_t until_ms;
    struct deletion_limits before;
};

/* What a delay means for the topic's partitions. It has no padding, so memcmp() compares it. */
struct delayed_rules {
    int64_t since_ms;
    int64_t until_ms;     /* 0: nothing is delayed */
    int64_t retention_ms; /* these three: what retention may delete meanwhile; -1: no limit */
    int64_t retention_bytes;
    uint32_t by_timestamp;
    uint32_t pauses_compaction;
};

/* A change of configs stands between these two calls. The second takes the result of the first, and needs the rules of
 * @t to be derived again. */
struct deletion_limits deletion_delay_changing(const struct metadata_topic *t,
                                               const Cairn__Command__MetadataCommand *command);
void deletion_delay_changed(struct metadata_topic *t, const Cairn__Command__MetadataCommand *command,
                            const struct deletion_limits *old);

struct delayed_rules deletion_delay_rules(const struct metadata_topic *t);

/* For snapshots. Returns @out, which borrows from @delay, or NULL if there is no delay. */
Cairn__Command__DeletionDelay *deletion_delay_encode(const struct deletion_delay *delay,
                                                     Cairn__Command__DeletionDelay *out);
/* @from may be NULL. Errors: ERR_MALFORMED. */
int deletion_delay_restore(struct deletion_delay *delay, const Cairn__Command__DeletionDelay *from) MUST_USE;

#endif
