/* How many records a member of a share group gets at a time, with slow workers and with records that crash them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <sys/param.h>

#include "node/service/queue/share_window.h"
#include "proto/kafka/kafka_error.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define LOCK_MS 30000 /* the default */

static struct member m;

static int setup_member(void **state)
{
    setup(state);
    set_config("group.g.share.auto.offset.reset", "earliest");
    member_open(&m, "g", 0);
    return 0;
}

static int teardown_member(void **state)
{
    member_close(&m);
    return teardown(state);
}

/* ---- slow workers ------------------------------------------------------------------------------------------------ */

/* Returns how many records the member has processed when no more come. */
static uint32_t work_off(uint32_t ms_per_record)
{
    uint32_t total = 0;

    while (member_poll(&m) > 0) {
        total += m.n_held;
        door_run(&d, (uint64_t)m.n_held * ms_per_record);
    }
    return total;
}

static void a_slow_worker_gets_each_record_once(void **state)
{
    write_records(&topic, 0, 1200);
    assert_int_equal(work_off(100), 1200);
    assert_false(has_finding("share_locks_expire", "", ""));
}

/* Clients merge the records of all nodes into one poll. */
static void three_nodes_each_begin_a_large_backlog_with_one_record(void **state)
{
    write_records(&topic, 0, 600);
    for (uint32_t records = 1; records <= 64; records *= 8) {
        assert_int_equal(member_poll(&m), records);
    }
}

/* Tests of applications write a few records, and poll once. */
static void a_small_backlog_comes_in_one_poll(void **state)
{
    static const uint32_t backlogs[] = {5, 1, 100, 50};

    for (size_t i = 0; i < sizeof backlogs / sizeof backlogs[0]; i++) {
        write_records(&topic, 0, backlogs[i]);
        assert_int_equal(member_poll(&m), backlogs[i]);
    }
}

static void records_written_one_by_one_come_in_one_poll(void **state)
{
    assert_int_equal(member_poll(&m), 0);
    for (int i = 0; i < 10; i++) {
        write_records(&topic, 0, 1);
    }
    assert_int_equal(member_poll(&m), 10);
}

/* Each poll asks another partition first, and one of them stays empty. */
static void the_small_backlogs_of_all_partitions_come_in_one_poll(void **state)
{
    struct kafka_share_fetch_request_partition partitions[3];

    m.topic = (struct kafka_share_fetch_request_topic){.partitions = partitions};
    assert_int_equal(door_create_topic(&d, "wide", 18, 3, &m.topic.topic_id), 0);
    for (int32_t p = 0; p < 18 && m.topic.partitions_count < 3; p++) {
        partitions[m.topic.partitions_count] = (struct kafka_share_fetch_request_partition){.partition_index = p};
        m.topic.partitions_count += door_leader(&d, &m.topic.topic_id, (uint32_t)p) == door_leader(&d, &topic, 0);
    }
    assert_int_equal(m.topic.partitions_count, 3);
    assert_int_equal(member_poll(&m), 0);
    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < 10; i++) {
            write_records(&m.topic.topic_id, (uint32_t)partitions[i % 2].partition_index, 1);
        }
        assert_int_equal(member_poll(&m), 5);
        assert_int_equal(m.response.responses[0].partitions[1].acquired_records_count, 1);
        assert_int_equal(m.response.responses[0].partitions[1].acquired_records[0].last_offset, m.held[4]);
    }
}

static void a_slow_worker_does_not_get_the_end_of_a_backlog_at_once(void **state)
{
    write_records(&topic, 0, 101);
    assert_int_equal(work_off(4000), 101);
    write_records(&topic, 0, 20);
    assert_int_equal(work_off(4000), 20);
}

static void a_small_backlog_costs_a_slow_worker_one_attempt(void **state)
{
    write_records(&topic, 0, 60);
    assert_int_equal(work_off(1000), 2 * 60);
    assert_false(has_finding("share_locks_expire", "", ""));
}

static void a_small_backlog_depends_on_the_lock_and_the_partitions(void **state)
{
    struct share_window w;

    share_window_init(&w, 3);
    assert_int_equal(share_window_backlog(&w, LOCK_MS, 4), 25);
    assert_int_equal(share_window_backlog(&w, LOCK_MS / 2, 1), 50);
    assert_int_equal(share_window_backlog(&w, 1000, 100), SHARE_BACKLOG_MIN);
}

static void without_sizing_a_fetch_brings_what_it_asks_for(void **state)
{
    set_config("group.g.share.adaptive.delivery.enable", "false");
    write_records(&topic, 0, 600);
    m.request.share_acquire_mode = 1;
    assert_int_equal(member_poll(&m), 500);
}

/* One delivery of at most @available records after @now_ms, which is then acknowledged as a whole. */
static uint32_t deliver(struct share_window *w, uint64_t *now_ms, uint32_t available, uint32_t ms_per_record)
{
    uint32_t records = MIN(share_window_size(w), available);

    share_window_delivered(w, *now_ms, records, share_window_size(w));
    *now_ms += (uint64_t)records * ms_per_record;
    share_window_finished(w, *now_ms, records, LOCK_MS);
    return records;
}

static void deliveries_settle_at_half_of_the_lock(void **state)
{
    static const uint32_t speeds_ms[] = {1, 20, 100, 1000, 5000};

    for (size_t i = 0; i < sizeof speeds_ms / sizeof speeds_ms[0]; i++) {
        struct share_window w;
        uint64_t now_ms = 0;
        share_window_init(&w, 1);
        for (int round = 0; round < 20; round++) {
            assert_true(deliver(&w, &now_ms, UINT32_MAX, speeds_ms[i]) * speeds_ms[i] < LOCK_MS);
            now_ms += 3600000; /* idle time does not count */
        }
        assert_int_equal(share_window_size(&w), LOCK_MS / 2 / speeds_ms[i]);
        deliver(&w, &now_ms, UINT32_MAX, 3 * speeds_ms[i]);
        assert_int_equal(share_window_size(&w), LOCK_MS / 6 / speeds_ms[i]);
    }
}

static void a_trickle_does_not_prepare_a_flood(void **state)
{
    struct share_window w;
    uint64_t now_ms = 0;

    share_window_init(&w, 1);
    for (int round = 0; round < 1000; round++) {
        deliver(&w, &now_ms, 1, 1);
    }
    assert_int_equal(share_window_size(&w), SHARE_WINDOW_FIRST);
}

static void a_member_that_renews_its_locks_keeps_its_deliveries(void **state)
{
    struct share_window w;

    share_window_init(&w, 1);
    share_window_delivered(&w, 0, SHARE_WINDOW_FIRST, SHARE_WINDOW_FIRST);
    share_window_renewed(&w, 600000);
    share_window_finished(&w, 601000, SHARE_WINDOW_FIRST, LOCK_MS);
    assert_true(share_window_size(&w) > SHARE_WINDOW_FIRST);
}

static void unusable_retry_topics_are_a_finding(void **state)
{
    static const char *const names[] = {"g.failed", "g.retry", "dlq.g"};
    struct uuid id;

    set_config("group.g.retries.enable", "true");
    door_run(&d, 1000);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        assert_true(has_finding("retry_topic_unusable", names[i], "cairn group retries g on"));
        assert_int_equal(door_create_topic(&d, names[i], 1, 3, &id), 0);
        assert_true(has_finding("retry_topic_unusable", "does not have errors.deadletterqueue", ""));
        set_topic_config(names[i], "errors.deadletterqueue.group.enable", "true");
        door_run(&d, 1000);
        assert_false(has_finding("retry_topic_unusable", names[i], ""));
    }
}

static void locks_that_keep_expiring_are_a_finding(void **state)
{
    set_config("group.g.share.record.lock.duration.ms", "1000");
    write_records(&topic, 0, 1);
    for (int attempt = 0; attempt < 3; attempt++) {
        assert_false(has_finding("share_locks_expire", "", ""));
        assert_int_equal(member_poll(&m), 1);
        door_run(&d, 1500);
    }
    assert_true(has_finding("share_locks_expire", "\"g\"", "group.g.share.record.lock.duration.ms=4000"));
    set_config("group.g.share.record.lock.duration.ms", "4000");
    assert_int_equal(work_off(1500), 1);
    assert_false(has_finding("share_locks_expire", "", ""));
}

/* ---- records that crash their worker ----------------------------------------------------------------------------- */

static bool is_poison(int64_t offset)
{
    return offset == 700 || offset == 1150 || offset == 1990;
}

static void expect_few_fetches_despite_poison(void)
{
    uint32_t accepted = 0;
    uint32_t fetches = 0;
    uint32_t crashes = 0;

    write_records(&topic, 0, 2000);
    for (; member_poll(&m) > 0; fetches++) {
        bool poisoned = false;
        for (uint32_t i = 0; i < m.n_held; i++) {
            poisoned |= is_poison(m.held[i]);
        }
        if (poisoned) {
            member_close(&m);
            member_open(&m, "g", 0);
            crashes++;
        }
        accepted += m.n_held;
    }
    print_message("%u fetches, %u crashes\n", fetches, crashes);
    assert_int_equal(accepted, 1997);
    assert_in_range(crashes, 5, 15);
    assert_in_range(fetches, 1, 100);
    assert_false(has_finding("share_locks_expire", "", ""));
}

static void healthy_records_leave_a_poison_record_in_bulk(void **state)
{
    expect_few_fetches_despite_poison();
}

/* As with many members, of which each has been fast before it gets the record. */
static void they_also_do_so_if_each_fetch_is_large(void **state)
{
    set_config("group.g.share.adaptive.delivery.enable", "false");
    expect_few_fetches_despite_poison();
}

/* ---- the fields of a fetch --------------------------------------------------------------------------------------- */

static void a_fetch_waits_for_its_minimum_of_bytes(void **state)
{
    uint64_t began_ns;

    set_config("group.g.share.adaptive.delivery.enable", "false");
    m.request.min_bytes = 3 * RECORD_BYTES;
    m.request.max_wait_ms = 10000;
    write_records(&topic, 0, 1);
    began_ns = sim_world_now(d.world);
    member_send(&m);
    door_run(&d, 2000);
    write_records(&topic, 0, 2);
    assert_int_equal(member_receive(&m), 3);
    assert_true(sim_world_now(d.world) - began_ns < 3000 * SIM_MS);

    write_records(&topic, 0, 1);
    began_ns = sim_world_now(d.world);
    assert_int_equal(member_poll(&m), 1);
    assert_true(sim_world_now(d.world) - began_ns >= 9999 * SIM_MS);
}

static void the_cluster_limits_sessions_and_bytes(void **state)
{
    static struct member second;

    set_config("group.share.max.share.sessions", "1");
    set_config("fetch.max.bytes", "1024");
    assert_int_equal(member_poll(&m), 0);
    write_records(&topic, 0, 8);
    write_records(&topic, 0, 8);
    assert_int_equal(member_poll(&m), 8);
    member_open(&second, "other", 0);
    member_send(&second);
    assert_true(kafka_door_wait(&second.k, KAFKA_API_SHARE_FETCH, 2, &second.response, 20000));
    assert_int_equal(second.response.error_code, KAFKA_ERROR_SHARE_SESSION_LIMIT_REACHED);
    member_close(&second);
}

static void a_fetch_from_a_deleted_topic_cannot_loop(void **state)
{
    assert_int_equal(member_poll(&m), 0);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    door_run(&d, 1000);
    member_send(&m);
    assert_false(kafka_door_wait(&m.k, KAFKA_API_SHARE_FETCH, 2, &m.response, 50));
    assert_true(kafka_door_wait(&m.k, KAFKA_API_SHARE_FETCH, 2, &m.response, 200));
    assert_int_equal(m.response.responses[0].partitions[0].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_ID);
    member_send(&m); /* the connection closes during the pause */
}

static void a_fetch_without_a_leader_cannot_loop(void **state)
{
    unsigned leader = door_leader(&d, &topic, 0);

    assert_int_equal(member_poll(&m), 0);
    door_kill(&d, leader % 3 + 1);
    door_kill(&d, (leader + 1) % 3 + 1);
    door_run(&d, 10000);
    member_send(&m);
    assert_false(kafka_door_wait(&m.k, KAFKA_API_SHARE_FETCH, 2, &m.response, 50));
    assert_true(kafka_door_wait(&m.k, KAFKA_API_SHARE_FETCH, 2, &m.response, 200));
    assert_int_equal(m.response.responses[0].partitions[0].error_code, KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER);
}

/* Its response needs the node's metadata, so it cannot wait for the end of the pause. */
static void a_node_that_stops_ends_the_pause_of_a_fetch(void **state)
{
    unsigned leader = door_leader(&d, &topic, 0);

    assert_int_equal(member_poll(&m), 0);
    door_kill(&d, leader % 3 + 1);
    door_kill(&d, (leader + 1) % 3 + 1);
    door_run(&d, 10000);
    member_send(&m);
    door_run(&d, 5);
    uint64_t stop_ns = sim_world_now(d.world);

    door_stop(&d, leader);
    assert_in_range(sim_world_now(d.world) - stop_ns, 0, 50 * SIM_MS);
}

static void only_the_first_batch_exceeds_max_bytes(void **state)
{
    const struct kafka_share_fetch_response_partition *p;
    int32_t batch_bytes;

    for (int i = 0; i < 16; i++) {
        write_records(&topic, 0, 2);
    }
    m.request.max_bytes = 1;
    assert_int_equal(member_poll(&m), 2);
    p = &m.response.responses[0].partitions[0];
    batch_bytes = p->records.length;
    for (m.request.share_acquire_mode = 0; m.request.share_acquire_mode <= 1; m.request.share_acquire_mode++) {
        m.request.max_bytes = 3 * batch_bytes - 1;
        assert_int_equal(member_poll(&m), 4);
        m.request.max_bytes = 3 * batch_bytes;
        assert_int_equal(member_poll(&m), 6);
    }
    assert_int_equal(m.held[5], 21); /* nothing was skipped */
}

static void acquired_ranges_have_the_batch_size(void **state)
{
    set_config("group.g.share.adaptive.delivery.enable", "false");
    m.request.batch_size = 2;
    write_records(&topic, 0, 5);
    assert_int_equal(member_poll(&m), 5);
    assert_int_equal(m.n_ranges, 3);
}

static void contradictory_or_unknown_fields_are_refused(void **state)
{
    m.request.share_acquire_mode = 2;
    kafka_door_ask(&m.k, KAFKA_API_SHARE_FETCH, 2, &m.request, &m.response);
    assert_int_equal(m.response.error_code, KAFKA_ERROR_INVALID_REQUEST);
    m.request.share_acquire_mode = 0;
    m.request.is_renew_ack = true;
    m.request.max_bytes = m.request.max_records = 0;
    kafka_door_ask(&m.k, KAFKA_API_SHARE_FETCH, 2, &m.request, &m.response);
    assert_int_equal(m.response.error_code, KAFKA_ERROR_INVALID_REQUEST);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup_member, teardown_member)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_slow_worker_gets_each_record_once),
        TEST(three_nodes_each_begin_a_large_backlog_with_one_record),
        TEST(a_small_backlog_comes_in_one_poll),
        TEST(records_written_one_by_one_come_in_one_poll),
        TEST(the_small_backlogs_of_all_partitions_come_in_one_poll),
        TEST(a_slow_worker_does_not_get_the_end_of_a_backlog_at_once),
        TEST(a_small_backlog_costs_a_slow_worker_one_attempt),
        cmocka_unit_test(a_small_backlog_depends_on_the_lock_and_the_partitions),
        TEST(without_sizing_a_fetch_brings_what_it_asks_for),
        cmocka_unit_test(deliveries_settle_at_half_of_the_lock),
        cmocka_unit_test(a_trickle_does_not_prepare_a_flood),
        cmocka_unit_test(a_member_that_renews_its_locks_keeps_its_deliveries),
        TEST(unusable_retry_topics_are_a_finding),
        TEST(locks_that_keep_expiring_are_a_finding),
        TEST(healthy_records_leave_a_poison_record_in_bulk),
        TEST(they_also_do_so_if_each_fetch_is_large),
        TEST(a_fetch_waits_for_its_minimum_of_bytes),
        TEST(the_cluster_limits_sessions_and_bytes),
        TEST(a_fetch_from_a_deleted_topic_cannot_loop),
        TEST(a_fetch_without_a_leader_cannot_loop),
        TEST(a_node_that_stops_ends_the_pause_of_a_fetch),
        TEST(only_the_first_batch_exceeds_max_bytes),
        TEST(acquired_ranges_have_the_batch_size),
        TEST(contradictory_or_unknown_fields_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
