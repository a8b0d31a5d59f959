#include "node/shard/partition/partition_lag.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "proto/base/stored_size.h"
#include "node/shard/partition/partition_tiered.h"
#include "raft/env/env_progress.h"

#define ROUGH_READ_MS 50     /* rough lags may read once in this time, ... */
#define ROUGH_BURST_MS 10000 /* ... and may save that up for so long */
#define ROUGH_SHARE 20       /* they do not read if the index knows the age within a twentieth */
#define SCANS_MAX 64         /* reads in search of a readable record; the next request continues it */
#define BUCKET_WAIT_MS 500   /* for one GET; then the time is estimated */

static void finish(struct partition_lag *lag, int error)
{
    struct partition *p = error == 0 && lag->question.asked ? partition_find(lag->op.shard, lag->group) : NULL;

    if (p != NULL) {
        lag->unread = partition_unread_answer(p, lag->offset, &lag->question);
    }
    lag->error = error;
    shard_op_complete(&lag->op);
}

static void read_done(struct wal_read *read, int status);

static void read_on(struct partition *p, struct partition_lag *lag)
{
    lag->read = (struct wal_read){.done = read_done};
    partition_seek_aim(&lag->seek, SEEK_READ_BYTES, &lag->read);
    if (group_read(p->replica.group, &lag->read)) {
        read_done(&lag->read, 0);
    }
}

static int64_t first_unread(const struct partition_lag *lag)
{
    return MAX(lag->offset, lag->log_start);
}

static bool in_doubt(struct partition *p, const struct partition_lag *lag)
{
    return p != NULL && lag->question.asked && partition_unread_in_doubt(p, first_unread(lag));
}

/* Batches before the one with the offset may come first. Markers and empty batches are passed over: one may be much
 * older than the record after it. */
static int64_t time_of_first(struct entry *const *entries, uint32_t n, int64_t offset)
{
    int64_t time_ms = entries[0]->time_ms;

    for (uint32_t i = 0; i < n; i++) {
        const struct entry *entry = entries[i];
        struct record_batch_header h;
        if (entry->kind != ENTRY_BATCH || record_batch_peek(entry->data, entry->length, &h) != 0) {
            continue;
        }
        time_ms = entry->time_ms;
        if (record_batch_offset_next(&h) > offset && !record_batch_is_control(&h) && h.count > 0) {
            break;
        }
    }
    return time_ms;
}

/* Moves the search past what is known to hold no readable record. False: it is there already. */
static bool skip_scanned(struct partition *p, struct partition_lag *lag)
{
    int64_t offset = partition_unread_scan_from(p, first_unread(lag));
    struct partition_seek seek;

    if (offset <= lag->seek.offset || partition_seek_begin(p, offset, &seek) != 0) {
        return false;
    }
    lag->seek = seek;
    return true;
}

static void read_done(struct wal_read *read, int status)
{
    struct partition_lag *lag = container_of(read, struct partition_lag, read);
    struct partition *p = partition_find(lag->op.shard, lag->group);

    if (status == 0 && p != NULL && partition_seek_narrow(&lag->seek, read)) {
        read_on(p, lag);
        return;
    }
    if (status == 0) {
        bool goes_on = in_doubt(p, lag) && !partition_unread_scan(p, first_unread(lag), read->entries, read->n, NULL);
        if (lag->scans == 0) {
            lag->time_ms = time_of_first(read->entries, read->n, first_unread(lag));
        }
        lag->seek.begin = read->entries[read->n - 1]->index + 1;
        for (uint32_t i = 0; i < read->n; i++) {
            entry_release(read->entries[i]);
        }
        free(read->entries);
        read->entries = NULL;
        if (goes_on && lag->scans == 0) {
            (void)skip_scanned(p, lag);
        }
        if (goes_on && ++lag->scans < SCANS_MAX) {
            read_on(p, lag);
            return;
        }
    } else if (lag->scans > 0 && in_doubt(p, lag)) {
        if (skip_scanned(p, lag)) { /* the read has left the compacted part */
            read_on(p, lag);
            return;
        }
        partition_unread_assume(p, first_unread(lag));
    }
    status = lag->scans > 0 ? 0 : status;
    finish(lag, status == ERR_NOT_FOUND ? ERR_LEADER_NOT_READY : status);
}

static void find_level(struct shard *shard, struct partition_lag *lag)
{
    struct group *g = group_host_find(shard_host(shard), lag->group);
    struct group_info info = {0};
    const struct core_config *config;

    lag->n_level = 0;
    if (g != NULL) {
        group_info(g, &info);
    }
    if (!info.leading || !info.ready) {
        return;
    }
    config = group_config(g);
    for (uint32_t i = 0; i < config->n && lag->n_level < GROUP_VOTERS_MAX; i++) {
        if (config->members[i].role == CORE_VOTER && group_is_level(g, config->members[i].id)) {
            lag->level_replicas[lag->n_level] = config->members[i].id;
            lag->level[lag->n_level++] = group_address_node(config->members[i].address);
        }
    }
}

/* Whether a rough lag may read now. If so, the read is counted. */
static bool may_read(struct shard *shard)
{
    uint64_t *paid_ms = &shard_partitions(shard)->lag_paid_ms;
    uint64_t now_ms = env_now_ms(shard->env);

    if (*paid_ms >= now_ms + ROUGH_BURST_MS) {
        return false;
    }
    *paid_ms = MAX(*paid_ms, now_ms) + ROUGH_READ_MS;
    return true;
}

static int64_t interpolate(const struct partition_span *span, int64_t offset)
{
    double span_ms = (double)(span->summary.last_ms - span->summary.appended_ms);

    return span->summary.last_ms -
           (int64_t)(span_ms * (double)(span->end - 1 - offset) / (double)(span->end - span->begin));
}

/* Takes the time of the record at @from from the index. False: read it. */
static bool estimate(struct shard *shard, const struct partition *p, int64_t from, struct partition_lag *lag)
{
    struct partition_span span;

    if (!partition_span_at(p, from, &span)) {
        return false;
    }
    int64_t span_ms = span.summary.last_ms - span.summary.appended_ms;
    if (span_ms > (env_wall_ms(shard->env) - span.summary.last_ms) / ROUGH_SHARE && may_read(shard)) {
        return false;
    }
    lag->time_ms = interpolate(&span, from);
    return true;
}

/* Reads the blocks from lag->seek.offset on. If the bucket fails or is slow, the estimate in lag->time_ms stays. */
static void read_bucket(struct segment_waiter *waiter, int status)
{
    struct partition_lag *lag = container_of(waiter, struct partition_lag, waiter);
    struct partition *p = partition_find(lag->op.shard, lag->group);
    struct tiered_block b;

    while (status == 0 && p != NULL && partition_is_tiered_at(p, lag->seek.offset)) {
        status = partition_tiered_block(p, lag->seek.offset, waiter, &b);
        if (status != 0) {
            break;
        }
        segment_cache_done(shard_segment_cache(lag->op.shard), b.batches);
        if (lag->scans++ == 0) {
            lag->time_ms = time_of_first(b.batches->entries, b.batches->n, first_unread(lag));
        }
        if (!in_doubt(p, lag) || lag->scans == SCANS_MAX ||
            partition_unread_scan(p, first_unread(lag), b.batches->entries, b.batches->n, b.footer)) {
            break;
        }
        lag->seek.offset = b.block->end;
    }
    if (status == SEGMENT_PENDING) {
        return;
    }
    if (status == 0 && in_doubt(p, lag) && lag->scans > 0) {
        if (lag->scans < SCANS_MAX && !partition_is_tiered_at(p, lag->seek.offset) &&
            partition_seek_begin(p, lag->seek.offset, &lag->seek) == 0) {
            read_on(p, lag);
            return;
        }
        partition_unread_assume(p, first_unread(lag));
    }
    finish(lag, p == NULL ? ERR_UNKNOWN_TOPIC : 0);
}

static int64_t saved_bytes(const struct partition *p)
{
    const struct batch_index *index = &p->index;
    size_t first = batch_index_log_begin(index);
    int64_t bytes = batch_index_bytes(index);
    int64_t log_bytes = first < index->n ? MIN(index->bytes - index->parts[first].bytes_before, bytes) : 0;

    return (int64_t)group_saved_bytes(p->replica.group, (uint64_t)log_bytes, (uint64_t)(bytes - log_bytes));
}

/* @features: what they have told of @p. */
static struct replica_size size_of(const struct partition *p, const struct partition_size *features)
{
    int64_t bytes = batch_index_bytes(&p->index);
    int64_t plain_bytes = bytes + (int64_t)group_overhead_bytes(p->replica.group) + features->once.disk_bytes;
    int64_t uploaded_bytes = p->settings.tier.enabled ? MAX(bytes - features->tier.lag_bytes, 0) : 0;
    struct replica_size size = {.group = p->replica.id, .bytes = bytes, .spare_bytes = compactor_spare_bytes(p)};

    size.saved_bytes = MIN(saved_bytes(p), plain_bytes);
    size.disk_bytes = plain_bytes - size.saved_bytes;
    if (!p->settings.topic_deleted) {
        size.plain_bytes = plain_bytes - uploaded_bytes;
        size.required_bytes = stored_part(size.plain_bytes, size.disk_bytes, plain_bytes);
    }
    return size;
}

struct replica_size replica_size_of(struct shard *shard, uint64_t group)
{
    struct partition *p = partition_find(shard, group);
    struct partition_size features = {0};

    if (p == NULL) {
        return (struct replica_size){0};
    }
    FEATURES_TELL(describe, p, &features);
    return size_of(p, &features);
}

static int64_t count_expired(const struct partition *p, const struct retention_preview *preview)
{
    struct retention_limits limits = p->settings.retention;

    limits.ms = preview->limits.ms;
    limits.bytes = preview->limits.bytes;
    limits.by_timestamp |= preview->limits.by_timestamp;
    limits.is_preview = true;
    return MAX(retention_find_start(&p->index, p->fsm, &limits, preview->at_ms) - partition_fsm_log_start(p->fsm), 0);
}

void partition_lag_run(struct shard *shard, struct shard_op *op)
{
    struct partition_lag *lag = container_of(op, struct partition_lag, op);
    struct partition *p = partition_find(shard, lag->group);
    struct partition_size size = {.keys = lag->keys};
    struct partition_span span;
    int64_t from;
    bool scans;
    int rv = p == NULL ? ERR_UNKNOWN_TOPIC : partition_check_leading(p);

    lag->time_ms = -1;
    find_level(shard, lag);
    if (rv != 0) {
        finish(lag, rv);
        return;
    }
    lag->log_start = partition_fsm_log_start(p->fsm);
    lag->tombstones_start = partition_fsm_marks(p->fsm)->expired;
    lag->high_watermark = partition_fsm_high_watermark(p->fsm);
    lag->unstable_records = lag->high_watermark - partition_fsm_last_stable(p->fsm);
    FEATURES_TELL(describe, p, &size);
    struct replica_size replica = size_of(p, &size);
    lag->bytes = replica.bytes;
    lag->disk_bytes = replica.disk_bytes;
    lag->spare_bytes = replica.spare_bytes;
    lag->once = size.once;
    lag->tier = size.tier;
    lag->n_keys = size.n_keys;
    lag->traffic = traffic_rates(&p->traffic, (int64_t)env_now_ms(shard->env));
    if (lag->preview.at_ms != 0) {
        lag->expired_records = count_expired(p, &lag->preview);
    }
    from = lag->offset < lag->log_start ? lag->log_start : lag->offset;
    if (from >= lag->high_watermark) {
        finish(lag, 0);
        return;
    }
    scans = in_doubt(p, lag) && (!lag->rough || may_read(shard));
    if (from == lag->log_start && !scans) {
        lag->time_ms = partition_oldest_ms(p); /* without a read */
        finish(lag, 0);
        return;
    }
    if (lag->rough && !scans && estimate(shard, p, from, lag)) {
        finish(lag, 0);
        return;
    }
    if (partition_is_tiered_at(p, from) && partition_span_at(p, from, &span)) {
        lag->time_ms = interpolate(&span, from);
        lag->seek.offset = from;
        lag->waiter = (struct segment_waiter){.done = read_bucket, .wait_ms = BUCKET_WAIT_MS};
        read_bucket(&lag->waiter, 0);
        return;
    }
    rv = partition_seek_begin(p, from, &lag->seek);
    if (rv != 0) {
        finish(lag, rv);
        return;
    }
    read_on(p, lag);
}

static size_t aborted_bytes(const struct shard *shard)
{
    size_t total = 0;

    partitions_for_each (p, shard) {
        total += follow_aborted(p->fsm, NULL);
    }
    return total * sizeof(struct aborted_transaction);
}

struct replica_size *replica_sizes(struct shard *shard, uint32_t *n)
{
    struct replica_size *sizes = calloc(HASH_COUNT(shard->replicas) + 1, sizeof *sizes);

    *n = 0;
    if (sizes != NULL) {
        partitions_for_each (p, shard) {
            struct partition_size features = {0};

            FEATURES_TELL(describe, p, &features);
            sizes[(*n)++] = size_of(p, &features);
        }
    }
    return sizes;
}

struct partition_size *partition_sizes(struct shard *shard, uint32_t *n)
{
    size_t count = HASH_COUNT(shard->replicas) + 1;
    struct partition_size *sizes = calloc(1, count * sizeof *sizes + aborted_bytes(shard));
    struct aborted_transaction *aborted = sizes == NULL ? NULL : (struct aborted_transaction *)(sizes + count);
    struct replica *r;
    struct replica *next;

    *n = 0;
    HASH_ITER (hh, shard->replicas, r, next) {
        struct partition *p = container_of(r, struct partition, replica);
        struct partition_size *size;
        if (sizes == NULL || !r->leading) {
            continue;
        }
        env_progress(shard->env);
        size = &sizes[(*n)++];
        size->group = r->id;
        group_health(r->group, &size->health);
        if (r->kind == &partition_kind) {
            size->bytes = batch_index_bytes(&p->index);
            if ((uint64_t)size->bytes > size->health.log_bytes) {
                size->health.log_bytes = (uint64_t)size->bytes; /* compacted records are not in the log */
            }
            size->log_start = partition_fsm_log_start(p->fsm);
            size->high_watermark = partition_fsm_high_watermark(p->fsm);
            size->follow = *follow_state_of(p->fsm);
            size->aborted = aborted;
            size->n_aborted = follow_aborted(p->fsm, aborted);
            aborted += size->n_aborted;
            FEATURES_TELL(describe, p, size);
            struct replica_size replica = size_of(p, size);
            size->disk_bytes = replica.disk_bytes;
            size->saved_bytes = replica.saved_bytes;
            size->spare_bytes = replica.spare_bytes;
            size->sustained = sustained_rates(p->sustained, (int64_t)env_now_ms(shard->env));
            if (r->ready) {
                size->traffic = traffic_rates(&p->traffic, (int64_t)env_now_ms(shard->env));
            }
            size->oldest_ms = partition_oldest_ms(p);
            size->delay = partition_delay_figures(p);
            size->blocked_ms = partition_unread_blocked_ms(p);
        }
    }
    return sizes;
}
