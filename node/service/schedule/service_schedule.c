#include "node/service/schedule/service_schedule.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/schedule/schedule_index.h"
#include "node/service/service_internal.h"
#include "node/service/task/peer.h"
#include "proto/native/merge.h"

struct describing {
    const struct service_context *ctx;
    struct service_schedules *query;
    struct uuid topic_id;                            /* if the query has a name */
    uint64_t key_group;                              /* the partition of the key or the page */
    uint32_t pending;                                /* nodes that have not responded */
    Cairn__Native__ScheduleReportResponse *reported; /* the partitions of all nodes, and the key's result */
};

static int by_group(const void *a, const void *b)
{
    const Cairn__Native__ScheduleStatus *x = a;
    const Cairn__Native__ScheduleStatus *y = b;

    return (x->group > y->group) - (x->group < y->group);
}

static int find_group(const void *group, const void *item)
{
    return by_group(&(Cairn__Native__ScheduleStatus){.group = *(const uint64_t *)group}, *(void *const *)item);
}

/* NULL: its leader has not reported it. */
static const Cairn__Native__ScheduleStatus *status_of(const struct describing *d, uint64_t group)
{
    const Cairn__Native__ScheduleReportResponse *all = d->reported;
    const void *items = (const void *)all->partitions;
    void *const *found =
        items != NULL ? (void *const *)bsearch(&group, items, all->n_partitions, sizeof(void *), find_group) : NULL;

    return found != NULL ? *found : NULL;
}

/* The functions that return bool return false if memory is short. */
static bool copy_status(void *message, const Cairn__Native__ScheduleStatus *from)
{
    Cairn__Native__ScheduleStatus *to = message_add(message, "partitions");

    if (to == NULL) {
        return false;
    }
    ProtobufCMessage base = to->base;
    *to = *from;
    to->base = base;
    to->wait_name = strdup(from->wait_name);
    to->wait_text = strdup(from->wait_text);
    return to->wait_name != NULL && to->wait_text != NULL;
}

static bool add_partition(Cairn__Native__ScheduleTopic *out, const Cairn__Native__ScheduleStatus *p)
{
    out->pending_at_least += p->pending;
    out->delivered += p->delivered;
    out->late_ms = MAX(out->late_ms, p->late_ms);
    if (p->next_due_ms >= 0 && (out->next_due_ms < 0 || p->next_due_ms < out->next_due_ms)) {
        out->next_due_ms = p->next_due_ms;
    }
    if (p->wait_name[0] != '\0' && out->wait_name[0] == '\0') {
        out->wait_name = strdup(p->wait_name);
        out->wait_text = strdup(p->wait_text);
    }
    return out->wait_name != NULL && out->wait_text != NULL;
}

static bool add_topic(const struct service *s, const struct describing *d, const struct metadata_topic *t)
{
    Cairn__Native__ScheduleTopic *out = message_add(d->query->response, "schedules");
    bool sees_configs = service_may(s, d->ctx, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, t->name);
    bool complete = true;

    if (out == NULL) {
        return false;
    }
    out->name = strdup(t->name);
    out->target = strdup(sees_configs ? metadata_topic_config(t, "schedule.target") : "");
    out->unanswered = calloc(t->n_partitions, sizeof *out->unanswered);
    out->paused = t->rules.schedule.paused;
    out->next_due_ms = -1;
    if (out->name == NULL || out->target == NULL || out->unanswered == NULL) {
        return false;
    }
    for (uint32_t i = 0; i < t->n_partitions; i++) {
        const Cairn__Native__ScheduleStatus *p = status_of(d, t->partitions[i].group);

        complete = complete && p != NULL && p->complete;
        if (p == NULL) {
            out->unanswered[out->n_unanswered++] = i;
        } else if (!add_partition(out, p) || (d->query->name[0] != '\0' && !copy_status(out, p))) {
            return false;
        }
    }
    out->pending = complete ? (int64_t)out->pending_at_least : -1;
    return true;
}

static int add_record(struct describing *d, uint32_t partition)
{
    struct service_schedules *q = d->query;
    int error = (int)d->reported->key_error;
    const char *why = "its leader does not answer";

    q->response->schedules[0]->key_uncertain = d->reported->key_uncertain;
    if (q->page != NULL && (error == 0 || error == ERR_NOT_FOUND)) {
        q->response->schedules[0]->page = d->reported->page;
        d->reported->page = NULL;
        return 0;
    }
    if (error == 0 && d->reported->record != NULL) {
        q->response->schedules[0]->record = d->reported->record;
        q->response->schedules[0]->record->partition = partition;
        d->reported->record = NULL;
        return 0;
    }
    if (error == ERR_BUSY) {
        why = "its index of pending records is not complete";
    } else if (error == ERR_READ_ONLY) {
        why = "it has no index while it follows a mirror or is being restored";
    } else if (error == ERR_TOO_BIG) {
        why = "only the first 100,000 pending records of a partition can be listed";
    }
    (void)snprintf(q->text, sizeof q->text, "cannot %s in %.100s/%u: %s",
                   q->page != NULL ? "list the records" : "look up the key", q->name, partition, why);
    return error == ERR_NOT_FOUND ? 0 : error;
}

static int build_response(const struct service *s, struct describing *d)
{
    const struct metadata_fsm *m = service_metadata(s);

    message_sort(d->reported, "partitions", by_group, true);
    if (d->query->name[0] == '\0') {
        list_for_each (pos, metadata_fsm_topics(m)) {
            const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
            if (t->rules.schedule.enabled && service_sees_topic(s, d->ctx, t->name) && !add_topic(s, d, t)) {
                return ERR_NOMEM;
            }
        }
        return 0;
    }
    const struct metadata_topic *t = metadata_fsm_topic(m, &d->topic_id);
    if (t == NULL || !add_topic(s, d, t)) {
        return t == NULL ? ERR_UNKNOWN_TOPIC : ERR_NOMEM;
    }
    return d->key_group != 0 ? add_record(d, metadata_fsm_partition_of_group(m, d->key_group)->partition) : 0;
}

static void describe_done(struct task *t, void *data)
{
    struct describing *d = t->state;

    task_finish(t);
    d->query->error = build_response(t->service, d);
    d->query->done(d->query);
}

/* A deposed leader may still report a partition, so only the one that this node knows counts. */
static void report_received(struct task *t, struct peer_response *response)
{
    struct describing *d = t->state;
    Cairn__Native__ScheduleReportResponse *m = response->error == 0 ? response->message : NULL;

    for (size_t i = 0; m != NULL && i < m->n_partitions; i++) {
        uint64_t group = m->partitions[i]->group;

        if (service_leader_of(t->service, group, NULL) != response->node ||
            !copy_status(d->reported, m->partitions[i])) {
            continue;
        }
        if (group == d->key_group) {
            message_free(d->reported->record);
            d->reported->key_error = m->key_error;
            d->reported->key_uncertain = m->key_uncertain;
            d->reported->record = m->record;
            m->record = NULL;
            message_free(d->reported->page);
            d->reported->page = m->page;
            m->page = NULL;
        }
    }
    if (--d->pending == 0) {
        describe_done(t, NULL);
    }
}

static void describe_cancelled(struct task *t)
{
    struct service_schedules *q = ((struct describing *)t->state)->query;

    q->error = task_new_error(t->service);
    q->done(q);
}

static int find_topic(struct service *s, struct describing *d)
{
    struct service_schedules *q = d->query;
    const struct metadata_topic *t = metadata_fsm_topic_named(service_metadata(s), q->name);
    int rv = service_authorize(s, d->ctx, ACL_TOPIC, q->name);

    if (rv != 0) {
        return rv;
    }
    if (t == NULL || !t->rules.schedule.enabled) {
        (void)snprintf(q->text, sizeof q->text, "topic \"%.200s\" %s", q->name,
                       t == NULL ? "does not exist" : "is not a schedule topic");
        return t == NULL ? ERR_UNKNOWN_TOPIC : ERR_REFUSED;
    }
    d->topic_id = t->id;
    if (q->page != NULL && (q->key.len > 0 || q->page->partition >= t->n_partitions || q->page->limit == 0 ||
                            q->page->limit > SCHEDULE_PAGE_MAX)) {
        (void)snprintf(q->text, sizeof q->text, "a page needs a partition of the topic, a limit of 1 to %d, and no key",
                       SCHEDULE_PAGE_MAX);
        return ERR_INVALID;
    }
    if (q->page != NULL) {
        d->key_group = t->partitions[q->page->partition].group;
    } else if (q->key.len > 0) {
        uint32_t hash = once_partitioner_hash(t->rules.schedule.partitioner, q->key.data, q->key.len);
        d->key_group = t->partitions[hash % t->n_partitions].group;
    }
    return 0;
}

static bool leads_wanted_partition(const struct service *s, const struct describing *d, uint32_t node)
{
    list_for_each (pos, metadata_fsm_topics(service_metadata(s))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        bool wanted = t->rules.schedule.enabled && (d->query->name[0] == '\0' || strcmp(t->name, d->query->name) == 0);

        for (uint32_t i = 0; wanted && i < t->n_partitions; i++) {
            if (service_leader_of(s, t->partitions[i].group, NULL) == node) {
                return true;
            }
        }
    }
    return false;
}

static void call_nodes(struct task *t)
{
    const struct metadata_fsm *m = service_metadata(t->service);
    Cairn__Native__ScheduleReportRequest request = CAIRN__NATIVE__SCHEDULE_REPORT_REQUEST__INIT;
    struct describing *d = t->state;

    if (d->query->name[0] != '\0') {
        request.topic_id = (ProtobufCBinaryData){sizeof d->topic_id, d->topic_id.bytes};
        request.key = d->query->key;
        request.page = d->query->page;
        request.key_group = d->key_group;
    }
    for (uint32_t i = 0; i < metadata_fsm_nodes(m); i++) {
        uint32_t node = metadata_fsm_node_at(m, i)->node;

        if (service_node_presumed_alive(t->service, node) && leads_wanted_partition(t->service, d, node)) {
            d->pending++;
            task_call(t, &(struct peer_call){.name = PEER_SCHEDULES, .request = &request, .node = node},
                      report_received);
        }
    }
    task_sleep(t, d->pending > 0 ? SCHEDULE_DESCRIBE_TIMEOUT_MS : 0, describe_done, NULL);
}

void service_describe_schedules(struct service *s, const struct service_context *ctx, struct service_schedules *q)
{
    static const struct task_kind kind = {.size = sizeof(struct describing), .cancelled = describe_cancelled};
    struct task *t = task_new(s, &kind);

    q->response = message_new(&cairn__native__describe_schedules_response__descriptor);
    if (t == NULL) {
        q->error = task_new_error(s);
        q->done(q);
        return;
    }
    struct describing *d = t->state;
    *d = (struct describing){.ctx = ctx, .query = q};
    q->error = q->response == NULL ? ERR_NOMEM : 0;
    if (q->error == 0 && q->name[0] != '\0') {
        q->error = find_topic(s, d);
    }
    if (q->error != 0) {
        task_finish(t);
        q->done(q);
        return;
    }
    d->reported = task_own(t, message_new(&cairn__native__schedule_report_response__descriptor), message_free);
    if (d->reported != NULL) {
        d->reported->key_error = ERR_LEADER_NOT_READY;
        call_nodes(t);
    }
}
