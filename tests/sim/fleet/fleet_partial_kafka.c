/* A Kafka client for cairn-sim --partial. It keeps asking the same node for metadata, at first the victim, until that
 * closes the connection. After each response it connects to the leader of one partition at the advertised address, as a
 * client that has just started would, and asks for the end of the log. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/arena.h"
#include "proto/kafka/kafka_codec.h"
#include "proto/kafka/messages/list_offsets.h"
#include "proto/kafka/messages/metadata.h"
#include "tests/sim/fleet/fleet_partial.h"

#define TICK_MS 100
#define CALL_TIMEOUT_NS (2 * SIM_S)
#define RESPONSE_MAX 2048

/* A connection with at most one request. They are all freed with the client. */
struct kafka_call {
    struct list link;
    struct kafka_client *client;
    struct stream stream;
    bool is_connected;
    bool has_ended;
    uint64_t sent_ns; /* 0: no request is under way */
    int partition;    /* negative: it asks for metadata */
    struct env_write write;
    uint8_t request[64];
    uint8_t response[RESPONSE_MAX];
    size_t received;
};

struct kafka_client {
    struct env *env;
    struct workload *w;
    struct tls_context *tls; /* NULL: plaintext */
    struct standin certificates;
    struct streams streams;
    struct client_tick tick;
    struct list calls;
    struct kafka_call *metadata;
    unsigned node;                        /* that is asked for metadata, from 0 */
    unsigned partition;                   /* that is visited next */
    uint64_t served_ns[ORACLE_NODES_MAX]; /* for each partition: when the newest successful request was sent */
};

static void on_closed(void *data)
{
}

static void on_written(struct env_write *write, int status)
{
}

static void end_call(struct kafka_call *k)
{
    if (k->is_connected && !k->has_ended) {
        stream_close(&k->stream, on_closed, NULL);
    }
    k->has_ended = true;
}

/* Metadata v0 or ListOffsets v1, for the topic "t0". */
static void send_request(struct kafka_call *k)
{
    struct writer w;

    writer_init(&w, k->request, sizeof k->request);
    writer_i32_be(&w, k->partition < 0 ? 18 : 38);
    writer_i16_be(&w, k->partition < 0 ? KAFKA_API_METADATA : KAFKA_API_LIST_OFFSETS);
    writer_i16_be(&w, k->partition < 0 ? 0 : 1);
    writer_i32_be(&w, 0);  /* correlation */
    writer_i16_be(&w, -1); /* client id */
    if (k->partition >= 0) {
        writer_i32_be(&w, -1); /* replica */
    }
    writer_i32_be(&w, 1);
    writer_bytes(&w, "\0\2t0", 4);
    if (k->partition >= 0) {
        writer_i32_be(&w, 1);
        writer_i32_be(&w, k->partition);
        writer_i64_be(&w, -1); /* the latest offset */
    }
    k->write.done = on_written;
    stream_write(&k->stream, &k->write, &(struct iovec){k->request, 4 + (size_t)k->request[3]}, 1);
}

static struct kafka_call *start_call(struct kafka_client *c, const char *address, int partition);

static void visit_leader(struct kafka_client *c, const struct kafka_metadata_response *r)
{
    char address[ENV_ADDRESS_MAX];

    if (r->topics[0].partitions_count == 0) {
        return;
    }
    c->partition = (c->partition + 1) % (unsigned)r->topics[0].partitions_count;
    for (const struct kafka_metadata_response_broker *b = r->brokers; b < r->brokers + r->brokers_count; b++) {
        if (b->node_id == r->topics[0].partitions[c->partition].leader_id) {
            (void)snprintf(address, sizeof address, "%.*s:%d", (int)b->host.length, b->host.data, b->port);
            start_call(c, address, (int)c->partition);
        }
    }
}

static void take_response(struct kafka_call *k)
{
    struct kafka_metadata_response metadata;
    struct kafka_list_offsets_response offsets;
    struct cursor cursor;
    struct arena arena;

    arena_init(&arena, 1U << 20);
    cursor_init(&cursor, k->response + 8, k->received - 8);
    if (k->partition < 0) {
        int rv = kafka_metadata_response_decode(&cursor, 0, &arena, &metadata);
        assert(rv == 0);
        visit_leader(k->client, &metadata);
    } else {
        int rv = kafka_list_offsets_response_decode(&cursor, 1, &arena, &offsets);
        assert(rv == 0);
        if (offsets.topics[0].partitions[0].error_code == 0) {
            k->client->served_ns[k->partition] = k->sent_ns;
        }
        end_call(k);
    }
    k->sent_ns = 0;
    k->received = 0;
    arena_close(&arena);
}

static void on_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *len)
{
    struct kafka_call *k = data;

    *base = k->response + k->received;
    *len = RESPONSE_MAX - k->received;
}

static void on_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct kafka_call *k = data;

    if (n <= 0) {
        end_call(k);
        return;
    }
    k->received += (size_t)n;
    if (k->received > 4 && k->received == 4 + ((size_t)k->response[2] << 8 | k->response[3])) {
        take_response(k);
    }
}

static void on_connect(struct env *env, void *data, int status, struct env_conn *socket)
{
    static const struct stream_ops ops = {.io = {on_alloc, on_read}};
    struct kafka_call *k = data;

    if (status != 0) {
        end_call(k);
    } else if (k->has_ended) {
        env_conn_close(env, socket, NULL, NULL);
    } else {
        k->is_connected = true;
        stream_connect(&k->stream, &k->client->streams, socket, k->client->tls, &ops, k);
        send_request(k);
    }
}

static struct kafka_call *start_call(struct kafka_client *c, const char *address, int partition)
{
    struct kafka_call *k = malloc(sizeof *k);

    assert(k != NULL);
    *k = (struct kafka_call){.client = c, .partition = partition, .sent_ns = sim_world_now(c->w->world)};
    list_push_back(&c->calls, &k->link);
    k->has_ended = env_connect(c->env, address, on_connect, k) != 0;
    return k;
}

static void tick(void *data)
{
    struct kafka_client *c = data;
    uint64_t now_ns = sim_world_now(c->w->world);
    char address[32];

    if (c->w->stop) {
        return;
    }
    if (c->metadata != NULL && c->metadata->sent_ns != 0 && now_ns > c->metadata->sent_ns + CALL_TIMEOUT_NS) {
        end_call(c->metadata);
    }
    if (c->metadata == NULL || c->metadata->has_ended) {
        c->node = (c->node + (c->metadata != NULL)) % c->w->n_nodes;
        (void)snprintf(address, sizeof address, "n%u:9093", c->node + 1);
        c->metadata = start_call(c, address, -1);
    } else if (c->metadata->sent_ns == 0) {
        c->metadata->sent_ns = now_ns;
        send_request(c->metadata);
    }
}

static void *start(struct env *env, struct workload *w)
{
    const struct partial *p = fleet_of(w)->partial;
    struct kafka_client *c = malloc(sizeof *c);

    assert(c != NULL);
    *c = (struct kafka_client){.env = env, .w = w, .node = p->victim->i};
    standin_init(&c->certificates);
    c->certificates.trusts_nodes = 1;
    c->tls = p->scene->has_client_tls ? standin_client(&c->certificates) : NULL;
    list_init(&c->calls);
    streams_init(&c->streams, env, NULL, 1);
    client_tick_start(&c->tick, env, TICK_MS, tick, c);
    return c;
}

static void abandon(void *client)
{
    struct kafka_client *c = client;

    list_for_each_safe (pos, &c->calls) {
        struct kafka_call *k = list_entry(pos, struct kafka_call, link);
        if (k->is_connected) {
            stream_free(&k->stream);
        }
        free(k);
    }
    streams_close(&c->streams);
    tls_context_free(c->tls);
    free(c);
}

/* The number of partitions, if all were served. */
static unsigned first_unserved(const struct kafka_client *c)
{
    unsigned i = 0;

    while (i < c->w->partitions && c->served_ns[i] >= c->w->healed_ns) {
        i++;
    }
    return i;
}

static bool is_fresh(const void *client)
{
    const struct kafka_client *c = client;

    return first_unserved(c) == c->w->partitions;
}

static void describe(const void *client, char *out, size_t size)
{
    const struct kafka_client *c = client;

    (void)snprintf(out, size, "a Kafka client that asks node %u cannot use partition %u", c->node + 1,
                   first_unserved(c));
}

const struct client_kind client_partial_kafka = {
    .name = "kafka", .start = start, .abandon = abandon, .fresh = is_fresh, .describe = describe};
