/* Looks through batches for the records of a search, forwards or backwards. It can pause or end at any record, so that
 * no batch, however it is made, keeps a worker for long.
 *
 * One thread at a time. */
#ifndef CAIRN_SERVICE_SCAN_RECORDS_H
#define CAIRN_SERVICE_SCAN_RECORDS_H

#include "node/service/console/search_match.h"
#include "node/service/schema/record_decoder.h"
#include "proto/base/entry.h"
#include "proto/schema/field_filter.h"

#define SCAN_SLICE_BYTES (256u << 10) /* read, or looked through, without a pause */
#define SCAN_FOUND_BYTES (256u << 10) /* in an answer, except for one large record */

struct scan_records {
    /* borrowed */
    const Cairn__Native__ScanRequest *request;
    Cairn__Native__ScanResponse *answer; /* gets the records, the counts, and the time of the last record seen */
    struct entry **entries;              /* all batches from @begin to @end, in order */
    uint32_t n_entries;
    /* What is left. One side moves towards the other. */
    int64_t begin;
    int64_t end;
    /* results */
    bool full; /* the answer takes no more */
    int error; /* that of record_iter_init(), ERR_NOMEM, ERR_INVALID for a filter */
    struct record_decoder decoder; /* after each slice, the hub loads the schemas that it lacks */
    /* private */
    struct field_filter *filter;
    size_t found_bytes;
    size_t work_bytes;
    struct codec_scratch scratch;
    struct record *ring; /* the next records of one batch */
    size_t first;
    size_t count;
};

void scan_records_init(struct scan_records *s);
void scan_records_slice(struct scan_records *s);
void scan_records_close(struct scan_records *s);

#endif
