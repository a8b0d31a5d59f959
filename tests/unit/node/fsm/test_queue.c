/* The state of queues: what it costs, and what the simulator's short runs do not reach. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "node/fsm/queue/letter.h"
#include "node/fsm/partition/partition_state.h"
#include "node/fsm/metadata/queue_rules.h"
#include "tests/unit/node/fsm/snapshot_check.h"

#define NOW_MS 1800000000000

static void apply(struct partition_fsm *p, struct queue_change *c)
{
    assert_int_equal(queues_apply(&p->queues, &c->command, NOW_MS, p->high_watermark), 0);
    queue_change_close(c);
}

/* @n records, far apart, that have failed for hours. */
static struct partition_fsm *filled(enum queue_kind kind, uint32_t n, uint32_t keys, enum queue_state state)
{
    Cairn__Command__QueueOpen open = CAIRN__COMMAND__QUEUE_OPEN__INIT;
    struct partition_fsm *p = partition_fsm_new();
    struct queue_change c;

    queue_change_init(&c, "g", kind);
    for (int64_t i = 0; i < n; i++) {
        struct queue_item item = {.offset = i * 1000,
                                  .key = (uint64_t)(i % keys + 1) * 0x9e3779b97f4a7c15,
                                  .attempts = 23,
                                  .delay_ms = 300000,
                                  .first_ms = NOW_MS - 36000000,
                                  .last_ms = NOW_MS - i * 7919 % 3600000};
        queue_change_add(&c, &item, state);
    }
    c.command.open = &open;
    c.command.next = p->high_watermark = n * 1000LL;
    apply(p, &c);
    return p;
}

static void a_waiting_record_takes_at_most_32_bytes(void **state)
{
    struct partition_fsm *p = filled(QUEUE_SHARE, 100000, 100000, QUEUE_READY);
    struct snapshot s;

    snapshot_init(&s);
    assert_int_equal(snapshot_encode(&s, &partition_fsm_kind, p, SIZE_MAX), 0);
    print_message("%.1f bytes a record\n", (double)s.size / 100000);
    assert_in_range(s.size, 8 * 100000, 32 * 100000);
    snapshot_close(&s);
    partition_fsm_free(p);
}

static void a_restored_queue_frees_the_records_of_a_key_in_order(void **state)
{
    struct partition_fsm *original = filled(QUEUE_SHARE, 1100, 3, QUEUE_READY);
    struct partition_fsm *p = check_snapshot(&partition_fsm_kind, original);
    const struct queue *q = queues_find(&p->queues, "g", QUEUE_SHARE);
    struct queue_change c;

    for (int64_t i = 0; i < 1090; i++) {
        assert_int_equal(queue_start(q), i * 1000);
        assert_int_equal(queue_next(q, QUEUE_BEHIND, 0), q->first + 3);
        queue_change_init(&c, "g", QUEUE_SHARE);
        queue_change_mark(&c, i * 1000, QUEUE_DONE);
        apply(p, &c);
    }
    assert_in_range(q->capacity, 10, 100);
    partition_fsm_free(original);
    partition_fsm_free(p);
}

static void reserve(struct partition_fsm *p, int64_t offset, bool ends)
{
    struct queue_change c;

    queue_change_init(&c, "g", QUEUE_SHARE);
    queue_change_reserve(&c, &(struct queue_reservation){.key = 7, .source = 8, .epoch = 9, .offset = offset}, ends);
    apply(p, &c);
}

static void reservations_are_limited_and_outlast_a_snapshot(void **state)
{
    struct partition_fsm *original = filled(QUEUE_SHARE, 3, 3, QUEUE_READY);

    for (int64_t offset = 0; offset < QUEUE_RESERVATIONS_MAX + 10; offset++) {
        reserve(original, offset, false);
        reserve(original, offset, false);
    }
    reserve(original, 0, true);
    reserve(original, 0, true);
    struct partition_fsm *p = check_snapshot(&partition_fsm_kind, original);
    const struct queue *q = queues_find(&p->queues, "g", QUEUE_SHARE);

    assert_int_equal(q->n_reservations, QUEUE_RESERVATIONS_MAX - 1);
    assert_int_equal(q->reservations[0].offset, 1);
    assert_int_equal(q->reservations[0].key, 7);
    partition_fsm_free(original);
    partition_fsm_free(p);
}

static void only_so_many_failures_are_remembered(void **state)
{
    struct partition_fsm *p = filled(QUEUE_FAILED, QUEUE_REMEMBERED_MAX + 9, QUEUE_REMEMBERED_MAX + 5, QUEUE_MOVING);
    struct queue *q = queues_find(&p->queues, "g", QUEUE_FAILED);
    struct queue_change c;

    assert_int_equal(queue_unfinished(q), QUEUE_REMEMBERED_MAX + 5);
    queue_change_init(&c, "g", QUEUE_FAILED);
    c.command.moved = q->move = 1;
    apply(p, &c);
    assert_int_equal(queue_unfinished(q), 0);
    assert_int_equal(q->counts[QUEUE_REMEMBERED], QUEUE_REMEMBERED_MAX);
    partition_fsm_free(p);
}

static void a_move_arrives_only_with_its_own_batch(void **state)
{
    struct partition_fsm *p = partition_fsm_new();
    struct partition_fsm *copy;

    p->queues.announced = (struct queue_arrival){.source = 7, .number = 5, .term = 2, .crc = 9};
    copy = check_snapshot(&partition_fsm_kind, p);
    assert_int_equal(queues_apply_batch(&p->queues, &(struct entry){.term = 3, .crc = 9}), 0);
    assert_int_equal(queues_apply_batch(&copy->queues, &(struct entry){.term = 2, .crc = 9}), 0);
    assert_false(queues_have_arrived(&p->queues, 7, 5));
    partition_fsm_free(p);
    p = check_snapshot(&partition_fsm_kind, copy);
    assert_true(queues_have_arrived(&p->queues, 7, 5) && queues_have_arrived(&p->queues, 7, 1));
    assert_false(queues_have_arrived(&p->queues, 7, 6) || queues_have_arrived(&p->queues, 8, 5));
    partition_fsm_free(copy);
    partition_fsm_free(p);
}

static void the_defaults_outlast_an_hour(void **state)
{
    static const struct queue_rules rules = {.backoff_ms = 1000, .backoff_max_ms = 300000};
    uint32_t ms = 0;

    for (uint32_t failed = 1; failed < 24; failed++) {
        ms += queue_backoff_ms(&rules, failed);
    }
    assert_int_equal(ms / 60000, 78);
    assert_int_equal(queue_backoff_ms(&rules, 10000), 300000);
}

static void records_that_fail_come_in_ever_smaller_fetches(void **state)
{
    static const uint32_t sizes[] = {UINT32_MAX, 125, 25, 5, 1, 1};

    for (uint32_t failed = 0; failed < 6; failed++) {
        assert_int_equal(queue_company(&(struct queue_rules){.attempts = 5}, failed, 500), sizes[failed]);
    }
    assert_int_equal(queue_company(&(struct queue_rules){.attempts = 3}, 1, 500), 23);
    assert_true(queue_company(&(struct queue_rules){.attempts = 24}, 18, 500) > 500);
    assert_int_equal(queue_company(&(struct queue_rules){.attempts = 24}, 22, 500), 4);
    assert_int_equal(queue_company(&(struct queue_rules){.attempts = 10000}, 1, UINT32_MAX), UINT32_MAX);
}

static struct record only_record(struct record_builder *b)
{
    struct record_iter it;
    struct record record;
    uint8_t *batch;
    size_t size;

    assert_int_equal(record_builder_finish(b, &RECORD_BATCH_PLAIN, NULL, &batch, &size), 0);
    assert_int_equal(record_iter_init(&it, batch, size, NULL), 0);
    assert_true(record_iter_next(&it, &record));
    return record;
}

/* Each report has the headers of the last retry, and a new offset in the topic "t". */
static uint32_t attempts_after(unsigned reports, bool changes_value)
{
    static const struct queue q = {.group = "g", .topic = "g.failed", .kind = QUEUE_FAILED};
    uint8_t report_memory[2048], retry_memory[2048];
    struct record retry = {0};
    struct letter letter = {0};

    for (unsigned i = 0; i < reports; i++) {
        struct record_header headers[16];
        struct record_builder b;
        char place[32];
        int32_t n = 0;

        while (i > 0 && record_header_next(&retry, &headers[n])) {
            n++;
        }
        int length = snprintf(place, sizeof place, "t/0/%u", i);
        headers[n++] = (struct record_header){(const uint8_t *)"failed_at", (const uint8_t *)place, 9, length};
        record_builder_init(&b, report_memory, sizeof report_memory);
        assert_int_equal(record_builder_append(&b, "k", 1, place, changes_value ? length : 1, headers, n, 0), 0);
        struct record report = only_record(&b);
        letter_read(&q, &report, &letter);
        letter.attempts++;
        record_builder_init(&b, retry_memory, sizeof retry_memory);
        assert_int_equal(letter_write(&letter, &q, &report, 0, &b), 0);
        retry = only_record(&b);
    }
    return letter.attempts;
}

static void a_retry_under_its_first_topic_uses_up_its_attempts(void **state)
{
    assert_int_equal(attempts_after(3, false), 3);
    assert_int_equal(attempts_after(3, true), 1); /* these may be three steps of a workflow */
    assert_int_equal(attempts_after(16 + 3, true), 3);
}

static void failure_during_an_acknowledgement_is_no_rejection(void **state)
{
    Cairn__Command__QueueCommand acknowledge = CAIRN__COMMAND__QUEUE_COMMAND__INIT;
    struct queue counts = {.dropped = 2, .rejected = 1};

    acknowledge.acknowledged_dropped = 1;
    assert_int_equal(queue_apply(&counts, &acknowledge, 0), 0);
    assert_int_equal(counts.rejected, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(failure_during_an_acknowledgement_is_no_rejection),
        cmocka_unit_test(a_waiting_record_takes_at_most_32_bytes),
        cmocka_unit_test(a_restored_queue_frees_the_records_of_a_key_in_order),
        cmocka_unit_test(reservations_are_limited_and_outlast_a_snapshot),
        cmocka_unit_test(only_so_many_failures_are_remembered),
        cmocka_unit_test(a_move_arrives_only_with_its_own_batch),
        cmocka_unit_test(a_retry_under_its_first_topic_uses_up_its_attempts),
        cmocka_unit_test(the_defaults_outlast_an_hour),
        cmocka_unit_test(records_that_fail_come_in_ever_smaller_fetches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
