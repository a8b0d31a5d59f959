/* A record whose failure is reported in a transaction is done only when that transaction is committed. The program may
 * learn of this in a later call with the producer, on another thread, or after it has closed the consumer. So the two
 * share a report, which the second one to release it frees. */
#ifndef CAIRN_CLIENT_SRC_CONSUMER_FAIL_H
#define CAIRN_CLIENT_SRC_CONSUMER_FAIL_H

#include <stdbool.h>

#include "proto/base/err.h"

struct cairn_consumer;
struct cairn_producer;
struct failure_report;
struct membership_offsets;

/* The producer's transaction has ended. The producer is locked. */
void failure_report_end(struct cairn_producer *p, bool is_committed);
/* Marks the records of committed reports as done. The consumer is locked. */
void failure_reports_apply(struct cairn_consumer *c);
void failure_reports_close(struct cairn_consumer *c);
/* Like membership_processed(), but as if the record of @report (may be NULL) were done. */
int failure_report_offsets(struct cairn_consumer *c, const struct failure_report *report,
                           struct membership_offsets **out) MUST_USE;

#endif
