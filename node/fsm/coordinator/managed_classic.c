/* Members of the classic protocol in a managed group, and how a group changes its type while it works.
 *
 * Such a member is never the leader, and its epoch is its generation. It says what it owns only when it joins. So its
 * heartbeats tell it to join whenever it has a step to make. */
#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "node/fsm/coordinator/managed.h"
#include "proto/kafka/kafka_consumer.h"

/* As in Kafka, the assignment has the version of the member's subscription. All versions have the same fields. */
static int write_assignment(const struct live_member *m, struct blob **out)
{
    const struct blob *subscription = consumer_member_names(&m->info);
    struct cursor c;
    int rv = part_set_to_assignment(&m->topics, m->info.managed.assigned, out);

    cursor_init(&c, subscription->data, subscription->size);
    int16_t version = cursor_i16_be(&c);
    if (rv == 0 && version > 0) {
        (*out)->data[1] = (char)MIN(version, kafka_message_consumer_assignment.version_max);
    }
    return rv;
}

/* A cooperative member may still hold partitions that it joined with and that are not in its assignment. */
static int adopt(struct live_member *member)
{
    struct managed_member *m = &member->info.managed;
    struct blob *owned = NULL;
    int rv = part_set_of_assignment(&member->topics, member->info.assignment, &m->assigned);

    rv = rv == 0 ? part_set_of_owned(&member->topics, consumer_member_names(&member->info), &owned) : rv;
    rv = rv == 0 ? part_set_minus(owned, m->assigned, &m->revoking) : rv;
    m->target = blob_acquire(m->assigned);
    m->epoch = member->group->generation;
    blob_release(owned);
    return rv;
}

static void forget_progress(struct live_group *g)
{
    list_for_each (pos, &g->members) {
        struct live_member *m = list_entry(pos, struct live_member, link);
        managed_member_clear(&m->info.managed);
        topic_table_clear(&m->topics);
        m->due_ms = 0;
    }
}

static int adopt_all(struct live_group *g)
{
    uint32_t held = 0;
    /* Kafka Streams puts its tasks into the assignments; the coordinator could not do that. */
    if (g->n_members > 0 && (!blob_is(g->protocol_type, "consumer") || blob_is(g->protocol, "stream"))) {
        return ERR_GROUP_NOT_FOUND;
    }
    list_for_each (pos, &g->members) {
        struct live_member *m = list_entry(pos, struct live_member, link);
        int rv = adopt(m);
        held += part_set_count(m->info.managed.assigned) + part_set_count(m->info.managed.revoking);
        if (rv != 0 || held > CONSUMER_PARTITIONS_MAX) {
            return rv == ERR_NOMEM ? rv : ERR_GROUP_NOT_FOUND;
        }
    }
    return 0;
}

int managed_upgrade(struct coordinator *c, struct live_group *g, const char *protocol_type)
{
    struct blob *type = blob_text(protocol_type);
    int rv = type == NULL ? ERR_NOMEM : adopt_all(g);

    if (rv != 0) {
        blob_release(type);
        forget_progress(g);
        return rv;
    }
    list_for_each_safe (pos, &g->members) {
        struct live_member *m = list_entry(pos, struct live_member, link);
        if (m->fresh) { /* it has nothing yet, and joins again */
            group_remove_member(c, g, m, ERR_UNKNOWN_MEMBER);
            continue;
        }
        if (m->join != NULL || m->sync != NULL) {
            group_unpark(c, g, m, ERR_REBALANCE);
            group_touch(c, m);
        }
        group_set_blob(&m->info.assignment, NULL);
    }
    assert(g->n_joins == 0);
    deadline_clear(&c->deadlines, &g->rebalance);
    group_set_blob(&g->protocol_type, type);
    blob_release(type);
    group_set_blob(&g->protocol, c->none);
    group_set_blob(&g->leader, c->none);
    g->state = g->n_members == 0 ? COORDINATOR_EMPTY : COORDINATOR_RECONCILING;
    g->managed = g->assigned = g->replan = g->members_changed = g->unsaved = g->save_whole = true;
    g->plan_ms = 0;
    return 0;
}

bool managed_try_downgrade(struct coordinator *c, struct live_group *g)
{
    bool written = true;
    if ((c->migration & COORDINATOR_NO_DOWNGRADE) != 0) {
        return false;
    }
    /* A classic group has one generation. So wait until all have the group's epoch: then no commit is refused. */
    list_for_each (pos, &g->members) {
        const struct live_member *m = list_entry(pos, struct live_member, link);
        if (!consumer_member_is_classic(&m->info) || m->info.managed.epoch != g->generation ||
            m->topics.names == NULL) {
            return false;
        }
    }
    list_for_each (pos, &g->members) {
        struct live_member *m = list_entry(pos, struct live_member, link);
        group_set_blob(&m->info.assignment, NULL);
        written = written && write_assignment(m, &m->info.assignment) == 0;
    }
    if (!written) {
        return false; /* the next heartbeat tries again */
    }
    forget_progress(g);
    g->managed = false;
    g->state = COORDINATOR_STABLE;
    g->assigned = g->unsaved = g->save_whole = true;
    managed_save(c, g);
    group_rebalance(c, g); /* it needs a leader */
    return true;
}

/* ---- requests ---------------------------------------------------------------------------------------------------- */

int managed_prepare_join(struct live_group *g, struct coordinator_join *j)
{
    struct blob *names;
    int rv;
    if (strcmp(j->protocol_type, "consumer") != 0 || strcmp(j->protocols[0].name, "stream") == 0 ||
        g->streams.topology != NULL) {
        return ERR_INCONSISTENT_PROTOCOL;
    }
    if (j->member[0] == '\0' && j->instance == NULL && j->id_required) {
        return 0; /* it only gets a member id, so its subscription does not matter yet */
    }
    names = blob_new(j->protocols[0].metadata, j->protocols[0].size);
    if (names == NULL) {
        return ERR_NOMEM;
    }
    rv = managed_find_topics(g, group_find_member(g, j->member), &j->request, names, NULL, &j->topics);
    rv = rv == 0 ? part_set_of_owned(&j->topics, names, &j->owned) : rv;
    blob_release(names);
    return rv == ERR_MALFORMED ? ERR_INCONSISTENT_PROTOCOL : rv;
}

void managed_join(struct coordinator *c, struct live_member *m, struct coordinator_join *j)
{
    struct claim claim = {.given = true, .by_name = true, .set = j->owned};
    struct live_group *g = m->group;
    int rv;

    assert(g->managed && m->join == NULL);
    m->fresh = false;
    m->sync_awaited = true;
    managed_mark(m);
    managed_set_topics(m, &j->topics);
    rv = managed_plan(c, g);
    rv = rv == 0 ? managed_reconcile(m, &claim) : rv;
    managed_touch(c, m, m->info.managed.revoking != NULL);
    managed_save(c, g);
    j->generation = m->info.managed.epoch;
    j->protocol_type_out = blob_acquire(g->protocol_type);
    j->protocol = blob_acquire(m->info.protocols[0].name);
    j->leader = blob_acquire(c->none);
    j->member_out = blob_acquire(m->info.id);
    coordinator_answer(c, g, &j->request, rv);
}

static int check_request(struct live_member *m, struct coordinator_request *request, int32_t generation)
{
    struct topic_table topics = {0};
    int rv;
    if (!consumer_member_is_classic(&m->info)) {
        return ERR_UNKNOWN_MEMBER;
    }
    rv = consumer_member_check_epoch(&m->info, generation);
    rv = rv == 0 ? managed_find_topics(m->group, m, request, consumer_member_names(&m->info), NULL, &topics) : rv;
    if (rv == 0) {
        managed_set_topics(m, &topics);
    }
    topic_table_clear(&topics);
    return rv;
}

int managed_sync(struct coordinator *c, struct live_member *m, struct coordinator_sync *s)
{
    int rv = check_request(m, &s->request, s->generation);
    if (rv == 0 && s->protocol != NULL && !blob_is(m->info.protocols[0].name, s->protocol)) {
        rv = ERR_REBALANCE; /* it joined while the group was classic */
    }
    rv = rv == 0 ? write_assignment(m, &s->assignment) : rv;
    if (rv != 0) {
        return rv;
    }
    s->managed = true;
    m->sync_awaited = false;
    m->connection = s->request.connection;
    group_touch(c, m);
    s->protocol_type_out = blob_acquire(m->group->protocol_type);
    s->protocol_out = blob_acquire(m->info.protocols[0].name);
    return 0;
}

int managed_heartbeat(struct coordinator *c, struct live_member *m, struct coordinator_heartbeat *h)
{
    struct live_group *g = m->group;
    struct blob *available = NULL;
    int rv = check_request(m, &h->request, h->generation);

    if (rv == 0 && managed_try_downgrade(c, g)) {
        group_touch(c, m);
        return ERR_REBALANCE;
    }
    rv = rv == 0 ? managed_plan(c, g) : rv;
    rv = rv == 0 ? managed_available(m, &available) : rv;
    if (rv == 0) {
        bool behind = m->info.managed.epoch != g->generation || m->sync_awaited ||
                      !blob_equal(available, m->info.managed.assigned);
        managed_touch(c, m, behind);
        rv = behind ? ERR_REBALANCE : 0;
    }
    blob_release(available);
    managed_save(c, g);
    return rv;
}
