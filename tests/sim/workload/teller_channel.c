/* The teller's connections. They break at bad moments: an answer is lost, or a request stays in a connection that the
 * client has given up, and arrives some steps later. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/arena.h"
#include "proto/kafka/kafka_codec.h"
#include "proto/kafka/messages/api_versions.h"
#include "proto/kafka/messages/find_coordinator.h"
#include "tests/sim/workload/teller.h"

#define BACKOFF_MS 30
#define LATE_STEPS_MAX 12

/* An attempt to connect. It may take minutes if the machine is gone, so the channel can give it up. */
struct dialing {
    struct channel *channel; /* NULL: given up */
    struct list link;
};

struct writing {
    struct env_write write;
    struct list link;
    struct env_conn *socket;
    unsigned steps; /* late: until it arrives */
    size_t size;
    uint8_t bytes[TELLER_REQUEST_MAX];
};

static void hang_up(struct channel *c)
{
    if (c->socket != NULL) {
        env_conn_close(c->teller->env, c->socket, NULL, NULL);
    }
    if (c->dialing != NULL) {
        c->dialing->channel = NULL;
    }
    c->socket = NULL;
    c->dialing = NULL;
    c->greeted = false;
    c->in_size = 0;
}

static void fail(struct channel *c)
{
    hang_up(c);
    if (c->busy) {
        c->busy = false;
        channel_back_off(c);
        c->answered(c->teller, NULL);
    }
}

static void on_written(struct env_write *write, int status)
{
    struct writing *w = container_of(write, struct writing, write);
    list_remove(&w->link);
    free(w);
}

static struct writing *writing_new(struct channel *c, const uint8_t *bytes, size_t size)
{
    struct writing *w = calloc(1, sizeof *w);

    assert(w != NULL);
    memcpy(w->bytes, bytes, size);
    w->size = size;
    w->socket = c->socket;
    w->write.done = on_written;
    return w;
}

static void write_now(struct teller *t, struct writing *w)
{
    struct iovec iov = {w->bytes, w->size};

    list_push_back(&t->writes, &w->link);
    env_conn_write(t->env, w->socket, &w->write, &iov, 1);
}

static void send_out(struct channel *c)
{
    struct writing *w = writing_new(c, c->out, c->out_size);
    struct teller *t = c->teller;

    if (!c->unreliable || c->key == KAFKA_API_FIND_COORDINATOR || !teller_has_trouble(t)) {
        write_now(t, w);
        return;
    }
    oracle_trace(t->w->oracle, "teller: %s stays in its connection", kafka_api_find(c->key)->name);
    w->steps = 1 + (unsigned)teller_random(t, LATE_STEPS_MAX);
    list_push_back(&t->late, &w->link);
    env_conn_read_stop(t->env, c->socket); /* it stays open, and nobody reads its answer */
    c->socket = NULL;
    c->deadline_ns = 0;
}

void channels_deliver_late(struct teller *t, bool all)
{
    list_for_each_safe (pos, &t->late) {
        struct writing *w = list_entry(pos, struct writing, link);
        if (all || --w->steps == 0) {
            oracle_trace(t->w->oracle, "teller: a late %s arrives", kafka_api_find(w->bytes[5])->name);
            oracle_counts(t->w->oracle)->txn_late++;
            list_remove(pos);
            write_now(t, w);
        }
    }
}

static void on_alloc(struct env_conn *socket, void *data, uint8_t **base, size_t *length)
{
    struct channel *c = data;
    *base = c->in + c->in_size;
    *length = TELLER_RESPONSE_MAX - c->in_size;
}

static void take_answer(struct channel *c, size_t size)
{
    const struct kafka_api *api = kafka_api_find(c->key);
    struct arena arena;
    struct cursor cursor;
    uint64_t response[64];
    int rv;

    assert(api->response->body->size <= sizeof response);
    arena_init(&arena, 8u << 20);
    cursor_init(&cursor, c->in + 4, size - 4);
    (void)cursor_i32_be(&cursor); /* correlation: there is only one request */
    if (kafka_api_response_header(api, c->version) == 1) {
        (void)cursor_u8(&cursor);
    }
    rv = kafka_decode(api->response, &cursor, c->version, &arena, response);
    if (rv != 0) {
        oracle_violation(c->teller->w->oracle, "teller: an answer to %s that cannot be read", api->name);
    }
    c->busy = false;
    c->answered(c->teller, response);
    arena_close(&arena);
}

static void on_read(struct env_conn *socket, void *data, ssize_t n)
{
    struct channel *c = data;
    size_t size;

    if (n <= 0) {
        fail(c);
        return;
    }
    c->in_size += (size_t)n;
    if (c->in_size < 4) {
        return;
    }
    size = 4 + ((size_t)c->in[0] << 24 | (size_t)c->in[1] << 16 | (size_t)c->in[2] << 8 | c->in[3]);
    assert(size <= TELLER_RESPONSE_MAX);
    if (c->in_size < size) {
        return;
    }
    c->in_size = 0;
    if (!c->greeted) {
        c->greeted = true;
        send_out(c);
    } else if (c->unreliable && teller_has_trouble(c->teller) && teller_random(c->teller, 2) == 0) {
        oracle_trace(c->teller->w->oracle, "teller: the answer to %s is lost", kafka_api_find(c->key)->name);
        fail(c);
    } else {
        take_answer(c, size);
    }
}

static const struct env_conn_callbacks callbacks = {on_alloc, on_read};

static void on_connect(struct env *env, void *data, int status, struct env_conn *socket)
{
    static const uint8_t api_versions[] = {0, 0, 0, 10, 0, KAFKA_API_API_VERSIONS, 0, 0, 0, 0, 0, 0, 0xff, 0xff};
    static const uint8_t with_name[] = {0, 0, 0, 16, 0, KAFKA_API_API_VERSIONS, 0, 3, 0, 0, 0, 0, 0xff, 0xff, 0,
                                        2, 't', 2, '1', 0};
    struct dialing *d = data;
    struct channel *c = d->channel;

    list_remove(&d->link);
    free(d);
    if (c == NULL) {
        if (status == 0) {
            env_conn_close(env, socket, NULL, NULL);
        }
        return;
    }
    c->dialing = NULL;
    if (status != 0) {
        fail(c);
        return;
    }
    c->socket = socket;
    env_conn_read_start(env, socket, &callbacks, c);
    if (c->unreliable && c->teller->w->io_threads && (c->teller->w->habit == HABIT_VERSION_2 || c->teller->w->charges != NULL)) {
        write_now(c->teller, writing_new(c, with_name, sizeof with_name));
    } else if (c->unreliable) { /* the answer gives the connection its age */
        write_now(c->teller, writing_new(c, api_versions, sizeof api_versions));
    } else {
        c->greeted = true;
        send_out(c);
    }
}

static void dial(struct channel *c)
{
    struct dialing *d = calloc(1, sizeof *d);
    char address[32];

    assert(d != NULL);
    d->channel = c;
    c->dialing = d;
    list_push_back(&c->teller->dials, &d->link);
    snprintf(address, sizeof address, "n%u:9093", c->node);
    if (env_connect(c->teller->env, address, on_connect, d) != 0) {
        list_remove(&d->link);
        free(d);
        c->dialing = NULL; /* the time limit ends the request */
    }
}

void channel_ask(struct channel *c, unsigned node, int16_t key, int16_t version, const void *request,
                 channel_answer_cb answered)
{
    const struct kafka_api *api = kafka_api_find(key);
    struct writer w;
    int rv;

    assert(!c->busy && node != 0);
    if (node != c->node) {
        hang_up(c);
    }
    writer_init(&w, c->out, sizeof c->out);
    writer_i32_be(&w, 0);
    writer_i16_be(&w, key);
    writer_i16_be(&w, version);
    writer_i32_be(&w, 1);
    writer_i16_be(&w, -1);
    if (kafka_api_request_header(api, version) == 2) {
        writer_u8(&w, 0); /* no tagged fields */
    }
    rv = kafka_encode(api->request, &w, version, request);
    assert(rv == 0);
    c->out_size = w.position;
    writer_init(&w, c->out, 4);
    writer_i32_be(&w, (int32_t)c->out_size - 4);
    c->node = node;
    c->key = key;
    c->version = version;
    c->answered = answered;
    c->busy = true;
    c->deadline_ns = env_now_ns(c->teller->env) + c->teller->request_ms * SIM_MS;
    if (c->socket != NULL) {
        send_out(c);
    } else {
        dial(c);
    }
}

bool channel_is_free(struct channel *c)
{
    if (c->busy && env_now_ns(c->teller->env) >= c->deadline_ns) {
        fail(c);
    }
    return !c->busy && env_now_ns(c->teller->env) >= c->wait_ns;
}

void channel_back_off(struct channel *c)
{
    c->wait_ns = env_now_ns(c->teller->env) + teller_random(c->teller, 2 * BACKOFF_MS) * SIM_MS;
}

void channels_open(struct teller *t)
{
    list_init(&t->writes);
    list_init(&t->dials);
    list_init(&t->late);
    for (int i = 0; i < TELLER_CHANNELS; i++) {
        t->channels[i] = (struct channel){.teller = t, .unreliable = i < OF_ZOMBIE, .in = malloc(TELLER_RESPONSE_MAX)};
        assert(t->channels[i].in != NULL);
    }
}

void channels_abandon(struct teller *t)
{
    struct list *pos;

    list_splice_back(&t->writes, &t->late);
    while ((pos = list_pop_front(&t->writes)) != NULL) {
        free(list_entry(pos, struct writing, link));
    }
    while ((pos = list_pop_front(&t->dials)) != NULL) {
        free(list_entry(pos, struct dialing, link));
    }
    for (int i = 0; i < TELLER_CHANNELS; i++) {
        free(t->channels[i].in);
    }
}
