/* JoinGroup. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/fsm/coordinator/streams.h"

static bool too_long(const char *text)
{
    return text != NULL && strlen(text) > CONSUMER_NAME_MAX;
}

static int check_join(const struct coordinator *c, const struct coordinator_join *j)
{
    if (j->group[0] == '\0' || too_long(j->group)) {
        return ERR_INVALID_GROUP;
    }
    if (j->session_timeout_ms < c->config.session_timeout_min_ms ||
        j->session_timeout_ms > c->config.session_timeout_max_ms) {
        return ERR_INVALID_SESSION_TIMEOUT;
    }
    if (strlen(j->member) > CONSUMER_MEMBER_ID_MAX || too_long(j->instance) ||
        (j->instance != NULL && j->instance[0] == '\0')) {
        return ERR_INVALID;
    }
    if (j->protocol_type[0] == '\0' || too_long(j->protocol_type) || j->n_protocols == 0 ||
        j->n_protocols > CONSUMER_PROTOCOLS_MAX) {
        return ERR_INCONSISTENT_PROTOCOL;
    }
    for (uint32_t i = 0; i < j->n_protocols; i++) {
        if (too_long(j->protocols[i].name)) {
            return ERR_INCONSISTENT_PROTOCOL;
        }
        if (j->protocols[i].size > CONSUMER_SUBSCRIPTIONS_MAX) {
            return ERR_TOO_BIG;
        }
    }
    return 0;
}

/* Whether every member except @except supports one of @j's protocols. @except is the member that is joining again. */
static bool supported(const struct live_group *g, const struct coordinator_join *j, const struct live_member *except)
{
    uint32_t others = g->n_members - (except != NULL);
    if (g->n_members > 0 && !blob_is(g->protocol_type, j->protocol_type)) {
        return false;
    }
    if (others == 0) {
        return true;
    }
    for (uint32_t i = 0; i < j->n_protocols; i++) {
        uint32_t n = 0;
        list_for_each (pos, &g->members) {
            const struct live_member *m = list_entry(pos, struct live_member, link);
            n += m != except && (!consumer_member_is_classic(&m->info) ||
                                 consumer_member_metadata(&m->info, j->protocols[i].name) != NULL);
        }
        if (n == others) {
            return true;
        }
    }
    return false;
}

/* "<client or instance id>-<uuid>", so that people recognise it in their logs. */
static struct blob *make_id(const struct coordinator_join *j)
{
    char text[CONSUMER_MEMBER_ID_MAX + 1];
    char uuid[UUID_TEXT_SIZE];
    snprintf(text, sizeof text, "%.*s-%s", CONSUMER_SHORT_NAME_MAX,
             j->instance != NULL ? j->instance : j->client_id,
             uuid_format(&j->uuid, uuid));
    return blob_text(text);
}

static struct blob *cut_text(const char *text)
{
    size_t size = strlen(text);
    return blob_new(text, size < CONSUMER_NAME_MAX ? size : CONSUMER_NAME_MAX);
}

static int describe_member(const struct coordinator_join *j, struct blob *id, struct consumer_member *info)
{
    memset(info, 0, sizeof *info);
    info->id = blob_acquire(id);
    info->client_id = cut_text(j->client_id);
    info->client_host = cut_text(j->client_host);
    info->instance = j->instance != NULL ? blob_text(j->instance) : NULL;
    info->session_timeout_ms = j->session_timeout_ms;
    info->rebalance_timeout_ms = j->rebalance_timeout_ms < 0 ? j->session_timeout_ms : j->rebalance_timeout_ms;
    if (info->rebalance_timeout_ms > CONSUMER_REBALANCE_TIMEOUT_MAX_MS) {
        info->rebalance_timeout_ms = CONSUMER_REBALANCE_TIMEOUT_MAX_MS;
    }
    info->protocols = calloc(j->n_protocols, sizeof info->protocols[0]);
    if (info->client_id == NULL || info->client_host == NULL || info->protocols == NULL ||
        (info->instance == NULL && j->instance != NULL)) {
        consumer_member_clear(info);
        return ERR_NOMEM;
    }
    info->n_protocols = j->n_protocols;
    for (uint32_t i = 0; i < j->n_protocols; i++) {
        info->protocols[i].name = blob_text(j->protocols[i].name);
        info->protocols[i].metadata = blob_new(j->protocols[i].metadata, j->protocols[i].size);
        if (info->protocols[i].name == NULL || info->protocols[i].metadata == NULL) {
            consumer_member_clear(info);
            return ERR_NOMEM;
        }
    }
    return 0;
}

static int answer_members(struct live_group *g, struct coordinator_join *join)
{
    join->members = calloc(g->n_members, sizeof join->members[0]);
    if (join->members == NULL) {
        return ERR_NOMEM;
    }
    list_for_each (pos, &g->members) {
        const struct live_member *m = list_entry(pos, struct live_member, link);
        join->members[join->n_members++] = (struct coordinator_join_member){
            .id = blob_acquire(m->info.id),
            .instance = blob_acquire(m->info.instance),
            .metadata = blob_acquire(consumer_member_metadata(&m->info, g->protocol->data)),
        };
    }
    return 0;
}

void group_answer_join(struct coordinator *c, struct live_group *g, struct live_member *m,
                       struct coordinator_join *join)
{
    int rv = 0;
    assert(g->state == COORDINATOR_COMPLETING || g->state == COORDINATOR_STABLE);
    join->generation = g->generation;
    join->protocol_type_out = blob_acquire(g->protocol_type);
    join->protocol = blob_acquire(g->protocol);
    join->leader = blob_acquire(g->leader);
    join->member_out = blob_acquire(m->info.id);
    if (blob_equal(g->leader, m->info.id)) {
        rv = answer_members(g, join);
    }
    coordinator_answer(c, g, &join->request, rv);
}

static void park(struct coordinator *c, struct live_group *g, struct live_member *m, struct coordinator_join *join)
{
    if (g->managed) { /* nobody waits for the others */
        managed_join(c, m, join);
        return;
    }
    if (m->join != NULL) {
        coordinator_answer(c, g, &m->join->request, ERR_REBALANCE);
        g->n_joins--;
    }
    m->join = join;
    g->n_joins++;
    assert(m->group == g && g->n_joins <= g->n_members);
    if (m->fresh) {
        deadline_set(&c->deadlines, &m->session, c->now_ms + CONSUMER_NEW_MEMBER_JOIN_MS);
    } else {
        group_touch(c, m);
    }
    group_rebalance(c, g);
}

static int admit(struct coordinator *c, struct live_group *g, struct coordinator_join *j, struct blob *id)
{
    struct consumer_member info;
    struct blob *type = NULL;
    struct live_member *m;
    int rv;
    if (g->n_members >= c->config.members_max) {
        return ERR_GROUP_FULL;
    }
    rv = describe_member(j, id, &info);
    if (rv != 0) {
        return rv;
    }
    if (g->bytes + consumer_member_bytes(&info) > CONSUMER_SUBSCRIPTIONS_MAX) {
        consumer_member_clear(&info);
        return ERR_GROUP_FULL;
    }
    if (!blob_is(g->protocol_type, j->protocol_type)) {
        type = blob_text(j->protocol_type);
    }
    if ((type == NULL && !blob_is(g->protocol_type, j->protocol_type)) ||
        group_add_member(c, g, &info, &m) != 0) {
        blob_release(type);
        consumer_member_clear(&info);
        return ERR_NOMEM;
    }
    if (type != NULL) {
        group_set_blob(&g->protocol_type, type);
        blob_release(type);
    }
    g->managed = g->managed && g->n_members > 1; /* an empty group takes the type of its first member */
    streams_group_close(g);
    g->joined_meanwhile = g->state == COORDINATOR_PREPARING;
    park(c, g, m, j);
    return 0;
}

/* A static member has come back and gets a new id. Requests with its old id are fenced from now on (KIP-345). */
static int replace_static(struct coordinator *c, struct live_group *g, struct live_member *old,
                          struct coordinator_join *j, struct blob *id)
{
    struct consumer_member info;
    struct blob *old_leader;
    struct blob *old_metadata;
    struct blob *selected;
    struct live_member *m;
    bool leads = blob_equal(g->leader, old->info.id);
    bool same;
    int rv = describe_member(j, id, &info);
    if (rv != 0) {
        return rv;
    }
    if (g->bytes - consumer_member_bytes(&old->info) + consumer_member_bytes(&info) > CONSUMER_SUBSCRIPTIONS_MAX) {
        consumer_member_clear(&info);
        return ERR_GROUP_FULL;
    }
    info.assignment = blob_acquire(old->info.assignment);
    managed_member_inherit(&info.managed, &old->info.managed);
    rv = group_add_member(c, g, &info, &m);
    if (rv != 0) {
        consumer_member_clear(&info);
        return rv;
    }
    m->fresh = old->fresh;
    m->sync_awaited = old->sync_awaited;
    old_leader = blob_acquire(g->leader);
    old_metadata = blob_acquire(consumer_member_metadata(&old->info, g->protocol->data));
    group_remove_member(c, g, old, ERR_FENCED_INSTANCE);
    if (leads) {
        group_set_blob(&g->leader, m->info.id);
    }
    selected = group_select_protocol(g);
    same = selected != NULL && old_metadata != NULL && blob_equal(selected, g->protocol) &&
           consumer_same_topics(old_metadata, consumer_member_metadata(&m->info, g->protocol->data));
    if (g->state != COORDINATOR_STABLE || !same) {
        park(c, g, m, j);
        goto out;
    }
    /* The subscription is the same, so the member gets its old assignment back without a rebalance. A leader whose
     * client does not know skip_assignment gets the old leader's id as leader, so that it does not assign again. */
    group_touch(c, m);
    group_save(c, g);
    j->generation = g->generation;
    j->protocol_type_out = blob_acquire(g->protocol_type);
    j->protocol = blob_acquire(g->protocol);
    j->leader = blob_acquire(j->skip_assignment_known ? g->leader : old_leader);
    j->member_out = blob_acquire(m->info.id);
    j->skip_assignment = j->skip_assignment_known && leads;
    coordinator_answer(c, g, &j->request, j->skip_assignment ? answer_members(g, j) : 0);
out:
    blob_release(old_leader);
    blob_release(old_metadata);
    return 0;
}

static int join_new(struct coordinator *c, struct live_group *g, struct coordinator_join *j)
{
    struct live_member *m = j->instance != NULL ? group_find_instance(g, j->instance) : NULL;
    struct blob *id;
    int rv;
    if (!supported(g, j, m)) {
        return ERR_INCONSISTENT_PROTOCOL;
    }
    id = make_id(j);
    if (id == NULL) {
        return ERR_NOMEM;
    }
    if (m != NULL) {
        rv = replace_static(c, g, m, j, id);
    } else if (j->instance != NULL || !j->id_required) {
        rv = admit(c, g, j, id);
    } else if (g->n_members + g->n_pending >= c->config.members_max) {
        rv = ERR_GROUP_FULL;
    } else {
        /* KIP-394: clients that time out and retry must not leave unused members behind */
        rv = group_add_pending(c, g, id, j->session_timeout_ms);
        if (rv == 0) {
            j->member_out = blob_acquire(id);
            rv = ERR_MEMBER_ID_REQUIRED;
        }
    }
    blob_release(id);
    return rv;
}

static int rejoin(struct coordinator *c, struct live_group *g, struct coordinator_join *j, struct live_member *m)
{
    struct consumer_member info;
    bool same;
    int rv = describe_member(j, m->info.id, &info);
    if (rv != 0) {
        return rv;
    }
    if (g->bytes - consumer_member_bytes(&m->info) + consumer_member_bytes(&info) > CONSUMER_SUBSCRIPTIONS_MAX) {
        consumer_member_clear(&info);
        return ERR_GROUP_FULL;
    }
    same = consumer_member_same_protocols(&m->info, &info);
    group_update_member(m, &info);
    if (same && (g->state == COORDINATOR_COMPLETING ||
                 (g->state == COORDINATOR_STABLE && !blob_equal(g->leader, m->info.id)))) {
        /* The answer to its first join was lost, or the client only asks again. */
        group_touch(c, m);
        group_answer_join(c, g, m, j);
        return 0;
    }
    park(c, g, m, j);
    return 0;
}

static int join_known(struct coordinator *c, struct live_group *g, struct coordinator_join *j)
{
    struct pending_member *p = group_find_pending(g, j->member);
    struct live_member *m = NULL;
    int rv;
    if (p != NULL && j->instance == NULL) {
        struct blob *id;
        if (!supported(g, j, NULL)) {
            return ERR_INCONSISTENT_PROTOCOL;
        }
        id = blob_acquire(p->id);
        /* Removed first, so that the group does not wait for it, and so that its deadline can be reused. */
        group_remove_pending(c, p);
        rv = admit(c, g, j, id);
        blob_release(id);
        if (rv != 0) {
            group_try_complete(c, g);
        }
        return rv;
    }
    rv = group_check_member(g, j->member, j->instance, &m);
    if (rv != 0 || !consumer_member_is_classic(&m->info)) {
        return rv != 0 ? rv : ERR_UNKNOWN_MEMBER;
    }
    return supported(g, j, m) ? rejoin(c, g, j, m) : ERR_INCONSISTENT_PROTOCOL;
}

void coordinator_join(struct coordinator *c, uint64_t now_ms, struct coordinator_join *j)
{
    struct live_group *g = NULL;
    int rv;
    j->generation = -1;
    j->protocol_type_out = NULL;
    j->protocol = NULL;
    j->leader = NULL;
    j->member_out = NULL;
    j->skip_assignment = false;
    j->n_members = 0;
    j->members = NULL;
    j->topics = (struct topic_table){0};
    j->owned = NULL;
    if (!coordinator_begin(c, now_ms, &j->request, COORDINATOR_JOIN)) {
        return;
    }
    rv = check_join(c, j);
    if (rv == 0) {
        rv = j->member[0] == '\0' ? coordinator_get(c, j->group, j->request.host, &g)
                                  : coordinator_find(c, j->group, &g);
    }
    if (rv == 0 && g == NULL) {
        rv = ERR_UNKNOWN_MEMBER;
    }
    if (rv == 0 && managed_is_share(c, g, j->group)) {
        rv = ERR_INCONSISTENT_PROTOCOL;
    }
    if (rv == 0 && g->managed && g->n_members > 0) {
        rv = managed_prepare_join(g, j);
    }
    if (rv == 0) {
        rv = j->member[0] == '\0' ? join_new(c, g, j) : join_known(c, g, j);
    }
    topic_table_clear(&j->topics);
    group_set_blob(&j->owned, NULL);
    if (rv != 0) {
        coordinator_answer(c, g, &j->request, rv);
    }
    coordinator_end(c, g);
}
