/* Decides whether a group keeps failing on the records of a topic. Pure.
 *
 * No node sees a record succeed. But of the records that the group has read, those that added no failure have. The
 * leaders count the first failures of each topic, and only the group's account shows that retries have succeeded. So
 * the lower of these two counts is the number of the topic's records that are still failed. */
#ifndef CAIRN_SERVICE_FAILURE_TREND_H
#define CAIRN_SERVICE_FAILURE_TREND_H

#include "node/service/consumer/lag_rules.h"
#include "proto/base/uuid.h"

#define FAILING_SHARE 3       /* at least one in so many records must fail */
#define FAILING_OUTAGE 0.9    /* this share instead, if lag.max.failed.records tolerates lesser failures */
#define FAILING_RECORDS 10    /* fewer are poison records, ... */
#define FAILING_RECORDS_MIN 3 /* ... unless the group has read no others */

/* Totals in a sample, and their growth in a trend. */
struct failure_counts {
    int64_t read;       /* offsets of the topic */
    int64_t failed;     /* records of the topic; a new leader counts from 0 */
    int64_t unresolved; /* of the whole group: records that wait for a retry, are dead letters, or were dropped */
    int64_t retrying;   /* the first of these */
};

/* Begins zeroed. */
struct failure_trend {
    struct uuid topic; /* nil: all topics of the group together */
    bool begun;
    bool failing;
    struct failure_counts last;
    struct failure_counts streak; /* since the last sample after which most records succeeded */
    int64_t since_ms;             /* when it became @failing */
    int64_t failed_ms;            /* when records last failed, or many still waited for a retry */
    int64_t gap_ms;               /* the usual time between two failures */
};

/* @empty_percent of the topic's offsets have no record. Returns for how long records have kept failing; -1: they do
 * not. */
int64_t failure_trend_follow(struct failure_trend *t, const struct failure_counts *now, uint32_t empty_percent,
                             const struct lag_group_sample *gs);

#endif
