#include "node/shard/partition/partition_tiered.h"

#include <assert.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"

#define AHEAD_STEPS_MAX 64 /* blocks and footers; it limits the read-ahead of small ones */

struct segment_cache *shard_segment_cache(const struct shard *shard)
{
    return shard_partitions(shard)->segments;
}

bool partition_is_tiered_at(const struct partition *p, int64_t offset)
{
    return offset < partition_fsm_local_start(p->fsm) && offset >= partition_fsm_log_start(p->fsm);
}

int partition_tiered_block(struct partition *p, int64_t offset, struct segment_waiter *waiter, struct tiered_block *out)
{
    struct segment_cache *cache = shard_segment_cache(p->replica.shard);
    int rv;

    out->segment = tier_find(partition_fsm_tier(p->fsm), offset);
    assert(out->segment != NULL); /* I12 */
    rv = segment_cache_block(cache, p->replica.id, &out->segment->ref, offset, waiter, &out->batches);
    if (rv == 0) {
        out->footer = out->batches->footer;
        out->block = out->footer->blocks;
    }
    return rv;
}

uint32_t tiered_block_find(const struct tiered_block *b, int64_t offset)
{
    uint32_t first = 0;
    uint32_t last = b->batches->n - 1;

    while (first < last) {
        uint32_t middle = first + (last - first) / 2;
        const struct entry *entry = b->batches->entries[middle];
        struct record_batch_header h;
        if (record_batch_peek(entry->data, entry->length, &h) == 0 && record_batch_offset_next(&h) > offset) {
            last = middle;
        } else {
            first = middle + 1;
        }
    }
    return first;
}

void partition_tiered_read_ahead(struct partition *p, const struct tiered_block *b)
{
    struct segment_cache *cache = shard_segment_cache(p->replica.shard);
    const struct tier_state *tier = partition_fsm_tier(p->fsm);
    uint32_t window = MIN(MAX(b->batches->ahead_bytes, b->block->size), TIERED_AHEAD_BYTES_MAX);
    uint32_t next_window = MIN(2 * window, TIERED_AHEAD_BYTES_MAX);
    int64_t offset = b->block->end;
    int64_t left = window;

    for (int i = 0; i < AHEAD_STEPS_MAX && left > 0 && partition_is_tiered_at(p, offset); i++) {
        const struct tier_segment *segment = tier_find(tier, offset);
        const struct segment_footer *footer = segment_cache_prefetch_footer(cache, p->replica.id, &segment->ref);
        const struct segment_block *block;

        if (footer == NULL) { /* a later read loads its blocks */
            left -= segment->ref.footer_offset;
            offset = segment->ref.name.end;
            continue;
        }
        block = &footer->blocks[segment_block_find(footer, offset)];
        if (!segment_cache_prefetch(cache, p->replica.id, &segment->ref, footer, block, next_window)) {
            return;
        }
        left -= block->size;
        offset = block->end;
    }
}

/* ---- spans ------------------------------------------------------------------------------------------------------- */

static struct partition_span span_of_segment(const struct tier_segment *s)
{
    return (struct partition_span){s->ref.name.begin, s->ref.name.end, s->bytes_end - s->summary.bytes, s->summary};
}

bool partition_span_at(const struct partition *p, int64_t offset, struct partition_span *out)
{
    const struct batch_part *part = batch_index_part(&p->index, p->fsm, offset);
    bool is_last;

    if (partition_is_tiered_at(p, offset)) {
        *out = span_of_segment(tier_find(partition_fsm_tier(p->fsm), offset));
        return true;
    }
    if (part == NULL) {
        return false;
    }
    is_last = part == &p->index.parts[p->index.n - 1];
    *out = (struct partition_span){
        .begin = part->base_offset,
        .end = is_last ? partition_fsm_high_watermark(p->fsm) : part[1].base_offset,
        .bytes_before = part->bytes_before,
        .summary = {(is_last ? p->index.bytes : part[1].bytes_before) - part->bytes_before, part->appended_ms,
                    part->last_ms, part->newest_ms, part->time_max},
    };
    return true;
}

bool partition_span_from_time(const struct partition *p, int64_t offset, int64_t time_ms, struct partition_span *out)
{
    const struct tier_state *tier = partition_fsm_tier(p->fsm);
    int64_t local_start = partition_fsm_local_start(p->fsm);
    struct batch_place place;

    offset = MAX(offset, partition_fsm_log_start(p->fsm));
    if (offset < local_start) {
        for (size_t i = (size_t)(tier_find(tier, offset) - tier->segments);
             i < tier->n && tier->segments[i].ref.name.begin < local_start; i++) {
            if (tier->segments[i].summary.time_max >= time_ms) {
                *out = span_of_segment(&tier->segments[i]);
                return true;
            }
        }
    }
    return batch_index_find_time(&p->index, p->fsm, offset, time_ms, &place) == 0 &&
           partition_span_at(p, place.end_offset - 1, out);
}

int64_t partition_oldest_ms(const struct partition *p)
{
    if (partition_is_tiered_at(p, partition_fsm_log_start(p->fsm))) {
        return partition_fsm_tier(p->fsm)->segments[0].summary.appended_ms;
    }
    return batch_index_oldest_ms(&p->index);
}
