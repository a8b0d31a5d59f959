/* The account of a directory's space. Every byte of its capacity is live, dead, reserved or free, and whatever writes
 * reserves first. Only free bytes are granted: dead ones just tell a writer that waiting will help. Loop thread only.
 *
 * The capacity is size_max_bytes, or less if the file system has less. Its last part is the reserve of each log, which
 * new records leave free. The rest is the limit, to which all levels refer.
 *
 * These are all the thresholds about space. The limit for copies of replicas is a config (proto/base/copy_limit.h). */
#ifndef CAIRN_WAL_ACCOUNT_H
#define CAIRN_WAL_ACCOUNT_H

#include <stdint.h>

#include "proto/base/err.h"

struct wal;

/* How much of the reserve a write may use, in percent. The more it is needed to free space, the more it gets (I8). */
enum wal_share {
    WAL_SHARE_REPLICAS = 50, /* their leader took these batches before it learned that this log is full */
    WAL_SHARE_BLOCKING = 60, /* a deletion commits only after the batches before it */
    WAL_SHARE_COMMANDS = 75, /* deletions and compaction write before they free anything */
    WAL_SHARE_INSTALLS = 90, /* a follower that is too full for commands frees space only by installing a snapshot */
};

/* Percentages of the limit. */
enum wal_level {
    WAL_LEVEL_TIER = 65,  /* live: tiered partitions give up what is in the bucket, so that it causes no warning */
    WAL_LEVEL_WARN = 80,  /* live: the operator still has time to act. Mirrors stop, and deleted topics are purged */
    WAL_LEVEL_HIGH = 90,  /* live: cuts no longer wait for copies and backups. Used: the cleaner becomes urgent */
    WAL_LEVEL_FILL = 95,  /* used: the end for WAL_FOR_BULK, which leaves the rest to producers */
    WAL_LEVEL_MARGIN = 2, /* a state ends so far below where it began, because space is freed in whole files */
};

/* Which files the cleaner moves, in percent. */
enum wal_gain {
    WAL_GAIN_LEAST = 6, /* no move frees less of a file: it would copy 16 bytes for each that it frees */
    WAL_GAIN_PACK = 25, /* a new file is packed if that frees so much of it; less is not worth a second write */
    WAL_GAIN_LAZY = 25, /* with room, a log waits until so much is dead, and moves files with at most so much live */
};

enum wal_writer {
    WAL_FOR_REPLICAS, /* a follower's batches. They leave room for the next extract */
    WAL_FOR_COMMITS,  /* of offsets: only they make a coordinator's log grow without a limit */
    WAL_FOR_BULK,     /* copies of replicas, restores, and the passes of an erasure */
    WAL_FOR_RECORDS,  /* a leader's new records */
    WAL_FOR_BLOCKING, /* batches without which their group can commit nothing */
    WAL_FOR_COMMANDS, /* commands, barriers, and the entries of coordinators */
    WAL_FOR_EXTRACTS, /* extracts and sealed files */
    WAL_FOR_MERGES,   /* a full follower's merge of its leader's extract */
    WAL_FOR_INSTALLS, /* a snapshot from the leader */
    WAL_FOR_STEPS,    /* a group's own snapshot, and the next step of an extract: only the disk limits them */
    WAL_FOR_METADATA, /* always granted, like votes, trims and drops */
};

/* Of all logs of the directory. */
struct wal_space {
    uint64_t limit_bytes;
    uint64_t used_bytes;     /* live and dead: the files, without what is not written yet */
    uint64_t dead_bytes;     /* what the cleaner can free. Padding that it cannot free counts as live */
    uint64_t packable_bytes; /* the part of @dead_bytes that it expects from the files that wait to be packed */
    uint64_t reserved_bytes; /* granted, but in no file yet */
    uint64_t kept_bytes;     /* by so much, wal_keep_room() has lowered the limit */
    uint64_t own_bytes;      /* this log's part of @used_bytes, ... */
    uint64_t own_dead_bytes; /* ... and of @dead_bytes */
    bool by_disk;            /* the disk's free space is the limit, not size_max_bytes */
};
void wal_space(const struct wal *wal, struct wal_space *space);

static inline uint64_t wal_live_bytes(const struct wal_space *space)
{
    return space->used_bytes - space->dead_bytes;
}

static inline uint64_t wal_level_bytes(const struct wal_space *space, unsigned percent)
{
    return space->limit_bytes / 100 * percent;
}

/* The free bytes that @writer may take. Negative: others have taken so much more. */
int64_t wal_room_bytes(const struct wal *wal, enum wal_writer writer);

/* Whether @bytes would be granted now.
 * Errors: ERR_BUSY they fit once dead bytes are freed, or may fit once new files are packed, and this call has asked
 * the cleaners for that; ERR_NO_SPACE. */
int wal_room(struct wal *wal, enum wal_writer writer, uint64_t bytes) MUST_USE;

/* Take bytes that were granted. The write must be queued in this turn, and has them until it is flushed. */
void wal_take_room(struct wal *wal, uint64_t bytes);

/* Both in one call. */
int wal_reserve(struct wal *wal, enum wal_writer writer, uint64_t bytes) MUST_USE;

/* Whether new records do not fit, even after the cleaner's work. */
bool wal_is_full(const struct wal *wal);

/* The standing reservation for compaction, which needs @bytes before it frees any. It may use half of the reserve, and
 * lowers the limit by the rest. Only followers leave room for @doubtful_bytes, which may turn out to be unnecessary. */
void wal_keep_room(struct wal *wal, uint64_t bytes, uint64_t doubtful_bytes);

#endif
