#include "node/fsm/txn/txn_judge.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mutant.h"

void txn_verdict_close(struct txn_verdict *v)
{
    if (v->deferred == NULL) {
        free(v->next.partitions);
        free(v->next.groups);
        free(v->next.reserved.partitions);
        free(v->next.reserved.groups);
    }
    free(v->deferred);
    v->deferred = NULL;
    v->next.partitions = NULL;
    v->next.groups = NULL;
    v->next.reserved = (struct txn_parts){0};
}

/* The next state, like the present one without partitions and groups. */
static void go_to(struct txn_verdict *v, const struct txn *now, enum txn_state state)
{
    assert(!txn_is_decided(now)); /* a decision stands until its markers are written */
    v->save = true;
    v->next = *now;
    v->next.state = state;
    v->next.chained = now->chained && state == TXN_ONGOING;
    v->next.partitions = NULL;
    v->next.groups = NULL;
    v->next.n_partitions = 0;
    v->next.n_groups = 0;
    v->next.n_deferred = MUTANT(DEFERRED_MARKER_DROPPED) ? 0 : now->n_deferred;
    v->next.reserved = (struct txn_parts){0};
}

/* Room for what the transaction has and for what the request adds. */
static bool copy_parts(struct txn_verdict *v, const struct txn *now, uint32_t more)
{
    struct txn *next = &v->next;
    assert(v->save && next->partitions == NULL && next->groups == NULL);
    next->partitions = malloc((now->n_partitions + more + 1) * sizeof *next->partitions);
    next->groups = malloc((now->n_groups + 2) * sizeof *next->groups);
    if (next->partitions == NULL || next->groups == NULL) {
        txn_verdict_close(v);
        v->save = false;
        v->error = ERR_NOMEM;
        return false;
    }
    if (now->n_partitions > 0) {
        memcpy(next->partitions, now->partitions, now->n_partitions * sizeof *next->partitions);
    }
    if (now->n_groups > 0) {
        memcpy(next->groups, now->groups, now->n_groups * sizeof *next->groups);
    }
    next->n_partitions = now->n_partitions;
    next->n_groups = now->n_groups;
    return true;
}

/* Decide the transaction. Its markers have the epoch of the next state. */
static void decide(struct txn_verdict *v, const struct txn *now, bool commit)
{
    assert(now->state == TXN_ONGOING);
    go_to(v, now, commit ? TXN_PREPARE_COMMIT : TXN_PREPARE_ABORT);
    (void)copy_parts(v, now, 0);
}

static bool has_present_epoch(const struct txn *now, const struct txn_request *r)
{
    return r->producer_id == now->producer_id && r->epoch == now->epoch;
}

/* The producer has asked for the present epoch, but the answer may have been lost. */
static bool has_last_epoch(const struct txn *now, const struct txn_request *r)
{
    return r->epoch >= 0 && r->epoch == now->last_epoch &&
           r->producer_id == (txn_has_rolled(now) ? now->previous_id : now->producer_id);
}

/* The epochs are used up: the producer goes on with a new id. */
static void roll(struct txn_verdict *v, const struct txn_request *r)
{
    assert(v->save || v->error == ERR_NOMEM);
    v->next.producer_id = r->fresh_id;
    v->next.epoch = 0;
    v->next.previous_id = r->producer_id;
    v->next.last_epoch = TXN_EPOCH_MAX;
}

/* ---- InitProducerId ---------------------------------------------------------------------------------------------- */

static void init_new(const struct txn_request *r, struct txn_verdict *v)
{
    v->save = true;
    v->next = (struct txn){
        .id = (char *)(uintptr_t)r->id,
        .producer_id = r->fresh_id,
        .last_epoch = -1,
        .timeout_ms = r->timeout_ms,
        .asks_again = r->asks_again,
    };
}

/* Another producer takes over, or this one wants to begin anew: end what is open. Its next attempt then succeeds. */
static void fence(const struct txn *now, const struct txn_request *r, struct txn_verdict *v)
{
    decide(v, now, false);
    v->next.epoch = (int16_t)(now->epoch + 1);
    v->next.last_epoch = r->producer_id >= 0 ? now->epoch : -1;
    v->error = v->error != 0 ? v->error : ERR_TRANSACTION_BUSY;
}

static void judge_init(const struct txn *now, const struct txn_request *r, struct txn_verdict *v)
{
    bool names_epoch = r->producer_id >= 0;

    /* Only the evicted state could tell whether another producer has fenced this one. */
    if (now == NULL && names_epoch && r->maybe_evicted && !MUTANT(EVICTION_UNFENCES)) {
        v->error = ERR_PRODUCER_FENCED;
        return;
    }
    if (now == NULL) {
        init_new(r, v);
        return;
    }
    if (names_epoch && !has_present_epoch(now, r) && !has_last_epoch(now, r)) {
        v->error = ERR_PRODUCER_FENCED;
        return;
    }
    if (txn_is_decided(now)) {
        v->error = ERR_TRANSACTION_BUSY;
        return;
    }
    if (now->state == TXN_ONGOING) {
        if (names_epoch && r->epoch != now->epoch) {
            v->error = ERR_PRODUCER_FENCED; /* somebody else has begun a transaction with the present epoch */
            return;
        }
        fence(now, r, v);
        return;
    }
    if (names_epoch && r->epoch != now->epoch && now->epoch <= TXN_EPOCH_MAX) {
        return; /* the answer to its first attempt was lost: it gets the present epoch */
    }
    if (now->epoch >= TXN_EPOCH_MAX) {
        init_new(r, v);
        v->next.number = now->number;
        v->next.deferred = now->deferred;
        v->next.n_deferred = now->n_deferred;
        if (names_epoch && r->version_2) {
            roll(v, r);
        }
        return;
    }
    go_to(v, now, TXN_EMPTY);
    v->next.epoch = (int16_t)(now->epoch + 1);
    v->next.last_epoch = names_epoch ? now->epoch : -1;
    v->next.timeout_ms = r->timeout_ms;
    v->next.asks_again = r->asks_again;
}

/* ---- the others -------------------------------------------------------------------------------------------------- */

static int check_producer(const struct txn *now, const struct txn_request *r)
{
    if (now == NULL || r->producer_id != now->producer_id) {
        return ERR_PRODUCER_MAPPING;
    }
    return r->epoch == now->epoch && r->epoch <= TXN_EPOCH_MAX ? 0 : ERR_PRODUCER_FENCED;
}

/* In version 1, a batch for such a partition would join the earlier transaction. */
static bool lacks_marker(const struct txn *now, const struct txn_request *r)
{
    for (uint32_t i = 0; i < r->n_partitions; i++) {
        if (txn_deferred_for(now, r->partitions[i]) != NULL && !MUTANT(ADD_BEFORE_DEFERRED_MARKER)) {
            return true;
        }
    }
    return false;
}

static void judge_add(const struct txn *now, const struct txn_request *r, struct txn_verdict *v)
{
    static const struct txn nothing;
    bool is_open = now->state == TXN_ONGOING;
    bool has_news = !is_open || (r->group != NULL && !txn_has_group(now, r->group));

    if (txn_is_decided(now) || lacks_marker(now, r)) {
        v->error = ERR_TRANSACTION_BUSY;
        return;
    }
    for (uint32_t i = 0; i < r->n_partitions && !has_news; i++) {
        has_news = !txn_has_partition(now, r->partitions[i]);
    }
    if (!has_news) {
        return;
    }
    go_to(v, now, TXN_ONGOING);
    v->next.number += !is_open;
    v->next.last_epoch = txn_has_rolled(now) ? -1 : now->last_epoch;
    if (!copy_parts(v, is_open ? now : &nothing, r->n_partitions)) {
        return;
    }
    for (uint32_t i = 0; i < r->n_partitions; i++) {
        if (!txn_has_partition(&v->next, r->partitions[i])) {
            v->next.partitions[v->next.n_partitions++] = r->partitions[i];
        }
    }
    if (r->group != NULL && !txn_has_group(&v->next, r->group)) {
        v->next.groups[v->next.n_groups++] = (char *)(uintptr_t)r->group;
    }
    if (v->next.n_partitions > TXN_PARTITIONS_MAX || v->next.n_groups > TXN_GROUPS_MAX) {
        v->save = false;
        v->error = ERR_TOO_BIG;
    }
}

void txn_verdict_include(struct txn_verdict *v, const struct txn_request *r)
{
    struct txn *next = &v->next;
    uint64_t *partitions;

    if (!v->save || v->deferred != NULL || next->state != TXN_ONGOING || next->n_partitions >= TXN_PARTITIONS_MAX ||
        r->verb != TXN_VERIFY || !r->version_2 || r->n_partitions != 1 || !has_present_epoch(next, r) ||
        strcmp(next->id, r->id) != 0 || txn_has_partition(next, r->partitions[0]) || lacks_marker(next, r)) {
        return;
    }
    partitions = realloc(next->partitions, (next->n_partitions + 1) * sizeof *partitions);
    if (partitions != NULL) {
        next->partitions = partitions;
        partitions[next->n_partitions++] = r->partitions[0];
    }
}

/* ---- reserved parts ---------------------------------------------------------------------------------------------- */

static struct txn as_own(const struct txn_parts *p)
{
    return (struct txn){
        .n_partitions = p->n_partitions, .partitions = p->partitions, .n_groups = p->n_groups, .groups = p->groups};
}

bool txn_reserves(const struct txn *t, const struct txn_request *r)
{
    struct txn reserved = as_own(&t->reserved);
    bool has_all = (r->verb == TXN_ADD || r->verb == TXN_VERIFY) && txn_has_reserved(t) &&
                   (r->group == NULL || txn_has_group(&reserved, r->group));

    for (uint32_t i = 0; i < r->n_partitions && has_all; i++) {
        has_all = txn_has_partition(&reserved, r->partitions[i]) || MUTANT(UNRESERVED_NOT_STORED);
    }
    return has_all;
}

static bool is_full(const struct txn_parts *p)
{
    return p->n_partitions + p->n_groups == TXN_RESERVED_MAX;
}

/* Add the parts of @from that @own lacks, while there is room. A partition with a deferred marker is likely offline. */
static void reserve_more(struct txn_parts *to, const struct txn *from, const struct txn *own)
{
    for (uint32_t i = 0; i < from->n_groups && !is_full(to); i++) {
        if (!txn_has_group(own, from->groups[i])) {
            to->groups[to->n_groups++] = from->groups[i];
        }
    }
    for (uint32_t i = 0; i < from->n_partitions && !is_full(to); i++) {
        if (!txn_has_partition(own, from->partitions[i]) && txn_deferred_for(own, from->partitions[i]) == NULL) {
            to->partitions[to->n_partitions++] = from->partitions[i];
        }
    }
}

/* @v stores all that the leader knows, so it is always safe to reserve nothing. A commit of version 1 reserves nothing:
 * a new leader could not tell an abort of the next transaction from one that comes too late for this one. */
void txn_verdict_reserve(struct txn_verdict *v, const struct txn *now, const struct txn_request *r)
{
    static const struct txn nothing;
    struct txn *next = &v->next;
    bool for_next =
        next->state == TXN_PREPARE_COMMIT && !txn_has_rolled(next) && (r->version_2 || MUTANT(ADD_BEFORE_MARKERS));
    bool for_this = next->state == TXN_ONGOING && (txn_has_reserved(now) || now->state == TXN_PREPARE_COMMIT);

    if (!(for_next || for_this) || v->deferred != NULL || next->n_partitions + next->n_groups > TXN_RESERVED_MAX) {
        return;
    }
    struct txn earlier = txn_has_reserved(now) ? as_own(&now->reserved) : *now;
    next->reserved.partitions = malloc((next->n_partitions + earlier.n_partitions + 1) * sizeof *next->partitions);
    next->reserved.groups = malloc((next->n_groups + earlier.n_groups + 1) * sizeof *next->groups);
    if (next->reserved.partitions != NULL && next->reserved.groups != NULL) {
        reserve_more(&next->reserved, next, &nothing);
        reserve_more(&next->reserved, &earlier, next);
    }
}

/* ---- ends -------------------------------------------------------------------------------------------------------- */

/* KIP-890: every end raises the epoch, so a late request cannot reach the next transaction. */
static void judge_end_2(const struct txn *now, const struct txn_request *r, struct txn_verdict *v)
{
    if (txn_is_decided(now)) {
        v->error = ERR_TRANSACTION_BUSY;
        return;
    }
    if (now->state == TXN_ONGOING) {
        decide(v, now, r->commit);
    } else if (r->commit) {
        v->error = ERR_TRANSACTION_STATE;
        return;
    } else {
        go_to(v, now, TXN_COMPLETE_ABORT); /* the client cannot know whether a failed batch has opened it */
    }
    if (now->epoch == TXN_EPOCH_MAX) {
        roll(v, r);
        return;
    }
    v->next.epoch = (int16_t)(now->epoch + 1);
    v->next.last_epoch = now->epoch;
    v->next.chained = r->commit && r->chain != 0 && r->chain == now->n_partitions;
}

/* The answer to an end of version 2 that comes again. */
static int judge_end_again(const struct txn *now, const struct txn_request *r)
{
    bool committed = now->chained || now->state == TXN_PREPARE_COMMIT || now->state == TXN_COMPLETE_COMMIT;

    if (!committed && now->state != TXN_PREPARE_ABORT && now->state != TXN_COMPLETE_ABORT) {
        return ERR_PRODUCER_FENCED;
    }
    return committed == r->commit ? 0 : ERR_TRANSACTION_STATE;
}

static void judge_end(const struct txn *now, const struct txn_request *r, struct txn_verdict *v)
{
    /* librdkafka keeps its epoch and its sequence numbers after an abort. If the answer to a batch was lost, it would
     * give the next transaction's first batch the same ones, and the partition would take that for a repetition. After
     * this error it asks for a new epoch by itself, and its abort succeeds. For Java the error would be fatal. */
    bool must_ask_again = !r->commit && now->asks_again && r->is_old && !MUTANT(EPOCH_KEPT_AFTER_ABORT);

    if (txn_is_decided(now)) {
        v->error = ERR_TRANSACTION_BUSY;
    } else if (now->state == TXN_ONGOING) {
        decide(v, now, r->commit);
        v->error = v->error == 0 && must_ask_again ? ERR_UNKNOWN_PRODUCER : v->error;
    } else if (r->commit) {
        v->error = now->state == TXN_COMPLETE_COMMIT ? 0 : ERR_TRANSACTION_STATE;
    } else if (must_ask_again) {
        v->error = ERR_UNKNOWN_PRODUCER; /* nothing is open: its AddPartitionsToTxn was lost, and may still come */
    } else {
        v->error = now->state == TXN_COMPLETE_ABORT ? 0 : ERR_TRANSACTION_STATE;
    }
}

static void judge_verify(const struct txn *now, const struct txn_request *r, struct txn_verdict *v)
{
    struct txn open = txn_is_decided(now) ? txn_after_markers(now) : *now; /* a chained one need not wait for them */
    bool has_part = r->group != NULL ? txn_has_group(&open, r->group) : txn_has_partition(&open, r->partitions[0]);

    if (open.state == TXN_ONGOING && has_part) {
        v->number = open.number;
    } else if (r->version_2) {
        judge_add(now, r, v);
        v->number = v->next.number;
        v->error = v->error == ERR_TOO_BIG ? ERR_TRANSACTION_STATE : v->error;
    } else if (txn_is_decided(now) && txn_reserves(now, r)) {
        v->error = ERR_TRANSACTION_BUSY; /* an earlier leader may have added it to the next transaction */
    } else {
        v->error = ERR_TRANSACTION_STATE;
    }
}

/* Drop the deferred markers that are written now, or defer the missing ones of the decided transaction. The markers of
 * a chain are never deferred, because they prove to their partitions that the next transaction is open. */
static void judge_marked(const struct txn *now, const struct txn_request *r, struct txn_verdict *v)
{
    const struct txn missing = {.n_partitions = r->n_partitions, .partitions = (uint64_t *)(uintptr_t)r->partitions};
    bool has_deferred = now != NULL && txn_deferred_of(now, r->number) != NULL;
    bool defers = now != NULL && !has_deferred && r->defers && r->n_partitions > 0 && txn_is_decided(now) &&
                  now->number == r->number && !now->chained && now->n_deferred + r->n_partitions <= TXN_DEFERRED_MAX &&
                  !MUTANT(MARKERS_NEVER_DEFERRED);
    uint32_t n = 0;

    if (!has_deferred && !defers) {
        return;
    }
    v->deferred = malloc((now->n_deferred + r->n_partitions) * sizeof *v->deferred);
    if (v->deferred == NULL) {
        v->error = ERR_NOMEM;
        return;
    }
    for (uint32_t i = 0; i < now->n_deferred; i++) {
        if (now->deferred[i].number != r->number || txn_has_partition(&missing, (uint64_t)now->deferred[i].partition)) {
            v->deferred[n++] = now->deferred[i];
        }
    }
    for (uint32_t i = 0; defers && i < r->n_partitions; i++) {
        v->deferred[n++] = txn_marker(now, r->partitions[i]);
    }
    v->save = n != now->n_deferred;
    v->next = *now;
    v->next.deferred = v->deferred;
    v->next.n_deferred = n;
}

static void judge_completed(const struct txn *now, const struct txn_request *r, struct txn_verdict *v)
{
    if (now != NULL && txn_is_decided(now) && now->number == r->number) {
        struct txn next = txn_after_markers(now);
        go_to(v, &next, next.state);
        (void)copy_parts(v, &next, 0);
    }
}

/* Its producer may still live. It can write nothing more with its epoch. But nobody else has taken the id, so it gets
 * the next epoch if it aborts or asks for one, as if it had aborted the transaction itself and lost the answer. */
static void judge_expired(const struct txn *now, const struct txn_request *r, struct txn_verdict *v)
{
    if (now == NULL || now->state != TXN_ONGOING || now->number != r->number) {
        return;
    }
    decide(v, now, false);
    if (txn_may_need_id(r)) {
        roll(v, r);
        return;
    }
    v->next.epoch = (int16_t)(now->epoch + 1);
    v->next.last_epoch = r->version_2 ? now->epoch : -1;
}

static void judge_save_start(const struct txn *now, const struct txn_request *r, struct txn_verdict *v)
{
    if (now != NULL && now->state == TXN_ONGOING && now->number == r->number) {
        go_to(v, now, TXN_ONGOING);
        (void)copy_parts(v, now, 0);
    }
}

void txn_judge(const struct txn *now, const struct txn_request *r, struct txn_verdict *v)
{
    *v = (struct txn_verdict){0};
    switch (r->verb) {
    case TXN_INIT:
        judge_init(now, r, v);
        return;
    case TXN_MARKED:
        judge_marked(now, r, v);
        return;
    case TXN_COMPLETED:
        judge_completed(now, r, v);
        return;
    case TXN_EXPIRED:
        judge_expired(now, r, v);
        return;
    case TXN_SAVE_START:
        judge_save_start(now, r, v);
        return;
    case TXN_FORGET: /* unless it was used after the sweep */
        v->forget = now != NULL && now->state != TXN_ONGOING && !txn_is_decided(now) && now->n_deferred == 0 &&
                    ((has_present_epoch(now, r) && now->number == r->number) || MUTANT(TXN_ID_FORGOTTEN_EARLY));
        return;
    case TXN_DESCRIBE:
        v->error = now == NULL ? ERR_NOT_FOUND : 0;
        return;
    case TXN_ADD:
    case TXN_END:
    case TXN_VERIFY:
        break;
    }
    if (r->verb == TXN_END && r->version_2 && now != NULL && has_last_epoch(now, r)) {
        v->error = judge_end_again(now, r);
        return;
    }
    v->error = check_producer(now, r);
    if (v->error != 0) {
        return;
    }
    if (r->verb == TXN_ADD) {
        judge_add(now, r, v);
    } else if (r->verb == TXN_END && r->version_2) {
        judge_end_2(now, r, v);
    } else if (r->verb == TXN_END) {
        judge_end(now, r, v);
    } else {
        judge_verify(now, r, v);
    }
}
