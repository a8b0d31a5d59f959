/* The index of a schedule topic's pending records, against a plain array. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/fsm/schedule/schedule_index.h"

#define KEYS 5000
#define STEPS 50000

static struct schedule_key key_of(uint32_t number)
{
    return schedule_key_of((const uint8_t *)&number, sizeof number, 1);
}

static void it_yields_the_newest_record_of_each_key_by_due_time(void **state)
{
    static int64_t offsets[KEYS]; /* 0: none */
    struct schedule_index x = {0};
    uint32_t n = 0;

    for (uint32_t step = 1; step <= STEPS; step++) {
        struct schedule_key dice = key_of(KEYS + step);
        uint32_t key = dice.words[0] % KEYS;
        const struct schedule_entry *found = schedule_index_find(&x, key_of(key));
        assert_int_equal(found == NULL ? 0 : found->offset, offsets[key]);
        n -= offsets[key] != 0;
        offsets[key] = dice.words[1] % 3 == 0 ? 0 : step;
        if (offsets[key] == 0) {
            schedule_index_remove(&x, key_of(key));
        } else {
            struct schedule_entry entry = {key_of(key), step, .due_ms = dice.words[2] % 1000, .route = key};
            assert_int_equal(schedule_index_put(&x, &entry), 0);
            n++;
        }
        assert_int_equal(x.n, n);
    }
    assert_true(schedule_index_bytes(&x) < (uint64_t)n * 64);
    for (uint64_t due_ms = 0; n > 0; n--) {
        struct schedule_entry first = *schedule_index_first(&x);
        assert_true(first.due_ms >= due_ms);
        assert_int_equal(first.offset, offsets[first.route]);
        due_ms = first.due_ms;
        schedule_index_remove(&x, first.key);
    }
    assert_null(schedule_index_first(&x));
    assert_int_equal(schedule_index_bytes(&x), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(it_yields_the_newest_record_of_each_key_by_due_time)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
