/* The background verification of the backup, on whole nodes in the simulated world. */
#include "node/fsm/partition/partition_tier.h"
#include "node/shard/partition/partition_internal.h"
#include "tests/unit/node/fixture/backup_calls.h"

#define FINDING "backup_objects_unreadable"

/* Has points, packs, a full copy in several parts, and segments. */
static void back_up(void)
{
    fill(&topic, 5);
    set_config("backup.interval.ms", "1000");
    set_config("backup.object.bytes", "4096");
    set_config("backup.full.after.bytes", "16384");
    set_config("backup.verify.requests.per.hour", "3600000");
    switch_on();
    set_topic_config("t", "segment.ms", "1000");
    set_topic_config("t", "remote.storage.enable", "true");
    AWAIT_STATUS(partition_fsm_tier(leader_partition(&topic)->fsm)->n > 0)
    take_complete_point();
}

static struct sim_bucket_object *first_object(const char *part)
{
    for (size_t i = 0; i < sim_bucket_size(d.world); i++) {
        if (strstr(sim_bucket_at(d.world, i)->key, part) != NULL) {
            return sim_bucket_at(d.world, i);
        }
    }
    fail_msg("no object has %s in its name", part);
    return NULL;
}

static void await_pass(void)
{
    ask(ACTION(STATUS));
    int64_t since_ms = status->now_ms;
    AWAIT_STATUS(status->verified_ms > since_ms)
    assert_int_equal(status->unreadable_objects, 0);
    assert_false(has_finding(FINDING, "", ""));
}

/* Applied twice, it leaves the object as it was. @error 0: corruption. */
static void toggle_fault(struct sim_bucket_object *object, int error)
{
    object->data[10] ^= error == 0;
    object->get_error ^= error;
}

static void every_kind_of_object_and_of_failure_is_reported_until_it_is_repaired(void **state)
{
    static const struct {
        const char *part;
        int error;
    } faults[] = {{"/seg-", 0},  {"/seg-", ERR_FORBIDDEN}, {"/seg-", ERR_NOT_FOUND}, {"/points/", ERR_IO},
                  {"/full-", 0}, {"/packs/", ERR_TIMEOUT}, {"/packs/", 0},           {"/points/", 0}};
    char key[256];

    back_up();
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        await_pass();
        snprintf(key, sizeof key, "%s", first_object(faults[i].part)->key);
        toggle_fault(sim_bucket_find(d.world, key), faults[i].error);
        AWAIT_STATUS(status->unreadable_objects == 1)
        int64_t found_ms = status->now_ms;
        assert_true(has_finding(FINDING, key + strlen(KEY_PREFIX), ""));
        door_run(&d, 12000);
        ask(ACTION(STATUS));
        assert_true(status->unreadable_objects == 1 && status->verified_ms < found_ms);
        toggle_fault(sim_bucket_find(d.world, key), faults[i].error);
    }
    await_pass();
}

static void new_points_stop_needing_a_corrupt_copy(void **state)
{
    back_up();
    struct object_name copy = point_row(newest, group_of("t"))->copy.last_part.name;
    uint64_t corrupt = copy.point;
    char name[OBJECT_NAME_SIZE];

    toggle_fault(object_named(object_name_format(metadata_fsm_cluster_id(metadata()), &copy, name)), 0);
    AWAIT_STATUS(status->unreadable_objects == 1)
    door_run(&d, 5000);
    take_complete_point();
    assert_true(point_row(newest, group_of("t"))->copy.last_part.name.point > corrupt);
    set_config("backup.retention.ms", "3000");
    set_config("backup.delete.delay.ms", "2000");
    await_pass();
}

static void an_outage_and_deletion_blame_no_object(void **state)
{
    back_up();
    set_short_times();
    set_topic_config("t", "retention.bytes", "10000");
    for (unsigned s = 0; s < 60; s++) {
        sim_bucket_knobs(d.world)->latency_max_ns = 100 * SIM_MS;
        sim_bucket_knobs(d.world)->down_until_ns = s >= 20 && s < 40 ? sim_world_now(d.world) + 2 * SIM_S : 0;
        fill(&topic, 1);
        door_run(&d, 1000);
        ask(ACTION(STATUS));
        assert_int_equal(status->unreadable_objects, 0);
    }
    await_pass();
}

static uint64_t gets_during(unsigned ms)
{
    uint64_t before = sim_bucket_counts(d.world)->requests[BUCKET_GET];

    door_run(&d, ms);
    return sim_bucket_counts(d.world)->requests[BUCKET_GET] - before;
}

static void it_keeps_to_its_budget_and_a_new_leader_continues_the_pass(void **state)
{
    back_up();
    set_config("backup.verify.requests.per.hour", "0");
    assert_int_equal(gets_during(60000), 0);
    set_config("backup.verify.requests.per.hour", "3600");
    assert_in_range(gets_during(30000), 20, 32);
    ask(ACTION(STATUS));
    int64_t began_ms = status->verifying_since_ms;
    assert_true(began_ms != 0);
    door_stop(&d, status->leader);
    door_run(&d, 2000);
    AWAIT_STATUS(status->verified_ms == began_ms)
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(every_kind_of_object_and_of_failure_is_reported_until_it_is_repaired),
        TEST(new_points_stop_needing_a_corrupt_copy),
        TEST(an_outage_and_deletion_blame_no_object),
        TEST(it_keeps_to_its_budget_and_a_new_leader_continues_the_pass),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
