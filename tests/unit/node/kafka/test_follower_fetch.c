/* Fetching from followers (KIP-392), as a Kafka client sees it. Each node is a rack of its own, named like its host. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/service/service_read_replica.h"
#include "node/service/service_view.h"
#include "proto/kafka/messages/describe_configs.h"
#include "proto/kafka/messages/describe_producers.h"
#include "proto/record/record_batch.h"
#include "raft/group/readers.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define VERSION 17
#define LONG_MS 60000
#define SETTLE_MS 10000 /* an idle group is asleep after this time */
#define REFUSAL_MS (GROUP_READERS_STALE_MS + 3 * GROUP_READERS_CHECK_MS)

/* A connection that fetches partition 0 of the topic. */
struct reader {
    struct kafka_door at;
    const char *rack;
    int32_t leader_epoch;
    bool in_session;
    bool debugging; /* as kafka-replica-verification */
    int32_t session_id;
    int32_t session_epoch;
    int64_t named_offset; /* in the session */
};

static unsigned leader;
static unsigned follower;
static char rack[8]; /* the follower's */
static struct reader at_leader;
static struct reader at_follower;

static void send_fetch(struct reader *r, int64_t offset, int32_t max_wait_ms)
{
    struct kafka_fetch_request_partition p;
    struct kafka_fetch_request_topic t = {.topic_id = topic, .partitions = &p, .partitions_count = 1};
    struct kafka_fetch_request m;

    kafka_fetch_request_partition_init(&p);
    p.fetch_offset = offset;
    p.current_leader_epoch = r->leader_epoch;
    p.partition_max_bytes = 1 << 20;
    kafka_fetch_request_init(&m);
    m.session_id = r->session_id;
    m.session_epoch = r->in_session ? r->session_epoch : -1;
    m.max_wait_ms = max_wait_ms;
    m.min_bytes = 1;
    m.replica_state.replica_id = r->debugging ? -2 : -1;
    m.rack_id = kafka_string(r->rack);
    m.topics = &t;
    m.topics_count = r->session_id == 0 || offset != r->named_offset;
    r->named_offset = offset;
    kafka_door_send(&r->at, KAFKA_API_FETCH, VERSION, &m);
}

/* "0-9+7+8" is log start 0, high watermark 9, and the batches at 7 and 8. Errors have their names. A preferred replica
 * follows, by its role. "unchanged": the session's response has no partition; "nothing": none came in @limit_ms. */
static const char *receive(struct reader *r, uint64_t limit_ms)
{
    static char text[256];
    const struct kafka_fetch_response_partition *p;
    struct kafka_fetch_response m;
    struct record_batch_header h;
    FILE *out;

    if (!kafka_door_wait(&r->at, KAFKA_API_FETCH, VERSION, &m, limit_ms)) {
        return "nothing";
    }
    assert_int_equal(m.error_code, 0);
    r->session_id = m.session_id;
    r->session_epoch++;
    if (m.responses_count == 0) {
        return "unchanged";
    }
    p = &m.responses[0].partitions[0];
    out = fmemopen(text, sizeof text, "w");
    assert_non_null(out);
    if (p->error_code != 0) {
        fputs(kafka_error_name(p->error_code), out);
    } else {
        fprintf(out, "%d-%d", (int)p->log_start_offset, (int)p->high_watermark);
    }
    for (size_t at = 0; at < (size_t)p->records.length; at += h.size) {
        assert_int_equal(record_batch_peek(p->records.data + at, (size_t)p->records.length - at, &h), 0);
        fprintf(out, "+%d", (int)h.base_offset);
    }
    if (p->preferred_read_replica == (int32_t)follower) {
        fputs(" to follower", out);
    } else if (p->preferred_read_replica >= 0) {
        fputs(p->preferred_read_replica == (int32_t)leader ? " to leader" : " to other", out);
    }
    assert_int_equal(fclose(out), 0);
    return text;
}

static const char *ask(struct reader *r, int64_t offset)
{
    send_fetch(r, offset, 100);
    return receive(r, LONG_MS);
}

static void append_bytes(size_t size)
{
    struct door_conn *c = door_connect(&d, leader);

    assert_int_equal(door_produce(c, &topic, 0, size), 0);
    door_disconnect(c);
}

static void append(void)
{
    append_bytes(500);
}

static void set_enabled(const char *value)
{
    struct door_conn *c = door_connect_admin(&d, leader);

    assert_int_equal(access_wait(c, access_send_config(c, "follower.fetch.enable", value)), 0);
    door_disconnect(c);
}

static bool has_replica_selector(void)
{
    struct kafka_string key = kafka_string("replica.selector.class");
    char broker[] = {(char)('0' + leader), '\0'};
    struct kafka_describe_configs_request_resource resource = {.resource_type = 4,
                                                               .resource_name = kafka_string(broker),
                                                               .configuration_keys = &key,
                                                               .configuration_keys_count = 1};
    struct kafka_describe_configs_request m = {.resources = &resource, .resources_count = 1};
    struct kafka_describe_configs_response r;

    kafka_door_ask(&k, KAFKA_API_DESCRIBE_CONFIGS, 4, &m, &r);
    assert_int_equal(r.results[0].configs_count, 1);
    return r.results[0].configs[0].value.length > 0;
}

static void cut_off_follower(bool cut)
{
    for (unsigned i = 0; i < d.n; i++) {
        if (i != follower - 1) {
            sim_net_block(d.world, d.nodes[i].machine, d.nodes[follower - 1].machine, cut);
            sim_net_block(d.world, d.nodes[follower - 1].machine, d.nodes[i].machine, cut);
        }
    }
}

static void stall_follower_disk(uint64_t ms)
{
    sim_node_stall_disk(d.nodes[follower - 1].machine, sim_world_now(d.world) + ms * SIM_MS);
}

static void open_reader(struct reader *r, unsigned node, int32_t leader_epoch)
{
    *r = (struct reader){.rack = rack, .leader_epoch = leader_epoch};
    kafka_door_open(&r->at, &d, node);
}

/* Three nodes, and a partition with one batch. */
static void open_cluster(void)
{
    const struct service *service;
    uint64_t epoch;

    door_defaults(&d);
    d.shards = 2;
    d.racks = true;
    d.crowd_groups = 1; /* heartbeats pause after each batch */
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    door_run(&d, SETTLE_MS);
    leader = door_leader(&d, &topic, 0);
    follower = leader % 3 + 1;
    snprintf(rack, sizeof rack, "n%u", follower);
    append();
    door_run(&d, 100);
    kafka_door_open(&k, &d, leader);
    service = node_service(d.nodes[leader - 1].node);
    assert_int_equal(
        service_leader_of(service, metadata_fsm_topic(service_metadata(service), &topic)->partitions[0].group, &epoch),
        leader);
    open_reader(&at_leader, leader, (int32_t)epoch);
    open_reader(&at_follower, follower, (int32_t)epoch);
}

static int three_racks(void **state)
{
    open_cluster();
    return 0;
}

static int close_cluster(void **state)
{
    kafka_door_close(&at_leader.at);
    kafka_door_close(&at_follower.at);
    return teardown(state);
}

static void leader_names_follower_in_rack(void **state)
{
    send_fetch(&at_leader, 0, LONG_MS);
    assert_string_equal(receive(&at_leader, 10), "0-1 to follower");
    door_run(&d, 10);
    assert_string_equal(ask(&at_follower, 0), "0-1+0");
    assert_string_equal(ask(&at_leader, 1), "0-1 to follower");
}

static void other_racks_stay_with_leader(void **state)
{
    char own[8];
    char long_name[300];
    const char *racks[] = {"", "elsewhere", own, long_name};

    snprintf(own, sizeof own, "n%u", leader);
    snprintf(long_name, sizeof long_name, "%-299s", rack);
    at_follower.leader_epoch = -1;
    for (size_t i = 0; i < sizeof racks / sizeof racks[0]; i++) {
        at_leader.rack = racks[i];
        at_follower.rack = racks[i];
        assert_string_equal(ask(&at_leader, 0), "0-1+0");
        assert_string_equal(ask(&at_follower, 0), "NOT_LEADER_OR_FOLLOWER");
    }
}

static void debugging_consumer_reads_every_replica(void **state)
{
    at_leader.debugging = at_follower.debugging = true;
    at_follower.rack = "";
    assert_string_equal(ask(&at_leader, 0), "0-1+0");
    assert_string_equal(ask(&at_follower, 0), "0-1+0");
}

static void follower_describes_producers(void **state)
{
    struct kafka_describe_producers_request_topic t = {kafka_string("t"), &(int32_t){0}, 1};
    struct kafka_describe_producers_request m = {.topics = &t, .topics_count = 1};
    struct kafka_describe_producers_response r;
    uint8_t batch[BATCH_ROOM];

    assert_int_equal(produce(NEWEST, "t", 0, -1, batch, door_batch(batch, sizeof batch, 42, 0, 0, 10, 1000)).error_code,
                     0);
    door_run(&d, SETTLE_MS);
    kafka_door_ask(&at_follower.at, KAFKA_API_DESCRIBE_PRODUCERS, 0, &m, &r);
    assert_int_equal(r.topics[0].partitions[0].active_producers_count, 1);
    assert_int_equal(r.topics[0].partitions[0].active_producers[0].producer_id, 42);
}

static void can_be_switched_off(void **state)
{
    at_follower.in_session = true;
    assert_string_equal(ask(&at_follower, 1), "0-1");
    assert_true(has_replica_selector());
    set_enabled("false");
    assert_false(has_replica_selector());
    assert_string_equal(ask(&at_follower, 1), "NOT_LEADER_OR_FOLLOWER to leader");
    assert_string_equal(ask(&at_leader, 0), "0-1+0");
    set_enabled("true");
    assert_string_equal(ask(&at_follower, 1), "0-1");
    assert_string_equal(ask(&at_leader, 0), "0-1 to follower");
}

/* Also after the group has slept, and although the leader saves its heartbeats. */
static void follower_serves_each_commit_at_once(void **state)
{
    static const uint32_t idle_ms[] = {0, 1000, 3500, 5000, 30000};
    char expected[32];

    at_follower.in_session = true;
    assert_string_equal(ask(&at_follower, 1), "0-1");
    for (int i = 0; i < (int)(sizeof idle_ms / sizeof idle_ms[0]); i++) {
        send_fetch(&at_follower, i + 1, LONG_MS);
        assert_string_equal(receive(&at_follower, idle_ms[i]), "nothing");
        append();
        snprintf(expected, sizeof expected, "0-%d+%d", i + 2, i + 1);
        assert_string_equal(receive(&at_follower, 50), expected);
    }
}

static void new_leader_announces_commits(void **state)
{
    unsigned before = leader;

    at_follower.leader_epoch = -1;
    assert_string_equal(ask(&at_follower, 1), "0-1");
    stall_follower_disk(300); /* the third node has the longer log, and takes over */
    append();
    kafka_door_close(&k);
    kafka_door_close(&at_leader.at);
    door_kill(&d, before);
    door_run(&d, 2000);
    leader = door_leader(&d, &topic, 0);
    assert_true(leader != before && leader != follower);
    kafka_door_open(&k, &d, leader);
    open_reader(&at_leader, leader, -1);
    send_fetch(&at_follower, 2, LONG_MS);
    door_run(&d, 100);
    append();
    assert_string_equal(receive(&at_follower, 50), "0-3+2");
}

static void only_leader_says_out_of_range(void **state)
{
    assert_string_equal(ask(&at_leader, 5), "OFFSET_OUT_OF_RANGE");
    send_fetch(&at_follower, 5, LONG_MS);
    assert_string_equal(receive(&at_follower, 2500), "nothing");
    assert_string_equal(receive(&at_follower, 1500), "NOT_LEADER_OR_FOLLOWER to leader");
    assert_int_equal(delete_records(1).error_code, 0);
    door_run(&d, 50);
    assert_string_equal(ask(&at_follower, 0), "NOT_LEADER_OR_FOLLOWER to leader");
    assert_string_equal(ask(&at_leader, 0), "OFFSET_OUT_OF_RANGE");
}

static void short_fetches_beyond_end_add_up(void **state)
{
    for (unsigned i = 0; i < 25; i++) {
        assert_string_equal(ask(&at_follower, 5), "0-1");
    }
    door_run(&d, 1000);
    assert_string_equal(ask(&at_follower, 5), "NOT_LEADER_OR_FOLLOWER to leader");
}

static void reader_may_come_before_records(void **state)
{
    stall_follower_disk(1000);
    append();
    send_fetch(&at_follower, 2, LONG_MS);
    assert_string_equal(receive(&at_follower, 1500), "nothing");
    append();
    assert_string_equal(receive(&at_follower, 50), "0-3+2");
}

/* The rack must be that of the metadata, or Java's client fetches from one broker as if it were two. */
static void new_leader_is_named_with_its_rack(void **state)
{
    struct kafka_fetch_response m;
    char wanted[] = {'n', (char)('0' + leader), '\0'};

    at_follower.rack = "";
    send_fetch(&at_follower, 0, 100);
    assert_true(kafka_door_wait(&at_follower.at, KAFKA_API_FETCH, VERSION, &m, LONG_MS));
    assert_int_equal(m.node_endpoints_count, 1);
    assert_true(kafka_string_equal(m.node_endpoints[0].rack, kafka_string(wanted)));
}

static void follower_checks_leader_epoch(void **state)
{
    at_follower.leader_epoch--;
    assert_string_equal(ask(&at_follower, 0), "FENCED_LEADER_EPOCH");
    at_follower.leader_epoch += 2;
    assert_string_equal(ask(&at_follower, 0), "NOT_LEADER_OR_FOLLOWER to leader");
}

static void librdkafka_gets_plain_error(void **state)
{
    snprintf(at_follower.at.session.client, sizeof at_follower.at.session.client, "librdkafka/2.3.0");
    at_follower.leader_epoch++;
    assert_string_equal(ask(&at_follower, 0), "NOT_LEADER_OR_FOLLOWER");
}

static void cut_off_follower_sends_readers_away(void **state)
{
    at_follower.in_session = true;
    assert_string_equal(ask(&at_follower, 1), "0-1");
    send_fetch(&at_follower, 1, LONG_MS);
    assert_string_equal(receive(&at_follower, SETTLE_MS), "nothing");
    cut_off_follower(true);
    assert_string_equal(receive(&at_follower, REFUSAL_MS), "NOT_LEADER_OR_FOLLOWER to leader");
    append();
    assert_string_equal(ask(&at_leader, 1), "0-2+1");
    cut_off_follower(false);
    door_run(&d, SETTLE_MS);
    assert_string_equal(ask(&at_leader, 1), "0-2 to follower");
    door_run(&d, 10);
    assert_string_equal(ask(&at_follower, 1), "0-2+1");
}

/* Its node lives, and it gets heartbeats. */
static void lagging_follower_sends_readers_away(void **state)
{
    at_follower.in_session = true;
    assert_string_equal(ask(&at_follower, 1), "0-1");
    send_fetch(&at_follower, 1, LONG_MS);
    assert_string_equal(receive(&at_follower, SETTLE_MS), "nothing");
    sim_net_narrow(d.world, d.nodes[leader - 1].machine, d.nodes[follower - 1].machine, 20000);
    append_bytes(500000);
    assert_string_equal(receive(&at_follower, REFUSAL_MS + 2000), "NOT_LEADER_OR_FOLLOWER to leader");
    assert_string_equal(ask(&at_leader, 1), "0-2+1");
}

static void full_follower_sends_readers_away(void **state)
{
    struct sim_node *machine = d.nodes[follower - 1].machine;
    const char *answer;
    int64_t offset = 1;

    at_follower.in_session = true;
    sim_node_set_disk_size(machine, sim_node_disk_used(machine));
    door_run(&d, SETTLE_MS);
    do {
        send_fetch(&at_follower, offset, LONG_MS);
        assert_string_equal(receive(&at_follower, SETTLE_MS), "nothing");
        append_bytes(900000);
        answer = receive(&at_follower, REFUSAL_MS + 2000);
    } while (strchr(answer, '+') != NULL && ++offset < 30);
    assert_string_equal(answer, "NOT_LEADER_OR_FOLLOWER to leader");
    assert_non_null(strchr(ask(&at_leader, offset), '+'));
}

/* It may not reach the follower, or may not know preferred replicas. */
static void returning_client_is_served_by_leader(void **state)
{
    at_leader.in_session = true;
    assert_string_equal(ask(&at_leader, 0), "0-1 to follower");
    assert_string_equal(ask(&at_leader, 0), "0-1+0");
    door_run(&d, REDIRECT_PAUSE_MIN_MS);
    assert_string_equal(ask(&at_leader, 0), "0-1 to follower");
    assert_string_equal(ask(&at_leader, 0), "0-1+0");
    door_run(&d, REDIRECT_PAUSE_MIN_MS);
    assert_string_equal(ask(&at_leader, 0), "0-1+0");
    door_run(&d, REDIRECT_PAUSE_MIN_MS);
    assert_string_equal(ask(&at_leader, 0), "0-1 to follower");
    /* The follower has served it, or its five minutes there are over. */
    assert_string_equal(ask(&at_leader, 1), "0-1 to follower");
    door_run(&d, REDIRECT_RETURN_MS);
    assert_string_equal(ask(&at_leader, 1), "0-1 to follower");
}

static void moved_replica_sends_readers_away(void **state)
{
    uint32_t nodes[] = {leader, follower % 3 + 1};
    Cairn__Native__PartitionGoal goal = CAIRN__NATIVE__PARTITION_GOAL__INIT;
    Cairn__Native__PartitionGoal *goals = &goal;
    Cairn__Native__MovePartitionsRequest m = CAIRN__NATIVE__MOVE_PARTITIONS_REQUEST__INIT;
    struct door_conn *c = door_connect_admin(&d, leader);

    at_follower.in_session = true;
    assert_string_equal(ask(&at_follower, 1), "0-1");
    send_fetch(&at_follower, 1, LONG_MS);
    goal.topic = (char[]){"t"};
    goal.nodes = nodes;
    goal.n_nodes = 2;
    m.goals = &goals;
    m.n_goals = 1;
    assert_int_equal(access_call(c, CALL_MOVE_PARTITIONS, &m.base), 0);
    door_disconnect(c);
    assert_string_equal(receive(&at_follower, SETTLE_MS), "NOT_LEADER_OR_FOLLOWER to leader");
    door_run(&d, SETTLE_MS);
    assert_string_equal(ask(&at_follower, 1), "NOT_LEADER_OR_FOLLOWER to leader");
    assert_string_equal(ask(&at_leader, 0), "0-1+0");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, three_racks, close_cluster)
    const struct CMUnitTest tests[] = {
        TEST(leader_names_follower_in_rack),
        TEST(other_racks_stay_with_leader),
        TEST(follower_describes_producers),
        TEST(debugging_consumer_reads_every_replica),
        TEST(can_be_switched_off),
        TEST(follower_serves_each_commit_at_once),
        TEST(new_leader_announces_commits),
        TEST(only_leader_says_out_of_range),
        TEST(short_fetches_beyond_end_add_up),
        TEST(reader_may_come_before_records),
        TEST(new_leader_is_named_with_its_rack),
        TEST(follower_checks_leader_epoch),
        TEST(librdkafka_gets_plain_error),
        TEST(cut_off_follower_sends_readers_away),
        TEST(lagging_follower_sends_readers_away),
        TEST(full_follower_sends_readers_away),
        TEST(returning_client_is_served_by_leader),
        TEST(moved_replica_sends_readers_away),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
