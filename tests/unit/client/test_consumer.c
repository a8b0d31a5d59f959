/* The consumer's promise: it returns the records of a partition in order, each exactly once, even if the cluster has
 * faults. */
#include <stdio.h>
#include <stdlib.h>

#include "client/src/engine/queue.h"
#include "proto/native/calls.h"
#include "proto/native/native.pb-c.h"
#include "proto/record/record_iter.h"
#include "tests/unit/client/check.h"
#include "tests/unit/client/world.h"

struct reader {
    struct world *w;
    struct consumer *c;
    int64_t next[WORLD_PARTITIONS_MAX]; /* offset expected */
    size_t records;
    size_t errors;
    int error_last;
    struct codec_scratch scratch;
    size_t wanted;
};

static void reader_init(struct reader *r, struct world *w, const struct consumer_config *config)
{
    memset(r, 0, sizeof *r);
    r->w = w;
    codec_scratch_init(&r->scratch, 0);
    assert_int_equal(consumer_new(&w->engine, NULL, config, &r->c), 0);
}

static void reader_close(struct reader *r)
{
    consumer_close(r->c);
    codec_scratch_close(&r->scratch);
}

static void chunk_read(struct reader *r, struct chunk *chunk)
{
    uint32_t partition = chunk->partition->partition;
    size_t at = 0;

    while (at < chunk->size) {
        struct record_iter it;
        struct record record;

        assert_int_equal(record_iter_init(&it, chunk->bytes + at, chunk->size - at, &r->scratch), 0);
        while (record_iter_next(&it, &record)) {
            char expected[64];

            if (record.offset < chunk->begin) {
                continue;
            }
            assert_int_equal(record.offset, r->next[partition]);
            r->next[partition]++;
            snprintf(expected, sizeof expected, "value-%lld", (long long)record.offset);
            assert_int_equal(record.value_length, strlen(expected));
            assert_memory_equal(record.value, expected, strlen(expected));
            r->records++;
        }
        assert_int_equal(record_iter_error(&it), 0);
        at += it.batch.size;
    }
    assert_int_equal(chunk->end, r->next[partition]);
}

static bool reader_poll(void *arg)
{
    struct reader *r = arg;
    struct chunk *chunk;
    bool wake = false;

    while ((chunk = consumer_take(r->c, &wake)) != NULL) {
        if (chunk->status != 0) {
            r->errors++;
            r->error_last = chunk->status;
        } else {
            chunk_read(r, chunk);
        }
        chunk_free(chunk);
    }
    if (wake) {
        engine_turn(&r->w->engine, r->w->now_ns);
    }
    return r->wanted > 0 && r->records >= r->wanted;
}

static bool reader_failed(void *arg)
{
    struct reader *r = arg;

    (void)reader_poll(r);
    return r->errors > 0;
}

static void assign(struct reader *r, uint32_t partition, int64_t offset)
{
    bool wake = false;

    assert_int_equal(consumer_assign(r->c, WORLD_TOPIC, partition, offset, &wake), 0);
}

static void fill(struct world *w, uint32_t partition, int batches)
{
    for (int i = 0; i < batches; i++) {
        world_append(w, partition, 1 + (int32_t)rng_below(&w->rng, 20), i % 3 == 0 ? CODEC_ZSTD : CODEC_NONE);
    }
}

static size_t total(const struct world *w)
{
    size_t n = 0;

    for (uint32_t i = 0; i < w->partition_count; i++) {
        n += (size_t)w->partitions[i].next_offset;
    }
    return n;
}

static void all_records_arrive_in_order(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;

    consumer_config_init(&config);
    world_init(&w, 3, 1);
    for (uint32_t i = 0; i < 3; i++) {
        fill(&w, i, 200);
    }
    reader_init(&r, &w, &config);
    for (uint32_t i = 0; i < 3; i++) {
        assign(&r, i, CONSUMER_EARLIEST);
    }
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    fill(&w, 1, 10); /* a long poll is waiting */
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    assert_int_equal(r.errors, 0);
    assert_int_equal(consumer_find(r.c, WORLD_TOPIC, 1)->position, w.partitions[1].next_offset);
    assert_int_equal(consumer_find(r.c, WORLD_TOPIC, 1)->high_watermark, w.partitions[1].next_offset);
    reader_close(&r);
    world_close(&w);
}

static void starts_in_the_middle_of_a_batch(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;

    consumer_config_init(&config);
    world_init(&w, 1, 2);
    for (int i = 0; i < 10; i++) {
        world_append(&w, 0, 10, CODEC_NONE);
    }
    reader_init(&r, &w, &config);
    assign(&r, 0, 37);
    r.next[0] = 37;
    r.wanted = 63;
    assert_true(world_run(&w, 5000, reader_poll, &r));
    assert_int_equal(r.records, 63);
    reader_close(&r);
    world_close(&w);
}

static void latest_gives_only_what_comes_after(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;

    consumer_config_init(&config);
    world_init(&w, 1, 3);
    fill(&w, 0, 10);
    reader_init(&r, &w, &config);
    assign(&r, 0, CONSUMER_LATEST);
    (void)world_run(&w, 500, reader_poll, &r);
    assert_int_equal(r.records, 0);
    r.next[0] = w.partitions[0].next_offset;
    world_append(&w, 0, 7, CODEC_ZSTD);
    r.wanted = 7;
    assert_true(world_run(&w, 5000, reader_poll, &r));
    reader_close(&r);
    world_close(&w);
}

static void out_of_range_is_told_and_seek_goes_on(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;
    bool wake = false;

    consumer_config_init(&config);
    world_init(&w, 1, 4);
    fill(&w, 0, 10);
    reader_init(&r, &w, &config);
    assign(&r, 0, 100000);
    assert_true(world_run(&w, 5000, reader_failed, &r));
    assert_int_equal(r.error_last, ERR_OFFSET_OUT_OF_RANGE);
    (void)world_run(&w, 1000, reader_poll, &r);
    assert_int_equal(r.errors, 1); /* once */
    consumer_seek(r.c, consumer_find(r.c, WORLD_TOPIC, 0), 0, &wake);
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    reader_close(&r);
    world_close(&w);
}

static void out_of_range_follows_the_policy(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;

    consumer_config_init(&config);
    config.on_out_of_range = POLICY_EARLIEST;
    world_init(&w, 1, 5);
    fill(&w, 0, 10);
    reader_init(&r, &w, &config);
    assign(&r, 0, 100000);
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    assert_int_equal(r.errors, 0);
    reader_close(&r);
    world_close(&w);
}

static void pause_holds_and_resume_continues(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;
    struct consumer_partition *p;
    size_t before;
    bool wake = false;

    consumer_config_init(&config);
    world_init(&w, 1, 6);
    fill(&w, 0, 10);
    reader_init(&r, &w, &config);
    assign(&r, 0, 0);
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    p = consumer_find(r.c, WORLD_TOPIC, 0);
    consumer_pause(r.c, p, true, &wake);
    before = r.records;
    fill(&w, 0, 10);
    (void)world_run(&w, 2000, NULL, NULL);
    (void)reader_poll(&r);
    assert_int_equal(r.records, before);
    consumer_pause(r.c, p, false, &wake);
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    reader_close(&r);
    world_close(&w);
}

static void prefetch_is_bounded(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;
    struct consumer_partition *p;

    consumer_config_init(&config);
    config.fetch_max_bytes = 1024;
    config.prefetch_max_bytes = 4096;
    world_init(&w, 1, 7);
    fill(&w, 0, 500);
    reader_init(&r, &w, &config);
    assign(&r, 0, 0);
    (void)world_run(&w, 2000, NULL, NULL); /* nobody polls */
    p = consumer_find(r.c, WORLD_TOPIC, 0);
    assert_in_range(p->buffered_bytes, 1, 4096 + 1024);
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    reader_close(&r);
    world_close(&w);
}

static void prefetch_is_bounded_for_all_partitions(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;
    uint64_t bytes = 0;
    bool wake = false;

    consumer_config_init(&config);
    config.fetch_max_bytes = 1024;
    config.prefetch_total_bytes = 4096;
    world_init(&w, WORLD_PARTITIONS_MAX, 7);
    reader_init(&r, &w, &config);
    for (uint32_t i = 0; i < WORLD_PARTITIONS_MAX; i++) { /* nobody polls, and partition 0 takes all the room */
        fill(&w, i, 100);
        assign(&r, i, 0);
        (void)world_run(&w, 1000, NULL, NULL);
        assert_true(consumer_find(r.c, WORLD_TOPIC, i)->high_watermark > 0);
        bytes += consumer_find(r.c, WORLD_TOPIC, i)->buffered_bytes;
    }
    assert_in_range(bytes, 4096, 4096 + WORLD_PARTITIONS_MAX * 1024);
    struct consumer_partition *first = consumer_find(r.c, WORLD_TOPIC, 0);
    consumer_pause(r.c, first, true, &wake);
    r.wanted = total(&w) - (size_t)first->high_watermark;
    assert_true(world_run(&w, 5000, reader_poll, &r));
    reader_close(&r);
    world_close(&w);
}

/* The answer takes longer to arrive than the request timeout. If the client asked again, the next answer would take as
 * long, and so on. */
static void a_slow_way_needs_no_second_answer(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;

    consumer_config_init(&config);
    world_init(&w, 2, 8);
    fill(&w, 0, 500);
    fill(&w, 1, 500);
    world_move_leader(&w, 0, 1);
    world_move_leader(&w, 1, 1);
    w.piece_bytes = 1000;
    w.piece_ns = 500 * NS_PER_MS;
    reader_init(&r, &w, &config);
    assign(&r, 0, 0);
    assign(&r, 1, 0);
    r.wanted = total(&w);
    assert_true(world_run(&w, 600 * 1000, reader_poll, &r));
    assert_true(w.now_ns > 8 * w.engine.config.request_timeout_ms * NS_PER_MS);
    assert_in_range(w.fetch_requests, 1, 2);
    assert_int_equal(r.errors, 0);
    reader_close(&r);
    world_close(&w);
}

/* But if no more bytes of an answer arrive, it times out like one that has not begun. */
static void an_answer_that_stops_in_the_middle_is_asked_for_again(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;

    consumer_config_init(&config);
    world_init(&w, 1, 9);
    fill(&w, 0, 500);
    world_move_leader(&w, 0, 1);
    w.piece_bytes = 1000;
    w.piece_ns = 100 * NS_PER_MS;
    reader_init(&r, &w, &config);
    assign(&r, 0, 0);
    (void)world_run(&w, 2000, NULL, NULL);
    assert_int_equal(w.fetch_requests, 1);
    w.node_deaf[1] = true;
    (void)world_run(&w, w.engine.config.request_timeout_ms + config.fetch_max_wait_ms + 1000, NULL, NULL);
    w.node_deaf[1] = false;
    w.piece_bytes = 0;
    r.wanted = total(&w);
    assert_true(world_run(&w, 3000, reader_poll, &r));
    reader_close(&r);
    world_close(&w);
}

static void unknown_topic_is_told_after_some_patience(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;

    consumer_config_init(&config);
    world_init(&w, 1, 8);
    w.topic_missing = true;
    fill(&w, 0, 5);
    reader_init(&r, &w, &config);
    assign(&r, 0, 0);
    assert_true(world_run(&w, 10000, reader_failed, &r));
    assert_int_equal(r.error_last, ERR_UNKNOWN_TOPIC);
    w.topic_missing = false; /* created after all */
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    reader_close(&r);
    world_close(&w);
}

/* Found by the simulator. The client connected while the cluster was forming, and took an id of zeros for the cluster's
 * id. After that it refused every node. */
static void a_node_that_is_not_yet_of_a_cluster_is_no_other_cluster(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;

    consumer_config_init(&config);
    world_init(&w, WORLD_NODES, 8);
    w.node_unformed[1] = true;
    reader_init(&r, &w, &config);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        fill(&w, i, 10);
        world_move_leader(&w, i, i + 1);
        assign(&r, i, CONSUMER_EARLIEST);
    }
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    reader_close(&r);
    world_close(&w);
}

/* Found by the simulator: the consumer continued in the middle of the new topic. */
static void another_topic_by_the_name_is_read_from_its_beginning(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;

    consumer_config_init(&config);
    config.on_out_of_range = POLICY_LATEST;
    world_init(&w, 1, 9);
    fill(&w, 0, 10);
    reader_init(&r, &w, &config);
    assign(&r, 0, 0);
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    world_renew_topic(&w);
    fill(&w, 0, 30);
    r.next[0] = 0;
    r.wanted += total(&w);
    assert_true(world_run(&w, 20000, reader_poll, &r));
    assert_int_equal(r.errors, 0);
    reader_close(&r);
    world_close(&w);
}

static void a_node_that_is_behind_does_not_bring_the_old_topic_back(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;

    consumer_config_init(&config);
    config.on_out_of_range = POLICY_EARLIEST;
    world_init(&w, 1, 11);
    world_renew_topic(&w);
    fill(&w, 0, 10);
    reader_init(&r, &w, &config);
    assign(&r, 0, 0);
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    w.node_behind[1] = w.node_behind[2] = w.node_behind[3] = true;
    r.wanted = 0;
    for (int i = 0; i < 5; i++) {
        meta_refresh(&w.engine);
        (void)world_run(&w, 300, reader_poll, &r);
    }
    w.node_behind[1] = w.node_behind[2] = w.node_behind[3] = false;
    fill(&w, 0, 10);
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r)); /* nothing is read twice */
    assert_int_equal(r.errors, 0);
    reader_close(&r);
    world_close(&w);
}

static void another_topic_by_the_name_is_told_without_a_policy(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;
    bool wake = false;

    consumer_config_init(&config);
    world_init(&w, 1, 10);
    fill(&w, 0, 10);
    reader_init(&r, &w, &config);
    assign(&r, 0, 0);
    r.wanted = total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    world_renew_topic(&w);
    fill(&w, 0, 30);
    assert_true(world_run(&w, 20000, reader_failed, &r));
    assert_int_equal(r.error_last, ERR_OFFSET_OUT_OF_RANGE);
    consumer_seek(r.c, consumer_find(r.c, WORLD_TOPIC, 0), CONSUMER_EARLIEST, &wake);
    r.next[0] = 0;
    r.wanted = r.records + total(&w);
    assert_true(world_run(&w, 5000, reader_poll, &r));
    assert_int_equal(r.errors, 1);
    reader_close(&r);
    world_close(&w);
}

static void unassign_and_close_while_a_fetch_is_under_way(void **state)
{
    struct consumer_config config;
    struct reader r;
    struct world w;
    bool wake = false;

    consumer_config_init(&config);
    world_init(&w, 2, 9);
    fill(&w, 0, 5);
    fill(&w, 1, 5);
    reader_init(&r, &w, &config);
    assign(&r, 0, 0);
    assign(&r, 1, 0);
    r.wanted = 1;
    assert_true(world_run(&w, 5000, reader_poll, &r));
    consumer_unassign(r.c, consumer_find(r.c, WORLD_TOPIC, 0), &wake);
    (void)world_run(&w, 1, NULL, NULL);
    assert_null(consumer_find(r.c, WORLD_TOPIC, 0));
    reader_close(&r);
    world_close(&w);
}

/* ---- follower fetching ---- */

/* One partition, which node 1 leads, and a consumer in the rack of node 2 that would skip to the end on a reset. */
static void follower_begin(struct reader *r, struct world *w)
{
    struct consumer_config config;

    consumer_config_init(&config);
    config.on_out_of_range = POLICY_LATEST;
    world_init(w, 1, 7);
    w->follower_fetch = true;
    strcpy(w->engine.rack, "rack-2");
    reader_init(r, w, &config);
    assign(r, 0, 0);
}

/* Appends records, and returns the one node from which they all arrive within @limit_ms. */
static uint32_t more_records_come_from(struct reader *r, uint64_t limit_ms)
{
    uint64_t *bytes = r->w->fetched_bytes;

    memset(r->w->fetched_bytes, 0, sizeof r->w->fetched_bytes);
    fill(r->w, 0, 10);
    r->wanted = total(r->w);
    assert_true(world_run(r->w, limit_ms, reader_poll, r));
    r->wanted = 0;
    assert_int_equal(r->errors, 0);
    assert_int_equal((bytes[1] > 0) + (bytes[2] > 0) + (bytes[3] > 0), 1);
    return (bytes[1] > 0) + 2 * (bytes[2] > 0) + 3 * (bytes[3] > 0);
}

static void follower_end(struct reader *r)
{
    reader_close(r);
    world_close(r->w);
}

static void a_consumer_stays_with_its_follower_when_the_leader_changes(void **state)
{
    struct reader r;
    struct world w;

    follower_begin(&r, &w);
    assert_int_equal(more_records_come_from(&r, 200), 2);
    world_move_leader(&w, 0, 3);
    assert_int_equal(more_records_come_from(&r, 200), 2);
    assert_int_equal(w.redirects, 1);
    w.fetch_wait_ms = 500;
    (void)world_run(&w, CONSUMER_FOLLOWER_MAX_AGE_MS + 2000, reader_poll, &r);
    assert_int_equal(w.redirects, 2); /* it has let the leader choose again */
    assert_int_equal(more_records_come_from(&r, 1000), 2);
    follower_end(&r);
}

static void older_nodes_ignore_the_rack(void **state)
{
    struct reader r;
    struct world w;

    follower_begin(&r, &w);
    w.follower_fetch = false;
    assert_int_equal(more_records_come_from(&r, 200), 1);
    follower_end(&r);
}

static void no_error_of_a_follower_reaches_the_program(void **state)
{
    static const int errors[] = {ERR_NOT_LEADER, ERR_OFFSET_OUT_OF_RANGE, ERR_UNKNOWN_TOPIC, ERR_CORRUPT, ERR_BUSY};

    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        struct reader r;
        struct world w;

        follower_begin(&r, &w);
        assert_int_equal(more_records_come_from(&r, 200), 2);
        w.follower_error = errors[i];
        assert_int_equal(more_records_come_from(&r, 500), 1);
        w.follower_error = 0;
        (void)world_run(&w, 6000, reader_poll, &r);
        assert_int_equal(more_records_come_from(&r, 200), 2);
        follower_end(&r);
    }
}

static void a_dead_follower_is_left_at_once(void **state)
{
    struct reader r;
    struct world w;

    follower_begin(&r, &w);
    assert_int_equal(more_records_come_from(&r, 200), 2);
    world_set_down(&w, 2, true);
    assert_int_equal(more_records_come_from(&r, 500), 1);
    (void)world_run(&w, 20000, reader_poll, &r); /* the leader names it again and again */
    assert_int_equal(more_records_come_from(&r, 500), 1);
    world_set_down(&w, 2, false);
    (void)world_run(&w, 12000, reader_poll, &r);
    assert_int_equal(more_records_come_from(&r, 500), 2);
    follower_end(&r);
}

static void a_silent_follower_is_left_long_before_the_request_timeout(void **state)
{
    struct reader r;
    struct world w;

    follower_begin(&r, &w);
    w.engine.config.request_timeout_ms = 60000;
    assert_int_equal(more_records_come_from(&r, 200), 2);
    w.node_deaf[2] = true;
    assert_int_equal(more_records_come_from(&r, 5000), 1);
    follower_end(&r);
}

static void a_follower_that_is_behind_does_not_lower_the_known_end(void **state)
{
    struct reader r;
    struct world w;

    follower_begin(&r, &w);
    fill(&w, 0, 50);
    w.follower_lag = 100;
    (void)world_run(&w, 1000, reader_poll, &r);
    assert_in_range(r.records, 1, total(&w) - 1);
    assert_int_equal(consumer_find(r.c, WORLD_TOPIC, 0)->high_watermark, total(&w));
    w.follower_lag = 0;
    assert_int_equal(more_records_come_from(&r, 200), 2);
    follower_end(&r);
}

static void only_the_leader_says_that_an_offset_is_out_of_range(void **state)
{
    struct reader r;
    struct world w;

    follower_begin(&r, &w);
    r.c->config.on_out_of_range = POLICY_ERROR;
    assert_int_equal(more_records_come_from(&r, 200), 2);
    fill(&w, 0, 10);
    w.partitions[0].log_start = w.partitions[0].next_offset;
    assert_true(world_run(&w, 500, reader_failed, &r));
    assert_int_equal(r.error_last, ERR_OFFSET_OUT_OF_RANGE);
    follower_end(&r);
}

/* ---- storms ---- */

static void storm(uint64_t seed, const char *rack)
{
    struct consumer_config config;
    struct reader r;
    struct world w;

    consumer_config_init(&config);
    config.fetch_max_bytes = 2048;
    config.prefetch_max_bytes = 16384;
    world_init(&w, 1 + (uint32_t)(seed % 4), seed);
    w.faults = (struct world_faults){
        .cut = 30, .refuse = 30, .slow = 30, .move_leader = 40, .fail_connect = 100, .early = 300};
    w.follower_fetch = true;
    strcpy(w.engine.rack, rack);
    reader_init(&r, &w, &config);
    for (uint32_t i = 0; i < w.partition_count; i++) {
        assign(&r, i, 0);
    }
    for (int round = 0; round < 20; round++) {
        for (uint32_t i = 0; i < w.partition_count; i++) {
            fill(&w, i, 20);
        }
        world_set_down(&w, 1 + (uint32_t)(rng_next(&w.rng) % 3), round % 4 == 0);
        (void)world_run(&w, 100, reader_poll, &r);
        if (round % 3 == 0) { /* seek to any earlier offset while a fetch is under way */
            uint32_t partition = (uint32_t)rng_below(&w.rng, w.partition_count);
            int64_t to = (int64_t)rng_below(&w.rng, (uint64_t)r.next[partition] + 1);
            bool wake = false;

            r.records -= (size_t)(r.next[partition] - to);
            r.next[partition] = to;
            consumer_seek(r.c, consumer_find(r.c, WORLD_TOPIC, partition), to, &wake);
        }
        for (uint32_t n = 1; n <= WORLD_NODES; n++) {
            world_set_down(&w, n, false);
        }
    }
    w.faults = (struct world_faults){0};
    r.wanted = total(&w);
    assert_true(world_run(&w, 30000, reader_poll, &r));
    assert_int_equal(r.records, total(&w));
    assert_int_equal(r.errors, 0);
    reader_close(&r);
    world_close(&w);
}

static void storms_leave_nothing_out(void **state)
{
    for (uint64_t seed = 1; seed <= 60; seed++) {
        storm(seed, "");
        storm(seed, "rack-2");
    }
}

/* Node 1 coordinates all groups, and knows no members. */
static bool serve_without_members(struct world *w, struct world_link *link, const struct frame *f)
{
    Cairn__Native__FindCoordinatorResponse m = CAIRN__NATIVE__FIND_COORDINATOR_RESPONSE__INIT;
    Cairn__Native__CoordinatorInfo info = CAIRN__NATIVE__COORDINATOR_INFO__INIT;
    Cairn__Native__Failure failure = CAIRN__NATIVE__FAILURE__INIT;

    info.node = 1;
    info.address = w->addresses[1];
    m.n_coordinators = 1;
    m.coordinators = (Cairn__Native__CoordinatorInfo *[]){&info};
    if (f->header.call == CALL_FIND_COORDINATOR) {
        world_answer(w, link, &f->header, &m.base);
    } else {
        world_fail(w, link, &f->header, ERR_UNKNOWN_MEMBER, &failure.base);
    }
    return true;
}

static void single_threaded(struct consumer_host *host)
{
}

static bool has_left(void *queue)
{
    return ((struct engine_queue *)queue)->closed;
}

static void leaving_a_share_group_that_has_forgotten_the_member_is_no_error(void **state)
{
    struct engine_queue q;
    struct world w;

    world_init(&w, 1, 9);
    w.serve_more = serve_without_members;
    engine_queue_init(&q, &(struct consumer_host){single_threaded, single_threaded, single_threaded});
    q.group = (char[]){"g"};
    engine_queue_start(&w.engine, &q);
    engine_queue_leave(&q);
    assert_true(world_run(&w, 1000, has_left, &q));
    assert_int_equal(q.trouble.code, 0);
    engine_queue_stop(&w.engine, &q);
    world_close(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_records_arrive_in_order),
        cmocka_unit_test(starts_in_the_middle_of_a_batch),
        cmocka_unit_test(latest_gives_only_what_comes_after),
        cmocka_unit_test(out_of_range_is_told_and_seek_goes_on),
        cmocka_unit_test(out_of_range_follows_the_policy),
        cmocka_unit_test(pause_holds_and_resume_continues),
        cmocka_unit_test(prefetch_is_bounded),
        cmocka_unit_test(prefetch_is_bounded_for_all_partitions),
        cmocka_unit_test(a_slow_way_needs_no_second_answer),
        cmocka_unit_test(an_answer_that_stops_in_the_middle_is_asked_for_again),
        cmocka_unit_test(unknown_topic_is_told_after_some_patience),
        cmocka_unit_test(a_node_that_is_not_yet_of_a_cluster_is_no_other_cluster),
        cmocka_unit_test(another_topic_by_the_name_is_read_from_its_beginning),
        cmocka_unit_test(a_node_that_is_behind_does_not_bring_the_old_topic_back),
        cmocka_unit_test(another_topic_by_the_name_is_told_without_a_policy),
        cmocka_unit_test(unassign_and_close_while_a_fetch_is_under_way),
        cmocka_unit_test(a_consumer_stays_with_its_follower_when_the_leader_changes),
        cmocka_unit_test(older_nodes_ignore_the_rack),
        cmocka_unit_test(no_error_of_a_follower_reaches_the_program),
        cmocka_unit_test(a_dead_follower_is_left_at_once),
        cmocka_unit_test(a_silent_follower_is_left_long_before_the_request_timeout),
        cmocka_unit_test(a_follower_that_is_behind_does_not_lower_the_known_end),
        cmocka_unit_test(only_the_leader_says_that_an_offset_is_out_of_range),
        cmocka_unit_test(storms_leave_nothing_out),
        cmocka_unit_test(leaving_a_share_group_that_has_forgotten_the_member_is_no_error),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
