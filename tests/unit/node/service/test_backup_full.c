/* How a full bucket frees space, on whole nodes in the simulated world. */
#include <stdlib.h>

#include "node/fsm/partition/partition_tier.h"
#include "node/shard/partition/partition_internal.h"
#include "raft/bucket/read/backup_verify.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/backup_calls.h"

#define MIB (UINT64_C(1) << 20)
#define BATCH_BYTES 250000
#define WAIT_MS 20000 /* several times what an expired object takes to go */

static struct uuid large;

/* ---- helpers ---- */

static void write_batches(const struct uuid *id, unsigned n)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, id, 0));

    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(door_produce(c, id, 0, BATCH_BYTES), 0);
    }
    door_disconnect(c);
}

static void leave_room(uint64_t bytes)
{
    sim_bucket_knobs(d.world)->capacity_bytes = sim_bucket_bytes(d.world) + bytes;
}

static void let_points_expire(void)
{
    set_config("backup.retention.ms", "3000");
    set_config("backup.delete.delay.ms", "2000");
}

static void tier(const char *name)
{
    set_topic_config(name, "segment.ms", "1000");
    set_topic_config(name, "remote.storage.enable", "true");
    set_topic_config(name, "local.retention.bytes", "0");
}

/* The newest point needs 5 MB of packs, in which the records of "large" are mixed with those of "t". */
static void back_up_large_topic(void)
{
    assert_int_equal(door_create_topic(&d, "large", 1, 1, &large), 0);
    set_config("backup.interval.ms", "1000");
    switch_on();
    for (unsigned i = 0; i < 4; i++) {
        fill(&topic, 1);
        write_batches(&large, 5);
        take_complete_point();
    }
}

static void await_failing(void)
{
    AWAIT_STATUS(status->state == STATE(FAILING) && status->bucket_full)
}

static void await_complete_point(void)
{
    ask(ACTION(STATUS));
    int64_t since_ms = status->now_ms;
    AWAIT_STATUS(status->newest_complete != NULL && status->newest_complete->time_ms > since_ms)
}

static int try_reset(void)
{
    Cairn__Native__BackupRequest m = CAIRN__NATIVE__BACKUP_REQUEST__INIT;

    m.action = ACTION(RESET);
    return access_call(admin, CALL_BACKUP, &m.base);
}

static bool has_verified;

static void ignore_point(struct backup_verify *v, const struct point *point)
{
}

static void fail_on_damage(struct backup_verify *v, const char *text)
{
    fail_msg("%s", text);
}

static void verify_ended(struct backup_verify *v, int error, const char *errmsg)
{
    assert_int_equal(error, 0);
    has_verified = true;
}

/* The bucket has everything that the points need which its newest one offers. */
static void assert_intact(void)
{
    struct backup_verify *v = calloc(1, sizeof *v);
    char errmsg[ERRMSG_SIZE];
    struct source source;

    set_config("backup.interval.ms", "3600000");
    door_run(&d, 5000);
    assert_int_equal(source_open(&source, d.nodes[0].env, &(struct bucket_params){.url = URL}, errmsg), 0);
    v->cluster = "";
    v->depth = VERIFY_FOOTERS;
    v->point = ignore_point;
    v->damage = fail_on_damage;
    v->done = verify_ended;
    has_verified = false;
    backup_verify_start(v, &source);
    run_until_set(&has_verified);
    backup_verify_close(v);
    source_close(&source);
    free(v);
}

/* ---- expiry without new points ---- */

static void expired_points_are_deleted_although_no_point_can_be_written(void **state)
{
    set_config("backup.interval.ms", "1000");
    set_config("backup.full.interval.ms", "2000");
    switch_on();
    for (unsigned i = 0; i < 10; i++) {
        fill(&topic, 5);
        door_run(&d, 1000);
    }
    sim_bucket_knobs(d.world)->full = true;
    await_failing();
    size_t before = count_objects("/points/");
    door_run(&d, WAIT_MS);
    assert_int_equal(count_objects("/points/"), before);
    assert_true(has_finding("backup_bucket_full", "as they expire", "backup.retention.ms"));

    let_points_expire();
    AWAIT_STATUS(status->cannot_free_space)
    assert_true(count_objects("/points/") < before / 2);
    assert_non_null(object_named(status->newest_complete->name));
    assert_true(has_finding("backup_bucket_full", "newest restore point", "cairn backup reset"));

    /* A new leader and a longer retention must not bring back the points that are gone. */
    set_config("backup.retention.ms", "3600000");
    unsigned leader = status->leader;
    door_kill(&d, leader);
    door_start(&d, leader);
    door_run(&d, 3000);
    admin = leader == 1 ? door_connect_admin(&d, 1) : admin;
    sim_bucket_knobs(d.world)->full = false;
    take_complete_point();
    assert_false(has_finding("backup_bucket_full", "", ""));
    assert_intact();
}

static void the_newest_complete_point_stays_beside_newer_incomplete_ones(void **state)
{
    set_config("backup.interval.ms", "1000");
    set_config("backup.full.interval.ms", "2000");
    switch_on();
    leave_room(BATCH_BYTES / 2);
    write_batches(&topic, 1);
    AWAIT_STATUS(status->bucket_full && !status->newest->complete)
    uint64_t complete = status->newest_complete->number;
    door_run(&d, WAIT_MS);
    sim_bucket_knobs(d.world)->full = true;
    await_failing();
    let_points_expire();
    AWAIT_STATUS(status->cannot_free_space)
    assert_int_equal(status->oldest, complete);
    assert_non_null(object_named(status->newest_complete->name));
}

/* ---- leftovers ---- */

static void the_packs_of_a_point_that_did_not_fit_are_deleted(void **state)
{
    switch_on();
    uint64_t before = sim_bucket_bytes(d.world);
    uint64_t puts = sim_bucket_counts(d.world)->requests[BUCKET_PUT];
    leave_room(object_size(&newest->self));
    run(ACTION(NOW));
    assert_int_equal(status->state, STATE(FAILING));
    assert_int_equal(sim_bucket_counts(d.world)->requests[BUCKET_PUT] - puts, 2); /* a pack, and the point */
    assert_int_equal(sim_bucket_bytes(d.world), before);
}

static void the_parts_of_a_full_copy_that_was_given_up_are_deleted(void **state)
{
    write_batches(&topic, 4);
    set_config("backup.object.bytes", "65536");
    set_config("backup.full.after.bytes", "65536");
    sim_bucket_knobs(d.world)->capacity_bytes = 3 * BATCH_BYTES;
    set_config("bucket.url", URL);
    AWAIT_STATUS(sim_bucket_bytes(d.world) > 2 * BATCH_BYTES)
    set_topic_config("t", "backup.enable", "false");
    take_complete_point();
    door_run(&d, 1000);
    assert_true(sim_bucket_bytes(d.world) < BATCH_BYTES);
}

/* ---- the reserve ---- */

static void the_reserve_frees_the_packs_of_a_purged_topic_before_segments_take_it(void **state)
{
    back_up_large_topic();
    AWAIT_STATUS(status->reserve_bytes == MIB)
    assert_int_equal(door_create_topic(&d, "history", 1, 1, &(struct uuid){0}), 0);
    set_topic_config("history", "backup.enable", "false");
    tier("history");
    take_complete_point();
    leave_room(0);
    struct uuid history = metadata_fsm_topic_named(metadata(), "history")->id;
    for (unsigned i = 0; i < 8; i++) { /* more than the reserve, in segments that would leave nothing of it */
        write_batches(&history, 1);
        door_run(&d, 1500);
    }
    let_points_expire();
    AWAIT_STATUS(status->cannot_free_space)
    assert_int_equal(count_objects("/reserve/"), 1); /* it would not help yet */

    assert_int_equal(door_purge_topic(&d, "large"), 0);
    AWAIT_STATUS(count_objects("/reserve/") == 0)
    AWAIT_STATUS(status->state == STATE(RUNNING) && status->newest->complete)
    assert_int_equal(count_objects("/seg-"), 0);
    AWAIT_STATUS(partition_fsm_stored_end(leader_partition(&history)->fsm) == 8)
    await_complete_point();
    assert_true(sim_bucket_bytes(d.world) < 3 * MIB);
    assert_intact();
}

static void the_reserve_frees_segments_that_retention_has_dropped(void **state)
{
    assert_int_equal(door_create_topic(&d, "large", 1, 1, &large), 0);
    set_topic_config("large", "backup.enable", "false");
    set_config("backup.interval.ms", "1000");
    switch_on();
    tier("large");
    write_batches(&large, 20);
    AWAIT_STATUS(status->reserve_bytes == MIB)
    door_run(&d, 3000);
    leave_room(0);
    let_points_expire();
    AWAIT_STATUS(status->cannot_free_space)
    assert_int_equal(count_objects("/reserve/"), 1);
    set_topic_config("large", "retention.ms", "1000");
    AWAIT_STATUS(sim_bucket_bytes(d.world) < MIB)
    await_complete_point();
    assert_intact();
}

/* ---- the reset ---- */

static void only_an_operator_gives_up_the_newest_point(void **state)
{
    set_config("backup.reserve.max.bytes", "0");
    back_up_large_topic();
    tier("t");
    AWAIT_STATUS(partition_fsm_local_start(leader_partition(&topic)->fsm) > 0)
    assert_int_equal(try_reset(), ERR_REFUSED);
    leave_room(0);
    assert_int_equal(door_purge_topic(&d, "large"), 0);
    let_points_expire();
    AWAIT_STATUS(status->cannot_free_space)
    door_run(&d, WAIT_MS);
    assert_true(sim_bucket_bytes(d.world) > 4 * MIB);
    assert_non_null(object_named(status->newest_complete->name));

    /* The next leader must finish the deletion. */
    uint64_t last = status->newest->number;
    sim_bucket_knobs(d.world)->latency_max_ns = 200 * SIM_MS;
    assert_int_equal(try_reset(), 0);
    AWAIT_STATUS(status->resets == 1)
    unsigned leader = status->leader;
    door_kill(&d, leader);
    assert_true(count_objects("/points/") > 0);
    door_start(&d, leader);
    sim_bucket_knobs(d.world)->latency_max_ns = 0;
    door_run(&d, 3000);
    admin = leader == 1 ? door_connect_admin(&d, 1) : admin;
    await_complete_point();
    take_complete_point();
    assert_true(newest->rows[0].since > last);
    assert_true(sim_bucket_bytes(d.world) < MIB);
    assert_int_equal(count_objects("/seg-"), partition_fsm_tier(leader_partition(&topic)->fsm)->n);
    assert_intact();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(expired_points_are_deleted_although_no_point_can_be_written),
        TEST(the_newest_complete_point_stays_beside_newer_incomplete_ones),
        TEST(the_packs_of_a_point_that_did_not_fit_are_deleted),
        TEST(the_parts_of_a_full_copy_that_was_given_up_are_deleted),
        TEST(the_reserve_frees_the_packs_of_a_purged_topic_before_segments_take_it),
        TEST(the_reserve_frees_segments_that_retention_has_dropped),
        TEST(only_an_operator_gives_up_the_newest_point),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
