/* Lag, in four steps: which groups, what each has committed, where those partitions end, and what that means. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define HASH_NONFATAL_OOM 1
#include <uthash.h>

#include "node/fsm/consumer/consumer_loss.h"
#include "node/fsm/metadata/partition_hold.h"
#include "node/fsm/metadata/queue_rules.h"
#include "node/fsm/metadata/topic_config.h"
#include "node/service/consumer/consumer_internal.h"
#include "node/service/queue/service_queue.h"

#define PAUSE_MS 1 /* between two requests for all groups: the loop looks after everything else */

static void finish(struct service_lag *l)
{
    if (l->all) {
        env_timer_start(l->service->env, &l->service->consumer->lag_timer, PAUSE_MS);
    }
    l->done(l);
}

/* ---- where the partitions end ---------------------------------------------------------------------------------------------- */

static void measure(struct service_lag_part *part, const struct cluster_log_end *end, int64_t wall_ms)
{
    int64_t from = part->offset < end->log_start ? end->log_start : part->offset;
    part->error = end->error;
    if (end->error != 0) {
        part->log_start = -1;
        part->end_offset = -1;
        part->lag = -1;
        part->lag_ms = -1;
        return;
    }
    part->log_start = end->log_start;
    part->end_offset = end->high_watermark;
    part->lag = MAX(end->high_watermark - from, 0);
    if (part->queue.lag > 0) { /* with what has arrived since the queue was described, perhaps from another one */
        part->lag = part->queue.lag + (part->queue.end_offset > 0 ? MAX(part->end_offset - part->queue.end_offset, 0) : 0);
    }
    part->lag_ms = part->lag > 0 && end->time_ms >= 0 && wall_ms > end->time_ms ? wall_ms - end->time_ms : 0;
    part->idle_ms = part->lag_ms;
    part->unread = end->unread;
    part->readable = part->lag > part->queue.delayed && part->role != LAG_ROLE_FAILED;
    part->due_ms = part->lag_ms;
    bool at_readable_end = end->unread.known && from >= end->unread.readable_end;
    part->blocked = part->watched && at_readable_end && MAX(from, end->unread.stable_end) < end->high_watermark;
    if (at_readable_end && !part->blocked) {
        part->readable = false;
        part->due_ms = 0;
        part->lag_ms = from >= end->unread.stable_end ? part->lag_ms : 0; /* an open transaction has real records */
        if ((part - part->twin)->role == LAG_ROLE_FAILED) {
            part->due_ms = part->lag_ms; /* the reports behind it wait too */
        }
    }
    if (part->role == LAG_ROLE_DUE) {
        (part - part->twin)->readable &= part->readable;
        (part - part->twin)->due_ms = part->due_ms;
    }
}

static void name_parts(struct service_lag *l)
{
    for (uint32_t g = 0; g < l->n_groups; g++) {
        for (uint32_t i = 0; i < l->groups[g].n_parts; i++) {
            const struct metadata_topic *t = metadata_fsm_topic(service_metadata(l->service), &l->groups[g].parts[i].topic);
            l->groups[g].parts[i].topic_name = t == NULL ? "" : t->name;
        }
    }
}

void service_lag_release(struct service_lag *l)
{
    if (--l->pending > 0) {
        return;
    }
    for (uint32_t g = 0; g < l->n_groups && !l->service->ending; g++) {
        if (l->groups[g].error == 0) {
            lag_status_evaluate(l, &l->groups[g], &l->fetch->calls[g].op.u.fetch);
        }
    }
    name_parts(l);
    finish(l);
}

/* GROUP.retry joins the group's lag as soon as it has records, even if nobody reads it. */
static void list_retries(struct service_lag_group *group)
{
    for (uint32_t i = group->n_parts; i < group->n_parts + group->n_retries; i++) {
        bool may_have_lag = group->parts[i].lag > 0 || (group->error == ERR_NOT_FOUND && group->parts[i].error != 0);

        if (may_have_lag || group->parts[i].verdict.lost > 0 || group->acknowledged > 0 || group->missing) {
            group->n_parts += group->n_retries;
            return;
        }
    }
}

static void ends_told(struct cluster_log_ends *ends)
{
    struct service_lag *l = container_of(ends, struct service_lag, ends);
    int64_t wall_ms = service_wall_ms(l->service);
    for (uint32_t i = 0; i < ends->n; i++) {
        const struct metadata_topic *t =
            l->service->ending ? NULL : metadata_fsm_topic(service_metadata(l->service), &l->parts[i].topic);

        measure(&l->parts[i], &ends->ends[i], wall_ms);
        if (t != NULL && metadata_is_held(t, (uint32_t)l->parts[i].partition)) { /* its lag is not the group's fault */
            l->parts[i].readable = false;
            l->parts[i].blocked = false;
            l->parts[i].due_ms = 0;
        }
        l->parts[i].verdict = LAG_VERDICT_NONE;
        l->parts[i].standby = t != NULL && topic_follows(&t->mirroring);
    }
    l->pending = 1;
    for (uint32_t g = 0; g < l->n_groups; g++) {
        if (l->service->ending && l->acknowledge) {
            l->groups[g].error = ERR_SHUTDOWN;
        } else if (l->groups[g].error == ERR_NOT_FOUND) {
            list_retries(&l->groups[g]);
        } else if (!l->service->ending && l->groups[g].error == 0) {
            lag_skip_unknown_retries(l->service, &l->groups[g]);
            lag_count_losses(l, &l->groups[g], &l->fetch->calls[g].op.u.fetch);
            lag_store_uptime(l, &l->groups[g], &l->fetch->calls[g].op.u.fetch);
            list_retries(&l->groups[g]);
            lag_write_queues(l, &l->groups[g], &l->fetch->calls[g].op.u.fetch);
        }
    }
    service_lag_release(l);
}

/* ---- what the groups have committed ------------------------------------------------------------------------------------------ */

static bool is_held(const struct service *s, const char *group, const struct uuid *topic)
{
    const struct metadata_topic *t = metadata_fsm_topic(service_metadata(s), topic);

    return t != NULL && t->rules.hold.list_id != 0 &&
           topic_config_list_has(metadata_topic_config(t, "retention.hold.groups"), group);
}

/* The group may have skipped lost segments since it was last measured. If it never was, its largest recent commit
 * tells where it has been. */
static int64_t lost_from(const struct service *s, const struct coordinator_fetch *f, const struct coordinator_part *p)
{
    int64_t before = lag_status_last_offset(s, f->group, &p->topic, p->partition);

    if (before < 0) {
        before = p->jump.to > 0 ? p->jump.from : p->offset;
    }
    return MAX(MIN(before, p->offset), consumer_loss_find(f->activity.losses, &p->topic, p->partition).counted_to);
}

static void take_part(struct service_lag *l, uint32_t at, const struct coordinator_fetch *f,
                      const struct coordinator_part *from)
{
    struct service_lag_part *part = &l->parts[at];
    struct cluster_log_end *end = &l->ends.ends[at];
    part->topic = from->topic;
    part->partition = from->partition;
    part->offset = from->offset;
    part->imported = from->imported;
    *end = (struct cluster_log_end){.offset = from->offset,
                                    .question = {true, from->jump, is_held(l->service, f->group, &from->topic),
                                                 lost_from(l->service, f, from)}};
    if (service_find_group(l->service, &from->topic, (uint32_t)from->partition, &end->group) != 0) {
        end->group = UINT64_MAX; /* the partition was deleted just now: no group has this id */
    }
}

/* Where a group without a commit begins, at the log start or at the end, depends on its consumers' auto.offset.reset,
 * which no node knows. Counting from the log start gives the upper bound: a lag that is too large is better than a
 * hidden one. */
static void take_uncommitted(struct service_lag *l, uint32_t at, const struct metadata_topic *t, uint32_t partition)
{
    l->parts[at].topic = t->id;
    l->parts[at].partition = (int32_t)partition;
    l->parts[at].offset = -1;
    l->ends.ends[at].question = (struct unread_question){.asked = true, .lost_from = INT64_MAX};
    l->ends.ends[at].offset = 0;
    l->ends.ends[at].group = t->partitions[partition].group;
}

/* A topic that a group reads; used while its partitions are collected. */
struct read_topic {
    struct uuid id;
    const struct metadata_topic *topic;
    bool *committed; /* one flag per partition */
    bool subscribed;
    UT_hash_handle hh;
};

struct read_topics {
    const struct service *service;
    struct read_topic *table;
    uint32_t n_subscribed; /* they come first */
    bool failed; /* out of memory */
    bool named;  /* the members subscribe to some topic, which need not exist */
};

static void add_topic(struct read_topics *topics, const struct metadata_topic *t, bool subscribed)
{
    struct read_topic *r;

    if (t == NULL || topics->failed) {
        return;
    }
    HASH_FIND(hh, topics->table, &t->id, sizeof t->id, r);
    if (r != NULL) {
        return;
    }
    r = calloc(1, sizeof *r + t->n_partitions * sizeof r->committed[0]);
    if (r == NULL) {
        topics->failed = true;
        return;
    }
    r->id = t->id;
    r->topic = t;
    r->subscribed = subscribed;
    topics->n_subscribed += subscribed;
    r->committed = (bool *)(r + 1);
    HASH_ADD(hh, topics->table, id, sizeof r->id, r);
    if (r->hh.tbl == NULL) {
        free(r);
        topics->failed = true;
    }
}

static void add_named(void *data, const char *name, size_t size)
{
    struct read_topics *topics = data;
    char text[METADATA_NAME_MAX + 1];

    topics->named = true;
    if (size <= METADATA_NAME_MAX) {
        memcpy(text, name, size);
        text[size] = '\0';
        add_topic(topics, metadata_fsm_topic_named(service_metadata(topics->service), text), true);
    }
}

static void free_topics(struct read_topics *topics)
{
    struct read_topic *r;
    struct read_topic *next;
    HASH_ITER (hh, topics->table, r, next) {
        HASH_DEL(topics->table, r);
        free(r);
    }
}

/* Collect the topics that the group's members subscribe to, and mark the partitions where it has committed. If no member
 * is left, or if the group is @watched, the topics with a commit count too. */
static void gather_topics(const struct service *s, const struct coordinator_fetch *f, bool watched, struct read_topics *topics)
{
    /* In a consumer-protocol group, the subscriptions have only the topics that exist. */
    *topics = (struct read_topics){.service = s, .named = f->activity.managed && f->n_subscriptions > 0};
    for (uint32_t i = 0; i < f->n_subscriptions; i++) {
        if (i == 0 || !consumer_same_topics(f->subscriptions[i], f->subscriptions[i - 1])) {
            consumer_subscription_each(f->subscriptions[i], add_named, topics);
        }
    }
    for (uint32_t i = 0; i < f->n_parts && (watched || (f->n_subscriptions == 0 && (f->by_members || f->share))); i++) {
        if (watched || !f->parts[i].abandoned) {
            add_topic(topics, metadata_fsm_topic(service_metadata(s), &f->parts[i].topic), !topics->named);
        }
    }
    for (uint32_t i = 0; i < f->n_parts; i++) {
        struct read_topic *r;
        HASH_FIND(hh, topics->table, &f->parts[i].topic, sizeof r->id, r);
        if (r != NULL && (uint32_t)f->parts[i].partition < r->topic->n_partitions) {
            r->committed[f->parts[i].partition] = true;
        }
    }
}

static int grow(struct service_lag *l, uint32_t n)
{
    struct service_lag_part *parts = realloc(l->parts, (l->ends.n + (size_t)n + 1) * sizeof parts[0]);
    struct cluster_log_end *ends;
    if (parts == NULL) {
        return ERR_NOMEM;
    }
    l->parts = parts;
    ends = realloc(l->ends.ends, (l->ends.n + (size_t)n + 1) * sizeof ends[0]);
    if (ends == NULL) {
        return ERR_NOMEM;
    }
    l->ends.ends = ends;
    memset(&parts[l->ends.n], 0, ((size_t)n + 1) * sizeof parts[0]);
    memset(&ends[l->ends.n], 0, ((size_t)n + 1) * sizeof ends[0]);
    return 0;
}

struct service_lag_part *lag_add_part(struct service_lag *l, const struct uuid *topic, int32_t partition, int64_t offset)
{
    if (grow(l, 1) != 0) {
        return NULL;
    }
    struct service_lag_part *part = &l->parts[l->ends.n];
    struct cluster_log_end *end = &l->ends.ends[l->ends.n++];

    *part = (struct service_lag_part){.topic = *topic, .partition = partition, .offset = offset};
    *end = (struct cluster_log_end){.offset = MAX(offset, 0), .question = {.asked = true, .lost_from = INT64_MAX}};
    if (service_find_group(l->service, topic, (uint32_t)partition, &end->group) != 0) {
        end->group = UINT64_MAX;
    }
    return part;
}

int64_t lag_commit_in(const struct coordinator_fetch *f, const struct uuid *topic, int32_t partition)
{
    for (uint32_t i = 0; i < f->n_parts; i++) {
        if (f->parts[i].partition == partition && uuid_equal(&f->parts[i].topic, topic)) {
            return f->parts[i].offset;
        }
    }
    return -1;
}

/* Between the restarts of a member that crashes before its first commit, only the group's status knows what it reads. */
static void take_crash_loops(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f,
                             const struct read_topics *topics, const struct group_status *status)
{
    for (uint32_t i = 0; i < status->n_partitions; i++) {
        const struct partition_status *p = &status->partitions[i];
        const struct read_topic *r;

        if (p->sample.committed || p->history.failed_runs.count == 0 || p->verdict.status == LAG_UNKNOWN) {
            continue;
        }
        const struct metadata_topic *t = metadata_fsm_topic(service_metadata(l->service), &p->topic);
        HASH_FIND(hh, topics->table, &p->topic, sizeof p->topic, r);
        if (r != NULL || metadata_topic_partition(t, p->partition) == NULL || lag_commit_in(f, &p->topic, p->partition) >= 0) {
            continue;
        }
        if (service_sees_topic(l->service, l->ctx, t->name)) {
            take_uncommitted(l, l->ends.n++, t, (uint32_t)p->partition);
        } else {
            group->topics_hidden = true;
        }
    }
}

/* Clients drop a topic that they may not describe from their subscription, as if the group had given it up. But no
 * group reads only its retries on purpose, and the ACLs tell about the rest. With the newer protocols, such a client
 * cannot join at all. */
static void find_cut_off(struct service_lag *l, uint32_t first, const struct coordinator_fetch *f,
                         const struct read_topics *topics, const struct group_status *status)
{
    const struct metadata_topic *retry = queue_retry_topic(service_metadata(l->service), f->group);
    bool only_retries = topics->n_subscribed == 1 && topics->table->topic == retry;
    const struct metadata_topic *t = NULL;
    bool cannot_join = f->activity.n_members == 0 && lag_status_is_refused(l->service, status);
    bool has_clients = f->activity.n_members > 0 || cannot_join;
    bool forbidden = false;

    for (struct service_lag_part *p = l->parts + first; p < l->parts + l->ends.n && has_clients; p++) {
        if (t == NULL || !uuid_equal(&t->id, &p->topic)) {
            t = metadata_fsm_topic(service_metadata(l->service), &p->topic);
            forbidden = t != NULL && !lag_status_may_read(l->service, status, t->name);
        }
        p->cut_off = cannot_join || forbidden || (only_retries && !p->subscribed && p->offset >= 0);
        p->subscribed |= p->cut_off;
    }
}

/* GROUP.failed or the dead-letter topic, if the members subscribe to it. Otherwise zero. */
static struct uuid find_own_failures(struct service *s, const struct coordinator_fetch *f,
                                     const struct read_topics *topics)
{
    if (service_queue_book(s) == NULL) {
        return (struct uuid){0};
    }
    const struct queue_rules *rules = service_queue_rules(s, f->group);

    for (const struct read_topic *r = topics->table; r != NULL && r->subscribed && f->n_subscriptions > 0; r = r->hh.next) {
        if ((rules->failed.n > 0 && strcmp(r->topic->name, rules->failed.name) == 0) ||
            (rules->dead.n > 0 && strcmp(r->topic->name, rules->dead.name) == 0)) {
            return r->id;
        }
    }
    return (struct uuid){0};
}

static int take_group(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f)
{
    struct read_topics topics;
    struct read_topic *r;
    struct group_status *status;
    uint32_t n = f->n_parts;
    int rv;

    HASH_FIND_STR(l->service->consumer->statuses, group->group, status);
    n += status != NULL ? status->n_partitions : 0;
    gather_topics(l->service, f, group->objective_ms > 0, &topics);
    for (r = topics.table; r != NULL; r = r->hh.next) {
        n += r->topic->n_partitions;
    }
    rv = topics.failed ? ERR_NOMEM : grow(l, n);
    if (rv != 0) {
        goto out;
    }
    n = l->ends.n;
    for (uint32_t i = 0; i < f->n_parts; i++) {
        /* This leaves out deleted topics, and __consumer_offsets, whose offsets say little about a backlog. */
        if (f->share || metadata_fsm_topic(service_metadata(l->service), &f->parts[i].topic) != NULL) {
            HASH_FIND(hh, topics.table, &f->parts[i].topic, sizeof r->id, r);
            bool is_abandoned = r == NULL && f->parts[i].abandoned && group->objective_ms == 0;
            l->parts[l->ends.n].subscribed = r != NULL ? r->subscribed : !topics.named && !is_abandoned;
            l->parts[l->ends.n].dormant = is_abandoned;
            take_part(l, l->ends.n++, f, &f->parts[i]);
        }
    }
    for (r = topics.table; r != NULL; r = r->hh.next) {
        bool seen = service_sees_topic(l->service, l->ctx, r->topic->name);
        group->topics_hidden |= !seen;
        for (uint32_t i = 0; seen && i < r->topic->n_partitions; i++) {
            if (!r->committed[i]) {
                take_uncommitted(l, l->ends.n, r->topic, i);
                l->parts[l->ends.n++].subscribed = r->subscribed;
            }
        }
    }
    for (uint32_t i = n; i < l->ends.n; i++) {
        l->parts[i].watched = group->objective_ms > 0;
        l->parts[i].dormant |= f->activity.dormant;
    }
    find_cut_off(l, n, f, &topics, status);
    if (status != NULL) {
        take_crash_loops(l, group, f, &topics, status);
        status->own_failures = find_own_failures(l->service, f, &topics);
    }
    rv = lag_add_queue_parts(l, group, f, n);
out:
    free_topics(&topics);
    return rv;
}

void lag_measure(struct service_lag *l)
{
    const struct service_groups *fetch = l->fetch;
    uint32_t at = 0;

    l->error = grow(l, 0);
    for (uint32_t g = 0; g < fetch->n && l->error == 0; g++) {
        const struct coordinator_fetch *f = &fetch->calls[g].op.u.fetch;
        bool is_known = f->known || l->groups[g].missing;
        l->groups[g].error = f->request.error != 0 ? f->request.error : is_known ? 0 : ERR_GROUP_NOT_FOUND;
        l->groups[g].topics_hidden = fetch->calls[g].topics_hidden;
        if (l->groups[g].error == 0) {
            l->error = take_group(l, &l->groups[g], f);
        } else if (l->groups[g].error == ERR_NOT_FOUND && !l->service->ending) {
            l->error = lag_add_filtered_retries(l, &l->groups[g], f);
        }
    }
    if (l->error != 0) {
        finish(l);
        return;
    }
    for (uint32_t g = 0; g < l->n_groups; g++) { /* the array does not move any more */
        l->groups[g].parts = &l->parts[at];
        at += l->groups[g].n_all;
    }
    l->ends.done = ends_told;
    cluster_log_ends(service_cluster(l->service), &l->ends);
}

static void fetch(struct service_lag *l)
{
    l->fetch = service_groups_new(l->n_groups);
    if (l->fetch == NULL) {
        l->error = ERR_NOMEM;
        finish(l);
        return;
    }
    for (uint32_t g = 0; g < l->n_groups; g++) {
        struct coordinator_op *op = &l->fetch->calls[g].op;
        l->groups[g] = (struct service_lag_group){.group = l->groups[g].group, .verdict = LAG_VERDICT_NONE};
        op->verb = COORDINATOR_FETCH;
        op->u.fetch.group = l->groups[g].group;
        op->u.fetch.all = true;
        op->u.fetch.unchecked = true;
    }
    l->looked = l->shares = 0;
    l->fetch->done = lag_ask_queues;
    l->fetch->data = l;
    service_groups(l->service, l->ctx, l->fetch);
}

/* ---- which groups ------------------------------------------------------------------------------------------------------------ */

static uint32_t listed_by(const struct service_group_call *call)
{
    return service_group_error(call) == 0 ? call->op.u.list.n_groups : 0;
}

static void listed(struct service_list_groups *list)
{
    struct service_lag *l = container_of(list, struct service_lag, list);
    uint32_t n = 0;

    l->error = list->error;
    for (uint32_t i = 0; list->groups != NULL && i < list->groups->n; i++) {
        n += listed_by(&list->groups->calls[i]);
    }
    l->groups = calloc(n + 1, sizeof l->groups[0]);
    if (list->groups == NULL || l->groups == NULL) {
        l->error = ERR_NOMEM;
        finish(l);
        return;
    }
    for (uint32_t i = 0; i < list->groups->n; i++) {
        for (uint32_t k = 0; k < listed_by(&list->groups->calls[i]); k++) {
            const struct coordinator_listed *group = &list->groups->calls[i].op.u.list.groups[k];
            if (!l->monitors || lag_is_monitored(l->service, group)) {
                l->groups[l->n_groups++].group = group->id->data;
            }
        }
    }
    fetch(l);
}

static void next_lag(struct timer *timer)
{
    struct service *s = container_of(timer, struct consumer_feature, lag_timer)->service;
    struct list *pos = list_pop_front(&s->consumer->lags);

    s->consumer->lag_runs = pos != NULL;
    if (pos != NULL) {
        struct service_lag *l = list_entry(pos, struct service_lag, link);
        service_list_groups(s, l->ctx, &l->list);
    }
}

void service_init_lags(struct service *s)
{
    s->consumer->retires_since_ms = env_now_ms(s->env);
    s->consumer->elections_end_ms = env_now_ms(s->env) + FIRST_ELECTIONS_MS;
    list_init(&s->consumer->lags);
    list_init(&s->consumer->loss_writes);
    timer_init(&s->consumer->lag_timer, next_lag);
}

void service_end_lags(struct service *s)
{
    struct list *pos;
    while ((pos = list_pop_front(&s->consumer->lags)) != NULL) {
        struct service_lag *l = list_entry(pos, struct service_lag, link);
        l->error = ERR_SHUTDOWN;
        l->done(l);
    }
}

void service_abandon_lags(struct service *s)
{
    env_timer_stop(s->env, &s->consumer->lag_timer);
    while (list_pop_front(&s->consumer->lags) != NULL) {
    }
}

void service_lag(struct service *s, const struct service_context *ctx, struct service_lag *l)
{
    service_enter(ctx);
    l->ctx = ctx;
    l->began_ms = env_now_ms(s->env);
    l->service = s;
    l->error = 0;
    l->fetch = NULL;
    l->parts = NULL;
    l->queues = NULL;
    l->n_queues = 0;
    l->queue_writes = NULL;
    l->ends = (struct cluster_log_ends){.rough = l->rough};
    l->list = (struct service_list_groups){.done = listed};
    if (!l->all) {
        fetch(l);
        return;
    }
    l->groups = NULL;
    l->n_groups = 0;
    if (s->consumer->lag_runs && !s->ending) {
        if (ctx->address[0] == '\0') {
            list_push_front(&s->consumer->lags, &l->link); /* this node's metrics do not wait for clients */
        } else {
            list_push_back(&s->consumer->lags, &l->link);
        }
        return;
    }
    s->consumer->lag_runs = true;
    service_list_groups(s, ctx, &l->list);
}

void service_lag_close(struct service_lag *l)
{
    service_groups_free(l->fetch);
    l->fetch = NULL;
    service_list_groups_close(&l->list);
    free(l->ends.ends);
    l->ends.ends = NULL;
    free(l->parts);
    l->parts = NULL;
    free(l->queues);
    l->queues = NULL;
    lag_free_queue_writes(l);
    if (l->all) {
        free(l->groups);
        l->groups = NULL;
        l->n_groups = 0;
    }
}
