/* The transactions of a partition: which ones are open, and where the aborted ones are. Both are replicated state.
 *
 * The leader's replica also keeps what it has proposed and not yet applied ("in flight"), so that it judges the next
 * batch or marker against what will be there. */
#ifndef CAIRN_FSM_TRANSACTIONS_H
#define CAIRN_FSM_TRANSACTIONS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

struct transaction {
    int64_t producer_id;
    int16_t epoch;
    /* How many transactions the producer's transactional id has begun, with this one. A marker ends only the
     * transaction with its own number, so one that comes late or twice does not end the next one. */
    int64_t number;
    int64_t first_offset; /* no record of it is before this offset; not set while in flight */
};

struct aborted_transaction {
    int64_t producer_id;
    int64_t first_offset;
    int64_t marker_offset;
    int64_t stable_offset; /* the last stable offset after the marker */
};

struct record_batch_header;
struct transactions;
struct transactions *transactions_new(void);
void transactions_free(struct transactions *t);

/* Apply. Errors: ERR_NOMEM. */
int transactions_begin(struct transactions *t, const struct transaction *begun) MUST_USE;
/* A marker at @marker_offset ends what the producer has open, if anything. */
int transactions_end(struct transactions *t, int64_t producer_id, bool commit, int64_t marker_offset) MUST_USE;
/* The log starts at @log_start: forget the aborted transactions that are before it. */
void transactions_trim(struct transactions *t, int64_t log_start);
int transactions_restore_aborted(struct transactions *t, const struct aborted_transaction *a) MUST_USE;

/* The first offset of the transaction that has been open longest. @end: there is none. */
int64_t transactions_stable(const struct transactions *t, int64_t end);
/* Where the producer's open transaction begins. -1: it has none. */
int64_t transactions_offset(const struct transactions *t, int64_t producer_id);
/* The open transactions, oldest first: NULL begins and ends. */
const struct transaction *transactions_next(const struct transactions *t, const struct transaction *before);
const struct aborted_transaction *transactions_aborted(const struct transactions *t, size_t *n); /* in marker order */
/* The position among those of the first one whose marker is at or after @offset. */
size_t transactions_first_ending_from(const struct transactions *t, int64_t offset);
/* Find the aborted transactions with records in [@begin, @end), ordered by first offset, because Kafka's readers rely
 * on it. The caller frees *out (NULL: none). Errors: ERR_NOMEM. */
int transactions_find_aborted(const struct transactions *t, int64_t begin, int64_t end,
                              struct aborted_transaction **out, uint32_t *n) MUST_USE;
/* Whether the batch @h has records of one of these @n transactions. */
bool transactions_include(const struct aborted_transaction *all, uint32_t n, const struct record_batch_header *h);
uint32_t transactions_digest(const struct transactions *t, uint32_t crc);

/* What the producer will have open when everything in flight is applied. False: nothing. */
bool transactions_find(const struct transactions *t, int64_t producer_id, struct transaction *out);
/* The leader has proposed a beginning, or a marker (@begun NULL). transactions_landed() follows when it is applied.
 * Errors: ERR_NOMEM, nothing was changed. */
int transactions_inflight(struct transactions *t, int64_t producer_id, const struct transaction *begun) MUST_USE;
bool transactions_has_inflight(const struct transactions *t, int64_t producer_id);
void transactions_landed(struct transactions *t, int64_t producer_id);
void transactions_drop_inflight(struct transactions *t);

#endif
