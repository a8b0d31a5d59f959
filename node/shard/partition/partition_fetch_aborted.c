/* The aborted transactions among the batches of a read_committed fetch: lists them, or drops their batches. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_tiered.h"
#include "proto/base/mutant.h"

int64_t partition_aborts_from(const struct partition *p)
{
    int64_t local_start = partition_fsm_local_start(p->fsm);
    int64_t expired = partition_fsm_marks(p->fsm)->expired;

    return expired > local_start ? expired : local_start;
}

/* While a fetch reads from the disk, the partition may drop the aborted transactions among its batches, or get another
 * state. The batches would then look committed. */
static bool has_outlived_aborts(const struct partition *p, const struct partition_fetch *fetch)
{
    if (fetch->position <= partition_fsm_high_watermark(p->fsm) &&
        (partition_aborts_from(p) == fetch->aborts_from ||
         partition_aborts_from(p) <= MAX(fetch->offset, fetch->named_end))) {
        return false;
    }
    for (uint32_t i = 0; i < fetch->n; i++) {
        struct record_batch_header h;
        if (record_batch_peek(fetch->entries[i]->data, fetch->entries[i]->length, &h) == 0 &&
            record_batch_is_transactional(&h)) {
            return !MUTANT(FETCH_OUTLIVES_ABORTS);
        }
    }
    return false;
}

int partition_fetch_add_aborted(struct partition_fetch *fetch, const struct aborted_transaction *a)
{
    uint32_t n = fetch->n_aborted;

    if (a->first_offset < fetch->named_end) {
        return 0;
    }
    if ((n & (n - 1)) == 0) { /* the capacity is the next power of two */
        struct aborted_transaction *grown = realloc(fetch->aborted, MAX(2 * (size_t)n, 1) * sizeof *grown);
        if (grown == NULL) {
            return ERR_NOMEM;
        }
        fetch->aborted = grown;
    }
    fetch->aborted[fetch->n_aborted++] = *a;
    return 0;
}

/* Readers of committed records also need to know which transactions among them were aborted. Everything before the last
 * stable offset is decided, so the answer stays right. */
static int name_aborted(const struct partition *p, struct partition_fetch *fetch)
{
    struct aborted_transaction *found = NULL;
    uint32_t n = 0;
    int rv = p == NULL ? ERR_UNKNOWN_TOPIC : 0;

    if (fetch->named_end == fetch->position) {
        return 0;
    }
    if (rv == 0 && has_outlived_aborts(p, fetch)) {
        rv = ERR_LEADER_NOT_READY;
    }
    if (rv == 0) {
        rv = partition_fsm_aborted(p->fsm, MAX(fetch->offset, fetch->named_end), fetch->position, &found, &n);
    }
    for (uint32_t i = 0; rv == 0 && i < n; i++) {
        rv = partition_fetch_add_aborted(fetch, &found[i]);
    }
    free(found);
    fetch->named_end = fetch->position;
    if (rv != 0) {
        partition_fetch_release(fetch);
    }
    return rv;
}

struct entry *partition_placeholder(int64_t begin, int64_t end)
{
    static const struct record_marker nothing = {.producer_id = -1, .producer_epoch = -1, .commit = true};
    struct buf *buf = buf_new(NULL, RECORD_MARKER_SIZE_MAX);
    struct entry *entry;
    size_t size;

    if (buf == NULL) {
        return NULL;
    }
    size = record_marker_build(&nothing, buf->data);
    record_batch_set_range(buf->data, size, begin, end);
    entry = entry_new(ENTRY_BATCH, buf, buf->data, (uint32_t)size);
    buf_release(buf);
    return entry;
}

/* Drops the batches of the aborted transactions from number @first on. If nothing is left, the reader still has to
 * learn where it continues. */
static int drop_aborted(struct partition_fetch *fetch, uint32_t first)
{
    uint32_t n = 0;

    if (first == fetch->n_aborted) {
        return 0;
    }
    for (uint32_t i = 0; i < fetch->n; i++) {
        struct entry *entry = fetch->entries[i];
        struct record_batch_header h;
        if (record_batch_peek(entry->data, entry->length, &h) == 0 &&
            transactions_include(fetch->aborted + first, fetch->n_aborted - first, &h)) {
            fetch->bytes -= entry->length;
            entry_release(entry);
        } else {
            fetch->entries[n++] = entry;
        }
    }
    if (n == 0 && fetch->n > 0) {
        struct entry *entry = partition_placeholder(fetch->offset, fetch->position);
        fetch->n = 0;
        if (entry == NULL) {
            return ERR_NOMEM;
        }
        fetch->entries[n++] = entry;
        fetch->bytes = entry->length;
    }
    fetch->n = n;
    return 0;
}

static int compare_with_batch(const void *offset, const void *entry)
{
    int64_t wanted = *(const int64_t *)offset;
    int64_t base_offset = (*(struct entry *const *)entry)->base_offset;

    return (wanted > base_offset) - (wanted < base_offset);
}

bool partition_fetch_skips_marker(const struct partition_fetch *fetch, const struct aborted_transaction *a)
{
    struct record_marker marker;
    struct entry **found = (struct entry **)bsearch(&a->marker_offset, (const void *)fetch->entries, fetch->n,
                                                    sizeof *fetch->entries, compare_with_batch);

    if (found == NULL) {
        return a->marker_offset < fetch->position;
    }
    return record_marker_read((*found)->data, (*found)->length, &marker) != 0 || marker.producer_id != a->producer_id;
}

int partition_fetch_drop_unmarked(struct partition_fetch *fetch, int64_t expired)
{
    uint32_t n_listed = 0;

    for (uint32_t i = 0; i < fetch->n_aborted; i++) {
        struct aborted_transaction a = fetch->aborted[i];
        if (a.marker_offset >= fetch->position && a.marker_offset < expired) {
            fetch->is_closed = true; /* it could not tell whether further batches belong to this transaction */
        } else if (!partition_fetch_skips_marker(fetch, &a) || MUTANT(FETCH_LISTS_UNMARKED_ABORT)) {
            fetch->aborted[i] = fetch->aborted[n_listed];
            fetch->aborted[n_listed++] = a;
        }
    }
    int rv = drop_aborted(fetch, n_listed);
    fetch->n_aborted = n_listed;
    return rv;
}

int partition_fetch_resolve_aborted(struct partition *p, struct partition_fetch *fetch)
{
    int rv = name_aborted(p, fetch);

    if (rv != 0) {
        return rv;
    }
    if (fetch->drop_aborted) {
        return drop_aborted(fetch, 0);
    }
    bool is_local = p != NULL && !partition_is_tiered_at(p, fetch->offset);
    return partition_fetch_drop_unmarked(fetch, is_local ? group_extract(p->replica.group)->expired : 0);
}
