/* A Kafka client that costs less than any broker: one thread, and a request that is built once. small_load.py runs it.
 *
 *     small_load PORT TOPIC CONNECTIONS IN_FLIGHT SECONDS [CONSUMERS [UNUSED_PARTITION...]]
 *
 * Each connection is an idempotent producer with IN_FLIGHT requests under way, each with one record and acks=all. The
 * connections are spread over the leaders on 127.0.0.1, and each sends to all partitions of its leader in turn. At each
 * leader, CONSUMERS connections with fetch sessions divide these partitions and read the new records. TOPIC "-": the
 * server is small_floor. It prints an empty line when the measurement begins, and a line of JSON when it ends. */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

#include "proto/base/histogram.h"
#include "proto/kafka/messages/fetch.h"
#include "proto/kafka/messages/init_producer_id.h"
#include "proto/kafka/messages/list_offsets.h"
#include "proto/kafka/messages/metadata.h"
#include "proto/kafka/messages/produce.h"
#include "proto/record/record_builder.h"

#define RECORD_BYTES 300
#define FRAME_MAX_BYTES 8192
#define FETCH_MAX_BYTES (50 << 20)
#define LEADERS_MAX 16
#define PARTITIONS_MAX 256
#define IN_FLIGHT_MAX 1024
#define METADATA_VERSION 4
#define PRODUCER_ID_VERSION 1
#define LIST_OFFSETS_VERSION 1
#define PRODUCE_VERSION 7
#define FETCH_VERSION 11
#define ATTEMPTS 600                    /* while the broker is not ready, 100 ms apart */
#define WARM_UP_NS UINT64_C(2500000000) /* by then, busy connections have moved to Cairn's I/O threads */

struct leader {
    int port;
    int32_t partitions[PARTITIONS_MAX];
    unsigned n_partitions;
};

struct consumer {
    int fd;
    int32_t session_id;
    int32_t session_epoch;
};

struct producer {
    int fd;
    const struct leader *leader;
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
    bool is_unused[PARTITIONS_MAX];
    struct leader leaders[LEADERS_MAX];
    unsigned n_leaders;
    struct producer *producers;
    unsigned n_producers;
    struct consumer consumers[PARTITIONS_MAX];
    unsigned n_consumers;
    uint64_t consumed_bytes;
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

static void send_frame(int fd, const uint8_t *frame, size_t size)
{
    require(send(fd, frame, size, MSG_NOSIGNAL) == (ssize_t)size, "cannot send");
}

/* The response is valid until the next call. */
static struct cursor receive(int fd)
{
    static uint8_t response[FETCH_MAX_BYTES + (1 << 16)];
    uint32_t length;
    struct cursor c;

    require(recv(fd, &length, 4, MSG_WAITALL) == 4, "the broker has closed the connection");
    length = ntohl(length);
    require(length <= sizeof response && recv(fd, response, length, MSG_WAITALL) == length, "cannot read a response");
    cursor_init(&c, response, length);
    (void)cursor_i32_be(&c);
    arena_reset(&load.arena);
    return c;
}

static struct cursor call(int fd, const uint8_t *frame, size_t size)
{
    send_frame(fd, frame, size);
    return receive(fd);
}

/* False: a partition has no leader yet. */
static bool find_leaders(int fd)
{
    struct kafka_metadata_request_topic topic = {.name = kafka_string(load.topic)};
    struct kafka_metadata_request request = {.topics = &topic, .topics_count = 1, .allow_auto_topic_creation = true};
    struct kafka_metadata_response response;
    uint8_t frame[FRAME_MAX_BYTES];
    size_t size = encode(frame, KAFKA_API_METADATA, METADATA_VERSION, &kafka_message_metadata_request, &request);
    struct cursor c = call(fd, frame, size);

    require(kafka_metadata_response_decode(&c, METADATA_VERSION, &load.arena, &response) == 0 &&
                response.topics_count == 1 && response.topics->partitions_count <= PARTITIONS_MAX &&
                response.brokers_count <= LEADERS_MAX,
            "unexpected metadata");
    const struct kafka_metadata_response_partition *partitions = response.topics->partitions;
    for (int32_t i = 0; i < response.topics->partitions_count; i++) {
        if (partitions[i].leader_id < 0) {
            return false;
        }
        require((uint32_t)partitions[i].partition_index < PARTITIONS_MAX, "unexpected partition");
    }
    for (int32_t b = 0; b < response.brokers_count; b++) {
        struct leader *leader = &load.leaders[load.n_leaders];
        leader->port = response.brokers[b].port;
        for (int32_t i = 0; i < response.topics->partitions_count; i++) {
            int32_t index = partitions[i].partition_index;
            if (partitions[i].leader_id == response.brokers[b].node_id && !load.is_unused[index]) {
                leader->partitions[leader->n_partitions++] = index;
            }
        }
        load.n_leaders += leader->n_partitions > 0;
    }
    return load.n_leaders > 0;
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
    unsigned n_partitions = p->leader->n_partitions;
    size_t size = 0;

    for (; p->sent - p->answered < in_flight; p->sent++) {
        struct writer w;
        memcpy(out + size, load.request, load.request_size);
        size += load.request_size;
        uint8_t *batch = out + size - load.batch_size;
        writer_init(&w, batch - 8, 4);
        writer_i32_be(&w, p->leader->partitions[(p->first_partition + p->sent) % n_partitions]);
        record_batch_set_producer(batch, load.batch_size, p->id, p->epoch, (int32_t)(p->sent / n_partitions));
        p->sent_ns[p->sent % IN_FLIGHT_MAX] = now_ns;
    }
    if (size > 0) {
        send_frame(p->fd, out, size);
    }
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

static int64_t end_offset(int fd, int32_t partition)
{
    struct kafka_list_offsets_request_partition latest = {.partition_index = partition, .timestamp = -1};
    struct kafka_list_offsets_request_topic topic = {
        .name = kafka_string(load.topic), .partitions = &latest, .partitions_count = 1};
    struct kafka_list_offsets_request request = {.replica_id = -1, .topics = &topic, .topics_count = 1};
    struct kafka_list_offsets_response response;
    uint8_t frame[FRAME_MAX_BYTES];
    size_t size =
        encode(frame, KAFKA_API_LIST_OFFSETS, LIST_OFFSETS_VERSION, &kafka_message_list_offsets_request, &request);
    struct cursor c = call(fd, frame, size);

    require(kafka_list_offsets_response_decode(&c, LIST_OFFSETS_VERSION, &load.arena, &response) == 0 &&
                response.topics_count == 1 && response.topics->partitions_count == 1 &&
                response.topics->partitions->error_code == 0,
            "ListOffsets failed");
    return response.topics->partitions->offset;
}

static struct kafka_fetch_request_partition fetch_position(int32_t partition, int64_t offset)
{
    struct kafka_fetch_request_partition position;

    kafka_fetch_request_partition_init(&position);
    position.partition = partition;
    position.fetch_offset = offset;
    position.partition_max_bytes = 1 << 20;
    return position;
}

/* Like Java's consumer, it names only the partitions whose position has changed. */
static void send_fetch(struct consumer *c, struct kafka_fetch_request_partition *changed, int32_t n_changed)
{
    struct kafka_fetch_request_topic topic = {
        .topic = kafka_string(load.topic), .partitions = changed, .partitions_count = n_changed};
    struct kafka_fetch_request request;
    uint8_t frame[FRAME_MAX_BYTES];

    kafka_fetch_request_init(&request);
    request.max_wait_ms = 500;
    request.min_bytes = 1;
    request.max_bytes = FETCH_MAX_BYTES;
    request.session_id = c->session_id;
    request.session_epoch = c->session_epoch++;
    request.topics = &topic;
    request.topics_count = n_changed > 0;
    send_frame(c->fd, frame, encode(frame, KAFKA_API_FETCH, FETCH_VERSION, &kafka_message_fetch_request, &request));
}

/* Continues at the high watermarks. The caller of the program checks that this has skipped no large part. */
static void continue_fetching(struct consumer *c)
{
    struct kafka_fetch_request_partition changed[PARTITIONS_MAX];
    struct kafka_fetch_response response;
    struct cursor frame = receive(c->fd);

    require(kafka_fetch_response_decode(&frame, FETCH_VERSION, &load.arena, &response) == 0 &&
                response.error_code == 0 && response.session_id != 0,
            "Fetch failed, or the broker gives no fetch session");
    c->session_id = response.session_id;
    int32_t n_changed = 0;
    for (int32_t t = 0; t < response.responses_count; t++) {
        for (int32_t i = 0; i < response.responses[t].partitions_count; i++) {
            const struct kafka_fetch_response_partition *p = &response.responses[t].partitions[i];
            require(p->error_code == 0 && n_changed < PARTITIONS_MAX, "Fetch failed for a partition");
            load.consumed_bytes += p->records.length > 0 ? (uint64_t)p->records.length : 0;
            changed[n_changed++] = fetch_position(p->partition_index, p->high_watermark);
        }
    }
    send_fetch(c, changed, n_changed);
}

static void run_for(int poller, uint64_t in_flight, uint64_t duration_ns)
{
    uint64_t end_ns = clock_ns(CLOCK_MONOTONIC) + duration_ns;

    histogram_init(&load.latency_us);
    load.consumed_bytes = 0;
    for (uint64_t now_ns = 0; now_ns < end_ns;) {
        struct epoll_event events[256];
        int n = epoll_wait(poller, events, 256, 100);
        now_ns = clock_ns(CLOCK_MONOTONIC);
        for (int i = 0; i < n; i++) {
            uint32_t index = events[i].data.u32;
            if (index < load.n_producers) {
                read_responses(&load.producers[index], now_ns);
                send_requests(&load.producers[index], in_flight, now_ns);
            } else {
                continue_fetching(&load.consumers[index - load.n_producers]);
            }
        }
    }
}

/* @index counts the producers first, and then the consumers. */
static void watch(int poller, int fd, uint32_t index)
{
    require(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &(struct epoll_event){EPOLLIN, {.u32 = index}}) == 0, "epoll_ctl");
}

static void open_producer(unsigned index, int poller, bool is_floor)
{
    struct producer *p = &load.producers[index];

    p->leader = &load.leaders[index % load.n_leaders];
    p->first_partition = index / load.n_leaders;
    p->fd = connect_to(p->leader->port);
    for (int attempt = 0; !is_floor && !get_producer_id(p); attempt++) {
        require(attempt < ATTEMPTS, "the broker gives no producer id");
        usleep(100000);
    }
    watch(poller, p->fd, index);
}

static void open_consumers(const struct leader *leader, unsigned count, int poller)
{
    require(count <= leader->n_partitions, "a leader has more consumers than partitions");
    for (unsigned first = 0; first < count; first++) {
        struct kafka_fetch_request_partition all[PARTITIONS_MAX];
        struct consumer *c = &load.consumers[load.n_consumers];
        int32_t n = 0;

        c->fd = connect_to(leader->port);
        for (unsigned i = first; i < leader->n_partitions; i += count) {
            all[n++] = fetch_position(leader->partitions[i], end_offset(c->fd, leader->partitions[i]));
        }
        send_fetch(c, all, n);
        watch(poller, c->fd, load.n_producers + load.n_consumers++);
    }
}

int main(int argc, char **argv)
{
    require(argc >= 6, "usage: small_load PORT TOPIC CONNECTIONS IN_FLIGHT SECONDS [CONSUMERS [UNUSED_PARTITION...]]");
    int port = (int)strtol(argv[1], NULL, 10);
    unsigned connections = (unsigned)strtoul(argv[3], NULL, 10);
    unsigned consumers = argc > 6 ? (unsigned)strtoul(argv[6], NULL, 10) : 0;
    uint64_t in_flight = strtoul(argv[4], NULL, 10);
    double seconds = strtod(argv[5], NULL);
    bool is_floor = strcmp(argv[2], "-") == 0;
    require(connections > 0 && in_flight > 0 && in_flight <= IN_FLIGHT_MAX && seconds > 0, "a number is out of range");
    int poller = epoll_create1(0);

    load.producers = calloc(connections, sizeof *load.producers);
    load.n_producers = connections;
    require(load.producers != NULL && poller >= 0, "out of memory");
    load.topic = argv[2];
    for (int i = 7; i < argc; i++) {
        unsigned long partition = strtoul(argv[i], NULL, 10);
        require(partition < PARTITIONS_MAX, "a partition is out of range");
        load.is_unused[partition] = true;
    }
    if (is_floor) {
        load.leaders[load.n_leaders++] = (struct leader){.port = port, .n_partitions = 1};
    }
    arena_init(&load.arena, KAFKA_ARENA_SIZE_MAX);
    int bootstrap = connect_to(port);
    for (int attempt = 0; !is_floor && !find_leaders(bootstrap); attempt++) {
        require(attempt < ATTEMPTS, "the topic has no leaders");
        usleep(100000);
    }
    build_request();
    for (unsigned i = 0; i < connections; i++) {
        open_producer(i, poller, is_floor);
    }
    for (unsigned i = 0; i < load.n_leaders; i++) {
        open_consumers(&load.leaders[i], consumers, poller);
    }
    for (unsigned i = 0; i < connections; i++) {
        send_requests(&load.producers[i], in_flight, clock_ns(CLOCK_MONOTONIC));
    }
    run_for(poller, in_flight, WARM_UP_NS);
    printf("\n");
    (void)fflush(stdout);
    uint64_t cpu_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    run_for(poller, in_flight, (uint64_t)(seconds * 1e9));
    require(load.latency_us.count > 0, "no request was answered");
    printf("{\"leaders\": %u, \"consumed\": %llu, ", load.n_leaders,
           (unsigned long long)(load.consumed_bytes / load.batch_size));
    printf("\"requests\": %llu, \"p50_us\": %llu, \"p99_us\": %llu, \"cpu_ns\": %llu}\n",
           (unsigned long long)load.latency_us.count, (unsigned long long)histogram_percentile(&load.latency_us, 50),
           (unsigned long long)histogram_percentile(&load.latency_us, 99),
           (unsigned long long)(clock_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu_ns));
    (void)fflush(stdout);
    (void)getchar(); /* the caller reads the broker's CPU time first, because closing the connections adds to it */
    free(load.producers);
    return 0;
}
