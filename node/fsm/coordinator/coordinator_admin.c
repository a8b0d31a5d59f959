/* Administrators' requests (describe, list, delete), and freeing answers. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/coordinator/streams.h"
#include "node/fsm/coordinator/targets.h"

const char *coordinator_state_name(enum coordinator_state state)
{
    static const char *const names[] = {
        "Empty",     "PreparingRebalance", "CompletingRebalance", "Stable",
        "Assigning", "Reconciling",        "NotReady",            "Dead"};
    return names[state];
}

static int describe_managed(const struct live_member *m, struct coordinator_described *d)
{
    d->info.managed = m->info.managed;
#define X(name) blob_acquire(d->info.managed.name);
    MANAGED_BLOBS(X)
#undef X
    if (m->group->streams.topology != NULL) {
        return streams_describe_member(m, d);
    }
    d->metadata = blob_acquire(consumer_member_names(&m->info));
    return part_set_to_assignment(&m->topics, m->info.managed.assigned, &d->info.assignment);
}

static int describe_live(struct coordinator *c, const struct live_group *g, struct coordinator_describe *d)
{
    bool stable = g->state == COORDINATOR_STABLE;
    d->state = managed_state(g);
    d->managed = g->managed;
    d->generation = g->generation;
    d->protocol_type = blob_acquire(g->protocol_type);
    d->protocol = g->managed ? blob_text(managed_assignor(g)) : blob_acquire(stable ? g->protocol : c->none);
    d->leader = blob_acquire(g->leader);
    d->topology = streams_topology_acquire(g->streams.topology);
    d->members = calloc(g->n_members + 1, sizeof d->members[0]);
    if (d->members == NULL || d->protocol == NULL) {
        return ERR_NOMEM;
    }
    list_for_each (pos, &g->members) {
        const struct live_member *m = list_entry(pos, struct live_member, link);
        d->members[d->n_members++] = (struct coordinator_described){
            .info.id = blob_acquire(m->info.id),
            .info.instance = blob_acquire(m->info.instance),
            .info.client_id = blob_acquire(m->info.client_id),
            .info.client_host = blob_acquire(m->info.client_host),
            .info.session_timeout_ms = m->info.session_timeout_ms,
            .info.rebalance_timeout_ms = m->info.rebalance_timeout_ms,
            .info.assignment = stable ? blob_acquire(m->info.assignment) : NULL,
            .metadata = stable ? blob_acquire(consumer_member_metadata(&m->info, g->protocol->data)) : NULL,
            .classic = consumer_member_is_classic(&m->info),
        };
        if (g->managed && describe_managed(m, &d->members[d->n_members - 1]) != 0) {
            return ERR_NOMEM;
        }
    }
    return 0;
}

static const char *default_assignor(const struct saved_group *g)
{
    if (consumer_is_streams(g->managed, g->protocol_type)) {
        return TARGETS_STICKY;
    }
    return consumer_is_share(g->managed, g->protocol_type) ? TARGETS_SIMPLE : TARGETS_UNIFORM;
}

void coordinator_describe(struct coordinator *c, uint64_t now_ms, struct coordinator_describe *d)
{
    const struct saved_group *saved;
    struct live_group *g = NULL;
    int rv;
    d->state = COORDINATOR_DEAD;
    d->generation = -1;
    d->managed = false;
    d->protocol_type = NULL;
    d->protocol = NULL;
    d->leader = NULL;
    d->topology = NULL;
    d->members = NULL;
    d->n_members = 0;
    if (!coordinator_begin(c, now_ms, &d->request, COORDINATOR_DESCRIBE)) {
        return;
    }
    rv = coordinator_find(c, d->group, &g);
    saved = consumer_groups_find(c->fsm, d->group);
    if (rv == 0 && saved != NULL && saved->topology != NULL && d->with_topology) {
        rv = coordinator_get(c, d->group, 0, &g);
    }
    if (rv == 0 && g != NULL) {
        rv = describe_live(c, g, d);
    } else if (rv == 0 && saved == NULL) {
        rv = ERR_GROUP_NOT_FOUND;
    } else if (rv == 0) {
        d->state = COORDINATOR_EMPTY;
        d->generation = saved->generation;
        d->protocol_type = blob_acquire(saved->protocol_type);
        d->managed = saved->managed;
        d->protocol = saved->managed ? blob_text(default_assignor(saved)) : blob_acquire(c->none);
        d->leader = blob_acquire(c->none);
    }
    coordinator_answer(c, g, &d->request, rv);
    coordinator_end(c, g);
}

static void list_one(struct coordinator_list *l, struct blob *id, struct blob *type, bool managed,
                     enum coordinator_state state, bool dormant)
{
    if (l->states == 0 || (l->states & (1u << state)) != 0) {
        l->groups[l->n_groups++] = (struct coordinator_listed){
            .id = blob_acquire(id), .protocol_type = blob_acquire(type), .state = state, .managed = managed, .dormant = dormant};
    }
}

void coordinator_list(struct coordinator *c, uint64_t now_ms, struct coordinator_list *l)
{
    size_t n = consumer_groups_count(c->fsm) + HASH_COUNT(c->groups);
    l->groups = NULL;
    l->n_groups = 0;
    if (!coordinator_begin(c, now_ms, &l->request, COORDINATOR_LIST)) {
        return;
    }
    l->groups = calloc(n + 1, sizeof l->groups[0]);
    if (l->groups == NULL) {
        coordinator_answer(c, NULL, &l->request, ERR_NOMEM);
        coordinator_end(c, NULL);
        return;
    }
    if (l->surplus) {
        coordinator_answer(c, NULL, &l->request, coordinator_list_surplus(c, l));
        coordinator_end(c, NULL);
        return;
    }
    for (const struct live_group *g = c->groups; g != NULL; g = g->hh.next) {
        list_one(l, g->id, g->protocol_type, g->managed, managed_state(g), false);
    }
    list_for_each (pos, consumer_groups_groups(c->fsm)) {
        const struct saved_group *saved = list_entry(pos, struct saved_group, link);
        struct live_group *g;
        HASH_FIND(hh, c->groups, saved->id->data, saved->id->size, g);
        if (g == NULL) {
            list_one(l, saved->id, saved->protocol_type, saved->managed,
                     saved->n_members == 0 ? COORDINATOR_EMPTY : COORDINATOR_STABLE, group_is_dormant(c, saved));
        }
    }
    coordinator_answer(c, NULL, &l->request, 0);
    coordinator_end(c, NULL);
}

void coordinator_delete(struct coordinator *c, uint64_t now_ms, struct coordinator_delete *d)
{
    Cairn__Command__ConsumerGroupCommand command = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__INIT;
    Cairn__Command__ConsumerGroupDelete del = CAIRN__COMMAND__CONSUMER_GROUP_DELETE__INIT;
    struct live_group *g = NULL;
    int rv;
    if (!coordinator_begin(c, now_ms, &d->request, COORDINATOR_DELETE)) {
        return;
    }
    rv = coordinator_find(c, d->group, &g);
    if (rv == 0 && g == NULL && consumer_groups_find(c->fsm, d->group) == NULL) {
        rv = ERR_GROUP_NOT_FOUND;
    } else if (rv == 0 && g != NULL && g->state != COORDINATOR_EMPTY) {
        rv = ERR_NON_EMPTY_GROUP;
    } else if (rv == 0 && g != NULL && g->dirty) {
        rv = ERR_BUSY; /* it would be applied before the save that empties the group */
    } else if (rv == 0 && managed_is_share(c, g, d->group) && !d->cleared) {
        d->has_queues = true;
        rv = ERR_BUSY;
    }
    if (rv == 0) {
        del.group = (char *)(uintptr_t)d->group;
        command.kind_case = CAIRN__COMMAND__CONSUMER_GROUP_COMMAND__KIND_DELETE_GROUP;
        command.delete_group = &del;
        rv = coordinator_propose(c, &command, NULL, &d->request);
        rv = rv == ERR_NOT_LEADER || rv == ERR_LEADER_NOT_READY ? ERR_NOT_COORDINATOR : rv;
    }
    if (rv != 0) {
        coordinator_answer(c, g, &d->request, rv);
    }
    coordinator_end(c, g);
}

static void release_blob(struct blob **blob)
{
    blob_release(*blob);
    *blob = NULL;
}

static void release_join(struct coordinator_join *j)
{
    release_blob(&j->protocol_type_out);
    release_blob(&j->protocol);
    release_blob(&j->leader);
    release_blob(&j->member_out);
    for (uint32_t i = 0; i < j->n_members; i++) {
        blob_release(j->members[i].id);
        blob_release(j->members[i].instance);
        blob_release(j->members[i].metadata);
    }
    free(j->members);
    j->members = NULL;
    j->n_members = 0;
}

static void release_sync(struct coordinator_sync *s)
{
    release_blob(&s->protocol_type_out);
    release_blob(&s->protocol_out);
    release_blob(&s->assignment);
}

static void release_fetch(struct coordinator_fetch *f)
{
    for (uint32_t i = 0; i < f->n_parts; i++) {
        release_blob(&f->parts[i].metadata_out);
    }
    if (f->all) {
        free(f->parts);
        f->parts = NULL;
        f->n_parts = 0;
    }
    for (uint32_t i = 0; i < f->n_subscriptions; i++) {
        blob_release(f->subscriptions[i]);
    }
    coordinator_activity_release(&f->activity);
    free(f->subscriptions);
    f->subscriptions = NULL;
    f->n_subscriptions = 0;
}

/* Free the names that were copied for the call. */
static void release_forget(struct coordinator_forget *f)
{
    for (uint32_t i = 0; i < f->n_parts; i++) {
        release_blob(&f->parts[i].metadata_out);
    }
}

static void release_describe(struct coordinator_describe *d)
{
    release_blob(&d->protocol_type);
    release_blob(&d->protocol);
    release_blob(&d->leader);
    streams_topology_release(d->topology);
    d->topology = NULL;
    for (uint32_t i = 0; i < d->n_members; i++) {
        consumer_member_clear(&d->members[i].info);
        blob_release(d->members[i].metadata);
    }
    free(d->members);
    d->members = NULL;
    d->n_members = 0;
}

static void release_list(struct coordinator_list *l)
{
    for (uint32_t i = 0; i < l->n_groups; i++) {
        blob_release(l->groups[i].id);
        blob_release(l->groups[i].protocol_type);
    }
    free(l->groups);
    l->groups = NULL;
    l->n_groups = 0;
}

void coordinator_request_release(struct coordinator_request *request)
{
    managed_free_lookup(request);
    switch (request->verb) {
    case COORDINATOR_BEAT:
        release_blob(&container_of(request, struct coordinator_beat, request)->owned);
        release_blob(&container_of(request, struct coordinator_beat, request)->assignment);
        streams_beat_release(container_of(request, struct coordinator_beat, request)->streams);
        break;
    case COORDINATOR_JOIN:
        release_join(container_of(request, struct coordinator_join, request));
        break;
    case COORDINATOR_SYNC:
        release_sync(container_of(request, struct coordinator_sync, request));
        break;
    case COORDINATOR_FETCH:
        release_fetch(container_of(request, struct coordinator_fetch, request));
        break;
    case COORDINATOR_FORGET:
        release_forget(container_of(request, struct coordinator_forget, request));
        break;
    case COORDINATOR_DESCRIBE:
        release_describe(container_of(request, struct coordinator_describe, request));
        break;
    case COORDINATOR_LIST:
        release_list(container_of(request, struct coordinator_list, request));
        break;
    default:
        break;
    }
}
