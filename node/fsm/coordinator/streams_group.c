/* A streams group: its topology and topics, and how a member gets from the tasks that it has to those of its target. */
#include <stdlib.h>

#include "node/fsm/coordinator/streams.h"
#include "proto/base/mutant.h"

void streams_group_open(const struct coordinator *c, struct live_group *g, const struct streams_beat *s)
{
    if (g->streams.topology == NULL) {
        g->streams.topology = streams_topology_acquire(s->topology);
    }
    g->streams.delay_end_ms = c->now_ms + (uint64_t)s->initial_delay_ms;
    g->plan_ms = g->streams.delay_end_ms;
}

int streams_group_load(struct live_group *g, const struct saved_group *saved)
{
    const char *text;

    if (saved->topology == NULL) {
        return 0;
    }
    for (struct live_member *m = g->table; m != NULL && MUTANT(STREAMS_STANDBYS_FORGOTTEN); m = m->hh.next) {
        group_set_blob(&m->info.managed.standby_assigned, NULL);
        group_set_blob(&m->info.managed.standby_revoking, NULL);
    }
    g->streams.shutdown_by = blob_acquire(saved->shutdown_by);
    return streams_topology_decode(saved->topology, &g->streams.topology, &text);
}

void streams_group_close(struct live_group *g)
{
    streams_topology_release(g->streams.topology);
    blob_release(g->streams.shutdown_by);
    blob_release(g->streams.layout);
    topic_table_clear(&g->streams.topics);
    streams_forget_departures(&g->streams, UINT64_MAX);
    g->streams = (struct live_streams){0};
}

uint64_t coordinator_topology_bytes(const struct coordinator *c)
{
    uint64_t bytes = 0;

    list_for_each (pos, consumer_groups_groups(c->fsm)) {
        const struct blob *saved = list_entry(pos, struct saved_group, link)->topology;
        bytes += saved == NULL ? 0 : saved->size;
    }
    for (const struct live_group *g = c->groups; g != NULL; g = g->hh.next) {
        const struct streams_topology *t = g->streams.topology;
        bytes += t == NULL ? 0 : t->encoded->size + t->names->size + t->inputs->size + t->arena.size;
    }
    return bytes;
}

static uint32_t partitions_in_table(const void *table, const char *name)
{
    const struct topic_row *row = topic_table_named(table, name, strlen(name));
    return row == NULL ? 0 : row->n_partitions;
}

int streams_set_topics(struct live_group *g, const struct topic_table *topics)
{
    struct live_streams *s = &g->streams;

    if (s->layout == NULL || (s->topics.rows != topics->rows && !blob_equal(s->topics.rows, topics->rows))) {
        struct blob *layout = streams_layout_new(s->topology, partitions_in_table, topics);
        if (layout == NULL) {
            return ERR_NOMEM;
        }
        g->replan = true;
        g->unsaved |= s->layout != NULL; /* the partitions of the endpoints may change although the tasks do not */
        blob_release(s->layout);
        s->layout = layout;
    }
    topic_table_set(&s->topics, topics);
    return 0;
}

struct part streams_task_of(const struct live_group *g, const struct part *partition)
{
    const struct live_streams *s = &g->streams;
    const struct topic_row *row = topic_table_find(&s->topics, &partition->topic);
    uint32_t topic = STREAMS_NONE;

    if (row != NULL) {
        struct kafka_string name = {s->topics.names->data + row->name_at, (int32_t)row->name_size};
        topic = streams_find_topic(s->topology, name);
    }
    if (topic == STREAMS_NONE || s->topology->topics[topic].reader == STREAMS_NONE) {
        return streams_task(s->topology->n_subtopologies, 0);
    }
    return streams_task(s->topology->topics[topic].reader, part_number(partition));
}

int streams_describe_member(const struct live_member *m, struct coordinator_described *d)
{
    const struct live_streams *s = &m->group->streams;
    struct blob *partitions = NULL;
    int rv = streams_partitions(s->topology, &s->topics, m->info.managed.assigned, &partitions);

    d->metadata = blob_acquire(s->topology->inputs);
    rv = rv == 0 ? part_set_to_assignment(&s->topics, partitions, &d->info.assignment) : rv;
    blob_release(partitions);
    return rv;
}

/* ---- one member -------------------------------------------------------------------------------------------------- */

static bool has(const struct blob *set, const struct part *task)
{
    return part_set_find(set, task) != NULL;
}

/* The tasks of both sets that pass @test. The caller releases *out. */
static int select_tasks(const struct live_member *m, const struct blob *first, const struct blob *second,
                        bool (*test)(const struct live_member *m, const struct part *task), struct blob **out)
{
    uint32_t n_first = part_set_count(first);
    uint32_t total = n_first + part_set_count(second);
    struct part *tasks = calloc((size_t)total + 1, sizeof *tasks);
    size_t n = 0;
    int rv;

    if (tasks == NULL) {
        return ERR_NOMEM;
    }
    for (uint32_t i = 0; i < total; i++) {
        tasks[n] = i < n_first ? *part_set_at(first, i) : *part_set_at(second, i - n_first);
        n += test(m, &tasks[n]);
    }
    rv = part_set_new(tasks, n, out);
    free(tasks);
    return rv;
}

/* The members of a process share its state directory, where a task has one place, whatever its role is. */
static bool is_free_in_process(const struct live_member *member, const struct part *task)
{
    for (const struct live_member *other = member->group->table; other != NULL; other = other->hh.next) {
        const struct managed_member *m = &other->info.managed;
        if (other != member && m->epoch != CONSUMER_EPOCH_AWAY &&
            blob_equal(m->process, member->info.managed.process) &&
            (has(m->assigned, task) || has(m->revoking, task) || has(m->standby_assigned, task) ||
             has(m->standby_revoking, task)) &&
            !MUTANT(STREAMS_PROCESS_IGNORED)) {
            return false;
        }
    }
    return true;
}

/* A task that only changes its role stays open, so its stores need no restoration: a standby remains one until it can
 * become active, and an active task becomes a standby at once. */
static bool stays_standby(const struct live_member *member, const struct part *task)
{
    return has(member->info.managed.standby_target, task) || has(member->info.managed.target, task);
}

static bool claims_any(const struct managed_member *m, const struct blob *revoked, const struct claim *claim)
{
    for (uint32_t i = 0; i < part_set_count(revoked); i++) {
        const struct part *task = part_set_at(revoked, i);
        if (!claim->given || has(claim->set, task) || (has(claim->standbys, task) && !has(m->standby_assigned, task))) {
            return true;
        }
    }
    return false;
}

static bool still_holds(const struct managed_member *m, const struct claim *claim)
{
    return claims_any(m, m->revoking, claim) ||
           (claims_any(m, m->standby_revoking, claim) && !MUTANT(STREAMS_STANDBY_NOT_AWAITED));
}

static int begin_revoking(struct live_member *member)
{
    struct managed_member *m = &member->info.managed;
    struct managed_member next = {0};
    int rv = part_set_minus(m->assigned, m->target, &next.revoking);

    rv = rv == 0 ? part_set_minus(m->assigned, next.revoking, &next.assigned) : rv;
    rv = rv == 0 ? select_tasks(member, m->standby_assigned, next.revoking, stays_standby, &next.standby_assigned) : rv;
    rv = rv == 0 ? part_set_minus(m->standby_assigned, next.standby_assigned, &next.standby_revoking) : rv;
    if (rv == 0) {
        managed_replace(member, &m->assigned, next.assigned);
        managed_replace(member, &m->revoking, next.revoking);
        managed_replace(member, &m->standby_assigned, next.standby_assigned);
        managed_replace(member, &m->standby_revoking, next.standby_revoking);
        member->due_ms = 0;
    }
    managed_member_clear(&next);
    return rv;
}

static int grant(struct live_member *member, const struct claim *claim)
{
    struct managed_member *m = &member->info.managed;
    struct blob *released = NULL;
    struct blob *active = NULL;
    struct blob *candidates = NULL;
    struct blob *standby = NULL;
    int rv = managed_available(member, &released);

    if (rv == 0 && !blob_equal(released, m->target) && MUTANT(STREAMS_TASK_NOT_AWAITED)) {
        group_set_blob(&released, m->target);
    }
    rv = rv == 0 ? select_tasks(member, released, NULL, is_free_in_process, &active) : rv;
    rv = rv == 0 ? select_tasks(member, m->standby_target, m->standby_assigned, is_free_in_process, &candidates) : rv;
    rv = rv == 0 ? part_set_minus(candidates, active, &standby) : rv;
    if (rv == 0) {
        managed_advance(member, claim, active);
        managed_replace(member, &m->standby_assigned, standby);
        managed_replace(member, &m->standby_revoking, NULL);
    }
    blob_release(released);
    blob_release(active);
    blob_release(candidates);
    blob_release(standby);
    return rv;
}

int streams_reconcile(struct live_member *member, const struct claim *claim)
{
    const struct managed_member *m = &member->info.managed;
    int rv = 0;

    if (m->epoch == member->group->generation && managed_has_target(m)) {
        return 0;
    }
    if (m->epoch != member->group->generation && !still_holds(m, claim)) {
        rv = begin_revoking(member);
    }
    return rv != 0 || still_holds(m, claim) ? rv : grant(member, claim);
}
