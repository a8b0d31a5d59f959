#include "tests/sim/oracle/oracle_restore.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "node/fsm/metadata/metadata_fsm.h"
#include "node/fsm/partition/follow.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/fsm/partition/transactions.h"
#include "proto/base/crc32c.h"
#include "proto/record/record_marker.h"
#include "tests/sim/oracle/oracle_check.h"
#include "tests/sim/oracle/oracle_history.h"

#define NO_PRODUCER (-1)

void entry_list_add(struct entry_list *list, struct entry *entry)
{
    struct entry **items = (struct entry **)realloc((void *)list->items, (list->n + 1) * sizeof *items);

    assert(items != NULL && entry != NULL);
    list->items = items;
    list->items[list->n++] = entry;
}

void entry_list_free(struct entry_list *list)
{
    for (size_t i = 0; i < list->n; i++) {
        entry_release(list->items[i]);
    }
    free((void *)list->items);
    *list = (struct entry_list){0};
}

/* The format and the arguments of a message. */
#define AT_POINT(p, format, ...)                                                                                       \
    "restore: point %" PRIu64 " group %" PRIu64 ": " format, (p)->point->self.name.point, (p)->source_group, __VA_ARGS__

/* ---- records ---- */

struct seen_record {
    int64_t offset;
    int64_t producer; /* whose open transaction has it */
    bool aborted;
    uint32_t key;
    uint32_t value;
    uint64_t transfer[3]; /* the value, if it has this size */
};

struct records {
    struct seen_record *items;
    uint64_t n;
    uint64_t capacity;
};

static uint32_t crc_of(const uint8_t *bytes, int32_t length)
{
    return length > 0 ? crc32c(0, bytes, (size_t)length) : (uint32_t)length;
}

static void end_transaction(struct records *r, int64_t producer, bool commit)
{
    for (uint64_t i = 0; i < r->n; i++) {
        if (r->items[i].producer == producer) {
            r->items[i].producer = NO_PRODUCER;
            r->items[i].aborted = !commit;
        }
    }
}

/* @is_raw: the batches of transactions wait for their markers. */
static void add_batch(struct oracle *o, struct records *r, const struct entry *entry, bool is_raw)
{
    struct record_marker marker;
    struct record_iter it;
    struct record record;
    int rv = record_iter_init(&it, entry->data, entry->length, oracle_real_scratch(o));

    assert(rv == 0);
    if (record_batch_is_control(&it.batch)) {
        if (is_raw && record_marker_read(entry->data, entry->length, &marker) == 0) {
            end_transaction(r, marker.producer_id, marker.commit);
        }
        return;
    }
    while (record_iter_next(&it, &record)) {
        r->items = oracle_grow(r->items, &r->capacity, r->n, sizeof *r->items);
        struct seen_record *seen = &r->items[r->n++];
        seen->offset = record.offset;
        seen->producer = is_raw && record_batch_is_transactional(&it.batch) ? it.batch.producer_id : NO_PRODUCER;
        seen->key = crc_of(record.key, record.key_length);
        seen->value = crc_of(record.value, record.value_length);
        if (record.value_length == sizeof seen->transfer) {
            memcpy(seen->transfer, record.value, sizeof seen->transfer);
        }
    }
}

static struct records restored_records(struct oracle *o, const struct restored_partition *p)
{
    struct records r = {0};

    for (size_t i = 0; i < p->batches.n; i++) {
        add_batch(o, &r, p->batches.items[i], false);
    }
    return r;
}

static bool is_lost(const struct partition_fsm *fsm, int64_t offset)
{
    const struct tier_segment *segment = tier_find(partition_fsm_tier(fsm), offset);

    return segment != NULL && segment->lost;
}

/* ---- erasures ---- */

/* Whether the metadata has accepted all keys of @request by the entry at @end. */
static bool is_accepted(struct oracle *o, uint64_t request, uint64_t end)
{
    const struct seen_group *g = oracle_group(o, METADATA_GROUP);
    bool found = false;

    for (uint64_t index = end; index > g->skipped && !found; index--) {
        const struct seen_entry *e = committed_at(g, index)->entry;
        Cairn__Command__MetadataCommand *c =
            e->kind == ENTRY_COMMAND ? cairn__command__metadata_command__unpack(NULL, e->length, e->payload) : NULL;
        if (c != NULL && c->kind_case == CAIRN__COMMAND__METADATA_COMMAND__KIND_CHANGE_ERASURE) {
            const Cairn__Native__ChangeErasure *change = c->change_erasure;
            found = change->n_results > 0 && change->results[0]->request == request && !change->results[0]->incomplete;
        }
        cairn__command__metadata_command__free_unpacked(c, NULL);
    }
    return found;
}

static bool is_named(const struct restored_partition *p, uint64_t request)
{
    for (size_t i = 0; p->unapplied != NULL && i < p->unapplied->n_requests; i++) {
        if (p->unapplied->requests[i] == request || p->unapplied->requests[i] == 0) {
            return true;
        }
    }
    return false;
}

/* The tombstones of a compacted topic stay until their request is done. */
static bool is_erasable(const struct restored_partition *p, const struct history_record *r)
{
    return r->erasure != NULL && (!r->is_tombstone || !p->compacts || r->erasure->done_index <= p->index);
}

void oracle_check_restored_erasures(struct oracle *o, const struct restored_partition *p)
{
    struct records restored = restored_records(o, p);
    const struct history *h = oracle_history(o, p->source_group);
    const struct history_erasure *unknown = NULL; /* spares the search for each of its records */

    for (size_t i = 0; i < restored.n; i++) {
        const struct seen_record *got = &restored.items[i];
        const struct history_record *r = &h->records[history_find(h, got->offset)];
        if (r == h->records + h->n || !is_erasable(p, r) || r->erasure == unknown) {
            continue;
        }
        if (r->erasure->index <= p->index) {
            oracle_violation(o,
                             AT_POINT(p, "offset %" PRId64 " was erased at the point, but is readable", got->offset));
        }
        if (!is_named(p, r->erasure->request) && is_accepted(o, r->erasure->request, p->known_index)) {
            oracle_violation(
                o, AT_POINT(p, "offset %" PRId64 " is readable, and no finding names its later erasure", got->offset));
        }
        unknown = r->erasure;
    }
    free(restored.items);
}

/* A restore also applies requests that came after its point. */
static bool may_lack(const struct restored_partition *p, const struct history_record *r,
                     const struct history_moment *point)
{
    return history_may_lack(r, point) || is_erasable(p, r);
}

static void compare_records(struct oracle *o, const struct restored_partition *p, const struct records *source)
{
    struct records restored = restored_records(o, p);
    const struct history *h = oracle_history(o, p->source_group);
    int64_t compacted = partition_fsm_marks(p->fsm)->end; /* a restore holds back the other marks */
    struct history_moment point = {point_row(p->point, p->source_group)->index, compacted, compacted};
    int64_t log_start = partition_fsm_log_start(p->fsm);
    uint64_t at = 0;

    while (at < restored.n && restored.items[at].offset < log_start) {
        at++;
    }
    for (uint64_t i = 0; i < source->n; i++) {
        const struct seen_record *want = &source->items[i];
        const struct seen_record *got = at < restored.n ? &restored.items[at] : NULL;
        bool is_there = got != NULL && got->offset == want->offset;
        if (want->aborted) {
            ORACLE_CHECK_WITH(bank, o, !is_there, AT_POINT(p, "offset %" PRId64 " was not committed", want->offset));
        } else if (want->offset >= log_start && !is_lost(p->fsm, want->offset) &&
                   !may_lack(p, &h->records[history_find(h, want->offset)], &point)) {
            ORACLE_CHECK(o, is_there, AT_POINT(p, "offset %" PRId64 " is missing", want->offset));
        }
        if (is_there) {
            ORACLE_CHECK(o, got->key == want->key && got->value == want->value,
                         AT_POINT(p, "offset %" PRId64 " differs", want->offset));
            at++;
        }
    }
    ORACLE_CHECK(o, at == restored.n, AT_POINT(p, "offset %" PRId64 " is not the source's", restored.items[at].offset));
    o->counts.restore_judged++;
    o->counts.restored_records += restored.n;
    free(restored.items);
}

/* ---- the state ---- */

static void apply(struct oracle *o, const struct restored_partition *p, struct partition_fsm *fsm,
                  const struct entry *entry)
{
    int rv = partition_fsm_apply(fsm, entry);

    ORACLE_CHECK(o, rv == 0, AT_POINT(p, "entry %" PRIu64 " cannot be applied: %s", entry->index, err_text(rv)));
}

static struct partition_fsm *copy_of(const struct partition_fsm *fsm)
{
    struct partition_fsm *copy = partition_fsm_new();
    struct snapshot out;
    struct restore in;

    snapshot_init(&out);
    restore_init(&in);
    int rv = snapshot_encode(&out, &partition_fsm_kind, fsm, SIZE_MAX);
    assert(copy != NULL && rv == 0 && out.done);
    rv = restore_feed(&in, &partition_fsm_kind, copy, out.data, out.size);
    assert(rv == 0 && in.done);
    snapshot_close(&out);
    restore_close(&in);
    return copy;
}

/* A restore holds back how far the replicas have cleaned, so both states first get the source's marks. */
static void compare_digests(struct oracle *o, const struct restored_partition *p, struct partition_fsm *source)
{
    struct partition_fsm *restored = copy_of(p->fsm);
    struct entry *marks = partition_fsm_compact_entry(partition_fsm_marks(source));

    assert(marks != NULL);
    for (size_t i = 0; i < p->ending.n; i++) {
        apply(o, p, source, p->ending.items[i]);
        marks->term = p->ending.items[i]->term;
        marks->time_ms = p->ending.items[i]->time_ms;
    }
    apply(o, p, source, marks);
    apply(o, p, restored, marks);
    ORACLE_CHECK(o, partition_fsm_digest(source) == partition_fsm_digest(restored),
                 AT_POINT(p, "the restored state differs from the source's, which ends at offset %" PRId64,
                          partition_fsm_high_watermark(source)));
    entry_release(marks);
    partition_fsm_free(restored);
}

static bool point_commits(const struct point *point, const struct transaction *t)
{
    for (size_t i = 0; i < point->n_commits; i++) {
        if (point->commits[i].producer_id == t->producer_id && point->commits[i].number == t->number) {
            return true;
        }
    }
    return false;
}

static bool is_open_at(const struct seen_group *g, uint64_t index, int64_t producer_id)
{
    for (; index > g->skipped; index--) {
        const struct seen_entry *e = committed_at(g, index)->entry;
        struct record_batch_header batch;
        if (e->kind == ENTRY_BATCH && record_batch_peek(e->payload, e->length, &batch) == 0 &&
            batch.producer_id == producer_id) {
            return !record_batch_is_control(&batch);
        }
    }
    return false;
}

bool oracle_point_awaits_markers(struct oracle *o, const struct point *point)
{
    for (const struct point_row *row = point->rows; row < point->rows + point->n_rows; row++) {
        for (size_t i = 0; i < point->n_commits; i++) {
            if (is_open_at(oracle_group(o, row->group), row->index, point->commits[i].producer_id)) {
                return true;
            }
        }
    }
    return false;
}

static bool has_pending_offsets(const struct seen_group *g, uint64_t index, const struct point_commit *commit)
{
    for (; index > g->skipped; index--) {
        const struct seen_offsets *offsets = &committed_at(g, index)->entry->offsets;
        if (offsets->producer_id == commit->producer_id) {
            return offsets->are_pending && offsets->number == commit->number;
        }
    }
    return false;
}

bool oracle_point_awaits_offsets(struct oracle *o, const struct point *point)
{
    for (const struct point_row *row = point->rows; row < point->rows + point->n_rows; row++) {
        for (size_t i = 0; i < point->n_commits; i++) {
            if (has_pending_offsets(oracle_group(o, row->group), row->index, &point->commits[i])) {
                return true;
            }
        }
    }
    return false;
}

/* @fsm is the source's state at the point. */
static void check_deleted_records(struct oracle *o, const struct restored_partition *p, const struct point_row *row,
                                  const struct partition_fsm *fsm)
{
    const struct seen_group *g = oracle_group(o, p->source_group);

    if (p->index == row->index) {
        ORACLE_CHECK(o, row->log_start <= partition_fsm_log_start(fsm),
                     AT_POINT(p, "the row says that the offsets before %" PRId64 " were deleted", row->log_start));
    }
    for (uint64_t index = p->first_index; index <= p->index && !p->has_extract; index++) {
        const struct seen_entry *e = committed_at(g, index)->entry;
        struct record_batch_header batch;
        if (e->kind == ENTRY_BATCH && record_batch_peek(e->payload, e->length, &batch) == 0) {
            ORACLE_CHECK(o, record_batch_offset_next(&batch) > row->log_start,
                         AT_POINT(p, "the deleted offset %" PRId64 " was written", batch.base_offset));
        }
    }
}

void oracle_check_restored(struct oracle *o, const struct restored_partition *p)
{
    const struct point_row *row = point_row(p->point, p->source_group);
    const struct seen_group *g = oracle_group(o, p->source_group);
    struct records source = {0};

    assert(row != NULL && p->index <= row->index && row->index <= g->n_committed);
    struct partition_fsm *fsm = p->index == 0 ? partition_fsm_new() : oracle_first_state(o);
    assert(fsm != NULL);
    for (uint64_t index = g->skipped + 1; index <= p->index; index++) {
        struct entry *entry = oracle_committed_entry(g, index);
        apply(o, p, fsm, entry);
        if (entry->kind == ENTRY_BATCH) {
            add_batch(o, &source, entry, true);
        }
        entry_release(entry);
    }
    const struct transactions *open = partition_fsm_transactions(fsm);
    for (const struct transaction *t = transactions_next(open, NULL); t != NULL; t = transactions_next(open, t)) {
        end_transaction(&source, t->producer_id, point_commits(p->point, t));
        o->counts.restored_commits += point_commits(p->point, t);
        o->counts.restored_aborts += !point_commits(p->point, t);
    }
    /* What the source had deleted at the point stays deleted, even if the partition ends earlier. */
    int64_t log_start = MAX(partition_fsm_log_start(fsm), MIN(row->log_start, partition_fsm_high_watermark(fsm)));
    if (p->segments_end != 0) { /* the entries that have deleted records last may be among the lost ones */
        log_start = MAX(row->log_start, MIN(log_start, partition_fsm_log_start(p->fsm)));
        while (source.n > 0 && source.items[source.n - 1].offset >= p->segments_end) {
            source.n--;
        }
    }
    ORACLE_CHECK(o,
                 follow_state_of(p->fsm)->frozen && partition_fsm_log_start(p->fsm) == log_start &&
                     partition_fsm_last_stable(p->fsm) == partition_fsm_high_watermark(p->fsm),
                 AT_POINT(p, "it is not frozen at offset %" PRId64 " with all transactions ended", log_start));
    compare_records(o, p, &source);
    oracle_check_restored_erasures(o, p);
    if (p->segments_end == 0) {
        check_deleted_records(o, p, row, fsm);
    }
    /* A state that was made from segments is one that the source never had. */
    if (p->index > 0 && p->segments_end == 0 && ORACLE_JUDGES(o, restored_state, !p->is_cut)) {
        compare_digests(o, p, fsm);
    }
    free(source.items);
    partition_fsm_free(fsm);
}

/* ---- the bank ---- */

static int compare_transfers(const void *a, const void *b)
{
    return memcmp(((const struct seen_record *)a)->transfer, ((const struct seen_record *)b)->transfer,
                  2 * sizeof(uint64_t));
}

/* Whether the source was allowed to remove the other record of this transfer. */
static bool lacks_other_half(struct oracle *o, const struct restored_partition *accounts, size_t n,
                             const uint64_t value[3])
{
    const uint64_t other[3] = {value[0], value[1], 1 - value[2]};
    const struct history *h = oracle_history(o, accounts[(other[1] + other[2]) % n].source_group);
    uint64_t hash = XXH3_64bits(other, sizeof other);

    for (const struct history_record *r = h->records; r < h->records + h->n; r++) {
        if (r->value == hash && r->fate == HISTORY_COMMITTED) {
            return history_may_lack(r, &h->now);
        }
    }
    return false;
}

/* Compaction and erasure may have removed both records of the transfer that has committed the offset. */
static bool lacks_transfer(struct oracle *o, const struct restored_partition *accounts, size_t n, uint64_t self,
                           uint64_t number)
{
    return lacks_other_half(o, accounts, n, (const uint64_t[]){self, number, 0}) &&
           lacks_other_half(o, accounts, n, (const uint64_t[]){self, number, 1});
}

void oracle_check_restored_bank(struct oracle *o, const struct restored_partition *accounts, size_t n,
                                const struct transfers *transfers, int64_t offset)
{
    struct records all = {0};
    int64_t newest = -1;

    for (size_t i = 0; i < n; i++) {
        for (size_t b = 0; b < accounts[i].batches.n; b++) {
            add_batch(o, &all, accounts[i].batches.items[b], false);
        }
    }
    if (all.n > 0) {
        qsort(all.items, all.n, sizeof *all.items, compare_transfers);
    }
    for (uint64_t i = 0; i < all.n; i++) {
        const uint64_t *value = all.items[i].transfer;
        bool is_alone = i + 1 == all.n || compare_transfers(&all.items[i], &all.items[i + 1]) != 0;
        bool is_whole =
            is_alone ? lacks_other_half(o, accounts, n, value) : value[2] + all.items[i + 1].transfer[2] == 1;
        ORACLE_CHECK_WITH(bank, o, is_whole, AT_POINT(accounts, "transfer %" PRIu64 " is torn or repeated", value[1]));
        if (transfers != NULL && value[0] == transfers->self && transfers->v[value[1]].has_offset &&
            (int64_t)value[1] > newest) {
            newest = (int64_t)value[1];
        }
        i += !is_alone;
    }
    if (transfers != NULL) {
        bool is_removed = offset > newest && lacks_transfer(o, accounts, n, transfers->self, (uint64_t)offset);
        ORACLE_CHECK_WITH(bank, o, offset == newest || is_removed,
                          AT_POINT(accounts,
                                   "the group's offset is %" PRId64 ", but its records end with transfer %" PRId64,
                                   offset, newest));
    }
    o->counts.restored_transfers += all.n / 2;
    free(all.items);
}
