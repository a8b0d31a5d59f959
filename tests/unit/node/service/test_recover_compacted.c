/* A follower copies its leader's extract, and an operator recovers it, also before it has the entries that the extract
 * stands for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster.h"
#include "node/control/recover.h"
#include "node/fsm/partition/partition_check.h"
#include "node/fsm/partition/transactions.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/record/record_builder.h"
#include "proto/record/record_iter.h"
#include "proto/record/record_marker.h"
#include "raft/group/internal.h"
#include "raft/group/snapshot/extract.h"
#include "raft/wal/wal_internal.h"
#include "tests/sim/oracle/oracle.h"
#include "tests/sim/oracle/stored_entry.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define KEYS 1000
#define SURVIVOR 3
#define LIMIT_MS 60000
#define ROOM_BYTES (8 << 20)
#define LARGE_BYTES (ROOM_BYTES / 100 * 70 / KEYS) /* of a value */
#define LARGE_BATCH 10

static int64_t newest[KEYS]; /* the offset of each key's last record */
static int64_t end_offset;
static uint64_t raft_group;

static int setup_compacted(void **state)
{
    door_defaults(&d);
    d.log_file_bytes = 256 << 10;
    d.cache_bytes = 4096; /* so the follower is rebuilt from the disk, and must get the extract meanwhile */
    d.snapshots = (struct group_snapshot_limits){.min_bytes = 64 << 10, .state_percent = 50};
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    admin = door_connect_admin(&d, 1);
    set_config("log.cleaner.min.compaction.lag.ms", "3600000");
    set_topic_config("t", "segment.ms", "1000");
    set_topic_config("t", "cleanup.policy", "compact");
    raft_group = leader_partition(&topic)->replica.id;
    end_offset = 0;
    return 0;
}

static void write_keys(uint32_t count)
{
    write_records(&topic, 0, count);
    for (uint32_t key = 0; key < count; key++) {
        newest[key] = end_offset++;
    }
}

/* NULL: it is not running. */
static const struct partition *replica_on(unsigned id)
{
    struct node *node = d.nodes[id - 1].node;

    return node == NULL ? NULL
                        : partition_find(shards_of_group(cluster_shards(node_cluster(node)), raft_group), raft_group);
}

static bool leader_has_cut_its_log(void *data)
{
    const struct partition *p = replica_on(*(unsigned *)data);
    struct group_info info;

    group_info(p->replica.group, &info);
    return p->index.extract.end == end_offset && info.first > group_extract(p->replica.group)->index;
}

static bool extract_is_ahead(void *data)
{
    const struct partition *p = replica_on(SURVIVOR);
    struct group_info info;

    if (p == NULL) {
        return false;
    }
    group_info(p->replica.group, &info);
    return group_extract(p->replica.group)->index > info.last;
}

static bool all_have_everything(void *data)
{
    for (unsigned id = 1; id <= d.n; id++) {
        const struct partition *p = replica_on(id);
        if (p == NULL || partition_fsm_high_watermark(p->fsm) != end_offset) {
            return false;
        }
        assert_null(partition_fsm_check(p->fsm));
        assert_null(batch_index_check(&p->index, p->fsm, true));
    }
    return true;
}

/* Returns the end offset that the operator is told for the survivor's copy. */
static int64_t recover(const char *name)
{
    Cairn__Native__RecoverPartitionRequest m = CAIRN__NATIVE__RECOVER_PARTITION_REQUEST__INIT;
    int64_t told = -1;

    m.topic = TEXT(name);
    m.accept_data_loss = true;
    m.timeout_ms = LIMIT_MS / 4;
    struct door_conn *c = door_connect_admin(&d, SURVIVOR);
    struct door_answer *a = door_wait(c, door_send(c, CALL_RECOVER_PARTITION, &m.base, NULL, 0), LIMIT_MS);
    assert_non_null(a);
    assert_int_equal(a->header.status, 0);
    Cairn__Native__RecoverPartitionResponse *r =
        cairn__native__recover_partition_response__unpack(NULL, a->header.message_length, a->message);
    for (size_t i = 0; i < r->n_copies; i++) {
        told = r->copies[i]->node == SURVIVOR ? r->copies[i]->end_offset : told;
    }
    cairn__native__recover_partition_response__free_unpacked(r, NULL);
    door_answer_free(a);
    door_disconnect(c);
    door_run(&d, 3000);
    return told;
}

/* Returns the offset after the batches. */
static int64_t note_records(const uint8_t *bytes, size_t size, int64_t seen[KEYS])
{
    struct record_batch_header h = {0};

    assert_true(size > 0);
    for (size_t at = 0; at < size; at += h.size) {
        struct record_iter it;
        struct record record;
        assert_int_equal(record_batch_peek(bytes + at, size - at, &h), 0);
        assert_int_equal(record_iter_init(&it, bytes + at, h.size, NULL), 0);
        while (record_iter_next(&it, &record)) {
            char key[16] = "";
            memcpy(key, record.key, (size_t)record.key_length);
            seen[strtoul(key, NULL, 10) % KEYS] = record.offset;
        }
    }
    return record_batch_offset_next(&h);
}

static void assert_all_keys_are_served(void)
{
    unsigned leader = door_leader(&d, &topic, 0);
    int64_t seen[KEYS];

    assert_int_not_equal(leader, 0);
    memset(seen, 0xff, sizeof seen);
    struct door_conn *c = door_connect(&d, leader);
    for (struct door_fetch f = {.part_max_bytes = 1 << 20, .max_bytes = 1 << 20}; f.offset < end_offset;) {
        struct door_answer *a = door_wait(c, door_send_fetch(c, &topic, &f), LIMIT_MS);
        assert_non_null(a);
        f.offset = note_records(a->payload, a->header.payload_length, seen);
        door_answer_free(a);
    }
    door_disconnect(c);
    assert_memory_equal(seen, newest, sizeof seen);
}

static void lose_the_others(void)
{
    assert_true(door_until(&d, extract_is_ahead, NULL, LIMIT_MS));
    for (unsigned id = 1; id <= d.n; id++) {
        sim_node_kill(d.nodes[id - 1].machine, SIM_END_POWER);
    }
    d.log_max_bytes = 1 << 30;
    door_start(&d, SURVIVOR);
    door_run(&d, 5000);
    assert_true(extract_is_ahead(NULL));
    d.sim->oracles_off = FLEET_ORACLE_HISTORY; /* a forced recovery gives up committed entries */
    (void)recover(RECOVER_METADATA_NAME);
}

/* The survivor no longer has the older values of most keys, so it must keep the newer ones. */
static void lose_the_others_and_recover(void)
{
    lose_the_others();
    int64_t told = recover("t");
    assert_all_keys_are_served();
    assert_int_equal(told, end_offset);

    write_keys(5);
    door_kill(&d, SURVIVOR);
    door_start(&d, SURVIVOR);
    door_run(&d, 3000);
    assert_all_keys_are_served();
    door_start(&d, 1);
    door_start(&d, 2);
    assert_true(door_until(&d, all_have_everything, NULL, LIMIT_MS));
}

static void a_full_follower_keeps_the_extract_that_it_has_copied(void **state)
{
    door_kill(&d, SURVIVOR);
    d.log_max_bytes = 3 << 20;
    door_run(&d, 3000);
    for (uint32_t i = 0; i < 30; i++) {
        write_keys(KEYS - i);
    }
    door_start(&d, SURVIVOR);
    door_run(&d, 5000);
    assert_in_range(partition_fsm_high_watermark(replica_on(SURVIVOR)->fsm), 1, end_offset - 1);
    set_config("log.cleaner.min.compaction.lag.ms", "0");
    lose_the_others_and_recover();
}

static void a_follower_that_awaits_a_snapshot_keeps_the_extract(void **state)
{
    write_keys(KEYS);
    door_run(&d, 1000);
    door_kill(&d, SURVIVOR);
    door_run(&d, 3000);
    write_keys(KEYS - 10);
    write_keys(KEYS - 20);
    set_config("log.cleaner.min.compaction.lag.ms", "0");
    unsigned leader = door_leader(&d, &topic, 0);
    assert_true(door_until(&d, leader_has_cut_its_log, &leader, 10 * LIMIT_MS));
    door_start(&d, SURVIVOR);
    lose_the_others_and_recover();
}

/* A full log may refuse a batch, but compaction must make room for it. */
static void write_large_values(uint32_t begin, uint32_t end)
{
    static uint8_t value[LARGE_BYTES];
    static uint8_t memory[(LARGE_BATCH + 1) * LARGE_BYTES];
    struct record_builder b;
    uint8_t *batch;
    size_t size;

    for (uint32_t key = begin; key < end;) {
        record_builder_init(&b, memory, sizeof memory);
        for (uint32_t i = 0; i < LARGE_BATCH; i++, key++) {
            char text[16];
            int32_t length = snprintf(text, sizeof text, "%u", key);
            door_fill_value(value, sizeof value);
            assert_int_equal(
                record_builder_append(&b, text, length, value, sizeof value, NULL, 0, sim_world_wall_ms(d.world)), 0);
            newest[key] = end_offset++;
        }
        assert_int_equal(record_builder_finish(&b, &RECORD_BATCH_PLAIN, NULL, &batch, &size), 0);
        int error = ERR_NO_SPACE;
        for (unsigned tries = 0; (error == ERR_NO_SPACE || error == ERR_NOT_LEADER) && tries < 100; tries++) {
            door_run(&d, tries == 0 ? 20 : 500);
            struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
            error = door_wait_produce(c, door_send_produce(c, &topic, 0, batch, size, LIMIT_MS / 2), LIMIT_MS, NULL);
            door_disconnect(c);
        }
        assert_int_equal(error, 0);
    }
}

static void leave_follower_behind_in_partition_of_70_percent(void)
{
    set_config("log.cleaner.min.compaction.lag.ms", "0");
    d.log_max_bytes = ROOM_BYTES + d.log_reserve_bytes;
    d.snapshots.segment_bytes = ROOM_BYTES / 32;
    for (unsigned id = 1; id <= d.n; id++) {
        door_kill(&d, id);
        door_start(&d, id);
    }
    door_run(&d, 5000);
    write_large_values(0, KEYS);
    write_large_values(0, KEYS);
    door_kill(&d, SURVIVOR);
    door_run(&d, 3000);
    write_large_values(KEYS / 2, KEYS);
    door_start(&d, SURVIVOR);
}

static uint64_t merged_segments(void)
{
    struct group_host_stats stats = {0};

    if (replica_on(SURVIVOR) != NULL) {
        group_host_stats(shard_host(replica_on(SURVIVOR)->replica.shard), &stats);
    }
    return stats.merge_heads;
}

/* Once the merge is under way, this keeps the follower's log so full that other extracts would have no room. */
static bool merges_without_share_of_extracts(void *unused)
{
    if (merged_segments() == 0) {
        return false;
    }
    assert_true(install_merges(replica_on(SURVIVOR)->replica.group)); /* or a segment was given up */
    struct wal *wal = shard_wal(replica_on(SURVIVOR)->replica.shard);
    wal->params.budget->max_bytes = 2 * d.log_max_bytes;
    while (wal_room_bytes(wal, WAL_FOR_EXTRACTS) >= 0) {
        wal->params.budget->max_bytes -= 16 << 10;
    }
    return merged_segments() >= 5;
}

static void a_merge_goes_on_when_commands_have_used_up_the_share_of_extracts(void **state)
{
    leave_follower_behind_in_partition_of_70_percent();
    assert_true(door_until(&d, merges_without_share_of_extracts, NULL, 10000));
    shard_wal(replica_on(SURVIVOR)->replica.shard)->params.budget->max_bytes = d.log_max_bytes;
    assert_true(door_until(&d, all_have_everything, NULL, LIMIT_MS));
}

static bool has_merged_a_segment(void *unused)
{
    return merged_segments() > 0;
}

static bool leader_may_compact(void *unused)
{
    return !group_extract_disturbs(leader_partition(&topic)->replica.group, 0);
}

static void a_copy_that_has_lost_its_turn_lets_its_leader_compact(void **state)
{
    leave_follower_behind_in_partition_of_70_percent();
    assert_true(door_until(&d, has_merged_a_segment, NULL, 10000));
    struct group_host *host = replica_on(SURVIVOR)->replica.group->host;

    host->wal->params.budget->max_bytes = d.log_max_bytes / 2;
    host->extracting.group = raft_group + 1;
    host->extracting.until_ms = UINT64_MAX;
    assert_false(leader_may_compact(NULL));
    assert_true(door_until(&d, leader_may_compact, NULL, NO_ROOM_PAUSE_MS));
}

/* The reserve's share would admit these entries, but other programs have filled the disk. */
static void add_more_than_disk_takes(struct env *env, void *error)
{
    enum { BYTES = 100000, ENTRIES = 400 };
    static struct entry large = {.kind = ENTRY_BATCH, .length = BYTES};
    struct entry *entries[ENTRIES];
    struct group *g = replica_on(SURVIVOR)->replica.group;
    uint64_t ticket;

    for (size_t i = 0; i < ENTRIES; i++) {
        entries[i] = &large;
    }
    assert_int_equal(group_extract_begin(g, &ticket), 0);
    assert_true(group_extract_has_room(g));
    *(int *)error = group_extract_add(g, ticket, entries, ENTRIES);
    group_extract_cancel(g, ticket);
}

static void a_step_of_an_extract_is_refused_if_the_disk_cannot_take_it(void **state)
{
    struct sim_node *machine = d.nodes[SURVIVOR - 1].machine;
    int error = 0;

    write_keys(KEYS);
    sim_node_set_disk_size(machine, sim_node_disk_used(machine) + (20 << 20));
    door_run(&d, 3000);
    assert_true(sim_node_call(machine, add_more_than_disk_takes, &error));
    assert_int_equal(error, ERR_NO_SPACE);
}

static void a_partition_of_70_percent_is_compacted_and_copied_to_a_full_follower(void **state)
{
    leave_follower_behind_in_partition_of_70_percent();
    assert_true(door_until(&d, all_have_everything, NULL, LIMIT_MS));
    assert_true(merged_segments() > 0);

    door_kill(&d, 1);
    door_kill(&d, 2);
    door_run(&d, 5000);
    d.sim->oracles_off = FLEET_ORACLE_HISTORY;
    (void)recover(RECOVER_METADATA_NAME);
    assert_int_equal(recover("t"), end_offset);
    assert_all_keys_are_served();
}

static void corrupt_extract(unsigned id, uint64_t position)
{
    const struct partition *p = replica_on(id);
    struct wal *wal = shard_wal(p->replica.shard);
    const struct wal_index *index = &wal_group_find(wal, raft_group | GROUP_EXTRACT_LOG)->index;
    struct wal_read read = {
        .group = raft_group | GROUP_EXTRACT_LOG, .first = p->index.parts[position].index, .n_max = 1};
    struct stored_entry stored;

    assert_true(stored_entry_find(index, read.first, &stored));
    assert_true(sim_node_flip_bit(d.nodes[id - 1].machine, stored.path, stored.payload + 900, 0));
    oracle_counts(d.sim->oracle)->entries_rotted++;
    group_suspect(p->replica.group, &read);
}

static void replicas_with_equal_extracts_repair_each_other_although_all_are_corrupt(void **state)
{
    struct group_host_stats stats;

    write_large_values(0, 6 * LARGE_BATCH);
    set_config("log.cleaner.min.compaction.lag.ms", "0");
    for (unsigned id = 1; id <= d.n; id++) {
        assert_true(door_until(&d, leader_has_cut_its_log, &id, 10 * LIMIT_MS));
    }
    for (unsigned id = 1; id <= d.n; id++) {
        corrupt_extract(id, id);
    }
    door_run(&d, LIMIT_MS);
    for (unsigned id = 1; id <= d.n; id++) {
        group_host_stats(shard_host(replica_on(id)->replica.shard), &stats);
        assert_int_equal(group_rotten(replica_on(id)->replica.group), 0);
        assert_int_equal(stats.entries_repaired, 1);
    }
}

static void proposed(struct group_proposal *proposal, int status)
{
    assert_int_equal(status, 0);
    proposal->entry = NULL;
}

static bool is_applied(void *proposal)
{
    return ((struct group_proposal *)proposal)->entry == NULL;
}

static void commit_entry(struct entry *entry)
{
    struct group_proposal proposal = {.entry = entry, .done = proposed};

    assert_int_equal(group_propose(leader_partition(&topic)->replica.group, &proposal), 0);
    assert_true(door_until(&d, is_applied, &proposal, LIMIT_MS));
}

static void commit_batch(struct buf *buf, size_t size)
{
    record_batch_set_leader_epoch(buf->data, (int32_t)leader_partition(&topic)->replica.term);
    record_batch_set_base_offset(buf->data, end_offset);
    struct entry *entry = entry_new(ENTRY_BATCH, buf, buf->data, (uint32_t)size);
    entry->base_offset = end_offset++;
    buf_release(buf);
    commit_entry(entry);
}

/* Transactions without a coordinator, which would not survive. Each has one record. */
static void begin_transaction(int64_t producer)
{
    struct record_batch_stamp stamp = {.producer_id = producer, .attributes = RECORD_ATTRIBUTE_TRANSACTIONAL};
    static const uint8_t value[1000];
    struct buf *buf = buf_new(NULL, 2 * sizeof value);
    struct record_builder b;
    uint8_t *batch;
    size_t size;

    commit_entry(partition_fsm_begin_entry(&(struct transaction){.producer_id = producer}));
    record_builder_init(&b, buf->data, 2 * sizeof value);
    assert_int_equal(record_builder_append(&b, "k", 1, value, sizeof value, NULL, 0, sim_world_wall_ms(d.world)), 0);
    assert_int_equal(record_builder_finish(&b, &stamp, NULL, &batch, &size), 0);
    commit_batch(buf, size);
}

static void end_transaction(int64_t producer, bool commit)
{
    struct buf *buf = buf_new(NULL, RECORD_MARKER_SIZE_MAX);

    commit_batch(buf,
                 record_marker_build(&(struct record_marker){.producer_id = producer, .commit = commit}, buf->data));
}

static uint32_t digest_of_transactions(unsigned id)
{
    return transactions_digest(partition_fsm_transactions(replica_on(id)->fsm), 0);
}

static void aborts_that_are_too_many_for_the_head_are_recovered_from_their_markers(void **state)
{
    d.sim->oracles_off = FLEET_ORACLE_HISTORY;
    set_topic_config("t", "cleanup.policy", "delete");
    d.snapshots.segment_bytes = 8 << 10;
    for (unsigned id = 1; id <= d.n; id++) {
        door_kill(&d, id);
        door_start(&d, id);
    }
    door_run(&d, 5000);
    write_keys(1);
    begin_transaction(1); /* the survivor has only its beginning, and it spans all segments */
    door_run(&d, 1000);
    door_kill(&d, SURVIVOR);
    door_run(&d, 3000);
    for (int i = 0; i < 30; i++) {
        begin_transaction(2);
        end_transaction(2, i % 3 == 0);
    }
    end_transaction(1, false);
    erase_key("0");
    unsigned leader = door_leader(&d, &topic, 0);
    assert_true(door_until(&d, leader_has_cut_its_log, &leader, LIMIT_MS));
    uint32_t digest = digest_of_transactions(leader);
    door_start(&d, SURVIVOR);
    lose_the_others();
    assert_true(replica_on(SURVIVOR)->index.extract.omits_aborted);
    (void)recover("t");
    assert_int_equal(partition_fsm_last_stable(replica_on(SURVIVOR)->fsm), end_offset);
    assert_int_equal(digest_of_transactions(SURVIVOR), digest);
}

/* An abort would hide the committed records that the extract has of it. */
static void skipping_ends_open_transactions_without_an_abort(void **state)
{
    struct partition_fsm *p = partition_fsm_new();
    struct entry *begin = partition_fsm_begin_entry(&(struct transaction){.producer_id = 7});
    size_t n_aborted;

    begin->term = 1;
    assert_int_equal(partition_fsm_apply(p, begin), 0);
    partition_fsm_skip(p, 100, 4000);
    assert_int_equal(partition_fsm_last_stable(p), 100);
    (void)transactions_aborted(partition_fsm_transactions(p), &n_aborted);
    assert_int_equal(n_aborted, 0);
    assert_null(partition_fsm_check(p));
    entry_release(begin);
    partition_fsm_free(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(replicas_with_equal_extracts_repair_each_other_although_all_are_corrupt,
                                        setup_compacted, teardown),
        cmocka_unit_test_setup_teardown(a_full_follower_keeps_the_extract_that_it_has_copied, setup_compacted,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_follower_that_awaits_a_snapshot_keeps_the_extract, setup_compacted, teardown),
        cmocka_unit_test_setup_teardown(a_partition_of_70_percent_is_compacted_and_copied_to_a_full_follower,
                                        setup_compacted, teardown),
        cmocka_unit_test_setup_teardown(aborts_that_are_too_many_for_the_head_are_recovered_from_their_markers,
                                        setup_compacted, teardown),
        cmocka_unit_test_setup_teardown(a_merge_goes_on_when_commands_have_used_up_the_share_of_extracts,
                                        setup_compacted, teardown),
        cmocka_unit_test_setup_teardown(a_copy_that_has_lost_its_turn_lets_its_leader_compact, setup_compacted,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_step_of_an_extract_is_refused_if_the_disk_cannot_take_it, setup_compacted,
                                        teardown),
        cmocka_unit_test(skipping_ends_open_transactions_without_an_abort),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
