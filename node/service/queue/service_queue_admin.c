/* Operators' verbs on queues. A queue lives in its partition, so this node asks the others. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/service/queue/service_queue_internal.h"

#define QUEUE_OFFSET_NONE (-1) /* in a reset, as in Kafka: share.auto.offset.reset applies again */
#define CHANGE_TIMEOUT_MS 10000
#define CHANGES_MAX 64 /* of a request that are under way at once */
#define LETTERS_TIMEOUT_MS 3000
#define QUESTIONS_MAX 16 /* with large answers, under way on a node; the answers share links with heartbeats */

static char *borrow(const char *text)
{
    return (char *)(uintptr_t)text;
}

static void aim(Cairn__Native__QueueAsk *ask, enum queue_verb verb, const char *group,
                const struct metadata_partition *p)
{
    cairn__native__queue_ask__init(ask);
    ask->verb = verb;
    ask->group = borrow(group);
    ask->raft_group = p->group;
    ask->topic = p->topic->name;
    ask->partition = p->partition;
}

/* ---- describe ---------------------------------------------------------------------------------------------------- */

struct describing {
    struct queue_task task;
    const struct service_context *ctx;
    service_queues_cb done;
    void *data;
    uint32_t pending;
    size_t total;
    uint32_t n;
    Cairn__Native__QueueAnswer *answers[METADATA_NODES_MAX];
};

static void describing_close(void *task)
{
    struct describing *d = task;

    for (uint32_t i = 0; i < d->n; i++) {
        queue_answer_free(d->answers[i]);
    }
}

/* Of the replicas of a queue, the newest leader comes first. */
static int compare(const void *left, const void *right)
{
    const Cairn__Native__QueueStatus *a = *(Cairn__Native__QueueStatus *const *)left;
    const Cairn__Native__QueueStatus *b = *(Cairn__Native__QueueStatus *const *)right;
    int order = strcmp(a->topic, b->topic);

    order = order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
    order = order != 0 ? order : (a->kind > b->kind) - (a->kind < b->kind);
    order = order != 0 ? order : strcmp(a->group, b->group);
    return order != 0 ? order : (a->leader_epoch < b->leader_epoch) - (a->leader_epoch > b->leader_epoch);
}

static bool may_show(const struct describing *d, Cairn__Native__QueueStatus *q)
{
    const struct service *s = d->task.service;

    while (q->n_keys > 0 && !service_may(s, d->ctx, ACL_READ, ACL_TOPIC, q->topic)) {
        cairn__native__queue_key__free_unpacked(q->keys[--q->n_keys], NULL);
    }
    return !metadata_fsm_group_deleted(service_metadata(s), q->raft_group) &&
           !metadata_fsm_group_restorable(service_metadata(s), q->raft_group) && service_sees_topic(s, d->ctx, q->topic);
}

static size_t merge(const struct describing *d, Cairn__Native__QueueStatus **all)
{
    size_t n = 0;
    size_t kept = 0;

    for (uint32_t i = 0; i < d->n; i++) {
        for (size_t k = 0; k < d->answers[i]->n_queues; k++) {
            all[n] = d->answers[i]->queues[k];
            n += may_show(d, all[n]);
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

/* A node that does not answer is no error: the other replicas tell of its queues. */
static void surveyed(void *data, int error, Cairn__Native__QueueAnswer *answer)
{
    struct describing *d = data;
    struct service *s = d->task.service;
    Cairn__Native__QueueStatus **all;

    if (answer != NULL) {
        d->answers[d->n++] = answer;
        d->total += answer->n_queues;
    }
    if (--d->pending > 0) {
        return;
    }
    s->queues->questions--;
    all = calloc(d->total + 1, sizeof *all);
    error = s->ending ? ERR_SHUTDOWN : all == NULL ? ERR_NOMEM : 0;
    d->done(d->data, error, all, error == 0 ? merge(d, all) : 0);
    free(all);
    queue_task_free(d);
}

void service_describe_queues(struct service *s, const struct service_context *ctx, const char *group,
                             service_queues_cb done, void *data)
{
    Cairn__Native__QueueAsk ask = CAIRN__NATIVE__QUEUE_ASK__INIT;
    int rv = group != NULL ? queue_admit_group(s, ctx, group) : s->ending || !service_is_formed(s) ? ERR_NOT_FORMED : 0;
    struct describing *d = NULL;

    if (rv == ERR_INVALID_GROUP && group[0] != '\0') { /* a consumer group whose id is too long for it to have queues */
        Cairn__Native__QueueStatus *none = NULL;
        done(data, 0, &none, 0);
        return;
    }
    if (rv == 0 && (group == NULL || s->queues->questions < QUESTIONS_MAX)) {
        d = queue_task_new(s, sizeof *d, describing_close);
    }
    if (d == NULL) {
        done(data, rv != 0 ? rv : ERR_BUSY, NULL, 0);
        return;
    }
    *d = (struct describing){.task = d->task, .ctx = ctx, .done = done, .data = data, .pending = 1};
    s->queues->questions++;
    ask.group = borrow(group != NULL ? group : "");
    for (uint32_t i = 0; i < metadata_fsm_nodes(service_metadata(s)); i++) {
        uint32_t node = metadata_fsm_node_at(service_metadata(s), i)->node;
        if (node == service_self(s) || (group != NULL && service_node_alive(s, node))) {
            d->pending++;
            queue_call(s, node, &ask, 0, surveyed, d);
        }
    }
    surveyed(d, 0, NULL);
}

/* ---- reset and remove -------------------------------------------------------------------------------------------- */

struct changing {
    struct queue_task task;
    const char *group;
    enum queue_verb verb;
    uint64_t deadline_ms;
    void (*done)(void *data, int error);
    void *data;
    int error;
    bool asking;
    size_t n, begun, ended;
    struct change {
        struct changing *all;
        struct queue_place *place;
    } changes[];
};

static void change_more(struct changing *c);

static void changed(void *data, int error, Cairn__Native__QueueAnswer *answer)
{
    struct change *one = data;

    queue_answer_free(answer);
    one->place->error = error == ERR_NOT_FOUND ? ERR_UNKNOWN_TOPIC : error;
    one->all->error = one->all->error != 0 || error == ERR_NOT_FOUND ? one->all->error : error;
    one->all->ended++;
    change_more(one->all);
}

static void change_more(struct changing *c)
{
    struct service *s = c->task.service;

    if (c->asking) {
        return;
    }
    c->asking = true;
    while (c->begun < c->n && c->begun - c->ended < CHANGES_MAX) {
        struct change *one = &c->changes[c->begun++];
        const struct metadata_partition *p =
            s->ending ? NULL : metadata_fsm_partition_of_group(service_metadata(s), one->place->raft_group);
        Cairn__Native__QueueAsk ask;
        if (p == NULL) {
            changed(one, ERR_LEADER_NOT_READY, NULL);
            continue;
        }
        if (one->place->offset < QUEUE_OFFSET_NONE) {
            changed(one, ERR_INVALID, NULL);
            continue;
        }
        aim(&ask, one->place->offset == QUEUE_OFFSET_NONE ? QUEUE_REMOVE : c->verb, c->group, p);
        ask.offset = one->place->offset;
        queue_call(s, 0, &ask, c->deadline_ms, changed, one);
    }
    c->asking = false;
    if (c->ended == c->n) {
        c->done(c->data, c->error);
        queue_task_free(c);
    }
}

void service_change_queues(struct service *s, const char *group, enum queue_verb verb, struct queue_place *places,
                           size_t n, void (*done)(void *data, int error), void *data)
{
    struct changing *c = queue_task_new(s, sizeof *c + n * sizeof c->changes[0], NULL);

    for (size_t i = 0; i < n; i++) {
        if (c == NULL) {
            places[i].error = ERR_NOMEM;
        } else if (places[i].error == 0) {
            c->changes[c->n++] = (struct change){c, &places[i]};
        }
    }
    if (c == NULL) {
        done(data, ERR_NOMEM);
        return;
    }
    c->group = group;
    c->verb = verb;
    c->deadline_ms = service_deadline_ms(s, CHANGE_TIMEOUT_MS);
    c->done = done;
    c->data = data;
    change_more(c);
}

/* ---- dead letters ------------------------------------------------------------------------------------------------ */

struct searching {
    struct queue_task task;
    uint32_t next_partition; /* 0: this is the last one */
    service_letters_cb done;
    void *data;
};

static void searched(void *data, int error, Cairn__Native__QueueAnswer *answer)
{
    Cairn__Native__DeadLettersResponse response = CAIRN__NATIVE__DEAD_LETTERS_RESPONSE__INIT;
    Cairn__Native__DeadLetterCursor next = CAIRN__NATIVE__DEAD_LETTER_CURSOR__INIT;
    struct searching *search = data;

    if (answer != NULL && answer->letters != NULL) {
        response = *answer->letters;
    }
    next.partition = search->next_partition;
    response.next = response.next == NULL && next.partition != 0 ? &next : response.next;
    search->task.service->queues->questions--;
    /* The client must not look for another node: this one finds the leader. */
    error = error == ERR_NOT_LEADER || error == ERR_UNKNOWN_TOPIC ? ERR_LEADER_NOT_READY : error;
    search->done(search->data, error,
                 error == ERR_TOO_BIG ? "a million older letters are open: redrive or discard those first" : "",
                 &response);
    queue_answer_free(answer);
    queue_task_free(search);
}

static int check_topic(struct service *s, const struct service_context *ctx, const struct queue_topic *topic,
                       enum acl_operation operation, char *text)
{
    int rv = service_authorize_as(s, ctx, operation, ACL_TOPIC, topic->name);

    if (rv != 0 || topic->n > 0) {
        return rv;
    }
    snprintf(text, ERRMSG_SIZE, QUEUE_TOPIC_UNUSABLE, topic->name);
    return ERR_NOT_FOUND;
}

static int check_letters(struct service *s, const struct service_context *ctx,
                         const Cairn__Native__DeadLettersRequest *m, char *text)
{
    const struct queue_rules *rules = service_queue_rules(s, m->group);
    int rv;

    if (rules->dead.name[0] == '\0') {
        snprintf(text, ERRMSG_SIZE, "the group keeps no dead letters: run \"cairn group retries %.128s on\"", m->group);
        return ERR_NOT_FOUND;
    }
    rv = check_topic(s, ctx, &rules->dead, ACL_READ, text);
    rv = rv == 0 && m->action == LETTERS_REDRIVE ? check_topic(s, ctx, &rules->retry, ACL_WRITE, text) : rv;
    if (rv == 0 && (m->action > LETTERS_DISCARD || m->from->partition >= rules->dead.n || m->from->offset < 0 ||
                    cairn__native__dead_letters_request__get_packed_size(m) > QUEUE_PIECE_BYTES)) {
        snprintf(text, ERRMSG_SIZE, "no such action, partition or offset, or the filter is too long");
        return ERR_INVALID;
    }
    return rv;
}

void service_dead_letters(struct service *s, const struct service_context *ctx,
                          const Cairn__Native__DeadLettersRequest *request, service_letters_cb done, void *data)
{
    Cairn__Native__DeadLetterCursor beginning = CAIRN__NATIVE__DEAD_LETTER_CURSOR__INIT;
    Cairn__Native__DeadLettersRequest m = *request;
    const struct metadata_topic *t;
    struct searching *search;
    Cairn__Native__QueueAsk ask;
    char text[ERRMSG_SIZE] = "";
    int rv = queue_admit_group(s, ctx, m.group);

    m.from = m.from != NULL ? m.from : &beginning;
    rv = rv != 0 ? rv : check_letters(s, ctx, &m, text);
    search = rv == 0 && s->queues->questions < QUESTIONS_MAX ? queue_task_new(s, sizeof *search, NULL) : NULL;
    if (search == NULL) {
        rv = rv != 0 ? rv : ERR_BUSY;
        done(data, rv, text[0] != '\0' ? text : service_queue_error_text(rv), NULL);
        return;
    }
    t = metadata_fsm_topic_named(service_metadata(s), service_queue_rules(s, m.group)->dead.name);
    *search = (struct searching){search->task, (m.from->partition + 1) % t->n_partitions, done, data};
    s->queues->questions++;
    aim(&ask, QUEUE_LETTERS, m.group, &t->partitions[m.from->partition]);
    ask.letters = &m;
    queue_call(s, 0, &ask, service_deadline_ms(s, LETTERS_TIMEOUT_MS), searched, search);
}
