/* What the next start of a log needs from its file system, for fsck. */
#ifndef CAIRN_WAL_FRESH_H
#define CAIRN_WAL_FRESH_H

#include <stdbool.h>
#include <stdint.h>

struct wal;

/* For the smallest fresh file, beyond the space that the log's own files can give up. */
struct wal_start_needs {
    uint64_t bytes;
    bool inode;
};

/* @wal was opened read-only. */
struct wal_start_needs wal_start_needs(const struct wal *wal);

#endif
