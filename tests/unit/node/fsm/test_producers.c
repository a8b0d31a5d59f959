/* The table of a partition's producers, against a plain array. */
#include "node/fsm/partition/producers.h"
#include "tests/unit/proto/base/check.h"

#define IDS_MAX 500
#define STEPS 3000

static int64_t id_of(unsigned i)
{
    return i % 2 == 0 ? i : (int64_t)i << 40;
}

static void add_and_remove(struct producers *t, unsigned ids)
{
    bool known[IDS_MAX] = {false};
    uint64_t random = ids;
    uint32_t count = 0;

    for (int step = 0; step < STEPS; step++) {
        random = random * UINT64_C(6364136223846793005) + 1;
        unsigned i = (unsigned)(random >> 33) % ids;
        if (known[i]) {
            producers_remove(t, producers_find(t, id_of(i)));
            count--;
        } else {
            assert_int_equal(producers_note(t, &(struct record_batch_header){.producer_id = id_of(i)}, step, 0), 0);
            count++;
        }
        known[i] = !known[i];
        assert_int_equal(producers_count(t), count);
        for (unsigned k = 0; k < ids; k++) {
            const struct producer *p = producers_find(t, id_of(k));
            assert_true(known[k] ? p != NULL && p->id == id_of(k) : p == NULL);
        }
    }
}

static void producers_are_found_while_others_come_and_go(void **state)
{
    static const unsigned sizes[] = {1, 3, 7, 12, 40, IDS_MAX};
    struct producers *t = producers_new();

    producers_age(t)->ms = 5;
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        add_and_remove(t, sizes[i]);
        producers_clear(t);
        assert_null(producers_oldest(t));
    }
    assert_int_equal(producers_age(t)->ms, 5);
    producers_free(t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(producers_are_found_while_others_come_and_go)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
