#include "node/shard/restore/partition_import.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/once/once_state.h"
#include "node/fsm/partition/follow.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/fsm/partition/restored.h"
#include "node/fsm/partition/transactions.h"
#include "node/fsm/queue/queue.h"
#include "node/shard/replica.h"
#include "proto/base/mutant.h"
#include "proto/record/record_marker.h"
#include "raft/wal/wal_format.h"

#define FULL_WAIT_MS 10000

int import_pair_compare(const void *a, const void *b)
{
    uint64_t x = ((const struct import_pair *)a)->source_group;
    uint64_t y = ((const struct import_pair *)b)->source_group;

    return (x > y) - (x < y);
}

void partition_import_close(struct partition_import *import)
{
    block_replay_close(&import->replay);
    batch_index_close(&import->index);
    erasure_close(&import->later);
    erasure_close(&import->requests);
    import->later = import->requests = (struct partition_erasure){0};
}

static int begin(struct shard *shard, struct partition_import *import)
{
    import->replay = (struct block_replay){.kind = &partition_fsm_kind};
    int rv = block_replay_open(&import->replay);
    if (rv != 0) {
        return rv;
    }
    if (import->job->applies_erasures) {
        erasure_remember(import->replay.fsm, &import->requests);
    }
    return import_begin(shard_host(shard), &import->log);
}

/* ---- the source's entries ---- */

/* Errors: ERR_BUSY, ERR_NO_SPACE. */
static int reserve_block(struct shard *shard, const struct partition_import_op *op)
{
    uint64_t headers_bytes = (uint64_t)op->block.entries * sizeof(struct wal_disk_record);
    struct wal_space space;

    wal_space(shard_wal(shard), &space);
    if (wal_live_bytes(&space) + space.reserved_bytes > wal_level_bytes(&space, op->import->job->fill_percent)) {
        return ERR_NO_SPACE;
    }
    return wal_reserve(shard_wal(shard), WAL_FOR_BULK, op->block.size + headers_bytes);
}

/* The log learns what packing will save only after it has written the blocks. So a lack of space counts only if it
 * lasts. Errors: ERR_BUSY, ERR_NO_SPACE. */
static int admit_block(struct shard *shard, const struct partition_import_op *op)
{
    struct partition_import *import = op->import;
    uint64_t now_ms = env_now_ms(shard_env(shard));

    if (op->number != import->n_blocks) {
        return ERR_BUSY;
    }
    int rv = reserve_block(shard, op);
    if (rv != ERR_NO_SPACE) {
        import->full_until_ms = 0;
        return rv;
    }
    if (import->full_until_ms == 0) {
        import->full_until_ms = now_ms + FULL_WAIT_MS;
    }
    return now_ms < import->full_until_ms ? ERR_BUSY : ERR_NO_SPACE;
}

static int end_skipping(struct partition_import *import)
{
    struct snapshot state;

    import->skip_before = 0;
    if (import->log.index == 0) {
        return 0;
    }
    import->local_start = partition_fsm_high_watermark(import->replay.fsm);
    snapshot_init(&state);
    int rv = snapshot_encode(&state, &partition_fsm_kind, import->replay.fsm, SIZE_MAX);
    if (rv == 0) {
        rv = import_snapshot(&import->log, state.data, state.size);
    }
    snapshot_close(&state);
    return rv;
}

static bool may_skip(const struct partition_import *import, const struct entry *entry)
{
    const struct once_state *once = once_state_of(import->replay.fsm);
    struct record_batch_header batch;

    if (entry->kind != ENTRY_BATCH) {
        return true;
    }
    if (record_batch_peek(entry->data, entry->length, &batch) != 0 ||
        (once != NULL && once->recent.end - once->recent.first >= POINT_SKIPPED_VALUES_MAX)) {
        return false;
    }
    int64_t end = MUTANT(RESTORE_SKIPS_LIVE_RECORDS) ? batch.base_offset : record_batch_offset_next(&batch);
    return end <= import->skip_before;
}

/* Removes the entries that it skips from the beginning of @rest. */
static int skip_entries(struct partition_import *import, struct block_entries *rest)
{
    for (; rest->n > 0; rest->items++, rest->n--) {
        if (!may_skip(import, rest->items[0])) {
            return end_skipping(import);
        }
        int rv =
            import_skip(&import->log, &(struct import_piece){.log = IMPORT_ENTRIES, .entries = rest->items, .n = 1});
        if (rv == 0) {
            rv = partition_fsm_apply(import->replay.fsm, rest->items[0]);
        }
        if (rv != 0) {
            return rv;
        }
    }
    return 0;
}

/* Applies @entries, which will be written, to the scratch state and to the index. */
static int apply_entries(struct partition_import *import, const struct block_entries *entries)
{
    struct partition_fsm *fsm = import->replay.fsm;
    int rv = 0;

    for (uint32_t i = 0; i < entries->n && rv == 0; i++) {
        rv = restored_hold_marks(fsm, &entries->items[i]);
    }
    import->index.bytes = partition_fsm_bytes(fsm);
    for (uint32_t i = 0; i < entries->n && rv == 0; i++) {
        import->is_state_partial = import->is_state_partial || restored_needs_once(fsm, entries->items[i]);
        rv = restored_apply_without_once(fsm, entries->items[i]);
        if (rv == 0 && !import->is_state_partial) {
            rv = batch_index_apply(&import->index, fsm, entries->items[i]);
        }
    }
    return rv;
}

static int add_snapshot_if_due(struct partition_import *import, bool is_last)
{
    size_t capacity = (import->index.n + 1) * BATCH_PART_SAVED_SIZE;
    struct snapshot state;
    size_t next = 0;

    if (import->is_state_partial || !import_wants_snapshot(&import->log, is_last)) {
        return 0;
    }
    uint8_t *outline = malloc(capacity);
    snapshot_init(&state);
    int rv = outline == NULL ? ERR_NOMEM : snapshot_encode(&state, &partition_fsm_kind, import->replay.fsm, SIZE_MAX);
    if (rv == 0) {
        size_t size = batch_index_save(&import->index, import->log.snapshot_index, &next, outline, capacity);
        rv = import_later_snapshot(&import->log, state.data, state.size, outline,
                                   MUTANT(IMPORT_SNAPSHOT_WITHOUT_INDEX) ? 0 : size, BATCH_PART_SAVED_SIZE);
    }
    snapshot_close(&state);
    free(outline);
    return rv;
}

static int add_entries(struct partition_import *import, struct partition_import_op *op, struct block_entries rest)
{
    static const enum import_log logs[] = {[BLOCK_ENTRIES] = IMPORT_ENTRIES,
                                           [BLOCK_STATE] = IMPORT_STATE,
                                           [BLOCK_EXTRACT] = IMPORT_EXTRACT,
                                           [BLOCK_SEALED] = IMPORT_SEALED};
    const Cairn__Bucket__Block *block = &op->block;
    int rv = 0;

    if (import->skip_before > 0 && block->kind == BLOCK_ENTRIES) {
        rv = skip_entries(import, &rest);
    } else if (import->skip_before > 0 && block->kind == BLOCK_EXTRACT) { /* compaction began just after the report */
        rv = end_skipping(import);
        import->local_start = 0;
    }
    import->is_state_partial = import->is_state_partial || block->kind == BLOCK_EXTRACT || block->kind == BLOCK_SEALED;
    if (rv == 0 && block->kind == BLOCK_ENTRIES) {
        rv = apply_entries(import, &rest);
    } else if (rv == 0) {
        rv = block_replay_add(&import->replay, (enum block_kind)block->kind, &rest);
    }
    if (rv != 0 || rest.n == 0) {
        return rv;
    }
    struct import_piece piece = {logs[block->kind], rest.items, rest.n, block->sealed_begin, block->sealed_end};
    if (block->kind == BLOCK_STATE && import->skip_before > 0) {
        return import_skip(&import->log, &piece);
    }
    op->written_bytes = (uint64_t)block->size * rest.n / block->entries;
    rv = import_add(&import->log, &piece);
    return rv != 0 ? rv : add_snapshot_if_due(import, false);
}

/* Segments have all these batches, so only the state counts. */
static int skip_block(struct partition_import *import, enum block_kind kind, const struct block_entries *entries)
{
    struct import_piece piece = {
        .log = kind == BLOCK_STATE ? IMPORT_STATE : IMPORT_ENTRIES, .entries = entries->items, .n = entries->n};
    int rv = kind == BLOCK_STATE || kind == BLOCK_ENTRIES ? import_skip(&import->log, &piece) : 0;

    for (uint32_t i = 0; kind == BLOCK_ENTRIES && i < entries->n && rv == 0; i++) {
        rv = restored_apply_without_once(import->replay.fsm, entries->items[i]);
    }
    return rv == 0 && kind == BLOCK_STATE ? block_replay_add(&import->replay, kind, entries) : rv;
}

static int add_block(struct partition_import *import, struct partition_import_op *op)
{
    struct block_entries entries;

    if (op->block.kind > BLOCK_SEALED || op->block.entries == 0) {
        return ERR_MALFORMED;
    }
    int rv = block_entries_decode(&op->block, op->buf, op->bytes, &entries);
    if (rv == 0) {
        rv = import->has_history ? skip_block(import, (enum block_kind)op->block.kind, &entries)
                                 : add_entries(import, op, entries);
        block_entries_free(&entries);
    }
    return rv;
}

/* ---- this cluster's entries ---- */

/* Takes @entry, which may be NULL. */
static int add_own(struct partition_import *import, uint64_t term, struct entry *entry)
{
    if (entry == NULL) {
        return ERR_NOMEM;
    }
    entry->index = import->log.index + 1;
    entry->term = term;
    entry->time_ms = MAX(import->log.time_ms, import->job->time_ms);
    entry->base_offset = entry->kind == ENTRY_BATCH ? partition_fsm_high_watermark(import->replay.fsm) : -1;
    int rv = restored_apply_without_once(import->replay.fsm, entry);
    if (rv == 0) {
        rv = import_add(&import->log, &(struct import_piece){.log = IMPORT_ENTRIES, .entries = &entry, .n = 1});
    }
    entry_release(entry);
    return rv;
}

/* The producer may have begun its next transaction in this partition, so the number counts too (I13). */
static bool is_committed(const struct import_job *job, const struct transaction *open)
{
    for (size_t i = 0; i < job->n_commits && !MUTANT(RESTORE_ABORTS_DECIDED); i++) {
        if (job->commits[i].producer_id == open->producer_id &&
            (job->commits[i].number == open->number || MUTANT(RESTORE_COMMITS_BY_PRODUCER))) {
            return true;
        }
    }
    return false;
}

static struct entry *marker_entry(const struct partition_import *import, uint64_t term, const struct transaction *open)
{
    struct record_marker marker = {
        .producer_id = open->producer_id,
        .producer_epoch = open->epoch,
        .commit = is_committed(import->job, open),
        .time_ms = MAX(import->log.time_ms, import->job->time_ms),
    };
    struct buf *buf = buf_new(NULL, RECORD_MARKER_SIZE_MAX);

    if (buf == NULL) {
        return NULL;
    }
    size_t size = record_marker_build(&marker, buf->data);
    record_batch_set_base_offset(buf->data, partition_fsm_high_watermark(import->replay.fsm));
    record_batch_set_leader_epoch(buf->data, (int32_t)term);
    struct entry *entry = entry_new(ENTRY_BATCH, buf, buf->data, (uint32_t)size);
    buf_release(buf);
    return entry;
}

static struct entry *translation_entry(const struct partition_import *import)
{
    Cairn__Native__PartitionRestored command = CAIRN__NATIVE__PARTITION_RESTORED__INIT;
    const struct queues *queues = partition_fsm_queues(import->replay.fsm);
    const struct import_job *job = import->job;
    uint64_t *ids = calloc(2 * (size_t)queues->n + 1, sizeof *ids);

    if (ids == NULL) {
        return NULL;
    }
    command.salt = job->salt;
    command.source_group = import->source_group;
    command.drops_queues = job->drops_queues;
    command.drops_erasures = import->requests.n_requests > 0;
    command.source_targets = ids;
    command.targets = ids + queues->n;
    queues_for_each (q, queues) {
        struct import_pair key = {.source_group = q->target};
        const struct import_pair *pair = bsearch(&key, job->pairs, job->n_pairs, sizeof key, import_pair_compare);
        if (pair != NULL) {
            command.source_targets[command.n_source_targets++] = pair->source_group;
            command.targets[command.n_targets++] = pair->group;
        }
    }
    struct entry *entry = restored_entry(&command);
    free(ids);
    return entry;
}

/* Adds the requests that are pending at the point, and the later ones, to those that the source has forgotten. */
static int collect_requests(struct partition_import *import)
{
    const struct partition_fsm *fsm = import->replay.fsm;
    const struct partition_erasure *pending = partition_fsm_erasure(fsm);
    enum erase_state state = import->compacts ? ERASE_RESTORED_COMPACTED : ERASE_RESTORED;
    int rv = 0;

    for (uint32_t i = 0; i < pending->n_requests && rv == 0; i++) {
        struct erase_request r = pending->requests[i];
        if (!erasure_matches_nothing(fsm, &r)) {
            r.state = r.state == ERASE_COUNTED || r.state == ERASE_RESTORED ? ERASE_RESTORED : state;
        }
        rv = erasure_add(&import->requests, r, r.keys.hashes);
    }
    for (uint32_t i = 0; i < import->later.n_requests && rv == 0; i++) {
        struct erase_request r = import->later.requests[i];
        r.state = state;
        if (erasure_find(&import->requests, &r.keys) == NULL) {
            rv = erasure_add(&import->requests, r, r.keys.hashes);
        }
    }
    return rv;
}

/* A backup is never edited, so it has the records of erased keys until it gets a new full copy. But then it has their
 * requests too. The replica erases these records again before anybody can read them. */
static int add_translation(struct partition_import *import, uint64_t term)
{
    int64_t end = partition_fsm_high_watermark(import->replay.fsm);
    int rv = import->job->applies_erasures ? collect_requests(import) : 0;

    if (rv == 0) {
        rv = add_own(import, term, translation_entry(import));
    }
    for (uint32_t i = 0; i < import->requests.n_requests && rv == 0; i++) {
        struct erase_request r = import->requests.requests[i];
        r.end = MUTANT(RESTORE_ERASES_NEWER_RECORDS) ? end : MIN(r.end, end);
        rv = add_own(import, term, erasure_restored_entry(&r));
    }
    return rv;
}

/* Readers go to the segments for what was skipped. */
static int add_local_start(struct partition_import *import, uint64_t term)
{
    const struct partition_fsm *fsm = import->replay.fsm;

    if (import->local_start <= partition_fsm_local_start(fsm)) {
        return 0;
    }
    if (import->local_start > partition_fsm_stored_end(fsm)) {
        return ERR_MALFORMED;
    }
    return add_own(import, term, partition_fsm_stored_entry(partition_fsm_tier(fsm)->epoch, NULL, import->local_start));
}

/* The log begins with a snapshot at the end of the segments. Clients ignore a leader whose epoch is below a batch's. */
static int add_history(struct partition_import *import)
{
    int rv = restored_add_history(import->replay.fsm, &import->history);

    import->log.index = MAX(import->log.index, 2); /* an empty replica never gets a snapshot of only entry 1 */
    import->log.term = MAX(import->log.term, import->history.term);
    import->log.time_ms = MAX(import->log.time_ms, import->job->time_ms);
    return rv != 0 ? rv : end_skipping(import);
}

static int end_source_entries(struct partition_import *import)
{
    if (import->has_history) {
        return add_history(import);
    }
    return import->skip_before > 0 ? end_skipping(import) : add_snapshot_if_due(import, true);
}

static int add_ending(struct partition_import *import)
{
    const struct follow_command frozen = {.source_epoch = -1, .frozen = !MUTANT(RESTORED_NOT_FROZEN)};
    const struct transaction *open;
    int rv = end_source_entries(import);
    const struct transactions *transactions = partition_fsm_transactions(import->replay.fsm);

    if (import->log.index == 0) { /* the backup has nothing of it; import_add() makes entry 1 name the founders */
        rv = add_own(import, 1, entry_new(ENTRY_CHANGE, NULL, NULL, 0));
    }
    uint64_t term = import->log.term + 1;
    if (rv == 0 && import->log_start > partition_fsm_log_start(import->replay.fsm)) {
        rv = add_own(import, term, partition_fsm_trim_entry(import->log_start));
    }
    if (rv == 0) {
        rv = add_local_start(import, term);
    }
    for (open = transactions_next(transactions, NULL); open != NULL && rv == 0;
         open = transactions_next(transactions, NULL)) {
        rv = add_own(import, term, marker_entry(import, term, open));
    }
    if (rv == 0) {
        rv = add_translation(import, term);
    }
    return rv != 0 ? rv : add_own(import, term, follow_entry(&frozen));
}

/* ---- the op ---- */

static void on_durable(void *data)
{
    struct partition_import_op *op = data;

    if (op->buf == NULL) {
        op->error = replica_resume(op->op.shard, op->import->log.group, op->import->log.replica);
    }
    shard_op_complete(&op->op);
}

static int write_out(struct shard *shard, struct partition_import_op *op)
{
    struct partition_import *import = op->import;
    int rv = import->log.host == NULL ? begin(shard, import) : 0;

    if (rv != 0) {
        return rv;
    }
    if (op->buf != NULL) {
        import->n_blocks++;
        rv = add_block(import, op);
    } else {
        rv = add_ending(import);
        partition_import_close(import);
    }
    return rv != 0 ? rv : import_sync(&import->log, op->buf == NULL, on_durable, op);
}

void partition_import_run(struct shard *shard, struct shard_op *shard_op)
{
    struct partition_import_op *op = container_of(shard_op, struct partition_import_op, op);
    struct partition_import *import = op->import;
    int rv = import->error;

    op->error = 0;
    if (rv == 0 && op->buf != NULL) {
        rv = admit_block(shard, op);
    }
    if (rv == 0) {
        rv = write_out(shard, op);
    }
    if (rv != ERR_BUSY) {
        import->error = rv;
    }
    if (rv != 0) {
        op->error = rv;
        shard_op_complete(shard_op);
    }
}
