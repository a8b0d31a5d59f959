/* Checks every checksum of one file of the log, as the disk has it and not the page cache. For the scrub and for fsck. */
#ifndef CAIRN_WAL_VERIFY_H
#define CAIRN_WAL_VERIFY_H

#include "raft/wal/wal_scan.h"

struct wal_verify {
    struct env *env;
    char path[ENV_PATH_MAX];
    struct wal_file file; /* a copy of its numbers */
    struct wal_image image;
    struct wal_scan scan;
    uint64_t bytes_read;
    bool done;
    int status;         /* not 0: the file could not be opened */
    const char *damage; /* what the last step found at scan.position, for people; NULL: nothing */
};

/* On the loop. It covers what is durable now. Keep @file pinned, and end with wal_image_close(&v->image). */
void wal_verify_init(struct wal_verify *v, const struct wal *wal, const struct wal_file *file);
/* On any thread: go on for about one read, or up to the next damage. */
void wal_verify_step(struct wal_verify *v);

#endif
