/* Finds the groups whose queues may hold records of the traced topic, with one request to each node. The coordinators
 * add the groups that read it or have unread retries. All others cost the trace no request and no read. */
#include <string.h>

#include "node/fsm/metadata/topic_origins.h"
#include "node/service/console/trace_internal.h"
#include "node/service/queue/service_queue_internal.h"
#include "node/service/service_view.h"

#define UNANSWERED_MAX 32 /* partitions; asking more of them again would use up the time of the topic's own groups */
#define UNANSWERED_TEXT "the groups that do not read the topic now: their leaders have not answered"

static void add_group(struct trace *trace, const char *name, int error)
{
    GroupLag *lag = message_add(trace->groups, "groups");

    if (lag == NULL || !trace_set_text(&lag->group, name)) {
        trace->out_of_memory = true;
        return;
    }
    lag->error = (uint32_t)error;
}

static bool names_other_topic(const struct service *s, const struct metadata_topic *traced, const char *name)
{
    const struct metadata_topic *named = metadata_fsm_topic_named(service_metadata(s), name);

    return named != NULL && named != traced && topic_origins_is_unique(service_queue_book(s)->origins, name) &&
           !queue_may_have_had_name(s, traced, name);
}

/* A report that has moved on still counts, because its retry may be unread. */
static bool may_hold(const struct service *s, const struct metadata_topic *traced, const Cairn__Native__QueueStatus *q)
{
    const struct metadata_partition *p = metadata_fsm_partition_of_group(service_metadata(s), q->raft_group);

    if (traced == NULL || (p != NULL && p->topic == traced)) {
        return true;
    }
    if (q->kind == QUEUE_SHARE && !queue_is_retry_topic(q->group, q->topic)) {
        return false;
    }
    for (size_t i = 0; i < q->n_failures; i++) {
        if (!names_other_topic(s, traced, q->failures[i]->topic)) {
            return true;
        }
    }
    return q->lag > 0 && !q->failures_complete;
}

static void queues_received(struct task *t, struct peer_response *response)
{
    struct trace *trace = t->state;
    const struct metadata_topic *traced = metadata_fsm_topic_named(service_metadata(t->service), trace->request->topic);
    const Cairn__Native__QueueAnswer *m = response->message;

    if (response->error != 0) {
        return;
    }
    assert(trace->n_answered < METADATA_NODES_MAX);
    trace->answered[trace->n_answered++] = response->node;
    for (size_t i = 0; i < m->n_queues; i++) {
        const Cairn__Native__QueueStatus *q = m->queues[i];
        int64_t retried = q->end_offset - q->lag - (q->kind == QUEUE_FAILED ? (int64_t)q->dead : 0); /* at most */

        if (may_hold(t->service, traced, q)) {
            add_group(trace, q->group, 0);
        } else if (retried > 0 && (q->kind == QUEUE_FAILED || q->kind == QUEUE_DEAD)) {
            add_group(trace, q->group, TRACE_GROUP_UNLISTED);
        }
    }
}

void trace_ask_for_queues(struct task *t)
{
    Cairn__Native__QueueAsk ask = CAIRN__NATIVE__QUEUE_ASK__INIT;

    ask.verb = QUEUE_SURVEY;
    ask.topic = ((struct trace *)t->state)->request->topic;
    task_call(t, &(struct peer_call){.name = PEER_QUEUES, .request = &ask, .node = PEER_ALL_LIVE_NODES},
              queues_received);
}

static bool leader_has_answered(const struct task *t, uint64_t raft_group)
{
    const struct trace *trace = t->state;
    uint32_t leader = service_leader_of(t->service, raft_group, NULL);
    bool found = false;

    for (uint32_t i = 0; i < trace->n_answered && !found; i++) {
        found = trace->answered[i] == leader;
    }
    return found;
}

static void add_unanswered(struct task *t)
{
    const struct queue_book *book = service_queue_book(t->service);
    struct trace *trace = t->state;
    const char *groups[UNANSWERED_MAX];
    size_t n = 0;

    for (size_t i = 0; i < book->n_homes; i++) {
        if (leader_has_answered(t, book->homes[i].raft_group)) {
            continue;
        }
        if (n == UNANSWERED_MAX) {
            trace->out_of_memory |= !trace_add_text(trace->out, "not_searched", UNANSWERED_TEXT);
            return;
        }
        groups[n++] = book->homes[i].group;
    }
    for (size_t i = 0; i < n; i++) {
        add_group(trace, groups[i], 0);
    }
    if (trace->n_answered == 0) {
        trace->out_of_memory |= !trace_add_text(trace->out, "not_searched", UNANSWERED_TEXT);
    }
}

/* Of equal names, a coordinator's entry comes first. */
static int rank_of(const GroupLag *lag)
{
    return lag->error == TRACE_GROUP_UNLISTED ? 2 : lag->status == NULL && lag->error == 0;
}

int trace_compare_groups(const void *a, const void *b)
{
    int order = strcmp(((const GroupLag *)a)->group, ((const GroupLag *)b)->group);

    return order != 0 ? order : rank_of(a) - rank_of(b);
}

bool trace_choose_groups(struct task *t)
{
    struct trace *trace = t->state;

    add_unanswered(t);
    if (trace->out_of_memory) {
        task_cancel(t);
        return false;
    }
    message_sort(trace->groups, "groups", trace_compare_groups, true);
    cairn__native__lag_filter__init(&trace->filter);
    trace->filter.traced_topic = trace->request->topic;
    trace->filter.groups = (char **)task_alloc(t, trace->groups->n_groups + 1, sizeof(char *));
    for (size_t i = 0; trace->filter.groups != NULL && i < trace->groups->n_groups; i++) {
        if (trace->groups->groups[i]->error == 0) {
            trace->filter.groups[trace->filter.n_groups++] = trace->groups->groups[i]->group;
        }
    }
    return trace->filter.groups != NULL;
}
