/* A topic that is created while a share group subscribes to its name has only records that are meant for the group. So
 * its partition 0 is told before any member gets the topic, and the other partitions ask that one
 * (node/shard/queue/queue_start.c). If it does not answer, the group goes on without the topic, and the next heartbeat
 * tries again. */
#include <string.h>
#include <sys/param.h>

#include "node/service/consumer/consumer_internal.h"
#include "node/service/queue/service_queue_internal.h"
#include "proto/base/mutant.h"

#define START_TIMEOUT_MS 500 /* a heartbeat waits for this */

struct starting {
    struct service_group_call *call;
    void (*done)(struct service_group_call *call, uint64_t revision, int error);
    uint64_t revision; /* all awaited topics up to it are started */
};

struct search {
    struct service *service;
    const struct service_group_call *call;
    uint64_t held_since;
    struct task *task; /* NULL: only count */
    size_t count;
};

/* A restored or mirrored topic has a history, which the group may have processed elsewhere. The caller's rights do not
 * matter: all members get the topic after this heartbeat, and each fetch needs the right to read. */
static bool is_awaited(const struct search *s, const struct metadata_topic *t)
{
    return s->held_since != 0 && t->created_index > s->held_since && t->restored_by == 0 &&
           t->mirroring.state == MIRROR_NONE && !MUTANT(AWAITED_TOPIC_SKIPPED);
}

static void start_done(struct task *t, struct peer_response *response)
{
    struct starting *st = t->state;
    const uint64_t *created_index = response->data;
    int error = response->error;

    if (error != 0 && error != ERR_TOO_MANY_QUEUES) { /* another attempt would not help with that */
        st->revision = MIN(st->revision, *created_index - 1);
    }
}

static void visit_name(void *search, const char *name, size_t size)
{
    struct search *s = search;
    char text[METADATA_NAME_MAX + 1] = "";

    memcpy(text, name, size < sizeof text ? size : 0);
    const struct metadata_topic *topic = metadata_fsm_topic_named(service_metadata(s->service), text);
    if (topic == NULL || !is_awaited(s, topic)) {
        return;
    }
    s->count++;
    uint64_t *created_index = s->task != NULL ? task_alloc(s->task, 1, sizeof *created_index) : NULL;
    if (created_index != NULL) {
        Cairn__Native__QueueAsk request;
        *created_index = topic->created_index;
        queue_request_init(&request, QUEUE_AWAITED, s->call->op.u.beat.group, &topic->partitions[0]);
        queue_call_leader(s->task, &request, env_now_ms(s->service->env) + START_TIMEOUT_MS, start_done, created_index);
    }
}

/* Returns the number of awaited topics. Unless @t is NULL, it starts them. */
static size_t visit_subscriptions(struct service *service, const struct service_group_call *call, struct task *t)
{
    const struct coordinator_lookup *l = call->op.u.request.lookup;
    struct search s = {.service = service, .call = call, .task = t};

    for (uint32_t i = 0; i < l->n; i++) {
        s.held_since = l->items[i].held_since;
        consumer_subscription_each(l->items[i].names, visit_name, &s);
    }
    return s.count;
}

static void all_answered(struct task *t)
{
    const struct starting *st = t->state;

    task_finish(t);
    st->done(st->call, st->revision, 0);
}

static void cancelled(struct task *t)
{
    const struct starting *st = t->state;

    st->done(st->call, 0, task_new_error(t->service));
}

void service_start_awaited_topics(struct service *s, struct service_group_call *call,
                                  void (*done)(struct service_group_call *call, uint64_t revision, int error))
{
    static const struct task_kind kind = {.size = sizeof(struct starting), .cancelled = cancelled};
    uint64_t revision = metadata_fsm_revision(service_metadata(s));

    if (visit_subscriptions(s, call, NULL) == 0) {
        done(call, revision, 0);
        return;
    }
    struct task *t = task_new(s, &kind);
    if (t == NULL) {
        done(call, 0, task_new_error(s));
        return;
    }
    *(struct starting *)t->state = (struct starting){.call = call, .done = done, .revision = revision};
    (void)visit_subscriptions(s, call, t);
    task_when_idle(t, all_answered);
}
