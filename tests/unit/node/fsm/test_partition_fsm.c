/* The partition's state machine: offsets, the state of producers, and the index of batches. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/age.h"
#include "node/fsm/partition/batch_index.h"
#include "node/fsm/partition/partition_fsm.h"
#include "node/fsm/partition/producers.h"
#include "node/fsm/partition/transactions.h"
#include "proto/record/record_builder.h"
#include "proto/record/record_marker.h"
#include "tests/unit/node/fsm/snapshot_check.h"

#define TIME_0 1700000000000ll

struct log {
    struct partition_fsm *fsm;
    struct batch_index places;
    uint64_t index;
    int64_t time_ms;
};

static int setup(void **state)
{
    struct log *log = test_calloc(1, sizeof *log);
    log->fsm = partition_fsm_new();
    log->time_ms = TIME_0;
    assert_non_null(log->fsm);
    *state = log;
    return 0;
}

static int teardown(void **state)
{
    struct log *log = *state;
    partition_fsm_free(check_snapshot(&partition_fsm_kind, log->fsm));
    batch_index_close(&log->places);
    partition_fsm_free(log->fsm);
    test_free(log);
    return 0;
}

/* As a replica does it. */
static int apply(struct log *log, const struct entry *entry)
{
    int rv = partition_fsm_apply(log->fsm, entry);
    return rv != 0 ? rv : batch_index_apply(&log->places, log->fsm, entry);
}

static struct record_batch_header header_of(int64_t producer, int16_t epoch, int32_t sequence, int32_t count)
{
    return (struct record_batch_header){
        .producer_id = producer,
        .producer_epoch = epoch,
        .base_sequence = sequence,
        .last_offset_delta = count - 1,
        .count = count,
    };
}

static struct entry *batch_entry(struct log *log, int64_t base_offset, int64_t producer, int16_t epoch, int32_t sequence,
                                 int32_t count, int64_t timestamp)
{
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct buf *buf = buf_new(NULL, 8192);
    struct record_builder b;
    struct entry *entry;
    uint8_t *bytes;
    size_t size;

    record_builder_init(&b, buf->data, 8192);
    for (int32_t i = 0; i < count; i++) {
        assert_int_equal(record_builder_append(&b, "k", 1, "v", 1, NULL, 0, timestamp), 0);
    }
    stamp.producer_id = producer;
    stamp.producer_epoch = epoch;
    stamp.base_sequence = producer < 0 ? -1 : sequence;
    assert_int_equal(record_builder_finish(&b, &stamp, NULL, &bytes, &size), 0);
    record_batch_set_base_offset(bytes, base_offset);
    entry = entry_new(ENTRY_BATCH, buf, bytes, (uint32_t)size);
    buf_release(buf);
    entry->index = ++log->index;
    entry->term = 1;
    entry->time_ms = log->time_ms;
    entry->base_offset = base_offset;
    return entry;
}

static int apply_batch(struct log *log, int64_t base_offset, int64_t producer, int16_t epoch, int32_t sequence, int32_t count)
{
    struct entry *entry = batch_entry(log, base_offset, producer, epoch, sequence, count, log->time_ms);
    int rv = apply(log, entry);
    entry_release(entry);
    return rv;
}

static enum partition_verdict judge(struct log *log, int64_t producer, int16_t epoch, int32_t sequence, int32_t count,
                                    int64_t *base_offset)
{
    struct record_batch_header h = header_of(producer, epoch, sequence, count);
    return partition_fsm_judge(log->fsm, &h, base_offset);
}

static void offsets_are_dense_and_skip_rafts_own_entries(void **state)
{
    struct log *log = *state;
    struct entry *barrier = entry_new(ENTRY_BARRIER, NULL, NULL, 0);
    uint64_t index = 0;

    barrier->index = ++log->index;
    barrier->time_ms = TIME_0;
    assert_int_equal(apply(log, barrier), 0);
    assert_int_equal(partition_fsm_high_watermark(log->fsm), 0);
    assert_int_equal(apply_batch(log, 0, -1, -1, 0, 3), 0); /* index 2 */
    barrier->index = ++log->index;
    assert_int_equal(apply(log, barrier), 0);
    assert_int_equal(apply_batch(log, 3, -1, -1, 0, 2), 0); /* index 4 */
    entry_release(barrier);
    assert_int_equal(partition_fsm_high_watermark(log->fsm), 5);
    for (int64_t offset = 0; offset < 5; offset++) {
        assert_int_equal(batch_index_find_offset(&log->places, log->fsm, offset, &index), 0);
        assert_int_equal(index, offset < 3 ? 2 : 4);
    }
    assert_int_equal(batch_index_find_offset(&log->places, log->fsm, 5, &index), ERR_OFFSET_OUT_OF_RANGE);
    assert_int_equal(batch_index_find_offset(&log->places, log->fsm, -1, &index), ERR_OFFSET_OUT_OF_RANGE);
}

static void an_entry_that_does_not_continue_is_refused(void **state)
{
    struct log *log = *state;
    assert_int_equal(apply_batch(log, 0, -1, -1, 0, 3), 0);
    assert_int_equal(apply_batch(log, 4, -1, -1, 0, 1), ERR_CORRUPT);
    assert_int_equal(apply_batch(log, 2, -1, -1, 0, 1), ERR_CORRUPT);
    assert_int_equal(partition_fsm_high_watermark(log->fsm), 3);
    assert_int_equal(apply_batch(log, 3, -1, -1, 0, 1), 0);
}

static void a_command_that_is_not_known_stops_the_replica(void **state)
{
    struct log *log = *state;
    struct entry *command = entry_new(ENTRY_COMMAND, NULL, NULL, 0);
    assert_int_equal(apply(log, command), ERR_VERSION);
    entry_release(command);
}

static void a_committed_batch_sent_again_gets_its_offset(void **state)
{
    struct log *log = *state;
    int64_t offset = -7;
    for (int32_t i = 0; i < 7; i++) {
        assert_int_equal(judge(log, 9, 0, i * 2, 2, &offset), PARTITION_APPEND);
        assert_int_equal(offset, i * 2);
        assert_int_equal(apply_batch(log, i * 2, 9, 0, i * 2, 2), 0);
    }
    for (int32_t i = 2; i < 7; i++) { /* the last five */
        assert_int_equal(judge(log, 9, 0, i * 2, 2, &offset), PARTITION_DUPLICATE);
        assert_int_equal(offset, i * 2);
    }
    assert_int_equal(judge(log, 9, 0, 2, 2, &offset), PARTITION_SEQUENCE_USED);
    /* the same first sequence number, but another last one */
    assert_int_equal(judge(log, 9, 0, 12, 1, &offset), PARTITION_SEQUENCE_USED);
    assert_int_equal(judge(log, 9, 0, 15, 1, &offset), PARTITION_OUT_OF_ORDER);
    assert_int_equal(judge(log, 9, 0, 14, 1, &offset), PARTITION_APPEND);
}

static void epochs_fence_and_begin_at_zero(void **state)
{
    struct log *log = *state;
    int64_t offset;
    assert_int_equal(
        /* the producer is not known, so batches may be missing before this one */
        judge(log, 9, 3, 17, 1, &offset), PARTITION_EARLIER_MISSING);
    assert_int_equal(apply_batch(log, 0, 9, 3, 17, 1), 0);
    assert_int_equal(judge(log, 9, 2, 18, 1, &offset), PARTITION_FENCED);
    assert_int_equal(judge(log, 9, 4, 18, 1, &offset), PARTITION_OUT_OF_ORDER);
    assert_int_equal(judge(log, 9, 4, 0, 1, &offset), PARTITION_APPEND);
    assert_int_equal(apply_batch(log, 1, 9, 4, 0, 1), 0);
    assert_int_equal(judge(log, 9, 3, 18, 1, &offset), PARTITION_FENCED);
    assert_int_equal(judge(log, 9, 4, 0, 1, &offset), PARTITION_DUPLICATE);
}

static void sequences_wrap_to_zero(void **state)
{
    struct log *log = *state;
    int64_t offset;
    assert_int_equal(apply_batch(log, 0, 9, 0, INT32_MAX - 1, 2), 0);
    assert_int_equal(judge(log, 9, 0, 0, 1, &offset), PARTITION_APPEND);
    assert_int_equal(judge(log, 9, 0, 1, 1, &offset), PARTITION_OUT_OF_ORDER);
    assert_int_equal(judge(log, 9, 0, INT32_MAX - 1, 2, &offset), PARTITION_DUPLICATE);
    assert_int_equal(apply_batch(log, 2, 9, 0, 0, 1), 0);
    assert_int_equal(judge(log, 9, 0, INT32_MAX, 1, &offset), PARTITION_SEQUENCE_USED);
    assert_int_equal(judge(log, 9, 0, INT32_MAX - 2, 1, &offset), PARTITION_SEQUENCE_USED); /* nobody knows it */
    /* The sequence numbers wrap to 0 inside the batch. */
    assert_int_equal(apply_batch(log, 3, 10, 0, INT32_MAX, 3), 0);
    assert_int_equal(judge(log, 10, 0, 2, 1, &offset), PARTITION_APPEND);
}

static void what_is_in_flight_is_judged_against_and_dies_at_step_down(void **state)
{
    struct log *log = *state;
    struct record_batch_header a = header_of(9, 0, 0, 2);
    struct record_batch_header b = header_of(9, 0, 2, 2);
    struct record_batch_header plain = header_of(-1, -1, -1, 3);
    int64_t offset;

    assert_int_equal(judge(log, 9, 0, 0, 2, &offset), PARTITION_APPEND);
    assert_int_equal(partition_fsm_inflight(log->fsm, &a, 0), 0);
    assert_int_equal(judge(log, 9, 0, 0, 2, &offset), PARTITION_DUPLICATE_INFLIGHT);
    assert_int_equal(offset, 0);
    assert_int_equal(judge(log, 9, 0, 4, 2, &offset), PARTITION_OUT_OF_ORDER);
    assert_int_equal(judge(log, 9, 0, 2, 2, &offset), PARTITION_APPEND);
    assert_int_equal(offset, 2);
    assert_int_equal(partition_fsm_inflight(log->fsm, &b, 2), 0);
    assert_int_equal(partition_fsm_inflight(log->fsm, &plain, 4), 0);
    assert_int_equal(partition_fsm_offset_next(log->fsm), 7);
    assert_int_equal(partition_fsm_high_watermark(log->fsm), 0);

    assert_int_equal(apply_batch(log, 0, 9, 0, 0, 2), 0);
    assert_int_equal(judge(log, 9, 0, 0, 2, &offset), PARTITION_DUPLICATE);
    assert_int_equal(judge(log, 9, 0, 2, 2, &offset), PARTITION_DUPLICATE_INFLIGHT);
    assert_int_equal(offset, 2);

    partition_fsm_drop_inflight(log->fsm);
    assert_int_equal(partition_fsm_offset_next(log->fsm), 2);
    assert_int_equal(judge(log, 9, 0, 0, 2, &offset), PARTITION_DUPLICATE);
    assert_int_equal(judge(log, 9, 0, 2, 2, &offset), PARTITION_APPEND);
    assert_int_equal(offset, 2);
}

static void producers_expire_by_entry_time_alone(void **state)
{
    struct log *log = *state;
    int64_t offset;
    int32_t n;
    assert_int_equal(apply_batch(log, 0, 9, 0, 0, 1), 0);
    for (n = 0; n < PARTITION_PRODUCER_EXPIRY_MS / AGE_STEP_MAX_MS; n++) {
        log->time_ms += AGE_STEP_MAX_MS;
        assert_int_equal(apply_batch(log, n + 1, 10, 0, n, 1), 0);
    }
    assert_int_equal(partition_fsm_producers(log->fsm), 2);
    assert_int_equal(judge(log, 9, 0, 5, 1, &offset), PARTITION_OUT_OF_ORDER);
    log->time_ms += 1;
    assert_int_equal(apply_batch(log, n + 1, 10, 0, n, 1), 0);
    assert_int_equal(partition_fsm_producers(log->fsm), 1);
    assert_int_equal(judge(log, 9, 0, 5, 1, &offset), PARTITION_EARLIER_MISSING);
    assert_int_equal(judge(log, 9, 0, 0, 1, &offset), PARTITION_APPEND); /* begins anew */
}

/* Returns the number of producers that are left. The state goes through a snapshot. */
static uint32_t pass_quietly(struct log *log, int64_t expiry_ms, int64_t ms, int64_t end)
{
    int64_t age_ms = producers_age(partition_fsm_producer_table(log->fsm))->ms;
    struct entry *entry = producers_age_entry(expiry_ms, age_ms + ms, end);

    entry->index = ++log->index;
    entry->term = 1;
    entry->time_ms = log->time_ms;
    assert_int_equal(apply(log, entry), 0);
    entry_release(entry);
    partition_fsm_free(check_snapshot(&partition_fsm_kind, log->fsm));
    return partition_fsm_producers(log->fsm);
}

static void producers_expire_by_the_configured_quiet_time(void **state)
{
    const int64_t day_ms = PARTITION_PRODUCER_EXPIRY_MS;
    struct log *log = *state;

    for (int64_t i = 0; i < 1000; i++) {
        assert_int_equal(apply_batch(log, i, i, 0, 0, 1), 0);
    }
    assert_int_equal(pass_quietly(log, day_ms, 9 * day_ms, 999), 1000); /* a batch came first */
    assert_int_equal(pass_quietly(log, 3 * day_ms, 2 * day_ms, 1000), 1000);
    assert_int_equal(pass_quietly(log, 600000, 0, 1000), 1000); /* a lower value counts from now */
    assert_int_equal(pass_quietly(log, 600000, 600000, 1000), 1000);
    assert_int_equal(apply_batch(log, 1000, 7, 0, 1, 1), 0);
    assert_int_equal(pass_quietly(log, 600000, 1, 1001), 1);
    assert_true(partition_fsm_knows_producer(log->fsm, 7));
}

static void a_producer_with_an_open_transaction_does_not_expire(void **state)
{
    struct log *log = *state;
    struct entry *begin = partition_fsm_begin_entry(&(struct transaction){.producer_id = 9, .number = 1});
    int64_t offset;

    begin->index = ++log->index;
    begin->term = 1;
    begin->time_ms = log->time_ms;
    assert_int_equal(apply(log, begin), 0);
    entry_release(begin);
    assert_int_equal(apply_batch(log, 0, 9, 0, 0, 1), 0);
    for (int32_t n = 0; n <= PARTITION_PRODUCER_EXPIRY_MS / AGE_STEP_MAX_MS; n++) {
        log->time_ms += AGE_STEP_MAX_MS;
        assert_int_equal(apply_batch(log, n + 1, 10, 0, n, 1), 0);
    }
    assert_int_equal(judge(log, 9, 0, 0, 1, &offset), PARTITION_DUPLICATE);
}

static void refuse(struct log *log, int64_t producer, int16_t epoch, int32_t sequence)
{
    struct record_batch_header h = header_of(producer, epoch, sequence, 1);
    partition_fsm_refused(log->fsm, &h);
}

static void propose(struct log *log, int64_t producer, int16_t epoch, int32_t sequence)
{
    struct record_batch_header h = header_of(producer, epoch, sequence, 1);
    int64_t offset;
    assert_int_equal(judge(log, producer, epoch, sequence, 1, &offset), PARTITION_APPEND);
    assert_int_equal(partition_fsm_inflight(log->fsm, &h, offset), 0);
    assert_int_equal(apply_batch(log, offset, producer, epoch, sequence, 1), 0);
}

static void a_gap_behind_a_refused_batch_is_not_the_producers(void **state)
{
    struct log *log = *state;
    int64_t offset;

    propose(log, 9, 0, 0);
    refuse(log, 9, 0, 1);
    for (int32_t sequence = 2; sequence < 6; sequence++) { /* they were under way already */
        assert_int_equal(judge(log, 9, 0, sequence, 1, &offset), PARTITION_EARLIER_MISSING);
        refuse(log, 9, 0, sequence);
    }
    refuse(log, 9, 0, 1); /* once more */
    assert_int_equal(judge(log, 9, 0, 2, 1, &offset), PARTITION_EARLIER_MISSING);
    for (int32_t sequence = 1; sequence < 6; sequence++) {
        propose(log, 9, 0, sequence);
    }
    assert_int_equal(judge(log, 9, 0, 7, 1, &offset), PARTITION_OUT_OF_ORDER); /* that one is */
}

static void a_new_leader_holds_no_gap_against_anybody(void **state)
{
    struct log *log = *state;
    int64_t offset;

    for (int32_t sequence = 0; sequence < 3; sequence++) {
        propose(log, 9, 0, sequence);
        propose(log, 10, 0, sequence);
    }
    partition_fsm_drop_inflight(log->fsm);
    partition_fsm_begin_leading(log->fsm);
    /* Another node refused number 3. */
    assert_int_equal(judge(log, 9, 0, 4, 1, &offset), PARTITION_EARLIER_MISSING);
    assert_int_equal(judge(log, 9, 1, 1, 1, &offset), PARTITION_EARLIER_MISSING); /* a new epoch's first, likewise */
    refuse(log, 9, 0, 4);
    assert_int_equal(judge(log, 9, 0, 5, 1, &offset), PARTITION_EARLIER_MISSING);
    /* If the producer begins again after the gap, it has nothing left that could fill the gap. */
    assert_int_equal(judge(log, 9, 0, 4, 1, &offset), PARTITION_OUT_OF_ORDER);
    /* Batches that this leader accepted itself are proof enough. */
    propose(log, 10, 0, 3);
    assert_int_equal(judge(log, 10, 0, 5, 1, &offset), PARTITION_OUT_OF_ORDER);
}

static void a_forgotten_producer_goes_on_where_it_was(void **state)
{
    struct log *log = *state;
    int64_t offset;

    for (int32_t sequence = 0; sequence < 8; sequence++) {
        propose(log, 9, 0, sequence);
    }
    for (int32_t hour = 0; hour <= PARTITION_PRODUCER_EXPIRY_MS / AGE_STEP_MAX_MS; hour++) {
        log->time_ms += AGE_STEP_MAX_MS;
        propose(log, 10, 0, hour);
    }
    assert_int_equal(partition_fsm_producers(log->fsm), 1);

    for (int32_t sequence = 8; sequence < 10; sequence++) {
        assert_int_equal(judge(log, 9, 0, sequence, 1, &offset), PARTITION_EARLIER_MISSING);
        refuse(log, 9, 0, sequence);
    }
    assert_int_equal(judge(log, 9, 0, 9, 1, &offset), PARTITION_EARLIER_MISSING);
    propose(log, 9, 0, 8);
    propose(log, 9, 0, 9);
    /* It is not known here what the producer sent before. To call the batch a duplicate would be a guess. */
    assert_int_equal(judge(log, 9, 0, 7, 1, &offset), PARTITION_SEQUENCE_USED);
}

static void a_producer_may_skip_once_after_an_undelete(void **state)
{
    struct log *log = *state;
    int64_t offset;

    propose(log, 9, 0, 0);
    partition_fsm_undeleted(log->fsm, 5); /* numbers 1 to 6 went to the topic that had the name meanwhile */
    for (int32_t sequence = 7; sequence < 9; sequence++) {
        assert_int_equal(judge(log, 9, 0, sequence, 1, &offset), PARTITION_EARLIER_MISSING);
        refuse(log, 9, 0, sequence);
    }
    propose(log, 9, 0, 7);
    propose(log, 9, 0, 8);
    partition_fsm_undeleted(log->fsm, 5);
    assert_int_equal(judge(log, 9, 0, 10, 1, &offset), PARTITION_OUT_OF_ORDER);
    assert_int_equal(judge(log, 9, 0, 3, 1, &offset), PARTITION_SEQUENCE_USED); /* it was never written here */
}

static void a_new_producers_second_batch_never_overtakes_its_first(void **state)
{
    struct log *log = *state;
    int64_t offset;

    refuse(log, 9, 0, 0); /* not ready, for example */
    for (int i = 0; i < 3; i++) {
        assert_int_equal(judge(log, 9, 0, 1, 1, &offset), PARTITION_EARLIER_MISSING);
        refuse(log, 9, 0, 1);
        refuse(log, 9, 0, 0);
    }
    partition_fsm_begin_leading(log->fsm); /* earlier refusals count too */
    assert_int_equal(judge(log, 9, 0, 1, 1, &offset), PARTITION_EARLIER_MISSING);
    propose(log, 9, 0, 0);
    propose(log, 9, 0, 1);
}

static void refusals_have_a_limit(void **state)
{
    struct log *log = *state;
    int64_t offset;

    propose(log, 9, 0, 0);
    refuse(log, 9, 0, 1);
    for (int64_t producer = 100; producer < 100 + PARTITION_REFUSALS_MAX; producer++) {
        refuse(log, producer, 0, 3);
    }
    assert_int_equal(judge(log, 9, 0, 2, 1, &offset),
                     PARTITION_EARLIER_MISSING); /* its refusal was forgotten, and the state machine knows that
                                                    something was forgotten */
    assert_int_equal(judge(log, 100, 0, 3, 1, &offset), PARTITION_APPEND);
}

/* A leader's clock was days ahead for one entry. */
static void producers_survive_a_jump_of_the_entry_time(void **state)
{
    struct log *log = *state;
    int64_t offset;
    assert_int_equal(apply_batch(log, 0, 9, 0, 0, 1), 0);
    log->time_ms += 8 * PARTITION_PRODUCER_EXPIRY_MS;
    assert_int_equal(apply_batch(log, 1, 10, 0, 0, 1), 0);
    assert_int_equal(apply_batch(log, 2, 10, 0, 1, 1), 0);
    assert_int_equal(partition_fsm_producers(log->fsm), 2);
    assert_int_equal(judge(log, 9, 0, 0, 1, &offset), PARTITION_DUPLICATE);
    assert_int_equal(judge(log, 9, 0, 1, 1, &offset), PARTITION_APPEND);
}

static int apply_trim(struct log *log, int64_t offset)
{
    struct entry *entry = partition_fsm_trim_entry(offset);
    int rv;
    entry->index = ++log->index;
    entry->term = 1;
    rv = apply(log, entry);
    entry_release(entry);
    return rv;
}

static void apply_timed(struct log *log, int64_t base_offset, int64_t timestamp)
{
    struct entry *entry = batch_entry(log, base_offset, -1, -1, 0, 1, timestamp);
    assert_int_equal(apply(log, entry), 0);
    entry_release(entry);
}

/* The base offset of the batch that the lookup finds; -1: none. */
static int64_t found_at(struct log *log, int64_t offset, int64_t time_ms)
{
    struct batch_place place;
    int rv = batch_index_find_time(&log->places, log->fsm, offset, time_ms, &place);
    assert_true(rv == 0 || rv == ERR_NOT_FOUND);
    assert_true(rv != 0 || place.time_max >= time_ms);
    return rv == 0 ? place.base_offset : -1;
}

static void times_find_the_first_batch_that_reaches_them(void **state)
{
    struct log *log = *state;
    static const int64_t times[] = {100, 300, 200, 400};
    struct batch_place place;
    for (int i = 0; i < 4; i++) {
        apply_timed(log, i, times[i]);
    }
    assert_int_equal(found_at(log, 0, 50), 0);
    assert_int_equal(found_at(log, 0, 101), 1);
    assert_int_equal(found_at(log, 2, 101), 2); /* if the batch has no such record, the search continues after it */
    assert_int_equal(found_at(log, 0, 301), 3);
    assert_int_equal(found_at(log, 0, 401), -1);
    assert_int_equal(found_at(log, 4, 0), -1);
    assert_int_equal(batch_index_find_time(&log->places, log->fsm, 0, 301, &place), 0);
    assert_int_equal(place.index, 4);
}

/* The part that the lookup finds has the batch at @offset, and few others. */
static void assert_part(const struct batch_place *place, int64_t offset, int64_t batches)
{
    assert_in_range(offset, place->base_offset, place->end_offset - 1);
    assert_in_range(place->end_offset - place->base_offset, 1, batches / BATCH_PART_FRACTION + 1);
}

static void times_are_found_in_long_logs(void **state)
{
    struct log *log = *state;
    struct batch_place place = {.time_max = INT64_MAX};
    static const int64_t newest[] = {2500, 1100, 2900, 0}; /* by time, then by offset */
    uint64_t index;
    for (int i = 0; i < 3000; i++) {
        apply_timed(log, i, i == 2500 ? 9000 : i == 1100 || i == 2900 ? 8000 : i == 0 ? 7000 : 1000);
    }
    assert_true(log->places.n <= 4 * BATCH_PART_FRACTION);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(batch_index_next_newest(&log->places, log->fsm, &place), 0);
        assert_part(&place, newest[i], 3000);
    }
    assert_int_equal(batch_index_find_time(&log->places, log->fsm, 0, 7000, &place), 0);
    assert_part(&place, 0, 3000);
    assert_int_equal(batch_index_find_time(&log->places, log->fsm, place.end_offset, 7000, &place), 0);
    assert_part(&place, 1100, 3000);
    assert_int_equal(batch_index_find_time(&log->places, log->fsm, place.end_offset, 7000, &place), 0);
    assert_part(&place, 2500, 3000);
    assert_int_equal(batch_index_find_time(&log->places, log->fsm, place.end_offset, 7000, &place), 0);
    assert_part(&place, 2900, 3000);
    assert_int_equal(batch_index_find_time(&log->places, log->fsm, place.end_offset, 7000, &place), ERR_NOT_FOUND);
    for (int64_t offset = 0; offset < 3000; offset++) {
        assert_int_equal(batch_index_find_offset(&log->places, log->fsm, offset, &index), 0);
        assert_in_range(index,
                        offset + 1 - 3000 / BATCH_PART_FRACTION > 0 ? offset + 1 - 3000 / BATCH_PART_FRACTION : 1,
                        offset + 1);
    }
}

/* What is saved beside snapshots gives the same index again, though the last part goes on growing after each. */
static void the_index_is_saved_in_pieces_and_loaded_again(void **state)
{
    struct log *log = *state;
    struct batch_index loaded;
    uint8_t piece[5 * BATCH_PART_SAVED_SIZE + 7];
    uint64_t after = 0;
    size_t size;

    batch_index_init(&loaded);
    for (int i = 0; i < 5000; i++) {
        log->time_ms += i % 7;
        apply_timed(log, i, log->time_ms - i % 3);
        if (i % 701 != 0 && i != 4999) {
            continue;
        }
        for (size_t next = 0; (size = batch_index_save(&log->places, after, &next, piece, sizeof piece)) > 0;) {
            assert_int_equal(batch_index_load(&loaded, log->fsm, piece, size), 0);
        }
        after = log->index;
        assert_int_equal(loaded.bytes, log->places.bytes);
        for (int64_t offset = 0; offset <= i; offset++) {
            uint64_t index;
            assert_int_equal(batch_index_find_offset(&loaded, log->fsm, offset, &index), 0);
            assert_in_range(index, 1, offset + 1);
        }
    }
    assert_true(loaded.n <= 4 * BATCH_PART_FRACTION);
    assert_memory_equal(&loaded.parts[loaded.n - 1], &log->places.parts[log->places.n - 1], sizeof loaded.parts[0]);
    assert_int_equal(batch_index_load(&loaded, log->fsm, piece, 47), ERR_MALFORMED);
    batch_index_close(&loaded);
}

/* Batches as older versions appended them: the newest time in the header is unchecked, as the producer sent it. */
static void a_batch_without_a_newest_time_is_found_up_to_its_append(void **state)
{
    struct log *log = *state;
    struct entry *entry = batch_entry(log, 0, -1, -1, 0, 1, TIME_0 - 500);
    record_batch_set_max_timestamp((uint8_t *)(uintptr_t)entry->data, entry->length, RECORD_TIMESTAMP_NONE);
    assert_int_equal(apply(log, entry), 0);
    entry_release(entry);
    assert_int_equal(found_at(log, 0, TIME_0 - 100), 0);
    assert_int_equal(found_at(log, 0, TIME_0 + 1), -1);
}

static void a_deleted_record_decides_no_lookup(void **state)
{
    struct log *log = *state;
    struct batch_place place = {.time_max = INT64_MAX};
    static const int64_t times[] = {9000, 1000, 2000, 3000};
    for (int i = 0; i < 4; i++) {
        apply_timed(log, i, times[i]);
    }
    assert_int_equal(apply_trim(log, 1), 0);
    assert_int_equal(found_at(log, 0, 500), 1);
    assert_int_equal(found_at(log, 0, 1500), 2);
    assert_int_equal(found_at(log, 0, 2500), 3);
    assert_int_equal(found_at(log, 0, 3500), -1);
    assert_int_equal(batch_index_next_newest(&log->places, log->fsm, &place), 0);
    assert_int_equal(place.base_offset, 3);
    assert_int_equal(place.time_max, 3000);
}

static void equal_entries_give_equal_digests_whatever_was_in_flight(void **state)
{
    struct log *log = *state;
    struct log other = {.fsm = partition_fsm_new(), .time_ms = TIME_0};
    struct record_batch_header a = header_of(9, 0, 0, 1);

    assert_int_equal(partition_fsm_inflight(other.fsm, &a, 0), 0);
    for (int32_t i = 0; i < 3000; i++) { /* more than a chunk of the index */
        assert_int_equal(apply_batch(log, i, 9 + i % 3, 0, i / 3, 1), 0);
        assert_int_equal(apply_batch(&other, i, 9 + i % 3, 0, i / 3, 1), 0);
    }
    assert_int_equal(partition_fsm_digest(log->fsm), partition_fsm_digest(other.fsm));
    assert_int_equal(apply_batch(log, 3000, -1, -1, 0, 1), 0);
    assert_int_not_equal(partition_fsm_digest(log->fsm), partition_fsm_digest(other.fsm));
    batch_index_close(&other.places);
    partition_fsm_free(other.fsm);
}

static int apply_term(struct log *log, uint64_t term, int64_t base_offset, int32_t count)
{
    struct entry *entry = batch_entry(log, base_offset, -1, -1, 0, count, log->time_ms);
    int rv;
    entry->term = term;
    rv = apply(log, entry);
    entry_release(entry);
    return rv;
}

static void assert_epoch(struct log *log, uint64_t asked, uint64_t epoch, int64_t end)
{
    uint64_t got = 0;
    int64_t offset = -7;
    assert_int_equal(partition_fsm_epoch_end(log->fsm, asked, &got, &offset), 0);
    assert_int_equal(got, epoch);
    assert_int_equal(offset, end);
}

static void each_leader_epoch_ends_where_the_next_begins(void **state)
{
    struct log *log = *state;
    struct entry *barrier = entry_new(ENTRY_BARRIER, NULL, NULL, 0);
    uint64_t epoch;
    int64_t offset;

    assert_int_equal(partition_fsm_epoch_end(log->fsm, 1, &epoch, &offset), ERR_NOT_FOUND);
    assert_int_equal(apply_term(log, 3, 0, 5), 0);
    assert_int_equal(apply_term(log, 3, 5, 5), 0);
    assert_int_equal(apply_term(log, 7, 10, 1), 0);
    barrier->index = ++log->index;
    barrier->term = 9; /* this epoch has no records yet */
    assert_int_equal(apply(log, barrier), 0);
    entry_release(barrier);
    assert_epoch(log, 1, 1, 0); /* before the first */
    assert_epoch(log, 3, 3, 10);
    assert_epoch(log, 5, 3, 10); /* between two */
    assert_epoch(log, 7, 7, 11);
    assert_epoch(log, 9, 9, 11);
    assert_int_equal(partition_fsm_epoch_end(log->fsm, 10, &epoch, &offset), ERR_NOT_FOUND);
    assert_int_equal(apply_term(log, 9, 11, 4), 0);
    assert_epoch(log, 9, 9, 15);
    assert_epoch(log, 8, 7, 11);
}

static void what_is_trimmed_is_gone_and_the_log_start_never_goes_back(void **state)
{
    struct log *log = *state;
    uint64_t index = 0;
    struct batch_place place = {.time_max = INT64_MAX};

    assert_int_equal(batch_index_next_newest(&log->places, log->fsm, &place), ERR_NOT_FOUND);
    for (int i = 0; i < 4; i++) {
        log->time_ms = TIME_0 + i;
        assert_int_equal(apply_term(log, 1, i * 5, 5), 0);
    }
    assert_int_equal(apply_trim(log, 7), 0);
    assert_int_equal(partition_fsm_log_start(log->fsm), 7);
    assert_int_equal(batch_index_find_offset(&log->places, log->fsm, 6, &index), ERR_OFFSET_OUT_OF_RANGE);
    assert_int_equal(batch_index_find_offset(&log->places, log->fsm, 7, &index), 0);
    assert_int_equal(index, 2); /* the batch that holds it */
    assert_int_equal(found_at(log, 0, TIME_0), 5);
    assert_int_equal(apply_trim(log, 3), 0);
    assert_int_equal(partition_fsm_log_start(log->fsm), 7);
    assert_int_equal(batch_index_next_newest(&log->places, log->fsm, &place), 0);
    assert_true(place.time_max == TIME_0 + 3);
    assert_int_equal(apply_trim(log, 1000), 0);
    assert_int_equal(partition_fsm_log_start(log->fsm), 20);
    assert_int_equal(partition_fsm_high_watermark(log->fsm), 20);
    assert_int_equal(found_at(log, 0, TIME_0), -1);
    place.time_max = INT64_MAX;
    assert_int_equal(batch_index_next_newest(&log->places, log->fsm, &place), ERR_NOT_FOUND);
    assert_int_equal(apply_term(log, 1, 20, 1), 0);
    assert_int_equal(batch_index_find_offset(&log->places, log->fsm, 20, &index), 0);
}

static void the_index_of_deleted_batches_is_freed(void **state)
{
    struct log *log = *state;
    uint64_t index = 0;
    for (int i = 0; i < 3000; i++) {
        assert_int_equal(apply_batch(log, i, -1, -1, 0, 1), 0);
    }
    assert_int_equal(apply_trim(log, 2995), 0);
    assert_true(log->places.n < 4);
    assert_int_equal(batch_index_find_offset(&log->places, log->fsm, 2995, &index), 0);
    assert_in_range(index, 2996 - 3000 / BATCH_PART_FRACTION, 2996);
    assert_int_equal(apply_batch(log, 3000, -1, -1, 0, 1), 0);
    assert_int_equal(batch_index_find_offset(&log->places, log->fsm, 3000, &index), 0);
    assert_int_equal(index, log->index);
}

/* ---- transactions ------------------------------------------------------------------------------------------------ */

static void begin_transaction(struct log *log, int64_t producer, int64_t number)
{
    struct transaction begun = {.producer_id = producer, .epoch = 0, .number = number};
    struct entry *entry = partition_fsm_begin_entry(&begun);

    assert_non_null(entry);
    entry->index = ++log->index;
    entry->term = 1;
    entry->time_ms = log->time_ms;
    assert_int_equal(apply(log, entry), 0);
    entry_release(entry);
}

static void end_transaction(struct log *log, int64_t producer, bool commit)
{
    struct record_marker marker = {
        .producer_id = producer, .commit = commit, .coordinator_epoch = 4, .time_ms = log->time_ms};
    struct buf *buf = buf_new(NULL, RECORD_MARKER_SIZE_MAX);
    size_t size = record_marker_build(&marker, buf->data);
    struct entry *entry;

    record_batch_set_base_offset(buf->data, partition_fsm_high_watermark(log->fsm));
    entry = entry_new(ENTRY_BATCH, buf, buf->data, (uint32_t)size);
    buf_release(buf);
    entry->index = ++log->index;
    entry->term = 1;
    entry->time_ms = log->time_ms;
    entry->base_offset = partition_fsm_high_watermark(log->fsm);
    assert_int_equal(apply(log, entry), 0);
    entry_release(entry);
}

static void readers_stop_at_the_oldest_open_transaction(void **state)
{
    struct log *log = *state;

    assert_int_equal(apply_batch(log, 0, -1, -1, 0, 2), 0);
    assert_int_equal(partition_fsm_last_stable(log->fsm), 2);
    begin_transaction(log, 7, 1);
    assert_int_equal(apply_batch(log, 2, 7, 0, 0, 2), 0);
    begin_transaction(log, 8, 1);
    assert_int_equal(apply_batch(log, 4, 8, 0, 0, 2), 0);
    assert_int_equal(partition_fsm_last_stable(log->fsm), 2);
    end_transaction(log, 8, true); /* offset 6 */
    assert_int_equal(partition_fsm_last_stable(log->fsm), 2);
    end_transaction(log, 7, true); /* offset 7 */
    assert_int_equal(partition_fsm_last_stable(log->fsm), 8);
    end_transaction(log, 7, false); /* nothing is open: it ends nothing */
    assert_int_equal(partition_fsm_last_stable(log->fsm), 9);
    begin_transaction(log, 7, 2); /* for the snapshot */
}

static void a_producer_keeps_the_coordinator_epoch_of_its_last_marker(void **state)
{
    struct log *log = *state;
    struct partition_producer producer;

    begin_transaction(log, 7, 1);
    assert_int_equal(apply_batch(log, 0, 7, 0, 0, 1), 0);
    assert_int_equal(partition_fsm_list_producers(log->fsm, &producer, 1), 1);
    assert_int_equal(producer.coordinator_epoch, -1);
    end_transaction(log, 7, true);
    begin_transaction(log, 7, 2);
    assert_int_equal(apply_batch(log, 2, 7, 1, 0, 1), 0); /* with the next producer epoch */
    struct partition_fsm *copy = check_snapshot(&partition_fsm_kind, log->fsm);
    assert_int_equal(partition_fsm_list_producers(copy, &producer, 1), 1);
    assert_int_equal(producer.coordinator_epoch, 4);
    partition_fsm_free(copy);
}

static void aborted_transactions_are_found_by_offset(void **state)
{
    struct log *log = *state;
    struct aborted_transaction *found;
    uint32_t n;

    begin_transaction(log, 1, 1);
    assert_int_equal(apply_batch(log, 0, 1, 0, 0, 2), 0);
    begin_transaction(log, 2, 1);
    assert_int_equal(apply_batch(log, 2, 2, 0, 0, 2), 0);
    end_transaction(log, 2, false); /* offset 4 */
    end_transaction(log, 1, false); /* offset 5 */
    begin_transaction(log, 3, 1);
    assert_int_equal(apply_batch(log, 6, 3, 0, 0, 1), 0);
    end_transaction(log, 3, true); /* offset 7 */
    begin_transaction(log, 2, 2);
    assert_int_equal(apply_batch(log, 8, 2, 0, 2, 1), 0);
    end_transaction(log, 2, false); /* offset 9 */

    assert_int_equal(partition_fsm_aborted(log->fsm, 0, 10, &found, &n), 0);
    assert_int_equal(n, 3);
    assert_int_equal(found[0].producer_id, 1); /* by first offset, not by marker */
    assert_int_equal(found[1].producer_id, 2);
    assert_int_equal(found[2].first_offset, 8);
    free(found);
    assert_int_equal(partition_fsm_aborted(log->fsm, 5, 8, &found, &n), 0);
    assert_int_equal(n, 1);
    assert_int_equal(found[0].producer_id, 1);
    free(found);
    assert_int_equal(partition_fsm_aborted(log->fsm, 6, 8, &found, &n), 0);
    assert_int_equal(n, 0);
    free(found);
    assert_int_equal(partition_fsm_aborted(log->fsm, 10, 10, &found, &n), 0);
    assert_int_equal(n, 0);
    assert_null(found);
}

static void deletion_forgets_aborted_transactions_and_passes_open_ones(void **state)
{
    struct log *log = *state;
    struct aborted_transaction *found;
    struct entry *trim;
    uint32_t n;

    begin_transaction(log, 1, 1);
    assert_int_equal(apply_batch(log, 0, 1, 0, 0, 2), 0);
    end_transaction(log, 1, false); /* offset 2 */
    begin_transaction(log, 2, 1);
    assert_int_equal(apply_batch(log, 3, 2, 0, 0, 2), 0);
    trim = partition_fsm_trim_entry(4);
    trim->index = ++log->index;
    trim->time_ms = log->time_ms;
    assert_int_equal(apply(log, trim), 0);
    entry_release(trim);
    assert_int_equal(partition_fsm_last_stable(log->fsm), 4);
    assert_int_equal(partition_fsm_aborted(log->fsm, 0, 5, &found, &n), 0);
    assert_int_equal(n, 0);
    end_transaction(log, 2, false);
    assert_int_equal(partition_fsm_aborted(log->fsm, 4, 6, &found, &n), 0);
    assert_int_equal(n, 1);
    free(found);
}

static void what_is_proposed_counts_until_the_leader_steps_down(void **state)
{
    struct log *log = *state;
    struct transaction begun = {.producer_id = 5, .number = 3};
    struct transaction open;
    struct record_batch_header marker = {.producer_id = 5, .attributes = RECORD_ATTRIBUTE_CONTROL};

    assert_false(partition_fsm_transaction(log->fsm, 5, &open));
    assert_int_equal(partition_fsm_began(log->fsm, &begun), 0);
    assert_true(partition_fsm_transaction(log->fsm, 5, &open));
    assert_int_equal(open.number, 3);
    assert_int_equal(partition_fsm_inflight(log->fsm, &marker, 0), 0);
    assert_false(partition_fsm_transaction(log->fsm, 5, &open));
    begin_transaction(log, 5, 3); /* the first of both is applied */
    assert_false(partition_fsm_transaction(log->fsm, 5, &open));
    partition_fsm_drop_inflight(log->fsm); /* the marker never is */
    assert_true(partition_fsm_transaction(log->fsm, 5, &open));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(offsets_are_dense_and_skip_rafts_own_entries, setup, teardown),
        cmocka_unit_test_setup_teardown(an_entry_that_does_not_continue_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(a_command_that_is_not_known_stops_the_replica, setup, teardown),
        cmocka_unit_test_setup_teardown(a_committed_batch_sent_again_gets_its_offset, setup, teardown),
        cmocka_unit_test_setup_teardown(epochs_fence_and_begin_at_zero, setup, teardown),
        cmocka_unit_test_setup_teardown(sequences_wrap_to_zero, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_in_flight_is_judged_against_and_dies_at_step_down, setup, teardown),
        cmocka_unit_test_setup_teardown(a_producer_with_an_open_transaction_does_not_expire, setup, teardown),
        cmocka_unit_test_setup_teardown(producers_expire_by_entry_time_alone, setup, teardown),
        cmocka_unit_test_setup_teardown(producers_expire_by_the_configured_quiet_time, setup, teardown),
        cmocka_unit_test_setup_teardown(a_gap_behind_a_refused_batch_is_not_the_producers, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_leader_holds_no_gap_against_anybody, setup, teardown),
        cmocka_unit_test_setup_teardown(a_forgotten_producer_goes_on_where_it_was, setup, teardown),
        cmocka_unit_test_setup_teardown(a_producer_may_skip_once_after_an_undelete, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_producers_second_batch_never_overtakes_its_first, setup, teardown),
        cmocka_unit_test_setup_teardown(refusals_have_a_limit, setup, teardown),
        cmocka_unit_test_setup_teardown(producers_survive_a_jump_of_the_entry_time, setup, teardown),
        cmocka_unit_test_setup_teardown(times_find_the_first_batch_that_reaches_them, setup, teardown),
        cmocka_unit_test_setup_teardown(times_are_found_in_long_logs, setup, teardown),
        cmocka_unit_test_setup_teardown(the_index_is_saved_in_pieces_and_loaded_again, setup, teardown),
        cmocka_unit_test_setup_teardown(a_batch_without_a_newest_time_is_found_up_to_its_append, setup, teardown),
        cmocka_unit_test_setup_teardown(a_deleted_record_decides_no_lookup, setup, teardown),
        cmocka_unit_test_setup_teardown(each_leader_epoch_ends_where_the_next_begins, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_trimmed_is_gone_and_the_log_start_never_goes_back, setup, teardown),
        cmocka_unit_test_setup_teardown(the_index_of_deleted_batches_is_freed, setup, teardown),
        cmocka_unit_test_setup_teardown(equal_entries_give_equal_digests_whatever_was_in_flight, setup, teardown),
        cmocka_unit_test_setup_teardown(a_producer_keeps_the_coordinator_epoch_of_its_last_marker, setup, teardown),
        cmocka_unit_test_setup_teardown(readers_stop_at_the_oldest_open_transaction, setup, teardown),
        cmocka_unit_test_setup_teardown(aborted_transactions_are_found_by_offset, setup, teardown),
        cmocka_unit_test_setup_teardown(deletion_forgets_aborted_transactions_and_passes_open_ones, setup, teardown),
        cmocka_unit_test_setup_teardown(what_is_proposed_counts_until_the_leader_steps_down, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
