/* A change of configs that nobody has confirmed deletes nothing for a while (I19). sim_retention.c has the random
 * histories of retention.ms. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/shard/partition/partition.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define DELAY_MS 40000
#define AFTER_DELAY_MS (DELAY_MS + DELAY_MS / 8)
#define RECORDS 10

static int open_cluster(unsigned nodes, uint64_t log_max_bytes)
{
    door_defaults(&d);
    d.retention_check_ms = DELAY_MS;
    d.log_max_bytes = log_max_bytes != 0 ? log_max_bytes : d.log_max_bytes;
    door_open(&d, nodes);
    assert_int_equal(door_create_topic(&d, "t", 1, nodes, &topic), 0);
    admin = door_connect_admin(&d, 1);
    write_records(&topic, 0, RECORDS);
    door_run(&d, 1000);
    return 0;
}

static int setup_three_nodes(void **state)
{
    return open_cluster(3, 0);
}

static int setup_one_node(void **state)
{
    return open_cluster(1, 0);
}

static int setup_small_log(void **state)
{
    return open_cluster(1, 8 << 20);
}

static int alter_topic_unconfirmed(const char *name, const char *key, const char *value)
{
    Cairn__Native__AlterTopicRequest m = CAIRN__NATIVE__ALTER_TOPIC_REQUEST__INIT;
    Cairn__Native__KeyValue config = CAIRN__NATIVE__KEY_VALUE__INIT;

    config.key = TEXT(key);
    config.value = TEXT(value);
    m.name = TEXT(name);
    m.configs = &(Cairn__Native__KeyValue *){&config};
    m.n_configs = 1;
    return access_call(admin, CALL_ALTER_TOPIC, &m.base);
}

static int alter_unconfirmed(const char *key, const char *value)
{
    return alter_topic_unconfirmed("t", key, value);
}

static const struct partition_fsm *state_after(uint64_t ms)
{
    door_run(&d, ms);
    return partition_state(leader_partition(&topic));
}

static int64_t log_start_after(uint64_t ms)
{
    return partition_fsm_log_start(state_after(ms));
}

static bool announces(const char *what)
{
    return has_finding("deletion_pending", what, "change the config back");
}

static void a_typo_is_announced_and_can_be_corrected(void **state)
{
    assert_int_equal(alter_unconfirmed("retention.ms", "7"), 0);
    assert_non_null(strstr(d.config_line, "topic=t config=retention.ms old=604800000(default) new=7"));
    assert_int_equal(log_start_after(DELAY_MS - 5000), 0);
    assert_true(announces("delete up to 10 records of topic \"t\""));
    assert_int_equal(alter_unconfirmed("retention.ms", ""), 0);
    assert_non_null(strstr(d.config_line, "topic=t config=retention.ms old=7 new=(default)"));
    assert_int_equal(log_start_after(1000), 0);
    assert_false(announces(""));
    assert_int_equal(log_start_after(AFTER_DELAY_MS), 0);
}

static void a_new_leader_keeps_the_delay(void **state)
{
    unsigned leader = door_leader(&d, &topic, 0);

    assert_int_equal(alter_unconfirmed("retention.bytes", "0"), 0);
    door_kill(&d, leader);
    door_run(&d, 5000);
    door_start(&d, leader);
    assert_int_equal(log_start_after(DELAY_MS - 15000), 0);
    assert_int_equal(log_start_after(15000), RECORDS);
    assert_false(announces(""));
}

static void a_confirmation_is_only_for_its_own_change(void **state)
{
    assert_int_equal(alter_unconfirmed("retention.ms", "7"), 0);
    set_topic_config("t", "retention.bytes", "1000000");
    set_config("log.retention.ms", "86400000");
    assert_int_equal(log_start_after(1000), 0);
    set_topic_config("t", "retention.ms", "7");
    assert_int_equal(log_start_after(0), RECORDS);
}

static void unread_retries_wait_too(void **state)
{
    struct uuid retry;

    assert_int_equal(door_create_topic(&d, "g.retry", 1, 1, &retry), 0);
    write_records(&retry, 0, RECORDS);
    set_topic_config("g.retry", "errors.deadletterqueue.group.enable", "true");
    set_topic_config("g.retry", "retention.ms", "1");
    assert_int_equal(alter_topic_unconfirmed("g.retry", "retention.hold.unfinished", "false"), 0);
    door_run(&d, DELAY_MS - 5000);
    assert_int_equal(partition_fsm_log_start(partition_state(leader_partition(&retry))), 0);
    door_run(&d, 10000);
    assert_int_equal(partition_fsm_log_start(partition_state(leader_partition(&retry))), RECORDS);
}

static void compaction_waits_too(void **state)
{
    write_records(&topic, 0, RECORDS);
    set_topic_config("t", "segment.ms", "1");
    assert_int_equal(alter_unconfirmed("cleanup.policy", "compact"), 0);
    assert_int_equal(partition_fsm_marks(state_after(DELAY_MS - 5000))->end, 0);
    assert_true(announces("let compaction remove"));
    assert_int_equal(partition_fsm_marks(state_after(10000))->end, 2 * RECORDS);
}

static void a_group_that_loses_its_hold_keeps_it_meanwhile(void **state)
{
    set_topic_config("t", "retention.hold.groups", "a");
    set_topic_config("t", "retention.ms", "1");
    assert_int_equal(alter_unconfirmed("retention.hold.groups", "b,a"), 0);
    assert_int_equal(log_start_after(1000), 0);
    assert_false(announces(""));
    assert_int_equal(alter_unconfirmed("retention.hold.groups", ""), 0);
    assert_int_equal(log_start_after(DELAY_MS - 5000), 0);
    assert_true(announces("10 records"));
    assert_int_equal(log_start_after(10000), RECORDS);
}

static void a_change_to_kafkas_ages_waits_too(void **state)
{
    uint8_t batch[400];
    struct door_conn *c = door_connect(&d, 1);

    set_topic_config("t", "retention.ms", "1"); /* empties the topic */
    set_topic_config("t", "retention.ms", "");
    size_t size = door_batch(batch, sizeof batch, -1, -1, -1, 100, 1000);
    assert_int_equal(door_wait_produce(c, door_send_produce(c, &topic, 0, batch, size, 5000), 5000, NULL), 0);
    assert_int_equal(log_start_after(RETENTION_STAY_MS + AFTER_DELAY_MS), RECORDS);
    assert_int_equal(alter_unconfirmed("retention.by.timestamp", "true"), 0);
    assert_int_equal(log_start_after(DELAY_MS - 5000), RECORDS);
    assert_int_equal(log_start_after(10000), RECORDS + 1);
}

/* I8 */
static void a_full_log_does_not_wait(void **state)
{
    struct door_conn *c = door_connect(&d, 1);
    int error = 0;

    for (int i = 0; i < 1000 && error == 0; i++) {
        error = door_produce(c, &topic, 0, 50000);
    }
    assert_int_equal(error, ERR_NO_SPACE);
    assert_int_equal(alter_unconfirmed("retention.bytes", "100000"), 0);
    assert_true(log_start_after(1000) > RECORDS);
}

static void protection_refuses_such_changes(void **state)
{
    set_topic_config("t", "deletion.protection", "true");
    assert_int_equal(alter_unconfirmed("retention.ms", "7"), ERR_REFUSED);
    assert_int_equal(alter_unconfirmed("retention.bytes", "1000"), ERR_REFUSED);
    assert_int_equal(alter_unconfirmed("retention.by.timestamp", "true"), ERR_REFUSED);
    assert_int_equal(alter_unconfirmed("cleanup.policy", "compact"), ERR_REFUSED);
    assert_int_equal(try_config("log.retention.ms", "7"), ERR_REFUSED);
    assert_int_equal(alter_unconfirmed("retention.ms", "-1"), 0);
    assert_int_equal(alter_unconfirmed("retention.ms", ""), ERR_REFUSED);
    assert_int_equal(try_config("log.retention.ms", "7"), 0);
    assert_non_null(strstr(d.config_line, "config=log.retention.ms old=604800000(default) new=7"));
    assert_int_equal(log_start_after(AFTER_DELAY_MS), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_typo_is_announced_and_can_be_corrected, setup_three_nodes, teardown),
        cmocka_unit_test_setup_teardown(a_new_leader_keeps_the_delay, setup_three_nodes, teardown),
        cmocka_unit_test_setup_teardown(a_confirmation_is_only_for_its_own_change, setup_one_node, teardown),
        cmocka_unit_test_setup_teardown(compaction_waits_too, setup_one_node, teardown),
        cmocka_unit_test_setup_teardown(unread_retries_wait_too, setup_one_node, teardown),
        cmocka_unit_test_setup_teardown(a_group_that_loses_its_hold_keeps_it_meanwhile, setup_one_node, teardown),
        cmocka_unit_test_setup_teardown(a_change_to_kafkas_ages_waits_too, setup_one_node, teardown),
        cmocka_unit_test_setup_teardown(a_full_log_does_not_wait, setup_small_log, teardown),
        cmocka_unit_test_setup_teardown(protection_refuses_such_changes, setup_one_node, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
