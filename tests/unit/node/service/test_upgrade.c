/* Finalizing an upgrade deletes no records without consent, and does not happen by itself. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "node/cluster/cluster.h"
#include "node/fsm/cluster_features.h"
#include "proto/native/merge.h"
#include "proto/native/restore.pb-c.h"
#include "tests/unit/node/fixture/access_calls.h"

#define OLD_VERSION 2
#define NODES 3
#define DAY_MS (INT64_C(24) * 3600 * 1000)
#define SETTLE_MS 10000

static struct door d;

static uint32_t version(void)
{
    return metadata_fsm_version(cluster_metadata(node_cluster(d.nodes[0].node)));
}

static int open_old_cluster(void **state)
{
    door_defaults(&d);
    d.version_max = OLD_VERSION;
    door_open(&d, NODES);
    return 0;
}

static int close_cluster(void **state)
{
    door_close(&d);
    return 0;
}

static void restart_with(uint32_t version_max, unsigned nodes)
{
    d.version_max = version_max;
    for (unsigned id = 1; id <= nodes; id++) {
        door_kill(&d, id);
        door_run(&d, 100);
        door_start(&d, id);
        door_run(&d, SETTLE_MS);
    }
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

static int finalize(bool allow_deletion)
{
    Cairn__Native__UpgradeClusterRequest m = CAIRN__NATIVE__UPGRADE_CLUSTER_REQUEST__INIT;

    m.finalize = true;
    m.allow_deletion = allow_deletion;
    return access_call(door_connect(&d, 1), CALL_UPGRADE_CLUSTER, &m.base);
}

static void expect_preview(const char *topic, uint64_t expired, uint64_t compactable, uint32_t unknown)
{
    Cairn__Native__UpgradeClusterRequest m = CAIRN__NATIVE__UPGRADE_CLUSTER_REQUEST__INIT;
    Cairn__Native__UpgradeClusterResponse *preview;
    struct door_conn *c = door_connect(&d, 1);
    struct door_answer *a;
    unsigned found = 0;

    m.preview = true;
    a = door_wait(c, door_send(c, CALL_UPGRADE_CLUSTER, &m.base, NULL, 0), 60000);
    assert_int_equal(a->header.status, 0);
    preview = cairn__native__upgrade_cluster_response__unpack(NULL, a->header.message_length, a->message);
    for (size_t i = 0; i < preview->n_topics; i++) {
        if (strcmp(preview->topics[i]->topic, topic) == 0) {
            assert_int_equal(preview->topics[i]->expired_records, expired);
            assert_int_equal(preview->topics[i]->compactable_records, compactable);
            assert_int_equal(preview->topics[i]->unknown_partitions, unknown);
            found++;
        }
    }
    assert_int_equal(found, 1);
    message_free(preview);
    door_answer_free(a);
}

static void deleting_old_records_needs_consent(void **state)
{
    struct uuid old = fill("old", NODES, 4, 30 * DAY_MS);

    fill("almost", NODES, 1, 7 * DAY_MS - DAY_MS / 2);
    fill("new", NODES, 1, 0);
    restart_with(0, NODES);
    expect_preview("old", 12, 0, 0);
    expect_preview("almost", 3, 0, 0);
    expect_preview("new", 0, 0, 0);
    assert_int_equal(finalize(false), ERR_REFUSED);
    assert_int_equal(version(), OLD_VERSION);
    assert_int_equal(finalize(true), 0);
    assert_int_equal(version(), METADATA_COMMAND_VERSION);
    door_run(&d, 2 * RETENTION_STAY_MS);
    assert_int_equal(log_start(&old), 4);
}

static void size_limits_and_compaction_need_consent(void **state)
{
    fill("t", NODES, 4, 0);
    restart_with(0, NODES);
    set_config("t", "retention.bytes", "0");
    expect_preview("t", 12, 0, 0);
    assert_int_equal(finalize(false), ERR_REFUSED);
    set_config("t", "cleanup.policy", "compact");
    expect_preview("t", 0, 12, 0);
    assert_int_equal(finalize(false), ERR_REFUSED);
    assert_int_equal(version(), OLD_VERSION);
}

static void with_nothing_to_lose_no_consent_is_needed(void **state)
{
    struct uuid kept = fill("kept", NODES, 4, 30 * DAY_MS);

    fill("new", NODES, 1, 0);
    fill("empty", NODES, 0, 0);
    restart_with(0, NODES);
    set_config("kept", "retention.ms", "-1");
    set_config("empty", "cleanup.policy", "compact");
    assert_int_equal(finalize(false), 0);
    assert_int_equal(version(), METADATA_COMMAND_VERSION);
    door_run(&d, 2 * RETENTION_STAY_MS);
    assert_int_equal(log_start(&kept), 0);
}

static void partitions_that_cannot_be_counted_need_consent(void **state)
{
    fill("t", 1, 1, 0);
    restart_with(7, NODES);
    restart_with(0, NODES - 1);
    expect_preview("t", 0, 0, NODES); /* the last node does not know the question */
    assert_int_equal(finalize(false), ERR_LEADER_NOT_READY);
    restart_with(0, NODES);
    door_kill(&d, NODES);
    door_run(&d, SETTLE_MS);
    expect_preview("t", 0, 0, 1);
    assert_int_equal(finalize(false), ERR_LEADER_NOT_READY);
    assert_int_equal(version(), OLD_VERSION);
}

static void a_founder_that_registers_after_the_upgrade_does_not_finalize_it(void **state)
{
    const struct metadata_fsm *m;

    door_defaults(&d);
    d.version_max = OLD_VERSION;
    d.late_founder = true;
    door_open(&d, NODES);
    door_run(&d, SETTLE_MS);
    restart_with(0, NODES - 1);
    m = cluster_metadata(node_cluster(d.nodes[0].node));
    assert_false(metadata_fsm_node(m, NODES)->told);
    door_start(&d, NODES);
    door_run(&d, 60 * SETTLE_MS);
    assert_int_equal(metadata_fsm_version_possible(m), METADATA_COMMAND_VERSION);
    assert_int_equal(version(), OLD_VERSION);
}

static void new_bucket_settings_wait_for_the_upgrade(void **state)
{
    static const char *const configs[][2] = {{"bucket.endpoint", "http://{bucket}.host"},
                                             {"bucket.storage.class", "STANDARD_IA"},
                                             {"bucket.sse", "aws:kms"},
                                             {"bucket.sse.kms.key.id", "key"},
                                             {"bucket.url", "az://container"}};
    Cairn__Native__RestoreRequest restore = CAIRN__NATIVE__RESTORE_REQUEST__INIT;

    door_defaults(&d);
    d.version_max = BUCKET_STORES_VERSION - 1;
    door_open(&d, NODES);
    struct door_conn *c = door_connect_admin(&d, 1);
    for (size_t i = 0; i < sizeof configs / sizeof configs[0]; i++) {
        assert_int_equal(access_wait(c, access_send_config(c, configs[i][0], configs[i][1])), ERR_VERSION);
    }
    assert_int_equal(access_wait(c, access_send_config(c, "bucket.endpoint", "http://host")), 0);
    restore.action = CAIRN__NATIVE__RESTORE_ACTION__RESTORE_PLAN;
    restore.request_id = 1;
    restore.url = (char *)(uintptr_t)"az://container";
    assert_int_equal(access_call(c, CALL_RESTORE, &restore.base), ERR_VERSION);
}

static void a_new_cluster_gets_its_version_without_a_founder_that_never_registers(void **state)
{
    Cairn__Native__ConsumerHeartbeatRequest beat = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;
    Cairn__Native__FindCoordinatorRequest find = CAIRN__NATIVE__FIND_COORDINATOR_REQUEST__INIT;

    door_defaults(&d);
    d.late_founder = true;
    door_open(&d, NODES);
    door_run(&d, 2000);
    beat.group = beat.member = (char *)(uintptr_t)"g";
    find.groups = &beat.group;
    find.n_groups = 1;
    assert_int_equal(access_call(door_connect(&d, 1), CALL_FIND_COORDINATOR, &find.base), 0);
    /* Meanwhile, members of the new group protocol are told to retry. */
    assert_int_equal(access_call(door_connect(&d, 1), CALL_CONSUMER_HEARTBEAT, &beat.base), ERR_NOT_COORDINATOR);
    assert_true(version() < METADATA_COMMAND_VERSION);
    door_run(&d, SETTLE_MS);
    assert_int_equal(version(), METADATA_COMMAND_VERSION);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(deleting_old_records_needs_consent, open_old_cluster, close_cluster),
        cmocka_unit_test_setup_teardown(size_limits_and_compaction_need_consent, open_old_cluster, close_cluster),
        cmocka_unit_test_setup_teardown(with_nothing_to_lose_no_consent_is_needed, open_old_cluster, close_cluster),
        cmocka_unit_test_setup_teardown(partitions_that_cannot_be_counted_need_consent, open_old_cluster,
                                        close_cluster),
        cmocka_unit_test_teardown(a_founder_that_registers_after_the_upgrade_does_not_finalize_it, close_cluster),
        cmocka_unit_test_teardown(new_bucket_settings_wait_for_the_upgrade, close_cluster),
        cmocka_unit_test_teardown(a_new_cluster_gets_its_version_without_a_founder_that_never_registers, close_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
