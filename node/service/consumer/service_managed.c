/* What managed groups (KIP-848) need of the metadata: their configs, and the topics of their subscriptions. */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/coordinator/streams_beat.h"
#include "node/fsm/metadata/offsets_topic.h"
#include "node/fsm/metadata/queue_rules.h"
#include "node/service/service_ids.h"
#include "node/service/consumer/consumer_internal.h"
#include "node/service/schema/service_schema.h"
#include "proto/schema/topic_regex.h"
#include "raft/env/env_uuid.h"

/* ---- configs ----------------------------------------------------------------------------------------------------- */

/* The group's config comes first, then the member's @wish, then the cluster's config. */
static int32_t choose(const struct metadata_fsm *m, const char *of_group, int32_t wish, enum cluster_config of_all)
{
    if (of_group != NULL) {
        return (int32_t)strtol(of_group, NULL, 10);
    }
    return wish > 0 ? wish : (int32_t)cluster_config_number(m, of_all);
}

/* For the verbs that store a group's ids. */
static int check_ids(struct coordinator_op *op)
{
    struct coordinator_beat *b = &op->u.beat;

    switch (op->verb) {
    case COORDINATOR_JOIN:
        if (!service_id_fits(op->u.join.group)) {
            return ERR_INVALID_GROUP;
        }
        return service_id_fits(op->u.join.instance) ? 0 : ERR_INVALID;
    case COORDINATOR_COMMIT:
        return service_id_fits(op->u.commit.group) ? 0 : ERR_INVALID_GROUP;
    case COORDINATOR_BEAT:
        if (b->share != SHARE_NO && strlen(b->group) >= QUEUE_NAME_SIZE) {
            b->text = "the id of a share group has at most 249 bytes";
            return ERR_INVALID;
        }
        if (!service_id_fits(b->group) || !service_id_fits(b->instance)) {
            b->text = "the id of the group or of its instance is too long";
            return ERR_INVALID;
        }
        return 0;
    default:
        return 0;
    }
}

static int32_t streams_config(const struct metadata_fsm *m, enum cluster_config id, const char *group)
{
    return (int32_t)strtol(cluster_config_for(m, id, group), NULL, 10);
}

/* A client that is refused cannot join, so only this shows that the group's consumers are running. */
static int authorize_topic(struct service *s, const struct service_context *ctx, const char *group, const char *topic)
{
    int rv = service_authorize(s, ctx, ACL_TOPIC, topic);

    if (rv == ERR_TOPIC_FORBIDDEN) {
        lag_status_note_member(s, ctx, group, topic);
    }
    return rv;
}

/* A member that joins needs Describe on each topic of its topology. */
static int prepare_streams(struct service *s, const struct service_context *ctx, struct coordinator_beat *b)
{
    const struct metadata_fsm *m = service_metadata(s);
    const struct streams_topology *t = b->streams->topology;
    int rv = 0;

    for (uint32_t i = 0; rv == 0 && t != NULL && i < t->n_topics; i++) {
        rv = authorize_topic(s, ctx, b->group, t->topics[i].name);
    }
    b->session_timeout_ms = streams_config(m, CLUSTER_CONFIG_STREAMS_SESSION_MS, b->group);
    b->interval_ms = streams_config(m, CLUSTER_CONFIG_STREAMS_HEARTBEAT_MS, b->group);
    b->streams->standbys = (uint32_t)streams_config(m, CLUSTER_CONFIG_STREAMS_STANDBYS, b->group);
    b->streams->initial_delay_ms = streams_config(m, CLUSTER_CONFIG_STREAMS_DELAY_MS, b->group);
    return rv;
}

int service_managed_prepare(struct service *s, struct service_group_call *call)
{
    const struct metadata_fsm *m = service_metadata(s);
    const char *policy = cluster_config_text(m, CLUSTER_CONFIG_GROUPS_MIGRATION);
    struct coordinator_beat *b = &call->op.u.beat;
    const char *session;
    int rv = check_ids(&call->op);

    if (rv != 0) {
        return rv;
    }
    if (strcmp(policy, "bidirectional") != 0) {
        call->op.u.request.migration = (strcmp(policy, "upgrade") != 0 ? COORDINATOR_NO_UPGRADE : 0) |
                                       (strcmp(policy, "downgrade") != 0 ? COORDINATOR_NO_DOWNGRADE : 0);
    }
    if (call->op.verb != COORDINATOR_BEAT) {
        return 0;
    }
    for (uint32_t i = 0; i < b->n_names; i++) {
        rv = authorize_topic(s, call->request->ctx, b->group, b->names[i]);
        if (rv != 0) {
            return rv;
        }
    }
    if (b->member == NULL) {
        struct uuid id = env_random_uuid(s->env);
        b->member = uuid_format(&id, call->member);
    }
    session = cluster_config_named(m, CLUSTER_CONFIG_GROUP_SESSION_MS, b->group);
    b->own_session = session == NULL && b->session_timeout_ms > 0;
    b->session_timeout_ms = choose(m, session, b->session_timeout_ms, CLUSTER_CONFIG_GROUPS_SESSION_MS);
    b->interval_ms = choose(m, cluster_config_named(m, CLUSTER_CONFIG_GROUP_HEARTBEAT_MS, b->group), b->interval_ms,
                            CLUSTER_CONFIG_GROUPS_HEARTBEAT_MS);
    if (b->share != SHARE_NO) {
        char room[CLUSTER_CONFIG_KEY_SIZE];
        b->own_session = false;
        b->session_timeout_ms = atoi(queue_config(m, CLUSTER_CONFIG_QUEUE_SESSION_MS, b->group, room));
        b->interval_ms = atoi(queue_config(m, CLUSTER_CONFIG_QUEUE_HEARTBEAT_MS, b->group, room));
    }
    if (b->streams != NULL) {
        rv = prepare_streams(s, call->request->ctx, b);
    }
    if (b->interval_ms > b->session_timeout_ms / 3) { /* so no pair of values can end a healthy member's session */
        b->interval_ms = b->session_timeout_ms / 3;
    }
    return rv;
}

/* ---- topics ------------------------------------------------------------------------------------------------------ */

/* Regular expressions run on a worker, on a copy of the topics' names. One allocation. */
struct service_matching {
    struct service_schema work;
    struct service_group_call *call;
    uint64_t revision;
    int error;
    uint32_t n;
    char *names;
    uint8_t matches[]; /* a row of bits for each subscription */
};

static uint8_t *matches_of(struct service_matching *m, uint32_t item)
{
    return m->matches + (size_t)item * (m->n / 8 + 1);
}

struct finding {
    bool share; /* share groups cannot read __consumer_offsets */
    uint64_t revision; /* they do not get topics that are newer */
    const struct metadata_fsm *metadata;
    struct topic_found *topics;
    uint32_t n;
};

static void count_name(void *data, const char *name, size_t size)
{
    ++*(size_t *)data;
}

static void find_name(void *data, const char *name, size_t size)
{
    struct finding *f = data;
    char text[METADATA_NAME_MAX + 1] = "";
    const struct metadata_topic *t;

    memcpy(text, name, size < sizeof text ? size : 0);
    t = f->share ? metadata_fsm_topic_named(f->metadata, text) : metadata_readable_topic_named(f->metadata, text);
    if (t != NULL && (!f->share || t->created_index <= f->revision)) {
        f->topics[f->n++] = (struct topic_found){.name = t->name, .id = t->id, .n_partitions = t->n_partitions};
    }
}

static bool is_share(const struct service_group_call *call)
{
    return call->op.verb == COORDINATOR_BEAT && call->op.u.beat.share != SHARE_NO;
}

static int fill_item(struct service_group_call *call, uint32_t index, uint64_t revision)
{
    struct coordinator_subscription *item = &call->op.u.request.lookup->items[index];
    struct finding f = {
        .share = is_share(call), .revision = revision, .metadata = service_metadata(call->request->service)};
    struct service_matching *m = item->regex == NULL ? NULL : call->matching;
    const char *name = m == NULL ? NULL : m->names;
    size_t n = m == NULL ? 0 : m->n;
    int rv;

    consumer_subscription_each(item->names, count_name, &n);
    f.topics = malloc((n + 1) * sizeof *f.topics);
    if (f.topics == NULL) {
        return ERR_NOMEM;
    }
    consumer_subscription_each(item->names, find_name, &f);
    for (uint32_t i = 0; m != NULL && i < m->n; i++, name += strlen(name) + 1) {
        if ((matches_of(m, index)[i / 8] >> i % 8 & 1) != 0 &&
            service_sees_topic(call->request->service, call->request->ctx, name)) {
            find_name(&f, name, strlen(name));
        }
    }
    rv = topic_table_init(&item->topics, f.topics, f.n, revision);
    free(f.topics);
    return rv;
}

static void finish(struct service_group_call *call, uint64_t revision, int error)
{
    struct coordinator_lookup *l = call->op.u.request.lookup;
    for (uint32_t i = 0; error == 0 && i < l->n; i++) {
        error = fill_item(call, i, revision);
    }
    l->answered = true;
    free(call->matching);
    call->matching = NULL;
    service_group_resume(call, error);
}

static void match(struct service_schema *work)
{
    struct service_matching *m = container_of(work, struct service_matching, work);
    const struct coordinator_lookup *l = m->call->op.u.request.lookup;
    for (uint32_t i = 0; m->error == 0 && i < l->n; i++) {
        if (l->items[i].regex != NULL) {
            m->error = topic_regex_match(l->items[i].regex->data, m->names, m->n, matches_of(m, i));
        }
    }
}

static void matched(struct service_schema *work, int error)
{
    struct service_matching *m = container_of(work, struct service_matching, work);
    struct service *s = work->service;
    service_matching_leave(s);
    finish(m->call, m->revision, s->ending ? ERR_SHUTDOWN : m->error);
}

static struct service_matching *matching_new(const struct metadata_fsm *metadata, uint32_t items)
{
    size_t size = (size_t)items * (metadata_fsm_topic_count(metadata) / 8 + 1);
    struct service_matching *m;
    char *end;

    list_for_each (pos, metadata_fsm_topics(metadata)) {
        size += strlen(list_entry(pos, struct metadata_topic, link)->name) + 1;
    }
    m = calloc(1, sizeof *m + size);
    if (m == NULL) {
        return NULL;
    }
    m->revision = metadata_fsm_revision(metadata);
    m->n = metadata_fsm_topic_count(metadata);
    m->names = end = (char *)matches_of(m, items);
    list_for_each (pos, metadata_fsm_topics(metadata)) {
        end = stpcpy(end, list_entry(pos, struct metadata_topic, link)->name) + 1;
    }
    return m;
}

void service_managed_look_up(struct service *s, struct service_group_call *call)
{
    const struct coordinator_lookup *l = call->op.u.request.lookup;
    bool has_regex = false;

    for (uint32_t i = 0; i < l->n; i++) {
        has_regex = has_regex || l->items[i].regex != NULL;
    }
    if (!has_regex && is_share(call)) {
        service_start_awaited_topics(s, call, finish);
        return;
    }
    if (!has_regex) {
        finish(call, metadata_fsm_revision(service_metadata(s)), 0);
        return;
    }
    call->matching = NULL;
    if (service_matching_enter(s)) {
        call->matching = matching_new(service_metadata(s), l->n);
        if (call->matching == NULL) {
            service_matching_leave(s);
        }
    }
    if (call->matching == NULL) {
        finish(call, 0, ERR_LEADER_NOT_READY); /* clients try again soon */
        return;
    }
    call->matching->call = call;
    call->matching->work.next = matched;
    service_schema_work(s, &call->matching->work, match);
}
