/* What Kafka and native clients see of a node that runs, but is cut off or has outdated metadata. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/cluster/condition.h"
#include "proto/kafka/messages/init_producer_id.h"
#include "proto/native/access.pb-c.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define SICK 3
#define ANSWER_MS 3000

static void open_cluster(void)
{
    door_defaults(&d);
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 3, 3, &topic), 0);
    door_run(&d, 5000);
}

static void block_peers(bool blocked)
{
    for (unsigned i = 0; i < SICK - 1; i++) {
        sim_net_block(d.world, d.nodes[i].machine, d.nodes[SICK - 1].machine, blocked);
        sim_net_block(d.world, d.nodes[SICK - 1].machine, d.nodes[i].machine, blocked);
    }
}

static void limit_incoming_mtu(uint32_t bytes)
{
    for (unsigned i = 0; i < SICK - 1; i++) {
        sim_net_limit_mtu(d.world, d.nodes[i].machine, d.nodes[SICK - 1].machine, bytes);
    }
}

/* The node gets no entries behind a large one, but pings pass. */
static void stop_metadata(void)
{
    char long_name[240] = "";
    struct uuid id;

    memset(long_name, 'x', sizeof long_name - 1);
    limit_incoming_mtu(sizeof long_name);
    assert_int_equal(door_create_topic(&d, long_name, 1, 3, &id), 0);
}

/* @name NULL: all topics. By default, producers allow automatic creation. */
static void send_metadata(const char *name, bool allows_creation)
{
    struct kafka_metadata_request m;
    struct kafka_metadata_request_topic t;

    kafka_metadata_request_init(&m);
    kafka_metadata_request_topic_init(&t);
    t.name = kafka_string(name);
    m.topics = &t;
    m.topics_count = name != NULL ? 1 : -1;
    m.allow_auto_topic_creation = allows_creation;
    kafka_door_send(&k, KAFKA_API_METADATA, 12, &m);
}

/* False: there was no answer. */
static bool ask_metadata(const char *name, struct kafka_metadata_response *r)
{
    send_metadata(name, true);
    return kafka_door_wait(&k, KAFKA_API_METADATA, 12, r, ANSWER_MS);
}

/* Creates a user through node 1. Returns a bit for each node that has not confirmed it. */
static unsigned create_user(const char *name)
{
    struct door_conn *c = door_connect_admin(&d, 1);
    struct door_answer *a = door_wait(c, access_send_user(c, name, 1), 20000);
    unsigned unconfirmed = 0;

    assert_non_null(a);
    assert_int_equal(a->header.status, 0);
    Cairn__Native__AlterAccessResponse *r =
        cairn__native__alter_access_response__unpack(NULL, a->header.message_length, a->message);
    assert_int_equal(r->confirmed_nodes + r->n_unconfirmed_nodes, 3);
    for (size_t i = 0; i < r->n_unconfirmed_nodes; i++) {
        unconfirmed |= 1U << r->unconfirmed_nodes[i];
    }
    cairn__native__alter_access_response__free_unpacked(r, NULL);
    door_answer_free(a);
    door_disconnect(c);
    return unconfirmed;
}

static bool is_fenced(void *data)
{
    return (cluster_node_condition(node_cluster(d.nodes[SICK - 1].node), SICK) & NODE_FENCED) != 0;
}

static bool is_not_fenced(void *data)
{
    return !is_fenced(data);
}

static bool is_listed_as_fenced(struct door_conn *c)
{
    Cairn__Native__ChangeNodeRequest m = CAIRN__NATIVE__CHANGE_NODE_REQUEST__INIT;
    struct door_answer *a = door_wait(c, door_send(c, CALL_CHANGE_NODE, &m.base, NULL, 0), 15000);
    Cairn__Native__ChangeNodeResponse *r =
        cairn__native__change_node_response__unpack(NULL, a->header.message_length, a->message);
    bool fenced = r->nodes[SICK - 1]->alive && r->nodes[SICK - 1]->fenced && !r->nodes[SICK % 3]->fenced;

    cairn__native__change_node_response__free_unpacked(r, NULL);
    door_answer_free(a);
    return fenced;
}

static bool greets_as_sick(unsigned node)
{
    Cairn__Native__HelloRequest m = CAIRN__NATIVE__HELLO_REQUEST__INIT;
    struct door_conn *c = door_connect(&d, node);
    struct door_answer *a = door_wait(c, door_send(c, CALL_HELLO, &m.base, NULL, 0), 1000);
    Cairn__Native__HelloResponse *r = cairn__native__hello_response__unpack(NULL, a->header.message_length, a->message);
    bool is_sick = r->is_sick;

    cairn__native__hello_response__free_unpacked(r, NULL);
    door_answer_free(a);
    return is_sick;
}

static void a_cut_off_node_lists_all_brokers_and_sends_clients_away(void **state)
{
    struct kafka_metadata_response r;

    open_cluster();
    block_peers(true);
    door_run(&d, 6000);
    assert_true(greets_as_sick(SICK));
    assert_false(greets_as_sick(SICK % 3 + 1));
    kafka_door_open(&k, &d, SICK);
    assert_true(ask_metadata("t", &r));
    assert_int_equal(r.brokers_count, 3);
    assert_int_equal(r.topics[0].error_code, KAFKA_ERROR_LEADER_NOT_AVAILABLE);
    send_metadata("t", false);
    assert_true(kafka_door_wait(&k, KAFKA_API_METADATA, 12, &r, ANSWER_MS));
    assert_int_equal(r.brokers_count, 3);
    assert_int_equal(r.topics[0].partitions[0].leader_id, -1);
    assert_false(k.ended); /* the connection is new */
    door_run(&d, 5000);
    (void)ask_metadata("t", &r);
    assert_true(k.ended);
    kafka_door_close(&k);
    assert_int_equal(create_user("u"), 1U << SICK);
    door_run(&d, 15000);
    assert_false(is_fenced(NULL)); /* it cannot know */
    door_close(&d);
}

/* The only replica of one partition is behind the cut, so no hand-over helps. */
static void a_node_with_a_cut_link_sends_away_the_clients_that_it_cannot_help(void **state)
{
    struct kafka_metadata_response r;
    struct uuid single;

    open_cluster();
    assert_int_equal(door_create_topic(&d, "single", 3, 1, &single), 0);
    sim_net_block(d.world, d.nodes[0].machine, d.nodes[SICK - 1].machine, true);
    sim_net_block(d.world, d.nodes[SICK - 1].machine, d.nodes[0].machine, true);
    kafka_door_open(&k, &d, SICK);
    door_run(&d, 20000);
    assert_true(greets_as_sick(SICK));
    assert_false(greets_as_sick(2));
    assert_true(ask_metadata("t", &r));
    assert_int_equal(r.brokers_count, 3);
    door_run(&d, 1000);
    assert_false(k.ended);
    (void)ask_metadata("single", &r);
    door_run(&d, 1000);
    assert_true(k.ended);
    kafka_door_close(&k);
    door_close(&d);
}

static void a_node_that_lacks_a_topic_does_not_list_all_topics(void **state)
{
    struct kafka_metadata_response r;

    open_cluster();
    stop_metadata();
    door_run(&d, 13000);
    assert_true(greets_as_sick(SICK));
    assert_false(is_fenced(NULL));
    kafka_door_open(&k, &d, SICK);
    assert_true(ask_metadata("t", &r));
    assert_false(ask_metadata(NULL, &r));
    assert_true(k.ended);
    kafka_door_close(&k);
    door_close(&d);
}

static void a_node_that_lacks_a_user_is_fenced_until_it_has_it(void **state)
{
    Cairn__Native__MetadataRequest m = CAIRN__NATIVE__METADATA_REQUEST__INIT;
    struct kafka_metadata_response r;

    open_cluster();
    assert_int_equal(create_user("u"), 0);
    struct door_conn *old = door_connect(&d, SICK);
    struct door_conn *admin = door_connect_admin(&d, SICK);

    assert_int_equal(access_call(admin, CALL_METADATA, &m.base), 0);
    stop_metadata();
    assert_int_equal(create_user("v"), 1U << SICK);
    assert_true(door_until(&d, is_fenced, NULL, 8000));
    assert_true(door_until_ended(old, 1000));
    assert_int_equal(access_call(door_connect(&d, SICK), CALL_METADATA, &m.base), ERR_LEADER_NOT_READY);
    assert_int_equal(access_call(admin, CALL_METADATA, &m.base), 0);
    kafka_door_open(&k, &d, SICK);
    assert_false(ask_metadata("t", &r));
    assert_true(k.ended);
    kafka_door_close(&k);
    door_run(&d, 1000); /* its pings tell the others */
    assert_true(is_listed_as_fenced(door_connect_admin(&d, SICK % 3 + 1)));

    limit_incoming_mtu(0);
    assert_true(door_until(&d, is_not_fenced, NULL, 5000));
    assert_int_equal(access_call(door_connect(&d, SICK), CALL_METADATA, &m.base), 0);
    door_close(&d);
}

static void a_partition_that_needs_a_sick_node_refuses_batches_at_once(void **state)
{
    uint8_t batch[2200];
    size_t size = door_batch(batch, sizeof batch, -1, 0, 0, 2000, 0);
    uint32_t partition = 0;
    struct uuid pair;

    open_cluster();
    assert_int_equal(door_create_topic(&d, "pair", 6, 2, &pair), 0);
    door_run(&d, 5000);
    const struct metadata_topic *t = metadata_fsm_topic_named(cluster_metadata(node_cluster(d.nodes[0].node)), "pair");
    while (metadata_replica_on(&t->partitions[partition], SICK) == NULL || door_leader(&d, &pair, partition) == SICK) {
        partition++;
        assert_true(partition < 6);
    }
    struct door_conn *c = door_connect(&d, door_leader(&d, &pair, partition));

    limit_incoming_mtu(1400);
    uint32_t first = door_send_produce(c, &pair, partition, batch, size, 60000);
    door_run(&d, 12000);
    uint32_t second = door_send_produce(c, &pair, partition, batch, size, 60000);
    assert_int_equal(door_wait_produce(c, second, 100, NULL), ERR_LEADER_NOT_READY);
    limit_incoming_mtu(0);
    assert_int_equal(door_wait_produce(c, first, 20000, NULL), 0);
    assert_int_equal(door_produce(c, &pair, partition, 10), 0); /* although the node is still recovering */
    door_close(&d);
}

/* ---- producer ids, of which the node has none in stock ---- */

#define INIT_VERSION 4
#define NOTICE_MS 6000 /* until the node knows that it is cut off */

/* @transactional_id NULL: an idempotent producer. */
static void send_init_producer_id(const char *transactional_id)
{
    struct kafka_init_producer_id_request m;

    kafka_init_producer_id_request_init(&m);
    m.transactional_id = kafka_string(transactional_id);
    m.transaction_timeout_ms = 60000;
    kafka_door_send(&k, KAFKA_API_INIT_PRODUCER_ID, INIT_VERSION, &m);
}

static int16_t received_init_error(uint64_t limit_ms)
{
    struct kafka_init_producer_id_response r;

    assert_true(kafka_door_wait(&k, KAFKA_API_INIT_PRODUCER_ID, INIT_VERSION, &r, limit_ms));
    return r.error_code;
}

static void a_cut_off_node_sends_new_producers_away(void **state)
{
    open_cluster();
    block_peers(true);
    door_run(&d, NOTICE_MS);
    kafka_door_open(&k, &d, SICK);
    send_init_producer_id(NULL);
    assert_int_equal(received_init_error(1000), KAFKA_ERROR_COORDINATOR_LOAD_IN_PROGRESS);
    send_init_producer_id("payments");
    assert_int_equal(received_init_error(1000), KAFKA_ERROR_NOT_COORDINATOR);
    assert_false(k.ended); /* the connection is new */
    door_run(&d, 5000);
    send_init_producer_id(NULL);
    door_run(&d, 1000);
    assert_true(k.ended);
    kafka_door_close(&k);

    block_peers(false);
    door_run(&d, NOTICE_MS);
    kafka_door_open(&k, &d, SICK);
    send_init_producer_id(NULL);
    assert_int_equal(received_init_error(ANSWER_MS), 0);
    kafka_door_close(&k);
    door_close(&d);
}

/* No other node could help, and some clients retry only a few times. */
static void the_last_running_node_lets_new_producers_wait(void **state)
{
    open_cluster();
    door_kill(&d, 1);
    door_kill(&d, 2);
    door_run(&d, NOTICE_MS);
    kafka_door_open(&k, &d, SICK);
    send_init_producer_id(NULL);
    door_run(&d, 10000);
    door_start(&d, 1);
    assert_int_equal(received_init_error(15000), 0);
    kafka_door_close(&k);
    door_close(&d);
}

/* ---- partitions that are added while a node is absent ---- */

#define AT_ONCE_MS 300 /* a response waits 150 ms for missing leaders */
#define WITHHELD 0

static void double_partitions(void)
{
    Cairn__Native__CreatePartitionsRequest m = CAIRN__NATIVE__CREATE_PARTITIONS_REQUEST__INIT;
    struct door_conn *c = door_connect_admin(&d, 1);

    door_run(&d, 6000);
    m.name = (char[]){"t"};
    m.partitions = 6;
    assert_int_equal(access_call(c, CALL_CREATE_PARTITIONS, &m.base), 0);
    door_disconnect(c);
}

static int32_t received_count(uint64_t limit_ms)
{
    struct kafka_metadata_response r;

    assert_true(kafka_door_wait(&k, KAFKA_API_METADATA, 12, &r, limit_ms));
    assert_int_equal(r.topics[0].error_code, r.topics[0].partitions_count == 0 ? KAFKA_ERROR_LEADER_NOT_AVAILABLE : 0);
    return r.topics[0].partitions_count;
}

static int32_t count_for_new_producer(uint64_t limit_ms)
{
    kafka_door_open(&k, &d, SICK);
    send_metadata("t", true);
    int32_t count = received_count(limit_ms);

    kafka_door_close(&k);
    return count;
}

static void a_node_that_was_frozen_tells_the_new_count(void **state)
{
    open_cluster();
    kafka_door_open(&k, &d, SICK);
    door_run(&d, 100);
    sim_node_pause(d.nodes[SICK - 1].machine);
    double_partitions();
    block_peers(true); /* so that it cannot catch up before it reads the request */
    sim_node_resume(d.nodes[SICK - 1].machine);
    send_metadata("t", true);
    door_run(&d, 500);
    block_peers(false);
    assert_int_equal(received_count(ANSWER_MS), 6);
    kafka_door_close(&k);
    door_close(&d);
}

static bool has_opened(void *data)
{
    return d.nodes[SICK - 1].node != NULL;
}

static void a_node_that_restarts_tells_the_new_count(void **state)
{
    open_cluster();
    door_kill(&d, SICK);
    double_partitions();
    door_start(&d, SICK);
    assert_true(door_until(&d, has_opened, NULL, 5000));
    assert_int_equal(count_for_new_producer(5000), 6);
    door_close(&d);
}

static void a_cut_off_node_never_tells_producers_the_old_count(void **state)
{
    int32_t count = WITHHELD;

    open_cluster();
    block_peers(true);
    double_partitions();
    assert_int_equal(count_for_new_producer(AT_ONCE_MS), WITHHELD);
    block_peers(false);
    for (int i = 0; i < 200 && count == WITHHELD; i++) {
        count = count_for_new_producer(ANSWER_MS + AT_ONCE_MS);
    }
    assert_int_equal(count, 6);
    door_close(&d);
}

static void a_stall_delays_responses_only_once(void **state)
{
    open_cluster();
    sim_node_pause(d.nodes[SICK - 1].machine);
    block_peers(true);
    door_run(&d, 6000);
    sim_node_resume(d.nodes[SICK - 1].machine);
    assert_int_equal(count_for_new_producer(ANSWER_MS + AT_ONCE_MS), WITHHELD);
    assert_int_equal(count_for_new_producer(AT_ONCE_MS), WITHHELD);
    door_close(&d);
}

/* Nobody can add partitions then. A Java producer that has a count goes on buffering records. */
static void the_last_running_node_tells_its_count(void **state)
{
    open_cluster();
    door_kill(&d, 1);
    door_kill(&d, 2);
    for (int i = 0; i < 20; i++) {
        door_run(&d, 1000);
        assert_int_equal(count_for_new_producer(AT_ONCE_MS), 3);
    }
    door_close(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cut_off_node_lists_all_brokers_and_sends_clients_away),
        cmocka_unit_test(a_node_with_a_cut_link_sends_away_the_clients_that_it_cannot_help),
        cmocka_unit_test(a_node_that_lacks_a_topic_does_not_list_all_topics),
        cmocka_unit_test(a_partition_that_needs_a_sick_node_refuses_batches_at_once),
        cmocka_unit_test(a_node_that_lacks_a_user_is_fenced_until_it_has_it),
        cmocka_unit_test(a_cut_off_node_sends_new_producers_away),
        cmocka_unit_test(the_last_running_node_lets_new_producers_wait),
        cmocka_unit_test(a_node_that_was_frozen_tells_the_new_count),
        cmocka_unit_test(a_node_that_restarts_tells_the_new_count),
        cmocka_unit_test(a_cut_off_node_never_tells_producers_the_old_count),
        cmocka_unit_test(a_stall_delays_responses_only_once),
        cmocka_unit_test(the_last_running_node_tells_its_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
