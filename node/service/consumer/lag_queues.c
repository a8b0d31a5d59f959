/* The partitions of a group's lag and account that its coordinator does not know: a share group's queues, GROUP.failed,
 * the dead letters, and GROUP.retry before the first commit there. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/service/consumer/consumer_internal.h"
#include "node/service/queue/service_queue.h"
#include "proto/base/mutant.h"

#define QUEUE_GROUPS_MAX 1000u /* of one request, whose queues are looked up; each lookup asks every node */
#define FILTER_TIMEOUT_MS 4000 /* a trace must answer before its client repeats the request */

static const struct metadata_topic *topic_of(const struct service *s, const char *group, const char *suffix)
{
    char name[QUEUE_NAME_SIZE];

    if ((size_t)snprintf(name, sizeof name, "%s%s", group, suffix) >= sizeof name) {
        return NULL;
    }
    return metadata_fsm_topic_named(service_metadata(s), name);
}

bool lag_may_have_queues(const struct service *s, const char *group)
{
    return service_queue_book(s) != NULL &&
           (service_queue_rules(s, group)->group[0] != '\0' || topic_of(s, group, QUEUE_FAILED_SUFFIX) != NULL);
}

bool lag_is_monitored(const struct service *s, const struct coordinator_listed *group)
{
    return !group->dormant || lag_may_have_queues(s, group->id->data);
}

/* ---- asking the leaders ------------------------------------------------------------------------------------------ */

static struct lag_queue queue_of(const Cairn__Native__QueueStatus *q, bool has_members)
{
    uint32_t delayed = q->delayed > 0 ? q->delayed + q->behind : 0;
    bool skips_retries = (q->kind == QUEUE_FAILED || (q->kind == QUEUE_SHARE && has_members)) && q->retrying > 0 &&
                         q->due_offset > q->start_offset;

    return (struct lag_queue){.exists = true,
                              .kind = q->kind,
                              .raft_group = q->raft_group,
                              .lost = q->leader_epoch != 0 ? (int64_t)q->lost : -1,
                              .acknowledged_lost = (int64_t)q->acknowledged_lost,
                              .dropped = (int64_t)q->dropped,
                              .acknowledged_dropped = (int64_t)q->acknowledged_dropped,
                              .rejected = (int64_t)q->rejected,
                              .dead = (int64_t)q->dead,
                              .lag = q->lag,
                              .end_offset = q->end_offset,
                              .due_offset = skips_retries ? q->due_offset : 0,
                              .overdue_ms = q->overdue_ms,
                              .unfinished = q->unfinished,
                              .leaving = q->leaving,
                              .retrying = q->end_offset > 0 ? q->retrying : delayed + q->leaving,
                              .delayed = delayed};
}

/* Deleting a topic loses the failed records in it. After "retries off", that is cleaning up. */
static bool belongs_to_account(const struct service_lag_group *group, const struct coordinator_fetch *f,
                               const struct queue_rules *rules, const Cairn__Native__QueueStatus *q, bool deleted)
{
    switch (q->kind) {
    case QUEUE_SHARE:
        return f->share && (!deleted || (lag_keeps_failures(rules) && strcmp(q->topic, rules->retry.name) == 0));
    case QUEUE_FAILED:
        return !deleted || lag_keeps_failures(rules);
    case QUEUE_DEAD:
        return (!deleted || lag_keeps_failures(rules)) &&
               !(strcmp(q->topic, rules->dead.name) != 0 && MUTANT(PREVIOUS_LETTERS_HIDDEN));
    default:
        return group->missing && lag_keeps_failures(rules);
    }
}

/* The counts wait in l->queues, after the group's queues, until its parts exist. */
static void take_failures(struct service_lag *l, struct service_lag_group *group, const Cairn__Native__QueueStatus *q)
{
    for (size_t i = 0; i < q->n_failures; i++) {
        const struct metadata_topic *t = metadata_fsm_topic_named(service_metadata(l->service), q->failures[i]->topic);

        if (t != NULL) {
            l->queues[l->n_queues++] = (struct service_lag_part){.topic = t->id, .reported = q->failures[i]->records};
            group->n_reported++;
        }
    }
}

static void take_queue(struct service_lag *l, struct service_lag_group *group, struct coordinator_fetch *f,
                       const Cairn__Native__QueueStatus *q)
{
    const struct metadata_partition *p = metadata_fsm_stored_partition(service_metadata(l->service), q->raft_group);
    const struct queue_rules *rules = service_queue_rules(l->service, group->group);

    if (p == NULL || !belongs_to_account(group, f, rules, q, p->topic->deleted_ms != 0)) {
        return;
    }
    if (!service_sees_topic(l->service, l->ctx, q->topic)) {
        group->queues_hidden = true;
        return;
    }
    struct service_lag_part *part = &l->queues[l->n_queues++];
    *part = (struct service_lag_part){.topic = p->topic->id,
                                      .partition = (int32_t)p->partition,
                                      .offset = q->start_offset,
                                      .queue = queue_of(q, f->activity.n_members > 0)};
    /* Only a failed record waits on purpose. Those behind it have been due since they were written. */
    if (group->objective_ms > 0 && q->behind_offset > 0 && q->behind_offset < q->due_offset) {
        part->queue.held_by_key = true;
        part->queue.due_offset = q->behind_offset;
        part->queue.delayed = q->delayed;
    }
    part->queue.deleted = p->topic->deleted_ms != 0;
    part->queue.retry_unusable = rules->retry.n == 0;
    group->n_queues++;
    if (q->kind == QUEUE_SHARE && part->queue.deleted) { /* only its position in GROUP.retry is left */
        part->queue.kind = QUEUE_RETIRED;
        part->queue.acknowledged_dropped = part->queue.dropped;
        part->queue.rejected = 0;
    } else if (q->kind == QUEUE_SHARE) { /* in place of its commit */
        f->parts[f->n_parts++] =
            (struct coordinator_part){.topic = part->topic, .partition = part->partition, .offset = part->offset};
    }
}

static void take_queues(void *data, int error, Cairn__Native__QueueStatus **queues, size_t n)
{
    struct service_lag *l = data;
    struct service_lag_group *group = &l->groups[l->looked];
    struct coordinator_fetch *f = &l->fetch->calls[l->looked++].op.u.fetch;
    struct coordinator_part *parts = realloc(f->parts, (f->n_parts + n + 1) * sizeof *parts);
    size_t room = l->n_queues + n + 1;

    for (size_t i = 0; i < n; i++) {
        room += queues[i]->n_failures;
    }
    struct service_lag_part *all = realloc(l->queues, room * sizeof *all);
    f->parts = parts != NULL ? parts : f->parts;
    l->queues = all != NULL ? all : l->queues;
    f->request.error = parts == NULL || all == NULL ? ERR_NOMEM : error;
    group->first_queue = l->n_queues;
    for (size_t i = 0; f->request.error == 0 && i < n; i++) {
        take_queue(l, group, f, queues[i]);
    }
    for (size_t i = 0; f->request.error == 0 && i < n; i++) {
        take_failures(l, group, queues[i]);
    }
    lag_ask_queues(l->fetch);
}

static int by_text(const void *text, const void *item)
{
    return strcmp(text, *(char *const *)item);
}

static bool passes_filter(const struct service_lag *l, const struct coordinator_fetch *f)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(service_metadata(l->service), l->filter.topic);
    const struct metadata_topic *retry = topic_of(l->service, f->group, QUEUE_RETRY_SUFFIX);
    bool reads = false;

    for (uint32_t i = 0; i < f->n_parts; i++) {
        reads |= t != NULL && uuid_equal(&f->parts[i].topic, &t->id);
    }
    for (uint32_t i = 0; i < f->n_subscriptions && !reads; i++) {
        reads = consumer_subscribes(f->subscriptions[i], l->filter.topic);
    }
    return reads || t == retry ||
           (l->filter.n_groups > 0 &&
            bsearch(f->group, (void *)l->filter.groups, l->filter.n_groups, sizeof(char *), by_text) != NULL);
}

/* Unread retries may be from any topic, and after a change of leader no node knows from which. */
int lag_add_filtered_retries(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f)
{
    const struct metadata_topic *t = queue_retry_topic(service_metadata(l->service), f->group);

    if (t == NULL || !service_sees_topic(l->service, l->ctx, t->name)) {
        return 0;
    }
    for (int32_t i = 0; i < (int32_t)t->n_partitions; i++) {
        if (lag_add_part(l, &t->id, i, lag_commit_in(f, &t->id, i)) == NULL) {
            return ERR_NOMEM;
        }
    }
    group->n_all = group->n_retries = t->n_partitions;
    return 0;
}

/* After a restart of the cluster, no replica knows a partition's queues until its leader has committed the log again.
 * And a group may have a queue in any partition. */
static bool awaits_first_leaders(struct service *s)
{
    struct consumer_feature *c = s->consumer;

    if (env_now_ms(s->env) >= c->elections_end_ms) {
        return false;
    }
    if (!service_is_current(s) || (c->leaderless_group != 0 && service_leader_of(s, c->leaderless_group, NULL) == 0)) {
        return true;
    }
    list_for_each (pos, metadata_fsm_topics(service_metadata(s))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        uint32_t next = 0;

        if (!service_topic_has_leaders(s, t, &next)) {
            c->leaderless_group = t->partitions[next].group;
            return true;
        }
    }
    c->elections_end_ms = 0;
    return false;
}

/* Metrics do not ask: there each leader tells of its own queues, and the account is that of the monitor. */
void lag_ask_queues(struct service_groups *fetch)
{
    struct service_lag *l = fetch->data;
    struct service *s = l->service;

    if (!s->ending) {
        service_queues_publish(s); /* a node that has just started has no rules before its next tick */
    }
    for (; l->looked < fetch->n; l->looked++) {
        struct coordinator_fetch *f = &fetch->calls[l->looked].op.u.fetch;
        struct service_lag_group *group = &l->groups[l->looked];

        if (s->ending) {
            continue;
        }
        group->objective_ms = service_group_objective_ms(s, f->group);
        group->missing = l->ctx == &lag_monitor_context && !f->known;
        if (l->filter.topic != NULL && f->request.error == 0 && !passes_filter(l, f)) {
            f->request.error = ERR_NOT_FOUND;
        }
        if (l->ctx == &lag_monitor_context && service_internal_group(s, f->group) == 0) {
            f->request.error = 0; /* no group exists yet */
        }
        if (!f->share && !lag_may_have_queues(s, f->group)) {
            continue;
        }
        if (l->filter.topic != NULL && f->request.error == 0 && env_now_ms(s->env) > l->began_ms + FILTER_TIMEOUT_MS) {
            f->request.error = ERR_TIMEOUT;
        }
        if (f->request.error != 0) {
            continue;
        }
        if ((l->rough || l->retire || l->ctx->who != &service_identity_node) && l->shares++ < QUEUE_GROUPS_MAX) {
            group->missing = !f->known;
            group->queues_hidden = awaits_first_leaders(s);
            service_describe_all_queues(s, f->group, f->share, &group->queues_unreported, take_queues, l);
            return;
        }
        group->queues_hidden = true;
        f->request.error = f->share ? ERR_GROUP_NOT_FOUND : 0;
    }
    lag_measure(l);
}

/* ---- their parts ------------------------------------------------------------------------------------------------- */

/* Adds the queues of @kind that are @deleted or not. Errors: ERR_NOMEM. */
static int add_queues(struct service_lag *l, const struct service_lag_group *group, enum queue_kind kind, bool deleted)
{
    static const enum lag_role roles[] = {
        [QUEUE_FAILED] = LAG_ROLE_FAILED, [QUEUE_DEAD] = LAG_ROLE_DEAD, [QUEUE_RETIRED] = LAG_ROLE_RETRY};

    for (uint32_t i = 0; i < group->n_queues; i++) {
        const struct service_lag_part *from = &l->queues[group->first_queue + i];
        if (from->queue.kind != kind || from->queue.deleted != deleted) {
            continue;
        }
        struct service_lag_part *part = lag_add_part(l, &from->topic, from->partition, from->offset);
        if (part == NULL) {
            return ERR_NOMEM;
        }
        part->role = roles[kind];
        part->queue = from->queue;
    }
    return 0;
}

/* Gives the partitions of @t their @role, and with @all adds those that have no part yet. Errors: ERR_NOMEM. */
static int add_topic(struct service_lag *l, struct service_lag_group *group, uint32_t first,
                     const struct metadata_topic *t, enum lag_role role, bool all)
{
    bool *has_part = calloc(t->n_partitions, sizeof *has_part);
    int rv = has_part != NULL ? 0 : ERR_NOMEM;

    for (uint32_t i = first; rv == 0 && i < l->ends.n; i++) {
        struct service_lag_part *p = &l->parts[i];
        if (uuid_equal(&p->topic, &t->id) && (uint32_t)p->partition < t->n_partitions) {
            p->role = role;
            p->watched = p->from_start = false; /* the account has the warnings about these topics */
            p->dormant = false;
            has_part[p->partition] = true;
        }
    }
    if (all && !service_sees_topic(l->service, l->ctx, t->name)) {
        group->queues_hidden = true;
        all = false;
    }
    for (uint32_t i = 0; rv == 0 && all && i < t->n_partitions; i++) {
        if (has_part[i]) {
            continue;
        }
        int64_t offset = group->missing ? lag_status_unknown_end(l->service, group->group, &t->id, (int32_t)i) : -1;
        struct service_lag_part *p = lag_add_part(l, &t->id, (int32_t)i, offset);
        if (p == NULL) {
            rv = ERR_NOMEM;
        } else {
            p->role = role;
        }
    }
    free(has_part);
    return rv;
}

static int add_retries(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f,
                       uint32_t first)
{
    const struct queue_rules *rules = service_queue_rules(l->service, group->group);
    const struct metadata_topic *t = topic_of(l->service, group->group, QUEUE_RETRY_SUFFIX);
    bool is_used = lag_keeps_failures(rules);
    int rv = add_queues(l, group, QUEUE_RETIRED, false);

    if (rv == 0 && t != NULL && (is_used || rules->retry.n > 0)) {
        rv = add_topic(l, group, first, t, LAG_ROLE_RETRY, is_used);
    }
    group->n_retries = l->ends.n - first - group->n_parts;
    for (uint32_t i = first + group->n_parts; i < l->ends.n; i++) {
        l->parts[i].subscribed = f->activity.n_members == 0;
    }
    return rv;
}

/* A partition of the present topic has no queue while it is empty. */
static int add_letters(struct service_lag *l, struct service_lag_group *group)
{
    const char *name = service_queue_rules(l->service, group->group)->dead.name;
    const struct metadata_topic *t = name[0] != '\0' ? queue_usable_topic(service_metadata(l->service), name) : NULL;
    uint32_t first = l->ends.n;
    int rv = add_queues(l, group, QUEUE_DEAD, false);

    if (rv == 0 && t != NULL && !group->queues_hidden) {
        rv = add_topic(l, group, first, t, LAG_ROLE_DEAD, true);
    }
    return rv;
}

/* After a restart, no replica may report the queue of a partition of GROUP.failed, although it has records. */
static int add_unreported_failures(struct service_lag *l, struct service_lag_group *group, uint32_t first)
{
    const struct queue_rules *rules = service_queue_rules(l->service, group->group);
    const struct metadata_topic *t = topic_of(l->service, group->group, QUEUE_FAILED_SUFFIX);

    if (t == NULL || !rules->retries || rules->failed.n == 0 || group->queues_hidden || topic_follows(&t->mirroring)) {
        return 0;
    }
    return add_topic(l, group, first, t, LAG_ROLE_FAILED, true);
}

/* A record that waits for its next attempt holds the start offset of a queue, but the queue is not behind. */
static int add_due_offsets(struct service_lag *l, uint32_t first)
{
    for (uint32_t i = first, end = l->ends.n; i < end; i++) {
        const struct service_lag_part own = l->parts[i];
        if (own.queue.due_offset == 0 || own.queue.deleted) {
            continue;
        }
        struct service_lag_part *part = lag_add_part(l, &own.topic, own.partition, own.queue.due_offset);
        if (part == NULL) {
            return ERR_NOMEM;
        }
        part->role = LAG_ROLE_DUE;
        part->watched = own.watched;
        part->twin = l->ends.n - 1 - i;
    }
    return 0;
}

/* Releases before 0.6.0 deleted a group without storing how far it had read GROUP.retry. So if records are older than
 * this node's start, the account has only those that arrive from now on. */
void lag_skip_unknown_retries(const struct service *s, struct service_lag_group *group)
{
    int64_t known_ms = (int64_t)(env_now_ms(s->env) - s->consumer->retires_since_ms);

    for (uint32_t i = 0; group->missing && i < group->n_all; i++) {
        struct service_lag_part *p = &group->parts[i];

        if (p->role == LAG_ROLE_RETRY && p->offset < 0 && p->lag > 0 && p->lag_ms >= known_ms) {
            p->offset = p->end_offset;
            p->lag = p->lag_ms = 0;
            p->readable = false;
        }
    }
}

/* They are lost unless the topic is undeleted. Its partitions still run, and the group still has its offsets there. */
static int add_deleted_retries(struct service_lag *l, struct service_lag_group *group,
                               const struct coordinator_fetch *f, uint32_t first)
{
    const struct queue_rules *rules = service_queue_rules(l->service, group->group);
    int rv = 0;

    if (group->queues_hidden || !lag_keeps_failures(rules)) {
        return 0;
    }
    list_for_each (pos, metadata_fsm_restorable_topics(service_metadata(l->service))) {
        const struct metadata_topic *t = list_entry(pos, struct metadata_topic, link);
        uint32_t begin = l->ends.n;

        if (rv == 0 && strcmp(t->name, rules->retry.name) == 0 && lag_topic_is_in_use(l->service, f, t)) {
            rv = add_topic(l, group, first, t, LAG_ROLE_RETRY, true);
        }
        for (uint32_t i = begin; i < l->ends.n; i++) {
            l->parts[i].queue.deleted = true;
            l->parts[i].offset = lag_commit_in(f, &t->id, l->parts[i].partition);
            l->ends.ends[i].offset = MAX(l->parts[i].offset, 0);
            l->ends.ends[i].group = t->partitions[l->parts[i].partition].group;
        }
    }
    return rv;
}

static void add_reported(struct service_lag *l, uint32_t first, const struct service_lag_part *count)
{
    for (uint32_t i = first; i < l->ends.n; i++) {
        if (uuid_equal(&l->parts[i].topic, &count->topic)) {
            l->parts[i].reported += count->reported;
            return;
        }
    }
}

int lag_add_queue_parts(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f,
                        uint32_t first)
{
    struct service_lag_part *part = &l->parts[first];
    int rv;

    if (service_queue_book(l->service) == NULL) {
        group->n_parts = group->n_all = l->ends.n - first;
        return 0;
    }
    for (uint32_t i = 0; i < group->n_queues; i++) { /* the parts of a share group are in the order of its queues */
        if (l->queues[group->first_queue + i].queue.kind == QUEUE_SHARE) {
            assert(part < l->parts + l->ends.n && uuid_equal(&part->topic, &l->queues[group->first_queue + i].topic));
            (part++)->queue = l->queues[group->first_queue + i].queue;
        }
    }
    for (; f->share && part < l->parts + l->ends.n; part++) { /* no member has fetched from these yet */
        part->from_start = service_queue_rules(l->service, group->group)->start == QUEUE_START_EARLIEST;
    }
    for (uint32_t i = 0; i < group->n_reported; i++) {
        add_reported(l, first, &l->queues[group->first_queue + group->n_queues + i]);
    }
    group->n_parts = l->ends.n - first;
    uint32_t first_failed = l->ends.n;
    rv = add_queues(l, group, QUEUE_FAILED, false);
    for (uint32_t i = first_failed; i < l->ends.n; i++) {
        l->parts[i].subscribed = f->activity.n_members == 0;
    }
    if (!f->share && service_queue_rules(l->service, group->group)->retries) { /* otherwise only while it has records */
        group->n_parts = l->ends.n - first;
    }
    if (rv == 0) {
        rv = add_retries(l, group, f, first);
    }
    if (rv == 0) {
        rv = add_letters(l, group);
    }
    if (rv == 0 && !f->share) {
        rv = add_unreported_failures(l, group, first_failed);
    }
    for (enum queue_kind kind = QUEUE_FAILED; rv == 0 && kind <= QUEUE_RETIRED; kind++) {
        rv = add_queues(l, group, kind, true);
    }
    if (rv == 0) {
        rv = add_deleted_retries(l, group, f, first);
    }
    if (rv == 0) {
        rv = lag_add_whole_topics(l, f, first);
    }
    if (rv == 0) {
        rv = add_due_offsets(l, first);
    }
    group->n_all = l->ends.n - first;
    return rv;
}

/* ---- acknowledging and retiring ---------------------------------------------------------------------------------- */

struct queue_write {
    struct service_lag *lag;
    struct service_lag_group *group;
    struct queue_write *next;
    struct queue_place places[];
};

static void written(void *data, int error)
{
    struct queue_write *w = data;

    if (error != 0) {
        w->group->error = error;
    }
    service_lag_release(w->lag);
}

/* The coordinator forgets its acknowledgements with the group, but GROUP.failed and the dead letters stay. */
static bool acknowledge(struct service_lag_group *group, struct service_lag_part *p, struct queue_place *place)
{
    struct lag_queue *q = &p->queue;
    bool has_losses = q->lost > q->acknowledged_lost;

    if (!q->exists || q->deleted || q->lost < 0 || (q->dropped == q->acknowledged_dropped && !has_losses)) {
        return false;
    }
    *place = (struct queue_place){
        .raft_group = q->raft_group, .offset = q->lost, .kind = q->kind, .dropped = (uint64_t)q->dropped};
    group->acknowledged += q->dropped - q->acknowledged_dropped;
    q->acknowledged_dropped = q->dropped;
    q->rejected = 0;
    return true;
}

static bool retire(const struct service *s, const struct service_lag_part *p, struct queue_place *place)
{
    *place = (struct queue_place){.offset = MUTANT(DELETION_FORGETS_RETRIES) ? INT64_MAX : MAX(p->offset, 0)};
    return p->role == LAG_ROLE_RETRY &&
           service_find_group(s, &p->topic, (uint32_t)p->partition, &place->raft_group) == 0;
}

/* The group has never existed, has expired, or was deleted by an older release. After a restart, no node would know
 * that these retries are unread. */
static bool has_unstored_warning(const struct service_lag *l, const struct service_lag_group *group)
{
    const struct group_status *g;

    HASH_FIND_STR(l->service->consumer->statuses, group->group, g);
    return l->ctx == &lag_monitor_context && group->missing && g != NULL && g->missing &&
           (g->account.alarms >> LAG_ALARM_RETRIES_UNREAD & 1) != 0;
}

void lag_write_queues(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f)
{
    bool retires = l->retire ? f->known && f->activity.n_members == 0 : has_unstored_warning(l, group);
    size_t n = 0;

    if (!l->acknowledge && !retires) {
        return;
    }
    struct queue_write *w = calloc(1, sizeof *w + group->n_all * sizeof w->places[0]);
    if (w == NULL) {
        group->error = ERR_NOMEM;
        return;
    }
    *w = (struct queue_write){l, group, l->queue_writes};
    l->queue_writes = w;
    for (uint32_t i = 0; i < group->n_all; i++) {
        struct service_lag_part *p = &group->parts[i];

        if (!retires) {
            n += acknowledge(group, p, &w->places[n]);
        } else if (l->retire || (!p->queue.exists && p->lag > 0 && !p->standby)) {
            n += retire(l->service, p, &w->places[n]);
        }
    }
    if (n > 0) {
        l->pending++;
        service_change_queues(l->service, group->group, retires ? QUEUE_RETIRE : QUEUE_ACKNOWLEDGE, w->places, n,
                              written, w);
    }
}

void lag_free_queue_writes(struct service_lag *l)
{
    while (l->queue_writes != NULL) {
        struct queue_write *w = l->queue_writes;

        l->queue_writes = w->next;
        free(w);
    }
}
