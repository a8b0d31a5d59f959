/* Where a share group begins in a partition that was added to its topic (node/shard/queue/queue_start.c), when
 * auto.offset.reset=latest would skip records that are meant for it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/queue/service_queue_internal.h"

struct opening {
    struct queue_lookup lookup;
    char topic[QUEUE_NAME_SIZE];
    Cairn__Native__QueueAsk request;
    struct queue_op op;
};

static void start_time_received(struct task *t, struct peer_response *response)
{
    struct opening *o = t->state;
    const Cairn__Native__QueueAnswer *m = response->message;

    if (response->error == 0) { /* otherwise the partition tries again */
        o->request.offset = m->began_ms != 0 && m->began_ms <= o->lookup.oldest_ms ? 0 : o->lookup.start;
        task_on_shard(t, o->op.raft_group, &o->op.op, NULL);
    }
    task_when_idle(t, task_finish);
}

void queue_look_up_start(void *service, struct queue_lookup *lookup)
{
    static const struct task_kind kind = {.size = sizeof(struct opening)};
    struct service *s = service;
    struct task *t = task_new(s, &kind);

    if (t == NULL) {
        free(lookup);
        return;
    }
    struct opening *o = t->state;
    const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(s), lookup->raft_group);
    o->lookup = *lookup;
    free(lookup);
    if (p == NULL) {
        task_finish(t);
        return;
    }
    memcpy(o->topic, p->topic->name, sizeof o->topic);
    o->op = (struct queue_op){.op.run = queue_op_run,
                              .verb = QUEUE_OPEN,
                              .raft_group = p->group,
                              .group = o->lookup.group,
                              .topic = o->topic,
                              .partition = p->partition,
                              .ask = &o->request};
    cairn__native__queue_ask__init(&o->request);
    o->request.verb = QUEUE_BEGAN;
    o->request.group = o->lookup.group;
    o->request.raft_group = p->topic->partitions[0].group;
    queue_call_leader(t, &o->request, env_now_ms(s->env) + QUEUE_LOOKUP_MS, start_time_received, NULL);
}
