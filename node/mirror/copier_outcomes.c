/* Finds out how the transactions have ended that are open where the source has lost a segment (I14). Their markers may
 * be lost too. But a read_committed fetch of the batch before that segment names those that were aborted, and it
 * returns the batch only when all of them are decided. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/mirror/copier_internal.h"
#include "proto/kafka/kafka_error.h"

#define READ_COMMITTED 1
#define WAIT_MS 20000 /* the batch comes from the source's bucket */

void copier_want_outcomes(struct copy_partition *p, int64_t offset)
{
    if (offset != 0) {
        p->wanted_outcomes = offset;
        p->solo.on = true; /* the isolation level applies to a whole request */
    }
    copier_restart(p, COPIER_RETRY_MS);
}

void copier_stop_without_outcomes(struct copy_partition *p, const char *why)
{
    copier_trouble(p, MIRROR_CAUSE_TOMBSTONES_MISSED,
                   "the source may have lost the marker of a transaction that is open here: %s", why);
}

void copier_adapt_outcomes_fetch(const struct copy_partition *p, struct kafka_fetch_request *m)
{
    assert(m->topics_count == 1 && m->topics[0].partitions_count == 1);
    m->isolation_level = READ_COMMITTED;
    m->max_wait_ms = WAIT_MS;
    m->topics[0].partitions->fetch_offset = p->wanted_outcomes - 1;
    m->topics[0].partitions->partition_max_bytes = 1;
}

/* Returns to the other partitions, and fetches the placeholder again. */
static void end_request(struct copy_partition *p)
{
    p->wanted_outcomes = 0;
    p->solo = (struct copy_solo){0};
    copier_restart(p, 0);
}

static void keep_outcomes(struct copy_partition *p, const struct kafka_fetch_response_partition *in, bool are_deleted)
{
    size_t n = (size_t)MAX(in->aborted_transactions_count, 0);
    struct copy_outcomes *outcomes = calloc(1, sizeof *outcomes + n * sizeof *outcomes->aborted);

    if (outcomes == NULL) {
        copier_restart(p, COPIER_SLOW_RETRY_MS);
        return;
    }
    outcomes->offset = p->wanted_outcomes;
    outcomes->are_deleted = are_deleted;
    for (size_t i = 0; i < n; i++) {
        if (in->aborted_transactions[i].first_offset < outcomes->offset) {
            outcomes->aborted[outcomes->n_aborted++] = in->aborted_transactions[i].producer_id;
        }
    }
    free(p->outcomes);
    p->outcomes = outcomes;
    end_request(p);
}

void copier_take_outcomes(struct copy_partition *p, const struct kafka_fetch_response_partition *in)
{
    int64_t offset = p->wanted_outcomes;
    bool are_deleted = in->error_code == KAFKA_ERROR_OFFSET_OUT_OF_RANGE || in->log_start_offset >= offset;
    struct record_batch_header h;
    char why[ERRMSG_SIZE];

    assert(fetcher_is_solo(p->fetcher));
    if (in->error_code != 0 && !are_deleted) {
        copier_source_error(p, "Fetch", in->error_code);
    } else if (!are_deleted &&
               (in->records.length <= 0 || record_batch_peek(in->records.data, (size_t)in->records.length, &h) != 0)) {
        copier_restart(p, COPIER_SLOW_RETRY_MS);
    } else if (are_deleted ? p->topic->follows_log_start : !copy_is_placeholder(&h)) {
        keep_outcomes(p, in, are_deleted);
    } else {
        (void)snprintf(why, sizeof why, "it has lost the records at offset %" PRId64 ", and those before are gone too",
                       offset);
        end_request(p);
        copier_stop_without_outcomes(p, why);
    }
}
