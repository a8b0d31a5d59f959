/* The checks that the simulator calls accept a sound partition, and name what is wrong with a broken one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/partition/partition_check.h"
#include "node/fsm/partition/partition_state.h"
#include "proto/record/record_builder.h"
#include "tests/unit/node/fsm/snapshot_check.h"

#define BATCH_BYTES 1024
#define BATCH_RECORDS 3
#define IDEMPOTENT 7
#define TRANSACTIONAL 8

static void apply(struct partition_fsm *p, struct entry *entry)
{
    entry->term = 1;
    entry->time_ms = 1000;
    entry->base_offset = p->high_watermark;
    assert_int_equal(partition_fsm_apply(p, entry), 0);
    entry_release(entry);
    assert_null(partition_fsm_check(p));
}

static void append(struct partition_fsm *p, struct record_batch_stamp stamp)
{
    struct buf *buf = buf_new(NULL, BATCH_BYTES);
    struct record_builder b;
    uint8_t *bytes;
    size_t size;

    record_builder_init(&b, buf->data, BATCH_BYTES);
    for (int64_t key = p->high_watermark; key < p->high_watermark + BATCH_RECORDS; key++) {
        assert_int_equal(record_builder_append(&b, &key, sizeof key, NULL, -1, NULL, 0, 0), 0);
    }
    assert_int_equal(record_builder_finish(&b, &stamp, NULL, &bytes, &size), 0);
    record_batch_set_base_offset(bytes, p->high_watermark);
    apply(p, entry_new(ENTRY_BATCH, buf, bytes, (uint32_t)size));
    buf_release(buf);
}

/* Offsets 0 to 5 are from an idempotent producer, and 6 to 8 from an open transaction. A share group has the first two
 * records, which have the same key. */
static int set_up(void **state)
{
    const struct once_rule rule = {.as_of = 1, .window_ms = 5000, .partitions = 1};
    Cairn__Command__QueueOpen open = CAIRN__COMMAND__QUEUE_OPEN__INIT;
    struct partition_fsm *p = partition_fsm_new();
    struct queue_change c;

    apply(p, once_rule_entry(&rule, (const uint64_t[]){1, 2}, 4));
    append(p, (struct record_batch_stamp){.producer_id = IDEMPOTENT});
    append(p, (struct record_batch_stamp){.producer_id = IDEMPOTENT, .base_sequence = BATCH_RECORDS});
    apply(p, partition_fsm_begin_entry(&(struct transaction){.producer_id = TRANSACTIONAL, .number = 1}));
    append(p, (struct record_batch_stamp){.producer_id = TRANSACTIONAL, .attributes = RECORD_ATTRIBUTE_TRANSACTIONAL});
    queue_change_init(&c, "g", QUEUE_SHARE);
    queue_change_add(&c, &(struct queue_item){.offset = 0, .key = 1}, QUEUE_READY);
    queue_change_add(&c, &(struct queue_item){.offset = 1, .key = 1}, QUEUE_READY);
    c.command.open = &open;
    c.command.next = 2;
    apply(p, partition_fsm_queue_entry(&c.command));
    queue_change_close(&c);
    *state = p;
    return 0;
}

static int tear_down(void **state)
{
    partition_fsm_free(*state);
    return 0;
}

#define EXPECT_BROKEN(p, field, value, words) EXPECT_BROKEN_IN(partition_fsm_check(p), field, value, words)

static void broken_offsets_are_found(void **state)
{
    struct partition_fsm *p = *state;

    EXPECT_BROKEN(p, p->log_start, 10, "log start");
    EXPECT_BROKEN(p, p->offset_next, 8, "next offset");
    EXPECT_BROKEN(p, p->marks.expired, 1, "compaction marks");
    EXPECT_BROKEN(p, p->marks.end, 7, "last stable offset");
    EXPECT_BROKEN(p, p->epochs.items[0].offset, 10, "leader epoch");
}

static void broken_producers_are_found(void **state)
{
    struct partition_fsm *p = *state;
    struct producer *producer = producers_find(p->applied, IDEMPOTENT);

    EXPECT_BROKEN(p, producer->batches[1].first, 4, "not consecutive");
    EXPECT_BROKEN(p, producer->batches[1].base_offset, 9, "beyond the log");
    EXPECT_BROKEN(p, producer->heard_ms, INT64_MAX, "not ordered");
    assert_int_equal(producers_copy(p->inflight, producer), 0);
    EXPECT_BROKEN(p, producers_find(p->inflight, IDEMPOTENT)->inflight, 1, "in flight");
}

static void broken_transactions_are_found(void **state)
{
    struct partition_fsm *p = *state;
    const struct aborted_transaction aborted = {.first_offset = 1, .marker_offset = 2, .stable_offset = 3};

    assert_int_equal(transactions_restore_aborted(p->transactions, &aborted), 0);
    assert_null(partition_fsm_check(p));
    assert_int_equal(transactions_restore_aborted(p->transactions, &aborted), 0);
    expect_broken(partition_fsm_check(p), "aborted transactions are out of order");
    assert_int_equal(transactions_begin(p->transactions, &(struct transaction){.first_offset = 5}), 0);
    expect_broken(partition_fsm_check(p), "open transactions are out of order");
}

static void broken_deduplication_is_found(void **state)
{
    struct partition_fsm *p = *state;
    struct once_value *value = (struct once_value *)(uintptr_t)once_set_at(&p->once->recent, 0);

    EXPECT_BROKEN(p, p->once->floor, 1, "file boundary");
    EXPECT_BROKEN(p, p->once->floor, 4, "below its floor");
    EXPECT_BROKEN(p, p->once->rule.window_ms, 0, "without a rule");
    EXPECT_BROKEN(p, p->once->pending->producer_id, IDEMPOTENT, "not open");
    EXPECT_BROKEN(p, value->hash[1], value->hash[1] ^ 1, "cannot be found");
    EXPECT_BROKEN(p, value->offset, 9, "no committed record");
    EXPECT_BROKEN(p, value->time_ms, 1001, "ordered by time");
}

static void broken_queues_are_found(void **state)
{
    struct partition_fsm *p = *state;
    struct queue *q = queues_find(&p->queues, "g", QUEUE_SHARE);

    EXPECT_BROKEN(p, q->next, 10, "beyond the high watermark");
    EXPECT_BROKEN(p, q->items[1].offset, 0, "out of order");
    EXPECT_BROKEN(p, q->first, 1, "first unfinished");
    EXPECT_BROKEN(p, q->counts[QUEUE_READY], 0, "counts");
    EXPECT_BROKEN(p, q->items[0].follower, 0, "none is open");
    EXPECT_BROKEN(p, q->states[1], QUEUE_READY, "does not wait");
    EXPECT_BROKEN(p, q->target, 1024, "lacks its number");
    EXPECT_BROKEN(p, p->queues.serial, 0, "not issued");
    queue_set(q, 0, QUEUE_LOCKED);
    expect_broken(partition_fsm_check(p), "does not serve");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(broken_offsets_are_found, set_up, tear_down),
        cmocka_unit_test_setup_teardown(broken_producers_are_found, set_up, tear_down),
        cmocka_unit_test_setup_teardown(broken_transactions_are_found, set_up, tear_down),
        cmocka_unit_test_setup_teardown(broken_deduplication_is_found, set_up, tear_down),
        cmocka_unit_test_setup_teardown(broken_queues_are_found, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
