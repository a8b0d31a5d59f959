/* While nodes are decommissioned or healed, this job plans where their replicas go, and which do not fit.
 * node/control/evacuate.c makes the moves, and does not know the sizes by itself. */
#include <stdlib.h>
#include <string.h>

#include "node/service/balance/balance_internal.h"
#include "proto/plan/plan.h"

#define REPLAN_MS 30000

static uint64_t generation(struct service *s, uint64_t key)
{
    struct control_evacuation evacuation;

    control_evacuation(service_control(s), &evacuation);
    return evacuation.id;
}

static struct control_target target_of(const Cairn__Native__SurveyResponse *s, const struct plan *plan, uint32_t i)
{
    const Cairn__Native__SurveyPartition *from = s->partitions[i];
    const struct plan_partition *p = &plan->partitions[i];
    struct control_target target = {
        .group = from->group, .revision = from->revision, .is_stalled = strcmp(from->move, "no_room") == 0};

    target.n_nodes = plan_node_ids(s, p, target.nodes, METADATA_REPLICAS_MAX);
    if (p->lacks_room) {
        target.missing_bytes = (uint64_t)plan_log_bytes(p);
    }
    return target;
}

static void plan_on_worker(void *data)
{
    struct balance_round *r = data;
    struct plan plan;

    if (plan_evacuation(&plan, r->whole, r->evacuation.nodes, r->evacuation.n_nodes)) {
        r->targets = calloc(plan.n_partitions + 1, sizeof *r->targets);
    }
    for (uint32_t i = 0; r->targets != NULL && i < plan.n_partitions; i++) {
        const struct plan_partition *p = &plan.partitions[i];
        if (p->nodes != p->had || p->lacks_room) {
            r->targets[r->n_targets++] = target_of(r->whole, &plan, i);
        }
    }
    free(plan.partitions);
}

static void make_plan(struct task *t)
{
    struct balance_round *r = t->state;

    control_evacuation(service_control(t->service), &r->evacuation);
    task_on_worker(t, plan_on_worker, NULL, r);
}

static void set_targets(struct task *t)
{
    struct balance_round *r = t->state;

    if (r->targets == NULL) {
        job_fail(t, "out of memory");
        return;
    }
    control_set_targets(service_control(t->service), r->evacuation.id, r->targets, r->n_targets);
    r->targets = NULL;
}

static const struct job_step steps[] = {
    {"read_status", balance_read_status}, {"make_plan", make_plan}, {"set_targets", set_targets}, {0}};

const struct job_kind evacuation_plan_job = {
    .name = "evacuation_plan",
    .where = JOB_ON_METADATA_LEADER,
    .generation = generation,
    .steps = steps,
    .pause_ms = REPLAN_MS,
    .round = {.size = sizeof(struct balance_round), .free = balance_round_free, .check = balance_round_check},
};
