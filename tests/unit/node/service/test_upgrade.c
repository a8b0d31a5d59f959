/* An older cluster reaches the oldest supported version by itself, loses no record by that, and does nothing before. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "node/cluster/cluster.h"
#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/topic_config.h"
#include "proto/native/cluster.pb-c.h"
#include "tests/unit/node/fixture/access_calls.h"

#define OLD_VERSION 2
#define NODES 3
#define DAY_MS (INT64_C(24) * 3600 * 1000)
#define SETTLE_MS 5000 /* less than the wait for an absent node */
#define LONG_MS 30000

static struct door d;

static const struct metadata_fsm *metadata(void)
{
    return cluster_metadata(node_cluster(d.nodes[0].node));
}

static uint32_t version(void)
{
    return metadata_fsm_version(metadata());
}

static bool serves(unsigned id)
{
    return cluster_is_current(node_cluster(d.nodes[id - 1].node));
}

static void open_cluster(uint32_t version_max, bool has_late_founder)
{
    door_defaults(&d);
    d.version_max = version_max;
    d.late_founder = has_late_founder;
    door_open(&d, NODES);
    door_run(&d, SETTLE_MS);
}

static int close_cluster(void **state)
{
    door_close(&d);
    return 0;
}

/* Stops all nodes, and starts the first @nodes with this program. */
static void upgrade(unsigned nodes)
{
    for (unsigned id = 1; id <= NODES; id++) {
        if (d.nodes[id - 1].node != NULL) {
            door_kill(&d, id);
        }
    }
    door_run(&d, 100);
    d.version_max = 0;
    for (unsigned id = 1; id <= nodes; id++) {
        door_start(&d, id);
    }
    door_run(&d, SETTLE_MS);
}

static void set_config(const char *topic, const char *key, const char *value)
{
    Cairn__Native__AlterTopicRequest m = CAIRN__NATIVE__ALTER_TOPIC_REQUEST__INIT;
    Cairn__Native__KeyValue config = CAIRN__NATIVE__KEY_VALUE__INIT;
    Cairn__Native__KeyValue *configs[] = {&config};

    config.key = (char *)(uintptr_t)key;
    config.value = (char *)(uintptr_t)value;
    m.name = (char *)(uintptr_t)topic;
    m.configs = configs;
    m.n_configs = 1;
    m.confirmed = true;
    assert_int_equal(access_call(door_connect(&d, 1), CALL_ALTER_TOPIC, &m.base), 0);
}

/* Creates a topic with a partition for each node, and writes @records records of this age to each. */
static struct uuid fill(const char *name, uint32_t replicas, unsigned records, int64_t age_ms)
{
    struct uuid id;
    uint8_t batch[400];

    assert_int_equal(door_create_topic(&d, name, NODES, replicas, &id), 0);
    for (uint32_t partition = 0; partition < NODES; partition++) {
        struct door_conn *c = door_connect(&d, door_leader(&d, &id, partition));
        size_t size = door_batch(batch, sizeof batch, -1, 0, 0, 100, sim_world_wall_ms(d.world) - age_ms);

        for (unsigned i = 0; i < records; i++) {
            uint32_t correlation = door_send_produce(c, &id, partition, batch, size, 10000);
            assert_int_equal(door_wait_produce(c, correlation, 20000, NULL), 0);
        }
    }
    return id;
}

static int64_t log_start(const struct uuid *topic)
{
    int64_t offset;

    assert_int_equal(door_list_offset(door_connect(&d, door_leader(&d, topic, 0)), topic, 0, -2, &offset), 0);
    return offset;
}

static const char *config(const struct uuid *topic, const char *key)
{
    return metadata_topic_config(metadata_fsm_topic(metadata(), topic), key);
}

/* The last node calls the others, as it does while it runs release 0.7.0. */
static void call_as_old_release(void)
{
    Cairn__Cluster__PeerHello hello = CAIRN__CLUSTER__PEER_HELLO__INIT;
    struct uuid disk_id = metadata_fsm_node(metadata(), NODES)->disk_id;
    char release[] = "0.7.0";

    hello.protocol_min = 1;
    hello.protocol_max = 1;
    hello.node = NODES;
    hello.disk_id = (ProtobufCBinaryData){.len = sizeof disk_id.bytes, .data = disk_id.bytes};
    hello.node_version = release;
    for (unsigned id = 1; id < NODES; id++) {
        struct door_conn *c = door_connect_peer(&d, id);

        door_send(c, CALL_PEER_HELLO, &hello.base, NULL, 0);
        door_run(&d, 100);
        door_disconnect(c);
    }
}

static void a_cluster_of_each_version_is_raised(void **state)
{
    for (uint32_t old = OLD_VERSION; old < METADATA_OLDEST_VERSION; old++) {
        open_cluster(old, false);
        assert_int_equal(version(), old);
        upgrade(NODES);
        assert_int_equal(version(), METADATA_OLDEST_VERSION);
        for (unsigned id = 1; id <= NODES; id++) {
            assert_true(serves(id));
        }
        door_close(&d);
    }
}

static void topics_that_kept_all_records_go_on_keeping_them(void **state)
{
    open_cluster(OLD_VERSION, false);
    struct uuid old = fill("old", NODES, 4, 30 * DAY_MS);
    struct uuid large = fill("large", NODES, 4, 0);
    struct uuid table = fill("table", NODES, 4, 0);

    set_config("large", "retention.ms", "-1");
    set_config("large", "retention.bytes", "0");
    set_config("table", "cleanup.policy", "compact");
    upgrade(NODES);
    assert_int_equal(version(), METADATA_OLDEST_VERSION);
    door_run(&d, 2 * RETENTION_STAY_MS);
    assert_int_equal(log_start(&old), 0);
    assert_int_equal(log_start(&large), 0);
    assert_string_equal(config(&table, "cleanup.policy"), "delete");
    assert_string_equal(config(&table, "retention.ms"), "-1");

    set_config("old", "retention.ms", "60000");
    upgrade(NODES);
    door_run(&d, 2 * RETENTION_STAY_MS);
    assert_int_equal(log_start(&old), 4);
}

static void configs_that_were_in_force_stay(void **state)
{
    open_cluster(METADATA_OLDEST_VERSION - 1, false);
    struct uuid t = fill("t", NODES, 0, 0);

    set_config("t", "cleanup.policy", "compact,delete");
    upgrade(NODES);
    assert_int_equal(version(), METADATA_OLDEST_VERSION);
    assert_string_equal(config(&t, "cleanup.policy"), "compact,delete");
    assert_string_equal(config(&t, "retention.ms"), "604800000");
}

static void a_node_that_is_gone_blocks_nothing_and_can_return(void **state)
{
    open_cluster(METADATA_OLDEST_VERSION - 1, false);
    struct metadata_node before = *metadata_fsm_node(metadata(), NODES);

    upgrade(NODES - 1);
    assert_false(serves(1));
    door_run(&d, LONG_MS);
    assert_int_equal(version(), METADATA_OLDEST_VERSION);
    assert_true(serves(1));

    const struct metadata_node *after = metadata_fsm_node(metadata(), NODES);

    assert_string_equal(after->peer_address, before.peer_address);
    assert_int_equal(after->n_listeners, before.n_listeners);
    assert_int_equal(after->metadata_replica, before.metadata_replica);
    door_start(&d, NODES);
    door_run(&d, SETTLE_MS);
    assert_true(serves(NODES));
}

static void nothing_happens_while_an_old_release_runs(void **state)
{
    open_cluster(OLD_VERSION, false);
    fill("t", NODES, 1, 0);
    uint64_t revision = metadata_fsm_revision(metadata());

    upgrade(NODES - 1);
    access_send_config(door_connect_admin(&d, 1), "heal.enable", "false");
    /* By then the leader has tried to commit that the node is missing. */
    for (uint32_t ms = 0; ms < 10 * LONG_MS; ms += SETTLE_MS) {
        call_as_old_release();
        door_run(&d, SETTLE_MS);
    }
    assert_int_equal(metadata_fsm_revision(metadata()), revision);
    assert_int_equal(version(), OLD_VERSION);
    assert_false(serves(1));
    assert_false(serves(2));
    door_run(&d, LONG_MS);
    assert_int_equal(version(), METADATA_OLDEST_VERSION);
    assert_true(serves(1));
}

static void a_founder_that_never_registered_costs_no_records(void **state)
{
    struct uuid t;

    open_cluster(OLD_VERSION, true);
    assert_false(metadata_fsm_node(metadata(), NODES)->told);
    assert_int_equal(door_create_topic(&d, "t", 1, 1, &t), 0);
    upgrade(NODES);
    assert_int_equal(version(), METADATA_OLDEST_VERSION);
    assert_string_equal(config(&t, "retention.ms"), "-1");
}

static void a_new_cluster_gets_its_version_without_a_founder_that_never_registers(void **state)
{
    open_cluster(0, true);
    assert_true(serves(1));
    assert_in_range(version(), METADATA_OLDEST_VERSION, METADATA_COMMAND_VERSION);
    door_run(&d, LONG_MS);
    assert_false(metadata_fsm_node(metadata(), NODES)->told);
    assert_int_equal(version(), METADATA_COMMAND_VERSION);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cluster_of_each_version_is_raised),
        cmocka_unit_test_teardown(topics_that_kept_all_records_go_on_keeping_them, close_cluster),
        cmocka_unit_test_teardown(configs_that_were_in_force_stay, close_cluster),
        cmocka_unit_test_teardown(a_node_that_is_gone_blocks_nothing_and_can_return, close_cluster),
        cmocka_unit_test_teardown(nothing_happens_while_an_old_release_runs, close_cluster),
        cmocka_unit_test_teardown(a_founder_that_never_registered_costs_no_records, close_cluster),
        cmocka_unit_test_teardown(a_new_cluster_gets_its_version_without_a_founder_that_never_registers, close_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
