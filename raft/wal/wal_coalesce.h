/* Gives a group that appends small batches long runs on disk: they wait in the cache, and are then written once more,
 * together, as COPY records. Private to raft/wal. */
#ifndef CAIRN_WAL_COALESCE_H
#define CAIRN_WAL_COALESCE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/entry.h"
#include "proto/base/list.h"

struct wal;
struct wal_group;

/* The entries of a group that wait. They are always its newest ones, and all of them are cached. */
struct wal_waiting {
    struct list link;   /* in wal_coalescing.filling or .due, unless @first is 0 */
    uint64_t first;     /* 0: none waits */
    uint64_t bytes;     /* as the cache counts them */
    uint64_t since_ms;  /* in .filling */
    uint64_t due_index; /* in .due: they are written when this entry is durable; otherwise 0 */
    uint32_t copies;    /* that are under way, of entries before @first */
};

struct wal_coalescing {
    struct list filling; /* groups that wait for more entries, the longest-waiting first */
    struct list due;
    uint64_t bytes;         /* of all groups */
    uint64_t allowed_bytes; /* may be written from the last tick to the next, ... */
    uint64_t written_bytes; /* ... and so many were */
    uint64_t bytes_per_s;   /* @written_bytes of the tick before */
    uint32_t copies;        /* that are under way */
    bool is_paused;         /* from the start of copies until the end of the turn in which the last is durable */
};

void wal_coalesce_init(struct wal *wal);
void wal_coalesce_add(struct wal *wal, struct wal_group *g, const struct entry *entry); /* it has entered the cache */
/* @entry is trimmed or replaced, or has to leave the cache for another reason. */
void wal_coalesce_remove(struct wal *wal, struct wal_group *g, const struct entry *entry);
/* Let entries stop waiting, so that a cache of @cache_bytes has room for others. */
void wal_coalesce_limit(struct wal *wal, uint64_t cache_bytes);
void wal_coalesce_start(struct wal *wal);    /* before the flush of a turn begins */
void wal_coalesce_turn_end(struct wal *wal); /* after the cleaner's step */
void wal_coalesce_tick(struct wal *wal);

#endif
