/* A node starts with an old copy of its disk, which may lack what it has acknowledged since. The others refuse it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "raft/wal/wal_internal.h"
#include "tests/unit/node/fixture/node_fleet.h"

#define LIMIT_MS 20000
#define STARTS_FILE "/var/cairn/starts"

static bool third_is_refused(struct fleet *cl, void *data)
{
    return fleet_node(cl, 3)->refusal != 0;
}

static void all_restart(struct fleet *cl)
{
    for (uint32_t i = 1; i <= 3; i++) {
        if (sim_node_running(fleet_node(cl, i)->machine)) {
            fleet_kill(cl, i, SIM_END_POWER);
        }
    }
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_start(cl, i);
    }
}

static void an_old_copy_is_refused_also_after_all_others_have_restarted(void **state)
{
    for (unsigned starts = 1; starts <= 2; starts++) {
        struct fleet cl;
        fleet_form(&cl, 40 + starts, 3);
        fleet_kill(&cl, 3, SIM_END_POWER);
        sim_node_copy_disk(fleet_node(&cl, 3)->machine);
        for (unsigned i = 0; i < starts; i++) {
            fleet_start(&cl, 3);
            fleet_run(&cl, 3000);
            fleet_kill(&cl, 3, SIM_END_POWER);
        }
        fleet_node_swap_disk(fleet_node(&cl, 3));
        all_restart(&cl);
        assert_true(fleet_run_until(&cl, third_is_refused, NULL, LIMIT_MS));
        assert_int_equal(fleet_node(&cl, 3)->refusal, ERR_STALE_BOOT);
        for (unsigned i = 0; i < 4; i++) { /* a supervisor starts it again and again */
            fleet_run(&cl, 1000);
            fleet_start(&cl, 3);
            assert_true(fleet_run_until(&cl, third_is_refused, NULL, LIMIT_MS));
        }
        fleet_close(&cl);
    }
}

static void the_newest_disk_is_taken_back_however_often_all_restart(void **state)
{
    struct fleet cl;

    fleet_form(&cl, 43, 3);
    for (unsigned i = 0; i < 4; i++) {
        fleet_run(&cl, i * 700);
        all_restart(&cl);
        assert_true(fleet_run_until(&cl, fleet_settled, NULL, LIMIT_MS));
    }
    fleet_close(&cl);
}

static void a_damaged_file_does_not_keep_a_node_from_starting(void **state)
{
    struct fleet cl;

    fleet_form(&cl, 44, 3);
    fleet_run(&cl, 3000);
    fleet_kill(&cl, 1, SIM_END_KILL);
    assert_true(sim_node_flip_bit(fleet_node(&cl, 1)->machine, STARTS_FILE, 20, 1));
    fleet_start(&cl, 1);
    fleet_run(&cl, 1000);
    assert_true(fleet_run_until(&cl, fleet_settled, NULL, LIMIT_MS));
    assert_int_equal(fleet_node(&cl, 1)->open_error, 0);
    fleet_close(&cl);
}

static struct cluster *third(struct fleet *cl)
{
    return fleet_node(cl, 3)->control->cluster;
}

static void create_topic(struct fleet *cl, uint32_t replication)
{
    static unsigned number;
    char name[32];

    snprintf(name, sizeof name, "topic-%u", number++);
    assert_int_equal(fleet_create_topic(cl, 1, name, 2, replication), 0);
}

static void assert_third_is_accepted(struct fleet *cl)
{
    fleet_run(cl, 3000);
    assert_int_equal(fleet_node(cl, 3)->refusal, 0);
    assert_true(fleet_run_until(cl, fleet_settled, NULL, LIMIT_MS));
    assert_true(transport_peer_up(third(cl)->transport, 1) && transport_peer_up(third(cl)->transport, 2));
}

static bool third_is_refused_and_heard_nothing(struct fleet *cl, void *data)
{
    struct transport_stats stats;

    if (fleet_node(cl, 3)->control != NULL && fleet_node(cl, 3)->refusal == 0) {
        transport_stats(third(cl)->transport, &stats);
        assert_int_equal(stats.frames_in, 0);
    }
    return fleet_node(cl, 3)->stopped;
}

/* Node 2 is down from the snapshot on, so only node 1 has seen more. Nodes 2 and 3 would be a majority without it. */
static void restore_snapshot_that_only_the_first_knows(struct fleet *cl, uint64_t seed, uint32_t shards)
{
    fleet_init(cl, seed, 3);
    for (uint32_t i = 1; i <= 3; i++) {
        fleet_node(cl, i)->shards = shards;
        fleet_start(cl, i);
    }
    assert_true(fleet_run_until(cl, fleet_settled, NULL, LIMIT_MS));
    create_topic(cl, 3);
    fleet_run(cl, 2000);
    sim_node_copy_disk(fleet_node(cl, 3)->machine);
    fleet_kill(cl, 2, SIM_END_POWER);
    fleet_run(cl, 4000);
    create_topic(cl, 2);
    fleet_run(cl, 1500);
    fleet_kill(cl, 3, SIM_END_POWER);
    fleet_node_swap_disk(fleet_node(cl, 3));
    fleet_kill(cl, 1, SIM_END_POWER); /* it must not rely on its memory */
    fleet_start(cl, 1);
    fleet_start(cl, 2);
    fleet_run(cl, 3000);
}

static void one_slow_peer_stops_a_snapshot_before_it_votes(void **state)
{
    for (uint32_t shards = 1; shards <= 2; shards++) {
        struct fleet cl;
        restore_snapshot_that_only_the_first_knows(&cl, 50 + shards, shards);
        sim_net_slow(cl.world, fleet_node(&cl, 1)->machine, fleet_node(&cl, 3)->machine, 200 * SIM_MS);
        for (unsigned i = 0; i < 30; i++) { /* each start adds to its log, which must not let it catch up */
            fleet_start(&cl, 3);
            assert_true(fleet_run_until(&cl, third_is_refused_and_heard_nothing, NULL, LIMIT_MS));
            assert_int_equal(fleet_node(&cl, 3)->refusal, ERR_STALE_BOOT);
            fleet_run(&cl, 100);
        }
        fleet_node_swap_disk(fleet_node(&cl, 3)); /* the newest disk: node 2 must not hold the copy against it */
        fleet_start(&cl, 3);
        assert_third_is_accepted(&cl);
        fleet_close(&cl);
    }
}

static void a_peer_that_returns_later_still_stops_a_snapshot(void **state)
{
    struct fleet cl;

    restore_snapshot_that_only_the_first_knows(&cl, 53, 1);
    cl.sim->oracles_off = FLEET_ORACLE_HISTORY; /* the snapshot takes part until node 1 is back */
    fleet_kill(&cl, 1, SIM_END_POWER);
    fleet_start(&cl, 3);
    fleet_run(&cl, 1000);
    assert_true(fleet_run_until(&cl, fleet_settled, NULL, LIMIT_MS)); /* a silent peer does not keep it waiting */
    fleet_start(&cl, 1);
    assert_true(fleet_run_until(&cl, third_is_refused, NULL, LIMIT_MS));
    assert_int_equal(fleet_node(&cl, 3)->refusal, ERR_STALE_BOOT);
    fleet_run(&cl, 3000);
    assert_int_equal(fleet_node(&cl, 1)->refusal, 0);
    assert_int_equal(fleet_node(&cl, 2)->refusal, 0);
    fleet_close(&cl);
}

static void run_third_alone(struct fleet *cl, unsigned starts)
{
    sim_net_partition(cl->world, 1u << 2);
    for (unsigned i = 0; i < starts; i++) {
        fleet_start(cl, 3);
        fleet_run(cl, 1500);
        assert_int_equal(fleet_node(cl, 3)->refusal, 0);
        fleet_kill(cl, 3, SIM_END_POWER);
    }
    sim_net_heal(cl->world);
}

static void assert_third_is_refused(struct fleet *cl)
{
    fleet_start(cl, 3);
    assert_true(fleet_run_until(cl, third_is_refused_and_heard_nothing, NULL, LIMIT_MS));
    assert_int_equal(fleet_node(cl, 3)->refusal, ERR_STALE_BOOT);
    fleet_run(cl, 100);
}

static void a_snapshot_does_not_overtake_the_original_by_starting_alone(void **state)
{
    struct fleet cl;

    restore_snapshot_that_only_the_first_knows(&cl, 56, 2);
    run_third_alone(&cl, 40);
    assert_third_is_refused(&cl);
    fleet_node_swap_disk(fleet_node(&cl, 3)); /* the newest disk */
    fleet_start(&cl, 3);
    assert_third_is_accepted(&cl);
    fleet_close(&cl);
}

static void a_snapshot_does_not_overtake_the_original_by_getting_more_shards(void **state)
{
    struct fleet cl;

    restore_snapshot_that_only_the_first_knows(&cl, 61, 2);
    run_third_alone(&cl, 40);
    fleet_node(&cl, 3)->shards = 3;
    assert_third_is_refused(&cl);
    fleet_node_swap_disk(fleet_node(&cl, 3)); /* the newest disk */
    fleet_start(&cl, 3);
    assert_third_is_accepted(&cl);
    fleet_close(&cl);
}

static void a_backup_does_not_overtake_the_original_by_starting_alone(void **state)
{
    struct fleet cl;

    fleet_form(&cl, 57, 3);
    fleet_kill(&cl, 3, SIM_END_POWER);
    sim_node_copy_disk(fleet_node(&cl, 3)->machine);
    fleet_start(&cl, 3);
    fleet_run(&cl, 3000);
    fleet_kill(&cl, 3, SIM_END_POWER);
    fleet_node_swap_disk(fleet_node(&cl, 3));
    run_third_alone(&cl, 40);
    assert_third_is_refused(&cl);
    fleet_close(&cl);
}

static void a_refused_copy_stays_refused_while_that_peer_is_down(void **state)
{
    struct fleet cl;

    restore_snapshot_that_only_the_first_knows(&cl, 58, 1);
    fleet_start(&cl, 3);
    assert_true(fleet_run_until(&cl, third_is_refused, NULL, LIMIT_MS));
    fleet_kill(&cl, 3, SIM_END_POWER); /* cairnd exits without closing the node */
    fleet_kill(&cl, 1, SIM_END_POWER);
    assert_third_is_refused(&cl);
    assert_third_is_refused(&cl);
    fleet_close(&cl);
}

static void the_newest_disk_is_accepted_after_any_number_of_starts_that_a_peer_has_missed(void **state)
{
    struct fleet cl;

    fleet_form(&cl, 59, 3);
    for (unsigned missed = START_HISTORY_MAX - 1; missed <= START_HISTORY_MAX + 1; missed++) {
        fleet_kill(&cl, 3, SIM_END_POWER);
        run_third_alone(&cl, START_HISTORY_MAX + 1);
        fleet_kill(&cl, 1, SIM_END_POWER);
        for (unsigned i = 0; i < missed; i++) {
            fleet_start(&cl, 3);
            fleet_run(&cl, 1500);
            fleet_kill(&cl, 3, SIM_END_POWER);
        }
        fleet_start(&cl, 1);
        fleet_start(&cl, 3);
        assert_third_is_accepted(&cl);
    }
    fleet_close(&cl);
}

/* As an older program does when it writes the identity. */
static void drop_history(struct env *env, void *data)
{
    struct identity id = ((struct cluster *)data)->id;

    assert_int_equal(identity_write_history(&id, &(struct start_history){0}), 0);
}

static void a_node_that_has_lost_its_history_in_a_downgrade_is_accepted(void **state)
{
    struct fleet cl;

    fleet_form(&cl, 60, 3);
    fleet_run(&cl, 2000);
    (void)sim_node_call(fleet_node(&cl, 3)->machine, drop_history, third(&cl));
    fleet_kill(&cl, 3, SIM_END_POWER);
    run_third_alone(&cl, 1);
    fleet_start(&cl, 3);
    assert_third_is_accepted(&cl);
    fleet_close(&cl);
}

/* A virtual machine that is resumed with its memory has the same start, but tells less progress than before. */
static void a_running_node_whose_log_goes_back_is_stopped(void **state)
{
    struct fleet cl;

    fleet_form(&cl, 54, 3);
    fleet_run(&cl, 2000);
    shard_wal(shards_at(third(&cl)->shards, 0))->proven_flush -= 2;
    assert_true(fleet_run_until(&cl, third_is_refused, NULL, LIMIT_MS));
    assert_int_equal(fleet_node(&cl, 3)->refusal, ERR_STALE_BOOT);
    fleet_close(&cl);
}

/* Damage to the last flush looks like a torn write, and the flush is dropped. Damage to the one before it is repaired. */
static void damage_at_the_end_of_the_log_stops_nobody(void **state)
{
    struct fleet cl;

    fleet_form(&cl, 55, 3);
    for (unsigned round = 0; round < 4; round++) {
        const struct wal *wal = shard_wal(shards_at(third(&cl)->shards, 0));
        char path[ENV_PATH_MAX];
        uint64_t at;

        create_topic(&cl, 3);
        fleet_run(&cl, 3000);
        wal_path(wal, "wal", wal->current->sequence, path);
        at = wal->flush.offset - (round % 2) * WAL_BLOCK_SIZE + 8;
        fleet_kill(&cl, 3, SIM_END_POWER);
        assert_true(fleet_node_flip_bit(fleet_node(&cl, 3), path, at, 1));
        fleet_start(&cl, 3);
        assert_third_is_accepted(&cl);
    }
    fleet_close(&cl);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_old_copy_is_refused_also_after_all_others_have_restarted),
        cmocka_unit_test(the_newest_disk_is_taken_back_however_often_all_restart),
        cmocka_unit_test(a_damaged_file_does_not_keep_a_node_from_starting),
        cmocka_unit_test(one_slow_peer_stops_a_snapshot_before_it_votes),
        cmocka_unit_test(a_peer_that_returns_later_still_stops_a_snapshot),
        cmocka_unit_test(a_snapshot_does_not_overtake_the_original_by_starting_alone),
        cmocka_unit_test(a_snapshot_does_not_overtake_the_original_by_getting_more_shards),
        cmocka_unit_test(a_backup_does_not_overtake_the_original_by_starting_alone),
        cmocka_unit_test(a_refused_copy_stays_refused_while_that_peer_is_down),
        cmocka_unit_test(the_newest_disk_is_accepted_after_any_number_of_starts_that_a_peer_has_missed),
        cmocka_unit_test(a_node_that_has_lost_its_history_in_a_downgrade_is_accepted),
        cmocka_unit_test(a_running_node_whose_log_goes_back_is_stopped),
        cmocka_unit_test(damage_at_the_end_of_the_log_stops_nobody),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
