/* Seeds that restart on empty data directories bootstrap a second cluster. They must not serve while the members of the
 * first one call them. An established node is never stopped by such calls. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/node/fixture/node_fleet.h"

#define LIMIT_MS 20000

static struct cluster *cluster_of(struct fleet *cl, uint32_t id)
{
    struct control *c = fleet_node(cl, id)->control;

    return c == NULL ? NULL : c->cluster;
}

static bool first_serves(struct fleet *cl, void *data)
{
    return cluster_of(cl, 1) != NULL && cluster_is_current(cluster_of(cl, 1));
}

static bool first_serves_or_ends(struct fleet *cl, void *data)
{
    return first_serves(cl, NULL) || fleet_node(cl, 1)->stopped;
}

/* Three nodes, of which the first @seeds have founded the cluster. These then lose their disks, and are down. */
static void grow_and_wipe(struct fleet *cl, uint64_t seed, uint32_t seeds)
{
    fleet_init(cl, seed, 3);
    cluster_seeds(cl, seeds);
    for (uint32_t id = 1; id <= 3; id++) {
        fleet_start(cl, id);
    }
    assert_true(fleet_run_until(cl, fleet_settled, NULL, LIMIT_MS));
    fleet_run(cl, 5000);
    for (uint32_t id = 1; id <= seeds; id++) {
        fleet_kill(cl, id, SIM_END_KILL);
        sim_node_copy_disk(fleet_node(cl, id)->machine);
        fleet_wipe(cl, id);
        fleet_node(cl, id)->copied = true; /* it will found a second cluster */
    }
    fleet_run(cl, 5000); /* the others dial as seldom as they ever do */
}

static void assert_stops_without_serving(struct fleet *cl)
{
    fleet_start(cl, 1);
    assert_true(fleet_run_until(cl, first_serves_or_ends, NULL, LIMIT_MS));
    assert_int_equal(fleet_node(cl, 1)->refusal, ERR_CLUSTER_MISMATCH);
    assert_non_null(strstr(fleet_node(cl, 1)->text, "\"cairn node replace 1\""));
    fleet_run(cl, 700);
}

static void block_first_from_others(struct fleet *cl, uint32_t first_other)
{
    sim_net_partition(cl->world, (1u << (first_other - 1)) - 1);
}

static void a_wiped_lone_seed_never_serves_however_often_it_starts(void **state)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct fleet cl;
        grow_and_wipe(&cl, seed, 1);
        for (unsigned i = 0; i < 4; i++) {
            assert_stops_without_serving(&cl);
        }
        assert_true(cluster_of_peer(cluster_of(&cl, 2), 1) == PEER_CLUSTER_OTHER ||
                    cluster_of_peer(cluster_of(&cl, 3), 1) == PEER_CLUSTER_OTHER);
        fleet_node_swap_disk(fleet_node(&cl, 1)); /* the disk is mounted again */
        fleet_start(&cl, 1);
        assert_true(fleet_run_until(&cl, first_serves, NULL, LIMIT_MS));
        fleet_run(&cl, 2000);
        assert_true(fleet_run_until(&cl, fleet_settled, NULL, LIMIT_MS));
        assert_int_equal(cluster_of_peer(cluster_of(&cl, 2), 1), PEER_CLUSTER_OURS);
        assert_int_equal(cluster_of_peer(cluster_of(&cl, 3), 1), PEER_CLUSTER_OURS);
        fleet_close(&cl);
    }
}

static bool first_has_ended(struct fleet *cl, void *data)
{
    return fleet_node(cl, 1)->stopped;
}

static void wiped_seeds_stop_when_a_member_comes_back_later(void **state)
{
    for (uint32_t seeds = 1; seeds <= 2; seeds++) {
        struct fleet cl;
        grow_and_wipe(&cl, 10 + seeds, seeds);
        block_first_from_others(&cl, seeds + 1);
        for (uint32_t id = 1; id <= seeds; id++) {
            fleet_start(&cl, id);
        }
        assert_true(fleet_run_until(&cl, first_serves, NULL, LIMIT_MS)); /* nobody can know better yet */
        fleet_run(&cl, 30000);
        sim_net_heal(cl.world);
        assert_true(fleet_run_until(&cl, first_has_ended, NULL, LIMIT_MS));
        fleet_run(&cl, LIMIT_MS);
        for (uint32_t id = 1; id <= seeds; id++) {
            assert_int_equal(fleet_node(&cl, id)->refusal, ERR_CLUSTER_MISMATCH);
        }
        assert_int_equal(fleet_node(&cl, 3)->refusal, 0);
        fleet_close(&cl);
    }
}

static void assert_only_reports(struct fleet *cl)
{
    sim_net_heal(cl->world);
    fleet_run(cl, LIMIT_MS);
    assert_true(first_serves(cl, NULL));
    assert_int_equal(fleet_node(cl, 1)->refusal, 0);
    assert_non_null(cluster_foreign_caller(cluster_of(cl, 1)));
    assert_int_equal(cluster_of_peer(cluster_of(cl, 2), 1), PEER_CLUSTER_OTHER);
}

static void bootstrap_unnoticed_and_restart(struct fleet *cl, uint64_t seed, uint64_t down_ms)
{
    grow_and_wipe(cl, seed, 1);
    block_first_from_others(cl, 2);
    for (unsigned i = 0; i < 3; i++) {
        fleet_start(cl, 1);
        assert_true(fleet_run_until(cl, first_serves, NULL, LIMIT_MS));
        fleet_kill(cl, 1, SIM_END_POWER);
        fleet_run(cl, down_ms);
    }
}

static void restarts_do_not_establish_a_node(void **state)
{
    struct fleet cl;

    bootstrap_unnoticed_and_restart(&cl, 22, 1000);
    fleet_start(&cl, 1);
    fleet_kill(&cl, 1, SIM_END_KILL); /* a machine without power drops SYNs, and TCP repeats them only after seconds */
    sim_net_heal(cl.world);
    fleet_run(&cl, LIMIT_MS);
    assert_stops_without_serving(&cl);
    fleet_close(&cl);
}

static void restarts_do_not_keep_a_node_from_becoming_established(void **state)
{
    struct fleet cl;

    bootstrap_unnoticed_and_restart(&cl, 20, 20000);
    fleet_start(&cl, 1);
    fleet_run(&cl, CLUSTER_PROBATION_MS - 50000);
    assert_only_reports(&cl);
    fleet_kill(&cl, 1, SIM_END_KILL);
    fleet_start(&cl, 1);
    assert_only_reports(&cl);
    fleet_close(&cl);
}

static bool second_is_called(struct fleet *cl, void *data)
{
    return cluster_foreign_caller(cluster_of(cl, 2)) != NULL;
}

static bool second_has_link_to_first(struct fleet *cl, void *data)
{
    return cluster_peers_find(cluster_of(cl, 2), 1)->up;
}

static void the_report_ends_when_the_real_directory_is_back(void **state)
{
    struct fleet cl;

    grow_and_wipe(&cl, 23, 1);
    assert_stops_without_serving(&cl);
    cluster_seeds(&cl, 3); /* now it calls the others */
    fleet_start(&cl, 1);
    assert_true(fleet_run_until(&cl, second_is_called, NULL, LIMIT_MS));
    assert_true(fleet_run_until(&cl, first_has_ended, NULL, LIMIT_MS));
    fleet_run(&cl, 700);
    fleet_node_swap_disk(fleet_node(&cl, 1));
    fleet_start(&cl, 1);
    assert_true(fleet_run_until(&cl, second_has_link_to_first, NULL, LIMIT_MS));
    assert_false(second_is_called(&cl, NULL));
    assert_int_equal(cluster_of_peer(cluster_of(&cl, 2), 1), PEER_CLUSTER_OURS);
    fleet_close(&cl);
}

/* The other cluster was obsolete, and is switched off. Much later somebody starts it by mistake. */
static void a_stopped_node_serves_once_the_calls_end_and_becomes_established(void **state)
{
    struct fleet cl;

    grow_and_wipe(&cl, 21, 1);
    assert_stops_without_serving(&cl);
    fleet_kill(&cl, 2, SIM_END_KILL);
    fleet_kill(&cl, 3, SIM_END_KILL);
    fleet_start(&cl, 1);
    assert_true(fleet_run_until(&cl, first_serves, NULL, LIMIT_MS));
    fleet_run(&cl, CLUSTER_PROBATION_MS);
    fleet_start(&cl, 2);
    assert_only_reports(&cl);
    fleet_kill(&cl, 1, SIM_END_POWER);
    fleet_start(&cl, 1);
    assert_only_reports(&cl);
    fleet_close(&cl);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wiped_lone_seed_never_serves_however_often_it_starts),
        cmocka_unit_test(wiped_seeds_stop_when_a_member_comes_back_later),
        cmocka_unit_test(restarts_do_not_establish_a_node),
        cmocka_unit_test(restarts_do_not_keep_a_node_from_becoming_established),
        cmocka_unit_test(the_report_ends_when_the_real_directory_is_back),
        cmocka_unit_test(a_stopped_node_serves_once_the_calls_end_and_becomes_established),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
