/* The object that takes the place of a lost segment, so that readers and checks need no case for missing offsets. */
#include <stdlib.h>
#include <sys/param.h>

#include "proto/bucket/segment.h"
#include "proto/record/record_batch.h"
#include "proto/record/record_filter.h"

#define BATCH_OFFSETS (INT32_MAX - 1) /* that one batch can stand for */

/* NULL: out of memory. */
static struct entry *empty_batch(int64_t begin, int64_t end, int64_t time_ms)
{
    struct buf *buf = record_filter_gap(begin, end);
    struct entry *entry = buf == NULL ? NULL : entry_new(ENTRY_BATCH, buf, buf->data, RECORD_BATCH_HEADER_SIZE);

    buf_release(buf);
    if (entry != NULL) {
        entry->base_offset = begin;
        entry->time_ms = time_ms;
    }
    return entry;
}

int segment_build_placeholder(const struct segment_name *name, int64_t time_ms, struct buf **out,
                              struct segment_ref *ref)
{
    size_t n = (size_t)((name->end - name->begin - 1) / BATCH_OFFSETS) + 1;
    struct segment_input in = {.id = name->id, .begin = name->begin};
    struct segment_summary summary;

    *out = NULL;
    if (n > OBJECT_SIZE_MAX / (ENTRY_HEADER_SIZE + RECORD_BATCH_HEADER_SIZE)) {
        return ERR_TOO_BIG;
    }
    struct entry **batches = (struct entry **)calloc(n, sizeof *batches);
    while (batches != NULL && in.n_batches < n) {
        int64_t begin = name->begin + (int64_t)in.n_batches * BATCH_OFFSETS;
        batches[in.n_batches] = empty_batch(begin, begin + MIN(name->end - begin, BATCH_OFFSETS), time_ms);
        if (batches[in.n_batches] == NULL) {
            break;
        }
        in.n_batches++;
    }
    in.batches = batches;
    int rv = in.n_batches == n ? segment_build(&in, out, ref, &summary) : ERR_NOMEM;
    for (size_t i = 0; i < in.n_batches; i++) {
        entry_release(batches[i]);
    }
    free((void *)batches);
    return rv;
}
