/* Consumer groups as programs use them: threads, real sockets, the public headers. */
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <cairn/cairn.h>

#include "tests/unit/client/check.h"
#include "tests/unit/client/server.h"
#include "tests/unit/client/world_group.h"

#define GROUP "billing"
#define TRIES 100 /* how many polls of 100 ms a test waits */

struct fixture {
    struct server server;
    struct world_group group;
    struct cairn_client *client;
};

static void open_all(struct fixture *f, uint32_t partitions, int32_t records)
{
    server_start(&f->server, partitions, 1);
    world_group_serve(&f->group, &f->server);
    pthread_mutex_lock(&f->server.mutex);
    for (uint32_t p = 0; p < partitions && records > 0; p++) {
        world_append(&f->server.world, p, records, CODEC_NONE);
    }
    pthread_mutex_unlock(&f->server.mutex);
    assert_int_equal(cairn_client_open(f->server.bootstrap, NULL, &f->client, NULL), 0);
}

static void close_all(struct fixture *f)
{
    cairn_client_close(f->client);
    server_stop(&f->server);
    world_group_close(&f->group);
}

static int64_t committed(struct fixture *f, int32_t partition)
{
    return world_group_served_offset(&f->group, &f->server, GROUP, partition);
}

/* Names and values, ending with NULL. */
static struct cairn_consumer *consumer_with(struct fixture *f, const char *const *pairs)
{
    struct cairn_options *o = cairn_options_new();
    struct cairn_consumer *consumer = NULL;
    struct cairn_error error;

    cairn_options_set(o, "group_id", GROUP);
    cairn_options_set(o, "heartbeat_interval_ms", "50");
    while (pairs != NULL && *pairs != NULL) {
        cairn_options_set(o, pairs[0], pairs[1]);
        pairs += 2;
    }
    assert_int_equal(cairn_consumer_open(f->client, o, &consumer, &error), 0);
    cairn_options_free(o);
    return consumer;
}

static void subscribe(struct cairn_consumer *consumer)
{
    static const char *const topics[] = {WORLD_TOPIC};
    struct cairn_error error;

    assert_int_equal(cairn_consumer_subscribe(consumer, topics, 1, &error), 0);
}

/* Take at most @max records. */
static size_t read_some(struct cairn_consumer *consumer, size_t max)
{
    struct cairn_records *records;
    struct cairn_record record;
    struct cairn_error error;
    size_t n = 0;

    for (int i = 0; i < TRIES && n < max; i++) {
        assert_int_equal(cairn_consumer_poll(consumer, 100, &records, &error), 0);
        while (records != NULL && n < max && cairn_records_next(records, &record)) {
            n++;
        }
    }
    return n;
}

static void close_after_work(struct cairn_consumer *consumer)
{
    struct cairn_records *records;

    assert_int_equal(cairn_consumer_poll(consumer, 0, &records, NULL), 0); /* it confirms the last records */
    cairn_consumer_close(consumer);
}

static void what_is_read_is_committed_and_the_next_member_goes_on(void **state)
{
    struct fixture f;
    struct cairn_consumer *consumer;

    open_all(&f, 3, 100);
    consumer = consumer_with(&f, NULL);
    subscribe(consumer);
    assert_int_equal(read_some(consumer, 250), 250);
    close_after_work(consumer);
    assert_int_equal(committed(&f, 0) + committed(&f, 1) + committed(&f, 2), 250);
    consumer = consumer_with(&f, NULL);
    subscribe(consumer);
    assert_int_equal(read_some(consumer, 50), 50);
    close_after_work(consumer);
    assert_int_equal(committed(&f, 0) + committed(&f, 1) + committed(&f, 2), 300);
    close_all(&f);
}

/* Automatic commits never include records that the program has not taken, or still processes. */
static void automatic_commits_wait_for_the_next_poll(void **state)
{
    static const char *const often[] = {"auto_commit_interval_ms", "10", NULL};
    struct fixture f;
    struct cairn_consumer *consumer;
    struct cairn_records *records;
    struct cairn_record record;

    open_all(&f, 1, 100);
    consumer = consumer_with(&f, often);
    subscribe(consumer);
    assert_int_equal(read_some(consumer, 7), 7);
    assert_true(committed(&f, 0) <= 0);
    assert_int_equal(cairn_consumer_poll(consumer, 5000, &records, NULL), 0); /* the seven records are processed */
    assert_non_null(records);
    assert_true(cairn_records_next(records, &record));
    assert_int_equal(record.offset, 7); /* and nothing is left out */
    for (int i = 0; i < TRIES && committed(&f, 0) != 7; i++) {
        struct timespec pause = {.tv_nsec = 100000000};
        nanosleep(&pause, NULL);
    }
    assert_int_equal(committed(&f, 0), 7);
    cairn_consumer_close(consumer); /* the eighth record may have failed */
    assert_int_equal(committed(&f, 0), 7);
    close_all(&f);
}

struct told {
    struct cairn_consumer *consumer;
    unsigned assigned;
    unsigned revoked;
    int64_t begin; /* of partition 0 */
    int commit;    /* what committing in the callback gave */
    int poll;
};

static void on_rebalance(void *arg, struct cairn_consumer *consumer, enum cairn_rebalance what,
                         const struct cairn_topic_partition *partitions, size_t count)
{
    struct told *t = arg;
    struct cairn_records *records;
    struct cairn_error error;

    assert_ptr_equal(consumer, t->consumer);
    t->poll = cairn_consumer_poll(consumer, 0, &records, &error);
    if (what == CAIRN_REBALANCE_ASSIGNED) {
        t->assigned++;
        for (size_t i = 0; i < count; i++) {
            assert_string_equal(partitions[i].topic, WORLD_TOPIC);
            t->begin = partitions[i].partition == 0 ? partitions[i].offset : t->begin;
            if (partitions[i].partition == 1) {
                assert_int_equal(cairn_consumer_seek(consumer, WORLD_TOPIC, 1, 90, &error), 0);
            }
        }
    } else {
        assert_int_equal(what, CAIRN_REBALANCE_REVOKED);
        t->revoked++;
        t->commit = cairn_consumer_commit(consumer, NULL, 0, 5000, &error);
    }
}

static void callbacks_may_seek_and_commit(void **state)
{
    static const char *const by_hand[] = {"auto_commit", "false", NULL};
    struct fixture f;
    struct told told = {.begin = -7, .commit = -1};
    struct cairn_topic_partition assigned[4];
    struct cairn_consumer *consumer;
    size_t count;

    open_all(&f, 2, 100);
    consumer = consumer_with(&f, by_hand);
    told.consumer = consumer;
    cairn_consumer_on_rebalance(consumer, on_rebalance, &told);
    subscribe(consumer);
    assert_int_equal(read_some(consumer, 110), 110); /* of partition 1 the last ten */
    assert_int_equal(told.assigned, 1);
    assert_int_equal(told.begin, -1); /* nothing was committed */
    assert_int_equal(told.poll, CAIRN_ERR_INVALID);
    cairn_consumer_assignment(consumer, assigned, 4, &count);
    assert_int_equal(count, 2);
    assert_int_equal(cairn_consumer_unassign(consumer, WORLD_TOPIC, 0), CAIRN_ERR_INVALID); /* nobody would read it */
    assert_true(committed(&f, 0) < 0);
    assert_int_equal(cairn_consumer_poll(consumer, 0, &(struct cairn_records *){NULL}, NULL), 0);
    assert_int_equal(cairn_consumer_unsubscribe(consumer), 0);
    assert_int_equal(told.revoked, 1);
    assert_int_equal(told.commit, 0);
    assert_int_equal(committed(&f, 0), 100);
    assert_int_equal(committed(&f, 1), 100);
    cairn_consumer_assignment(consumer, assigned, 4, &count);
    assert_int_equal(count, 0);
    cairn_consumer_close(consumer);
    close_all(&f);
}

static void count_commit(void *arg, int code, const char *text)
{
    atomic_int *codes = arg;

    codes[code == 0 ? 0 : 1]++;
}

static void offsets_are_committed_and_asked_for(void **state)
{
    static const char *const by_hand[] = {"auto_commit", "false", NULL};
    const struct cairn_topic_partition forty[] = {{WORLD_TOPIC, 0, 40}};
    const struct cairn_topic_partition unknown[] = {{"nowhere", 0, 1}};
    const struct cairn_topic_partition bad[] = {{WORLD_TOPIC, 0, -1}};
    struct fixture f;
    struct cairn_consumer *consumer;
    struct cairn_error error;
    atomic_int codes[2] = {0, 0};
    int64_t offset;

    open_all(&f, 1, 100);
    consumer = consumer_with(&f, by_hand); /* works for assigned partitions too: the group then has no members */
    assert_int_equal(cairn_consumer_committed(consumer, WORLD_TOPIC, 0, 5000, &offset, &error), 0);
    assert_int_equal(offset, -1);
    assert_int_equal(cairn_consumer_commit(consumer, forty, 1, 5000, &error), 0);
    assert_int_equal(cairn_consumer_committed(consumer, WORLD_TOPIC, 0, 5000, &offset, &error), 0);
    assert_int_equal(offset, 40);
    assert_int_equal(cairn_consumer_commit(consumer, bad, 1, 5000, &error), CAIRN_ERR_INVALID);
    assert_int_not_equal(cairn_consumer_commit(consumer, unknown, 1, 300, &error), 0);
    assert_int_equal(cairn_consumer_assign(consumer, WORLD_TOPIC, 0, 40, &error), 0);
    assert_int_equal(read_some(consumer, 10), 10);
    assert_int_equal(cairn_consumer_commit_async(consumer, NULL, 0, count_commit, codes, &error), 0);
    for (int i = 0; i < TRIES && codes[0] + codes[1] == 0; i++) {
        struct timespec pause = {.tv_nsec = 100000000};
        nanosleep(&pause, NULL);
    }
    assert_int_equal(codes[0], 1);
    assert_int_equal(committed(&f, 0), 50);
    cairn_consumer_close(consumer);
    assert_int_equal(committed(&f, 0), 50);
    close_all(&f);
}

/* A signal handler wakes the consumer, and the program closes it without another poll. The wake-up must not keep this
 * thread busy while it waits for the coordinator. */
static void a_woken_consumer_closes_without_work(void **state)
{
    static const char *const by_hand[] = {"auto_commit", "false", NULL};
    struct cairn_consumer *consumer;
    struct timespec before;
    struct timespec after;
    struct fixture f;

    open_all(&f, 1, 10);
    consumer = consumer_with(&f, by_hand);
    subscribe(consumer);
    assert_int_equal(read_some(consumer, 10), 10);
    pthread_mutex_lock(&f.server.mutex);
    for (uint32_t n = 1; n <= WORLD_NODES; n++) {
        f.server.world.node_deaf[n] = true; /* so that nobody answers that the member has left */
    }
    pthread_mutex_unlock(&f.server.mutex);
    cairn_consumer_wakeup(consumer);
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &before);
    assert_int_equal(cairn_consumer_close(consumer), 0);
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &after);
    assert_true((after.tv_sec - before.tv_sec) * 1000 + (after.tv_nsec - before.tv_nsec) / 1000000 < 200);
    close_all(&f);
}

struct reader {
    struct fixture *f;
    atomic_int *seen; /* by offset */
    atomic_bool *stop;
};

static void *reader_main(void *arg)
{
    struct reader *r = arg;
    struct cairn_consumer *consumer = consumer_with(r->f, NULL);
    struct cairn_records *records;
    struct cairn_record record;

    subscribe(consumer);
    while (!*r->stop) {
        if (cairn_consumer_poll(consumer, 20, &records, NULL) != 0) {
            return arg;
        }
        while (records != NULL && cairn_records_next(records, &record)) {
            r->seen[cairn_records_partition(records) * 1000 + record.offset]++;
        }
    }
    cairn_consumer_close(consumer);
    return NULL;
}

static void members_in_threads_share_a_topic(void **state)
{
    struct fixture f;
    atomic_int *seen = calloc(4000, sizeof *seen);
    atomic_bool stop = false;
    pthread_t threads[3];
    struct reader reader = {.f = &f, .seen = seen, .stop = &stop};
    size_t missing = 1;

    open_all(&f, 4, 500);
    for (int i = 0; i < 3; i++) {
        pthread_create(&threads[i], NULL, reader_main, &reader);
    }
    for (int i = 0; i < 3 * TRIES && missing > 0; i++) {
        struct timespec pause = {.tv_nsec = 50000000};
        nanosleep(&pause, NULL);
        missing = 0;
        for (int n = 0; n < 4000; n++) {
            missing += n % 1000 < 500 && seen[n] == 0;
        }
    }
    assert_int_equal(missing, 0);
    stop = true;
    for (int i = 0; i < 3; i++) {
        void *failed;
        pthread_join(threads[i], &failed);
        assert_null(failed);
    }
    for (int32_t p = 0; p < 4; p++) {
        assert_int_equal(committed(&f, p), 500);
    }
    close_all(&f);
    free(seen);
}

static void a_new_assignment_drops_the_rest_of_the_last_poll(void **state)
{
    static const char *const none[] = {"group_id", "", NULL};
    static const int64_t offsets[] = {10, 70, 3};
    struct fixture f;

    open_all(&f, 1, 100);
    struct cairn_consumer *consumer = consumer_with(&f, none);
    for (size_t i = 0; i < sizeof offsets / sizeof offsets[0]; i++) {
        struct cairn_records *records;
        struct cairn_record record;

        assert_int_equal(cairn_consumer_assign(consumer, WORLD_TOPIC, 0, offsets[i], NULL), 0);
        assert_int_equal(cairn_consumer_poll(consumer, 60000, &records, NULL), 0);
        assert_true(cairn_records_next(records, &record));
        assert_int_equal(record.offset, offsets[i]);
        assert_int_equal(cairn_consumer_unassign(consumer, WORLD_TOPIC, 0), 0);
    }
    cairn_consumer_close(consumer);
    close_all(&f);
}

static void wrong_use_is_told(void **state)
{
    static const char *const topics[] = {WORLD_TOPIC};
    static const char *const none[] = {"group_id", "", NULL};
    struct fixture f;
    struct cairn_consumer *consumer;
    struct cairn_options *o = cairn_options_new();
    struct cairn_error error;

    open_all(&f, 1, 0);
    consumer = consumer_with(&f, none);
    assert_int_equal(cairn_consumer_subscribe(consumer, topics, 1, &error), CAIRN_ERR_INVALID);
    assert_non_null(strstr(error.text, "group_id"));
    assert_int_equal(cairn_consumer_commit(consumer, NULL, 0, 100, &error), CAIRN_ERR_INVALID);
    cairn_consumer_close(consumer);
    consumer = consumer_with(&f, NULL);
    assert_int_equal(cairn_consumer_subscribe(consumer, topics, 0, &error), CAIRN_ERR_INVALID);
    assert_int_equal(cairn_consumer_assign(consumer, WORLD_TOPIC, 0, 0, &error), 0);
    assert_int_equal(cairn_consumer_subscribe(consumer, topics, 1, &error), CAIRN_ERR_INVALID);
    assert_int_equal(cairn_consumer_unassign(consumer, WORLD_TOPIC, 0), 0);
    assert_int_equal(cairn_consumer_subscribe(consumer, topics, 1, &error), 0);
    assert_int_equal(cairn_consumer_assign(consumer, WORLD_TOPIC, 0, 0, &error), CAIRN_ERR_INVALID);
    cairn_consumer_close(consumer);
    cairn_options_set(o, "group_id", GROUP);
    cairn_options_set(o, "assignors", "range,sticky");
    assert_int_equal(cairn_consumer_open(f.client, o, &consumer, &error), CAIRN_ERR_CONFIG);
    assert_non_null(strstr(error.text, "\"sticky\""));
    cairn_options_set(o, "assignors", "range");
    cairn_options_set(o, "session_timeout_ms", "1");
    assert_int_equal(cairn_consumer_open(f.client, o, &consumer, &error), CAIRN_ERR_CONFIG);
    cairn_options_set(o, "session_timeout_ms", "2000000"); /* more than the cluster allows */
    assert_int_equal(cairn_consumer_open(f.client, o, &consumer, &error), 0);
    subscribe(consumer);
    for (int i = 0; i < TRIES; i++) {
        struct cairn_records *records;
        if (cairn_consumer_poll(consumer, 100, &records, &error) != 0) {
            break;
        }
    }
    assert_int_equal(error.code, CAIRN_ERR_INVALID_SESSION_TIMEOUT);
    cairn_consumer_close(consumer);
    cairn_options_free(o);
    close_all(&f);
}

static void administrators_see_groups(void **state)
{
    struct fixture f;
    struct cairn_group_description *d;
    struct cairn_group_offsets *offsets;
    struct cairn_group_list *list;
    struct cairn_consumer *consumer;
    struct cairn_error error;

    open_all(&f, 2, 10);
    assert_int_equal(cairn_admin_describe_group(f.client, GROUP, 5000, &d, &error), CAIRN_ERR_GROUP_NOT_FOUND);
    consumer = consumer_with(&f, NULL);
    subscribe(consumer);
    assert_int_equal(read_some(consumer, 20), 20);
    for (size_t lasts = 0; lasts <= 1; lasts++) { /* a short election, and one that outlasts the retries */
        pthread_mutex_lock(&f.server.mutex);
        f.group.unled = lasts ? 1000 : WORLD_NODES;
        pthread_mutex_unlock(&f.server.mutex);
        assert_int_equal(cairn_admin_list_groups(f.client, 60000, &list, &error), 0);
        assert_int_equal(list->nodes_silent, lasts);
        assert_int_equal(list->count, 1);
        assert_string_equal(list->groups[0].name, GROUP);
        cairn_group_list_free(list);
    }
    assert_int_equal(cairn_admin_describe_group(f.client, GROUP, 5000, &d, &error), 0);
    assert_string_equal(d->state, "Stable");
    assert_string_equal(d->protocol, "range");
    assert_int_equal(d->member_count, 1);
    assert_int_equal(d->members[0].partition_count, 2);
    assert_string_equal(d->members[0].partitions[1].topic, WORLD_TOPIC);
    cairn_group_description_free(d);
    assert_int_equal(cairn_admin_delete_group(f.client, GROUP, 5000, &error), CAIRN_ERR_NON_EMPTY_GROUP);
    close_after_work(consumer);
    assert_int_equal(cairn_admin_group_offsets(f.client, GROUP, 5000, &offsets, &error), 0);
    assert_int_equal(offsets->count, 2);
    assert_int_equal(offsets->partitions[1].offset, 10);
    cairn_group_offsets_free(offsets);
    assert_int_equal(
        cairn_admin_commit_group(f.client, GROUP, &(struct cairn_topic_partition){WORLD_TOPIC, 1, 3}, 1, 5000, &error),
        0);
    assert_int_equal(committed(&f, 1), 3);
    assert_int_equal(cairn_admin_delete_group(f.client, GROUP, 5000, &error), 0);
    assert_int_equal(cairn_admin_delete_group(f.client, GROUP, 5000, &error), CAIRN_ERR_GROUP_NOT_FOUND);
    close_all(&f);
}

static bool committed_becomes(struct fixture *f, int64_t offset)
{
    for (int i = 0; i < TRIES && committed(f, 0) != offset; i++) {
        struct timespec pause = {.tv_nsec = 100000000};
        nanosleep(&pause, NULL);
    }
    return committed(f, 0) == offset;
}

static void records_are_done_in_any_order(void **state)
{
    static const char *const by_record[] = {"auto_commit_interval_ms", "10", "done_by", "record", NULL};
    struct fixture f;
    struct cairn_consumer *consumer;
    struct cairn_records *records;

    open_all(&f, 1, 100);
    consumer = consumer_with(&f, by_record);
    subscribe(consumer);
    assert_int_equal(read_some(consumer, 10), 10);
    for (int i = 0; i < 5; i++) { /* with done_by=record, polling does not mark records as processed */
        assert_int_equal(cairn_consumer_poll(consumer, 20, &records, NULL), 0);
    }
    assert_true(committed(&f, 0) <= 0);
    assert_int_equal(cairn_consumer_done(consumer, WORLD_TOPIC, 0, 1), 0);
    assert_int_equal(cairn_consumer_done(consumer, WORLD_TOPIC, 0, 3), 0);
    assert_int_equal(cairn_consumer_done(consumer, WORLD_TOPIC, 0, 3), CAIRN_ERR_NOT_FOUND);
    assert_int_equal(cairn_consumer_done(consumer, WORLD_TOPIC, 0, 50), CAIRN_ERR_NOT_FOUND); /* not given yet */
    assert_int_equal(cairn_consumer_done(consumer, WORLD_TOPIC, 0, 0), 0);
    assert_true(committed_becomes(&f, 2));
    assert_int_equal(cairn_consumer_done(consumer, WORLD_TOPIC, 0, 2), 0);
    assert_true(committed_becomes(&f, 4));
    assert_int_equal(cairn_consumer_done(consumer, WORLD_TOPIC, 0, 9), 0);
    assert_int_equal(cairn_consumer_close(consumer), 0);
    assert_int_equal(committed(&f, 0), 4);
    consumer = consumer_with(&f, NULL);
    assert_int_equal(cairn_consumer_done(consumer, WORLD_TOPIC, 0, 0), CAIRN_ERR_INVALID);
    cairn_consumer_close(consumer);
    close_all(&f);
}

static void a_rebalance_waits_for_records_under_way(void **state)
{
    static const char *const by_record[] = {"done_by", "record", "auto_commit", "false", NULL};
    struct told told = {.commit = -1};
    struct cairn_consumer *second;
    struct cairn_records *records;
    struct fixture f;

    open_all(&f, 1, 100);
    told.consumer = consumer_with(&f, by_record);
    cairn_consumer_on_rebalance(told.consumer, on_rebalance, &told);
    subscribe(told.consumer);
    assert_int_equal(read_some(told.consumer, 100), 100);
    second = consumer_with(&f, NULL);
    subscribe(second);
    for (int i = 0; i < 20; i++) { /* the group waits and gives the partition to no other member */
        assert_int_equal(cairn_consumer_poll(told.consumer, 20, &records, NULL), 0);
        assert_null(records);
        assert_int_equal(cairn_consumer_poll(second, 20, &records, NULL), 0);
        assert_null(records);
    }
    assert_int_equal(told.revoked, 0);
    for (int i = 99; i >= 0; i--) {
        assert_int_equal(cairn_consumer_done(told.consumer, WORLD_TOPIC, 0, i), 0);
    }
    for (int i = 0; i < TRIES && told.revoked == 0; i++) { /* a heartbeat must have reported the rebalance */
        assert_int_equal(cairn_consumer_poll(told.consumer, 100, &records, NULL), 0);
    }
    assert_int_equal(told.revoked, 1);
    assert_int_equal(told.commit, 0);
    assert_int_equal(committed(&f, 0), 100);
    cairn_consumer_close(told.consumer);
    cairn_consumer_close(second);
    close_all(&f);
}

/* The program waits only for the descriptor, and the processing of one record hangs. */
static void a_record_that_hangs_holds_a_rebalance_up_for_so_long(void **state)
{
    static const char *const by_record[] = {"done_by",           "record", "auto_commit", "false",
                                            "finish_timeout_ms", "500",    NULL};
    struct told told = {.commit = -1};
    struct cairn_consumer *second;
    struct cairn_records *records;
    struct fixture f;

    open_all(&f, 1, 10);
    told.consumer = consumer_with(&f, by_record);
    cairn_consumer_on_rebalance(told.consumer, on_rebalance, &told);
    subscribe(told.consumer);
    assert_int_equal(read_some(told.consumer, 10), 10);
    second = consumer_with(&f, NULL);
    subscribe(second);
    for (int i = 0; i < TRIES && told.revoked == 0; i++) {
        struct pollfd fd = {.fd = cairn_consumer_fd(told.consumer), .events = POLLIN};
        if (poll(&fd, 1, 100) == 1) {
            assert_int_equal(cairn_consumer_poll(told.consumer, 0, &records, NULL), 0);
            assert_null(records);
        }
    }
    assert_int_equal(told.revoked, 1);
    cairn_consumer_close(told.consumer);
    cairn_consumer_close(second);
    close_all(&f);
}

static void on_trouble(void *arg, const struct cairn_event *event)
{
    _Atomic int *code = arg;

    if (event->kind == CAIRN_EVENT_GROUP_TROUBLE && strcmp(event->group, GROUP) == 0 && event->text[0] != '\0') {
        *code = event->code;
    }
}

/* Without the error, its polls would return no records for a while. */
static void trouble_in_the_group_is_told(void **state)
{
    static const char *const hasty[] = {"max_poll_interval_ms", "200", NULL};
    struct cairn_consumer *consumer;
    _Atomic int code = 0;
    struct fixture f;

    open_all(&f, 1, 10);
    assert_int_equal(cairn_client_on_event(f.client, on_trouble, &code), 0);
    consumer = consumer_with(&f, hasty);
    subscribe(consumer);
    assert_int_equal(read_some(consumer, 1), 1);
    for (int i = 0; i < TRIES && code == 0; i++) {
        struct timespec pause = {.tv_nsec = 50000000};
        nanosleep(&pause, NULL);
    }
    assert_int_equal(code, CAIRN_ERR_TIMEOUT);
    cairn_consumer_close(consumer);
    close_all(&f);
}

static void on_missing(void *arg, const struct cairn_event *event)
{
    _Atomic int *count = arg;

    if (event->kind == CAIRN_EVENT_TOPIC_MISSING) {
        assert_string_equal(event->topic, "not-there");
        assert_int_equal(event->code, CAIRN_ERR_UNKNOWN_TOPIC);
        assert_non_null(strstr(event->text, GROUP));
        ++*count;
    }
}

/* Other partitions are read meanwhile, so no poll can return an error for this one. */
static void count_missing(void *arg, const struct cairn_event *event)
{
    *(_Atomic int *)arg += event->kind == CAIRN_EVENT_TOPIC_MISSING;
}

static void a_missing_topic_is_told_once(void **state)
{
    static const char *const topics[] = {WORLD_TOPIC, "not-there"};
    struct cairn_consumer *consumer;
    struct cairn_records *records;
    _Atomic int count = 0;
    struct fixture f;

    open_all(&f, 1, 10);
    assert_int_equal(cairn_client_on_event(f.client, on_missing, &count), 0);
    consumer = consumer_with(&f, NULL);
    assert_int_equal(cairn_consumer_subscribe(consumer, topics, 2, NULL), 0);
    assert_int_equal(read_some(consumer, 10), 10);
    for (int i = 0; i < TRIES && count == 0; i++) {
        assert_int_equal(cairn_consumer_poll(consumer, 100, &records, NULL), 0);
    }
    for (int i = 0; i < 15; i++) {
        assert_int_equal(cairn_consumer_poll(consumer, 100, &records, NULL), 0);
    }
    assert_int_equal(count, 1);
    cairn_consumer_close(consumer);
    close_all(&f);
}

#define MISSING 1500 /* more than ENGINE_EVENTS_MAX */

/* More events than the engine keeps at once: the others are told later. */
static void each_of_many_missing_topics_is_told(void **state)
{
    static char names[MISSING][16];
    const char *topics[MISSING];
    struct cairn_consumer *consumer;
    struct cairn_records *records;
    _Atomic int count = 0;
    struct fixture f;

    for (int i = 0; i < MISSING; i++) {
        snprintf(names[i], sizeof names[i], "nowhere-%d", i);
        topics[i] = names[i];
    }
    open_all(&f, 1, 0);
    assert_int_equal(cairn_client_on_event(f.client, count_missing, &count), 0);
    consumer = consumer_with(&f, NULL);
    assert_int_equal(cairn_consumer_subscribe(consumer, topics, MISSING, NULL), 0);
    for (int i = 0; i < TRIES && count < MISSING; i++) {
        assert_int_equal(cairn_consumer_poll(consumer, 100, &records, NULL), 0);
    }
    assert_int_equal(count, MISSING);
    cairn_consumer_close(consumer);
    close_all(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(trouble_in_the_group_is_told),
        cmocka_unit_test(a_missing_topic_is_told_once),
        cmocka_unit_test(each_of_many_missing_topics_is_told),
        cmocka_unit_test(records_are_done_in_any_order),
        cmocka_unit_test(a_rebalance_waits_for_records_under_way),
        cmocka_unit_test(a_record_that_hangs_holds_a_rebalance_up_for_so_long),
        cmocka_unit_test(what_is_read_is_committed_and_the_next_member_goes_on),
        cmocka_unit_test(automatic_commits_wait_for_the_next_poll),
        cmocka_unit_test(callbacks_may_seek_and_commit),
        cmocka_unit_test(offsets_are_committed_and_asked_for),
        cmocka_unit_test(a_woken_consumer_closes_without_work),
        cmocka_unit_test(members_in_threads_share_a_topic),
        cmocka_unit_test(a_new_assignment_drops_the_rest_of_the_last_poll),
        cmocka_unit_test(wrong_use_is_told),
        cmocka_unit_test(administrators_see_groups),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
