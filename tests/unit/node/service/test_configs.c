/* What configs allow, and from when on. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>

#include "node/service/queue/service_queue.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/record/record_batch.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/queue_calls.h"

static int alter_topic(const char *name, const char *key, const char *value)
{
    Cairn__Native__AlterTopicRequest m = CAIRN__NATIVE__ALTER_TOPIC_REQUEST__INIT;
    Cairn__Native__KeyValue config = CAIRN__NATIVE__KEY_VALUE__INIT;
    Cairn__Native__KeyValue *configs = &config;

    config.key = TEXT(key);
    config.value = TEXT(value);
    m.name = TEXT(name);
    m.configs = &configs;
    m.n_configs = 1;
    return access_call(admin, CALL_ALTER_TOPIC, &m.base);
}

/* One record for "t". A batch of more than 16 MiB cannot be built, so the @extra bytes only follow it. */
static int produce(size_t value_bytes, size_t extra, int64_t time_ms)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
    uint8_t *batch = calloc(1, RECORD_BATCH_SIZE_MAX + extra);

    assert_non_null(batch);
    size_t size = door_batch(batch, RECORD_BATCH_SIZE_MAX, -1, 0, 0, value_bytes, time_ms);
    int error = door_wait_produce(c, door_send_produce(c, &topic, 0, batch, size + extra, 20000), 30000, NULL);
    door_disconnect(c);
    free(batch);
    return error;
}

static void open_node(void)
{
    door_defaults(&d);
    d.log_max_bytes = 1U << 30;
    door_open(&d, 1);
    admin = door_connect(&d, 1);
    assert_int_equal(door_create_topic(&d, "t", 1, 1, &topic), 0);
}

static void batches_stay_below_16_mib_whatever_is_configured(void **state)
{
    open_node();
    assert_int_equal(produce(100, RECORD_BATCH_SIZE_MAX, 1000), ERR_BATCH_TOO_BIG);
    assert_false(has_finding("large_batches_refused", "", "")); /* Kafka would have refused it too */
    set_config("message.max.bytes", "2147483647");
    assert_int_equal(alter_topic("t", "max.message.bytes", "20971520"), 0);
    assert_int_equal(produce(RECORD_BATCH_SIZE_MAX - 200, 0, 1000), 0);
    assert_int_equal(produce(RECORD_BATCH_SIZE_MAX - 200, 200, 1000), ERR_BATCH_TOO_BIG);
    assert_true(has_finding("large_batches_refused", "Topic \"t\"", "16 MiB"));
}

static void assert_in_force(const struct uuid *id, uint32_t message_max_bytes, bool committed)
{
    for (unsigned n = 0; n < d.n; n++) {
        struct shards *shards = cluster_shards(node_cluster(d.nodes[n].node));
        struct service *s = node_service(d.nodes[n].node);
        const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), id);
        for (uint32_t i = 0; i < t->n_partitions; i++) {
            uint64_t group = t->partitions[i].group;
            struct partition *p = partition_find(shards_of_group(shards, group), group);
            assert_int_equal(partition_message_max_bytes(p), message_max_bytes);
        }
        assert_non_null(service_queue_book(s));
        assert_int_equal(service_queue_rules(s, "g")->committed, committed);
    }
}

static void a_config_is_in_force_everywhere_when_its_change_returns(void **state)
{
    struct uuid id;

    door_defaults(&d);
    d.shards = 2;
    door_open(&d, 3);
    admin = door_connect(&d, 1);
    assert_int_equal(door_create_topic(&d, "wide", 200, 3, &id), 0);
    door_run(&d, 2000);
    set_config("group.g.share.isolation.level", "read_committed");
    assert_in_force(&id, 1048588, true);
    set_config("group.g.share.isolation.level", "read_uncommitted");
    assert_in_force(&id, 1048588, false);
    set_config("message.max.bytes", "3000");
    assert_in_force(&id, 3000, false);
    assert_int_equal(alter_topic("wide", "max.message.bytes", "2000"), 0);
    assert_in_force(&id, 2000, false);

    door_kill(&d, 3);
    door_run(&d, 3000);
    int64_t before_ms = sim_world_wall_ms(d.world);
    assert_int_equal(alter_topic("wide", "max.message.bytes", "4000"), 0);
    assert_in_range(sim_world_wall_ms(d.world) - before_ms, 0, 200);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(batches_stay_below_16_mib_whatever_is_configured, teardown),
        cmocka_unit_test_teardown(a_config_is_in_force_everywhere_when_its_change_returns, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
