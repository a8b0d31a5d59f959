/* Nodes leave, die, come back and get new disks, in virtual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/node/fixture/node_fleet.h"

#define MINUTE_MS 60000

static bool is_led(struct fleet *cl, void *data)
{
    return fleet_metadata_leader(cl) != NULL;
}

static struct control *leader(struct fleet *cl)
{
    assert_true(fleet_run_until(cl, is_led, NULL, 20000));
    return fleet_metadata_leader(cl)->control;
}

static const struct metadata_node *node(struct fleet *cl, uint32_t id)
{
    return metadata_fsm_node(leader(cl)->metadata, id);
}

static uint32_t replicas_on(struct fleet *cl, uint32_t id)
{
    const struct metadata_fsm *m = leader(cl)->metadata;
    uint32_t n = 0;
    metadata_for_each_partition (p, m) {
        n += metadata_replica_on(p, id) != NULL;
    }
    return n;
}

static bool votes(struct fleet *cl, uint32_t id)
{
    const struct core_member *m =
        core_config_find(group_config(cluster_metadata_group(leader(cl)->cluster)), node(cl, id)->metadata_replica);
    return m != NULL && m->role == CORE_VOTER;
}

static void assert_waits(struct fleet *cl, uint32_t id, const char *words)
{
    char why[ERRMSG_SIZE];
    char help[ERRMSG_SIZE];
    assert_true(control_node_waits(leader(cl), node(cl, id), why, help));
    assert_non_null(strstr(why, words));
}

struct asked {
    struct cluster_proposal proposal;
    bool done;
    int error;
};

static void answered(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    struct asked *a = container_of(proposal, struct asked, proposal);
    a->done = true;
    a->error = error;
}

static bool is_answered(struct fleet *cl, void *data)
{
    return ((struct asked *)data)->done;
}

static int change(struct fleet *cl, uint32_t id, enum metadata_node_change what)
{
    struct asked a = {.proposal.done = answered};
    control_change_node(leader(cl), id, what, 0, &a.proposal);
    assert_true(fleet_run_until(cl, is_answered, &a, 20000));
    return a.error;
}

static void set(struct fleet *cl, const char *key, const char *value)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs body = CAIRN__COMMAND__SET_CONFIGS__INIT;
    Cairn__Command__Setting setting = CAIRN__COMMAND__SETTING__INIT;
    Cairn__Command__Setting *settings[] = {&setting};
    struct asked a = {.proposal.done = answered};

    setting.key = (char *)(uintptr_t)key;
    setting.value = (char *)(uintptr_t)value;
    body.set = settings;
    body.n_set = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &body;
    cluster_propose(leader(cl)->cluster, &command, &a.proposal);
    assert_true(fleet_run_until(cl, is_answered, &a, 20000));
    assert_int_equal(a.error, 0);
}

static void settle(struct fleet *cl)
{
    fleet_run(cl, 10000);
    assert_true(fleet_run_until(cl, fleet_settled, NULL, 20000));
    assert_true(fleet_run_until(cl, fleet_matches, NULL, 20000));
}

/* Start the first @n nodes, and give them a topic. */
static void begin(struct fleet *cl, uint32_t n)
{
    for (uint32_t id = 1; id <= n; id++) {
        fleet_start(cl, id);
    }
    settle(cl);
    assert_int_equal(fleet_create_topic(cl, 1, "t", 6, 3), 0);
    fleet_run(cl, 2000);
}

static int refusal_at_start(struct fleet *cl, uint32_t id)
{
    int refusal;
    fleet_node(cl, id)->refusal = 0;
    fleet_start(cl, id);
    fleet_run(cl, 5000);
    refusal = fleet_node(cl, id)->refusal;
    fleet_kill(cl, id, SIM_END_KILL);
    return refusal;
}

/* ---- decommission ----------------------------------------------------------------------------------------------- */

static void five_nodes_become_three_and_five_again(void **state)
{
    struct fleet cl;

    fleet_init(&cl, 1, 7);
    cluster_seeds(&cl, 1);
    begin(&cl, 5);
    assert_int_equal(fleet_metadata_voters(&cl), 5);
    assert_int_equal(change(&cl, 1, METADATA_NODE_LEAVE), 0);
    assert_int_equal(change(&cl, 2, METADATA_NODE_LEAVE), 0);
    assert_int_equal(change(&cl, 3, METADATA_NODE_LEAVE), ERR_REFUSED);
    assert_int_equal(change(&cl, 2, METADATA_NODE_REMOVE), ERR_BUSY);
    fleet_run(&cl, 30000);
    assert_int_equal(fleet_node(&cl, 1)->refusal, ERR_NODE_REMOVED);
    assert_int_equal(fleet_node(&cl, 2)->refusal, ERR_NODE_REMOVED);
    for (uint32_t id = 1; id <= 5; id++) {
        fleet_kill(&cl, id, SIM_END_POWER);
    }
    for (uint32_t id = 3; id <= 5; id++) { /* their only seed and founder is gone */
        fleet_start(&cl, id);
    }
    settle(&cl);
    assert_int_equal(fleet_metadata_voters(&cl), 3);
    for (uint32_t id = 6; id <= 7; id++) {
        fleet_node(&cl, id)->seeds[0] = 3;
        fleet_start(&cl, id);
        settle(&cl);
        assert_int_equal(fleet_metadata_voters(&cl), id == 6 ? 3 : 5);
    }
    fleet_close(&cl);
}

static void a_removed_node_never_returns(void **state)
{
    struct fleet cl;

    fleet_init(&cl, 2, 4);
    begin(&cl, 4);
    fleet_kill(&cl, 2, SIM_END_KILL);
    assert_int_equal(change(&cl, 2, METADATA_NODE_LEAVE), 0);
    fleet_run(&cl, 20000);
    assert_int_equal(refusal_at_start(&cl, 2), ERR_NODE_REMOVED);
    fleet_wipe(&cl, 2);
    assert_int_equal(refusal_at_start(&cl, 2), ERR_NODE_REMOVED);
    assert_null(node(&cl, 2));
    fleet_close(&cl);
}

static bool evacuates(struct fleet *cl, void *data)
{
    metadata_for_each_partition (p, fleet_node(cl, 1)->control->metadata) {
        if (p->automatic) {
            return true;
        }
    }
    return false;
}

static void a_decommission_waits_for_the_only_target(void **state)
{
    struct fleet cl;

    fleet_init(&cl, 3, 4);
    begin(&cl, 4);
    set(&cl, "heal.after.ms", "5000");
    assert_int_equal(change(&cl, 4, METADATA_NODE_LEAVE), 0);
    assert_true(fleet_run_until(&cl, evacuates, NULL, MINUTE_MS));
    fleet_kill(&cl, 3, SIM_END_KILL);
    fleet_run(&cl, 20000);
    assert_waits(&cl, 4, "bring back or add a node");
    fleet_start(&cl, 3);
    fleet_run(&cl, 20000);
    assert_null(node(&cl, 4));
    fleet_close(&cl);
}

/* Gives every partition the goal @a, @b, @c. */
static void move_all(struct fleet *cl, uint32_t a, uint32_t b, uint32_t c)
{
    for (uint32_t i = 0; i < 6; i++) {
        struct control_move m = {.topic = "t", .partition = i, .nodes = {a, b, c}, .n_nodes = 3};
        assert_int_equal(fleet_move(cl, 1, &m), 0);
    }
}

static void a_decommission_does_not_wait_for_a_dead_target(void **state)
{
    struct fleet cl;

    fleet_init(&cl, 11, 5);
    begin(&cl, 5);
    move_all(&cl, 1, 2, 3);
    settle(&cl);
    fleet_kill(&cl, 4, SIM_END_KILL);
    move_all(&cl, 1, 2, 4);
    assert_int_equal(change(&cl, 3, METADATA_NODE_LEAVE), 0);
    fleet_run(&cl, 5000);
    assert_waits(&cl, 3, "moves to node 4, which is down"); /* it may only be restarting */
    fleet_run(&cl, 2 * MINUTE_MS);
    assert_null(node(&cl, 3));
    assert_int_equal(replicas_on(&cl, 5), 6);
    fleet_close(&cl);
}

static void a_decommission_says_that_moves_are_paused(void **state)
{
    struct fleet cl;

    fleet_init(&cl, 12, 4);
    begin(&cl, 4);
    move_all(&cl, 1, 2, 3);
    settle(&cl);
    set(&cl, "moves.paused", "true");
    move_all(&cl, 1, 2, 4);
    assert_int_equal(change(&cl, 3, METADATA_NODE_LEAVE), 0);
    assert_waits(&cl, 3, "cairn rebalance resume");
    fleet_close(&cl);
}

/* ---- replace ---------------------------------------------------------------------------------------------------- */

static void a_voter_is_replaced_while_another_is_down_for_a_moment(void **state)
{
    for (uint64_t seed = 0; seed < 12; seed++) {
        struct fleet cl;
        fleet_init(&cl, 100 + seed, 3);
        begin(&cl, 3);
        fleet_kill(&cl, 3, SIM_END_POWER);
        fleet_wipe(&cl, 3);
        assert_int_equal(change(&cl, 3, METADATA_NODE_NEW_DISK), 0);
        fleet_run(&cl, 100);
        fleet_start(&cl, 3);
        fleet_run(&cl, 1 + 80 * seed); /* at each step of the replacement */
        fleet_kill(&cl, 2, SIM_END_POWER);
        fleet_run(&cl, 3000);
        fleet_start(&cl, 2);
        settle(&cl);
        assert_true(votes(&cl, 1) && votes(&cl, 2) && votes(&cl, 3));
        for (uint32_t id = 1; id <= 3; id++) {
            fleet_kill(&cl, id, SIM_END_POWER);
        }
        fleet_start(&cl, 2); /* before it has a leader, it knows only the disk with which node 3 founded */
        fleet_start(&cl, 3);
        settle(&cl);
        fleet_close(&cl);
    }
}

static void a_new_disk_is_allowed_once_and_ends_the_old_one(void **state)
{
    struct fleet cl;

    fleet_init(&cl, 4, 3);
    begin(&cl, 3);
    fleet_kill(&cl, 3, SIM_END_POWER);
    assert_int_equal(change(&cl, 3, METADATA_NODE_NEW_DISK), 0);
    fleet_start(&cl, 3); /* the old disk was only not mounted */
    settle(&cl);
    assert_false(node(&cl, 3)->replacing);
    fleet_kill(&cl, 3, SIM_END_POWER);
    sim_node_copy_disk(fleet_node(&cl, 3)->machine);
    fleet_wipe(&cl, 3);
    assert_int_equal(change(&cl, 3, METADATA_NODE_NEW_DISK), 0);
    fleet_run(&cl, 100);
    assert_int_equal(refusal_at_start(&cl, 3), 0);
    fleet_wipe(&cl, 3);
    assert_int_equal(refusal_at_start(&cl, 3), ERR_DISK_WIPED);
    sim_node_put_back_copy(fleet_node(&cl, 3)->machine);
    assert_int_equal(refusal_at_start(&cl, 3), ERR_NODE_REMOVED);
    fleet_close(&cl);
}

/* ---- healing ---------------------------------------------------------------------------------------------------- */

static void healing_begins_after_15_minutes_whatever_leaders_and_clocks_do(void **state)
{
    struct fleet cl;
    uint32_t before;
    uint32_t first;

    fleet_init(&cl, 5, 4);
    cluster_seeds(&cl, 3);
    begin(&cl, 4);
    before = replicas_on(&cl, 3);
    fleet_kill(&cl, 3, SIM_END_POWER);
    fleet_run(&cl, 2 * MINUTE_MS);
    assert_true(votes(&cl, 4) && !votes(&cl, 3));
    first = leader(&cl)->node;
    fleet_kill(&cl, first, SIM_END_KILL);
    fleet_start(&cl, first);
    fleet_run(&cl, MINUTE_MS);
    for (uint32_t id = 1; id <= 4; id++) {
        sim_node_set_clock(fleet_node(&cl, id)->machine, 600 * MINUTE_MS, 0);
    }
    fleet_run(&cl, 12 * MINUTE_MS - 1000);
    assert_int_equal(replicas_on(&cl, 3), before);
    fleet_run(&cl, MINUTE_MS);
    assert_int_equal(replicas_on(&cl, 3), 0);
    fleet_start(&cl, 3);
    settle(&cl);
    assert_int_equal(node(&cl, 3)->missing_ms, 0);
    fleet_close(&cl);
}

static void a_paused_node_that_goes_on_keeps_its_replicas(void **state)
{
    struct fleet cl;

    fleet_init(&cl, 6, 4);
    cluster_seeds(&cl, 3);
    begin(&cl, 3);
    fleet_start(&cl, 4);
    set(&cl, "heal.after.ms", "20000");
    sim_node_pause(fleet_node(&cl, 3)->machine);
    assert_true(fleet_run_until(&cl, evacuates, NULL, MINUTE_MS));
    sim_node_pause(fleet_node(&cl, 4)->machine); /* the copies take long */
    fleet_run(&cl, 2000);
    sim_node_resume(fleet_node(&cl, 3)->machine);
    fleet_run(&cl, 8000);
    sim_node_resume(fleet_node(&cl, 4)->machine);
    settle(&cl);
    assert_int_equal(replicas_on(&cl, 3), 6);
    assert_int_equal(replicas_on(&cl, 4), 0);
    fleet_close(&cl);
}

/* The last two of @n nodes are cut off. Nothing is copied until one of them is back. */
static void two_are_missing(struct fleet *cl, uint32_t n, const char *why)
{
    uint32_t before;

    begin(cl, n);
    set(cl, "heal.after.ms", "5000");
    before = replicas_on(cl, n);
    fleet_kill(cl, n - 1, SIM_END_POWER);
    fleet_kill(cl, n, SIM_END_POWER);
    fleet_run(cl, 30000);
    assert_int_equal(replicas_on(cl, n), before);
    assert_waits(cl, n, why);
    assert_int_equal(fleet_metadata_voters(cl), 3);
    assert_false(votes(cl, n) || votes(cl, n - 1));
    set(cl, "heal.enable", "false");
    fleet_start(cl, n - 1);
    fleet_run(cl, 20000);
    assert_int_equal(replicas_on(cl, n), before);
    set(cl, "heal.enable", "true");
    fleet_run(cl, 20000);
    assert_int_equal(replicas_on(cl, n), 0);
    fleet_close(cl);
}

static void healing_waits_if_many_nodes_or_a_rack_are_missing(void **state)
{
    static const char *const racks[] = {"a", "a", "b", "b", "c", "c"};
    struct fleet cl;

    fleet_init(&cl, 7, 5);
    two_are_missing(&cl, 5, "more than a third");
    fleet_init(&cl, 8, 6);
    for (uint32_t id = 1; id <= 6; id++) {
        fleet_node(&cl, id)->rack = racks[id - 1];
    }
    two_are_missing(&cl, 6, "a whole rack");
}

static void drain(struct fleet *cl, uint32_t id)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__DrainNode body = CAIRN__COMMAND__DRAIN_NODE__INIT;
    struct asked a = {.proposal.done = answered};

    body.node = id;
    body.drained = true;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_DRAIN_NODE;
    command.drain_node = &body;
    cluster_propose(leader(cl)->cluster, &command, &a.proposal);
    assert_true(fleet_run_until(cl, is_answered, &a, 20000));
    assert_int_equal(a.error, 0);
}

static void one_broken_link_makes_no_node_missing(void **state)
{
    struct fleet cl;

    fleet_init(&cl, 9, 4);
    cluster_seeds(&cl, 3);
    begin(&cl, 4);
    set(&cl, "heal.after.ms", "5000");
    for (uint32_t id = 1; id <= 3; id++) {
        if (id != leader(&cl)->node) {
            drain(&cl, id); /* otherwise a voter that hears node 4 would take over */
        }
    }
    sim_net_block(cl.world, fleet_node(&cl, 4)->machine, fleet_metadata_leader(&cl)->machine, true);
    fleet_run(&cl, 30000);
    assert_false(cluster_node_alive(leader(&cl)->cluster, 4));
    assert_int_equal(node(&cl, 4)->missing_ms, 0);
    fleet_close(&cl);
}

static void the_leaderships_of_a_drained_node_spread_over_all_others(void **state)
{
    struct fleet cl;
    uint32_t before[6];

    fleet_init(&cl, 9, 6);
    cluster_seeds(&cl, 3);
    begin(&cl, 6);
    assert_int_equal(fleet_create_topic(&cl, 1, "wide", 150, 3), 0);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, MINUTE_MS));
    fleet_run(&cl, 10000);
    for (uint32_t id = 1; id <= 6; id++) {
        before[id - 1] = cluster_led(fleet_node(&cl, id)->control->cluster);
    }
    drain(&cl, 6);
    fleet_run(&cl, 3000);
    assert_int_equal(cluster_led(fleet_node(&cl, 6)->control->cluster), 0);
    for (uint32_t id = 1; id <= 5; id++) {
        uint32_t gained = cluster_led(fleet_node(&cl, id)->control->cluster) - before[id - 1];
        assert_in_range(gained, before[5] / 5 - 2, before[5] / 5 + 2);
    }
    fleet_close(&cl);
}

static void fill_log(struct env *env, void *cluster)
{
    leaders_note_full(cluster, 0, true);
}

static void drained_metadata_leader_hands_over_although_its_log_is_full(void **state)
{
    struct fleet cl;

    fleet_form(&cl, 9, 3);
    struct fleet_node *full = fleet_node(&cl, leader(&cl)->node);
    assert_true(sim_node_call(full->machine, fill_log, full->control->cluster));
    fleet_run(&cl, 3000);
    assert_ptr_equal(fleet_metadata_leader(&cl), full);
    drain(&cl, leader(&cl)->node);
    fleet_run(&cl, 3000);
    assert_int_not_equal(leader(&cl)->node, full->id);
    fleet_close(&cl);
}

static void voters_spread_over_racks(void **state)
{
    static const char *const racks[] = {"a", "a", "b", "c"};
    struct fleet cl;

    fleet_init(&cl, 10, 4);
    cluster_seeds(&cl, 3);
    for (uint32_t id = 1; id <= 4; id++) {
        fleet_node(&cl, id)->rack = racks[id - 1];
    }
    begin(&cl, 4);
    assert_true(votes(&cl, 3) && votes(&cl, 4) && votes(&cl, 1) != votes(&cl, 2));
    fleet_close(&cl);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(five_nodes_become_three_and_five_again),
        cmocka_unit_test(a_removed_node_never_returns),
        cmocka_unit_test(a_decommission_waits_for_the_only_target),
        cmocka_unit_test(a_voter_is_replaced_while_another_is_down_for_a_moment),
        cmocka_unit_test(a_new_disk_is_allowed_once_and_ends_the_old_one),
        cmocka_unit_test(healing_begins_after_15_minutes_whatever_leaders_and_clocks_do),
        cmocka_unit_test(a_paused_node_that_goes_on_keeps_its_replicas),
        cmocka_unit_test(healing_waits_if_many_nodes_or_a_rack_are_missing),
        cmocka_unit_test(the_leaderships_of_a_drained_node_spread_over_all_others),
        cmocka_unit_test(drained_metadata_leader_hands_over_although_its_log_is_full),
        cmocka_unit_test(one_broken_link_makes_no_node_missing),
        cmocka_unit_test(voters_spread_over_racks),
        cmocka_unit_test(a_decommission_does_not_wait_for_a_dead_target),
        cmocka_unit_test(a_decommission_says_that_moves_are_paused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
