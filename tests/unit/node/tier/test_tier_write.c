/* The write side of tiered storage, on whole nodes in the simulated world. cairn-sim --tier checks the objects. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/tier/tier.h"
#include "proto/kafka/messages/delete_records.h"
#include "proto/native/merge.h"
#include "tests/sim/world/bucket.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/queue_calls.h"
#include "tests/unit/proto/base/check.h"

#define URL "s3://b/p"
#define LIMIT_MS 300000
#define BATCH_BYTES 10000
#define LARGE_BYTES 500000
#define SMALL_LOG_BYTES (48 << 20)
#define SETTINGS_MAX 8
#define ALTER(...) alter("t", (const char *const[]){__VA_ARGS__, NULL})

static char text[ERRMSG_SIZE]; /* of the last refusal */

/* ---- helpers ----------------------------------------------------------------------------------------------------- */

static void open_cluster(unsigned nodes, uint32_t partitions, uint32_t replication)
{
    d.shards = 1;
    door_open(&d, nodes);
    assert_int_equal(door_create_topic(&d, "t", partitions, replication, &topic), 0);
    admin = door_connect_admin(&d, 1);
}

static void open_with_bucket(unsigned nodes, uint32_t partitions, uint32_t replication)
{
    open_cluster(nodes, partitions, replication);
    set_config("bucket.url", URL);
}

static int defaults(void **state)
{
    door_defaults(&d);
    d.snapshots = (struct group_snapshot_limits){.min_bytes = 16384, .state_percent = 10};
    return 0;
}

/* @words: keys and values in turn, then NULL. */
static int alter(const char *name, const char *const *words)
{
    Cairn__Native__AlterTopicRequest m = CAIRN__NATIVE__ALTER_TOPIC_REQUEST__INIT;
    Cairn__Native__KeyValue configs[SETTINGS_MAX];
    Cairn__Native__KeyValue *pointers[SETTINGS_MAX];

    for (size_t i = 0; words[2 * i] != NULL; i++) {
        cairn__native__key_value__init(&configs[i]);
        configs[i].key = TEXT(words[2 * i]);
        configs[i].value = TEXT(words[2 * i + 1]);
        pointers[m.n_configs++] = &configs[i];
    }
    m.name = TEXT(name);
    m.confirmed = true;
    m.configs = pointers;
    int error = access_call(admin, CALL_ALTER_TOPIC, &m.base);
    door_run(&d, 500);
    return error;
}

static const struct metadata_topic *topic_named(const char *name)
{
    unsigned i = 0;

    while (d.nodes[i].node == NULL) {
        i++;
    }
    return metadata_fsm_topic_named(cluster_metadata(node_cluster(d.nodes[i].node)), name);
}

static struct shard *shard_of(unsigned id)
{
    return shards_at(cluster_shards(node_cluster(d.nodes[id - 1].node)), 0);
}

/* NULL: the node has no such replica. */
static struct partition *replica(unsigned id, uint32_t partition)
{
    return partition_find(shard_of(id), topic_named("t")->partitions[partition].group);
}

static struct partition *leader(uint32_t partition)
{
    return replica(door_leader(&d, &topic, partition), partition);
}

static struct tier_status status_of(uint32_t partition)
{
    struct tier_status status;

    tier_status(leader(partition), &status);
    return status;
}

static size_t segments(void)
{
    return partition_fsm_tier(leader(0)->fsm)->n;
}

/* One batch with one record. Returns the error. */
static int try_write(const struct uuid *id, uint32_t partition, size_t size)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, id, partition));
    uint8_t *batch = malloc(size + 200);

    assert_non_null(batch);
    size = door_batch(batch, size + 200, -1, -1, -1, size, sim_world_wall_ms(d.world));
    struct door_answer *a = door_wait(c, door_send_produce(c, id, partition, batch, size, 10000), LIMIT_MS);
    assert_non_null(a);
    Cairn__Native__ProduceResponse *r =
        cairn__native__produce_response__unpack(NULL, a->header.message_length, a->message);
    assert_non_null(r);
    int error = (int)r->partitions[0]->error;
    snprintf(text, sizeof text, "%s", r->partitions[0]->error_text);
    message_free(r);
    door_answer_free(a);
    door_disconnect(c);
    free(batch);
    return error;
}

static void write_batches(unsigned n, size_t size)
{
    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(try_write(&topic, 0, size), 0);
    }
}

/* As a producer does: it repeats what is refused for lack of space. */
static void write_patiently(uint32_t partition)
{
    for (unsigned ms = 0; try_write(&topic, partition, LARGE_BYTES) != 0; ms += 100) {
        assert_true(ms < LIMIT_MS);
        assert_non_null(strstr(text, "nearly full"));
        door_run(&d, 100);
    }
}

#define AWAIT(condition)                                                                                               \
    for (unsigned waited_ms = 0; !(condition); waited_ms += 250) {                                                     \
        assert_true(waited_ms < LIMIT_MS);                                                                             \
        door_run(&d, 250);                                                                                             \
    }

static void tier_promptly(const char *local_bytes)
{
    assert_int_equal(ALTER("remote.storage.enable", "true", "segment.bytes", "50000", "segment.ms", "1000",
                           "local.retention.bytes", local_bytes),
                     0);
}

static void move_to(uint32_t *nodes, size_t n)
{
    Cairn__Native__MovePartitionsRequest m = CAIRN__NATIVE__MOVE_PARTITIONS_REQUEST__INIT;
    Cairn__Native__PartitionGoal goal = CAIRN__NATIVE__PARTITION_GOAL__INIT;
    Cairn__Native__PartitionGoal *goals = &goal;

    goal.topic = TEXT("t");
    goal.nodes = nodes;
    goal.n_nodes = n;
    m.goals = &goals;
    m.n_goals = 1;
    assert_int_equal(access_call(admin, CALL_MOVE_PARTITIONS, &m.base), 0);
    door_run(&d, 500);
    AWAIT(!topic_named("t")->partitions[0].moves);
}

/* ---- configs ----------------------------------------------------------------------------------------------------- */

static void tiering_needs_a_bucket_and_keeps_it(void **state)
{
    open_cluster(1, 1, 1);
    assert_int_equal(ALTER("remote.storage.enable", "true"), ERR_INVALID_CONFIG);
    set_config("bucket.url", URL);
    assert_int_equal(ALTER("remote.storage.enable", "true"), 0);
    assert_int_equal(try_config("bucket.url", "s3://b/other"), ERR_INVALID_CONFIG);
    assert_int_equal(try_config("bucket.url", ""), ERR_INVALID_CONFIG);
    set_config("bucket.url", URL);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    assert_int_equal(try_config("bucket.url", ""), ERR_INVALID_CONFIG);
}

static void tiering_and_compaction_exclude_each_other_for_ever(void **state)
{
    static const char *const compact[] = {"cleanup.policy", "compact", NULL};
    static const char *const both[] = {"cleanup.policy", "delete", "remote.storage.enable", "true", NULL};
    struct uuid id;

    open_with_bucket(1, 1, 1);
    assert_int_equal(door_create_topic(&d, "c", 1, 1, &id), 0);
    assert_int_equal(alter("c", compact), 0);
    assert_int_equal(alter("c", both), ERR_INVALID_CONFIG);
    set_topic_config("c", "cleanup.policy", "delete");
    assert_int_equal(alter("c", both), ERR_INVALID_CONFIG);

    assert_int_equal(ALTER("remote.storage.enable", "true", "cleanup.policy", "compact,delete"), ERR_INVALID_CONFIG);
    assert_int_equal(ALTER("remote.storage.enable", "true"), 0);
    assert_int_equal(alter("t", compact), ERR_INVALID_CONFIG);
    assert_int_equal(try_config("log.cleanup.policy", "compact"), ERR_INVALID_CONFIG);
    assert_int_equal(ALTER("remote.storage.enable", "false", "remote.log.delete.on.disable", "true"), 0);
    assert_int_equal(alter("t", compact), ERR_INVALID_CONFIG);
    assert_int_equal(ALTER("cleanup.policy", "delete"), 0);
    set_config("log.cleanup.policy", "compact");
    assert_int_equal(ALTER("cleanup.policy", ""), ERR_INVALID_CONFIG);
}

static void local_limits_must_fit_only_while_the_topic_is_tiered(void **state)
{
    open_with_bucket(1, 1, 1);
    assert_int_equal(ALTER("retention.ms", "1000", "local.retention.ms", "2000"), 0);
    assert_int_equal(ALTER("remote.storage.enable", "true"), ERR_INVALID_CONFIG);
    assert_int_equal(ALTER("remote.storage.enable", "true", "retention.ms", "2000"), 0);
    assert_int_equal(ALTER("local.retention.ms", "-1"), ERR_INVALID_CONFIG);
    assert_int_equal(ALTER("retention.bytes", "10", "local.retention.bytes", "11"), ERR_INVALID_CONFIG);
    assert_int_equal(ALTER("remote.copy.lag.ms", "2001"), ERR_INVALID_CONFIG);
    assert_int_equal(ALTER("retention.ms", "-1"), 0);
    assert_int_equal(ALTER("remote.log.copy.disable", "true"), ERR_INVALID_CONFIG);
    assert_int_equal(ALTER("remote.log.copy.disable", "true", "local.retention.ms", "-2"), 0);
    assert_int_equal(ALTER("remote.storage.enable", "false"), ERR_INVALID_CONFIG);
    assert_int_equal(ALTER("remote.storage.enable", ""), ERR_INVALID_CONFIG);
}

static void topics_inherit_tiering_and_the_backup_from_the_cluster(void **state)
{
    struct uuid id;

    open_cluster(1, 1, 1);
    assert_int_equal(door_create_topic(&d, "c", 1, 1, &id), 0);
    set_topic_config("c", "cleanup.policy", "compact");
    set_config("remote.storage.enable", "true");
    set_config("log.local.retention.bytes", "0");
    set_config("log.local.retention.ms", "5000");
    set_config("backup.enable", "false");
    assert_false(topic_named("t")->rules.tier.enabled); /* until there is a bucket */
    set_config("bucket.url", URL);
    assert_int_equal(door_create_topic(&d, "new", 1, 1, &id), 0);
    assert_true(topic_named("new")->rules.tier.enabled && topic_named("new")->rules.without_backup);
    assert_false(topic_named("c")->rules.tier.enabled);
    set_topic_config("c", "cleanup.policy", "delete");
    assert_false(topic_named("c")->rules.tier.enabled);
    assert_int_equal(ALTER("backup.enable", "true", "segment.ms", "1000", "retention.ms", "4000"), 0);
    assert_int_equal(ALTER("retention.ms", "-1"), 0);
    assert_false(topic_named("t")->rules.without_backup);
    write_batches(5, BATCH_BYTES);
    AWAIT(partition_fsm_local_start(leader(0)->fsm) == 5);

    /* Ending the default would delete the records that are only in the bucket. */
    assert_int_equal(try_config("remote.storage.enable", "false"), ERR_INVALID_CONFIG);
    assert_int_equal(try_config("remote.storage.enable", ""), ERR_INVALID_CONFIG);
    assert_int_equal(ALTER("remote.storage.enable", "false"), ERR_INVALID_CONFIG);
    assert_int_equal(ALTER("remote.storage.enable", "true"), 0);
    assert_int_equal(door_purge_topic(&d, "new"), 0);
    set_config("remote.storage.enable", "");
    assert_int_equal(partition_fsm_log_start(leader(0)->fsm), 0);
    assert_true(segments() > 0);
}

/* ---- uploads and retention --------------------------------------------------------------------------------------- */

static void existing_records_leave_the_disks_and_survive_restarts(void **state)
{
    open_with_bucket(3, 1, 3);
    set_topic_config("t", "backup.enable", "false");
    write_batches(50, BATCH_BYTES);
    tier_promptly("100000");
    AWAIT(status_of(0).usage.lag_bytes == 0 && status_of(0).usage.local_bytes < 120000);
    struct tier_usage before = status_of(0).usage;
    assert_true(before.local_bytes >= 100000);
    assert_int_equal(before.remote_bytes, partition_fsm_bytes(leader(0)->fsm));
    assert_int_equal(before.total_bytes, before.remote_bytes);
    assert_int_equal(segments(), 10);

    for (unsigned id = 1; id <= 3; id++) {
        door_kill(&d, id);
    }
    for (unsigned id = 1; id <= 3; id++) {
        door_start(&d, id);
    }
    door_run(&d, 5000);
    assert_int_equal(partition_fsm_log_start(leader(0)->fsm), 0);
    assert_int_equal(partition_fsm_local_start(leader(0)->fsm), 40);
    assert_int_equal(status_of(0).usage.remote_bytes, before.remote_bytes);
}

static void a_slow_topic_is_stored_without_tiny_objects(void **state)
{
    open_with_bucket(1, 1, 1);
    assert_int_equal(ALTER("remote.storage.enable", "true", "local.retention.ms", "1000"), 0);
    for (unsigned s = 0; s < 130; s += 2) {
        write_batches(1, 100);
        door_run(&d, 2000);
    }
    assert_int_equal(segments(), 0);
    door_run(&d, 3600000);
    assert_int_equal(segments(), 1);
    assert_int_equal(partition_fsm_local_start(leader(0)->fsm), 65);
    write_batches(3, LARGE_BYTES);
    door_run(&d, 65000);
    assert_int_equal(segments(), 2);
}

static void copy_lag_delays_uploads(void **state)
{
    open_with_bucket(1, 1, 1);
    assert_int_equal(ALTER("remote.copy.lag.ms", "-1", "remote.copy.lag.bytes", "200000"), 0);
    tier_promptly("-2");
    write_batches(30, BATCH_BYTES);
    door_run(&d, 5000);
    assert_int_equal(partition_fsm_stored_end(leader(0)->fsm), 10);
    assert_false(status_of(0).overdue);
}

static void retention_counts_local_and_remote_bytes_once(void **state)
{
    open_with_bucket(1, 1, 1);
    write_batches(50, BATCH_BYTES);
    tier_promptly("100000");
    AWAIT(partition_fsm_local_start(leader(0)->fsm) == 40);
    assert_int_equal(ALTER("retention.bytes", "280000"), 0);
    assert_int_equal(partition_fsm_log_start(leader(0)->fsm), 20); /* by whole segments */
    assert_int_equal(segments(), 6);

    assert_int_equal(ALTER("retention.ms", "10000"), 0);
    door_run(&d, 10000);
    assert_int_equal(ALTER("retention.ms", "9999"), 0); /* makes it check */
    assert_int_equal(partition_fsm_log_start(leader(0)->fsm), 50);
    assert_int_equal(segments(), 0);
    assert_int_equal(ALTER("retention.ms", "-1"), 0);
    write_batches(1, BATCH_BYTES);
    AWAIT(segments() == 1);
}

static void retention_waits_for_a_group_that_is_in_the_bucket(void **state)
{
    open_with_bucket(1, 1, 1);
    write_batches(50, BATCH_BYTES);
    tier_promptly("0");
    AWAIT(partition_fsm_local_start(leader(0)->fsm) == 50);
    assert_int_equal(
        ALTER("retention.hold.groups", "g", "retention.hold.max.bytes", "100000", "retention.bytes", "200000"), 0);
    door_run(&d, 5000);
    assert_int_equal(partition_fsm_log_start(leader(0)->fsm), 20);
}

static void delete_records(int64_t offset)
{
    struct kafka_delete_records_request_partition partition = {.offset = offset};
    struct kafka_delete_records_request_topic t = {
        .name = kafka_string("t"), .partitions = &partition, .partitions_count = 1};
    struct kafka_delete_records_request m = {.topics = &t, .topics_count = 1, .timeout_ms = 10000};
    struct kafka_delete_records_response r;
    struct kafka_door k;

    kafka_door_open(&k, &d, door_leader(&d, &topic, 0));
    kafka_door_ask(&k, KAFKA_API_DELETE_RECORDS, 1, &m, &r);
    assert_int_equal(r.topics[0].partitions[0].low_watermark, offset);
    kafka_door_close(&k);
}

/* Redpanda 26052 and 27913 were such races. */
static void delete_records_overtakes_an_upload(void **state)
{
    open_with_bucket(1, 1, 1);
    sim_bucket_knobs(d.world)->down_until_ns = sim_world_now(d.world) + 10 * SIM_S;
    for (unsigned i = 0; i < 10; i++) {
        write_records(&topic, 0, 200);
    }
    tier_promptly("0");
    assert_true(tier_is_uploading(leader(0)));
    assert_int_equal(partition_fsm_local_start(leader(0)->fsm), 0);
    delete_records(1234); /* inside a batch */
    AWAIT(partition_fsm_local_start(leader(0)->fsm) == 2000);
    assert_int_equal(partition_fsm_log_start(leader(0)->fsm), 1234);
    assert_int_equal(partition_fsm_tier(leader(0)->fsm)->segments[0].ref.name.begin, 1200);
}

static void tiering_is_paused_and_ended(void **state)
{
    open_with_bucket(3, 1, 3);
    write_batches(50, BATCH_BYTES);
    tier_promptly("100000");
    AWAIT(partition_fsm_local_start(leader(0)->fsm) == 40 && segments() == 10);
    assert_int_equal(ALTER("remote.log.copy.disable", "true", "local.retention.bytes", "-2"), 0);
    write_batches(20, BATCH_BYTES);
    door_run(&d, 5000);
    assert_int_equal(segments(), 10);
    assert_int_equal(partition_fsm_log_start(leader(0)->fsm), 0);

    assert_int_equal(ALTER("remote.storage.enable", "false", "remote.log.delete.on.disable", "true"), 0);
    AWAIT(segments() == 0);
    assert_int_equal(partition_fsm_log_start(leader(0)->fsm), 40);
    set_config("bucket.url", "s3://b/other");
    assert_int_equal(ALTER("remote.storage.enable", "true", "remote.log.copy.disable", "false"), 0);
    AWAIT(segments() == 6);
    size_t found = 0;
    for (size_t i = 0; i < sim_bucket_size(d.world); i++) {
        const char *key = sim_bucket_at(d.world, i)->key;
        found += strstr(key, "b/other/") == key && strstr(key, "/seg-") != NULL;
    }
    assert_int_equal(found, 6);
}

static void a_leader_with_old_metadata_uploads_nothing(void **state)
{
    open_with_bucket(1, 1, 1);
    tier_promptly("0");
    assert_int_equal(ALTER("remote.storage.enable", "false", "remote.log.delete.on.disable", "true"), 0);
    tier_promptly("0");
    write_batches(1, BATCH_BYTES);
    AWAIT(segments() == 1);

    leader(0)->settings.tier.epoch -= 2;
    write_batches(1, BATCH_BYTES);
    door_run(&d, 5000);
    assert_int_equal(segments(), 1);
    assert_non_null(strstr(status_of(0).error, "the leader's metadata lacks"));
    leader(0)->settings.tier.epoch += 2;
    AWAIT(segments() == 2);
}

static void a_move_copies_only_the_local_part(void **state)
{
    struct group_host_stats stats;
    uint32_t node = 1;

    open_with_bucket(2, 1, 1);
    set_config("backup.interval.ms", "1000"); /* replicas keep the entries of five intervals */
    move_to(&node, 1);
    tier_promptly("100000");
    write_batches(300, BATCH_BYTES);
    door_run(&d, 20000);
    group_host_stats(shard_host(shard_of(2)), &stats);
    uint64_t before = stats.entry_bytes_in;
    node = 2;
    move_to(&node, 1);
    group_host_stats(shard_host(shard_of(2)), &stats);
    assert_in_range(stats.entry_bytes_in - before, 100000, 500000);
    assert_int_equal(door_leader(&d, &topic, 0), 2);
    assert_int_equal(partition_fsm_log_start(leader(0)->fsm), 0);
    assert_true(status_of(0).usage.remote_bytes > INT64_C(300) * BATCH_BYTES);
    write_batches(1, BATCH_BYTES);
    AWAIT(partition_fsm_stored_end(leader(0)->fsm) == 301);
}

static void a_large_backlog_does_not_hold_up_other_partitions(void **state)
{
    open_with_bucket(1, 2, 1);
    write_batches(200, 1000);
    sim_bucket_knobs(d.world)->latency_max_ns = 500 * SIM_MS;
    assert_int_equal(ALTER("remote.storage.enable", "true", "segment.bytes", "1000"), 0);
    assert_int_equal(try_write(&topic, 1, 1000), 0);
    AWAIT(partition_fsm_stored_end(leader(1)->fsm) == 1);
    assert_in_range(partition_fsm_stored_end(leader(0)->fsm), 0, 50);
    door_run(&d, 60000); /* one at a time would take 200 s */
    assert_int_equal(partition_fsm_stored_end(leader(0)->fsm), 200);
}

/* ---- full logs --------------------------------------------------------------------------------------------------- */

static void an_outage_does_not_stop_mirrors_on_another_shard_of_the_directory(void **state)
{
    d.shards = 2;
    d.log_max_bytes = SMALL_LOG_BYTES;
    open_with_bucket(1, 1, 1);
    assert_int_equal(ALTER("remote.storage.enable", "true", "retention.ms", "-1"), 0);
    sim_bucket_knobs(d.world)->full = true;
    while (try_write(&topic, 0, LARGE_BYTES) == 0) {
    }
    door_run(&d, 2000);
    for (uint32_t i = 0; i < d.shards; i++) {
        struct shard *shard = shard_of(1)->set->shards[i];
        assert_int_equal(shard->log_space, LOG_SPACE_LOW);
        assert_true(log_space_accepts_copies(shard));
    }
}

static void an_outage_refuses_only_tiered_topics_when_the_log_is_nearly_full(void **state)
{
    struct uuid plain;
    unsigned n = 0;

    d.log_max_bytes = SMALL_LOG_BYTES;
    open_with_bucket(1, 2, 1);
    assert_int_equal(door_create_topic(&d, "plain", 1, 1, &plain), 0);
    assert_int_equal(ALTER("remote.storage.enable", "true", "retention.ms", "-1"), 0);
    sim_bucket_knobs(d.world)->full = true;
    while (try_write(&topic, 0, LARGE_BYTES) == 0) {
        n++;
    }
    assert_int_equal(shard_of(1)->log_space, LOG_SPACE_LOW);
    door_run(&d, 40000);
    assert_int_equal(try_write(&topic, 0, 100), ERR_NO_SPACE);
    assert_non_null(strstr(text, "uploads to the bucket fail"));
    assert_true(status_of(0).refuses && status_of(0).overdue && status_of(0).error[0] != '\0');
    assert_true(has_finding("tier_records_refused", "", ""));
    assert_int_equal(partition_fsm_local_start(leader(0)->fsm), 0);
    assert_int_equal(try_write(&topic, 1, 100), 0); /* it is not behind */
    assert_true(log_space_accepts_copies(shard_of(1)));
    for (unsigned i = 0; i < 10; i++) {
        assert_int_equal(try_write(&plain, 0, LARGE_BYTES), 0);
    }
    assert_false(log_space_accepts_copies(shard_of(1)));

    /* More than the log holds, although local retention has no limit. */
    sim_bucket_knobs(d.world)->full = false;
    for (unsigned i = 0; i < n; i++) {
        write_patiently(i % 2);
    }
    AWAIT(!has_finding("tier_records_refused", "", ""));
    assert_null(strstr(d.log_space, "log_full"));
    assert_int_equal(partition_fsm_log_start(leader(0)->fsm), 0);
}

/* Only node 2 has the other topic. */
static void fill_log_of_node_2(void)
{
    struct uuid plain;
    char name[16];
    unsigned n = 0;

    do {
        snprintf(name, sizeof name, "plain%u", n++);
        assert_int_equal(door_create_topic(&d, name, 1, 1, &plain), 0);
    } while (door_leader(&d, &plain, 0) != 2);
    while (shard_of(2)->log_space == LOG_SPACE_ENOUGH) {
        assert_int_equal(try_write(&plain, 0, LARGE_BYTES), 0);
    }
}

static void a_follower_with_a_nearly_full_log_counts_too(void **state)
{
    uint32_t nodes[] = {1, 2, 3};

    d.log_max_bytes = SMALL_LOG_BYTES;
    open_with_bucket(3, 1, 3);
    move_to(nodes, 3);
    AWAIT(door_leader(&d, &topic, 0) == 1);
    assert_int_equal(ALTER("remote.storage.enable", "true", "segment.ms", "1000"), 0);
    write_batches(14, LARGE_BYTES);
    door_run(&d, 30000); /* the group sleeps */
    assert_int_equal(partition_fsm_stored_end(leader(0)->fsm), 14);
    assert_int_equal(partition_fsm_local_start(leader(0)->fsm), 0);
    sim_bucket_knobs(d.world)->full = true;
    fill_log_of_node_2();
    AWAIT(partition_fsm_local_start(replica(1, 0)->fsm) > 0);

    while (try_write(&topic, 0, LARGE_BYTES) == 0) {
        door_run(&d, 200);
    }
    assert_non_null(strstr(text, "the log of node 2 is nearly full"));
    assert_int_equal(shard_of(1)->log_space, LOG_SPACE_ENOUGH);
    door_kill(&d, 2); /* its log no longer counts */
    write_patiently(0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, defaults, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(tiering_needs_a_bucket_and_keeps_it),
        TEST(tiering_and_compaction_exclude_each_other_for_ever),
        TEST(local_limits_must_fit_only_while_the_topic_is_tiered),
        TEST(topics_inherit_tiering_and_the_backup_from_the_cluster),
        TEST(existing_records_leave_the_disks_and_survive_restarts),
        TEST(a_slow_topic_is_stored_without_tiny_objects),
        TEST(copy_lag_delays_uploads),
        TEST(retention_counts_local_and_remote_bytes_once),
        TEST(retention_waits_for_a_group_that_is_in_the_bucket),
        TEST(delete_records_overtakes_an_upload),
        TEST(tiering_is_paused_and_ended),
        TEST(a_leader_with_old_metadata_uploads_nothing),
        TEST(a_move_copies_only_the_local_part),
        TEST(a_large_backlog_does_not_hold_up_other_partitions),
        TEST(an_outage_does_not_stop_mirrors_on_another_shard_of_the_directory),
        TEST(an_outage_refuses_only_tiered_topics_when_the_log_is_nearly_full),
        TEST(a_follower_with_a_nearly_full_log_counts_too),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
