/* Writes the markers of decided transactions, until every partition and consumer group has them. */
#include <stdlib.h>

#include "node/service/service_internal.h"
#include "node/service/txn/service_txn.h"
#include "node/service/txn/service_txn_client.h"
#include "proto/base/mutant.h"

/* A task for one decided transaction. If it is cancelled, a later sweep or the next coordinator begins anew. */
struct marking {
    struct list link;
    uint64_t internal; /* the coordinator's Raft group */
    struct txn *txn;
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

static void all_markers_done(struct task *t)
{
    struct marking *m = t->state;

    m->marked.op.run = txn_op_run;
    m->marked.group = m->internal;
    m->marked.request = (struct txn_request){.verb = TXN_MARKED, .id = m->txn->id, .number = m->txn->number};
    task_on_shard(t, m->internal, &m->marked.op, NULL);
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

void service_txn_mark(struct service *s, uint64_t internal, struct txn *txn, uint64_t term, bool renew)
{
    struct task *t = is_under_way(s, internal, txn) ? NULL : task_new(s, &marking_kind);

    if (t == NULL) {
        txn_free(txn);
        return;
    }
    struct marking *m = t->state;
    m->internal = internal;
    m->txn = txn;
    list_push_back(&s->txns->markings, &m->link);
    for (uint32_t i = 0; i < txn->n_partitions + txn->n_groups; i++) {
        const struct txn_question marker = {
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
        txn_call_leader(t, &marker, 0, NULL);
    }
    task_when_idle(t, all_markers_done);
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
