/* What a shard tells the metrics and the health check about tiered storage. Shard thread. */
#ifndef CAIRN_SHARD_TIER_REPORT_H
#define CAIRN_SHARD_TIER_REPORT_H

#include "node/shard/partition/partition_feature.h"
#include "raft/bucket/tier/segment_cache.h"

#define TIER_PROBLEM_SIZE 400 /* of a text */

enum tier_problem_kind {
    TIER_UPLOADS_BEHIND, /* these three only on a leader */
    TIER_UPLOADS_FAIL,
    TIER_REFUSES_RECORDS,
    TIER_LACKS_KEY, /* of a segment */
    TIER_UNREADABLE /* a reader has found a segment missing or damaged */
};

struct tier_problem {
    uint64_t group;
    enum tier_problem_kind kind;
    char text[TIER_PROBLEM_SIZE]; /* the cause of TIER_UPLOADS_FAIL, TIER_LACKS_KEY and TIER_UNREADABLE */
};

struct tier_report {
    uint64_t puts; /* attempts */
    uint64_t upload_errors;
    uint64_t uploaded_bytes;
    struct segment_cache_stats reads;
    struct tier_problem *problems; /* the caller frees them. If memory is short, some are left out */
    size_t n_problems;
};

void tier_report(struct shard *shard, struct tier_report *out);
void tier_describe(const struct partition *p, struct partition_size *size); /* the feature's hook */

#endif
