#include "tests/unit/node/control/model_cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/control/placement.h"

#define PARTITIONS_MAX 101000

struct stored_partition {
    ModelPartition message;
    uint32_t replicas[METADATA_REPLICAS_MAX];
    char topic[16];
};

Cairn__Native__SurveyResponse model;
static ModelNode nodes[MODEL_IDS];
static ModelNode *node_list[MODEL_IDS];
static struct placement_node totals[MODEL_IDS];
static struct stored_partition partitions[PARTITIONS_MAX]; /* by group */
static ModelPartition *partition_list[PARTITIONS_MAX];
static uint32_t last_id;
static unsigned state;

void model_begin(unsigned seed)
{
    cairn__native__survey_response__init(&model);
    model.nodes = node_list;
    model.partitions = partition_list;
    memset(totals, 0, sizeof totals);
    last_id = 0;
    state = seed;
}

uint32_t model_draw(uint32_t low, uint32_t high)
{
    return low + (uint32_t)rand_r(&state) % (high - low + 1);
}

ModelNode *model_add_node(const char *rack, int64_t log_bytes_max)
{
    ModelNode *n = &nodes[++last_id];

    cairn__native__survey_node__init(n);
    n->node = last_id;
    n->rack = (char *)(uintptr_t)rack;
    n->alive = n->answered = true;
    n->log_bytes_max = log_bytes_max;
    model.nodes[model.n_nodes++] = n;
    return n;
}

ModelNode *model_node(uint32_t id)
{
    return &nodes[id];
}

void model_remove_node(uint32_t id)
{
    size_t kept = 0;

    assert_int_equal(totals[id].replicas, 0);
    for (size_t i = 0; i < model.n_nodes; i++) {
        if (model.nodes[i]->node != id) {
            model.nodes[kept++] = model.nodes[i];
        }
    }
    model.n_nodes = kept;
}

size_t model_topic_end(size_t first)
{
    size_t end = first;

    while (end < model.n_partitions && model.partitions[end]->partition == end - first) {
        end++;
    }
    return end;
}

static void count_in_totals(const ModelPartition *p, int sign)
{
    for (size_t r = 0; r < p->n_replicas; r++) {
        totals[p->replicas[r]].replicas += (uint32_t)sign;
    }
    totals[p->replicas[0]].leaders += (uint32_t)sign;
}

static ModelPartition *new_partition(size_t first, size_t at, uint32_t replication)
{
    struct stored_partition *stored = &partitions[model.n_partitions];
    ModelPartition *p = &stored->message;

    cairn__native__survey_partition__init(p);
    p->group = model.n_partitions++;
    model.partitions[at] = p;
    (void)snprintf(stored->topic, sizeof stored->topic, "t%u", (unsigned)model.partitions[first]->group);
    p->topic = stored->topic;
    p->partition = (uint32_t)(at - first);
    p->replicas = p->origin = p->level = stored->replicas;
    p->n_replicas = p->n_origin = p->n_level = replication;
    p->led = true;
    return p;
}

size_t model_add_partitions(size_t first, uint32_t count, uint32_t replication)
{
    static uint32_t chosen[METADATA_PARTITIONS_MAX][METADATA_REPLICAS_MAX];
    struct placement_node ranked[MODEL_IDS];
    uint32_t n = (uint32_t)model.n_nodes;
    size_t end = model_topic_end(first);
    uint32_t salt = model_draw(0, 1000);

    for (uint32_t i = 0; i < n; i++) {
        ranked[i] = totals[model.nodes[i]->node];
        ranked[i].node = model.nodes[i]->node;
        ranked[i].rack = (uint32_t)model.nodes[i]->rack[0];
        ranked[i].alive = true;
    }
    for (size_t i = first; i < end; i++) {
        for (size_t r = 0; r < model.partitions[i]->n_replicas; r++) {
            placement_count_in_topic(ranked, n, model.partitions[i]->replicas[r], r == 0);
        }
    }
    memmove((void *)&partition_list[end + count], (void *)&partition_list[end],
            (model.n_partitions - end) * sizeof partition_list[0]);
    assert_true(placement_choose_many(ranked, n, replication, salt, chosen, count));
    for (size_t i = end; i < end + count; i++) {
        memcpy(new_partition(first, i, replication)->replicas, chosen[i - end], sizeof chosen[0]);
        count_in_totals(model.partitions[i], 1);
    }
    return end;
}

bool model_holds(const ModelPartition *p, uint32_t id)
{
    for (size_t r = 0; r < p->n_replicas; r++) {
        if (p->replicas[r] == id) {
            return true;
        }
    }
    return false;
}

void model_measure(void)
{
    for (size_t i = 0; i < model.n_nodes; i++) {
        ModelNode *n = model.nodes[i];
        n->log_bytes = n->log_dead_bytes + n->log_deleted_bytes;
    }
    for (size_t i = 0; i < model.n_partitions; i++) {
        ModelPartition *p = model.partitions[i];
        p->leader_node = p->replicas[0];
        for (size_t r = 0; r < p->n_replicas; r++) {
            nodes[p->replicas[r]].log_bytes += (int64_t)(p->bytes - p->saved_bytes);
        }
    }
}

const json_t *model_plan(struct plan_params params)
{
    static json_t *plan;

    json_decref(plan);
    model_measure();
    plan = document_plan(&model, &params);
    assert_non_null(plan);
    return plan;
}

size_t model_count(const json_t *plan, const char *array)
{
    assert_true(json_is_array(json_object_get(plan, array)));
    return json_array_size(json_object_get(plan, array));
}

int64_t model_number(const json_t *object, const char *name)
{
    assert_true(json_is_integer(json_object_get(object, name)));
    return json_integer_value(json_object_get(object, name));
}

static bool drops_dead_replica(const ModelPartition *p, const json_t *to)
{
    size_t dead = 0;

    for (size_t r = 0; r < p->n_replicas; r++) {
        dead += !model_node(p->replicas[r])->alive;
    }
    for (size_t r = 0; r < json_array_size(to); r++) {
        uint32_t node = (uint32_t)json_integer_value(json_array_get(to, r));
        dead -= model_holds(p, node) && !model_node(node)->alive;
    }
    return dead > 0;
}

/* @is_ordinary: whether the node had replicas before, or gets a copy that replaces no dead replica. */
static void follow_move(const json_t *move, int64_t incoming[MODEL_IDS], bool is_ordinary[MODEL_IDS])
{
    ModelPartition *p = &partitions[model_number(move, "id")].message;
    uint32_t to[METADATA_REPLICAS_MAX] = {0};
    size_t n = model_count(move, "to");

    assert_string_not_equal(json_string_value(json_object_get(move, "reason")), "");
    for (size_t r = 0; r < n; r++) {
        to[r] = (uint32_t)json_integer_value(json_array_get(json_object_get(move, "to"), r));
        if (!model_holds(p, to[r])) {
            incoming[to[r]] += (int64_t)p->bytes;
            is_ordinary[to[r]] |= !drops_dead_replica(p, json_object_get(move, "to"));
        }
    }
    count_in_totals(p, -1);
    memcpy(p->replicas, to, sizeof to);
    p->n_replicas = p->n_origin = p->n_level = n;
    count_in_totals(p, 1);
}

void model_follow(const json_t *plan)
{
    int64_t incoming[MODEL_IDS] = {0};
    bool is_ordinary[MODEL_IDS] = {0};

    assert_int_equal(model_count(plan, "obstacles"), 0);
    for (size_t id = 0; id < MODEL_IDS; id++) {
        is_ordinary[id] = totals[id].replicas > 0;
    }
    for (size_t i = 0; i < model_count(plan, "moves"); i++) {
        follow_move(json_array_get(json_object_get(plan, "moves"), i), incoming, is_ordinary);
    }
    for (size_t i = 0; i < model.n_nodes; i++) {
        const ModelNode *n = model.nodes[i];
        const json_t *shown = json_object_get(json_array_get(json_object_get(plan, "nodes"), i), "fill_percent");
        int64_t peak = n->log_bytes - n->log_dead_bytes + incoming[n->node];
        if (incoming[n->node] > 0) {
            assert_true(100 * peak <= (is_ordinary[n->node] ? ROOM_FIT_PERCENT : 100) * n->log_bytes_max);
            assert_in_range(model_number(shown, "peak") - 100 * peak / n->log_bytes_max, 0, 1);
        }
    }
    model_measure();
}
