/* Partitions are led by nodes that clients can use. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "raft/env/env_progress.h"
#include "tests/sim/world/impl.h"
#include "tests/unit/node/fixture/node_fleet.h"

#define LIMIT_MS 60000
#define PARTITIONS 12

static struct cluster *cluster_of(struct fleet *cl, uint32_t id)
{
    return fleet_node(cl, id)->control->cluster;
}

static const struct metadata_partition *partition(struct fleet *cl, uint32_t i)
{
    return &metadata_fsm_topic_named(cluster_metadata(cluster_of(cl, 1)), "t")->partitions[i];
}

static bool preferred_nodes_lead(struct fleet *cl, void *data)
{
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        if (cluster_leader_of(cluster_of(cl, 1), partition(cl, i)->group, NULL) != partition(cl, i)->preferred_node) {
            return false;
        }
    }
    return true;
}

static void form(struct fleet *cl, uint64_t seed, uint32_t nodes)
{
    fleet_form(cl, seed, nodes);
    assert_int_equal(fleet_create_topic(cl, 1, "t", PARTITIONS, 3), 0);
    assert_true(fleet_run_until(cl, fleet_matches, NULL, LIMIT_MS));
    assert_true(fleet_run_until(cl, preferred_nodes_lead, NULL, LIMIT_MS));
}

/* Of the partitions that have a majority on nodes 1 and 2. */
static bool first_leads_all(struct fleet *cl, void *data)
{
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        const struct metadata_partition *p = partition(cl, i);
        if (metadata_replica_on(p, 1) != NULL && metadata_replica_on(p, 2) != NULL &&
            cluster_leader_of(cluster_of(cl, 1), p->group, NULL) != 1) {
            return false;
        }
    }
    return true;
}

static bool second_leads_any(struct fleet *cl, void *data)
{
    return cluster_led(cluster_of(cl, 2)) > 0;
}

static void hand_to_second(struct env *env, void *control)
{
    shards_hand_over(((struct control *)control)->shards, 2);
}

/* The metadata has lost its majority, so node 2 cannot become current. Some partitions still have theirs. */
static void a_node_that_refuses_clients_does_not_lead(void **state)
{
    struct fleet cl;

    form(&cl, 50, 5);
    for (uint32_t id = 2; id <= 5; id++) {
        fleet_kill(&cl, id, SIM_END_KILL);
    }
    fleet_start(&cl, 2);
    fleet_run(&cl, 3000);
    assert_true(fleet_run_until(&cl, first_leads_all, NULL, LIMIT_MS));
    assert_false(fleet_run_until(&cl, second_leads_any, NULL, 30000)); /* nothing is given back to it */

    assert_true(sim_node_call(fleet_node(&cl, 1)->machine, hand_to_second, fleet_node(&cl, 1)->control));
    assert_true(fleet_run_until(&cl, second_leads_any, NULL, LIMIT_MS));
    fleet_run(&cl, 2000);
    assert_true(first_leads_all(&cl, NULL));
    assert_false(cluster_is_current(cluster_of(&cl, 2)));

    for (uint32_t id = 3; id <= 5; id++) {
        fleet_start(&cl, id);
    }
    assert_true(fleet_run_until(&cl, preferred_nodes_lead, NULL, LIMIT_MS));
    fleet_close(&cl);
}

/* What clients are told by each node. */
static bool all_reach_all_leaders(struct fleet *cl, void *data)
{
    for (uint32_t id = 1; id <= cl->n; id++) {
        const struct cluster *c = cluster_of(cl, id);
        for (uint32_t i = 0; i <= PARTITIONS; i++) {
            uint64_t group = i < PARTITIONS ? partition(cl, i)->group : METADATA_GROUP;
            if (!cluster_node_alive(c, cluster_leader_of(c, group, NULL))) {
                return false;
            }
        }
    }
    return true;
}

static bool a_leader_is_out_of_reach(struct fleet *cl, void *data)
{
    return !all_reach_all_leaders(cl, data);
}

static void leaders_move_away_from_a_cut_link(void **state)
{
    for (uint32_t nodes = 3; nodes <= 5; nodes += 2) {
        struct fleet cl;
        uint32_t a;
        uint32_t b;

        form(&cl, 51, nodes);
        a = fleet_metadata_leader(&cl)->id;
        b = a % nodes + 1;
        sim_net_block(cl.world, fleet_node(&cl, a)->machine, fleet_node(&cl, b)->machine, true);
        sim_net_block(cl.world, fleet_node(&cl, b)->machine, fleet_node(&cl, a)->machine, true);
        fleet_run(&cl, 10000);
        assert_false(fleet_run_until(&cl, a_leader_is_out_of_reach, NULL, 30000));
        sim_net_heal(cl.world);
        assert_true(fleet_run_until(&cl, preferred_nodes_lead, NULL, LIMIT_MS));
        fleet_close(&cl);
    }
}

static bool a_link_counts_as_cut(struct fleet *cl, void *data)
{
    return cluster_node_link_cut(cluster_of(cl, 1), 1) || cluster_node_link_cut(cluster_of(cl, 2), 2);
}

static void a_node_that_dies_and_returns_cuts_no_link(void **state)
{
    struct fleet cl;

    form(&cl, 52, 3);
    for (unsigned i = 0; i < 4; i++) {
        fleet_kill(&cl, 3, i % 2 == 0 ? SIM_END_POWER : SIM_END_KILL);
        assert_false(fleet_run_until(&cl, a_link_counts_as_cut, NULL, 10000));
        fleet_start(&cl, 3);
        assert_false(fleet_run_until(&cl, a_link_counts_as_cut, NULL, 10000));
    }
    fleet_close(&cl);
}

/* Three nodes with these failure-detection times. Node 1 leads its share of the partitions. */
static void form_with_times(struct fleet *cl, uint64_t seed, const uint32_t times_ms[3])
{
    fleet_init(cl, seed, 3);
    for (uint32_t id = 1; id <= 3; id++) {
        fleet_node(cl, id)->failure_detection_ms = times_ms[id - 1];
        fleet_start(cl, id);
    }
    assert_true(fleet_run_until(cl, fleet_settled, NULL, LIMIT_MS));
    assert_int_equal(fleet_create_topic(cl, 1, "t", PARTITIONS, 3), 0);
    assert_true(fleet_run_until(cl, fleet_matches, NULL, LIMIT_MS));
    assert_true(fleet_run_until(cl, preferred_nodes_lead, NULL, LIMIT_MS));
}

static struct group_host_stats host_stats(struct fleet *cl, uint32_t id)
{
    struct group_host_stats stats;

    group_host_stats(shard_host(shards_at(cluster_shards(cluster_of(cl, id)), 0)), &stats);
    return stats;
}

static uint64_t elections(struct fleet *cl)
{
    return host_stats(cl, 1).elections_won + host_stats(cl, 2).elections_won + host_stats(cl, 3).elections_won;
}

/* Pauses each node in turn, so also the metadata's leader. The first pause finds the groups awake, the others asleep.
 * Returns how many of the pauses have caused an election. */
static unsigned pauses_with_elections(uint64_t seed, const uint32_t times_ms[3], uint64_t pause_ms)
{
    struct fleet cl;
    unsigned n = 0;

    form_with_times(&cl, seed, times_ms);
    for (uint32_t id = 1; id <= 3; id++) {
        uint64_t before = elections(&cl);
        uint64_t stalls = host_stats(&cl, id).stalls;

        sim_node_pause(fleet_node(&cl, id)->machine);
        fleet_run(&cl, pause_ms);
        sim_node_resume(fleet_node(&cl, id)->machine);
        fleet_run(&cl, 25000);
        assert_int_equal(host_stats(&cl, id).stalls, stalls + 1); /* it has its leaderships confirmed all the same */
        n += elections(&cl) > before;
        assert_true(fleet_run_until(&cl, preferred_nodes_lead, NULL, LIMIT_MS));
    }
    fleet_close(&cl);
    return n;
}

static void a_pause_within_the_failure_detection_time_causes_no_election(void **state)
{
    static const uint32_t longest[3] = {3000, 3000, 3000};

    assert_int_equal(pauses_with_elections(53, (const uint32_t[3]){0}, 1500), 3);
    assert_int_equal(pauses_with_elections(53, longest, 1500), 0);
    assert_int_equal(pauses_with_elections(54, longest, 2600), 0);
    assert_int_equal(pauses_with_elections(55, longest, 3500), 3);
}

/* An election needs a majority, so only the pause of the patient node causes one. */
static void nodes_may_differ_in_their_failure_detection_time(void **state)
{
    assert_int_equal(pauses_with_elections(56, (const uint32_t[3]){800, 800, 3000}, 1500), 1);
}

static bool third_leads_nothing(struct fleet *cl, void *data)
{
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        uint32_t leader = cluster_leader_of(cluster_of(cl, 1), partition(cl, i)->group, NULL);
        if (leader == 0 || leader == 3) {
            return false;
        }
    }
    return true;
}

static void the_failure_detection_time_delays_only_failovers_after_silence(void **state)
{
    static const uint32_t longest[3] = {3000, 3000, 3000};
    struct fleet cl;

    form_with_times(&cl, 57, longest);
    fleet_kill(&cl, 3, SIM_END_KILL);
    assert_true(fleet_run_until(&cl, third_leads_nothing, NULL, 800));
    fleet_start(&cl, 3);
    assert_true(fleet_run_until(&cl, preferred_nodes_lead, NULL, LIMIT_MS));
    fleet_kill(&cl, 3, SIM_END_POWER);
    assert_true(fleet_run_until(&cl, third_leads_nothing, NULL, 3000 + 1200));
    fleet_close(&cl);
}

static void starve(struct fleet *cl, uint32_t first, uint64_t turn_max_ms)
{
    for (uint32_t id = first; id <= 3; id++) {
        sim_node_starve(fleet_node(cl, id)->machine, turn_max_ms * SIM_MS);
    }
}

/* First one node is slow, then all are. */
static void slow_nodes_keep_their_leaderships(void **state)
{
    for (uint32_t shards = 1; shards <= 2; shards++) {
        struct fleet cl;

        fleet_init(&cl, 58, 3);
        for (uint32_t id = 1; id <= 3; id++) {
            fleet_node(&cl, id)->shards = shards;
            fleet_start(&cl, id);
        }
        assert_true(fleet_run_until(&cl, fleet_settled, NULL, LIMIT_MS));
        assert_int_equal(fleet_create_topic(&cl, 1, "t", PARTITIONS, 3), 0);
        assert_true(fleet_run_until(&cl, fleet_matches, NULL, LIMIT_MS));
        assert_true(fleet_run_until(&cl, preferred_nodes_lead, NULL, LIMIT_MS));
        uint64_t before = elections(&cl);

        starve(&cl, 3, 2000);
        fleet_run(&cl, 30000);
        starve(&cl, 1, 1500);
        fleet_run(&cl, 30000);
        starve(&cl, 1, 0);
        fleet_run(&cl, 10000);
        assert_true(host_stats(&cl, 3).stalls > 10);
        assert_int_equal(elections(&cl), before);
        assert_true(preferred_nodes_lead(&cl, NULL));
        fleet_close(&cl);
    }
}

static bool third_is_between_turns(struct fleet *cl, void *data)
{
    return sim_loop_of(sim_node_env(fleet_node(cl, 3)->machine))->local_ns <= sim_world_now(cl->world);
}

/* I5 */
static void a_slow_node_that_hangs_loses_its_leaderships_in_time(void **state)
{
    struct fleet cl;

    form(&cl, 59, 3);
    starve(&cl, 3, 2000);
    fleet_run(&cl, 10000);
    assert_true(fleet_run_until(&cl, third_is_between_turns, NULL, LIMIT_MS));
    assert_true(preferred_nodes_lead(&cl, NULL));
    sim_loop_stall(sim_node_env(fleet_node(&cl, 3)->machine), 5 * SIM_S);
    assert_true(fleet_run_until(&cl, third_leads_nothing, NULL, 2000));
    fleet_close(&cl);
}

static void a_turn_that_never_ends_counts_as_hung(void **state)
{
    struct fleet cl;

    form(&cl, 60, 3);
    starve(&cl, 3, 3600000);
    assert_false(fleet_run_until(&cl, third_leads_nothing, NULL, 4000));
    assert_true(fleet_run_until(&cl, third_leads_nothing, NULL, ENV_PROGRESS_MAX_MS));
    fleet_close(&cl);
}

static bool first_misses_a_peer(struct fleet *cl, void *data)
{
    struct transport_life lives[2];

    assert_int_equal(transport_lives(cluster_transport(cluster_of(cl, 1)), lives, 2), 2);
    return !lives[0].lives || !lives[1].lives;
}

/* As when messages queue up between overloaded nodes. */
static void a_node_whose_pongs_are_all_late_still_lives(void **state)
{
    struct fleet cl;

    form(&cl, 61, 3);
    for (uint64_t delay_ms = 300; delay_ms <= 1500; delay_ms += 300) {
        sim_net_slow(cl.world, fleet_node(&cl, 1)->machine, fleet_node(&cl, 2)->machine, delay_ms * SIM_MS);
        assert_false(fleet_run_until(&cl, first_misses_a_peer, NULL, 3000));
    }
    fleet_close(&cl);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_that_refuses_clients_does_not_lead),
        cmocka_unit_test(leaders_move_away_from_a_cut_link),
        cmocka_unit_test(a_node_that_dies_and_returns_cuts_no_link),
        cmocka_unit_test(a_pause_within_the_failure_detection_time_causes_no_election),
        cmocka_unit_test(nodes_may_differ_in_their_failure_detection_time),
        cmocka_unit_test(the_failure_detection_time_delays_only_failovers_after_silence),
        cmocka_unit_test(slow_nodes_keep_their_leaderships),
        cmocka_unit_test(a_slow_node_that_hangs_loses_its_leaderships_in_time),
        cmocka_unit_test(a_turn_that_never_ends_counts_as_hung),
        cmocka_unit_test(a_node_whose_pongs_are_all_late_still_lives),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
