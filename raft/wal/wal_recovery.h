/* The result of opening a write-ahead log, which its owner keeps. */
#ifndef CAIRN_WAL_RECOVERY_H
#define CAIRN_WAL_RECOVERY_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/uuid.h"

/* What recovery did, for the log line and for tests. */
struct wal_recovery {
    uint64_t files;
    uint64_t flushes;
    uint64_t entries; /* live */
    uint64_t bytes_read;
    uint64_t torn_bytes;     /* dropped after the last complete flush; they were never acknowledged */
    uint64_t stale_records;  /* left over from earlier use of recycled files; ignored */
    uint64_t groups_damaged; /* corrupt before the end of the log: these replicas must not vote or lead again (I6) */
    bool all_damaged;        /* recovery could not tell which groups the corruption hit, so all count as damaged, and
                              * some may be missing without a trace. The log gets a new wal_uuid, so that replicas
                              * bound to the old one are never founded again here */
    bool by_index;           /* the saved index was used */
    uint64_t last_flush;     /* the number of the newest flush that was found; see wal_proven_flush() */
    struct uuid wal_uuid;    /* identity of this shard log; part of the disk's identity */
};

/* Whether @now is the log that was @before, and has lost track of its groups since (all_damaged). */
bool wal_lost_track(const struct uuid *before, const struct uuid *now);

#endif
