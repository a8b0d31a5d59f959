#include "node/fsm/partition/transactions.h"

#include <stdlib.h>
#include <string.h>

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#include "proto/base/crc32c.h"
#include "proto/base/mutant.h"
#include "proto/record/record_batch.h"

struct open_item {
    struct transaction transaction;
    UT_hash_handle hh;
};

struct flight {
    int64_t producer_id;
    uint32_t entries; /* proposed and not applied */
    bool open;        /* after the last of them */
    struct transaction transaction;
    UT_hash_handle hh;
};

struct transactions {
    struct open_item *open; /* uthash keeps the order in which they began */
    struct flight *inflight;
    struct aborted_transaction *aborted;
    size_t n_aborted;
    size_t capacity;
};

struct transactions *transactions_new(void)
{
    return calloc(1, sizeof(struct transactions));
}

void transactions_free(struct transactions *t)
{
    struct open_item *item;
    struct open_item *next;

    if (t == NULL) {
        return;
    }
    transactions_drop_inflight(t);
    HASH_ITER (hh, t->open, item, next) {
        HASH_DEL(t->open, item);
        free(item);
    }
    free(t->aborted);
    free(t);
}

static struct open_item *find_open(const struct transactions *t, int64_t producer_id)
{
    struct open_item *item;
    HASH_FIND(hh, t->open, &producer_id, sizeof producer_id, item);
    return item;
}

/* ---- apply ------------------------------------------------------------------------------------------------------- */

int transactions_begin(struct transactions *t, const struct transaction *begun)
{
    struct open_item *item = find_open(t, begun->producer_id);

    if (item != NULL) { /* it is already open: its first offset stays */
        item->transaction.epoch = begun->epoch;
        item->transaction.number = begun->number;
        return 0;
    }
    item = calloc(1, sizeof *item);
    if (item == NULL) {
        return ERR_NOMEM;
    }
    item->transaction = *begun;
    HASH_ADD(hh, t->open, transaction.producer_id, sizeof item->transaction.producer_id, item);
    if (item->hh.tbl == NULL) { /* uthash reports "out of memory" this way */
        free(item);
        return ERR_NOMEM;
    }
    return 0;
}

int transactions_restore_aborted(struct transactions *t, const struct aborted_transaction *a)
{
    if (t->n_aborted == t->capacity) {
        size_t capacity = t->capacity == 0 ? 4 : 2 * t->capacity;
        struct aborted_transaction *aborted = realloc(t->aborted, capacity * sizeof *aborted);
        if (aborted == NULL) {
            return ERR_NOMEM;
        }
        t->aborted = aborted;
        t->capacity = capacity;
    }
    t->aborted[t->n_aborted++] = *a;
    return 0;
}

int transactions_end(struct transactions *t, int64_t producer_id, bool commit, int64_t marker_offset)
{
    struct open_item *item = find_open(t, producer_id);
    struct aborted_transaction aborted = {producer_id, 0, marker_offset, 0};

    if (item == NULL) {
        return 0;
    }
    aborted.first_offset = item->transaction.first_offset;
    HASH_DEL(t->open, item);
    free(item);
    aborted.stable_offset = transactions_stable(t, marker_offset + 1);
    return commit ? 0 : transactions_restore_aborted(t, &aborted);
}

void transactions_trim(struct transactions *t, int64_t log_start)
{
    size_t n = 0;
    while (n < t->n_aborted && t->aborted[n].marker_offset < log_start) {
        n++;
    }
    if (n > 0) {
        t->n_aborted -= n;
        memmove(t->aborted, t->aborted + n, t->n_aborted * sizeof *t->aborted);
    }
}

/* ---- lookups ----------------------------------------------------------------------------------------------------- */

int64_t transactions_stable(const struct transactions *t, int64_t end)
{
    return t->open == NULL ? end : t->open->transaction.first_offset;
}

int64_t transactions_offset(const struct transactions *t, int64_t producer_id)
{
    const struct open_item *item = find_open(t, producer_id);
    return item == NULL ? -1 : item->transaction.first_offset;
}

const struct transaction *transactions_next(const struct transactions *t, const struct transaction *before)
{
    const struct open_item *item = t->open;
    if (before != NULL) {
        item = ((const struct open_item *)(const void *)before)->hh.next;
    }
    return item == NULL ? NULL : &item->transaction;
}

const struct aborted_transaction *transactions_aborted(const struct transactions *t, size_t *n)
{
    *n = t->n_aborted;
    return t->aborted;
}

size_t transactions_first_ending_from(const struct transactions *t, int64_t offset)
{
    size_t begin = 0;
    size_t end = t->n_aborted;
    while (begin < end) {
        size_t middle = begin + (end - begin) / 2;
        if (t->aborted[middle].marker_offset < offset) {
            begin = middle + 1;
        } else {
            end = middle;
        }
    }
    return begin;
}

static int compare_first(const void *left, const void *right)
{
    const struct aborted_transaction *a = left;
    const struct aborted_transaction *b = right;
    return (a->first_offset > b->first_offset) - (a->first_offset < b->first_offset);
}

int transactions_find_aborted(const struct transactions *t, int64_t begin, int64_t end,
                              struct aborted_transaction **out, uint32_t *n)
{
    size_t first = transactions_first_ending_from(t, begin);
    size_t last = first;
    struct aborted_transaction *found;

    *out = NULL;
    *n = 0;
    /* Those after one with a stable offset from @end on began after @end. */
    while (last < t->n_aborted && (last == first || t->aborted[last - 1].stable_offset < end)) {
        last++;
    }
    if (last == first) {
        return 0;
    }
    found = malloc((last - first) * sizeof *found);
    if (found == NULL) {
        return ERR_NOMEM;
    }
    for (size_t i = first; i < last; i++) {
        if (t->aborted[i].first_offset < end) {
            found[(*n)++] = t->aborted[i];
        }
    }
    qsort(found, *n, sizeof *found, compare_first);
    *out = found;
    return 0;
}

bool transactions_include(const struct aborted_transaction *all, uint32_t n, const struct record_batch_header *h)
{
    for (uint32_t i = 0; i < n; i++) {
        if (all[i].producer_id == h->producer_id && h->base_offset >= all[i].first_offset &&
            h->base_offset < all[i].marker_offset) {
            return record_batch_is_transactional(h) && !record_batch_is_control(h);
        }
    }
    return false;
}

uint32_t transactions_digest(const struct transactions *t, uint32_t crc)
{
    for (const struct transaction *open = transactions_next(t, NULL); open != NULL; open = transactions_next(t, open)) {
        int64_t words[4] = {open->producer_id, open->epoch, open->number, open->first_offset};
        crc = crc32c(crc, words, sizeof words);
    }
    return t->n_aborted == 0 ? crc : crc32c(crc, t->aborted, t->n_aborted * sizeof *t->aborted);
}

/* ---- in flight --------------------------------------------------------------------------------------------------- */

static struct flight *find_flight(const struct transactions *t, int64_t producer_id)
{
    struct flight *f;
    HASH_FIND(hh, t->inflight, &producer_id, sizeof producer_id, f);
    return f;
}

bool transactions_find(const struct transactions *t, int64_t producer_id, struct transaction *out)
{
    const struct flight *f = find_flight(t, producer_id);
    const struct open_item *item = f == NULL ? find_open(t, producer_id) : NULL;

    if (f != NULL && f->open) {
        *out = f->transaction;
        return true;
    }
    if (item != NULL) {
        *out = item->transaction;
        return true;
    }
    return false;
}

int transactions_inflight(struct transactions *t, int64_t producer_id, const struct transaction *begun)
{
    struct flight *f = find_flight(t, producer_id);

    if (f == NULL) {
        f = calloc(1, sizeof *f);
        if (f == NULL) {
            return ERR_NOMEM;
        }
        f->producer_id = producer_id;
        HASH_ADD(hh, t->inflight, producer_id, sizeof f->producer_id, f);
        if (f->hh.tbl == NULL) {
            free(f);
            return ERR_NOMEM;
        }
    }
    f->entries++;
    f->open = begun != NULL;
    if (begun != NULL) {
        f->transaction = *begun;
    }
    return 0;
}

bool transactions_has_inflight(const struct transactions *t, int64_t producer_id)
{
    return find_flight(t, producer_id) != NULL;
}

void transactions_landed(struct transactions *t, int64_t producer_id)
{
    struct flight *f = find_flight(t, producer_id);
    if (f != NULL && --f->entries == 0) {
        HASH_DEL(t->inflight, f);
        free(f);
    }
}

void transactions_drop_inflight(struct transactions *t)
{
    struct flight *f;
    struct flight *next;
    HASH_ITER (hh, t->inflight, f, next) {
        HASH_DEL(t->inflight, f);
        free(f);
    }
}
