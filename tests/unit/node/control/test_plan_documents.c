/* Whole plans, from the survey to the document. With the argument "large", it times a plan for 100,000 partitions. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "proto/plan/plan_explain.h"
#include "tests/unit/node/control/model_cluster.h"

#include <cmocka.h>

#define LOG_BYTES (1000 * GB)

static const struct plan_params all_goals = {.goals = PLAN_ALL};
static const struct plan_params automatic = {.goals = PLAN_ALL, .automatic = true};

static void add_nodes(size_t count)
{
    static const char *const racks[] = {"a", "b", "c"};

    for (size_t i = 0; i < count; i++) {
        model_add_node(racks[model.n_nodes % 3], LOG_BYTES);
    }
}

static void add_topic(uint32_t partitions, uint32_t replication, uint64_t bytes)
{
    for (size_t i = model_add_partitions(model.n_partitions, partitions, replication); i < model.n_partitions; i++) {
        model.partitions[i]->bytes = bytes;
    }
}

/* Topics and their partitions differ in traffic, retention and readers. The first topic has 12 partitions, and the most
 * traffic. The logs are half full. */
static void add_skewed_topics(size_t partitions, double exponent)
{
    static const uint32_t sizes[] = {1, 3, 6, 6, 12, 12, 24};
    static const uint32_t days[] = {1, 3, 7, 7, 7, 30};
    double total = 0;

    for (unsigned t = 1; model.n_partitions < partitions; t++) {
        uint32_t n = t == 1 ? 12 : sizes[model_draw(0, 6)];
        uint32_t retention = days[model_draw(0, 5)];
        uint32_t readers = model_draw(1, 3);
        for (size_t i = model_add_partitions(model.n_partitions, n, 3); i < model.n_partitions; i++) {
            ModelPartition *p = model.partitions[i];
            p->has_sustained = true;
            p->sustained_bytes_in_per_s = (uint64_t)(5e6 * pow(t, exponent) / sqrt(n * model_draw(1, n) + 2));
            p->bytes_in_per_s = p->sustained_bytes_in_per_s * model_draw(95, 105) / 100;
            p->bytes_out_per_s = p->sustained_bytes_out_per_s = p->bytes_in_per_s * readers;
            p->bytes = p->bytes_in_per_s * retention;
            total += 3.0 * (double)p->bytes;
        }
    }
    for (size_t i = 0; i < model.n_partitions; i++) {
        model.partitions[i]->bytes *= (uint64_t)((double)model.n_nodes * LOG_BYTES / 2 / total);
    }
}

/* How many of the first 12 partitions one node has at most, among their first @replicas. */
static unsigned most_of_first_topic(size_t replicas)
{
    unsigned counts[MODEL_IDS] = {0};
    unsigned most = 0;

    for (size_t i = 0; i < 12 * replicas; i++) {
        uint32_t node = model.partitions[i / replicas]->replicas[i % replicas];
        counts[node]++;
        most = MAX(most, counts[node]);
    }
    return most;
}

static void assert_obstacle(const json_t *plan, const char *text)
{
    assert_int_not_equal(model_count(plan, "obstacles"), 0);
    assert_non_null(strstr(json_string_value(json_array_get(json_object_get(plan, "obstacles"), 0)), text));
}

static void skewed_clusters_grow_evenly(void **state)
{
    enum { CLUSTERS = 40 };
    unsigned even_leaders = 0;
    unsigned even_disks = 0;

    for (unsigned seed = 0; seed < CLUSTERS; seed++) {
        int64_t fullest = 0;
        model_begin(seed);
        add_nodes(3);
        add_skewed_topics(270, -1.2);
        add_nodes(3);
        const json_t *plan = model_plan(seed % 2 == 0 ? all_goals : automatic);
        model_follow(plan);
        for (uint32_t id = 1; id <= 6; id++) {
            fullest = MAX(fullest, model_node(id)->log_bytes);
        }
        assert_true(fullest <= LOG_BYTES / 400 * 125);
        assert_true(model_number(plan, "bytes") <= 3 * LOG_BYTES / 400 * 120);
        assert_true(json_real_value(json_object_get(json_object_get(plan, "load"), "after")) <= 1.15);
        assert_in_range(most_of_first_topic(1), 2, 3);
        even_leaders += most_of_first_topic(1) == 2;
        even_disks += fullest <= LOG_BYTES / 400 * 108;
        assert_int_equal(model_count(model_plan(all_goals), "moves"), 0);
    }
    assert_true(even_leaders > CLUSTERS / 2);
    assert_true(even_disks > CLUSTERS / 2);
}

/* Of the partitions: those on nodes 1 to 3 alone or on nodes 4 to 6 alone. */
static unsigned percent_on_two_triples(void)
{
    unsigned count = 0;

    for (size_t i = 0; i < model.n_partitions; i++) {
        const ModelPartition *p = model.partitions[i];
        count += (model_holds(p, 1) + model_holds(p, 2) + model_holds(p, 3)) % 3 == 0;
    }
    return model.n_partitions == 0 ? 100 : (unsigned)(100 * count / model.n_partitions);
}

/* How many other nodes have a replica of a partition that @leader leads. */
static unsigned successors_of(uint32_t leader)
{
    set128 nodes = 0;

    for (size_t i = 0; i < model.n_partitions; i++) {
        const ModelPartition *p = model.partitions[i];
        for (size_t r = 1; r < p->n_replicas && p->replicas[0] == leader; r++) {
            nodes |= set128_of(p->replicas[r]);
        }
    }
    return (unsigned)set128_count(nodes);
}

static void set_log_sizes(int64_t bytes)
{
    for (size_t i = 0; i < model.n_nodes; i++) {
        model.nodes[i]->log_bytes_max = bytes;
    }
}

/* Three nodes become six, and then fill up to 70 %. Five nodes would be 84 % full. */
static void a_grown_cluster_can_lose_a_node(void **state)
{
    enum { CLUSTERS = 60 };
    const uint32_t node = 6;
    unsigned refused = 0;
    unsigned on_two_triples = 0;

    for (unsigned seed = 0; seed < CLUSTERS; seed++) {
        model_begin(seed);
        while (model.n_nodes < 6) {
            model_add_node("", LOG_BYTES);
            if (model.n_nodes == 3) {
                add_skewed_topics(270, -1.2);
            }
        }
        model_follow(model_plan(all_goals));
        set_log_sizes(LOG_BYTES / 4 / 70 * 100);
        model_follow(model_plan(all_goals));
        on_two_triples += percent_on_two_triples();
        for (uint32_t id = 1; id <= 6; id++) {
            assert_int_equal(successors_of(id), 5);
        }
        refused += model_count(model_plan((struct plan_params){.removed = &node, .n_removed = 1}), "obstacles") > 0;
    }
    assert_in_range(refused, 0, 3);
    assert_in_range(on_two_triples / CLUSTERS, 0, 20); /* 10 % would be even */
}

static void a_replay_moves_leaders_and_copies_nothing(void **state)
{
    size_t moves = 0;

    for (unsigned seed = 0; seed < 20; seed++) {
        model_begin(seed);
        add_nodes(6);
        add_skewed_topics(150, -1.2);
        model_follow(model_plan(all_goals));
        for (unsigned round = 0; round < 6; round++) {
            ModelPartition *p = model.partitions[model_draw(0, 149)];
            p->bytes_out_per_s += round % 2 == 0 ? 50000000 : 0;
            const json_t *plan = model_plan(automatic);
            if (json_string_length(json_object_get(plan, "reason")) > 0) {
                assert_int_equal(model_number(plan, "copies"), 0);
                moves += model_count(plan, "moves");
                model_follow(plan);
            }
            p->bytes_out_per_s = p->sustained_bytes_out_per_s;
        }
    }
    assert_int_not_equal(moves, 0);
}

static void only_an_operator_starts_copies_for_the_spread_of_topics(void **state)
{
    model_begin(1);
    add_nodes(3);
    add_topic(12, 3, GB);
    add_topic(12, 3, GB);
    add_nodes(3);
    for (size_t i = 0; i < 36; i++) { /* each topic is on three nodes of its own */
        model.partitions[i / 3]->replicas[i % 3] += 3;
    }
    assert_int_equal(model_count(model_plan(automatic), "moves"), 0);
    assert_int_equal(model_count(model_plan((struct plan_params){.goals = PLAN_ALL & ~PLAN_TOPICS}), "moves"), 0);
    model_follow(model_plan(all_goals));
    assert_int_equal(most_of_first_topic(3), 6);
    assert_int_equal(most_of_first_topic(1), 2);
}

static void a_removal_must_fit_into_the_rack(void **state)
{
    const uint32_t node = 4;
    const struct plan_params removal = {.removed = &node, .n_removed = 1};

    model_begin(1);
    add_nodes(6);
    add_topic(24, 3, 45 * GB);
    assert_obstacle(model_plan(removal), "Node 1 would be 108 % full unless replicas share a rack");
    assert_obstacle(model_plan(removal), "enlarge its log by 214749 MB");
    model_node(1)->log_bytes_max += INT64_C(214749) * 1000000;
    assert_int_equal(model_count(model_plan(removal), "obstacles"), 0);

    model_node(1)->log_bytes_max = LOG_BYTES; /* what a log gives up when it is short of space is no obstacle */
    model_node(1)->log_deleted_bytes = 200 * GB;
    for (size_t i = 0; i < model.n_partitions; i++) {
        model.partitions[i]->uploaded_bytes = 15 * GB;
    }
    const json_t *plan = model_plan(removal);
    assert_int_equal(model_count(plan, "obstacles"), 0);
    assert_int_equal(model_count(plan, "unmet"), 1); /* the deleted topics are purged */
}

/* Six nodes have 12 replicas each, which take 540 GB, and would take four times as much without packing. */
static void packed_replicas_need_their_stored_size_and_send_their_plain_size(void **state)
{
    const struct plan_params removal = {.removed = (uint32_t[]){4}, .n_removed = 1, .throttle = GB};

    model_begin(1);
    for (unsigned i = 0; i < 6; i++) {
        model_add_node("", LOG_BYTES);
    }
    add_topic(24, 3, 180 * GB);
    for (size_t i = 0; i < model.n_partitions; i++) {
        model.partitions[i]->disk_bytes = 45 * GB;
        model.partitions[i]->saved_bytes = 135 * GB;
    }
    model.log_compresses = true;
    const json_t *plan = model_plan(removal);
    assert_int_equal(model_count(plan, "obstacles"), 0);
    assert_int_equal(model_number(plan, "bytes"), 12 * 180 * GB);
    assert_true(model_number(plan, "seconds") >= 12 * 180 / 6);

    model.log_compresses = false;
    assert_true(model_count(model_plan(removal), "obstacles") > 0);
}

static void the_replicas_of_a_dead_node_may_fill_an_empty_one(void **state)
{
    const uint32_t node = 3;
    const struct plan_params removal = {.removed = &node, .n_removed = 1};

    model_begin(1);
    add_nodes(3);
    add_topic(10, 3, 95 * GB);
    model_add_node("c", LOG_BYTES);
    assert_obstacle(model_plan(removal), "Node 4 would be 95 % full, and takes copies only up to 90 %");
    model_node(node)->alive = model_node(node)->answered = false;
    const json_t *plan = model_plan(removal);
    assert_int_equal(model_count(plan, "obstacles"), 0);
    assert_int_equal(model_number(plan, "copies"), 10);
    model_node(4)->log_bytes_max = 900 * GB;
    assert_obstacle(model_plan(removal), "Node 4 would be 106 % full, and takes copies only up to 100 %");
}

static void the_replicas_of_a_dead_node_fill_survivors_only_to_the_limit(void **state)
{
    const uint32_t node = 4;
    const struct plan_params removal = {.removed = &node, .n_removed = 1};

    model_begin(1);
    for (size_t i = 0; i < 4; i++) {
        model_add_node("", LOG_BYTES);
    }
    add_topic(48, 3, 20 * GB);
    model_node(node)->alive = model_node(node)->answered = false;
    assert_obstacle(model_plan(removal), "would be 96 % full, and takes copies only up to 90 %");
    model.max_fill_percent = 97;
    assert_int_equal(model_count(model_plan(removal), "obstacles"), 0);
}

static struct plan healing; /* the result of heal() */

/* Returns how many partitions find no room. */
static uint32_t heal(uint32_t dead)
{
    uint32_t lacking = 0;

    model_node(dead)->alive = model_node(dead)->answered = false;
    model_measure();
    free(healing.partitions);
    assert_true(plan_evacuation(&healing, &model, &dead, 1));
    for_each_partition (p, &healing) {
        assert_int_equal(set128_count(p->nodes), set128_count(p->had));
        assert_int_equal(p->lacks_room, set128_has(p->nodes, dead - 1));
        lacking += p->lacks_room;
    }
    return lacking;
}

static int fill_after_healing(uint32_t node)
{
    return plan_fill_percent(&healing.nodes[node - 1], 0);
}

/* Gives the partitions [begin, end) the first nodes, and in their last place @last. */
static void place(size_t begin, size_t end, uint32_t last)
{
    for (size_t i = begin; i < end; i++) {
        ModelPartition *p = model.partitions[i];
        for (uint32_t r = 0; r < p->n_replicas; r++) {
            p->replicas[r] = r + 1 < p->n_replicas ? r + 1 : last;
        }
    }
}

static void healing_gives_the_room_to_the_partitions_most_at_risk(void **state)
{
    model_begin(1);
    for (size_t i = 0; i < 6; i++) {
        model_add_node("", LOG_BYTES);
    }
    add_topic(2, 5, 100 * GB);
    add_topic(4, 3, 50 * GB);
    add_topic(1, 1, 680 * GB);
    place(0, 6, 6);
    place(6, 7, 5);
    model_node(3)->log_bytes_max = model_node(4)->log_bytes_max = 230 * GB;
    assert_int_equal(heal(6), 2);
    assert_true(healing.partitions[0].lacks_room);
    assert_true(healing.partitions[1].lacks_room);
    assert_int_equal(fill_after_healing(5), 88);
}

static void healing_keeps_the_racks_as_far_as_there_is_room(void **state)
{
    uint32_t sharing = 0;

    model_begin(1);
    add_nodes(6);
    add_topic(24, 3, 50 * GB);
    assert_int_equal(heal(4), 0);
    assert_int_equal(fill_after_healing(1), 90);
    for_each_partition (p, &healing) {
        sharing += !set128_has(p->nodes, 0);
    }
    assert_int_equal(sharing, 6);
}

static void healing_fills_a_substitute_only_if_that_completes_it(void **state)
{
    model_begin(1);
    add_nodes(3);
    add_topic(19, 3, 50 * GB);
    ModelNode *substitute = model_add_node("c", LOG_BYTES);
    assert_int_equal(heal(3), 0);
    assert_int_equal(fill_after_healing(4), 95);

    place(0, 10, 4); /* it has some of the replicas by now */
    assert_int_equal(heal(3), 1);
    substitute->substitute = true;
    assert_int_equal(heal(3), 0);

    model_node(1)->log_bytes_max = model_node(2)->log_bytes_max = 2 * LOG_BYTES;
    assert_int_equal(heal(3), 0);
    substitute->log_bytes_max = 960 * GB; /* it would be the only full node */
    assert_int_equal(heal(3), 2);
    substitute->log_bytes_max = 800 * GB;
    assert_int_equal(heal(3), 5);
    assert_int_equal(fill_after_healing(4), 88);
}

/* Nodes 4 and 5 both have room for the bytes of the replica, and node 4 has fewer replicas. */
static void a_compacted_replica_goes_only_where_it_can_be_compacted(void **state)
{
    const uint32_t node = 3;
    const struct plan_params removal = {.removed = &node, .n_removed = 1};

    model_begin(1);
    for (size_t i = 0; i < 5; i++) {
        model_add_node("", LOG_BYTES);
    }
    add_topic(1, 3, 100 * GB);
    add_topic(1, 1, 700 * GB);
    add_topic(2, 1, 350 * GB);
    place(0, 1, 3);
    place(1, 2, 4);
    place(2, 4, 5);
    assert_int_equal(heal(3), 0);
    assert_int_equal(fill_after_healing(4), 80);

    model.partitions[0]->spare_bytes = 200 * GB;
    assert_int_equal(heal(3), 1);
    assert_obstacle(model_plan(removal), "Node 4 would be 98 % full, and takes copies only up to 90 %");
    model_node(5)->log_kept_bytes = 100 * GB; /* for another compacted replica */
    assert_int_equal(heal(3), 0);
    assert_int_equal(fill_after_healing(5), 80);
    assert_int_equal(model_count(model_plan(removal), "obstacles"), 0);
}

static void a_rebalance_leaves_room_for_compaction(void **state)
{
    model_begin(1);
    add_nodes(3);
    add_topic(12, 3, 50 * GB);
    add_nodes(3);
    for (size_t i = 0; i < model.n_partitions; i++) {
        model.partitions[i]->spare_bytes = 700 * GB;
    }
    model_follow(model_plan(all_goals));
    for (uint32_t id = 4; id <= 6; id++) {
        assert_int_equal(model_node(id)->log_bytes, 200 * GB); /* 75 % of 300 GB is for four replicas */
    }
}

static void given_moves_and_more_replicas_must_fit(void **state)
{
    static const uint32_t to[] = {1};
    struct plan_option options[3] = {{.replication = 3}, {.replication = 3}, {.replication = 3}};

    model_begin(1);
    add_nodes(3);
    add_topic(3, 1, 400 * GB);
    assert_obstacle(model_plan((struct plan_params){.options = options}), "Node 1 would be 120 % full");
    options[0].replication = 4;
    assert_obstacle(model_plan((struct plan_params){.options = options}), "needs 4 nodes");
    options[0] = options[1] = options[2] = (struct plan_option){.nodes = to, .n_nodes = 1};
    const json_t *plan = model_plan((struct plan_params){.options = options, .only_reviews = true});
    assert_obstacle(plan, "Node 1 would be 120 % full");
    assert_int_equal(model_number(plan, "bytes"), 800 * GB);
}

static void a_plan_keeps_to_its_topics_and_its_limit(void **state)
{
    struct plan_option options[24] = {{0}};
    struct plan_params params = {
        .goals = PLAN_ALL, .options = options, .limits_copies = true, .copy_bytes_max = 10 * GB};

    model_begin(1);
    add_nodes(3);
    add_topic(12, 3, GB);
    add_topic(12, 3, GB);
    add_nodes(3);
    for (size_t i = 0; i < 12; i++) {
        options[i].excluded = true;
    }
    for (int64_t left = 18; left > 0; left -= 10) {
        const json_t *plan = model_plan(params);
        assert_int_equal(model_number(plan, "bytes"), MIN(left, 10) * GB);
        assert_int_equal(json_is_true(json_object_get(plan, "unfinished")), left > 10);
        model_follow(plan);
    }
    assert_int_equal(most_of_first_topic(3), 12);
}

static void assert_warning(struct plan_params params, const char *text)
{
    const json_t *plan = model_plan(params);

    assert_int_equal(model_count(plan, "warnings"), 1);
    assert_non_null(strstr(json_string_value(json_array_get(json_object_get(plan, "warnings"), 0)), text));
}

/* The time that node 1 needs to send its @partitions to node 2. */
static void expect_seconds(uint32_t partitions, uint64_t bytes, int64_t min, int64_t max)
{
    static const uint32_t sender = 1;

    model_begin(1);
    model.copy_unthrottled_bytes = 64000000;
    model.copy_uncounted_bytes = 1000000;
    model.copies_at_once = 2;
    model_add_node("", LOG_BYTES)->throttle_bytes_per_s = 100000;
    add_topic(partitions, 1, bytes);
    for (size_t i = 0; i < model.n_partitions; i++) {
        model.partitions[i]->leader_node = sender;
    }
    model_add_node("", LOG_BYTES);
    model_measure();
    const json_t *plan = model_plan((struct plan_params){.removed = &sender, .n_removed = 1});
    assert_int_equal(model_number(plan, "copies"), partitions);
    assert_int_equal(model_number(plan, "seconds_min"), min);
    assert_int_equal(model_number(plan, "seconds"), max);
}

static void the_time_leaves_out_what_the_throttle_lets_pass(void **state)
{
    expect_seconds(1, 21000000, 1, 1);     /* nothing waits for its only copy */
    expect_seconds(2, 21000000, 1, 201);   /* the second one may have to wait for the first */
    expect_seconds(5, 21000000, 601, 801); /* one or two are the last */
    expect_seconds(1, 84000000, 201, 201); /* only its end passes */
    expect_seconds(80, 900000, 11, 11);    /* these are never counted */
}

static void every_plan_names_a_node_without_a_rack(void **state)
{
    static const uint32_t nodes[] = {1, 2, 3, 4, 5};

    model_begin(1);
    add_nodes(3);
    add_topic(12, 3, GB);
    assert_int_equal(model_count(model_plan(all_goals), "warnings"), 0);
    model_add_node("", LOG_BYTES);
    assert_warning(all_goals, "Node 4 has no rack");
    assert_warning((struct plan_params){.removed = nodes, .n_removed = 1}, "Node 4 has no rack");
    model_add_node("", LOG_BYTES);
    assert_warning(all_goals, "Node 4 (and 1 more) has no rack");

    /* Afterwards, all nodes have a rack, or none has. */
    assert_int_equal(model_count(model_plan((struct plan_params){.removed = nodes + 3, .n_removed = 2}), "warnings"),
                     0);
    assert_int_equal(model_count(model_plan((struct plan_params){.removed = nodes, .n_removed = 3}), "warnings"), 0);
}

static double cpu_seconds_since(clock_t begin)
{
    return (double)(clock() - begin) / CLOCKS_PER_SEC;
}

static const json_t *timed_plan(const char *what, struct plan_params params)
{
    clock_t begin = clock();
    const json_t *plan = model_plan(params);

    print_message("%s: %zu moves in %.1f s of CPU time\n", what, model_count(plan, "moves"), cpu_seconds_since(begin));
    return plan;
}

static void timed_healing(uint32_t dead)
{
    clock_t begin = clock();

    assert_int_equal(heal(dead), 0);
    print_message("healing node %u: %.2f s of CPU time\n", dead, cpu_seconds_since(begin));
    model_node(dead)->alive = model_node(dead)->answered = true;
}

static bool is_unmet(const json_t *plan, const char *goal)
{
    for (size_t i = 0; i < model_count(plan, "unmet"); i++) {
        const json_t *item = json_array_get(json_object_get(plan, "unmet"), i);
        if (strcmp(json_string_value(json_object_get(item, "goal")), goal) == 0) {
            return true;
        }
    }
    return false;
}

/* The search for the load uses up its visits, and the other goals are still pursued. */
static void a_large_cluster_has_a_partition_that_is_too_hot(void **state)
{
    model_begin(1);
    add_nodes(50);
    add_skewed_topics(100000, -0.8);
    add_nodes(50);
    model.partitions[5]->bytes_in_per_s = model.partitions[5]->sustained_bytes_in_per_s = 20000000;
    const json_t *plan = timed_plan("with a partition that is too hot", all_goals);
    assert_true(is_unmet(plan, "load"));
    assert_true(json_is_false(json_object_get(plan, "unfinished")));
    assert_in_range(model_number(plan, "copies"), 140000, 160000);
}

static void a_large_cluster_grows_and_shrinks(void **state)
{
    static const uint32_t removed[] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10};

    model_begin(1);
    add_nodes(50);
    add_skewed_topics(100000, -0.8);
    add_nodes(50);
    model_follow(timed_plan("from 50 to 100 nodes", all_goals));
    assert_int_equal(model_count(timed_plan("again", all_goals), "moves"), 0);
    timed_healing(1);
    timed_healing(100);
    model_follow(timed_plan("to 90 nodes", (struct plan_params){.removed = removed, .n_removed = 10}));
}

int main(int argc, char **argv)
{
    const struct CMUnitTest large[] = {
        cmocka_unit_test(a_large_cluster_grows_and_shrinks),
        cmocka_unit_test(a_large_cluster_has_a_partition_that_is_too_hot),
    };
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(skewed_clusters_grow_evenly),
        cmocka_unit_test(a_grown_cluster_can_lose_a_node),
        cmocka_unit_test(a_replay_moves_leaders_and_copies_nothing),
        cmocka_unit_test(only_an_operator_starts_copies_for_the_spread_of_topics),
        cmocka_unit_test(a_removal_must_fit_into_the_rack),
        cmocka_unit_test(packed_replicas_need_their_stored_size_and_send_their_plain_size),
        cmocka_unit_test(the_replicas_of_a_dead_node_may_fill_an_empty_one),
        cmocka_unit_test(the_replicas_of_a_dead_node_fill_survivors_only_to_the_limit),
        cmocka_unit_test(healing_gives_the_room_to_the_partitions_most_at_risk),
        cmocka_unit_test(healing_keeps_the_racks_as_far_as_there_is_room),
        cmocka_unit_test(healing_fills_a_substitute_only_if_that_completes_it),
        cmocka_unit_test(a_compacted_replica_goes_only_where_it_can_be_compacted),
        cmocka_unit_test(a_rebalance_leaves_room_for_compaction),
        cmocka_unit_test(given_moves_and_more_replicas_must_fit),
        cmocka_unit_test(a_plan_keeps_to_its_topics_and_its_limit),
        cmocka_unit_test(the_time_leaves_out_what_the_throttle_lets_pass),
        cmocka_unit_test(every_plan_names_a_node_without_a_rack),
    };

    if (argc == 2 && strcmp(argv[1], "large") == 0) {
        return cmocka_run_group_tests(large, NULL, NULL);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
