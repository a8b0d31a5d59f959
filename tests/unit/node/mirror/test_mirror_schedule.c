/* A schedule topic on a standby, and after its promotion. The source is scripted: "in" delivers to "out". */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/unit/node/fixture/promotion_calls.h"

#define RECORDS 10
#define LONG_ENOUGH_MS 30000 /* for a promotion that nothing stops */

static int set_up(void **state)
{
    scene_open(7, 0);
    source_set_config(input, "schedule.target", "out");
    source_set_config(input, "cleanup.policy", "compact");
    (void)source_append(input->partitions[0],
                        &(struct source_write){.records = RECORDS, .deliver_at = "1000000000000"});
    (void)source_append(input->partitions[0], &(struct source_write){.tombstones = true});
    set_mirror(false);
    AWAIT(is_caught_up(input) && is_caught_up(output));
    return 0;
}

static int tear_down(void **state)
{
    scene_close();
    return 0;
}

static int64_t delivered(void)
{
    return partition_fsm_high_watermark(partition_here("out", 0)) +
           partition_fsm_high_watermark(partition_here("out", 1));
}

static void a_standby_delivers_only_after_a_forced_promotion(void **state)
{
    change_topics("out", MIRROR_PROMOTED); /* so the target would take the records */
    door_run(&d, LONG_ENOUGH_MS);
    assert_true(is_open("out"));
    assert_int_equal(delivered(), 0);
    change_topics("in", MIRROR_PROMOTED);
    AWAIT(delivered() > 0);
    door_run(&d, LONG_ENOUGH_MS);
    assert_int_equal(delivered(), RECORDS - 1);
}

static void a_promotion_needs_the_pause_and_both_topics(void **state)
{
    change_topics("in", MIRROR_PROMOTING);
    door_run(&d, LONG_ENOUGH_MS);
    assert_true(has_note("promotion_waits", "still delivers at the source"));
    source_set_config(input, "schedule.paused", "true");
    door_run(&d, LONG_ENOUGH_MS);
    assert_true(has_note("promotion_waits", "must be promoted together"));
    assert_int_equal(topic_here("in")->mirroring.state, MIRROR_PROMOTING);
    change_topics("out", MIRROR_PROMOTING);
    AWAIT(is_open("in") && is_open("out"));
    door_run(&d, LONG_ENOUGH_MS);
    assert_int_equal(delivered(), 0);
    admin = door_connect_admin(&d, 1);
    set_topic_config("in", "schedule.paused", "false");
    AWAIT(delivered() == RECORDS - 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_standby_delivers_only_after_a_forced_promotion, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_promotion_needs_the_pause_and_both_topics, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
