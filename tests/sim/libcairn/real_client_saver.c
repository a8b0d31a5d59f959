/* Transactions with libcairn, in the topic of the teller (client_teller.c). The producer commits and aborts, dies in
 * the middle, and is replaced by another one with the same id, sometimes while it still works. A consumer reads what is
 * committed. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/consumer.h"
#include "client/src/engine/producer.h"
#include "tests/sim/libcairn/real_client.h"
#include "tests/sim/workload/transfers.h"

#define TICK_MS 5
#define HASTY_STEPS 4 /* the end, the beginning, and two records */
#define ABORT_PERCENT 30
#define REPLACE_EVERY 200 /* ticks; mean */

struct saver {
    struct real_driver driver;
    struct client_tick tick;
    struct env *env;
    struct workload *w;
    struct producer_host host;
    struct producer *lib;
    struct producer *zombie; /* the producer before, which does not know yet that it was replaced */
    struct consumer *reader;
    struct transfers transfers;
    int sent; /* records of the present transaction */
    bool ending;
    bool is_replaced; /* from time to time. If not, its records have more time to fail */
    bool fresh; /* a transaction was committed that had begun after healing */
};

static uint64_t host_now_ns(struct producer_host *host)
{
    return env_now_ns(container_of(host, struct saver, host)->env);
}

static void open_producer(struct saver *s)
{
    struct producer_config config;
    int rv;

    producer_config_init(&config);
    snprintf(config.transactional_id, sizeof config.transactional_id, "saver");
    config.transaction_timeout_ms = 10000;
    config.accum.delivery_timeout_ms = (uint32_t)(real_draw(s->env, 0, 1) == 0 ? real_draw(s->env, 100, 2000) : 30000);
    rv = producer_new(&s->driver.engine, &s->host, &config, &s->lib);
    assert(rv == 0);
    (void)rv;
}

static void tell(const struct saver *s, const char *what)
{
    oracle_trace(s->w->oracle, "saver: %s transaction %u, id %" PRId64 " epoch %d", what, s->transfers.n - 1,
                 s->lib->producer_id, s->lib->producer_epoch);
}

/* The producer dies, or is taken for dead and still works: then it commits what is complete, before or after its
 * successor takes over. */
static void replace(struct saver *s)
{
    struct producer *before = s->lib;
    struct transfer *t = s->transfers.n > 0 ? transfers_present(&s->transfers) : NULL;
    bool lives = real_draw(s->env, 0, 1) == 0;

    tell(s, lives ? "replaces the producer, which lives, in" : "replaces the producer in");
    if (s->zombie != NULL) {
        producer_close(s->zombie);
        s->zombie = NULL;
    }
    if (t != NULL && t->fate == FATE_OPEN) {
        t->fate = lives && s->sent == 2 ? FATE_MAYBE : FATE_ABORTED;
    }
    if (lives && s->sent == 2) {
        transaction_commit(before); /* if it is open */
    }
    if (lives) {
        s->zombie = before;
    } else {
        producer_close(before);
    }
    s->ending = false;
    open_producer(s);
}

/* False: not now. */
static bool send_record(struct saver *s, struct producer *to)
{
    uint64_t value[3];
    unsigned account = transfers_record(&s->transfers, s->sent, value);
    struct accum_record r = {.topic = TRANSFERS_TOPIC,
                             .partition = (int32_t)account,
                             .key_length = -1,
                             .value = value,
                             .value_length = sizeof value,
                             .timestamp_ms = env_wall_ms(s->env)};
    bool wake;
    int rv = accum_append(&to->accum, &r, &wake);

    env_wake(s->env);
    return rv == 0;
}

static void begin(struct saver *s)
{
    if (transaction_begin(s->lib) != 0) {
        assert(false);
    }
    transfers_begin(&s->transfers, sim_world_now(s->w->world));
    s->sent = 0;
    tell(s, "begins");
}

/* All records are sent, or the transaction cannot be committed any more. */
static void end(struct saver *s)
{
    struct transfer *t = transfers_present(&s->transfers);

    if (s->lib->transaction.error != 0 || real_draw(s->env, 0, 99) < ABORT_PERCENT) {
        t->fate = FATE_ABORTED;
        transaction_abort(s->lib);
        tell(s, "aborts");
    } else {
        t->fate = FATE_MAYBE;
        tell(s, "commits");
        s->ending = true;
        transaction_commit(s->lib);
    }
    env_wake(s->env);
}

static void ended(struct saver *s)
{
    struct transfer *t = transfers_present(&s->transfers);
    int outcome = s->lib->transaction.outcome;

    s->ending = false;
    tell(s, outcome == 0 ? "has committed" : err_name(outcome));
    if (outcome == 0) {
        t->fate = FATE_COMMITTED;
        s->fresh |= s->w->healed_ns != 0 && t->begun_ns >= s->w->healed_ns;
        oracle_counts(s->w->oracle)->real_transactions++;
    } else if (outcome != ERR_UNKNOWN_OUTCOME) {
        if (t->seen != 0) {
            oracle_violation(s->w->oracle, "saver: transaction %u was read, and its commit was told as refused: %s",
                             s->transfers.n - 1, err_name(outcome));
        }
        t->fate = FATE_ABORTED;
        transaction_abort(s->lib);
        env_wake(s->env);
    }
}

static void write_on(struct saver *s)
{
    if (s->ending) {
        if (transaction_ended(&s->lib->transaction)) {
            ended(s);
        }
        return;
    }
    switch (s->lib->transaction.state) {
    case TRANSACTION_READY:
        if (!s->w->stop) {
            begin(s);
        }
        break;
    case TRANSACTION_OPEN:
        if (s->sent == 2 || s->lib->transaction.error != 0) {
            end(s);
        } else if (send_record(s, s->lib)) {
            s->sent++;
        }
        break;
    case TRANSACTION_STOPPED:
        replace(s);
        break;
    case TRANSACTION_RENEWING:
    case TRANSACTION_FLUSHING:
    case TRANSACTION_COMMITTING:
        break;
    }
}

static void read_on(struct saver *s)
{
    struct chunk *chunk;
    bool wake;

    while ((chunk = consumer_take(s->reader, &wake)) != NULL) {
        const uint8_t *at = chunk->bytes;
        size_t left = chunk->size;
        struct record_batch_header h;

        while (chunk->status == 0 && left > 0 && record_batch_peek(at, left, &h) == 0) {
            struct record_iter it;
            struct record record;
            if (!record_batch_is_control(&h) && record_iter_init(&it, at, h.size, NULL) == 0) {
                while (record_iter_next(&it, &record)) {
                    if (record.offset >= chunk->begin) {
                        transfers_read(&s->transfers, s->w->oracle, chunk->partition->partition, &record);
                    }
                }
            }
            at += h.size;
            left -= h.size;
        }
        chunk_free(chunk);
    }
}

static void tick(void *data)
{
    struct saver *s = data;

    if (s->is_replaced && s->w->healed_ns == 0 && real_draw(s->env, 0, REPLACE_EVERY) == 0) {
        replace(s);
    }
    write_on(s);
    read_on(s);
}

/* The records of a hasty producer's next transaction meet the markers of its last one. */
static void after_turn(struct real_driver *d)
{
    struct saver *s = container_of(d, struct saver, driver);

    if (s->transfers.self % 2 == 0 && s->ending && transaction_ended(&s->lib->transaction)) {
        for (int step = 0; step < HASTY_STEPS; step++) {
            write_on(s);
        }
    }
}

static void *start(struct env *env, struct workload *w)
{
    struct saver *s = calloc(1, sizeof *s);
    struct consumer_config reading;
    bool wake;
    int rv;

    assert(s != NULL);
    s->env = env;
    s->w = w;
    s->host.now_ns = host_now_ns;
    s->transfers.self = env_random(env);
    s->is_replaced = real_draw(env, 0, 1) == 0;
    real_driver_start_plain(&s->driver, env, "saver", w->n_nodes, after_turn);
    real_driver_draw_rack(&s->driver, w);
    open_producer(s);
    consumer_config_init(&reading);
    reading.on_out_of_range = POLICY_EARLIEST;
    rv = consumer_new(&s->driver.engine, NULL, &reading, &s->reader);
    for (uint32_t i = 0; rv == 0 && i < TRANSFERS_ACCOUNTS; i++) {
        rv = consumer_assign(s->reader, TRANSFERS_TOPIC, i, CONSUMER_EARLIEST, &wake);
    }
    assert(rv == 0);
    client_tick_start(&s->tick, env, TICK_MS, tick, s);
    return s;
}

static void saver_abandon(void *client)
{
    struct saver *s = client;

    s->driver.dead = true;
    if (s->zombie != NULL) {
        producer_close(s->zombie);
    }
    producer_close(s->lib);
    consumer_close(s->reader);
    real_driver_abandon(&s->driver);
    free(s->transfers.v);
    free(s);
}

static bool is_fresh(const void *client)
{
    return ((const struct saver *)client)->fresh;
}

static bool is_idle(const void *client)
{
    const struct saver *s = client;
    return s->w->stop && !s->ending && s->lib->transaction.state == TRANSACTION_READY &&
           transfers_torn(&s->transfers) < 0;
}

static void describe(const void *client, char *out, size_t size)
{
    const struct saver *s = client;
    const struct transaction *t = &s->lib->transaction;
    size_t n = (size_t)snprintf(
        out, size, "transaction %u, state %d, error %s \"%s\", sent %d, call %d, torn %" PRId64 ";", s->transfers.n,
        t->state, err_name(t->error), t->text, s->sent, t->call != NULL, transfers_torn(&s->transfers));

    if (n < size) {
        real_driver_describe(&s->driver, out + n, size - n);
    }
}

const struct client_kind client_real_saver = {"real saver", start, saver_abandon, is_fresh, is_idle, describe};
