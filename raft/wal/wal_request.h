/* The requests of the write-ahead log. Callers embed them, so headers that only hold one include this file and not
 * wal.h. */
#ifndef CAIRN_WAL_REQUEST_H
#define CAIRN_WAL_REQUEST_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/entry.h"
#include "proto/base/list.h"

struct wal_group;

/* One durable write of a group. The caller embeds it, and keeps it and its references on the entries until @done.
 * Writes of one group complete in order. @done runs on the loop's thread after the flush with this write, never inside
 * a call. */
struct wal_write {
    struct wal_group *group;
    bool has_hard_state;
    uint64_t term;
    uint64_t vote;
    /* Consecutive, with index, term and group set. They replace all entries of the group from the first one's index on:
     * at once for wal_read and the accessors, on disk with this write. */
    struct entry **entries;
    uint32_t n_entries;
    void (*done)(struct wal_write *write);
    struct list link; /* used by the wal */
    void *impl[4];
};

#define WAL_READ_ENTRIES_MAX 512
#define WAL_CONSUMER_ENTRIES_MAX 4096 /* so that small batches fill a response of the usual size */

/* Read consecutive entries of a group from @first on: at least one, at most n_max, and at most bytes_max payload bytes
 * (the first entry always comes, however large). Cached entries come from memory. Others are read by a worker, which
 * checks their checksums. The caller embeds it and keeps it until @done. */
struct wal_read {
    uint64_t group;
    uint64_t first;
    uint32_t n_max; /* <= WAL_READ_ENTRIES_MAX; for a @consumer <= WAL_CONSUMER_ENTRIES_MAX */
    uint32_t bytes_max;
    bool consumer;   /* the entries are probably needed only once, unless the group has several consumers */
    bool read_ahead; /* a read of the same size will probably continue where this one ends */
    /* results: */
    struct entry **entries; /* @n references; the caller releases them and frees the array with free() */
    uint32_t n;
    void (*done)(struct wal_read *read, int status); /* 0; ERR_NOT_FOUND not in the log; ERR_CORRUPT; ERR_IO */
    void *impl[24];
};

#endif
