/* The library as a service uses it: signals, fork(), wrong calls, events, and waiting with other descriptors. */
#include <cairn/cairn.h>
#include <poll.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "client/src/consumer.h"
#include "tests/unit/client/check.h"
#include "tests/unit/client/server.h"

#define TRIES 300 /* of 50 ms */

static struct cairn_client *open_client(struct server *s)
{
    struct cairn_client *client = NULL;
    struct cairn_error error;

    assert_int_equal(cairn_client_open(s->bootstrap, NULL, &client, &error), 0);
    return client;
}

static void pause_ms(long ms)
{
    struct timespec t = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};

    nanosleep(&t, NULL);
}

static struct cairn_message message_of(const char *value)
{
    return (struct cairn_message){
        .topic = WORLD_TOPIC, .partition = 0, .value = value, .value_size = strlen(value), .tag = (void *)(uintptr_t)1};
}

static void append(struct server *s, int32_t count)
{
    pthread_mutex_lock(&s->mutex);
    world_append(&s->world, 0, count, CODEC_NONE);
    pthread_mutex_unlock(&s->mutex);
}

static struct cairn_consumer *consumer_of(struct cairn_client *client)
{
    struct cairn_consumer *consumer = NULL;

    assert_int_equal(cairn_consumer_open(client, NULL, &consumer, NULL), 0);
    assert_int_equal(cairn_consumer_assign(consumer, WORLD_TOPIC, 0, CAIRN_OFFSET_EARLIEST, NULL), 0);
    return consumer;
}

/* If a thread of the library took signals, this process would end. */
static void signals_are_left_to_the_program(void **state)
{
    struct timespec limit = {.tv_sec = 10};
    struct server s;
    struct cairn_client *client;
    sigset_t set;
    sigset_t before;

    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &set, &before);
    server_start(&s, 1, 1);
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    client = open_client(&s); /* early in main(), before the program blocks its signals */
    pthread_sigmask(SIG_BLOCK, &set, NULL);
    assert_int_equal(kill(getpid(), SIGTERM), 0);
    pause_ms(100);
    assert_int_equal(sigtimedwait(&set, NULL, &limit), SIGTERM);
    assert_int_equal(cairn_client_close(client), 0);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    server_stop(&s);
}

static void no_records_are_no_trouble(void **state)
{
    struct cairn_record record;

    assert_false(cairn_records_next(NULL, &record));
    assert_string_equal(cairn_records_topic(NULL), "");
    assert_int_equal(cairn_records_partition(NULL), -1);
    assert_int_equal(cairn_records_size(NULL), 0);
}

/* As if the program ignored that open had failed. */
static void what_was_never_opened_is_refused(void **state)
{
    struct cairn_message message = message_of("x");
    struct cairn_producer *producer;
    struct cairn_consumer *consumer;
    struct cairn_records *records;
    struct cairn_topic_list *list;
    struct cairn_error error;

    assert_int_equal(cairn_producer_open(NULL, NULL, &producer, &error), CAIRN_ERR_INVALID);
    assert_int_equal(cairn_consumer_open(NULL, NULL, &consumer, &error), CAIRN_ERR_INVALID);
    assert_int_equal(cairn_admin_list_topics(NULL, 1000, &list, &error), CAIRN_ERR_INVALID);
    assert_int_equal(cairn_producer_send(NULL, &message, &error), CAIRN_ERR_INVALID);
    assert_int_equal(cairn_producer_flush(NULL, 1000, &error), CAIRN_ERR_INVALID);
    assert_int_equal(cairn_consumer_assign(NULL, WORLD_TOPIC, 0, 0, &error), CAIRN_ERR_INVALID);
    assert_int_equal(cairn_consumer_poll(NULL, 1000, &records, &error), CAIRN_ERR_INVALID);
    assert_non_null(strstr(error.text, "poll: "));
    assert_int_equal(cairn_options_set(NULL, "linger_ms", "1"), CAIRN_ERR_INVALID);
    cairn_consumer_wakeup(NULL);
    assert_int_equal(cairn_producer_close(NULL, 0), 0);
    assert_int_equal(cairn_consumer_close(NULL), 0);
    assert_int_equal(cairn_client_close(NULL), 0);
}

#define refused(call, argument)                                                                                        \
    do {                                                                                                               \
        error.text[0] = '\0';                                                                                          \
        assert_int_equal(call, CAIRN_ERR_INVALID);                                                                     \
        if (strstr(error.text, argument) == NULL) {                                                                    \
            print_error("%s: \"%s\" does not name %s\n", #call, error.text, argument);                                 \
        }                                                                                                              \
        assert_non_null(strstr(error.text, argument));                                                                 \
    } while (0)

static void an_argument_that_is_null_is_named(void **state)
{
    struct cairn_message message = message_of("x");
    const struct cairn_topic_spec no_configs = {.name = "x", .config_count = 1};
    const struct cairn_topic_partition no_topic = {.partition = 0};
    struct cairn_options *options = cairn_options_new();
    struct cairn_producer *producer;
    struct cairn_consumer *consumer;
    struct cairn_client *client;
    struct cairn_offsets offsets;
    struct cairn_error error;
    struct server s;
    int64_t offset;

    server_start(&s, 1, 16);
    refused(cairn_client_open(s.bootstrap, NULL, NULL, &error), "out");
    refused(cairn_client_open(NULL, NULL, &client, &error), "bootstrap");
    client = open_client(&s);
    refused(cairn_producer_open(client, NULL, NULL, &error), "out");
    refused(cairn_consumer_open(client, NULL, NULL, &error), "out");
    refused(cairn_admin_create_topic(client, NULL, 1000, &error), "spec");
    refused(cairn_admin_create_topic(client, &no_configs, 1000, &error), "spec.configs");
    refused(cairn_admin_delete_topic(client, NULL, 1000, &error), "name");
    refused(cairn_admin_describe_topic(client, WORLD_TOPIC, 1000, NULL, &error), "info");
    refused(cairn_admin_list_topics(client, 1000, NULL, &error), "list");
    refused(cairn_admin_offsets(client, WORLD_TOPIC, 0, 1000, NULL, &error), "offsets");
    refused(cairn_admin_offsets(client, NULL, 0, 1000, &offsets, &error), "name");
    refused(cairn_admin_offset_at(client, WORLD_TOPIC, 0, 1, 1000, NULL, &error), "offset");
    refused(cairn_admin_cluster_status(client, 1000, NULL, &error), "status");
    refused(cairn_admin_node_status(client, NULL, 1000, NULL, &error), "node");
    refused(cairn_admin_list_groups(client, 1000, NULL, &error), "list");
    refused(cairn_admin_describe_group(client, NULL, 1000, NULL, &error), "group is NULL");
    refused(cairn_admin_group_lag(client, "g", 1000, NULL, &error), "lag");
    refused(cairn_admin_group_offsets(client, "g", 1000, NULL, &error), "offsets");
    refused(cairn_admin_delete_group(client, NULL, 1000, &error), "group is NULL");
    refused(cairn_admin_commit_group(client, "g", NULL, 1, 1000, &error), "offsets");
    refused(cairn_admin_commit_group(client, "g", &no_topic, 1, 1000, &error), "topic");

    assert_int_equal(cairn_producer_open(client, NULL, &producer, NULL), 0);
    refused(cairn_producer_send(producer, NULL, &error), "message");
    message.key_size = 3;
    refused(cairn_producer_send(producer, &message, &error), "key is NULL");
    message.key_size = 0;
    message.header_count = 1;
    refused(cairn_producer_send(producer, &message, &error), "headers");
    message.topic = NULL;
    refused(cairn_producer_send(producer, &message, &error), "message.topic");
    cairn_producer_stats(producer, NULL);
    assert_int_equal(cairn_producer_close(producer, 0), 0);

    assert_int_equal(cairn_options_set(options, "group_id", "g"), 0);
    assert_int_equal(cairn_consumer_open(client, options, &consumer, NULL), 0);
    refused(cairn_consumer_poll(consumer, 0, NULL, &error), "records");
    refused(cairn_consumer_assign(consumer, NULL, 0, 0, &error), "topic");
    refused(cairn_consumer_seek(consumer, NULL, 0, 0, &error), "topic");
    refused(cairn_consumer_subscribe(consumer, NULL, 1, &error), "topics");
    refused(cairn_consumer_committed(consumer, WORLD_TOPIC, 0, 1000, NULL, &error), "offset");
    refused(cairn_consumer_committed(consumer, NULL, 0, 1000, &offset, &error), "topic");
    assert_int_equal(cairn_consumer_unassign(consumer, NULL, 0), CAIRN_ERR_INVALID);
    assert_int_equal(cairn_consumer_pause(consumer, NULL, 0), CAIRN_ERR_INVALID);
    assert_int_equal(cairn_consumer_position(consumer, WORLD_TOPIC, 0, NULL), CAIRN_ERR_INVALID);
    assert_int_equal(cairn_consumer_high_watermark(consumer, WORLD_TOPIC, 0, NULL), CAIRN_ERR_INVALID);
    cairn_consumer_assignment(consumer, NULL, 1, NULL);
    cairn_consumer_on_rebalance(NULL, NULL, NULL);
    assert_false(cairn_record_header(NULL, NULL));
    assert_false(cairn_record_find_header(NULL, NULL, NULL));
    assert_int_equal(cairn_consumer_close(consumer), 0);

    assert_int_equal(cairn_options_set(options, "finish_timeout_ms", "150001"), 0);
    assert_int_equal(cairn_consumer_open(client, options, &consumer, &error), CAIRN_ERR_CONFIG);
    assert_non_null(strstr(error.text, "half of max_poll_interval_ms"));
    cairn_options_free(options);
    assert_int_equal(cairn_client_close(client), 0);
    server_stop(&s);
}

static void an_address_is_taken_as_a_whole(void **state)
{
    static const char *const bad[] = {"127.0.0.1:28x", "127.0.0.1:", "127.0.0.1", ":7400",       "h:0",      "h:65536",
                                      "h:+80",         "h: 80",      "::1:7400",  "good:1,b:2x", "h:123456", "[::1]"};
    static const char *const good[] = {"127.0.0.1:7400", "[::1]:7400", "some-host.example:1, other:65535"};
    struct cairn_client *client;
    struct cairn_error error;

    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        assert_int_equal(cairn_client_open(bad[i], NULL, &client, &error), CAIRN_ERR_INVALID);
        assert_non_null(strstr(error.text, "HOST:PORT"));
    }
    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        assert_int_equal(cairn_client_open(good[i], NULL, &client, &error), 0);
        assert_int_equal(cairn_client_close(client), 0);
    }
    assert_int_equal(cairn_client_open(NULL, NULL, &client, &error), CAIRN_ERR_INVALID);
}

struct misuse {
    struct cairn_client *client;
    struct cairn_producer *producer;
    struct cairn_consumer *consumer;
    _Atomic int told;
    int rvs[6];
};

static void misuse_in_delivery(void *arg, const struct cairn_delivery *delivery)
{
    struct misuse *m = arg;
    struct cairn_records *records;
    struct cairn_topic_list *list;

    m->rvs[0] = cairn_producer_close(m->producer, 1000);
    m->rvs[1] = cairn_client_close(m->client);
    m->rvs[2] = cairn_consumer_close(m->consumer);
    m->rvs[3] = cairn_consumer_poll(m->consumer, 10000, &records, NULL);
    m->rvs[4] = cairn_admin_list_topics(m->client, 10000, &list, NULL);
    m->rvs[5] = cairn_producer_flush(m->producer, 10000, NULL);
    m->told++;
}

static void what_would_wait_for_its_own_thread_is_refused(void **state)
{
    struct cairn_message message = message_of("x");
    struct misuse m = {0};
    struct server s;

    server_start(&s, 1, 2);
    m.client = open_client(&s);
    assert_int_equal(cairn_producer_open(m.client, NULL, &m.producer, NULL), 0);
    m.consumer = consumer_of(m.client);
    cairn_producer_on_delivery(m.producer, misuse_in_delivery, &m);
    assert_int_equal(cairn_producer_send(m.producer, &message, NULL), 0);
    assert_int_equal(cairn_producer_flush(m.producer, 10000, NULL), 0);
    assert_int_equal(m.told, 1);
    for (int i = 0; i < 6; i++) {
        assert_int_equal(m.rvs[i], CAIRN_ERR_INVALID);
    }
    assert_int_equal(cairn_client_close(m.client), CAIRN_ERR_BUSY); /* with both open, and with one */
    assert_int_equal(cairn_producer_close(m.producer, 1000), 0);
    assert_int_equal(cairn_client_close(m.client), CAIRN_ERR_BUSY);
    assert_int_equal(cairn_consumer_close(m.consumer), 0);
    assert_int_equal(cairn_client_close(m.client), 0);
    server_stop(&s);
}

/* 0, or the number of the call that was not refused. */
static int use_in_child(const struct misuse *m)
{
    struct cairn_message message = message_of("x");
    struct cairn_producer_stats stats;
    struct cairn_producer *producer;
    struct cairn_records *records;
    struct cairn_topic_list *list;
    struct cairn_error error;
    int n = 0;
    int rvs[] = {cairn_producer_send(m->producer, &message, &error),
                 cairn_producer_flush(m->producer, 10000, NULL),
                 cairn_producer_close(m->producer, 10000),
                 cairn_producer_open(m->client, NULL, &producer, NULL),
                 cairn_consumer_poll(m->consumer, 10000, &records, NULL),
                 cairn_consumer_seek(m->consumer, WORLD_TOPIC, 0, 0, NULL),
                 cairn_consumer_close(m->consumer),
                 cairn_admin_list_topics(m->client, 10000, &list, NULL),
                 cairn_client_close(m->client)};

    cairn_consumer_wakeup(m->consumer);
    cairn_producer_stats(m->producer, &stats);
    for (size_t i = 0; i < sizeof rvs / sizeof rvs[0]; i++) {
        n = n == 0 && rvs[i] != CAIRN_ERR_INVALID ? (int)i + 1 : n;
    }
    return n == 0 && strstr(error.text, "fork()") == NULL ? 100 : n;
}

static void a_client_does_not_work_in_a_child(void **state)
{
    struct cairn_message message = message_of("x");
    struct misuse m = {0};
    struct server s;
    int status;
    pid_t child;

    server_start(&s, 1, 3);
    m.client = open_client(&s);
    assert_int_equal(cairn_producer_open(m.client, NULL, &m.producer, NULL), 0);
    m.consumer = consumer_of(m.client);
    child = fork();
    if (child == 0) {
        alarm(20); /* one that hangs fails the test */
        _exit(use_in_child(&m));
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_int_equal(cairn_producer_send(m.producer, &message, NULL), 0); /* and the parent goes on */
    assert_int_equal(cairn_producer_flush(m.producer, 10000, NULL), 0);
    assert_int_equal(cairn_producer_close(m.producer, 0), 0);
    assert_int_equal(cairn_consumer_close(m.consumer), 0);
    assert_int_equal(cairn_client_close(m.client), 0);
    server_stop(&s);
}

/* A program may process the records of a poll in a child. At the time of fork(), the background thread can have the
 * consumer's lock. In the child, nobody would ever unlock it. */
static void a_child_reads_records_without_locks(void **state)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_consumer *consumer = NULL;
    struct cairn_client *client;
    struct cairn_records *records;
    struct cairn_record record;
    struct server s;
    int status;
    pid_t child;

    server_start(&s, 1, 3);
    append(&s, 2);
    client = open_client(&s);
    cairn_options_set(options, "done_by", "record");
    assert_int_equal(cairn_consumer_open(client, options, &consumer, NULL), 0);
    cairn_options_free(options);
    assert_int_equal(cairn_consumer_assign(consumer, WORLD_TOPIC, 0, CAIRN_OFFSET_EARLIEST, NULL), 0);
    assert_int_equal(cairn_consumer_poll(consumer, 10000, &records, NULL), 0);
    uv_mutex_lock(&consumer->mutex);
    child = fork();
    if (child == 0) {
        alarm(10); /* a child that hangs fails the test */
        _exit(cairn_records_next(records, &record) && cairn_records_next(records, &record) ? 0 : 1);
    }
    uv_mutex_unlock(&consumer->mutex);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_int_equal(cairn_consumer_close(consumer), 0);
    assert_int_equal(cairn_client_close(client), 0);
    server_stop(&s);
}

struct ends {
    _Atomic size_t of[64]; /* by code */
};

static void count_ends(void *arg, const struct cairn_delivery *delivery)
{
    ((struct ends *)arg)->of[delivery->code] += delivery->count;
}

static void a_deleted_topic_takes_no_records(void **state)
{
    struct cairn_message message = message_of("x");
    struct cairn_producer *producer;
    struct cairn_client *client;
    struct cairn_error error;
    struct ends ends = {0};
    struct server s;
    size_t taken = 0;
    int rv = 0;

    server_start(&s, 1, 4);
    client = open_client(&s);
    assert_int_equal(cairn_producer_open(client, NULL, &producer, NULL), 0);
    cairn_producer_on_delivery(producer, count_ends, &ends);
    assert_int_equal(cairn_producer_send(producer, &message, NULL), 0);
    assert_int_equal(cairn_producer_flush(producer, 10000, NULL), 0);
    pthread_mutex_lock(&s.mutex);
    s.world.topic_missing = true;
    pthread_mutex_unlock(&s.mutex);
    for (int i = 0; i < TRIES && rv == 0; i++) {
        rv = cairn_producer_send(producer, &message, &error);
        taken += rv == 0;
        pause_ms(50);
    }
    assert_int_equal(rv, CAIRN_ERR_UNKNOWN_TOPIC);
    assert_non_null(strstr(error.text, WORLD_TOPIC));
    assert_int_equal(cairn_producer_flush(producer, 5000, &error), CAIRN_ERR_UNKNOWN_TOPIC);
    assert_true(taken > 0);
    assert_int_equal(ends.of[CAIRN_ERR_UNKNOWN_TOPIC], taken); /* it is certain that none of them is in a log */
    message.topic = "__consumer_offsets";
    assert_int_equal(cairn_producer_send(producer, &message, &error), CAIRN_ERR_UNKNOWN_TOPIC);
    assert_non_null(strstr(error.text, "is internal"));
    message.topic = WORLD_TOPIC;
    pthread_mutex_lock(&s.mutex);
    s.world.topic_missing = false;
    pthread_mutex_unlock(&s.mutex);
    /* the topic is created again, and the client knows it at once */
    assert_int_equal(cairn_producer_send(producer, &message, &error), 0);
    assert_int_equal(cairn_producer_flush(producer, 10000, &error), 0);
    cairn_producer_close(producer, 0);
    cairn_client_close(client);
    server_stop(&s);
}

static void an_error_names_what_was_wrong(void **state)
{
    struct cairn_message message = message_of("x");
    struct cairn_header header = {.value = "v", .value_size = 1};
    struct cairn_producer *producer;
    struct cairn_consumer *consumer;
    struct cairn_client *client;
    struct cairn_error error;
    struct server s;

    server_start(&s, 3, 5);
    client = open_client(&s);
    assert_int_equal(cairn_producer_open(client, NULL, &producer, NULL), 0);
    message.partition = 3;
    assert_int_equal(cairn_producer_send(producer, &message, &error), CAIRN_ERR_INVALID);
    assert_string_equal(error.text, "send to orders: there is no partition 3, the last one is 2");
    message.partition = 0;
    message.headers = &header;
    message.header_count = 1;
    assert_int_equal(cairn_producer_send(producer, &message, &error), CAIRN_ERR_INVALID);
    assert_non_null(strstr(error.text, "header 0 has no key"));
    consumer = consumer_of(client);
    assert_int_equal(cairn_consumer_assign(consumer, WORLD_TOPIC, 1, -3, &error), CAIRN_ERR_INVALID);
    assert_non_null(strstr(error.text, "partition 1 offset -3: not an offset"));
    assert_int_equal(cairn_consumer_seek(consumer, WORLD_TOPIC, 2, 0, &error), CAIRN_ERR_NOT_FOUND);
    assert_non_null(strstr(error.text, "partition 2 to 0: not assigned"));
    cairn_producer_close(producer, 0);
    cairn_consumer_close(consumer);
    cairn_client_close(client);
    server_stop(&s);
}

struct events {
    _Atomic unsigned of[8];
    _Atomic int code;   /* METADATA_REFUSED events */
    _Atomic bool named; /* a lost node has a number, an address and a reason */
};

static void count_events(void *arg, const struct cairn_event *event)
{
    struct events *e = arg;

    if (event->kind == CAIRN_EVENT_NODE_LOST) {
        e->named = event->node != 0 && event->address[0] != '\0' && event->text[0] != '\0';
    }
    if (event->kind == CAIRN_EVENT_METADATA_REFUSED && strcmp(event->topic, WORLD_TOPIC) == 0) {
        e->code = event->code;
    }
    e->of[event->kind]++;
}

static void refused_metadata_is_told(void **state)
{
    struct cairn_message message = message_of("x");
    struct cairn_producer *producer;
    struct cairn_client *client;
    struct events events = {0};
    struct cairn_error error;
    struct server s;

    server_start(&s, 1, 10);
    s.world.metadata_error = ERR_INVALID;
    client = open_client(&s);
    assert_int_equal(cairn_client_on_event(client, count_events, &events), 0);
    assert_int_equal(cairn_producer_open(client, NULL, &producer, NULL), 0);
    assert_int_equal(cairn_producer_send(producer, &message, &error), CAIRN_ERR_INVALID);
    assert_non_null(strstr(error.text, "does not say which nodes lead"));
    for (int i = 0; i < TRIES && events.code == 0; i++) {
        pause_ms(50);
    }
    assert_int_equal(events.code, CAIRN_ERR_INVALID);
    pthread_mutex_lock(&s.mutex);
    s.world.metadata_error = 0;
    pthread_mutex_unlock(&s.mutex);
    for (int i = 0; i < TRIES && cairn_producer_send(producer, &message, &error) != 0; i++) {
        pause_ms(50);
    }
    assert_int_equal(cairn_producer_flush(producer, 10000, &error), 0);
    cairn_producer_close(producer, 0);
    cairn_client_close(client);
    server_stop(&s);
}

static bool wait_event(struct cairn_consumer *consumer, struct events *e, enum cairn_event_kind kind, unsigned count)
{
    struct cairn_records *records;

    for (int i = 0; i < TRIES && e->of[kind] < count; i++) {
        (void)cairn_consumer_poll(consumer, 50, &records, NULL);
    }
    return e->of[kind] >= count;
}

static void set_down(struct server *s, bool down)
{
    pthread_mutex_lock(&s->mutex);
    for (uint32_t n = 1; n <= WORLD_NODES; n++) {
        s->world.node_deaf[n] = down;
    }
    pthread_mutex_unlock(&s->mutex);
    for (uint32_t n = 1; n <= WORLD_NODES; n++) {
        server_cut(s, n);
    }
}

static void a_silent_cluster_is_told_from_a_quiet_topic(void **state)
{
    struct cairn_records *records;
    struct cairn_record record;
    struct cairn_consumer *consumer;
    struct cairn_client *client;
    struct events events = {0};
    struct events late = {0};
    struct server s;

    server_start(&s, 3, 6);
    client = open_client(&s);
    assert_int_equal(cairn_client_on_event(client, count_events, &events), 0);
    consumer = consumer_of(client);
    append(&s, 1);
    assert_int_equal(cairn_consumer_poll(consumer, 10000, &records, NULL), 0);
    assert_true(cairn_records_next(records, &record));
    assert_int_equal(events.of[CAIRN_EVENT_NODE_LOST], 0);
    set_down(&s, true);
    assert_true(wait_event(consumer, &events, CAIRN_EVENT_NODE_LOST, 1));
    assert_true(events.named);
    assert_true(wait_event(consumer, &events, CAIRN_EVENT_CLUSTER_LOST, 1));
    assert_int_equal(cairn_client_on_event(client, count_events, &late),
                     0); /* a callback that is set later is also told what is lost */
    assert_true(wait_event(consumer, &late, CAIRN_EVENT_CLUSTER_LOST, 1));
    set_down(&s, false);
    assert_true(wait_event(consumer, &late, CAIRN_EVENT_CLUSTER_BACK, 1));
    assert_true(wait_event(consumer, &late, CAIRN_EVENT_NODE_BACK, 1));
    cairn_consumer_close(consumer);
    cairn_client_close(client);
    server_stop(&s);
}

/* The program of client.h's example: it has neither producers nor consumers. */
static void an_idle_client_hears_of_a_lost_cluster(void **state)
{
    struct events events = {0};
    struct cairn_client *client;
    struct server s;

    assert_int_equal(cairn_client_open("127.0.0.1:1", NULL, &client, NULL), 0);
    assert_int_equal(cairn_client_on_event(client, count_events, &events), 0);
    for (int i = 0; i < TRIES && events.of[CAIRN_EVENT_CLUSTER_LOST] == 0; i++) {
        pause_ms(50);
    }
    assert_int_equal(events.of[CAIRN_EVENT_CLUSTER_LOST], 1);
    assert_int_equal(cairn_client_close(client), 0);

    memset(&events, 0, sizeof events);
    server_start(&s, 1, 15);
    client = open_client(&s);
    assert_int_equal(cairn_client_on_event(client, count_events, &events), 0);
    pause_ms(500);
    assert_int_equal(events.of[CAIRN_EVENT_CLUSTER_LOST], 0);
    set_down(&s, true);
    for (int i = 0; i < TRIES && events.of[CAIRN_EVENT_CLUSTER_LOST] == 0; i++) {
        pause_ms(50);
    }
    assert_int_equal(events.of[CAIRN_EVENT_CLUSTER_LOST], 1);
    set_down(&s, false);
    for (int i = 0; i < TRIES && events.of[CAIRN_EVENT_CLUSTER_BACK] == 0; i++) {
        pause_ms(50);
    }
    assert_int_equal(events.of[CAIRN_EVENT_CLUSTER_BACK], 1);
    assert_int_equal(cairn_client_close(client), 0);
    server_stop(&s);
}

static struct cairn_consumer *to_wake;

static void on_alarm(int number)
{
    cairn_consumer_wakeup(to_wake);
}

static void a_signal_handler_wakes_a_poll(void **state)
{
    struct itimerval soon = {.it_value.tv_usec = 100000};
    struct cairn_records *records;
    struct cairn_client *client;
    struct server s;
    time_t begin;

    server_start(&s, 1, 7);
    client = open_client(&s);
    to_wake = consumer_of(client);
    signal(SIGALRM, on_alarm);
    begin = time(NULL);
    setitimer(ITIMER_REAL, &soon, NULL);
    assert_int_equal(cairn_consumer_poll(to_wake, 60000, &records, NULL), 0);
    assert_null(records);
    cairn_consumer_wakeup(to_wake); /* one that comes before the poll counts too */
    assert_int_equal(cairn_consumer_poll(to_wake, 60000, &records, NULL), 0);
    assert_true(time(NULL) - begin < 30);
    signal(SIGALRM, SIG_DFL);
    cairn_consumer_close(to_wake);
    cairn_client_close(client);
    server_stop(&s);
}

static int readable(struct cairn_consumer *consumer, int timeout_ms)
{
    struct pollfd fd = {.fd = cairn_consumer_fd(consumer), .events = POLLIN};

    return poll(&fd, 1, timeout_ms);
}

static void a_descriptor_says_when_there_is_something(void **state)
{
    struct cairn_consumer *consumer;
    struct cairn_records *records;
    struct cairn_record record;
    struct cairn_client *client;
    struct server s;
    int spurious = 0;

    server_start(&s, 1, 8);
    client = open_client(&s);
    consumer = consumer_of(client);
    for (int round = 0; round < 5; round++) {
        size_t n = 0;

        append(&s, 10);
        while (n < 10) {
            assert_int_equal(readable(consumer, 10000), 1);
            assert_int_equal(cairn_consumer_poll(consumer, 0, &records, NULL), 0);
            spurious += records == NULL;
            while (cairn_records_next(records, &record)) {
                n++;
            }
        }
        /* the descriptor must not stay readable; otherwise an event loop would never sleep */
        while (readable(consumer, 0) == 1) {
            assert_int_equal(cairn_consumer_poll(consumer, 0, &records, NULL), 0);
            assert_null(records);
            assert_true(++spurious < 20);
        }
    }
    cairn_consumer_wakeup(consumer);
    assert_int_equal(readable(consumer, 0), 1);
    assert_int_equal(cairn_consumer_poll(consumer, 0, &records, NULL), 0);
    assert_int_equal(readable(consumer, 0), 0);
    cairn_consumer_close(consumer);
    cairn_client_close(client);
    server_stop(&s);
}

static void headers_are_found_and_passed_on(void **state)
{
    const struct cairn_header headers[] = {{.key = "trace", .value = "1", .value_size = 1},
                                           {.key = "type", .value = "order", .value_size = 5},
                                           {.key = "trace", .value = "22", .value_size = 2}};
    const struct cairn_header more = {.key = "hop", .value = "b", .value_size = 1};
    struct cairn_message message = message_of("x");
    struct cairn_record_header header;
    struct cairn_producer *producer;
    struct cairn_consumer *consumer;
    struct cairn_records *records;
    struct cairn_record record;
    struct cairn_client *client;
    struct server s;

    server_start(&s, 1, 9);
    client = open_client(&s);
    assert_int_equal(cairn_producer_open(client, NULL, &producer, NULL), 0);
    message.headers = headers;
    message.header_count = 3;
    assert_int_equal(cairn_producer_send(producer, &message, NULL), 0);
    consumer = consumer_of(client);
    assert_int_equal(cairn_consumer_poll(consumer, 10000, &records, NULL), 0);
    assert_true(cairn_records_next(records, &record));
    assert_false(cairn_record_find_header(&record, "tra", &header));
    assert_true(cairn_record_find_header(&record, "trace", &header));
    assert_int_equal(header.value_size, 2); /* the last one of the name */
    message.headers_from = &record;
    message.headers = &more;
    message.header_count = 1;
    assert_int_equal(cairn_producer_send(producer, &message, NULL), 0);
    assert_int_equal(cairn_consumer_poll(consumer, 10000, &records, NULL), 0);
    assert_true(cairn_records_next(records, &record));
    assert_int_equal(record.header_count, 4);
    assert_true(cairn_record_find_header(&record, "type", &header));
    assert_memory_equal(header.value, "order", 5);
    assert_true(cairn_record_find_header(&record, "hop", &header));
    cairn_producer_close(producer, 1000);
    cairn_consumer_close(consumer);
    cairn_client_close(client);
    server_stop(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(signals_are_left_to_the_program),
        cmocka_unit_test(no_records_are_no_trouble),
        cmocka_unit_test(what_was_never_opened_is_refused),
        cmocka_unit_test(an_address_is_taken_as_a_whole),
        cmocka_unit_test(an_argument_that_is_null_is_named),
        cmocka_unit_test(what_would_wait_for_its_own_thread_is_refused),
        cmocka_unit_test(a_client_does_not_work_in_a_child),
        cmocka_unit_test(a_child_reads_records_without_locks),
        cmocka_unit_test(a_deleted_topic_takes_no_records),
        cmocka_unit_test(an_error_names_what_was_wrong),
        cmocka_unit_test(refused_metadata_is_told),
        cmocka_unit_test(a_silent_cluster_is_told_from_a_quiet_topic),
        cmocka_unit_test(an_idle_client_hears_of_a_lost_cluster),
        cmocka_unit_test(a_signal_handler_wakes_a_poll),
        cmocka_unit_test(a_descriptor_says_when_there_is_something),
        cmocka_unit_test(headers_are_found_and_passed_on),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
