/* A Kafka client that costs less than any broker: one thread, and a request that is built once. small_requests.py runs
 * it.
 *
 *     small_load PORT TOPIC CONNECTIONS IN_FLIGHT SECONDS
 *
 * Each connection is an idempotent producer with IN_FLIGHT requests under way, each with one record and acks=all. They
 * go to the leader of partition 0 on 127.0.0.1, and to all of its partitions in turn. TOPIC "-": the server is
 * small_floor. It prints the leader's port when the measurement begins, and a line of JSON when it ends. */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#include "proto/base/histogram.h"
#include "proto/kafka/messages/init_producer_id.h"
#include "proto/kafka/messages/metadata.h"
#include "proto/kafka/messages/produce.h"
#include "proto/record/record_builder.h"

#define RECORD_BYTES 300
#define FRAME_MAX_BYTES 1024
#define PARTITIONS_MAX 256
#define IN_FLIGHT_MAX 1024
#define METADATA_VERSION 4
#define PRODUCER_ID_VERSION 1
#define PRODUCE_VERSION 7
#define ATTEMPTS 600                    /* while the broker is not ready, 100 ms apart */
#define WARM_UP_NS UINT64_C(1500000000) /* by then, busy connections have moved to Cairn's I/O threads */

struct producer {
    int fd;
    int64_t id;
    int16_t epoch;
    uint64_t sent;
    uint64_t answered;
    unsigned first_partition;
    size_t in_size;
    uint8_t in[4096];
    uint64_t sent_ns[IN_FLIGHT_MAX];
};

static struct {
    const char *topic;
    int port;
    int32_t partitions[PARTITIONS_MAX];
    unsigned n_partitions;
    uint8_t request[FRAME_MAX_BYTES]; /* ends with the partition, the size of the batch, and the batch */
    size_t request_size;
    size_t batch_size;
    struct histogram latency_us;
    struct arena arena;
} load;

static void require(bool condition, const char *what)
{
    if (!condition) {
        (void)fprintf(stderr, "small_load: %s\n", what);
        exit(1);
    }
}

static uint64_t clock_ns(clockid_t clock)
{
    struct timespec t;

    clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static int connect_to(int port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    const int on = 1;

    for (int attempt = 0;; attempt++) {
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        require(fd >= 0, "cannot open a socket: raise ulimit -n");
        if (connect(fd, (struct sockaddr *)&address, sizeof address) == 0) {
            (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
            return fd;
        }
        require(attempt < ATTEMPTS, "cannot connect to the broker");
        close(fd);
        usleep(100000);
    }
}

static size_t encode(uint8_t frame[FRAME_MAX_BYTES], int16_t key, int16_t version, const struct kafka_message *message,
                     const void *request)
{
    struct writer w;

    writer_init(&w, frame, FRAME_MAX_BYTES);
    writer_i32_be(&w, (int32_t)(10 + kafka_size(message, version, request)));
    writer_i16_be(&w, key);
    writer_i16_be(&w, version);
    writer_i32_be(&w, 0); /* correlation id */
    writer_i16_be(&w, 0); /* client id */
    require(kafka_encode(message, &w, version, request) == 0, "cannot encode a request");
    return w.position;
}

/* The response is valid until the next call. */
static struct cursor call(int fd, const uint8_t *frame, size_t size)
{
    static uint8_t response[1 << 16];
    uint32_t length;
    struct cursor c;

    require(send(fd, frame, size, MSG_NOSIGNAL) == (ssize_t)size && recv(fd, &length, 4, MSG_WAITALL) == 4,
            "the broker has closed the connection");
    length = ntohl(length);
    require(length <= sizeof response && recv(fd, response, length, MSG_WAITALL) == length, "cannot read a response");
    cursor_init(&c, response, length);
    (void)cursor_i32_be(&c);
    arena_reset(&load.arena);
    return c;
}

/* False: a partition has no leader yet. */
static bool find_leader(int fd)
{
    struct kafka_metadata_request_topic topic = {.name = kafka_string(load.topic)};
    struct kafka_metadata_request request = {.topics = &topic, .topics_count = 1, .allow_auto_topic_creation = true};
    struct kafka_metadata_response response;
    uint8_t frame[FRAME_MAX_BYTES];
    size_t size = encode(frame, KAFKA_API_METADATA, METADATA_VERSION, &kafka_message_metadata_request, &request);
    struct cursor c = call(fd, frame, size);
    int32_t leader = -1;

    require(kafka_metadata_response_decode(&c, METADATA_VERSION, &load.arena, &response) == 0 &&
                response.topics_count == 1 && response.topics->partitions_count <= PARTITIONS_MAX,
            "unexpected metadata");
    const struct kafka_metadata_response_partition *partitions = response.topics->partitions;
    for (int32_t i = 0; i < response.topics->partitions_count; i++) {
        if (partitions[i].leader_id < 0) {
            return false;
        }
        leader = partitions[i].partition_index == 0 ? partitions[i].leader_id : leader;
    }
    for (int32_t i = 0; i < response.topics->partitions_count; i++) {
        if (partitions[i].leader_id == leader) {
            load.partitions[load.n_partitions++] = partitions[i].partition_index;
        }
    }
    for (int32_t i = 0; i < response.brokers_count; i++) {
        load.port = response.brokers[i].node_id == leader ? response.brokers[i].port : load.port;
    }
    return leader >= 0;
}

static bool get_producer_id(struct producer *p)
{
    struct kafka_init_producer_id_request request;
    struct kafka_init_producer_id_response response;
    uint8_t frame[FRAME_MAX_BYTES];

    kafka_init_producer_id_request_init(&request);
    request.transactional_id = kafka_string(NULL);
    size_t size = encode(frame, KAFKA_API_INIT_PRODUCER_ID, PRODUCER_ID_VERSION,
                         &kafka_message_init_producer_id_request, &request);
    struct cursor c = call(p->fd, frame, size);
    require(kafka_init_producer_id_response_decode(&c, PRODUCER_ID_VERSION, &load.arena, &response) == 0,
            "unexpected response to InitProducerId");
    p->id = response.producer_id;
    p->epoch = response.producer_epoch;
    return response.error_code == 0;
}

static void build_request(void)
{
    static const uint8_t value[RECORD_BYTES];
    uint8_t memory[FRAME_MAX_BYTES];
    struct record_builder builder;
    uint8_t *batch = NULL;

    record_builder_init(&builder, memory, sizeof memory);
    require(record_builder_append(&builder, NULL, -1, value, RECORD_BYTES, NULL, 0, time(NULL) * 1000) == 0 &&
                record_builder_finish(&builder, &RECORD_BATCH_PLAIN, NULL, &batch, &load.batch_size) == 0,
            "cannot build a batch");
    struct kafka_produce_request_partition partition = {.records = {batch, (int32_t)load.batch_size}};
    struct kafka_produce_request_topic topic = {
        .name = kafka_string(load.topic), .partition_data = &partition, .partition_data_count = 1};
    struct kafka_produce_request request = {.transactional_id = kafka_string(NULL),
                                            .acks = -1,
                                            .timeout_ms = 60000,
                                            .topic_data = &topic,
                                            .topic_data_count = 1};
    load.request_size =
        encode(load.request, KAFKA_API_PRODUCE, PRODUCE_VERSION, &kafka_message_produce_request, &request);
}

static void send_requests(struct producer *p, uint64_t in_flight, uint64_t now_ns)
{
    static uint8_t out[IN_FLIGHT_MAX * FRAME_MAX_BYTES];
    size_t size = 0;

    for (; p->sent - p->answered < in_flight; p->sent++) {
        struct writer w;
        memcpy(out + size, load.request, load.request_size);
        size += load.request_size;
        uint8_t *batch = out + size - load.batch_size;
        writer_init(&w, batch - 8, 4);
        writer_i32_be(&w, load.partitions[(p->first_partition + p->sent) % load.n_partitions]);
        record_batch_set_producer(batch, load.batch_size, p->id, p->epoch, (int32_t)(p->sent / load.n_partitions));
        p->sent_ns[p->sent % IN_FLIGHT_MAX] = now_ns;
    }
    require(size == 0 || send(p->fd, out, size, MSG_NOSIGNAL) == (ssize_t)size, "cannot send");
}

static void read_responses(struct producer *p, uint64_t now_ns)
{
    size_t error_at = 18 + strlen(load.topic); /* after the correlation id, the topic and the partition */
    ssize_t n = recv(p->fd, p->in + p->in_size, sizeof p->in - p->in_size, 0);
    struct cursor c;

    require(n > 0, "the broker has closed the connection");
    p->in_size += (size_t)n;
    cursor_init(&c, p->in, p->in_size);
    size_t left = p->in_size;
    for (;;) {
        size_t size = cursor_u32_be(&c);
        const uint8_t *response = cursor_bytes(&c, size);
        if (cursor_failed(&c)) {
            break;
        }
        require(size >= error_at + 2, "a response is too short");
        if (response[error_at] != 0 || response[error_at + 1] != 0) {
            (void)fprintf(stderr, "small_load: Produce failed with error %d\n", (int8_t)response[error_at + 1]);
            exit(1);
        }
        histogram_add(&load.latency_us, (now_ns - p->sent_ns[p->answered++ % IN_FLIGHT_MAX]) / 1000);
        left = cursor_left(&c);
    }
    memmove(p->in, p->in + p->in_size - left, left);
    p->in_size = left;
}

static void run_for(int poller, uint64_t in_flight, uint64_t duration_ns)
{
    uint64_t end_ns = clock_ns(CLOCK_MONOTONIC) + duration_ns;

    histogram_init(&load.latency_us);
    for (uint64_t now_ns = 0; now_ns < end_ns;) {
        struct epoll_event events[256];
        int n = epoll_wait(poller, events, 256, 100);
        now_ns = clock_ns(CLOCK_MONOTONIC);
        for (int i = 0; i < n; i++) {
            read_responses(events[i].data.ptr, now_ns);
            send_requests(events[i].data.ptr, in_flight, now_ns);
        }
    }
}

static void open_producer(struct producer *p, int poller, bool is_floor)
{
    p->fd = connect_to(load.port);
    for (int attempt = 0; !is_floor && !get_producer_id(p); attempt++) {
        require(attempt < ATTEMPTS, "the broker gives no producer id");
        usleep(100000);
    }
    require(epoll_ctl(poller, EPOLL_CTL_ADD, p->fd, &(struct epoll_event){EPOLLIN, {.ptr = p}}) == 0, "epoll_ctl");
}

int main(int argc, char **argv)
{
    require(argc == 6, "usage: small_load PORT TOPIC CONNECTIONS IN_FLIGHT SECONDS");
    unsigned connections = (unsigned)strtoul(argv[3], NULL, 10);
    uint64_t in_flight = strtoul(argv[4], NULL, 10);
    double seconds = strtod(argv[5], NULL);
    bool is_floor = strcmp(argv[2], "-") == 0;
    require(connections > 0 && in_flight > 0 && in_flight <= IN_FLIGHT_MAX && seconds > 0, "a number is out of range");
    struct producer *producers = calloc(connections, sizeof *producers);
    int poller = epoll_create1(0);

    require(producers != NULL && poller >= 0, "out of memory");
    load.port = (int)strtol(argv[1], NULL, 10);
    load.topic = argv[2];
    load.n_partitions = is_floor;
    arena_init(&load.arena, KAFKA_ARENA_SIZE_MAX);
    int bootstrap = connect_to(load.port);
    for (int attempt = 0; !is_floor && !find_leader(bootstrap); attempt++) {
        require(attempt < ATTEMPTS, "the topic has no leaders");
        usleep(100000);
    }
    build_request();
    for (unsigned i = 0; i < connections; i++) {
        producers[i].first_partition = i;
        open_producer(&producers[i], poller, is_floor);
    }
    for (unsigned i = 0; i < connections; i++) {
        send_requests(&producers[i], in_flight, clock_ns(CLOCK_MONOTONIC));
    }
    run_for(poller, in_flight, WARM_UP_NS);
    printf("%d\n", load.port);
    (void)fflush(stdout);
    uint64_t cpu_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    run_for(poller, in_flight, (uint64_t)(seconds * 1e9));
    require(load.latency_us.count > 0, "no request was answered");
    printf("{\"requests\": %llu, \"p50_us\": %llu, \"p99_us\": %llu, \"cpu_ns\": %llu}\n",
           (unsigned long long)load.latency_us.count, (unsigned long long)histogram_percentile(&load.latency_us, 50),
           (unsigned long long)histogram_percentile(&load.latency_us, 99),
           (unsigned long long)(clock_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu_ns));
    (void)fflush(stdout);
    (void)getchar(); /* the caller reads the broker's CPU time first, because closing the connections adds to it */
    free(producers);
    return 0;
}
