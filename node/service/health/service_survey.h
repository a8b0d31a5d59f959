/* How this node's logs, and the partitions that it leads, are doing. It needs no other node, so it also works when the
 * cluster does not. Hub thread. */
#ifndef CAIRN_SERVICE_SURVEY_H
#define CAIRN_SERVICE_SURVEY_H

#include "node/service/service.h"
#include "node/shard/limits/limit_report.h"
#include "node/shard/partition/partition_lag.h"
#include "node/shard/schedule/schedule_report.h"
#include "node/shard/shard_stats.h"
#include "node/shard/tier/tier_report.h"

/* X(NAME, the word in answers and metrics). The states from TARGET_DEAD on are stalled. */
#define SURVEY_MOVE_STATES(X)                                                                                          \
    X(NONE, "")                                                                                                        \
    X(QUEUED, "queued")                                                                                                \
    X(COPYING, "copying")                                                                                              \
    X(PAUSED, "paused")                                                                                                \
    X(TARGET_DEAD, "target_dead")                                                                                      \
    X(NO_ROOM, "no_room")                                                                                              \
    X(NO_QUORUM, "no_quorum")                                                                                          \
    X(THROTTLED, "throttled")                                                                                          \
    X(SLOW, "slow")                                                                                                    \
    X(DISK_HANGS, "disk_hangs")

enum survey_move {
#define X(NAME, word) SURVEY_MOVE_##NAME,
    SURVEY_MOVE_STATES(X)
#undef X
        SURVEY_MOVES
};
#define SURVEY_MOVE_STALLED SURVEY_MOVE_TARGET_DEAD
#define SURVEY_RESTARTS_STALLED 2 /* after its first restart a copy is not throttled, and may still end */
extern const char *const survey_move_words[SURVEY_MOVES];

struct survey_partition {
    const struct metadata_partition *p;
    const struct partition_size *size; /* NULL: this node does not lead it, and only @p and @move count */
    uint32_t level[GROUP_VOTERS_MAX];  /* nodes that live and keep up */
    uint32_t n_level;
    bool under_replicated;
    bool at_risk; /* it is under-replicated, and the next failure stops it */
    enum survey_move move;
    uint32_t target; /* the node that is dead, has no room, or waits for the throttle */
    uint64_t move_bytes;
    uint64_t left_bytes;
};

struct survey_shard {
    struct shard_stats_op stats;
    struct wal_stats wal;
    uint64_t kept_bytes; /* see struct wal_space */
    struct group_host_stats host;
    struct partition_size *sizes; /* of what the shard leads, sorted by group */
    uint32_t n_sizes;
    struct replica_size *replicas;
    uint32_t n_replicas;
    struct queue_expiring *expiring;
    uint32_t n_expiring;
    struct tier_report tier;
    struct schedule_report schedules;
    struct limit_report limits;
    struct service_survey *survey;
};

/* The caller embeds it, zeroed. After @done it calls service_survey_close(). */
struct service_survey {
    bool fresh; /* first try to make this node's metadata current */
    bool skew;  /* with @fresh: ask all leaders for the traffic of their partitions */
    void (*done)(struct service_survey *v);
    /* results */
    bool stale; /* that has failed */
    char distrust[ERRMSG_SIZE]; /* with @fresh: which node would refuse the certificate of which; empty: none */
    uint64_t throttle_bytes_per_s;
    bool throttle_spares_repairs;
    bool log_compresses;
    uint32_t n_shards;
    struct survey_shard shards[SHARDS_MAX];
    struct cluster_log_ends traffic;
    struct control_losses *losses; /* with @fresh, if they matter: of partitions without a leader; may be NULL */
    /* used by the service */
    const struct service_context *ctx;
    struct service *service;
    struct cluster_barrier barrier;
    uint32_t pending;
};

/* @done runs exactly once, perhaps inside the call. */
void service_survey(struct service *s, const struct service_context *ctx, struct service_survey *v);
void service_survey_close(struct service_survey *v);
const struct partition_size *survey_led(const struct service_survey *v, uint64_t group); /* NULL: not led here */
/* NULL: it is not led here, or not a partition of a schedule topic. */
const struct schedule_status *survey_schedule(const struct service_survey *v, const struct metadata_partition *p);
void survey_partition(const struct service_survey *v, const struct metadata_partition *p, struct survey_partition *out);
/* Why a move is stalled, and the command that helps. Both texts have ERRMSG_SIZE. */
void survey_explain(const struct service_survey *v, const struct survey_partition *part, char *why, char *fix);
/* The same for the repair of a partition that this node leads. False: it is not stalled. */
bool survey_explain_repair(const struct service_survey *v, const struct survey_partition *part, char *why, char *fix);

#endif
