#include "node/fsm/partition/compaction_pass.h"

#include <stdlib.h>
#include <xxhash.h>

#include "node/fsm/partition/transactions.h"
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
    struct aborted_transaction *aborted; /* by producer, then offset */
    uint32_t n_aborted;
    bool learns;
    uint64_t index; /* of the last entry learnt */
    uint64_t term;
    struct key_slot *slots; /* open addressing */
    size_t n_slots;         /* a power of two */
    size_t n_keys;
    uint32_t keys_max;
    uint64_t seed;
    struct record_filter filter;
    struct batch_index result;
    uint64_t n_entries; /* of the result */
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

static bool is_aborted(const struct compaction_pass *pass, const struct record_batch_header *h)
{
    struct aborted_transaction key = {h->producer_id, h->base_offset, h->base_offset, 0};

    return record_batch_is_transactional(h) && pass->n_aborted > 0 &&
           bsearch(&key, pass->aborted, pass->n_aborted, sizeof key, compare_aborted) != NULL;
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

struct compaction_pass *compaction_pass_new(const struct batch_index *b, const struct partition_fsm *p,
                                            uint32_t keys_max, uint64_t seed)
{
    struct compaction_pass *pass = malloc(sizeof *pass);

    if (pass == NULL) {
        return NULL;
    }
    *pass = (struct compaction_pass){.marks = *partition_fsm_marks(p),
                                     .log_start = partition_fsm_log_start(p),
                                     .learns = compaction_has_dirty(b, p),
                                     .keys_max = keys_max,
                                     .seed = seed,
                                     .result.extract = {.end = b->extract.end, .bytes_end = b->extract.bytes_end}};
    record_filter_init(&pass->filter);
    if (pass->learns) {
        const struct batch_part *first = &b->parts[batch_index_log_begin(b)];
        pass->result.extract = (struct batch_extract){.end = first->base_offset, .bytes_end = first->bytes_before};
    }
    if (grow(pass) != 0 ||
        partition_fsm_aborted(p, pass->result.extract.end, pass->marks.end, &pass->aborted, &pass->n_aborted) != 0) {
        compaction_pass_free(pass);
        return NULL;
    }
    if (pass->n_aborted > 0) {
        qsort(pass->aborted, pass->n_aborted, sizeof *pass->aborted, compare_aborted);
    }
    return pass;
}

void compaction_pass_free(struct compaction_pass *pass)
{
    if (pass != NULL) {
        record_filter_close(&pass->filter);
        batch_index_close(&pass->result);
        free(pass->aborted);
        free(pass->slots);
        free(pass);
    }
}

/* ---- learning ---------------------------------------------------------------------------------------------------- */

bool compaction_pass_learns(const struct compaction_pass *pass)
{
    return pass->learns;
}

void compaction_pass_learnt(const struct compaction_pass *pass, uint64_t *index, uint64_t *term)
{
    *index = pass->index;
    *term = pass->term;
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
    struct batch_extract *extract = &pass->result.extract;
    struct record_batch_header h;

    if (entry->kind != ENTRY_BATCH) {
        return 0;
    }
    if (record_batch_peek(entry->data, entry->length, &h) != 0 || h.base_offset != extract->end) {
        return ERR_CORRUPT;
    }
    if (pass->n_keys > 0 && pass->n_keys + (size_t)h.count > pass->keys_max) {
        pass->learns = false;
        return 0;
    }
    extract->end = record_batch_offset_next(&h);
    extract->bytes_end += entry->length;
    pass->index = entry->index;
    pass->term = entry->term;
    pass->learns = extract->end < pass->marks.end;
    return record_batch_is_control(&h) || is_aborted(pass, &h) ? 0 : learn_keys(pass, entry);
}

/* ---- filtering --------------------------------------------------------------------------------------------------- */

static bool keep_nothing(void *data, const struct record *record)
{
    return false;
}

/* A tombstone or a marker. */
static bool keep_passing(void *data, const struct record *record)
{
    struct compaction_pass *pass = data;
    struct batch_extract *extract = &pass->result.extract;

    if (record->offset < pass->marks.expired || record->offset < pass->log_start) {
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
           (record->value_length >= 0 || keep_passing(pass, record));
}

static int add_result(struct compaction_pass *pass, const struct entry *from, struct buf *buf, uint32_t size,
                      struct entry **out)
{
    struct entry *entry = entry_new(ENTRY_BATCH, buf, buf->data, size);

    if (entry == NULL) {
        return ERR_NOMEM;
    }
    entry->index = pass->n_entries++;
    entry->time_ms = from->time_ms;
    entry->base_offset = from->base_offset;
    if (batch_index_add(&pass->result, entry) != 0) {
        entry_release(entry);
        return ERR_NOMEM;
    }
    *out = entry;
    return 0;
}

static int filter(struct compaction_pass *pass, const struct entry *entry, bool is_lost, struct entry **out)
{
    int64_t end = pass->result.extract.end;
    struct record_batch_header h;
    struct buf *buf;
    uint32_t size;
    int rv;

    *out = NULL;
    if (entry->kind != ENTRY_BATCH) {
        return 0;
    }
    if (record_batch_peek(entry->data, entry->length, &h) != 0) {
        return ERR_MALFORMED;
    }
    rv = record_filter_batch(&pass->filter, entry->data, entry->length,
                             is_lost                       ? keep_nothing
                             : record_batch_is_control(&h) ? keep_passing
                             : is_aborted(pass, &h)        ? keep_nothing
                                                           : keep_newest,
                             pass, &buf, &size);
    if (rv != 0) {
        return rv;
    }
    if (size > RECORD_BATCH_HEADER_SIZE) {
        rv = add_result(pass, entry, buf, size, out);
    } else if (record_batch_offset_next(&h) == end && end > pass->log_start) {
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

const struct batch_index *compaction_pass_result(const struct compaction_pass *pass)
{
    return &pass->result;
}
