/* First start and joining, in all orders, with nodes that die and disks that are emptied. There is never more than one
 * working cluster. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/node/fixture/node_fleet.h"

#define FORM_LIMIT_MS 20000

static bool all_formed(struct fleet *cl, void *data)
{
    (void)data;
    for (uint32_t i = 0; i < cl->n; i++) {
        if (cl->nodes[i].control == NULL || !cluster_formed(cl->nodes[i].control->cluster)) {
            return false;
        }
    }
    return true;
}

static void assert_settles(struct fleet *cl)
{
    if (!fleet_run_until(cl, fleet_settled, NULL, FORM_LIMIT_MS)) {
        for (uint32_t i = 0; i < cl->n; i++) {
            struct fleet_node *n = &cl->nodes[i];
            char id[UUID_TEXT_SIZE];
            print_message("node %u: running %d error %s refusal %s text %s\n", n->id, n->control != NULL,
                          err_name(n->open_error), err_name(n->refusal), n->text);
            if (n->control != NULL) {
                struct group_info info = {0};
                if (n->control->cluster->metadata.group != NULL) {
                    group_info(n->control->cluster->metadata.group, &info);
                }
                print_message(
                    "  cluster %s replica %llu ready %d confirmed %d index %llu digest %x term %llu leader %u commit "
                    "%llu nodes %u\n",
                    uuid_format(&n->control->cluster->id.cluster_id, id), (unsigned long long)n->control->cluster->id.metadata_replica,
                    n->control->cluster->metadata.ready, n->control->cluster->metadata.confirmed,
                    (unsigned long long)metadata_fsm_index(n->control->cluster->metadata.fsm),
                    metadata_fsm_digest(n->control->cluster->metadata.fsm), (unsigned long long)info.term, info.leader_node,
                    (unsigned long long)info.commit, metadata_fsm_nodes(n->control->cluster->metadata.fsm));
            }
        }
        fail_msg("the cluster did not settle");
    }
    assert_int_equal(cl->n_working, 1);
}

static void three_seeds_form_in_any_order(void **state)
{
    static const uint32_t orders[6][3] = {{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}};
    (void)state;
    for (uint32_t o = 0; o < 6; o++) {
        struct fleet cl;
        fleet_init(&cl, 100 + o, 3);
        for (uint32_t i = 0; i < 3; i++) {
            assert_int_equal(cl.n_working, 0);
            fleet_start(&cl, orders[o][i]);
            fleet_run(&cl, o % 2 == 0 ? 3000 : 10);
        }
        assert_settles(&cl);
        assert_int_equal(fleet_metadata_voters(&cl), 3);
        fleet_close(&cl);
    }
}

static bool three_voters(struct fleet *cl, void *data)
{
    (void)data;
    return fleet_metadata_voters(cl) == 3 && fleet_settled(cl, NULL);
}

static void a_cluster_of_one_grows(void **state)
{
    struct fleet cl;
    (void)state;
    fleet_init(&cl, 7, 3);
    cluster_seeds(&cl, 1);
    fleet_start(&cl, 1);
    assert_settles(&cl);
    fleet_start(&cl, 2);
    fleet_run(&cl, 5000);
    assert_settles(&cl);
    assert_int_equal(fleet_metadata_voters(&cl), 1); /* with two voters, either death would stop the cluster */
    fleet_start(&cl, 3);
    assert_true(fleet_run_until(&cl, three_voters, NULL, 30000));
    fleet_kill(&cl, 1, SIM_END_POWER);
    assert_true(fleet_run_until(&cl, fleet_settled, NULL, 10000));
    fleet_close(&cl);
}

/* A cluster survives a stop of all nodes, and the start counters rise. */
static void a_restart_of_all_resumes_the_same_cluster(void **state)
{
    struct fleet cl;
    struct uuid id;
    (void)state;
    fleet_init(&cl, 8, 3);
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_start(&cl, i);
    }
    assert_settles(&cl);
    id = *cluster_uuid(fleet_node(&cl, 1)->control->cluster);
    sim_world_power_cut(cl.world);
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_start(&cl, i);
    }
    assert_settles(&cl);
    assert_true(uuid_equal(&id, cluster_uuid(fleet_node(&cl, 3)->control->cluster)));
    assert_int_equal(fleet_node(&cl, 3)->control->cluster->id.boot, 2);
    fleet_close(&cl);
}

/* A node dies at each disk operation of its first start in turn. It comes back, and the cluster must still form. */
static void deaths_at_every_step_of_a_first_start(void **state)
{
    uint32_t formed_late = 0;
    (void)state;
    for (uint64_t op = 0; op < 48; op++) {
        for (uint32_t victim = 1; victim <= 3; victim += 2) {
            struct fleet cl;
            enum sim_end how = op % 2 == 0 ? SIM_END_POWER : SIM_END_KILL;
            fleet_init(&cl, 1000 + 10 * op + victim, 3);
            for (uint32_t i = 1; i <= 3; i++) {
                fleet_node(&cl, i)->restart = true;
                fleet_start(&cl, i);
            }
            sim_node_kill_at_op(fleet_node(&cl, victim)->machine, op, how);
            assert_settles(&cl);
            formed_late += sim_node_incarnation(fleet_node(&cl, victim)->machine) > 1;
            assert_int_equal(fleet_metadata_voters(&cl), 3);
            fleet_close(&cl);
        }
    }
    assert_true(formed_late > 20); /* the nodes really died */
}

/* While the cluster forms, all seeds die at random moments again and again. */
static void a_storm_of_deaths_while_forming(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 40; seed++) {
        struct fleet cl;
        fleet_init(&cl, 5000 + seed, 3);
        for (uint32_t i = 1; i <= 3; i++) {
            fleet_node(&cl, i)->restart = true;
            fleet_start(&cl, i);
        }
        for (uint32_t deaths = 0; deaths < 12; deaths++) {
            uint32_t victim = 1 + (uint32_t)(sim_world_random(cl.world) % 3);
            fleet_run(&cl, sim_world_random(cl.world) % 400);
            if (sim_node_running(fleet_node(&cl, victim)->machine)) {
                sim_node_kill_at_op(fleet_node(&cl, victim)->machine, sim_world_random(cl.world) % 6,
                                    sim_world_random(cl.world) % 2 == 0 ? SIM_END_POWER : SIM_END_KILL);
            }
        }
        assert_settles(&cl);
        fleet_close(&cl);
    }
}

static bool pledged(struct fleet *cl, void *data)
{
    (void)data;
    for (uint32_t i = 0; i < cl->n; i++) {
        if (cl->nodes[i].control != NULL && cl->nodes[i].control->cluster->id.pledge.n > 0) {
            return true;
        }
    }
    return false;
}

static void a_disk_emptied_before_any_pledge_is_just_another_disk(void **state)
{
    struct fleet cl;
    (void)state;
    fleet_init(&cl, 21, 3);
    fleet_start(&cl, 1);
    fleet_start(&cl, 2);
    fleet_run(&cl, 2000);
    fleet_kill(&cl, 2, SIM_END_KILL);
    fleet_wipe(&cl, 2);
    fleet_start(&cl, 2);
    fleet_start(&cl, 3);
    assert_settles(&cl);
    fleet_close(&cl);
}

static void a_disk_emptied_after_a_pledge_is_refused_until_the_pledge_is_forgotten(void **state)
{
    struct fleet cl;
    struct control *c;
    uint32_t lost = 0;
    (void)state;
    fleet_init(&cl, 22, 3);
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_start(&cl, i);
    }
    assert_true(fleet_run_until(&cl, pledged, NULL, 5000));
    for (uint32_t i = 1; i <= 3; i++) {
        c = fleet_node(&cl, i)->control;
        assert_false(cluster_formed(c->cluster));
        lost = c->cluster->id.pledge.n == 0 ? i : lost;
    }
    assert_true(lost != 0);
    /* One seed has pledged. Another one loses its disk before it has pledged. */
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_kill(&cl, i, SIM_END_POWER);
    }
    fleet_wipe(&cl, lost);
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_start(&cl, i);
    }
    fleet_run(&cl, 5000);
    assert_int_equal(cl.n_working, 0);
    for (uint32_t i = 1; i <= 3; i++) { /* they wait, and the log says why */
        assert_non_null(fleet_node(&cl, i)->control);
        assert_false(cluster_formed(fleet_node(&cl, i)->control->cluster));
    }
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_kill(&cl, i, SIM_END_KILL);
        fleet_node(&cl, i)->forget_pledge = true;
        fleet_start(&cl, i);
    }
    assert_settles(&cl);
    fleet_close(&cl);
}

static void a_pledge_is_not_forgotten_once_formed(void **state)
{
    struct fleet cl;
    (void)state;
    fleet_init(&cl, 23, 3);
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_start(&cl, i);
    }
    assert_settles(&cl);
    fleet_kill(&cl, 1, SIM_END_KILL);
    fleet_node(&cl, 1)->forget_pledge = true;
    fleet_start(&cl, 1);
    fleet_run(&cl, 10);
    assert_int_equal(fleet_node(&cl, 1)->open_error, ERR_CONFIG);
    assert_non_null(strstr(fleet_node(&cl, 1)->text, "--cluster.forget.pledge"));
    fleet_close(&cl);
}

static void an_emptied_disk_of_a_formed_cluster_is_refused_and_says_why(void **state)
{
    struct fleet cl;
    (void)state;
    fleet_init(&cl, 24, 3);
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_start(&cl, i);
    }
    assert_settles(&cl);
    fleet_kill(&cl, 3, SIM_END_POWER);
    fleet_wipe(&cl, 3);
    fleet_start(&cl, 3);
    fleet_run(&cl, 5000);
    assert_int_equal(fleet_node(&cl, 3)->refusal, ERR_DISK_WIPED);
    assert_non_null(strstr(fleet_node(&cl, 3)->text, "emptied or replaced"));
    assert_true(fleet_node(&cl, 3)->stopped);
    assert_settles(&cl);
    fleet_close(&cl);
}

/* All founders except one lose their disks. The last one must not work alone, and the others must not found a cluster
 * without it. */
static void two_emptied_disks_of_three_never_make_a_second_cluster(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct fleet cl;
        bool worked;
        fleet_init(&cl, 250 + seed, 3);
        for (uint32_t i = 1; i <= 3; i++) {
            fleet_start(&cl, i);
        }
        fleet_run(&cl, 50 + 60 * seed);
        worked = all_formed(&cl, NULL);
        for (uint32_t i = 2; i <= 3; i++) {
            fleet_kill(&cl, i, SIM_END_POWER);
            fleet_wipe(&cl, i);
            fleet_start(&cl, i);
        }
        fleet_run(&cl, 8000);
        assert_in_range(cl.n_working, 0, 1);
        if (worked) {
            assert_int_equal(fleet_node(&cl, 2)->refusal, ERR_DISK_WIPED);
        }
        fleet_close(&cl);
    }
}

static bool five_voters(struct fleet *cl, void *data)
{
    (void)data;
    return fleet_metadata_voters(cl) == 5 && fleet_settled(cl, NULL);
}

static void three_grow_to_five_voters_and_a_sixth_learns(void **state)
{
    struct fleet cl;
    (void)state;
    fleet_init(&cl, 31, 6);
    cluster_seeds(&cl, 3);
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_start(&cl, i);
    }
    assert_settles(&cl);
    for (uint32_t i = 4; i <= 6; i++) {
        fleet_start(&cl, i);
    }
    assert_true(fleet_run_until(&cl, five_voters, NULL, 30000));
    assert_int_equal(cl.n_working, 1);
    assert_int_equal(group_config(fleet_metadata_leader(&cl)->control->cluster->metadata.group)->n, 6);
    /* Any two of five nodes may be down. */
    fleet_kill(&cl, fleet_metadata_leader(&cl)->id, SIM_END_POWER);
    assert_true(fleet_run_until(&cl, fleet_settled, NULL, 10000));
    fleet_kill(&cl, fleet_metadata_leader(&cl)->id, SIM_END_POWER);
    assert_true(fleet_run_until(&cl, fleet_settled, NULL, 10000));
    fleet_close(&cl);
}

static void a_joiner_dies_at_every_step(void **state)
{
    (void)state;
    for (uint64_t op = 0; op < 40; op += 2) {
        struct fleet cl;
        fleet_init(&cl, 3100 + op, 4);
        cluster_seeds(&cl, 3);
        for (uint32_t i = 1; i <= 4; i++) {
            fleet_node(&cl, i)->restart = true;
            fleet_start(&cl, i);
        }
        sim_node_kill_at_op(fleet_node(&cl, 4)->machine, op, op % 4 == 0 ? SIM_END_POWER : SIM_END_KILL);
        assert_settles(&cl);
        fleet_close(&cl);
    }
}

static void seeds_that_were_told_different_lists_do_not_form(void **state)
{
    struct fleet cl;
    (void)state;
    fleet_init(&cl, 41, 3);
    fleet_node(&cl, 3)->seeds[0] = 2; /* 2 and 3 only */
    fleet_node(&cl, 3)->seeds[1] = 3;
    fleet_node(&cl, 3)->seeds[2] = 0;
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_start(&cl, i);
    }
    fleet_run(&cl, 5000);
    assert_int_equal(cl.n_working, 0);
    /* When the list is corrected, they form a cluster. */
    fleet_kill(&cl, 3, SIM_END_KILL);
    cluster_seeds(&cl, 3);
    fleet_start(&cl, 3);
    if (!fleet_run_until(&cl, fleet_settled, NULL, 5000)) {
        assert_true(fleet_node(&cl, 3)->open_error == ERR_CONFIG); /* it had pledged to the other list */
    }
    fleet_close(&cl);
}

static void seven_seeds_have_five_voters(void **state)
{
    struct fleet cl;
    (void)state;
    fleet_init(&cl, 51, 7);
    for (uint32_t i = 1; i <= 7; i++) {
        fleet_start(&cl, i);
    }
    assert_settles(&cl);
    assert_int_equal(fleet_metadata_voters(&cl), 5);
    fleet_close(&cl);
}

/* No node knows the members until the metadata group has a leader, and that needs the vote of node 4. */
static void after_a_power_cut_founders_hear_joined_nodes_and_name_them_to_their_peers(void **state)
{
    struct fleet cl;

    fleet_init(&cl, 32, 5);
    cluster_seeds(&cl, 3);
    for (uint32_t i = 1; i <= 5; i++) {
        fleet_start(&cl, i);
    }
    assert_true(fleet_run_until(&cl, five_voters, NULL, 30000));
    sim_world_power_cut(cl.world);
    fleet_start(&cl, 1);
    fleet_start(&cl, 2);
    fleet_start(&cl, 4);
    assert_settles(&cl);
    fleet_run(&cl, 1000);
    /* Without metadata of its own, node 4 could hear node 5 only because of this. */
    assert_false(uuid_is_nil(&cluster_peers_find(fleet_node(&cl, 4)->control->cluster, 5)->vouched));
    fleet_close(&cl);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(three_seeds_form_in_any_order),
        cmocka_unit_test(a_cluster_of_one_grows),
        cmocka_unit_test(a_restart_of_all_resumes_the_same_cluster),
        cmocka_unit_test(deaths_at_every_step_of_a_first_start),
        cmocka_unit_test(a_storm_of_deaths_while_forming),
        cmocka_unit_test(a_disk_emptied_before_any_pledge_is_just_another_disk),
        cmocka_unit_test(a_disk_emptied_after_a_pledge_is_refused_until_the_pledge_is_forgotten),
        cmocka_unit_test(a_pledge_is_not_forgotten_once_formed),
        cmocka_unit_test(an_emptied_disk_of_a_formed_cluster_is_refused_and_says_why),
        cmocka_unit_test(two_emptied_disks_of_three_never_make_a_second_cluster),
        cmocka_unit_test(three_grow_to_five_voters_and_a_sixth_learns),
        cmocka_unit_test(a_joiner_dies_at_every_step),
        cmocka_unit_test(seeds_that_were_told_different_lists_do_not_form),
        cmocka_unit_test(seven_seeds_have_five_voters),
        cmocka_unit_test(after_a_power_cut_founders_hear_joined_nodes_and_name_them_to_their_peers),
    };
    if (getenv("ONLY") != NULL) {
        cmocka_set_test_filter(getenv("ONLY"));
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
