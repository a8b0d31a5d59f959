/* cairn_consumer_fail() with done_by=record: failed_is_done BOOTSTRAP. slow_consumers.py prepares the topic "orders"
 * and the group "failing". */
#undef NDEBUG
#include <assert.h>
#include <cairn/cairn.h>
#include <stdio.h>
#include <stdlib.h>

#define WAIT_MS 60000

static const char *const topic = "orders";
static struct cairn_consumer *consumer;
static struct cairn_record record;
static struct cairn_error error;

static void must(int rv)
{
    if (rv != 0) {
        (void)fprintf(stderr, "%s: %s\n", cairn_error_name(rv), error.text);
        abort();
    }
}

static void take(int64_t offset)
{
    struct cairn_records *records;

    must(cairn_consumer_poll(consumer, WAIT_MS, &records, &error));
    bool found = cairn_records_next(records, &record);
    assert(found && record.offset == offset);
}

static int fail(struct cairn_producer *producer)
{
    return cairn_consumer_fail(consumer, producer, &record, "no luck", false, WAIT_MS, &error);
}

static void expect_committed(int64_t wanted)
{
    int64_t offset = -1;
    int rv = CAIRN_ERR_UNSTABLE_OFFSET;

    while (rv == CAIRN_ERR_UNSTABLE_OFFSET) {
        rv = cairn_consumer_committed(consumer, topic, 0, WAIT_MS, &offset, &error);
    }
    must(rv);
    assert(offset == wanted);
}

static void commit(int64_t wanted)
{
    must(cairn_consumer_commit(consumer, NULL, 0, WAIT_MS, &error));
    expect_committed(wanted);
}

static void reports_succeed(struct cairn_producer *producer, int64_t first)
{
    take(first);
    must(fail(producer));
    expect_committed(first + 1);
    must(cairn_consumer_done(consumer, topic, 0, first)); /* it does no harm */
    int rv = cairn_consumer_done(consumer, topic, 0, first);
    assert(rv == CAIRN_ERR_NOT_FOUND);

    take(first + 1); /* stays unfinished while the next one fails */
    take(first + 2);
    must(fail(producer));
    expect_committed(first + 1);
    must(cairn_consumer_done(consumer, topic, 0, first + 1));
    commit(first + 3);
}

/* Offsets can be sent only once, so the call returns with the report in a transaction that is still open. */
static void leave_report_open(struct cairn_producer *producer)
{
    must(cairn_producer_begin(producer, WAIT_MS, &error));
    must(cairn_producer_send_offsets(producer, consumer, WAIT_MS, &error));
    int rv = fail(producer);
    assert(rv == CAIRN_ERR_TRANSACTION_STATE);
}

int main(int argc, char **argv)
{
    struct cairn_options *reading = cairn_options_new();
    struct cairn_options *writing = cairn_options_new();
    struct cairn_producer *plain;
    struct cairn_producer *transactional;
    struct cairn_client *client;

    cairn_options_set(reading, "group_id", "failing");
    cairn_options_set(reading, "auto_commit", "false");
    cairn_options_set(reading, "done_by", "record");
    cairn_options_set(writing, "transactional_id", "failing");
    must(cairn_client_open(argv[argc - 1], NULL, &client, &error));
    must(cairn_consumer_open(client, reading, &consumer, &error));
    must(cairn_producer_open(client, NULL, &plain, &error));
    must(cairn_producer_open(client, writing, &transactional, &error));
    must(cairn_consumer_subscribe(consumer, &topic, 1, &error));
    reports_succeed(plain, 0);
    reports_succeed(transactional, 3);

    take(6);
    leave_report_open(transactional);
    must(cairn_producer_abort(transactional, WAIT_MS, &error));
    commit(6);
    take(6); /* again */
    leave_report_open(transactional);
    must(cairn_producer_commit(transactional, WAIT_MS, &error));
    commit(7);

    take(7);
    must(cairn_producer_begin(transactional, WAIT_MS, &error));
    must(cairn_producer_abort(transactional, WAIT_MS, &error));
    must(fail(transactional)); /* in place of the aborted results, so the record does not come again */
    expect_committed(8);

    take(8);
    leave_report_open(transactional);
    must(cairn_consumer_close(consumer));
    must(cairn_producer_commit(transactional, WAIT_MS, &error));
    must(cairn_producer_close(transactional, WAIT_MS));
    must(cairn_producer_close(plain, WAIT_MS));
    cairn_options_free(reading);
    cairn_options_free(writing);
    return cairn_client_close(client);
}
