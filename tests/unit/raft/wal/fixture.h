/* A shard log on a simulated machine. Its disk survives crashes, time is virtual, and the machine can die at every
 * write. */
#ifndef CAIRN_TEST_WAL_FIXTURE_H
#define CAIRN_TEST_WAL_FIXTURE_H

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>

#include <cmocka.h>

#include "raft/wal/wal.h"
#include "raft/wal/wal_budget.h"
#include "raft/wal/wal_stats.h"
#include "tests/sim/world/world.h"

#define FX_DIR "/wal"
#define FX_ENTRIES_MAX 64
#define FX_RANDOM_TERM 1000 /* in this term, a group with FX_TEXT has random entries too */
#define FX_RANDOM 1024u /* the entries of a group with this bit do not shrink, ... */
#define FX_TEXT 2048u   /* ... and with this one to a quarter. All others shrink to almost nothing */
#define SIM_SECTOR 512u

struct fx {
    struct sim_world *world;
    struct sim_node *node;
    struct buf_pool *pool;
    struct wal_params params;
    struct wal *wal; /* NULL: not running */
    struct wal_recovery recovery;
    struct env_hook check; /* after each turn */
    uint64_t turns;
    int open_status;
    char errmsg[ERRMSG_SIZE];
    enum sim_end ended;
    bool closed;
    uint64_t completed; /* writes so far */
    bool packs;         /* the next start allows them */
    struct wal_budget budget;
    bool consumer;      /* for fx_read(), as in struct wal_read */
    bool read_ahead;
};

/* A write with its entries and its result. The fixture frees it with fx_write_free(). */
struct fx_write {
    struct wal_write write;
    struct entry *entries[FX_ENTRIES_MAX];
    bool done;
    uint64_t order; /* its position in the order of completion */
    struct fx *fx;
};

void fx_init(struct fx *fx, uint64_t seed);
void fx_free(struct fx *fx);
void fx_start(struct fx *fx); /* starts the machine and opens the log; the result is in fx->open_status */
void fx_open(struct fx *fx);  /* the same, and it must succeed */
/* Starts the machine, which dies at the @ops-th change of its disk, or some time later if the log opens before that. */
void fx_start_and_crash(struct fx *fx, uint64_t ops, enum sim_end how);
void fx_crash(struct fx *fx, enum sim_end how);
void fx_reopen(struct fx *fx);          /* power cut, boot, open */
void fx_close(struct fx *fx);           /* orderly */
void fx_settle(struct fx *fx);          /* a few virtual seconds */
bool fx_call(struct fx *fx, void (*fn)(struct fx *fx, void *arg), void *arg); /* on the loop; false: the machine died
                                                                                 in it */

/* The content of the entry (group, index, term): @size bytes that follow from these numbers. */
struct entry *fx_entry(struct fx *fx, uint64_t group, uint64_t index, uint64_t term, uint32_t size);
bool fx_entry_right(const struct entry *entry, uint64_t group, uint64_t index, uint64_t term);

struct fx_write *fx_write_new(struct fx *fx);
void fx_write_free(struct fx_write *w);          /* not while it is in the queue of a running log */
bool fx_wait(struct fx *fx, struct fx_write *w); /* false: the program ended first */

/* Each of these queues a write, waits until it is durable, and frees it. */
void fx_create(struct fx *fx, uint64_t group, uint64_t replica, bool founder);
void fx_append(struct fx *fx, uint64_t group, uint64_t first, uint32_t n, uint64_t term, uint32_t size);
void fx_hard_state(struct fx *fx, uint64_t group, uint64_t term, uint64_t vote);
void fx_delete(struct fx *fx, uint64_t group);
void fx_forget(struct fx *fx, uint64_t group);
void fx_install(struct fx *fx, uint64_t group, uint64_t next);
void fx_trim(struct fx *fx, uint64_t group, uint64_t index);
/* Queues only. */
struct fx_write *fx_append_start(struct fx *fx, uint64_t group, uint64_t first, uint32_t n, uint64_t term,
                                 uint32_t size);

struct wal_group_info fx_info(struct fx *fx, uint64_t group); /* .group 0: not there */
/* Reads from @first on and returns the status. Checks the entries against @term_of; NULL: against the terms in the
 * index. */
int fx_read(struct fx *fx, uint64_t group, uint64_t first, uint32_t n_max, uint32_t bytes_max, uint32_t *n);
void fx_assert_log(struct fx *fx, uint64_t group, uint64_t first, uint64_t last); /* exactly these, all readable */
struct wal_stats fx_stats(struct fx *fx);

/* The path of the log's newest file (0), second newest (1), and so on. False: there are not that many. */
bool fx_file(struct fx *fx, unsigned back, char *path);
bool fx_pack(struct fx *fx, unsigned i, char *path); /* the i-th newest pack */
bool fx_toc(struct fx *fx, unsigned i, char *path); /* the i-th table of contents */
void fx_spoil_tocs(struct fx *fx, uint64_t offset); /* flips a bit in each */
void fx_flip(struct fx *fx, const char *path, uint64_t offset);

#endif
