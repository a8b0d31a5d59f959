/* Asks a group's coordinator for its commits and resets, for a partition of GROUP.failed
 * (node/shard/queue/queue_repeat.c). */
#include <stdlib.h>
#include <sys/param.h>

#include "node/service/queue/service_queue_internal.h"
#include "node/service/service_view.h"
#include "proto/base/mutant.h"
#include "proto/native/cluster.pb-c.h"

#define SLOW_RESPONSE_MS 20
#define REQUESTS_MAX 4

struct resuming {
    struct queue_resume resume;
    struct queue_op op;
    uint64_t deadline_ms;
    int64_t sent_ms;
    uint32_t requests;
};

static void tell_partition(struct task *t)
{
    struct resuming *r = t->state;

    r->op = (struct queue_op){.op.run = queue_op_run,
                              .verb = QUEUE_RESUMED,
                              .raft_group = r->resume.raft_group,
                              .group = r->resume.group,
                              .resume = &r->resume};
    task_on_shard(t, r->op.raft_group, &r->op.op, NULL);
    task_when_idle(t, task_finish);
}

static void take_history(struct task *t, const Cairn__Cluster__TopicOffsets *m)
{
    const Cairn__Cluster__GroupResume *from = m->resume;
    struct resuming *r = t->state;

    /* The request has arrived between then and now. If the coordinator's clock disagrees, its times are corrected. */
    int64_t shift_ms = MIN(MAX(from->asked_ms, r->sent_ms), service_wall_ms(t->service)) - from->asked_ms;
    r->resume.reset_ms = from->reset_ms + shift_ms;
    for (size_t i = 0; i < COMMITS_KEPT && i < from->n_history_offsets && i < from->n_history_ms; i++) {
        r->resume.history.offsets[i] = from->history_offsets[i];
        r->resume.history.times_ms[i] = from->history_ms[i] + shift_ms;
    }
}

/* Two clocks can be compared only to within the time that the response took. */
static bool should_ask_again(const struct task *t)
{
    const struct resuming *r = t->state;

    return service_wall_ms(t->service) - r->sent_ms > SLOW_RESPONSE_MS && r->requests < REQUESTS_MAX &&
           env_now_ms(t->service->env) < r->deadline_ms && !MUTANT(REPLAY_TRUSTS_SLOW_RESPONSE);
}

static void ask_coordinator(struct task *t);

static void resume_received(struct task *t, struct peer_response *response)
{
    const Cairn__Cluster__TopicOffsets *m = response->message;

    if (response->error != 0) {
        task_finish(t); /* the partition asks again */
        return;
    }
    if (m->resume != NULL) {
        if (should_ask_again(t)) {
            ask_coordinator(t);
            return;
        }
        take_history(t, m);
    }
    tell_partition(t);
}

static void ask_coordinator(struct task *t)
{
    Cairn__Cluster__TopicOffsets request = CAIRN__CLUSTER__TOPIC_OFFSETS__INIT;
    Cairn__Cluster__GroupResume wanted = CAIRN__CLUSTER__GROUP_RESUME__INIT;
    struct service *s = t->service;
    struct resuming *r = t->state;
    const struct metadata_topic *topic = metadata_fsm_topic_named(service_metadata(s), r->resume.topic);
    uint64_t coordinator = service_internal_group(s, r->resume.group);

    r->sent_ms = service_wall_ms(s);
    r->requests++;
    service_queues_publish(s); /* the partition must know if the topic has just been replaced */
    const struct metadata_partition *own = metadata_fsm_partition_of_group(service_metadata(s), r->resume.raft_group);
    if (topic == NULL && own != NULL) { /* only resets count then, but the request must name some topic */
        topic = own->topic;
    }
    if (topic == NULL || coordinator == 0) {
        tell_partition(t);
        return;
    }
    struct uuid id = topic->id;
    wanted.partition = r->resume.partition;
    request.group = r->resume.group;
    request.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    request.resume = &wanted;
    task_call(t,
              &(struct peer_call){
                  .name = PEER_TOPIC_OFFSETS, .request = &request, .group = coordinator, .deadline_ms = r->deadline_ms},
              resume_received);
}

void queue_find_resume(void *service, struct queue_resume *resume)
{
    static const struct task_kind kind = {.size = sizeof(struct resuming)};
    struct task *t = task_new(service, &kind);

    if (t != NULL) {
        *(struct resuming *)t->state =
            (struct resuming){.resume = *resume, .deadline_ms = service_deadline_ms(service, QUEUE_RESUME_MS)};
        ask_coordinator(t);
    }
    free(resume);
}
