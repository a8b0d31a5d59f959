/* What PartitionStored does to a partition. Every entry is followed by a check of the invariants and the snapshot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/fsm/partition/partition_check.h"
#include "node/fsm/partition/partition_tier.h"
#include "proto/record/record_marker.h"
#include "tests/unit/node/fsm/snapshot_check.h"

#define BATCHES 30

static struct partition_fsm *p;
static int64_t batch_bytes;

static void apply(struct entry *entry)
{
    assert_non_null(entry);
    entry->term = 1;
    entry->base_offset = partition_fsm_high_watermark(p);
    assert_int_equal(partition_fsm_apply(p, entry), 0);
    entry_release(entry);
    assert_null(partition_fsm_check(p));
}

/* Each takes one offset. */
static int append_batches(void **state)
{
    p = partition_fsm_new();
    for (int64_t offset = 0; offset < BATCHES; offset++) {
        struct buf *buf = buf_new(NULL, RECORD_MARKER_SIZE_MAX);
        batch_bytes = (int64_t)record_marker_build(&(struct record_marker){.producer_id = 1}, buf->data);
        record_batch_set_base_offset(buf->data, offset);
        apply(entry_new(ENTRY_BATCH, buf, buf->data, (uint32_t)batch_bytes));
        buf_release(buf);
    }
    return 0;
}

static int free_partition(void **state)
{
    partition_fsm_free(p);
    return 0;
}

static void store(uint64_t epoch, int64_t begin, int64_t end, int64_t local_start)
{
    struct tier_segment segment = {.ref = {.name = {begin, end, 7}, .footer_offset = 1000, .footer_size = 100},
                                   .summary.bytes = (end - begin) * batch_bytes,
                                   .bytes_end = end * batch_bytes};

    apply(partition_fsm_stored_entry(epoch, begin < end ? &segment : NULL, local_start));
    struct partition_fsm *copy = check_snapshot(&partition_fsm_kind, p);
    partition_fsm_free(p);
    p = copy;
}

static void expect(int64_t log_start, int64_t local_start, int64_t stored_end, size_t segments)
{
    assert_int_equal(partition_fsm_log_start(p), log_start);
    assert_int_equal(partition_fsm_local_start(p), local_start);
    assert_int_equal(partition_fsm_stored_end(p), stored_end);
    assert_int_equal(partition_fsm_tier(p)->n, segments);
}

static void only_the_next_segment_is_accepted(void **state)
{
    store(1, 1, 10, 0);
    expect(0, 0, 0, 0);
    store(1, 0, 10, 0);
    store(1, 0, 10, 0);
    store(1, 0, 12, 0);
    store(1, 9, 20, 0);
    store(1, 11, 20, 0);
    expect(0, 0, 10, 1);
    store(1, 10, 20, 0);
    expect(0, 0, 20, 2);
    assert_int_equal(tier_find(partition_fsm_tier(p), 9)->ref.name.end, 10);
    assert_int_equal(tier_find(partition_fsm_tier(p), 10)->ref.name.end, 20);
    assert_null(tier_find(partition_fsm_tier(p), 20));
}

static void the_local_start_never_falls_or_passes_the_stored_end(void **state)
{
    store(1, 0, 0, 5);
    expect(0, 0, 0, 0);
    store(1, 0, 10, 5);
    store(1, 0, 0, 3);
    expect(0, 5, 10, 1);
    store(1, 11, 20, BATCHES);
    expect(0, 10, 10, 1);
}

static void after_a_trim_a_segment_must_contain_the_log_start(void **state)
{
    store(1, 0, 10, 10);
    apply(partition_fsm_trim_entry(9));
    expect(9, 10, 10, 1);
    apply(partition_fsm_trim_entry(15));
    store(1, 10, 15, BATCHES);
    store(1, 16, 20, BATCHES);
    expect(15, 15, 15, 0);
    store(1, 10, 20, BATCHES);
    expect(15, 20, 20, 1);
}

static void a_later_epoch_drops_the_segments_and_an_earlier_one_is_ignored(void **state)
{
    store(1, 0, 10, 5);
    store(2, 0, 0, 0);
    expect(5, 5, 5, 0);
    store(1, 5, 20, 20);
    expect(5, 5, 5, 0);
    store(3, 5, 20, 15);
    store(2, 0, 0, 0);
    expect(5, 15, 20, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, append_batches, free_partition)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_the_next_segment_is_accepted),
        TEST(the_local_start_never_falls_or_passes_the_stored_end),
        TEST(after_a_trim_a_segment_must_contain_the_log_start),
        TEST(a_later_epoch_drops_the_segments_and_an_earlier_one_is_ignored),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
