/* Feeds the measured lag of a group to the rules, and keeps the result. */
#include "node/service/consumer/lag_status.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/metadata/cluster_config.h"
#include "node/service/consumer/consumer_internal.h"
#include "node/service/service_view.h"
#include "proto/base/crc32c.h"
#include "proto/base/units.h"
#include "proto/kafka/kafka_consumer.h"

#define ASSIGNMENT_MEMORY_BYTES (16u << 20)
#define TRANSACTION_NOTICED_MS 1000 /* a busy transactional producer always has a younger one open */

struct member_rights {
    struct service_identity who;
    char listener[sizeof((struct cluster_listener *)0)->name];
    char address[SERVICE_PEER_SIZE];
    char refused_topic[METADATA_NAME_MAX + 1]; /* because of which its heartbeat was refused; empty: it was not */
};

/* ---- the table --------------------------------------------------------------------------------------------------- */

struct group_status *lag_status_of(struct service *s, const char *name)
{
    struct group_status *g;
    size_t size = strlen(name);

    HASH_FIND(hh, s->consumer->statuses, name, size, g);
    if (g != NULL) {
        return g;
    }
    g = calloc(1, sizeof *g + size + 1);
    if (g == NULL) {
        return NULL;
    }
    memcpy(g->name, name, size + 1);
    g->verdict = LAG_VERDICT_NONE;
    HASH_ADD_KEYPTR(hh, s->consumer->statuses, g->name, size, g);
    if (g->hh.tbl == NULL) {
        free(g);
        return NULL;
    }
    return g;
}

void lag_status_note_commit(struct service *s, const char *name)
{
    struct group_status *g = lag_status_of(s, name);

    if (g != NULL) {
        g->round = s->consumer->round;
        lag_note_commit(&g->history, (int64_t)env_now_ms(s->env));
    }
}

static void forget_member(struct group_status *g)
{
    if (g != NULL && g->member != NULL) {
        service_identity_release(&g->member->who);
        free(g->member);
        g->member = NULL;
    }
}

void lag_status_note_member(struct service *s, const struct service_context *ctx, const char *name,
                            const char *refused_topic)
{
    struct group_status *g;

    if (!service_checks_rights(s, ctx)) {
        HASH_FIND_STR(s->consumer->statuses, name, g);
        forget_member(g);
        return;
    }
    g = lag_status_of(s, name);
    if (g == NULL) {
        return;
    }
    g->round = s->consumer->round;
    if (g->member == NULL) {
        g->member = calloc(1, sizeof *g->member);
    }
    if (g->member != NULL) {
        service_identity_copy(&g->member->who, ctx->who);
        (void)snprintf(g->member->listener, sizeof g->member->listener, "%s", ctx->listener);
        (void)snprintf(g->member->address, sizeof g->member->address, "%s", ctx->address);
        (void)snprintf(g->member->refused_topic, sizeof g->member->refused_topic, "%s", refused_topic);
    }
}

bool lag_status_may_read(const struct service *s, const struct group_status *g, const char *topic)
{
    if (g == NULL || g->member == NULL || !service_is_current(s)) {
        return true;
    }
    const struct service_context ctx = {
        .who = &g->member->who, .listener = g->member->listener, .client = "", .address = g->member->address};
    return service_may(s, &ctx, ACL_READ, ACL_TOPIC, topic);
}

bool lag_status_is_refused(const struct service *s, const struct group_status *g)
{
    return g != NULL && g->member != NULL && g->member->refused_topic[0] != '\0' &&
           !lag_status_may_read(s, g, g->member->refused_topic);
}

bool lag_status_is_kept_here(const struct service *s, const char *name)
{
    bool has_coordinator = service_internal_group(s, name) != 0;

    return (has_coordinator ? service_coordinator_of(s, name) : service_controller(s, NULL)) == service_self(s);
}

static void forget(struct service *s, struct group_status *g)
{
    forget_member(g);
    empty_partitions_forget(g);
    HASH_DEL(s->consumer->statuses, g);
    blob_release(g->stalled_member);
    blob_release(g->stalled_host);
    free(g->partitions);
    free(g->trends.items);
    free(g);
}

void lag_status_forget(struct service *s, const char *name)
{
    struct group_status *g;

    HASH_FIND_STR(s->consumer->statuses, name, g);
    if (g != NULL) {
        forget(s, g);
    }
}

void lag_status_forget_before(struct service *s, uint64_t round)
{
    struct group_status *g;
    struct group_status *next;

    HASH_ITER (hh, s->consumer->statuses, g, next) {
        if (g->round < round && env_now_ms(s->env) >= g->inherited.until_ms) {
            forget(s, g);
        }
    }
}

const struct group_status *service_next_group_status(const struct service *s, const struct group_status *previous)
{
    const struct group_status *g = previous == NULL ? s->consumer->statuses : previous->hh.next;

    while (g != NULL && (!g->history.begun || g->dormant || !lag_status_is_kept_here(s, g->name))) {
        g = g->hh.next;
    }
    return g;
}

int64_t service_group_muted_until_ms(const struct service *s, const char *group)
{
    const char *value = cluster_config_by_prefix(service_metadata(s), CLUSTER_CONFIG_GROUP_LAG_MUTED, group);
    int64_t end_ms;
    bool zoned;

    if (strcmp(value, "true") == 0) {
        return LAG_MUTED_FOREVER;
    }
    return units_time(value, &end_ms, &zoned) && end_ms > service_wall_ms(s) ? end_ms : 0;
}

bool service_group_is_muted(const struct service *s, const char *group)
{
    return service_group_muted_until_ms(s, group) != 0;
}

int64_t service_group_objective_ms(const struct service *s, const char *group)
{
    return 1000 * lag_config(s, CLUSTER_CONFIG_GROUP_LAG_OBJECTIVE, group);
}

int64_t lag_config(const struct service *s, enum cluster_config id, const char *group)
{
    return strtoll(cluster_config_by_prefix(service_metadata(s), id, group), NULL, 10);
}

unsigned service_group_alarms(const struct service *s, const struct group_status *g, const struct lag_verdict *v)
{
    return v->alarms == 0 || service_group_is_muted(s, g->name) ? 0 : v->alarms;
}

/* ---- partitions -------------------------------------------------------------------------------------------------- */

static int compare(const void *left, const void *right)
{
    const struct partition_status *a = left;
    const struct partition_status *b = right;
    int order = memcmp(&a->topic, &b->topic, sizeof a->topic);

    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static struct partition_status *find(const struct group_status *g, const struct uuid *topic, int32_t partition)
{
    struct partition_status key;

    key.topic = *topic;
    key.partition = partition;
    return g->n_partitions == 0 ? NULL : bsearch(&key, g->partitions, g->n_partitions, sizeof key, compare);
}

int64_t lag_status_last_offset(const struct service *s, const char *group, const struct uuid *topic, int32_t partition)
{
    const struct group_status *g;

    HASH_FIND_STR(s->consumer->statuses, group, g);
    const struct partition_status *p = g != NULL ? find(g, topic, partition) : NULL;
    return p != NULL && p->sample.committed ? p->sample.offset : -1;
}

int64_t lag_status_unknown_end(const struct service *s, const char *group, const struct uuid *topic, int32_t partition)
{
    const struct group_status *g;

    HASH_FIND_STR(s->consumer->statuses, group, g);
    const struct partition_status *p = g != NULL ? find(g, topic, partition) : NULL;
    return p != NULL && p->unknown_end > 0 ? p->unknown_end : -1;
}

/* False: out of memory. */
static bool add_partitions(struct group_status *g, const struct service_lag_group *group)
{
    const struct service_lag_part *end = group->n_parts > 0 ? group->parts + group->n_parts : group->parts;
    struct partition_status *grown;
    uint32_t n = g->n_partitions;

    for (const struct service_lag_part *p = group->parts; p < end; p++) {
        n += find(g, &p->topic, p->partition) == NULL;
    }
    if (n == g->n_partitions) {
        return true;
    }
    grown = realloc(g->partitions, n * sizeof *grown);
    if (grown == NULL) {
        return false;
    }
    g->partitions = grown;
    n = g->n_partitions;
    for (const struct service_lag_part *p = group->parts; p < end; p++) {
        if (find(g, &p->topic, p->partition) == NULL) {
            grown[n++] = (struct partition_status){p->topic, p->partition, .verdict = LAG_VERDICT_NONE};
        }
    }
    g->n_partitions = n;
    qsort(grown, n, sizeof *grown, compare);
    return true;
}

/* A partition without a commit is measured only while a member subscribes to it. Its history is kept for a while,
 * because the member may be crashing on the first record. */
static void judge_unseen(const struct service *s, struct group_status *g, const struct lag_group_sample *gs)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < g->n_partitions; i++) {
        struct partition_status *p = &g->partitions[i];
        bool keep = p->seen;

        if (!p->seen && p->history.begun && !p->sample.committed &&
            gs->now_ms - p->measured_ms <= LAG_RETRY_GAP_MAX_MS &&
            metadata_fsm_topic(service_metadata(s), &p->topic) != NULL) {
            struct lag_sample sample = p->sample;

            sample.subscribed = false;
            sample.watched = false;
            sample.age_ms += gs->now_ms - p->measured_ms;
            p->verdict = lag_judge(&g->history, gs, &p->history, &sample);
            keep = true;
        }
        if (keep) {
            g->partitions[n++] = *p;
        }
    }
    g->n_partitions = n;
}

/* ---- who reads them ---------------------------------------------------------------------------------------------- */

static void assign(const struct group_status *g, const struct uuid *topic, int32_t partition,
                   const struct coordinator_owner *member)
{
    struct partition_status *p = find(g, topic, partition);

    if (p != NULL && p->owner == NULL) {
        p->owner = member;
    }
}

static void assign_classic(const struct service *s, const struct group_status *g, const struct coordinator_owner *m)
{
    const struct kafka_bytes bytes = {(const uint8_t *)m->partitions->data, (int32_t)m->partitions->size};
    struct kafka_consumer_assignment a;
    struct arena arena;

    arena_init(&arena, ASSIGNMENT_MEMORY_BYTES);
    if (kafka_consumer_assignment_parse(bytes, &arena, &a) != 0) {
        a.assigned_partitions_count = 0;
    }
    for (int32_t i = 0; i < a.assigned_partitions_count; i++) {
        const struct kafka_consumer_assignment_topic *t = &a.assigned_partitions[i];
        const struct metadata_topic *topic;
        char name[METADATA_NAME_MAX + 1] = "";

        if (t->topic.length > 0 && t->topic.length <= (int32_t)METADATA_NAME_MAX) {
            memcpy(name, t->topic.data, (size_t)t->topic.length);
        }
        topic = metadata_fsm_topic_named(service_metadata(s), name);
        for (int32_t k = 0; topic != NULL && k < t->partitions_count; k++) {
            assign(g, &topic->id, t->partitions[k], m);
        }
    }
    arena_close(&arena);
}

static void find_owners(const struct service *s, const struct group_status *g, const struct coordinator_activity *a)
{
    for (uint32_t i = 0; i < a->n_members; i++) {
        const struct coordinator_owner *m = &a->members[i];

        for (uint32_t k = 0; a->managed && k < part_set_count(m->partitions); k++) {
            const struct part *part = part_set_at(m->partitions, k);
            assign(g, &part->topic, part_number(part), m);
        }
        if (!a->managed && m->partitions != NULL) {
            assign_classic(s, g, m);
        }
    }
}

/* ---- evaluation -------------------------------------------------------------------------------------------------- */

static struct lag_group_sample sample_group(const struct service *s, const struct coordinator_fetch *f,
                                            int64_t objective_ms)
{
    const struct metadata_fsm *m = service_metadata(s);
    uint32_t members_hash = 0;

    for (uint32_t i = 0; i < f->activity.n_members; i++) {
        members_hash += crc32c(0, f->activity.members[i].id->data, f->activity.members[i].id->size);
    }
    return (struct lag_group_sample){
        .now_ms = (int64_t)env_now_ms(s->env),
        .tolerance_ms = 1000 * cluster_config_number(m, CLUSTER_CONFIG_GROUPS_LAG_TOLERANCE),
        .objective_ms = objective_ms,
        .failed_max = lag_config(s, CLUSTER_CONFIG_GROUP_LAG_FAILED_MAX, f->group),
        .uptime_hours = f->activity.uptime_hours,
        .share = f->share,
        .has_members = f->activity.n_members > 0,
        .n_members = f->activity.n_members,
        .members_hash = members_hash,
        .not_ready = f->activity.not_ready,
        .commits_alone = f->activity.commits_alone,
        .commit_stamp = f->activity.commit_stamp,
        .inactive_ms = f->known ? service_wall_ms(s) - f->activity.active_ms : 0,
    };
}

static bool is_about(const struct inherited_stall *stall, const struct partition_status *p)
{
    return stall->stalled_ms > 0 && stall->partition == p->partition && uuid_equal(&stall->topic, &p->topic);
}

static void inherit_stall(struct inherited_stall *stall, struct partition_status *p, int64_t now_ms)
{
    if (is_about(stall, p) && !stall->only_waits) {
        lag_inherit_stall(&p->history, stall->offset, stall->stalled_ms, stall->failed_runs, now_ms);
        *stall = (struct inherited_stall){0};
    }
}

/* The time since the notice counts too, but not that of a long outage. */
static void inherit_wait(struct inherited_stall *stall, struct partition_status *p, int64_t now_ms)
{
    if (is_about(stall, p)) {
        int64_t waited_ms = stall->stalled_ms + MIN(now_ms - stall->told_ms, 2 * LAG_MONITOR_MS);

        lag_inherit_wait(&p->history, stall->offset, waited_ms, now_ms);
        *stall = (struct inherited_stall){0};
    }
}

/* A group that has committed beyond the last stable offset reads uncommitted records, and waits for nothing. */
static void note_open_transaction(const struct group_status *g, const struct service_lag_part *part,
                                  struct lag_verdict *v)
{
    const struct unread_answer *u = &part->unread;
    int64_t next = MAX(part->offset, part->log_start);

    v->waits_for_transaction = part->error == 0 && u->known && next >= u->readable_end && next <= u->stable_end &&
                               u->stable_end < part->end_offset && part->idle_ms >= TRANSACTION_NOTICED_MS;
    if (v->waits_for_transaction && v->status == LAG_KEEPING_UP && part->idle_ms > g->history.allowed_ms) {
        v->status = LAG_WAITING;
    }
}

/* Where a consumer begins without a valid offset is its own choice, which a node does not always get to see. Queues
 * count their losses themselves, and a group reads all of GROUP.retry. */
static bool may_have_lost_more(const struct service_lag_part *part)
{
    if (part->error != 0 || part->queue.exists || part->role != LAG_ROLE_INPUT) {
        return part->uncounted;
    }
    if (part->offset < 0) {
        return part->log_start > 0;
    }
    return part->verdict.lost > 0 && part->offset >= part->log_start;
}

static struct lag_verdict judge(struct group_status *g, const struct lag_group_sample *gs, struct partition_status *p,
                                const struct service_lag_part *part)
{
    struct lag_verdict v = LAG_VERDICT_NONE;
    struct lag_sample sample = {
        .committed = part->offset >= 0,
        .subscribed = part->subscribed,
        .watched = part->watched,
        .of_retries = part->role != LAG_ROLE_INPUT,
        .blocked = part->blocked,
        .held_by_key = part->queue.held_by_key,
        .from_start = part->from_start,
        .one_short = !part->queue.exists && part->offset >= 0 && part->offset == part->unread.readable_end - 1,
        .lost = part->verdict.lost,
        .readable = part->readable,
        .backs_off = part->queue.delayed > 0 && part->queue.due_offset == 0,
        .offset = MAX(part->offset, part->queue.due_offset > 0 ? part->queue.due_offset : -1),
        .end_offset = part->end_offset,
        .lag = part->lag,
        .age_ms = part->queue.due_offset > 0 ? part->due_ms : part->lag_ms,
        .expires_in_ms = part->unread.known ? part->unread.expires_in_ms : -1,
    };

    if (part->standby) { /* a mirror may copy an offset before its records */
        sample.offset = MIN(sample.offset, sample.end_offset);
    }
    if (part->error == 0 && !g->missing) {
        inherit_stall(&g->inherited, p, gs->now_ms);
        p->sample = sample;
        p->measured_ms = gs->now_ms;
        v = lag_judge(&g->history, gs, &p->history, &sample);
        inherit_wait(&g->inherited, p, gs->now_ms);
    }
    p->unknown_end = g->missing && part->role == LAG_ROLE_RETRY && !part->queue.exists ? part->offset : 0;
    lag_add_loss(&g->history, &p->history, &sample, &v);
    v.lost_at_least = may_have_lost_more(part);
    v.incomplete = part->error != 0;
    if (part->dormant) {
        v.alarms = 0;
        v.notes = 0;
        v.loss_in_ms = -1;
    }
    if (v.status == LAG_KEEPING_UP && v.lost > 0 && part->offset < part->log_start) { /* deletion has removed its lag */
        v.status = g->history.running ? LAG_FALLING_BEHIND : LAG_STOPPED;
    }
    note_open_transaction(g, part, &v); /* last, because "waiting" must hide no worse status */
    return v;
}

/* A member that keeps up in its other partitions is stuck in @p. One that has a backlog there is only slow. */
static bool has_busy_member(const struct group_status *g, const struct partition_status *p, int64_t now_ms)
{
    for (uint32_t i = 0; i < g->n_partitions; i++) {
        if (g->partitions[i].history.busy_until_ms > now_ms && g->partitions[i].owner == p->owner) {
            return true;
        }
    }
    return false;
}

static void summarize(struct group_status *g)
{
    const struct coordinator_owner *owner = NULL;

    g->verdict = LAG_VERDICT_NONE;
    g->verdict.notes = (unsigned)g->awaited << LAG_ALARM_MISSING;
    g->stalled = 0;
    for (uint32_t i = 0; i < g->n_partitions; i++) {
        if (g->partitions[i].verdict.stalled_ms > g->verdict.stalled_ms) {
            g->stalled = i;
            owner = g->partitions[i].owner;
        }
        lag_verdict_add(&g->verdict, &g->partitions[i].verdict);
    }
    account_add_to(&g->account, &g->verdict);
    blob_release(g->stalled_member);
    blob_release(g->stalled_host);
    g->stalled_member = owner != NULL ? blob_acquire(owner->id) : NULL;
    g->stalled_host = owner != NULL ? blob_acquire(owner->host) : NULL;
}

static void note_causes(struct group_status *g, const struct service_lag_group *group)
{
    g->waits_for_transaction = false;
    g->unknown_retries = 0;
    for (uint32_t i = 0; i < group->n_parts; i++) {
        const struct service_lag_part *part = &group->parts[i];

        g->waits_for_transaction |= account_waits_for_transaction(part) && part->due_ms >= g->history.allowed_ms;
        g->unknown_retries += MAX(find(g, &part->topic, part->partition)->unknown_end - MAX(part->log_start, 0), 0);
    }
}

/* A caller that sees only some of the topics gets their sums, and leaves the group's account alone. */
static void evaluate_account(struct group_status *g, struct service_lag_group *group, const struct lag_group_sample *gs)
{
    bool sees_all = !group->topics_hidden && !group->queues_hidden;

    group->account = account_of(group, &g->history);
    group->has_account = true;
    if (group->account.complete) {
        account_follow_trends(&g->trends, &group->account, group, gs);
    } else if (g->has_account) {
        group->account.failing_ms = g->account.failing_ms;
        group->account.failing = g->account.failing;
    }
    /* The silent partition may belong to another group, so it must not stop the trends and their warning. */
    group->account.complete &= !group->queues_unreported;
    account_evaluate(&group->account, &g->history, gs);
    account_add_to(&group->account, &group->verdict);
    if (sees_all) {
        g->account = group->account;
        g->has_account = true;
        note_causes(g, group);
    }
}

/* The nodes read GROUP.failed, so it has a status although no member subscribes to it. The group's own status is left
 * to its account. */
static void show_failed_topic(const struct group_status *g, struct service_lag_group *group)
{
    const struct account_wait *unmoved = &group->account.unmoved;

    for (uint32_t i = 0; i < group->n_parts; i++) {
        struct service_lag_part *p = &group->parts[i];
        bool is_stuck = uuid_equal(&unmoved->topic, &p->topic) && unmoved->age_ms >= g->history.allowed_ms;

        if (p->role == LAG_ROLE_FAILED && p->error == 0 && p->verdict.status == LAG_UNKNOWN) {
            p->verdict.status = is_stuck ? LAG_STOPPED : LAG_KEEPING_UP;
        }
    }
}

void lag_status_evaluate(struct service_lag *l, struct service_lag_group *group, const struct coordinator_fetch *f)
{
    struct service *s = l->service;
    struct group_status *g = lag_status_of(s, group->group);
    const struct lag_group_sample gs = sample_group(s, f, group->objective_ms);
    int64_t waited_ms = 0;
    bool is_busy = false;

    if (g == NULL || !add_partitions(g, group)) {
        return; /* its status stays unknown */
    }
    for (struct partition_status *p = g->partitions; p != NULL && p < g->partitions + g->n_partitions; p++) {
        waited_ms = MAX(waited_ms, lag_waited_ms(&p->history, gs.now_ms));
        p->seen = false;
        p->owner = NULL;
    }
    g->missing = group->missing;
    g->dormant = f->activity.dormant && !lag_may_have_queues(s, g->name);
    g->share = f->share;
    lag_judge_group(&g->history, &gs, waited_ms);
    if (!l->rough || g->verdict.status == LAG_STALLED || waited_ms >= g->history.allowed_ms) {
        find_owners(s, g, &f->activity);
    }
    group->verdict.incomplete = group->topics_hidden;
    for (uint32_t i = 0; i < group->n_parts; i++) {
        struct service_lag_part *part = &group->parts[i];
        struct partition_status *p = find(g, &part->topic, part->partition);

        p->seen = true;
        p->retired_offset = group->missing && part->role == LAG_ROLE_RETRY ? part->offset : 0;
        p->verdict = judge(g, &gs, p, part);
        part->owner = p->owner;
        is_busy |= p->history.busy_until_ms > gs.now_ms;
    }
    for (uint32_t i = 0; i < group->n_parts; i++) {
        struct partition_status *p = find(g, &group->parts[i].topic, group->parts[i].partition);

        if (is_busy && p->verdict.status == LAG_STALLED && has_busy_member(g, p, gs.now_ms)) {
            lag_wait_for_turn(&gs, &p->history, &p->verdict);
        }
        group->parts[i].verdict = p->verdict;
        lag_verdict_add(&group->verdict, &p->verdict);
    }
    evaluate_account(g, group, &gs);
    show_failed_topic(g, group);
    if (l->ctx == &lag_monitor_context) { /* other callers may not see all partitions */
        judge_unseen(s, g, &gs);
    }
    g->evaluated_ms = gs.now_ms;
    g->awaited_since_ms = g->awaited ? g->awaited_since_ms : gs.now_ms;
    g->awaited = gs.objective_ms > 0 && !gs.has_members && f->n_parts == 0 && (g->awaited || group->account.complete) &&
                 cluster_config_named(service_metadata(s), CLUSTER_CONFIG_GROUP_LAG_OBJECTIVE, g->name) != NULL;
    g->objective_ms = gs.objective_ms;
    g->failed_max = gs.failed_max;
    g->round = s->consumer->round;
    summarize(g);
    group->verdict.alarms = service_group_alarms(s, g, &group->verdict);
    if (group->missing && group->acknowledged == 0) {
        group->error = ERR_GROUP_NOT_FOUND;
        group->has_account = !account_is_empty(&group->account);
    }
    if (group->missing && !g->awaited && account_is_empty(&g->account) && g->unknown_retries == 0) {
        forget(s, g);
    }
}
