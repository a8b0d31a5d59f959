/* What transactions cost, with libcairn. transactions.py starts a cluster and runs it.
 *
 *     txn_bench BOOTSTRAP TOPIC ROUNDS          the topic has three partitions
 *
 * Each round measures all ways one after the other, so that a busy machine slows them alike. */
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include <cairn/cairn.h>

#define TIMEOUT_MS 30000
#define PARTITIONS 3
#define ROUNDS_MAX 100
#define REPEATS_MAX 200
#define CROWD 4 /* producers side by side */

/* @repeats times in each round: send @records, then commit them or wait for their acknowledgements. */
struct way {
    bool transaction;
    int records;
    size_t record_bytes;
    int repeats;
    size_t n;
    double us[ROUNDS_MAX * REPEATS_MAX];
};

enum { SINGLE, SMALL, FLUSHED, STREAM, LARGE, WAYS };

static _Thread_local struct cairn_error error;

static void check(int rv)
{
    if (rv != 0) {
        fprintf(stderr, "txn_bench: %s\n", error.text);
        exit(1);
    }
}

static double now_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static void measure(struct way *w, struct cairn_producer *p, const char *topic)
{
    static const char value[1024];
    struct cairn_message m = {.topic = topic, .value = value, .value_size = w->record_bytes};
    double begin = now_us();

    if (w->transaction) {
        check(cairn_producer_begin(p, TIMEOUT_MS, &error));
    }
    for (int i = 0; i < w->records; i++) {
        m.partition = i % PARTITIONS;
        check(cairn_producer_send(p, &m, &error));
    }
    check((w->transaction ? cairn_producer_commit : cairn_producer_flush)(p, TIMEOUT_MS, &error));
    w->us[w->n++] = now_us() - begin;
}

struct member {
    pthread_t thread;
    struct cairn_producer *producers[2]; /* without and with transactions */
    const char *topic;
    struct way way;
};

static void *member_run(void *data)
{
    struct member *m = data;

    for (int i = 0; i < m->way.repeats; i++) {
        measure(&m->way, m->producers[m->way.transaction], m->topic);
    }
    return NULL;
}

/* How long it takes until all members have gone the way. */
static double crowd_us(struct member *crowd, const struct way *w)
{
    double begin = now_us();

    for (struct member *m = crowd; m < crowd + CROWD; m++) {
        m->way = *w;
        m->way.n = 0;
        check(pthread_create(&m->thread, NULL, member_run, m));
    }
    for (struct member *m = crowd; m < crowd + CROWD; m++) {
        pthread_join(m->thread, NULL);
    }
    return now_us() - begin;
}

static int compare(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

static double median_us(struct way *w)
{
    qsort(w->us, w->n, sizeof w->us[0], compare);
    return w->us[w->n / 2];
}

static double megabytes_per_s(const struct way *w)
{
    double sum = 0;
    for (size_t i = 0; i < w->n; i++) {
        sum += w->us[i];
    }
    return (double)(w->n * w->record_bytes) * w->records / sum;
}

static void report(struct way *w)
{
    double large = megabytes_per_s(&w[LARGE]);

    printf("one record, p50                             %6.0f us\n", median_us(&w[SINGLE]));
    printf("a transaction in 3 partitions, p50          %6.0f us    %.1f times\n", median_us(&w[SMALL]),
           median_us(&w[SMALL]) / median_us(&w[SINGLE]));
    printf("transactions of 1,000 records of 1 KiB      %6.0f MB/s\n", large);
    printf("no transactions, a flush each 1,000 records %6.0f MB/s  transactions have %.0f %%\n",
           megabytes_per_s(&w[FLUSHED]), 100 * large / megabytes_per_s(&w[FLUSHED]));
    printf("no transactions, no waiting                 %6.0f MB/s  transactions have %.0f %%\n",
           megabytes_per_s(&w[STREAM]), 100 * large / megabytes_per_s(&w[STREAM]));
}

int main(int argc, char **argv)
{
    static struct way ways[WAYS] = {
        [SINGLE] = {.records = 1, .record_bytes = 100, .repeats = REPEATS_MAX},
        [SMALL] = {.transaction = true, .records = PARTITIONS, .record_bytes = 100, .repeats = REPEATS_MAX},
        [FLUSHED] = {.records = 1000, .record_bytes = 1024, .repeats = 20},
        [STREAM] = {.records = 20000, .record_bytes = 1024, .repeats = 1},
        [LARGE] = {.transaction = true, .records = 1000, .record_bytes = 1024, .repeats = 20},
    };
    int rounds = argc == 4 ? atoi(argv[3]) : 0;
    static struct member crowd[CROWD];
    double without_us = 0;
    double with_us = 0;
    struct cairn_options *options;
    struct cairn_client *client;

    if (rounds < 1 || rounds > ROUNDS_MAX) {
        fprintf(stderr, "usage: txn_bench BOOTSTRAP TOPIC ROUNDS (1 to %d)\n", ROUNDS_MAX);
        return 2;
    }
    options = cairn_options_new();
    check(cairn_client_open(argv[1], NULL, &client, &error));
    for (int i = 0; i < CROWD; i++) {
        char id[16];
        snprintf(id, sizeof id, "bench-%d", i);
        cairn_options_set(options, "transactional_id", id);
        check(cairn_producer_open(client, NULL, &crowd[i].producers[0], &error));
        check(cairn_producer_open(client, options, &crowd[i].producers[1], &error));
        crowd[i].topic = argv[2];
    }
    for (int round = 0; round < rounds; round++) {
        for (struct way *w = ways; w < ways + WAYS; w++) {
            for (int i = 0; i < w->repeats; i++) {
                measure(w, crowd[0].producers[w->transaction], argv[2]);
            }
        }
        without_us += crowd_us(crowd, &ways[STREAM]);
        with_us += crowd_us(crowd, &ways[LARGE]);
    }
    report(ways);
    printf("the same with %d producers side by side                   transactions have %.0f %%\n", CROWD,
           100 * without_us / with_us);
    for (int i = 0; i < 2 * CROWD; i++) {
        cairn_producer_close(crowd[i / 2].producers[i % 2], TIMEOUT_MS);
    }
    cairn_client_close(client);
    cairn_options_free(options);
    return 0;
}
