/* What must not grow with a node's data or its clients: the writes of an erasure, and the state of producers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/cluster/cluster.h"
#include "node/fsm/metadata/metadata_erasure.h"
#include "node/shard/partition/producer_memory.h"
#include "node/shard/shard_internal.h"
#include "raft/wal/wal.h"
#include "raft/wal/wal_stats.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define LIMIT_MS 60000
#define PARTITIONS 12
#define BATCH_BYTES 60000
#define PRODUCERS_MAX 10

static struct shards *shards_of(unsigned id)
{
    return cluster_shards(node_cluster(d.nodes[id - 1].node));
}

static struct wal_stats log_stats(void)
{
    struct wal_stats stats;

    wal_stats(shard_wal(shards_at(shards_of(1), 0)), &stats);
    return stats;
}

static bool is_erased(void)
{
    const struct metadata_erasure *e = metadata_fsm_erasure(cluster_metadata(node_cluster(d.nodes[0].node)));

    return e->disks.id > e->keys_index && e->disks.id == e->newest.id && e->wanted_ms == 0;
}

static void write_to_all(const struct uuid *id, uint32_t partitions, size_t bytes)
{
    for (uint32_t i = 0; i < partitions; i++) {
        assert_int_equal(door_produce(admin, id, i, bytes), 0);
    }
}

static void erasing_a_record_writes_the_data_about_once(void **state)
{
    struct uuid other;

    door_defaults(&d);
    d.shards = 1;
    d.log_file_bytes = 512 << 10;
    door_open(&d, 1);
    assert_int_equal(door_create_topic(&d, "t", PARTITIONS, 1, &topic), 0);
    assert_int_equal(door_create_topic(&d, "other", 2, 1, &other), 0);
    admin = door_connect_admin(&d, 1);
    for (int i = 0; i < 25; i++) {
        write_to_all(&topic, PARTITIONS, BATCH_BYTES);
        write_to_all(&other, 2, BATCH_BYTES);
    }
    /* The second time, the partitions have extracts, and producers go on writing. */
    for (int is_busy = 0; is_busy < 2; is_busy++) {
        write_records(&topic, 0, 1);
        struct wal_stats before = log_stats();
        erase_key("0");
        for (int s = 0; s < 60 && !is_erased(); s++) {
            write_to_all(&topic, is_busy ? PARTITIONS : 0, 10);
            door_run(&d, 1000);
        }
        assert_true(is_erased());
        uint64_t percent = (log_stats().flush_bytes - before.flush_bytes) * 100 / before.bytes_live;
        print_message("%u %% of the data was written\n", (unsigned)percent);
        assert_in_range(percent, 100, 130);
    }
}

static int64_t new_producer(void)
{
    Cairn__Native__InitProducerIdRequest m = CAIRN__NATIVE__INIT_PRODUCER_ID_REQUEST__INIT;

    m.producer_id = -1;
    Cairn__Native__InitProducerIdResponse *r =
        ask_node(1, CALL_INIT_PRODUCER_ID, &m, &cairn__native__init_producer_id_response__descriptor);
    int64_t id = r->producer_id;
    protobuf_c_message_free_unpacked(&r->base, NULL);
    return id;
}

/* Returns the offset, or the negated error. */
static int64_t write_as(int64_t producer, int32_t sequence)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
    uint8_t batch[300];
    int64_t offset;
    size_t size = door_batch(batch, sizeof batch, producer, 0, sequence, 10, sim_world_wall_ms(d.world));
    int rv = door_wait_produce(c, door_send_produce(c, &topic, 0, batch, size, LIMIT_MS / 2), LIMIT_MS, &offset);

    door_disconnect(c);
    return rv == 0 ? offset : -rv;
}

static void expect_counted(uint64_t producers)
{
    door_run(&d, 3000);
    for (unsigned id = 1; id <= d.n; id++) {
        assert_int_equal(shards_of(id)->producer_bytes, producers * PRODUCER_STATE_BYTES);
        shards_of(id)->producer_max_bytes = (uint64_t)PRODUCERS_MAX * PRODUCER_STATE_BYTES;
    }
}

static void only_new_producers_are_refused_for_lack_of_memory_and_after_a_warning(void **state)
{
    int64_t known = -1;

    expect_counted(0);
    for (int64_t i = 0; i < PRODUCERS_MAX; i++) {
        door_run(&d, 1000);
        assert_int_equal(has_finding("limit_near", "the most went to host", "producer.id.expiration.ms"), i >= 8);
        known = new_producer();
        assert_int_equal(write_as(known, 0), i);
    }
    door_kill(&d, 3);
    door_start(&d, 3);
    expect_counted(PRODUCERS_MAX);
    int64_t late = new_producer();
    assert_int_equal(write_as(late, 0), -ERR_NO_SPACE);
    assert_int_equal(write_as(known, 0), PRODUCERS_MAX - 1);
    assert_int_equal(write_as(known, 1), PRODUCERS_MAX);
    write_records(&topic, 0, 1);

    set_config("producer.id.expiration.ms", "600000");
    door_run(&d, 1000000);
    assert_int_equal(write_as(late, 0), PRODUCERS_MAX + 2);
    expect_counted(1);
    assert_int_equal(door_purge_topic(&d, "t"), 0);
    expect_counted(0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(erasing_a_record_writes_the_data_about_once, teardown),
        cmocka_unit_test_setup_teardown(only_new_producers_are_refused_for_lack_of_memory_and_after_a_warning, setup,
                                        teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
