#include "tests/sim/libcairn/real_client_transactor.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/src/engine/consumer.h"
#include "client/src/engine/producer.h"
#include "tests/sim/libcairn/real_client.h"
#include "tests/sim/libcairn/real_client_group.h"

#define TIMEOUT_MS 2000
#define PARTS_MAX (CLIENT_TOPICS_MAX * 16)
#define ABORT_PERCENT 20 /* before the offsets are sent, and as many after that */

enum phase {
    PHASE_WORKING,
    PHASE_SENDING,    /* the group and then its offsets are added to the transaction */
    PHASE_COMMITTING, /* until transaction_ended() */
    PHASE_FAILED      /* the next tick aborts */
};

struct range {
    struct group_part *part;
    int64_t begin;
    int64_t end;
};

struct transactor {
    struct real_driver *driver;
    struct workload *w;
    struct consumer *input;
    struct group_ledger *ledger;
    uint64_t member;
    struct producer_host host;
    struct producer *lib;
    enum phase phase;
    bool commits; /* it means to commit the present transaction */
    struct engine_call *adding;
    struct membership_transaction with;
    struct range *ranges;
    size_t n_ranges;
    struct group_part *parts[PARTS_MAX]; /* whose offsets it commits */
    size_t numbers[PARTS_MAX];           /* of these commits in the ledger */
    size_t n_parts;
};

static uint64_t host_now_ns(struct producer_host *host)
{
    return env_now_ns(container_of(host, struct transactor, host)->driver->env);
}

static void open_producer(struct transactor *t)
{
    struct producer_config config;

    producer_config_init(&config);
    (void)snprintf(config.transactional_id, sizeof config.transactional_id, "member-%" PRIu64, t->member);
    config.transaction_timeout_ms = TIMEOUT_MS;
    int rv = producer_new(&t->driver->engine, &t->host, &config, &t->lib);
    assert(rv == 0);
}

struct transactor *transactor_new(struct real_driver *d, struct workload *w, struct consumer *input,
                                  struct group_ledger *ledger, uint64_t member)
{
    struct transactor *t = calloc(1, sizeof *t);

    assert(t != NULL);
    *t = (struct transactor){
        .driver = d, .w = w, .input = input, .ledger = ledger, .member = member, .host.now_ns = host_now_ns};
    open_producer(t);
    return t;
}

void transactor_free(struct transactor *t)
{
    if (t == NULL) {
        return;
    }
    if (t->adding != NULL) {
        call_cancel(t->adding);
    }
    (void)producer_close(t->lib);
    free(t->ranges);
    free(t);
}

void transactor_add(struct transactor *t, struct group_part *part, int64_t begin, int64_t end)
{
    struct range *ranges = realloc(t->ranges, (t->n_ranges + 1) * sizeof *ranges);

    assert(ranges != NULL);
    t->ranges = ranges;
    t->ranges[t->n_ranges++] = (struct range){part, begin, end};
}

static bool draws_abort(const struct transactor *t)
{
    return t->w->healed_ns == 0 && real_draw(t->driver->env, 0, 99) < ABORT_PERCENT;
}

/* The offsets of a transaction that will be aborted stay out of the ledger, so no member may ever be told them. */
static void note_commit(struct transactor *t, const struct membership_offsets *o)
{
    assert(o->parts.count <= PARTS_MAX);
    for (size_t i = 0; i < t->n_ranges; i++) {
        group_processed(t->ranges[i].part, t->ranges[i].begin, t->ranges[i].end);
    }
    t->n_parts = o->parts.count;
    for (size_t i = 0; i < t->n_parts; i++) {
        const struct membership_part *part = &o->parts.items[i];
        struct uuid id;

        memcpy(id.bytes, part->of, sizeof id.bytes);
        t->parts[i] = group_part(t->ledger, &id, part->partition);
        t->numbers[i] = group_commit_begun(t->parts[i], t->member, t->input->group->generation, part->offset);
    }
}

static void on_offsets_sent(struct membership_offsets *o)
{
    struct transactor *t = o->owner;

    t->phase = o->status == 0 && t->commits ? PHASE_COMMITTING : PHASE_FAILED;
    membership_offsets_free(o);
}

static void on_group_added(struct engine_call *call, int status, const struct frame *frame)
{
    struct transactor *t = call->owner;
    struct membership *g = t->input->group;
    struct membership_offsets *o = NULL;

    t->adding = NULL;
    if (status != 0 || g->generation < 0 || membership_processed(g, &o) != 0 || o == NULL) {
        t->phase = PHASE_FAILED;
        return;
    }
    t->commits = !draws_abort(t);
    if (t->commits) {
        note_commit(t, o);
    }
    o->transaction = &t->with;
    o->done = on_offsets_sent;
    o->owner = t;
    int rv = membership_offsets_commit(g, o, TIMEOUT_MS);
    assert(rv == 0);
}

void transactor_end(struct transactor *t)
{
    Cairn__Native__AddToTransactionRequest request = CAIRN__NATIVE__ADD_TO_TRANSACTION_REQUEST__INIT;

    assert(t->phase == PHASE_WORKING);
    if (t->n_ranges == 0) {
        return;
    }
    t->driver->engine.now_ns = env_now_ns(t->driver->env);
    if (transaction_begin(t->lib) != 0 || draws_abort(t)) {
        t->phase = PHASE_FAILED;
        return;
    }
    transaction_use(t->lib);
    t->with =
        (struct membership_transaction){t->lib->config.transactional_id, t->lib->producer_id, t->lib->producer_epoch};
    request.transactional_id = t->lib->config.transactional_id;
    request.producer_id = t->with.producer_id;
    request.producer_epoch = t->with.epoch;
    request.group = t->input->config.group.id;
    t->adding = call_start(&t->driver->engine, &request, 0, TIMEOUT_MS * SIM_MS, on_group_added, t);
    assert(t->adding != NULL);
    t->phase = PHASE_SENDING;
}

static void commit(struct transactor *t)
{
    const struct transaction *transaction = &t->lib->transaction;

    if (t->commits) {
        t->commits = false; /* once */
        if (transaction->state != TRANSACTION_OPEN) {
            t->phase = PHASE_FAILED;
            return;
        }
        transaction_commit(t->lib);
    }
    if (!transaction_ended(transaction)) {
        return;
    }
    if (transaction->outcome != 0) {
        t->phase = PHASE_FAILED;
        return;
    }
    oracle_trace(t->w->oracle, "group: member %" PRIu64 " has committed a transaction", t->member);
    for (size_t i = 0; i < t->n_parts; i++) {
        group_commit_acked(t->w->oracle, t->parts[i], t->numbers[i], false);
    }
    consumer_set_rewind_point(t->input);
    t->n_ranges = 0;
    t->phase = PHASE_WORKING;
}

static void abort_and_go_on(struct transactor *t)
{
    bool wake = false;

    oracle_trace(t->w->oracle, "group: member %" PRIu64 " aborts a transaction", t->member);
    if (t->lib->transaction.state == TRANSACTION_STOPPED) {
        (void)producer_close(t->lib);
        open_producer(t);
    } else {
        transaction_abort(t->lib);
    }
    (void)consumer_rewind(t->input, &wake);
    t->n_ranges = 0;
    t->phase = PHASE_WORKING;
}

enum transactor_step transactor_tick(struct transactor *t)
{
    t->driver->engine.now_ns = env_now_ns(t->driver->env);
    if (t->phase == PHASE_COMMITTING) {
        commit(t);
    }
    if (t->phase == PHASE_FAILED) {
        abort_and_go_on(t);
        return TRANSACTOR_ABORTED;
    }
    return t->phase == PHASE_WORKING ? TRANSACTOR_WORKS : TRANSACTOR_ENDS;
}
