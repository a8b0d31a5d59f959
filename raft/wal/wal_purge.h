/* Removes dead entries from the disk: every file that exists when a round begins is emptied and deleted, and is never
 * used again. See README.md, "Purging". Loop thread only. */
#ifndef CAIRN_WAL_PURGE_H
#define CAIRN_WAL_PURGE_H

#include "raft/wal/wal.h"

enum wal_purge_state {
    WAL_PURGE_IDLE,
    WAL_PURGE_BUSY,
    WAL_PURGE_FULL,       /* there is no room for the live entries */
    WAL_PURGE_UNREADABLE, /* an old file has corrupt entries that their owner has not repaired yet */
    WAL_PURGE_FAILED      /* an old file cannot be deleted */
};

struct wal_purge_status {
    enum wal_purge_state state;
    uint64_t done;       /* the newest round whose files are gone; 0: none */
    uint64_t left_bytes; /* live in the files that must go */
};

/* From now on, new files are spared unless entries die in them before their group is clean. No group is clean yet. */
void wal_purge_watch(struct wal *wal);
/* Whether the live entries of @group, and those that it will get, are free of everything that must be erased. */
void wal_purge_note_clean(struct wal *wal, uint64_t group, bool is_clean);
/* Keep old bytes out of new files, unless space is short: do not carry entries, or do not recycle files. */
void wal_purge_expect(struct wal *wal, bool defers_cleaning, bool avoids_reuse);

/* Replace the files for @round within about @within_ms; 0: as fast as appends allow. An older round is finished first,
 * so call it until status->done has reached @round, also after a start. */
void wal_purge(struct wal *wal, uint64_t round, uint64_t within_ms, struct wal_purge_status *status);

/* Whether every trim, install and deletion so far is durable, so that no dead entry comes back after a crash. */
bool wal_is_settled(const struct wal *wal);

#endif
