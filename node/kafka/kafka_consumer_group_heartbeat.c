/* ConsumerGroupHeartbeat (KIP-848) and ShareGroupHeartbeat (KIP-932). */
#include <assert.h>

#include "node/kafka/kafka_group.h"
#include "proto/kafka/messages/consumer_group_heartbeat.h"
#include "proto/kafka/messages/share_group_heartbeat.h"

static bool fill_assignment(struct kafka_request *r, const struct blob *set,
                            struct kafka_consumer_group_heartbeat_response_assignment *out)
{
    int32_t *numbers = kafka_group_numbers(r, set);
    out->topic_partitions = kafka_alloc(r, part_set_count(set), sizeof *out->topic_partitions);
    if (numbers == NULL || out->topic_partitions == NULL) {
        return false;
    }
    for (uint32_t i = 0, end; i < part_set_count(set); i = end) {
        end = part_set_topic_end(set, i);
        out->topic_partitions[out->topic_partitions_count++] = (struct kafka_consumer_group_heartbeat_response_topic){
            part_set_at(set, i)->topic, numbers + i, (int32_t)(end - i)};
    }
    return true;
}

static void beaten(struct service_groups *g)
{
    struct kafka_request *r = kafka_group_request(g);
    const struct coordinator_beat *beat = &g->calls[0].op.u.beat;
    struct kafka_consumer_group_heartbeat_response_assignment assignment = {0};
    struct kafka_consumer_group_heartbeat_response response;

    share_members_note_heartbeat(g->service, &r->session->members, beat);
    kafka_consumer_group_heartbeat_response_init(&response);
    if (beat->request.error != 0) {
        response.error_code = kafka_group_error(beat->request.error);
        response.error_message = kafka_group_message(r, beat->group, beat->request.error, beat->text);
        if (beat->request.error == ERR_UNSUPPORTED_ASSIGNOR) {
            response.error_message = kafka_format(
                r, "ServerAssignor %.100s is not supported. Supported assignors: uniform, range.", beat->assignor);
        }
        kafka_answer(r, &response);
        return;
    }
    response.member_id = kafka_string(beat->member);
    response.member_epoch = beat->epoch_out;
    response.heartbeat_interval_ms = beat->epoch < 0 ? 0 : beat->interval_ms;
    response.assignment = beat->assignment_given ? &assignment : NULL;
    if (beat->assignment_given && !fill_assignment(r, beat->assignment, &assignment)) {
        kafka_drop(r);
        return;
    }
    kafka_answer(r, &response);
}

static int read_owned(struct kafka_request *r, const struct kafka_consumer_group_heartbeat_request *m,
                      struct blob **out)
{
    struct part *parts;
    size_t n = 0;

    for (int32_t i = 0; i < m->topic_partitions_count; i++) {
        n += (size_t)m->topic_partitions[i].partitions_count;
    }
    if (n > CONSUMER_PARTITIONS_MAX) {
        return ERR_TOO_BIG;
    }
    parts = kafka_alloc(r, n, sizeof *parts);
    if (parts == NULL) {
        return ERR_NOMEM;
    }
    n = 0;
    for (int32_t i = 0; i < m->topic_partitions_count; i++) {
        for (int32_t k = 0; k < m->topic_partitions[i].partitions_count; k++) {
            parts[n++] = part_make(&m->topic_partitions[i].topic_id, m->topic_partitions[i].partitions[k]);
        }
    }
    return part_set_new(parts, n, out);
}

static bool read_names(struct kafka_request *r, const struct kafka_consumer_group_heartbeat_request *m,
                       struct coordinator_beat *beat)
{
    const char **names = kafka_alloc(r, (size_t)m->subscribed_topic_names_count, sizeof *names);
    bool ok = names != NULL;
    for (int32_t i = 0; ok && i < m->subscribed_topic_names_count; i++) {
        names[beat->n_names++] = kafka_group_text(r, m->subscribed_topic_names[i], &ok);
    }
    beat->names = names;
    return ok;
}

static int begin(struct kafka_request *r, const struct kafka_consumer_group_heartbeat_request *m, enum share_beat share)
{
    struct coordinator_beat *beat;
    struct service_groups *g;
    bool ok;
    int rv;

    g = kafka_group_calls(r, 1, COORDINATOR_BEAT);
    if (g == NULL) {
        return ERR_NOMEM;
    }
    beat = &g->calls[0].op.u.beat;
    ok = m->subscribed_topic_names_count < 0 || read_names(r, m, beat);
    beat->group = kafka_group_text(r, m->group_id, &ok);
    if (r->version > 0 || m->member_epoch != 0 || m->member_id.length > 0) { /* else the node chooses it: KIP-1082 */
        beat->member = kafka_group_text(r, m->member_id, &ok);
    }
    beat->share = share;
    beat->age = r->ctx.age;
    beat->epoch = m->member_epoch;
    beat->client_id = kafka_group_text(r, r->header.client_id, &ok);
    beat->client_host = kafka_group_host(r, &ok);
    beat->instance = kafka_group_optional(r, m->instance_id, &ok);
    beat->rack = m->rack_id.length == 0 ? NULL : kafka_group_optional(r, m->rack_id, &ok);
    beat->assignor = kafka_group_optional(r, m->server_assignor, &ok);
    beat->regex = kafka_group_optional(r, m->subscribed_topic_regex, &ok);
    beat->rebalance_timeout_ms = m->rebalance_timeout_ms;
    beat->owned_given = m->topic_partitions_count >= 0;
    rv = ok ? read_owned(r, m, &beat->owned) : ERR_NOMEM;
    if (rv == 0) {
        kafka_group_ask(r, g, beaten);
    }
    return rv;
}

int kafka_consumer_group_heartbeat(struct kafka_request *r)
{
    struct kafka_consumer_group_heartbeat_request m;
    int rv = kafka_consumer_group_heartbeat_request_decode(&r->message, r->version, &r->arena, &m);
    return rv != 0 ? rv : begin(r, &m, SHARE_NO);
}

static_assert(sizeof(struct kafka_share_group_heartbeat_response) ==
                  sizeof(struct kafka_consumer_group_heartbeat_response),
              "the two answers have the same fields");

/* A member of a share group owns no partition, so it never has one to give up. */
int kafka_share_group_heartbeat(struct kafka_request *r)
{
    struct kafka_consumer_group_heartbeat_request full;
    struct kafka_share_group_heartbeat_request m;
    int rv = kafka_share_group_heartbeat_request_decode(&r->message, r->version, &r->arena, &m);

    if (rv != 0) {
        return rv;
    }
    kafka_consumer_group_heartbeat_request_init(&full);
    full.group_id = m.group_id;
    full.member_id = m.member_id;
    full.member_epoch = m.member_epoch;
    full.rack_id = m.rack_id;
    full.subscribed_topic_names = m.subscribed_topic_names;
    full.subscribed_topic_names_count = m.subscribed_topic_names_count;
    full.rebalance_timeout_ms = 0;
    full.topic_partitions_count = 0;
    return begin(r, &full, SHARE_MEMBER);
}
