/* Private to raft/wal: old entries that consumers have read or are about to read. They were read from the files and
 * verified once, and every consumer gets references to the same buffers. The newest entries are in another cache
 * (wal_cache.c).
 *
 * The unit is the extent: the consecutive entries of one group that one job has read. It is read ahead for a consumer
 * that reads in order, or on demand if the group has several consumers. Once its last entry has been served, it is kept
 * for the consumers that follow, if there are any and memory is spare. A consumer that is behind then needs neither the
 * disk nor a checksum, so it tends to catch up. What the slowest consumer has passed gives its memory to the next
 * reads, because new memory costs as much CPU time as the read itself. */
#ifndef CAIRN_WAL_READ_CACHE_H
#define CAIRN_WAL_READ_CACHE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/list.h"

struct wal;
struct wal_extent;
struct wal_group;
struct wal_read;

struct wal_extent_queue {
    struct list extents; /* the one that was unused for longest comes first */
    uint32_t n;
    uint64_t bytes;
};

/* Of a log. Each extent is in one of the queues. */
struct wal_read_cache {
    struct wal_extent_queue unserved; /* being read, or nobody has got their last entry yet */
    struct wal_extent_queue kept;
};

/* Of a group. */
struct wal_consumers {
    struct wal_extent **extents; /* by index; they do not overlap */
    size_t n_extents;
    size_t capacity;
    uint64_t read_ms;    /* when a consumer last asked for old entries, ... */
    uint64_t read_first; /* ... and from which index on */
    uint64_t keep_bytes; /* other consumers are expected to want so many bytes of the next extents */
    uint64_t lowest[2];  /* first index of any read in the current and the previous series of WAL_SLOWEST_READS reads */
    uint32_t n_reads;    /* in the current series */
};

enum wal_lookup {
    WAL_LOOKUP_MISS, /* the caller has to read the entries itself */
    WAL_LOOKUP_WAIT, /* a worker is reading them: wal_read.done runs later */
    WAL_LOOKUP_HIT   /* the results are filled in */
};

void wal_read_cache_init(struct wal_read_cache *cache);
void wal_read_cache_free(struct wal *wal); /* when no job runs any more */

/* Call it once for each read of a consumer that misses the cache of the newest entries. */
void wal_read_cache_note(struct wal *wal, struct wal_group *g, const struct wal_read *read);
enum wal_lookup wal_read_cache_lookup(struct wal *wal, struct wal_group *g, struct wal_read *read);
/* Read ahead from @first on, if @read wants it and there is memory. */
void wal_read_ahead(struct wal *wal, struct wal_group *g, uint64_t first, const struct wal_read *read);

void wal_read_cache_forget(struct wal_group *g);              /* its entries are being replaced */
void wal_read_cache_expire(struct wal *wal, uint64_t age_ms); /* drop what has been unused for this long */
void wal_read_cache_evict(struct wal *wal);                   /* drop kept extents until they fit */
void wal_read_cache_check(const struct wal *wal);             /* asserts the invariants */

#endif
