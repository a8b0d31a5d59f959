/* The producer's promise, checked in the logs of a cluster with faults. An acknowledged record is in the log exactly
 * once, at the reported offset. No record is there twice. A record that was reported as failed is not there. Records
 * are in the order in which they were sent. */
#include <stdio.h>
#include <stdlib.h>

#include "proto/record/record_iter.h"
#include "tests/unit/client/check.h"
#include "tests/unit/client/world.h"

#define RECORDS_MAX 20000
#define PENDING (-1)

struct fate {
    int status; /* PENDING until the callback */
    int64_t offset;
    uint32_t partition;
    bool is_invalid;
};

struct load {
    struct producer_host host;
    struct world *w;
    struct producer *p;
    struct fate fates[RECORDS_MAX];
    size_t sent;
    size_t told;
    unsigned invalid_percent;               /* of the records that are sent */
    size_t counts[3];                       /* acknowledged, unknown, failed */
    size_t told_last[WORLD_PARTITIONS_MAX]; /* the last tag + 1 in a callback, to check their order */
};

static uint64_t load_now(struct producer_host *host)
{
    return container_of(host, struct load, host)->w->now_ns;
}

static void load_delivered(struct producer_host *host, struct batch *b)
{
    struct load *l = container_of(host, struct load, host);

    for (int32_t i = 0; i < b->builder.count; i++) {
        size_t tag = (size_t)(uintptr_t)b->tags[i];
        struct fate *f = &l->fates[tag];

        assert_int_equal(f->status, PENDING);
        assert_int_equal(f->partition, b->partition->partition);
        assert_true(tag + 1 > l->told_last[f->partition]);
        l->told_last[f->partition] = tag + 1;
        f->status = b->status;
        f->offset = b->base_offset < 0 ? -1 : b->base_offset + i;
        l->told++;
        l->counts[b->status == 0 ? 0 : b->status == ERR_UNKNOWN_OUTCOME ? 1 : 2]++;
    }
}

static struct load *load_new(struct world *w, const struct producer_config *config)
{
    struct load *l = calloc(1, sizeof *l);
    struct producer_config c = *config;

    l->w = w;
    l->host.now_ns = load_now;
    l->host.delivered = load_delivered;
    assert_int_equal(producer_new(&w->engine, &l->host, &c, &l->p), 0);
    return l;
}

static int load_send(struct load *l, uint32_t partition, bool *wake)
{
    char value[32];
    int n = snprintf(value, sizeof value, "%zu", l->sent);
    bool is_invalid = l->invalid_percent > 0 && rng_below(&l->w->rng, 100) < l->invalid_percent;
    struct accum_record r = {.topic = WORLD_TOPIC,
                             .partition = (int32_t)partition,
                             .key_length = -1,
                             .value = value,
                             .value_length = n,
                             .timestamp_ms = is_invalid ? WORLD_INVALID_TIMESTAMP : 1,
                             .tag = (void *)(uintptr_t)l->sent};
    int rv;

    assert_true(l->sent < RECORDS_MAX);
    rv = accum_append(&l->p->accum, &r, wake);
    if (rv == 0) {
        l->fates[l->sent] = (struct fate){.status = PENDING, .partition = partition, .is_invalid = is_invalid};
        l->sent++;
    }
    return rv;
}

static bool load_done(void *arg)
{
    struct load *l = arg;

    return l->told == l->sent;
}

/* Sends one record and waits for it, so that the topic's metadata is known. */
static void load_first(struct load *l)
{
    bool wake = false;

    for (int i = 0; i < 10000 && load_send(l, 0, &wake) != 0; i++) {
        (void)world_run(l->w, 1, NULL, NULL);
    }
    assert_int_equal(l->sent, 1);
}

/* Sends @count records to all partitions, while virtual time passes. */
static void load_run(struct load *l, size_t count, unsigned per_ms)
{
    size_t begin = l->sent;

    while (l->sent < begin + count) {
        for (unsigned i = 0; i < per_ms && l->sent < begin + count; i++) {
            bool wake = false;
            int rv = load_send(l, (uint32_t)rng_below(&l->w->rng, l->w->partition_count), &wake);
            if (rv == ERR_BUFFER_FULL) {
                break;
            }
            assert_int_equal(rv, 0);
        }
        (void)world_run(l->w, 1, NULL, NULL);
    }
}

/* The oracle. */
static void load_check(struct load *l)
{
    uint8_t *seen = calloc(RECORDS_MAX, 1);

    for (uint32_t i = 0; i < l->w->partition_count; i++) {
        struct world_partition *p = &l->w->partitions[i];
        long long last = -1;

        for (size_t b = 0; b < p->batch_count; b++) {
            struct record_iter it;
            struct record r;
            struct codec_scratch scratch;

            codec_scratch_init(&scratch, 0);
            assert_int_equal(record_iter_init(&it, p->batches[b].bytes, p->batches[b].size, &scratch), 0);
            while (record_iter_next(&it, &r)) {
                char value[32] = {0};
                long long tag;

                memcpy(value, r.value, (size_t)r.value_length);
                tag = atoll(value);
                assert_in_range(tag, 0, l->sent - 1);
                assert_int_equal(seen[tag]++, 0); /* no record is there twice */
                assert_int_equal(l->fates[tag].partition, i);
                assert_true(tag > last); /* in order */
                last = tag;
                if (l->fates[tag].status == 0 && l->fates[tag].offset >= 0) {
                    assert_int_equal(l->fates[tag].offset, r.offset);
                }
                assert_true(l->fates[tag].status == 0 || l->fates[tag].status == ERR_UNKNOWN_OUTCOME);
            }
            assert_int_equal(record_iter_error(&it), 0);
            codec_scratch_close(&scratch);
        }
    }
    for (size_t i = 0; i < l->sent; i++) {
        assert_int_not_equal(l->fates[i].status, PENDING);
        if (l->fates[i].status == 0) {
            assert_int_equal(seen[i], 1);
        }
    }
    free(seen);
}

static void load_free(struct load *l)
{
    producer_close(l->p);
    assert_int_equal(l->told, l->sent);
    free(l);
}

static void config_default(struct producer_config *c)
{
    producer_config_init(c);
    c->accum.batch_size_bytes = 400;
}

static void calm_cluster_acknowledges_everything_in_order(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;

    config_default(&config);
    world_init(&w, 4, 1);
    l = load_new(&w, &config);
    load_first(l);
    load_run(l, 5000, 50);
    assert_true(world_run(&w, 1000, load_done, l));
    assert_int_equal(l->counts[0], 5001);
    assert_int_equal(w.duplicates_seen, 0);
    assert_int_equal(w.init_requests, 1);
    load_check(l);
    load_free(l);
    world_close(&w);
}

static void partitions_of_one_leader_share_a_request(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;
    bool wake = false;

    config_default(&config);
    world_init(&w, 6, 2);
    l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    w.produce_requests = 0;
    w.produce_partitions = 0;
    for (uint32_t i = 0; i < 6; i++) {
        assert_int_equal(load_send(l, i, &wake), 0);
    }
    assert_true(world_run(&w, 1000, load_done, l));
    assert_int_equal(w.produce_partitions, 6);
    assert_true(w.produce_requests <= 4); /* three leaders; one connection may come up a turn later */
    load_check(l);
    load_free(l);
    world_close(&w);
}

static void a_refused_batch_fails_and_those_behind_it_do_not(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;

    config_default(&config);
    world_init(&w, 1, 3);
    l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    w.force_produce_error = ERR_READ_ONLY; /* which concerns all of its records */
    w.force_produce_count = 1;
    load_run(l, 1000, 200);
    assert_true(world_run(&w, 3000, load_done, l));
    assert_true(l->counts[2] > 0);
    assert_int_equal(l->counts[1], 0);
    assert_int_equal(l->counts[0] + l->counts[2], 1001);
    load_check(l);
    load_free(l);
    world_close(&w);
}

static void never_sent_batches_time_out_as_not_written(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;

    config_default(&config);
    config.accum.delivery_timeout_ms = 2000;
    world_init(&w, 1, 4);
    l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    for (uint32_t n = 1; n <= WORLD_NODES; n++) {
        world_set_down(&w, n, true);
    }
    (void)world_run(&w, 100, NULL, NULL);
    load_run(l, 20, 20);
    assert_true(world_run(&w, 5000, load_done, l));
    assert_int_equal(l->counts[2], 20);
    assert_int_equal(l->fates[5].status, ERR_TIMEOUT);
    load_check(l);
    load_free(l);
    world_close(&w);
}

static void silent_leader_gives_unknown_then_a_new_epoch_goes_on(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;

    config_default(&config);
    config.accum.delivery_timeout_ms = 2000;
    world_init(&w, 1, 5);
    l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    w.node_deaf[1] = true;
    load_run(l, 200, 100);
    assert_true(world_run(&w, 8000, load_done, l));
    assert_true(l->counts[1] > 0);
    assert_int_equal(l->counts[1] + l->counts[2], 200);
    w.node_deaf[1] = false;
    load_run(l, 200, 100);
    assert_true(world_run(&w, 8000, load_done, l));
    assert_int_equal(l->counts[0], 201);
    assert_int_equal(w.init_requests, 2);
    assert_int_equal(w.partitions[0].producers[0].epoch, 1);
    /* it keeps its producer id, because a new one would not fence the old batches */
    assert_int_equal(w.partitions[0].producer_count, 1);
    load_check(l);
    load_free(l);
    world_close(&w);
}

static void an_overloaded_partition_still_acknowledges_records(void **state)
{
    struct producer_config config;
    struct world w;

    config_default(&config);
    config.accum.delivery_timeout_ms = 2000;
    world_init(&w, 1, 5);
    struct load *l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    w.latency_ns = 200 * NS_PER_MS;
    for (unsigned tenth = 0; tenth < 300; tenth++) {
        load_run(l, 60, 60);
        (void)world_run(&w, 100, NULL, NULL);
    }
    assert_true(world_run(&w, 8000, load_done, l));
    assert_true(l->counts[0] > l->sent / 2);
    assert_int_equal(l->counts[1], 0);
    assert_true(l->counts[2] > 0);
    load_check(l);
    load_free(l);
    world_close(&w);
}

static void a_moved_leader_is_found_when_the_old_one_is_silent(void **state)
{
    struct producer_config config;

    config_default(&config);
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world w;
        struct load *l;
        uint64_t began;

        world_init(&w, 1, seed);
        l = load_new(&w, &config);
        load_first(l);
        assert_true(world_run(&w, 1000, load_done, l));
        w.node_deaf[1] = true;
        load_run(l, 100, 100);
        world_move_leader(&w, 0, 2);
        began = w.now_ns;
        assert_true(world_run(&w, 10000, load_done, l));
        assert_in_range(w.now_ns - began, 0, NS_PER_S); /* no question waits for its timeout at the silent node */
        assert_int_equal(l->counts[0], 101);
        load_check(l);
        load_free(l);
        world_close(&w);
    }
}

/* A node that hangs must not fill the window, which all nodes share. A node that is only slow does. */
static void only_batches_at_nodes_that_answer_fill_the_window(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;
    bool wake;

    config_default(&config);
    world_init(&w, 2, 1);
    world_move_leader(&w, 0, 1);
    world_move_leader(&w, 1, 2);
    l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    w.node_deaf[1] = true;
    assert_int_equal(load_send(l, 0, &wake), 0);
    (void)world_run(&w, 3 * CLIENT_TICK_MS, NULL, NULL);
    assert_int_equal(l->p->accum.topic_last->partitions[0]->on_wire, 1);
    assert_int_equal(l->p->at_answering_nodes, 0);
    w.latency_ns = CLIENT_TICK_MS * NS_PER_MS / 4;
    for (unsigned ms = 0; ms < 10 * CLIENT_TICK_MS && l->p->at_answering_nodes == 0; ms++) {
        assert_int_equal(load_send(l, 1, &wake), 0);
        (void)world_run(&w, 1, NULL, NULL);
    }
    assert_in_range(l->p->at_answering_nodes, 1, PRODUCER_IN_FLIGHT_MAX);
    load_free(l);
    world_close(&w);
}

/* The old leader is cut off from its peers. It answers, but it never learns who leads now. */
static void a_moved_leader_is_found_when_the_only_connected_node_knows_nothing(void **state)
{
    struct producer_config config;

    config_default(&config);
    for (uint32_t old = 1; old <= WORLD_NODES; old++) { /* one of them is the node that the client asks first */
        struct world w;
        struct load *l;

        world_init(&w, 1, 6);
        world_renew_topic(&w);
        world_move_leader(&w, 0, old);
        l = load_new(&w, &config);
        load_first(l);
        assert_true(world_run(&w, 1000, load_done, l));
        w.node_behind[old] = true;
        w.faults.no_hint = 1000;
        world_move_leader(&w, 0, old % WORLD_NODES + 1);
        load_run(l, 1, 1);
        assert_true(world_run(&w, 2000, load_done, l));
        assert_int_equal(l->counts[0], 2);
        load_free(l);
        world_close(&w);
    }
}

static void a_dead_leader_is_replaced_without_loss(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;

    config_default(&config);
    world_init(&w, 3, 7);
    l = load_new(&w, &config);
    load_first(l);
    load_run(l, 500, 20);
    world_set_down(&w, 1, true);
    (void)world_run(&w, 700, NULL, NULL);
    world_move_leader(&w, 0, 3);
    load_run(l, 500, 20);
    assert_true(world_run(&w, 3000, load_done, l));
    assert_int_equal(l->counts[0], 1001);
    load_check(l);
    load_free(l);
    world_close(&w);
}

static void a_leader_that_died_while_nothing_was_under_way_is_replaced(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;

    config_default(&config);
    world_init(&w, 1, 13);
    l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    world_set_down(&w, 1, true);
    (void)world_run(&w, 300, NULL, NULL); /* the metadata asked for now still names node 1 */
    load_run(l, 100, 100);
    (void)world_run(&w, 700, NULL, NULL);
    world_move_leader(&w, 0, 2);
    assert_true(world_run(&w, 400, load_done, l));
    assert_int_equal(l->counts[0], 101);
    load_check(l);
    load_free(l);
    world_close(&w);
}

static void full_buffer_refuses_and_recovers(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;
    bool wake = false;
    int rv = 0;

    config_default(&config);
    config.accum.buffer_max_bytes = 64 << 10;
    config.accum.batch_size_bytes = 8 << 10;
    world_init(&w, 2, 8);
    l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    while (rv == 0) {
        rv = load_send(l, 0, &wake);
    }
    assert_int_equal(rv, ERR_BUFFER_FULL);
    assert_true(l->p->accum.used_bytes <= config.accum.buffer_max_bytes);
    assert_true(world_run(&w, 3000, load_done, l));
    assert_int_equal(l->p->accum.used_bytes, 0);
    assert_int_equal(load_send(l, 0, &wake), 0);
    assert_true(world_run(&w, 3000, load_done, l));
    load_check(l);
    load_free(l);
    world_close(&w);
}

static void keys_choose_partitions_as_kafka_does(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;
    /* murmur2 of Kafka's own tests: "21" -> -973932308 */
    struct accum_record r = {.topic = WORLD_TOPIC, .partition = -1, .key = "21", .key_length = 2, .value_length = -1};
    bool wake = false;

    config_default(&config);
    world_init(&w, 7, 9);
    l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    l->fates[1] = (struct fate){.status = PENDING, .partition = ((uint32_t)-973932308 & 0x7fffffff) % 7};
    r.tag = (void *)(uintptr_t)1;
    assert_int_equal(accum_append(&l->p->accum, &r, &wake), 0);
    l->sent = 2;
    assert_true(world_run(&w, 1000, load_done, l)); /* load_delivered checks the partition */
    load_free(l);
    world_close(&w);
}

static void records_without_a_key_avoid_a_partition_that_is_stuck(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;
    struct accum_record r = {.topic = WORLD_TOPIC, .partition = -1, .key_length = -1, .value = "1", .value_length = 1};
    uint64_t acknowledged;
    bool wake = false;

    config_default(&config);
    config.accum.batch_size_bytes = 1 << 20; /* by size alone, it would stay with a partition for this many bytes */
    world_init(&w, 3, 12);
    l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    l->host.delivered = NULL;
    l->p->accum.topics->sticky = 1;
    w.node_deaf[w.partitions[1].leader] = true;
    for (int i = 0; i < 1000; i++) {
        assert_int_equal(accum_append(&l->p->accum, &r, &wake), 0);
        (void)world_run(&w, 1, NULL, NULL);
    }
    acknowledged = l->p->counts.records_acknowledged;
    assert_true(acknowledged > 500);
    assert_int_not_equal(l->p->accum.topics->sticky, 1);
    producer_close(l->p);
    free(l);
    world_close(&w);
}

/* Sends @count records without a key, @every_ms apart, and returns the least that a partition got of them. */
static int64_t send_without_key(struct load *l, int count, uint64_t every_ms, int per_time)
{
    struct accum_record r = {.topic = WORLD_TOPIC, .partition = -1, .key_length = -1, .value = "1", .value_length = 1};
    int64_t least = INT64_MAX;
    bool wake = false;

    for (int i = 0; i < count; i++) {
        assert_int_equal(accum_append(&l->p->accum, &r, &wake), 0);
        if (i % per_time == per_time - 1) {
            (void)world_run(l->w, every_ms, NULL, NULL);
        }
    }
    (void)world_run(l->w, 1000, NULL, NULL);
    assert_int_equal(l->p->counts.records_acknowledged, count + 1);
    for (uint32_t i = 0; i < l->w->partition_count; i++) {
        least = l->w->partitions[i].next_offset < least ? l->w->partitions[i].next_offset : least;
    }
    return least;
}

static void records_without_a_key_take_turns(void **state)
{
    static const uint64_t latencies_ms[] = {0, 1, 4, 20};

    for (size_t i = 0; i < sizeof latencies_ms / sizeof latencies_ms[0]; i++) {
        struct producer_config config;
        struct world w;
        struct load *l;
        uint64_t batches;

        producer_config_init(&config);
        world_init(&w, 6, 20 + i);
        l = load_new(&w, &config);
        load_first(l);
        assert_true(world_run(&w, 1000, load_done, l));
        l->host.delivered = NULL;
        w.latency_ns = latencies_ms[i] > 0 ? latencies_ms[i] * NS_PER_MS : w.latency_ns;
        assert_true(send_without_key(l, 1200, 3, 1) > 100); /* 200 each on average */
        batches = l->p->counts.batches_acknowledged;
        l->p->counts.records_acknowledged = 1;
        /* records are sent more often than answers arrive, so they share batches */
        (void)send_without_key(l, 20000, 1, 100);
        batches = l->p->counts.batches_acknowledged - batches;
        print_message("latency %d ms: 20000 records in %d batches\n", (int)latencies_ms[i], (int)batches);
        assert_true(batches <= 210);
        producer_close(l->p);
        free(l);
        world_close(&w);
    }
}

static void bad_records_are_refused_at_once(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;
    struct accum_record r = {.topic = WORLD_TOPIC, .partition = 9, .key_length = -1, .value_length = -1};
    char huge_name[CLIENT_TOPIC_NAME_MAX + 2];
    bool wake = false;

    config_default(&config);
    world_init(&w, 1, 10);
    l = load_new(&w, &config);
    load_first(l);
    assert_int_equal(accum_append(&l->p->accum, &r, &wake), ERR_INVALID);
    r.partition = 0;
    r.timestamp_ms = RECORD_TIMESTAMP_MIN - 1;
    assert_int_equal(accum_append(&l->p->accum, &r, &wake), ERR_INVALID);
    r.timestamp_ms = 0;
    r.value = "";
    r.value_length = 17 << 20;
    assert_int_equal(accum_append(&l->p->accum, &r, &wake), ERR_TOO_BIG);
    memset(huge_name, 'x', sizeof huge_name);
    huge_name[sizeof huge_name - 1] = '\0';
    r.topic = huge_name;
    r.value_length = 0;
    assert_int_equal(accum_append(&l->p->accum, &r, &wake), ERR_INVALID);
    assert_true(world_run(&w, 3000, load_done, l));
    load_free(l);
    world_close(&w);
}

static void close_ends_everything(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;

    config_default(&config);
    world_init(&w, 2, 11);
    l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    w.node_deaf[1] = true;
    load_run(l, 300, 300);
    load_free(l); /* also checks that every record got its callback */
    world_close(&w);
}

/* All faults together, with many seeds. If the delivery timeout is longer than all faults, no record may end with an
 * unknown outcome. */
static void storm(uint64_t seed, bool short_timeout, struct world_faults faults)
{
    struct producer_config config;
    struct world w;
    struct load *l;

    config_default(&config);
    config.accum.delivery_timeout_ms = short_timeout ? 700 : 120000;
    config.codec = seed % 2 == 0 ? CODEC_ZSTD : CODEC_NONE;
    config.accum.linger_ms = seed % 3;
    world_init(&w, 1 + (uint32_t)(seed % 4), seed);
    l = load_new(&w, &config);
    load_first(l);
    w.faults = faults;
    load_run(l, 800, 8);
    if (seed % 5 == 0) {
        world_set_down(&w, 1 + (uint32_t)(seed % 3), true);
    }
    load_run(l, 800, 8);
    if (seed % 7 == 0) {
        (seed % 2 == 0 ? w.node_deaf : w.node_mute)[1 + (seed + 1) % 3] = true;
        (void)world_run(&w, 1500, NULL, NULL);
    }
    load_run(l, 800, 8);
    w.faults = (struct world_faults){0};
    for (uint32_t n = 1; n <= WORLD_NODES; n++) {
        world_set_down(&w, n, false);
        w.node_deaf[n] = false;
        w.node_mute[n] = false;
    }
    load_run(l, 200, 20);
    assert_true(world_run(&w, 150000, load_done, l));
    (void)world_run(&w, 5000, NULL, NULL); /* late copies of requests can still arrive now */
    if (!short_timeout && faults.invalid == 0) {
        assert_int_equal(l->counts[0], l->sent);
    }
    assert_true(l->counts[0] > 0);
    load_check(l);
    load_free(l);
    world_close(&w);
}

static const struct world_faults everything = {.cut = 15,
                                               .unknown = 20,
                                               .late_apply = 10,
                                               .refuse = 20,
                                               .slow = 30,
                                               .ghost = 500,
                                               .move_leader = 15,
                                               .no_hint = 300,
                                               .fail_connect = 100};

/* How many seeds of each storm; more of them with CAIRN_TEST_STORMS=N. */
static uint64_t storms(void)
{
    const char *text = getenv("CAIRN_TEST_STORMS");

    return text != NULL ? strtoull(text, NULL, 10) : 60;
}

static void storms_lose_and_duplicate_nothing(void **state)
{
    for (uint64_t seed = 1; seed <= storms(); seed++) {
        storm(seed, false, everything);
    }
}

static void storms_with_short_timeouts_are_honest(void **state)
{
    for (uint64_t seed = 1; seed <= storms(); seed++) {
        storm(seed, true, everything);
    }
}

static void storms_with_refusals_are_honest(void **state)
{
    struct world_faults faults = everything;

    faults.invalid = 10;
    for (uint64_t seed = 1; seed <= storms(); seed++) {
        storm(seed, seed % 2 == 0, faults);
    }
}

/* The leader writes the batches but never answers. They must not be written again with new sequence numbers. */
static void a_mute_leader_makes_no_duplicates(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;

    config_default(&config);
    config.accum.delivery_timeout_ms = 1000;
    world_init(&w, 1, 14);
    l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    w.node_mute[1] = true;
    load_run(l, 200, 5);
    (void)world_run(&w, 900, NULL, NULL);
    w.node_mute[1] = false;
    load_run(l, 200, 5);
    assert_true(world_run(&w, 8000, load_done, l));
    assert_true(l->counts[1] > 0);
    load_check(l);
    load_free(l);
    world_close(&w);
}

/* The partition has lost the state of this producer, as after it expired. Still, no record may be lost or end with an
 * unknown outcome. */
static void a_forgetful_partition_gets_a_new_epoch(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;

    config_default(&config);
    world_init(&w, 1, 15);
    l = load_new(&w, &config);
    load_first(l);
    load_run(l, 100, 20);
    assert_true(world_run(&w, 1000, load_done, l));
    w.partitions[0].producer_count = 0;
    load_run(l, 300, 100);
    assert_true(world_run(&w, 3000, load_done, l));
    assert_int_equal(l->counts[0], 401);
    assert_int_equal(w.init_requests, 2);
    load_check(l);
    load_free(l);
    world_close(&w);
}

/* Nodes up to 0.8.0 give this answer to any batch with used sequence numbers. */
static void a_batch_that_is_wrongly_called_a_duplicate_is_written(void **state)
{
    struct producer_config config;
    struct world w;

    config_default(&config);
    world_init(&w, 1, 17);
    struct load *l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    w.force_produce_error = ERR_DUPLICATE_SEQUENCE;
    w.force_produce_count = 1;
    load_run(l, 100, 20);
    assert_true(world_run(&w, 3000, load_done, l));
    assert_int_equal(l->counts[0], 101);
    assert_int_equal(w.partitions[0].next_offset, 101);
    load_check(l);
    load_free(l);
    world_close(&w);
}

/* A batch ended with an unknown outcome, but those before it did not. It stays in the queue, and must not delay a new
 * epoch. */
static void an_unknown_batch_in_the_middle_does_not_keep_the_old_epoch(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;
    bool wake = false;

    config_default(&config);
    config.accum.batch_size_bytes = 1; /* the least: three records or so each */
    config.accum.linger_ms = 0;
    world_init(&w, 1, 16);
    l = load_new(&w, &config);
    load_first(l);
    assert_true(world_run(&w, 1000, load_done, l));
    w.partitions[0].producer_count = 0;
    w.force_produce_error = ERR_UNKNOWN_OUTCOME;
    w.force_produce_skip = 1;
    w.force_produce_count = 1;
    for (int i = 0; i < 8; i++) {
        assert_int_equal(load_send(l, 0, &wake), 0);
    }
    assert_true(world_run(&w, 3000, load_done, l));
    assert_int_equal(l->fates[1].status, 0);
    assert_true(l->counts[1] > 0);
    assert_int_equal(l->fates[8].status, 0);
    assert_int_equal(l->counts[2], 0);
    assert_int_equal(w.init_requests, 2);
    load_check(l);
    load_free(l);
    world_close(&w);
}

/* A slow node has written a batch, but says that the outcome is unknown. It acknowledges the batches behind it. No later
 * record comes that would wake the partition. */
static void an_unknown_batch_is_repeated_when_the_newest_is_acknowledged(void **state)
{
    struct producer_config config;
    struct world w;
    struct load *l;
    bool wake = false;

    config_default(&config);
    config.accum.batch_size_bytes = 1;
    config.accum.linger_ms = 0;
    world_init(&w, 1, 17);
    l = load_new(&w, &config);
    load_first(l);
    w.faults.unknown = 300;
    for (int burst = 0; burst < 100; burst++) {
        for (int i = 0; i < 8; i++) {
            assert_int_equal(load_send(l, 0, &wake), 0);
        }
        assert_true(world_run(&w, 10000, load_done, l));
    }
    assert_int_equal(l->counts[0], l->sent);
    load_check(l);
    load_free(l);
    world_close(&w);
}

static uint64_t time_stands(struct producer_host *host)
{
    return 0;
}

/* Takes what the sender may have now, and returns the number of records in it. */
static unsigned drain(struct accum *a)
{
    struct list out;
    unsigned records = 0;

    list_init(&out);
    (void)accum_drain(a, 0, &out);
    while (!list_empty(&out)) {
        struct batch *b = list_entry(list_pop_front(&out), struct batch, link);
        records += (unsigned)b->builder.count;
        accum_settle(a, b);
    }
    return records;
}

static void batches_grow_while_many_are_under_way(void **state)
{
    struct producer_host host = {.now_ns = time_stands};
    struct accum_record r = {.topic = "t", .key_length = -1, .value = "x", .value_length = 1};
    struct producer_config config;
    struct accum a;
    bool wake;

    producer_config_init(&config);
    config.accum.linger_ms = 0;
    accum_init(&a, &host, NULL, &config.accum, 1);
    assert_int_equal(accum_append(&a, &r, &wake), ERR_LEADER_NOT_READY);
    assert_int_equal(accum_topic_update(&a, a.topic_last, PRODUCER_WINDOW_BATCHES + 2, 0), 0);
    for (; r.partition < PRODUCER_WINDOW_BATCHES + 2; r.partition++) {
        assert_int_equal(accum_append(&a, &r, &wake), 0);
    }
    assert_int_equal(drain(&a), PRODUCER_WINDOW_BATCHES);
    r.partition = PRODUCER_WINDOW_BATCHES;
    assert_int_equal(accum_append(&a, &r, &wake), 0);
    assert_int_equal(drain(&a), 0);
    accum_give_room(&a, a.topic_last->partitions[0], 1);
    assert_int_equal(drain(&a), 2);
    accum_unstick(&a, PRODUCER_WINDOW_BATCHES); /* busy nodes must not get more with every tick */
    assert_int_equal(drain(&a), 0);
    accum_unstick(&a, 0); /* a node that does not answer holds back the others only until the next tick */
    assert_int_equal(drain(&a), 1);
    accum_close(&a);
}

/* With faults, the outcome of any record may be unknown, but no valid one is refused. */
static void invalid_records_fail_alone(void **state)
{
    static const unsigned percents[] = {1, 10, 50, 100};

    for (uint64_t seed = 0; seed < 64; seed++) {
        bool has_faults = (seed & 16) != 0;
        struct producer_config config;
        struct world w;

        producer_config_init(&config);
        config.codec = (seed & 8) != 0 ? CODEC_ZSTD : CODEC_NONE;
        world_init(&w, 2, seed);
        w.names_invalid = (seed & 4) != 0;
        struct load *l = load_new(&w, &config);
        load_first(l);
        if (has_faults) {
            w.faults = (struct world_faults){.cut = 5, .unknown = 10, .late_apply = 5, .refuse = 20, .move_leader = 5};
        }
        l->invalid_percent = percents[seed % 4];
        load_run(l, 600, 100);
        assert_true(world_run(&w, 200000, load_done, l));
        for (size_t i = 0; i < l->sent; i++) {
            if (!has_faults || l->fates[i].status != ERR_UNKNOWN_OUTCOME) {
                assert_int_equal(l->fates[i].status, l->fates[i].is_invalid ? ERR_INVALID_TIMESTAMP : 0);
            }
        }
        load_check(l);
        assert_int_equal(l->p->accum.used_bytes, 0);
        load_free(l);
        world_close(&w);
    }
}

static void batches_respect_the_limit_of_their_topic(void **state)
{
    for (int hides_limit = 0; hides_limit < 2; hides_limit++) {
        struct producer_config config;
        struct world w;

        producer_config_init(&config);
        world_init(&w, 1, 1);
        w.batch_max_bytes = 700;
        w.hides_limit = hides_limit;
        struct load *l = load_new(&w, &config);
        load_first(l);
        load_run(l, 3000, 1000);
        assert_true(world_run(&w, 10000, load_done, l));
        assert_int_equal(l->counts[0], l->sent);
        assert_int_equal(w.refused_batches > 0, hides_limit);
        load_check(l);
        load_free(l);
        world_close(&w);
    }
}

static void records_outlast_an_outage_of_almost_five_minutes(void **state)
{
    struct producer_config config;
    struct world w;

    producer_config_init(&config);
    world_init(&w, 3, 1);
    struct load *l = load_new(&w, &config);
    load_first(l);
    for (uint32_t node = 1; node <= WORLD_NODES; node++) {
        world_set_down(&w, node, true);
    }
    load_run(l, 100, 100);
    (void)world_run(&w, 295000, NULL, NULL);
    for (uint32_t node = 1; node <= WORLD_NODES; node++) {
        world_set_down(&w, node, false);
    }
    assert_true(world_run(&w, 5000, load_done, l));
    assert_int_equal(l->counts[0], l->sent);
    load_check(l);
    load_free(l);
    world_close(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(invalid_records_fail_alone),
        cmocka_unit_test(batches_respect_the_limit_of_their_topic),
        cmocka_unit_test(records_outlast_an_outage_of_almost_five_minutes),
        cmocka_unit_test(batches_grow_while_many_are_under_way),
        cmocka_unit_test(only_batches_at_nodes_that_answer_fill_the_window),
        cmocka_unit_test(calm_cluster_acknowledges_everything_in_order),
        cmocka_unit_test(partitions_of_one_leader_share_a_request),
        cmocka_unit_test(a_refused_batch_fails_and_those_behind_it_do_not),
        cmocka_unit_test(never_sent_batches_time_out_as_not_written),
        cmocka_unit_test(silent_leader_gives_unknown_then_a_new_epoch_goes_on),
        cmocka_unit_test(an_overloaded_partition_still_acknowledges_records),
        cmocka_unit_test(a_moved_leader_is_found_when_the_old_one_is_silent),
        cmocka_unit_test(a_moved_leader_is_found_when_the_only_connected_node_knows_nothing),
        cmocka_unit_test(a_dead_leader_is_replaced_without_loss),
        cmocka_unit_test(a_leader_that_died_while_nothing_was_under_way_is_replaced),
        cmocka_unit_test(full_buffer_refuses_and_recovers),
        cmocka_unit_test(keys_choose_partitions_as_kafka_does),
        cmocka_unit_test(records_without_a_key_avoid_a_partition_that_is_stuck),
        cmocka_unit_test(records_without_a_key_take_turns),
        cmocka_unit_test(bad_records_are_refused_at_once),
        cmocka_unit_test(close_ends_everything),
        cmocka_unit_test(storms_lose_and_duplicate_nothing),
        cmocka_unit_test(storms_with_short_timeouts_are_honest),
        cmocka_unit_test(storms_with_refusals_are_honest),
        cmocka_unit_test(a_mute_leader_makes_no_duplicates),
        cmocka_unit_test(a_forgetful_partition_gets_a_new_epoch),
        cmocka_unit_test(a_batch_that_is_wrongly_called_a_duplicate_is_written),
        cmocka_unit_test(an_unknown_batch_in_the_middle_does_not_keep_the_old_epoch),
        cmocka_unit_test(an_unknown_batch_is_repeated_when_the_newest_is_acknowledged),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
