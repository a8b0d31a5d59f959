#include <stdlib.h>

#include "node/service/backup/backup_rules.h"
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(points_expire_after_the_retention_and_go_a_day_or_two_later),
        cmocka_unit_test(the_newest_complete_point_never_expires),
        cmocka_unit_test(a_wrong_clock_expires_nothing),
        cmocka_unit_test(only_what_no_later_point_can_need_is_deleted),
        cmocka_unit_test(a_row_never_goes_back_to_an_older_copy),
        cmocka_unit_test(full_copies_are_due_by_age_and_by_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
