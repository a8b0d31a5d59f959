#include "client/src/engine/transaction.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/call.h"
#include "client/src/engine/producer.h"
#include "proto/base/mutant.h"
#include "proto/native/native.pb-c.h"

#define CALL_TIMEOUT_MS 10000 /* then a new call is made */
#define PROTOCOL_VERSION 2 /* of transactions: a batch adds its partition, and a commit raises the epoch */
#define RETRY_MS 50
#define CHAIN_MS 50 /* the longest pause between chained transactions */

/* Wakes threads of the program. Locked. */
static void tell(struct producer *p)
{
    struct producer_host *host = p->accum.host;

    if (host->changed != NULL) {
        host->changed(host);
    }
}

static void go_to(struct producer *p, enum transaction_state state, int error, const char *text)
{
    struct transaction *t = &p->transaction;

    accum_lock(&p->accum);
    if (t->state == TRANSACTION_COMMITTING) {
        t->outcome = error;
    }
    t->chained = state == TRANSACTION_READY && t->state == TRANSACTION_COMMITTING && t->chains;
    t->state = state;
    t->error = error;
    snprintf(t->text, sizeof t->text, "%s", text);
    tell(p);
    accum_unlock(&p->accum);
    engine_wake_at(p->engine, 0);
}

static bool takes_records(const struct transaction *t)
{
    return t->state == TRANSACTION_OPEN || t->state == TRANSACTION_FLUSHING;
}

void transaction_fail(struct producer *p, int error, const char *text)
{
    struct transaction *t = &p->transaction;

    if (t->error == 0 && takes_records(t)) {
        t->error = error;
        snprintf(t->text, sizeof t->text, "%s", text);
        tell(p);
    }
}

void transaction_told(struct producer *p, const struct batch *b)
{
    char text[2 * ERRMSG_SIZE];

    if (b->status == 0 || !takes_records(&p->transaction) || MUTANT(COMMIT_WITHOUT_A_RECORD)) {
        return;
    }
    snprintf(text, sizeof text, "a record of topic %.100s partition %u was not written: %.150s",
             b->partition->topic->name, b->partition->partition, b->text != NULL ? b->text : err_text(b->status));
    transaction_fail(p, b->status == ERR_PRODUCER_FENCED ? b->status : ERR_TRANSACTION_STATE, text);
}

/* ---- calls to the coordinator ------------------------------------------------------------------------------------ */

static void later(struct producer *p)
{
    p->transaction.retry_ns = p->engine->now_ns + RETRY_MS * NS_PER_MS;
    engine_wake_at(p->engine, p->transaction.retry_ns);
}

static void ask(struct producer *p, const ProtobufCMessage *m,
                void (*done)(struct engine_call *call, int status, const struct frame *frame))
{
    struct transaction *t = &p->transaction;

    t->call = call_start(p->engine, m, t->coordinator, CALL_TIMEOUT_MS * NS_PER_MS, done, p);
    if (t->call == NULL) {
        later(p);
    }
}

static void call_ended(struct producer *p, const struct engine_call *call)
{
    p->transaction.call = NULL;
    p->transaction.coordinator = call->target;
}

/* Without an answer, and after errors that pass, the same is asked again. */
static bool is_final(int status)
{
    return status != 0 && status != ERR_TIMEOUT && status != ERR_UNKNOWN_OUTCOME && status != ERR_SHUTDOWN &&
           !err_retriable(status);
}

/* Another producer has the id now, whichever number tells it. */
static bool is_fenced(int status)
{
    return status == ERR_PRODUCER_FENCED || status == ERR_PRODUCER_MAPPING;
}

static const char *reason(int status, const struct engine_call *call)
{
    if (status == ERR_VERSION) {
        return "the cluster's upgrade is not finalized";
    }
    return is_fenced(status)
               ? "another producer has taken over the transactional id, or the transaction was open for longer "
                 "than transaction_timeout_ms"
               : call->text;
}

static bool take_epoch(struct producer *p, int64_t id, int32_t epoch)
{
    if (id < 0 || epoch < 0 || epoch > INT16_MAX) {
        return false;
    }
    p->producer_id = id;
    p->producer_epoch = (int16_t)epoch;
    return true;
}

static int renewed(struct producer *p, const struct frame *frame)
{
    Cairn__Native__InitTransactionsResponse *m =
        cairn__native__init_transactions_response__unpack(NULL, frame->header.message_length, frame->message);
    int rv = 0;

    if (m == NULL) {
        return ERR_MALFORMED;
    }
    if (m->version < PROTOCOL_VERSION) {
        rv = ERR_VERSION;
    } else if (!take_epoch(p, m->producer_id, m->producer_epoch)) {
        rv = ERR_MALFORMED;
    }
    cairn__native__init_transactions_response__free_unpacked(m, NULL);
    return rv;
}

static void renew_done(struct engine_call *call, int status, const struct frame *frame)
{
    struct producer *p = call->owner;

    call_ended(p, call);
    if (status == 0) {
        status = renewed(p, frame);
    }
    if (status == 0) {
        go_to(p, TRANSACTION_READY, 0, "");
    } else if (is_final(status)) {
        go_to(p, TRANSACTION_STOPPED, is_fenced(status) ? ERR_PRODUCER_FENCED : status, reason(status, call));
    } else {
        accum_lock(&p->accum);
        snprintf(p->transaction.text, sizeof p->transaction.text, "%s", call->text); /* for those that wait in vain */
        accum_unlock(&p->accum);
        later(p);
    }
}

static void renew(struct producer *p)
{
    Cairn__Native__InitTransactionsRequest m = CAIRN__NATIVE__INIT_TRANSACTIONS_REQUEST__INIT;

    m.transactional_id = p->config.transactional_id;
    m.producer_id = p->producer_id;
    m.producer_epoch = p->producer_id >= 0 ? p->producer_epoch : -1;
    m.timeout_ms = p->config.transaction_timeout_ms;
    ask(p, &m.base, renew_done);
}

void transaction_add(struct producer *p, struct producer_partition *pp)
{
    struct transaction *t = &p->transaction;

    if (pp->added_in != t->number) {
        t->chains = t->partitions == 0 ? p->engine->now_ns < t->idle_ns : t->chains;
        t->partitions++;
        t->used = true;
        pp->added_in = t->number;
    }
}

static void count_end(struct transaction *t)
{
    t->number++;
    t->used = false;
    t->partitions = 0;
}

/* False: the next epoch must be asked for. */
static bool take_next_epoch(struct producer *p, const struct frame *frame)
{
    Cairn__Native__CommitTransactionResponse *m =
        cairn__native__commit_transaction_response__unpack(NULL, frame->header.message_length, frame->message);
    bool valid = m != NULL && take_epoch(p, m->producer_id, m->producer_epoch);

    if (m != NULL) {
        cairn__native__commit_transaction_response__free_unpacked(m, NULL);
    }
    return valid;
}

static void commit_done(struct engine_call *call, int status, const struct frame *frame)
{
    struct producer *p = call->owner;
    struct transaction *t = &p->transaction;
    bool repeated = t->commit_repeated || call->sent > 1;

    call_ended(p, call);
    if (status == 0) {
        count_end(t);
        t->idle_ns = p->engine->now_ns + CHAIN_MS * NS_PER_MS;
        go_to(p, take_next_epoch(p, frame) ? TRANSACTION_READY : TRANSACTION_RENEWING, 0, "");
    } else if (!is_final(status)) {
        t->commit_repeated = t->commit_repeated || call->sent > 0;
        later(p);
    } else if (repeated) { /* an earlier attempt may have succeeded, and then another producer took over */
        go_to(p, TRANSACTION_STOPPED, ERR_UNKNOWN_OUTCOME, reason(status, call));
    } else {
        go_to(p, TRANSACTION_OPEN, is_fenced(status) ? ERR_PRODUCER_FENCED : ERR_TRANSACTION_STATE,
              reason(status, call));
    }
}

static void send_commit(struct producer *p)
{
    Cairn__Native__CommitTransactionRequest m = CAIRN__NATIVE__COMMIT_TRANSACTION_REQUEST__INIT;

    m.transactional_id = p->config.transactional_id;
    m.producer_id = p->producer_id;
    m.producer_epoch = p->producer_epoch;
    m.raises = true;
    m.chain = p->transaction.chains ? p->transaction.partitions : 0;
    ask(p, &m.base, commit_done);
}

/* ---- what the program wants -------------------------------------------------------------------------------------- */

int transaction_begin(struct producer *p)
{
    struct transaction *t = &p->transaction;

    switch (t->state) {
    case TRANSACTION_READY:
        t->state = TRANSACTION_OPEN;
        t->offsets_sent = false;
        return 0;
    case TRANSACTION_RENEWING:
        return ERR_TRANSACTION_BUSY;
    case TRANSACTION_STOPPED:
        return t->error;
    case TRANSACTION_OPEN:
    case TRANSACTION_FLUSHING:
    case TRANSACTION_COMMITTING:
        break;
    }
    return ERR_TRANSACTION_STATE;
}

void transaction_commit(struct producer *p)
{
    struct transaction *t = &p->transaction;
    bool wake;

    accum_lock(&p->accum);
    if (t->state == TRANSACTION_OPEN) {
        t->state = TRANSACTION_FLUSHING;
        t->commit_repeated = false;
        p->accum.flushing++;
        t->flush = accum_flush(&p->accum, &wake);
    }
    accum_unlock(&p->accum);
    engine_wake_at(p->engine, 0);
}

void transaction_use(struct producer *p)
{
    p->transaction.used = true;
}

void transaction_abort(struct producer *p)
{
    struct transaction *t = &p->transaction;

    if (!takes_records(t) && !(t->state == TRANSACTION_READY && t->chained)) {
        return;
    }
    if (t->call != NULL) {
        call_cancel(t->call);
        t->call = NULL;
    }
    accum_lock(&p->accum);
    p->accum.flushing -= t->state == TRANSACTION_FLUSHING;
    t->outcome = takes_records(t) ? ERR_CANCELLED : t->outcome;
    t->state = TRANSACTION_RENEWING;
    t->error = 0;
    t->text[0] = '\0';
    tell(p);
    accum_unlock(&p->accum);
    count_end(t);
    t->chains = false;
    producer_drop(p);
    engine_wake_at(p->engine, 0);
}

/* ---- the engine's turn ------------------------------------------------------------------------------------------- */

/* Returns the state, which a thread of the program may just have changed. */
static enum transaction_state look(struct producer *p)
{
    struct transaction *t = &p->transaction;
    enum transaction_state state;

    accum_lock(&p->accum);
    if (t->state == TRANSACTION_FLUSHING && (t->error != 0 || accum_flushed(&p->accum, t->flush))) {
        p->accum.flushing--;
        t->state = t->error != 0 ? TRANSACTION_OPEN : TRANSACTION_COMMITTING;
        t->outcome = t->error;
        if (t->error != 0) { /* else the program waits on */
            tell(p);
        }
    }
    if (t->state == TRANSACTION_READY && t->chained && p->engine->now_ns >= t->idle_ns) {
        t->state = TRANSACTION_RENEWING;
        t->chains = false;
    }
    state = t->state;
    accum_unlock(&p->accum);
    return state;
}

void transaction_turn(struct producer *p)
{
    struct transaction *t = &p->transaction;
    enum transaction_state state = look(p);

    if (t->call != NULL) {
        return;
    }
    if (p->engine->now_ns < t->retry_ns) {
        engine_wake_at(p->engine, t->retry_ns);
        return;
    }
    switch (state) {
    case TRANSACTION_RENEWING:
        renew(p);
        break;
    case TRANSACTION_COMMITTING:
        if (t->used) {
            send_commit(p);
        } else {
            go_to(p, TRANSACTION_READY, 0, ""); /* it was empty */
        }
        break;
    case TRANSACTION_READY:
        if (t->chained) {
            engine_wake_at(p->engine, t->idle_ns);
        }
        break;
    case TRANSACTION_OPEN:
    case TRANSACTION_FLUSHING:
    case TRANSACTION_STOPPED:
        break;
    }
}

void transaction_close(struct producer *p)
{
    if (p->transaction.call != NULL) {
        call_cancel(p->transaction.call);
        p->transaction.call = NULL;
    }
}
