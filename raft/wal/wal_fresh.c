/* Every recovery ends by writing a fresh file and syncing it. It has a checkpoint and a copy of the entries that may
 * not have been durable. */
#include "raft/wal/wal_fresh.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_encode.h"
#include "raft/wal/wal_recover.h"

struct tail_copy {
    struct recover *recover;
    struct buf *buf;
    const uint8_t *from; /* the flush in the image; @buf has the same bytes */
    int status;
};

/* Queue each live entry of the last flush as a COPY. */
static void copy_record(void *data, const struct wal_disk_record *record, const uint8_t *body, uint64_t position,
                        bool payload_ok)
{
    struct tail_copy *tail = data;
    struct wal *wal = tail->recover->wal;
    uint32_t slot = tail->recover->found[tail->recover->tail].file->slot;
    struct wal_group *g = wal_group_find(wal, record->group);
    const struct wal_item *item;
    struct wal_item from;
    struct entry *entry;
    struct entry header;
    uint8_t *at;

    if (!wal_kind_has_entry(record->kind) || g == NULL || entry_decode_header(body, &header) != 0 || tail->status != 0) {
        return;
    }
    item = wal_index_at(&g->index, header.index);
    if (item == NULL || item->file != slot || item->position != position) {
        return;
    }
    from = *item;
    assert(body > tail->from && (size_t)(body - tail->from) + record->length <= tail->buf->capacity);
    at = tail->buf->data + (body - tail->from);
    tail->status = entry_decode(at, tail->buf, at + ENTRY_HEADER_SIZE, &entry);
    if (tail->status == 0) {
        tail->status = wal_copy_start(g, &entry, &from, 1, NULL, NULL);
        entry_release(entry);
    }
}

static int queue_tail(struct recover *r)
{
    struct tail_copy tail = {.recover = r};
    struct found *f = &r->found[r->tail];
    struct wal_scan scan;
    int rv;

    if (r->tail_position == WAL_BLOCK_SIZE || MUTANT(LAST_FLUSH_DROPPED)) {
        return 0; /* a checkpoint: the fresh file has the same in its own */
    }
    assert(r->tail_position > WAL_BLOCK_SIZE && r->tail_position % WAL_BLOCK_SIZE == 0);
    rv = wal_recover_examine(r, f);
    if (rv != 0) {
        return rv;
    }
    wal_scan_init(&scan, &r->image, f->sequence, &f->identity);
    scan.at = r->tail_position;
    scan.chain = r->tail_prev;
    scan.chain_any = false;
    if (wal_scan_next(&scan) != WAL_SCAN_FLUSH) {
        return wal_recover_fail(r, ERR_IO, "the last flush reads differently now", f->sequence);
    }
    tail.from = wal_image_at(&r->image, scan.position, scan.header.length);
    tail.buf = buf_new(NULL, scan.header.length);
    if (tail.buf == NULL) {
        return ERR_NOMEM;
    }
    memcpy(tail.buf->data, tail.from, scan.header.length);
    wal_scan_records(&scan, false, copy_record, &tail);
    buf_release(tail.buf);
    return tail.status;
}

static int write_flush(struct wal *wal)
{
    struct wal_flush *flush = &wal->flush;
    struct list *node;
    int rv;

    assert(flush->file == wal->current && flush->offset + flush->size == wal->current->end);
    rv = env_file_write(wal->env, flush->file->file, flush->iov, flush->n_iov, flush->offset, ENV_SYNC_NONE);
    while ((node = list_pop_front(&flush->done)) != NULL) {
        struct wal_write *write = list_entry(node, struct wal_write, link);
        struct wal_group *g = write->group;
        write->done(write);
        wal_group_unref(g);
    }
    return rv;
}

/* Remove the files without live entries, and those that never counted. */
static void forget_empty(struct recover *r)
{
    for (size_t i = 0; i < r->n_found; i++) {
        struct found *f = &r->found[i];
        if (f->file != NULL && (f->file->live_entries == 0 || f->file->state == WAL_FILE_DROPPED)) {
            r->wal->stats.bytes_total -= f->file->size;
            wal_file_remove(r->wal, f->file);
            wal_file_free(r->wal, f->file);
            f->file = NULL;
        }
    }
}

/* Overwrite the file that an interrupted recovery has left, like a recycled file: the disk may have no other space. */
static int open_fresh(struct wal *wal, const char *path, struct wal_file *file)
{
    int rv = env_file_open(wal->env, path, ENV_OPEN_READ | ENV_OPEN_WRITE | ENV_OPEN_CREATE, &file->file);
    uint64_t size = 0;

    if (rv != 0) {
        return rv;
    }
    rv = env_file_size(wal->env, file->file, &size);
    rv = rv != 0 ? rv : env_file_allocate(wal->env, file->file, file->size, false);
    /* A failed allocation keeps what it got, which other logs may need for their start. */
    if (rv == ERR_NO_SPACE && env_file_truncate(wal->env, file->file, size) != 0) {
        log_event(wal->env->logger, LOG_WARN, "wal_leftover", "shard=%u name=%s", wal->params.shard, path);
    }
    if (rv != 0) {
        env_file_close(wal->env, file->file);
        file->file = NULL;
    }
    return rv;
}

/* A ready file, or the one that was prepared as the next. */
static bool is_unused(const struct recover *r, size_t i)
{
    return r->found[i].ready || (i > r->base && !r->found[i].is_pack && r->found[i].examined && !r->found[i].identity.known);
}

/* The bytes at the end of the last file that it can give up. */
static uint64_t rest_bytes(const struct recover *r)
{
    const struct found *f = r->n_found > 0 ? &r->found[r->tail] : NULL;
    uint64_t size;

    if (f == NULL || f->used_bytes == 0 || r->replay.damages > 0 || wal_recover_size(r, "wal", f->sequence, &size) != 0) {
        return 0;
    }
    return size - MIN(size, f->used_bytes);
}

/* The disk is full: use an unused file as the fresh one. False: there is none. */
static bool take_ready(struct recover *r, const char *path)
{
    struct wal *wal = r->wal;
    char from[ENV_PATH_MAX];

    for (size_t i = 0; i < r->n_found; i++) {
        struct found *f = &r->found[i];
        if (!is_unused(r, i) || f->taken) {
            continue;
        }
        /* Its old bytes get a sequence above the mark, so the round must begin again. */
        if (wal_is_purged(wal, f->sequence) && !MUTANT(PURGE_KEEPS_MARK) && wal_purge_forget(wal) != 0) {
            continue;
        }
        wal_path(wal, f->ready ? "ready" : "wal", f->sequence, from);
        f->taken = env_path_rename(wal->env, from, path) == 0;
        if (f->taken) {
            return true;
        }
    }
    return false;
}

/* Several starts on a full disk have used up those files. The last file gives up the space that it has not used, and
 * the fresh one is no larger than that. False: it is too little. */
static bool take_rest(struct recover *r)
{
    struct wal *wal = r->wal;
    uint64_t rest = rest_bytes(r);
    char path[ENV_PATH_MAX];
    struct env_file *file;
    int rv;

    if (rest < wal_start_bytes(wal) + wal->queue_bytes) {
        return false;
    }
    const struct found *f = &r->found[r->tail];
    wal_path(wal, "wal", f->sequence, path);
    if (env_file_open(wal->env, path, ENV_OPEN_WRITE, &file) != 0) {
        return false;
    }
    assert(f->used_bytes >= r->tail_position);
    rv = env_file_truncate(wal->env, file, f->used_bytes);
    rv = rv != 0 ? rv : env_file_sync(wal->env, file);
    env_file_close(wal->env, file);
    if (f->file != NULL) {
        wal->stats.bytes_total -= f->file->size - f->used_bytes;
        f->file->size = f->file->end = f->used_bytes;
    }
    wal->current->size = (rest - WAL_FILE_SIZE_MIN / 2) / WAL_BLOCK_SIZE * WAL_BLOCK_SIZE;
    return rv == 0;
}

/* The fresh file gets a part of the disk's free space, and leaves the rest to the other logs. */
static void take_free(struct wal *wal)
{
    uint64_t free_bytes;

    if (env_disk_free(wal->env, wal->dir, &free_bytes) != 0) {
        free_bytes = 0;
    }
    uint64_t size = MIN(free_bytes / 4, wal->current->size);
    wal->current->size = wal_round_up(MAX(size, wal_start_bytes(wal) + wal->queue_bytes), WAL_BLOCK_SIZE);
}

static int write_fresh(struct recover *r, struct wal_name prev, const char *path)
{
    struct wal *wal = r->wal;
    struct wal_file *file = wal->current;
    int rv;

    rv = open_fresh(wal, path, file);
    while (rv == ERR_NO_SPACE && take_ready(r, path)) {
        rv = open_fresh(wal, path, file);
    }
    if (rv == ERR_NO_SPACE && take_rest(r)) {
        rv = open_fresh(wal, path, file);
    }
    if (rv == ERR_NO_SPACE) {
        take_free(wal);
        rv = open_fresh(wal, path, file);
    }
    if (rv == 0) {
        rv = wal_encode_begin(wal, file, prev.sequence + 1, prev);
    }
    if (rv == 0) {
        rv = write_flush(wal);
    }
    while (rv == 0 && !list_empty(&wal->queue)) {
        struct wal_plan plan;
        rv = wal_plan(wal, &plan, WAL_FLUSH_BYTES_MAX);
        if (rv == 0) {
            wal_encode_flush(wal, &plan, 0);
            rv = write_flush(wal);
        }
    }
    if (rv == 0 && !MUTANT(RENAME_BEFORE_SYNC)) {
        rv = env_file_sync(wal->env, file->file);
    }
    return rv;
}

/* It follows the steps of write_fresh(). The copy of the last flush is at most as large as that flush. */
void wal_fresh_measure(struct recover *r)
{
    struct wal *wal = r->wal;
    uint64_t copy_bytes = r->tail_position > WAL_BLOCK_SIZE ? r->found[r->tail].used_bytes - r->tail_position : 0;
    uint64_t needed = wal_round_up(wal_start_bytes(wal) + copy_bytes, WAL_BLOCK_SIZE);
    char path[ENV_PATH_MAX];
    struct env_file *left;
    uint64_t own = 0;

    snprintf(path, sizeof(path), "%s/" RECOVERY_NAME, wal->dir);
    wal->start_needs.inode = env_file_open(wal->env, path, ENV_OPEN_READ, &left) != 0;
    if (!wal->start_needs.inode) {
        own = env_file_size(wal->env, left, &own) == 0 ? own : 0;
        env_file_close(wal->env, left);
    }
    for (size_t i = 0; i < r->n_found; i++) {
        uint64_t size;
        if (is_unused(r, i) && wal_recover_size(r, r->found[i].ready ? "ready" : "wal", r->found[i].sequence, &size) == 0) {
            own = MAX(own, size);
            wal->start_needs.inode = false;
        }
    }
    wal->start_needs.bytes = rest_bytes(r) >= needed ? 0 : needed - MIN(own, needed);
}

struct wal_start_needs wal_start_needs(const struct wal *wal)
{
    assert(wal->params.read_only);
    return wal->start_needs;
}

int wal_fresh_begin(struct recover *r, bool is_new)
{
    struct wal *wal = r->wal;
    struct wal_name prev = {0};
    char from[ENV_PATH_MAX];
    char to[ENV_PATH_MAX];
    int rv;

    assert(wal->current == NULL && list_empty(&wal->queue));
    if (!is_new) {
        prev = r->tail_prev;
        if (r->tail_position == 0 || (r->tail_position > WAL_BLOCK_SIZE && MUTANT(TRUST_PAGE_CACHE))) {
            prev = r->found[r->tail].file->last; /* nothing is written again */
            r->tail_position = WAL_BLOCK_SIZE;
        }
        /* The last old file now ends before the flush that is written again. */
        if (r->tail_position > WAL_BLOCK_SIZE) {
            r->found[r->tail].file->last = prev;
            wal_toc_cut(&r->found[r->tail].file->toc, r->tail_position);
        }
        rv = queue_tail(r);
        if (rv != 0) {
            return wal_recover_fail(r, rv, "copy the last flush", r->found[r->tail].sequence);
        }
        forget_empty(r);
    }
    wal->current = wal_file_new(wal_next_sequence(wal), wal_file_size_due(wal));
    if (wal->current == NULL || wal_file_add(wal, wal->current) != 0) {
        return wal_recover_fail(r, ERR_NOMEM, "begin a file", wal->file_sequence_last);
    }
    assert(r->n_found == 0 || r->found[r->n_found - 1].sequence < wal->current->sequence);
    wal->current->generation = env_random(wal->env);
    wal_file_set_salt(wal->current, wal_salt(&wal->uuid, wal->current->sequence, wal->current->generation));
    snprintf(from, sizeof(from), "%s/" RECOVERY_NAME, wal->dir);
    wal_path(wal, "wal", wal->current->sequence, to);
    rv = write_fresh(r, prev, from);
    if (rv == 0) {
        rv = env_path_rename(wal->env, from, to);
    }
    if (rv == 0 && !MUTANT(DIRECTORY_NOT_SYNCED)) {
        rv = env_dir_sync(wal->env, wal->dir);
    }
    if (rv != 0) {
        return wal_recover_fail(r, rv, "write a fresh file", wal->current->sequence);
    }
    /* No entry is left in the flush that the new checkpoint has cut off the old file. */
    assert(wal->n_copies == 0 && wal->n_eager == 0);
    wal->current->size = wal->current->end > wal->current->size ? wal->current->end : wal->current->size;
    wal->current->synced_end = wal->current->end;
    wal->stats.bytes_total += wal->current->size;
    return 0;
}

static bool side_counts(const struct recover *r, const struct side_file *side)
{
    const struct found *f = wal_recover_find(r, side->sequence);

    if (side->kind != SIDE_PAGES) {
        return side->kind == SIDE_TOC && f != NULL && f->file != NULL;
    }
    list_for_each (node, &r->wal->paging.files) {
        if (list_entry(node, struct wal_page_file, link)->sequence == side->sequence) {
            return true;
        }
    }
    return false;
}

/* Delete unfinished packs, and the tables of contents and parts of the index that do not count any more. */
static bool delete_sides(struct recover *r)
{
    char path[ENV_PATH_MAX];
    bool changed = false;

    for (size_t i = 0; i < r->n_sides; i++) {
        if (!side_counts(r, &r->sides[i])) {
            wal_path(r->wal, side_names[r->sides[i].kind], r->sides[i].sequence, path);
            changed = env_path_unlink(r->wal->env, path) == 0 || changed;
        }
    }
    snprintf(path, sizeof(path), "%s/" WAL_TOC_TEMPORARY, r->wal->dir);
    changed = env_path_unlink(r->wal->env, path) == 0 || changed;
    snprintf(path, sizeof(path), "%s/" WAL_INDEX_NAME ".tmp", r->wal->dir);
    return env_path_unlink(r->wal->env, path) == 0 || changed;
}

/* Files that do not count become ready files or are deleted. A failure here only costs disk space. */
void wal_fresh_tidy_up(struct recover *r)
{
    struct wal *wal = r->wal;
    char from[ENV_PATH_MAX];
    char to[ENV_PATH_MAX];
    bool changed = delete_sides(r);

    for (size_t i = 0; i < r->n_found; i++) {
        struct found *f = &r->found[i];
        struct env_file *file;
        uint64_t size = 0;
        if (f->file != NULL || f->taken) {
            continue;
        }
        /* I7: old files are given up only when the fresh one is durable. */
        assert(wal->current->synced_end == wal->current->end);
        const char *kind = f->is_pack ? "pack" : "wal";
        wal_path(wal, f->ready ? "ready" : kind, f->sequence, from);
        wal_path(wal, "ready", f->sequence, to);
        if (!f->is_pack && wal->n_ready < wal_ready_max(wal) && env_file_open(wal->env, from, ENV_OPEN_READ, &file) == 0) {
            if (!env_file_is_reusable(wal->env, file) || env_file_size(wal->env, file, &size) != 0) {
                size = 0;
            }
            env_file_close(wal->env, file);
        }
        if (size == wal->params.file_size_bytes &&
            (f->ready || env_path_rename(wal->env, from, to) == 0)) {
            assert(wal->n_ready < WAL_READY_FILES_MAX);
            wal->ready[wal->n_ready++] = f->sequence;
            wal->stats.bytes_total += size;
        } else if (env_path_unlink(wal->env, from) != 0) {
            log_event(wal->env->logger, LOG_WARN, "wal_leftover", "shard=%u name=%s", wal->params.shard, from);
        }
        changed = true;
    }
    if (changed && env_dir_sync(wal->env, wal->dir) != 0) {
        log_event(wal->env->logger, LOG_WARN, "wal_leftover", "shard=%u name=%s", wal->params.shard, wal->dir);
    }
}

int wal_fresh_open_files(struct recover *r)
{
    for (size_t i = 0; i < r->n_found; i++) {
        struct found *f = &r->found[i];
        char path[ENV_PATH_MAX];
        int rv;
        if (f->file == NULL || !wal_file_stays_open(r->wal, f->file)) {
            continue;
        }
        assert(f->file->state == WAL_FILE_SEALED && f->file->file == NULL);
        wal_path(r->wal, "wal", f->sequence, path);
        rv = env_file_open(r->wal->env, path, ENV_OPEN_READ, &f->file->file);
        if (rv != 0) {
            return wal_recover_fail(r, rv, "open", f->sequence);
        }
    }
    return 0;
}
