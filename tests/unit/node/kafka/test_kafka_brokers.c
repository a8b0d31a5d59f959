/* Which brokers the Kafka API names after a node has died or stopped. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "proto/kafka/messages/api_versions.h"
#include "proto/kafka/messages/describe_cluster.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define ALL_NODES 0xeu /* bit i: node i */
#define GROUPS 32

/* Returns a bit for each broker, after checking that every leader, in-sync replica and the controller is one. */
static unsigned listed_brokers(const char *software)
{
    struct kafka_api_versions_request hello;
    struct kafka_api_versions_response versions;
    struct kafka_metadata_request m;
    struct kafka_metadata_response r;
    unsigned listed = 0;

    kafka_api_versions_request_init(&hello);
    hello.client_software_name = kafka_string(software);
    hello.client_software_version = kafka_string("1.0");
    kafka_door_ask(&k, KAFKA_API_API_VERSIONS, 3, &hello, &versions);
    kafka_metadata_request_init(&m);
    m.topics_count = -1;
    kafka_door_ask(&k, KAFKA_API_METADATA, 12, &m, &r);
    for (int32_t i = 0; i < r.brokers_count; i++) {
        listed |= 1u << r.brokers[i].node_id;
    }
    assert_true(listed >> r.controller_id & 1);
    for (int32_t i = 0; i < r.topics[0].partitions_count; i++) {
        const struct kafka_metadata_response_partition *p = &r.topics[0].partitions[i];
        assert_true(p->leader_id == -1 || (listed >> p->leader_id & 1));
        assert_int_equal(p->replica_nodes_count, 3); /* as in Kafka, an offline replica stays a replica */
        assert_int_equal(p->isr_nodes_count + p->offline_replicas_count, 3);
        for (int32_t j = 0; j < p->isr_nodes_count; j++) {
            assert_true(listed >> p->isr_nodes[j] & 1);
        }
    }
    return listed;
}

static unsigned described_brokers(void)
{
    struct kafka_describe_cluster_request m;
    struct kafka_describe_cluster_response r;
    unsigned described = 0;

    kafka_describe_cluster_request_init(&m);
    kafka_door_ask(&k, KAFKA_API_DESCRIBE_CLUSTER, 1, &m, &r);
    for (int32_t i = 0; i < r.brokers_count; i++) {
        described |= 1u << r.brokers[i].broker_id;
    }
    assert_true(described >> r.controller_id & 1);
    return described;
}

static unsigned coordinators(void)
{
    struct kafka_find_coordinator_request m;
    struct kafka_find_coordinator_response r;
    unsigned found = 0;
    char group[16];

    for (unsigned i = 0; i < GROUPS; i++) {
        snprintf(group, sizeof group, "group-%u", i);
        kafka_find_coordinator_request_init(&m);
        m.key = kafka_string(group);
        kafka_door_ask(&k, KAFKA_API_FIND_COORDINATOR, 3, &m, &r);
        assert_int_equal(r.error_code, 0);
        found |= 1u << r.node_id;
    }
    return found;
}

static bool has_ended(void *data)
{
    return !sim_node_running(((struct fleet_node *)data)->machine);
}

static void check_departure(unsigned victim, void (*depart)(struct door *d, unsigned id))
{
    unsigned survivors = ALL_NODES & ~(1u << victim);

    door_defaults(&d);
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 3, 3, &topic), 0);
    kafka_door_open(&k, &d, victim % 3 + 1);
    assert_int_not_equal(coordinators(), 0);
    door_run(&d, 5000);
    assert_int_equal(coordinators(), ALL_NODES);

    depart(&d, victim);
    assert_true(door_until(&d, has_ended, &d.nodes[victim - 1], 10000));
    door_run(&d, 500);
    assert_int_equal(listed_brokers("kgo"), survivors);
    assert_int_equal(listed_brokers("apache-kafka-java"), survivors);
    assert_int_equal(listed_brokers("librdkafka"), ALL_NODES); /* it must learn the new leaders first */
    assert_int_equal(listed_brokers("confluent-kafka-python"), ALL_NODES);
    assert_int_equal(described_brokers(), survivors);
    assert_int_equal(coordinators() & ~survivors, 0);
    door_run(&d, 1100);
    assert_int_equal(listed_brokers("librdkafka"), survivors);

    door_start(&d, victim);
    door_run(&d, 2000);
    assert_int_equal(listed_brokers("kgo"), ALL_NODES);
    assert_int_equal(described_brokers(), ALL_NODES);
    kafka_door_close(&k);
    door_close(&d);
}

static void a_killed_node_leaves_the_broker_list(void **state)
{
    for (unsigned victim = 1; victim <= 3; victim++) { /* one of them is the controller */
        check_departure(victim, door_kill);
    }
}

static void a_stopped_node_leaves_the_broker_list(void **state)
{
    for (unsigned victim = 1; victim <= 3; victim++) {
        check_departure(victim, door_stop);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_killed_node_leaves_the_broker_list),
        cmocka_unit_test(a_stopped_node_leaves_the_broker_list),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
