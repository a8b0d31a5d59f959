/* A mirror copies a scripted source: each rule of copying, and each case in which a partition waits or stops. Every
 * wait ends with the oracle for I14. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/cluster_features.h"
#include "node/fsm/partition/follow.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/mirror/mirror_client.h"
#include "proto/kafka/kafka_error.h"
#include "proto/kafka/messages/list_offsets.h"
#include "proto/record/record_batch.h"
#include "proto/record/record_wire.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/mirror_world.h"

#define WRITE(p, ...) source_append(p, &(struct source_write){__VA_ARGS__})
#define MAGIC_AT 16

static struct mirror_world w;
static struct source_topic *topic;
static struct source_partition *p;     /* the one that a test is about */
static struct source_partition *other; /* on the same broker; it must go on whatever happens to @p */

static void open_world(unsigned nodes)
{
    mirror_world_open(&w, nodes);
    topic = source_create(&w.source, "t", 1);
    p = topic->partitions[0];
    other = source_create(&w.source, "other", 1)->partitions[0];
}

static int three_nodes(void **state)
{
    door_defaults(&w.door);
    w.door.shards = 2;
    open_world(3);
    return 0;
}

static int one_node(void **state)
{
    door_defaults(&w.door);
    open_world(1);
    return 0;
}

static int teardown(void **state)
{
    mirror_world_close(&w);
    return 0;
}

static void start(void)
{
    mirror_world_save(&w);
    mirror_await_copied(&w, p);
}

static const struct partition_fsm *copy(void)
{
    const struct partition_fsm *state = NULL;

    assert_int_not_equal(mirror_world_leader(&w, p, &state), 0);
    return state;
}

/* @p has @cause with @text in its reason, and ends at @end. Other partitions are still copied. */
static void expect(enum mirror_cause cause, const char *text, int64_t end)
{
    bool stops = cause >= MIRROR_CAUSE_CLUSTER_CHANGED && cause != MIRROR_CAUSE_NO_PROGRESS;

    mirror_await_cause(&w, p, cause);
    assert_non_null(strstr(mirror_world_status(&w, p)->reason, text));
    assert_int_equal(mirror_world_status(&w, p)->state, stops ? MIRROR_COPY_STOPPED : MIRROR_COPY_WAITING);
    WRITE(other, .records = 1);
    mirror_await_copied(&w, other);
    assert_int_equal(partition_fsm_high_watermark(copy()), end);
}

static void seal(struct source_batch *b)
{
    record_batch_set_max_timestamp(b->bytes, b->size, sim_world_wall_ms(w.door.world));
}

/* ---- copying ----------------------------------------------------------------------------------------------------- */

static void all_codecs_are_copied_from_responses_that_end_inside_a_batch(void **state)
{
    w.source.partition_max_bytes = 700;
    for (uint8_t i = 0; i < 50; i++) {
        WRITE(p, .records = 2, .codec = i % 5, .age_ms = 3000000000000); /* from before 1970 */
        WRITE(p, .records = 1 + i % 7, .value_bytes = 100, .codec = i % 5);
    }
    start();
    assert_int_equal(mirror_world_status(&w, p)->copied_records, p->end);
    WRITE(p, .records = 3);
    door_run(&w.door, 100);
    assert_int_equal(partition_fsm_high_watermark(copy()), p->end);
    assert_int_equal(mirror_world_status(&w, p)->lag_ms, 0);
}

static void gaps_are_filled_and_emptied_markers_replaced(void **state)
{
    source_skip(p, 5);
    for (uint32_t i = 0; i < 30; i++) {
        WRITE(p, .records = 3, .key = i % 4, .transactional = true, .producer = 7, .sequence = 3 * (int32_t)i);
        source_end_transaction(p, 7, i % 3 != 0);
    }
    source_skip(p, 5 * (INT64_C(1) << 30));
    WRITE(p, .key = 99, .transactional = true, .producer = 8);
    source_end_transaction(p, 8, false);
    source_compact(p, true);
    start();
}

static void an_unknown_control_batch_is_replaced(void **state)
{
    struct source_batch *b = source_end_transaction(p, 7, true);

    b->bytes[RECORD_BATCH_HEADER_SIZE + 8] = 9; /* the low byte of its type */
    seal(b);
    WRITE(p, .records = 2);
    start();
}

static void an_open_transaction_holds_readers_back_across_a_change_of_leaders(void **state)
{
    WRITE(p, .records = 2);
    WRITE(p, .records = 2, .transactional = true, .producer = 1);
    WRITE(p, .records = 2, .transactional = true, .producer = 2);
    source_end_transaction(p, 2, false);
    start();
    assert_int_equal(partition_fsm_last_stable(copy()), 2);
    mirror_world_replace_leader(&w, p);
    WRITE(p, .transactional = true, .producer = 1, .sequence = 2);
    mirror_await_copied(&w, p);
    assert_int_equal(partition_fsm_last_stable(copy()), 2);
    source_end_transaction(p, 1, true);
    mirror_await_copied(&w, p);
}

static void the_log_may_start_inside_a_batch(void **state)
{
    WRITE(p, .records = 10);
    WRITE(p, .records = 10);
    source_delete_records(p, 14);
    start();
    assert_int_equal(partition_fsm_log_start(copy()), 14);
    mirror_world_pause(&w, true); /* nothing is lost if the batch at our end is still served */
    WRITE(p, .records = 10);
    source_delete_records(p, 25);
    mirror_world_pause(&w, false);
    mirror_await_copied(&w, p);
    assert_int_equal(partition_fsm_log_start(copy()), 25);
}

/* Redpanda's issue 30996. */
static void an_idle_mirror_follows_delete_records(void **state)
{
    WRITE(p, .records = 10);
    start();
    door_run(&w.door, 20000);
    source_delete_records(p, 4);
    mirror_await_copied(&w, p);
    source_delete_records(p, 10);
    mirror_await_copied(&w, p);
    assert_int_equal(partition_fsm_log_start(copy()), 10);
}

static void a_first_copy_starts_afresh_when_retention_overtakes_it(void **state)
{
    w.spec.bytes_per_second = 20000;
    w.source.partition_max_bytes = 5000;
    WRITE(p, .transactional = true, .producer = 1);
    for (int i = 0; i < 100; i++) {
        WRITE(p, .records = 10, .value_bytes = 400);
        if (i == 50) {
            source_end_transaction(p, 1, true);
        }
    }
    mirror_world_save(&w);
    door_run(&w.door, 5000);
    assert_int_equal(mirror_world_status(&w, p)->state, MIRROR_COPY_FIRST);
    assert_in_range(partition_fsm_high_watermark(copy()), 1, 400);
    source_delete_records(p, 905);
    mirror_await_copied(&w, p);
    mirror_world_replace_leader(&w, p);
    mirror_await_copied(&w, p);
    assert_int_equal(partition_fsm_log_start(copy()), 905);
}

static void clean_elections_and_restarts_at_the_source_stop_nothing(void **state)
{
    start();
    for (int32_t i = 0; i < 8; i++) {
        w.source.without_fencing = i >= 4;
        WRITE(p, .records = 2);
        source_elect(p, i / 2 % 2 + 1);
        WRITE(p, .records = 2);
        mirror_await_copied(&w, p);
        source_kill(&w.source, i % 2 + 1);
        source_start(&w.source, i % 2 + 1);
    }
}

static void an_old_source_is_fetched_by_name_and_without_sessions(void **state)
{
    w.source.fetch_version_max = 11;
    w.source.without_sessions = true;
    WRITE(p, .records = 5);
    start();
    WRITE(p, .records = 5);
    mirror_await_copied(&w, p);
}

/* ---- stops ------------------------------------------------------------------------------------------------------- */

static void copy_three_batches(void)
{
    for (int i = 0; i < 3; i++) {
        WRITE(p, .records = 10);
    }
    start();
}

static void refill(void)
{
    for (int i = 0; i < 4; i++) {
        WRITE(p, .records = 10);
    }
}

static void another_cluster_at_the_address_is_not_copied(void **state)
{
    copy_three_batches();
    w.source.cluster_id = "stranger";
    for (int32_t broker = 1; broker <= SOURCE_BROKERS; broker++) {
        source_kill(&w.source, broker);
        source_start(&w.source, broker);
    }
    refill();
    mirror_await_cause(&w, p, MIRROR_CAUSE_CLUSTER_CHANGED);
    assert_int_equal(partition_fsm_high_watermark(copy()), 30);
    w.source.cluster_id = "source"; /* somebody has corrected the DNS */
    mirror_await_copied(&w, p);
}

static void a_topic_that_was_created_again_is_not_copied(void **state)
{
    struct source_partition *again;

    w.source.fetch_version_max = 12;
    copy_three_batches();
    topic->deleted = true;
    expect(MIRROR_CAUSE_TOPIC_MISSING, "does not have this topic", 30);
    again = source_create(&w.source, "t", 1)->partitions[0];
    for (int i = 0; i < 4; i++) {
        WRITE(again, .records = 10);
    }
    expect(MIRROR_CAUSE_TOPIC_CHANGED, "created again", 30);

    assert_int_equal(door_delete_topic(&w.door, "t"), 0); /* the operator's way to copy it again */
    mirror_await_copied(&w, again);
}

static void a_topic_that_was_created_again_during_a_pause_is_not_copied(void **state)
{
    struct source_partition *again;

    w.source.fetch_version_max = 12;
    copy_three_batches();
    mirror_world_pause(&w, true);
    topic->deleted = true;
    again = source_create(&w.source, "t", 1)->partitions[0];
    for (int i = 0; i < 4; i++) {
        WRITE(again, .records = 10);
    }
    mirror_world_pause(&w, false);
    expect(MIRROR_CAUSE_TOPIC_CHANGED, "created again", 30);
}

static void an_unclean_election_stops_it(void **state)
{
    start();
    copy_three_batches();
    mirror_world_replace_leader(&w, p); /* the new one has only the recorded epoch */
    mirror_world_pause(&w, true);
    source_truncate(p, 20);
    source_elect(p, 2);
    refill();
    mirror_world_pause(&w, false);
    expect(MIRROR_CAUSE_TRUNCATED, "ends at offset 20", 30);
}

static void a_new_epoch_is_checked_without_fencing(void **state)
{
    w.source.without_fencing = true;
    copy_three_batches();
    source_truncate(p, 20);
    source_elect(p, 1);
    refill();
    expect(MIRROR_CAUSE_TRUNCATED, "ends at offset 20", 30);
}

/* The new leader's log is long enough, but it never had the epoch of our last batches. */
static void a_leader_without_the_copied_epoch_stops_it(void **state)
{
    WRITE(p, .records = 10);
    source_elect(p, 2);
    WRITE(p, .records = 10);
    start();
    source_truncate(p, 10);
    p->epoch--;
    refill();
    p->epoch++;
    source_elect(p, 1);
    expect(MIRROR_CAUSE_TRUNCATED, "truncated", 20);
}

static void a_truncation_is_remembered_when_its_evidence_is_gone(void **state)
{
    copy_three_batches();
    source_kill(&w.source, 1); /* it loses its page cache, and keeps its epoch */
    source_truncate(p, 20);
    source_start(&w.source, 1);
    expect(MIRROR_CAUSE_TRUNCATED, "ends at offset 20", 30);
    refill();
    mirror_world_replace_leader(&w, p);
    mirror_world_pause(&w, true);
    mirror_world_pause(&w, false);
    expect(MIRROR_CAUSE_TRUNCATED, "truncated", 30);
}

static void copy_compacted(void)
{
    source_set_config(topic, "cleanup.policy", "compact");
    source_set_config(topic, "delete.retention.ms", "20000");
    WRITE(p, .records = 10);
    start();
}

static void being_behind_for_longer_than_tombstones_stay_stops_it(void **state)
{
    copy_compacted();
    mirror_world_pause(&w, true);
    WRITE(p, .key = 3, .tombstones = true);
    WRITE(p, .key = 50);
    door_run(&w.door, 21000);
    assert_true(mirror_world_status(&w, p)->lag_ms > 21000);
    source_compact(p, true);
    mirror_world_replace_leader(&w, p);
    mirror_world_pause(&w, false);
    expect(MIRROR_CAUSE_TOMBSTONES_MISSED, "delete.retention.ms", 10);
}

static void miss_a_tombstone_while_paused(void)
{
    mirror_world_pause(&w, true);
    source_set_config(topic, "cleanup.policy", "compact");
    source_set_config(topic, "delete.retention.ms", "5000");
    WRITE(p, .key = 3, .tombstones = true);
    WRITE(p, .key = 50);
    door_run(&w.door, 6000);
    source_compact(p, true);
    mirror_world_pause(&w, false);
    expect(MIRROR_CAUSE_TOMBSTONES_MISSED, "delete.retention.ms", 10);
}

static void it_stops_if_the_topic_became_compacted_while_it_was_behind(void **state)
{
    WRITE(p, .records = 10);
    start();
    miss_a_tombstone_while_paused();
}

static void it_stops_if_tombstones_got_a_shorter_retention_while_it_was_behind(void **state)
{
    copy_compacted();
    miss_a_tombstone_while_paused();
}

static void it_goes_on_if_no_tombstone_can_be_missing(void **state)
{
    copy_compacted();
    mirror_world_pause(&w, true); /* behind for long, but nothing was removed */
    WRITE(p, .key = 3, .tombstones = true);
    door_run(&w.door, 21000);
    mirror_world_pause(&w, false);
    mirror_await_copied(&w, p);

    door_run(&w.door, 21000); /* records were removed, but the new leader knows that it was caught up recently */
    mirror_world_pause(&w, true);
    WRITE(p, .key = 4);
    WRITE(p, .key = 4);
    source_compact(p, false);
    mirror_world_replace_leader(&w, p);
    mirror_world_pause(&w, false);
    mirror_await_copied(&w, p);
}

/* Its cleanup.policy is "delete" whenever the mirror looks. */
static void compact_while_paused(bool ends_with_tombstone)
{
    mirror_world_pause(&w, true);
    WRITE(p, .key = 3, .tombstones = true);
    if (!ends_with_tombstone) {
        WRITE(p, .key = 50);
    }
    door_run(&w.door, 6000);
    source_compact(p, true);
    mirror_world_replace_leader(&w, p);
    mirror_world_pause(&w, false);
    mirror_await_copied(&w, p);
}

static void a_compaction_that_began_and_ended_while_it_was_behind_is_stored(void **state)
{
    WRITE(p, .records = 10);
    start();
    compact_while_paused(false);
    mirror_world_replace_leader(&w, p);
    mirror_await_copied(&w, p);
    assert_int_equal(follow_state_of(copy())->holes.end, 11);
    assert_int_equal(mirror_world_status(&w, p)->state, MIRROR_COPY_FOLLOWING);
}

static void such_a_compaction_is_stored_if_it_has_removed_the_last_batch(void **state)
{
    WRITE(p, .records = 10);
    start();
    compact_while_paused(true);
    assert_int_equal(follow_state_of(copy())->holes.end, p->end);
}

static void expect_normal_holes(int64_t end)
{
    mirror_await_copied(&w, p);
    assert_int_equal(follow_state_of(copy())->holes.end, end);
    assert_int_equal(follow_state_of(copy())->holes.at_ms, end != 0 ? MIRROR_HOLES_NORMAL : 0);
}

static void a_retention_of_tombstones_that_was_lower_only_during_an_outage_is_stored(void **state)
{
    w.configs_were_changed_back = true;
    copy_compacted();
    compact_while_paused(false);
    expect_normal_holes(11);
    compact_while_paused(true);
    expect_normal_holes(p->end);
}

static void erase_here(void)
{
    Cairn__Native__EraseRequest m = CAIRN__NATIVE__ERASE_REQUEST__INIT;
    char *name = topic->name;
    uint8_t key[] = "nobody";

    m.action = CAIRN__NATIVE__ERASE_ACTION__ERASE_KEYS;
    m.topics = &name;
    m.keys = &(ProtobufCBinaryData){sizeof key, key};
    m.n_topics = m.n_keys = 1;
    assert_int_equal(access_call(door_connect_admin(&w.door, 1), CALL_ERASE, &m.base), 0);
}

static void skip_offsets_while_paused(bool erases)
{
    mirror_world_pause(&w, true);
    source_skip(p, 2);
    WRITE(p, .key = 50);
    if (erases) {
        erase_here();
    }
    door_run(&w.door, 6000);
    mirror_world_pause(&w, false);
    mirror_await_copied(&w, p);
}

static void only_an_erasure_from_the_time_behind_explains_holes(void **state)
{
    WRITE(p, .records = 10);
    start();
    skip_offsets_while_paused(true);
    expect_normal_holes(13);
    door_run(&w.door, 6000);
    skip_offsets_while_paused(false);
    int64_t at_ms = follow_state_of(copy())->holes.at_ms;
    assert_true(at_ms > 0);
    skip_offsets_while_paused(true);
    assert_int_equal(follow_state_of(copy())->holes.at_ms, at_ms);
}

static void the_holes_of_a_deduplicated_topic_are_stored_only_after_an_outage(void **state)
{
    source_set_config(topic, "once.by", "key");
    WRITE(p, .records = 10);
    start();
    skip_offsets_while_paused(false);
    expect_normal_holes(13);
    door_run(&w.door, 6000);
    source_skip(p, 2);
    WRITE(p, .key = 51);
    expect_normal_holes(13);
}

/* It takes about 20 s. */
static void start_slow_copy_with_holes(void)
{
    w.source.partition_max_bytes = 1;
    w.spec.bytes_per_second = 65536;
    for (unsigned i = 0; i < 300; i++) {
        WRITE(p, .records = 1, .value_bytes = 4000);
        source_skip(p, i >= 280 ? 2 : 0);
    }
    WRITE(p, .records = 1);
    mirror_world_save(&w);
    while (mirror_world_status(&w, p) == NULL || mirror_world_status(&w, p)->end <= 0) {
        door_run(&w.door, 1);
    }
}

static void the_old_holes_of_a_slow_first_copy_are_not_stored(void **state)
{
    source_set_config(topic, "delete.retention.ms", "1000");
    start_slow_copy_with_holes();
    door_run(&w.door, 10000);
    assert_true(mirror_world_status(&w, p)->end < 280);
    expect_normal_holes(0);
}

static void the_holes_of_an_interrupted_first_copy_are_stored_as_normal(void **state)
{
    start_slow_copy_with_holes();
    source_elect(p, -1);
    door_run(&w.door, 10000);
    source_elect(p, 1);
    expect_normal_holes(284);
}

static void a_low_retention_of_tombstones_counts_after_it_was_raised(void **state)
{
    source_set_config(topic, "cleanup.policy", "compact");
    source_set_config(topic, "delete.retention.ms", "1000");
    start_slow_copy_with_holes();
    door_run(&w.door, 3000);
    source_set_config(topic, "delete.retention.ms", "86400000");
    expect_normal_holes(284);
}

static void an_emptied_marker_of_an_open_transaction_stops_it(void **state)
{
    WRITE(p, .transactional = true, .producer = 1);
    start();
    source_end_transaction(p, 1, false);
    source_compact(p, true);
    expect(MIRROR_CAUSE_TOMBSTONES_MISSED, "marker", 1);
}

static void write_transactions(int64_t first_producer, int64_t last_producer)
{
    for (int64_t producer = first_producer; producer <= last_producer; producer++) {
        WRITE(p, .records = 2, .transactional = true, .producer = producer);
    }
}

/* Odd producers commit. 1 and 2 end among the lost offsets, and then do the opposite. 3 and 4 end after them. */
static void lose_markers(void)
{
    write_transactions(1, 4);
    int64_t begin = p->end;
    source_end_transaction(p, 1, true);
    source_end_transaction(p, 2, false);
    write_transactions(1, 2);
    int64_t middle = p->end;
    WRITE(p, .records = 1);
    int64_t end = p->end;
    write_transactions(1, 4);
    for (int64_t producer = 1; producer <= 4; producer++) {
        source_end_transaction(p, producer, producer == 2 || producer == 3);
    }
    source_lose(p, begin, middle);
    source_lose(p, middle, end);
}

static void transactions_keep_their_outcomes_when_the_source_has_lost_their_markers(void **state)
{
    lose_markers();
    start();
    w.source.partition_max_bytes = 1;
    for (uint64_t ms = 0; ms < 300; ms += 50) {
        lose_markers();
        door_run(&w.door, ms);
        mirror_world_replace_leader(&w, p);
        mirror_await_copied(&w, p);
    }
}

static void a_lost_segment_without_room_for_the_markers_stops_it(void **state)
{
    write_transactions(1, 2);
    source_end_transaction(p, 1, false);
    source_end_transaction(p, 2, true);
    source_lose(p, 4, 5);
    mirror_world_save(&w);
    expect(MIRROR_CAUSE_TOMBSTONES_MISSED, "fewer offsets than open transactions", 4);
}

static void a_transaction_that_began_in_a_lost_segment_stops_it(void **state)
{
    WRITE(p, .records = 1);
    write_transactions(1, 1);
    start();
    mirror_world_pause(&w, true);
    source_end_transaction(p, 1, false);
    source_lose(p, 1, 4);
    mirror_world_pause(&w, false);
    expect(MIRROR_CAUSE_TOMBSTONES_MISSED, "among which an open transaction began", 3);
}

static void deleted_records_before_a_lost_segment_hold_no_reader_back(void **state)
{
    write_transactions(1, 1);
    start();
    mirror_world_pause(&w, true);
    source_end_transaction(p, 1, false);
    WRITE(p, .records = 1);
    source_lose(p, 2, 3);
    source_delete_records(p, 2);
    mirror_world_pause(&w, false);
    mirror_await_copied(&w, p);
}

static void a_batch_that_overlaps_the_end_stops_it(void **state)
{
    copy_three_batches();
    record_batch_set_base_offset(WRITE(p, .records = 10)->bytes, 25);
    expect(MIRROR_CAUSE_OVERLAP, "offset 25", 30);
}

static void a_corrupt_batch_stops_it_until_it_is_resumed(void **state)
{
    WRITE(p, .records = 10);
    WRITE(p, .records = 10)->bytes[RECORD_BATCH_HEADER_SIZE + 12] ^= 1;
    WRITE(p, .records = 10);
    mirror_world_save(&w);
    expect(MIRROR_CAUSE_CORRUPT, "offset 10 has a wrong checksum", 10);
    p->batches[1].bytes[RECORD_BATCH_HEADER_SIZE + 12] ^= 1;
    mirror_world_pause(&w, true);
    mirror_world_pause(&w, false);
    mirror_await_copied(&w, p);
}

static void undecodable_records_stop_a_topic_with_once_by(void **state)
{
    struct source_batch *b;

    source_set_config(topic, "once.by", "key");
    WRITE(p, .records = 10);
    WRITE(p, .records = 10); /* repeated keys are copied all the same */
    start();
    b = WRITE(p, .records = 10);
    b->bytes[RECORD_BATCH_HEADER_SIZE] = 0x7e; /* the first record's length */
    seal(b);
    expect(MIRROR_CAUSE_CORRUPT, "cannot be decoded", 20);
}

static void an_old_message_format_stops_it(void **state)
{
    WRITE(p, .records = 10);
    WRITE(p, .records = 10)->bytes[MAGIC_AT] = 1;
    mirror_world_save(&w);
    expect(MIRROR_CAUSE_OLD_FORMAT, "offset 10", 10);
}

static void a_batch_above_16_mib_stops_it(void **state)
{
    struct source_batch *b;
    uint8_t *bytes = calloc(1, RECORD_BATCH_SIZE_MAX + 1);

    assert_non_null(bytes);
    WRITE(p, .value_bytes = 5u << 20); /* larger than a response and than max.message.bytes, but it fits */
    b = WRITE(p, .records = 1);
    memcpy(bytes, b->bytes, b->size);
    free(b->bytes);
    b->bytes = bytes;
    b->size = RECORD_BATCH_SIZE_MAX + 1;
    wire_put_be32(bytes + 8, b->size - RECORD_BATCH_LENGTH_END);
    mirror_world_save(&w);
    expect(MIRROR_CAUSE_BATCH_TOO_BIG, "16777217 bytes", 1);
}

/* ---- gaps, and responses without records --------------------------------------------------------------------------
 */

static void expect_gap(int64_t begin, int64_t end, int64_t total)
{
    const struct follow_gap *gap = &mirror_world_status(&w, p)->gap;

    assert_int_equal(gap->begin, begin);
    assert_int_equal(gap->end, end);
    assert_int_equal(gap->total, total);
}

static void delete_during_a_pause(int64_t offset)
{
    mirror_world_pause(&w, true);
    refill();
    source_delete_records(p, offset);
    mirror_world_pause(&w, false);
    mirror_await_copied(&w, p);
}

static void it_continues_after_deleted_records_and_reports_the_gap(void **state)
{
    WRITE(p, .records = 30, .transactional = true, .producer = 1);
    start();
    mirror_world_pause(&w, true);
    source_end_transaction(p, 1, true);
    delete_during_a_pause(45);
    assert_int_equal(partition_fsm_log_start(copy()), 45);
    mirror_world_replace_leader(&w, p);
    mirror_await_copied(&w, p);
    expect_gap(30, 41, 11);
    assert_true(mirror_world_has_note(&w, "records_skipped", "t", "from offset 30 to 40"));
    delete_during_a_pause(111); /* all of it, as Kafka Streams does */
    expect_gap(71, 111, 51);
    refill();
    mirror_await_copied(&w, p);
}

static void a_gap_spares_the_records_of_a_topic_with_its_own_retention(void **state)
{
    char *local[] = {(char[]){"retention.ms"}};

    w.spec.local_configs = local;
    w.spec.n_local_configs = 1;
    copy_three_batches();
    mirror_world_pause(&w, true);
    refill();
    source_delete_records(p, 55);
    mirror_world_pause(&w, false);
    door_run(&w.door, 20000);
    assert_int_equal(partition_fsm_high_watermark(copy()), 70);
    assert_int_equal(partition_fsm_log_start(copy()), 0);
    expect_gap(30, 50, 20);
    assert_false(mirror_oracle_check(&w, p));
}

static void a_wrong_offset_out_of_range_only_makes_it_wait(void **state)
{
    refill();
    source_delete_records(p, 10);
    for (int64_t end = 0; end <= 40; end += 40) { /* before its first records, and after them */
        p->error = KAFKA_ERROR_OFFSET_OUT_OF_RANGE;
        mirror_world_save(&w);
        expect(MIRROR_CAUSE_SOURCE_ERROR, "inside its log", end);
        p->error = 0;
        mirror_await_copied(&w, p);
    }
}

static void an_end_without_batches_is_filled(void **state)
{
    copy_three_batches();
    source_elect(p, 2); /* the epoch of the last batch ends before the gap */
    source_skip(p, 3);
    mirror_await_copied(&w, p);
    mirror_world_pause(&w, true);
    source_elect(p, 1);
    refill();
    mirror_world_pause(&w, false);
    mirror_await_copied(&w, p);
    expect_gap(0, 0, 0);
}

static void a_compacted_partition_without_any_batch_catches_up(void **state)
{
    source_set_config(topic, "cleanup.policy", "compact");
    w.source.older_api = KAFKA_API_LIST_OFFSETS; /* like Redpanda */
    w.source.older_version_max = 6;
    source_skip(p, 20);
    source_delete_records(p, 5);
    start();
}

static void an_empty_end_that_hides_a_marker_or_tombstone_stops_it(void **state)
{
    struct source_partition *with_marker = source_create(&w.source, "marker", 1)->partitions[0];

    WRITE(with_marker, .transactional = true, .producer = 1);
    copy_compacted();
    mirror_await_copied(&w, with_marker);
    mirror_world_pause(&w, true);
    source_skip(p, 1);
    free(source_end_transaction(with_marker, 1, true)->bytes);
    with_marker->n_batches--;
    door_run(&w.door, 21000);
    mirror_world_pause(&w, false);
    expect(MIRROR_CAUSE_TOMBSTONES_MISSED, "delete.retention.ms", 10);
    mirror_await_cause(&w, with_marker, MIRROR_CAUSE_TOMBSTONES_MISSED);
}

static void slow_reads_from_tiered_storage_are_awaited(void **state)
{
    w.source.partition_max_bytes = 700;
    refill();
    refill();
    p->local_start = 70;
    p->remote_read_ms = 8000;
    start();
    assert_int_equal(mirror_world_status(&w, p)->copied_records, 80);
}

static void records_that_the_source_does_not_send_are_reported_and_never_skipped(void **state)
{
    copy_three_batches();
    refill();
    p->withheld = true;
    expect(MIRROR_CAUSE_NO_PROGRESS, "tiered storage", 30);
    assert_true(mirror_world_has_note(&w, "partition_stalled", "t", "stays at offset 30"));
    p->withheld = false;
    p->local_start = 60;
    p->remote_read_ms = UINT32_MAX;
    door_run(&w.door, 120000);
    expect(MIRROR_CAUSE_NO_PROGRESS, "tiered storage", 30);
    p->remote_read_ms = 0;
    mirror_await_copied(&w, p);
}

/* ---- waits ------------------------------------------------------------------------------------------------------- */

static void missing_rights_and_a_lost_source_are_reported_and_pass(void **state)
{
    copy_three_batches();
    p->error = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    refill();
    expect(MIRROR_CAUSE_FORBIDDEN, "may not read", 30);
    p->error = 0;
    source_kill(&w.source, 1);
    source_kill(&w.source, 2);
    mirror_await_cause(&w, p, MIRROR_CAUSE_UNREACHABLE);
    door_run(&w.door, 15000);
    assert_non_null(strstr(mirror_world_status(&w, p)->reason, ":9092: cannot connect: connection refused"));
    assert_true(mirror_world_has_note(&w, "source_unreachable", "", "connection refused"));
    source_start(&w.source, 2); /* the first bootstrap address stays down */
    source_elect(p, 2);
    mirror_await_copied(&w, p);
}

static void a_new_leader_does_not_report_a_small_lag_that_it_cannot_know(void **state)
{
    copy_three_batches();
    source_kill(&w.source, 1);
    source_kill(&w.source, 2);
    door_run(&w.door, 20000);
    assert_true(mirror_world_status(&w, p)->lag_ms >= 20000);
    mirror_world_replace_leader(&w, p);
    mirror_await_cause(&w, p, MIRROR_CAUSE_UNREACHABLE);
    assert_int_equal(mirror_world_status(&w, p)->lag_ms, -1);
    door_run(&w.door, 120000); /* the leadership returns meanwhile */
    assert_true(mirror_world_status(&w, p)->lag_ms >= 60000);
}

static void a_broker_that_falls_silent_is_left(void **state)
{
    copy_three_batches();
    sim_node_pause(w.source.brokers[0].machine);
    source_elect(p, 2);
    refill();
    mirror_await_copied(&w, p);
}

/* The fetch that was under way is cancelled, and nothing tells its connection that the broker has restarted. */
static void a_broker_that_has_lost_power_is_used_again(void **state)
{
    copy_three_batches();
    door_run(&w.door, 100);
    sim_node_kill(w.source.brokers[0].machine, SIM_END_POWER);
    uint64_t lost_ns = sim_world_now(w.door.world);
    mirror_world_pause(&w, true);
    door_run(&w.door, 2000);
    source_start(&w.source, 1);
    mirror_world_pause(&w, false);
    refill();
    mirror_await_copied(&w, p);
    assert_in_range((sim_world_now(w.door.world) - lost_ns) / SIM_MS, 0, MIRROR_REQUEST_TIMEOUT_MS + 10000);
}

static void it_logs_in_again_before_the_session_ends(void **state)
{
    uint64_t connections;

    w.source.password = "secret";
    w.source.session_lifetime_ms = 5000;
    mirror_world_log_in(&w, "secret");
    copy_three_batches();
    door_run(&w.door, 10000);
    connections = w.source.counts.connections;
    w.source.counts.logins = 0;
    door_run(&w.door, 20000);
    assert_int_equal(w.source.counts.connections, connections);
    assert_true(w.source.counts.logins >= 4);

    w.source.password = "changed";
    mirror_await_cause(&w, p, MIRROR_CAUSE_AUTHENTICATION);
    assert_non_null(strstr(mirror_world_status(&w, p)->reason, "\"mirror\" was refused: wrong password"));
    mirror_world_log_in(&w, "changed");
    refill();
    start();
}

static void it_pauses_while_the_log_is_nearly_full(void **state)
{
    struct door_conn *c;
    struct uuid local;

    door_defaults(&w.door);
    w.door.log_max_bytes = 48u << 20;
    w.door.plain_runs = true;
    w.door.memory_max_bytes = 32u << 20;
    w.door.cache_bytes = 4u << 20;
    open_world(1);
    assert_int_equal(door_create_topic(&w.door, "local", 1, 1, &local), 0);
    for (int i = 0; i < 110; i++) {
        WRITE(p, .value_bytes = 500000);
    }
    mirror_world_save(&w);
    mirror_await_cause(&w, p, MIRROR_CAUSE_LOG_FULL);
    assert_null(strstr(w.door.log_space, "log_full"));
    c = door_connect(&w.door, 1);
    assert_int_equal(door_produce(c, &local, 0, 1000), 0);
    while (mirror_world_status(&w, p)->end < p->end) {
        assert_true(sim_world_now(w.door.world) < 600 * UINT64_C(1000000000));
        source_delete_records(p, mirror_world_status(&w, p)->end); /* that makes room here too */
        door_run(&w.door, 1000);
    }
}

/* ---- load -------------------------------------------------------------------------------------------------------- */

static void the_rate_limit_holds_for_the_whole_cluster(void **state)
{
    source_add_partitions(topic, 6);
    for (int i = 0; i < 6 * 100; i++) {
        WRITE(topic->partitions[i % 6], .value_bytes = 10000);
    }
    w.spec.bytes_per_second = 300000;
    mirror_world_save(&w);
    door_run(&w.door, 4000);
    w.source.counts.fetched_bytes = 0;
    door_run(&w.door, 10000);
    assert_in_range(w.source.counts.fetched_bytes, 2000000, 3300000);
    for (int i = 0; i < 6; i++) { /* none starves */
        assert_in_range(mirror_world_status(&w, topic->partitions[i])->end, 20, 99);
    }
    w.spec.bytes_per_second = 0;
    start();
}

static void idle_partitions_are_not_named_again(void **state)
{
    source_add_partitions(topic, 100);
    start();
    door_run(&w.door, 5000);
    w.source.counts.fetch_entries = w.source.counts.fetches = 0;
    WRITE(p, .records = 1);
    door_run(&w.door, 5000);
    assert_int_equal(w.source.counts.fetch_entries, 1);
    assert_in_range(w.source.counts.fetches, 1, 50);
    assert_int_equal(mirror_world_status(&w, topic->partitions[99])->lag_ms, 0);
}

/* ---- discovery --------------------------------------------------------------------------------------------------- */

static void new_topics_partitions_and_effective_configs_are_copied(void **state)
{
    struct source_topic *later;

    source_set_config(topic, "retention.ms", "-1");
    topic->configs[0].is_default = true;
    source_set_config(topic, "remote.storage.enable", "true");
    source_set_config(topic, "leader.replication.throttled.replicas", "0:1");
    start();
    assert_string_equal(metadata_topic_config(mirror_world_topic(&w, "t"), "retention.ms"), "-1");
    assert_int_equal(mirror_world_topic(&w, "t")->n_configs, 1);
    assert_false(uuid_equal(&mirror_world_topic(&w, "t")->id, &topic->id));
    assert_true(mirror_world_has_note(&w, "config_not_copied", "t", "remote.storage.enable=true"));

    source_set_config(topic, "retention.ms", "604800000");
    source_set_config(topic, "cleanup.policy", "");
    source_add_partitions(topic, 3);
    WRITE(topic->partitions[2], .records = 2);
    later = source_create(&w.source, "later", 2);
    WRITE(later->partitions[1], .records = 2);
    mirror_await_copied(&w, topic->partitions[2]);
    mirror_await_copied(&w, later->partitions[1]);
    assert_string_equal(metadata_topic_config(mirror_world_topic(&w, "t"), "retention.ms"), "604800000");
    assert_string_equal(metadata_topic_config(mirror_world_topic(&w, "t"), "cleanup.policy"), "none");
}

/* A config of "t", or of the cluster. */
static void set_here(bool of_topic, const char *key, const char *value)
{
    Cairn__Command__MetadataCommand command = CAIRN__COMMAND__METADATA_COMMAND__INIT;
    Cairn__Command__SetConfigs configs = CAIRN__COMMAND__SET_CONFIGS__INIT;
    Cairn__Command__AlterTopic alter = CAIRN__COMMAND__ALTER_TOPIC__INIT;
    Cairn__Command__Setting setting = CAIRN__COMMAND__SETTING__INIT;
    Cairn__Command__Setting *settings = &setting;
    struct uuid id = mirror_world_topic(&w, "t")->id;

    setting.key = (char *)(uintptr_t)key;
    setting.value = (char *)(uintptr_t)value;
    alter.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    alter.set = configs.set = &settings;
    alter.n_set = configs.n_set = 1;
    command.version = METADATA_CONFIGS_TRUSTED_VERSION;
    if (of_topic) {
        command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_ALTER_TOPIC;
        command.alter_topic = &alter;
    } else {
        command.kind_case = CAIRN__COMMAND__METADATA_COMMAND__KIND_SET_CONFIGS;
        command.set_configs = &configs;
    }
    assert_int_equal(mirror_world_propose(&w, &command), 0);
}

static bool is_only_in_the_bucket(void *data)
{
    return partition_fsm_local_start(copy()) == partition_fsm_high_watermark(copy());
}

static void a_mirrored_topic_is_tiered_by_the_configs_of_this_cluster(void **state)
{
    source_set_config(topic, "segment.ms", "100");
    source_set_config(topic, "remote.storage.enable", "false");
    source_set_config(topic, "local.retention.bytes", "5000");
    start();
    set_here(false, "bucket.url", "s3://b/p");
    set_here(true, "remote.storage.enable", "true");
    set_here(true, "local.retention.bytes", "0");
    for (int32_t i = 0; i < 6; i++) {
        WRITE(p, .records = 2, .transactional = true, .producer = 7, .sequence = 2 * i);
        source_end_transaction(p, 7, i % 2 == 0);
        mirror_await_copied(&w, p);
        assert_true(door_until(&w.door, is_only_in_the_bucket, NULL, 60000));
    }
    source_set_config(topic, "retention.ms", "-1");
    source_set_config(topic, "cleanup.policy", "compact");
    source_set_config(topic, "remote.storage.enable", "true");
    door_run(&w.door, 60000);
    assert_true(mirror_world_has_note(&w, "config_not_copied", "t", "cleanup.policy=compact"));
    assert_false(mirror_world_has_note(&w, "config_not_copied", "t", "remote.storage.enable"));
    assert_string_equal(metadata_topic_config(mirror_world_topic(&w, "t"), "retention.ms"), "-1");
    assert_string_equal(metadata_topic_config(mirror_world_topic(&w, "t"), "local.retention.bytes"), "0");
    assert_true(mirror_world_topic(&w, "t")->rules.tier.enabled);
    assert_int_equal(partition_fsm_log_start(copy()), 0);
    assert_false(mirror_oracle_check(&w, p));
}

static void topics_that_are_not_copied_are_reported(void **state)
{
    static char excluded[] = "oth.*";
    char *patterns[] = {excluded};
    struct uuid id;

    w.spec.excluded = patterns;
    w.spec.n_excluded = 1;
    source_create(&w.source, "__consumer_offsets", 1)->internal = true;
    source_create(&w.source, "secret", 1)->configs_error = KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    source_set_config(source_create(&w.source, "group.failed", 1), "errors.deadletterqueue.group.enable", "true");
    source_create(&w.source, "payments.failed", 1);
    source_create(&w.source, "taken", 1);
    assert_int_equal(door_create_topic(&w.door, "taken", 1, 1, &id), 0);
    start();
    door_run(&w.door, 6000);
    assert_int_equal(metadata_fsm_topic_count(cluster_metadata(node_cluster(w.door.nodes[0].node))), 4);
    assert_non_null(mirror_world_topic(&w, "payments.failed"));
    assert_non_null(mirror_world_topic(&w, "group.failed"));
    assert_true(mirror_world_has_note(&w, "not_authorized", "secret", "DescribeConfigs"));
    assert_true(mirror_world_has_note(&w, "topic_exists", "taken", "already has"));
}

int main(int argc, char **argv)
{
#define ON(setup, test) cmocka_unit_test_setup_teardown(test, setup, teardown)
    const struct CMUnitTest tests[] = {
        ON(three_nodes, all_codecs_are_copied_from_responses_that_end_inside_a_batch),
        ON(one_node, gaps_are_filled_and_emptied_markers_replaced),
        ON(one_node, an_unknown_control_batch_is_replaced),
        ON(three_nodes, an_open_transaction_holds_readers_back_across_a_change_of_leaders),
        ON(one_node, the_log_may_start_inside_a_batch),
        ON(three_nodes, an_idle_mirror_follows_delete_records),
        ON(three_nodes, a_first_copy_starts_afresh_when_retention_overtakes_it),
        ON(one_node, clean_elections_and_restarts_at_the_source_stop_nothing),
        ON(one_node, an_old_source_is_fetched_by_name_and_without_sessions),
        ON(one_node, another_cluster_at_the_address_is_not_copied),
        ON(one_node, a_topic_that_was_created_again_is_not_copied),
        ON(one_node, a_topic_that_was_created_again_during_a_pause_is_not_copied),
        ON(three_nodes, an_unclean_election_stops_it),
        ON(one_node, a_new_epoch_is_checked_without_fencing),
        ON(one_node, a_leader_without_the_copied_epoch_stops_it),
        ON(three_nodes, a_truncation_is_remembered_when_its_evidence_is_gone),
        ON(three_nodes, it_continues_after_deleted_records_and_reports_the_gap),
        ON(one_node, a_gap_spares_the_records_of_a_topic_with_its_own_retention),
        ON(one_node, a_wrong_offset_out_of_range_only_makes_it_wait),
        ON(one_node, an_end_without_batches_is_filled),
        ON(one_node, a_compacted_partition_without_any_batch_catches_up),
        ON(one_node, an_empty_end_that_hides_a_marker_or_tombstone_stops_it),
        ON(one_node, slow_reads_from_tiered_storage_are_awaited),
        ON(one_node, records_that_the_source_does_not_send_are_reported_and_never_skipped),
        ON(three_nodes, being_behind_for_longer_than_tombstones_stay_stops_it),
        ON(three_nodes, it_stops_if_the_topic_became_compacted_while_it_was_behind),
        ON(three_nodes, it_stops_if_tombstones_got_a_shorter_retention_while_it_was_behind),
        ON(three_nodes, it_goes_on_if_no_tombstone_can_be_missing),
        ON(three_nodes, a_compaction_that_began_and_ended_while_it_was_behind_is_stored),
        ON(three_nodes, such_a_compaction_is_stored_if_it_has_removed_the_last_batch),
        ON(three_nodes, a_retention_of_tombstones_that_was_lower_only_during_an_outage_is_stored),
        ON(one_node, only_an_erasure_from_the_time_behind_explains_holes),
        ON(one_node, the_holes_of_a_deduplicated_topic_are_stored_only_after_an_outage),
        ON(one_node, the_holes_of_an_interrupted_first_copy_are_stored_as_normal),
        ON(one_node, a_low_retention_of_tombstones_counts_after_it_was_raised),
        ON(one_node, the_old_holes_of_a_slow_first_copy_are_not_stored),
        ON(one_node, an_emptied_marker_of_an_open_transaction_stops_it),
        ON(one_node, a_batch_that_overlaps_the_end_stops_it),
        ON(one_node, a_corrupt_batch_stops_it_until_it_is_resumed),
        ON(one_node, undecodable_records_stop_a_topic_with_once_by),
        ON(one_node, an_old_message_format_stops_it),
        ON(one_node, a_batch_above_16_mib_stops_it),
        ON(one_node, missing_rights_and_a_lost_source_are_reported_and_pass),
        ON(three_nodes, a_new_leader_does_not_report_a_small_lag_that_it_cannot_know),
        ON(one_node, a_broker_that_falls_silent_is_left),
        ON(one_node, a_broker_that_has_lost_power_is_used_again),
        ON(one_node, it_logs_in_again_before_the_session_ends),
        ON(NULL, it_pauses_while_the_log_is_nearly_full),
        ON(three_nodes, the_rate_limit_holds_for_the_whole_cluster),
        ON(one_node, idle_partitions_are_not_named_again),
        ON(three_nodes, new_topics_partitions_and_effective_configs_are_copied),
        ON(one_node, a_mirrored_topic_is_tiered_by_the_configs_of_this_cluster),
        ON(one_node, topics_that_are_not_copied_are_reported),
        ON(three_nodes, transactions_keep_their_outcomes_when_the_source_has_lost_their_markers),
        ON(one_node, a_lost_segment_without_room_for_the_markers_stops_it),
        ON(one_node, a_transaction_that_began_in_a_lost_segment_stops_it),
        ON(one_node, deleted_records_before_a_lost_segment_hold_no_reader_back),
    };

    if (argc > 1) {
        cmocka_set_test_filter(argv[1]);
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
