#include "node/fsm/partition/extract_draft.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/transactions.h"
#include "proto/base/mutant.h"

/* Append the parts [begin, end) of @from. Their entries then count from @base, and their bytes go on after those of
 * @to. */
static int append_parts(struct batch_index *to, const struct batch_index *from, size_t begin, size_t end, uint64_t base,
                        int64_t bytes_before)
{
    int rv = 0;

    for (size_t i = begin; i < end && rv == 0; i++) {
        struct batch_part part = from->parts[i];
        part.index -= base;
        part.bytes_before += to->bytes - bytes_before;
        rv = batch_index_push(to, &part);
    }
    return rv;
}

/* Widens the range of the tombstones and markers of @x. */
static void add_passing(struct batch_extract *x, int64_t begin, int64_t end)
{
    if (begin < end) {
        x->passing_begin = x->passing_end == 0 ? begin : MIN(x->passing_begin, begin);
        x->passing_end = MAX(x->passing_end, end);
    }
}

int extract_draft_open(struct extract_draft *d, const struct batch_index *b, const struct batch_extract *marks,
                       bool continues)
{
    const struct batch_extract *old = &b->extract;
    struct batch_extract *x = &d->front.extract;
    size_t n = batch_index_log_begin(b);

    *d = (struct extract_draft){.front.extract = *marks, .old.extract = *old, .rest_bytes = old->bytes_end};
    x->front = (struct batch_front){0};
    x->end = old->end;
    x->bytes_end = old->bytes_end;
    /* A front that is replaced lies behind its rest in the ring. Without a rest, it is freed like any other extract. */
    bool skips_front = old->front.end != 0 && (continues || old->front.end < old->end);
    while (skips_front && d->rest_part < n && b->parts[d->rest_part].index >= old->base) {
        d->rest_part++;
    }
    if (d->rest_part < n) {
        d->rest_index = b->parts[d->rest_part].index;
        d->rest_bytes = b->parts[d->rest_part].bytes_before;
    }
    int rv = append_parts(&d->old, b, 0, b->n, 0, 0);
    if (rv != 0 || !continues || old->front.end == 0) {
        return rv;
    }
    d->base = old->base;
    d->end = old->front.end;
    x->compacted = MIN(x->compacted, old->front.compacted);
    x->start = MIN(x->start, old->front.start);
    if (x->restored != old->restored && (x->erasure == 0 || x->erasure != old->front.erasure)) {
        x->restored = 0; /* the pass that has written the front did not know these requests */
    }
    x->erasure = x->erasure == old->front.erasure ? x->erasure : 0;
    add_passing(x, old->passing_begin, MIN(old->passing_end, d->end));
    if (d->rest_part > 0) {
        rv = append_parts(&d->front, b, 0, d->rest_part, d->base, b->parts[0].bytes_before);
        d->front.bytes = d->rest_bytes - b->parts[0].bytes_before;
    }
    return rv;
}

void extract_draft_close(struct extract_draft *d)
{
    batch_index_close(&d->front);
    batch_index_close(&d->old);
    free(d->aborted);
}

void extract_draft_go_on(struct extract_draft *d, uint64_t next)
{
    d->base = d->base == 0 ? next : d->base;
    d->next = next;
}

int extract_draft_add(struct extract_draft *d, struct entry *batch)
{
    struct record_batch_header h;

    if (record_batch_peek(batch->data, batch->length, &h) != 0) {
        return ERR_MALFORMED;
    }
    if (d->front.n >= BATCH_PARTS_MAX) {
        batch_index_thin(&d->front);
    }
    batch->index = d->next++ - d->base;
    d->end = record_batch_offset_next(&h);
    d->unsaved_bytes += batch->length;
    return batch_index_add(&d->front, batch);
}

/* The first part of the rest may have lost some of its entries, and also stands for the gap after the front. */
static int add_rest(struct batch_index *head, const struct extract_draft *d)
{
    const struct batch_extract *old = &d->old.extract;
    struct batch_extract *x = &head->extract;
    size_t end = batch_index_log_begin(&d->old);
    size_t first = d->rest_part;
    size_t at = head->n;

    while (first + 1 < end &&
           (d->old.parts[first + 1].index <= d->rest_index || d->old.parts[first + 1].bytes_before <= d->rest_bytes)) {
        first++;
    }
    int rv = append_parts(head, &d->old, first, end, d->base, d->rest_bytes);
    if (head->n > at) {
        head->parts[at].base_offset = d->end;
        head->parts[at].index = d->rest_index - d->base;
        head->parts[at].bytes_before = head->bytes;
    }
    head->bytes += old->bytes_end - d->rest_bytes;
    x->compacted = MUTANT(SEGMENT_CLAIMS_COMPACTED) ? x->compacted : MIN(x->compacted, old->compacted);
    x->start = MIN(x->start, old->start);
    x->erasure = x->erasure == old->erasure || MUTANT(SEGMENT_CLAIMS_ERASED) ? x->erasure : 0;
    x->restored = x->restored == old->restored ? x->restored : 0;
    add_passing(x, MAX(old->passing_begin, d->end), old->passing_end);
    return rv;
}

static int compare_markers(const void *left, const void *right)
{
    const struct aborted_transaction *a = left;
    const struct aborted_transaction *b = right;

    return (a->marker_offset > b->marker_offset) - (a->marker_offset < b->marker_offset);
}

static uint32_t find_aborted(const struct extract_draft *d, const struct batch_extract *x,
                             struct aborted_transaction *out)
{
    int64_t marker_min = x->omits_aborted ? x->end : x->compacted;
    uint32_t n = 0;

    for (uint32_t i = 0; i < d->n_aborted && x->compacted < x->end; i++) {
        if (d->aborted[i].marker_offset >= marker_min && d->aborted[i].first_offset < x->end) {
            out[n++] = d->aborted[i];
        }
        if (n > d->aborted_max && d->aborted_max != 0 && !x->omits_aborted) {
            break;
        }
    }
    return n;
}

/* A replica may be recovered with only the extract, so its note names the aborted transactions whose records it has.
 * If they are too many for each head, the recovery reads their markers instead. */
static uint32_t select_aborted(const struct extract_draft *d, struct batch_extract *x, struct aborted_transaction *out)
{
    uint32_t n = find_aborted(d, x, out);

    if (n > d->aborted_max && d->aborted_max != 0) {
        x->omits_aborted = true;
        n = find_aborted(d, x, out);
    }
    qsort(out, n, sizeof *out, compare_markers);
    return n;
}

uint8_t *extract_draft_note(const struct extract_draft *d, bool is_last, struct batch_extract *marks, size_t *size)
{
    struct aborted_transaction *aborted = calloc((size_t)d->n_aborted + 1, sizeof *aborted);
    struct batch_index head = {.extract = d->front.extract, .aborted = aborted};
    uint8_t *note = NULL;
    int rv = aborted == NULL ? ERR_NOMEM : append_parts(&head, &d->front, 0, d->front.n, 0, 0);

    head.bytes = d->front.bytes;
    if (!is_last) {
        head.extract.front =
            (struct batch_front){d->end, head.extract.compacted, head.extract.start, head.extract.erasure};
    }
    if (rv == 0 && !is_last && extract_draft_has_rest(d)) {
        rv = add_rest(&head, d);
    }
    if (rv == 0) {
        head.extract.compacted = MIN(head.extract.compacted, head.extract.end);
        head.n_aborted = select_aborted(d, &head.extract, aborted);
        note = batch_index_describe(&head, size);
    }
    *marks = head.extract;
    batch_index_close(&head);
    free(aborted);
    return note;
}
