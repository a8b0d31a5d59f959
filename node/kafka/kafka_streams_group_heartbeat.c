/* StreamsGroupHeartbeat (KIP-1071). The coordinator says which internal topics are missing, and this handler creates
 * them with the client's rights and quota. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "node/fsm/coordinator/streams_beat.h"
#include "node/fsm/metadata/cluster_config.h"
#include "node/kafka/kafka_batch.h"
#include "node/kafka/kafka_group.h"
#include "node/service/schema/service_schema.h"
#include "node/service/service_audit.h"

#define STATUSES_MAX 4

typedef struct kafka_streams_group_heartbeat_response streams_response;

struct creation {
    struct service_topic topic;
    struct heartbeat *heartbeat;
};

struct heartbeat {
    streams_request message;
    struct streams_beat streams;
    struct coordinator_beat *beat;
    struct kafka_batch batch;
    struct creation *creations;
    const struct service_topic *failed; /* the first one; NULL: none */
};

static struct heartbeat *heartbeat_of(const struct service_groups *g)
{
    return container_of(g->calls[0].op.u.beat.streams, struct heartbeat, streams);
}

/* ---- the response ------------------------------------------------------------------------------------------------ */

static void refuse(struct kafka_request *r, int16_t code, const char *text)
{
    streams_response response;

    kafka_streams_group_heartbeat_response_init(&response);
    response.error_code = code;
    response.error_message = kafka_string(text);
    kafka_answer(r, &response);
}

static bool fill_tasks(struct kafka_request *r, const struct streams_topology *t, const struct blob *set,
                       struct kafka_streams_group_heartbeat_response_tasks **out, int32_t *n)
{
    int32_t *numbers = kafka_group_numbers(r, set);

    *out = kafka_alloc(r, part_set_count(set), sizeof **out);
    *n = 0;
    for (uint32_t i = 0; numbers != NULL && *out != NULL && i < part_set_count(set); i = part_set_topic_end(set, i)) {
        const char *id = t->subtopologies[streams_subtopology_of(part_set_at(set, i))].id;
        (*out)[(*n)++] = (struct kafka_streams_group_heartbeat_response_tasks){
            kafka_string(id), numbers + i, (int32_t)(part_set_topic_end(set, i) - i)};
    }
    return numbers != NULL && *out != NULL;
}

/* The partitions that the tasks in @set read. A topic may have fewer than its subtopology has tasks. */
static bool fill_partitions(struct kafka_request *r, const struct streams_beat *s, const struct blob *set,
                            struct kafka_streams_group_heartbeat_response_topic **out, int32_t *n)
{
    const struct streams_topology *t = s->group_topology;
    int32_t *numbers = kafka_group_numbers(r, set);
    size_t topics = 0;

    for (uint32_t i = 0; i < part_set_count(set); i = part_set_topic_end(set, i)) {
        topics += t->subtopologies[streams_subtopology_of(part_set_at(set, i))].n_inputs;
    }
    *out = kafka_alloc(r, topics, sizeof **out);
    for (uint32_t i = 0; numbers != NULL && *out != NULL && i < part_set_count(set); i = part_set_topic_end(set, i)) {
        const struct streams_subtopology *sub = &t->subtopologies[streams_subtopology_of(part_set_at(set, i))];
        uint32_t tasks = part_set_topic_end(set, i) - i;
        for (uint32_t k = 0; k < sub->n_inputs; k++) {
            uint32_t count = tasks;
            while (count > 0 &&
                   (uint32_t)numbers[i + count - 1] >= streams_layout_of(s->layout)->counts[sub->inputs[k]]) {
                count--;
            }
            (*out)[*n] = (struct kafka_streams_group_heartbeat_response_topic){
                kafka_string(t->topics[sub->inputs[k]].name), numbers + i, (int32_t)count};
            *n += count > 0;
        }
    }
    return numbers != NULL && *out != NULL;
}

static bool fill_hosts(struct kafka_request *r, const struct streams_beat *s, streams_response *response)
{
    struct kafka_streams_group_heartbeat_response_host *out = kafka_alloc(r, s->n_hosts, sizeof *out);
    bool ok = out != NULL;

    response->partitions_by_user_endpoint = out;
    response->partitions_by_user_endpoint_count = 0;
    for (uint32_t i = 0; ok && i < s->n_hosts; i++) {
        streams_request profile;
        ok = streams_profile_decode(s->hosts[i].profile, &r->answer_arena, &profile) == 0;
        if (ok && profile.user_endpoint != NULL) {
            out->user_endpoint.host = profile.user_endpoint->host;
            out->user_endpoint.port = profile.user_endpoint->port;
            ok = fill_partitions(r, s, s->hosts[i].active, &out->active_partitions, &out->active_partitions_count) &&
                 fill_partitions(r, s, s->hosts[i].standby, &out->standby_partitions, &out->standby_partitions_count);
            response->partitions_by_user_endpoint_count++;
            out++;
        }
    }
    return ok;
}

static void add_status(streams_response *response, enum streams_status code, struct kafka_string detail)
{
    response->status[response->status_count++] = (struct kafka_streams_group_heartbeat_response_status){
        (int8_t)code, detail.length < 0 ? kafka_string("") : detail};
}

static void fill_statuses(struct kafka_request *r, const struct heartbeat *h, streams_response *response)
{
    const struct streams_beat *s = &h->streams;
    const struct streams_layout *l = streams_layout_of(s->layout);

    /* It comes first, because Kafka Streams throws at a wrong partition count and does not read the rest. */
    if (s->shutdown_by != NULL) {
        add_status(response, STREAMS_SHUTDOWN_APPLICATION,
                   kafka_format(r, "Member %s has asked the whole application to shut down.", s->shutdown_by->data));
    }
    if (s->stale) {
        add_status(response, STREAMS_STALE_TOPOLOGY,
                   kafka_format(r, "The group has a newer topology, with epoch %d.", s->group_topology->epoch));
    }
    if (s->delayed) {
        add_status(response, STREAMS_ASSIGNMENT_DELAYED,
                   kafka_string("Assignment delayed due to the configured initial rebalance delay."));
    }
    if (h->failed != NULL && h->failed->error == ERR_TOPIC_FORBIDDEN) {
        add_status(response, l->status,
                   kafka_format(r, "%s; Unauthorized to CREATE on topics %s.", l->detail, h->failed->name));
    } else if (h->failed != NULL) {
        add_status(response, l->status,
                   kafka_format(r, "Internal topic %s cannot be created: %s", h->failed->name, h->failed->text));
    } else if (l->status != STREAMS_READY) {
        add_status(response, l->status, kafka_string(l->detail));
    }
}

static int64_t config_number(const struct kafka_request *r, const struct heartbeat *h, enum cluster_config id)
{
    return strtoll(cluster_config_for(service_metadata(r->service), id, h->beat->group), NULL, 10);
}

static bool fill_member(struct kafka_request *r, const struct heartbeat *h, streams_response *out)
{
    const struct streams_beat *s = &h->streams;
    bool created = s->creates && h->failed == NULL;

    out->heartbeat_interval_ms =
        created ? MIN(h->beat->interval_ms, CONSUMER_WAITING_INTERVAL_MS) : h->beat->interval_ms;
    out->task_offset_interval_ms = (int32_t)config_number(r, h, CLUSTER_CONFIG_STREAMS_OFFSETS_MS);
    out->acceptable_recovery_lag = config_number(r, h, CLUSTER_CONFIG_STREAMS_RECOVERY_LAG);
    out->endpoint_information_epoch = s->endpoint_epoch;
    fill_statuses(r, h, out);
    if (s->hosts != NULL && !fill_hosts(r, s, out)) {
        return false;
    }
    if (!h->beat->assignment_given) {
        return true;
    }
    out->warmup_tasks_count = 0;
    return fill_tasks(r, s->group_topology, h->beat->assignment, &out->active_tasks, &out->active_tasks_count) &&
           fill_tasks(r, s->group_topology, s->standby_assignment, &out->standby_tasks, &out->standby_tasks_count);
}

static void answer(struct kafka_request *r)
{
    const struct heartbeat *h = heartbeat_of(r->state);
    struct kafka_streams_group_heartbeat_response_status statuses[STATUSES_MAX];
    streams_response response;

    kafka_streams_group_heartbeat_response_init(&response);
    response.member_id = kafka_string(h->beat->member);
    response.member_epoch = h->beat->epoch_out;
    response.status = statuses;
    if (h->beat->epoch >= 0 && !fill_member(r, h, &response)) {
        kafka_drop(r);
        return;
    }
    kafka_answer(r, &response);
}

/* ---- internal topics --------------------------------------------------------------------------------------------- */

static void create_topic_done(struct service_topic *t)
{
    struct heartbeat *h = container_of(t, struct creation, topic)->heartbeat;
    struct kafka_request *r = h->batch.request;
    char detail[CONSUMER_SHORT_NAME_MAX + 32];

    if (t->error == 0 || t->error == ERR_TIMEOUT || t->error == ERR_UNKNOWN_OUTCOME) {
        (void)snprintf(detail, sizeof detail, "create_topic=%s", t->name);
        service_audit(r->service, &r->ctx, detail, t->error == 0 ? NULL : err_name(t->error), true);
    }
    if (t->error != 0 && t->error != ERR_TOPIC_EXISTS && h->failed == NULL) {
        h->failed = t;
    }
    kafka_batch_item_done(&h->batch);
}

static void create_topic(struct kafka_request *r, uint32_t i)
{
    struct heartbeat *h = heartbeat_of(r->state);
    kafka_batch_topic(&h->batch, &h->creations[i].topic, service_create_topic);
}

static bool add_creation(struct kafka_request *r, struct heartbeat *h, uint32_t index)
{
    const struct streams_topic *topic = &h->streams.group_topology->topics[index];
    const streams_topic_message *m = topic->internal;
    struct metadata_setting *configs = kafka_alloc(r, (size_t)m->topic_configs_count, sizeof *configs);
    bool ok = configs != NULL;

    for (int32_t i = 0; ok && i < m->topic_configs_count; i++) {
        configs[i].key = kafka_text(r, m->topic_configs[i].key);
        configs[i].value = kafka_text(r, m->topic_configs[i].value);
        ok = configs[i].key != NULL && configs[i].value != NULL;
    }
    h->creations[h->batch.n].heartbeat = h;
    h->creations[h->batch.n++].topic =
        (struct service_topic){.name = topic->name,
                               .partitions = streams_layout_of(h->streams.layout)->counts[index],
                               .replication = (uint32_t)MAX(m->replication_factor, 0),
                               .configs = configs,
                               .n_configs = (uint32_t)m->topic_configs_count,
                               .done = create_topic_done};
    return ok;
}

static bool is_missing(struct kafka_request *r, const struct streams_topic *topic)
{
    return topic->internal != NULL && kafka_find_topic(r, kafka_string(topic->name)) == NULL;
}

/* The heartbeat waits for one window of topics; later heartbeats create the rest. */
static void create_topics(struct kafka_request *r, struct heartbeat *h)
{
    const struct streams_topology *t = h->streams.group_topology;
    bool ok;

    h->batch = (struct kafka_batch){.request = r, .begin = create_topic, .done = answer};
    h->creations = kafka_alloc(r, MIN(t->n_topics, KAFKA_BATCH_WINDOW), sizeof *h->creations);
    ok = h->creations != NULL;
    for (uint32_t i = 0; ok && i < t->n_topics && h->batch.n < KAFKA_BATCH_WINDOW; i++) {
        ok = !is_missing(r, &t->topics[i]) || add_creation(r, h, i);
    }
    if (!ok) {
        kafka_drop(r);
        return;
    }
    kafka_limit(r, MIN((int32_t)STREAMS_CREATE_MS, h->beat->session_timeout_ms / 3));
    kafka_batch_run(&h->batch);
}

static struct kafka_string error_text(struct kafka_request *r, const struct coordinator_beat *b, int error)
{
    if (error != ERR_FENCED_MEMBER_EPOCH || b->epoch == b->epoch_out) {
        return kafka_group_message(r, b->group, error, b->text);
    }
    return kafka_format(r,
                        "The streams group member has a %s member epoch (%d) than the one known by the group "
                        "coordinator (%d). The member must abandon all its partitions and rejoin.",
                        b->epoch > b->epoch_out ? "greater" : "smaller", b->epoch, b->epoch_out);
}

static void heartbeat_done(struct service_groups *g)
{
    struct kafka_request *r = kafka_group_request(g);
    struct heartbeat *h = heartbeat_of(g);
    const struct streams_topology *t = h->streams.group_topology;
    int error = h->beat->request.error;

    /* Endpoints and statuses name the topics of the group's topology. The sender may have joined with an older one, or
     * may use the id of another member. */
    for (uint32_t i = 0; error == 0 && t != NULL && i < t->n_topics; i++) {
        error = service_authorize(r->service, &r->ctx, ACL_TOPIC, t->topics[i].name);
    }
    if (error != 0) {
        refuse(r, kafka_group_error(error), error_text(r, h->beat, error).data);
    } else if (h->streams.creates && !service_is_ending(r->service)) {
        create_topics(r, h);
    } else {
        answer(r);
    }
}

/* ---- the request ------------------------------------------------------------------------------------------------- */

/* NULL: it is valid. */
static const char *check_request(const streams_request *m)
{
    bool given = m->active_tasks_count >= 0;

    if ((m->standby_tasks_count >= 0) != given || (m->warmup_tasks_count >= 0) != given) {
        return "a heartbeat has all three lists of tasks, or none";
    }
    if ((m->topology != NULL) != (m->member_epoch == 0)) {
        return "a member sends its topology when it joins, and only then";
    }
    if (m->member_epoch == 0 &&
        (m->active_tasks_count != 0 || m->standby_tasks_count != 0 || m->warmup_tasks_count != 0)) {
        return "a member joins with empty lists of tasks";
    }
    for (int32_t i = 0; m->topology != NULL && i < m->topology->subtopologies_count; i++) {
        if (m->topology->subtopologies[i].source_topic_regex_count > 0) {
            return "a streams group cannot subscribe to a pattern: use group.protocol=classic";
        }
    }
    return NULL;
}

static bool read_beat(struct kafka_request *r, struct heartbeat *h)
{
    const streams_request *m = &h->message;
    struct coordinator_beat *beat = h->beat;
    bool ok = true;

    h->streams.message = m;
    beat->streams = &h->streams;
    beat->age = r->ctx.age;
    beat->group = kafka_group_text(r, m->group_id, &ok);
    beat->member = kafka_group_text(r, m->member_id, &ok);
    beat->epoch = m->member_epoch;
    beat->client_id = kafka_group_text(r, r->header.client_id, &ok);
    beat->client_host = kafka_group_host(r, &ok);
    beat->instance = kafka_group_optional(r, m->instance_id, &ok);
    beat->rack = kafka_group_optional(r, m->rack_id, &ok);
    beat->rebalance_timeout_ms = m->rebalance_timeout_ms;
    beat->owned_given = m->active_tasks_count >= 0;
    return ok;
}

int kafka_streams_group_heartbeat(struct kafka_request *r)
{
    struct heartbeat *h = kafka_alloc(r, 1, sizeof *h);
    struct service_groups *g = h == NULL ? NULL : kafka_group_calls(r, 1, COORDINATOR_BEAT);
    const char *text;
    int rv;

    if (g == NULL) {
        return ERR_NOMEM;
    }
    h->beat = &g->calls[0].op.u.beat;
    rv = kafka_streams_group_heartbeat_request_decode(&r->message, r->version, &r->arena, &h->message);
    if (rv != 0 || !read_beat(r, h)) {
        return rv != 0 ? rv : ERR_NOMEM;
    }
    rv = service_authorize(r->service, &r->ctx, ACL_GROUP, h->beat->group); /* before the work of decoding a topology */
    text = rv != 0 ? err_text(rv) : check_request(&h->message);
    if (text != NULL) {
        refuse(r, kafka_group_error(rv != 0 ? rv : ERR_INVALID), text);
        return 0;
    }
    rv = h->message.topology == NULL ? 0 : streams_topology_new(h->message.topology, &h->streams.topology, &text);
    if (rv == ERR_INVALID) {
        refuse(r, KAFKA_ERROR_STREAMS_INVALID_TOPOLOGY, text);
        return 0;
    }
    if (rv == 0) {
        kafka_group_ask(r, g, heartbeat_done);
    }
    return rv;
}
