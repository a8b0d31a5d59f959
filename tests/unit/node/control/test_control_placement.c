/* Which nodes get replicas: racks, balance, and nodes that are down. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <cmocka.h>

#include "node/control/placement.h"

static void make(struct placement_node *nodes, uint32_t n, const char *const *racks)
{
    memset(nodes, 0, n * sizeof *nodes);
    for (uint32_t i = 0; i < n; i++) {
        nodes[i].node = i + 1;
        nodes[i].rack = racks == NULL ? 0 : (uint32_t)racks[i][0];
        nodes[i].alive = true;
    }
}

static void leaders_and_replicas_are_even(void **state)
{
    struct placement_node nodes[5];
    uint32_t out[METADATA_REPLICAS_MAX];
    (void)state;
    make(nodes, 5, NULL);
    for (uint32_t p = 0; p < 50; p++) {
        assert_true(placement_choose(nodes, 5, 3, 77 + p, out));
        for (uint32_t a = 0; a < 3; a++) {
            for (uint32_t b = 0; b < a; b++) {
                assert_int_not_equal(out[a], out[b]);
            }
        }
    }
    for (uint32_t i = 0; i < 5; i++) {
        assert_int_equal(nodes[i].leaders, 10);
        assert_in_range(nodes[i].replicas, 29, 31);
    }
}

/* Six nodes with and without racks, and a topic that grows by 6, 12 and 18 partitions. */
static void a_second_pass_leaves_no_difference(void **state)
{
    static const char *const racks[6] = {"a", "b", "b", "a", "c", "c"};
    struct placement_node nodes[6];
    uint32_t out[18][METADATA_REPLICAS_MAX];
    (void)state;
    for (uint32_t run = 0; run < 2 * 6 * 6 * 6; run++) {
        make(nodes, 6, run % 2 == 0 ? racks : NULL);
        for (uint32_t count = 6, salt = run / 2; count <= 18; count += 6, salt /= 6) {
            assert_true(placement_choose_many(nodes, 6, 3, salt, out, count));
            for (uint32_t p = 0; p < count; p++) {
                for (uint32_t i = 0; i < 3; i++) {
                    const struct placement_node *a = &nodes[out[p][i] - 1];
                    const struct placement_node *b = &nodes[out[p][(i + 1) % 3] - 1];
                    assert_true(a != b && (a->rack == 0 || a->rack != b->rack));
                }
            }
            for (uint32_t i = 0; i < 6; i++) {
                assert_int_equal(nodes[i].leaders, nodes[0].leaders);
                assert_int_equal(nodes[i].replicas, 3 * nodes[i].leaders);
            }
        }
    }
}

/* The fewest and the most partitions that two nodes of different racks have in common. */
static void count_pairs(const struct placement_node *nodes, uint32_t n, uint32_t (*out)[METADATA_REPLICAS_MAX],
                        uint32_t count, uint32_t *fewest, uint32_t *most)
{
    uint32_t pairs[12][12] = {{0}};

    for (uint32_t p = 0; p < count; p++) {
        for (uint32_t i = 0; i < 3 * 3; i++) {
            pairs[out[p][i / 3] - 1][out[p][i % 3] - 1]++;
        }
    }
    *fewest = count;
    *most = 0;
    for (uint32_t a = 0; a < n; a++) {
        for (uint32_t b = 0; b < a; b++) {
            if (nodes[a].rack != 0 && nodes[a].rack == nodes[b].rack) {
                assert_int_equal(pairs[a][b], 0);
            } else {
                *fewest = MIN(*fewest, pairs[a][b]);
                *most = MAX(*most, pairs[a][b]);
            }
        }
    }
}

/* As one large topic or as many small ones, with and without racks, and also after half of the nodes have joined. */
static void new_partitions_get_varied_sets_of_nodes(void **state)
{
    enum { COUNT = 2400 };
    static const char *const racks[12] = {"a", "b", "c", "a", "b", "c", "a", "b", "c", "a", "b", "c"};
    static const uint32_t topic_sizes[] = {COUNT, 12, 3, 1};
    static uint32_t out[COUNT][METADATA_REPLICAS_MAX];
    struct placement_node nodes[12];
    unsigned seed = 1;

    for (uint32_t run = 0; run < 3 * 2 * 4 * 2; run++) {
        uint32_t n = 6 + run % 3 * 3;
        uint32_t size = topic_sizes[run / 6 % 4];
        uint32_t fewest;
        uint32_t most;
        make(nodes, n, run / 3 % 2 == 0 ? racks : NULL);
        for (uint32_t i = 0; i < 3 && run >= 24; i++) {
            nodes[i].replicas = 90;
            nodes[i].leaders = 30;
        }
        for (uint32_t p = 0; p < COUNT; p += size) {
            placement_begin_topic(nodes, n, NULL);
            assert_true(placement_choose_many(nodes, n, 3, (uint64_t)rand_r(&seed), &out[p], size));
        }
        count_pairs(nodes, n, out, COUNT, &fewest, &most);
        uint32_t partners = nodes[0].rack != 0 ? n - n / 3 : n - 1;
        uint32_t mean = COUNT * 3 * 2 / n / partners;
        assert_in_range(fewest, size >= 12 ? mean * 2 / 3 : mean / 3, mean);
        assert_in_range(most, mean, size >= 12 ? mean * 4 / 3 : mean * 5 / 2);
    }
}

static void new_topics_go_where_there_is_less(void **state)
{
    struct placement_node nodes[3];
    uint32_t out[METADATA_REPLICAS_MAX];
    (void)state;
    make(nodes, 3, NULL);
    nodes[0].replicas = nodes[0].leaders = 10;
    nodes[1].replicas = 10;
    for (uint32_t p = 0; p < 8; p++) {
        placement_begin_topic(nodes, 3, NULL);
        assert_true(placement_choose(nodes, 3, 1, p, out));
        assert_int_not_equal(out[0], 1);
    }
    assert_int_equal(nodes[1].leaders + nodes[2].leaders, 8);
}

static void an_empty_node_gets_only_its_share_of_a_new_topic(void **state)
{
    struct placement_node nodes[4];
    uint32_t out[12][METADATA_REPLICAS_MAX];

    make(nodes, 4, NULL);
    for (uint32_t i = 0; i < 3; i++) {
        nodes[i].replicas = 90;
        nodes[i].leaders = 30;
    }
    assert_true(placement_choose_many(nodes, 4, 3, 0, out, 12));
    assert_int_equal(nodes[3].leaders, 3);
    assert_int_equal(nodes[3].replicas, 9);
}

static void fewer_replicas_keep_all_racks_and_the_leader(void **state)
{
    static const char *const racks[6] = {"a", "b", "c", "a", "b", "c"};
    struct placement_node nodes[6];
    uint32_t out[24][METADATA_REPLICAS_MAX];

    make(nodes, 6, racks);
    for (uint32_t p = 0; p < 24; p++) {
        assert_true(placement_choose(nodes, 6, 5, p, out[p]));
    }
    for (uint32_t p = 0; p < 24; p++) {
        uint32_t leader = out[p][0];
        assert_int_equal(placement_shrink(nodes, 6, out[p], 5, 3), 3);
        assert_int_equal(out[p][0], leader);
        for (uint32_t i = 0; i < 3; i++) {
            assert_string_not_equal(racks[out[p][i] - 1], racks[out[p][(i + 1) % 3] - 1]);
        }
    }
    for (uint32_t i = 0; i < 6; i++) {
        assert_in_range(nodes[i].replicas, 11, 13);
    }
}

static void a_node_with_a_full_disk_is_chosen_only_if_it_must_be(void **state)
{
    static const char *const racks[4] = {"a", "b", "c", "c"};
    struct placement_node nodes[4];
    uint32_t out[METADATA_REPLICAS_MAX];
    (void)state;
    make(nodes, 4, NULL);
    nodes[1].room = RANK_ROOM_NONE;
    for (uint32_t p = 0; p < 12; p++) {
        assert_true(placement_choose(nodes, 4, 3, p, out));
    }
    assert_int_equal(nodes[1].replicas, 0);
    make(nodes, 4, racks);
    nodes[1].room = nodes[2].room = RANK_ROOM_NONE;
    for (uint32_t p = 0; p < 12; p++) {
        assert_true(placement_choose(nodes, 4, 3, p, out));
    }
    assert_int_equal(nodes[1].replicas, 12); /* the only one in its rack */
    assert_int_equal(nodes[1].leaders, 0);
    assert_int_equal(nodes[2].replicas, 0);
}

static void racks_are_spread_before_counts(void **state)
{
    static const char *const racks[6] = {"a", "a", "a", "a", "b", "c"};
    struct placement_node nodes[6];
    uint32_t out[METADATA_REPLICAS_MAX];
    (void)state;
    make(nodes, 6, racks);
    for (uint32_t p = 0; p < 60; p++) {
        uint32_t in_a = 0;
        assert_true(placement_choose(nodes, 6, 3, p, out));
        for (uint32_t i = 0; i < 3; i++) {
            in_a += out[i] <= 4;
        }
        assert_int_equal(in_a, 1);
    }
    for (uint32_t i = 0; i < 6; i++) {
        assert_int_equal(nodes[i].leaders, 10);
    }
}

static void more_replicas_than_racks_still_spread(void **state)
{
    static const char *const racks[4] = {"a", "a", "b", "b"};
    struct placement_node nodes[4];
    uint32_t out[METADATA_REPLICAS_MAX];
    (void)state;
    make(nodes, 4, racks);
    for (uint32_t p = 0; p < 20; p++) {
        uint32_t in_a = 0;
        assert_true(placement_choose(nodes, 4, 3, p, out));
        for (uint32_t i = 0; i < 3; i++) {
            in_a += out[i] <= 2;
        }
        assert_in_range(in_a, 1, 2);
    }
}

static void the_dead_are_the_last_choice_and_never_preferred(void **state)
{
    struct placement_node nodes[4];
    uint32_t out[METADATA_REPLICAS_MAX];
    (void)state;
    make(nodes, 4, NULL);
    nodes[2].alive = false;
    for (uint32_t p = 0; p < 20; p++) {
        assert_true(placement_choose(nodes, 4, 3, p, out));
        for (uint32_t i = 0; i < 3; i++) {
            assert_int_not_equal(out[i], 3);
        }
    }
    for (uint32_t p = 0; p < 20; p++) {
        assert_true(placement_choose(nodes, 4, 4, p, out));
        assert_int_not_equal(out[0], 3);
    }
    nodes[0].alive = nodes[1].alive = false;
    assert_false(placement_choose(nodes, 4, 3, 0, out)); /* one alive: no majority of three could start */
    assert_true(placement_choose(nodes, 4, 1, 0, out));
    assert_int_equal(out[0], 4);
}

static void impossible_counts_are_refused(void **state)
{
    struct placement_node nodes[METADATA_REPLICAS_MAX + 1];
    uint32_t out[METADATA_REPLICAS_MAX];
    (void)state;
    make(nodes, METADATA_REPLICAS_MAX + 1, NULL);
    assert_false(placement_choose(nodes, 3, 4, 0, out));
    assert_false(placement_choose(nodes, 3, 0, 0, out));
    assert_false(placement_choose(nodes, METADATA_REPLICAS_MAX + 1, METADATA_REPLICAS_MAX + 1, 0, out));
    assert_false(placement_choose(nodes, 0, 1, 0, out));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(leaders_and_replicas_are_even),
        cmocka_unit_test(a_second_pass_leaves_no_difference),
        cmocka_unit_test(new_partitions_get_varied_sets_of_nodes),
        cmocka_unit_test(new_topics_go_where_there_is_less),
        cmocka_unit_test(an_empty_node_gets_only_its_share_of_a_new_topic),
        cmocka_unit_test(fewer_replicas_keep_all_racks_and_the_leader),
        cmocka_unit_test(a_node_with_a_full_disk_is_chosen_only_if_it_must_be),
        cmocka_unit_test(racks_are_spread_before_counts),
        cmocka_unit_test(more_replicas_than_racks_still_spread),
        cmocka_unit_test(the_dead_are_the_last_choice_and_never_preferred),
        cmocka_unit_test(impossible_counts_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
