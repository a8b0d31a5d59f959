#include <stdlib.h>

#include "node/service/backup/backup_rules.h"
#include "node/service/backup/segment_rules.h"
#include "tests/unit/proto/base/check.h"

#define MINUTE_MS INT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define WEEK_MS (7 * DAY_MS)

/* Frees @base. Points are numbered from 1. */
static struct point *next_point(struct point *base, int64_t step_ms, bool complete)
{
    struct point *point = calloc(1, sizeof *point);

    point->self.name =
        (struct object_name){.kind = OBJECT_POINT, .point = base == NULL ? 1 : base->self.name.point + 1};
    point->time_ms = (base == NULL ? 0 : base->time_ms) + step_ms;
    point->complete = complete;
    backup_point_follow(point, base);
    backup_point_expire(point, base, WEEK_MS, DAY_MS);
    point_free(base);
    return point;
}

static struct point *go_on(struct point *point, int64_t ms, bool complete)
{
    for (; ms > 0; ms -= MINUTE_MS) {
        point = next_point(point, MINUTE_MS, complete);
    }
    return point;
}

static int64_t age_of(const struct point *newest, uint64_t number)
{
    return (int64_t)(newest->self.name.point - number) * MINUTE_MS;
}

static void points_expire_after_the_retention_and_go_a_day_or_two_later(void **state)
{
    struct point *point = go_on(NULL, WEEK_MS, true);

    assert_int_equal(point->oldest, 0);
    point = go_on(point, 2 * DAY_MS + HOUR_MS, true);
    for (int hour = 0; hour < 48; hour++) {
        point = go_on(point, HOUR_MS, true);
        assert_in_range(age_of(point, point->oldest), WEEK_MS, WEEK_MS + 2 * HOUR_MS);
        assert_in_range(age_of(point, point->expiry.floor.name.point), WEEK_MS + DAY_MS,
                        WEEK_MS + 2 * DAY_MS + 2 * HOUR_MS);
    }
    point_free(point);
}

static void the_newest_complete_point_never_expires(void **state)
{
    struct point *point = go_on(NULL, DAY_MS, true);
    uint64_t complete = point->self.name.point;

    point = go_on(point, 4 * WEEK_MS, false);
    assert_in_range(point->oldest, 1, complete);
    assert_in_range(point->expiry.floor.name.point, 1, complete);
    point = go_on(point, MINUTE_MS, true);
    assert_in_range(age_of(point, point->oldest), WEEK_MS, WEEK_MS + DAY_MS);
    point_free(point);
}

static void a_wrong_clock_expires_nothing(void **state)
{
    struct point *point = go_on(NULL, DAY_MS, true);

    point = next_point(point, 100 * WEEK_MS, true);
    point = next_point(point, -100 * WEEK_MS, true);
    point = go_on(point, DAY_MS, true);
    assert_int_equal(point->oldest, 0);
    assert_in_range(point->age_ms, 2 * DAY_MS, 2 * DAY_MS + HOUR_MS);
    point_free(point);
}

static bool may_delete(const struct point *floor, enum object_kind kind, uint64_t group, uint64_t number)
{
    struct object_name name = {.kind = kind, .group = group, .point = number};

    return backup_may_delete(floor, backup_first_needed(floor), &name);
}

static void only_what_no_later_point_can_need_is_deleted(void **state)
{
    struct point_row rows[] = {
        {.group = 1, .since = 10, .first_pack = 60, .copy.last_part.name.point = 50},
        {.group = 2, .since = 40, .first_pack = 40},
        {.group = 3, .since = 10, .copy.last_part.name.point = 20},
    };
    struct point floor = {.self.name.point = 100, .rows = rows, .n_rows = ARRAY_SIZE(rows)};

    assert_true(may_delete(&floor, OBJECT_PACK, 0, 39) && may_delete(&floor, OBJECT_POINT, 0, 39));
    assert_false(may_delete(&floor, OBJECT_PACK, 0, 40) || may_delete(&floor, OBJECT_POINT, 0, 40));
    assert_true(may_delete(&floor, OBJECT_FULL, 1, 49));
    assert_false(may_delete(&floor, OBJECT_FULL, 1, 50) || may_delete(&floor, OBJECT_FULL, 3, 20));
    assert_false(may_delete(&floor, OBJECT_FULL, 1, 70)); /* its upload may not have ended at the floor */
    assert_true(may_delete(&floor, OBJECT_FULL, 2, 39));
    assert_false(may_delete(&floor, OBJECT_FULL, 2, 40));
    assert_true(may_delete(&floor, OBJECT_FULL, 4, 99)); /* the group has no row */
    assert_false(may_delete(&floor, OBJECT_FULL, 4, 101));
}

static void a_row_never_goes_back_to_an_older_copy(void **state)
{
    struct point point = {.self.name.point = 100};
    struct point_row row = {
        .group = 7, .since = 10, .index = 5, .copy = {{{OBJECT_FULL, 0, 7, 50, 1}, 1, 1, {0}}, 5, 1, 9}};
    struct full_copy copy = {{{OBJECT_FULL, 0, 7, 50, 2}, 1, 1, {0}}, 8, 1, 9};
    Cairn__Backup__ResultRow result = CAIRN__BACKUP__RESULT_ROW__INIT;
    struct full_copy_message message;

    result.index = 9;
    result.bytes = 64;
    result.fresh = true;
    result.copy = full_copy_encode(&copy, &message);
    assert_false(backup_row_advance(&point, &row, &result));
    copy.last_part.name.point = 51;
    result.copy = full_copy_encode(&copy, &message);
    assert_true(backup_row_advance(&point, &row, &result));
    assert_true(row.index == 9 && row.copy.index == 8 && row.first_pack == 100 && row.pack_bytes == 64 && !row.stale);
}

static void full_copies_are_due_by_age_and_by_size(void **state)
{
    struct point point = {.age_ms = WEEK_MS * 3 / 4};
    struct point_row row = {.first_pack = 1, .pack_bytes = 100, .copy.bytes = 1000};
    unsigned due = 0;

    for (row.group = 1024; row.group < 2024; row.group++) {
        due += backup_row_wants_copy(&point, &row, WEEK_MS, 500);
    }
    assert_in_range(due, 450, 550);
    point.age_ms = WEEK_MS;
    assert_true(backup_row_wants_copy(&point, &row, WEEK_MS, 500));
    assert_false(backup_row_wants_copy(&point, &(struct point_row){.copy.bytes = 1000}, WEEK_MS, 500));
    point.age_ms = 0;
    row.pack_bytes = 1000;
    assert_false(backup_row_wants_copy(&point, &row, WEEK_MS, 500));
    row.pack_bytes = 1001;
    assert_true(backup_row_wants_copy(&point, &row, WEEK_MS, 500));
    assert_false(backup_row_wants_copy(&point, &row, WEEK_MS, 2000));
}

/* ---- segments ---------------------------------------------------------------------------------------------------- */

#define GROUP 2000
#define FLOOR 50

/* At the floor the partition had the segments of 100 to 400. Since then it has lost the first one and got another. */
static struct tier_segment listed[] = {
    {.ref.name = {200, 300, 2}}, {.ref.name = {300, 400, 3}}, {.ref.name = {400, 500, 4}}};
static struct point_tier then;
static struct point_tier since;
static struct segment_inventory now;

static int setup_segments(void **state)
{
    then = (struct point_tier){.group = GROUP, .epoch = 1, .log_start = 100, .stored_end = 400, .last_id = 3};
    since = (struct point_tier){GROUP, .epoch = 1, .log_start = 200, .stored_end = 500, .last_id = 4, .changed = 55};
    now = (struct segment_inventory){.group = GROUP, .segments = listed, .n_segments = 3, .state = since};
    return 0;
}

static bool goes(int64_t begin, int64_t end, uint64_t id)
{
    struct point floor = {.self.name.point = FLOOR, .tiers = &then, .n_tiers = 1};
    struct point newest = {.self.name.point = FLOOR + 10, .tiers = &since, .n_tiers = 1};

    return segment_may_be_deleted(&floor, &newest, &now, &(struct segment_name){begin, end, id});
}

static void a_segment_goes_when_the_floor_no_longer_has_it(void **state)
{
    assert_true(goes(0, 100, 9));
    assert_false(goes(0, 101, 9));
    assert_false(goes(100, 200, 1));
    assert_false(goes(200, 300, 2));
    assert_false(goes(400, 500, 4));
}

static bool holds_up_erasure(int64_t begin, int64_t end, uint64_t id)
{
    struct point floor = {.self.name.point = FLOOR, .tiers = &then, .n_tiers = 1};

    return segment_has_deleted_records(&floor, &now, &(struct segment_name){begin, end, id});
}

static void a_dropped_segment_may_have_erased_keys(void **state)
{
    assert_false(holds_up_erasure(100, 200, 1));
    assert_false(holds_up_erasure(200, 300, 2));
    assert_false(holds_up_erasure(500, 600, 9));
    assert_true(holds_up_erasure(50, 150, 9));
    assert_true(holds_up_erasure(300, 400, 9));
    assert_true(holds_up_erasure(600, 700, 9));
    now.state.epoch += 2;
    assert_true(holds_up_erasure(500, 600, 9));
}

/* KAFKA-16511, 17062 and 20732. */
static void an_upload_that_was_never_committed_goes_once_that_is_certain(void **state)
{
    assert_true(goes(200, 300, 9));
    assert_true(goes(300, 450, 9));
    assert_false(goes(400, 450, 9)); /* a point after the floor may have had it */
    assert_false(goes(500, 600, 9));
    since.changed = FLOOR;
    then = since;
    assert_true(goes(500, 600, 9));
    now.may_store = true;
    assert_false(goes(500, 600, 9));
}

static void segments_outlive_the_end_of_tiering_until_the_floor_has_passed_it(void **state)
{
    since = (struct point_tier){GROUP, .epoch = 2, .log_start = 250, .stored_end = 250, .changed = 55};
    now = (struct segment_inventory){.group = GROUP, .state = since};
    assert_false(goes(300, 400, 3));
    assert_false(goes(400, 500, 4));
    since.changed = FLOOR;
    then = since;
    assert_true(goes(200, 300, 2));
    assert_true(goes(400, 500, 4));
    now.state.epoch = 3;
    assert_false(goes(400, 500, 9));
}

static void a_recovery_from_an_older_replica_deletes_nothing(void **state)
{
    now.n_segments = 1;
    now.state = (struct point_tier){GROUP, .epoch = 1, .log_start = 200, .stored_end = 300, .last_id = 2};
    assert_false(goes(300, 400, 3));
    now = (struct segment_inventory){.group = GROUP, .state.group = GROUP}; /* from an empty one */
    assert_false(goes(0, 50, 9));
    since = segments_row_follow(FLOOR + 5, &since, &now.state, NULL);
    now.state.log_start = now.state.stored_end = 1000;
    assert_false(goes(0, 50, 9));
}

static void a_stale_row_keeps_its_segments(void **state)
{
    const struct point_row stale = {.group = GROUP, .index = 7, .stale = true};
    const struct point_row fresh = {.group = GROUP, .index = 7};

    assert_int_equal(segments_row_follow(60, &then, &since, &stale).log_start, 100);
    assert_int_equal(segments_row_follow(60, &then, &then, &stale).changed, 60);
    assert_int_equal(segments_row_follow(60, &then, NULL, NULL).log_start, 100);
    assert_int_equal(segments_row_follow(60, &then, &since, &fresh).log_start, 200);
    assert_int_equal(segments_row_follow(60, &since, &since, &fresh).changed, 55);
}

static void only_a_purged_partition_loses_all_its_segments(void **state)
{
    struct point_row row = {.group = GROUP + 1};
    struct point floor = {.tiers = &then, .n_tiers = 1, .rows = &row, .n_rows = 1, .next_group = GROUP + 3};

    assert_false(segments_are_purged(&floor, GROUP));
    assert_false(segments_are_purged(&floor, GROUP + 1));
    assert_true(segments_are_purged(&floor, GROUP + 2));
    assert_false(segments_are_purged(&floor, GROUP + 3));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(points_expire_after_the_retention_and_go_a_day_or_two_later),
        cmocka_unit_test(the_newest_complete_point_never_expires),
        cmocka_unit_test(a_wrong_clock_expires_nothing),
        cmocka_unit_test(only_what_no_later_point_can_need_is_deleted),
        cmocka_unit_test(a_row_never_goes_back_to_an_older_copy),
        cmocka_unit_test(full_copies_are_due_by_age_and_by_size),
        cmocka_unit_test_setup(a_segment_goes_when_the_floor_no_longer_has_it, setup_segments),
        cmocka_unit_test_setup(an_upload_that_was_never_committed_goes_once_that_is_certain, setup_segments),
        cmocka_unit_test_setup(segments_outlive_the_end_of_tiering_until_the_floor_has_passed_it, setup_segments),
        cmocka_unit_test_setup(a_recovery_from_an_older_replica_deletes_nothing, setup_segments),
        cmocka_unit_test_setup(a_dropped_segment_may_have_erased_keys, setup_segments),
        cmocka_unit_test_setup(a_stale_row_keeps_its_segments, setup_segments),
        cmocka_unit_test_setup(only_a_purged_partition_loses_all_its_segments, setup_segments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
