/* The settings of the write-ahead log that the node's configuration hands down unchanged. */
#ifndef CAIRN_WAL_TUNING_H
#define CAIRN_WAL_TUNING_H

#include <stdbool.h>
#include <stdint.h>

struct wal_tuning {
    bool direct;               /* flushes bypass the page cache, and so do reads of a lone consumer */
    bool plain_runs;           /* packs are not compressed */
    uint64_t sort_after_ms;    /* small packs are merged at this age at the latest; 0: never, and short runs alone are
                                * no reason to move a file */
    uint64_t scrub_ms;         /* the scrub reads everything once in this time; 0: never */
    uint64_t first_read_bytes; /* so much of a single replay may enter the page cache, if the disk is slow */
    uint32_t open_files_max; /* only so many of the newest files stay open, and each read opens an older one; 0: all */
    bool small_pages; /* for tests: even the index of a tiny log goes to disk, and consumers read all runs together */
};

#endif
