/* Works out whether the partitions of a restore point fit into the nodes' write-ahead logs. A restore uses it to
 * predict that and to choose nodes, and the backup to warn about a point that its own cluster could not restore. Hub
 * thread. */
#ifndef CAIRN_SERVICE_BACKUP_SPACE_PLAN_H
#define CAIRN_SERVICE_BACKUP_SPACE_PLAN_H

#include "node/control/placement.h"
#include "node/service/task/task.h"
#include "node/shard/shard.h"
#include "proto/bucket/point.h"
#include "proto/native/backup.pb-c.h"

/* It is in the memory of a task, and zeroed except for @done. */
struct space_reports {
    Cairn__Native__NodeSpace *nodes[METADATA_NODES_MAX];
    size_t n;
    void (*done)(struct task *t, struct space_reports *reports); /* may be NULL */
};
/* An operation of @t: asks all live nodes. Those that do not respond are left out. */
void space_reports_collect(struct task *t, struct space_reports *reports);
task_cb space_handle_request;

struct space_plan {
    struct placement_node nodes[METADATA_NODES_MAX];
    struct space_node {
        uint32_t n_logs; /* 0: the node has not reported, and everything is assumed to fit */
        struct space_log {
            int64_t limit_bytes;
            int64_t live_bytes;
            int64_t room_bytes; /* until the restore stops */
            int64_t planned_bytes;
            uint32_t shares_with; /* as in LogSpace */
            bool by_disk;         /* free disk space is the limit, not log.max.bytes */
        } logs[SHARDS_MAX];
    } space[METADATA_NODES_MAX];
    uint32_t n;
    bool compresses; /* all logs that have reported do */
};

/* Each log may be filled to @fill_percent. With @as_empty, what the logs hold now does not count. */
void space_plan_init(struct space_plan *plan, const struct service *s, Cairn__Native__NodeSpace *const *reports,
                     size_t n_reports, unsigned fill_percent, bool as_empty);
/* Counts a replica of @group on @node. Negative @bytes take that back. */
void space_plan_add(struct space_plan *plan, uint32_t node, uint64_t group, int64_t bytes);
/* Counts the replicas of @group. If @nodes are zeroed, or one of them is short of room, it chooses them first. */
void space_plan_place(struct space_plan *plan, uint64_t group, uint64_t bytes, uint32_t *nodes, uint32_t replication);
/* Whether all that was counted fits. If not, @text (ERRMSG_SIZE) names the log that lacks the most. */
bool space_plan_fits(const struct space_plan *plan, char *text);

/* About what a restore of @point writes for one replica of @p, a partition of the cluster that made the backup. */
static inline uint64_t space_of_partition(const struct point *point, const struct metadata_partition *p)
{
    return point_restore_bytes(point, p->group, p->topic->rules.once.window_ms != 0);
}

/* About what that takes in the end, in the logs of @plan. */
uint64_t space_plan_stored_bytes(const struct space_plan *plan, const struct point *point,
                                 const struct metadata_partition *p);

#endif
