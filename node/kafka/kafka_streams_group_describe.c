/* StreamsGroupDescribe (KIP-1071). For a group of another type it answers "not found". */
#include <stdlib.h>
#include <string.h>

#include "node/fsm/coordinator/streams_topology.h"
#include "node/kafka/kafka_group.h"
#include "proto/kafka/messages/streams_group_describe.h"

#define DESCRIPTION_NOT_STORED 1 /* KIP-1331 */

typedef struct kafka_streams_group_describe_response_group described_group;
typedef struct kafka_streams_group_describe_response_pair described_pair;
typedef struct kafka_streams_group_describe_response_tasks described_tasks;
typedef struct kafka_streams_group_describe_response_topic described_topic;

/* After a failed allocation, @ok is false and the arrays stay empty. */
struct description {
    struct kafka_request *request;
    const struct streams_topology *topology;
    const uint32_t *counts; /* of the topics' partitions; NULL: they cannot be computed */
    bool ok;
};

static void *allocate(struct description *d, size_t n, size_t size)
{
    void *memory = kafka_alloc(d->request, n, size);
    d->ok = d->ok && memory != NULL;
    return memory;
}

static int32_t fill_pairs(struct description *d, const struct kafka_streams_group_heartbeat_request_pair *from,
                          int32_t n, described_pair **out)
{
    n = n < 0 ? 0 : n;
    *out = allocate(d, (size_t)n, sizeof **out);
    for (int32_t i = 0; d->ok && i < n; i++) {
        (*out)[i] = (described_pair){from[i].key, from[i].value};
    }
    return n;
}

static int32_t fill_topics(struct description *d, const streams_topic_message *from, const uint32_t *indexes, int32_t n,
                           described_topic **out)
{
    *out = allocate(d, (size_t)n, sizeof **out);
    for (int32_t i = 0; d->ok && i < n; i++) {
        described_topic *to = &(*out)[i];
        to->name = from[i].name;
        to->partitions = d->counts != NULL ? (int32_t)d->counts[indexes[i]] : from[i].partitions;
        to->replication_factor = from[i].replication_factor;
        to->topic_configs_count = fill_pairs(d, from[i].topic_configs, from[i].topic_configs_count, &to->topic_configs);
    }
    return n;
}

static uint32_t partitions_in_metadata(const void *metadata, const char *name)
{
    const struct metadata_topic *t = metadata_fsm_topic_named(metadata, name);
    return t == NULL ? 0 : t->n_partitions;
}

/* An empty group has not looked up its topics, so the numbers of partitions are computed here. */
static void fill_topology(struct description *d, struct kafka_streams_group_describe_response_topology *out)
{
    const struct streams_topology *t = d->topology;
    struct blob *layout = streams_layout_new(t, partitions_in_metadata, service_metadata(d->request->service));

    out->epoch = t->epoch;
    out->subtopologies = allocate(d, t->n_subtopologies, sizeof *out->subtopologies);
    out->subtopologies_count = (int32_t)t->n_subtopologies;
    d->ok = d->ok && layout != NULL;
    if (d->ok && streams_layout_of(layout)->status == STREAMS_READY) {
        d->counts = streams_layout_of(layout)->counts;
    }
    for (uint32_t i = 0; d->ok && i < t->n_subtopologies; i++) {
        struct kafka_streams_group_describe_response_subtopology *to = &out->subtopologies[i];
        const struct streams_subtopology *s = &t->subtopologies[i];
        const streams_subtopology_message *m = s->message;
        to->subtopology_id = m->subtopology_id;
        to->source_topics = m->source_topics;
        to->source_topics_count = m->source_topics_count;
        to->repartition_sink_topics = m->repartition_sink_topics;
        to->repartition_sink_topics_count = m->repartition_sink_topics_count;
        to->state_changelog_topics_count = fill_topics(d, m->state_changelog_topics, s->changelogs,
                                                       m->state_changelog_topics_count, &to->state_changelog_topics);
        to->repartition_source_topics_count =
            fill_topics(d, m->repartition_source_topics, s->inputs + m->source_topics_count,
                        m->repartition_source_topics_count, &to->repartition_source_topics);
    }
    d->counts = NULL;
    blob_release(layout);
}

static int32_t fill_tasks(struct description *d, const struct blob *set, described_tasks **out)
{
    int32_t *numbers = kafka_group_numbers(d->request, set);
    int32_t n = 0;

    *out = allocate(d, part_set_count(set), sizeof **out);
    d->ok = d->ok && numbers != NULL;
    for (uint32_t i = 0; d->ok && i < part_set_count(set); i = part_set_topic_end(set, i)) {
        const char *id = d->topology->subtopologies[streams_subtopology_of(part_set_at(set, i))].id;
        (*out)[n++] = (described_tasks){kafka_string(id), numbers + i, (int32_t)(part_set_topic_end(set, i) - i)};
    }
    return n;
}

static void fill_assignment(struct description *d, const struct blob *active, const struct blob *standby,
                            struct kafka_streams_group_describe_response_assignment *out)
{
    out->active_tasks_count = fill_tasks(d, active, &out->active_tasks);
    out->standby_tasks_count = fill_tasks(d, standby, &out->standby_tasks);
}

static void fill_member(struct description *d, const struct consumer_member *from,
                        struct kafka_streams_group_describe_response_member *to)
{
    const struct managed_member *m = &from->managed;
    streams_request profile;

    if (streams_profile_decode(m->profile, &d->request->answer_arena, &profile) != 0) {
        d->ok = false;
        return;
    }
    to->member_id = kafka_group_string(from->id);
    to->member_epoch = m->epoch;
    to->instance_id = kafka_group_string_or_null(from->instance);
    to->rack_id = kafka_group_string_or_null(m->rack);
    to->client_id = kafka_group_string(from->client_id);
    to->client_host = kafka_group_string(from->client_host);
    to->topology_epoch = m->topology_epoch;
    to->process_id = kafka_group_string(m->process);
    to->client_tags_count = fill_pairs(d, profile.client_tags, profile.client_tags_count, &to->client_tags);
    to->user_endpoint = profile.user_endpoint == NULL ? NULL : allocate(d, 1, sizeof *to->user_endpoint);
    if (to->user_endpoint != NULL) {
        to->user_endpoint->host = profile.user_endpoint->host;
        to->user_endpoint->port = profile.user_endpoint->port;
    }
    fill_assignment(d, m->assigned, m->standby_assigned, &to->assignment);
    fill_assignment(d, m->target, m->standby_target, &to->target_assignment);
}

static int check_group(struct kafka_request *r, const struct coordinator_describe *group)
{
    const struct streams_topology *t = group->topology;
    int error = group->request.error;

    if (error == ERR_GROUP_NOT_FOUND && group->group[0] == '\0') {
        return ERR_INVALID_GROUP;
    }
    if (error == 0 && t == NULL) {
        return ERR_GROUP_NOT_FOUND;
    }
    for (uint32_t i = 0; error == 0 && i < t->n_topics; i++) {
        error = service_authorize(r->service, &r->ctx, ACL_TOPIC, t->topics[i].name);
    }
    return error;
}

static bool fill_group(struct kafka_request *r, const struct coordinator_describe *group, described_group *out)
{
    struct description d = {.request = r, .topology = group->topology, .ok = true};
    int error = check_group(r, group);

    kafka_streams_group_describe_response_group_init(out);
    out->group_id = kafka_string(group->group);
    if (error != 0) {
        bool other_type = group->request.error == 0 && group->topology == NULL;
        out->error_code = kafka_group_error(error);
        out->error_message = other_type ? kafka_format(r, "Group %.255s is not a streams group.", group->group)
                                        : kafka_group_message(r, group->group, error, NULL);
        return true;
    }
    out->group_state = kafka_string(coordinator_state_name(group->state));
    out->group_epoch = group->generation + (group->state == COORDINATOR_ASSIGNING && group->generation < INT32_MAX);
    out->assignment_epoch = group->generation;
    out->assignor_name = kafka_group_string(group->protocol);
    out->authorized_operations = kafka_group_operations(r, group->group);
    out->topology = allocate(&d, 1, sizeof *out->topology);
    out->members = allocate(&d, group->n_members, sizeof *out->members);
    if (d.ok) {
        fill_topology(&d, out->topology);
    }
    for (uint32_t i = 0; d.ok && i < group->n_members; i++) {
        fill_member(&d, &group->members[i].info, &out->members[out->members_count++]);
    }
    return d.ok;
}

static void describe_done(struct service_groups *g)
{
    struct kafka_request *r = kafka_group_request(g);
    struct kafka_streams_group_describe_response response = {.groups_count = (int32_t)g->n};
    struct kafka_streams_group_describe_request m;
    struct cursor message = r->whole;
    bool ok = kafka_streams_group_describe_request_decode(&message, r->version, &r->answer_arena, &m) == 0;

    response.groups = kafka_alloc(r, g->n, sizeof *response.groups);
    ok = ok && response.groups != NULL;
    for (uint32_t i = 0; ok && i < g->n; i++) {
        ok = fill_group(r, &g->calls[i].op.u.describe, &response.groups[i]);
        if (m.include_topology_description && response.groups[i].error_code == 0) {
            response.groups[i].topology_description_status = DESCRIPTION_NOT_STORED;
        }
    }
    if (ok) {
        kafka_answer(r, &response);
    } else {
        kafka_drop(r);
    }
}

static int by_id(const void *left, const void *right)
{
    const struct kafka_string *a = *(const struct kafka_string *const *)left;
    const struct kafka_string *b = *(const struct kafka_string *const *)right;
    int order = a->length != b->length ? a->length - b->length : memcmp(a->data, b->data, (size_t)a->length);

    return order != 0 ? order : (a > b) - (a < b);
}

/* Keeps the first mention of each group, because every description may decode a topology of 1 MiB. */
static int drop_repeated_ids(struct kafka_request *r, struct kafka_streams_group_describe_request *m)
{
    struct kafka_string **sorted =
        (struct kafka_string **)kafka_alloc(r, (size_t)m->group_ids_count + 1, sizeof *sorted);
    size_t n = 0;
    int32_t kept = 0;

    if (sorted == NULL) {
        return ERR_NOMEM;
    }
    for (int32_t i = 0; i < m->group_ids_count; i++) {
        sorted[n] = &m->group_ids[i];
        n += m->group_ids[i].length > 0;
    }
    qsort((void *)sorted, n, sizeof *sorted, by_id);
    for (; n > 1; n--) {
        struct kafka_string *id = sorted[n - 1];
        if (id->length == sorted[n - 2]->length && memcmp(id->data, sorted[n - 2]->data, (size_t)id->length) == 0) {
            id->length = -1;
        }
    }
    for (int32_t i = 0; i < m->group_ids_count; i++) {
        m->group_ids[kept] = m->group_ids[i];
        kept += m->group_ids[i].length >= 0;
    }
    m->group_ids_count = kept;
    return 0;
}

int kafka_streams_group_describe(struct kafka_request *r)
{
    struct kafka_streams_group_describe_request m;
    int rv = kafka_streams_group_describe_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv == 0) {
        rv = drop_repeated_ids(r, &m);
    }
    if (rv != 0) {
        return rv;
    }
    return kafka_group_describe(r, m.group_ids, m.group_ids_count, m.include_authorized_operations, describe_done);
}
