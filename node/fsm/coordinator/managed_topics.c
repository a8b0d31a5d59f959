/* Which topics the members of a managed group read. Only the coordinator's caller knows the topics, so a request
 * returns to it with a question (struct coordinator_lookup) whenever a subscription is new or the metadata has changed.
 */
#include <stdlib.h>

#include "node/fsm/coordinator/managed.h"

static bool subscribes_so(const struct live_member *m, const struct blob *names, const struct blob *regex)
{
    const struct blob *own = consumer_member_names(&m->info);
    return blob_equal(m->info.managed.regex, regex) && (own == names || consumer_same_topics(own, names));
}

static const struct coordinator_subscription *find_item(const struct coordinator_lookup *l, const struct live_member *m)
{
    for (uint32_t i = 0; i < l->n; i++) {
        if (subscribes_so(m, l->items[i].names, l->items[i].regex)) {
            return &l->items[i];
        }
    }
    return NULL;
}

void managed_set_topics(struct live_member *m, const struct topic_table *topics)
{
    m->group->replan |= m->topics.rows != topics->rows && !blob_equal(m->topics.rows, topics->rows);
    topic_table_set(&m->topics, topics);
}

void managed_free_lookup(struct coordinator_request *request)
{
    struct coordinator_lookup *l = request->lookup;
    for (uint32_t i = 0; l != NULL && i < l->n; i++) {
        blob_release(l->items[i].names);
        blob_release(l->items[i].regex);
        topic_table_clear(&l->items[i].topics);
    }
    free(l);
    request->lookup = NULL;
}

static void take_answer(struct live_group *g, const struct coordinator_lookup *l)
{
    list_for_each (pos, &g->members) {
        struct live_member *m = list_entry(pos, struct live_member, link);
        const struct coordinator_subscription *item = find_item(l, m);
        if (item == NULL || (m->topics.names != NULL && m->topics.revision >= item->topics.revision)) {
            continue;
        }
        managed_set_topics(m, &item->topics);
        if (item != l->items && item->regex != NULL) {
            m->topics.revision = 0; /* it was matched with another client's rights: the member asks again */
        }
    }
}

static void add_item(struct coordinator_lookup *l, struct blob *names, struct blob *regex)
{
    l->items[l->n++] = (struct coordinator_subscription){.names = blob_acquire(names), .regex = blob_acquire(regex)};
}

/* A member of an earlier coordinator had its subscription when the group was saved. */
static void note_holder(struct coordinator_lookup *l, const struct live_member *m)
{
    const struct coordinator_subscription *found = find_item(l, m);
    uint64_t since = m->topics.names != NULL ? m->topics.revision : m->group->revision;

    if (found != NULL && (found->held_since == 0 || since < found->held_since)) {
        l->items[found - l->items].held_since = since;
    }
}

/* Ask for the other members too, so that a new topic is shared out in one step. */
static int ask(const struct live_group *g, struct coordinator_request *request, struct blob *names, struct blob *regex)
{
    struct coordinator_lookup *l = calloc(1, sizeof *l + ((g == NULL ? 0 : g->n_members) + 1) * sizeof l->items[0]);
    if (l == NULL) {
        return ERR_NOMEM;
    }
    add_item(l, names, regex);
    for (const struct live_member *m = g == NULL ? NULL : g->table; m != NULL; m = m->hh.next) {
        bool old = m->topics.revision < request->revision && m->info.managed.regex == NULL;
        if ((old || m->topics.names == NULL) && find_item(l, m) == NULL) {
            add_item(l, consumer_member_names(&m->info), m->info.managed.regex);
        }
        if (consumer_is_share(g->managed, g->protocol_type)) {
            note_holder(l, m);
        }
    }
    request->lookup = l;
    return ERR_LEADER_NOT_READY;
}

static void try_member(const struct live_member *m, uint64_t revision, const struct blob *names,
                       const struct blob *regex, struct topic_table *out)
{
    if (out->names == NULL && m != NULL && m->topics.revision >= revision && subscribes_so(m, names, regex)) {
        topic_table_set(out, &m->topics);
    }
}

int managed_find_topics(struct live_group *g, const struct live_member *m, struct coordinator_request *request,
                        struct blob *names, struct blob *regex, struct topic_table *out)
{
    const struct coordinator_lookup *l = request->lookup;
    bool complete = true;
    uint64_t others = 0;

    if (g != NULL && (l != NULL ? l->items[0].topics.revision : request->revision) < g->revision &&
        (m == NULL || m->topics.names == NULL)) {
        /* The targets were made from newer metadata. With this one, members would lose topics that do exist. */
        managed_free_lookup(request);
        return ERR_LEADER_NOT_READY;
    }
    if (l != NULL && g != NULL) {
        take_answer(g, l);
    }
    try_member(m, l != NULL ? l->items[0].topics.revision : request->revision, names, regex, out);
    for (const struct live_member *other = g == NULL ? NULL : g->table; other != NULL; other = other->hh.next) {
        try_member(other, request->revision, names, regex, out);
        complete = complete && other->topics.names != NULL;
        others += other == m ? 0 : topic_table_count(&other->topics);
    }
    if (out->names == NULL && l != NULL && blob_equal(l->items[0].names, names) &&
        blob_equal(l->items[0].regex, regex)) {
        topic_table_set(out, &l->items[0].topics);
    }
    managed_free_lookup(request);
    if (out->names == NULL || !complete) {
        return ask(g, request, names, regex);
    }
    if (others + topic_table_count(out) > CONSUMER_SUBSCRIBED_MAX && (m == NULL || !subscribes_so(m, names, regex))) {
        return ERR_GROUP_FULL;
    }
    return 0;
}

int managed_find_shared_topics(const struct live_group *g, struct coordinator_request *request, struct blob *names,
                               struct topic_table *out)
{
    const struct coordinator_lookup *l = request->lookup;
    const struct topic_table *found = l != NULL && blob_equal(l->items[0].names, names) ? &l->items[0].topics : NULL;
    const struct topic_table *known = g != NULL && g->streams.layout != NULL ? &g->streams.topics : NULL;
    uint64_t revision = found != NULL ? found->revision : request->revision;
    bool too_old = known == NULL && g != NULL && revision < g->revision; /* see managed_find_topics() */

    if (known != NULL && known->revision >= revision) {
        topic_table_set(out, known);
    } else if (found != NULL && !too_old) {
        topic_table_set(out, found);
    }
    managed_free_lookup(request);
    if (too_old) {
        return ERR_LEADER_NOT_READY;
    }
    return out->names != NULL ? 0 : ask(NULL, request, names, NULL);
}
