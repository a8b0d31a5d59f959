/* While nodes are decommissioned or healed, this job plans where their replicas go, exactly as `cairn node
 * decommission` has shown it. node/control/evacuate.c makes the moves, and does not know the sizes by itself. */
#include <stdlib.h>

#include "node/service/balance/balance_internal.h"
#include "proto/api/plan.h"
#include "proto/base/node_rank.h"
#include "raft/wal/wal_shares.h"

#define REPLAN_MS 30000

_Static_assert(ROOM_FIT_PERCENT == WAL_LEVEL_MOVE && ROOM_REPAIR_PERCENT == WAL_LEVEL_REPAIR,
               "a plan must not contain moves that the nodes refuse");

static uint64_t generation(struct service *s, uint64_t key)
{
    struct control_evacuation evacuation;

    control_evacuation(service_control(s), &evacuation);
    return evacuation.id;
}

static void plan_on_worker(void *data)
{
    struct balance_round *r = data;
    struct plan_params request = {.removed = r->evacuation.nodes, .n_removed = r->evacuation.n_nodes};

    r->plan = document_plan(r->whole, &request);
}

static void make_plan(struct task *t)
{
    struct balance_round *r = t->state;

    control_evacuation(service_control(t->service), &r->evacuation);
    task_on_worker(t, plan_on_worker, NULL, r);
}

static void set_targets(struct task *t)
{
    const struct balance_round *r = t->state;
    const json_t *moves = json_object_get(r->plan, "moves");
    struct control_target *targets = calloc(json_array_size(moves) + 1, sizeof *targets);

    if (targets == NULL) {
        job_fail(t, "out of memory");
        return;
    }
    for (size_t i = 0; i < json_array_size(moves); i++) {
        const json_t *item = json_array_get(moves, i);
        targets[i].group = (uint64_t)json_integer_value(json_object_get(item, "id"));
        targets[i].revision = (uint64_t)json_integer_value(json_object_get(item, "revision"));
        targets[i].n_nodes = balance_nodes_of_move(item, targets[i].nodes);
    }
    control_set_targets(service_control(t->service), r->evacuation.id, targets, json_array_size(moves));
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
