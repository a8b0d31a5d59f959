/* How the client asks for the metadata of topics: only for those that it needs, and in requests that are not too large
 * for a node. */
#include <stdio.h>
#include <stdlib.h>

#include "client/src/engine/call.h"
#include "proto/native/native.pb-c.h"
#include "proto/native/recover.pb-c.h"
#include "tests/unit/client/check.h"
#include "tests/unit/client/world.h"

#define TOPICS 10000

static struct meta_topic *acquire(struct world *w, unsigned i)
{
    char name[32];
    struct meta_topic *topic;

    (void)snprintf(name, sizeof name, "more-%u", i);
    topic = meta_topic_acquire(&w->engine, name);
    assert_non_null(topic);
    return topic;
}

struct topics {
    struct meta_topic *of[TOPICS];
    size_t known; /* those before are */
};

static bool all_known(void *arg)
{
    struct topics *t = arg;

    while (t->known < TOPICS && t->of[t->known]->partition_count == 1 && t->of[t->known]->partitions[0].leader != 0) {
        t->known++;
    }
    return t->known == TOPICS;
}

static void ten_thousand_topics(unsigned names_max, uint64_t names_most)
{
    static struct topics t;
    struct world w;

    memset(&t, 0, sizeof t);
    world_init(&w, 1, 1);
    w.more_topics = TOPICS;
    w.metadata_names_max = names_max;
    for (unsigned i = 0; i < TOPICS; i++) {
        t.of[i] = acquire(&w, i);
    }
    assert_true(world_run(&w, 5000, all_known, &t));
    assert_true(w.metadata_names <= names_most);
    for (unsigned i = 0; i < TOPICS; i++) {
        meta_topic_release(&w.engine, t.of[i]);
    }
    world_close(&w);
}

static void many_topics_are_asked_about_in_portions(void **state)
{
    ten_thousand_topics(4096, TOPICS);
}

static void portions_shrink_when_a_node_takes_less(void **state)
{
    ten_thousand_topics(100, TOPICS + 2000);
}

struct host {
    struct producer_host host;
    struct world *w;
};

static uint64_t host_now(struct producer_host *host)
{
    return container_of(host, struct host, host)->w->now_ns;
}

struct attempt {
    struct producer *producer;
    char topic[32];
    int rv;
};

static bool attempt(void *arg)
{
    struct attempt *a = arg;
    struct accum_record r = {.topic = a->topic, .partition = -1, .key_length = -1, .value = "v", .value_length = 1};
    bool wake = false;

    a->rv = accum_append(&a->producer->accum, &r, &wake);
    return a->rv == 0;
}

/* It must not ask again for all topics that it knows: the cost would grow with the square of their number. */
static void the_first_send_to_a_topic_asks_about_that_one(void **state)
{
    struct host host = {.host = {.now_ns = host_now}};
    struct producer_config config;
    struct world w;
    struct attempt a;

    world_init(&w, 1, 2);
    w.more_topics = 500;
    host.w = &w;
    producer_config_init(&config);
    config.accum.linger_ms = 60000;
    assert_int_equal(producer_new(&w.engine, &host.host, &config, &a.producer), 0);
    for (unsigned i = 0; i < 500; i++) {
        (void)snprintf(a.topic, sizeof a.topic, "more-%u", i);
        assert_true(world_run(&w, 1000, attempt, &a));
    }
    assert_true(w.metadata_names < 2 * 500);
    producer_close(a.producer);
    world_close(&w);
}

/* Lets time pass in small steps. */
static void small_steps(struct world *w)
{
    w->tick_ns = w->now_ns + 10 * NS_PER_MS;
}

static bool told_missing(void *arg)
{
    return meta_topic_gone(arg);
}

/* A node that is behind may not know a topic yet. The producer must not drop records because of this. */
static void a_topic_is_gone_only_when_it_is_denied_for_long(void **state)
{
    struct meta_topic *topic;
    struct world w;

    world_init(&w, 1, 3);
    w.tick = small_steps;
    small_steps(&w);
    topic = meta_topic_acquire(&w.engine, WORLD_TOPIC);
    (void)world_run(&w, 100, NULL, NULL);
    assert_int_equal(topic->partition_count, 1);
    w.topic_missing = true;
    for (int i = 0; i < 20; i++) {
        meta_topic_refresh(&w.engine, topic);
        assert_false(world_run(&w, 100, told_missing, topic));
    }
    w.topic_missing = false;
    meta_topic_refresh(&w.engine, topic);
    (void)world_run(&w, 500, NULL, NULL);
    assert_int_equal(topic->missing_ns, 0);
    w.topic_missing = true;
    for (int i = 0; i < 50; i++) {
        meta_topic_refresh(&w.engine, topic);
        (void)world_run(&w, 100, NULL, NULL);
    }
    assert_true(meta_topic_gone(topic));
    meta_topic_release(&w.engine, topic);
    world_close(&w);
}

static void a_producer_follows_the_topic_that_has_the_name(void **state)
{
    struct host host = {.host = {.now_ns = host_now}};
    struct accum_record r = {.topic = WORLD_TOPIC, .partition = 3, .key_length = -1, .value = "v", .value_length = 1};
    struct attempt a = {.topic = WORLD_TOPIC};
    struct producer_config config;
    struct meta_topic *topic;
    struct world w;
    bool wake = false;

    world_init(&w, 4, 7);
    host.w = &w;
    producer_config_init(&config);
    config.accum.linger_ms = 60000;
    assert_int_equal(producer_new(&w.engine, &host.host, &config, &a.producer), 0);
    assert_true(world_run(&w, 1000, attempt, &a));
    topic = meta_topic_acquire(&w.engine, WORLD_TOPIC);
    (void)world_run(&w, 1000, NULL, NULL); /* the record is written */

    world_renew_topic(&w); /* with fewer partitions */
    w.partition_count = 1;
    w.replaced_index = 10;
    meta_topic_refresh(&w.engine, topic);
    (void)world_run(&w, 2000, NULL, NULL);
    assert_int_equal(topic->partition_count, 1);
    assert_int_equal(accum_append(&a.producer->accum, &r, &wake), ERR_INVALID);

    w.topic_id[6]--; /* the first one is undeleted, and has its old group ids */
    w.topic_group -= WORLD_PARTITIONS_MAX;
    w.partition_count = 4;
    w.replaced_index = 20;
    meta_topic_refresh(&w.engine, topic);
    (void)world_run(&w, 2000, NULL, NULL);
    assert_memory_equal(topic->id, w.topic_id, sizeof topic->id);
    assert_int_equal(accum_append(&a.producer->accum, &r, &wake), 0);
    meta_topic_release(&w.engine, topic);
    producer_close(a.producer);
    world_close(&w);
}

static bool has_partitions(void *topic)
{
    return ((struct meta_topic *)topic)->partition_count > 0;
}

/* The bootstrap addresses of the world are those of the nodes 1 and 2. */
static void a_dead_bootstrap_address_does_not_delay_the_start(void **state)
{
    for (uint64_t seed = 0; seed < 16; seed++) {
        bool hangs = seed % 2 == 0;
        struct world w;

        world_init(&w, 1, seed);
        w.node_deaf[2] = hangs;
        w.node_down[2] = !hangs;
        uint64_t begin_ns = w.now_ns;
        struct meta_topic *topic = meta_topic_acquire(&w.engine, WORLD_TOPIC);
        assert_true(world_run(&w, 1000, has_partitions, topic));
        assert_in_range(w.now_ns - begin_ns, 0, ((hangs ? BOOTSTRAP_GREETING_WAIT_MS : 0) + 5) * NS_PER_MS);
        meta_topic_release(&w.engine, topic);
        world_close(&w);
    }
}

static void no_call_goes_to_either_of_two_clusters(void **state)
{
    for (uint64_t seed = 0; seed < 16; seed++) {
        struct world w;

        world_init(&w, 1, seed);
        w.node_foreign[2] = true;
        w.node_down[1] = w.node_down[2] = seed % 2 == 0; /* both may start after the client */
        struct meta_topic *topic = meta_topic_acquire(&w.engine, WORLD_TOPIC);
        (void)world_run(&w, 500, NULL, NULL);
        w.node_down[1] = w.node_down[2] = false;
        assert_false(world_run(&w, 5000, has_partitions, topic));
        assert_int_equal(topic->error, ERR_CLUSTER_MISMATCH);
        assert_int_equal(w.metadata_requests, 0);
        meta_topic_release(&w.engine, topic);
        world_close(&w);
    }
}

static void note_status(struct engine_call *call, int status, const struct frame *frame)
{
    *(int *)call->owner = status;
}

static bool has_ended(void *status)
{
    return *(int *)status >= 0;
}

/* A fetch without partitions stands for any call that each node needs w->fetch_wait_ms for. */
static struct engine_call *start_slow_call(struct world *w, enum call_retry retry,
                                           void (*done)(struct engine_call *, int, const struct frame *), int *result)
{
    Cairn__Native__FetchRequest m = CAIRN__NATIVE__FETCH_REQUEST__INIT;
    struct engine_call *call = call_start(&w->engine, &m, 0, 10 * NS_PER_S, done, result);

    call->row.retry = retry;
    return call;
}

static void an_answer_that_is_always_slow_arrives_if_it_may_be_large(void **state)
{
    for (int large = 0; large <= 1; large++) {
        struct engine_call *call;
        struct world w;
        int status = -1;

        world_init(&w, 1, 5);
        w.fetch_wait_ms = 3000;
        call = start_slow_call(&w, CALL_RETRY_QUICK, note_status, &status);
        call->may_be_large = large;
        assert_true(world_run(&w, 11000, has_ended, &status));
        assert_int_equal(status, large ? 0 : ERR_TIMEOUT);
        world_close(&w);
    }
}

static void note_node(struct engine_call *call, int status, const struct frame *frame)
{
    list_for_each (pos, &call->engine->conns) {
        const struct conn *conn = list_entry(pos, struct conn, link);
        if (status == 0 && conn->serial == call->last) {
            *(int *)call->owner = (int)conn->greeter;
        }
    }
}

static void a_patient_call_leaves_only_a_node_that_hangs(void **state)
{
    for (int hangs = 0; hangs <= 1; hangs++) {
        struct world w;
        int node = -1;

        world_init(&w, 1, 5);
        w.fetch_wait_ms = hangs ? 2000 : 8000;
        struct engine_call *call = start_slow_call(&w, CALL_RETRY_PATIENT, note_node, &node);
        assert_false(world_run(&w, 100, has_ended, &node));
        uint32_t first = call->request->conn->greeter;
        w.node_deaf[first] = hangs;
        assert_true(world_run(&w, 11000, has_ended, &node));
        assert_int_equal(node != (int)first, hangs);
        world_close(&w);
    }
}

static void a_call_that_must_not_be_repeated_is_sent_once(void **state)
{
    Cairn__Native__RecoverPartitionRequest m = CAIRN__NATIVE__RECOVER_PARTITION_REQUEST__INIT;
    struct world w;
    int status = -1;

    world_init(&w, 1, 5);
    start_slow_call(&w, CALL_RETRY_QUICK, note_status, &status);
    assert_true(world_run(&w, 11000, has_ended, &status)); /* it is connected now */
    memset(w.node_deaf, true, sizeof w.node_deaf);
    m.accept_data_loss = true;
    status = -1;
    struct engine_call *call = call_start(&w.engine, &m, 0, 30 * NS_PER_S, note_status, &status);
    assert_false(world_run(&w, 2 * CALL_PARKED_TIMEOUT_MS, has_ended, &status));
    assert_int_equal(call->sent, 1);
    assert_true(world_run(&w, 11000, has_ended, &status));
    assert_int_equal(status, ERR_UNKNOWN_OUTCOME);
    world_close(&w);
}

/* The bootstrap addresses are those of nodes 1 and 2. */
static void a_sick_node_gets_calls_only_if_no_other_answers(void **state)
{
    for (int i = 0; i < 16; i++) {
        int sick = 1 + i % 2;
        bool other_is_down = i % 4 >= 2;
        struct world w;
        int node = -1;

        world_init(&w, 1, (uint64_t)i + 1);
        w.node_sick[sick] = true;
        world_set_down(&w, (uint32_t)(3 - sick), other_is_down);
        start_slow_call(&w, CALL_RETRY_ONCE, note_node, &node);
        assert_true(world_run(&w, 2000, has_ended, &node));
        assert_int_equal(node, other_is_down ? sick : 3 - sick);
        world_close(&w);
    }
}

static void connections_do_not_pile_up_while_all_nodes_are_slow(void **state)
{
    struct world w;
    size_t open = 0;

    world_init(&w, 1, 6);
    for (int second = 0; second < 100; second++) {
        list_for_each (pos, &w.engine.conns) {
            list_entry(pos, struct conn, link)->suspect = true;
        }
        (void)conn_any(&w.engine, 0);
        (void)world_run(&w, 1000, NULL, NULL);
    }
    list_for_each (pos, &w.engine.conns) {
        open++;
    }
    assert_true(w.engine.conn_serial > 4 * WORLD_NODES);
    assert_in_range(open, 1, 2 * WORLD_NODES);
    world_close(&w);
}

static bool has_leader(void *topic)
{
    const struct meta_topic *t = topic;

    return t->partition_count > 0 && t->partitions[0].leader != 0;
}

/* The driver goes on reading until the engine's next turn closes the connection. */
static void responses_on_a_dropped_connection_are_discarded(void **state)
{
    enum { FRAMES = 3 };
    const struct frame_header header = {.kind = FRAME_RESPONSE, .call = CALL_METADATA, .correlation = UINT32_MAX};
    struct world w;
    uint8_t *base;
    size_t length;

    world_init(&w, 1, 1);
    w.more_topics = 1;
    struct meta_topic *topic = acquire(&w, 0);
    assert_true(world_run(&w, 5000, has_leader, topic));
    struct conn *conn = list_entry(w.engine.conns.next, struct conn, link);
    for (unsigned reads = 0; reads < 2; reads++) {
        assert_int_equal(engine_conn_read_alloc(conn, &base, &length), 0);
        for (size_t i = 0; i < FRAMES; i++) {
            frame_encode_header(&header, base + (i * FRAME_HEADER_SIZE));
        }
        engine_conn_read_commit(conn, (size_t)FRAMES * FRAME_HEADER_SIZE, w.now_ns);
        assert_true(conn->down_wanted);
    }
    meta_topic_release(&w.engine, topic);
    world_close(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_dead_bootstrap_address_does_not_delay_the_start),
        cmocka_unit_test(no_call_goes_to_either_of_two_clusters),
        cmocka_unit_test(many_topics_are_asked_about_in_portions),
        cmocka_unit_test(portions_shrink_when_a_node_takes_less),
        cmocka_unit_test(the_first_send_to_a_topic_asks_about_that_one),
        cmocka_unit_test(a_topic_is_gone_only_when_it_is_denied_for_long),
        cmocka_unit_test(a_producer_follows_the_topic_that_has_the_name),
        cmocka_unit_test(an_answer_that_is_always_slow_arrives_if_it_may_be_large),
        cmocka_unit_test(a_patient_call_leaves_only_a_node_that_hangs),
        cmocka_unit_test(a_call_that_must_not_be_repeated_is_sent_once),
        cmocka_unit_test(a_sick_node_gets_calls_only_if_no_other_answers),
        cmocka_unit_test(connections_do_not_pile_up_while_all_nodes_are_slow),
        cmocka_unit_test(responses_on_a_dropped_connection_are_discarded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
