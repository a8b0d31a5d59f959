/* The exactly-once loop, made of the public calls of consumers and transactions. */
#include <sys/param.h>
#include <time.h>

#include "client/src/consumer.h"
#include "client/src/producer.h"
#include "client/src/transaction_input.h"

#define PAUSE_MS 100 /* after a failure, so that a program that calls again does not spin */

static const char what[] = "transform";

struct transform {
    struct cairn_producer *producer;
    struct cairn_consumer *consumer;
    uint32_t step_ms; /* no step is worth more time than the whole transaction has */
    struct cairn_error *error;
};

static int commit(const struct transform *t)
{
    int rv = cairn_producer_commit(t->producer, t->step_ms, t->error);

    if (rv == ERR_UNKNOWN_OUTCOME && !t->producer->committing) { /* another call would not help */
        return error_set(t->error, ERR_PRODUCER_FENCED,
                         "%s: the producer was fenced during a commit, which may have succeeded: close it and the "
                         "consumer",
                         what);
    }
    return rv;
}

/* Aborts after the error @rv. Returns what the program must know: @rv, unless the abort fails for good. */
static int abort_after(const struct transform *t, int rv)
{
    struct cairn_error error;
    int aborted = cairn_producer_abort(t->producer, t->step_ms, &error);

    return aborted == 0 || aborted == ERR_TIMEOUT ? rv : error_set(t->error, aborted, "%s", error.text);
}

/* Ends the transaction, whose offsets or commit have ended with @rv. */
static int finish(const struct transform *t, int rv)
{
    if (rv == 0 || rv == ERR_UNKNOWN_OUTCOME) {
        return rv; /* the next call learns the outcome */
    }
    /* Rebalances are normal: the records come again, here or to another member. */
    bool is_rebalance = rv == ERR_ILLEGAL_GENERATION || rv == ERR_UNKNOWN_MEMBER || rv == ERR_REBALANCE ||
                        rv == ERR_STALE_MEMBER_EPOCH || rv == ERR_FENCED_MEMBER_EPOCH;

    if (rv == ERR_PRODUCER_FENCED && t->producer->is_begun &&
        cairn_producer_abort(t->producer, t->step_ms, NULL) == 0) {
        return error_set(t->error, ERR_TIMEOUT, "%s: the transaction took longer than transaction_timeout_ms", what);
    }
    return rv == ERR_PRODUCER_FENCED ? rv : abort_after(t, is_rebalance ? 0 : rv);
}

static int process_all(const struct transform *t, struct cairn_records *records, cairn_transform_callback process,
                       void *arg)
{
    struct cairn_record record;
    uint32_t max = t->producer->transform_max;
    uint32_t n = 0;
    int rv = cairn_producer_begin(t->producer, t->step_ms, t->error);

    if (rv != 0) {
        return rv; /* the records were not taken, so they come again */
    }
    /* The callback may commit the transaction with cairn_consumer_fail(). The next poll then has the rest. */
    for (; t->producer->is_begun && (max == 0 || n < max) && cairn_records_next(records, &record); n++) {
        t->error->text[0] = '\0';
        rv = process(arg, t->producer, records, &record, t->error);
        if (rv != 0 && t->error->text[0] == '\0') {
            error_set(t->error, rv, "%s: the callback has failed for %.100s partition %d offset %lld", what,
                      records->topic, records->partition, (long long)record.offset);
        }
        if (rv != 0) {
            t->error->code = rv;
            t->producer->transform_max = MAX(n, 1U); /* the next round commits what has succeeded so far */
            return t->producer->committing ? rv : abort_after(t, rv);
        }
        if (records->done_by_record) {
            (void)cairn_consumer_done(t->consumer, records->topic, records->partition, record.offset);
        }
    }
    t->producer->transform_max = n == max ? 2 * max : 0;
    if (!t->producer->is_begun) {
        return 0;
    }
    rv = cairn_producer_send_offsets(t->producer, t->consumer, t->step_ms, t->error);
    if (rv == ERR_UNKNOWN_OUTCOME) {
        return abort_after(t, rv);
    }
    return finish(t, rv == 0 ? commit(t) : rv);
}

static int run(const struct transform *t, uint32_t timeout_ms, cairn_transform_callback process, void *arg)
{
    struct cairn_records *records;

    if (t->producer->committing) {
        return finish(t, commit(t));
    }
    (void)transaction_input_bind(t->consumer, t->producer);
    int rv = cairn_consumer_poll(t->consumer, timeout_ms, &records, t->error);
    return rv == 0 && records != NULL ? process_all(t, records, process, arg) : rv;
}

int cairn_producer_transform(struct cairn_producer *producer, struct cairn_consumer *consumer, uint32_t timeout_ms,
                             cairn_transform_callback process, void *arg, struct cairn_error *error)
{
    struct cairn_error failure; /* @error may be NULL, and is written only if the call fails */
    int rv = ARGUMENTS(what, error, {"producer", producer}, {"consumer", consumer}, {"process", process ? "" : NULL});

    if (rv == 0) {
        rv = client_check_waits(consumer->client, what, error);
    }
    if (rv == 0) {
        rv = transaction_input_check(consumer, what, error);
    }
    if (rv != 0) {
        return rv;
    }
    if (!producer_has_transactions(producer->engine)) {
        return error_set(error, ERR_INVALID, "%s: the producer needs the option transactional_id", what);
    }
    struct transform t = {producer, consumer, producer->config.transaction_timeout_ms, &failure};
    rv = run(&t, timeout_ms, process, arg);
    if (rv != 0) {
        nanosleep(&(struct timespec){.tv_nsec = MIN(timeout_ms, PAUSE_MS) * 1000000L}, nullptr);
    }
    return rv != 0 ? error_set(error, rv, "%s", failure.text) : 0;
}
