/* Ends orphans (node/shard/txn_orphans.h). A partition does not know the transactional id, so all coordinators are
 * asked about each transaction that stays open for long, one question at a time. If one of them does not answer,
 * nothing is ended. A transaction may have ended in the usual way meanwhile; the marker then finds nothing with its
 * number. */
#include "node/service/service_internal.h"

#define ROUND_MS 15000

static void next_suspect(struct shard_op *op);

static struct service *service_of(struct orphan_hunt *h)
{
    return container_of(h, struct service, txns.hunt);
}

static void marked(struct shard_op *op)
{
    next_suspect(&container_of(op, struct orphan_hunt, marker.op)->suspects.op);
}

static void mark(struct orphan_hunt *h, bool commit)
{
    const struct txn_suspect *it = &h->suspects.items[h->suspects.n];

    h->marker = (struct partition_marker){
        .op = {.run = partition_marker_run, .done = marked},
        .group = it->group,
        .number = it->open.number,
        .orphan = true,
        .marker = {.producer_id = it->open.producer_id, .producer_epoch = it->open.epoch, .commit = commit},
    };
    shards_submit(cluster_shards(service_of(h)->cluster), it->group, &h->marker.op);
}

static void ask_next(struct orphan_hunt *h)
{
    const struct metadata_topic *t = metadata_fsm_coordinators(service_metadata(service_of(h)));

    if (t == NULL) {
        h->busy = false;
    } else if (h->asked >= t->n_partitions) {
        mark(h, false);
    } else {
        h->call.question.coordinator = t->partitions[h->asked++].group;
        service_txn_ask(service_of(h), &h->call, SERVICE_TXN_VERIFY_MS);
    }
}

static void answered(struct txn_call *call)
{
    struct orphan_hunt *h = container_of(call, struct orphan_hunt, call);

    if (call->error != 0 || call->service->ending) {
        h->busy = false;
    } else if (call->number == TXN_FATE_UNKNOWN) {
        ask_next(h);
    } else if (call->number == TXN_FATE_COMMITTED) {
        mark(h, true);
    } else {
        next_suspect(&h->suspects.op);
    }
}

static void next_suspect(struct shard_op *op)
{
    struct orphan_hunt *h = container_of(op, struct orphan_hunt, suspects.op);
    const struct transaction *open;

    if (h->suspects.n == 0 || service_of(h)->ending) {
        h->busy = false;
        return;
    }
    open = &h->suspects.items[--h->suspects.n].open;
    h->asked = 0;
    h->call =
        (struct txn_call){.question = {.producer_id = open->producer_id, .number = open->number}, .done = answered};
    ask_next(h);
}

void service_txn_hunt(struct service *s)
{
    struct orphan_hunt *h = &s->txns.hunt;
    struct shards *shards = cluster_shards(s->cluster);

    if (h->busy || env_now_ms(s->env) < h->next_ms || metadata_fsm_coordinators(service_metadata(s)) == NULL) {
        return;
    }
    h->busy = true;
    h->next_ms = env_now_ms(s->env) + ROUND_MS / shards_count(shards);
    h->suspects.n = 0;
    h->suspects.op = (struct shard_op){.run = txn_suspects_run, .done = next_suspect};
    shards_submit_to(shards, h->shard++ % shards_count(shards), &h->suspects.op);
}
