/* Random histories of everything that places replicas, in clusters with unequal racks and disks. To run other seeds:
 * test_plan_histories FIRST COUNT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "tests/unit/node/control/model_cluster.h"

#include <cmocka.h>

#define OPERATIONS 25
#define PARTITIONS_MAX 1000

static unsigned first_seed = 1;
static unsigned n_seeds = 150;
static unsigned seed;
static uint32_t n_racks; /* 0: the nodes have none */
static bool is_tight;    /* the disks fill up, so room outranks the other goals */
static bool has_load;    /* and so does that */
static struct {
    unsigned followed;
    unsigned refused;
    unsigned rebalances;
    unsigned unfinished;
} seen;

static void add_node(void)
{
    static const char *const racks[] = {"", "a", "b", "c", "d"};
    const char *rack = racks[model_draw(MIN(n_racks, 1), n_racks)];
    ModelNode *n = model_add_node(rack, GB * model_draw(500, 2000));

    n->log_dead_bytes = GB * model_draw(0, 40);
}

static bool same_rack(const ModelNode *a, const ModelNode *b)
{
    return a == b || (n_racks > 0 && strcmp(a->rack, b->rack) == 0);
}

static size_t in_rack_of(const ModelPartition *p, size_t first_replicas, const ModelNode *n)
{
    size_t count = 0;

    for (size_t r = 0; r < first_replicas; r++) {
        count += same_rack(model_node(p->replicas[r]), n);
    }
    return count;
}

static size_t racks_of(const ModelPartition *p)
{
    size_t racks = 0;

    for (size_t r = 0; r < p->n_replicas; r++) {
        racks += in_rack_of(p, r, model_node(p->replicas[r])) == 0;
    }
    return racks;
}

static size_t racks_of_cluster(void)
{
    uint32_t ids[MODEL_IDS];

    for (size_t i = 0; i < model.n_nodes; i++) {
        ids[i] = model.nodes[i]->node;
    }
    return racks_of(&(ModelPartition){.replicas = ids, .n_replicas = model.n_nodes});
}

static bool has_room(const ModelNode *n, uint64_t bytes, int percent)
{
    return n->log_bytes - n->log_dead_bytes + (int64_t)bytes < n->log_bytes_max / 100 * percent;
}

/* The largest difference between two nodes that the racks do not tell apart, in the topic's replicas or leaders. */
static int spread_of(size_t first, bool leaders)
{
    int counts[MODEL_IDS] = {0};
    int most = 0;

    for (size_t i = first, end = model_topic_end(first); i < end; i++) {
        for (size_t r = 0; r < (leaders ? 1 : model.partitions[i]->n_replicas); r++) {
            counts[model.partitions[i]->replicas[r]]++;
        }
    }
    for (size_t i = 0; i < model.n_nodes; i++) {
        for (size_t k = 0; k < model.n_nodes; k++) {
            const ModelNode *a = model.nodes[i];
            const ModelNode *b = model.nodes[k];
            if (strcmp(a->rack, b->rack) == 0 && !a->drained && !b->drained) {
                most = MAX(most, counts[a->node] - counts[b->node]);
            }
        }
    }
    return most;
}

static size_t any_topic(void)
{
    size_t at = model_draw(0, (uint32_t)model.n_partitions - 1);

    return at - model.partitions[at]->partition;
}

static void add_partitions(size_t first, uint32_t replication)
{
    uint32_t count = model_draw(1, 24);
    size_t at = model_add_partitions(first, count, replication);
    uint64_t bytes = (is_tight ? GB : GB / 256) << model_draw(0, 5);
    uint64_t rate = has_load ? UINT64_C(10000) << model_draw(0, 6) : 0;

    for (size_t i = at; i < at + count; i++) {
        ModelPartition *p = model.partitions[i];
        assert_int_equal(racks_of(p), MIN(replication, racks_of_cluster()));
        model_measure();
        p->bytes = bytes * model_draw(1, 4);
        for (size_t r = 0; r < p->n_replicas; r++) {
            p->bytes = has_room(model_node(p->replicas[r]), p->bytes, 85) ? p->bytes : 0;
        }
        p->has_sustained = true;
        p->sustained_bytes_in_per_s = rate * model_draw(1, 4);
        p->bytes_in_per_s = p->sustained_bytes_in_per_s * model_draw(90, 110) / 100;
    }
}

static void create_topic(void)
{
    size_t first = model.n_partitions;

    add_partitions(first, model_draw(1, MIN((uint32_t)model.n_nodes, 5)));
    assert_in_range(spread_of(first, false), 0, 1);
    assert_in_range(spread_of(first, true), 0, 1);
}

static void grow_topic(void)
{
    size_t first = any_topic();
    int before = spread_of(first, true);

    add_partitions(first, (uint32_t)model.partitions[first]->n_replicas);
    assert_in_range(spread_of(first, true), 0, MAX(before, 1));
}

/* A required change is refused, or it loses no rack that it could keep, and each added replica gains one if it can. */
static void require(struct plan_params params)
{
    const json_t *plan = model_plan(params);
    size_t racks[PARTITIONS_MAX] = {0};
    size_t replicas[PARTITIONS_MAX] = {0};
    int64_t copies = 0;

    if (model_count(plan, "obstacles") > 0) {
        assert_true(is_tight);
        seen.refused++;
        return;
    }
    for (size_t i = 0; i < model.n_partitions; i++) {
        const ModelPartition *p = model.partitions[i];
        replicas[i] = params.options[i].replication != 0 ? params.options[i].replication : p->n_replicas;
        size_t added = MAX(replicas[i], p->n_replicas) - p->n_replicas;
        racks[i] = MIN(racks_of(p) + added, replicas[i]);
        copies += (int64_t)added + (params.n_removed > 0 && model_holds(p, params.removed[0]));
    }
    assert_int_equal(model_number(plan, "copies"), copies);
    model_follow(plan);
    assert_int_equal(model_count(model_plan(params), "moves"), 0);
    if (params.n_removed > 0) {
        model_remove_node(params.removed[0]);
    }
    for (size_t i = 0, all_racks = racks_of_cluster(); i < model.n_partitions; i++) {
        assert_int_equal(model.partitions[i]->n_replicas, replicas[i]);
        assert_true(racks_of(model.partitions[i]) >= MIN(racks[i], all_racks));
    }
    seen.followed++;
}

/* It is decommissioned, or dead and healed. */
static void remove_node(void)
{
    static const struct plan_option none[PARTITIONS_MAX];
    ModelNode *n = model.nodes[model_draw(0, (uint32_t)model.n_nodes - 1)];

    if (model.n_nodes > 5) {
        n->alive = n->answered = model_draw(0, 1) == 0;
        require((struct plan_params){.removed = &n->node, .n_removed = 1, .options = none});
        n->alive = n->answered = true;
    }
}

static void change_replication(void)
{
    struct plan_option options[PARTITIONS_MAX] = {{0}};
    uint32_t replication = model_draw(1, MIN((uint32_t)model.n_nodes, 5));
    size_t first = any_topic();

    for (size_t i = first, end = model_topic_end(first); i < end; i++) {
        options[i].replication = replication;
    }
    require((struct plan_params){.options = options});
}

static bool admits(const json_t *plan, const char *goal)
{
    for (size_t i = 0; i < model_count(plan, "unmet"); i++) {
        const json_t *item = json_array_get(json_object_get(plan, "unmet"), i);
        if (strcmp(json_string_value(json_object_get(item, "goal")), goal) == 0) {
            return true;
        }
    }
    return false;
}

static void check_balanced(const json_t *plan)
{
    for (size_t i = 0; i < model.n_partitions; i++) {
        const ModelPartition *p = model.partitions[i];
        for (size_t k = 0; k < model.n_nodes && racks_of(p) < p->n_replicas; k++) {
            const ModelNode *n = model.nodes[k];
            if (in_rack_of(p, p->n_replicas, n) == 0) {
                assert_true(n->drained || !has_room(n, p->bytes, ROOM_TIGHT_PERCENT - PLAN_NOISE_PERCENT));
                assert_true(admits(plan, "racks"));
            }
        }
        if (p->partition == 0 && !is_tight && !has_load) {
            assert_in_range(spread_of(i, false), 0, 1);
            assert_in_range(spread_of(i, true), 0, 2); /* the replicas may leave a leadership no way to a node */
        }
        if (p->partition == 0 && (spread_of(i, false) > 1 || spread_of(i, true) > 1)) {
            assert_true(admits(plan, "topics"));
        }
    }
}

static void rebalance(void)
{
    const struct plan_params params = {.goals = PLAN_ALL};
    ModelNode *n = model.nodes[model_draw(0, (uint32_t)model.n_nodes - 1)];
    bool held[PARTITIONS_MAX] = {false};
    const json_t *plan;

    n->drained = model_draw(0, 4) == 0;
    for (size_t i = 0; i < model.n_partitions; i++) {
        held[i] = model_holds(model.partitions[i], n->node);
    }
    for (bool unfinished = true; unfinished;) {
        plan = model_plan(params);
        unfinished = json_is_true(json_object_get(plan, "unfinished"));
        assert_true(!unfinished || (is_tight && model_count(plan, "moves") > 0));
        model_follow(plan);
        seen.unfinished += unfinished;
    }
    check_balanced(plan);
    for (size_t i = 0; i < model.n_partitions && n->drained; i++) {
        assert_true(held[i] || !model_holds(model.partitions[i], n->node));
    }
    assert_int_equal(model_count(model_plan(params), "moves"), 0);
    n->drained = false;
    seen.rebalances++;
}

static void every_history_keeps_racks_room_and_spread(void **state)
{
    static void (*const operations[])(void) = {add_node,    create_topic,       grow_topic,
                                               remove_node, change_replication, rebalance};

    for (seed = first_seed; seed < first_seed + n_seeds; seed++) {
        model_begin(seed);
        n_racks = model_draw(0, 4);
        is_tight = model_draw(0, 1) == 0;
        has_load = model_draw(0, 2) == 0;
        for (uint32_t n = model_draw(3, 8); n > 0; n--) {
            add_node();
        }
        create_topic();
        for (unsigned i = 0; i < OPERATIONS; i++) {
            operations[model_draw(0, sizeof operations / sizeof operations[0] - 1)]();
        }
    }
    assert_true(seen.followed >= n_seeds / 10);
    assert_true(seen.refused >= n_seeds / 10);
    assert_true(seen.unfinished <= seen.rebalances / 10 + 1);
}

/* A node's figures after a plan are never quite those that it predicted: a copy has another overhead than its
 * source. */
static size_t moves_with_other_figures(void)
{
    model_measure();
    for (size_t i = 0; i < model.n_nodes; i++) {
        ModelNode *n = model.nodes[i];
        n->log_bytes += n->log_bytes / 1000 * ((int64_t)model_draw(0, 60) - 30);
    }
    json_t *plan = document_plan(&model, &(struct plan_params){.goals = PLAN_ALL});
    size_t moves = model_count(plan, "moves");
    json_decref(plan);
    return moves;
}

static void nearly_full_clusters_need_no_second_plan(void **state)
{
    unsigned checked = 0;

    is_tight = has_load = false;
    for (seed = first_seed; seed < first_seed + n_seeds; seed++) {
        model_begin(seed);
        n_racks = model_draw(0, 3);
        for (uint32_t n = model_draw(4, 7); n > 0; n--) {
            add_node();
            model.nodes[model.n_nodes - 1]->log_dead_bytes = 0;
        }
        while (model.n_partitions < 100) {
            add_partitions(model.n_partitions, model_draw(1, 3));
        }
        model_measure();
        for (size_t i = 0; i < model.n_nodes; i++) {
            model.nodes[i]->log_bytes_max = model.nodes[i]->log_bytes / model_draw(60, 88) * 100;
        }
        const json_t *plan = model_plan((struct plan_params){.goals = PLAN_ALL});
        if (model_number(plan, "copies") > 0 && json_is_false(json_object_get(plan, "unfinished"))) {
            model_follow(plan);
            assert_int_equal(moves_with_other_figures(), 0);
            checked++;
        }
    }
    assert_true(checked >= n_seeds / 2);
}

static int print_progress(void **state)
{
    print_message("at seed %u: %u changes made, %u refused; %u rebalances, %u further plans for lack of room\n", seed,
                  seen.followed, seen.refused, seen.rebalances, seen.unfinished);
    return 0;
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(every_history_keeps_racks_room_and_spread, print_progress),
        cmocka_unit_test_teardown(nearly_full_clusters_need_no_second_plan, print_progress),
    };

    if (argc == 3) {
        first_seed = (unsigned)strtoul(argv[1], NULL, 10);
        n_seeds = (unsigned)strtoul(argv[2], NULL, 10);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
