/* The status of groups and their lost records, on whole nodes. test_lag_rules.c has the rules over long times. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/cluster_features.h"
#include "node/service/consumer/consumer_internal.h"
#include "node/service/service_parts.h"
#include "node/service/service_view.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/record/record_builder.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/leader_change.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define LIMIT_MS 60000
#define SESSION_MS 600000
#define ASK(node, CALL, request, response)                                                                             \
    ask_node(node, CALL_##CALL, request, &cairn__native__##response##_response__descriptor)

static const struct service_context self = {.who = &service_identity_node, .listener = "", .client = "", .address = ""};
static Cairn__Native__GroupLagResponse *answer;

static void release(void *message)
{
    protobuf_c_message_free_unpacked(message, NULL);
}

static void sampled(struct lag_observer *o, const struct service_lag_group *group)
{
}

static void round_ended(struct lag_observer *o, bool complete)
{
}

static void start_monitor(unsigned id)
{
    static struct lag_observer observer = {sampled, round_ended};
    service_monitor_lag(node_service(d.nodes[id - 1].node), &observer);
}

static int open_monitored(void **state)
{
    setup(state);
    for (unsigned id = 1; id <= d.n; id++) {
        start_monitor(id);
    }
    return 0;
}

static int close_all(void **state)
{
    release(answer);
    answer = NULL;
    return teardown(state);
}

/* ---- calls ------------------------------------------------------------------------------------------------------- */

/* Valid until the next call. */
static const Cairn__Native__GroupLag *ask_lag(const char *group, bool acknowledge)
{
    Cairn__Native__GroupLagRequest m = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;
    char *name = TEXT(group);

    m.groups = &name;
    m.n_groups = 1;
    m.acknowledge = acknowledge;
    release(answer);
    answer = ASK(coordinator_of(group), GROUP_LAG, &m, group_lag);
    return answer->groups[0];
}

static const Cairn__Native__GroupLag *lag_of(const char *group)
{
    const Cairn__Native__GroupLag *lag = ask_lag(group, false);

    assert_int_equal(lag->error, 0);
    assert_int_equal(lag->n_partitions, 1);
    assert_int_equal(lag->partitions[0]->error, 0);
    return lag;
}

static void commit_in(const char *group, const char *member, int32_t generation, uint32_t partition, int64_t offset)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset part = CAIRN__NATIVE__COMMIT_OFFSET__INIT;
    Cairn__Native__CommitOffset *parts = &part;

    part.topic_id = (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
    part.partition = partition;
    part.offset = offset;
    m.group = TEXT(group);
    m.member = TEXT(member);
    m.generation = generation;
    m.offsets = &parts;
    m.n_offsets = 1;
    release(ASK(coordinator_of(group), COMMIT_OFFSETS, &m, commit_offsets));
}

static void commit_as(const char *group, const char *member, int32_t generation, int64_t offset)
{
    commit_in(group, member, generation, 0, offset);
}

static void commit(const char *group, int64_t offset)
{
    (void)coordinator_of(group);
    door_run(&d, 1000); /* the first coordinators are elected */
    commit_as(group, "", -1, offset);
}

/* The member "m" joins with the consumer protocol, and stays for the rest of the test. Returns its epoch. */
static int32_t join(const char *group, const char *name, bool share)
{
    Cairn__Native__ConsumerHeartbeatRequest m = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;
    Cairn__Native__ConsumerHeartbeatResponse *r;
    char *topics = TEXT(name);
    char key[64];
    int32_t epoch;

    (void)snprintf(key, sizeof key, "group.%s.%s.session.timeout.ms", group, share ? "share" : "consumer");
    set_config(key, "600000");
    (void)coordinator_of(group);
    door_run(&d, 1000);
    m.group = TEXT(group);
    m.member = TEXT("m");
    m.topics = &topics;
    m.n_topics = 1;
    m.rebalance_timeout_ms = SESSION_MS;
    m.share = share;
    r = ASK(coordinator_of(group), CONSUMER_HEARTBEAT, &m, consumer_heartbeat);
    epoch = r->epoch;
    release(r);
    return epoch;
}

static void trimmed(struct service_parts *p)
{
    *(bool *)p->data = true;
}

static void start_trim(struct env *env, void *parts)
{
    service_parts(((struct service_parts *)parts)->service, &self, parts);
}

static void delete_records(int64_t offset)
{
    struct fleet_node *leader = &d.nodes[door_leader(&d, &topic, 0) - 1];
    struct service_parts *p = service_parts_new(SERVICE_TRIM, 1);
    bool done = false;

    assert_non_null(p);
    p->parts[0].topic_id = topic;
    p->parts[0].op.trim.offset = offset;
    p->service = node_service(leader->node);
    p->done = trimmed;
    p->data = &done;
    (void)sim_node_call(leader->machine, start_trim, p);
    run_until_set(&done);
    assert_int_equal(p->parts[0].error, 0);
    service_parts_free(p);
}

static int fetch_at(int64_t offset)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
    int64_t end;
    size_t bytes;
    int error =
        door_wait_fetch(c, door_send_fetch(c, &topic, &(struct door_fetch){.offset = offset}), LIMIT_MS, &bytes, &end);

    door_disconnect(c);
    return error;
}

/* One record in a transaction of a new producer. */
static void write_transaction_within(uint32_t timeout_ms, bool commits)
{
    Cairn__Native__InitTransactionsRequest init = CAIRN__NATIVE__INIT_TRANSACTIONS_REQUEST__INIT;
    Cairn__Native__CommitTransactionRequest end = CAIRN__NATIVE__COMMIT_TRANSACTION_REQUEST__INIT;
    Cairn__Native__ProduceRequest m = CAIRN__NATIVE__PRODUCE_REQUEST__INIT;
    Cairn__Native__ProducePartition part = CAIRN__NATIVE__PRODUCE_PARTITION__INIT;
    Cairn__Native__ProducePartition *parts = &part;
    Cairn__Native__InitTransactionsResponse *producer;
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct record_builder b;
    struct door_conn *c;
    uint8_t memory[256];
    uint8_t *batch;
    size_t size;

    init.transactional_id = end.transactional_id = m.transactional_id = TEXT("x");
    init.producer_id = init.producer_epoch = -1;
    init.timeout_ms = timeout_ms;
    producer = ASK(coordinator_of("x"), INIT_TRANSACTIONS, &init, init_transactions);
    stamp.producer_id = end.producer_id = producer->producer_id;
    stamp.producer_epoch = (int16_t)(end.producer_epoch = producer->producer_epoch);
    stamp.base_sequence = 0;
    stamp.attributes = RECORD_ATTRIBUTE_TRANSACTIONAL;
    release(producer);
    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(record_builder_append(&b, "k", 1, "v", 1, NULL, 0, sim_world_wall_ms(d.world)), 0);
    assert_int_equal(record_builder_finish(&b, &stamp, NULL, &batch, &size), 0);
    part.topic_id = (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
    part.size = (uint32_t)size;
    m.partitions = &parts;
    m.n_partitions = 1;
    m.adds = true;
    c = door_connect(&d, door_leader(&d, &topic, 0));
    assert_int_equal(door_wait_produce(c, door_send(c, CALL_PRODUCE, &m.base, batch, size), LIMIT_MS, NULL), 0);
    door_disconnect(c);
    if (commits) {
        end.raises = true;
        release(ASK(coordinator_of("x"), COMMIT_TRANSACTION, &end, commit_transaction));
    }
}

static void write_transaction(bool commits)
{
    write_transaction_within(2000, commits);
    door_run(&d, 4000); /* otherwise it times out */
}

static void restart_all(void)
{
    for (unsigned id = 1; id <= d.n; id++) {
        door_kill(&d, id);
    }
    for (unsigned id = 1; id <= d.n; id++) {
        door_start(&d, id);
    }
    door_run(&d, 10000);
    for (unsigned id = 1; id <= d.n; id++) {
        start_monitor(id);
    }
    admin = door_connect_admin(&d, 1);
}

static bool warns(const char *code, const char *text)
{
    door_run(&d, LAG_MONITOR_MS + 1000);
    return has_finding(code, text, "cairn group lag g");
}

static void expect_healthy(const char *group)
{
    const Cairn__Native__GroupLag *lag = lag_of(group);

    assert_string_equal(lag->status->status, "keeping_up");
    assert_int_equal(lag->status->lost_records, 0);
    assert_int_equal(lag->n_alarms, 0);
}

/* ---- lost records ------------------------------------------------------------------------------------------------ */

static void loss_survives_reset_and_restart_until_it_is_acknowledged(void **state)
{
    write_records(&topic, 0, 1000);
    commit("g", 10);
    delete_records(600);
    assert_true(warns("group_lost_records", "lost 590 records"));
    assert_false(has_finding("group_lost_records", "", "--acknowledge"));
    delete_records(1000);
    assert_int_equal(lag_of("g")->status->lost_records, 990);
    assert_string_equal(lag_of("g")->status->status, "falling_behind");
    commit("g", 1000);
    restart_all();
    assert_true(warns("group_lost_records", "lost 990 records"));
    assert_int_equal(lag_of("g")->partitions[0]->status->lost_records, 990);

    assert_int_equal(ask_lag("g", true)->acknowledged_records, 990);
    assert_false(has_finding("group_lost_records", "", ""));
    restart_all();
    expect_healthy("g");
    write_records(&topic, 0, 10);
    delete_records(1005);
    assert_int_equal(lag_of("g")->status->lost_records, 5);
}

/* No monitor runs, so no sample sees the offset below the log start. */
static void loss_is_counted_if_the_consumer_resets_at_once(void **state)
{
    int32_t epoch = join("g", "t", false);

    write_records(&topic, 0, 1000);
    commit_as("g", "m", epoch, 10);
    commit("in time", 10);
    commit("in time", 1000);
    door_run(&d, 1000);
    delete_records(600);
    assert_int_equal(fetch_at(50), ERR_OFFSET_OUT_OF_RANGE);
    commit_as("g", "m", epoch, 700);
    commit_as("g", "m", epoch, 710);
    assert_int_equal(lag_of("g")->status->lost_records, 550);
    assert_int_equal(lag_of("g")->status->lost_records, 550);
    expect_healthy("in time");
}

/* No monitor runs, and no fetch fails. */
static void loss_is_counted_if_an_operator_resets_at_once(void **state)
{
    write_records(&topic, 0, 1000);
    commit("earliest", 10);
    commit("latest", 10);
    delete_records(500);
    commit("earliest", 500);
    commit("latest", 1000);
    commit("new", 500);
    assert_int_equal(lag_of("earliest")->status->lost_records, 490);
    assert_int_equal(lag_of("latest")->status->lost_records, 490);
    assert_int_equal(lag_of("new")->status->lost_records, 0);
}

static void share_group_loses_records_too(void **state)
{
    static struct member m;

    set_config("group.g.share.adaptive.delivery.enable", "false");
    set_config("group.g.share.auto.offset.reset", "earliest");
    write_records(&topic, 0, 10);
    (void)join("g", "t", true);
    member_open(&m, "g", 0);
    assert_int_equal(member_poll(&m), 10);
    assert_int_equal(member_poll(&m), 0);
    member_close(&m);
    expect_healthy("g");

    set_config("group.g.lag.objective.seconds", "5");
    write_records(&topic, 0, 100);
    door_run(&d, LAG_MONITOR_MS);
    assert_true(warns("group_stalled", "at offset 10 of t/0, which member \"m\" on host"));
    delete_records(60);
    assert_true(warns("group_lost_records", "lost 50 records"));
    assert_int_equal(ask_lag("g", true)->acknowledged_records, 50);
    delete_records(70);
    door_run(&d, 1000); /* the queue counts the loss with a command of its own */
    assert_int_equal(lag_of("g")->status->lost_records, 10);
}

/* ---- statuses ---------------------------------------------------------------------------------------------------- */

static void stalled_partition_names_its_member_unless_muted(void **state)
{
    const Cairn__Native__PartitionLag *p;
    int32_t epoch = join("g", "t", false);

    set_config("group.g.lag.objective.seconds", "15");
    write_records(&topic, 0, 100);
    commit_as("g", "m", epoch, 17);
    expect_healthy("g");
    door_run(&d, 15000);
    assert_true(warns("group_stalled", "at offset 17 of t/0, which member \"m\" on host"));
    assert_true(has_finding("group_lag_objective", "its lag objective is 15 s", ""));
    p = lag_of("g")->partitions[0];
    assert_string_equal(p->status->status, "stalled");
    assert_string_equal(p->member->id, "m");
    assert_non_null(strstr(p->member->host, d.client_host));

    set_config("group.g.lag.muted", "true");
    assert_false(has_finding("group_stalled", "", ""));
    assert_string_equal(lag_of("g")->status->status, "stalled");
    assert_int_equal(lag_of("g")->n_alarms, 0);
    set_config("group.g*.lag.muted", "true");
    set_config("group.g.lag.muted", "false");
    assert_true(has_finding("group_stalled", "", ""));
    set_config("group.g.lag.muted", "");
    assert_false(has_finding("group_stalled", "", ""));
    set_config("group.g*.lag.muted", "");
    set_config("group.gg*.lag.muted", "true");
    assert_true(has_finding("group_stalled", "", ""));
    commit_as("g", "m", epoch, 100);
    assert_false(warns("group_stalled", ""));
    expect_healthy("g");
}

static void mute_ends_by_itself_and_is_a_note_if_it_does_not(void **state)
{
    int32_t epoch = join("g", "t", false);

    write_records(&topic, 0, 100);
    commit_as("g", "m", epoch, 17);
    set_config("group.g.lag.muted", "true");
    door_run(&d, LAG_MONITOR_MS + 1000);
    assert_false(has_finding("group_muted", "", ""));
    set_config("group.g.lag.objective.seconds", "5");
    door_run(&d, LAG_MONITOR_MS + 1000);
    assert_true(has_finding("group_muted", "\"g\" has a lag objective, but is muted", "group.g.lag.muted=false"));
    assert_int_equal(lag_of("g")->muted_until_ms, 0);

    set_config("group.g.lag.muted", "1m");
    assert_in_range(lag_of("g")->muted_until_ms - sim_world_wall_ms(d.world), 58000, 62000);
    assert_false(has_finding("group_muted", "", ""));
    assert_false(warns("group_lag_objective", ""));
    door_run(&d, 45000);
    assert_true(warns("group_lag_objective", ""));
    assert_false(lag_of("g")->muted);
}

static void group_behind_an_open_transaction_says_so(void **state)
{
    int32_t epoch = join("g", "t", false);

    set_config("group.lag.tolerance.seconds", "10");
    write_records(&topic, 0, 5);
    write_transaction_within(SESSION_MS, false);
    write_records(&topic, 0, 5);
    commit_as("g", "m", epoch, 4);
    door_run(&d, 2000);
    assert_false(lag_of("g")->status->waits_for_transaction); /* it has a record to read */
    commit_as("g", "m", epoch, 5);
    assert_true(lag_of("g")->partitions[0]->status->waits_for_transaction);
    expect_healthy("g");
    door_run(&d, 70000);
    assert_string_equal(lag_of("g")->status->status, "waiting");
    assert_int_equal(lag_of("g")->n_alarms, 0);

    set_config("group.g.lag.objective.seconds", "5");
    door_run(&d, 2 * (uint64_t)LAG_MONITOR_MS);
    assert_string_equal(lag_of("g")->status->status, "stalled");
    assert_true(lag_of("g")->status->waits_for_transaction);
    commit_as("g", "m", epoch, 7); /* so it reads uncommitted records */
    assert_false(lag_of("g")->status->waits_for_transaction);
}

static void open_transaction_does_not_hide_that_a_group_was_overtaken(void **state)
{
    int32_t epoch = join("g", "t", false);

    set_config("group.lag.tolerance.seconds", "10");
    write_records(&topic, 0, 5);
    write_transaction_within(SESSION_MS, false);
    commit_as("g", "m", epoch, 2);
    delete_records(5);
    door_run(&d, 70000);
    assert_string_equal(lag_of("g")->status->status, "falling_behind");
    assert_true(lag_of("g")->status->waits_for_transaction);
}

static void stall_soon_after_the_start_is_a_warning(void **state)
{
    int32_t epoch = join("g", "t", false);

    set_config("group.lag.tolerance.seconds", "5");
    write_records(&topic, 0, 100);
    for (int offset = 1; offset <= 4; offset++) {
        commit_as("g", "m", epoch, offset);
        door_run(&d, 1000);
    }
    door_run(&d, 35000);
    assert_true(warns("group_stalled", "at offset 4 of t/0"));
}

static void forecast_follows_retention_by_age_and_by_size(void **state)
{
    set_topic_config("t", "retention.ms", "-1");
    commit("g", 0);
    write_records(&topic, 0, 100);
    assert_int_equal(lag_of("g")->status->loss_in_ms, -1);
    set_topic_config("t", "retention.ms", "3600000");
    assert_in_range(lag_of("g")->status->loss_in_ms, 3595000, 3600000);

    set_topic_config("t", "retention.bytes", "1100000"); /* 100 batches */
    for (int i = 0; i < 40; i++) {
        write_records(&topic, 0, 100);
        door_run(&d, 1000);
    }
    assert_in_range(lag_of("g")->status->loss_in_ms, 50000, 75000);
    set_config("group.lag.tolerance.seconds", "5");
    assert_false(warns("group_retention_risk", ""));
    set_topic_config("t", "retention.ms", "75000");
    assert_true(warns("group_retention_risk", "retention may delete unread records in"));
    assert_true(has_finding("group_retention_risk", "", "if nobody needs the group: cairn group delete g"));
    set_topic_config("t", "retention.hold.groups", "g");
    assert_false(warns("group_retention_risk", ""));
    assert_true(lag_of("g")->status->loss_in_ms > 3600000);
}

static void markers_and_aborted_records_at_the_end_are_neither_lag_nor_loss(void **state)
{
    int32_t epoch = join("g", "t", false);

    set_config("group.g.lag.objective.seconds", "1");
    write_transaction(true);
    commit_as("g", "m", epoch, 1);
    write_transaction(false);
    assert_false(warns("group_lag_objective", ""));
    assert_int_equal(lag_of("g")->partitions[0]->lag, 3);
    assert_int_equal(lag_of("g")->partitions[0]->lag_ms, 0);

    /* As after a start from a snapshot, the leader has to read the log to know. */
    leader_partition(&topic)->unread = (struct partition_unread){0};
    assert_false(warns("group_lag_objective", ""));
    expect_healthy("g");

    delete_records(4);
    expect_healthy("g");
    write_records(&topic, 0, 5);
    delete_records(9);
    assert_int_equal(lag_of("g")->status->lost_records, 5);
}

static void expect_nothing_unread(int64_t lag)
{
    for (int i = 0; i < 2; i++) {
        assert_false(warns("group_lag_objective", ""));
        assert_int_equal(lag_of("g")->partitions[0]->lag, lag);
        assert_int_equal(lag_of("g")->partitions[0]->lag_ms, 0);
        expect_healthy("g");
        leader_partition(&topic)->unread = (struct partition_unread){0}; /* as after a start from a snapshot */
    }
}

/* The keys are the characters of @keys. A capital letter is a tombstone for the small one. */
static void write_keys(const char *keys)
{
    Cairn__Native__ProduceRequest m = CAIRN__NATIVE__PRODUCE_REQUEST__INIT;
    Cairn__Native__ProducePartition part = CAIRN__NATIVE__PRODUCE_PARTITION__INIT;
    Cairn__Native__ProducePartition *parts = &part;
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
    struct record_builder b;
    uint8_t memory[256];
    uint8_t *batch;
    size_t size;

    record_builder_init(&b, memory, sizeof memory);
    for (const char *at = keys; *at != '\0'; at++) {
        char key = (char)tolower(*at);
        assert_int_equal(record_builder_append(&b, &key, 1, key == *at ? "v" : NULL, key == *at ? 1 : -1, NULL, 0,
                                               sim_world_wall_ms(d.world)),
                         0);
    }
    assert_int_equal(record_builder_finish(&b, &stamp, NULL, &batch, &size), 0);
    part.topic_id = (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
    part.size = (uint32_t)size;
    m.partitions = &parts;
    m.n_partitions = 1;
    assert_int_equal(door_wait_produce(c, door_send(c, CALL_PRODUCE, &m.base, batch, size), LIMIT_MS, NULL), 0);
    door_disconnect(c);
}

static void dropped_duplicates_at_the_end_are_not_unread(void **state)
{
    int32_t epoch = join("g", "t", false);

    set_config("group.g.lag.objective.seconds", "1");
    set_topic_config("t", "once.by", "key");
    write_keys("a");
    commit_as("g", "m", epoch, 1);
    write_keys("a");
    expect_nothing_unread(1);

    write_keys("abab"); /* only offset 3 is new */
    assert_true(warns("group_lag_objective", ""));
    commit_as("g", "m", epoch, 3);
    assert_true(warns("group_lag_objective", ""));
    commit_as("g", "m", epoch, 4);
    expect_nothing_unread(2);
}

static void compacted_records_at_the_end_are_not_unread(void **state)
{
    int32_t epoch = join("g", "t", false);

    set_config("group.g.lag.objective.seconds", "1");
    set_topic_config("t", "cleanup.policy", "compact");
    set_topic_config("t", "delete.retention.ms", "1000");
    set_topic_config("t", "max.compaction.lag.ms", "1000");
    write_keys("ab");
    write_keys("B");
    commit_as("g", "m", epoch, 1);
    door_run(&d, 240000);
    expect_nothing_unread(2);
}

static void member_that_crashes_before_its_first_commit_is_a_warning(void **state)
{
    Cairn__Native__ConsumerHeartbeatRequest leave = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;

    leave.group = TEXT("g");
    leave.member = TEXT("m");
    leave.epoch = -1;
    set_config("group.lag.tolerance.seconds", "5");
    write_records(&topic, 0, 7);
    for (int i = 0; i < 4; i++) {
        (void)join("g", "t", false);
        write_records(&topic, 0, 10);
        door_run(&d, LAG_MONITOR_MS);
        release(ASK(coordinator_of("g"), CONSUMER_HEARTBEAT, &leave, consumer_heartbeat));
        door_run(&d, LAG_MONITOR_MS);
    }
    assert_true(warns("group_stalled", "without advancing it"));
    assert_true(has_finding("group_stalled", "without a commit in t/0", ""));
    assert_string_equal(lag_of("g")->status->status, "stalled"); /* although it has no member now */
    assert_int_equal(lag_of("g")->partitions[0]->lag, 47);
    assert_int_equal(lag_of("g")->n_alarms, 1);
    commit("g", 1);
    assert_string_equal(lag_of("g")->status->status, "stopped");
}

static void description_omits_hidden_topics(void **state)
{
    Cairn__Native__DescribeGroupsRequest m = CAIRN__NATIVE__DESCRIBE_GROUPS_REQUEST__INIT;
    Acl rule = acl_make("ANONYMOUS", ACL_DESCRIBE, ACL_GROUP, "g", "*");

    m.groups = &(char *){TEXT("g")};
    m.n_groups = 1;
    (void)join("g", "t", false);
    assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_ACLS, &rule.base, true)), 0);
    for (int enforced = 0; enforced <= 1; enforced++) {
        set_config("authorization", enforced ? "enforce" : "off");
        Cairn__Native__DescribeGroupsResponse *r = ASK(coordinator_of("g"), DESCRIBE_GROUPS, &m, describe_groups);
        assert_int_equal(r->groups[0]->members[0]->assignment.len, enforced ? 10 : 21); /* without and with t/0 */
        release(r);
    }
}

static void offsets_of_a_topic_that_is_no_longer_read_count_if_watched(void **state)
{
    struct uuid other;

    assert_int_equal(door_create_topic(&d, "u", 1, 3, &other), 0);
    set_config("group.lag.tolerance.seconds", "1");
    commit("g", 0);
    (void)join("g", "u", false);
    write_records(&topic, 0, 100);
    delete_records(50);
    door_run(&d, 2 * (uint64_t)LAG_MONITOR_MS);
    assert_string_equal(ask_lag("g", false)->status->status, "keeping_up");
    assert_int_equal(answer->groups[0]->n_alarms, 0);

    set_config("group.g*.lag.objective.seconds", "1");
    assert_true(warns("group_lag_objective", "no member subscribes to t/0"));
    assert_true(has_finding("group_lost_records", "lost 50", ""));
    set_config("group.g.lag.objective.seconds", "0");
    assert_int_equal(ask_lag("g", false)->n_alarms, 0);
}

static void offsets_of_watched_groups_do_not_expire(void **state)
{
    static const struct {
        const char *name;
        bool has_member; /* which reads another topic */
        size_t n_kept;
    } groups[] = {
        {"pay-a", false, 1}, {"pay-b", true, 1}, {"pay-test-a", false, 0}, {"pay-test-b", false, 1}, {"pa", true, 0}};
    struct uuid other;

    for (unsigned i = 0; i < d.n; i++) {
        cluster_shards(service_cluster(node_service(d.nodes[i].node)))->groups.offset_retention_ms = 60000;
    }
    assert_int_equal(door_create_topic(&d, "u", 1, 3, &other), 0);
    set_config("group.pay-*.lag.objective.seconds", "1");
    set_config("group.pay-test-*.lag.objective.seconds", "0");
    set_config("group.pay-test-b.lag.objective.seconds", "1");
    (void)coordinator_of("pa");
    door_run(&d, SESSION_MS / 4); /* so the sessions outlast the first search for expired offsets */
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++) {
        commit(groups[i].name, 0);
        if (groups[i].has_member) {
            (void)join(groups[i].name, "u", false);
        }
    }
    door_run(&d, SESSION_MS - 60000);
    write_records(&topic, 0, 1);
    door_run(&d, 2000);
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++) {
        const Cairn__Native__GroupLag *lag = ask_lag(groups[i].name, false);
        size_t n = 0;

        for (size_t k = 0; k < lag->n_partitions; k++) {
            n += lag->partitions[k]->lag == 1;
        }
        assert_int_equal(n, groups[i].n_kept);
        assert_int_equal(lag->n_alarms > 0, groups[i].n_kept > 0);
    }
}

static void offset_beyond_the_end_is_a_stall(void **state)
{
    set_config("group.g.lag.objective.seconds", "1");
    write_records(&topic, 0, 10);
    commit("g", 500);
    assert_string_equal(lag_of("g")->status->status, "stalled");
    assert_true(warns("group_stalled", "beyond the end, 10"));
    commit("g", 10);
    expect_healthy("g");
}

static void stopped_service_outlasts_a_restart(void **state)
{
    Cairn__Native__ConsumerHeartbeatRequest leave = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;

    set_config("group.lag.tolerance.seconds", "1");
    commit_as("g", "m", join("g", "t", false), 0);
    expect_healthy("g");
    struct group_status *g = lag_status_of(node_service(d.nodes[coordinator_of("g") - 1].node), "g");
    g->history.members_since_ms -= LAG_SERVICE_HOURS * INT64_C(3600000); /* in place of running for so long */
    leave.group = TEXT("g");
    leave.member = TEXT("m");
    leave.epoch = -1;
    release(ASK(coordinator_of("g"), CONSUMER_HEARTBEAT, &leave, consumer_heartbeat));
    write_records(&topic, 0, 10);
    door_run(&d, LAG_MONITOR_MS + 1000);
    restart_all();
    assert_true(warns("group_stopped", "has no members any more"));
}

static void subscription_to_a_missing_topic_is_no_stall(void **state)
{
    set_config("group.g.lag.objective.seconds", "1");
    commit("g", 0);
    (void)join("g", "former-name", false);
    write_records(&topic, 0, 100);
    door_run(&d, 2 * (uint64_t)LAG_MONITOR_MS);
    assert_false(warns("group_stalled", ""));
}

/* ---- the account; tests/integration/group_account.py and cairn-sim --account have more ------------------------------
 */

static struct uuid create_for_retries(const char *name)
{
    struct uuid id;

    assert_int_equal(door_create_topic(&d, name, 1, 3, &id), 0);
    set_topic_config(name, "errors.deadletterqueue.group.enable", "true");
    return id;
}

/* Returns the id of g.failed. */
static struct uuid enable_retries(const char *attempts)
{
    (void)create_for_retries("g.retry");
    (void)create_for_retries("dlq.g");
    set_config("group.g.retries.enable", "true");
    set_config("group.g.share.delivery.count.limit", attempts);
    set_config("group.g.retry.backoff.ms", "36000000");
    set_config("group.g.retry.backoff.max.ms", "36000000");
    return create_for_retries("g.failed");
}

static bool warns_after(uint64_t ms, const char *code, const char *text)
{
    door_run(&d, ms + LAG_MONITOR_MS);
    return has_finding(code, text, "");
}

static void outage_is_a_warning_that_outlasts_its_coordinator_but_poison_is_none(void **state)
{
    struct uuid failed = enable_retries("24");
    int32_t epoch = join("g", "t", false);

    set_config("group.lag.tolerance.seconds", "4");
    write_records(&topic, 0, 1000);
    write_records(&failed, 0, 100);
    commit_as("g", "m", epoch, 1000);
    assert_false(warns_after(30000, "group_failing", ""));
    write_records(&topic, 0, 30); /* every second offset might be a marker */
    write_records(&failed, 0, 15);
    commit_as("g", "m", epoch, 1030);
    assert_true(warns_after(30000, "group_failing", "115 wait for another attempt"));
    door_kill(&d, coordinator_of("g"));
    assert_true(warns_after(5000, "group_failing", "115 wait for another attempt"));
}

static void outage_is_a_warning_although_another_groups_partition_is_offline(void **state)
{
    struct uuid failed = enable_retries("24");
    struct uuid other;

    assert_int_equal(door_create_topic(&d, "dlq.other", 3, 1, &other), 0);
    set_topic_config("dlq.other", "errors.deadletterqueue.group.enable", "true");
    set_config("group.lag.tolerance.seconds", "4");
    door_kill(&d, 3);
    door_run(&d, 35000);
    int32_t epoch = join("g", "t", false);
    write_records(&topic, 0, 1000);
    write_records(&failed, 0, 100);
    commit_as("g", "m", epoch, 1000);
    assert_false(warns_after(30000, "group_failing", ""));
    write_records(&topic, 0, 30);
    write_records(&failed, 0, 15);
    commit_as("g", "m", epoch, 1030);
    assert_true(warns_after(30000, "group_failing", "115 wait for another attempt"));
    assert_false(ask_lag("g", false)->account->complete);
}

/* The finding @code about dead letters is a note, and a warning while the group is watched. */
static void expect_warning_only_if_watched(const char *code)
{
    for (int is_watched = 1; is_watched >= 0; is_watched--) {
        set_config("group.g.lag.objective.seconds", is_watched ? "86400" : "");
        const Cairn__Native__GroupLag *lag = ask_lag("g", false);
        assert_int_equal(lag->n_alarms, is_watched);
        assert_string_equal(is_watched ? lag->alarms[0] : lag->notes[0], code);
    }
}

static void dead_letters_are_open_then_expiring_then_lost(void **state)
{
    struct uuid failed = enable_retries("1");

    set_topic_config("dlq.g", "retention.hold.unfinished", "false");
    set_topic_config("dlq.g", "retention.ms", "200000");
    write_records(&failed, 0, 3); /* no group has ever existed */
    assert_true(warns_after(120000, "group_dead_letters", "has 3 open dead letters; the oldest is 2 min old"));
    assert_false(has_finding("group_dead_letters_expiring", "", ""));
    assert_true(warns_after(25000, "group_dead_letters_expiring", "from \"dlq.g\""));
    expect_warning_only_if_watched("group_dead_letters_expiring");
    door_run(&d, 40000);
    set_topic_config("dlq.g", "retention.ms", "1000");
    commit("other", 0);
    restart_all();
    assert_true(warns_after(0, "group_dead_letters_lost", "lost 3 dead letters"));
    expect_warning_only_if_watched("group_dead_letters_lost");
    assert_int_equal(ask_lag("g", true)->acknowledged_records, 3);
    restart_all();
    assert_false(warns_after(0, "group_dead_letters_lost", ""));
}

static void expect_account(int64_t retrying, int64_t lost, bool complete)
{
    restart_all();
    door_run(&d, 2000);
    const Cairn__Native__GroupAccount *a = ask_lag("g", false)->account;
    assert_int_equal(a->retrying_records, retrying);
    assert_int_equal(a->lost_records, lost);
    assert_int_equal(a->complete, complete);
}

static void deleted_topics_count_without_any_node_remembering_them(void **state)
{
    Cairn__Native__DeletedTopicsRequest m = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;
    struct uuid failed = enable_retries("24");

    topic = metadata_fsm_topic_named(service_metadata(node_service(d.nodes[0].node)), "g.retry")->id;
    m.name = TEXT("g.retry");
    commit("g", 2);
    write_records(&topic, 0, 5);
    for (m.action = DELETED_TOPICS_UNDELETE; m.action <= DELETED_TOPICS_PURGE; m.action++) {
        expect_account(3, 0, true);
        assert_int_equal(door_delete_topic(&d, "g.retry"), 0);
        expect_account(0, 3, true);
        release(ASK(1, DELETED_TOPICS, &m, deleted_topics));
    }
    expect_account(0, 3, true);
    assert_int_equal(ask_lag("g", true)->acknowledged_records, 3);
    write_records(&failed, 0, 1);
    assert_int_equal(door_purge_topic(&d, "g.failed"), 0);
    (void)create_for_retries("g.failed");
    restart_all();
    assert_true(warns_after(0, "group_lost_records", "may have lost retries"));
    assert_false(ask_lag("g", false)->account->complete);
    (void)ask_lag("g", true);
    expect_account(0, 0, true);
}

static bool has_coordinator(void *data)
{
    for (unsigned i = 0; i < d.n; i++) {
        if (d.nodes[i].node == NULL || !service_is_current(node_service(d.nodes[i].node))) {
            return false;
        }
    }
    return service_coordinator_of(node_service(d.nodes[0].node), "g") != 0;
}

/* The first requests come before the nodes have read the rules of queues, and before g.failed has its queue. */
static void expect_account_after_restarts(int64_t unread, int64_t retrying)
{
    for (unsigned restart = 0; restart < 8; restart++) {
        for (unsigned id = 1; id <= d.n; id++) {
            door_kill(&d, id);
            door_start(&d, id);
        }
        assert_true(sim_world_run_until_true(d.world, has_coordinator, NULL, 30 * SIM_S));
        admin = door_connect_admin(&d, 1);
        const Cairn__Native__GroupAccount *a = NULL;
        for (unsigned i = 0; a == NULL || !a->complete; i++) {
            assert_in_range(i, 0, 1000);
            door_run(&d, 10);
            a = ask_lag("g", false)->account;
        }
        assert_int_equal(a->unread_records, unread);
        assert_int_equal(a->retrying_records, retrying);
    }
}

static void account_has_its_retries_right_after_a_restart(void **state)
{
    struct uuid failed = enable_retries("24");

    commit("g", 0);
    write_records(&failed, 0, 7);
    expect_account_after_restarts(0, 7);
}

/* Without members, only the partitions know that the group reads them. */
static void leave_unread_records_to_share_group(void)
{
    Cairn__Native__ConsumerHeartbeatRequest leave = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;
    static struct member m;

    (void)join("g", "t", true);
    member_open(&m, "g", 0);
    assert_int_equal(member_poll(&m), 0);
    member_close(&m);
    leave.group = TEXT("g");
    leave.member = TEXT("m");
    leave.epoch = -1;
    leave.share = true;
    release(ASK(coordinator_of("g"), CONSUMER_HEARTBEAT, &leave, consumer_heartbeat));
    write_records(&topic, 0, 7);
}

static void account_has_its_queues_right_after_a_restart(void **state)
{
    leave_unread_records_to_share_group();
    expect_account_after_restarts(7, 0);
}

/* ask_lag() needs node 1. */
static const Cairn__Native__GroupAccount *account_from_any_node(void)
{
    Cairn__Native__GroupLagRequest m = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;
    struct node *running = d.nodes[d.nodes[0].node == NULL].node;

    m.groups = &(char *){TEXT("g")};
    m.n_groups = 1;
    release(answer);
    answer = ASK(await_leader(service_internal_group(node_service(running), "g")), GROUP_LAG, &m, group_lag);
    assert_non_null(answer->groups[0]->account);
    return answer->groups[0]->account;
}

static void account_is_incomplete_while_the_only_replica_of_a_queue_is_away(void **state)
{
    assert_int_equal(door_purge_topic(&d, "t"), 0);
    assert_int_equal(door_create_topic(&d, "t", 1, 1, &topic), 0);
    leave_unread_records_to_share_group();
    door_run(&d, 35000); /* until then, every node expects elections after its start */
    assert_true(ask_lag("g", false)->account->complete);
    unsigned node = door_leader(&d, &topic, 0);
    door_kill(&d, node);
    door_run(&d, 5000);
    const Cairn__Native__GroupAccount *a = account_from_any_node();
    assert_false(a->complete);
    door_start(&d, node);
    for (unsigned i = 0; !a->complete; i++) {
        assert_in_range(i, 0, 10000);
        door_run(&d, 1);
        a = account_from_any_node();
    }
    assert_int_equal(a->unread_records, 7);
}

static void retries_that_a_deleted_group_may_have_read_are_only_a_note(void **state)
{
    door_defaults(&d);
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    admin = door_connect_admin(&d, 1);
    struct uuid failed = enable_retries("24");

    set_config("group.lag.tolerance.seconds", "4");
    set_config("group.g.retry.backoff.ms", "1");
    write_records(&failed, 0, 7);
    door_run(&d, 5000); /* the records must be older than the nodes' starts */
    restart_all();
    assert_true(warns_after(30000, "group_retries_unread", "not known whether it had read the 7 records"));
    assert_false(has_finding("group_retries_unread", "waited", ""));
    assert_null(ask_lag("g", false)->account);
    write_records(&failed, 0, 2);
    assert_true(warns_after(30000, "group_retries_unread", "2 records have waited"));
}

static void retries_of_a_group_that_has_never_existed_stay_a_warning(void **state)
{
    struct uuid failed = enable_retries("24");

    set_config("group.lag.tolerance.seconds", "4");
    set_config("group.g.retry.backoff.ms", "1");
    write_records(&failed, 0, 7);
    assert_true(warns_after(40000, "group_retries_unread", "7 records have waited"));
    restart_all();
    assert_true(warns_after(0, "group_retries_unread", "7 records have waited"));
}

static void check_names_the_groups_with_most_dead_letters(void **state)
{
    char name[64];
    struct uuid id;

    for (uint32_t i = 1; i <= 7; i++) { /* no coordinator exists, so one node has them all */
        (void)snprintf(name, sizeof name, "dlq.g%u", i);
        (void)create_for_retries(name);
        (void)snprintf(name, sizeof name, "g%u.failed", i);
        id = create_for_retries(name);
        write_records(&id, 0, i);
        (void)snprintf(name, sizeof name, "group.g%u.share.delivery.count.limit", i);
        set_config(name, "1");
        (void)snprintf(name, sizeof name, "group.g%u.retries.enable", i);
        set_config(name, "true");
    }
    assert_true(warns_after(LAG_MONITOR_MS, "group_dead_letters", "2 more consumer groups"));
    for (uint32_t i = 1; i <= 7; i++) {
        (void)snprintf(name, sizeof name, "\"g%u\" has %u open", i, i);
        assert_int_equal(has_finding("group_dead_letters", name, ""), i > 2);
    }
}

/* The member's client has dropped "t" from its subscription, and goes on with "u". */
static void topic_that_the_members_may_no_longer_read_is_a_warning(void **state)
{
    Acl rules[] = {acl_make("ANONYMOUS", ACL_READ, ACL_GROUP, "g", "*"),
                   acl_make("ANONYMOUS", ACL_READ, ACL_TOPIC, "u", "*"),
                   acl_make("ANONYMOUS", ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME, "*")};
    struct uuid other;

    assert_int_equal(door_create_topic(&d, "u", 1, 3, &other), 0);
    set_config("group.g.lag.objective.seconds", "5");
    commit("g", 0);
    write_records(&topic, 0, 7);
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_ACLS, &rules[i].base, true)), 0);
    }
    set_config("authorization", "enforce");
    (void)join("g", "u", false);
    assert_true(warns_after(2 * (uint64_t)LAG_MONITOR_MS, "group_topic_unread", "7 records have waited in \"t\""));
}

static void share_group_whose_members_may_not_join_is_a_warning(void **state)
{
    Acl rules[] = {acl_make("ANONYMOUS", ACL_READ, ACL_GROUP, "g", "*"),
                   acl_make("ANONYMOUS", ACL_DESCRIBE, ACL_CLUSTER, ACL_CLUSTER_NAME, "*")};
    Cairn__Native__ConsumerHeartbeatRequest m = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;
    static struct member member;
    char *topics = TEXT("t");

    set_config("group.lag.tolerance.seconds", "4");
    m.group = TEXT("g");
    m.member = TEXT("m");
    m.share = true;
    (void)join("g", "t", true);
    member_open(&member, "g", 0);
    write_records(&topic, 0, 1);
    (void)member_poll(&member);
    member_close(&member);
    m.epoch = -1;
    release(ASK(coordinator_of("g"), CONSUMER_HEARTBEAT, &m, consumer_heartbeat));
    write_records(&topic, 0, 20);
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_ACLS, &rules[i].base, true)), 0);
    }
    set_config("authorization", "enforce");
    assert_false(warns_after(30000, "group_topic_unread", ""));
    m.epoch = 0;
    m.topics = &topics;
    m.n_topics = 1;
    m.rebalance_timeout_ms = SESSION_MS;
    struct door_conn *c = door_connect(&d, coordinator_of("g"));
    assert_int_equal(access_call(c, CALL_CONSUMER_HEARTBEAT, &m.base), ERR_TOPIC_FORBIDDEN);
    door_disconnect(c);
    assert_true(warns_after(0, "group_topic_unread", "records have waited in \"t\""));
}

static void stall_outlasts_its_coordinator(void **state)
{
    int32_t epoch = join("g", "t", false);

    write_records(&topic, 0, 100);
    for (int offset = 1; offset <= 4; offset++) {
        commit_as("g", "m", epoch, offset);
        door_run(&d, 1000);
    }
    door_run(&d, 320000);
    assert_true(warns("group_stalled", "at offset 4 of t/0"));
    door_kill(&d, coordinator_of("g"));
    door_run(&d, 5000);
    assert_true(warns("group_stalled", "stalled for 5 min at offset 4 of t/0"));
}

static void group_that_is_watched_by_name_is_missed(void **state)
{
    set_config("group.g*.lag.objective.seconds", "5");
    set_config("group.g.lag.objective.seconds", "0");
    assert_false(warns_after(1000, "group_missing", ""));
    set_config("group.g.lag.objective.seconds", "5");
    assert_true(warns_after(1000, "group_missing", "\"g\" has a lag objective")); /* no coordinator exists yet */
    commit("other", 0);
    assert_true(warns_after(1000, "group_missing", "\"g\" has a lag objective"));
    assert_int_equal(ask_lag("g", false)->error, ERR_GROUP_NOT_FOUND);
    commit("g", 0);
    assert_false(warns_after(1000, "group_missing", ""));
}

static void fill_two_partitions(void)
{
    assert_int_equal(door_create_topic(&d, "two", 2, 3, &topic), 0);
    write_records(&topic, 0, 100);
    write_records(&topic, 1, 100);
}

/* It takes a second for each record of partition 0. */
static void work_through(int32_t epoch, int64_t begin, int64_t end)
{
    for (int64_t offset = begin; offset < end; offset++) {
        door_run(&d, 1000);
        commit_as("g", "m", epoch, offset + 1);
    }
}

static void member_that_reads_one_partition_at_a_time_is_only_slow(void **state)
{
    set_config("group.lag.tolerance.seconds", "4");
    fill_two_partitions();
    int32_t epoch = join("g", "two", false);

    work_through(epoch, 0, 30);
    assert_in_range(ask_lag("g", false)->status->catch_up_ms, 150000, 190000);
    commit_in("g", "m", epoch, 1, 1);
    work_through(epoch, 30, 75);
    assert_string_equal(ask_lag("g", false)->status->status, "falling_behind");
    assert_true(has_finding("group_falling_behind", "", ""));
    assert_false(has_finding("group_stalled", "", ""));
    for (int64_t end = 100; end < 120; end++) { /* now it keeps up there, and still leaves the other one alone */
        write_records(&topic, 0, 1);
        work_through(epoch, end, end + 1);
    }
    assert_true(has_finding("group_stalled", "at offset 1 of two/1", ""));
}

static void share_group_counts_partitions_that_it_has_never_fetched(void **state)
{
    Cairn__Native__ConsumerHeartbeatRequest leave = CAIRN__NATIVE__CONSUMER_HEARTBEAT_REQUEST__INIT;
    static struct member m;

    set_config("group.g.share.adaptive.delivery.enable", "false");
    set_config("group.g.share.auto.offset.reset", "earliest");
    fill_two_partitions();
    (void)join("g", "two", true);
    member_open(&m, "g", 0);
    assert_int_equal(member_poll(&m), 100);
    assert_int_equal(member_poll(&m), 0);
    member_close(&m);
    leave.group = TEXT("g");
    leave.member = TEXT("m");
    leave.epoch = -1;
    leave.share = true;
    release(ASK(coordinator_of("g"), CONSUMER_HEARTBEAT, &leave, consumer_heartbeat));
    assert_int_equal(ask_lag("g", false)->account->unread_records, 100);
    set_config("group.g.lag.objective.seconds", "5");
    assert_true(warns("group_lag_objective", "no consumer is running to read two/1"));
}

static void new_topic_is_not_leaderless(void **state)
{
    Cairn__Native__CreateTopicRequest m = CAIRN__NATIVE__CREATE_TOPIC_REQUEST__INIT;

    m.name = TEXT("new");
    m.partitions = 30;
    m.replication = 3;
    door_run(&d, 1000);
    uint32_t request = door_send(admin, CALL_CREATE_TOPIC, &m.base, NULL, 0);
    for (int i = 0; i < 50; i++) {
        assert_false(has_finding("leaderless", "", ""));
    }
    door_answer_free(door_wait(admin, request, LIMIT_MS));
}

/* It leads nothing, so no question to a leader waits for it. */
static void node_that_has_just_hung_counts_as_down(void **state)
{
    Cairn__Native__DrainNodeRequest drain = CAIRN__NATIVE__DRAIN_NODE_REQUEST__INIT;
    unsigned hung = 1;

    drain.node = door_leader(&d, &topic, 0);
    while (hung == drain.node || hung == service_controller(node_service(d.nodes[0].node), NULL)) {
        hung++;
    }
    sim_node_pause(d.nodes[hung - 1].machine);
    door_run(&d, 200);
    Cairn__Native__DrainNodeResponse *r = ASK(drain.node, DRAIN_NODE, &drain, drain_node);
    assert_int_equal(r->stopping, 2); /* with the metadata group */
    release(r);
    sim_node_resume(d.nodes[hung - 1].machine);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(loss_survives_reset_and_restart_until_it_is_acknowledged, open_monitored,
                                        close_all),
        cmocka_unit_test_setup_teardown(loss_is_counted_if_the_consumer_resets_at_once, setup, close_all),
        cmocka_unit_test_setup_teardown(loss_is_counted_if_an_operator_resets_at_once, setup, close_all),
        cmocka_unit_test_setup_teardown(share_group_loses_records_too, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(stalled_partition_names_its_member_unless_muted, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(mute_ends_by_itself_and_is_a_note_if_it_does_not, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(group_behind_an_open_transaction_says_so, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(open_transaction_does_not_hide_that_a_group_was_overtaken, open_monitored,
                                        close_all),
        cmocka_unit_test_setup_teardown(stall_soon_after_the_start_is_a_warning, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(forecast_follows_retention_by_age_and_by_size, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(markers_and_aborted_records_at_the_end_are_neither_lag_nor_loss, open_monitored,
                                        close_all),
        cmocka_unit_test_setup_teardown(offsets_of_a_topic_that_is_no_longer_read_count_if_watched, open_monitored,
                                        close_all),
        cmocka_unit_test_setup_teardown(offsets_of_watched_groups_do_not_expire, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(subscription_to_a_missing_topic_is_no_stall, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(offset_beyond_the_end_is_a_stall, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(stopped_service_outlasts_a_restart, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(stall_outlasts_its_coordinator, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(outage_is_a_warning_that_outlasts_its_coordinator_but_poison_is_none,
                                        open_monitored, close_all),
        cmocka_unit_test_setup_teardown(outage_is_a_warning_although_another_groups_partition_is_offline,
                                        open_monitored, close_all),
        cmocka_unit_test_setup_teardown(dead_letters_are_open_then_expiring_then_lost, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(deleted_topics_count_without_any_node_remembering_them, setup, close_all),
        cmocka_unit_test_setup_teardown(account_has_its_retries_right_after_a_restart, setup, close_all),
        cmocka_unit_test_setup_teardown(account_has_its_queues_right_after_a_restart, setup, close_all),
        cmocka_unit_test_setup_teardown(account_is_incomplete_while_the_only_replica_of_a_queue_is_away, setup,
                                        close_all),
        cmocka_unit_test_teardown(retries_that_a_deleted_group_may_have_read_are_only_a_note, close_all),
        cmocka_unit_test_setup_teardown(retries_of_a_group_that_has_never_existed_stay_a_warning, open_monitored,
                                        close_all),
        cmocka_unit_test_setup_teardown(check_names_the_groups_with_most_dead_letters, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(topic_that_the_members_may_no_longer_read_is_a_warning, open_monitored,
                                        close_all),
        cmocka_unit_test_setup_teardown(share_group_whose_members_may_not_join_is_a_warning, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(group_that_is_watched_by_name_is_missed, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(member_that_reads_one_partition_at_a_time_is_only_slow, open_monitored,
                                        close_all),
        cmocka_unit_test_setup_teardown(share_group_counts_partitions_that_it_has_never_fetched, open_monitored,
                                        close_all),
        cmocka_unit_test_setup_teardown(description_omits_hidden_topics, setup, close_all),
        cmocka_unit_test_setup_teardown(node_that_has_just_hung_counts_as_down, setup, close_all),
        cmocka_unit_test_setup_teardown(new_topic_is_not_leaderless, setup, close_all),
        cmocka_unit_test_setup_teardown(dropped_duplicates_at_the_end_are_not_unread, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(compacted_records_at_the_end_are_not_unread, open_monitored, close_all),
        cmocka_unit_test_setup_teardown(member_that_crashes_before_its_first_commit_is_a_warning, open_monitored,
                                        close_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
