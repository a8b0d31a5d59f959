/* Which records of a partition may be deleted, by age and by size. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/partition/follow.h"
#include "node/fsm/partition/retention.h"
#include "proto/record/record_builder.h"

#define TIME_0 1700000000000ll
#define HOUR_MS 3600000ll

struct log {
    struct partition_fsm *fsm;
    struct batch_index index;
    struct retention_limits rules; /* without the limits themselves */
    int64_t time_ms; /* of the next entry */
};

static int setup(void **state)
{
    struct log *log = test_calloc(1, sizeof *log);
    log->fsm = partition_fsm_new();
    log->time_ms = TIME_0;
    batch_index_init(&log->index);
    *state = log;
    return 0;
}

static int teardown(void **state)
{
    struct log *log = *state;
    batch_index_close(&log->index);
    partition_fsm_free(log->fsm);
    test_free(log);
    return 0;
}

static void apply(struct log *log, struct entry *entry)
{
    entry->term = 1;
    entry->time_ms = log->time_ms;
    assert_int_equal(partition_fsm_apply(log->fsm, entry), 0);
    assert_int_equal(batch_index_apply(&log->index, log->fsm, entry), 0);
    entry_release(entry);
}

/* One record of the producer's time @timestamp. Returns the bytes of its batch. */
static int64_t append(struct log *log, int64_t timestamp)
{
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct buf *buf = buf_new(NULL, 256);
    struct record_builder b;
    struct entry *entry;
    uint8_t *bytes;
    size_t size;

    record_builder_init(&b, buf->data, 256);
    assert_int_equal(record_builder_append(&b, "k", 1, "v", 1, NULL, 0, timestamp), 0);
    assert_int_equal(record_builder_finish(&b, &stamp, NULL, &bytes, &size), 0);
    record_batch_set_base_offset(bytes, partition_fsm_high_watermark(log->fsm));
    entry = entry_new(ENTRY_BATCH, buf, bytes, (uint32_t)size);
    buf_release(buf);
    entry->base_offset = partition_fsm_high_watermark(log->fsm);
    apply(log, entry);
    return (int64_t)size;
}

static int64_t start_at(const struct log *log, int64_t ms, int64_t bytes, int64_t now_ms)
{
    struct retention_limits limits = log->rules;

    limits.ms = ms;
    limits.bytes = bytes;
    return retention_find_start(&log->index, log->fsm, &limits, now_ms);
}

static void records_go_when_they_are_older_than_the_limit(void **state)
{
    struct log *log = *state;
    for (int i = 0; i < 10; i++) {
        log->time_ms = TIME_0 + i * HOUR_MS;
        append(log, log->time_ms);
    }
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + 5 * HOUR_MS), 0); /* not older, just as old */
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + 5 * HOUR_MS + 1), 1);
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + 9 * HOUR_MS), 4);
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + 90 * HOUR_MS), 10); /* the newest go, too */
    assert_int_equal(start_at(log, -1, -1, TIME_0 + 9000 * HOUR_MS), 0);
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 - 9000 * HOUR_MS), 0);
}

static void the_first_record_that_stays_keeps_all_behind_it(void **state)
{
    struct log *log = *state;
    log->rules.by_timestamp = true;
    append(log, TIME_0 - 9 * HOUR_MS);
    append(log, TIME_0);
    append(log, TIME_0 - 9 * HOUR_MS);
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + HOUR_MS), 1);
}

static void age_counts_from_the_later_of_timestamp_and_arrival(void **state)
{
    struct log *log = *state;
    log->rules.ahead_ms = HOUR_MS;
    append(log, TIME_0 - 9 * HOUR_MS);
    append(log, TIME_0 + HOUR_MS);
    assert_int_equal(start_at(log, HOUR_MS / 2, -1, TIME_0 + HOUR_MS / 2), 0);
    assert_int_equal(start_at(log, HOUR_MS / 2, -1, TIME_0 + HOUR_MS / 2 + 1), 1);
    assert_int_equal(start_at(log, HOUR_MS / 2, -1, TIME_0 + 3 * HOUR_MS / 2), 1);
    assert_int_equal(start_at(log, HOUR_MS / 2, -1, TIME_0 + 3 * HOUR_MS / 2 + 1), 2);
    assert_int_equal(start_at(log, INT64_MAX, -1, TIME_0 + HOUR_MS), 0);
}

static void copy_two_records_and_promote(struct log *log)
{
    apply(log, follow_entry(&(struct follow_command){.source_epoch = -1}));
    append(log, TIME_0 - 4 * HOUR_MS); /* these may be a backfill that the source got just now */
    append(log, TIME_0 - 2 * HOUR_MS);
    apply(log, follow_last_entry());
    apply(log, follow_open_entry(&(struct producer_id_ranges){}, true));
    append(log, TIME_0 - 4 * HOUR_MS);
}

static void copies_from_cairn_age_from_their_arrival_here(void **state)
{
    struct log *log = *state;
    copy_two_records_and_promote(log);
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + 5 * HOUR_MS), 0);
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + 5 * HOUR_MS + 1), 3);
    log->rules.by_timestamp = true;
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + HOUR_MS + 1), 1);
}

static void copies_from_kafka_stay_as_long_as_their_segment_might(void **state)
{
    struct log *log = *state;
    copy_two_records_and_promote(log);
    log->rules.kafka_segment_ms = HOUR_MS;
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + 2 * HOUR_MS), 0);
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + 2 * HOUR_MS + 1), 1);
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + 5 * HOUR_MS), 2);
    log->rules.kafka_segment_ms = INT64_MAX;
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + 5 * HOUR_MS), 0);
    assert_int_equal(start_at(log, 5 * HOUR_MS, -1, TIME_0 + 5 * HOUR_MS + 1), 3);
}

/* Somebody copies a topic, and others follow the copy. */
static void records_that_are_old_when_they_are_appended_can_be_read_first(void **state)
{
    struct log *log = *state;
    log->rules.by_timestamp = true;
    append(log, TIME_0 - 9 * HOUR_MS);
    log->time_ms += 1000;
    append(log, TIME_0 - 9 * HOUR_MS);
    assert_int_equal(start_at(log, HOUR_MS, -1, TIME_0), 0);
    assert_int_equal(start_at(log, HOUR_MS, -1, TIME_0 + RETENTION_STAY_MS), 0);
    assert_int_equal(start_at(log, HOUR_MS, -1, TIME_0 + RETENTION_STAY_MS + 1), 1);
    assert_int_equal(start_at(log, HOUR_MS, -1, TIME_0 + RETENTION_STAY_MS + 1001), 2);
    assert_int_equal(start_at(log, 2000, -1, TIME_0 + 2001), 1);  /* no longer than the limit */
    assert_int_equal(start_at(log, 2000, -1, TIME_0 - 60000), 0); /* an earlier leader's clock was ahead */
    assert_int_equal(start_at(log, HOUR_MS, 0, TIME_0), 2);       /* the size counts at once */
    log->time_ms += 9000 * HOUR_MS;                               /* the clock of the leader is wrong */
    append(log, TIME_0 - 9 * HOUR_MS);
    assert_int_equal(start_at(log, HOUR_MS, -1, TIME_0 + HOUR_MS), 3);
}

/* With such a timestamp, Kafka would keep the partition's records until the year 2100. */
static void a_timestamp_that_is_missing_or_in_the_future_counts_as_the_time_of_the_append(void **state)
{
    struct log *log = *state;
    append(log, 4102444800000ll);
    append(log, RECORD_TIMESTAMP_NONE);
    assert_int_equal(start_at(log, HOUR_MS, -1, TIME_0 + HOUR_MS), 0);
    assert_int_equal(start_at(log, HOUR_MS, -1, TIME_0 + HOUR_MS + 1), 2);
}

static void records_that_a_leader_appended_too_early_are_as_old_as_they_say(void **state)
{
    struct log *log = *state;
    log->time_ms = TIME_0 - 18 * 24 * HOUR_MS; /* the leader's clock is wrong */
    append(log, TIME_0);
    log->time_ms = TIME_0 + HOUR_MS; /* and now it is right */
    append(log, log->time_ms);
    assert_int_equal(start_at(log, 7 * 24 * HOUR_MS, -1, TIME_0 + HOUR_MS), 0);
    assert_int_equal(start_at(log, 7 * 24 * HOUR_MS, -1, TIME_0 + 7 * 24 * HOUR_MS + 1), 1);
}

static void the_oldest_go_while_the_rest_has_the_size_that_is_kept(void **state)
{
    struct log *log = *state;
    int64_t size = 0;
    for (int i = 0; i < 10; i++) {
        size = append(log, log->time_ms);
    }
    assert_int_equal(batch_index_bytes(&log->index), 10 * size);
    assert_int_equal(start_at(log, -1, 10 * size, TIME_0), 0);
    assert_int_equal(start_at(log, -1, 9 * size + 1, TIME_0), 0);
    assert_int_equal(start_at(log, -1, 9 * size, TIME_0), 1);
    assert_int_equal(start_at(log, -1, 3 * size - 1, TIME_0), 7);
    assert_int_equal(start_at(log, HOUR_MS, 9 * size, TIME_0), 1); /* both limits */
    assert_int_equal(start_at(log, HOUR_MS, 9 * size, TIME_0 + 2 * HOUR_MS), 10);
}

static void what_was_deleted_does_not_count_any_more(void **state)
{
    struct log *log = *state;
    int64_t size = 0;
    for (int i = 0; i < 10; i++) {
        size = append(log, log->time_ms);
        log->time_ms++;
    }
    apply(log, partition_fsm_trim_entry(4));
    assert_int_equal(batch_index_bytes(&log->index), 6 * size);
    assert_int_equal(batch_index_oldest_ms(&log->index), TIME_0 + 4);
    assert_int_equal(start_at(log, -1, 6 * size, TIME_0), 4);
    assert_int_equal(start_at(log, -1, 5 * size, TIME_0), 5);
    apply(log, partition_fsm_trim_entry(10));
    assert_int_equal(batch_index_bytes(&log->index), 0);
    assert_int_equal(batch_index_oldest_ms(&log->index), -1);
    assert_int_equal(start_at(log, 0, 0, TIME_0 + HOUR_MS), 10);
}

/* However many batches there are, what is deleted differs from the limit by little. */
static void a_long_log_takes_little_memory_and_is_cut_near_the_limit(void **state)
{
    struct log *log = *state;
    const int n = 200000;
    int64_t size = 0;
    int64_t start;

    for (int i = 0; i < n; i++) {
        size = append(log, log->time_ms);
        log->time_ms += 10;
    }
    assert_true(log->index.capacity <= 4 * BATCH_PART_FRACTION);
    start = start_at(log, -1, size * n / 2, log->time_ms);
    assert_in_range(start, n / 2 - n / 64, n / 2);
    start = start_at(log, 10 * (n / 2), -1, log->time_ms);
    assert_in_range(start, n / 2 - n / 64, n / 2);
    /* a day of silence between two bursts does not join them */
    log->time_ms += 24 * HOUR_MS;
    append(log, log->time_ms);
    assert_int_equal(start_at(log, HOUR_MS, -1, log->time_ms), n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(records_go_when_they_are_older_than_the_limit, setup, teardown),
        cmocka_unit_test_setup_teardown(age_counts_from_the_later_of_timestamp_and_arrival, setup, teardown),
        cmocka_unit_test_setup_teardown(copies_from_cairn_age_from_their_arrival_here, setup, teardown),
        cmocka_unit_test_setup_teardown(copies_from_kafka_stay_as_long_as_their_segment_might, setup, teardown),
        cmocka_unit_test_setup_teardown(the_first_record_that_stays_keeps_all_behind_it, setup, teardown),
        cmocka_unit_test_setup_teardown(records_that_are_old_when_they_are_appended_can_be_read_first, setup, teardown),
        cmocka_unit_test_setup_teardown(a_timestamp_that_is_missing_or_in_the_future_counts_as_the_time_of_the_append,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(records_that_a_leader_appended_too_early_are_as_old_as_they_say, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_oldest_go_while_the_rest_has_the_size_that_is_kept, setup, teardown),
        cmocka_unit_test_setup_teardown(what_was_deleted_does_not_count_any_more, setup, teardown),
        cmocka_unit_test_setup_teardown(a_long_log_takes_little_memory_and_is_cut_near_the_limit, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
