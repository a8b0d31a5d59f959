/* What the leader of a mirrored partition reports about it. */
#ifndef CAIRN_MIRROR_STATUS_H
#define CAIRN_MIRROR_STATUS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/fsm/partition/follow.h"
#include "proto/base/uuid.h"
#include "proto/native/mirror_enums.h"

/* X(name, text for programs). Partitions store the numbers of their stops, so add rows only at the end. */
#define MIRROR_CAUSES(X)                                                                                               \
    X(NONE, "")                                                                                                        \
    /* MIRROR_COPY_WAITING */                                                                                          \
    X(UNREACHABLE, "source_unreachable")                                                                               \
    X(SETTINGS, "connection_settings")                                                                                 \
    X(AUTHENTICATION, "authentication_failed")                                                                         \
    X(FORBIDDEN, "not_authorized")                                                                                     \
    X(SOURCE_ERROR, "source_error")                                                                                    \
    X(TOPIC_MISSING, "source_topic_missing")                                                                           \
    X(LOG_FULL, "log_nearly_full")                                                                                     \
    /* MIRROR_COPY_STOPPED */                                                                                          \
    X(CLUSTER_CHANGED, "source_cluster_changed")                                                                       \
    X(TOPIC_CHANGED, "source_topic_recreated")                                                                         \
    X(TRUNCATED, "source_truncated")                                                                                   \
    X(RECORDS_DELETED, "source_records_deleted")                                                                       \
    X(TOMBSTONES_MISSED, "tombstones_missed")                                                                          \
    X(OVERLAP, "batch_overlaps")                                                                                       \
    X(BATCH_TOO_BIG, "batch_too_large")                                                                                \
    X(OLD_FORMAT, "old_message_format")                                                                                \
    X(CORRUPT, "batch_corrupt")                                                                                        \
    /* MIRROR_COPY_WAITING. Only in a status: it stands for the lack of any other cause (copier_stall.c) */            \
    X(NO_PROGRESS, "no_progress")                                                                                      \
    /* MIRROR_COPY_WAITING */                                                                                          \
    X(TOKEN, "token_unavailable")

enum mirror_cause {
#define X(name, text) MIRROR_CAUSE_##name,
    MIRROR_CAUSES(X)
#undef X
};

static inline bool mirror_cause_stops(enum mirror_cause cause)
{
    return cause >= MIRROR_CAUSE_CLUSTER_CHANGED && cause != MIRROR_CAUSE_NO_PROGRESS && cause != MIRROR_CAUSE_TOKEN;
}

struct mirror_partition_status {
    struct uuid topic; /* our id */
    uint32_t partition;
    uint64_t group;
    enum mirror_copy_state state;
    enum mirror_cause cause;
    const char *reason; /* a sentence for people; empty without a cause */
    bool first_copy_done;
    int64_t end;             /* our high watermark; -1: not known yet */
    int64_t source_start;    /* as last heard; -1: not known yet */
    int64_t source_end;      /* its high watermark, likewise */
    int64_t lag_records;     /* offsets between the two ends; -1: not known */
    int64_t lag_ms;          /* since we last had everything that the source had; 0: we have; -1: not known */
    uint64_t copied_bytes;   /* by this leader */
    uint64_t copied_records; /* in offsets, like the lag */
    uint64_t records_per_s;  /* recently; with the lag it gives the time left */
    uint64_t bytes_per_s;
    struct follow_gap gap;
};

const char *mirror_cause_name(enum mirror_cause cause);

#endif
