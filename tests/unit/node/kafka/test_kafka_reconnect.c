/* Which connections nodes close after an outage or for held partitions, when, and how (node/conn/conn_reconnect.c), and
 * which producers a hold then waits for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>

#include "node/cluster/condition.h"
#include "node/cluster/outages.h"
#include "node/conn/conn_internal.h"
#include "node/service/hold/held_partitions.h"
#include "node/service/service_view.h"
#include "proto/kafka/messages/api_versions.h"
#include "proto/kafka/messages/metadata.h"
#include "proto/native/merge.h"
#include "proto/record/partitioner.h"
#include "proto/record/record_builder.h"
#include "tests/sim/world/kill.h"
#include "tests/unit/node/fixture/kafka_socket.h"

#define CLIENTS 8
#define NOTICE_MS 7000
#define HOLD_WAIT_MS 60000
#define TEST(name) cmocka_unit_test_teardown(name, teardown)

static struct door d;
static struct uuid topic;
static struct kafka_socket clients[CLIENTS];
static struct kafka_socket *const k = &clients[0];
static unsigned survivor; /* it leads partition 0 */
static unsigned victim;   /* it leads partition 1 */

static void open_cluster(bool reconnects_producers)
{
    door_defaults(&d);
    d.io_threads = 2;
    d.reconnects_producers = reconnects_producers;
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 3, 3, &topic), 0);
    door_run(&d, 5000);
    survivor = door_leader(&d, &topic, 0);
    victim = door_leader(&d, &topic, 1);
    assert_int_not_equal(survivor, victim);
}

static int teardown(void **state)
{
    for (int i = 0; i < CLIENTS; i++) {
        kafka_socket_close(&clients[i]);
    }
    door_close(&d);
    return 0;
}

static struct conns *conns(void)
{
    return node_conns(d.nodes[survivor - 1].node);
}

static struct conns_stats stats(void)
{
    struct conns_stats s;

    conns_stats(conns(), &s);
    return s;
}

/* @id NULL: a unique one. */
static void open_with_id(struct kafka_socket *client, const char *software, const char *version, const char *id)
{
    struct kafka_api_versions_request m;
    struct kafka_api_versions_response r;

    kafka_socket_close(client);
    kafka_socket_open(client, &d, survivor);
    if (id != NULL) {
        (void)snprintf(client->client_id, sizeof client->client_id, "%s", id);
    }
    kafka_api_versions_request_init(&m);
    m.client_software_name = kafka_string(software);
    m.client_software_version = kafka_string(version);
    assert_true(kafka_socket_ask(client, KAFKA_API_API_VERSIONS, 3, &m, &r));
}

static void open_as(struct kafka_socket *client, const char *software, const char *version)
{
    open_with_id(client, software, version, NULL);
}

static void open_fetching(struct kafka_socket *client, const char *software, const char *version)
{
    open_as(client, software, version);
    assert_true(kafka_socket_ping(client));
}

static void cut_power(void)
{
    sim_node_kill(d.nodes[victim - 1].machine, SIM_END_POWER);
}

static void only_librdkafka_is_disconnected_after_a_power_loss(void **state)
{
    struct kafka_produce_request_partition p = {0};
    struct kafka_produce_request_topic t = {.name = kafka_string("t"), .partition_data = &p, .partition_data_count = 1};
    uint8_t batch[256];

    open_cluster(true);
    open_fetching(&clients[0], "librdkafka", "2.0.2");
    open_fetching(&clients[1], "confluent-kafka-go", "2.16.0");
    open_fetching(&clients[2], "karafka", "v2.4.0-rdkafka-ruby-v0.15.1");
    open_fetching(&clients[3], "apache-kafka-java", "4.4.0");
    open_fetching(&clients[4], "", "");
    open_as(&clients[5], "librdkafka", "2.0.2"); /* without records, like a connection to a coordinator */
    open_fetching(&clients[6], "librdkafka", "2.0.2");
    p.records = (struct kafka_bytes){batch, (int32_t)door_batch(batch, sizeof batch, -1, 0, 0, 10, 1)};
    kafka_socket_send(&clients[6], KAFKA_API_PRODUCE, 9,
                      &(struct kafka_produce_request){kafka_string(NULL), 0, 1000, &t, 1}); /* acks 0 */
    door_run(&d, 100);
    kafka_socket_send_fetch(k, kafka_socket_fetch(60000), "t", 1); /* a long poll */
    cut_power();
    door_run(&d, NOTICE_MS);
    assert_int_equal(kafka_socket_fetched(k, NULL), 0);

    open_fetching(&clients[7], "librdkafka", "2.0.2"); /* it has reconnected */
    door_run(&d, 2 * (uint64_t)OUTAGE_BACKOFF_MIN_MS);
    for (int i = 0; i < CLIENTS; i++) {
        assert_int_equal(clients[i].conn->ended, i < 3);
    }
    assert_int_equal(stats().failover_closed, 3);
}

static void by_default_only_fetching_consumers_are_disconnected(void **state)
{
    struct kafka_socket *producer = &clients[1];
    struct kafka_fetch_request long_poll = kafka_socket_fetch(60000);

    open_cluster(false);
    open_fetching(&clients[2], "librdkafka", "2.16.0"); /* it is paused from now on */
    open_fetching(k, "librdkafka", "2.16.0");
    long_poll.min_bytes = 100000;
    long_poll.max_bytes = 100000;
    kafka_socket_send_fetch(k, long_poll, "t", 0);
    open_as(producer, "librdkafka", "2.16.0");
    cut_power();
    for (int ms = 0; ms < 2 * NOTICE_MS; ms += 500) {
        kafka_socket_send_record(producer, "t", 0, 10);
        assert_int_equal(kafka_socket_produced(producer, NULL), 0);
        door_run(&d, 500);
    }
    assert_true(k->conn->ended);
    assert_int_equal(stats().failover_closed, 1);
}

static void check_each_written_record_is_acknowledged(bool on_thread)
{
    struct kafka_produce_response r;
    int64_t acknowledged = 0;

    open_cluster(true);
    conns()->params.delegate_after = on_thread ? 1 : UINT32_MAX - 1;
    open_fetching(k, "librdkafka", "2.16.0");
    cut_power();
    /* Requests take longer than a connection lingers, so many are under way when it is to be closed. */
    sim_net_slow(d.world, d.nodes[survivor - 1].machine, d.nodes[6 - survivor - victim - 1].machine, 450 * SIM_MS);
    for (int ms = 0; !k->conn->ended; ms += 20) {
        assert_true(ms < 2 * NOTICE_MS);
        kafka_socket_send_record(k, "t", 0, 10);
        door_run(&d, 20);
    }
    assert_int_equal(conns()->counts.failover_closed, !on_thread);
    assert_int_equal(stats().failover_closed, 1);
    while (kafka_socket_produced(k, &r) == 0) {
        assert_int_equal(r.responses[0].partition_responses[0].base_offset, acknowledged++);
    }
    assert_true(acknowledged > 100);

    open_as(k, "librdkafka", "2.16.0");
    kafka_socket_send_record(k, "t", 0, 10);
    assert_int_equal(kafka_socket_produced(k, &r), 0);
    assert_int_equal(r.responses[0].partition_responses[0].base_offset, acknowledged);
}

static void each_written_record_is_acknowledged_on_the_hub(void **state)
{
    check_each_written_record_is_acknowledged(false);
}

static void each_written_record_is_acknowledged_on_an_io_thread(void **state)
{
    check_each_written_record_is_acknowledged(true);
}

static bool is_victim_listed_for(const char *software)
{
    struct kafka_metadata_request m;
    struct kafka_metadata_response r;
    bool is_listed = false;

    open_as(k, software, "2.16.0");
    kafka_metadata_request_init(&m);
    assert_true(kafka_socket_ask(k, KAFKA_API_METADATA, 12, &m, &r));
    for (int32_t i = 0; i < r.brokers_count; i++) {
        is_listed |= r.brokers[i].node_id == (int32_t)victim;
    }
    return is_listed;
}

static void an_unreachable_listener_counts_as_an_outage(void **state)
{
    open_cluster(true);
    open_fetching(k, "librdkafka", "2.16.0");
    cluster_set_listener_verdict(node_cluster(d.nodes[victim - 1].node), true, true);
    assert_true(door_until_ended(k->conn, 15000));
    assert_int_not_equal(door_leader(&d, &topic, 1), victim);
    assert_false(is_victim_listed_for("librdkafka"));
    assert_true(is_victim_listed_for("apache-kafka-java"));
    door_run(&d, 30000);
    assert_true(is_victim_listed_for("librdkafka"));
}

static void an_unreachable_node_that_still_leads_stays_listed(void **state)
{
    struct uuid single;

    open_cluster(true);
    assert_int_equal(door_create_topic(&d, "single", 3, 1, &single), 0);
    door_run(&d, 5000);
    open_fetching(k, "librdkafka", "2.16.0");
    cluster_set_listener_verdict(node_cluster(d.nodes[victim - 1].node), true, true);
    assert_true(door_until_ended(k->conn, 15000));
    assert_true(is_victim_listed_for("librdkafka"));
}

static bool victim_is_down(void *unused)
{
    return !sim_node_running(d.nodes[victim - 1].machine);
}

static void a_stop_or_a_crash_closes_nothing(void **state)
{
    open_cluster(true);
    open_fetching(k, "librdkafka", "2.16.0");
    door_stop(&d, victim);
    assert_true(door_until(&d, victim_is_down, NULL, 20000));
    sim_net_partition(d.world, UINT64_C(1) << sim_node_id(d.nodes[victim - 1].machine)); /* it is switched off */
    assert_false(door_until_ended(k->conn, 20000));
    sim_net_heal(d.world);
    door_start(&d, victim);
    door_run(&d, 30000);
    assert_int_equal(door_leader(&d, &topic, 1), victim);
    sim_node_kill_without_resets(d.nodes[victim - 1].machine); /* resets alone could come from a firewall */
    assert_false(door_until_ended(k->conn, 20000));
}

static void a_flapping_node_closes_connections_less_and_less_often(void **state)
{
    unsigned outages = 0;

    open_cluster(true);
    open_fetching(k, "librdkafka", "2.16.0");
    for (uint64_t end_ns = sim_world_now(d.world) + 400 * SIM_S; sim_world_now(d.world) < end_ns;) {
        if (door_leader(&d, &topic, 1) == victim) {
            outages++;
            cut_power();
            door_run(&d, NOTICE_MS);
            door_start(&d, victim);
        }
        door_run(&d, 1000);
        if (k->conn->ended) {
            open_fetching(k, "librdkafka", "2.16.0");
        }
    }
    assert_true(outages > 6);
    assert_int_equal(stats().failover_closed, 3); /* at once, after a minute, and after two more */
}

static void produce_to(struct kafka_socket *client, const char *name)
{
    kafka_socket_send_record(client, name, 0, 10);
    assert_int_equal(kafka_socket_produced(client, NULL), 0);
}

static int32_t led_by_survivor(const struct uuid *id)
{
    uint32_t partition = 0;

    while (door_leader(&d, id, partition) != survivor) {
        partition++;
        assert_true(partition < 3);
    }
    return (int32_t)partition;
}

/* The caller frees the response. */
static Cairn__Native__AddHeldPartitionsResponse *add_held_partitions(void)
{
    Cairn__Native__AddHeldPartitionsRequest m = CAIRN__NATIVE__ADD_HELD_PARTITIONS_REQUEST__INIT;
    struct door_conn *c = door_connect(&d, victim);

    m.name = (char[]){"t"};
    m.partitions = 6;
    m.producer_wait_ms = HOLD_WAIT_MS;
    struct door_answer *a = door_wait(c, door_send(c, CALL_ADD_HELD_PARTITIONS, &m.base, NULL, 0), NOTICE_MS);
    assert_non_null(a);
    assert_int_equal(a->header.status, 0);
    void *response = cairn__native__add_held_partitions_response__unpack(NULL, a->header.message_length, a->message);
    door_answer_free(a);
    return response;
}

static void refresh(struct kafka_socket *client)
{
    struct kafka_metadata_request_topic t;
    struct kafka_metadata_request m;
    struct kafka_metadata_response r;

    kafka_metadata_request_topic_init(&t);
    kafka_metadata_request_init(&m);
    t.name = kafka_string("t");
    m.topics = &t;
    m.topics_count = 1;
    assert_true(kafka_socket_ask(client, KAFKA_API_METADATA, 9, &m, &r));
}

static void only_producers_that_lose_nothing_are_disconnected(void **state)
{
    struct kafka_produce_request_partition p = {0};
    struct kafka_produce_request_topic t = {.name = kafka_string("t"), .partition_data = &p, .partition_data_count = 1};
    struct uuid other;
    uint8_t batch[256];

    open_cluster(false);
    assert_int_equal(door_create_topic(&d, "other", 3, 3, &other), 0);
    open_as(&clients[0], "apache-kafka-java", "4.4.0");
    produce_to(&clients[0], "t");
    open_as(&clients[1], "kgo", "v1.22.4");
    assert_true(kafka_socket_delegate(&clients[1])); /* the hub never sees its records */
    produce_to(&clients[1], "t");
    open_as(&clients[2], "librdkafka", "2.16.0"); /* it begins to produce during the wait */
    kafka_socket_open(&clients[3], &d, survivor); /* it may be kafkajs */
    produce_to(&clients[3], "t");
    open_as(&clients[4], "librdkafka", "2.0.2");
    p.records = (struct kafka_bytes){batch, (int32_t)door_batch(batch, sizeof batch, -1, 0, 0, 10, 1)};
    kafka_socket_send(&clients[4], KAFKA_API_PRODUCE, 9,
                      &(struct kafka_produce_request){kafka_string(NULL), 0, 1000, &t, 1}); /* acks 0 */
    open_as(&clients[5], "librdkafka", "2.16.0");                                           /* a consumer */
    refresh(&clients[5]);
    kafka_socket_send_fetch(&clients[5], kafka_socket_fetch(0), "t", 0);
    assert_int_equal(kafka_socket_fetched(&clients[5], NULL), 0);
    open_as(&clients[6], "librdkafka", "2.16.0");
    kafka_socket_send_record(&clients[6], "other", led_by_survivor(&other), 10);
    assert_int_equal(kafka_socket_produced(&clients[6], NULL), 0);

    Cairn__Native__AddHeldPartitionsResponse *r = add_held_partitions();
    assert_int_equal(r->n_producers, 4);
    for (size_t i = 0; i < r->n_producers; i++) {
        assert_int_equal(r->producers[i]->stays_connected, i < 2);
    }
    assert_string_equal(r->producers[2]->software, "apache-kafka-java");
    message_free(r);
    door_run(&d, NOTICE_MS);
    produce_to(&clients[2], "t");
    open_as(&clients[7], "librdkafka", "2.16.0"); /* it has reconnected, and no new metadata leader repeats that */
    produce_to(&clients[7], "t");
    for (unsigned id = 1; id <= d.n; id++) {
        if (id != survivor) {
            sim_node_kill_without_resets(d.nodes[id - 1].machine);
            door_run(&d, NOTICE_MS);
            door_start(&d, id);
            door_run(&d, NOTICE_MS);
        }
    }
    for (int i = 0; i < CLIENTS; i++) {
        assert_int_equal(clients[i].conn->ended, i < 3);
    }
}

/* Only its I/O thread has seen a request with acks 0, so the hub expects the connection to be closed. */
static void a_producer_that_must_stay_on_a_thread_does_not_stop_the_hold(void **state)
{
    struct kafka_produce_request_partition p = {0};
    struct kafka_produce_request_topic t = {.name = kafka_string("t"), .partition_data = &p, .partition_data_count = 1};
    uint8_t batch[256];

    open_cluster(false);
    open_as(k, "librdkafka", "2.16.0");
    assert_true(kafka_socket_delegate(k));
    for (int i = 0; i < 100; i++) {
        p.records = (struct kafka_bytes){batch, (int32_t)door_batch(batch, sizeof batch, -1, 0, 0, 10, 1)};
        kafka_socket_send(k, KAFKA_API_PRODUCE, 9, &(struct kafka_produce_request){kafka_string(NULL), 0, 1000, &t, 1});
        door_run(&d, 100);
        if (i == 0) {
            message_free(add_held_partitions());
        }
    }
    const struct service *s = node_service(d.nodes[survivor - 1].node);
    Cairn__Native__HoldStatus *status = service_describe_hold(s, NULL, metadata_fsm_topic(service_metadata(s), &topic));
    assert_int_equal(status->stage, CAIRN__NATIVE__HOLD_STAGE__HOLD_PRODUCERS);
    message_free(status);
    assert_false(k->conn->ended);
}

/* It ignores a disconnect if its metadata is less than 5 s old. */
static void franz_go_is_disconnected_when_its_metadata_is_old_enough(void **state)
{
    open_cluster(false);
    open_as(k, "kgo", "v1.22.4");
    refresh(k);
    produce_to(k, "t");
    message_free(add_held_partitions());
    assert_false(door_until_ended(k->conn, 4000));
    assert_true(door_until_ended(k->conn, 4000));
    open_as(k, "kgo", "v1.22.4");
    produce_to(k, "t");
    assert_false(door_until_ended(k->conn, 20000));
}

static void readers_and_idle_producers_are_disconnected_too(void **state)
{
    open_cluster(false);
    open_as(&clients[0], "kgo", "v1.22.4");
    kafka_socket_send_fetch(&clients[0], kafka_socket_fetch(0), "t", 0);
    assert_int_equal(kafka_socket_fetched(&clients[0], NULL), 0);
    open_as(&clients[1], "librdkafka", "2.16.0");
    refresh(&clients[1]);
    message_free(add_held_partitions());
    assert_true(door_until_ended(clients[0].conn, NOTICE_MS));
    assert_true(door_until_ended(clients[1].conn, NOTICE_MS));
}

/* ---- what a hold without groups waits for ---- */

static const struct service *survivor_service(void)
{
    return node_service(d.nodes[survivor - 1].node);
}

static bool is_held_after(uint64_t ms)
{
    door_run(&d, ms);
    return metadata_fsm_topic(service_metadata(survivor_service()), &topic)->hold != NULL;
}

static void expect_wait_for(const char *text)
{
    const struct service *s = survivor_service();
    Cairn__Native__HoldStatus *status = service_describe_hold(s, NULL, metadata_fsm_topic(service_metadata(s), &topic));

    assert_non_null(strstr(status->waits_for, text));
    message_free(status);
}

/* Writes to partition 0 a key that all hashes put there with 3 partitions, and into @partition with 6. */
static void produce_key(struct kafka_socket *client, uint32_t partition, int64_t time_ms)
{
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct record_builder b;
    uint8_t memory[256];
    uint8_t *batch;
    size_t size;
    uint32_t key = 0;

    for (uint8_t hash = 0; hash < (uint8_t)ONCE_PARTITIONERS;) {
        if (once_partitioner_hash(hash, (const uint8_t *)&key, sizeof key) % 6 == partition) {
            hash++;
        } else {
            key++;
            hash = 0;
        }
    }
    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(record_builder_append(&b, &key, sizeof key, "v", 1, NULL, 0, time_ms), 0);
    assert_int_equal(record_builder_finish(&b, &stamp, NULL, &batch, &size), 0);
    kafka_socket_send_batch(client, "t", 0, batch, size);
    assert_int_equal(kafka_socket_produced(client, NULL), 0);
}

static void the_wait_ends_when_the_producer_has_the_new_count(void **state)
{
    open_cluster(false);
    open_with_id(k, "apache-kafka-java", "4.4.0", "till");
    produce_to(k, "t");
    message_free(add_held_partitions());
    assert_true(door_until_ended(k->conn, NOTICE_MS));
    open_with_id(&clients[1], "apache-kafka-java", "4.4.0", "another");
    refresh(&clients[1]);
    assert_true(is_held_after(HOLD_WAIT_MS / 2));
    expect_wait_for("such as \"till\"");

    open_with_id(k, "apache-kafka-java", "4.4.0", "till");
    refresh(k);
    for (int i = 0; i < 6; i++) {
        produce_key(k, 0, service_wall_ms(survivor_service()));
        door_run(&d, 1000);
    }
    assert_false(is_held_after(500));
}

static void a_producer_that_has_ended_is_not_awaited(void **state)
{
    open_cluster(false);
    open_as(k, "librdkafka", "2.16.0");
    produce_to(k, "t");
    kafka_socket_close(k);
    door_run(&d, 100);
    message_free(add_held_partitions());
    assert_false(is_held_after(NOTICE_MS));
}

/* It closes idle connections, and keeps its count. */
static void each_idle_franz_go_is_awaited(void **state)
{
    open_cluster(false);
    for (int i = 0; i < 2; i++) {
        open_with_id(k, "kgo", "v1.22.4", "kgo");
        produce_to(k, "t");
        kafka_socket_close(k);
    }
    door_run(&d, 120000);
    message_free(add_held_partitions());
    for (int i = 0; i < 2; i++) {
        assert_true(is_held_after(2 * (uint64_t)NOTICE_MS));
        open_with_id(k, "kgo", "v1.22.4", "kgo");
        refresh(k);
        refresh(k);
    }
    assert_false(is_held_after(NOTICE_MS));
}

static void sarama_stays_connected_and_is_awaited(void **state)
{
    open_cluster(false);
    open_as(&clients[0], "sarama", "v1.50.0");
    kafka_socket_open(&clients[1], &d, survivor);
    strcpy(clients[1].client_id, "sarama");
    produce_to(&clients[0], "t");
    produce_to(&clients[1], "t");
    message_free(add_held_partitions());
    assert_true(is_held_after(HOLD_WAIT_MS));
    assert_false(is_held_after(2 * (uint64_t)NOTICE_MS));
    assert_false(clients[0].conn->ended);
    assert_false(clients[1].conn->ended);
}

static void moved_keys_outlast_the_wait(void **state)
{
    open_cluster(false);
    message_free(add_held_partitions());
    door_run(&d, 3000); /* the ends may be noted by now */
    open_with_id(k, "librdkafka", "2.16.0", "backfill");
    assert_true(kafka_socket_delegate(k));
    for (uint64_t ms = 0; ms < 2 * (uint64_t)HOLD_WAIT_MS; ms += 500) {
        produce_key(k, 3, service_wall_ms(survivor_service()));
        assert_true(is_held_after(500));
    }
    expect_wait_for("producer \"backfill\" to finish");
    assert_false(is_held_after(NOTICE_MS));
}

/* Moved keys may be behind them. */
static void a_backlog_of_keys_that_stay_is_awaited(void **state)
{
    open_cluster(false);
    int64_t queued_ms = service_wall_ms(survivor_service());
    message_free(add_held_partitions());
    door_run(&d, 3000);
    open_as(k, "librdkafka", "2.16.0");
    for (int i = 0; i < 40; i++) {
        produce_key(k, 0, queued_ms);
        assert_true(is_held_after(500));
    }
    for (int i = 0; i < 14; i++) {
        produce_key(k, 0, queued_ms - 3600000); /* the time of an event says nothing */
        door_run(&d, 500);
    }
    assert_false(is_held_after(0));
}

static void a_node_that_fails_with_its_list_leaves_only_the_wait(void **state)
{
    open_cluster(false);
    open_as(k, "kgo", "v1.22.4");
    produce_to(k, "t");
    message_free(add_held_partitions());
    assert_true(is_held_after(NOTICE_MS));
    sim_node_kill_without_resets(d.nodes[survivor - 1].machine);
    door_run(&d, 3 * (uint64_t)NOTICE_MS);
    door_start(&d, survivor);
    assert_true(is_held_after(3 * (uint64_t)NOTICE_MS));
    assert_false(is_held_after(HOLD_WAIT_MS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_librdkafka_is_disconnected_after_a_power_loss),
        TEST(by_default_only_fetching_consumers_are_disconnected),
        TEST(each_written_record_is_acknowledged_on_the_hub),
        TEST(each_written_record_is_acknowledged_on_an_io_thread),
        TEST(an_unreachable_listener_counts_as_an_outage),
        TEST(an_unreachable_node_that_still_leads_stays_listed),
        TEST(a_stop_or_a_crash_closes_nothing),
        TEST(a_flapping_node_closes_connections_less_and_less_often),
        TEST(only_producers_that_lose_nothing_are_disconnected),
        TEST(a_producer_that_must_stay_on_a_thread_does_not_stop_the_hold),
        TEST(franz_go_is_disconnected_when_its_metadata_is_old_enough),
        TEST(readers_and_idle_producers_are_disconnected_too),
        TEST(the_wait_ends_when_the_producer_has_the_new_count),
        TEST(a_producer_that_has_ended_is_not_awaited),
        TEST(each_idle_franz_go_is_awaited),
        TEST(sarama_stays_connected_and_is_awaited),
        TEST(moved_keys_outlast_the_wait),
        TEST(a_backlog_of_keys_that_stay_is_awaited),
        TEST(a_node_that_fails_with_its_list_leaves_only_the_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
