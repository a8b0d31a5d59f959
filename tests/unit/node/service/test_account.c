/* The rules of a group's account, as tables. test_group_status.c has them on whole nodes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/service/consumer/consumer_internal.h"

#define PHASES 3
#define OLD_MS 600000

/* In each of so many samples, the position and the counts change by so much. */
struct phase {
    int samples;
    int64_t read;
    int64_t retrying;
    int64_t letters;
    bool failing; /* after the last of them */
};

static void failing_follows_the_recent_records(void **state)
{
    static const struct {
        const char *name;
        struct phase phases[PHASES];
    } rows[] = {
        {"all become dead letters", {{360, 100, 0, 100, true}, {2, 100, 0, 0, false}}},
        {"the same, slowly", {{9, 1, 0, 1, false}, {500, 1, 0, 1, true}, {21, 1, 0, 0, false}}},
        {"the same, with markers", {{360, 200, 0, 100, true}, {2, 200, 0, 0, false}}},
        {"nearly all", {{360, 100, 0, 90, true}, {3, 100, 0, 2, false}}},
        {"the attempts are used up", {{5, 100, 100, 0, true}, {5, 0, -100, 100, true}, {1, 100, 0, 0, false}}},
        {"the commits come late", {{1, 0, 0, 1000, false}, {10, 100, 0, 0, true}, {1, 100, 0, 0, false}}},
        {"the letters are discarded", {{5, 100, 0, 100, true}, {20, 0, 0, 0, true}, {1, 0, 0, -500, false}}},
        {"retries wait, and succeed", {{5, 100, 100, 0, true}, {1, 100, 0, 0, true}, {5, 0, -100, 0, false}}},
        {"no more records come", {{5, 100, 0, 100, true}, {40, 0, 0, 0, false}}},
        {"the same, but retries wait", {{5, 100, 100, 0, true}, {400, 0, 0, 0, true}}},
        {"poison among successes", {{1000, 100, 0, 5, false}, {1, 9, 0, 9, false}}},
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct failure_counts now = {.read = 1000};
        struct lag_group_sample gs = {.tolerance_ms = 60000, .failed_max = -1};
        struct failure_trend t = {0};

        (void)failure_trend_follow(&t, &now, 0, &gs);
        for (const struct phase *p = rows[i].phases; p < rows[i].phases + PHASES && p->samples > 0; p++) {
            for (int k = 0; k < p->samples; k++) {
                bool was_right = t.failing == p->failing;

                now.read += p->read;
                now.retrying += p->retrying;
                now.unresolved += p->retrying + p->letters;
                now.failed = now.unresolved;
                gs.now_ms += LAG_MONITOR_MS;
                (void)failure_trend_follow(&t, &now, 0, &gs);
                if (t.failing != p->failing && (was_right || k + 1 == p->samples)) {
                    fail_msg("%s: phase %td, sample %d", rows[i].name, p - rows[i].phases, k);
                }
            }
        }
    }
}

static void failures_are_compared_with_records_and_must_go_on(void **state)
{
    const struct failure_counts now = {.read = 200, .failed = 40, .unresolved = 40};
    struct lag_group_sample gs = {.tolerance_ms = 60000, .failed_max = -1};
    struct failure_trend with_markers = {0};

    assert_int_equal(failure_trend_follow(&(struct failure_trend){0}, &now, 0, &gs), -1);
    for (; gs.now_ms <= LAG_ALARM_FACTOR * gs.tolerance_ms; gs.now_ms += LAG_MONITOR_MS) {
        assert_int_equal(failure_trend_follow(&with_markers, &now, 50, &gs), 0);
    }
}

static void limit_tolerates_failures_but_no_outage(void **state)
{
    static const struct {
        const char *name;
        int64_t failed_max;
        int64_t read; /* in each sample, of which one fails */
        bool warns;
    } rows[] = {{"half fail, without a limit", -1, 2, true},
                {"half fail", 100, 2, false},
                {"half fail, beyond the limit", 50, 2, true},
                {"all fail", 100, 1, true},
                {"all fail, with any limit", INT64_MAX, 1, true}};
    const struct lag_group_history g = {.running = true, .allowed_ms = 60000};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct lag_group_sample gs = {.tolerance_ms = 60000, .failed_max = rows[i].failed_max};
        struct failure_counts now = {.read = 1000};
        struct failure_trend t = {0};
        struct group_account a = {0};

        for (; a.retrying < 60; gs.now_ms += LAG_MONITOR_MS) {
            a.failing_ms = failure_trend_follow(&t, &now, 0, &gs);
            now.read += rows[i].read;
            now.failed = now.unresolved = now.retrying = ++a.retrying;
        }
        account_evaluate(&a, &g, &gs);
        if (a.alarms != (unsigned)rows[i].warns << LAG_ALARM_FAILING) {
            fail_msg("%s: alarms %x", rows[i].name, a.alarms);
        }
    }
}

/* A partition that ends at offset 10. */
#define PART(ROLE, from, readable_to, stable_to)                                                                       \
    .role = LAG_ROLE_##ROLE, .offset = (from), .end_offset = 10, .lag = 10 - (from), .lag_ms = OLD_MS,                 \
    .unread = {.known = true, .readable_end = (readable_to), .stable_end = (stable_to), .expires_in_ms = OLD_MS}
#define READ .subscribed = true, .readable = true
#define UNREAD (1u << LAG_ALARM_RETRIES_UNREAD)
#define STOPPED (1u << LAG_ALARM_RETRIES_STOPPED)

static void old_records_warn_if_they_are_stuck(void **state)
{
    static const struct {
        const char *name;
        struct service_lag_part part;
        bool running;
        int64_t retrying;
        unsigned alarms;
    } rows[] = {
        {"the members read their retries", {PART(RETRY, 8, 10, 10), READ}, true, 2, 0},
        {"a batch job has left them", {PART(RETRY, 8, 10, 10), READ}, false, 2, 0},
        {"it has never committed there", {PART(RETRY, -1, 10, 10), READ}, false, 11, UNREAD},
        {"retention is about to delete them",
         {.role = LAG_ROLE_RETRY,
          .end_offset = 2,
          .lag = 2,
          .lag_ms = OLD_MS,
          .unread = {.known = true, .readable_end = 2},
          READ},
         false,
         2,
         UNREAD},
        {"they have left no retries", {PART(RETRY, 10, 10, 10), .subscribed = true}, false, 0, 0},
        {"reports wait for their delay",
         {PART(FAILED, 8, 10, 10), .due_ms = OLD_MS, .queue.unfinished = 2},
         true,
         2,
         0},
        {"only markers are left", {PART(FAILED, 8, 8, 10), .due_ms = OLD_MS}, true, 0, 0},
        {"a transaction stays open", {PART(FAILED, 7, 7, 7), .due_ms = OLD_MS}, true, 3, STOPPED},
        {"the same, behind waiting reports",
         {PART(FAILED, 5, 7, 7), .due_ms = OLD_MS, .queue = {.unfinished = 2, .due_offset = 7}},
         true,
         5,
         STOPPED},
        {"it has just begun",
         {PART(FAILED, 5, 7, 7), .due_ms = 1, .queue = {.unfinished = 2, .due_offset = 7}},
         true,
         5,
         0},
    };
    const struct lag_group_sample gs = {.tolerance_ms = 60000, .failed_max = -1};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct service_lag_part part = rows[i].part;
        part.queue.exists |= part.role == LAG_ROLE_FAILED;
        const struct service_lag_group group = {.parts = &part, .n_parts = 1, .n_all = 1};
        const struct lag_group_history g = {
            .running = rows[i].running, .needed = rows[i].running, .allowed_ms = gs.tolerance_ms};
        struct group_account a = account_of(&group, &g);

        account_evaluate(&a, &g, &gs);
        if (a.retrying != rows[i].retrying || a.alarms != rows[i].alarms) {
            fail_msg("%s: %lld wait, alarms %x", rows[i].name, (long long)a.retrying, a.alarms);
        }
    }
}

/* All three letters are deleted, and the queue was described at one of these moments. */
static void deleted_letters_are_open_until_they_count_as_lost(void **state)
{
    static const struct {
        int64_t start_offset;
        uint32_t admitted;
        int64_t lost;
    } rows[] = {{7, 0, 0}, {7, 3, 0}, {10, 3, 0}, {10, 0, 3}};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct service_lag_part part = {PART(DEAD, rows[i].start_offset, 10, 10), .log_start = 10,
                                        .queue = {.exists = true, .unfinished = rows[i].admitted},
                                        .verdict.lost = rows[i].lost};
        part.lag = 3 - rows[i].lost;
        const struct service_lag_group group = {.parts = &part, .n_all = 1};
        struct group_account a = account_of(&group, &(struct lag_group_history){0});

        assert_int_equal(a.dead_letters + a.lost, 3);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(failing_follows_the_recent_records),
        cmocka_unit_test(failures_are_compared_with_records_and_must_go_on),
        cmocka_unit_test(limit_tolerates_failures_but_no_outage),
        cmocka_unit_test(old_records_warn_if_they_are_stuck),
        cmocka_unit_test(deleted_letters_are_open_until_they_count_as_lost),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
