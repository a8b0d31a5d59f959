/* Asks a group's coordinator whether the group was rewound, for a partition of GROUP.failed
 * (node/shard/queue/queue_repeat.c). */
#include <stdlib.h>

#include "node/fsm/metadata/name_history.h"
#include "node/service/queue/service_queue_internal.h"
#include "node/service/service_view.h"
#include "proto/native/cluster.pb-c.h"

struct resuming {
    struct queue_resume resume;
    struct queue_op op;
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

static void resume_received(struct task *t, struct peer_response *response)
{
    const Cairn__Cluster__TopicOffsets *m = response->message;
    struct resuming *r = t->state;

    if (response->error == 0 && m->resume != NULL) {
        r->resume.found = (struct consumer_resume){.rewound_ms = m->resume->rewound_ms,
                                                   .joined_ms = m->resume->joined_ms,
                                                   .offset = m->resume->offset,
                                                   .next_offset = m->resume->next_offset,
                                                   .next_ms = m->resume->next_ms};
    }
}

void queue_find_resume(void *service, struct queue_resume *resume)
{
    static const struct task_kind kind = {.size = sizeof(struct resuming)};
    Cairn__Cluster__TopicOffsets request = CAIRN__CLUSTER__TOPIC_OFFSETS__INIT;
    Cairn__Cluster__GroupResume wanted = CAIRN__CLUSTER__GROUP_RESUME__INIT;
    struct service *s = service;
    struct task *t = task_new(s, &kind);

    if (t == NULL) {
        free(resume);
        return;
    }
    struct resuming *r = t->state;
    r->resume = *resume;
    free(resume);
    const struct metadata_topic *topic = metadata_fsm_topic_named(service_metadata(s), r->resume.topic);
    uint64_t coordinator = service_internal_group(s, r->resume.group);
    uint64_t deadline_ms = service_deadline_ms(s, QUEUE_RESUME_MS);
    if (topic != NULL && name_history_replaced_index(service_metadata(s), topic) != 0) {
        queue_find_since(t, topic, r->resume.partition, r->resume.group, deadline_ms, &r->resume.since_ms);
    } else if (topic == NULL && name_history_last_topic(service_metadata(s), r->resume.topic) != NULL) {
        r->resume.since_ms = INT64_MAX;
    }
    task_when_idle(t, tell_partition);
    if (topic == NULL || coordinator == 0) {
        return;
    }
    struct uuid id = topic->id;
    wanted.partition = r->resume.partition;
    request.group = r->resume.group;
    request.topic_id = (ProtobufCBinaryData){sizeof id.bytes, id.bytes};
    request.resume = &wanted;
    task_call(t,
              &(struct peer_call){
                  .name = PEER_TOPIC_OFFSETS, .request = &request, .group = coordinator, .deadline_ms = deadline_ms},
              resume_received);
}
