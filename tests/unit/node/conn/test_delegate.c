/* Connections change between the hub and their I/O threads: order, fetch sessions, memory, metrics, and the node's end.
 */
#include <string.h>

#include "node/service/fetch/fetch_session.h"
#include "node/service/service_meter.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/shard_internal.h"
#include "proto/kafka/messages/metadata.h"
#include "raft/stream/proxy.h"
#include "tests/sim/world/net.h"
#include "tests/sim/world/rng.h"
#include "tests/unit/node/conn/delegate.h"

#define LARGE_BYTES (2 * CONN_LARGE_BYTES)
#define LONG_WAIT_MS 15000
#define PIPELINE 12

/* Only the hub handles it. */
static void send_metadata(struct kafka_socket *client)
{
    kafka_socket_send(client, KAFKA_API_METADATA, 9, &(struct kafka_metadata_request){0});
}

static void wait_metadata(struct kafka_socket *client)
{
    struct kafka_metadata_response r;

    assert_true(kafka_socket_wait(client, KAFKA_API_METADATA, 9, &r, KAFKA_SOCKET_LIMIT_MS));
}

static void assert_produced_at(int64_t offset)
{
    struct kafka_produce_response r;

    assert_int_equal(kafka_socket_produced(k, &r), 0);
    assert_int_equal(r.responses[0].partition_responses[0].base_offset, offset);
}

static bool is_down(void *machine)
{
    return !sim_node_running(machine);
}

static struct conns_stats stats(void)
{
    struct conns_stats s;

    conns_stats(node_conns(node_of(k)), &s);
    return s;
}

/* ---- order ---- */

static void another_request_or_a_large_frame_returns_the_connection_in_order(void **state)
{
    open_cluster(3, 2);
    open_delegated(k);
    for (int64_t large = 0; large < 2; large++) {
        assert_true(kafka_socket_delegate(k));
        uint64_t before = kafka_socket_thread_requests(k);
        kafka_socket_send_record(k, "t", 0, 10);
        if (large) {
            kafka_socket_send_record(k, "t", 0, LARGE_BYTES);
        } else {
            send_metadata(k);
        }
        kafka_socket_send_record(k, "t", 0, 10);
        assert_produced_at(2 * large);
        if (large) {
            assert_produced_at(3);
        } else {
            wait_metadata(k);
        }
        assert_produced_at(1 + 3 * large);
        assert_int_equal(kafka_socket_thread_requests(k), before + 1);
    }
}

/* More than a visit takes, and more responses than one buffer has room for. The partitions commit in any order. */
static void the_requests_of_one_read_get_their_own_responses_in_order(void **state)
{
    open_cluster(1, 2);
    open_delegated(k);
    struct io_threads *io = node_conns(node_of(k))->params.io;
    sim_loop_stall(io_threads_env(io, stream_thread(kafka_socket_conn(k)->io)), 100 * SIM_MS);
    for (int32_t i = 0; i < 300; i++) {
        kafka_socket_send_record(k, "t", i % 2, 10);
    }
    for (int64_t i = 0; i < 300; i++) {
        assert_produced_at(i / 2);
    }
    assert_true(kafka_socket_is_delegated(k));
}

/* Stalls one of the node's threads for a moment, and lets the connection move again at once. */
static void disturb(struct sim_rng *rng)
{
    struct io_threads *io = node_conns(node_of(k))->params.io;
    struct env *loops[] = {d.nodes[k->at - 1].env, io_threads_env(io, stream_thread(kafka_socket_conn(k)->io)),
                           shards_at(cluster_shards(node_cluster(node_of(k))), d.shards - 1)->env};

    sim_loop_stall(loops[sim_rng_below(rng, 3)], sim_rng_below(rng, 3 * SIM_MS));
    sim_world_run_for(d.world, sim_rng_below(rng, 2 * SIM_MS));
    kafka_socket_conn(k)->brief_stays = 0;
}

static void batches_without_idempotence_keep_their_order_through_many_moves(void **state)
{
    enum { METADATA, LARGE, FETCH, KINDS = 10 } sent[PIPELINE]; /* all others are small batches */
    struct sim_rng rng;
    int64_t offset = 0;

    sim_rng_init(&rng, 1);
    open_cluster(1, *(unsigned *)*state);
    open_delegated(k);
    for (int round = 0; round < 40; round++) {
        for (int i = 0; i < PIPELINE; i++) {
            sent[i] = sim_rng_below(&rng, KINDS);
            if (sent[i] == METADATA) {
                send_metadata(k);
            } else if (sent[i] == FETCH) {
                kafka_socket_send_fetch(k, kafka_socket_fetch(5), "t", offset);
            } else {
                kafka_socket_send_record(k, "t", 0, sent[i] == LARGE ? CONN_LARGE_BYTES : 10);
            }
            disturb(&rng);
        }
        for (int i = 0; i < PIPELINE; i++) {
            if (sent[i] == METADATA) {
                wait_metadata(k);
            } else if (sent[i] == FETCH) {
                assert_int_equal(kafka_socket_fetched(k, NULL), 0);
            } else {
                assert_produced_at(offset++);
            }
        }
    }
    assert_true(stats().delegations > 20);
}

static void a_move_does_not_wait_for_a_long_fetch(void **state)
{
    open_cluster(1, 1);
    kafka_socket_open(k, &d, 1);
    uint64_t began_ns = sim_world_now(d.world);
    assert_true(kafka_socket_ping(k));
    for (int i = 0; i < 2; i++) { /* the second one moves the connection */
        kafka_socket_send_fetch(k, kafka_socket_fetch(LONG_WAIT_MS), "t", 0);
        door_run(&d, 10);
    }
    assert_int_equal(kafka_socket_fetched(k, NULL), 0);
    door_run(&d, 10);
    assert_true(kafka_socket_is_delegated(k));
    kafka_socket_send_record(k, "t", 0, LARGE_BYTES);
    assert_int_equal(kafka_socket_fetched(k, NULL), 0);
    assert_produced_at(0);
    assert_true(sim_world_now(d.world) - began_ns < SIM_S);
}

static bool has_calls_for_the_hub(void *shards)
{
    return ((struct shards *)shards)->hub_calls > 0;
}

static void the_hub_does_not_overtake_a_thread_on_its_own_shard(void **state)
{
    uint8_t batch[300];
    struct kafka_produce_request_partition p = {.records = {batch, (int32_t)door_batch(batch, 300, -1, 0, 0, 10, -1)}};
    struct kafka_produce_request_topic t = {.name = kafka_string("t"), .partition_data = &p, .partition_data_count = 1};
    struct kafka_produce_request m = {kafka_string(NULL), -1, 1000, &t, 1};
    struct kafka_produce_response r;
    struct kafka_door on_hub;

    open_cluster(1, 1);
    open_delegated(k);
    kafka_door_open(&on_hub, &d, 1);
    kafka_socket_send_record(k, "t", 0, 10);
    assert_true(door_until(&d, has_calls_for_the_hub, cluster_shards(node_cluster(node_of(k))), 100));
    kafka_door_ask(&on_hub, KAFKA_API_PRODUCE, KAFKA_SOCKET_VERSION, &m, &r);
    assert_int_equal(r.responses[0].partition_responses[0].base_offset, 1);
    kafka_door_close(&on_hub);
    assert_produced_at(0);
}

/* ---- what a connection takes along, and what it is told ---- */

static void a_fetch_session_survives_both_moves(void **state)
{
    struct kafka_fetch_request m = kafka_socket_fetch(0);
    struct kafka_fetch_response r;

    open_cluster(1, 2);
    open_delegated(&clients[1]);
    kafka_socket_open(k, &d, 1);
    for (m.session_epoch = 0; m.session_epoch < 9; m.session_epoch++) {
        assert_int_equal(produce_on_thread(&clients[1], NULL), 0);
        if (m.session_epoch == 4) {
            send_metadata(k);
            wait_metadata(k);
        }
        kafka_socket_send_fetch(k, m, "t", m.session_epoch);
        assert_int_equal(kafka_socket_fetched(k, &r), 0);
        assert_true(r.responses[0].partitions[0].records.length > 0);
        assert_int_equal(kafka_socket_is_delegated(k), m.session_epoch % 4 >= 2 || m.session_epoch == 8);
        m.session_id = r.session_id;
    }
    kafka_socket_close(k); /* the client may go on with another connection */
    door_run(&d, 10);
    kafka_socket_open(k, &d, 1);
    kafka_socket_send_fetch(k, m, "t", 0);
    assert_int_equal(kafka_socket_fetched(k, NULL), 0);
    assert_int_equal(service_fetch_sessions_stats(node_service(node_of(k)))->opened, 1);
}

static void ignore_result(struct shard_op *op)
{
}

static void submit_transfer(struct env *env, void *data)
{
    struct replica_transfer *transfer = data;

    shards_submit(cluster_shards(node_cluster(node_of(k))), transfer->group, &transfer->op);
}

static void a_refusal_during_a_hand_over_names_the_successor(void **state)
{
    static struct replica_transfer transfer = {.op = {.run = replica_transfer_run, .done = ignore_result}};
    struct kafka_produce_response r;

    open_cluster(3, 2);
    open_delegated(k);
    assert_int_equal(produce_on_thread(k, NULL), 0);
    transfer.group = group_of(0);
    transfer.node = k->at % 3 + 1;
    assert_true(sim_node_call(d.nodes[k->at - 1].machine, submit_transfer, &transfer));
    uint64_t began_ns = sim_world_now(d.world);
    assert_int_equal(produce_on_thread(k, &r), KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(r.responses[0].partition_responses[0].current_leader.leader_id, transfer.node);
    assert_int_equal(r.node_endpoints_count, 1);
    assert_true(sim_world_now(d.world) - began_ns < SERVICE_SUCCESSOR_TIMEOUT_MS * SIM_MS / 2);
}

static void collect_meters(struct env *env, void *service)
{
    meter_collect_threads(service);
}

static void the_metrics_count_each_request_and_byte_once(void **state)
{
    open_cluster(1, 2);
    struct service *service = node_service(d.nodes[0].node);
    const struct service_meter *meter = service_meter(service);
    const struct meter_api *produce = &meter->apis[METER_KAFKA][KAFKA_API_PRODUCE];
    kafka_socket_open(k, &d, 1);
    struct conns_stats before = stats();

    for (int i = 0; i < 10; i++) {
        kafka_socket_send_record(k, "t", i % 2 == 0 ? 0 : 7, 10);
        assert_int_equal(kafka_socket_produced(k, NULL), i % 2 == 0 ? 0 : KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    }
    kafka_socket_send_fetch(k, kafka_socket_fetch(100), "t", 5);
    door_run(&d, 10);
    assert_int_equal(kafka_socket_thread_requests(k), 9);
    assert_true(sim_node_call(d.nodes[0].machine, collect_meters, service));
    assert_int_equal(meter->under_way, 1);
    assert_int_equal(kafka_socket_fetched(k, NULL), 0);
    door_run(&d, 10);
    assert_true(sim_node_call(d.nodes[0].machine, collect_meters, service));
    assert_int_equal(meter->under_way, 0);
    assert_int_equal(produce->requests, 10);
    assert_int_equal(produce->errors[0].answers, 5);
    assert_int_equal(meter->apis[METER_KAFKA][KAFKA_API_FETCH].requests, 1);
    assert_int_equal(stats().bytes_in - before.bytes_in, k->sent_bytes);
    assert_int_equal(stats().bytes_out - before.bytes_out, k->in_bytes);
    assert_int_equal(stats().delegated, 1);
    assert_int_equal(stats().delegations, 1);
}

/* ---- memory ---- */

static struct buf *take_all_memory(void)
{
    struct buf *buf = buf_new(node_conns(node_of(k))->params.pool, d.memory_max_bytes);

    assert_non_null(buf);
    return buf;
}

static void a_delegate_reads_on_as_soon_as_another_thread_frees_memory(void **state)
{
    open_cluster(1, 1);
    open_delegated(k);
    uint64_t before = kafka_socket_thread_requests(k);
    struct buf *memory = take_all_memory();
    for (int i = 0; i < 3; i++) {
        kafka_socket_send_record(k, "t", 0, CONN_LARGE_BYTES / 2);
    }
    door_run(&d, 300);
    assert_true(kafka_socket_thread_requests(k) < before + 3);
    buf_release(memory);
    door_run(&d, 20);
    assert_int_equal(kafka_socket_thread_requests(k), before + 3);
}

static void a_client_that_does_not_read_is_bounded_and_closed_when_memory_is_short(void **state)
{
    open_cluster(1, 1);
    kafka_socket_open(k, &d, 1);
    kafka_socket_send_record(k, "t", 0, 900000);
    assert_produced_at(0);
    assert_true(kafka_socket_delegate(k));
    uint64_t before = kafka_socket_thread_requests(k);
    k->conn->deaf = true;
    for (int i = 0; i < 100; i++) {
        kafka_socket_send_fetch(k, kafka_socket_fetch(0), "t", 0);
    }
    door_run(&d, 10000);
    assert_in_range(kafka_socket_thread_requests(k) - before, 1, 10);
    assert_true(kafka_socket_is_delegated(k));

    struct buf *memory = take_all_memory();
    door_run(&d, 3 * CONN_SWEEP_MS);
    buf_release(memory);
    assert_int_equal(stats().evicted, 1);
    assert_null(kafka_socket_conn(k));
    assert_non_null(strstr(d.closed_line, "answers that it does not read"));
}

static bool is_reading_from_disk(void *shard)
{
    return shard_partitions(shard)->reading_bytes > 0;
}

/* If it waited for memory between two reads, it would begin again, and many such searches would never end. */
static void a_search_for_an_offset_ends_although_memory_runs_out(void **state)
{
    enum { BATCHES = 1200 }; /* so many that a part of the index needs several reads */
    struct kafka_fetch_response r;

    open_cluster(1, 1);
    kafka_socket_open(k, &d, 1);
    for (int i = 0; i < BATCHES; i++) {
        kafka_socket_send_record(k, "t", 0, 2 * SHARD_READING_SMALL_BYTES);
        assert_produced_at(i);
    }
    kafka_socket_close(k);
    door_stop(&d, 1);
    assert_true(door_until(&d, is_down, d.nodes[0].machine, 2000));
    door_start(&d, 1); /* with an empty cache */
    open_delegated(k);

    for (int64_t offset = BATCHES - 300; offset > BATCHES - 350; offset -= 13) { /* not all begin a part */
        kafka_socket_send_fetch(k, kafka_socket_fetch(0), "t", offset);
        while (!is_reading_from_disk(shards_at(cluster_shards(node_cluster(node_of(k))), 0))) {
            assert_true(sim_world_step(d.world));
        }
        struct buf *memory = take_all_memory();
        door_run(&d, 2 * SHARD_READING_WAIT_MS);
        buf_release(memory);
        assert_int_equal(kafka_socket_fetched(k, &r), 0);
        assert_true(r.responses[0].partitions[0].records.length > 0);
    }
}

/* ---- returns and ends ---- */

static void an_idle_connection_and_those_of_a_quiet_node_return(void **state)
{
    open_cluster(1, 1);
    open_delegated(k);
    door_run(&d, CONN_DELEGATE_IDLE_MS + 2 * CONN_SWEEP_MS);
    assert_false(kafka_socket_is_delegated(k));
    assert_true(kafka_socket_delegate(k));

    node_conns(node_of(k))->params.io->params.threshold_bytes_per_s = 1U << 20;
    for (int i = 0; i < 2 * IO_THREADS_QUIET_INTERVALS + 10; i++) {
        door_run(&d, IO_THREADS_BALANCE_MS / 2);
        assert_true(kafka_socket_ping(k));
    }
    door_run(&d, 2 * IO_THREADS_BALANCE_MS);
    assert_null(kafka_socket_conn(k)->stream.proxy);
    assert_true(kafka_socket_ping(k));
}

/* One client moves to its thread, one comes back, and one has a fetch that waits there. */
static void end_node_after(unsigned events, bool orderly)
{
    struct kafka_fetch_request m = kafka_socket_fetch(LONG_WAIT_MS);
    int64_t acknowledged = 0;
    int64_t end;

    open_cluster(1, 1 + events % 2);
    open_delegated(k);
    open_delegated(&clients[1]);
    kafka_socket_open(&clients[2], &d, 1);
    m.session_epoch = 0;
    m.min_bytes = m.max_bytes = 1 << 20;
    kafka_socket_send_fetch(&clients[1], m, "t", 0);
    for (int i = 0; i < 4; i++) {
        kafka_socket_send_record(k, "t", 0, 10);
        kafka_socket_send_record(&clients[2], "t", 1, 10);
    }
    send_metadata(k);
    for (unsigned i = 0; i < events; i++) {
        assert_true(sim_world_step(d.world));
    }
    (orderly ? door_stop : door_kill)(&d, 1);
    assert_true(door_until(&d, is_down, d.nodes[0].machine, 2000));
    assert_int_equal(d.nodes[0].stopped, orderly);
    while (acknowledged < 4 && kafka_socket_produced(k, NULL) == 0) {
        acknowledged++;
    }
    door_start(&d, 1);
    assert_int_equal(door_leader(&d, &topic, 0), 1);
    assert_int_equal(door_list_offset(door_connect_admin(&d, 1), &topic, 0, -1, &end), 0);
    assert_in_range(end, acknowledged, 4);
    (void)teardown(NULL);
}

static void a_node_stops_or_crashes_at_any_moment(void **state)
{
    for (unsigned events = 0; events < 150; events += 3) {
        end_node_after(events, true);
        end_node_after(events, false);
    }
}

static void send_long_polls(int64_t offset, int n)
{
    for (int i = 0; i < n; i++) {
        kafka_socket_send_fetch(k, kafka_socket_fetch(600000), "t", offset);
    }
    door_run(&d, 100);
}

static void a_half_closed_connection_gets_all_its_answers(void **state)
{
    open_cluster(3, 2);
    sim_world_knobs(d.world)->net.split_ppm = 0; /* the FIN below would overtake a write that waits for a turn */
    for (int on_thread = 0; on_thread < 2; on_thread++) {
        kafka_socket_open(k, &d, door_leader(&d, &topic, 0));
        assert_true(!on_thread || kafka_socket_delegate(k));
        for (int i = 0; i < 20; i++) {
            kafka_socket_send_record(k, "t", 0, 10);
        }
        kafka_socket_send_fetch(k, kafka_socket_fetch(600000), "t", 0);
        sim_stream_finish(k->conn->socket->point, SIM_SEGMENT_FIN);
        for (int i = 0; i < 20; i++) {
            assert_int_equal(kafka_socket_produced(k, NULL), 0);
        }
        assert_int_equal(kafka_socket_fetched(k, NULL), 0);
        assert_true(door_until_ended(k->conn, 100));
        kafka_socket_close(k);
    }
}

/* Two polls run, and the others wait behind them. 3,000 do not fit into the read buffer. */
static void a_lost_connection_frees_its_long_polls(void **state)
{
    static const struct {
        int polls;
        enum sim_segment_end end;
        uint64_t within_ms;
    } cases[] = {{5, SIM_SEGMENT_RST, 100}, {5, SIM_SEGMENT_FIN, 100}, {3000, SIM_SEGMENT_RST, 8000}};

    open_cluster(1, 1);
    door_run(&d, 1000);
    uint32_t others = conns_open(node_conns(d.nodes[0].node));
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        open_delegated(k);
        send_long_polls(0, cases[i].polls);
        assert_int_equal(k->in_bytes, k->decoded_bytes);
        sim_stream_finish(k->conn->socket->point, cases[i].end);
        kafka_socket_close(k);
        door_run(&d, cases[i].within_ms);
        assert_int_equal(conns_open(node_conns(d.nodes[0].node)), others);
    }
}

static void a_stopping_node_sends_its_kafka_clients_to_the_new_leader(void **state)
{
    open_cluster(3, 1);
    d.stop_limit_ms = 10000;
    door_run(&d, 5000);
    open_delegated(k);
    door_stop(&d, k->at);
    door_run(&d, 1500);
    for (int i = 0; i < 3; i++) {
        kafka_socket_send_fetch(k, kafka_socket_fetch(0), "t", 0);
        assert_int_equal(kafka_socket_fetched(k, NULL), KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER);
    }
    door_run(&d, 1500);
    assert_true(d.nodes[k->at - 1].stopped);
}

static void a_stop_is_quick_without_clients_and_for_a_whole_cluster(void **state)
{
    open_cluster(3, 1);
    d.stop_limit_ms = 10000;
    door_run(&d, 5000);
    unsigned leader = door_leader(&d, &topic, 0);
    door_stop(&d, leader);
    door_run(&d, 1000);
    assert_true(d.nodes[leader - 1].stopped);

    door_start(&d, leader);
    door_run(&d, 20000);
    for (unsigned id = 1; id <= 3; id++) {
        kafka_socket_open(&clients[id - 1], &d, id);
        assert_true(kafka_socket_ping(&clients[id - 1]));
    }
    for (unsigned id = 1; id <= 3; id++) {
        door_stop(&d, id);
    }
    door_run(&d, 1000);
    assert_true(d.nodes[0].node == NULL && d.nodes[1].node == NULL && d.nodes[2].node == NULL);
}

int main(void)
{
    static unsigned shards[] = {1, 2};
    const struct CMUnitTest tests[] = {
        TEST(another_request_or_a_large_frame_returns_the_connection_in_order),
        TEST(the_requests_of_one_read_get_their_own_responses_in_order),
        cmocka_unit_test_prestate_setup_teardown(batches_without_idempotence_keep_their_order_through_many_moves, NULL,
                                                 teardown, &shards[0]),
        cmocka_unit_test_prestate_setup_teardown(batches_without_idempotence_keep_their_order_through_many_moves, NULL,
                                                 teardown, &shards[1]),
        TEST(a_move_does_not_wait_for_a_long_fetch),
        TEST(the_hub_does_not_overtake_a_thread_on_its_own_shard),
        TEST(a_fetch_session_survives_both_moves),
        TEST(a_refusal_during_a_hand_over_names_the_successor),
        TEST(the_metrics_count_each_request_and_byte_once),
        TEST(a_delegate_reads_on_as_soon_as_another_thread_frees_memory),
        TEST(a_client_that_does_not_read_is_bounded_and_closed_when_memory_is_short),
        TEST(a_search_for_an_offset_ends_although_memory_runs_out),
        TEST(an_idle_connection_and_those_of_a_quiet_node_return),
        cmocka_unit_test(a_node_stops_or_crashes_at_any_moment),
        TEST(a_half_closed_connection_gets_all_its_answers),
        TEST(a_lost_connection_frees_its_long_polls),
        TEST(a_stopping_node_sends_its_kafka_clients_to_the_new_leader),
        TEST(a_stop_is_quick_without_clients_and_for_a_whole_cluster),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
