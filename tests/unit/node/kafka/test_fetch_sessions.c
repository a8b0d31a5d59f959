/* Fetch sessions (KIP-227), as a Kafka client sees them, and what the native protocol adds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/cluster.h"
#include "node/service/fetch/fetch_session.h"
#include "proto/record/record_batch.h"
#include "raft/group/internal.h"
#include "raft/wal/wal.h"
#include "tests/unit/node/fixture/access_calls.h"
#include "tests/unit/node/fixture/kafka_calls.h"

#define PARTITIONS 4
#define BY_ID 17
#define BY_NAME 12
#define LONG_MS 20000

/* A consumer of topic "s". */
struct consumer {
    struct kafka_door *at;
    int16_t version;
    int32_t id;
    int32_t epoch;
    int32_t leader_epoch;
    int32_t max_wait_ms;
    int32_t min_bytes;
    int32_t max_bytes;
    int32_t partition_max_bytes; /* 0: 1 MiB */
    struct uuid topic_id;
};

static struct consumer c;
static struct kafka_door other;

static void create_topic(uint32_t replicas)
{
    assert_int_equal(door_create_topic(&d, "s", PARTITIONS, replicas, &c.topic_id), 0);
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        assert_int_not_equal(door_leader(&d, &c.topic_id, i), 0);
    }
}

static void open_cluster(unsigned nodes)
{
    door_defaults(&d);
    d.shards = 2;
    door_open(&d, nodes);
    c = (struct consumer){.at = &k, .version = BY_ID, .leader_epoch = -1, .min_bytes = 1, .max_bytes = 1 << 20};
    create_topic(nodes);
    kafka_door_open(&k, &d, door_leader(&d, &c.topic_id, 0));
    kafka_door_open(&other, &d, k.at);
}

static int one_node(void **state)
{
    open_cluster(1);
    return 0;
}

static int three_nodes(void **state)
{
    open_cluster(3);
    return 0;
}

static int close_cluster(void **state)
{
    kafka_door_close(&other);
    return teardown(state);
}

static const struct fetch_session_stats *stats(void)
{
    return service_fetch_sessions_stats(node_service(d.nodes[k.at - 1].node));
}

static void append(uint32_t partition)
{
    struct door_conn *conn = door_connect(&d, door_leader(&d, &c.topic_id, partition));

    assert_int_equal(door_produce(conn, &c.topic_id, partition, 500), 0);
    door_disconnect(conn);
}

/* In @changes, "2@7" names partition 2 with offset 7, and "-2" forgets it. */
static void send_fetch(const struct consumer *from, const char *changes)
{
    struct kafka_fetch_request_partition named[PARTITIONS + 1];
    int32_t forgotten[PARTITIONS];
    struct kafka_fetch_request_topic t = {.topic = kafka_string("s"), .topic_id = from->topic_id, .partitions = named};
    struct kafka_fetch_request_forgotten_topic gone = {
        .topic = t.topic, .topic_id = t.topic_id, .partitions = forgotten};
    struct kafka_fetch_request m;

    for (char *end = NULL; *changes != '\0'; changes = end + strspn(end, " ")) {
        int32_t partition = abs((int32_t)strtol(changes, &end, 10));
        if (*changes == '-') {
            forgotten[gone.partitions_count++] = partition;
        } else {
            struct kafka_fetch_request_partition *p = &named[t.partitions_count++];
            kafka_fetch_request_partition_init(p);
            p->partition = partition;
            p->fetch_offset = strtol(end + 1, &end, 10);
            p->current_leader_epoch = from->leader_epoch;
            p->partition_max_bytes = from->partition_max_bytes == 0 ? 1 << 20 : from->partition_max_bytes;
        }
    }
    kafka_fetch_request_init(&m);
    m.session_id = from->id;
    m.session_epoch = from->epoch;
    m.max_wait_ms = from->max_wait_ms;
    m.min_bytes = from->min_bytes;
    m.max_bytes = from->max_bytes;
    m.topics = &t;
    m.topics_count = t.partitions_count > 0;
    m.forgotten_topics_data = &gone;
    m.forgotten_topics_data_count = gone.partitions_count > 0;
    kafka_door_send(from->at, KAFKA_API_FETCH, from->version, &m);
}

static void describe(FILE *out, const struct kafka_fetch_response_partition *p)
{
    struct record_batch_header h;

    if (p->error_code != 0) {
        fprintf(out, " %d:%s", p->partition_index, kafka_error_name(p->error_code));
        return;
    }
    fprintf(out, " %d:%d-%d", p->partition_index, (int)p->log_start_offset, (int)p->high_watermark);
    for (size_t at = 0; at < (size_t)p->records.length; at += h.size) {
        assert_int_equal(record_batch_peek(p->records.data + at, (size_t)p->records.length - at, &h), 0);
        fprintf(out, "+%d", (int)h.base_offset);
    }
}

/* "2:0-9+7+8" is partition 2 with log start 0, high watermark 9, and the batches at 7 and 8. Errors have their names.
 * "nothing": no response within @limit_ms. */
static const char *receive(struct consumer *to, uint64_t limit_ms)
{
    static char text[512];
    struct kafka_fetch_response r;
    FILE *out;

    if (!kafka_door_wait(to->at, KAFKA_API_FETCH, to->version, &r, limit_ms)) {
        return "nothing";
    }
    if (r.error_code != 0) {
        assert_int_equal(r.session_id, 0);
        assert_int_equal(r.responses_count, 0);
        return kafka_error_name(r.error_code);
    }
    assert_true(to->epoch <= 0 || r.session_id == to->id || r.session_id == 0);
    to->id = r.session_id;
    to->epoch = r.session_id == 0 ? 0 : to->epoch + 1;
    memset(text, 0, sizeof text);
    out = fmemopen(text, sizeof text, "w");
    assert_non_null(out);
    for (int32_t i = 0; i < r.responses_count; i++) {
        for (int32_t p = 0; p < r.responses[i].partitions_count; p++) {
            describe(out, &r.responses[i].partitions[p]);
        }
    }
    assert_int_equal(fclose(out), 0);
    return text + 1;
}

static const char *ask(struct consumer *from, const char *changes)
{
    send_fetch(from, changes);
    return receive(from, 1000);
}

#define EXPECT(changes, response) assert_string_equal(ask(&c, changes), response)

static void open_session(void)
{
    EXPECT("0@0 1@0 2@0 3@0", "0:0-0 1:0-0 2:0-0 3:0-0");
    assert_true(c.id > 0);
}

/* ---- what a response has ----------------------------------------------------------------------------------------- */

static void a_response_has_only_what_changed(void **state)
{
    for (c.version = 7; c.version <= 18; c.version++) {
        struct consumer first = c;
        EXPECT("3@0 0@0", "3:0-0 0:0-0");
        EXPECT("", "");
        EXPECT("0@0 2@0", "2:0-0");
        EXPECT("-2", "");
        c = first;
    }
    c.version = BY_ID;
    open_session();
    append(1);
    append(2);
    EXPECT("", "1:0-1+0 2:0-1+0");
    EXPECT("1@1", "2:0-1+0"); /* until the client moves on */
    EXPECT("2@1", "");
    EXPECT("1@0", "1:0-1+0"); /* a seek */
    append(3);
    EXPECT("1@1 -3", "");
    EXPECT("3@1", "3:0-1");
}

static void a_new_log_start_is_reported(void **state)
{
    struct kafka_delete_records_request_partition p = {.offset = 1};
    struct kafka_delete_records_request_topic t = {.name = kafka_string("s"), .partitions = &p, .partitions_count = 1};
    struct kafka_delete_records_request m = {.topics = &t, .topics_count = 1, .timeout_ms = LONG_MS};
    struct kafka_delete_records_response r;

    append(0);
    EXPECT("0@1", "0:0-1");
    kafka_door_ask(&other, KAFKA_API_DELETE_RECORDS, 1, &m, &r);
    EXPECT("", "0:1-1");
    EXPECT("", "");
}

static void errors_are_repeated_and_their_end_is_reported(void **state)
{
    open_session();
    c.max_wait_ms = LONG_MS;
    EXPECT("1@5 9@0", "1:OFFSET_OUT_OF_RANGE 9:UNKNOWN_TOPIC_OR_PARTITION");
    EXPECT("", "1:OFFSET_OUT_OF_RANGE 9:UNKNOWN_TOPIC_OR_PARTITION");
    EXPECT("1@-1 -9", "1:OFFSET_OUT_OF_RANGE");
    c.leader_epoch = 99;
    EXPECT("1@0", "1:UNKNOWN_LEADER_EPOCH");
    EXPECT("", "1:UNKNOWN_LEADER_EPOCH");
    c.leader_epoch = 0;
    EXPECT("1@0", "1:FENCED_LEADER_EPOCH");
    c.leader_epoch = -1;
    c.max_wait_ms = 0;
    EXPECT("1@0", "1:0-0");
    EXPECT("", "");
}

static void partitions_take_turns_in_a_small_response(void **state)
{
    open_session();
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        append(i);
    }
    c.max_bytes = 1;
    EXPECT("", "0:0-1+0 1:0-1 2:0-1 3:0-1");
    append(0);
    EXPECT("0@1", "1:0-1+0 0:0-2");
    EXPECT("", "2:0-1+0"); /* even if the client does not move on */
    EXPECT("1@1 2@1", "3:0-1+0");
    EXPECT("3@1", "0:0-2+1");
    EXPECT("0@2", "");
}

/* Each batch has a little over 500 bytes. */
static void min_bytes_does_not_exceed_a_limit(void **state)
{
    for (int i = 0; i < 5; i++) {
        append(0);
    }
    c.max_wait_ms = LONG_MS;
    c.min_bytes = 1500;
    for (c.epoch = -1; c.epoch <= 0; c.epoch++) {
        struct consumer by_partition = c;
        struct consumer by_response = c;
        by_partition.partition_max_bytes = 1500;
        assert_string_equal(ask(&by_partition, "0@0"), "0:0-5+0+1");
        by_response.max_bytes = 1500;
        assert_string_equal(ask(&by_response, "0@1"), "0:0-5+1+2");
    }
}

static void only_one_batch_exceeds_the_limit_of_its_partition(void **state)
{
    c.partition_max_bytes = 100;
    open_session();
    for (uint32_t i = 0; i < 2 * PARTITIONS; i++) {
        append(i % PARTITIONS);
    }
    EXPECT("", "0:0-2+0 1:0-2 2:0-2 3:0-2");
    EXPECT("0@1", "1:0-2+0");
    EXPECT("1@1", "2:0-2+0");
    EXPECT("2@1", "3:0-2+0");
    EXPECT("3@1", "0:0-2+1");
}

/* Each shard reads only one such batch from its disk. A leader that has to be confirmed comes last to that. */
static void a_partition_that_needs_a_barrier_keeps_its_turn_for_a_large_batch(void **state)
{
    struct cluster *cluster = node_cluster(d.nodes[0].node);
    struct shards *shards = cluster_shards(cluster);
    uint64_t group = metadata_fsm_topic(cluster_metadata(cluster), &c.topic_id)->partitions[2].group;
    char expected[16];

    c.partition_max_bytes = 100;
    open_session();
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        append(i);
    }
    EXPECT("", "0:0-1+0 1:0-1 2:0-1 3:0-1");
    for (uint32_t turn = 1; turn <= 2 * PARTITIONS; turn++) {
        for (uint32_t i = 0; i < shards_count(shards); i++) {
            wal_cache_shrink(shard_wal(shards_at(shards, i)), 0);
        }
        group_unconfirm(group_host_find(shard_host(shards_of_group(shards, group)), group));
        (void)snprintf(expected, sizeof expected, "%u:0-1+0", turn % PARTITIONS);
        EXPECT("", expected);
    }
}

static void without_a_session_a_large_batch_comes_first_and_in_turn(void **state)
{
    struct door_conn *conn = door_connect(&d, 1);
    unsigned large = 0;

    assert_int_equal(door_produce(conn, &c.topic_id, 0, 10), 0);
    assert_int_equal(door_produce(conn, &c.topic_id, 3, 10), 0);
    append(1);
    c.partition_max_bytes = 300;
    for (int i = 0; i < PARTITIONS; i++) {
        const char *got;
        c.epoch = -1;
        got = ask(&c, "0@0 1@0 2@0 3@0");
        if (strcmp(got, "0:0-1+0 1:0-1 2:0-0 3:0-1+0") != 0) {
            assert_string_equal(got, "0:0-1 1:0-1+0 2:0-0 3:0-1+0");
            large++;
        }
    }
    assert_in_range(large, 1, PARTITIONS - 1);
}

static void records_that_a_quota_held_back_come_later(void **state)
{
    struct door_conn *admin = door_connect_admin(&d, 1);
    Quota quota = CAIRN__NATIVE__QUOTA__INIT;
    char any[] = QUOTA_DEFAULT;
    struct consumer greedy = c;

    quota.user = any;
    quota.kind = QUOTA_FETCH;
    quota.value = 40;
    assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_QUOTAS, &quota.base, true)), 0);
    open_session();
    append(0);
    greedy.at = &other;
    greedy.epoch = -1;
    assert_string_equal(ask(&greedy, "0@0"), "0:0-1+0");
    EXPECT("", "0:0-1");
    door_run(&d, LONG_MS);
    EXPECT("", "0:0-1+0");
}

/* ---- waiting ----------------------------------------------------------------------------------------------------- */

static void a_fetch_waits_for_min_bytes_of_all_shards(void **state)
{
    open_session();
    c.max_wait_ms = LONG_MS;
    c.min_bytes = 1500;
    send_fetch(&c, "");
    append(0);
    append(1);
    assert_string_equal(receive(&c, 1000), "nothing");
    append(0);
    assert_string_equal(receive(&c, 1000), "0:0-2+0+1 1:0-1+0");
    send_fetch(&c, "0@2 1@1");
    append(3);
    assert_string_equal(receive(&c, LONG_MS / 2), "nothing");
    assert_string_equal(receive(&c, LONG_MS), "3:0-1+0");
}

static void a_session_has_one_fetch_at_a_time(void **state)
{
    struct consumer second;

    open_session();
    second = c;
    second.at = &other;
    second.epoch++;
    c.max_wait_ms = LONG_MS;
    send_fetch(&c, "");
    assert_string_equal(receive(&c, 100), "nothing");
    assert_string_equal(ask(&second, ""), "INVALID_FETCH_SESSION_EPOCH");
    second.epoch = 0; /* as a client does that has lost its connection */
    assert_string_equal(ask(&second, "0@0"), "0:0-0");
    assert_string_equal(receive(&c, 1000), "");
    EXPECT("", "FETCH_SESSION_ID_NOT_FOUND");
    assert_int_equal(stats()->sessions, 1);
    assert_int_equal(stats()->partitions, 1);
}

/* ---- a session's life -------------------------------------------------------------------------------------------- */

static void a_refused_request_leaves_the_session_as_it_is(void **state)
{
    struct consumer wrong;

    open_session();
    wrong = c;
    wrong.epoch = 2;
    assert_string_equal(ask(&wrong, "-0"), "INVALID_FETCH_SESSION_EPOCH");
    wrong.epoch = -2;
    assert_string_equal(ask(&wrong, "-0"), "INVALID_FETCH_SESSION_EPOCH");
    wrong = c;
    wrong.version = BY_NAME;
    assert_string_equal(ask(&wrong, "-0"), "FETCH_SESSION_TOPIC_ID_ERROR");
    append(0);
    c.at = &other; /* the session does not belong to a connection */
    EXPECT("", "0:0-1+0");
}

static void a_session_belongs_to_its_user(void **state)
{
    struct consumer stranger;

    open_session();
    assert_true(service_identity_set(&other.session.who, SERVICE_PROOF_CERTIFICATE, "bob"));
    stranger = c;
    stranger.at = &other;
    assert_string_equal(ask(&stranger, ""), "FETCH_SESSION_ID_NOT_FOUND");
    stranger.epoch = -1;
    assert_string_equal(ask(&stranger, ""), "");
    EXPECT("", "");
    assert_int_not_equal(c.id, 0);
}

static void a_session_ends_on_request_or_with_its_last_partition(void **state)
{
    struct consumer stale;

    open_session();
    stale = c;
    c.epoch = -1;
    EXPECT("2@0", "2:0-0");
    assert_int_equal(c.id, 0);
    assert_string_equal(ask(&stale, ""), "FETCH_SESSION_ID_NOT_FOUND");
    open_session();
    EXPECT("-0 -1 -2 -3", "");
    assert_int_equal(c.id, 0);
    open_session();
    door_run(&d, FETCH_SESSION_EXPIRE_MS + 1000);
    EXPECT("", "FETCH_SESSION_ID_NOT_FOUND");
    assert_int_equal(stats()->sessions + stats()->partitions + stats()->bytes, 0);
}

static void only_unused_sessions_are_evicted(void **state)
{
    struct consumer second = c;

    open_session();
    service_fetch_sessions_limit(node_service(d.nodes[0].node), stats()->bytes);
    assert_string_equal(ask(&second, "0@0"), "0:0-0");
    assert_int_equal(second.id, 0);
    assert_int_equal(stats()->declined, 1);
    door_run(&d, FETCH_SESSION_EVICT_MS);
    assert_string_equal(ask(&second, "0@0"), "0:0-0");
    assert_int_not_equal(second.id, 0);
    assert_int_equal(stats()->evicted, 1);
    EXPECT("", "FETCH_SESSION_ID_NOT_FOUND");
    assert_string_equal(ask(&second, "1@0 2@0 3@0 4@0"), "FETCH_SESSION_ID_NOT_FOUND"); /* it cannot grow so far */
    assert_int_equal(stats()->bytes, 0);
}

/* ---- changes of the cluster -------------------------------------------------------------------------------------- */

static void revoked_rights_end_the_reading(void **state)
{
    struct door_conn *admin = door_connect_admin(&d, 1);
    Acl rule = acl_make(ACCESS_ANONYMOUS, ACL_READ, ACL_TOPIC, "s", "10.1.2.3");

    assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_ACLS, &rule.base, true)), 0);
    assert_int_equal(access_wait(admin, access_send_config(admin, "authorization", "enforce")), 0);
    EXPECT("0@0", "0:0-0");
    assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_ACLS, &rule.base, false)), 0);
    assert_int_equal(door_produce(admin, &c.topic_id, 0, 10), 0);
    EXPECT("", "0:TOPIC_AUTHORIZATION_FAILED");
    assert_int_equal(access_wait(admin, access_send_item(admin, ACCESS_ACLS, &rule.base, true)), 0);
    EXPECT("", "0:0-1+0");
    EXPECT("0@1", "");
    snprintf(other.session.peer, sizeof other.session.peer, "10.9.9.9:1"); /* the rule is for another host */
    c.at = &other;
    EXPECT("", "0:TOPIC_AUTHORIZATION_FAILED");
}

static void a_topic_that_is_created_again_is_another_topic(void **state)
{
    struct consumer by_name = c;
    struct consumer by_id = c;

    by_name.version = BY_NAME;
    assert_string_equal(ask(&by_id, "0@0"), "0:0-0");
    assert_string_equal(ask(&by_name, "0@0"), "0:0-0");
    assert_int_equal(door_delete_topic(&d, "s"), 0);
    assert_string_equal(ask(&by_id, ""), "0:UNKNOWN_TOPIC_ID");
    create_topic(1);
    append(0);
    assert_string_equal(ask(&by_id, ""), "0:UNKNOWN_TOPIC_ID");
    assert_string_equal(ask(&by_name, ""), "0:UNKNOWN_TOPIC_OR_PARTITION");
    assert_string_equal(ask(&by_name, ""), "0:0-1+0");
}

static void a_fetch_from_a_deleted_topic_cannot_loop(void **state)
{
    EXPECT("0@0", "0:0-0");
    assert_int_equal(door_delete_topic(&d, "s"), 0);
    c.max_wait_ms = LONG_MS;
    send_fetch(&c, "");
    assert_string_equal(receive(&c, 50), "nothing");
    assert_string_equal(receive(&c, 200), "0:UNKNOWN_TOPIC_ID");
    c.max_wait_ms = 0;
    send_fetch(&c, "");
    assert_string_equal(receive(&c, 50), "0:UNKNOWN_TOPIC_ID");
}

/* Java's consumer does this until its next metadata request, if a restored topic has taken over the name. */
static void a_fetch_with_an_old_leader_epoch_cannot_loop(void **state)
{
    c.leader_epoch = 0;
    c.max_wait_ms = LONG_MS;
    for (int i = 0; i < 8; i++) {
        c.epoch = -1;
        send_fetch(&c, "0@0");
        assert_string_equal(receive(&c, 50), "0:FENCED_LEADER_EPOCH");
    }
    c.epoch = -1;
    send_fetch(&c, "0@0");
    assert_string_equal(receive(&c, 50), "nothing");
    assert_string_equal(receive(&c, 200), "0:FENCED_LEADER_EPOCH");
    append(0);
    c.epoch = c.leader_epoch = -1;
    send_fetch(&c, "0@0");
    assert_string_equal(receive(&c, 50), "0:0-1+0");
}

static void a_lost_leadership_ends_the_wait(void **state)
{
    EXPECT("0@0", "0:0-0");
    door_run(&d, LONG_MS); /* the partition falls asleep */
    c.max_wait_ms = LONG_MS;
    send_fetch(&c, "");
    door_kill(&d, k.at % 3 + 1);
    door_kill(&d, (k.at + 1) % 3 + 1);
    assert_string_equal(receive(&c, LONG_MS / 2), "0:NOT_LEADER_OR_FOLLOWER");
    EXPECT("", "0:NOT_LEADER_OR_FOLLOWER");
}

/* ---- the native protocol ----------------------------------------------------------------------------------------- */

/* Returns how many partitions the response has, or its negative status. */
static int native_receive(struct door_conn *conn, uint32_t correlation, Cairn__Native__FetchSession *session)
{
    struct door_answer *a = door_wait(conn, correlation, 1000);
    int rv;

    assert_non_null(a);
    rv = -(int)a->header.status;
    if (rv == 0) {
        Cairn__Native__FetchResponse *r =
            cairn__native__fetch_response__unpack(NULL, a->header.message_length, a->message);
        assert_non_null(r);
        rv = (int)r->n_partitions;
        session->id = r->session_id;
        session->epoch++;
        cairn__native__fetch_response__free_unpacked(r, NULL);
    }
    door_answer_free(a);
    return rv;
}

static void a_native_fetch_reports_what_it_names_and_can_be_interrupted(void **state)
{
    Cairn__Native__FetchSession session = CAIRN__NATIVE__FETCH_SESSION__INIT;
    Cairn__Native__FetchSession interrupt = CAIRN__NATIVE__FETCH_SESSION__INIT;
    Cairn__Native__FetchPartition part = CAIRN__NATIVE__FETCH_PARTITION__INIT;
    Cairn__Native__FetchRequest m = CAIRN__NATIVE__FETCH_REQUEST__INIT;
    Cairn__Native__FetchPartition *parts = &part;
    struct door_conn *conn = door_connect(&d, 1);
    uint32_t waiting;

    part.topic_id = (ProtobufCBinaryData){sizeof c.topic_id, c.topic_id.bytes};
    m.partitions = &parts;
    m.n_partitions = 1;
    m.session = &session;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(native_receive(conn, door_send(conn, CALL_FETCH, &m.base, NULL, 0), &session), 1);
    }
    m.n_partitions = 0;
    m.max_wait_ms = LONG_MS;
    waiting = door_send(conn, CALL_FETCH, &m.base, NULL, 0);
    assert_null(door_wait(conn, waiting, 1000));
    interrupt.id = session.id;
    interrupt.interrupt = true;
    m.session = &interrupt;
    assert_int_equal(native_receive(conn, door_send(conn, CALL_FETCH, &m.base, NULL, 0), &interrupt), 0);
    assert_int_equal(native_receive(conn, waiting, &session), 0);
    m.session = &session;
    session.epoch++;
    assert_int_equal(native_receive(conn, door_send(conn, CALL_FETCH, &m.base, NULL, 0), &session), -ERR_SESSION_EPOCH);
    session.id++;
    assert_int_equal(native_receive(conn, door_send(conn, CALL_FETCH, &m.base, NULL, 0), &session),
                     -ERR_SESSION_NOT_FOUND);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, one_node, close_cluster)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_response_has_only_what_changed),
        TEST(a_new_log_start_is_reported),
        TEST(errors_are_repeated_and_their_end_is_reported),
        TEST(partitions_take_turns_in_a_small_response),
        TEST(min_bytes_does_not_exceed_a_limit),
        TEST(only_one_batch_exceeds_the_limit_of_its_partition),
        TEST(a_partition_that_needs_a_barrier_keeps_its_turn_for_a_large_batch),
        TEST(without_a_session_a_large_batch_comes_first_and_in_turn),
        TEST(records_that_a_quota_held_back_come_later),
        TEST(a_fetch_waits_for_min_bytes_of_all_shards),
        TEST(a_session_has_one_fetch_at_a_time),
        TEST(a_refused_request_leaves_the_session_as_it_is),
        TEST(a_session_belongs_to_its_user),
        TEST(a_session_ends_on_request_or_with_its_last_partition),
        TEST(only_unused_sessions_are_evicted),
        TEST(revoked_rights_end_the_reading),
        TEST(a_topic_that_is_created_again_is_another_topic),
        TEST(a_fetch_from_a_deleted_topic_cannot_loop),
        TEST(a_fetch_with_an_old_leader_epoch_cannot_loop),
        TEST(a_native_fetch_reports_what_it_names_and_can_be_interrupted),
        cmocka_unit_test_setup_teardown(a_lost_leadership_ends_the_wait, three_nodes, close_cluster),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
