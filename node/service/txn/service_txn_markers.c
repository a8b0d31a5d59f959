/* Writes the markers of decided transactions, until every partition and consumer group has them. */
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/service_internal.h"
#include "node/service/txn/service_txn.h"
#include "node/service/txn/service_txn_client.h"
#include "proto/base/mutant.h"

#define OVERDUE_MS 1000 /* then the coordinator learns which markers are missing, and may defer them */

enum marker_state {
    MARKER_UNSENT, /* it waits for the producer's next write */
    MARKER_SENT,   /* and is sent again until it is written */
    MARKER_WRITTEN
};

/* A task for one decided transaction. If it is cancelled, a later sweep or the next coordinator begins anew. */
struct marking {
    struct list link;
    uint64_t internal; /* the coordinator's Raft group */
    struct txn *txn;
    uint64_t term;
    bool renew;
    enum marker_state *markers; /* for each part */
    uint64_t *missing;          /* room for all partitions */
    uint64_t report_ms;         /* when the next report is due; UINT64_MAX: one is under way */
    struct task *task;
    struct task *linger; /* NULL: no marker waits */
    struct txn_op marked;
};

static void marking_stop(struct task *t)
{
    list_remove(&((struct marking *)t->state)->link);
}

static void marking_free(struct task *t)
{
    txn_free(((struct marking *)t->state)->txn);
}

static void marking_check(const struct task *t)
{
    const struct marking *m = t->state;

    assert(txn_is_decided(m->txn) && !list_empty(&m->link));
}

static const struct task_kind marking_kind = {
    .size = sizeof(struct marking), .stop = marking_stop, .free = marking_free, .check = marking_check};

/* Tell the coordinator which partitions still lack their markers. Those of groups are never deferred, because a
 * consumer of an old client could then fetch offsets that a committed transaction has replaced. */
static void report(struct marking *m, task_cb *done)
{
    struct txn_request r = {.verb = TXN_MARKED, .id = m->txn->id, .number = m->txn->number, .partitions = m->missing};

    for (uint32_t i = 0; i < m->txn->n_partitions + m->txn->n_groups; i++) {
        if (m->markers[i] != MARKER_WRITTEN && i >= m->txn->n_partitions) {
            return;
        }
        if (m->markers[i] != MARKER_WRITTEN) {
            m->missing[r.n_partitions++] = m->txn->partitions[i];
        }
    }
    m->report_ms = UINT64_MAX;
    m->marked = (struct txn_op){.op.run = txn_op_run, .group = m->internal, .request = r};
    task_on_shard(m->task, m->internal, &m->marked.op, done);
}

static void overdue_reported(struct task *t, void *op)
{
    ((struct marking *)t->state)->report_ms = env_now_ms(t->service->env) + OVERDUE_MS;
}

static void marker_written(struct task *t, void *data)
{
    const struct txn_result *result = data;

    ((struct marking *)t->state)->markers[result->part] = MARKER_WRITTEN;
}

static void all_markers_done(struct task *t)
{
    report(t->state, NULL);
    task_when_idle(t, task_finish);
}

static bool is_under_way(const struct service *s, uint64_t internal, const struct txn *txn)
{
    list_for_each (pos, &s->txns->markings) {
        const struct marking *m = list_entry(pos, struct marking, link);
        if (m->internal == internal && m->txn->number == txn->number && strcmp(m->txn->id, txn->id) == 0) {
            return true;
        }
    }
    return false;
}

/* With groups, the next offsets would wait for a marker that lingers. */
static bool is_chained(const struct txn *txn)
{
    return txn->chained && txn->n_groups == 0;
}

/* Parts are numbered: first the partitions, then the groups. */
static struct txn_question marker_for(const struct txn *txn, uint32_t part)
{
    struct txn_deferred marker = txn_marker(txn, 0);

    return (struct txn_question){
        .is_marker = true,
        .partition = part < txn->n_partitions ? txn->partitions[part] : 0,
        .group = part < txn->n_partitions ? NULL : txn->groups[part - txn->n_partitions],
        .part = part,
        .producer_id = marker.producer_id,
        .epoch = (int16_t)marker.epoch,
        .number = marker.number,
        .commit = marker.commit != 0,
        .chained = is_chained(txn),
    };
}

static bool is_for(const struct txn_question *marker, const struct txn_request *r)
{
    if (r->group != NULL) {
        return marker->group != NULL && strcmp(marker->group, r->group) == 0;
    }
    return marker->partition == r->partitions[0];
}

/* Send the marker for the part that @only verifies, or with NULL all that are left. */
static void send_markers(struct task *t, const struct txn_request *only)
{
    struct marking *m = t->state;
    bool waits = false;

    for (uint32_t i = 0; i < m->txn->n_partitions + m->txn->n_groups; i++) {
        struct txn_question marker = marker_for(m->txn, i);
        if (m->markers[i] == MARKER_UNSENT && (only == NULL || is_for(&marker, only))) {
            marker.coordinator_epoch = (int32_t)m->term;
            marker.renew = m->renew;
            m->markers[i] = MARKER_SENT;
            txn_call_leader(t, &marker, 0, marker_written);
        }
        waits = waits || m->markers[i] == MARKER_UNSENT;
    }
    if (!waits && m->linger != NULL) {
        task_finish(m->linger);
        m->linger = NULL;
    }
}

static void linger_ends(struct task *linger, void *unused)
{
    send_markers(linger->parent, NULL);
}

static void mark(struct service *s, struct marking with, bool lingers)
{
    static const struct task_kind linger_kind = {0};
    struct task *t = is_under_way(s, with.internal, with.txn) ? NULL : task_new(s, &marking_kind);

    if (t == NULL) {
        txn_free(with.txn);
        return;
    }
    struct marking *m = t->state;
    *m = with;
    m->task = t;
    list_push_back(&s->txns->markings, &m->link);
    m->report_ms = env_now_ms(s->env) + OVERDUE_MS;
    m->markers = task_alloc(t, m->txn->n_partitions + m->txn->n_groups + 1, sizeof *m->markers);
    m->missing = m->markers != NULL ? task_alloc(t, m->txn->n_partitions + 1, sizeof *m->missing) : NULL;
    if (m->missing == NULL) {
        return;
    }
    m->linger = lingers ? task_spawn(t, &linger_kind, NULL) : NULL;
    if (m->linger != NULL) {
        task_sleep(m->linger, TXN_LINGER_MS, linger_ends, NULL);
    } else {
        send_markers(t, NULL);
    }
    task_when_idle(t, all_markers_done);
}

void service_txn_mark_after(struct service *s, struct txn_op *op)
{
    struct txn *txn = op->txn;
    bool renew = txn_may_send_late(txn, &op->request);

    op->txn = NULL;
    /* The markers of a chain wait in their partitions, which do not ask the coordinator. */
    mark(s, (struct marking){.internal = op->group, .txn = txn, .term = op->term, .renew = renew},
         op->lingers && !is_chained(txn));
}

/* A marker that leaves just before the verification's result is stored in one flush with what was verified. */
void service_txn_release_markers(struct service *s, const struct txn_request *r, bool verified)
{
    list_for_each (pos, &s->txns->markings) {
        const struct marking *m = list_entry(pos, struct marking, link);
        if (m->linger == NULL || strcmp(m->txn->id, r->id) != 0) {
            continue;
        }
        if (verified || !txn_reserves(m->txn, r)) {
            send_markers(m->task, verified ? r : NULL);
        }
    }
}

/* ---- presumed transactions --------------------------------------------------------------------------------------- */

static void probed(struct task *t, void *result)
{
    struct txn_question verify = *(struct txn_question *)t->state;

    if (((struct txn_result *)result)->number == verify.number) {
        verify.is_marker = verify.probes = false;
        txn_call_leader(t, &verify, SERVICE_TXN_VERIFY_MS, NULL); /* so the coordinator learns that it has begun */
    }
}

static void release_txn(void *txn)
{
    txn_free(txn);
}

/* Asks each reserved part whether @txn is open there. Takes over @txn. */
static void probe(struct task *parent, struct txn *txn)
{
    static const struct task_kind kind = {.size = sizeof(struct txn_question)};

    if (task_own(parent, txn, release_txn) == NULL) {
        return;
    }
    for (uint32_t i = 0; i < txn->n_partitions + txn->n_groups; i++) {
        struct task *t = task_spawn(parent, &kind, NULL);
        if (t == NULL) {
            return;
        }
        struct txn_question *question = t->state;
        *question = marker_for(txn, i);
        question->id = txn->id;
        question->probes = true;
        txn_call_leader(t, question, SERVICE_TXN_VERIFY_MS, probed); /* the next sweep asks again */
        task_when_idle(t, task_finish);
    }
}

/* ---- what is due ------------------------------------------------------------------------------------------------- */

/* A transaction that is marked, must be stored or was open for too long, or an id that has expired or is evicted. */
struct due {
    struct service_txn txn;
    struct txn *of;
};

static void due_done(struct service_txn *t)
{
    struct due *due = container_of(t, struct due, txn);
    txn_free(due->of);
    free(due); /* if it failed, the next sweep tries again */
}

static enum txn_verb due_verb(const struct txn *txn)
{
    if (txn->marked) {
        return TXN_COMPLETED;
    }
    if (txn->saves_start) {
        return TXN_SAVE_START;
    }
    return txn->state == TXN_ONGOING ? TXN_EXPIRED : TXN_FORGET;
}

void service_txn_end_due(struct service *s, struct txn *txn)
{
    static const struct service_context ctx = {.who = &service_identity_node, .listener = ""};
    struct due *due = calloc(1, sizeof *due);

    if (due == NULL) {
        txn_free(txn);
        return;
    }
    due->of = txn;
    due->txn.op.request.verb = due_verb(txn);
    due->txn.op.request.id = txn->id;
    due->txn.op.request.producer_id = txn->producer_id;
    due->txn.op.request.epoch = txn->epoch;
    due->txn.op.request.number = txn->number;
    due->txn.op.request.early_ms = txn->early_ms;
    due->txn.done = due_done;
    service_txn(s, &ctx, &due->txn);
}

static void release_sweep(void *data)
{
    struct txn_sweep *sweep = data;

    for (uint32_t i = 0; i < sweep->n; i++) {
        txn_free(sweep->txns[i]);
    }
    free(sweep->txns);
}

void txn_read_coordinator(struct task *t, uint64_t group, bool all, task_cb *cb)
{
    struct txn_sweep *sweep = task_own(t, task_alloc(t, 1, sizeof *sweep), release_sweep);
    const struct metadata_fsm *m = service_metadata(t->service);

    if (sweep != NULL) {
        *sweep = (struct txn_sweep){.op.run = txn_sweep_run, .group = group, .all = all};
        sweep->expiry_ms = cluster_config_number(m, CLUSTER_CONFIG_TRANSACTIONAL_ID_EXPIRY_MS);
        /* A producer may repeat its commit for as long as its transaction could have stayed open. */
        sweep->evict_after_ms =
            MAX(TXN_EVICT_AFTER_MS, cluster_config_number(m, CLUSTER_CONFIG_TRANSACTION_TIMEOUT_MAX_MS));
        task_on_shard(t, group, &sweep->op, cb);
    }
}

static void swept(struct task *t, void *op)
{
    struct txn_sweep *sweep = container_of(op, struct txn_sweep, op);

    for (uint32_t i = 0; i < sweep->n; i++) {
        struct txn *txn = sweep->txns[i];
        sweep->txns[i] = NULL;
        if (txn->presumed) {
            probe(t, txn);
        } else if (txn_is_decided(txn) && !txn->marked) {
            struct marking with = {
                .internal = sweep->group, .txn = txn, .term = sweep->term, .renew = txn_may_send_late(txn, NULL)};
            mark(t->service, with, false);
        } else {
            service_txn_end_due(t->service, txn);
        }
    }
    service_txn_clients_check(t->service, sweep->group, sweep->age_min);
}

/* Each tick has a task of its own. The round of a job would let one slow shard delay the timeouts on the others. */
void service_txns_tick(struct service *s)
{
    static const struct task_kind kind = {0};
    const struct metadata_topic *all = metadata_fsm_coordinators(service_metadata(s));
    struct task *t = all != NULL ? task_new(s, &kind) : NULL;

    if (t == NULL) {
        return;
    }
    list_for_each_safe (pos, &s->txns->markings) {
        struct marking *m = list_entry(pos, struct marking, link);
        if (env_now_ms(s->env) >= m->report_ms) {
            report(m, overdue_reported);
        }
    }
    for (uint32_t i = 0; i < all->n_partitions; i++) {
        if (cluster_leader_of(service_cluster(s), all->partitions[i].group, NULL) == service_self(s)) {
            txn_read_coordinator(t, all->partitions[i].group, false, swept);
        }
    }
    task_when_idle(t, task_finish);
}
