/* Reads a topic as a member of a group, and writes each value in capital letters to another topic: exactly once,
 * whatever fails. The new records and the group's offsets are committed in one transaction. Give each running copy of
 * the program an ID of its own.  exactly_once HOST:PORT ID GROUP FROM TO
 *     cc exactly_once.c $(pkg-config --cflags --libs cairn) -o exactly_once */
#include <cairn/cairn.h>
#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

static volatile sig_atomic_t stopping;

static void on_signal(int number)
{
    stopping = number;
}

static int capitalize(void *to, struct cairn_producer *producer, const struct cairn_records *records,
                      const struct cairn_record *record, struct cairn_error *error)
{
    char *value = malloc(record->value_size + 1);
    struct cairn_message message = {.topic = to,
                                    .partition = CAIRN_PARTITION_ANY,
                                    .key = record->key,
                                    .key_size = record->key_size,
                                    .value = value,
                                    .value_size = record->value_size};

    (void)records;
    if (value == NULL) {
        return CAIRN_ERR_NOMEM;
    }
    for (size_t i = 0; i < record->value_size; i++) {
        value[i] = (char)toupper(((const unsigned char *)record->value)[i]);
    }
    int rv = cairn_producer_send(producer, &message, error); /* copies the value */
    free(value);
    return rv;
}

int main(int argc, char **argv)
{
    if (argc != 6) {
        fprintf(stderr, "usage: exactly_once HOST:PORT ID GROUP FROM TO\n");
        return 2;
    }
    struct cairn_options *reading = cairn_options_new();
    struct cairn_options *writing = cairn_options_new();
    struct cairn_producer *producer = NULL;
    struct cairn_consumer *consumer = NULL;
    struct cairn_client *client = NULL;
    struct cairn_error error;

    signal(SIGINT, on_signal);
    signal(SIGTERM, on_signal);
    cairn_options_set(writing, "transactional_id", argv[2]);
    cairn_options_set(reading, "group_id", argv[3]);
    cairn_options_set(reading, "group_instance_id", argv[2]); /* after a crash it goes on at once */
    cairn_options_set(reading, "auto_commit", "false");       /* the transactions commit */
    bool ok = cairn_client_open(argv[1], NULL, &client, &error) == 0 &&
              cairn_producer_open(client, writing, &producer, &error) == 0 &&
              cairn_consumer_open(client, reading, &consumer, &error) == 0 &&
              cairn_consumer_subscribe(consumer, (const char *const *)&argv[4], 1, &error) == 0;
    if (!ok) {
        fprintf(stderr, "%s\n", error.text);
    }
    while (ok && !stopping) {
        if (cairn_producer_transform(producer, consumer, 500, capitalize, argv[5], &error) != 0) {
            fprintf(stderr, "%s\n", error.text);
            ok = cairn_error_retriable(error.code);
        }
    }
    cairn_producer_close(producer, 10000);
    cairn_consumer_close(consumer);
    cairn_client_close(client);
    cairn_options_free(writing);
    cairn_options_free(reading);
    return ok ? 0 : 1;
}
