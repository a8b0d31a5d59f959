/* The files that count: their slots, which entries may be in them, and when they no longer count. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_internal.h"

void wal_path(const struct wal *wal, const char *kind, uint64_t sequence, char path[ENV_PATH_MAX])
{
    int n = snprintf(path, ENV_PATH_MAX, "%s/%s-%016llx.log", wal->dir, kind, (unsigned long long)sequence);
    assert(n > 0 && n < ENV_PATH_MAX);
    (void)n;
}

void wal_file_path(const struct wal *wal, const struct wal_file *file, char path[ENV_PATH_MAX])
{
    wal_path(wal, file->is_pack ? "pack" : "wal", file->sequence, path);
}

uint64_t wal_next_sequence(struct wal *wal)
{
    wal->file_sequence_last += WAL_SEQUENCE_STEP;
    return wal->file_sequence_last;
}

void wal_file_end_early(struct wal *wal)
{
    wal->current->ends_early = true;
    wal->closed_off = false;
    env_timer_start(wal->env, &wal->closing_timer, WAL_CLOSING_DELAY_MS);
}

int wal_write_whole(const struct wal *wal, const char *path, void *data, size_t size, uint64_t copy_at)
{
    struct iovec iov = {data, size};
    struct env_file *file;
    int rv;

    rv = env_file_open(wal->env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_TRUNCATE, &file);
    if (rv != 0) {
        return rv;
    }
    rv = env_file_write(wal->env, file, &iov, 1, 0, ENV_SYNC_DATA);
    if (rv == 0 && copy_at > 0) {
        rv = env_file_write(wal->env, file, &iov, 1, copy_at, ENV_SYNC_DATA);
    }
    env_file_close(wal->env, file);
    if (rv != 0) {
        (void)env_path_unlink(wal->env, path); /* a part of it would look like damage */
    }
    return rv != 0 ? rv : env_dir_sync(wal->env, wal->dir);
}

struct wal_file *wal_file_new(uint64_t sequence, uint64_t size)
{
    struct wal_file *file = calloc(1, sizeof(*file));

    if (file != NULL) {
        file->slot = UINT32_MAX;
        file->sequence = sequence;
        file->size = size;
        file->end = WAL_BLOCK_SIZE;
    }
    return file;
}

void wal_file_set_salt(struct wal_file *file, uint64_t salt)
{
    file->salt = salt;
    file->seed = wal_record_seed(salt);
}

int wal_file_add(struct wal *wal, struct wal_file *file)
{
    while (wal->slot_free < wal->n_slots && wal->slots[wal->slot_free] != NULL) {
        wal->slot_free++;
    }
    return wal_file_add_at(wal, file, wal->slot_free);
}

int wal_file_add_at(struct wal *wal, struct wal_file *file, uint32_t slot)
{
    while (slot >= wal->n_slots) {
        uint32_t n = wal->n_slots == 0 ? 16 : wal->n_slots * 2;
        struct wal_file **slots = n > WAL_SLOTS_MAX ? NULL : realloc(wal->slots, n * sizeof(slots[0]));
        if (slots == NULL) {
            return ERR_NOMEM;
        }
        memset(slots + wal->n_slots, 0, (n - wal->n_slots) * sizeof(slots[0]));
        wal->slots = slots;
        wal->n_slots = n;
    }
    assert(wal->slots[slot] == NULL && file->slot == UINT32_MAX);
    wal->slots[slot] = file;
    file->slot = slot;
    wal->stats.files++;
    wal->stats.packs += file->is_pack;
    return 0;
}

void wal_file_remove(struct wal *wal, struct wal_file *file)
{
    assert(wal->slots[file->slot] == file && file->live_entries == 0 && file->pins == 0);
    wal->slots[file->slot] = NULL;
    wal->stats.files--;
    wal->stats.packs -= file->is_pack;
    wal->account.dead_bytes -= file->dead_bytes;
    wal->account.packable_bytes -= file->packable_bytes;
    wal->account.unsampled_bytes -= file->unsampled_bytes;
    wal->slot_free = file->slot < wal->slot_free ? file->slot : wal->slot_free;
    file->slot = UINT32_MAX;
}

void wal_file_free(struct wal *wal, struct wal_file *file)
{
    if (file->file != NULL) {
        env_file_close(wal->env, file->file);
    }
    free(file->ranges);
    wal_toc_close(&file->toc);
    free(file);
}

int wal_file_note(struct wal_file *file, struct wal_group *g, uint64_t index_min, uint64_t index_max)
{
    struct wal_range *range;

    if (g->range_file == file->sequence) {
        range = &file->ranges[g->range_slot];
        range->index_min = index_min < range->index_min ? index_min : range->index_min;
        range->index_max = index_max > range->index_max ? index_max : range->index_max;
        return 0;
    }
    if (file->n_ranges == file->ranges_capacity) {
        uint32_t capacity = file->ranges_capacity == 0 ? 16 : file->ranges_capacity * 2;
        struct wal_range *ranges = realloc(file->ranges, capacity * sizeof(ranges[0]));
        if (ranges == NULL) {
            return ERR_NOMEM;
        }
        file->ranges = ranges;
        file->ranges_capacity = capacity;
    }
    g->range_file = file->sequence;
    g->range_slot = file->n_ranges;
    file->ranges[file->n_ranges++] = (struct wal_range){g->group, index_min, index_max};
    return 0;
}

void wal_file_pack(struct wal *wal, struct wal_file *file)
{
    for (uint32_t i = 0; i < file->n_ranges; i++) {
        const struct wal_range *range = &file->ranges[i];
        struct wal_group *g = wal_group_find(wal, range->group);
        if (g != NULL) {
            wal_index_pack(&g->index, range->index_min, range->index_max);
        }
    }
    free(file->ranges);
    file->ranges = NULL;
    file->n_ranges = file->ranges_capacity = 0;
}

bool wal_file_stays_open(const struct wal *wal, const struct wal_file *file)
{
    uint32_t n_max = wal->params.tuning.open_files_max;

    if (file->is_pack) {
        return false;
    }
    return n_max == 0 || wal_file_number(file->sequence) + n_max > wal_file_number(wal->current->sequence);
}

int wal_file_borrow(const struct wal *wal, const struct wal_file *file, struct env_file **out)
{
    char path[ENV_PATH_MAX];

    if (file->file != NULL) {
        *out = file->file;
        return 0;
    }
    wal_file_path(wal, file, path);
    int rv = env_file_open(wal->env, path, ENV_OPEN_READ, out);
    if (rv == ERR_BUSY || rv == ERR_NOMEM) {
        return ERR_NOMEM;
    }
    return rv == 0 ? 0 : ERR_IO;
}

void wal_file_return(const struct wal *wal, const struct wal_file *file, struct env_file *handle)
{
    if (handle != file->file) {
        env_file_close(wal->env, handle);
    }
}

int wal_file_read_blocks(const struct wal *wal, const struct wal_file *file, void *to, size_t size, uint64_t offset)
{
    char path[ENV_PATH_MAX];
    struct env_file *handle;
    size_t n = 0;

    wal_file_path(wal, file, path);
    int rv = env_file_open(wal->env, path, ENV_OPEN_READ | (wal->params.tuning.direct ? ENV_OPEN_DIRECT : 0), &handle);
    if (rv == 0) {
        rv = env_file_read(wal->env, handle, to, size, offset, &n);
        env_file_close(wal->env, handle);
    }
    return rv == 0 && n < size ? ERR_CORRUPT : rv;
}

void wal_file_unpin(struct wal *wal, struct wal_file *file)
{
    assert(file->pins > 0);
    if (--file->pins == 0 && file->state == WAL_FILE_DROPPED) {
        wal->reclaim_due = true;
    }
}

/* Queue a DROP record for @file, which has no live entry left. It has nothing else that matters, because the newest
 * state of every group is in the current file's checkpoint. The records that made its entries dead are already queued
 * or written, so they are in the log before this one. */
static void drop_start(struct wal *wal, struct wal_file *file)
{
    if (MUTANT(RECYCLE_BEFORE_DROP)) {
        file->state = WAL_FILE_DROPPED;
        wal->reclaim_due = true;
        return;
    }
    file->state = WAL_FILE_DROPPING;
    wal_enqueue_own(wal, WAL_OP_DROP, file->slot);
}

void wal_dropped(struct wal *wal, struct wal_file *file)
{
    assert(file->state == WAL_FILE_DROPPING && file->live_entries == 0);
    file->state = WAL_FILE_DROPPED;
    wal->reclaim_due = true;
    if (file->pins > 0 && MUTANT(RECYCLE_UNDER_READER)) {
        (void)env_file_truncate(wal->env, file->file, 0);
    }
}

void wal_reclaim(struct wal *wal)
{
    wal->reclaim_due = false;
    wal->carry_due = true;
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        struct wal_file *file = wal->slots[s];
        if (file == NULL) {
            continue;
        }
        if (file->file != NULL && file->pins == 0 && !wal_file_stays_open(wal, file)) {
            env_file_close(wal->env, file->file);
            file->file = NULL;
        }
        if (file->is_filling) {
            continue;
        }
        if (file->state == WAL_FILE_SEALED && file->live_entries == 0 && !file->carrying && !wal->closing) {
            drop_start(wal, file);
        } else if (file->state == WAL_FILE_DROPPED && file->pins == 0) {
            wal_file_remove(wal, file);
            wal_retire(wal, file);
        } else if (file->state == WAL_FILE_SEALED && !wal->closing) {
            wal_file_pack(wal, file);
            wal_toc_save(wal, file);
        }
    }
    wal_sample_step(wal);
}
