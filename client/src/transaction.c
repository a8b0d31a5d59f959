/* The public calls of transactions. client/src/engine/transaction.h does the work. */
#include <stdio.h>
#include <string.h>

#include "client/src/admin_call.h"
#include "client/src/consumer.h"
#include "client/src/producer.h"
#include "client/src/transaction_input.h"
#include "proto/native/native.pb-c.h"

/* Every call begins with this one. On success the producer is locked, and leave() must follow. */
static int enter(struct cairn_producer *p, const char *what, struct cairn_error *error)
{
    int rv = client_check_waits(CLIENT_OF(p), what, error);

    if (rv != 0) {
        return rv;
    }
    if (!producer_has_transactions(p->engine)) {
        return error_set(error, ERR_INVALID, "%s: the producer has no transactions: set its option transactional_id",
                         what);
    }
    uv_mutex_lock(&p->mutex);
    if (p->ending) {
        uv_mutex_unlock(&p->mutex);
        return error_set(error, ERR_BUSY, "%s: another thread is in a call for the transaction", what);
    }
    p->ending = true;
    return 0;
}

static int leave(struct cairn_producer *p, int rv)
{
    p->ending = false;
    uv_mutex_unlock(&p->mutex);
    return rv;
}

/* Runs @run on the loop thread. Locked, but not meanwhile. */
static void run(struct cairn_producer *p, void (*task)(struct engine *engine, void *arg))
{
    uv_mutex_unlock(&p->mutex);
    driver_run(&p->client->driver, task, p);
    uv_mutex_lock(&p->mutex);
}

static const char *reason(const struct transaction *t, int rv)
{
    return t->text[0] != '\0' ? t->text : err_text(rv);
}

int cairn_producer_begin(struct cairn_producer *p, uint32_t timeout_ms, struct cairn_error *error)
{
    uint64_t deadline_ns = driver_now_ns() + timeout_ms * NS_PER_MS;
    int rv = enter(p, "begin a transaction", error);

    if (rv != 0) {
        return rv;
    }
    if (p->committing) {
        return leave(p,
                     error_set(error, ERR_TRANSACTION_STATE,
                               "begin a transaction: the outcome of the last one is not known yet: commit it again"));
    }
    do {
        rv = transaction_begin(p->engine);
    } while (rv == ERR_TRANSACTION_BUSY && producer_wait(p, deadline_ns));
    p->begin_has_failed = rv != 0;
    if (rv == 0) {
        p->is_begun = true;
        p->sent_before = p->engine->accum.records_sent;
    } else if (rv == ERR_TRANSACTION_BUSY) {
        error_set(error, ERR_TIMEOUT, "begin a transaction: the coordinator was not ready within %u ms: %.140s",
                  timeout_ms, reason(&p->engine->transaction, rv));
        rv = ERR_TIMEOUT;
    } else if (rv == ERR_TRANSACTION_STATE) {
        error_set(error, rv, "begin a transaction: the last one is still open: commit or abort it");
    } else {
        error_set(error, rv, "begin a transaction: %.200s", reason(&p->engine->transaction, rv));
    }
    return leave(p, rv);
}

static void task_commit(struct engine *engine, void *arg)
{
    transaction_commit(((struct cairn_producer *)arg)->engine);
}

int cairn_producer_commit(struct cairn_producer *p, uint32_t timeout_ms, struct cairn_error *error)
{
    uint64_t deadline_ns = driver_now_ns() + timeout_ms * NS_PER_MS;
    int rv = enter(p, "commit the transaction", error);
    const struct transaction *t;

    if (rv != 0) {
        return rv;
    }
    t = &p->engine->transaction;
    if (!p->committing && t->state != TRANSACTION_OPEN) {
        return leave(p, error_set(error, ERR_TRANSACTION_STATE, "commit the transaction: none is open"));
    }
    if (!p->committing) {
        p->committing = true;
        run(p, task_commit);
    }
    while (!transaction_ended(t) && producer_wait(p, deadline_ns)) {
    }
    if (t->state == TRANSACTION_FLUSHING) {
        rv = error_set(error, ERR_TIMEOUT, "commit the transaction: some records were still under way after %u ms",
                       timeout_ms);
    } else if (t->state == TRANSACTION_COMMITTING) {
        rv = error_set(
            error, ERR_UNKNOWN_OUTCOME,
            "commit the transaction: no answer in %u ms, so it is unknown whether it is committed: commit it again",
            timeout_ms);
    } else {
        p->committing = false;
        rv = t->outcome;
        failure_report_end(p, rv == 0);
        if (rv == 0) {
            transaction_input_end(p, true);
        } else {
            error_set(error, rv, "commit the transaction: %.200s", reason(t, rv));
        }
    }
    return leave(p, rv);
}

static void task_abort(struct engine *engine, void *arg)
{
    transaction_abort(((struct cairn_producer *)arg)->engine);
}

int cairn_producer_abort(struct cairn_producer *p, uint32_t timeout_ms, struct cairn_error *error)
{
    uint64_t deadline_ns = driver_now_ns() + timeout_ms * NS_PER_MS;
    int rv = enter(p, "abort the transaction", error);
    const struct transaction *t;

    if (rv != 0) {
        return rv;
    }
    t = &p->engine->transaction;
    run(p, task_abort);
    if (p->committing && (!transaction_ended(t) || t->outcome == 0 || t->outcome == ERR_UNKNOWN_OUTCOME)) {
        return leave(
            p, error_set(error, ERR_TRANSACTION_STATE,
                         "abort the transaction: its commit was sent already: commit it again to learn the outcome"));
    }
    p->committing = false;
    failure_report_end(p, false);
    transaction_input_end(p, false);
    while (t->state == TRANSACTION_RENEWING && producer_wait(p, deadline_ns)) {
    }
    outcomes_clear(&p->engine->outcomes); /* the program knows what became of these records */
    if (t->state == TRANSACTION_RENEWING) {
        rv = error_set(error, ERR_TIMEOUT, "abort the transaction: no answer in %u ms; it will be aborted: %.140s",
                       timeout_ms, reason(t, ERR_TIMEOUT));
    } else if (t->state == TRANSACTION_STOPPED) {
        rv = error_set(error, t->error, "abort the transaction: %.200s", reason(t, t->error));
    }
    return leave(p, rv);
}

/* ---- offsets ----------------------------------------------------------------------------------------------------- */

static void task_use(struct engine *engine, void *arg)
{
    transaction_use(((struct cairn_producer *)arg)->engine);
}

/* The transaction's coordinator must know of the group before its offsets come. */
static int add_group(struct cairn_producer *p, const struct membership_transaction *t, char *group, uint32_t timeout_ms,
                     struct cairn_error *error)
{
    Cairn__Native__AddToTransactionRequest m = CAIRN__NATIVE__ADD_TO_TRANSACTION_REQUEST__INIT;

    m.transactional_id = admin_borrow(t->id);
    m.producer_id = t->producer_id;
    m.producer_epoch = t->epoch;
    m.group = group;
    return admin_ask(p->client, &m, timeout_ms, "send offsets with the transaction", NULL, error);
}

int cairn_producer_send_offsets(struct cairn_producer *p, struct cairn_consumer *c, uint32_t timeout_ms,
                                struct cairn_error *error)
{
    static const char what[] = "send offsets with the transaction";
    struct membership_transaction with;
    int rv = client_check_waits(CLIENT_OF(c), what, error);

    if (rv == 0) {
        rv = transaction_input_check(c, what, error);
    }
    rv = rv == 0 ? enter(p, what, error) : rv;
    if (rv != 0) {
        return rv;
    }
    if (p->engine->transaction.state != TRANSACTION_OPEN || p->engine->transaction.offsets_sent) {
        return leave(p, error_set(error, ERR_TRANSACTION_STATE, "%s: %s", what,
                                  p->engine->transaction.offsets_sent ? "they were sent already" : "none is open"));
    }
    if (!transaction_input_bind(c, p)) {
        transaction_fail(p->engine, ERR_TRANSACTION_STATE, "its input comes again, because of an earlier abort");
        return leave(p, error_set(error, ERR_TRANSACTION_STATE,
                                  "%s: an abort has rewound the consumer: abort this transaction too, and poll for "
                                  "the records again",
                                  what));
    }
    /* Once only: if an attempt arrives late, it brings the same offsets. */
    p->engine->transaction.offsets_sent = true;
    with = (struct membership_transaction){
        .id = p->config.transactional_id, .producer_id = p->engine->producer_id, .epoch = p->engine->producer_epoch};
    run(p, task_use);
    uv_mutex_unlock(&p->mutex);
    rv = add_group(p, &with, c->config.group.id, timeout_ms, error);
    rv = rv == 0 ? consumer_commit_with(c, &with, p->failure_report, timeout_ms, error) : rv;
    if (rv == ERR_PRODUCER_MAPPING) {
        rv = error_set(error, ERR_PRODUCER_FENCED, "%s: another producer has taken over the transactional id", what);
    }
    uv_mutex_lock(&p->mutex);
    if (rv != 0) {
        transaction_fail(p->engine, ERR_TRANSACTION_STATE, "the consumer's offsets could not be sent with it");
    }
    return leave(p, rv);
}
