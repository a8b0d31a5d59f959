#include "node/shard/coordinator/txn_coordinator.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/shard/coordinator/coordinator_replica.h"
#include "node/shard/coordinator/txn_live.h"
#include "node/shard/shard_internal.h"
#include "proto/base/mutant.h"

/* A state that is being saved. Not part of the request, because a crash (simulation) frees requests before groups. */
struct saving {
    struct group_proposal proposal;
    struct txn_op *op;
    struct list link;
};

struct live *txn_live_of(struct txn_coordinator *c, const char *key)
{
    struct live *l = find_live(c, key);
    size_t size = strlen(key) + 1;
    if (l != NULL) {
        return l;
    }
    l = calloc(1, sizeof *l + size);
    if (l == NULL) {
        return NULL;
    }
    memcpy(l->key, key, size);
    HASH_ADD(hh, c->table, key, (unsigned)(size - 1), l);
    if (l->hh.tbl == NULL) {
        free(l);
        return NULL;
    }
    return l;
}

static void forget_live(struct txn_coordinator *c)
{
    struct live *l;
    struct live *next;
    HASH_ITER (hh, c->table, l, next) {
        HASH_DEL(c->table, l);
        txn_free(l->leader.unsaved);
        free(l);
    }
}

/* Nothing is remembered of an id that does not exist, or clients could fill the memory with names. */
static void forget_unknown(struct txn_coordinator *c, const char *id)
{
    struct live *l = txns_find(txns_of(c), id) == NULL ? find_live(c, id) : NULL;
    if (l != NULL && !l->leader.is_storing) {
        HASH_DEL(c->table, l);
        free(l);
    }
}

struct txn txn_coordinator_state(const struct txn_coordinator *c, const struct txn *stored, bool presumes)
{
    static const struct txn_leader nothing;
    const struct live *l = find_live(c, stored->id);

    return txn_leader_state(l != NULL ? &l->leader : &nothing, stored, presumes);
}

/* ---- old connections --------------------------------------------------------------------------------------------- */

/* NULL: out of memory. */
static struct txn_offsets_guard *guard_of(struct txn_coordinator *c, const char *group, int64_t producer_id)
{
    char key[CONSUMER_NAME_MAX + 32];

    /* Ids have no such byte at their beginning: a request with one is refused. */
    snprintf(key, sizeof key, "\n%lld %s", (long long)producer_id, group);
    struct live *l = txn_live_of(c, key);
    if (l == NULL) {
        return NULL;
    }
    l->used_ms = now_ms(c);
    return &l->offsets;
}

bool txn_coordinator_admits(struct txn_coordinator *c, const struct coordinator_op *op)
{
    struct txn_offsets_guard *g = guard_of(c, op->u.commit.group, op->u.commit.producer_id);
    struct txn_connection from = {op->age, op->retries};

    return g != NULL && txn_offsets_admit(g, c->age_min, from, op->epoch, op->u.commit.number);
}

void txn_coordinator_renew(struct txn_coordinator *c, const struct coordinator_op *op)
{
    struct txn_offsets_guard *g = guard_of(c, op->u.settle.group, op->u.settle.producer_id);

    if (g != NULL) {
        txn_offsets_abort(g, shards_next_age(c->replica->shard->set), op->epoch, op->u.settle.number);
    }
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static void act(struct txn_coordinator *c, struct txn_op *op, const struct list *behind);

static void finish(struct txn_op *op, int error)
{
    assert(list_empty(&op->link));
    op->error = error;
    shard_op_complete(&op->op);
}

static void fill(const struct txn_coordinator *c, struct txn_op *op, const struct txn *txn)
{
    op->term = c->replica->term;
    if (txn != NULL) {
        op->producer_id = txn->producer_id;
        op->epoch = txn->epoch;
    }
}

/* Let the requests that wait for this id try again, in order. */
static void release_held(struct txn_coordinator *c, const char *id)
{
    struct list ready;
    struct list *pos;
    list_init(&ready);
    list_for_each_safe (at, &c->held) {
        if (strcmp(list_entry(at, struct txn_op, link)->request.id, id) == 0) {
            list_remove(at);
            list_push_back(&ready, at);
        }
    }
    while ((pos = list_pop_front(&ready)) != NULL) {
        struct txn_op *op = list_entry(pos, struct txn_op, link);
        int rv = coordinator_replica_check(coordinator_replica_find(op->op.shard, op->group));
        if (rv != 0) {
            finish(op, rv);
        } else {
            act(c, op, &ready);
        }
    }
}

static void hold(struct txn_coordinator *c, struct txn_op *op)
{
    assert(list_empty(&op->link));
    if (op->until_ms == 0) {
        op->until_ms = now_ms(c) + TXN_HOLD_MS;
    }
    if (now_ms(c) >= op->until_ms) {
        finish(op, ERR_TRANSACTION_BUSY);
        return;
    }
    list_push_back(&c->held, &op->link);
}

/* The markers of a decided transaction are to be written now. Without memory, a later sweep finds it. */
static void give_markers(struct txn_coordinator *c, struct live *l, struct txn_op *op, const struct txn *txn)
{
    assert(txn_is_decided(txn));
    op->txn = txn_copy(txn);
    l->writing_ms = op->txn != NULL ? now_ms(c) : 0;
}

static void saved(struct group_proposal *proposal, int status)
{
    struct saving *saving = container_of(proposal, struct saving, proposal);
    struct txn_op *op = saving->op;
    struct coordinator_replica *r = coordinator_replica_find(op->op.shard, op->group);
    struct txn_coordinator *c = r == NULL ? NULL : coordinator_replica_txns(r);
    struct live *l = c == NULL ? NULL : find_live(c, op->request.id);
    const struct txn *txn = c == NULL || status != 0 ? NULL : txns_find(txns_of(c), op->request.id);
    char id[TXN_ID_MAX + 1];

    assert(!list_empty(&saving->link));
    list_remove(&saving->link);
    free(saving);
    if (l != NULL) {
        l->used_ms = now_ms(c);
        if (txn_step_stored(&l->leader, txn, &op->request, status == 0)) {
            assert(txn != NULL);
            op->lingers = l->prompt && txn_has_reserved(txn);
            l->decided_ms = now_ms(c);
            l->prompt = false;
            give_markers(c, l, op, txn);
        }
    }
    if (status != 0 || c == NULL) {
        /* It may have been saved nevertheless. The client asks the next coordinator, and gets the true answer. */
        finish(op, status == ERR_BUSY ? ERR_BUSY : ERR_NOT_COORDINATOR);
        return;
    }
    fill(c, op, txn);
    snprintf(id, sizeof id, "%s", op->request.id); /* @op may be gone after its answer */
    forget_unknown(c, id);
    finish(op, op->error);
    release_held(c, id);
}

static int propose(struct txn_coordinator *c, struct txn_op *op, struct txn_verdict *v)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__TransactionSave save;
    Cairn__Command__TransactionForget forget = CAIRN__COMMAND__TRANSACTION_FORGET__INIT;
    struct saving *saving = calloc(1, sizeof *saving);
    int rv;

    assert(v->save != v->forget);
    if (saving == NULL) {
        return ERR_NOMEM;
    }

    if (v->forget) {
        forget.id = (char *)(uintptr_t)op->request.id;
        forget.early_ms = op->request.early_ms;
        command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_FORGET_TRANSACTION;
        command.forget_transaction = &forget;
    } else {
        txn_verdict_reserve(v, txns_find(txns_of(c), op->request.id), &op->request);
        txn_command(&v->next, &save);
        command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_SAVE_TRANSACTION;
        command.save_transaction = &save;
    }
    saving->op = op;
    saving->proposal.done = saved;
    saving->proposal.entry = consumer_groups_entry(&command);
    rv = saving->proposal.entry == NULL ? ERR_NOMEM : 0;
    if (rv == 0) {
        saving->proposal.entry->base_offset = -1;
        rv = group_propose(c->replica->group, &saving->proposal);
    }
    if (rv != 0) {
        entry_release(saving->proposal.entry);
        free(saving);
        return rv == ERR_NOT_LEADER ? ERR_NOT_COORDINATOR : rv;
    }
    list_push_back(&c->savings, &saving->link);
    return 0;
}

/* True: @op waits, for its own change or for another one. False: op->error is its answer. The partitions that requests
 * @behind it add are saved with its change. */
static bool carry_out(struct txn_coordinator *c, struct live *l, struct txn_op *op, struct txn_step_result *step,
                      const struct list *behind)
{
    op->error = step->verdict.error;
    switch (step->action) {
    case TXN_ANSWER:
        if (op->request.verb == TXN_DESCRIBE && op->error == 0) {
            op->txn = txn_copy(&step->txn);
            op->error = op->txn == NULL ? ERR_NOMEM : 0;
        }
        return false;
    case TXN_CLOSE:
        op->error = ERR_CLOSED;
        return false;
    case TXN_MARK:
        give_markers(c, l, op, &step->txn);
        return false;
    case TXN_WAIT_FOR_RESUME:
        c->holds_commits = c->replica->awaits_resume = true;
        hold(c, op);
        return true;
    case TXN_WAIT:
        hold(c, op);
        return true;
    case TXN_STORE:
        break;
    }
    list_for_each (pos, behind) {
        txn_verdict_include(&step->verdict, &list_entry(pos, struct txn_op, link)->request);
    }
    int rv = propose(c, op, &step->verdict);
    if (rv != 0) {
        l->leader.is_storing = false; /* nothing was proposed, so what the leader knows is still true */
        op->error = rv;
    }
    return rv == 0;
}

/* This replica leads, and has confirmed that. */
static void act(struct txn_coordinator *c, struct txn_op *op, const struct list *behind)
{
    const struct txn *stored = txns_find(txns_of(c), op->request.id);
    struct live *l = txn_live_of(c, op->request.id);
    const struct txn_input in = {.request = &op->request,
                                 .from = op->from,
                                 .age_min = c->age_min,
                                 .time_ms = group_entry_time(c->replica->group),
                                 .is_paused = c->replica->shard->paused,
                                 .is_full = txns_count(txns_of(c)) >= TXNS_MAX};
    struct txn_step_result step;

    if (l == NULL) {
        finish(op, ERR_NOMEM);
        return;
    }
    op->request.maybe_evicted = txns_evicted_until(txns_of(c)) > consumer_groups_time(c->replica->fsm);
    txn_step(&l->leader, stored, &in, &step);
    fill(c, op, stored != NULL ? &step.txn : NULL);
    op->number = step.verdict.number;
    op->commits_previous = step.commits_previous;
    if (op->from.age != 0 && step.action != TXN_CLOSE && !txn_is_strange(step.verdict.error)) {
        l->used_ms = now_ms(c);
    }
    l->prompt = l->prompt || (step.used_reserved && now_ms(c) - l->decided_ms < TXN_LINGER_MS);
    if (!carry_out(c, l, op, &step, behind)) {
        forget_unknown(c, op->request.id);
        if (op->request.verb == TXN_MARKED) {
            release_held(c, op->request.id);
        }
        finish(op, op->error);
    }
    txn_verdict_close(&step.verdict);
}

static void confirmed(struct group_barrier *barrier, int status)
{
    struct txn_op *op = container_of(barrier, struct txn_op, barrier);
    struct coordinator_replica *r = coordinator_replica_find(op->op.shard, op->group);
    int rv = status != 0 ? ERR_NOT_COORDINATOR : coordinator_replica_check(r);
    if (rv != 0) {
        finish(op, rv);
        return;
    }
    act(coordinator_replica_txns(r), op, &coordinator_replica_txns(r)->held);
}

void txn_op_run(struct shard *shard, struct shard_op *shard_op)
{
    struct txn_op *op = container_of(shard_op, struct txn_op, op);
    struct coordinator_replica *r = coordinator_replica_find(shard, op->group);
    int rv = coordinator_replica_check(r);

    op->txn = NULL;
    op->lingers = false;
    op->until_ms = 0;
    list_init(&op->link);
    if (rv != 0) {
        finish(op, rv);
        return;
    }
    /* A leader that was deposed and does not know it must answer nothing, not even "this was done before". */
    if (op->request.verb != TXN_MARKED && !group_confirmed(coordinator_replica_txns(r)->replica->group) &&
        !MUTANT(TRANSACTION_BEFORE_BARRIER)) {
        op->barrier.done = confirmed;
        rv = group_barrier(coordinator_replica_txns(r)->replica->group, &op->barrier);
        if (rv != 0) {
            finish(op, rv == ERR_NOT_LEADER ? ERR_NOT_COORDINATOR : rv);
        }
        return;
    }
    act(coordinator_replica_txns(r), op, &coordinator_replica_txns(r)->held);
}

void txn_coordinator_wake(struct txn_coordinator *c)
{
    struct list held;
    struct list *pos;

    if (!c->holds_commits) {
        return;
    }
    if (c->replica->shard->paused) {
        c->replica->awaits_resume = true;
        return;
    }
    c->holds_commits = false;
    list_init(&held);
    list_splice_back(&held, &c->held);
    while ((pos = list_pop_front(&held)) != NULL) {
        txn_op_run(c->replica->shard, &list_entry(pos, struct txn_op, link)->op);
    }
}

void txn_coordinator_end_holds(struct txn_coordinator *c)
{
    struct list held;
    struct list *pos;
    list_init(&held);
    list_splice_back(&held, &c->held);
    while ((pos = list_pop_front(&held)) != NULL) {
        hold(c, list_entry(pos, struct txn_op, link));
    }
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

struct txn_coordinator *txn_coordinator_new(struct replica *replica)
{
    struct txn_coordinator *c = calloc(1, sizeof *c);
    if (c != NULL) {
        c->replica = replica;
        list_init(&c->held);
        list_init(&c->savings);
    }
    return c;
}

void txn_coordinator_free(struct txn_coordinator *c)
{
    if (c != NULL) {
        assert(list_empty(&c->held));
        assert(list_empty(&c->savings));
        forget_live(c);
        free(c);
    }
}

void txn_coordinator_lead(struct txn_coordinator *c)
{
    c->age_min = shards_next_age(c->replica->shard->set);
    c->lead_ms = c->scanned_ms = now_ms(c);
    c->lead_entry_ms = group_entry_time(c->replica->group);
    c->scans_again = !MUTANT(DEADLINE_RESTARTS_ID_SCAN);
}

uint64_t txn_coordinator_age_min(const struct txn_coordinator *c)
{
    return c->age_min;
}

void txn_coordinator_step_down(struct txn_coordinator *c)
{
    struct list *pos;
    while ((pos = list_pop_front(&c->held)) != NULL) {
        finish(list_entry(pos, struct txn_op, link), ERR_NOT_COORDINATOR);
    }
    forget_live(c); /* proposals under way look for their id again when they end */
}

void txn_coordinator_abandon(struct txn_coordinator *c)
{
    struct list *pos;
    while ((pos = list_pop_front(&c->savings)) != NULL) {
        free(list_entry(pos, struct saving, link));
    }
    list_init(&c->held);
}
