/* The invariants of a finished plan. The figures are counted again, independently of the planner's own account. */
#include <assert.h>
#include <sys/param.h>

#include "proto/plan/planner.h"

static void check_partition(const struct plan *plan, const struct plan_partition *p)
{
    if (p->excluded) { /* the plan may not even know all its nodes */
        assert(p->nodes == p->had);
        return;
    }
    assert(set128_has(p->nodes, p->leader));
    if (p->replication == 0) {
        assert(set128_count(p->nodes) == set128_count(p->had));
    }
    if (p->lacks_room) {
        assert(plan->only_fitting);
    }
    set128_for_each (i, p->nodes & ~p->had) {
        assert(i < plan->n_nodes);
        assert(!plan->nodes[i].leaving);
        assert(!plan->nodes[i].closed);
        if (plan->only_fitting) {
            assert(!plan->nodes[i].down);
        }
    }
}

void plan_check(const struct plan *plan)
{
    int64_t bytes[PLAN_NODES_MAX] = {0};
    int32_t replicas[PLAN_NODES_MAX] = {0};
    int32_t leaders[PLAN_NODES_MAX] = {0};
    uint64_t spare_bytes[PLAN_NODES_MAX] = {0};
    int64_t copy_bytes = 0;

    for_each_partition (p, plan) {
        check_partition(plan, p);
        set128_for_each (i, p->nodes) {
            bytes[i] += p->bytes;
            replicas[i]++;
        }
        set128_for_each (i, p->nodes & ~p->had) {
            spare_bytes[i] = MAX(spare_bytes[i], p->spare_bytes);
        }
        leaders[p->leader]++;
        copy_bytes += set128_count(p->nodes & ~p->had) * plan_copy_bytes(p);
    }
    for (uint32_t i = 0; i < plan->n_nodes; i++) {
        const struct plan_node *n = &plan->nodes[i];
        assert(n->bytes == bytes[i]);
        assert(n->spare_bytes == spare_bytes[i]);
        assert(n->replicas[0] + n->replicas[1] == replicas[i]);
        assert(n->leaders[0] + n->leaders[1] == leaders[i]);
    }
    assert(plan->copy_bytes == copy_bytes);
}
