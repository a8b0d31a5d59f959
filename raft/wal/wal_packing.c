#include "raft/wal/wal_packing.h"

#include <stdlib.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/env/env_write_failed.h"
#include "raft/wal/wal_pack.h"

/* Entries of one class die at about the same time: the classes in between are powers of two of the seconds left. */
enum { CLASS_SHORT_RUNS = -64, CLASS_FOR_EVER = 64 };

struct open_pack {
    struct wal_pack *pack;
    int class;
};

/* While a job runs, only its worker uses this. */
struct wal_packing {
    struct wal_job job;
    struct wal *wal;
    enum wal_packing_stage stage;
    bool is_working;
    int status;
    uint64_t disk_free;
    uint64_t sequence;   /* of the next pack */
    uint64_t generation; /* of all its packs */
    int64_t now_ms;      /* on the wall clock */
    struct buf *image;
    uint64_t loaded_bytes;
    struct wal_codec codec;
    struct open_pack open[WAL_PACKS_OPEN_MAX];
    uint32_t n_open;
    struct wal_pack **packs; /* all, also the full ones */
    size_t n_packs;
    size_t packs_capacity;
    uint64_t plain_bytes;    /* of their entries, as a log file has them */
    uint64_t unlisted_bytes; /* see wal_packing_unlisted_bytes(); only the loop uses it */
    size_t switched_packs;
    size_t switched_bytes; /* of the next one's contents */
};

static struct wal_packing *packing_of(struct env_work *work)
{
    return container_of(work, struct wal_packing, job.work);
}

static void job_destroy(struct wal_job *job)
{
    /* The job is part of the packing. */
}

static void start_on_disk(struct wal_packing *p, void (*run)(struct env_work *work),
                          void (*complete)(struct wal_job *job))
{
    p->is_working = true;
    wal_job_start(p->wal, &p->job, run, complete, job_destroy);
}

/* ---- loading a scattered source ---------------------------------------------------------------------------------- */

static void load_run(struct env_work *work)
{
    struct wal_packing *p = packing_of(work);
    const struct wal_file *source = p->wal->carry.choice.files[0];
    size_t size = MIN(WAL_CARRY_BYTES, source->end - p->loaded_bytes);

    p->status = wal_file_read_blocks(p->wal, source, p->image->data + p->loaded_bytes, size, p->loaded_bytes);
    p->loaded_bytes += size;
}

/* After an error, each entry is read by itself, which finds those that are lost. */
static void load_complete(struct wal_job *job)
{
    struct wal_packing *p = packing_of(&job->work);
    struct wal *wal = p->wal;

    p->is_working = false;
    wal->stats.disk_reads++;
    wal->stats.disk_read_bytes += WAL_CARRY_BYTES;
    wal->carry.cost_bytes += WAL_CARRY_BYTES;
    if (p->status != 0) {
        buf_release(p->image);
        p->image = nullptr;
    }
    if (p->status != 0 || p->loaded_bytes == wal->carry.choice.files[0]->end) {
        p->status = 0;
        p->stage = WAL_PACKING_TAKES;
    }
}

/* Otherwise each group would read the whole file for its few entries, or make a request for each. */
static void begin_loading(struct wal_packing *p)
{
    const struct wal_choice *choice = &p->wal->carry.choice;
    const struct wal_file *source = choice->files[0];
    struct buf_pool *pool = p->wal->params.pool;

    if (choice->n == 1 && !source->is_pack && source->scattered && choice->reason != WAL_MOVE_REPAIRS &&
        source->live_entries * wal_long_run_bytes(p->wal) >= source->end && buf_pool_room(pool) / 2 >= source->end) {
        p->image = buf_new_direct(pool, source->end);
    }
    p->stage = p->image != nullptr ? WAL_PACKING_LOADS : WAL_PACKING_TAKES;
}

/* ---- encoding, on a worker --------------------------------------------------------------------------------------- */

static int class_of(const struct wal_packing *p, const struct wal_piece *piece, const struct entry *last)
{
    if (piece->is_short) {
        return CLASS_SHORT_RUNS;
    }
    if (piece->lifetime_ms == 0 || MUTANT(PACK_MIXES_LIFETIMES)) {
        return CLASS_FOR_EVER;
    }
    uint64_t age_ms = last->time_ms < p->now_ms ? (uint64_t)p->now_ms - (uint64_t)last->time_ms : 0;
    uint64_t left_s = (piece->lifetime_ms - MIN(piece->lifetime_ms, age_ms)) / 1000;

    return 64 - __builtin_clzll(left_s | 1);
}

/* nullptr: out of memory. */
static struct wal_pack *add_pack(struct wal_packing *p, int class)
{
    if (!wal_grow((void **)&p->packs, p->n_packs, &p->packs_capacity, sizeof(struct wal_pack *))) {
        return nullptr;
    }
    struct wal_pack *pack = wal_pack_new(p->wal, p->sequence++, p->generation);

    if (pack != nullptr) {
        pack->file->scattered = class == CLASS_SHORT_RUNS;
        p->packs[p->n_packs++] = pack;
    }
    return pack;
}

/* The open pack of @class, or of the nearest one if no more may be open. nullptr: out of memory. */
static struct wal_pack *pack_for(struct wal_packing *p, int class)
{
    struct open_pack *nearest = p->open;

    for (struct open_pack *open = p->open; open < p->open + p->n_open; open++) {
        if (abs(open->class - class) < abs(nearest->class - class)) {
            nearest = open;
        }
    }
    if (p->n_open == 0 || (nearest->class != class && p->n_open < p->wal->carry.choice.packs_max)) {
        nearest = &p->open[p->n_open++];
        *nearest = (struct open_pack){.class = class};
    }
    if (nearest->pack == nullptr || nearest->pack->file->end >= p->wal->params.file_size_bytes) {
        nearest->pack = add_pack(p, nearest->class);
    }
    return nearest->pack;
}

/* What was compressed stays so, even if compression is switched off: no move may enlarge its entries. */
static bool compresses(const struct wal_packing *p, const struct wal_item *items, uint32_t n)
{
    int64_t saved_bytes = 0;

    for (uint32_t i = 0; i < n; i++) {
        saved_bytes += (int64_t)items[i].length - (int64_t)wal_item_bytes(&items[i]);
    }
    return !p->wal->params.tuning.plain_runs || saved_bytes > 0;
}

static int encode_piece(struct wal_packing *p, const struct wal_piece *piece)
{
    for (uint32_t i = piece->begin; i < piece->n;) {
        uint32_t n = wal_run_entries(piece->entries + i, piece->n - i, piece->last_index);
        struct wal_run_source run = {piece->owner, piece->entries + i, n, compresses(p, piece->items + i, n)};
        struct wal_pack *pack = pack_for(p, class_of(p, piece, run.entries[run.n - 1]));
        int rv = pack == nullptr ? ERR_NOMEM : wal_pack_add(p->wal, pack, &p->codec, &run);

        if (rv != 0) {
            return rv;
        }
        for (uint32_t end = i + run.n; i < end; i++) {
            p->plain_bytes += wal_entry_size(piece->entries[i]->length);
        }
    }
    return 0;
}

static void encode_run(struct env_work *work)
{
    struct wal_packing *p = packing_of(work);
    struct wal_carry *carry = &p->wal->carry;

    for (uint32_t i = 0; i < carry->n_pieces && p->status == 0; i++) {
        p->status = encode_piece(p, &carry->pieces[i]);
    }
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static void write_run(struct env_work *work)
{
    struct wal_packing *p = packing_of(work);

    for (size_t i = 0; i < p->n_packs && p->status == 0; i++) {
        p->status = wal_pack_write(p->wal, p->packs[i]);
    }
    p->disk_free = wal_measure_disk(p->wal);
}

/* What the workers have written leaves the reservation. If the data shrinks less than expected, the rest comes from the
 * log's reserve. */
static void count_written(struct wal_packing *p)
{
    struct wal *wal = p->wal;
    uint64_t bytes = 0;

    for (size_t i = 0; i < p->n_packs; i++) {
        bytes += p->packs[i]->written_end;
    }
    uint64_t new_bytes = bytes - p->unlisted_bytes;

    p->unlisted_bytes = bytes;
    wal->stats.bytes_total += new_bytes;
    wal->stats.flush_bytes += new_bytes;
    wal->account.moved_bytes += new_bytes;
    wal->account.moving_bytes -= MIN(wal->account.moving_bytes, new_bytes);
    wal->carry.cost_bytes += new_bytes;
    wal_set_disk_free(wal, p->disk_free);
}

static void delete_run(struct env_work *work)
{
    struct wal_packing *p = packing_of(work);

    for (size_t i = 0; i < p->n_packs; i++) {
        wal_pack_delete(p->wal, p->packs[i]);
    }
    p->disk_free = wal_measure_disk(p->wal);
}

static void delete_complete(struct wal_job *job)
{
    struct wal_packing *p = packing_of(&job->work);

    p->is_working = false;
    p->stage = WAL_PACKING_FAILED;
    p->wal->stats.bytes_total -= p->unlisted_bytes;
    p->wal->account.moved_bytes = 0;
    p->unlisted_bytes = 0;
    wal_set_disk_free(p->wal, p->disk_free);
}

/* Returns whether the job has succeeded. */
static bool job_ends(struct wal_packing *p)
{
    p->is_working = false;
    if (p->status != 0) {
        log_event(p->wal->env->logger, LOG_WARN, "wal_pack_failed", "shard=%u error=%s", p->wal->params.shard,
                  err_name(p->status));
        start_on_disk(p, delete_run, delete_complete);
    }
    return p->status == 0;
}

static void write_complete(struct wal_job *job)
{
    count_written(packing_of(&job->work));
    (void)job_ends(packing_of(&job->work));
}

static void encode_complete(struct wal_job *job)
{
    struct wal_packing *p = packing_of(&job->work);
    bool has_flushes = false;

    for (size_t i = 0; i < p->n_packs; i++) {
        has_flushes |= p->packs[i]->flushes.size > 0;
    }
    if (job_ends(p) && has_flushes) {
        start_on_disk(p, write_run, write_complete);
    }
}

void wal_packing_take(struct wal_packing *packing)
{
    assert(!packing->is_working);
    assert(packing->stage == WAL_PACKING_TAKES);
    if (wal_space_is_short(packing->wal)) {
        start_on_disk(packing, encode_run, encode_complete);
        return;
    }
    packing->is_working = true;
    wal_job_start_background(packing->wal, &packing->job, encode_run, encode_complete, job_destroy);
}

static void finish_run(struct env_work *work)
{
    struct wal_packing *p = packing_of(work);
    const struct wal *wal = p->wal;

    buf_release(p->image); /* even that would delay the loop */
    p->image = nullptr;
    for (size_t i = 0; i < p->n_packs && p->status == 0; i++) {
        struct wal_pack *pack = p->packs[i];
        bool is_small = pack->file->end + pack->records.size < wal->params.file_size_bytes / WAL_SMALL_FILE_SHARE;

        pack->file->scattered = (pack->file->scattered || is_small) && wal->carry.choice.reason != WAL_MOVE_MERGES;
        p->status = wal_pack_finish(wal, pack);
    }
    int rv = p->status == 0 && !MUTANT(PACK_NAME_NOT_SYNCED) ? env_dir_sync(wal->env, wal->dir) : 0;

    if (rv != 0) {
        env_write_failed(wal->env, wal->dir, rv);
    }
    p->disk_free = wal_measure_disk(wal);
}

static void finish_complete(struct wal_job *job)
{
    struct wal_packing *p = packing_of(&job->work);
    struct wal *wal = p->wal;
    const struct wal_choice *choice = &wal->carry.choice;

    count_written(p);
    wal->account.moving_bytes = 0;
    if (!job_ends(p)) {
        return;
    }
    bool sorts = choice->reason == WAL_MOVE_SORTS || choice->reason == WAL_MOVE_MERGES ||
                 (choice->reason == WAL_MOVE_PACKS && choice->files[0]->scattered);

    *(sorts ? &wal->stats.bytes_coalesced : &wal->stats.bytes_carried) += p->unlisted_bytes;
    wal->stats.files_sorted += sorts ? choice->n : 0;
    wal->stats.bytes_packed += p->plain_bytes;
    wal->stats.bytes_saved += p->plain_bytes - MIN(p->plain_bytes, p->unlisted_bytes);
    p->stage = WAL_PACKING_SWITCHES;
}

/* ---- switching the index ----------------------------------------------------------------------------------------- */

static void list_pack(struct wal_packing *p, struct wal_file *file)
{
    struct wal *wal = p->wal;

    file->state = WAL_FILE_SEALED;
    file->is_filling = true;
    file->size = file->end;
    file->synced_end = file->end;
    file->closed_ms = env_now_ms(wal->env);
    if (wal_file_add(wal, file) != 0) {
        wal_fatal_nomem(wal);
    }
    p->unlisted_bytes -= file->size;
    wal->paging.files_unsaved += file->size >= wal->params.file_size_bytes / WAL_SMALL_FILE_SHARE;
    wal_enqueue_own(wal, WAL_OP_PACKED, file->sequence);
}

/* Closed files get no new entries. So one that is still in a source is the one that the move has read. */
static void switch_run(struct wal *wal, struct wal_file *file, struct wal_run_head *head)
{
    const struct wal_disk_record *r = &head->record;
    struct wal_group *g = wal_group_find(wal, r->group);
    uint64_t last = head->run.first + head->run.n - 1;

    for (uint64_t i = head->run.first; i <= last; i++) {
        const struct wal_item *kept = g == nullptr ? nullptr : wal_index_at(&g->index, i);
        struct wal_item to = *wal_run_head_next(head);

        to.file = file->slot;
        file->written_bytes += wal_item_bytes(&to);
        if (kept == nullptr || kept->file >= WAL_AT_PAGE || !wal->slots[kept->file]->carrying) {
            continue;
        }
        assert(kept->term == to.term);
        assert(kept->length == to.length);
        wal_item_dead(wal, kept);
        wal_item_alive(wal, &to);
        if (wal_index_move(&g->index, i, &to) != 0) {
            wal_fatal_nomem(wal);
        }
    }
    if (g != nullptr) {
        wal_index_pack(&g->index, head->run.first, last);
    }
}

static void switch_some(struct wal_packing *p)
{
    for (uint32_t n = 0; n < WAL_CARRY_SCAN_MAX / 4 && p->switched_packs < p->n_packs;) {
        struct wal_pack *pack = p->packs[p->switched_packs];
        struct wal_run_head head;

        if (p->switched_bytes == 0) {
            list_pack(p, pack->file);
        }
        int rv =
            wal_run_head_parse(pack->contents.data + p->switched_bytes, pack->contents.size - p->switched_bytes, &head);
        assert(rv == 0);
        switch_run(p->wal, pack->file, &head);
        n += head.run.n;
        p->switched_bytes += head.size;
        if (p->switched_bytes == pack->contents.size) {
            pack->file->copied_bytes = pack->file->written_bytes;
            p->switched_packs++;
            p->switched_bytes = 0;
        }
    }
    if (p->switched_packs == p->n_packs) {
        p->stage = WAL_PACKING_DONE;
    }
    env_wake(p->wal->env);
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

struct wal_packing *wal_packing_new(struct wal *wal)
{
    struct wal_packing *p = calloc(1, sizeof *p);

    if (p == nullptr) {
        return nullptr;
    }
    p->wal = wal;
    p->sequence = MAX(wal->pack_sequence_last, wal->current->sequence - WAL_SEQUENCE_STEP) + 1;
    p->generation = env_random(wal->env);
    p->now_ms = env_wall_ms(wal->env);
    wal->account.moving_bytes = wal->carry.choice.bytes;
    begin_loading(p);
    return p;
}

void wal_packing_free(struct wal_packing *packing)
{
    if (packing == nullptr) {
        return;
    }
    struct wal *wal = packing->wal;

    wal->pack_sequence_last = packing->sequence - 1;
    wal->account.moving_bytes = 0;
    wal->account.moved_bytes = 0;
    for (size_t i = 0; i < packing->n_packs; i++) {
        packing->packs[i]->file->is_filling = false;
        wal_pack_free(wal, packing->packs[i]);
    }
    wal_codec_close(&packing->codec);
    buf_release(packing->image);
    free((void *)packing->packs);
    free(packing);
}

enum wal_packing_stage wal_packing_stage(const struct wal_packing *packing)
{
    return packing->stage;
}

bool wal_packing_is_working(const struct wal_packing *packing)
{
    return packing->is_working;
}

struct buf *wal_packing_image(const struct wal_packing *packing)
{
    return packing->image;
}

uint64_t wal_packing_unlisted_bytes(const struct wal_packing *packing)
{
    return packing == nullptr ? 0 : packing->unlisted_bytes;
}

void wal_packing_step(struct wal_packing *packing)
{
    assert(!packing->is_working);
    if (packing->stage == WAL_PACKING_LOADS) {
        start_on_disk(packing, load_run, load_complete);
    } else if (packing->stage == WAL_PACKING_TAKES) {
        start_on_disk(packing, finish_run, finish_complete);
    } else {
        assert(packing->stage == WAL_PACKING_SWITCHES);
        switch_some(packing);
    }
}
