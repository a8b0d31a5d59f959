/* The comparison of two clusters' erased keys. test_metadata_mirrors.c covers lists that overflow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "proto/native/erased_keys.h"

#define ITEMS 12
#define UNDONE ERASED_KEYS_UNDONE
#define COPY ERASED_KEYS_ON_COPY

struct list {
    size_t n;
    uint32_t checksums[ITEMS];
    int64_t accepted_ms[ITEMS];
    int64_t erased_ms[ITEMS];
    int64_t copied_ms;
    int64_t reversed_ms;
};

static struct erased_keys_side side_of(struct list *l, ErasedKeys *keys)
{
    *keys = (ErasedKeys){
        .copied_ms = l->copied_ms, .checksums = l->checksums, .accepted_ms = l->accepted_ms, .erased_ms = l->erased_ms};
    keys->n_checksums = keys->n_accepted_ms = keys->n_erased_ms = l->n;
    return (struct erased_keys_side){"it", l->n > 0 || l->copied_ms > 0 ? keys : NULL, l->reversed_ms};
}

/* How many of @one's keys @other lacks, as the text says. */
static long missing(struct list one, struct list other)
{
    ErasedKeys keys[2];
    char text[ERASED_KEYS_TEXT_SIZE];
    bool lacks = erased_keys_missing("t", side_of(&one, &keys[0]), side_of(&other, &keys[1]), text);

    return lacks ? strtol(text + strlen("it lacks the erasure of "), NULL, 10) : 0;
}

static void edge_cases(void **state)
{
    static const struct {
        const char *what;
        struct list one, other;
        long missing;
    } cases[] = {
        {"no erasures", {0}, {.n = 1, {7}, {10}}, 0},
        {"no list; each key counts once", {.n = 3, {0, 0xffff, 0}, {10, 10, 20}}, {0}, 2},
        {"the other cluster was first", {.n = 1, {7}, {20}}, {.n = 1, {7}, {10}}, 0},
        {"it was first, as a standby", {.n = 1, {7}, {20}}, {.n = 1, {7 | COPY}, {10}}, 1},
        {"the standby has repeated it", {.n = 1, {7}, {20}}, {.n = 2, {7 | COPY, 7 | COPY}, {10, 30}}, 0},
        {"which the primary need not", {.n = 2, {7 | COPY, 7 | COPY}, {10, 30}}, {.n = 1, {7}, {20}}, 0},
        {"erased again on the primary", {.n = 2, {7, 7}, {20, 40}}, {.n = 2, {7 | COPY, 7 | COPY}, {10, 30}}, 1},
        {"erased again on the standby", {.n = 2, {7 | COPY, 7 | COPY}, {20, 30}}, {.n = 1, {7}, {10}}, 1},
        {"only on the standby", {.n = 1, {7 | COPY}, {20}}, {0}, 1},
        {"both before a switchover", {.n = 1, {7 | COPY}, {20}}, {.n = 1, {7}, {10}, .reversed_ms = 30}, 0},
        {"a switchover between the two", {.n = 1, {7}, {40}}, {.n = 1, {7}, {10}, .reversed_ms = 30}, 1},
        {"erased again, or two keys with one checksum", {.n = 2, {7, 7}, {10, 30}}, {.n = 1, {7}, {20}}, 1},
        {"one later command covers both", {.n = 2, {7, 7}, {10, 30}}, {.n = 1, {7}, {30}}, 0},
        {"complete before the copy began", {.n = 1, {7}, {10}, {19}}, {.copied_ms = 20}, 0},
        {"complete as the copy began", {.n = 1, {7}, {10}, {20}}, {.copied_ms = 20}, 1},
        {"accepted before the copy, and not complete", {.n = 1, {7}, {10}}, {.copied_ms = 20}, 1},
        {"copied again by a reversal", {.n = 1, {7}, {10}, {40}}, {.n = 1, {7 | UNDONE}, {10}, .reversed_ms = 30}, 1},
        {"complete before that", {.n = 1, {7}, {10}, {20}}, {.n = 1, {7 | UNDONE}, {10}, .reversed_ms = 30}, 0},
        {"repeated after it", {.n = 1, {7}, {10}}, {.n = 2, {7 | UNDONE, 7}, {10, 40}, .reversed_ms = 30}, 0},
        {"the flag is no part of the checksum", {.n = 1, {7 | UNDONE}, {10}}, {.n = 1, {7}, {10}}, 0},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        if (missing(cases[i].one, cases[i].other) != cases[i].missing) {
            fail_msg("%s", cases[i].what);
        }
    }
}

/* The oracle is the workload: a request reaches the clusters in either order, and may never reach the second. Its
 * customer then stays there, and makes no more requests. The others may come back. */
static void exactly_the_forgotten_requests_are_reported(void **state)
{
    unsigned short random_state[3] = {0};

    for (int run = 0; run < 2000; run++) {
        struct list lists[2] = {0};
        bool stays[4] = {false};
        long lacks[2] = {0};

        for (int64_t now_ms = 1; now_ms < 2 * (int64_t)ITEMS; now_ms += 2) {
            uint32_t key = (uint32_t)nrand48(random_state) % 4;
            long first = nrand48(random_state) % 2;

            for (long i = 0; i < 2 && !stays[key]; i++) {
                struct list *l = &lists[first ^ i];
                l->checksums[l->n] = key;
                l->accepted_ms[l->n++] = now_ms + i;
                stays[key] = i == 0 && nrand48(random_state) % 4 == 0;
                lacks[first ^ 1] += stays[key];
            }
            assert_int_equal(missing(lists[0], lists[1]), lacks[1]);
            assert_int_equal(missing(lists[1], lists[0]), lacks[0]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(edge_cases),
                                       cmocka_unit_test(exactly_the_forgotten_requests_are_reported)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
