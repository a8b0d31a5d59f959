/* The volatile part of a group: its members, the ids that were given out, and when which part is saved. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/coordinator/coordinator_hosts.h"
#include "node/fsm/coordinator/streams.h"
#include "node/fsm/coordinator/targets.h"
#include "proto/base/mutant.h"

int coordinator_reserve(struct coordinator *c, size_t n)
{
    int rv = deadlines_reserve(&c->deadlines, c->n_deadlines + n);
    if (rv == 0) {
        c->n_deadlines += n;
    }
    return rv;
}

void group_set_blob(struct blob **place, struct blob *value)
{
    struct blob *old = *place;
    *place = blob_acquire(value);
    blob_release(old);
}

static int new_group(struct coordinator *c, struct blob *id, struct live_group **out)
{
    struct live_group *g = calloc(1, sizeof *g);
    assert(c->leading);
    if (g == NULL) {
        return ERR_NOMEM;
    }
    if (coordinator_reserve(c, 2) != 0) {
        free(g);
        return ERR_NOMEM;
    }
    list_init(&g->members);
    list_init(&g->pending);
    list_init(&g->held);
    g->rebalance.kind = DEADLINE_REBALANCE;
    g->retry.kind = DEADLINE_RETRY;
    HASH_ADD_KEYPTR(hh, c->groups, id->data, id->size, g);
    if (g->hh.tbl == NULL) { /* uthash reports "out of memory" this way */
        c->n_deadlines -= 2;
        free(g);
        return ERR_NOMEM;
    }
    g->id = blob_acquire(id);
    g->protocol_type = blob_acquire(c->none);
    g->protocol = blob_acquire(c->none);
    g->leader = blob_acquire(c->none);
    g->revision = c->replaced.revision;
    *out = g;
    return 0;
}

static void free_member(struct coordinator *c, struct live_group *g, struct live_member *m)
{
    assert(m->group == g && m->join == NULL && m->sync == NULL); /* or a request is never answered */
    deadline_clear(&c->deadlines, &m->session);
    c->n_deadlines--;
    c->stats.members--;
    HASH_DELETE(hh, g->table, m);
    list_remove(&m->link);
    g->n_members--;
    assert(g->n_members == HASH_COUNT(g->table));
    g->bytes -= consumer_member_bytes(&m->info);
    consumer_member_clear(&m->info);
    blob_release(m->kept);
    blob_release(m->task_offsets);
    blob_release(m->task_ends);
    topic_table_clear(&m->topics);
    free(m);
}

void coordinator_free_group(struct coordinator *c, struct live_group *g)
{
    assert(list_empty(&g->held));
    list_for_each_safe (pos, &g->members) {
        free_member(c, g, list_entry(pos, struct live_member, link));
    }
    list_for_each_safe (pending, &g->pending) {
        group_remove_pending(c, list_entry(pending, struct pending_member, link));
    }
    assert(g->n_members == 0 && g->n_pending == 0 && g->n_joins == 0);
    deadline_clear(&c->deadlines, &g->rebalance);
    deadline_clear(&c->deadlines, &g->retry);
    c->n_deadlines -= 2;
    HASH_DELETE(hh, c->groups, g);
    blob_release(g->id);
    blob_release(g->protocol_type);
    blob_release(g->protocol);
    blob_release(g->leader);
    streams_group_close(g);
    group_free_offers(g);
    free(g);
}

void group_unpark(struct coordinator *c, struct live_group *held_by, struct live_member *m, int error)
{
    if (m->join != NULL) {
        coordinator_answer(c, held_by, &m->join->request, error);
        m->join = NULL;
        assert(m->group->n_joins > 0);
        m->group->n_joins--;
    }
    if (m->sync != NULL) {
        coordinator_answer(c, held_by, &m->sync->request, error);
        m->sync = NULL;
    }
}

void coordinator_drop_group(struct coordinator *c, struct live_group *g, int error)
{
    struct list *pos;
    list_for_each (t, &c->tickets) {
        struct ticket *ticket = list_entry(t, struct ticket, link);
        if (ticket->group == g) {
            ticket->token = 0; /* nobody waits for it any more */
        }
    }
    list_for_each_safe (t_pos, &c->tickets) {
        struct ticket *ticket = list_entry(t_pos, struct ticket, link);
        if (ticket->token == 0) {
            list_remove(t_pos);
            free(ticket);
        }
    }
    while ((pos = list_pop_front(&g->held)) != NULL) {
        struct coordinator_request *request = list_entry(pos, struct coordinator_request, link);
        coordinator_request_release(request);
        coordinator_answer(c, NULL, request, error);
    }
    list_for_each (m, &g->members) {
        group_unpark(c, NULL, list_entry(m, struct live_member, link), error);
    }
    coordinator_free_group(c, g);
}

/* Each member gets a new session, because there was no coordinator to receive its heartbeats. */
static int load_group(struct coordinator *c, const struct saved_group *saved, struct live_group **out)
{
    struct live_group *g;
    int32_t timeout_ms = 0;
    int rv = new_group(c, saved->id, &g);
    if (rv != 0) {
        return rv;
    }
    group_set_blob(&g->protocol_type, saved->protocol_type);
    group_set_blob(&g->protocol, saved->protocol);
    group_set_blob(&g->leader, saved->leader);
    g->generation = saved->generation;
    g->managed = saved->managed;
    g->sequence = saved->sequence;
    if (saved->n_members > 0 || saved->revision > g->revision) {
        g->revision = saved->revision;
    }
    g->assigned = saved->assigned && saved->n_members > 0;
    for (uint32_t i = 0; i < saved->n_members; i++) {
        struct consumer_member info;
        struct live_member *m;
        rv = consumer_member_copy(&info, &saved->members[i]);
        if (rv == 0) {
            rv = group_add_member(c, g, &info, &m);
        }
        if (rv != 0) {
            consumer_member_clear(&info);
            coordinator_free_group(c, g);
            return rv;
        }
        m->fresh = false;
        m->sync_awaited = !saved->assigned;
        group_touch(c, m);
        m->inherited = true;
        /* Only a member without a connection, or without topics, has no partitions in a share group. In a small
         * group it keeps them, so any member may be one. Assuming so has no effect until the group grows. */
        m->disconnected = consumer_is_share(saved->managed, saved->protocol_type) &&
                          (m->info.managed.target == NULL || saved->n_members <= TARGETS_SHARERS);
        timeout_ms = m->info.rebalance_timeout_ms > timeout_ms ? m->info.rebalance_timeout_ms : timeout_ms;
    }
    rv = streams_group_load(g, saved);
    if (rv != 0) {
        coordinator_free_group(c, g);
        return rv;
    }
    if (g->n_members > 0) {
        g->state = g->managed ? COORDINATOR_RECONCILING : g->assigned ? COORDINATOR_STABLE : COORDINATOR_COMPLETING;
    }
    if (g->n_members > 0 && !g->managed && group_find_member(g, g->leader->data) == NULL) {
        group_rebalance(c, g); /* it has just become classic again, or was saved during a rebalance */
    }
    if (g->state == COORDINATOR_COMPLETING) {
        deadline_set(&c->deadlines, &g->rebalance, c->now_ms + (uint64_t)timeout_ms);
    }
    *out = g;
    return 0;
}

bool coordinator_awaits_inherited(const struct coordinator *c)
{
    for (const struct live_group *g = c->groups; g != NULL; g = g->hh.next) {
        list_for_each (pos, &g->members) {
            if (g->n_joins > 0 && list_entry(pos, struct live_member, link)->inherited) {
                return !MUTANT(GIVE_BACK_RESTARTS_SESSION);
            }
        }
    }
    return false;
}

int coordinator_find(struct coordinator *c, const char *id, struct live_group **out)
{
    const struct saved_group *saved;
    HASH_FIND(hh, c->groups, id, strlen(id), *out);
    if (*out != NULL) {
        return 0;
    }
    saved = consumer_groups_find(c->fsm, id);
    return saved != NULL && saved->n_members > 0 ? load_group(c, saved, out) : 0;
}

static bool is_crowded(const struct coordinator *c)
{
    return HASH_COUNT(c->groups) >= CONSUMER_GROUPS_CROWDED || consumer_groups_count(c->fsm) >= CONSUMER_GROUPS_CROWDED;
}

uint64_t coordinator_new_groups(const struct coordinator *c, uint32_t counter, uint64_t now_ms)
{
    uint64_t until_ms = c->new_until_ms[counter];

    return is_crowded(c) && until_ms > now_ms ? (until_ms - now_ms) / CONSUMER_NEW_GROUP_EVERY_MS : 0;
}

int coordinator_check_new(struct coordinator *c, uint32_t host)
{
    uint64_t *until_ms = &c->new_until_ms[host % CONSUMER_HOSTS];

    if (host == 0 || !is_crowded(c)) {
        return 0;
    }
    if (*until_ms < c->now_ms) {
        *until_ms = c->now_ms;
    }
    if (coordinator_new_groups(c, host % CONSUMER_HOSTS, c->now_ms) >= CONSUMER_NEW_GROUPS_MAX) {
        return ERR_BUSY;
    }
    *until_ms += CONSUMER_NEW_GROUP_EVERY_MS;
    return 0;
}

int coordinator_get(struct coordinator *c, const char *id, uint32_t host, struct live_group **out)
{
    const struct saved_group *saved;
    struct blob *name;
    int rv = coordinator_find(c, id, out);
    if (rv != 0 || *out != NULL) {
        return rv;
    }
    saved = consumer_groups_find(c->fsm, id);
    if (saved != NULL) {
        return load_group(c, saved, out);
    }
    if (HASH_COUNT(c->groups) >= CONSUMER_GROUPS_MAX || consumer_groups_count(c->fsm) >= CONSUMER_GROUPS_MAX) {
        return ERR_BUSY;
    }
    rv = coordinator_check_new(c, host);
    if (rv != 0) {
        return rv;
    }
    name = blob_text(id);
    if (name == NULL) {
        return ERR_NOMEM;
    }
    rv = new_group(c, name, out);
    blob_release(name);
    return rv;
}

struct live_member *group_find_member(const struct live_group *g, const char *id)
{
    struct live_member *m;
    HASH_FIND(hh, g->table, id, strlen(id), m);
    return m;
}

struct live_member *group_find_instance(const struct live_group *g, const char *instance)
{
    list_for_each (pos, &g->members) {
        struct live_member *m = list_entry(pos, struct live_member, link);
        if (blob_is(m->info.instance, instance)) {
            return m;
        }
    }
    return NULL;
}

struct pending_member *group_find_pending(const struct live_group *g, const char *id)
{
    list_for_each (pos, &g->pending) {
        struct pending_member *p = list_entry(pos, struct pending_member, link);
        if (blob_is(p->id, id)) {
            return p;
        }
    }
    return NULL;
}

int group_check_member(const struct live_group *g, const char *id, const char *instance, struct live_member **out)
{
    struct live_member *m;
    if (instance == NULL) {
        m = group_find_member(g, id);
    } else {
        m = group_find_instance(g, instance);
        if (m != NULL && !blob_is(m->info.id, id)) {
            return ERR_FENCED_INSTANCE;
        }
    }
    if (m == NULL) {
        return ERR_UNKNOWN_MEMBER;
    }
    *out = m;
    return 0;
}

int group_add_member(struct coordinator *c, struct live_group *g, struct consumer_member *info,
                     struct live_member **out)
{
    struct live_member *m = calloc(1, sizeof *m);
    if (m == NULL) {
        return ERR_NOMEM;
    }
    if (coordinator_reserve(c, 1) != 0) {
        free(m);
        return ERR_NOMEM;
    }
    HASH_ADD_KEYPTR(hh, g->table, info->id->data, info->id->size, m);
    if (m->hh.tbl == NULL) {
        c->n_deadlines--;
        free(m);
        return ERR_NOMEM;
    }
    m->info = *info;
    memset(info, 0, sizeof *info);
    m->group = g;
    m->fresh = true;
    m->joined_revision = g->revision;
    m->session.kind = DEADLINE_SESSION;
    if (g->n_members == 0) {
        group_resume_added_partitions(c, g->id->data);
    }
    list_push_back(&g->members, &m->link);
    g->n_members++;
    assert(g->n_members == HASH_COUNT(g->table));
    g->bytes += consumer_member_bytes(&m->info);
    c->stats.members++;
    *out = m;
    return 0;
}

void group_update_member(struct live_member *m, struct consumer_member *info)
{
    struct consumer_member old = m->info;
    if (!m->group->managed) {
        topic_table_clear(&m->topics); /* from an upgrade that did not take place */
    }
    group_set_blob(&info->id, old.id); /* the table's key points into it */
    group_set_blob(&info->assignment, old.assignment);
    managed_member_inherit(&info->managed, &old.managed);
    m->info = *info;
    memset(info, 0, sizeof *info);
    m->group->bytes -= consumer_member_bytes(&old);
    m->group->bytes += consumer_member_bytes(&m->info);
    consumer_member_clear(&old);
}

void group_remove_member(struct coordinator *c, struct live_group *g, struct live_member *m, int error)
{
    group_unpark(c, g, m, error);
    if (g->managed) {
        managed_note_removal(m);
        streams_note_departure(m, c->now_ms);
    }
    free_member(c, g, m);
}

int group_add_pending(struct coordinator *c, struct live_group *g, struct blob *id, int32_t timeout_ms)
{
    struct pending_member *p = calloc(1, sizeof *p);
    if (p == NULL) {
        return ERR_NOMEM;
    }
    if (coordinator_reserve(c, 1) != 0) {
        free(p);
        return ERR_NOMEM;
    }
    p->id = blob_acquire(id);
    p->group = g;
    p->expiry.kind = DEADLINE_PENDING;
    list_push_back(&g->pending, &p->link);
    g->n_pending++;
    deadline_set(&c->deadlines, &p->expiry, c->now_ms + (uint64_t)timeout_ms);
    return 0;
}

void group_remove_pending(struct coordinator *c, struct pending_member *p)
{
    assert(p->group->n_pending > 0 && c->n_deadlines > 0);
    deadline_clear(&c->deadlines, &p->expiry);
    c->n_deadlines--;
    list_remove(&p->link);
    p->group->n_pending--;
    blob_release(p->id);
    free(p);
}

void group_touch(struct coordinator *c, struct live_member *m)
{
    uint64_t end_ms = c->now_ms + (uint64_t)m->info.session_timeout_ms;
    if (m->group->streams.topology != NULL && MUTANT(STREAMS_SESSION_ENDS_EARLY)) {
        end_ms -= (uint64_t)m->info.session_timeout_ms / 2;
    }
    m->inherited = false;
    group_age_offers(c, m);
    deadline_set(&c->deadlines, &m->session, m->due_ms != 0 && m->due_ms < end_ms ? m->due_ms : end_ms);
}
