/* The rates of partitions, their heaviest keys, and the finding about skew. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "node/service/health/service_check.h"
#include "node/shard/keys/key_sketch.h"
#include "node/shard/partition/sustained.h"
#include "node/shard/partition/traffic.h"
#include "proto/native/key_text.h"
#include "proto/native/merge.h"
#include "proto/native/operate.pb-c.h"
#include "proto/record/record_builder.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/queue_calls.h"

#define PARTITIONS 6
#define BATCH_RECORDS 1000

static int setup_topic(void **state)
{
    setup(state);
    assert_int_equal(door_create_topic(&d, "orders", PARTITIONS, 3, &topic), 0);
    return 0;
}

/* Three records in four have @key; the others, or with NULL all, have a key of their own. */
static void write_keys(uint32_t partition, const char *key, uint32_t batches, uint8_t codec)
{
    static uint8_t memory[BATCH_RECORDS * 128];
    static unsigned serial;
    struct door_conn *c = door_connect(&d, door_leader(&d, &topic, partition));
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct codec_scratch scratch;

    stamp.codec = codec;
    codec_scratch_init(&scratch, 0);
    for (; batches > 0; batches--) {
        struct record_builder b;
        uint8_t *batch;
        size_t size;
        record_builder_init(&b, memory, sizeof memory);
        for (uint32_t i = 0; i < BATCH_RECORDS; i++) {
            static const uint8_t value[24];
            char own[16];
            const char *chosen = key != NULL && i % 4 != 0 ? key : own;
            snprintf(own, sizeof own, "%u", serial++);
            assert_int_equal(record_builder_append(&b, chosen, (int32_t)strlen(chosen), value, sizeof value, NULL, 0,
                                                   sim_world_wall_ms(d.world)),
                             0);
        }
        assert_int_equal(record_builder_finish(&b, &stamp, &scratch, &batch, &size), 0);
        assert_int_equal(door_wait_produce(c, door_send_produce(c, &topic, partition, batch, size, 10000), 60000, NULL),
                         0);
    }
    codec_scratch_close(&scratch);
    door_disconnect(c);
}

static Cairn__Native__DescribeTopicResponse *describe(unsigned node)
{
    Cairn__Native__DescribeTopicRequest m = CAIRN__NATIVE__DESCRIBE_TOPIC_REQUEST__INIT;

    m.name = TEXT("orders");
    return ask_node(node, CALL_DESCRIBE_TOPIC, &m, &cairn__native__describe_topic_response__descriptor);
}

/* The text of the finding; "": there is none. */
static const char *skew(void)
{
    static char text[2 * ERRMSG_SIZE];
    Cairn__Native__SurveyRequest m = CAIRN__NATIVE__SURVEY_REQUEST__INIT;
    Cairn__Native__SurveyResponse *r;

    m.whole = m.findings = true;
    r = ask_node(1, CALL_SURVEY, &m, &cairn__native__survey_response__descriptor);
    text[0] = '\0';
    for (size_t i = 0; i < r->n_findings; i++) {
        if (strcmp(r->findings[i]->code, "partition_skew") == 0) {
            assert_int_equal(r->findings[i]->severity, CHECK_NOTE); /* so that "cluster check" exits with 0 */
            snprintf(text, sizeof text, "%s", r->findings[i]->text);
        }
    }
    message_free(r);
    return text;
}

static void a_hot_key_in_compressed_batches_is_named_until_it_fades(void **state)
{
    write_keys(4, "paid", 20, CODEC_LZ4);
    write_keys(1, NULL, 1, CODEC_LZ4);
    for (unsigned node = 1; node <= d.n; node++) {
        Cairn__Native__DescribeTopicResponse *r = describe(node);
        const Cairn__Native__PartitionTraffic *hot = r->topic->partitions[4]->kept->traffic;
        assert_in_range(hot->share * 100, 85, 97);
        assert_int_equal(hot->n_keys, 1);
        assert_int_equal(hot->keys[0]->key.len, 4);
        assert_memory_equal(hot->keys[0]->key.data, "paid", 4);
        assert_in_range(hot->keys[0]->share * 100, 60, 90);
        assert_int_equal(r->topic->partitions[1]->kept->traffic->n_keys, 0);
        assert_int_equal(r->topic->partitions[0]->kept->traffic->bytes_in_per_s, 0);
        message_free(r);
    }
    assert_non_null(strstr(skew(), "partition 4 of its 6"));
    assert_non_null(strstr(skew(), "has one key"));
    door_run(&d, 120000);
    assert_string_equal(skew(), "");
}

static void idle_small_and_even_topics_are_no_finding(void **state)
{
    assert_string_equal(skew(), "");
    write_keys(0, "paid", 4, CODEC_NONE);
    assert_string_equal(skew(), "");
    write_keys(1, NULL, 12, CODEC_NONE); /* a burst, as from a sticky partitioner */
    assert_string_equal(skew(), "");
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        write_keys(i, "paid", i == 1 ? 0 : 8, CODEC_NONE);
    }
    assert_string_equal(skew(), "");
}

static void allow(enum acl_resource resource, enum acl_operation operation)
{
    Acl rule = CAIRN__NATIVE__ACL__INIT;

    rule.user = rule.host = TEXT("*");
    rule.name = TEXT(resource == ACL_CLUSTER ? ACL_CLUSTER_NAME : "orders");
    rule.resource = resource;
    rule.operation = operation;
    assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_ACLS, &rule.base, true)), 0);
}

static size_t keys_described(void)
{
    Cairn__Native__DescribeTopicResponse *r = describe(1);
    size_t n = r->topic->partitions[2]->kept->traffic->n_keys;

    message_free(r);
    return n;
}

static void only_readers_see_keys(void **state)
{
    write_keys(2, "secret", 10, CODEC_NONE);
    allow(ACL_TOPIC, ACL_DESCRIBE);
    allow(ACL_CLUSTER, ACL_DESCRIBE);
    set_config("authorization", "enforce");
    assert_int_equal(keys_described(), 0);
    assert_non_null(strstr(skew(), "has one key"));
    assert_null(strstr(skew(), "secret"));
    allow(ACL_TOPIC, ACL_READ);
    assert_int_equal(keys_described(), 1);
    assert_null(strstr(skew(), "secret")); /* findings go into reports, which others read */
}

static void a_new_leader_knows_the_incoming_rate(void **state)
{
    unsigned leader = door_leader(&d, &topic, 0);
    Cairn__Native__DescribeTopicResponse *before;
    Cairn__Native__DescribeTopicResponse *after;
    uint64_t rate;

    for (int i = 0; i < 20; i++) {
        write_records(&topic, 0, 100);
        door_run(&d, 1000);
    }
    before = describe(leader);
    rate = before->topic->partitions[0]->kept->traffic->bytes_in_per_s;
    assert_in_range(rate, 8000, 12000);
    door_kill(&d, leader);
    door_run(&d, 3000);
    after = describe(leader % d.n + 1);
    assert_in_range(after->topic->partitions[0]->kept->traffic->bytes_in_per_s, rate * 3 / 4, rate);
    message_free(before);
    message_free(after);
}

/* ---- without nodes ----------------------------------------------------------------------------------------------- */

static void a_steady_rate_is_right_from_the_start_and_fades(void **state)
{
    struct traffic t = {0};

    for (int64_t ms = 0; ms < 300000; ms += 100) {
        traffic_count(&t.in, ms, 1000, 1);
        if (ms >= 3000) {
            assert_in_range(traffic_rates(&t, ms + 100).bytes_in_per_s, 9800, 10200);
        }
    }
    assert_in_range(traffic_rates(&t, 360000).bytes_in_per_s, 3400, 3900);
    assert_int_equal(traffic_rates(&t, INT64_MAX / 2).bytes_in_per_s, 0);
}

/* Writes @bytes in each second, which two consumers read at once. Returns the time afterwards. */
static int64_t write_and_read(struct sustained *s, int64_t now_ms, int64_t minutes, uint64_t bytes)
{
    for (int64_t end_ms = now_ms + (minutes * 60000); now_ms < end_ms; now_ms += 1000) {
        sustained_write(s, now_ms, bytes);
        sustained_read(s, 10, 2 * bytes);
    }
    return now_ms;
}

static void assert_sustained(const struct sustained *s, int64_t now_ms, uint64_t bytes)
{
    assert_in_range(sustained_rates(*s, now_ms).bytes_in_per_s, bytes * 99 / 100, bytes * 101 / 100);
    assert_in_range(sustained_rates(*s, now_ms).bytes_out_per_s, bytes * 198 / 100, bytes * 202 / 100);
}

static void bursts_replays_and_elections_do_not_change_the_sustained_rates(void **state)
{
    struct sustained s = {0};
    int64_t now_ms = write_and_read(&s, 0, 1, 1000);

    assert_sustained(&s, now_ms, 1000);
    now_ms = write_and_read(&s, now_ms, 20, 1000);
    sustained_read(&s, 60000, 1U << 30);
    assert_sustained(&s, now_ms, 1000);
    assert_sustained(&s, now_ms + SUSTAINED_PERIOD_MS, 1000); /* the producer pauses */
    sustained_lead(&s);
    now_ms = write_and_read(&s, now_ms, 4, 50000);
    assert_sustained(&s, now_ms, 1000);
    now_ms = write_and_read(&s, now_ms, 6, 50000);
    assert_sustained(&s, now_ms, 50000);
    assert_sustained(&s, INT64_MAX / 2, 0);
}

static void a_new_replica_learns_the_sustained_rate_from_its_copy(void **state)
{
    struct sustained s = {.begin_ms = 3600000};

    assert_sustained(&s, write_and_read(&s, 0, 60, 1000), 1000);
}

static void the_sketch_finds_heavy_keys_among_many(void **state)
{
    struct key_sketch sketch = {0};
    struct heavy_key top[HEAVY_KEYS];

    for (uint32_t i = 0; i < 10000; i++) {
        uint32_t percent = i * 37 % 100;
        struct sampled_key key = {.hash = 100 + i, .size = percent >= 90 ? -1 : 0};
        if (percent < 40) {
            key.hash = percent < 10 ? 1 : 9; /* they compete for the same slots */
        }
        key_sketch_add(&sketch, i, &key, 100);
    }
    assert_int_equal(key_sketch_top(&sketch, 10000, top), 2);
    assert_int_equal(top[0].key.hash, 9);
    assert_in_range(top[0].share * 100, 28, 31);
    assert_in_range(top[1].share * 100, 8, 11);
    assert_int_equal(key_sketch_top(&sketch, 3600000, top), 0);
    assert_true(sizeof sketch <= 2560);
}

static void keys_are_printed_as_text(void **state)
{
    uint8_t bytes[56] = "Zo\xc3\xab\x1b[2J\"\xff\xe2\x80\xae";
    Cairn__Native__HeavyKey key = {.key = {14, bytes}, .key_size = 14};
    char text[KEY_TEXT_SIZE];

    assert_string_equal(key_text(&key, text), "\"Zo\xc3\xab\\x1b[2J\\x22\\xff\\xe2\\x80\\xae\\x00\"");
    key.key.len = key.key_size = sizeof bytes;
    assert_non_null(strstr(key_text(&key, text), "\\x00\"..."));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup_topic, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_hot_key_in_compressed_batches_is_named_until_it_fades),
        TEST(idle_small_and_even_topics_are_no_finding),
        TEST(only_readers_see_keys),
        TEST(a_new_leader_knows_the_incoming_rate),
        cmocka_unit_test(a_steady_rate_is_right_from_the_start_and_fades),
        cmocka_unit_test(bursts_replays_and_elections_do_not_change_the_sustained_rates),
        cmocka_unit_test(a_new_replica_learns_the_sustained_rate_from_its_copy),
        cmocka_unit_test(the_sketch_finds_heavy_keys_among_many),
        cmocka_unit_test(keys_are_printed_as_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
