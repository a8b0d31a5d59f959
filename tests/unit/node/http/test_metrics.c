/* The metrics of whole nodes in the simulated world, collected as for a scrape. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "node/http/metrics.h"
#include "tests/unit/node/http/exposition.h"
#include "tests/unit/node/fixture/door.h"

static struct door d;
static struct uuid topic;
static struct door_conn *c;
static const char *partitions_of = "*";
static bool lag_per_partition;

struct scrape {
    struct metrics m;
    unsigned at;
    bool done;
    bool cancel;
    unsigned more;
};

static void on_done(struct metrics *m)
{
    container_of(m, struct scrape, m)->done = true;
}

static void on_more(void *data, struct metrics_text *text)
{
    ((struct scrape *)data)->more++;
    metrics_value(text, "cairn_more", METRICS_GAUGE, "Of another room.", 5);
}

static void start(struct env *env, void *data)
{
    struct scrape *s = data;
    s->m.service = node_service(d.nodes[s->at - 1].node);
    s->m.more = on_more;
    s->m.more_data = s;
    s->m.done = on_done;
    s->m.lag_per_partition = lag_per_partition;
    snprintf(s->m.partitions_of, sizeof s->m.partitions_of, "%s", partitions_of);
    metrics_collect(&s->m);
    if (s->cancel) {
        metrics_cancel(&s->m);
    }
}

static bool is_done(void *data)
{
    return ((struct scrape *)data)->done;
}

/* The metrics of node @at as text, which ends with a NUL. The caller frees it. */
static char *scrape(unsigned at)
{
    struct scrape *s = calloc(1, sizeof *s);
    char line[256];
    const char *wrong;
    char *text;
    assert_non_null(s);
    s->at = at;
    (void)sim_node_call(d.nodes[at - 1].machine, start, s);
    assert_true(door_until(&d, is_done, s, 10000));
    assert_true(s->m.complete);
    assert_int_equal(s->more, 1);
    text = strndup(s->m.text.data, s->m.text.size);
    assert_non_null(text);
    metrics_text_close(&s->m.text);
    free(s);
    wrong = exposition_check(text, line);
    if (wrong != NULL) {
        fail_msg("%s: %s", wrong, line);
    }
    return text;
}

/* The value of @series. The test fails if the series does not exist. */
static double value_of(const char *text, const char *series)
{
    size_t length = strlen(series);
    for (const char *at = text; (at = strstr(at, series)) != NULL; at += length) {
        if ((at == text || at[-1] == '\n') && at[length] == ' ') {
            return strtod(at + length, NULL);
        }
    }
    fail_msg("%s is not told", series);
    return 0;
}

static int open_nodes(unsigned n)
{
    int rv;
    door_defaults(&d);
    d.shards = 2;
    door_open(&d, n);
    rv = door_create_topic(&d, "t", 2, n, &topic);
    c = door_connect(&d, 1);
    return rv;
}

static int open_one(void **state)
{
    return open_nodes(1);
}

static int open_three(void **state)
{
    return open_nodes(3);
}

static int close_all(void **state)
{
    door_close(&d);
    return 0;
}

static unsigned coordinator_of(const char *group)
{
    Cairn__Native__FindCoordinatorRequest m = CAIRN__NATIVE__FIND_COORDINATOR_REQUEST__INIT;
    Cairn__Native__FindCoordinatorResponse *r;
    char *groups[] = {(char *)(uintptr_t)group};
    struct door_answer *a;
    unsigned node;
    m.groups = groups;
    m.n_groups = 1;
    a = door_wait(c, door_send(c, CALL_FIND_COORDINATOR, &m.base, NULL, 0), 20000);
    assert_non_null(a);
    r = cairn__native__find_coordinator_response__unpack(NULL, a->header.message_length, a->message);
    assert_non_null(r);
    assert_int_equal(r->coordinators[0]->error, 0);
    node = r->coordinators[0]->node;
    cairn__native__find_coordinator_response__free_unpacked(r, NULL);
    door_answer_free(a);
    return node;
}

static void commit(unsigned at, const char *group, uint32_t partition, int64_t offset)
{
    Cairn__Native__CommitOffsetsRequest m = CAIRN__NATIVE__COMMIT_OFFSETS_REQUEST__INIT;
    Cairn__Native__CommitOffset part = CAIRN__NATIVE__COMMIT_OFFSET__INIT;
    Cairn__Native__CommitOffset *parts[] = {&part};
    struct door_conn *to = door_connect(&d, at);
    struct door_answer *a;
    part.topic_id = (ProtobufCBinaryData){sizeof topic.bytes, topic.bytes};
    part.partition = partition;
    part.offset = offset;
    m.group = (char *)(uintptr_t)group;
    m.generation = -1;
    m.offsets = parts;
    m.n_offsets = 1;
    a = door_wait(to, door_send(to, CALL_COMMIT_OFFSETS, &m.base, NULL, 0), 20000);
    assert_non_null(a);
    assert_int_equal(a->header.status, 0);
    door_answer_free(a);
    door_disconnect(to);
}

static void a_node_tells_what_it_counts(void **state)
{
    char *before = scrape(1);
    char *text;
    assert_int_equal(door_produce(c, &topic, 0, 100), 0);
    assert_int_equal(door_produce(c, &topic, 1, 100), 0);
    text = scrape(1);
    assert_true(value_of(text, "cairn_node_id") == 1);
    assert_true(value_of(text, "cairn_metadata_leader") == 1);
    assert_true(value_of(text, "cairn_topics") >= 1);
    assert_true(value_of(text, "cairn_partitions_without_leader") == 0);
    assert_true(value_of(text, "cairn_more") == 5);
    assert_true(value_of(text, "cairn_uptime_seconds") > 0);
    assert_true(value_of(text, "cairn_produced_batches_total{shard=\"0\"}") +
                    value_of(text, "cairn_produced_batches_total{shard=\"1\"}") ==
                2);
    assert_true(value_of(text, "cairn_partition_bytes{topic=\"t\",partition=\"0\"}") > 100);
    assert_true(value_of(text, "cairn_partition_log_start_offset{topic=\"t\",partition=\"1\"}") == 0);
    assert_true(value_of(text, "cairn_partition_oldest_record_timestamp_seconds{topic=\"t\",partition=\"1\"}") >=
                1.7e9);
    assert_true(value_of(text, "cairn_topic_end_offsets{topic=\"t\"}") == 2);
    assert_null(strstr(before, "cairn_partition_oldest_record_timestamp_seconds{"));
    for (int shard = 0; shard < 2; shard++) {
        static const char *const flushes[] = {"cairn_log_flushes_total{shard=\"0\"}",
                                              "cairn_log_flushes_total{shard=\"1\"}"};
        assert_true(value_of(text, flushes[shard]) >= value_of(before, flushes[shard]));
    }
    assert_true(value_of(text, "cairn_metrics_truncated") == 0);
    free(before);
    free(text);
}

static void lag_is_told_by_the_coordinator_alone(void **state)
{
    static const char records[] = "cairn_group_lag_records{group=\"a \\\"quoted\\\" one\",topic=\"t\",partition=\"0\"}";
    static const char seconds[] = "cairn_group_lag_seconds{group=\"a \\\"quoted\\\" one\",topic=\"t\",partition=\"0\"}";
    static const char offset[] =
        "cairn_group_committed_offset{group=\"a \\\"quoted\\\" one\",topic=\"t\",partition=\"0\"}";
    static const char group[] = "a \"quoted\" one";
    unsigned coordinator = coordinator_of(group);
    struct door_conn *leader = door_connect(&d, door_leader(&d, &topic, 0));
    double groups = 0;
    for (int i = 0; i < 4; i++) {
        assert_int_equal(door_produce(leader, &topic, 0, 100), 0);
    }
    door_run(&d, 5000);
    commit(coordinator, group, 0, 1);
    door_run(&d, 2000);
    for (unsigned at = 1; at <= 3; at++) {
        char *text = scrape(at);
        groups += value_of(text, "cairn_consumer_groups");
        if (at == coordinator) {
            assert_true(value_of(text, records) == 3);
            assert_true(value_of(text, offset) == 1);
            assert_true(value_of(text, seconds) >= 6 && value_of(text, seconds) < 10);
        } else {
            assert_null(strstr(text, "cairn_group_lag_records{"));
        }
        free(text);
    }
    assert_true(groups == 1);
}

static void without_a_request_labels_end_at_the_topic(void **state)
{
    char *text;
    for (uint32_t i = 0; i < 6; i++) {
        assert_int_equal(door_produce(c, &topic, i % 2, 100), 0);
    }
    commit(coordinator_of("g"), "g", 0, 1);
    commit(1, "g", 1, 1);
    partitions_of = "";
    text = scrape(1);
    partitions_of = "*";
    assert_null(strstr(text, "partition=\""));
    assert_true(value_of(text, "cairn_group_lag_records{group=\"g\",topic=\"t\"}") == 4);
    assert_true(value_of(text, "cairn_request_duration_seconds_count{protocol=\"native\",api=\"PRODUCE\"}") == 6);
    assert_true(value_of(text, "cairn_requests_under_way") == 0);
    free(text);
}

static void lag_per_partition_can_be_configured(void **state)
{
    char *text;
    for (uint32_t i = 0; i < 5; i++) {
        assert_int_equal(door_produce(c, &topic, i % 2, 100), 0);
    }
    commit(coordinator_of("g"), "g", 0, 1);
    commit(1, "g", 1, 1);
    partitions_of = "";
    lag_per_partition = true;
    text = scrape(1);
    partitions_of = "*";
    lag_per_partition = false;
    assert_true(value_of(text, "cairn_group_lag_records{group=\"g\",topic=\"t\",partition=\"0\"}") == 2);
    assert_true(value_of(text, "cairn_group_lag_records{group=\"g\",topic=\"t\",partition=\"1\"}") == 1);
    assert_null(strstr(text, "cairn_group_lag_records{group=\"g\",topic=\"t\"}"));
    assert_null(strstr(text, "cairn_partition_bytes{"));
    assert_non_null(strstr(text, "\ncairn_group_commits_total{"));
    assert_non_null(strstr(text, "\ncairn_group_members{"));
    assert_non_null(strstr(text, "\ncairn_group_rebalances_total{"));
    assert_non_null(strstr(text, "\ncairn_group_sessions_expired_total{"));
    free(text);
}

/* A client has asked to join, and nothing else is known of the group. */
static void a_group_without_members_and_commits_is_told(void **state)
{
    Cairn__Native__JoinGroupRequest m = CAIRN__NATIVE__JOIN_GROUP_REQUEST__INIT;
    Cairn__Native__GroupProtocol protocol = CAIRN__NATIVE__GROUP_PROTOCOL__INIT;
    Cairn__Native__GroupProtocol *protocols[] = {&protocol};
    unsigned coordinator = coordinator_of("idle");
    struct door_conn *to = door_connect(&d, coordinator);
    struct door_answer *a;
    char *text;

    protocol.name = (char *)(uintptr_t) "range";
    m.group = (char *)(uintptr_t) "idle";
    m.protocol_type = (char *)(uintptr_t) "consumer";
    m.session_timeout_ms = 10000;
    m.protocols = protocols;
    m.n_protocols = 1;
    a = door_wait(to, door_send(to, CALL_JOIN_GROUP, &m.base, NULL, 0), 20000);
    assert_non_null(a);
    assert_int_equal(a->header.status, ERR_MEMBER_ID_REQUIRED);
    door_answer_free(a);
    text = scrape(coordinator);
    assert_true(value_of(text, "cairn_group_lag_unknown{group=\"idle\"}") == 1);
    free(text);
}

static void what_is_cancelled_looks_at_nothing_any_more(void **state)
{
    struct scrape *s = calloc(1, sizeof *s);
    assert_non_null(s);
    s->at = 1;
    s->cancel = true;
    (void)sim_node_call(d.nodes[0].machine, start, s);
    assert_true(door_until(&d, is_done, s, 10000));
    if (s->more == 0) { /* not all of it was done inside the call */
        assert_null(s->m.text.data);
    }
    metrics_text_close(&s->m.text);
    free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_node_tells_what_it_counts, open_one, close_all),
        cmocka_unit_test_setup_teardown(lag_is_told_by_the_coordinator_alone, open_three, close_all),
        cmocka_unit_test_setup_teardown(without_a_request_labels_end_at_the_topic, open_one, close_all),
        cmocka_unit_test_setup_teardown(lag_per_partition_can_be_configured, open_one, close_all),
        cmocka_unit_test_setup_teardown(a_group_without_members_and_commits_is_told, open_three, close_all),
        cmocka_unit_test_setup_teardown(what_is_cancelled_looks_at_nothing_any_more, open_one, close_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
