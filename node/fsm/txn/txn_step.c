#include "node/fsm/txn/txn_step.h"

#include <assert.h>

#include "proto/base/mutant.h"

/* ---- what the leader knows --------------------------------------------------------------------------------------- */

static enum txn_markers markers_of(const struct txn_leader *l, const struct txn *txn)
{
    if (txn_deferred_of(txn, txn->number) != NULL) {
        return TXN_MARKERS_WRITTEN;
    }
    return l->markers_of == txn->number ? l->markers : TXN_MARKERS_DUE;
}

static void set_markers(struct txn_leader *l, int64_t number, enum txn_markers markers)
{
    l->markers_of = number;
    l->markers = markers;
}

static void set_knowledge(struct txn_leader *l, enum txn_knowledge knows, struct txn *unsaved)
{
    assert((knows == TXN_UNSAVED) == (unsaved != NULL));
    txn_free(l->unsaved);
    l->unsaved = unsaved;
    l->knows = knows;
}

static bool awaits_markers(const struct txn_leader *l, const struct txn *stored)
{
    return txn_is_decided(stored) && markers_of(l, stored) != TXN_MARKERS_WRITTEN;
}

/* Whether an earlier leader may have used the reserved parts without this one's knowledge. */
static bool is_inherited(const struct txn_leader *l, const struct txn *stored)
{
    return txn_has_reserved(stored) && l->knows == TXN_INHERITED && !MUTANT(RESERVED_FORGOTTEN);
}

/* The state when the markers of @stored are written, if it has any. */
static struct txn state_after(const struct txn_leader *l, const struct txn *stored, bool presumes)
{
    if (l->knows == TXN_UNSAVED) {
        struct txn open = *l->unsaved;
        open.deferred = stored->deferred;
        open.n_deferred = stored->n_deferred;
        return open;
    }
    struct txn txn = txn_is_decided(stored) ? txn_after_markers(stored) : *stored;
    return is_inherited(l, stored) && (presumes || txn.state == TXN_ONGOING) ? txn_with_reserved(&txn) : txn;
}

struct txn txn_leader_state(const struct txn_leader *l, const struct txn *stored, bool presumes)
{
    return awaits_markers(l, stored) ? *stored : state_after(l, stored, presumes);
}

/* Whether @r may go on with the next transaction while the markers of @stored are being written. Only an end that
 * raises the epoch reserves parts, so no partition takes a new batch for one of the old transaction. */
static bool overtakes_markers(const struct txn_leader *l, const struct txn *stored, const struct txn_request *r)
{
    return awaits_markers(l, stored) && txn_reserves(stored, r) && !is_inherited(l, stored);
}

/* The state against which @r is judged. */
static struct txn state_for(const struct txn_leader *l, const struct txn *stored, const struct txn_request *r)
{
    /* Only these can change the state. An older epoch repeats a request, and must get the same answer. */
    bool may_change = r->verb != TXN_DESCRIBE && (r->epoch == stored->epoch || r->producer_id < 0);

    if (r->verb == TXN_COMPLETED && !is_inherited(l, stored) && l->knows != TXN_UNSAVED) {
        return *stored;
    }
    if (r->verb == TXN_COMPLETED || overtakes_markers(l, stored, r)) {
        return state_after(l, stored, false);
    }
    return txn_leader_state(l, stored, may_change);
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

static enum txn_action step_marked(struct txn_leader *l, const struct txn *stored, const struct txn_input *in,
                                   struct txn_verdict *v)
{
    struct txn_request r = *in->request;

    if (stored->number == r.number && (r.n_partitions == 0 || txn_deferred_of(stored, r.number) != NULL)) {
        set_markers(l, r.number, TXN_MARKERS_WRITTEN);
    }
    /* As in Kafka, a producer waits for the partitions that its last transaction is known to have. The pause only
     * delays this, because the report comes again. */
    r.defers = l->first_own == 0 || r.number < l->first_own;
    txn_judge(stored, &r, v);
    if (!v->save || in->is_paused) {
        return TXN_ANSWER;
    }
    return l->is_storing ? TXN_WAIT : TXN_STORE;
}

/* The reserved parts are durable, and a new leader presumes that all of them were added. So this needs no entry. */
static void keep_unsaved(struct txn_leader *l, const struct txn *stored, int64_t time_ms, struct txn_step_result *out)
{
    struct txn open = out->verdict.save ? out->verdict.next : out->txn;
    bool begins = open.number != out->txn.number || (l->knows == TXN_INHERITED && txn_is_decided(stored));

    assert(open.state == TXN_ONGOING);
    open.reserved = out->txn.reserved;
    open.start_ms = begins ? time_ms : out->txn.start_ms;
    struct txn *unsaved = txn_copy(&open);
    if (unsaved == NULL) {
        out->verdict.error = ERR_NOMEM;
        return;
    }
    set_knowledge(l, TXN_UNSAVED, unsaved);
    out->txn = *unsaved; /* it may have borrowed from the one before */
    out->used_reserved = true;
}

/* The request is about to take effect. One that began in a chain has the partitions of the transaction before it. */
static void note_origin(struct txn_leader *l, const struct txn_step_result *out)
{
    const struct txn *next = &out->verdict.next;

    if (out->txn.chained) {
        l->first_own = 0;
    } else if (out->verdict.save && next->state == TXN_ONGOING && next->number != out->txn.number &&
               l->first_own == 0) {
        l->first_own = next->number;
    }
}

/* The request is the present producer's, and has come on a connection that counts. */
static enum txn_action step_admitted(struct txn_leader *l, const struct txn *stored, const struct txn_input *in,
                                     struct txn_step_result *out)
{
    const struct txn_request *r = in->request;
    struct txn_verdict *v = &out->verdict;
    /* It adds reserved parts, or shows that a presumed transaction has begun. */
    bool uses_reserved = v->error == 0 && !txn_is_decided(&out->txn) && txn_reserves(&out->txn, r) &&
                         (v->save || is_inherited(l, &out->txn));
    bool only_reads = r->verb == TXN_DESCRIBE || (r->verb == TXN_VERIFY && !v->save && !uses_reserved);
    bool is_early = v->error == ERR_TRANSACTION_BUSY && !v->save;
    bool commits = v->save && v->next.state == TXN_PREPARE_COMMIT;

    if (is_early && !l->is_storing && txn_is_decided(&out->txn) && markers_of(l, &out->txn) == TXN_MARKERS_DUE) {
        set_markers(l, out->txn.number, TXN_MARKERS_SENT); /* the last leader has left them, and a client waits */
        return TXN_MARK;
    }
    if (is_early || (l->is_storing && !only_reads)) {
        return TXN_WAIT; /* each change of an id is judged against the one before it */
    }
    if (v->save && stored == NULL && in->is_full) {
        v->error = ERR_BUSY;
        return TXN_ANSWER;
    }
    if (commits && in->is_paused && !MUTANT(POINT_COMMITS_NOT_PAUSED)) {
        return TXN_WAIT_FOR_RESUME;
    }
    if (commits && markers_of(l, &v->next) != TXN_MARKERS_WRITTEN && MUTANT(MARKER_BEFORE_DECISION)) {
        bool is_due = markers_of(l, &v->next) == TXN_MARKERS_DUE;
        set_markers(l, v->next.number, TXN_MARKERS_SENT);
        out->txn = v->next;
        v->error = ERR_TRANSACTION_BUSY;
        return is_due ? TXN_MARK : TXN_WAIT;
    }
    note_origin(l, out);
    if (uses_reserved) {
        assert(stored != NULL);
        keep_unsaved(l, stored, in->time_ms, out);
        return TXN_ANSWER;
    }
    return v->save || v->forget ? TXN_STORE : TXN_ANSWER;
}

static enum txn_action step_request(struct txn_leader *l, const struct txn *stored, const struct txn_input *in,
                                    struct txn_step_result *out)
{
    if (stored != NULL) {
        out->commits_previous = overtakes_markers(l, stored, in->request);
        out->txn = state_for(l, stored, in->request);
    }
    txn_judge(stored != NULL ? &out->txn : NULL, in->request, &out->verdict);
    if (txn_is_strange(out->verdict.error)) {
        return TXN_ANSWER;
    }
    if (in->request->verb == TXN_INIT && in->from.retries == TXN_RETRIES_NEVER) {
        l->newest = 0; /* a successor's connection may be older than its predecessor's */
    }
    /* The ages are compared at the moment of acting, because a request may have waited anywhere before. */
    return txn_connection_admit(&l->newest, in->age_min, in->from) ? step_admitted(l, stored, in, out) : TXN_CLOSE;
}

void txn_step(struct txn_leader *l, const struct txn *stored, const struct txn_input *in, struct txn_step_result *out)
{
    *out = (struct txn_step_result){.action = TXN_ANSWER};
    if (in->request->verb != TXN_MARKED) {
        out->action = step_request(l, stored, in, out);
    } else if (stored != NULL) {
        out->action = step_marked(l, stored, in, &out->verdict);
    }
    if (out->action == TXN_STORE) {
        assert(!l->is_storing);
        l->is_storing = true;
    }
}

bool txn_step_stored(struct txn_leader *l, const struct txn *stored, const struct txn_request *r, bool succeeded)
{
    l->is_storing = false;
    if (r->verb == TXN_MARKED) {
        return false; /* only the deferred markers have changed */
    }
    set_knowledge(l, succeeded ? TXN_STORED : TXN_INHERITED, NULL);
    l->first_own = succeeded ? l->first_own : 0;
    if (!succeeded || stored == NULL || !txn_is_decided(stored)) {
        return false;
    }
    set_markers(l, stored->number, TXN_MARKERS_SENT);
    return true;
}

/* Unless the client is known to get a new epoch, offsets that it sent before an abort may still come through an older
 * connection, and would count in its next transaction. */
bool txn_may_send_late(const struct txn *decided, const struct txn_request *r)
{
    bool gets_epoch = r != NULL && (r->verb == TXN_END || r->verb == TXN_VERIFY) &&
                      (r->version_2 || (r->is_old && decided->asks_again));

    return decided->state == TXN_PREPARE_ABORT && !gets_epoch;
}

enum txn_due txn_step_idle(struct txn_leader *l, const struct txn *stored, struct txn *txn)
{
    *txn = txn_leader_state(l, stored, false);
    if (l->is_storing) {
        return TXN_DUE_NOTHING;
    }
    if (awaits_markers(l, stored)) {
        bool is_due = markers_of(l, stored) == TXN_MARKERS_DUE;
        set_markers(l, stored->number, TXN_MARKERS_SENT);
        return is_due ? TXN_DUE_MARKERS : TXN_DUE_MARKERS_AGAIN;
    }
    if (txn_is_decided(stored) && l->knows != TXN_UNSAVED && !is_inherited(l, stored)) {
        *txn = *stored;
        return TXN_DUE_COMPLETION;
    }
    if (txn->state == TXN_ONGOING) {
        return TXN_DUE_TIMEOUT;
    }
    if (!is_inherited(l, stored) || MUTANT(RESERVED_NOT_PROBED)) {
        return TXN_DUE_NOTHING;
    }
    /* Only the parts can tell whether it has begun, and an abort would fence an idle producer. */
    *txn = state_after(l, stored, true);
    return TXN_DUE_PROBE;
}
