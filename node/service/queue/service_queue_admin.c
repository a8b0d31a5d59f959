/* What operators do with queues. A queue is part of its partition's state, so this node calls the partitions' nodes. */
#include <stdlib.h>
#include <string.h>

#include "node/service/queue/service_queue_internal.h"
#include "node/service/service_view.h"
#include "proto/base/mutant.h"
#include "proto/native/merge.h"

#define QUEUE_OFFSET_NONE (-1) /* in a reset, as in Kafka: share.auto.offset.reset applies again */
#define CHANGE_TIMEOUT_MS 10000
#define CHANGES_MAX 64 /* of a request that are under way at once */

void queue_request_init(Cairn__Native__QueueAsk *request, enum queue_verb verb, const char *group,
                        const struct metadata_partition *p)
{
    cairn__native__queue_ask__init(request);
    request->verb = verb;
    request->group = (char *)(uintptr_t)group;
    request->raft_group = p->group;
    request->topic = p->topic->name;
    request->partition = p->partition;
}

void queue_listing_init(struct task *t)
{
    t->service->queues->listings++;
}

void queue_listing_stop(struct task *t)
{
    assert(t->service->queues->listings > 0);
    t->service->queues->listings--;
}

/* ---- describe ---------------------------------------------------------------------------------------------------- */

static const struct service_context account_context = {.who = &service_identity_node, .listener = ""};

struct describing {
    const struct service_context *ctx;
    service_queues_cb done;
    void *data;
    size_t total; /* of the queues in the responses */
    bool is_share_group;
    bool *has_gap; /* NULL: the caller does not ask */
    uint32_t n;
    Cairn__Native__QueueAnswer *responses[METADATA_NODES_MAX];
    uint32_t nodes[METADATA_NODES_MAX]; /* that have sent them */
};

/* Of the replicas of a queue, the newest leader comes first. */
static int compare(const void *left, const void *right)
{
    const Cairn__Native__QueueStatus *a = *(Cairn__Native__QueueStatus *const *)left;
    const Cairn__Native__QueueStatus *b = *(Cairn__Native__QueueStatus *const *)right;
    int order = strcmp(a->topic, b->topic);

    order = order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
    order = order != 0 ? order : (a->raft_group > b->raft_group) - (a->raft_group < b->raft_group);
    order = order != 0 ? order : (a->kind > b->kind) - (a->kind < b->kind);
    order = order != 0 ? order : strcmp(a->group, b->group);
    return order != 0 ? order : (a->leader_epoch < b->leader_epoch) - (a->leader_epoch > b->leader_epoch);
}

static bool may_show(const struct service *s, const struct describing *d, Cairn__Native__QueueStatus *q)
{
    while (q->n_keys > 0 && !service_may(s, d->ctx, ACL_READ, ACL_TOPIC, q->topic)) {
        cairn__native__queue_key__free_unpacked(q->keys[--q->n_keys], NULL);
    }
    if (d->ctx == &account_context) {
        return true;
    }
    while (q->n_failures > 0) { /* the client may not see those topics */
        cairn__native__topic_failures__free_unpacked(q->failures[--q->n_failures], NULL);
    }
    return q->kind != QUEUE_RETIRED && !metadata_fsm_group_deleted(service_metadata(s), q->raft_group) &&
           !metadata_fsm_group_restorable(service_metadata(s), q->raft_group) && service_sees_topic(s, d->ctx, q->topic);
}

static size_t merge(const struct service *s, const struct describing *d, Cairn__Native__QueueStatus **all)
{
    size_t n = 0;
    size_t kept = 0;

    for (uint32_t i = 0; i < d->n; i++) {
        for (size_t k = 0; k < d->responses[i]->n_queues; k++) {
            all[n] = d->responses[i]->queues[k];
            n += may_show(s, d, all[n]);
        }
    }
    qsort(all, n, sizeof *all, compare);
    for (size_t i = 0; i < n; i++) {
        const Cairn__Native__QueueStatus *last = kept > 0 ? all[kept - 1] : NULL;
        if (last == NULL || last->raft_group != all[i]->raft_group || last->kind != all[i]->kind ||
            strcmp(last->group, all[i]->group) != 0) {
            all[kept++] = all[i];
        }
    }
    return kept;
}

/* A queue has its topic's name from when it was opened, and an undelete can change that. False: out of memory. */
static bool use_present_names(const struct service *s, Cairn__Native__QueueAnswer *m)
{
    for (size_t i = 0; i < m->n_queues; i++) {
        Cairn__Native__QueueStatus *q = m->queues[i];
        const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(s), q->raft_group);
        if (p == NULL || q->topic[0] == '\0' || strcmp(q->topic, p->topic->name) == 0) {
            continue;
        }
        char *name = strdup(p->topic->name);
        if (name == NULL) {
            return false;
        }
        free(q->topic);
        q->topic = name;
    }
    return true;
}

/* A node that does not respond is no error: the other replicas report its queues. */
static void status_received(struct task *t, struct peer_response *response)
{
    struct describing *d = t->state;
    Cairn__Native__QueueAnswer *m = response->message;

    assert(d->n < METADATA_NODES_MAX);
    if (response->error == 0 && !use_present_names(t->service, m)) {
        task_cancel(t);
    } else if (response->error == 0) {
        response->message = NULL;
        d->total += m->n_queues;
        d->nodes[d->n] = response->node;
        d->responses[d->n++] = task_own(t, m, message_free);
    }
}

static bool leader_has_reported(const struct describing *d, uint32_t leader, uint64_t raft_group)
{
    uint32_t i = 0;

    while (i < d->n && d->nodes[i] != leader) {
        i++;
    }
    for (size_t k = 0; i < d->n && k < d->responses[i]->n_unready_groups; k++) {
        if (d->responses[i]->unready_groups[k] == raft_group) {
            return false;
        }
    }
    return i < d->n;
}

/* Only a partition knows its queues, and only its leader certainly knows all of them. */
static bool leaders_have_reported(const struct service *s, const struct describing *d)
{
    const struct metadata_fsm *m = service_metadata(s);

    list_for_each (pos, metadata_fsm_topics(m)) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        if (!d->is_share_group && queue_usable_topic(m, t->name) == NULL) {
            continue;
        }
        for (const struct metadata_partition *p = t->partitions; p < t->partitions + t->n_partitions; p++) {
            if (!leader_has_reported(d, service_leader_of(s, p->group, NULL), p->group)) {
                return false;
            }
        }
    }
    return true;
}

static void describe_done(struct task *t)
{
    struct describing *d = t->state;
    Cairn__Native__QueueStatus **all = task_alloc(t, d->total + 1, sizeof *all);

    if (all != NULL && d->has_gap != NULL) {
        *d->has_gap = !leaders_have_reported(t->service, d) && !MUTANT(SILENT_PARTITION_HAS_NO_QUEUE);
    }
    if (all != NULL) {
        task_finish(t);
        d->done(d->data, 0, all, merge(t->service, d, all));
    }
}

static void describe_cancelled(struct task *t)
{
    struct describing *d = t->state;

    d->done(d->data, task_new_error(t->service), NULL, 0);
}

static void describe(struct service *s, const struct service_context *ctx, const char *group, bool is_share_group,
                     bool *has_gap, service_queues_cb done, void *data)
{
    static const struct task_kind kind = {
        .size = sizeof(struct describing), .init = queue_listing_init, .stop = queue_listing_stop, .cancelled = describe_cancelled};
    Cairn__Native__QueueAsk request = CAIRN__NATIVE__QUEUE_ASK__INIT;
    int rv = group != NULL ? queue_admit_group(s, ctx, group) : 0;

    if (rv == ERR_INVALID_GROUP && group[0] != '\0') { /* a consumer group whose id is too long for it to have queues */
        Cairn__Native__QueueStatus *none = NULL;
        done(data, 0, &none, 0);
        return;
    }
    if (rv == 0 && group != NULL && s->queues->listings >= QUEUE_LISTINGS_MAX) {
        rv = ERR_BUSY;
    }
    struct task *t = rv == 0 ? task_new(s, &kind) : NULL;
    if (t == NULL) {
        done(data, rv != 0 ? rv : task_new_error(s), NULL, 0);
        return;
    }
    if (!service_is_formed(s)) {
        task_finish(t);
        done(data, ERR_NOT_FORMED, NULL, 0);
        return;
    }
    struct describing *d = t->state;
    d->ctx = ctx;
    d->is_share_group = is_share_group;
    d->has_gap = has_gap;
    d->done = done;
    d->data = data;
    request.verb = QUEUE_SURVEY;
    request.group = (char *)(uintptr_t)(group != NULL ? group : "");
    uint32_t node = group != NULL ? PEER_ALL_LIVE_NODES : service_self(s);
    task_call(t, &(struct peer_call){.name = PEER_QUEUES, .request = &request, .node = node}, status_received);
    task_when_idle(t, describe_done);
}

void service_describe_queues(struct service *s, const struct service_context *ctx, const char *group,
                             service_queues_cb done, void *data)
{
    describe(s, ctx, group, false, NULL, done, data);
}

void service_describe_all_queues(struct service *s, const char *group, bool is_share_group, bool *has_gap,
                                 service_queues_cb done, void *data)
{
    describe(s, &account_context, group, is_share_group, has_gap, done, data);
}

/* ---- reset and remove -------------------------------------------------------------------------------------------- */

struct changing {
    const char *group;
    enum queue_verb verb;
    uint64_t deadline_ms;
    void (*done)(void *data, int error);
    void *data;
    int error;
    struct queue_place *places; /* those that are under way have ERR_UNKNOWN_OUTCOME */
    size_t n;
    size_t next;
    uint32_t under_way;
};

static void set_result(struct changing *c, struct queue_place *place, int error)
{
    place->error = error == ERR_NOT_FOUND ? ERR_UNKNOWN_TOPIC : error;
    if (c->error == 0 && error != ERR_NOT_FOUND) {
        c->error = error;
    }
}

static void send_changes(struct task *t);

static void change_done(struct task *t, struct peer_response *response)
{
    struct changing *c = t->state;
    struct queue_place *place = response->data;

    c->under_way--;
    set_result(c, place, response->error);
    if (response->error == 0 && c->verb == QUEUE_LETTER_STATES) {
        Cairn__Native__QueueAnswer *m = response->message;
        response->message = NULL;
        if (task_own(t, m, message_free) == NULL) {
            return;
        }
        place->letter_states = m->letter_states;
    }
    send_changes(t);
}

static void send_changes(struct task *t)
{
    struct changing *c = t->state;

    while (c->next < c->n && c->under_way < CHANGES_MAX) {
        struct queue_place *place = &c->places[c->next++];
        if (place->error != 0) {
            continue;
        }
        const struct metadata_partition *p =
            metadata_fsm_partition_of_group(service_metadata(t->service), place->raft_group);
        if (p == NULL || place->offset < QUEUE_OFFSET_NONE) {
            set_result(c, place, p == NULL ? ERR_LEADER_NOT_READY : ERR_INVALID);
            continue;
        }
        Cairn__Native__QueueAsk request;
        queue_request_init(&request, place->offset == QUEUE_OFFSET_NONE ? QUEUE_REMOVE : c->verb, c->group, p);
        request.offset = place->offset;
        request.letter_states = place->letter_states;
        request.kind = place->kind;
        request.dropped = place->dropped;
        request.counts = place->counts;
        place->error = ERR_UNKNOWN_OUTCOME;
        c->under_way++;
        queue_call_leader(t, &request, c->deadline_ms, change_done, place);
    }
    if (c->under_way == 0) {
        task_finish(t);
        c->done(c->data, c->error);
    }
}

static void fail_unsent(struct queue_place *places, size_t n, int error)
{
    for (size_t i = 0; i < n; i++) {
        places[i].error = places[i].error != 0 ? places[i].error : error;
    }
}

static void changes_cancelled(struct task *t)
{
    struct changing *c = t->state;

    fail_unsent(c->places + c->next, c->n - c->next, task_new_error(t->service));
    c->done(c->data, ERR_UNKNOWN_OUTCOME);
}

static void changes_check(const struct task *t)
{
    const struct changing *c = t->state;

    assert(c->next <= c->n && c->under_way > 0 && c->under_way <= CHANGES_MAX);
}

void service_change_queues(struct service *s, const char *group, enum queue_verb verb, struct queue_place *places,
                           size_t n, void (*done)(void *data, int error), void *data)
{
    static const struct task_kind kind = {
        .size = sizeof(struct changing), .cancelled = changes_cancelled, .check = changes_check};
    struct task *t = task_new(s, &kind);

    assert(verb == QUEUE_RESET || verb == QUEUE_REMOVE || (verb >= QUEUE_IMPORT && verb < QUEUE_OPEN));
    if (t == NULL) {
        fail_unsent(places, n, task_new_error(s));
        done(data, task_new_error(s));
        return;
    }
    *(struct changing *)t->state = (struct changing){.group = group,
                                                     .verb = verb,
                                                     .deadline_ms = service_deadline_ms(s, CHANGE_TIMEOUT_MS),
                                                     .done = done,
                                                     .data = data,
                                                     .places = places,
                                                     .n = n};
    send_changes(t);
}
