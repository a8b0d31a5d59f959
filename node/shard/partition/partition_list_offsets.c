/* List offsets: the ends of the log, and records by time. The index only has an upper bound for the times in each part
 * of the log, so the batches themselves are read to find the record. The same holds for the segments and blocks of
 * a tiered partition. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_tiered.h"
#include "proto/base/mutant.h"

#define BUCKET_WAIT_MS 5000 /* for one GET; then the client has to ask again */

static void look_on(struct partition *p, struct partition_list_offsets *list);

static void answer(struct partition_list_offsets *list, int64_t offset, int64_t timestamp_ms)
{
    list->offset = offset;
    list->timestamp_ms = timestamp_ms;
    list->leader_epoch = offset >= 0 ? list->batch_epoch : -1;
}

static void list_finish(struct partition_list_offsets *list, int error)
{
    struct partition *p = partition_find(list->op.shard, list->group);
    list->error = error;
    if (error == 0 && list->stable && list_offsets_is_search(list->time_ms) &&
        (p == NULL || list->offset >= partition_fsm_last_stable(p->fsm))) {
        answer(list, -1, -1);
    }
    if (list->leader_epoch != (int32_t)list->term && MUTANT(LIST_OFFSETS_CURRENT_EPOCH)) {
        list->leader_epoch = (int32_t)list->term;
    }
    partition_fill_end(p, &list->where, error, list->term);
    shard_op_complete(&list->op);
}

/* The batch cannot be read: answer with its first record that counts. If a reader begins too early, it misses
 * nothing. */
static void answer_bound(struct partition_list_offsets *list)
{
    answer(list, list->batch_offset > list->position ? list->batch_offset : list->position,
           list->time_ms == TIME_NEWEST ? list->batch_time : list->time_ms);
}

/* Whether this record is the answer. For TIME_NEWEST, it remembers the newest record so far. */
static bool record_fits(struct partition_list_offsets *list, const struct record *record)
{
    if (record->offset < list->position) {
        return false;
    }
    if (list->time_ms != TIME_NEWEST) {
        return record->timestamp >= list->time_ms && record->timestamp != RECORD_TIMESTAMP_NONE;
    }
    if (record->timestamp > list->timestamp_ms ||
        (record->timestamp == list->timestamp_ms && record->offset < list->offset)) {
        answer(list, record->offset, record->timestamp);
    }
    return false;
}

/* True: the answer is found. */
static bool look_into(struct partition_list_offsets *list, const struct entry *entry)
{
    struct record_iter it;
    struct record record;

    if (record_iter_init(&it, entry->data, entry->length, &list->op.shard->scratch) != 0) {
        answer_bound(list);
        return true;
    }
    while (record_iter_next(&it, &record)) {
        if (record_fits(list, &record)) {
            answer(list, record.offset, record.timestamp);
            return true;
        }
    }
    if (record_iter_error(&it) != 0) {
        answer_bound(list);
        return true;
    }
    if (list->time_ms != TIME_NEWEST) {
        list->position = record_batch_offset_next(&it.batch);
    }
    return false;
}

/* Whether the batch may have the record. */
static bool is_candidate(const struct partition_list_offsets *list)
{
    if (list->time_ms != TIME_NEWEST) {
        return list->batch_time >= list->time_ms;
    }
    return list->batch_time > list->timestamp_ms ||
           (list->batch_time == list->timestamp_ms && list->batch_offset < list->offset);
}

/* True: the answer is found. */
static bool look_at(struct partition_list_offsets *list, const struct entry *entry)
{
    struct record_batch_header batch;

    if (entry->kind != ENTRY_BATCH || record_batch_peek(entry->data, entry->length, &batch) != 0 ||
        record_batch_offset_next(&batch) <= list->position) {
        return false;
    }
    if (batch.base_offset >= list->place.end_offset) {
        list->next = 0;
        return false;
    }
    if (!list_offsets_is_search(list->time_ms)) { /* only the epoch was missing */
        list->leader_epoch = batch.leader_epoch;
        return true;
    }
    list->batch_offset = batch.base_offset;
    list->batch_epoch = batch.leader_epoch;
    list->batch_time = batch_time_max(&batch, entry);
    if (batch.count == 0 || !is_candidate(list)) {
        if (list->time_ms != TIME_NEWEST) {
            list->position = record_batch_offset_next(&batch);
        }
        return false;
    }
    if (list->batches == LIST_OFFSETS_BATCHES_MAX) {
        answer_bound(list);
        return true;
    }
    list->batches++;
    return look_into(list, entry);
}

static void read_done(struct wal_read *read, int status)
{
    struct partition_list_offsets *list = container_of(read, struct partition_list_offsets, read);
    struct partition *p = partition_find(list->op.shard, list->group);
    bool found = false;

    if (status != 0) {
        list_finish(list, partition_read_failed(p, read, status));
        return;
    }
    list->next = read->first + read->n;
    for (uint32_t i = 0; i < read->n; i++) {
        found = found || (list->next != 0 && look_at(list, read->entries[i]));
        entry_release(read->entries[i]);
    }
    free(read->entries);
    read->entries = NULL;
    if (found) {
        list_finish(list, 0);
    } else if (p == NULL) {
        list_finish(list, ERR_UNKNOWN_TOPIC);
    } else {
        look_on(p, list);
    }
}

/* ---- in the bucket ----------------------------------------------------------------------------------------------- */

enum { GO_ON = 0, FOUND = SEGMENT_PENDING - 1 }; /* other results are SEGMENT_PENDING and errors */

static void bucket_answered(struct segment_waiter *waiter, int status)
{
    struct partition_list_offsets *list = container_of(waiter, struct partition_list_offsets, waiter);
    struct partition *p = partition_find(list->op.shard, list->group);
    int rv = p == NULL ? ERR_UNKNOWN_TOPIC : partition_check_leading(p);

    if (rv != 0 || status != 0) {
        list_finish(list, rv != 0 ? rv : ERR_LEADER_NOT_READY);
        return;
    }
    look_on(p, list);
}

static int look_at_block(struct partition *p, struct partition_list_offsets *list, const struct tier_segment *segment,
                         const struct segment_block *block)
{
    struct segment_cache *cache = shard_segment_cache(p->replica.shard);
    struct segment_batches *batches;
    int rv = segment_cache_block(cache, p->replica.id, &segment->ref, block->begin, &list->waiter, &batches);

    if (rv != 0) {
        return rv;
    }
    segment_cache_done(cache, batches);
    list->place = (struct batch_place){block->begin, block->end, 0, block->summary.time_max};
    for (uint32_t i = 0; i < batches->n; i++) {
        if (look_at(list, batches->entries[i])) {
            return FOUND;
        }
    }
    return GO_ON;
}

/* One step of a lookup by time, from a position that is only in the bucket. */
static int step_by_time(struct partition *p, struct partition_list_offsets *list)
{
    const struct tier_segment *segment = tier_find(partition_fsm_tier(p->fsm), list->position);
    const struct segment_footer *footer;
    const struct segment_block *block;
    int rv;

    if (segment->lost || segment->summary.time_max < list->time_ms) {
        list->position = segment->ref.name.end;
        return GO_ON;
    }
    rv = segment_cache_footer(shard_segment_cache(p->replica.shard), p->replica.id, &segment->ref, &list->waiter,
                              &footer);
    if (rv != 0) {
        return rv;
    }
    block = &footer->blocks[segment_block_find(footer, list->position)];
    rv = block->summary.time_max < list->time_ms ? GO_ON : look_at_block(p, list, segment, block);
    if (rv == GO_ON) {
        list->position = block->end;
    }
    return rv;
}

/* The order of TIME_NEWEST: newest first, and lowest offset first among equal times. */
static bool precedes(int64_t time_ms, int64_t offset, int64_t other_ms, int64_t other_offset)
{
    return time_ms > other_ms || (time_ms == other_ms && offset < other_offset);
}

/* Whether @place follows @last, precedes @best (end 0: there is none), and may have a better record. */
static bool is_next_newest(const struct partition *p, const struct partition_list_offsets *list,
                           const struct batch_place *place, const struct batch_place *last,
                           const struct batch_place *best)
{
    return place->end_offset > list->position && place->base_offset < partition_fsm_local_start(p->fsm) &&
           precedes(place->time_max, place->base_offset, list->timestamp_ms, list->offset) &&
           precedes(last->time_max, last->base_offset, place->time_max, place->base_offset) &&
           (best->end_offset == 0 || precedes(place->time_max, place->base_offset, best->time_max, best->base_offset));
}

static const struct batch_place before_all = {.base_offset = -1, .time_max = INT64_MAX};

/* One step of TIME_NEWEST. list->segment is the last segment that is finished, and list->place the last block. */
static int step_newest(struct partition *p, struct partition_list_offsets *list)
{
    const struct tier_state *tier = partition_fsm_tier(p->fsm);
    const struct tier_segment *segment = NULL;
    const struct segment_block *block = NULL;
    struct batch_place best_segment = {0};
    struct batch_place best_block = {0};
    const struct segment_footer *footer;
    int rv;

    for (size_t i = 0; i < tier->n; i++) {
        const struct tier_segment *s = &tier->segments[i];
        struct batch_place place = {s->ref.name.begin, s->ref.name.end, 0, s->summary.time_max};
        if (is_next_newest(p, list, &place, &list->segment, &best_segment)) {
            best_segment = place;
            segment = s;
        }
    }
    if (segment == NULL) {
        return FOUND; /* the newest record so far, or offset -1 */
    }
    rv = segment_cache_footer(shard_segment_cache(p->replica.shard), p->replica.id, &segment->ref, &list->waiter,
                              &footer);
    if (rv != 0) {
        return rv;
    }
    if (list->place.base_offset < best_segment.base_offset || list->place.base_offset >= best_segment.end_offset) {
        list->place = before_all;
    }
    for (size_t i = 0; i < footer->n_blocks; i++) {
        const struct segment_block *b = &footer->blocks[i];
        struct batch_place place = {b->begin, b->end, 0, b->summary.time_max};
        if (is_next_newest(p, list, &place, &list->place, &best_block)) {
            best_block = place;
            block = b;
        }
    }
    if (block == NULL) {
        list->segment = best_segment;
        return GO_ON;
    }
    return look_at_block(p, list, segment, block);
}

/* True: the lookup goes on with the local records. Otherwise it has ended, or waits. */
static bool look_in_bucket(struct partition *p, struct partition_list_offsets *list)
{
    int rv = GO_ON;

    list->waiter = (struct segment_waiter){.done = bucket_answered, .wait_ms = BUCKET_WAIT_MS};
    list->position = MAX(list->position, partition_fsm_log_start(p->fsm));
    while (rv == GO_ON && (list->time_ms == TIME_NEWEST || partition_is_tiered_at(p, list->position))) {
        rv = list->time_ms == TIME_NEWEST ? step_newest(p, list) : step_by_time(p, list);
    }
    if (rv != GO_ON && rv != SEGMENT_PENDING) {
        list_finish(list, rv == FOUND ? 0 : ERR_LEADER_NOT_READY);
    }
    return rv == GO_ON;
}

/* ---- on the disk ------------------------------------------------------------------------------------------------- */

/* The next part of the log that may have the record. False: there is none. */
static bool next_place(const struct partition *p, struct partition_list_offsets *list)
{
    if (list->time_ms != TIME_NEWEST) {
        return batch_index_find_time(&p->index, p->fsm, list->position, list->time_ms, &list->place) == 0;
    }
    /* Parts come in the order of their newest times. If this one cannot have a newer record than the one found, neither
     * can later ones. */
    return batch_index_next_newest(&p->index, p->fsm, &list->place) == 0 &&
           (list->place.time_max > list->timestamp_ms ||
            (list->place.time_max == list->timestamp_ms && list->place.base_offset < list->offset));
}

/* The newest record is usually a local one, and then no segment has to be read. */
static void local_part_ended(struct partition *p, struct partition_list_offsets *list)
{
    if (list->time_ms != TIME_NEWEST) {
        list_finish(list, 0); /* with offset -1 */
        return;
    }
    list->local_searched = true;
    list->segment = list->place = before_all;
    look_in_bucket(p, list);
}

static void look_on(struct partition *p, struct partition_list_offsets *list)
{
    if (list->local_searched) {
        look_in_bucket(p, list);
        return;
    }
    if (list->next == 0 || list->next == partition_run_end(p, list->next)) {
        /* A lookup by time never returns to a part that is finished. */
        if (list->time_ms != TIME_NEWEST && list->place.end_offset > list->position) {
            list->position = list->place.end_offset;
        }
        list->next = 0;
        if (list->time_ms != TIME_NEWEST && !MUTANT(TIER_TIME_SKIPS_BUCKET) && !look_in_bucket(p, list)) {
            return;
        }
        if (!next_place(p, list)) {
            local_part_ended(p, list);
            return;
        }
        list->next = list->place.index;
    }
    list->read = (struct wal_read){.group = p->replica.id,
                                   .first = list->next,
                                   .n_max = WAL_READ_ENTRIES_MAX,
                                   .bytes_max = SEEK_READ_BYTES,
                                   .done = read_done};
    if (group_read(p->replica.group, &list->read)) {
        read_done(&list->read, 0);
    }
}

static int64_t named_offset(const struct partition *p, const struct partition_list_offsets *list)
{
    const struct tier_state *tier = partition_fsm_tier(p->fsm);

    switch (list->time_ms) {
    case TIME_HIGH_WATERMARK:
        return list->stable ? partition_fsm_last_stable(p->fsm) : partition_fsm_high_watermark(p->fsm);
    case TIME_LOCAL_START:
        return partition_fsm_local_start(p->fsm);
    case TIME_LAST_TIERED:
        return tier->n > 0 ? partition_fsm_stored_end(p->fsm) - 1 : -1;
    case TIME_PENDING_UPLOAD:
        return tier->n > 0 || p->settings.tier.enabled ? partition_fsm_stored_end(p->fsm) : -1;
    default:
        return partition_fsm_log_start(p->fsm);
    }
}

static void search_from(struct partition *p, struct partition_list_offsets *list, int64_t position)
{
    list->position = position;
    list->place = (struct batch_place){.time_max = INT64_MAX};
    list->next = 0;
    list->batches = 0;
    list->local_searched = false;
    look_on(p, list);
}

static void list_confirmed(struct group_barrier *barrier, int status)
{
    struct partition_list_offsets *list = container_of(barrier, struct partition_list_offsets, barrier);
    struct partition *p = partition_find(list->op.shard, list->group);
    if (p == NULL || status != 0) {
        list_finish(list, p == NULL ? ERR_UNKNOWN_TOPIC : ERR_NOT_LEADER);
        return;
    }
    if (list_offsets_is_search(list->time_ms)) {
        search_from(p, list, partition_fsm_log_start(p->fsm));
        return;
    }
    list->offset = named_offset(p, list);
    list->leader_epoch = (int32_t)partition_fsm_epoch_at(p->fsm, list->offset);
    /* A promoted mirror has forgotten the epochs of the records that it copied, but their batches have them. The bucket
     * is not asked, because consumers must be able to start while it is unavailable. */
    if (list->leader_epoch < 0 && list->offset >= partition_fsm_local_start(p->fsm)) {
        search_from(p, list, list->offset);
    } else {
        list_finish(list, 0);
    }
}

void partition_list_offsets_run(struct shard *shard, struct shard_op *op)
{
    struct partition_list_offsets *list = container_of(op, struct partition_list_offsets, op);
    struct partition *p = partition_find(shard, list->group);
    int rv;

    list->offset = -1;
    list->timestamp_ms = -1;
    list->leader_epoch = -1;
    if (p == NULL) {
        list->error = ERR_UNKNOWN_TOPIC;
        shard_op_complete(op);
        return;
    }
    rv = partition_check_leading(p);
    if (rv == 0) {
        list->term = p->replica.term;
        list->barrier.done = list_confirmed;
        if (MUTANT(LIST_OFFSETS_WITHOUT_BARRIER)) {
            list_confirmed(&list->barrier, 0);
            return;
        }
        rv = group_barrier(p->replica.group, &list->barrier);
    }
    if (rv != 0) {
        list_finish(list, rv);
    }
}
