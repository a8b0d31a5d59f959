/* The shard log: all groups of a shard append to it, and an acknowledgement waits for nothing else on this node. One
 * flush (write + sync) at the end of a turn makes the entries and hard state of all groups durable. The log is also the
 * only place where the data is stored: for each group it remembers the file position of each live entry.
 *
 * Call everything on the shard's loop thread. A failed write or sync is final: env_fatal (I7). */
#ifndef CAIRN_WAL_H
#define CAIRN_WAL_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/entry.h"
#include "raft/env/env.h"
#include "raft/wal/wal_account.h"
#include "raft/wal/wal_recovery.h"
#include "raft/wal/wal_request.h"
#include "raft/wal/wal_tuning.h"

struct wal;
struct wal_budget;
struct wal_group; /* one replica's part of the log: hard state, CREATED record, the positions of its entries */

struct wal_params {
    struct env *env;
    const char *dir;           /* must exist; used by this wal only */
    bool keeps_rotten;         /* the owner repairs entries: one whose payload alone is corrupt does not damage its group */
    bool read_only;            /* nothing is written; only for the accessors, wal_fsck() and wal_abandon() */
    struct buf_pool *pool;     /* buffers for reads */
    uint32_t shard;            /* for log lines and headers */
    uint64_t file_size_bytes; /* size of a new file, e.g. 64 MiB; a multiple of 4096. A file grows for a larger entry */
    uint64_t size_max_bytes;   /* of all logs of @budget together: see wal_account.h */
    struct wal_budget *budget; /* of the logs in the same directory, which have the same sizes here; NULL: it is alone */
    uint64_t reserve_bytes;    /* free disk space (and part of size_max) kept for hard state, metadata and carrying forward */
    uint64_t cache_max_bytes;  /* recent entries kept in memory for readers and peers */
    uint32_t inline_max_bytes; /* when the log is idle, the loop itself may do a flush of up to this size; 0: the default
                                * (WAL_INLINE_MAX_BYTES), 1: never */
    struct wal_tuning tuning;
    uint32_t disk; /* from 1: logs on the same disk share threads for reads and files; 0 counts as 1 */
};

/* Open the log in @params->dir, or create an empty one. Recovery bypasses the page cache, tells a torn last write from
 * corruption (I6), and copies the end of the log into a new, synced file before this call returns. Then use
 * wal_group_*() to find the groups. If recovery cannot tell which groups a corruption hit, all of them are damaged
 * (all_damaged). The log still opens, so that the replicas can be replaced from their peers.
 * Errors: ERR_CORRUPT there are files but none is readable, ERR_VERSION, ERR_IO, ERR_NO_SPACE, ERR_NOMEM, ERR_INVALID a
 * parameter. @errmsg holds ERRMSG_SIZE. */
int wal_open(const struct wal_params *params, struct wal **out, struct wal_recovery *recovery, char *errmsg) MUST_USE;

/* Flush everything that is queued, then run @closed. If the disk has no room for that, the rest is lost as in a crash.
 * Its writes still get their @done, so after this call no @done may be taken as a promise that the write is durable. */
void wal_close(struct wal *wal, void (*closed)(void *data), void *data);
/* Free everything without writing to the disk (a simulated crash, or after a failed start). */
void wal_abandon(struct wal *wal);

/* Begin to scrub, and to empty damaged files. @corrupt tells of entries that could not all be read (group, first and
 * n_max of @read), again and again until they are rewritten or gone. */
void wal_check_start(struct wal *wal, void (*corrupt)(void *data, const struct wal_read *read), void *data);
void wal_check_stop(struct wal *wal);

#define WAL_DAMAGE_GROUPS_MAX 16
struct wal_damage {
    const char *path;
    const char *what;  /* for people */
    uint64_t position; /* of the flush */
    bool derived;      /* the file only repeats what the log says */
    bool unfinished;   /* ... and it need not be damage: an older program may not have finished it */
    uint64_t groups[WAL_DAMAGE_GROUPS_MAX]; /* the first of those that have records in the flush */
    uint32_t n_groups;
};
/* Read all files of a read-only log now. Errors: those of env_dir_list(). */
int wal_fsck(struct wal *wal, void (*found)(void *data, const struct wal_damage *damage), void *data,
             uint64_t *bytes_read) MUST_USE;

/* ---- groups --------------------------------------------------------------------------------------------------- */

struct wal_group_info {
    uint64_t group;
    uint64_t replica;
    uint64_t incarnation;
    uint64_t term;        /* hard state */
    uint64_t vote;
    uint64_t first_index; /* first kept entry; last_index + 1 when there is none */
    uint64_t last_index;  /* 0 when the log is empty */
    bool founder;         /* true: created as a founding replica (it wrote entry 1 itself); false: created empty */
    bool damaged;         /* corrupt before the end of the log: it must stop, and never vote or lead under this id */
    bool tombstone;       /* deleted; only the record of the deletion is left */
};

struct wal_group *wal_group_find(struct wal *wal, uint64_t group);
void wal_group_each(struct wal *wal, void (*each)(void *data, struct wal_group *g), void *data);
void wal_group_info(const struct wal_group *g, struct wal_group_info *info);
/* Term of a kept entry; 0 when @index is not kept. */
uint64_t wal_group_term(const struct wal_group *g, uint64_t index);
uint8_t wal_group_kind(const struct wal_group *g, uint64_t index); /* for starts only: it may read from disk */
uint32_t wal_group_length(const struct wal_group *g, uint64_t index); /* payload bytes; of old entries an average */
/* The number of the file that has this entry; newer files have higher ones. For old entries it may be a little low. */
uint64_t wal_group_file(const struct wal_group *g, uint64_t index);
/* By how much the kept entries are smaller on disk than their headers and payloads, because they are packed. */
uint64_t wal_group_saved_bytes(const struct wal_group *g);
/* For how long after their time the group's entries will probably be kept; 0: not known, or for ever. The cleaner puts
 * entries that die together into the same pack. */
void wal_group_set_lifetime(struct wal_group *g, uint64_t lifetime_ms);

/* Entries that are alike, so that a start need not look at each entry of a long log. */
struct wal_run {
    uint64_t last;
    uint64_t term;
    uint32_t length; /* of an average one */
    bool is_change;  /* it is a single ENTRY_CHANGE; else none of them is */
};
/* The run that begins with the kept entry @index. It may read from disk. */
void wal_group_run(const struct wal_group *g, uint64_t index, struct wal_run *run);

/* ---- writing -------------------------------------------------------------------------------------------------- */

/* Create a group: the next flush has a CREATED record, with @write's hard state and entries, if any.
 * Errors: ERR_EXISTS there is a live group or a tombstone with this id; ERR_NOMEM. */
int wal_group_create(struct wal *wal, uint64_t group, uint64_t replica, bool founder, struct wal_write *write,
                     struct wal_group **out) MUST_USE;

/* Queue a write. It is flushed at the end of this turn, or after the flush that is running. */
void wal_append(struct wal *wal, struct wal_write *write);

/* Store the kept entry with the index of @entry again, because its copy on disk is bad. Takes its own reference. @done
 * runs when reads get the new copy, or the entry is gone; it may be NULL. One call at a time for the same entry.
 * Errors: ERR_NOT_FOUND no entry with this index, term, kind and length is kept; ERR_BUSY try again; ERR_NOMEM. */
int wal_rewrite(struct wal *wal, struct wal_group *g, struct entry *entry, void (*done)(void *data),
                void *data) MUST_USE;

/* Replace the log by a snapshot: all kept entries are dropped at once, the log continues at @next_index, and the
 * group's incarnation is raised, so that its older records no longer count. @write carries @done, an optional hard
 * state, and no entries. The snapshot must be durable before this call. */
void wal_group_install(struct wal *wal, struct wal_group *g, uint64_t next_index, struct wal_write *write);

/* Delete a group: its entries are dropped at once, and a TOMBSTONE record is kept until wal_tombstone_forget(). @write
 * carries only @done. @g is invalid after the call. No group can be created with its id while the tombstone exists. */
void wal_group_delete(struct wal *wal, struct wal_group *g, struct wal_write *write);
void wal_tombstone_forget(struct wal *wal, uint64_t group);

/* Entries below @index are no longer needed (retention): their space can be reclaimed. This is true in memory at once;
 * the next flush records it on disk. */
void wal_group_trim(struct wal *wal, struct wal_group *g, uint64_t index);

/* Mark the group as damaged, because its data turned out to be corrupt: as if recovery had found it, now and after each
 * restart. Nothing may be appended to it any more; its entries can still be read and deleted. Durable within
 * WAL_CLOSING_DELAY_MS. */
void wal_group_damage(struct wal *wal, struct wal_group *g);
/* Take the mark back, because an operator accepts what is left. Durable with the next write. */
void wal_group_revive(struct wal *wal, struct wal_group *g);

/* For how long the present write or sync has been running, or the queue has waited for a worker to prepare its next
 * file: the logs of all disks share the workers. 0: neither. */
uint64_t wal_flush_ms(const struct wal *wal);
/* The same for the oldest read of entries that a worker has begun. */
uint64_t wal_read_ms(const struct wal *wal);
/* The number of flushes so far, and in *@ns their time. Cheaper than wal_stats(). */
uint64_t wal_flush_totals(const struct wal *wal, uint64_t *ns);
/* The newest flush that a later durable one proves, so that damage to it cannot be taken for a torn write; 0: none since
 * the start. Every later recovery finds a last_flush of at least this, or gives the log a new uuid. Any thread. */
uint64_t wal_proven_flush(const struct wal *wal);
/* Whether the log has so many groups that its files must be larger than file_size_bytes. */
bool wal_has_large_checkpoint(const struct wal *wal);

/* ---- reading -------------------------------------------------------------------------------------------------- */

/* Returns true if the entries were in memory: the results are filled in and @done will NOT run. Otherwise @done runs
 * later, exactly once, even if the group is deleted in the meantime. If an entry is replaced while the read runs, the
 * result is the entry that was in the log at the time of the call, or ERR_NOT_FOUND. */
bool wal_read(struct wal *wal, struct wal_read *read);

/* The cached entry, borrowed, or NULL if it is not cached (use wal_read). */
struct entry *wal_cached(const struct wal_group *g, uint64_t index);
/* All entries from this one on are cached. Above the last one: none is. */
uint64_t wal_cached_first(const struct wal_group *g);

/* The owner has applied the entries up to @index. Nobody asks a follower for those again, so they leave a full cache
 * first. */
void wal_cache_applied(struct wal_group *g, uint64_t index, bool leading);

/* Memory is short: drop what was read ahead, and durable entries from the cache until it holds at most @max_bytes. This is
 * needed because a small entry can keep a large receive buffer alive, which the cache's own limit does not count. */
void wal_cache_shrink(struct wal *wal, uint64_t max_bytes);

#endif
