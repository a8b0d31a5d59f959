/* Checks after each restore point whether an empty cluster like this one could restore it. A restore can need more
 * space than the partitions take now: it writes everything since the last full copy of a compacted partition. */
#include "node/service/backup/backup_internal.h"
#include "node/service/backup/space_plan.h"
#include "node/shard/log_space.h"

#define PAUSE_MS 1000

struct fit_round {
    struct space_reports reports;
    struct space_plan plan;
};

static void collect_space(struct task *t)
{
    const struct backup_leader *l = backup_leader_find(t->service);
    const uint64_t *checked_point = job_state(t);

    if (l->base == NULL || l->base->self.name.point == *checked_point) {
        job_end_round(t);
    } else {
        space_reports_collect(t, &((struct fit_round *)t->state)->reports);
    }
}

/* The new cluster would number the partitions from the beginning. */
static void compare_sizes(struct task *t)
{
    struct backup_leader *l = backup_leader_find(t->service);
    struct fit_round *round = t->state;
    uint64_t group = METADATA_ID_FIRST;

    if (l->base == NULL) {
        return;
    }
    *(uint64_t *)job_state(t) = l->base->self.name.point;
    space_plan_init(&round->plan, t->service, round->reports.nodes, round->reports.n, WAL_LEVEL_FILL, true);
    list_for_each (pos, metadata_fsm_topics(service_metadata(t->service))) {
        const struct metadata_topic *topic = list_entry(pos, struct metadata_topic, link);
        placement_begin_topic(round->plan.nodes, round->plan.n, NULL);
        for (uint32_t i = 0; i < topic->n_partitions && !topic->rules.without_backup; i++) {
            uint32_t nodes[METADATA_REPLICAS_MAX] = {0};
            uint64_t bytes = space_plan_stored_bytes(&round->plan, l->base, &topic->partitions[i]);
            space_plan_place(&round->plan, group++, bytes, nodes, topic->replication);
        }
    }
    if (space_plan_fits(&round->plan, l->too_large)) {
        l->too_large[0] = '\0';
    }
}

static void fit_check(const struct task *t)
{
    const struct fit_round *round = t->state;

    assert(round->reports.n <= METADATA_NODES_MAX && round->plan.n <= METADATA_NODES_MAX);
}

static uint64_t fit_generation(struct service *s, uint64_t key)
{
    const struct backup_leader *l = backup_leader_find(s);

    return l != NULL ? l->generation : 0;
}

const struct job_kind backup_fit_job = {
    .name = "backup_fit",
    .where = JOB_ON_METADATA_LEADER,
    .generation = fit_generation,
    .steps = (const struct job_step[]){{"ask for the size of the logs", collect_space},
                                       {"compare it with the restore point", compare_sizes},
                                       {0}},
    .pause_ms = PAUSE_MS,
    .instance = {.size = sizeof(uint64_t)},
    .round = {sizeof(struct fit_round), .check = fit_check},
};
