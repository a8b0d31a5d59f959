/* Transactions through Kafka's front door: what readers see, fencing, and the rules that protect clients which keep
 * their epoch from transaction to transaction. Several sessions stand for several connections of the same client. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/fsm/metadata/metadata_restore_job.h"
#include "node/service/consumer/service_group.h"
#include "node/fsm/metadata/metadata_mirrors.h"
#include "node/service/health/service_check.h"
#include "node/service/task/job.h"
#include "node/service/txn/service_txn.h"
#include "node/shard/partition/partition_internal.h"
#include "proto/kafka/messages/add_offsets_to_txn.h"
#include "proto/kafka/messages/add_partitions_to_txn.h"
#include "proto/kafka/messages/api_versions.h"
#include "proto/kafka/messages/describe_producers.h"
#include "proto/kafka/messages/describe_transactions.h"
#include "proto/kafka/messages/end_txn.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "proto/kafka/messages/init_producer_id.h"
#include "proto/kafka/messages/list_transactions.h"
#include "proto/kafka/messages/offset_commit.h"
#include "proto/kafka/messages/offset_fetch.h"
#include "proto/kafka/messages/txn_offset_commit.h"
#include "proto/kafka/messages/write_txn_markers.h"
#include "proto/native/backup.pb-c.h"
#include "proto/record/record_builder.h"
#include "raft/wal/wal.h"
#include "tests/sim/oracle/abort_filter.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define ID "payments"
#define GROUP "readers"
#define TIMEOUT_MS 60000
#define URL "s3://b/p"

struct producer {
    int64_t id;
    int16_t epoch;
    int32_t sequence[2]; /* next, by partition */
};

static int16_t produce_version;
static int16_t offsets_version;

/* ---- calls ------------------------------------------------------------------------------------------------------- */

/* Like a client's first request on a new connection. */
static void greet(struct kafka_door *at)
{
    struct kafka_api_versions_request m;
    struct kafka_api_versions_response r;
    kafka_api_versions_request_init(&m);
    m.client_software_name = kafka_string("test");
    m.client_software_version = kafka_string("1");
    kafka_door_ask(at, KAFKA_API_API_VERSIONS, 3, &m, &r);
    assert_int_equal(r.error_code, 0);
}

static void find_coordinator(struct kafka_door *at, const char *key, int8_t key_type)
{
    struct kafka_find_coordinator_request m;
    struct kafka_find_coordinator_response r;
    kafka_find_coordinator_request_init(&m);
    m.key = kafka_string(key);
    m.key_type = key_type;
    do {
        kafka_door_ask(at, KAFKA_API_FIND_COORDINATOR, 2, &m, &r);
    } while (r.error_code == KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(r.error_code, 0);
}

static void find(struct kafka_door *at)
{
    find_coordinator(at, ID, 1);
    find_coordinator(at, GROUP, 0);
    greet(at); /* connections that are older than the coordinator's leadership are closed once */
}

static void fill_init(struct kafka_init_producer_id_request *m, const struct producer *p)
{
    kafka_init_producer_id_request_init(m);
    m->transactional_id = kafka_string(ID);
    m->transaction_timeout_ms = TIMEOUT_MS;
    m->producer_id = p->id;
    m->producer_epoch = p->epoch;
}

/* @p->id -1: a new producer. Version 4 with EndTxn version 1 stands for librdkafka. */
static int16_t init(struct kafka_door *at, int16_t version, struct producer *p)
{
    struct kafka_init_producer_id_request m;
    struct kafka_init_producer_id_response r;
    fill_init(&m, p);
    kafka_door_ask(at, KAFKA_API_INIT_PRODUCER_ID, version, &m, &r);
    if (r.error_code == 0) {
        *p = (struct producer){r.producer_id, r.producer_epoch, {0, 0}};
    }
    return r.error_code;
}

static void fill_add(struct kafka_add_partitions_to_txn_request *m, const struct producer *p)
{
    static int32_t partitions[] = {0, 1};
    static struct kafka_add_partitions_to_txn_request_topic t;
    kafka_add_partitions_to_txn_request_init(m);
    t.name = kafka_string("t");
    t.partitions = partitions;
    t.partitions_count = 2;
    m->transactional_id = kafka_string(ID);
    m->producer_id = p->id;
    m->producer_epoch = p->epoch;
    m->topics = &t;
    m->topics_count = 1;
}

static int16_t add(struct kafka_door *at, const struct producer *p)
{
    struct kafka_add_partitions_to_txn_request m;
    struct kafka_add_partitions_to_txn_response r;
    fill_add(&m, p);
    kafka_door_ask(at, KAFKA_API_ADD_PARTITIONS_TO_TXN, 0, &m, &r);
    assert_int_equal(r.topics[0].partitions_count, 2);
    return r.topics[0].partitions[0].error_code;
}

static void fill_end(struct kafka_end_txn_request *m, const struct producer *p, bool commit)
{
    kafka_end_txn_request_init(m);
    m->transactional_id = kafka_string(ID);
    m->producer_id = p->id;
    m->producer_epoch = p->epoch;
    m->committed = commit;
}

static int16_t end(struct kafka_door *at, int16_t version, const struct producer *p, bool commit)
{
    struct kafka_end_txn_request m;
    struct kafka_end_txn_response r;
    fill_end(&m, p, commit);
    kafka_door_ask(at, KAFKA_API_END_TXN, version, &m, &r);
    return r.error_code;
}

/* One record. */
static struct kafka_produce_response_partition write_one(struct kafka_door *at, struct producer *p, int32_t partition,
                                                         bool transactional)
{
    static struct kafka_produce_response r;
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct kafka_produce_request m;
    struct kafka_produce_request_topic t;
    struct kafka_produce_request_partition part;
    struct record_builder b;
    uint8_t memory[256];
    uint8_t *bytes;
    size_t size;

    record_builder_init(&b, memory, sizeof memory);
    assert_int_equal(record_builder_append(&b, "k", 1, "v", 1, NULL, 0, 1), 0);
    stamp.producer_id = p->id;
    stamp.producer_epoch = p->epoch;
    stamp.base_sequence = p->sequence[partition];
    stamp.attributes = transactional ? RECORD_ATTRIBUTE_TRANSACTIONAL : 0;
    assert_int_equal(record_builder_finish(&b, &stamp, NULL, &bytes, &size), 0);
    kafka_produce_request_init(&m);
    kafka_produce_request_topic_init(&t);
    kafka_produce_request_partition_init(&part);
    part.index = partition;
    part.records = (struct kafka_bytes){bytes, (int32_t)size};
    t.name = kafka_string("t");
    t.partition_data = &part;
    t.partition_data_count = 1;
    if (transactional) {
        m.transactional_id = kafka_string(ID);
    }
    m.acks = -1;
    m.timeout_ms = 10000;
    m.topic_data = &t;
    m.topic_data_count = 1;
    kafka_door_ask(at, KAFKA_API_PRODUCE, produce_version, &m, &r);
    if (r.responses[0].partition_responses[0].error_code == 0) {
        p->sequence[partition]++;
    }
    return r.responses[0].partition_responses[0];
}

static int16_t write_in(struct kafka_door *at, struct producer *p, int32_t partition)
{
    return write_one(at, p, partition, true).error_code;
}

/* What a reader of committed records gets from partition 0: how far it may read, and how many records count. */
static int32_t read_committed(int64_t offset, int64_t *stable)
{
    struct fetch f = {.offset = offset, .leader_epoch = -1, .isolation_level = 1};
    struct kafka_fetch_response_partition p = fetch(&f);
    struct abort_filter filter = {.response = &p};
    const uint8_t *at = p.records.data;
    size_t left = p.records.length > 0 ? (size_t)p.records.length : 0;
    int32_t n = 0;

    assert_int_equal(p.error_code, 0);
    *stable = p.last_stable_offset;
    while (left > 0) {
        struct record_batch_header h;
        assert_int_equal(record_batch_peek(at, left, &h), 0);
        assert_true(record_batch_offset_next(&h) <= p.last_stable_offset);
        n += abort_filter_hides(&filter, at, &h) ? 0 : h.count;
        at += h.size;
        left -= h.size;
    }
    return n;
}

static bool is_stable(void *data)
{
    struct fetch f = {.leader_epoch = -1, .isolation_level = 1};
    struct kafka_fetch_response_partition p = fetch(&f);
    return p.last_stable_offset == p.high_watermark;
}

/* Markers are written after the answer. */
static void await_markers(void)
{
    for (int i = 0; i < 100 && !is_stable(NULL); i++) {
        door_run(&d, 50);
    }
    assert_true(is_stable(NULL));
}

static int setup_txn(void **state)
{
    setup(state);
    find(&k);
    produce_version = 7;
    offsets_version = 3;
    return 0;
}

/* ---- what readers see -------------------------------------------------------------------------------------------- */

/* The next fetch of a session for partition 0 from offset 0. NULL: the response leaves the partition out. */
static const struct kafka_fetch_response_partition *fetch_in_session(struct kafka_fetch_request *m)
{
    static struct kafka_fetch_response r;
    struct kafka_fetch_request_topic t = {.topic_id = topic, .partitions_count = 1};
    struct kafka_fetch_request_partition part;

    kafka_fetch_request_partition_init(&part);
    part.partition_max_bytes = BATCH_ROOM;
    t.partitions = &part;
    m->topics = &t;
    m->topics_count = m->session_epoch == 0;
    kafka_door_ask(&k, KAFKA_API_FETCH, 17, m, &r);
    assert_int_equal(r.error_code, 0);
    m->topics = NULL;
    m->session_id = r.session_id;
    m->session_epoch++;
    return r.responses_count == 0 ? NULL : &r.responses[0].partitions[0];
}

static void a_fetch_session_follows_the_last_stable_offset(void **state)
{
    const struct kafka_fetch_response_partition *got;
    struct producer p = {-1, -1, {0, 0}};
    struct kafka_fetch_request m;

    kafka_fetch_request_init(&m);
    m.session_epoch = 0;
    m.isolation_level = 1;
    assert_non_null(fetch_in_session(&m));
    assert_int_equal(init(&k, 4, &p), 0);
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    got = fetch_in_session(&m);
    assert_true(got != NULL && got->high_watermark == 1 && got->last_stable_offset == 0 && got->records.length == 0);
    assert_null(fetch_in_session(&m));
    m.isolation_level = 0; /* each request has its own */
    got = fetch_in_session(&m);
    assert_true(got != NULL && got->records.length > 0);
    m.isolation_level = 1;
    assert_null(fetch_in_session(&m));
    assert_int_equal(end(&k, 3, &p, false), 0);
    await_markers();
    got = fetch_in_session(&m);
    assert_true(got != NULL && got->last_stable_offset == 2 && got->aborted_transactions_count == 1);
}

static void records_count_from_the_commit_on(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    int64_t stable;

    assert_int_equal(init(&k, 4, &p), 0);
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    assert_int_equal(write_in(&k, &p, 1), 0);
    assert_int_equal(read_committed(0, &stable), 0);
    assert_int_equal(stable, 0);
    assert_int_equal(list_offset(NEWEST, 0, -1).offset, 2);
    assert_int_equal(end(&k, 1, &p, true), 0);
    await_markers();
    assert_int_equal(read_committed(0, &stable), 2);
    assert_int_equal(stable, 3);               /* with the marker */
    assert_int_equal(end(&k, 1, &p, true), 0); /* the answer was lost: again */
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    assert_int_equal(read_committed(0, &stable), 2);
    assert_int_equal(end(&k, 1, &p, true), 0);
    await_markers();
    assert_int_equal(read_committed(0, &stable), 3);
}

static void aborted_records_never_count(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    int64_t stable;

    assert_int_equal(init(&k, 3, &p), 0);
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    produce_one(0, 10, 1);
    assert_int_equal(read_committed(0, &stable), 0);
    assert_int_equal(end(&k, 3, &p, false), 0);
    await_markers();
    assert_int_equal(read_committed(0, &stable), 1);
    assert_int_equal(end(&k, 3, &p, false), 0);
    assert_int_equal(end(&k, 3, &p, true), KAFKA_ERROR_INVALID_TXN_STATE);
}

/* The partition forgets that a batch was aborted, while a fetch waits for more bytes or for the disk. */
static void delete_aborted_during_fetch(bool from_disk)
{
    struct shards *shards = cluster_shards(node_cluster(d.nodes[0].node));
    uint64_t *work_max_ns = &sim_world_knobs(d.world)->loop.work_max_ns;
    uint64_t usual_ns = *work_max_ns;
    struct kafka_fetch_request_partition part;
    struct kafka_fetch_request_topic t = {.topic_id = topic, .partitions = &part, .partitions_count = 1};
    struct producer p = {-1, -1, {0, 0}};
    struct kafka_fetch_request m;
    struct kafka_fetch_response r;
    struct kafka_door reader;

    assert_int_equal(init(&k, 3, &p), 0);
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    assert_int_equal(end(&k, 3, &p, false), 0);
    await_markers();
    kafka_fetch_request_partition_init(&part);
    part.partition_max_bytes = 1 << 20;
    kafka_fetch_request_init(&m);
    m.max_wait_ms = 5000;
    m.min_bytes = 100000;
    m.isolation_level = 1;
    m.topics = &t;
    m.topics_count = 1;
    kafka_door_open(&reader, &d, k.at);
    for (uint32_t i = 0; from_disk && i < shards_count(shards); i++) {
        wal_cache_shrink(shard_wal(shards_at(shards, i)), 0);
        *work_max_ns = 4000 * SIM_MS;
    }
    kafka_door_send(&reader, KAFKA_API_FETCH, 17, &m);
    door_run(&d, 10);
    *work_max_ns = usual_ns;
    assert_int_equal(delete_records(2).error_code, 0);
    assert_true(kafka_door_wait(&reader, KAFKA_API_FETCH, 17, &r, 10000));
    assert_true(r.responses[0].partitions[0].records.length == 0 ||
                r.responses[0].partitions[0].aborted_transactions_count == 1);
    kafka_door_close(&reader);
}

static void aborted_records_do_not_outlive_their_deletion(void **state)
{
    delete_aborted_during_fetch(false);
}

static void aborted_records_from_disk_do_not_outlive_their_deletion(void **state)
{
    delete_aborted_during_fetch(true);
}

static void a_new_producer_ends_what_the_old_one_left_open(void **state)
{
    struct producer old = {-1, -1, {0, 0}};
    struct producer p = {-1, -1, {0, 0}};
    int64_t stable;

    assert_int_equal(init(&k, 4, &old), 0);
    assert_int_equal(add(&k, &old), 0);
    assert_int_equal(write_in(&k, &old, 0), 0);
    assert_int_equal(init(&k, 4, &p), 0);
    assert_int_equal(p.id, old.id);
    assert_true(p.epoch > old.epoch);
    assert_int_equal(read_committed(0, &stable), 0);
    assert_int_equal(stable, 2);
    assert_int_equal(add(&k, &old), KAFKA_ERROR_INVALID_PRODUCER_EPOCH);
    assert_int_equal(end(&k, 1, &old, true), KAFKA_ERROR_INVALID_PRODUCER_EPOCH);
    assert_int_equal(end(&k, 2, &old, true), KAFKA_ERROR_PRODUCER_FENCED);
    assert_int_equal(write_in(&k, &old, 0), KAFKA_ERROR_INVALID_PRODUCER_EPOCH);
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    assert_int_equal(end(&k, 1, &p, true), 0);
}

static void a_transaction_that_is_open_for_too_long_is_aborted(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    int64_t stable;

    assert_int_equal(init(&k, 4, &p), 0);
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    door_run(&d, TIMEOUT_MS / 2);
    assert_int_equal(read_committed(0, &stable), 0);
    assert_int_equal(stable, 0);
    door_run(&d, TIMEOUT_MS / 2 + 3000);
    assert_int_equal(read_committed(0, &stable), 0);
    assert_int_equal(stable, 2);
    assert_int_equal(end(&k, 2, &p, true), KAFKA_ERROR_PRODUCER_FENCED);
    assert_int_equal(write_in(&k, &p, 0), KAFKA_ERROR_INVALID_PRODUCER_EPOCH);
    assert_int_equal(init(&k, 4, &p), 0); /* nobody else has taken the id, so it may ask for the next epoch */
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    assert_int_equal(end(&k, 2, &p, true), 0);
}

static void an_abort_after_a_commit_is_refused(void **state)
{
    struct producer p = {-1, -1, {0, 0}};

    assert_int_equal(init(&k, 3, &p), 0);
    assert_int_equal(end(&k, 3, &p, false), KAFKA_ERROR_INVALID_TXN_STATE);
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(end(&k, 3, &p, true), 0);
    for (int16_t version = 0; version <= 4; version++) {
        assert_int_equal(end(&k, version, &p, false), KAFKA_ERROR_INVALID_TXN_STATE);
        door_run(&d, 300);
    }
    assert_int_equal(end(&k, 3, &p, true), 0);
}

/* Our own protocol leaves aborted records out. A control batch in their place says where the reader continues. */
static void native_readers_get_committed_records_only(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct door_conn *c = door_connect(&d, 1);
    struct door_fetch f = {.part_max_bytes = 1 << 20, .max_bytes = 1 << 20};
    size_t all = 0;
    size_t bytes = 0;
    int64_t highest = 0;

    assert_int_equal(init(&k, 3, &p), 0);
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    assert_int_equal(door_wait_fetch(c, door_send_fetch(c, &topic, &f), 5000, &bytes, &highest), 0);
    assert_int_equal(bytes, 0);
    assert_int_equal(highest, 0);
    assert_int_equal(end(&k, 3, &p, false), 0);
    await_markers();
    assert_int_equal(door_wait_fetch(c, door_send_fetch(c, &topic, &f), 5000, &all, &highest), 0);
    assert_int_equal(highest, 2);
    assert_int_equal(all, RECORD_BATCH_HEADER_SIZE + 17); /* only the marker */
    f.part_max_bytes = 1;                                 /* only the aborted batch */
    assert_int_equal(door_wait_fetch(c, door_send_fetch(c, &topic, &f), 5000, &bytes, &highest), 0);
    assert_int_equal(bytes, all);
}

/* ---- offsets ----------------------------------------------------------------------------------------------------- */

static int16_t add_group(struct kafka_door *at, const struct producer *p)
{
    struct kafka_add_offsets_to_txn_request m;
    struct kafka_add_offsets_to_txn_response r;
    kafka_add_offsets_to_txn_request_init(&m);
    m.transactional_id = kafka_string(ID);
    m.producer_id = p->id;
    m.producer_epoch = p->epoch;
    m.group_id = kafka_string(GROUP);
    kafka_door_ask(at, KAFKA_API_ADD_OFFSETS_TO_TXN, 0, &m, &r);
    return r.error_code;
}

static void fill_commit(struct kafka_txn_offset_commit_request *m, const struct producer *p, int64_t offset)
{
    static struct kafka_txn_offset_commit_request_topic t;
    static struct kafka_txn_offset_commit_request_partition part;
    kafka_txn_offset_commit_request_init(m);
    kafka_txn_offset_commit_request_partition_init(&part);
    part.committed_offset = offset;
    t.name = kafka_string("t");
    t.partitions = &part;
    t.partitions_count = 1;
    m->transactional_id = kafka_string(ID);
    m->group_id = kafka_string(GROUP);
    m->producer_id = p->id;
    m->producer_epoch = p->epoch;
    m->topics = &t;
    m->topics_count = 1;
}

static int16_t commit_offset(struct kafka_door *at, const struct producer *p, int64_t offset)
{
    struct kafka_txn_offset_commit_request m;
    struct kafka_txn_offset_commit_response r;
    fill_commit(&m, p, offset);
    kafka_door_ask(at, KAFKA_API_TXN_OFFSET_COMMIT, offsets_version, &m, &r);
    return r.topics[0].partitions[0].error_code;
}

/* The committed offset of partition 0, or minus the error. */
static int64_t committed(bool stable)
{
    struct kafka_offset_fetch_request m;
    struct kafka_offset_fetch_response r;
    int32_t partition = 0;
    struct kafka_offset_fetch_request_topic t = {kafka_string("t"), &partition, 1};
    kafka_offset_fetch_request_init(&m);
    m.group_id = kafka_string(GROUP);
    m.topics = &t;
    m.topics_count = 1;
    m.require_stable = stable;
    kafka_door_ask(&k, KAFKA_API_OFFSET_FETCH, 7, &m, &r);
    assert_int_equal(r.error_code, 0);
    if (r.topics[0].partitions[0].error_code == KAFKA_ERROR_UNSTABLE_OFFSET_COMMIT) {
        assert_int_equal(r.topics[0].partitions[0].committed_offset, -1000); /* with -1, librdkafka would reset */
    }
    return r.topics[0].partitions[0].error_code != 0 ? -r.topics[0].partitions[0].error_code
                                                     : r.topics[0].partitions[0].committed_offset;
}

static void await_offset(int64_t offset)
{
    for (int i = 0; i < 100 && committed(true) != offset; i++) {
        door_run(&d, 50);
    }
    assert_int_equal(committed(true), offset);
}

static void offsets_count_when_the_transaction_does(void **state)
{
    struct producer p = {-1, -1, {0, 0}};

    assert_int_equal(init(&k, 4, &p), 0);
    assert_int_equal(commit_offset(&k, &p, 5), KAFKA_ERROR_INVALID_TXN_STATE); /* the group was not added */
    assert_int_equal(add_group(&k, &p), 0);
    assert_int_equal(commit_offset(&k, &p, 5), 0);
    assert_int_equal(committed(false), -1);
    assert_int_equal(committed(true), -KAFKA_ERROR_UNSTABLE_OFFSET_COMMIT);
    assert_int_equal(end(&k, 1, &p, true), 0);
    await_offset(5);
    assert_int_equal(add_group(&k, &p), 0);
    assert_int_equal(commit_offset(&k, &p, 9), 0);
    assert_int_equal(end(&k, 3, &p, false), 0);
    await_offset(5);
}

static int16_t commit_by_id(int16_t version, const struct uuid *id, int32_t generation, int64_t offset)
{
    struct kafka_offset_commit_request_partition part = {.committed_offset = offset, .committed_leader_epoch = -1};
    struct kafka_offset_commit_request_topic t = {kafka_string("t"), *id, &part, 1};
    struct kafka_offset_commit_request m;
    struct kafka_offset_commit_response r;

    kafka_offset_commit_request_init(&m);
    m.group_id = kafka_string(GROUP);
    m.generation_id_or_member_epoch = generation;
    m.topics = &t;
    m.topics_count = 1;
    kafka_door_ask(&k, KAFKA_API_OFFSET_COMMIT, version, &m, &r);
    assert_true(version < 10 || uuid_equal(&r.topics[0].topic_id, id));
    return r.topics[0].partitions[0].error_code;
}

/* @id NULL: all offsets of the group. */
static struct kafka_offset_fetch_response_group_partition fetch_by_id(const struct uuid *id)
{
    int32_t partition = 0;
    struct kafka_offset_fetch_request_group_topic t = {kafka_string(""), id != NULL ? *id : topic, &partition, 1};
    struct kafka_offset_fetch_request_group group;
    struct kafka_offset_fetch_request m;
    struct kafka_offset_fetch_response r;

    kafka_offset_fetch_request_init(&m);
    kafka_offset_fetch_request_group_init(&group);
    group.group_id = kafka_string(GROUP);
    group.topics = id != NULL ? &t : NULL;
    group.topics_count = id != NULL ? 1 : -1;
    m.groups = &group;
    m.groups_count = 1;
    kafka_door_ask(&k, KAFKA_API_OFFSET_FETCH, 10, &m, &r);
    assert_true(uuid_equal(&r.groups[0].topics[0].topic_id, &t.topic_id));
    return r.groups[0].topics[0].partitions[0];
}

static int16_t commit_in_transaction_by_id(const struct producer *p, const struct uuid *id, int32_t generation)
{
    struct kafka_txn_offset_commit_request m;
    struct kafka_txn_offset_commit_response r;

    fill_commit(&m, p, 9);
    m.topics[0].topic_id = *id;
    m.generation_id = generation;
    kafka_door_ask(&k, KAFKA_API_TXN_OFFSET_COMMIT, 6, &m, &r);
    assert_true(uuid_equal(&r.topics[0].topic_id, id));
    return r.topics[0].partitions[0].error_code;
}

static void offsets_name_their_topics_by_id(void **state)
{
    static const struct uuid unknown[] = {{{0}}, {{1, 2, 3}}};
    struct producer p = {-1, -1, {0, 0}};

    assert_int_equal(init(&k, 5, &p), 0);
    assert_int_equal(commit_by_id(8, &topic, 1, 5), KAFKA_ERROR_ILLEGAL_GENERATION);
    assert_int_equal(commit_by_id(10, &topic, 1, 5), KAFKA_ERROR_GROUP_ID_NOT_FOUND);
    assert_int_equal(commit_in_transaction_by_id(&p, &topic, 1), KAFKA_ERROR_GROUP_ID_NOT_FOUND);
    assert_int_equal(commit_by_id(10, &topic, -1, 5), 0);
    assert_int_equal(fetch_by_id(&topic).committed_offset, 5);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(commit_by_id(10, &unknown[i], -1, 6), KAFKA_ERROR_UNKNOWN_TOPIC_ID);
        assert_int_equal(commit_in_transaction_by_id(&p, &unknown[i], -1), KAFKA_ERROR_UNKNOWN_TOPIC_ID);
        assert_int_equal(fetch_by_id(&unknown[i]).error_code, KAFKA_ERROR_UNKNOWN_TOPIC_ID);
    }
    assert_int_equal(commit_in_transaction_by_id(&p, &topic, -1), 0);
    assert_int_equal(end(&k, 5, &p, true), 0);
    await_offset(9);
    assert_int_equal(fetch_by_id(NULL).committed_offset, 9);
}

static void a_commit_after_the_transactions_offsets_stays(void **state)
{
    struct producer p = {-1, -1, {0, 0}};

    assert_int_equal(init(&k, 4, &p), 0);
    assert_int_equal(add_group(&k, &p), 0);
    assert_int_equal(commit_offset(&k, &p, 5), 0);
    assert_int_equal(commit_by_id(10, &topic, -1, 8), 0);
    assert_int_equal(end(&k, 1, &p, true), 0);
    await_offset(8);
}

/* ---- the rules for old clients (node/fsm/txn) -------------------------------------------------------------------- */

/* A request on the older of two connections comes after the newer one has begun the next transaction. It is not
 * answered, and the connection is closed. Nothing behind it is answered either: Java's client would take that answer for
 * the missing one, and wait for ever. */
static void assert_closed(struct kafka_door *old, int16_t key, int16_t version, const void *request)
{
    struct kafka_api_versions_request next;
    uint8_t response[512];
    kafka_api_versions_request_init(&next);
    kafka_door_send(old, key, version, request);
    kafka_door_send(old, KAFKA_API_API_VERSIONS, 0, &next);
    assert_false(kafka_door_wait(old, key, version, response, 5000));
    assert_true(old->ended);
    door_run(&d, 50);
    assert_true(list_empty(&old->answers));
    kafka_door_close(old);
}

static void late_requests_of_an_older_connection_change_nothing(void **state)
{
    static const int16_t keys[] = {KAFKA_API_END_TXN, KAFKA_API_ADD_PARTITIONS_TO_TXN, KAFKA_API_INIT_PRODUCER_ID};
    struct producer p = {-1, -1, {0, 0}};
    int64_t stable;

    for (int i = 0; i < 3; i++) {
        struct kafka_door old;
        struct kafka_door new;
        struct kafka_end_txn_request end_request;
        struct kafka_add_partitions_to_txn_request add_request;
        struct kafka_init_producer_id_request init_request;
        const void *requests[] = {&end_request, &add_request, &init_request};
        struct producer nobody = {-1, -1, {0, 0}};

        kafka_door_open(&old, &d, 1);
        greet(&old);
        if (i == 0) {
            assert_int_equal(init(&old, 4, &p), 0);
        }
        assert_int_equal(add(&old, &p), 0);
        assert_int_equal(write_in(&k, &p, 0), 0);
        kafka_door_open(&new, &d, 1); /* the old one breaks, and with it the answer to EndTxn is lost */
        greet(&new);
        assert_int_equal(end(&new, 1, &p, true), 0);
        assert_int_equal(add(&new, &p), 0);
        assert_int_equal(write_in(&k, &p, 0), 0);
        (void)read_committed(0, &stable);
        fill_end(&end_request, &p, true);
        fill_add(&add_request, &p);
        fill_init(&init_request, &nobody);
        assert_closed(&old, keys[i], i == 2 ? 4 : 0, requests[i]);
        door_run(&d, 2000);
        assert_false(is_stable(NULL)); /* the transaction is still open, ... */
        assert_int_equal(write_in(&k, &p, 0), 0);
        assert_int_equal(end(&new, 1, &p, true), 0); /* ... and ends with everything in it */
        await_markers();
        assert_int_equal(read_committed(0, &stable), 3 * (i + 1));
        kafka_door_close(&new);
    }
}

static void a_connection_older_than_the_coordinator_is_closed_once(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct kafka_init_producer_id_request request;
    struct kafka_door old;

    kafka_door_open(&old, &d, 1);
    old.session.ctx.age = 1; /* as if it had been made before the leadership */
    fill_init(&request, &p);
    assert_closed(&old, KAFKA_API_INIT_PRODUCER_ID, 4, &request);
    assert_int_equal(init(&k, 4, &p), 0);
}

static void an_old_client_gets_a_new_epoch_after_an_abort(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct producer before;
    int64_t stable;

    assert_int_equal(init(&k, 4, &p), 0);
    assert_int_equal(end(&k, 1, &p, false), KAFKA_ERROR_UNKNOWN_PRODUCER_ID); /* AddPartitions was lost */
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    p.sequence[0] = 0; /* its answer was lost: librdkafka would give the next record the same number */
    before = p;
    assert_int_equal(end(&k, 1, &p, false), KAFKA_ERROR_UNKNOWN_PRODUCER_ID);
    assert_int_equal(init(&k, 4, &p), 0); /* waits for the markers */
    assert_int_equal(p.id, before.id);
    assert_int_equal(p.epoch, before.epoch + 1);
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    assert_int_equal(end(&k, 1, &p, true), 0);
    await_markers();
    assert_int_equal(list_offset(NEWEST, 0, -1).offset, 4); /* two records, two markers */
    (void)read_committed(0, &stable);
    assert_int_equal(stable, 4);
    before.sequence[0] = 1;
    assert_int_equal(write_in(&k, &before, 0), KAFKA_ERROR_INVALID_PRODUCER_EPOCH);
}

static void librdkafka_gets_a_new_epoch_after_an_abort_in_later_versions(void **state)
{
    /* The last one is not a software name but a client id. */
    static const char *const clients[] = {"librdkafka/9", "confluent-kafka-go/9", "apache-kafka-java/3", "rdkafka"};

    for (size_t i = 0; i < 4; i++) {
        snprintf(k.session.client, sizeof k.session.client, "%s", clients[i]);
        k.session.names_software = i < 3;
        for (int16_t versions = 0; versions < 6 * 5; versions++) {
            struct producer p = {-1, -1, {0, 0}};
            int16_t init_version = versions / 5;
            int16_t end_version = versions % 5;
            bool renews = i < 2 ? init_version >= 4 : init_version == 4 && end_version <= 1;

            assert_int_equal(init(&k, init_version, &p), 0);
            assert_int_equal(add(&k, &p), 0);
            assert_int_equal(end(&k, end_version, &p, false), renews ? KAFKA_ERROR_UNKNOWN_PRODUCER_ID : 0);
        }
    }
}

static void a_late_batch_opens_no_transaction(void **state)
{
    struct producer p = {-1, -1, {0, 0}};

    assert_int_equal(init(&k, 3, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), KAFKA_ERROR_INVALID_TXN_STATE);
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(end(&k, 3, &p, false), 0);
    door_run(&d, 1000);
    assert_int_equal(write_in(&k, &p, 0), KAFKA_ERROR_INVALID_TXN_STATE);
    assert_true(is_stable(NULL));
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    assert_int_equal(write_one(&k, &p, 0, false).error_code, KAFKA_ERROR_INVALID_TXN_STATE);
    assert_int_equal(end(&k, 3, &p, true), 0);
}

struct second_marker {
    struct partition_marker marker;
    struct shards *set;
    bool done;
};

static void marker_done(struct shard_op *op)
{
    container_of(op, struct second_marker, marker.op)->done = true;
}

static void send_marker(struct env *env, void *data)
{
    struct second_marker *m = data;
    m->marker.op.run = partition_marker_run;
    m->marker.op.done = marker_done;
    shards_submit(m->set, m->marker.group, &m->marker.op);
}

static bool is_done(void *data)
{
    return ((struct second_marker *)data)->done;
}

static void a_marker_that_comes_twice_does_not_end_the_next_transaction(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct cluster *c = node_cluster(d.nodes[0].node);
    struct second_marker m = {.set = cluster_shards(c)};
    int64_t stable;

    assert_int_equal(init(&k, 3, &p), 0);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(add(&k, &p), 0);
        assert_int_equal(write_in(&k, &p, 0), 0);
        if (i == 0) {
            assert_int_equal(end(&k, 3, &p, true), 0);
            await_markers();
        }
    }
    m.marker.group = metadata_fsm_topic(cluster_metadata(c), &topic)->partitions[0].group;
    m.marker.number = 1;
    m.marker.marker = (struct record_marker){.producer_id = p.id, .producer_epoch = p.epoch, .commit = true};
    assert_true(sim_node_call(d.nodes[0].machine, send_marker, &m));
    assert_true(door_until(&d, is_done, &m, 5000));
    assert_int_equal(m.marker.error, 0);
    assert_false(is_stable(NULL));
    assert_int_equal(end(&k, 3, &p, true), 0);
    await_markers();
    assert_int_equal(read_committed(0, &stable), 2);
}

static void late_offsets_of_an_older_connection_do_not_count(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct kafka_txn_offset_commit_request late;
    struct kafka_door old;
    struct kafka_door new;

    kafka_door_open(&old, &d, 1);
    greet(&old);
    assert_int_equal(init(&k, 4, &p), 0);
    assert_int_equal(add_group(&k, &p), 0);
    assert_int_equal(commit_offset(&old, &p, 5), 0);
    assert_int_equal(end(&k, 1, &p, true), 0);
    kafka_door_open(&new, &d, 1);
    greet(&new);
    assert_int_equal(add_group(&k, &p), 0);
    assert_int_equal(commit_offset(&new, &p, 10), 0);
    fill_commit(&late, &p, 5);
    assert_closed(&old, KAFKA_API_TXN_OFFSET_COMMIT, 3, &late);
    assert_int_equal(end(&k, 1, &p, true), 0);
    await_offset(10);
    /* Java keeps its epoch after an abort, so the abort itself ends the trust in older connections. */
    assert_int_equal(add_group(&k, &p), 0);
    assert_int_equal(end(&k, 3, &p, false), 0);
    door_run(&d, 1000);
    assert_int_equal(add_group(&k, &p), 0);
    fill_commit(&late, &p, 20);
    assert_closed(&new, KAFKA_API_TXN_OFFSET_COMMIT, 3, &late);
}

/* Like brod, which has one connection for each broker, and begins each transaction with InitProducerId. */
static void a_new_epoch_needs_no_new_connection(void **state)
{
    enum { ABORT, CRASH, TIMEOUT, COMMIT };

    for (int ending = ABORT; ending <= COMMIT; ending++) {
        struct producer p = {-1, -1, {0, 0}};

        assert_int_equal(init(&k, 0, &p), 0);
        assert_int_equal(add_group(&k, &p), 0);
        assert_int_equal(commit_offset(&k, &p, ending), 0);
        if (ending == TIMEOUT) {
            door_run(&d, TIMEOUT_MS + 2000);
        } else if (ending != CRASH) {
            assert_int_equal(end(&k, 0, &p, ending == COMMIT), 0);
        }
    }
    await_offset(COMMIT);
}

/* Like ruby-kafka. With ApiVersions it could be any old client, so its offsets must have arrived before the abort. */
static void a_client_that_never_retries_keeps_its_connection(void **state)
{
    struct kafka_txn_offset_commit_request late;
    struct producer p;
    struct kafka_door at;

    offsets_version = 2;
    for (int asks = 0; asks < 2; asks++) {
        p = (struct producer){-1, -1, {0, 0}};
        kafka_door_open(&at, &d, 1);
        at.session.asked_versions = asks;
        at.session.ctx.age = asks ? at.session.ctx.age : 1; /* older than the coordinator */
        assert_int_equal(init(&at, 0, &p), 0);
        for (int i = 0; i < 3; i++) {
            door_run(&d, 2000);
            assert_int_equal(add_group(&at, &p), 0);
            assert_int_equal(commit_offset(&at, &p, 10 * asks + i), 0);
            assert_int_equal(end(&at, 0, &p, i == 2), 0);
        }
        await_offset(10 * asks + 2);
        if (!asks) {
            kafka_door_close(&at);
        }
    }
    assert_int_equal(add_group(&at, &p), 0);
    assert_int_equal(end(&at, 0, &p, false), 0);
    assert_int_equal(add_group(&at, &p), 0);
    fill_commit(&late, &p, 20);
    assert_closed(&at, KAFKA_API_TXN_OFFSET_COMMIT, 2, &late);
}

/* It keeps its epoch, and its one connection is always older than the abort that it has sent on it. */
static void a_client_that_aborts_after_each_refusal_gets_through(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct kafka_txn_offset_commit_request m;
    struct kafka_door at;

    assert_int_equal(init(&k, 3, &p), 0);
    assert_int_equal(add_group(&k, &p), 0);
    fill_commit(&m, &p, 5);
    for (int refusals = 0; refusals <= TXN_REFUSALS_MAX; refusals++) {
        kafka_door_open(&at, &d, 1);
        greet(&at);
        assert_int_equal(end(&at, 3, &p, false), 0);
        assert_int_equal(add_group(&at, &p), 0);
        if (refusals < TXN_REFUSALS_MAX) {
            assert_closed(&at, KAFKA_API_TXN_OFFSET_COMMIT, 3, &m);
        }
    }
    assert_int_equal(commit_offset(&at, &p, 6), 0);
    assert_int_equal(end(&at, 3, &p, true), 0);
    await_offset(6);
    kafka_door_close(&at);
}

/* kafkajs retries after these errors, but not after a disconnect. */
static void old_versions_get_an_error_before_the_connection_is_closed(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct kafka_txn_offset_commit_request m;
    struct kafka_txn_offset_commit_response r;
    struct kafka_door old;
    struct kafka_door new;

    kafka_door_open(&old, &d, 1);
    old.session.ctx.age = 1;
    assert_int_equal(init(&old, 1, &p), KAFKA_ERROR_COORDINATOR_LOAD_IN_PROGRESS);
    assert_true(old.ended);
    kafka_door_close(&old);

    kafka_door_open(&old, &d, 1);
    assert_int_equal(init(&k, 1, &p), 0);
    assert_int_equal(add_group(&k, &p), 0);
    assert_int_equal(commit_offset(&old, &p, 5), 0);
    assert_int_equal(end(&k, 1, &p, true), 0);
    assert_int_equal(add_group(&k, &p), 0);
    assert_int_equal(end(&k, 1, &p, false), 0);
    assert_int_equal(add_group(&k, &p), 0);
    fill_commit(&m, &p, 20);
    kafka_door_ask(&old, KAFKA_API_TXN_OFFSET_COMMIT, 1, &m, &r);
    assert_int_equal(r.topics[0].partitions[0].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    assert_true(old.ended);
    kafka_door_close(&old);
    assert_int_equal(end(&k, 1, &p, true), 0);
    door_run(&d, 1000);
    assert_int_equal(committed(true), 5);

    kafka_door_open(&new, &d, 1);
    assert_int_equal(add_group(&k, &p), 0);
    assert_int_equal(commit_offset(&new, &p, 20), 0);
    assert_int_equal(end(&k, 1, &p, true), 0);
    await_offset(20);
    kafka_door_close(&new);
}

static void a_coordinator_closes_the_idle_connections_that_it_would_refuse(void **state)
{
    enum { OLD, NEW, NAMES_SOFTWARE, OTHER_USE, DOORS };
    struct kafka_find_coordinator_request m;
    struct kafka_find_coordinator_response r;
    struct kafka_door doors[DOORS];

    kafka_find_coordinator_request_init(&m);
    m.key = kafka_string(ID);
    for (int i = 0; i < DOORS; i++) {
        kafka_door_open(&doors[i], &d, 1);
        doors[i].session.ctx.age = i == NEW ? doors[i].session.ctx.age : 1;
        doors[i].session.names_software = i == NAMES_SOFTWARE;
        m.key_type = (int8_t)(i != OTHER_USE);
        kafka_door_ask(&doors[i], KAFKA_API_FIND_COORDINATOR, 2, &m, &r);
        assert_int_equal(r.error_code, 0);
    }
    door_run(&d, 400);
    assert_false(doors[OLD].ended);
    door_run(&d, 1000);
    for (int i = 0; i < DOORS; i++) {
        assert_int_equal(doors[i].ended, i == OLD);
        kafka_door_close(&doors[i]);
    }
}

static unsigned coordinator_by(unsigned node)
{
    struct kafka_find_coordinator_request m;
    struct kafka_find_coordinator_response r;
    struct kafka_door at;

    kafka_door_open(&at, &d, node);
    find(&at);
    kafka_find_coordinator_request_init(&m);
    m.key = kafka_string(ID);
    m.key_type = 1;
    kafka_door_ask(&at, KAFKA_API_FIND_COORDINATOR, 2, &m, &r);
    kafka_door_close(&at);
    return (unsigned)r.node_id;
}

/* The old coordinator would take the commit of the second transaction for a repetition of the first one's. */
static void bypassed(struct shard_op *op)
{
    assert_int_equal(container_of(op, struct txn_op, op)->error, 0);
    txn_free(container_of(op, struct txn_op, op)->txn);
}

/* Straight to the coordinator, so nobody writes markers. */
static void bypass(struct env *env, void *data)
{
    static struct txn_op op;

    op = (struct txn_op){.op = {.run = txn_op_run, .done = bypassed}, .request = *(struct txn_request *)data};
    op.group = service_internal_group(node_service(d.nodes[0].node), ID);
    shards_submit(cluster_shards(node_cluster(d.nodes[0].node)), op.group, &op.op);
}

static void a_transaction_whose_marker_was_lost_ends_as_it_was_decided(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    int64_t stable;

    d.sim->oracles_off = FLEET_ORACLE_ORPHANS;
    assert_int_equal(init(&k, 3, &p), 0);
    for (int number = 1; number <= 2; number++) {
        struct txn_request r = {
            .verb = TXN_END, .id = ID, .producer_id = p.id, .epoch = p.epoch, .commit = number == 1};

        assert_int_equal(add(&k, &p), 0);
        assert_int_equal(write_in(&k, &p, 0), 0);
        door_run(&d, 50000);
        assert_false(is_stable(NULL)); /* it is only slow */
        assert_true(sim_node_call(d.nodes[0].machine, bypass, &r));
        door_run(&d, 100);
        r = (struct txn_request){.verb = TXN_MARKED, .id = ID, .number = number};
        assert_true(sim_node_call(d.nodes[0].machine, bypass, &r));
        assert_false(is_stable(NULL));
        jobs_cancel_at(node_service(d.nodes[0].node), &txn_orphans_job, (uint32_t)number - 1); /* it has two steps */
        door_run(&d, 35000);
        assert_false(jobs_cancel_is_pending(node_service(d.nodes[0].node)));
        assert_true(is_stable(NULL));
        assert_int_equal(read_committed(0, &stable), 1);
    }
}

static void a_deposed_coordinator_confirms_no_commit(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct kafka_end_txn_request m;
    struct kafka_end_txn_response r;
    struct kafka_door new;
    unsigned old;

    door_defaults(&d);
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 2, 3, &topic), 0);
    old = coordinator_by(1);
    kafka_door_open(&k, &d, old);
    greet(&k);
    assert_int_equal(init(&k, 4, &p), 0);
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(end(&k, 1, &p, true), 0);
    door_run(&d, 1000);
    sim_net_partition(d.world, 1ull << sim_node_id(d.nodes[old - 1].machine));
    while (coordinator_by(old % 3 + 1) == old) {
        door_run(&d, 10);
    }
    kafka_door_open(&new, &d, coordinator_by(old % 3 + 1));
    greet(&new);
    assert_int_equal(add(&new, &p), 0);
    fill_end(&m, &p, true);
    kafka_door_send(&k, KAFKA_API_END_TXN, 1, &m);
    door_run(&d, 50);
    sim_net_heal(d.world);
    assert_true(kafka_door_wait(&k, KAFKA_API_END_TXN, 1, &r, 10000));
    assert_int_equal(r.error_code, KAFKA_ERROR_NOT_COORDINATOR);
    kafka_door_close(&new);
}

/* ---- transaction.version 2 --------------------------------------------------------------------------------------- */

static int16_t end_2(struct producer *p, bool commit)
{
    struct kafka_end_txn_request m;
    struct kafka_end_txn_response r;
    fill_end(&m, p, commit);
    kafka_door_ask(&k, KAFKA_API_END_TXN, 5, &m, &r);
    if (r.error_code == 0) {
        *p = (struct producer){r.producer_id, r.producer_epoch, {0, 0}};
    }
    return r.error_code;
}

static void parts_add_themselves_and_each_end_raises_the_epoch(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct kafka_txn_offset_commit_request m;
    struct kafka_txn_offset_commit_response r;
    struct producer late;
    int64_t stable;

    produce_version = 12;
    assert_int_equal(init(&k, 5, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    fill_commit(&m, &p, 5);
    kafka_door_ask(&k, KAFKA_API_TXN_OFFSET_COMMIT, 5, &m, &r);
    assert_int_equal(r.topics[0].partitions[0].error_code, 0);
    late = p;
    assert_int_equal(end_2(&p, true), 0);
    assert_int_equal(p.epoch, late.epoch + 1);
    assert_int_equal(write_in(&k, &p, 0), 0); /* waits for the markers inside the node */
    assert_int_equal(committed(true), 5);
    assert_int_equal(write_in(&k, &late, 1), KAFKA_ERROR_INVALID_PRODUCER_EPOCH);
    assert_int_equal(end_2(&late, true), KAFKA_ERROR_PRODUCER_FENCED);
    p.sequence[1] = 1;
    assert_int_not_equal(write_in(&k, &p, 1), 0);
    assert_int_not_equal(write_in(&k, &p, 1), 0); /* in version 1, it might have been forgotten */
    assert_int_equal(end_2(&p, false), 0);
    await_markers();
    assert_int_equal(read_committed(0, &stable), 1);
}

static void the_transaction_with_the_last_epoch_gets_its_markers(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    int64_t first_id;
    int64_t stable;

    produce_version = 12;
    assert_int_equal(init(&k, 5, &p), 0);
    first_id = p.id;
    while (p.epoch < TXN_EPOCH_MAX) {
        assert_int_equal(end_2(&p, false), 0);
    }
    for (int epoch = 0; epoch < 2; epoch++) {
        assert_int_equal(write_in(&k, &p, 0), 0);
        assert_int_equal(end_2(&p, true), 0);
        assert_true(p.id != first_id && p.epoch == epoch);
    }
    await_markers();
    assert_int_equal(read_committed(0, &stable), 2);
}

/* ---- people ------------------------------------------------------------------------------------------------------ */

static void open_transactions_are_listed_and_described(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct kafka_list_transactions_request lm;
    struct kafka_list_transactions_response lr;
    struct kafka_describe_transactions_request dm;
    struct kafka_describe_transactions_response dr;
    struct kafka_string id = kafka_string(ID);
    struct kafka_string states[] = {kafka_string("Ongoing"), kafka_string("Sleeping")};

    assert_int_equal(init(&k, 4, &p), 0);
    assert_int_equal(add(&k, &p), 0);
    kafka_list_transactions_request_init(&lm);
    lm.state_filters = states;
    lm.state_filters_count = 2;
    kafka_door_ask(&k, KAFKA_API_LIST_TRANSACTIONS, 1, &lm, &lr);
    assert_int_equal(lr.error_code, 0);
    assert_int_equal(lr.unknown_state_filters_count, 1);
    assert_int_equal(lr.transaction_states_count, 1);
    assert_true(kafka_string_equal(lr.transaction_states[0].transactional_id, id));
    kafka_describe_transactions_request_init(&dm);
    dm.transactional_ids = &id;
    dm.transactional_ids_count = 1;
    kafka_door_ask(&k, KAFKA_API_DESCRIBE_TRANSACTIONS, 0, &dm, &dr);
    assert_int_equal(dr.transaction_states[0].error_code, 0);
    assert_int_equal(dr.transaction_states[0].producer_id, p.id);
    assert_int_equal(dr.transaction_states[0].topics_count, 1);
    assert_int_equal(dr.transaction_states[0].topics[0].partitions_count, 2);
    assert_int_equal(end(&k, 3, &p, true), 0);
    id = kafka_string("nobody");
    kafka_door_ask(&k, KAFKA_API_DESCRIBE_TRANSACTIONS, 0, &dm, &dr);
    assert_int_equal(dr.transaction_states[0].error_code, KAFKA_ERROR_TRANSACTIONAL_ID_NOT_FOUND);
}

static int cancel_after = -1; /* events of the world; -1: never */

static void ask_and_cancel(int16_t key, const void *request, void *response)
{
    kafka_door_send(&k, key, 2, request);
    if (cancel_after >= 0) {
        door_cancel_tasks(&d, 1, (unsigned)cancel_after);
    }
    assert_true(kafka_door_wait(&k, key, 2, response, 40000));
}

/* How many ids are listed, or minus the error. */
static int32_t list_matching(const char *pattern)
{
    struct kafka_list_transactions_request m;
    struct kafka_list_transactions_response r;

    kafka_list_transactions_request_init(&m);
    m.transactional_id_pattern = kafka_string(pattern);
    ask_and_cancel(KAFKA_API_LIST_TRANSACTIONS, &m, &r);
    return r.error_code != 0 ? -r.error_code : r.transaction_states_count;
}

static void a_pattern_must_match_the_whole_id(void **state)
{
    struct producer p = {-1, -1, {0, 0}};

    assert_int_equal(list_matching("("), -KAFKA_ERROR_INVALID_REGULAR_EXPRESSION);
    assert_int_equal(init(&k, 4, &p), 0);
    assert_int_equal(list_matching(NULL), 1);
    assert_int_equal(list_matching(""), 1);
    assert_int_equal(list_matching("pay.*"), 1);
    assert_int_equal(list_matching("pay"), 0);
}

static void describing_does_not_count_as_the_producers_connection(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct kafka_string id = kafka_string(ID);
    struct kafka_describe_transactions_request m = {&id, 1};
    struct kafka_describe_transactions_response r;
    struct kafka_door admin;

    assert_int_equal(init(&k, 4, &p), 0);
    kafka_door_open(&admin, &d, 1);
    for (int newer = 1; newer >= 0; newer--) {
        greet(newer ? &admin : &k);
        assert_int_equal(add(&k, &p), 0);
        kafka_door_ask(&admin, KAFKA_API_DESCRIBE_TRANSACTIONS, 0, &m, &r);
        assert_int_equal(r.transaction_states[0].error_code, 0);
        assert_int_equal(add(&k, &p), 0);
    }
    kafka_door_close(&admin);
}

static int16_t write_marker(const struct producer *p, int32_t partition, bool commit)
{
    struct kafka_write_txn_markers_request_topic t = {kafka_string("t"), &partition, 1};
    struct kafka_write_txn_markers_request_marker marker = {p->id, p->epoch, commit, &t, 1, 0, 0};
    struct kafka_write_txn_markers_request m = {&marker, 1};
    struct kafka_write_txn_markers_response r;

    ask_and_cancel(KAFKA_API_WRITE_TXN_MARKERS, &m, &r);
    assert_int_equal(r.markers[0].producer_id, p->id);
    assert_int_equal(r.markers[0].topics[0].partitions[0].partition_index, partition);
    return r.markers[0].topics[0].partitions[0].error_code;
}

static void an_operator_aborts_the_whole_transaction_from_one_partition(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct producer stale;
    int64_t stable;

    produce_version = 12;
    assert_int_equal(init(&k, 5, &p), 0);
    stale = p;
    assert_int_equal(end_2(&p, false), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    assert_int_equal(write_in(&k, &p, 1), 0);
    assert_int_equal(write_marker(&p, 2, false), KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(write_marker(&p, 1, true), KAFKA_ERROR_INVALID_REQUEST);
    assert_int_equal(write_marker(&stale, 1, false), KAFKA_ERROR_INVALID_PRODUCER_EPOCH);
    assert_false(is_stable(NULL));
    assert_int_equal(write_marker(&p, 1, false), 0);
    assert_int_equal(read_committed(0, &stable), 0);
    assert_int_equal(stable, 2);
    assert_int_equal(write_marker(&p, 1, false), 0); /* the answer was lost: again */
    assert_int_not_equal(end_2(&p, true), 0);
    assert_int_equal(end_2(&p, false), 0);
    assert_int_equal(write_in(&k, &p, 0), 0);
    assert_int_equal(end_2(&p, true), 0);
}

static int16_t commit_offset_2(const struct producer *p, int64_t offset)
{
    struct kafka_txn_offset_commit_request m;
    struct kafka_txn_offset_commit_response r;

    fill_commit(&m, p, offset);
    kafka_door_ask(&k, KAFKA_API_TXN_OFFSET_COMMIT, 5, &m, &r);
    return r.topics[0].partitions[0].error_code;
}

static void transact(struct producer *p, int64_t offset)
{
    assert_int_equal(commit_offset_2(p, offset), 0);
    assert_int_equal(write_in(&k, p, 0), 0);
    assert_int_equal(end_2(p, true), 0);
}

static void assert_described(const char *state, int32_t topics)
{
    struct kafka_string id = kafka_string(ID);
    struct kafka_describe_transactions_request m = {.transactional_ids = &id, .transactional_ids_count = 1};
    struct kafka_describe_transactions_response r;

    kafka_door_ask(&k, KAFKA_API_DESCRIBE_TRANSACTIONS, 0, &m, &r);
    assert_true(kafka_string_equal(r.transaction_states[0].transaction_state, kafka_string(state)));
    assert_int_equal(r.transaction_states[0].topics_count, topics);
}

static void assert_listed(const char *state)
{
    struct kafka_list_transactions_request m;
    struct kafka_list_transactions_response r;

    kafka_list_transactions_request_init(&m);
    kafka_door_ask(&k, KAFKA_API_LIST_TRANSACTIONS, 1, &m, &r);
    assert_int_equal(r.transaction_states_count, 1);
    assert_true(kafka_string_equal(r.transaction_states[0].transaction_state, kafka_string(state)));
}

/* In virtual time: one sync for the offsets, one for the records, and one for the decision. */
static void a_transaction_like_the_last_waits_for_three_syncs(void **state)
{
    struct sim_disk_knobs *disk = sim_node_disk_knobs(d.nodes[0].machine);
    struct producer p = {-1, -1, {0, 0}};
    uint64_t fastest_ns = UINT64_MAX;

    produce_version = 12;
    disk->sync_min_ns = disk->sync_max_ns = 2 * SIM_MS;
    assert_int_equal(init(&k, 5, &p), 0);
    for (int i = 0; i < 10; i++) {
        uint64_t begun_ns = sim_world_now(d.world);
        transact(&p, i);
        uint64_t took_ns = sim_world_now(d.world) - begun_ns;
        fastest_ns = took_ns < fastest_ns ? took_ns : fastest_ns;
    }
    assert_in_range(fastest_ns, 3 * disk->sync_min_ns, 4 * disk->sync_min_ns - 1);
    await_offset(9);
    assert_described("CompleteCommit", 0);
}

/* The last entry of the coordinator is a commit, whatever the producer has done since. */
static void a_new_coordinator_finds_out_whether_the_next_transaction_has_begun(void **state)
{
    enum ending { COMMIT, TIMEOUT, SUCCESSOR, OPERATOR };
    static const struct {
        bool writes;
        bool sends_offsets;
        enum ending ending;
    } rows[] = {{true, true, COMMIT},    {false, false, TIMEOUT}, {true, false, TIMEOUT},
                {false, true, TIMEOUT}, {true, true, SUCCESSOR}, {true, true, OPERATOR}};

    produce_version = 12;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct producer p = {-1, -1, {0, 0}};
        bool begun = rows[i].writes || rows[i].sends_offsets;
        int64_t stable;

        assert_int_equal(init(&k, 5, &p), 0);
        transact(&p, 5);
        struct producer late = {p.id, (int16_t)(p.epoch - 1), {0, 0}};
        assert_true(!rows[i].sends_offsets || commit_offset_2(&p, 9) == 0);
        int64_t offset = rows[i].writes ? write_one(&k, &p, 0, true).base_offset : -1;
        kafka_door_close(&k);
        sim_node_kill(d.nodes[0].machine, SIM_END_POWER);
        door_start(&d, 1);
        door_run(&d, 5000);
        kafka_door_open(&k, &d, 1);
        find(&k);
        assert_described(begun ? "Ongoing" : "CompleteCommit", begun);
        if (rows[i].ending == COMMIT) {
            assert_int_equal(end_2(&p, true), 0);
        } else if (rows[i].ending == SUCCESSOR) {
            assert_int_equal(init(&k, 5, &(struct producer){-1, -1, {0, 0}}), 0);
        } else if (rows[i].ending == OPERATOR) {
            assert_int_equal(write_marker(&p, 0, false), 0);
        } else {
            door_run(&d, TIMEOUT_MS);
        }
        await_markers();
        await_offset(rows[i].ending == COMMIT ? 9 : 5);
        assert_true(!rows[i].writes || read_committed(offset, &stable) == (rows[i].ending == COMMIT));
        if (!begun) { /* an idle producer is not fenced, and learns the truth about its last transaction */
            assert_int_equal(end_2(&late, false), KAFKA_ERROR_INVALID_TXN_STATE);
            transact(&p, 5);
        }
    }
}

static void reconnect(unsigned node)
{
    kafka_door_close(&k);
    kafka_door_open(&k, &d, node);
    greet(&k);
}

static int16_t add_one(const struct producer *p, int32_t partition)
{
    struct kafka_add_partitions_to_txn_request m;
    struct kafka_add_partitions_to_txn_response r;

    fill_add(&m, p);
    m.topics[0].partitions += partition;
    m.topics[0].partitions_count = 1;
    kafka_door_ask(&k, KAFKA_API_ADD_PARTITIONS_TO_TXN, 0, &m, &r);
    return r.topics[0].partitions[0].error_code;
}

/* Writes to partition 1, and with @both to partition 0. Ends at the coordinator, which it finds through @leaders[1]. */
static void write_to(struct producer *p, const unsigned leaders[2], bool both)
{
    unsigned coordinator = coordinator_by(leaders[1]);

    for (int32_t partition = 1; partition >= !both; partition--) {
        reconnect(coordinator);
        for (int tries = 0; produce_version < 12 && add_one(p, partition) != 0; tries++) {
            assert_in_range(tries, 0, 3);
        }
        reconnect(leaders[partition]);
        assert_int_equal(write_in(&k, p, partition), 0);
    }
    reconnect(coordinator);
}

static void commit_soon(struct producer *p)
{
    for (int tries = 0; (produce_version < 12 ? end(&k, 3, p, true) : end_2(p, true)) != 0; tries++) {
        assert_in_range(tries, 0, 3);
    }
}

/* Stops @down too, unless that is 0. @k is connected to the next coordinator then. */
static void restart_coordinator(unsigned up, unsigned down)
{
    unsigned old = coordinator_by(up);

    kafka_door_close(&k);
    door_kill(&d, old);
    if (down != 0 && down != old) {
        door_kill(&d, down);
    }
    if (old != down) {
        door_start(&d, old);
    }
    door_run(&d, 5000);
    kafka_door_open(&k, &d, coordinator_by(up));
    greet(&k);
}

/* Three nodes. Each partition of "t" has one replica, on @leaders. @k is connected to the coordinator. */
static void open_without_replication(unsigned leaders[2])
{
    door_defaults(&d);
    door_open(&d, 3);
    assert_int_equal(door_create_topic(&d, "t", 2, 1, &topic), 0);
    leaders[0] = door_leader(&d, &topic, 0);
    leaders[1] = door_leader(&d, &topic, 1);
    assert_int_not_equal(leaders[0], leaders[1]);
    kafka_door_open(&k, &d, coordinator_by(1));
    greet(&k);
}

/* A new coordinator cannot know whether the second transaction has written to partition 0, which is offline. */
static void an_offline_partition_of_an_earlier_transaction_stops_no_later_one(void **state)
{
    for (int row = 0; row < 4; row++) {
        struct producer p = {-1, -1, {0, 0}};
        bool has_written = row % 2 != 0;
        unsigned leaders[2];
        int64_t stable;

        if (row > 0) {
            teardown(state);
        }
        produce_version = row < 2 ? 7 : 12;
        open_without_replication(leaders);
        assert_int_equal(init(&k, 5, &p), 0);
        write_to(&p, leaders, true);
        commit_soon(&p);
        write_to(&p, leaders, has_written);
        restart_coordinator(leaders[1], leaders[0]);
        for (int i = 0; i < 3; i++) {
            commit_soon(&p);
            write_to(&p, leaders, false);
        }
        assert_true(row >= 2 || add_one(&p, 0) == KAFKA_ERROR_CONCURRENT_TRANSACTIONS);
        assert_int_equal(init(&k, 5, &p), 0);
        restart_coordinator(leaders[1], 0); /* only the stored state has the missing markers now */
        assert_described("PrepareCommit", 1);
        assert_listed("PrepareCommit");
        door_start(&d, leaders[0]);
        door_run(&d, 5000);
        reconnect(leaders[0]);
        await_markers();
        assert_true(read_committed(0, &stable) > 0);
        assert_int_equal(stable, 2 + 2 * has_written); /* with the markers */
        assert_int_equal(read_committed(2, &stable), has_written);
        write_to(&p, leaders, true);
        commit_soon(&p);
        reconnect(leaders[0]);
        await_markers();
        assert_int_equal(read_committed(stable, &stable), 1);
    }
}

static void take_point(struct door_conn *admin)
{
    Cairn__Native__BackupRequest m = CAIRN__NATIVE__BACKUP_REQUEST__INIT;

    m.action = CAIRN__NATIVE__BACKUP_ACTION__BACKUP_NOW;
    assert_int_equal(access_call(admin, CALL_BACKUP, &m.base), 0);
    door_run(&d, 15000);
}

/* Restores "t" from the newest point, and makes the copy the topic that the test reads. */
static void restore_topic(struct door_conn *admin)
{
    Cairn__Native__RestoreRequest m = CAIRN__NATIVE__RESTORE_REQUEST__INIT;
    const struct metadata_fsm *all = service_metadata(k.session.service);
    char *name = (char[]){"t"};

    m.action = CAIRN__NATIVE__RESTORE_ACTION__RESTORE_START;
    m.request_id = 1;
    m.allow_partial = true;
    m.url = (char[]){URL};
    m.topics = &name;
    m.n_topics = 1;
    m.new_name = (char[]){"copy"};
    assert_int_equal(access_call(admin, CALL_RESTORE, &m.base), 0);
    door_run(&d, 10000);
    assert_int_equal(metadata_fsm_restore_job(all)->phase, RESTORE_READY);
    m.action = CAIRN__NATIVE__RESTORE_ACTION__RESTORE_FINISH;
    assert_int_equal(access_call(admin, CALL_RESTORE, &m.base), 0);
    door_run(&d, 2000);
    topic = metadata_fsm_topic_named(all, "copy")->id;
}

/* Partition 0 is in the point with its record, but without the marker (I13). That is deferred, or it is for a producer
 * id whose epochs this commit has used up. */
static void a_restore_commits_what_lacked_its_marker(void **state)
{
    for (int defers = 1; defers >= 0; defers--) {
        struct producer p = {-1, -1, {0, 0}};
        unsigned leaders[2];
        int64_t stable;

        if (!defers) {
            teardown(state);
        }
        produce_version = 12;
        open_without_replication(leaders);
        struct door_conn *admin = door_connect_admin(&d, leaders[1]);
        assert_int_equal(access_wait(admin, access_send_config(admin, "backup.interval.ms", "3600000")), 0);
        assert_int_equal(access_wait(admin, access_send_config(admin, "bucket.url", URL)), 0);
        assert_int_equal(init(&k, 5, &p), 0);
        while (!defers && p.epoch < TXN_EPOCH_MAX) {
            assert_int_equal(end_2(&p, false), 0);
        }
        write_to(&p, leaders, true);
        take_point(admin);
        door_disconnect(admin);
        if (defers) {
            restart_coordinator(leaders[1], leaders[0]);
        } else {
            assert_int_not_equal(coordinator_by(1), leaders[0]);
            door_kill(&d, leaders[0]);
        }
        commit_soon(&p);
        if (defers) {
            write_to(&p, leaders, false);
            commit_soon(&p);
        }
        door_run(&d, 5000);
        admin = door_connect_admin(&d, leaders[1]);
        take_point(admin);
        restore_topic(admin);
        door_disconnect(admin);
        reconnect(door_leader(&d, &topic, 0));
        assert_int_equal(read_committed(0, &stable), 1);
    }
}

static struct partition *first_partition(void)
{
    uint64_t group = metadata_fsm_topic(service_metadata(k.session.service), &topic)->partitions[0].group;

    return partition_find(shards_of_group(cluster_shards(node_cluster(d.nodes[0].node)), group), group);
}

static bool markers_have_expired(void *data)
{
    return group_extract(first_partition()->replica.group)->expired > 0;
}

/* Offset 0 is aborted, 1 is in no transaction, 2 is the abort marker, 3 is committed, and 4 is its marker. */
static void abort_and_commit(void)
{
    struct producer p = {-1, -1, {0, 0}};

    assert_int_equal(init(&k, 3, &p), 0);
    for (int commits = 0; commits <= 1; commits++) {
        assert_int_equal(add(&k, &p), 0);
        assert_int_equal(write_in(&k, &p, 0), 0);
        if (!commits) {
            produce_one(0, 10, 1);
        }
        assert_int_equal(end(&k, 3, &p, commits), 0);
        await_markers();
    }
}

/* The backup has a snapshot from before the abort marker expired, and an extract from afterwards. */
static void a_restore_shows_what_was_committed_after_an_expired_abort(void **state)
{
    size_t n_aborted;
    int64_t stable;

    assert_int_equal(set_config("retention.ms", "-1", SET), 0);
    abort_and_commit();
    assert_int_equal(set_config("segment.ms", "1000", SET), 0);
    assert_int_equal(set_config("delete.retention.ms", "1000", SET), 0);
    assert_int_equal(set_config("cleanup.policy", "compact", SET), 0);
    assert_true(door_until(&d, markers_have_expired, NULL, 10 * TIMEOUT_MS));
    assert_int_equal(read_committed(0, &stable), 2);

    struct door_conn *admin = door_connect_admin(&d, 1);
    assert_int_equal(access_wait(admin, access_send_config(admin, "bucket.url", URL)), 0);
    take_point(admin);
    restore_topic(admin);
    door_disconnect(admin);
    (void)transactions_aborted(partition_fsm_transactions(first_partition()->fsm), &n_aborted);
    assert_int_equal(n_aborted, 1); /* as in the topics that earlier releases have restored */
    assert_int_equal(read_committed(0, &stable), 2);

    struct fetch before_marker = {.leader_epoch = -1, .isolation_level = 1, .part_max_bytes = 1};
    assert_int_equal(fetch(&before_marker).aborted_transactions_count, 0);
}

static bool is_compacted(void *data)
{
    return first_partition()->index.extract.compacted == partition_fsm_high_watermark(first_partition()->fsm);
}

/* A letter for each batch with records that @client_id gets: t is transactional, p is plain, and m is a marker. */
static void expect_batches(const char *client_id, const char *expected)
{
    struct fetch f = {.leader_epoch = -1};
    struct record_batch_header h;
    char got[16] = "";
    size_t n = 0;

    service_identity_set_client(&k.session.who, client_id, strlen(client_id));
    while (f.offset < partition_fsm_high_watermark(first_partition()->fsm)) {
        struct kafka_bytes records = fetch(&f).records;
        assert_int_equal(record_batch_peek(records.data, (size_t)records.length, &h), 0);
        assert_true(record_batch_intact(records.data, h.size));
        assert_true(n + 1 < sizeof got);
        if (record_batch_is_control(&h) && h.producer_id >= 0) {
            assert_true(record_batch_is_transactional(&h));
            got[n++] = 'm';
        } else if (!record_batch_is_control(&h) && h.count > 0) {
            got[n++] = record_batch_is_transactional(&h) ? 't' : 'p';
        }
        f.offset = record_batch_offset_next(&h);
    }
    assert_string_equal(got, expected);
}

static void a_mirror_needs_no_marker_for_compacted_records(void **state)
{
    assert_int_equal(set_config("retention.ms", "-1", SET), 0);
    abort_and_commit();
    expect_batches(MIRROR_CLIENT_ID, "tpmtm");

    assert_int_equal(set_config("segment.ms", "1000", SET), 0);
    assert_int_equal(set_config("cleanup.policy", "compact", SET), 0);
    assert_true(door_until(&d, is_compacted, NULL, 10 * TIMEOUT_MS));
    expect_batches(MIRROR_CLIENT_ID, "pmpm"); /* the markers may expire before its next fetch */
    expect_batches("consumer", "pmtm");

    assert_int_equal(set_config("delete.retention.ms", "1000", SET), 0);
    assert_true(door_until(&d, markers_have_expired, NULL, 10 * TIMEOUT_MS));
    assert_int_equal(set_config("cleanup.policy", "delete", SET), 0);
    struct producer p = {-1, -1, {0, 0}};
    assert_int_equal(init(&k, 3, &p), 0);
    assert_int_equal(add(&k, &p), 0);
    assert_int_equal(write_in(&k, &p, 0), 0); /* at the first offset that is not compacted */
    assert_int_equal(end(&k, 3, &p, false), 0);
    await_markers();
    expect_batches(MIRROR_CLIENT_ID, "pptm");
    expect_batches("consumer", "pttm");
}

static void note_fetched(struct shard_op *op)
{
    op->done = NULL;
}

/* Compaction may remove the marker between two reads of one fetch, and an operator may give up a corrupt one. */
static void aborted_records_without_their_marker_are_left_out(void **state)
{
    struct partition_fetch f = {.op = {.run = partition_fetch_run, .done = note_fetched}, .stable = true};

    abort_and_commit();
    f.group = first_partition()->replica.id;
    shards_submit(cluster_shards(node_cluster(d.nodes[0].node)), f.group, &f.op);
    door_run(&d, 1000);
    assert_true(f.op.done == NULL && f.n == 5 && f.n_aborted == 1);
    entry_release(f.entries[2]);
    f.entries[2] = f.entries[3];
    f.entries[3] = f.entries[--f.n];

    assert_int_equal(partition_fetch_drop_unmarked(&f, 0), 0);
    assert_int_equal(f.n_aborted, 0);
    assert_int_equal(f.n, 3);
    assert_int_equal(f.entries[0]->base_offset, 1);
    partition_fetch_release(&f);
}

static void an_abort_and_a_list_can_be_cancelled_at_any_point(void **state)
{
    int32_t listed = -1;
    int16_t error = -1;

    for (cancel_after = 0; error != 0 || listed < 0; cancel_after++) {
        struct producer p = {-1, -1, {0, 0}};

        assert_int_equal(init(&k, 3, &p), 0);
        assert_int_equal(add(&k, &p), 0);
        assert_int_equal(write_in(&k, &p, 0), 0);
        listed = list_matching("pay.*");
        assert_true(listed == 1 || listed == -kafka_error_from_err(ERR_NOMEM, KAFKA_COORDINATOR));
        error = write_marker(&p, 0, false);
        door_run(&d, 31000); /* a sweep sends cancelled markers again after 30 s */
        if (error != kafka_error_from_err(ERR_UNKNOWN_OUTCOME, KAFKA_PARTITION)) {
            assert_int_equal(is_stable(NULL), error == 0); /* a definite failure has aborted nothing (I4) */
        }
    }
    assert_true(cancel_after > 2);
    cancel_after = -1;
}

static void an_operator_cannot_abort_what_is_committed(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    int64_t stable;

    d.sim->oracles_off = FLEET_ORACLE_ORPHANS;
    assert_int_equal(init(&k, 3, &p), 0);
    for (int number = 1; number <= 2; number++) { /* both lose their marker, and the second is aborted */
        struct txn_request r = {
            .verb = TXN_END, .id = ID, .producer_id = p.id, .epoch = p.epoch, .commit = number == 1};

        assert_int_equal(add(&k, &p), 0);
        assert_int_equal(write_in(&k, &p, 0), 0);
        assert_true(sim_node_call(d.nodes[0].machine, bypass, &r));
        door_run(&d, 100);
        r = (struct txn_request){.verb = TXN_MARKED, .id = ID, .number = number};
        assert_true(sim_node_call(d.nodes[0].machine, bypass, &r));
        assert_int_equal(write_marker(&p, 0, false), number == 1 ? KAFKA_ERROR_INVALID_TXN_STATE : 0);
        door_run(&d, number == 1 ? 35000 : 0);
        assert_true(is_stable(NULL));
        assert_int_equal(read_committed(0, &stable), 1);
    }
}

static void partitions_are_added_and_verified_in_batches(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    int32_t partitions[] = {1, 0};
    struct kafka_add_partitions_to_txn_request_transaction_topic topics[] = {{kafka_string("t"), partitions, 1},
                                                                             {kafka_string("t"), partitions, 2}};
    struct kafka_add_partitions_to_txn_request_transaction items[2];
    struct kafka_add_partitions_to_txn_request m;
    struct kafka_add_partitions_to_txn_response r;

    assert_int_equal(init(&k, 4, &p), 0);
    items[0] = items[1] = (struct kafka_add_partitions_to_txn_request_transaction){
        .transactional_id = kafka_string(ID), .producer_id = p.id, .producer_epoch = p.epoch, .topics_count = 1};
    items[0].topics = items[1].topics = &topics[0];
    items[1].transactional_id = kafka_string("nobody");
    kafka_add_partitions_to_txn_request_init(&m);
    m.transactions = items;
    m.transactions_count = 2;
    for (int verify = 0; verify < 2; verify++) {
        items[0].verify_only = items[1].verify_only = verify;
        items[0].topics = &topics[verify];
        kafka_door_ask(&k, KAFKA_API_ADD_PARTITIONS_TO_TXN, 5, &m, &r);
        assert_int_equal(r.transactions[0].topics[0].partitions[0].error_code, 0);
        assert_int_equal(r.transactions[1].topics[0].partitions[0].error_code, KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING);
    }
    assert_int_equal(r.transactions[0].topics[0].partitions[1].error_code, KAFKA_ERROR_TRANSACTION_ABORTABLE);
    assert_int_equal(write_in(&k, &p, 1), 0);
    assert_int_equal(write_in(&k, &p, 0), KAFKA_ERROR_INVALID_TXN_STATE);
}

static int16_t init_with_timeout(int32_t timeout_ms)
{
    struct kafka_init_producer_id_request m;
    struct kafka_init_producer_id_response r;

    fill_init(&m, &(struct producer){-1, -1, {0, 0}});
    m.transaction_timeout_ms = timeout_ms;
    kafka_door_ask(&k, KAFKA_API_INIT_PRODUCER_ID, 4, &m, &r);
    return r.error_code;
}

static void the_longest_timeout_can_be_raised(void **state)
{
    struct door_conn *admin = door_connect_admin(&d, 1);

    assert_int_equal(init_with_timeout(900000), 0);
    assert_int_equal(init_with_timeout(900001), KAFKA_ERROR_INVALID_TRANSACTION_TIMEOUT);
    assert_int_equal(access_wait(admin, access_send_config(admin, "transaction.max.timeout.ms", "3600000")), 0);
    assert_int_equal(init_with_timeout(3600000), 0);
    assert_int_equal(init_with_timeout(3600001), KAFKA_ERROR_INVALID_TRANSACTION_TIMEOUT);
    door_disconnect(admin);
}

static struct txns *stored_ids(void)
{
    uint64_t group = service_internal_group(k.session.service, ID);
    struct shard *shard = shards_of_group(cluster_shards(node_cluster(d.nodes[0].node)), group);

    return (struct txns *)(uintptr_t)consumer_groups_txns(
        coordinator_replica_state(coordinator_replica_find(shard, group)));
}

static void pass_minutes(unsigned minutes)
{
    sim_node_pause(d.nodes[0].machine);
    door_run(&d, minutes * UINT64_C(60000));
    sim_node_resume(d.nodes[0].machine);
    door_run(&d, 2000);
}

static void an_id_expires_without_traffic_across_a_restart(void **state)
{
    struct door_conn *admin = door_connect_admin(&d, 1);
    struct producer p = {-1, -1, {0, 0}};

    assert_int_equal(access_wait(admin, access_send_config(admin, "transactional.id.expiration.ms", "18000000")), 0);
    door_disconnect(admin);
    assert_int_equal(init(&k, 4, &p), 0);
    for (unsigned hour = 1; hour <= 7; hour++) {
        assert_true(hour > 5 || txns_find(stored_ids(), ID) != NULL);
        pass_minutes(59);
        if (hour == 4) {
            kafka_door_close(&k);
            door_kill(&d, 1);
            door_start(&d, 1);
            door_run(&d, 5000);
            kafka_door_open(&k, &d, 1);
        }
    }
    pass_minutes(11);
    assert_null(txns_find(stored_ids(), ID));
}

static void surveyed(struct service_survey *survey)
{
    survey->done = NULL;
}

/* The severity of the finding about the transactional ids; 0: there is none. */
static int limit_finding(void)
{
    static const struct service_context ctx = {.who = &service_identity_node, .listener = ""};
    static struct service_survey survey;
    static struct check check;
    int severity = 0;

    survey = (struct service_survey){.done = surveyed};
    service_survey(k.session.service, &ctx, &survey);
    door_run(&d, 100);
    assert_null(survey.done);
    service_check(&survey, true, &check);
    for (const struct check_finding *f = check.findings; f < check.findings + check.n; f++) {
        if (strcmp(f->code, "limit_near") == 0 && strstr(f->text, "transactional ids, and the limit is 100000")) {
            severity = (int)f->severity;
        }
    }
    service_survey_close(&survey);
    return severity;
}

static void a_full_coordinator_evicts_old_ids_and_unfences_nobody(void **state)
{
    struct producer zombie = {-1, -1, {0, 0}};
    struct producer p = {-1, -1, {0, 0}};
    struct txn other = {.last_epoch = -1, .state = TXN_COMPLETE_COMMIT, .number = 2};
    uint64_t group = service_internal_group(k.session.service, ID);
    struct txns *ids = stored_ids();
    Cairn__Command__TransactionSave save;
    char id[16];

    assert_int_equal(init(&k, 4, &zombie), 0);
    assert_int_equal(init(&k, 4, &p), 0);
    assert_int_equal(limit_finding(), 0);
    for (other.id = id, other.producer_id = 1000000; txns_count(ids) < TXNS_MAX; other.producer_id++) {
        (void)snprintf(id, sizeof id, "%lld", (long long)other.producer_id);
        if (service_internal_group(k.session.service, id) == group) {
            txn_command(&other, &save);
            assert_int_equal(txns_save(ids, &save, 0, txns_find(ids, ID)->changed_ms), 0);
        }
    }
    pass_minutes(14); /* a commit could still be repeated */
    assert_int_equal(txns_count(stored_ids()), TXNS_MAX);
    assert_int_equal(limit_finding(), CHECK_ERROR);
    pass_minutes(2);
    door_run(&d, 10000);
    assert_int_equal(txns_count(stored_ids()), TXNS_EVICT_FROM - 1000);
    assert_int_equal(limit_finding(), CHECK_WARNING);
    assert_null(txns_find(stored_ids(), ID)); /* it is the newest one, but had no second transaction */
    assert_int_equal(init(&k, 4, &zombie), KAFKA_ERROR_PRODUCER_FENCED);
    p.id = p.epoch = -1;
    assert_int_equal(init(&k, 4, &p), 0);
}

static void unusable_requests_get_errors(void **state)
{
    struct producer p = {-1, -1, {0, 0}};
    struct producer other = {77, 0, {0, 0}};
    struct kafka_init_producer_id_request m;
    struct kafka_init_producer_id_response r;
    struct kafka_add_partitions_to_txn_request am;
    struct kafka_add_partitions_to_txn_response ar;
    int32_t partitions[] = {1, 7};

    fill_init(&m, &p);
    m.transaction_timeout_ms = 0;
    kafka_door_ask(&k, KAFKA_API_INIT_PRODUCER_ID, 4, &m, &r);
    assert_int_equal(r.error_code, KAFKA_ERROR_INVALID_TRANSACTION_TIMEOUT);
    m.transactional_id = kafka_string("");
    kafka_door_ask(&k, KAFKA_API_INIT_PRODUCER_ID, 4, &m, &r);
    assert_int_equal(r.error_code, KAFKA_ERROR_INVALID_REQUEST);
    assert_int_equal(add(&k, &other), KAFKA_ERROR_INVALID_PRODUCER_ID_MAPPING);
    assert_int_equal(init(&k, 4, &p), 0);
    fill_add(&am, &p);
    am.topics[0].partitions = partitions;
    kafka_door_ask(&k, KAFKA_API_ADD_PARTITIONS_TO_TXN, 0, &am, &ar);
    assert_int_equal(ar.topics[0].partitions[0].error_code, KAFKA_ERROR_OPERATION_NOT_ATTEMPTED);
    assert_int_equal(ar.topics[0].partitions[1].error_code, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(end(&k, 1, &p, true), KAFKA_ERROR_INVALID_TXN_STATE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup_txn, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_fetch_session_follows_the_last_stable_offset),
        TEST(records_count_from_the_commit_on),
        TEST(aborted_records_never_count),
        TEST(aborted_records_without_their_marker_are_left_out),
        TEST(a_restore_shows_what_was_committed_after_an_expired_abort),
        TEST(a_mirror_needs_no_marker_for_compacted_records),
        TEST(aborted_records_do_not_outlive_their_deletion),
        TEST(aborted_records_from_disk_do_not_outlive_their_deletion),
        TEST(a_new_producer_ends_what_the_old_one_left_open),
        TEST(a_transaction_that_is_open_for_too_long_is_aborted),
        TEST(an_abort_after_a_commit_is_refused),
        TEST(native_readers_get_committed_records_only),
        TEST(offsets_count_when_the_transaction_does),
        TEST(offsets_name_their_topics_by_id),
        TEST(a_commit_after_the_transactions_offsets_stays),
        TEST(late_requests_of_an_older_connection_change_nothing),
        TEST(a_connection_older_than_the_coordinator_is_closed_once),
        TEST(an_old_client_gets_a_new_epoch_after_an_abort),
        TEST(librdkafka_gets_a_new_epoch_after_an_abort_in_later_versions),
        TEST(a_late_batch_opens_no_transaction),
        TEST(a_marker_that_comes_twice_does_not_end_the_next_transaction),
        TEST(a_transaction_whose_marker_was_lost_ends_as_it_was_decided),
        TEST(late_offsets_of_an_older_connection_do_not_count),
        TEST(a_new_epoch_needs_no_new_connection),
        TEST(a_client_that_never_retries_keeps_its_connection),
        TEST(a_client_that_aborts_after_each_refusal_gets_through),
        TEST(old_versions_get_an_error_before_the_connection_is_closed),
        TEST(a_coordinator_closes_the_idle_connections_that_it_would_refuse),
        cmocka_unit_test_teardown(a_deposed_coordinator_confirms_no_commit, teardown),
        TEST(parts_add_themselves_and_each_end_raises_the_epoch),
        TEST(the_transaction_with_the_last_epoch_gets_its_markers),
        TEST(open_transactions_are_listed_and_described),
        TEST(a_pattern_must_match_the_whole_id),
        TEST(describing_does_not_count_as_the_producers_connection),
        TEST(an_operator_aborts_the_whole_transaction_from_one_partition),
        TEST(a_transaction_like_the_last_waits_for_three_syncs),
        TEST(a_new_coordinator_finds_out_whether_the_next_transaction_has_begun),
        cmocka_unit_test_teardown(an_offline_partition_of_an_earlier_transaction_stops_no_later_one, teardown),
        cmocka_unit_test_teardown(a_restore_commits_what_lacked_its_marker, teardown),
        TEST(an_abort_and_a_list_can_be_cancelled_at_any_point),
        TEST(an_operator_cannot_abort_what_is_committed),
        TEST(partitions_are_added_and_verified_in_batches),
        TEST(the_longest_timeout_can_be_raised),
        TEST(an_id_expires_without_traffic_across_a_restart),
        TEST(a_full_coordinator_evicts_old_ids_and_unfences_nobody),
        TEST(unusable_requests_get_errors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
