#include "proto/plan/node_loss.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "proto/base/heal_wait.h"
#include "proto/plan/placement.h"

typedef Cairn__Native__SurveyNode Node;
typedef Cairn__Native__SurveyPartition Partition;

/* The ids of the nodes that are down after the loss. */
struct down_nodes {
    uint32_t ids[PLAN_NODES_MAX];
    size_t n;
};

static bool is_down(const Node *n)
{
    return !n->alive && !n->answered;
}

/* ---- the survey after the loss ----------------------------------------------------------------------------------- */

static void stop_nodes(struct node_loss *loss, const Cairn__Native__SurveyResponse *s, set128 lost,
                       struct down_nodes *down)
{
    uint32_t voters = 0;
    uint32_t running_voters = 0;

    loss->survey.nodes = loss->node_list;
    loss->survey.n_nodes = MIN(s->n_nodes, PLAN_NODES_MAX);
    for (uint32_t i = 0; i < loss->survey.n_nodes; i++) {
        Node *n = &loss->nodes[i];
        *n = *s->nodes[i];
        loss->node_list[i] = n;
        if (set128_has(lost, i)) {
            n->alive = false;
            n->answered = false;
        }
        if (is_down(n)) {
            down->ids[down->n++] = n->node;
        }
        n->throttle_spares_repairs |= n->throttle_bytes_per_s == 0;
        if (n->throttle_spares_repairs) {
            n->throttle_bytes_per_s = NODE_LOSS_COPY_BYTES_PER_S;
        }
        voters += n->voter;
        running_voters += n->voter && !is_down(n);
    }
    loss->loses_metadata_quorum = voters > 0 && running_voters <= voters / 2;
}

static bool loses_replica(const Partition *p, const struct down_nodes *down)
{
    for (size_t i = 0; i < p->n_origin; i++) {
        if (placement_has_node(down->ids, down->n, p->origin[i])) {
            return true;
        }
    }
    return false;
}

/* A partition keeps its old replicas until its move ends. As in the finding at_risk, only those in sync count. */
static enum node_loss_effect stop_replicas(Partition *p, const struct down_nodes *down)
{
    uint32_t left[PLAN_NODES_MAX];
    size_t n_left = 0;
    size_t majority = p->n_origin / 2 + 1;

    for (size_t i = 0; i < p->n_origin && i < PLAN_NODES_MAX; i++) {
        bool is_in_sync = !p->led || placement_has_node(p->level, p->n_level, p->origin[i]);
        if (is_in_sync && !placement_has_node(down->ids, down->n, p->origin[i])) {
            left[n_left++] = p->origin[i];
        }
    }
    p->under_replicated = true;
    if (n_left < majority) { /* without a leader, healing knows no size and reserves no room */
        p->led = false;
        p->bytes = p->disk_bytes = p->saved_bytes = p->uploaded_bytes = p->spare_bytes = 0;
        return NODE_LOSS_OFFLINE;
    }
    if (!placement_has_node(left, n_left,
                            p->leader_node)) { /* any may win the election. The factor scatters consecutive ids */
        p->leader_node = left[(p->group * UINT64_C(0x9e3779b97f4a7c15) >> 32) % n_left];
    }
    return n_left == majority ? NODE_LOSS_NO_SPARE : NODE_LOSS_HARMLESS;
}

static bool stop_partitions(struct node_loss *loss, const Cairn__Native__SurveyResponse *s,
                            const struct down_nodes *down)
{
    size_t n_changed = 0;

    for (size_t i = 0; i < s->n_partitions; i++) {
        n_changed += loses_replica(s->partitions[i], down);
    }
    loss->survey.partitions = (Partition **)calloc(s->n_partitions + 1, sizeof *loss->survey.partitions);
    loss->effects = calloc(s->n_partitions + 1, sizeof *loss->effects);
    loss->changed = calloc(n_changed + 1, sizeof *loss->changed);
    if (loss->survey.partitions == NULL || loss->effects == NULL || loss->changed == NULL) {
        return false;
    }
    Partition *next = loss->changed;
    for (size_t i = 0; i < s->n_partitions; i++) {
        loss->survey.partitions[i] = s->partitions[i];
        if (loses_replica(s->partitions[i], down)) {
            *next = *s->partitions[i];
            loss->effects[i] = (uint8_t)stop_replicas(next, down);
            loss->survey.partitions[i] = next++;
        }
        loss->offline += loss->effects[i] == NODE_LOSS_OFFLINE;
        loss->no_spare += loss->effects[i] == NODE_LOSS_NO_SPARE;
    }
    assert(next == loss->changed + n_changed);
    return true;
}

/* ---- healing ----------------------------------------------------------------------------------------------------- */

/* The leader after the election, if that is one of the partition's planned nodes. */
static uint32_t elected_leader(const struct node_loss *loss, const struct plan_partition *p)
{
    set128_for_each (i, p->nodes) {
        if (loss->nodes[i].node == loss->survey.partitions[p - loss->plan.partitions]->leader_node) {
            return i;
        }
    }
    return p->leader;
}

static void count_result(struct node_loss *loss, struct plan_partition *p, set128 down)
{
    uint32_t left_behind = (uint32_t)set128_count(p->nodes & down);

    if (p->excluded) {
        return; /* one of its nodes has joined during the survey, so the plan may not know its leader */
    }
    if (loss->effects[p - loss->plan.partitions] == NODE_LOSS_OFFLINE) {
        plan_assign(&loss->plan, p, p->had, p->had_leader); /* there is no leader to copy from */
        return;
    }
    if (set128_has(down, p->leader)) {
        plan_assign(&loss->plan, p, p->nodes, elected_leader(loss, p));
    }
    loss->copies += (uint32_t)set128_count(p->nodes & ~p->had);
    if (p->lacks_room) {
        loss->without_room += left_behind;
        loss->missing_bytes += left_behind * plan_log_bytes(p);
    } else {
        loss->without_node += left_behind;
    }
}

static const char *wait_reason(const struct node_loss *loss, set128 holders, set128 down)
{
    struct heal_facts facts = {.is_disabled = loss->survey.healing_disabled,
                               .holders = (uint32_t)set128_count(holders)};
    set128 staying = 0;

    for (uint32_t i = 0; i < loss->plan.n_nodes; i++) {
        staying |= (set128)!loss->plan.nodes[i].closed << i;
    }
    set128_for_each (i, holders & down & staying) {
        set128 rack = loss->plan.nodes[i].rack;
        facts.missing++;
        facts.rack_is_missing |= (rack & ~down) == 0 && set128_count(rack & staying) > 1;
    }
    return heal_wait_reason(facts);
}

static void count_results(struct node_loss *loss)
{
    set128 holders = 0;
    set128 down = 0;

    for (uint32_t i = 0; i < loss->plan.n_nodes; i++) {
        down |= (set128)loss->plan.nodes[i].down << i;
    }
    for_each_partition (p, &loss->plan) {
        holders |= p->had;
        count_result(loss, p, down);
    }
    loss->healing_waits = wait_reason(loss, holders, down);
}

struct node_loss *node_loss_predict(const Cairn__Native__SurveyResponse *s, set128 lost)
{
    struct node_loss *loss = calloc(1, sizeof *loss);
    struct down_nodes down = {.n = 0};

    if (loss == NULL) {
        return NULL;
    }
    loss->survey = *s;
    stop_nodes(loss, s, lost, &down);
    if (!stop_partitions(loss, s, &down) || !plan_evacuation(&loss->plan, &loss->survey, down.ids, down.n)) {
        node_loss_free(loss);
        return NULL;
    }
    count_results(loss);
    return loss;
}

void node_loss_free(struct node_loss *loss)
{
    if (loss != NULL) {
        free((void *)loss->survey.partitions);
        free(loss->plan.partitions);
        free(loss->effects);
        free(loss->changed);
        free(loss);
    }
}

bool node_loss_knows_sizes(const Cairn__Native__SurveyResponse *s)
{
    bool is_known = !s->stale;

    for (size_t i = 0; i < s->n_nodes; i++) {
        is_known &= s->nodes[i]->answered || !s->nodes[i]->alive;
    }
    for (size_t i = 0; i < s->n_partitions; i++) {
        is_known &= s->partitions[i]->led;
    }
    return is_known;
}
