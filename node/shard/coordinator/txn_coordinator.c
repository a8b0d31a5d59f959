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
        txn_free(l->unsaved);
        free(l);
    }
}

/* Nothing is remembered of an id that does not exist, or clients could fill the memory with names. */
static void forget_unknown(struct txn_coordinator *c, const char *id)
{
    struct live *l = txns_find(txns_of(c), id) == NULL ? find_live(c, id) : NULL;
    if (l != NULL && !l->busy) {
        HASH_DEL(c->table, l);
        free(l);
    }
}

struct txn txn_state_after(const struct txn_coordinator *c, const struct txn *stored, bool presumes)
{
    const struct live *l = find_live(c, stored->id);

    if (l != NULL && l->unsaved != NULL) {
        struct txn open = *l->unsaved;
        open.deferred = stored->deferred;
        open.n_deferred = stored->n_deferred;
        return open;
    }
    struct txn txn = txn_is_decided(stored) ? txn_after_markers(stored) : *stored;
    return is_inherited(c, stored) && (presumes || txn.state == TXN_ONGOING) ? txn_with_reserved(&txn) : txn;
}

struct txn txn_coordinator_state(const struct txn_coordinator *c, const struct txn *stored, bool presumes)
{
    return txn_is_decided(stored) && !is_marked(c, stored) ? *stored : txn_state_after(c, stored, presumes);
}

/* Whether @r may go on with the next transaction while the markers of @stored are being written. Only an end that
 * raises the epoch reserves parts, so no partition takes a new batch for one of the old transaction. */
static bool overtakes_markers(const struct txn_coordinator *c, const struct txn *stored, const struct txn_request *r)
{
    return txn_is_decided(stored) && txn_reserves(stored, r) && !is_marked(c, stored) && !is_inherited(c, stored);
}

/* The state against which @r is judged. */
static struct txn state_for(const struct txn_coordinator *c, const struct txn *stored, const struct txn_request *r)
{
    const struct live *l = find_live(c, stored->id);
    /* Only these can change the state. An older epoch repeats a request, and must get the same answer. */
    bool may_change = r->verb != TXN_DESCRIBE && (r->epoch == stored->epoch || r->producer_id < 0);

    if (r->verb == TXN_MARKED) {
        return *stored;
    }
    if (r->verb == TXN_COMPLETED && !is_inherited(c, stored) && (l == NULL || l->unsaved == NULL)) {
        return *stored;
    }
    if (r->verb == TXN_COMPLETED || overtakes_markers(c, stored, r)) {
        return txn_state_after(c, stored, false);
    }
    return txn_coordinator_state(c, stored, may_change);
}

/* ---- old connections --------------------------------------------------------------------------------------------- */

/* Compare the ages at the moment of acting: a request may have waited anywhere before. */
static bool is_newest(const struct txn_coordinator *c, struct live *l, struct txn_connection from)
{
    if (!txn_connection_admit(&l->age, c->age_min, from)) {
        return false;
    }
    l->used_ms = from.age != 0 ? now_ms(c) : l->used_ms;
    return true;
}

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

/* The markers of a decided transaction are to be written now. */
static int give_markers(struct txn_coordinator *c, struct txn_op *op, const struct txn *txn)
{
    struct live *l = txn_live_of(c, txn->id);
    assert(txn_is_decided(txn));
    op->txn = l == NULL ? NULL : txn_copy(txn);
    if (op->txn == NULL) {
        return ERR_NOMEM; /* the next sweep finds it */
    }
    l->writing_ms = now_ms(c);
    return 0;
}

static void saved(struct group_proposal *proposal, int status)
{
    struct saving *saving = container_of(proposal, struct saving, proposal);
    struct txn_op *op = saving->op;
    struct coordinator_replica *r = coordinator_replica_find(op->op.shard, op->group);
    struct txn_coordinator *c = r == NULL ? NULL : coordinator_replica_txns(r);
    struct live *l = c == NULL ? NULL : find_live(c, op->request.id);
    const struct txn *txn;
    char id[TXN_ID_MAX + 1];

    assert(!list_empty(&saving->link));
    list_remove(&saving->link);
    free(saving);
    if (l != NULL) {
        l->busy = false;
    }
    if (l != NULL && op->request.verb != TXN_MARKED) {
        l->exact = status == 0;
        txn_free(l->unsaved);
        l->unsaved = NULL;
        l->used_ms = now_ms(c);
    }
    if (status != 0 || c == NULL) {
        /* It may have been saved nevertheless. The client asks the next coordinator, and gets the true answer. */
        finish(op, status == ERR_BUSY ? ERR_BUSY : ERR_NOT_COORDINATOR);
        return;
    }
    txn = op->request.verb == TXN_MARKED ? NULL : txns_find(txns_of(c), op->request.id);
    fill(c, op, txn);
    if (l != NULL && txn != NULL && txn_is_decided(txn)) {
        op->lingers = l->prompt && txn_has_reserved(txn);
        l->decided_ms = now_ms(c);
        l->prompt = false;
    }
    if (txn != NULL && txn_is_decided(txn)) {
        (void)give_markers(c, op, txn);
    } else if (l != NULL && op->request.verb != TXN_MARKED) {
        l->writing_ms = 0;
    }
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

/* The reserved parts are durable, and a new leader presumes that all of them were added. So @open needs no entry. */
static int keep_unsaved(struct txn_coordinator *c, struct live *l, const struct txn *before, const struct txn *open)
{
    bool begins = open->number != before->number || (!l->exact && txn_is_decided(txns_find(txns_of(c), open->id)));
    struct txn copy = *open;

    assert(open->state == TXN_ONGOING && !l->busy);
    copy.reserved = before->reserved;
    copy.start_ms = begins ? group_entry_time(c->replica->group) : before->start_ms;
    struct txn *unsaved = txn_copy(&copy); /* @before may borrow from l->unsaved */
    if (unsaved == NULL) {
        return ERR_NOMEM;
    }
    txn_free(l->unsaved);
    l->unsaved = unsaved;
    l->exact = true;
    l->prompt = l->prompt || now_ms(c) - l->decided_ms < TXN_LINGER_MS;
    return 0;
}

/* True: @op waits, for its own change or for another one. False: op->error is its answer. */
static bool carry_out(struct txn_coordinator *c, struct txn_op *op, const struct txn *txn, struct txn_verdict *v)
{
    struct live *l = txn_live_of(c, op->request.id);
    /* It adds reserved parts, or shows that a presumed transaction has begun. */
    bool uses_reserved =
        txn != NULL && v->error == 0 && !txn_is_decided(txn) && txn_reserves(txn, &op->request) &&
        (v->save || is_inherited(c, txn));
    bool only_reads = op->request.verb == TXN_VERIFY && !v->save && !uses_reserved;

    op->error = l == NULL ? ERR_NOMEM : v->error;
    if (l == NULL || txn_is_strange(v->error)) {
        return false;
    }
    if (v->save && v->next.state == TXN_ONGOING && v->next.number != txn->number && l->first_own == 0) {
        l->first_own = v->next.number;
    } else if (v->save && txn != NULL && txn->chained) {
        l->first_own = 0;
    }
    if (op->request.verb == TXN_INIT && op->from.retries == TXN_RETRIES_NEVER) {
        l->age = 0; /* a successor's connection may be older than its predecessor's */
    }
    if (!is_newest(c, l, op->from)) {
        op->error = ERR_CLOSED;
    } else if (op->request.verb == TXN_DESCRIBE) {
        op->txn = txn == NULL ? NULL : txn_copy(txn);
        op->error = txn != NULL && op->txn == NULL ? ERR_NOMEM : v->error;
    } else if (v->error == ERR_TRANSACTION_BUSY && !v->save && !l->busy && l->writing_ms == 0 && txn_is_decided(txn)) {
        (void)give_markers(c, op, txn); /* the last leader has left them, and a client waits */
    } else if ((l->busy && !only_reads) || (v->error == ERR_TRANSACTION_BUSY && !v->save)) {
        hold(c, op);
        return true;
    } else if (uses_reserved) {
        op->error = keep_unsaved(c, l, txn, v->save ? &v->next : txn);
    } else if (v->save && txn == NULL && txns_count(txns_of(c)) >= TXNS_MAX) {
        op->error = ERR_BUSY;
    } else if (v->save && v->next.state == TXN_PREPARE_COMMIT && c->replica->shard->paused &&
               !MUTANT(POINT_COMMITS_NOT_PAUSED)) {
        c->holds_commits = c->replica->awaits_resume = true;
        hold(c, op);
        return true;
    } else if (v->next.state == TXN_PREPARE_COMMIT && l->marked != v->next.number && MUTANT(MARKER_BEFORE_DECISION)) {
        if (l->writing_ms != 0) {
            hold(c, op);
            return true;
        }
        (void)give_markers(c, op, &v->next);
        op->error = ERR_TRANSACTION_BUSY;
    } else if (v->save || v->forget) {
        int rv = propose(c, op, v);
        assert(!l->busy); /* each change of an id is judged against the one before it */
        l->busy = rv == 0;
        op->error = rv == 0 ? v->error : rv;
        return rv == 0;
    }
    return false;
}

/* This replica leads, and has confirmed that. The partitions that requests @behind it add are saved with its change. */
static void act(struct txn_coordinator *c, struct txn_op *op, const struct list *behind)
{
    const struct txn *txn = txns_find(txns_of(c), op->request.id);
    const struct live *l = find_live(c, op->request.id);
    struct txn_verdict v;
    struct txn room;

    op->commits_previous = txn != NULL && overtakes_markers(c, txn, &op->request);
    if (txn != NULL) {
        room = state_for(c, txn, &op->request);
        txn = &room;
    }
    op->request.maybe_evicted = txns_evicted_until(txns_of(c)) > consumer_groups_time(c->replica->fsm);
    txn_judge(txn, &op->request, &v);
    if (v.save && txn != NULL && l != NULL && !l->busy && !txn_reserves(txn, &op->request)) {
        list_for_each (pos, behind) {
            txn_verdict_include(&v, &list_entry(pos, struct txn_op, link)->request);
        }
    }
    fill(c, op, txn);
    op->number = v.number;
    if (!carry_out(c, op, txn, &v)) {
        forget_unknown(c, op->request.id);
        finish(op, op->error);
    }
    txn_verdict_close(&v);
}

static void note_marked(struct txn_coordinator *c, struct txn_op *op)
{
    const struct txn *txn = txns_find(txns_of(c), op->request.id);
    struct txn_request *r = &op->request;
    struct live *l = txn != NULL ? txn_live_of(c, txn->id) : NULL;

    if (l != NULL && txn->number == r->number && (r->n_partitions == 0 || txn_deferred_of(txn, r->number) != NULL)) {
        l->marked = txn->number;
        l->writing_ms = 0;
        release_held(c, r->id);
    }
    if (l == NULL || l->busy || c->replica->shard->paused) {
        finish(op, 0); /* it comes again */
        return;
    }
    r->defers = r->defers && (l->first_own == 0 || r->number < l->first_own);
    act(c, op, &c->held);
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
    if (op->request.verb == TXN_MARKED) {
        note_marked(coordinator_replica_txns(r), op);
        return;
    }
    /* A leader that was deposed and does not know it must answer nothing, not even "this was done before". */
    if (!group_confirmed(coordinator_replica_txns(r)->replica->group) && !MUTANT(TRANSACTION_BEFORE_BARRIER)) {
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
