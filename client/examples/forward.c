/* Copies a topic to another one, headers included, as a member of a group. A record counts as done when its copy is
 * durable, so none is lost. One with a header "private" stays where it is.  forward HOST:PORT GROUP FROM TO
 *     cc forward.c $(pkg-config --cflags --libs cairn) -o forward */
#include <cairn/cairn.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct source {
    int32_t partition;
    int64_t offset;
};

static struct cairn_consumer *consumer;
static const char *from;
static volatile sig_atomic_t stopping;
static bool has_failed; /* read after the producer is closed */

static void on_signal(int number)
{
    (void)number;
    stopping = 1;
    cairn_consumer_wakeup(consumer);
}

static void delivered(void *arg, const struct cairn_delivery *delivery)
{
    (void)arg;
    if (delivery->code != CAIRN_OK) {
        fprintf(stderr, "copy to %s: %s\n", delivery->topic, delivery->text);
        has_failed = true;
        stopping = 1; /* a record without a copy is not done: after the next start it is read again */
        cairn_consumer_wakeup(consumer);
    }
    for (size_t i = 0; i < delivery->count; i++) {
        struct source *source = delivery->tags[i];
        if (delivery->code == CAIRN_OK) {
            cairn_consumer_done(consumer, from, source->partition, source->offset);
        }
        free(source);
    }
}

static int copy(struct cairn_producer *producer, const char *to, int32_t partition, const struct cairn_record *record,
                struct cairn_error *error)
{
    const struct cairn_header hop = {.key = "forwarded-from", .value = from, .value_size = strlen(from)};
    struct source *source = malloc(sizeof *source);
    struct cairn_message message = {.topic = to,
                                    .partition = CAIRN_PARTITION_ANY,
                                    .key = record->key,
                                    .key_size = record->key_size,
                                    .value = record->value,
                                    .value_size = record->value_size,
                                    .headers = &hop,
                                    .header_count = 1,
                                    .timestamp_ms = record->timestamp_ms,
                                    .tag = source,
                                    .headers_from = record};
    int rv;

    if (source == NULL) {
        abort();
    }
    *source = (struct source){.partition = partition, .offset = record->offset};
    rv = cairn_producer_send(producer, &message, error);
    if (rv != 0) {
        free(source);
    }
    return rv;
}

static int run(struct cairn_producer *producer, const char *to, struct cairn_error *error)
{
    struct cairn_record_header header;
    struct cairn_records *records;
    struct cairn_record record;
    int rv = 0;

    while (rv == 0 && !stopping) {
        rv = cairn_consumer_poll(consumer, 60000, &records, error);
        while (rv == 0 && cairn_records_next(records, &record)) {
            int32_t partition = cairn_records_partition(records);
            if (cairn_record_find_header(&record, "private", &header)) {
                cairn_consumer_done(consumer, from, partition, record.offset);
            } else {
                rv = copy(producer, to, partition, &record, error);
            }
        }
    }
    return rv;
}

int main(int argc, char **argv)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_producer *producer = NULL;
    struct cairn_client *client = NULL;
    struct cairn_error error;
    int rv;

    if (argc != 5) {
        fprintf(stderr, "usage: forward HOST:PORT GROUP FROM TO\n");
        return 2;
    }
    from = argv[3];
    cairn_options_set(options, "group_id", argv[2]);
    cairn_options_set(options, "done_by", "record");
    rv = cairn_client_open(argv[1], NULL, &client, &error);
    rv = rv == 0 ? cairn_producer_open(client, NULL, &producer, &error) : rv;
    rv = rv == 0 ? cairn_consumer_open(client, options, &consumer, &error) : rv;
    cairn_options_free(options);
    if (rv == 0) {
        signal(SIGINT, on_signal);
        signal(SIGTERM, on_signal);
        cairn_producer_on_delivery(producer, delivered, NULL);
        rv = cairn_consumer_subscribe(consumer, &from, 1, &error);
    }
    rv = rv == 0 ? run(producer, argv[4], &error) : rv;
    if (rv != 0) {
        fprintf(stderr, "%s\n", error.text);
    }
    cairn_producer_close(producer, 10000); /* close it first, because its callbacks report what is done */
    signal(SIGINT, SIG_DFL);               /* the handler must not use a closed consumer */
    signal(SIGTERM, SIG_DFL);
    cairn_consumer_close(consumer);
    cairn_client_close(client);
    return rv != 0 || has_failed;
}
