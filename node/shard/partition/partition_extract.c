#include "node/shard/partition/partition_extract.h"

#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/partition/extract_merge.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/base/mutant.h"

#define SEGMENT_SHARE 1024 /* each head has the whole index, so the segments of a very large extract grow with it */
#define SEGMENT_BYTES_PER_ABORT 2048 /* so the list of aborted transactions in a head is a 64th of its segment */

struct partition_merge {
    struct extract_merger merger;
    uint64_t index; /* of the source's extract */
    uint64_t term;
};

int64_t partition_segment_bytes(const struct partition *p, int64_t bytes)
{
    return MAX((int64_t)group_extract_segment_bytes(p->replica.group), bytes / SEGMENT_SHARE);
}

int partition_write_head(struct partition *p, uint64_t ticket, struct extract_draft *d, bool is_last)
{
    const struct group_extract *now = group_extract(p->replica.group);
    struct group_extract next = {.index = now->index, .term = now->term, .base = d->base};
    struct batch_extract marks;

    if (d->index > now->index) {
        next.index = d->index;
        next.term = d->term;
    }
    if (next.index == 0) {
        return ERR_BUSY; /* retention has made the plain pass unnecessary */
    }
    next.first = d->front.n > 0 ? d->base + d->front.parts[0].index : d->next;
    if (!is_last && extract_draft_has_rest(d)) {
        next.rest_first = d->rest_index;
        next.rest_end = group_extract_run_end(now, d->rest_index);
    }
    d->aborted_max = (uint32_t)(partition_segment_bytes(p, 0) / SEGMENT_BYTES_PER_ABORT);
    uint8_t *note = extract_draft_note(d, is_last, &marks, &next.note_size);
    next.note = note;
    next.mark = marks.compacted;
    next.expired = MIN(MAX(now->expired, d->expired), marks.end);
    int rv = note == NULL ? ERR_NOMEM : group_extract_end(p->replica.group, ticket, &next);
    free(note);
    d->unsaved_bytes = 0;
    partition_unread_compacted(p);
    return rv;
}

void partition_trim_extract(struct partition *p)
{
    const struct group_extract *x = group_extract(p->replica.group);

    if (x->index != 0 && shard_partitions(p->replica.shard)->compactor.partition != p &&
        !MUTANT(SEGMENT_KEEPS_DELETED)) {
        group_extract_trim(p->replica.group, batch_index_log_begin(&p->index) > 0 ? p->index.parts[0].index : x->end);
    }
}

/* ---- merges ------------------------------------------------------------------------------------------------------ */

void partition_merge_free(struct partition *p)
{
    if (p->merge != NULL) {
        extract_draft_close(&p->merge->merger.draft);
        free(p->merge);
        p->merge = NULL;
    }
}

int partition_merge_begin(struct replica *r, const struct group_extract *source, uint64_t *position)
{
    struct partition *p = container_of(r, struct partition, replica);
    const struct group_extract *now = group_extract(r->group);
    struct extract_merge_source own = {now->note, now->note_size, now->expired};
    struct extract_merge_source theirs = {source->note, source->note_size, source->expired};

    partition_merge_free(p);
    p->merge = malloc(sizeof *p->merge);
    if (p->merge == NULL) {
        return ERR_NOMEM;
    }
    p->merge->index = source->index;
    p->merge->term = source->term;
    int rv = extract_merge_open(&p->merge->merger, &p->index, p->fsm, &own, &theirs, position);
    *position = MIN(*position, source->end - source->base);
    return rv;
}

static int free_before(struct partition *p, uint64_t ticket, const struct batch_part *part)
{
    struct extract_draft *d = &p->merge->merger.draft;
    struct entry *gap = NULL;
    int rv = extract_merge_cut(&p->merge->merger, part, &gap);

    if (rv == 0 && gap != NULL) {
        rv = group_extract_add(p->replica.group, ticket, &gap, 1);
    }
    entry_release(gap);
    return rv != 0 ? rv : partition_write_head(p, ticket, d, false);
}

/* Whether the draft can end before @part. In the log, that needs the term of the entry before it. */
static bool may_end_before(struct partition *p, const struct batch_part *part)
{
    struct extract_draft *d = &p->merge->merger.draft;

    if (part->base_offset <= d->old.extract.end) {
        return true;
    }
    d->index = part->index - 1;
    d->term = core_term_at(group_core(p->replica.group), d->index);
    return d->term != 0;
}

int partition_merge(struct replica *r, uint64_t ticket, const struct entry *entry)
{
    struct partition *p = container_of(r, struct partition, replica);
    struct extract_merger *m = &p->merge->merger;
    struct record_batch_header h;

    extract_draft_go_on(&m->draft, group_extract_next(r->group));
    if (entry == NULL) {
        extract_merge_finish(m);
        m->draft.index = p->merge->index;
        m->draft.term = p->merge->term;
        int rv = partition_write_head(p, ticket, &m->draft, true);
        partition_merge_free(p);
        return rv;
    }
    if (record_batch_peek(entry->data, entry->length, &h) != 0) {
        return ERR_MALFORMED;
    }
    if (record_batch_offset_next(&h) <= m->draft.end) {
        return 0; /* the front has it from an earlier copy or pass */
    }
    const struct batch_part *part =
        extract_merge_next_cut(m, h.base_offset, partition_segment_bytes(p, m->draft.front.bytes));
    if (part != NULL && may_end_before(p, part)) {
        return free_before(p, ticket, part);
    }
    struct entry *own = entry_copy(entry);
    int rv = own == NULL ? ERR_NOMEM : extract_draft_add(&m->draft, own);
    if (rv == 0) {
        rv = group_extract_add(r->group, ticket, &own, 1);
    }
    entry_release(own);
    return rv;
}
