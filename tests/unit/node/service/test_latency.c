/* Requests wait for events and never for timers, on whichever node they arrive. In virtual time, a request takes a
 * known number of round trips and syncs, so any timer shows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/param.h>

#include <cmocka.h>

#include "node/cluster/cluster.h"
#include "node/service/service_view.h"
#include "proto/kafka/messages/create_topics.h"
#include "proto/kafka/messages/elect_leaders.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "proto/kafka/messages/metadata.h"
#include "proto/record/record_builder.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define NODES 5
#define ROUND_TRIP_US 1000
#define SYNC_US 100
#define SLACK_US 500 /* for the work of loops and threads */
#define TRIES 10     /* at different points of the timers' periods */

static void set_sync_us(unsigned id, uint64_t us)
{
    struct sim_disk_knobs *disk = sim_node_disk_knobs(d.nodes[id - 1].machine);

    disk->sync_min_ns = us * SIM_US;
    disk->sync_max_ns = us * SIM_US;
}

static int open_cluster(void **state)
{
    door_defaults(&d);
    d.shards = 2;
    door_open(&d, NODES);
    struct sim_net_knobs *net = &sim_world_knobs(d.world)->net;
    net->latency_min_ns = ROUND_TRIP_US / 2 * SIM_US;
    net->latency_max_ns = net->latency_min_ns;
    net->spike_ppm = 0;
    net->split_ppm = 0;
    for (unsigned id = 1; id <= NODES; id++) {
        set_sync_us(id, SYNC_US);
    }
    assert_int_equal(door_create_topic(&d, "t", NODES, 3, &topic), 0);
    door_run(&d, 3000);
    return 0;
}

static unsigned metadata_leader(void)
{
    return service_controller(node_service(d.nodes[0].node), NULL);
}

/* ---- reads of the metadata ---- */

static struct kafka_door k;

/* The longest time that @request takes on node @id. */
static uint64_t longest_us(unsigned id, void (*request)(void), unsigned tries)
{
    uint64_t longest_ns = 0;

    kafka_door_open(&k, &d, id);
    for (unsigned i = 0; i < tries; i++) {
        door_run(&d, 137);
        uint64_t began_ns = sim_world_now(d.world);
        request();
        longest_ns = MAX(longest_ns, sim_world_now(d.world) - began_ns);
    }
    kafka_door_close(&k);
    return longest_ns / SIM_US;
}

static int16_t describe(const char *name)
{
    struct kafka_metadata_request m;
    struct kafka_metadata_request_topic t;
    struct kafka_metadata_response r;

    kafka_metadata_request_init(&m);
    kafka_metadata_request_topic_init(&t);
    t.name = kafka_string(name);
    m.topics = &t;
    m.topics_count = 1;
    m.allow_auto_topic_creation = false;
    kafka_door_ask(&k, KAFKA_API_METADATA, 9, &m, &r);
    for (int32_t i = 0; i < r.topics[0].partitions_count; i++) {
        assert_int_equal(r.topics[0].partitions[i].error_code, 0);
    }
    return r.topics[0].error_code;
}

/* Only current metadata can tell that a topic does not exist. */
static void read_metadata(void)
{
    assert_int_equal(describe("missing"), KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
}

static void a_read_takes_one_round_trip_more_than_on_the_leader(void **state)
{
    uint64_t on_leader_us = longest_us(metadata_leader(), read_metadata, TRIES);

    assert_in_range(on_leader_us, ROUND_TRIP_US, ROUND_TRIP_US + SYNC_US + SLACK_US);
    for (unsigned id = 1; id <= NODES; id++) {
        assert_in_range(longest_us(id, read_metadata, TRIES), 0, on_leader_us + ROUND_TRIP_US + SLACK_US);
    }
}

static void a_node_that_stores_the_entry_last_waits_for_no_heartbeat(void **state)
{
    const uint64_t slow_sync_us = 5000;
    unsigned slow = metadata_leader() % NODES + 1;

    set_sync_us(slow, slow_sync_us);
    assert_in_range(longest_us(slow, read_metadata, TRIES), slow_sync_us, slow_sync_us + 2 * ROUND_TRIP_US + SLACK_US);
}

static uint64_t raft_messages_in(unsigned id)
{
    struct group_host_stats stats;

    group_host_stats(shard_host(shards_at(cluster_shards(node_cluster(d.nodes[id - 1].node)), 0)), &stats);
    return stats.messages_in;
}

/* A message more for each node would double the cost of a read in a large cluster. */
static void a_read_costs_other_nodes_one_message(void **state)
{
    const unsigned reads = 200;
    unsigned reader = metadata_leader() % NODES + 1;
    unsigned other = reader % NODES + 1;
    uint64_t before = raft_messages_in(other);

    kafka_door_open(&k, &d, reader);
    for (unsigned i = 0; i < reads; i++) {
        read_metadata();
    }
    kafka_door_close(&k);
    assert_in_range(raft_messages_in(other) - before, 1, reads + reads / 10);
}

/* ---- leaders in Metadata ---- */

static void describe_topic(void)
{
    assert_int_equal(describe("t"), 0);
}

static void metadata_names_leaders_after_one_round_trip(void **state)
{
    for (unsigned id = 1; id <= NODES; id++) {
        assert_in_range(longest_us(id, describe_topic, TRIES), ROUND_TRIP_US, ROUND_TRIP_US + SLACK_US);
    }
}

static void a_silent_leader_delays_metadata_only_briefly(void **state)
{
    unsigned silent = door_leader(&d, &topic, 0);
    unsigned asked = silent % NODES + 1;

    sim_net_block(d.world, d.nodes[silent - 1].machine, d.nodes[asked - 1].machine, true);
    assert_in_range(longest_us(asked, describe_topic, 2), 4000, 6000 + SLACK_US);
}

/* ---- requests that wait for elections ---- */

static int16_t replication;

static void create_topic(void)
{
    static unsigned number;
    struct kafka_create_topics_request m;
    struct kafka_create_topics_request_topic t;
    struct kafka_create_topics_response r;
    char name[32];

    snprintf(name, sizeof name, "new-%u", number++);
    kafka_create_topics_request_init(&m);
    kafka_create_topics_request_topic_init(&t);
    t.name = kafka_string(name);
    t.num_partitions = NODES;
    t.replication_factor = replication;
    m.topics = &t;
    m.topics_count = 1;
    kafka_door_ask(&k, KAFKA_API_CREATE_TOPICS, 5, &m, &r);
    assert_int_equal(r.topics[0].error_code, 0);
}

/* A barrier, the command, its announcement, two rounds of votes, and the new leader's first entry and announcement. */
#define CREATE_US (10 * ROUND_TRIP_US + 10 * SYNC_US)

static void a_new_topic_has_leaders_after_a_few_round_trips(void **state)
{
    for (replication = 1; replication <= 3; replication++) {
        for (unsigned id = 1; id <= NODES; id++) {
            assert_in_range(longest_us(id, create_topic, 3), 0, CREATE_US);
        }
    }
}

/* With two replicas, the election needs the one that was not open when it was first asked for its vote. */
static void a_founder_that_opens_late_is_asked_again_at_once(void **state)
{
    const uint64_t slow_sync_us = 3000;
    unsigned slow = metadata_leader() % NODES + 1;

    set_sync_us(slow, slow_sync_us);
    replication = 2;
    assert_in_range(longest_us(metadata_leader(), create_topic, TRIES), slow_sync_us, CREATE_US + 8 * slow_sync_us);
}

static void find_coordinator(void)
{
    struct kafka_find_coordinator_request m;
    struct kafka_find_coordinator_response r;

    kafka_find_coordinator_request_init(&m);
    m.key = kafka_string("g");
    kafka_door_ask(&k, KAFKA_API_FIND_COORDINATOR, 3, &m, &r);
    assert_int_equal(r.error_code, 0);
}

static void the_first_coordinator_is_found_like_a_new_topic(void **state)
{
    assert_in_range(longest_us(metadata_leader() % NODES + 1, find_coordinator, 1), ROUND_TRIP_US, CREATE_US);
}

static void elect_preferred_leader(void)
{
    struct kafka_elect_leaders_request m;
    struct kafka_elect_leaders_request_topic t;
    struct kafka_elect_leaders_response r;
    int32_t partition = 0;

    kafka_elect_leaders_request_init(&m);
    kafka_elect_leaders_request_topic_init(&t);
    t.topic = kafka_string("t");
    t.partitions = &partition;
    t.partitions_count = 1;
    m.topic_partitions = &t;
    m.topic_partitions_count = 1;
    kafka_door_ask(&k, KAFKA_API_ELECT_LEADERS, 2, &m, &r);
    assert_int_equal(r.replica_election_results[0].partition_result[0].error_code, 0);
}

static void an_election_is_answered_when_it_ends(void **state)
{
    unsigned preferred = door_leader(&d, &topic, 0);

    door_stop(&d, preferred);
    door_run(&d, 3000);
    door_start(&d, preferred);
    door_run(&d, 3000); /* too short for it to get the leadership back by itself */
    assert_in_range(longest_us(door_leader(&d, &topic, 0), elect_preferred_leader, 1), ROUND_TRIP_US, CREATE_US);
}

/* ---- readiness ---- */

/* Keeps several batches for partition 0 under way for @ms. */
static void produce_for(struct door_conn *producer, uint64_t ms)
{
    uint8_t batch[512];
    size_t size = door_batch(batch, sizeof batch, -1, 0, 0, 10, 1000);

    for (uint64_t i = 0; i < ms / 10; i++) {
        (void)door_send_produce(producer, &topic, 0, batch, size, 10000);
        door_run(&d, 10);
    }
}

/* What /ready asks. */
static uint32_t replicas_behind(unsigned id)
{
    Cairn__Native__DrainNodeRequest m = CAIRN__NATIVE__DRAIN_NODE_REQUEST__INIT;

    m.node = id;
    Cairn__Native__DrainNodeResponse *r =
        ask_node(metadata_leader(), CALL_DRAIN_NODE, &m, &cairn__native__drain_node_response__descriptor);
    uint32_t behind = r->behind;
    cairn__native__drain_node_response__free_unpacked(r, NULL);
    return behind;
}

static void a_follower_under_load_is_in_sync_however_rarely_it_is_asked(void **state)
{
    const struct metadata_partition *p =
        &metadata_fsm_topic(service_metadata(node_service(d.nodes[0].node)), &topic)->partitions[0];
    unsigned leader = door_leader(&d, &topic, 0);
    unsigned follower = 0;

    for (uint32_t i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i].node != leader && p->replicas[i].node != metadata_leader()) {
            follower = p->replicas[i].node;
        }
    }
    struct door_conn *producer = door_connect(&d, leader);
    set_sync_us(follower, 50000); /* it always lacks the newest batches */
    for (unsigned i = 0; i < 2; i++) {
        produce_for(producer, 11000);
        assert_int_equal(replicas_behind(follower), 0);
    }
    set_sync_us(follower, 60000000);
    produce_for(producer, 2500);
    assert_in_range(replicas_behind(follower), 1, NODES);
}

/* ---- a disk that stalls ---- */

/* The larger of two batches is decompressed on a worker thread. Returns how long the slower one took. */
static uint64_t produce_small_and_large_us(struct door_conn *c)
{
    static const uint8_t value[400000];
    static uint8_t memory[sizeof value + 1000];
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct codec_scratch scratch;
    struct record_builder b;
    uint8_t *batch;
    size_t size;
    uint64_t began_ns = sim_world_now(d.world);

    assert_int_equal(door_produce(c, &topic, 0, 100), 0);
    uint64_t small_ns = sim_world_now(d.world) - began_ns;
    stamp.codec = CODEC_LZ4;
    codec_scratch_init(&scratch, sizeof memory);
    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(record_builder_append(&b, NULL, -1, value, sizeof value, NULL, 0, sim_world_wall_ms(d.world)), 0);
    assert_int_equal(record_builder_finish(&b, &stamp, &scratch, &batch, &size), 0);
    assert_int_equal(door_wait_produce(c, door_send_produce(c, &topic, 0, batch, size, 10000), 10000, NULL), 0);
    codec_scratch_close(&scratch);
    return MAX(small_ns, sim_world_now(d.world) - began_ns - small_ns) / SIM_US;
}

/* Every call to the disk of each node in turn waits for a while. Returns in how many stalls a producer waited too. */
static unsigned noticed_stalls(uint64_t sync_us, uint64_t stall_ms)
{
    unsigned leader = door_leader(&d, &topic, 0);
    struct door_conn *c = door_connect(&d, leader);
    unsigned noticed = 0;

    for (unsigned id = 1; id <= NODES; id++) {
        set_sync_us(id, sync_us);
    }
    for (unsigned i = 0; i < 2 * NODES; i++) {
        uint64_t slowest_us = 0;
        for (unsigned round = 0; round < 30; round++) {
            (void)produce_small_and_large_us(c);
            door_run(&d, 100);
        }
        uint64_t until_ns = sim_world_now(d.world) + stall_ms * SIM_MS;
        sim_node_stall_disk(d.nodes[i % 2 == 0 ? leader - 1 : i / 2].machine, until_ns);
        while (sim_world_now(d.world) < until_ns) {
            uint64_t took_us = produce_small_and_large_us(c);
            slowest_us = MAX(slowest_us, took_us);
            door_run(&d, 50);
        }
        noticed += slowest_us > 20 * ROUND_TRIP_US;
    }
    assert_int_equal(door_leader(&d, &topic, 0), leader);
    return noticed;
}

static void producers_do_not_notice_one_volume_that_stalls(void **state)
{
    assert_int_equal(noticed_stalls(500, 1300), 0); /* the node syncs its small files every second */
}

static void producers_notice_only_the_first_stall_of_a_local_ssd(void **state)
{
    assert_in_range(noticed_stalls(SYNC_US, 300), 0, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_cluster, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_read_takes_one_round_trip_more_than_on_the_leader),
        TEST(a_node_that_stores_the_entry_last_waits_for_no_heartbeat),
        TEST(a_read_costs_other_nodes_one_message),
        TEST(metadata_names_leaders_after_one_round_trip),
        TEST(a_silent_leader_delays_metadata_only_briefly),
        TEST(a_new_topic_has_leaders_after_a_few_round_trips),
        TEST(a_founder_that_opens_late_is_asked_again_at_once),
        TEST(the_first_coordinator_is_found_like_a_new_topic),
        TEST(an_election_is_answered_when_it_ends),
        TEST(a_follower_under_load_is_in_sync_however_rarely_it_is_asked),
        TEST(producers_do_not_notice_one_volume_that_stalls),
        TEST(producers_notice_only_the_first_stall_of_a_local_ssd),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
