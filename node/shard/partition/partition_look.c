#include "node/shard/partition/partition_look.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_lag.h"
#include "node/shard/partition/partition_tiered.h"
#include "raft/env/env_progress.h"

/* A segment is much larger than a window, so its offsets are divided evenly. Returns how many hold about @bytes. */
static int64_t offsets_for(const struct partition_span *span, int64_t bytes)
{
    double share = (double)MIN(bytes, span->summary.bytes) / (double)span->summary.bytes;

    return MAX((int64_t)(share * (double)(span->end - span->begin)), 1);
}

static void find_local_windows(const struct partition *p, int64_t bytes, struct partition_look *out)
{
    const struct batch_part *first = batch_index_part(&p->index, p->fsm, out->begin);
    const struct batch_part *last = batch_index_part(&p->index, p->fsm, out->end - 1);
    const struct batch_part *at = last;

    if (last == NULL) {
        return;
    }
    first = first != NULL ? first : p->index.parts;
    while (at > first && last->bytes_before - at[-1].bytes_before < bytes) {
        at--;
    }
    out->window_begin = MAX(MAX(out->begin, at->base_offset), partition_fsm_local_start(p->fsm));
    at = first + 1;
    while (at <= last && at->bytes_before - first->bytes_before < bytes) {
        at++;
    }
    out->window_end = at <= last ? at->base_offset : out->end;
}

static void find_windows(const struct partition *p, int64_t bytes, struct partition_look *out)
{
    struct partition_span span;

    out->window_begin = out->begin;
    out->window_end = out->end;
    if (out->begin == out->end) {
        return;
    }
    find_local_windows(p, bytes, out);
    if (partition_is_tiered_at(p, out->end - 1) && partition_span_at(p, out->end - 1, &span)) {
        out->window_begin = MAX(MAX(out->begin, span.begin), out->end - offsets_for(&span, bytes));
    }
    if (partition_is_tiered_at(p, out->begin) && partition_span_at(p, out->begin, &span)) {
        out->window_end = MIN(MIN(out->end, span.end), out->begin + offsets_for(&span, bytes));
    }
}

static void look(const struct partition *p, const struct partition_looks *l, struct partition_look *out)
{
    const struct batch_index *index = &p->index;
    int64_t start = partition_fsm_log_start(p->fsm);
    int64_t end = l->stable ? partition_fsm_last_stable(p->fsm) : partition_fsm_high_watermark(p->fsm);
    bool has_records;
    struct partition_span span;

    has_records = start < end && partition_span_at(p, partition_fsm_high_watermark(p->fsm) - 1, &span);
    out->bytes = batch_index_bytes(index);
    out->stored_bytes = replica_size_of(p->replica.shard, p->replica.id).disk_bytes;
    out->remote_bytes = partition_tier_usage(index, p->fsm).remote_bytes;
    out->newest_ms = has_records ? span.summary.last_ms : -1;
    out->end = MIN(end, l->end);
    out->begin = MAX(start, l->begin);
    out->unstable = MAX(MIN(partition_fsm_high_watermark(p->fsm), l->end) - MAX(end, out->begin), 0);
    if (l->since_ms != 0) {
        bool found = partition_span_from_time(p, out->begin, l->since_ms, &span);
        out->begin = found ? MAX(out->begin, span.begin) : out->end;
    }
    out->begin = MIN(out->begin, out->end);
    out->late = out->end;
    if (l->until_ms > 0 && l->until_ms < INT64_MAX && partition_span_from_time(p, out->begin, l->until_ms + 1, &span)) {
        out->late = MIN(out->end, span.end);
    }
    out->time_ms = partition_span_at(p, out->late - 1, &span) ? span.summary.time_max : 0;
    find_windows(p, l->window_bytes, out);
}

/* Each shard writes only to the items of its own partitions. */
static void run(struct shard *shard, struct shard_op *op)
{
    struct partition_looks *l = container_of(op, struct partition_looks_op, op)->looks;

    for (struct partition_look *item = l->items; item < l->items + l->n; item++) {
        struct partition *p = partition_find(shard, item->group);

        env_progress(shard->env);
        if (p == NULL) {
            continue;
        }
        if (l->sample) {
            p->sampled_bytes = p->produced_bytes;
            p->sampled_records = p->produced_records;
            p->produced_bytes = p->produced_records = 0;
        }
        item->written_bytes = p->sampled_bytes;
        item->written_records = p->sampled_records;
        item->recent_bytes = p->produced_bytes;
        item->recent_records = p->produced_records;
        item->leads = partition_check_leading(p) == 0;
        if (item->leads && !l->sample) {
            look(p, l, item);
        }
    }
    shard_op_complete(op);
}

static void shard_done(struct shard_op *op)
{
    struct partition_looks *l = container_of(op, struct partition_looks_op, op)->looks;

    if (--l->pending == 0) {
        l->done(l);
    }
}

struct partition_looks *partition_looks_new(size_t capacity)
{
    struct partition_looks *l = calloc(1, sizeof *l + capacity * sizeof l->items[0]);

    if (l != NULL) {
        l->end = INT64_MAX;
    }
    return l;
}

void partition_looks(struct shards *set, struct partition_looks *l)
{
    uint32_t n = shards_count(set);

    l->pending = n;
    for (uint32_t i = 0; i < n; i++) {
        l->ops[i] = (struct partition_looks_op){.op = {.run = run, .done = shard_done}, .looks = l};
        shards_submit_to(set, i, &l->ops[i].op);
    }
}
