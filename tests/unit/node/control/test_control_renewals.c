/* Replicas move to another shard of their node, in virtual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>

#include "node/fsm/metadata/metadata_disk_moves.h"
#include "node/shard/shard_map.h"
#include "tests/unit/node/fixture/node_fleet.h"

#define NODES 3
#define DISKS 2
#define PARTITIONS 12
#define LIMIT_MS 120000
#define IDLE_MS 10000 /* many rounds of moves */

static struct fleet cl;
static uint32_t most_short; /* of the partitions that one leader had with a voter missing */

static struct control *control_of(uint32_t id)
{
    return fleet_node(&cl, id)->control;
}

static const struct metadata_partition *partition_at(uint32_t number)
{
    return &metadata_fsm_topic_named(control_of(1)->metadata, "t")->partitions[number];
}

static uint64_t replica_of(uint32_t number, uint32_t id)
{
    return metadata_replica_on(partition_at(number), id)->replica;
}

static uint32_t shard_of(uint32_t number, uint32_t id)
{
    return shard_map_find(control_of(id)->shards, partition_at(number)->group);
}

/* The voters of a partition according to node @id. 0: it does not lead. */
static uint32_t voters_at(uint32_t number, uint32_t id)
{
    uint64_t group = partition_at(number)->group;
    struct group *g = group_host_find(shard_host(shards_of_group(control_of(id)->shards, group)), group);
    struct group_info info = {0};

    if (g != NULL) {
        group_info(g, &info);
    }
    return info.leading ? core_config_voters(group_config(g)) : 0;
}

static bool all_ended(struct fleet *fleet, void *data)
{
    bool ended = true;

    for (uint32_t id = 1; id <= NODES; id++) {
        uint32_t n_short = 0;

        for (uint32_t i = 0; control_of(id) != NULL && i < PARTITIONS; i++) {
            assert_int_not_equal(voters_at(i, id), 1);
            n_short += voters_at(i, id) == 2;
            ended &= !partition_at(i)->moves;
        }
        most_short = n_short > most_short ? n_short : most_short;
    }
    return ended && fleet_matches(fleet, NULL);
}

static bool has_two_voters(struct fleet *fleet, void *data)
{
    return voters_at(0, 1) == 2 || voters_at(0, 2) == 2 || voters_at(0, 3) == 2;
}

static void config_set(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    assert_int_equal(error, 0);
}

static void set_config(const char *key, const char *value)
{
    static struct cluster_proposal proposal;
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs body = CAIRN__COMMAND__SET_CONFIGS__INIT;
    Cairn__Command__Setting setting = CAIRN__COMMAND__SETTING__INIT;
    Cairn__Command__Setting *settings[] = {&setting};

    setting.key = (char *)(uintptr_t)key;
    setting.value = (char *)(uintptr_t)value;
    body.set = settings;
    body.n_set = 1;
    command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
    command.set_configs = &body;
    proposal = (struct cluster_proposal){.done = config_set};
    cluster_propose(control_of(1)->cluster, &command, &proposal);
    fleet_run(&cl, 200);
}

static void move_to_shard(uint32_t number, uint32_t id, uint32_t shard)
{
    struct control_move m = {.topic = "t", .partition = number, .disk = {.node = id, .shard = shard}};

    assert_int_equal(fleet_move(&cl, 1, &m), 0);
}

static void cancel(uint32_t number)
{
    struct control_move m = {.topic = "t", .partition = number};

    assert_int_equal(fleet_move(&cl, 1, &m), 0);
}

static int setup(void **state)
{
    most_short = 0;
    fleet_init(&cl, 1, NODES);
    for (uint32_t id = 1; id <= NODES; id++) {
        struct fleet_node *node = fleet_node(&cl, id);

        node->shards = node->n_log_dirs = DISKS;
        for (uint32_t i = 0; i < DISKS; i++) {
            (void)snprintf(node->log_dirs[i].path, sizeof node->log_dirs[i].path, "/mnt/disk%u", i);
            sim_node_make_dirs(node->machine, node->log_dirs[i].path);
        }
        fleet_start(&cl, id);
    }
    fleet_run(&cl, IDLE_MS);
    assert_true(fleet_run_until(&cl, fleet_settled, NULL, LIMIT_MS));
    assert_int_equal(fleet_create_topic(&cl, 1, "t", PARTITIONS, 3), 0);
    fleet_run(&cl, IDLE_MS);
    assert_true(fleet_run_until(&cl, fleet_matches, NULL, LIMIT_MS));
    return 0;
}

static int teardown(void **state)
{
    fleet_close(&cl);
    return 0;
}

static void all_replicas_move_in_turn_and_the_preferred_node_leads_again(void **state)
{
    uint32_t preferred = partition_at(0)->preferred_node;
    uint64_t issued = metadata_fsm_issued(control_of(1)->metadata);
    uint32_t targets[NODES + 1];

    for (uint32_t id = 1; id <= NODES; id++) {
        targets[id] = 1 - shard_of(0, id);
        move_to_shard(0, id, targets[id]);
    }
    assert_true(fleet_run_until(&cl, all_ended, NULL, LIMIT_MS));
    for (uint32_t id = 1; id <= NODES; id++) {
        assert_int_equal(shard_of(0, id), targets[id]);
        assert_in_range(replica_of(0, id), issued, issued + NODES - 1); /* each was renewed once */
    }
    fleet_run(&cl, LIMIT_MS);
    assert_int_equal(partition_at(0)->preferred_node, preferred);
    assert_int_equal(voters_at(0, preferred), 3);
}

static void a_pause_holds_the_removal_and_a_cancel_keeps_the_replica(void **state)
{
    uint64_t replica = replica_of(0, 2);
    uint32_t shard = shard_of(0, 2);

    set_config("moves.paused", "true");
    move_to_shard(0, 2, 1 - shard);
    assert_false(fleet_run_until(&cl, has_two_voters, NULL, IDLE_MS));
    cancel(0);
    assert_true(fleet_run_until(&cl, all_ended, NULL, LIMIT_MS));
    assert_int_equal(replica_of(0, 2), replica);
    assert_int_equal(shard_of(0, 2), shard);
}

static void after_the_removal_neither_a_cancel_nor_a_pause_costs_a_voter(void **state)
{
    uint64_t replica = replica_of(0, 2);

    move_to_shard(0, 2, 1 - shard_of(0, 2));
    assert_true(fleet_run_until(&cl, has_two_voters, NULL, LIMIT_MS));
    cancel(0);
    set_config("moves.paused", "true");
    assert_true(fleet_run_until(&cl, all_ended, NULL, LIMIT_MS));
    assert_false(has_two_voters(&cl, NULL));
    assert_true(replica_of(0, 2) > replica);
}

static void moves_that_waited_for_a_node_still_keep_to_the_concurrency(void **state)
{
    set_config("moves.concurrency", "1");
    fleet_kill(&cl, 3, SIM_END_POWER);
    fleet_run(&cl, IDLE_MS);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        move_to_shard(i, 2, 1);
    }
    assert_false(fleet_run_until(&cl, all_ended, NULL, IDLE_MS));
    assert_int_equal(most_short, 0);
    fleet_start(&cl, 3);
    assert_true(fleet_run_until(&cl, all_ended, NULL, LIMIT_MS));
    assert_int_equal(most_short, 1);
    assert_int_equal(shard_map_load(control_of(2)->shards, 1).partitions, PARTITIONS);
}

static void no_voter_leaves_right_after_another_one_has_died(void **state)
{
    fleet_kill(&cl, 3, SIM_END_POWER);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        move_to_shard(i, 2, 1 - shard_of(i, 2));
    }
    assert_false(fleet_run_until(&cl, all_ended, NULL, IDLE_MS));
    assert_int_equal(most_short, 0);
    fleet_start(&cl, 3);
    assert_true(fleet_run_until(&cl, all_ended, NULL, LIMIT_MS));
}

static bool is_refilling(struct fleet *fleet, void *data)
{
    return metadata_refilled_replica(partition_at(*(uint32_t *)data)) != NULL;
}

static void allowed(struct cluster_proposal *proposal, int error, const struct metadata_reply *reply)
{
    assert_int_equal(error, 0);
}

static void a_disk_lost_during_the_copy_leaves_no_leader_and_no_majority(void **state)
{
    static struct cluster_proposal proposal = {.done = allowed};
    struct control_move cancellation = {.topic = "t"};
    uint32_t number = 0;

    while (partition_at(number)->preferred_node != 2) {
        number++;
    }
    uint64_t group = partition_at(number)->group;
    assert_int_equal(cluster_leader_of(control_of(1)->cluster, group, NULL), 2);
    move_to_shard(number, 3, 1 - shard_of(number, 3));
    assert_false(metadata_disk_move_needs(partition_at(number), 2, false));
    assert_true(fleet_run_until(&cl, is_refilling, &number, LIMIT_MS));
    fleet_kill(&cl, 2, SIM_END_POWER);
    fleet_run(&cl, IDLE_MS);
    cancellation.partition = number;
    assert_int_equal(fleet_move(&cl, 1, &cancellation), ERR_NOT_FOUND);
    assert_true(metadata_disk_move_needs(partition_at(number), 2, false));
    assert_false(metadata_disk_move_needs(partition_at(number), 3, true));

    fleet_wipe(&cl, 2);
    for (uint32_t i = 0; i < DISKS; i++) {
        sim_node_make_dirs(fleet_node(&cl, 2)->machine, fleet_node(&cl, 2)->log_dirs[i].path);
    }
    control_change_node(control_of(1), 2, METADATA_NODE_NEW_DISK, 0, &proposal);
    fleet_run(&cl, IDLE_MS);
    fleet_start(&cl, 2);
    fleet_run(&cl, IDLE_MS);
    assert_true(fleet_run_until(&cl, fleet_settled, NULL, LIMIT_MS));
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        assert_int_equal(partition_at(i)->lost, i == number);
    }
    for (uint32_t id = 1; id <= NODES; id++) {
        assert_int_equal(cluster_leader_of(control_of(id)->cluster, group, NULL), 0);
    }
}

static void no_voter_leaves_while_its_copy_would_wait_for_the_throttle(void **state)
{
    set_config("copy.max.bytes.per.second", "100000");
    fleet_run(&cl, IDLE_MS);
    for (uint32_t id = 1; id <= NODES; id++) { /* as after the end of a large copy */
        shards_throttle(control_of(id)->shards)->paid_ns = UINT64_MAX / 2;
    }
    move_to_shard(0, 2, 1 - shard_of(0, 2));
    assert_false(fleet_run_until(&cl, has_two_voters, NULL, IDLE_MS));
    set_config("copy.max.bytes.per.second", "200000");
    assert_true(fleet_run_until(&cl, all_ended, NULL, LIMIT_MS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(all_replicas_move_in_turn_and_the_preferred_node_leads_again, setup, teardown),
        cmocka_unit_test_setup_teardown(a_pause_holds_the_removal_and_a_cancel_keeps_the_replica, setup, teardown),
        cmocka_unit_test_setup_teardown(after_the_removal_neither_a_cancel_nor_a_pause_costs_a_voter, setup, teardown),
        cmocka_unit_test_setup_teardown(moves_that_waited_for_a_node_still_keep_to_the_concurrency, setup, teardown),
        cmocka_unit_test_setup_teardown(no_voter_leaves_right_after_another_one_has_died, setup, teardown),
        cmocka_unit_test_setup_teardown(a_disk_lost_during_the_copy_leaves_no_leader_and_no_majority, setup, teardown),
        cmocka_unit_test_setup_teardown(no_voter_leaves_while_its_copy_would_wait_for_the_throttle, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
