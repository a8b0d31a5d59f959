/* Partitions that follow a source, and imported group offsets. Every entry is followed by a check of the snapshot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/fsm/consumer/consumer_groups.h"
#include "node/fsm/partition/follow.h"
#include "node/fsm/partition/partition_check.h"
#include "node/fsm/partition/transactions.h"
#include "proto/record/record_builder.h"
#include "proto/record/record_marker.h"
#include "tests/unit/node/fsm/snapshot_check.h"

#define BATCH_BYTES 1024
#define BATCH_RECORDS 10
#define OWN_PRODUCER 5
#define FOREIGN_PRODUCER 2000

static const struct producer_id_ranges own_ids = {{{1, 1001}}};

struct fixture {
    struct partition_fsm *partition;
    uint64_t term;
    struct consumer_groups *groups;
    struct uuid topic;
};

static int set_up(void **state)
{
    static struct fixture f;

    f = (struct fixture){.partition = partition_fsm_new(), .term = 3, .groups = consumer_groups_new(), .topic = {{7}}};
    *state = &f;
    return f.partition == NULL || f.groups == NULL;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    partition_fsm_free(f->partition);
    consumer_groups_free(f->groups);
    return 0;
}

/* ---- partitions ---- */

/* Goes on with the restored state, so that whatever a snapshot loses is missed. */
static void apply(struct fixture *f, struct entry *entry)
{
    struct partition_fsm *restored;

    assert_non_null(entry);
    entry->term = f->term;
    entry->time_ms = 1000;
    entry->base_offset = partition_fsm_high_watermark(f->partition);
    assert_int_equal(partition_fsm_apply(f->partition, entry), 0);
    entry_release(entry);
    assert_null(partition_fsm_check(f->partition));
    restored = check_snapshot(&partition_fsm_kind, f->partition);
    partition_fsm_free(f->partition);
    f->partition = restored;
}

static void follow(struct fixture *f, struct follow_command command)
{
    apply(f, follow_entry(&command));
}

static void append(struct fixture *f, struct record_batch_stamp stamp)
{
    struct buf *buf = buf_new(NULL, BATCH_BYTES);
    struct record_builder b;
    uint8_t *bytes;
    size_t size;

    record_builder_init(&b, buf->data, BATCH_BYTES);
    for (int i = 0; i < BATCH_RECORDS; i++) {
        assert_int_equal(record_builder_append(&b, "k", 1, NULL, -1, NULL, 0, 0), 0);
    }
    assert_int_equal(record_builder_finish(&b, &stamp, NULL, &bytes, &size), 0);
    record_batch_set_base_offset(bytes, partition_fsm_high_watermark(f->partition));
    apply(f, entry_new(ENTRY_BATCH, buf, bytes, (uint32_t)size));
    buf_release(buf);
}

static enum partition_verdict judge(const struct fixture *f, int64_t producer_id, int32_t sequence, int64_t *offset)
{
    struct record_batch_header batch = {
        .producer_id = producer_id, .base_sequence = sequence, .last_offset_delta = BATCH_RECORDS - 1};

    return partition_fsm_judge(f->partition, &batch, offset);
}

static void expect_epoch_end(const struct fixture *f, uint64_t asked, uint64_t epoch, int64_t end_offset)
{
    uint64_t found;
    int64_t end;

    assert_int_equal(partition_fsm_epoch_end(f->partition, asked, &found, &end), 0);
    assert_int_equal(found, epoch);
    assert_int_equal(end, end_offset);
}

static void writers_are_refused_from_creation_to_promotion(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(follow_check_writer(f->partition, FOLLOW_GOAL_NONE), 0);
    assert_int_equal(follow_check_writer(f->partition, FOLLOW_GOAL_COPY), ERR_READ_ONLY);
    follow(f, (struct follow_command){0});
    assert_int_equal(follow_check_writer(f->partition, FOLLOW_GOAL_NONE), ERR_READ_ONLY);
    assert_int_equal(follow_check_writer(f->partition, FOLLOW_GOAL_OPEN), ERR_LEADER_NOT_READY);
    assert_true(follow_takes_copies(f->partition));
    follow_proposed(f->partition, FOLLOW_ENDING);
    assert_false(follow_takes_copies(f->partition));
    partition_fsm_drop_inflight(f->partition);
    assert_true(follow_takes_copies(f->partition));
    apply(f, follow_last_entry());
    assert_false(follow_takes_copies(f->partition));
    assert_int_equal(follow_check_writer(f->partition, FOLLOW_GOAL_COPY), ERR_LEADER_NOT_READY);
    apply(f, follow_open_entry(&own_ids, true));
    assert_false(follow_takes_copies(f->partition));
    assert_int_equal(follow_check_writer(f->partition, FOLLOW_GOAL_COPY), 0);
}

static void log_start_may_lie_inside_the_first_batch(void **state)
{
    struct fixture *f = *state;

    follow(f, (struct follow_command){.first_offset = 100, .log_start = 104, .source_epoch = 9});
    assert_int_equal(partition_fsm_offset_next(f->partition), 100);
    assert_int_equal(partition_fsm_log_start(f->partition), 100);
    append(f, RECORD_BATCH_PLAIN);
    assert_int_equal(partition_fsm_log_start(f->partition), 104);
    follow(f, (struct follow_command){.source_epoch = 10, .caught_up_ms = 77});
    follow(f, (struct follow_command){.log_start = 500, .source_epoch = 11});
    assert_int_equal(follow_state_of(f->partition)->source_epoch, 11);
    assert_int_equal(follow_state_of(f->partition)->caught_up_ms, 77);
    assert_int_equal(partition_fsm_log_start(f->partition), 110);
    apply(f, follow_open_entry(&own_ids, true));
    append(f, RECORD_BATCH_PLAIN);
    assert_int_equal(partition_fsm_log_start(f->partition), 110);
}

static void starting_afresh_forgets_open_transactions(void **state)
{
    struct fixture *f = *state;

    follow(f, (struct follow_command){0});
    apply(f, partition_fsm_begin_entry(&(struct transaction){.producer_id = FOREIGN_PRODUCER}));
    append(f,
           (struct record_batch_stamp){.producer_id = FOREIGN_PRODUCER, .attributes = RECORD_ATTRIBUTE_TRANSACTIONAL});
    follow(f, (struct follow_command){.first_offset = 50});
    append(f, RECORD_BATCH_PLAIN);
    assert_int_equal(partition_fsm_log_start(f->partition), 50);
    assert_int_equal(partition_fsm_last_stable(f->partition), 60);
    assert_int_equal(partition_fsm_producers(f->partition), 0);
}

static void aborted_transactions_outlast_their_records(void **state)
{
    struct fixture *f = *state;
    struct aborted_transaction aborted;

    for (int keeps = 1; keeps >= 0; keeps--) { /* the second promotion must not inherit the list */
        struct buf *buf = buf_new(NULL, RECORD_MARKER_SIZE_MAX);
        size_t size = record_marker_build(&(struct record_marker){.producer_id = FOREIGN_PRODUCER}, buf->data);
        int64_t first = partition_fsm_high_watermark(f->partition);

        follow(f, (struct follow_command){0});
        apply(f, partition_fsm_begin_entry(&(struct transaction){.producer_id = FOREIGN_PRODUCER}));
        append(f, RECORD_BATCH_PLAIN);
        apply(f, follow_last_entry());
        record_batch_set_base_offset(buf->data, first + BATCH_RECORDS);
        apply(f, entry_new(ENTRY_BATCH, buf, buf->data, (uint32_t)size));
        buf_release(buf);
        apply(f, follow_open_entry(&own_ids, keeps));
        assert_int_equal(follow_aborted(f->partition, NULL), 1);
        apply(f, partition_fsm_trim_entry(partition_fsm_high_watermark(f->partition)));
        assert_int_equal(follow_aborted(f->partition, &aborted), keeps);
        assert_true(!keeps || (aborted.producer_id == FOREIGN_PRODUCER && aborted.first_offset == first));
    }
}

static void promotion_forgets_only_own_producer_ids(void **state)
{
    struct fixture *f = *state;
    int64_t offset;

    follow(f, (struct follow_command){0});
    append(f, (struct record_batch_stamp){.producer_id = OWN_PRODUCER});
    append(f, (struct record_batch_stamp){.producer_id = FOREIGN_PRODUCER});
    append(f, (struct record_batch_stamp){.producer_id = FOREIGN_PRODUCER, .base_sequence = 70}); /* after compaction */
    apply(f, follow_open_entry(&own_ids, true));
    assert_int_equal(judge(f, OWN_PRODUCER, 0, &offset), PARTITION_APPEND);
    assert_int_equal(judge(f, FOREIGN_PRODUCER, 70, &offset), PARTITION_DUPLICATE);
    assert_int_equal(offset, 20);
    assert_int_equal(judge(f, FOREIGN_PRODUCER, 80, &offset), PARTITION_APPEND);
}

static void a_producer_continues_after_records_that_were_not_copied(void **state)
{
    struct fixture *f = *state;
    struct record_batch_header first = {.producer_id = FOREIGN_PRODUCER, .base_sequence = 50};
    int64_t offset;

    follow(f, (struct follow_command){0});
    append(f, (struct record_batch_stamp){.producer_id = FOREIGN_PRODUCER});
    apply(f, follow_open_entry(&own_ids, true));
    assert_int_equal(judge(f, FOREIGN_PRODUCER, 50, &offset), PARTITION_EARLIER_MISSING);
    partition_fsm_refused(f->partition, &first);
    assert_int_equal(judge(f, FOREIGN_PRODUCER, 60, &offset), PARTITION_EARLIER_MISSING);
    assert_int_equal(judge(f, FOREIGN_PRODUCER, 50, &offset), PARTITION_APPEND);
    append(f, (struct record_batch_stamp){.producer_id = FOREIGN_PRODUCER, .base_sequence = 50});
    assert_int_equal(judge(f, FOREIGN_PRODUCER, 50, &offset), PARTITION_DUPLICATE);
    assert_int_equal(judge(f, FOREIGN_PRODUCER, 20, &offset), PARTITION_SEQUENCE_USED); /* it was never written here */
    assert_int_equal(judge(f, FOREIGN_PRODUCER, 70, &offset), PARTITION_OUT_OF_ORDER);
}

static void a_reversal_keeps_the_records_and_happens_once(void **state)
{
    struct fixture *f = *state;

    append(f, RECORD_BATCH_PLAIN);
    assert_int_equal(follow_check_writer(f->partition, FOLLOW_GOAL_FENCE), ERR_READ_ONLY);
    follow_fence_proposed(f->partition);
    assert_int_equal(follow_check_writer(f->partition, FOLLOW_GOAL_NONE), ERR_READ_ONLY);
    apply(f, follow_fence_entry(7));
    assert_int_equal(follow_check_writer(f->partition, FOLLOW_GOAL_NONE), ERR_READ_ONLY);
    assert_true(follow_takes_copies(f->partition));
    assert_int_equal(partition_fsm_log_start(f->partition), 0);
    assert_int_equal(partition_fsm_high_watermark(f->partition), BATCH_RECORDS);
    apply(f, follow_open_entry(&own_ids, true));
    apply(f, follow_fence_entry(7));
    assert_int_equal(follow_state_of(f->partition)->mode, FOLLOW_OPENED);
    apply(f, follow_fence_entry(8));
    assert_int_equal(follow_state_of(f->partition)->mode, FOLLOW_COPYING);
    follow(f, (struct follow_command){.frozen = true});
    assert_int_equal(follow_state_of(f->partition)->reversal, 0);
}

static void a_reversal_waits_for_open_transactions(void **state)
{
    struct fixture *f = *state;

    apply(f, partition_fsm_begin_entry(&(struct transaction){.producer_id = OWN_PRODUCER}));
    apply(f, follow_fence_entry(7));
    assert_int_equal(follow_state_of(f->partition)->mode, FOLLOW_NEVER);
}

static void epochs_of_the_source_never_move_a_consumer(void **state)
{
    struct fixture *f = *state;

    follow(f, (struct follow_command){0});
    append(f, RECORD_BATCH_PLAIN);
    f->term = 5;
    append(f, RECORD_BATCH_PLAIN);
    for (uint64_t asked = 0; asked < 9; asked++) {
        expect_epoch_end(f, asked, asked, 20);
    }
    apply(f, follow_open_entry(&own_ids, true));
    append(f, RECORD_BATCH_PLAIN);
    f->term = 7;
    append(f, RECORD_BATCH_PLAIN);
    expect_epoch_end(f, 3, 3, 20);
    expect_epoch_end(f, 6, 5, 30);
    expect_epoch_end(f, 7, 7, 40);
    expect_epoch_end(f, 8, 8, 20);
}

static void a_promoted_partition_can_be_restored(void **state)
{
    struct fixture *f = *state;

    apply(f, follow_open_entry(&own_ids, true));
    append(f, RECORD_BATCH_PLAIN);
    follow(f, (struct follow_command){.frozen = true});
    assert_true(follow_state_of(f->partition)->frozen);
    assert_false(follow_takes_copies(f->partition));
    assert_int_equal(follow_check_writer(f->partition, FOLLOW_GOAL_NONE), ERR_READ_ONLY);
    apply(f, follow_open_entry(&own_ids, true));
    assert_false(follow_state_of(f->partition)->frozen);
    assert_int_equal(follow_state_of(f->partition)->opened_at, 10);
}

/* ---- group offsets ---- */

/* Round 0 is a client's commit. */
static void store(struct fixture *f, uint64_t round, int32_t partition, int64_t offset)
{
    static char group[] = "g";
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__ConsumerGroupCommit commit = CAIRN__COMMAND__CONSUMER_GROUP_COMMIT__INIT;
    Cairn__Command__ImportOffsets import = CAIRN__COMMAND__IMPORT_OFFSETS__INIT;
    Cairn__Command__CommittedOffset o = CAIRN__COMMAND__COMMITTED_OFFSET__INIT;
    Cairn__Command__CommittedOffset *offsets = &o;
    struct consumer_groups_reply reply;
    struct consumer_groups *restored;
    struct entry *entry;

    o.topic_id = (ProtobufCBinaryData){sizeof f->topic.bytes, f->topic.bytes};
    o.partition = partition;
    o.offset = offset;
    o.leader_epoch = 4;
    commit.group = import.group = group;
    commit.offsets = import.offsets = &offsets;
    commit.n_offsets = import.n_offsets = 1;
    commit.generation = -1;
    commit.retention_ms = -1;
    import.round = round;
    if (round == 0) {
        command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_COMMIT;
        command.commit = &commit;
    } else {
        command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_IMPORT_OFFSETS;
        command.import_offsets = &import;
    }
    entry = consumer_groups_entry(&command);
    assert_non_null(entry);
    entry->index = consumer_groups_index(f->groups) + 1;
    assert_int_equal(consumer_groups_apply(f->groups, entry, &reply), 0);
    assert_int_equal(reply.error, 0);
    entry_release(entry);
    restored = check_snapshot(&consumer_groups_kind, f->groups);
    consumer_groups_free(f->groups);
    f->groups = restored;
}

static const struct consumer_offset *stored(const struct fixture *f, int32_t partition)
{
    return consumer_groups_offset(consumer_groups_find(f->groups, "g"), &f->topic, partition);
}

static void imports_never_replace_a_commit(void **state)
{
    struct fixture *f = *state;

    store(f, 1, 0, 10);
    store(f, 1, 1, 10);
    assert_int_equal(stored(f, 0)->leader_epoch, -1);
    store(f, 0, 0, 15);
    store(f, 2, 0, 12);
    store(f, 2, 1, 12);
    assert_int_equal(stored(f, 0)->offset, 15);
    assert_int_equal(stored(f, 1)->offset, 12);
}

static void the_newest_round_wins_even_with_a_lower_offset(void **state)
{
    struct fixture *f = *state;

    store(f, 5, 0, 50);
    store(f, 4, 0, 40);
    assert_int_equal(stored(f, 0)->offset, 50);
    store(f, 6, 0, 3);
    assert_int_equal(stored(f, 0)->offset, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(writers_are_refused_from_creation_to_promotion, set_up, tear_down),
        cmocka_unit_test_setup_teardown(log_start_may_lie_inside_the_first_batch, set_up, tear_down),
        cmocka_unit_test_setup_teardown(starting_afresh_forgets_open_transactions, set_up, tear_down),
        cmocka_unit_test_setup_teardown(aborted_transactions_outlast_their_records, set_up, tear_down),
        cmocka_unit_test_setup_teardown(promotion_forgets_only_own_producer_ids, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_producer_continues_after_records_that_were_not_copied, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_reversal_keeps_the_records_and_happens_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_reversal_waits_for_open_transactions, set_up, tear_down),
        cmocka_unit_test_setup_teardown(epochs_of_the_source_never_move_a_consumer, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_promoted_partition_can_be_restored, set_up, tear_down),
        cmocka_unit_test_setup_teardown(imports_never_replace_a_commit, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_newest_round_wins_even_with_a_lower_offset, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
