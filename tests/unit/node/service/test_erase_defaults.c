/* What an erasure does without any config: it takes the copies from its topics, and has a deadline. */
#include <stdint.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/metadata/metadata_erasure.h"
#include "proto/record/record_builder.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/backup_calls.h"

#define DAY_MS INT64_C(86400000)
#define STEP_MS 30000 /* of real work for each day */
#define MARKER "diagnosis-of-eve"

static const struct metadata_erasure *erasure(void)
{
    return metadata_fsm_erasure(metadata());
}

/* @header may be NULL. */
static void put(const struct uuid *id, const char *key, const char *value, const char *header, const char *origin)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, id, 0));
    struct record_header h = {0};
    struct record_builder builder;
    uint8_t memory[1024];
    uint8_t *batch;
    size_t size;

    if (header != NULL) {
        h = (struct record_header){(const uint8_t *)header, (const uint8_t *)origin, (int32_t)strlen(header),
                                   (int32_t)strlen(origin)};
    }
    record_builder_init(&builder, memory, sizeof memory);
    assert_int_equal(record_builder_append(&builder, key, (int32_t)strlen(key), value, (int32_t)strlen(value), &h,
                                           header != NULL, sim_world_wall_ms(d.world)),
                     0);
    assert_int_equal(record_builder_finish(&builder, &RECORD_BATCH_PLAIN, NULL, &batch, &size), 0);
    assert_int_equal(door_wait_produce(c, door_send_produce(c, id, 0, batch, size, LIMIT_MS), LIMIT_MS, NULL), 0);
    door_disconnect(c);
}

static bool is_readable(const struct uuid *id, const char *value)
{
    struct door_fetch fetch = {.part_max_bytes = 1U << 20, .max_bytes = 1U << 20};
    struct door_conn *c = door_connect(&d, door_leader(&d, id, 0));
    struct door_answer *a = door_wait(c, door_send_fetch(c, id, &fetch), LIMIT_MS);

    assert_non_null(a);
    bool found = memmem(a->payload, a->header.payload_length, value, strlen(value)) != NULL;
    door_answer_free(a);
    door_disconnect(c);
    return found;
}

static bool is_in_bucket(const char *text)
{
    for (size_t i = 0; i < sim_bucket_size(d.world); i++) {
        const struct sim_bucket_object *object = sim_bucket_at(d.world, i);
        if (memmem(object->data, object->size, text, strlen(text)) != NULL) {
            return true;
        }
    }
    return false;
}

static Cairn__Native__EraseResponse *describe(void)
{
    Cairn__Native__EraseRequest m = CAIRN__NATIVE__ERASE_REQUEST__INIT;

    return ask_node(1, CALL_ERASE, &m, &cairn__native__erase_response__descriptor);
}

static void advance_clocks(int64_t ms)
{
    for (unsigned i = 0; i < d.n; i++) {
        struct sim_node *machine = d.nodes[i].machine;
        sim_node_set_clock(machine, sim_node_clock_offset_ms(machine) + ms, 0);
    }
}

static void pass_days(int days)
{
    for (int i = 0; i < days; i++) {
        advance_clocks(DAY_MS);
        door_run(&d, STEP_MS);
    }
}

/* A restore point ages by at most an hour for each later one. */
static void pass_days_with_backups(int days)
{
    for (int i = 0; i < 24 * days; i++) {
        advance_clocks(DAY_MS / 24);
        door_run(&d, 1000);
        run(ACTION(NOW));
    }
}

static void purge_a_topic(void)
{
    struct uuid patients;

    assert_int_equal(door_create_topic(&d, "patients", 1, 3, &patients), 0);
    put(&patients, "eve", MARKER, NULL, NULL);
    put(&topic, "bob", "kept", NULL, NULL);
    assert_int_equal(door_purge_topic(&d, "patients"), 0);
    door_run(&d, 100);
}

static int erase_with_copies(const char *key)
{
    Cairn__Native__EraseRequest m = CAIRN__NATIVE__ERASE_REQUEST__INIT;

    m.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS;
    m.topics = (char *[]){TEXT("other"), TEXT("t")};
    m.n_topics = 2;
    m.copy_topics = &(char *){TEXT("dlq.g")};
    m.keys = &(ProtobufCBinaryData){strlen(key), (uint8_t *)TEXT(key)};
    m.n_copy_topics = m.n_keys = 1;
    m.at_once = true;
    return access_call(admin, CALL_ERASE, &m.base);
}

static void only_the_copies_from_the_named_topics_are_erased(void **state)
{
    static const struct {
        const char *key, *value, *header, *origin;
        bool stays;
    } letters[] = {{"eve", "<node>", "original_topic", "t", false},
                   {"eve", "<report>", "failed_at", "t/0/7", false},
                   {"eve", "<spring>", "kafka_dlt-original-topic", "other", false},
                   {"eve", "<longer name>", "original_topic", "t2", true},
                   {"eve", "<third topic>", "failed_at", "invoices/0/7", true},
                   {"eve", "<own header>", "topic", "t", true},
                   {"eve", "<no header>", NULL, NULL, true},
                   {"bob", "<other key>", "original_topic", "t", true}};
    struct uuid dead;
    struct uuid other;

    set_config("erase.deadline.ms", "2592000000");
    assert_int_equal(door_create_topic(&d, "dlq.g", 1, 3, &dead), 0);
    assert_int_equal(door_create_topic(&d, "other", 1, 3, &other), 0);
    put(&topic, "eve", "<original>", NULL, NULL);
    for (size_t i = 0; i < sizeof letters / sizeof *letters; i++) {
        put(&dead, letters[i].key, letters[i].value, letters[i].header, letters[i].origin);
    }
    door_run(&d, STEP_MS);
    uint64_t round = erasure()->newest.id;
    assert_int_equal(erase_with_copies("eve"), 0);
    door_run(&d, STEP_MS);

    assert_int_equal(erasure()->newest.id, round);
    assert_false(is_readable(&topic, "<original>"));
    for (size_t i = 0; i < sizeof letters / sizeof *letters; i++) {
        assert_int_equal(is_readable(&dead, letters[i].value), letters[i].stays);
    }
    const ErasureResult *result = erasure()->results[2];
    assert_true(result->only_copies);
    assert_int_equal(result->records, 3);
}

static void a_cluster_without_purges_or_erased_keys_rewrites_nothing(void **state)
{
    fill(&topic, 2);
    pass_days(40);

    Cairn__Native__EraseResponse *s = describe();
    assert_int_equal(s->deadline_ms, 30 * DAY_MS);
    assert_int_equal(s->due_ms, 0);
    assert_int_equal(s->round, 0);
    assert_false(s->late);
    message_free(s);
}

static void a_purged_topic_leaves_the_disks_within_30_days(void **state)
{
    purge_a_topic();
    int64_t purged_ms = sim_world_wall_ms(d.world);
    pass_days(14);
    assert_int_equal(erasure()->newest.id, 0);
    pass_days(14);
    assert_true(erasure()->disks.time_ms > purged_ms);
    assert_false(has_finding("erasure_late", "", ""));
    assert_true(is_readable(&topic, "kept"));

    uint64_t round = erasure()->newest.id;
    pass_days(20);
    assert_int_equal(erasure()->newest.id, round);
}

static void a_node_that_is_down_makes_a_purge_late(void **state)
{
    purge_a_topic();
    door_kill(&d, 3);
    pass_days(27);
    assert_false(has_finding("erasure_late", "", ""));
    pass_days(2);
    assert_true(has_finding("erasure_late", "node 3", ""));
}

static void a_long_retention_of_the_backup_brings_the_round_forward(void **state)
{
    set_config("backup.retention.ms", "5184000000");
    switch_on();
    purge_a_topic();
    pass_days(2);
    assert_int_not_equal(erasure()->newest.id, 0);
    assert_false(has_finding("erasure_late", "", ""));
}

static void a_deadline_of_zero_begins_no_round(void **state)
{
    set_config("erase.deadline.ms", "0");
    purge_a_topic();
    pass_days(31);
    assert_int_equal(erasure()->newest.id, 0);
    assert_false(has_finding("erasure_late", "", ""));
}

static void erased_keys_and_purged_topics_leave_the_backup_within_30_days(void **state)
{
    struct uuid patients;

    assert_int_equal(door_create_topic(&d, "patients", 1, 3, &patients), 0);
    put(&patients, "ann", "purged-marker", NULL, NULL);
    set_topic_config("t", "retention.ms", "-1");
    set_config("backup.interval.ms", "1000"); /* a round waits for a few of these, by a clock that does not jump */
    put(&topic, "eve", MARKER, NULL, NULL);
    switch_on();
    assert_true(is_in_bucket(MARKER) && is_in_bucket("purged-marker"));
    erase_key("eve");
    pass_days_with_backups(1);
    assert_int_equal(door_purge_topic(&d, "patients"), 0);
    pass_days_with_backups(11);
    assert_false(is_in_bucket(MARKER));
    pass_days_with_backups(17);
    assert_false(is_in_bucket("purged-marker"));
    assert_false(has_finding("erasure_late", "", ""));
}

static int setup_last_release(void **state)
{
    door_defaults(&d);
    d.version_max = SAFE_DEFAULTS_VERSION - 1;
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    admin = door_connect_admin(&d, 1);
    return 0;
}

static void earlier_purges_get_their_deadline_when_the_upgrade_is_finalized(void **state)
{
    Cairn__Native__UpgradeClusterRequest finalize = CAIRN__NATIVE__UPGRADE_CLUSTER_REQUEST__INIT;

    purge_a_topic();
    assert_int_equal(erasure()->purged_ms, 0);
    assert_int_equal(erase_with_copies("eve"), ERR_VERSION);

    d.version_max = 0;
    for (unsigned id = 1; id <= d.n; id++) {
        door_kill(&d, id);
        door_start(&d, id);
    }
    door_run(&d, STEP_MS);
    admin = door_connect_admin(&d, 1);
    finalize.finalize = true;
    assert_int_equal(access_call(admin, CALL_UPGRADE_CLUSTER, &finalize.base), 0);
    door_run(&d, 100);
    assert_int_not_equal(erasure()->purged_ms, 0);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(only_the_copies_from_the_named_topics_are_erased),
        TEST(a_cluster_without_purges_or_erased_keys_rewrites_nothing),
        TEST(a_purged_topic_leaves_the_disks_within_30_days),
        TEST(a_node_that_is_down_makes_a_purge_late),
        TEST(a_long_retention_of_the_backup_brings_the_round_forward),
        TEST(a_deadline_of_zero_begins_no_round),
        TEST(erased_keys_and_purged_topics_leave_the_backup_within_30_days),
        cmocka_unit_test_setup_teardown(earlier_purges_get_their_deadline_when_the_upgrade_is_finalized,
                                        setup_last_release, teardown_backup),
    };

    cmocka_set_test_filter(argc > 1 ? argv[1] : "*");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
