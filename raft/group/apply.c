/* Gives committed entries to the state machine, in order and each once. They come from memory, or are read ahead from
 * disk. The work per turn is limited. */
#include "proto/base/mutant.h"
#include "proto/base/prefetch.h"
#include "raft/group/internal.h"
#include "raft/wal/wal.h"

#include <stdlib.h>

#define PREFETCH_ENTRIES 16

void apply_drop(struct group *g)
{
    for (uint32_t i = g->ahead_at; i < g->ahead_n; i++) {
        entry_release(g->ahead[i]);
    }
    free(g->ahead);
    g->ahead = NULL;
    g->ahead_n = 0;
    g->ahead_at = 0;
}

static void on_read(struct group_io *io, int status)
{
    struct group *g = io->group;

    assert(g->apply_reading);
    g->apply_reading = false;
    if (g->state != GROUP_OPEN) {
        return;
    }
    if (core_installing(g->core) || io->read.first != g->applied + 1) {
        group_dirty(g); /* a snapshot has replaced the log meanwhile */
        return;
    }
    if (status == ERR_CORRUPT) {
        group_suspect(g, &io->read);
    }
    if (status == ERR_NOMEM || status == ERR_BUSY || status == ERR_CORRUPT) {
        wheel_file(g, g->host->now_ms + GROUP_TICK_MS); /* group_timer() marks it dirty, so it is tried again */
        return;
    }
    if (status != 0) {
        group_fail(g, status == ERR_NOT_FOUND ? ERR_CORRUPT : status, "a committed entry cannot be read back");
        return;
    }
    apply_drop(g);
    g->ahead = io->read.entries;
    g->ahead_n = io->read.n;
    io->read.entries = NULL;
    io->read.n = 0;
    group_dirty(g);
}

static void read_ahead(struct group *g, uint64_t first, uint64_t commit)
{
    uint64_t n = commit - first + 1;

    if (g->apply_reading) {
        return;
    }
    if (io_start(g, first, n > WAL_READ_ENTRIES_MAX ? WAL_READ_ENTRIES_MAX : (uint32_t)n, on_read, NULL) == NULL) {
        wheel_file(g, g->host->now_ms + GROUP_TICK_MS);
        return;
    }
    g->apply_reading = true;
}

/* The next entry, with a reference for the caller. NULL: it is being read. */
static struct entry *next_entry(struct group *g, uint64_t index, uint64_t commit)
{
    struct entry *entry;

    if (g->ahead_at < g->ahead_n) {
        entry = g->ahead[g->ahead_at++];
        if (g->ahead_at == g->ahead_n) {
            apply_drop(g);
        }
        return entry;
    }
    entry = wal_cached(g->wal, index);
    if (entry == NULL) {
        read_ahead(g, index, commit);
        return NULL;
    }
    return entry_acquire(entry);
}

void group_apply_took(struct group *g, size_t bytes)
{
    g->apply_bytes += bytes;
}

/* The entries have left the CPU's cache while they were replicated. Waiting for many at once takes little longer. */
static void prefetch_entries(const struct group *g, uint64_t commit)
{
    const struct entry *entries[PREFETCH_ENTRIES];
    uint32_t n = 0;

    for (; n < PREFETCH_ENTRIES && g->applied + n < commit; n++) {
        entries[n] = wal_cached(g->wal, g->applied + n + 1);
        if (entries[n] == NULL) {
            break;
        }
        prefetch(entries[n], sizeof *entries[n] + PREFETCH_LINE_BYTES - 1);
    }
    for (uint32_t i = 0; i < n; i++) {
        prefetch(entries[i]->data, (size_t)2 * PREFETCH_LINE_BYTES);
    }
}

bool group_apply(struct group *g, uint32_t *budget)
{
    uint64_t commit = core_commit(g->core);
    uint32_t n = 0;

    if (snapshots_hold_state(g) || core_installing(g->core)) {
        return true; /* snapshots_turn() or install_check() goes on */
    }
    g->apply_bytes = 0;
    while (g->applied < commit && g->fail_err == 0) {
        bool read_before = g->ahead_n > 0;
        struct entry *entry;
        if (*budget == 0 || n == GROUP_APPLY_ENTRIES || g->apply_bytes > GROUP_APPLY_BYTES) {
            return false;
        }
        if (snapshots_are_overdue(g)) {
            break; /* snapshots_turn() takes one, now or when the applied entries are stored */
        }
        if (n % PREFETCH_ENTRIES == 0) {
            prefetch_entries(g, commit);
        }
        entry = next_entry(g, g->applied + 1, commit);
        if (entry == NULL) {
            break;
        }
        if (entry->group != g->id || entry->index != g->applied + 1) {
            entry_release(entry);
            group_fail(g, ERR_CORRUPT, "the log has another entry at the index of a committed one");
            break;
        }
        if (entry->index <= g->extracts.now.index && entry->term > g->extracts.now.term) {
            entry_release(entry); /* a majority was lost, and an operator has let the rest go on */
            group_damaged(g, "the compacted records are of entries that the log has lost");
            break;
        }
        if (!(read_before && g->ahead_n == 0 && entry->kind != ENTRY_BARRIER && MUTANT(APPLY_SKIPS_AFTER_READ))) {
            g->ops->apply(g->data, entry, proposal_of(g, entry));
        }
        if (g->fail_err == 0) {
            g->applied++;
            wal_cache_applied(g->wal, g->applied, g->leading);
            g->snapshots.log_bytes += entry_log_bytes(entry->length);
            g->applied_bytes += entry_log_bytes(entry->length);
            g->host->applied_bytes += entry_log_bytes(entry->length);
            g->host->copies.load_bytes += entry->kind == ENTRY_CHANGE || g->wakeful ? 0 : entry->length;
            g->host->stats.entries_applied++;
            proposals_applied(g, entry);
        }
        g->apply_bytes += entry->length;
        n++;
        (*budget)--;
        entry_release(entry);
    }
    return true;
}
