/* Writes the markers of decided transactions, until every partition and consumer group has them. */
#include <stdlib.h>

#include "node/service/service_internal.h"
#include "node/service/txn/service_txn.h"
#include "node/service/txn/service_txn_client.h"
#include "proto/base/mutant.h"

struct marking {
    struct service *service;
    struct list link;
    uint64_t internal; /* the coordinator's Raft group */
    struct txn *txn;
    uint32_t left; /* markers that are not written, plus one while they are begun */
    struct txn_op marked;
    uint32_t n;
    struct txn_call calls[];
};

static void marking_free(struct marking *m)
{
    list_remove(&m->link);
    txn_free(m->txn);
    free(m);
}

/* If the leader has changed, the next coordinator begins anew. */
static void told(struct shard_op *op)
{
    marking_free(container_of(op, struct marking, marked.op));
}

static void tell(struct marking *m)
{
    m->marked.group = m->internal;
    m->marked.request = (struct txn_request){.verb = TXN_MARKED, .id = m->txn->id, .number = m->txn->number};
    m->marked.op.run = txn_op_run;
    m->marked.op.done = told;
    shards_submit(cluster_shards(m->service->cluster), m->internal, &m->marked.op);
}

static void written(struct marking *m)
{
    m->left--;
    if (m->left > 0) {
        return;
    }
    if (m->service->ending) {
        marking_free(m);
    } else {
        tell(m);
    }
}

static void call_done(struct txn_call *call)
{
    written(call->data);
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

void service_txn_mark(struct service *s, uint64_t internal, struct txn *txn, uint64_t term, bool renew)
{
    uint32_t n = txn->n_partitions + txn->n_groups;
    struct marking *m =
        is_under_way(s, internal, txn) || s->ending ? NULL : calloc(1, sizeof *m + n * sizeof m->calls[0]);

    if (m == NULL) {
        txn_free(txn); /* without memory, a later sweep tries again */
        return;
    }
    m->service = s;
    m->internal = internal;
    m->txn = txn;
    m->n = n;
    m->left = n + 1;
    list_push_back(&s->txns->markings, &m->link);
    for (uint32_t i = 0; i < n; i++) {
        struct txn_call *call = &m->calls[i];
        call->question = (struct txn_question){
            .is_marker = true,
            .partition = i < txn->n_partitions ? txn->partitions[i] : 0,
            .group = i < txn->n_partitions ? NULL : txn->groups[i - txn->n_partitions],
            .producer_id = txn_has_rolled(txn) ? txn->previous_id : txn->producer_id,
            .epoch = txn_has_rolled(txn) ? INT16_MAX : txn->epoch,
            .number = txn->number,
            .commit = txn->state == TXN_PREPARE_COMMIT,
            .coordinator_epoch = (int32_t)term,
            .renew = renew,
            .chained = txn->chained && txn->n_groups == 0, /* the next offsets would wait for a marker that lingers */
        };
        call->data = m;
        call->done = call_done;
        service_txn_ask(s, call, 0);
    }
    written(m);
}

/* ---- what is due ------------------------------------------------------------------------------------------------- */

/* A transaction that is marked or was open for too long, or an id that was not used for a week. */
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

void service_txn_end_due(struct service *s, struct txn *txn)
{
    static const struct service_context ctx = {.who = &service_identity_node, .listener = ""};
    struct due *due = calloc(1, sizeof *due);

    if (due == NULL) {
        txn_free(txn);
        return;
    }
    due->of = txn;
    due->txn.op.request.verb = txn->marked ? TXN_COMPLETED : txn->state == TXN_ONGOING ? TXN_EXPIRED : TXN_FORGET;
    due->txn.op.request.id = txn->id;
    due->txn.op.request.producer_id = txn->producer_id;
    due->txn.op.request.epoch = txn->epoch;
    due->txn.op.request.number = txn->number;
    due->txn.done = due_done;
    service_txn(s, &ctx, &due->txn);
}

struct sweep {
    struct txn_sweep op;
    struct service *service;
};

static void swept(struct shard_op *op)
{
    struct sweep *sweep = container_of(op, struct sweep, op.op);
    struct service *s = sweep->service;

    for (uint32_t i = 0; i < sweep->op.n; i++) {
        struct txn *txn = sweep->op.txns[i];
        if (s->ending) {
            txn_free(txn);
        } else if (txn_is_decided(txn) && !txn->marked) {
            service_txn_mark(s, sweep->op.group, txn, sweep->op.term, txn->state == TXN_PREPARE_ABORT);
        } else {
            service_txn_end_due(s, txn);
        }
    }
    if (!s->ending) {
        service_txn_clients_check(s, sweep->op.group, sweep->op.age_min);
    }
    free(sweep->op.txns);
    free(sweep);
}

void service_txn_sweep(struct service *s)
{
    const struct metadata_topic *t = metadata_fsm_coordinators(service_metadata(s));

    for (uint32_t i = 0; t != NULL && i < t->n_partitions; i++) {
        struct sweep *sweep;
        if (cluster_leader_of(s->cluster, t->partitions[i].group, NULL) != cluster_self(s->cluster)) {
            continue;
        }
        sweep = calloc(1, sizeof *sweep);
        if (sweep == NULL) {
            return;
        }
        sweep->service = s;
        sweep->op.group = t->partitions[i].group;
        sweep->op.op.run = txn_sweep_run;
        sweep->op.op.done = swept;
        shards_submit(cluster_shards(s->cluster), sweep->op.group, &sweep->op.op);
    }
}

void service_txn_markings_abandon(struct service *s)
{
    while (!list_empty(&s->txns->markings)) {
        marking_free(list_entry(s->txns->markings.next, struct marking, link));
    }
}
