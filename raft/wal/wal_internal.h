/* Private to raft/wal: structs and functions that its files share. */
#ifndef CAIRN_WAL_INTERNAL_H
#define CAIRN_WAL_INTERNAL_H

#define HASH_NONFATAL_OOM 1
#include <assert.h>
#include <uthash.h>

#include "raft/wal/wal.h"
#include "raft/wal/wal_budget.h"
#include "raft/wal/wal_format.h"
#include "raft/wal/wal_fresh.h"
#include "raft/wal/wal_index.h"
#include "raft/wal/wal_limits.h"
#include "raft/wal/wal_pace.h"
#include "raft/wal/wal_read_cache.h"
#include "raft/wal/wal_spare.h"
#include "raft/wal/wal_stats.h"

/* ---- groups ------------------------------------------------------------------------------------------------------ */

/* References to the newest entries, from @first to the index's last, in a ring with a power of two of places. */
struct wal_recent {
    struct entry **ring;
    size_t capacity;
    uint64_t first; /* above the index's last: it has no entries */
};

/* The state of a group at some point of the log. */
struct wal_state {
    uint64_t incarnation;
    uint64_t term;
    uint64_t vote;
    uint64_t first;
    uint64_t last;
    uint32_t flags; /* enum wal_state_flags */
};

struct wal_span {
    uint64_t begin;
    uint64_t end;
};

/* What wal_reread.c knows of the disk and of all consumers. */
struct wal_rereads {
    uint64_t flush_min_ns;     /* of the fastest flush; 0: there was none */
    uint64_t timed_bytes;      /* of recent long reads from the disk, ... */
    uint64_t timed_ns;         /* ... and their duration */
    uint64_t first_read_ms;    /* when a consumer last read entries that nobody had read, ... */
    uint64_t first_read_bytes; /* ... and how much of them since the last pause */
    bool has_read_fast;        /* WAL_TIMED_BYTES_MAX were once read faster than a slow disk can */
};

struct wal_group {
    UT_hash_handle hh;       /* in wal.groups, by id, until the group is forgotten */
    struct list link;        /* in wal.streamed while the log has records of it */
    uint64_t group;
    uint64_t replica;
    struct wal_state now;    /* as callers see it; for first and last use the index */
    struct wal_state logged; /* after the records that are encoded so far */
    struct wal_index index;
    struct wal_recent recent;
    uint64_t lifetime_ms;    /* wal_group_set_lifetime() */
    uint32_t refs;           /* held by the table, the stream, queued writes, and the cache's fifo */
    uint64_t n_unsynced;     /* entries in its incomplete appends: at most so many of the newest are not durable */
    uint64_t flush_id;       /* the last flush that lists the group ... */
    uint32_t flush_slot;     /* ... and where */
    uint64_t range_file;     /* sequence of the last file that has a range of it ... */
    uint32_t range_slot;     /* ... and where */
    uint64_t toc_file;       /* the same for the owner in the file's table of contents */
    uint32_t toc_owner;
    uint64_t clean_watch;    /* if it equals wal_purging.watch, its live entries have nothing that must be erased */
    bool follows;            /* wal_cache_applied() */
    uint64_t applied;
    uint64_t read_until_ms;  /* until then it counts as having readers */
    struct wal_consumers consumers;
    struct wal_span read_spans[WAL_READ_SPANS]; /* indexes that consumers have read from the files */
};

/* Make room for one more item in an array with @n items. False: out of memory. */
bool wal_grow(void **items, size_t n, size_t *capacity, size_t size);

struct wal_bytes {
    uint8_t *data;
    size_t size;
    size_t capacity;
    bool has_failed; /* for lack of memory */
};
bool wal_bytes_reserve(struct wal_bytes *to, size_t size); /* room for so many more. False: it has failed */
void wal_bytes_put(struct wal_bytes *to, const void *data, size_t size);

int wal_recent_push(struct wal_recent *recent, uint64_t last, struct entry *entry) MUST_USE; /* takes a reference */
struct entry *wal_recent_at(const struct wal_recent *recent, uint64_t last, uint64_t i);

/* ---- files ------------------------------------------------------------------------------------------------------- */

enum wal_file_state {
    WAL_FILE_CURRENT,
    WAL_FILE_SEALED,
    WAL_FILE_DROPPING, /* the DROP record is queued */
    WAL_FILE_DROPPED   /* the DROP is durable: the file no longer counts, and is removed when no read uses it */
};

/* A range of entries of a group that may be in a file. */
struct wal_range {
    uint64_t group;
    uint64_t index_min;
    uint64_t index_max;
};

/* An entry that was written to a file. */
struct wal_row {
    uint64_t index;
    uint64_t term;
    uint32_t owner; /* in wal_toc.owners */
    uint32_t position;
    uint32_t length;
    uint8_t kind;
};

struct wal_owner {
    uint64_t group;
    uint64_t replica;
    uint64_t incarnation;
};

/* What becomes the table of contents of a file: its entries in the order of the log, replaced ones included. */
struct wal_toc {
    struct wal_row *rows;
    size_t n;
    size_t capacity;
    struct wal_owner *owners;
    size_t n_owners;
    size_t owners_capacity;
    uint64_t run_bytes;  /* of the last run: batches of one group that follow each other */
    uint32_t run_owner;
    uint32_t short_runs; /* before that one */
    bool incomplete; /* there was no memory: the next start reads the file */
};

struct wal_file {
    struct env_file *file; /* NULL: see wal_file_stays_open(). It does not change while the file is pinned */
    enum wal_file_state state;
    uint32_t slot;
    uint32_t pins; /* running reads */
    uint64_t sequence;
    uint64_t generation;
    uint64_t salt;
    uint32_t seed;
    uint64_t size;
    bool was_written;    /* it is recycled, or filled with zeros */
    uint64_t fresh_end;  /* end of its checkpoint */
    uint64_t end;        /* position of the next flush */
    uint64_t synced_end; /* everything before it is durable */
    struct wal_name last; /* its last flush */
    uint32_t damages;    /* corrupt places that recovery has handled */
    bool new_damage;     /* recovery found new ones */
    bool is_pack;        /* otherwise it is a log file */
    bool allows_packs;   /* its header has WAL_FILE_VERSION_PACKS */
    bool ends_early;     /* wal_file_end_early() */
    bool carrying;       /* the cleaner moves its entries out */
    bool is_filling;     /* a new pack, to which the index is being switched */
    bool scattered;      /* it has short runs, or is a small pack that was never merged */
    bool is_sampled;     /* it was decided whether packing pays: */
    bool awaits_packing;
    uint64_t sampled_bytes; /* what all its content would take compressed; 0: not known */
    uint64_t carry_after_ms;
    uint64_t written_bytes; /* of the entries that were written to it since the log was opened, ... */
    uint64_t copied_bytes;  /* ... and of those that the cleaner has written */
    uint64_t padding_bytes; /* of the flushes that have no copy */
    uint64_t dead_bytes;    /* its part of the account: wal_file_recount() */
    uint64_t packable_bytes;
    uint64_t unsampled_bytes;
    uint64_t closed_ms;  /* or when the log was opened */
    uint64_t live_bytes;
    uint64_t live_entries;
    struct wal_range *ranges; /* until their index items are packed */
    uint32_t n_ranges;
    uint32_t ranges_capacity;
    struct wal_toc toc; /* until it is written */
    bool has_toc;       /* there is a toc file */
    bool unchecked;     /* in this pass of the scrub */
    bool rotten;        /* the cleaner must empty it */
};

/* ---- queue and flush --------------------------------------------------------------------------------------------- */

/* The kinds of queued writes, stored in wal_write.impl. */
enum wal_op {
    WAL_OP_APPEND,
    WAL_OP_CREATE,
    WAL_OP_INSTALL,
    WAL_OP_DELETE,
    WAL_OP_COPY,
    WAL_OP_TRIM, /* this and the following are the log's own; they cause no flush, but wait for the next or the closing one */
    WAL_OP_FORGET,
    WAL_OP_DAMAGE,
    WAL_OP_REVIVE,
    WAL_OP_PACKED,
    WAL_OP_DROP
};

static inline bool wal_op_lazy(uint8_t op)
{
    return op >= WAL_OP_TRIM;
}

struct wal_write_impl {
    uint8_t op;
    bool head_done;  /* the records before the entries are encoded */
    uint32_t cursor; /* entries encoded */
    uint64_t value;  /* INSTALL: next index; TRIM: first index; DROP: slot; PACKED: sequence */
    uint64_t founder;
};
static_assert(sizeof(struct wal_write_impl) <= sizeof(((struct wal_write *)0)->impl), "wal_write.impl is too small");

static inline struct wal_write_impl *wal_write_impl(struct wal_write *write)
{
    return (struct wal_write_impl *)(void *)write->impl;
}

/* Old and new place of an entry that is written again. */
struct wal_move {
    struct wal_item from;
    struct wal_item to; /* WAL_AT_NONE: not written (yet) */
};

struct wal_copy {
    struct wal_write write;
    struct wal *wal;
    void (*done)(void *data);
    void *data;
    struct wal_move moves[]; /* of the entries */
};

/* One flush: one write to the file. Only one runs at a time, so its memory is reused. */
struct wal_flush {
    struct env_work work;
    struct wal *wal;
    bool running;
    bool is_switch; /* header and checkpoint of the next file */
    struct wal_file *file;
    uint64_t id;
    uint64_t offset;
    uint64_t size; /* with padding */
    struct wal_name name;
    struct list done; /* writes that this flush completes */
    uint64_t n_records;
    uint64_t started_ns;
    bool wants_zeros;    /* zeros should be written ahead of it, ... */
    uint64_t zero_bytes; /* ... and so many were */
    uint8_t *staging;
    size_t staging_capacity;
    struct wal_disk_group *groups;
    uint32_t n_groups;
    uint32_t groups_capacity;
    struct iovec iov[ENV_IOV_MAX];
    size_t n_iov;
};

/* Writing past the page cache (wal_direct.c). Only the thread that runs the flush uses it. */
struct wal_direct {
    struct env_file *file; /* a second handle of the file @sequence; NULL: none */
    uint64_t sequence;
    uint64_t written_end;   /* the file's blocks before it have been written at least once */
    struct buf *buffer;
};

/* An entry in one of the cache's eviction queues. It may have left the cache already. */
struct wal_fifo_item {
    struct wal_group *group;
    uint64_t index;
    uint64_t cost;
};

/* A ring with a power of two of places. */
struct wal_fifo {
    struct wal_fifo_item *items;
    size_t begin;
    size_t count;
    size_t capacity;
    uint64_t cost; /* of its items */
};

/* Goes through the live entries of the cleaner's files, and finds each once. */
struct wal_walk {
    struct wal_group *group; /* NULL: it is done */
    uint64_t index;          /* the next one to look at; 0: the group's first */
    bool has_found;          /* in this group */
    bool only_small;         /* it skips the groups whose first entries are long runs by themselves */
};

/* Consecutive entries of one page of the index, which the cleaner has read. */
struct wal_piece {
    struct wal *wal;
    struct wal_group *group; /* holds a reference */
    struct wal_owner owner;
    uint64_t last_index; /* these two are the group's */
    uint64_t lifetime_ms;
    bool is_short;       /* it is all that the move has of the group, and too little for a long run */
    struct entry **entries;
    struct wal_item *items; /* where they were read */
    uint32_t begin;         /* the entries before it could not be read */
    uint32_t n;
};

/* Why the cleaner moves files. */
enum wal_reason {
    WAL_MOVE_REPAIRS, /* a damaged file */
    WAL_MOVE_PURGES,
    WAL_MOVE_FREES,  /* their dead entries */
    WAL_MOVE_PACKS,  /* a new file that will shrink */
    WAL_MOVE_SORTS,  /* the small batches of a new file; its other entries stay */
    WAL_MOVE_MERGES, /* packs that are small, or have short runs */
};

struct wal_choice {
    enum wal_reason reason;
    struct wal_file *files[WAL_CARRY_FILES_MAX];
    uint32_t n;
    uint32_t packs_max; /* that may be open at a time; 0: the entries are copied into the log */
    uint64_t bytes;     /* that the move is expected to write */
};

/* The cleaner (wal_carry.c). */
struct wal_carry {
    bool active;
    struct wal_choice choice;    /* the present one, or the last */
    struct wal_packing *packing; /* NULL: the entries are copied into the log */
    uint64_t file_min;           /* the sequences of its files */
    uint64_t file_max;
    struct wal_walk walk;
    struct wal_piece pieces[WAL_CARRY_READS_MAX]; /* of the step */
    uint32_t n_pieces;
    uint64_t step_bytes; /* their payloads */
    uint64_t step_ns;    /* when the step began; 0: none has */
    uint64_t cost_bytes; /* what it has asked of the disk */
    uint64_t owed_ns;    /* of pauses, which are too short for a timer */
    uint32_t reads;      /* that are under way */
    uint32_t copies;
    bool is_writing; /* the step has read its pieces */
    struct timer pause;
    bool was_short; /* the log, in the last turn between moves */
    bool is_sampling;
    uint32_t samples; /* of old files, since the last tick */
};

/* This log's part of the account (wal_account.h). */
struct wal_account {
    uint64_t dead_bytes; /* the sums of its files */
    uint64_t packable_bytes;
    uint64_t unsampled_bytes;    /* of closed files that may turn out to be packable */
    uint64_t leaving_bytes;      /* of the files that a worker recycles or deletes */
    uint64_t granted_bytes;      /* in this turn, and not queued yet */
    uint64_t moving_bytes;       /* that the cleaner has reserved for its packs, ... */
    uint64_t moved_bytes;        /* ... and has written; their sources are freed when the move ends */
    uint64_t extract_bytes;      /* wal_keep_room(): the whole write, ... */
    uint64_t kept_bytes;         /* ... and what lowers the limit */
    uint64_t others_total_bytes; /* of the directory's other logs, when wal.disk_free was set */
    struct wal_usage published;  /* its part of the sums in params.budget */
};

/* Replacing all files up to a mark (wal_purge.h). */
struct wal_purging {
    uint64_t round;   /* of @mark */
    uint64_t mark;    /* files up to this sequence must go, and are never used again; 0: none */
    uint64_t done;    /* the newest round whose files are gone */
    uint64_t tainted; /* no file with a higher sequence has dead bytes that must be erased: the next @mark */
    uint64_t watch;   /* counts the calls of wal_purge_watch() */
    bool defers_cleaning; /* these two: wal_purge_expect() */
    bool avoids_reuse;
    uint64_t end_ms;  /* when they should be gone; 0: the owner has not said it since the start */
    uint64_t file_ms; /* when the cleaner last took one */
    bool working; /* a worker stores the mark, or searches the directory */
    bool failed;  /* the search has failed the last time */
};

struct wal {
    struct wal_params params;
    char *dir;
    struct env *env;
    struct env_hook hook;
    struct timer closing_timer;
    struct timer tick;
    struct uuid uuid;
    uint32_t inline_max_bytes;

    struct wal_group *groups;  /* uthash */
    struct wal_paging paging;
    struct list streamed;
    size_t n_streamed;

    struct list queue; /* wal_write.link */
    uint64_t queue_bytes;
    uint32_t n_eager; /* writes in the queue that somebody waits for */
    struct wal_flush flush;
    struct wal_direct direct;
    struct wal_pace pace;
    struct wal_spare spare;
    struct list completing; /* writes of the last flush whose @done has not run yet */
    struct wal_group *completing_group;
    struct wal_name chain; /* the last flush encoded */
    uint64_t flush_ns_average;
    uint64_t flushed_last_ns;
    bool closed_off; /* the last flush was a closing one, and nothing was written after it */

    struct wal_file **slots; /* by slot; NULL: free */
    uint32_t n_slots;
    uint32_t slot_free; /* no slot below it is free */
    struct wal_file *current;
    struct wal_file *next; /* prepared but not in use yet; has no slot */
    bool preparing;
    bool stalled; /* the queue waits for @next */
    uint64_t waiting_ms; /* then, and while @preparing: since when both hold */
    bool started; /* its first turn has begun; no work starts earlier, so a start that fails can drop everything */
    bool reclaim_due;
    bool carry_due; /* there may be a file to carry forward */
    bool had_packs; /* they were allowed before this start */
    uint64_t file_sequence_last;  /* the highest ever used in a file name */
    uint64_t pack_sequence_last;  /* ... and for a pack since the start */
    uint64_t file_sequence_first; /* of the file that the start has made */
    uint64_t ready[WAL_READY_FILES_MAX];
    uint32_t n_ready;
    uint32_t ready_coming; /* files being renamed or filled */
    uint64_t disk_free; /* at the last check */
    struct wal_account account;
    struct wal_start_needs start_needs; /* only if it is read-only */
    struct wal_budget alone;    /* params.budget, if the owner gave none */
    bool sampling;
    uint64_t switched_ns;
    uint64_t file_took_ns; /* how long it took to fill the file before the current one */

    struct wal_fifo followed; /* entries of followers without readers */
    struct wal_fifo served;   /* all others */

    struct wal_read_cache read_cache;
    struct wal_rereads rereads;

    struct wal_carry carry;
    struct wal_purging purge;
    uint32_t n_copies;       /* queued or being written */
    uint64_t appended_bytes; /* since the last tick */
    uint64_t append_ms;      /* the last tick that followed an append */
    bool quiet;              /* little was appended between the last two ticks */

    struct {
        struct timer timer;
        struct wal_scrub *scrub; /* of one file; NULL: none */
        bool passing;
        uint32_t slot;  /* the next one to look at */
        uint64_t bytes; /* read in this pass, of @total */
        uint64_t total;
        uint64_t began_ms;
        uint64_t ended_ms;
        void (*corrupt)(void *data, const struct wal_read *read);
        void *data;
    } check;

    struct {
        uint64_t flush; /* the newest durable one; it is in @current */
        uint64_t told;  /* @flush when the witness was last written */
        bool writing;
    } witness;
    _Atomic uint64_t proven_flush;

    bool toc_running; /* a worker writes a table of contents */

    struct list unfounded; /* reads that fail without a disk read, at the end of the turn */
    struct list job_list;
    uint32_t jobs; /* jobs on workers: those of the list, and the flush */
    bool closing;
    void (*closed)(void *data);
    void *closed_data;
    struct wal_stats stats;
};

static inline bool wal_allows_packs(const struct wal *wal)
{
    return wal->had_packs || wal->params.budget->allows_packs;
}

static inline bool wal_compresses(const struct wal *wal)
{
    return wal->current->allows_packs && !wal->params.tuning.plain_runs;
}

/* wal.c */
void wal_hook_run(struct env_hook *hook);
struct wal_group *wal_group_new(struct wal *wal, uint64_t group, uint64_t replica); /* adds it to the table; NULL: out of memory */
void wal_group_ref(struct wal_group *g);
void wal_group_unref(struct wal_group *g);
void wal_enqueue(struct wal *wal, struct wal_write *write, enum wal_op op);
void wal_enqueue_own(struct wal *wal, enum wal_op op, uint64_t value); /* a record about a file, which nobody waits for */
void wal_fatal_nomem(struct wal *wal) __attribute__((noreturn));
void wal_maybe_closed(struct wal *wal);
void wal_free(struct wal *wal);

/* wal_cache.c */
static inline uint64_t wal_cache_cost(const struct entry *entry)
{
    return entry->length + WAL_CACHE_ENTRY_OVERHEAD;
}
void wal_item_dead(struct wal *wal, const struct wal_item *item);
void wal_item_alive(struct wal *wal, const struct wal_item *item);
void wal_group_drop_above(struct wal *wal, struct wal_group *g, uint64_t last);  /* drop the entries above @last */
void wal_group_drop_below(struct wal *wal, struct wal_group *g, uint64_t first); /* drop the entries below @first */
void wal_group_drop_all(struct wal *wal, struct wal_group *g, uint64_t next);    /* drop all; the next index is @next */
void wal_cache_push(struct wal *wal, struct wal_group *g, const struct entry *entry); /* @entry is already in g->recent */
void wal_cache_forget(struct wal *wal, struct wal_group *g);
void wal_cache_evict(struct wal *wal);
void wal_cache_free(struct wal *wal); /* the eviction queues */

/* wal_direct.c */
bool wal_direct_open(struct wal *wal); /* for wal->flush. False: it has to go through the page cache */
int wal_direct_write(struct wal *wal, enum env_sync sync) MUST_USE; /* Errors: those of env_file_write() */
void wal_direct_close(struct wal *wal);

/* wal_flush.c */
void wal_flush_start(struct wal *wal, bool may_inline); /* if something is queued and no flush is running */
void wal_flush_close_off(struct wal *wal);
void wal_flush_discard(struct wal *wal); /* ends the queued writes of a closing log without a flush */
void wal_closing_fire(struct timer *timer);

void wal_own_writes_free(struct wal *wal); /* frees the log's own queued writes, at close */

/* wal_job.c: work for the thread pool. The log owns its memory: @destroy frees it after @complete, or in
 * wal_abandon(). */
struct wal_job {
    struct env_work work;
    struct list link;
    struct wal *wal;
    void (*complete)(struct wal_job *job); /* on the loop */
    void (*destroy)(struct wal_job *job);
};
void wal_job_start(struct wal *wal, struct wal_job *job, void (*run)(struct env_work *work),
                   void (*complete)(struct wal_job *job), void (*destroy)(struct wal_job *job));
/* The same for work that needs only the CPU, and may wait for as long as others use that. */
void wal_job_start_background(struct wal *wal, struct wal_job *job, void (*run)(struct env_work *work),
                              void (*complete)(struct wal_job *job), void (*destroy)(struct wal_job *job));
void wal_jobs_abandon(struct wal *wal);

/* wal_files.c */
void wal_path(const struct wal *wal, const char *kind, uint64_t sequence, char path[ENV_PATH_MAX]);
void wal_file_path(const struct wal *wal, const struct wal_file *file, char path[ENV_PATH_MAX]);
/* Counts the log files, also those of releases whose sequences rose by 1. A pack has about that of its time. */
static inline uint64_t wal_file_number(uint64_t sequence)
{
    return (sequence / WAL_SEQUENCE_STEP) + (sequence % WAL_SEQUENCE_STEP);
}
uint64_t wal_next_sequence(struct wal *wal); /* takes one for a log file */
void wal_file_end_early(struct wal *wal);    /* the next flush goes to the next file, and comes soon */
/* Make a small, durable file with these bytes; unless @copy_at is 0, they stand there again. On a worker. */
int wal_write_whole(const struct wal *wal, const char *path, void *data, size_t size, uint64_t copy_at) MUST_USE;
struct wal_file *wal_file_new(uint64_t sequence, uint64_t size); /* without a slot, not open; NULL: out of memory */
void wal_file_set_salt(struct wal_file *file, uint64_t salt);
int wal_file_add(struct wal *wal, struct wal_file *file) MUST_USE; /* gives it a slot. Errors: ERR_NOMEM */
int wal_file_add_at(struct wal *wal, struct wal_file *file, uint32_t slot) MUST_USE; /* a free one */
void wal_file_remove(struct wal *wal, struct wal_file *file);      /* from its slot */
void wal_file_free(struct wal *wal, struct wal_file *file);        /* closes it */
/* Record that entries of @g in [index_min, index_max] may be in @file. Errors: ERR_NOMEM */
int wal_file_note(struct wal_file *file, struct wal_group *g, uint64_t index_min, uint64_t index_max) MUST_USE;
void wal_file_pack(struct wal *wal, struct wal_file *file); /* the index items of its entries */
bool wal_file_stays_open(const struct wal *wal, const struct wal_file *file);
/* A handle of @file for a worker.
 * Errors: ERR_NOMEM also for lack of descriptors, which must not count as damage; ERR_IO. */
int wal_file_borrow(const struct wal *wal, const struct wal_file *file, struct env_file **out) MUST_USE;
void wal_file_return(const struct wal *wal, const struct wal_file *file, struct env_file *handle);
/* Read whole blocks into aligned memory, past the page cache if the log is written so. On a worker.
 * Errors: ERR_CORRUPT the file is shorter; those of opening and reading it. */
int wal_file_read_blocks(const struct wal *wal, const struct wal_file *file, void *to, size_t size, uint64_t offset) MUST_USE;
void wal_file_unpin(struct wal *wal, struct wal_file *file);
void wal_reclaim(struct wal *wal);
void wal_dropped(struct wal *wal, struct wal_file *file);

/* wal_account.c */
struct wal_usage wal_own_usage(const struct wal *wal);
/* Add the log's changes to the sums. Unless @exactly, only if they amount to a step: see WAL_BUDGET_STEP_SHARE. */
void wal_account_publish(struct wal *wal, bool exactly);
void wal_set_disk_free(struct wal *wal, uint64_t bytes); /* UINT64_MAX: unknown */
uint64_t wal_disk_free(const struct wal *wal);           /* less what the other logs have allocated since */
bool wal_is_allocated(const struct wal *wal, uint64_t more_bytes); /* all files and so much more reach into the reserves */

/* wal_pool.c */
uint64_t wal_file_size_due(const struct wal *wal); /* of the next new file */
uint64_t wal_start_bytes(const struct wal *wal);   /* the smallest fresh file, without the copy of the last flush */
uint64_t wal_file_head_bytes(const struct wal *wal); /* the header and the checkpoints of the next file */
uint64_t wal_tail_bytes(uint64_t file_bytes);        /* the end of a file that a large queue leaves unused */
uint64_t wal_usable_bytes(const struct wal *wal, uint64_t file_bytes); /* what a file holds beside these two */
uint64_t wal_end_for_starts(const struct wal *wal);  /* what is kept of a file that no other can follow */
uint64_t wal_measure_disk(const struct wal *wal);    /* its free space, on a worker; UINT64_MAX: unknown */
void wal_prepare_next(struct wal *wal);
uint32_t wal_ready_max(const struct wal *wal); /* how many files are kept for later */
void wal_retire(struct wal *wal, struct wal_file *file); /* keep the file for reuse, or delete it */
void wal_release_ready(struct wal *wal); /* delete files that are kept for reuse, if their space is needed */
void wal_tick_fire(struct timer *timer);

/* wal_choose.c */
/* Bring the account up to date with what the cleaner could free of @file now. */
void wal_file_recount(struct wal *wal, struct wal_file *file);
void wal_recount_files(struct wal *wal);
void wal_file_decide_packing(struct wal *wal, struct wal_file *file); /* once, when it is sampled */
bool wal_space_is_short(const struct wal *wal);                       /* so the cleaner is urgent */
bool wal_choose(struct wal *wal, struct wal_choice *choice);          /* it has the last one. False: nothing is due */
void wal_choose_tick(struct wal *wal);

/* wal_sample.c */
void wal_sample_step(struct wal *wal);

/* wal_carry.c */
void wal_carry_init(struct wal *wal);
void wal_carry_step(struct wal *wal);
void wal_carry_free(struct wal *wal);

/* wal_purge.c */
static inline bool wal_is_purged(const struct wal *wal, uint64_t sequence)
{
    return sequence <= wal->purge.mark;
}
static inline void wal_purge_taint(struct wal *wal, uint64_t sequence)
{
    if (sequence > wal->purge.tainted) {
        wal->purge.tainted = sequence;
    }
}
void wal_purge_load(struct wal *wal);   /* before recovery */
int wal_purge_forget(struct wal *wal) MUST_USE; /* recovery needs a file up to the mark. Errors: those of the directory */
void wal_purge_tick(struct wal *wal);
struct wal_file *wal_purge_next(struct wal *wal); /* the file that the cleaner should empty now, or NULL */

/* wal_copy.c */
/* Queue copies of @entries, which are of one page and were read at the places @from. @done may be NULL.
 * Errors: ERR_NOMEM. */
int wal_copy_start(struct wal_group *g, struct entry *const *entries, const struct wal_item *from, uint32_t n,
                   void (*done)(void *data), void *data) MUST_USE;
bool wal_copy_counts(const struct wal_copy *copy, uint32_t i); /* the entry was not replaced or trimmed since */
void wal_copy_settle(struct wal_copy *copy, uint32_t i);       /* it is durable: use the new place */
void wal_copy_free(struct wal_copy *copy);

/* wal_walk.c */
/* Find the next live entries: [first, first + n) of @walk->group, with about @bytes_max at most. False: the walk is done,
 * or ask again in a later turn. */
bool wal_walk_next(struct wal *wal, struct wal_walk *walk, uint64_t bytes_max, uint64_t *first, uint32_t *n);
bool wal_walk_has_more(const struct wal *wal, const struct wal_walk *walk); /* right after those that it has found */
void wal_walk_leave(struct wal_walk *walk, const struct wal_group *g);      /* go on after @g, if the walk is there */

/* wal_check.c */
void wal_check_fire(struct timer *timer);
void wal_check_free(struct wal *wal);
void wal_check_stats(const struct wal *wal, struct wal_stats *stats);
void wal_file_rotten(struct wal *wal, struct wal_file *file, const char *what, uint64_t position);

/* wal_witness.c */
bool wal_witness_write(
    struct wal *wal); /* on a worker. False: it has not begun, because there is no need or no memory */
bool wal_witness_is_damaged(struct wal *wal); /* a missing or empty one is not */
/* At a start: whether the log @uuid once went on after flush @flush of its newest file. */
bool wal_witness_saw_more(struct wal *wal, const struct uuid *uuid, uint64_t file_sequence, uint64_t flush);

/* wal_toc.c */
/* An entry of @g stands at @position of @file. */
void wal_toc_add(struct wal_file *file, struct wal_group *g, uint64_t incarnation, const struct entry *entry,
                 uint64_t position);
void wal_toc_cut(struct wal_toc *toc, uint64_t position); /* the file ends there */
void wal_toc_close(struct wal_toc *toc);
void wal_toc_save(struct wal *wal, struct wal_file *file); /* on a worker, if there is something to write */

/* A table of contents that was read back and checked. It points into the image. */
struct wal_toc_view {
    struct wal_disk_toc header;
    const struct wal_disk_span *spans;
    const struct wal_disk_place *places;
};
struct wal_image;
/* Errors: ERR_CORRUPT or others: read the file itself. */
int wal_toc_check(struct wal_image *image, struct wal_toc_view *out) MUST_USE;

/* wal_read.c: read consecutive entries by a worker */
struct wal_read_job {
    struct wal_job job;
    uint64_t group;
    uint64_t first;
    uint32_t n;
    struct wal_item *items;
    struct wal_file **files; /* of each item; pinned */
    struct entry **entries;  /* results; set to NULL the entries that you take */
    struct entry *structs;   /* room for them in their buffer; NULL: each is allocated */
    struct buf *image;       /* the whole file of all items, if the cleaner has read it already */
    struct wal_codec *codec; /* while the worker runs */
    uint64_t decoded_bytes;
    bool consumer;           /* as in wal_read */
    bool direct;             /* long runs may bypass the page cache; afterwards: they did */
    bool from_disk;          /* the page cache is not expected to have them */
    uint64_t long_ns;        /* spent reading long runs */
    _Atomic uint64_t begun_ms; /* when a worker began it; 0: it waits for one */
    int status;
    void (*done)(struct wal_read_job *job); /* on the loop */
    void *data;
};
/* A job that reads the entries [first, first + n). Each must be in a file. Errors: ERR_NOMEM */
int wal_read_job_new(struct wal *wal, const struct wal_group *g, uint64_t first, uint32_t n,
                     struct wal_read_job **out) MUST_USE;
void wal_read_job_start(struct wal_read_job *job);
uint64_t wal_read_job_cost(const struct wal_read_job *job); /* the bytes that the disk could read in its time */
/* The same on behalf of @read, which missed the cache. It decides whether to use the page cache. */
void wal_read_job_start_for(struct wal_read_job *job, struct wal_group *g, const struct wal_read *read);
/* How many entries from @first on one job can read within these limits, and their payload. It stops at cached entries,
 * and at those whose page of the index is not in memory. */
uint32_t wal_read_extent(const struct wal_group *g, uint64_t first, uint32_t n_max, uint32_t bytes_max, uint64_t *bytes);
/* How many entries follow [first, first + n) in the run of the last one. */
uint32_t wal_read_rest_of_run(const struct wal_group *g, uint64_t first, uint32_t n);
void wal_read_answer_unfounded(struct wal *wal);
enum wal_read_mode {
    WAL_READ_SHARED, /* a consumer's read may use the read cache */
    WAL_READ_ALONE   /* it gets a job of its own, and so only the errors of its own entries */
};
bool wal_read_again(struct wal *wal, struct wal_read *read, enum wal_read_mode mode); /* wal_read(), after a wait */

/* wal_reread.c */
void wal_reread_plan(struct wal_group *g, struct wal_read_job *job); /* sets @direct and @from_disk for a consumer */
void wal_reread_note_read(const struct wal_read_job *job);
void wal_reread_note_flush(struct wal *wal, uint64_t took_ns);

/* wal_recover.c */
bool wal_parse_name(const char *name, const char *kind, uint64_t *sequence); /* the reverse of wal_path() */
enum wal_start {
    WAL_START_BY_INDEX, /* with the saved index, if there is one */
    WAL_START_PAGED,    /* without it; the new index's pages go to disk on the way */
    WAL_START_IN_MEMORY
};
/* Errors: those of wal_open(); ERR_BUSY the log is unchanged, try again with the next kind of @start. */
int wal_recover(struct wal *wal, enum wal_start start, struct wal_recovery *recovery, char *errmsg) MUST_USE;

#endif
