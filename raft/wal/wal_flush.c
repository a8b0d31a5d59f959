/* Flushes: one write and one sync for all groups. Decides when the queue is flushed, and completes the writes. */
#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/env/env_write_failed.h"
#include "raft/wal/wal_encode.h"

/* Sync again through another handle, because a handle that has failed stays failed (env.h). Only for
 * MUTANT(RETRY_FSYNC). */
static bool sync_again(struct wal_flush *flush)
{
    struct env *env = flush->wal->env;
    char path[ENV_PATH_MAX];
    struct env_file *file;

    wal_path(flush->wal, "wal", flush->file->sequence, path);
    if (env_file_open(env, path, ENV_OPEN_READ | ENV_OPEN_WRITE, &file) != 0) {
        return false;
    }
    env_file_close(env, flush->file->file);
    flush->file->file = file;
    return env_file_sync(env, file) == 0;
}

static void flush_run(struct env_work *work)
{
    struct wal_flush *flush = container_of(work, struct wal_flush, work);
    struct env *env = flush->wal->env;
    bool skips_sync = MUTANT(ACK_BEFORE_FSYNC) || (flush->wal->pace.shares_round && MUTANT(FLUSH_TRUSTS_OTHER_SYNC));
    enum env_sync sync = skips_sync ? ENV_SYNC_NONE : ENV_SYNC_DATA;
    int rv = wal_direct_open(flush->wal)
                 ? wal_direct_write(flush->wal, sync)
                 : env_file_write(env, flush->file->file, flush->iov, flush->n_iov, flush->offset, sync);

    /* I7: a failed write or sync is final and never retried, because fsync may wrongly succeed the second time
     * (ATC'20). */
    if (rv != 0 && !(MUTANT(RETRY_FSYNC) && sync_again(flush))) {
        char path[ENV_PATH_MAX];
        wal_path(flush->wal, "wal", flush->file->sequence, path);
        env_write_failed(env, path, rv);
    }
}

static void flush_account(struct wal *wal)
{
    struct wal_flush *flush = &wal->flush;
    uint64_t now = env_now_ns(wal->env);
    uint64_t took = now - flush->started_ns;

    wal->flush_ns_average = (wal->flush_ns_average * 7 + took) / 8;
    wal->flushed_last_ns = now;
    wal_reread_note_flush(wal, took);
    wal_spare_note_flush(wal, took);
    wal->stats.flushes++;
    wal->stats.flush_bytes += flush->size;
    wal->stats.flush_ns += took;
    latency_add(&wal->stats.flush_latency, took);
    wal->stats.records += flush->n_records;
    wal->stats.zero_bytes += flush->zero_bytes;
    flush->zero_bytes = 0;
    wal_pace_ended(wal, took);
}

/* The header and checkpoint of the next file are durable: it becomes the current file. */
static void switch_complete(struct wal *wal)
{
    if (wal->current != NULL) {
        assert(wal->current->synced_end == wal->current->end && wal->current->sequence < wal->flush.file->sequence);
        wal->current->state = WAL_FILE_SEALED;
        wal->current->closed_ms = env_now_ms(wal->env);
        wal->paging.files_unsaved++;
        wal_file_recount(wal, wal->current);
    }
    wal->current = wal->flush.file;
    wal->file_took_ns = env_now_ns(wal->env) - wal->switched_ns;
    wal->switched_ns += wal->file_took_ns;
    wal->reclaim_due = true;
    wal_prepare_next(wal);
}

/* The group is stored outside this stack frame, because in a simulation the program may end inside @done. */
static void write_complete(struct wal *wal, struct wal_write *write)
{
    if (write->n_entries > 0 && wal_write_impl(write)->op != WAL_OP_COPY) {
        assert(write->group->n_unsynced >= write->n_entries);
        write->group->n_unsynced -= write->n_entries;
    }
    wal->completing_group = write->group;
    write->done(write);
    if (wal->completing_group != NULL) {
        wal_group_unref(wal->completing_group);
        wal->completing_group = NULL;
    }
}

/* Must happen before anything else is encoded: the next file's checkpoint must not list dropped files. */
static void drops_complete(struct wal *wal, struct list *done)
{
    list_for_each(node, done)
    {
        const struct wal_write_impl *impl = wal_write_impl(list_entry(node, struct wal_write, link));
        if (impl->op == WAL_OP_DROP) {
            wal_dropped(wal, wal->slots[impl->value]);
        }
    }
}

static void flush_complete(struct wal *wal)
{
    struct wal_flush *flush = &wal->flush;
    struct list *node;

    assert(flush->running && flush->offset + flush->size == flush->file->end);
    flush_account(wal);
    flush->file->synced_end = flush->file->end;
    flush->running = false;
    wal->witness.flush = flush->file->last.sequence;
    atomic_store_explicit(&wal->proven_flush, wal->witness.flush - !MUTANT(LAST_FLUSH_PROMISED), memory_order_relaxed);
    if (flush->is_switch) {
        switch_complete(wal);
    }
    assert(list_empty(&wal->completing));
    list_splice_back(&wal->completing, &flush->done);
    drops_complete(wal, &wal->completing);
    /* If much was queued during the flush, start the next one before the completions run, so that disk and CPU work at
     * the same time. If little was queued, wait for the writes that the completions add. */
    if (wal->queue_bytes >= WAL_OVERLAP_MIN) {
        wal_flush_start(wal, false);
    }
    while ((node = list_pop_front(&wal->completing)) != NULL) {
        write_complete(wal, list_entry(node, struct wal_write, link));
    }
    wal_cache_evict(wal);
    if (!wal->closed_off && !timer_active(&wal->closing_timer)) {
        env_timer_start(wal->env, &wal->closing_timer, WAL_CLOSING_DELAY_MS);
    }
}

static void flush_done(struct env_work *work)
{
    struct wal *wal = container_of(work, struct wal_flush, work)->wal;

    wal->jobs--;
    flush_complete(wal);
    /* Start now, so that the disk does not wait for the rest of this turn. */
    wal_flush_start(wal, true);
    env_wake(wal->env);
}

static void flush_submit(struct wal *wal, bool may_inline)
{
    struct wal_flush *flush = &wal->flush;

    /* I6: all earlier flushes are synced, and none of their blocks is written again. */
    assert(!flush->running && flush->offset == flush->file->synced_end);
    flush->running = true;
    flush->started_ns = env_now_ns(wal->env);
    wal_pace_begun(wal);
    if (may_inline) {
        wal->stats.inline_flushes++;
        flush_run(&flush->work);
        flush_complete(wal);
        return;
    }
    flush->work.run = flush_run;
    flush->work.done = flush_done;
    wal->jobs++;
    env_work(wal->env, ENV_QUEUE_WRITER, &flush->work);
}

static void switch_start(struct wal *wal)
{
    struct wal_file *next = wal->next;

    if (next == NULL) {
        wal->waiting_ms = wal->stalled ? wal->waiting_ms : env_now_ms(wal->env);
        wal->stalled = true;
        wal_prepare_next(wal);
        return;
    }
    wal->stalled = false;
    if (wal_file_add(wal, next) != 0 || wal_encode_begin(wal, next, wal->chain.sequence + 1, wal->chain) != 0) {
        wal_fatal_nomem(wal);
    }
    wal->next = NULL;
    wal->closed_off = false;
    flush_submit(wal, false);
}

/* Whether the queue should go to the next file, because the current one has too little room left. The cleaner's copies
 * fill it to its end, or a move could lose space. */
static bool too_little_room(const struct wal *wal, uint64_t room)
{
    uint64_t tail = wal->n_copies > 0 ? 0 : wal_tail_bytes(wal->current->size);

    return room < WAL_BLOCK_SIZE || (room < tail && wal->queue_bytes + WAL_BLOCK_SIZE > room);
}

/* I8: if no other file can follow the current one, its end is kept for the fresh files of the next few starts. */
static uint64_t kept_for_starts(const struct wal *wal)
{
    if (wal->next != NULL || wal->n_ready > 0 || wal->disk_free >= wal->params.file_size_bytes) {
        return 0;
    }
    return MIN(wal_end_for_starts(wal), wal->current->size / 2);
}

/* The size of a flush that ends with the first DROP record of the queue. 0: there is none within @room bytes. */
static uint64_t bytes_to_drop(const struct wal *wal, uint64_t room)
{
    uint64_t bytes = sizeof(struct wal_disk_flush) + sizeof(struct wal_disk_groups);

    list_for_each (node, &wal->queue) {
        struct wal_write *write = list_entry(node, struct wal_write, link);

        bytes += wal_record_size(sizeof(struct wal_disk_state)) + sizeof(struct wal_disk_group);
        for (uint32_t i = wal_write_impl(write)->cursor; i < write->n_entries; i++) {
            bytes += wal_entry_size(write->entries[i]->length);
        }
        if (bytes > room || MUTANT(DROP_WAITS_FOR_FILE)) {
            break;
        }
        if (wal_write_impl(write)->op == WAL_OP_DROP) {
            return wal_round_up(bytes, WAL_BLOCK_SIZE);
        }
    }
    return 0;
}

static void flush_next(struct wal *wal, uint16_t flags, bool may_inline)
{
    struct wal_file *file = wal->current;
    uint64_t kept = kept_for_starts(wal) / WAL_BLOCK_SIZE * WAL_BLOCK_SIZE;
    uint64_t room = file->size > file->end + kept ? file->size - file->end - kept : 0;
    uint64_t limit = kept > 0 ? room / 2 : room; /* a start also copies the last flush */
    bool is_at_end = kept > 0 && too_little_room(wal, room);
    uint64_t drop_bytes = is_at_end ? bytes_to_drop(wal, file->size - MIN(file->size, file->end)) : 0;
    bool fresh = file->end == file->fresh_end;
    struct wal_plan plan;

    if (drop_bytes > 0) {
        room = limit = drop_bytes; /* also from the kept end: this frees the file that the rest waits for */
    } else if ((!fresh && too_little_room(wal, room)) || ((file->ends_early || wal_is_purged(wal, file->sequence)) && wal->next != NULL)) {
        switch_start(wal);
        return;
    }
    if (wal_plan(wal, &plan, MIN(limit, WAL_FLUSH_BYTES_MAX)) != 0) {
        wal_fatal_nomem(wal);
    }
    if (plan.bytes > room && !fresh) {
        switch_start(wal);
        return;
    }
    wal_encode_flush(wal, &plan, flags);
    if (file->end > file->size) { /* it grows for a single entry that is larger than the file */
        wal->stats.bytes_total += file->end - file->size;
        file->size = file->end;
    }
    wal->closed_off = (flags & WAL_FLUSH_CLOSING) != 0;
    flush_submit(wal, may_inline && wal_pace_inline_pays(wal, plan.heads));
}

void wal_flush_start(struct wal *wal, bool may_inline)
{
    if (wal->flush.running || wal->n_eager == 0 || !wal_pace_admits(wal)) {
        return;
    }
    flush_next(wal, 0, may_inline);
}

/* The closing flush, written when the log becomes idle. It proves that the flush before it was complete, and includes
 * the records that nobody waits for. */
void wal_flush_close_off(struct wal *wal)
{
    if (wal->flush.running || (wal->closed_off && list_empty(&wal->queue))) {
        return;
    }
    flush_next(wal, list_empty(&wal->queue) ? WAL_FLUSH_CLOSING : 0, false);
}

/* Nothing in the queue was acknowledged (I1), so the next start finds what a crash would have left. The log must be
 * freed in this turn: a later flush would store writes that depend on the discarded ones. */
void wal_flush_discard(struct wal *wal)
{
    struct list *node;

    assert(wal->closing);
    assert(!wal->flush.running);
    log_event(wal->env->logger, LOG_WARN, "wal_closed_without_flush", "shard=%u unacknowledged_writes=%u",
              wal->params.shard, (unsigned)wal->n_eager);
    while ((node = list_pop_front(&wal->queue)) != NULL) {
        write_complete(wal, list_entry(node, struct wal_write, link));
    }
    wal->queue_bytes = 0;
    wal->n_eager = 0;
}

void wal_closing_fire(struct timer *timer)
{
    struct wal *wal = container_of(timer, struct wal, closing_timer);
    uint64_t idle_ns = env_now_ns(wal->env) - wal->flushed_last_ns;

    if (wal->closed_off && list_empty(&wal->queue)) {
        return;
    }
    if (wal->flush.running || wal->stalled || wal->n_eager > 0 || idle_ns < WAL_CLOSING_DELAY_MS * 1000000ull / 2) {
        env_timer_start(wal->env, timer, WAL_CLOSING_DELAY_MS);
        return;
    }
    wal_flush_close_off(wal);
}

uint64_t wal_flush_ms(const struct wal *wal)
{
    if (wal->stalled && wal->preparing && !MUTANT(WAIT_FOR_FILE_UNNOTICED)) {
        return env_now_ms(wal->env) - wal->waiting_ms;
    }
    return wal->flush.running ? (env_now_ns(wal->env) - wal->flush.started_ns) / 1000000 : 0;
}

uint64_t wal_flush_totals(const struct wal *wal, uint64_t *ns)
{
    *ns = wal->stats.flush_ns;
    return wal->stats.flushes;
}

uint64_t wal_proven_flush(const struct wal *wal)
{
    return atomic_load_explicit(&wal->proven_flush, memory_order_relaxed);
}
