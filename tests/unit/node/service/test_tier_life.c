/* The life of segments on whole nodes in the simulated world: their deletion, their restore, and what operators see. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster.h"
#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/fsm/partition/partition_tier.h"
#include "node/service/task/job.h"
#include "node/shard/partition/partition_internal.h"
#include "node/shard/partition/partition_tiered.h"
#include "proto/bucket/point.h"
#include "proto/native/backup.pb-c.h"
#include "proto/native/merge.h"
#include "raft/bucket/tier/segment_cache.h"
#include "tests/sim/world/bucket.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/bucket_jobs.h"
#include "tests/unit/node/fixture/queue_calls.h"
#include "tests/unit/proto/base/check.h"

#define URL "s3://b/p"
#define KEY_PREFIX "b/p/"
#define KEY_SIZE (sizeof KEY_PREFIX + SEGMENT_NAME_SIZE)
#define LIMIT_MS 200000
#define SWEEPS_MS 8000 /* several times what an expired object takes to go */
#define BATCH_BYTES 2000

/* ---- helpers ----------------------------------------------------------------------------------------------------- */

static const struct metadata_fsm *metadata(void)
{
    return cluster_metadata(node_cluster(d.nodes[d.nodes[0].node != NULL ? 0 : 1].node));
}

static uint64_t group_of(const struct uuid *id)
{
    return metadata_fsm_topic(metadata(), id)->partitions[0].group;
}

static const struct partition_fsm *state_of(const struct uuid *id)
{
    return leader_partition(id)->fsm;
}

static const char *key_of(uint64_t group, const struct segment_name *name, char out[KEY_SIZE])
{
    char text[SEGMENT_NAME_SIZE];

    snprintf(out, KEY_SIZE, KEY_PREFIX "%s",
             segment_name_format(metadata_fsm_cluster_id(metadata()), group, name, text));
    return out;
}

static size_t count_objects(uint64_t group)
{
    char prefix[SEGMENT_NAME_SIZE];
    size_t n = 0;

    segment_prefix_format(metadata_fsm_cluster_id(metadata()), group, prefix);
    for (size_t i = 0; i < sim_bucket_size(d.world); i++) {
        n += strstr(sim_bucket_at(d.world, i)->key, prefix) != NULL;
    }
    return n;
}

static void assert_bucket_has_just_the_list(const struct uuid *id)
{
    const struct tier_state *tier = partition_fsm_tier(state_of(id));
    char key[KEY_SIZE];

    for (size_t i = 0; i < tier->n; i++) {
        assert_non_null(sim_bucket_find(d.world, key_of(group_of(id), &tier->segments[i].ref.name, key)));
    }
    assert_int_equal(count_objects(group_of(id)), tier->n);
}

/* Writes batches of one record each. Returns how many were acknowledged. */
static unsigned fill(const struct uuid *id, unsigned batches)
{
    struct door_conn *c = door_connect(&d, door_leader(&d, id, 0));
    unsigned n = 0;

    for (unsigned i = 0; i < batches; i++) {
        n += door_produce(c, id, 0, BATCH_BYTES) == 0;
    }
    door_disconnect(c);
    return n;
}

/* The bytes of the batch at @offset; 0: it cannot be read. A new partition's leadership may move meanwhile. */
static size_t read_at(const struct uuid *id, int64_t offset)
{
    struct door_fetch fetch = {.offset = offset, .part_max_bytes = 1, .max_wait_ms = 3000, .min_bytes = 1};
    int64_t high_watermark;
    size_t bytes = 0;
    int rv = ERR_NOT_LEADER;

    fetch.max_bytes = 1;
    for (int i = 0; i < 10 && (rv == ERR_NOT_LEADER || rv == ERR_LEADER_NOT_READY); i++) {
        struct door_conn *c = door_connect(&d, door_leader(&d, id, 0));
        rv = door_wait_fetch(c, door_send_fetch(c, id, &fetch), LIMIT_MS, &bytes, &high_watermark);
        door_disconnect(c);
    }
    return rv == 0 ? bytes : 0;
}

static void assert_readable(const struct uuid *id, int64_t end)
{
    assert_int_equal(partition_fsm_high_watermark(state_of(id)), end);
    for (int64_t offset = 0; offset < end; offset++) {
        assert_true(read_at(id, offset) > BATCH_BYTES);
    }
}

static void make_tiered(const char *name)
{
    set_topic_config(name, "retention.ms", "-1");
    set_topic_config(name, "segment.bytes", "16384");
    set_topic_config(name, "remote.storage.enable", "true");
    set_topic_config(name, "local.retention.bytes", "8192");
}

static int setup_tiered(void **state)
{
    door_defaults(&d);
    d.shards = 2;
    d.racks = true;
    d.snapshots = (struct group_snapshot_limits){.min_bytes = 4096, .state_percent = 10};
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 1, 3, &topic), 0);
    admin = door_connect_admin(&d, 1);
    set_config("backup.interval.ms", "500");
    set_config("backup.retention.ms", "1000");
    set_config("backup.delete.delay.ms", "500");
    set_config("bucket.url", URL);
    make_tiered("t");
    assert_int_equal(fill(&topic, 60), 60);
    door_run(&d, SWEEPS_MS);
    assert_true(partition_fsm_local_start(state_of(&topic)) > 40);
    assert_bucket_has_just_the_list(&topic);
    return 0;
}

/* ---- deletion ---------------------------------------------------------------------------------------------------- */

static void segments_outlive_retention_until_their_points_expire(void **state)
{
    size_t before = count_objects(group_of(&topic));

    set_config("backup.retention.ms", "3600000");
    door_run(&d, 2000);
    set_topic_config("t", "retention.bytes", "40000");
    door_run(&d, SWEEPS_MS);
    assert_true(partition_fsm_tier(state_of(&topic))->n < before);
    assert_int_equal(count_objects(group_of(&topic)), before);
    set_config("backup.retention.ms", "1000");
    door_run(&d, SWEEPS_MS);
    assert_bucket_has_just_the_list(&topic);
}

/* KAFKA-16511, 17062 and 20732. Retention is unlimited, so the log start never passes these objects. */
static void failed_uploads_and_deposed_leaders_leak_nothing(void **state)
{
    struct sim_bucket_knobs *knobs = sim_bucket_knobs(d.world);
    bool has_leaked = false;
    char key[KEY_SIZE];

    for (unsigned i = 0; i < 4; i++) {
        unsigned leader = door_leader(&d, &topic, 0);
        *knobs = (struct sim_bucket_knobs){.lost_ppm = 1000000};
        (void)fill(&topic, 10);
        door_run(&d, 1500);
        int64_t stored_end = partition_fsm_stored_end(state_of(&topic));
        door_kill(&d, leader);
        *knobs = (struct sim_bucket_knobs){0};
        door_start(&d, leader);
        for (unsigned ms = 0; ms < 3000; ms += 500) { /* the next leader stores the same offsets again */
            door_run(&d, 500);
            has_leaked |= partition_fsm_stored_end(state_of(&topic)) > stored_end &&
                          count_objects(group_of(&topic)) > partition_fsm_tier(state_of(&topic))->n;
        }
    }
    assert_true(has_leaked);
    sim_bucket_put(d.world, key_of(group_of(&topic), &(struct segment_name){5000, 5010, 7}, key), (const uint8_t *)"x",
                   1);
    for (unsigned ms = 0; ms < LIMIT_MS && count_objects(group_of(&topic)) > partition_fsm_tier(state_of(&topic))->n;
         ms += SWEEPS_MS) {
        door_run(&d, SWEEPS_MS);
    }
    assert_bucket_has_just_the_list(&topic);
    assert_readable(&topic, 100);
}

static void switching_tiering_off_deletes_all_segments(void **state)
{
    set_topic_config("t", "remote.log.delete.on.disable", "true");
    set_topic_config("t", "remote.storage.enable", "false");
    door_run(&d, SWEEPS_MS);
    assert_int_equal(count_objects(group_of(&topic)), 0);
    assert_true(read_at(&topic, 59) > 0);
}

static void a_topic_without_a_backup_keeps_its_segments_until_it_is_purged(void **state)
{
    uint64_t group = group_of(&topic);
    size_t before = count_objects(group);

    set_topic_config("t", "backup.enable", "false");
    door_run(&d, SWEEPS_MS);
    assert_int_equal(count_objects(group), before);
    set_config("deleted.topic.retention.ms", "20000");
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    door_run(&d, 2 * SWEEPS_MS);
    assert_true(metadata_fsm_group_restorable(metadata(), group));
    assert_int_equal(count_objects(group), before);
    door_run(&d, 3 * SWEEPS_MS);
    assert_int_equal(count_objects(group), 0);
}

/* A point of a clone in which the topic was purged. Returns its reference. */
static struct object_ref put_foreign_point(uint64_t number, struct object_ref floor)
{
    const struct uuid *cluster = metadata_fsm_cluster_id(metadata());
    struct point_row row = {.group = METADATA_GROUP, .since = 1};
    struct point point = {.self.name = {.kind = OBJECT_POINT, .point = number, .id = 1}, .rows = &row, .n_rows = 1};
    char name[OBJECT_NAME_SIZE];
    char key[KEY_SIZE];
    struct buf *buf;

    point.next_group = group_of(&topic) + 1;
    point.previous = point.expiry.floor = floor;
    assert_int_equal(point_encode(cluster, &point, NULL, &buf), 0);
    snprintf(key, sizeof key, KEY_PREFIX "%s", object_name_format(cluster, &point.self.name, name));
    sim_bucket_put(d.world, key, buf->data, object_size(&point.self));
    buf_release(buf);
    return point.self;
}

static void the_points_of_a_clone_delete_no_segment(void **state)
{
    Cairn__Native__BackupRequest claim = CAIRN__NATIVE__BACKUP_REQUEST__INIT;

    (void)put_foreign_point(100001, put_foreign_point(100000, (struct object_ref){0}));
    door_run(&d, 2000);
    assert_true(has_finding("bucket_unclaimed", "", ""));
    claim.action = CAIRN__NATIVE__BACKUP_ACTION__BACKUP_CLAIM;
    message_free(ask_node(1, CALL_BACKUP, &claim, &cairn__native__backup_response__descriptor));
    door_run(&d, SWEEPS_MS);
    assert_bucket_has_just_the_list(&topic);
    set_topic_config("t", "retention.bytes", "40000");
    door_run(&d, SWEEPS_MS);
    assert_bucket_has_just_the_list(&topic);
}

/* ---- another server ---------------------------------------------------------------------------------------------- */

static int try_unforced(const char *key, const char *value)
{
    Cairn__Native__ClusterConfigRequest m = CAIRN__NATIVE__CLUSTER_CONFIG_REQUEST__INIT;
    Cairn__Native__KeyValue change = CAIRN__NATIVE__KEY_VALUE__INIT;
    Cairn__Native__KeyValue *changes = &change;

    change.key = TEXT(key);
    change.value = TEXT(value);
    m.changes = &changes;
    m.n_changes = 1;
    return access_call(admin, CALL_CLUSTER_CONFIG, &m.base);
}

/* Copies the segments from @first on to the server @to. */
static void copy_segments(const char *to, size_t first)
{
    const struct tier_state *tier = partition_fsm_tier(state_of(&topic));
    char copy[2 * KEY_SIZE];
    char key[KEY_SIZE];

    for (size_t i = first; i < tier->n; i++) {
        const struct sim_bucket_object *object =
            sim_bucket_find(d.world, key_of(group_of(&topic), &tier->segments[i].ref.name, key));
        snprintf(copy, sizeof copy, "%s%s", to, key);
        sim_bucket_put(d.world, copy, object->data, object->size);
    }
}

static void a_new_endpoint_or_region_must_have_the_segments(void **state)
{
    const struct tier_state *tier = partition_fsm_tier(state_of(&topic));
    char key[KEY_SIZE];

    assert_int_equal(try_unforced("bucket.endpoint", "http://new"), ERR_INVALID_CONFIG);
    assert_int_equal(try_unforced("bucket.region", "eu-west-1"), ERR_INVALID_CONFIG);
    copy_segments("http://new", 1);
    assert_int_equal(try_unforced("bucket.endpoint", "http://new"), ERR_INVALID_CONFIG);
    copy_segments("http://new", 0);
    sim_bucket_knobs(d.world)->down_until_ns = sim_world_now(d.world) + 6000 * SIM_MS;
    assert_int_equal(try_unforced("bucket.endpoint", "http://new"), ERR_INVALID_CONFIG);
    door_run(&d, SWEEPS_MS);

    for (size_t i = 0; i < tier->n; i++) { /* the old server is not needed */
        sim_bucket_remove(d.world, key_of(group_of(&topic), &tier->segments[i].ref.name, key));
    }
    assert_int_equal(try_unforced("bucket.endpoint", "http://new"), 0);
    door_run(&d, 1000);
    assert_readable(&topic, 60);
    assert_int_equal(try_unforced("bucket.endpoint", ""), ERR_INVALID_CONFIG);
    assert_int_equal(door_delete_topic(&d, "t"), 0);
    door_run(&d, 2000);
    assert_int_equal(try_unforced("bucket.endpoint", ""), ERR_INVALID_CONFIG);
    assert_int_equal(try_config("bucket.endpoint", ""), 0); /* forced */
}

static void a_topic_without_segments_allows_any_endpoint(void **state)
{
    struct uuid empty;

    assert_int_equal(door_purge_topic(&d, "t"), 0);
    assert_int_equal(door_create_topic(&d, "empty", 2, 3, &empty), 0);
    make_tiered("empty");
    assert_int_equal(try_unforced("bucket.endpoint", "http://new"), 0);
}

/* ---- consumers --------------------------------------------------------------------------------------------------- */

static void a_follower_serves_tiered_records_in_its_rack(void **state)
{
    Cairn__Native__FetchRequest m = CAIRN__NATIVE__FETCH_REQUEST__INIT;
    Cairn__Native__FetchPartition part = CAIRN__NATIVE__FETCH_PARTITION__INIT;
    Cairn__Native__FetchPartition *parts = &part;
    unsigned follower = door_leader(&d, &topic, 0) % d.n + 1;
    struct door_conn *c = door_connect(&d, follower);
    char rack[16];

    snprintf(rack, sizeof rack, "n%u", follower);
    part.topic_id = (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
    part.max_bytes = m.max_bytes = m.min_bytes = 1;
    m.max_wait_ms = 3000;
    m.partitions = &parts;
    m.n_partitions = 1;
    m.rack = rack;
    for (part.offset = 0; part.offset < 60; part.offset++) {
        uint32_t id = door_send(c, CALL_FETCH, &m.base, NULL, 0);
        int64_t high_watermark;
        size_t bytes = 0;
        assert_int_equal(door_wait_fetch(c, id, LIMIT_MS, &bytes, &high_watermark), 0);
        assert_true(bytes > BATCH_BYTES);
    }
    door_disconnect(c);
    struct shards *shards = cluster_shards(node_cluster(d.nodes[follower - 1].node));
    uint64_t gets = 0;
    for (uint32_t i = 0; i < d.shards; i++) {
        gets += segment_cache_stats(shard_segment_cache(shards_at(shards, i))).gets;
    }
    assert_true(gets > 0);
}

static void a_segment_that_the_store_refuses_is_reported(void **state)
{
    static const int errors[] = {ERR_FORBIDDEN, ERR_IO};
    char key[KEY_SIZE];

    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        const struct segment_name name = partition_fsm_tier(state_of(&topic))->segments[2 * i].ref.name;
        sim_bucket_find(d.world, key_of(group_of(&topic), &name, key))->get_error = errors[i];
        assert_int_equal(read_at(&topic, name.begin), 0);
        assert_false(has_finding("tier_segment_unreadable", "", "")); /* it may be a short outage */
        for (int k = 0; k < 35; k++) {
            assert_int_equal(read_at(&topic, name.begin), 0);
            door_run(&d, 1000);
        }
        assert_true(has_finding("tier_segment_unreadable", key + strlen(KEY_PREFIX), ""));
        sim_bucket_find(d.world, key)->get_error = 0;
        door_run(&d, 3000);
        assert_true(read_at(&topic, name.begin) > 0);
        assert_false(has_finding("tier_segment_unreadable", "", ""));
    }
}

/* ---- restores ---------------------------------------------------------------------------------------------------- */

/* Returns the error of the response. Its refusal goes to @text. */
static int ask_restore(Cairn__Native__RestoreAction action, char text[RESTORE_TEXT_SIZE])
{
    Cairn__Native__RestoreRequest m = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    Cairn__Native__RestoreResponse *response = NULL;
    char *name = TEXT("t");

    m.action = action;
    m.request_id = sim_world_now(d.world);
    m.url = TEXT(URL);
    m.topics = &name;
    m.n_topics = 1;
    m.new_name = TEXT("copy");
    do {
        message_free(response);
        response = ask_node(1, CALL_RESTORE, &m, &cairn__native__restore_response__descriptor);
    } while (response->pending);
    int rv = (int)response->error;
    snprintf(text, RESTORE_TEXT_SIZE, "%s", response->refusal);
    message_free(response);
    return rv;
}

static bool has_ended(void *data)
{
    return metadata_fsm_restore_job(metadata())->phase >= RESTORE_READY;
}

static bool has_copied_some(void *data)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(metadata(), "copy");

    return t != NULL && count_objects(t->partitions[0].group) >= 2;
}

static void a_restore_resumes_writes_only_the_tail_and_stands_alone(void **state)
{
    uint64_t source = group_of(&topic);
    char text[RESTORE_TEXT_SIZE];

    sim_bucket_knobs(d.world)->latency_max_ns = 300 * SIM_MS;
    assert_int_equal(ask_restore(CAIRN__NATIVE__RESTORE_ACTION__RESTORE_START, text), 0);
    assert_true(door_until(&d, has_copied_some, NULL, LIMIT_MS));
    for (unsigned i = 1; i <= d.n; i++) {
        door_kill(&d, i);
        door_start(&d, i);
    }
    sim_bucket_knobs(d.world)->latency_max_ns = 0;
    door_run(&d, 3000);
    assert_true(door_until(&d, has_ended, NULL, LIMIT_MS));
    const struct restore_job *job = metadata_fsm_restore_job(metadata());
    assert_int_equal(job->phase, RESTORE_READY);
    assert_int_equal(job->remote_copied_bytes, job->spec->remote_bytes);
    assert_true(job->spec->bytes < 10 * BATCH_BYTES);

    struct uuid copy = metadata_fsm_topic_named(metadata(), "copy")->id;
    struct group_info info;
    group_info(leader_partition(&copy)->replica.group, &info);
    assert_true(info.first > 50);
    assert_int_equal(partition_fsm_local_start(state_of(&copy)), partition_fsm_stored_end(state_of(&topic)));
    assert_int_equal(door_purge_topic(&d, "t"), 0);
    door_run(&d, 2 * SWEEPS_MS);
    assert_int_equal(count_objects(source), 0);
    assert_readable(&copy, 60);
    assert_int_equal(ask_restore(CAIRN__NATIVE__RESTORE_ACTION__RESTORE_FINISH, text), 0);
    door_run(&d, 2000);
    assert_int_equal(fill(&copy, 30), 30);
    door_run(&d, SWEEPS_MS);
    assert_true(partition_fsm_local_start(state_of(&copy)) > 70);
    assert_bucket_has_just_the_list(&copy);
    assert_readable(&copy, 90);
}

static void a_restore_needs_a_bucket_of_its_own(void **state)
{
    char text[RESTORE_TEXT_SIZE];

    set_config("backup.interval.ms", "3600000");
    door_run(&d, 2000);
    assert_int_equal(door_purge_topic(&d, "t"), 0);
    set_config("bucket.url", "");
    assert_int_equal(ask_restore(CAIRN__NATIVE__RESTORE_ACTION__RESTORE_START, text), ERR_REFUSED);
    assert_non_null(strstr(text, "bucket.url"));
}

static void a_missing_segment_is_reported_and_fails_a_restore_by_name(void **state)
{
    const struct segment_name name = partition_fsm_tier(state_of(&topic))->segments[1].ref.name;
    char text[RESTORE_TEXT_SIZE];
    char key[KEY_SIZE];

    sim_bucket_remove(d.world, key_of(group_of(&topic), &name, key));
    set_config("backup.check.interval.ms", "500");
    door_run(&d, 3000);
    assert_true(has_finding("backup_objects_missing", key + strlen(KEY_PREFIX), ""));
    for (int i = 0; i < 5; i++) {
        assert_int_equal(read_at(&topic, name.begin), 0);
    }
    assert_true(has_finding("tier_segment_unreadable", key + strlen(KEY_PREFIX), ""));
    assert_int_equal(ask_restore(CAIRN__NATIVE__RESTORE_ACTION__RESTORE_START, text), 0);
    assert_true(door_until(&d, has_ended, NULL, LIMIT_MS));
    assert_int_equal(metadata_fsm_restore_job(metadata())->phase, RESTORE_FAILED);
    assert_non_null(strstr(metadata_fsm_restore_job(metadata())->problem, key));

    uint64_t copy = metadata_fsm_topic_named(metadata(), "copy")->partitions[0].group;
    assert_int_equal(ask_restore(CAIRN__NATIVE__RESTORE_ACTION__RESTORE_CANCEL, text), 0);
    door_run(&d, SWEEPS_MS);
    assert_int_equal(count_objects(copy), 0);
}

/* ---- the background jobs ----------------------------------------------------------------------------------------- */

static struct service *metadata_leader(void)
{
    for (unsigned i = 0; i < d.n; i++) {
        if (cluster_leads_metadata(node_cluster(d.nodes[i].node))) {
            return node_service(d.nodes[i].node);
        }
    }
    fail_msg("the metadata group has no leader");
    return NULL;
}

static bool was_cancelled(void *service)
{
    return !jobs_cancel_is_pending(service);
}

static void the_backup_goes_on_after_a_cancellation_at_any_step(void **state)
{
    struct service *leader = metadata_leader();

    set_config("backup.check.interval.ms", "500");
    for (const struct job_kind *const *kind = backup_jobs; *kind != NULL; kind++) {
        for (uint32_t step = 0; (*kind)->steps[step].run != NULL; step++) {
            assert_int_equal(fill(&topic, 1), 1);
            jobs_cancel_at(leader, *kind, step);
            assert_true(door_until(&d, was_cancelled, leader, LIMIT_MS));
            int64_t before_ms = cluster_wall_ms(node_cluster(d.nodes[0].node));
            door_run(&d, SWEEPS_MS);
            assert_true(job_find(leader, *kind, 0)->status.last_success_ms > before_ms);
        }
    }
    assert_bucket_has_just_the_list(&topic);
    assert_false(has_finding("backup_objects_missing", "", ""));
}

static void a_restore_goes_on_after_a_cancellation_at_any_step(void **state)
{
    struct service *leader = metadata_leader();
    char text[RESTORE_TEXT_SIZE];

    set_config("backup.interval.ms", "3600000");
    door_run(&d, 2000);
    for (const struct job_kind *const *kind = restore_jobs; *kind != NULL; kind++) {
        for (uint32_t step = 0; (*kind)->steps[step].run != NULL; step++) {
            jobs_cancel_at(leader, *kind, step);
            assert_int_equal(ask_restore(CAIRN__NATIVE__RESTORE_ACTION__RESTORE_START, text), 0);
            assert_true(door_until(&d, has_ended, NULL, LIMIT_MS));
            assert_true(was_cancelled(leader));
            assert_int_equal(metadata_fsm_restore_job(metadata())->phase, RESTORE_READY);
            struct uuid copy = metadata_fsm_topic_named(metadata(), "copy")->id;
            assert_readable(&copy, 60);
            assert_int_equal(ask_restore(CAIRN__NATIVE__RESTORE_ACTION__RESTORE_CANCEL, text), 0);
        }
    }
}

static bool is_copying(void *data)
{
    return metadata_fsm_restore_job(metadata())->phase == RESTORE_COPYING;
}

static void jobs_report_a_full_bucket_until_it_has_room_again(void **state)
{
    struct service *leader = metadata_leader();
    char text[RESTORE_TEXT_SIZE];

    sim_bucket_knobs(d.world)->full = true;
    assert_int_equal(ask_restore(CAIRN__NATIVE__RESTORE_ACTION__RESTORE_START, text), 0);
    assert_true(door_until(&d, is_copying, NULL, LIMIT_MS));
    door_run(&d, 30000);
    const struct job_status *backup = &job_find(leader, &backup_job, 0)->status;
    const struct job_status *segments = &job_find(leader, &restore_segments_job, 0)->status;
    assert_true(backup->failures > 1 && backup->last_success_ms < backup->failing_since_ms);
    assert_non_null(strstr(backup->last_error, "PUT " URL));
    assert_string_equal(segments->step, "copy missing segments");
    assert_true(segments->failing_since_ms != 0 && segments->last_success_ms == 0);
    assert_non_null(strstr(segments->last_error, "PUT " URL));

    sim_bucket_knobs(d.world)->full = false;
    assert_true(door_until(&d, has_ended, NULL, LIMIT_MS));
    assert_int_equal(metadata_fsm_restore_job(metadata())->phase, RESTORE_READY);
    door_run(&d, SWEEPS_MS);
    assert_true(backup->failures == 0 && backup->last_success_ms > backup->last_error_ms);
    assert_null(job_find(leader, &restore_segments_job, 0));
}

/* ---- what operators see ------------------------------------------------------------------------------------------ */

/* From a node that has to ask the leader. */
static Cairn__Native__TieredRecords described(void)
{
    Cairn__Native__DescribeTopicRequest m = CAIRN__NATIVE__DESCRIBE_TOPIC_REQUEST__INIT;

    m.name = TEXT("t");
    Cairn__Native__DescribeTopicResponse *response = ask_node(door_leader(&d, &topic, 0) % d.n + 1, CALL_DESCRIBE_TOPIC,
                                                              &m, &cairn__native__describe_topic_response__descriptor);
    Cairn__Native__TieredRecords tiered = *response->topic->partitions[0]->kept->tiered;
    assert_true(response->topic->partitions[0]->kept->bytes < tiered.total_bytes);
    message_free(response);
    return tiered;
}

static void failing_uploads_show_as_lag_and_as_a_finding(void **state)
{
    Cairn__Native__TieredRecords before = described();

    assert_int_equal(before.local_start, partition_fsm_local_start(state_of(&topic)));
    assert_int_equal(before.remote_bytes + before.upload_lag_bytes, partition_fsm_bytes(state_of(&topic)));
    assert_int_equal(before.upload_overdue_ms, 0);
    sim_bucket_knobs(d.world)->full = true;
    assert_int_equal(fill(&topic, 20), 20);
    door_run(&d, 40000);
    assert_int_equal(described().remote_bytes, before.remote_bytes);
    assert_true(described().upload_lag_bytes > 20 * BATCH_BYTES);
    assert_true(described().upload_overdue_ms >= 40000);
    assert_true(has_finding("tier_upload_failing", "PUT " URL, ""));
    sim_bucket_knobs(d.world)->full = false;
    door_run(&d, 40000);
    assert_int_equal(described().upload_overdue_ms, 0);
    assert_false(has_finding("tier_upload_failing", "", ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(segments_outlive_retention_until_their_points_expire, setup_tiered, teardown),
        cmocka_unit_test_setup_teardown(failed_uploads_and_deposed_leaders_leak_nothing, setup_tiered, teardown),
        cmocka_unit_test_setup_teardown(switching_tiering_off_deletes_all_segments, setup_tiered, teardown),
        cmocka_unit_test_setup_teardown(a_topic_without_a_backup_keeps_its_segments_until_it_is_purged, setup_tiered,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_points_of_a_clone_delete_no_segment, setup_tiered, teardown),
        cmocka_unit_test_setup_teardown(a_new_endpoint_or_region_must_have_the_segments, setup_tiered, teardown),
        cmocka_unit_test_setup_teardown(a_topic_without_segments_allows_any_endpoint, setup_tiered, teardown),
        cmocka_unit_test_setup_teardown(a_follower_serves_tiered_records_in_its_rack, setup_tiered, teardown),
        cmocka_unit_test_setup_teardown(a_segment_that_the_store_refuses_is_reported, setup_tiered, teardown),
        cmocka_unit_test_setup_teardown(a_restore_resumes_writes_only_the_tail_and_stands_alone, setup_tiered,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_restore_needs_a_bucket_of_its_own, setup_tiered, teardown),
        cmocka_unit_test_setup_teardown(a_missing_segment_is_reported_and_fails_a_restore_by_name, setup_tiered,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_backup_goes_on_after_a_cancellation_at_any_step, setup_tiered, teardown),
        cmocka_unit_test_setup_teardown(a_restore_goes_on_after_a_cancellation_at_any_step, setup_tiered, teardown),
        cmocka_unit_test_setup_teardown(jobs_report_a_full_bucket_until_it_has_room_again, setup_tiered, teardown),
        cmocka_unit_test_setup_teardown(failing_uploads_show_as_lag_and_as_a_finding, setup_tiered, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
