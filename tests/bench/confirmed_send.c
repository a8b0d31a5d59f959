/* Threads share a producer, and each waits for the result of its record before it sends the next. For
 * confirmed_send.py. With librdkafka, the delivery callback wakes the thread, and one more thread polls.
 *
 *   confirmed_send libcairn|librdkafka BOOTSTRAP TOPIC THREADS SECONDS LINGER_MS
 *
 * It prints the records per second. */
#include <cairn/cairn.h>
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WAIT_MS 120000
#define THREADS_MAX 1024
#define WARM_UP_S 1

static const char *topic;
static char value[200];
static struct cairn_producer *producer;
static rd_kafka_t *kafka;
static rd_kafka_topic_t *kafka_topic;
static atomic_long next_key;
static atomic_long confirmed;
static atomic_bool stopping;
static atomic_bool stopped;

static void require(bool condition, const char *text)
{
    if (!condition) {
        (void)fprintf(stderr, "confirmed_send: %s\n", text);
        exit(1);
    }
}

static void *send_cairn(void *arg)
{
    struct cairn_error error;

    while (!stopping) {
        long key = next_key++;
        const struct cairn_message message = {.topic = topic,
                                              .partition = CAIRN_PARTITION_ANY,
                                              .key = &key,
                                              .key_size = sizeof key,
                                              .value = value,
                                              .value_size = sizeof value};

        require(cairn_producer_send_confirmed(producer, &message, WAIT_MS, NULL, NULL, &error) == 0, error.text);
        confirmed++;
    }
    return NULL;
}

static void on_delivery(rd_kafka_t *handle, const rd_kafka_message_t *message, void *arg)
{
    require(message->err == RD_KAFKA_RESP_ERR_NO_ERROR, "librdkafka has not written a record");
    (void)sem_post(message->_private);
}

static void *send_rdkafka(void *arg)
{
    sem_t delivered;

    (void)sem_init(&delivered, 0, 0);
    while (!stopping) {
        long key = next_key++;

        require(rd_kafka_produce(kafka_topic, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, value, sizeof value, &key,
                                 sizeof key, &delivered) == 0,
                "librdkafka has refused a record");
        require(sem_wait(&delivered) == 0, "interrupted");
        confirmed++;
    }
    (void)sem_destroy(&delivered);
    return NULL;
}

static void *poll_rdkafka(void *arg)
{
    while (!stopped) {
        rd_kafka_poll(kafka, 100);
    }
    return NULL;
}

static void measure(void *(*send)(void *), long count, unsigned seconds)
{
    static pthread_t threads[THREADS_MAX];

    for (long i = 0; i < count; i++) {
        require(pthread_create(&threads[i], NULL, send, NULL) == 0, "cannot start a thread");
    }
    while (confirmed < count) {
        (void)usleep(10000);
    }
    (void)sleep(WARM_UP_S);
    long before = confirmed;
    (void)sleep(seconds);
    printf("%ld\n", (confirmed - before) / seconds);
    stopping = true;
    for (long i = 0; i < count; i++) {
        (void)pthread_join(threads[i], NULL);
    }
}

static void run_rdkafka(const char *bootstrap, const char *linger_ms, long count, unsigned seconds)
{
    const char *const settings[][2] = {{"bootstrap.servers", bootstrap},
                                       {"enable.idempotence", "true"},
                                       {"socket.nagle.disable", "true"}, /* as in libcairn */
                                       {"linger.ms", linger_ms}};
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    char text[256];
    pthread_t poller;

    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        require(rd_kafka_conf_set(conf, settings[i][0], settings[i][1], text, sizeof text) == RD_KAFKA_CONF_OK, text);
    }
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    kafka = rd_kafka_new(RD_KAFKA_PRODUCER, conf, text, sizeof text);
    require(kafka != NULL, text);
    kafka_topic = rd_kafka_topic_new(kafka, topic, NULL);
    require(pthread_create(&poller, NULL, poll_rdkafka, NULL) == 0, "cannot start a thread");
    measure(send_rdkafka, count, seconds);
    stopped = true;
    (void)pthread_join(poller, NULL);
    rd_kafka_topic_destroy(kafka_topic);
    rd_kafka_destroy(kafka);
}

static void run_cairn(const char *bootstrap, const char *linger_ms, long count, unsigned seconds)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_client *client;
    struct cairn_error error;

    cairn_options_set(options, "linger_ms", linger_ms);
    require(cairn_client_open(bootstrap, NULL, &client, &error) == 0, error.text);
    require(cairn_producer_open(client, options, &producer, &error) == 0, error.text);
    cairn_options_free(options);
    measure(send_cairn, count, seconds);
    require(cairn_producer_close(producer, WAIT_MS) == 0 && cairn_client_close(client) == 0, "cannot close");
}

int main(int argc, char **argv)
{
    require(argc == 7, "confirmed_send.py runs this program");
    topic = argv[3];
    long count = strtol(argv[4], NULL, 10);
    unsigned seconds = (unsigned)strtoul(argv[5], NULL, 10);
    require(count > 0 && count <= THREADS_MAX && seconds > 0, "1 to 1024 threads, for at least one second");
    (strcmp(argv[1], "librdkafka") == 0 ? run_rdkafka : run_cairn)(argv[2], argv[6], count, seconds);
    return 0;
}
