/* The same work through libcairn or librdkafka, for client_cpu.py. Both libraries have their default options, except
 * that librdkafka is made idempotent. Only libcairn checks the CRCs of what it consumes.
 *
 *   client_cpu libcairn|librdkafka produce|consume BOOTSTRAP TOPIC RECORDS VALUE_BYTES PAUSE_US
 *
 * A consumer pauses after every 100 records. It prints the seconds from its first record to its last. */
#include <cairn/cairn.h>
#include <librdkafka/rdkafka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define WAIT_MS 120000
#define BATCH 1000

static const char *bootstrap;
static const char *topic;
static long wanted;
static long finished;
static size_t value_bytes;
static unsigned pause_us;
static char value[1 << 16];
static char group[32];
static struct cairn_error error;

static void require(bool condition, const char *what)
{
    if (!condition) {
        (void)fprintf(stderr, "client_cpu: %s: %s\n", what, error.text);
        exit(1);
    }
}

static double now_s(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void consumed(size_t size)
{
    static double first_s;

    require(size == value_bytes, "a record has another size");
    finished++;
    if (finished == 1) {
        first_s = now_s();
    }
    if (finished == wanted) {
        printf("%f\n", now_s() - first_s);
    }
    if (pause_us > 0 && finished % 100 == 0) {
        usleep(pause_us);
    }
}

static void produce_cairn(struct cairn_client *client)
{
    struct cairn_producer *producer;
    long key;
    const struct cairn_message message = {.topic = topic,
                                          .partition = CAIRN_PARTITION_ANY,
                                          .key = &key,
                                          .key_size = sizeof key,
                                          .value = value,
                                          .value_size = value_bytes};

    require(cairn_producer_open(client, NULL, &producer, &error) == 0, "open");
    for (key = 0; key < wanted; key++) {
        require(cairn_producer_send(producer, &message, &error) == 0, "send");
    }
    require(cairn_producer_flush(producer, WAIT_MS, &error) == 0, "flush");
    cairn_producer_close(producer, 0);
}

static void consume_cairn(struct cairn_client *client)
{
    struct cairn_options *options = cairn_options_new();
    struct cairn_consumer *consumer;
    struct cairn_records *records;
    struct cairn_record record;

    cairn_options_set(options, "group_id", group);
    require(cairn_consumer_open(client, options, &consumer, &error) == 0, "open");
    require(cairn_consumer_subscribe(consumer, &topic, 1, &error) == 0, "subscribe");
    while (finished < wanted) {
        require(cairn_consumer_poll(consumer, WAIT_MS, &records, &error) == 0 && records != NULL, "poll");
        while (finished < wanted && cairn_records_next(records, &record)) {
            consumed(record.value_size);
        }
    }
    cairn_consumer_close(consumer);
    cairn_options_free(options);
}

static void set(rd_kafka_conf_t *conf, const char *name, const char *setting)
{
    require(rd_kafka_conf_set(conf, name, setting, error.text, sizeof error.text) == RD_KAFKA_CONF_OK, name);
}

static void on_delivery(rd_kafka_t *kafka, const rd_kafka_message_t *message, void *arg)
{
    finished += message->err == RD_KAFKA_RESP_ERR_NO_ERROR;
}

static void produce_rdkafka(rd_kafka_conf_t *conf)
{
    set(conf, "enable.idempotence", "true");
    rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    rd_kafka_t *kafka = rd_kafka_new(RD_KAFKA_PRODUCER, conf, error.text, sizeof error.text);
    require(kafka != NULL, "open");
    rd_kafka_topic_t *handle = rd_kafka_topic_new(kafka, topic, NULL);
    for (long key = 0; key < wanted; key++) {
        while (rd_kafka_produce(handle, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, value, value_bytes, &key,
                                sizeof key, NULL) != 0) {
            require(rd_kafka_last_error() == RD_KAFKA_RESP_ERR__QUEUE_FULL, "send");
            rd_kafka_poll(kafka, 100);
        }
        if (key % BATCH == 0) {
            rd_kafka_poll(kafka, 0);
        }
    }
    require(rd_kafka_flush(kafka, WAIT_MS) == RD_KAFKA_RESP_ERR_NO_ERROR && finished == wanted, "flush");
    rd_kafka_topic_destroy(handle);
    rd_kafka_destroy(kafka);
}

static void consume_rdkafka(rd_kafka_conf_t *conf)
{
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_message_t *messages[BATCH];

    set(conf, "group.id", group);
    set(conf, "auto.offset.reset", "earliest");
    rd_kafka_t *kafka = rd_kafka_new(RD_KAFKA_CONSUMER, conf, error.text, sizeof error.text);
    require(kafka != NULL, "open");
    rd_kafka_topic_partition_list_add(topics, topic, RD_KAFKA_PARTITION_UA);
    require(rd_kafka_subscribe(kafka, topics) == RD_KAFKA_RESP_ERR_NO_ERROR, "subscribe");
    rd_kafka_queue_t *queue = rd_kafka_queue_get_consumer(kafka);
    while (finished < wanted) {
        ssize_t count = rd_kafka_consume_batch_queue(queue, WAIT_MS, messages, BATCH);
        require(count > 0, "poll");
        for (ssize_t i = 0; i < count; i++) {
            consumed(messages[i]->len);
            rd_kafka_message_destroy(messages[i]);
        }
    }
    rd_kafka_queue_destroy(queue);
    rd_kafka_topic_partition_list_destroy(topics);
    rd_kafka_consumer_close(kafka);
    rd_kafka_destroy(kafka);
}

int main(int argc, char **argv)
{
    require(argc == 8, "client_cpu.py runs this program");
    bool produces = strcmp(argv[2], "produce") == 0;
    bootstrap = argv[3];
    topic = argv[4];
    wanted = strtol(argv[5], NULL, 10);
    value_bytes = strtoul(argv[6], NULL, 10);
    pause_us = (unsigned)strtoul(argv[7], NULL, 10);
    require(value_bytes <= sizeof value, "the value is too large");
    (void)snprintf(group, sizeof group, "bench-%.3f", now_s());
    if (strcmp(argv[1], "librdkafka") == 0) {
        rd_kafka_conf_t *conf = rd_kafka_conf_new();
        set(conf, "bootstrap.servers", bootstrap);
        (produces ? produce_rdkafka : consume_rdkafka)(conf);
        return 0;
    }
    struct cairn_client *client;
    require(cairn_client_open(bootstrap, NULL, &client, &error) == 0, "open");
    (produces ? produce_cairn : consume_cairn)(client);
    return cairn_client_close(client);
}
