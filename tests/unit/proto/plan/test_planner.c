/* The planner of "cairn rebalance", on made-up clusters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include "proto/plan/planner.h"

#include <cmocka.h>

#define GB (INT64_C(1) << 30)
#define PARTITIONS_MAX 10000

static struct plan_partition partitions[PARTITIONS_MAX];
static struct plan plan;
static unsigned seed;

static uint32_t draw(uint32_t low, uint32_t high)
{
    return low + (uint32_t)rand_r(&seed) % (high - low + 1);
}

/* Node i is in rack i % @racks. */
static void begin(uint32_t nodes, uint32_t racks)
{
    plan = (struct plan){.n_nodes = nodes, .partitions = partitions, .margin_percent = 15, .max_fill_percent = 90};
    for (uint32_t i = 0; i < nodes; i++) {
        plan.nodes[i] = (struct plan_node){.usable = true, .log_bytes_max = 100000 * GB};
        for (uint32_t k = i % racks; k < nodes; k += racks) {
            plan.nodes[i].rack |= set128_of(k);
        }
    }
}

/* On random ones of the first @nodes. */
static void add_topic(uint32_t n, uint32_t replicas, uint32_t nodes, int64_t bytes)
{
    for (uint32_t i = 0; i < n; i++) {
        struct plan_partition *p = &partitions[plan.n_partitions++];
        *p = (struct plan_partition){.topic = plan.n_topics, .bytes = bytes};
        while (set128_count(p->had) < (int)replicas) {
            p->leader = draw(0, nodes - 1);
            plan.nodes[p->leader].log_bytes += p->had >> p->leader & 1 ? 0 : bytes;
            p->nodes = p->had |= set128_of(p->leader);
        }
    }
    plan.n_topics++;
}

/* Makes a plan and carries it out. Returns the number of copies. */
static int follow(unsigned goals)
{
    int copies = 0;

    assert_true(plan_make(&plan, goals));
    for (struct plan_partition *p = partitions; p < partitions + plan.n_partitions; p++) {
        assert_int_equal(set128_count(p->nodes), set128_count(p->had));
        assert_true(set128_has(p->nodes, p->leader));
        copies += set128_count(p->nodes & ~p->had);
        p->had = p->nodes;
    }
    plan_count(&plan);
    return copies;
}

/* No plan makes the numbers even with fewer copies. */
static int copies_needed(void)
{
    int total = 0;
    int lack = 0;
    int excess = 0;

    plan_count(&plan);
    for (uint32_t i = 0; i < plan.n_nodes; i++) {
        total += plan.nodes[i].replicas[0];
    }
    for (uint32_t i = 0; i < plan.n_nodes; i++) {
        int above = plan.nodes[i].replicas[0] - total / (int)plan.n_nodes;
        lack += above < 0 ? -above : 0;
        excess += above > 1 ? above - 1 : 0;
    }
    return lack > excess ? lack : excess;
}

static void assert_even(void)
{
    for (uint32_t i = 0; i < plan.n_nodes; i++) {
        for (uint32_t k = 0; k < plan.n_nodes; k++) {
            assert_true(plan.nodes[i].replicas[0] <= plan.nodes[k].replicas[0] + 1);
            assert_true(plan.nodes[i].leaders[0] <= plan.nodes[k].leaders[0] + 1);
        }
    }
}

static void replicas_and_leaders_become_even_with_the_fewest_copies(void **state)
{
    for (unsigned run = 0; run < 500; run++) {
        uint32_t nodes = draw(3, 16);
        uint32_t replicas = draw(1, 3);
        int needed;

        begin(nodes, nodes);
        for (uint32_t n = draw(1, 4); n > 0; n--) {
            add_topic(run == 0 ? PARTITIONS_MAX / 4 : draw(1, 40), replicas, draw(3, nodes), GB);
        }
        needed = copies_needed();
        assert_int_equal(follow(PLAN_ALL & ~PLAN_TOPICS), needed);
        assert_even();
    }
}

static void racks_are_filled_evenly_and_a_second_plan_is_empty(void **state)
{
    for (unsigned run = 0; run < 300; run++) {
        uint32_t racks = draw(2, 4);
        uint32_t nodes = draw(3 * racks, 16);

        begin(nodes, racks);
        for (uint32_t n = draw(1, 5); n > 0; n--) {
            add_topic(draw(1, 30), draw(1, 5), draw(5, nodes), GB / 64 << draw(0, 10));
        }
        follow(PLAN_ALL);
        for (const struct plan_partition *p = partitions; p < partitions + plan.n_partitions; p++) {
            uint32_t least = (uint32_t)set128_count(p->nodes) / racks;
            for (uint32_t rack = 0; rack < racks; rack++) {
                assert_in_range(set128_count(p->nodes & plan.nodes[rack].rack), least, least + 1);
            }
        }
        assert_int_equal(follow(PLAN_ALL), 0);
    }
}

static void a_cluster_of_the_largest_size_becomes_even(void **state)
{
    begin(PLAN_NODES_MAX, 4);
    add_topic(600, 3, 70, GB);
    follow(PLAN_ALL);
    assert_even();
    for (const struct plan_partition *p = partitions; p < partitions + plan.n_partitions; p++) {
        for (uint32_t rack = 0; rack < 4; rack++) {
            assert_in_range(set128_count(p->nodes & plan.nodes[rack].rack), 0, 1);
        }
    }
    assert_int_equal(follow(PLAN_ALL), 0);
}

static void new_nodes_get_their_share_of_bytes_only_if_that_is_a_goal(void **state)
{
    for (int by_bytes = 0; by_bytes <= 1; by_bytes++) {
        begin(5, 5);
        add_topic(20, 3, 3, 10 * GB);
        add_topic(80, 3, 3, 0);
        assert_int_equal(follow(by_bytes ? PLAN_ALL : PLAN_REPLICAS | PLAN_LEADERS), 120);
        assert_in_range(plan.nodes[4].bytes, by_bytes * 100 * GB, by_bytes * 120 * GB);
        assert_even();
    }
}

static void one_new_node_relieves_every_node_of_a_full_cluster(void **state)
{
    static const struct {
        uint32_t nodes;
        uint32_t partitions;
    } clusters[] = {{3, 4}, {3, 6}, {3, 12}, {3, 100}, {6, 60}, {9, 300}};

    for (size_t i = 0; i < sizeof clusters / sizeof clusters[0]; i++) {
        uint32_t n = clusters[i].nodes;
        begin(n + 1, n + 1);
        add_topic(clusters[i].partitions, 3, n, GB);
        for (uint32_t k = 0; k <= n; k++) {
            plan.nodes[k].log_bytes += k < n ? GB / 8 : 0; /* besides the records */
            plan.nodes[k].log_bytes_max = k < n ? plan.nodes[k].log_bytes : plan.nodes[0].log_bytes;
        }
        follow(PLAN_ALL);
        for (uint32_t k = 0; k <= n; k++) {
            assert_in_range(plan.nodes[k].log_bytes, 1, plan.nodes[k].log_bytes_max - GB);
        }
    }
}

static void room_goes_before_evenness(void **state)
{
    begin(4, 4);
    add_topic(40, 1, 1, GB);
    plan.nodes[0].log_bytes_max = plan.nodes[1].log_bytes_max = 9 * GB;
    plan.nodes[3].usable = false;
    partitions[0].fixed = true;
    follow(PLAN_ALL & ~PLAN_TOPICS);
    assert_int_equal(plan.nodes[0].replicas[0], 6);
    assert_int_equal(plan.nodes[1].replicas[0], 6);
    assert_int_equal(plan.nodes[3].replicas[0], 0);
    assert_int_equal(partitions[0].nodes, 1);

    follow(PLAN_ALL); /* small logs that are more than half full then outrank the numbers */
    assert_int_equal(plan.nodes[0].replicas[0], 4);
    assert_int_equal(plan.nodes[1].replicas[0], 4);
}

/* Partition i gets 1/(i+1) of the first one's traffic, give or take @noise percent, and @readers consumers. */
static void set_zipf_load(uint32_t readers, uint32_t noise)
{
    for (uint32_t i = 0; i < plan.n_partitions; i++) {
        struct plan_partition *p = &partitions[i];
        p->load = (INT64_C(10) << 20) / (i + 1) * draw(100 - noise, 100 + noise) / 100;
        p->leader_load = p->load * (set128_count(p->nodes) - 1 + readers);
    }
    plan_count(&plan);
}

static double busiest(void)
{
    int64_t most = 0;

    for (uint32_t i = 0; i < plan.n_nodes; i++) {
        most = plan.nodes[i].load > most ? plan.nodes[i].load : most;
    }
    return (double)most / (double)plan_mean_load(&plan);
}

static void skewed_load_is_spread_and_noise_moves_nothing(void **state)
{
    for (unsigned run = 0; run < 300; run++) {
        uint32_t readers = draw(0, 2);

        begin(5, run % 2 ? 5 : 3);
        add_topic(200, run % 2 ? draw(1, 3) : 3, draw(4, 5), 1 << 20);
        set_zipf_load(readers, 0);
        follow(PLAN_ALL);
        assert_true(busiest() <= 1.15);
        assert_int_equal(follow(PLAN_ALL), 0);
        assert_int_equal(plan.served, 0);
        for (unsigned i = busiest() <= 1.12 ? 10 : 0; i > 0; i--) {
            set_zipf_load(readers, 2);
            follow(PLAN_ALL);
            assert_int_equal(plan.served, 0);
        }
    }
}

static void leadership_moves_before_replicas(void **state)
{
    begin(5, 5);
    add_topic(200, 3, 5, GB);
    follow(PLAN_ALL);
    for (struct plan_partition *p = partitions; p < partitions + plan.n_partitions; p++) {
        p->leader_load = p->leader == 0 ? 1 << 20 : 0;
    }
    assert_int_equal(follow(PLAN_ALL), 0);
    assert_true(busiest() <= 1.15);

    begin(3, 3); /* with one replica each, only copies help */
    add_topic(30, 1, 3, GB);
    follow(PLAN_ALL);
    for (struct plan_partition *p = partitions; p < partitions + plan.n_partitions; p++) {
        p->load = p->leader == 0 ? 1 << 20 : 0;
    }
    follow(PLAN_RACKS | PLAN_REPLICAS | PLAN_BYTES | PLAN_LEADERS);
    assert_int_equal(plan.served, 0);
    assert_int_equal(follow(PLAN_LOAD), 6);
}

static void a_partition_that_is_too_hot_is_not_passed_around(void **state)
{
    for (unsigned run = 0; run < 100; run++) {
        unsigned plans = 0;

        begin(5, 5);
        add_topic(50, 3, 5, 1 << 20);
        for (unsigned i = 0; i < 20; i++) {
            set_zipf_load(1, 3);
            partitions[0].leader_load *= 10;
            follow(PLAN_ALL);
            plans += (plan.served & PLAN_LOAD) != 0;
        }
        assert_in_range(plans, 0, 2);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replicas_and_leaders_become_even_with_the_fewest_copies),
        cmocka_unit_test(racks_are_filled_evenly_and_a_second_plan_is_empty),
        cmocka_unit_test(a_cluster_of_the_largest_size_becomes_even),
        cmocka_unit_test(new_nodes_get_their_share_of_bytes_only_if_that_is_a_goal),
        cmocka_unit_test(room_goes_before_evenness),
        cmocka_unit_test(one_new_node_relieves_every_node_of_a_full_cluster),
        cmocka_unit_test(skewed_load_is_spread_and_noise_moves_nothing),
        cmocka_unit_test(leadership_moves_before_replicas),
        cmocka_unit_test(a_partition_that_is_too_hot_is_not_passed_around),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
