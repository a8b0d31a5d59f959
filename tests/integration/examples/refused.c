/* Every long-running operation of libcairn gets an error when its login stays refused: refused BOOTSTRAP TOKEN_FILE.
 * login.py prepares the topic "events" with one record, and changes the token after each line of output. */
#undef NDEBUG
#include <assert.h>
#include <cairn/cairn.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#define WAIT_MS 60000

static const char *const topic = "events";
static const struct cairn_message message = {.topic = "events", .value = "x", .value_size = 1};
static struct cairn_client *client;
static struct cairn_error error;
static atomic_int delivery_code;

static void expect(const char *what, int got, int wanted)
{
    if (got != wanted) {
        (void)fprintf(stderr, "%s: %s, not %s: %s\n", what, cairn_error_name(got), cairn_error_name(wanted),
                      error.text);
    }
    assert(got == wanted);
}

static void expect_refusal(const char *what, int got)
{
    expect(what, got, CAIRN_ERR_AUTHENTICATION);
    assert(strstr(error.text, "the token has expired") != NULL);
}

static void await_test(const char *line)
{
    (void)puts(line);
    (void)fflush(stdout);
    int answer = getchar();
    assert(answer == '\n');
}

/* Skips what needs no attention, such as a lost partition. */
static int poll_until_error(struct cairn_consumer *consumer, struct cairn_records **records)
{
    int rv = 0;

    *records = NULL;
    for (int i = 0; i < WAIT_MS / 100 && rv == 0 && *records == NULL; i++) {
        rv = cairn_consumer_poll(consumer, 100, records, &error);
    }
    return rv;
}

static void read_record(struct cairn_consumer *consumer)
{
    struct cairn_records *records;
    struct cairn_record record;

    expect("read", poll_until_error(consumer, &records), 0);
    assert(records != NULL);
    while (cairn_records_next(records, &record)) {
    }
}

/* @protocol NULL: it is in no group. */
static struct cairn_consumer *open_consumer(const char *group, const char *protocol)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_consumer *consumer;

    if (protocol != NULL) {
        (void)cairn_options_set(options, "group_id", group);
        (void)cairn_options_set(options, "group_protocol", protocol);
    }
    expect("open", cairn_consumer_open(client, options, &consumer, &error), 0);
    expect("assign",
           protocol != NULL ? cairn_consumer_subscribe(consumer, &topic, 1, &error)
                            : cairn_consumer_assign(consumer, topic, 0, 0, &error),
           0);
    cairn_options_free(options);
    read_record(consumer);
    return consumer;
}

static void on_delivery(void *arg, const struct cairn_delivery *delivery)
{
    (void)arg;
    assert(delivery->code != CAIRN_ERR_AUTHENTICATION || strstr(delivery->text, "the token has expired") != NULL);
    delivery_code = delivery->code;
}

static struct cairn_producer *open_producer(const char *transactional_id)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_producer *producer;

    (void)cairn_options_set(options, "delivery_timeout_ms", "1000");
    (void)cairn_options_set(options, "transactional_id", transactional_id);
    expect("open", cairn_producer_open(client, options, &producer, &error), 0);
    cairn_options_free(options);
    return producer;
}

static int deliver(struct cairn_producer *producer)
{
    delivery_code = -1;
    expect("send", cairn_producer_send(producer, &message, &error), 0);
    (void)cairn_producer_flush(producer, WAIT_MS, &error);
    return delivery_code;
}

struct tokens {
    const char *path;
    atomic_int calls;
};

/* The first call has no token yet. Without a path, there never is one. */
static int get_token(void *arg, char *token, size_t size, struct cairn_error *reason)
{
    struct tokens *tokens = arg;

    if (tokens->calls++ == 0) {
        return CAIRN_ERR_BUSY;
    }
    if (tokens->path == NULL) {
        (void)snprintf(reason->text, sizeof reason->text, "the token has expired");
        return CAIRN_ERR_AUTHENTICATION;
    }
    FILE *file = fopen(tokens->path, "r");
    assert(file != NULL);
    token[fread(token, 1, size - 1, file)] = '\0';
    token[strcspn(token, "\n")] = '\0';
    return fclose(file);
}

static int call_with_token_callback(const char *bootstrap, const char *path)
{
    struct tokens tokens = {.path = path};
    struct cairn_offsets offsets;

    expect("open", cairn_client_open_with_token_callback(bootstrap, NULL, get_token, &tokens, &client, &error), 0);
    int rv = cairn_admin_offsets(client, topic, 0, WAIT_MS, &offsets, &error);
    expect("close", cairn_client_close(client), 0);
    assert(tokens.calls > 1);
    return rv;
}

int main(int argc, char **argv)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_records *records;
    struct cairn_queue *queue;
    struct cairn_job *job;

    assert(argc == 3);
    expect("token callback", call_with_token_callback(argv[1], argv[2]), 0);
    expect_refusal("token callback", call_with_token_callback(argv[1], NULL));
    (void)cairn_options_set(options, "token_file", argv[2]);
    expect("open", cairn_client_open(argv[1], options, &client, &error), 0);
    cairn_options_free(options);
    struct cairn_consumer *consumers[] = {open_consumer(NULL, NULL), open_consumer("a", "classic"),
                                          open_consumer("b", "consumer"), open_consumer("paused", "classic")};
    const size_t count = sizeof consumers / sizeof consumers[0];
    struct cairn_producer *producer = open_producer("");
    struct cairn_producer *transactional = open_producer("t");

    expect("pause", cairn_consumer_pause(consumers[count - 1], topic, 0), 0);
    options = cairn_options_new();
    (void)cairn_options_set(options, "unprepared_group", "allow");
    expect("queue", cairn_queue_open(client, "workers", &topic, 1, options, &queue, &error), 0);
    cairn_options_free(options);
    expect("begin", cairn_producer_begin(transactional, WAIT_MS, &error), 0);
    cairn_producer_on_delivery(producer, on_delivery, NULL);
    await_test("ready");

    for (size_t i = 0; i < count; i++) {
        expect_refusal("poll", poll_until_error(consumers[i], &records));
    }
    expect_refusal("take", cairn_queue_take(queue, WAIT_MS, &job, &error));
    expect("deliver", deliver(producer), CAIRN_ERR_AUTHENTICATION);
    expect("send", cairn_producer_send(transactional, &message, &error), 0);
    expect("commit", cairn_producer_commit(transactional, WAIT_MS, &error), CAIRN_ERR_TRANSACTION_STATE);
    assert(strstr(error.text, "the token has expired") != NULL);
    await_test("refused");

    int rv = CAIRN_ERR_AUTHENTICATION;
    for (int i = 0; i < WAIT_MS / 100 && rv == CAIRN_ERR_AUTHENTICATION; i++) {
        rv = poll_until_error(consumers[0], &records);
    }
    expect("poll with a new token", rv, 0);
    assert(records != NULL);

    (void)cairn_queue_close(queue, 0);
    (void)cairn_producer_close(transactional, 0);
    (void)cairn_producer_close(producer, 0);
    for (size_t i = 0; i < count; i++) {
        (void)cairn_consumer_close(consumers[i]);
    }
    return cairn_client_close(client);
}
