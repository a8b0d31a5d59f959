/* When callbacks are called, and what they may do while their producer or consumer closes. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include <cairn/cairn.h>

#include "tests/unit/client/check.h"
#include "tests/unit/client/server.h"

static void set_deaf(struct server *s, bool deaf)
{
    pthread_mutex_lock(&s->mutex);
    for (uint32_t node = 1; node <= WORLD_NODES; node++) {
        s->world.node_deaf[node] = deaf;
    }
    pthread_mutex_unlock(&s->mutex);
}

struct again {
    struct cairn_producer *producer;
    struct cairn_consumer *consumer;
    int told;
    int code;
    int rv; /* of the second attempt */
    pthread_t thread;
    struct cairn_error error;
};

static void send_again(void *arg, const struct cairn_delivery *delivery)
{
    struct again *a = arg;
    struct cairn_message message = {.topic = WORLD_TOPIC, .value = "x", .value_size = 1};

    a->told++;
    a->code = delivery->code;
    if (delivery->code != CAIRN_OK) {
        a->rv = cairn_producer_send(a->producer, &message, &a->error);
    }
}

/* A program may send a record again that was not written. A producer that closes must refuse it, because nobody would
 * report its result. */
static void a_closing_producer_takes_no_records(void **state)
{
    struct cairn_message message = {.topic = WORLD_TOPIC, .value = "x", .value_size = 1};
    struct cairn_client *client = NULL;
    struct again a = {0};
    struct server s;

    server_start(&s, 1, 1);
    assert_int_equal(cairn_client_open(s.bootstrap, NULL, &client, NULL), 0);
    assert_int_equal(cairn_producer_open(client, NULL, &a.producer, NULL), 0);
    cairn_producer_on_delivery(a.producer, send_again, &a);
    assert_int_equal(cairn_producer_send(a.producer, &message, NULL), 0);
    assert_int_equal(cairn_producer_flush(a.producer, 10000, NULL), 0);
    set_deaf(&s, true);
    assert_int_equal(cairn_producer_send(a.producer, &message, NULL), 0);
    int rv = cairn_producer_close(a.producer, 0);
    assert_int_equal(rv, a.code);
    assert_int_equal(a.told, 2);
    assert_int_not_equal(a.code, CAIRN_OK);
    assert_int_equal(a.rv, CAIRN_ERR_INVALID);
    assert_non_null(strstr(a.error.text, "closed"));
    assert_int_equal(cairn_client_close(client), 0);
    server_stop(&s);
}

static void check_tags(void *arg, const struct cairn_delivery *delivery)
{
    uintptr_t *next = arg;

    for (size_t i = 0; i < delivery->count; i++) {
        assert_int_equal((uintptr_t)delivery->tags[i], ++*next);
    }
}

/* The callback is set when records wait already. It still gets the tag of each. */
static void a_late_callback_gets_all_tags(void **state)
{
    struct cairn_message message = {.topic = WORLD_TOPIC, .value = "x", .value_size = 1};
    struct cairn_options *options = cairn_options_new();
    struct cairn_producer *producer = NULL;
    struct cairn_client *client = NULL;
    uintptr_t next = 0;
    struct server s;

    server_start(&s, 1, 4);
    assert_int_equal(cairn_client_open(s.bootstrap, NULL, &client, NULL), 0);
    cairn_options_set(options, "linger_ms", "60000");
    assert_int_equal(cairn_producer_open(client, options, &producer, NULL), 0);
    cairn_options_free(options);
    assert_int_equal(cairn_producer_send(producer, &message, NULL), 0);
    assert_int_equal(cairn_producer_flush(producer, 10000, NULL), 0);
    set_deaf(&s, true);
    for (uintptr_t i = 1; i <= 1000; i++) {
        message.tag = (void *)i;
        if (i == 900) {
            cairn_producer_on_delivery(producer, check_tags, &next);
        }
        assert_int_equal(cairn_producer_send(producer, &message, NULL), 0);
    }
    assert_int_not_equal(cairn_producer_close(producer, 0), 0);
    assert_int_equal(next, 1000);
    assert_int_equal(cairn_client_close(client), 0);
    server_stop(&s);
}

static void commit_again(void *arg, int code, const char *text)
{
    struct again *a = arg;

    a->thread = pthread_self();
    a->code = code;
    if (code != CAIRN_OK && a->told++ < 10) { /* without this limit, the test would hang if it fails */
        const struct cairn_topic_partition offset = {.topic = WORLD_TOPIC, .offset = 1};
        a->rv = cairn_consumer_commit_async(a->consumer, &offset, 1, commit_again, a, &a->error);
    }
}

static void a_closing_consumer_takes_no_commits(void **state)
{
    const struct cairn_topic_partition offset = {.topic = WORLD_TOPIC, .offset = 1};
    struct cairn_options *options = cairn_options_new();
    struct cairn_client *client = NULL;
    struct again a = {0};
    struct server s;

    server_start(&s, 1, 2);
    set_deaf(&s, true);
    assert_int_equal(cairn_client_open(s.bootstrap, NULL, &client, NULL), 0);
    cairn_options_set(options, "group_id", "billing");
    cairn_options_set(options, "auto_commit", "false");
    assert_int_equal(cairn_consumer_open(client, options, &a.consumer, NULL), 0);
    cairn_options_free(options);
    assert_int_equal(cairn_consumer_commit_async(a.consumer, &offset, 1, commit_again, &a, NULL), 0);
    assert_int_equal(cairn_consumer_close(a.consumer), 0);
    assert_int_equal(a.told, 1);
    assert_int_equal(a.rv, CAIRN_ERR_INVALID);
    assert_non_null(strstr(a.error.text, "closed"));
    assert_int_equal(cairn_client_close(client), 0);
    server_stop(&s);
}

/* The program may hold a lock that the callback needs. */
static void a_commit_of_nothing_is_reported_on_the_background_thread(void **state)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_client *client = NULL;
    struct again a = {.code = -1};
    struct server s;

    server_start(&s, 1, 3);
    assert_int_equal(cairn_client_open(s.bootstrap, NULL, &client, NULL), 0);
    cairn_options_set(options, "group_id", "billing");
    assert_int_equal(cairn_consumer_open(client, options, &a.consumer, NULL), 0);
    cairn_options_free(options);
    assert_int_equal(cairn_consumer_commit_async(a.consumer, NULL, 0, commit_again, &a, NULL), 0);
    assert_int_equal(cairn_consumer_close(a.consumer), 0); /* the callback is called before this returns */
    assert_int_equal(a.code, CAIRN_OK);
    assert_false(pthread_equal(a.thread, pthread_self()));
    assert_int_equal(cairn_client_close(client), 0);
    server_stop(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_commit_of_nothing_is_reported_on_the_background_thread),
        cmocka_unit_test(a_closing_consumer_takes_no_commits),
        cmocka_unit_test(a_closing_producer_takes_no_records),
        cmocka_unit_test(a_late_callback_gets_all_tags),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
