#include "node/fsm/partition/compaction_pass.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <xxhash.h>

#include "node/fsm/partition/erasure.h"
#include "node/fsm/partition/transactions.h"
#include "proto/base/mutant.h"
#include "proto/record/record_filter.h"
#include "proto/record/record_marker.h"

/* Keys are told apart by 128 bits of their hashes, as in Kafka. */
struct key_slot {
    XXH128_hash_t hash;
    int64_t offset_next; /* one past the key's newest record; 0: the slot is free */
};

struct compaction_pass {
    struct compaction_marks marks;
    int64_t log_start;
    struct partition_erasure erasure;
    int64_t learn_end; /* it learns from the batches before this offset, ... */
    int64_t end;       /* ... and filters those of the log before this one */
    int64_t log_next;  /* the offset of the next batch of the log, and the bytes before it */
    int64_t log_bytes;
    struct key_slot *slots; /* open addressing */
    size_t n_slots;         /* a power of two */
    size_t n_keys;
    uint32_t keys_max;
    uint64_t seed;
    struct record_filter filter;
    struct extract_draft draft;
    bool is_sorted; /* its aborted transactions are sorted by producer, then offset */
};

/* ---- the newest offset of each key ------------------------------------------------------------------------------- */

static struct key_slot *slot_of(struct key_slot *slots, size_t n, XXH128_hash_t hash)
{
    size_t i = (size_t)hash.low64 & (n - 1);

    while (slots[i].offset_next != 0 && (slots[i].hash.low64 != hash.low64 || slots[i].hash.high64 != hash.high64)) {
        i = (i + 1) & (n - 1);
    }
    return &slots[i];
}

static int grow(struct compaction_pass *pass)
{
    size_t n = pass->n_slots == 0 ? 64 : 2 * pass->n_slots;
    struct key_slot *slots = calloc(n, sizeof *slots);

    if (slots == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = 0; i < pass->n_slots; i++) {
        if (pass->slots[i].offset_next != 0) {
            *slot_of(slots, n, pass->slots[i].hash) = pass->slots[i];
        }
    }
    free(pass->slots);
    pass->slots = slots;
    pass->n_slots = n;
    return 0;
}

uint32_t compaction_keys_max(uint64_t memory_bytes)
{
    /* A table is at most three quarters full, and grow() also holds the one of half its size. */
    uint64_t fitting = memory_bytes / (2 * sizeof(struct key_slot));
    uint32_t n = COMPACTION_KEYS_MAX;

    while (n > fitting && n > COMPACTION_KEYS_MIN) {
        n /= 2;
    }
    return n;
}

static XXH128_hash_t hash_of(const struct compaction_pass *pass, const struct record *record)
{
    return XXH3_128bits_withSeed(record->key, (size_t)record->key_length, pass->seed);
}

static int note_key(struct compaction_pass *pass, const struct record *record)
{
    XXH128_hash_t hash = hash_of(pass, record);
    struct key_slot *slot = slot_of(pass->slots, pass->n_slots, hash);

    pass->n_keys += slot->offset_next == 0;
    *slot = (struct key_slot){hash, record->offset + 1};
    return pass->n_keys > pass->n_slots / 4 * 3 ? grow(pass) : 0;
}

/* ---- aborted transactions ---------------------------------------------------------------------------------------- */

/* Those of one producer never overlap. So "equal" finds the one that has an offset. */
static int compare_aborted(const void *left, const void *right)
{
    const struct aborted_transaction *a = left;
    const struct aborted_transaction *b = right;

    if (a->producer_id != b->producer_id) {
        return a->producer_id < b->producer_id ? -1 : 1;
    }
    return (a->first_offset > b->marker_offset) - (a->marker_offset < b->first_offset);
}

static int copy_aborted(struct extract_draft *d, const struct transactions *t, int64_t marker_min)
{
    size_t first = transactions_first_ending_from(t, marker_min);
    size_t end;
    const struct aborted_transaction *all = transactions_aborted(t, &end);

    if (first == end) {
        return 0;
    }
    d->aborted = malloc((end - first) * sizeof *all);
    if (d->aborted == NULL) {
        return ERR_NOMEM;
    }
    memcpy(d->aborted, all + first, (end - first) * sizeof *all);
    d->n_aborted = (uint32_t)(end - first);
    return 0;
}

/* There can be millions, so it is the worker that sorts them. */
static bool is_aborted(struct compaction_pass *pass, const struct record_batch_header *h)
{
    struct aborted_transaction key = {h->producer_id, h->base_offset, h->base_offset, 0};

    if (!pass->is_sorted && pass->draft.n_aborted > 0) {
        qsort(pass->draft.aborted, pass->draft.n_aborted, sizeof key, compare_aborted);
        pass->is_sorted = true;
    }
    return record_batch_is_transactional(h) && pass->draft.n_aborted > 0 &&
           bsearch(&key, pass->draft.aborted, pass->draft.n_aborted, sizeof key, compare_aborted) != NULL;
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

struct compaction_pass *compaction_pass_new(const struct batch_index *b, const struct partition_fsm *p,
                                            int64_t plain_end, uint32_t keys_max, uint64_t seed)
{
    const struct partition_erasure *erasure = partition_fsm_erasure(p);
    const struct batch_extract *x = &b->extract;
    struct compaction_pass *pass = malloc(sizeof *pass);

    if (pass == NULL) {
        return NULL;
    }
    *pass = (struct compaction_pass){
        .marks = *partition_fsm_marks(p),
        .log_start = partition_fsm_log_start(p),
        .learn_end = keys_max > 0 && compaction_has_dirty(b, p) ? compaction_reach(b, p) : 0,
        .log_next = INT64_MAX,
        .keys_max = keys_max,
        .seed = seed};
    struct batch_extract marks = {.compacted = x->compacted, .erasure = erasure_mark(erasure)};
    marks.restored = erasure->restored_mark;
    marks.start = erasure->round == 0 ? 0 : pass->log_start; /* older programs know only 0 */
    /* The segments that an interrupted pass has written may have values that later tombstones delete. */
    if (x->front.end != 0 && !MUTANT(SEGMENT_RESUMES_AHEAD)) {
        pass->learn_end = MIN(pass->learn_end, x->front.compacted);
    }
    record_filter_init(&pass->filter);
    if (compaction_log_follows(b, p)) {
        pass->end = plain_end;
        pass->log_next = b->parts[batch_index_log_begin(b)].base_offset;
        pass->log_bytes = b->parts[batch_index_log_begin(b)].bytes_before;
    }
    struct extract_draft *d = &pass->draft;
    if (extract_draft_open(d, b, &marks, true) != 0 || erasure_copy(&pass->erasure, erasure) != 0 || grow(pass) != 0 ||
        copy_aborted(d, partition_fsm_transactions(p), x->compacted) != 0) {
        compaction_pass_free(pass);
        return NULL;
    }
    return pass;
}

void compaction_pass_free(struct compaction_pass *pass)
{
    if (pass != NULL) {
        record_filter_close(&pass->filter);
        extract_draft_close(&pass->draft);
        erasure_close(&pass->erasure);
        free(pass->slots);
        free(pass);
    }
}

bool compaction_pass_knows(const struct compaction_pass *pass, const struct partition_erasure *erasure)
{
    return pass->erasure.round == erasure->round;
}

/* ---- learning ---------------------------------------------------------------------------------------------------- */

bool compaction_pass_learns(const struct compaction_pass *pass)
{
    return pass->draft.front.extract.compacted < pass->learn_end;
}

static int learn_keys(struct compaction_pass *pass, const struct entry *entry)
{
    struct record_iter it;
    struct record record;
    int rv = record_iter_init(&it, entry->data, entry->length, &pass->filter.in);

    while (rv == 0 && record_iter_next(&it, &record)) {
        rv = record.key_length < 0 ? 0 : note_key(pass, &record);
    }
    return rv != 0 ? rv : record_iter_error(&it);
}

int compaction_pass_learn(struct compaction_pass *pass, const struct entry *entry)
{
    struct batch_extract *extract = &pass->draft.front.extract;
    struct record_batch_header h;

    if (entry->kind != ENTRY_BATCH) {
        return 0;
    }
    if (record_batch_peek(entry->data, entry->length, &h) != 0) {
        return ERR_CORRUPT;
    }
    if (record_batch_offset_next(&h) <= extract->compacted) {
        return 0;
    }
    if (h.base_offset >= pass->learn_end) { /* the batches before it have rotted */
        extract->compacted = pass->learn_end;
        return 0;
    }
    if (pass->n_keys > 0 && pass->n_keys + (size_t)h.count > pass->keys_max) {
        pass->learn_end = 0;
        return 0;
    }
    extract->compacted = record_batch_offset_next(&h);
    pass->end = MAX(pass->end, extract->compacted);
    if (entry->index >= ENTRY_EXTRACT_INDEX && MUTANT(PLAIN_EXTRACT_NOT_LEARNT)) {
        return 0;
    }
    return record_batch_is_control(&h) || is_aborted(pass, &h) ? 0 : learn_keys(pass, entry);
}

/* ---- filtering --------------------------------------------------------------------------------------------------- */

static bool keep_nothing(void *data, const struct record *record)
{
    return false;
}

static bool is_erased(const struct compaction_pass *pass, const struct record *record)
{
    return erasure_removes(&pass->erasure, record);
}

static bool keep_undeleted(void *data, const struct record *record)
{
    const struct compaction_pass *pass = data;

    return record->offset >= pass->log_start;
}

static bool keep_plainly(void *data, const struct record *record)
{
    return keep_undeleted(data, record) && !is_erased(data, record) &&
           !(record->value_length < 0 && MUTANT(PLAIN_PASS_COMPACTS));
}

/* A tombstone or a marker. */
static bool keep_passing(void *data, const struct record *record)
{
    struct compaction_pass *pass = data;
    struct batch_extract *extract = &pass->draft.front.extract;

    if (record->offset < pass->marks.expired || record->offset < pass->log_start) {
        pass->draft.expired = record->offset + 1;
        return false;
    }
    extract->passing_begin = extract->passing_end == 0 ? record->offset : extract->passing_begin;
    extract->passing_end = record->offset + 1;
    return true;
}

/* Records without a key were written before the topic was compacted. Nothing replaces them, so they stay. */
static bool keep_newest(void *data, const struct record *record)
{
    struct compaction_pass *pass = data;

    if (record->offset < pass->log_start || record->key_length < 0) {
        return record->offset >= pass->log_start;
    }
    return slot_of(pass->slots, pass->n_slots, hash_of(pass, record))->offset_next <= record->offset + 1 &&
           !is_erased(pass, record) && (record->value_length >= 0 || keep_passing(pass, record));
}

static int add_result(struct compaction_pass *pass, const struct entry *from, struct buf *buf, uint32_t size,
                      struct entry **out)
{
    struct entry *entry = entry_new(ENTRY_BATCH, buf, buf->data, size);

    if (entry == NULL) {
        return ERR_NOMEM;
    }
    entry->time_ms = from->time_ms;
    entry->base_offset = from->base_offset;
    if (extract_draft_add(&pass->draft, entry) != 0) {
        entry_release(entry);
        return ERR_NOMEM;
    }
    *out = entry;
    return 0;
}

typedef bool keep_fn(void *data, const struct record *record);

static keep_fn *rule_for(struct compaction_pass *pass, const struct record_batch_header *h)
{
    if (h->base_offset < pass->draft.front.extract.compacted) {
        if (record_batch_is_control(h)) {
            return keep_passing;
        }
        return is_aborted(pass, h) ? keep_nothing : keep_newest;
    }
    if (is_aborted(pass, h) && !record_batch_is_control(h) && MUTANT(PLAIN_PASS_COMPACTS)) {
        return keep_nothing;
    }
    return record_batch_is_control(h) || (is_aborted(pass, h) && MUTANT(ERASE_SKIPS_ABORTED)) ? keep_undeleted
                                                                                              : keep_plainly;
}

bool compaction_pass_filters_log(const struct compaction_pass *pass)
{
    return pass->log_next < pass->end;
}

/* The next extract also stands for this batch of the log. */
static int extend(struct compaction_pass *pass, const struct entry *entry, const struct record_batch_header *h)
{
    if (h->base_offset != pass->log_next) {
        return ERR_CORRUPT;
    }
    pass->log_next = record_batch_offset_next(h);
    pass->log_bytes += entry->length;
    pass->draft.front.extract.end = pass->log_next;
    pass->draft.front.extract.bytes_end = pass->log_bytes;
    pass->draft.index = entry->index;
    pass->draft.term = entry->term;
    return 0;
}

static int filter(struct compaction_pass *pass, const struct entry *entry, bool is_lost, struct entry **out)
{
    bool is_of_log = entry->index < ENTRY_EXTRACT_INDEX && !is_lost;
    struct record_batch_header h;
    struct buf *buf;
    uint32_t size;
    int rv;

    *out = NULL;
    if (entry->index >= ENTRY_EXTRACT_INDEX) {
        pass->draft.rest_index = entry->index + 1;
        pass->draft.rest_bytes += entry->kind == ENTRY_BATCH ? entry->length : 0;
    }
    if (entry->kind != ENTRY_BATCH || (is_of_log && !compaction_pass_filters_log(pass))) {
        return 0;
    }
    if (record_batch_peek(entry->data, entry->length, &h) != 0) {
        return ERR_MALFORMED;
    }
    rv = is_of_log ? extend(pass, entry, &h) : 0;
    if (rv == 0) {
        rv = record_filter_batch(&pass->filter, entry->data, entry->length, is_lost ? keep_nothing : rule_for(pass, &h),
                                 pass, &buf, &size);
    }
    if (rv != 0) {
        return rv;
    }
    int64_t end = record_batch_offset_next(&h);
    /* Without gaps between its batches, a partition that is not compacted can still be tiered. */
    bool is_plain = h.base_offset >= pass->draft.front.extract.compacted && !is_lost;
    bool is_last = end == pass->draft.front.extract.end && !compaction_pass_filters_log(pass);
    if (size > RECORD_BATCH_HEADER_SIZE || (is_plain && end > pass->log_start)) {
        rv = add_result(pass, entry, buf, size, out);
    } else if (is_last && end > pass->log_start) {
        record_filter_disown(buf->data); /* the last batch stays, so that readers get to the end */
        rv = add_result(pass, entry, buf, size, out);
    }
    buf_release(buf);
    return rv;
}

int compaction_pass_filter(struct compaction_pass *pass, const struct entry *entry, struct entry **out)
{
    return filter(pass, entry, false, out);
}

int compaction_pass_lose_last(struct compaction_pass *pass, int64_t end, int64_t time_ms, struct entry **out)
{
    uint8_t bytes[RECORD_MARKER_SIZE_MAX];
    struct entry entry = {.kind = ENTRY_BATCH, .time_ms = time_ms, .base_offset = end - 1, .data = bytes};

    entry.length = (uint32_t)record_marker_build(&(struct record_marker){0}, bytes); /* any batch will do */
    record_batch_set_base_offset(bytes, end - 1);
    return filter(pass, &entry, true, out);
}

struct extract_draft *compaction_pass_draft(struct compaction_pass *pass)
{
    return &pass->draft;
}
