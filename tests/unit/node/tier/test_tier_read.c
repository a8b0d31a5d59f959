/* Readers of a tiered topic, on one node in the simulated world. They are compared with a list of what was written. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/cluster/cluster.h"
#include "node/shard/backup/backup.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_lag.h"
#include "node/shard/partition/partition_look.h"
#include "node/shard/partition/partition_tiered.h"
#include "node/shard/tier/tier_internal.h"
#include "proto/kafka/messages/add_partitions_to_txn.h"
#include "proto/kafka/messages/api_versions.h"
#include "proto/kafka/messages/delete_records.h"
#include "proto/kafka/messages/end_txn.h"
#include "proto/kafka/messages/fetch.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "proto/kafka/messages/init_producer_id.h"
#include "proto/kafka/messages/list_offsets.h"
#include "proto/kafka/messages/produce.h"
#include "proto/record/record_builder.h"
#include "raft/wal/wal.h"
#include "tests/sim/oracle/abort_filter.h"
#include "tests/sim/world/bucket.h"
#include "tests/unit/node/fixture/queue_calls.h"
#include "tests/unit/proto/base/check.h"

#define PARTITIONS_MAX 50
#define RECORDS_MAX 1000
#define VALUE_BYTES 1000
#define LIMIT_MS 600000
#define SLOW_READ_MS 5000

struct producer {
    const char *name;
    int64_t id;
    int16_t epoch;
    int32_t sequence;
};

/* Partition 0, by offset. Each batch has one record. */
static struct {
    int64_t time_ms;
    int64_t appended_ms; /* at least */
    const struct producer *open;
    bool is_hidden; /* a marker, or an aborted record */
    bool is_lost;
} written[RECORDS_MAX];
static int64_t n_written;
static struct kafka_door k;
static uint32_t n_partitions;

/* ---- the cluster ------------------------------------------------------------------------------------------------- */

static struct shards *shards(void)
{
    return cluster_shards(node_cluster(d.nodes[0].node));
}

static struct partition *partition(uint32_t number)
{
    const struct metadata_topic *t = metadata_fsm_topic(cluster_metadata(node_cluster(d.nodes[0].node)), &topic);

    return partition_find(shards_at(shards(), 0), t->partitions[number].group);
}

static struct segment_cache *cache(void)
{
    return shard_segment_cache(shards_at(shards(), 0));
}

static uint64_t now_ms(void)
{
    return env_now_ms(d.nodes[0].env);
}

static void connect_client(void)
{
    struct kafka_find_coordinator_request find;
    struct kafka_find_coordinator_response found;
    struct kafka_api_versions_request m;
    struct kafka_api_versions_response r;

    kafka_door_open(&k, &d, 1);
    kafka_find_coordinator_request_init(&find);
    find.key = kafka_string("a");
    find.key_type = 1;
    kafka_door_ask(&k, KAFKA_API_FIND_COORDINATOR, 2, &find, &found);
    door_run(&d, 5000); /* a coordinator does not listen to connections that are older than its leadership */
    kafka_door_close(&k);
    kafka_door_open(&k, &d, 1);
    kafka_api_versions_request_init(&m);
    kafka_door_ask(&k, KAFKA_API_API_VERSIONS, 3, &m, &r);
}

static void open_cluster(uint32_t partitions, uint64_t cache_bytes)
{
    door_defaults(&d);
    d.shards = 1;
    d.bucket_cache_bytes = cache_bytes;
    door_open(&d, 1);
    assert_int_equal(door_create_topic(&d, "t", partitions, 1, &topic), 0);
    admin = door_connect_admin(&d, 1);
    set_config("bucket.url", "s3://b/p");
    set_topic_config("t", "retention.ms", "-1");
    set_topic_config("t", "segment.bytes", "16384");
    n_partitions = partitions;
    n_written = 0;
    memset(written, 0, sizeof written);
    connect_client();
}

static int open_two_partitions(void **state)
{
    open_cluster(2, 0);
    return 0;
}

static int open_many_partitions_and_a_small_cache(void **state)
{
    open_cluster(PARTITIONS_MAX, 96 << 10);
    return 0;
}

static int close_cluster(void **state)
{
    kafka_door_close(&k);
    return teardown(state);
}

static bool is_all_tiered(void *data)
{
    for (uint32_t i = 0; i < n_partitions; i++) {
        if (partition_fsm_local_start(partition(i)->fsm) < partition_fsm_last_stable(partition(i)->fsm)) {
            return false;
        }
    }
    return true;
}

/* Everything so far leaves the disk. Later records stay there. */
static void move_to_bucket(void)
{
    set_topic_config("t", "remote.storage.enable", "true");
    set_topic_config("t", "local.retention.ms", "1");
    assert_true(door_until(&d, is_all_tiered, NULL, LIMIT_MS));
    set_topic_config("t", "local.retention.ms", "-2");
}

/* ---- writing ----------------------------------------------------------------------------------------------------- */

static void write_to(int32_t index, struct producer *p, int64_t time_ms)
{
    static const uint8_t value[VALUE_BYTES];
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct kafka_produce_request_partition part = {.index = index};
    struct kafka_produce_request_topic t = {.name = kafka_string("t"), .partition_data = &part};
    int64_t appended_ms = env_wall_ms(d.nodes[0].env);
    struct kafka_produce_response r;
    struct kafka_produce_request m;
    uint8_t memory[2 * VALUE_BYTES];
    struct record_builder b;
    uint8_t *bytes;
    size_t size;

    kafka_produce_request_init(&m);
    if (p != NULL) {
        stamp = (struct record_batch_stamp){p->id, p->epoch, p->sequence++, RECORD_ATTRIBUTE_TRANSACTIONAL, CODEC_NONE};
        m.transactional_id = kafka_string(p->name);
    }
    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(record_builder_append(&b, NULL, -1, value, sizeof value, NULL, 0, time_ms), 0);
    assert_int_equal(record_builder_finish(&b, &stamp, NULL, &bytes, &size), 0);
    part.records = (struct kafka_bytes){bytes, (int32_t)size};
    t.partition_data_count = 1;
    m.acks = -1;
    m.timeout_ms = 10000;
    m.topic_data = &t;
    m.topic_data_count = 1;
    kafka_door_ask(&k, KAFKA_API_PRODUCE, 9, &m, &r);
    assert_int_equal(r.responses[0].partition_responses[0].error_code, 0);
    if (index == 0) {
        assert_int_equal(r.responses[0].partition_responses[0].base_offset, n_written);
        written[n_written].time_ms = time_ms;
        written[n_written].appended_ms = appended_ms;
        written[n_written++].open = p;
    }
}

static void write_plain(int count)
{
    for (int i = 0; i < count; i++) {
        write_to(0, NULL, 1000 + n_written);
    }
}

static void begin_transaction(struct producer *p)
{
    struct kafka_add_partitions_to_txn_request_topic t = {kafka_string("t"), &(int32_t){0}, 1};
    struct kafka_add_partitions_to_txn_request add;
    struct kafka_add_partitions_to_txn_response added;
    struct kafka_init_producer_id_request init;
    struct kafka_init_producer_id_response r;

    kafka_init_producer_id_request_init(&init);
    init.transactional_id = kafka_string(p->name);
    init.transaction_timeout_ms = LIMIT_MS;
    kafka_door_ask(&k, KAFKA_API_INIT_PRODUCER_ID, 4, &init, &r);
    assert_int_equal(r.error_code, 0);
    *p = (struct producer){p->name, r.producer_id, r.producer_epoch, 0};
    kafka_add_partitions_to_txn_request_init(&add);
    add.transactional_id = kafka_string(p->name);
    add.producer_id = p->id;
    add.producer_epoch = p->epoch;
    add.topics = &t;
    add.topics_count = 1;
    kafka_door_ask(&k, KAFKA_API_ADD_PARTITIONS_TO_TXN, 0, &add, &added);
    assert_int_equal(added.topics[0].partitions[0].error_code, 0);
}

static void end_transaction(const struct producer *p, bool commit)
{
    struct kafka_end_txn_request m;
    struct kafka_end_txn_response r;

    kafka_end_txn_request_init(&m);
    m.transactional_id = kafka_string(p->name);
    m.producer_id = p->id;
    m.producer_epoch = p->epoch;
    m.committed = commit;
    kafka_door_ask(&k, KAFKA_API_END_TXN, 3, &m, &r);
    assert_int_equal(r.error_code, 0);
    door_run(&d, 1000);
    for (int64_t i = 0; i < n_written; i++) {
        if (written[i].open == p) {
            written[i].open = NULL;
            written[i].is_hidden = !commit;
        }
    }
    written[n_written++].is_hidden = true;
    assert_int_equal(partition_fsm_high_watermark(partition(0)->fsm), n_written);
}

/* Aborted transactions that span several segments, and one that begins in the bucket and ends on the disk. */
static void write_transactions(void)
{
    static struct producer a = {.name = "a"};
    static struct producer b = {.name = "b"};
    int64_t local_start;

    begin_transaction(&a);
    for (int round = 0; round < 4; round++) {
        begin_transaction(&b);
        for (int i = 0; i < 7; i++) {
            write_to(0, &a, 1);
            write_to(0, &b, 1);
        }
        end_transaction(&b, round % 2 == 0);
    }
    begin_transaction(&b);
    write_to(0, &a, 1);
    write_plain(3);
    local_start = n_written;
    write_to(0, &b, 1);
    write_to(0, &a, 1);
    end_transaction(&a, false);
    move_to_bucket(); /* up to the open transaction of b */
    assert_int_equal(partition_fsm_local_start(partition(0)->fsm), local_start);
    end_transaction(&b, false);
    write_plain(3);
}

/* ---- reading ----------------------------------------------------------------------------------------------------- */

struct reader {
    int64_t offsets[PARTITIONS_MAX];
    uint32_t n; /* partitions */
    int32_t max_wait_ms;
    int32_t min_bytes;
    int32_t part_max_bytes;
    bool committed;
    unsigned errors;
};

static void take_records(struct reader *r, const struct kafka_fetch_response_partition *p)
{
    int64_t *offset = &r->offsets[p->partition_index];
    struct abort_filter filter = {.response = p};
    struct record_batch_header h;

    if (p->error_code != 0) {
        assert_int_equal(p->error_code, KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER);
        r->errors++;
    }
    assert_true(r->committed || p->aborted_transactions_count <= 0);
    for (int32_t at = 0; at < p->records.length; at += (int32_t)h.size) {
        assert_int_equal(record_batch_peek(p->records.data + at, (size_t)(p->records.length - at), &h), 0);
        assert_true(record_batch_intact(p->records.data + at, h.size));
        if (h.count == 0) { /* of a lost segment */
            assert_true(h.base_offset <= *offset && written[*offset].is_lost);
            *offset = record_batch_offset_next(&h);
            continue;
        }
        assert_int_equal(h.base_offset, *offset);
        if (r->committed) {
            assert_int_equal(abort_filter_hides(&filter, p->records.data + at, &h), written[*offset].is_hidden);
        }
        ++*offset;
    }
}

static void send_fetch(const struct reader *r)
{
    struct kafka_fetch_request_partition parts[PARTITIONS_MAX];
    struct kafka_fetch_request_topic t;
    struct kafka_fetch_request m;

    for (uint32_t i = 0; i < MAX(r->n, 1); i++) {
        kafka_fetch_request_partition_init(&parts[i]);
        parts[i].partition = (int32_t)i;
        parts[i].fetch_offset = r->offsets[i];
        parts[i].partition_max_bytes = r->part_max_bytes != 0 ? r->part_max_bytes : 1 << 20;
    }
    kafka_fetch_request_topic_init(&t);
    t.topic = kafka_string("t");
    t.partitions = parts;
    t.partitions_count = (int32_t)MAX(r->n, 1);
    kafka_fetch_request_init(&m);
    m.max_wait_ms = r->max_wait_ms;
    m.min_bytes = MAX(r->min_bytes, 1);
    m.max_bytes = 100 << 20;
    m.isolation_level = r->committed ? 1 : 0;
    m.topics = &t;
    m.topics_count = 1;
    kafka_door_send(&k, KAFKA_API_FETCH, 12, &m);
}

/* Returns how long it took, in ms. */
static uint64_t poll_once(struct reader *r)
{
    uint64_t begin_ms = now_ms();
    struct kafka_fetch_response response;

    send_fetch(r);
    assert_true(kafka_door_wait(&k, KAFKA_API_FETCH, 12, &response, LIMIT_MS));
    for (int32_t i = 0; i < response.responses[0].partitions_count; i++) {
        take_records(r, &response.responses[0].partitions[i]);
    }
    assert_true(segment_cache_stats(cache()).bytes <= segment_cache_stats(cache()).capacity_bytes);
    return now_ms() - begin_ms;
}

static uint64_t read_to_end(struct reader *r)
{
    uint64_t begin_ms = now_ms();

    for (uint32_t i = 0; i < MAX(r->n, 1); i++) {
        while (r->offsets[i] < n_written) {
            assert_true(now_ms() - begin_ms < LIMIT_MS);
            poll_once(r);
        }
    }
    return now_ms() - begin_ms;
}

static struct kafka_list_offsets_response_partition list_offset(int64_t time_ms)
{
    struct kafka_list_offsets_request_partition p = {.current_leader_epoch = -1, .timestamp = time_ms};
    struct kafka_list_offsets_request_topic t = {kafka_string("t"), &p, 1};
    struct kafka_list_offsets_request m;
    struct kafka_list_offsets_response r;

    kafka_list_offsets_request_init(&m);
    m.replica_id = -1;
    m.topics = &t;
    m.topics_count = 1;
    kafka_door_ask(&k, KAFKA_API_LIST_OFFSETS, kafka_api_find(KAFKA_API_LIST_OFFSETS)->version_max, &m, &r);
    return r.topics[0].partitions[0];
}

static void delete_records(int64_t offset)
{
    struct kafka_delete_records_request_partition p = {.offset = offset};
    struct kafka_delete_records_request_topic t = {kafka_string("t"), &p, 1};
    struct kafka_delete_records_request m = {&t, 1, 10000};
    struct kafka_delete_records_response r;

    kafka_door_ask(&k, KAFKA_API_DELETE_RECORDS, 2, &m, &r);
    assert_int_equal(r.topics[0].partitions[0].error_code, 0);
}

/* ---- fetch ------------------------------------------------------------------------------------------------------- */

static void committed_readers_see_the_same_from_every_offset(void **state)
{
    write_transactions();
    assert_true(partition_fsm_tier(partition(0)->fsm)->n >= 3);
    for (int64_t from = 0; from < n_written; from++) {
        /* One batch at a time; a few; and all in one answer, across segments and the local start. */
        static const int32_t limits[][2] = {{1, 1}, {1, 5000}, {1 << 20, 1 << 20}};
        struct reader r = {{from}, 1, 100, limits[from % 3][0], limits[from % 3][1], true, 0};
        read_to_end(&r);
        assert_int_equal(r.errors, 0);
    }
    read_to_end(&(struct reader){.max_wait_ms = 500});
}

/* The end of an upload's read, which the test delays. */
static struct {
    struct wal_read *read;
    void (*done)(struct wal_read *read, int status);
    int status;
    struct timer timer;
} slow;

static void end_slow_read(struct timer *timer)
{
    slow.read->done = slow.done;
    slow.done(slow.read, slow.status);
}

static void delay_read(struct wal_read *read, int status)
{
    slow.status = status;
    timer_init(&slow.timer, end_slow_read);
    env_timer_start(shards_at(shards(), 0)->env, &slow.timer, SLOW_READ_MS);
}

/* NULL: no upload is reading its batches. */
static struct tier_upload *reading_upload(void)
{
    struct list *uploads = &tier_shard_of(shards_at(shards(), 0))->uploads;
    struct tier_upload *u = list_empty(uploads) ? NULL : list_entry(uploads->next, struct tier_upload, link);

    return u != NULL && u->state == TIER_READING ? u : NULL;
}

static bool is_reading(void *data)
{
    return reading_upload() != NULL;
}

/* Offsets 0 to 2 are an aborted transaction, and so are 3 to 6. They make one segment, which is due after a minute. */
static void delete_while_an_upload_reads(int64_t offset)
{
    static struct producer a = {.name = "a"};

    for (int records = 2; records <= 3; records++) {
        begin_transaction(&a);
        for (int i = 0; i < records; i++) {
            write_to(0, &a, 1);
        }
        end_transaction(&a, false);
    }
    write_plain(2);
    set_topic_config("t", "remote.storage.enable", "true");
    set_topic_config("t", "local.retention.ms", "1");
    wal_cache_shrink(shards_at(shards(), 0)->wal, 0);
    assert_true(sim_world_run_until_true(d.world, is_reading, NULL, LIMIT_MS * SIM_MS));
    slow.read = &reading_upload()->read;
    slow.done = slow.read->done;
    slow.read->done = delay_read;
    delete_records(offset);
    assert_true(is_reading(NULL));
    door_run(&d, 2 * SLOW_READ_MS);
    assert_false(is_reading(NULL));
}

/* The partition forgets the first transaction, so the footer cannot list it. */
static void a_segment_omits_what_was_deleted_while_it_was_read(void **state)
{
    const int64_t log_start = 4;

    delete_while_an_upload_reads(log_start);
    const struct tier_state *tier = partition_fsm_tier(partition(0)->fsm);
    assert_int_equal(tier->n, 1);
    assert_int_equal(tier->segments[0].ref.name.begin, log_start);
    assert_true(is_all_tiered(NULL));
    read_to_end(&(struct reader){.offsets = {log_start}, .max_wait_ms = 100, .committed = true});
}

static void uploads_go_on_after_a_whole_segment_was_deleted_while_it_was_read(void **state)
{
    const int64_t log_start = 9;

    delete_while_an_upload_reads(log_start);
    assert_int_equal(n_written, log_start);
    write_plain(2);
    move_to_bucket();
    assert_int_equal(partition_fsm_tier(partition(0)->fsm)->segments[0].ref.name.begin, log_start);
    read_to_end(&(struct reader){.offsets = {log_start}, .max_wait_ms = 100, .committed = true});
}

static void a_faulty_bucket_only_delays_readers(void **state)
{
    struct sim_bucket_knobs *knobs = sim_bucket_knobs(d.world);
    struct reader r = {.max_wait_ms = 500, .committed = true};

    write_transactions();
    knobs->down_until_ns = sim_world_now(d.world) + 60 * SIM_S;
    knobs->error_ppm = knobs->lost_ppm = knobs->short_ppm = knobs->damaged_ppm = 200000;
    assert_true(read_to_end(&r) >= 59000);
    assert_true(r.errors > 0 && segment_cache_stats(cache()).errors > 0);
    assert_null(segment_cache_damage(cache(), partition(0)->replica.id));
}

static void expect_damage(struct reader *r, const char *key)
{
    uint64_t gets = segment_cache_stats(cache()).gets;
    const char *text;

    r->errors = 0;
    for (uint64_t end_ms = now_ms() + 20000; now_ms() < end_ms;) {
        poll_once(r);
    }
    text = segment_cache_damage(cache(), partition(0)->replica.id);
    assert_true(text != NULL && strstr(text, strstr(key, "/groups/")) != NULL);
    assert_int_equal(r->offsets[0], 0);
    assert_in_range(r->errors, 3, 30); /* neither the client nor the node spins */
    assert_in_range(segment_cache_stats(cache()).gets - gets, 3, 30);
}

static void a_lost_or_damaged_segment_is_named_and_never_skipped(void **state)
{
    struct reader r = {.max_wait_ms = 500};
    struct sim_bucket_object saved;
    size_t first = 0;

    write_plain(40);
    move_to_bucket();
    while (strstr(sim_bucket_at(d.world, first)->key, "/seg-") == NULL) {
        first++;
    }
    saved = *sim_bucket_at(d.world, first);
    saved.key = strdup(saved.key);
    saved.data = memcpy(malloc(saved.size), saved.data, saved.size);
    sim_bucket_remove(d.world, saved.key);
    expect_damage(&r, saved.key);
    assert_int_equal(list_offset(0).error_code, KAFKA_ERROR_NOT_LEADER_OR_FOLLOWER);
    sim_bucket_put(d.world, saved.key, saved.data, saved.size);
    sim_bucket_find(d.world, saved.key)->data[200] ^= 1;
    expect_damage(&r, saved.key);
    sim_bucket_find(d.world, saved.key)->data[200] ^= 1;
    read_to_end(&r);
    assert_null(segment_cache_damage(cache(), partition(0)->replica.id));
    free(saved.key);
    free(saved.data);
}

static void a_cold_partition_delays_no_other(void **state)
{
    struct reader r = {.n = 2, .max_wait_ms = 30000};

    write_plain(40);
    move_to_bucket();
    write_to(1, NULL, 1);
    sim_bucket_knobs(d.world)->latency_max_ns = 1000 * SIM_MS;
    assert_true(poll_once(&r) < 20);
    assert_true(r.offsets[0] == 0 && r.offsets[1] == 1);
    assert_true(poll_once(&r) < 5000); /* the block wakes it */
    assert_true(r.offsets[0] > 0);
    r = (struct reader){.offsets = {39}};
    assert_true(poll_once(&r) < 20);
    assert_true(r.offsets[0] == 39 && r.errors == 0);
    for (int i = 0; i < 3; i++) { /* without a wait, the GETs of the footer and the block go on between fetches */
        door_run(&d, 2100);
        poll_once(&r);
    }
    assert_int_equal(r.offsets[0], 40);
}

static void read_ahead_hides_the_latency_across_segments(void **state)
{
    struct reader r = {.max_wait_ms = 500, .part_max_bytes = 4096};
    uint64_t gets;

    write_plain(900);
    move_to_bucket();
    sim_bucket_knobs(d.world)->latency_max_ns = 50 * SIM_MS; /* each way: 50 ms on average */
    assert_true(poll_once(&r) < 250 && r.offsets[0] > 0);
    uint64_t took_ms = read_to_end(&r);
    gets = segment_cache_stats(cache()).gets;
    assert_true(gets > 250 && took_ms < gets * 50 / 6);
    door_run(&d, 70000);
    assert_int_equal(segment_cache_stats(cache()).bytes, 0);
}

/* KAFKA-14915 */
static void read_many_cold_partitions(int32_t part_max_bytes, int read_percent_max)
{
    struct reader r = {.n = PARTITIONS_MAX, .max_wait_ms = 500, .part_max_bytes = part_max_bytes};
    const int records = 12;

    for (int i = 0; i < records * PARTITIONS_MAX; i++) {
        write_to(i % PARTITIONS_MAX, NULL, 1);
    }
    move_to_bucket();
    sim_bucket_knobs(d.world)->latency_max_ns = 50 * SIM_MS;
    for (uint64_t end_ms = now_ms() + LIMIT_MS; r.offsets[0] < records;) {
        assert_true(now_ms() < end_ms);
        poll_once(&r);
        door_run(&d, 200); /* the consumer works, while GETs end */
    }
    for (int i = 0; i < PARTITIONS_MAX; i++) {
        assert_true(r.offsets[i] > 0);
    }
    read_to_end(&r);
    assert_int_equal(r.errors, 0);
    assert_in_range(segment_cache_stats(cache()).bytes_read, 0,
                    records * PARTITIONS_MAX * VALUE_BYTES / 100 * read_percent_max - 1);
}

static void many_cold_partitions_advance_through_a_small_cache(void **state)
{
    read_many_cold_partitions(VALUE_BYTES * 3 / 2, 150); /* one batch of each partition in a response */
}

static void cold_partitions_with_oversized_batches_take_turns(void **state)
{
    read_many_cold_partitions(1, 200); /* one batch in a response (KIP-74) */
}

static void a_node_stops_or_crashes_while_readers_wait(void **state)
{
    write_plain(40);
    move_to_bucket();
    for (int round = 0; round < 2; round++) {
        struct door_conn *c = door_connect(&d, 1);
        sim_bucket_knobs(d.world)->latency_max_ns = 3600 * SIM_S;
        door_send_fetch(c, &topic, &(struct door_fetch){.max_wait_ms = 30000, .min_bytes = 1});
        door_run(&d, 100);
        kafka_door_close(&k);
        (round == 0 ? door_stop : door_kill)(&d, 1);
        door_run(&d, 10000);
        assert_null(d.nodes[0].node);
        door_start(&d, 1);
        assert_int_equal(door_leader(&d, &topic, 0), 1);
        connect_client();
    }
    sim_bucket_knobs(d.world)->latency_max_ns = SIM_MS;
    read_to_end(&(struct reader){.max_wait_ms = 500});
}

/* ---- other readers ----------------------------------------------------------------------------------------------- */

static void check_times(int64_t log_start)
{
    int64_t newest = log_start;

    for (int64_t i = log_start; i < n_written; i++) {
        int64_t first = log_start;
        while (first < n_written && written[first].time_ms <= written[i].time_ms) {
            first++;
        }
        assert_int_equal(list_offset(written[i].time_ms + 1).offset, first < n_written ? first : -1);
        newest = written[i].time_ms > written[newest].time_ms ? i : newest;
    }
    assert_int_equal(list_offset(0).offset, log_start);
    assert_int_equal(list_offset(TIME_LOG_START).offset, log_start);
    assert_true(list_offset(0).leader_epoch > 0);
    assert_int_equal(list_offset(0).leader_epoch, list_offset(TIME_LOG_START).leader_epoch);
    assert_int_equal(list_offset(TIME_NEWEST).offset, newest);
    assert_int_equal(list_offset(TIME_NEWEST).timestamp, written[newest].time_ms);
}

static void offsets_are_found_by_time_in_both_tiers(void **state)
{
    for (int i = 0; i < 80; i++) {
        write_to(0, NULL, i == 20 || i == 50 || i == 51 ? 1900 : 1000 + 10 * i - i * 37 % 50);
    }
    assert_true(list_offset(TIME_LAST_TIERED).offset == -1 && list_offset(TIME_PENDING_UPLOAD).offset == -1);
    move_to_bucket();
    check_times(0);
    set_topic_config("t", "segment.bytes", "1000000");
    write_to(0, NULL, 1850);
    write_to(0, NULL, 1900);
    check_times(0);
    assert_int_equal(list_offset(TIME_LOCAL_START).offset, 80);
    assert_int_equal(list_offset(TIME_LAST_TIERED).offset, 79);
    assert_int_equal(list_offset(TIME_PENDING_UPLOAD).offset, 80);
    delete_records(21); /* the newest record of the first segment no longer counts */
    check_times(21);
    delete_records(52);
    check_times(52);
    write_to(0, NULL, 2000);
    check_times(52);
}

static void a_share_group_gets_the_committed_records(void **state)
{
    static struct member m;
    int64_t offset = 0;

    write_transactions();
    set_config("group.g.share.auto.offset.reset", "earliest");
    set_config("group.g.share.isolation.level", "read_committed");
    sim_bucket_knobs(d.world)->latency_max_ns = 50 * SIM_MS;
    sim_bucket_knobs(d.world)->damaged_ppm = 200000;
    member_open(&m, "g", 0);
    for (uint64_t end_ms = now_ms() + LIMIT_MS; offset < n_written;) {
        assert_true(now_ms() < end_ms);
        member_poll(&m);
        for (uint32_t i = 0; i < m.n_held; i++) {
            while (written[offset].is_hidden) {
                offset++;
            }
            assert_int_equal(m.held[i], offset++);
        }
    }
    member_close(&m);
}

static bool op_ended;

static void end_op(struct shard_op *op)
{
    op_ended = true;
}

/* Does what a restore does when the loss of the segment with @offset was accepted. */
static void lose_segment(int64_t offset)
{
    struct tier_segment segment = *tier_find(partition_fsm_tier(partition(0)->fsm), offset);
    struct segment_name name = {segment.ref.name.begin, segment.ref.name.end, tier_placeholder_id(&segment)};
    const struct uuid *cluster = cluster_uuid(node_cluster(d.nodes[0].node));
    Cairn__Backup__Ask ask = CAIRN__BACKUP__ASK__INIT;
    struct backup_op op = {.op = {.run = backup_lost_run, .done = end_op}, .ask = &ask};
    char key[2 * SEGMENT_NAME_SIZE] = "b/p/";
    struct buf *buf;

    assert_int_equal(segment_build_placeholder(&name, segment.summary.appended_ms, &buf, &segment.ref), 0);
    ask.group = partition(0)->replica.id;
    segment_name_format(cluster, ask.group, &name, key + strlen(key));
    sim_bucket_put(d.world, key, buf->data, segment_size(&segment.ref));
    buf_release(buf);
    segment.lost = true;
    Cairn__Command__TierSegment placeholder = tier_segment_message(&segment);
    ask.placeholder = &placeholder;
    op_ended = false;
    shards_submit(shards(), ask.group, &op.op);
    run_until_set(&op_ended);
    free(op.answer);
    for (offset = name.begin; offset < name.end; offset++) {
        written[offset].is_lost = written[offset].is_hidden = true;
    }
}

/* The producer's next transaction is committed, but a client that missed the marker would drop it too. */
static void readers_go_on_after_a_lost_abort_marker(void **state)
{
    static struct producer a = {.name = "a"};
    static struct member m;
    int64_t marker = 0;

    for (int round = 0; round < 2; round++) {
        begin_transaction(&a);
        for (int i = 0; i < 40; i++) {
            write_to(0, &a, 1000 + n_written);
        }
        marker = round == 0 ? n_written : marker;
        end_transaction(&a, round == 1);
    }
    move_to_bucket();
    write_plain(3);
    lose_segment(marker);
    for (int64_t from = 0; from < n_written; from += 7) {
        read_to_end(&(struct reader){{from}, 1, 100, 1 << 20, 1 << 20, true, 0});
    }
    int64_t first_lost = tier_find(partition_fsm_tier(partition(0)->fsm), marker)->ref.name.begin;
    int64_t next = tier_find(partition_fsm_tier(partition(0)->fsm), marker)->ref.name.end;
    assert_int_equal(list_offset(written[marker - 1].time_ms).offset, next);

    set_config("group.g.share.auto.offset.reset", "earliest");
    set_config("group.g.share.isolation.level", "read_committed");
    member_open(&m, "g", 0);
    for (uint64_t end_ms = now_ms() + LIMIT_MS; member_poll(&m) == 0;) {
        assert_true(now_ms() < end_ms);
    }
    assert_int_equal(m.held[0], next);
    assert_int_equal(queues_find(partition_fsm_queues(partition(0)->fsm), "g", QUEUE_SHARE)->lost, next - first_lost);
    member_close(&m);
}

static struct partition_lag lag_at(int64_t offset)
{
    struct partition_lag lag = {.op = {.run = partition_lag_run, .done = end_op},
                                .group = partition(0)->replica.id,
                                .offset = offset,
                                .question.asked = true};

    op_ended = false;
    shards_submit(shards(), lag.group, &lag.op);
    run_until_set(&op_ended);
    assert_int_equal(lag.error, 0);
    return lag;
}

static void lag_in_time_is_exact_or_estimated_without_the_bucket(void **state)
{
    for (int i = 0; i < 40; i++) {
        write_to(0, NULL, env_wall_ms(d.nodes[0].env));
        door_run(&d, i % 5 == 0 ? 5000 : 200);
    }
    move_to_bucket();
    sim_bucket_knobs(d.world)->down_until_ns = sim_world_now(d.world) + 5 * SIM_S;
    assert_in_range(lag_at(20).time_ms, written[5].appended_ms, written[35].appended_ms);
    door_run(&d, 40000);
    lag_at(20);
    door_run(&d, 5000);
    for (int64_t i = 0; i < n_written; i++) {
        assert_in_range(lag_at(i).time_ms, written[i].appended_ms - 50, written[i].appended_ms + 100);
    }
    set_topic_config("t", "retention.ms", "86400000");
    assert_in_range(lag_at(20).unread.expires_in_ms, 86400000 - LIMIT_MS, 86400000);
}

/* After a restart, only a read can tell that nothing but aborted records follows. */
static void aborted_records_in_the_bucket_are_no_lag(void **state)
{
    static struct producer a = {.name = "a"};

    write_plain(5);
    begin_transaction(&a);
    for (int i = 0; i < 30; i++) {
        write_to(0, &a, 1);
    }
    end_transaction(&a, false);
    move_to_bucket();
    partition(0)->unread = (struct partition_unread){0};
    assert_int_equal(lag_at(5).unread.readable_end, 5);
    assert_int_equal(lag_at(4).unread.readable_end, 5);
}

static void looked(struct partition_looks *l)
{
    op_ended = true;
}

static struct partition_look look_at(int64_t end, int64_t since_ms)
{
    struct partition_looks *l = partition_looks_new(1);
    struct partition_look result;

    l->items[l->n++].group = partition(0)->replica.id;
    l->end = end;
    l->since_ms = since_ms;
    l->window_bytes = 5 * VALUE_BYTES;
    l->done = looked;
    op_ended = false;
    partition_looks(shards(), l);
    run_until_set(&op_ended);
    result = l->items[0];
    free(l);
    return result;
}

static void a_search_gets_small_windows_of_the_bucket(void **state)
{
    write_plain(80);
    move_to_bucket();
    write_plain(2);
    for (int64_t end = 1; end <= n_written; end++) {
        struct partition_look at = look_at(end, 0);
        assert_true(at.begin == 0 && at.end == end && at.time_ms >= written[end - 1].time_ms);
        assert_in_range(at.window_end, 1, 6);
        assert_in_range(end - at.window_begin, 1, 6);
        assert_in_range(end - 1 - look_at(INT64_MAX, written[end - 1].time_ms).begin, 0, 20);
    }
}

static void a_fetch_that_waits_for_the_bucket_fails_when_its_topic_is_purged(void **state)
{
    struct door_conn *c = door_connect(&d, 1);

    write_plain(40);
    move_to_bucket();
    sim_bucket_knobs(d.world)->latency_max_ns = 3600 * SIM_S;
    uint32_t id = door_send_fetch(c, &topic, &(struct door_fetch){.max_wait_ms = 3000, .min_bytes = 1});
    door_run(&d, 100);
    assert_int_equal(door_purge_topic(&d, "t"), 0);
    assert_int_equal(door_wait_fetch(c, id, 10000, NULL, NULL), ERR_UNKNOWN_TOPIC);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_two_partitions, close_cluster)

/* As in Kafka, their age for retention counts from their append, and none of them is the newest record. */
static void records_from_before_1970_are_kept_and_found_in_both_tiers(void **state)
{
    const int64_t moon_ms = -14182940000;

    for (int i = 0; i < 80; i++) {
        write_to(0, NULL, i == 0 ? RECORD_TIMESTAMP_NONE : moon_ms + 10 * i);
    }
    set_topic_config("t", "retention.ms", "86400000");
    for (int tiered = 0; tiered < 2; tiered++) {
        struct door_conn *c = door_connect(&d, door_leader(&d, &topic, 0));
        for (int i = 1; i <= 80; i++) {
            int64_t offset;
            assert_int_equal(door_list_offset(c, &topic, 0, moon_ms + 10 * i - 5, &offset), 0);
            assert_int_equal(offset, i < 80 ? i : -1);
        }
        door_disconnect(c);
        assert_int_equal(list_offset(TIME_NEWEST).offset, -1);
        if (!tiered) {
            move_to_bucket();
            door_run(&d, 120000);
        }
        assert_int_equal(list_offset(TIME_LOG_START).offset, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(committed_readers_see_the_same_from_every_offset),
        TEST(a_segment_omits_what_was_deleted_while_it_was_read),
        TEST(uploads_go_on_after_a_whole_segment_was_deleted_while_it_was_read),
        TEST(a_faulty_bucket_only_delays_readers),
        TEST(a_lost_or_damaged_segment_is_named_and_never_skipped),
        TEST(a_cold_partition_delays_no_other),
        TEST(read_ahead_hides_the_latency_across_segments),
        cmocka_unit_test_setup_teardown(many_cold_partitions_advance_through_a_small_cache,
                                        open_many_partitions_and_a_small_cache, close_cluster),
        cmocka_unit_test_setup_teardown(cold_partitions_with_oversized_batches_take_turns,
                                        open_many_partitions_and_a_small_cache, close_cluster),
        TEST(a_node_stops_or_crashes_while_readers_wait),
        TEST(offsets_are_found_by_time_in_both_tiers),
        TEST(a_share_group_gets_the_committed_records),
        TEST(readers_go_on_after_a_lost_abort_marker),
        TEST(lag_in_time_is_exact_or_estimated_without_the_bucket),
        TEST(aborted_records_in_the_bucket_are_no_lag),
        TEST(a_search_gets_small_windows_of_the_bucket),
        TEST(a_fetch_that_waits_for_the_bucket_fails_when_its_topic_is_purged),
        TEST(records_from_before_1970_are_kept_and_found_in_both_tiers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
