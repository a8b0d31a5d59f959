/* Finds the share groups whose order per key would be broken if a topic got more partitions. */
#include <stdio.h>
#include <string.h>

#include "node/service/queue/service_queue_internal.h"

struct finding {
    const char *topic;
    service_ordered_cb done;
    void *data;
    char group[QUEUE_NAME_SIZE]; /* "": none so far */
    int64_t unfinished;
};

static void queues_received(struct task *t, struct peer_response *response)
{
    const Cairn__Native__QueueAnswer *m = response->message;
    struct finding *f = t->state;

    for (size_t i = 0; response->error == 0 && i < m->n_queues; i++) {
        const Cairn__Native__QueueStatus *q = m->queues[i];
        if (q->kind != QUEUE_SHARE || strcmp(q->topic, f->topic) != 0 ||
            metadata_fsm_partition_of_group(service_metadata(t->service), q->raft_group) == NULL ||
            !service_queue_rules(t->service, q->group)->ordered) {
            continue;
        }
        if (f->unfinished == 0) {
            (void)snprintf(f->group, sizeof f->group, "%s", q->group);
        }
        f->unfinished += strcmp(f->group, q->group) == 0 ? q->lag : 0;
    }
}

static void all_received(struct task *t)
{
    struct finding *f = t->state;

    task_finish(t);
    f->done(f->data, 0, f->group[0] != '\0' ? f->group : NULL, f->unfinished);
}

static void finding_cancelled(struct task *t)
{
    struct finding *f = t->state;

    f->done(f->data, task_new_error(t->service), NULL, 0);
}

void service_find_ordered_group(struct service *s, const char *topic, service_ordered_cb done, void *data)
{
    static const struct task_kind kind = {.size = sizeof(struct finding), .cancelled = finding_cancelled};
    Cairn__Native__QueueAsk request = CAIRN__NATIVE__QUEUE_ASK__INIT;
    bool any_ordered = false;

    if (!s->ending) {
        service_queues_publish(s);
    }
    for (uint32_t i = 0; s->queues->book != NULL && i < s->queues->book->n; i++) {
        any_ordered = any_ordered || s->queues->book->rules[i]->ordered;
    }
    struct task *t = any_ordered ? task_new(s, &kind) : NULL;
    if (t == NULL) {
        done(data, any_ordered ? task_new_error(s) : 0, NULL, 0);
        return;
    }
    *(struct finding *)t->state = (struct finding){.topic = topic, .done = done, .data = data};
    request.verb = QUEUE_SURVEY;
    task_call(t, &(struct peer_call){.name = PEER_QUEUES, .request = &request, .node = PEER_ALL_LIVE_NODES},
              queues_received);
    task_when_idle(t, all_received);
}
