/* Opens the log: finds the files that count, replays them, and writes everything that may not be durable to a fresh
 * file, which is synced before anybody uses the data (I7).
 *
 * A crash at any point, followed by another recovery, gives the same result. Until the fresh file gets its final name,
 * the old files are not touched. From then on its checkpoint says which old files count, and up to which flush. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_recover.h"
#include "raft/env/env_uuid.h"

int wal_recover_fail(struct recover *r, int rv, const char *what, uint64_t sequence)
{
    snprintf(r->errmsg, ERRMSG_SIZE, "shard log %u: %s (file %llu): %s", r->wal->params.shard, what,
             (unsigned long long)sequence, err_text(rv));
    return rv;
}

/* ---- which files there are --------------------------------------------------------------------------------------- */

bool wal_parse_name(const char *name, const char *kind, uint64_t *sequence)
{
    size_t n = strlen(kind);
    char *end;

    if (strncmp(name, kind, n) != 0 || name[n] != '-' || strlen(name) != n + 1 + 16 + 4) {
        return false;
    }
    *sequence = strtoull(name + n + 1, &end, 16);
    return strcmp(end, ".log") == 0 && *sequence > 0 && *sequence <= WAL_SEQUENCE_MAX;
}

static void list_name(void *data, const char *name)
{
    struct recover *r = data;
    struct found f = {0};

    for (enum side_kind kind = 0; kind < SIDE_KINDS; kind++) {
        /* Without memory, the next start deletes it. */
        if (wal_parse_name(name, side_names[kind], &f.sequence) &&
            wal_grow((void **)&r->sides, r->n_sides, &r->sides_capacity, sizeof(r->sides[0]))) {
            r->sides[r->n_sides++] = (struct side_file){f.sequence, kind};
        }
    }
    f.ready = wal_parse_name(name, "ready", &f.sequence);
    f.is_pack = wal_parse_name(name, "pack", &f.sequence);
    if (!f.ready && !f.is_pack && !wal_parse_name(name, "wal", &f.sequence)) {
        return;
    }
    r->wal->had_packs |= f.is_pack;
    if (!wal_grow((void **)&r->found, r->n_found, &r->found_capacity, sizeof(r->found[0]))) {
        r->status = ERR_NOMEM;
        return;
    }
    r->found[r->n_found++] = f;
    if (f.sequence > r->wal->file_sequence_last) {
        r->wal->file_sequence_last = f.sequence;
    }
}

static int found_compare(const void *a, const void *b)
{
    const struct found *x = a;
    const struct found *y = b;

    if (x->sequence != y->sequence) {
        return x->sequence < y->sequence ? -1 : 1;
    }
    return (int)x->ready - (int)y->ready;
}

static int list_files(struct recover *r)
{
    struct wal *wal = r->wal;
    int rv;

    rv = env_dir_list(wal->env, wal->dir, list_name, r);
    if (rv == 0) {
        rv = r->status;
    }
    if (rv != 0) {
        return wal_recover_fail(r, rv, "list the directory", 0);
    }
    if (r->n_found > 1) {
        qsort(r->found, r->n_found, sizeof(r->found[0]), found_compare);
    }
    return 0;
}

/* Load the file into r->image and find out its identity. */
int wal_recover_examine(struct recover *r, struct found *f)
{
    char path[ENV_PATH_MAX];
    int rv;

    if (r->image_sequence == f->sequence) {
        return 0;
    }
    r->image_sequence = 0;
    wal_path(r->wal, f->is_pack ? "pack" : "wal", f->sequence, path);
    r->image.reads_little = f->is_pack;
    rv = wal_image_open(&r->image, r->wal->env, path, &r->recovery->bytes_read);
    if (rv != 0) {
        return wal_recover_fail(r, rv, "read", f->sequence);
    }
    r->image_sequence = f->sequence;
    if (!f->examined) {
        rv = wal_identify(&r->image, f->sequence, &f->identity);
        if (rv == ERR_VERSION) {
            return wal_recover_fail(r, rv, "start the cairnd that wrote it, or replace this node", f->sequence);
        }
        if (rv != 0) {
            return wal_recover_fail(r, rv, "read the header", f->sequence);
        }
        if (f->identity.header && f->identity.shard != r->wal->params.shard) {
            return wal_recover_fail(r, ERR_CORRUPT, "a file of another shard", f->sequence);
        }
        f->examined = true;
        r->wal->had_packs |= f->identity.allows_packs;
    }
    return 0;
}

void wal_recover_count(struct recover *r, struct found *f, struct wal_file *file, uint64_t salt)
{
    assert(!f->ready && file->sequence == f->sequence && r->wal->slots[file->slot] == file);
    f->file = file;
    file->state = WAL_FILE_SEALED;
    file->closed_ms = env_now_ms(r->wal->env);
    wal_file_set_salt(file, salt);
    r->wal->stats.bytes_total += file->size;
    r->recovery->files++;
}

static int count_file(struct recover *r, struct found *f, uint64_t size, uint64_t salt)
{
    struct wal_file *file = wal_file_new(f->sequence, size);

    if (file != NULL) {
        file->is_pack = f->is_pack;
    }
    if (file == NULL || wal_file_add(r->wal, file) != 0) {
        free(file);
        return ERR_NOMEM;
    }
    wal_recover_count(r, f, file, salt);
    r->wal->paging.files_unsaved++;
    return 0;
}

void wal_recover_unread(struct found *f)
{
    f->file->last = (struct wal_name){f->live->end_sequence, f->live->end_crc};
    f->file->damages = f->live->damages;
    f->file->end = f->file->size; /* it is never written again */
    f->file->synced_end = UINT64_MAX;
    f->file->has_toc = !f->is_pack;
}

/* ---- replay ------------------------------------------------------------------------------------------------------ */

/* The most entries that the files can hold; a state with more is garbage. The limit is generous, because files may have
 * grown. */
static uint64_t entries_max(const struct recover *r)
{
    uint64_t entry_bytes = r->wal->had_packs ? WAL_RECORD_ALIGN : WAL_ENTRY_OVERHEAD;

    return 4 * (r->n_found * r->image.size + r->wal->params.size_max_bytes) / entry_bytes;
}

/* Find the checkpoint at the start of a file, or its copy. False: both are damaged. */
static bool find_checkpoint(struct wal_scan *scan)
{
    enum wal_scan_result result = wal_scan_next(scan);

    if (result == WAL_SCAN_DAMAGED) {
        result = wal_scan_next(scan);
    }
    return result == WAL_SCAN_FLUSH && (scan->header.flags & WAL_FLUSH_CHECKPOINT);
}

/* Find the newest file with a complete checkpoint. ERR_NOT_FOUND: the log is new. */
static int find_base(struct recover *r)
{
    bool any = false;
    bool from_nothing = false;

    for (size_t i = r->n_found; i-- > 0;) {
        struct found *f = &r->found[i];
        struct wal_scan scan;
        int rv;
        any = any || !f->ready;
        if (f->ready || f->is_pack) {
            continue;
        }
        rv = wal_recover_examine(r, f);
        if (rv != 0) {
            return rv;
        }
        if (!f->identity.known) {
            continue;
        }
        from_nothing = f->identity.header && f->identity.prev.sequence == 0;
        if (from_nothing) {
            r->base = i;
        }
        wal_scan_init(&scan, &r->image, f->sequence, &f->identity);
        r->replay.entries_max = entries_max(r);
        if (find_checkpoint(&scan)) {
            r->base = i;
            wal_replay_checkpoint(&r->replay, &scan);
            return r->replay.status == 0 ? 0 : wal_recover_fail(r, r->replay.status, "read the checkpoint", f->sequence);
        }
    }
    if (from_nothing) {
        r->replay.uuid = r->found[r->base].identity.uuid;
        return 0; /* the very first file: its checkpoint was empty, so it does not matter if it is damaged */
    }
    if (any) {
        return wal_recover_fail(r, ERR_CORRUPT, "there are files, but not one with a readable checkpoint", 0);
    }
    return ERR_NOT_FOUND;
}

struct found *wal_recover_find(const struct recover *r, uint64_t sequence)
{
    struct found key = {.sequence = sequence};

    return r->n_found == 0 ? NULL : bsearch(&key, r->found, r->n_found, sizeof(key), found_compare);
}

static void scan_whole(struct recover *r, size_t i, struct wal_scan *scan)
{
    enum wal_scan_result result;

    assert(r->replay.file == r->found[i].file && r->image_sequence == r->found[i].sequence);
    while ((result = wal_scan_next(scan)) != WAL_SCAN_END && r->replay.status == 0) {
        if (result == WAL_SCAN_DAMAGED) {
            wal_replay_damage(&r->replay, scan);
            if (!r->replay.old && scan->proven) {
                r->tail = i;
                r->tail_position = 0;
            }
            continue;
        }
        if (!scan->checkpoint) { /* checkpoints were read already, or have nothing new */
            wal_replay_flush(&r->replay, scan);
        }
        if (!r->replay.old) {
            r->tail = i;
            r->tail_position = scan->position;
            r->tail_prev = (struct wal_name){scan->header.prev_sequence, scan->header.prev_crc};
        }
    }
    r->found[i].used_bytes = scan->at;
    r->recovery->torn_bytes += scan->torn_bytes;
    r->recovery->stale_records += scan->stale;
    r->found[i].file->last = scan->end_known ? scan->end : scan->chain;
    r->found[i].file->end = r->found[i].file->size; /* it is never written again */
    r->found[i].file->synced_end = r->found[i].file->size;
}

int wal_recover_size(const struct recover *r, const char *kind, uint64_t sequence, uint64_t *size)
{
    struct env *env = r->wal->env;
    struct env_file *file;
    char path[ENV_PATH_MAX];
    int rv;

    wal_path(r->wal, kind, sequence, path);
    rv = env_file_open(env, path, ENV_OPEN_READ, &file);
    if (rv == 0) {
        rv = env_file_size(env, file, size);
        env_file_close(env, file);
    }
    return rv;
}

/* Replay an older file by its table of contents. False: the file itself has to be read. */
static bool replay_toc(struct recover *r, struct found *f, const struct wal_disk_live *live)
{
    struct wal_toc_view toc;
    char path[ENV_PATH_MAX];
    uint64_t size;

    wal_path(r->wal, "toc", f->sequence, path);
    if (live->damages > 0 || wal_image_open(&r->toc, r->wal->env, path, &r->recovery->bytes_read) != 0) {
        return false;
    }
    if (wal_toc_check(&r->toc, &toc) != 0) {
        if (!r->wal->params.read_only) { /* an older program may have left it unfinished: see wal_fsck.c */
            (void)env_path_unlink(r->wal->env, path);
        }
        return false;
    }
    if (toc.header.end_sequence != live->end_sequence || toc.header.end_crc != live->end_crc ||
        wal_recover_size(r, "wal", f->sequence, &size) != 0 || size != toc.header.size ||
        count_file(r, f, size, toc.header.salt) != 0) {
        return false;
    }
    r->replay.file = f->file;
    wal_replay_toc(&r->replay, &toc);
    wal_file_pack(r->wal, f->file);
    wal_recover_unread(f);
    f->file->scattered = toc.header.scattered != 0;
    return true;
}

/* The index of a large log does not fit into memory. But the room for the fresh files of all logs comes first. */
static void place_pages(struct recover *r, uint64_t sequence)
{
    struct wal *wal = r->wal;
    uint64_t free_bytes;

    if (r->start == WAL_START_IN_MEMORY || r->replay.status != 0 || !wal_place_is_due(wal, sequence) ||
        env_disk_free(wal->env, wal->dir, &free_bytes) != 0 ||
        free_bytes / wal->params.budget->n_logs <
            2 * (wal->params.file_size_bytes + (uint64_t)wal->paging.n_unplaced * WAL_PACKED_PAGE_MAX)) {
        return;
    }
    if (!r->recovery->by_index) {
        wal_save_delete(wal); /* it may name a file of pages with this sequence */
    }
    wal_place_now(wal, sequence);
}

/* Replay a pack by its last flush. False: that is damaged, so the runs themselves have to be read. */
static bool replay_contents(struct recover *r, struct found *f)
{
    struct wal_scan scan;

    wal_scan_init(&scan, &r->image, f->sequence, &f->identity);
    scan.is_pack = true;
    scan.chain_any = true;
    scan.at = f->identity.pack.contents_position;
    scan.end_known = true;
    scan.end = (struct wal_name){f->live->end_sequence, f->live->end_crc};
    if (!f->identity.header || scan.at % WAL_BLOCK_SIZE != 0 || wal_scan_next(&scan) != WAL_SCAN_FLUSH ||
        scan.header.crc != f->live->end_crc) {
        return false;
    }
    wal_replay_flush(&r->replay, &scan);
    return true;
}

static int read_old(struct recover *r, size_t i)
{
    struct found *f = &r->found[i];
    const struct wal_disk_live *live = f->live;
    struct wal_scan scan;
    int rv = wal_recover_examine(r, f);

    if (rv == 0) {
        rv = count_file(r, f, r->image.size, f->identity.salt);
    }
    if (rv != 0) {
        return rv;
    }
    r->replay.file = f->file;
    r->replay.damages = 0;
    if (!f->is_pack || !replay_contents(r, f)) {
        r->image.reads_little = false;
        wal_scan_init(&scan, &r->image, f->sequence, &f->identity);
        scan.is_pack = f->is_pack;
        scan.end_known = !f->is_pack || live->end_sequence > 0;
        /* Damage to the contents of a pack loses nothing. */
        scan.end = (struct wal_name){live->end_sequence - (f->is_pack ? 1 : 0), live->end_crc};
        scan_whole(r, i, &scan);
    }
    if (f->is_pack) {
        f->file->scattered = f->identity.pack.scattered != 0;
        f->file->end = f->file->synced_end = f->file->size;
    }
    if (f->is_pack && live->end_sequence > 0) {
        f->file->last = (struct wal_name){live->end_sequence, live->end_crc};
    }
    f->file->new_damage = r->replay.damages > live->damages;
    f->file->damages = r->replay.damages > live->damages ? r->replay.damages : live->damages;
    wal_file_pack(r->wal, f->file);
    return 0;
}

/* Replay the packs and the listed log files in [begin, end), oldest first, unless the saved index has them. Only the
 * positions of entries matter in them. */
static int replay_old(struct recover *r, size_t begin, size_t end)
{
    int rv = 0;

    r->replay.old = true;
    for (size_t i = begin; i < end && rv == 0; i++) {
        struct found *f = &r->found[i];
        if (f->live == NULL || f->file != NULL || (!f->is_pack && f->sequence < r->indexed_end)) {
            continue;
        }
        if (i < r->base) {
            place_pages(r, f->sequence);
        }
        if (f->is_pack || !replay_toc(r, f, f->live)) {
            rv = read_old(r, i);
        }
    }
    return rv;
}

/* A pack counts as soon as it has its name. If it was dropped and only its deletion is missing, all its entries are dead
 * or have a later copy. */
static int list_live(struct recover *r)
{
    for (uint32_t k = 0; k < r->replay.n_live; k++) {
        struct found *f = wal_recover_find(r, r->replay.live[k].sequence);
        if (f != NULL) {
            f->live = &r->replay.live[k];
        }
    }
    for (struct found *f = r->found; f < r->found + r->n_found; f++) {
        if (!f->is_pack || f->live != NULL || MUTANT(NEW_PACK_FORGOTTEN)) {
            continue;
        }
        int rv = wal_recover_examine(r, f);
        if (rv != 0) {
            return rv;
        }
        f->unlisted = (struct wal_disk_live){
            .sequence = f->sequence, .end_sequence = f->identity.pack.end_sequence, .end_crc = f->identity.pack.end_crc};
        f->live = &f->unlisted;
    }
    return 0;
}

/* The next file after @i that was in use, or n_found. */
static int next_begun(struct recover *r, size_t i, size_t *next)
{
    int rv;

    for (*next = i + 1; *next < r->n_found; (*next)++) {
        if (r->found[*next].ready || r->found[*next].is_pack) {
            continue;
        }
        rv = r->found[*next].examined ? 0 : wal_recover_examine(r, &r->found[*next]);
        if (rv != 0 || r->found[*next].identity.known) {
            return rv;
        }
    }
    return 0;
}

/* Replay the file of the checkpoint and the newer ones. Usually there is only one file. There are more if the newest
 * file's checkpoint is torn (the file was just being started) or corrupt. */
static int replay_new(struct recover *r)
{
    struct wal_name chain = {0};
    size_t next;
    int rv;

    r->replay.old = false;
    for (size_t i = r->base; i < r->n_found; i = next) {
        struct found *f = &r->found[i];
        struct wal_scan scan;
        rv = next_begun(r, i, &next);
        if (rv == 0) {
            rv = wal_recover_examine(r, f);
        }
        if (rv == 0) {
            rv = count_file(r, f, r->image.size, f->identity.salt);
        }
        if (rv != 0) {
            return rv;
        }
        r->replay.file = f->file;
        r->replay.damages = 0;
        wal_scan_init(&scan, &r->image, f->sequence, &f->identity);
        if (next < r->n_found && r->found[next].identity.prev.sequence > 0) {
            scan.end_known = true;
            scan.end = r->found[next].identity.prev;
        }
        if (i > r->base && (scan.chain.sequence != chain.sequence || scan.chain.crc != chain.crc)) {
            wal_replay_file_lost(&r->replay); /* a file between the two is missing */
        }
        scan_whole(r, i, &scan);
        chain = f->file->last;
        f->file->damages = r->replay.damages;
    }
    return r->replay.status;
}

static bool dropped(const struct recover *r, uint64_t sequence)
{
    for (size_t i = 0; i < r->replay.dropped.n; i++) {
        if (r->replay.dropped.items[i] == sequence) {
            return true;
        }
    }
    return false;
}

static const struct wal_file *newest_file(const struct recover *r)
{
    const struct wal_file *newest = r->found[r->base].file;

    for (size_t i = r->base; i < r->n_found; i++) {
        newest = r->found[i].file != NULL && !r->found[i].is_pack ? r->found[i].file : newest;
    }
    return newest;
}

/* No checkpoint lists the newest file. But a file gets its table of contents only when the next one is durable, and
 * a pack ranks before a file that was durable. */
static bool end_is_lost(const struct recover *r)
{
    const struct wal_file *newest = newest_file(r);

    for (size_t i = 0; i < r->n_sides; i++) {
        if (r->sides[i].kind == SIDE_TOC && r->sides[i].sequence >= newest->sequence) {
            return true;
        }
    }
    for (size_t i = r->base; i < r->n_found; i++) {
        if (r->found[i].is_pack && r->found[i].sequence > newest->sequence) {
            return true;
        }
    }
    return wal_witness_saw_more(r->wal, &r->replay.uuid, newest->sequence, newest->last.sequence);
}

static void check_files(struct recover *r)
{
    if (end_is_lost(r)) {
        wal_replay_file_lost(&r->replay);
    }
    for (uint32_t k = 0; k < r->replay.n_live; k++) {
        uint64_t sequence = r->replay.live[k].sequence;
        struct found *f = wal_recover_find(r, sequence);
        if (dropped(r, sequence)) {
            if (f != NULL && f->file != NULL) {
                f->file->state = WAL_FILE_DROPPED;
            }
        } else if (f == NULL) {
            wal_replay_file_lost(&r->replay);
        }
    }
    for (size_t k = 0; k < r->replay.packed.n; k++) {
        const struct found *f = wal_recover_find(r, r->replay.packed.items[k]);
        if (!dropped(r, r->replay.packed.items[k]) && (f == NULL || (f->examined && !f->identity.known))) {
            wal_replay_file_lost(&r->replay);
        }
    }
}

/* ---- all together ------------------------------------------------------------------------------------------------ */

static bool has_pages_on_disk(const struct recover *r)
{
    return r->recovery->by_index || !list_empty(&r->wal->paging.files);
}

static int read_log(struct recover *r, bool *is_new)
{
    int rv;

    rv = find_base(r);
    if (rv == ERR_NOT_FOUND) {
        *is_new = true;
        r->wal->uuid = env_random_uuid(r->wal->env);
        return 0;
    }
    if (rv != 0) {
        return rv;
    }
    *is_new = false;
    r->tail = r->base;
    r->tail_position = WAL_BLOCK_SIZE;
    r->tail_prev = r->found[r->base].identity.prev;
    rv = list_live(r);
    if (rv == 0 && r->start == WAL_START_BY_INDEX) {
        rv = wal_restore(r);
    }
    if (rv == 0) {
        rv = replay_old(r, 0, r->base);
    }
    if (rv == 0) {
        rv = replay_new(r);
    }
    if (rv == 0) {
        rv = replay_old(r, r->base, r->n_found); /* only if newer checkpoints are damaged */
    }
    if (rv == 0) {
        rv = r->replay.status;
    }
    if (rv != 0) {
        return r->errmsg[0] != 0 ? rv : wal_recover_fail(r, rv, "replay", 0);
    }
    assert(r->base <= r->tail && r->tail < r->n_found && r->found[r->tail].file != NULL);
    r->recovery->last_flush = newest_file(r)->last.sequence;
    check_files(r);
    if (has_pages_on_disk(r) && wal_restore_finish(r) != 0) {
        return ERR_CORRUPT;
    }
    wal_replay_finish(&r->replay);
    wal_pages_bury(r->wal); /* those after a hole */
    return r->wal->paging.unreadable ? ERR_CORRUPT : 0;
}

#define LINEAGE_BYTES 8 /* of the uuid: they stay for as long as the log lives */

bool wal_lost_track(const struct uuid *before, const struct uuid *now)
{
    return memcmp(before->bytes, now->bytes, LINEAGE_BYTES) == 0 && !uuid_equal(before, now);
}

/* Groups may have been lost without a trace, and they were bound to the old identity. So the log gets a new one. */
static void choose_uuid(struct recover *r)
{
    r->wal->uuid = r->replay.uuid;
    if (r->replay.all_damaged || uuid_is_nil(&r->wal->uuid)) {
        r->wal->uuid = env_random_uuid(r->wal->env);
    }
    if (!uuid_is_nil(&r->replay.uuid)) {
        memcpy(r->wal->uuid.bytes, r->replay.uuid.bytes, LINEAGE_BYTES);
    }
}

int wal_recover(struct wal *wal, enum wal_start start, struct wal_recovery *recovery, char *errmsg)
{
    struct recover r = {.wal = wal, .recovery = recovery, .errmsg = errmsg, .start = start};
    bool is_new = false;
    bool writes = !wal->params.read_only;
    int rv;

    errmsg[0] = 0;
    r.replay.wal = wal;
    r.replay.recovery = recovery;
    rv = list_files(&r);
    if (rv == 0) {
        rv = read_log(&r, &is_new);
    }
    /* The saved index may know of changes that never became durable. So it never decides that something is lost. */
    if ((rv != 0 && has_pages_on_disk(&r)) || (recovery->by_index && (r.replay.holes || r.replay.all_damaged))) {
        rv = ERR_BUSY;
    }
    if (rv == 0 && !recovery->by_index && !is_new && writes) {
        wal_save_delete(wal);
    }
    if (rv == 0 && !is_new) {
        choose_uuid(&r);
    }
    if (rv == 0 && !writes) {
        wal_fresh_measure(&r);
    }
    if (rv == 0 && writes) {
        rv = wal_fresh_begin(&r, is_new);
    }
    if (rv == 0 && writes) {
        rv = wal_fresh_open_files(&r);
    }
    if (rv == 0 && writes) {
        wal_fresh_tidy_up(&r);
    }
    if (rv == 0) {
        wal->disk_free = wal_measure_disk(wal);
        recovery->wal_uuid = wal->uuid;
        recovery->all_damaged = r.replay.all_damaged;
    }
    /* A start that fails frees the log at once, so no worker may be using it. */
    assert(wal->jobs == 0);
    wal_replay_close(&r.replay);
    wal_image_close(&r.image);
    wal_image_close(&r.toc);
    free(r.sides);
    free(r.found);
    return rv;
}
