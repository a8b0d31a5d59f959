/* How queues read their partition: with the same requests as clients. What is in memory comes at once. What comes from
 * the disk or the bucket is kept until the step that asked for it runs again. */
#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/partition/partition_tiered.h"
#include "node/shard/queue/queue_office.h"
#include "proto/base/mutant.h"

#define READ_BYTES (256u << 10)
#define READ_COST_BYTES (16u << 10) /* each read counts as this much work */
#define STEP_BYTES (2u << 20)       /* of work, after which a step lets the loop go on */
#define UNUSED_MAX 8                /* reads of a partition that are under way, or wait for their step */
#define KEEP_MS 100

struct wanted {
    enum { BY_OFFSET, BY_AGE, BY_TIME } by; /* the first is a fetch, and the others are searches */
    int64_t ms;
};

struct read {
    struct list link;
    struct queue_office *office; /* NULL: an orphan */
    enum { READ_BEGINS, READ_WAITS, READ_ENDED, READ_USED } state;
    uint64_t ended_ms;
    int64_t expired; /* compaction's mark at the beginning; with the next one, aborted transactions are forgotten */
    struct wanted wanted;
    struct partition_fetch fetch;
    struct partition_list_offsets search;
};

static void read_free(struct read *r)
{
    list_remove(&r->link);
    partition_fetch_release(&r->fetch);
    free(r);
}

static void ended(struct read *r)
{
    assert(r->state == READ_BEGINS || r->state == READ_WAITS);
    if (r->office == NULL) {
        read_free(r);
        return;
    }
    if (r->state == READ_WAITS) {
        replica_mark_dirty(&r->office->partition->replica);
    }
    r->state = READ_ENDED;
    r->ended_ms = env_now_ms(r->office->shard->env);
}

static void fetched(struct shard_op *op)
{
    struct read *r = container_of(op, struct read, fetch.op);

    op->shard->stats.fetched_bytes -= r->fetch.bytes; /* only what members get counts */
    ended(r);
}

static void searched(struct shard_op *op)
{
    ended(container_of(op, struct read, search.op));
}

static void begin(struct read *r, int64_t offset)
{
    struct queue_office *o = r->office;

    if (r->wanted.by == BY_OFFSET) {
        r->fetch.group = o->partition->replica.id;
        r->fetch.offset = offset;
        r->fetch.max_bytes = READ_BYTES;
        r->fetch.tiered_aborted = true;
        r->fetch.op.done = fetched;
        shard_run_own(o->shard, &r->fetch.op, partition_fetch_run);
    } else {
        r->search.group = o->partition->replica.id;
        r->search.time_ms = MAX(r->wanted.by == BY_AGE ? office_wall_ms(o) - r->wanted.ms : r->wanted.ms, 0);
        r->search.op.done = searched;
        shard_run_own(o->shard, &r->search.op, partition_list_offsets_run);
    }
    r->state = r->state == READ_BEGINS ? READ_WAITS : r->state;
}

/* The batch came from the disk, and the partition has since dropped the aborted transactions of that range. */
static bool has_left_disk(const struct read *r, int64_t offset)
{
    return r->state != READ_WAITS && r->fetch.n > 0 && offset >= r->fetch.named_end &&
           partition_is_tiered_at(r->office->partition, offset);
}

/* Find a read, or begin it. One that has failed is found too, so the next attempt comes after KEEP_MS. NULL: it has not
 * ended. */
static struct read *get(struct queue_office *o, int64_t offset, struct wanted wanted, size_t *spent_bytes)
{
    int64_t expired = partition_fsm_marks(o->partition->fsm)->expired;
    uint32_t unused = 0;
    struct read *r;

    list_for_each (pos, &o->reads) {
        r = list_entry(pos, struct read, link);
        if (r->wanted.by == wanted.by && r->wanted.ms == wanted.ms && r->expired == expired && !has_left_disk(r, offset) &&
            (offset == r->fetch.offset || (offset > r->fetch.offset && offset < r->fetch.position))) {
            return r->state == READ_WAITS ? NULL : r;
        }
        unused += r->state != READ_USED;
    }
    r = unused < UNUSED_MAX ? calloc(1, sizeof *r) : NULL;
    if (r == NULL) {
        office_wake_at(o, o->now_ms + QUEUE_RETRY_MS);
        return NULL;
    }
    r->office = o;
    r->expired = expired;
    r->wanted = wanted;
    *spent_bytes += READ_COST_BYTES;
    list_push_front(&o->reads, &r->link);
    begin(r, offset);
    return r->state == READ_WAITS ? NULL : r;
}

static bool search(struct queue_office *o, struct wanted wanted, int64_t *offset)
{
    struct read *r = get(o, 0, wanted, &(size_t){0});

    if (r == NULL || r->search.error != 0) {
        return false;
    }
    r->state = READ_USED;
    *offset = r->search.offset >= 0 ? r->search.offset : r->search.where.high_watermark;
    return true;
}

bool queue_read_age(struct queue_office *o, int64_t age_ms, int64_t *offset)
{
    return search(o, (struct wanted){BY_AGE, age_ms}, offset);
}

bool queue_read_time(struct queue_office *o, int64_t time_ms, int64_t *offset)
{
    return search(o, (struct wanted){BY_TIME, time_ms}, offset);
}

void queue_reads_tidy(struct queue_office *o, bool all)
{
    list_for_each_safe (pos, &o->reads) {
        struct read *r = list_entry(pos, struct read, link);
        if (r->state == READ_ENDED && !all && o->now_ms < r->ended_ms + KEEP_MS) {
            office_wake_at(o, r->ended_ms + KEEP_MS);
        } else if (r->state != READ_WAITS) {
            office_wake_at(o, r->state == READ_ENDED ? o->now_ms : UINT64_MAX);
            read_free(r);
        } else if (all) {
            r->office = NULL;
            list_remove(pos);
            list_push_back(&shard_queues(o->shard)->orphans, pos);
        }
    }
}

void queue_reads_free(struct list *reads)
{
    list_for_each_safe (pos, reads) {
        read_free(list_entry(pos, struct read, link));
    }
}

/* ---- records ----------------------------------------------------------------------------------------------------- */

/* The first batch that ends after @offset. The last one of @fetch does. */
static const struct entry *batch_at(const struct partition_fetch *fetch, int64_t offset)
{
    uint32_t first = 0;
    uint32_t last = fetch->n - 1;

    assert(fetch->n > 0);
    while (first < last) {
        uint32_t middle = first + (last - first) / 2;
        const struct entry *entry = fetch->entries[middle];
        struct record_batch_header h;
        if (record_batch_peek(entry->data, entry->length, &h) == 0 && record_batch_offset_next(&h) > offset) {
            last = middle;
        } else {
            first = middle + 1;
        }
    }
    return fetch->entries[first];
}

static int find_aborted(struct queue_reader *r, const struct partition_fetch *fetch)
{
    const struct record_batch_header *h = &r->iter.batch;
    struct aborted_transaction *all = NULL;
    uint32_t n = 0;
    int rv = 0;

    if (!record_batch_is_transactional(h)) {
        r->aborted = false;
    } else if (h->base_offset < fetch->named_end && !MUTANT(TIER_QUEUE_FORGETS_ABORTS)) { /* it came from the bucket */
        r->aborted = transactions_include(fetch->aborted, fetch->n_aborted, h);
    } else {
        rv = partition_fsm_aborted(r->office->partition->fsm, h->base_offset, record_batch_offset_next(h), &all, &n);
        r->aborted = transactions_include(all, n, h);
        free(all);
    }
    return rv;
}

/* The log has the record, so it is neither lost nor skipped: the queue waits, and its description says why. */
static void report_unreadable(struct queue_reader *r, int64_t offset, int error)
{
    struct queue_office *o = r->office;

    r->entry = NULL;
    o->unreadable_offset = offset;
    o->unreadable_error = error;
    office_wake_at(o, o->now_ms + QUEUE_RETRY_MS);
}

static int parse_all(struct record_iter iter)
{
    struct record record;

    while (record_iter_next(&iter, &record)) {
    }
    return record_iter_error(&iter);
}

static bool open_batch(struct queue_reader *r, int64_t offset)
{
    struct queue_office *o = r->office;
    struct read *read;
    int rv;

    if (r->spent_bytes > STEP_BYTES) {
        replica_mark_dirty(&o->partition->replica);
        return false;
    }
    read = get(o, offset, (struct wanted){BY_OFFSET, 0}, &r->spent_bytes);
    if (read == NULL || read->fetch.n == 0) {
        return false;
    }
    read->state = READ_USED;
    r->entry = batch_at(&read->fetch, offset);
    rv = record_iter_init(&r->iter, r->entry->data, r->entry->length, &o->shard->scratch);
    if (rv == 0 && r->whole_batches && !record_batch_is_control(&r->iter.batch)) {
        rv = parse_all(r->iter);
    }
    if (rv == 0) {
        rv = find_aborted(r, &read->fetch);
    }
    if (rv != 0) {
        report_unreadable(r, offset, rv);
        return false;
    }
    r->spent_bytes += RECORD_BATCH_HEADER_SIZE + (size_t)(r->iter.end - r->iter.next);
    r->more = !record_batch_is_control(&r->iter.batch) && record_iter_next(&r->iter, &r->record);
    return true;
}

/* Before this offset, compaction may have removed whole batches. After a recovery, the extract can be ahead. */
static int64_t compacted_end(const struct partition *p)
{
    return MAX(partition_fsm_marks(p->fsm)->end, p->index.extract.compacted);
}

/* Erasure keeps every batch, even an empty one. An accepted loss leaves a gap between two batches, or a placeholder: an
 * empty batch that no leader has written. */
static void find_given_up(struct queue_reader *r, int64_t offset)
{
    const struct record_batch_header *h = &r->iter.batch;
    int64_t compacted = compacted_end(r->office->partition);

    if (offset >= h->base_offset) {
        r->given_up = h->count == 0 && h->leader_epoch < 0;
    } else if (offset >= compacted) {
        r->given_up = true;
        r->next = h->base_offset;
    } else {
        r->next = MIN(h->base_offset, compacted);
    }
}

enum queue_state queue_missing_state(const struct queue_reader *r, int64_t offset)
{
    const struct partition *p = r->office->partition;
    bool is_erased = offset >= partition_fsm_log_start(p->fsm) && offset >= compacted_end(p) && !r->given_up;

    return is_erased && !MUTANT(ERASE_COUNTS_AS_LOST) ? QUEUE_DONE : QUEUE_LOST;
}

bool queue_read(struct queue_reader *r, int64_t offset)
{
    r->found = false;
    r->given_up = false;
    r->next = partition_fsm_log_start(r->office->partition->fsm);
    if (offset < r->next) {
        return true;
    }
    if ((r->entry == NULL || offset >= record_batch_offset_next(&r->iter.batch)) && !open_batch(r, offset)) {
        return false;
    }
    while (r->more && r->record.offset < offset) {
        r->more = record_iter_next(&r->iter, &r->record);
    }
    if (!r->more && record_iter_error(&r->iter) != 0) {
        report_unreadable(r, offset, record_iter_error(&r->iter));
        return false;
    }
    if (offset == r->office->unreadable_offset) {
        r->office->unreadable_error = 0;
    }
    r->found = r->more && r->record.offset == offset;
    r->next = r->more ? r->record.offset + r->found : record_batch_offset_next(&r->iter.batch);
    find_given_up(r, offset);
    return true;
}
