/* The part of a fetch that takes batches from the bucket. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_tiered.h"
#include "proto/base/mutant.h"

/* Add the aborted transactions with records in [@begin, fetch->position), unless earlier batches have brought them. */
static int add_aborted(struct partition_fetch *fetch, const struct segment_footer *footer, int64_t begin)
{
    for (size_t i = 0; i < footer->n_aborted && footer->aborted[i].first_offset < fetch->position; i++) {
        const struct segment_aborted *a = &footer->aborted[i];
        struct aborted_transaction found = {a->producer_id, a->first_offset, a->marker_offset, a->marker_offset};
        int rv = a->marker_offset < begin || MUTANT(TIER_FETCH_FORGETS_ABORTS)
                     ? 0
                     : partition_fetch_add_aborted(fetch, &found);
        if (rv != 0) {
            return rv;
        }
    }
    fetch->named_end = fetch->position;
    return 0;
}

/* Take the batches of @b from the fetch's position on, while they fit into @max_bytes. With @at_least_one, the first
 * always fits. Errors: ERR_NOMEM. */
static int take_batches(struct partition_fetch *fetch, const struct tiered_block *b, uint32_t max_bytes,
                        bool at_least_one)
{
    struct entry *const *entries = b->batches->entries;
    uint32_t first = tiered_block_find(b, fetch->position);
    int64_t begin = fetch->position;
    uint32_t bytes = fetch->bytes;
    uint32_t end = first;
    struct record_batch_header last;
    struct entry **grown;

    while (end < b->batches->n && (bytes + entries[end]->length <= max_bytes || (end == first && at_least_one))) {
        bytes += entries[end++]->length;
    }
    if (end == first || record_batch_peek(entries[end - 1]->data, entries[end - 1]->length, &last) != 0) {
        return 0;
    }
    grown = (struct entry **)realloc((void *)fetch->entries, (fetch->n + (size_t)(end - first)) * sizeof(void *));
    if (grown == NULL) {
        return ERR_NOMEM;
    }
    fetch->entries = grown;
    for (uint32_t i = first; i < end; i++) {
        grown[fetch->n++] = entry_acquire(entries[i]);
    }
    fetch->bytes = bytes;
    fetch->position = record_batch_offset_next(&last);
    return fetch->stable || fetch->tiered_aborted ? add_aborted(fetch, b->footer, begin) : 0;
}

/* As on the disk, a few partitions of a large fetch get long reads, and the others have their turn next time. */
static bool take_turn(struct partition_fetch *fetch, const struct tiered_block *b)
{
    uint32_t first = tiered_block_find(b, fetch->position);

    if (first < b->batches->n && !partition_fetch_take_oversized(fetch, b->batches->entries[first]->length)) {
        return false;
    }
    if (fetch->disk_room == NULL) {
        return true;
    }
    if (*fetch->disk_room <= 0 && fetch->n == 0) {
        return false;
    }
    fetch->max_bytes = fetch->disk_max_bytes;
    *fetch->disk_room -= fetch->max_bytes;
    fetch->disk_room = NULL;
    return true;
}

/* A client drops a producer's batches from the first offset of an aborted transaction until it sees the marker, which a
 * lost segment may have held. So the placeholder of such a segment is alone in its response. */
static bool close_at_loss(struct partition_fetch *fetch, const struct tier_segment *segment)
{
    fetch->is_closed = segment->lost && fetch->n > 0 && !MUTANT(LOST_SEGMENT_SHARES_FETCH);
    return fetch->is_closed;
}

int partition_fetch_tiered(struct partition *p, struct partition_fetch *fetch)
{
    struct shard *shard = p->replica.shard;
    uint32_t bytes_before = fetch->bytes;
    struct tiered_block b;
    uint32_t max_bytes;
    int rv = partition_tiered_block(p, fetch->position, fetch->hurried ? NULL : &fetch->waiter, &b);

    if (rv != 0 || close_at_loss(fetch, b.segment) || !take_turn(fetch, &b)) {
        return rv == SEGMENT_PENDING && fetch->hurried ? 0 : rv;
    }
    max_bytes = fetch->max_bytes == 0 ? SHARD_FETCH_BYTES_MAX : MIN(fetch->max_bytes, SHARD_FETCH_BYTES_MAX);
    for (bool is_first = true;; is_first = false) {
        partition_tiered_read_ahead(p, &b);
        rv = take_batches(fetch, &b, max_bytes, is_first);
        if (rv != 0) {
            partition_fetch_release(fetch);
            return rv;
        }
        (void)close_at_loss(fetch, b.segment);
        if (fetch->position < b.block->end) {
            break;
        }
        segment_cache_done(shard_segment_cache(shard), b.batches);
        /* Go on with the next block if it is there, and a batch like the last one would fit. */
        if (fetch->is_closed || fetch->bytes + fetch->entries[fetch->n - 1]->length > max_bytes ||
            !partition_is_tiered_at(p, fetch->position) || partition_tiered_block(p, fetch->position, NULL, &b) != 0 ||
            close_at_loss(fetch, b.segment)) {
            break;
        }
    }
    shard->stats.fetched_bytes += fetch->bytes - bytes_before;
    partition_count_served(p, fetch->bytes - bytes_before, 0);
    fetch->pause_ms = replay_pause_ms(p, fetch->bytes - bytes_before, 0);
    return 0;
}
