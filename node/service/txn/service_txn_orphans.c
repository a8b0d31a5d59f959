/* Ends a transaction that is known only from one of its partitions: an orphan (node/shard/coordinator/txn_orphans.h), or one that
 * an operator aborts. A partition does not know the transactional id, so all coordinators are asked, one at a time. If
 * one of them does not answer, the partition ends nothing. A transaction may have ended in the usual way meanwhile; the
 * marker then finds nothing with its number. */
#include "node/service/service_internal.h"
#include "node/service/task/job.h"
#include "node/service/txn/service_txn.h"

#define ROUND_MS 15000

/* ---- one transaction --------------------------------------------------------------------------------------------- */

/* A task that asks all coordinators about a transaction that is open in a partition, and acts on their responses. */
struct resolution {
    int error;
    struct service_txn_abort *abort; /* the operator's request; NULL: the transaction may be an orphan */
    struct txn_suspect suspect;
    uint32_t asked; /* coordinators */
    struct txn_lookup lookup;
    struct partition_marker marker;
};

static void respond(struct service_txn_abort *a, int error)
{
    if (a != NULL) {
        a->error = error;
        a->done(a);
    }
}

static void finish(struct task *t, int error)
{
    struct resolution *r = t->state;

    r->error = error;
    task_finish(t);
    respond(r->abort, error);
}

/* A coordinator that was asked may have aborted the transaction (I4). */
static void resolution_cancelled(struct task *t)
{
    const struct resolution *r = t->state;

    respond(r->abort, r->asked > 0 ? ERR_UNKNOWN_OUTCOME : task_new_error(t->service));
}

static const struct task_kind resolution_kind = {.size = sizeof(struct resolution), .cancelled = resolution_cancelled};

static void marked(struct task *t, void *op)
{
    finish(t, ((struct resolution *)t->state)->marker.error);
}

static void mark(struct task *t, bool commit)
{
    struct resolution *r = t->state;
    const struct transaction *open = &r->suspect.open;

    r->marker = (struct partition_marker){
        .op.run = partition_marker_run,
        .group = r->suspect.group,
        .number = open->number,
        .orphan = true,
        .marker = {.producer_id = open->producer_id, .producer_epoch = open->epoch, .commit = commit},
    };
    task_on_shard(t, r->suspect.group, &r->marker.op, marked);
}

static void answered(struct task *t, void *data);

static void ask_next(struct task *t)
{
    const struct metadata_topic *all = metadata_fsm_coordinators(service_metadata(t->service));
    struct resolution *r = t->state;

    if (all == NULL) {
        finish(t, ERR_TRANSACTION_UNVERIFIED);
    } else if (r->asked >= all->n_partitions) {
        mark(t, false);
    } else {
        const struct txn_question request = {.coordinator = all->partitions[r->asked++].group,
                                             .producer_id = r->suspect.open.producer_id,
                                             .number = r->suspect.open.number,
                                             .aborts = r->abort != NULL};
        txn_call_leader(t, &request, SERVICE_TXN_VERIFY_MS, answered);
    }
}

static void answered(struct task *t, void *data)
{
    const struct txn_result *result = data;

    if (result->error != 0 || result->number == TXN_FATE_PENDING) {
        finish(t, result->error);
    } else if (result->number == TXN_FATE_UNKNOWN) {
        ask_next(t);
    } else if (((struct resolution *)t->state)->abort != NULL) {
        finish(t, ERR_TRANSACTION_STATE);
    } else {
        mark(t, true);
    }
}

/* ---- for an operator --------------------------------------------------------------------------------------------- */

static void looked_up(struct task *t, void *op)
{
    struct resolution *r = t->state;

    if (r->lookup.error == ERR_NOT_FOUND) {
        /* No transaction has this number. So the marker only makes sure that this node still leads. */
        r->suspect.open = (struct transaction){.producer_id = r->abort->producer_id, .number = -1};
        mark(t, false);
    } else if (r->lookup.error != 0) {
        finish(t, r->lookup.error);
    } else if (r->abort->epoch < r->lookup.open.epoch) {
        finish(t, ERR_PRODUCER_FENCED);
    } else {
        r->suspect.open = r->lookup.open;
        ask_next(t);
    }
}

void service_txn_abort(struct service *s, const struct service_context *ctx, struct service_txn_abort *a)
{
    struct task *t = task_new(s, &resolution_kind);

    service_enter(ctx);
    if (t == NULL) {
        respond(a, task_new_error(s));
        return;
    }
    struct resolution *r = t->state;
    r->abort = a;
    r->suspect.group = a->group;
    r->lookup = (struct txn_lookup){.op.run = txn_lookup_run, .group = a->group, .producer_id = a->producer_id};
    task_on_shard(t, a->group, &r->lookup.op, looked_up);
}

/* ---- the job for orphans: each round takes the next shard -------------------------------------------------------- */

static void find_suspects_done(struct task *t, void *unused)
{
    if (((struct txn_suspects *)t->state)->n == 0) {
        job_end_round(t);
    }
}

static void find_suspects(struct task *t)
{
    struct txn_suspects *suspects = t->state;
    uint32_t shards = service_shards(t->service);

    job_schedule(job_of(t), ROUND_MS / shards);
    suspects->op.run = txn_suspects_run;
    task_on_shard_at(t, (uint32_t)(job_of(t)->status.rounds % shards), &suspects->op, find_suspects_done);
}

static void resolve_done(struct task *t, void *resolution)
{
    /* If a coordinator does not respond, the other suspects would wait for it too. */
    if (((struct txn_suspects *)t->state)->n > 0 &&
        ((struct resolution *)resolution)->error != ERR_TRANSACTION_UNVERIFIED) {
        job_repeat(t, 0, 0);
    }
}

static void resolve(struct task *t)
{
    struct txn_suspects *suspects = t->state;
    struct task *child = task_spawn(t, &resolution_kind, resolve_done);

    assert(suspects->n > 0);
    if (child != NULL) {
        ((struct resolution *)child->state)->suspect = suspects->items[--suspects->n];
        ask_next(child);
    }
}

static uint64_t has_coordinators(struct service *s, uint64_t key)
{
    return metadata_fsm_coordinators(service_metadata(s)) != NULL;
}

const struct job_kind txn_orphans_job = {
    .name = "transaction_orphans",
    .generation = has_coordinators,
    .steps = (const struct job_step[]){{"find_suspects", find_suspects}, {"resolve", resolve}, {0}},
    .round.size = sizeof(struct txn_suspects),
};
