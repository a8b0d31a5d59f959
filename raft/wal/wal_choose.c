/* Decides which files the cleaner moves. It all follows from one figure, a file's gain: its size, less what its live
 * entries would take after a move. The gains that are worth a move are the dead bytes of the account. So a writer waits
 * only for bytes that the cleaner will really free. */
#include <stdatomic.h>
#include <sys/param.h>

#include "proto/base/mutant.h"
#include "raft/wal/wal_internal.h"

/* Where the live entries of a file would go. */
struct target {
    bool is_pack;
    bool fits;      /* on the disk, beside the file */
    uint64_t bytes; /* that they would take there */
};

/* ---- the gain of a file ------------------------------------------------------------------------------------------ */

static uint64_t bytes_in_packs(const struct wal_file *file)
{
    uint64_t bytes = file->sampled_bytes > 0 ? MIN(file->sampled_bytes, file->live_bytes) : file->live_bytes;

    return bytes + (bytes / (2 * WAL_PACK_FLUSH_BYTES) * WAL_BLOCK_SIZE) + WAL_PACK_FIXED_BYTES;
}

/* Each file has checkpoints, and an end that is too short for the next entry. A full disk reuses files of the usual
 * size, even if the checkpoint has outgrown them. */
static uint64_t bytes_in_log(const struct wal *wal, const struct wal_file *file)
{
    uint64_t size = wal_file_size_due(wal);

    if (wal_disk_free(wal) < size && !MUTANT(CLEANER_IGNORES_CHECKPOINTS)) {
        size = wal->params.file_size_bytes;
    }
    uint64_t unused_bytes = wal_file_head_bytes(wal) + (file->live_bytes / MAX(file->live_entries, 1));

    return file->live_bytes * size / (size - MIN(unused_bytes, size - 1));
}

/* Packs need free space on the disk. Without that, or while they are not allowed, entries are copied into the log's own
 * files. Other writes come between the steps of that, and each flush is padded. */
static struct target target_of(const struct wal *wal, const struct wal_file *file)
{
    uint64_t bytes = bytes_in_packs(file);
    bool fits = wal->current->allows_packs && bytes + (bytes / 4) <= wal_disk_free(wal);

    if (fits || file->is_pack) {
        return (struct target){.is_pack = true, .fits = fits, .bytes = bytes};
    }
    fits = 2 * (int64_t)file->live_bytes <= wal_room_bytes(wal, WAL_FOR_STEPS) || MUTANT(CLEANER_FILLS_DISK);
    return (struct target){.fits = fits, .bytes = bytes_in_log(wal, file)};
}

/* 0: a move is not worth its work, or is not possible now. The current file would be closed first. */
static uint64_t gain_of(const struct wal *wal, const struct wal_file *file)
{
    struct target target = target_of(wal, file);
    uint64_t size = file->size;

    if (file->state == WAL_FILE_CURRENT) {
        size = wal->next == nullptr ? 0 : file->end - MIN(file->end, wal_file_head_bytes(wal));
    }
    uint64_t gain = size - MIN(size, target.bytes);

    /* The cleaner's copies would waste as much space in the next file. So of its own files, only what has died can be
     * freed, and the padding of other writes. */
    if (target.is_pack == file->is_pack && file->copied_bytes > file->written_bytes / 2 &&
        !MUTANT(CLEANER_COPIES_PADDING)) {
        gain = MIN(gain, file->written_bytes - MIN(file->written_bytes, file->live_bytes) + file->padding_bytes);
    }
    bool is_possible = file->carrying || (target.fits && env_now_ms(wal->env) >= file->carry_after_ms);

    return is_possible && gain >= MAX(file->size / 100 * WAL_GAIN_LEAST, WAL_BLOCK_SIZE) ? gain : 0;
}

/* While packs are written, their sources keep what they had. See wal_account.moved_bytes. */
void wal_file_recount(struct wal *wal, struct wal_file *file)
{
    if (file->is_filling || (file->carrying && wal->carry.packing != nullptr)) {
        return;
    }
    bool is_empty = file->live_entries == 0 && file->state != WAL_FILE_CURRENT;
    uint64_t dead_bytes = is_empty ? file->size : gain_of(wal, file);
    uint64_t packable_bytes = file->awaits_packing && !is_empty ? dead_bytes : 0;
    bool awaits_sample = file->state == WAL_FILE_SEALED && !file->is_pack && !file->is_sampled && wal_compresses(wal);
    uint64_t unsampled_bytes = awaits_sample ? file->size - dead_bytes : 0;

    wal->account.unsampled_bytes += unsampled_bytes - file->unsampled_bytes;
    file->unsampled_bytes = unsampled_bytes;
    wal->account.dead_bytes += dead_bytes - file->dead_bytes;
    wal->account.packable_bytes += packable_bytes - file->packable_bytes;
    file->dead_bytes = dead_bytes;
    file->packable_bytes = packable_bytes;
}

void wal_recount_files(struct wal *wal)
{
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        if (wal->slots[s] != nullptr) {
            wal_file_recount(wal, wal->slots[s]);
        }
    }
}

/* It is decided once. A file whose entries only die later is left to die, or is moved when space is short. */
void wal_file_decide_packing(struct wal *wal, struct wal_file *file)
{
    file->is_sampled = true;
    file->awaits_packing = bytes_in_packs(file) <= file->size / 100 * (100 - WAL_GAIN_PACK);
    wal_file_recount(wal, file);
}

/* ---- how much the log needs the cleaner -------------------------------------------------------------------------- */

static bool is_wanted(const struct wal *wal)
{
    return env_now_ms(wal->env) < atomic_load_explicit(&wal->params.budget->wanted_until_ms, memory_order_relaxed);
}

/* The cleaner's own packs do not count: their sources are about to be freed. */
static uint64_t free_bytes(const struct wal *wal, const struct wal_space *space)
{
    uint64_t used_bytes = MUTANT(SPACE_HELD_BY_DEAD_ENTRIES) ? space->own_bytes : space->used_bytes;
    uint64_t taken_bytes = used_bytes + space->reserved_bytes - wal->account.moving_bytes - wal->account.moved_bytes;

    return space->limit_bytes - MIN(space->limit_bytes, taken_bytes);
}

static bool is_short(const struct wal *wal, const struct wal_space *space)
{
    return free_bytes(wal, space) < wal_level_bytes(space, 100 - WAL_LEVEL_HIGH) || is_wanted(wal);
}

bool wal_space_is_short(const struct wal *wal)
{
    struct wal_space space;

    wal_space(wal, &space);
    return is_short(wal, &space);
}

/* The longer the cleaner waits, the more entries die before they are copied. So of the space that live data leaves,
 * half may be dead, and half stays free for bursts. */
static bool must_free(const struct wal *wal, const struct wal_space *space)
{
    return is_wanted(wal) || (is_short(wal, space) && free_bytes(wal, space) < space->dead_bytes);
}

/* ---- choosing ---------------------------------------------------------------------------------------------------- */

/* Each says how much its rule wants a file. 0: not at all. */
typedef uint64_t rank_fn(const struct wal *wal, const struct wal_file *file);

static uint64_t rank_damaged(const struct wal *wal, const struct wal_file *file)
{
    return file->rotten;
}

static uint64_t rank_by_gain(const struct wal *wal, const struct wal_file *file)
{
    return (file->dead_bytes << 16) / file->size;
}

static uint64_t rank_mostly_dead(const struct wal *wal, const struct wal_file *file)
{
    return file->live_bytes <= file->size / 100 * WAL_GAIN_LAZY ? rank_by_gain(wal, file) : 0;
}

/* The newest first, because they have the longest time to live. */
static uint64_t rank_unpacked(const struct wal *wal, const struct wal_file *file)
{
    return file->packable_bytes > 0 ? file->sequence : 0;
}

static uint64_t rank_scattered(const struct wal *wal, const struct wal_file *file)
{
    return !file->is_pack && file->scattered && file->is_sampled && target_of(wal, file).is_pack ? file->sequence : 0;
}

/* The oldest first, so that a merge has neighbours in time. */
static uint64_t rank_fragment(const struct wal *wal, const struct wal_file *file)
{
    bool is_small = file->live_bytes < wal->params.file_size_bytes / WAL_SMALL_FILE_SHARE &&
                    file->size < wal->params.file_size_bytes / 2;

    return file->is_pack && (file->scattered || is_small) ? UINT64_MAX - file->sequence : 0;
}

static uint64_t rank_smallest(const struct wal *wal, const struct wal_file *file)
{
    return rank_fragment(wal, file) > 0 ? UINT64_MAX - file->live_bytes : 0;
}

static bool may_move(const struct wal *wal, const struct wal_file *file, const struct wal_choice *choice)
{
    for (uint32_t i = 0; i < choice->n; i++) {
        if (choice->files[i] == file) {
            return false;
        }
    }
    return file->state == WAL_FILE_SEALED && file->live_entries > 0 && env_now_ms(wal->env) >= file->carry_after_ms;
}

static struct wal_file *best_file(const struct wal *wal, const struct wal_choice *choice, rank_fn *rank_of)
{
    struct wal_file *best = nullptr;
    uint64_t best_rank = 0;

    for (uint32_t s = 0; s < wal->n_slots; s++) {
        struct wal_file *file = wal->slots[s];
        uint64_t rank = file == nullptr ? 0 : rank_of(wal, file);
        if (rank > best_rank && may_move(wal, file, choice)) {
            best = file;
            best_rank = rank;
        }
    }
    return best;
}

static bool is_freeing_files(const struct wal *wal)
{
    for (uint32_t s = 0; s < wal->n_slots; s++) {
        const struct wal_file *file = wal->slots[s];
        if (file != nullptr && file->state != WAL_FILE_CURRENT && file->live_entries == 0) {
            return true;
        }
    }
    return wal->account.leaving_bytes > 0;
}

/* A move reserves its bytes like any other write. Its files share the free space with the other logs, and with new
 * records. But the log's reserve stands ready for one file, once the last move has given it back. Small
 * files may share that, or a full log would make a tiny pack of each. */
static bool add(const struct wal *wal, struct wal_choice *choice, struct wal_file *file)
{
    if (file == nullptr || choice->n == WAL_CARRY_FILES_MAX) {
        return false;
    }
    struct target target = target_of(wal, file);
    int64_t room = wal_room_bytes(wal, WAL_FOR_RECORDS) / 4 / wal->params.budget->n_logs;
    uint64_t entries = file->live_entries;

    for (uint32_t i = 0; i < choice->n; i++) {
        entries += choice->files[i]->live_entries;
    }
    uint64_t bytes = choice->bytes + target.bytes;
    bool is_small = target.is_pack && bytes <= MIN(wal->params.file_size_bytes, wal_disk_free(wal) / 2);
    bool joins = ((int64_t)bytes <= room || is_small) && target.is_pack == (choice->packs_max > 0) &&
                 entries <= WAL_CARRY_ENTRIES_MAX;

    if (!target.fits || (choice->n > 0 && !joins)) {
        return false;
    }
    if ((int64_t)bytes > room && is_freeing_files(wal)) {
        return false;
    }
    choice->files[choice->n++] = file;
    choice->bytes += target.bytes;
    choice->packs_max = target.is_pack ? WAL_PACKS_OPEN_MAX : 0;
    return true;
}

static bool choose_one(const struct wal *wal, struct wal_choice *choice, enum wal_reason reason, struct wal_file *file)
{
    *choice = (struct wal_choice){.reason = reason};
    return add(wal, choice, file);
}

/* A scattered file goes alone, because it is read into memory as a whole. Others go together until they make a pack
 * that is not small. */
static bool choose_by_gain(const struct wal *wal, struct wal_choice *choice, rank_fn *rank_of)
{
    *choice = (struct wal_choice){.reason = WAL_MOVE_FREES};
    while (choice->bytes < wal->params.file_size_bytes / 2) {
        struct wal_file *file = best_file(wal, choice, rank_of);
        bool is_alone = file != nullptr && file->scattered && !file->is_pack && wal->current->allows_packs;

        if ((is_alone && choice->n > 0) || !add(wal, choice, file) || is_alone) {
            break;
        }
    }
    return choice->n > 0;
}

/* A merge makes at most half as many packs as it takes, and none of them is scattered. So merges end. If space is
 * short, a few are enough, provided that their own blocks are worth the move. */
static bool choose_fragments(const struct wal *wal, struct wal_choice *choice, bool for_space)
{
    uint64_t after_ms = wal->params.tuning.sort_after_ms;
    uint32_t n = 0;
    bool is_due = false;

    for (uint32_t s = 0; s < wal->n_slots; s++) {
        const struct wal_file *file = wal->slots[s];
        if (file != nullptr && rank_fragment(wal, file) > 0) {
            n++;
            is_due |= file->scattered && after_ms != 0 && env_now_ms(wal->env) >= file->closed_ms + after_ms;
        }
    }
    *choice = (struct wal_choice){.reason = WAL_MOVE_MERGES};
    while ((for_space || is_due || n >= WAL_CARRY_FILES_MAX) &&
           add(wal, choice, best_file(wal, choice, for_space ? rank_smallest : rank_fragment))) {
    }
    choice->packs_max = MIN(choice->packs_max, choice->n / 2);
    return choice->n >= 2 &&
           (!for_space || (choice->n - 1) * WAL_PACK_FIXED_BYTES >= choice->bytes / 100 * WAL_GAIN_LEAST);
}

static bool choose_best(const struct wal *wal, struct wal_choice *choice, enum wal_reason reason, rank_fn *rank_of)
{
    return choose_one(wal, choice, reason, best_file(wal, &(struct wal_choice){}, rank_of));
}

/* What can wait. It takes only bandwidth that clients leave, and only free space below the limit. */
static bool choose_optional(struct wal *wal, struct wal_choice *choice, const struct wal_space *space)
{
    bool has_bandwidth = !wal_is_saturated(wal);
    bool is_chosen = (has_bandwidth || is_short(wal, space)) && choose_best(wal, choice, WAL_MOVE_PACKS, rank_unpacked);

    if (!is_chosen && has_bandwidth && space->own_dead_bytes > space->own_bytes / 100 * WAL_GAIN_LAZY) {
        is_chosen = choose_by_gain(wal, choice, rank_mostly_dead);
    }
    if (!is_chosen && has_bandwidth && wal->params.tuning.sort_after_ms != 0) {
        is_chosen = choose_best(wal, choice, WAL_MOVE_SORTS, rank_scattered);
    }
    if (!is_chosen && has_bandwidth) {
        is_chosen = choose_fragments(wal, choice, false);
    }
    return is_chosen && ((int64_t)choice->bytes <= wal_room_bytes(wal, WAL_FOR_RECORDS) || MUTANT(PACKS_FILL_LOG));
}

static bool choose_files(struct wal *wal, struct wal_choice *choice, const struct wal_space *space)
{
    bool has_purged = choice->reason == WAL_MOVE_PURGES;

    if (!wal_is_full(wal) && choose_best(wal, choice, WAL_MOVE_REPAIRS, rank_damaged)) {
        return true;
    }
    /* A purge gets every other turn, because a busy log can have other work all the time. */
    if (!has_purged && choose_one(wal, choice, WAL_MOVE_PURGES, wal_purge_next(wal))) {
        return true;
    }
    if (must_free(wal, space) && choose_by_gain(wal, choice, rank_by_gain)) {
        return true;
    }
    if (is_short(wal, space) && choose_fragments(wal, choice, true) && !MUTANT(FULL_LOG_KEEPS_TINY_PACKS)) {
        return true;
    }
    if (!wal->purge.defers_cleaning && choose_optional(wal, choice, space)) {
        return true;
    }
    return choose_one(wal, choice, WAL_MOVE_PURGES, has_purged ? wal_purge_next(wal) : nullptr);
}

bool wal_choose(struct wal *wal, struct wal_choice *choice)
{
    struct wal_space space;

    wal_file_recount(wal, wal->current);
    wal_space(wal, &space);
    if (!choose_files(wal, choice, &space)) {
        if (is_wanted(wal) && wal->current->dead_bytes > 0 && wal->account.dead_bytes == wal->current->dead_bytes) {
            wal_file_end_early(wal);
        }
        return false;
    }
    /* Each pack has some blocks of its own, which must stay well below the least gain: the account expects one pack. */
    uint64_t affordable = choice->bytes / 100 * WAL_GAIN_LEAST / 3 / WAL_PACK_FIXED_BYTES;

    if (wal->params.tuning.small_pages && choice->reason == WAL_MOVE_PACKS) {
        affordable = MAX(affordable, 2);
    }
    choice->packs_max = (uint32_t)MIN(choice->packs_max, MAX(affordable, 1));
    return true;
}

/* Only closed files are packed. So an idle log closes its file, as does one whose file does not allow packs yet.
 * That one may be full, so the rest of its file comes from the reserve. */
void wal_choose_tick(struct wal *wal)
{
    const struct wal_file *file = wal->current;
    uint64_t size = wal->params.file_size_bytes;
    bool is_idle = wal->appended_bytes < size / WAL_IDLE_SHARE &&
                   file->end - file->fresh_end >= MAX(size / WAL_SMALL_FILE_SHARE, WAL_IDLE_CLOSE_BYTES) &&
                   wal_room_bytes(wal, WAL_FOR_RECORDS) >= (int64_t)(2 * size);
    bool begins_packs = !file->allows_packs && wal->stats.files > 1 &&
                        wal_room_bytes(wal, WAL_FOR_MERGES) >= (int64_t)(file->size - MIN(file->size, file->end));

    wal->carry.samples = 0;
    wal_recount_files(wal);
    if ((is_idle || begins_packs) && wal_allows_packs(wal) && wal->next != nullptr) {
        wal_file_end_early(wal);
    }
}
