#include "client/examples/common/writer.h"

#include <stdlib.h>
#include <string.h>

#include "client/examples/common/loop.h"
#include "client/examples/common/program.h"

struct receipt {
    written_fn written;
    void *arg;
    int code;
};

static struct cairn_producer *producer;
static bool transactional, in_transaction;

void cluster_check(int code, const struct cairn_error *error)
{
    if (code == CAIRN_ERR_PRODUCER_FENCED || code == CAIRN_ERR_FENCED_INSTANCE) {
        say("fenced: %s", error->text);
        _Exit(EXIT_FENCED);
    }
    if (code != 0) {
        die("%s", error->text);
    }
}

struct cairn_options *options_of(const char *const *pairs)
{
    struct cairn_options *options = must(cairn_options_new());

    for (; pairs[0] != NULL; pairs += 2) {
        if (cairn_options_set(options, pairs[0], pairs[1]) != 0) {
            die("cannot set the option %s", pairs[0]);
        }
    }
    return options;
}

struct cairn_client *cluster(void)
{
    static struct cairn_client *client;
    struct cairn_error error;

    if (client == NULL) {
        struct cairn_options *options = options_of((const char *[]){"client_id", program_command(), NULL});

        cluster_check(cairn_client_open(setting("bootstrap"), options, &client, &error), &error);
        cairn_options_free(options);
    }
    return client;
}

static void tell(void *arg)
{
    struct receipt *receipt = arg;

    receipt->written(receipt->arg, receipt->code);
    free(receipt);
}

/* Runs on libcairn's thread, so it hands the results to the loop. */
static void on_delivery(void *arg, const struct cairn_delivery *delivery)
{
    for (size_t i = 0; i < delivery->count; i++) {
        struct receipt *receipt = delivery->tags[i];

        if (receipt != NULL) {
            receipt->code = delivery->code;
            loop_after(0, tell, receipt);
        } else if (delivery->code != 0 && !transactional) { /* in a transaction, the commit reports it */
            die("write to %s: %s", delivery->topic, delivery->text);
        }
    }
}

/* A fenced producer may first see another error. It must find out, or its restart would fence its successor. */
static void producer_check(int code, const struct cairn_error *error)
{
    bool fenced = code != 0 && transactional &&
                  (cairn_producer_abort(producer, WAIT_MS, NULL) == CAIRN_ERR_PRODUCER_FENCED ||
                   cairn_producer_begin(producer, 0, NULL) == CAIRN_ERR_UNKNOWN_OUTCOME);

    cluster_check(fenced ? CAIRN_ERR_PRODUCER_FENCED : code, error);
}

static void begin(void)
{
    struct cairn_error error;

    if (transactional && !in_transaction) {
        cluster_check(cairn_producer_begin(producer, WAIT_MS, &error), &error);
        in_transaction = true;
    }
}

void writer_open(const char *const *pairs)
{
    struct cairn_options *options = options_of(pairs);
    struct cairn_error error;

    for (; pairs[0] != NULL; pairs += 2) {
        transactional = transactional || same(pairs[0], "transactional_id");
    }
    cluster_check(cairn_producer_open(cluster(), options, &producer, &error), &error);
    cairn_options_free(options);
    cairn_producer_on_delivery(producer, on_delivery, NULL);
    begin(); /* waits for the end of what an older copy has left open */
    writer_abort();
}

static void send_at(struct cairn_message message, int64_t deliver_at_ms, written_fn written, void *arg)
{
    struct receipt *receipt = NULL;
    struct cairn_error error;
    int code;

    if (producer == NULL) {
        writer_open((const char *[]){NULL});
    }
    if (written != NULL) {
        receipt = must(malloc(sizeof *receipt));
        *receipt = (struct receipt){.written = written, .arg = arg};
    }
    begin();
    message.partition = CAIRN_PARTITION_ANY;
    message.tag = receipt;
    code = deliver_at_ms > 0 ? cairn_producer_schedule(producer, &message, deliver_at_ms, &error)
                             : cairn_producer_send(producer, &message, &error);
    if (receipt == NULL) {
        producer_check(code, &error);
    } else if (code != 0) {
        receipt->code = code;
        loop_after(0, tell, receipt);
    }
}

void writer_send(struct cairn_message message, written_fn written, void *arg)
{
    send_at(message, 0, written, arg);
}

void publish(const struct draft *d)
{
    struct trace trace = trace_child(d->cause);
    struct cairn_header headers[3] = {{"traceparent", trace.parent, strlen(trace.parent)},
                                      {"tracestate", trace.state, strlen(trace.state)}};
    char *value = event_text(d->type, d->version > 0 ? d->version : 1, d->correlation_id, d->data);
    struct cairn_message message = {.topic = d->topic,
                                    .key = d->key,
                                    .key_size = strlen(d->key),
                                    .value = value,
                                    .value_size = strlen(value),
                                    .headers = headers,
                                    .header_count = trace.state[0] != '\0' ? 2 : 1};

    if (d->once_id != NULL) {
        headers[message.header_count++] = (struct cairn_header){"once-id", d->once_id, strlen(d->once_id)};
    }
    send_at(message, d->deliver_at_ms, d->written, d->arg);
    free(value);
}

void writer_flush(void)
{
    struct cairn_error error;

    if (producer != NULL) {
        cluster_check(cairn_producer_flush(producer, WAIT_MS, &error), &error);
    }
}

void writer_commit(struct cairn_consumer *consumer)
{
    struct cairn_error error;

    if (consumer != NULL) {
        begin();
        producer_check(cairn_producer_send_offsets(producer, consumer, WAIT_MS, &error), &error);
    }
    if (in_transaction) { /* if the outcome stays unknown, the next start learns it from the log */
        producer_check(cairn_producer_commit(producer, WAIT_MS, &error), &error);
        in_transaction = false;
    }
}

void writer_abort(void)
{
    struct cairn_error error;

    if (in_transaction) {
        cluster_check(cairn_producer_abort(producer, WAIT_MS, &error), &error);
        in_transaction = false;
    }
}
