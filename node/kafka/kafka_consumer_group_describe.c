/* ConsumerGroupDescribe (KIP-848) and ShareGroupDescribe (KIP-932). For a group of another type they answer "not
 * found"; tools then ask DescribeGroups. */
#include <assert.h>

#include "node/fsm/metadata/offsets_topic.h"
#include "node/kafka/kafka_group.h"
#include "proto/kafka/kafka_consumer.h"
#include "proto/kafka/messages/consumer_group_describe.h"
#include "proto/kafka/messages/share_group_describe.h"

/* Topics that were deleted are left out. */
static bool fill_set(struct kafka_request *r, const struct blob *set,
                     struct kafka_consumer_group_describe_response_assignment *out)
{
    int32_t *numbers = kafka_group_numbers(r, set);
    out->topic_partitions = kafka_alloc(r, part_set_count(set), sizeof *out->topic_partitions);
    if (numbers == NULL || out->topic_partitions == NULL) {
        return false;
    }
    for (uint32_t i = 0, end; i < part_set_count(set); i = end) {
        const struct metadata_topic *t = metadata_readable_topic(service_metadata(r->service), &part_set_at(set, i)->topic);
        end = part_set_topic_end(set, i);
        if (t != NULL) {
            out->topic_partitions[out->topic_partitions_count++] =
                (struct kafka_consumer_group_describe_response_topic){t->id, kafka_string(t->name), numbers + i,
                                                                      (int32_t)(end - i)};
        }
    }
    return true;
}

/* A member holds the partitions that it must give up until it says that it has. */
static bool fill_held(struct kafka_request *r, const struct managed_member *m,
                      struct kafka_consumer_group_describe_response_assignment *out)
{
    uint32_t kept = part_set_count(m->assigned);
    uint32_t n = kept + part_set_count(m->revoking);
    struct part *parts = kafka_alloc(r, n, sizeof *parts);
    struct blob *held = NULL;

    for (uint32_t i = 0; parts != NULL && i < n; i++) {
        parts[i] = *(i < kept ? part_set_at(m->assigned, i) : part_set_at(m->revoking, i - kept));
    }
    bool ok = parts != NULL && part_set_new(parts, n, &held) == 0 && fill_set(r, held, out);
    blob_release(held);
    return ok;
}

static bool fill_member(struct kafka_request *r, const struct coordinator_described *from,
                        struct kafka_consumer_group_describe_response_member *to)
{
    const struct managed_member *m = &from->info.managed;
    struct kafka_consumer_group_describe_response_assignment target = {0};
    struct kafka_consumer_subscription subscription;

    if (kafka_consumer_subscription_parse(kafka_group_bytes(from->metadata), &r->answer_arena, &subscription) != 0 ||
        !fill_held(r, m, &to->assignment) || !fill_set(r, m->target, &target)) {
        return false;
    }
    to->member_id = kafka_group_string(from->info.id);
    to->instance_id = kafka_group_string_or_null(from->info.instance);
    to->rack_id = kafka_group_string_or_null(m->rack);
    to->member_epoch = m->epoch;
    to->client_id = kafka_group_string(from->info.client_id);
    to->client_host = kafka_group_string(from->info.client_host);
    to->subscribed_topic_names = subscription.topics;
    to->subscribed_topic_names_count = subscription.topics_count;
    to->subscribed_topic_regex = kafka_group_string(m->regex);
    to->target_assignment.topic_partitions = (void *)target.topic_partitions; /* two structs with the same fields */
    to->target_assignment.topic_partitions_count = target.topic_partitions_count;
    to->member_type = from->classic ? 0 : 1;
    return true;
}

static bool sees_topics(struct kafka_request *r, const struct blob *set)
{
    for (uint32_t i = 0; i < part_set_count(set); i = part_set_topic_end(set, i)) {
        if (service_is_refusal(service_authorize_id(r->service, &r->ctx, &part_set_at(set, i)->topic))) {
            return false;
        }
    }
    return true;
}

static_assert(sizeof(struct kafka_share_group_describe_response_group) ==
                  sizeof(struct kafka_consumer_group_describe_response_group),
              "the two answers differ only in their members");

static bool shorten_members(struct kafka_request *r, struct kafka_consumer_group_describe_response_group *group)
{
    struct kafka_share_group_describe_response_member *to = kafka_alloc(r, (size_t)group->members_count, sizeof *to);

    for (int32_t i = 0; to != NULL && i < group->members_count; i++) {
        const struct kafka_consumer_group_describe_response_member *from = &group->members[i];
        to[i] = (struct kafka_share_group_describe_response_member){
            .member_id = from->member_id,
            .rack_id = from->rack_id,
            .member_epoch = from->member_epoch,
            .client_id = from->client_id,
            .client_host = from->client_host,
            .subscribed_topic_names = from->subscribed_topic_names,
            .subscribed_topic_names_count = from->subscribed_topic_names_count,
            .assignment = {(void *)from->assignment.topic_partitions, from->assignment.topic_partitions_count},
        };
    }
    group->members = (void *)to;
    return to != NULL;
}

static bool fill(struct kafka_request *r, const struct coordinator_describe *d,
                 struct kafka_consumer_group_describe_response_group *out)
{
    bool share = consumer_is_share(d->managed, d->protocol_type);
    bool wants_share = r->header.key == KAFKA_API_SHARE_GROUP_DESCRIBE;
    int error = d->request.error;
    bool ok;

    kafka_consumer_group_describe_response_group_init(out);
    out->group_id = kafka_string(d->group);
    if (error == 0 && (!d->managed || consumer_is_streams(d->managed, d->protocol_type) || share != wants_share)) {
        out->error_code = KAFKA_ERROR_GROUP_ID_NOT_FOUND;
        out->error_message =
            kafka_format(r, "Group %.255s is not a %s group.", d->group, wants_share ? "share" : "consumer");
        return true;
    }
    for (uint32_t i = 0; error == 0 && i < d->n_members; i++) {
        const struct managed_member *m = &d->members[i].info.managed;
        bool allowed = sees_topics(r, m->assigned) && sees_topics(r, m->revoking) && sees_topics(r, m->target);
        error = allowed ? 0 : ERR_TOPIC_FORBIDDEN;
    }
    if (error != 0) {
        out->error_code = kafka_group_error(error);
        out->error_message = kafka_group_message(r, d->group, error, NULL);
        return true;
    }
    out->group_state = kafka_string(coordinator_state_name(d->state));
    out->group_epoch = d->generation + (d->state == COORDINATOR_ASSIGNING && d->generation < INT32_MAX);
    out->assignment_epoch = d->generation;
    out->assignor_name = kafka_group_string(d->protocol);
    out->authorized_operations = kafka_group_operations(r, d->group);
    out->members = kafka_alloc(r, d->n_members, sizeof *out->members);
    ok = out->members != NULL;
    for (uint32_t i = 0; ok && i < d->n_members; i++) {
        ok = fill_member(r, &d->members[i], &out->members[out->members_count++]);
    }
    return ok && (!share || shorten_members(r, out));
}

static void described(struct service_groups *g)
{
    struct kafka_request *r = kafka_group_request(g);
    struct kafka_consumer_group_describe_response response = {.groups_count = (int32_t)g->n};

    response.groups = kafka_alloc(r, g->n, sizeof *response.groups);
    for (uint32_t i = 0; i < g->n; i++) {
        if (response.groups == NULL || !fill(r, &g->calls[i].op.u.describe, &response.groups[i])) {
            kafka_drop(r);
            return;
        }
    }
    kafka_answer(r, &response);
}

int kafka_consumer_group_describe(struct kafka_request *r)
{
    struct kafka_consumer_group_describe_request m;
    int rv = kafka_consumer_group_describe_request_decode(&r->message, r->version, &r->arena, &m);
    return rv != 0
               ? rv
               : kafka_group_describe(r, m.group_ids, m.group_ids_count, m.include_authorized_operations, described);
}

int kafka_share_group_describe(struct kafka_request *r)
{
    return kafka_consumer_group_describe(r); /* the requests are the same */
}
