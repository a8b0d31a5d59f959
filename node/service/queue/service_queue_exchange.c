/* Carries the requests with which a redriven letter reserves its key (node/shard/queue/queue_reserve.c). */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/cluster_features.h"
#include "node/service/queue/service_queue_internal.h"

struct exchanging {
    struct queue_exchange *exchange;
    Cairn__Native__QueueRetries retries;
    Cairn__Native__QueueAsk request;
    struct queue_op op;
};

static void tell_partition(struct task *t)
{
    struct exchanging *x = t->state;

    x->op = (struct queue_op){.op.run = queue_op_run,
                              .verb = QUEUE_EXCHANGED,
                              .raft_group = x->exchange->from,
                              .group = x->exchange->group,
                              .ask = &x->request};
    task_on_shard(t, x->op.raft_group, &x->op.op, NULL);
    task_when_idle(t, task_finish);
}

static void offsets_received(struct task *t, struct peer_response *response)
{
    const Cairn__Native__QueueAnswer *m = response->message;
    struct exchanging *x = t->state;

    if (response->error != 0 || m->n_retry_offsets == 0) {
        task_finish(t); /* the partition asks again */
        return;
    }
    x->retries.n_offsets = MIN(m->n_retry_offsets, x->retries.n_offsets);
    memcpy(x->retries.offsets, m->retry_offsets, x->retries.n_offsets * sizeof *m->retry_offsets);
    tell_partition(t);
}

/* NULL: there is nothing to wait for. Without retries, no member may ever finish a letter that has a reservation. */
static const struct metadata_partition *find_target(const struct service *s, const struct queue_exchange *e)
{
    const struct metadata_fsm *m = service_metadata(s);

    if (metadata_fsm_version(m) < SAFE_DEFAULTS_VERSION || !queue_orders_letters(service_queue_rules(s, e->group))) {
        return NULL;
    }
    if (e->verb == QUEUE_FINISHED) {
        return metadata_fsm_partition_of_group(m, e->source);
    }
    const struct metadata_topic *topic = metadata_fsm_topic_named(m, e->topic);
    return topic != NULL && e->partition < topic->n_partitions ? &topic->partitions[e->partition] : NULL;
}

static void exchanging_free(struct task *t)
{
    free(((struct exchanging *)t->state)->exchange);
}

void queue_send_exchange(void *service, struct queue_exchange *e)
{
    static const struct task_kind kind = {.size = sizeof(struct exchanging), .free = exchanging_free};
    struct task *t = service_queues_ready(service) == 0 ? task_new(service, &kind) : NULL;

    if (t == NULL) {
        free(e);
        return;
    }
    const struct metadata_partition *target = find_target(service, e);
    struct exchanging *x = t->state;
    x->exchange = e;
    cairn__native__queue_retries__init(&x->retries);
    x->retries.source = e->source;
    x->retries.epoch = e->epoch;
    x->retries.offsets = e->offsets;
    x->retries.n_offsets = e->n;
    x->retries.keys = e->keys;
    x->retries.n_keys = e->verb == QUEUE_RESERVE ? e->n : 0;
    cairn__native__queue_ask__init(&x->request);
    x->request.verb = e->verb;
    x->request.group = e->group;
    x->request.retries = &x->retries;
    if (target == NULL) {
        tell_partition(t);
        return;
    }
    x->request.raft_group = target->group;
    queue_call_leader(t, &x->request, 0, offsets_received, NULL);
}
