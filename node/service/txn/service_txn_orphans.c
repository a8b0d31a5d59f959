/* Ends a transaction that is known only from one of its partitions: an orphan (node/shard/coordinator/txn_orphans.h), or one that
 * an operator aborts. A partition does not know the transactional id, so all coordinators are asked, one at a time. If
 * one of them does not answer, the partition ends nothing. A transaction may have ended in the usual way meanwhile; the
 * marker then finds nothing with its number. */
#include "node/service/service_internal.h"
#include "node/service/txn/service_txn.h"

#define ROUND_MS 15000

/* ---- one transaction --------------------------------------------------------------------------------------------- */

static void marked(struct shard_op *op)
{
    struct txn_resolution *r = container_of(op, struct txn_resolution, marker.op);
    r->done(r, r->marker.error);
}

static void mark(struct txn_resolution *r, bool commit)
{
    const struct transaction *open = &r->suspect.open;

    r->marker = (struct partition_marker){
        .op = {.run = partition_marker_run, .done = marked},
        .group = r->suspect.group,
        .number = open->number,
        .orphan = true,
        .marker = {.producer_id = open->producer_id, .producer_epoch = open->epoch, .commit = commit},
    };
    shards_submit(cluster_shards(r->service->cluster), r->suspect.group, &r->marker.op);
}

static void ask_next(struct txn_resolution *r)
{
    const struct metadata_topic *t = metadata_fsm_coordinators(service_metadata(r->service));

    if (t == NULL) {
        r->done(r, ERR_TRANSACTION_UNVERIFIED);
    } else if (r->asked >= t->n_partitions) {
        mark(r, false);
    } else {
        r->call.question.coordinator = t->partitions[r->asked++].group;
        service_txn_ask(r->service, &r->call, SERVICE_TXN_VERIFY_MS);
    }
}

static void answered(struct txn_call *call)
{
    struct txn_resolution *r = container_of(call, struct txn_resolution, call);

    if (call->error != 0 || r->service->ending) {
        r->done(r, call->error != 0 ? call->error : ERR_SHUTDOWN);
    } else if (call->number == TXN_FATE_UNKNOWN) {
        ask_next(r);
    } else if (call->number == TXN_FATE_PENDING) {
        r->done(r, 0);
    } else if (r->aborts) {
        r->done(r, ERR_TRANSACTION_STATE);
    } else {
        mark(r, true);
    }
}

static void resolve(struct txn_resolution *r)
{
    const struct transaction *open = &r->suspect.open;

    r->asked = 0;
    r->call = (struct txn_call){
        .question = {.producer_id = open->producer_id, .number = open->number, .aborts = r->aborts}, .done = answered};
    ask_next(r);
}

/* ---- for an operator --------------------------------------------------------------------------------------------- */

static void abort_ended(struct txn_resolution *r, int error)
{
    struct service_txn_abort *a = container_of(r, struct service_txn_abort, resolution);

    a->error = error;
    a->done(a);
}

static void looked_up(struct shard_op *op)
{
    struct service_txn_abort *a = container_of(op, struct service_txn_abort, lookup.op);
    struct txn_resolution *r = &a->resolution;

    if (r->service->ending) {
        abort_ended(r, ERR_SHUTDOWN);
    } else if (a->lookup.error == ERR_NOT_FOUND) {
        /* No transaction has this number. So the marker only makes sure that this node still leads. */
        r->suspect.open = (struct transaction){.producer_id = a->producer_id, .number = -1};
        mark(r, false);
    } else if (a->lookup.error != 0) {
        abort_ended(r, a->lookup.error);
    } else if (a->epoch < a->lookup.open.epoch) {
        abort_ended(r, ERR_PRODUCER_FENCED);
    } else {
        r->suspect.open = a->lookup.open;
        resolve(r);
    }
}

void service_txn_abort(struct service *s, const struct service_context *ctx, struct service_txn_abort *a)
{
    int rv = s->ending ? ERR_SHUTDOWN : metadata_fsm_require(service_metadata(s), SERVICE_TXN_ABORT_SINCE, NULL, NULL);

    service_enter(ctx);
    a->resolution =
        (struct txn_resolution){.service = s, .suspect.group = a->group, .aborts = true, .done = abort_ended};
    if (rv != 0) {
        abort_ended(&a->resolution, rv);
        return;
    }
    a->lookup = (struct txn_lookup){
        .op = {.run = txn_lookup_run, .done = looked_up}, .group = a->group, .producer_id = a->producer_id};
    shards_submit(cluster_shards(s->cluster), a->group, &a->lookup.op);
}

/* ---- orphans ----------------------------------------------------------------------------------------------------- */

static void next_suspect(struct shard_op *op)
{
    struct orphan_hunt *h = container_of(op, struct orphan_hunt, suspects.op);

    if (h->suspects.n == 0 || h->resolution.service->ending) {
        h->busy = false;
        return;
    }
    h->resolution.suspect = h->suspects.items[--h->suspects.n];
    resolve(&h->resolution);
}

static void suspect_resolved(struct txn_resolution *r, int error)
{
    struct orphan_hunt *h = container_of(r, struct orphan_hunt, resolution);

    if (error == ERR_TRANSACTION_UNVERIFIED) {
        h->suspects.n = 0; /* the others would wait for the same coordinator */
    }
    next_suspect(&h->suspects.op);
}

void service_txn_hunt(struct service *s)
{
    struct orphan_hunt *h = &s->txns->hunt;
    struct shards *shards = cluster_shards(s->cluster);

    if (h->busy || env_now_ms(s->env) < h->next_ms || metadata_fsm_coordinators(service_metadata(s)) == NULL) {
        return;
    }
    h->busy = true;
    h->next_ms = env_now_ms(s->env) + ROUND_MS / shards_count(shards);
    h->resolution = (struct txn_resolution){.service = s, .done = suspect_resolved};
    h->suspects.n = 0;
    h->suspects.op = (struct shard_op){.run = txn_suspects_run, .done = next_suspect};
    shards_submit_to(shards, h->shard++ % shards_count(shards), &h->suspects.op);
}
