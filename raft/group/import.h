/* Writes a replica into the shard log from the entries of a backup, while no group runs on it. Nothing is replicated:
 * all founders import the same entries, as they would all write the same entry 1, and so their logs match.
 *
 * Until its last write is durable, the replica is *unfinished*, also after a crash. It has never voted, and must not be
 * resumed. It may be imported again, emptied or deleted. Loop thread only. */
#ifndef CAIRN_GROUP_IMPORT_H
#define CAIRN_GROUP_IMPORT_H

#include "raft/group/group.h"
#include "raft/wal/wal.h"

/* The caller fills in the first part, and zeroes the rest. */
struct group_import {
    uint64_t group;
    uint64_t replica;
    struct core_config founders;

    /* Of the last entry, or of the snapshot. */
    uint64_t index;
    uint64_t term;
    int64_t time_ms;
    uint64_t snapshot_index; /* of the newest snapshot; 0: there is none */

    /* private */
    struct group_host *host;
    struct wal_group *log;
    struct wal_group *side; /* the state log, extract log or sealed file that is being written */
    uint32_t n_sealed;
    uint64_t config_index;   /* of the source's snapshot; 0: none was added */
    uint64_t snapshot_bytes; /* of the state in the newest snapshot */
    uint64_t log_bytes;      /* of all entries that were added, ... */
    uint64_t new_bytes;      /* ... and of those after that snapshot */
};

enum import_log { IMPORT_STATE, IMPORT_EXTRACT, IMPORT_SEALED, IMPORT_ENTRIES };

/* Entries of one of the source replica's logs. The logs come in the order of the enum. */
struct import_piece {
    enum import_log log;
    struct entry **entries; /* nobody else has them: their headers are changed, and some are replaced */
    uint32_t n;
    uint64_t sealed_begin;
    uint64_t sealed_end;
};

bool import_is_unfinished(const struct wal_group_info *info);

/* Errors: ERR_EXISTS the shard log has another or a finished replica of the group; ERR_NOMEM. */
int import_begin(struct group_host *host, struct group_import *import) MUST_USE;
/* Errors: ERR_MALFORMED, ERR_VERSION, ERR_NOMEM; then the import cannot go on. */
int import_add(struct group_import *import, const struct import_piece *piece) MUST_USE;
/* Instead of import_add(), for the source's snapshot and its first entries: only takes note of their indexes. Errors:
 * those of import_add(). */
int import_skip(struct group_import *import, const struct import_piece *piece) MUST_USE;
/* Adds the encoded @state after all that was skipped, as the snapshot with which the log begins. Errors: ERR_NOMEM. */
int import_snapshot(struct group_import *import, const uint8_t *state, size_t size) MUST_USE;
/* Whether enough was added for another snapshot, by the rules of a running group. @is_last: no more will be added. */
bool import_wants_snapshot(const struct group_import *import, bool is_last);
/* Adds the @state after the last entry, and the outline of the entries after import->snapshot_index, which has items of
 * @item_size bytes. The replica then need not read these entries when it starts. Errors: ERR_NOMEM. */
int import_later_snapshot(struct group_import *import, const uint8_t *state, size_t size, const uint8_t *outline,
                          size_t outline_size, size_t item_size) MUST_USE;
/* @done runs when all that was added is durable. With @finish, the replica can then be resumed. Errors: ERR_NOMEM. */
int import_sync(struct group_import *import, bool finish, void (*done)(void *data), void *data) MUST_USE;

/* Turns the unfinished replica of @group into an empty one, as group_join() makes it. It can be resumed at once.
 * Errors: ERR_NOT_FOUND there is none; ERR_NOMEM. */
int import_discard(struct group_host *host, uint64_t group, uint64_t replica) MUST_USE;

#endif
