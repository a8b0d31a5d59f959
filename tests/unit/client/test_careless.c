/* Programs that share a producer, close after an error, ignore a callback or leave a field unset. No call reports
 * success for a record that was not written, and nothing is committed that the program has not finished. */
#include <stdio.h>
#include <stdlib.h>

#include <cairn/cairn.h>

#include "proto/native/calls.h"
#include "proto/native/native.pb-c.h"
#include "tests/unit/client/check.h"
#include "tests/unit/client/server.h"
#include "tests/unit/client/world_group.h"

#define GROUP "billing"
#define WAIT_MS 30000
#define THREADS 8
#define ROUNDS 25
#define INPUT_RECORDS 10

struct fixture {
    struct server server;
    struct world_group group;
    bool (*serve_group)(struct world *w, struct world_link *link, const struct frame *f);
    int32_t epoch;
    struct cairn_client *client;
    struct cairn_producer *producer;
    struct cairn_consumer *consumer;
};

/* Enough of a transaction's coordinator to begin and to abort. */
static bool serve_epochs(struct world *w, struct world_link *link, const struct frame *frame)
{
    struct fixture *f = container_of(w, struct fixture, server.world);
    Cairn__Native__InitTransactionsResponse m = CAIRN__NATIVE__INIT_TRANSACTIONS_RESPONSE__INIT;

    if (frame->header.call != CALL_INIT_TRANSACTIONS) {
        return f->serve_group(w, link, frame);
    }
    m.version = 2;
    m.producer_epoch = f->epoch++;
    world_answer(w, link, &frame->header, &m.base);
    return true;
}

static void open_producer(struct fixture *f, const char *option, const char *value)
{
    struct cairn_options *options = cairn_options_new();

    cairn_options_set(options, option, value);
    assert_int_equal(cairn_producer_open(f->client, options, &f->producer, NULL), 0);
    cairn_options_free(options);
}

static void open_consumer(struct fixture *f, const char *auto_commit)
{
    struct cairn_options *options = cairn_options_new();

    pthread_mutex_lock(&f->server.mutex);
    if (f->server.world.partitions[0].next_offset == 0) {
        world_append(&f->server.world, 0, INPUT_RECORDS, CODEC_NONE);
    }
    pthread_mutex_unlock(&f->server.mutex);
    cairn_options_set(options, "group_id", GROUP);
    cairn_options_set(options, "auto_commit", auto_commit);
    assert_int_equal(cairn_consumer_open(f->client, options, &f->consumer, NULL), 0);
    assert_int_equal(cairn_consumer_subscribe(f->consumer, (const char *[]){WORLD_TOPIC}, 1, NULL), 0);
    cairn_options_free(options);
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);

    server_start(&f->server, 2, 1);
    world_group_serve(&f->group, &f->server);
    pthread_mutex_lock(&f->server.mutex);
    f->serve_group = f->server.world.serve_more;
    f->server.world.serve_more = serve_epochs;
    f->server.world.names_invalid = true;
    pthread_mutex_unlock(&f->server.mutex);
    *state = f;
    return cairn_client_open(f->server.bootstrap, NULL, &f->client, NULL);
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    (void)cairn_producer_close(f->producer, 0);
    (void)cairn_consumer_close(f->consumer);
    int rv = cairn_client_close(f->client);
    server_stop(&f->server);
    world_group_close(&f->group);
    free(f);
    return rv;
}

static struct cairn_message payment(bool is_valid)
{
    return (struct cairn_message){
        .topic = WORLD_TOPIC, .value = "x", .value_size = 1, .timestamp_ms = is_valid ? 1 : WORLD_INVALID_TIMESTAMP};
}

static int send_payment(struct fixture *f, bool is_valid)
{
    struct cairn_message message = payment(is_valid);

    return cairn_producer_send(f->producer, &message, NULL);
}

static int close_producer(struct fixture *f)
{
    int rv = cairn_producer_close(f->producer, WAIT_MS);

    f->producer = NULL;
    return rv;
}

static int64_t written(struct fixture *f)
{
    pthread_mutex_lock(&f->server.mutex);
    int64_t count = f->server.world.partitions[0].next_offset;
    pthread_mutex_unlock(&f->server.mutex);
    return count;
}

static void set_deaf(struct fixture *f, uint32_t node)
{
    pthread_mutex_lock(&f->server.mutex);
    f->server.world.node_deaf[node] = true;
    pthread_mutex_unlock(&f->server.mutex);
}

/* ---- producers --------------------------------------------------------------------------------------------------- */

struct request_thread {
    pthread_t thread;
    struct fixture *f;
    bool is_valid;
    bool confirms;
    int codes[ROUNDS];
    int64_t offsets[ROUNDS];
};

static void *serve_requests(void *arg)
{
    struct request_thread *t = arg;
    struct cairn_message message = payment(t->is_valid);

    for (int i = 0; i < ROUNDS; i++) {
        if (t->confirms) {
            t->codes[i] = cairn_producer_send_confirmed(t->f->producer, &message, WAIT_MS, NULL, &t->offsets[i], NULL);
        } else if (cairn_producer_send(t->f->producer, &message, NULL) == 0) {
            t->codes[i] = cairn_producer_flush(t->f->producer, WAIT_MS, NULL);
        }
    }
    return NULL;
}

/* The records of thread 0 are invalid. */
static void share_producer(struct fixture *f, bool confirms)
{
    struct request_thread threads[THREADS];
    bool is_taken[THREADS * ROUNDS] = {0};

    open_producer(f, "in_flight_max", "1"); /* so that a refusal needs no new epoch, which takes time */
    for (int i = 0; i < THREADS; i++) {
        threads[i] = (struct request_thread){.f = f, .is_valid = i > 0, .confirms = confirms};
        assert_int_equal(pthread_create(&threads[i].thread, NULL, serve_requests, &threads[i]), 0);
    }
    for (int i = 0; i < THREADS; i++) {
        pthread_join(threads[i].thread, NULL);
    }
    for (int n = 0; n < THREADS * ROUNDS; n++) {
        const struct request_thread *t = &threads[n / ROUNDS];
        int64_t offset = t->offsets[n % ROUNDS];

        assert_int_equal(t->codes[n % ROUNDS], t->is_valid ? CAIRN_OK : CAIRN_ERR_INVALID_TIMESTAMP);
        if (confirms && t->is_valid) {
            assert_in_range(offset, 0, written(f) - 1);
            assert_false(is_taken[offset]);
            is_taken[offset] = true;
        }
    }
    assert_int_equal(written(f), (THREADS - 1) * ROUNDS);
    assert_int_equal(close_producer(f), 0); /* each failure was told */
}

static void a_flush_answers_for_the_records_of_its_thread(void **state)
{
    share_producer(*state, false);
}

static void a_confirmed_send_answers_for_its_record(void **state)
{
    share_producer(*state, true);
}

static void *send_invalid(void *f)
{
    (void)send_payment(f, false);
    return NULL;
}

static void *flush_for_all(void *arg)
{
    struct request_thread *t = arg;

    t->codes[0] = cairn_producer_flush(t->f->producer, WAIT_MS, NULL);
    return NULL;
}

static void in_thread(void *(*run)(void *), void *arg)
{
    pthread_t thread;

    assert_int_equal(pthread_create(&thread, NULL, run, arg), 0);
    pthread_join(thread, NULL);
}

static void the_failure_of_a_thread_that_never_flushes_is_not_lost(void **state)
{
    struct fixture *f = *state;
    struct request_thread flusher = {.f = f};

    open_producer(f, "linger_ms", "5");
    in_thread(send_invalid, f);
    in_thread(flush_for_all, &flusher);
    assert_int_equal(flusher.codes[0], CAIRN_ERR_INVALID_TIMESTAMP);
    in_thread(flush_for_all, &flusher);
    assert_int_equal(flusher.codes[0], 0);
    in_thread(send_invalid, f);
    assert_int_equal(send_payment(f, true), 0);
    assert_int_equal(cairn_producer_flush(f->producer, WAIT_MS, NULL), 0);
    assert_int_equal(close_producer(f), CAIRN_ERR_INVALID_TIMESTAMP);
}

static void ignore_delivery(void *arg, const struct cairn_delivery *delivery)
{
}

static void closing_returns_the_failure_that_nobody_was_told(void **state)
{
    struct fixture *f = *state;
    struct request_thread flusher = {.f = f};

    open_producer(f, "callbacks", "background");
    for (int i = 0; i < 200; i++) {
        assert_int_equal(send_payment(f, i != 150), 0);
    }
    assert_int_equal(close_producer(f), CAIRN_ERR_INVALID_TIMESTAMP);
    assert_int_equal(written(f), 199);

    open_producer(f, "callbacks", "dispatch");
    cairn_producer_on_delivery(f->producer, ignore_delivery, NULL);
    assert_int_equal(send_payment(f, false), 0);
    assert_int_equal(close_producer(f), CAIRN_ERR_INVALID_TIMESTAMP);

    open_producer(f, "callbacks", "background");
    assert_int_equal(send_payment(f, false), 0);
    in_thread(flush_for_all, &flusher);
    assert_int_equal(close_producer(f), 0);
}

static void a_confirmed_send_without_an_answer_has_an_unknown_outcome(void **state)
{
    struct fixture *f = *state;
    struct cairn_message message = payment(true);
    int32_t partition = -1;

    open_producer(f, "max_block_ms", "0");
    message.partition = 1;
    assert_int_equal(cairn_producer_send_confirmed(f->producer, &message, WAIT_MS, &partition, NULL, NULL), 0);
    assert_int_equal(partition, 1);
    set_deaf(f, 2);
    assert_int_equal(cairn_producer_send_confirmed(f->producer, &message, 50, NULL, NULL, NULL),
                     CAIRN_ERR_UNKNOWN_OUTCOME);
    assert_int_equal(cairn_producer_flush(f->producer, 50, NULL), 0); /* the program has been told */
}

static void a_key_is_not_sent_to_partition_0_by_mistake(void **state)
{
    struct fixture *f = *state;
    struct cairn_error error;
    int32_t homes[2] = {0};

    open_producer(f, "choose_partitions", "false");
    for (const char *key = "abcdefghij"; *key != '\0'; key++) {
        struct cairn_message message = {.topic = WORLD_TOPIC, .key = key, .key_size = 1};
        int rv = cairn_producer_send(f->producer, &message, &error);
        int32_t home;

        message.partition = CAIRN_PARTITION_ANY;
        assert_int_equal(cairn_producer_send_confirmed(f->producer, &message, WAIT_MS, &home, NULL, NULL), 0);
        assert_int_equal(rv, home == 0 ? 0 : CAIRN_ERR_INVALID);
        homes[home]++;
    }
    assert_true(homes[0] > 0 && homes[1] > 0);
    assert_non_null(strstr(error.text, "choose_partitions=true"));
    assert_int_equal(close_producer(f), 0);
    open_producer(f, "choose_partitions", "true");
    for (const char *key = "abcdefghij"; *key != '\0'; key++) {
        struct cairn_message message = {.topic = WORLD_TOPIC, .key = key, .key_size = 1};
        assert_int_equal(cairn_producer_send(f->producer, &message, NULL), 0);
    }
}

static void a_bootstrap_list_of_two_clusters_is_an_error(void **state)
{
    struct fixture *f = *state;
    struct cairn_message message = payment(true);
    struct cairn_records *records;
    struct cairn_error error;
    char list[160];

    pthread_mutex_lock(&f->server.mutex);
    f->server.world.node_foreign[2] = true;
    (void)snprintf(list, sizeof list, "%s,%s", f->server.world.addresses[1], f->server.world.addresses[2]);
    pthread_mutex_unlock(&f->server.mutex);
    assert_int_equal(cairn_client_close(f->client), 0);
    assert_int_equal(cairn_client_open(list, NULL, &f->client, NULL), 0);
    open_consumer(f, "true");
    assert_int_equal(cairn_consumer_poll(f->consumer, WAIT_MS, &records, &error), CAIRN_ERR_CLUSTER_MISMATCH);
    open_producer(f, "linger_ms", "5");
    assert_int_equal(cairn_producer_send(f->producer, &message, &error), CAIRN_ERR_CLUSTER_MISMATCH);
    assert_non_null(strstr(error.text, "different clusters"));
}

/* ---- consumers --------------------------------------------------------------------------------------------------- */

/* Polls once, and takes the records from @begin to @end. */
static struct cairn_records *take(struct fixture *f, int64_t begin, int64_t end)
{
    struct cairn_records *records;
    struct cairn_record record;

    assert_int_equal(cairn_consumer_poll(f->consumer, WAIT_MS, &records, NULL), 0);
    for (int64_t offset = begin; offset < end; offset++) {
        assert_true(cairn_records_next(records, &record));
        assert_int_equal(record.offset, offset);
    }
    return records;
}

static void commit_when_revoked(void *arg, struct cairn_consumer *consumer, enum cairn_rebalance what,
                                const struct cairn_topic_partition *partitions, size_t count)
{
    if (what == CAIRN_REBALANCE_REVOKED) {
        (void)cairn_consumer_commit(consumer, NULL, 0, WAIT_MS, NULL);
        (void)cairn_consumer_commit(consumer, partitions, 1, WAIT_MS, NULL);
    }
}

static void closing_commits_only_what_a_poll_has_confirmed(void **state)
{
    struct fixture *f = *state;

    for (int64_t first = 0; first < 4; first += 2) {
        open_consumer(f, first == 0 ? "true" : "false");
        cairn_consumer_on_rebalance(f->consumer, first == 0 ? NULL : commit_when_revoked, NULL);
        (void)take(f, first, first + 2);
        (void)take(f, first + 2, first + 4); /* the last one fails */
        assert_int_equal(cairn_consumer_close(f->consumer), 0);
        f->consumer = NULL;
        assert_int_equal(world_group_served_offset(&f->group, &f->server, GROUP, 0), first + 2);
    }
}

/* ---- transactions ------------------------------------------------------------------------------------------------ */

static void *abort_transaction(void *arg)
{
    (void)cairn_producer_abort(((struct fixture *)arg)->producer, WAIT_MS, NULL);
    return NULL;
}

static void after_an_abort_the_input_comes_again(void **state)
{
    struct fixture *f = *state;
    struct cairn_record record;

    open_consumer(f, "false");
    open_producer(f, "transactional_id", "receipts");
    assert_int_equal(cairn_producer_begin(f->producer, WAIT_MS, NULL), 0);
    (void)take(f, 0, 3);
    struct cairn_records *records = take(f, 3, 5);
    assert_int_equal(cairn_producer_abort(f->producer, WAIT_MS, NULL), 0);
    assert_false(cairn_records_next(records, &record));

    assert_int_equal(cairn_producer_begin(f->producer, WAIT_MS, NULL), 0);
    assert_int_equal(cairn_producer_send_offsets(f->producer, f->consumer, WAIT_MS, NULL), CAIRN_ERR_TRANSACTION_STATE);
    (void)take(f, 0, 2);
    in_thread(abort_transaction, f);

    assert_int_equal(cairn_producer_begin(f->producer, WAIT_MS, NULL), 0);
    (void)take(f, 0, 2);
    assert_int_equal(cairn_consumer_seek(f->consumer, WORLD_TOPIC, 0, 7, NULL), 0);
    (void)take(f, 7, 9);
    assert_int_equal(send_payment(f, true), 0);
    assert_int_equal(close_producer(f), CAIRN_ERR_TRANSACTION_STATE);
    (void)take(f, 7, INPUT_RECORDS);
}

static void an_abort_after_a_failed_begin_skips_no_input(void **state)
{
    struct fixture *f = *state;

    open_consumer(f, "false");
    (void)take(f, 0, 3);
    pthread_mutex_lock(&f->server.mutex); /* the coordinator cannot answer */
    open_producer(f, "transactional_id", "receipts");
    int rv = cairn_producer_begin(f->producer, 0, NULL);
    pthread_mutex_unlock(&f->server.mutex);
    assert_int_equal(rv, CAIRN_ERR_TIMEOUT);
    assert_int_equal(cairn_producer_abort(f->producer, WAIT_MS, NULL), 0);
    (void)take(f, 0, INPUT_RECORDS);
}

static void a_first_abort_in_another_thread_skips_no_input(void **state)
{
    struct fixture *f = *state;

    open_consumer(f, "false");
    open_producer(f, "transactional_id", "receipts");
    assert_int_equal(cairn_producer_begin(f->producer, WAIT_MS, NULL), 0);
    (void)take(f, 0, 3);
    in_thread(abort_transaction, f);
    assert_int_equal(cairn_producer_begin(f->producer, WAIT_MS, NULL), 0);
    (void)take(f, 3, 5);
    assert_int_equal(cairn_producer_send_offsets(f->producer, f->consumer, WAIT_MS, NULL), CAIRN_ERR_TRANSACTION_STATE);
    (void)take(f, 0, 5);
}

static void a_transaction_is_not_committed_without_a_refused_record(void **state)
{
    struct fixture *f = *state;
    struct cairn_message message = {.topic = WORLD_TOPIC, .partition = 99};

    open_producer(f, "transactional_id", "receipts");
    assert_int_equal(cairn_producer_begin(f->producer, WAIT_MS, NULL), 0);
    assert_int_equal(cairn_producer_send(f->producer, &message, NULL), CAIRN_ERR_INVALID);
    assert_int_equal(cairn_producer_commit(f->producer, WAIT_MS, NULL), CAIRN_ERR_TRANSACTION_STATE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_flush_answers_for_the_records_of_its_thread),
        TEST(a_confirmed_send_answers_for_its_record),
        TEST(the_failure_of_a_thread_that_never_flushes_is_not_lost),
        TEST(closing_returns_the_failure_that_nobody_was_told),
        TEST(a_confirmed_send_without_an_answer_has_an_unknown_outcome),
        TEST(a_key_is_not_sent_to_partition_0_by_mistake),
        TEST(a_bootstrap_list_of_two_clusters_is_an_error),
        TEST(closing_commits_only_what_a_poll_has_confirmed),
        TEST(after_an_abort_the_input_comes_again),
        TEST(an_abort_after_a_failed_begin_skips_no_input),
        TEST(a_first_abort_in_another_thread_skips_no_input),
        TEST(a_transaction_is_not_committed_without_a_refused_record),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
