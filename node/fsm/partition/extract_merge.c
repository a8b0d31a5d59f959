#include "node/fsm/partition/extract_merge.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/transactions.h"
#include "proto/base/mutant.h"
#include "proto/record/record_filter.h"

/* Those of the note whose markers lie before the offset @end. */
static int add_aborted(struct extract_draft *d, const struct extract_merge_source *from, int64_t end)
{
    struct aborted_transaction a;
    struct aborted_transaction *all =
        realloc(d->aborted, ((d->n_aborted + (size_t)1) * sizeof a) + from->note_size); /* no larger than in the note */

    if (all == NULL) {
        return ERR_NOMEM;
    }
    d->aborted = all;
    for (uint64_t i = 0; batch_index_note_aborted(from->note, from->note_size, i, &a) && a.marker_offset < end; i++) {
        all[d->n_aborted++] = a;
    }
    return 0;
}

/* An extract must not end in an open transaction. Without a log after it, a last part stands for the extract's end. */
static int find_cuts(struct extract_merger *m, const struct partition_fsm *p)
{
    struct batch_index *old = &m->draft.old;
    size_t log_begin = batch_index_log_begin(old);

    while (old->n > log_begin && old->parts[old->n - 1].base_offset > partition_fsm_last_stable(p)) {
        old->n--;
    }
    struct batch_part end = {.base_offset = old->extract.end, .index = 1, .bytes_before = old->extract.bytes_end};
    int rv = old->n == log_begin ? batch_index_push(old, &end) : 0;
    m->next_part = m->draft.rest_part + 1;
    m->end_part = old->n;
    return rv;
}

/* A deleted key comes back if an earlier range has its value, and a later one lacks its tombstone. So each range must
 * be compacted as far as the later ones have expired. If the front is not, it is copied again; if the source is not,
 * nothing is freed before the end. */
int extract_merge_open(struct extract_merger *m, const struct batch_index *b, const struct partition_fsm *p,
                       const struct extract_merge_source *own, const struct extract_merge_source *source,
                       uint64_t *position)
{
    struct extract_draft *d = &m->draft;
    struct batch_index theirs = {0};

    *m = (struct extract_merger){0};
    int rv =
        batch_index_extracted(&theirs, p, source->note, source->note_size, ENTRY_EXTRACT_INDEX, ENTRY_EXTRACT_INDEX, 0);
    if (rv != 0) {
        return rv;
    }
    m->source = theirs.extract;
    bool continues = b->extract.front.end < b->extract.end && /* else it is better replaced: the source's is smaller */
                     (b->extract.front.compacted >= source->expired || MUTANT(MERGE_KEEPS_OLD_VALUES));
    bool frees = m->source.compacted >= MAX(b->extract.compacted, own->expired) || MUTANT(MERGE_KEEPS_OLD_VALUES);
    rv = extract_draft_open(d, b, &m->source, continues);
    d->expired = source->expired;
    d->front.extract.omits_aborted = m->source.omits_aborted || b->extract.omits_aborted;
    *position = UINT64_MAX;
    for (size_t i = 0; i < theirs.n && (i == 0 || theirs.parts[i].base_offset <= d->end); i++) {
        *position = theirs.parts[i].index - ENTRY_EXTRACT_INDEX;
    }
    batch_index_close(&theirs);
    if (rv == 0 && own->note_size > 0) { /* the source names the later ones only if it has plainly copied records */
        bool names_later = m->source.compacted < m->source.end && !m->source.omits_aborted;
        rv = add_aborted(d, own, names_later ? m->source.compacted : INT64_MAX);
    }
    if (rv == 0) {
        rv = add_aborted(d, source, INT64_MAX);
    }
    return rv == 0 && frees ? find_cuts(m, p) : rv;
}

const struct batch_part *extract_merge_next_cut(struct extract_merger *m, int64_t offset, int64_t segment_bytes)
{
    const struct batch_part *part = NULL;

    while (m->next_part < m->end_part && m->draft.old.parts[m->next_part].base_offset <= offset) {
        part = &m->draft.old.parts[m->next_part++];
    }
    return part != NULL && (m->next_part == m->end_part || part->bytes_before - m->draft.rest_bytes >= segment_bytes)
               ? part
               : NULL;
}

/* Readers must find a batch at the end of the front, or they would never get past it. */
static int add_gap(struct extract_draft *d, const struct batch_part *part, struct entry **gap)
{
    struct buf *buf = record_filter_gap(part->base_offset - 1, part->base_offset);

    *gap = buf == NULL ? NULL : entry_new(ENTRY_BATCH, buf, buf->data, RECORD_BATCH_HEADER_SIZE);
    buf_release(buf);
    if (*gap == NULL) {
        return ERR_NOMEM;
    }
    (*gap)->base_offset = part->base_offset - 1;
    (*gap)->time_ms = part > d->old.parts ? part[-1].last_ms : part->appended_ms;
    return extract_draft_add(d, *gap);
}

int extract_merge_cut(struct extract_merger *m, const struct batch_part *part, struct entry **gap)
{
    struct extract_draft *d = &m->draft;

    d->rest_index = part->index;
    d->rest_bytes = part->bytes_before;
    if (part->base_offset > d->front.extract.end) {
        d->front.extract.end = part->base_offset;
        d->front.extract.bytes_end = part->bytes_before;
    }
    *gap = NULL;
    return d->end < part->base_offset ? add_gap(d, part, gap) : 0;
}

void extract_merge_finish(struct extract_merger *m)
{
    m->draft.front.extract.end = m->source.end;
    m->draft.front.extract.bytes_end = m->source.bytes_end;
}
