/* The counters of the write-ahead log. */
#ifndef CAIRN_WAL_STATS_H
#define CAIRN_WAL_STATS_H

#include <stdint.h>

#include "proto/base/latency.h"

struct wal;

struct wal_stats {
    uint64_t flushes;
    uint64_t flush_bytes;
    uint64_t flush_ns; /* spent in write + sync */
    struct latency flush_latency;
    uint64_t queue_bytes;     /* wait for the next flush */
    uint64_t inline_flushes;  /* done on the loop itself, because the log was idle */
    uint64_t delayed_flushes; /* waited for the other logs of the disk */
    uint64_t disk_wait_ns;    /* spent in flushes that took longer than 10 ms */
    uint64_t zero_bytes;      /* written ahead of flushes */
    uint64_t records;
    uint64_t files;
    uint64_t files_recycled;
    uint64_t packs;            /* those of @files */
    uint64_t bytes_live;       /* of the entries as they are stored */
    uint64_t bytes_packable;   /* as in struct wal_space, but of this log */
    uint64_t bytes_carried;    /* written by the cleaner to free a file, ... */
    uint64_t bytes_coalesced;  /* ... and to give small batches long runs */
    uint64_t bytes_packed;     /* of the entries that were moved into packs, as a log file has them, ... */
    uint64_t bytes_saved;      /* ... and how much less their packs took */
    uint64_t bytes_total;      /* all files */
    uint64_t files_damaged;    /* found since the start */
    uint64_t scrub_bytes;      /* read */
    uint64_t scrub_passes;     /* complete ones */
    uint64_t scrub_pass_bytes; /* of the present or last pass */
    uint64_t scrub_left_bytes;
    uint64_t scrub_age_s; /* since the end of the last pass, or since the start */
    uint64_t scrub_interval_s;
    uint64_t cache_bytes;
    uint64_t cache_misses;    /* reads that a worker had to do */
    uint64_t prefetch_hits;   /* reads that got entries which were read ahead */
    uint64_t shared_hits;     /* reads that got entries which were kept from another consumer's read */
    uint64_t direct_reads;    /* those of @cache_misses that bypassed the page cache */
    uint64_t disk_reads;      /* calls that read entries from files, ... */
    uint64_t disk_read_bytes; /* ... and their bytes */
    uint64_t decoded_bytes;   /* of the runs that they have decoded */
    uint64_t pages_read;      /* of the index */
    uint64_t files_sorted;
};

void wal_stats(const struct wal *wal, struct wal_stats *stats);

#endif
