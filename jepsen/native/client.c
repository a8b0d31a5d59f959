/* A producer and a consumer of libcairn that obey lines on standard input, so that the workloads can use the library
 * like any other client:
 *
 *     client BOOTSTRAP [GROUP]
 *
 *     send TOPIC PARTITION VALUE ...
 *         sent CODE OFFSET ...            in the order of the command. A VALUE that begins with KEY: has this key.
 *     assign TOPIC PARTITION OFFSET ...   replaces the assignment
 *     patient MILLISECONDS                sends give up only after this time (not in kafka_client.py)
 *     subscribe TOPIC ...
 *     commit TOPIC PARTITION OFFSET ...
 *         ok
 *     poll MILLISECONDS
 *         polled N TOPIC PARTITION ... TOPIC PARTITION OFFSET VALUE ...
 *                                         first the N partitions that a rebalance moved, then the records
 *     committed TOPIC PARTITION ...
 *     ends TOPIC PARTITION ...
 *         offsets OFFSET ...
 *     transactional ID                    from now on, everything is sent in transactions
 *     begin
 *     hurry MILLISECONDS TOPIC PARTITION VALUE
 *                                         sends a record, and does not wait longer for its answer
 *     offsets TOPIC PARTITION OFFSET ...  commits them as a part of the transaction
 *     end commit|abort
 *     seek TOPIC PARTITION OFFSET ...
 *         ok
 *
 * Instead of each of these answers there may be: error CODE TEXT */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cairn/cairn.h>

#define WORDS_MAX 16384
#define TIMEOUT_MS 5000
#define TRANSACTION_MS 15000 /* for each of its calls */
#define DELIVERY_TIMEOUT_MS "8000"

struct result {
    int code;
    int64_t offset;
};

static struct cairn_client *client;
static struct cairn_producer *producer;
static struct cairn_consumer *consumer;
static char *words[WORDS_MAX]; /* of the command */
static size_t n_words;
static char moved[1 << 16]; /* " TOPIC PARTITION ..." */
static size_t n_moved;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t all_done = PTHREAD_COND_INITIALIZER;
static size_t waiting; /* records without a result */

static void answer_error(int code, const char *text)
{
    printf("error %d %s\n", code, text);
}

static void answer(int rv, const struct cairn_error *error)
{
    if (rv == 0) {
        puts("ok");
    } else {
        answer_error(rv, error->text);
    }
}

/* ---- sending ---- */

static void on_delivery(void *arg, const struct cairn_delivery *delivery)
{
    (void)arg;
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < delivery->count; i++) {
        struct result *result = delivery->tags[i];
        result->code = delivery->code;
        result->offset = delivery->base_offset == CAIRN_OFFSET_UNKNOWN ? -1 : delivery->base_offset + (int64_t)i;
    }
    waiting -= delivery->count;
    pthread_cond_signal(&all_done);
    pthread_mutex_unlock(&lock);
}

/* @word: TOPIC PARTITION VALUE */
static void send_one(char **word, struct result *result)
{
    struct cairn_message message = {
        .topic = word[0], .partition = atoi(word[1]), .value = word[2], .value_size = strlen(word[2]), .tag = result};

    if (strchr(word[2], ':') != NULL) {
        message.key = word[2];
        message.key_size = strcspn(word[2], ":");
    }
    pthread_mutex_lock(&lock);
    waiting++;
    pthread_mutex_unlock(&lock);
    int rv = cairn_producer_send(producer, &message, NULL);
    if (rv != 0) { /* it will not be sent, and there is no callback */
        pthread_mutex_lock(&lock);
        *result = (struct result){rv, -1};
        waiting--;
        pthread_mutex_unlock(&lock);
    }
}

/* @id: the transactional id, or NULL. */
static int open_producer(const char *id, const char *timeout_ms, struct cairn_error *error)
{
    struct cairn_options *options = cairn_options_new();

    cairn_options_set(options, "delivery_timeout_ms", timeout_ms);
    cairn_options_set(options, "max_block_ms", timeout_ms);
    cairn_options_set(options, "choose_partitions", "true");
    cairn_options_set(options, "linger_ms", "0"); /* so that several batches are under way */
    if (id != NULL) {
        cairn_options_set(options, "transactional_id", id);
        cairn_options_set(options, "transaction_timeout_ms", "10000");
    }
    int rv = cairn_producer_open(client, options, &producer, error);
    if (rv == 0) {
        cairn_producer_on_delivery(producer, on_delivery, NULL);
    }
    cairn_options_free(options);
    return rv;
}

static void run_send(void)
{
    static struct result results[WORDS_MAX / 3];
    size_t n = (n_words - 1) / 3;

    for (size_t i = 0; i < n; i++) {
        send_one(&words[1 + 3 * i], &results[i]);
    }
    pthread_mutex_lock(&lock);
    while (waiting > 0) {
        pthread_cond_wait(&all_done, &lock);
    }
    pthread_mutex_unlock(&lock);
    printf("sent");
    for (size_t i = 0; i < n; i++) {
        printf(" %d %lld", results[i].code, (long long)results[i].offset);
    }
    putchar('\n');
}

static void run_patient(void)
{
    struct cairn_error error = {0};

    cairn_producer_close(producer, 0);
    answer(open_producer(NULL, words[1], &error), &error);
}

/* ---- receiving ---- */

static void on_rebalance(void *arg, struct cairn_consumer *c, enum cairn_rebalance what,
                         const struct cairn_topic_partition *partitions, size_t count)
{
    size_t used = strlen(moved);

    (void)arg;
    (void)c;
    (void)what;
    for (size_t i = 0; i < count && used < sizeof moved - 300; i++, n_moved++) {
        used +=
            (size_t)snprintf(moved + used, sizeof moved - used, " %s %d", partitions[i].topic, partitions[i].partition);
    }
}

/* Replaces the assignment. */
static void run_assign(void)
{
    static struct cairn_topic_partition old[WORDS_MAX];
    struct cairn_error error = {0};
    size_t count;
    int rv = 0;

    cairn_consumer_assignment(consumer, old, WORDS_MAX, &count);
    for (size_t i = 0; i < count; i++) {
        char topic[256];
        snprintf(topic, sizeof topic, "%s", old[i].topic);
        cairn_consumer_unassign(consumer, topic, old[i].partition);
    }
    for (size_t i = 1; rv == 0 && i + 2 < n_words; i += 3) {
        rv = cairn_consumer_assign(consumer, words[i], atoi(words[i + 1]), atoll(words[i + 2]), &error);
    }
    answer(rv, &error);
}

static void run_subscribe(void)
{
    struct cairn_error error = {0};

    answer(cairn_consumer_subscribe(consumer, (const char *const *)words + 1, n_words - 1, &error), &error);
}

static void run_poll(void)
{
    struct cairn_records *records;
    struct cairn_record record;
    struct cairn_error error;
    int rv = cairn_consumer_poll(consumer, (uint32_t)atoi(words[1]), &records, &error);

    if (rv != 0) {
        answer_error(rv, error.text);
        return;
    }
    printf("polled %zu%s", n_moved, moved);
    n_moved = 0;
    moved[0] = '\0';
    while (cairn_records_next(records, &record)) {
        printf(" %s %d %lld %.*s", cairn_records_topic(records), cairn_records_partition(records),
               (long long)record.offset, (int)record.value_size, (const char *)record.value);
    }
    putchar('\n');
}

/* ---- offsets ---- */

static void run_commit(void)
{
    static struct cairn_topic_partition offsets[WORDS_MAX / 3];
    struct cairn_error error = {0};
    size_t n = 0;

    for (size_t i = 1; i + 2 < n_words; i += 3) {
        offsets[n++] = (struct cairn_topic_partition){words[i], atoi(words[i + 1]), atoll(words[i + 2])};
    }
    answer(cairn_consumer_commit(consumer, offsets, n, TIMEOUT_MS, &error), &error);
}

static int committed_offset(const char *topic, int32_t partition, int64_t *offset, struct cairn_error *error)
{
    return cairn_consumer_committed(consumer, topic, partition, TIMEOUT_MS, offset, error);
}

static int end_offset(const char *topic, int32_t partition, int64_t *offset, struct cairn_error *error)
{
    struct cairn_offsets offsets = {0};
    int rv = cairn_admin_offsets(client, topic, partition, TIMEOUT_MS, &offsets, error);

    *offset = offsets.high_watermark;
    return rv;
}

static void answer_offsets(int (*ask)(const char *, int32_t, int64_t *, struct cairn_error *))
{
    static int64_t offsets[WORDS_MAX / 2];
    struct cairn_error error;
    size_t n = 0;

    for (size_t i = 1; i + 1 < n_words; i += 2) {
        int rv = ask(words[i], atoi(words[i + 1]), &offsets[n++], &error);
        if (rv != 0) {
            answer_error(rv, error.text);
            return;
        }
    }
    printf("offsets");
    for (size_t i = 0; i < n; i++) {
        printf(" %lld", (long long)offsets[i]);
    }
    putchar('\n');
}

static void run_committed(void)
{
    answer_offsets(committed_offset);
}

static void run_ends(void)
{
    answer_offsets(end_offset);
}

/* ---- transactions ---- */

static void run_transactional(void)
{
    struct cairn_error error = {0};

    cairn_producer_close(producer, 0);
    answer(open_producer(words[1], DELIVERY_TIMEOUT_MS, &error), &error);
}

static void run_begin(void)
{
    struct cairn_error error = {0};

    answer(cairn_producer_begin(producer, TRANSACTION_MS, &error), &error);
}

static void run_hurry(void)
{
    static struct result ignored;

    send_one(&words[2], &ignored);
    cairn_producer_flush(producer, (uint32_t)atoi(words[1]), NULL);
    puts("ok");
}

/* libcairn knows by itself what was polled, and must arrive at the offsets that the line names. */
static void run_offsets(void)
{
    struct cairn_error error = {0};

    answer(cairn_producer_send_offsets(producer, consumer, TRANSACTION_MS, &error), &error);
}

static void run_end(void)
{
    struct cairn_error error = {0};

    answer((strcmp(words[1], "commit") == 0 ? cairn_producer_commit : cairn_producer_abort)(producer, TRANSACTION_MS,
                                                                                            &error),
           &error);
}

static void run_seek(void)
{
    struct cairn_error error = {0};
    int rv = 0;

    for (size_t i = 1; rv == 0 && i + 2 < n_words; i += 3) {
        rv = cairn_consumer_seek(consumer, words[i], atoi(words[i + 1]), atoll(words[i + 2]), &error);
    }
    answer(rv, &error);
}

/* ---- the program ---- */

static const struct {
    const char *name;
    void (*run)(void);
} commands[] = {{"send", run_send}, {"assign", run_assign}, {"subscribe", run_subscribe},
                {"poll", run_poll}, {"commit", run_commit}, {"committed", run_committed},
                {"ends", run_ends}, {"begin", run_begin},   {"transactional", run_transactional},
                {"end", run_end},   {"hurry", run_hurry},   {"offsets", run_offsets},
                {"seek", run_seek}, {"patient", run_patient}};

static void obey(char *line)
{
    n_words = 0;
    for (char *word = strtok(line, " \n"); word != NULL && n_words < WORDS_MAX - 1; word = strtok(NULL, " \n")) {
        words[n_words++] = word;
    }
    for (size_t i = 0; n_words > 0 && i < sizeof commands / sizeof *commands; i++) {
        if (strcmp(commands[i].name, words[0]) == 0) {
            commands[i].run();
            fflush(stdout);
            return;
        }
    }
    fprintf(stderr, "client: there is no command %s\n", n_words > 0 ? words[0] : "\"\"");
    exit(2);
}

static int open_all(const char *bootstrap, const char *group, struct cairn_error *error)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_options *login = cairn_options_new();

    if (getenv("CAIRN_JEPSEN_TLS_CA_FILE") != NULL) {
        cairn_options_set(login, "tls_ca_file", getenv("CAIRN_JEPSEN_TLS_CA_FILE"));
        cairn_options_set(login, "tls_cert_file", getenv("CAIRN_JEPSEN_TLS_CERT_FILE"));
        cairn_options_set(login, "tls_key_file", getenv("CAIRN_JEPSEN_TLS_KEY_FILE"));
    }
    if (getenv("CAIRN_JEPSEN_USER") != NULL) {
        cairn_options_set(login, "user", getenv("CAIRN_JEPSEN_USER"));
        cairn_options_set(login, "password", getenv("CAIRN_JEPSEN_PASSWORD"));
    }
    int rv = cairn_client_open(bootstrap, login, &client, error);
    cairn_options_free(login);
    if (rv == 0) {
        rv = open_producer(NULL, DELIVERY_TIMEOUT_MS, error);
    }
    if (getenv("CAIRN_JEPSEN_DELETES") != NULL) {
        cairn_options_set(options, "on_out_of_range", "earliest");
    }
    if (group != NULL) {
        cairn_options_set(options, "group_id", group);
        cairn_options_set(options, "session_timeout_ms", "6000");
        cairn_options_set(options, "heartbeat_interval_ms", "500");
        cairn_options_set(options, "auto_commit", "false");
    }
    if (rv == 0) {
        rv = cairn_consumer_open(client, options, &consumer, error);
    }
    cairn_options_free(options);
    return rv;
}

int main(int argc, char **argv)
{
    struct cairn_error error;
    char *line = NULL;
    size_t size = 0;

    if (argc < 2) {
        fprintf(stderr, "usage: client BOOTSTRAP [GROUP]\n");
        return 2;
    }
    if (open_all(argv[1], argc > 2 ? argv[2] : NULL, &error) != 0) {
        fprintf(stderr, "client: %s\n", error.text);
        return 1;
    }
    cairn_consumer_on_rebalance(consumer, on_rebalance, NULL);
    while (getline(&line, &size, stdin) > 0) {
        obey(line);
    }
    return 0; /* without close: to the cluster, the client has crashed */
}
