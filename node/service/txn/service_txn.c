#include "node/service/txn/service_txn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/consumer/service_group.h"
#include "node/service/service_internal.h"
#include "proto/schema/topic_regex.h"

int service_check_transaction_timeout(const struct service *s, int64_t timeout_ms, char *text)
{
    int64_t max_ms = cluster_config_number(service_metadata(s), CLUSTER_CONFIG_TRANSACTION_TIMEOUT_MAX_MS);

    if (timeout_ms > 0 && timeout_ms <= max_ms) {
        return 0;
    }
    if (text != NULL) {
        snprintf(text, ERRMSG_SIZE,
                 "the transaction timeout is %lld ms, and must be from 1 to %lld ms: the cluster's config "
                 "transaction.max.timeout.ms sets the limit",
                 (long long)timeout_ms, (long long)max_ms);
    }
    return ERR_TRANSACTION_TIMEOUT;
}

uint64_t service_next_age(struct service *s)
{
    return shards_next_age(cluster_shards(service_cluster(s)));
}

/* ---- clients ----------------------------------------------------------------------------------------------------- */

static void submit(struct service_txn *t)
{
    struct service *s = t->service;
    t->op.group = service_internal_group(s, t->op.request.id);
    if (t->op.group == 0 || s->ending) {
        t->op.error = s->ending ? ERR_SHUTDOWN : ERR_NOT_COORDINATOR;
        t->done(t);
        return;
    }
    service_txn_release_markers(s, &t->op.request, false);
    shards_submit(cluster_shards(service_cluster(s)), t->op.group, &t->op.op);
}

/* Readers wait for deferred markers too, so a description has their partitions, and is not complete. @txn is a copy. */
static int show_deferred(struct txn *txn)
{
    if (txn->n_deferred == 0) {
        return 0;
    }
    uint64_t *partitions = realloc(txn->partitions, (txn->n_partitions + txn->n_deferred) * sizeof *partitions);
    if (partitions == NULL) {
        return ERR_NOMEM;
    }
    txn->partitions = partitions;
    for (uint32_t i = 0; i < txn->n_deferred; i++) {
        if (!txn_has_partition(txn, (uint64_t)txn->deferred[i].partition)) {
            partitions[txn->n_partitions++] = (uint64_t)txn->deferred[i].partition;
        }
    }
    if (txn->state != TXN_ONGOING && !txn_is_decided(txn)) {
        txn->state = txn->deferred[txn->n_deferred - 1].commit != 0 ? TXN_PREPARE_COMMIT : TXN_PREPARE_ABORT;
    }
    return 0;
}

static void op_done(struct shard_op *op)
{
    struct service_txn *t = container_of(op, struct service_txn, op.op);

    if (t->op.txn != NULL && t->op.request.verb != TXN_DESCRIBE) {
        service_txn_mark_after(t->service, &t->op);
        if (t->op.error == ERR_TRANSACTION_BUSY) {
            submit(t); /* the request continues after the markers */
            return;
        }
    }
    if (t->op.txn != NULL) {
        t->op.error = t->op.request.n_partitions == 0 ? show_deferred(t->op.txn) : 0; /* else a broker verifies them */
        (void)service_txn_censor(t->service, t->ctx, t->op.txn);
    }
    t->done(t);
}

static void has_id(struct service_init_producer *init)
{
    struct service_txn *t = container_of(init, struct service_txn, init);

    if (init->error != 0) {
        t->op.error = init->error;
        t->done(t);
        return;
    }
    t->op.request.fresh_id = init->producer_id;
    submit(t);
}

void service_txn(struct service *s, const struct service_context *ctx, struct service_txn *t)
{
    struct txn_request *r = &t->op.request;

    service_enter(ctx);
    r->version_2 = r->version_2 || r->verb == TXN_INIT || r->verb == TXN_EXPIRED;
    t->service = s;
    /* The epoch tells whether an end of version 2 is late, and whoever describes is not the producer. */
    t->op.from.age = (r->verb == TXN_END && r->version_2) || r->verb == TXN_DESCRIBE ? 0 : ctx->age;
    t->op.txn = NULL;
    t->op.op.run = txn_op_run;
    t->op.op.done = op_done;
    t->ctx = ctx;
    t->op.error = service_txn_authorize(s, ctx, r);
    if (t->op.error != 0) {
        t->done(t);
    } else if (txn_may_need_id(r)) {
        t->init.transaction = r->id;
        t->init.producer_id = -1;
        t->init.done = has_id;
        service_init_producer(s, ctx, &t->init);
    } else {
        submit(t);
    }
}

/* ---- list -------------------------------------------------------------------------------------------------------- */

/* On a worker: drop the ids that do not match the pattern, or all if that cannot be told. */
static void match_ids(struct service_schema *work)
{
    struct service_list_txns *l = container_of(work, struct service_list_txns, matching);
    uint8_t *matches = calloc(l->n / 8 + 1, 1);
    char *ids;
    size_t size = 1;
    uint32_t kept = 0;
    int rv = ERR_NOMEM;

    for (uint32_t i = 0; i < l->n; i++) {
        size += strlen(l->txns[i]->id) + 1;
    }
    ids = malloc(size);
    if (ids != NULL && matches != NULL) {
        char *end = ids;
        for (uint32_t i = 0; i < l->n; i++) {
            end = stpcpy(end, l->txns[i]->id) + 1;
        }
        rv = topic_regex_match(l->pattern, ids, l->n, matches);
    }
    for (uint32_t i = 0; i < l->n; i++) {
        if (rv == 0 && (matches[i / 8] >> i % 8 & 1) != 0) {
            l->txns[kept++] = l->txns[i];
        } else {
            txn_free(l->txns[i]);
        }
    }
    l->n = kept;
    l->error = rv != 0 ? rv : l->error;
    free(matches);
    free(ids);
}

static void ids_matched(struct service_schema *work, int error)
{
    struct service_list_txns *l = container_of(work, struct service_list_txns, matching);

    service_matching_leave(l->service);
    l->done(l);
}

/* Drops what it has, because the pattern was not applied. */
static void list_fail(struct service_list_txns *l, int error)
{
    service_list_txns_close(l);
    l->error = error == ERR_NOMEM ? error : ERR_LEADER_NOT_READY; /* clients try again soon */
    l->done(l);
}

static void list_cancelled(struct task *t)
{
    list_fail(*(struct service_list_txns **)t->state, task_new_error(t->service));
}

static void all_listed(struct task *t)
{
    struct service_list_txns *l = *(struct service_list_txns **)t->state;

    task_finish(t);
    if (l->pattern == NULL) {
        l->done(l);
    } else if (!service_matching_enter(t->service)) {
        list_fail(l, ERR_BUSY);
    } else {
        l->matching.next = ids_matched;
        service_schema_work(t->service, &l->matching, match_ids);
    }
}

static void listed(struct task *t, void *op)
{
    struct txn_sweep *sweep = container_of(op, struct txn_sweep, op);
    struct service_list_txns *l = *(struct service_list_txns **)t->state;
    struct txn **txns = realloc(l->txns, (l->n + sweep->n + 1) * sizeof *txns);

    if (txns == NULL) {
        l->error = ERR_NOMEM;
        return;
    }
    if (sweep->error != 0 && sweep->error != ERR_NOT_COORDINATOR) {
        l->error = sweep->error;
    }
    l->covered |= (uint64_t)(sweep->error == 0) << (sweep->group - METADATA_COORDINATOR_GROUP_FIRST);
    l->txns = txns;
    for (uint32_t i = 0; i < sweep->n; i++) {
        if (show_deferred(sweep->txns[i]) != 0) {
            l->error = ERR_NOMEM;
        } else if (service_txn_censor(t->service, l->ctx, sweep->txns[i])) {
            txns[l->n++] = sweep->txns[i];
            sweep->txns[i] = NULL;
        }
    }
}

void service_list_txns(struct service *s, const struct service_context *ctx, struct service_list_txns *l)
{
    static const struct task_kind kind = {.size = sizeof(struct service_list_txns *), .cancelled = list_cancelled};
    struct task *t = task_new(s, &kind);

    service_enter(ctx);
    l->service = s;
    l->ctx = ctx;
    l->error = 0;
    l->txns = NULL;
    l->covered = t != NULL ? service_absent_coordinators(s) : 0;
    l->n = 0;
    if (t == NULL) {
        list_fail(l, task_new_error(s));
        return;
    }
    const struct metadata_topic *all = metadata_fsm_coordinators(service_metadata(s));
    *(struct service_list_txns **)t->state = l;
    for (uint32_t i = 0; all != NULL && i < all->n_partitions; i++) {
        txn_read_coordinator(t, all->partitions[i].group, true, listed);
    }
    task_when_idle(t, all_listed);
}

void service_list_txns_close(struct service_list_txns *l)
{
    for (uint32_t i = 0; i < l->n; i++) {
        txn_free(l->txns[i]);
    }
    free(l->txns);
    l->txns = NULL;
    l->n = 0;
}

/* ---- for partitions: is this transaction open? ------------------------------------------------------------------ */

/* The task's state points to the struct verify until that has gone back to its shard. If the node is closing, the
 * partition's replica ends the batch that waits. */
static void return_verify(struct task *t, struct txn_result result)
{
    struct verify **state = t->state;
    struct verify *v = *state;

    *state = NULL;
    v->error = result.error;
    v->number = result.number;
    shards_submit(cluster_shards(service_cluster(t->service)), v->group, &v->op);
}

static void verify_done(struct task *t, void *result)
{
    return_verify(t, *(struct txn_result *)result);
    task_finish(t);
}

static void verify_drained(struct task *t)
{
    if (t->status == TASK_CANCELLED) {
        return_verify(t, (struct txn_result){.error = ERR_NOMEM});
    }
}

static void verify_free(struct task *t)
{
    free(*(struct verify **)t->state);
}

static void verify(void *data, struct verify *v)
{
    static const struct task_kind kind = {
        .size = sizeof(struct verify *), .drained = verify_drained, .free = verify_free};
    struct service *s = data;
    struct task *t = task_new(s, &kind);
    const struct txn_question request = {
        .id = v->id, .partition = v->group, .producer_id = v->producer_id, .epoch = v->epoch, .adds = v->adds};

    if (t != NULL) {
        *(struct verify **)t->state = v;
        txn_call_leader(t, &request, SERVICE_TXN_VERIFY_MS, verify_done);
    } else if (task_new_error(s) == ERR_SHUTDOWN) {
        free(v);
    } else {
        v->error = ERR_NOMEM;
        shards_submit(cluster_shards(service_cluster(s)), v->group, &v->op);
    }
}

/* ---- life -------------------------------------------------------------------------------------------------------- */

int service_init_txns(struct service *s)
{
    s->txns = calloc(1, sizeof *s->txns);
    if (s->txns == NULL) {
        return ERR_NOMEM;
    }
    s->hooks.verifier = (struct verifier){verify, s};
    list_init(&s->txns->markings);
    list_init(&s->txns->clients);
    return 0;
}
