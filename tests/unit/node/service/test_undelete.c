/* Deleted topics stay restorable until their time is over or their space is needed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/metadata/name_history.h"
#include "node/fsm/metadata/topic_origins.h"
#include "proto/kafka/messages/alter_configs.h"
#include "proto/native/operate.pb-c.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define SETTLE_MS 20000

static int change(uint32_t action, const char *name, const struct uuid *id, const char *new_name)
{
    Cairn__Native__DeletedTopicsRequest m = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;
    char text[UUID_TEXT_SIZE];

    m.action = action;
    m.name = TEXT(name);
    m.id = TEXT(id != NULL ? uuid_format(id, text) : "");
    m.new_name = TEXT(new_name);
    return access_call(admin, CALL_DELETED_TOPICS, &m.base);
}

static int undelete(const char *name)
{
    return change(DELETED_TOPICS_UNDELETE, name, NULL, "");
}

static size_t restorable(void)
{
    Cairn__Native__DeletedTopicsRequest m = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;
    Cairn__Native__DeletedTopicsResponse *r =
        ask_node(1, CALL_DELETED_TOPICS, &m, &cairn__native__deleted_topics_response__descriptor);
    size_t n = r->n_topics;

    cairn__native__deleted_topics_response__free_unpacked(r, NULL);
    return n;
}

static int64_t end_of(const struct uuid *id)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, id, 0));
    int64_t offset = -1;

    assert_int_equal(door_list_offset(c, id, 0, -1, &offset), 0);
    door_disconnect(c);
    return offset;
}

static void commit(int64_t offset)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset part = CAIRN__NATIVE__COMMIT_OFFSET__INIT;
    Cairn__Native__CommitOffset *parts = &part;
    struct door_conn *c = door_connect(&d, coordinator_of("g"));

    part.topic_id = (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
    part.offset = offset;
    m.group = TEXT("g");
    m.generation = -1;
    m.offsets = &parts;
    m.n_offsets = 1;
    assert_int_equal(access_call(c, CALL_COMMIT_OFFSETS, &m.base), 0);
    door_disconnect(c);
}

/* The only offset that the group shows; -1: it shows none. */
static int64_t committed(void)
{
    Cairn__Native__GroupLagRequest m = CAIRN__NATIVE__GROUP_LAG_REQUEST__INIT;
    Cairn__Native__GroupLagResponse *r;
    char *name = TEXT("g");
    int64_t offset;

    m.groups = &name;
    m.n_groups = 1;
    r = ask_node(coordinator_of("g"), CALL_GROUP_LAG, &m, &cairn__native__group_lag_response__descriptor);
    assert_true(r->groups[0]->n_partitions <= 1);
    offset = r->groups[0]->n_partitions == 1 ? r->groups[0]->partitions[0]->offset : -1;
    cairn__native__group_lag_response__free_unpacked(r, NULL);
    return offset;
}

static void restart_all(void)
{
    door_disconnect(admin);
    for (unsigned id = 1; id <= d.n; id++) {
        door_kill(&d, id);
    }
    door_run(&d, 1000);
    for (unsigned id = 1; id <= d.n; id++) {
        door_start(&d, id);
    }
    door_run(&d, SETTLE_MS);
    admin = door_connect_admin(&d, 1);
}

static int setup_snapshots(void **state)
{
    door_defaults(&d);
    d.shards = 2;
    d.snapshots = (struct group_snapshot_limits){.min_bytes = 1024, .state_percent = 10};
    door_open(&d, 5);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    admin = door_connect_admin(&d, 1);
    return 0;
}

static void records_configs_and_offsets_come_back_after_a_restart(void **state)
{
    unsigned leader = door_leader(&d, &topic, 0);

    set_topic_config("t", "max.message.bytes", "2000");
    write_records(&topic, 0, 5);
    commit(3);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    door_run(&d, SETTLE_MS);
    assert_int_equal(door_produce(door_connect(&d, leader), &topic, 0, 10), ERR_UNKNOWN_TOPIC);
    assert_int_equal(committed(), -1);
    for (int i = 0; i < 40; i++) { /* enough for snapshots */
        set_config("moves.concurrency", i % 2 == 0 ? "3" : "4");
    }
    restart_all();
    assert_int_equal(undelete("t"), 0);
    assert_int_equal(restorable(), 0);
    door_run(&d, 1000);
    assert_int_equal(end_of(&topic), 5);
    assert_int_equal(committed(), 3);
    assert_int_equal(door_produce(door_connect(&d, door_leader(&d, &topic, 0)), &topic, 0, 5000), ERR_BATCH_TOO_BIG);
    write_records(&topic, 0, 1);
    assert_int_equal(undelete("t"), ERR_UNKNOWN_TOPIC);
}

static void the_name_is_free_and_ids_tell_topics_apart(void **state)
{
    struct uuid second;
    struct uuid third;

    write_records(&topic, 0, 5);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &second), 0);
    assert_int_equal(undelete("t"), ERR_TOPIC_EXISTS);
    assert_int_equal(change(DELETED_TOPICS_UNDELETE, "t", NULL, "no good"), ERR_INVALID_TOPIC);
    assert_int_equal(change(DELETED_TOPICS_UNDELETE, "t", NULL, "__consumer_offsets"), ERR_TOPIC_EXISTS);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    assert_int_equal(undelete("t"), ERR_INVALID);
    assert_int_equal(change(DELETED_TOPICS_PURGE, "t", NULL, ""), ERR_INVALID);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &third), 0);
    assert_int_equal(change(DELETED_TOPICS_UNDELETE, "t", &topic, "old"), 0);
    assert_int_equal(end_of(&topic), 5);
    assert_int_equal(change(DELETED_TOPICS_PURGE, "t", &third, ""), ERR_UNKNOWN_TOPIC);
    assert_int_equal(change(DELETED_TOPICS_PURGE, "t", NULL, ""), 0);
    assert_int_equal(restorable(), 0);
    write_records(&third, 0, 1);
    assert_int_equal(door_delete_topic(&d, "old"), 0);
}

static int replace(const char *name)
{
    Cairn__Native__DeletedTopicsRequest m = CAIRN__NATIVE__DELETED_TOPICS_REQUEST__INIT;

    m.action = DELETED_TOPICS_UNDELETE;
    m.name = TEXT(name);
    m.replace = true;
    return access_call(admin, CALL_DELETED_TOPICS, &m.base);
}

static void a_replacement_is_one_command_and_can_be_undone(void **state)
{
    const struct metadata_fsm *m = cluster_metadata(node_cluster(d.nodes[0].node));
    struct uuid second;

    write_records(&topic, 0, 5);
    commit(3);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &second), 0);
    write_records(&second, 0, 2);
    assert_int_equal(replace("t"), 0);

    const struct name_change *taken = name_history_before(m, NULL);
    const struct name_change *released = name_history_before(m, taken);
    assert_true(released->released && uuid_equal(&released->topic, &second));
    assert_true(!taken->released && uuid_equal(&taken->topic, &topic));
    assert_int_equal(taken->replaced_index, released->index);
    int64_t replaced_ms = taken->time_ms;

    for (int i = 0; i < 40; i++) { /* enough for snapshots */
        set_config("moves.concurrency", i % 2 == 0 ? "3" : "4");
    }
    restart_all();
    assert_int_equal(end_of(&topic), 5);
    assert_int_equal(committed(), 3);

    struct topic_origins *origins = topic_origins_new(cluster_metadata(node_cluster(d.nodes[0].node)));
    const struct letter report = {.original.topic = "t"};
    const struct {
        int64_t failed_ms;
        const struct uuid *origin_id;
        bool is_certain;
    } rows[] = {{1, &topic, true},
                {replaced_ms - 1, &second, false},
                {replaced_ms, &topic, false},
                {replaced_ms + LATE_REPORT_MS, &topic, true}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct letter_topic found = letter_topic(origins, &report, rows[i].failed_ms);
        assert_true(uuid_equal(&found.origin_id, rows[i].origin_id));
        assert_int_equal(found.is_certain, rows[i].is_certain);
        assert_int_equal(found.name != NULL, rows[i].origin_id == &topic);
    }
    topic_origins_free(origins);

    assert_int_equal(replace("t"), 0);
    door_run(&d, 1000);
    assert_int_equal(end_of(&second), 2);
    assert_int_equal(committed(), -1);
}

static void a_refused_replacement_changes_nothing(void **state)
{
    struct uuid second;

    assert_int_equal(replace("t"), ERR_UNKNOWN_TOPIC);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    assert_int_equal(replace("t"), 0); /* no topic has the name */
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &second), 0);
    set_config("delete.topic.enable", "false");
    assert_int_equal(replace("t"), ERR_REFUSED);
    set_config("delete.topic.enable", "true");
    set_topic_config("t", "deletion.protection", "true");
    assert_int_equal(replace("t"), ERR_REFUSED);
    assert_int_equal(restorable(), 1);
    write_records(&second, 0, 1);
}

static void a_topic_is_purged_when_its_time_is_over(void **state)
{
    set_config("deleted.topic.retention.ms", "60000");
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    door_run(&d, 55000);
    assert_int_equal(restorable(), 1);
    door_run(&d, 10000);
    assert_int_equal(undelete("t"), ERR_UNKNOWN_TOPIC);
    set_config("deleted.topic.retention.ms", "0");
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    assert_int_equal(restorable(), 0);
}

/* Kafka's older call, which resets all configs that it does not name. */
static void reset_all_configs(void)
{
    struct kafka_alter_configs_request_resource resource = {.resource_type = 2, .resource_name = kafka_string("t")};
    struct kafka_alter_configs_request m = {.resources = &resource, .resources_count = 1};
    struct kafka_alter_configs_response r;
    struct kafka_door k;

    kafka_door_open(&k, &d, 1);
    kafka_door_ask(&k, KAFKA_API_ALTER_CONFIGS, 1, &m, &r);
    assert_int_equal(r.responses[0].error_code, 0);
    kafka_door_close(&k);
}

static void a_protected_topic_keeps_its_records(void **state)
{
    Cairn__Native__DeleteRecordsRequest m = CAIRN__NATIVE__DELETE_RECORDS_REQUEST__INIT;
    Cairn__Native__DeleteRecordsPartition part = CAIRN__NATIVE__DELETE_RECORDS_PARTITION__INIT;
    Cairn__Native__DeleteRecordsPartition *parts = &part;
    Cairn__Native__DeleteRecordsResponse *r;

    write_records(&topic, 0, 5);
    set_topic_config("t", "deletion.protection", "TRUE");
    reset_all_configs();
    assert_int_equal(door_delete_topic(&d, "t"), ERR_REFUSED);
    assert_int_equal(door_purge_topic(&d, "t"), ERR_REFUSED);
    part.topic_id = (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
    part.offset = 3;
    m.partitions = &parts;
    m.n_partitions = 1;
    r = ask_node(door_leader(&d, &topic, 0), CALL_DELETE_RECORDS, &m,
                 &cairn__native__delete_records_response__descriptor);
    assert_non_null(strstr(r->partitions[0]->error_text, "deletion.protection"));
    cairn__native__delete_records_response__free_unpacked(r, NULL);
    set_topic_config("t", "deletion.protection", "");
    assert_int_equal(door_purge_topic(&d, "t"), 0);
    assert_int_equal(restorable(), 0);
}

/* Two of its three nodes die, one after the other. */
static void a_deleted_topic_is_healed(void **state)
{
    const struct metadata_partition *p;
    unsigned victims[2] = {0};
    unsigned n = 0;

    write_records(&topic, 0, 5);
    set_config("heal.after.ms", "5000");
    p = metadata_fsm_topic(cluster_metadata(node_cluster(d.nodes[0].node)), &topic)->partitions;
    for (uint32_t i = 0; i < p->n_replicas && n < 2; i++) {
        if (p->replicas[i].node != 1) {
            victims[n++] = p->replicas[i].node;
        }
    }
    assert_int_equal(n, 2);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    door_kill(&d, victims[0]);
    door_run(&d, 120000);
    door_kill(&d, victims[1]);
    door_run(&d, SETTLE_MS);
    assert_int_equal(undelete("t"), 0);
    assert_int_equal(end_of(&topic), 5);
}

/* The code of the only finding about partitions without a leader; "" if there is none. */
static void expect_leaderless(const char *code)
{
    Cairn__Native__SurveyRequest m = CAIRN__NATIVE__SURVEY_REQUEST__INIT;
    Cairn__Native__SurveyResponse *r;
    const char *found = "";

    m.whole = m.findings = true;
    r = ask_node(1, CALL_SURVEY, &m, &cairn__native__survey_response__descriptor);
    for (size_t i = 0; i < r->n_findings; i++) {
        if (strstr(r->findings[i]->code, "leaderless") != NULL) {
            assert_string_equal(found, "");
            found = r->findings[i]->code;
        }
    }
    assert_string_equal(found, code);
    cairn__native__survey_response__free_unpacked(r, NULL);
}

static void a_deleted_topic_without_a_leader_is_reported(void **state)
{
    struct uuid id;

    assert_int_equal(door_create_topic(&d, "single", 3, 1, &id), 0);
    assert_int_equal(door_delete_topic(&d, "single"), 0);
    door_run(&d, 1000);
    expect_leaderless("");
    door_kill(&d, 3);
    door_run(&d, SETTLE_MS);
    expect_leaderless("deleted_topic_leaderless");
    uint64_t began = sim_world_now(d.world);
    assert_true(undelete("single") == 0 && sim_world_now(d.world) - began < 5000 * SIM_MS);
    assert_int_equal(door_delete_topic(&d, "single"), 0);
    assert_int_equal(change(DELETED_TOPICS_PURGE, "single", NULL, ""), 0);
    door_run(&d, 1000);
    expect_leaderless("");
}

static void a_deleted_topic_does_not_hold_up_a_decommission(void **state)
{
    Cairn__Native__ChangeNodeRequest m = CAIRN__NATIVE__CHANGE_NODE_REQUEST__INIT;
    struct uuid wide;

    assert_int_equal(door_create_topic(&d, "wide", 1, d.n, &wide), 0);
    assert_int_equal(door_delete_topic(&d, "wide"), 0);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    door_run(&d, SETTLE_MS);
    m.node = d.n;
    m.change = METADATA_NODE_LEAVE;
    d.nodes[d.n - 1].doomed = true;
    assert_int_equal(access_call(admin, CALL_CHANGE_NODE, &m.base), 0);
    door_run(&d, 1000);
    assert_int_equal(undelete("wide"), ERR_UNKNOWN_TOPIC);
    assert_int_equal(undelete("t"), 0);
}

static int setup_small_log(void **state)
{
    door_defaults(&d);
    d.log_max_bytes = 16 << 20;
    door_open(&d, 1);
    admin = door_connect_admin(&d, 1);
    return 0;
}

static void fill(const char *name, unsigned batches)
{
    struct door_conn *c = door_connect(&d, 1);

    assert_int_equal(door_create_topic(&d, name, 1, 1, &topic), 0);
    for (unsigned i = 0; i < batches; i++) {
        assert_int_equal(door_produce(c, &topic, 0, 50000), 0);
        door_run(&d, 10);
    }
    door_disconnect(c);
}

/* Together the three topics are larger than the log. */
static void space_is_given_up_before_records_are_refused(void **state)
{
    fill("older", 160);
    assert_int_equal(door_delete_topic(&d, "older"), 0);
    fill("newer", 10);
    assert_int_equal(door_delete_topic(&d, "newer"), 0);
    door_run(&d, SETTLE_MS);
    assert_int_equal(restorable(), 2);
    fill("t", 170);
    assert_int_equal(undelete("older"), ERR_UNKNOWN_TOPIC);
    assert_int_equal(undelete("newer"), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(records_configs_and_offsets_come_back_after_a_restart, setup_snapshots,
                                        teardown),
        TEST(the_name_is_free_and_ids_tell_topics_apart),
        cmocka_unit_test_setup_teardown(a_replacement_is_one_command_and_can_be_undone, setup_snapshots, teardown),
        TEST(a_refused_replacement_changes_nothing),
        TEST(a_topic_is_purged_when_its_time_is_over),
        TEST(a_protected_topic_keeps_its_records),
        cmocka_unit_test_setup_teardown(a_deleted_topic_is_healed, setup_snapshots, teardown),
        cmocka_unit_test_setup_teardown(a_deleted_topic_does_not_hold_up_a_decommission, setup_snapshots, teardown),
        TEST(a_deleted_topic_without_a_leader_is_reported),
        cmocka_unit_test_setup_teardown(space_is_given_up_before_records_are_refused, setup_small_log, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
