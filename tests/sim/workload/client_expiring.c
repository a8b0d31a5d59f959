/* Writes to a topic whose old records are deleted soon, by size and in some runs by age. What it reads back is either
 * what was acknowledged, or deleted. oracle_retention.c judges what was deleted. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/record/record_builder.h"
#include "tests/sim/oracle/oracle_tier.h"
#include "tests/sim/workload/client.h"

#define TICK_MS 20
#define BACKOFF_MS 100
#define PARTITIONS 2
#define VALUE_MAX 3000
#define OLD_MS 3600000 /* some records are copies of old ones */
#define NAME "expiring"

struct expiring;

struct lane {
    struct expiring *client;
    unsigned partition;
    uint64_t group;
    unsigned leader; /* 0: not known */
    bool under_way;
    bool fresh; /* a batch was acknowledged that was sent after healing */
    uint64_t sent_ns;
    int64_t acked; /* the batch to be read next; -1: none */
    uint32_t crc;  /* of the batch that was sent last */
    uint64_t wait_ns;
};

struct expiring {
    struct env *env;
    struct workload *w;
    struct client_net *net;
    struct client_tick tick;
    bool asking; /* for the topic */
    bool exists;
    struct uuid id;
    uint64_t wait_ns;
    struct lane lanes[PARTITIONS];
    uint8_t value[VALUE_MAX];
    uint8_t batch[VALUE_MAX + 500];
};

static uint64_t later(struct expiring *c)
{
    return env_now_ns(c->env) + (BACKOFF_MS + client_random(c->net, BACKOFF_MS)) * SIM_MS;
}

/* ---- the topic --------------------------------------------------------------------------------------------------- */

static void on_created(void *data, int status, const struct frame *frame)
{
    struct expiring *c = data;
    int error = status != 0 ? status : frame->header.status;

    c->asking = false;
    c->wait_ns = later(c);
    if (error != 0 && error != ERR_TOPIC_EXISTS) {
        if (!err_retriable(error) && error != ERR_INVALID_REPLICAS) {
            oracle_violation(c->w->oracle, "topic " NAME " cannot be made: %s", err_name(error));
        }
        return;
    }
    c->exists = true;
}

static void create(struct expiring *c)
{
    bool by_age = !c->w->clocks_lie && client_random(c->net, 2) == 0;
    const char *const settings[3][2] = {
        {"retention.bytes", "20000"},
        {"retention.ms", by_age ? "3000" : "-1"},
        {"message.timestamp.after.max.ms", c->w->clocks_lie ? "9223372036854775807" : "3600000"},
    };

    c->asking = client_create_topic(c->net, NAME, PARTITIONS, settings, 3, on_created, c) == 0;
}

static void on_metadata(void *data, int status, const struct frame *frame)
{
    struct expiring *c = data;
    Cairn__Native__MetadataResponse *m;

    c->asking = false;
    c->wait_ns = later(c);
    if (status != 0 || frame->header.status != 0) {
        return;
    }
    m = cairn__native__metadata_response__unpack(NULL, frame->header.message_length, frame->message);
    assert(m != NULL);
    if (m->n_topics == 1 && m->topics[0]->error == 0 && m->topics[0]->topic_id.len == sizeof c->id.bytes) {
        memcpy(c->id.bytes, m->topics[0]->topic_id.data, sizeof c->id.bytes);
        for (size_t i = 0; i < m->topics[0]->n_partitions && i < PARTITIONS; i++) {
            c->lanes[i].group = m->topics[0]->partitions[i]->group;
            c->lanes[i].leader = m->topics[0]->partitions[i]->leader_node;
        }
    }
    cairn__native__metadata_response__free_unpacked(m, NULL);
}

static void find(struct expiring *c, unsigned node)
{
    Cairn__Native__MetadataRequest m = CAIRN__NATIVE__METADATA_REQUEST__INIT;
    char *name = (char *)(uintptr_t)NAME;

    m.topics = &name;
    m.n_topics = 1;
    c->asking =
        client_request(c->net, node, CALL_METADATA, &m.base, NULL, 0, c->w->request_timeout_ms, on_metadata, c) == 0;
}

/* ---- read -------------------------------------------------------------------------------------------------------- */

static void answered(struct lane *lane, int error)
{
    struct expiring *c = lane->client;

    lane->under_way = false;
    lane->wait_ns = env_now_ns(c->env) + (error == 0 ? c->w->batch_gap_ms : BACKOFF_MS) * SIM_MS;
    if (error != 0) {
        lane->leader = 0;
    }
}

static void on_fetched(void *data, int status, const struct frame *frame)
{
    struct lane *lane = data;
    struct oracle *o = lane->client->w->oracle;
    Cairn__Native__FetchResponse *m;
    const Cairn__Native__FetchPartitionResult *r;
    struct record_batch_header h;

    status = status != 0 ? status : frame->header.status;
    if (status != 0) {
        answered(lane, status);
        return;
    }
    m = cairn__native__fetch_response__unpack(NULL, frame->header.message_length, frame->message);
    assert(m != NULL && m->n_partitions == 1);
    r = m->partitions[0];
    if (r->error == 0 && r->size == 0 && oracle_tier_offset_has_left_disk(o, lane->group, lane->acked)) {
        answered(lane, 0); /* the bucket has not answered yet: ask again */
        cairn__native__fetch_response__free_unpacked(m, NULL);
        return;
    }
    if (r->error == ERR_OFFSET_OUT_OF_RANGE
            ? r->log_start_offset <= lane->acked
            : r->error == 0 && (r->size == 0 || record_batch_peek(frame->payload, r->size, &h) != 0 ||
                                h.base_offset != lane->acked || h.crc != lane->crc)) {
        oracle_violation(o,
                         "topic " NAME " partition %u: acknowledged was offset %" PRId64
                         ", read: %s, %u bytes, log start %" PRId64,
                         lane->partition, lane->acked, err_name((int)r->error), r->size, r->log_start_offset);
    }
    if (r->error == 0 || r->error == ERR_OFFSET_OUT_OF_RANGE) {
        lane->acked = -1;
        answered(lane, 0);
    } else {
        answered(lane, (int)r->error);
    }
    cairn__native__fetch_response__free_unpacked(m, NULL);
}

static void fetch(struct lane *lane)
{
    struct expiring *c = lane->client;
    Cairn__Native__FetchRequest m = CAIRN__NATIVE__FETCH_REQUEST__INIT;
    Cairn__Native__FetchPartition part = CAIRN__NATIVE__FETCH_PARTITION__INIT;
    Cairn__Native__FetchPartition *parts[1] = {&part};

    part.topic_id = (ProtobufCBinaryData){sizeof c->id.bytes, c->id.bytes};
    part.partition = lane->partition;
    part.offset = lane->acked;
    part.max_bytes = 1;
    m.n_partitions = 1;
    m.partitions = parts;
    m.max_bytes = 1;
    lane->under_way = client_request(c->net, lane->leader, CALL_FETCH, &m.base, NULL, 0, c->w->request_timeout_ms,
                                     on_fetched, lane) == 0;
}

/* ---- write ------------------------------------------------------------------------------------------------------- */

static void on_produced(void *data, int status, const struct frame *frame)
{
    struct lane *lane = data;
    Cairn__Native__ProduceResponse *m;

    status = status != 0 ? status : frame->header.status;
    if (status == 0) {
        m = cairn__native__produce_response__unpack(NULL, frame->header.message_length, frame->message);
        assert(m != NULL && m->n_partitions == 1);
        status = (int)m->partitions[0]->error;
        lane->acked = status == 0 ? m->partitions[0]->base_offset : -1;
        cairn__native__produce_response__free_unpacked(m, NULL);
    }
    if (status != 0 && !err_retriable(status) && status != ERR_UNKNOWN_TOPIC) {
        oracle_violation(lane->client->w->oracle, "topic " NAME ": a batch is refused: %s", err_name(status));
    }
    lane->fresh |= status == 0 && lane->client->w->healed_ns != 0 && lane->sent_ns >= lane->client->w->healed_ns;
    answered(lane, status);
}

static void produce(struct lane *lane)
{
    struct expiring *c = lane->client;
    Cairn__Native__ProduceRequest m = CAIRN__NATIVE__PRODUCE_REQUEST__INIT;
    Cairn__Native__ProducePartition part = CAIRN__NATIVE__PRODUCE_PARTITION__INIT;
    Cairn__Native__ProducePartition *parts[1] = {&part};
    struct record_batch_stamp stamp = RECORD_BATCH_PLAIN;
    struct record_batch_header h;
    struct record_builder b;
    uint8_t *bytes;
    size_t size;
    int64_t age_ms = lane->crc % 4 == 0 ? OLD_MS : 0;
    int rv;

    record_builder_init(&b, c->batch, sizeof c->batch);
    rv = record_builder_append(&b, NULL, -1, c->value, (int32_t)client_random(c->net, VALUE_MAX), NULL, 0,
                               env_wall_ms(c->env) - age_ms);
    assert(rv == 0);
    rv = record_builder_finish(&b, &stamp, NULL, &bytes, &size);
    assert(rv == 0);
    rv = record_batch_peek(bytes, size, &h);
    assert(rv == 0);
    lane->crc = h.crc;
    lane->sent_ns = sim_world_now(c->w->world);
    part.topic_id = (ProtobufCBinaryData){sizeof c->id.bytes, c->id.bytes};
    part.partition = lane->partition;
    part.size = (uint32_t)size;
    m.n_partitions = 1;
    m.partitions = parts;
    m.timeout_ms = c->w->request_timeout_ms;
    lane->under_way = client_request(c->net, lane->leader, CALL_PRODUCE, &m.base, bytes, size,
                                     c->w->request_timeout_ms + 500, on_produced, lane) == 0;
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

static void tick(void *data)
{
    struct expiring *c = data;
    uint64_t now = env_now_ns(c->env);
    bool lost = false;

    for (unsigned i = 0; i < PARTITIONS; i++) {
        struct lane *lane = &c->lanes[i];
        lost |= lane->leader == 0;
        if (lane->under_way || lane->leader == 0 || now < lane->wait_ns) {
            continue;
        }
        if (lane->acked >= 0) {
            fetch(lane);
        } else if (!c->w->stop) {
            produce(lane);
        } else {
            continue;
        }
        if (!lane->under_way) {
            lane->leader = 0; /* its node is gone: ask for another one */
        }
    }
    if (lost && !c->asking && now >= c->wait_ns) {
        unsigned node = client_any_node(c->net);
        if (node != 0 && c->exists) {
            find(c, node);
        } else if (node != 0 && !c->w->stop) {
            create(c);
        }
    }
}

static void *start(struct env *env, struct workload *w)
{
    struct expiring *c = calloc(1, sizeof *c);

    assert(c != NULL);
    c->env = env;
    c->w = w;
    c->net = client_net_new(env, w);
    for (unsigned i = 0; i < PARTITIONS; i++) {
        c->lanes[i] = (struct lane){.client = c, .partition = i, .acked = -1};
    }
    client_tick_start(&c->tick, env, TICK_MS, tick, c);
    return c;
}

static void expiring_abandon(void *client)
{
    struct expiring *c = client;
    client_net_abandon(c->net);
    free(c);
}

static bool expiring_fresh(const void *client)
{
    const struct expiring *c = client;
    return c->lanes[0].fresh && c->lanes[1].fresh;
}

static bool expiring_idle(const void *client)
{
    const struct expiring *c = client;
    return !c->lanes[0].under_way && !c->lanes[1].under_way;
}

static void expiring_describe(const void *client, char *out, size_t size)
{
    const struct expiring *c = client;
    snprintf(out, size, "expiring: topic %s, leaders %u and %u", c->exists ? "made" : "not made", c->lanes[0].leader,
             c->lanes[1].leader);
}

const struct client_kind client_expiring = {
    "expiring", start, expiring_abandon, expiring_fresh, expiring_idle, expiring_describe,
};
