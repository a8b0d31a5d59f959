/* The last known status of the consumer groups that this node coordinates, for metrics and "cairn cluster check". Each
 * call of service_lag() updates it. The monitor makes such calls for all groups, every LAG_MONITOR_MS.
 *
 * It is kept in memory only. A new coordinator measures waits and trends from the start, except for what
 * lag_handover.c has told it, and for the stored uptime. Hub thread. */
#ifndef CAIRN_SERVICE_LAG_STATUS_H
#define CAIRN_SERVICE_LAG_STATUS_H

#include "node/fsm/consumer/consumer_loss.h"
#include "node/service/consumer/service_group.h"

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#define LAG_MONITOR_MS 10000

struct partition_status {
    struct uuid topic;
    int32_t partition;
    bool seen; /* by the monitor's present sample */
    int64_t measured_ms;
    struct lag_sample sample; /* of that time */
    int64_t unknown_end;      /* nobody knows which records of GROUP.retry before it the deleted group had read */
    struct lag_history history;
    struct lag_verdict verdict;
    int64_t retired_offset;                /* up to which a deleted group had read this partition of GROUP.retry */
    const struct coordinator_owner *owner; /* only during an evaluation */
};

struct group_status {
    struct lag_verdict verdict;   /* of all partitions and the account */
    struct group_account account; /* as of the last evaluation that could see all of the group's topics */
    bool has_account;
    bool missing;               /* the group does not exist, but has left retries or dead letters */
    bool dormant;               /* it has been stopped for long, and can have no retries or dead letters */
    bool waits_for_transaction; /* an open one holds back GROUP.failed */
    int64_t unknown_retries;    /* the records before the partitions' unknown_end; they are not in the account */
    struct account_trends trends;
    bool awaited; /* a lag objective names the group, but it has neither members nor offsets */
    int64_t awaited_since_ms;
    int64_t evaluated_ms;
    bool share;
    struct uuid own_failures;     /* its members subscribe to this topic with its failed records; zero: to none */
    struct member_rights *member; /* of the member that was last heard; NULL: ACLs do not apply to it */
    struct lag_group_history history;
    int64_t objective_ms;
    int64_t failed_max;
    struct partition_status *partitions; /* sorted by topic id and number */
    uint32_t n_partitions;
    /* The partition that has been stalled longest. Its blobs are NULL if no member has it. */
    uint32_t stalled;
    struct blob *stalled_member;
    struct blob *stalled_host;
    struct inherited_stall { /* as another coordinator has reported it */
        struct uuid topic;
        int32_t partition;
        int64_t offset;
        int64_t stalled_ms; /* 0: there is none */
        uint32_t failed_runs;
        bool only_waits; /* it has raised no warning yet */
        int64_t told_ms;
        uint64_t until_ms; /* the group's status is kept for it until then */
    } inherited;
    struct started_topic *started; /* see empty_partitions.c */
    uint64_t round;                /* of the monitor, when the group was last evaluated */
    uint64_t store_next_ms;        /* the monitor stores no growing loss before this time */
    UT_hash_handle hh;
    char name[];
};

/* Iterate, without dormant groups: NULL begins and ends. */
const struct group_status *service_next_group_status(const struct service *s, const struct group_status *previous);
bool service_group_is_muted(const struct service *s, const char *group);
#define LAG_MUTED_FOREVER INT64_MAX
int64_t service_group_muted_until_ms(const struct service *s, const char *group); /* wall clock; 0: it is not muted */
int64_t service_group_objective_ms(const struct service *s, const char *group);   /* 0: it is not watched */
/* The alarms of @v that people should get: none if the group is muted. */
unsigned service_group_alarms(const struct service *s, const struct group_status *g, const struct lag_verdict *v);

/* The offset that the group had committed when the partition was last measured. -1: not known. */
int64_t lag_status_last_offset(const struct service *s, const char *group, const struct uuid *topic, int32_t partition);

/* What a standby or a restored cluster stores for @loss of the cluster with the metadata @m. */
struct consumer_loss lag_export_loss(const struct metadata_fsm *m, struct consumer_loss loss);

/* Gets the monitor's samples. */
struct lag_observer {
    void (*sampled)(struct lag_observer *o, const struct service_lag_group *group);
    void (*round_ended)(struct lag_observer *o, bool complete);
};
/* The caller keeps @observer until the service ends. */
void service_monitor_lag(struct service *s, struct lag_observer *observer);

#endif
