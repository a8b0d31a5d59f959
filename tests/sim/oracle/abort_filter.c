#include "tests/sim/oracle/abort_filter.h"

#include <assert.h>

#include "proto/record/record_marker.h"

/* f->n_producers: it is not among them. */
static size_t position_of(const struct abort_filter *f, int64_t producer_id)
{
    size_t at = 0;

    while (at < f->n_producers && f->producers[at] != producer_id) {
        at++;
    }
    return at;
}

bool abort_filter_hides(struct abort_filter *f, const uint8_t *bytes, const struct record_batch_header *h)
{
    const struct kafka_fetch_response_partition *r = f->response;
    struct record_marker marker;

    while (f->n_begun < r->aborted_transactions_count &&
           r->aborted_transactions[f->n_begun].first_offset < record_batch_offset_next(h)) {
        int64_t producer_id = r->aborted_transactions[f->n_begun++].producer_id;
        if (position_of(f, producer_id) == f->n_producers) {
            assert(f->n_producers < ABORT_FILTER_PRODUCERS_MAX);
            f->producers[f->n_producers++] = producer_id;
        }
    }
    size_t at = position_of(f, h->producer_id);
    if (!record_batch_is_control(h)) {
        return at < f->n_producers && record_batch_is_transactional(h);
    }
    if (at < f->n_producers && record_marker_read(bytes, h->size, &marker) == 0 && !marker.commit) {
        f->producers[at] = f->producers[--f->n_producers];
    }
    return true;
}
