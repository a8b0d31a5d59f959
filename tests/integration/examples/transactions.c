/* The calls of transactions, one after the other, with what each must return.  transactions HOST:PORT TOPIC
 * The topic must be empty. Its first committed records are then "kept 0" to "kept 2". */
#include <cairn/cairn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WAIT_MS 20000

static const char *topic;
static struct cairn_client *client;
static struct cairn_error error;

static void expect(const char *what, int code, int expected)
{
    if (code != expected) {
        printf("%s: %s, not %s: %s\n", what, cairn_error_name(code), cairn_error_name(expected), error.text);
        exit(1);
    }
}

static struct cairn_producer *open_producer(const char *id, const char *timeout_ms)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_producer *producer = NULL;

    cairn_options_set(options, "transactional_id", id);
    cairn_options_set(options, "transaction_timeout_ms", timeout_ms);
    expect("open", cairn_producer_open(client, options, &producer, &error), CAIRN_OK);
    cairn_options_free(options);
    return producer;
}

static int send_value(struct cairn_producer *producer, const char *value)
{
    struct cairn_message message = {.topic = topic, .value = value, .value_size = strlen(value)};

    return cairn_producer_send(producer, &message, &error);
}

static void begin(struct cairn_producer *producer)
{
    expect("begin", cairn_producer_begin(producer, WAIT_MS, &error), CAIRN_OK);
}

static void commit_and_abort(void)
{
    struct cairn_producer *producer = open_producer("first", "60000");

    expect("send outside", send_value(producer, "never"), CAIRN_ERR_TRANSACTION_STATE);
    expect("commit outside", cairn_producer_commit(producer, WAIT_MS, &error), CAIRN_ERR_TRANSACTION_STATE);
    expect("abort outside", cairn_producer_abort(producer, WAIT_MS, &error), CAIRN_OK);
    begin(producer);
    expect("begin twice", cairn_producer_begin(producer, WAIT_MS, &error), CAIRN_ERR_TRANSACTION_STATE);
    expect("commit nothing", cairn_producer_commit(producer, WAIT_MS, &error), CAIRN_OK);
    begin(producer);
    expect("send", send_value(producer, "aborted"), CAIRN_OK);
    expect("flush", cairn_producer_flush(producer, WAIT_MS, &error), CAIRN_OK);
    expect("abort", cairn_producer_abort(producer, WAIT_MS, &error), CAIRN_OK);
    begin(producer);
    expect("send", send_value(producer, "aborted before it is sent"), CAIRN_OK);
    expect("abort", cairn_producer_abort(producer, WAIT_MS, &error), CAIRN_OK);
    begin(producer);
    expect("send", send_value(producer, "kept 0"), CAIRN_OK);
    expect("commit", cairn_producer_commit(producer, WAIT_MS, &error), CAIRN_OK);
    begin(producer);
    expect("send", send_value(producer, "left open"), CAIRN_OK);
    expect("flush", cairn_producer_flush(producer, WAIT_MS, &error), CAIRN_OK);
    expect("close", cairn_producer_close(producer, WAIT_MS), CAIRN_ERR_TRANSACTION_STATE);
}

static void fencing(void)
{
    struct cairn_producer *before = open_producer("second", "60000");
    struct cairn_producer *after;

    begin(before);
    expect("send", send_value(before, "fenced"), CAIRN_OK);
    expect("flush", cairn_producer_flush(before, WAIT_MS, &error), CAIRN_OK);
    after = open_producer("second", "60000");
    begin(after);
    expect("commit of the fenced", cairn_producer_commit(before, WAIT_MS, &error), CAIRN_ERR_PRODUCER_FENCED);
    expect("send of the fenced", send_value(before, "fenced"), CAIRN_ERR_PRODUCER_FENCED);
    expect("abort of the fenced", cairn_producer_abort(before, WAIT_MS, &error), CAIRN_ERR_PRODUCER_FENCED);
    expect("begin of the fenced", cairn_producer_begin(before, WAIT_MS, &error), CAIRN_ERR_PRODUCER_FENCED);
    expect("send", send_value(after, "kept 1"), CAIRN_OK);
    expect("commit", cairn_producer_commit(after, WAIT_MS, &error), CAIRN_OK);
    cairn_producer_close(before, 0);
    cairn_producer_close(after, WAIT_MS);
}

static void failures(void)
{
    struct cairn_producer *plain = NULL;
    struct cairn_producer *producer = open_producer("third", "60000");
    struct cairn_message message = {.topic = topic, .value = "x", .value_size = 1, .timestamp_ms = 4000000000000};

    expect("open", cairn_producer_open(client, NULL, &plain, &error), CAIRN_OK);
    expect("begin without an id", cairn_producer_begin(plain, WAIT_MS, &error), CAIRN_ERR_INVALID);
    cairn_producer_close(plain, 0);
    begin(producer);
    expect("send", send_value(producer, "in vain"), CAIRN_OK);
    expect("send too far in the future", cairn_producer_send(producer, &message, &error), CAIRN_OK);
    expect("commit without a record", cairn_producer_commit(producer, WAIT_MS, &error), CAIRN_ERR_TRANSACTION_STATE);
    expect("abort", cairn_producer_abort(producer, WAIT_MS, &error), CAIRN_OK);
    begin(producer);
    expect("send", send_value(producer, "kept 2"), CAIRN_OK);
    expect("commit", cairn_producer_commit(producer, WAIT_MS, &error), CAIRN_OK);
    cairn_producer_close(producer, WAIT_MS);
}

static void read_back(void)
{
    struct cairn_consumer *consumer = NULL;
    struct cairn_records *records;
    struct cairn_record record;
    char expected[16];
    int n = 0;

    expect("open", cairn_consumer_open(client, NULL, &consumer, &error), CAIRN_OK);
    expect("assign", cairn_consumer_assign(consumer, topic, 0, CAIRN_OFFSET_EARLIEST, &error), CAIRN_OK);
    while (n < 3) {
        expect("poll", cairn_consumer_poll(consumer, WAIT_MS, &records, &error), CAIRN_OK);
        if (records == NULL) {
            printf("only %d records are there\n", n);
            exit(1);
        }
        while (cairn_records_next(records, &record)) {
            snprintf(expected, sizeof expected, "kept %d", n++);
            if (record.value_size != strlen(expected) || memcmp(record.value, expected, record.value_size) != 0) {
                printf("\"%.*s\", not \"%s\"\n", (int)record.value_size, (const char *)record.value, expected);
                exit(1);
            }
        }
    }
    cairn_consumer_close(consumer);
}

struct receipts {
    int calls;
    int64_t next; /* the offset that the next call must get */
};

static int write_receipt(void *arg, struct cairn_producer *producer, const struct cairn_records *records,
                         const struct cairn_record *record, struct cairn_error *failure)
{
    struct receipts *r = arg;

    (void)records;
    (void)failure;
    expect("the offset of the input", record->offset == r->next ? CAIRN_OK : CAIRN_ERR_INVALID, CAIRN_OK);
    r->next++;
    return ++r->calls == 3 ? CAIRN_ERR_IO : send_value(producer, "receipt");
}

static int64_t committed(struct cairn_consumer *consumer)
{
    int64_t offset = -1;
    int rv = CAIRN_ERR_UNSTABLE_OFFSET;

    while (rv == CAIRN_ERR_UNSTABLE_OFFSET) {
        rv = cairn_consumer_committed(consumer, topic, 0, WAIT_MS, &offset, &error);
    }
    expect("committed offset", rv, CAIRN_OK);
    return offset;
}

/* Writes five records in one batch with an invalid one. Returns the offset of the first. */
static int64_t write_input(void)
{
    struct cairn_message message = {.topic = topic, .value = "order", .value_size = 5};
    struct cairn_producer *producer = NULL;
    int64_t offset;

    expect("open", cairn_producer_open(client, NULL, &producer, &error), CAIRN_OK);
    expect("confirmed", cairn_producer_send_confirmed(producer, &message, WAIT_MS, NULL, &offset, &error), CAIRN_OK);
    for (int i = 0; i < 6; i++) {
        message.timestamp_ms = i == 3 ? 4000000000000 : CAIRN_TIMESTAMP_NOW;
        expect("send", cairn_producer_send(producer, &message, &error), CAIRN_OK);
    }
    expect("close", cairn_producer_close(producer, WAIT_MS), CAIRN_ERR_INVALID_TIMESTAMP);
    return offset + 1;
}

static void input_comes_again(void)
{
    struct cairn_producer *producer = open_producer("fourth", "60000");
    struct cairn_options *options = cairn_options_new();
    struct cairn_consumer *consumer = NULL;
    struct cairn_records *records;
    struct cairn_record record;
    int64_t first = write_input();
    struct receipts receipts = {.next = first};

    cairn_options_set(options, "group_id", "receipts");
    cairn_options_set(options, "auto_commit", "false");
    cairn_options_set(options, "max_poll_records", "1");
    expect("open", cairn_consumer_open(client, options, &consumer, &error), CAIRN_OK);
    cairn_options_free(options);
    expect("assign", cairn_consumer_assign(consumer, topic, 0, first, &error), CAIRN_OK);

    /* The offsets of an aborted transaction must be sent again, although they are the same. */
    begin(producer);
    expect("poll", cairn_consumer_poll(consumer, WAIT_MS, &records, &error), CAIRN_OK);
    (void)cairn_records_next(records, &record);
    expect("send offsets", cairn_producer_send_offsets(producer, consumer, WAIT_MS, &error), CAIRN_OK);
    expect("abort", cairn_producer_abort(producer, WAIT_MS, &error), CAIRN_OK);
    for (int round = 1; round <= 6; round++) {
        int rv = cairn_producer_transform(producer, consumer, WAIT_MS, write_receipt, &receipts, &error);

        expect("transform", rv, round == 3 ? CAIRN_ERR_IO : CAIRN_OK);
        receipts.next -= round == 3;
        expect("the commit", committed(consumer) == receipts.next ? CAIRN_OK : CAIRN_ERR_INVALID, CAIRN_OK);
    }
    expect("all five", receipts.next == first + 5 ? CAIRN_OK : CAIRN_ERR_INVALID, CAIRN_OK);
    expect("close", cairn_producer_close(producer, WAIT_MS), CAIRN_OK);
    cairn_consumer_close(consumer);
}

static int refuse_offset(void *refused, struct cairn_producer *producer, const struct cairn_records *records,
                         const struct cairn_record *record, struct cairn_error *failure)
{
    return record->offset == *(int64_t *)refused ? CAIRN_ERR_IO : CAIRN_OK;
}

static void records_before_a_failing_one_are_committed(void)
{
    struct cairn_producer *producer = open_producer("fifth", "60000");
    struct cairn_options *options = cairn_options_new();
    struct cairn_consumer *consumer = NULL;
    int64_t first = write_input();
    int64_t refused = first + 3;

    cairn_options_set(options, "group_id", "refusing");
    cairn_options_set(options, "auto_commit", "false");
    expect("open", cairn_consumer_open(client, options, &consumer, &error), CAIRN_OK);
    cairn_options_free(options);
    expect("assign", cairn_consumer_assign(consumer, topic, 0, first, &error), CAIRN_OK);
    for (int failures = 0; failures < 3;) {
        failures += cairn_producer_transform(producer, consumer, WAIT_MS, refuse_offset, &refused, &error) != CAIRN_OK;
    }
    expect("the commit", committed(consumer) == refused ? CAIRN_OK : CAIRN_ERR_INVALID, CAIRN_OK);
    expect("close", cairn_producer_close(producer, WAIT_MS), CAIRN_OK);
    cairn_consumer_close(consumer);
}

int main(int argc, char **argv)
{
    if (argc != 3) {
        return 2;
    }
    topic = argv[2];
    expect("open", cairn_client_open(argv[1], NULL, &client, &error), CAIRN_OK);
    commit_and_abort();
    fencing();
    failures();
    read_back();
    input_comes_again();
    records_before_a_failing_one_are_committed();
    cairn_client_close(client);
    printf("all as it should be\n");
    return 0;
}
