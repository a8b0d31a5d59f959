#include "node/service/backup/space_plan.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/log_limits.h"
#include "node/service/backup/backup_internal.h"
#include "proto/base/mutant.h"
#include "proto/base/stored_size.h"
#include "raft/wal/wal.h"

#define LIMIT_MAX_BYTES (UINT64_C(1) << 58) /* an unlimited log counts as this large, so that sums do not overflow */
#define MIB (1 << 20)

/* ---- a node's report ---- */

struct node_report {
    struct shard_op op;
    struct wal_space measured;
    Cairn__Native__NodeSpace space;
    Cairn__Native__LogSpace logs[SHARDS_MAX];
    Cairn__Native__LogSpace *pointers[SHARDS_MAX];
};

static uint32_t shards_in_directory_of(const struct service *s, uint32_t shard)
{
    uint32_t first = 0;

    while (first < shard && (service_log_dir_shards(s, first) >> shard & 1) == 0) {
        first++;
    }
    return service_log_dir_shards(s, first);
}

/* A restore may give one log all the free space of its directory, so this is not the log's share that statistics
 * report. */
static void measure_shard(struct shard *shard, struct shard_op *op)
{
    wal_space(shard_wal(shard), &container_of(op, struct node_report, op)->measured);
    shard_op_complete(op);
}

static void shard_measured(struct task *t, void *op)
{
    struct node_report *report = container_of(op, struct node_report, op);
    const struct wal_space *space = &report->measured;
    uint32_t shard = (uint32_t)report->space.n_logs++;
    Cairn__Native__LogSpace *log = &report->logs[shard];

    assert(shard < SHARDS_MAX);
    cairn__native__log_space__init(log);
    log->live_bytes = space->own_bytes - space->own_dead_bytes;
    uint64_t live_bytes = space->used_bytes - space->dead_bytes;
    uint64_t others_bytes = live_bytes - MIN(live_bytes, log->live_bytes);
    log->limit_bytes = space->limit_bytes - MIN(space->limit_bytes, others_bytes);
    log->shares_with = shards_in_directory_of(t->service, shard);
    log->by_max_bytes = !space->by_disk;
    log->compresses = cluster_log_compresses(service_cluster(t->service));
    report->pointers[shard] = log;
}

static void all_measured(struct task *t, void *op)
{
    BackupResponse response = CAIRN__BACKUP__ANSWER__INIT;

    response.space = &container_of(op, struct node_report, op)->space;
    peer_respond(t, &response);
}

void space_handle_request(struct task *t, void *data)
{
    struct node_report *report = task_alloc(t, 1, sizeof *report);

    if (report != NULL) {
        cairn__native__node_space__init(&report->space);
        report->space.node = service_self(t->service);
        report->space.logs = report->pointers;
        report->op.run = measure_shard;
        task_on_each_shard(t, &report->op, shard_measured, all_measured);
    }
}

/* ---- collecting the reports ---- */

static void report_received(struct task *t, struct peer_response *r)
{
    struct space_reports *reports = r->data;
    BackupResponse *response = r->message;

    if (r->error == 0 && response->space != NULL && reports->n < METADATA_NODES_MAX) {
        r->message = NULL;
        if (task_own(t->parent, response, message_free) != NULL) {
            reports->nodes[reports->n++] = response->space;
        }
    }
}

static void all_received(struct task *t, void *child_state)
{
    struct space_reports *reports = *(struct space_reports **)child_state;

    if (reports->done != NULL) {
        reports->done(t, reports);
    }
}

void space_reports_collect(struct task *t, struct space_reports *reports)
{
    static const struct task_kind kind = {.size = sizeof(struct space_reports *)};
    BackupRequest request = CAIRN__BACKUP__ASK__INIT;
    struct task *child = task_spawn(t, &kind, all_received);

    assert(reports->n == 0);
    if (child != NULL) {
        *(struct space_reports **)child->state = reports;
        request.step = BACKUP_STEP(SPACE);
        backup_call(child, PEER_ALL_LIVE_NODES, &request, report_received, reports);
        task_when_idle(child, task_finish);
    }
}

/* ---- the plan ---- */

/* NULL: the node is unknown. */
static struct space_node *space_of_node(struct space_plan *plan, uint32_t node)
{
    for (uint32_t i = 0; i < plan->n; i++) {
        if (plan->nodes[i].node == node) {
            return &plan->space[i];
        }
    }
    return NULL;
}

static void take_report(struct space_node *space, const Cairn__Native__NodeSpace *report, unsigned fill_percent,
                        bool as_empty)
{
    space->n_logs = (uint32_t)report->n_logs;
    for (uint32_t i = 0; i < space->n_logs; i++) {
        const Cairn__Native__LogSpace *log = report->logs[i];
        uint64_t limit_bytes = MIN(log->limit_bytes, LIMIT_MAX_BYTES);
        uint64_t live_bytes = MIN(log->live_bytes, LIMIT_MAX_BYTES);
        for (uint32_t other = 0; other < space->n_logs; other++) {
            if (other != i && (log->shares_with >> other & 1) != 0) {
                limit_bytes += MIN(report->logs[other]->live_bytes, LIMIT_MAX_BYTES);
                live_bytes += MIN(report->logs[other]->live_bytes, LIMIT_MAX_BYTES);
            }
        }
        space->logs[i].limit_bytes = (int64_t)limit_bytes;
        space->logs[i].live_bytes = as_empty ? 0 : (int64_t)live_bytes;
        space->logs[i].room_bytes = (int64_t)(limit_bytes / 100 * fill_percent) - space->logs[i].live_bytes;
        space->logs[i].by_disk = !log->by_max_bytes;
        space->logs[i].shares_with = log->shares_with;
    }
}

void space_plan_init(struct space_plan *plan, const struct service *s, Cairn__Native__NodeSpace *const *reports,
                     size_t n_reports, unsigned fill_percent, bool as_empty)
{
    memset(plan, 0, sizeof *plan);
    plan->n = placement_gather(service_control(s), plan->nodes);
    for (uint32_t i = 0; i < plan->n && as_empty; i++) {
        plan->nodes[i] = (struct placement_node){plan->nodes[i].node, plan->nodes[i].rack, .alive = true};
    }
    plan->compresses = n_reports > 0;
    for (size_t i = 0; i < n_reports; i++) {
        struct space_node *space = space_of_node(plan, reports[i]->node);
        if (space != NULL && reports[i]->n_logs <= SHARDS_MAX) {
            take_report(space, reports[i], fill_percent, as_empty);
        }
        plan->compresses &= reports[i]->n_logs > 0 && reports[i]->logs[0]->compresses;
    }
}

uint64_t space_plan_stored_bytes(const struct space_plan *plan, const struct point *point,
                                 const struct metadata_partition *p)
{
    const struct point_row *row = point_row(point, p->group);
    uint64_t bytes = space_of_partition(point, p);

    if (!plan->compresses || row == NULL || MUTANT(RESTORE_PLANS_PLAIN_SIZES)) {
        return bytes;
    }
    return (uint64_t)stored_part((int64_t)bytes, (int64_t)(row->live_bytes - row->saved_bytes),
                                 (int64_t)row->live_bytes);
}

/* What is planned for the log of @shard, and for those that take the same space. */
static int64_t needed_bytes(const struct space_node *space, uint32_t shard)
{
    int64_t bytes = 0;

    for (uint32_t i = 0; i < space->n_logs; i++) {
        bytes += i == shard || (space->logs[shard].shares_with >> i & 1) != 0 ? space->logs[i].planned_bytes : 0;
    }
    return bytes;
}

/* A node with several disks may choose another shard than the default (node/shard/shard_map.h), but an emptier one. */
static enum rank_room room_for(const struct space_node *space, uint64_t group, uint64_t bytes)
{
    if (space == NULL || space->n_logs == 0) {
        return RANK_ROOM_ENOUGH;
    }
    uint32_t shard = (uint32_t)(group % space->n_logs);
    const struct space_log *log = &space->logs[shard];
    int64_t needed = needed_bytes(space, shard) + (int64_t)bytes;
    return node_rank_room(needed <= log->room_bytes, log->live_bytes + needed, log->limit_bytes);
}

void space_plan_add(struct space_plan *plan, uint32_t node, uint64_t group, int64_t bytes)
{
    struct space_node *space = space_of_node(plan, node);

    if (space != NULL && space->n_logs > 0) {
        space->logs[group % space->n_logs].planned_bytes += bytes;
        assert(space->logs[group % space->n_logs].planned_bytes >= 0);
    }
}

void space_plan_place(struct space_plan *plan, uint64_t group, uint64_t bytes, uint32_t *nodes, uint32_t replication)
{
    uint32_t chosen[METADATA_REPLICAS_MAX];
    bool fits = nodes[0] != 0;

    for (uint32_t r = 0; r < replication && fits; r++) {
        fits = room_for(space_of_node(plan, nodes[r]), group, bytes) == RANK_ROOM_ENOUGH;
    }
    for (uint32_t i = 0; i < plan->n && !fits; i++) {
        plan->nodes[i].room = room_for(&plan->space[i], group, bytes);
    }
    if (!fits && placement_choose(plan->nodes, plan->n, replication, group, chosen)) {
        memcpy(nodes, chosen, replication * sizeof *nodes);
    }
    for (uint32_t r = 0; r < replication; r++) {
        space_plan_add(plan, nodes[r], group, (int64_t)bytes);
        if (fits) {
            placement_count_in_topic(plan->nodes, plan->n, nodes[r], r == 0);
        }
    }
}

bool space_plan_fits(const struct space_plan *plan, char *text)
{
    int64_t worst_bytes = 0;

    for (uint32_t i = 0; i < plan->n; i++) {
        for (uint32_t shard = 0; shard < plan->space[i].n_logs; shard++) {
            const struct space_log *log = &plan->space[i].logs[shard];
            int64_t bytes = needed_bytes(&plan->space[i], shard);
            if (log->planned_bytes > 0 && bytes - log->room_bytes > worst_bytes) {
                worst_bytes = bytes - log->room_bytes;
                (void)snprintf(text, ERRMSG_SIZE,
                               "node %u would need %" PRId64 " MiB in the log of shard %u, which has room for %" PRId64
                               " MiB (limited by %s)",
                               plan->nodes[i].node, (bytes + MIB - 1) / MIB, shard, MAX(log->room_bytes, 0) / MIB,
                               log->by_disk ? "free disk space" : "log.max.bytes");
            }
        }
    }
    return worst_bytes == 0;
}
