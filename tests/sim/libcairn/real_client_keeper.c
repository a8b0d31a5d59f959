/* Keeps a small table in a compacted topic, with libcairn: it writes values and tombstones, in some runs also in
 * transactions, and reads the topic from its start again and again. oracle_keys.c judges. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/src/engine/consumer.h"
#include "client/src/engine/producer.h"
#include "tests/sim/libcairn/real_client.h"

#define TICK_MS 50
#define NAME ORACLE_KEYS_TOPIC
#define VALUE_MAX 300

struct keeper {
    struct real_driver driver;
    struct client_tick tick;
    struct env *env;
    struct workload *w;
    struct client_net *net; /* to create the topic */
    bool asking;
    bool exists;
    struct producer_host host;
    struct producer *plain;
    struct producer *transactional; /* NULL: none */
    struct consumer *reader;
    int64_t position;
    bool last_round; /* the reader has begun again since the workload's end */
};

static uint64_t host_now_ns(struct producer_host *host)
{
    return env_now_ns(container_of(host, struct keeper, host)->env);
}

static bool chance(struct keeper *k, unsigned one_in)
{
    return real_draw(k->env, 1, one_in) == 1;
}

static void on_created(void *data, int status, const struct frame *frame)
{
    struct keeper *k = data;

    k->asking = false;
    k->exists = status == 0 && (frame->header.status == 0 || frame->header.status == ERR_TOPIC_EXISTS);
}

static void create(struct keeper *k)
{
    uint64_t draw = real_draw(k->env, 0, 31);
    const char *const settings[][2] = {
        {"cleanup.policy", draw % 4 == 0 ? "compact,delete" : "compact"},
        {"retention.bytes", "6000"},
        {"retention.ms", "-1"},
        {"segment.bytes", draw & 4 ? "1000" : "100"},
        {"segment.ms", draw & 8 ? "300" : "9223372036854775807"},
        {"min.cleanable.dirty.ratio", draw & 16 ? "0.5" : "0.2"},
        {"delete.retention.ms", "200"},
        {"message.timestamp.after.max.ms", "9223372036854775807"},
    };

    k->asking = client_create_topic(k->net, NAME, 1, settings, sizeof settings / sizeof settings[0], on_created, k) == 0;
}

static void open_producer(struct keeper *k, const char *id, struct producer **out)
{
    struct producer_config config;
    int rv;

    producer_config_init(&config);
    snprintf(config.transactional_id, sizeof config.transactional_id, "%s", id);
    config.transaction_timeout_ms = 5000;
    rv = producer_new(&k->driver.engine, &k->host, &config, out);
    assert(rv == 0);
}

/* Low keys change often, high ones seldom. */
static void send_some(struct keeper *k, struct producer *to)
{
    static const uint8_t value[VALUE_MAX];
    bool wake;
    int rv = 0;

    for (uint64_t n = real_draw(k->env, 1, 4); n > 0 && rv == 0; n--) {
        uint8_t key = (uint8_t)real_draw(k->env, 0, real_draw(k->env, 0, ORACLE_KEYS - 1));
        bool deletes = chance(k, 5);
        struct accum_record r = {.topic = NAME,
                                 .key = &key,
                                 .key_length = 1,
                                 .value = deletes ? NULL : value,
                                 .value_length = deletes ? -1 : (int32_t)real_draw(k->env, 0, VALUE_MAX),
                                 .timestamp_ms = env_wall_ms(k->env)};
        rv = accum_append(&to->accum, &r, &wake);
    }
}

static void transact(struct keeper *k)
{
    struct producer *p = k->transactional;

    if (p->transaction.state == TRANSACTION_STOPPED) {
        producer_close(p);
        open_producer(k, "keeper", &k->transactional);
    } else if (p->transaction.state == TRANSACTION_READY && !k->w->stop && transaction_begin(p) == 0) {
        send_some(k, p);
    } else if (p->transaction.state == TRANSACTION_OPEN && (p->transaction.error != 0 || chance(k, 15))) {
        transaction_abort(p);
    } else if (p->transaction.state == TRANSACTION_OPEN && chance(k, 10)) {
        transaction_commit(p);
    }
}

static void read_from_start(struct keeper *k)
{
    struct consumer_config config;
    bool wake;
    int rv;

    if (k->reader != NULL) {
        consumer_close(k->reader);
    }
    consumer_config_init(&config);
    config.on_out_of_range = POLICY_EARLIEST;
    rv = consumer_new(&k->driver.engine, NULL, &config, &k->reader);
    rv = rv != 0 ? rv : consumer_assign(k->reader, NAME, 0, CONSUMER_EARLIEST, &wake);
    assert(rv == 0);
    k->position = oracle_first_offset(k->w->oracle);
    k->last_round = k->w->stop;
}

static void tick(void *data)
{
    struct keeper *k = data;
    struct chunk *chunk;
    bool wake;

    if (!k->exists) {
        if (!k->asking) {
            create(k);
        }
        return;
    }
    if (!k->w->stop) {
        send_some(k, k->plain);
    }
    if (k->transactional != NULL) {
        transact(k);
    }
    if (k->reader == NULL || (k->w->stop ? !k->last_round : chance(k, 20))) {
        read_from_start(k);
    }
    while ((chunk = consumer_take(k->reader, &wake)) != NULL) {
        if (chunk->status == 0) {
            oracle_keys_read(k->w->oracle, chunk->bytes, chunk->size, chunk->begin, chunk->end);
            k->position = chunk->end;
        }
        chunk_free(chunk);
    }
}

static void after_turn(struct real_driver *d)
{
}

static void *start(struct env *env, struct workload *w)
{
    struct keeper *k = calloc(1, sizeof *k);

    assert(k != NULL);
    *k = (struct keeper){.env = env, .w = w, .net = client_net_new(env, w), .host.now_ns = host_now_ns};
    real_driver_start_plain(&k->driver, env, "keeper", w->n_nodes, after_turn);
    open_producer(k, "", &k->plain);
    if (w->keys_in_transactions) {
        open_producer(k, "keeper", &k->transactional);
    }
    client_tick_start(&k->tick, env, client_pace_ms(w, TICK_MS), tick, k);
    return k;
}

static void keeper_abandon(void *client)
{
    struct keeper *k = client;

    k->driver.dead = true;
    producer_close(k->plain);
    if (k->transactional != NULL) {
        producer_close(k->transactional);
    }
    if (k->reader != NULL) {
        consumer_close(k->reader);
    }
    real_driver_abandon(&k->driver);
    client_net_abandon(k->net);
    free(k);
}

static bool is_fresh(const void *client)
{
    const struct keeper *k = client;
    return k->exists && oracle_keys_end(k->w->oracle) > 0;
}

/* The reader has come through all gaps. */
static bool is_idle(const void *client)
{
    const struct keeper *k = client;
    return k->last_round && k->position >= oracle_keys_end(k->w->oracle) &&
           (k->transactional == NULL || k->transactional->transaction.state == TRANSACTION_READY);
}

static void describe(const void *client, char *out, size_t size)
{
    const struct keeper *k = client;
    snprintf(out, size, "topic %s, read %" PRId64 " of %" PRId64, k->exists ? "made" : "not made", k->position,
             oracle_keys_end(k->w->oracle));
}

const struct client_kind client_real_keeper = {"real keeper", start, keeper_abandon, is_fresh, is_idle, describe};
