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
/* A rewritten group leaves a few dead bytes in every file. From now on the cleaner takes such files too, until at most
 * @used_bytes of the budget are used, or it has found none for a few seconds. */
void wal_make_room(struct wal *wal, uint64_t used_bytes);
/* Lets this log's cleaner look for work at once. Returns whether files are being emptied or dropped. Unlike
 * wal_cleaner_is_busy(), it is false as soon as that has ended. It visits every file. */
bool wal_clean_now(struct wal *wal);
/* The dead bytes that the cleaner leaves in this log even then. It visits every file. */
uint64_t wal_staying_bytes(const struct wal *wal);
/* What the cleaners of the budget may write before they have freed anything, when space is short. */
uint64_t wal_cleaners_room_bytes(const struct wal *wal);
/* While its owner reports the log as full, the cleaner may use the reserve for files of which little is dead. */
void wal_set_full(struct wal *wal, bool is_full);

/* Replace the files for @round within about @within_ms; 0: as fast as appends allow. An older round is finished first,
 * so call it until status->done has reached @round, also after a start. */
void wal_purge(struct wal *wal, uint64_t round, uint64_t within_ms, struct wal_purge_status *status);

/* Whether every trim, install and deletion so far is durable, so that no dead entry comes back after a crash. */
bool wal_is_settled(const struct wal *wal);

#endif
